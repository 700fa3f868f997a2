"""Three workers drain a backlog in batches while they are killed."""

from __future__ import annotations

import os
import subprocess
import sys
from itertools import cycle
from typing import Any

import pytest
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Batch, Landed
from tests.support import forked
from tests.support.async_drivers import async_url
from tests.support.sample_app import until

pytestmark = pytest.mark.slow
TASKS, KILLS = 5000, 9
POISON = range(250, TASKS, 500)


def create(url: str, *, is_async: bool) -> tuple[Landed, Any]:
    def insert(items: Batch[int], db: Session) -> None:
        for item in items:
            db.execute(
                text("INSERT INTO results VALUES (:n, :size)"), {"n": item, "size": len(items)}
            )
            if item in POISON:
                raise ValueError

    async def insert_async(items: Batch[int], db: AsyncSession) -> None:
        await db.run_sync(lambda sync: insert(items, sync))

    sessions: Any = sessionmaker(create_engine(url))
    if is_async:
        sessions = async_sessionmaker(create_async_engine(async_url(url, "postgresql+asyncpg")))
    landed = Landed("shop", sessions)
    register = landed.job(name="insert", key="{items}", batch=50, retries=5, backoff=0)
    return landed, register(insert_async if is_async else insert)


def from_environment() -> Landed:
    return create(os.environ["DATABASE_URL"], is_async=os.environ["IS_ASYNC"] == "1")[0]


async def test_every_row_exists_once_and_only_poison_tasks_are_parked(empty_postgres: str):
    url = empty_postgres
    landed, insert = create(url, is_async=False)
    engine = create_engine(url)

    def column(sql: str) -> list[Any]:
        with engine.connect() as conn:
            return list(conn.scalars(text(sql)))

    def start(number: int) -> Any:
        environ = {**os.environ, "DATABASE_URL": url, "IS_ASYNC": str(number % 2)}
        command = [sys.executable, "-m", "landed", "worker", f"{__name__}:from_environment"]
        return forked.Popen(command, env=environ, stderr=subprocess.DEVNULL)

    await landed.start()
    with Session(engine) as db, db.begin():
        db.execute(text("CREATE TABLE results (n int, size int)"))
        insert.later_many(db, [(item,) for item in range(TASKS)])
    workers = [start(number) for number in range(3)]
    try:
        for kill, number in zip(range(1, KILLS + 1), cycle(range(3)), strict=False):
            await until(lambda: column("SELECT count(*) FROM results")[0] >= kill * 400)  # noqa: B023
            workers[number].kill()
            workers[number].wait()
            workers[number] = start(number)
        for most in (1000, 500, 100, 0):  # each step has its own time limit
            queued = (
                "SELECT count(*) FROM landed.landed_tasks WHERE kind = 'job' AND state = 'queued'"
            )
            await until(lambda: column(queued)[0] <= most)  # noqa: B023
        assert column("SELECT n FROM results ORDER BY n") == sorted({*range(TASKS)} - {*POISON})
        parked = column(
            "SELECT key::int FROM landed.landed_tasks WHERE state = 'parked' ORDER BY 1"
        )
        assert parked == list(POISON)
        # A task that lost three workers in a row has had an incident too.
        causes = "SELECT count(DISTINCT cause) FROM landed.landed_incidents WHERE state <> 'closed'"
        assert column(causes) == [1]
        # Otherwise the run has shown nothing about batches, or about kills.
        assert column("SELECT count(*) FROM results WHERE size > 1")[0] > 500
        assert (
            column("SELECT count(*) FROM landed.landed_finished_tasks WHERE lost_workers > 0")[0]
            > 50
        )
    finally:
        for worker in workers:
            worker.kill()
            worker.wait()
        await landed.close()
        engine.dispose()
