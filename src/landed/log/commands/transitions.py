"""The transition table of the safe write loop.

``SafeLoop`` only follows ``TRANSITIONS``. The functions here classify responses into step results.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from typing import Any, Final, NamedTuple

from landed.base.errors import LandedError, Outcome, RetryAction, StorageError
from landed.log.errors import (
    AggregateClosedError,
    AggregateMissingError,
    NotLeaderError,
    PoolUnavailableError,
    SequenceInFlightError,
    SequenceTakenError,
    VersionConflictError,
)
from landed.log.projections.base import View


class LoopStep(StrEnum):
    """A step in the state machine that executes a command."""

    ENTER = "enter"
    CATCH_UP = "catch up"
    """Fold the new events of every target, and search them for the request."""
    EVALUATE = "evaluate"
    """Determine whether attempts with an unknown outcome can still commit."""
    DECIDE = "decide"
    """Run the business rules."""
    SEND = "send"
    RECORD = "record"
    """Store the result and advance the projection atomically."""
    VERIFY = "verify"
    """Look up which event holds the contested client sequence."""
    RESOLVE = "resolve"
    """Find or rebuild the result of a committed request."""
    BACK_OFF = "back off"


class StepResult(StrEnum):
    """The result of one step of executing a command, which selects the next step."""

    WELL_FORMED = "well formed"
    MALFORMED = "malformed"
    HIT = "hit on every target"
    PARTIAL_HIT = "hit on some targets"
    OTHER_FINGERPRINT = "hit, other fingerprint"
    OTHER_WRITER = "hit, unknown client id"
    NO_HIT = "no hit"
    READ_FAILED = "read or projection failed"
    BROKEN = "closed, regressed, trimmed, undecodable or rejected"
    CLEAR = "nothing unknown"
    LIVE = "an attempt may still commit"
    DEAD = "no attempt can still commit"
    FINAL_CHECK = "no attempts remain"
    OWN_EVENT = "held by this request"
    OTHER_REQUEST = "held by another request"
    UNWRITTEN = "unwritten on every part"
    ACCEPTED = "accepted"
    REJECTED = "rejected"
    REJECTED_WHILE_UNKNOWN = "rejected, an attempt may still commit"
    COMMITTED = "committed"
    CONFLICT = "conflict"
    REGRESSED = "conflict, version below the expected one"
    UNKNOWN = "unknown"
    IN_FLIGHT = "in flight"
    TAKEN = "taken"
    NOT_SENT = "not sent"
    BUSY = "busy, or failed before accepting"
    MISSING = "missing or closed, for the first time"
    CLOSED = "missing or closed again"
    WRITE_REJECTED = "permanently rejected"
    OUT_OF_TIME = "deadline passed"
    RECORDED = "recorded, or the projection failed"
    WRONG_VERSION = "not at the next version"
    RESOLVED = "every result found or rebuilt"
    BEHIND = "not readable yet, or the projection failed"
    STALE = "failed on possibly stale states"


class NextSequence(StrEnum):
    """Whether the next write attempt uses a new client sequence number or repeats the last one.

    The log uses this number to detect duplicate writes, so repeating it makes a resend safe.
    """

    DERIVE = "derive"
    """Use the service's highest sequence after the next catch-up, plus one."""
    HOLD = "hold"
    """Reuse the sequence, because an attempt with it may have committed."""
    KEEP = "-"
    """Leave the current choice unchanged."""


class End(StrEnum):
    """A final state of the state machine that executes a command."""

    DONE = "Done"
    REJECTED = "CommandRejected"
    KEY_REUSED = "KeyReused"
    FAULT = "Fault"
    UNRESOLVED = "Unresolved, applied: unknown"
    UNRESOLVED_APPLIED = "Unresolved, applied: yes"
    CONFLICTED = "Conflicted"
    UNAVAILABLE = "Unavailable"
    GIVE_UP = "give up"
    """Unresolved, Conflicted or Unavailable, as chosen by ``choose_final_state``."""


class LoopTransition(NamedTuple):
    """One entry in the table that defines what a command does after each step.

    It names the next step or final state. It also specifies whether the next write gets a new
    client sequence number, which the log uses to detect duplicate writes.
    """

    sequence: NextSequence
    then: LoopStep | End
    back_to: LoopStep | None = None
    """The step that follows the backoff. None unless ``then`` is BACK_OFF."""
    otherwise: End | None = None
    """The terminal state if no attempts or no time remain for a backoff."""


def _back_off(
    sequence: NextSequence, *, back_to: LoopStep = LoopStep.CATCH_UP, otherwise: End = End.GIVE_UP
) -> LoopTransition:
    return LoopTransition(sequence, LoopStep.BACK_OFF, back_to, otherwise)


_KEEP = NextSequence.KEEP
_HOLD = NextSequence.HOLD
_DERIVE = NextSequence.DERIVE

TRANSITIONS: Final[dict[tuple[LoopStep, StepResult], LoopTransition]] = {
    (LoopStep.ENTER, StepResult.WELL_FORMED): LoopTransition(_DERIVE, LoopStep.CATCH_UP),
    (LoopStep.ENTER, StepResult.MALFORMED): LoopTransition(_KEEP, End.REJECTED),
    (LoopStep.ENTER, StepResult.OUT_OF_TIME): LoopTransition(_KEEP, End.UNAVAILABLE),
    # A hit takes precedence. The retry of a committed withdrawal that emptied the account must get
    # its original result instead of "insufficient funds".
    (LoopStep.CATCH_UP, StepResult.HIT): LoopTransition(_KEEP, End.DONE),
    (LoopStep.CATCH_UP, StepResult.PARTIAL_HIT): LoopTransition(_KEEP, LoopStep.RESOLVE),
    (LoopStep.CATCH_UP, StepResult.OTHER_FINGERPRINT): LoopTransition(_KEEP, End.KEY_REUSED),
    (LoopStep.CATCH_UP, StepResult.OTHER_WRITER): LoopTransition(_KEEP, End.UNRESOLVED),
    (LoopStep.CATCH_UP, StepResult.NO_HIT): LoopTransition(_KEEP, LoopStep.EVALUATE),
    (LoopStep.CATCH_UP, StepResult.READ_FAILED): _back_off(_KEEP),
    (LoopStep.CATCH_UP, StepResult.BROKEN): LoopTransition(_KEEP, End.FAULT),
    # Never derive a new sequence before the unknown attempts are evaluated.
    (LoopStep.EVALUATE, StepResult.CLEAR): LoopTransition(_KEEP, LoopStep.DECIDE),
    (LoopStep.EVALUATE, StepResult.LIVE): LoopTransition(_KEEP, LoopStep.DECIDE),
    (LoopStep.EVALUATE, StepResult.DEAD): LoopTransition(_DERIVE, LoopStep.DECIDE),
    (LoopStep.EVALUATE, StepResult.OWN_EVENT): LoopTransition(_KEEP, LoopStep.RESOLVE),
    (LoopStep.EVALUATE, StepResult.OTHER_FINGERPRINT): LoopTransition(_KEEP, End.KEY_REUSED),
    (LoopStep.EVALUATE, StepResult.UNWRITTEN): LoopTransition(_KEEP, End.UNRESOLVED),
    (LoopStep.EVALUATE, StepResult.READ_FAILED): _back_off(_KEEP),
    (LoopStep.EVALUATE, StepResult.BROKEN): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.EVALUATE, StepResult.FINAL_CHECK): LoopTransition(_KEEP, End.GIVE_UP),
    (LoopStep.DECIDE, StepResult.ACCEPTED): LoopTransition(_KEEP, LoopStep.SEND),
    (LoopStep.DECIDE, StepResult.REJECTED): LoopTransition(_KEEP, End.REJECTED),
    (LoopStep.DECIDE, StepResult.REJECTED_WHILE_UNKNOWN): LoopTransition(_KEEP, End.UNRESOLVED),
    (LoopStep.DECIDE, StepResult.STALE): LoopTransition(_DERIVE, LoopStep.CATCH_UP),
    (LoopStep.DECIDE, StepResult.READ_FAILED): _back_off(_KEEP),
    (LoopStep.DECIDE, StepResult.BROKEN): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.SEND, StepResult.COMMITTED): LoopTransition(_KEEP, LoopStep.RECORD),
    (LoopStep.SEND, StepResult.CONFLICT): _back_off(_DERIVE),
    (LoopStep.SEND, StepResult.STALE): LoopTransition(_DERIVE, LoopStep.CATCH_UP),
    (LoopStep.SEND, StepResult.REGRESSED): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.SEND, StepResult.UNKNOWN): _back_off(_HOLD),
    (LoopStep.SEND, StepResult.IN_FLIGHT): _back_off(_HOLD),
    (LoopStep.SEND, StepResult.TAKEN): LoopTransition(_HOLD, LoopStep.VERIFY),
    (LoopStep.SEND, StepResult.NOT_SENT): _back_off(_HOLD),
    (LoopStep.SEND, StepResult.BUSY): _back_off(_HOLD),
    (LoopStep.SEND, StepResult.MISSING): LoopTransition(_HOLD, LoopStep.CATCH_UP),
    (LoopStep.SEND, StepResult.CLOSED): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.SEND, StepResult.WRITE_REJECTED): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.SEND, StepResult.OUT_OF_TIME): LoopTransition(_KEEP, End.GIVE_UP),
    (LoopStep.RECORD, StepResult.RECORDED): LoopTransition(_KEEP, End.DONE),
    (LoopStep.RECORD, StepResult.WRONG_VERSION): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.VERIFY, StepResult.OWN_EVENT): LoopTransition(_KEEP, LoopStep.RESOLVE),
    (LoopStep.VERIFY, StepResult.OTHER_FINGERPRINT): LoopTransition(_KEEP, End.KEY_REUSED),
    (LoopStep.VERIFY, StepResult.OTHER_REQUEST): _back_off(_DERIVE),
    (LoopStep.VERIFY, StepResult.UNWRITTEN): LoopTransition(_KEEP, End.UNRESOLVED),
    (LoopStep.VERIFY, StepResult.READ_FAILED): _back_off(
        _HOLD, back_to=LoopStep.VERIFY, otherwise=End.UNRESOLVED
    ),
    (LoopStep.VERIFY, StepResult.BROKEN): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.RESOLVE, StepResult.RESOLVED): LoopTransition(_KEEP, End.DONE),
    (LoopStep.RESOLVE, StepResult.OTHER_FINGERPRINT): LoopTransition(_KEEP, End.KEY_REUSED),
    (LoopStep.RESOLVE, StepResult.BROKEN): LoopTransition(_KEEP, End.FAULT),
    (LoopStep.RESOLVE, StepResult.STALE): _back_off(_DERIVE, otherwise=End.UNRESOLVED),
    (LoopStep.RESOLVE, StepResult.BEHIND): _back_off(
        _KEEP, back_to=LoopStep.RESOLVE, otherwise=End.UNRESOLVED_APPLIED
    ),
}
"""The transition for every possible result of every step."""


def choose_final_state(last_failure: StepResult, *, is_outcome_unknown: bool) -> End:
    """Return the final state of a command that has run out of attempts or time.

    Args:
        last_failure: The result of the last failed read or write.
        is_outcome_unknown: Whether an attempt, or a delayed duplicate of one, may still commit.
    """
    if is_outcome_unknown:
        return End.UNRESOLVED
    if last_failure in (StepResult.NOT_SENT, StepResult.BUSY, StepResult.READ_FAILED):
        return End.UNAVAILABLE
    return End.CONFLICTED


class WriteAttempt(NamedTuple):
    """The expected aggregate versions and the sequence numbers sent in one write attempt.

    ``client_seqs`` and ``guards`` have one entry per aggregate. The log uses sequence numbers to
    detect duplicate writes.
    """

    client_seqs: tuple[int, ...]
    """The lowest sequence of each part."""
    guards: tuple[int, ...]
    """The expected version of each part, from that attempt's own catch-up."""
    skipped: tuple[int, ...] = ()
    """The indexes of the parts without events."""

    @property
    def written_parts(self) -> tuple[int, ...]:
        """The indexes of the parts with events. Only their sequences were sent."""
        return tuple([index for index in range(len(self.guards)) if index not in self.skipped])


class AttemptStatus(StrEnum):
    """Whether a write whose outcome is unknown can still commit.

    ``LIVE`` means that it can, and ``DEAD`` that it cannot. ``CONTESTED`` means that its sequence
    number may already be used, so the event with that number must be read to find out.
    """

    LIVE = "live"
    DEAD = "dead"
    CONTESTED = "contested"


def classify_attempt(
    attempt: WriteAttempt, views: Sequence[View[Any]]
) -> tuple[AttemptStatus, tuple[int, ...]]:
    """Determine whether a write with an unknown outcome can still commit.

    The status is one of:

    - ``CONTESTED``: The write's sequence number may be used already, possibly by the write itself.
    - ``DEAD``: It cannot commit, because an aggregate has moved past the expected version.
    - ``LIVE``: It can still commit.

    Returns:
        The status and, for ``CONTESTED``, the indexes of the aggregates whose events must be read
        to find out who used the number.
    """
    contested = tuple(
        index
        for index in attempt.written_parts
        if views[index].client_seq >= attempt.client_seqs[index]
    )
    if contested:
        return AttemptStatus.CONTESTED, contested
    if can_commit(attempt, views):
        return AttemptStatus.LIVE, ()
    return AttemptStatus.DEAD, ()


def can_commit(attempt: WriteAttempt, views: Sequence[View[Any]]) -> bool:
    """Return whether a write attempt could still commit.

    It cannot once any of its aggregates has moved past the version that the attempt expects.
    """
    return all(view.version <= guard for view, guard in zip(views, attempt.guards, strict=True))


def next_seq(view: View[Any]) -> int:
    """Return the client sequence number for this service's next write to an aggregate.

    The log uses this number to detect duplicate writes. It is one more than the highest number
    known to be used.
    """
    return max(view.client_seq, view.client_seq_floor) + 1


def next_versions(attempt: WriteAttempt) -> tuple[int, ...]:
    """Return the version that each aggregate with new events will have if this attempt commits."""
    return tuple([attempt.guards[index] + 1 for index in attempt.written_parts])


def is_behind(view: View[Any], version: int) -> bool:
    """Return True if the loaded state of an aggregate is older than the given version."""
    return view.version < version


def suggests_deletion(error: VersionConflictError, views: Sequence[View[Any]]) -> bool:
    """Return whether a version conflict could mean that the aggregate was deleted.

    The sign of a deletion is that reading an aggregate found nothing, yet the conflict reports a
    version other than 0. This is not proof, because another writer may have just created the
    aggregate.
    """
    return error.actual != 0 and any(view.version == 0 for view in views)


def classify_write_error(error: LandedError) -> StepResult:
    """Classify the error of a failed write, for example as ``CONFLICT``, ``BUSY`` or ``UNKNOWN``.

    The result selects the command's next step. An error after which the write may have been
    committed is never treated as a rejection.
    """
    match error:
        case VersionConflictError():
            is_below = (
                error.actual is not None
                and error.expected is not None
                and error.actual < error.expected
            )
            return StepResult.REGRESSED if is_below else StepResult.CONFLICT
        case SequenceTakenError():
            return StepResult.TAKEN
        case SequenceInFlightError():
            return StepResult.IN_FLIGHT
        case AggregateMissingError() | AggregateClosedError():
            return StepResult.MISSING
        case StorageError():
            return StepResult.BUSY if error.is_outcome_known else StepResult.UNKNOWN
        case NotLeaderError() | PoolUnavailableError():
            return StepResult.NOT_SENT
        case _:
            pass
    if error.outcome is Outcome.UNKNOWN:
        return StepResult.UNKNOWN
    if error.retry_action is RetryAction.GIVE_UP:
        return StepResult.WRITE_REJECTED
    return StepResult.NOT_SENT if error.outcome is Outcome.NOT_SENT else StepResult.BUSY


def classify_read_error(error: LandedError) -> StepResult:
    """Classify the error of a read as transient (READ_FAILED) or permanent (BROKEN)."""
    is_transient = error.outcome is Outcome.UNKNOWN or error.retry_action is not RetryAction.GIVE_UP
    if is_transient or isinstance(error, StorageError | PoolUnavailableError):
        return StepResult.READ_FAILED
    return StepResult.BROKEN
