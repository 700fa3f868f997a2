"""Ordinary nights, each with the pages that an engineer on call wants. All times are minutes."""

import random

import pytest
from sqlalchemy.orm import Session

from tests.ops.monitoring.nights import DAY, JobError, bank, night

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)]


async def keyless_outage(shop, every=None):
    rng = random.Random(1)
    api = bank()
    calls = [
        shop.effect(api, name, lambda: rng.choice([502, 503, 504]) if shop.now < 30 else 200)
        for name in ("pay", "refund", "book")
    ]
    await shop.start()
    for minute in range(40):
        shop.later(calls[minute % 3])
        await shop.until(minute + 1)
        if every and minute % every == every - 1:
            await shop.click("mark-succeeded")
    await shop.until(120)
    shop.expect_pages((0, 3), at_most=2)


@night
async def test_blip(shop):
    """A call is lost, and a lookup finds it."""
    pay = shop.effect(bank(), "pay", 504, lookup=200)
    await shop.start()
    shop.later(pay)
    await shop.until(120)
    shop.expect_pages(at_most=0)


@night
async def test_outage(shop):
    """Keyless outage of 30 minutes."""
    await keyless_outage(shop)


@night
async def test_outage_with_operator(shop):
    """The same, and the operator clears the list every 3 minutes."""
    await keyless_outage(shop, every=3)


@night
async def test_trickle_with_operator(shop):
    """A payout is rejected every 5 minutes for an hour, and the operator accepts each after 2."""
    pay = shop.effect(bank(), "pay", 400)
    await shop.start()
    for minute in range(0, 60, 5):
        await shop.until(minute)
        shop.later(pay)
        await shop.until(minute + 2)
        await shop.click("accept")
    await shop.until(180)
    shop.expect_pages((0, 3), at_most=2)


async def flapping(shop, call):
    await shop.start()
    for minute in range(0, 180, 30):
        await shop.until(minute)
        shop.later(call)
    await shop.until(200)
    assert not await shop.cards()
    shop.expect_pages((0, 15), at_most=3)


@night
async def test_flapping_keys(shop):
    """Down for 12 of every 30 minutes, for 3 hours; resends with keys end it."""
    await flapping(
        shop,
        shop.effect(bank(idempotency_ttl=DAY), "pay", lambda: 503 if shop.now % 30 < 12 else 200),
    )


@night
async def test_flapping_lookups(shop):
    """The same, but lookups end it."""
    await flapping(
        shop, shop.effect(bank(), "pay", 504, lookup=lambda: 503 if shop.now % 30 < 12 else 200)
    )


@night
async def test_flapping_credentials(shop):
    """The same with 401s, as from a faulty token service."""
    await flapping(shop, shop.effect(bank(), "pay", lambda: 401 if shop.now % 30 < 12 else 200))


@night
async def test_old_card(shop):
    """One card is left open, and a day later every payout fails."""
    pay = shop.effect(bank(), "pay", 504)
    await shop.start()
    shop.later(pay)
    for minute in range(1440, 1450):
        await shop.until(minute)
        shop.later(pay)
    await shop.until(1740)
    shop.expect_pages((0, 3), (1440, 1445), at_most=3)


@night
async def test_known_card(shop):
    """One card is left open, and the operator resolves a second."""
    pay = shop.effect(bank(), "pay", 504)
    refund = shop.effect(pay.api, "refund", 504)
    await shop.start()
    shop.later(pay)
    await shop.until(5)
    shop.later(refund)
    await shop.until(7)
    await shop.click("mark-succeeded", "refund")
    await shop.until(300)
    shop.expect_pages((0, 3), at_most=1)


@night
async def test_second_problem_beside_a_card(shop):
    """One card is left open, and another function fails in minute 20."""
    pay = shop.effect(bank(), "pay", 404)
    refund = shop.effect(pay.api, "refund", 400)
    await shop.start()
    shop.later(pay)
    await shop.until(20)
    shop.later(refund)
    await shop.until(300)
    shop.expect_pages((0, 3), (20, 65), at_most=2)


@pytest.mark.xfail(
    strict=True,
    raises=AssertionError,
    reason="a documented limit: the quiet hour outlasts its incidents",
)
@night
async def test_second_problem(shop):
    """The operator resolves everything in minute 5, and another function fails in minute 20."""
    pay = shop.effect(bank(), "pay", 404)
    refund = shop.effect(pay.api, "refund", 400)
    await shop.start()
    shop.later(pay)
    await shop.until(5)
    await shop.click("accept")
    await shop.until(20)
    shop.later(refund)
    await shop.until(300)
    shop.expect_pages((0, 3), (20, 35), at_most=2)


async def bulk(shop, status):
    pay = shop.effect(bank(), "pay", lambda: 400 if shop.now < 10 else status)
    await shop.start()
    for _ in range(15):
        shop.later(pay)
    await shop.until(10)
    await shop.click("retry")
    await shop.until(300)


@night
async def test_bulk_retry(shop):
    """Retry all of 15 rejections in minute 10, and they succeed."""
    await bulk(shop, 200)
    shop.expect_pages((0, 3), at_most=1)


@night
async def test_bulk_retry_fails(shop):
    """The same, but they fail again."""
    await bulk(shop, 400)
    shop.expect_pages((0, 3), (10, 75), at_most=2)


@night
async def test_retries_end(shop):
    """Landed is still trying, until a resend gets a 400 after 2 hours."""
    pay = shop.effect(bank(idempotency_ttl=DAY), "pay", lambda: 503 if shop.now < 120 else 400)
    await shop.start()
    shop.later(pay)
    await shop.until(300)
    shop.expect_pages((0, 15), (120, 135), at_most=2)


@night
async def test_deadline_ends_retries(shop):
    """Landed is still trying, until the deadline in minute 90."""
    pay = shop.effect(bank(idempotency_ttl=DAY), "pay", 503, lookup=404)
    await shop.start()
    shop.later(pay.options(deadline=5400))
    await shop.until(200)
    shop.expect_pages((0, 15), (90, 110), at_most=2)


@night
async def test_weekend(shop):
    """A bug rejects one payout an hour for 48 hours, and nobody acts."""
    pay = shop.effect(bank(), "pay", 400)
    await shop.start()
    for hour in range(48):
        shop.later(pay)
        await shop.until(hour * 60 + 60)
    shop.expect_pages((0, 3), *((hour * 60, hour * 60 + 360) for hour in range(1, 42)), at_most=13)


@night
async def test_final_after(shop):
    """The writes of one effect with final_after=300 fail for 3 hours."""
    pay = shop.effect(bank(), "pay", 503, lookup=404, final_after=300)
    await shop.start()
    shop.later(pay)
    await shop.until(180)
    shop.expect_pages((0, 20), at_most=4)


@night
async def test_final_after_and_a_bug(shop):
    """That effect has a bug before its write instead."""
    pay = shop.effect(bank(), "pay", None, lookup=404, final_after=300)
    await shop.start()
    shop.later(pay)
    await shop.until(180)
    shop.expect_pages((0, 3), at_most=4)


@night
async def test_broken_pager(shop):
    """The only hook fails for 20 minutes."""
    pay = shop.effect(bank(), "pay", 504)
    shop.is_pager_up = lambda: shop.now >= 20
    await shop.start()
    shop.later(pay)
    await shop.until(300)
    shop.expect_pages((20, 30), at_most=1)


@night
async def test_broken_second_hook(shop):
    """A second hook always fails, and another function fails in minute 70."""
    pay = shop.effect(bank(), "pay", 404)
    refund = shop.effect(pay.api, "refund", 400)

    @shop.landed.on_incident
    async def chat(incident):
        raise ConnectionError

    await shop.start()
    shop.later(pay)
    await shop.until(70)
    shop.later(refund)
    await shop.until(140)
    shop.expect_pages((0, 3), (70, 75), at_most=2)


@night
async def test_failing_job(shop):
    """One customer's job keeps failing, and all jobs fail from minute 300."""

    @shop.landed.job
    def provision(db: Session, n: int):
        raise JobError

    await shop.start()
    shop.later(provision)
    await shop.until(300)
    shop.later(provision)
    shop.later(provision)
    await shop.until(600)
    shop.expect_pages((0, 15), (300, 315), at_most=3)


@night
async def test_volatile_field(shop):
    """A sender repeats events of 8 types with a new counter."""
    shop.source()
    await shop.start()
    for n in range(8):
        for attempt in (1, 2):
            await shop.deliver(id=str(n), type=f"known{n}", attempt=attempt)
        await shop.until(n + 1)
    await shop.until(180)
    shop.expect_pages((0, 3), at_most=2)


@night
async def test_resend_fails_again(shop):
    """The operator marks one of two unknown payouts as failed, and its resend is unknown too."""
    pay = shop.effect(bank(), "pay", 504)
    await shop.start()
    shop.later(pay)
    shop.later(pay)
    await shop.until(10)
    (card,) = await shop.cards()
    (item, _) = (await shop.http("GET", f"/api/incidents/{card['id']}/items")).json()["items"]
    body = {"action": "mark-failed", "reason": "checked at the provider", "approver": "bob"}
    body["version"] = item["incident"]["version"]
    (
        await shop.http("POST", f"/api/incidents/{item['incident']['id']}", json=body)
    ).raise_for_status()
    await shop.until(300)
    shop.expect_pages((0, 3), (10, 65), at_most=2)


@night
async def test_failed_retry_is_repaired(shop):
    """The operator retries one of three known jobs. It fails, and the next retry succeeds."""

    @shop.landed.job(key="{n}", retries=0)
    def provision(db: Session, n: int):
        if not 15 <= shop.now < 80:
            raise JobError

    await shop.start()
    for _ in range(3):
        shop.later(provision)
    await shop.until(10)
    first, *_ = (await shop.http("GET", "/api/activity")).json()["items"]
    for minute in (20, 90):
        body = {"action": "retry", "ids": [first["id"]]}
        (await shop.http("POST", "/api/activity", json=body)).raise_for_status()
        await shop.until(minute)
    assert [card["count"] for card in await shop.cards()] == [2]
    shop.expect_pages((0, 3), at_most=1)
    await shop.click("retry")  # the bug is back
    await shop.until(300)
    shop.expect_pages((0, 3), (90, 93), at_most=2)
