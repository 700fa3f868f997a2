"""The state of one call across retries and redirects."""

from __future__ import annotations

from typing import NamedTuple, TypeVar

from landed.log.client.options import Address, Consistency
from landed.shared.errors import LandedError

E = TypeVar("E", bound=LandedError)


class RequestPolicy(NamedTuple):
    """Read consistency and retry settings for a call."""

    consistency: Consistency
    busy_retries: int


class PoolCall:
    """The deadline, policy and attempts of one call."""

    __slots__ = ("attempts", "ends_at", "guess", "policy", "served_by", "tried")

    def __init__(self, policy: RequestPolicy, *, ends_at: float, guess: Address) -> None:
        self.policy = policy
        self.ends_at = ends_at
        """Deadline in loop time, or infinity."""
        self.guess = guess
        """The presumed leader when the call started."""
        self.attempts = 0
        """Number of requests passed to a connection."""
        self.served_by: str | None = None
        """The node that the last request was sent to."""
        self.tried: list[tuple[str, LandedError]] = []
        """Nodes that did not accept the write, with their errors."""

    def annotate(self, error: E) -> E:
        """Set ``attempts`` and ``served_by`` on the error and return it (rule P7)."""
        error.attempts = self.attempts
        error.served_by = self.served_by
        return error
