"""Reading a queue's status from its file, even while another process owns it."""

from __future__ import annotations

import sqlite3
from pathlib import Path
from typing import Any, Final
from uuid import UUID

from landed.offline.entries import Blocked, QueuedEvent, Status
from landed.offline.schema import ABANDONED, QUEUED, SYNCED, open_to_read
from landed.shared.errors import StorageError
from landed.shared.ids import AggregateKey, ClientId, EventId

COLUMNS: Final = "client_seq, event_id, event_ms, type_major, type_minor, value, iv, attempted"
"""The columns that ``entry_of`` expects."""


def status_of(path: str | Path) -> Status:
    """Return the status of a queue that another process may own.

    Raises:
        ConfigurationError: The file does not exist.
        IncompatibleStorageError: The file is not a queue.
    """
    sql = open_to_read(Path(path))
    try:
        page = sql.execute("PRAGMA page_size").fetchone()[0]
        sql.execute("BEGIN")
        return status_in(sql, page, None)
    except sqlite3.Error as error:
        raise StorageError(f"Cannot read {path}: {error}") from None
    finally:
        sql.close()


def entry_of(row: tuple[Any, ...]) -> QueuedEvent:
    """Convert a row of ``COLUMNS`` to an event."""
    seq, event_id, event_ms, major, minor, value, iv, attempted = row
    event = EventId(UUID(bytes=event_id))
    return QueuedEvent(seq, event, event_ms, major, minor, value, iv, bool(attempted))


def status_in(sql: sqlite3.Connection, page_bytes: int, limit: int | None) -> Status:
    """Read the queue's status inside an open transaction."""
    client_id, pruned = sql.execute("SELECT client_id, pruned_seq FROM device").fetchone()
    (next_seq,) = sql.execute("SELECT next_seq FROM counter").fetchone()
    counts = dict(sql.execute("SELECT state, count(*) FROM events GROUP BY state").fetchall())
    (attempted,) = sql.execute(
        "SELECT count(*) FROM events WHERE state = 0 AND attempted = 1"
    ).fetchone()
    blocked = sql.execute(
        "SELECT key, blocked_seq, blocked_code, blocked_reason, queued FROM aggregates "
        "WHERE blocked_seq IS NOT NULL ORDER BY id"
    ).fetchall()
    (pages,) = sql.execute("PRAGMA page_count").fetchone()
    (free,) = sql.execute("PRAGMA freelist_count").fetchone()
    return Status(
        client_id=ClientId(UUID(bytes=client_id)),
        next_seq=next_seq,
        queued=counts.get(QUEUED, 0),
        attempted=attempted,
        synced=counts.get(SYNCED, 0),
        abandoned=counts.get(ABANDONED, 0),
        pruned_seq=pruned,
        blocked=tuple([Blocked(AggregateKey.from_packed(row[0]), *row[1:]) for row in blocked]),
        used_bytes=(pages - free) * page_bytes,
        limit_bytes=limit,
    )
