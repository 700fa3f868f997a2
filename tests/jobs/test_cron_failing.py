"""The ticks of a job without a ``tick`` parameter wait for its unfinished run, but never for long."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed
from landed.testing import harness
from tests.support.mail import MailServer
from tests.support.sample_app import SampleApp
from tests.support.virtual_time import Fleet, Process
from tests.system.cost.meters import PostgresMeter, SqliteMeter

pytestmark = pytest.mark.slow_after_first

START = datetime(2030, 1, 1, 0, 1, tzinfo=UTC)
HOUR = timedelta(hours=1)


async def run_hours(
    app: SampleApp, hours: int, prepare: Callable[[Session], object] = lambda db: None
) -> None:
    """Run an application from ``START``, and ignore the failures of its jobs."""
    with app.sessions.kw["bind"].connect() as conn, conn.begin():
        async with harness(app.landed, conn, now=START) as world:
            app.world = world
            with app.sessions.begin() as db:
                prepare(db)
            while world.now < START + hours * HOUR:
                with suppress(KeyError):
                    await world.settle(after=START + hours * HOUR)
        conn.rollback()
    conn.engine.dispose()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "takes_tick", "counts"),
    [
        ({}, False, range(6, 9)),
        ({"run_missed": True}, False, [12]),
        ({"run_missed": False}, True, [12]),
    ],
)
async def test_after_an_hour_of_failures_only_runs_that_differ_are_all_repeated(
    app_db, options, takes_tick, counts
):
    app, runs = SampleApp(app_db), []

    def summary(db: Session) -> None:
        if app.world.now < START + HOUR:
            raise KeyError
        runs.append(app.world.now)

    def report(db: Session, tick: datetime) -> None:
        summary(db)

    app.landed.job(cron="*/10 * * * *", backoff=300, **options)(report if takes_tick else summary)
    await run_hours(app, 2)
    assert len(runs) in counts


@pytest.mark.parametrize("options", [{"retries": 0}, {"backoff": 3 * HOUR}])
async def test_a_schedule_continues_beside_a_run_that_is_parked_or_has_a_long_backoff(
    app_db, options
):
    app, calls = SampleApp(app_db), []

    @app.landed.job(cron="*/10 * * * *", **options)
    def summary(db: Session) -> None:
        calls.append(app.world.now.minute)
        if len(calls) == 1:
            raise KeyError

    await run_hours(app, 1)
    assert calls == [10, 20, 30, 40, 50, 0]


@pytest.mark.parametrize(("takes_tick", "mails"), [(False, 1), (True, 6)])
async def test_no_equal_tick_repeats_the_mail_of_a_parked_run(app_db, takes_tick, mails):
    app, server = SampleApp(app_db), MailServer()

    def remind(db: Session) -> None:
        server.send("ann")
        raise KeyError

    def report(db: Session, tick: datetime) -> None:
        remind(db)

    app.landed.job(cron="*/10 * * * *")(report if takes_tick else remind)
    await run_hours(app, 1)
    assert len(server.accepted) == mails


@pytest.mark.slow
@pytest.mark.parametrize(("options", "counts"), [({}, [20]), ({"backoff": 1}, range(2, 6))])
async def test_a_failing_schedule_with_an_incident_runs_at_each_tick_unless_it_has_a_backoff(
    app_db, options, counts
):
    app, calls = SampleApp(app_db), []

    @app.landed.job(cron="* * * * *", **options)
    def sweep(db: Session) -> None:
        calls.append(app.world.now)
        if app.world.now < START + HOUR * 0.75:
            raise KeyError

    await run_hours(app, 1)
    minutes = [(call - START) / timedelta(minutes=1) for call in calls]
    assert sum(24.5 < minute < 44.5 for minute in minutes) in counts
    assert sum(minute > 44.5 for minute in minutes) <= 17, "the failed ticks have piled up"


@pytest.mark.parametrize("is_rescheduled", [False, True])
async def test_a_tick_does_not_wait_for_a_run_that_the_application_has_delayed(
    app_db, is_rescheduled
):
    app, calls = SampleApp(app_db), []

    @app.landed.job(cron="*/30 * * * *")
    def summary(db: Session) -> None:
        calls.append(app.world.now.minute)

    def delay(db: Session) -> None:
        if is_rescheduled:
            summary.reschedule(db, summary.later(db, START).key, after=HOUR * 0.75)
        else:
            summary.options(after=HOUR * 0.75).later(db, START)

    await run_hours(app, 1, delay)
    assert calls == [30, 46, 0]


@pytest.mark.slow
@pytest.mark.parametrize("database", ["sqlite", "postgres"])
async def test_a_waiting_tick_reads_as_many_rows_for_any_backlog(
    database, request, tmp_path, monkeypatch
):
    if database == "sqlite":
        meter = SqliteMeter(tmp_path, monkeypatch)
    else:
        meter = PostgresMeter(request.getfixturevalue("postgres_cluster"))
    engine = create_engine(meter.url)
    landed, counts = Landed("tests", sessions := sessionmaker(engine)), []

    @landed.job(cron="* * * * *")
    def summary(db: Session) -> None: ...

    await landed.start()
    scheduler = landed.worker(queues=["handle"]).loops[0]
    scheduler.now = lambda: START
    await scheduler.run_once()
    scheduler.now = lambda: START + HOUR
    for hours in range(150), range(150, 1500):
        with sessions.begin() as db:
            for first in hours[::10]:  # the meters are slow with large statements
                summary.later_many(db, [(START - (first + n) * HOUR,) for n in range(10)])
        meter.reset()
        assert await scheduler.run_once() == 0
        counts.append(sum(statement.rows for statement in meter.take()))
    await landed.close()
    engine.dispose()
    meter.close()
    assert 0 < counts[1] <= 2 * counts[0]


async def start(
    fleet: Fleet, work: Callable[[], object], *, atomic: bool, **options: Any
) -> Process:
    """Start a worker that calls ``work`` every minute."""

    def in_transaction(db: Session) -> None:
        work()

    def outside() -> None:
        work()

    process = Process(fleet)
    register = process.landed.job(name="summary", cron="* * * * *", atomic=atomic, **options)
    register(in_transaction if atomic else outside)
    fleet.processes.append(process)
    await process.call(process.start_worker(is_embedded=False))
    return process


@pytest.mark.slow
def test_a_tick_waits_for_a_run_within_its_timeout(simulate):
    starts_s: list[float] = []

    def work() -> None:
        starts_s.append(time.monotonic())
        time.sleep(130)

    async def scenario(fleet: Fleet) -> None:
        await start(fleet, work, atomic=False)
        await asyncio.sleep(200)
        assert starts_s[1:] == [pytest.approx(starts_s[0] + 132, abs=2)]

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize(("atomic", "hangs"), [(False, 1), (True, 1), (True, 2)])
def test_a_schedule_continues_beside_a_run_that_hangs(simulate, atomic, hangs):
    """After two hanging calls, an atomic run is held back until another run has succeeded."""
    calls: list[None] = []

    def work() -> None:
        calls.append(None)
        time.sleep(3000 if len(calls) <= hangs else 0)

    async def scenario(fleet: Fleet) -> None:
        await start(fleet, work, atomic=atomic, timeout=5)
        await asyncio.sleep(190)
        assert len(calls) >= hangs + 2

    simulate(scenario)


@pytest.mark.slow
def test_a_schedule_continues_beside_a_frozen_worker_that_cannot_report_its_run(simulate):
    calls: list[None] = []

    async def scenario(fleet: Fleet) -> None:
        def work() -> None:
            calls.append(None)
            if len(calls) == 1:
                fleet.machine.freeze(1000)
                time.sleep(1)

        frozen = await start(fleet, work, atomic=False, timeout=20)
        await asyncio.sleep(70)
        await start(fleet, work, atomic=False, timeout=20)
        await asyncio.sleep(130)
        fleet.machine.resume(frozen.host.name)
        assert len(calls) >= 3

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize("atomic", [False, True])
def test_a_schedule_continues_after_the_worker_of_its_run_has_died(simulate, atomic):
    calls: list[None] = []

    async def scenario(fleet: Fleet) -> None:
        def work() -> None:
            calls.append(None)
            if len(calls) == 1:
                fleet.machine.die()

        dead = await start(fleet, work, atomic=atomic)
        while not calls:
            await asyncio.sleep(1)
        await dead.exit()
        await start(fleet, work, atomic=atomic)
        await asyncio.sleep(130)
        assert len(calls) == 4

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize("simulate", ["postgres"], indirect=True)  # SQLite runs one at a time
def test_a_tick_waits_for_a_run_that_has_started_late(simulate):
    async def scenario(fleet: Fleet) -> None:
        process, steps = Process(fleet), []
        fleet.processes.append(process)

        @process.landed.job(cron="* * * * *", atomic=False, timeout=200)
        def sweep() -> None:
            steps.append("start")
            time.sleep(150)
            steps.append("end")

        await process.call(process.landed.start())
        with process.sessions.begin() as db:
            sweep.later(db, START)
        await asyncio.sleep(300)
        await process.call(process.start_worker(is_embedded=False))
        await asyncio.sleep(155)
        assert steps[:2] == ["start", "end"]

    simulate(scenario)
