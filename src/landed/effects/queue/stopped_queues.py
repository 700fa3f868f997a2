"""Queues that stand still until a person lets them go on."""

from __future__ import annotations

from typing import Final

from sqlalchemy import Connection, delete, select

from landed.effects.database.session import AppConnection, insert_into
from landed.effects.database.statements import TEXT, Prepared
from landed.effects.database.tables import stopped_queues


def stop(db: AppConnection, queue: str, *, by: str, why: str) -> bool:
    """Stop a queue; its work stays where it is. Returns whether it was going."""
    stopped = db.conn.execute(
        insert_into(db.conn, stopped_queues)
        .values(queue=queue, reason=why[:1000], stopped_by=by, stopped_at=db.now)
        .on_conflict_do_nothing()
        .returning(stopped_queues.c.queue)
    )
    return stopped.first() is not None


def resume(conn: Connection, queue: str) -> bool:
    """Let a queue go on. Returns whether it was stopped."""
    return conn.execute(delete(stopped_queues).where(stopped_queues.c.queue == queue)).rowcount == 1


def why_stopped(conn: Connection, queue: str) -> str | None:
    """Why a queue is stopped; None if it is not."""
    return _WHY.execute(conn, queue=queue).scalar()


_WHY: Final = Prepared(
    lambda shape: select(stopped_queues.c.reason).where(stopped_queues.c.queue == shape["queue"]),
    queue=TEXT,
)
