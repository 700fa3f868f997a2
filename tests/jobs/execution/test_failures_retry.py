"""``Retry``, ``Snooze`` and ``current_attempt``. The model test covers them together with crashes and deploys."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import Batch, ConfigurationError, Landed, Result, Retry, Snooze, current_attempt
from landed.providers import Stripe
from landed.testing import harness_sync
from landed.testing.sync_harness import SyncHarness
from tests.support.async_drivers import EACH_WAY
from tests.support.databases import on_postgres, on_sqlite
from tests.support.keyed import request_key
from tests.support.non_atomic_shop import NonAtomicShop
from tests.support.sample_app import SECRET, SampleApp, note
from tests.support.virtual_time import Fleet

HOUR = timedelta(hours=1)


@contextmanager
def simulated_clock(app: SampleApp) -> Iterator[SyncHarness]:
    engine = app.sessions.kw["bind"]
    with engine.connect() as conn, conn.begin() as transaction:
        with harness_sync(app.landed, conn) as harness:
            yield harness
        transaction.rollback()
    engine.dispose()


@EACH_WAY
@pytest.mark.slow
async def test_a_function_that_waits_is_rolled_back_and_uses_no_retry(app_db, way, caplog):
    app, attempts = NonAtomicShop(app_db, way), {"handler": [], "job": [], "done": []}

    def work(db: Session, then: Any = None) -> None:
        attempt = current_attempt()
        attempts[attempt.kind].append((attempt.number, attempt.is_last))
        db.execute(note(attempt.kind))
        if then:
            then.later(db, 1)
        if len(attempts[attempt.kind]) < 3:
            raise Snooze(after=HOUR)

    def handle(db: Session, event: Any) -> None:
        work(db, job)

    def run(db: Session, order: int) -> None:
        work(db, ship)

    def finish(db: Session, result: Result) -> None:
        work(db)

    async def handle_async(db: AsyncSession, event: Any) -> None:
        await db.run_sync(handle, event)

    async def run_async(db: AsyncSession, order: int) -> None:
        await db.run_sync(run, order)

    async def finish_async(db: AsyncSession, result: Result) -> None:
        await db.run_sync(finish, result)

    @app.landed.effect(app.api, key="{order}")
    def ship(api: Any, order: int) -> Any:
        return api.post("/parcels")

    app.stripe.on("paid", retries=0)(handle_async if app.is_async else handle)
    job = app.landed.job(retries=0)(run_async if app.is_async else run)
    ship.done(retries=0)(finish_async if app.is_async else finish)
    async with app:
        await app.deliver("paid", {})
        await app.work()
        assert (len(attempts["handler"]), app.notes()) == (1, [])
        await app.retry(6)
        assert await app.incidents() == []
    assert attempts == {kind: [(1, True)] * 3 for kind in attempts}
    assert (app.notes(), len(app.requested)) == (["handler", "job", "done"], 1)
    assert [one.message for one in caplog.records if one.levelno >= logging.WARNING] == []


@pytest.mark.parametrize(
    ("after", "seconds"), [(90, 90), (HOUR, 3600), (0, 1), ("future", 7200), ("past", 1)]
)
def test_a_job_runs_again_at_the_time_that_it_has_named(app_db, after, seconds):
    app, calls = SampleApp(app_db), []

    @app.landed.job(atomic=False)
    def poll() -> None:
        calls.append(harness.now)
        times = {"future": harness.now + 2 * HOUR, "past": harness.now - HOUR}
        if len(calls) == 1:
            raise Snooze(after=times.get(after, after))

    with simulated_clock(app) as harness:
        app.enqueue(poll)
        harness.settle(after=3 * HOUR)
    assert (calls[1] - calls[0]).total_seconds() == pytest.approx(seconds, abs=0.5)


@pytest.mark.slow
@pytest.mark.parametrize("form", ["from", "within except", "from None"])
async def test_retry_counts_as_a_failure_and_the_incident_names_its_cause(app_db, form, caplog):
    app, numbers = SampleApp(app_db), []

    @app.landed.job(retries=2)
    def push(db: Session) -> None:
        numbers.append(current_attempt().number)
        try:
            {}["tracking_number"]
        except KeyError as e:
            if form == "within except":
                raise Retry(after=HOUR)  # noqa: B904  # as Celery's users write it
            raise Retry(after=HOUR) from (e if form == "from" else None)

    async with app:
        app.enqueue(push)
        await app.work()
        assert numbers == [1]
        await app.retry(5)
        (incident,) = await app.incidents()
    expected = "Retry: " if form == "from None" else "KeyError: 'tracking_number'"
    assert (numbers, incident["error"]["text"].startswith(expected)) == ([1, 2, 3], True)
    assert caplog.messages[0].partition(": ")[2].startswith(expected)


@pytest.mark.parametrize("request_class", [Retry, Snooze])
async def test_a_far_date_does_not_break_the_dashboard(app_db, request_class):
    app = SampleApp(app_db)

    @app.landed.job(key="{order}")
    def wait(db: Session, order: int) -> None:
        raise request_class(after=datetime.max.replace(tzinfo=ZoneInfo("America/Adak")))

    async with app:
        app.enqueue(wait, 7)
        await app.work()
        for path in ("activity", "incidents", "workers", "find?q=order/7"):
            assert (await app.http("GET", f"/api/{path}")).status_code == 200
        assert (await wait.get(7)).failures == (request_class is Retry)


@pytest.mark.slow_after_first
def test_a_job_can_snooze_across_days_without_a_worker(simulate):
    async def scenario(fleet: Fleet) -> None:
        fleet.waiting.add(1)
        fleet.enqueue("limited", 1, seconds=0)
        await fleet.start()
        for hours in (0, 48, 48):
            fleet.machine.skip(hours * 3600)
            await asyncio.sleep(3)
        assert (len(fleet.steps[1]), fleet.count_incidents()) == (3, 0)

    simulate(scenario, retries=0)


@pytest.mark.parametrize(("order_by", "expected"), [(None, ["evt_2"]), ("{id}", [])])
async def test_only_with_order_by_does_a_waiting_handler_hold_up_later_events(
    app_db, order_by, expected
):
    app, may_run = SampleApp(app_db), {"evt_2"}
    app.landed = Landed("tests", app.sessions)
    app.stripe = app.landed.webhooks(Stripe(SECRET), order_by=order_by)

    @app.stripe.on("paid")
    def paid(db: Session, event: Any) -> None:
        if event.id not in may_run:
            raise Snooze(after=HOUR)
        db.execute(note(event.id))

    async with app:
        for id in ("evt_1", "evt_2"):
            await app.deliver("paid", {"id": "pi_1"}, id)
        await app.work()
        assert app.notes() == expected
        may_run.add("evt_1")
        await app.retry()
    assert app.notes() == (["evt_1", "evt_2"] if order_by else ["evt_2", "evt_1"])


@on_postgres
async def test_one_waiting_item_does_not_delay_the_rest_of_its_batch(app_db, caplog):
    app = SampleApp(app_db)

    @app.landed.job(batch=10, retries=0)
    def pack(db: Session, orders: Batch[int]) -> None:
        for order in orders:
            db.execute(note(str(order)))
            if order == 2:
                raise Snooze(after=HOUR)

    async with app:
        for order in (1, 2, 3):
            app.enqueue(pack, order)
        await app.work()
        assert (sorted(app.notes()), await app.incidents()) == (["1", "3"], [])
    assert [one.message for one in caplog.records if one.levelno >= logging.WARNING] == []


@pytest.mark.parametrize(
    ("after", "message"),
    [(-1, "0 or more"), (-HOUR, "0 or more"), (datetime(2030, 1, 1), "time zone")],
)
def test_a_negative_or_naive_time_is_rejected(after, message):
    with pytest.raises(ConfigurationError, match=message):
        Snooze(after=after)
    assert Snooze(after=datetime(2030, 1, 1, tzinfo=UTC))


@on_sqlite
@pytest.mark.parametrize("is_async", [False, True])
async def test_retry_in_an_effect_opens_an_incident_that_names_the_alternative(app_db, is_async):
    app = SampleApp(app_db)

    def send(api: Any, order: int) -> Any:
        if order:
            raise Snooze(after=1)
        return api.post("/parcels")

    async def send_async(api: Any, order: int) -> None:
        await send(api, order)

    ship = app.landed.effect(app.api, key="{order}")(send_async if is_async else send)
    async with app:
        app.enqueue(ship, 1)
        await app.work()
        assert "NotSentError" in str(await app.incidents())
        assert (await ship.get(1)).succeeded is None


@EACH_WAY
async def test_retry_under_run_saves_nothing_and_names_the_alternative(app_db, way):
    app, errors = NonAtomicShop(app_db, way), [Snooze(after=1)]

    def create(db: Session) -> None:
        db.execute(note("created"))
        if errors:
            raise errors.pop()

    async def create_async(db: AsyncSession) -> None:
        await db.run_sync(create)

    def run_sync() -> None:
        with app.sessions() as db:
            app.landed.run_sync(create, request_key("1"), db)

    async def run() -> None:
        if not app.is_async:
            return await asyncio.to_thread(run_sync)
        async with app.sessions() as db:
            return await app.landed.run(create_async, request_key("1"), db)

    async with app:
        with pytest.raises(ConfigurationError, match="retryable=True"):
            await run()
        await run()
    assert app.notes() == ["created"]


@pytest.mark.slow
@pytest.mark.parametrize("is_effect", [False, True])
async def test_only_the_attempt_after_which_landed_stops_is_the_last(app_db, is_effect):
    app, attempts = SampleApp(app_db), []

    def fail(_: Any, order: int) -> None:
        attempts.append((current_attempt().number, current_attempt().is_last))
        raise ConnectionResetError

    if is_effect:
        task = app.landed.effect(key="{order}", on_unknown="retry", retries=2)(fail)
    else:
        task = app.landed.job(name="fail", atomic=False, retries=2)(lambda order: fail(None, order))
    async with app:
        app.enqueue(task, 1)
        await app.retry(5)
    assert attempts == [(1, False), (2, False), (3, True)]


@on_sqlite
@pytest.mark.slow
def test_with_default_retries_the_last_attempt_comes_after_three_days(app_db):
    app, attempts = SampleApp(app_db), []

    @app.landed.job(backoff=12 * HOUR)
    def fail(db: Session) -> None:
        attempts.append((harness.now, current_attempt().is_last))
        raise ValueError

    with simulated_clock(app) as harness:
        app.enqueue(fail)
        for _ in range(40):
            with suppress(ValueError):
                harness.settle(after=24 * HOUR)
    assert [is_last for _, is_last in attempts] == [False] * (len(attempts) - 1) + [True]
    assert attempts[-1][0] - attempts[0][0] > 72 * HOUR


def test_there_is_no_current_attempt_outside_a_task():
    with pytest.raises(LookupError, match="in a job, a handler"):
        current_attempt()
