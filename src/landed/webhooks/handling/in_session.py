"""Async functions of the program, run where the program runs: on its event loop, in its own sessions.

What marks the work as done is written in the same transaction, through the same connection. A loop or a
pool of ours would break the program's own: its connections belong to the loop that opened them.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine, Mapping
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from sqlalchemy import Connection, delete, false
from sqlalchemy.exc import DBAPIError, SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session

from landed.effects.database.session import LedgerContext, as_retry, failure_of, raise_durability
from landed.effects.database.tables import schedule
from landed.effects.errors import RetryTransactionError
from landed.effects.queue import outbox
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.tx import Tx
from landed.effects.transactions.under_session import UnderSession, commit_session, lend, opened
from landed.webhooks.declaring.registry import Registry
from landed.webhooks.handling.jobs import Job, finish


class HandlerError(Exception):
    """A user's handler raised; whatever it was, even a cancellation."""

    def __init__(self, cause: BaseException) -> None:
        super().__init__(f"{type(cause).__name__}: {cause}")
        self.cause = cause


@dataclass(frozen=True)
class InSession:
    """An async handler of (session, argument)."""

    function: Callable[[AsyncSession, Any], Coroutine[Any, Any, object]]
    sessions: async_sessionmaker[AsyncSession]

    def __call__(self, *_: object) -> None:
        raise AssertionError("run_in_session runs it")


async def run_in_session(
    job: Job, ledger_context: LedgerContext, registry: Registry, *, limit_s: float
) -> Mapping[UUID, float]:
    """Run one async handler, with its mark in its own transaction; returns how long it took, seconds.

    Nothing is returned of what an earlier commit had done.

    Raises:
        TimeoutError: it ran for too long; nothing of it is kept.
        HandlerError: it raised; nothing of it is kept.
        StorageError: the database failed; perhaps at the commit, and then nobody knows.
        RetryTransactionError: the database asks for another run.
    """
    handler: Any = job.handler.function
    session: AsyncSession = handler.sessions()
    started_s, is_committing = time.monotonic(), False
    under: UnderSession | None = None

    def begin(sync: Session) -> tuple[UnderSession, bool]:
        nonlocal under
        under = UnderSession(sync, limit_s=limit_s)
        # The mark comes first: on SQLite it makes this the one writer, and a second worker waits for it.
        is_marked = outbox.mark_done(ledger_context.on(under.conn), [job.row.outbox_id])
        tx = Tx(
            ledger_context.on(under.conn), registry, cause=job.cause, event=job.event, session=sync
        )
        lend(sync, tx)
        return under, bool(is_marked)

    try:
        async with asyncio.timeout(limit_s):
            begun, is_new = await session.run_sync(begin)
            if is_new:
                with job.traced() as tell:
                    await _call(handler, begun.conn, session, job.argument)
                    tell(outcome="returned")
        await session.run_sync(lambda _: finish(ledger_context.on(begun.conn), [job]))
        is_committing = True
        await session.run_sync(lambda _: begun.commit())
    except DBAPIError as e:
        raise (as_retry(e) or failure_of(e, is_committing=is_committing)) from e
    finally:
        # Also when the worker is stopped: a connection that is not given back is lost to the program.
        await asyncio.shield(asyncio.ensure_future(_close(session, lambda: under)))
    return {job.row.outbox_id: time.monotonic() - started_s} if is_new else {}


async def try_in_session(
    handler: InSession,
    begin: Callable[[Connection, Session], Tx],
    argument: Any,
    look: Callable[[Connection], None],
) -> None:
    """Run one async handler, look at what it wrote, and keep nothing of it.

    Raises:
        HandlerError: it raised.
    """
    session = handler.sessions()
    under: UnderSession | None = None

    def start(sync: Session) -> UnderSession:
        nonlocal under
        under = UnderSession(sync)
        # Python's driver for SQLite begins with the first change: a savepoint before it would be kept.
        under.conn.execute(delete(schedule).where(false()))
        lend(sync, begin(under.conn, sync))
        return under

    try:
        begun = await session.run_sync(start)
        await _call(handler, begun.conn, session, argument)
        await session.run_sync(lambda _: look(begun.conn))
    finally:
        await asyncio.shield(asyncio.ensure_future(_close(session, lambda: under)))


async def _call(handler: InSession, conn: Connection, session: AsyncSession, argument: Any) -> None:
    try:
        with opened(), KeptOpen(conn) as kept:
            await handler.function(session, argument)
            await session.run_sync(commit_session)  # of its savepoint
        if kept.has_settings:
            await session.run_sync(lambda _: raise_durability(conn))
    except (SQLAlchemyError, RetryTransactionError, asyncio.CancelledError):
        raise
    except (Exception, SystemExit) as e:
        raise HandlerError(e) from e


async def _close(session: AsyncSession, under: Callable[[], UnderSession | None]) -> None:
    found = under()
    if found is not None:
        await session.run_sync(lambda _: found.end())
    await session.close()
