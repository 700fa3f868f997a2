"""Attempts begin: on record, durably, before the first byte may leave.

Several begin in one transaction, by the same statements as one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import (
    Update,
    and_,
    exists,
    func,
    or_,
    update,
)

from landed.effects.database.session import AppConnection
from landed.effects.database.statements import (
    ID,
    NUMBER,
    TEXT,
    Each,
    StatementParts,
    Values,
)
from landed.effects.database.tables import attempts, effects
from landed.effects.records.effect_view import EffectView, is_unsettled, views
from landed.effects.rules.contract import Contract
from landed.effects.rules.doubt import (
    resend_limit_us,
    situation_of,
)
from landed.effects.rules.ordering import OrderPolicy
from landed.effects.rules.states import EffectState
from landed.effects.rules.transitions import (
    EffectSituation,
    Happening,
    VerdictKind,
    decide,
)

_BEGUN: Final = decide(
    Happening.BEGIN, EffectSituation(state=EffectState.PENDING, is_in_doubt=False)
).to
"""The state of an effect whose attempt begins, by the table."""


class BegunAttempt(Struct, frozen=True, gc=False):
    """The attempt is durable once the caller has committed; only then may a byte leave."""

    effect: EffectView
    attempt_no: int
    send_deadline_us: int


class AttemptNotBegun(NamedTuple):
    """It has moved meanwhile, is held, waits for an older one, or may not be sent. Drop it."""

    effect: EffectView | None


class _Opened(Struct, frozen=True):
    """The columns of an effect that the database decides when an attempt begins."""

    effect_id: UUID
    attempt_no: int
    first_started_at: int
    last_started_at: int
    key_known_since: int
    send_deadline: int


def begin(
    db: AppConnection, effect: EffectView, contract: Contract, *, worker: str
) -> BegunAttempt | AttemptNotBegun:
    """Open the next attempt of an effect that was read a moment ago.

    Transaction: effect to ``sending`` and its attempt row, or nothing.
    """
    return begin_all(db, [(effect, contract)], worker=worker)[0]


def begin_all(
    db: AppConnection, asked: Sequence[tuple[EffectView, Contract]], *, worker: str
) -> list[BegunAttempt | AttemptNotBegun]:
    """Open the next attempt of several effects, each under its own guard.

    One that cannot be begun hinders no other. Returns what became of each, in the order given.
    """
    # Whether the contract allows a resend does not change while state and attempt stand still; only
    # its time runs out, and that is compared by the database below.
    tried = {
        effect.effect_id: (effect, contract)
        for effect, contract in asked
        if decide(Happening.BEGIN, situation_of(effect.doubt, contract, now_us=0)).kind
        is VerdictKind.MOVE
    }
    rows = [
        {
            "effect_id": effect_id,
            "state": effect.state.value,
            "attempt_no": effect.attempt_no,
            "begin_before": _begin_before(effect, contract),
            "timeout_us": int(contract.timeout_s * 1_000_000),
        }
        for effect_id, (effect, contract) in tried.items()
    ]
    opened = {row.effect_id: row for row in _open(db, rows)}
    _RECORD.run(
        db,
        [
            {
                "effect_id": effect_id,
                "attempt_no": row.attempt_no,
                "started_at": row.last_started_at,
                "worker": worker,
            }
            for effect_id, row in opened.items()
        ],
    )
    missed = {
        found.effect_id: found for found in views(db.conn, list(tried.keys() - opened.keys()))
    }
    return [
        BegunAttempt(
            replace(
                effect,
                state=_BEGUN,
                attempt_no=row.attempt_no,
                reason=None,
                is_absence_final=False,
                first_started_at=row.first_started_at,
                last_started_at=row.last_started_at,
                key_known_since=row.key_known_since,
                send_deadline=row.send_deadline,
            ),
            row.attempt_no,
            row.send_deadline,
        )
        if (row := opened.get(effect.effect_id)) is not None
        else AttemptNotBegun(missed.get(effect.effect_id) if effect.effect_id in tried else effect)
        for effect, _ in asked
    ]


def _open(db: AppConnection, rows: Sequence[Values]) -> list[_Opened]:
    """Move effects to ``sending``; those whose guard no longer holds are left alone."""
    # In one order everywhere, or two workers that meet could wait for each other.
    in_order = sorted(rows, key=lambda row: row["effect_id"].int)
    return [_Opened(*row) for row in _OPEN.returned(db, in_order)]


def _opening(each: StatementParts) -> Update:
    older = effects.alias("older")
    waits_for_older = and_(
        effects.c.order_policy == OrderPolicy.STRICT.value,
        exists().where(
            older.c.order_domain == effects.c.order_domain,
            older.c.order_key == effects.c.order_key,
            older.c.version < effects.c.version,
            is_unsettled(older.c.state),
        ),
    )
    return (
        update(effects)
        .where(
            effects.c.effect_id == each["effect_id"],
            effects.c.state == each["state"],
            effects.c.attempt_no == each["attempt_no"],
            effects.c.held_by.is_(None),
            effects.c.is_cancel_requested.is_(False),
            or_(effects.c.not_before.is_(None), effects.c.not_before <= each.at),
            or_(effects.c.not_after.is_(None), effects.c.not_after > each.at),
            or_(each["begin_before"].is_(None), each["begin_before"] > each.at),
            ~func.coalesce(waits_for_older, False),
        )
        .values(
            state=_BEGUN.value,
            attempt_no=effects.c.attempt_no + 1,
            reason=None,
            is_absence_final=False,
            first_started_at=func.coalesce(effects.c.first_started_at, each.at),
            last_started_at=each.at,
            key_known_since=func.coalesce(effects.c.key_known_since, each.at),
            send_deadline=each.at + each["timeout_us"],
        )
        .returning(*(effects.c[name] for name in _Opened.__struct_fields__))
    )


_OPEN: Final = Each(
    _opening, effect_id=ID, state=TEXT, attempt_no=NUMBER, begin_before=NUMBER, timeout_us=NUMBER
)
_RECORD: Final = Each(
    lambda each: each.insert(attempts),
    effect_id=ID,
    attempt_no=NUMBER,
    started_at=NUMBER,
    worker=TEXT,
)


def _begin_before(effect: EffectView, contract: Contract) -> int | None:
    """The last moment of a resend in doubt; None where there is no doubt, or no end."""
    if effect.first_unknown_attempt is None or effect.is_absence_final:
        return None
    return resend_limit_us(effect.doubt, contract)
