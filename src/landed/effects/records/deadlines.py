"""What time alone may do to an effect: cancel what was never begun, and ask a person. No more.

Time never settles a doubt and never makes anything sendable.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import ColumnElement, Connection, and_, exists, func, select, update

from landed.effects.database.session import AppConnection
from landed.effects.database.statements import spelled_out
from landed.effects.database.tables import effects, order_heads, outbox, schedule
from landed.effects.records import settle
from landed.effects.records.effect_view import EffectView, is_unsettled, moved
from landed.effects.records.effects import EFFECT
from landed.effects.rules.contract import Contract
from landed.effects.rules.doubt import resend_limit_us, situation_of
from landed.effects.rules.ordering import OrderPolicy
from landed.effects.rules.states import Certainty, EffectReason, EffectState
from landed.effects.rules.transitions import Happening, VerdictKind, decide

# Each in the words of a partial index: else every look would walk through all effects there ever were.
_MAY_EXPIRE: Final = effects.c.state.in_(spelled_out("pending", "retry", "parked"))
IS_IN_DOUBT: Final = effects.c.state.in_(spelled_out("unknown", "accepted"))
_IS_CONFIRMED: Final = effects.c.state.in_(spelled_out("confirmed"))
_IS_UNSETTLED: Final = is_unsettled(effects.c.state)


def expired(db: AppConnection, *, limit: int) -> list[UUID]:
    """Effects without doubt whose business deadline has passed, oldest deadline first."""
    rows = db.conn.execute(
        select(effects.c.effect_id)
        .where(
            effects.c.not_after.is_not(None),
            _MAY_EXPIRE,
            effects.c.not_after <= db.now,
        )
        .order_by(effects.c.not_after)
        .limit(limit)
    )
    return list(rows.scalars())


def expire(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    *,
    now_us: int,
    delays: settle.Delays,
) -> bool:
    """Cancel an effect without doubt whose business deadline has passed.

    Transaction: effect, schedule, settlement, or nothing. Returns whether it was cancelled.
    """
    if effect.not_after is None or effect.not_after > now_us:
        return False
    verdict = decide(Happening.EXPIRED, situation_of(effect.doubt, contract))
    if verdict.kind is not VerdictKind.MOVE:
        return False
    values = {
        "reason": EffectReason.EXPIRED.value,
        **settle.terminal_values(db, None, Certainty.PROVEN),
    }
    if not moved(db.conn, effect, verdict.to, values):
        return False
    settle.after_move(db, effect, contract, verdict.to, delays=delays)
    return True


def doubtful(conn: Connection, *, limit: int, after: UUID | None = None) -> list[UUID]:
    """Effects that wait for an answer, in the order of their ids; ``after`` goes on from a page."""
    conditions: list[ColumnElement[bool]] = [IS_IN_DOUBT]
    if after is not None:
        conditions.append(effects.c.effect_id > after)
    rows = conn.execute(
        select(effects.c.effect_id).where(*conditions).order_by(effects.c.effect_id).limit(limit)
    )
    return list(rows.scalars())


def is_key_forgotten(effect: EffectView, contract: Contract, *, now_us: int) -> bool:
    """A same key is safe there, but not any more for this effect: its memory may be over."""
    limit = resend_limit_us(effect.doubt, contract)
    return (
        effect.state is EffectState.UNKNOWN
        and effect.first_unknown_attempt is not None
        and contract.is_same_key_safe
        and not effect.doubt.is_halted
        and limit is not None
        and now_us >= limit
    )


def report_forgotten_key(db: AppConnection, effect: EffectView, contract: Contract) -> bool:
    """Say that no resend can settle this doubt any more, and ask a person.

    Transaction: reason, review and alert, or nothing. Returns whether it was news.
    """
    if effect.reason in (EffectReason.KEY_EXPIRED.value, EffectReason.KEY_CONFLICT.value):
        return False
    verdict = decide(Happening.RESEND_OVER, situation_of(effect.doubt, contract))
    if verdict.kind is not VerdictKind.STAY:
        return False
    if not moved(db.conn, effect, verdict.to, {"reason": EffectReason.KEY_EXPIRED.value}):
        return False
    note = (
        f"{effect.recipient}: it may have acted, and the recipient may have forgotten the key; a look-up, "
        "a seal or a person may still settle it"
    )
    settle.review(db, effect, EffectReason.KEY_EXPIRED.value, note)
    return True


def newer_confirmed_us(conn: Connection, effect: EffectView) -> int | None:
    """Since when a newer version of its order key is confirmed at the recipient."""
    if effect.order_domain is None:
        return None
    since: int | None = conn.execute(
        select(func.min(effects.c.settled_at)).where(
            effects.c.order_domain == effect.order_domain,
            effects.c.order_key == effect.order_key,
            effects.c.version > effect.version,
            effects.c.recipient == effect.recipient,  # another's order says nothing here
            _IS_CONFIRMED,
        )
    ).scalar()
    return since


def is_overtaken(conn: Connection, effect: EffectView, contract: Contract) -> bool:
    """A newer version was begun where nothing but a seal keeps the order.

    An old decision that comes so late is sealed instead of sent: this recipient compares no versions,
    and would go back. Asked in the transaction that begins an attempt; others that ask about the same order
    key wait for its end.
    """
    if (
        effect.order_policy != OrderPolicy.STRICT.value
        or contract.tombstone is None
        or contract.fence is not None
    ):
        return False
    conn.execute(
        select(order_heads.c.last_version)
        .where(
            order_heads.c.order_domain == effect.order_domain,
            order_heads.c.order_key == effect.order_key,
        )
        .with_for_update()
    )
    may_have_acted = and_(
        _IS_UNSETTLED,
        effects.c.key_known_since.is_not(None),
        effects.c.state.in_(
            [EffectState.SENDING.value, EffectState.UNKNOWN.value, EffectState.ACCEPTED.value]
        ),
    )
    # Each has an index of its own. In this order: one that is confirmed meanwhile is seen by the second look.
    return any(
        _any_newer(conn, effect, and_(effects.c.recipient == effect.recipient, condition))
        for condition in (may_have_acted, _IS_CONFIRMED)
    )


def is_newer_waiting(conn: Connection, effect: EffectView) -> bool:
    """A newer version of its order key cannot begin before this one is settled."""
    if effect.order_domain is None:
        return False
    waiting = effects.c.state.in_([EffectState.PENDING.value, EffectState.RETRY.value])
    return _any_newer(conn, effect, and_(_IS_UNSETTLED, waiting))


def wake_older(db: AppConnection, effect: EffectView) -> int:
    """Have older doubts of the same order key asked about that only waited for a person.

    Now that a newer effect waits for them, a seal may settle them. Returns how many were woken.
    """
    if effect.order_domain is None:
        return 0
    older = select(effects.c.effect_id).where(
        effects.c.order_domain == effect.order_domain,
        effects.c.order_key == effect.order_key,
        effects.c.version < effect.version,
        _IS_UNSETTLED,
        effects.c.state == EffectState.UNKNOWN.value,
    )
    woken = db.conn.execute(
        update(schedule)
        .where(
            schedule.c.kind == EFFECT,
            schedule.c.subject_id.in_(older),
            schedule.c.ready_at.is_(None),
        )
        .values(ready_at=db.now)
    )
    return woken.rowcount


class DoubtAge(NamedTuple):
    """The oldest doubt of one recipient, and how many there are."""

    recipient: str
    age_us: int
    doubts: int


def doubt_ages(db: AppConnection) -> Sequence[DoubtAge]:
    """The oldest doubt per recipient, counted from the first attempt that may have acted."""
    since = func.min(func.coalesce(effects.c.key_known_since, effects.c.created_at))
    rows = db.conn.execute(
        select(
            effects.c.recipient,
            (db.now - since).label("age"),
            func.count().label("n"),
        )
        .where(IS_IN_DOUBT)
        .group_by(effects.c.recipient)
    )
    return [DoubtAge(row.recipient, max(0, int(row.age)), row.n) for row in rows]


def alert_age_us(db: AppConnection) -> int:
    """How old the oldest alert is that was not sent yet; 0: none."""
    age = db.conn.execute(
        select(db.now - func.min(outbox.c.created_at)).where(
            outbox.c.kind == "alert", outbox.c.state.in_(spelled_out("queued", "parked"))
        )
    ).scalar()
    return 0 if age is None else max(0, int(age))


def _any_newer(conn: Connection, effect: EffectView, condition: ColumnElement[bool]) -> bool:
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
