"""The effect state machine.

Every move of an effect, by whatever agent, is looked up here and then written as one guarded update.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, StrEnum
from types import MappingProxyType
from typing import Final, NamedTuple

from msgspec import Struct

from landed.effects.contracts import Ambiguity, Contract, resend_margin_s, resend_until_us
from landed.effects.models import (
    TERMINAL,
    Abandoned,
    Accepted,
    Ambiguous,
    AttemptOutcome,
    Certainty,
    EffectReason,
    EffectState,
    Fenced,
    Finality,
    InFlight,
    KeyConflict,
    NotExecuted,
    NotSent,
    RejectedByRecipient,
    Success,
)

# --- Versions within an order key: which decision is the newer one.
#
# What is compared here saves calls. The order itself is kept by the recipient's fence or seal:
# no local lock or queue can keep it there.


class OrderPolicy(StrEnum):
    STRICT = "strict"
    """A newer effect waits until the older one is terminal."""
    LATEST_WINS = "latest_wins"
    """A newer one need not wait; older ones never begun are superseded. Needs a fence."""


class FreeVersion(NamedTuple):
    """The version may be recorded."""

    is_behind_head: bool
    """An old decision. Recorded all the same, and still goes through the recipient's control."""


class SameVersion(NamedTuple):
    """Another effect has this version already: nothing may be written."""


def classify_version(
    version: int, *, head_version: int | None, is_version_taken: bool
) -> FreeVersion | SameVersion:
    """Say what a version means within its order key."""
    if is_version_taken:
        return SameVersion()
    return FreeVersion(is_behind_head=head_version is not None and version <= head_version)


class FenceVerdict(StrEnum):
    TAKE = "take"
    """Higher than anything taken, or the same version under the same key."""
    REFUSE = "refuse"


def compare_fence(
    version: int, key: str, *, taken_version: int | None, taken_key: str | None
) -> FenceVerdict:
    """Compare at the recipient: refuse older, refuse equal from another key."""
    if taken_version is None or version > taken_version:
        return FenceVerdict.TAKE
    if version == taken_version and key == taken_key:
        return FenceVerdict.TAKE
    return FenceVerdict.REFUSE


# --- The states an effect passes through, as a table. No transition exists outside it.


class Trigger(Enum):
    """What may happen to an effect: the rows of the table."""

    REQUESTED_AGAIN = "requested_again"
    REQUESTED_OTHERWISE = "requested_otherwise"
    BEGIN = "begin"
    NOT_SENT = "not_sent"
    SUCCESS = "success"
    ACCEPTED = "accepted"
    REJECTED = "rejected"
    FENCED = "fenced"
    NOT_EXECUTED = "not_executed"
    AMBIGUOUS = "ambiguous"
    IN_FLIGHT = "in_flight"
    KEY_CONFLICT = "key_conflict"
    ABANDONED = "abandoned"
    PRESENT = "present"
    IN_PROGRESS = "in_progress"
    ABSENT = "absent"
    ABSENT_FINAL = "absent_final"
    ABSENT_FENCED = "absent_fenced"
    TOMBSTONED = "tombstoned"
    ALREADY_COMPLETED = "already_completed"
    RESEND_OVER = "resend_over"
    RETRIES_EXHAUSTED = "non_acts_spent"
    LOOKUPS_EXHAUSTED = "questions_spent"
    REQUEUE = "requeue"
    CANCEL = "cancel"
    DECIDED_SUCCEEDED = "decided_succeeded"
    DECIDED_ABSENT = "decided_absent"
    GIVEN_UP = "given_up"
    EXPIRED = "expired"
    SUPERSEDED = "superseded"
    ERASE = "erase"


class TransitionKind(Enum):
    MOVE = "move"
    STAY = "stay"
    """Allowed; the state stays."""
    REFUSE = "refuse"
    """Not allowed; nothing is written."""
    LATE = "late"
    """An answer to an attempt that is no longer open: recorded, then ``late`` decides."""
    VOID = "void"
    """Cannot arise. Treated as REFUSE and counted as a broken invariant."""


@dataclass(frozen=True, slots=True)
class Transition:
    """What the table says. ``to`` is the next state, the present one unless ``kind`` is MOVE."""

    kind: TransitionKind
    to: EffectState


class EffectSituation(Struct, frozen=True, kw_only=True):
    """What the table needs to know of an effect besides what happened."""

    state: EffectState
    has_unknown_attempt: bool
    """An attempt *before* the one that is answered now is unsettled."""
    may_resend: bool = False
    """The contract allows a same-key resend and its time is not over, or absence is final."""
    is_response_final_for_all: bool = False
    """The contract's same-key promise makes a definite answer speak for earlier attempts."""
    is_key_consulted_first: bool = False
    """The recipient looks for the key before it compares the fence."""
    is_cancelling: bool = False
    """A seal was asked for to cancel, not to clear the order."""


# Columns in the order of _COLUMNS. A cell is a state, `=` stay, `x` refuse, `late`, `.` void, or
# `state?condition:otherwise`, where a condition is a field of EffectSituation or `sure` (not in doubt).
_COLUMNS: Final = ("pending", "retry", "sending", "accepted", "unknown", "parked", "terminal")
TABLE: Final = MappingProxyType(
    {
        Trigger.REQUESTED_AGAIN: "= = = = = = =",
        Trigger.REQUESTED_OTHERWISE: "x x x x x x x",
        Trigger.BEGIN: "sending sending x x sending?may_resend:x x x",
        Trigger.NOT_SENT: ". late retry?sure:unknown late late late late",
        Trigger.SUCCESS: ". late confirmed confirmed confirmed confirmed late",
        Trigger.ACCEPTED: ". late accepted = accepted accepted late",
        Trigger.REJECTED: ". late rejected?speaks:unknown rejected rejected?speaks:= late late",
        Trigger.FENCED: ". late fenced?key_first:unknown fenced?key_first:= fenced?key_first:= late late",
        Trigger.NOT_EXECUTED: ". late retry?sure:unknown late late late late",
        Trigger.AMBIGUOUS: ". late unknown late = late late",
        Trigger.IN_FLIGHT: ". late unknown late = late late",
        Trigger.KEY_CONFLICT: ". late unknown late = late late",
        Trigger.ABANDONED: "x x unknown x x x x",
        Trigger.PRESENT: "x x x confirmed confirmed confirmed late",
        Trigger.IN_PROGRESS: "x x x = = x x",
        Trigger.ABSENT: "x x x = = x x",
        Trigger.ABSENT_FINAL: "x x x = retry x x",
        Trigger.ABSENT_FENCED: "x x x x fenced fenced x",
        Trigger.TOMBSTONED: (
            "cancelled?cancelling:fenced cancelled?cancelling:fenced x x"
            " cancelled?cancelling:fenced cancelled?cancelling:fenced ="
        ),
        Trigger.ALREADY_COMPLETED: "x x x confirmed confirmed confirmed late",
        Trigger.RESEND_OVER: "x x x x = x x",
        Trigger.RETRIES_EXHAUSTED: "x parked x x x x x",
        Trigger.LOOKUPS_EXHAUSTED: "x x x = = x x",
        Trigger.REQUEUE: "x x x x x retry x",
        Trigger.CANCEL: "cancelled cancelled = x x cancelled x",
        Trigger.DECIDED_SUCCEEDED: "x x x confirmed confirmed confirmed x",
        Trigger.DECIDED_ABSENT: "x x x parked parked x x",
        Trigger.GIVEN_UP: "x x x cancelled cancelled x x",
        Trigger.EXPIRED: "cancelled cancelled = = = cancelled =",
        Trigger.SUPERSEDED: "cancelled cancelled = = = cancelled =",
        Trigger.ERASE: "x x x x x x =",
    }
)


def decide(trigger: Trigger, situation: EffectSituation) -> Transition:
    """Look up what a happening makes of an effect. Pure; the caller writes it, guarded.

    Returns:
        A verdict whose ``to`` is never a terminal state while the effect is in doubt, unless the
        happening is the evidence that settles the doubt.
    """
    column = "terminal" if situation.state in TERMINAL else situation.state.value
    cell = TABLE[trigger].split()[_COLUMNS.index(column)]
    if "?" in cell:
        then, _, rest = cell.partition("?")
        condition, _, otherwise = rest.partition(":")
        cell = then if _holds(condition, situation) else otherwise
    match cell:
        case "=":
            return Transition(TransitionKind.STAY, situation.state)
        case "x":
            return Transition(TransitionKind.REFUSE, situation.state)
        case "late":
            return Transition(TransitionKind.LATE, situation.state)
        case ".":
            return Transition(TransitionKind.VOID, situation.state)
        case _:
            return Transition(TransitionKind.MOVE, EffectState(cell))


def _holds(condition: str, situation: EffectSituation) -> bool:
    match condition:
        case "sure":
            return not situation.has_unknown_attempt
        case "speaks":
            return not situation.has_unknown_attempt or situation.is_response_final_for_all
        case "key_first":
            return not situation.has_unknown_attempt or situation.is_key_consulted_first
        case "may_resend":
            return situation.may_resend
        case "cancelling":
            return situation.is_cancelling
        case _:
            raise AssertionError(f"the table names an unknown condition: {condition}")


class LateMove(Enum):
    """What a late answer does, once it is recorded on its attempt."""

    RECORD = "record"
    """Nothing more."""
    CONFIRM = "confirm"
    """The effect acted: confirm it from the late answer."""
    NOTE_SUCCESS = "note_success"
    """A newer attempt is open; its end takes the success into account."""
    CONTRADICT = "contradict"
    """It acted although a terminal state says otherwise: review, alert, state unchanged."""


def late(
    trigger: Trigger, state: EffectState, *, is_newest: bool, is_same_result: bool
) -> LateMove:
    """Say what an answer to a closed attempt does.

    Args:
        happening: what the late answer would have been in time.
        state: of the effect, now.
        is_newest: the attempt answered is the newest one.
        is_same_result: of a confirmed effect: the late result equals the one on record, or the
            contract does not promise that repeats are equal.
    """
    if trigger not in (Trigger.SUCCESS, Trigger.PRESENT, Trigger.ALREADY_COMPLETED):
        return LateMove.RECORD
    match state:
        case EffectState.SENDING:
            return LateMove.RECORD if is_newest else LateMove.NOTE_SUCCESS
        case (
            EffectState.RETRY
            | EffectState.UNKNOWN
            | EffectState.ACCEPTED
            | EffectState.PARKED
            | EffectState.PENDING
        ):
            return LateMove.CONFIRM
        case EffectState.CONFIRMED:
            return LateMove.RECORD if is_same_result else LateMove.CONTRADICT
        case EffectState.REJECTED | EffectState.FENCED | EffectState.CANCELLED:
            return LateMove.CONTRADICT


def late_target(step: LateMove, state: EffectState) -> EffectState:
    """The state that a late answer leads to: confirmed, or the present one."""
    return EffectState.CONFIRMED if step is LateMove.CONFIRM else state


# --- What the table of moves asks besides the state: doubt, and what a contract allows.


class AttemptHistory(Struct, frozen=True, kw_only=True):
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
    history: AttemptHistory,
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
    earlier = history.first_unknown_attempt is not None and (
        attempt_no is None or history.first_unknown_attempt < attempt_no
    )
    return EffectSituation(
        state=history.state,
        has_unknown_attempt=earlier,
        may_resend=now_us is not None and may_resend(history, contract, now_us=now_us),
        is_response_final_for_all=contract.is_response_final_for_all,
        is_key_consulted_first=contract.fence is not None and contract.fence.is_key_consulted_first,
        is_cancelling=is_cancelling,
    )


def may_resend(history: AttemptHistory, contract: Contract, *, now_us: int) -> bool:
    """Say whether an effect in doubt may be sent again under its own key.

    Never under another one: there is no such path.
    """
    if history.is_absence_final:
        return True
    if history.is_halted:
        return False
    if contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED:
        return True
    until = resend_limit_us(history, contract)
    return contract.is_same_key_safe and (until is None or now_us < until)


def resend_limit_us(history: AttemptHistory, contract: Contract) -> int | None:
    """The last moment at which a resend in doubt may begin; None: no bound is known to apply.

    A recipient whose memory is of unknown length is believed for as long as one series of attempts
    may last, and not longer.
    """
    if history.key_known_since_us is None or contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED:
        # Where repeats do no harm, the recipient need not remember the key.
        return None
    retention_s = contract.key.retention_s if contract.key is not None else None
    if retention_s is None:
        return history.key_known_since_us + _us(contract.retry_window_s)
    return resend_until_us(
        history.key_known_since_us, _us(retention_s), _us(resend_margin_s(contract))
    )


def can_resolve_automatically(
    contract: Contract, effect_type: str, *, is_halted: bool = False
) -> bool:
    """Say whether anything but a person may end a doubt: the same key again, a look-up, an event."""
    may_retry = contract.is_same_key_safe or contract.ambiguity is Ambiguity.DUPLICATES_TOLERATED
    return (
        (may_retry and not is_halted)
        or contract.lookup is not None
        or bool(contract.evidence_of(effect_type))
    )


def trigger_of(outcome: AttemptOutcome) -> Trigger:
    """The row of the table that an answer to an attempt belongs to."""
    match outcome:
        case Success():
            return Trigger.SUCCESS
        case Accepted():
            return Trigger.ACCEPTED
        case RejectedByRecipient():
            return Trigger.REJECTED
        case Fenced():
            return Trigger.FENCED
        case NotExecuted():
            return Trigger.NOT_EXECUTED
        case NotSent():
            return Trigger.NOT_SENT
        case InFlight():
            return Trigger.IN_FLIGHT
        case KeyConflict():
            return Trigger.KEY_CONFLICT
        case Ambiguous():
            return Trigger.AMBIGUOUS
        case Abandoned():
            return Trigger.ABANDONED


def is_unknown_outcome(outcome: AttemptOutcome) -> bool:
    """An answer that leaves open whether the attempt acted."""
    return isinstance(outcome, Ambiguous | InFlight | KeyConflict | Abandoned)


def first_unknown_after(
    history: AttemptHistory, contract: Contract, outcome: AttemptOutcome, attempt_no: int
) -> int | None:
    """The lowest unsettled attempt once this answer is in."""
    if is_unknown_outcome(outcome):
        return (
            attempt_no
            if history.first_unknown_attempt is None
            else min(history.first_unknown_attempt, attempt_no)
        )
    earlier = (
        history.first_unknown_attempt is not None and history.first_unknown_attempt < attempt_no
    )
    if not earlier:
        return None
    match outcome:
        case Success() | Accepted():
            return None
        case RejectedByRecipient():
            return None if contract.is_response_final_for_all else history.first_unknown_attempt
        case Fenced():
            first = contract.fence is not None and contract.fence.is_key_consulted_first
            return None if first else history.first_unknown_attempt
        case _:
            return history.first_unknown_attempt


def reason_of(outcome: AttemptOutcome) -> EffectReason | None:
    """Why the effect is unknown after this answer."""
    match outcome:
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


# --- When an absence can be believed for good. Elapsed time alone is never a reason.


def final_absence(
    contract: Contract,
    *,
    checked_us: int,
    last_send_deadline_us: int | None,
    newer_confirmed_us: int | None,
) -> Finality:
    """Say why an absence found now would be final; NONE if it is not.

    Behind a fence nothing older acts once a newer version is confirmed. For the rest, the
    clock starts at the last *possible* send, the deadline of the last attempt, whatever became of its
    worker. An eventual look-up shows what was done only its lag later, so the lag comes on
    top of the last moment at which the effect may have acted, whatever bounds that moment.

    Args:
        contract: the one the effect is bound to.
        asked_us: the database's time when the question was asked, not when it was answered.
        last_send_deadline_us: until when the last attempt may have been sent; None: none was begun.
        newer_confirmed_us: since when a newer version of its order key is confirmed at this recipient,
            by the database's time; None: none is.
    """
    lookup = contract.lookup
    if lookup is None or lookup.lag_s is None:
        return Finality.NONE
    shown_us = checked_us - _us(lookup.lag_s)
    if (
        contract.fence is not None
        and newer_confirmed_us is not None
        and shown_us >= newer_confirmed_us
    ):
        return Finality.FENCE
    if last_send_deadline_us is None:
        return Finality.NONE
    if lookup.absence is Finality.EXPIRY and contract.expiry is not None:
        # The request carries its deadline as its expiry, and the recipient enforces it.
        if shown_us >= last_send_deadline_us + _us(contract.expiry.tolerance_s):
            return Finality.EXPIRY
    elif (
        lookup.absence is Finality.QUIESCENCE
        and lookup.quiescence_s is not None
        and shown_us >= last_send_deadline_us + _us(lookup.quiescence_s)
    ):
        return Finality.QUIESCENCE
    return Finality.NONE


def certainty_of(finality: Finality, *, so_far: Certainty | None) -> Certainty:
    """How sure a state is that rests on this absence, and on what came before."""
    rests = Certainty.CONTRACTUAL if finality is Finality.QUIESCENCE else Certainty.PROVEN
    return weakest(rests, so_far)
