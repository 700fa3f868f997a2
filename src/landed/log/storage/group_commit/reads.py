"""Reads of pages, aggregate details and the feed. They see only durable state."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from concurrent.futures import Executor
from functools import partial
from typing import NamedTuple

from landed.log.limits import Limits
from landed.log.rules import (
    AggregateMissing,
    BelowFirstVersion,
    FeedPage,
    FeedRead,
    GetDetails,
    Head,
    Lifecycle,
    LogResponse,
    Page,
    Read,
    Unknown,
)
from landed.log.rules.reads import build_details
from landed.log.storage.group_commit.group import Group
from landed.log.storage.group_commit.loader import CacheLoader, Damaged
from landed.log.storage.group_commit.recent import RecentEntries
from landed.log.storage.group_commit.uncommitted import CacheMiss, UncommittedState
from landed.log.storage.interface import LogStore, ResponseCallback
from landed.shared.errors import StorageError
from landed.shared.instrumentation import EventCallback


class _PageRead(NamedTuple):
    """A read that needs the store, with the head that it was validated against."""

    read: Read
    head: Head
    reclaims: int
    done: ResponseCallback


class _Waiter(NamedTuple):
    """A long-polling feed read and its timer."""

    read: FeedRead
    done: ResponseCallback
    timer: asyncio.TimerHandle


class LogReader:
    """Handler for reads. It uses the cached heads, and the store when events are needed."""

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
        self._cold: list[tuple[Read | GetDetails, ResponseCallback]] = []
        self._queued: list[_PageRead] = []
        self._waiters: dict[int, _Waiter] = {}
        self._waiter_id = 0
        self._running = 0
        self._reclaims = 0
        self._recent = RecentEntries(position, response_bytes=limits.max_response_size)
        self.position = position
        """The newest feed position that is durable and visible."""

    @property
    def is_idle(self) -> bool:
        """Whether no reads are in progress. Long-polling feed reads do not count."""
        return not (self._cold or self._queued or self._running)

    def submit(self, request: Read | GetDetails | FeedRead, done: ResponseCallback) -> None:
        """Submit a read. It sees every change that has already been acknowledged."""
        if isinstance(request, FeedRead):
            self._feed(request, done)
            return
        try:
            response = self._decide(request, done)
        except CacheMiss:
            self._cold.append((request, done))
            self._loader.request((request.key,), ())
            return
        if response is not None:
            done(response)

    def _decide(self, request: Read | GetDetails, done: ResponseCallback) -> LogResponse | None:
        """Return a response from the visible head, or None after queuing a fetch.

        Raises CacheMiss.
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
        self._queued.append(_PageRead(request, head, self._reclaims, done))
        return None

    def loaded(self, error: BaseException | None, damaged: Damaged) -> None:
        """Resume the reads that were waiting for a lookup."""
        cold, self._cold = self._cold, []
        for request, done in cold:
            failure = error or damaged.get(request.key)
            if failure is None:
                self.submit(request, done)
            else:
                done(Unknown(f"the store could not be read: {failure}"))

    # --- pages

    def reclaiming(self) -> None:
        """Record that batches are about to be removed, so that running reads are rechecked."""
        self._reclaims += 1

    def _dispatch(self) -> None:
        """Distribute the queued reads among the reader threads, one job per thread."""
        queued, self._queued = self._queued, []
        share = -(-len(queued) // self._limits.readers_max)
        for at in range(0, len(queued), share):
            part = queued[at : at + share]
            self._running += 1
            future = self._loop.run_in_executor(self._executor, self._read_part, part)
            future.add_done_callback(partial(self._finish_part, part))

    def _read_part(self, part: list[_PageRead]) -> list[LogResponse]:
        budget = self._limits.max_response_size
        responses: list[LogResponse] = []
        for read, head, _, _ in part:
            try:
                responses.append(self._store.read(read, head, budget))
            except StorageError as error:
                responses.append(Unknown(f"the store could not be read: {error}"))
        return responses

    def _finish_part(
        self, part: list[_PageRead], future: asyncio.Future[list[LogResponse]]
    ) -> None:
        self._running -= 1
        error = future.exception()
        if error is not None:
            self._on_event("writer.read_failed", {"error": repr(error), "reads": len(part)})
            for _, _, _, done in part:
                done(Unknown(f"the store could not be read: {error!r}"))
            self._on_finished()
            return
        for (read, head, reclaims, done), response in zip(part, future.result(), strict=True):
            if reclaims != self._reclaims and self._is_outdated(read, head):
                self.submit(read, done)
                continue
            if isinstance(response, Unknown):
                self._on_event("writer.read_failed", {"error": response.detail, "reads": 1})
            done(response)
        self._on_finished()

    def _is_outdated(self, read: Read, head: Head) -> bool:
        """Return whether a concurrent trim or delete may have removed part of the page."""
        try:
            now = self._uncommitted.visible(read.key)
        except CacheMiss:
            return True
        return (
            now.lifecycle is not Lifecycle.LIVE
            or now.generation != head.generation
            or now.first_version > read.filters.from_version
        )

    # --- the feed

    def _feed(self, read: FeedRead, done: ResponseCallback) -> None:
        if read.after < self.position:
            self._fetch(read, [done])
        elif read.wait_ms > 0:
            wait_s = min(read.wait_ms / 1000, self._limits.feed_wait_max_s)
            self._waiter_id += 1
            timer = self._loop.call_later(wait_s, self._expire, self._waiter_id)
            self._waiters[self._waiter_id] = _Waiter(read, done, timer)
        else:
            done(FeedPage((), read.after, True))

    def _expire(self, waiter_id: int) -> None:
        waiter = self._waiters.pop(waiter_id)
        waiter.timer.cancel()
        waiter.done(FeedPage((), waiter.read.after, True))

    def published(self, group: Group) -> None:
        """Record a newly visible group and complete the feed reads waiting for it."""
        self._recent.add(group)
        self.position = position = group.staged[-1].position
        together: dict[FeedRead, list[ResponseCallback]] = {}
        for waiter_id, waiter in list(self._waiters.items()):
            if waiter.read.after < position:
                del self._waiters[waiter_id]
                waiter.timer.cancel()
                together.setdefault(waiter.read, []).append(waiter.done)
        for read, callbacks in together.items():
            self._fetch(read, callbacks)

    def end_waiting(self) -> None:
        """Complete all long-polling feed reads with an empty page."""
        for waiter_id in list(self._waiters):
            self._expire(waiter_id)

    def _fetch(self, read: FeedRead, callbacks: list[ResponseCallback]) -> None:
        bounded = read._replace(limit=max(read.limit, 1))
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
        """Return the page without entries that were not yet visible when it was requested.

        A client could not read a batch that is not yet published. Also, just after a commit the
        store may see a batch before the head of its new generation, and skip it as obsolete.
        """
        if page.next_after <= visible:
            return page._replace(is_at_end=page.is_at_end and page.next_after >= self.position)
        entries = tuple(entry for entry in page.entries if entry.position <= visible)
        next_after = max(visible, read.after)
        return FeedPage(entries, next_after, next_after >= self.position)
