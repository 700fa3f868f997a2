"""The story of an event, an effect or a job in order: what happened, what proves it, and what comes next."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple
from uuid import UUID

from sqlalchemy import Column, Connection, RowMapping, Table, Text, select

from landed.db.connection import AppConnection
from landed.db.tables import (
    attempts,
    audit_log,
    effect_causes,
    effects,
    incidents,
    outbox,
    quarantine,
    queue,
    receipt_conflicts,
    receipts,
    reconciliations,
)
from landed.effects import records
from landed.effects.contracts import Contract
from landed.effects.models import EffectState
from landed.effects.records import EFFECT, EffectView, views
from landed.effects.transitions import may_resend, resend_limit_us
from landed.inbox import releases
from landed.inbox.receipts import RECEIPT
from landed.ops.audit import TIMELINE
from landed.providers import get_display_name
from landed.worker.incidents import IS_OPEN
from landed.worker.tasks import OUTBOX

# --- What a person means by a text: ``order/77``, a vendor's event id, an idempotency key, any id.

FOUND_MAX: Final = 20
_IDS: Final = (
    (effects, "effect_id"),
    (effects, "idempotency_key"),
    (receipts, "receipt_id"),
    (outbox, "outbox_id"),
)


def subjects_named(
    conn: Connection, text: str, *, limit: int | None = FOUND_MAX, is_certain: bool = False
) -> list[UUID]:
    """The ids of the effects, events and other work that a text names, the oldest first; 20 at most.

    ``is_certain``: leave out events about a number alone, unless their type says of what.
    """
    return sorted(set(_named(conn, text.strip(), limit, is_certain=is_certain)))[:limit]


def ids_of(conn: Connection, id: UUID, limit: int | None = FOUND_MAX) -> list[UUID]:
    """What has an id of ours, or is known to its recipient under it as an idempotency key."""
    found: list[UUID] = []
    for table, column in _IDS:
        found += _where(conn, table, column, id, limit)
    return found


def subjects_of(conn: Connection, cause: str) -> list[UUID]:
    """What an entry is about whose story is told with it: one that stands alone."""
    query = select(incidents.c.subject_id).where(IS_OPEN, incidents.c.cause == cause).distinct()
    found = [id for text in conn.execute(query.limit(2)).scalars() if (id := _uuid(text))]
    return found if len(found) == 1 else []


def _named(conn: Connection, text: str, limit: int | None, *, is_certain: bool) -> Iterator[UUID]:
    id = _uuid(text)
    if id is not None:
        yield from ids_of(conn, id, limit)
    yield from _where(conn, receipts, "event_id", text, limit)
    yield from _where(conn, receipts, "subject", text, limit)
    yield from _where(conn, effects, "effect_key", text, limit)
    # Before the first slash of "order/77" or "charge/77" stands what the key is about, or the function.
    word, slash, key = text.partition("/")
    if slash:
        abouts = releases.abouts(conn)
        query = select(effects.c.effect_id, effects.c.effect_type).where(
            effects.c.effect_key == key
        )
        for row in conn.execute(query.limit(limit)):
            if word in (row.effect_type, abouts.get(row.effect_type)):
                yield row.effect_id
        jobs = [name for name, about in abouts.items() if word in (name, about)]
        done = select(outbox.c.outbox_id).where(
            outbox.c.destination.in_([f"handler:{name}" for name in jobs]),
            outbox.c.message_id == key,
        )
        yield from conn.execute(done).scalars()
        if word in abouts.values():  # an event may say the number only
            events = select(receipts.c.receipt_id).where(receipts.c.subject == key)
            if is_certain:
                events = events.where(receipts.c.type.icontains(word, autoescape=True))
            yield from conn.execute(events.limit(limit)).scalars()


def _where(
    conn: Connection, table: Table, column: str, value: object, limit: int | None
) -> Iterator[UUID]:
    (id,) = table.primary_key.columns
    yield from conn.execute(select(id).where(table.c[column] == value).limit(limit)).scalars()


def _uuid(text: str) -> UUID | None:
    try:
        return UUID(text)
    except ValueError:
        return None


# --- The story of an event, an effect or a job in order: what happened, what proves it, and what comes next.

GOOD: Final = "good"
BAD: Final = "bad"
_ANY: Final[Mapping[str, str]] = {}


class TimelineEntry(NamedTuple):
    """One thing that happened. ``at_us`` is microseconds since 1970, None if it was not recorded."""

    at_us: int | None
    what: str
    detail: str = ""
    tone: str | None = None
    """``good``, ``bad``, or neither."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Timeline:
    """What is known of one event, effect or job. Holds no payload."""

    kind: str
    """``receipt``, ``effect`` or ``outbox``."""
    id: UUID
    about: str
    """What the program calls it: ``order/77``, or the vendor's event id."""
    state: str
    why: str
    """One sentence: why it is in this state, and on what evidence."""
    lines: tuple[TimelineEntry, ...]
    waits_for: str = ""
    """What comes next, and when."""
    would_settle: tuple[str, ...] = ()
    related: tuple[tuple[str, str], ...] = ()
    """(kind, id) of what it comes from and what came of it."""


def explain(db: AppConnection, id: UUID) -> Timeline | None:
    """Tell one story, by any id (``lookup.ids_of``); None if nothing has it."""
    found = ids_of(db.conn, id)
    return next(iter(load_timelines(db, found).values()), None)


def load_timelines(db: AppConnection, ids: Collection[UUID]) -> Mapping[UUID, Timeline]:
    """Tell the stories of effects, events and outbox rows, by their own ids; all in a few statements."""
    return _TimelineLoader(db, ids).told() if ids else {}


class _TimelineLoader:
    """Rows of many subjects, read together as they are asked for."""

    def __init__(self, db: AppConnection, ids: Collection[UUID]) -> None:
        self._conn = db.conn
        self._now_us = db.now_us()
        self._abouts = releases.abouts(db.conn)
        self._rows: dict[Column[Any], Mapping[object, list[RowMapping]]] = {}
        self._contracts: dict[bytes, Contract | None] = {}
        self._ids = set(ids)
        self._outbox = {id: row for id in ids for row in self._of(outbox.c.outbox_id, id)}
        # A handling is told with the event or the effect that it is about.
        about = {row["cause_id"] for row in self._outbox.values()} - {None}
        self._ids |= about
        handlings = [row for id in self._ids for row in self._of(outbox.c.cause_id, id)]
        self._subjects = list(self._ids)
        self._ids |= {row["outbox_id"] for row in handlings}
        self._effects = {effect.effect_id: effect for effect in views(db.conn, self._subjects)}

    def told(self) -> dict[UUID, Timeline]:
        found = {}
        for id in self._subjects:
            timeline = self._one(id)
            if timeline is not None:
                found[id] = timeline
        for id, row in self._outbox.items():
            found[id] = found.get(row["cause_id"]) or self._job(row)
        return found

    def _one(self, id: UUID) -> Timeline | None:
        if id in self._effects:
            return self._effect(self._effects[id])
        for receipt in self._of(receipts.c.receipt_id, id):
            return self._receipt(receipt)
        return None

    def _of(
        self, column: Column[Any], id: UUID, prefix: str = "", *, kinds: Mapping[str, str] = _ANY
    ) -> Sequence[RowMapping]:
        """The rows of a table that belong to one subject; those of all subjects are read at once.

        Args:
            column: which holds the subject's id.
            id: the subject's.
            prefix: what stands before the id there.
            kinds: values of other columns, where an index begins with them.
        """
        is_text = isinstance(column.type, Text)
        if column not in self._rows:
            wanted = [f"{prefix}{one}" if is_text else one for one in self._ids]
            grouped: dict[object, list[RowMapping]] = defaultdict(list)
            query = select(column.table).where(column.in_(wanted))
            for name, kind in kinds.items():
                query = query.where(column.table.c[name].in_(kind.split()))
            for row in self._conn.execute(query).mappings():
                grouped[row[column.name]].append(row)
            self._rows[column] = grouped
        return self._rows[column].get(f"{prefix}{id}" if is_text else id, ())

    # --- Events -----------------------------------------------------------------------------------

    def _receipt(self, receipt: RowMapping) -> Timeline:
        id: UUID = receipt["receipt_id"]
        about = receipt["subject"] or receipt["event_id"] or str(id)
        lines = [
            TimelineEntry(
                receipt["received_at"],
                f"{get_display_name(receipt['namespace'])} sent {receipt['type']}",
                f"{receipt['event_id'] or id}, {receipt['auth_result']} by {receipt['auth_method']}",
            )
        ]
        aside = next(iter(self._of(quarantine.c.receipt_id, id)), None)
        if aside is not None:
            why = f"{aside['reason']}: {aside['detail']}"
            lines.append(TimelineEntry(aside["opened_at"], "set aside", why, BAD))
            if aside["decision"] != "open":
                by = f"{aside['decided_by']}: {aside['decision_reason']}"
                lines.append(TimelineEntry(aside["decided_at"], aside["decision"], by))
        text = "it came again with other content"
        lines += [
            TimelineEntry(row["received_at"], text, "the first one stands", BAD)
            for row in self._of(receipt_conflicts.c.receipt_id, id)
        ]
        handed = self._of(outbox.c.cause_id, id)
        lines += [line for row in handed for line in _handling(row)]
        caused = self._of(effect_causes.c.cause_id, id, kinds={"cause_kind": RECEIPT})
        return Timeline(
            kind=RECEIPT,
            id=id,
            about=about,
            state=receipt["disposition"],
            why=_receipt_why(receipt, aside),
            lines=_in_order([*lines, *self._people(RECEIPT, id)]),
            waits_for=self._next([id, *(row["outbox_id"] for row in handed)]),
            related=tuple((EFFECT, str(row["effect_id"])) for row in caused),
        )

    def _job(self, row: RowMapping) -> Timeline:
        about = releases.format_key(self._abouts, row["type"], row["message_id"])
        asked = TimelineEntry(row["created_at"], f"{row['type']} was asked for")
        return Timeline(
            kind=OUTBOX,
            id=row["outbox_id"],
            about=about,
            state=row["state"],
            why=f"{row['type']} is {row['state']}",
            lines=_in_order([asked, *_handling(row), *self._people(OUTBOX, row["outbox_id"])]),
            waits_for=self._next([row["outbox_id"]]),
        )

    # --- Effects ----------------------------------------------------------------------------------

    def _effect(self, effect: EffectView) -> Timeline:
        id, digest = effect.effect_id, effect.contract_digest
        if digest not in self._contracts:
            self._contracts[digest] = records.load(self._conn, digest)
        causes = self._of(effect_causes.c.effect_id, id)
        lines = [
            TimelineEntry(
                row["requested_at"],
                f"{(row['handler'] or 'the program').partition('/')[0]} asked for {effect.effect_type}",
                f"{row['cause_kind']} {row['cause_id']}",
            )
            for row in causes
        ]
        for row in self._of(attempts.c.effect_id, id):
            lines += _attempt(row, get_display_name(effect.recipient))
        lines += [
            TimelineEntry(
                row["checked_at"],
                f"{_ASKED.get(row['method'], row['method'])}: {row['result'].replace('_', ' ')}",
                row["evidence"] or (f"{row['repeats']} times" if row["repeats"] > 1 else ""),
            )
            for row in self._of(reconciliations.c.effect_id, id)
        ]
        settled = self._of(outbox.c.cause_id, id)
        lines += [line for row in settled for line in _handling(row)]
        if effect.settled_at is not None:
            certainty = (effect.certainty or "").replace("_", " ")
            tone = GOOD if effect.state is EffectState.CONFIRMED else BAD
            lines.append(TimelineEntry(effect.settled_at, effect.state.value, certainty, tone))
        return Timeline(
            kind=EFFECT,
            id=id,
            about=releases.format_key(self._abouts, effect.effect_type, effect.effect_key),
            state=effect.state.value,
            why=_effect_why(effect),
            lines=_in_order([*lines, *self._people(EFFECT, id)]),
            waits_for="its answer, or the end of the time for it"
            if effect.state is EffectState.SENDING
            else self._next([id, *(row["outbox_id"] for row in settled)]),
            would_settle=_would_settle(effect, self._contracts[digest], self._now_us),
            related=tuple((row["cause_kind"], row["cause_id"]) for row in causes),
        )

    # --- What all have ----------------------------------------------------------------------------

    def _next(self, ids: Sequence[UUID]) -> str:
        """What comes next, and when."""
        for id in ids:
            if any(row["state"] == "open" for row in self._of(incidents.c.subject_id, id)):
                return "a person: landed incidents list"
        kinds = {"kind": f"{EFFECT} {OUTBOX}"}
        times = [
            row["ready_at"] for id in ids for row in self._of(queue.c.subject_id, id, kinds=kinds)
        ]
        due = min((at_us for at_us in times if at_us is not None), default=None)
        if due is None:
            return ""
        return f"a worker, at {_utc(due)}" if due > self._now_us else "a worker: it is due now"

    def _people(self, kind: str, id: UUID) -> list[TimelineEntry]:
        lines = []
        for row in self._of(incidents.c.subject_id, id):
            lines.append(TimelineEntry(row["opened_at"], "needs a person", row["description"], BAD))
            if row["closed_at"] is not None:
                by = f"{row['closed_by']}: {row['resolution_note']}"
                lines.append(TimelineEntry(row["closed_at"], "needs nobody any more", by, GOOD))
        lines += [
            TimelineEntry(
                row["at"], row["action"].replace(".", " "), f"{row['actor']}: {row['reason']}"
            )
            for row in self._of(audit_log.c.subject, id, f"{kind}/")
            if row["action"] != TIMELINE
        ]
        return lines


_ASKED: Final = {
    "lookup": "looked up",
    "resend": "asked again with the same key",
    "event": "an event of theirs says",
    "operator": "a person says",
}
"""How a doubt was looked into."""


def _handling(row: RowMapping) -> list[TimelineEntry]:
    """What became of one function's work on it."""
    function = releases.function_name(row["destination"])
    match row["state"]:
        case "done":
            return [TimelineEntry(row["done_at"], f"{function} handled it", "", GOOD)]
        case "cancelled":
            return [TimelineEntry(None, f"{function} is left undone", row["last_error"] or "")]
        case _ if row["last_error"]:
            where = f" ({row['error_location']})" if row["error_location"] else ""
            tries = f", {row['attempts']} times so far" if row["attempts"] > 1 else ""
            return [
                TimelineEntry(None, f"{function} fails{tries}", f"{row['last_error']}{where}", BAD)
            ]
        case _:
            return []


def _attempt(row: RowMapping, recipient: str) -> list[TimelineEntry]:
    number = f", attempt {row['attempt_no']}" if row["attempt_no"] > 1 else ""
    lines = [
        TimelineEntry(row["started_at"], f"sent to {recipient}{number}", f"by {row['worker']}")
    ]
    if row["ended_at"] is not None:
        said = " ".join(str(row[name]) for name in ("response_code", "error") if row[name])
        tone = GOOD if row["outcome"] == "success" else BAD
        outcome = row["outcome"].replace("_", " ")
        lines.append(TimelineEntry(row["ended_at"], f"{recipient}: {outcome}", said, tone))
    if row["late_outcome"] is not None:
        lines.append(
            TimelineEntry(row["late_at"], f"{recipient} answered late", row["late_outcome"])
        )
    return lines


def _receipt_why(receipt: RowMapping, aside: RowMapping | None) -> str:
    match receipt["disposition"]:
        case "quarantined":
            assert aside is not None, "a quarantined receipt has its quarantine"
            return f"authentic, but it cannot be processed: {aside['reason']}"
        case "ignored":
            return f"kept, and not handled: {receipt['disposition_reason']}"
        case "rejected":
            return f"a person decided that it is never handled: {receipt['disposition_reason']}"
        case _:
            return "kept; what came of it is listed here"


def _effect_why(effect: EffectView) -> str:
    reason = f" ({effect.reason.replace('_', ' ')})" if effect.reason else ""
    certainty = (effect.certainty or "").replace("_", " ")
    match effect.state:
        case EffectState.PENDING:
            return "recorded, and never begun: nothing has left"
        case EffectState.SENDING:
            return f"attempt {effect.attempt_no} is open: it may have acted, its answer is not in"
        case EffectState.RETRY:
            return "proven not to have acted; due again"
        case EffectState.ACCEPTED:
            return "the recipient durably took it; its result is to come"
        case EffectState.UNKNOWN:
            return f"in doubt{reason}: attempt {effect.first_unknown_attempt} may have acted, nobody knows yet"
        case EffectState.PARKED:
            return f"no doubt, but it needs a person{reason}"
        case EffectState.CONFIRMED:
            return f"it happened, {certainty}"
        case EffectState.REJECTED:
            return f"it did not happen and will not: its recipient refused it, {certainty}"
        case EffectState.FENCED:
            return f"it can never happen: its recipient lets it pass no more, {certainty}"
        case EffectState.CANCELLED:
            return f"it did not happen: cancelled{reason}"


def _would_settle(effect: EffectView, contract: Contract | None, now_us: int) -> tuple[str, ...]:
    if effect.state not in (EffectState.UNKNOWN, EffectState.ACCEPTED, EffectState.SENDING):
        return ()
    if contract is None:
        return ("a person: the contract that it is bound to is not known here",)
    ways = [
        f"an event {name} from {effect.recipient}"
        for name in contract.evidence_of(effect.effect_type)
    ]
    if contract.lookup is not None:
        ways.append(f"a look-up that finds it at {effect.recipient}")
    if may_resend(effect.history, contract, now_us=now_us):
        until = resend_limit_us(effect.history, contract)
        bound = "" if until is None else f" before {_utc(until)}"
        ways.append(f"sending it again under the same key{bound}")
    if contract.tombstone is not None:
        ways.append("a seal, if it is cancelled or stands in the way of a newer one")
    return (*ways, "a person who knows what became of it")


def _utc(at_us: int) -> str:
    return datetime.fromtimestamp(at_us / 1_000_000, UTC).isoformat(" ", "seconds")


def _in_order(lines: list[TimelineEntry]) -> tuple[TimelineEntry, ...]:
    return tuple(sorted(lines, key=lambda line: (line.at_us is None, line.at_us or 0)))
