"""Attempts end: with an answer, once; or by their deadline, and then the outcome is unknown.

Several end in one transaction, by the same statements as one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import (
    Update,
    case,
    func,
    select,
    update,
)

from landed.effects.database.payload_type import PAYLOAD, PAYLOAD_TEXT
from landed.effects.database.receiving_time import ingest_us
from landed.effects.database.session import AppConnection
from landed.effects.database.statements import (
    BYTES,
    FLAG,
    ID,
    NUMBER,
    TEXT,
    Each,
    StatementParts,
)
from landed.effects.database.tables import attempts, effects
from landed.effects.records import settle
from landed.effects.records.answers import evidence_of, outcome_of
from landed.effects.records.effect_view import EffectView, view
from landed.effects.records.late_answers import end_late
from landed.effects.rules.answers import (
    Abandoned,
    Accepted,
    AttemptAnswer,
    NotExecuted,
    NotSent,
    RejectedByRecipient,
    Success,
)
from landed.effects.rules.contract import Contract
from landed.effects.rules.doubt import (
    doubt_after,
    happening_of,
    reason_of,
    situation_of,
    weakest,
)
from landed.effects.rules.states import TERMINAL, Certainty, EffectReason, EffectState
from landed.effects.rules.transitions import (
    LateMove,
    VerdictKind,
    decide,
    late_target,
)

GRACE_US: Final = 5_000_000
"""After the send deadline, before the rescuer calls an attempt abandoned."""


class AnsweredAttempt(Struct, frozen=True, gc=False):
    """An attempt and what came back, by the contract's meaning."""

    effect: EffectView
    """As ``begin`` returned it, or as read since."""
    contract: Contract
    answer: AttemptAnswer
    delays: settle.Delays
    """When to come again."""
    attempt_no: int

    @property
    def is_newest(self) -> bool:
        return (
            self.effect.state is EffectState.SENDING and self.attempt_no == self.effect.attempt_no
        )


class AttemptEnd(NamedTuple):
    """What the answer made of the effect."""

    state: EffectState
    was_late: bool


def end(
    db: AppConnection,
    effect: EffectView,
    contract: Contract,
    answer: AttemptAnswer,
    *,
    delays: settle.Delays,
    attempt_no: int | None = None,
) -> AttemptEnd:
    """Close an attempt with its answer and move the effect, or record the answer as late.

    Args:
        effect: as ``begin`` returned it, or as read since.
        contract: the one it is bound to.
        answer: by the contract's meaning.
        delays: when to come again.
        attempt_no: which attempt is answered; the effect's newest by default.
    """
    number = effect.attempt_no if attempt_no is None else attempt_no
    return end_all(db, [AnsweredAttempt(effect, contract, answer, delays, number)])[0]


def end_all(db: AppConnection, answered: Sequence[AnsweredAttempt]) -> list[AttemptEnd]:
    """Close several attempts, each by its own answer and under its own guard.

    Transaction: attempt, effect, result, doubt, schedule, settlement, review, or nothing.
    Returns what each answer made of its effect, in the order given.
    """
    closed = _close(db, answered)
    in_time = [
        one.is_newest and (one.effect.effect_id, one.attempt_no) in closed for one in answered
    ]
    moved = _move(db, [one for one, is_open in zip(answered, in_time, strict=True) if is_open])
    ended = []
    for one, is_open in zip(answered, in_time, strict=True):
        to = moved.get(one.effect.effect_id) if is_open else None
        if is_open and to is None:
            to = _move_again(db, one)
        ended.append(_late(db, one) if to is None else AttemptEnd(to, was_late=False))
    return ended


def _move_again(db: AppConnection, one: AnsweredAttempt) -> EffectState | None:
    """A late success of an earlier attempt was recorded since ``begin``: read the effect again, once."""
    fresh = view(db.conn, one.effect.effect_id)
    if fresh is None or fresh.has_late_success == one.effect.has_late_success:
        return None
    return _move(db, [replace(one, effect=fresh)]).get(fresh.effect_id)


def _late(db: AppConnection, one: AnsweredAttempt) -> AttemptEnd:
    stands = end_late(
        db,
        one.effect.effect_id,
        one.contract,
        one.answer,
        attempt_no=one.attempt_no,
        delays=one.delays,
    )
    return AttemptEnd(stands, was_late=True)


def abandon(
    db: AppConnection, effect: EffectView, contract: Contract, *, delays: settle.Delays
) -> bool:
    """Close an attempt that its worker did not close in time: the effect is unknown, never sendable.

    Transaction: attempt, effect, schedule, or nothing. Returns False if it was closed
    meanwhile. The caller has checked the deadline by the database's clock.
    """
    if effect.state is not EffectState.SENDING:
        return False
    one = AnsweredAttempt(effect, contract, Abandoned(), delays, effect.attempt_no)
    if not _close(db, [one]):
        return False
    return effect.effect_id in _move(db, [one])


def overdue(db: AppConnection, *, limit: int) -> list[UUID]:
    """Effects whose open attempt is past its deadline and grace, oldest first."""
    rows = db.conn.execute(
        select(effects.c.effect_id)
        .where(
            effects.c.state == "sending",
            effects.c.send_deadline + GRACE_US < db.now,
        )
        .order_by(effects.c.send_deadline)
        .limit(limit)
    )
    return list(rows.scalars())


def _close(db: AppConnection, answered: Sequence[AnsweredAttempt]) -> set[tuple[UUID, int]]:
    """Write answers to open attempts; returns which were open."""
    rows = [
        {
            "effect_id": one.effect.effect_id,
            "attempt_no": one.attempt_no,
            "outcome": outcome_of(one.answer),
            **evidence_of(db, one.answer),
        }
        for one in answered
    ]
    return {(effect_id, number) for effect_id, number in _CLOSE.returned(db, rows)}


def _closing(each: StatementParts) -> Update:
    return (
        update(attempts)
        .where(
            attempts.c.effect_id == each["effect_id"],
            attempts.c.attempt_no == each["attempt_no"],
            attempts.c.ended_at.is_(None),
        )
        .values(
            ended_at=each.at,
            outcome=each["outcome"],
            response_code=each["response_code"],
            response_digest=each["response_digest"],
            error=each["error"],
        )
        .returning(attempts.c.effect_id, attempts.c.attempt_no)
    )


_CLOSE: Final = Each(
    _closing,
    effect_id=ID,
    attempt_no=NUMBER,
    outcome=TEXT,
    response_code=TEXT,
    response_digest=BYTES,
    error=PAYLOAD_TEXT,
)


class _Target(Struct, frozen=True, gc=False):
    """The next state of an effect, and what its row holds then."""

    to: EffectState
    first_unknown_attempt: int | None
    reason: str | None
    is_proven_unsent: bool
    """Proven unsent: the recipient cannot have seen the key in this attempt."""
    recipient_ref: str | None
    certainty: Certainty | None
    """Of a terminal state."""
    result: bytes | None


def _target(one: AnsweredAttempt) -> _Target:
    """What the table makes of an answer to the open attempt."""
    effect, contract, answer = one.effect, one.contract, one.answer
    first_unknown_attempt = doubt_after(effect.doubt, contract, answer, one.attempt_no)
    verdict = decide(
        happening_of(answer), situation_of(effect.doubt, contract, attempt_no=one.attempt_no)
    )
    assert verdict.kind is VerdictKind.MOVE, "every answer moves an open attempt"
    to = verdict.to
    if effect.has_late_success and to not in TERMINAL:
        # An earlier attempt's success came in while this one was open.
        to, first_unknown_attempt = late_target(LateMove.CONFIRM, to), None
    is_settled = to in TERMINAL
    return _Target(
        to=to,
        first_unknown_attempt=None if is_settled else first_unknown_attempt,
        reason=_reason(answer, to, first_unknown_attempt),
        is_proven_unsent=first_unknown_attempt is None
        and isinstance(answer, NotSent | NotExecuted),
        recipient_ref=answer.recipient_ref if isinstance(answer, Success | Accepted) else None,
        certainty=_certainty(effect, answer) if is_settled else None,
        result=answer.result
        if is_settled and isinstance(answer, Success | RejectedByRecipient)
        else None,
    )


def _move(db: AppConnection, answered: Sequence[AnsweredAttempt]) -> dict[UUID, EffectState]:
    """Write what the table says of answers to open attempts; left out: what has moved meanwhile."""
    targets = {one.effect.effect_id: _target(one) for one in answered}
    rows = [
        {
            "effect_id": one.effect.effect_id,
            "attempt_no": one.attempt_no,
            "has_late_success": one.effect.has_late_success,
            "to": target.to.value,
            "first_unknown_attempt": target.first_unknown_attempt,
            "reason": target.reason,
            "is_proven_unsent": target.is_proven_unsent,
            "recipient_ref": target.recipient_ref,
            "certainty": None if target.certainty is None else target.certainty.value,
            "result": target.result,
            "result_digest": None
            if target.result is None
            else db.context.content_digest(target.result),
        }
        for one, target in ((one, targets[one.effect.effect_id]) for one in answered)
    ]
    written = {effect_id for (effect_id,) in _MOVE.returned(db, rows)}
    moved = {effect_id: targets[effect_id].to for effect_id in targets if effect_id in written}
    settle.after_moves(
        db,
        [
            settle.Moved(
                one.effect, one.contract, moved[one.effect.effect_id], one.delays, one.answer
            )
            for one in answered
            if one.effect.effect_id in moved
        ],
    )
    return moved


def _moving(each: StatementParts) -> Update:
    is_settled = each["certainty"].is_not(None)
    return (
        update(effects)
        .where(
            effects.c.effect_id == each["effect_id"],
            effects.c.state == EffectState.SENDING.value,
            effects.c.attempt_no == each["attempt_no"],
            effects.c.has_late_success == each["has_late_success"],
        )
        .values(
            state=each["to"],
            first_unknown_attempt=each["first_unknown_attempt"],
            reason=each["reason"],
            key_known_since=case((each["is_proven_unsent"], None), else_=effects.c.key_known_since),
            recipient_ref=func.coalesce(each["recipient_ref"], effects.c.recipient_ref),
            certainty=func.coalesce(each["certainty"], effects.c.certainty),
            result=func.coalesce(each["result"], effects.c.result),
            result_digest=func.coalesce(each["result_digest"], effects.c.result_digest),
            settled_at=case((is_settled, each.at), else_=effects.c.settled_at),
            settled_ingest_us=case((is_settled, ingest_us()), else_=effects.c.settled_ingest_us),
        )
        .returning(effects.c.effect_id)
    )


_MOVE: Final = Each(
    _moving,
    effect_id=ID,
    attempt_no=NUMBER,
    has_late_success=FLAG,
    to=TEXT,
    first_unknown_attempt=NUMBER,
    reason=TEXT,
    is_proven_unsent=FLAG,
    recipient_ref=TEXT,
    certainty=TEXT,
    result=PAYLOAD,
    result_digest=BYTES,
)


def _certainty(effect: EffectView, answer: AttemptAnswer) -> Certainty:
    """A success is proof in itself; a no rests on what allowed this attempt as well."""
    if isinstance(answer, Success) or effect.certainty is None:
        return Certainty.PROVEN
    return weakest(Certainty.PROVEN, Certainty(effect.certainty))


def _reason(
    answer: AttemptAnswer, to: EffectState, first_unknown_attempt: int | None
) -> str | None:
    if to is not EffectState.UNKNOWN:
        return None
    reason = reason_of(answer)
    if reason is not None:
        return reason.value
    return EffectReason.NO_RESPONSE.value if first_unknown_attempt is not None else None
