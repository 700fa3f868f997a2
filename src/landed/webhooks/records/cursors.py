"""How far the follower of some feed has come, moved together with what it kept of it."""

from __future__ import annotations

from sqlalchemy import Connection, select

from landed.effects.database.session import AppConnection, insert_into
from landed.effects.database.tables import cursors


def load(conn: Connection, name: str) -> str | None:
    """A follower's position, as it wrote it; None before its first page."""
    return conn.execute(select(cursors.c.position).where(cursors.c.name == name)).scalar()


def lock(db: AppConnection, name: str) -> str:
    """Lock a cursor until the transaction ends, and return its position. A new cursor's is empty."""
    statement = (
        insert_into(db.conn, cursors)
        .values(name=name, position="", changed_at=db.now)
        .on_conflict_do_update(index_elements=["name"], set_={"changed_at": db.now})
        .returning(cursors.c.position)
    )
    return str(db.conn.execute(statement).scalar_one())


def save(db: AppConnection, name: str, position: str) -> None:
    """Move a follower on, in the transaction that keeps what it read up to here."""
    at = db.now
    db.conn.execute(
        insert_into(db.conn, cursors)
        .values(name=name, position=position, changed_at=at)
        .on_conflict_do_update(
            index_elements=["name"], set_={"position": position, "changed_at": at}
        )
    )
