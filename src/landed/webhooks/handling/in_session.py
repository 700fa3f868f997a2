"""Async functions of the program, run where the program runs: on its event loop, in its own sessions.

What marks the work as done is written in the same transaction, through the same connection. A loop or a
pool of ours would break the program's own: its connections belong to the loop that opened them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from sqlalchemy import Connection, delete, false
from sqlalchemy.exc import DBAPIError, SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only

from landed.effects.database.session import AppContext, as_retry, failure_of
from landed.effects.database.tables import schedule
from landed.effects.errors import RetryTransactionError
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.tx import Tx
from landed.effects.transactions.under_session import (
    InSession,
    UnderSession,
    commit_session,
    lend,
    opened,
)
from landed.shared.instrumentation import EventCallback
from landed.webhooks.handling.jobs import Job
from landed.webhooks.handling.transaction import HandlerTransaction


class HandlerError(Exception):
    """A user's handler raised; whatever it was, even a cancellation."""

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
    under: UnderSession | None = None

    def begin(sync: Session) -> tuple[UnderSession, HandlerTransaction, bool]:
        nonlocal under
        under = UnderSession(sync)
        db = app_context.on(under.conn)
        transaction = HandlerTransaction(db, job)
        is_new = transaction.begin(timeout_s)
        lend(sync, Tx(db, cause=job.cause, event=job.event, session=sync))
        return under, transaction, is_new

    try:
        async with asyncio.timeout(timeout_s):
            begun, transaction, is_new = await session.run_sync(begin)
            if is_new:
                with job.traced() as tell:
                    await _call(handler, begun.conn, session, job.argument)
                    tell(outcome="returned")
        await session.run_sync(lambda _: transaction.finish())
        if is_new:
            note("crash_point", {"point": "crash-7"})
        is_committing = True
        await session.run_sync(lambda _: begun.commit())
    except DBAPIError as e:
        raise (as_retry(e) or failure_of(e, is_committing=is_committing)) from e
    finally:
        # Also when the worker is stopped: a connection that is not given back is lost to the program.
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
    under: UnderSession | None = None

    def start(sync: Session) -> None:
        nonlocal under
        under = UnderSession(sync)
        conn = under.conn
        # Python's SQLite driver begins a transaction at the first write. An earlier savepoint would commit.
        conn.execute(delete(schedule).where(false()))

        def call(handler: InSession, tx: Tx, argument: Any) -> None:
            lend(sync, tx)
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


async def _call(handler: InSession, conn: Connection, session: AsyncSession, argument: Any) -> None:
    try:
        with opened(), KeptOpen(conn):
            await handler.function(session, argument)
            await session.run_sync(commit_session)  # of its savepoint
    except (SQLAlchemyError, RetryTransactionError, asyncio.CancelledError):
        raise
    except (Exception, SystemExit) as e:
        raise HandlerError(e) from e


async def _close(session: AsyncSession, under: Callable[[], UnderSession | None]) -> None:
    found = under()
    if found is not None:
        await session.run_sync(lambda _: found.end())
    await session.close()
