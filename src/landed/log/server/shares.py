"""Fair sharing of server time and connections among callers.

Requests are charged by estimated cost, because one can cost as much as a thousand others. After
using server time, a caller waits for the same duration, which leaves half to the others. The same
applies to each organization as a whole.
"""

from __future__ import annotations

import asyncio
from typing import Final, Protocol

from landed.log.server.access import Caller

AHEAD_S: Final = 0.005
"""Shorter delays are skipped, because timers are not that precise."""
ALONE_S: Final = 1.0
"""A caller is throttled only if another one was served within this time."""
_NEVER: Final = float("-inf")


class Throttled(Protocol):
    """A connection that can be throttled."""

    def resume(self) -> None:
        """Resume processing requests."""

    def finish(self) -> None:
        """Close the connection gracefully."""


class _Contention:
    """A detector of contention between shares."""

    def __init__(self) -> None:
        self._last: Share | None = None
        self._changed_at = _NEVER

    def has_others(self, share: Share, now: float) -> bool:
        """Record that ``share`` is being served, and return whether another one was recently."""
        if share is not self._last:
            self._changed_at = _NEVER if self._last is None else now
            self._last = share
        return now - self._changed_at < ALONE_S


class Shares:
    """The shares of all callers of a server."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callers, self._organisations = _Contention(), _Contention()
        self._shares: dict[object, Share] = {}

    def of(self, caller: Caller) -> Share:
        """Return the caller's share, whose parent is its organization's share."""
        share = self._shares.get(caller.proof)
        if share is None:
            key = caller.organisation or caller.name
            above = self._shares.get(key) or Share(self._loop, self._organisations)
            self._shares[key] = above
            share = self._shares[caller.proof] = Share(self._loop, self._callers, above)
        return share

    def largest(self) -> Share | None:
        """Return the share with the most connections."""
        return max(self._shares.values(), key=lambda share: len(share.connections), default=None)


class Share:
    """The time budget and connections of one caller or organization.

    Args:
        loop: The event loop.
        rivals: The contention detector. Without access control it is ``None``, and each
            connection has its own share that is always throttled.
        above: The parent share, which is charged too.
    """

    __slots__ = ("_above", "_free_at", "_loop", "_rivals", "_timer", "_waiting", "connections")

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        rivals: _Contention | None = None,
        above: Share | None = None,
    ) -> None:
        self._loop = loop
        self._rivals = rivals
        self._above = above
        self._free_at = _NEVER
        self._waiting: dict[Throttled, None] = {}
        self._timer: asyncio.TimerHandle | None = None
        self.connections: dict[Throttled, None] = {}

    def join(self, connection: Throttled) -> None:
        """Add a connection to this share and its parent."""
        self.connections[connection] = None
        if self._above is not None:
            self._above.join(connection)

    def leave(self, connection: Throttled) -> None:
        """Remove a connection from this share and its parent."""
        self.connections.pop(connection, None)
        if self._above is not None:
            self._above.leave(connection)

    def charge(self, cost_s: float) -> None:
        """Charge seconds of server time to this share and its parent."""
        self._free_at = max(self._free_at, self._loop.time()) + cost_s
        if self._above is not None:
            self._above.charge(cost_s)

    def must_wait(self) -> bool:
        """Return whether a new request must wait."""
        return bool(self._waiting) or self._waits_s() > AHEAD_S

    def wait(self, connection: Throttled) -> None:
        """Queue a connection. Its ``resume`` is called when the budget allows."""
        self._waiting[connection] = None
        if self._timer is None:
            self._timer = self._loop.call_later(max(0.0, self._waits_s()), self._next)

    def _waits_s(self) -> float:
        now = self._loop.time()
        has_others = self._rivals is None or self._rivals.has_others(self, now)
        own_s = self._free_at - now if has_others else 0.0
        return own_s if self._above is None else max(own_s, self._above._waits_s())

    def _next(self) -> None:
        if self._waits_s() <= AHEAD_S:
            connection = next(iter(self._waiting))
            del self._waiting[connection]
            connection.resume()  # it may rejoin the queue
        self._timer = None
        if self._waiting:
            self._timer = self._loop.call_later(max(0.0, self._waits_s()), self._next)
