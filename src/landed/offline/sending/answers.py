"""What the queue does after each answer of the log.

A queue sends no expected version, so a conflict is a bug (rule Q12).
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
"""The device is known, and may not write to this aggregate."""


class Next(StrEnum):
    """What the sender does."""

    CHECK = "the number is taken: check how far the run got"
    REPEAT = "pause, then send the same events with the same numbers again, without limit"
    BLOCK = "the aggregate is blocked, and shown"
    FAULT = "stop: a bug in Landed"
    RAISE = "the caller's log is closed or misconfigured: tell the caller"


def after_write(error: LandedError) -> Next:
    """Say what follows an error of a write. An error that is not listed means: send again (rule Q11)."""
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
            # The server does not know this device, or takes it for another: nothing is wrong with the event.
            return Next.REPEAT
        case LocalProtocolError():
            return Next.BLOCK
        case _:
            pass
    if error.outcome is Outcome.UNKNOWN or error.move is not RetryAction.GIVE_UP:
        return Next.REPEAT
    return Next.BLOCK
