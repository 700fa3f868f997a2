"""The relations between effects with the same order key: who waits for whom, and who is outdated."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final
from uuid import UUID

from msgspec.structs import replace
from sqlalchemy import (
    ColumnCollection,
    ColumnElement,
    Connection,
    Integer,
    Select,
    Update,
    and_,
    any_,
    cast,
    delete,
    exists,
    func,
    literal_column,
    select,
    update,
)

from landed.db.connections.connection import AppConnection
from landed.db.connections.failures import is_postgres
from landed.db.schema.tables import effects, order_heads, tasks
from landed.db.statements import TEXT, Prepared, StatementParts, sql_literals
from landed.effects.rules.contracts import Contract
from landed.effects.rules.states import HALTING, EffectReason, EffectState
from landed.effects.rules.transitions import OrderPolicy
from landed.effects.store.records import effect_queue, reconcile_queue
from landed.effects.store.views import EffectView, is_not_terminal, is_open_in_order
from landed.queue.store import claims

# Each condition matches a partial index.
_IS_CONFIRMED: Final = effects.c.state.in_(sql_literals("confirmed"))
_IS_UNFINISHED: Final = is_not_terminal(effects.c.state)
_ONE: Final = literal_column("1", Integer)
_START_LOCKS: Final = 1818521459
"""The class of the advisory locks under which attempts of one order key start."""
_NEVER_SUPERSEDED: Final = {*HALTING, EffectReason.KEY_CONFLICT} - {
    EffectReason.UNRECORDED_ERROR,
    EffectReason.REJECTED_REPEAT,
    EffectReason.UNKNOWN_AFTER_RETRIES,
}
"""The reasons for an unknown outcome that point to a bug, or to a write that the fence may not cover."""


def _is_open_in_order_of(effect: EffectView | ColumnCollection[str, Any]) -> ColumnElement[bool]:
    return and_(
        effects.c.order_domain == effect.order_domain,
        effects.c.order_key == effect.order_key,
        effects.c.api == effect.api,
        is_open_in_order(effects.c),
    )


def lock_older(
    conn: Connection, effect: EffectView, *, limit: int | None = None
) -> dict[UUID, int]:
    """Return the versions of the older unfinished or held effects by id, newest first.

    None of them can finish until this transaction ends.
    """
    older = select(effects.c.effect_id, effects.c.version).where(
        _is_open_in_order_of(effect), effects.c.version < effect.version
    )
    lock_query = (
        older.order_by(effects.c.version.desc()).limit(limit).with_for_update(key_share=True)
    )
    versions = {row.effect_id: row.version for row in conn.execute(lock_query)}
    if versions:
        # A cancellation at REPEATABLE READ cannot see what now waits for it. The write makes it fail.
        is_older = effects.c.effect_id.in_(versions)
        conn.execute(update(effects).where(is_older).values(reason=effects.c.reason))
    return versions


def waits_for_older(conn: Connection, effect: EffectView) -> bool:
    """Return whether an older effect must finish first. That one then wakes this effect."""
    is_strict = effect.order_policy == OrderPolicy.STRICT.value
    return is_strict and bool(lock_older(conn, effect, limit=1))


def is_behind_older(conn: Connection, effect: EffectView) -> bool:
    """Return what ``waits_for_older`` does, without a lock. Use it only for display."""
    if effect.order_policy != OrderPolicy.STRICT.value or effect.version is None:
        return False
    older = select(effects.c.version).where(
        _is_open_in_order_of(effect), effects.c.version < effect.version
    )
    return conn.scalar(older.order_by(effects.c.version.desc()).limit(1)) is not None


def done_domain(effect: EffectView) -> str:
    """Return the namespace of the order keys of an effect's ``done`` tasks."""
    return f"done:{effect.api}"


def hold_done_tasks(
    db: AppConnection, finished: Sequence[EffectView], ids_with_done: set[UUID]
) -> None:
    """Keep ``done`` tasks in order when effects finish before older ones.

    A placeholder task holds back later ``done`` tasks. Each finished effect loses its placeholder, and
    its nearest unfinished predecessor gets one if a ``done`` task must wait.
    """
    by_placeholder = {
        claims.placeholder_id(effect.effect_id): effect
        for effect in finished
        if effect.order_key is not None
    }
    if not by_placeholder:
        return
    dropped_ids = set(_DROP_PLACEHOLDERS.execute(db, ids=list(by_placeholder)).scalars())
    ordered = {
        effect.effect_id: effect
        for id, effect in by_placeholder.items()
        if id in dropped_ids or effect.effect_id in ids_with_done
    }
    rows: Sequence[Any] = _WITH_OLDER.execute(db, ids=list(ordered)).all() if ordered else ()
    by_previous = {previous_id: ordered[id] for id, previous_id in rows}
    for effect in by_previous.values():
        key = effect.order_key
        older = lock_older(db.conn, effect, limit=1).items()
        claims.put(
            db, [claims.placeholder(id, done_domain(effect), str(key), seq) for id, seq in older]
        )


def _build_with_older(parts: StatementParts) -> Select[*tuple[Any, ...]]:
    own = effects.alias("own").c
    older = select(effects.c.effect_id).where(
        _is_open_in_order_of(own), effects.c.version < own.version
    )
    previous = older.order_by(effects.c.version.desc()).limit(_ONE).scalar_subquery()
    query = select(own.effect_id, previous).where(
        parts.among(own.effect_id, "ids"), previous.is_not(None)
    )
    return query.order_by(own.version)


_WITH_OLDER: Final = Prepared(_build_with_older)


def hold_later_done_tasks(db: AppConnection, effect: EffectView) -> None:
    """Make the ``done`` tasks of newer effects wait until ``hold_done_tasks`` is called for this one."""
    if effect.order_key is not None and effect.version is not None:
        domain = done_domain(effect)
        claims.put(
            db, [claims.placeholder(effect.effect_id, domain, effect.order_key, effect.version)]
        )


def pass_on_holds(
    db: AppConnection, held: Sequence[EffectView], copies: Mapping[UUID, UUID]
) -> None:
    """Make the ``done`` tasks that wait for held rejections wait for their copies instead."""
    ordered = [effect for effect in held if effect.order_key is not None]
    for effect in ordered:
        hold_later_done_tasks(db, replace(effect, effect_id=copies[effect.effect_id]))
    claims.drop(db.conn, *(claims.placeholder_id(effect.effect_id) for effect in ordered))


def wake_successors(db: AppConnection, finished: Sequence[EffectView]) -> None:
    """Let the effects continue that waited for these finished effects."""
    ordered = [effect for effect in finished if effect.order_key is not None]
    groups = defaultdict(list)
    for effect in ordered:
        # Its own policy does not matter, because a later deploy may have removed latest_wins.
        if effect.version is not None:  # otherwise it is not committed yet, so nothing waits for it
            groups[effect.api, effect.order_policy].append(effect.effect_id)
    for (api, policy), ids in groups.items():
        lookups = reconcile_queue(api) if policy == OrderPolicy.STRICT.value else None
        _WAKE.execute(db, ids=ids, attempts=effect_queue(api), lookups=lookups)


def _build_wake(parts: StatementParts) -> Update:
    own = effects.alias("own").c
    newer = select(effects.c.effect_id).where(
        _is_open_in_order_of(own), effects.c.version > own.version
    )
    successor = newer.order_by(effects.c.version).limit(_ONE).scalar_subquery()
    successors = select(successor).where(parts.among(own.effect_id, "ids"))
    is_next: ColumnElement[bool] = tasks.c.task_id.in_(successors)
    if parts.is_postgres:
        is_next = tasks.c.task_id == any_(func.array(successors.scalar_subquery()))
    queue_name = tasks.c.queue.concat("")  # keeps the planner from using the queue's index
    is_waiting = and_(queue_name == parts["attempts"], tasks.c.ready_at.is_(None)) | and_(
        queue_name == parts["lookups"], tasks.c.ready_at > parts.now, tasks.c.lease_token.is_(None)
    )
    return update(tasks).where(is_next, is_waiting).values(ready_at=parts.now)


_DROP_PLACEHOLDERS: Final = Prepared(
    lambda parts: (
        delete(tasks).where(parts.among(tasks.c.task_id, "ids")).returning(tasks.c.task_id)
    )
)
_WAKE: Final = Prepared(_build_wake, attempts=TEXT, lookups=TEXT)


def newer_confirmed_us(conn: Connection, effect: EffectView) -> int | None:
    """Return when a newer effect with the same ``order_by`` value first succeeded, or ``None``.

    The time is in microseconds since the Unix epoch.
    """
    if effect.order_domain is None:
        return None
    confirmed_us: int | None = conn.execute(
        select(func.min(effects.c.finished_at)).where(
            effects.c.order_domain == effect.order_domain,
            effects.c.order_key == effect.order_key,
            effects.c.version > effect.version,
            effects.c.api == effect.api,  # each API has its own order
            _IS_CONFIRMED,
        )
    ).scalar()
    return min(filter(None, (confirmed_us, _deleted_newer_us(conn, effect))), default=None)


def has_unfinished_newer(conn: Connection, effect: EffectView) -> bool:
    """Return whether a newer effect with the same order key has not finished."""
    newer = select(effects.c.version).where(
        _is_open_in_order_of(effect), _IS_UNFINISHED, effects.c.version > effect.version
    )
    return conn.scalar(newer.order_by(effects.c.version).limit(1)) is not None


def find_superseded_us(conn: Connection, effect: EffectView, contract: Contract) -> int | None:
    """Return when a newer success made an effect's unknown outcome irrelevant, or ``None``.

    With ``latest_wins``, that success has replaced the write if it was executed. Otherwise the fence
    rejects it from then on.
    """
    if effect.order_policy != OrderPolicy.LATEST_WINS.value or contract.fence is None:
        return None
    if effect.state is not EffectState.UNKNOWN or effect.reason in _NEVER_SUPERSEDED:
        return None
    return newer_confirmed_us(conn, effect)


def _deleted_newer_us(conn: Connection, effect: EffectView) -> int | None:
    """Return when a newer effect succeeded that retention has deleted since, or ``None``.

    Call this after reading the effects, so that it includes one that is deleted in between.
    """
    at_us: int | None = conn.scalar(
        select(order_heads.c.confirmed_at).where(
            order_heads.c.order_domain == effect.order_domain,
            order_heads.c.order_key == effect.order_key,
            order_heads.c.confirmed_version > effect.version,
        )
    )
    return at_us


def is_overtaken(conn: Connection, effect: EffectView, contract: Contract) -> bool:
    """Return whether sending an effect could overwrite data that a newer effect already sent.

    "Newer" means the same ``order_by`` value and a higher version number. On ``True``, ask the
    API to block the effect's idempotency key instead of sending the effect.

    The result is always ``False`` if the effect is not strictly ordered, if the API cannot
    block keys, or if the API rejects outdated writes by itself.

    Call this in the transaction that starts the attempt. The ``order_by`` value stays locked until
    that transaction ends.
    """
    if (
        effect.order_policy != OrderPolicy.STRICT.value
        or contract.tombstone is None
        or contract.fence is not None
    ):
        return False
    if is_postgres(conn.dialect):
        # Not the key's head row, which the application's commits lock in another order.
        key = func.hashtext(f"{effect.order_domain}/{effect.order_key}")
        conn.execute(select(func.pg_advisory_xact_lock(cast(_START_LOCKS, Integer), key)))
    may_have_executed = and_(
        _IS_UNFINISHED,
        effects.c.key_known_since.is_not(None),
        effects.c.state.in_(
            [EffectState.SENDING.value, EffectState.UNKNOWN.value, EffectState.ACCEPTED.value]
        ),
    )
    # In this order, a later query sees an effect that finishes in between.
    is_sent = _has_newer(conn, effect, may_have_executed & (effects.c.api == effect.api))
    is_sent = is_sent or newer_confirmed_us(conn, effect) is not None
    return is_sent or _is_newer_unproven(conn, effect)


def _is_newer_unproven(conn: Connection, effect: EffectView) -> bool:
    """Return whether a newer effect may have been executed, although it did not end as succeeded."""
    is_unproven = (effects.c.reason == EffectReason.GIVEN_UP.value) | effects.c.is_contradicted
    return _has_newer(conn, effect, is_unproven & effects.c.order_policy.is_not(None))


def is_newer_waiting(conn: Connection, effect: EffectView) -> bool:
    """Return whether a newer effect with the same ``order_by`` value is waiting to be sent."""
    if effect.order_domain is None:
        return False
    waiting = effects.c.state.in_([EffectState.PENDING.value, EffectState.RETRY.value])
    return _has_newer(conn, effect, and_(_IS_UNFINISHED, waiting))


def _has_newer(conn: Connection, effect: EffectView, condition: ColumnElement[bool]) -> bool:
    return bool(
        conn.execute(
            select(
                exists().where(
                    effects.c.order_domain == effect.order_domain,
                    effects.c.order_key == effect.order_key,
                    effects.c.version > effect.version,
                    condition,
                )
            )
        ).scalar()
    )
