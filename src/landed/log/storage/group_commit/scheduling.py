"""Scheduling of commits: the queue of changes, the choice of thread, and background cleanup."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from concurrent.futures import Executor
from pathlib import Path
from typing import Final, Generic, NamedTuple, TypeVar

from msgspec import Struct

from landed._internal.clock import Clock
from landed._internal.errors import StorageError
from landed._internal.instrumentation import EventCallback
from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model import Mutation
from landed.log.model.requests import PlainWrite, keys_of
from landed.log.storage.group_commit.uncommitted import (
    CommitGroup,
    WriterOfAggregate,
    size_of_change,
)
from landed.log.storage.interface import LogStore, ResponseCallback, Staged

# --- Test hooks that pause, slow down or fail a flush. They are inactive in production.
#
# The environment variables apply only if ``LANDED_TEST=1``. ``LANDED_TEST_SLOW_FLUSH_MS`` delays
# every flush. If the file named by ``LANDED_TEST_FAIL_FLUSH_FILE`` exists, the next flush removes it
# and fails.


class FlushGate:
    """A hook that lets tests pause, delay or fail a writer's commits."""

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
        """Whether commits start immediately. False while a test pauses or delays them."""
        return not (self._is_held or self.slow_s)

    def hold(self) -> None:
        """Pause commits until ``release``, so that a test can observe uncommitted writes."""
        self._is_held = True

    def release(self) -> None:
        """Allow commits again after ``hold``, and start the one that was waiting, if any."""
        self._is_held = False
        held_flush = self._held
        self._held = None
        if held_flush is not None:
            held_flush()

    def enter(self, loop: asyncio.AbstractEventLoop, flush: Callable[[], None]) -> None:
        """Start a commit by calling ``flush``: now, or later if a test pauses or delays commits."""
        if self._is_held:
            self._held = flush
        elif self.slow_s:
            loop.call_later(self.slow_s, flush)
        else:
            flush()

    def raise_if_failing(self) -> None:
        """Raise an error if a test has asked for the next commit to fail.

        Raises:
            StorageError: The injected failure. Nothing was stored.
        """
        error = self.fails_next
        self.fails_next = None
        if error is not None:
            raise error
        if self._fail_file is not None and self._fail_file.exists():
            self._fail_file.unlink(missing_ok=True)
            raise StorageError("Flush failure injected by a test.")


# --- Heuristics that decide where a commit runs and how long it waits for more changes.

UNKNOWN_MS: Final = 100.0
"""Assumed commit duration before the first measurement."""
DECAY: Final = 0.8
"""Decay factor per commit. After a one-second stall, recovery takes about 30 fast commits."""

_T = TypeVar("_T")


def run_inline(work: Callable[..., _T], *arguments: object) -> asyncio.Future[_T]:
    """Call a function on the current thread and return a completed future with its outcome."""
    future: asyncio.Future[_T] = asyncio.get_running_loop().create_future()
    try:
        future.set_result(work(*arguments))
    except Exception as error:  # noqa: BLE001  # reported through the future
        future.set_exception(error)
    return future


class CommitTiming:
    """An estimate of how long a commit takes, used to decide if it may run on the event loop.

    The estimate is the longest recent duration, and it shrinks with each faster commit. The
    committing thread updates the estimate and the event loop reads it.
    """

    def __init__(self, limit_ms: float) -> None:
        """Create a tracker that considers commits fast while they take less than ``limit_ms``.

        With a limit of 0, no commit is fast.
        """
        self._limit_ms = limit_ms
        self.recent_ms = UNKNOWN_MS

    @property
    def is_fast(self) -> bool:
        """Whether recent commits were short enough to run on the event loop."""
        return self.recent_ms < self._limit_ms

    def record(self, ms: float) -> None:
        """Record that a commit took ``ms`` milliseconds."""
        self.recent_ms = max(ms, self.recent_ms * DECAY)


class CommitDelay:
    """A heuristic that briefly delays a commit so that it can include more writes.

    The delay ends when an event loop iteration brings no new write, or when the commit is as large
    as the previous one.
    """

    def __init__(self) -> None:
        self.last_count = 0
        """Number of changes in the previous group."""
        self._seen = 0

    def begin(self) -> None:
        """Reset the count of arrived writes, which is used to decide whether to delay a commit."""
        self._seen = 0

    def is_arriving(self, count: int) -> bool:
        """Return whether more writes are likely to arrive, so that the commit should wait for them.

        ``count`` is the number of changes collected so far. Call this once per event loop
        iteration.
        """
        brings_more = count > self._seen
        self._seen = count
        return brings_more and count < self.last_count


# --- Choice of the thread that runs a commit: the event loop or the writer thread.

_INLINE_BYTES_MAX: Final = 1024 * 1024
"""Larger groups never run on the event loop, because their rows may spill to disk."""


class Committer:
    """An executor that runs storage commits one at a time.

    A commit normally runs on a background thread. If recent commits were fast, it runs directly on
    the event loop, which saves the cost of switching threads.
    """

    def __init__(
        self, store: LogStore, thread: Executor, gate: FlushGate, *, clock: Clock, inline_ms: float
    ) -> None:
        """Create a committer.

        Commits run on the event loop while they take less than ``inline_ms`` milliseconds, and on
        ``thread`` otherwise.
        """
        self._store = store
        self._thread = thread
        self._gate = gate
        self._clock = clock
        self.timing = CommitTiming(inline_ms)
        """Recent durations of commits."""

    def begin(self, group: CommitGroup, *, is_store_free: bool) -> asyncio.Future[None]:
        """Start a commit and return a future for the result of ``LogStore.commit``.

        ``is_store_free`` means that the writer thread is idle, so the event loop may use the store.
        """
        try:
            self._gate.raise_if_failing()
        except StorageError as error:
            failed = asyncio.get_running_loop().create_future()
            failed.set_exception(error)
            return failed
        is_fast = self.timing.is_fast and group.bytes <= _INLINE_BYTES_MAX
        if is_fast and is_store_free and self._store.try_lock():
            return run_inline(self._commit, group.staged)
        return asyncio.get_running_loop().run_in_executor(self._thread, self._commit, group.staged)

    def _commit(self, group: Sequence[Staged]) -> None:
        began_ms = self._clock.monotonic_ms()
        self._store.commit(group)
        self.timing.record(self._clock.monotonic_ms() - began_ms)


# --- Incremental background removal of trimmed and deleted batches (rule C13).


class Reclaimer:
    """A scheduler that removes trimmed and deleted events from storage between commits."""

    def __init__(
        self,
        reclaim: Callable[[], int],
        executor: Executor,
        *,
        interval_s: float,
        on_event: EventCallback,
        on_finished: Callable[[], None],
    ) -> None:
        """Create the scheduler. ``on_finished`` is called after each cleanup step."""
        self._reclaim = reclaim
        self._executor = executor
        self._interval_s = interval_s
        self._on_event = on_event
        self._on_finished = on_finished
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._running: asyncio.Future[int] | None = None
        self._is_closed = False
        self._is_due = False
        self.expect()

    @property
    def is_idle(self) -> bool:
        """Whether no removal of trimmed or deleted events from storage is in progress."""
        return self._running is None

    def expect(self) -> None:
        """Schedule the removal of trimmed or deleted events from storage.

        If a removal is already running, another follows it, because the running one may miss the
        events that were deleted last.
        """
        if self._running is not None:
            self._is_due = True
        elif self._timer is None and not self._is_closed:
            self._timer = self._loop.call_later(self._interval_s, self._begin)

    async def run(self, step: Callable[[], int] | None = None) -> int:
        """Remove some trimmed or deleted events from storage now, with ``step`` if it is given.

        Return the number of batches removed. A batch holds one write's events for one aggregate.
        """
        while self._running is not None:
            await asyncio.wait([self._running])
        self._begin(step)
        return await asyncio.shield(self._slice())

    def close(self) -> None:
        """Stop scheduling the removal of deleted events from storage.

        A running removal completes.
        """
        self._is_closed = True
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _slice(self) -> asyncio.Future[int]:
        assert self._running is not None
        return self._running

    def _begin(self, step: Callable[[], int] | None = None) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._running = self._loop.run_in_executor(self._executor, step or self._reclaim)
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


# --- The queue of changes that await validation, and the limits on queued work.


class WaitingChange(NamedTuple):
    """A write, trim or delete that is queued for validation, with its response callback."""

    change: Mutation
    done: ResponseCallback
    is_revalidation: bool
    """Whether this is a revalidation after the change that it depended on ended (rule W19)."""


class WaitingPlain(Struct, frozen=True):
    """A request to append one event that is queued for validation, with its response callback."""

    change: PlainWrite
    done: ResponseCallback


Waiting = WaitingChange | WaitingPlain
_W = TypeVar("_W", bound=Waiting)


class WaitingChanges(Generic[_W]):
    """A FIFO queue of the write, trim and delete requests that are waiting to be validated.

    It also tracks the number and size of all requests that are not committed yet, so that the
    writer can reject new ones when overloaded.
    """

    def __init__(self, limits: Limits) -> None:
        self._count_max = limits.queued_writes_max
        self._bytes_max = limits.queued_bytes_max
        self.count = 0
        self.bytes = 0
        self.waiting: deque[_W] = deque()
        """Changes that wait for a lookup, in order of arrival."""

    def is_full(self) -> bool:
        """Return whether the queue has reached its limit on the number or total size of requests."""
        return self.count >= self._count_max or self.bytes >= self._bytes_max

    def wait(self, arrival: _W) -> None:
        """Append a write, trim or delete request to the queue of requests awaiting validation."""
        self.waiting.append(arrival)
        self._count(arrival.change)

    def take(self) -> _W:
        """Remove and return the oldest request in the queue of requests awaiting validation."""
        arrival = self.waiting.popleft()
        self._uncount(arrival.change)
        return arrival

    def take_all(self) -> list[_W]:
        """Empty the queue of requests awaiting validation, and return them, oldest first."""
        return [self.take() for _ in range(len(self.waiting))]

    def take_affecting(
        self, keys: Container[AggregateKey]
    ) -> list[tuple[ResponseCallback, AggregateKey]]:
        """Remove the queued requests that involve any of the aggregates in ``keys``.

        For each removed request, return its response callback and its first matching key.
        """
        removed = []
        for arrival in self.take_all():
            if affected_keys := [key for key in keys_of(arrival.change) if key in keys]:
                removed.append((arrival.done, affected_keys[0]))
            else:
                self.wait(arrival)
        return removed

    def needed(self) -> Iterator[WriterOfAggregate]:
        """Yield the (aggregate key, client id) pairs of all queued requests.

        The cache must not evict these entries, because the requests will be validated against them.
        """
        for arrival in self.waiting:
            for key in keys_of(arrival.change):
                yield key.packed, arrival.change.client_id.int

    def defer(self, change: Mutation, done: ResponseCallback, group: CommitGroup) -> None:
        """Postpone a request whose result depends on the uncommitted changes in ``group``.

        The request is validated again once the commit of ``group`` has succeeded or failed.
        """
        group.deferred.append((change, done))
        self._count(change)

    def take_deferred(self, group: CommitGroup) -> list[WaitingChange]:
        """Return the requests that were postponed until the commit of ``group`` finished.

        They no longer count toward the queue's size limits.
        """
        for change, _ in group.deferred:
            self._uncount(change)
        return [WaitingChange(change, done, True) for change, done in group.deferred]

    def _count(self, change: Mutation | PlainWrite) -> None:
        self.count += 1
        self.bytes += size_of_change(change)

    def _uncount(self, change: Mutation | PlainWrite) -> None:
        self.count -= 1
        self.bytes -= size_of_change(change)
