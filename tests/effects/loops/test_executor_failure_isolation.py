"""An effect or a lookup that keeps failing does not hold up the others."""

import asyncio

import pytest
from sqlalchemy import update

from landed import NotFound
from tests.support.databases import on_sqlite
from tests.support.effect_shop import EffectShop
from tests.support.internals import tasks as task_rows


@pytest.mark.slow
@on_sqlite
async def test_a_lookup_that_keeps_killing_its_worker_stops_and_opens_an_incident(app_db):
    shop, lookups = EffectShop(app_db), []
    shop.statuses["/charge/7/0"] = 503
    charge = shop.effect()

    @charge.lookup
    def find(api, order: int, revision: int = 0):
        lookups.append(order)
        return NotFound()

    async with shop:
        shop.enqueue(charge, 7)
        await shop.work()
        assert await shop.incidents() == []
        lookups.clear()
        with app_db.engine.begin() as conn:  # the state that killed workers leave
            conn.execute(update(task_rows).values(expired_leases=10))
        await shop.retry(2)
        (incident,) = await shop.incidents()
        assert (incident["kind"], incident["retries_itself"], lookups) == (
            "unknown_outcome",
            False,
            [],
        )


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("fault", ["a bug", "one endpoint is down"])
async def test_one_failing_effect_function_does_not_block_other_effects_of_the_same_api(
    app_db, fault
):
    shop, calls = EffectShop(app_db, concurrency=1), asyncio.Queue()
    capture = shop.effect("capture")
    shop.statuses["/notes"] = 500

    @shop.landed.effect(shop.api, key="{customer}")
    async def note(api, customer: int):
        calls.put_nowait(customer)
        return await api.post({"one endpoint is down": "/notes"}[fault])

    async with shop:
        with shop.sessions.begin() as db:
            for customer in range(15):
                note.later(db, customer)
        worker = shop.landed.worker(grace=0.1)
        running = asyncio.create_task(worker.run())
        try:
            async with asyncio.timeout(15):
                for _ in range(15 if fault == "a bug" else 5):
                    await calls.get()
                assert (await capture.now(7)).succeeded
        finally:
            worker.stop()
            await running
