"""Late duplicates of completed and erased events are still detected."""

from __future__ import annotations

import random
from uuid import UUID

import pytest
from sqlalchemy import func, select, update

from landed.db.database import WorkerDatabase
from landed.db.tables import incidents, receipts
from landed.inbox import retention
from landed.inbox.registry import routes_of, sources_of
from landed.ops import audit as actions
from landed.ops.audit import Action
from landed.ops.worker import LOADERS
from landed.worker.handlers import HandlerRunner
from tests.both_databases.conftest import LedgerDb
from tests.both_databases.delivering import TYPE, door

pytestmark = pytest.mark.real_loop

INVOICE = {"type": TYPE, "data": {"id": "481", "cents": 1200}}
DAY_US = 24 * 3_600_000_000


async def handle(at) -> int:
    """Let the handlers run; returns how many events they saw."""
    runtime = at.runtime
    agent = HandlerRunner(
        WorkerDatabase(runtime.engine, runtime.app_context),
        runtime.registry,
        LOADERS,
        owner="w1",
        rng=random.Random(1),
    )
    seen = 0
    while found := await agent.run_once():
        seen += found
    return seen


def age(db: LedgerDb, days: int) -> None:
    """Let everything that is settled be older by so many days, on both clocks."""

    def work(conn) -> None:
        conn.execute(
            update(receipts)
            .where(receipts.c.settled_at.is_not(None))
            .values(
                settled_at=receipts.c.settled_at - days * DAY_US,
                settled_ingest_us=receipts.c.settled_ingest_us - days * DAY_US,
            )
        )

    db.transact(work)


def erase(db: LedgerDb, policy: retention.RetentionPolicy) -> None:
    def work(conn) -> int:
        retention.settle_receipts(db.on(conn))
        return retention.erase_due(db.on(conn), policy).total

    while db.transact(work):
        pass


def levels(db: LedgerDb) -> dict[str | None, int]:
    with db.engine.connect() as conn:
        return dict(
            conn.execute(
                select(receipts.c.erased_level, func.count()).group_by(receipts.c.erased_level)
            ).all()  # type: ignore[arg-type]
        )


async def test_redelivery_is_a_duplicate_at_every_erasure_level(ledger_db: LedgerDb):
    async with door(ledger_db) as at:
        first = await at.post(at.webhook(INVOICE))
        assert await handle(at) == 1
        policy = retention.RetentionPolicy(
            payload_us=14 * DAY_US, receipts_us={"shop": 45 * DAY_US}
        )
        for days, level in ((0, 0), (20, 1), (40, 2)):
            erase(ledger_db, policy)
            age(ledger_db, days)
            erase(ledger_db, policy)
            assert levels(ledger_db) == {level: 1}
            again = await at.post(at.webhook(INVOICE))
            assert again.headers["landed-disposition"] == "duplicate"
            assert again.headers["landed-receipt"] == first.headers["landed-receipt"]
            other = await at.post(at.webhook(INVOICE | {"data": {"cents": level}}))
            assert other.headers["landed-disposition"] == "conflict"
            close_reviews(ledger_db)
            assert await handle(at) == 0


async def test_quarantined_event_is_retained_until_it_is_resolved(ledger_db: LedgerDb):
    policy = retention.RetentionPolicy(payload_us=DAY_US, receipts_us={"shop": 7 * DAY_US})
    async with door(ledger_db) as at:
        parked = await at.post(at.webhook({"type": "later"}, id="ev-1"))
        assert parked.headers["landed-disposition"] == "quarantined"
        await at.post(at.webhook(INVOICE, id="ev-2"))
        assert await handle(at) == 1
        erase(ledger_db, policy)
        age(ledger_db, 8)
        erase(ledger_db, policy)
        erase(ledger_db, policy)
        assert levels(ledger_db) == {0: 1, 2: 1}, "the parked one is not touched at any age"
    async with door(ledger_db, types=[TYPE, "later"]) as at:
        source_config = sources_of(at.runtime.registry)["shop"]
        receipt_id = parked.headers["landed-receipt"]

        def release(conn):
            return actions.release_quarantine(
                at.runtime.app_context.on(conn),
                Action(
                    action_id=at.runtime.app_context.new_id(), actor="ann", reason="declared now"
                ),
                UUID(receipt_id),
                source_config=source_config,
                routes=routes_of(at.runtime.registry, "shop"),
            )

        ledger_db.transact(release)
        during = await at.post(at.webhook({"type": "later"}, id="ev-1"))
        assert await handle(at) == 1
        for made in (
            at.webhook({"type": "later"}, id="ev-1"),
            at.webhook(INVOICE, id="ev-2"),
        ):
            answer = await at.post(made)
            assert answer.headers["landed-disposition"] == "duplicate"
        assert during.headers["landed-disposition"] == "duplicate"
        assert await handle(at) == 0


def close_reviews(db: LedgerDb) -> None:
    db.transact(lambda conn: conn.execute(update(incidents).values(state="closed")))
