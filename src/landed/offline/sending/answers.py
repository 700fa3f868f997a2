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

_AGGREGATE_FORBIDDEN: Final = 10007
"""The error code for a known device that may not write to this aggregate."""


class SendAction(StrEnum):
    """The sender's next action after a failed write."""

    CHECK = "the sequence is taken: check which events were committed"
    REPEAT = "back off, then resend the same events with the same sequences"
    BLOCK = "block the aggregate and report it"
    FAULT = "stop: a bug in Landed"
    RAISE = "the log is closed or misconfigured: raise the error"


def choose_action(error: LandedError) -> SendAction:
    """Return the action for a failed write.

    Errors with an unknown outcome are retried (rule Q11).
    """
    match error:
        case SequenceTakenError():
            return SendAction.CHECK
        case VersionConflictError():
            return SendAction.FAULT
        case PoolClosedError() | ConfigurationError():
            return SendAction.RAISE
        case StorageError() | IdentityRejectedError():
            return SendAction.REPEAT
        case NotAllowedError() if error.code != _AGGREGATE_FORBIDDEN:
            # The server did not accept the device's identity. The event itself is valid.
            return SendAction.REPEAT
        case LocalProtocolError():
            return SendAction.BLOCK
        case _:
            pass
    if error.outcome is Outcome.UNKNOWN or error.move is not RetryAction.GIVE_UP:
        return SendAction.REPEAT
    return SendAction.BLOCK
