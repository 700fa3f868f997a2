"""Socket handling, flow control and timeouts for one client connection.

Sessions use no tasks. They are driven by callbacks from the transport, the engine and the server's
periodic timeout sweep.
"""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import socket
import ssl
from collections import defaultdict
from collections.abc import Callable
from enum import Enum, auto
from typing import Any, Final, cast

from landed._internal.instrumentation import EventCallback
from landed.log.limits import Limits
from landed.log.server.access import Caller
from landed.log.server.pipeline import TURN_S, RequestPipeline
from landed.log.server.state import Counters, Share, Shared

# --- Accepting TLS connections with a limit on pending handshakes.
#
# asyncio reports a connection only after its handshake, so connection limits would miss clients that
# never finish one. This module accepts and counts them first.

_EXHAUSTED: Final = frozenset({errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM})
_EXHAUSTED_S: Final = 1.0
"""Pause in accepting after the process runs out of file descriptors or memory."""

_HANDSHAKE_S: Final = 0.001
"""Estimated processing time of one handshake."""


class Handshakes:
    """A listener that accepts TLS connections and limits the number of concurrent handshakes.

    There is a limit per client address and a total limit. When either is reached, the oldest
    unfinished handshake is cancelled.
    """

    def __init__(
        self,
        listening: socket.socket,
        tls: ssl.SSLContext,
        session: Callable[[], asyncio.BaseProtocol],
        limits: Limits,
        counters: Counters,
        on_event: EventCallback,
    ) -> None:
        listening.setblocking(False)
        self.sockets = (listening,)
        self._tls = tls
        self._session = session
        self._limits = limits
        self._counters = counters
        self._on_event = on_event
        self._pending: dict[asyncio.Task[None], str] = {}
        """Pending handshakes and their networks, oldest first."""
        self._of_network: defaultdict[str, dict[asyncio.Task[None], None]] = defaultdict(dict)
        self._owed_s = 0.0
        self._accepting = asyncio.get_running_loop().create_task(self._accept())

    def __len__(self) -> int:
        return len(self._pending)

    def close(self) -> None:
        """Stop accepting connections and cancel pending handshakes."""
        for task in (self._accepting, *self._pending):
            task.cancel()
        self.sockets[0].close()

    async def _accept(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, address = await loop.sock_accept(self.sockets[0])
            except OSError as error:  # the client disconnected, or resources are exhausted
                self._on_event("server.accept_failed", {"error": str(error)})
                await asyncio.sleep(_EXHAUSTED_S if error.errno in _EXHAUSTED else 0)
                continue
            network = network_of(address)
            self._make_room(network)
            task = loop.create_task(self._handshake(connection, network))
            self._pending[task] = network
            self._of_network[network][task] = None
            task.add_done_callback(self._forget)
            # Pause for as long as the handshakes took, to leave time for open connections.
            rest_s = self._owed_s
            self._owed_s = 0.0
            await asyncio.sleep(rest_s)

    def _make_room(self, network: str) -> None:
        handshakes = self._of_network.get(network, ())
        if len(handshakes) >= self._limits.address_handshakes_max:
            oldest = next(iter(handshakes))
        elif len(self._pending) >= self._limits.handshakes_max:
            oldest = next(iter(self._pending))
        else:
            return
        self._forget(oldest)
        oldest.cancel()
        self._counters.connections_refused += 1
        self._on_event("server.connection_rejected", {"handshakes": len(self), "address": network})

    def _forget(self, task: asyncio.Task[None]) -> None:
        network = self._pending.pop(task, None)
        if network is not None:
            handshakes = self._of_network[network]
            del handshakes[task]
            if not handshakes:
                del self._of_network[network]

    async def _handshake(self, connection: socket.socket, network: str) -> None:
        loop = asyncio.get_running_loop()
        limit_s = self._limits.handshake_timeout_s
        try:
            try:
                async with asyncio.timeout(limit_s):
                    await _wait_for_first_byte(loop, connection)
            except BaseException:
                connection.close()
                raise
            await loop.connect_accepted_socket(
                self._session, connection, ssl=self._tls, ssl_handshake_timeout=limit_s
            )
            self._owed_s += _HANDSHAKE_S
        except (OSError, ValueError) as error:  # ssl raises both types
            if isinstance(error, ssl.SSLError):
                self._owed_s += _HANDSHAKE_S
            reason = str(error) or "the client sent no data"
            self._on_event("server.handshake_failed", {"address": network, "error": reason})


async def _wait_for_first_byte(loop: asyncio.AbstractEventLoop, connection: socket.socket) -> None:
    """Wait for the client's first byte before starting TLS, whose setup costs 300 KB and 0.5 ms."""
    connection.setblocking(False)
    is_readable = asyncio.Event()
    loop.add_reader(connection, is_readable.set)
    try:
        await is_readable.wait()
    finally:
        loop.remove_reader(connection)


def network_of(address: Any) -> str:
    """Return the key that groups a client's connections for the limits per IP address.

    The key is the IPv4 address, the IPv6 /64 network, or ``"unix"`` for a Unix socket.
    """
    try:
        host = ipaddress.ip_address(address[0])
    except (IndexError, TypeError, ValueError):  # a Unix socket, or already disconnected
        return "unix"
    if isinstance(host, ipaddress.IPv6Address):
        if host.ipv4_mapped is None:
            return str(ipaddress.ip_network((host.packed[:8] + bytes(8), 64)))
        host = host.ipv4_mapped
    return str(host)


# --- The session

READ_AHEAD_BYTES: Final = 256 * 1024
"""Maximum input buffered behind running requests before reading pauses."""


class SessionPhase(Enum):
    """The lifecycle state of a client connection."""

    OPEN = auto()
    """Requests are accepted."""
    FINISHING = auto()
    """No new input is accepted. Fully received requests are completed."""
    DRAINING = auto()
    """All responses are written and the write side is closed. Further input is discarded."""
    GONE = auto()
    """The connection is closed. Fully received requests are still executed."""


_OPEN: Final = SessionPhase.OPEN  # enum member lookup is slow


class Session(asyncio.BufferedProtocol):
    """The server's handler for one client socket, with its flow control and timeouts."""

    def __init__(self, shared: Shared) -> None:
        self._shared = shared
        self._pipeline = RequestPipeline(shared, self._schedule_flush)
        self._transport: asyncio.Transport | None = None
        self._phase = SessionPhase.OPEN
        self._is_flush_scheduled = False
        self._is_choked = False  # the transport's write buffer is full
        self._is_paused = False  # reading is paused
        self._is_crowded = False  # paused by the server's memory limit
        self._is_throttled = False  # paused by the caller's time budget
        self._is_input_over = False
        self._since = shared.now  # start of the current wait for the client
        self._written_bytes = 0
        self._delivered_bytes = 0
        self._delivered_at = shared.now

    # --- Transport callbacks ---

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Accept the connection, unless the server is full or closing."""
        shared = self._shared
        self._transport = cast("asyncio.Transport", transport)
        is_full = len(shared.sessions) >= shared.limits.connections_max
        if is_full:
            is_full = not shared.make_room()
        if shared.is_closing or is_full:
            shared.counters.connections_refused += 1
            shared.on_event("server.connection_rejected", {"connections": len(shared.sessions)})
            self._phase = SessionPhase.GONE
            self._transport.abort()
            return
        self._pipeline.address = network_of(transport.get_extra_info("peername"))
        if shared.access is not None:
            caller = shared.access.by_certificate(transport.get_extra_info("peercert"))
            if caller is not None:
                self._pipeline.set_caller(caller)
        shared.counters.connections_opened += 1
        shared.add_session(self)
        self._since = shared.now

    def get_buffer(self, _sizehint: int) -> memoryview:
        """Return the server's shared receive buffer."""
        shared = self._shared
        return shared.crowded_buffer if shared.admission.is_full else shared.buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Copy the bytes out of the shared buffer and start any complete requests."""
        shared = self._shared
        pipeline = self._pipeline
        if self._phase is not _OPEN:
            return  # discard the input until the drain timeout
        shared.counters.received_bytes += nbytes
        if not pipeline.undecoded:
            self._since = shared.now
        try:
            pipeline.receive(shared.buffer[:nbytes])
            self._advance()
        except Exception as error:  # noqa: BLE001  # a failure must affect only this session
            self._fail(error)
        else:
            if pipeline.undecoded:
                self._pause_if_needed()

    def eof_received(self) -> bool:
        """Handle the end of the client's input.

        Return True to keep the socket open for responses.
        """
        self._is_input_over = True
        if self._phase is SessionPhase.OPEN:
            self._phase = SessionPhase.FINISHING
            self._schedule_flush()
        return self._phase is SessionPhase.FINISHING and self._can_half_close

    def pause_writing(self) -> None:
        """Stop starting requests while the client is not reading its responses."""
        self._is_choked = True
        self._delivered_at = self._shared.now
        self._shared.choked[self] = None

    def resume_writing(self) -> None:
        """Resume processing requests, because the client is reading its responses again."""
        self._unchoke()
        self._schedule_flush()

    def connection_lost(self, _error: Exception | None) -> None:
        """Discard further responses after the client's socket has closed.

        Writes that were fully received are still executed.
        """
        self._transport = None
        if self._phase is SessionPhase.GONE:
            return
        self._phase = SessionPhase.GONE
        self._unchoke()
        self._pipeline.detach()
        self._schedule_flush()

    # --- Called by the server ---

    @property
    def caller(self) -> Caller | None:
        """The authenticated caller, if the server has access control."""
        return self._pipeline.caller

    @property
    def unsent_bytes(self) -> int:
        """The number of response bytes in the write buffer."""
        return 0 if self._transport is None else self._transport.get_write_buffer_size()

    def flush(self) -> None:
        """Send all ready responses in one write, then start any requests that were waiting."""
        self._is_flush_scheduled = False
        try:
            pipeline = self._pipeline
            frames = pipeline.take_responses()
            if frames:
                self._send(frames)
            if pipeline.may_advance:
                self._advance()
        except Exception as error:  # noqa: BLE001  # a failure must affect only this session
            self._fail(error)
            return
        if self._phase is not _OPEN or self._is_paused:
            self._settle()

    def make_room(self) -> None:
        """Resume reading from the client's socket, because the server has free memory again."""
        self._is_crowded = False
        self._since = self._shared.now
        self._resume_if_possible()

    def finish(self) -> None:
        """Stop accepting input, complete the fully received requests, then close."""
        if self._phase is SessionPhase.OPEN:
            self._phase = SessionPhase.FINISHING
            self._pipeline.end()
            self._schedule_flush()

    def sweep(self, now: float) -> None:
        """Close the connection if it has been idle, blocked on sending or shutting down for too long."""
        transport = self._transport
        limits = self._shared.limits
        if transport is None:
            return
        if (watcher := self._pipeline.watcher) is not None and watcher.is_overrun:
            self.drop_slow("its watches fell too far behind")
            return
        unsent = transport.get_write_buffer_size()
        if unsent:
            delivered = self._written_bytes - unsent
            if delivered > self._delivered_bytes:
                self._delivered_bytes = delivered
                self._delivered_at = now
            elif now - self._delivered_at > limits.send_timeout_s:
                self.drop_slow("the client did not read its responses in time")
            self._since = now
            return
        self._delivered_bytes = self._written_bytes
        self._delivered_at = now
        if self._phase is SessionPhase.DRAINING:
            if now - self._since > limits.drain_timeout_s:
                transport.abort()
        elif not self._pipeline.is_settled or self._is_crowded or self._is_throttled:
            self._since = now
        elif now - self._since > limits.idle_timeout_s and not transport.is_closing():
            # Closing TLS takes a while, and asyncio fails if a transport is closed twice.
            self._drop_idle()

    def drop_slow(self, reason: str) -> None:
        """Disconnect a client that is not reading its responses."""
        self._shared.counters.dropped_slow += 1
        self._shared.on_event(
            "server.client_dropped", {"reason": reason, "unsent_bytes": self.unsent_bytes}
        )
        self.abort()

    def abort(self) -> None:
        """Close the connection immediately. Fully received requests are still executed."""
        self._unchoke()
        self._pipeline.detach()
        if self._transport is not None:
            self._transport.abort()

    @property
    def _can_half_close(self) -> bool:
        """Whether the write side can be closed separately, which TLS does not support."""
        return self._transport is not None and self._transport.can_write_eof()

    # --- Internals ---

    def _schedule_flush(self) -> None:
        if not self._is_flush_scheduled:
            self._is_flush_scheduled = True
            self._shared.schedule_flush(self)

    def _advance(self) -> None:
        """Start the client's buffered requests, unless the connection is paused.

        It is paused while the client is not reading responses or has used too much server time.
        """
        if self._is_choked:
            return
        if self._phase is _OPEN:
            share = self._pipeline.share
            if self._is_throttled or (share is not None and share.must_wait()):
                self._throttle()
                return
        self._take_requests()

    def _take_requests(self) -> None:
        pipeline = self._pipeline
        if pipeline.advance():
            if pipeline.violation is None and self in self._shared.silent:
                # Only a valid request protects a connection from eviction.
                del self._shared.silent[self]
                if pipeline.share is not None:
                    pipeline.share.join(self)
            self._since = self._shared.now
            self._shared.admission.leave(self)
        if pipeline.owed_s or pipeline.share is not None:
            self._charge()
        if pipeline.violation is not None and self._phase is SessionPhase.OPEN:
            self._phase = SessionPhase.FINISHING
            self._schedule_flush()

    def _send(self, frames: list[bytes]) -> None:
        transport = self._transport
        shared = self._shared
        if transport is None:
            return
        data = frames[0] if len(frames) == 1 else b"".join(frames)
        transport.write(data)
        self._written_bytes += len(data)
        self._since = shared.now
        counters = shared.counters
        counters.responses += len(frames)
        counters.sent_bytes += len(data)
        counters.writes += 1
        if self._is_choked:
            if transport.get_write_buffer_size() > shared.limits.unsent_bytes_max:
                self.drop_slow("unsent responses exceed unsent_bytes_max")
            else:
                shared.relieve()

    def _pause_if_needed(self) -> None:
        pipeline = self._pipeline
        if self._is_paused or self._phase is not _OPEN or not pipeline.undecoded:
            return
        is_full = pipeline.undecoded > READ_AHEAD_BYTES and (pipeline.is_blocked or self._is_choked)
        self._is_crowded = self._shared.admission.must_wait(self)
        if (is_full or self._is_crowded) and self._transport is not None:
            self._is_paused = True
            self._transport.pause_reading()

    def _charge(self) -> None:
        """Add the estimated processing time of new requests to this client's total, for throttling.

        If the requests were expensive and more are buffered, pause the connection so that other
        clients are served first.
        """
        pipeline = self._pipeline
        cost_s = pipeline.owed_s
        pipeline.owed_s = 0.0
        share = pipeline.share
        if share is None:
            share = Share(asyncio.get_running_loop())
            pipeline.share = share
        if cost_s:
            share.charge(cost_s)
        if cost_s >= TURN_S and pipeline.may_advance:
            if self._phase is _OPEN:
                self._throttle()
            else:
                self._schedule_flush()  # a closing session is not throttled

    def _throttle(self) -> None:
        """Stop reading from a client that has used more than its share of the server's time.

        ``resume`` is called when it may continue.
        """
        share = self._pipeline.share
        transport = self._transport
        if self._is_throttled or share is None or transport is None:
            return
        self._is_throttled = True
        if not self._is_paused:
            self._is_paused = True
            transport.pause_reading()
        share.wait(self)

    def resume(self) -> None:
        """Start processing requests again after a pause for using too much server time."""
        self._is_throttled = False
        if self._phase is not _OPEN or self._is_choked:
            return  # processing resumes when that state ends
        try:
            self._take_requests()
        except Exception as error:  # noqa: BLE001  # a failure must affect only this session
            self._fail(error)
        else:
            self._resume_if_possible()

    def _resume_if_possible(self) -> None:
        is_held = self._is_crowded or self._is_throttled
        if not self._is_paused or is_held or self._transport is None:
            return
        if self._pipeline.undecoded > READ_AHEAD_BYTES and (
            self._pipeline.is_blocked or self._is_choked
        ):
            return
        self._is_paused = False
        self._transport.resume_reading()

    def _settle(self) -> None:
        """Resume reading from an open connection, or continue shutting down a closing one.

        Shutdown continues only after all of the connection's requests have completed.
        """
        if self._phase is SessionPhase.OPEN:
            self._resume_if_possible()
        elif not self._pipeline.is_settled or self._is_choked:
            return
        elif self._phase is SessionPhase.FINISHING:
            self._half_close()
        elif self._phase is SessionPhase.GONE:
            self._forget()

    def _half_close(self) -> None:
        """Close the sending side of the socket, and keep reading for a while.

        Closing a socket with unread input causes a TCP reset, which could make the client lose
        responses.
        """
        self._phase = SessionPhase.DRAINING
        self._since = self._shared.now
        self._release()
        transport = self._transport
        violation = self._pipeline.violation
        if transport is None:
            return
        if violation is not None and violation.farewell:
            transport.write(violation.farewell)
            self._written_bytes += len(violation.farewell)
        if self._is_input_over or not self._can_half_close:
            if not transport.is_closing():  # as in ``sweep``
                transport.close()
            return
        if self._is_paused:
            self._is_paused = False
            transport.resume_reading()
        transport.write_eof()

    def _drop_idle(self) -> None:
        self._shared.counters.dropped_idle += 1
        if self._pipeline.undecoded:
            self._shared.on_event("server.request_unfinished", {"bytes": self._pipeline.undecoded})
        if self._transport is not None:
            self._transport.close()

    def _fail(self, error: Exception) -> None:
        self._shared.on_event("server.session_failed", {"error": repr(error)})
        if self._transport is None:
            self._forget()
        self.abort()

    def _unchoke(self) -> None:
        self._is_choked = False
        self._shared.choked.pop(self, None)

    def _release(self) -> None:
        self._pipeline.discard()
        self._shared.admission.leave(self)

    def _forget(self) -> None:
        self._release()
        if (share := self._pipeline.share) is not None:
            share.leave(self)
        self._shared.remove_session(self)
