"""On which thread a group is committed: the event loop's, the writer's own, or a part on each."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Sequence
from concurrent.futures import Executor
from typing import Final

from landed.log.storage.group_commit.flush_gate import FlushGate
from landed.log.storage.group_commit.timing import CommitTiming, run_inline
from landed.log.storage.interface import LogStore, Staged
from landed.shared.clock import Clock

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

    def begin(self, group: Sequence[Staged], *, is_store_free: bool) -> asyncio.Future[None]:
        """Begin a commit; the future ends as ``LogStore.commit`` does.

        ``is_store_free``: the writer's thread is not working on the store, so the loop's may.
        """
        if is_store_free and self.timing.is_fast:
            return run_inline(self._commit, group)
        if is_store_free and self._preparing.is_fast_for(len(group)):
            # Two threads would only take turns in making the rows of this group and in judging the
            # next, and both be through before the flush. So the next is judged during the flush.
            prepared = run_inline(self._prepare, group)
            return self._hand_over(group) if prepared.exception() is None else prepared
        return asyncio.get_running_loop().run_in_executor(self._thread, self._commit, group)

    def _hand_over(self, group: Sequence[Staged]) -> asyncio.Future[None]:
        """Have a prepared group flushed on the writer's thread."""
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

    def _prepare(self, group: Sequence[Staged]) -> None:
        self._gate.raise_if_failing()
        began_ms = self._clock.monotonic_ms()
        try:
            self._store.prepare(group)
        except BaseException:
            # Perhaps it waited for a lock, and the next one will too.
            self.timing.took(self._clock.monotonic_ms() - began_ms)
            raise
        finally:
            self._prepared_ms = self._clock.monotonic_ms() - began_ms
            self._preparing.took(self._prepared_ms)

    def _flush(self, group: Sequence[Staged]) -> None:
        began_ms = self._clock.monotonic_ms()
        self._store.commit(group)
        self.timing.took(self._prepared_ms + self._clock.monotonic_ms() - began_ms)
