"""Callers that wait for a worker, which may be in another process, to finish their tasks.

The oldest waiter of a process queries for all of them, so their number does not change the load on the
database. On PostgreSQL it also tells the workers that it is waiting. Only then do they report each
finished task.
"""

from __future__ import annotations

import asyncio
import math
import os
import threading
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection, Hashable
from contextlib import ExitStack, suppress
from typing import Final

from sqlalchemy import Engine

from landed._internal import blocking
from landed.db.notifications import Notifier, listen
from landed.worker.loops import DEBOUNCE_S

WAITING: Final = "waiting:"
"""The prefix of the notification that a process sends while it has waiters."""
POLL_S: Final = 0.25
"""The longest delay without notifications, as on SQLite with a separate worker or behind PgBouncer."""

FindUnfinished = Callable[[list[Hashable]], Awaitable[Collection[Hashable]]]


class _Waiter(ABC):
    def __init__(self, subject: Hashable, deadline: float) -> None:
        self.subject = subject
        self.deadline = deadline
        self.is_finished = False

    def is_waiting(self) -> bool:
        return not self.is_finished and blocking.now_s() < self.deadline

    async def sleep(self, at_most_s: float = math.inf) -> None:
        await self._wait_until_woken(min(at_most_s, self.deadline - blocking.now_s()))

    @abstractmethod
    def wake(self) -> None: ...

    @abstractmethod
    async def _wait_until_woken(self, timeout_s: float) -> None: ...


class _WaitingTask(_Waiter):
    def __init__(self, subject: Hashable, deadline: float) -> None:
        super().__init__(subject, deadline)
        self._loop = asyncio.get_running_loop()
        self._woken = asyncio.Event()

    def wake(self) -> None:
        with suppress(RuntimeError):  # it has just left, and its loop is closed
            self._loop.call_soon_threadsafe(self._woken.set)

    async def _wait_until_woken(self, timeout_s: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._woken.wait()
        self._woken.clear()


class _WaitingThread(_Waiter):
    def __init__(self, subject: Hashable, deadline: float) -> None:
        super().__init__(subject, deadline)
        self._woken = threading.Event()

    def wake(self) -> None:
        self._woken.set()

    async def _wait_until_woken(self, timeout_s: float) -> None:
        self._woken.wait(min(timeout_s, threading.TIMEOUT_MAX))
        self._woken.clear()


class Waiters:
    """The waiters of one process. Threads and event loops can share one instance."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiters: list[_Waiter] = []
        self._listening = ExitStack()
        self._notifier: Notifier | None = None
        self._pid = os.getpid()

    def wake(self) -> None:
        """Report that a task has finished. Thread-safe, and does not block."""
        for oldest in self._waiters[:1]:
            oldest.wake()

    async def wait(
        self, subject: Hashable, find_unfinished: FindUnfinished, engine: Engine, *, deadline: float
    ) -> None:
        """Return when ``find_unfinished`` omits ``subject``, or at ``deadline``, a time like ``now_s``."""
        own = (_WaitingThread if blocking.is_blocking() else _WaitingTask)(subject, deadline)
        announce_at = 0.0
        with self._lock:
            self._waiters.append(own)
        self.wake()
        try:
            while own.is_waiting() and self._waiters[0] is not own:
                await own.sleep()
            while own.is_waiting():
                if engine.dialect.name == "postgresql" and blocking.now_s() >= announce_at:
                    announce_at = blocking.now_s() + POLL_S
                    self._announce(engine)
                await self._query(find_unfinished)
                if own.is_waiting():
                    await blocking.sleep(DEBOUNCE_S)  # a busy worker reports all the time
                    await own.sleep(POLL_S)
        finally:
            with self._lock:
                self._waiters.remove(own)
            self.wake()

    def close(self) -> None:
        """Stop listening for notifications, until the next wait."""
        with self._lock:
            notifier, self._notifier = self._notifier, None
            listening = self._listening.pop_all()
        if notifier is not None and self._pid == os.getpid():
            listening.close()
            notifier.close()

    async def _query(self, find_unfinished: FindUnfinished) -> None:
        waiters = list(self._waiters)
        unfinished = await find_unfinished([each.subject for each in waiters])
        for each in waiters:
            if each.subject not in unfinished:
                each.is_finished = True
                each.wake()

    def _announce(self, engine: Engine) -> None:
        def on_notification(sender: str) -> None:
            if not sender.startswith(WAITING):
                self.wake()

        with self._lock:
            if self._notifier is None or self._pid != os.getpid():  # threads do not survive a fork
                self._notifier, self._pid = Notifier(engine, prefix=WAITING), os.getpid()
                self._listening.enter_context(listen(engine, on_notification))
            self._notifier.notify()
