"""One pipelined connection to a node.

Each response is matched to the oldest pending request and must echo its correlation ID. Any
mismatch closes the connection and leaves all pending requests with an unknown outcome, which is
safer than returning another request's response.
"""

from __future__ import annotations

import asyncio
import math
import socket
import time
from collections import deque
from collections.abc import Callable, Sequence
from enum import Enum
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from landed._internal.errors import NotSentError
from landed.log.client.options import NodeAddress, PoolOptions
from landed.log.errors import IdentityRejectedError, RemoteProtocolError
from landed.log.protocol.codes import text_of
from landed.log.protocol.connection import NEED_DATA, ClientConnection, ResponseReceived
from landed.log.protocol.key_pair import KeyPair
from landed.log.protocol.messages import (
    CLIENT_VERSIONS,
    ErrorResponse,
    Identified,
    Identify,
    NotUnderstood,
    Operation,
    in_version,
)

if TYPE_CHECKING:
    from ssl import SSLContext


# --- A pending request and its possible results.


class Sharing(Enum):
    """A request category that the pool uses to decide which requests may share a connection.

    Responses arrive in request order, so a slow request delays later ones on its connection. The
    pool therefore keeps reads and writes on separate connections where it can.
    """

    READ = "read"
    CHANGE = "change"
    """A write, trim or delete. These wait for a flush, which would delay reads behind them."""
    ALONE = "alone"
    """A request that needs its own connection because it may be slow or large."""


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
    """A client request that is waiting for a connection or for its response."""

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

    def end(self, result: RequestEnd) -> None:
        """Set the request's result, unless the caller has stopped waiting for it."""
        if not self.future.done():
            self.future.set_result(result)

    @property
    def is_awaited(self) -> bool:
        """Whether the caller is still waiting for the result."""
        return not self.future.done()


# --- The connection

READ_BUFFER_BYTES: Final = 64 * 1024
"""Maximum bytes per socket read."""


class PoolConnectionState(Enum):
    """The lifecycle state of a pooled connection.

    A connection never returns to an earlier state.
    """

    OPEN = "open"
    """Accepts requests."""
    RETIRING = "retiring"
    """Accepts no requests, and closes once no caller is waiting for a response."""
    CLOSED = "closed"


class PoolConnection(asyncio.BufferedProtocol):
    """A connection to a log server that can carry several requests at once.

    Args:
        loop: The event loop.
        options: The pool's options.
        version: The protocol version, one of ``CLIENT_VERSIONS``.
        on_capacity: Called when the connection gains capacity.
        on_gone: Called once, after the socket is closed.
    """

    kind: Sharing | None
    is_open: bool
    is_writable: bool

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        options: PoolOptions,
        *,
        version: int,
        on_capacity: Callable[[PoolConnection], None],
        on_gone: Callable[[PoolConnection], None],
    ) -> None:
        self._loop = loop
        self.wire = ClientConnection(version, options.max_request_bytes, options.max_response_bytes)
        self._older = None if version == CLIENT_VERSIONS[0] else version
        self._on_capacity = on_capacity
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

    def send(self, request: PendingRequest, now: float) -> None:
        """Buffer a request, to be written to the socket by the next ``flush``.

        If the connection fails after this call, assume that the server may have received the
        request.
        """
        assert self.is_open
        request.sent_over = self
        request.due = min(now + request.response_timeout_s, request.give_up_at)
        self._queue.append(request)
        frame = request.frame
        self._outgoing.append(frame if self._older is None else in_version(frame, self._older))
        self.kind = request.kind
        self.pending += 1
        self.pending_bytes += request.size
        self.carried += 1

    def flush(self) -> None:
        """Write all queued requests to the transport in one call."""
        assert self._transport is not None
        frames = self._outgoing
        self._outgoing = []
        self._transport.write(frames[0] if len(frames) == 1 else b"".join(frames))

    # --- Closing ---

    def detect_close(self) -> None:
        """Check whether the socket is closing, and if so, fail its pending requests.

        This detects a lost connection before asyncio calls ``connection_lost``.
        """
        if self._transport is not None and self._transport.is_closing():
            self._break("reset", "the connection was lost")

    def abandon(self, request: PendingRequest, reason: str) -> None:
        """Stop using this connection, because the request ``request`` was cancelled or expired.

        The connection accepts no new requests, and closes once its other requests have finished.
        Nothing happens if the response to ``request`` has already arrived.
        """
        if request in self._queue:
            self._retire(reason)

    def expire(self, now: float) -> float:
        """Fail the requests that timed out, and return the earliest deadline of the others.

        Times are on the event loop's clock. The result is infinity if no request is waiting.
        """
        next_due = math.inf
        is_late = False
        for request in self._queue:
            if request.is_awaited:
                if request.due <= now:
                    request.end(ResponseLost("timeout", "no complete response arrived in time"))
                    is_late = True
                else:
                    next_due = min(next_due, request.due)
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
        """Store the asyncio transport of the new connection. It is safe to call this twice."""
        self._transport = cast("asyncio.Transport", transport)

    def get_buffer(self, _sizehint: int) -> memoryview:
        """Return the receive buffer. The decoder copies from it before the next read."""
        return self._view

    def buffer_updated(self, count: int) -> None:
        """Decode the received bytes and complete the matching requests."""
        if self.state is PoolConnectionState.CLOSED:
            return
        self.wire.receive(self._view[:count])
        try:
            self._take_responses()
        except RemoteProtocolError as error:
            self._break("protocol", str(error), malformed=True)
        if self.state is PoolConnectionState.RETIRING:
            self._retire(self.reason)
        self._on_capacity(self)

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
        """Let the connection accept requests again, now that its write buffer has drained."""
        self.is_writable = True
        self._on_capacity(self)

    # --- Receiving ---

    def _take_responses(self) -> None:
        queue = self._queue
        next_response = self.wire.next_response
        while queue:
            request = queue[0]
            decoded = next_response(request.operation)
            if decoded is NEED_DATA:
                return
            is_final_error = type(decoded.response) is NotUnderstood
            if decoded.correlation != request.correlation and not is_final_error:
                raise RemoteProtocolError(
                    "The server sent a response with another request's correlation ID."
                )
            queue.popleft()
            self.pending -= 1
            self.pending_bytes -= request.size
            request.end(decoded)
            if is_final_error:
                self._break(
                    "protocol", "the node could not decode an earlier request on this connection"
                )
                return
        self.kind = None
        self.idle_since = self._loop.time()
        if self.wire.has_unread:
            self._break("unsolicited", "the node sent data without a request")

    def _retire(self, reason: str) -> None:
        if self.state is PoolConnectionState.OPEN:
            self._leave_open(PoolConnectionState.RETIRING, reason)
        if not any(request.is_awaited for request in self._queue):
            self.abort(reason)

    def _break(self, reason: str, detail: str, *, malformed: bool = False) -> None:
        """Abort the connection, and complete each pending request with ``ResponseLost``."""
        if self.state is PoolConnectionState.CLOSED:
            return
        self._leave_open(PoolConnectionState.CLOSED, reason)
        lost_requests = self._queue
        self._queue = deque()
        for request in lost_requests:
            request.end(ResponseLost(reason, detail, is_malformed=malformed))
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
    """Write the buffered requests of each connection to its socket."""
    for connection in dict.fromkeys(connections):
        connection.flush()


# --- Connection setup: name resolution, TLS, authentication and version negotiation.


class Dialler:
    """A factory that opens connections to one log server and performs the handshake.

    A connection calls ``on_capacity`` when it can take more requests, and ``on_gone`` when it has
    closed.
    """

    def __init__(
        self,
        address: NodeAddress,
        *,
        options: PoolOptions,
        loop: asyncio.AbstractEventLoop,
        on_capacity: Callable[[PoolConnection], None],
        on_gone: Callable[[PoolConnection], None],
    ) -> None:
        self._address = address
        self._options = options
        self._loop = loop
        self._on_capacity = on_capacity
        self._on_gone = on_gone
        self._tls = _tls_of(options)
        key = options.identity_key
        self._key_pair = None if key is None else KeyPair(Path(key).read_bytes())

    async def connect(self) -> PoolConnection:
        """Open a connection with the newest protocol version that both sides support.

        Versions are tried from newest to oldest, each with a handshake on a new connection.

        Raises:
            IdentityRejectedError: The server rejected the credentials.
            OSError: The server is unreachable or supports none of the client's versions.
        """
        problems = []
        for version in CLIENT_VERSIONS:
            connection = await self._open(version)
            problem = await self._identify(connection)
            if problem is None:
                return connection
            problems.append(problem)
        # A node hangs up on versions that it does not know, so the first failure may hide the cause.
        raise OSError(
            "Cannot connect to the log server, because the handshake failed: "
            f"{'; '.join(dict.fromkeys(problems))}"
        )

    async def _identify(self, connection: PoolConnection) -> str | None:
        """Send the ``Identify`` handshake.

        Return ``None`` on success, or a description of the failure.

        Raises:
            IdentityRejectedError: The node rejected the credentials.
        """
        future: asyncio.Future[RequestEnd] = self._loop.create_future()
        identify = Identify()
        if self._key_pair is not None:
            identify = self._key_pair.proof(time.time_ns() // 1_000_000)
        identify = identify._replace(api_key=self._options.api_key)
        frame = connection.wire.request(identify, None)
        ends_at = self._loop.time() + self._options.connect_timeout_s
        request = PendingRequest(
            Operation.IDENTIFY,
            Sharing.ALONE,
            frame,
            None,
            future,
            wait_until=ends_at,
            response_timeout_s=self._options.connect_timeout_s,
            give_up_at=ends_at,
        )
        connection.send(request, self._loop.time())
        connection.flush()
        try:
            result = await future
        except asyncio.CancelledError:  # possibly just as the response arrived
            connection.abort("cancelled")
            raise
        connection.carried = 0
        if isinstance(result, ResponseReceived) and isinstance(result.response, Identified):
            return None
        connection.abort("identity")
        if isinstance(result, ResponseReceived) and isinstance(result.response, ErrorResponse):
            raise self._identity_error(result.response, identify)
        if isinstance(result, ResponseLost):
            return result.detail
        return "the node did not understand the request"

    def _identity_error(self, failure: ErrorResponse, request: Identify) -> IdentityRejectedError:
        has_no_key = request.api_key is None and request.public_key is None
        problem = "requires a key" if has_no_key else "rejected the key"
        detail = text_of(failure.fields, "detail")
        advice = detail or "set LANDED_API_KEY to a key from `celeriant keys generate`"
        return IdentityRejectedError(f"{self._address} {problem} ({failure.code}): {advice}")

    async def _open(self, version: int) -> PoolConnection:
        """Connect to each resolved IP address until one succeeds.

        The connect timeout is divided among the addresses.
        """
        loop = self._loop

        def create_protocol() -> PoolConnection:
            return PoolConnection(
                loop,
                self._options,
                version=version,
                on_capacity=self._on_capacity,
                on_gone=self._on_gone,
            )

        host, port = self._address
        address_infos = await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        addresses = list(dict.fromkeys(info[4][:2] for info in address_infos))
        ends_at = loop.time() + self._options.connect_timeout_s
        failure: OSError = OSError(f"host {host!r} did not resolve to any address")
        for index, address in enumerate(addresses):
            share_s = (ends_at - loop.time()) / (len(addresses) - index)
            try:
                async with asyncio.timeout(share_s):
                    transport, connection = await loop.create_connection(
                        create_protocol,
                        *address,
                        ssl=self._tls,
                        server_hostname=host if self._tls else None,
                    )
            except OSError as error:
                failure = error
            else:
                connection.connection_made(transport)
                return connection
        raise failure


def _tls_of(options: PoolOptions) -> SSLContext | None:
    if not options.tls:
        return None
    from landed._internal.sockets import client_context  # noqa: PLC0415  # ssl is slow to import

    ca, certificate, key = (
        None if name is None else Path(name)
        for name in (options.tls_ca, options.tls_cert, options.tls_key)
    )
    return client_context(ca=ca, certificate=certificate, key=key)
