"""The time of the newest record, from which a new process continues.

A host whose clock was put back would else date new records before old ones: a key that its recipient
has long forgotten would seem fresh enough to send again, a worker that was killed would seem to hold
its claims for hours. On PostgreSQL the server's clock decides, and is its operator's to keep.
"""

from __future__ import annotations

from typing import Final
from uuid import UUID

from sqlalchemy import Connection, func, select

from landed.effects.database.metadata import read, write
from landed.effects.database.session import AppConnection, is_postgres
from landed.effects.database.tables import effects, ingest_clock, outbox, receipts

NEWEST: Final = "newest_us"


def keep(db: AppConnection) -> None:
    """Write down what time it is; called every few seconds by each worker, which so gives a sign of life.

    Attempts carry no id that tells their time, and reading all of them at a start would take too long:
    after a kill, as much may be missing as passes between two calls.
    """
    now_us = db.now_us()
    write(db.conn, NEWEST, str(max(now_us, _marked(db.conn))))


def resume(db: AppConnection) -> int:
    """Go on from the newest time on record; returns by how much the clock is behind it, microseconds."""
    if is_postgres(db.conn.dialect):
        return 0
    # Ids are of version 7: the highest one is the newest, and an index knows it.
    newest = [
        db.conn.execute(select(func.max(column))).scalar()
        for column in (receipts.c.receipt_id, outbox.c.outbox_id, effects.c.effect_id)
    ]
    beat_us = db.conn.execute(select(func.max(ingest_clock.c.heartbeat_at))).scalar() or 0
    stored_us = max([_marked(db.conn), beat_us, *(_us_of(id) for id in newest if id is not None)])
    return db.context.not_below(stored_us)


def _marked(conn: Connection) -> int:
    return int(read(conn, NEWEST) or 0)


def _us_of(id: UUID) -> int:
    return (id.int >> 80) * 1000
