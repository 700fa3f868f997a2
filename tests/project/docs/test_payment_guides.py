"""The recipes for payment providers."""

import json
from datetime import timedelta

import httpx
import pytest

from tests.support.pages import Page

pytestmark = pytest.mark.real_loop


PAGE = "docs/guides/payment-providers.md"


def open_page(shop, monkeypatch):
    for name in ("ADYEN_API_KEY", "PAYPAL_CLIENT_ID", "PAYPAL_CLIENT_SECRET", "MOLLIE_API_KEY"):
        monkeypatch.setenv(name, "key")
    monkeypatch.setenv("MOLLIE_WEBHOOK_SECRET", "s" * 32)
    page = Page(PAGE, landed=shop.landed)
    page.run_sync("import os")
    return page


def captured(status):
    return {"purchase_units": [{"payments": {"captures": [{"status": status}]}}]}


EFFECTS = {"Adyen": "def pay(", "PayPal": "def capture_order", "Mollie": "def create_payment"}


RECIPES = {
    # The effect, its further arguments, its key's header, and the bodies of a payment and of a decline.
    "Adyen": (
        "pay",
        [7, {}],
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


@pytest.mark.slow
@pytest.mark.parametrize("provider", RECIPES)
async def test_each_recipe_retries_a_lost_response_with_its_key_and_reports_a_decline(
    shop, monkeypatch, provider
):
    name, arguments, header, paid, declined = RECIPES[provider]
    page, writes = open_page(shop, monkeypatch), []
    page.placeholders["@pay.done"] = ""  # it needs synchronous sessions
    await page.run(EFFECTS[provider])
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
            for first in ([], [httpx.Response(503)]):
                refusal = httpx.Response(422, json={"details": [{"issue": issue}]})
                scripts.append(([*first, refusal], succeeded))

    def respond(request):
        if request.url.path == "/v1/oauth2/token":
            return httpx.Response(200, json={"access_token": "key"})
        writes.append(request)
        assert provider != "PayPal" or request.headers["prefer"] == "return=representation"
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
