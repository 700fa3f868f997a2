"""What the sessions of one server have in common."""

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
"""What one read from a socket may bring; as much as a transport would allocate by itself."""
CROWDED_RECEIVE_BYTES: Final = 4 * 1024
"""The same once the server holds too much: a read brings bytes before reading can be stopped."""


class Served(Protocol):
    """A session, as far as the others of its server and the server itself deal with it."""

    @property
    def unsent_bytes(self) -> int: ...

    @property
    def caller(self) -> Caller | None: ...

    def flush(self) -> None: ...

    def sweep(self, now: float) -> None: ...

    def finish(self) -> None: ...

    def drop_slow(self, reason: str) -> None: ...

    def abort(self) -> None: ...


class Shared:
    """The engine, the bounds, the books, and one flush a loop turn.

    All sessions read into one buffer: a transport asks for it, fills it and hands it over in one
    step, and the session copies out of it at once. A buffer for each of 4,096 connections would
    be a gigabyte.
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
        """Who may use the server; None: every program that reaches it."""
        self.limits = limits
        self.on_event = on_event
        self.counters = Counters()
        self.watches = Watches(engine, loop, limits.unfiltered_watches_max)
        self.admission = Admission(limits.admitted_bytes_max)
        self.sessions: dict[Served, None] = {}
        """Those with a connection, and those that still have to carry out what it had sent."""
        self.silent: dict[Served, None] = {}
        """Those that have never asked anything, the longest connected first: they make room for others."""
        self.choked: dict[Served, None] = {}
        """Those whose clients do not take their answers fast enough, the longest so first."""
        self.now = loop.time()
        """Loop time of the last sweep: a coarse clock that costs nothing to read."""
        self.shares = None if access is None else Shares(loop)
        """Of the callers, where they are known."""
        self.is_closing = False
        self.on_first = on_first
        self.on_empty = on_empty
        self.on_engine_stopped = on_engine_stopped
        self.time = loop.time
        self._loop = loop
        self._scheduled: list[Served] = []
        self.buffer = memoryview(bytearray(RECEIVE_BYTES))
        """Where the next read of any session goes; to be copied before the one after it."""
        self.crowded_buffer = self.buffer[:CROWDED_RECEIVE_BYTES]
        """The same while ``admission.is_full``."""

    def joined(self, session: Served) -> None:
        """A connection begins."""
        if not self.sessions:
            self.on_first()
        self.sessions[session] = self.silent[session] = None

    def left(self, session: Served) -> None:
        """A connection is gone, and everything it had sent whole is carried out."""
        self.sessions.pop(session, None)
        self.silent.pop(session, None)
        if not self.sessions:
            self.on_empty()

    def make_room(self) -> bool:
        """End the connection that has been silent for longest, or one of a caller who has most of them.

        Returns:
            whether there is one to end.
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
        """Flush a session at the end of this loop turn, once, with all that is ready by then."""
        if not self._scheduled:
            self._loop.call_soon(self._flush)
        self._scheduled.append(session)

    def relieve(self) -> None:
        """Drop clients that do not read, the longest choked first, while too much is unsent.

        Their answers take the memory that all requests need.
        """
        while sum(session.unsent_bytes for session in self.choked) > self.limits.admitted_bytes_max:
            next(iter(self.choked)).drop_slow("too much unsent over all connections")

    def _flush(self) -> None:
        scheduled, self._scheduled = self._scheduled, []
        for session in scheduled:
            session.flush()
