"""What may go wrong, sorted by what the caller may do next.

Within the library answers are values; these are raised to its callers. Every error says two things
besides its text: ``outcome``, whether the request may have been applied, and ``move``, what the
caller may do next. Errors that only one package raises are in its own ``errors`` module.
"""

from __future__ import annotations

from enum import Enum
from typing import ClassVar


class Outcome(Enum):
    """Was the request applied? Three answers; the third is never folded into the second."""

    NOT_SENT = "not_sent"
    """No byte of it left this process, and every earlier try of the same call was refused."""
    REJECTED = "rejected"
    """A complete answer says that it was not applied."""
    UNKNOWN = "unknown"
    """It left, and no trustworthy answer came back."""


class RetryAction(Enum):
    """What the caller may do next."""

    SEND_AGAIN = "send again as it is"
    HOLD = "hold the sequence, catch up, send again"
    REDERIVE = "catch up, decide again, take a fresh sequence"
    ASK_OWNER = "read the contested sequence back and see whose it is"
    REREAD = "read again from the first version that is left"
    GIVE_UP = "do not repeat it; change the request or the configuration"


class LandedError(Exception):
    """The root of every error this library raises on purpose."""

    outcome: ClassVar[Outcome] = Outcome.NOT_SENT
    move: ClassVar[RetryAction] = RetryAction.GIVE_UP
    served_by: str | None = None
    """Address of the node that answered, where one did."""
    attempts: int = 0
    """Request frames sent by the call that failed; 0 in the process itself."""

    def __init__(self, message: str = "") -> None:
        super().__init__(message or (self.__doc__ or "").partition("\n")[0])

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle by what it holds, since most errors take named arguments."""
        return _unpickled, (type(self), self.args, self.__dict__)


def _unpickled(
    kind: type[LandedError], args: tuple[object, ...], fields: dict[str, object]
) -> LandedError:
    error = kind.__new__(kind, *args)
    error.args = args
    error.__dict__.update(fields)
    return error


class ConfigurationError(LandedError, ValueError):
    """A setting cannot work: wrong value, wrong combination, missing extra. Nothing was done."""


class ListenFailedError(LandedError):
    """An address cannot be listened on: it is taken, not of this machine, or not allowed."""

    def __init__(self, host: str, port: int, reason: str) -> None:
        address = host if host.startswith("/") else f"{host}:{port}"
        super().__init__(f"cannot listen on {address}: {reason}")
        self.host = host
        self.port = port

    @classmethod
    def of(cls, host: str, port: int, error: OSError) -> ListenFailedError:
        """Say it in the system's own words; asyncio puts a sentence of its own before them."""
        reason = (error.strerror or str(error)).rpartition(": ")[2]
        return cls(host, port, reason)


# --- Nothing left this process ------------------------------------------------------------------


class NotSentError(LandedError):
    """Nothing left this process; sending it again as it is is safe."""

    outcome = Outcome.NOT_SENT
    move = RetryAction.SEND_AGAIN


# --- Nobody knows -------------------------------------------------------------------------------


class OutcomeUnknownError(LandedError):
    """Sent, and no trustworthy answer: it may have landed or not. Hold the sequence and look.

    ``reason`` is one of timeout, eof, reset, protocol, closing, cancelled, server.
    """

    outcome = Outcome.UNKNOWN
    move = RetryAction.HOLD

    def __init__(self, reason: str, *, detail: str = "", code: int | None = None) -> None:
        super().__init__(f"outcome unknown ({reason})" + (f": {detail}" if detail else ""))
        self.reason = reason
        self.code = code


# --- Storage ------------------------------------------------------------------------------------


class StorageError(LandedError):
    """The database failed. ``is_outcome_known`` is False after a commit whose answer was lost."""

    def __init__(self, message: str, *, is_outcome_known: bool = True) -> None:
        super().__init__(message)
        self.is_outcome_known = is_outcome_known


class StorageRejectedError(StorageError):
    """The database refuses, and will until it is changed: a right is missing, its disk is full."""


class StorageInUseError(StorageError):
    """Another process owns the file. Use ``landed serve`` to share it."""


class StorageDamagedError(StorageError):
    """A checksum failed: the stored bytes are not what was written. They are not returned."""


class IncompatibleStorageError(StorageError):
    """The file is not ours, or was written by a newer or differently configured version."""
