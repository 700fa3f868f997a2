"""Concurrency limits and fair shares for the handlers, jobs and ``done`` functions of one process."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from itertools import count
from typing import Final

from landed.worker.definitions.registry import Handler
from landed.worker.dispatch.loops import POLL_S
from landed.worker.dispatch.overdue import PER_FUNCTION_MAX, RECHECK_S, OverdueThreads
from landed.worker.store.claims import ClaimRequest
from landed.worker.transaction.non_atomic import NonAtomicHandler

_RESERVE_FROM: Final = 3
"""With at least this many shared slots, one is reserved for functions that have nothing running."""
_DEPTH: Final = 2
"""Tasks claimed per shared slot, so that a free slot does not wait for a claim."""
_QUICK_DEPTH: Final = 4
"""The same for quick tasks, so that one claim serves many. With more, a worker hoards tasks that turn slow."""
_QUICK_S: Final = 0.4
"""Tasks that take longer are not claimed far ahead, since another worker could start them sooner."""
LONG_S: Final = 5.0
"""A task with ``atomic=False`` that has run for this long may well run for an hour."""


@dataclass(eq=False)
class _FunctionSlots:
    name: str
    concurrency: int | None
    """``None`` if the function uses the shared slots."""
    batch: int
    """The most tasks that are claimed for one slot at present."""
    is_atomic: bool
    names: list[str] = field(default_factory=list)
    depth: int = _DEPTH
    """Depends on the duration of the function's last task."""
    running: int = 0
    last_start: int = 0
    waiting_since_s: float = 0.0
    """The monotonic time since which tasks have been waiting, and none of them has started."""
    left_to_others_until_s: float = 0.0
    """Until this monotonic time, its tasks are claimed only if one can start."""
    waiters: deque[asyncio.Future[bool]] = field(default_factory=deque)


class Slots:
    """The concurrency limiter for handlers and jobs. Each running task or batch occupies one slot.

    A function registered with ``concurrency=`` has that many slots of its own, which shared_limits.py
    divides among the workers. All other functions share a pool of slots. A free shared slot goes to the
    function with the fewest running tasks. An overdue thread takes no slot from other functions, but
    counts against its own function's limit.

    Args:
        handlers: All handlers and jobs that the worker runs.
        concurrency: The number of shared slots.
        is_serial: Whether to run only one task at a time, apart from long ones, as SQLite requires.
        overdue: The worker's overdue threads. Call ``grant`` when one has ended.
    """

    def __init__(
        self,
        handlers: Iterable[Handler],
        concurrency: int,
        *,
        is_serial: bool,
        overdue: OverdueThreads,
    ) -> None:
        # A function has one Handler for each event type. They share one Limits object.
        self._functions: dict[int, _FunctionSlots] = {}
        for handler in handlers:
            batch = 1 if is_serial else (handler.limits.batch or 1)
            is_atomic = not isinstance(handler.function, NonAtomicHandler)
            function = _FunctionSlots(
                handler.function_name, handler.limits.concurrency, batch, is_atomic
            )
            function = self._functions.setdefault(id(handler.limits), function)
            function.names += handler.names
        self._by_name = {
            name: function for function in self._functions.values() for name in function.names
        }
        self.batches = {
            name: function.batch for name, function in self._by_name.items() if function.batch > 1
        }
        """The batch size of each function whose tasks can share a slot, by name."""
        sharing_count = sum(function.concurrency is None for function in self._functions.values())
        self._concurrency = concurrency
        self._reserved = 1 if sharing_count > 1 and concurrency >= _RESERVE_FROM else 0
        self._is_serial = is_serial
        self._overdue = overdue
        self._running = 0
        self._running_shared = 0
        self._running_long = 0
        self._running_long_shared = 0
        self._waiting: dict[_FunctionSlots, None] = {}
        self._starts = count(1)
        self._is_closed = False

    def count_for(self, handlers: Iterable[Handler]) -> int:
        """Return the maximum number of tasks that these handlers together can run at once."""
        functions = {self._functions[id(handler.limits)] for handler in handlers}
        limits = [function.concurrency for function in functions]
        total = sum(filter(None, limits))
        if None in limits:
            total += self._concurrency
        return min(total, 1) if self._is_serial else total

    def set_closed(self, *, is_closed: bool) -> None:
        """Set whether the concurrency limiter blocks all new tasks from starting.

        With ``is_closed=True``, tasks that are already waiting to start are rejected too.
        """
        self._is_closed = is_closed
        self.grant()

    def set_batching(self, name: str, *, is_batching: bool) -> bool:
        """Set whether a function with ``batch=`` claims whole batches, and return the previous setting."""
        function = self._by_name[name]
        previous_size = function.batch
        function.batch = self.batches[name] if is_batching else 1
        return previous_size > 1

    def request(self, held: Mapping[str, int]) -> ClaimRequest:
        """Return how many more tasks the worker may take from the queue, per function.

        ``held`` maps each function's name to the number of its tasks or batches that the worker has
        already taken.
        """
        counts = {
            function: sum(held.get(name, 0) for name in function.names) if held else 0
            for function in self._functions.values()
        }
        shared_counts = [
            count for function, count in counts.items() if function.concurrency is None
        ]
        active_count = sum(map(bool, shared_counts))
        prefetch = self._concurrency * max((function.depth for function in counts), default=_DEPTH)
        total = max(0, prefetch - sum(shared_counts)) + min(len(shared_counts), prefetch)
        now_s = time.monotonic()
        limits: dict[str, int] = {}
        for function, held_count in counts.items():
            # The shared slots are divided among the functions that hold tasks, and this one.
            competitors = active_count if held_count else active_count + 1
            if function.concurrency is not None:
                room = max(0, function.concurrency - held_count)
                total += room * function.batch
            elif function.batch > 1:
                # A batch is claimed only for a free slot, so that its tasks accumulate meanwhile.
                share = max(1, self._concurrency // competitors)
                room = max(0, share - held_count)
                total += room * function.batch
            else:
                share = max(2, function.depth * self._concurrency // competitors)
                room = share - held_count if held_count <= share // 2 else 0  # refill in batches
            if self._is_held_back(function):
                room = 1  # shows whether work is waiting, and is then put back
            if now_s < function.left_to_others_until_s and not self._can_start(function):
                room = 0
            limits |= dict.fromkeys(function.names, room * function.batch)
        if not any(limits.values()):
            total = 0
        batches = {name: self._by_name[name].batch for name in self.batches}
        return ClaimRequest(limit=total, limits=limits, batches=batches)

    @asynccontextmanager
    async def occupy(self, handler: Handler) -> AsyncIterator[bool]:
        """Wait until the concurrency limit allows a task to run, and count it as running within the block.

        Yield ``False`` if the task may not start.
        """
        function = self._functions[id(handler.limits)]
        loop = asyncio.get_running_loop()
        granted: asyncio.Future[bool] = loop.create_future()
        if not function.waiters:
            function.waiting_since_s = time.monotonic()
        function.waiters.append(granted)
        self._waiting[function] = None
        self.grant()
        try:
            has_slot = await granted
            started_s = loop.time()
            yield has_slot
            if has_slot and function.concurrency is None and not self._is_serial:
                function.depth = _QUICK_DEPTH if loop.time() - started_s < _QUICK_S else _DEPTH
        finally:
            if not granted.cancelled():
                self._add_running(function, -1)
                self.grant()

    @contextmanager
    def running_long(self, handler: Handler) -> Iterator[None]:
        """Count the caller's task as a long one without a transaction. On SQLite, others run beside it."""
        function = self._functions[id(handler.limits)]
        self._add_running_long(function, 1)
        self.grant()
        try:
            yield
        finally:
            self._add_running_long(function, -1)

    def reject_stuck_waiters(self) -> None:
        """Reject the tasks that wait behind long ones, so that another worker can start them."""
        if not self._running_long:
            return
        now_s = time.monotonic()
        for function in list(self._waiting):
            if now_s - function.waiting_since_s > LONG_S:
                function.left_to_others_until_s = now_s + 2 * POLL_S
                while function.waiters:
                    self._wake_first(function, has_slot=False)

    def leave_to_others(self, handler: Handler) -> None:
        """Claim none of a function's tasks for ``RECHECK_S``, unless one can start."""
        self._functions[id(handler.limits)].left_to_others_until_s = time.monotonic() + RECHECK_S

    def grant(self) -> None:
        """Give the free slots to waiting tasks, and reject those that overdue threads hold back."""
        for function in list(filter(self._is_held_back, self._waiting)):
            while function.waiters:
                self._wake_first(function, has_slot=False)
        while ready := [function for function in self._waiting if self._can_start(function)]:
            function = min(
                ready,
                key=lambda waiting_function: (
                    waiting_function.running,
                    waiting_function.last_start,
                ),
            )
            function.last_start = next(self._starts)
            function.waiting_since_s = time.monotonic()
            self._wake_first(function, has_slot=not self._is_closed)

    def _wake_first(self, function: _FunctionSlots, *, has_slot: bool) -> None:
        granted = function.waiters.popleft()
        if not function.waiters:
            del self._waiting[function]
        if not granted.cancelled():
            granted.set_result(has_slot)
            self._add_running(function, 1)

    def _is_held_back(self, function: _FunctionSlots) -> bool:
        return self._overdue.count_against_limit(function.name) >= PER_FUNCTION_MAX

    def _can_start(self, function: _FunctionSlots) -> bool:
        if self._is_closed:
            return True
        if overdue_count := self._overdue.count_against_limit(function.name):
            # The running tasks may become overdue too.
            threads_max = max(PER_FUNCTION_MAX, function.concurrency or self._concurrency)
            if self._is_held_back(function) or function.running + overdue_count >= threads_max:
                return False
        if self._is_serial and self._running > self._running_long:
            return False
        if function.concurrency is not None:
            return function.running < function.concurrency
        if self._is_serial and self._running_long and not function.is_atomic:
            return False  # their own transactions could lock each other out, and be half done
        is_all_long = self._running_shared == self._running_long_shared
        if function.is_atomic and is_all_long and self._reserved:
            return True  # one extra slot, because hanging calls may hold all others for an hour
        reserved = self._reserved if function.running else 0
        return self._running_shared < self._concurrency - reserved

    def _add_running(self, function: _FunctionSlots, change: int) -> None:
        function.running += change
        self._running += change
        if function.concurrency is None:
            self._running_shared += change

    def _add_running_long(self, function: _FunctionSlots, change: int) -> None:
        self._running_long += change
        if function.concurrency is None:
            self._running_long_shared += change
