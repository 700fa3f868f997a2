"""Paged reads of an aggregate and of the feed, with checksum verification."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Mapping
from typing import Final

from landed.log.protocol.codec import decode_events
from landed.log.rules import (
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
from landed.log.rules.reads import select, selects_batch
from landed.log.storage.sqlite.format.heads import HeadRow
from landed.log.storage.sqlite.format.packs import (
    DecodedPack,
    PackedEntry,
    check_body,
    find_body,
    find_entry,
    packs_from,
)
from landed.log.storage.sqlite.lookup import find_head, find_head_by_number
from landed.shared.errors import StorageDamagedError

EXAMINED_MAX: Final = 16_384
"""Maximum entries examined per page, so that a selective filter cannot make a request slow.

The page then ends with a cursor, even if it is empty (rule R10).
"""
_ANCHOR: Final = (
    "SELECT version, position FROM anchors WHERE aggregate = ? AND generation = ? "
    "AND version >= ? ORDER BY version LIMIT 1"
)

FoundEntry = tuple[PackedEntry, object]
"""An entry and its payload, which may be missing."""


class _GoneError(Exception):
    """A link points to an entry that has been removed."""


def read_page(
    connection: sqlite3.Connection,
    read: Read,
    head: Head,
    budget: int,
    dirty: Mapping[bytes, HeadRow],
) -> Page | BelowFirstVersion | AggregateMissing:
    """Return one page of the generation in ``head``. See ``LogStore.read``.

    ``dirty`` contains the heads that are newer than their rows. Every batch that passes the batch
    filters counts toward ``budget``, even if the event filters remove all its events.
    """
    filters = read.filters
    stored = dirty.get(read.key.packed) or find_head(connection, read.key.packed)
    if stored is None:
        raise StorageDamagedError(f"The head of aggregate {read.key} is missing.")
    low = max(filters.from_version, head.first_version)
    high = head.version if filters.to_version is None else min(filters.to_version, head.version)
    with_body = not _has_batch_conditions(filters)
    batches: list[Batch] = []
    spent = 0
    if low > high:
        return Page((), None)
    try:
        found = walk_generation(connection, stored, head, low=low, with_bodies=with_body)
        for examined, (entry, body) in enumerate(found):
            if entry.version > high:
                break
            if examined == EXAMINED_MAX:
                return Page(tuple(batches), entry.version)
            if not _may_select(filters, entry):
                continue
            if spent and spent + entry.size > budget:
                return Page(tuple(batches), entry.version)
            spent += entry.size
            selected = select(filters, _with_events(connection, entry, body))
            if selected is not None:
                batches.append(selected)
    except _GoneError:
        return _reject_stale_read(read, head, stored)
    return Page(tuple(batches), None)


def walk_generation(
    connection: sqlite3.Connection,
    stored: HeadRow,
    head: Head,
    *,
    low: int,
    with_bodies: bool = False,
) -> Iterator[FoundEntry]:
    """Yield the batches of one generation from version ``low`` to ``head.version``.

    Each item is a verified entry and its unverified payload. The payload is None unless
    ``with_bodies`` is set and it is small.
    """
    while low <= head.version:
        chunk = _chunk(connection, stored, head.generation, low=low, with_bodies=with_bodies)
        yield from chunk
        low = chunk[-1][0].version + 1


def _chunk(
    connection: sqlite3.Connection,
    stored: HeadRow,
    generation: int,
    *,
    low: int,
    with_bodies: bool,
) -> list[FoundEntry]:
    """Return the batches from ``low`` to the next anchor or the latest batch, in ascending order.

    Links point to older batches, so the search runs backwards.
    """
    anchor = connection.execute(_ANCHOR, (stored.number, generation, low)).fetchone()
    position = stored.last_position if anchor is None else anchor[1]
    walked: list[FoundEntry] = []
    newer: PackedEntry | None = None
    while True:
        found = find_entry(connection, position, with_body=with_bodies)
        if found is None:
            raise _GoneError
        entry = found[0]
        if not _follows(entry, newer, stored.number):
            raise StorageDamagedError(
                f"The links between the batches of aggregate number {stored.number} are broken."
            )
        newer = entry
        if (entry.generation, entry.version) < (generation, low):
            raise StorageDamagedError(
                f"Version {low} of aggregate number {stored.number} is missing."
            )
        # Skip entries of a generation that started after this read.
        if entry.generation == generation:
            walked.append(found)
            if entry.version == low:
                walked.reverse()
                return walked
        position = entry.previous


def _follows(entry: PackedEntry, newer: PackedEntry | None, number: int) -> bool:
    """Return whether ``entry`` is a valid predecessor of ``newer``."""
    if entry.aggregate != number or entry.kind != FeedKind.WRITTEN:
        return False
    if newer is None:
        return True
    if entry.position >= newer.position:
        return False
    if entry.generation == newer.generation:
        return entry.version == newer.version - 1
    return entry.generation < newer.generation


def _reject_stale_read(
    read: Read, head: Head, stored: HeadRow
) -> BelowFirstVersion | AggregateMissing:
    """Return the rejection for batches that were removed after ``head`` was read (rule R11)."""
    now = stored.head
    if now.lifecycle is not Lifecycle.LIVE or now.generation != head.generation:
        return AggregateMissing(read.key)
    if read.filters.from_version < now.first_version:
        return BelowFirstVersion(read.filters.from_version, now.first_version)
    raise StorageDamagedError(f"A batch of aggregate {read.key} is missing from the file.")


def _has_batch_conditions(filters: ReadFilters) -> bool:
    return any(bound is not None for bound in filters[3:])


def _may_select(filters: ReadFilters, entry: PackedEntry) -> bool:
    """Return whether a batch's metadata can match the filters (rule R7)."""
    first_event_seq = entry.event_seq - entry.event_count + 1
    return (
        (filters.min_client_seq is None or entry.max_seq >= filters.min_client_seq)
        and (filters.max_client_seq is None or entry.min_seq <= filters.max_client_seq)
        and (filters.min_event_seq is None or entry.event_seq >= filters.min_event_seq)
        and (filters.max_event_seq is None or first_event_seq <= filters.max_event_seq)
        and selects_batch(filters, entry.batch())
    )


def _with_events(connection: sqlite3.Connection, entry: PackedEntry, body: object) -> Batch:
    if body is None:
        body = find_body(connection, entry.position)
    try:
        events = decode_events(check_body(entry, body))
    except ValueError:
        raise StorageDamagedError(
            f"the payload at position {entry.position} cannot be decoded"
        ) from None
    return entry.batch()._replace(events=events)


# --- the feed


def read_feed(
    connection: sqlite3.Connection, read: FeedRead, budget: int, dirty: Mapping[bytes, HeadRow]
) -> FeedPage:
    """Return the entries after a position. See ``LogStore.feed``.

    The page ends before a corrupt pack. An error is raised if that pack is the first, or if it
    contains ``read.after``, because a corrupt position may have misdirected the search.
    """
    entries: list[FeedEntry] = []
    heads: dict[int, HeadRow] = {}
    next_after = read.after
    spent = examined = 0
    found = _entries_after(connection, read.after)
    while True:
        try:
            entry, body = next(found, (None, None))
            if entry is None:
                return FeedPage(tuple(entries), next_after, True)
            if examined == EXAMINED_MAX or len(entries) >= read.limit:
                return FeedPage(tuple(entries), next_after, False)
            head = heads.get(entry.aggregate)
            if head is None:
                head = find_head_by_number(connection, entry.aggregate)
                head = heads[entry.aggregate] = dirty.get(head.key.packed, head)
            if _is_served(entry, head.head):
                if entries and spent + entry.size > budget:
                    return FeedPage(tuple(entries), next_after, False)
                entries.append(_feed_entry(connection, entry, body, head))
                spent += entry.size
        except StorageDamagedError:
            if next_after == read.after:
                raise
            return FeedPage(tuple(entries), next_after, False)
        next_after = entry.position
        examined += 1


def _entries_after(
    connection: sqlite3.Connection, position: int
) -> Iterator[tuple[PackedEntry, object]]:
    for row in packs_from(connection, position, with_bodies=True):
        yield from DecodedPack(row).after(position)


def _is_served(entry: PackedEntry, head: Head) -> bool:
    """Return True for a trim, a delete, or a batch that is still readable."""
    return entry.kind != FeedKind.WRITTEN or (
        head.lifecycle is Lifecycle.LIVE
        and entry.generation == head.generation
        and entry.version >= head.first_version
    )


def _feed_entry(
    connection: sqlite3.Connection, entry: PackedEntry, body: object, head: HeadRow
) -> FeedEntry:
    kind = FeedKind(entry.kind)
    batch = _with_events(connection, entry, body) if kind is FeedKind.WRITTEN else None
    return FeedEntry(entry.position, head.key, kind, batch, entry.version)
