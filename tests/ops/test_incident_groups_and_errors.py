"""Groups of unknown outcomes, and the history of attempts."""

from __future__ import annotations

import base64
import re
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import timedelta
from functools import partial
from itertools import count
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Landed, Operator
from landed.ops.data import retention
from landed.ops.triage.incidents import IncidentList
from landed.outbox import Delivered, NotDelivered
from landed.providers import Stripe
from landed.testing import deliver, settle
from tests.support.databases import LONG_BACKOFF_S, AppDb, on_sqlite
from tests.support.effect_shop import age_checks
from tests.support.internals import attempts, incidents, quarantine, run, tasks
from tests.support.stored_values import PERSON, stored

pytestmark = pytest.mark.slow

DATABASES = ["postgres"]
Json = dict[str, Any]


class Shop:
    def __init__(self, url: Any, *, backoff: float | None = None, **options: Any) -> None:
        self.engine = create_engine(url)
        self.sessions = sessionmaker(self.engine)
        self.landed = landed = Landed("tests", self.sessions, **options)
        self.sent: list[int] = []
        self.handled: list[str] = []
        self.response: httpx.Response | None = None
        bank = Api("bank", "https://bank.example", transport=httpx.MockTransport(self._bank))

        @landed.effect(bank, key="{order}", backoff=backoff)
        def charge(api: Any, order: int) -> None:
            api.post(f"/{order}")

        self.stripe = landed.webhooks(Stripe("whsec_of_the_tests_0123456789"))

        @self.stripe.on("paid")
        def paid(event: Any, db: Session) -> None:
            self.handled.append(event.id)

        self.charge = charge

    def _bank(self, request: httpx.Request) -> httpx.Response:
        self.sent.append(int(request.url.path[1:]))
        if self.response is None:
            raise httpx.ReadTimeout(f"no response for {self.sent[-1]}")
        return self.response

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        await self.landed.start()
        try:
            yield
        finally:
            await self.landed.close()
            self.engine.dispose()

    async def send(self, *orders: int, **options: Any) -> None:
        with self.sessions.begin() as db:
            for order in orders:
                self.charge.options(**options).later(db, order)
        await self.work()

    async def work(self) -> None:
        await self.landed.worker().run_until_idle()

    async def request(self, path: str, body: Json | None = None, by: str = "ann") -> Json:
        transport = httpx.ASGITransport(self.landed.asgi(auth=lambda request: Operator(by)))
        async with httpx.AsyncClient(transport=transport, base_url="http://shop/api") as client:
            response = await client.request("POST" if body else "GET", path, json=body)
        return {"status": response.status_code, **response.json()}

    async def incidents(self) -> list[Json]:
        return (await self.request("incidents"))["incidents"]

    async def members(self, group: Json) -> dict[str, Json]:
        page = await self.request(f"incidents/{group['id']}/items")
        return {one["subject"]: one["incident"] for one in page["items"]}

    async def resolve(self, incident: Json, action: str, by: str = "ann", **more: Any) -> Json:
        body = {"action": action, "version": incident["version"], "reason": "checked", **more}
        return await self.request(f"incidents/{incident['id']}", body, by)


@pytest.mark.parametrize("url", ["https://api.example/v1?key=hunter2", "redis://:hunter2@cache"])
async def test_no_stored_or_logged_error_has_the_secret_of_a_url(
    app_db: AppDb, url: str, caplog: pytest.LogCaptureFixture
) -> None:
    shop = Shop(app_db.url)

    def fail(*_: object) -> Any:
        raise RuntimeError(f"cannot reach {url}")

    @shop.stripe.on("failed", retries=0)
    def handler(event: Any, db: Session) -> None:
        try:
            fail()
        except RuntimeError as e:
            raise LookupError("it is only in the cause") from e

    @shop.landed.job(retries=0)
    def job(db: Session) -> None:
        fail()

    @shop.landed.effect(key=None, on_unknown="incident")
    def effect(api: Any) -> None:
        fail()

    ordered = shop.landed.webhooks(Stripe("s" * 32, name="ordered"), order_by=fail)
    ordered.on("failed")(handler)
    sinks = {
        "raises": fail,
        "returns": lambda _: NotDelivered(url),
        "down": lambda _: NotDelivered(url, kind="unavailable"),
    }
    topics = [
        shop.landed.outbox(name, SimpleNamespace(send=send), retries=0)
        for name, send in sinks.items()
    ]
    async with shop.running():
        for source in (shop.stripe, ordered):
            await source.receive(*source.provider.sign("failed", {}, "evt_1"))
        with shop.sessions.begin() as db:
            job.later(db)
            effect.later(db)
            for topic in topics:
                topic.publish(db, "changed", {})
        await shop.work()
        assert len(await shop.incidents()) == 6
    with app_db.engine.connect() as conn:
        rows = str(
            [
                conn.execute(table.select()).all()
                for table in (attempts, incidents, quarantine, tasks)
            ]
        )
    for text in (rows, caplog.text):
        assert ("cannot reach" in text, "hunter2" in text) == (True, False)


async def test_incidents_that_need_an_operator_precede_those_that_landed_retries(
    app_db: AppDb,
) -> None:
    shop = Shop(app_db.url)

    @shop.landed.job(key="{order}", backoff=timedelta(0))
    def pack(db: Session, order: int) -> None:
        raise (KeyError if order == 1 else ValueError)

    async with shop.running():
        for order in (1, 2):
            with shop.sessions.begin() as db:
                pack.later(db, order)
            await shop.work()
        await shop.send(3)
        listed = [(one["subject"], one["retries_itself"]) for one in await shop.incidents()]
        assert listed == [("order/3", False), ("order/1", True), ("order/2", True)]
        paged, cursor = [], ""
        while cursor is not None:
            (one,), cursor = await shop.landed.runtime.database.read(
                lambda db, after=cursor: IncidentList(db).page(after, limit=1)
            )
            paged.append(one["subject"])
        assert paged == ["order/3", "order/1", "order/2"]


async def test_resolving_an_incident_group_skips_an_effect_added_after_the_operator_viewed_it(
    app_db: AppDb,
) -> None:
    shop = Shop(app_db.url)
    async with shop.running():
        await shop.send(1)
        (seen,) = await shop.incidents()
        await shop.send(2)
        await shop.resolve(seen, "mark-succeeded", no_approver=True)
        assert [one["subject"] for one in await shop.incidents()] == ["order/2"]


async def test_resolving_an_incident_group_skips_an_effect_that_moved_there_after_it_was_viewed(
    app_db: AppDb,
) -> None:
    old, shop = Shop(app_db.url, backoff=LONG_BACKOFF_S), Shop(app_db.url)
    old.charge.lookup(lambda api, order: 1 / 0)
    async with old.running():
        await old.send(1)
        for _ in range(2):
            age_checks(app_db)
            app_db.make_due()
            await old.work()
    async with shop.running():  # without the lookup, only an operator can resolve it
        await shop.send(2)
        (seen,) = [one for one in await shop.incidents() if one["subject"] == "order/2"]
        app_db.make_due()
        await shop.work()
        assert [one["count"] for one in await shop.incidents()] == [2]
        await shop.resolve(seen, "mark-succeeded", no_approver=True)
        assert [one["subject"] for one in await shop.incidents()] == ["order/1"]


async def test_a_redelivery_with_a_changed_payload_is_handled_only_if_the_operator_has_seen_that_payload(
    app_db: AppDb,
) -> None:
    shop, amounts = Shop(app_db.url), []

    @shop.stripe.on("charged")
    def charged(event: Any, db: Session) -> None:
        amounts.append(event.object["cents"])

    async def conflict(cents: object) -> Json:
        await deliver(shop.landed, "stripe", "charged", {"cents": cents})
        await settle(shop.landed)
        (incident,) = await shop.incidents()
        return incident

    async with shop.running():
        await deliver(shop.landed, "stripe", "charged", {"cents": 1})
        stale = await conflict(2)
        assert PERSON not in str(await conflict(PERSON))
        current = await conflict(3)
        assert "data.object.cents" in current["description"]
        await shop.resolve(stale, "release", "bob")
        await settle(shop.landed)
        assert amounts == [1, 2]
        assert [one["count"] for one in await shop.incidents()] == [2]


@on_sqlite
async def test_resolving_an_incident_stores_no_error_text_unencrypted(app_db: AppDb) -> None:
    shop = Shop(app_db.url, encryption_keys=[base64.b64encode(bytes(range(32))).decode()])

    class Sink:
        def send(self, message: Any) -> NotDelivered:
            return NotDelivered(f"{PERSON} has unsubscribed", kind="gone")

    stock = shop.landed.outbox("stock", Sink())
    async with shop.running():
        with shop.sessions.begin() as db:
            stock.publish(db, "sold", {})
        await shop.work()
        (incident,) = await shop.incidents()
        assert PERSON in incident["description"]
        assert PERSON not in str(stored(app_db))
        assert (await shop.resolve(incident, "resume"))["incident"]["ended"]
        assert PERSON not in str(stored(app_db))


def add_failing_functions(shop: Shop, failures: int) -> Callable[[], None]:
    """Register one function of each kind that fails at first. Return a function that enqueues them."""
    calls: Counter[str] = Counter()

    def fail(name: str) -> None:
        calls[name] += 1
        if calls[name] <= failures:
            raise LookupError(f"{PERSON} is unknown to {name}, call {calls[name]}")

    @shop.landed.job(key="{order}", retries=50, backoff=0)
    def pack(db: Session, order: int) -> None:
        fail("pack")

    @shop.landed.effect(
        key="{order}", on_unknown="retry", retry_on=LookupError, retries=50, backoff=0
    )
    def mail(api: Any, order: int) -> None:
        fail("mail")

    @shop.stripe.on("refunded", retries=50, backoff=0)
    def refunded(event: Any, db: Session) -> None:
        fail("refunded")

    class Sink:
        def send(self, message: Any) -> Delivered:
            fail("send")
            return Delivered()

    stock = shop.landed.outbox("stock", Sink(), retries=50, backoff=0)

    def enqueue() -> None:
        with shop.sessions.begin() as db:
            pack.later(db, 1)
            mail.later(db, 2)
            stock.publish(db, "sold", {})

    return enqueue


async def timelines(shop: Shop) -> list[list[Json]]:
    items = (await shop.request("activity"))["items"]
    return [(await shop.request(f"activity/{item['id']}"))["timeline"] for item in items]


async def test_a_timeline_keeps_the_first_failed_attempt_and_the_newest_ones(app_db: AppDb) -> None:
    shop, calls = Shop(app_db.url), count(1)

    @shop.landed.job(retries=22, backoff=0)
    def pack(db: Session) -> None:
        raise LookupError(f"call {next(calls)}")

    async with shop.running():
        with shop.sessions.begin() as db:
            pack.later(db)
        await shop.work()
        (timeline,) = await timelines(shop)
    assert set(map(int, re.findall(r"call (\d+)", str(timeline)))) == {1, *range(5, 24)}


async def test_stored_tracebacks_are_encrypted_cleared_by_erase_and_deleted_by_retention(
    app_db: AppDb,
) -> None:
    shop = Shop(app_db.url, encryption_keys=[base64.b64encode(bytes(range(32))).decode()])
    enqueue = add_failing_functions(shop, 1)
    async with shop.running():
        enqueue()
        await deliver(shop.landed, "stripe", "refunded", {"id": "1"})
        await settle(shop.landed)
        assert [PERSON in str(lines) for lines in await timelines(shop)] == [True] * 4
        assert len(stored(app_db)["landed_attempts.traceback"] - {b"None"}) == 4
        assert PERSON not in str(stored(app_db))

        for item in (await shop.request("activity"))["items"]:
            assert run(["erase", item["id"], "--database", app_db.url, "--yes"]) == 0
        assert stored(app_db)["landed_attempts.traceback"] == {b"None"}
        assert PERSON not in str(await timelines(shop))

        for _ in range(3):
            position: Any = retention.SweepPosition(0)
            while position is not None:
                sweep = partial(
                    retention.sweep, policy=SimpleNamespace(age_us=0), position=position
                )
                _, position = await shop.landed.runtime.database.transact(sweep)
        assert "landed_attempts.traceback" not in stored(app_db)
