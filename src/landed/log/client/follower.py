"""A single feed reader shared by all watchers of a log."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Final

from landed.log.errors import NoFeedError, NotAllowedError
from landed.log.rules import FeedEntry, FeedPage, FeedRead
from landed.shared.errors import LandedError
from landed.shared.ids import AggregateKey

WAIT_MS: Final = 2_000
PAUSE_S: Final = 0.5
"""Delay before retrying a failed read, and the polling interval if there is no feed."""
GATHER_S: Final = 0.05
"""Delay between feed pages, which batches entries. A page costs as much as several writes."""
ENTRIES_MAX: Final = 1_000
"""Maximum buffered entries per reader. A reader that falls further behind reads the log."""


class Reader:
    """A buffer of feed entries for one watcher."""

    def __init__(self) -> None:
        self.arrived = asyncio.Event()
        self._entries: list[FeedEntry] | None = None

    def add(self, entry: FeedEntry) -> None:
        """Buffer an entry and wake the watcher."""
        if self._entries is not None:
            self._entries.append(entry)
            if len(self._entries) > ENTRIES_MAX:
                self._entries = None
        self.arrived.set()

    def miss(self) -> None:
        """Mark the buffer as incomplete and wake the watcher."""
        self._entries = None
        self.arrived.set()

    def take(self) -> list[FeedEntry] | None:
        """Return and clear the buffered entries, or ``None`` if some may have been missed."""
        taken, self._entries = self._entries, []
        self.arrived.clear()
        return taken


class FeedFollower:
    """A background task that reads the feed while there are readers.

    Args:
        position: Returns the log's current feed position.
        feed: Reads one page of the feed.
    """

    def __init__(
        self,
        position: Callable[[], Awaitable[int]],
        feed: Callable[[FeedRead], Awaitable[FeedPage]],
    ) -> None:
        self._position = position
        self._feed = feed
        self._readers: defaultdict[AggregateKey, set[Reader]] = defaultdict(set)
        self._count = 0
        self._task: asyncio.Task[None] | None = None

    @contextmanager
    def reading(self, keys: set[AggregateKey]) -> Iterator[Reader]:
        """Subscribe to new entries for these aggregates for the duration of the block."""
        reader = Reader()
        self._count += 1
        for key in keys:
            self._readers[key].add(reader)
        if self._task is None:
            self._task = asyncio.create_task(self._follow())
        try:
            yield reader
        finally:
            self._count -= 1
            for key in keys:
                self._readers[key].discard(reader)
                if not self._readers[key]:
                    del self._readers[key]
            if not self._count:
                self._task.cancel()
                self._task = None

    def miss(self) -> None:
        """Make every reader read the log directly."""
        for readers in self._readers.values():
            for reader in readers:
                reader.miss()

    async def _follow(self) -> None:
        after: int | None = None
        while True:
            try:
                if after is None:
                    after = await self._position()
                    self.miss()
                page = await self._feed(FeedRead(after, wait_ms=WAIT_MS))
            except NotAllowedError:  # a client restricted to one organization cannot read the feed
                break
            except NoFeedError:
                self.miss()
                await asyncio.sleep(PAUSE_S)
                continue
            except LandedError:
                after = None  # readers catch up directly once the log is available
                await asyncio.sleep(PAUSE_S)
                continue
            after = page.next_after
            for entry in page.entries:
                for reader in self._readers.get(entry.key, ()):
                    reader.add(entry)
            if page.is_at_end:
                await asyncio.sleep(GATHER_S)
        while True:
            self.miss()
            await asyncio.sleep(PAUSE_S)
