"""Keeps a function with ``atomic=False`` from being started again while it runs.

Such a function has no transaction that could lock its task, and its worker cannot renew a lease while
it blocks the event loop or holds the GIL. So the worker stores the id of a *run lock* in the task's row
before the call. No worker claims such a row, and nothing cancels or reschedules it.

On PostgreSQL, the run lock is an advisory lock, which lasts for as long as the worker's connection. On
SQLite, a thread renews the leases instead. ``Takeover`` frees the tasks of a worker that has lost both
its lock and its leases.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Final

from sqlalchemy import ColumnElement, Row, exists, func, select, text, update

from landed._internal.errors import StorageError
from landed.db.connection import AppConnection, is_postgres
from landed.db.database import Database, restart_as_read_committed
from landed.db.deadlines import current_deadline, ending_with_process
from landed.db.pools import create_waiter
from landed.db.statements import StatementParts
from landed.db.tables import tasks
from landed.worker.dispatch.dispatcher import LEASE_S, ConditionalLoop
from landed.worker.dispatch.stalls import excluding_from_round
from landed.worker.store import incidents

_LOCK_IDS: Final = 1 << 62
_LEASE_US: Final = int(LEASE_S * 1_000_000)
_REFRESH_S: Final = LEASE_S / 3
_RECONNECT_S: Final = 0.5
_CONFIRM_S: Final = LEASE_S / 2
"""The time that a live worker gets to take its lock again, or to renew its lease."""
_KEEPALIVES: Final = {
    "tcp_keepalives_idle": 30,
    "tcp_keepalives_interval": 10,
    "tcp_keepalives_count": 3,
    "tcp_user_timeout": 60_000,
}
"""With these, PostgreSQL notices within a minute that a directly connected host has vanished."""


class RunLock:
    """A worker's proof that it is alive, which lasts until its last user has left. Thread-safe.

    The running functions of a worker share one. With a connection for each, long tasks would fill a
    pooler, and leave nothing for their own queries.

    Args:
        database: The worker's database.
        silence_max_s: How long PostgreSQL keeps the lock for a worker that sends nothing.
        on_failure: Receives each exception after which it keeps trying.
    """

    def __init__(
        self, database: Database, silence_max_s: float, on_failure: Callable[[Exception], None]
    ) -> None:
        self.id = database.context.new_id().int % _LOCK_IDS
        self._database = database.for_functions()
        self._silence_max_s = max(silence_max_s, LEASE_S)
        self._on_failure = on_failure
        self._mutex = threading.Lock()
        self._users = 1  # its creator
        self._acquired: Future[None] = Future()
        self._acquired.set_running_or_notify_cancel()  # so that no waiter can cancel it for all
        self._released: Future[None] = Future()
        if database.is_shared_connection or not database.is_postgres:
            self._acquired.set_result(None)
        if not database.is_shared_connection:
            keep_alive = self._keep_lock if database.is_postgres else self._renew_periodically
            threading.Thread(target=keep_alive, name="landed run lock", daemon=True).start()

    def join(self) -> bool:
        """Add a user, who must call ``leave``. Return ``False`` if the lock has already ended."""
        with self._mutex:
            if self._users == 0:
                return False
            self._users += 1
            return True

    def leave(self) -> None:
        """Remove a user, and release the lock if that was the last."""
        with self._mutex:
            self._users -= 1
            if self._users == 0:
                self._released.set_result(None)

    async def wait_until_acquired(self) -> None:
        """Wait for the lock, or raise ``StorageError`` if the database fails first."""
        await asyncio.wrap_future(self._acquired)

    async def detect_loss(self) -> None:
        """Record a failure of the database if it has lost this lock, before the next ping would notice."""
        database = self._database
        if database.is_postgres and not database.is_shared_connection:
            is_free = select(func.pg_try_advisory_xact_lock(self.id))
            with suppress(StorageError):  # `read` has recorded it
                if await database.read(lambda db: db.conn.scalar(is_free)):
                    database.server.record_failure()

    def _keep_lock(self) -> None:
        """Hold the advisory lock, and take it again whenever its connection is lost."""
        is_released_within = create_waiter(self._released)
        while True:
            try:
                self._database.transact_sync(self._hold_lock)
            except Exception as e:  # noqa: BLE001  # the functions continue, so this must too
                if not self._acquired.done():
                    self._acquired.set_exception(e)
                    return
                self._on_failure(e)
            if is_released_within(_RECONNECT_S):
                return

    def _hold_lock(self, db: AppConnection) -> None:
        """Hold the lock in a transaction, because a pooler keeps nothing else on one connection.

        That transaction has no id, no snapshot and no table lock, so it does not hold back VACUUM.
        """
        execute = db.conn.exec_driver_sql
        # Above READ COMMITTED, the first query's snapshot would stay until the end.
        restart_as_read_committed(db.conn)
        settings = ", ".join(
            f"pg_catalog.set_config('{name}', '{value}', true)"
            for name, value in _KEEPALIVES.items()
        )
        # Shared, because the server may still hold it for a connection that was cut off.
        db.conn.execute(select(func.pg_advisory_xact_lock_shared(self.id), text(settings)))
        # Unlike a SELECT, this leaves no snapshot behind. It also restarts the timeout.
        silence_ms = round(self._silence_max_s * 1000)
        ping = f"SET LOCAL idle_in_transaction_session_timeout = {silence_ms}"
        execute(ping)
        if (deadline := current_deadline()) is not None:
            deadline.extend(self._silence_max_s)  # a function may hold the GIL for that long
        with ending_with_process(db.conn):  # a function may use a process pool
            if not self._acquired.done():
                self._acquired.set_result(None)
            is_released_within = create_waiter(self._released)
            while not is_released_within(_REFRESH_S):
                execute(ping)

    def _renew_periodically(self) -> None:
        def renew(db: AppConnection) -> None:
            own_tasks = update(tasks).where(tasks.c.run_lock == self.id)
            db.conn.execute(own_tasks.values(lease_until=db.now + _LEASE_US))

        is_released_within = create_waiter(self._released)
        while not is_released_within(_REFRESH_S):
            try:
                self._database.transact_sync(renew)
            except Exception as e:  # noqa: BLE001  # the next renewal follows
                self._on_failure(e)


class Takeover(ConditionalLoop):
    """The worker loop that frees the started tasks of dead workers, so that they can be claimed again.

    After an outage, live workers have no lock and no lease either. So it checks twice, with a pause between.
    """

    name = "takeover"

    def __init__(self, database: Database) -> None:
        self._database = database

    def condition(self, parts: StatementParts) -> ColumnElement[bool]:
        """Return a SQL condition that is true if a started task's lease was not renewed in time."""
        return exists().where(_has_missed_renewal(parts.now))

    async def run_once(self) -> int:
        """Free the tasks whose worker shows no sign of life, and return their number."""
        database = self._database
        if self._is_after_outage() or not await database.read(_find_silent_tasks):
            return 0
        # On SQLite, this waits for a long transaction, which has also delayed the renewals.
        suspects = await database.transact(_find_silent_tasks)
        with excluding_from_round():
            await asyncio.sleep(_CONFIRM_S)
        if self._is_after_outage():
            return 0
        return await database.transact(
            lambda db: _free_tasks(db, suspects & _find_silent_tasks(db))
        )

    def _is_after_outage(self) -> bool:
        """Return whether another worker may still be waiting for a connection that went silent."""
        server = self._database.server
        return server.has_failed_within(1.25 * server.timeout_s)


def _has_missed_renewal(now_us: ColumnElement[int]) -> ColumnElement[bool]:
    expires_soon = tasks.c.lease_until < now_us + int(_CONFIRM_S * 1_000_000)
    # Without statistics, PostgreSQL assumes that IS NOT NULL matches most rows, and scans the backlog.
    return tasks.c.run_lock.between(0, _LOCK_IDS) & expires_soon


def _find_silent_tasks(db: AppConnection) -> set[Row[Any]]:
    """Return the started tasks whose worker has missed a renewal and does not hold its lock."""
    query = select(*tasks.c["task_id", "lease_until"]).where(_has_missed_renewal(db.now))
    if is_postgres(db.conn.dialect):
        query = query.where(func.pg_try_advisory_xact_lock(tasks.c.run_lock))
    return set(db.conn.execute(query))


def _free_tasks(db: AppConnection, silent_tasks: set[Row[Any]]) -> int:
    """Remove the run lock from tasks. Their expired lease remains, so the next claim counts a crash."""
    query = select(tasks.c.task_id).where(
        tasks.c.task_id.in_([row.task_id for row in silent_tasks]), _has_missed_renewal(db.now)
    )
    ids = db.conn.scalars(query.with_for_update(skip_locked=True)).all()
    db.conn.execute(update(tasks).where(tasks.c.task_id.in_(ids)).values(run_lock=None))
    incidents.close_subjects(db, ids, only=incidents.OVERDUE, note="its worker has stopped")
    return len(ids)
