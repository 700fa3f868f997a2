"""What needs a person, in sentences: one table for the page and for ``landed incidents list``.

Each text may name what is in braces: ``subject`` (``order/77``, or ``300 events``), ``count``, ``function``,
``act`` (the effect's function), ``recipient``, ``sum`` (``49.00 EUR``), ``source`` (a vendor), ``detail``.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import cached_property
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import Connection, Row, RowMapping, select

from landed._internal.keys import if_readable
from landed.db.tables import (
    attempts,
    outbox,
    payloads,
    quarantine,
    receipt_conflicts,
    receipts,
    stopped_queues,
)
from landed.effects.models import TERMINAL, EffectReason, EffectState
from landed.effects.records import EFFECT, EffectView, views
from landed.inbox import releases
from landed.inbox.classification import QuarantineReason
from landed.inbox.receipts import RECEIPT
from landed.providers import get_display_name
from landed.worker.incidents import NO_KEY
from landed.worker.tasks import OUTBOX

# --- What needs a person, in sentences: one table for the page and for ``landed incidents list``.


class ActionOption(NamedTuple):
    """One decision that ends it: a button, and a word of ``landed incidents list``."""

    do: str
    label: str
    many: str = ""
    """The label where it ends several at once."""
    ask: str = ""
    """Where only a person's knowledge decides: a question, whose answer is kept."""
    is_main: bool = False
    """Safe to press without thinking: a repeat does no harm."""
    is_quiet: bool = False
    """Giving up: far from the button that one presses in haste."""


class Kind(NamedTuple):
    """One state that does not end by itself."""

    what: str
    says: str
    ways: tuple[ActionOption, ...] = ()
    what_many: str = ""
    says_many: str = ""


DID: Final[Mapping[str, str]] = {
    "retry": "ran it again",
    "approve": "approved it",
    "accept-both": "had the second handled too",
    "cancel": "cancelled it",
    "discard": "left it undone",
    "mark-succeeded": "said that it happened",
    "keep-first": "kept the first",
    "retry-first": "tried one first",
    "mark-failed": "said that it did not happen, and had it done",
    "reject": "rejected it",
    "release": "had it handled after all",
    "resume": "let it go on",
    "acknowledge": "has seen it",
}
"""What a person did, by the word of the decision."""

RESOLUTIONS: Final[Mapping[str, str]] = {
    "retry": "retry",
    "approve": "approve",
    "accept-both": "accept-both",
    "cancel": "discard",
    "discard": "discard",
    "mark-succeeded": "mark-succeeded",
    "keep-first": "keep-first",
    "retry-first": "retry --first",
    "mark-failed": "mark-failed --retry",
    "reject": "discard",
    "release": "retry",
    "resume": "resume",
    "acknowledge": "acknowledge",
}
"""The words of ``landed incidents resolve`` for each decision."""

_HOW: Final = "How do you know?"
_WHY: Final = "Why?"
_DROP: Final = ActionOption(
    "discard", "Leave it undone", "Leave all {count} undone", ask=_WHY, is_quiet=True
)
_AGAIN: Final = ActionOption("retry", "Run it again", "Run all {count} again", is_main=True)
_HAPPENED: Final = ActionOption("mark-succeeded", "It happened", ask=_HOW)
_RESOLVE: Final = (
    _HAPPENED,
    ActionOption("mark-failed", "It did not: {act} {sum}now", ask=_HOW),
    _DROP,
)
_RELEASE: Final = (
    ActionOption(
        "mark-failed",
        "Nothing was executed: retry",
        "Nothing was executed: retry all {count}",
        ask=_HOW,
    ),
    _HAPPENED._replace(many="All {count} were executed"),
    _DROP,
)
_FUNCTION_ERROR: Final = (
    "No write went through `api`, but Landed cannot see other clients. If the failing line runs "
    "before the write, deploy a fix and retry. If the error comes from another client, check at "
    "{recipient} first; see single_write=True in the effects guide."
)
_NO_SINGLE_WRITE: Final = (
    "This request was not executed, but Landed cannot see whether the function wrote before it. If "
    "the function makes one write, as its last call, retry, and add single_write=True to "
    "@landed.effect so that such errors need no operator."
)
_RUN_AGAIN: Final = (_AGAIN, _DROP)
_DO_AGAIN: Final = (_AGAIN._replace(label="Do it again", many="Do all {count} again"), _DROP)
_SEEN: Final = ActionOption("acknowledge", "Seen", is_main=True)
_HANDLED_BY_ITSELF: Final = "Nothing is lost: it waits here."

ONE_FIRST: Final = ActionOption("retry-first", "Try one first", "Try one first", is_main=True)
"""Stands before *all again* of a group, and is the filled one there."""

KINDS: Final[Mapping[str, Kind]] = {
    # Effects
    "unknown_outcome": Kind(
        "{act} got no answer",
        "{recipient} may have done it, or not. It is not sent again until you decide.",
        _RESOLVE,
    ),
    "blocked_write": Kind(
        "{act} attempted a write that Landed blocked",
        "The blocked request was not sent, but a write before it may have been executed. Check at "
        "{recipient}, and change the function so that it makes one write.",
        _RESOLVE,
    ),
    "redirected": Kind(
        "{act} was redirected",
        "{recipient} redirected the write, so it may or may not have been executed. Check there, "
        "and use the final URL.",
        _RESOLVE,
    ),
    "not_awaited": Kind(
        "{act} did not await a request",
        "The function returned before its request had finished. Add the missing `await`, and check "
        "at {recipient} whether the write arrived.",
        _RESOLVE,
    ),
    "error_after_write": Kind(
        "{act} raised after its write succeeded",
        "{recipient} returned a 2xx, and then the function raised. Check whether that write was the "
        "whole effect. If it was a token request, mark its path with Api(read_only=...).",
        _RESOLVE,
    ),
    "function_error": Kind(
        "{act} raised an exception",
        _FUNCTION_ERROR,
        _RELEASE,
        what_many="raised the same exception in {act}",
    ),
    "no_single_write": Kind(
        "{act} failed in a client that Landed does not record",
        _NO_SINGLE_WRITE,
        _RELEASE,
        what_many="failed in a client that Landed does not record: {act}",
    ),
    "unrecorded_error": Kind(
        "{act} has an unknown outcome",
        "The write did not go through `api` and may have been executed. Check at {recipient}. "
        "single_write=True does not cover this error: Landed retries it only under an idempotency key "
        'or with on_unknown="retry".',
        _RESOLVE,
    ),
    "rejected_repeat": Kind(
        "{act} was rejected after a lost response",
        "{recipient} rejected the retry, possibly because the first request was executed. Check there.",
        _RESOLVE,
    ),
    "unknown_after_retries": Kind(
        "{act} is still unknown after its last retry",
        "Any of the attempts may have been executed. Check at {recipient}.",
        _RESOLVE,
    ),
    "absent": Kind(
        "{act} did not happen",
        "{detail}. Nothing is sent again by itself.",
        (ActionOption("retry", "{act} {sum}now", ask=_WHY), _DROP),
        what_many="were not executed: {act}",
    ),
    "not_executed": Kind(
        "{act} was not done",
        "No attempt has acted. Mend the cause, then do it again.",
        _DO_AGAIN,
        what_many="were not done: {act}",
        says_many="No attempt has acted. Mend the cause, then do them again.",
    ),
    "rejected": Kind(
        "{act} was refused",
        "{recipient} said no: nothing was done. It is asked anew if you do it again.",
        _DO_AGAIN,
        what_many="were refused: {act}",
        says_many="{recipient} said no: nothing was done. It is asked anew if you do them again.",
    ),
    "arguments_mismatch": Kind(
        "{act} cannot be called by this release",
        "{detail}. The effect stays pending, and runs when a release accepts its arguments.",
        (_DROP,),
        what_many="cannot be called by this release: {act}",
        says_many="{detail}. The effects stay pending, and run when a release accepts their arguments.",
    ),
    "held": Kind(
        "{act} is held",
        "{detail}. Nothing is sent while it is.",
        (ActionOption("resume", "Let it go on", is_main=True), _DROP),
    ),
    "late_success": Kind(
        "{act} happened after all",
        "A person said that it did not, but {recipient} shows that it acted. It is not sent again.",
        (_HAPPENED,),
    ),
    "contradiction": Kind(
        "{act} happened after all",
        "It is {state} on record, but {recipient} shows that it acted. Look at what followed from it.",
        (ActionOption("acknowledge", "Seen", ask="What did you do about it?"),),
    ),
    # Functions of the program
    "failing": Kind(
        "fails in {function}",
        _HANDLED_BY_ITSELF,
        _RUN_AGAIN,
        what_many="fail in {function}",
        says_many="All with one kind of error. Nothing is lost: they wait here.",
    ),
    "unsettled": Kind(
        "{happened}, but {function} fails",
        "What was asked of {recipient} is over; your program has not noted it yet.",
        _RUN_AGAIN,
        what_many="are over at {recipient}, but {function} fails",
        says_many="Your program has not noted them yet. Nothing is lost: they wait here.",
    ),
    "unreadable": Kind(
        "cannot be read by {release}",
        "The event is kept as {source} sent it. Correct the program and deploy it: then it is handled.",
        _RUN_AGAIN,
        what_many="cannot be read by {release}",
        says_many="They are kept as {source} sent them. Correct the program and deploy it: then they are handled.",
    ),
    "no_key": Kind(
        "cannot be read: its key is missing",
        "{detail}. Then it goes on by itself.",
        (_DROP,),
        what_many="cannot be read: their key is missing",
        says_many="{detail}. Then they go on by themselves.",
    ),
    "undelivered": Kind(
        "was not taken by {function}",
        "It waits here, and what comes after it in its order as well.",
        _RUN_AGAIN,
        what_many="were not taken by {function}",
        says_many="They wait here, and what comes after them in their order as well.",
    ),
    "skipped": Kind(
        "was not taken by {function}, and was skipped",
        "What comes after it goes on without it, as you declared.",
        (_SEEN,),
        what_many="were not taken by {function}, and were skipped",
    ),
    # Events
    "quarantined": Kind(
        "was set aside",
        "{detail}",
        (
            ActionOption("release", "Handle it after all", "Handle all {count} after all"),
            ActionOption("reject", "Reject it", "Reject all {count}", ask=_WHY, is_quiet=True),
        ),
        what_many="were set aside",
    ),
    "conflict": Kind(
        "came twice, with two contents",
        "The first stands. The second is set aside and has changed nothing.",
        (
            ActionOption("keep-first", "Keep the first", "Keep the first of all {count}", ask=_WHY),
            ActionOption(
                "accept-both", "Handle the second too", "Handle all {count} a second time", ask=_WHY
            ),
        ),
        what_many="arrived in two schema versions",
        says_many="The version that arrived first is used. The other one is stored and has changed nothing.",
    ),
    "invalid_signature": Kind(
        "was refused: not signed by {source}",
        "Nothing of them was taken. None has fitted since {detail}: was the secret changed? "
        "{source} will send them again.",
        (_SEEN,),
        what_many="were refused: not signed by {source}",
    ),
    "oversized": Kind(
        "to {source} exceeded the size limit",
        "The body was not stored. If the sender is genuine, raise max_body_bytes= and have it resent.",
        (_SEEN,),
    ),
    # Queues, runs, workers, devices
    "stopped": Kind(
        "is stopped",
        "{detail}. What is to be sent there waits.",
        (ActionOption("resume", "Let it go on", is_main=True),),
    ),
    "draft": Kind(
        "waits for approval",
        "{detail}. Nothing has begun.",
        (
            ActionOption("approve", "Approve"),
            ActionOption("cancel", "Cancel it", ask=_WHY, is_quiet=True),
        ),
    ),
    "approved": Kind(
        "is approved, and has not begun",
        "{detail}.",
        (ActionOption("cancel", "Cancel it", ask=_WHY, is_quiet=True),),
    ),
    "stalled": Kind(
        "has stopped on its way",
        "Nothing has been taken for ten minutes. It goes on where it was, and takes nothing twice.",
        (ActionOption("cancel", "Cancel it", ask=_WHY, is_quiet=True),),
    ),
    "paused": Kind(
        "is paused",
        "{detail}. It goes on where it was.",
        (
            ActionOption("resume", "Let it go on", is_main=True),
            ActionOption("cancel", "Cancel it", ask=_WHY, is_quiet=True),
        ),
    ),
    "no_worker": Kind(
        "waits, and no worker runs",
        "Start one: landed worker MODULE:APP. It is handled then.",
        what_many="wait, and no worker runs",
        says_many="Start one: landed worker MODULE:APP. They are handled then.",
    ),
    "device": Kind(
        "cannot be sent",
        "{detail}. Nothing is lost, and the rest goes on.",
        (
            ActionOption("resume", "Let it try again", is_main=True),
            ActionOption("discard", "Skip it", ask=_WHY, is_quiet=True),
        ),
    ),
}

QUARANTINE_TEXT: Final[Mapping[str, str]] = {
    "unparseable": "The signature is valid, but the body could not be parsed as an event. The body is stored.",
    "unsupported_type": "No handler is registered for this type. Add one, or list the type in ignore=.",
    "unsupported_schema_version": "It comes in a version that your program does not know yet.",
    "ambiguous_json": "A JSON member occurs twice, so parsers may disagree on its value.",
    "schema_invalid": "Its content does not fit your model. Correct the model, then handle it.",
    "policy_hold": "A rule of yours holds it until a person has looked.",
}
"""Why an event was set aside, by the reason on record."""


def moment(us: int | None) -> str | None:
    """Microseconds since 1970 as ISO 8601."""
    return None if us is None else datetime.fromtimestamp(us / 1_000_000, UTC).isoformat()


def format_texts(kind: str, count: int, words: Mapping[str, Any]) -> dict[str, Any]:
    """The sentences and buttons of one thing that needs a person."""
    found = KINDS[kind]
    is_many = count > 1
    words = {"count": f"{count:,}", **words}
    ways = found.ways
    if is_many and ways and ways[0].do == "retry":
        ways = (ONE_FIRST, ways[0]._replace(is_main=False), *ways[1:])
    # Every way out of an unknown outcome declares that outcome without proof.
    approval = {"needs_approver": True} if any(way.do == "mark-failed" for way in ways) else {}
    return {
        "kind": kind,
        "summary": (found.what_many if is_many and found.what_many else found.what).format(**words),
        "description": (found.says_many if is_many and found.says_many else found.says).format(
            **words
        ),
        "actions": [_way(way, words, is_many=is_many) | approval for way in ways],
    }


def _way(way: ActionOption, words: Mapping[str, Any], *, is_many: bool) -> dict[str, Any]:
    label = (way.many if is_many and way.many else way.label).format(**words)
    drawn: dict[str, Any] = {"action": way.do, "label": label[:1].upper() + label[1:]}
    if way.ask:
        drawn["prompt"] = way.ask
    if way.is_main:
        drawn["main"] = True
    if way.is_quiet:
        drawn["quiet"] = True
    return drawn


# --- What stands behind a review, read in a few statements, and called by the program's own words.

QUEUE: Final = "queue"
_MONEY: Final = re.compile(r"-?\d+(\.\d+)?|[A-Za-z]{3}")
"""A number or a currency: the only values of a payload that are shown unasked."""
_PLAIN_NAMES: Final = ("amount", "price", "sum", "total", "currency")
_DIFFERENCES_MAX: Final = 3

KIND_OF: Final[Mapping[str, str]] = {
    "unknown_outcome": "unknown_outcome",
    EffectReason.KEY_EXPIRED.value: "unknown_outcome",
    EffectReason.KEY_CONFLICT.value: "unknown_outcome",
    EffectReason.RETRIES_EXHAUSTED.value: "not_executed",
    EffectReason.MARKED_FAILED.value: "absent",
    EffectReason.CONTRADICTION.value: "contradiction",
    "rejected": "rejected",
    "held": "held",
    QuarantineReason.HANDLER_POISON.value: "failing",
    QuarantineReason.EFFECT_PAYLOAD_CONFLICT.value: "failing",
    QuarantineReason.ORDER_CONFLICT.value: "failing",
    "unreadable": "unreadable",
    NO_KEY: "no_key",
    "arguments_mismatch": "arguments_mismatch",
    "publisher_parked": "undelivered",
    "publisher_skipped": "skipped",
    "receipt_conflict": "conflict",
    "destination_gone": "stopped",
    **dict.fromkeys(QUARANTINE_TEXT, "quarantined"),
}
"""The kind of sentences, by the kind of a review."""


Review = Mapping[str, Any] | RowMapping
"""A row of the reviews."""


class SubjectInfo(NamedTuple):
    """One subject as a person knows it."""

    kind: str
    about: str
    words: Mapping[str, Any]
    error: Mapping[str, str | None] | None = None
    facts: Sequence[tuple[str, str]] = ()


class Subjects:
    """What reviews are about; everything of one page is read together."""

    def __init__(self, conn: Connection, rows: Sequence[Review]) -> None:
        self._conn = conn
        ids: dict[str, list[UUID]] = {EFFECT: [], OUTBOX: [], RECEIPT: []}
        for row in rows:
            if row["subject_kind"] in ids:
                ids[row["subject_kind"]].append(UUID(row["subject_id"]))
        self._outbox = {row.outbox_id: row for row in _outbox_rows(conn, ids[OUTBOX])}
        settled = [row.cause_id for row in self._outbox.values() if row.kind == "settled"]
        self._effects = {one.effect_id: one for one in views(conn, [*ids[EFFECT], *settled])}
        self._receipts = {row.receipt_id: row for row in _receipt_rows(conn, ids[RECEIPT])}
        self._errors = _errors(conn, ids[EFFECT])

    @cached_property
    def _abouts(self) -> Mapping[str, str]:
        return releases.abouts(self._conn)

    def tell(self, review: Review) -> SubjectInfo:
        """One review in words."""
        kind = KIND_OF.get(review["kind"], "failing")
        match review["subject_kind"]:
            case "effect":
                return self._effect(kind, review, self._effects[UUID(review["subject_id"])])
            case "outbox":
                return self._handling(kind, review, self._outbox[UUID(review["subject_id"])])
            case "receipt":
                return self._receipt(kind, review, self._receipts[UUID(review["subject_id"])])
            case _:
                return self._queue(kind, review)

    def about(self, effect: EffectView) -> str:
        """``order/77``: what the effect's key is about, and the key."""
        return releases.format_key(self._abouts, effect.effect_type, effect.effect_key)

    def _effect(self, kind: str, review: Review, effect: EffectView) -> SubjectInfo:
        values = plain_values(if_readable(effect.payload), self._abouts.get(effect.effect_type))
        money = [v if n in _PLAIN_NAMES else f"{v} {n}" for n, v in values]
        words = {
            "act": effect.effect_type,
            "many": "effects",
            "recipient": get_display_name(effect.recipient),
            "state": effect.state.value,
            "sum": " ".join([*money, ""]),
            "detail": review["description"],
        }
        if effect.is_contradicted:
            kind = "contradiction" if effect.state in TERMINAL else "late_success"
        if kind == "no_key":
            return SubjectInfo(kind, self.about(effect), _for_key(review))
        error = _error(self._errors.get(effect.effect_id))
        # What a person can search the recipient's own list for.
        sought = (
            [("Idempotency key", str(effect.idempotency_key))] if kind == "unknown_outcome" else []
        )
        if kind == "unknown_outcome" and effect.history.is_halted:
            kind = str(effect.reason)
        return SubjectInfo(kind, self.about(effect), words, error, [*values, *sought])

    def _handling(self, kind: str, review: Review, row: Row[Any]) -> SubjectInfo:
        if kind == "no_key":
            return SubjectInfo(kind, row.subject or row.message_id, _for_key(review))
        error = _error(row.last_error, row.error_location)
        function = releases.function_name(row.destination)
        words = {
            "function": function,
            "source": get_display_name(row.namespace or ""),
            "release": review["description"].partition(":")[0],
        }
        if row.kind == "settled":
            effect = self._effects[row.cause_id]
            words |= {"recipient": get_display_name(effect.recipient), "happened": _ended(effect)}
            kind = "unsettled" if kind == "failing" else kind
            return SubjectInfo(kind, self.about(effect), words, error)
        if row.kind == "job":
            key = releases.format_key(self._abouts, row.type, row.message_id)
            return SubjectInfo(kind, key, words | {"function": row.type}, error)
        about = row.subject or row.event_id
        words |= {"is_unnamed": about is None}
        return SubjectInfo(kind, about or row.message_id, words, error, _known_as(row))

    def _receipt(self, kind: str, review: Review, row: Row[Any]) -> SubjectInfo:
        about = row.subject or row.event_id or str(row.receipt_id)
        if kind == "conflict":
            facts = [*self._differences(row.receipt_id), *_known_as(row)]
            return SubjectInfo(kind, about, {}, None, facts)
        detail = row.detail if row.detail != row.type else ""
        why = QUARANTINE_TEXT.get(review["kind"], review["description"])
        facts = [("Type", row.type), *_known_as(row)]
        many = f"{row.type or 'deliveries'}{' events' if row.type else ''} from {get_display_name(row.namespace)}"
        return SubjectInfo(
            kind, about, {"detail": why, "many": many}, _error(detail or None), facts
        )

    def _queue(self, kind: str, review: Review) -> SubjectInfo:
        name = review["subject_id"]
        query = select(stopped_queues.c.reason).where(stopped_queues.c.queue == name)
        reason = self._conn.execute(query).scalar()
        return SubjectInfo(kind, name, {"detail": reason or review["description"]})

    def _differences(self, receipt_id: UUID) -> Sequence[tuple[str, str]]:
        """Numbers that differ between the first content and the second."""
        query = select(payloads.c.body).where(payloads.c.receipt_id == receipt_id)
        first = _leaves(if_readable(self._conn.execute(query).scalar()))
        conflicting = select(receipt_conflicts.c.body).where(
            receipt_conflicts.c.receipt_id == receipt_id
        )
        newest = self._conn.execute(conflicting.order_by(receipt_conflicts.c.received_at)).scalar()
        second = _leaves(if_readable(newest))
        names_ = [
            name for name in first if name in second and str(first[name]) != str(second[name])
        ]
        shown = [n for n in names_ if _MONEY.fullmatch(str(first[n]) + "")][:_DIFFERENCES_MAX]
        return [
            (title, ", ".join(f"{name} {found[name]}" for name in shown))
            for title, found in (("Stands", first), ("Set aside", second))
            if shown
        ]


def _for_key(review: Review) -> Mapping[str, Any]:
    why = review["description"]
    return {"detail": why[:1].upper() + why[1:], "command": "landed worker MODULE:APP"}


def _known_as(row: Row[Any]) -> Sequence[tuple[str, str]]:
    """The vendor's own id of an event that people call something else."""
    return [("Event", row.event_id)] if row.subject and row.event_id else []


def _ended(effect: EffectView) -> str:
    happened = effect.state is EffectState.CONFIRMED
    return f"{effect.effect_type} {'happened' if happened else f'was {effect.state.value}'}"


def _error(text: str | None, where: str | None = None) -> Mapping[str, str | None] | None:
    return {"text": text, "where": where} if text else None


def plain_values(payload: bytes | None, key: str | None = None) -> Sequence[tuple[str, str]]:
    """The numbers and currencies among the members of a document, without its key."""
    try:
        document = json.loads(payload or b"{}")
    except ValueError:
        return ()
    if not isinstance(document, dict):
        return ()
    plain = {name: str(value) for name, value in document.items() if name != key}
    return [(name, value) for name, value in sorted(plain.items()) if _MONEY.fullmatch(value)]


def _leaves(body: bytes | None) -> dict[str, object]:
    found: dict[str, object] = {}

    def look(value: object, name: str) -> None:
        if isinstance(value, dict):
            for member, inner in value.items():
                look(inner, member)
        elif not isinstance(value, list):
            found.setdefault(name, value)

    try:
        look(json.loads(body or b"{}"), "")
    except (ValueError, RecursionError):
        return {}
    return found


def _errors(conn: Connection, ids: Sequence[UUID]) -> Mapping[UUID, str]:
    """How the newest attempt of each failed."""
    query = select(attempts.c.effect_id, attempts.c.error).where(
        attempts.c.effect_id.in_(ids), attempts.c.error.is_not(None)
    )
    rows = conn.execute(query.order_by(attempts.c.attempt_no)).all() if ids else ()
    return {row.effect_id: row.error for row in rows}


def _outbox_rows(conn: Connection, ids: Sequence[UUID]) -> Sequence[Row[Any]]:
    columns = (receipts.c.event_id, receipts.c.namespace, receipts.c.subject)
    joined = outbox.outerjoin(receipts, receipts.c.receipt_id == outbox.c.cause_id)
    query = select(outbox, *columns).select_from(joined).where(outbox.c.outbox_id.in_(ids))
    return conn.execute(query).all() if ids else ()


def _receipt_rows(conn: Connection, ids: Sequence[UUID]) -> Sequence[Row[Any]]:
    joined = receipts.outerjoin(quarantine, quarantine.c.receipt_id == receipts.c.receipt_id)
    query = select(receipts, quarantine.c.detail).select_from(joined)
    return conn.execute(query.where(receipts.c.receipt_id.in_(ids))).all() if ids else ()
