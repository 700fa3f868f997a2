"""The guides about routes, webhooks, jobs, effects and the outbox."""

import json
from dataclasses import astuple
from datetime import UTC, date, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import httpx
import pytest
from fastapi import FastAPI
from pydantic import BaseModel
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, Rejected
from landed.fastapi import install
from landed.providers import Stripe
from landed.testing import FaultyApi, crash_test, deliver
from tests.project.docs.shop import IMPORTS, Item, NewOrder, Order, post
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop


def record(requests: list[httpx.Request], *outcomes: httpx.Response | Exception):
    """Return a fake API that gives these outcomes in order, and then succeeds."""

    def respond(request: httpx.Request) -> httpx.Response:
        requests.append(request)
        if len(requests) > len(outcomes):
            return httpx.Response(200, json={"id": "1", "access_token": "t"})
        if isinstance(outcome := outcomes[len(requests) - 1], Exception):
            raise outcome
        return outcome

    return respond


async def test_the_example_of_once_runs(shop):
    page = Page("docs/guides/requests.md", **shop.names, send_confirmation=(send := AsyncMock()))
    await page.run("send_confirmation")
    shop.landed = page["landed"]
    async with shop.harness():
        for _ in range(2):
            response = await post(page["app"], "/orders", json={"id": 7, "sku": "tea"})
            assert response.status_code == 201
        assert (await shop.column(Order.id), send.await_count) == ([7], 1)
        outage = Rejected("provider_down", status=503)
        await page.run("async def pay", charge=AsyncMock(side_effect=[outage, "ch_1"]))
        for status in (503, 201, 201):
            assert (
                await post(page["app"], "/orders/7/payment", headers={"Idempotency-Key": "pay"})
            ).status_code == status


async def test_the_examples_of_run_and_of_a_fence_run(shop):
    page = Page(
        "docs/guides/requests.md", **shop.names, Placed=NewOrder, save_plan=(save := AsyncMock())
    )
    await page.run("async def create_order")
    page = Page("docs/guides/ordering.md", **page.names)
    await page.run("landed.fence(")
    async with shop.database(), shop.sessions() as db:
        for _ in range(2):
            response = await post(page["app"], "/orders", json={"id": 7, "sku": "tea"})
            assert response.json() == {"id": 7, "sku": "tea"}
        await page["landed"].run(page["set_plan"], Key.shared("new"), db, 1, "pro", 2)
        with pytest.raises(Rejected, match="fenced"):
            await page["landed"].run(page["set_plan"], Key.shared("old"), db, 1, "free", 1)
        assert (await shop.column(Order.id), save.await_count) == ([7], 1)


async def test_the_webhooks_example_runs(shop):
    page = Page("docs/guides/webhooks.md", **shop.names, staff=lambda request: None)
    await page.run("async def paid", async_sessionmaker=lambda engine: shop.sessions)
    await page.run("class Refund")
    shop.landed = page["landed"]

    @shop.landed.effect(Stripe.api(), key="{order}")
    async def capture(api, order: int, payment: str):
        return await api.post(f"/v1/payment_intents/{payment}/capture")

    page.names["capture"] = capture
    checkout = {"client_reference_id": "7", "payment_intent": "pi_1"}
    async with shop.harness(Order(id=7)) as running:
        await running.receive(page["stripe"], "checkout.session.completed", checkout)
        await running.receive(page["stripe"], "refund.created", {"id": "re_1", "amount": 5})
        await running.settle()
        assert await shop.column(Order.state) == ["paid"]
        assert running.sent(capture) == [{"order": 7, "payment": "pi_1"}]


async def test_the_examples_of_ordered_webhooks_and_of_a_hand_written_webhook_route_run(shop):
    page = Page("docs/guides/webhooks.md", **shop.names, app=FastAPI())
    for alternative in page.source('order_by="{customer}"').splitlines():
        page.names["landed"] = landed = Landed("shop", shop.sessions)
        exec(alternative, page.names)
    await page.run("async def hook")
    body = json.dumps({"id": "evt_1", "type": "paid", "data": {"object": {"customer": "c"}}})
    async with shop.database(), landed.lifespan():
        headers = page["stripe"].provider.signature(body.encode(), "evt_1")
        signed = await post(page["app"], "/hooks/stripe", content=body, headers=headers)
        forged = await post(page["app"], "/hooks/stripe", content=f"{body} ", headers=headers)
    assert (signed.status_code, forged.status_code) == (200, 401)


async def test_the_jobs_example_runs(shop):
    page = Page("docs/guides/jobs.md", **shop.names)
    registration, _, calls = page.source("async def expire(").partition("\n\njob = ")
    exec(registration, page.names)
    async with shop.harness(Order(id=77), Order(id=78)) as running:
        page.placeholders[registration] = ""
        async with shop.sessions.begin() as db:
            await page.run("async def expire(", db=db)
        await shop.enqueue(page["expire"], 78)
        await running.settle(after=timedelta(hours=2))
        assert "cancel" in calls
        assert await shop.column(Order.expired) == [False, True]


async def test_the_batch_example_runs(shop):
    @shop.landed.effect(key="{order}", on_unknown="incident")
    async def notify(api, order: int): ...

    page = Page("docs/guides/jobs.md", **shop.names, notify=notify)
    registration = page.source("async def expire_all").partition("\n\nawait")[0]
    exec(registration, page.names)
    page.placeholders[registration] = ""
    async with shop.harness(Order(id=77), Order(id=78)) as running:
        async with shop.sessions.begin() as db:
            await page.run("async def expire_all", db=db)
        await running.settle()
        assert await shop.column(Order.expired) == [True, False]
        assert running.sent(notify) == [{"order": 77}]


async def test_the_job_options_example_runs():
    engine = create_engine("sqlite:///shop.sqlite")
    landed = Landed("shop", sessions := sessionmaker(engine))
    page = Page("docs/guides/jobs.md", **IMPORTS, landed=landed)
    await page.run("def build_export")
    await landed.start()
    with sessions.begin() as db:
        job = page["build_export"].later(db, 1)
    await landed.worker().run_until_idle()
    assert (await page["build_export"].get(job)).state == "done"
    await landed.close()
    engine.dispose()


async def test_the_examples_of_debouncing_a_job_and_of_enqueuing_jobs_in_bulk_run():
    engine = create_engine("sqlite:///shop.sqlite")
    landed = Landed("shop", sessions := sessionmaker(engine))
    page = Page("docs/guides/jobs.md", **IMPORTS, landed=landed)

    @landed.job
    def remind(db: Session, user: int) -> None: ...

    with sessions.begin() as db:
        await page.run("def reindex", db=db)
        await page.run(".later_many", remind=remind, users=[1, 2])
    assert (page["second"].key, page["second"].created) == (page["first"].key, False)
    assert [(await remind.get(job)).state for job in page["jobs"]] == ["pending"] * 2
    await landed.close()
    engine.dispose()


async def test_the_examples_of_code_that_commits_run():
    engine, sent = create_engine("sqlite:///shop.sqlite"), []
    landed = Landed("shop", sessions := sessionmaker(engine))
    page = Page("docs/guides/jobs.md", **IMPORTS, landed=landed, sessions=sessions)

    def write(db: Session, value: object) -> None:
        db.execute(text("INSERT INTO notes VALUES (:value)"), {"value": value})
        db.commit()

    await page.run("def add_member", create_member=write)
    receipt = SimpleNamespace(delay=sent.append)
    await page.run("def fulfil", reserve=write, ship=write, send_receipt=receipt)
    await landed.start()
    with sessions.begin() as db:
        db.execute(text("CREATE TABLE notes (value)"))
        page["add_member"].later(db, "ann")
        page["fulfil"].later(db, 7)
    await landed.worker().run_until_idle()
    with sessions() as db:
        assert db.scalars(text("SELECT value FROM notes ORDER BY 1")).all() == [7, 7, "ann"]
    assert sent == [7]
    await landed.close()
    engine.dispose()


async def test_the_schedules_example_runs(shop):
    @shop.landed.effect(key="{day}", on_unknown="incident")
    async def send_report(api, day: date): ...

    page = Page("docs/guides/jobs.md", **shop.names, send_report=send_report)
    await page.run("async def close_day")
    async with shop.harness(now=datetime(2030, 1, 1, 1, tzinfo=UTC)) as running:
        await running.settle(after=timedelta(hours=1))
        assert [str(sent["day"]) for sent in running.sent(send_report)] == ["2030-01-01"]


async def test_the_effects_example_runs(shop):
    page = Page("docs/guides/effects.md", **shop.names)
    source = page.source("async def refunded")
    registration = source.partition("await refund.later")[0]
    exec(registration, page.names)
    page.placeholders[registration] = ""
    async with shop.harness() as running:
        running.respond(page["refund"], record(sent := []))
        async with shop.sessions.begin() as db:
            await page.run("async def refunded", db=db, order=SimpleNamespace(id=7, payment="pi_1"))
        await running.settle()
        assert (await page["refund"].get(7)).succeeded
    assert [(one.url.path, one.content) for one in sent] == [
        ("/v1/refunds", b"payment_intent=pi_1")
    ]


async def test_the_example_effect_that_fetches_an_oauth_token_before_its_api_call_succeeds(shop):
    page = Page("docs/guides/effects.md", **shop.names, BANK="https://bank.example", LOGIN={})
    await page.run("async def pay_out")
    async with shop.harness() as running:
        running.respond(page["pay_out"], record(sent := []))
        await shop.enqueue(page["pay_out"], 7, cents=500)
        await running.settle()
        assert (await page["pay_out"].get(7)).succeeded
    assert [one.url.path for one in sent] == ["/oauth/token", "/payouts"]


async def test_the_vendor_sdk_examples_run(shop):
    page = Page("docs/guides/vendor-sdks.md", **shop.names)
    await page.run("api.stripe.v1.refunds.create(")
    async with shop.harness() as running:
        running.respond(page["refund"], record(sent := []))
        await shop.enqueue(page["refund"], 7, payment="pi_1")
        await running.settle()
    assert [one.url.path for one in sent if one.headers["idempotency-key"]] == ["/v1/refunds"]


async def test_the_example_effects_that_call_an_sdk_directly_succeed_with_one_call_each(shop):
    """The SDKs are replaced here. The tests of effects run the real ones."""
    sdks = Mock(**{"capture.return_value": {}, "mail.return_value": 1})
    stripe = Mock(PaymentIntent=sdks, CardError=LookupError)
    page = Page("docs/guides/vendor-sdks.md", **shop.names)
    await page.run("def capture", stripe=stripe)
    await page.run("def thank", send_mail=sdks.mail)
    effects = [page["capture"], page["thank"]]
    async with shop.database():
        await shop.landed.start()
        for effect in effects:
            await shop.enqueue(effect, 7, "text")
        await shop.landed.worker().run_until_idle()
        assert [(await effect.get(7)).succeeded for effect in effects] == [True] * 2
        await shop.landed.close()
    assert len(sdks.mock_calls) == 2


async def change_plan(shop, set_plan, *outcomes):
    """Enqueue two revisions. Return the requests and the effects' states."""
    async with shop.harness() as running:
        running.respond(set_plan, record(sent := [], *outcomes))
        for revision, plan in ((1, "pro"), (2, "free")):
            await shop.enqueue(set_plan, 7, revision, plan)
            await running.settle(after=timedelta(minutes=1))
        return sent, [(await set_plan.get(f"7/{revision}")).state for revision in (1, 2)]


async def test_the_ordered_effects_example_retries_the_first_effect_before_sending_the_second(shop):
    page = Page("docs/guides/ordering.md", **shop.names)
    await page.run("idempotency_ttl=")
    sent, _ = await change_plan(shop, page["set_plan"], httpx.ConnectError("refused"))
    assert [json.loads(one.content)["plan"] for one in sent] == ["pro", "pro", "free"]


async def test_the_ordered_effects_example_with_a_fence_sends_increasing_fence_headers(shop):
    page = Page("docs/guides/ordering.md", **shop.names)
    await page.run("fence=Fence()")
    sent, _ = await change_plan(shop, page["set_plan"])
    assert [one.headers["landed-fence"] for one in sent] == ["crm/user%2F7/1", "crm/user%2F7/2"]


def register_set_plan(shop, **options):
    @shop.landed.effect(Api("crm", "https://crm.example"), key="{user}/{revision}", **options)
    async def set_plan(api, user: int, revision: int, plan: str):
        return await api.put(f"/users/{user}/plan", json={"plan": plan})

    return set_plan


async def test_the_tombstone_example_blocks_a_timed_out_effect_so_that_the_next_effect_succeeds(
    shop,
):
    set_plan = register_set_plan(shop, order_by="{user}", version="{revision}")
    page = Page("docs/guides/ordering.md", **shop.names, set_plan=set_plan)
    await page.run("@set_plan.tombstone")
    _, states = await change_plan(shop, set_plan, httpx.ReadTimeout("lost"))
    assert states == ["fenced", "confirmed"]


async def test_the_lookup_example_resolves_a_lost_response(shop):
    set_plan = register_set_plan(shop)
    page = Page("docs/guides/ordering.md", **shop.names, set_plan=set_plan)
    await page.run("@set_plan.lookup")
    sent, states = await change_plan(shop, set_plan, httpx.ReadTimeout("lost"))
    assert ([one.method for one in sent], states) == (["PUT", "GET", "PUT"], ["confirmed"] * 2)


async def test_the_outbox_example_runs(shop):
    page = Page("docs/guides/outbox.md", **shop.names, app=FastAPI())
    install(shop.landed, page["app"])
    await page.run("async def place")
    await page.run("async def announce", stripe=shop.landed.webhooks(Stripe("whsec_" + 32 * "t")))
    async with shop.harness() as running:
        for _ in range(2):
            response = await post(page["app"], "/orders", json={"id": 7, "sku": "tea"})
            assert response.status_code == 200, response.text
        await running.settle()
        paid = {"client_reference_id": "7"}
        await deliver(shop.landed, "stripe", "checkout.session.completed", paid)
        await running.settle()
        assert [astuple(message) for message in running.published(page["stock"])] == [
            ("order.placed", {"order": 7, "sku": "tea"}, "tea"),
            ("order.paid", {"order": "7"}, None),
        ]


class Line(BaseModel):
    sku: str
    count: int


async def test_the_broker_examples_run(shop):
    page = Page("docs/guides/brokers.md", **shop.names, Line=Line)
    await page.run("async def reserve")
    async with shop.harness(Item(sku="tea")) as running:
        await running.receive(page["orders"], "order.placed", {"sku": "tea", "count": 2})
        await running.settle()
        assert [one.data for one in running.published(page["stock"])] == [
            {"sku": "tea", "reserved": 2}
        ]


async def test_the_broker_guides_option_examples_are_accepted_at_startup(shop, monkeypatch):
    for name in ("ORDERS_URL", "AUDIT_URL"):
        monkeypatch.setenv(name, "kafka+tls://127.0.0.1:9/orders")
    await Page("docs/guides/brokers.md", landed=shop.landed).run('landed.inbox("audit"')
    async with shop.database():
        await shop.landed.start()
        await shop.landed.close()


async def test_the_sizing_example_runs():
    page = Page("docs/operations/sizing.md", **IMPORTS)
    await page.run("concurrency=50")
    assert page["payments"].contract.concurrency == 50


async def test_the_pool_examples_run(shop):
    page = Page("docs/operations/database.md", **shop.names, url=shop.engine.url)
    await page.run("pool_size=8")
    await page.run("pool_size=3")
    async with shop.database():
        await page["landed"].start()
        assert page["landed"].runtime.engine.pool.size() == 3
        await page["landed"].close()


async def test_the_connection_pooler_example_runs(postgres_cluster, postgres_url):
    page = Page(
        "docs/operations/database.md",
        **IMPORTS,
        create_engine=create_engine,
        sessionmaker=sessionmaker,
    )
    page.placeholders["://..."] = "://" + postgres_url.partition("://")[2]
    await page.run("prepare_threshold")

    @page["landed"].job(key="{order}")
    def expire(db: Session, order: int): ...

    await page["landed"].start()
    await page["landed"].close()
    page["engine"].dispose()


def test_the_testing_guides_example_of_a_fake_api_with_injected_faults_runs():
    def call_bank(bank):
        with pytest.raises(httpx.TransportError):
            httpx.post(bank.url, json={}, headers={"Idempotency-Key": "1"}, timeout=0.2)

    page = Page("docs/guides/testing.md", call_bank=call_bank, key="1")
    page.placeholders["    ...  "] = "    call_bank(bank)"
    page.run_sync("with FaultyApi()", FaultyApi=FaultyApi)


@pytest.mark.slow
async def test_the_crash_test_example_runs(tmp_path):
    engines = []

    def create_app(url):
        engines.append(create_async_engine(url))
        landed = Landed("shop", async_sessionmaker(engines[-1]))

        @landed.webhooks(Stripe()).on("invoice.finalized")
        async def finalized(event, db: AsyncSession) -> None: ...

        return landed

    page = Page("docs/guides/testing.md", **IMPORTS, create_app=create_app)
    await page.run("await crash_test(", crash_test=crash_test, deliver=deliver)
    await page["test_an_order_is_charged_once"](tmp_path)
    assert len(engines) > 2, "the application was restarted after each crash"
    for engine in engines:
        await engine.dispose()
