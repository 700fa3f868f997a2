"""One pipelined connection to a node.

Each response is matched to the oldest pending request and must echo its correlation ID. Any
mismatch closes the connection and leaves all pending requests with an unknown outcome, which is
safer than returning another request's response.
"""

from __future__ import annotations

import asyncio
import math
from collections import deque
from collections.abc import Callable, Sequence
from enum import Enum
from typing import Final, cast

from landed.log.client.pool.exchange import PendingRequest, ResponseLost, Sharing
from landed.log.errors import RemoteProtocolError
from landed.log.limits import Limits
from landed.log.protocol.connection import NEED_DATA, ClientConnection
from landed.log.protocol.frames import CLIENT_VERSIONS, in_version
from landed.log.protocol.messages import NotUnderstood

READ_BUFFER_BYTES: Final = 64 * 1024
"""Maximum bytes per socket read."""


class PoolConnectionState(Enum):
    """A connection's state. Transitions only go forward."""

    OPEN = "open"
    """Accepts requests."""
    RETIRING = "retiring"
    """Accepts no requests, and closes once no caller is waiting for a response."""
    CLOSED = "closed"


class PoolConnection(asyncio.BufferedProtocol):
    """A pipelined connection to a node.

    Args:
        loop: The event loop.
        limits: Frame size limits.
        version: The protocol version, one of ``CLIENT_VERSIONS``.
        on_settled: Called when the connection gains capacity.
        on_gone: Called once, after the socket is closed.
    """

    kind: Sharing | None
    is_open: bool
    is_writable: bool

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        limits: Limits,
        *,
        version: int,
        on_settled: Callable[[PoolConnection], None],
        on_gone: Callable[[PoolConnection], None],
    ) -> None:
        self._loop = loop
        self._wire = ClientConnection(limits, version)
        self._older = None if version == CLIENT_VERSIONS[0] else version
        self._on_settled = on_settled
        self._on_gone = on_gone
        self._buffer = bytearray(READ_BUFFER_BYTES)
        self._view = memoryview(self._buffer)
        self._transport: asyncio.Transport | None = None
        self._queue: deque[PendingRequest] = deque()
        self._outgoing: list[bytes] = []
        self.state = PoolConnectionState.OPEN
        self.reason = ""
        """The reason for closing. Empty while the connection is open."""
        self.is_open = True
        self.is_writable = True
        self.kind = None
        self.pending = 0
        self.pending_bytes = 0
        self.idle_since = loop.time()
        self.ends_at = math.inf
        self.carried = 0
        """Requests sent over it so far."""

    # --- Sending ---

    def send(self, exchange: PendingRequest, now: float) -> None:
        """Queue a request for ``flush``. From now on it counts as sent (rule P1)."""
        assert self.is_open
        exchange.sent_over = self
        exchange.due = min(now + exchange.response_timeout_s, exchange.give_up_at)
        self._queue.append(exchange)
        frame = exchange.frame
        self._outgoing.append(frame if self._older is None else in_version(frame, self._older))
        self.kind = exchange.kind
        self.pending += 1
        self.pending_bytes += exchange.size
        self.carried += 1

    def flush(self) -> None:
        """Write all queued requests to the transport in one call."""
        assert self._transport is not None
        frames, self._outgoing = self._outgoing, []
        self._transport.write(frames[0] if len(frames) == 1 else b"".join(frames))

    # --- Closing ---

    def notice_end(self) -> None:
        """Mark the connection closed if its transport failed but has not reported it (rule P11)."""
        if self._transport is not None and self._transport.is_closing():
            self._break("reset", "the connection was lost")

    def abandon(self, exchange: PendingRequest, reason: str) -> None:
        """Handle a caller that stopped waiting for its response.

        If the response is still pending, the connection accepts no more requests. It closes as soon
        as no other caller is waiting on it (rule P10).
        """
        if exchange in self._queue:
            self._retire(reason)

    def expire(self, now: float) -> float:
        """Fail requests that timed out. Return the next deadline in loop time."""
        next_due = math.inf
        is_late = False
        for exchange in self._queue:
            if exchange.is_awaited:
                if exchange.due <= now:
                    exchange.end(ResponseLost("timeout", "no complete response arrived in time"))
                    is_late = True
                else:
                    next_due = min(next_due, exchange.due)
        if is_late:
            self._retire("timeout")
        return next_due

    def close(self, reason: str) -> None:
        """Close an idle connection."""
        assert not self.pending
        self.abort(reason)

    def abort(self, reason: str) -> None:
        """Close the socket immediately. Pending requests have an unknown outcome."""
        self._break(reason, "the client closed the connection")

    # --- Transport callbacks ---

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport. The connector also calls this, because the loop may call it late."""
        self._transport = cast("asyncio.Transport", transport)

    def get_buffer(self, _sizehint: int) -> memoryview:
        """Return the receive buffer. The decoder copies from it before the next read."""
        return self._view

    def buffer_updated(self, count: int) -> None:
        """Decode the received bytes and complete the matching requests."""
        if self.state is PoolConnectionState.CLOSED:
            return
        self._wire.receive(self._view[:count])
        try:
            self._take_responses()
        except RemoteProtocolError as error:
            self._break("protocol", str(error), malformed=True)
        if self.state is PoolConnectionState.RETIRING:
            self._retire(self.reason)
        self._on_settled(self)

    def eof_received(self) -> bool:
        """Close the connection, because no more responses can arrive."""
        self._break("eof", "the node closed the connection before sending a complete response")
        return False

    def connection_lost(self, error: Exception | None) -> None:
        """Fail pending requests and report that the socket is closed."""
        if error is None:
            self._break("eof", "the connection was closed before a complete response arrived")
        else:
            self._break("reset", str(error) or type(error).__name__)
        self._on_gone(self)

    def pause_writing(self) -> None:
        """Stop accepting requests while the write buffer is full."""
        self.is_writable = False

    def resume_writing(self) -> None:
        """Accept requests again."""
        self.is_writable = True
        self._on_settled(self)

    # --- Receiving ---

    def _take_responses(self) -> None:
        queue, next_response = self._queue, self._wire.next_response
        while queue:
            exchange = queue[0]
            decoded = next_response(exchange.operation)
            if decoded is NEED_DATA:
                return
            is_farewell = type(decoded.response) is NotUnderstood
            if decoded.correlation != exchange.correlation and not is_farewell:
                raise RemoteProtocolError("the response has another request's correlation ID")
            queue.popleft()
            self.pending -= 1
            self.pending_bytes -= exchange.size
            exchange.end(decoded)
            if is_farewell:
                self._break(
                    "protocol", "the node could not decode an earlier request on this connection"
                )
                return
        self.kind = None
        self.idle_since = self._loop.time()
        if self._wire.has_unread:
            self._break("unsolicited", "the node sent data without a request")

    def _retire(self, reason: str) -> None:
        if self.state is PoolConnectionState.OPEN:
            self._leave_open(PoolConnectionState.RETIRING, reason)
        if not any(exchange.is_awaited for exchange in self._queue):
            self.abort(reason)

    def _break(self, reason: str, detail: str, *, malformed: bool = False) -> None:
        """Close the connection. Pending requests have an unknown outcome."""
        if self.state is PoolConnectionState.CLOSED:
            return
        self._leave_open(PoolConnectionState.CLOSED, reason)
        broken, self._queue = self._queue, deque()
        for exchange in broken:
            exchange.end(ResponseLost(reason, detail, is_malformed=malformed))
            malformed = False
        if self._transport is not None:
            self._transport.abort()

    def _leave_open(self, state: PoolConnectionState, reason: str) -> None:
        self.state = state
        self.is_open = False
        self.reason = self.reason or reason

    def __repr__(self) -> str:
        return f"<Connection {self.state.value} {self.reason} {self.pending} unanswered>"


def flush_all(connections: Sequence[PoolConnection]) -> None:
    """Flush each distinct connection once."""
    for connection in dict.fromkeys(connections):
        connection.flush()
