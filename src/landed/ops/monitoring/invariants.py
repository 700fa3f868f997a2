"""Consistency checks for ``landed doctor``.

The invariants must hold after every commit, even after a crash. Each violation names its rule in
docs/development/rules/effects.md or docs/development/rules/webhooks.md.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from sqlalchemy import ColumnElement, Connection, Select, and_, exists, func, or_, select

from landed._internal.fingerprint import JCS, fingerprint_canonical
from landed.db.connection import AppConnection, uuid_text
from landed.db.key_values import has_digest_key, read_installation_id
from landed.db.tables import (
    attempts,
    audit_log,
    effects,
    finished_tasks,
    incidents,
    quarantine,
    receipts,
    reconciliations,
    tasks,
)
from landed.effects.rules.contracts import idempotency_key, key_after
from landed.effects.rules.states import TERMINAL, EffectState
from landed.worker.definitions.signatures import to_comparable

SHOWN_MAX: Final = 20
"""The maximum number of violations that are reported per check."""
PAYLOADS_READ: Final = 1000
"""The number of recent effects whose fingerprints are recomputed."""

_TERMINAL = [state.value for state in TERMINAL]


class BrokenInvariant(NamedTuple):
    """A database consistency check that failed.

    ``rule`` is the rule's number in docs/development/rules, and ``subject`` is the id of the affected record.
    """

    rule: str
    subject: str
    detail: str


def check(db: AppConnection) -> list[BrokenInvariant]:
    """Run all database consistency checks, and return those that failed. Nothing is written."""
    found: list[BrokenInvariant] = []
    for rule, detail, query in _queries(db.conn):
        found += [
            BrokenInvariant(rule, _shown(subject), detail)
            for subject in db.conn.execute(query.limit(SHOWN_MAX)).scalars()
        ]
    found += _same_bytes_and_key(db)
    return found


def _shown(subject: object) -> str:
    return subject.hex() if isinstance(subject, bytes) else str(subject)


_Query = tuple[str, str, "Select[tuple[object]]"]


def _queries(conn: Connection) -> Iterator[_Query]:
    yield from _of_receipts(conn)
    yield from _of_effects()
    yield from _of_retention()
    yield from _of_operators(conn)


def _of_receipts(conn: Connection) -> Iterator[_Query]:
    yield (
        "H9",
        "two receipts have the same event identity",
        # Selects only the indexed column, so that the table itself is not read.
        select(receipts.c.identity_digest)
        .group_by(receipts.c.identity_digest)
        .having(func.count() > 1),
    )
    # EXISTS uses an index. With NOT IN, PostgreSQL rescans the list for each row once it exceeds
    # work_mem.
    has_task = or_(
        *(
            exists().where(
                table.c.cause_id == receipts.c.receipt_id, table.c.kind.concat("") == "handler"
            )
            for table in (tasks, finished_tasks)
        )
    )
    yield (
        "H14",
        "an accepted event has no handler task",
        select(receipts.c.receipt_id).where(
            receipts.c.disposition.in_(["accepted", "released"]),
            receipts.c.disposition_reason.is_(None) | (receipts.c.disposition == "accepted"),
            ~has_task,
            receipts.c.finished_at.is_(None),
        ),
    )
    is_quarantined = exists().where(
        quarantine.c.receipt_id == receipts.c.receipt_id,
        quarantine.c.decision == "open",
        quarantine.c.owner != "",
    )
    has_incident = exists().where(
        incidents.c.subject_id == uuid_text(conn, receipts.c.receipt_id),
        incidents.c.subject_kind == "receipt",
    )
    yield (
        "H14",
        "a quarantined event lacks an open quarantine record, an owner or an incident",
        select(receipts.c.receipt_id).where(
            receipts.c.disposition == "quarantined", or_(~is_quarantined, ~has_incident)
        ),
    )


def _of_effects() -> Iterator[_Query]:
    yield (
        "E1",
        "two effects have the same idempotency key",
        select(effects.c.idempotency_key)
        .group_by(effects.c.idempotency_key)
        .having(func.count() > 1),
    )
    begun = (
        select(func.count())
        .where(attempts.c.task_id == effects.c.effect_id)
        .correlate(effects)
        .scalar_subquery()
    )
    yield (
        "E8",
        "the attempt counter differs from the number of stored attempts",
        select(effects.c.effect_id).where(effects.c.attempt_no != begun),
    )
    is_open = exists().where(
        attempts.c.task_id == effects.c.effect_id,
        attempts.c.attempt_no == effects.c.attempt_no,
        attempts.c.ended_at.is_(None),
    )
    yield (
        "E8",
        "the effect is being sent but has no open attempt",
        select(effects.c.effect_id).where(effects.c.state == "sending", ~is_open),
    )
    yield (
        "E21",
        "the effect is completed or ready to send, but an attempt has an unknown outcome",
        select(effects.c.effect_id).where(
            effects.c.first_unknown_attempt.is_not(None),
            effects.c.state.not_in([EffectState.SENDING.value, EffectState.UNKNOWN.value]),
        ),
    )
    yield (
        "E21",
        "the effect's state is unknown, but no attempt has an unknown outcome",
        select(effects.c.effect_id).where(
            effects.c.state == "unknown", effects.c.first_unknown_attempt.is_(None)
        ),
    )
    yield (
        "E36",
        "the effect is waiting, but has no row in the table of tasks",
        select(effects.c.effect_id).where(
            effects.c.state.in_(["pending", "retry", "accepted", "unknown"]),
            ~exists().where(tasks.c.task_id == effects.c.effect_id),
        ),
    )
    yield (
        "E21",
        "the effect is completed without stored evidence",
        select(effects.c.effect_id).where(_settled_without_evidence()),
    )


def _settled_without_evidence() -> ColumnElement[bool]:
    def has_outcome(*words: str) -> ColumnElement[bool]:
        return exists().where(
            attempts.c.task_id == effects.c.effect_id,
            or_(attempts.c.outcome.in_(words), attempts.c.late_outcome.in_(words)),
        )

    def found(*words: str) -> ColumnElement[bool]:
        return exists().where(
            reconciliations.c.effect_id == effects.c.effect_id,
            reconciliations.c.result.in_(words),
        )

    evidence = {
        EffectState.CONFIRMED: or_(has_outcome("success"), found("present", "already_completed")),
        EffectState.REJECTED: has_outcome("rejected"),
        EffectState.FENCED: or_(has_outcome("fenced"), found("absent", "tombstoned")),
        EffectState.CANCELLED: effects.c.reason.is_not(None),
    }
    return or_(*(and_(effects.c.state == state.value, ~shown) for state, shown in evidence.items()))


def _of_retention() -> Iterator[_Query]:
    yield (
        "H37",
        "the event was erased before its work was completed",
        select(receipts.c.receipt_id).where(
            receipts.c.erased_level > 0,
            # Not finished_at alone: the hourly sweep sets it, and an erasure may come first.
            receipts.c.finished_at.is_(None),
            exists().where(tasks.c.cause_id == receipts.c.receipt_id),
        ),
    )
    yield (
        "H37",
        "the effect was erased before it was completed",
        select(effects.c.effect_id).where(
            effects.c.erased_level > 0, effects.c.state.not_in(_TERMINAL)
        ),
    )


def _of_operators(conn: Connection) -> Iterator[_Query]:
    yield (
        "H42",
        "the quarantine was resolved without an actor or a reason",
        select(quarantine.c.receipt_id).where(
            quarantine.c.decision != "open",
            or_(quarantine.c.decided_by.is_(None), quarantine.c.decision_reason.is_(None)),
        ),
    )
    subject = "effect/" + uuid_text(conn, reconciliations.c.effect_id)
    yield (
        "H42",
        "the effect was resolved manually without an audit record",
        select(reconciliations.c.effect_id).where(
            reconciliations.c.method == "operator",
            ~exists().where(audit_log.c.subject == subject, audit_log.c.action == "effect.decide"),
        ),
    )


def _same_bytes_and_key(db: AppConnection) -> list[BrokenInvariant]:
    """Recompute the payload hashes and idempotency keys of recent effects.

    Return any mismatches.
    """
    before = effects.alias("before")
    rows = db.conn.execute(
        select(
            before.c.idempotency_key.label("rejected_key"),
            effects.c.effect_id,
            effects.c.supersedes,
            effects.c.api,
            effects.c.function,
            effects.c.effect_key,
            effects.c.idempotency_key,
            effects.c.payload,
            effects.c.payload_form,
            effects.c.tenant,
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
                BrokenInvariant(
                    "E3", str(row.effect_id), "the payload does not match its fingerprint"
                )
            )
        # The key of a retry derives from that of the rejected effect, which may have been deleted.
        if row.effect_key is not None and (row.supersedes is None or row.rejected_key is not None):
            named = (row.api, row.function, row.effect_key, row.tenant)
            keys = [idempotency_key(read_installation_id(db), *named)]
            if row.rejected_key is not None:  # it is the retry of a rejected effect
                keys.append(key_after(row.rejected_key))
            if row.idempotency_key not in keys:
                broken.append(
                    BrokenInvariant(
                        "E3", str(row.effect_id), "the idempotency key differs from the derived one"
                    )
                )
    return broken[:SHOWN_MAX]


def _fingerprint(db: AppConnection, payload: bytes) -> bytes:
    return db.context.content_digest(fingerprint_canonical(to_comparable(payload)).digest)
