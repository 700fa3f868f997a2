"""What may be forgotten: settled things only (rule H37), in place, with a report.

Duplicate detection never depends on what is erased here: digests and fingerprints stay where they
are (rule H39).
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    Table,
    and_,
    exists,
    insert,
    literal_column,
    select,
    text,
    update,
)

from landed.effects.database import metadata
from landed.effects.database.receiving_time import ingest_us
from landed.effects.database.session import AppConnection, is_among, uuid_text
from landed.effects.database.tables import (
    effect_causes,
    effects,
    erasure_reports,
    outbox,
    quarantine,
    receipts,
    reviews,
)
from landed.effects.database.tables.sending import ERASABLE_MESSAGES
from landed.effects.errors import ActionRejectedError
from landed.effects.queue.reviews import IS_OPEN
from landed.effects.rules.states import TERMINAL
from landed.shared.fingerprint import canonical_json, digest_parts, fingerprint_json
from landed.webhooks.deliveries.producers import Producer
from landed.webhooks.records import erasing

DAY_US: Final = 24 * 3_600_000_000
BATCH: Final = 500

_TERMINAL = [state.value for state in TERMINAL]


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionPolicy:
    """Ages, microseconds since settlement, at which readable data go. None or absent: never.

    They are computed by ``declaring.retention``, not typed in.
    """

    payload_us: int | None = 14 * DAY_US
    """Payloads and results: as long as a person may still need to look or release."""
    receipts_us: Mapping[str, int | None] = field(default_factory=dict)
    """Identities of receipts, by namespace."""
    effects_us: Mapping[str, int | None] = field(default_factory=dict)
    """Identities of effects, by recipient."""

    def declaration(self) -> bytes:
        """The policy as canonical bytes, kept with every report."""
        return canonical_json(
            {
                "payload_us": self.payload_us,
                "receipts_us": dict(self.receipts_us),
                "effects_us": dict(self.effects_us),
            }
        )


class Erased(NamedTuple):
    """How many rows one batch erased, by kind and level: 1 payloads, 2 identities."""

    receipts_1: int
    receipts_2: int
    effects_1: int
    effects_2: int
    messages: int = 0
    """Bodies of jobs, outbox messages and alerts."""

    @property
    def total(self) -> int:
        return sum(self)


def settle_receipts(db: AppConnection, *, limit: int = BATCH) -> int:
    """Note which receipts have nothing open left; their age starts here.

    Settled: every handling is done or given up, and every effect that it caused is terminal.
    """
    due = (
        select(receipts.c.receipt_id)
        .where(
            receipts.c.settled_at.is_(None),
            receipts.c.disposition.in_(["accepted", "released"]),
            ~_has_open_outbox(receipts.c.receipt_id),
            ~exists(
                select(1)
                .select_from(
                    effect_causes.join(effects, effects.c.effect_id == effect_causes.c.effect_id)
                )
                .where(
                    effect_causes.c.cause_kind == "receipt",
                    effect_causes.c.cause_id == uuid_text(db.conn, receipts.c.receipt_id),
                    effects.c.state.not_in(_TERMINAL),
                )
            ),
        )
        .order_by(receipts.c.received_at)
        .limit(limit)
    )
    settled = db.conn.execute(
        update(receipts)
        .where(is_among(db.conn, receipts.c.receipt_id, due), receipts.c.settled_at.is_(None))
        .values(settled_at=db.now, settled_ingest_us=ingest_us())
    )
    return settled.rowcount


def erase_due(db: AppConnection, policy: RetentionPolicy, *, limit: int = BATCH) -> Erased:
    """Erase one batch of whatever is old enough, with its report; call again until nothing is left.

    Transaction: rows erased and the report, or nothing. Guards are those of every
    other update: what became open meanwhile is left alone.
    """
    first = _due_receipts(db, [(None, policy.payload_us)], level=0, limit=limit)
    second = _due_receipts(db, list(policy.receipts_us.items()), level=1, limit=limit)
    third = _due_effects(db, [(None, policy.payload_us)], level=0, limit=limit)
    fourth = _due_effects(db, list(policy.effects_us.items()), level=1, limit=limit)
    fifth = _due_messages(db, policy.payload_us, limit=limit)
    erasing.message_bodies(db.conn, fifth)
    erasing.receipt_payloads(db, first)
    erasing.receipt_identities(db.conn, second)
    erasing.effect_payloads(db.conn, third)
    erasing.effect_identities(db.conn, fourth)
    erased = Erased(len(first), len(second), len(third), len(fourth), len(fifth))
    if erased.total:
        report(db, policy.declaration(), erased, [*first, *second, *third, *fourth, *fifth])
    return erased


def erase(db: AppConnection, *, namespace: str, subject: str) -> tuple[list[UUID], list[UUID]]:
    """Erase what is readable of a subject at once; its repeats stay duplicates.

    Returns the receipts and the effects that were erased.

    Raises:
        ActionRejectedError: something of it is still open; the message says what.
    """
    found = db.conn.execute(
        select(receipts.c.receipt_id, receipts.c.settled_at, receipts.c.disposition).where(
            receipts.c.namespace == namespace, receipts.c.subject == subject
        )
    ).all()
    waiting = [row.receipt_id for row in found if row.settled_at is None]
    if waiting:
        raise ActionRejectedError(
            f"{len(waiting)} events of it are not settled, the first is {waiting[0]}: finish or "
            "reject them, then erase"
        )
    ids = [row.receipt_id for row in found]
    caused = _effects_of(db.conn, ids)
    erasing.receipt_payloads(db, ids)
    erasing.receipt_identities(db.conn, ids)
    erasing.effect_payloads(db.conn, caused)
    erasing.effect_identities(db.conn, caused)
    erasing.notes(db.conn, [*ids, *caused])
    done = Erased(len(ids), len(ids), len(caused), len(caused))
    report(db, canonical_json({"erasure": namespace}), done, [*ids, *caused])
    return ids, caused


def replay_floor(conn: Connection, namespace: str) -> int | None:
    """Events of a producer older than this are refused, microseconds since 1970; None: no floor."""
    value = metadata.read(conn, f"replay_floor/{namespace}")
    return None if value is None else int(value)


def raise_floor(conn: Connection, producer: Producer, floor_us: int) -> None:
    """Raise a producer's replay floor, which alone allows digests to go.

    Raises:
        ActionRejectedError: its events carry no signed time, or the floor would sink.
    """
    if not producer.has_signed_event_time:
        raise ActionRejectedError(
            f"{producer.namespace} signs no event time: old events could not be told from new ones, "
            "so their digests stay"
        )
    known = replay_floor(conn, producer.namespace)
    if known is not None and floor_us < known:
        raise ActionRejectedError(
            f"the replay floor of {producer.namespace} is {known} and never sinks"
        )
    metadata.write(conn, f"replay_floor/{producer.namespace}", str(floor_us))


def report(db: AppConnection, policy: bytes, counts: Erased, ids: Sequence[UUID]) -> None:
    """Write down what was erased under which policy (rule H41)."""
    db.conn.execute(
        insert(erasure_reports).values(
            report_id=db.new_id(),
            created_at=db.now,
            policy_digest=fingerprint_json(json.loads(policy)).digest,
            policy=policy.decode(),
            counts=json.dumps(counts._asdict()),
            ids_digest=digest_parts(*(str(id).encode() for id in sorted(ids))),
        )
    )


_Ages = Sequence[tuple[str, int | None]] | Sequence[tuple[None, int | None]]
"""Ages by name; the one under None holds for every name."""
_Age = Callable[[int], ColumnElement[bool]]


def _old_enough(db: AppConnection, table: Table, level: int) -> _Age:
    """Payloads age by the wall clock. Identities age only while late duplicates could be received."""
    at = db.now

    def holds(age_us: int) -> ColumnElement[bool]:
        if level == 0:
            return table.c.settled_at <= at - age_us
        return and_(
            table.c.settled_at <= at - age_us,
            ingest_us() - table.c.settled_ingest_us >= age_us,
        )

    return holds


def _ages(ages: _Ages, column: Column[str], old_enough: _Age) -> list[ColumnElement[bool]]:
    """For each age that is known, whether a row has that name and is so old."""
    return [
        old_enough(age) if name is None else and_(column == name, old_enough(age))
        for name, age in ages
        if age is not None
    ]


def _due_receipts(db: AppConnection, ages: _Ages, *, level: int, limit: int) -> list[UUID]:
    waits = exists().where(
        quarantine.c.receipt_id == receipts.c.receipt_id, quarantine.c.decision == "open"
    )
    due = _ages(ages, receipts.c.namespace, _old_enough(db, receipts, level))
    return _due(db.conn, receipts, receipts.c.receipt_id, due, ~waits, level=level, limit=limit)


def _due_effects(db: AppConnection, ages: _Ages, *, level: int, limit: int) -> list[UUID]:
    id = effects.c.effect_id
    is_over = and_(
        effects.c.state.in_(_TERMINAL),
        effects.c.held_by.is_(None),
        effects.c.is_contradicted.is_(False),
        ~_has_open_outbox(id),
    )
    due = _ages(ages, effects.c.recipient, _old_enough(db, effects, level))
    return _due(db.conn, effects, id, due, is_over, level=level, limit=limit)


def _due_messages(db: AppConnection, age_us: int | None, *, limit: int) -> list[UUID]:
    """Return finished jobs and messages whose bodies are old enough to be erased."""
    if age_us is None:
        return []
    id, finished = outbox.c.outbox_id, text(ERASABLE_MESSAGES)
    # A cancellation stores no time, so the age of a cancelled row starts here.
    cancelled = select(id).where(finished, outbox.c.done_at.is_(None)).limit(limit)
    db.conn.execute(update(outbox).where(is_among(db.conn, id, cancelled)).values(done_at=db.now))
    is_old = outbox.c.done_at <= db.now_us() - age_us
    due = select(id).where(finished, is_old, _nobody_looks(db.conn, id))
    return list(db.conn.execute(due.order_by(outbox.c.done_at).limit(limit)).scalars())


def _due(
    conn: Connection,
    table: Table,
    id: Column[UUID],
    ages: Sequence[ColumnElement[bool]],
    condition: ColumnElement[bool],
    *,
    level: int,
    limit: int,
) -> list[UUID]:
    """What is settled and looked at by nobody, the eldest of each age first."""
    settled = select(id).where(
        table.c.settled_at.is_not(None),
        table.c.erased_level == literal_column(str(level)),  # as its index has it
        _nobody_looks(conn, id),
        condition,
    )
    found: list[UUID] = []
    for is_old in ages:  # one by one: for all at once, what is still young would be walked through
        eldest = settled.where(is_old).order_by(table.c.settled_at).limit(limit - len(found))
        found += conn.execute(eldest).scalars()
    return found


def _has_open_outbox(cause: Column[UUID]) -> ColumnElement[bool]:
    """Something that it caused is still to be handed on.

    Not in the words of the index of what is open: PostgreSQL would walk through all that is open, for
    each row, instead of asking for what this one caused.
    """
    return exists().where(outbox.c.cause_id == cause, outbox.c.state.not_in(["done", "cancelled"]))


def _nobody_looks(conn: Connection, column: Column[UUID]) -> ColumnElement[bool]:
    """No review of it is open."""
    return ~exists().where(IS_OPEN, reviews.c.subject_id == uuid_text(conn, column))


def _effects_of(conn: Connection, receipt_ids: Sequence[UUID]) -> list[UUID]:
    """Terminal effects that these receipts, and nothing else, asked for."""
    if not receipt_ids:
        return []
    causes = [str(receipt_id) for receipt_id in receipt_ids]
    other = effect_causes.alias("other")
    return list(
        conn.execute(
            select(effects.c.effect_id)
            .join(effect_causes, effect_causes.c.effect_id == effects.c.effect_id)
            .where(
                effect_causes.c.cause_kind == "receipt",
                effect_causes.c.cause_id.in_(causes),
                effects.c.state.in_(_TERMINAL),
                ~exists().where(
                    other.c.effect_id == effects.c.effect_id, other.c.cause_id.not_in(causes)
                ),
            )
            .distinct()
        ).scalars()
    )
