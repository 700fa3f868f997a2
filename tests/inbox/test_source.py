"""The options of ``landed.webhooks`` and ``source.on``, and the rule that no authentic event is dropped."""

import asyncio
import re
from collections.abc import Callable
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import urlencode

import pytest
from pydantic import BaseModel
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from landed import ConfigurationError, Landed, ReceivedEvent, Tenants
from landed.inbox import ProviderEvent
from landed.inbox.source import Source
from landed.ops.replays.retained import Replay, Selection
from landed.providers import (
    Adyen,
    CloudEvents,
    GitHub,
    Paddle,
    Shopify,
    Slack,
    Stripe,
    Svix,
    Twilio,
    Webhook,
)
from landed.queue.store.tasks import all_tasks
from tests.support.databases import AppDb, on_sqlite
from tests.support.internals import run
from tests.support.sample_app import SECRET, SampleApp, note

DATABASES = ["postgres"]
KEY = "whsec_" + "QUJD" * 8
sync_and_async = pytest.mark.parametrize(
    ("app_db", "driver"),
    [("sqlite", None), ("postgres", "postgresql+asyncpg")],
    indirect=["app_db"],
)


class Charge(BaseModel):
    cents: int


class SourceShop(SampleApp):
    """One release of an application, with a source named ``in`` and an operator."""

    def __init__(
        self, db: AppDb, provider: Any = None, driver: str | None = None, **options: Any
    ) -> None:
        super().__init__(db, driver)
        self.is_async = driver is not None
        provider = provider or Stripe(SECRET)
        provider.name = "in"
        self.source = self.landed.webhooks(provider, **options)
        self.seen: list[ReceivedEvent] = []

    def on(
        self,
        *types: str,
        name: str = "handle",
        model: Any = Any,
        text: Callable[[ReceivedEvent], str] = lambda event: event.id,
        **options: Any,
    ) -> None:
        """Register a handler that writes one note per event."""

        def handle(event: ReceivedEvent[model], db: Session) -> None:
            self.seen.append(event)
            db.execute(note(text(event)))

        async def handle_async(event: ReceivedEvent[model], db: AsyncSession) -> None:
            await db.run_sync(lambda sync: handle(event, sync))

        self.source.on(*types, name=name, **options)(handle_async if self.is_async else handle)

    async def post(self, headers: dict[str, str], body: bytes, path: str = "/in") -> int:
        return (await self.http("POST", path, headers=headers, content=body)).status_code

    async def send(self, id: str, type: str, data: Any, **envelope: Any) -> None:
        """Deliver one event, and do the work that is due."""
        vendor = self.source.provider
        for name in reversed(vendor.object_path):
            data = {name: data}
        assert await self.post(*vendor.sign_document(type, {**data, **envelope}, id)) == 200
        await self.work()


# --- Types without a handler ---


@pytest.mark.slow
@pytest.mark.parametrize("how", ["resend", "release"])
async def test_an_event_without_a_handler_is_handled_once_after_a_handler_is_deployed(app_db, how):
    async with SourceShop(app_db, ignore=["invoice.*"], owner="billing") as old:
        for id, type in enumerate(["refunded", "refunded", "disputed", "invoice.sent"]):
            await old.send(str(id), type, {"cents": id})
        assert [incident["count"] for incident in await old.incidents()] == [2, 1]
    new = SourceShop(app_db, ignore=["invoice.*"])
    new.on("refunded", "invoice.sent", text=lambda event: str(event.object["cents"]))
    async with new:
        await new.work()
        assert new.notes() == [], "old events wait for a resend or an operator"
        if how == "release":
            assert await new.resolve((await new.incidents())[0], "release") == 200
            assert sorted(new.notes()) == ["0", "1"]
        for id, type in [(0, "refunded"), (1, "refunded"), (3, "invoice.sent")] * 2:
            await new.send(str(id), type, {"cents": id})
        assert sorted(new.notes()) == ["0", "1", "3"]
        assert [incident["subject"] for incident in await new.incidents()] == ["2"]


@pytest.mark.slow
async def test_in_a_rolling_deploy_the_old_release_enqueues_events_for_the_new_releases_handlers(
    app_db,
):
    old, new = SourceShop(app_db, ignore="*"), SourceShop(app_db)
    new.on("refunded")
    async with new, old:
        await old.send("1", "refunded", {})
        assert (old.notes(), await old.incidents()) == ([], [])
        await new.work()
        assert new.notes() == ["1"]


@pytest.mark.slow
@pytest.mark.parametrize("new_name", ["apply", "record"])  # before and after "handle"
async def test_a_process_without_a_renamed_handler_enqueues_events_under_its_new_name(
    app_db, new_name
):
    first, renaming, current = (SourceShop(app_db) for _ in range(3))
    first.on("refunded")
    renaming.on("refunded", name=new_name, aliases=["handle"])
    current.on("refunded", name=new_name)
    async with first, renaming, current, SourceShop(app_db, ignore="*") as receiver:
        await receiver.send("1", "refunded", {})
        await current.work()
        assert current.notes() == ["1"]


def remove_handler(app_db: AppDb, name: str) -> int:
    return run(["admin", "remove-handler", name, "--database", app_db.url])


@pytest.mark.slow
@pytest.mark.parametrize("app_db", ["sqlite", "postgres"], indirect=True)
async def test_a_rolled_back_handler_alerts_once_and_one_removal_and_discard_end_it(app_db):
    newer, shop = SourceShop(app_db), SourceShop(app_db)
    types = ("paid", "refunded", "disputed")
    newer.on(*types, name="analytics")
    for release in (newer, shop):
        release.on(*types)
    async with newer, shop:
        for type in types[:2]:
            await shop.send(type, type, {})
        await shop.retry()
        (incident,) = await shop.incidents()
        assert 'landed admin remove-handler "in.analytics"' in incident["error"]["text"]
        assert "Discarding drops only these tasks of in.analytics" in incident["description"]
        await shop.send("young", "disputed", {})
        assert remove_handler(app_db, "in.analytics") == 0
        (incident,) = await shop.incidents()
        assert incident["count"] == 3
        assert await shop.resolve(incident, "discard") == 200
        await shop.send("later", "paid", {})
        await shop.retry()
        assert await shop.incidents() == []
    assert shop.notes() == ["paid", "refunded", "young", "later"]
    assert app_db.count(all_tasks, all_tasks.c.kind == "alert") == 1


@pytest.mark.slow
async def test_the_incident_of_deleted_event_types_removes_only_those_types(app_db):
    old, new = SourceShop(app_db), SourceShop(app_db, ignore="*")
    old.on("paid", "refunded", "disputed")
    new.on("paid")
    async with old, new:
        await new.send("1", "refunded", {})
        await new.retry()
        (incident,) = await new.incidents()
        names = re.findall(r'remove-handler "(.*?)"', incident["error"]["text"])
        assert names == ["in.handle/disputed", "in.handle/refunded"]
        assert [remove_handler(app_db, name) for name in names] == [0, 0]
        assert await new.resolve(incident, "discard") == 200
        for type in ("paid", "refunded", "disputed"):
            await new.send(type, type, {})
        await new.retry()
        assert (new.notes(), await new.incidents()) == (["paid"], [])


async def test_removing_a_handler_that_is_still_deployed_opens_no_incident(app_db):
    shop = SourceShop(app_db)
    shop.on("paid")
    async with shop:
        assert await shop.post(*shop.source.provider.sign_document("paid", {}, "1")) == 200
        assert remove_handler(app_db, "in.handle") == 0
        assert await shop.incidents() == []


# --- Times ---


@pytest.mark.slow
async def test_an_event_whose_time_is_out_of_range_is_handled_without_a_time(app_db):
    times = {
        "0001-01-01T00:00:00+14:00": None,
        "9999-12-31T23:59:60Z": None,
        "9999-12-31T23:59:59.999999Z": datetime.max.replace(tzinfo=UTC),
    }
    shop = SourceShop(app_db, CloudEvents(KEY))
    shop.on("charged")
    async with shop:
        for stated in times:
            await shop.send(stated, "charged", {}, time=stated)
    assert {event.id: event.occurred_at for event in shop.seen} == times
    assert {event.received_at.tzinfo for event in shop.seen} == {UTC}


async def test_a_custom_providers_time_never_loses_its_event(app_db):
    def read(_headers: Any, body: bytes) -> ProviderEvent:
        stated = body.decode()
        return ProviderEvent(stated, "charged", occurred_at=datetime.fromisoformat(stated))

    shop = SourceShop(app_db, Webhook("in", verify=lambda _headers, _body: True, read=read))
    shop.on("charged")
    async with shop:
        assert await shop.post({}, b"0001-01-01T00:00:00+14:00") == 200
        assert await shop.post({}, b"2026-01-01T00:00:00") == 200
        await shop.work()
        (incident,) = await shop.incidents()
    assert [event.occurred_at for event in shop.seen] == [None]
    assert "Pass a datetime with a time zone" in incident["error"]["text"]


# --- Models, versions and conditions ---


@pytest.mark.slow
@sync_and_async
async def test_a_handler_receives_only_events_that_match_its_model_versions_and_condition(
    app_db, driver
):
    shop = SourceShop(app_db, CloudEvents(KEY), driver)
    shop.on("charged", model=Charge, versions=["v1", "v2"], when=lambda event: event.data.cents > 0)
    async with shop:
        await shop.send("ok", "charged", {"cents": 5}, dataschema="v2", time="2020-01-01T00:00:00Z")
        await shop.send("free", "charged", {"cents": 0}, dataschema="v1")
        await shop.send("invalid", "charged", {"cents": "ann@example.com"}, dataschema="v1")
        await shop.send("future", "charged", {"cents": 5}, dataschema="v3")
        (event,) = shop.seen
        assert (event.data, event.object, event.body["id"]) == (Charge(cents=5), {"cents": 5}, "ok")
        assert (event.schema_version, event.occurred_at) == ("v2", datetime(2020, 1, 1, tzinfo=UTC))
        incidents = await shop.incidents()
        assert [incident["subject"] for incident in incidents] == ["invalid", "future"]
        assert "cents" in incidents[0]["error"]["text"]
        assert "ann@example.com" not in str(incidents)


@sync_and_async
async def test_a_condition_that_returns_a_coroutine_does_not_run_the_handler(app_db, driver):
    shop = SourceShop(app_db, CloudEvents(KEY), driver)
    shop.on("charged", when=lambda event: always(event), retries=0)  # noqa: PLW0108
    async with shop:
        await shop.send("1", "charged", {})
        (incident,) = await shop.incidents()
        assert not shop.seen
        assert "coroutine" in incident["error"]["text"]


@on_sqlite
async def test_binary_mode_cloudevents_are_quarantined_unless_the_provider_enables_binary_mode(
    app_db,
):
    default, binary = (
        SourceShop(app_db, CloudEvents(KEY)),
        SourceShop(app_db, CloudEvents(KEY, binary=True, origins="a.example")),
    )
    binary.on("charged", model=Charge)
    body = b'{"cents": 5}'
    attributes = {
        "ce-specversion": "1.0",
        "ce-id": "1",
        "ce-source": "/till",
        "ce-type": "charged",
        "content-type": "application/json",
    }
    async with default, binary:
        assert (
            await default.post(attributes | default.source.provider.signature(body, "m1"), body)
            == 200
        )
        (incident,) = await default.incidents()
        assert "binary=True" in incident["error"]["text"]
        assert await binary.resolve(incident, "release") == 200
        assert [(event.event_source, event.data) for event in binary.seen] == [
            ("/till", Charge(cents=5))
        ]
        for origin, status in (("a.example", 200), ("b.example", 403)):
            requested = await binary.http(
                "OPTIONS", "/in", headers={"webhook-request-origin": origin}
            )
            assert requested.status_code == status


# --- Providers ---


@pytest.mark.slow
async def test_an_unparseable_webhook_is_quarantined_and_can_be_released_once_the_provider_can_parse_it(
    app_db,
):
    old, new = SourceShop(app_db, Svix(KEY)), SourceShop(app_db, Svix(KEY, type_field="kind"))
    new.on("created")
    bodies = [b'{"kind": "created"}', b"\xff\x00", b'{"type": "a\\u0000", "kind": "\\ud800"}']
    async with old, new:
        for id, body in [*enumerate(bodies)] * 2:
            assert await old.post(old.source.provider.signature(body, f"m{id}"), body) == 200
        (incident,) = await old.incidents()
        assert incident["count"] == 3
        assert await old.resolve(incident, "release") == 409
        assert await new.resolve(incident, "release") == 200
        assert await new.post(new.source.provider.signature(bodies[0], "m0"), bodies[0]) == 200
        await new.work()
        assert new.notes() == ["m0"]
        assert [incident["count"] for incident in await new.incidents()] == [2]
        runtime, everything = new.landed.runtime, Selection(since_us=0, until_us=2**52)
        replay = Replay(runtime.database, runtime.registry, "in", everything)
        assert replay.report.total == 1, "it selects the event, not the delivery that contained it"


async def test_shopify_webhooks_with_one_id_but_different_topics_are_each_handled_with_the_shop_header(
    app_db,
):
    shop = SourceShop(app_db, Shopify(SECRET, headers=["X-Tenant"]))
    shop.on("orders/create", "orders/paid", text=lambda event: event.type)
    async with shop:
        for topic in ("orders/create", "orders/paid") * 2:
            headers, body = shop.source.provider.sign(topic, {"id": 1}, "one-action")
            headers |= {
                "x-shopify-shop-domain": "north.example",
                "x-tenant": "7",
                "authorization": "secret",
            }
            assert await shop.post(headers, body, "/in?store=a+b") == 200
        await shop.work()
        assert sorted(shop.notes()) == ["orders/create", "orders/paid"]
    event = shop.seen[0]
    assert (event.headers["x-shopify-shop-domain"], event.headers["x-tenant"]) == (
        "north.example",
        "7",
    )
    assert not {"authorization", "x-shopify-hmac-sha256"} & set(event.headers)
    assert event.query == {"store": "a b"}


@pytest.mark.slow
@on_sqlite
async def test_twilio_signature_verification_agrees_with_the_twilio_sdk(app_db):
    from twilio.request_validator import RequestValidator

    url, sdk = "https://shop.example/in", RequestValidator(SECRET)
    shop = SourceShop(app_db, Twilio(SECRET, url=url))
    shop.on("message.delivered", "stream", text=lambda event: event.query.get("order", "-"))
    fields = {
        "MessageSid": "SM1",
        "MessageStatus": "delivered",
        "Body": "1+1 & ü\n\\x41 %41",
        "ToCity": "",
    }
    stream = '{"id": "EZ1", "type": "stream"}'
    hashed = f"?order=9&bodySHA256={sdk.compute_hash(stream)}"
    queries = ["", "?order=7", "?order=8&note=a%20b+c", hashed]
    outcomes = set()
    async with shop:
        for signed_url in (
            base + q for q in queries for base in (url, url.replace("/in", ":443/in"), url + "2")
        ):
            for query in queries:
                for sent in (fields, stream, stream + " "):
                    if isinstance(sent, str) != (query == hashed):
                        continue
                    signature = sdk.compute_signature(
                        signed_url, {} if isinstance(sent, str) else sent
                    )
                    body = sent if isinstance(sent, str) else urlencode(sent)
                    status = await shop.post(
                        {"x-twilio-signature": signature}, body.encode(), "/in" + query
                    )
                    assert status == (200 if sdk.validate(url + query, sent, signature) else 401)
                    outcomes.add(status)
        await shop.work()
        assert outcomes == {200, 401}
        assert sorted(shop.notes()) == ["-", "7", "8", "9"]


# --- Routes of the application ---


async def receive(
    shop: SourceShop,
    source: Source,
    delivery: Any,
    *,
    then: str | None = None,
    is_scoped: bool = False,
) -> Any:
    """Receive as a route would: on its own, or in a session that then commits or rolls back."""
    if then is None:
        return await source.receive(*delivery) if shop.is_async else source.receive_sync(*delivery)
    if not shop.is_async:
        scoped = scoped_session(shop.sessions)
        with scoped() as db:
            db.execute(note(then))
            response = source.receive_sync(*delivery, scoped if is_scoped else db)
            getattr(db, then)()
            return response
    scoped = async_scoped_session(shop.sessions, asyncio.current_task)
    async with scoped() as db:
        await db.execute(note(then))
        response = await source.receive(*delivery, scoped if is_scoped else db)
        await getattr(db, then)()
        return response


@pytest.mark.slow
@sync_and_async
@pytest.mark.parametrize("is_scoped", [False, True])
async def test_a_custom_route_can_store_a_webhook_in_its_own_transaction_or_let_landed_commit_it(
    app_db, driver, is_scoped
):
    shop = SourceShop(app_db, driver=driver)
    slack = shop.landed.webhooks(Slack(SECRET))
    shop.on("paid")
    sign = shop.source.provider.sign
    async with shop:
        for id, then in (("1", "rollback"), ("2", "commit"), ("3", None), ("2", None)):
            assert (
                await receive(
                    shop, shop.source, sign("paid", {}, id), then=then, is_scoped=is_scoped
                )
            ).status_code == 200
        headers, body = sign("paid", {}, "4")
        for then in (None, "rollback"):
            assert (
                await receive(shop, shop.source, (headers, body + b" "), then=then)
            ).status_code == 401
        challenge = b'{"type": "url_verification", "challenge": "abc"}'
        assert (
            await receive(shop, slack, (slack.provider.signature(challenge), challenge))
        ).body == b"abc"
        await shop.work()
        assert sorted(shop.notes()) == ["2", "3", "commit"]


@on_sqlite
async def test_a_custom_route_that_passes_a_decoded_body_gets_an_error_that_shows_the_fix(app_db):
    async with SourceShop(app_db) as shop:
        headers, body = shop.source.provider.sign("paid", {}, "1")
        with pytest.raises(TypeError, match="pass it as bytes, not as str"):
            await shop.source.receive(headers, body.decode())


# --- Invalid options ---


async def always(_event: object) -> bool:
    return True


@pytest.mark.parametrize(
    ("source", "handler", "message"),
    [
        ({"order_by": "customer"}, {}, 'order_by="{customer}"'),
        ({"order_by": always}, {}, "synchronous function"),
        ({"ignore": [""]}, {}, "non-empty strings"),
        ({"ignore": ["paid"]}, {}, "has a handler and is listed"),
        ({"rate_limit": 0}, {}, "positive number"),
        ({"max_body_bytes": "1MB"}, {}, "positive number"),
        ({}, {"when": always}, "synchronous function"),
        ({}, {"versions": []}, "versions= is empty"),
        ({}, {"annotation": Charge}, r"ReceivedEvent\[Model\]"),
        ({}, {"annotation": ReceivedEvent[Session]}, "cannot be converted"),
    ],
)
def test_an_invalid_webhook_source_or_handler_option_raises_at_registration(
    source, handler, message
):
    landed = Landed("shop", sessionmaker(create_engine("sqlite:///unused.sqlite")))

    annotation = handler.pop("annotation", ReceivedEvent)

    def paid(event: annotation, db: Session) -> None: ...

    with pytest.raises(ConfigurationError, match=message):
        landed.webhooks(Stripe(), **source).on("paid", **handler)(paid)


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("provider", "tenant", "expected"),
    [
        (Adyen, "{merchantAccountCode}", ["TestMerchant"]),
        (Adyen, "{additionalData.shop}", []),
        (Stripe, lambda event: event.query["shop"], []),
        (Shopify, lambda event: event.query["shop"], ["a", "b"]),
    ],
)
async def test_a_copy_with_another_tenant_in_an_unsigned_part_is_not_handled_if_the_id_is_signed(
    app_db: AppDb, provider: Any, tenant: Any, expected: list[str]
) -> None:
    engine, handled = create_engine(app_db.url), []
    tenants = Tenants(current=lambda: None, activate=lambda tenant: nullcontext())
    landed = Landed("tests", engine, tenants=tenants)
    source = landed.webhooks(provider("ab" * 16), tenant=tenant)

    @source.on("PAID")
    def paid(event: ReceivedEvent, db: Session) -> None:
        handled.append(event.tenant)

    await landed.start()
    for shop in "ab":
        headers, body = source.provider.sign("PAID", {"additionalData": {"shop": "a"}}, "1")
        if provider is Adyen:
            body = body.replace(b'"shop": "a"', b'"shop": "%b"' % shop.encode())
        assert (await source.receive(headers, body, query=f"shop={shop}")).status_code == 200
    await landed.worker().run_until_idle()
    await landed.close()
    engine.dispose()
    assert sorted(handled) == expected
    assert ("sees only what the provider signs" in str(app_db.incidents())) == (not expected)


@pytest.mark.slow
@sync_and_async
async def test_a_cloudevents_source_handles_the_payloads_of_one_partition_key_in_order(
    app_db: AppDb, driver: str | None
) -> None:
    shop, broken = SourceShop(app_db, CloudEvents(KEY), driver), {"placed"}

    def step(event: ReceivedEvent) -> str:
        assert event.data["step"] not in broken
        return event.data["step"]

    shop.on("changed", text=step, backoff=3600)
    async with shop:
        await shop.send("1", "changed", {"step": "placed"}, partitionkey="77")
        await shop.send("2", "changed", {"step": "cancelled"}, partitionkey="77")
        await shop.send("3", "changed", {"step": "unordered"})
        broken.clear()
        await shop.retry()
        assert shop.notes() == ["unordered", "placed", "cancelled"]


# --- Test events

_MARKED = {
    Stripe: ({"livemode": False, "account": "acct_1"}, "evt_1", {}),
    Paddle: ({}, "ntfsimevt_1", {}),
    Shopify: ({"test": True}, "1", {}),
    "Shopify's button": ({}, "1", {"x-shopify-test": "true"}),
}


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("case", _MARKED)
async def test_a_live_source_ignores_a_test_event_and_handles_its_resend_in_test_mode(
    app_db: AppDb, case: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    provider = (Shopify if isinstance(case, str) else case)(SECRET)
    shop, (document, id, marks) = SourceShop(app_db, provider), _MARKED[case]
    shop.on("paid")
    async with shop:
        headers, body = provider.sign_document("paid", document, id)
        assert await shop.post(headers | marks, body) == 200
        await shop.send("real", "paid", {}, livemode=True, test=False)
        assert (shop.notes(), await shop.incidents()) == (["real"], [])
        assert "set IN_WEBHOOK_MODE=test" in caplog.text
        monkeypatch.setenv("IN_WEBHOOK_MODE", "test")
        assert await shop.post(headers | marks, body) == 200
        await shop.work()
        assert shop.notes() == ["real", id]


@pytest.mark.slow
async def test_a_live_event_at_a_test_source_is_quarantined_with_the_fix(app_db: AppDb) -> None:
    shop = SourceShop(app_db, Stripe(SECRET, mode="test"))
    shop.on("paid")
    async with shop:
        await shop.send("test", "paid", {}, livemode=False)
        await shop.send("live", "paid", {}, livemode=True)
        (incident,) = await shop.incidents()
        assert (shop.notes(), 'Set mode="live"' in incident["error"]["text"]) == (["test"], True)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("place", ["IN_API_KEY", "STRIPE_API_KEY", "api_key=", "Stripe.api"])
@pytest.mark.parametrize(
    ("key", "handled"), [("rk_test_x", ["test", "live"]), ("sk_live_x", ["live"])]
)
async def test_the_api_key_decides_whether_stripes_test_events_are_handled(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch, place: str, key: str, handled: list[str]
) -> None:
    if place.isupper():
        monkeypatch.setenv(place, key)
    shop = SourceShop(app_db, Stripe(SECRET, api_key=key if place == "api_key=" else None))
    shop.on("paid")
    if place == "Stripe.api":

        @shop.landed.effect(Stripe.api(key), key=None)
        def refund(api):
            return api.post("/v1/refunds")

    async with shop:
        await shop.send("test", "paid", {}, livemode=False)
        await shop.send("live", "paid", {}, livemode=True)
        assert (shop.notes(), await shop.incidents()) == (handled, [])


@on_sqlite
async def test_one_live_key_keeps_stripes_test_events_out(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("IN_API_KEY", "sk_test_placeholder")
    shop = SourceShop(app_db, Stripe(SECRET))
    shop.on("paid")
    shop.landed.effect(Stripe.api("sk_live_x"), key=None, name="refund")(lambda api: api.post("/"))
    async with shop:
        await shop.send("test", "paid", {}, livemode=False)
        assert (shop.notes(), await shop.incidents()) == ([], [])


@pytest.mark.slow
async def test_a_test_event_without_a_key_or_a_mode_waits_for_the_mode(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch
) -> None:
    shop = SourceShop(app_db, Stripe(SECRET))
    shop.on("paid")
    async with shop:
        await shop.send("unhandled", "viewed", {}, livemode=False)
        await shop.send("test", "paid", {}, livemode=False)
        (incident,) = await shop.incidents()
        assert (shop.notes(), "IN_WEBHOOK_MODE=test" in incident["error"]["text"]) == ([], True)
        monkeypatch.setenv("IN_WEBHOOK_MODE", "test")
        assert await shop.resolve(incident, "release") == 200
        assert (shop.notes(), await shop.incidents()) == (["test"], [])


def test_an_invalid_name_or_mode_of_a_provider_is_rejected() -> None:
    with pytest.raises(ConfigurationError, match="part of a URL"):
        Stripe(name="a/b")
    with pytest.raises(ConfigurationError, match="'sandbox' is invalid"):
        Stripe(SECRET, mode="sandbox").load({})
    with pytest.raises(ConfigurationError, match="mode= does not apply"):
        Adyen(mode="test")


def test_signing_a_test_event_for_a_custom_webhook_says_what_to_do():
    provider = Webhook("acme", verify=lambda *_: True, read=lambda *_: ("1", "paid"))
    with pytest.raises(ConfigurationError, match="post it to /landed/acme"):
        provider.sign("paid", {}, "1")


@pytest.mark.parametrize(
    ("provider", "age", "message"),
    [
        (Stripe, 30, "1 hour or more"),
        (Stripe, timedelta(0), "1 hour or more"),
        (GitHub, timedelta(days=14), "signs no event time"),
    ],
)
def test_an_invalid_max_event_age_is_rejected_at_registration(provider, age, message):
    landed = Landed("shop", sessionmaker(create_engine("sqlite://")))
    with pytest.raises(ConfigurationError, match=message):
        landed.webhooks(provider(), max_event_age=age)
