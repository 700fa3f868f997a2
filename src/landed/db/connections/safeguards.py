"""Keeps Landed from writing on a connection that is read-only, in a failed transaction or not durable."""

from __future__ import annotations

from sqlalchemy import Connection, Engine, event
from sqlalchemy.engine import ExceptionContext
from sqlalchemy.exc import IntegrityError

from landed.base.errors import ConfigurationError, StorageError
from landed.db.connections.connection import DURABLE
from landed.db.connections.deadlines import server_of
from landed.db.connections.failures import READ_ONLY_STATE, is_postgres, sqlstate_of
from landed.db.connections.sqlite_journal import is_locked, read_journal


def discard_read_only_connections(engine: Engine) -> None:
    """Make the engine replace its pooled connections when PostgreSQL rejects a write as read-only.

    After a failover they may still be connected to the demoted server, which a ping does not
    detect.
    """
    if is_postgres(engine.dialect) and not event.contains(
        engine.dialect, "handle_error", _replace_read_only_connections
    ):
        event.listen(engine.dialect, "handle_error", _replace_read_only_connections)


def _replace_read_only_connections(context: ExceptionContext) -> None:
    error = context.original_exception
    conn = context.connection
    state = sqlstate_of(error)
    if state == READ_ONLY_STATE and conn is not None and not conn.invalidated:
        # Not is_disconnect: the transaction may be read-only on purpose, and must stay usable after a
        # rollback to a savepoint. The connections are replaced at their next checkout.
        server_of(conn.engine).replace_connections()


def roll_back_failed_commits(engine: Engine) -> None:
    """Make a SQLite engine roll back a transaction whose ``COMMIT`` fails.

    SQLite leaves the transaction open if a deferred constraint fails, or if a reader blocks the commit
    of a file without WAL. Without a rollback, the connection would return to the pool still holding
    the write lock.
    """
    dialect = engine.dialect
    if dialect.name == "sqlite" and not event.contains(dialect, "handle_error", _end_failed_commit):
        event.listen(dialect, "handle_error", _end_failed_commit)


def _end_failed_commit(context: ExceptionContext) -> None:
    conn = context.connection
    if conn is None or context.statement is not None:
        return
    is_blocked = is_locked(context.original_exception) and context.execution_context is None
    if is_blocked or isinstance(context.sqlalchemy_exception, IntegrityError):
        conn.connection.rollback()


def check_durability(conn: Connection) -> None:
    """Check that the database cannot lose an acknowledged commit.

    Raises:
        ConfigurationError: A setting weakens durability.
    """
    weak_settings: list[str] = []
    if is_postgres(conn.dialect):
        for setting in ("fsync", "full_page_writes"):
            value = conn.exec_driver_sql(f"SHOW {setting}").scalar_one()
            if value == "off":
                weak_settings.append(f"{setting}={value}")
    else:
        level = conn.exec_driver_sql("PRAGMA synchronous").scalar_one()
        if int(level) < 2:
            weak_settings.append(f"synchronous={level}")
        journal = read_journal(conn)
        if journal is not None and journal[1] in ("off", "memory"):
            weak_settings.append(f"journal_mode={journal[1]}")
    if weak_settings:
        raise ConfigurationError(
            f"This database may lose acknowledged commits ({', '.join(weak_settings)}). Restore the "
            "default of each setting. For a test database, set LANDED_ACCEPT_DATA_LOSS=1 instead."
        )


def require_durable_commit(conn: Connection) -> None:
    """Make the current transaction's commit synchronous, whatever the server's default is."""
    if is_postgres(conn.dialect):
        conn.exec_driver_sql(f"SELECT {DURABLE}")


class ReadOnlyServerError(StorageError):
    """A check has found the server read-only, as it is during a failover."""

    sqlstate = READ_ONLY_STATE
