"""Ordinary nights, each with the pages that an engineer on call wants. All times are minutes."""

import json
import random
import sys
from contextlib import AsyncExitStack, suppress

import httpx
import pytest
from sqlalchemy import func, select
from sqlalchemy.orm import Session

from landed import Api, Found, NotFound, ReceivedEvent
from landed.providers import Webhook
from landed.testing import harness
from tests.support.internals import tasks
from tests.support.sample_app import SampleApp

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)]

DAY = 86_400


class JobError(Exception):
    pass


class Shop(SampleApp):
    """An application with a pager and an operator, on the harness's clock."""

    def __init__(self, app_db, stack: AsyncExitStack) -> None:
        super().__init__(app_db)
        self.pages: list[int] = []
        self.is_pager_up = lambda: True
        self._stack = stack
        self._count = 0
        self._responders = {}

        @self.landed.on_incident
        async def page(incident: dict) -> None:
            if not self.is_pager_up():
                raise ConnectionError
            self.pages.append(round(self.now))

    def effect(self, api, name, status, lookup=None, final_after=None):
        """Declare an effect. ``status`` and ``lookup`` are statuses, or functions that return one."""

        def call(api, n: int):
            if status is None:
                raise KeyError("a bug")
            return api.post(f"/{n}")

        def find(api, n: int):
            response = api.get(f"/{n}")
            return (
                NotFound()
                if response.status_code == 404
                else Found(response.raise_for_status().json())
            )

        def respond(request):
            chosen = status if request.method == "POST" else lookup
            return httpx.Response(chosen() if callable(chosen) else chosen, json={})

        effect = self.landed.effect(api, key="{n}", name=name)(call)
        if lookup:
            effect.lookup(final_after=final_after)(find)
        self._responders[effect] = respond
        return effect

    def source(self) -> None:
        def read(_headers, body):
            return tuple(map(json.loads(body).get, ("id", "type")))

        def handle(event: ReceivedEvent, db: Session) -> None:
            pass

        store = self.landed.webhooks(Webhook("store", verify=lambda *_: True, read=read))
        store.on(*(f"known{n}" for n in range(8)))(handle)

    async def deliver(self, **body) -> None:
        (await self.http("POST", "/store", json=body)).raise_for_status()

    async def start(self) -> None:
        engine = self.sessions.kw["bind"]
        self._stack.callback(engine.dispose)
        self._conn = self._stack.enter_context(engine.connect())
        self._stack.callback(self._conn.begin().rollback)
        self._harness = await self._stack.enter_async_context(harness(self.landed, self._conn))
        # Housekeeping would take nine tenths of the time, and no night depends on it.
        self._harness._loops = [
            loop
            for loop in self._harness._loops
            if loop.name.startswith(("handle", "effect", "recon"))
        ]
        self._began = self._harness.now
        self._pager = self.landed.worker(queues=["alert"], concurrency=1)
        for effect, respond in self._responders.items():
            self._harness.respond(effect, respond)

    @property
    def now(self) -> float:
        return (self._harness.now - self._began).total_seconds() / 60

    def later(self, function) -> None:
        self._count += 1
        self.enqueue(function, self._count)

    async def until(self, minute: float) -> None:
        """Let time pass. The harness delivers no pages, so stop whenever another worker may have one to deliver."""
        while True:
            due_us = self._conn.scalar(select(func.min(tasks.c.ready_at))) or sys.maxsize
            left_s = (minute - self.now) * 60
            due_s = max(1, due_us / 1_000_000 - self._harness.now.timestamp())
            with suppress(JobError):  # the harness passes on a job's exception
                await self._harness.settle(after=max(0, min(left_s, due_s)))
                await self._pager.run_until_idle()
                if left_s <= due_s:
                    return

    async def cards(self) -> list[dict]:
        return [card for card in await self.incidents() if card["id"] != "no-worker"]

    async def click(self, action: str, function: str | None = None) -> None:
        """Click this button on each card that has it."""
        for card in await self.cards():
            for offer in card["actions"]:
                if offer["action"] == action and function in (None, card["function"]):
                    body = {"action": action, "reason": "checked at the provider"}
                    body |= {name: card[name] for name in ("version", "count")}
                    body |= {"approver": "bob"} if offer.get("needs_approver") else {}
                    (
                        await self.http("POST", f"/api/incidents/{card['id']}", json=body)
                    ).raise_for_status()

    def expect_pages(self, *windows: tuple[int, int], at_most: int) -> None:
        """Require a page in each window of minutes."""
        missed = [one for one in windows if not any(one[0] <= at <= one[1] for at in self.pages)]
        assert (missed, self.pages[at_most:]) == ([], []), self.pages


def night(scenario):
    async def test(app_db) -> None:
        async with AsyncExitStack() as stack:
            await scenario(Shop(app_db, stack))

    return test


def bank(**options):
    return Api("bank", "https://bank.example", **options)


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
