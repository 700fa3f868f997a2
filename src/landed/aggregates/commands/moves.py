"""The transition table of the safe write loop.

``SafeLoop`` only follows ``MOVES``, and ``docs/reference/moves.md`` is generated from it. The
functions here classify responses into step results. Outside the log itself, only they compare
versions and sequences.
"""

from __future__ import annotations

from collections.abc import Sequence as Seq
from enum import StrEnum
from typing import Any, Final, NamedTuple

from landed.aggregates.projections.interface import View
from landed.log.errors import (
    AggregateClosedError,
    AggregateMissingError,
    NotLeaderError,
    PoolUnavailableError,
    SequenceInFlightError,
    SequenceTakenError,
    VersionConflictError,
)
from landed.shared.errors import LandedError, Outcome, RetryAction, StorageError


class At(StrEnum):
    """A step of the write loop."""

    ENTER = "enter"
    CATCH_UP = "catch up"
    """Fold the new events of every target, and search them for the request."""
    JUDGE = "judge"
    """Determine whether attempts with an unknown outcome can still commit."""
    DECIDE = "decide"
    """Run the business rules."""
    SEND = "send"
    RECORD = "record"
    """Store the result and advance the projection atomically."""
    VERIFY = "verify"
    """Look up which event holds the contested client sequence."""
    SETTLE = "settle"
    """Find or rebuild the result of a committed request."""
    BACK_OFF = "back off"


class Saw(StrEnum):
    """The result of a step."""

    WELL_FORMED = "well formed"
    MALFORMED = "malformed"
    HIT = "hit on every target"
    PARTIAL_HIT = "hit on some targets"
    OTHER_FINGERPRINT = "hit, other fingerprint"
    OTHER_WRITER = "hit, unknown client id"
    NO_HIT = "no hit"
    READ_FAILED = "read or projection failed"
    BROKEN = "closed, regressed, trimmed, undecodable or refused"
    CLEAR = "nothing unknown"
    LIVE = "one may still land"
    DEAD = "none can land any more"
    LAST_LOOK = "attempts are over"
    OURS = "ours"
    SIBLING = "a sibling's"
    UNWRITTEN = "unwritten on every part"
    ACCEPTED = "accepted"
    REJECTED = "rejected"
    REJECTED_IN_DOUBT = "rejected, one may still land"
    LANDED = "landed"
    CONFLICT = "conflict"
    REGRESSED = "conflict, version below ours"
    UNKNOWN = "unknown"
    IN_FLIGHT = "in flight"
    TAKEN = "taken"
    NOT_SENT = "not sent"
    BUSY = "busy, or failed before accepting"
    MISSING = "missing or closed, for the first time"
    CLOSED = "missing or closed again"
    REFUSED = "refused for good"
    OUT_OF_TIME = "time is over"
    KEPT = "kept, or the projection failed"
    ASTRAY = "not at the next version"
    ANSWERED = "every answer found or rebuilt"
    BEHIND = "not readable yet, or the projection failed"
    STALE = "refused on states that the log was not read for"


class NextSequence(StrEnum):
    """How the client sequence of the next attempt is chosen."""

    DERIVE = "derive"
    """Use the service's highest sequence after the next catch-up, plus one."""
    HOLD = "hold"
    """Reuse the sequence, because an attempt with it may have committed."""
    KEEP = "-"
    """Leave the current choice unchanged."""


class End(StrEnum):
    """A terminal state of the write loop."""

    DONE = "Done"
    REJECTED = "CommandRejected"
    KEY_REUSED = "KeyReused"
    FAULT = "Fault"
    UNRESOLVED = "Unresolved, applied: unknown"
    UNRESOLVED_APPLIED = "Unresolved, applied: yes"
    CONFLICTED = "Conflicted"
    UNAVAILABLE = "Unavailable"
    GIVE_UP = "give up"
    """Unresolved, Conflicted or Unavailable, as chosen by ``when_giving_up``."""


class Rule(NamedTuple):
    """One row of the table: how to choose the sequence, and the next step."""

    sequence: NextSequence
    then: At | End
    back_to: At | None = None
    """The step that follows the backoff. None unless ``then`` is BACK_OFF."""
    otherwise: End | None = None
    """The terminal state if no attempts or no time remain for a backoff."""


def _back_off(
    sequence: NextSequence, *, back_to: At = At.CATCH_UP, otherwise: End = End.GIVE_UP
) -> Rule:
    return Rule(sequence, At.BACK_OFF, back_to, otherwise)


_KEEP, _HOLD, _DERIVE = NextSequence.KEEP, NextSequence.HOLD, NextSequence.DERIVE

MOVES: Final[dict[tuple[At, Saw], Rule]] = {
    (At.ENTER, Saw.WELL_FORMED): Rule(_DERIVE, At.CATCH_UP),
    (At.ENTER, Saw.MALFORMED): Rule(_KEEP, End.REJECTED),
    (At.ENTER, Saw.OUT_OF_TIME): Rule(_KEEP, End.UNAVAILABLE),
    # A hit takes precedence. The retry of a committed withdrawal that emptied the account must get
    # its original result instead of "insufficient funds".
    (At.CATCH_UP, Saw.HIT): Rule(_KEEP, End.DONE),
    (At.CATCH_UP, Saw.PARTIAL_HIT): Rule(_KEEP, At.SETTLE),
    (At.CATCH_UP, Saw.OTHER_FINGERPRINT): Rule(_KEEP, End.KEY_REUSED),
    (At.CATCH_UP, Saw.OTHER_WRITER): Rule(_KEEP, End.UNRESOLVED),
    (At.CATCH_UP, Saw.NO_HIT): Rule(_KEEP, At.JUDGE),
    (At.CATCH_UP, Saw.READ_FAILED): _back_off(_KEEP),
    (At.CATCH_UP, Saw.BROKEN): Rule(_KEEP, End.FAULT),
    # Never derive a new sequence before the unknown attempts are evaluated (rule S16).
    (At.JUDGE, Saw.CLEAR): Rule(_KEEP, At.DECIDE),
    (At.JUDGE, Saw.LIVE): Rule(_KEEP, At.DECIDE),
    (At.JUDGE, Saw.DEAD): Rule(_DERIVE, At.DECIDE),
    (At.JUDGE, Saw.OURS): Rule(_KEEP, At.SETTLE),
    (At.JUDGE, Saw.OTHER_FINGERPRINT): Rule(_KEEP, End.KEY_REUSED),
    (At.JUDGE, Saw.UNWRITTEN): Rule(_KEEP, End.UNRESOLVED),
    (At.JUDGE, Saw.READ_FAILED): _back_off(_KEEP),
    (At.JUDGE, Saw.BROKEN): Rule(_KEEP, End.FAULT),
    (At.JUDGE, Saw.LAST_LOOK): Rule(_KEEP, End.GIVE_UP),
    (At.DECIDE, Saw.ACCEPTED): Rule(_KEEP, At.SEND),
    (At.DECIDE, Saw.REJECTED): Rule(_KEEP, End.REJECTED),
    (At.DECIDE, Saw.REJECTED_IN_DOUBT): Rule(_KEEP, End.UNRESOLVED),
    (At.DECIDE, Saw.STALE): Rule(_DERIVE, At.CATCH_UP),
    (At.SEND, Saw.LANDED): Rule(_KEEP, At.RECORD),
    (At.SEND, Saw.CONFLICT): _back_off(_DERIVE),
    (At.SEND, Saw.STALE): Rule(_DERIVE, At.CATCH_UP),
    (At.SEND, Saw.REGRESSED): Rule(_KEEP, End.FAULT),
    (At.SEND, Saw.UNKNOWN): _back_off(_HOLD),
    (At.SEND, Saw.IN_FLIGHT): _back_off(_HOLD),
    (At.SEND, Saw.TAKEN): Rule(_HOLD, At.VERIFY),
    (At.SEND, Saw.NOT_SENT): _back_off(_HOLD),
    (At.SEND, Saw.BUSY): _back_off(_HOLD),
    (At.SEND, Saw.MISSING): Rule(_HOLD, At.CATCH_UP),
    (At.SEND, Saw.CLOSED): Rule(_KEEP, End.FAULT),
    (At.SEND, Saw.REFUSED): Rule(_KEEP, End.FAULT),
    (At.SEND, Saw.OUT_OF_TIME): Rule(_KEEP, End.GIVE_UP),
    (At.RECORD, Saw.KEPT): Rule(_KEEP, End.DONE),
    (At.RECORD, Saw.ASTRAY): Rule(_KEEP, End.FAULT),
    (At.VERIFY, Saw.OURS): Rule(_KEEP, At.SETTLE),
    (At.VERIFY, Saw.OTHER_FINGERPRINT): Rule(_KEEP, End.KEY_REUSED),
    (At.VERIFY, Saw.SIBLING): _back_off(_DERIVE),
    (At.VERIFY, Saw.UNWRITTEN): Rule(_KEEP, End.UNRESOLVED),
    (At.VERIFY, Saw.READ_FAILED): _back_off(_HOLD, back_to=At.VERIFY, otherwise=End.UNRESOLVED),
    (At.VERIFY, Saw.BROKEN): Rule(_KEEP, End.FAULT),
    (At.SETTLE, Saw.ANSWERED): Rule(_KEEP, End.DONE),
    (At.SETTLE, Saw.OTHER_FINGERPRINT): Rule(_KEEP, End.KEY_REUSED),
    (At.SETTLE, Saw.BROKEN): Rule(_KEEP, End.FAULT),
    (At.SETTLE, Saw.BEHIND): _back_off(_KEEP, back_to=At.SETTLE, otherwise=End.UNRESOLVED_APPLIED),
}
"""The transition for every possible result of every step."""


def when_giving_up(obstacle: Saw, *, is_in_doubt: bool) -> End:
    """Return the terminal state for a call that has no attempts or no time left (rule S18).

    Args:
        obstacle: The result of the last failed read or write.
        is_in_doubt: Whether an attempt, or a delayed duplicate of one, may still commit.
    """
    if is_in_doubt:
        return End.UNRESOLVED
    if obstacle in (Saw.NOT_SENT, Saw.BUSY, Saw.READ_FAILED):
        return End.UNAVAILABLE
    return End.CONFLICTED


class Attempt(NamedTuple):
    """The preconditions of one write attempt, in the order of the targets."""

    client_seqs: tuple[int, ...]
    """The lowest sequence of each part."""
    guards: tuple[int, ...]
    """The expected version of each part, from that attempt's own catch-up (rule S9)."""


class Weighed(StrEnum):
    """What the visible events prove about an attempt with an unknown outcome."""

    LIVE = "live"
    DEAD = "dead"
    ASK_OWNER = "ask owner"


def weigh(attempt: Attempt, views: Seq[View[Any]]) -> tuple[Weighed, tuple[int, ...]]:
    """Classify an attempt with an unknown outcome, after a catch-up that did not find it.

    The attempt can only commit at its expected version plus one. If the service's visible sequence
    has reached the attempt's, the owner of that sequence must be looked up. Otherwise, any event
    beyond the expected version proves that another write took the position.

    Returns:
        The status and, for ASK_OWNER, the indexes of the parts to look up.
    """
    contested = tuple(
        index for index, view in enumerate(views) if view.client_seq >= attempt.client_seqs[index]
    )
    if contested:
        return Weighed.ASK_OWNER, contested
    return (Weighed.LIVE if can_land(attempt, views) else Weighed.DEAD), ()


def can_land(attempt: Attempt, views: Seq[View[Any]]) -> bool:
    """Return True unless a read has shown a version above one of the attempt's expected versions."""
    return all(view.version <= guard for view, guard in zip(views, attempt.guards, strict=True))


def next_seq(view: View[Any]) -> int:
    """Return a client sequence above all that were folded or are known to be taken."""
    return max(view.client_seq, view.client_seq_floor) + 1


def next_versions(attempt: Attempt) -> tuple[int, ...]:
    """Return the versions that an attempt creates if it commits.

    A success with other versions means that the aggregate was deleted and recreated (rule S19).
    """
    return tuple([guard + 1 for guard in attempt.guards])


def is_behind(view: View[Any], version: int) -> bool:
    """Return True if the view does not include the given version yet."""
    return view.version < version


def is_doubtful(error: VersionConflictError, views: Seq[View[Any]]) -> bool:
    """Return True if a conflict reports a version above 0 although a target appeared not to exist.

    The aggregate was then either written since the read, or deleted.
    """
    return error.actual != 0 and any(view.version == 0 for view in views)


def after_write(error: LandedError) -> Saw:
    """Classify the error of a write.

    An error with an unknown outcome is never treated as a rejection.
    """
    match error:
        case VersionConflictError():
            is_below = (
                error.actual is not None
                and error.expected is not None
                and error.actual < error.expected
            )
            return Saw.REGRESSED if is_below else Saw.CONFLICT
        case SequenceTakenError():
            return Saw.TAKEN
        case SequenceInFlightError():
            return Saw.IN_FLIGHT
        case AggregateMissingError() | AggregateClosedError():
            return Saw.MISSING
        case StorageError():
            return Saw.BUSY if error.is_outcome_known else Saw.UNKNOWN
        case NotLeaderError() | PoolUnavailableError():
            return Saw.NOT_SENT
        case _:
            pass
    if error.outcome is Outcome.UNKNOWN:
        return Saw.UNKNOWN
    if error.move is RetryAction.GIVE_UP:
        return Saw.REFUSED
    return Saw.NOT_SENT if error.outcome is Outcome.NOT_SENT else Saw.BUSY


def after_read(error: LandedError) -> Saw:
    """Classify the error of a read as transient (READ_FAILED) or permanent (BROKEN)."""
    is_transient = error.outcome is Outcome.UNKNOWN or error.move is not RetryAction.GIVE_UP
    if is_transient or isinstance(error, StorageError | PoolUnavailableError):
        return Saw.READ_FAILED
    return Saw.BROKEN
