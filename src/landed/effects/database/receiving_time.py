"""The ingest clock: how long events could be received, all told (rule H38).

It stands still while nothing can be received, so that a week of downtime does not use up the week in
which late deliveries may still come.
"""

from __future__ import annotations

from typing import Final

from sqlalchemy import ColumnElement, and_, case, func, select

from landed.effects.database.session import AppConnection, insert_into
from landed.effects.database.tables import ingest_clock

BEAT_US: Final = 60_000_000
"""Between two beats that are further apart than this, nothing could be received."""


def ingest_us() -> ColumnElement[int]:
    """The ingest clock, microseconds, as an SQL expression."""
    ticked = select(ingest_clock.c.elapsed_us).where(ingest_clock.c.id == 1).scalar_subquery()
    return func.coalesce(ticked, 0)


def beat(db: AppConnection, *, apart_max_us: int = BEAT_US) -> None:
    """Let the ingest clock go on: called regularly by each process that can receive.

    A longer silence than ``apart_max_us`` counts as downtime, and downtime ages nothing.
    """
    at = db.now
    statement = insert_into(db.conn, ingest_clock).values(id=1, elapsed_us=0, heartbeat_at=at)
    passed = statement.excluded.heartbeat_at - ingest_clock.c.heartbeat_at
    db.conn.execute(
        statement.on_conflict_do_update(
            index_elements=["id"],
            set_={
                "elapsed_us": ingest_clock.c.elapsed_us
                + case((and_(passed > 0, passed <= apart_max_us), passed), else_=0),
                "heartbeat_at": case(
                    (passed > 0, statement.excluded.heartbeat_at), else_=ingest_clock.c.heartbeat_at
                ),
            },
        )
    )
