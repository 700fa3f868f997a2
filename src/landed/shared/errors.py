"""Base exception classes.

Every error has an ``outcome``, which states whether the request may have been applied, and a
``move``, which states how the caller may retry. Package-specific errors are in that package's
``errors`` module.
"""

from __future__ import annotations

from enum import Enum
from typing import ClassVar


class Outcome(Enum):
    """The outcome of a failed request. ``UNKNOWN`` must never be treated as a rejection."""

    NOT_SENT = "not_sent"
    """The request was not sent, and any earlier attempt of the same call was rejected."""
    REJECTED = "rejected"
    """A complete response states that the request was not applied."""
    UNKNOWN = "unknown"
    """The request was sent, but no reliable response arrived."""


class RetryAction(Enum):
    """The action that a caller should take after an error."""

    SEND_AGAIN = "retry the request unchanged"
    HOLD = "catch up, then retry with the same client sequence"
    REDERIVE = "catch up, run the command again and use a new client sequence"
    ASK_OWNER = "read the event with that client sequence to see which request wrote it"
    REREAD = "read again from the first readable version"
    GIVE_UP = "do not retry; change the request or the configuration"


class LandedError(Exception):
    """Base class for all errors raised by Landed."""

    outcome: ClassVar[Outcome] = Outcome.NOT_SENT
    move: ClassVar[RetryAction] = RetryAction.GIVE_UP
    served_by: str | None = None
    """Address of the node that responded, if any."""
    attempts: int = 0
    """Number of requests that the failed call sent. 0 for an in-process log."""

    def __init__(self, message: str = "") -> None:
        super().__init__(message or (self.__doc__ or "").partition("\n")[0])

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle the attributes directly, because most subclasses take keyword-only arguments."""
        return _unpickled, (type(self), self.args, self.__dict__)


def _unpickled(
    kind: type[LandedError], args: tuple[object, ...], fields: dict[str, object]
) -> LandedError:
    error = kind.__new__(kind, *args)
    error.args = args
    error.__dict__.update(fields)
    return error


class ConfigurationError(LandedError, ValueError):
    """A setting is invalid or a required extra is missing. Nothing was changed."""


class ListenFailedError(LandedError):
    """The server cannot listen on an address because it is in use, not local or not permitted."""

    def __init__(self, host: str, port: int, reason: str) -> None:
        address = host if host.startswith("/") else f"{host}:{port}"
        super().__init__(f"cannot listen on {address}: {reason}")
        self.host = host
        self.port = port

    @classmethod
    def of(cls, host: str, port: int, error: OSError) -> ListenFailedError:
        """Build the error from an ``OSError``, without the prefix that asyncio adds."""
        reason = (error.strerror or str(error)).rpartition(": ")[2]
        return cls(host, port, reason)


class NotSentError(LandedError):
    """The request was not sent. It is safe to retry."""

    outcome = Outcome.NOT_SENT
    move = RetryAction.SEND_AGAIN


class OutcomeUnknownError(LandedError):
    """The request was sent, but no reliable response arrived. It may or may not have been applied.

    Catch up and retry with the same client sequence. ``reason`` is one of ``timeout``, ``eof``,
    ``reset``, ``protocol``, ``closing``, ``cancelled`` or ``server``.
    """

    outcome = Outcome.UNKNOWN
    move = RetryAction.HOLD

    def __init__(self, reason: str, *, detail: str = "", code: int | None = None) -> None:
        super().__init__(f"outcome unknown ({reason})" + (f": {detail}" if detail else ""))
        self.reason = reason
        self.code = code


class StorageError(LandedError):
    """A database operation failed. ``is_outcome_known`` is false if a commit may have succeeded."""

    def __init__(self, message: str, *, is_outcome_known: bool = True) -> None:
        super().__init__(message)
        self.is_outcome_known = is_outcome_known


class StorageRejectedError(StorageError):
    """The database rejects writes until it is fixed, for example a missing privilege or full disk."""


class StorageInUseError(StorageError):
    """Another process has the file open. Use ``landed log serve`` to share it."""


class StorageDamagedError(StorageError):
    """Stored data failed its checksum."""


class IncompatibleStorageError(StorageError):
    """The storage was not created by Landed, or by a newer or differently configured version."""
