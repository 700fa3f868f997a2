"""The card of an incident, which the dashboard and ``landed incidents`` show. wording.py has its texts."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import cache, partial
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import Connection, Row, RowMapping, Select, select

from landed.base.encryption_keys import if_readable
from landed.base.redaction import cut_database_details
from landed.base.tenants import format_subject, unscoped
from landed.base.threads import cached_property
from landed.db.schema.tables import attempts, flows, quarantine, receipts, reconciliations
from landed.db.schema.tables import tasks as task_rows
from landed.effects.api import add_location
from landed.effects.rules.contracts import Contract
from landed.effects.rules.states import EffectReason, EffectState, Method
from landed.effects.rules.transitions import OrderPolicy, may_resend
from landed.effects.store.contracts import load
from landed.effects.store.next_step import (
    BEYOND_EVIDENCE,
    UNRESOLVED,
    NextStep,
    actions_of,
    is_stopped,
    next_step,
)
from landed.effects.store.records import EFFECT
from landed.effects.store.restores import may_have_lost_retry
from landed.effects.store.views import EffectView, views
from landed.effects.store.waits import count_waiting
from landed.inbox.receipts import RECEIPT
from landed.incidents import held_calls
from landed.incidents.kinds import IncidentKind
from landed.ops.error_texts import is_hiding_messages, show_error
from landed.ops.flow_queries import is_turn, name_flow
from landed.ops.triage import unknown_requests
from landed.ops.triage.flow_cards import WaitingFlows, describe_turn
from landed.ops.triage.masking import mask_arguments
from landed.ops.triage.unknown_requests import REQUEST
from landed.ops.triage.wording import QUARANTINE_TEXT, UNRECOGNIZED
from landed.providers import get_display_name
from landed.queue.store import pauses, subscriptions
from landed.queue.store.last_endings import LastEnding, read_ending
from landed.queue.store.tasks import TASK, all_tasks, count_followers, task_path_of
from landed.restores.detection import CRASH_ADVICE, LOSSLESS_ADVICE, SWITCHOVER_ADVICE
from landed.restores.lineage import Restore, read_restores

_HELD: Final = (
    " Your code does not expect status {status}, so this may be a bug, and `done` has not run. "
    "First check {suspects}, and deploy a fix if you find a mistake.{next} "
    "Accept reports the failure to your application. Add {option} to the effect only "
    "if a correct request can get this refusal."
)
_SUSPECTS: Final = {
    404: "the request's path, the base URL and the account of your API key",
    405: "the request's method and path",
}
_OWN_ERROR: Final = "The function raised an error that looks like a bug. Deploy a fix. "
_SEE_EXCEPTION: Final = " For the provider's reason, read the exception in `landed explain {id}`."
"""The exception is not on the card, because it may quote a payload, and viewing a timeline is audited."""
_KEY_FIRST: Final = (
    " An expected refusal needs no operator if {api} looks at the idempotency key before anything else, "
    "and its Api declares that with checks_key_first=True, which needs idempotency_ttl=. Each attempt "
    "must send the same request, through `api` or a recorded client. After an interrupted attempt, "
    "or for a status such as 404 or 409, the function must also recognize the body and raise Rejected."
)
_ADD_LOOKUP: Final = " A lookup would let Landed check by itself."
_ALREADY_DONE: Final = (
    " If the response proves that the write is already done, have the function recognize that and "
    "return Found(value, despite={status})."
)
_ALREADY_DONE_STATUSES: Final = (404, 409, 410, 412)
_CHANGED: Final = (
    "The request{scope} has changed between attempts with the same idempotency key. Build its body and "
    "query from the effect's arguments only, without the current time or a random value. "
)
_READ_ONLY: Final = " If the write was a token request, mark its path with Api(read_only=...)."
_STOPPED: Final = (
    "Automatic retries have stopped, and the task is still stored. Fix the error, then retry."
)
_INTERRUPTED: Final = (
    "With atomic=False and either retries=0 or retry_on=, Landed does not repeat a run that was "
    "interrupted. It may have done none, some or all of its work."
)
_SENT_MAIL: Final = (
    "The run sent a mail before it ended, so Landed has not repeated it. A retry sends that mail again. "
    "Move the mail to an effect with Smtp(), or pass retries= if a repeat is harmless. "
    "If its job has a schedule without a tick parameter, that schedule waits until this is resolved."
)
_BLOCKING: Final = " Later work with the same order_by= key waits until this is resolved."
_CONTINUING: Final = (
    "Landed keeps retrying for three days, with growing delays, and closes this incident when that "
    "succeeds. A new deploy retries at once."
)
_ALL_WAIT: Final = " None of them is sent again until you decide."
_ALL_CONTINUE: Final = (
    " Landed is still trying to find out, and may send them again where that is safe. Do not "
    "repeat one by hand unless you discard it first."
)
_ONLY_LOOKUPS: Final = (
    " Landed is still trying to find out, but a lookup without final_after never leads to a resend. "
    "Discard an effect before you repeat it by hand."
)
_NO_FUNCTION: Final = " Landed cannot find out by itself. {}, or decide by hand."
_NOT_FOUND: Final = " The last lookup found nothing{scope}, but a request can still arrive later."
_CONFLICT_WORDS: Final = {
    "advice": " Release a later one only if it is another event, because handlers then get each with its "
    "own id. If it corrects an earlier one, first reject or discard that one. If the difference is harmless, "
    "reject it, and list the field in the source's option volatile.",
}


def format_iso_time(us: int | None) -> str | None:
    """Format a Unix timestamp in microseconds as an ISO 8601 string in UTC. None stays None."""
    return None if us is None else datetime.fromtimestamp(us / 1_000_000, UTC).isoformat()


_WAITING_MAX: Final = 10_000
_FOLLOWERS_MAX: Final = 100
_FRAME: Final = re.compile(
    r'^(?:Traceback \(most recent call last\):\n|[ |]++File "(?=.*\n).+", line \d+, in .+\n)',
    re.MULTILINE,
)
_RESTORE_REASONS: Final = (EffectReason.RESTORED, EffectReason.ENQUEUED_AGAIN)

KIND_OF: Final[Mapping[str, str]] = {
    **{kind: kind.value for kind in IncidentKind},
    **dict.fromkeys(QUARANTINE_TEXT, "quarantined"),
    IncidentKind.CONFLICT: "conflict",
    IncidentKind.KEY_EXPIRED: "unknown_outcome",
    IncidentKind.KEY_CONFLICT: "unknown_outcome",
    IncidentKind.RETRIES_EXHAUSTED: "not_executed",
    IncidentKind.PARKED: "failing",
    IncidentKind.PAYLOAD_CONFLICT: "failing",
    IncidentKind.ORDER_CONFLICT: "failing",
    IncidentKind.SENT_MAIL: "failing",
    IncidentKind.STILL_FAILING: "failing",
    IncidentKind.PUBLISHER_FAILING: "redelivering",
    IncidentKind.PUBLISHER_PARKED: "undelivered",
    IncidentKind.PUBLISHER_SKIPPED: "skipped",
    IncidentKind.HASHED_CONFLICT: "conflict",
    IncidentKind.DESTINATION_GONE: "stopped",
}
"""The key in ``KINDS``, by the stored kind of an incident."""


IncidentRow = Mapping[str, Any] | RowMapping
"""A row of the incidents table."""


class SubjectInfo(NamedTuple):
    """The display data for the event, effect or job that an incident is about.

    The ``about`` attribute is the item's display name, such as ``order/77``. The ``words``
    attribute holds the values to insert into the incident's message templates. Nothing in it may
    quote a payload, apart from the text of an exception.
    """

    kind: str
    about: str
    words: Mapping[str, Any]
    error: Mapping[str, str | None] | None = None
    details: Sequence[tuple[str, str]] = ()
    tenant: str | None = None
    payload_id: str | None = None
    """The id with which an operator requests the item's payload, if it has one."""

    @property
    def label(self) -> str:
        """The item's entry in the list of its group. Unlike ``about``, it may hold personal data."""
        return f"{self.about}{self.words.get('origin', '')}"


class Subjects:
    """A batch loader for the events, effects and jobs that a page of incidents is about.

    Pass ``now_us``, the database time, for descriptions and actions, which depend on deadlines.
    """

    def __init__(self, conn: Connection, rows: Sequence[IncidentRow], now_us: int = 0) -> None:
        self._conn = conn
        self._now_us = now_us
        self._load_contract = cache(partial(load, conn))
        ids: dict[str, list[UUID]] = {EFFECT: [], TASK: [], RECEIPT: []}
        for row in rows:
            if row["subject_kind"] in ids:
                ids[row["subject_kind"]].append(UUID(row["subject_id"]))
        self._tasks = {row.task_id: row for row in _task_rows(conn, ids[TASK])}
        finished_effect_ids = [row.cause_id for row in self._tasks.values() if row.kind == "done"]
        self._effects = {
            effect.effect_id: effect for effect in views(conn, [*ids[EFFECT], *finished_effect_ids])
        }
        self._flows = _flow_rows(
            conn, [row.cause_id for row in self._tasks.values() if is_turn(row)]
        )
        self._waiting_flows = WaitingFlows(conn, list(self._effects.values()))
        self._receipts = {row.receipt_id: row for row in _receipt_rows(conn, ids[RECEIPT])}
        attempt_rows = _attempt_rows(conn, ids[EFFECT])
        self._errors: dict[UUID, str] = {}
        for attempt in attempt_rows:
            if failure := _describe_failure(attempt):
                self._errors[attempt.task_id] = failure
        self._attempts = {(row.task_id, row.attempt_no): row for row in attempt_rows}
        requests = [row["subject_id"] for row in rows if row["subject_kind"] == REQUEST]
        self._requests = unknown_requests.load(conn, requests)

    @cached_property
    def _key_prefixes(self) -> Mapping[str, str]:
        return subscriptions.load_key_prefixes(self._conn)

    @cached_property
    def _task_tracebacks(self) -> Mapping[UUID, str]:
        """The frames of the traceback of each task's latest attempt."""
        if is_hiding_messages():
            return {}
        latest = select(attempts.c.traceback).where(attempts.c.task_id == task_rows.c.task_id)
        latest = latest.order_by(attempts.c.attempt_no.desc()).limit(1)
        query = select(task_rows.c.task_id, latest.scalar_subquery())
        rows = self._conn.execute(query.where(task_rows.c.task_id.in_(self._tasks)))
        # Unlike a timeline, a card is not audited. So it leaves out the messages, which can quote a payload.
        return {id: "".join(_FRAME.findall(trace or "")) for id, trace in rows}

    @cached_property
    def _restores(self) -> Sequence[Restore]:
        return read_restores(self._conn)

    def _advise_on_failover(self) -> str:
        """Return the sentences that end an incident which the last restore has caused."""
        if not self._restores or not self._restores[-1].is_failover:
            return ""
        if self._restores[-1].is_crash:
            return f" {CRASH_ADVICE}"
        if self._restores[-1].had_synchronous_standby:
            return f" {SWITCHOVER_ADVICE} {LOSSLESS_ADVICE}"
        return f" {SWITCHOVER_ADVICE}"

    def describe(self, incident: IncidentRow) -> SubjectInfo:
        """Return the display data for the event, effect or job that an incident row is about."""
        if incident["kind"] in KIND_OF:
            return self._describe_as(KIND_OF[incident["kind"]], incident)
        info = self._describe_as(UNRECOGNIZED, incident)
        words = {name: info.words[name] for name in ("function", "many") if name in info.words}
        words |= {"stored_kind": incident["kind"], "command": "landed incidents list"}
        return info._replace(kind=UNRECOGNIZED, words=words, details=())

    def _describe_as(self, kind: str, incident: IncidentRow) -> SubjectInfo:
        subject: Any
        match incident["subject_kind"]:
            case "effect":
                subject = self._effects[UUID(incident["subject_id"])]
                info = self._describe_effect(kind, incident, subject)
                names = self._waiting_flows.list_names(subject, self._key_prefixes)
                words = {**info.words, **self._waiting_flows.describe(subject)}
                info = info._replace(words=words, details=[*info.details, *names])
            case "task":
                subject = self._tasks[UUID(incident["subject_id"])]
                has_flow = subject.cause_id in self._flows
                describe = self._describe_turn if has_flow else self._describe_task
                info = describe(kind, incident, subject)
            case "receipt":
                subject = self._receipts[UUID(incident["subject_id"])]
                info = self._describe_event(kind, incident, subject)
            case "request":
                info = self._describe_request(kind, incident)
                return info._replace(payload_id=incident["subject_id"])
            case held_calls.CALL:
                return self._describe_call(kind, incident)
            case _:
                return self._describe_queue(kind, incident)
        return info._replace(
            about=format_subject(info.about, subject.tenant),
            tenant=subject.tenant,
            payload_id=incident["subject_id"],
        )

    def describe_waiting(
        self, incident: IncidentRow, kind: str, *, is_group: bool
    ) -> list[list[str]]:
        """Return the work that waits because of an incident and is not among its members, as a display row.

        In an outage, only the effects that have failed are members, and the circuit breaker lets few try.
        """
        if kind in ("failing", "unsettled"):
            return self._describe_followers(
                self._tasks[UUID(incident["subject_id"])], is_group=is_group
            )
        if kind not in (IncidentKind.OUTAGE, "unknown_outcome", "not_executed"):
            return []
        effect = self._effects[UUID(incident["subject_id"])]
        if kind == "unknown_outcome" and effect.awaits_operator:
            return []
        count, is_cut = count_waiting(self._conn, effect, self._now_us, limit=_WAITING_MAX)
        noun = "effect" if count == 1 and not is_cut else "effects"
        text = f"other {noun}" if kind == "not_executed" else f"{noun} in total"
        return [["Waiting", f"{count:,}{'+' if is_cut else ''} {text}"]]

    def _describe_followers(self, task: Row[Any], *, is_group: bool) -> list[list[str]]:
        if task.kind == "job" or task.order_key is None:
            return []
        counts = count_followers(self._conn, task.task_id, limit=_FOLLOWERS_MAX)
        if not (total := counts.total()):
            return []
        names = ", ".join(sorted(set(map(subscriptions.display_name, counts))))
        tasks = "1 task" if total == 1 else f"{total}{'+' if total == _FOLLOWERS_MAX else ''} tasks"
        return [["Waiting behind the oldest" if is_group else "Waiting", f"{tasks} of {names}"]]

    def count_steps(self, incident: IncidentRow) -> int:
        """Return a number that changes with each attempt and lookup, so that a page reloads its timeline."""
        if incident["subject_kind"] == TASK:
            return int(self._tasks[UUID(incident["subject_id"])].attempts)
        if incident["subject_kind"] == EFFECT:
            effect = self._effects[UUID(incident["subject_id"])]
            return effect.attempt_no + effect.lookup_count
        return 0

    def about(self, effect: EffectView) -> str:
        """Return the name shown to operators for an effect, such as ``order/77``."""
        return subscriptions.format_key(self._key_prefixes, effect.function, effect.effect_key)

    def _describe_effect(self, kind: str, incident: IncidentRow, effect: EffectView) -> SubjectInfo:
        words: dict[str, Any] = {
            "function": effect.function,
            "many": "effects",
            "api": get_display_name(effect.api),
            "state": effect.state.value,
            "detail": show_error(incident["description"]),
        }
        kind = _effect_kind(kind, effect)
        if kind == "no_key":
            words = dict(_missing_key_values(incident))
        if incident.get("state") == "open" or kind == "unknown_outcome":
            words["actions"] = actions_of(effect, self._now_us)
            words["next"] = _describe_next(effect, self._now_us)
        if kind == "unknown_outcome":  # the rest of `next` may differ between a group's effects
            words["next_many"] = _ALL_WAIT if _waits_for_operator(effect) else _ALL_CONTINUE
            if self._now_us:
                words |= self._describe_lookups(effect, words["next"], words["next_many"])
            if incident["kind"] == IncidentKind.ARGUMENTS_MISMATCH:
                words["next"] = words["next_many"] = _NO_FUNCTION.format(words["detail"])
        if kind == IncidentKind.OUTAGE:
            words["next"] = ""
        if kind == "unknown_outcome" and effect.reason == EffectReason.OWN_ERROR:
            words["cause"] = _OWN_ERROR
        attempt = self._attempts.get((effect.effect_id, effect.attempt_no))
        words["status_code"] = _status_of(attempt)
        # It is part of the error, because the card of a group has no details.
        request = _mask_request(effect, attempt) if kind == "rejected" else None
        error = _error_json(self._errors.get(effect.effect_id), request)
        is_sent = kind == "unknown_outcome" and effect.reason != EffectReason.ENQUEUED_AGAIN
        request_rows = self._identify_request(effect) if is_sent else []
        if kind == "unknown_outcome" and effect.state is EffectState.ACCEPTED:
            kind = "needs_action" if effect.reason == EffectReason.NEEDS_ACTION else "accepted"
            words["next"] = words["next_many"] = ""
        elif kind == "unknown_outcome" and effect.history.is_halted:
            kind = str(effect.reason)
        if kind == "function_error" and may_have_lost_retry(effect, self._restores):
            kind = "unknown_after_restore"
        if kind == "function_error" and error is not None and not is_hiding_messages():
            error = {**error, "traceback": self._read_traceback(effect)}
        seems_unexecuted = kind in ("not_executed", IncidentKind.OUTAGE, "rejected")
        if seems_unexecuted and may_have_lost_retry(effect, self._restores):
            kind = "lost_retry"
            words["next"] = " Retry treats the outcome as unknown, and sends only if that is safe."
        elif effect.is_held:
            status = effect.status_code or 0
            words["next"] = _HELD.format(
                status=effect.status_code,
                # Only a mail server rejects with a 5xx, and fail_on takes no SMTP status.
                option=f"fail_on={status}" if status < 500 else "a fail_on= function",
                suspects=_SUSPECTS.get(status, "what the function sends"),
                next=words.get("next", ""),
            ) + self._advise_found(effect, attempt)
        if (
            kind == "error_after_write" and effect.api != "stripe"
        ):  # Stripe.api() has no such option
            words["advice"] = _READ_ONLY
        if attempt and attempt.has_traceback and _describe_failure(attempt) and not attempt.error:
            words["next"] = words.get("next", "") + _SEE_EXCEPTION.format(id=effect.effect_id)
        if effect.reason in _RESTORE_REASONS or kind in ("lost_retry", "unknown_after_restore"):
            words["failover"] = self._advise_on_failover()
        if kind in ("rejected_repeat", "unknown_outcome"):
            words |= self._explain_rejected_retry(kind, effect)
        if self._has_request_changed(effect, attempt):  # no option would help
            words["cause"] = words.get("cause", "") + _CHANGED.format(scope="")
            words |= {"cause_many": _CHANGED.format(scope=" of at least one of them"), "advice": ""}
        return SubjectInfo(kind, self.about(effect), words, error, request_rows)

    def _describe_lookups(self, effect: EffectView, one: str, many: str) -> dict[str, str]:
        """Return the last sentences for one effect and for its group, with what its lookups show."""
        is_resolving = next_step(effect, None, now_us=self._now_us) is NextStep.RESOLVE
        if is_resolving and not is_stopped(effect, self._now_us) and self._only_looks_up(effect):
            one = many = _ONLY_LOOKUPS
        if self._last_lookups.get(effect.effect_id) == "absent":
            one = _NOT_FOUND.format(scope="") + one
            many = _NOT_FOUND.format(scope=" for at least one of them") + many
        return {"next": one, "next_many": many}

    def _find_contract(self, effect: EffectView) -> Contract | None:
        try:
            return self._load_contract(effect.contract_digest)
        except ValueError:  # a newer release has stored it
            return None

    def _only_looks_up(self, effect: EffectView) -> bool:
        """Return whether neither an effect's key nor its lookup can make a resend safe."""
        contract = self._find_contract(effect)
        # A later release can add a lookup, but cannot strengthen a stored one.
        if contract is None or contract.lookup is None or contract.lookup.absence != "none":
            return False
        return not may_resend(effect.history, contract, now_us=self._now_us)

    @cached_property
    def _last_lookups(self) -> Mapping[UUID, str]:
        """The result of each effect's newest lookup since its last attempt began."""
        checks = reconciliations.c
        query = select(checks.effect_id, checks.result, checks.checked_at).where(
            checks.effect_id.in_(list(self._effects)), checks.method == Method.LOOKUP.value
        )
        return {
            row.effect_id: row.result
            for row in self._conn.execute(query.order_by(checks.checked_at))
            if row.checked_at >= (self._effects[row.effect_id].last_started_at or 0)
        }

    def _explain_rejected_retry(self, kind: str, effect: EffectView) -> dict[str, str]:
        """Return template values for the attempt before a rejected retry, and the option that makes it final."""
        first = self._attempts.get((effect.effect_id, effect.first_unknown_attempt))
        last = self._attempts.get((effect.effect_id, effect.attempt_no))
        if first is None or last is None:
            return {}
        words = {}
        if first is not last:
            words = {"cause": f"Attempt {first.attempt_no} {_describe_unknown(first)}. "}
        if kind == "unknown_outcome":  # a 409 is retried, because it can mean "still in progress"
            if first is last or (last.outcome, last.response_code) != ("in_flight", "409"):
                return {}
            words["cause"] += "The last retry got status 409. "
        words["cause_many"] = ""  # the members of a group can differ in this
        if (contract := self._find_contract(effect)) is None:
            return words
        words["advice"] = self._advise_found(effect, last)
        if not contract.is_response_final_for_all:
            words["advice"] += "" if contract.lookup else _ADD_LOOKUP
        elif effect.api != "stripe":  # it checks most parameters before the key
            words["advice"] += _KEY_FIRST.format(api=get_display_name(effect.api))
        return words

    def _advise_found(self, effect: EffectView, attempt: Row[Any] | None) -> str:
        """Return the sentence about ``despite``, which overrules only the rejection of a recorded write."""
        status = _status_of(attempt) if attempt and attempt.request else None
        if status not in _ALREADY_DONE_STATUSES or not (contract := self._find_contract(effect)):
            return ""
        return _ALREADY_DONE.format(status=status) if status in contract.statuses.rejections else ""

    def _has_request_changed(self, effect: EffectView, last: Row[Any] | None) -> bool:
        """Return whether a 4xx met a recorded write that differs from an earlier one with its key."""
        if last is None or not last.request_digest or (_status_of(last) or 0) // 100 != 4:
            return False
        numbers = range(effect.first_unknown_attempt or last.attempt_no, last.attempt_no)
        earlier = filter(None, (self._attempts.get((effect.effect_id, n)) for n in numbers))
        has_changed = any(row.request_digest not in (None, last.request_digest) for row in earlier)
        contract = self._find_contract(effect)
        return has_changed and contract is not None and contract.is_same_key_safe

    def _read_traceback(self, effect: EffectView) -> str:
        query = select(attempts.c.traceback).where(
            attempts.c.task_id == effect.effect_id, attempts.c.attempt_no == effect.attempt_no
        )
        trace = self._conn.scalar(query) or ""
        # Unlike a timeline, a card is not audited, and goes into alerts.
        return trace if cut_database_details(trace) == trace else ""

    def _identify_request(self, effect: EffectView) -> list[tuple[str, str]]:
        """Return the display rows by which an operator finds an unknown write at the provider."""
        rows = []
        number = effect.first_unknown_attempt or effect.attempt_no
        if attempt := self._attempts.get((effect.effect_id, number)):
            at = datetime.fromtimestamp(attempt.started_at // 1_000_000, UTC)
            if request := _mask_request(effect, attempt):
                rows.append(("Request", request))
            rows.append(("Attempt began", f"{at:%Y-%m-%d %H:%M:%S} UTC"))
        return [*rows, ("Idempotency key", str(effect.sent_key))]

    def _describe_turn(self, kind: str, incident: IncidentRow, row: Row[Any]) -> SubjectInfo:
        flow = self._flows[row.cause_id]
        info = self._describe_task(kind, incident, row)
        kind, words = describe_turn(kind, flow, info.words)
        return info._replace(kind=kind, about=name_flow(self._key_prefixes, flow), words=words)

    def _describe_task(self, kind: str, incident: IncidentRow, row: Row[Any]) -> SubjectInfo:
        if kind == "no_key":
            return SubjectInfo(
                kind, row.subject or unscoped(row.key), _missing_key_values(incident)
            )
        error = _error_json(show_error(row.last_error), row.error_location)
        if kind in (
            IncidentKind.OVERDUE,
            IncidentKind.HELD_BACK,
        ):  # the description names the worker
            error = _error_json(incident["description"].partition(": ")[2])
        elif (
            error is not None and self._now_us and (trace := self._task_tracebacks.get(row.task_id))
        ):
            error = {**error, "traceback": trace}
        function = subscriptions.display_name(row.function)
        words = {
            "function": function,
            "pausable": function,
            "retries": _CONTINUING if incident["kind"] == IncidentKind.STILL_FAILING else _STOPPED,
            "source": get_display_name(row.source or ""),
            "release": incident["description"].partition(":")[0],
        }
        ending = read_ending(row.ending, row.last_error)
        if row.state == "parked" and ending in (LastEnding.LOST_RUN, LastEnding.CUT_OFF_RUN):
            words["retries"] = _INTERRUPTED
        if incident["kind"] == IncidentKind.SENT_MAIL:
            words["retries"] = _SENT_MAIL
        # A handler without order_by= has given up its key when it failed.
        if kind == "failing" and row.kind != "job" and row.order_key is not None:
            words["next"] = _BLOCKING
        if row.kind == "done":
            effect = self._effects[row.cause_id]
            words |= {"api": get_display_name(effect.api), "many": "effects"}
            kind = "unsettled" if kind == "failing" else kind
            return SubjectInfo(kind, self.about(effect), words, error)
        if row.kind == "job":
            name = task_path_of(row.kind, row.type) or row.function
            key = subscriptions.format_key(self._key_prefixes, name, row.key)
            return SubjectInfo(kind, key, words | {"function": name, "many": "jobs"}, error)
        about = row.subject or row.event_id
        words |= {"is_unnamed": about is None}
        if row.kind == "message":
            words |= {"many": "messages"}
        return SubjectInfo(kind, about or row.key, words, error, _event_id_rows(row))

    def _describe_event(self, kind: str, incident: IncidentRow, row: Row[Any]) -> SubjectInfo:
        about = row.subject or row.event_id or str(row.receipt_id)
        if incident["kind"] == IncidentKind.HASHED_CONFLICT:
            return SubjectInfo("erased_conflict", about, {}, None, _event_id_rows(row))
        detail = row.detail if row.detail != row.type else ""
        explanation = QUARANTINE_TEXT.get(incident["kind"]) or show_error(incident["description"])
        details = [("Type", row.type), *_event_id_rows(row)]
        noun = f"{row.type} events" if row.type else "deliveries"
        many = f"{noun} from {get_display_name(row.source)}"
        if kind == "conflict":
            words = {"detail": row.detail, **_CONFLICT_WORDS}
            if incident["severity"] == "critical":  # one about versions covers all types
                words["many"] = many
            if fields := row.differing_fields:
                details.append(("Differs in", fields))
                words |= {"detail": f"{row.detail} in: {fields}", "origin": f" ({fields})"}
            return SubjectInfo(kind, about, words, None, details)
        return SubjectInfo(
            kind,
            about,
            {"detail": explanation, "many": many},
            _error_json(show_error(detail)),
            details,
        )

    def _describe_request(self, kind: str, incident: IncidentRow) -> SubjectInfo:
        id = incident["subject_id"]
        about = unknown_requests.name_of(id)
        words = {"function": incident["description"], "many": "requests"}
        if (row := self._requests.get(id)) is None:  # the next sweep closes its incident
            return SubjectInfo(kind, about, words)
        began = f"{datetime.fromtimestamp(row.recorded_at // 1_000_000, UTC):%Y-%m-%d %H:%M:%S} UTC"
        details = {
            "Caller": row.caller,
            "Tenant": row.tenant,
            "Began": began,
            "Responded with": row.status,
        }
        detail_rows = [(name, str(value)) for name, value in details.items() if value is not None]
        words["origin"] = f" ({row.caller} at {began})" if row.caller else f" ({began})"
        response = "No response was recorded" if row.status is None else f"HTTP {row.status}"
        error = _error_json(row.error_type or response, row.error_location)
        return SubjectInfo(kind, about, words, error, detail_rows, row.tenant)

    def _describe_call(self, kind: str, incident: IncidentRow) -> SubjectInfo:
        id = incident["subject_id"]
        if (call := held_calls.parse(incident["description"])) is None:
            error = _error_json("It cannot be decrypted. Check LANDED_ENCRYPTION_KEYS.")
            return SubjectInfo(kind, "A call", {"many": "calls"}, error)
        about = call.type or call.function
        if call.key and call.kind != "message":
            about = subscriptions.format_key(self._key_prefixes, call.function, call.key)
        words = {"function": call.function, "many": f"{call.kind}s", "is_unnamed": True}
        problem = "No commit followed this line"
        details = []
        if call.change == "signal":
            problem = "No commit followed this signal. Enqueue sends it"
            words["many"], details = "signals", [("Signal", call.type or "")]
        elif call.change and call.kind == "flow":
            problem = (
                "No commit followed this cancel. Enqueue applies it, unless the flow has ended"
            )
            words["many"] = "cancellations"
        elif call.change:
            problem = f"No commit followed this {call.change}. Enqueue applies it, unless the work has started"
        error = _error_json(problem, call.line)
        return SubjectInfo(
            kind, format_subject(about, call.tenant), words, error, details, call.tenant, id
        )

    def _describe_queue(self, kind: str, incident: IncidentRow) -> SubjectInfo:
        name = incident["subject_id"]
        words = {"detail": incident["description"]}
        if incident["kind"] == IncidentKind.PROJECTION_STOPPED:
            words["detail"] = show_error(incident["description"])
        if kind == "database_restored":
            words["command"] = "landed restore --app MODULE:APP --reason TEXT"
        if kind == "lost_events":
            words["failover"] = self._advise_on_failover()
        if kind == IncidentKind.UNSERVED:
            words["function"], name = name, f"function/{name}"
        details = describe_backlog(self._conn, name) if kind == "stopped" else ()
        return SubjectInfo(kind, name, words, details=details)


def _effect_kind(stored: str, effect: EffectView) -> str:
    """Return the key in ``KINDS`` for an effect's current state, which its incident may predate."""
    if effect.is_contradicted:
        return "contradiction"
    if effect.state in UNRESOLVED or effect.first_unknown_attempt is not None:
        return "unknown_outcome"
    return stored


def _waits_for_operator(effect: EffectView) -> bool:
    return effect.awaits_operator or effect.reason in BEYOND_EVIDENCE


def _describe_next(effect: EffectView, now_us: int) -> str:
    """Return the sentence that ends an incident's description: what Landed does with the effect."""
    step = next_step(effect, None, now_us=now_us)
    may_send = not is_stopped(effect, now_us)
    was_executed = effect.is_contradicted or effect.state is EffectState.CONFIRMED
    if was_executed or (step is NextStep.SEND and may_send):
        return ""
    if step is NextStep.AWAIT_ATTEMPT:
        return " Landed is sending it now. Do not repeat it by hand."
    if not may_send:
        explanation = (
            "It was cancelled" if effect.is_cancel_requested else "Its deadline has passed"
        )
        return f" {explanation}, so it is not sent again."
    if step is NextStep.RESOLVE:
        return (
            " Landed is still trying to find out, and may send it again where that is safe. Do not "
            "repeat it by hand unless you discard it first."
        )
    if effect.state in UNRESOLVED:
        return " It is not sent again until you decide."
    if "retry" not in actions_of(effect, now_us):
        return " It cannot be retried here. To send it again, enqueue it under a new key."
    is_rejected = effect.state is EffectState.REJECTED
    if is_rejected and effect.order_policy == OrderPolicy.STRICT.value:
        return " Later effects of its order wait. A retry uses a new idempotency key, and keeps its place."
    return " A retry uses a new idempotency key." if is_rejected else " Fix the cause, then retry."


def _missing_key_values(incident: IncidentRow) -> Mapping[str, Any]:
    explanation = incident["description"]
    return {
        "detail": explanation[:1].upper() + explanation[1:],
        "command": "landed worker MODULE:APP",
    }


def _event_id_rows(row: Row[Any]) -> Sequence[tuple[str, str]]:
    """Return the provider's event id as a display row, such as ``[("Event", "evt_1")]``.

    Return an empty list if the event has no id, or if that id is already its display name.
    """
    return [("Event", row.event_id)] if row.subject and row.event_id else []


def _error_json(text: str | None, where: str | None = None) -> Mapping[str, str | None] | None:
    # An old row may have the whole text of a database error, which can quote a payload.
    return {"text": cut_database_details(text), "where": where} if text else None


def _attempt_rows(conn: Connection, ids: Sequence[UUID]) -> Sequence[Row[Any]]:
    """Return the attempts of these effects, oldest first."""
    columns = (column for column in attempts.c if column.name != "traceback")
    query: Select[Any] = select(*columns, attempts.c.traceback.is_not(None).label("has_traceback"))
    query = query.where(attempts.c.task_id.in_(ids)).order_by(attempts.c.attempt_no)
    return conn.execute(query).all() if ids else ()


def _mask_request(effect: EffectView, attempt: Row[Any] | None) -> str | None:
    """Return the method and path of an attempt's write without the effect's arguments, if they are stored."""
    if attempt is None or not attempt.request:
        return None
    return mask_arguments(attempt.request, if_readable(effect.payload), effect.effect_key or "")


def _status_of(attempt: Row[Any] | None) -> int | None:
    return int(attempt.response_code) if attempt and attempt.response_code else None


def _describe_failure(attempt: Row[Any]) -> str | None:
    """Return why an attempt did not succeed, or ``None`` if its row does not show that."""
    if attempt.error is not None:
        return add_location(show_error(attempt.error), attempt.error_location)
    if attempt.outcome == "abandoned":
        return "the worker stopped or lost its database connection during the attempt"
    if attempt.response_code and attempt.outcome != "success":
        return f"the API responded with status {attempt.response_code}"
    return f"refused: {attempt.error_code}" if attempt.error_code else None


def _describe_unknown(attempt: Row[Any]) -> str:
    """Return what left an attempt's outcome unknown, as in "got status 503"."""
    if attempt.outcome == "abandoned":
        return "was interrupted, or lost in a restore"
    if attempt.response_code:
        return f"got status {attempt.response_code}"
    if attempt.request:
        return "got no response"
    return f"failed ({failure})" if (failure := _describe_failure(attempt)) else "failed"


def describe_backlog(conn: Connection, scope: str) -> Sequence[tuple[str, str]]:
    """Return the amount of work that waits for a pause to end, as a display row."""
    if pauses.parse_scope(scope)[0] == "projection":  # it has no tasks
        return []
    count = pauses.count_waiting(conn, scope, limit=_WAITING_MAX)
    more = "+" if count == _WAITING_MAX else ""
    noun = "task" if count == 1 else "tasks"
    return [("Waiting", f"{count:,}{more} {noun}")]


def _task_rows(conn: Connection, ids: Sequence[UUID]) -> Sequence[Row[Any]]:
    columns = (receipts.c.event_id, receipts.c.source, receipts.c.subject)
    joined = all_tasks.outerjoin(receipts, receipts.c.receipt_id == all_tasks.c.cause_id)
    query = select(all_tasks, *columns).select_from(joined).where(all_tasks.c.task_id.in_(ids))
    return conn.execute(query).all() if ids else ()


def _flow_rows(conn: Connection, ids: Sequence[UUID]) -> Mapping[UUID, Row[Any]]:
    query = select(*flows.c["flow_id", "function", "key", "state"]).where(flows.c.flow_id.in_(ids))
    return {row.flow_id: row for row in conn.execute(query)} if ids else {}


def _receipt_rows(conn: Connection, ids: Sequence[UUID]) -> Sequence[Row[Any]]:
    joined = receipts.outerjoin(quarantine, quarantine.c.receipt_id == receipts.c.receipt_id)
    names = "receipt_id", "source", "event_id", "type", "subject", "tenant", "erased_level"
    query = select(*receipts.c[names], *quarantine.c["detail", "differing_fields"])
    query = query.select_from(joined)
    return conn.execute(query.where(receipts.c.receipt_id.in_(ids))).all() if ids else ()
