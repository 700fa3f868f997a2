"""A long function with ``atomic=False`` in real worker processes, with default settings."""

from __future__ import annotations

import asyncio
import ctypes
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import NullPool, create_engine
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed
from tests.support import forked
from tests.support.async_drivers import async_url
from tests.support.pgbouncer import PGBOUNCER, pooler
from tests.support.sample_app import until

pytestmark = pytest.mark.slow

DURATION_S = 22
"""Longer than a lease, the deadline of a statement, and the forced exit after the short grace period."""
BLOCKING_S = 85
"""Longer than a new worker would need for a takeover, after the outage of its test."""


def create(url: str) -> tuple[Landed, dict[str, Any]]:
    def export(path: str, holds_gil: bool, seconds: int = DURATION_S) -> None:
        with Path(path).open("a", buffering=1) as steps:
            steps.write("start\n")
            (ctypes.PyDLL(None).sleep if holds_gil else time.sleep)(seconds)
            steps.write("end\n")

    async def block_loop(path: str, holds_gil: bool) -> None:
        export(path, holds_gil, BLOCKING_S)

    sessions: Any
    if "asyncpg" in url:
        sessions = async_sessionmaker(create_async_engine(url))
    else:
        options = {"prepare_threshold": None}
        sessions = sessionmaker(
            create_engine(url, isolation_level="REPEATABLE READ", connect_args=options)
        )
    landed = Landed("shop", sessions)
    register = landed.job(atomic=False)
    jobs = {"def": export, "async def": block_loop}
    return landed, {kind: register(function) for kind, function in jobs.items()}


def from_environment() -> Landed:
    return create(os.environ["DATABASE_URL"])[0]


class Service:
    def __init__(self, place: Any, folder: Path) -> None:
        self.database = place.new_database()
        self.url = place.cluster.url(self.database)
        self.engine = create_engine(self.url, poolclass=NullPool)
        self.landed, self._jobs = create(self.url)
        self.workers: list[Any] = []
        self._steps = folder / "steps"
        self._steps.touch()

    def start_worker(self, url: str | None = None) -> Any:
        environ = {**os.environ, "DATABASE_URL": url or self.url}
        command = [sys.executable, "-m", "landed", "worker", f"{__name__}:from_environment"]
        self.workers.append(forked.Popen(command, env=environ, stderr=subprocess.DEVNULL))
        return self.workers[-1]

    async def begin(self, kind: str = "def", *, holds_gil: bool = False, count: int = 1) -> None:
        await self.landed.start()
        self._job = self._jobs[kind]
        with Session(self.engine) as db, db.begin():
            self._handles = self._job.later_many(db, [(str(self._steps), holds_gil)] * count)
        await until(lambda: len(self.steps()) == count)
        await self.landed.close()

    def steps(self) -> list[str]:
        return self._steps.read_text().split()

    def count_transactions(self) -> int:
        query = (
            "SELECT count(xact_start) FROM pg_stat_activity"
            " WHERE datname = current_database() AND pid <> pg_backend_pid()"
        )
        with self.engine.connect() as conn:
            return conn.exec_driver_sql(query).scalar_one()

    async def check_ran_once(self) -> None:
        await until(lambda: "end" in self.steps())
        await until(lambda: all(self._job.get_sync(job).state == "done" for job in self._handles))
        count = len(self._handles)
        assert self.steps() == ["start"] * count + ["end"] * count


@pytest.fixture
def service(postgres_place, tmp_path) -> Iterator[Service]:
    service = Service(postgres_place, tmp_path)
    yield service
    for worker in service.workers:
        worker.kill()
        worker.wait()
    service.landed.close_sync()


async def test_a_task_that_holds_the_gil_for_less_than_a_minute_runs_once(service):
    service.start_worker()
    await service.begin(holds_gil=True)
    service.start_worker()
    await service.check_ran_once()


async def test_a_task_that_blocks_its_event_loop_runs_once_across_an_outage(
    service, postgres_place
):
    cluster = postgres_place.cluster
    service.start_worker(async_url(service.url, "postgresql+asyncpg"))
    await service.begin("async def")  # only the thread can renew its lease
    cluster.execute(f'ALTER DATABASE "{service.database}" ALLOW_CONNECTIONS false')
    cluster.execute(
        f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{service.database}'"
    )
    await asyncio.sleep(11)  # the fault itself: an outage that is longer than a lease
    cluster.execute(f'ALTER DATABASE "{service.database}" ALLOW_CONNECTIONS true')
    service.start_worker()
    await asyncio.sleep(BLOCKING_S - 41)  # the fault itself: the loop stays blocked
    await service.check_ran_once()


async def test_the_command_waits_for_a_long_task_after_sigterm(service):
    worker = service.start_worker()
    await service.begin()
    worker.terminate()
    assert await asyncio.to_thread(worker.wait, 60) == 0
    await service.check_ran_once()


@pytest.mark.skipif(PGBOUNCER is None, reason="no pgbouncer here: apt-get install pgbouncer")
async def test_six_long_tasks_run_at_once_through_a_pooler_with_two_connections(
    service, postgres_place, tmp_path
):
    with pooler(postgres_place, "postgres", tmp_path, service.database) as port:
        service.start_worker(f"postgresql+psycopg://postgres@127.0.0.1:{port}/{service.database}")
        await service.begin(count=6)
        # PgBouncer's PAUSE waits for each open transaction.
        await until(lambda: service.count_transactions() == 0)
        assert "end" not in service.steps()
        await service.check_ran_once()
