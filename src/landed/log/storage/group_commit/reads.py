"""Reads of pages, aggregate details and the feed. They see only durable state."""

from __future__ import annotations

import asyncio
import math
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from functools import partial
from typing import Final, NamedTuple

from landed._internal.clock import Clock
from landed._internal.errors import StorageDamagedError, StorageError
from landed._internal.instrumentation import EventCallback
from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import PAGE_EVENTS_MAX, Limits
from landed.log.model import (
    AggregateMissing,
    BelowFirstVersion,
    FeedEntry,
    FeedPage,
    FeedRead,
    GetDetails,
    Head,
    Lifecycle,
    LogResponse,
    Mutation,
    Page,
    Read,
    Unknown,
)
from landed.log.model.requests import PlainWrite, build_details, count_events
from landed.log.storage.group_commit.scheduling import CommitTiming, run_inline
from landed.log.storage.group_commit.uncommitted import (
    CacheMiss,
    CommitGroup,
    UncommittedState,
    WriterOfAggregate,
)
from landed.log.storage.interface import LogStore, ResponseCallback, Staged, Stored

# --- Batched loading of cache misses, one lookup at a time.

Damaged = Mapping[AggregateKey, StorageDamagedError]
"""The error for each aggregate whose stored data is corrupt."""
_KeyAndClient = tuple[AggregateKey, ClientId]


class CacheLoader:
    """A loader that reads aggregate versions and client sequence numbers into the writer's cache.

    Only one database lookup runs at a time. Concurrent cache misses for the same key share a
    lookup.
    """

    def __init__(
        self,
        store: LogStore,
        uncommitted: UncommittedState,
        executor: Executor,
        loaded: Callable[[BaseException | None, Damaged], None],
        *,
        clock: Clock,
        inline_ms: float,
    ) -> None:
        """Create a loader that fills the writer's cache from the database.

        Args:
            store: The database to read from.
            uncommitted: The cache to fill.
            executor: Runs slow database queries on a thread.
            loaded: Called after each query with two arguments: the exception or None, and the
                aggregates whose stored data was found to be corrupt.
            clock: Measures the duration of queries.
            inline_ms: Queries run directly on the event loop as long as recent ones took less than
                this many milliseconds.
        """
        self._store = store
        self._uncommitted = uncommitted
        self._executor = executor
        self._on_loaded = loaded
        self._loop = asyncio.get_running_loop()
        # In order of arrival. The keys are built-in types, which hash faster.
        self._keys: dict[bytes, AggregateKey] = {}
        self._pairs: dict[WriterOfAggregate, _KeyAndClient] = {}
        self._busy_keys: dict[bytes, AggregateKey] = {}
        self._busy_pairs: dict[WriterOfAggregate, _KeyAndClient] = {}
        self._is_busy = False
        self._clock = clock
        self._pace = CommitTiming(inline_ms)

    def request_for(self, change: Mutation | PlainWrite) -> bool:
        """Schedule loading of the uncached state needed to validate a write, trim or delete.

        Return False if everything is already cached.
        """
        keys, pairs = self._uncommitted.uncached_parts(change)
        has_misses = bool(keys or pairs)
        if has_misses:
            self.request(keys, pairs)
        return has_misses

    def request(self, keys: Iterable[AggregateKey], pairs: Iterable[_KeyAndClient]) -> None:
        """Schedule loading of aggregate versions and client sequence numbers into the cache.

        The lookup starts in the next event loop iteration, or after the running lookup. Keys that
        are already being loaded are skipped, because a second lookup could return stale data.
        """
        for key in keys:
            if key.packed not in self._busy_keys:
                self._keys[key.packed] = key
        for pair in pairs:
            packed_pair = (pair[0].packed, pair[1].int)
            if packed_pair not in self._busy_pairs:
                self._pairs[packed_pair] = pair
        if not self._is_busy and (self._keys or self._pairs):
            self._is_busy = True
            self._loop.call_soon(self._begin)

    def _begin(self) -> None:
        self._busy_keys = self._keys
        self._keys = {}
        self._busy_pairs = self._pairs
        self._pairs = {}
        self._uncommitted.begin_lookup()
        lookup = list(self._busy_keys.values()), list(self._busy_pairs.values())
        if self._pace.is_fast:
            self._finish(run_inline(self._load, *lookup))
        else:
            future = self._loop.run_in_executor(self._executor, self._load, *lookup)
            future.add_done_callback(self._finish)

    def _load(self, keys: list[AggregateKey], pairs: list[_KeyAndClient]) -> tuple[Stored, Damaged]:
        """Query the store, and return the loaded state and an error for each corrupt aggregate.

        If the combined query hits corrupt data, each aggregate is loaded separately so that the
        others still succeed.
        """
        began_ms = self._clock.monotonic_ms()
        try:
            return self._store.load(keys, pairs), {}
        except StorageDamagedError:
            pass  # the loop below identifies the corrupt aggregates
        finally:
            self._pace.record(self._clock.monotonic_ms() - began_ms)
        stored = Stored({}, {})
        damaged = {}
        requested_keys = set(keys)
        pairs_of = defaultdict(list)
        for pair in pairs:
            pairs_of[pair[0]].append(pair)
        for key in dict.fromkeys([*keys, *pairs_of]):
            try:
                part = self._store.load([key] if key in requested_keys else [], pairs_of[key])
            except StorageDamagedError as error:
                damaged[key] = error
            else:
                stored.heads.update(part.heads)
                stored.sequences.update(part.sequences)
        return stored, damaged

    def _finish(self, future: asyncio.Future[tuple[Stored, Damaged]]) -> None:
        keys = list(self._busy_keys.values())
        self._busy_keys = {}
        pairs = list(self._busy_pairs.values())
        self._busy_pairs = {}
        error = future.exception()
        damaged: Damaged = {}
        if error is None:
            stored, damaged = future.result()
            if damaged:
                keys = [key for key in keys if key not in damaged]
                pairs = [pair for pair in pairs if pair[0] not in damaged]
            self._uncommitted.finish_lookup(keys, pairs, stored)
        else:
            self._uncommitted.cancel_lookup()
        self._is_busy = False
        self.request((), ())
        self._on_loaded(error, damaged)


# --- An in-memory buffer of the latest feed entries.
#
# Most feed reads request only these, and reading them from the store costs as much as several writes.

BYTES_MAX: Final = 2 * 1024 * 1024
"""Approximate buffer size: 0.1 s of a busy log. The response size limit also applies."""
_ENTRY_BYTES: Final = 256
"""Maximum size of an entry in a response, without its events."""


class RecentEntries:
    """An in-memory buffer of the newest log entries.

    Clients that follow the log's changes are served from it without a database query. The buffer is
    emptied whenever events are trimmed or deleted.
    """

    def __init__(self, position: int, *, response_bytes: int) -> None:
        """Create an empty buffer for the log entries that come after log position ``position``."""
        self._bytes_max = min(BYTES_MAX, response_bytes)
        self._groups: deque[tuple[Sequence[Staged], int]] = deque()
        """Each group's changes and their size in bytes."""
        self._after = position
        self._bytes = 0
        self._is_followed = False
        """Whether the feed has been read. Buffering slows writes, so it starts only then."""

    def add(self, group: CommitGroup) -> None:
        """Add a finished commit's log entries to the in-memory buffer of recent entries.

        The buffer is cleared instead if the commit removes events or no client has read the change
        feed.
        """
        if group.has_removals or not self._is_followed:
            self._groups.clear()
            self._bytes = 0
            self._after = group.staged[-1].position
            return
        size = group.bytes + _ENTRY_BYTES * len(group.staged)
        self._groups.append((group.staged, size))
        self._bytes += size
        while self._bytes > self._bytes_max:
            oldest, size = self._groups.popleft()
            self._bytes -= size
            self._after = oldest[-1].position

    def page(self, read: FeedRead) -> FeedPage | None:
        """Return the entries after a position, or None if some are not in the buffer."""
        self._is_followed = True
        if read.after < self._after:
            return None
        newer: list[Sequence[Staged]] = []
        for staged, _ in reversed(self._groups):
            if staged[-1].position <= read.after:
                break
            newer.append(staged)
        changes = [
            change
            for staged in reversed(newer)
            for change in staged
            if change.position > read.after
        ]
        entries: list[FeedEntry] = []
        events = 0
        for change in changes:
            batch = change.batch
            events += count_events(batch)
            if entries and events > read.limit:
                break
            entries.append(
                FeedEntry(change.position, change.key, change.kind, batch, change.head.version)
            )
        next_after = entries[-1].position if entries else read.after
        return FeedPage(tuple(entries), next_after, len(entries) == len(changes))


# --- Reads


_JOB_BYTES_MAX: Final = 2**20


class _PageRead(NamedTuple):
    """A queued request for a page of events, with the aggregate's version when it was queued."""

    read: Read
    head: Head
    done: ResponseCallback


class _FeedWaiter(NamedTuple):
    """A long-poll request that is waiting for new log entries, with its callback and timeout."""

    read: FeedRead
    done: ResponseCallback
    timer: asyncio.TimerHandle


class LogReader:
    """The part of ``GroupCommitWriter`` that serves read requests, from committed data only.

    Aggregate versions come from the writer's cache. Events are read from the store on a thread
    pool.
    """

    def __init__(
        self,
        store: LogStore,
        uncommitted: UncommittedState,
        loader: CacheLoader,
        executor: Executor,
        *,
        limits: Limits,
        on_event: EventCallback,
        on_finished: Callable[[], None],
        position: int,
    ) -> None:
        """Create a reader. ``on_finished`` is called whenever pending reads have completed."""
        self._store = store
        self._uncommitted = uncommitted
        self._loader = loader
        self._executor = executor
        self._limits = limits
        self._on_event = on_event
        self._on_finished = on_finished
        self._loop = asyncio.get_running_loop()
        self._waiting_for_cache: list[tuple[Read | GetDetails, ResponseCallback]] = []
        self._queued: list[_PageRead] = []
        self._reading = 0
        """Threads that are reading pages."""
        self._waiters: dict[int, _FeedWaiter] = {}
        self._waiter_id = 0
        self._running = 0
        self._overtaken: list[tuple[Read, ResponseCallback, LogResponse]] = []
        """Reads that found a trim or delete that is stored and not yet visible, with their result."""
        self._is_ended = False
        self._recent = RecentEntries(position, response_bytes=limits.max_response_size)
        self.position = position
        """The newest feed position that is durable and visible."""

    @property
    def is_idle(self) -> bool:
        """Whether no reads of the log are queued or running. Waits for new entries do not count."""
        return not (self._waiting_for_cache or self._queued or self._running)

    def submit(self, request: Read | GetDetails | FeedRead, done: ResponseCallback) -> None:
        """Start a read request, and call ``done`` with its response.

        The read sees every write that has already been acknowledged.
        """
        if isinstance(request, FeedRead):
            self._feed(request, done)
            return
        try:
            response = self._decide(request, done)
        except CacheMiss:
            self._waiting_for_cache.append((request, done))
            self._loader.request((request.key,), ())
            return
        if response is not None:
            done(response)

    def _decide(self, request: Read | GetDetails, done: ResponseCallback) -> LogResponse | None:
        """Return the response to a read request if the cached aggregate metadata is enough.

        Otherwise, queue a database query for the events and return None. Raises ``CacheMiss`` if
        the aggregate is not cached.
        """
        head = self._uncommitted.visible(request.key)
        if isinstance(request, GetDetails):
            return build_details(request.key, head)
        if head.lifecycle is not Lifecycle.LIVE:
            return AggregateMissing(request.key)
        filters = request.filters
        if filters.from_version < head.first_version:
            return BelowFirstVersion(filters.from_version, head.first_version)
        end = head.version if filters.to_version is None else filters.to_version
        if filters.from_version > min(end, head.version):
            return Page((), None)
        if not self._queued:
            self._loop.call_soon(self._dispatch)
        self._queued.append(_PageRead(request, head, done))
        return None

    def on_loaded(self, error: BaseException | None, damaged: Damaged) -> None:
        """Resume the reads that were waiting for their aggregate to be loaded into the cache."""
        cold = self._waiting_for_cache
        self._waiting_for_cache = []
        for request, done in cold:
            failure = error or damaged.get(request.key)
            if failure is None:
                self.submit(request, done)
            else:
                done(Unknown(f"the store could not be read: {failure}"))

    # --- pages

    def _dispatch(self) -> None:
        """Distribute the queued reads among the free reader threads, one job per thread."""
        free_threads = self._limits.readers_max - self._reading
        if not (self._queued and free_threads):
            return
        queued = self._queued
        self._queued = []
        share = math.ceil(len(queued) / free_threads)
        for start in range(0, len(queued), share):
            part = queued[start : start + share]
            self._reading += 1
            self._running += 1
            future = self._loop.run_in_executor(self._executor, self._read_part, part)
            future.add_done_callback(partial(self._finish_part, part))

    def _read_part(self, part: list[_PageRead]) -> list[LogResponse]:
        """Return the responses to the first reads, and stop once they are large.

        Otherwise the pages of any number of clients would be in memory at once.
        """
        budget = self._limits.max_response_size
        responses: list[LogResponse] = []
        size = 0
        for read, head, _ in part:
            response: LogResponse
            try:
                response = self._store.read(read, head, budget)
            except StorageError as error:
                response = Unknown(f"the store could not be read: {error}")
            responses.append(response)
            if isinstance(response, Page):
                size += sum(
                    len(event.value) for batch in response.batches for event in batch.events
                )
            if size > _JOB_BYTES_MAX:
                break
        return responses

    def _finish_part(
        self, part: list[_PageRead], future: asyncio.Future[list[LogResponse]]
    ) -> None:
        self._running -= 1
        self._reading -= 1
        error = future.exception()
        if error is None:
            self._queued[:0] = part[len(future.result()) :]
        if self._queued:
            self._loop.call_soon(self._dispatch)
        if error is not None:
            self._on_event("writer.read_failed", {"error": repr(error), "reads": len(part)})
            for _, _, done in part:
                done(Unknown(f"the store could not be read: {error!r}"))
            self._on_finished()
            return
        for (read, head, done), response in zip(part, future.result(), strict=False):
            if isinstance(response, BelowFirstVersion | AggregateMissing):
                if self._is_outdated(read, head):
                    self.submit(read, done)
                    continue
                if self._uncommitted.has_pending(read.key) and not self._is_ended:
                    # Responding now would show a change that the next request might not see.
                    self._overtaken.append((read, done, response))
                    continue
            if isinstance(response, Unknown):
                self._on_event("writer.read_failed", {"error": response.detail, "reads": 1})
            done(response)
        self._on_finished()

    def _is_outdated(self, read: Read, head: Head) -> bool:
        """Return whether a trim or delete during this read may have removed some of its events."""
        try:
            current_head = self._uncommitted.visible(read.key)
        except CacheMiss:
            return True
        return (
            current_head.lifecycle is not Lifecycle.LIVE
            or current_head.generation != head.generation
            or current_head.first_version > read.filters.from_version
        )

    # --- the feed

    def _feed(self, read: FeedRead, done: ResponseCallback) -> None:
        if read.after < self.position:
            self._fetch(read, [done])
        elif read.wait_ms > 0:
            wait_s = min(read.wait_ms / 1000, self._limits.feed_wait_max_s)
            self._waiter_id += 1
            timer = self._loop.call_later(wait_s, self._expire, self._waiter_id)
            self._waiters[self._waiter_id] = _FeedWaiter(read, done, timer)
        else:
            done(FeedPage((), read.after, True))

    def _expire(self, waiter_id: int) -> None:
        waiter = self._waiters.pop(waiter_id)
        waiter.timer.cancel()
        waiter.done(FeedPage((), waiter.read.after, True))

    def on_published(self, group: CommitGroup) -> None:
        """Make a finished commit available to readers of the change feed.

        Its entries are added to the in-memory buffer, and long polls that wait for them are woken.
        """
        self._recent.add(group)
        position = group.staged[-1].position
        self.position = position
        overtaken = self._overtaken
        self._overtaken = []
        for page_read, done, _ in overtaken:
            self.submit(page_read, done)
        callbacks_by_read: dict[FeedRead, list[ResponseCallback]] = {}
        for waiter_id, waiter in list(self._waiters.items()):
            if waiter.read.after < position:
                del self._waiters[waiter_id]
                waiter.timer.cancel()
                callbacks_by_read.setdefault(waiter.read, []).append(waiter.done)
        for read, callbacks in callbacks_by_read.items():
            self._fetch(read, callbacks)

    def end_waiting(self) -> None:
        """Respond to every read that waits for a commit, at shutdown. Long polls get an empty page."""
        self._is_ended = True
        while self._overtaken:
            _, done, response = self._overtaken.pop(0)
            done(response)
        for waiter_id in list(self._waiters):
            self._expire(waiter_id)

    def _fetch(self, read: FeedRead, callbacks: list[ResponseCallback]) -> None:
        bounded = read._replace(limit=min(max(read.limit, 1), PAGE_EVENTS_MAX))
        page = self._recent.page(bounded)
        self._running += 1
        if page is not None:
            self._loop.call_soon(self._respond, callbacks, page)
            return
        visible = self.position
        future = self._loop.run_in_executor(
            self._executor, self._store.feed, bounded, self._limits.max_response_size
        )
        future.add_done_callback(partial(self._finish_fetch, read, callbacks, visible))

    def _finish_fetch(
        self,
        read: FeedRead,
        callbacks: list[ResponseCallback],
        visible: int,
        future: asyncio.Future[FeedPage],
    ) -> None:
        error = future.exception()
        response: LogResponse
        if error is None:
            response = self._up_to(visible, read, future.result())
        else:
            self._on_event("writer.read_failed", {"error": repr(error), "reads": len(callbacks)})
            response = Unknown(f"the store could not be read: {error}")
        self._respond(callbacks, response)

    def _respond(self, callbacks: Iterable[ResponseCallback], response: LogResponse) -> None:
        self._running -= 1
        for done in callbacks:
            done(response)
        self._on_finished()

    def _up_to(self, visible: int, read: FeedRead, page: FeedPage) -> FeedPage:
        """Return ``page`` without the log entries after position ``visible``.

        ``visible`` is the newest log position that was available to readers when the query began.
        Later entries are removed because a client might not be able to read their events yet.
        """
        if page.next_after <= visible:
            return page._replace(is_at_end=page.is_at_end and page.next_after >= self.position)
        entries = tuple(entry for entry in page.entries if entry.position <= visible)
        next_after = max(visible, read.after)
        return FeedPage(entries, next_after, next_after >= self.position)
