"""The examples of lookups, and of the webhooks of payment providers."""

import json
from datetime import timedelta

import httpx
import pytest

from landed.providers import PayPal
from tests.project.docs.harness_shop import shop
from tests.project.docs.shop import Order
from tests.support.pages import Page

__all__ = ["shop"]


PROVIDERS = "docs/guides/payment-providers.md"


def pay_out(shop, page, first_status):
    """Lose the first response. Return the number of writes, and the effect's result."""
    writes, payouts = [], []

    def bank(request):
        if request.method == "GET":
            reference = request.url.params["reference"]
            return httpx.Response(200, json=[p for p in payouts if p["reference"] == reference])
        writes.append(request)
        status = "paid" if payouts else first_status
        payouts.append(json.loads(request.content) | {"status": status})
        if len(writes) == 1:
            raise httpx.ReadTimeout("lost")
        return httpx.Response(201, json={})

    with shop.harness() as harness:
        harness.respond(page["wire"], bank)
        with shop.sessions.begin() as db:
            page["wire"].later(db, 7, 500)
        harness.settle(after=timedelta(minutes=30))
        return len(writes), page["wire"].get_sync(7).succeeded


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "succeeded"),
    [("paid", True), ("failed", None), ("pending", None), ("canceled", None)],
)
def test_the_lookup_example_finds_a_payout_and_never_resends_it(shop, status, succeeded):
    page = Page("docs/guides/unknown-outcomes.md", **shop.names)
    page.run_sync("def wire")
    assert pay_out(shop, page, status) == (1, succeeded)


@pytest.mark.slow
@pytest.mark.parametrize(("status", "expected"), [("failed", (2, True)), ("pending", (1, None))])
def test_the_lookup_example_with_final_after_resends_only_a_failed_payout(shop, status, expected):
    page = Page("docs/guides/unknown-outcomes.md", **shop.names)
    page.placeholders["@wire.lookup"] = "@wire.lookup(final_after=600)"
    page.run_sync("def wire")
    assert pay_out(shop, page, status) == expected


@pytest.mark.parametrize("status", ["succeeded", "requires_payment_method"])
def test_the_checkouts_lookup_finds_only_a_paid_charge_after_a_500(shop, status):
    page = Page("docs/guides/payments.md", **shop.names)
    page.placeholders = {"@charge.done(handles_given_up=True)": "", "@router.post": "# "}
    page.run_sync("def open_payment")
    page.run_sync("def find_charge")
    intent = {"id": "pi_1", "object": "payment_intent", "status": status}

    def stripe(request):
        if request.method == "POST":
            return httpx.Response(500, json={"error": {"type": "api_error"}})
        key = httpx.QueryParams(harness.requests[0].content)["metadata[landed_key]"]
        assert request.url.params["query"] == f"metadata['landed_key']:'{key}'"
        return httpx.Response(200, json={"object": "search_result", "data": [intent]})

    with shop.harness() as harness:
        harness.respond(page["charge"], stripe)
        with shop.sessions.begin() as db:
            page["charge"].later(db, 7, 500, "pm_1")
        harness.settle(after=3)
        result = page["charge"].get_sync(7)
    assert (result.succeeded, result.value) == (
        (True, intent) if status == "succeeded" else (None, None)
    )


def test_the_adyen_and_paypal_webhook_examples_run(shop):
    page = Page(PROVIDERS, **shop.names)
    page.run_sync("import os")
    page.run_sync("import Adyen")
    paypal = shop.landed.webhooks(PayPal())
    with shop.harness(Order(id=7), Order(id=8)) as harness:
        for order, success in ((7, "true"), (8, "false")):
            item = {"merchantReference": str(order), "success": success}
            harness.receive(page["adyen"], "AUTHORISATION", item)
        harness.receive(paypal, "PAYMENT.CAPTURE.COMPLETED", {})
        harness.settle()
        assert shop.column(Order.paid) == [True, False]


def test_the_adyen_recipe_counts_only_an_authorisation_as_paid(shop, monkeypatch):
    monkeypatch.setenv("ADYEN_API_KEY", "key")
    page = Page(PROVIDERS, **shop.names)
    page.run_sync("import os")
    page.run_sync("def pay(")
    with shop.harness(Order(id=1), Order(id=2), Order(id=3)) as harness:
        for order, code in enumerate(("Authorised", "Pending", "Refused"), 1):
            harness.respond(page["pay"], httpx.Response(200, json={"resultCode": code}))
            with shop.sessions.begin() as db:
                page["pay"].later(db, 10 + order, order, {})
            harness.settle()
            assert json.loads(harness.requests[-1].content) == {"reference": str(order)}
        assert shop.column(Order.paid) == [True, False, False]


def test_the_mollie_webhook_example_follows_the_payments_status(shop):
    payment = {"metadata": {"order_id": 7}}
    transport = httpx.MockTransport(lambda _: httpx.Response(200, json=payment))
    client = httpx.Client(transport=transport, base_url="https://api.mollie.com")
    page = Page(PROVIDERS, **shop.names, mollie_client=client)
    page.run_sync("import os")
    page.run_sync("import Mollie")
    page.run_sync("def payment_changed")
    with shop.harness(Order(id=7)) as harness:
        for status in ("open", "paid"):
            payment["status"] = status
            harness.receive(shop.landed.intake.sources["mollie"], "payment", {"id": "tr_1"})
            harness.settle()
            assert shop.column(Order.state) == [status]
