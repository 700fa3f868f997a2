"""Handlers run: one or several in one transaction, on a thread that is left behind if they take too long."""

from __future__ import annotations

import asyncio
import functools
import inspect
import threading
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from typing import Any, Final
from uuid import UUID

from sqlalchemy import Connection
from sqlalchemy.exc import SQLAlchemyError

from landed.effects.database.ledger_database import LedgerDatabase
from landed.effects.database.session import (
    RETRIES_MAX,
    LedgerConnection,
    is_postgres,
    raise_durability,
    transact,
)
from landed.effects.errors import RetryTransactionError
from landed.effects.queue import outbox
from landed.effects.records import effects
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.tx import Tx
from landed.effects.transactions.under_session import NotSharedError
from landed.shared.instrumentation import Note
from landed.webhooks.declaring.registry import Registry
from landed.webhooks.handling.in_session import HandlerError, InSession, run_in_session
from landed.webhooks.handling.jobs import Job, finish
from landed.webhooks.handling.threads import on_thread

_GRACE_S: Final = 1.0


class HandlerRunner:
    """Runs the handlers of jobs, and marks the jobs done in the same transaction."""

    def __init__(
        self, database: LedgerDatabase, registry: Registry, *, limit_s: float, note: Note
    ) -> None:
        self._database = database
        self._registry = registry
        self._limit_s = limit_s
        self._note = note

    async def run(
        self, jobs: Sequence[Job], *, is_gathering: bool = False, tries_max: int = RETRIES_MAX
    ) -> Mapping[UUID, float]:
        """Run the handlers of these jobs in one transaction.

        Args:
            jobs: one, or several whose handlers are quick.
            is_gathering: the effects that they ask for are taken for new, and written together at the end.
            tries_max: of the whole transaction.

        Returns:
            By outbox row, how long each took, in seconds. What is missing had been done by an earlier commit.

        Raises:
            TimeoutError: they ran for too long; nothing of them is kept.
            HandlerError: one of them raised; nothing of them is kept.
            NotNewError: an effect that was taken for new was there already; nothing of them is kept.
            NotSharedError: one of several needs a transaction of its own; likewise.
            ConfigurationError: one tried to end the transaction, and swallowed the refusal; likewise.
            StorageError: the database failed; perhaps at the commit, and then nobody knows.
        """
        async with self._database.turn:
            if isinstance(jobs[0].handler.function, InSession):
                return await run_in_session(
                    jobs[0], self._database.context, self._registry, limit_s=self._limit_s
                )
            used = _Cancellable()
            work = asyncio.ensure_future(
                on_thread(
                    lambda: transact(
                        self._database.engine,
                        functools.partial(self._handle, jobs, used, is_gathering),
                        is_durable=False,  # it sees to that itself, together with its bounds
                        tries_max=tries_max,
                    ),
                    name=f"handler {jobs[0].handler.name}",
                )
            )
            try:
                async with asyncio.timeout(self._limit_s + _GRACE_S):
                    handled = await asyncio.shield(work)
            except TimeoutError:
                work.add_done_callback(_forget_outcome)
                await asyncio.to_thread(used.cancel)
                raise
        self._note("crash_point", {"point": "crash-8"})
        return handled

    def _handle(
        self, jobs: Sequence[Job], used: _Cancellable, is_gathering: bool, conn: Connection
    ) -> Mapping[UUID, float]:
        used.take(conn)
        try:
            return self._handle_all(
                jobs, self._database.context.on(conn), is_gathering=is_gathering
            )
        finally:
            used.let_go()

    def _handle_all(
        self, jobs: Sequence[Job], db: LedgerConnection, *, is_gathering: bool
    ) -> Mapping[UUID, float]:
        """Handle them, and mark them done.

        The marks come first: a second worker waits for them, and then finds them, instead of running
        the handlers along with the first. Taking the work off the schedule comes last: it fails if
        a handler left the transaction unusable, so that nothing seems committed that was not.
        """
        raise_durability(db.conn, limit_ms=max(1, int(self._limit_s * 1000)))
        marked = outbox.mark_done(db, [job.row.outbox_id for job in jobs])
        gathered = effects.PendingEffects() if is_gathering else None
        handled: dict[UUID, float] = {}
        new_tx = functools.partial(
            Tx, db, self._registry, gathered=gathered, is_shared=len(jobs) > 1
        )
        watching = nullcontext() if gathered is None else gathered.watching(db.conn)
        with KeptOpen(db.conn) as kept, watching:
            for job in jobs:
                if job.row.outbox_id not in marked:
                    continue
                began_ms = self._database.monotonic_ms()
                _call(job, new_tx(cause=job.cause, event=job.event))
                if kept.has_settings and len(jobs) > 1:
                    raise NotSharedError(job.handler.name)  # they would hold for those behind
                took_ms = self._database.monotonic_ms() - began_ms
                handled[job.row.outbox_id] = took_ms / 1000
        if gathered is not None:
            gathered.write(db)
        if kept.has_settings:
            raise_durability(db.conn)
        finish(db, jobs)
        if handled:
            self._note("crash_point", {"point": "crash-7"})
        return handled


class _Cancellable:
    """The connection of handlers at work, so that another thread can take it away from them.

    Only while they are at work: before and after that it may be in other use.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._driver: Any = None
        self._is_cancelled = False

    def take(self, conn: Connection) -> None:
        """Handlers begin with this connection.

        Raises:
            TimeoutError: nobody waits for them any more.
        """
        with self._lock:
            if self._is_cancelled:
                raise TimeoutError("nobody waits for this handler any more")
            # PostgreSQL ends an overdue transaction by itself.
            if not is_postgres(conn.dialect):
                self._driver = conn.connection.driver_connection

    def let_go(self) -> None:
        """They have ended; what is left is the commit, which takes no time of theirs."""
        with self._lock:
            self._driver = None

    def cancel(self) -> None:
        """Take it away: what they wrote is rolled back, and what they write later is refused.

        On SQLite they hold the one writer's place, so nobody can wait until they notice.
        """
        with self._lock:
            self._is_cancelled = True
            if self._driver is not None:
                self._driver.cancel()


def _call(job: Job, tx: Tx) -> None:
    """Call the user's function. Whatever it raises is its failure, and never ours."""
    try:
        with job.traced() as tell:
            returned = job.handler.function(tx, job.argument)
            tx.flush()
            tell(outcome="returned")
    except (RetryTransactionError, effects.NotNewError):
        raise
    except NotSharedError:
        raise NotSharedError(job.handler.name) from None
    except SQLAlchemyError:
        # The transaction's wrapper knows which of these ask for another run.
        raise
    except BaseException as e:  # a user's code: even SystemExit must not end the worker
        raise HandlerError(e) from e
    if returned is not None:
        if inspect.iscoroutine(returned):
            returned.close()
        kind = TypeError(
            f"handler {job.handler.name} returned {type(returned).__name__}; a handler is a plain "
            "function and returns nothing"
        )
        raise HandlerError(kind)


def _forget_outcome(work: asyncio.Future[Any]) -> None:
    if not work.cancelled():
        work.exception()
