"""Tells a killed worker of schema 3 from a running one, before the upgrade to version 4.

That upgrade's SQL fails if a worker has a recent heartbeat. Only time shows whether another one follows.
"""

from __future__ import annotations

import logging
import time
from typing import Final
from uuid import UUID

from sqlalchemy import Engine, func, select

from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.schema.tables import workers

SCHEMA_VERSION: Final = 3
_RECENT_S: Final = 30
"""As in the SQL of version 4. It is twice the interval of heartbeats."""
_POLL_S: Final = 0.25
_LOG: Final = logging.getLogger("landed")


def wait_for_heartbeats(engine: Engine) -> None:
    """Wait until no worker has a recent heartbeat, or until one sends another.

    Do not call this in a transaction, whose locks or snapshot could hide that heartbeat.
    """
    database = Database(engine)
    first = heartbeats = database.read_sync(_read_recent)
    if first:
        _LOG.warning(
            "A worker of the previous release has not recorded its stop. The migration waits "
            "for up to %d seconds, to see whether it is still running.",
            _RECENT_S,
        )
    while heartbeats and heartbeats <= first:
        time.sleep(_POLL_S)
        heartbeats = database.read_sync(_read_recent)


def _read_recent(db: AppConnection) -> set[tuple[UUID, int]]:
    is_recent = func.abs(workers.c.seen_at - db.now) < _RECENT_S * 1_000_000
    query = select(workers.c.worker_id, workers.c.seen_at).where(is_recent, ~workers.c.has_stopped)
    return {(row.worker_id, row.seen_at) for row in db.conn.execute(query)}
