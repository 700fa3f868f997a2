"""State shared by all sessions of a server."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, Protocol

from landed.log.limits import Limits
from landed.log.server.access import Access, Caller
from landed.log.server.counters import Counters
from landed.log.server.memory_limit import Admission
from landed.log.server.shares import Shares
from landed.log.server.watches import Watches
from landed.log.storage.interface import Engine
from landed.shared.instrumentation import EventCallback

RECEIVE_BYTES: Final = 256 * 1024
"""Maximum bytes per socket read. Matches asyncio's default."""
CROWDED_RECEIVE_BYTES: Final = 4 * 1024
"""Maximum bytes per read above the memory limit. Reading can only be paused after a read."""


class Served(Protocol):
    """The session interface used by the server. See ``Session`` for details."""

    @property
    def unsent_bytes(self) -> int:
        """The number of response bytes in the write buffer."""

    @property
    def caller(self) -> Caller | None:
        """The authenticated caller."""

    def flush(self) -> None:
        """Send all ready responses."""

    def sweep(self, now: float) -> None:
        """Enforce timeouts."""

    def finish(self) -> None:
        """Close the connection gracefully."""

    def drop_slow(self, reason: str) -> None:
        """Disconnect a client that is not reading."""

    def abort(self) -> None:
        """Close the connection immediately."""


class Shared:
    """The engine, limits, counters and session registry of a server.

    All sessions share one receive buffer and copy out of it immediately. Separate buffers for 4,096
    connections would take a gigabyte.
    """

    def __init__(
        self,
        engine: Engine,
        limits: Limits,
        on_event: EventCallback,
        loop: asyncio.AbstractEventLoop,
        *,
        access: Access | None,
        on_first: Callable[[], None],
        on_empty: Callable[[], None],
        on_engine_stopped: Callable[[], None],
    ) -> None:
        self.engine = engine
        self.access = access
        """The permitted callers. ``None`` gives every client full access."""
        self.limits = limits
        self.on_event = on_event
        self.counters = Counters()
        self.watches = Watches(engine, loop, limits.unfiltered_watches_max)
        self.admission = Admission(limits.admitted_bytes_max)
        self.sessions: dict[Served, None] = {}
        """All sessions, including disconnected ones with unfinished requests."""
        self.silent: dict[Served, None] = {}
        """Sessions that have not sent a request, oldest first. They are evicted first."""
        self.choked: dict[Served, None] = {}
        """Sessions whose write buffer is full, longest blocked first."""
        self.now = loop.time()
        """Loop time of the last sweep, used as a cheap coarse clock."""
        self.shares = None if access is None else Shares(loop)
        """The callers' time budgets, if the server has access control."""
        self.is_closing = False
        self.on_first = on_first
        self.on_empty = on_empty
        self.on_engine_stopped = on_engine_stopped
        self.time = loop.time
        self._loop = loop
        self._scheduled: list[Served] = []
        self.buffer = memoryview(bytearray(RECEIVE_BYTES))
        """The receive buffer. Its contents are valid only until the next read."""
        self.crowded_buffer = self.buffer[:CROWDED_RECEIVE_BYTES]
        """The smaller receive buffer used while ``admission.is_full``."""

    def joined(self, session: Served) -> None:
        """Register a new session."""
        if not self.sessions:
            self.on_first()
        self.sessions[session] = self.silent[session] = None

    def left(self, session: Served) -> None:
        """Unregister a session that is closed and has no unfinished requests."""
        self.sessions.pop(session, None)
        self.silent.pop(session, None)
        if not self.sessions:
            self.on_empty()

    def make_room(self) -> bool:
        """Evict one connection, and return whether there was one to evict.

        The oldest silent connection goes first. Otherwise, a caller that holds more than half of
        the connection limit loses one.
        """
        if self.silent:
            silent = next(iter(self.silent))
            del self.silent[silent]
            silent.abort()
            return True
        largest = None if self.shares is None else self.shares.largest()
        if largest is None or len(largest.connections) <= self.limits.connections_max // 2:
            return False
        ended = next(iter(largest.connections))
        largest.leave(ended)
        ended.finish()
        return True

    def schedule_flush(self, session: Served) -> None:
        """Flush a session in the next event loop iteration."""
        if not self._scheduled:
            self._loop.call_soon(self._flush)
        self._scheduled.append(session)

    def relieve(self) -> None:
        """Disconnect the longest-blocked clients while unsent responses exceed the memory limit."""
        while sum(session.unsent_bytes for session in self.choked) > self.limits.admitted_bytes_max:
            next(iter(self.choked)).drop_slow(
                "unsent responses across all connections exceed the limit"
            )

    def _flush(self) -> None:
        scheduled, self._scheduled = self._scheduled, []
        for session in scheduled:
            session.flush()
