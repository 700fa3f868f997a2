"""A queue for duplicate requests in one process, which they enter before they take a database connection.

Without it, the duplicates of one slow request would exhaust the connection pool. The queue is only an
optimization: the database decides which request runs.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import Future, wait
from contextlib import asynccontextmanager, contextmanager

from landed.idempotency.refusals import key_in_use


class Turns:
    """Named locks that threads and event loops share."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._taken: dict[bytes, Future[None]] = {}

    @contextmanager
    def taken(self, name: bytes, *, wait_s: float) -> Iterator[None]:
        """Lock a name for the duration of the block.

        Raises:
            IdempotencyError: the lock was not released within ``wait_s`` seconds.
        """
        until = time.monotonic() + wait_s
        while (holder := self._take(name)) is not None:
            wait([holder], timeout=_left_s(until))
        try:
            yield
        finally:
            self._release(name)

    @asynccontextmanager
    async def taken_async(self, name: bytes, *, wait_s: float) -> AsyncIterator[None]:
        """Lock a name like ``taken``, without blocking the event loop."""
        until = time.monotonic() + wait_s
        while (holder := self._take(name)) is not None:
            # Unlike wait_for, this does not cancel the holder's future at a timeout.
            await asyncio.wait([asyncio.wrap_future(holder)], timeout=_left_s(until))
        try:
            yield
        finally:
            self._release(name)

    def _take(self, name: bytes) -> Future[None] | None:
        """Take the lock, or return a future that completes when its holder releases it."""
        with self._lock:
            holder = self._taken.get(name)
            if holder is None:
                self._taken[name] = Future()
            return holder

    def _release(self, name: bytes) -> None:
        with self._lock:
            released = self._taken.pop(name)
        released.set_result(None)


def _left_s(until: float) -> float:
    left_s = until - time.monotonic()
    if left_s <= 0:
        raise key_in_use()
    return left_s
