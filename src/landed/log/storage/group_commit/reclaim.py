"""Incremental background removal of trimmed and deleted batches (rule C13)."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor

from landed.shared.instrumentation import EventCallback


class Reclaimer:
    """Scheduler that removes unreadable batches on the commit thread, between commits."""

    def __init__(
        self,
        reclaim: Callable[[], int],
        executor: Executor,
        *,
        interval_s: float,
        on_event: EventCallback,
        on_start: Callable[[], None],
        on_finished: Callable[[], None],
    ) -> None:
        """Create a reclaimer. Each ``reclaim`` call is between ``on_start`` and ``on_finished``."""
        self._reclaim = reclaim
        self._executor = executor
        self._interval_s = interval_s
        self._on_event = on_event
        self._began = on_start
        self._on_finished = on_finished
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._running: asyncio.Future[int] | None = None
        self._is_closed = False
        self._is_due = False
        self.expect()

    @property
    def is_idle(self) -> bool:
        """Whether no reclaim step is running."""
        return self._running is None

    def expect(self) -> None:
        """Schedule a reclaim step, because there may be unreadable batches.

        A running step may have missed them, so another is scheduled after it.
        """
        if self._running is not None:
            self._is_due = True
        elif self._timer is None and not self._is_closed:
            self._timer = self._loop.call_later(self._interval_s, self._begin)

    async def run(self) -> int:
        """Run one reclaim step now and return the number of batches removed."""
        while self._running is not None:
            await asyncio.wait([self._running])
        self._begin()
        return await asyncio.shield(self._slice())

    def close(self) -> None:
        """Stop scheduling steps. A running step completes."""
        self._is_closed = True
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _slice(self) -> asyncio.Future[int]:
        assert self._running is not None
        return self._running

    def _begin(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._began()
        self._running = self._loop.run_in_executor(self._executor, self._reclaim)
        self._running.add_done_callback(self._finish)

    def _finish(self, future: asyncio.Future[int]) -> None:
        self._running = None
        error = future.exception()
        if error is not None:
            self._on_event("writer.reclaim_failed", {"error": repr(error)})
            self.expect()
        elif future.result():
            self._on_event("writer.reclaimed", {"batches": future.result()})
            if not self._is_closed:
                self._begin()
        elif self._is_due:
            self._is_due = False
            self.expect()
        self._on_finished()
