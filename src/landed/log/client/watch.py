"""The implementation of ``Log.watch``."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from landed._internal.errors import LandedError, NotSentError
from landed.log.errors import (
    AggregateMissingError,
    BusyError,
    NodeFailedError,
    NoFeedError,
    NotLeaderError,
    PoolClosedError,
    ReadFailedError,
    TrimmedError,
)
from landed.log.ids import AggregateKey
from landed.log.model import Batch, FeedEntry, FeedKind, FeedPage, FeedRead, Read, ReadFilters

# --- A single feed reader shared by all watchers of a log.

WAIT_MS: Final = 2_000
PAUSE_S: Final = 0.5
"""Delay before retrying a failed read, and the polling interval if there is no feed."""
GATHER_S: Final = 0.05
"""Delay between feed pages, which batches entries. A page costs as much as several writes."""
ENTRIES_MAX: Final = 1_000
"""Maximum buffered entries per reader. A reader that falls further behind reads the log."""


class FeedBuffer:
    """A buffer of change feed entries for one ``Log.watch`` iterator."""

    def __init__(self) -> None:
        self.arrived = asyncio.Event()
        self._entries: list[FeedEntry] | None = None

    def add(self, entry: FeedEntry) -> None:
        """Buffer a change, and wake the ``Log.watch`` iterator that is waiting for it.

        If the buffer overflows, it is discarded and the iterator reads the log directly.
        """
        if self._entries is not None:
            self._entries.append(entry)
            if len(self._entries) > ENTRIES_MAX:
                self._entries = None
        self.arrived.set()

    def miss(self) -> None:
        """Tell a ``Log.watch`` iterator that its buffer of changes may be incomplete.

        This happens after a reconnect, for example. The buffer is discarded, and the iterator wakes
        up and reads the events from the log instead.
        """
        self._entries = None
        self.arrived.set()

    def take(self) -> list[FeedEntry] | None:
        """Return the log changes buffered for a ``Log.watch`` iterator, and empty the buffer.

        Return ``None`` if the buffer is incomplete, for example because it overflowed.
        """
        entries = self._entries
        self._entries = []
        self.arrived.clear()
        return entries


class FeedFollower:
    """A background task that reads the change feed and passes its entries to all watchers.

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
        self._readers: defaultdict[AggregateKey, set[FeedBuffer]] = defaultdict(set)
        self._task: asyncio.Task[None] | None = None

    @contextmanager
    def reading(self, key: AggregateKey) -> Iterator[FeedBuffer]:
        """Yield a buffer that receives the changes to an aggregate while the block runs."""
        reader = FeedBuffer()
        self._readers[key].add(reader)
        if self._task is None:
            self._task = asyncio.create_task(self._follow())
        try:
            yield reader
        finally:
            self._readers[key].discard(reader)
            if not self._readers[key]:
                del self._readers[key]
            if not self._readers:
                self._task.cancel()
                self._task = None

    def miss(self) -> None:
        """Tell every watcher that it may have missed feed entries and must read the log directly."""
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


# --- The watch

POLL_S: Final = 5.0
"""Seconds without feed entries before the log is read directly, in case the feed is broken."""
SILENT_S: Final = 15.0
"""Seconds of failed reads before the error is raised to the caller."""
RETRY_DELAY_S: Final = 0.5


class _AbsentError(AggregateMissingError):
    """An event that a watcher already yielded is no longer in the log.

    Either the aggregate was deleted, or the server lags behind the leader.
    """


_TRANSIENT_ERRORS: Final = (
    NotSentError,
    ReadFailedError,
    BusyError,
    NotLeaderError,
    NodeFailedError,
    _AbsentError,
)
"""Errors that indicate a temporarily unreadable log."""


class Watch:
    """The state of one ``Log.watch`` iterator, including the last version that it yielded."""

    def __init__(
        self, read_all: Callable[[Read], AsyncIterator[Batch]], key: AggregateKey, after: int
    ) -> None:
        self._read_all = read_all
        self._key = key
        self._after = after
        self._last: Batch | None = None
        self._now = asyncio.get_running_loop().time
        self._last_success_at = self._now()

    async def batches(self, follower: FeedFollower) -> AsyncIterator[Batch]:
        """Yield each new batch of the aggregate's events in order, waiting for more indefinitely."""
        with follower.reading(self._key) as reader:
            while True:
                entries = reader.take()
                try:
                    async for batch in self._new_batches(entries):
                        self._after = batch.version
                        self._last = batch
                        yield batch
                        self._last_success_at = self._now()  # do not count the consumer's time
                except _TRANSIENT_ERRORS as error:
                    is_over = isinstance(error, PoolClosedError)
                    if is_over or self._now() - self._last_success_at > SILENT_S:
                        raise
                    reader.miss()
                    await asyncio.sleep(RETRY_DELAY_S)
                    continue
                with suppress(TimeoutError):
                    async with asyncio.timeout(POLL_S):
                        await reader.arrived.wait()
                    continue
                reader.miss()

    async def _new_batches(self, entries: list[FeedEntry] | None) -> AsyncIterator[Batch]:
        """Yield the event batches that follow the last one yielded.

        They are taken from the change feed ``entries``. If ``entries`` is ``None`` or skips a
        version, they are read from the log instead.
        """
        for entry in entries or ():
            if (
                entry.kind is FeedKind.DELETED
                and self._after
                and not await self._history_continues()
            ):
                raise AggregateMissingError(f"Aggregate {self._key} was deleted.")
            if entry.batch is not None and entry.version == self._after + 1:
                yield entry.batch
            elif entry.batch is not None and entry.version > self._after:
                entries = None
                break
        if entries is None:
            async for batch in self._read_missed():
                yield batch
        self._last_success_at = self._now()

    async def _history_continues(self) -> bool:
        """Return whether the log still has the event batch that ``Log.watch`` yielded last.

        This is checked when a deletion of the aggregate is reported. If the batch still exists, the
        deletion happened before the batch was written, and can be ignored.
        """
        if self._last is None:
            return False
        only = ReadFilters(self._after, self._after)
        try:
            return [batch async for batch in self._read_all(Read(self._key, only))] == [self._last]
        except (AggregateMissingError, TrimmedError):
            return False

    async def _read_missed(self) -> AsyncIterator[Batch]:
        """Read and yield the event batches that this watcher has not yielded yet.

        The most recently yielded batch is also read, to detect a history that was replaced.

        Raises:
            TrimmedError: Events were removed from the log before the watcher read them.
            AggregateMissingError: The aggregate was deleted, or its history was replaced.
        """
        last_version = self._after
        has_last_batch = not last_version
        is_replaced = False
        try:
            async for batch in self._read_all(Read(self._key, ReadFilters(max(last_version, 1)))):
                if batch.version <= last_version:
                    has_last_batch = True
                    is_replaced = self._last not in (None, batch)
                elif not is_replaced:
                    yield batch
        except AggregateMissingError:
            if not last_version:
                return
        except TrimmedError as trim_error:
            if trim_error.first_version != last_version + 1:
                raise
            async for batch in self._read_all(Read(self._key, ReadFilters(last_version + 1))):
                yield batch
            return
        if is_replaced:
            raise AggregateMissingError(
                f"The history of aggregate {self._key} was replaced while it was being watched. "
                "Discard the state built from its events, and watch it again from the start."
            )
        if not has_last_batch:
            raise _AbsentError(
                f"Aggregate {self._key} has no version {last_version}. It may have been deleted."
            )
