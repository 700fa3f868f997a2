"""How a loop of a worker waits for new work, and how others wake it."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Final, NamedTuple

from landed.base.forks import PerProcess

DEBOUNCE_S: Final = 0.02
"""Wake-ups within this time are merged, so that a busy worker is not always querying."""
GROUP_WAIT_WRITES: Final = 3
"""Finished calls wait for those in progress for this many durations of the previous write."""
GROUP_WAIT_MAX_S: Final = 0.1
"""The limit of that wait, because a lock or an outage may have prolonged the previous write.

For the same reason, it also limits the dispatcher's wait between two claims (``_let_work_gather``).
"""

Notify = Callable[[], None]
"""Reports that there may be new work. Thread-safe, and neither blocks nor raises."""


def notify_noop() -> None:
    """Do nothing. Use this function as the wake-up callback when there is no worker to wake."""


class _Subscriber(NamedTuple):
    loop: asyncio.AbstractEventLoop
    wake: Notify
    serves_all_queues: bool


class Wakeup:
    """Wakes an application's workers after a commit. A lost wake-up only delays work until the next poll.

    Args:
        notify_remote: Wakes the workers of other processes.
    """

    def __init__(self, notify_remote: Notify = notify_noop) -> None:
        self._notify_remote = notify_remote
        self._lock = PerProcess(threading.Lock)
        self._subscribers: tuple[_Subscriber, ...] = ()

    @contextmanager
    def subscribe(self, wake: Notify, *, serves_all_queues: bool = False) -> Iterator[None]:
        """Register ``wake`` to be called on the running event loop whenever new work is announced.

        The registration lasts until the end of the ``with`` block.
        """
        subscriber = _Subscriber(asyncio.get_running_loop(), wake, serves_all_queues)
        with self._lock.get():
            self._subscribers = (*self._subscribers, subscriber)
        try:
            yield
        finally:
            with self._lock.get():
                self._subscribers = tuple(
                    other for other in self._subscribers if other is not subscriber
                )

    def notify(self) -> None:
        """Wake the workers so that they check for new work.

        Call this after committing the work, because they cannot see it earlier.
        """
        for subscriber in self._subscribers:
            with suppress(RuntimeError):  # the loop was closed while its worker was running
                subscriber.loop.call_soon_threadsafe(subscriber.wake)
        self.notify_remote()

    def notify_remote(self) -> None:
        """Wake the workers of other processes, unless a worker in this process serves every queue."""
        if not any(subscriber.serves_all_queues for subscriber in self._subscribers):
            self._notify_remote()


class Signal:
    """A reusable event that wakes waiting coroutines and can merge rapid wake-ups into one."""

    def __init__(self) -> None:
        self.next = asyncio.Event()
        """Set by the next wake-up. Read it before a query, so that a wake-up during the query counts."""
        self.is_debouncing = False
        """Whether a call of ``wake_debounced`` has yet to take effect."""
        self._timer: asyncio.TimerHandle | None = None
        self._quiet_from_s = 0.0

    def wake(self) -> None:
        """Immediately wake all coroutines that are waiting for this signal."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self.is_debouncing = False
        event = self.next
        self.next = asyncio.Event()
        event.set()

    def wake_later(self, seconds: float = DEBOUNCE_S) -> None:
        """Wake the coroutines waiting for this signal, after at most ``seconds``."""
        loop = asyncio.get_running_loop()
        if self._timer is not None:
            if self._timer.when() <= loop.time() + seconds:
                return
            self._timer.cancel()
        self._timer = loop.call_later(seconds, self.wake)

    def wake_debounced(self) -> None:
        """Wake the coroutines waiting for this signal, and debounce repeated calls.

        The first call wakes them at once. Calls that follow quickly are merged into one delayed
        wake-up.
        """
        now_s = asyncio.get_running_loop().time()
        if now_s < self._quiet_from_s:
            self.is_debouncing = True
            self.wake_later()
        else:
            self._quiet_from_s = now_s + DEBOUNCE_S
            self.wake()


class GroupWindow:
    """The time for which finished calls wait for those in progress, to be stored in one transaction.

    Responses arrive one by one, so most groups would otherwise hold one or two results. Slots that
    become free together are also claimed and started together.
    """

    def __init__(self) -> None:
        self._calls = 0
        self._is_stopping = False
        self._write_s = 0.0
        self._closed = Signal()

    @contextmanager
    def calling(self) -> Iterator[None]:
        """Mark a call as in progress. Add its result to the group before the next ``await``."""
        self._calls += 1
        try:
            yield
        finally:
            self._calls -= 1
            if not self._calls:
                self._closed.wake()

    def set_stopping(self, *, is_stopping: bool) -> None:
        """Set whether the worker is shutting down. No group waits during a shutdown."""
        self._is_stopping = is_stopping
        self._closed.wake()

    @asynccontextmanager
    async def writing(self, *, is_full: bool = False) -> AsyncIterator[None]:
        """Wait for the calls in progress, and then measure the block that stores the group."""
        clock = asyncio.get_running_loop().time
        if self._calls and not (is_full or self._is_stopping):
            wait_s = min(GROUP_WAIT_WRITES * self._write_s, GROUP_WAIT_MAX_S)
            with suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await self._closed.next.wait()
        started_s = clock()
        yield
        self._write_s = clock() - started_s
