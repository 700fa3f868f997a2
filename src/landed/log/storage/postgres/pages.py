"""Queries for pages of an aggregate and of the feed. Each page is read in one statement."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final
from uuid import UUID

from landed.log.rules import (
    NEVER,
    AggregateMissing,
    BelowFirstVersion,
    Details,
    FeedEntry,
    FeedKind,
    FeedPage,
    FeedRead,
    Head,
    Lifecycle,
    Page,
    Read,
)
from landed.log.rules.reads import build_details, select
from landed.log.storage.postgres.pipeline import BoundStatement, Statement
from landed.log.storage.postgres.rows import (
    ENTRY_COLUMNS,
    HEAD_COLUMNS,
    HEAD_WIDTH,
    decode_entry,
    decode_head,
)
from landed.log.storage.postgres.schema import HALF, ORDINAL_BITS
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import AggregateKey

VERSIONS_MAX: Final = 16_384
"""Maximum versions examined per page, so that a selective filter cannot make a request slow.

The page then ends with a cursor, even if it is empty (rule R10).
"""
ROWS_MAX: Final = 2_048
"""Maximum batches per page."""

_HEADS: Final = ", ".join(f"h.{name}" for name in HEAD_COLUMNS)
_ENTRIES: Final = ", ".join(f"e.{name}" for name in ENTRY_COLUMNS)
_HEAD_OF: Final = Statement(
    f"SELECT {_HEADS} FROM landed.landed_log_heads AS h WHERE h.key = $1::bytea"
)
_PAGE: Final = (
    f"SELECT {_HEADS}, e.found, {_ENTRIES} FROM landed.landed_log_heads AS h LEFT JOIN LATERAL ("
    "SELECT *, sum(size) OVER (ORDER BY version) AS total, count(*) OVER () AS found FROM ("
    "SELECT * FROM landed.landed_log_entries WHERE kind = 1 AND number = h.number "
    "AND generation = h.generation AND h.lifecycle = 1 "
    "AND version >= greatest(h.first_version, $2::bigint) AND version <= least(h.version, $3::bigint)"
    f"{{conditions}} ORDER BY version LIMIT {ROWS_MAX}) AS chosen) AS e "
    "ON e.total <= $4::bigint OR e.total = e.size WHERE h.key = $1::bytea ORDER BY e.version"
)
"""Every row includes the head, because two statements would see different snapshots."""
BELOW: Final = (
    f"((pg_snapshot_xmin(pg_current_snapshot())::text::bigint + shift) << {ORDINAL_BITS})"
)
"""SQL expression for the position below which no new entry can appear.

Every transaction with a lower id has ended, and its commits are visible in the same snapshot.
"""
_FEED: Final = Statement(
    f"SELECT e.found, {_HEADS}, {_ENTRIES} FROM ("
    "SELECT *, sum(size) OVER (ORDER BY position) AS total, count(*) OVER () AS found FROM ("
    "SELECT * FROM landed.landed_log_entries WHERE position > $1::bigint "
    f"AND position < (SELECT {BELOW} FROM landed.landed_log WHERE only_row) "
    "ORDER BY position LIMIT $2::bigint) AS chosen) AS e "
    "JOIN landed.landed_log_heads AS h ON h.number = e.number "
    "WHERE e.total <= $3::bigint OR e.total = e.size ORDER BY e.position"
)
NEWEST: Final = (
    "SELECT position, server_ms FROM landed.landed_log_entries "
    f"WHERE position < (SELECT {BELOW} FROM landed.landed_log WHERE only_row) ORDER BY position DESC LIMIT 1"
)

_CONDITIONS: Final = (
    # Each filter and its condition on a batch's columns (rules R5, R7).
    ("include_client", "client = {}::uuid"),
    ("exclude_client", "client <> {}::uuid"),
    ("include_user", "user_id = {}::uuid"),
    ("exclude_user", "user_id IS DISTINCT FROM {}::uuid"),
    ("min_server_ms", "server_ms >= {}::bigint"),
    ("max_server_ms", "server_ms <= {}::bigint"),
    ("min_client_seq", "max_seq >= {}::bigint"),
    ("max_client_seq", "min_seq <= {}::bigint"),
    ("min_event_seq", "event_seq >= {}::bigint"),
    ("max_event_seq", "event_seq - event_count < {}::bigint"),
)
_SHIFTED: Final = frozenset({"min_client_seq", "max_client_seq"})
_BIGINT_MAX: Final = 2**63 - 1


def page_call(read: Read, budget: int) -> BoundStatement:
    """Return the statement that reads one page of an aggregate."""
    filters = read.filters
    high = filters.from_version + VERSIONS_MAX - 1
    if filters.to_version is not None:
        high = min(high, filters.to_version)
    values = [read.key.packed, _int(filters.from_version), _int(high), _int(budget)]
    conditions = ""
    for name, condition in _CONDITIONS:
        value = getattr(filters, name)
        if value is None:
            continue
        if isinstance(value, UUID):
            values.append(value.bytes)
        else:
            values.append(_int(value - HALF if name in _SHIFTED else value))
        conditions += f" AND {condition.format(f'${len(values)}')}"
    return BoundStatement(_page_statement(conditions), values)


@lru_cache(maxsize=1_024)
def _page_statement(conditions: str) -> Statement:
    return Statement(_PAGE.replace("{conditions}", conditions))


def _int(number: int) -> bytes:
    """Encode a number as ``bigint``, clamped to the maximum. No larger value is stored."""
    return min(number, _BIGINT_MAX).to_bytes(8, signed=True)


def details_call(key: AggregateKey) -> BoundStatement:
    """Return the statement that reads an aggregate's head."""
    return BoundStatement(_HEAD_OF, (key.packed,))


def decode_page(
    read: Read, rows: Sequence[Sequence[Any]]
) -> Page | BelowFirstVersion | AggregateMissing:
    """Verify and decode the rows of a page query, and return the response.

    Every batch that passes the batch filters counts toward the budget, even if the event filters
    remove all its events.

    Raises:
        StorageDamagedError: A row is corrupt or a version is missing.
    """
    filters = read.filters
    if not rows:
        return AggregateMissing(read.key)
    head = _head(read.key, rows[0])
    if head.lifecycle is not Lifecycle.LIVE:
        return AggregateMissing(read.key)
    if filters.from_version < head.first_version:
        return BelowFirstVersion(filters.from_version, head.first_version)
    end = head.version if filters.to_version is None else min(filters.to_version, head.version)
    window = filters.from_version + VERSIONS_MAX - 1
    following = window + 1 if window < end else None
    batches = []
    found = 0
    for row in rows:
        if row[HEAD_WIDTH] is None:
            break
        entry = decode_entry(row[HEAD_WIDTH + 1 :])
        if entry.batch is None:
            raise StorageDamagedError(f"A batch of aggregate {read.key} has no events.")
        found += 1
        if found == len(rows) and (row[HEAD_WIDTH] > found or found == ROWS_MAX):
            following = entry.version + 1 if entry.version < end else None
        selected = select(filters, entry.batch)
        if selected is not None:
            batches.append(selected)
    if not any(bound is not None for bound in filters[3:]):
        _check_contiguous(read, min(end, window), found, following)
    return Page(tuple(batches), following)


def decode_details(key: AggregateKey, rows: Sequence[Sequence[Any]]) -> Details | AggregateMissing:
    """Return an aggregate's details from its head row, or ``AggregateMissing``.

    Raises:
        StorageDamagedError: The head is corrupt.
    """
    return build_details(key, _head(key, rows[0]) if rows else NEVER)


def feed_call(read: FeedRead, budget: int) -> BoundStatement:
    """Return the statement that reads a feed page, plus one row to detect whether more follow."""
    rows = min(max(read.limit, 1), ROWS_MAX) + 1
    return BoundStatement(_FEED, (_int(read.after), _int(rows), _int(budget)))


def decode_feed_page(read: FeedRead, rows: Sequence[Sequence[Any]]) -> FeedPage:
    """Verify and decode the rows of a feed query. The page ends before a corrupt entry.

    Raises:
        StorageDamagedError: The first entry is corrupt.
    """
    limit = min(max(read.limit, 1), ROWS_MAX)
    entries: list[FeedEntry] = []
    next_after = read.after
    for at, row in enumerate(rows):
        if at == limit:
            return FeedPage(tuple(entries), next_after, False)
        try:
            head = decode_head(row[1 : 1 + HEAD_WIDTH])
            entry = decode_entry(row[1 + HEAD_WIDTH :])
        except StorageDamagedError:
            if at == 0:
                raise
            return FeedPage(tuple(entries), next_after, False)
        next_after = entry.position
        if entry.kind is not FeedKind.WRITTEN or _is_readable(
            head.head, row[1 + HEAD_WIDTH + 4], entry.version
        ):
            entries.append(
                FeedEntry(entry.position, head.key, entry.kind, entry.batch, entry.version)
            )
    is_whole = not rows or len(rows) == rows[0][0]
    return FeedPage(tuple(entries), next_after, is_whole)


def _head(key: AggregateKey, row: Sequence[Any]) -> Head:
    found = decode_head(row[:HEAD_WIDTH])
    if found.key != key:
        raise StorageDamagedError("the index of aggregate keys points to another aggregate")
    return found.head


def _is_readable(head: Head, generation: int, version: int) -> bool:
    return (
        head.lifecycle is Lifecycle.LIVE
        and generation == head.generation
        and version >= head.first_version
    )


def _check_contiguous(read: Read, end: int, found: int, following: int | None) -> None:
    """Check that no version within a page is missing (invariant 1)."""
    low = read.filters.from_version
    if following is not None and found:
        end = min(end, following - 1)
    if found != max(end - low + 1, 0):
        raise StorageDamagedError(
            f"Versions of aggregate {read.key} are missing: found {found} in the range {low} "
            f"to {end}."
        )
