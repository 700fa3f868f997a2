"""A long function with ``atomic=False`` in real worker processes, with default settings."""

from __future__ import annotations

import asyncio
import ctypes
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed
from tests.support import forked
from tests.support.async_drivers import async_url
from tests.support.sample_app import until
from tests.system.log.test_postgres_pooler import PGBOUNCER, pooler

pytestmark = pytest.mark.slow

DURATION_S = 22
"""Longer than a takeover, the deadline of a statement, and the forced exit after the short grace period."""


def create(url: str, timeout_s: float | None = None) -> tuple[Landed, dict[str, Any]]:
    def export(path: str, holds_gil: bool) -> None:
        with Path(path).open("a", buffering=1) as steps:
            steps.write("start\n")
            (ctypes.PyDLL(None).sleep if holds_gil else time.sleep)(DURATION_S)
            steps.write("end\n")

    def export_in_child(path: str, holds_gil: bool) -> None:
        if (child := os.fork()) == 0:  # as a process pool does
            export(path, holds_gil)
            os._exit(0)
        os.waitpid(child, 0)

    async def block_loop(path: str, holds_gil: bool) -> None:
        export(path, holds_gil)

    sessions: Any
    if "asyncpg" in url:
        sessions = async_sessionmaker(create_async_engine(url))
    else:
        options = {"prepare_threshold": None}
        sessions = sessionmaker(
            create_engine(url, isolation_level="REPEATABLE READ", connect_args=options)
        )
    landed = Landed("shop", sessions)
    register = landed.job(atomic=False, timeout=timeout_s)
    jobs = {"def": export, "async def": block_loop, "fork": export_in_child}
    return landed, {kind: register(function) for kind, function in jobs.items()}


def from_environment() -> Landed:
    return create(os.environ["DATABASE_URL"], float(os.environ["TIMEOUT_S"]) or None)[0]


class Service:
    def __init__(self, place: Any, folder: Path) -> None:
        self.database = place.new_database()
        self.url = place.cluster.url(self.database)
        self.engine = create_engine(self.url, poolclass=NullPool)
        self.landed, self._jobs = create(self.url)
        self.workers: list[Any] = []
        self._steps = folder / "steps"
        self._steps.touch()

    def start_worker(self, url: str | None = None, *, timeout_s: float = 0) -> Any:
        environ = {**os.environ, "DATABASE_URL": url or self.url, "TIMEOUT_S": str(timeout_s)}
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

    async def check_ran_once(self) -> None:
        await until(lambda: "end" in self.steps())
        await until(lambda: all(self._job.get_sync(job).state == "done" for job in self._handles))
        count = len(self._handles)
        assert self.steps() == ["start"] * count + ["end"] * count

    async def check_holds_one_lock_without_snapshot(self) -> None:
        # A claim also has a shared advisory lock and a snapshot, for the duration of its statement.
        await until(lambda: self.lock_holders() == [(None, None)])
        assert "end" not in self.steps()

    def lock_holders(self) -> list[Any]:
        """Return the transaction id and the snapshot of each session that has a shared advisory lock."""
        query = text(
            "SELECT backend_xid, backend_xmin FROM pg_stat_activity JOIN pg_locks USING (pid)"
            " WHERE datname = current_database() AND locktype = 'advisory' AND mode = 'ShareLock'"
        )
        with self.engine.connect() as conn:
            return conn.execute(query).all()


@pytest.fixture
def service(postgres_place, tmp_path) -> Iterator[Service]:
    service = Service(postgres_place, tmp_path)
    yield service
    for worker in service.workers:
        worker.kill()
        worker.wait()
    service.landed.close_sync()


@pytest.mark.parametrize(
    ("kind", "holds_gil", "driver"), [("def", True, "psycopg"), ("async def", False, "asyncpg")]
)
async def test_a_task_that_blocks_its_worker_runs_once_and_does_not_hold_back_vacuum(
    service, kind, holds_gil, driver
):
    service.start_worker(async_url(service.url, f"postgresql+{driver}"))
    await service.begin(kind, holds_gil=holds_gil)
    await service.check_holds_one_lock_without_snapshot()
    service.start_worker()
    await service.check_ran_once()


async def test_a_task_runs_once_even_if_a_new_worker_connects_first_after_an_outage(
    service, postgres_place
):
    cluster = postgres_place.cluster
    service.start_worker()
    await service.begin("async def")  # which blocks the loop, so only the lock can protect it
    cluster.execute(f'ALTER DATABASE "{service.database}" ALLOW_CONNECTIONS false')
    cluster.execute(
        f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{service.database}'"
    )
    await asyncio.sleep(11)  # the fault itself: an outage that is longer than a lease
    cluster.execute(f'ALTER DATABASE "{service.database}" ALLOW_CONNECTIONS true')
    service.start_worker()
    await service.check_ran_once()


async def test_the_command_waits_for_a_long_task_after_sigterm(service):
    worker = service.start_worker()
    await service.begin()
    worker.terminate()
    assert await asyncio.to_thread(worker.wait, 60) == 0
    await service.check_ran_once()


async def test_the_lock_of_a_killed_worker_ends_although_its_forked_child_lives(service):
    worker = service.start_worker()
    await service.begin("fork")
    worker.kill()
    await until(lambda: service.lock_holders() == [])
    assert service.steps() == ["start"]


async def test_a_frozen_worker_loses_its_task_after_the_timeout(service):
    worker = service.start_worker(timeout_s=10)
    await service.begin()
    worker.send_signal(signal.SIGSTOP)
    service.start_worker()
    await until(lambda: service.steps() == ["start", "start"])


@pytest.mark.skipif(PGBOUNCER is None, reason="no pgbouncer here: apt-get install pgbouncer")
async def test_six_long_tasks_run_at_once_through_a_pooler_with_two_connections(
    service, postgres_place, tmp_path
):
    with pooler(postgres_place, "postgres", tmp_path, service.database) as port:
        service.start_worker(f"postgresql+psycopg://postgres@127.0.0.1:{port}/{service.database}")
        await service.begin(count=6)
        await service.check_holds_one_lock_without_snapshot()
        await service.check_ran_once()
