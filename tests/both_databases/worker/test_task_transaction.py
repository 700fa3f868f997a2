"""The start of a task's transaction on each PostgreSQL driver, which sends it as one script."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from sqlalchemy import Connection, event, text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed.db.engines import sync_engine_of
from tests.both_databases.conftest import AppDb
from tests.both_databases.worker.test_dispatcher import App, on_postgres, scalar, until

pytestmark = [
    pytest.mark.real_loop,
    pytest.mark.usefixtures("digest_key"),
    on_postgres,
    pytest.mark.parametrize("driver", ["asyncpg", "psycopg_async", "psycopg", "psycopg2"]),
]
_ATTEMPTS = "SELECT max(attempts) FROM landed.landed_finished_tasks"


def register(app: App, body: Callable[[Session], object]) -> Any:
    async def run_async(db: AsyncSession, n: int) -> None:
        await db.run_sync(body)

    def run_sync(db: Session, n: int) -> None:
        body(db)

    return app.landed.job(name="run", backoff=0)(run_async if app.is_async else run_sync)


async def run_once(app: App, job: Any, app_db: AppDb) -> None:
    async with app.started(), app.working(poll_s=0.05):
        await app.enqueue(job, 1)
        await until(lambda: scalar(app_db, _ATTEMPTS) is not None)


@pytest.mark.parametrize("writes_around_session", [False, True])
async def test_a_rollback_inside_a_task_undoes_only_the_writes_made_through_its_session(
    app_db: AppDb, driver: str, *, writes_around_session: bool
):
    app_db.transact(lambda conn: conn.execute(text("CREATE TABLE rows (n int)")))
    # This setting makes psycopg prepare every statement, which is impossible for a script.
    options = {"prepare_threshold": 0} if driver in ("psycopg", "psycopg_async") else {}
    app = App(app_db.url, driver, connect_args=options, isolation_level="REPEATABLE READ")
    seen = []

    def write(db: Session) -> None:
        if writes_around_session:
            conn: Any = db.get_bind()
            conn.execute(text("INSERT INTO rows VALUES (1)"))
        db.execute(text("INSERT INTO rows VALUES (10)"))
        db.rollback()
        db.execute(text("INSERT INTO rows VALUES (100)"))
        seen.append(db.scalar(text("SHOW transaction_isolation")))
        seen.extend(db.scalars(text("SELECT 7"), execution_options={"yield_per": 1}))

    await run_once(app, register(app, write), app_db)
    assert scalar(app_db, "SELECT sum(n) FROM rows") == 100 + writes_around_session
    assert seen == ["repeatable read", 7]


@pytest.mark.parametrize(
    "fault", ["SELECT pg_terminate_backend(pg_backend_pid())", "SET TRANSACTION READ ONLY"]
)
async def test_a_database_outage_at_the_start_of_a_task_does_not_count_as_an_attempt(
    app_db: AppDb, driver: str, fault: str
):
    app, faults, runs = App(app_db.url, driver), [fault], []

    @event.listens_for(sync_engine_of(app.engine), "before_cursor_execute", retval=True)
    def fail_once(_conn: Connection, _cursor: Any, sql: str, values: Any, *_: Any) -> Any:
        is_failing = faults and "landed.landed_begin('" in sql
        return (f"{faults.pop()}; {sql}" if is_failing else sql), values

    await run_once(app, register(app, runs.append), app_db)
    assert (faults, len(runs), scalar(app_db, _ATTEMPTS)) == ([], 1, 0)
