"""A failing task runs at most 25 times. A release and its function's recovery bring its retry forward."""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from datetime import timedelta
from typing import Any

import pytest
from sqlalchemy.orm import Session

from landed import Retry, Snooze
from landed.testing import harness
from tests.support.databases import AppDb, on_sqlite
from tests.support.sample_app import SampleApp

MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)


class Service(SampleApp):
    """An application whose job raises the error that ``errors`` has for its item."""

    def __init__(self, db: AppDb, **options: Any) -> None:
        super().__init__(db)
        self.errors: dict[int, Exception] = {1: ConnectionError()}
        self.runs: Counter[int] = Counter()

        def index(db: Session, item: int) -> None:
            self.runs[item] += 1
            if item in self.errors:
                raise self.errors[item]

        self.index = self.landed.job(key="{item}", **options)(index)

    @asynccontextmanager
    async def in_harness(self) -> AsyncIterator[None]:
        with self.db.engine.connect() as conn, conn.begin():
            async with harness(self.landed, conn) as self.harness:
                yield

    async def wait(self, duration: timedelta) -> None:
        end = self.harness.now + duration
        while self.harness.now < end:
            with suppress(ConnectionError):
                await self.harness.settle(after=end - self.harness.now)

    async def fail_until_its_incident(self) -> None:
        self.enqueue(self.index, 1)
        while not self.db.incidents():
            await self.retry()


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("options", [{}, {"backoff": 0}])
async def test_a_failing_task_runs_at_most_25_times_in_its_three_days(app_db, options):
    app = Service(app_db, **options)
    async with app.in_harness():
        app.enqueue(app.index, 1)
        await app.wait(3 * DAY - HOUR)
        assert (await app.index.get(1)).state == "pending"
        await app.wait(2 * HOUR)
        assert (await app.index.get(1)).state == "parked"
    assert 15 < app.runs[1] <= 25


@pytest.mark.slow
@pytest.mark.parametrize("is_partial", [False, True])
async def test_a_functions_recovery_brings_its_retries_forward(app_db, is_partial):
    """In a partial outage, other tasks succeed all the time. Then a failing one must succeed."""
    app = Service(app_db)
    async with app.in_harness():
        app.enqueue(app.index, 1)
        for item in range(10, 22):
            if is_partial:
                app.enqueue(app.index, item)
            await app.wait(30 * MINUTE)
        runs = app.runs[1]
        while app.runs[1] == runs:  # the next retry then follows after hours
            await app.wait(30 * MINUTE)
        if is_partial:
            app.errors[2] = ConnectionError()
            app.enqueue(app.index, 2)
            await app.wait(10 * MINUTE)
        else:
            app.enqueue(app.index, 2)
        app.errors.clear()
        for _ in range(15):
            await app.wait(MINUTE)
        assert (await app.index.get(1)).state == "done"


@pytest.mark.slow
@on_sqlite
async def test_other_successes_do_not_use_up_the_runs_of_a_bad_payload(app_db):
    app = Service(app_db)
    async with app.in_harness():
        app.enqueue(app.index, 1)
        for item in range(10, 70):
            app.enqueue(app.index, item)
            await app.wait(MINUTE)
    assert app.runs[1] <= 14


@pytest.mark.slow
async def test_a_release_brings_retries_forward_and_further_restarts_do_not(app_db, monkeypatch):
    async with Service(app_db) as app:
        await app.fail_until_its_incident()
        await app.work()  # the first restart may have other settings
        for release, is_new in ("2", True), ("2", False), ("1", True), ("2", True):
            monkeypatch.setenv("LANDED_RELEASE", release)
            runs = app.runs[1]
            await app.work()
            assert app.runs[1] == runs + is_new


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("wait", ["Retry", "Snooze", "reschedule"])
async def test_a_release_does_not_shorten_a_wait_that_the_application_chose(
    app_db, wait, monkeypatch
):
    async with Service(app_db) as app:
        await app.fail_until_its_incident()
        if wait == "reschedule":
            with app.sessions.begin() as db:
                app.index.reschedule(db, 1, after=DAY)
        else:
            app.errors[1] = {"Retry": Retry, "Snooze": Snooze}[wait](after=DAY)
            await app.retry()
        runs = app.runs[1]
        monkeypatch.setenv("LANDED_RELEASE", "2")
        await app.work()
        assert app.runs[1] == runs
