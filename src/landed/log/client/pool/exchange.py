"""A pending request and its possible results."""

from __future__ import annotations

import asyncio
from enum import Enum
from typing import NamedTuple

from landed.log.protocol.connection import ResponseReceived
from landed.log.protocol.messages import Operation
from landed.shared.errors import NotSentError


class Sharing(Enum):
    """The class of requests that can share a connection. Responses arrive in request order."""

    READ = "read"
    CHANGE = "change"
    """A write, trim or delete. These wait for a flush, which would delay reads behind them."""
    ALONE = "alone"
    """A request that needs its own connection because it may be slow, large or close it."""


class ResponseLost(NamedTuple):
    """Result of a request that was sent but received no reliable response."""

    reason: str
    """timeout, eof, reset, protocol or closing."""
    detail: str
    is_malformed: bool = False
    """For reason "protocol": whether this response was invalid, rather than an earlier one."""


class RequestNotSent(NamedTuple):
    """Result of a request that was never passed to a connection."""

    error: NotSentError


RequestEnd = ResponseReceived | ResponseLost | RequestNotSent


class PendingRequest:
    """A request that is queued at a node and then sent on at most one connection."""

    __slots__ = (
        "correlation",
        "due",
        "frame",
        "future",
        "give_up_at",
        "kind",
        "operation",
        "response_timeout_s",
        "sent_over",
        "size",
    )

    def __init__(
        self,
        operation: Operation,
        kind: Sharing,
        frame: bytes,
        correlation: bytes | None,
        future: asyncio.Future[RequestEnd],
        *,
        wait_until: float,
        response_timeout_s: float,
        give_up_at: float,
    ) -> None:
        self.operation = operation
        self.kind = kind
        self.frame = frame
        self.size = len(frame)
        self.correlation = correlation
        self.future = future
        self.response_timeout_s = response_timeout_s
        """Seconds allowed from sending to the last byte of the response."""
        self.give_up_at = give_up_at
        """Deadline of the whole call in loop time, or infinity."""
        self.due = min(wait_until, give_up_at)
        """Deadline of the current wait, first for a connection and then for the response."""
        self.sent_over: object = None
        """The connection used.

        It is set before any byte is written, and from then on the request must not be reported as
        not sent.
        """

    def end(self, ended: RequestEnd) -> None:
        """Set the result, unless the caller has stopped waiting."""
        if not self.future.done():
            self.future.set_result(ended)

    @property
    def is_awaited(self) -> bool:
        """Whether the caller is still waiting for the result."""
        return not self.future.done()
