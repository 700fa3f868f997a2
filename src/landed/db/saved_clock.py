"""The latest stored time, from which a new process continues on SQLite.

If the host's clock were set back, an expired idempotency key would otherwise look recent enough to
retry, and a killed worker's leases would last for hours. PostgreSQL uses the server's clock instead.
"""

from __future__ import annotations

from typing import Final
from uuid import UUID

from sqlalchemy import Connection, func, select

from landed.db import key_values
from landed.db.connection import AppConnection, is_postgres
from landed.db.tables import effects, finished_tasks, receipts, tasks

NEWEST: Final = "newest_us"


def save_clock(db: AppConnection) -> None:
    """Save the current time in the database, so that timestamps do not go back after a restart.

    Workers call this every few seconds.
    """
    now_us = db.now_us()
    key_values.write(db.conn, NEWEST, str(max(now_us, _read_saved_us(db.conn))))


def resume_clock(db: AppConnection) -> int:
    """Advance this process's clock to the latest time stored in a SQLite database, if behind.

    Return how many microseconds the clock was advanced. On PostgreSQL, do nothing and return 0.
    """
    if is_postgres(db.conn.dialect):
        return 0
    # The ids are version 7 UUIDs, so the primary key index gives the latest time.
    id_columns = (
        receipts.c.receipt_id,
        tasks.c.task_id,
        finished_tasks.c.task_id,
        effects.c.effect_id,
    )
    newest_ids = [db.conn.execute(select(func.max(column))).scalar() for column in id_columns]
    creation_times_us = [_creation_time_us(id) for id in newest_ids if id is not None]
    stored_us = max([_read_saved_us(db.conn), *creation_times_us])
    return db.context.advance_clock_to(stored_us)


def _read_saved_us(conn: Connection) -> int:
    return int(key_values.read(conn, NEWEST) or 0)


def _creation_time_us(id: UUID) -> int:
    return (id.int >> 80) * 1000
