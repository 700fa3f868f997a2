"""Keeps the connections of async tasks open between two bursts."""

from __future__ import annotations

import asyncio
import contextvars
import time
from collections import deque
from contextlib import suppress
from typing import Final, NamedTuple

from sqlalchemy import Connection, QueuePool
from sqlalchemy.util import greenlet_spawn

from landed.db.connection import is_postgres
from landed.db.deadlines import deadline_for

_KEEP_S: Final = 2.0
_CHECK_S: Final = 0.02
"""How often an empty pool is refilled, because a request may be waiting for a connection."""


class _Spare(NamedTuple):
    conn: Connection
    kept_at_s: float
    context: contextvars.Context
    """That of its task, because the pool's listeners may read it, for example to reset a tenant."""


class SpareConnections:
    """Idle connections that the application's pool would close, because it already has ``pool_size``.

    Each goes back when the pool is empty, or after ``_KEEP_S``. A task never takes one directly, so the
    pool still resets and checks a connection between any two uses.
    """

    def __init__(self) -> None:
        self._spares: deque[_Spare] = deque()
        """Oldest first."""
        self._returning: asyncio.Task[None] | None = None

    def keep(self, conn: Connection) -> bool:
        """Take over an idle connection if its pool is full. Otherwise return ``False``."""
        if not _is_pool_full(conn) or conn.closed or conn.invalidated or conn.in_transaction():
            return False
        self._spares.append(_Spare(conn, time.monotonic(), contextvars.copy_context()))
        if self._returning is None or self._returning.done():
            self._returning = asyncio.create_task(
                self._keep_returning(), name="landed spares", context=contextvars.Context()
            )
        return True

    def refill_pool(self) -> None:
        """Return as many connections as fit, if the pool is empty. Call this in a greenlet."""
        # Any sooner, a request would find the pool full when it returns its own connection.
        pool = self._spares[-1].conn.engine.pool if self._spares else None
        if not isinstance(pool, QueuePool) or pool.checkedin():
            return
        while self._spares and not _is_pool_full(self._spares[-1].conn):
            _return_to_pool(self._spares.pop())

    async def close(self) -> None:
        """Return all connections."""
        if self._returning is not None and not self._returning.done():
            await greenlet_spawn(self._return_older_than, 0)
            await self._returning

    async def _keep_returning(self) -> None:
        while self._spares:
            await asyncio.sleep(_CHECK_S)
            await greenlet_spawn(self._return_older_than, _KEEP_S)

    def _return_older_than(self, seconds: float) -> None:
        self.refill_pool()
        while self._spares and time.monotonic() - self._spares[0].kept_at_s >= seconds:
            _return_to_pool(self._spares.popleft())


def _return_to_pool(spare: _Spare) -> None:
    # Its task has ended, and an error must not fail another one.
    with suppress(Exception), deadline_for(spare.conn):
        spare.context.run(spare.conn.close)


def _is_pool_full(conn: Connection) -> bool:
    pool = conn.engine.pool
    return (
        is_postgres(conn.dialect)
        and isinstance(pool, QueuePool)
        and 0 < pool.size() <= pool.checkedin()
    )
