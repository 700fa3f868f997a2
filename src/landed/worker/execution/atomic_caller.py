"""Runs event handlers, jobs and ``done`` functions, each task or batch in a transaction of its own.

A handler's changes, the tasks that it enqueues and its completion mark commit atomically (rule H21).
A function with ``atomic=False`` has no such transaction, and is run by non_atomic_caller.py.
runner.py decides what runs, and failures.py what follows a failure.
"""

from __future__ import annotations

import asyncio
import math
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import (
    AbstractContextManager,
    ExitStack,
    contextmanager,
    nullcontext,
)
from dataclasses import dataclass
from functools import cache, partial
from typing import Any, Final
from uuid import UUID

from msgspec.structs import replace
from sqlalchemy import (
    ARRAY,
    Connection,
    TextClause,
    Uuid,
    bindparam,
    delete,
    false,
    text,
)
from sqlalchemy.exc import DBAPIError, SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session

from landed._internal.errors import StorageError
from landed._internal.instrumentation import EventCallback, SpanUpdater
from landed._internal.task_errors import RetryTransactionError
from landed.db.connection import (
    DATABASE_CLOCK,
    DURABLE,
    AppConnection,
    as_retry,
    failure_of,
    is_outage,
    is_postgres,
    listening,
)
from landed.db.database import Database
from landed.db.deadlines import Deadline, current_deadline
from landed.db.pools import in_greenlet
from landed.db.tables import tasks as task_rows
from landed.worker.definitions.attempt_scope import HandlerError
from landed.worker.definitions.registry import Handler
from landed.worker.execution.failures import (
    HandlerCall,
    LoadedTask,
    merge_calls,
)
from landed.worker.store import incidents, tasks
from landed.worker.transaction.sessions import (
    AsyncHandler,
    OuterTransaction,
    Tx,
)

# --- Landed's statements in a handler's transaction

_SETTINGS: Final = ("role", "search_path")
_REMEMBER: Final = ", ".join(
    f"pg_catalog.set_config('landed.{name}', pg_catalog.current_setting('{name}'), true)"
    for name in _SETTINGS
)
# A RESET ALL forgets the remembered values. Both settings then stay as the function has left them.
_READ: Final = f"SELECT {DURABLE}" + "".join(
    f", pg_catalog.current_setting('{name}'), coalesce(nullif("
    f"pg_catalog.current_setting('landed.{name}'), ''), pg_catalog.current_setting('{name}'))"
    for name in _SETTINGS
)
"""Makes the commit durable, and reads the current and the initial value of each setting."""
# A transaction is recognized by its age, because a pooler hides the id of its process.
_ITS_STATEMENT: Final = """
SELECT 1 FROM pg_catalog.pg_stat_activity
WHERE datname = pg_catalog.current_database() AND backend_xid IS NOT NULL AND state = 'active'
  AND abs(extract(epoch FROM pg_catalog.clock_timestamp() - xact_start) - CAST(:age_s AS float8)) < 2
"""
_EXECUTING: Final = text(f"{_ITS_STATEMENT} AND wait_event_type IS DISTINCT FROM 'Client'")
_CUT_OFF: Final = text(
    f"{_ITS_STATEMENT} AND wait_event = 'ClientRead' AND query NOT ILIKE 'COPY %'"
    " AND state_change < pg_catalog.clock_timestamp() - interval '1 s'"
)
_WRITE: Final = text(
    "SELECT pg_catalog.set_config('role', :role, :is_local),"
    " pg_catalog.set_config('search_path', :search_path, :is_local)"
)


class CallTransaction(ABC):
    """Landed's own writes before and after an application's function, in the function's transaction.

    On PostgreSQL, a function may change ``role`` and ``search_path``, with or without ``LOCAL``. Its values
    apply until the commit, so deferred triggers see them. They apply neither to Landed's bookkeeping nor to
    the next user of the connection.
    """

    def __init__(self, db: AppConnection) -> None:
        self._db = db

    @abstractmethod
    def begin(self, timeout_s: float) -> bool:
        """Record the work as done, and return ``False`` if the function must not run."""

    def prepare_call(self, previous: HandlerCall, *, is_repeated: bool) -> HandlerCall:
        """Return the call to make after ``begin``. ``is_repeated`` means that ``previous`` has been made."""
        del is_repeated
        return previous

    def configure(self, timeout_s: float) -> None:
        """Set the transaction's timeouts, and remember its role and search path."""
        if is_postgres(self._db.conn.dialect):
            self._db.conn.exec_driver_sql(self._build_settings(timeout_s))

    def _build_settings(self, timeout_s: float) -> str:
        # In a test's transaction, timeouts would outlast the function.
        is_test = self._db.conn.in_nested_transaction()
        ms = max(1, int(timeout_s * 1000))
        timeouts = () if is_test else ("statement_timeout", "idle_in_transaction_session_timeout")
        return f"SELECT {_REMEMBER}" + "".join(
            f", pg_catalog.set_config('{name}', '{ms}', true)" for name in timeouts
        )

    def finish(self) -> None:
        """Complete the bookkeeping after the function has returned.

        This fails if the function left the transaction unusable.
        """
        conn = self._db.conn
        current = initial = {}
        if is_postgres(conn.dialect):
            row = conn.exec_driver_sql(_READ).one()
            current, initial = (dict(zip(_SETTINGS, row[at::2], strict=True)) for at in (1, 2))
        if current != initial:
            conn.execute(_WRITE, {**initial, "is_local": False})
        self._complete()
        if current != initial:
            conn.execute(_WRITE, {**current, "is_local": True})

    def _complete(self) -> None:  # noqa: B027  # optional
        """Write what must follow the function, with Landed's own role."""


@dataclass(slots=True, eq=False)
class Invocation:
    """One call of an application's function, with the bookkeeping that commits with it."""

    handler: Handler
    call: HandlerCall
    traced: Callable[[], AbstractContextManager[SpanUpdater]]
    create_transaction: Callable[[AppConnection], CallTransaction]
    timeout_s: float
    """Limits the function, and not Landed's statements before it."""
    around: Callable[[], AbstractContextManager[object]] = nullcontext
    """Runs the application's hooks, in the function's thread or task and outside its transaction."""
    has_started: bool = False
    due_s: float = math.inf
    """The monotonic time at which the timeout ends."""
    deadline: Deadline | None = None
    """The deadline of its connection, once the function has started."""
    is_committing: bool = False
    """Whether only the commit remains, so that a failure may have an unknown outcome."""
    probe: asyncio.Future[bool] | None = None
    """``is_cut_off`` from shortly before the timeout, which may end the session on the server."""

    def begin(self, db: AppConnection) -> tuple[CallTransaction, bool]:
        """Begin the bookkeeping, and return it and whether the function is called next."""
        is_repeated = self.has_started
        self.is_committing = False
        transaction = self.create_transaction(db)
        self.due_s = time.monotonic() + self.timeout_s
        self.has_started = transaction.begin(self.timeout_s)
        if self.has_started:
            self.call = transaction.prepare_call(self.call, is_repeated=is_repeated)
            if (deadline := current_deadline()) is not None:
                deadline.extend(self.timeout_s)
                self.deadline = deadline
        return transaction, self.has_started

    def start(self) -> None:
        """Record that a function without a transaction is called now."""
        self.has_started = True
        self.due_s = time.monotonic() + self.timeout_s

    def is_executing(self, db: AppConnection) -> bool:
        """Return whether PostgreSQL is running one of its statements, and not waiting for a lost client."""
        return db.conn.execute(_EXECUTING, {"age_s": self.age_s}).first() is not None

    def is_cut_off(self, db: AppConnection) -> bool:
        """Return whether its connection went silent while PostgreSQL was receiving a statement."""
        return db.conn.execute(_CUT_OFF, {"age_s": self.age_s}).first() is not None

    @property
    def age_s(self) -> float:
        """The seconds since its transaction began."""
        return time.monotonic() - self.due_s + self.timeout_s


@cache
def _prepare_begin(settings: str) -> TextClause:
    sql = f"{settings}, landed.landed_begin(:task, :token, {DATABASE_CLOCK})"
    return text(sql).bindparams(bindparam("task", type_=Uuid), bindparam("token", type_=Uuid))


@cache
def _prepare_begin_batch(settings: str) -> TextClause:
    sql = f"{settings}, landed.landed_begin_batch(:tasks, :token, {DATABASE_CLOCK})"
    ids = bindparam("tasks", type_=ARRAY(Uuid))
    return text(sql).bindparams(ids, bindparam("token", type_=Uuid))


class HandlerTransaction(CallTransaction):
    """The writes that mark tasks as done, committed together with the handler's changes.

    Args:
        batch: One task, or several of one claim. ``begin`` removes those that it cannot mark.
        db: The handler's connection.
    """

    def __init__(self, batch: list[LoadedTask], db: AppConnection) -> None:
        super().__init__(db)
        self._batch = batch
        self._ends_at_commit = False

    def begin(self, timeout_s: float) -> bool:
        """Record the tasks as finished in the still uncommitted transaction, before the handler runs.

        Return ``False`` if they have finished before or this worker has lost their leases, so that the
        handler must not run. The tasks stay locked, so that no other worker can claim them.
        """
        db = self._db
        token = self._batch[0].claim.token
        ids = self._ids()
        if not is_postgres(db.conn.dialect):
            return tasks.mark_done(db, ids[0], token)
        is_test = db.conn.in_nested_transaction()  # such a transaction never commits
        settings = self._build_settings(timeout_s)
        if len(ids) == 1:
            row = db.conn.execute(_prepare_begin(settings), {"task": ids[0], "token": token}).one()
        else:
            row = db.conn.execute(
                _prepare_begin_batch(settings), {"tasks": ids, "token": token}
            ).one()
            if marked := set(row[-1]):
                self._batch[:] = [one for one in self._batch if one.row.task_id in marked]
        self._ends_at_commit = bool(row[-1]) and not is_test
        return bool(row[-1])

    def prepare_call(self, previous: HandlerCall, *, is_repeated: bool) -> HandlerCall:
        """Return the call for the marked tasks. A repeated one decodes its arguments again."""
        handler = self._batch[0].handler
        if handler.limits.batch is not None:
            calls = [one.build_call() if is_repeated else one.call for one in self._batch]
            return merge_calls(handler, calls, [one.row.traceparent for one in self._batch])
        if is_repeated:
            return replace(previous, argument=self._batch[0].build_call().argument)
        return previous

    def _complete(self) -> None:
        """Delete the tasks' rows unless a trigger does so at the commit, and close their incidents."""
        is_finished = self._ends_at_commit or tasks.delete_finished(self._db.conn, self._ids())
        if is_finished and self._batch[0].row.last_error is not None:  # such a task runs alone
            incidents.close_subjects(self._db, self._ids())

    def _ids(self) -> list[UUID]:
        return [one.row.task_id for one in self._batch]


# --- Async handlers
#
# They run on the application's event loop and in its own sessions, because pooled async connections belong to
# the loop that opened them. The completion mark is written through the same connection.


class _ReturnPacer:
    """A throttle that returns database connections to the pool one at a time.

    SQLAlchemy closes returned connections beyond ``pool_size``. When many handlers finish together,
    the throttle lets new handlers reuse those connections instead of opening new ones.
    """

    def __init__(self) -> None:
        self._lock = asyncio.Lock()

    async def wait(self) -> None:
        """Wait until this caller may return its connection to the pool.

        Callers continue one at a time, and other coroutines run in between.
        """
        async with self._lock:
            await asyncio.sleep(0)


async def run_in_session(
    task: Invocation, database: Database, *, on_event: EventCallback, pacer: _ReturnPacer
) -> bool:
    """Run an async handler in a new session, and mark its task as done in the same transaction.

    Return ``False`` if the task has finished before or its lease is lost. For errors, see
    ``HandlerCaller.run``.
    """
    handler: Any = task.handler.function
    session: AsyncSession = handler.sessions()
    outer: OuterTransaction | None = None

    def begin(sync: Session) -> tuple[OuterTransaction, CallTransaction, bool]:
        nonlocal outer
        outer = OuterTransaction(sync)
        return outer, *task.begin(database.context.on(outer.conn))

    def finish() -> None:
        limit.reschedule(asyncio.get_running_loop().time() + deadline.seconds + _GRACE_S)
        deadline.restart()
        _finish(task, transaction, on_event)

    def run(sync: Session) -> None:
        if is_new:
            db = database.context.on(begun.conn)
            call = task.call
            tx = Tx(db, cause=call.cause, event=call.event, session=sync, finish=finish)
            _call(task, partial(handler, session, tx))
        else:
            finish()
            begun.commit()

    async def close() -> None:
        if outer is not None and is_postgres(outer.conn.dialect):
            await pacer.wait()
        await _close(session, lambda: outer)

    with Deadline(handler.sessions.kw["bind"].sync_engine.engine) as deadline:
        try:
            async with asyncio.timeout(deadline.seconds + _GRACE_S):  # connecting has no deadline
                begun, transaction, is_new = await session.run_sync(begin)
            async with asyncio.timeout(task.timeout_s) as limit:
                await session.run_sync(run)
        except DBAPIError as e:
            failure = failure_of(e, is_committing=task.is_committing, deadline=deadline)
            raise (as_retry(e) or failure) from e
        except OSError as e:  # asyncpg does not wrap a socket's errors
            if task.has_started and not task.is_committing and isinstance(e, TimeoutError):
                raise
            raise StorageError(
                f"the database failed: {e!r}", is_outcome_known=not task.is_committing
            ) from e
        finally:
            # Shielded from the worker's shutdown, so that the connection returns to the application's pool.
            await asyncio.shield(asyncio.ensure_future(close()))
    return is_new


async def run_discarded(
    sessions: async_sessionmaker[AsyncSession],
    work: Callable[[Connection, Callable[[Any, Tx, Any], None]], None],
) -> None:
    """Run ``work`` in a transaction that is always rolled back, for a dry run of async handlers.

    ``work`` is synchronous. It gets the connection, and a function ``(handler, tx, argument)`` that
    runs an async handler on that connection.
    """
    session = sessions()
    outer: OuterTransaction | None = None

    def start(sync: Session) -> None:
        nonlocal outer
        outer = OuterTransaction(sync)
        conn = outer.conn
        # Python's SQLite driver begins a transaction at the first write. An earlier savepoint would commit.
        conn.execute(delete(task_rows).where(false()))

        def call(handler: AsyncHandler, tx: Tx, argument: Any) -> None:
            own = handler.sessions()
            try:
                handler(own, tx, argument)
            finally:
                own.sync_session.close()

        work(conn, call)

    try:
        await session.run_sync(start)
    finally:
        await asyncio.shield(asyncio.ensure_future(_close(session, lambda: outer)))


async def _close(session: AsyncSession, outer: Callable[[], OuterTransaction | None]) -> None:
    try:
        await session.close()
    finally:
        if (found := outer()) is not None:
            await session.run_sync(lambda _: found.end())


# --- Synchronous handlers. Each gets a thread, which is abandoned on timeout

_GRACE_S: Final = 1.0
"""Lets PostgreSQL's own timeouts fire first, since their errors are more specific."""
_PROBE_LEAD_S: Final = 2.0


class HandlerCaller:
    """Runs a handler and marks its work as done in the same transaction."""

    def __init__(self, database: Database, *, on_event: EventCallback) -> None:
        self._database = database
        self._on_event = on_event
        self._pacer = _ReturnPacer()

    async def run(self, task: Invocation) -> bool:
        """Run a task's handler, and commit its changes together with the task's completion.

        Return ``False`` if the task has finished before or its lease is lost.

        Raises:
            TimeoutError: The handler exceeded its timeout. Its changes are rolled back.
            HandlerError: The handler raised. Its changes are rolled back.
            RetryTransactionError: The database asked for the transaction to be retried.
            StorageError: The database failed. If it failed during the commit, the changes
                may or may not be stored.
        """
        probe_s = task.timeout_s - min(_PROBE_LEAD_S, task.timeout_s / 2)
        timer = asyncio.get_running_loop().call_later(probe_s, self._probe, task)
        try:
            has_run = await self._run(task)
        except Exception as e:
            # The server disconnects an overdue function that is between two statements.
            is_overdue = task.has_started and time.monotonic() > task.due_s
            if is_overdue and is_outage(e) and getattr(e, "is_outcome_known", True):
                raise TimeoutError from e
            raise
        finally:
            timer.cancel()
        self._on_event("crash_point", {"point": "after_handler_commit"})
        return has_run

    def _probe(self, task: Invocation) -> None:
        if task.deadline is not None and self._database.is_postgres:
            task.probe = asyncio.ensure_future(self._database.read(task.is_cut_off))
            task.probe.add_done_callback(discard_outcome)

    async def _run(self, task: Invocation) -> bool:
        database = self._database
        async with database.write_lock:
            if not isinstance(task.handler.function, AsyncHandler):
                return await self._run_on_thread(task)
            with task.around():
                return await run_in_session(
                    task, database, on_event=self._on_event, pacer=self._pacer
                )

    async def _run_on_thread(self, task: Invocation) -> bool:
        cancellation = _Cancellation()
        handle = partial(self._handle, task, cancellation)
        name = f"handler {task.handler.name}"
        work = asyncio.ensure_future(
            self._database.run_handler(handle, name=name, around=task.around)
        )
        try:
            async with asyncio.timeout(task.timeout_s + _GRACE_S):
                return await asyncio.shield(work)
        except (TimeoutError, asyncio.CancelledError):
            work.add_done_callback(discard_outcome)
            await asyncio.to_thread(cancellation.cancel)
            raise

    def _handle(self, task: Invocation, cancellation: _Cancellation, db: AppConnection) -> bool:
        def finish() -> None:
            if (deadline := current_deadline()) is not None:
                deadline.restart()
            _finish(task, transaction, self._on_event)
            covered.close()

        with ExitStack() as covered:
            covered.enter_context(cancellation.covering(db.conn))
            transaction, is_new = task.begin(db)
            try:
                if is_new:
                    tx = Tx(db, cause=task.call.cause, event=task.call.event, finish=finish)
                    _call(task, partial(task.handler.function, tx))
            except DBAPIError as e:
                if not task.is_committing:
                    raise
                failure = failure_of(e, is_committing=True, deadline=current_deadline())
                raise (as_retry(e) or failure) from e
            if not task.is_committing:  # there was no session to commit
                finish()
        return is_new


class _Cancellation:
    """A handle with which the event loop aborts a handler's transaction, since Python cannot stop a thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._abort: Callable[[], None] | None = None
        self._is_cancelled = False

    @contextmanager
    def covering(self, conn: Connection) -> Iterator[None]:
        """Make a connection's transaction cancellable within the block.

        After ``cancel`` is called, every further statement on the connection fails.
        """
        with self._lock:
            self._check()
            if not is_postgres(conn.dialect):
                driver: Any = conn.connection.driver_connection
                # A connection from the application's own creator or factory can only be interrupted.
                self._abort = getattr(driver, "cancel", driver.interrupt)
            elif (deadline := current_deadline()) is not None:
                self._abort = deadline.disconnect
        try:
            with listening(conn, "before_cursor_execute", self._check):
                yield
        finally:
            with self._lock:
                self._abort = None

    def cancel(self) -> None:
        """End a running handler's transaction, so that it cannot commit and its locks are released."""
        with self._lock:
            self._is_cancelled = True
            if self._abort is not None:
                self._abort()

    def _check(self, *_statement: object) -> None:
        if self._is_cancelled:
            raise TimeoutError(
                "The handler exceeded its timeout or its worker has stopped, so its changes are rolled back."
            )


def _call(task: Invocation, function: Callable[[Any], object]) -> None:
    """Call the application's function, and wrap its exceptions in ``HandlerError``."""
    try:
        with task.traced() as update_span:
            function(task.call.argument)
            update_span(outcome="returned")
    except (RetryTransactionError, SQLAlchemyError):
        raise  # the caller decides which of these to retry
    except BaseException as e:  # even SystemExit must not end the worker
        is_stopped = in_greenlet() and not isinstance(e, Exception | SystemExit)
        if is_stopped or task.is_committing:
            raise
        raise HandlerError(e) from e


def _finish(task: Invocation, transaction: CallTransaction, on_event: EventCallback) -> None:
    transaction.finish()
    task.is_committing = True
    if task.has_started:
        on_event("crash_point", {"point": "before_handler_commit"})


def discard_outcome(work: asyncio.Future[Any]) -> None:
    """Mark the exception of abandoned work as retrieved, so that asyncio does not log it."""
    if not work.cancelled():
        work.exception()
