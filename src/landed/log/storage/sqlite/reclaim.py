"""Incremental removal of trimmed and deleted batches.

Only the file size changes observably (rule C13). Trim and delete entries, heads and highest
sequences are retained. A batch is removed only after its trim or delete is durable.
"""

from __future__ import annotations

import sqlite3
from typing import Any, Final, NamedTuple

from landed.log.rules import FeedKind
from landed.log.storage.sqlite.append import Appender, Transaction
from landed.log.storage.sqlite.file import translate_error
from landed.log.storage.sqlite.format.packs import PackedEntry, drop, find_entry
from landed.log.storage.sqlite.format.schema import PAGE_BYTES
from landed.shared.errors import StorageDamagedError

SLICE: Final = 1_000
"""Maximum links followed per call, which takes tens of milliseconds."""
SLICE_BYTES: Final = 8 * 1024 * 1024
"""Approximate maximum payload size removed per call."""
VACUUM_PAGES: Final = 2 * SLICE_BYTES // PAGE_BYTES
"""Maximum free pages released per call. It is twice what a call frees, so that it catches up."""

FREE_SHARE: Final = 5
"""Up to 1/FREE_SHARE of the pages stay free for reuse.

Otherwise a log that is trimmed as fast as it grows would be truncated and extended constantly.
"""

_ANCHOR: Final = (
    "SELECT position FROM anchors WHERE aggregate = ? AND generation = ? AND version >= ? "
    "ORDER BY version LIMIT 1"
)


class _Dead(NamedTuple):
    """A row of ``dead``."""

    position: int
    aggregate: int
    generation: int
    below: int
    start: int


def reclaim(connection: sqlite3.Connection, appender: Appender) -> int:
    """Remove some unreadable batches and release free pages. Shrink the file when none remain.

    Dirty heads are written back first, because replay would need the removed batches.

    Transaction: the removed batches, their anchors, and the position to continue from. An empty
    range is deleted in its own transaction.

    Returns:
        The number of batches removed.

    Raises:
        StorageError: As for a commit.
    """
    appender.set_waiting(waits=True)
    while True:
        dropped = _drop_slice(connection, appender)
        if dropped != 0:
            return dropped or 0


def _drop_slice(connection: sqlite3.Connection, appender: Appender) -> int | None:
    """Remove batches from the next dead range. Return how many, or None if there is no range."""
    try:
        row = connection.execute("SELECT * FROM dead ORDER BY position LIMIT 1").fetchone()
        if row is None:
            _vacuum(connection)
            _shrink(connection, appender)
            return None
        dead = _Dead(*row)
        if dead.position > appender.written_back_until:
            appender.write_back()
        obsolete, start = _walk(connection, dead)
    except sqlite3.Error as error:
        raise translate_error(error, "cannot find batches to reclaim") from error
    with Transaction(connection):
        drop(connection, [entry.position for entry in obsolete])
        if obsolete:
            connection.execute(
                "DELETE FROM anchors WHERE aggregate = ? AND generation = ? "
                "AND version BETWEEN ? AND ?",
                (dead.aggregate, dead.generation, obsolete[-1].version, obsolete[0].version),
            )
        if start:
            connection.execute(
                "UPDATE dead SET start = ? WHERE position = ?", (start, dead.position)
            )
        else:
            connection.execute("DELETE FROM dead WHERE position = ?", (dead.position,))
    try:
        _vacuum(connection)
    except sqlite3.Error as error:
        raise translate_error(error, "cannot release free pages") from error
    return len(obsolete)


def _walk(connection: sqlite3.Connection, dead: _Dead) -> tuple[list[PackedEntry], int]:
    """Return the next entries to remove from a dead range and where to continue (0 at the end).

    A range ends at the first batch or at one that was already removed. It also ends at a corrupt
    entry, whose link cannot be trusted, so earlier batches are never reclaimed.
    """
    obsolete: list[PackedEntry] = []
    position = dead.start
    anchor: Any = connection.execute(_ANCHOR, dead[1:4]).fetchone()
    if anchor is not None and anchor[0] < position:
        position = anchor[0]
    size = 0
    for _ in range(SLICE):
        try:
            found = find_entry(connection, position) if position else None
        except StorageDamagedError:
            return obsolete, 0
        if found is None:
            return obsolete, 0
        entry = found[0]
        if (
            entry.aggregate != dead.aggregate
            or entry.generation != dead.generation
            or entry.kind != FeedKind.WRITTEN
            or entry.previous >= position
        ):
            return obsolete, 0
        if entry.version < dead.below:
            obsolete.append(entry)
            size += entry.size
        position = entry.previous
        if size >= SLICE_BYTES:
            break
    return obsolete, position


def _vacuum(connection: sqlite3.Connection) -> None:
    """Truncate a limited number of free pages from the file."""
    (free,) = connection.execute("PRAGMA freelist_count").fetchone()
    (pages,) = connection.execute("PRAGMA page_count").fetchone()
    surplus = free - pages // FREE_SHARE
    if surplus <= 0:
        return
    with Transaction(connection):
        # The driver steps this statement only once, and each step frees one page.
        for _ in range(min(surplus, VACUUM_PAGES)):
            connection.execute("PRAGMA incremental_vacuum(1)")


def _shrink(connection: sqlite3.Connection, appender: Appender) -> None:
    """Checkpoint and truncate the write-ahead log, unless a reader is using it."""
    appender.set_waiting(waits=False)
    try:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
    finally:
        appender.set_waiting(waits=True)
