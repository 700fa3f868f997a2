"""In-process locks that serialize the commands on each aggregate.

Correctness does not depend on them, because expected versions detect concurrent writes. Without
them, 50 concurrent commands on one aggregate would cause 49 conflicts per round.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Final

from landed.log.ids import AggregateKey

HeldLocks = Sequence[AggregateKey]
"""The aggregates whose locks a command holds."""

NO_LOCKS: Final[HeldLocks] = ()


class AggregateLocks:
    """Per-aggregate locks for one process. Waiters acquire a lock in order of arrival."""

    def __init__(self) -> None:
        self._waiting: dict[bytes, deque[asyncio.Future[None]] | None] = {}
        """The waiters by packed key, because bytes are hashed in C.

        None means locked without waiters.
        """

    def try_acquire(self, keys: Sequence[AggregateKey]) -> bool:
        """Lock the aggregates in ``keys`` without waiting, and return True on success.

        If any aggregate is already locked, lock none and return False.
        """
        waiting = self._waiting
        for key in keys:
            if key.packed in waiting:
                return False
        for key in keys:
            waiting[key.packed] = None
        return True

    async def acquire(self, keys: Iterable[AggregateKey], *, timeout_s: float) -> HeldLocks | None:
        """Acquire the locks on all aggregates, in key order to prevent deadlocks.

        Returns:
            The keys to release afterwards, or None on timeout, in which case no lock is held.
        """
        sorted_keys = sorted(set(keys))
        if self.try_acquire(sorted_keys):
            return sorted_keys
        held_keys: list[AggregateKey] = []
        try:
            async with asyncio.timeout(timeout_s):
                for key in sorted_keys:
                    if not self.try_acquire((key,)):
                        await self._wait(key)
                    held_keys.append(key)
        except TimeoutError:
            self.release(held_keys)
            return None
        except asyncio.CancelledError:
            self.release(held_keys)
            raise
        return held_keys

    def release(self, held_locks: HeldLocks) -> None:
        """Unlock the given aggregates.

        Each lock passes to the task that has waited longest for it.
        """
        for key in held_locks:
            queue = self._waiting[key.packed]
            while queue:
                waiter = queue.popleft()
                if not waiter.done():
                    waiter.set_result(None)  # the waiter now owns the lock
                    break
            else:
                del self._waiting[key.packed]

    async def _wait(self, key: AggregateKey) -> None:
        waiter = asyncio.get_running_loop().create_future()
        queue = self._waiting[key.packed]
        if queue is None:
            queue = deque()
            self._waiting[key.packed] = queue
        queue.append(waiter)
        try:
            await waiter
        except asyncio.CancelledError:
            if not waiter.cancelled():  # the lock was granted just before the cancellation
                self.release((key,))
            raise
