"""What the handling of events and effects raises, beside the errors that all packages share."""

from __future__ import annotations

from landed._internal.errors import LandedError, Outcome, RetryAction


class HandlingError(LandedError):
    """The root of what the handling of events and effects raises."""

    outcome = Outcome.REJECTED


class PayloadMismatchError(HandlingError):
    """A known key with other arguments: a new decision, which needs a key of its own."""

    def __init__(self, name: str, key: str, *, recorded: bytes, requested: bytes) -> None:
        super().__init__(
            f"{name} {key!r} was asked for before, with other arguments, and is done once for its key; "
            "what is to be done anew needs a key of its own"
        )
        self.key = key
        self.recorded = recorded
        self.requested = requested


class ScheduleMismatchError(HandlingError):
    """A job's key was enqueued again for another time. The request would otherwise be ignored."""


class OrderConflictError(HandlingError):
    """Two effects claim one version of one order key."""


class EffectInProgressError(HandlingError):
    """The effect to be revised may still act."""


class NotReplaceableError(HandlingError):
    """The effect named by ``replaces=`` does not exist, was executed, or already has a replacement."""


class NotInTransactionError(HandlingError):
    """Join a transaction that has begun: what is written must commit or vanish with your own."""


class RetryTransactionError(HandlingError):
    """The database refused the whole transaction; run it again from its beginning."""

    retry_action = RetryAction.SEND_AGAIN


class TooOldError(HandlingError):
    """Too late to tell apart from a repeat."""


class CeilingReachedError(HandlingError):
    """One more would exceed what a run was approved for: roll the item back and pause the run."""


class ApprovalMissingError(HandlingError):
    """It needs a person's approval first, or the approved plan has changed."""


class ActionRejectedError(HandlingError):
    """The state found does not allow it; the message says which would."""
