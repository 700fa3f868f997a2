"""A queue's SQLite file: its schema, ownership, transactions and status."""

from __future__ import annotations

import shutil
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final
from uuid import UUID, uuid4

from landed.base.errors import (
    ConfigurationError,
    IncompatibleStorageError,
    StorageDamagedError,
    StorageError,
)
from landed.base.forks import OwnedByProcess
from landed.db.connections.sqlite_files import OpenFiles, create_private
from landed.log.ids import AggregateKey, ClientId, EventId
from landed.log.offline.models import (
    Blocked,
    QueuedEvent,
    QueueError,
    QueueFullError,
    QueueKey,
    QueueLimits,
    QueueOwner,
    Status,
)
from landed.log.storage.sqlite.locks import FileLock

# --- The schema of a queue file, and functions that open and validate it.

APPLICATION_ID: Final = 0x4C51_5545  # "LQUE"
FORMAT: Final = 2
QUEUED: Final = 0
SYNCED: Final = 1
ABANDONED: Final = 2
_BUSY_S: Final = 5.0
"""How long to wait for a lock held by another process."""

_TABLES: Final = (
    # The client id is generated in the first transaction.
    """CREATE TABLE device (
        only_row INTEGER PRIMARY KEY CHECK (only_row = 1),
        client_id BLOB NOT NULL,
        user TEXT,
        tenant TEXT,
        pruned_seq INTEGER NOT NULL DEFAULT 0,
        synced INTEGER NOT NULL DEFAULT 0,
        copy_detected INTEGER NOT NULL DEFAULT 0
    )""",
    # A dedicated counter that never decreases. A row id or MAX + 1 could be reused after
    # a deletion.
    """CREATE TABLE counter (
        only_row INTEGER PRIMARY KEY CHECK (only_row = 1),
        next_seq INTEGER NOT NULL
    )""",
    """CREATE TRIGGER counter_only_grows BEFORE UPDATE ON counter WHEN NEW.next_seq < OLD.next_seq
        BEGIN SELECT RAISE(ABORT, 'the counter must not decrease'); END""",
    """CREATE TRIGGER counter_stays BEFORE DELETE ON counter
        BEGIN SELECT RAISE(ABORT, 'the counter must not be deleted'); END""",
    # The key is a packed AggregateKey for direct sync, and a name for the gateway.
    """CREATE TABLE aggregates (
        id INTEGER PRIMARY KEY,
        key BLOB NOT NULL UNIQUE,
        queued INTEGER NOT NULL DEFAULT 0,
        attempted_seq INTEGER NOT NULL DEFAULT 0,
        blocked_seq INTEGER,
        blocked_code BLOB,
        blocked_reason TEXT,
        cursor TEXT NOT NULL DEFAULT '',
        deferred_seq INTEGER,
        deferred_code TEXT,
        deferred_reason TEXT
    )""",
    """CREATE INDEX sendable ON aggregates (id) WHERE queued > 0 AND blocked_seq IS NULL""",
    """CREATE TABLE events (
        client_seq INTEGER PRIMARY KEY,
        aggregate INTEGER NOT NULL,
        event_id BLOB NOT NULL UNIQUE,
        event_ms INTEGER NOT NULL,
        type_major INTEGER NOT NULL,
        type_minor INTEGER NOT NULL,
        state INTEGER NOT NULL DEFAULT 0,
        attempted INTEGER NOT NULL DEFAULT 0,
        iv BLOB,
        note TEXT,
        value BLOB NOT NULL
    )""",
    """CREATE INDEX waiting ON events (aggregate, client_seq) WHERE state = 0""",
    # The ids of committed events that are no longer in the file, oldest first.
    """CREATE TABLE committed_ids (
        id INTEGER PRIMARY KEY,
        event_id BLOB NOT NULL UNIQUE,
        client_seq INTEGER NOT NULL
    )""",
)


def connect_file(path: Path) -> sqlite3.Connection:
    """Open or create a queue file for writing, with every commit flushed to disk.

    Raises:
        ConfigurationError: The file cannot be created or opened.
        IncompatibleStorageError: The file is not a queue.
    """
    connection: sqlite3.Connection | None = None
    try:
        create_private(path)
        connection = sqlite3.connect(path, timeout=_BUSY_S, check_same_thread=False)
        # Check before any pragma, so that an unrelated file's journal mode is not changed.
        if connection.execute("SELECT count(*) FROM sqlite_schema").fetchone()[0]:
            check_format(connection, str(path))
        return configure_connection(connection)
    except BaseException as error:
        if connection is not None:
            connection.close()
        if isinstance(error, sqlite3.OperationalError):
            raise ConfigurationError(f"Cannot open the queue {path}: {error}") from None
        if isinstance(error, sqlite3.DatabaseError):
            raise IncompatibleStorageError(f"{path} is not a Landed queue: {error}") from None
        raise


def configure_connection(connection: sqlite3.Connection) -> sqlite3.Connection:
    """Configure a connection for explicit transactions and durable commits, and return it."""
    connection.isolation_level = None
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA journal_size_limit = 8388608")  # shrink the WAL after a long reader
    connection.execute("PRAGMA synchronous = FULL")
    connection.execute("PRAGMA fullfsync = ON")
    return connection


def prepare_file(
    connection: sqlite3.Connection, name: str, client_id: UUID | None, owner: QueueOwner
) -> None:
    """Initialize an empty queue file, or check that an existing one is valid.

    Raises:
        IncompatibleStorageError: The file is not a queue, or has an unsupported format.
        StorageDamagedError: The file lacks its client id or its sequence number counter.
    """
    connection.execute("BEGIN IMMEDIATE")
    try:
        if not connection.execute("SELECT count(*) FROM sqlite_schema").fetchone()[0]:
            for statement in _TABLES:
                connection.execute(statement)
            new_id = client_id or uuid4()
            connection.execute(
                "INSERT INTO device (only_row, client_id, user, tenant) VALUES (1, ?, ?, ?)",
                (new_id.bytes, *owner),
            )
            connection.execute("INSERT INTO counter VALUES (1, 1)")
            connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
            connection.execute(f"PRAGMA user_version = {FORMAT}")
        check_format(connection, name)
        _check_identity(connection, name)
    except BaseException:
        connection.execute("ROLLBACK")
        raise
    connection.execute("COMMIT")


def _check_identity(connection: sqlite3.Connection, name: str) -> None:
    row = connection.execute("SELECT client_id FROM device").fetchone()
    counter = connection.execute("SELECT next_seq FROM counter").fetchone()
    if row is None or counter is None:
        raise StorageDamagedError(
            f"The queue file {name} is corrupt: its client id or its counter is missing. Restore "
            "the file from a backup."
        )


def check_format(connection: sqlite3.Connection, name: str) -> None:
    """Check that a file is a queue in the supported format.

    Raises:
        IncompatibleStorageError: The file is not a queue, or has an unsupported format.
        StorageError: The file cannot be read.
    """
    try:
        application = connection.execute("PRAGMA application_id").fetchone()[0]
        file_format = connection.execute("PRAGMA user_version").fetchone()[0]
    except sqlite3.OperationalError as error:
        raise StorageError(f"Cannot read {name}: {error}") from None
    except sqlite3.DatabaseError as error:
        raise IncompatibleStorageError(f"{name} is not a Landed queue: {error}") from None
    if application != APPLICATION_ID:
        raise IncompatibleStorageError(f"{name} is not a Landed queue. Check the path.")
    if file_format != FORMAT:
        raise IncompatibleStorageError(
            f"{name} has format {file_format}, but this version supports format {FORMAT}. "
            "Upgrade Landed to a version that can read this queue file."
        )


# --- Reading a queue's status from its file

COLUMNS: Final = "client_seq, event_id, event_ms, type_major, type_minor, value, iv, attempted"
"""The columns that ``entry_of`` expects."""


def pack_key(key: QueueKey) -> bytes | str:
    """Return the stored form of an aggregate's key or name."""
    return key if isinstance(key, str) else key.packed


def unpack_key(stored: bytes | str) -> QueueKey:
    """Return an aggregate's key or name from its stored form."""
    return stored if isinstance(stored, str) else AggregateKey.from_packed(stored)


def entry_of(row: tuple[Any, ...]) -> QueuedEvent:
    """Convert a row of the events table to a queued event."""
    seq, event_id, event_ms, major, minor, value, iv, attempted = row
    event = EventId(UUID(bytes=event_id))
    return QueuedEvent(seq, event, event_ms, major, minor, value, iv, bool(attempted))


def read_status(sql: sqlite3.Connection, page_bytes: int, limit: int) -> Status:
    """Return a queue's event counts, its size and the aggregates that cannot sync.

    The caller must have opened a transaction, so that the values are consistent.
    """
    client_id, pruned = sql.execute("SELECT client_id, pruned_seq FROM device").fetchone()
    (next_seq,) = sql.execute("SELECT next_seq FROM counter").fetchone()
    counts = dict(sql.execute("SELECT state, count(*) FROM events GROUP BY state").fetchall())
    (attempted,) = sql.execute(
        "SELECT count(*) FROM events WHERE state = 0 AND attempted = 1"
    ).fetchone()
    blocked = sql.execute(
        "SELECT key, blocked_seq, blocked_code, blocked_reason, queued, attempted FROM aggregates "
        "JOIN events ON client_seq = blocked_seq ORDER BY id"
    ).fetchall()
    deferred = sql.execute(
        "SELECT key, deferred_seq, deferred_code, deferred_reason, queued FROM aggregates "
        "JOIN events ON client_seq = deferred_seq WHERE state = 0 ORDER BY id"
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
        blocked=tuple(
            Blocked(unpack_key(key), seq, code, reason, queued, bool(attempted))
            for key, seq, code, reason, queued, attempted in blocked
        ),
        used_bytes=(pages - free) * page_bytes,
        limit_bytes=limit,
        deferred=tuple(Blocked(unpack_key(row[0]), *row[1:]) for row in deferred),
    )


# --- Process ownership and transaction handling for a queue's SQLite file.

_FULL_DISK_BYTES = 1024 * 1024
"""A disk with less free space counts as full when SQLite fails to write."""


class QueueFile(OwnedByProcess):
    """An open queue file with one connection.

    It is thread-safe, and transactions are serialized.
    """

    _page_bytes: int

    def __init__(self, connection: sqlite3.Connection, limits: QueueLimits, name: str) -> None:
        self.limits = limits
        self._sql = connection
        self._name = name
        self._mutex = threading.RLock()
        self._is_closed = False
        self._lock: FileLock | None = None
        self._files: OpenFiles | None = None
        self.own()

    def close(self) -> None:
        """Close the offline queue's file, unless it is closed already or this is a forked child."""
        if self.is_inherited:
            return
        with self._mutex:
            if self._is_closed:
                return
            self._is_closed = True
            if self._files is None:
                self._sql.close()
            else:
                self._files.close(self._sql)
            if self._lock is not None:
                self._lock.release()

    def leave_to_parent(self) -> None:
        """Close the queue's lock files in a forked child process. The parent keeps its locks."""
        if self._files is not None:
            self._files.leave()

    def _used_bytes(self, sql: sqlite3.Connection) -> int:
        (pages,) = sql.execute("PRAGMA page_count").fetchone()
        (free,) = sql.execute("PRAGMA freelist_count").fetchone()
        return int((pages - free) * self._page_bytes)

    @contextmanager
    def _transaction(self) -> Iterator[sqlite3.Connection]:
        """Run a ``with`` block in a SQLite transaction on the queue file.

        The write lock is taken at the start, so no other writer can change the rows that the block
        reads.
        """
        self.raise_if_inherited("this queue")  # first, because the lock may be held across a fork
        with self._mutex:
            if self._is_closed:
                raise QueueError(f"Cannot use {self._name} because it is closed.")
            sql = self._sql
            if sql.in_transaction:
                raise QueueError(
                    "A transaction is already open. Inside `queue.save(fn)`, use the object "
                    "passed to `fn` instead of the queue."
                )
            is_committing = False
            try:
                sql.execute("BEGIN IMMEDIATE")
                yield sql
                is_committing = True
                sql.execute("COMMIT")
                if self._files is not None:
                    self._files.check(sql)
            except BaseException as error:
                if self.is_inherited:  # the application forked inside save()
                    raise
                _roll_back(sql)
                if isinstance(error, sqlite3.Error):
                    raise self._translate_error(error, is_committing=is_committing) from error
                raise

    def _translate_error(self, error: sqlite3.Error, *, is_committing: bool) -> Exception:
        code = getattr(error, "sqlite_errorcode", 0) & 0xFF
        if code == sqlite3.SQLITE_FULL:
            limit = self.limits.disk_bytes_max
            return QueueFullError(
                used_bytes=self._used_bytes(self._sql),
                limit_bytes=limit,
                full_disk=self._name if self._is_disk_full() else None,
            )
        if isinstance(error, sqlite3.ProgrammingError | sqlite3.IntegrityError) or code == 1:
            return error  # caused by one of the application's statements
        is_outcome_known = not is_committing or code == sqlite3.SQLITE_BUSY
        return StorageError(f"{self._name}: {error}", is_outcome_known=is_outcome_known)

    def _is_disk_full(self) -> bool:
        """Return whether the disk that holds the queue file is full.

        SQLite reports a full disk and a file at its size limit with the same error code.
        """
        try:
            return self._files is not None and shutil.disk_usage(self._name).free < _FULL_DISK_BYTES
        except OSError:
            return False


def _roll_back(sql: sqlite3.Connection) -> None:
    """Roll back if a transaction is open. Some SQLite errors end the transaction automatically."""
    if sql.in_transaction:
        with suppress(sqlite3.Error):
            sql.execute("ROLLBACK")
