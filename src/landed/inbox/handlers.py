"""Execution of event handlers, jobs and ``done`` functions, and scheduling of cron jobs.

A handler's changes, the effects that it enqueues and its completion mark commit atomically (rule
H21). tasks.py loads the tasks and records their failures.
"""

from __future__ import annotations

import asyncio
import functools
import logging
import random
import threading
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import islice, takewhile
from typing import Any, Final

from sqlalchemy import Connection, delete, event, false, text
from sqlalchemy.exc import DBAPIError, SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only

from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed._internal.process import on_thread
from landed._internal.task_errors import RetryTransactionError
from landed.db import migrations
from landed.db.connection import (
    AppConnection,
    AppContext,
    as_retry,
    failure_of,
    is_postgres,
    is_retryable,
)
from landed.db.database import WorkerDatabase
from landed.db.sessions import CommitGuard
from landed.db.tables import queue as queue_rows
from landed.inbox.receipts import HANDLE_QUEUE
from landed.inbox.tasks import FailedJobs, HandlingSettings, Job, load
from landed.worker import incidents, queue, tasks
from landed.worker.jobs import enqueue_tick
from landed.worker.loops import Leases, QueueRunner, WorkerRun
from landed.worker.queue import Destinations
from landed.worker.registry import CronSchedule, Handler, Registry
from landed.worker.transactions import (
    AsyncHandler,
    Cause,
    OuterTransaction,
    Tx,
    attach_tx,
    commit_session,
    in_managed_transaction,
)

# --- Concurrency limits within one worker process


@dataclass(eq=False)
class SlotPool:
    """The slots of one function with ``concurrency=``, or those that all other functions share."""

    capacity: int
    """Claims held at most, including those that wait for ``running``."""
    running: asyncio.Semaphore
    refill_at: int = 1
    """Nothing is claimed until this many slots are free, so that claims come in batches."""
    held: int = 0
    destinations: list[str] = field(default_factory=list)

    @property
    def room(self) -> int:
        """The number of claims that may be added now."""
        free = self.capacity - self.held
        return free if free >= self.refill_at else 0


class Slots:
    """All slot pools of a worker. A function at its limit does not delay other functions."""

    def __init__(self, registry: Registry, settings: HandlingSettings, *, is_serial: bool) -> None:
        """Create the pools. Set ``is_serial`` if the database has a single writer."""
        writer = asyncio.Semaphore(1) if is_serial else None
        self._shared = SlotPool(
            settings.batch,
            writer or asyncio.Semaphore(settings.concurrency),
            refill_at=max(1, settings.batch // 2),
        )
        # By the identity of the Limits: a function has one Handler for each event type, and they share it.
        self._own: dict[int, SlotPool] = {}
        for handler in registry.all_handlers():
            concurrency = handler.limits.concurrency
            pool = self._shared
            if concurrency is not None:
                pool = self._own.setdefault(
                    id(handler.limits),
                    SlotPool(concurrency, writer or asyncio.Semaphore(concurrency)),
                )
            pool.destinations += handler.destinations
        self._pools = [self._shared, *self._own.values()]
        self.capacity = sum(pool.capacity for pool in self._pools)

    def pool_of(self, handler: Handler) -> SlotPool:
        """Return the pool that limits a handler."""
        return self._own.get(id(handler.limits), self._shared)

    def room(self) -> int:
        """Return the largest number of claims that one pool can take."""
        return max(pool.room for pool in self._pools)

    @property
    def is_throttling(self) -> bool:
        """Whether a claim skips due work because some function has no room."""
        return not all(pool.room for pool in self._pools)

    def claimable(self) -> Destinations:
        """Return the functions that have a free slot.

        Tasks of other releases are never claimed (rule H52).
        """
        names = tuple(name for pool in self._pools if pool.room for name in pool.destinations)
        return Destinations(names)


# --- Landed's statements in a handler's transaction

_READ_SETTINGS: Final = (
    "SELECT pg_catalog.current_setting('role'), pg_catalog.current_setting('search_path'),"
    " pg_catalog.set_config('synchronous_commit', CASE"
    " WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN 'on'"
    " ELSE pg_catalog.current_setting('synchronous_commit') END, true)"
)
_READ: Final = text(_READ_SETTINGS)
_READ_AND_SET_TIMEOUTS: Final = text(
    f"{_READ_SETTINGS}, pg_catalog.set_config('statement_timeout', :ms, true),"
    " pg_catalog.set_config('idle_in_transaction_session_timeout', :ms, true)"
)
_WRITE: Final = text(
    "SELECT pg_catalog.set_config('role', :role, :is_local),"
    " pg_catalog.set_config('search_path', :search_path, :is_local)"
)


class HandlerTransaction:
    """The bookkeeping that commits together with one handler's changes.

    On PostgreSQL, a handler may change ``role`` and ``search_path``, with or without ``LOCAL``. Its values
    apply until the commit, so deferred triggers see them. They apply neither to Landed's bookkeeping nor to
    the next user of the connection.
    """

    def __init__(self, db: AppConnection, job: Job) -> None:
        self._db = db
        self._job = job
        self._initial: dict[str, str] | None = None

    def begin(self, timeout_s: float) -> bool:
        """Mark the work as done. Return ``False`` if it is no longer due.

        The mark comes first, so that a second worker waits for it instead of running the handler too.
        """
        conn = self._db.conn
        # In a savepoint of a test's transaction, the timeouts would outlast the handler.
        self._initial = self._read_settings(None if conn.in_nested_transaction() else timeout_s)
        if self._job.row.kind == "job":
            return tasks.mark_job_done(self._db, self._job.row)
        return bool(tasks.mark_done(self._db, [self._job.row.outbox_id]))

    def finish(self) -> None:
        """Remove the work from the queue. This fails if the handler left the transaction unusable."""
        conn, job = self._db.conn, self._job
        current = self._read_settings()
        if current != self._initial and self._initial is not None:
            conn.execute(_WRITE, {**self._initial, "is_local": False})
        queue.finish(conn, [job.claim])
        if job.row.last_error is not None:
            incidents.close_subjects(self._db, [job.row.outbox_id])
        if current != self._initial and current is not None:
            conn.execute(_WRITE, {**current, "is_local": True})

    def _read_settings(self, timeout_s: float | None = None) -> dict[str, str] | None:
        """Return the role and the search path. The same statement makes the commit durable."""
        conn = self._db.conn
        if not is_postgres(conn.dialect):
            return None
        if timeout_s is None:
            row = conn.execute(_READ).one()
        else:
            timeout_ms = str(max(1, int(timeout_s * 1000)))
            row = conn.execute(_READ_AND_SET_TIMEOUTS, {"ms": timeout_ms}).one()
        return {"role": row[0], "search_path": row[1]}


# --- Async handlers
#
# They run on the application's event loop and in its own sessions, because pooled async connections
# belong to the loop that opened them. The completion mark is written through the same connection.


class HandlerError(Exception):
    """A wrapper for any exception that an application's handler raised."""

    def __init__(self, cause: BaseException) -> None:
        super().__init__(f"{type(cause).__name__}: {cause}")
        self.cause = cause


async def run_in_session(
    job: Job,
    app_context: AppContext,
    *,
    timeout_s: float,
    note: EventCallback,
) -> bool:
    """Run one async handler and commit. The result and the errors are those of ``HandlerRunner.run``."""
    handler: Any = job.handler.function
    session: AsyncSession = handler.sessions()
    is_committing = False
    under: OuterTransaction | None = None

    def begin(sync: Session) -> tuple[OuterTransaction, HandlerTransaction, bool]:
        nonlocal under
        under = OuterTransaction(sync)
        db = app_context.on(under.conn)
        transaction = HandlerTransaction(db, job)
        is_new = transaction.begin(timeout_s)
        attach_tx(sync, Tx(db, cause=job.cause, event=job.event, session=sync))
        return under, transaction, is_new

    try:
        async with asyncio.timeout(timeout_s):
            begun, transaction, is_new = await session.run_sync(begin)
            if is_new:
                with job.traced() as update_span:
                    await _call(handler, begun.conn, session, job.argument)
                    update_span(outcome="returned")
        await session.run_sync(lambda _: transaction.finish())
        if is_new:
            note("crash_point", {"point": "crash-7"})
        is_committing = True
        await session.run_sync(lambda _: begun.commit())
    except DBAPIError as e:
        raise (as_retry(e) or failure_of(e, is_committing=is_committing)) from e
    finally:
        # Shielded from the worker's shutdown, so that the connection always returns to the
        # application's pool.
        await asyncio.shield(asyncio.ensure_future(_close(session, lambda: under)))
    return is_new


async def run_discarded(
    sessions: async_sessionmaker[AsyncSession],
    work: Callable[[Connection, Callable[[Any, Tx, Any], None]], None],
) -> None:
    """Run synchronous ``work`` in a transaction of the application's async sessions, and roll it back.

    ``work`` gets the connection, and a function ``(handler, tx, argument)`` that runs an async handler on it.
    """
    session = sessions()
    under: OuterTransaction | None = None

    def start(sync: Session) -> None:
        nonlocal under
        under = OuterTransaction(sync)
        conn = under.conn
        # Python's SQLite driver begins a transaction at the first write. An earlier savepoint would commit.
        conn.execute(delete(queue_rows).where(false()))

        def call(handler: AsyncHandler, tx: Tx, argument: Any) -> None:
            attach_tx(sync, tx)
            try:
                await_only(_call(handler, conn, session, argument))
            except HandlerError as e:
                raise e.cause from None
            finally:
                sync.rollback()
                sync.expunge_all()

        work(conn, call)

    try:
        await session.run_sync(start)
    finally:
        await asyncio.shield(asyncio.ensure_future(_close(session, lambda: under)))


async def _call(
    handler: AsyncHandler, conn: Connection, session: AsyncSession, argument: Any
) -> None:
    try:
        with in_managed_transaction(), CommitGuard(conn):
            await handler.function(session, argument)
            await session.run_sync(commit_session)  # releases its savepoint
    except (SQLAlchemyError, RetryTransactionError, asyncio.CancelledError):
        raise
    except (Exception, SystemExit) as e:
        raise HandlerError(e) from e


async def _close(session: AsyncSession, under: Callable[[], OuterTransaction | None]) -> None:
    found = under()
    if found is not None:
        await session.run_sync(lambda _: found.end())
    await session.close()


# --- The handler runner
#
# A synchronous handler gets its own thread, which is abandoned on timeout.

_GRACE_S: Final = 1.0
"""Extra time that lets PostgreSQL's own timeouts fire first, because their errors are more
specific.
"""


class HandlerRunner:
    """Runs a handler and marks its work as done in the same transaction."""

    def __init__(self, database: WorkerDatabase, *, note: EventCallback) -> None:
        self._database = database
        self._note = note

    async def run(self, job: Job, *, timeout_s: float) -> bool:
        """Run the handler and commit. Return ``False`` if an earlier commit had already done the work.

        Raises:
            TimeoutError: The handler exceeded ``timeout_s``. Its changes are rolled back.
            HandlerError: The handler raised. Its changes are rolled back.
            ConfigurationError: The handler tried to end the transaction and swallowed the error.
            RetryTransactionError: The database asked for the transaction to be retried.
            StorageError: The database failed. If that was during the commit, the outcome is unknown.
        """
        async with self._database.write_lock:
            if isinstance(job.handler.function, AsyncHandler):
                has_run = await run_in_session(
                    job,
                    self._database.context,
                    timeout_s=timeout_s,
                    note=self._note,
                )
            else:
                has_run = await self._run_on_thread(job, timeout_s)
        self._note("crash_point", {"point": "crash-8"})
        return has_run

    async def _run_on_thread(self, job: Job, timeout_s: float) -> bool:
        cancellation = _Cancellation()
        handle = functools.partial(self._handle, job, timeout_s, cancellation)
        if self._database.runs_inline:
            return self._database.transact_blocking(handle)
        work = asyncio.ensure_future(
            on_thread(
                # HandlerTransaction makes the commit durable.
                lambda: self._database.transact_blocking(handle, is_durable=False),
                name=f"handler {job.handler.name}",
            )
        )
        try:
            async with asyncio.timeout(timeout_s + _GRACE_S):
                return await asyncio.shield(work)
        except TimeoutError:
            work.add_done_callback(_discard_outcome)
            await asyncio.to_thread(cancellation.cancel)
            raise

    def _handle(
        self, job: Job, timeout_s: float, cancellation: _Cancellation, conn: Connection
    ) -> bool:
        db = self._database.context.on(conn)
        transaction = HandlerTransaction(db, job)
        with cancellation.covering(conn):
            is_new = transaction.begin(timeout_s)
            if is_new:
                with CommitGuard(conn):
                    _call_running(job, Tx(db, cause=job.cause, event=job.event))
            transaction.finish()
        if is_new:
            self._note("crash_point", {"point": "crash-7"})
        return is_new


class _Cancellation:
    """Lets the event loop stop a handler's transaction. Python cannot stop its thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._sqlite: Any = None
        self._is_cancelled = False

    @contextmanager
    def covering(self, conn: Connection) -> Iterator[None]:
        """Within the block, make the connection's statements fail after ``cancel``."""
        with self._lock:
            self._check()
            if not is_postgres(conn.dialect):
                self._sqlite = conn.connection.driver_connection
        event.listen(conn, "before_cursor_execute", self._check)
        try:
            yield
        finally:
            event.remove(conn, "before_cursor_execute", self._check)
            with self._lock:
                self._sqlite = None

    def cancel(self) -> None:
        """Prevent the commit. On SQLite, also roll back at once, since the handler holds the write lock.

        PostgreSQL's own timeouts end a transaction that is stuck in a statement or idle.
        """
        with self._lock:
            self._is_cancelled = True
            if self._sqlite is not None:
                # A connection from the application's own creator or factory can only be interrupted.
                getattr(self._sqlite, "cancel", self._sqlite.interrupt)()

    def _check(self, *_statement: object) -> None:
        if self._is_cancelled:
            raise TimeoutError("The handler exceeded its timeout, so its changes are rolled back.")


def _call_running(job: Job, tx: Tx) -> None:
    """Call the application's function, and wrap its exceptions in ``HandlerError``."""
    try:
        with job.traced() as update_span:
            job.handler.function(tx, job.argument)
            update_span(outcome="returned")
    except (RetryTransactionError, SQLAlchemyError):
        raise  # transact() decides which of these to retry
    except BaseException as e:  # even SystemExit must not end the worker
        raise HandlerError(e) from e


def _discard_outcome(work: asyncio.Future[Any]) -> None:
    if not work.cancelled():
        work.exception()


# --- The worker loop

_SCAN_PAUSE_FACTOR: Final = 4
"""A filtered claim that finds nothing has scanned the whole backlog. Pause this many times as long."""


class HandlerAgent(QueueRunner[Job]):
    """Claims work from the ``handle`` queue and runs each item in a transaction of its own."""

    def __init__(
        self,
        database: WorkerDatabase,
        registry: Registry,
        *,
        owner: str,
        note: EventCallback = ignore_event,
        rng: random.Random,
        settings: HandlingSettings | None = None,
    ) -> None:
        self._settings = HandlingSettings() if settings is None else settings
        is_sqlite = database.engine.dialect.name == "sqlite"
        self._slots = Slots(registry, self._settings, is_serial=is_sqlite)
        super().__init__("handling", slots=self._slots.capacity, note=note)
        self._database = database
        self._registry = registry
        self._owner = owner
        self._leases = Leases(database, lease_s=self._settings.takeover_s)
        self._runner = HandlerRunner(database, note=note)
        self._failed = FailedJobs(database, settings=self._settings, rng=rng, note=note)
        self._paused_scan: tuple[queue.Destinations, float] | None = None

    def room(self, held: int) -> int:
        """Return how many more tasks may be claimed."""
        del held  # counted per pool
        return self._slots.room()

    async def run(self, worker_run: WorkerRun) -> None:
        """Process tasks until the worker stops, and renew their leases."""
        async with self._leases.kept():
            await super().run(worker_run)

    async def run_once(self) -> int:
        """Process the tasks that are due, and return their number."""
        async with self._leases.kept():
            return await super().run_once()

    async def take(self, limit: int) -> list[Job]:
        """Claim due work of the functions that have a free slot, and load it."""
        claimed_ms = self._database.monotonic_ms()
        only = self._slots.claimable()
        paused = self._paused_scan
        if paused is not None and paused[0] == only and claimed_ms < paused[1]:
            return []

        def claim(db: AppConnection) -> list[Job]:
            claims = queue.claim(
                db,
                queue=HANDLE_QUEUE,
                owner=self._owner,
                limit=limit,
                lease_us=int(self._settings.takeover_s * 1_000_000),
                is_idle=self.is_idle,
                only=only,
            )
            if not claims:
                return []
            loaded = load(db, self._registry, claims, claimed_ms=claimed_ms, note=self._note)
            return self._release_excess(db, loaded)

        jobs = await self._database.transact(claim, is_durable=False)
        if self._slots.is_throttling and not jobs:
            now_ms = self._database.monotonic_ms()
            self._paused_scan = only, now_ms + (now_ms - claimed_ms) * _SCAN_PAUSE_FACTOR
        for job in jobs:
            self._slots.pool_of(job.handler).held += 1
        self._leases.hold([job.claim for job in jobs])
        self.is_alone = any(job.claim.expired_leases for job in jobs)
        return jobs

    def _release_excess(self, db: AppConnection, jobs: list[Job]) -> list[Job]:
        """Return the jobs that fit their pools. The others keep their place in the queue."""
        added: Counter[SlotPool] = Counter()
        accepted, excess = [], []
        for job in jobs:
            pool = self._slots.pool_of(job.handler)
            added[pool] += 1
            if pool.held + added[pool] <= pool.capacity:
                accepted.append(job)
            else:
                excess.append(job.claim)
        queue.release(db.conn, excess)
        return accepted

    async def work(self, job: Job) -> None:
        """Wait for a slot, then run the job. After a long wait, leave it to another worker instead."""
        pool = self._slots.pool_of(job.handler)
        try:
            async with pool.running:
                waited_s = (self._database.monotonic_ms() - job.claimed_ms) / 1000
                if waited_s > self._settings.limit_s:
                    await self._failed.give_back(job)
                else:
                    await self._handle(job)
        finally:
            pool.held -= 1
            self._leases.let_go([job.claim])

    async def _handle(self, job: Job) -> None:
        started_ms = self._database.monotonic_ms()
        outcome = await self._attempt(job)
        seconds = (self._database.monotonic_ms() - started_ms) / 1000
        self._note(
            "handling.ended",
            {"handler": job.handler.name, "outcome": outcome, "seconds": seconds},
        )

    async def _attempt(self, job: Job) -> str:
        """Run the handler and record a failure. Return the outcome, for metrics."""
        if self._failed.keeps_crashing(job):
            return await self._failed.record_crashes(job)
        timeout_s = job.handler.limits.timeout_s or self._settings.limit_s
        try:
            return "done" if await self._runner.run(job, timeout_s=timeout_s) else "done_before"
        except TimeoutError:
            await self._failed.overdue(job, timeout_s)
            return "overdue"
        except HandlerError as e:
            return await self._failed.record_failure(job, e.cause)
        except RetryTransactionError as e:
            return await self._failed.put_off(
                job, f"The database requested a retry of the transaction: {e}"
            )
        except StorageError as e:
            return await self._record_storage_error(job, e)
        except (SQLAlchemyError, ConfigurationError) as e:
            return await self._failed.record_failure(job, e)

    async def _record_storage_error(self, job: Job, error: StorageError) -> str:
        if not error.is_outcome_known:
            # The next run either finds the done mark or runs the handler again (crash-8).
            return "unknown"
        if isinstance(error.__cause__, DBAPIError) and is_retryable(error.__cause__):
            return await self._failed.put_off(job, str(error))
        return await self._failed.record_failure(job, error)


# --- Cron jobs
#
# Every worker enqueues ticks, without leader election. The tick is the job's key, so it is enqueued
# once.

_LOG: Final = logging.getLogger("landed")
_CURSOR: Final = "cron/"
_BATCH: Final = 100
_CURSOR_EVERY: Final = timedelta(minutes=1)
"""Between ticks the cursor advances too, so that a changed expression does not apply to the past."""


@dataclass(frozen=True, slots=True)
class _Position:
    done_until: datetime
    next_check: datetime


class Scheduler:
    """The worker loop for cron jobs.

    The database stores, for each job, the time up to which its ticks are enqueued. A worker reads that
    cursor once and then follows its own position. During a rolling deploy, a worker with the old expression
    therefore cannot move one with the new expression past a tick.
    """

    name = "cron"
    ignores_wakeups = True

    def __init__(self, database: WorkerDatabase, registry: Registry) -> None:
        self._database = database
        self._registry = registry
        self._positions: dict[str, _Position] = {}
        self.now: Callable[[], datetime] = lambda: datetime.fromtimestamp(
            database.context.wall_us() / 1_000_000, UTC
        )
        """The host's clock. The test harness replaces it."""

    async def run_once(self) -> int:
        """Enqueue the ticks that are due, and return their number."""
        count = 0
        for name, cron in self._registry.schedules.items():
            now, position = self.now(), self._positions.get(name)
            if position is None or not position.done_until <= now < position.next_check:
                advance = partial(self._advance, name, cron, position, now)
                self._positions[name], enqueued = await self._database.transact(advance)
                count += enqueued
        return count

    def _advance(
        self,
        name: str,
        schedule: CronSchedule,
        position: _Position | None,
        now: datetime,
        db: AppConnection,
    ) -> tuple[_Position, int]:
        if position is None:
            stored = migrations.write_if_absent(db.conn, _CURSOR + name, now.isoformat())
            start = datetime.fromisoformat(stored)
        else:
            start = position.done_until
        # A start in the future, from a clock that was wrong, yields nothing and is overwritten.
        due = takewhile(lambda tick: tick <= now, schedule.ticks_after(start))
        if schedule.catch_up:
            ticks = list(islice(due, _BATCH))
        else:
            ticks = list(deque(due, maxlen=2))
            if len(ticks) > 1:
                _LOG.warning(
                    "Job %s missed several ticks since %s. Only the latest runs; "
                    "set catch_up=True to run them all.",
                    name,
                    start.isoformat(timespec="seconds"),
                )
                del ticks[0]
        until = ticks[-1] if len(ticks) == _BATCH else now
        # The cursor's row lock comes first, so that workers cannot deadlock on the ticks.
        migrations.write(db.conn, _CURSOR + name, until.isoformat())
        tx = Tx(db, cause=Cause(kind="cron", id=name))
        for tick in ticks:
            enqueue_tick(tx, name, tick)
        next_check = min([until + _CURSOR_EVERY, *islice(schedule.ticks_after(until), 1)])
        return _Position(until, next_check), len(ticks)
