"""The one way in which Landed runs its own transactions: with deadlines, timeouts and retries."""

from __future__ import annotations

import asyncio
import copy
import logging
import math
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    ExitStack,
    contextmanager,
    nullcontext,
)
from contextvars import ContextVar
from functools import partial
from typing import Any, Final, Self, TypedDict, Unpack

from sqlalchemy import Connection, Engine, text
from sqlalchemy.exc import DBAPIError, InvalidRequestError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError

from landed.base.errors import ConfigurationError, LandedError, Problem, StorageError
from landed.base.task_errors import RetryTransactionError
from landed.base.threads import running_loop
from landed.db.connections.advice import INVALID_URL, connection_fix
from landed.db.connections.connection import (
    BY_KEY,
    READ_ONLY,
    WITHOUT_JIT,
    AppConnection,
    AppContext,
)
from landed.db.connections.deadlines import Deadline, server_of
from landed.db.connections.direct import query_text
from landed.db.connections.driver_calls import run_async, run_sync
from landed.db.connections.engines import NEEDS_TRANSACTION, allowance_of
from landed.db.connections.failures import (
    failure_of,
    is_lock_timeout,
    is_outage,
    is_postgres,
    is_retryable,
    is_server_full,
    sqlstate_of,
)
from landed.db.connections.pools import Allowance, Priority, create_waiter
from landed.db.connections.single_statements import (
    KEEPS_SETTINGS,
    LOCK_WAIT_S,
    autocommitting,
    configure_session,
    has_session_settings,
)
from landed.db.connections.sqlite_settings import limit_commit_wait
from landed.db.connections.standby import CONFIRMED, confirming_commit

type Work[T] = Callable[[AppConnection], T]

TRIES_MAX: Final = 5
"""The most attempts at a transaction that fails with a serialization error or a deadlock."""
POLLING_CONNECTIONS: Final = 2
"""A worker's connections for claims, leases and periodic work. An idle worker uses no others."""
TASK_CONNECTIONS_MAX: Final = 4
"""A worker's connections for storing the start and the end of tasks. Most of that is done in groups."""
_FULL_SERVER_PAUSE_S: Final = 0.2
_READERS_TURN_S: Final = 0.25
"""A reader that SQLite has turned away tries again every 0.1 s."""
_TURN_S: Final = 0.7
"""How long a worker may hold SQLite's lock, in total, before it leaves a gap."""
_GAP_S: Final = 0.12
"""A writer that waits for SQLite's lock tries again every 0.1 s."""
_LOGIN_STATES: Final = ("08", "28", "3D", "53", "55", "57")
"""The classes of SQLSTATE with which PostgreSQL or a pooler rejects a connection."""
_UNKNOWN_APPLICATION: Final = AppContext("", b"")
_WAITS_ONCE: Final = ContextVar("landed_waits_once", default=False)
_LOG: Final = logging.getLogger("landed")


@contextmanager
def waiting_once() -> Iterator[None]:
    """Make the block's transactions wait for SQLite's lock only as long as the application's do.

    Use it where the caller itself may hold the lock. It also applies to a startup within the block.
    """
    token = _WAITS_ONCE.set(True)
    try:
        yield
    finally:
        _WAITS_ONCE.reset(token)


@contextmanager
def reporting_unavailability() -> Iterator[None]:
    """Convert an outage or a full pool in the block to a ``Problem``, which a route sends as a 503."""
    try:
        yield
    except StorageError as e:
        if not is_outage(e):
            raise
        _LOG.warning("A call got no response from the database: %s", e)
        detail = "The database is busy or unavailable. Retry the request."
        raise Problem("temporarily_unavailable", detail, status=503, retryable=True) from e


class TransactionOptions(TypedDict, total=False):
    """The options of a transaction. All of them apply only to PostgreSQL."""

    lock_wait_s: float
    """The lock timeout, or ``math.inf``. The default is a quarter of the deadline."""
    by_key: bool
    """Make the planner use indexes even for small tables, and let it cache the plans of lookups by id."""
    needs_transaction: bool
    """``False`` lets each statement commit by itself. No lock then waits for this process.

    With ``by_key``, that happens only where the session can have a transaction's settings, so it is as durable.
    """
    is_configured: bool
    """The first statement of ``work`` sets the timeouts and the durability, which saves a statement."""
    is_read_committed: bool
    """Ignore the application's isolation level, so that a statement sees what committed during a lock wait."""


class _WriteLock(asyncio.Lock):
    """The queue of a worker's writes on SQLite, which leaves regular gaps for other writers.

    SQLite's lock is not fair. A busy worker would take it again before any of them has noticed.
    """

    _held_s = 0.0
    _acquired_at_s = 0.0
    _released_at_s = -math.inf

    async def __aenter__(self) -> None:
        await self.acquire()
        loop = asyncio.get_running_loop()
        rest_of_gap_s = self._released_at_s + _GAP_S - loop.time()
        if rest_of_gap_s <= 0:
            self._held_s = 0.0
        elif self._held_s >= _TURN_S:
            try:
                await asyncio.sleep(rest_of_gap_s)
            except BaseException:
                self.release()
                raise
            self._held_s = 0.0
        self._acquired_at_s = loop.time()

    async def __aexit__(self, *_error: object) -> None:
        self.release()
        self._released_at_s = asyncio.get_running_loop().time()
        self._held_s += self._released_at_s - self._acquired_at_s


class Database:
    """Landed's own access to its database.

    ``work`` gets the connection, and may be called again after a deadlock or a serialization failure. With
    an async driver it runs on that driver's event loop, so it must not block. See ``call_blocking``.

    All methods raise ``StorageError`` if the database fails or misses a deadline. If the error's
    ``is_outcome_known`` is false, the commit may have succeeded, or a synchronous standby may lack it.

    Args:
        engine: One of Landed's own engines.
        context: The application, or a function that starts it and returns it. Omit it for work that
            precedes reading the digest key.
        allows_slow_statements: Whether a statement may take any time, as in a migration or an operator's command.
    """

    def __init__(
        self,
        engine: Engine,
        context: AppContext | Callable[[], AppContext] = _UNKNOWN_APPLICATION,
        *,
        allows_slow_statements: bool = False,
    ) -> None:
        self.engine = engine
        self._context = context
        self.is_postgres = is_postgres(engine.dialect)
        self.server = server_of(engine)
        self._statement_s = math.inf if allows_slow_statements else self.server.timeout_s
        self._lock: asyncio.Lock | None = None
        self._allowance = allowance_of(engine)
        self._task_allowance = self._allowance
        self._priority = Priority.NORMAL
        self._is_worker = False
        self.is_shared_connection = False
        """Whether Landed and the application use one connection, as in the test harness."""

    @property
    def context(self) -> AppContext:
        """The application's name, clock and digest key."""
        return self._context() if callable(self._context) else self._context

    def for_worker(self, task_connections: int = TASK_CONNECTIONS_MAX) -> Database:
        """Return a copy for one event loop, which takes none of the connections for requests.

        On SQLite, its writers queue instead of polling the lock.
        """
        worker = Database(self.engine, self.context)
        worker._is_worker = True
        if self.is_postgres:
            worker._allowance = Allowance("polling", POLLING_CONNECTIONS)
            worker._task_allowance = Allowance("tasks", task_connections)
        else:
            worker._lock = _WriteLock()
        return worker

    def for_tasks(self) -> Self:
        """Return a copy for a worker's transactions about single tasks, which must not delay its leases."""
        return self._with_access(self._task_allowance, Priority.NORMAL)

    def for_functions(self) -> Self:
        """Return a copy for transactions that last as long as a function of the application.

        They never wait for a connection, because the worker's concurrency already limits them.
        """
        return self._with_access(None, Priority.NORMAL)

    def with_priority(self, priority: Priority) -> Self:
        """Return a copy that competes for connections with another priority."""
        if priority is self._priority:
            return self
        return self._with_access(self._allowance, priority)

    def in_background(self) -> Self:
        """Return a copy for work that may be slow, which always leaves a connection to other work.

        Its reads run in a transaction, so that PostgreSQL uses indexes, compiles nothing and can time them out.
        """
        return self.with_priority(Priority.BACKGROUND)

    def _with_access(self, allowance: Allowance | None, priority: Priority) -> Self:
        if self._task_allowance is None or self.is_shared_connection:
            return self
        database = copy.copy(self)
        database._allowance = allowance
        database._priority = priority
        return database

    def reserving_connection(self, since_s: float | None = None) -> AbstractContextManager[None]:
        """Return a context manager that waits until the caller may take a connection from the pool.

        It raises SQLAlchemy's ``TimeoutError`` after a time that counts from the monotonic time ``since_s``.
        """
        if self._allowance is None:
            return nullcontext()
        may_wait_long = self._priority is Priority.URGENT or self._statement_s == math.inf
        timeout_s = self.server.idle_s if may_wait_long else self.server.timeout_s / 2
        waited_s = 0 if since_s is None else time.monotonic() - since_s
        return self._allowance.hold(self._priority, timeout_s - waited_s)

    def without_statement_timeout(self) -> Database:
        """Return a copy whose statements may take any time."""
        database = Database(self.engine, self._context, allows_slow_statements=True)
        database._allowance = self._allowance
        database._priority = self._priority
        database._is_worker = self._is_worker
        return database

    @property
    def write_lock(self) -> AbstractAsyncContextManager[object]:
        """The lock that ``transact`` takes in a worker on SQLite. Hold it around any other write."""
        return self._lock or nullcontext()

    @property
    def is_write_locked(self) -> bool:
        """Whether this worker's writes have to wait for one of its own transactions."""
        return self._lock is not None and self._lock.locked()

    @property
    def is_recovering(self) -> bool:
        """Whether the database was unavailable so recently that leases and locks may still show it."""
        return self.server.has_failed_within(self.server.idle_s)

    def monotonic_ms(self) -> float:
        """Return the monotonic time in milliseconds, for measuring durations."""
        return float(self.context.clock.monotonic_ms())

    async def transact[T](self, work: Work[T], **options: Unpack[TransactionOptions]) -> T:
        """Run ``work`` in a durable transaction, commit it, and return the result."""
        async with self.write_lock:
            return await self._run_async(partial(self._run, work, **options))

    def transact_sync[T](self, work: Work[T], **options: Unpack[TransactionOptions]) -> T:
        """Run ``work`` like ``transact``, and block until it has committed."""
        return self._run_sync(work, **options)

    def transact_page[T](self, work: Work[T]) -> T:
        """Run one page of bulk work like ``transact_sync``. On SQLite, then wait briefly.

        SQLite's lock is not fair, so consecutive pages would lock out other processes.
        """
        started_s = time.monotonic()
        result = self.transact_sync(work)
        if not self.is_postgres:
            time.sleep(min(time.monotonic() - started_s, _READERS_TURN_S))
        return result

    async def read[T](self, work: Work[T]) -> T:
        """Run ``work``, which only reads, without waiting for a writer or delaying one."""
        return await self._run_async(partial(self._run, work, is_reading=True))

    def read_sync[T](self, work: Work[T]) -> T:
        """Run ``work`` like ``read``, and block until it has returned."""
        return self._run_sync(work, is_reading=True)

    async def call[T](self, function: Callable[[], T]) -> T:
        """Call a function on the thread that ``read`` would use, but without a connection."""
        if self.is_shared_connection:
            return await self.read(lambda _: function())
        return await self._run_async(lambda _engine, **_: function())

    def run_function[T](self, work: Work[T]) -> T:
        """Run a transaction that calls a synchronous function of the application, and block meanwhile.

        The caller holds ``write_lock``. The first statement of ``work`` sets the transaction's timeouts, and
        ``work`` may commit by itself. The worker's concurrency limits these connections.

        Nothing is acknowledged after this commit, so it behaves like one of the application's.
        """
        run = partial(self._run_with_retries, work, is_configured=True, is_confirmed=False)
        return run_sync(self.engine, partial(run, context=self.context))

    def ping(self) -> None:
        """Check that the database responds to a query.

        Raises:
            ConfigurationError: The database URL is invalid.
            StorageError: The database cannot be reached. The message includes the likely fix.
        """
        query = text("SELECT 1" if self.is_postgres else "PRAGMA schema_version")
        try:
            Database(self.engine).read_sync(lambda db: db.conn.execute(query).close())
        except Exception as e:
            if isinstance(e, LandedError) and not isinstance(e, StorageError):
                raise
            if self.is_postgres and "@" in f"{self.engine.url.host}{self.engine.url.database}":
                # The rest of a password with an @ was taken for the host, which the error quotes.
                raise ConfigurationError(INVALID_URL) from None
            state = sqlstate_of(getattr(e.__cause__, "orig", None))
            if state is not None and not state.startswith(_LOGIN_STATES):
                raise  # the server has responded, perhaps to a listener of the application
            raise unreachable_error(
                e.__cause__ if isinstance(e.__cause__, DBAPIError) else e
            ) from e

    def _run_sync[T](self, work: Work[T], **options: Any) -> T:
        # With custom connect code, other transactions run on the application's event loop. A call that
        # blocks that loop must not wait for their connections.
        blocks_loop = self.engine.dialect.is_async and running_loop() is not None
        database = self.for_functions() if blocks_loop else self
        return run_sync(self.engine, partial(database._run, work, **options))

    async def _run_async[T](self, run: Callable[..., T]) -> T:
        group = None if self._allowance is None else (self._allowance.name, self._priority)
        function = partial(run, since_s=time.monotonic())
        return await run_async(self.engine, function, group)

    def _run[T](
        self, work: Work[T], engine: Engine, *, since_s: float | None = None, **options: Any
    ) -> T:
        context = self.context  # this may start the application, which needs a connection itself
        with ExitStack() as stack:
            try:
                stack.enter_context(self.reserving_connection(since_s))
            except PoolTimeoutError as e:
                raise StorageError(f"the database is too slow: {e.args[0]}") from e
            return self._run_with_retries(work, engine, context, **options)

    def _run_with_retries[T](
        self,
        work: Work[T],
        engine: Engine,
        context: AppContext,
        *,
        is_reading: bool = False,
        needs_transaction: bool = True,
        is_configured: bool = False,
        is_confirmed: bool = True,
        is_read_committed: bool = False,
        by_key: bool = False,
        lock_wait_s: float | None = None,
    ) -> T:
        # A read that may be slow always needs a transaction's timeouts, and no JIT. At SERIALIZABLE,
        # it would conflict with the application's transactions.
        is_slow_read = is_reading and self._priority is Priority.BACKGROUND
        may_autocommit = self.is_postgres and self.server.is_healthy and not is_slow_read
        is_autocommit = may_autocommit and (is_reading or not needs_transaction)
        keeps_settings = by_key or not needs_transaction
        limits_commit_wait = self._is_worker and not self.is_postgres and not is_configured
        committing = _choose_guard(
            limits_wait=limits_commit_wait,
            confirms=self.is_postgres and is_confirmed and not is_reading,
        )
        started_s = time.monotonic()
        for attempt in range(1, TRIES_MAX + 1):
            is_committing = has_short_lock_wait = False
            deadline = Deadline(engine, self._statement_s)
            try:
                with deadline, self._connect(engine, deadline, keeps_settings) as conn:
                    deadline.is_fixed = True
                    self._mark_connection(conn, is_reading=is_reading, by_key=by_key)
                    with _reporting_command_timeout(conn), conn.begin() as transaction:
                        if is_autocommit and not conn.info.get(NEEDS_TRANSACTION):
                            with autocommitting(conn) as is_on:
                                if is_on and (not by_key or self._configure(conn)):
                                    has_short_lock_wait = has_session_settings(conn)
                                    is_committing = not is_reading
                                    with committing(conn):
                                        return work(context.on(conn))
                        if self.is_postgres and (is_read_committed or is_slow_read):
                            _lower_isolation(conn)
                        if self.is_postgres and not is_configured:
                            settings = self._build_settings(
                                lock_wait_s, by_key=by_key, is_slow_read=is_slow_read
                            )
                            query_text(conn, settings)
                        result = work(context.on(conn))
                        is_committing = not is_reading
                        deadline.restart()
                        if transaction.is_active:  # unless a task's session has committed it
                            with committing(conn):
                                transaction.commit()
                        return result
            except RetryTransactionError:
                if attempt == TRIES_MAX:
                    raise
            except (DBAPIError, ConnectionError) as e:  # asyncpg does not wrap a socket's errors
                failure = failure_of(e, is_committing=is_committing, deadline=deadline)
                if is_retryable(e) and failure.is_outcome_known:
                    if limits_commit_wait and is_committing:
                        _sleep(_READERS_TURN_S)
                    if attempt < TRIES_MAX and self._may_wait_longer(started_s):
                        continue
                failure.__cause__ = e
                if has_short_lock_wait and is_lock_timeout(failure) and attempt < TRIES_MAX:
                    # Again, as on a connection that cannot have the settings.
                    keeps_settings, is_autocommit = by_key, not by_key
                    continue
                if not is_configured:
                    self._record_failure(failure, e, has_default_lock_wait=lock_wait_s is None)
                raise failure from e
        raise AssertionError("The retry loop ended without returning or raising.")

    def _mark_connection(self, conn: Connection, *, is_reading: bool, by_key: bool) -> None:
        if is_reading and not self.is_postgres:
            conn.execution_options(**{READ_ONLY: True})
        if by_key and self.is_postgres:
            conn.execution_options(**{BY_KEY: True})

    def _record_failure(
        self, failure: StorageError, cause: Exception, *, has_default_lock_wait: bool
    ) -> None:
        if is_lock_timeout(failure):
            if has_default_lock_wait:
                self.server.blocked_at_s = time.monotonic()
        elif is_outage(failure) and not is_retryable(cause):
            self.server.record_failure()

    def _may_wait_longer(self, started_s: float) -> bool:
        if self.is_postgres or not _WAITS_ONCE.get():
            return True
        return time.monotonic() - started_s < self.server.busy_timeout_s - 1

    def _connect(self, engine: Engine, deadline: Deadline, keeps_settings: bool) -> Connection:
        """Take a connection from the pool. Urgent work retries while the server is at its limit."""
        retry_for_s = self.server.idle_s if self._priority is Priority.URGENT else 0
        until_s = time.monotonic() + retry_for_s
        while True:
            try:
                return _check_out(engine, keeps_settings)
            except DBAPIError as e:
                if not is_server_full(e) or time.monotonic() >= until_s:
                    raise
            _sleep(_FULL_SERVER_PAUSE_S)
            deadline.restart()

    def _configure(self, conn: Connection) -> bool:
        """Give a session the settings of a transaction with ``by_key``, and return whether it has them."""
        if self._statement_s != self.server.timeout_s:
            return False
        if has_session_settings(conn):
            return True
        settings = self._list_settings(LOCK_WAIT_S, by_key=True, is_slow_read=False)
        others = {"jit_above_cost": -1, "default_transaction_isolation": "read committed"}
        return configure_session(conn, settings | others)

    def _build_settings(
        self, lock_wait_s: float | None, *, by_key: bool, is_slow_read: bool
    ) -> str:
        settings = self._list_settings(lock_wait_s, by_key=by_key, is_slow_read=is_slow_read)
        changes = ", ".join(
            f"pg_catalog.set_config('{name}', '{value}', true)" for name, value in settings.items()
        )
        return f"SELECT pg_catalog.concat({CONFIRMED}, {WITHOUT_JIT}, {changes})"

    def _list_settings(
        self, lock_wait_s: float | None, *, by_key: bool, is_slow_read: bool
    ) -> dict[str, object]:
        timeout_s = self.server.timeout_s
        limits_s = {
            # Before the deadline, so that a slow statement does not look like a silent server.
            "statement_timeout": 0.9 * self._statement_s,
            "lock_timeout": timeout_s / 4 if lock_wait_s is None else lock_wait_s,
            # A machine that disappears would otherwise hold its locks for hours.
            "idle_in_transaction_session_timeout": min(self._statement_s, self.server.idle_s),
        }
        settings = {
            name: 0 if seconds == math.inf else round(seconds * 1000)
            for name, seconds in limits_s.items()
        }
        disabled = []
        if by_key:
            disabled += ["enable_seqscan", "enable_hashjoin", "enable_mergejoin"]
        if is_slow_read:
            # Under a LIMIT, the planner expects a scan to end early. Backlogs are not spread that evenly.
            disabled += [
                "enable_seqscan",
                "enable_bitmapscan",
                "enable_hashjoin",
                "enable_mergejoin",
            ]
        return {**settings, **dict.fromkeys(disabled, "off")}


def _choose_guard(
    *, limits_wait: bool, confirms: bool
) -> Callable[[Connection], AbstractContextManager[object]]:
    """Return the context manager for a commit."""
    if limits_wait:
        return limit_commit_wait
    return confirming_commit if confirms else nullcontext


def _sleep(seconds: float) -> None:
    """Wait, without blocking the event loop of an async driver."""
    create_waiter(Future())(seconds)


@contextmanager
def _reporting_command_timeout(conn: Connection) -> Iterator[None]:
    """Convert asyncpg's ``command_timeout`` to a lost connection, since SQLAlchemy does not wrap it."""
    try:
        yield
    except TimeoutError as e:
        # SQLAlchemy discards the connection only if the driver has raised it, and not if `work` has.
        if conn.dialect.driver == "asyncpg" and conn.invalidated:
            raise ConnectionError("no response within asyncpg's command_timeout") from e
        raise


def _check_out(engine: Engine, keeps_settings: bool) -> Connection:
    try:
        with KEEPS_SETTINGS.set(keeps_settings):
            return engine.connect()
    except DBAPIError as e:
        e.connection_invalidated |= is_postgres(engine.dialect)  # see `connecting`
        raise
    except (PoolTimeoutError, InvalidRequestError, TimeoutError) as e:
        # The pool is exhausted, or a pooler accepts connections while its server is down.
        raise ConnectionError(f"no usable connection ({e.args[0] if e.args else repr(e)})") from e


def connect(engine: Engine) -> Connection:
    """Take a connection from the application's pool. Its ping, if it has one, gets a deadline."""
    try:
        with Deadline(engine):
            return engine.connect()
    # asyncpg does not wrap a socket's errors.
    except (DBAPIError, InvalidRequestError, OSError) as e:
        failure = (
            e if isinstance(e, DBAPIError) else ConnectionError(f"no usable connection ({e!r})")
        )
        raise failure_of(failure, is_committing=False) from failure


def _lower_isolation(conn: Connection) -> None:
    if conn.exec_driver_sql("SHOW transaction_isolation").scalar_one() != "read committed":
        restart_as_read_committed(conn)


def restart_as_read_committed(conn: Connection) -> None:
    """Replace a PostgreSQL transaction, in which the application's listeners may have run a query."""
    # After a ROLLBACK, psycopg discards its prepared statements, and that counts as the first query.
    conn.exec_driver_sql("COMMIT AND CHAIN")
    conn.exec_driver_sql("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")


def unreachable_error(error: Exception) -> StorageError:
    """Convert a failure to connect to a ``StorageError`` whose message includes the likely fix."""
    line = str(getattr(error, "orig", error)).strip().partition("\n")[0].rstrip(".")
    return StorageError(f"Cannot reach the database: {line}. {connection_fix(line)}")
