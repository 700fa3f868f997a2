"""Choice of the thread that runs a commit: the event loop, the writer thread, or both."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Sequence
from concurrent.futures import Executor
from typing import Final

from landed.log.storage.group_commit.flush_gate import FlushGate
from landed.log.storage.group_commit.group import Group
from landed.log.storage.group_commit.timing import CommitTiming, run_inline
from landed.log.storage.interface import LogStore, Staged
from landed.shared.clock import Clock

_INLINE_BYTES_MAX: Final = 1024 * 1024
"""Larger groups never run on the event loop, because their rows may spill to disk."""
_WAKE_TIMEOUT_S: Final = 0.0005
"""Maximum time that the event loop waits for the writer thread to wake up."""


class Committer:
    """Runner for one commit at a time. It uses recent timings to pick the cheapest thread."""

    def __init__(
        self, store: LogStore, thread: Executor, gate: FlushGate, *, clock: Clock, inline_ms: float
    ) -> None:
        """Create a committer. For ``inline_ms``, see ``Limits.inline_commit_ms``."""
        self._store = store
        self._thread = thread
        self._gate = gate
        self._clock = clock
        self.timing = CommitTiming(inline_ms)
        """Recent durations of complete commits."""
        self._preparing = CommitTiming(inline_ms)
        self._prepared_ms = 0.0

    def begin(self, group: Group, *, is_store_free: bool) -> asyncio.Future[None]:
        """Start a commit and return a future for the result of ``LogStore.commit``.

        ``is_store_free`` means that the writer thread is idle, so the event loop may use the store.
        """
        loop, staged = asyncio.get_running_loop(), group.staged
        is_fast = self.timing.is_fast or self._preparing.is_fast_for(len(staged))
        if not (is_fast and is_store_free and group.bytes <= _INLINE_BYTES_MAX):
            return loop.run_in_executor(self._thread, self._commit, staged)
        # Building this group's rows and validating the next group would compete for the GIL. Build
        # the rows here, so that the next group is validated during the flush.
        try:
            is_prepared = self._prepare(staged)
        except Exception as error:  # noqa: BLE001  # reported through the future
            failed = loop.create_future()
            failed.set_exception(error)
            return failed
        if is_prepared and self.timing.is_fast:
            return run_inline(self._flush, staged)
        return self._hand_over(staged)

    def _hand_over(self, group: Sequence[Staged]) -> asyncio.Future[None]:
        """Run the flush on the writer thread."""
        begun = threading.Event()

        def flush() -> None:
            begun.set()
            self._flush(group)

        future = asyncio.get_running_loop().run_in_executor(self._thread, flush)
        # While the loop is busy, the thread would get the GIL only after 5 ms.
        begun.wait(_WAKE_TIMEOUT_S)
        return future

    def _commit(self, group: Sequence[Staged]) -> None:
        self._prepare(group)
        self._flush(group)

    def _prepare(self, group: Sequence[Staged]) -> bool:
        self._gate.raise_if_failing()
        began_ms = self._clock.monotonic_ms()
        try:
            return self._store.prepare(group)
        finally:
            self._prepared_ms = self._clock.monotonic_ms() - began_ms
            self._preparing.record(self._prepared_ms)

    def _flush(self, group: Sequence[Staged]) -> None:
        began_ms = self._clock.monotonic_ms()
        self._store.commit(group)
        self.timing.record(self._prepared_ms + self._clock.monotonic_ms() - began_ms)
