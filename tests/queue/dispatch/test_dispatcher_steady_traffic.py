"""When tasks arrive one at a time, a worker skips the claims that would find nothing, and no others."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable
from contextlib import nullcontext
from typing import Any

import pytest
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.providers import Stripe
from landed.queue.dispatch import dispatcher, loops, wakeups
from tests.support.counting_proxy import CountingProxy
from tests.support.databases import on_postgres
from tests.support.recording_app import NEVER_S, App
from tests.support.sample_app import until
from tests.support.simulated import this_host
from tests.support.statement_counts import documented
from tests.support.virtual_time import Fleet

SECRET = "whsec_of_the_tests_0123456789"
INTERVAL_S = 0.03
"""The virtual time between arrivals. It is longer than a debounce, and shorter than a rest."""

with_notifications = pytest.mark.parametrize("simulate", ["postgres"], indirect=True)


class Traffic:
    """Counts each process's claims, and delivers notifications, which the simulated machine does not."""

    def __init__(self) -> None:
        self.claims: Counter[str] = Counter()
        self.listeners: list[Callable[[str], None]] = []

    async def announce(self, times: int = 1) -> None:
        """Notify the workers in the order of their start, so that the first one wins if it tries."""
        for _ in range(times):
            for listener in self.listeners:
                listener("web")
                await asyncio.sleep(INTERVAL_S / len(self.listeners))


@pytest.fixture
def traffic(monkeypatch: pytest.MonkeyPatch) -> Traffic:
    traffic = Traffic()
    claim = dispatcher.claim_due

    def count(*args: Any) -> Any:
        traffic.claims[this_host()] += 1
        return claim(*args)

    monkeypatch.setattr(dispatcher, "claim_due", count)
    monkeypatch.setattr(
        "landed.worker.worker.listen", lambda _, call: nullcontext(traffic.listeners.append(call))
    )
    return traffic


# --- Claims, in virtual time


@pytest.mark.slow
@with_notifications
@pytest.mark.parametrize("kind", ["atomic", "async def"])
def test_a_job_takes_one_claim_and_a_worker_that_gets_none_rests(simulate, traffic, kind):
    async def scenario(fleet: Fleet) -> None:
        busy = await fleet.start()
        idle = await fleet.start()
        await asyncio.sleep(0.5)
        traffic.claims.clear()
        for key in range(24):
            fleet.enqueue(kind, key, seconds=0)
            await traffic.announce()
            assert key in fleet.steps
        assert traffic.claims[busy.host.name] == 24
        assert traffic.claims[idle.host.name] <= 10

    simulate(scenario)


@pytest.mark.slow
@with_notifications
def test_a_full_worker_leaves_a_job_to_a_resting_one(simulate, traffic):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start(concurrency=3)  # one slot is reserved for other functions
        await fleet.start()
        await asyncio.sleep(0.5)
        for key in range(9):
            fleet.enqueue("async def", key, seconds=0 if key < 6 else 60)
            await traffic.announce()
        await asyncio.sleep(dispatcher.POSTPONED_CLAIM_S)
        assert fleet.steps[7] == fleet.steps.get(8) == ["start"]

    simulate(scenario)


@with_notifications
@pytest.mark.parametrize("case", ["own process", "own queues", "slow", "backlog", "polls", "quiet"])
def test_a_worker_does_not_rest_while_a_task_may_depend_on_it(simulate, traffic, monkeypatch, case):
    monkeypatch.setattr(dispatcher, "POSTPONED_CLAIM_S", 0.5 if case == "quiet" else NEVER_S)

    async def scenario(fleet: Fleet) -> None:
        process = await fleet.start(
            concurrency=1, queues=["handle"] if case == "own queues" else None
        )
        if case == "slow":
            await fleet.begin("async def", 0, seconds=0.3)
        if case == "backlog":
            for key in range(10, 20):
                fleet.enqueue("async def", key, seconds=60)
        await asyncio.sleep(5.5 if case == "polls" else 0.5)
        await traffic.announce(0 if case == "polls" else 4)
        await asyncio.sleep(1.2 if case == "quiet" else 0)
        if case == "own process":
            with process.sessions.begin() as db:
                process.functions["atomic"].later(db, 1, 0)
        else:
            fleet.enqueue("effect" if case == "backlog" else "atomic", 1, seconds=0)
        await traffic.announce()
        assert 1 in fleet.steps

    simulate(scenario)


@pytest.mark.slow
def test_without_notifications_steady_jobs_do_not_wait_for_the_poll(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await asyncio.sleep(0.5)
        await fleet.begin("atomic", 0, seconds=0)
        for key in range(1, 20):
            fleet.enqueue("atomic", key, seconds=0)
            await asyncio.sleep(INTERVAL_S)
            assert key - len(fleet.steps) < 6

    simulate(scenario)


@pytest.mark.slow
def test_without_notifications_a_job_that_arrived_during_a_slow_one_follows_it(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await asyncio.sleep(0.5)
        await fleet.begin("async def", 0, seconds=0.3)
        fleet.enqueue("async def", 1, seconds=0)
        await until(lambda: "end" in fleet.steps[0])
        await asyncio.sleep(INTERVAL_S)
        assert 1 in fleet.steps

    simulate(scenario)


# --- A task that makes another one due


@pytest.mark.slow
@pytest.mark.usefixtures("traffic")
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
@pytest.mark.parametrize(
    "cause", ["own session", "other session", "atomic=False", "order key", "limit", "retry", "slot"]
)
async def test_a_task_that_another_has_made_due_waits_for_no_timer(
    app_db, monkeypatch, driver, cause
):
    if cause == "other session" and not app_db.is_postgres:
        pytest.skip("On SQLite, the task's own transaction holds the write lock.")
    monkeypatch.setattr(wakeups.Signal, "wake_later", lambda *_: None)
    monkeypatch.setattr(wakeups, "DEBOUNCE_S", NEVER_S)
    monkeypatch.setattr(loops, "_SHORT_TASK_S", NEVER_S)
    app = App(app_db.url, driver)
    stripe = app.landed.webhooks(Stripe(SECRET), order_by="{id}")
    calls = []

    def has_successor() -> bool:
        calls.append(cause)
        if cause == "retry" and len(calls) < 4:
            raise ValueError
        return len(calls) < 4 and cause in ("own session", "other session", "atomic=False")

    def step_alone(n: int) -> None:
        if has_successor():
            with app.sessions.begin() as db:
                job.later(db, n + 1)

    async def step_alone_async(n: int) -> None:
        if has_successor():
            await app.enqueue(job, n + 1)

    def step(db: Session, n: int) -> None:
        if cause != "own session":
            step_alone(n)
        elif has_successor():
            job.later(db, n + 1)

    async def step_async(db: AsyncSession, n: int) -> None:
        if cause != "own session":
            await step_alone_async(n)
        elif has_successor():
            await job.later(db, n + 1)

    if cause == "atomic=False":
        job = app.landed.job(atomic=False)(step_alone_async if app.is_async else step_alone)
    else:
        register = app.landed.job(backoff=0, concurrency=1 if cause == "limit" else None)
        job = register(step_async if app.is_async else step)
    handle_paid(app, stripe, calls)
    async with app.started():
        if cause == "order key":
            for n in range(4):
                await stripe.receive(*stripe.provider.sign("paid", {"id": "1"}, f"evt_{n}"))
        else:
            await app.enqueue(job, *range(4 if cause in ("limit", "slot") else 1))
        async with app.working(queues=["handle"], concurrency=1 if cause == "slot" else 8):
            await until(lambda: len(calls) == 4)


def handle_paid(app: App, source: Any, calls: list[str]) -> None:
    def handle(event: ReceivedEvent, db: Session) -> None:
        calls.append(event.id)

    async def handle_async(event: ReceivedEvent, db: AsyncSession) -> None:
        calls.append(event.id)

    source.on("paid")(handle_async if app.is_async else handle)


# --- Round trips


@on_postgres
@pytest.mark.parametrize("driver", ["psycopg2", "psycopg", "asyncpg", "psycopg_async"])
async def test_a_webhook_and_its_notification_take_the_documented_round_trips(app_db, driver):
    with CountingProxy(app_db.url) as proxy:
        app = App(proxy.url, driver)
        stripe = app.landed.webhooks(Stripe(SECRET))
        handle_paid(app, stripe, [])

        async def deliver(id: str) -> list[str]:
            delivery = stripe.provider.sign("paid", {}, id)
            proxy.completed.clear()
            if app.is_async:
                assert (await stripe.receive(*delivery)).status_code == 200
            else:
                assert stripe.receive_sync(*delivery).status_code == 200
            await asyncio.to_thread(app.landed.runtime.notifier.close)  # sends what is pending
            return list(proxy.completed)

        async with app.started():
            # The minimum leaves out the statements that open connections.
            round_trips = min([await deliver(f"evt_{n}") for n in range(4)], key=len)
            assert round_trips[documented("Store the webhook") :] == ["NOTIFY"]
            assert "NOTIFY" not in await deliver("evt_0")


@on_postgres
async def test_behind_a_pooler_asyncpg_notifies_in_a_transaction(app_db, monkeypatch):
    monkeypatch.setattr("landed.db.connections.engines.is_behind_pooler", lambda _: True)
    with CountingProxy(app_db.url) as proxy:
        async with App(proxy.url).started() as app:
            await app.enqueue(app.record, 1)
            await until(lambda: "NOTIFY" in proxy.completed)
            assert proxy.completed[proxy.completed.index("NOTIFY") - 1] == "BEGIN"
