"""The start of an attempt, which is committed before its request is sent."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import Executable, Update, and_, exists, func, insert, or_, select, true, update

from landed.base.durations import to_seconds
from landed.db.connections.connection import AppConnection
from landed.db.connections.failures import is_postgres
from landed.db.schema.tables import attempts, effects, tasks
from landed.db.statements import FLAG, ID, NUMBER, TEXT, BulkStatement, StatementParts, Values
from landed.effects.rules.contracts import Contract
from landed.effects.rules.states import EffectState
from landed.effects.rules.transitions import OrderPolicy, may_begin, resend_limit_us
from landed.effects.store import restores
from landed.effects.store.views import EffectView, is_open_in_order, locked_view
from landed.restores import lineage, switchovers


class BegunAttempt(Struct, frozen=True, gc=False):
    """A started attempt. Its request may be sent only after the transaction has committed."""

    effect: EffectView
    attempt_no: int
    send_deadline_us: int
    earlier_writes: frozenset[bytes | None] = frozenset()
    """For a resend, enough digests of the writes that may have been executed to tell whether any two differ.

    ``None`` stands for an attempt that was interrupted or lost in a restore, and so has no digest.
    """
    earlier_codes: frozenset[str | None] = frozenset()
    """For a resend, the response codes of those writes."""


class _OpenedRow(Struct, frozen=True):
    """The columns of an effect that the database computes when an attempt starts."""

    effect_id: UUID
    attempt_no: int
    first_started_at: int
    last_started_at: int
    key_known_since: int
    send_deadline: int


def begin(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    *,
    worker: str,
    token: UUID | None = None,
) -> BegunAttempt | None:
    """Start the next attempt of an effect: set it to ``sending`` and insert the attempt's row."""
    return begin_all(db, [(effect, contract)], worker=worker, token=token)[0]


def begin_all(
    db: AppConnection,
    requested: Sequence[tuple[EffectView, Contract]],
    *,
    worker: str,
    token: UUID | None = None,
    is_lease: bool = False,
) -> list[BegunAttempt | None]:
    """Start the next attempt of several effects, and return their results in the same order.

    The result is ``None`` for an effect that was changed concurrently, or may not be sent yet. Each row is
    updated conditionally, so such an effect does not block the others. On PostgreSQL, this is one statement.
    ``token`` is for ``find_started``. With ``is_lease``, an attempt starts only while its task has that lease,
    so that releasing the lease stops a statement that the network has delayed.
    """
    # Whether a retry is allowed cannot change while the state and the attempt number are unchanged,
    # except that its window can end. The statement below checks the window.
    lineage_state = lineage.get_cached_state(db.context)
    known_restores = lineage.decode_restores(lineage_state.restores)
    candidates: dict[UUID, tuple[EffectView, Contract]] = {}
    for effect, contract in requested:
        if not may_begin(effect.history, contract):
            continue
        if restores.find_suspect_period(effect, known_restores) is None:
            candidates[effect.effect_id] = (effect, contract)
    rows = [
        {
            "effect_id": effect_id,
            "state": effect.state.value,
            "attempt_no": effect.attempt_no,
            "begin_before": _begin_before(effect, contract),
            "timeout_us": int(to_seconds(contract.timeout) * 1_000_000),
            "worker": worker,
            "start_token": token,
            "is_lease": is_lease,
            "pinned_key": restores.pinned_key_of(effect, known_restores),
            **lineage.seen_values(lineage_state),
        }
        for effect_id, (effect, contract) in candidates.items()
    ]
    opened_rows = {row.effect_id: row for row in _open(db, rows)}
    if not is_postgres(db.conn.dialect):
        _RECORD.run(
            db,
            [
                {
                    "task_id": effect_id,
                    "attempt_no": row.attempt_no,
                    "started_at": row.last_started_at,
                    "worker": worker,
                    "start_token": token,
                }
                for effect_id, row in opened_rows.items()
            ],
        )
    results: list[BegunAttempt | None] = []
    for effect, _ in requested:
        row = opened_rows.get(effect.effect_id)
        if row is not None:
            pinned_key = restores.pinned_key_of(effect, known_restores)
            results.append(_to_begun_attempt(effect, row, pinned_key))
        else:
            results.append(None)
    return results


def find_started(db: AppConnection, effect_id: UUID, token: UUID) -> tuple[EffectView, int] | None:
    """Return an effect and the number of the attempt that began with ``token``. Wait for a commit in progress."""
    if (locked_row := locked_view(db, effect_id)) is None:
        return None
    is_own = attempts.c.task_id == effect_id, attempts.c.start_token == token
    attempt_no = db.conn.scalar(select(attempts.c.attempt_no).where(*is_own))
    return None if attempt_no is None else (locked_row[0], attempt_no)


def _to_begun_attempt(effect: EffectView, row: _OpenedRow, pinned_key: UUID | None) -> BegunAttempt:
    """Return a started attempt, with the effect as the start has changed it."""
    started_effect = replace(
        effect,
        state=EffectState.SENDING,
        attempt_no=row.attempt_no,
        pinned_key=pinned_key,
        reason=None,
        is_absence_final=False,
        first_started_at=row.first_started_at,
        last_started_at=row.last_started_at,
        key_known_since=row.key_known_since,
        send_deadline=row.send_deadline,
    )
    return BegunAttempt(started_effect, row.attempt_no, row.send_deadline)


def _open(db: AppConnection, rows: Sequence[Values]) -> list[_OpenedRow]:
    """Set effects to ``sending``, skipping those that no longer meet the conditions to start."""
    # Lock the rows in a consistent order, so that two workers cannot deadlock.
    sorted_rows = sorted(rows, key=lambda row: row["effect_id"].int)
    return [_OpenedRow(*row) for row in _OPEN.run_returning(db, sorted_rows)]


def _build_open(parts: StatementParts) -> Update:
    older = effects.alias("older")
    waits_for_older = and_(
        effects.c.order_policy == OrderPolicy.STRICT.value,
        exists().where(
            older.c.order_domain == effects.c.order_domain,
            older.c.order_key == effects.c.order_key,
            older.c.version < effects.c.version,
            is_open_in_order(older.c),
        ),
    )
    has_lease = (
        select(tasks.c.lease_token)
        .where(tasks.c.task_id == effects.c.effect_id)
        .correlate(effects)
        .scalar_subquery()
        == parts["start_token"]
    )
    return (
        update(effects)
        .where(
            parts.has_id(effects.c.effect_id, "effect_id"),
            effects.c.state == parts["state"],
            effects.c.attempt_no == parts["attempt_no"],
            effects.c.is_cancel_requested.is_(False),
            effects.c.awaits_operator.is_(False),
            or_(effects.c.not_before.is_(None), effects.c.not_before <= parts.now),
            or_(effects.c.not_after.is_(None), effects.c.not_after > parts.now),
            or_(parts["begin_before"].is_(None), parts["begin_before"] > parts.now),
            ~func.coalesce(waits_for_older, False),
            or_(~parts["is_lease"], has_lease),
            ~lineage.has_changed(parts, on_postgres=parts.is_postgres),
            switchovers.guard_snapshot() if parts.is_postgres else true(),
        )
        .values(
            state=EffectState.SENDING.value,
            attempt_no=effects.c.attempt_no + 1,
            pinned_key=parts["pinned_key"],
            reason=None,
            is_absence_final=False,
            first_started_at=func.coalesce(effects.c.first_started_at, parts.now),
            last_started_at=parts.now,
            key_known_since=func.coalesce(effects.c.key_known_since, parts.now),
            send_deadline=parts.now + parts["timeout_us"],
        )
        .returning(*(effects.c[name] for name in _OpenedRow.__struct_fields__))
    )


def _build_open_and_record(parts: StatementParts) -> Executable:
    """Build the SQL statement that starts attempts by setting their effects to ``sending``.

    On PostgreSQL it also inserts the attempt rows. On SQLite, a second statement does that.
    """
    if not parts.is_postgres:
        return _build_open(parts)
    opened = _build_open(parts).returning(parts["worker"], parts["start_token"]).cte("opened")
    recorded = insert(attempts).from_select(
        ["task_id", "attempt_no", "started_at", "worker", "start_token"],
        select(*opened.c["effect_id", "attempt_no", "last_started_at", "worker", "start_token"]),
    )
    return select(*opened.c[_OpenedRow.__struct_fields__]).add_cte(recorded.cte("recorded"))


_OPEN: Final = BulkStatement(
    _build_open_and_record,
    effect_id=ID,
    state=TEXT,
    attempt_no=NUMBER,
    begin_before=NUMBER,
    timeout_us=NUMBER,
    worker=TEXT,
    start_token=ID,
    is_lease=FLAG,
    pinned_key=ID,
    **lineage.SEEN_TYPES,
)
_RECORD: Final = BulkStatement(
    lambda parts: parts.insert(attempts),
    task_id=ID,
    attempt_no=NUMBER,
    started_at=NUMBER,
    worker=TEXT,
    start_token=ID,
)


def _begin_before(effect: EffectView, contract: Contract) -> int | None:
    """Return the latest safe time to retry an effect whose outcome is unknown.

    The time is in microseconds since the Unix epoch. Return ``None`` if there is no such limit.
    """
    if effect.first_unknown_attempt is None or effect.is_absence_final:
        return None
    return resend_limit_us(effect.history, contract)
