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
import sqlite3
import time
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from operator import attrgetter
from types import SimpleNamespace
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary

from sqlalchemy import (
    AsyncAdaptedQueuePool,
    Connection,
    Dialect,
    Engine,
    Pool,
    QueuePool,
    StaticPool,
    create_engine,
    event,
)
from sqlalchemy.engine import ExceptionContext
from sqlalchemy.engine.events import ConnectionEvents
from sqlalchemy.exc import ArgumentError, DisconnectionError, MissingGreenlet
from sqlalchemy.ext.asyncio import AsyncEngine
from sqlalchemy.pool import ConnectionPoolEntry, SingletonThreadPool

from landed.base.errors import ConfigurationError, StorageError, install_hint
from landed.base.forks import detect_fork
from landed.base.redaction import redacted
from landed.base.task_errors import NotInTransactionError
from landed.db.connections.advice import INVALID_URL
from landed.db.connections.connection import is_behind_pooler
from landed.db.connections.deadlines import connect_in_time, server_of
from landed.db.connections.driver_calls import (
    LoopEngine,
    close_pool,
    run_sync,
    sync_engine_of,
    use_running_loop,
)
from landed.db.connections.failures import is_postgres
from landed.db.connections.fork_guard import forbid_use_after_fork, reconnect_after_fork
from landed.db.connections.pools import (
    NO_LIMIT,
    POOL_SIZE,
    Allowance,
    AsyncClosingPool,
    ClosingPool,
    replace_if_closed,
    replace_if_closed_in_task,
)
from landed.db.connections.safeguards import discard_read_only_connections, roll_back_failed_commits
from landed.db.connections.single_statements import restore_session
from landed.db.connections.sqlite_driver import CancellableConnection
from landed.db.connections.sqlite_settings import BUSY_TIMEOUT_MS, configure_sqlite
from landed.db.connections.statement_hooks import prepare_checks, watch_failures, watch_writes
from landed.db.schema.namespace import use_main_schema

Arguments = tuple[list[Any], dict[str, Any]]

_SQLITE_CONNECTIONS: Final = (5, 10)
"""The size and the overflow of a pool on SQLite, where no server limits the connections."""

NEEDS_TRANSACTION: Final = "landed_needs_transaction"
"""The entry in a connection's ``info`` that rules out autocommit mode.

asyncpg prepares a statement and executes it in separate round trips. Outside a transaction, a pooler may
send them to different connections.
"""

_LISTENERS_OF: Final = attrgetter(
    *(name for name in vars(ConnectionEvents) if not name.startswith("_") and name != "dispatch")
)
"""Returns an engine's listeners for each event, given its ``dispatch``."""
_ALLOWANCES: Final[WeakKeyDictionary[Engine, Allowance]] = WeakKeyDictionary()


def configured_arguments(engine: Engine) -> Arguments | None:
    """Return a copy of the arguments for the driver's ``connect``, as they are before any listener.

    Return ``None`` if the engine has a ``creator`` or an ``async_creator``.
    """
    creator: Any = engine.pool._creator
    if getattr(creator, "__module__", None) != create_engine.__module__:
        return None
    variables = inspect.getclosurevars(creator).nonlocals
    args = variables.get("cargs_tup", variables.get("cargs"))
    kwargs = variables.get("cparams")
    return None if args is None or kwargs is None else (list(args), dict(kwargs))


def connect_arguments(engine: Engine) -> Arguments | None:
    """Return the arguments that an engine passes to its driver's ``connect``.

    Return ``None`` if the application customizes connecting through ``creator``, ``async_creator``
    or ``do_connect``.
    """
    return None if engine.dialect.dispatch.do_connect else configured_arguments(engine)


def open_connection(engine: Engine, adjust: Callable[[dict[str, Any]], dict[str, Any]]) -> Any:
    """Open a DBAPI connection as an engine would, but without its ``connect`` listeners.

    ``adjust`` returns the keyword arguments to use instead of the given ones, unless there is a ``creator``.
    """
    record: Any = SimpleNamespace(info={}, record_info={})
    if (arguments := configured_arguments(engine)) is None:
        return engine.pool._invoke_creator(record)
    args, kwargs = arguments
    for listener in engine.dialect.dispatch.do_connect:
        # The listener may connect by itself, with further arguments that a new name could repeat.
        kwargs = {name: value for name, value in adjust(kwargs).items() if name in kwargs}
        if (connection := listener(engine.dialect, record, args, kwargs)) is not None:
            return connection
    return engine.dialect.connect(*args, **adjust(kwargs))


def watch_engine(engine: Engine | AsyncEngine) -> None:
    """Add listeners to an engine that recover from connection errors and record its event loop."""
    source = sync_engine_of(engine)
    watch_errors(source)
    if source.dialect.name == "sqlite":  # the first `later` asks which ids were inserted before it
        watch_writes(source)
    if source.dialect.is_async:
        event.listen(source, "connect", lambda *_: use_running_loop(source))


def watch_errors(engine: Engine) -> None:
    """Add listeners to an engine that clean up after failovers, failed commits and cancellations.

    It is safe to call this more than once.
    """
    server_of(engine)
    use_main_schema(engine.dialect)
    discard_read_only_connections(engine)
    roll_back_failed_commits(engine)
    watch_failures(engine)
    dialect = engine.dialect
    if is_postgres(dialect) and replace_if_closed_in_task not in engine.pool.dispatch.checkout:
        event.listen(engine.pool, "checkout", replace_if_closed_in_task, insert=True)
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
        ConfigurationError: ``worker_engine`` is not an engine, uses another dialect, is async
            while the application's engine is synchronous, or shares connections between transactions.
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
    if isinstance(worker_engine.pool, StaticPool | SingletonThreadPool):
        raise ConfigurationError(
            f"worker_engine has a {type(worker_engine.pool).__name__}, which cannot give each "
            "transaction a connection of its own. Use the default pool, or NullPool."
        )


def open_engine(url: str, *, pool_size: int = 5, prepares: bool = True) -> Engine:
    """Create an engine for Landed's own transactions from a SQLite or PostgreSQL URL.

    With ``prepares=False`` it uses no prepared statements, which a pooler may not support.

    Raises:
        ConfigurationError: The URL is invalid or unsupported, or the driver is not installed.
    """
    if not url.startswith(("sqlite:", "postgresql:", "postgresql+psycopg:")):
        raise ConfigurationError(
            f"Unsupported database URL {redacted(url)!r}. Use sqlite:///PATH or "
            "postgresql://user@host:port/database."
        )
    if url.startswith("postgresql://"):
        url = "postgresql+psycopg://" + url.removeprefix("postgresql://")
    options: dict[str, object] = {}
    if not url.startswith("sqlite:"):
        options["client_encoding"] = "utf8"  # in SQL_ASCII, psycopg would return bytes
        options |= {} if prepares else {"prepare_threshold": None}
    try:
        source = create_engine(
            url, pool_size=pool_size, max_overflow=pool_size, connect_args=options
        )
    except ArgumentError, ValueError:
        raise ConfigurationError(INVALID_URL) from None
    except ImportError:
        raise ConfigurationError(install_hint("psycopg")) from None
    return derive_engine(source, is_dedicated=True)


def derive_engine(
    engine: Engine | AsyncEngine, *, is_dedicated: bool = False, pool_size: int | None = POOL_SIZE
) -> Engine:
    """Create an engine with the connection settings of ``engine`` and a separate pool.

    Use the result through ``Database``, because an async driver works only on its event loop.

    Args:
        engine: The application's engine.
        is_dedicated: Whether ``engine`` was configured for Landed alone. If true, the new pool has
            the class and the size of its pool.
        pool_size: Otherwise, the number of PostgreSQL connections for requests, or ``None`` for no limit.

    Raises:
        ConfigurationError: The database is neither PostgreSQL nor SQLite.
    """
    source = sync_engine_of(engine)
    if source.dialect.name not in ("postgresql", "sqlite"):
        raise ConfigurationError(
            f"Landed supports PostgreSQL and SQLite, not {source.dialect.name}."
        )
    spec = _build_pool_spec(source, is_dedicated=is_dedicated)
    derive = _derive_from_async if source.dialect.is_async else _derive_from_sync
    derived = derive(source, spec)
    return allow_for_requests(derived, pool_limit(source) if is_dedicated else pool_size)


def adopt_engine(engine: Engine) -> Engine:
    """Configure an engine that only Landed uses, and return it."""
    server = server_of(engine)

    def replace_and_record(connection: object, *_: object) -> None:
        try:
            replace_if_closed(connection)
        except DisconnectionError:
            server.disconnected_at_s = time.monotonic()
            raise

    watch_failures(engine)
    prepare_checks(engine)
    if is_postgres(engine.dialect):
        discard_read_only_connections(engine)
        reconnect_after_fork(engine)
        event.listen(engine, "checkout", replace_and_record, insert=True)
        event.listen(engine, "checkout", restore_session)
    else:
        use_main_schema(engine.dialect)
        configure_sqlite(engine)  # last, so that no listener makes a commit less durable
        forbid_use_after_fork(engine)
    return engine


def close_engine(engine: Engine) -> None:
    """Close an engine's idle connections now, and those in use when they are returned.

    ``Engine.dispose`` alone would leave the connections that other threads are using open.
    """
    detect_fork()
    if not isinstance(engine, LoopEngine):
        return close_pool(engine)
    for loop_engine in filter(None, (engine, engine.app_loop_engine)):
        with suppress(StorageError):
            loop_engine.close()
    return None


def overwrite_erased(engine: Engine) -> bool:
    """Truncate SQLite's write-ahead log, so that no old copies of erased data remain on disk.

    Return ``False`` if a reader blocked the truncation; retry later. Does nothing on PostgreSQL.
    """

    def truncate(engine: Engine) -> bool:
        with closing(engine.raw_connection()) as connection, closing(connection.cursor()) as cursor:
            # Other writers wait while this waits for a reader, so it must give up before they do.
            cursor.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS // 2}")
            try:
                cursor.execute("PRAGMA wal_checkpoint(TRUNCATE)")
                (is_busy, *_) = cursor.fetchone() or (True,)
            finally:
                cursor.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}")
            return not is_busy

    return is_postgres(engine.dialect) or run_sync(engine, truncate)


def allow_for_requests(engine: Engine, connections: int | None, name: str = "requests") -> Engine:
    """Limit the PostgreSQL connections that all work outside a worker uses at once. Return ``engine``."""
    if connections is not None and is_postgres(engine.dialect):
        _ALLOWANCES[engine] = Allowance(name, connections)
    return engine


def allowance_of(engine: Engine) -> Allowance | None:
    """Return the limit from ``allow_for_requests``, if the engine has one."""
    return _ALLOWANCES.get(engine)


def pool_limit(engine: Engine) -> int | None:
    """Return the most connections that an engine opens at once, or ``None`` if there is no limit."""
    pool = engine.pool
    if not isinstance(pool, QueuePool) or pool._max_overflow < 0 or not pool.size():
        return None
    return pool.size() + pool._max_overflow


def is_pool_half_used(engine: Engine) -> bool:
    """Return whether at least half of a bounded pool's connections are checked out, rounded down."""
    pool, limit = engine.pool, pool_limit(engine)
    return isinstance(pool, QueuePool) and limit is not None and pool.checkedout() >= limit // 2


class _PoolSpec(NamedTuple):
    """The class of one of Landed's pools, and its arguments."""

    kind: type[Pool]
    options: dict[str, Any]

    def create(self, connect: Any, dialect: Dialect, **extra_options: Any) -> Pool:
        """Create a pool of the connections that ``connect`` opens."""
        kind = self.kind
        if issubclass(kind, AsyncAdaptedQueuePool) and not dialect.is_async:
            kind = QueuePool  # sqlite3 replaces aiosqlite
        return kind(connect, dialect=dialect, **self.options, **extra_options)


def _build_pool_spec(source: Engine, *, is_dedicated: bool) -> _PoolSpec:
    pool = source.pool
    is_async = source.dialect.is_async
    options: dict[str, Any] = {"recycle": pool._recycle, "pre_ping": pool._pre_ping}
    if is_dedicated and not isinstance(pool, QueuePool):
        return _PoolSpec(type(pool), options)
    # The last connection to be returned is used next, so the others become idle. SQLite also drops a
    # connection's page cache whenever another connection commits.
    options |= {"timeout": server_of(source).timeout_s, "use_lifo": True}
    kind: type[Pool] = AsyncAdaptedQueuePool if is_async else QueuePool
    size, overflow = _SQLITE_CONNECTIONS
    if is_dedicated and isinstance(pool, QueuePool):
        kind = type(pool)
        size = pool.size()
        overflow = pool._max_overflow
    elif is_postgres(source.dialect):
        kind = AsyncClosingPool if is_async else ClosingPool
        size = NO_LIMIT
        overflow = 0
    return _PoolSpec(kind, {**options, "pool_size": size, "max_overflow": overflow})


def _derive_from_sync(source: Engine, spec: _PoolSpec) -> Engine:
    """Create an engine with a separate pool, based on the application's synchronous engine.

    Atomic functions use the new engine's connections, so the SQLAlchemy listeners of ``source`` are
    carried over.
    """
    arguments = None if is_postgres(source.dialect) else connect_arguments(source)

    def connect(record: ConnectionPoolEntry) -> Any:
        if arguments is not None:
            args, kwargs = arguments
            return source.dialect.connect(*args, **_for_sqlite3(kwargs))
        return _connect(source, record)

    pool = spec.create(connect, source.dialect, _dispatch=source.pool.dispatch)
    execution_options = dict(source.get_execution_options())
    if execution_options.get("isolation_level") == "AUTOCOMMIT":
        del execution_options["isolation_level"]
    derived = _create_engine_on(Engine, pool, source, execution_options)
    if is_postgres(source.dialect):
        _share_listeners(source, derived)
    elif arguments is None:
        event.listen(derived, "checkout", _replace_if_of_another_thread)
    return adopt_engine(derived)


def _derive_from_async(source: Engine, spec: _PoolSpec) -> Engine:
    """Create an engine with a separate pool, based on an ``AsyncEngine``'s settings.

    Only Landed's own queries use the new engine. Atomic functions use the application's sessions.
    """
    arguments = connect_arguments(source)
    listeners = [
        listener
        for listener in source.pool.dispatch.connect
        if not getattr(listener, "__module__", "").startswith(("sqlalchemy.", "landed."))
    ]
    if arguments and not is_postgres(source.dialect) and _can_use_sqlite3(listeners):
        # aiosqlite only forwards each call to sqlite3, through a thread.
        args, kwargs = arguments
        kwargs.pop("iter_chunk_size", None)
        connect: Any = partial(sqlite3.connect, *args, **_for_sqlite3(kwargs))
        dialect = create_engine("sqlite://").dialect
        pool = spec.create(lambda: connect(), dialect)  # noqa: PLW0108  # or it gets a record
        for listener in listeners:
            event.listen(pool, "connect", listener)
        return adopt_engine(_create_engine_on(Engine, pool, source, _schemas_of(source)))
    engine = _create_loop_engine(source, spec)
    engine.create_app_loop_engine = partial(_create_loop_engine, source, spec)
    engine.needs_app_loop_engine = bool(
        arguments is None or listeners or callable(arguments[1].get("password"))
    )
    return engine


def _can_use_sqlite3(listeners: list[Any]) -> bool:
    """Return whether connect listeners work without aiosqlite's adapter and its ``run_async``."""
    with closing(sqlite3.connect(":memory:")) as connection:
        try:
            for listener in listeners:
                listener(connection, None)
        except AttributeError, MissingGreenlet:
            return False
    return True


def _create_loop_engine(source: Engine, spec: _PoolSpec) -> LoopEngine:
    def connect(record: Any) -> Any:
        adapted = _connect(source, record)
        record.dbapi_connection = adapted  # listeners may read it there
        try:
            source.pool.dispatch.connect(adapted, record)
            if is_postgres(source.dialect):
                source.dialect.set_isolation_level(adapted, "READ COMMITTED")
                if source.dialect.driver == "asyncpg":
                    record.info[NEEDS_TRANSACTION] = is_behind_pooler(adapted)
                adapted.commit()
        except BaseException:
            record.dbapi_connection = None
            source.dialect.do_terminate(adapted)
            raise
        return adapted

    pool = spec.create(connect, source.dialect)
    engine = _create_engine_on(LoopEngine, pool, source, _schemas_of(source))
    engine.source = source
    if isinstance(pool, ClosingPool):
        pool.run = engine.run_with_deadline
    adopt_engine(engine)
    return engine


def _schemas_of(source: Engine) -> dict[str, Any]:
    schemas = source.get_execution_options().get("schema_translate_map")
    return {"schema_translate_map": schemas} if schemas else {}


def _create_engine_on[E: Engine](
    engine_class: type[E], pool: Pool, source: Engine, options: dict[str, Any]
) -> E:
    dialect: Any = pool._dialect
    hide = source.hide_parameters
    return engine_class(pool, dialect, source.url, execution_options=options, hide_parameters=hide)


def _connect(source: Engine, record: ConnectionPoolEntry) -> Any:
    """Open a connection as ``source`` would, converting other errors to the driver's own."""
    connect = partial(source.pool._invoke_creator, record)
    dialect = source.dialect
    try:
        if not is_postgres(dialect):
            return connect()
        timeout_s = server_of(source).timeout_s
        return connect_in_time(connect, timeout_s=timeout_s, is_async=dialect.is_async)
    except dialect.loaded_dbapi.Error:
        raise
    except Exception as e:
        raise dialect.loaded_dbapi.OperationalError(f"{type(e).__name__}: {e}") from e


def _for_sqlite3(kwargs: dict[str, Any]) -> dict[str, Any]:
    return {"factory": CancellableConnection, **kwargs, "check_same_thread": False}


def _share_listeners(source: Engine, derived: Engine) -> None:
    """Run the listeners of a PostgreSQL engine, also later ones, for ``derived``, but turn autocommit off.

    An engine dispatches events only once it has a listener of its own. That slows all of its statements, so
    ``derived`` gets one only when ``source`` has any.
    """
    is_dispatching = False

    def on_checkout(connection: Any, *_: object) -> None:
        nonlocal is_dispatching
        _end_autocommit(connection)
        if not is_dispatching and any(_LISTENERS_OF(source.dispatch)):
            event.listen(derived, "begin", _end_autocommit_of_listeners)
            is_dispatching = True

    derived.dispatch = derived.dispatch._join(source.dispatch)
    event.listen(derived, "checkout", on_checkout)


def _end_autocommit_of_listeners(conn: Connection) -> None:
    _end_autocommit(conn.connection.dbapi_connection)


def _end_autocommit(connection: Any) -> None:
    """Turn off autocommit on a DBAPI connection, so that Landed's transactions are atomic."""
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
