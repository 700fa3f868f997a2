"""Landed's own connection pool, derived from the application's engine.

The pool is separate, so the worker and the application's requests never wait for each other's connections.
Its connections are opened by the application's engine, so they have the same TLS settings, credentials,
``connect_args``, ``creator`` and listeners. A URL holds only a part of those.

SQLAlchemy has no public way to open a connection outside an engine's pool. All uses of the pool's private
attributes are in this module.
"""

from __future__ import annotations

import asyncio
import inspect
import os
import socket
import sqlite3
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final
from weakref import WeakKeyDictionary

from sqlalchemy import Connection, Engine, QueuePool, create_engine, event
from sqlalchemy.engine import ExceptionContext
from sqlalchemy.exc import DisconnectionError, MissingGreenlet
from sqlalchemy.ext.asyncio import AsyncEngine
from sqlalchemy.pool import ConnectionPoolEntry

from landed._internal.errors import ConfigurationError
from landed._internal.task_errors import NotInTransactionError
from landed.db.connection import (
    KEEPALIVES,
    configure_sqlite,
    discard_read_only_connections,
    forbid_use_after_fork,
    is_postgres,
    reconnect_after_fork,
    roll_back_failed_commits,
)
from landed.db.drivers import (
    BridgedConnection,
    CancellableConnection,
    operational_error,
    private_loop,
    run_on,
    running_loop,
)

POOL_SIZE_MIN: Final = 5
"""The least size and overflow of the pool: a slow handler must not block webhooks or lease renewals."""

_APPLICATION_LOOPS: Final[WeakKeyDictionary[Engine, asyncio.AbstractEventLoop]] = (
    WeakKeyDictionary()
)


def sync_engine_of(engine: Engine | AsyncEngine) -> Engine:
    """Return the engine itself, or the one inside an ``AsyncEngine``."""
    return engine.sync_engine if isinstance(engine, AsyncEngine) else engine


def connect_arguments(engine: Engine) -> tuple[list[Any], dict[str, Any]] | None:
    """Return the ``(args, kwargs)`` that an engine passes to its driver's ``connect``.

    Return ``None`` if the application customizes connecting through ``creator``, ``async_creator``
    or ``do_connect``.
    """
    creator: Any = engine.pool._creator
    is_default = getattr(creator, "__module__", None) == create_engine.__module__
    if not is_default or engine.dialect.dispatch.do_connect:
        return None
    variables = inspect.getclosurevars(creator).nonlocals
    args, kwargs = variables.get("cargs_tup", variables.get("cargs")), variables.get("cparams")
    return None if args is None or kwargs is None else (list(args), dict(kwargs))


def use_running_loop(engine: Engine | AsyncEngine) -> None:
    """Associate the application's engine with the currently running event loop.

    Does nothing if the engine is already associated with a loop that is still running.
    """
    source, loop = sync_engine_of(engine), running_loop()
    recorded = _APPLICATION_LOOPS.get(source)
    if loop is not None and (recorded is None or not recorded.is_running()):
        _APPLICATION_LOOPS[source] = loop


def watch_engine(engine: Engine | AsyncEngine) -> None:
    """Add listeners to an engine that recover from connection errors and record its event loop."""
    source = sync_engine_of(engine)
    watch_errors(source)
    if source.dialect.is_async:
        event.listen(source, "connect", lambda *_: use_running_loop(source))


def watch_errors(engine: Engine) -> None:
    """Add listeners to an engine that clean up after failovers, failed commits and cancellations.

    It is safe to call this more than once.
    """
    discard_read_only_connections(engine)
    roll_back_failed_commits(engine)
    dialect = engine.dialect
    is_async_sqlite = dialect.name == "sqlite" and dialect.is_async
    if is_async_sqlite and not event.contains(dialect, "handle_error", _roll_back_cancelled):
        event.listen(dialect, "handle_error", _roll_back_cancelled)


def _roll_back_cancelled(context: ExceptionContext) -> None:
    """Release SQLite's write lock when a task is cancelled during a statement.

    SQLAlchemy closes the connection but not the cursor. SQLite then keeps the transaction open until the
    cursor is garbage collected, which blocks every other writer.
    """
    conn = context.connection
    is_cancelled = isinstance(context.original_exception, asyncio.CancelledError)
    if is_cancelled and conn is not None and not conn.invalidated and not conn.closed:
        # After a second cancellation, the driver's thread still runs the rollback that it has queued.
        with suppress(sqlite3.Error, asyncio.CancelledError):
            conn.connection.rollback()


def check_worker_engine(worker_engine: object, engine: Engine | AsyncEngine) -> None:
    """Check that ``worker_engine`` is compatible with the application's engine.

    Raises:
        ConfigurationError: ``worker_engine`` is not an engine, uses another dialect, or is async
            while the application's engine is synchronous.
    """
    if not isinstance(worker_engine, Engine | AsyncEngine):
        raise ConfigurationError(
            f"worker_engine must be an Engine or an AsyncEngine, not {type(worker_engine).__name__}. "
            "Pass worker_engine=create_engine(url)."
        )
    if worker_engine.dialect.name != engine.dialect.name:
        raise ConfigurationError(
            f"worker_engine is for {worker_engine.dialect.name}, but the sessions use "
            f"{engine.dialect.name}. Both must connect to the same database."
        )
    if worker_engine.dialect.is_async and not engine.dialect.is_async:
        raise ConfigurationError(
            "worker_engine is an AsyncEngine, but your sessions are synchronous and need a "
            "synchronous engine. Pass worker_engine=create_engine(url)."
        )


def derive_engine(engine: Engine | AsyncEngine, *, is_dedicated: bool = False) -> Engine:
    """Create a synchronous engine with the connection settings of ``engine`` and a separate pool.

    Args:
        engine: The application's engine.
        is_dedicated: Whether ``engine`` was configured for Landed alone. If true, its pool size is
            used as is, instead of being raised to Landed's minimum.

    Raises:
        ConfigurationError: The database is neither PostgreSQL nor SQLite.
    """
    source = sync_engine_of(engine)
    if source.dialect.name not in ("postgresql", "sqlite"):
        raise ConfigurationError(
            f"Landed supports PostgreSQL and SQLite, not {source.dialect.name}."
        )
    options = _pool_options(source, is_dedicated=is_dedicated)
    derived = (_from_async if source.dialect.is_async else _from_sync)(source, options)
    if is_postgres(source.dialect):
        discard_read_only_connections(derived)
        reconnect_after_fork(derived)
    else:
        configure_sqlite(derived)  # last, so that no listener makes a commit less durable
        forbid_use_after_fork(derived)
    return derived


def grow_pool(engine: Engine, connections: int) -> None:
    """Let an engine's pool open at least ``connections`` connections, plus a fixed reserve.

    The reserve is ``POOL_SIZE_MIN`` connections. The pool never shrinks.
    """
    pool = engine.pool
    if isinstance(pool, QueuePool) and pool._max_overflow >= 0:
        pool._max_overflow = max(pool._max_overflow, connections + POOL_SIZE_MIN - pool.size())


def pool_limit(engine: Engine) -> int | None:
    """Return the most connections that an engine opens at once, or ``None`` if there is no limit."""
    pool = engine.pool
    if not isinstance(pool, QueuePool) or pool._max_overflow < 0 or not pool.size():
        return None
    return pool.size() + pool._max_overflow


def _pool_options(source: Engine, *, is_dedicated: bool) -> dict[str, Any]:
    pool = source.pool
    size, overflow = POOL_SIZE_MIN, POOL_SIZE_MIN
    if isinstance(pool, QueuePool):
        size, overflow = pool.size(), pool._max_overflow
        if not is_dedicated:
            size, overflow = max(size, POOL_SIZE_MIN), max(overflow, POOL_SIZE_MIN)
    return {
        "pool_size": size,
        "max_overflow": overflow,
        "recycle": pool._recycle,
        # SQLite drops a connection's page cache whenever another connection commits.
        "use_lifo": not is_postgres(source.dialect),
    }


def _from_sync(source: Engine, options: dict[str, Any]) -> Engine:
    """Create an engine with a separate pool, based on the application's synchronous engine.

    Event handlers use the new engine's connections, so the SQLAlchemy listeners of ``source`` are
    carried over.
    """
    arguments = None if is_postgres(source.dialect) else connect_arguments(source)

    def connect(rec: ConnectionPoolEntry) -> Any:
        if arguments is not None:
            return source.dialect.connect(*arguments[0], **_for_sqlite3(arguments[1]))
        return _connect(source, lambda: _open(source, rec))

    pool = QueuePool(
        connect,
        dialect=source.dialect,
        pre_ping=source.pool._pre_ping,
        _dispatch=source.pool.dispatch,
        **options,
    )
    derived = _engine_on(pool, source, dict(source.get_execution_options()))
    if is_postgres(source.dialect):
        derived.dispatch = derived.dispatch._join(source.dispatch)
        event.listen(derived, "begin", _end_autocommit)
    elif arguments is None:
        event.listen(derived, "checkout", _replace_if_of_another_thread)
    return derived


def _from_async(source: Engine, options: dict[str, Any]) -> Engine:
    """Create a synchronous engine with a separate pool, based on an ``AsyncEngine``'s settings.

    Only Landed's own queries use the new engine. Event handlers use the application's sessions.
    """
    connector = _AsyncConnector(source)
    dialect = source.dialect if is_postgres(source.dialect) else create_engine("sqlite://").dialect
    pool = QueuePool(connector.connect, dialect=dialect, **options)
    event.listen(pool, "checkout", connector.check)
    schemas = source.get_execution_options().get("schema_translate_map")
    return _engine_on(pool, source, {"schema_translate_map": schemas} if schemas else {})


def _engine_on(pool: QueuePool, source: Engine, execution_options: dict[str, Any]) -> Engine:
    if execution_options.get("isolation_level") == "AUTOCOMMIT":
        del execution_options["isolation_level"]
    dialect: Any = pool._dialect
    return Engine(
        pool,
        dialect,
        source.url,
        execution_options=execution_options,
        hide_parameters=source.hide_parameters,
    )


class _AsyncConnector:
    """A factory that opens blocking connections with the settings of an ``AsyncEngine``.

    The connections normally do their I/O on a private event loop, so that a busy application cannot
    delay them. If the application has custom connect code, such as a cloud connector, they use the
    application's loop while it runs, because that code may depend on it.
    """

    def __init__(self, source: Engine) -> None:
        self._source = source
        self._arguments = connect_arguments(source)
        self._listeners = [
            listener
            for listener in source.pool.dispatch.connect
            if not getattr(listener, "__module__", "").startswith(("sqlalchemy.", "landed."))
        ]
        self._runs_application_code = (
            self._arguments is None
            or bool(self._listeners)
            or callable(self._arguments[1].get("password"))
        )

    def connect(self, rec: ConnectionPoolEntry) -> Any:
        """Open a connection and run the application's connect listeners on it."""
        source = self._source
        if not is_postgres(source.dialect) and (direct := self._open_sqlite3(rec)):
            return direct
        loop = self._loop()
        adapted = _connect(source, lambda: run_on(loop, lambda: self._open(rec)))
        return BridgedConnection(adapted, source.dialect, loop)

    def check(self, connection: object, *_: object) -> None:
        """Make the pool replace a connection that is dead or is bound to the wrong event loop."""
        if not isinstance(connection, BridgedConnection):
            return
        if connection.is_closed or connection.loop is not self._loop():
            raise DisconnectionError
        if self._source.pool._pre_ping:
            try:
                connection.ping()
            except self._source.dialect.loaded_dbapi.Error as e:
                raise DisconnectionError from e

    def _loop(self) -> asyncio.AbstractEventLoop:
        loop = _APPLICATION_LOOPS.get(self._source) if self._runs_application_code else None
        if loop is None or not loop.is_running() or loop is running_loop():
            return private_loop()
        return loop

    def _open(self, record: Any) -> Any:
        source = self._source
        record.dbapi_connection = adapted = _open(source, record)  # listeners may read it there
        try:
            source.pool.dispatch.connect(adapted, record)
            if is_postgres(source.dialect):
                source.dialect.set_isolation_level(adapted, "READ COMMITTED")
                adapted.commit()
        except BaseException:
            source.dialect.do_terminate(adapted)
            raise
        finally:
            record.dbapi_connection = None
        return adapted

    def _open_sqlite3(self, record: ConnectionPoolEntry) -> sqlite3.Connection | None:
        """Open a sqlite3 connection directly, because aiosqlite only forwards calls to it."""
        if self._arguments is None:
            return None
        args, kwargs = self._arguments
        kwargs = {name: value for name, value in kwargs.items() if name != "iter_chunk_size"}
        connection: sqlite3.Connection = sqlite3.connect(*args, **_for_sqlite3(kwargs))
        try:
            for listener in self._listeners:
                listener(connection, record)
        except (AttributeError, MissingGreenlet):  # it needs the adapter, for run_async()
            connection.close()
            self._arguments = None
            return None
        except BaseException:
            connection.close()
            raise
        return connection


def _connect(source: Engine, open_connection: Callable[[], Any]) -> Any:
    """Call ``open_connection``, converting non-driver errors to the driver's ``OperationalError``."""
    try:
        return open_connection()
    except source.dialect.loaded_dbapi.Error:
        raise
    except Exception as e:
        raise operational_error(source.dialect, e) from e


def _open(source: Engine, record: ConnectionPoolEntry) -> Any:
    connection = source.pool._invoke_creator(record)
    if is_postgres(source.dialect):
        _enable_keepalives(source.dialect.get_driver_connection(connection))
    return connection


def _for_sqlite3(kwargs: dict[str, Any]) -> dict[str, Any]:
    return {"factory": CancellableConnection, **kwargs, "check_same_thread": False}


def _enable_keepalives(driver: Any) -> None:
    """Enable TCP keepalives, so that an unreachable database server is detected within a minute.

    Stricter keepalive settings that are already on the socket are kept.
    """
    # A Unix socket has no such options, and not every driver or platform exposes them.
    with suppress(AttributeError, OSError):
        holder = driver if hasattr(driver, "fileno") else driver._transport.get_extra_info("socket")
        with socket.socket(fileno=os.dup(holder.fileno())) as duplicate:
            for option, name in (
                (socket.TCP_KEEPIDLE, "keepalives_idle"),
                (socket.TCP_KEEPINTVL, "keepalives_interval"),
                (socket.TCP_KEEPCNT, "keepalives_count"),
            ):
                current = duplicate.getsockopt(socket.IPPROTO_TCP, option)
                duplicate.setsockopt(socket.IPPROTO_TCP, option, min(current, KEEPALIVES[name]))
            duplicate.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)


def _end_autocommit(conn: Connection) -> None:
    """Turn off autocommit on a connection, so that Landed's transactions are atomic."""
    connection: Any = conn.connection.dbapi_connection
    if connection.autocommit:
        connection.autocommit = False


def _replace_if_of_another_thread(connection: Any, *_: object) -> None:
    """Make the pool replace a SQLite connection that only another thread may use.

    This happens if the application's ``creator`` leaves ``check_same_thread`` enabled.
    """
    try:
        connection.cursor().close()
    except sqlite3.ProgrammingError as e:
        raise DisconnectionError from e


# --- Autocommit detection


def reject_autocommit(conn: Connection) -> None:
    """Check that writes on a connection are part of a transaction.

    Raises:
        NotInTransactionError: The connection is in autocommit mode.
    """
    if conn.dialect.name == "sqlite":
        # By default, the driver begins a transaction before the first write.
        driver: Any = conn.connection.driver_connection
        begins_nothing = driver.isolation_level is None or getattr(driver, "autocommit", 0) is True
        is_autocommit = begins_nothing and not driver.in_transaction
    else:
        # SQLAlchemy's adapter, not the driver: asyncpg has no such attribute.
        adapter: Any = conn.connection.dbapi_connection
        is_autocommit = adapter.autocommit is True
    if is_autocommit:
        raise NotInTransactionError(
            "The connection is in autocommit mode, so Landed's writes would not commit "
            "together with yours. Use a connection without isolation_level='AUTOCOMMIT', "
            "and begin a transaction."
        )
