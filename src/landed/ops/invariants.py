"""Rules that rows can show, as queries: they must hold at every commit, whatever crashed.

Each breach names its rule: see docs/rules/effects.md and docs/rules/webhooks.md.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from sqlalchemy import ColumnElement, Connection, Select, and_, exists, func, or_, select

from landed._internal.fingerprint import JCS, fingerprint_canonical
from landed.db.connection import AppConnection, uuid_text
from landed.db.migrations import has_digest_key, installation
from landed.db.tables import (
    attempts,
    audit_log,
    effects,
    incidents,
    outbox,
    quarantine,
    receipts,
    reconciliations,
    replays,
)
from landed.db.tables import outbox as outbox_rows
from landed.db.tables import (
    queue as queue_rows,
)
from landed.effects.contracts import idempotency_key, key_after
from landed.effects.models import TERMINAL, EffectState
from landed.effects.records import EFFECT, effect_queue, reconcile_queue
from landed.effects.transitions import OrderPolicy
from landed.inbox.receipts import Position, order_domain, placeholder
from landed.worker import queue, tasks
from landed.worker.tasks import OUTBOX

# --- The schedule, made again from outbox and effects.

_QUEUES = {
    EffectState.PENDING.value: effect_queue,
    EffectState.RETRY.value: effect_queue,
    EffectState.ACCEPTED.value: reconcile_queue,
    EffectState.UNKNOWN.value: reconcile_queue,
}
"""Where an open effect waits. One that is being sent waits for its answer, or for the rescuer."""


def rebuild_schedule(db: AppConnection) -> queue.Rebuilt:
    """Make the schedule agree with outbox and effects. Idempotent; loses only delays and claims.

    Transaction: the schedule and nothing else. Claims wait until it commits.
    """
    queue.stop_claims(db.conn)
    return queue.replace_all(db, [*outbox_work(db.conn), *effect_work(db.conn)])


def outbox_work(conn: Connection) -> list[queue.QueueEntry]:
    """What the outbox says is to be done; a parked row of a group blocks it in place."""
    rows = conn.execute(
        select(
            outbox_rows.c.outbox_id,
            outbox_rows.c.kind,
            outbox_rows.c.destination,
            outbox_rows.c.order_domain,
            outbox_rows.c.order_key,
            outbox_rows.c.order_seq,
            outbox_rows.c.state,
        ).where(outbox_rows.c.state.in_(["queued", "parked"]))
    )
    works = []
    for row in rows:
        is_grouped = row.order_key is not None
        if row.state == "parked" and not is_grouped:
            continue
        works.append(
            queue.QueueEntry(
                tasks.queue_of(row.kind, row.destination),
                tasks.OUTBOX,
                row.outbox_id,
                group_key=tasks.group_key(row.destination, row.order_domain, row.order_key),
                group_seq=row.order_seq if is_grouped else None,
                delay_us=None if row.state == "parked" else 0,
            )
        )
    held = conn.execute(
        select(
            quarantine.c.receipt_id,
            receipts.c.namespace,
            quarantine.c.order_key,
            quarantine.c.order_seq,
        )
        .join(receipts, receipts.c.receipt_id == quarantine.c.receipt_id)
        .where(quarantine.c.decision == "open", quarantine.c.order_key.is_not(None))
    )
    works += [
        placeholder(id, Position(order_domain(namespace), key, seq))
        for id, namespace, key, seq in held
    ]
    return works


def effect_work(conn: Connection) -> list[queue.QueueEntry]:
    """What the effects say is to be done."""
    rows = conn.execute(
        select(
            effects.c.effect_id,
            effects.c.recipient,
            effects.c.state,
            effects.c.order_domain,
            effects.c.order_key,
            effects.c.order_policy,
            effects.c.version,
        ).where(effects.c.state.in_(list(_QUEUES)))
    )
    works = []
    for row in rows:
        is_strict = row.order_policy == OrderPolicy.STRICT.value
        works.append(
            queue.QueueEntry(
                _QUEUES[row.state](row.recipient),
                EFFECT,
                row.effect_id,
                group_key=f"{row.order_domain}/{row.order_key}" if is_strict else None,
                group_seq=row.version if is_strict else None,
            )
        )
    return works


# --- Rules that rows can show, as queries: they must hold at every commit, whatever crashed.

SHOWN_MAX: Final = 20
"""Examples of one breach; the first says as much as the thousandth."""
PAYLOADS_READ: Final = 1000
"""Newest effects whose bytes are digested again."""

_TERMINAL = [state.value for state in TERMINAL]


class BrokenInvariant(NamedTuple):
    """One breach. ``rule`` is its number in docs/rules, ``subject`` an id or a count."""

    rule: str
    subject: str
    detail: str


def check(db: AppConnection) -> list[BrokenInvariant]:
    """Check every invariant that rows can show; an empty list is good news. Reads only."""
    found: list[BrokenInvariant] = []
    for rule, detail, query in _queries(db.conn):
        found += [
            BrokenInvariant(rule, _shown(subject), detail)
            for subject in db.conn.execute(query.limit(SHOWN_MAX)).scalars()
        ]
    found += _same_bytes_and_key(db)
    found += _schedule_agrees(db.conn)
    return found


def _shown(subject: object) -> str:
    return subject.hex() if isinstance(subject, bytes) else str(subject)


_Query = tuple[str, str, "Select[tuple[object]]"]


def _queries(conn: Connection) -> Iterator[_Query]:
    yield from _of_receipts(conn)
    yield from _of_effects()
    yield from _of_retention()
    yield from _of_people(conn)


def _of_receipts(conn: Connection) -> Iterator[_Query]:
    yield (
        "H9",
        "two receipts of one event identity",
        # Nothing but what the index holds: of a million events it is read in a second, and they are not.
        select(receipts.c.identity_digest)
        .group_by(receipts.c.identity_digest)
        .having(func.count() > 1),
    )
    # Each a question that an index answers. Under NOT IN, PostgreSQL walks through the whole list for each
    # row as soon as it is too long for the memory of one statement.
    handed_on = exists().where(
        outbox.c.cause_id == receipts.c.receipt_id, outbox.c.kind == "handle"
    )
    yield (
        "H14",
        "accepted, yet nothing hands it on",
        select(receipts.c.receipt_id).where(
            receipts.c.disposition.in_(["accepted", "released"]),
            receipts.c.disposition_reason.is_(None) | (receipts.c.disposition == "accepted"),
            ~handed_on,
            receipts.c.settled_at.is_(None),
        ),
    )
    set_aside = exists().where(
        quarantine.c.receipt_id == receipts.c.receipt_id,
        quarantine.c.decision == "open",
        quarantine.c.owner != "",
    )
    told = exists().where(
        incidents.c.subject_id == uuid_text(conn, receipts.c.receipt_id),
        incidents.c.subject_kind == "receipt",
    )
    yield (
        "H14",
        "quarantined without an open decision, an owner and a review",
        select(receipts.c.receipt_id).where(
            receipts.c.disposition == "quarantined", or_(~set_aside, ~told)
        ),
    )


def _of_effects() -> Iterator[_Query]:
    yield (
        "E1",
        "two effects of one key at one recipient",
        select(effects.c.idempotency_key)
        .group_by(effects.c.idempotency_key)
        .having(func.count() > 1),
    )
    begun = (
        select(func.count())
        .where(attempts.c.effect_id == effects.c.effect_id)
        .correlate(effects)
        .scalar_subquery()
    )
    yield (
        "E8",
        "its attempts are not those that it counts",
        select(effects.c.effect_id).where(effects.c.attempt_no != begun),
    )
    is_open = exists().where(
        attempts.c.effect_id == effects.c.effect_id,
        attempts.c.attempt_no == effects.c.attempt_no,
        attempts.c.ended_at.is_(None),
    )
    yield (
        "E8",
        "it is being sent without an open attempt",
        select(effects.c.effect_id).where(effects.c.state == "sending", ~is_open),
    )
    yield (
        "E21",
        "settled or sendable, yet in doubt",
        select(effects.c.effect_id).where(
            effects.c.first_unknown_attempt.is_not(None),
            effects.c.state.not_in([EffectState.SENDING.value, EffectState.UNKNOWN.value]),
        ),
    )
    yield (
        "E21",
        "unknown, yet no attempt is in doubt",
        select(effects.c.effect_id).where(
            effects.c.state == "unknown", effects.c.first_unknown_attempt.is_(None)
        ),
    )
    yield (
        "E21",
        "settled without evidence on record",
        select(effects.c.effect_id).where(_settled_without_evidence()),
    )


def _settled_without_evidence() -> ColumnElement[bool]:
    def answered(*words: str) -> ColumnElement[bool]:
        return exists().where(
            attempts.c.effect_id == effects.c.effect_id,
            or_(attempts.c.outcome.in_(words), attempts.c.late_outcome.in_(words)),
        )

    def found(*words: str) -> ColumnElement[bool]:
        return exists().where(
            reconciliations.c.effect_id == effects.c.effect_id,
            reconciliations.c.result.in_(words),
        )

    evidence = {
        EffectState.CONFIRMED: or_(answered("success"), found("present", "already_completed")),
        EffectState.REJECTED: answered("rejected"),
        EffectState.FENCED: or_(answered("fenced"), found("absent", "tombstoned")),
        EffectState.CANCELLED: effects.c.reason.is_not(None),
    }
    return or_(*(and_(effects.c.state == state.value, ~shown) for state, shown in evidence.items()))


def _of_retention() -> Iterator[_Query]:
    yield (
        "H37",
        "erased while something of it is open",
        select(receipts.c.receipt_id).where(
            receipts.c.erased_level > 0, receipts.c.settled_at.is_(None)
        ),
    )
    yield (
        "H37",
        "erased while it is open",
        select(effects.c.effect_id).where(
            effects.c.erased_level > 0, effects.c.state.not_in(_TERMINAL)
        ),
    )


def _of_people(conn: Connection) -> Iterator[_Query]:
    yield (
        "H42",
        "decided without a name or a reason",
        select(quarantine.c.receipt_id).where(
            quarantine.c.decision != "open",
            or_(quarantine.c.decided_by.is_(None), quarantine.c.decision_reason.is_(None)),
        ),
    )
    subject = "effect/" + uuid_text(conn, reconciliations.c.effect_id)
    yield (
        "H42",
        "decided by hand without an action on record",
        select(reconciliations.c.effect_id).where(
            reconciliations.c.method == "operator",
            ~exists().where(audit_log.c.subject == subject, audit_log.c.action == "effect.decide"),
        ),
    )
    yield (
        "H42",
        "it ran without an approval",
        select(replays.c.replay_id).where(
            replays.c.state.in_(["running", "completed", "paused"]), replays.c.approved_by.is_(None)
        ),
    )


def _same_bytes_and_key(db: AppConnection) -> list[BrokenInvariant]:
    """The bytes are those that were fingerprinted, and the key is the derived one."""
    before = effects.alias("before")
    rows = db.conn.execute(
        select(
            before.c.idempotency_key.label("refused_key"),
            effects.c.effect_id,
            effects.c.recipient,
            effects.c.effect_type,
            effects.c.effect_key,
            effects.c.idempotency_key,
            effects.c.payload,
            effects.c.payload_form,
            effects.c.fingerprint,
        )
        .outerjoin(before, before.c.effect_id == effects.c.supersedes)
        .order_by(effects.c.effect_id.desc())
        .limit(PAYLOADS_READ)
    )
    broken = []
    can_compare = has_digest_key(db)
    for row in rows:
        is_canonical = can_compare and isinstance(row.payload, bytes) and row.payload_form == JCS
        if is_canonical and _fingerprint(db, row.payload) != row.fingerprint:
            broken.append(
                BrokenInvariant("E3", str(row.effect_id), "its payload is not what was asked for")
            )
        if row.effect_key is not None:
            named = (row.recipient, row.effect_type, row.effect_key)
            keys = [idempotency_key(installation(db), *named)]
            if row.refused_key is not None:  # it was done again
                keys.append(key_after(row.refused_key))
            if row.idempotency_key not in keys:
                broken.append(
                    BrokenInvariant(
                        "E3", str(row.effect_id), "its idempotency key is not the derived one"
                    )
                )
    return broken[:SHOWN_MAX]


def _fingerprint(db: AppConnection, payload: bytes) -> bytes:
    return db.context.content_digest(fingerprint_canonical(payload).digest)


def _schedule_agrees(conn: Connection) -> list[BrokenInvariant]:
    """Whatever is to be done is on the schedule, or a rebuild is due."""
    held = {
        (row.kind, row.subject_id)
        for row in conn.execute(select(queue_rows.c.kind, queue_rows.c.subject_id))
    }
    missing = [
        work
        for work in [*outbox_work(conn), *effect_work(conn)]
        if (work.kind, work.subject_id) not in held
    ]
    return [
        BrokenInvariant(
            "E36",
            str(work.subject_id),
            f"{'outbox row' if work.kind == OUTBOX else 'effect'} due in queue {work.queue} is not on "
            "the schedule: run 'landed admin rebuild-queue'",
        )
        for work in missing[:SHOWN_MAX]
    ]
