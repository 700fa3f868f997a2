"""Resolution of incidents, and the ``on_incident`` hook.

A resolution commits atomically with its audit record. A retried request returns its first result.
If two operators resolve an incident concurrently, the first one wins and the second gets an error.
"""

from __future__ import annotations

import inspect
import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final
from uuid import NAMESPACE_URL, UUID, uuid5

from sqlalchemy import Connection, RowMapping, select

from landed._internal.fingerprint import parse_json
from landed._internal.process import on_thread
from landed._internal.task_errors import ActionRejectedError
from landed.db.connection import AppConnection, is_postgres
from landed.db.tables import audit_log, incidents, receipts
from landed.effects.call.client import RESULT_BYTES_MAX
from landed.effects.registry import effects_of
from landed.effects.rules.states import EffectState
from landed.effects.store import records
from landed.effects.store.next_step import UNRESOLVED, actions_of
from landed.effects.store.records import EffectView, view
from landed.effects.store.state_changes import Delays
from landed.idempotency import records as key_records
from landed.idempotency.records import StoredResponse
from landed.inbox import quarantine
from landed.inbox.classification import SourceConfig
from landed.inbox.receipts import Routes
from landed.inbox.registry import routes_of, sources_of
from landed.ops import pauses
from landed.ops.audit import (
    Action,
    Details,
    find_same,
    perform,
    reject_quarantine,
    release_quarantine,
)
from landed.ops.timeline import find_subjects, tenants_of
from landed.ops.triage import effect_actions, unknown_requests
from landed.ops.triage.effect_actions import EffectToChange
from landed.ops.triage.incident_text import PAST_TENSE, format_iso_time, past_tense
from landed.ops.triage.incidents import VERB, ExternalIncidents, IncidentList, Json, covers_unseen
from landed.outbox.sinks import Delivered, OutgoingMessage, SendResult
from landed.worker.definitions.registry import Registry
from landed.worker.runtime import Runtime
from landed.worker.store import tasks
from landed.worker.store.incidents import (
    IS_OPEN,
    belongs_to,
    cause_digest,
    close_subjects,
    mark_retrying,
    regroup,
)
from landed.worker.store.pauses import parse_scope

# --- Resolving an incident

WHY_CHARS_MIN: Final = 3
REASON_MISSING: Final = "Enter a short reason. It is stored in the audit log with your name."


@dataclass(frozen=True, slots=True, kw_only=True)
class ResolutionRequest:
    """An operator's request to resolve an incident, from the dashboard or the command line."""

    action: str
    reason: str
    actor: str
    key: str
    """The request's idempotency key."""
    seen_us: int
    """The incident's ``version`` that the operator saw.

    The decision leaves out the subjects that were added later. See ``covers_unseen``.
    """
    seen_count: int | None = None
    """The number of subjects that the operator saw. One may have been uncommitted at ``seen_us``."""
    approver: str | None = None
    """The second operator, for a decision about an unknown outcome."""
    no_approver: bool = False
    """The actor explicitly decides about an unknown outcome alone."""
    subject: str | None = None
    """Limits the decision to one subject of the incident, such as ``order/77``."""
    expected_count: int | None = None
    """The decision is rejected if the incident has another number of subjects."""
    result: str | None = None
    """For ``mark-succeeded``, the JSON that ``done`` receives as ``result.value``. For ``respond``, the body."""
    status: int | None = None
    """For ``respond``, the HTTP status that retries receive."""


class ReasonMissingError(ActionRejectedError):
    """An incident resolution lacks a required reason, or its approver is missing or invalid."""


def decide(
    db: AppConnection,
    registry: Registry | None,
    id: str,
    request: ResolutionRequest,
    external: ExternalIncidents | None = None,
) -> Json:
    """Apply an operator's resolution to an incident, and return the incident's updated JSON.

    The JSON has the key ``ended`` if the incident is now closed.

    Args:
        db: A connection in a durable transaction.
        registry: The application's handlers, jobs and effects, or ``None`` if not loaded.
        id: The incident's id.
        request: The chosen action, the operator's name and the reason.
        external: A source of incidents that are not stored in the database.

    Raises:
        ReasonMissingError: A required reason or second approver is missing or invalid.
        ActionRejectedError: The incident is already resolved or does not allow the action.
        RetryTransactionError: The same request ran concurrently. Retry the transaction.
    """
    action_id = _action_id(request.actor, request.key)
    record = find_same(db.conn, action_id, VERB + request.action, VERB + id)
    if record is not None and not record["after"]:
        raise ActionRejectedError(
            "This resolution was already applied, and its record has been erased."
        )
    if record is not None:
        stored: Json = json.loads(record["after"])["entry"]
        return stored
    # The second statement sees a row that replaced the one whose lock the first waited for.
    rows = _lock_rows(db.conn, id) or _lock_rows(db.conn, id)
    incident_list = IncidentList(db, external)
    entry = incident_list.get_open(id)
    if entry is None or request.action not in {option["action"] for option in entry["actions"]}:
        raise ActionRejectedError(_conflict_message(incident_list, id, request))
    option = next(option for option in entry["actions"] if option["action"] == request.action)
    if option.get("prompt") and len(request.reason) < WHY_CHARS_MIN:
        raise ReasonMissingError(f"{option.get('confirmation', '')} {REASON_MISSING}".lstrip())
    _check_approval(request, is_needed=bool(option.get("needs_approver")))
    if request.expected_count not in (None, entry["count"]):
        raise ActionRejectedError(
            f"The incident now affects {entry['count']} items, not {request.expected_count}. "
            "Review it again."
        )
    # A confirmed retry of an unknown outcome is the decision that it failed, and a new attempt.
    decision = replace(request, action="mark-failed") if "confirmation" in option else request
    subject_rows = _filter_by_subject(db.conn, rows, request.subject)
    allowed_rows = _filter_allowed(db, subject_rows, request)
    selected_rows = _select_rows(allowed_rows, decision)
    if rows and not selected_rows:  # all subjects are already being retried
        raise ActionRejectedError(_conflict_message(incident_list, id, request))
    value = _parse_result(request, len({row["subject_id"] for row in selected_rows}))
    response = _build_response(request.status, value) if request.action == "respond" else None
    action = Action(
        action_id=action_id,
        actor=request.actor,
        reason=request.reason or PAST_TENSE[request.action],
    )
    after: dict[str, Any] = {}
    counts = _count_left_out(allowed_rows, selected_rows, request)

    def work() -> tuple[Details, Details]:
        if external is not None and entry["kind"] == "device":
            external.decide(id, request.action, action.reason)
        elif entry["kind"] == unknown_requests.KIND:
            after["requests"] = _resolve_requests(db, action, selected_rows, response)
            after["status"] = response and response.status_code
        else:
            _Resolver(db, registry, action, request.approver, value).apply(
                id, selected_rows, decision.action
            )
        current = _format_after_resolution(IncidentList(db, external), id, entry, request)
        # Errors and details may quote a payload, and the audit log is not encrypted.
        after["entry"] = {**current, "error": None, "details": [], **counts}
        info = {name: entry[name] for name in ("subject", "summary", "count")}
        if option.get("needs_approver"):
            after["approved_by"] = request.approver
        if "confirmation" in option:
            after["confirmed"] = option["confirmation"]
        return {**info, "of": max(1, len(selected_rows))}, after

    perform(db, action, VERB + request.action, VERB + id, work)
    result: Json = after["entry"]
    return result


def find_decision(conn: Connection, actor: str, key: str) -> tuple[str, Json] | None:
    """Look up the incident resolution that an operator submitted with this idempotency key.

    Returns the action, such as ``retry``, and the incident's JSON after it, or ``None``.
    """
    query = select(audit_log.c.action, audit_log.c.after)
    row = conn.execute(query.where(audit_log.c.action_id == _action_id(actor, key))).first()
    if row is None or not row.after:
        return None
    return row.action.removeprefix(VERB), json.loads(row.after)["entry"]


def _action_id(actor: str, key: str) -> UUID:
    return uuid5(NAMESPACE_URL, f"{actor}/{key}")


def _check_approval(request: ResolutionRequest, *, is_needed: bool) -> None:
    """Validate the second approver in an operator's request to resolve an incident.

    If ``is_needed``, the request must either name an approver or set ``no_approver``. Otherwise it
    must do neither.
    """
    choice_count = (request.approver is not None) + request.no_approver
    if not is_needed:
        if choice_count:
            raise ReasonMissingError(
                "This resolution takes no approver, because it does not decide an unknown "
                "outcome. Remove --approver and --no-approver."
            )
    elif choice_count != 1:
        raise ReasonMissingError(
            "The outcome is unknown, so this decision cannot be verified. Either name a second "
            "approver (--approver NAME), or confirm that there is none (--no-approver)."
        )
    elif request.approver is not None:
        approver = request.approver.strip().casefold()
        if approver in ("", request.actor.casefold()):
            raise ReasonMissingError("The approver must be someone other than you.")


def _parse_result(request: ResolutionRequest, subjects: int) -> bytes | None:
    """Validate the result that an operator supplies for an effect, and return it as JSON."""
    if request.result is None:
        return None
    if request.action not in ("mark-succeeded", "respond") or subjects != 1:
        raise ReasonMissingError(
            "A result applies only to mark-succeeded or respond, for one subject such as order/77."
        )
    try:
        data = request.result.encode()
        parse_json(data)
    except ValueError:
        raise ReasonMissingError('The result must be JSON, such as {"id": "sh_1"}.') from None
    if len(data) > RESULT_BYTES_MAX:
        raise ReasonMissingError(f"The result is larger than {RESULT_BYTES_MAX} bytes.")
    return data


def _build_response(status: int | None, body: bytes | None) -> StoredResponse:
    """Validate the response that an operator supplies for a request."""
    if status is None or status // 100 not in (2, 4):
        raise ReasonMissingError(
            "Enter a status from 200 to 299 if the request succeeded, or from 400 to 499 if it failed."
        )
    if body is None:
        return StoredResponse(status)
    if status in (204, 205):
        raise ReasonMissingError(f"A response with the status {status} has no body. Remove it.")
    return StoredResponse(status, body, [("content-type", "application/json")])


def _resolve_requests(
    db: AppConnection, action: Action, rows: Sequence[RowMapping], response: StoredResponse | None
) -> list[str]:
    """Store the response for locked keys, or release them if there is none. Return their ids."""
    ids = [row["subject_id"] for row in rows]
    for digest in map(bytes.fromhex, ids):
        if response is None:
            key_records.release(db.conn, digest)
        else:
            key_records.resolve(db.conn, digest, response)
    close_subjects(db, ids, by=action.actor, note=action.reason)
    return ids


def _filter_allowed(
    db: AppConnection, rows: Sequence[RowMapping], request: ResolutionRequest
) -> Sequence[RowMapping]:
    """Leave out the subjects that do not allow the action, such as a request that has since responded."""
    ids = [row["subject_id"] for row in rows]
    kind = rows[0]["subject_kind"] if rows else None
    if kind == unknown_requests.REQUEST:
        allowed = set(unknown_requests.load(db.conn, ids, is_locking=True))
    elif kind == records.EFFECT:
        verb = request.action.removesuffix("-first")
        now_us = db.now_us()
        effects = records.views(db.conn, list(map(UUID, ids)))
        allowed = {
            str(effect.effect_id) for effect in effects if verb in actions_of(effect, now_us)
        }
    else:
        return rows
    allowed_rows = [row for row in rows if row["subject_id"] in allowed]
    if not allowed_rows:
        raise ActionRejectedError(
            f"{request.action} does not apply to it any more. Review the incident again."
        )
    return allowed_rows


def _filter_by_subject(
    conn: Connection, rows: Sequence[RowMapping], subject: str | None
) -> Sequence[RowMapping]:
    """Filter an incident's rows to those about one business key, such as ``order/77``.

    An incident has one row per affected event, effect or job. If ``subject`` is ``None``, all rows
    are returned.
    """
    if subject is None:
        return rows
    ids = list(find_subjects(conn, subject))
    handlers = select(tasks.all_tasks.c.task_id).where(tasks.all_tasks.c.cause_id.in_(ids))
    subject_ids = {str(id) for id in (*ids, *conn.scalars(handlers))}
    subject_rows = [row for row in rows if row["subject_id"] in subject_ids]
    tenants = set(tenants_of(conn, [UUID(row["subject_id"]) for row in subject_rows]).values())
    if len(tenants) > 1:
        raise ActionRejectedError(
            f"{subject} exists in several tenants. Name one, as in {max(filter(None, tenants))}:{subject}."
        )
    return subject_rows


def _lock_rows(conn: Connection, id: str) -> Sequence[RowMapping]:
    """Lock and return an incident's unresolved rows, one per affected event, effect or job.

    The lock keeps two operators from resolving the incident at the same time.
    """
    query = (
        select(incidents)
        .where(IS_OPEN, belongs_to(id))
        .order_by(incidents.c.opened_at, incidents.c.incident_id)
    )
    if is_postgres(conn.dialect):
        query = query.with_for_update()
    return conn.execute(query).mappings().all()


def _select_rows(rows: Sequence[RowMapping], request: ResolutionRequest) -> Sequence[RowMapping]:
    """Select the rows of an incident, one per affected item, that an operator's action applies to.

    Those are the rows that the operator has seen. ``retry-first`` selects only the oldest of them.
    """
    selected_rows = [row for row in rows if row["state"] == "open"]
    if selected_rows and not covers_unseen(rows[0]["subject_kind"], request.action):
        selected_rows = [row for row in selected_rows if row["opened_at"] <= request.seen_us]
        seen_ids = {row["subject_id"] for row in rows if row["opened_at"] <= request.seen_us}
        if not selected_rows or len(seen_ids) > (request.seen_count or len(seen_ids)):
            raise ActionRejectedError("The incident has changed since you saw it. Review it again.")
    return selected_rows[:1] if request.action == "retry-first" else selected_rows


def _count_left_out(
    rows: Sequence[RowMapping], selected_rows: Sequence[RowMapping], request: ResolutionRequest
) -> Json:
    """Return the fields of a result that say how many subjects joined too late for the action, if any did."""
    if not rows or covers_unseen(rows[0]["subject_kind"], request.action):
        return {}
    left_out = sum(row["opened_at"] > request.seen_us for row in rows)
    return {"applied": len(selected_rows), "left_out": left_out} if left_out else {}


def _conflict_message(incident_list: IncidentList, id: str, request: ResolutionRequest) -> str:
    last = incident_list.decisions([id]).get(id)
    if last is None:
        return (
            "The incident was resolved automatically in the meantime. Your action was not applied."
        )
    who = "You" if last.by == request.actor else last.by
    if last.action == request.action:
        return f"{who} already applied this resolution. It was not applied again."
    return f"{who} already applied a different resolution. Your action was not applied."


def _format_after_resolution(
    incident_list: IncidentList, id: str, before: Json, request: ResolutionRequest
) -> Json:
    """Return the incident's JSON for display right after an operator has acted on it."""
    current = None if request.action == "acknowledge" else incident_list.get_open(id)
    if current is None:
        info = {
            "at": format_iso_time(incident_list.now_us),
            "by": request.actor,
            "subject": before["subject"],
        }
        end = {
            **info,
            "resolution": past_tense(request.action, before["count"]),
            "reason": request.reason,
        }
        closed = {**before, "description": ""}  # it may quote a payload, and the result is audited
        return {**closed, "version": incident_list.now_us, "timeline": None, "ended": end}
    if request.action == "retry-first":
        current["note"] = {"text": "Retrying the oldest one.", "tone": "good"}
    elif request.action == "retry":
        current["progress"] = {"done": 0, "of": current["count"], "failed": 0}
    return {**current, "timeline": None}


def effect_target(
    conn: Connection, registry: Registry | None, effect: EffectView
) -> EffectToChange:
    """Return an effect with the contract and the ``done`` callbacks that an operator action needs.

    Raises:
        ActionRejectedError: The application is not loaded.
    """
    contract = records.load(conn, effect.contract_digest)
    if contract is None or registry is None:
        raise ActionRejectedError(
            "This resolution needs your application, to run the effect's `done` "
            "callbacks. Pass --app MODULE:APP."
        )
    definition = effects_of(registry).definitions.get((effect.api, effect.function))
    done_handlers = () if definition is None else tuple(sorted(definition.done_handlers))
    return EffectToChange(effect.effect_id, contract, Delays(done_handlers=done_handlers))


class _Resolver:
    """A helper that applies an operator's resolution to each item that an incident affects."""

    def __init__(
        self,
        db: AppConnection,
        registry: Registry | None,
        action: Action,
        approver: str | None,
        result: bytes | None,
    ) -> None:
        self._result = result
        self._approver = approver
        self._db = db
        self._registry = registry
        self._action = action

    def apply(self, id: str, rows: Sequence[RowMapping], verb: str) -> None:
        """Apply the action ``verb``, such as ``retry``, to each given row of an incident."""
        if verb == "acknowledge":
            self._close([row["subject_id"] for row in rows])
        elif not rows or rows[0]["subject_kind"] == "queue":
            pauses.resume(self._db, self._item_action(id), Registry(), *parse_scope(id))
        else:
            ids = [UUID(row["subject_id"]) for row in rows]
            resolvers = {
                "task": self._resolve_tasks,
                "effect": self._resolve_effects,
                "receipt": self._resolve_events,
            }
            resolve = resolvers[rows[0]["subject_kind"]]
            resolve(ids, verb)
            if verb == "mark-failed":
                # They move to a new incident. Otherwise the other effects of this one would have no
                # buttons until these have run.
                regroup(self._db.conn, ids, cause_digest(verb, rows[0]["cause"]))

    def _close(self, subject_ids: Sequence[str | UUID]) -> None:
        close_subjects(self._db, subject_ids, by=self._action.actor, note=self._action.reason)

    def _resolve_tasks(self, ids: Sequence[UUID], verb: str) -> None:
        # A task that is still being retried may run until its timeout, and then needs its incident's
        # row, which is locked here. It stays in the incident.
        ids = tasks.lock_idle(self._db.conn, ids)
        if not ids:
            raise ActionRejectedError("It is running. Try again when this attempt has ended.")
        if verb == "discard":
            why = f"Discarded by {self._action.actor}: {self._action.reason}"
            tasks.cancel(self._db, ids, why=why)
            self._close(ids)
        else:
            tasks.retry(self._db, ids)
            mark_retrying(self._db.conn, ids, self._action.action_id)

    def _resolve_effects(self, ids: Sequence[UUID], verb: str) -> None:
        for id in dict.fromkeys(ids):
            effect = view(self._db.conn, id)
            assert effect is not None, "an effect with an open incident is never deleted"
            self._resolve_effect(effect, verb)

    def _resolve_effect(self, effect: EffectView, verb: str) -> None:
        target = effect_target(self._db.conn, self._registry, effect)
        is_unknown = effect.state in UNRESOLVED
        if is_unknown and verb == "discard":
            effect_actions.give_up(
                self._db, self._item_action(f"{effect.effect_id}/{verb}"), target
            )
            return
        if is_unknown and verb in ("retry", "retry-first"):
            raise ActionRejectedError("Its outcome has become unknown. Review the incident again.")
        if is_unknown or verb == "mark-succeeded":
            effect_actions.resolve_manually(
                self._db,
                self._item_action(f"{effect.effect_id}/decide"),
                target,
                has_acted=verb == "mark-succeeded",
                evidence=self._action.reason,
                result=self._result,
                approved_by=self._approver,
            )
        if verb == "mark-succeeded":
            return
        item_action = self._item_action(f"{effect.effect_id}/{verb}")
        if verb == "accept":
            effect_actions.accept(self._db, item_action, target)
        elif verb not in ("discard", "mark-failed-only"):
            effect_actions.retry(self._db, item_action, target)
        elif effect.state is EffectState.REJECTED:  # there is nothing to cancel
            self._close([effect.effect_id])
        else:
            effect_actions.cancel(self._db, item_action, target)

    def _resolve_events(self, ids: Sequence[UUID], verb: str) -> None:
        """Resolve quarantined or conflicting events.

        An event that the handlers do not accept stays in the incident. If that is true of all, the
        first error is raised.
        """
        errors = []
        for id in ids:
            needs_handlers = verb in ("release", "accept-both")
            source = self._source_config(id) if needs_handlers else None
            try:
                self._resolve_event(id, verb, source)
            except ActionRejectedError as e:
                if not needs_handlers:
                    raise
                errors.append(e)
        if errors and len(errors) == len(ids):
            raise errors[0]

    def _resolve_event(
        self, id: UUID, verb: str, source: tuple[SourceConfig, Routes] | None
    ) -> None:
        db = self._db
        item_action = self._item_action(str(id))
        if verb == "reject":
            reject_quarantine(db, item_action, id)
        elif source is not None and verb == "release":
            release_quarantine(db, item_action, id, source_config=source[0], routes=source[1])
        else:
            if source is not None:
                quarantine.accept(db, id, source_config=source[0], routes=source[1])
            # Only the conflict: the event may also be in quarantine.
            close_subjects(
                db, [id], by=item_action.actor, note=item_action.reason, only="receipt_conflict"
            )

    def _source_config(self, receipt_id: UUID) -> tuple[SourceConfig, Routes]:
        source = self._db.conn.execute(
            select(receipts.c.source).where(receipts.c.receipt_id == receipt_id)
        ).scalar_one()
        source_config = None if self._registry is None else sources_of(self._registry).get(source)
        if source_config is None or self._registry is None:
            raise ActionRejectedError(
                f"This resolution needs the application that handles {source}. Pass --app "
                "MODULE:APP."
            )
        return source_config, routes_of(self._registry, source)

    def _item_action(self, item: str) -> Action:
        """Build the audit log entry for one of the items that a resolution affects.

        ``item`` identifies the item. A repeated request produces an entry with the same id.
        """
        id = uuid5(self._action.action_id, item)
        return Action(action_id=id, actor=self._action.actor, reason=self._action.reason)


# --- The ``on_incident`` hook


class IncidentHook:
    """An alert sink that calls the application's ``on_incident`` function.

    If the function raises, the alert is retried.
    """

    def __init__(self, runtime: Runtime, function: Callable[[Json], Any]) -> None:
        self._runtime = runtime
        self._function = function

    async def send(self, message: OutgoingMessage) -> SendResult:
        """Call the application's ``on_incident`` function with each open incident behind an alert."""
        alert = json.loads(message.data)

        def find_incidents(db: AppConnection) -> list[Json]:
            incident_list = IncidentList(db)
            # The cause comes first, because its first subject may have recovered without the others.
            if alert.get("cause") and (entries := incident_list.find_open(alert["cause"])):
                return entries
            return incident_list.find_open(alert["subject"].partition("/")[2])

        for entry in await self._runtime.database.read(find_incidents):
            entry["timeline"] = None  # its tracebacks may quote a payload, so viewing it is audited
            if entry["kind"] == unknown_requests.KIND:  # a caller may be personal data
                entry["details"] = []
            if inspect.iscoroutinefunction(self._function):
                await self._runtime.await_in_context(self._function(entry))
                continue
            returned = await on_thread(
                partial(self._runtime.call_in_context, self._function, entry),
                name="landed incident",
            )
            if inspect.isawaitable(returned):  # an `async def` under a synchronous decorator
                await self._runtime.await_in_context(returned)
        return Delivered({})

    async def close(self) -> None:
        """Do nothing, because the ``on_incident`` alert sink has no connections to close."""
