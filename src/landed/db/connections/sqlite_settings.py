"""The settings of Landed's own connections to SQLite."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any, Final

from sqlalchemy import Connection, Engine, event
from sqlalchemy.pool import ConnectionPoolEntry

from landed.db.connections.connection import READ_ONLY
from landed.db.connections.deadlines import server_of
from landed.db.connections.safeguards import roll_back_failed_commits
from landed.db.connections.sqlite_driver import CancellableConnection

BUSY_TIMEOUT_MS: Final = 5_000
"""How long a SQLite writer waits for the lock. Landed's own transactions are much shorter."""
_BLOCKED_COMMIT_MS: Final = 1_000
_HAS_WAL: Final = "landed_has_wal"


def configure_sqlite(engine: Engine) -> None:
    """Configure a SQLite engine with full synchronization and a busy timeout. Its journal mode stays as it is.

    Transactions start with ``BEGIN IMMEDIATE``. One that started as a reader would fail at its
    first write, without waiting, if another transaction had committed in between.
    """
    server = server_of(engine)

    @event.listens_for(engine, "connect")
    def _prepare(connection: object, entry: ConnectionPoolEntry) -> None:
        if isinstance(connection, CancellableConnection):
            # The application's listener may have set autocommit. BEGIN would then fail, or commit()
            # do nothing.
            connection.autocommit = True  # ends the transaction that False has begun
            connection.autocommit = sqlite3.LEGACY_TRANSACTION_CONTROL
        connection.isolation_level = None  # type: ignore[attr-defined]  # no implicit BEGIN
        try:
            server.busy_timeout_s = _read_pragma(connection, "busy_timeout") / 1000
            _set_pragmas(connection)
            entry.info[_HAS_WAL] = _read_pragma(connection, "journal_mode") == "wal"
        except sqlite3.Error:  # not a database, for example; SQLAlchemy would leave it open
            connection.close()  # type: ignore[attr-defined]
            raise

    roll_back_failed_commits(engine)

    @event.listens_for(engine, "begin")
    def _begin(conn: Connection) -> None:
        is_read_only = conn.get_execution_options().get(READ_ONLY)
        conn.exec_driver_sql("BEGIN" if is_read_only else "BEGIN IMMEDIATE")


@contextmanager
def limit_commit_wait(conn: Connection) -> Iterator[None]:
    """Make a commit on SQLite without WAL give up soon if a long read blocks it.

    While a commit waits, SQLite admits no new reader, so the application's own reads would fail.
    """
    if conn.info.get(_HAS_WAL, True):
        yield
        return
    connection = conn.connection.dbapi_connection
    _read_pragma(connection, f"busy_timeout = {_BLOCKED_COMMIT_MS}")
    try:
        yield
    finally:
        if not conn.invalidated:
            _read_pragma(connection, f"busy_timeout = {BUSY_TIMEOUT_MS}")


def _read_pragma(connection: Any, pragma: str) -> Any:
    with closing(connection.cursor()) as cursor:
        cursor.execute(f"PRAGMA {pragma}")
        return cursor.fetchone()[0]


def _set_pragmas(connection: Any) -> None:
    with closing(connection.cursor()) as cursor:
        cursor.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}")
        # With FULL, a power failure can bring back a deleted rollback journal, which undoes the commit.
        # In WAL mode, EXTRA is the same as FULL.
        cursor.execute("PRAGMA synchronous = EXTRA")
        cursor.execute("PRAGMA secure_delete = ON")  # or erased data stays in the file
        if _read_pragma(connection, "journal_mode") == "persist":  # or it stays in the journal
            cursor.execute("PRAGMA journal_size_limit = 0")
    if isinstance(connection, CancellableConnection):
        connection.watch_files()
