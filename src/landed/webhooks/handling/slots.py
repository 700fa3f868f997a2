"""The ``concurrency`` limit of handlers, jobs and ``done`` functions within one worker process."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field

from landed.effects.declaring.registry import Handler, Registry
from landed.effects.queue.schedule import Destinations
from landed.webhooks.handling.settings import HandlingSettings


@dataclass(eq=False)
class SlotPool:
    """The slots of one function with ``concurrency=``, or those that all other functions share."""

    capacity: int
    """Claims held at most, including those that wait for ``running``."""
    running: asyncio.Semaphore
    refill_at: int = 1
    """Nothing is claimed until this many slots are free, so that claims come in batches."""
    held: int = 0
    destinations: list[str] = field(default_factory=list)

    @property
    def room(self) -> int:
        """The number of claims that may be added now."""
        free = self.capacity - self.held
        return free if free >= self.refill_at else 0


class Slots:
    """All slot pools of a worker. A function at its limit does not delay other functions."""

    def __init__(self, registry: Registry, settings: HandlingSettings, *, is_serial: bool) -> None:
        """``is_serial``: the database has a single writer, so only one function runs at a time."""
        writer = asyncio.Semaphore(1) if is_serial else None
        self._shared = SlotPool(
            settings.batch,
            writer or asyncio.Semaphore(settings.concurrency),
            refill_at=max(1, settings.batch // 2),
        )
        # By the identity of the Limits: a function has one Handler for each event type, and they share it.
        self._own: dict[int, SlotPool] = {}
        for handler in registry.all_handlers():
            concurrency = handler.limits.concurrency
            pool = self._shared
            if concurrency is not None:
                pool = self._own.setdefault(
                    id(handler.limits),
                    SlotPool(concurrency, writer or asyncio.Semaphore(concurrency)),
                )
            pool.destinations += handler.destinations
        self._pools = [self._shared, *self._own.values()]
        self.capacity = sum(pool.capacity for pool in self._pools)

    def pool_of(self, handler: Handler) -> SlotPool:
        """Return the pool that limits a handler."""
        return self._own.get(id(handler.limits), self._shared)

    def room(self) -> int:
        """Return the largest number of claims that one pool can take."""
        return max(pool.room for pool in self._pools)

    @property
    def is_throttling(self) -> bool:
        """Whether a claim skips due work because some function has no room."""
        return not all(pool.room for pool in self._pools)

    def claimable(self) -> Destinations:
        """Return the functions that have room. Work that only another release can do is never claimed (rule H52)."""
        names = tuple(name for pool in self._pools if pool.room for name in pool.destinations)
        return Destinations(names)
