"""Effects whose deadline has passed, or whose idempotency key the provider no longer remembers.

The passage of time can cancel an effect that was never executed, or open an incident. It never
resolves an unknown outcome or allows a retry.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import ColumnElement, Connection, func, select

from landed.db.connections.connection import AppConnection
from landed.db.schema.tables import effects
from landed.db.statements import as_bound, distinct_values, sql_literals
from landed.effects.rules.contracts import Contract
from landed.effects.rules.states import EffectState
from landed.effects.store.next_step import NextStep, next_step
from landed.effects.store.restores import recheck
from landed.effects.store.state_changes import Delays, cancel_unsent, stop_reason
from landed.effects.store.views import EffectView
from landed.restores.lineage import is_sending_blocked

# Each condition matches a partial index. Otherwise every poll would scan all effects.
_MAY_EXPIRE: Final = effects.c.state.in_(sql_literals("pending", "retry", "parked"))
_COUNTED_MAX: Final = 10_000
IS_UNRESOLVED: Final = effects.c.state.in_(sql_literals("unknown", "accepted"))


def is_expired(now_us: ColumnElement[int]) -> ColumnElement[bool]:
    """Return a SQL condition for effects that are still waiting to be sent after their deadline."""
    is_past = effects.c.not_after <= as_bound(now_us)
    return effects.c.not_after.is_not(None) & _MAY_EXPIRE & is_past


def find_expired(db: AppConnection, *, limit: int) -> list[UUID]:
    """Return the ids of unlocked effects still waiting to be sent after their deadline, earliest first."""
    rows = db.conn.execute(
        select(effects.c.effect_id)
        .where(is_expired(db.now))
        .order_by(effects.c.not_after)
        .limit(limit)
        .with_for_update(skip_locked=True, key_share=True)
    )
    return list(rows.scalars())


def expire(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    *,
    now_us: int,
    delays: Delays,
) -> bool:
    """Cancel an effect that may no longer be sent, unless it may have been executed.

    Return whether the effect was cancelled.
    """
    if next_step(effect, contract, now_us=now_us) is not NextStep.CANCEL or is_sending_blocked(db):
        return False
    effect = recheck(db, effect, contract)
    return cancel_unsent(db, effect, stop_reason(effect), delays.done_functions)


def find_unresolved(conn: Connection, *, limit: int, after: UUID | None = None) -> list[UUID]:
    """Return one batch of ids of the effects whose result is not known yet.

    The ids are in ascending order, starting after ``after``.
    """
    conditions: list[ColumnElement[bool]] = [IS_UNRESOLVED]
    if after is not None:
        conditions.append(effects.c.effect_id > after)
    rows = conn.execute(
        select(effects.c.effect_id).where(*conditions).order_by(effects.c.effect_id).limit(limit)
    )
    return list(rows.scalars())


class UnresolvedAge(NamedTuple):
    """The number of an API's effects with an unknown outcome, and the age of the oldest."""

    api: str
    age_us: int
    effects: int


def get_unresolved_ages(db: AppConnection) -> Sequence[UnresolvedAge]:
    """Count each API's effects with an unknown outcome, and return the age of the oldest.

    Ages start at the first attempt that may have been executed. Each count stops at 10,000.
    """
    since = func.coalesce(effects.c.key_known_since, effects.c.created_at).label("since")
    oldest = select(since).order_by(effects.c.key_known_since).limit(_COUNTED_MAX)
    # With an equality, PostgreSQL expects few rows, and sorts all instead of reading the index in order.
    is_unknown = effects.c.state != EffectState.ACCEPTED.value
    ages = []
    for api in db.conn.scalars(distinct_values(effects.c.api, IS_UNRESOLVED)).all():
        rows = oldest.where(IS_UNRESOLVED, is_unknown, effects.c.api == api).subquery()
        age_us, count = db.conn.execute(select(db.now - func.min(rows.c.since), func.count())).one()
        ages.append(UnresolvedAge(api, max(0, int(age_us or 0)), count))
    return ages
