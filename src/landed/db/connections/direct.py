"""Queries that share a message with ``BEGIN`` or ``COMMIT``, which saves a round trip each.

They bypass SQLAlchemy and the driver's cursors, so they are sent in this way only if the application has
customized neither. Either way, a query is sent once, and SQLAlchemy handles its error. Nothing is prepared, so
they work behind a pooler.

With psycopg, one blocking call of libpq sends the message. It releases the GIL once, where a cursor does so several
times, and each release can switch threads. A deadline ends it by shutting its socket down.
asyncpg returns only the number of such a message's rows.

``python -m benchmarks.fast_paths direct_calls`` measures the gain.

``execute_on_cursor`` is a separate shortcut for the event log's commits, which bypasses only SQLAlchemy.
"""

from __future__ import annotations

import threading
from functools import lru_cache
from typing import Any, Final, NoReturn
from uuid import UUID

from greenlet import getcurrent
from sqlalchemy import ARRAY, BigInteger, Connection, TextualSelect, Uuid, bindparam, column, text
from sqlalchemy.engine.default import DefaultDialect
from sqlalchemy.exc import DisconnectionError
from sqlalchemy.util import await_only

from landed.db.connections.deadlines import restart_deadline
from landed.db.connections.failures import sqlstate_of
from landed.db.connections.pools import replace_if_closed
from landed.db.connections.statement_hooks import (
    check_statement,
    has_commit_listeners,
    has_statement_listeners,
)

_KNOWN_PACKAGES: Final = ("asyncpg", "psycopg", "django", "landed")
_BEGIN: Final = {None: "BEGIN", "read_committed": "BEGIN ISOLATION LEVEL READ COMMITTED"}
"""By a driver's isolation level."""
_DIVISION_BY_ZERO: Final = "22012"
_FAILED_TRANSACTION: Final = "25P02"
_ARRAY_TYPES: Final[dict[type, Any]] = {list: ARRAY(Uuid), tuple: ARRAY(BigInteger)}

Ids = UUID | list[UUID] | tuple[int, ...]


def query_text(conn: Connection, sql: str, **ids: Ids) -> str:
    """Run a query in the connection's transaction, and return its only value, which must be a text.

    ``ids`` are the values of its ``:name`` parameters. No name may be the beginning of another.
    """
    if conn.dialect.is_async or not _can_send_directly(conn):
        kinds: dict[str, Any] = {name: type(value) for name, value in ids.items()}
        return str(conn.scalar(_build_query(sql, **kinds), ids))
    for name, value in ids.items():
        sql = sql.replace(f":{name}", _format_literal(value))
    result = _send(conn, sql)
    text: bytes = result.get_value(0, 0)
    driver: Any = conn.connection.dbapi_connection
    return text.decode("ascii" if text.isascii() else driver.info.encoding)


def try_begin(conn: Connection, query: str) -> bool:
    """Begin the server's transaction with a query, and return whether that has a row.

    Return ``False`` without sending anything if the connection does not allow that.
    """
    if not _can_send_directly(conn) or _is_in_transaction(conn):
        return False
    result = _send(conn, query)
    return bool(result != "SELECT 0" if conn.dialect.is_async else result.ntuples)


def can_commit(conn: Connection) -> bool:
    """Return whether ``try_commit`` may follow a successful ``try_begin``."""
    if not _can_send_directly(conn) or has_commit_listeners(conn):
        return False
    try:
        # If the server has ended the session, an ordinary statement shows that nothing was committed.
        replace_if_closed(conn.connection.dbapi_connection)
    except DisconnectionError:
        return False
    return _is_in_transaction(conn)


def try_commit(conn: Connection, condition: str) -> bool:
    """Commit the server's transaction if an SQL condition holds, and otherwise leave it as it is.

    Return whether it has committed. SQLAlchemy's commit must follow, and then sends nothing.
    """
    _announce(conn, condition)
    # Only an error keeps the rest of a message from running.
    sql = f"SAVEPOINT landed; SELECT 1 / ({condition})::int; COMMIT"
    try:
        _call_driver(conn, sql)
    except BaseException as e:  # noqa: BLE001  # raised again
        state = sqlstate_of(e)
        if state == _DIVISION_BY_ZERO and _is_in_transaction(conn):  # and not in a deferred trigger
            _send(conn, "ROLLBACK TO landed")
        elif state != _FAILED_TRANSACTION:
            _raise_through_sqlalchemy(conn, sql, e)
        return False
    if conn.dialect.is_async:
        _set_asyncpg_transaction(conn.connection.dbapi_connection, is_open=False)
    return True


@lru_cache(256)
def _build_query(sql: str, **kinds: type) -> TextualSelect:
    parameters = (
        bindparam(name, type_=_ARRAY_TYPES.get(kind, Uuid)) for name, kind in kinds.items()
    )
    # With a declared column, SQLAlchemy describes the result only once.
    return text(sql).bindparams(*parameters).columns(column("value"))


# --- When the shortcut applies


def _can_send_directly(conn: Connection) -> bool:
    if not conn.in_transaction() or conn.invalidated:
        return False
    dialect, driver = conn.dialect, conn.connection.dbapi_connection
    if dialect.driver == "asyncpg":
        is_supported = _is_plain_asyncpg(driver)
    else:
        is_psycopg = dialect.driver == "psycopg" and not dialect.is_async
        is_supported = is_psycopg and _can_block() and _is_plain_psycopg(driver)
    return is_supported and not has_statement_listeners(conn)


def _is_plain_asyncpg(adapter: Any) -> bool:
    """Return whether SQLAlchemy's adapter is idle, would begin with a plain ``BEGIN``, and has the names used here."""
    driver = adapter.driver_connection
    return (
        _is_known_class(driver.__class__)
        and hasattr(driver, "_top_xact")
        and hasattr(adapter, "_transaction")
        and hasattr(adapter, "_execute_mutex")
        and not adapter._execute_mutex.locked()
        and adapter.isolation_level in _BEGIN
        and not (adapter.readonly or adapter.deferrable)
    )


def _can_block() -> bool:
    """Return whether a wait in libpq delays no signal handler, and no greenlet of gevent or eventlet."""
    return threading.current_thread() is not threading.main_thread() and getcurrent().parent is None


def _is_plain_psycopg(driver: Any) -> bool:
    """Return whether psycopg would begin with a plain ``BEGIN``, and call no code of the application."""
    return (
        _is_known_class(driver.__class__)
        and _is_known_class(driver.connection.__class__)  # under Django, `driver` is a proxy
        and _is_known_class(driver.cursor_factory)
        and not driver.autocommit
        and (driver.isolation_level, driver.read_only, driver.deferrable) == (None, None, None)
    )


@lru_cache(64)
def _is_known_class(kind: object) -> bool:
    return isinstance(kind, type) and kind.__module__.partition(".")[0] in _KNOWN_PACKAGES


# --- The shortcut


def _format_literal(value: Ids) -> str:
    """Return an SQL literal, because a message with two statements cannot have parameters."""
    if isinstance(value, list):
        return "'{" + ",".join(item.hex for item in value) + "}'"
    if isinstance(value, tuple):
        return "'{" + ",".join(f"{item:d}" for item in value) + "}'"
    return f"'{value.hex}'"


def _is_in_transaction(conn: Connection) -> bool:
    """Return whether the server has an open transaction, which may have failed."""
    driver: Any = conn.connection.driver_connection
    if conn.dialect.is_async:
        return bool(driver.is_in_transaction())
    return bool(
        driver.pgconn.transaction_status != conn.dialect.loaded_dbapi.pq.TransactionStatus.IDLE
    )


def _announce(conn: Connection, sql: str) -> None:
    check_statement(conn, sql, None)
    restart_deadline()


def _send(conn: Connection, sql: str) -> Any:
    """Run a query, preceded by ``BEGIN`` unless the transaction has begun. Return the driver's result."""
    _announce(conn, sql)
    message = sql
    if not _is_in_transaction(conn):
        adapter: Any = conn.connection.dbapi_connection
        message = f"{_BEGIN[adapter.isolation_level]}; {sql}"
        if conn.dialect.is_async:
            _set_asyncpg_transaction(adapter, is_open=True)
    try:
        return _call_driver(conn, message)
    except BaseException as e:  # noqa: BLE001  # raised again
        _raise_through_sqlalchemy(conn, sql, e)


def _set_asyncpg_transaction(adapter: Any, *, is_open: bool) -> None:
    """Make asyncpg and SQLAlchemy's adapter treat a transaction as their own, or as ended.

    Without that, asyncpg would reject the function's cursors and savepoints.
    """
    driver = adapter.driver_connection
    transaction = None
    if is_open:
        transaction = driver.transaction(isolation=adapter.isolation_level)
        transaction._state = type(transaction._state).STARTED
    driver._top_xact = adapter._transaction = transaction
    if hasattr(adapter, "_started"):  # before SQLAlchemy 2.1
        adapter._started = is_open


def _call_driver(conn: Connection, sql: str) -> Any:
    """Send one message, and return asyncpg's status or libpq's result of its last statement."""
    driver: Any = conn.connection.dbapi_connection
    if conn.dialect.is_async:
        try:
            return await_only(driver.driver_connection.execute(sql))
        except Exception as e:  # noqa: BLE001  # converted to an error of the DBAPI
            driver._handle_exception(e)
    psycopg = conn.dialect.loaded_dbapi
    if driver.pgconn.transaction_status == psycopg.pq.TransactionStatus.ACTIVE:
        # libpq would discard that command's result.
        raise psycopg.OperationalError("another command is already in progress")
    result = driver.pgconn.exec_(sql.encode("ascii"))
    if result.status not in (psycopg.pq.ExecStatus.TUPLES_OK, psycopg.pq.ExecStatus.COMMAND_OK):
        raise _build_error(psycopg, result, "utf-8" if driver.closed else driver.info.encoding)
    return result


def _build_error(psycopg: Any, result: Any, encoding: str) -> Exception:
    """Return psycopg's exception for a failed result. That of a lost connection has no SQLSTATE."""
    fields = psycopg.pq.DiagnosticField
    state = (result.error_field(fields.SQLSTATE) or b"").decode()
    message = result.error_field(fields.MESSAGE_PRIMARY) or result.error_message
    try:
        error_class = psycopg.errors.lookup(state)
    except KeyError:
        error_class = psycopg.DatabaseError if state else psycopg.OperationalError
    error: Exception = error_class(message.decode(encoding, "replace"))
    vars(error)["sqlstate"] = state or None
    return error


def _raise_through_sqlalchemy(conn: Connection, sql: str, error: BaseException) -> NoReturn:
    """Make SQLAlchemy wrap an error, call the ``handle_error`` listeners, and discard a lost connection.

    It does so only while it executes a statement. A parameter raises the error, so nothing is sent.
    """
    if not isinstance(
        error, conn.dialect.loaded_dbapi.Error
    ):  # a cancellation, or a socket's error
        conn.invalidate()
        raise error

    def fail() -> NoReturn:
        raise error

    statement = text(f"{sql} -- :failed").bindparams(bindparam("failed", callable_=fail))
    conn.execute(statement, execution_options={"compiled_cache": None})
    raise error


# --- Statements on a driver's cursor


def execute_on_cursor(conn: Connection, sql: str, **values: str) -> Any:
    """Run a statement with text parameters, and return an object whose ``fetchall`` returns its rows.

    With a blocking driver, this skips SQLAlchemy's listeners and its description of the result. Use it
    only on an engine that has no listeners of the application.
    """
    if conn.dialect.is_async:
        return conn.execute(_build_statement(sql), values)
    restart_deadline()
    try:
        cursor = conn.connection.cursor()
        cursor.execute(_to_pyformat(sql), values)
    except conn.dialect.loaded_dbapi.Error as e:
        _raise_through_sqlalchemy(conn, _to_pyformat(sql), e)
    return cursor


_build_statement: Final = lru_cache(256)(text)


@lru_cache(256)
def _to_pyformat(sql: str) -> str:
    return str(text(sql).compile(dialect=DefaultDialect(paramstyle="pyformat")))
