"""The outcomes of a command. They are returned, and only programming errors are raised.

Every outcome has ``applied``, which states whether this call's attempts changed the log. An unknown
outcome is never reported as not applied.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import Generic, TypeVar

from landed.aggregates.commands.command import Reject

S = TypeVar("S")
R = TypeVar("R")


class Applied(StrEnum):
    """Whether a command's events were committed to the log."""

    APPLIED = "applied"
    NOT_APPLIED = "not_applied"
    UNKNOWN = "unknown"


class ResponseSource(StrEnum):
    """The origin of a result, most exact first.

    With several targets, the least exact is reported.
    """

    FRESH = "fresh"
    """This call wrote the events."""
    ORIGINAL = "original"
    """An earlier attempt or a duplicate request wrote the events. This is the original result."""
    REBUILT = "rebuilt"
    """The events are committed, but the original result expired. This uses the current state."""


@dataclass(frozen=True, slots=True)
class Done(Generic[R]):
    """The command was committed exactly once. Its events are durable and readable."""

    results: tuple[R, ...]
    """The value that ``respond`` returned for each target, in order."""
    versions: tuple[int, ...]
    """The version of each target that the result is based on."""
    source: ResponseSource
    attempts: int = 1

    @property
    def result(self) -> R:
        """The result for the first target."""
        return self.results[0]

    @property
    def applied(self) -> Applied:
        """Always ``APPLIED``."""
        return Applied.APPLIED

    @property
    def is_retryable(self) -> bool:
        """Always False."""
        return False


@dataclass(frozen=True, slots=True)
class CommandRejected(Generic[S]):
    """A business rule rejected the command, and no attempt of this call can still commit."""

    reason: Reject
    states: tuple[S, ...]
    """The states that were evaluated, in the order of the targets. Empty if none were read."""
    attempts: int = 1

    @property
    def applied(self) -> Applied:
        """Always ``NOT_APPLIED``."""
        return Applied.NOT_APPLIED

    @property
    def is_retryable(self) -> bool:
        """Always False."""
        return False


@dataclass(frozen=True, slots=True)
class KeyReused:
    """The event id was already used for a command with a different fingerprint."""

    attempts: int = 1

    @property
    def applied(self) -> Applied:
        """Always ``NOT_APPLIED``."""
        return Applied.NOT_APPLIED

    @property
    def is_retryable(self) -> bool:
        """Always False."""
        return False


@dataclass(frozen=True, slots=True)
class Conflicted:
    """Concurrent writes won every attempt. The command was not applied. Retry with the same key."""

    attempts: int = 1

    @property
    def applied(self) -> Applied:
        """Always ``NOT_APPLIED``."""
        return Applied.NOT_APPLIED

    @property
    def is_retryable(self) -> bool:
        """Always True."""
        return True


@dataclass(frozen=True, slots=True)
class Unresolved:
    """The command may have been committed, or its result is unavailable.

    Retry with the same key.
    """

    applied: Applied
    """``UNKNOWN``, or ``APPLIED`` if only the result is missing."""
    detail: str = ""
    attempts: int = 1

    @property
    def is_retryable(self) -> bool:
        """Always True."""
        return True


@dataclass(frozen=True, slots=True)
class Unavailable:
    """The log or the projection is unreachable. The command was not applied. Retry later.

    Also returned if the deadline passed while waiting for other commands in this process.
    """

    detail: str = ""
    attempts: int = 1

    @property
    def applied(self) -> Applied:
        """Always ``NOT_APPLIED``."""
        return Applied.NOT_APPLIED

    @property
    def is_retryable(self) -> bool:
        """Always True."""
        return True


class FaultKind(StrEnum):
    """The cause of a ``Fault``."""

    CLOSED = "aggregate_closed"
    """The aggregate is deleted. A command never recreates it."""
    REGRESSED = "aggregate_regressed"
    """The aggregate lost versions or has a gap, because it was recreated or the log was replaced.
    """
    TRIMMED = "history_trimmed"
    """Events were trimmed before they were folded, and no snapshot replaces them."""
    UNDECODABLE = "event_undecodable"
    """The domain cannot decode a stored event."""
    REJECTED = "write_rejected"
    """The log permanently rejected the request. ``Fault.code`` gives the reason."""


@dataclass(frozen=True, slots=True)
class Fault:
    """A permanent failure that requires an operator. Retrying does not help."""

    kind: FaultKind
    applied: Applied
    detail: str = ""
    code: int = 0
    """The protocol error code, or 0 if the log returned none."""
    attempts: int = 1

    @property
    def is_retryable(self) -> bool:
        """Always False."""
        return False


CommandOutcome = (
    Done[R] | CommandRejected[S] | KeyReused | Conflicted | Unresolved | Unavailable | Fault
)


@dataclass(frozen=True, slots=True)
class StateAt(Generic[S]):
    """An aggregate's state and version. Version 0 means that it was never written."""

    state: S
    version: int
