"""What a stopping worker waits for, and what it does with the rest."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from datetime import timedelta

import pytest
from fastapi import FastAPI
from sqlalchemy import create_engine, make_url
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ConfigurationError, Landed
from landed.fastapi import install
from tests.support.async_drivers import EACH_WAY
from tests.support.non_atomic_shop import NonAtomicShop
from tests.support.sample_app import note, notes, until
from tests.support.virtual_time import Fleet

pytestmark = pytest.mark.slow_after_first

SEPARATE: dict = {}
EMBEDDED = {"is_embedded": True}
on_sqlite = pytest.mark.parametrize("simulate", ["sqlite"], indirect=True)


def cut_off_lines(caplog) -> list[str]:
    return [line for line in caplog.messages if line.startswith("The shutdown cut off")]


@on_sqlite
@pytest.mark.parametrize(
    ("kind", "seconds", "worker"),
    [
        ("atomic", 9, SEPARATE),
        ("atomic", 19, {**EMBEDDED, "grace": timedelta(seconds=20)}),
        ("effect", 25, SEPARATE),
        ("effect", 25, EMBEDDED),
        ("def", 3500, SEPARATE),
        ("async def", 3500, SEPARATE),
        ("def", 59, EMBEDDED),
        ("async def", 100, {**EMBEDDED, "grace": 120}),
    ],
)
def test_a_shutdown_waits_for_work_that_ends_within_its_grace_period(
    simulate, caplog, kind, seconds, worker
):
    async def scenario(fleet: Fleet) -> None:
        process = await fleet.start(**worker)
        await fleet.begin(kind, 1, seconds=seconds)
        assert await process.stop() == pytest.approx(seconds, abs=1)
        assert fleet.steps == {1: ["start", "end"]}
        assert (await fleet.status(kind, 1)).state in ("done", "confirmed")
        assert cut_off_lines(caplog) == []

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "seconds", "worker", "waits_s"),
    [
        ("atomic", 25, SEPARATE, 10),
        ("def", 70, EMBEDDED, 60),
        ("async def", 70, EMBEDDED, 60),
        ("catching", 10, {"grace": 2}, 2),
        ("def", 10, {"grace": 2}, 2),
    ],
)
def test_a_task_that_is_cut_off_is_logged_and_runs_again_without_losing_an_attempt(
    simulate, caplog, kind, seconds, worker, waits_s
):
    async def scenario(fleet: Fleet) -> None:
        process = await fleet.start(**worker)
        await fleet.begin(kind, 1, seconds=seconds)
        assert await process.stop() == pytest.approx(waits_s, abs=1)
        await process.exit()
        (line,) = cut_off_lines(caplog)
        assert ("separate worker" in line) == (worker is EMBEDDED)
        await fleet.start()
        await asyncio.sleep(seconds + (60 if kind == "def" else 0) + 15)  # a thread keeps its lease
        assert fleet.steps == {1: ["start", "start", "end"]}
        status = await fleet.status(kind, 1)
        assert (status.state, status.failures) == ("done", 0)
        assert await fleet.incidents() == []

    simulate(scenario, retries=1)


@pytest.mark.slow
def test_a_thread_that_outlives_its_worker_keeps_its_task_until_it_ends(simulate):
    async def scenario(fleet: Fleet) -> None:
        process = await fleet.start(grace=1)
        await fleet.begin("def", 1, seconds=40)
        await process.stop()
        await fleet.start()
        await asyncio.sleep(150)
        # The first return came after the application had closed its clients, so it proves nothing.
        assert fleet.steps == {1: ["start", "end", "start", "end"]}
        status = await fleet.status("def", 1)
        assert (status.state, status.failures) == ("done", 0)

    simulate(scenario, retries=1)


@pytest.mark.slow
def test_a_thread_that_returns_while_the_shutdown_waits_for_other_work_is_done(simulate):
    async def scenario(fleet: Fleet) -> None:
        process = await fleet.start()
        await fleet.begin("def", 1, seconds=20)
        await asyncio.sleep(11)  # it is overdue, so the shutdown cuts it off at once
        await fleet.begin("effect", 2, seconds=25)
        await process.stop()
        await fleet.start()
        await asyncio.sleep(30)
        assert fleet.steps == {1: ["start", "end"], 2: ["start", "end"]}

    simulate(scenario, timeout=10)


@pytest.mark.slow
def test_an_effect_that_is_cut_off_stays_unknown_and_its_incident_names_the_shutdown(
    simulate, caplog
):
    async def scenario(fleet: Fleet) -> None:
        process = await fleet.start(grace=2)
        await fleet.begin("effect", 1, seconds=20)
        await process.stop()
        (line,) = cut_off_lines(caplog)
        assert "effect call 1. Its outcome is unknown" in line
        await fleet.start()
        await asyncio.sleep(45)
        assert fleet.steps == {1: ["start"]}
        (incident,) = await fleet.incidents()
        assert incident["summary"] == "has an unknown outcome"
        assert "shutdown" in str(incident["error"])

    simulate(scenario)


@pytest.mark.slow
@on_sqlite
def test_a_task_that_ten_shutdowns_cut_off_has_an_incident_until_it_returns(simulate):
    async def scenario(fleet: Fleet) -> None:
        fleet.enqueue("async def", 1, seconds=20)
        for _ in range(10):
            assert await fleet.incidents() == []
            process = await fleet.start(grace=1)
            await asyncio.sleep(2)
            await process.stop()
        (incident,) = await fleet.incidents()
        assert incident["summary"] == "is cut off by every shutdown"
        await fleet.start()
        await asyncio.sleep(22)
        assert await fleet.incidents() == []

    simulate(scenario)


@EACH_WAY
async def test_an_atomic_job_that_is_cut_off_is_rolled_back_and_can_run_again_at_once(app_db, way):
    app = NonAtomicShop(app_db, way)
    release = threading.Event()
    starts = []

    def write(db: Session, key: int) -> None:
        db.execute(note(f"run {len(starts)}"))
        starts.append(key)
        if len(starts) == 1:
            release.wait(60)

    async def write_async(db: AsyncSession, key: int) -> None:
        await db.execute(note(f"run {len(starts)}"))
        starts.append(key)
        if len(starts) == 1:
            await asyncio.Event().wait()

    job = app.landed.job(key="{key}", retries=0)(write_async if app.is_async else write)
    async with app:
        for key in (1, 2):
            await asyncio.to_thread(app.commit, "enqueued", lambda db, key=key: job.later(db, key))
        worker = app.landed.worker(grace=0, concurrency=1)
        running = asyncio.create_task(worker.run())
        await until(lambda: starts)
        assert [(await job.get(key)).state for key in (1, 2)] == ["running", "pending"]
        worker.stop()
        await running
        await app.landed.worker(concurrency=1).run_until_idle()
        release.set()
        assert (await job.get(1)).failures == 0
    assert app.notes() == ["enqueued", "enqueued", "run 1", "run 2"]


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
async def test_a_job_that_is_cut_off_cannot_commit_on_a_connection_from_the_applications_creator(
    app_db,
):
    path = make_url(app_db.url).database
    engine = create_engine(
        app_db.url, creator=lambda: sqlite3.connect(path, check_same_thread=False)
    )
    notes.metadata.create_all(engine)
    landed = Landed("tests", engine)
    started, release, ended = threading.Event(), threading.Event(), threading.Event()

    @landed.around
    def watch(attempt):
        try:
            yield
        finally:
            ended.set()

    @landed.job
    def write(db: Session) -> None:
        started.set()
        release.wait(60)
        db.execute(note("late"))

    await landed.start()
    with Session(engine) as db, db.begin():
        write.later(db)
    worker = landed.worker(grace=0)
    running = asyncio.create_task(worker.run())
    await until(started.is_set)
    worker.stop()
    await running
    release.set()
    await until(ended.is_set)
    await landed.close()
    engine.dispose()
    assert app_db.count(notes) == 0


@pytest.mark.parametrize(
    ("options", "fix"),
    [
        ({"grace": 30, "worker": False}, "landed worker --grace 30"),
        ({"grace": -1}, "0 or more"),
        ({"grace": "30"}, "timedelta or a number"),
    ],
)
def test_install_rejects_a_grace_period_that_cannot_apply(options, fix):
    with pytest.raises(ConfigurationError, match=fix):
        install(Landed("shop"), FastAPI(), **options)
