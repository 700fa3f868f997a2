"""Incidents open, join and close at random, and the calls of `on_incident` follow the documented rule.

The oracle knows only the rule, the dashboard's list of incidents, and the calls.
"""

import asyncio
import math
import random
from collections import Counter, defaultdict
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass, field
from itertools import count
from types import SimpleNamespace

import httpx
import pytest
from sqlalchemy import Engine, event
from sqlalchemy.orm import Session

from landed import Api
from landed.testing import harness
from tests.support.sample_app import SampleApp

MINUTE, HOUR = 60, 3600
PRECISION_S = 0.5
"""The harness's clock moves slightly whenever it is read."""
WAITS_S = (20, 58, *[62] * 7, 900, HOUR - 62, HOUR + 2, HOUR + 2, 4 * HOUR - 2, 4 * HOUR + 2)


def group_of(incident: dict) -> tuple[str, str]:
    return incident["kind"], incident["provider"] or incident["id"]


@dataclass
class Group:
    work: dict[str, list[float]] = field(default_factory=dict)
    """For each open incident, oldest first: when each item's page is due, or infinity if one has covered it."""
    paged_at: float = -math.inf

    def observe(self, sizes: dict[str, int], now: float) -> None:
        """An incident that shrinks has lost its newest items."""
        self.work = {
            id: self.work.get(id, [])[: sizes[id]] for id in self.work | sizes if id in sizes
        }
        for id, items in self.work.items():
            is_paged = math.inf in items
            due = max(now + MINUTE, self.paged_at + 4 * HOUR if is_paged else 0)
            items.extend([due] * (sizes[id] - len(items)))

    @property
    def due_at(self) -> float:
        return max(min(map(min, self.work.values()), default=math.inf), self.paged_at + HOUR)

    def check_page(self, page: dict, now: float) -> None:
        assert now + PRECISION_S >= self.due_at, "a page came early, or without open and new work"
        *_, newest = (id for id, items in self.work.items() if min(items) < math.inf)
        expected = newest, len(self.work[newest]), len(self.work) - 1
        assert (page["id"], page["count"], page["others"]) == expected
        self.paged_at = now
        self.work = {id: [math.inf] * len(items) for id, items in self.work.items()}

    def check_silence(self, now: float) -> None:
        assert now - PRECISION_S < self.due_at, "a page is missing"


class PagingShop:
    """Two providers and two jobs, which fail as their argument says."""

    def __init__(self, app_db, *, has_hook: bool = True) -> None:
        self.app = SampleApp(app_db)
        self.landed = landed = self.app.landed
        self.pages: list[dict] = []
        self.numbers = count()
        self.failed: list[tuple] = []
        if has_hook:
            landed.on_incident(self.pages.append)

        def call(api, n: int, status: int):
            return api.post(f"/{status}")

        def work(db: Session, n: int, status: int) -> None:
            raise KeyError(status)

        bank, carrier = Api("bank", "https://bank.example"), Api("carrier", "https://c.example")
        apis = {"pay": bank, "refund": bank, "ship": carrier}
        self.effects = [landed.effect(api, key="{n}", name=n)(call) for n, api in apis.items()]
        self.jobs = [landed.job(key="{n}", name=n, retries=0)(work) for n in ("pack", "bill")]

    @asynccontextmanager
    async def running(self):
        engine = self.app.sessions.kw["bind"]
        with engine.connect() as conn, conn.begin():
            async with harness(self.landed, conn) as self.harness:
                for effect in self.effects:
                    self.harness.respond(effect, lambda r: httpx.Response(int(r.url.path[1:])))
                yield self
        engine.dispose()

    async def fail(self, function, status: int = 404) -> None:
        self.app.enqueue(function, number := next(self.numbers), status)
        self.failed.append((function, number))
        try:
            await self.harness.settle()
        except KeyError:
            await self.harness.settle()

    def cancel_newest(self) -> None:
        """Withdraw the work that has failed last, which may leave its incident open."""
        if self.failed:
            function, number = self.failed.pop()
            with self.app.sessions.begin() as db:
                function.cancel(db, number)

    async def close(self, incident: dict) -> None:
        option = incident["actions"][-1]
        body = {"action": option["action"], "reason": "checked"}
        if option.get("needs_approver"):
            body["approver"] = "bob"
        body |= {name: incident[name] for name in ("version", "count")}
        response = await self.app.http("POST", f"/api/incidents/{incident['id']}", json=body)
        assert response.is_success, response.text

    async def deliver(self, after: float = 0) -> None:
        """Let time pass, and then send the due pages from a new worker."""
        await self.harness.settle(after=after)
        await self.landed.worker(queues=["alert"], concurrency=1).run_until_idle()


@pytest.mark.parametrize(
    "seed",
    [
        *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2)),
        *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 40)),
    ],
)
async def test_each_group_pages_as_early_as_the_rule_requires_and_no_more_often(app_db, seed):
    rng, shop = random.Random(seed), PagingShop(app_db)
    groups: defaultdict[tuple[str, str], Group] = defaultdict(Group)
    has_broken_hook = seed % 2
    if has_broken_hook:
        shop.landed.on_incident(lambda _: 1 / 0)
    functions = [shop.effects[0], *shop.effects[:2], shop.effects[2], rng.choice(shop.jobs)]
    paged: Counter[tuple[str, str]] = Counter()
    incidents: list[dict] = []
    async with shop.running():
        for _ in range(130):
            step = rng.choices(["fail", "close", "cancel", "wait"], [5, 1, 2, 5])[0]
            await shop.harness.settle(after=rng.choice(WAITS_S) if step == "wait" else 1)
            if step == "fail":
                await shop.fail(rng.choice(functions), rng.choice([404, 404, 404, 400, 504]))
            elif step == "cancel":
                shop.cancel_newest()
            elif step == "close" and incidents:
                await shop.close(rng.choice(incidents))
            now, incidents = shop.harness.now.timestamp(), await shop.app.incidents()
            for key in {*groups, *map(group_of, incidents)}:
                sizes = {one["id"]: one["count"] for one in incidents if group_of(one) == key}
                groups[key].observe(sizes, now)
            if rng.random() < 0.2:  # no worker is running
                continue
            await shop.deliver()
            while shop.pages:
                page = shop.pages.pop()
                groups[group_of(page)].check_page(page, now)
                paged[group_of(page)] += 1
            for group in groups.values():
                group.check_silence(now)
    assert max(paged.values()) > 1


@pytest.mark.slow
async def test_a_page_outlasts_any_failure_of_its_hook_and_its_hour_starts_at_the_success(app_db):
    shop, calls = PagingShop(app_db), []

    @shop.landed.on_incident
    def page(incident: dict) -> None:
        calls.append(incident["function"])
        if len(calls) <= 45:
            raise ConnectionError("the pager is down")

    async with shop.running():
        await shop.fail(shop.effects[0])
        for _ in range(47):
            if len(calls) <= 45:
                await shop.deliver(after=HOUR)
        assert (len(calls), len(shop.pages)) == (46, 1)
        await shop.fail(shop.effects[1])
        await shop.deliver(after=HOUR - 5)
        assert calls[46:] == []
        await shop.deliver(after=10)
        assert calls[46:] == ["refund"]


@pytest.mark.slow
@pytest.mark.parametrize("has_other_hook", [False, True])
async def test_a_recovered_hook_is_called_for_an_old_incident_only_if_another_hook_got_the_page(
    app_db, has_other_hook
):
    """A group stores what its pages have covered once, and not for each hook."""
    shop, calls, is_down = PagingShop(app_db, has_hook=has_other_hook), [], False

    @shop.landed.on_incident
    def page(incident: dict) -> None:
        if is_down:
            raise ConnectionError("the pager is down")
        calls.append(incident["function"])

    async with shop.running():
        await shop.fail(shop.effects[0])
        await shop.deliver(after=61)
        is_down = True
        await shop.fail(shop.effects[1])
        await shop.deliver(after=HOUR + 1)
        await shop.close((await shop.app.incidents())[1])
        is_down = False
        for _ in range(3):
            await shop.deliver(after=HOUR)
    assert calls == ["pay"] * (1 + has_other_hook)


@pytest.mark.slow
async def test_a_new_incident_is_logged_at_once_and_its_waiting_alert_is_not_overdue(
    app_db, caplog
):
    shop = PagingShop(app_db)
    async with shop.running():
        await shop.fail(shop.effects[0])
        assert "its alert follows within 60 s" in caplog.text
        await shop.deliver(after=61)
        await shop.fail(shop.effects[1])
        await shop.deliver(after=HOUR - 5)
        metrics = await asyncio.to_thread(lambda: list(shop.landed.metrics_collector().collect()))
        names = "landed_undelivered_alert", "landed_queue_depth", "landed_queue_oldest_due"
        samples = [one for metric in metrics for one in metric.samples]
        assert {one.value for one in samples if one.name.startswith(names)} == {0}
        assert [one["function"] for one in await shop.app.incidents()] == ["pay", "refund"]
        await shop.deliver(after=10)
    assert [page["summary"] for page in shop.pages] == [
        "was rejected (pay, bank, status 404)",
        "was rejected (refund, bank, status 404), and 1 related incident is open",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("joins", [False, True])
async def test_retries_that_stop_are_paged_although_a_newer_incident_is_still_tried(app_db, joins):
    shop, statuses = PagingShop(app_db), {"/1": 503, "/2": 502, "/3": 503}

    @shop.landed.effect(Api("keyed", "https://keyed.example", idempotency_ttl=86400), key="{n}")
    def payout(api, n: int, status: int):
        return api.post(f"/{n}")

    async with shop.running():
        shop.harness.respond(payout, lambda request: httpx.Response(statuses[request.url.path]))
        shop.app.enqueue(payout, 1, 0)
        if joins:
            shop.app.enqueue(payout, 3, 0)
            await shop.harness.settle()
            statuses["/3"] = 400
        await shop.deliver(after=900)
        statuses["/1"] = 400
        await shop.deliver(after=HOUR - 5)
        shop.app.enqueue(payout, 2, 0)
        await shop.deliver(after=1800)
    assert [(page["status_code"], page["others"]) for page in shop.pages[1:]] == [(400, 1)]


@pytest.mark.slow
async def test_the_statements_under_a_groups_lock_do_not_grow_with_the_group(app_db):
    """Every undelivered message is an incident of its own, and an outbox is one group."""
    app, pages = SampleApp(app_db), []
    app.landed.on_incident(pages.append)
    stock = app.landed.outbox("stock", SimpleNamespace(send=lambda _: 1 / 0), retries=0)
    locking: dict[object, list[str]] = {}
    seen: list[str] = []

    def record(conn, _cursor, statement, parameters, *_) -> None:
        if "landed_page_groups" in statement and "ON CONFLICT" in statement:
            locking[conn] = seen
        elif "landed_alerts" in statement and conn in locking:
            seen.append(statement)

    async with app:
        with app.sessions.begin() as db:
            for number in range(30):
                stock.publish(db, "changed", {"number": number})
        await app.work()
        for incident in (await app.incidents())[:5]:
            assert await app.resolve(incident, "discard") == 200
        listeners = {
            "before_cursor_execute": record,
            "commit": lambda conn: locking.pop(conn, None),
        }
        with ExitStack() as stack:
            for name, listener in listeners.items():
                event.listen(Engine, name, listener)
                stack.callback(event.remove, Engine, name, listener)
            await app.deliver_pages()
    assert [page["others"] for page in pages] == [24]
    assert [one for one in seen if "cause IN" not in one and not one.startswith("INSERT")] == []
    assert any(one.startswith("DELETE") for one in seen)
