"""What the table of moves asks besides the state: doubt, and what a contract allows."""

from __future__ import annotations

from msgspec import Struct

from landed.effects.rules.answers import (
    Abandoned,
    Accepted,
    Ambiguous,
    AttemptAnswer,
    Fenced,
    InFlight,
    KeyConflict,
    NotExecuted,
    NotSent,
    RejectedByRecipient,
    Success,
)
from landed.effects.rules.contract import Ambiguity, Contract, resend_margin_s
from landed.effects.rules.keys import resend_until_us
from landed.effects.rules.states import Certainty, EffectReason, EffectState
from landed.effects.rules.transitions import EffectSituation, Happening


class Doubt(Struct, frozen=True, kw_only=True):
    """The attempts of one effect, as far as its doubt goes. Times are microseconds since 1970."""

    state: EffectState
    attempt_no: int
    """Attempts begun."""
    first_unknown_attempt: int | None
    """The lowest attempt whose outcome is unsettled."""
    key_known_since_us: int | None
    """Begin of the earliest attempt not proven unsent: the recipient may know the key since."""
    is_absence_final: bool = False
    """A final absence was recorded after the last attempt."""
    is_halted: bool = False
    """The last attempt did something that the idempotency key does not cover."""


def situation_of(
    doubt: Doubt,
    contract: Contract,
    *,
    attempt_no: int | None = None,
    now_us: int | None = None,
    is_cancelling: bool = False,
) -> EffectSituation:
    """Say what the table needs to know.

    Args:
        doubt: of the effect, as it is now.
        contract: the one it is bound to.
        attempt_no: the attempt that is answered now; None where no attempt is.
        now_us: for a resend, the database's time; without it no resend is allowed.
        is_cancelling: a seal was asked for to cancel.
    """
    earlier = doubt.first_unknown_attempt is not None and (
        attempt_no is None or doubt.first_unknown_attempt < attempt_no
    )
    return EffectSituation(
        state=doubt.state,
        is_in_doubt=earlier,
        may_resend=now_us is not None and may_resend(doubt, contract, now_us=now_us),
        answer_speaks_for_all=contract.is_response_final_for_all,
        is_key_consulted_first=contract.fence is not None and contract.fence.is_key_consulted_first,
        is_cancelling=is_cancelling,
    )


def may_resend(doubt: Doubt, contract: Contract, *, now_us: int) -> bool:
    """Say whether an effect in doubt may be sent again under its own key.

    Never under another one: there is no such path.
    """
    if doubt.is_absence_final:
        return True
    if doubt.is_halted:
        return False
    if contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED:
        return True
    until = resend_limit_us(doubt, contract)
    return contract.is_same_key_safe and (until is None or now_us < until)


def resend_limit_us(doubt: Doubt, contract: Contract) -> int | None:
    """The last moment at which a resend in doubt may begin; None: no bound is known to apply.

    A recipient whose memory is of unknown length is believed for as long as one series of attempts
    may last, and not longer.
    """
    if doubt.key_known_since_us is None or contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED:
        # Where repeats do no harm, the recipient need not remember the key.
        return None
    retention_s = contract.key.retention_s if contract.key is not None else None
    if retention_s is None:
        return doubt.key_known_since_us + _us(contract.retry_window_s)
    return resend_until_us(
        doubt.key_known_since_us, _us(retention_s), _us(resend_margin_s(contract))
    )


def may_settle_itself(contract: Contract, effect_type: str, *, is_halted: bool = False) -> bool:
    """Say whether anything but a person may end a doubt: the same key again, a look-up, an event."""
    may_retry = contract.is_same_key_safe or contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED
    return (
        (may_retry and not is_halted)
        or contract.lookup is not None
        or bool(contract.evidence_of(effect_type))
    )


def happening_of(answer: AttemptAnswer) -> Happening:
    """The row of the table that an answer to an attempt belongs to."""
    match answer:
        case Success():
            return Happening.SUCCESS
        case Accepted():
            return Happening.ACCEPTED
        case RejectedByRecipient():
            return Happening.REJECTED
        case Fenced():
            return Happening.FENCED
        case NotExecuted():
            return Happening.NOT_EXECUTED
        case NotSent():
            return Happening.NOT_SENT
        case InFlight():
            return Happening.IN_FLIGHT
        case KeyConflict():
            return Happening.KEY_CONFLICT
        case Ambiguous():
            return Happening.AMBIGUOUS
        case Abandoned():
            return Happening.ABANDONED


def raises_doubt(answer: AttemptAnswer) -> bool:
    """An answer that leaves open whether the attempt acted."""
    return isinstance(answer, Ambiguous | InFlight | KeyConflict | Abandoned)


def doubt_after(
    doubt: Doubt, contract: Contract, answer: AttemptAnswer, attempt_no: int
) -> int | None:
    """The lowest unsettled attempt once this answer is in."""
    if raises_doubt(answer):
        return (
            attempt_no
            if doubt.first_unknown_attempt is None
            else min(doubt.first_unknown_attempt, attempt_no)
        )
    earlier = doubt.first_unknown_attempt is not None and doubt.first_unknown_attempt < attempt_no
    if not earlier:
        return None
    match answer:
        case Success() | Accepted():
            return None
        case RejectedByRecipient():
            return None if contract.is_response_final_for_all else doubt.first_unknown_attempt
        case Fenced():
            first = contract.fence is not None and contract.fence.is_key_consulted_first
            return None if first else doubt.first_unknown_attempt
        case _:
            return doubt.first_unknown_attempt


def reason_of(answer: AttemptAnswer) -> EffectReason | None:
    """Why the effect is unknown after this answer."""
    match answer:
        case Ambiguous(code=code, halt=halt):
            return halt or (EffectReason.AMBIGUOUS_RESPONSE if code else EffectReason.NO_RESPONSE)
        case InFlight():
            return EffectReason.IN_FLIGHT
        case KeyConflict():
            return EffectReason.KEY_CONFLICT
        case Abandoned():
            return EffectReason.ABANDONED
        case _:
            return None


def weakest(*certainties: Certainty | None) -> Certainty:
    """The weakest of the steps a terminal state rests on."""
    order = (Certainty.PROVEN, Certainty.CONTRACTUAL, Certainty.MANUAL)
    return max((c for c in certainties if c is not None), key=order.index, default=Certainty.PROVEN)


def _us(seconds: float) -> int:
    return int(seconds * 1_000_000)
