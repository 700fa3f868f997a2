"""The marketplace's flows, with two workers on PostgreSQL."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

import pytest
from sqlalchemy import insert, select

from landed.db.schema.tables import tasks
from tests.support.databases import AppDb
from tests.support.marketplace import Providers, place_order, release, working
from tests.support.sample_app import until

pytestmark = pytest.mark.slow


@pytest.fixture
def database(empty_postgres):
    database = AppDb.connect("postgres", empty_postgres)
    yield database
    database.close()


@asynccontextmanager
async def racing(database, *edits):
    providers = Providers()
    async with (
        release(database.url, providers, *edits) as first,
        release(database.url, providers, *edits) as second,
        working(first, second),
    ):
        yield first, providers


def cancel(market, order: int) -> None:
    with market.sessions.begin() as db:
        market.sell.cancel(db, order)


@pytest.mark.parametrize("rival", ["timeout", "cancellation"])
async def test_a_payment_that_races_the_end_of_its_wait_is_shipped_or_refunded_once(
    database, rival
):
    edits = [("minutes=15", "milliseconds=50")] if rival == "timeout" else []

    async def pay(order: int) -> None:
        await until(lambda: order in providers.intents)
        providers.intents[order]["status"] = "succeeded"
        if order % 2:  # the others are reported while the flow is still recording its charge
            await until(lambda: "paid" in market.sell.get_sync(order).steps)
        rivals = [asyncio.to_thread(cancel, market, order)] if rival == "cancellation" else []
        await asyncio.gather(*rivals, *(providers.report_payment(market, order) for _ in range(2)))

    async with racing(database, *edits) as (market, providers):
        orders = [place_order(market, "authenticated") for _ in range(12)]
        await asyncio.gather(*map(pay, orders))
        await until(lambda: database.count(tasks) == 0)
        states = dict(database.rows(select(market.Order.id, market.Order.state)))
    shipped = [(body["order"], "shipped") for body in providers.received["/labels"]]
    refunded = [
        (int(body["payment_intent"].removeprefix("pi_")), "refunded")
        for body in providers.received["/v1/refunds"]
    ]
    assert sorted(shipped + refunded) == sorted(states.items())
    assert database.incidents() == []


@pytest.mark.parametrize(
    ("sellers", "page", "summary"),
    [
        (0, 10, "0 paid, 0 failed, 0 unknown"),
        (25, 10, "24 paid, 1 failed, 0 unknown"),
        pytest.param(10_000, 1000, "9999 paid, 1 failed, 0 unknown", marks=pytest.mark.long),
    ],
)
async def test_a_payout_run_pays_each_seller_once_and_sends_one_summary(
    database, sellers, page, summary
):
    edit = "SELLERS_PER_BATCH = 1000", f"SELLERS_PER_BATCH = {page}"
    async with racing(database, edit) as (market, providers):
        with market.sessions.begin() as db:
            db.execute(insert(market.Seller), [{"cents": 100}] * sellers + [{"cents": 0}])
            market.start_payouts.later(db)
        assert (await wait_for_run(market)).state == "succeeded"
        owed = database.rows(select(market.Seller.id).where(market.Seller.cents > 0))
    assert providers.received["/summaries"] == [{"run": 1, "text": summary}]
    paid = sorted(body["seller"] for body in providers.received["/payouts"])
    assert paid == list(range(1, sellers + 1))
    assert owed == ([(3,)] if sellers else []), "the bank rejects the third seller"


async def wait_for_run(market):
    await until(lambda: market.pay_sellers.get_sync(1))
    return await market.pay_sellers.wait(1, timeout=200)
