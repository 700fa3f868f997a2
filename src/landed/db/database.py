"""A worker's access to the database, and the stored time."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, nullcontext
from functools import partial
from typing import TypeVar

from sqlalchemy import Connection, Engine

from landed.db.connection import (
    AppConnection,
    AppContext,
    autocommit,
    configure_transaction,
    insert_into,
    is_postgres,
    read,
    transact,
)
from landed.db.drivers import run_in_place
from landed.db.tables import ingest_clock

# --- Transactions of a worker

T = TypeVar("T")


class WorkerDatabase:
    """A worker's async interface to the database, which runs each transaction on a thread.

    SQLite allows only one writer, so write transactions wait for an asyncio lock. That is faster
    than SQLite's own busy timeout. PostgreSQL needs no such lock.
    """

    runs_inline = False
    """Whether synchronous handlers run on the event loop's thread, as in the test harness."""

    def __init__(self, engine: Engine, context: AppContext) -> None:
        self.engine = engine
        self.context = context
        self._lock = asyncio.Lock() if engine.dialect.name == "sqlite" else None
        # Not the loop's default pool: the application's blocking calls and DNS lookups can fill that.
        self._threads = ThreadPoolExecutor(thread_name_prefix="landed database")

    @property
    def write_lock(self) -> AbstractAsyncContextManager[object]:
        """The asyncio lock that serializes writes to SQLite. On PostgreSQL, it does nothing.

        ``transact`` acquires this lock itself. Hold it around any other write transaction.
        """
        return nullcontext() if self._lock is None else self._lock

    def monotonic_ms(self) -> float:
        """Return the monotonic time in milliseconds, for measuring durations."""
        return float(self.context.clock.monotonic_ms())

    async def transact(self, work: Callable[[AppConnection], T], *, is_durable: bool = True) -> T:
        """Run ``work`` in a transaction on a thread, commit it, and return the result.

        Raises:
            StorageError: The database failed.
        """

        def on_connection(conn: Connection) -> T:
            return work(self.context.on(conn))

        async with self.write_lock:
            return await self._on_thread(
                partial(self.transact_blocking, on_connection, is_durable=is_durable)
            )

    async def transact_by_key(self, work: Callable[[AppConnection], T]) -> T:
        """Run and commit a transaction that looks up rows by key, and return its result.

        PostgreSQL is told to use indexes even if a table seems small. ``work`` may run on an event
        loop, so it must not block or use another connection.
        """

        def configured(db: AppConnection) -> T:
            if not self.runs_inline:  # in a test's transaction, the settings would outlast this one
                configure_transaction(db.conn, by_key=True)
            return work(db)

        return await self.transact(
            lambda db: run_in_place(db.conn, partial(configured, db)), is_durable=False
        )

    async def query(self, work: Callable[[AppConnection], T], *, in_place: bool = False) -> T:
        """Call ``work`` with a database connection on a thread, and return its result.

        Use this for statements that need no shared transaction. PostgreSQL commits each statement
        separately. On SQLite, ``work`` must only read. If ``in_place`` is true, ``work`` may be
        called on an event loop, so it must not block.

        Raises:
            StorageError: The database failed.
        """
        if self.runs_inline:
            return await self.transact(work)
        run = partial(autocommit, in_place=in_place) if is_postgres(self.engine.dialect) else read
        return await self._on_thread(
            lambda: run(self.engine, lambda conn: work(self.context.on(conn)))
        )

    async def _on_thread(self, function: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(
            self._threads, contextvars.copy_context().run, function
        )

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction on a thread. It neither waits for a writer nor delays one."""
        return await asyncio.to_thread(read, self.engine, work)

    def transact_blocking(self, work: Callable[[Connection], T], *, is_durable: bool = True) -> T:
        """Run ``work`` in a transaction on the calling thread, commit, and return the result.

        The caller must hold ``write_lock``.
        """
        return transact(self.engine, work, is_durable=is_durable)


# --- The stored time


def beat(db: AppConnection) -> None:
    """Store the current time, so that a restarted process never uses an earlier one on SQLite."""
    statement = insert_into(db.conn, ingest_clock).values(id=1, heartbeat_at=db.now)
    new = statement.excluded.heartbeat_at
    db.conn.execute(
        statement.on_conflict_do_update(
            index_elements=["id"],
            set_={"heartbeat_at": new},
            where=new > ingest_clock.c.heartbeat_at,
        )
    )
