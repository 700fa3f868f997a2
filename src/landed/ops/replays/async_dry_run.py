"""Runs async handlers in a transaction that is always rolled back."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from sqlalchemy import Connection, delete, false
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only, greenlet_spawn

from landed.db.schema.tables import tasks as task_rows
from landed.runtime.functions.thread_resources import ThreadResources
from landed.runtime.transactions.causes import Tx
from landed.runtime.transactions.sessions import AsyncFunction, OuterTransaction


async def run_discarded(
    sessions: async_sessionmaker[AsyncSession],
    resources: ThreadResources,
    work: Callable[[Connection, Callable[[Any, Tx, Any], None]], None],
) -> None:
    """Run ``work`` in a transaction that is always rolled back, for a dry run of async handlers.

    ``work`` is synchronous. It gets the connection, and a function ``(function, tx, argument)`` that
    runs an async handler on that connection.
    """
    session = sessions()
    outer: OuterTransaction | None = None

    def start(sync_session: Session) -> None:
        nonlocal outer
        outer = OuterTransaction(sync_session)
        conn = outer.conn
        # Python's SQLite driver begins a transaction only at the first write. Without this empty
        # write, releasing a savepoint would commit.
        conn.execute(delete(task_rows).where(false()))

        def call(function: AsyncFunction, tx: Tx, argument: Any) -> None:
            function_session = function.sessions()
            try:
                running = greenlet_spawn(function, function_session, tx, argument)
                await_only(resources.run(function.function.name, running))
            finally:
                function_session.sync_session.close()

        work(conn, call)

    async def close() -> None:
        try:
            await session.close()
        finally:
            if outer is not None:
                await greenlet_spawn(outer.end)

    try:
        await session.run_sync(start)
    finally:
        await asyncio.shield(asyncio.ensure_future(close()))
