"""The log's feed, read once for all who follow aggregates in this process."""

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
"""Before a log that could not be read is tried again; and how often one without a feed is looked at."""
GATHER_S: Final = 0.05
"""Between two pages: each costs the log as much as several writes, so that what is written meanwhile shares one."""
ENTRIES_MAX: Final = 1_000
"""That one reader may be behind; then it reads the log itself."""


class Reader:
    """What the feed brought for one reader."""

    def __init__(self) -> None:
        self.arrived = asyncio.Event()
        self._entries: list[FeedEntry] | None = None

    def add(self, entry: FeedEntry) -> None:
        """Bring news."""
        if self._entries is not None:
            self._entries.append(entry)
            if len(self._entries) > ENTRIES_MAX:
                self._entries = None
        self.arrived.set()

    def miss(self) -> None:
        """Say that something may have been left out."""
        self._entries = None
        self.arrived.set()

    def take(self) -> list[FeedEntry] | None:
        """What came since the last time; None: read the log."""
        taken, self._entries = self._entries, []
        self.arrived.clear()
        return taken


class FeedFollower:
    """Follows the feed as long as there are readers.

    Args:
        position: tells how far the log is.
        feed: reads it on.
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
        """Bring what happens to these aggregates from now on."""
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
        """Have every reader look for itself."""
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
            except NotAllowedError:  # the feed tells of all organisations, and we belong to one
                break
            except NoFeedError:
                self.miss()
                await asyncio.sleep(PAUSE_S)
                continue
            except LandedError:
                after = None  # each reader reads for itself once there is a log again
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
