"""Runs event handlers, jobs and ``done`` functions, each task or batch in a transaction of its own.

A handler's changes, the tasks that it enqueues and its completion mark commit atomically (rule H21).
A function with ``atomic=False`` runs beside that transaction, and only its mark commits in it.
failures.py decides what follows a failure.
"""

from __future__ import annotations

import asyncio
import math
import random
import threading
import time
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    ExitStack,
    contextmanager,
    nullcontext,
    suppress,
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
    event,
    false,
    text,
)
from sqlalchemy.exc import DBAPIError, SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session
from sqlalchemy.util.concurrency import in_greenlet

from landed._internal.config import prepare_error
from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.instrumentation import EventCallback, SpanUpdater, ignore_event
from landed._internal.keys import PayloadUnreadableError, readable
from landed._internal.process import on_thread
from landed._internal.task_errors import RetryTransactionError
from landed._internal.tenants import format_subject, unscoped
from landed.db.connection import (
    DATABASE_CLOCK,
    DURABLE,
    AppConnection,
    as_retry,
    failure_of,
    is_outage,
    is_postgres,
    is_retryable,
)
from landed.db.database import Database
from landed.db.deadlines import Deadline, current_deadline
from landed.db.engines import wait_for
from landed.db.tables import tasks as task_rows
from landed.worker import incidents, queue, tasks
from landed.worker.dispatcher import QueueRunner
from landed.worker.failures import (
    DEFER_US,
    Call,
    FailureRecorder,
    HandlingSettings,
    LoadedTask,
    merge_calls,
)
from landed.worker.jobs import merge_followers
from landed.worker.loops import report_failure
from landed.worker.non_atomic import NonAtomicHandler
from landed.worker.registry import Handler, Registry
from landed.worker.slots import Slots
from landed.worker.transactions import (
    AsyncHandler,
    Cause,
    OuterTransaction,
    Tx,
    running_task,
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
_EXECUTING: Final = text("""
SELECT 1 FROM pg_catalog.pg_stat_activity
WHERE datname = pg_catalog.current_database() AND backend_xid IS NOT NULL
  AND state = 'active' AND wait_event_type IS DISTINCT FROM 'Client'
  AND abs(extract(epoch FROM pg_catalog.clock_timestamp() - xact_start) - CAST(:age_s AS float8)) < 2
""")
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

    def prepare_call(self, previous: Call, *, is_repeated: bool) -> Call:
        """Return the call to make after ``begin``. ``is_repeated`` means that ``previous`` has been made."""
        del is_repeated
        return previous

    def configure(self, timeout_s: float) -> None:
        """Set the transaction's timeouts, and remember its role and search path."""
        if is_postgres(self._db.conn.dialect):
            self._db.conn.exec_driver_sql(self._build_settings(timeout_s))

    def _build_settings(self, timeout_s: float) -> str:
        # In a test's transaction, timeouts would outlast the function.
        is_test, ms = self._db.conn.in_nested_transaction(), max(1, int(timeout_s * 1000))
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
    call: Call
    traced: Callable[[], AbstractContextManager[SpanUpdater]]
    create_transaction: Callable[[AppConnection], CallTransaction]
    timeout_s: float
    """Limits the function, and not Landed's statements before it."""
    has_started: bool = False
    due_s: float = math.inf
    """The monotonic time at which the timeout ends."""
    deadline: Deadline | None = None
    """The deadline of its connection, once the function has started."""
    is_committing: bool = False
    """Whether only the commit remains, so that a failure may have an unknown outcome."""

    def begin(self, db: AppConnection) -> tuple[CallTransaction, bool]:
        """Begin the bookkeeping, and return it and whether the function is called next."""
        is_repeated, self.is_committing = self.has_started, False
        transaction = self.create_transaction(db)
        self.due_s = time.monotonic() + self.timeout_s
        self.has_started = transaction.begin(self.timeout_s)
        if self.has_started:
            self.call = transaction.prepare_call(self.call, is_repeated=is_repeated)
            if (deadline := current_deadline()) is not None:
                deadline.extend(self.timeout_s)
                self.deadline = deadline
        return transaction, self.has_started

    def is_executing(self, db: AppConnection) -> bool:
        """Return whether PostgreSQL is running one of its statements, and not waiting for a lost client."""
        age_s = time.monotonic() - self.due_s + self.timeout_s
        return db.conn.execute(_EXECUTING, {"age_s": age_s}).first() is not None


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
        db, token, ids = self._db, self._batch[0].claim.token, self._ids()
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

    def prepare_call(self, previous: Call, *, is_repeated: bool) -> Call:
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


class HandlerError(Exception):
    """A wrapper for any exception that an application's handler raised."""

    def __init__(self, cause: BaseException) -> None:
        super().__init__(prepare_error(cause))
        self.cause = cause


class _UnfinishedError(Exception):
    """Rolls back the completion of a task whose function has not returned."""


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
            db, call = database.context.on(begun.conn), task.call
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
        try:
            has_run = await self._run(task)
        except Exception as e:
            # The server disconnects an overdue function that is between two statements.
            is_overdue = task.has_started and time.monotonic() > task.due_s
            if is_overdue and is_outage(e) and getattr(e, "is_outcome_known", True):
                raise TimeoutError from e
            raise
        self._on_event("crash_point", {"point": "crash-8"})
        return has_run

    async def _run(self, task: Invocation) -> bool:
        database, function = self._database, task.handler.function
        if isinstance(function, NonAtomicHandler):
            run = self._run_locked if database.has_row_locks else self._run_unlocked
            return await run(task, function)
        async with database.write_lock:
            if isinstance(function, AsyncHandler):
                return await run_in_session(
                    task, database, on_event=self._on_event, pacer=self._pacer
                )
            return await self._run_on_thread(task)

    async def _run_locked(self, task: Invocation, function: NonAtomicHandler) -> bool:
        """Call a function with ``atomic=False`` while a connection of Landed's own locks its task."""
        loop, is_locked = asyncio.get_running_loop(), asyncio.Event()
        has_returned: Future[bool] = Future()

        def hold(db: AppConnection) -> bool:
            transaction, is_new = task.begin(db)
            if is_new:
                loop.call_soon_threadsafe(is_locked.set)
                if not wait_for(has_returned):
                    raise _UnfinishedError
            transaction.finish()
            return is_new

        holding = asyncio.ensure_future(
            self._database.run_handler(hold, name=f"lock {task.handler.name}")
        )
        holding.add_done_callback(_discard_outcome)
        holding.add_done_callback(lambda _: is_locked.set())
        try:
            await is_locked.wait()
            if not holding.done():
                await self._call_non_atomic(task, function)
        except BaseException as e:
            has_returned.set_result(False)
            if isinstance(e, Exception):  # storing the failure needs the lock
                await asyncio.wait([holding])
            raise
        has_returned.set_result(True)
        return await asyncio.shield(holding)

    async def _run_unlocked(self, task: Invocation, function: NonAtomicHandler) -> bool:
        """Call a function with ``atomic=False`` under its lease alone. A lock would block its writes."""

        def can_start(db: AppConnection) -> bool:
            with db.conn.begin_nested() as savepoint:
                _, is_new = task.begin(db)
                savepoint.rollback()
            return is_new

        if not await self._database.transact(can_start):
            return False
        await self._call_non_atomic(task, function)
        await self._database.transact(lambda db: task.begin(db)[0].finish())
        return True

    async def _call_non_atomic(self, task: Invocation, function: NonAtomicHandler) -> None:
        given = task.call.cause, task.call.argument
        async with asyncio.timeout(task.timeout_s):
            try:
                with task.traced() as update_span:
                    if function.function.is_async:
                        await function.run(*given)
                    else:
                        name = f"handler {task.handler.name}"
                        await on_thread(partial(function, *given), name=name)
                    update_span(outcome="returned")
            except (Exception, SystemExit) as e:  # also a database error, which is not Landed's
                raise HandlerError(e) from e
        self._on_event("crash_point", {"point": "crash-7"})

    async def _run_on_thread(self, task: Invocation) -> bool:
        cancellation = _Cancellation()
        handle, name = partial(self._handle, task, cancellation), f"handler {task.handler.name}"
        run = self._database.run_handler(handle, name=name)
        work = asyncio.ensure_future(run)
        try:
            async with asyncio.timeout(task.timeout_s + _GRACE_S):
                return await asyncio.shield(work)
        except TimeoutError:
            work.add_done_callback(_discard_outcome)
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
        event.listen(conn, "before_cursor_execute", self._check)
        try:
            yield
        finally:
            event.remove(conn, "before_cursor_execute", self._check)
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
            raise TimeoutError("The handler exceeded its timeout, so its changes are rolled back.")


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
        on_event("crash_point", {"point": "crash-7"})


def _discard_outcome(work: asyncio.Future[Any]) -> None:
    if not work.cancelled():
        work.exception()


# --- The runner of the ``handle`` queue

_OUTAGES_MAX: Final = 10
"""After this many claims without a counted attempt, a failure in the handler always counts."""
_CONFLICTS_MAX: Final = 100
"""The same for deadlocks and serialization failures on PostgreSQL, where correct handlers have many."""

CallBuilder = Callable[[tasks.TaskRow, Handler], Call]
"""Builds one task's call. Raises ``PayloadUnreadableError``, or ``ConfigurationError`` if this release cannot."""
Loader = Callable[[AppConnection | None, Registry, Sequence[queue.Claim]], CallBuilder]
"""Reads the inputs of several tasks of one kind. It gets a connection unless their claims have them."""
_Write = Callable[[AppConnection], object]


def _is_suspect(claim: queue.Claim) -> bool:
    """Return whether a task may be crashing the workers that run it.

    One expired lease is not enough, because that is usual after a deployment.
    """
    return claim.expired_leases > 1


def _assign_slots(claims: Sequence[queue.Claim], sizes: Mapping[str, int]) -> list[queue.Claim]:
    """Return the claims, with one ``slot`` for up to a batch of each function's tasks."""
    assigned: list[queue.Claim] = []
    by_tenant: dict[str, dict[str | None, list[queue.Claim]]] = {}
    for claim in claims:
        if claim.function in sizes and not _is_suspect(claim):
            by_tenant.setdefault(claim.function, {}).setdefault(claim.row.tenant, []).append(claim)
        else:
            assigned.append(claim)
    for function, groups in by_tenant.items():
        own, size = [claim for group in groups.values() for claim in group], sizes[function]
        assigned += [replace(one, slot=own[at - at % size].task_id) for at, one in enumerate(own)]
    return assigned


def _split_batches(loaded: Sequence[LoadedTask]) -> list[list[LoadedTask]]:
    """Divide the tasks of one slot by tenant. A task that has failed or lost a worker runs alone."""
    batches: dict[object, list[LoadedTask]] = {}
    for task in loaded:
        is_new = task.row.last_error is None and not task.claim.expired_leases
        batches.setdefault(task.call.cause.tenant if is_new else task.row.task_id, []).append(task)
    return list(batches.values())


def _build_job(row: tasks.TaskRow, handler: Handler) -> Call:
    arguments = readable(row.body)
    if mismatch := handler.mismatch and handler.mismatch(arguments or b"{}"):
        raise ConfigurationError(mismatch)
    # A postponed job counts from its first time, because the postponement may be repeated work.
    since_us = row.triggered_at
    if since_us is None:
        since_us = row.created_at + max(0, row.delay_us or 0)
    since_us = min(since_us, row.not_before or since_us)
    cause = Cause(
        kind="job",
        id=f"{row.function}/{row.key}",
        handler=row.function,
        tenant=row.tenant,
        since_us=since_us,
    )
    subject = format_subject(unscoped(cause.id), row.tenant)
    return Call(argument=arguments, cause=cause, subject=subject, span={"key": subject})


class HandlerRunner(QueueRunner[Sequence[LoadedTask]]):
    """The worker loop that runs event handlers and jobs, within their concurrency limits.

    It serves the queue named ``handle``. Its unit of work is the tasks that take one slot: a single task,
    or up to ``batch=`` tasks of one function.

    Args:
        database: The worker's database.
        registry: The application's registered handlers and jobs.
        loaders: The functions that read a handler's inputs, by kind of task. Jobs need
            none.
        owner: The worker's name, stored with each task that it claims.
        on_event: The callback that receives log events.
        rng: The source of random jitter for retry delays.
        settings: The default concurrency, retry and timeout settings.
    """

    def __init__(
        self,
        database: Database,
        registry: Registry,
        loaders: Mapping[str, Loader],
        *,
        owner: str,
        on_event: EventCallback = ignore_event,
        rng: random.Random,
        settings: HandlingSettings | None = None,
    ) -> None:
        self._settings = settings = settings or HandlingSettings()
        handlers = registry.all_handlers()
        self._handlers = {name: handler for handler in handlers for name in handler.names}
        super().__init__(
            tasks.HANDLE_QUEUE,
            database,
            owner=owner,
            lease_s=settings.takeover_s,
            on_event=on_event,
            scopes={name: handler.scopes for name, handler in self._handlers.items()},
        )
        is_serial = not database.is_postgres
        # Above READ COMMITTED, a long task's lease ends with its rollback, just before its failure is stored.
        self.takeover_wait_s = 0.0 if is_serial else settings.takeover_s / 20
        self._slots = Slots(handlers, settings.concurrency, is_serial=is_serial)
        self.limits = self.create_limits(
            {one.scopes[0]: one.limits.concurrency for one in handlers}
        )
        self._registry = registry
        self._loaders = loaders
        self._attempts: dict[Invocation, list[LoadedTask]] = {}
        self._caller = HandlerCaller(database, on_event=on_event)
        self._failures = FailureRecorder(
            database,
            owner=owner,
            settings=settings,
            rng=rng,
            on_event=on_event,
            abandon=self.abandon,
        )

    def connections_needed(self) -> int:
        """Return the maximum number of Landed's own connections that handlers use at once."""
        return self._slots.count_for(
            handler
            for handler in self._handlers.values()
            if not isinstance(handler.function, AsyncHandler)
        )

    def capacity(self) -> queue.ClaimRequest:
        """Return how many more tasks this worker may take from the queue, per handler or job."""
        if not self._slots.batches:
            return self._slots.request(self.held)
        slots = {(one.function, one.token, one.slot or one.task_id) for one in self._leases}
        return self._slots.request(Counter(function for function, _, _ in slots))

    def choose(self, claims: Sequence[queue.Claim]) -> Sequence[queue.Claim]:
        """Select which claimed tasks to run, with at most one suspected of crashing workers.

        A task is suspected if its lease expired more than once in a row. Running suspects one at a
        time, the least suspect first, keeps an innocent one from being interrupted again. Other tasks are not held back,
        because a job may run for hours.
        """
        if suspects := [claim for claim in claims if _is_suspect(claim)]:
            allowed = (
                None
                if any(map(_is_suspect, self._leases))
                else min(suspects, key=lambda claim: claim.expired_leases)
            )
            claims = [claim for claim in claims if claim is allowed or not _is_suspect(claim)]
        return _assign_slots(claims, self._slots.batches) if self._slots.batches else claims

    def set_stopping(self, *, is_stopping: bool) -> None:
        """Record whether the worker is shutting down. While it is, no new tasks start."""
        self._slots.set_closed(is_closed=is_stopping)

    def claims_of(self, item: Sequence[LoadedTask]) -> Sequence[queue.Claim]:
        """Return the leases that reserve the tasks of one slot for this worker."""
        return [task.claim for task in item]

    async def load(self, claims: Sequence[queue.Claim]) -> Sequence[Sequence[LoadedTask]]:
        """Load the handler and argument of each claimed task, and return those that can run, by slot.

        The others are requeued for later.
        """
        if all(map(self._is_self_contained, claims)):
            loaded, writes = self._read(claims, None)
        else:
            loaded, writes = await self.database.read(partial(self._read, claims))
        if writes:
            await self.database.transact(lambda db: [write(db) for write in writes])
        by_slot: dict[UUID, list[LoadedTask]] = {}
        for task in loaded:
            by_slot.setdefault(task.claim.slot or task.row.task_id, []).append(task)
        return list(by_slot.values())

    def _is_self_contained(self, claim: queue.Claim) -> bool:
        """Return whether a task can be prepared from its claim, without another query."""
        is_async = isinstance(self._handlers[claim.function].function, AsyncHandler)
        return is_async and (claim.row.kind == "job" or claim.subject is not None)

    def _read(
        self, claims: Sequence[queue.Claim], db: AppConnection | None
    ) -> tuple[list[LoadedTask], list[_Write]]:
        """Return the claimed tasks that can run, and the writes that postpone the others."""
        builders: dict[str, CallBuilder] = {"job": _build_job}
        for kind, loader in self._loaders.items():
            if of_kind := [claim for claim in claims if claim.row.kind == kind]:
                builders[kind] = loader(db, self._registry, of_kind)
        claimed_ms = self.database.monotonic_ms()
        loaded: list[LoadedTask] = []
        writes: list[_Write] = []
        for claim in claims:
            handler = self._handlers[claim.function]
            build = partial(builders[claim.row.kind], claim.row, handler)
            try:
                call = build()
            except PayloadUnreadableError as e:
                writes.append(partial(incidents.wait_for_key, claim=claim, why=e.why))
            except ConfigurationError as e:
                writes.append(partial(self._defer_unrunnable, claim, str(e)))
            else:
                loaded.append(LoadedTask(claim, handler, call, claimed_ms, build))
                if claim.row.kind == "job" and claim.row.order_key is not None:
                    writes.append(partial(merge_followers, claim=claim))
        return loaded, writes

    def _defer_unrunnable(self, claim: queue.Claim, error: str, db: AppConnection) -> None:
        is_queued = tasks.record_failure(db.conn, claim.task_id, error, attempts=0)
        # During a rolling deploy another worker may be able to run it. Only a repeat opens an incident.
        if is_queued and claim.row.last_error == error:
            incidents.report_unrunnable(db, claim.task_id, claim.function, error)
        queue.requeue(db, claim, delay_us=DEFER_US)
        self._on_event("handling.deferred", {"row": str(claim.task_id)})

    async def work(self, item: Sequence[LoadedTask]) -> None:
        """Run the tasks of one slot, in as few transactions as possible."""
        if len(item) == 1:
            await self._run_alone(item[0])
            return
        # The other workers count these tasks as one against `concurrency=`, so they must take turns.
        turn = asyncio.Lock() if self.limits.apply_to(item[0].claim) else nullcontext()
        await self._run_together(_split_batches(item), turn)

    async def _run_together(
        self, batches: Sequence[list[LoadedTask]], turn: AbstractAsyncContextManager[object]
    ) -> None:
        """Run batches side by side. The tasks that one of them does not complete then run alone."""

        async def run(batch: list[LoadedTask]) -> None:
            try:
                async with turn:
                    if len(batch) == 1:
                        await self._run_alone(batch[0])
                        return
                    rest = await self._run_batch(batch)
                await self._run_together([[task] for task in rest], turn)
            except Exception as e:  # noqa: BLE001  # the other batches must continue
                report_failure(self._on_event, self.name, e)
                self.abandon(self.claims_of(batch), e)

        async with asyncio.TaskGroup() as group:
            for batch in batches:
                group.create_task(run(batch))

    async def _may_start(self, batch: Sequence[LoadedTask], *, has_slot: bool) -> bool:
        """Put tasks back in the queue if the worker is stopping or their function is paused."""
        if has_slot and not self.is_paused(batch[0].claim.function):
            return True
        await self.release(self.claims_of(batch))
        return False

    async def _run_batch(self, batch: list[LoadedTask]) -> list[LoadedTask]:
        """Run several tasks in one transaction, and return those that it has not completed."""
        marked = list(batch)
        async with self._slots.occupy(batch[0].handler) as has_slot:
            if not await self._may_start(batch, has_slot=has_slot):
                return []
            started_ms, attempt = self.database.monotonic_ms(), self._create_attempt(marked)
            try:
                if not await self._call(attempt, marked):
                    return batch
            except Exception as e:  # noqa: BLE001  # each task's own run shows whose failure it is
                self._failures.report_batch(marked, e.cause if isinstance(e, HandlerError) else e)
                with suppress(StorageError):  # above READ COMMITTED, a lock has replaced the leases
                    await super().renew()
                # The function may have changed its items, and used up their derived ids.
                now_ms = self.database.monotonic_ms()
                return [replace(one, call=one.build_call(), claimed_ms=now_ms) for one in batch]
        self._report_ended(marked, "done", started_ms)
        done = {task.row.task_id for task in marked}
        return [task for task in batch if task.row.task_id not in done]

    async def _run_alone(self, task: LoadedTask) -> None:
        """Wait until the concurrency limit allows a task, then run it.

        If the wait was too long, the task goes back to the queue instead.
        """
        async with self._slots.occupy(task.handler) as has_slot:
            if not await self._may_start([task], has_slot=has_slot):
                return
            if task.claim.expired_leases:
                count = partial(queue.count_expired_leases, claims=[task.claim])
                task = replace(task, claim=(await self.database.transact(count))[0])
            started_ms = self.database.monotonic_ms()
            if (started_ms - task.claimed_ms) / 1000 > self._settings.limit_s:
                await self._failures.requeue(task)
                return
            outcome = await self._attempt(task, started_ms)
        self._report_ended([task], outcome, started_ms)

    def _report_ended(self, batch: Sequence[LoadedTask], outcome: str, started_ms: float) -> None:
        seconds = (self.database.monotonic_ms() - started_ms) / 1000
        name, kind = batch[0].handler.name, "job" if batch[0].row.kind == "job" else "handler"
        for _ in batch:
            self._on_event(
                "handling.ended",
                {"handler": name, "kind": kind, "outcome": outcome, "seconds": seconds},
            )

    async def _attempt(self, task: LoadedTask, started_ms: float) -> str:
        """Run a task's handler once, and record the failure if it fails.

        Return a label for metrics, such as ``"done"`` or ``"failed"``.
        """
        if self._failures.keeps_crashing(task):
            return await self._failures.record_crashes(task)
        attempt = self._create_attempt(batch := [task])
        try:
            return "done" if await self._call(attempt, batch) else "done_before"
        except Exception as e:  # noqa: BLE001  # every failure is classified
            return await self._record_failure(task, attempt, e, started_ms)

    def _create_attempt(self, batch: list[LoadedTask]) -> Invocation:
        first, handler = batch[0], batch[0].handler
        # A batch gets its items once they are marked.
        call = (
            first.call
            if handler.limits.batch is None
            else merge_calls(handler, [first.call], [None])
        )
        marking = partial(HandlerTransaction, batch)
        timeout_s = handler.limits.timeout_s or self._settings.limit_s
        return Invocation(handler, call, partial(first.traced, batch), marking, timeout_s)

    async def _call(self, attempt: Invocation, batch: list[LoadedTask]) -> bool:
        self._attempts[attempt] = batch
        try:
            with running_task(attempt.call.cause):
                return await self._caller.run(attempt)
        finally:
            del self._attempts[attempt]

    async def _record_failure(
        self, task: LoadedTask, attempt: Invocation, error: BaseException, started_ms: float
    ) -> str:
        is_timeout = isinstance(error, TimeoutError)
        if isinstance(error, StorageError) and not error.is_outcome_known:
            # The next run either finds the done mark or runs the handler again (crash-8).
            self.abandon([task.claim], error)
            return "unknown"
        if isinstance(error, HandlerError):
            error = error.cause
        elif isinstance(error, RetryTransactionError) or is_retryable(error.__cause__):
            most = _CONFLICTS_MAX if self.database.is_postgres else _OUTAGES_MAX
            if not attempt.has_started or task.claim.claims - task.row.attempts <= most:
                return await self._failures.defer(
                    task, f"The database requested a retry of the transaction: {error}"
                )
        if await self._is_infrastructure(task, attempt, error, is_timeout=is_timeout):
            return await self._failures.record_outage(task, error)
        if is_timeout:
            # PostgreSQL continues the statement of a disconnected attempt, for up to its timeout.
            if self.database.is_postgres and await self.database.read(attempt.is_executing):
                until_ms = self.database.monotonic_ms() + attempt.timeout_s * 1000
                task = replace(task, locked_until_ms=until_ms)
            return await self._failures.record_timeout(task, attempt.timeout_s, started_ms)
        return await self._failures.record_error(task, error, started_ms)

    async def _is_infrastructure(
        self, task: LoadedTask, attempt: Invocation, error: BaseException, *, is_timeout: bool
    ) -> bool:
        """Return whether a failure was caused by an outage of the database, and not by the task."""
        if not attempt.has_started:
            return is_timeout or is_outage(error)
        # A handler can also cause such errors itself, for example by ending its own connection.
        if task.claim.claims - task.row.attempts > _OUTAGES_MAX:
            return False
        if is_timeout:
            server = self.database.server
            await server.wait_for_responses()  # the timeout can end before an outage is detected
            return server.has_failed_within(time.monotonic() - attempt.due_s + attempt.timeout_s)
        return is_outage(error)

    async def renew(self) -> None:
        """Extend the leases, and disconnect the long handlers whose transaction no longer exists.

        Such a handler may be waiting for a server that is gone, until its own timeout.
        """
        await super().renew()
        before_s = time.monotonic() - self.database.server.timeout_s
        running = {
            batch[0].row.task_id: one.deadline
            for one, batch in self._attempts.items()
            if one.deadline is not None and one.deadline.created_at_s < before_s
        }
        if running and self.database.is_postgres:
            for id in await self.database.read(lambda db: tasks.find_unlocked(db.conn, running)):
                running[id].disconnect()
