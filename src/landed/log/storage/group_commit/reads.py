"""The reading side of a writer: pages, details and the feed, of durable state only."""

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
from landed.log.storage.interface import LogStore, OnAnswer
from landed.shared.errors import StorageError
from landed.shared.instrumentation import EventCallback


class _PageRead(NamedTuple):
    """A read that needs the store, with the head it was decided on."""

    read: Read
    head: Head
    reclaims: int
    done: OnAnswer


class _Waiter(NamedTuple):
    """A feed read that waits for an entry, and its timer."""

    read: FeedRead
    done: OnAnswer
    timer: asyncio.TimerHandle


class LogReader:
    """Answer reads from the visible heads, and from the store where events are needed."""

    def __init__(
        self,
        store: LogStore,
        uncommitted: UncommittedState,
        loader: CacheLoader,
        executor: Executor,
        *,
        limits: Limits,
        on_event: EventCallback,
        settled: Callable[[], None],
        position: int,
    ) -> None:
        """``settled`` is called whenever reads that were on their way have been answered."""
        self._store = store
        self._uncommitted = uncommitted
        self._loader = loader
        self._executor = executor
        self._limits = limits
        self._on_event = on_event
        self._settled = settled
        self._loop = asyncio.get_running_loop()
        self._cold: list[tuple[Read | GetDetails, OnAnswer]] = []
        self._turn: list[_PageRead] = []
        self._waiters: dict[int, _Waiter] = {}
        self._waiter_id = 0
        self._running = 0
        self._reclaims = 0
        self._recent = RecentEntries(position, answer_bytes=limits.max_response_size)
        self.position = position
        """The newest feed position that is durable and visible."""

    @property
    def is_idle(self) -> bool:
        """Whether nothing is on its way; waiting feed reads do not count."""
        return not (self._cold or self._turn or self._running)

    def submit(self, request: Read | GetDetails | FeedRead, done: OnAnswer) -> None:
        """Take a read; it sees every change that was answered before."""
        if isinstance(request, FeedRead):
            self._feed(request, done)
            return
        try:
            answer = self._decide(request, done)
        except CacheMiss:
            self._cold.append((request, done))
            self._loader.want((request.key,), ())
            return
        if answer is not None:
            done(answer)

    def _decide(self, request: Read | GetDetails, done: OnAnswer) -> LogResponse | None:
        """Answer from the visible head alone; None if events must be fetched. Raises CacheMiss."""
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
        if not self._turn:
            self._loop.call_soon(self._begin_turn)
        self._turn.append(_PageRead(request, head, self._reclaims, done))
        return None

    def loaded(self, error: BaseException | None, damaged: Damaged) -> None:
        """Go on with the reads that waited for a lookup."""
        cold, self._cold = self._cold, []
        for request, done in cold:
            failure = error or damaged.get(request.key)
            if failure is None:
                self.submit(request, done)
            else:
                done(Unknown(f"the store could not be read: {failure}"))

    # --- pages

    def reclaiming(self) -> None:
        """Dead batches are about to be dropped: reads under way must look again afterwards."""
        self._reclaims += 1

    def _begin_turn(self) -> None:
        """Share this turn's reads between the reading threads: a hop each, not a hop a read."""
        turn, self._turn = self._turn, []
        share = -(-len(turn) // self._limits.readers_max)
        for at in range(0, len(turn), share):
            part = turn[at : at + share]
            self._running += 1
            future = self._loop.run_in_executor(self._executor, self._read_part, part)
            future.add_done_callback(partial(self._finish_part, part))

    def _read_part(self, part: list[_PageRead]) -> list[LogResponse]:
        budget = self._limits.max_response_size
        answers: list[LogResponse] = []
        for read, head, _, _ in part:
            try:
                answers.append(self._store.read(read, head, budget))
            except StorageError as error:
                answers.append(Unknown(f"the store could not be read: {error}"))
        return answers

    def _finish_part(
        self, part: list[_PageRead], future: asyncio.Future[list[LogResponse]]
    ) -> None:
        self._running -= 1
        error = future.exception()
        if error is not None:
            self._on_event("writer.read_failed", {"error": repr(error), "reads": len(part)})
            for _, _, _, done in part:
                done(Unknown(f"the store could not be read: {error!r}"))
            self._settled()
            return
        for (read, head, reclaims, done), answer in zip(part, future.result(), strict=True):
            if reclaims != self._reclaims and self._is_outdated(read, head):
                self.submit(read, done)
                continue
            if isinstance(answer, Unknown):
                self._on_event("writer.read_failed", {"error": answer.detail, "reads": 1})
            done(answer)
        self._settled()

    def _is_outdated(self, read: Read, head: Head) -> bool:
        """Whether a trim or delete came in between: what was read may be half reclaimed."""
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

    def _feed(self, read: FeedRead, done: OnAnswer) -> None:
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
        """A group is visible now; serve the feed reads that waited for it."""
        self._recent.add(group)
        self.position = position = group.staged[-1].position
        together: dict[FeedRead, list[OnAnswer]] = {}
        for waiter_id, waiter in list(self._waiters.items()):
            if waiter.read.after < position:
                del self._waiters[waiter_id]
                waiter.timer.cancel()
                together.setdefault(waiter.read, []).append(waiter.done)
        for read, dones in together.items():
            self._fetch(read, dones)

    def end_waiting(self) -> None:
        """Answer every waiting feed read with what there is: nothing."""
        for waiter_id in list(self._waiters):
            self._expire(waiter_id)

    def _fetch(self, read: FeedRead, dones: list[OnAnswer]) -> None:
        bounded = read._replace(limit=max(read.limit, 1))
        page = self._recent.page(bounded)
        self._running += 1
        if page is not None:
            self._loop.call_soon(self._tell, dones, page)
            return
        visible = self.position
        future = self._loop.run_in_executor(
            self._executor, self._store.feed, bounded, self._limits.max_response_size
        )
        future.add_done_callback(partial(self._finish_fetch, read, dones, visible))

    def _finish_fetch(
        self, read: FeedRead, dones: list[OnAnswer], visible: int, future: asyncio.Future[FeedPage]
    ) -> None:
        error = future.exception()
        answer: LogResponse
        if error is None:
            answer = self._up_to(visible, read, future.result())
        else:
            self._on_event("writer.read_failed", {"error": repr(error), "reads": len(dones)})
            answer = Unknown(f"the store could not be read: {error}")
        self._tell(dones, answer)

    def _tell(self, dones: Iterable[OnAnswer], answer: LogResponse) -> None:
        self._running -= 1
        for done in dones:
            done(answer)
        self._settled()

    def _up_to(self, visible: int, read: FeedRead, page: FeedPage) -> FeedPage:
        """Cut what was not visible yet when the page was asked for.

        A reader told of it before it is published could not read it. And a store knows the heads of
        what is published, while beside a commit that has just ended it may see a batch and not yet
        the life that it began, and so take it for one of a life that is over.
        """
        if page.next_after <= visible:
            return page._replace(is_at_end=page.is_at_end and page.next_after >= self.position)
        entries = tuple(entry for entry in page.entries if entry.position <= visible)
        next_after = max(visible, read.after)
        return FeedPage(entries, next_after, next_after >= self.position)
