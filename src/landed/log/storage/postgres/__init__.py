"""A log in PostgreSQL, written by many processes at once.

Start with commit.py.
"""

from __future__ import annotations

from landed.log.limits import Limits
from landed.log.storage.postgres.engine import PostgresEngine
from landed.log.storage.postgres.sessions import OPTIONS, Sessions
from landed.shared.clock import Clock
from landed.shared.instrumentation import EventCallback, ignore_event
from landed.shared.postgres.dsn import Dsn

__all__ = ["OPTIONS", "PostgresEngine", "open_postgres"]


async def open_postgres(
    dsn: Dsn,
    *,
    limits: Limits,
    clock: Clock,
    on_event: EventCallback = ignore_event,
    accept_data_loss: bool = False,
) -> PostgresEngine:
    """Open the log in a database, or make its tables there. Any number of processes may have it open.

    Args:
        dsn: from ``parse_dsn(url, own=OPTIONS)``.
        limits: of this process.
        clock: of this process.
        accept_data_loss: also where the server may lose what it acknowledged.

    Raises:
        ConfigurationError: the server is too old, takes no writes, or may lose acknowledged writes.
        StorageForeignError: the tables are a newer version's, or placed by other shards.
        StorageError: no connection, a right is missing, or the database failed.
    """
    sessions = Sessions(dsn, limits=limits, on_event=on_event, accept_data_loss=accept_data_loss)
    engine = PostgresEngine(sessions, limits=limits, clock=clock, on_event=on_event)
    await engine.open()
    return engine
