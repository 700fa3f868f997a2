"""Runs the transaction of a job, an event handler or a ``done`` function.

``AtomicCaller.run`` is step 3 of ``TaskRunner.run_task`` in runner.py. Each transaction has four steps:

1. ``Invocation.begin`` marks the task as finished (call_transactions.py). Nobody else sees that before the commit.
2. ``_call_function`` calls the application's function in the same transaction.
3. ``_finish_transaction`` writes the rest of Landed's bookkeeping.
4. The transaction commits. ``call_in_session`` (runtime/transactions/sessions.py) does that for a function with a
   session, and ``Database`` for any other.

So the function's changes, the tasks that it enqueues and its completion commit atomically.
``AtomicCaller._call_in_transaction`` takes these steps for a ``def``, and ``run_async_function`` for an
``async def``. A failure is raised to the runner. A function with ``atomic=False`` has no such transaction,
and is run by non_atomic_caller.py.

A projection also runs through ``AtomicCaller``, with its own ``CallTransaction`` (aggregates/projector.py).
"""

from __future__ import annotations

import asyncio
import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from sqlalchemy import Connection, text
from sqlalchemy.exc import DBAPIError, SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only, greenlet_spawn

from landed.base.blocking import discard_outcome
from landed.base.errors import StorageError
from landed.base.instrumentation import EventCallback, SpanUpdater
from landed.base.task_errors import RetryTransactionError
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.connections.deadlines import Deadline, current_deadline
from landed.db.connections.failures import as_retry, failure_of, is_outage, is_postgres
from landed.db.connections.pools import in_greenlet
from landed.db.connections.statement_hooks import checking
from landed.jobs.execution.call_transactions import CallTransaction
from landed.jobs.execution.loaded_task import TaskCall
from landed.jobs.execution.slot_threads import SlotThreads, ThreadCall
from landed.jobs.execution.slots import Turn
from landed.jobs.execution.spare_connections import SpareConnections
from landed.runtime.functions.attempt_scope import FunctionError
from landed.runtime.functions.registry import Registration
from landed.runtime.functions.sent_mail import SentMail
from landed.runtime.functions.thread_resources import ThreadResources
from landed.runtime.transactions.causes import Tx
from landed.runtime.transactions.sessions import AsyncFunction, OuterTransaction

# --- Running a transaction. A ``def`` runs on a slot's thread, which is abandoned at its timeout

_GRACE_S: Final = 1.0
"""Lets PostgreSQL's own timeouts fire first, since their errors are more specific."""
_PROBE_LEAD_S: Final = 2.0
"""How long before a call's timeout ``Invocation.probe`` is queried."""


class AtomicCaller:
    """Runs a task's function, and marks the task as done in the same transaction."""

    def __init__(
        self,
        database: Database,
        threads: SlotThreads,
        *,
        on_event: EventCallback,
        spares: SpareConnections | None = None,
    ) -> None:
        self._database = database
        self._on_event = on_event
        self._spares = spares
        self._threads = threads

    async def run(self, invocation: Invocation, turn: Turn | None = None) -> bool:
        """Run a task's function, and commit its changes together with the task's completion.

        With a ``turn``, a ``def`` first waits for its slot, unless it has one. Return ``False`` if the task
        has finished before, its lease is lost, or it gets no slot.

        Raises:
            TimeoutError: The function exceeded its timeout. Its changes are rolled back.
            FunctionError: The function raised. Its changes are rolled back.
            RetryTransactionError: The database asked for the transaction to be retried.
            StorageError: The database failed. If it failed during the commit, the changes
                may or may not be stored.
        """
        is_async = isinstance(invocation.registration.function, AsyncFunction)
        try:
            async with self._database.write_lock:
                if is_async:
                    name = invocation.registration.name
                    has_run = await invocation.resources.run(name, self._run_on_loop(invocation))
                else:
                    has_run = await self._run_on_thread(invocation, turn)
        except Exception as e:
            # If a function passes its timeout between two statements, the server disconnects it.
            # That error looks like an outage, but is a timeout.
            is_overdue = invocation.has_started and time.monotonic() > invocation.due_s
            is_outcome_known = getattr(e, "is_outcome_known", True)
            if is_overdue and is_outage(e) and is_outcome_known:
                raise TimeoutError from e
            raise
        self._on_event("crash_point", {"point": "after_handler_commit"})
        return has_run

    async def _run_on_loop(self, invocation: Invocation) -> bool:
        loop = asyncio.get_running_loop()
        timer = loop.call_later(invocation.probe_after_s, self._start_probe, invocation)
        try:
            with invocation.around():
                return await run_async_function(
                    invocation, self._database, on_event=self._on_event, spares=self._spares
                )
        finally:
            timer.cancel()

    async def _run_on_thread(self, invocation: Invocation, turn: Turn | None) -> bool:
        cancellation = _Cancellation()

        def transact() -> bool:
            work = partial(self._call_in_transaction, invocation, cancellation)
            with invocation.around():
                return self._database.run_function(work)

        isolated = partial(invocation.resources.call, invocation.registration.name, transact)
        if self._database.is_shared_connection:  # the connection belongs to the test's thread
            return isolated()
        name = f"handler {invocation.registration.name}"
        call = ThreadCall(isolated, name=name, tenant=invocation.call.cause.tenant)
        if turn is None:
            self._threads.start(call)
        else:
            turn.slots.submit(turn, call)
        ends_by_age = partial(call.ends_by_age, get_restart_s=lambda: invocation.began_s)
        try:
            if await ends_by_age(invocation.probe_after_s):
                return call.result.result()
            self._start_probe(invocation)
            if await ends_by_age(invocation.timeout_s + _GRACE_S):
                return call.result.result()
        except asyncio.CancelledError:
            await cancellation.abandon(call)
            raise
        invocation.overdue_thread = call.result
        # If a hook hangs before `begin`, `due_s` is still infinite, so it is set here.
        invocation.due_s = min(invocation.due_s, time.monotonic())
        await cancellation.abandon(call)
        raise TimeoutError

    def _call_in_transaction(
        self, invocation: Invocation, cancellation: _Cancellation, db: AppConnection
    ) -> bool:
        """Mark the task as finished, call its ``def``, and complete the bookkeeping before the commit."""

        def finish() -> None:
            if (deadline := current_deadline()) is not None:
                deadline.restart()
            _finish_transaction(invocation, transaction, self._on_event, set_committing)

        def set_committing(is_committing: bool) -> None:
            invocation.is_committing = is_committing
            if is_committing:  # the server would still commit, and the listeners would not run
                cancellable.close()
            else:
                cancellable.enter_context(cancellation.covering(db.conn))

        with ExitStack() as cancellable:
            set_committing(False)
            transaction, must_call = invocation.begin(db)
            try:
                if must_call:
                    call = invocation.call
                    tx = Tx(db, cause=call.cause, event=call.event, finish=finish)
                    invocation.tx = tx
                    # With a session, this is `SyncFunction.__call__`, which calls `finish` and commits.
                    _call_function(invocation, partial(invocation.registration.function, tx))
            except DBAPIError as e:
                if not invocation.is_committing:
                    raise
                failure = failure_of(e, is_committing=True, deadline=current_deadline())
                raise (as_retry(e) or failure) from e
            if not invocation.is_committing:  # there was no session to commit
                finish()
        return must_call

    def _start_probe(self, invocation: Invocation) -> None:
        has_own_connection = self._database.is_postgres and not self._database.is_shared_connection
        if invocation.deadline is not None and has_own_connection:
            invocation.probe = asyncio.ensure_future(
                self._database.read(invocation.is_connection_silent)
            )
            invocation.probe.add_done_callback(discard_outcome)


def _call_function(invocation: Invocation, function: Callable[[Any], object]) -> None:
    """Call the application's function, and wrap its exceptions in ``FunctionError``."""
    try:
        with invocation.traced() as update_span:
            function(invocation.call.argument)
            update_span(outcome="returned")
    except RetryTransactionError, SQLAlchemyError:
        raise  # the caller decides which of these to retry
    except BaseException as e:  # even SystemExit must not end the worker
        # Only an async function runs in a greenlet, and its cancellation must reach asyncio unwrapped.
        # On a thread, every exception is the function's own.
        is_stopped = in_greenlet() and not isinstance(e, Exception | SystemExit)
        if is_stopped or invocation.is_committing:
            raise
        raise FunctionError(e) from e


def _finish_transaction(
    invocation: Invocation,
    transaction: CallTransaction,
    on_event: EventCallback,
    set_committing: Callable[[bool], None],
) -> None:
    """Complete the bookkeeping, which may include the server's commit."""
    if not (can_commit := transaction.can_commit()):
        transaction.finish()
    set_committing(True)
    if invocation.has_started:
        on_event("crash_point", {"point": "before_handler_commit"})
    if can_commit and not transaction.try_commit():
        set_committing(False)
        transaction.finish()
        set_committing(True)


class _Cancellation:
    """A handle with which the event loop aborts a transaction, since it cannot stop the thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._abort: Callable[[], None] | None = None
        self._is_cancelled = False

    @contextmanager
    def covering(self, conn: Connection) -> Iterator[None]:
        """Make a connection's transaction cancellable within the block.

        After ``abandon`` is called, every further statement on the connection fails.
        """
        with self._lock:
            self._raise_if_cancelled()
            if not is_postgres(conn.dialect):
                driver: Any = conn.connection.driver_connection
                # A connection from the application's own creator or factory can only be interrupted.
                self._abort = getattr(driver, "cancel", driver.interrupt)
            elif (deadline := current_deadline()) is not None:
                self._abort = deadline.disconnect
        try:
            with checking(conn, self._raise_if_cancelled):
                yield
        finally:
            with self._lock:
                self._abort = None

    async def abandon(self, call: ThreadCall) -> None:
        """End a running function's transaction, which prevents its commit and frees its locks."""
        call.is_abandoned = True
        call.result.add_done_callback(discard_outcome)
        await asyncio.to_thread(self._cancel)

    def _cancel(self) -> None:
        with self._lock:
            self._is_cancelled = True
            if self._abort is not None:
                self._abort()

    def _raise_if_cancelled(self, *_statement: object) -> None:
        if self._is_cancelled:
            raise TimeoutError(
                "The handler exceeded its timeout or its worker has stopped, so its changes are rolled back."
            )


# --- Async functions
#
# They run on the application's event loop and in its own sessions, because pooled async connections belong to
# the loop that opened them. The completion mark is written through the same connection.


async def run_async_function(
    invocation: Invocation,
    database: Database,
    *,
    on_event: EventCallback,
    spares: SpareConnections | None,
) -> bool:
    """Run an async function in a new session, and mark its task as done in the same transaction.

    Return ``False`` if the task has finished before or its lease is lost. For errors, see
    ``AtomicCaller.run``.
    """
    function: Any = invocation.registration.function
    session: AsyncSession = function.sessions()
    outer: OuterTransaction | None = None
    loop = asyncio.get_running_loop()

    # One greenlet for the transaction and one for its end, because starting a greenlet is slow.
    def transact(sync_session: Session) -> bool:
        def finish() -> None:
            timeout.reschedule(loop.time() + deadline.seconds + _GRACE_S)
            deadline.restart()
            set_committing = partial(setattr, invocation, "is_committing")
            _finish_transaction(invocation, transaction, on_event, set_committing)

        nonlocal outer
        if spares is not None:
            spares.refill_pool()
        outer = OuterTransaction(sync_session)
        if timeout.expired():  # the wait for a pool can swallow a cancellation
            raise TimeoutError
        db = database.context.on(outer.conn)
        transaction, must_call = invocation.begin(db)
        timeout.reschedule(loop.time() + invocation.timeout_s)
        if must_call:
            call = invocation.call
            tx = Tx(db, cause=call.cause, event=call.event, session=sync_session, finish=finish)
            invocation.tx = tx
            _call_function(invocation, partial(function, session, tx))
        else:
            finish()
            outer.commit()
        return must_call

    with Deadline(function.sessions.kw["bind"].sync_engine.engine) as deadline:
        try:
            # Until `transact` reschedules it, this limits connecting, which has no deadline.
            async with asyncio.timeout(deadline.seconds + _GRACE_S) as timeout:
                return await session.run_sync(transact)
        except DBAPIError as e:
            failure = failure_of(e, is_committing=invocation.is_committing, deadline=deadline)
            raise (as_retry(e) or failure) from e
        except OSError as e:  # asyncpg does not wrap a socket's errors
            if (
                invocation.has_started
                and not invocation.is_committing
                and isinstance(e, TimeoutError)
            ):
                raise
            raise StorageError(
                f"the database failed: {e!r}", is_outcome_known=not invocation.is_committing
            ) from e
        finally:
            # Shielded from the worker's shutdown, so that the connection returns to the application's pool.
            await asyncio.shield(loop.create_task(greenlet_spawn(_close, session, outer, spares)))


def _close(
    session: AsyncSession, outer: OuterTransaction | None, spares: SpareConnections | None
) -> None:
    try:
        # `AsyncSession.close` would start another greenlet, so it is called only if overridden.
        if type(session).close is AsyncSession.close:
            session.sync_session.close()
        else:
            await_only(session.close())
    finally:
        if outer is not None:
            _return_connection(outer, spares)


def _return_connection(outer: OuterTransaction, spares: SpareConnections | None) -> None:
    try:
        if spares is not None and outer.owns_connection:
            spares.make_room_for(outer.conn)
    finally:
        outer.end()


# --- One call

# A function's transaction is found by its age, because a pooler hides the id of its process.
# Another transaction that began within two seconds can match too.
_OWN_STATEMENT: Final = """
SELECT 1 FROM pg_catalog.pg_stat_activity
WHERE datname = pg_catalog.current_database() AND backend_xid IS NOT NULL AND state = 'active'
  AND abs(extract(epoch FROM pg_catalog.clock_timestamp() - xact_start) - CAST(:age_s AS float8)) < 2
"""
_EXECUTING: Final = text(f"{_OWN_STATEMENT} AND wait_event_type IS DISTINCT FROM 'Client'")
_SILENT: Final = text(
    f"{_OWN_STATEMENT} AND wait_event = 'ClientRead' AND query NOT ILIKE 'COPY %'"
    " AND state_change < pg_catalog.clock_timestamp() - interval '1 s'"
)


@dataclass(slots=True, eq=False)
class Invocation:
    """One call of an application's function, with the bookkeeping that commits with it."""

    registration: Registration
    call: TaskCall
    traced: Callable[[], AbstractContextManager[SpanUpdater]]
    create_transaction: Callable[[AppConnection], CallTransaction]
    timeout_s: float
    """The function's time limit, which starts with each of its transactions."""
    resources: ThreadResources
    around: Callable[[], AbstractContextManager[object]] = nullcontext
    """Runs the application's hooks, in the function's thread or task and outside its transaction."""
    mail: SentMail | None = None
    """The mails that the function has sent, unless its ``retries=`` allows repeating them."""
    has_started: bool = False
    began_s: float = -math.inf
    """The monotonic time at which the latest transaction began. A ``def`` gets a new one after a conflict."""
    due_s: float = math.inf
    """The monotonic time at which the timeout ends."""
    deadline: Deadline | None = None
    """The deadline of the function's connection, once the function has started."""
    tx: Tx | None = None
    """The function's transaction, once the function has started."""
    was_called: bool = False
    """Whether any transaction has started the function. ``has_started`` is about the latest one."""
    is_committing: bool = False
    """Whether only the commit remains, so that a failure may have an unknown outcome."""
    probe: asyncio.Future[bool] | None = None
    """Whether the call's connection had gone silent shortly before its timeout.

    If so, ``diagnose`` reports an outage and not a timeout. This is queried early, because the timeout may
    end the server's session, which is the only evidence.
    """
    overdue_thread: asyncio.Future[Any] | None = None
    """The result of the function's thread, if the thread has outlasted the timeout."""
    native_id: int | None = None
    """The operating system's id of the function's thread, once it is known."""

    def begin(self, db: AppConnection) -> tuple[CallTransaction, bool]:
        """Begin the bookkeeping, and return it and whether the function is called next."""
        self.native_id = threading.get_native_id()
        is_repeated = self.has_started
        if is_repeated and self.mail is not None and self.mail.is_delivered():
            raise FunctionError(
                RetryTransactionError("The transaction conflicted with another one.")
            )
        self.is_committing = False
        transaction = self.create_transaction(db)
        self.began_s = time.monotonic()
        self.due_s = self.began_s + self.timeout_s
        self.has_started = transaction.begin(self.timeout_s)
        if self.has_started:
            self.was_called = True
            self.call = transaction.prepare_call(self.call, is_repeated=is_repeated)
            if (deadline := current_deadline()) is not None:
                deadline.extend(self.timeout_s)
                self.deadline = deadline
        return transaction, self.has_started

    def start(self) -> None:
        """Record that a function without a transaction is called now."""
        self.has_started = True
        self.due_s = time.monotonic() + self.timeout_s

    def may_have_committed(self, error: BaseException) -> bool:
        """Return whether Landed's own commit may have succeeded, although the attempt has raised."""
        if self.tx is not None and self.tx.is_committed:
            return True
        is_rejected = isinstance(error, StorageError) and error.is_outcome_known
        return self.is_committing and not (is_rejected or isinstance(error, RetryTransactionError))

    def is_executing(self, db: AppConnection) -> bool:
        """Return whether PostgreSQL is executing a statement of the call, not awaiting its client."""
        return db.conn.execute(_EXECUTING, {"age_s": self.age_s}).first() is not None

    def is_connection_silent(self, db: AppConnection) -> bool:
        """Return whether the call's connection went silent while the server read a statement."""
        return db.conn.execute(_SILENT, {"age_s": self.age_s}).first() is not None

    @property
    def probe_after_s(self) -> float:
        """The seconds after which ``probe`` is queried."""
        return self.timeout_s - min(_PROBE_LEAD_S, self.timeout_s / 2)

    @property
    def age_s(self) -> float:
        """The seconds since the call's transaction began."""
        return time.monotonic() - self.due_s + self.timeout_s
