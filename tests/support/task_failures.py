"""The errors that unfinished tasks have stored."""

from __future__ import annotations

from sqlalchemy import select

from tests.support.databases import AppDb
from tests.support.internals import all_tasks


def failures(app_db: AppDb) -> list[tuple[str, str]]:
    """Return the state and the error of each handler's task that is not done."""
    query = select(all_tasks.c.state, all_tasks.c.last_error)
    with app_db.engine.connect() as conn:
        rows = conn.execute(query.where(all_tasks.c.state != "done", all_tasks.c.kind != "alert"))
        return [tuple(row) for row in rows]
