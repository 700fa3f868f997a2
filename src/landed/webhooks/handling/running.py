"""Runs one handler in one transaction. A synchronous handler gets a thread, which is abandoned on timeout."""

from __future__ import annotations

import asyncio
import functools
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

from sqlalchemy import Connection, event
from sqlalchemy.exc import SQLAlchemyError

from landed.effects.database.ledger_database import WorkerDatabase
from landed.effects.database.session import is_postgres
from landed.effects.errors import RetryTransactionError
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.tx import Tx
from landed.effects.transactions.under_session import InSession
from landed.shared.instrumentation import EventCallback
from landed.shared.threads import on_thread
from landed.webhooks.handling.in_session import HandlerError, run_in_session
from landed.webhooks.handling.jobs import Job
from landed.webhooks.handling.transaction import HandlerTransaction

_GRACE_S: Final = 1.0
"""Lets PostgreSQL's own timeouts fire first, since their errors say more."""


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
        async with self._database.turn:
            if isinstance(job.handler.function, InSession):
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
                with KeptOpen(conn):
                    _call(job, Tx(db, cause=job.cause, event=job.event))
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
        """Within the block, ``cancel`` makes every further statement on the connection fail."""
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


def _call(job: Job, tx: Tx) -> None:
    """Call the application's function, and wrap its exceptions in ``HandlerError``."""
    try:
        with job.traced() as tell:
            job.handler.function(tx, job.argument)
            tell(outcome="returned")
    except (RetryTransactionError, SQLAlchemyError):
        raise  # transact() decides which of these to retry
    except BaseException as e:  # even SystemExit must not end the worker
        raise HandlerError(e) from e


def _discard_outcome(work: asyncio.Future[Any]) -> None:
    if not work.cancelled():
        work.exception()
