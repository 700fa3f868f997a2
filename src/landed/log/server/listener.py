"""The server's listening socket, timeout sweep and shutdown."""

from __future__ import annotations

import asyncio
import ssl
from typing import Final

from landed._internal.clock import Clock, WallMs
from landed._internal.errors import ListenFailedError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed._internal.sockets import ACCEPTED_AT_ONCE, bind, bind_unix, raise_backlog
from landed.log.limits import Limits
from landed.log.server.access import Access
from landed.log.server.session import Handshakes, Session
from landed.log.server.state import Admission, Counters, Shared
from landed.log.storage.interface import Engine

SUSPENDED_S: Final = 1.0
"""A sweep that is this late indicates that the process or machine was suspended."""
_SWEEP_MAX_S: Final = 0.5
_SWEEP_MIN_S: Final = 0.02


class Server:
    """A running log server. Create one with ``serve``."""

    def __init__(
        self,
        engine: Engine,
        limits: Limits,
        clock: Clock,
        on_event: EventCallback,
        *,
        access: Access | None = None,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._limits = limits
        self._on_event = on_event
        self._shared = Shared(
            engine,
            limits,
            on_event,
            self._loop,
            access=access,
            on_first=self._start_sweeping,
            on_empty=self._on_empty,
            on_engine_stopped=self._on_engine_stopped,
        )
        self._tls = tls
        self._listening: asyncio.Server | Handshakes | None = None
        self._sweeper: asyncio.TimerHandle | None = None
        self._suspended_s = 0.0
        self._stopped = asyncio.Event()
        self._empty = asyncio.Event()
        self._empty.set()
        shortest = min(limits.idle_timeout_s, limits.send_timeout_s, limits.drain_timeout_s)
        self._sweep_s = min(max(shortest / 4, _SWEEP_MIN_S), _SWEEP_MAX_S)
        self.started_at: WallMs = clock.wall_ms()
        self.host = ""
        self.port = 0

    @property
    def counters(self) -> Counters:
        """The totals of connections, requests and bytes since the server started."""
        return self._shared.counters

    @property
    def admission(self) -> Admission:
        """The limiter that caps the total memory used by requests across all connections."""
        return self._shared.admission

    @property
    def connections(self) -> int:
        """The number of client connections, including closed ones whose requests are still running."""
        return len(self._shared.sessions)

    @property
    def log_position(self) -> int:
        """The position of the newest change in the log, counted across all aggregates."""
        return self._shared.engine.position

    @property
    def unsent_bytes(self) -> int:
        """The total size of the responses that are buffered for sending, over all connections."""
        return sum(session.unsent_bytes for session in self._shared.sessions)

    @property
    def is_ready(self) -> bool:
        """Whether the server is accepting connections and its storage engine is running."""
        return self._listening is not None and not self._shared.engine.is_stopped

    async def listen(self, host: str, port: int) -> None:
        """Start accepting connections. A ``host`` that starts with ``/`` is a Unix socket path.

        Raises:
            ListenFailedError: The address is in use, not local or not permitted.
        """
        try:
            self._listening = await self._listen(host, port)
            if host.startswith("/"):
                self.host = host
            else:
                self.host, self.port = self._listening.sockets[0].getsockname()[:2]
            raise_backlog(self._listening.sockets)
        except OSError as error:
            raise ListenFailedError.of(host, port, error) from error
        self._on_event("server.listening", {"host": self.host, "port": self.port})

    async def _listen(self, host: str, port: int) -> asyncio.Server | Handshakes:
        shared = self._shared

        def session() -> Session:
            return Session(shared)

        unix = bind_unix(host) if host.startswith("/") else None
        if self._tls is not None:
            listening = unix or bind(host, port)
            return Handshakes(
                listening, self._tls, session, self._limits, shared.counters, self._on_event
            )
        if unix is not None:
            return await self._loop.create_unix_server(session, sock=unix, backlog=ACCEPTED_AT_ONCE)
        return await self._loop.create_server(session, host, port, backlog=ACCEPTED_AT_ONCE)

    def close_revoked(self) -> None:
        """Gracefully close the connections of callers whose permissions have changed."""
        access = self._shared.access
        for session in list(self._shared.sessions):
            if access and session.caller and not access.is_current(session.caller):
                session.finish()

    async def wait_stopped(self) -> None:
        """Wait until the storage engine has stopped, after which no requests can be served."""
        await self._stopped.wait()

    async def close(self, grace_s: float | None = None) -> None:
        """Stop listening, complete the fully received requests and close all connections.

        Connections are aborted after ``grace_s`` seconds (default ``shutdown_grace_s``), but the
        engine still executes their requests. The engine stays open. Idempotent.
        """
        self._shared.is_closing = True
        listening = self._listening
        self._listening = None
        if listening is not None:
            listening.close()
        for session in list(self._shared.sessions):
            session.finish()
        try:
            async with asyncio.timeout(self._grace(grace_s)):
                await self._empty.wait()
        except TimeoutError:
            self._cut_off()
            await asyncio.sleep(0)  # transports close in the next loop iteration
        if self._sweeper is not None:
            self._sweeper.cancel()
            self._sweeper = None
        if listening is not None:
            self._on_event("server.closed", {"port": self.port, "cut_off": self.connections})

    def _grace(self, grace_s: float | None) -> float:
        return self._limits.shutdown_grace_s if grace_s is None else grace_s

    def _cut_off(self) -> None:
        for session in list(self._shared.sessions):
            session.abort()

    def _start_sweeping(self) -> None:
        self._empty.clear()
        self._shared.now = self._loop.time() - self._suspended_s
        if self._sweeper is None:
            self._sweeper = self._loop.call_later(self._sweep_s, self._sweep)

    def _sweep(self) -> None:
        now = self._loop.time() - self._suspended_s
        late_s = now - self._shared.now - self._sweep_s
        if late_s > SUSPENDED_S:
            # Do not count the suspension as idle time, because client input is still unread.
            self._suspended_s += late_s
            now -= late_s
        self._shared.now = now
        for session in list(self._shared.sessions):
            session.sweep(now)
        self._sweeper = None
        if self._shared.sessions:
            self._sweeper = self._loop.call_later(self._sweep_s, self._sweep)

    def _on_empty(self) -> None:
        self._empty.set()

    def _on_engine_stopped(self) -> None:
        """Abort all connections when the storage engine stops.

        No responses are sent, because the outcomes of pending requests are unknown.
        """
        if self._stopped.is_set():
            return
        self._stopped.set()
        self._on_event("server.engine_stopped", {"connections": self.connections})
        self._shared.is_closing = True
        if self._listening is not None:
            self._listening.close()
        self._cut_off()


async def serve(
    engine: Engine,
    *,
    host: str = "127.0.0.1",
    port: int = 0,
    limits: Limits | None = None,
    clock: Clock,
    on_event: EventCallback = ignore_event,
    access: Access | None = None,
    tls: ssl.SSLContext | None = None,
) -> Server:
    """Start a server for an engine. The caller remains responsible for closing the engine.

    Args:
        engine: The storage engine.
        host: The address to listen on, or the path of a Unix socket.
        port: The TCP port. 0 selects a free one.
        limits: Resource limits. Defaults to ``Limits()``.
        clock: The source of the start time.
        on_event: Receives instrumentation and audit events.
        access: The permitted callers. ``None`` gives every client full access.
        tls: The server's TLS context. ``None`` disables encryption.

    Raises:
        ListenFailedError: The address is in use, not local or not permitted.
    """
    server = Server(engine, limits or Limits(), clock, on_event, access=access, tls=tls)
    await server.listen(host, port)
    return server
