"""The schema of a queue file, and functions that open and validate it."""

from __future__ import annotations

import sqlite3
from pathlib import Path
from typing import Final
from uuid import UUID, uuid4

from landed.shared.errors import (
    ConfigurationError,
    IncompatibleStorageError,
    StorageDamagedError,
    StorageError,
)
from landed.shared.sqlite_files import create_private

APPLICATION_ID: Final = 0x4C51_5545  # "LQUE"
FORMAT: Final = 1
QUEUED: Final = 0
SYNCED: Final = 1
ABANDONED: Final = 2
_BUSY_S: Final = 5.0
"""How long to wait for a lock held by another process."""

_TABLES: Final = (
    # The client id is generated in the first transaction (rule Q3).
    """CREATE TABLE device (
        only_row INTEGER PRIMARY KEY CHECK (only_row = 1),
        client_id BLOB NOT NULL,
        pruned_seq INTEGER NOT NULL DEFAULT 0,
        synced INTEGER NOT NULL DEFAULT 0,
        copy_detected INTEGER NOT NULL DEFAULT 0
    )""",
    # A dedicated counter that never decreases (rule Q2). A row id or MAX + 1 could be reused after
    # a deletion.
    """CREATE TABLE counter (
        only_row INTEGER PRIMARY KEY CHECK (only_row = 1),
        next_seq INTEGER NOT NULL
    )""",
    """CREATE TRIGGER counter_only_grows BEFORE UPDATE ON counter WHEN NEW.next_seq < OLD.next_seq
        BEGIN SELECT RAISE(ABORT, 'the counter must not decrease'); END""",
    """CREATE TRIGGER counter_stays BEFORE DELETE ON counter
        BEGIN SELECT RAISE(ABORT, 'the counter must not be deleted'); END""",
    """CREATE TABLE aggregates (
        id INTEGER PRIMARY KEY,
        key BLOB NOT NULL UNIQUE,
        queued INTEGER NOT NULL DEFAULT 0,
        attempted_seq INTEGER NOT NULL DEFAULT 0,
        blocked_seq INTEGER,
        blocked_code INTEGER,
        blocked_reason TEXT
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
)


def connect_file(path: Path) -> sqlite3.Connection:
    """Open or create a queue file for writing, with every commit flushed to disk (rule Q1).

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
        return configured(connection)
    except BaseException as error:
        if connection is not None:
            connection.close()
        if isinstance(error, sqlite3.OperationalError):
            raise ConfigurationError(f"Cannot open the queue {path}: {error}") from None
        if isinstance(error, sqlite3.DatabaseError):
            raise IncompatibleStorageError(f"{path} is not a Landed queue: {error}") from None
        raise


def configured(connection: sqlite3.Connection) -> sqlite3.Connection:
    """Configure a connection for explicit transactions and durable commits, and return it."""
    connection.isolation_level = None
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA journal_size_limit = 8388608")  # shrink the WAL after a long reader
    connection.execute("PRAGMA synchronous = FULL")
    connection.execute("PRAGMA fullfsync = ON")
    return connection


def open_to_read(path: Path) -> sqlite3.Connection:
    """Open a queue file read-only, even while another process owns it.

    Raises:
        ConfigurationError: The file does not exist.
        IncompatibleStorageError: The file is not a queue.
    """
    if not path.is_file():
        raise ConfigurationError(f"There is no queue at {path}.")
    connection = sqlite3.connect(f"{path.absolute().as_uri()}?mode=ro", uri=True, timeout=_BUSY_S)
    try:
        check_format(connection, str(path))
    except BaseException:
        connection.close()
        raise
    return connection


def prepare(connection: sqlite3.Connection, name: str, client_id: UUID | None) -> None:
    """Create the tables and the client id in one transaction, or validate the existing ones.

    Raises:
        IncompatibleStorageError: The file is not a queue, or has an unsupported format.
        StorageDamagedError: The client id or the counter is missing.
    """
    connection.execute("BEGIN IMMEDIATE")
    try:
        if not connection.execute("SELECT count(*) FROM sqlite_schema").fetchone()[0]:
            for statement in _TABLES:
                connection.execute(statement)
            own = client_id or uuid4()
            connection.execute(
                "INSERT INTO device (only_row, client_id) VALUES (1, ?)", (own.bytes,)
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
        raise StorageDamagedError(f"{name} is corrupt: its client id or its counter is missing.")


def check_format(connection: sqlite3.Connection, name: str) -> None:
    """Check that a file is a queue in the supported format.

    Raises:
        IncompatibleStorageError: The file is not a queue, or has an unsupported format.
        StorageError: The file cannot be read.
    """
    try:
        application = connection.execute("PRAGMA application_id").fetchone()[0]
        found = connection.execute("PRAGMA user_version").fetchone()[0]
    except sqlite3.OperationalError as error:
        raise StorageError(f"Cannot read {name}: {error}") from None
    except sqlite3.DatabaseError as error:
        raise IncompatibleStorageError(f"{name} is not a Landed queue: {error}") from None
    if application != APPLICATION_ID:
        raise IncompatibleStorageError(f"{name} is not a Landed queue. Check the path.")
    if found != FORMAT:
        raise IncompatibleStorageError(
            f"{name} has format {found}, but this release supports format {FORMAT}. Upgrade Landed."
        )
