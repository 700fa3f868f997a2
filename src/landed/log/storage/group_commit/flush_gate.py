"""Test hooks that pause, slow down or fail a flush. They are inactive in production.

The environment variables apply only if ``LANDED_TEST=1``. ``LANDED_TEST_SLOW_FLUSH_MS`` delays
every flush. If the file named by ``LANDED_TEST_FAIL_FLUSH_FILE`` exists, the next flush removes it
and fails.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from pathlib import Path

from landed.shared.errors import StorageError


class FlushGate:
    """A test hook that runs before each flush of one writer."""

    def __init__(self, environment: Mapping[str, str]) -> None:
        is_test = environment.get("LANDED_TEST") == "1"
        file = environment.get("LANDED_TEST_FAIL_FLUSH_FILE") if is_test else None
        slow_ms = environment.get("LANDED_TEST_SLOW_FLUSH_MS", "0") if is_test else "0"
        self.slow_s = float(slow_ms or 0) / 1000
        """Delay before each flush, in event loop time (virtual in a simulation)."""
        self.fails_next: StorageError | None = None
        """An error for the next flush to raise instead of committing."""
        self._fail_file = Path(file) if file else None
        self._is_held = False
        self._held: Callable[[], None] | None = None

    @property
    def is_open(self) -> bool:
        """Whether flushes start without a pause or delay."""
        return not (self._is_held or self.slow_s)

    def hold(self) -> None:
        """Pause flushing until ``release``. Accepted changes stay uncommitted."""
        self._is_held = True

    def release(self) -> None:
        """Resume flushing."""
        self._is_held = False
        held, self._held = self._held, None
        if held is not None:
            held()

    def enter(self, loop: asyncio.AbstractEventLoop, flush: Callable[[], None]) -> None:
        """Call ``flush`` immediately, or later if a test has paused or delayed flushing."""
        if self._is_held:
            self._held = flush
        elif self.slow_s:
            loop.call_later(self.slow_s, flush)
        else:
            flush()

    def raise_if_failing(self) -> None:
        """Fail the flush if a test has requested it. Runs on the commit thread.

        Raises:
            StorageError: The injected failure. Nothing was stored.
        """
        error, self.fails_next = self.fails_next, None
        if error is not None:
            raise error
        if self._fail_file is not None and self._fail_file.exists():
            self._fail_file.unlink(missing_ok=True)
            raise StorageError("Flush failure injected by a test.")
