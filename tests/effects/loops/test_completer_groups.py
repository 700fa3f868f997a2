"""A running worker stores an outcome together with those of the calls in progress."""

import asyncio
from collections import defaultdict

import pytest
from sqlalchemy import event, text

from landed import Api
from landed.queue.dispatch import wakeups
from tests.support.databases import on_postgres
from tests.support.sample_app import SampleApp


@pytest.mark.slow
async def test_an_effect_counts_against_the_concurrency_limit_until_its_outcome_is_stored_even_at_shutdown(
    app_db, monkeypatch
):
    monkeypatch.setattr(wakeups, "GROUP_WAIT_WRITES", 10**9)
    monkeypatch.setattr(wakeups, "GROUP_WAIT_MAX_S", 3600)
    app, started, responses = SampleApp(app_db), asyncio.Queue(), defaultdict(asyncio.Event)

    @app.landed.effect(Api("bank", concurrency=2), key="{order}", on_unknown="incident")
    async def charge(api, order: int) -> None:
        started.put_nowait(order)
        await responses[order].wait()

    @app.landed.effect(Api("other"), key="{n}", on_unknown="incident")
    async def ping(api, n: int) -> None: ...

    async def state_of(order: int) -> str:
        return (await charge.get(order)).state

    async with app, asyncio.timeout(60):
        worker = app.landed.worker()
        running = asyncio.create_task(worker.run())
        try:
            for lone in (-2, -1):
                responses[lone].set()
                assert (await charge.options(wait=60).now(lone)).succeeded
                await started.get()
            with app.sessions.begin() as db:
                for order in range(5):
                    charge.later(db, order)

            first, second = await started.get(), await started.get()
            responses[first].set()
            assert (await ping.options(wait=60).now(1)).succeeded  # the worker had time to store it
            assert (await state_of(first), started.empty()) == ("sending", True)
            responses[second].set()

            third, fourth = await started.get(), await started.get()
            assert [await state_of(first), await state_of(second)] == ["confirmed"] * 2
            responses[third].set()
            assert (await ping.options(wait=60).now(2)).succeeded
            worker.stop()
            assert (await charge.wait(third, timeout=8)).succeeded
            assert not running.done(), "the last call is still within the grace period"
            responses[fourth].set()
        finally:
            worker.stop()
            await running
        assert await state_of(fourth) == "confirmed"


@pytest.mark.slow
@on_postgres
async def test_the_list_of_incidents_leaves_out_one_that_closes_while_it_is_read(app_db):
    app = SampleApp(app_db)

    @app.landed.effect(key="{order}", on_unknown="incident")
    def charge(api, order: int) -> None:
        raise TimeoutError

    def close_incidents(_conn, _cursor, statement: str, *_rest) -> None:
        if "opened_at IN" in statement:  # the query for the details of the listed incidents
            with app_db.engine.begin() as conn:
                conn.execute(
                    text("UPDATE landed.landed_incidents SET state = 'closed', closed_at = 1")
                )

    async with app:
        app.enqueue(charge, 7)
        await app.work()
        assert len(await app.incidents()) == 1
        event.listen(app.landed.runtime.database.engine, "before_cursor_execute", close_incidents)
        assert await app.incidents() == []
