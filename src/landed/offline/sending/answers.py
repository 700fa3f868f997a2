"""Classification of write errors for the queue's sender.

A queue sends no expected version, so a version conflict indicates a bug (rule Q12).
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from landed.log.errors import (
    IdentityRejectedError,
    LocalProtocolError,
    NotAllowedError,
    PoolClosedError,
    SequenceTakenError,
    VersionConflictError,
)
from landed.shared.errors import ConfigurationError, LandedError, Outcome, RetryAction, StorageError

_NOT_THIS: Final = 10007
"""The error code for a known device that may not write to this aggregate."""


class Next(StrEnum):
    """The sender's next action after a failed write."""

    CHECK = "the sequence is taken: check which events were committed"
    REPEAT = "back off, then resend the same events with the same sequences"
    BLOCK = "block the aggregate and report it"
    FAULT = "stop: a bug in Landed"
    RAISE = "the log is closed or misconfigured: raise the error"


def after_write(error: LandedError) -> Next:
    """Return the action for a failed write.

    Errors with an unknown outcome are retried (rule Q11).
    """
    match error:
        case SequenceTakenError():
            return Next.CHECK
        case VersionConflictError():
            return Next.FAULT
        case PoolClosedError() | ConfigurationError():
            return Next.RAISE
        case StorageError() | IdentityRejectedError():
            return Next.REPEAT
        case NotAllowedError() if error.code != _NOT_THIS:
            # The server did not accept the device's identity. The event itself is valid.
            return Next.REPEAT
        case LocalProtocolError():
            return Next.BLOCK
        case _:
            pass
    if error.outcome is Outcome.UNKNOWN or error.move is not RetryAction.GIVE_UP:
        return Next.REPEAT
    return Next.BLOCK
