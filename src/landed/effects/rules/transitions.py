"""The states an effect passes through, as a table. No transition exists outside it.

Every move of an effect, by whatever agent, is looked up here and then written as one guarded update.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from types import MappingProxyType
from typing import Final

from msgspec import Struct

from landed.effects.rules.states import TERMINAL, EffectState


class Happening(Enum):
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
    NON_ACTS_SPENT = "non_acts_spent"
    QUESTIONS_SPENT = "questions_spent"
    REQUEUE = "requeue"
    CANCEL = "cancel"
    DECIDED_SUCCEEDED = "decided_succeeded"
    DECIDED_ABSENT = "decided_absent"
    GIVEN_UP = "given_up"
    EXPIRED = "expired"
    SUPERSEDED = "superseded"
    ERASE = "erase"


class VerdictKind(Enum):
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
class Verdict:
    """What the table says. ``to`` is the next state, the present one unless ``kind`` is MOVE."""

    kind: VerdictKind
    to: EffectState


class EffectSituation(Struct, frozen=True, kw_only=True):
    """What the table needs to know of an effect besides what happened."""

    state: EffectState
    is_in_doubt: bool
    """An attempt *before* the one that is answered now is unsettled."""
    may_resend: bool = False
    """The contract allows a same-key resend and its time is not over, or absence is final."""
    answer_speaks_for_all: bool = False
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
        Happening.REQUESTED_AGAIN: "= = = = = = =",
        Happening.REQUESTED_OTHERWISE: "x x x x x x x",
        Happening.BEGIN: "sending sending x x sending?may_resend:x x x",
        Happening.NOT_SENT: ". late retry?sure:unknown late late late late",
        Happening.SUCCESS: ". late confirmed confirmed confirmed confirmed late",
        Happening.ACCEPTED: ". late accepted = accepted accepted late",
        Happening.REJECTED: ". late rejected?speaks:unknown rejected rejected?speaks:= late late",
        Happening.FENCED: ". late fenced?key_first:unknown fenced?key_first:= fenced?key_first:= late late",
        Happening.NOT_EXECUTED: ". late retry?sure:unknown late late late late",
        Happening.AMBIGUOUS: ". late unknown late = late late",
        Happening.IN_FLIGHT: ". late unknown late = late late",
        Happening.KEY_CONFLICT: ". late unknown late = late late",
        Happening.ABANDONED: "x x unknown x x x x",
        Happening.PRESENT: "x x x confirmed confirmed confirmed late",
        Happening.IN_PROGRESS: "x x x = = x x",
        Happening.ABSENT: "x x x = = x x",
        Happening.ABSENT_FINAL: "x x x = retry x x",
        Happening.ABSENT_FENCED: "x x x x fenced fenced x",
        Happening.TOMBSTONED: (
            "cancelled?cancelling:fenced cancelled?cancelling:fenced x x"
            " cancelled?cancelling:fenced cancelled?cancelling:fenced ="
        ),
        Happening.ALREADY_COMPLETED: "x x x confirmed confirmed confirmed late",
        Happening.RESEND_OVER: "x x x x = x x",
        Happening.NON_ACTS_SPENT: "x parked x x x x x",
        Happening.QUESTIONS_SPENT: "x x x = = x x",
        Happening.REQUEUE: "x x x x x retry x",
        Happening.CANCEL: "cancelled cancelled = x x cancelled x",
        Happening.DECIDED_SUCCEEDED: "x x x confirmed confirmed confirmed x",
        Happening.DECIDED_ABSENT: "x x x parked parked x x",
        Happening.GIVEN_UP: "x x x cancelled cancelled x x",
        Happening.EXPIRED: "cancelled cancelled = = = cancelled =",
        Happening.SUPERSEDED: "cancelled cancelled = = = cancelled =",
        Happening.ERASE: "x x x x x x =",
    }
)


def decide(happening: Happening, situation: EffectSituation) -> Verdict:
    """Look up what a happening makes of an effect. Pure; the caller writes it, guarded.

    Returns:
        A verdict whose ``to`` is never a terminal state while the effect is in doubt, unless the
        happening is the evidence that settles the doubt.
    """
    column = "terminal" if situation.state in TERMINAL else situation.state.value
    cell = TABLE[happening].split()[_COLUMNS.index(column)]
    if "?" in cell:
        then, _, rest = cell.partition("?")
        condition, _, otherwise = rest.partition(":")
        cell = then if _holds(condition, situation) else otherwise
    match cell:
        case "=":
            return Verdict(VerdictKind.STAY, situation.state)
        case "x":
            return Verdict(VerdictKind.REFUSE, situation.state)
        case "late":
            return Verdict(VerdictKind.LATE, situation.state)
        case ".":
            return Verdict(VerdictKind.VOID, situation.state)
        case _:
            return Verdict(VerdictKind.MOVE, EffectState(cell))


def _holds(condition: str, situation: EffectSituation) -> bool:
    match condition:
        case "sure":
            return not situation.is_in_doubt
        case "speaks":
            return not situation.is_in_doubt or situation.answer_speaks_for_all
        case "key_first":
            return not situation.is_in_doubt or situation.is_key_consulted_first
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
    happening: Happening, state: EffectState, *, is_newest: bool, is_same_result: bool
) -> LateMove:
    """Say what an answer to a closed attempt does.

    Args:
        happening: what the late answer would have been in time.
        state: of the effect, now.
        is_newest: the attempt answered is the newest one.
        is_same_result: of a confirmed effect: the late result equals the one on record, or the
            contract does not promise that repeats are equal.
    """
    if happening not in (Happening.SUCCESS, Happening.PRESENT, Happening.ALREADY_COMPLETED):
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
