"""In-memory storage. It meets every requirement of the log except durability."""

from __future__ import annotations

import threading
from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from itertools import count
from typing import Final, NamedTuple
from uuid import UUID

from landed._internal.clock import Clock
from landed._internal.errors import IncompatibleStorageError, StorageDamagedError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import PAGE_EVENTS_MAX, Limits
from landed.log.model import (
    NEVER,
    AggregateMissing,
    Batch,
    BelowFirstVersion,
    FeedEntry,
    FeedKind,
    FeedPage,
    FeedRead,
    Head,
    Lifecycle,
    Page,
    Read,
    ReadFilters,
)
from landed.log.model.requests import count_events, select, selects_batch
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import LogIdentity, Staged, Stored

_OVERHEAD: Final = 64
"""Approximate encoded size of an event or batch without payloads, for page size limits."""
_RECLAIM_SLICE: Final = 1_000
"""Maximum number of batches removed per ``reclaim`` call."""
_COUNT: Final = count()
"""Gives different ids to logs that are opened in the same millisecond."""


async def open_memory(
    *, limits: Limits, clock: Clock, on_event: EventCallback = ignore_event
) -> GroupCommitWriter:
    """Return an engine for a new in-memory log. Its data is lost when the process exits."""
    store = MemoryStore(limits, log_id=UUID(int=clock.wall_ms() << 32 | next(_COUNT)))
    writer = GroupCommitWriter(store, limits=limits, clock=clock, on_event=on_event)
    await writer.open()
    return writer


class _StoredEntry(NamedTuple):
    """A record of one append, trim or delete in the log. Its events are stored separately."""

    position: int
    key: AggregateKey
    kind: FeedKind
    generation: int
    version: int


class MemoryStore:
    """Event log storage that keeps its data in Python dictionaries.

    The data survives ``close``, so the same instance can be opened again.
    """

    def __init__(self, limits: Limits, *, log_id: UUID) -> None:
        self._lock = threading.Lock()
        self._sharding = (limits.num_shards, limits.routing_rule)
        self._heads: dict[AggregateKey, Head] = {}
        self._sequences: dict[tuple[AggregateKey, ClientId], int] = {}
        self._generations: dict[tuple[AggregateKey, int], dict[int, Batch]] = {}
        self._entries: list[_StoredEntry] = []
        self._dead: deque[tuple[AggregateKey, int, int]] = deque()
        self._last_ms = 0
        self.identity = LogIdentity(log_id, 0)
        """The log's id and restore epoch."""

    def check_settings(self, limits: Limits) -> None:
        """Check that the sharding settings match those the log was created with.

        See rule G3 in docs/development/rules.

        Raises:
            IncompatibleStorageError: The shard count or routing rule differs.
        """
        if self._sharding != (limits.num_shards, limits.routing_rule):
            raise IncompatibleStorageError(
                f"The log was created with {self._sharding[0]} shards and routing rule "
                f"{self._sharding[1]}. Open it with the same settings."
            )

    def open(self) -> tuple[int, int]:
        """Return the highest log position ever used and the timestamp of the last change."""
        return (self._entries[-1].position if self._entries else 0), self._last_ms

    def load(
        self, keys: Sequence[AggregateKey], pairs: Sequence[tuple[AggregateKey, ClientId]]
    ) -> Stored:
        """Return the stored state that is needed to detect version conflicts and duplicate writes.

        This is the version of each aggregate in ``keys``, and the highest sequence number used by
        each (aggregate, client) pair in ``pairs``. Those that have no writes are omitted.
        """
        with self._lock:
            return Stored(
                {key: self._heads[key] for key in keys if key in self._heads},
                {pair: self._sequences[pair] for pair in pairs if pair in self._sequences},
            )

    def try_lock(self) -> bool:
        """Return True. No other application can lock an in-memory log."""
        return True

    def commit(self, group: Sequence[Staged]) -> None:
        """Apply a list of validated appends, trims and deletes to the in-memory log atomically."""
        with self._lock:
            for staged in group:
                self._apply(staged)

    def _apply(self, staged: Staged) -> None:
        key = staged.key
        head = staged.head
        version = head.version
        batch = staged.batch
        if batch is not None:
            self._generations.setdefault((key, head.generation), {})[version] = batch
            pair = (key, staged.client_id)
            self._sequences[pair] = max(self._sequences.get(pair, 0), staged.highest_seq)
        elif staged.kind is FeedKind.TRIMMED:
            version = head.first_version
            self._dead.append((key, head.generation, head.first_version))
        else:
            self._dead.append((key, head.generation, head.version + 1))
        self._heads[key] = head
        self._last_ms = max(self._last_ms, head.last_ms)
        self._entries.append(
            _StoredEntry(staged.position, key, staged.kind, head.generation, version)
        )

    def read(
        self, read: Read, head: Head, budget: int
    ) -> Page | BelowFirstVersion | AggregateMissing:
        """Return one page of an aggregate's events. See ``LogStore.read``.

        Raises:
            StorageDamagedError: A batch is missing although it was not trimmed or deleted.
        """
        filters = read.filters
        end = head.version
        if filters.to_version is not None:
            end = min(end, filters.to_version)
        batches: list[Batch] = []
        spent = 0
        events = 0
        with self._lock:
            by_version = self._generations.get((read.key, head.generation), {})
            for version in range(max(filters.from_version, head.first_version), end + 1):
                batch = by_version.get(version)
                if batch is None:
                    return self._reject_stale_read(read, head, version)
                if not _may_select(filters, batch):
                    continue
                size = _size(batch)
                events += len(batch.events)
                if spent and (spent + size > budget or events > PAGE_EVENTS_MAX):
                    return Page(tuple(batches), version)
                spent += size
                selected = select(filters, batch)
                if selected is not None:
                    batches.append(selected)
        return Page(tuple(batches), None)

    def _reject_stale_read(
        self, read: Read, head: Head, version: int
    ) -> BelowFirstVersion | AggregateMissing:
        """Return the error response for a read whose events were removed while it was running.

        The response is ``AggregateMissing`` after a delete, and ``BelowFirstVersion`` after a trim.
        If neither happened, raise ``StorageDamagedError``. See rule R11 in docs/development/rules.
        """
        current_head = self._heads[read.key]
        if (
            current_head.lifecycle is not Lifecycle.LIVE
            or current_head.generation != head.generation
        ):
            return AggregateMissing(read.key)
        if read.filters.from_version < current_head.first_version:
            return BelowFirstVersion(read.filters.from_version, current_head.first_version)
        raise StorageDamagedError(
            f"The in-memory log is corrupt. Version {version} of aggregate {read.key} is missing."
        )

    def feed(self, read: FeedRead, budget: int) -> FeedPage:
        """Return one page of the changes to all aggregates after position ``read.after``.

        Raises:
            StorageDamagedError: Events are missing although they were not trimmed or deleted.
        """
        entries: list[FeedEntry] = []
        spent = 0
        events = 0
        next_after = read.after
        with self._lock:
            start = bisect_right(self._entries, read.after, key=lambda entry: entry.position)
            for index in range(start, len(self._entries)):
                feed_entry = self._feed_entry(self._entries[index])
                if feed_entry is not None:
                    size = _OVERHEAD if feed_entry.batch is None else _size(feed_entry.batch)
                    events += count_events(feed_entry.batch)
                    if entries and (events > read.limit or spent + size > budget):
                        return FeedPage(tuple(entries), next_after, False)
                    entries.append(feed_entry)
                    spent += size
                next_after = self._entries[index].position
        return FeedPage(tuple(entries), next_after, True)

    def _feed_entry(self, entry: _StoredEntry) -> FeedEntry | None:
        """Return a log record with its events, or None if they were trimmed or deleted."""
        if entry.kind is not FeedKind.WRITTEN:
            return FeedEntry(entry.position, entry.key, entry.kind, None, entry.version)
        head = self._heads.get(entry.key, NEVER)
        if (
            head.lifecycle is not Lifecycle.LIVE
            or head.generation != entry.generation
            or head.first_version > entry.version
        ):
            return None
        batch = self._generations.get((entry.key, entry.generation), {}).get(entry.version)
        if batch is None:
            raise StorageDamagedError(
                f"The in-memory log is corrupt. Version {entry.version} of aggregate {entry.key} "
                "is missing."
            )
        return FeedEntry(entry.position, entry.key, entry.kind, batch, entry.version)

    def reclaim(self, *, is_thorough: bool = False) -> int:  # noqa: ARG002  # see LogStore
        """Free memory by dropping up to 1,000 trimmed or deleted event batches. Return how many."""
        dropped = 0
        with self._lock:
            while self._dead and dropped < _RECLAIM_SLICE:
                key, generation, below = self._dead[0]
                by_version = self._generations.get((key, generation), {})
                dead_versions = [version for version in by_version if version < below]
                versions = dead_versions[: _RECLAIM_SLICE - dropped]
                for version in versions:
                    del by_version[version]
                dropped += len(versions)
                if not any(version < below for version in by_version):
                    self._dead.popleft()
                if not by_version:
                    self._generations.pop((key, generation), None)
        return dropped

    def close(self) -> None:
        """Do nothing. The in-memory log keeps its data and can be opened again."""


def _may_select(filters: ReadFilters, batch: Batch) -> bool:
    """Return whether a batch of events may contain an event that matches the read filters.

    False means that the whole batch can be skipped. See rule R7 in docs/development/rules.
    """
    if not selects_batch(filters, batch):
        return False
    seqs = [event.client_seq for event in batch.events]
    low = filters.min_client_seq
    high = filters.max_client_seq
    return (low is None or max(seqs) >= low) and (high is None or min(seqs) <= high)


def _size(batch: Batch) -> int:
    return _OVERHEAD + sum(len(event.value) + _OVERHEAD for event in batch.events)
