"""``get``, ``landed explain`` and the dashboard agree about which tasks have started."""

import asyncio
import threading

import pytest
from sqlalchemy import select, update
from sqlalchemy.orm import Session

from landed.db.schema.tables import tasks
from tests.ops.operator_tools import cli
from tests.support.databases import on_postgres
from tests.support.sample_app import SampleApp, until

__all__ = ["cli"]


@pytest.mark.slow
@on_postgres
@pytest.mark.parametrize("is_renewed", [False, True])
async def test_a_claimed_job_that_waits_for_a_slot_is_not_running(app_db, cli, is_renewed):
    app, started, may_end = SampleApp(app_db), set(), threading.Event()

    @app.landed.job(key="{order}")
    def pack(db: Session, order: int) -> None:
        started.add(order)
        may_end.wait()

    def count_leases():
        return app_db.count(tasks, tasks.c.lease_token.is_not(None))

    def renew(conn):  # two transactions then hold a running task's row
        conn.execute(select(tasks.c.task_id).with_for_update(key_share=True))
        conn.execute(update(tasks).values(lease_until=tasks.c.lease_until + 1))

    async with app:
        for order in range(12):
            app.enqueue(pack, order)
        worker = app.landed.worker()
        running = asyncio.create_task(worker.run())
        try:
            await until(lambda: len(started) == 8 and count_leases() > 8)
            if is_renewed:
                app_db.transact(renew)
            states = {order: (await pack.get(order)).state for order in range(12)}
            page = (await app.http("GET", "/api/activity")).json()
            explained = {order: await cli(f"explain order/{order}") for order in range(12)}
        finally:
            expected = set(started)
            may_end.set()
            worker.stop()
            await running

    assert {order for order, state in states.items() if state == "running"} == expected
    assert {order for order, text in explained.items() if "running" in text} == expected
    assert {item["subject"] for item in page["items"] if item["state"] == "running"} == {
        f"order/{order}" for order in expected
    }
    assert (page["counts"]["running"], page["counts"]["waiting"]) == (8, 4)
