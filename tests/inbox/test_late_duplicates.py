"""Late duplicates of completed and erased events are still detected."""

from __future__ import annotations

import random

from sqlalchemy import update

from landed.db.database import Database
from landed.ops.worker import LOADERS
from landed.worker.execution.runner import TaskRunner
from tests.ops.test_retention import event_ids, expire
from tests.support.databases import AppDb
from tests.support.deliveries import TYPE, open_endpoint
from tests.support.internals import incidents

INVOICE = {"type": TYPE, "data": {"id": "481", "cents": 1200}}


async def handle(endpoint) -> int:
    """Run the handlers, and return the number of events that they saw."""
    runtime = endpoint.runtime
    loop = TaskRunner(
        Database(runtime.engine, runtime.app_context),
        runtime.registry,
        LOADERS,
        owner="w1",
        rng=random.Random(1),
    )
    seen = 0
    while found := await loop.run_once():
        seen += found
    return seen


async def test_redelivery_is_a_duplicate_before_and_after_retention_deletes_the_event(
    app_db: AppDb,
):
    async with open_endpoint(app_db) as endpoint:
        await endpoint.post(endpoint.webhook(INVOICE))
        assert await handle(endpoint) == 1
        for days, stored in ((0, 1), (2, 0), (2, 0)):
            expire(app_db, days=days)
            assert len(event_ids(app_db)) == stored
            again = await endpoint.post(endpoint.webhook(INVOICE))
            assert again.headers["landed-disposition"] == "duplicate"
            other = await endpoint.post(endpoint.webhook(INVOICE | {"data": {"cents": stored}}))
            assert other.headers["landed-disposition"] == "conflict"
            close_reviews(app_db)
            assert await handle(endpoint) == 0


def close_reviews(db: AppDb) -> None:
    db.transact(lambda conn: conn.execute(update(incidents).values(state="closed", closed_at=0)))
