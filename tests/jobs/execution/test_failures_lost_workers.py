"""The incident about a task that keeps losing its worker. All waits are in virtual time."""

from __future__ import annotations

import asyncio

import pytest
from sqlalchemy import select, text, update
from sqlalchemy.orm import Session

from landed.db.schema.tables import incidents, tasks
from tests.support.databases import on_sqlite
from tests.support.effect_shop import EffectShop
from tests.support.virtual_time import Fleet

pytestmark = pytest.mark.slow_after_first

TAKEOVER_S = 60
"""How long a started task with ``atomic=False`` waits for its lost worker."""


async def lose_workers(fleet: Fleet, count: int) -> None:
    """Start workers one after another, and kill each when it has started a task."""
    for _ in range(count):
        fleet.steps.clear()
        process = await fleet.start()
        async with asyncio.timeout(90):
            while not fleet.steps:
                await asyncio.sleep(0.5)
        await process.exit()
        await asyncio.sleep(15)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["atomic", "def"])
def test_the_third_lost_worker_opens_an_incident_that_a_success_closes(simulate, kind, caplog):
    async def scenario(fleet: Fleet) -> None:
        fleet.enqueue(kind, 1, seconds=20)
        await lose_workers(fleet, 3)
        assert fleet.count_incidents() == 0  # only the next claim finds the third loss
        await lose_workers(fleet, 1)
        # On SQLite, the task's transaction can have held up every heartbeat.
        (incident,) = [one for one in await fleet.incidents() if one["kind"] != "no_worker"]
        name = fleet.web.functions[kind].name
        assert f"`landed pause function {name}`" in incident["description"]
        assert incident["kind"] == "worker_lost"
        with fleet.web.engine.connect() as conn:
            assert conn.scalar(select(incidents.c.kind)) == "worker_lost"
        fleet.recovered.add(1)
        await fleet.start()
        await asyncio.sleep(TAKEOVER_S)
        assert (await fleet.status(kind, 1)).state == "done"
        assert (await fleet.incidents(), fleet.count_incidents()) == ([], 1)
        assert "has opened (worker_lost)" in caplog.text

    simulate(scenario)


@pytest.mark.slow
def test_two_suspects_give_one_incident(simulate):
    async def scenario(fleet: Fleet) -> None:
        for key in (1, 2):
            fleet.enqueue("limited", key, seconds=20)
        await lose_workers(fleet, 4)
        (incident,) = [one for one in await fleet.incidents() if one["kind"] != "no_worker"]
        # SQLite runs one task at a time, so the second has only waited.
        advice = "retries have stopped" if fleet.url.startswith("sqlite") else "landed pause"
        assert advice in incident["description"]

    simulate(scenario, retries=0)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["atomic", "def"])
def test_no_incident_names_a_task_that_only_waited_for_a_slot(simulate, kind):
    async def scenario(fleet: Fleet) -> None:
        for key in range(60):
            fleet.enqueue(kind, key, seconds=600)
        started = set()
        for _ in range(6):
            await lose_workers(fleet, 1)
            started |= set(fleet.steps)
        with fleet.web.engine.connect() as conn:
            blamed = conn.scalars(select(tasks.c.key).where(tasks.c.expired_leases > 1)).all()
        assert set(map(int, blamed)) <= started != set(range(60))

    simulate(scenario)


@pytest.mark.slow
def test_a_task_without_retries_gets_only_the_incident_that_stops_it(simulate):
    async def scenario(fleet: Fleet) -> None:
        fleet.enqueue("limited", 1, seconds=20)
        await lose_workers(fleet, 3)
        await fleet.start()
        await asyncio.sleep(5)
        (incident,) = await fleet.incidents()
        assert "retries have stopped" in incident["description"]
        assert fleet.count_incidents() == 1

    simulate(scenario, retries=0)


@pytest.mark.slow
def test_a_task_that_then_keeps_failing_gets_the_usual_incident(simulate):
    async def scenario(fleet: Fleet) -> None:
        fleet.enqueue("async def", 1, seconds=20)
        await lose_workers(fleet, 3)
        await fleet.start()
        await asyncio.sleep(TAKEOVER_S + 25)
        (incident,) = await fleet.incidents()
        assert "keeps retrying for three days" in incident["description"]

    simulate(scenario, timeout=2, backoff=0)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["limited", "def"])
def test_a_lost_worker_uses_up_no_retry(simulate, kind):
    async def scenario(fleet: Fleet) -> None:
        fleet.enqueue(kind, 1, seconds=20)
        await lose_workers(fleet, 2)
        fleet.steps.clear()
        fleet.recovered.add(1)
        fleet.failing.add(1)
        await fleet.start()
        await asyncio.sleep(TAKEOVER_S)
        status = await fleet.status(kind, 1)
        assert fleet.steps[1] == ["start", "fail", "start", "end"]
        assert (status.state, status.failures, fleet.count_incidents()) == ("done", 3, 0)

    simulate(scenario, retries=1, backoff=0)


@pytest.mark.slow
def test_a_task_is_parked_after_as_many_lost_workers_as_it_has_attempts(simulate):
    async def scenario(fleet: Fleet) -> None:
        fleet.enqueue("limited", 1, seconds=20)
        await lose_workers(fleet, 5)
        fleet.steps.clear()
        await fleet.start()
        await asyncio.sleep(15)
        assert (fleet.steps, (await fleet.status("limited", 1)).state) == ({}, "parked")

    simulate(scenario, retries=4)


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(("retries", "crashes", "runs"), [(0, 2, 1), (2, 3, 0), (3, 3, 1)])
async def test_a_task_that_kills_its_worker_stops_after_its_retries(app_db, retries, crashes, runs):
    shop, calls = EffectShop(app_db), []

    @shop.landed.job(retries=retries)
    def resize(db: Session, image: int):
        calls.append(image)

    async with shop:
        shop.enqueue(resize, 7)
        with app_db.engine.begin() as conn:  # the state that killed workers leave
            conn.execute(update(tasks).values(expired_leases=crashes))
            conn.execute(text("UPDATE landed_tasks SET attempts = :n"), {"n": crashes - 1})
        await shop.work()
        assert (len(calls), len(app_db.incidents())) == (runs, 1 - runs)
