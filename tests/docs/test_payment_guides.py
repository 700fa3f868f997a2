"""The guides to payment providers and other senders, and the tombstone handler of the broker guide."""

import json
from types import SimpleNamespace

import httpx
import pytest

from landed.providers import Svix
from tests.docs.shop import Item, Order
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop
PAGE = "docs/guides/payment-providers.md"


def record(writes):
    def respond(request):
        writes.append(request)
        return httpx.Response(201, json={})

    return respond


async def test_the_stripe_adyen_and_paypal_examples_run(shop):
    page = Page(PAGE, **shop.names)
    await page.run("catch_up=")
    await page.run("Adyen()")
    await page.run("PayPal()")
    writes = []
    async with shop.harness(Order(id=7), Order(id=8)) as running:
        for name in ("capture", "capture_order", "cancel_subscription"):
            running.respond(page[name], record(writes))
        for order, success in ((7, "true"), (8, "false")):
            item = {"merchantReference": str(order), "success": success}
            await running.receive(page["adyen"], "AUTHORISATION", item)
        await running.receive(page["paypal"], "PAYMENT.CAPTURE.COMPLETED", {})
        await shop.enqueue(page["capture"], "P1", {"currency": "EUR", "value": 5})
        await shop.enqueue(page["capture_order"], "O1")
        await shop.enqueue(page["cancel_subscription"], "S1")
        await running.settle()
        assert await shop.column(Order.paid) == [True, False]
    assert sorted((one.url.path, "paypal-request-id" in one.headers) for one in writes) == [
        ("/payments/P1/captures", False),
        ("/v1/billing/subscriptions/S1/cancel", False),
        ("/v2/checkout/orders/O1/capture", True),
    ]


async def test_the_mollie_example_runs(shop, monkeypatch):
    monkeypatch.setenv("MOLLIE_WEBHOOK_SECRET", "s" * 32)
    payment, writes = {"metadata": {"order_id": 7}}, []
    transport = httpx.MockTransport(lambda _: httpx.Response(200, json=payment))
    client = httpx.AsyncClient(transport=transport, base_url="https://api.mollie.com")
    page = Page(PAGE, **shop.names, mollie_client=client)
    await page.run("Mollie()")
    async with shop.harness(Order(id=7)) as running:
        running.respond(page["create_payment"], record(writes))
        await shop.enqueue(page["create_payment"], 7, {})
        for payment["status"] in ("open", "paid"):
            await running.receive(shop.landed.intake.sources["mollie"], "payment", {"id": "tr_1"})
            await running.settle()
            assert await shop.column(Order.state) == [payment["status"]]
    assert "/landed/mollie?landed_token=" in json.loads(writes[0].content)["webhookUrl"]


async def test_the_examples_for_other_webhook_providers_run(shop):
    page = Page("docs/guides/providers.md", **shop.names, json=json, Svix=Svix)
    await page.run("change_notices=True", has_token=lambda *_: True)
    await page.run("volatile=")
    first, second = (page["parcels"].provider.read({}, b'{"parcel": "P1"}')[0] for _ in range(2))
    assert (first.subject, second.subject, first.id == second.id) == ("P1", "P1", False)
    await shop.engine.dispose()


async def test_the_example_handler_for_a_brokers_deletion_message_deletes_only_the_matching_row(
    shop,
):
    orders = shop.landed.inbox("orders")
    page = Page("docs/guides/brokers.md", **shop.names, orders=orders)
    await page.run("async def removed")
    async with shop.database(Item(sku="tea"), Item(sku="jam")):
        for _ in range(2):
            async with shop.sessions.begin() as db:
                await page["removed"](SimpleNamespace(headers={":key": "tea"}), db)
        assert await shop.column(Item.sku) == ["jam"]
