"""Exceptions raised by event handling, effects, jobs and operator actions."""

from __future__ import annotations

from landed._internal.errors import LandedError, Outcome, RetryAction


class HandlingError(LandedError):
    """The base class for errors in event handling, effects, jobs and operator actions."""

    outcome = Outcome.REJECTED


class PayloadMismatchError(HandlingError):
    """A job, message or effect was enqueued again with the same identity but other arguments."""

    @classmethod
    def of_key(cls, name: str, key: str) -> PayloadMismatchError:
        """Build the error for a key of the job or effect ``name``."""
        return cls(
            f"{name} {key!r} was already enqueued with other arguments. Each key is executed "
            "once, so use a new key for a new operation."
        )


class ScheduleMismatchError(HandlingError):
    """A job was enqueued again with the same idempotency key but a different scheduled time."""


class OrderConflictError(HandlingError):
    """Two external calls (effects) have the same ordering key and the same version number.

    Calls that share an ordering key are sent in version order, so their versions must differ.
    """


class EffectInProgressError(HandlingError):
    """An external call (effect) cannot be replaced, because it may already have been executed.

    The call passed as ``replaces=`` is being sent right now, or its outcome is unknown.
    """


class NotReplaceableError(HandlingError):
    """The external call (effect) passed as ``replaces=`` cannot be replaced.

    The call does not exist, was already executed, or was already replaced.
    """


class NotInTransactionError(HandlingError):
    """The connection has no open transaction, so Landed cannot commit with your changes."""


class RetryTransactionError(HandlingError):
    """The transaction conflicted with another one. Retry it from the start."""

    retry_action = RetryAction.SEND_AGAIN


class TooOldError(HandlingError):
    """The event is older than the retention period, so it cannot be distinguished from a duplicate."""


class ActionRejectedError(HandlingError):
    """An operator's action is not allowed in the item's current state.

    The message names the states that allow it.
    """
