"""The guides to payment providers and other senders."""

import json
import os
from datetime import timedelta

import httpx
import pytest

from landed import Api, Rejected
from tests.project.docs.shop import Order
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop
PAGE = "docs/guides/payment-providers.md"


def open_page(shop, monkeypatch, **names):
    for name in ("ADYEN_API_KEY", "PAYPAL_CLIENT_ID", "PAYPAL_CLIENT_SECRET", "MOLLIE_API_KEY"):
        monkeypatch.setenv(name, "key")
    monkeypatch.setenv("MOLLIE_WEBHOOK_SECRET", "s" * 32)
    return Page(PAGE, **{**shop.names, "os": os, "Api": Api, "Rejected": Rejected, **names})


def captured(status):
    return {"purchase_units": [{"payments": {"captures": [{"status": status}]}}]}


RECIPES = {
    # The effect, its further arguments, its key's header, and the bodies of a payment and of a decline.
    "Adyen": (
        "pay",
        [{}],
        "idempotency-key",
        {"resultCode": "Authorised"},
        {"resultCode": "Refused"},
    ),
    "PayPal": (
        "capture_order",
        [],
        "paypal-request-id",
        captured("COMPLETED"),
        captured("DECLINED"),
    ),
    "Mollie": ("create_payment", [{}], "idempotency-key", {"status": "open"}, {"status": "failed"}),
}


@pytest.mark.parametrize("provider", RECIPES)
async def test_each_recipe_retries_a_lost_response_with_its_key_and_reports_a_decline(
    shop, monkeypatch, provider
):
    name, arguments, header, paid, declined = RECIPES[provider]
    page, writes = open_page(shop, monkeypatch), []
    await page.run(f"import {provider}")
    busy = httpx.Response(429)
    if provider == "Adyen":
        busy = httpx.Response(422, headers={"transient-error": "true"})
    scripts = [
        ([None, httpx.Response(409), httpx.Response(201, json=paid)], True),
        ([busy, httpx.Response(201, json=paid)], True),
        ([httpx.Response(201, json=declined)], False),
        ([httpx.Response(422, json={})], None),  # a possible bug, so it waits for an operator
    ]
    if provider == "PayPal":
        for issue, succeeded in ("PAYER_CANNOT_PAY", False), ("ORDER_ALREADY_CAPTURED", None):
            scripts.append(([httpx.Response(422, json={"details": [{"issue": issue}]})], succeeded))

    def respond(request):
        if request.url.path == "/v1/oauth2/token":
            return httpx.Response(200, json={"access_token": "key"})
        writes.append(request)
        if (response := responses.pop(0)) is None:
            raise httpx.ReadTimeout("lost")
        return response

    async with shop.harness() as running:
        running.respond(page[name], respond)
        for key, (responses, succeeded) in enumerate(scripts):
            writes.clear()
            await shop.enqueue(page[name], str(key) if provider == "PayPal" else key, *arguments)
            await running.settle(after=timedelta(minutes=5))
            assert ((await page[name].get(key)).succeeded, responses) == (succeeded, [])
            assert len({one.headers[header] for one in writes}) == 1
    if provider == "Mollie":
        assert "/landed/mollie?landed_token=" in json.loads(writes[0].content)["webhookUrl"]


async def test_the_stripe_adyen_and_paypal_webhook_examples_run(shop, monkeypatch):
    page = open_page(shop, monkeypatch)
    await page.run("catch_up_every=")
    await page.run("import Adyen")
    await page.run("import PayPal")
    async with shop.harness(Order(id=7), Order(id=8)) as running:
        for order, success in ((7, "true"), (8, "false")):
            item = {"merchantReference": str(order), "success": success}
            await running.receive(page["adyen"], "AUTHORISATION", item)
        await running.receive(page["paypal"], "PAYMENT.CAPTURE.COMPLETED", {})
        await running.settle()
        assert await shop.column(Order.paid) == [True, False]


async def test_the_mollie_webhook_example_runs(shop, monkeypatch):
    payment = {"metadata": {"order_id": 7}}
    transport = httpx.MockTransport(lambda _: httpx.Response(200, json=payment))
    client = httpx.AsyncClient(transport=transport, base_url="https://api.mollie.com")
    page = open_page(shop, monkeypatch, mollie_client=client)
    await page.run("import Mollie")
    async with shop.harness(Order(id=7)) as running:
        for payment["status"] in ("open", "paid"):
            await running.receive(shop.landed.intake.sources["mollie"], "payment", {"id": "tr_1"})
            await running.settle()
            assert await shop.column(Order.state) == [payment["status"]]
