"""On which thread a group is committed: the event loop's, the writer's own, or a part on each."""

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
"""Of a larger group the latest commits say nothing, and its rows may spill to the disk."""
_WAKES_S: Final = 0.0005
"""How long the loop waits for an idle thread to wake, at most."""


class Committer:
    """Commits one group at a time, where the latest commits say that it costs least."""

    def __init__(
        self, store: LogStore, thread: Executor, gate: FlushGate, *, clock: Clock, inline_ms: float
    ) -> None:
        """``inline_ms``: see ``Limits.inline_commit_ms``."""
        self._store = store
        self._thread = thread
        self._gate = gate
        self._clock = clock
        self.timing = CommitTiming(inline_ms)
        """Of whole commits."""
        self._preparing = CommitTiming(inline_ms)
        self._prepared_ms = 0.0

    def begin(self, group: Group, *, is_store_free: bool) -> asyncio.Future[None]:
        """Begin a commit; the future ends as ``LogStore.commit`` does.

        ``is_store_free``: the writer's thread is not working on the store, so the loop's may.
        """
        loop, staged = asyncio.get_running_loop(), group.staged
        is_fast = self.timing.is_fast or self._preparing.is_fast_for(len(staged))
        if not (is_fast and is_store_free and group.bytes <= _INLINE_BYTES_MAX):
            return loop.run_in_executor(self._thread, self._commit, staged)
        # Two threads would only take turns in making the rows of this group and in judging the
        # next, and both be through before the flush. So the next is judged during the flush.
        try:
            is_prepared = self._prepare(staged)
        except Exception as error:  # noqa: BLE001  # the future carries it
            failed = loop.create_future()
            failed.set_exception(error)
            return failed
        if is_prepared and self.timing.is_fast:
            return run_inline(self._flush, staged)
        return self._hand_over(staged)

    def _hand_over(self, group: Sequence[Staged]) -> asyncio.Future[None]:
        """Leave the rest of a commit to the writer's thread."""
        begun = threading.Event()

        def flush() -> None:
            begun.set()
            self._flush(group)

        future = asyncio.get_running_loop().run_in_executor(self._thread, flush)
        # From a busy loop the thread would get the interpreter's lock only after 5 ms.
        begun.wait(_WAKES_S)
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
            self._preparing.took(self._prepared_ms)

    def _flush(self, group: Sequence[Staged]) -> None:
        began_ms = self._clock.monotonic_ms()
        self._store.commit(group)
        self.timing.took(self._prepared_ms + self._clock.monotonic_ms() - began_ms)
