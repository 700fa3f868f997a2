"""The effect state machine, and the rules for ordering, retries and final absence.

These functions do no I/O. Every state change is looked up in ``TABLE``, and the caller writes it
with one conditional update.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from enum import Enum, StrEnum
from types import MappingProxyType
from typing import Final

from msgspec import Struct

from landed._internal.durations import to_seconds
from landed.effects.rules.contracts import Contract, resend_margin_s, resend_until_us
from landed.effects.rules.states import (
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
    RejectedByApi,
    Success,
)

# --- Versions within an order key
#
# These comparisons only avoid needless calls. No local lock or queue can guarantee the order at the
# API. That takes a fence or a tombstone.


class OrderPolicy(StrEnum):
    """Whether an effect waits for older ones with the same ``order_by`` value, or replaces them."""

    STRICT = "strict"
    """A newer effect waits until the older one is terminal."""
    LATEST_WINS = "latest_wins"
    """A newer effect does not wait, and supersedes older ones that never started.

    Requires a fence.
    """


# --- The transition table


class EffectTrigger(Enum):
    """An event that can change an effect's state, such as a successful response or a timeout."""

    REQUESTED_AGAIN = "requested_again"
    REQUESTED_WITH_OTHER_PAYLOAD = "requested_with_other_payload"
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
    RESEND_WINDOW_ENDED = "resend_window_ended"
    RETRIES_EXHAUSTED = "retries_exhausted"
    LOOKUPS_EXHAUSTED = "lookups_exhausted"
    REQUEUE = "requeue"
    CANCEL = "cancel"
    DECIDED_SUCCEEDED = "decided_succeeded"
    DECIDED_ABSENT = "decided_absent"
    GIVEN_UP = "given_up"
    EXPIRED = "expired"
    SUPERSEDED = "superseded"
    ERASE = "erase"
    RESTORED = "restored"


class TransitionKind(Enum):
    """How the effect state machine responds to an event, such as by changing state or rejecting it."""

    MOVE = "move"
    STAY = "stay"
    """The trigger is allowed, and the state is unchanged."""
    REJECT = "reject"
    """The trigger is not allowed, and nothing is written."""
    LATE = "late"
    """The attempt is already closed. Its outcome is stored, and ``decide_late`` determines the effect."""
    VOID = "void"
    """The combination cannot occur. It is handled like ``REJECT``."""


@dataclass(frozen=True, slots=True)
class EffectTransition:
    """The result of applying an event to the effect state machine, including the next state.

    ``to`` is the current state unless ``kind`` is ``MOVE``.
    """

    kind: TransitionKind
    to: EffectState


class EffectSituation(Struct, frozen=True, kw_only=True):
    """An effect's state, and the conditions that determine its next state transition."""

    state: EffectState
    has_unknown_attempt: bool
    """Whether an attempt before the current one has an unknown outcome."""
    may_resend: bool = False
    """Whether the contract still allows a retry with the same key, or the absence is final."""
    is_response_final_for_all: bool = False
    """Whether the contract guarantees that a definite response also covers earlier attempts."""
    is_key_consulted_first: bool = False
    """Whether the API checks the idempotency key before the fence."""
    is_cancelling: bool = False
    """Whether the tombstone was requested to cancel the effect, not to unblock a newer one."""


# The columns follow _COLUMNS. A cell is a state, `=` (stay), `x` (not allowed), `late`, `.` (cannot
# occur), or `state?condition:otherwise`. For example, `sending?may_resend:x` means "move to sending if
# may_resend holds, and otherwise reject the trigger". `_is_condition_met` defines the conditions.
_COLUMNS: Final = ("pending", "retry", "sending", "accepted", "unknown", "parked", "terminal")
TABLE: Final = MappingProxyType(
    {
        EffectTrigger.REQUESTED_AGAIN: "= = = = = = =",
        EffectTrigger.REQUESTED_WITH_OTHER_PAYLOAD: "x x x x x x x",
        EffectTrigger.BEGIN: "sending sending x x sending?may_resend:x x x",
        EffectTrigger.NOT_SENT: ". late retry?no_unknown_attempt:unknown late late late late",
        EffectTrigger.SUCCESS: ". late confirmed confirmed confirmed confirmed late",
        EffectTrigger.ACCEPTED: ". late accepted = accepted accepted late",
        EffectTrigger.REJECTED: (
            ". late rejected?covers_all_attempts:unknown rejected"
            " rejected?covers_all_attempts:= late late"
        ),
        EffectTrigger.FENCED: ". late fenced?key_first:unknown fenced?key_first:= fenced?key_first:= late late",
        EffectTrigger.NOT_EXECUTED: ". late retry?no_unknown_attempt:unknown late late late late",
        EffectTrigger.AMBIGUOUS: ". late unknown late = late late",
        EffectTrigger.IN_FLIGHT: ". late unknown late = late late",
        EffectTrigger.KEY_CONFLICT: ". late unknown late = late late",
        EffectTrigger.ABANDONED: "x x unknown x x x x",
        EffectTrigger.PRESENT: "x x x confirmed confirmed confirmed late",
        EffectTrigger.IN_PROGRESS: "x x x = = x x",
        EffectTrigger.ABSENT: "x x x = = x x",
        EffectTrigger.ABSENT_FINAL: "x x x = retry x x",
        EffectTrigger.ABSENT_FENCED: "x x x x fenced fenced x",
        EffectTrigger.TOMBSTONED: (
            "cancelled?cancelling:fenced cancelled?cancelling:fenced x x"
            " cancelled?cancelling:fenced cancelled?cancelling:fenced ="
        ),
        EffectTrigger.ALREADY_COMPLETED: "x x x confirmed confirmed confirmed late",
        EffectTrigger.RESEND_WINDOW_ENDED: "x x x x = x x",
        EffectTrigger.RETRIES_EXHAUSTED: "x parked x x x x x",
        EffectTrigger.LOOKUPS_EXHAUSTED: "x x x = = x x",
        EffectTrigger.REQUEUE: "x x x x x retry x",
        EffectTrigger.CANCEL: "cancelled cancelled = x x cancelled x",
        EffectTrigger.DECIDED_SUCCEEDED: "x x x confirmed confirmed confirmed x",
        EffectTrigger.DECIDED_ABSENT: "x x x parked parked x x",
        EffectTrigger.GIVEN_UP: "x x x cancelled cancelled x x",
        EffectTrigger.EXPIRED: "cancelled cancelled = = = cancelled =",
        EffectTrigger.SUPERSEDED: "cancelled cancelled = = = cancelled =",
        EffectTrigger.ERASE: "x x x x x x =",
        EffectTrigger.RESTORED: "unknown unknown unknown = unknown unknown =",
    }
)


def decide(trigger: EffectTrigger, situation: EffectSituation) -> EffectTransition:
    """Look up an effect's next state, given an event such as a successful response.

    Nothing is written. An effect with an unknown outcome finishes only through evidence, through
    an operator's decision, or by being given up.
    """
    column = "terminal" if situation.state in TERMINAL else situation.state.value
    cell = TABLE[trigger].split()[_COLUMNS.index(column)]
    if "?" in cell:
        then, _, rest = cell.partition("?")
        condition, _, otherwise = rest.partition(":")
        cell = then if _is_condition_met(condition, situation) else otherwise
    match cell:
        case "=":
            return EffectTransition(TransitionKind.STAY, situation.state)
        case "x":
            return EffectTransition(TransitionKind.REJECT, situation.state)
        case "late":
            return EffectTransition(TransitionKind.LATE, situation.state)
        case ".":
            return EffectTransition(TransitionKind.VOID, situation.state)
        case _:
            return EffectTransition(TransitionKind.MOVE, EffectState(cell))


def _is_condition_met(condition: str, situation: EffectSituation) -> bool:
    match condition:
        case "no_unknown_attempt":
            return not situation.has_unknown_attempt
        case "covers_all_attempts":
            return not situation.has_unknown_attempt or situation.is_response_final_for_all
        case "key_first":
            return not situation.has_unknown_attempt or situation.is_key_consulted_first
        case "may_resend":
            return situation.may_resend
        case "cancelling":
            return situation.is_cancelling
        case _:
            raise AssertionError(
                f"The state transition table has an unknown condition: {condition}."
            )


class LateMove(Enum):
    """The action to take when a response arrives after its attempt was marked as ended."""

    RECORD = "record"
    """Only store the outcome."""
    CONFIRM = "confirm"
    """The effect was executed, so confirm it."""
    NOTE_SUCCESS = "note_success"
    """A newer attempt is open.

    Record the success, and confirm the effect when that attempt ends.
    """
    CONTRADICT = "contradict"
    """The success contradicts a terminal state. Open an incident, and leave the state unchanged."""


def decide_late(
    trigger: EffectTrigger, state: EffectState, *, is_newest: bool, is_same_result: bool
) -> LateMove:
    """Decide what to do with an outcome that arrives after its attempt was marked as ended.

    A success normally confirms the effect, or opens an incident if it contradicts a final state.
    Any other outcome is only stored.

    Args:
        trigger: The trigger that the outcome would have been if it had arrived in time.
        state: The effect's current state.
        is_newest: Whether the outcome belongs to the latest attempt.
        is_same_result: For a confirmed effect, whether the late result equals the stored one. Also
            true if the contract does not guarantee equal results.
    """
    if trigger not in (
        EffectTrigger.SUCCESS,
        EffectTrigger.PRESENT,
        EffectTrigger.ALREADY_COMPLETED,
    ):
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
    """Return an effect's next state after a late response, such as one after a timeout.

    Return ``CONFIRMED`` if ``step`` is ``LateMove.CONFIRM``. Otherwise return ``state`` unchanged.
    """
    return EffectState.CONFIRMED if step is LateMove.CONFIRM else state


# --- Unknown outcomes and retries


class AttemptHistory(Struct, frozen=True, kw_only=True):
    """A summary of an effect's attempts. Times are microseconds since the Unix epoch."""

    state: EffectState
    attempt_no: int
    """The number of attempts that were started."""
    first_unknown_attempt: int | None
    """The number of the earliest attempt whose outcome is still unknown."""
    key_known_since_us: int | None
    """The start of the earliest attempt that may have delivered the key to the API."""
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
    """Return the facts that the state machine needs to choose an effect's next state.

    Args:
        history: The effect's attempts so far.
        contract: The guarantees that were declared for the API when the effect was enqueued.
        attempt_no: The number of the attempt whose outcome is being applied, if any.
        now_us: The database time, in microseconds since the Unix epoch. If omitted, an effect with
            an unknown outcome may not be retried.
        is_cancelling: Whether the API was asked to block the effect in order to cancel it.
    """
    has_earlier_unknown = history.first_unknown_attempt is not None and (
        attempt_no is None or history.first_unknown_attempt < attempt_no
    )
    return EffectSituation(
        state=history.state,
        has_unknown_attempt=has_earlier_unknown,
        may_resend=now_us is not None and may_resend(history, contract, now_us=now_us),
        is_response_final_for_all=contract.is_response_final_for_all,
        is_key_consulted_first=contract.fence is not None and contract.fence.is_key_consulted_first,
        is_cancelling=is_cancelling,
    )


def may_resend(history: AttemptHistory, contract: Contract, *, now_us: int) -> bool:
    """Return whether an effect with an unknown outcome may be retried with its idempotency key."""
    if history.is_absence_final:
        return True
    if history.is_halted:
        return False
    if contract.ambiguity == "duplicates_tolerated":
        return True
    limit_us = resend_limit_us(history, contract)
    return contract.is_same_key_safe and (limit_us is None or now_us < limit_us)


def resend_limit_us(history: AttemptHistory, contract: Contract) -> int | None:
    """Return the latest safe time to retry an effect, in microseconds since the Unix epoch.

    After that time, the API may have forgotten the effect's idempotency key. If the API's
    retention period for keys is not known, ``contract.retry_window`` is used instead. Return
    ``None`` if there is no limit, because no request can have reached the API or duplicates
    are tolerated.
    """
    is_harmless = contract.ambiguity == "duplicates_tolerated"
    return None if is_harmless else _key_limit_us(history, contract)


def may_have_forgotten_key(history: AttemptHistory, contract: Contract, *, at_us: int) -> bool:
    """Return whether an attempt that starts at ``at_us`` may look like a new request to the provider.

    Its response then says nothing about the earlier attempts.
    """
    limit_us = _key_limit_us(history, contract)
    return limit_us is not None and (at_us >= limit_us or not contract.is_same_key_safe)


def _key_limit_us(history: AttemptHistory, contract: Contract) -> int | None:
    if history.key_known_since_us is None:
        return None
    retention = contract.key.retention if contract.key is not None else None
    if retention is None:
        return history.key_known_since_us + _us(contract.retry_window)
    return resend_until_us(
        history.key_known_since_us, _us(retention), _us(resend_margin_s(contract))
    )


def trigger_of(outcome: AttemptOutcome) -> EffectTrigger:
    """Return the state machine event that corresponds to an attempt's outcome."""
    match outcome:
        case Success():
            return EffectTrigger.SUCCESS
        case Accepted():
            return EffectTrigger.ACCEPTED
        case RejectedByApi():
            return EffectTrigger.REJECTED
        case Fenced():
            return EffectTrigger.FENCED
        case NotExecuted():
            return EffectTrigger.NOT_EXECUTED
        case NotSent():
            return EffectTrigger.NOT_SENT
        case InFlight():
            return EffectTrigger.IN_FLIGHT
        case KeyConflict():
            return EffectTrigger.KEY_CONFLICT
        case Ambiguous():
            return EffectTrigger.AMBIGUOUS
        case Abandoned():
            return EffectTrigger.ABANDONED


def is_unknown_outcome(outcome: AttemptOutcome) -> bool:
    """Return whether an attempt with this outcome may or may not have been executed."""
    return isinstance(outcome, Ambiguous | InFlight | KeyConflict | Abandoned)


def first_unknown_after(
    history: AttemptHistory, contract: Contract, outcome: AttemptOutcome, attempt_no: int
) -> int | None:
    """Return the number of an effect's earliest attempt whose outcome is still unknown.

    The result takes into account that attempt ``attempt_no`` just ended with ``outcome``. Return
    ``None`` if no unknown outcome remains, as after a success.
    """
    if is_unknown_outcome(outcome):
        if history.first_unknown_attempt is None:
            return attempt_no
        return min(history.first_unknown_attempt, attempt_no)
    has_earlier_unknown = (
        history.first_unknown_attempt is not None and history.first_unknown_attempt < attempt_no
    )
    if not has_earlier_unknown:
        return None
    match outcome:
        case Success() | Accepted():
            return None
        case RejectedByApi():
            return None if contract.is_response_final_for_all else history.first_unknown_attempt
        case Fenced():
            is_key_consulted_first = (
                contract.fence is not None and contract.fence.is_key_consulted_first
            )
            return None if is_key_consulted_first else history.first_unknown_attempt
        case _:
            return history.first_unknown_attempt


def reason_of(outcome: AttemptOutcome) -> EffectReason | None:
    """Return the reason to store for an unknown outcome, or ``None`` for a known one."""
    match outcome:
        case Ambiguous(is_own_error=True):
            return EffectReason.OWN_ERROR
        case Ambiguous(code=code, halt=halt):
            return halt or (EffectReason.AMBIGUOUS_RESPONSE if code else EffectReason.INCONCLUSIVE)
        case InFlight():
            return EffectReason.IN_FLIGHT
        case KeyConflict():
            return EffectReason.KEY_CONFLICT
        case Abandoned():
            return EffectReason.ABANDONED
        case _:
            return None


def weakest(*certainties: Certainty | None) -> Certainty:
    """Return the least reliable of the given ``Certainty`` values, ignoring ``None``.

    From most to least reliable, they are ``PROVEN``, ``CONTRACTUAL`` (assumed from the API's
    guarantees) and ``MANUAL`` (stated by an operator).
    """
    order = (Certainty.PROVEN, Certainty.CONTRACTUAL, Certainty.MANUAL)
    return max(
        (certainty for certainty in certainties if certainty is not None),
        key=order.index,
        default=Certainty.PROVEN,
    )


def _us(duration: timedelta | float) -> int:
    return int(to_seconds(duration) * 1_000_000)


# --- Final absence


def final_absence(
    contract: Contract,
    *,
    checked_us: int,
    last_send_deadline_us: int | None,
    newer_confirmed_us: int | None,
) -> Finality:
    """Decide whether an API's "not found" proves that an effect will never be executed.

    It is proof in two cases. Either the API rejects old versions and a newer version has
    succeeded, or the API's time limit for executing the last request has passed. In both cases
    the lookup must have started at least ``contract.lookup.lag`` seconds later.

    Return the reason, such as ``expiry``. Return ``none`` if a delayed request
    could still be executed.

    Args:
        contract: The API's declared guarantees.
        checked_us: The database time when the lookup started, not when it returned.
        last_send_deadline_us: The last attempt's send deadline, or ``None`` if none was started.
        newer_confirmed_us: The database time when a newer effect with the same ``order_by`` value
            succeeded at this API, or ``None``.
    """
    lookup = contract.lookup
    if lookup is None or lookup.lag is None:
        return "none"
    visible_until_us = checked_us - _us(lookup.lag)
    if (
        contract.fence is not None
        and newer_confirmed_us is not None
        and visible_until_us >= newer_confirmed_us
    ):
        return "fence"
    final_us = absence_final_us(contract, last_send_deadline_us)
    return lookup.absence if final_us is not None and checked_us >= final_us else "none"


def absence_final_us(contract: Contract, last_send_deadline_us: int | None) -> int | None:
    """Return the time from which a lookup's "not found" is final, or ``None`` if waiting proves nothing."""
    lookup = contract.lookup
    if lookup is None or lookup.lag is None or last_send_deadline_us is None:
        return None
    if lookup.absence == "expiry" and contract.expiry is not None:
        # The request carries its deadline as its expiry, and the API enforces it.
        return last_send_deadline_us + _us(contract.expiry.tolerance) + _us(lookup.lag)
    if lookup.absence == "quiescence" and lookup.quiescence is not None:
        return last_send_deadline_us + _us(lookup.quiescence) + _us(lookup.lag)
    return None


def certainty_of(finality: Finality, *, so_far: Certainty | None) -> Certainty:
    """Return how reliable an API's report is that it did not find an effect.

    The result is ``CONTRACTUAL`` if Landed only waited long enough to rule out a delayed request,
    and ``PROVEN`` otherwise. The result is never more reliable than ``so_far``, the certainty of
    earlier evidence.
    """
    certainty = Certainty.CONTRACTUAL if finality == "quiescence" else Certainty.PROVEN
    return weakest(certainty, so_far)
