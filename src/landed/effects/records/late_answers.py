"""Answers to attempts that are no longer open: recorded always, applied by the late rules."""

from __future__ import annotations

from typing import Final
from uuid import UUID

from sqlalchemy import update

from landed.effects.database.session import AppConnection
from landed.effects.database.tables import attempts
from landed.effects.errors import RetryTransactionError
from landed.effects.records import settle
from landed.effects.records.answers import evidence_of, outcome_of
from landed.effects.records.effect_view import EffectView, moved, view
from landed.effects.rules.answers import AttemptAnswer, Success
from landed.effects.rules.contract import Contract
from landed.effects.rules.doubt import happening_of
from landed.effects.rules.states import Certainty, EffectReason, EffectState
from landed.effects.rules.transitions import LateMove, late, late_target

_READS_MAX: Final = 8
"""Reads of an effect that moves in between; its other workers have got further by then."""


def end_late(
    db: AppConnection,
    effect_id: UUID,
    contract: Contract,
    answer: AttemptAnswer,
    *,
    attempt_no: int,
    delays: settle.Delays,
) -> EffectState:
    """Record an answer on its attempt, and apply it; returns the state of the effect.

    Raises:
        RetryTransactionError: it was moved again and again meanwhile; begin the transaction anew.
    """
    evidence = {name: value for name, value in evidence_of(db, answer).items() if value is not None}
    db.conn.execute(
        update(attempts)
        .where(
            attempts.c.effect_id == effect_id,
            attempts.c.attempt_no == attempt_no,
            attempts.c.late_outcome.is_(None),
        )
        .values(late_outcome=outcome_of(answer), late_at=db.now, **evidence)
    )
    for _ in range(_READS_MAX):
        effect = view(db.conn, effect_id)
        assert effect is not None, "effects are never deleted"
        state = _apply(db, effect, contract, answer, attempt_no, delays)
        if state is not None:
            return state
    raise RetryTransactionError(f"effect {effect_id} moved {_READS_MAX} times meanwhile")


def _apply(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    answer: AttemptAnswer,
    attempt_no: int,
    delays: settle.Delays,
) -> EffectState | None:
    """Apply a late answer to an effect as it was seen; None if it has moved since."""
    result = answer.result if isinstance(answer, Success) else None
    is_same = (
        result is None
        or effect.result_digest is None
        or not contract.is_response_final_for_all
        or db.context.content_digest(result) == effect.result_digest
    )
    step = late(
        happening_of(answer),
        effect.state,
        is_newest=attempt_no == effect.attempt_no,
        is_same_result=is_same,
    )
    if step is LateMove.CONFIRM and effect.reason == EffectReason.MARKED_FAILED.value:
        # A person said that it did not act, and it did: an incident, never a silent change.
        step = LateMove.CONTRADICT
    match step:
        case LateMove.CONFIRM:
            values = {
                "first_unknown_attempt": None,
                "reason": None,
                **settle.terminal_values(db, result, Certainty.PROVEN),
            }
            to = late_target(step, effect.state)
            if not moved(db.conn, effect, to, values):
                return None
            settle.after_move(db, effect, contract, to, answer=answer, delays=delays)
            return to
        case LateMove.NOTE_SUCCESS:
            if not moved(db.conn, effect, effect.state, {"has_late_success": True}):
                return None
        case LateMove.CONTRADICT:
            settle.contradict(db, effect, f"attempt {attempt_no} answered late: it acted")
        case LateMove.RECORD:
            pass
    return effect.state
