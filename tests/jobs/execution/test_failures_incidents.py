"""When the incident of a task that is still being retried opens, stays open and closes."""

from __future__ import annotations

import asyncio
import itertools
import threading
from datetime import timedelta
from typing import Any, Literal

import pytest
from pydantic import create_model
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from landed import Snooze, current_attempt
from tests.support.async_drivers import ASYNC_DRIVERS, EACH_WAY, async_url
from tests.support.databases import AppDb
from tests.support.sample_app import SampleApp, until

MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)


class Poller(SampleApp):
    """An application with one job, which raises ``error`` or else snoozes."""

    def __init__(self, db: AppDb, way: str = "sync", **options: Any) -> None:
        super().__init__(db, None if way == "sync" else way)
        self.error: Exception | None = None
        self.numbers: list[int] = []

        def poll(db: Session, parcel: int) -> None:
            self.numbers.append(current_attempt().number)
            raise self.error or Snooze(after=5 * MINUTE)

        async def poll_async(db: AsyncSession, parcel: int) -> None:
            await db.run_sync(poll, parcel)

        register = self.landed.job(key="{parcel}", **options)
        self.job = register(poll if way == "sync" else poll_async)

    async def __aenter__(self) -> Any:
        await super().__aenter__()

        def enqueue() -> None:
            with Session(self.db.engine) as db, db.begin():
                self.job.later(db, 1)

        await asyncio.to_thread(enqueue)
        return self

    async def run(self, times: int, *, every: timedelta, error: Exception | None = None) -> None:
        self.error = error
        expected_count = len(self.numbers) + times
        for _ in range(times):
            self.db.age_tasks(every)
            await self.work()
        assert len(self.numbers) == expected_count

    async def work(self) -> None:
        """Run the job at most once, although a random delay can be almost zero."""
        await self.landed.worker().run_until_idle(rounds_max=1)

    async def observe(self) -> tuple[str, list[str]]:
        """Return the job's state, and the kinds of the open incidents."""
        return (await self.job.get(1)).state, [one["kind"] for one in await self.incidents()]


FAILING, WAITING = ("pending", ["failing"]), ("pending", [])


@pytest.mark.slow
@EACH_WAY
async def test_a_snooze_an_hour_after_the_last_failure_restores_the_default_retries(app_db, way):
    async with Poller(app_db, way) as app:
        await app.run(10, every=10 * MINUTE, error=ConnectionError())
        await app.run(5, every=11 * MINUTE)
        assert await app.observe() == FAILING
        await app.run(1, every=11 * MINUTE)
        assert await app.observe() == WAITING
        await app.run(1, every=4 * DAY, error=ConnectionError())
        assert (app.numbers[-1], await app.observe()) == (1, WAITING)


@pytest.mark.slow
async def test_a_recovered_job_outlasts_another_short_outage_without_an_incident(app_db):
    async with Poller(app_db) as app:
        await app.run(1, every=MINUTE, error=ConnectionError())
        await app.run(1, every=2 * HOUR)
        app.error = ConnectionError()
        await app.retry(9)  # as if each random delay were zero
        app_db.age_tasks(3.5 * MINUTE)
        await app.work()
        assert (app.numbers[-1], await app.observe()) == (9, WAITING)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "gap", "failures", "state"),
    [
        ({}, 50 * MINUTE, 11, FAILING),
        ({"backoff": 2 * HOUR}, 3 * HOUR, 12, FAILING),
        ({"retries": 3}, 2 * HOUR, 4, ("parked", ["failing"])),
    ],
)
async def test_a_job_that_alternates_between_snooze_and_a_bug_keeps_its_incident(
    app_db, options, gap, failures, state
):
    async with Poller(app_db, **options) as app:
        for _ in range(failures):
            await app.run(1, every=gap)
            await app.run(1, every=gap, error=KeyError())
        assert await app.observe() == state
        app.error = None
        app_db.age_tasks(gap)
        await app.work()
        assert await app.observe() == state


@pytest.mark.slow
async def test_a_job_that_always_fails_after_its_timeout_is_eventually_parked(app_db):
    app, may_end = SampleApp(app_db), threading.Semaphore(0)

    @app.landed.job(atomic=False, timeout=0.05, key="{report}")
    def export(report: int) -> None:
        assert may_end.acquire(timeout=60)
        raise ConnectionError

    async with app:
        app.enqueue(export, 1)
        for runs, delay in enumerate([HOUR] * 10 + [2 * DAY] * 2, 1):
            app_db.age_tasks(delay)
            await app.work()  # returns when the job is overdue
            (incident,) = await app.incidents()
            may_end.release()
            await until(lambda runs=runs: export.get_sync(1).failures == runs)
            assert incident["kind"] == ("task_overdue" if runs <= 10 else "failing")
            assert "restart" in incident["description"] + incident["error"]["text"]
        assert (await export.get(1)).state == "parked"


@pytest.mark.slow
@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_a_job_that_gets_no_connection_has_an_incident_until_it_has_run(app_db, driver):
    app = SampleApp(app_db, driver)
    url = async_url(app_db.url, driver)
    engine = create_async_engine(url, pool_size=1, max_overflow=0, pool_timeout=0.01)
    app.sessions.configure(bind=engine)

    @app.landed.job(key="{order}", retries=0)
    async def send(db: AsyncSession, order: int) -> None: ...

    async with app:
        async with app.sessions.begin() as db:
            await send.later(db, 1)
        async with engine.connect():
            await app.retry(10)
            assert await app.incidents() == []
            await app.retry(10)
            (incident,) = await app.incidents()
            assert "cannot start without a connection" in incident["error"]["text"]
        await app.retry()
        assert ((await send.get(1)).state, await app.incidents()) == ("done", [])


async def test_an_unreadable_job_gets_an_incident_although_its_stored_error_is_shortened(app_db):
    codes = ["".join(letters) for letters in itertools.product("ABCDEF", repeat=3)]

    def release(*currencies: str) -> tuple[SampleApp, Any, Any]:
        def convert(db, price): ...

        price = create_model("Price", currency=(Literal[currencies], ...))
        convert.__annotations__ = {"db": Session, "price": price}
        app = SampleApp(app_db)
        return app, app.landed.job(convert), price

    old, job, price = release(*codes, "HRK")
    async with old:
        old.enqueue(job, price(currency="HRK"))
    async with release(*codes)[0] as new:
        await new.retry()
        assert await new.incidents() == []
        await new.retry()
        assert [incident["kind"] for incident in await new.incidents()] == ["unreadable"]
