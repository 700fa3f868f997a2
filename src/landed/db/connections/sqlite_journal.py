"""SQLite's journal mode. It decides how the application's file must be backed up, so Landed never sets it."""

from __future__ import annotations

import logging
import sqlite3
from typing import Final

from sqlalchemy import Connection

from landed.base.threads import quote_argument
from landed.db.connections.sqlite_files import check_mount

_ENABLE_WAL: Final = (
    f"To enable WAL, run: sqlite3 {{file}} {quote_argument('PRAGMA journal_mode = WAL')}. A copy of that file "
    "alone then lacks recent commits, so back it up with VACUUM INTO, and mount its directory in a container."
)
_LOCK_ADVICE: Final = (
    "SQLite has one writer, so commit an earlier write first, such as one in a request's dependency or "
    "middleware. Unless the file is in WAL mode, an open read blocks every commit too. "
) + _ENABLE_WAL.format(file="FILE")
_LOG: Final = logging.getLogger("landed")
_warnings_logged: Final[set[str]] = set()


def read_journal(conn: Connection) -> tuple[str, str] | None:
    """Return the path and the journal mode of a SQLite file, or ``None`` for any other database."""
    if conn.dialect.name != "sqlite":
        return None
    path = conn.exec_driver_sql("PRAGMA database_list").all()[0].file
    if not path:  # in memory
        return None
    return path, conn.exec_driver_sql("PRAGMA journal_mode").scalar_one()


def check_journal(conn: Connection) -> None:
    """Raise ``UnsafeFileError`` if other containers would not see SQLite's write-ahead log."""
    if (journal := read_journal(conn)) is not None:
        check_mount(*journal)


def advise_on_journal(conn: Connection) -> list[str]:
    """Return a warning if the database is a SQLite file that is not in WAL mode."""
    journal = read_journal(conn)
    if journal is None or journal[1] == "wal":
        return []
    path = journal[0]
    problem = (
        f'{path} is not in WAL mode, so a long read makes writes fail with "database is locked".'
    )
    return [f"{problem} {_ENABLE_WAL.format(file=quote_argument(path))}"]


def warn_about_journal(conn: Connection) -> None:
    """Log the warning of ``advise_on_journal``, once for each file."""
    for warning in advise_on_journal(conn):
        if warning not in _warnings_logged:
            _warnings_logged.add(warning)
            _LOG.warning("%s", warning)


def wait_for_write_lock(conn: Connection) -> None:
    """Acquire SQLite's write lock for the open transaction. Do nothing on PostgreSQL.

    Call it first in the transaction. After a read, SQLite fails instead of waiting for its busy timeout.
    """
    if conn.dialect.name == "sqlite":
        # This write needs no table, and changes no row. At most it releases one free page.
        conn.exec_driver_sql("PRAGMA main.incremental_vacuum(1)").close()


def is_locked(error: BaseException | None) -> bool:
    """Return whether a driver's error says that another connection holds SQLite's lock."""
    name: str = getattr(error, "sqlite_errorname", "")
    return isinstance(error, sqlite3.OperationalError) and name.startswith("SQLITE_BUSY")


def explain_lock(message: str, error: BaseException) -> str:
    """Return the message of a driver's error, with the causes and their fixes if SQLite was locked."""
    return f"{message}. {_LOCK_ADVICE}" if is_locked(error) else message
