"""The guides to webhooks and their senders."""

import hmac
import json
from unittest.mock import Mock
from urllib.parse import urlencode

import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient

from landed.providers import Stripe
from tests.project.docs.sync_shop import (
    Account,
    Order,
    shop,
)
from tests.support.pages import Page

__all__ = ["shop"]
pytestmark = pytest.mark.real_loop


@pytest.fixture
def webhooks_page(shop) -> Page:
    page = Page("docs/guides/webhooks.md", **shop.names, ship=Mock())
    page.run_sync("def paid")
    return page


def test_the_webhooks_example_ships_once_and_only_after_the_payment(shop, webhooks_page):
    page = webhooks_page
    with shop.harness(page, Order(id=7)) as harness:
        for type, status, state in [
            ("completed", "unpaid", "new"),
            ("async_payment_succeeded", "paid", "paid"),
            ("completed", "paid", "paid"),
        ]:
            checkout = {"client_reference_id": "7", "payment_status": status}
            harness.receive(page["stripe"], f"checkout.session.{type}", checkout)
            harness.settle()
            assert shop.column(Order.state) == [state]
    assert page["ship"].later.call_count == 1


def test_the_example_handlers_fetch_the_current_state_and_filter_events(shop, webhooks_page):
    page, client = webhooks_page, Mock()
    client.v1.subscriptions.retrieve.return_value.status = "active"
    page.run_sync("def subscription_changed", stripe_client=client)
    page.run_sync("class Refund")
    with shop.harness(page, Account(stripe_customer="cus_1"), Order(id=7)) as harness:
        outdated = {"id": "sub_1", "customer": "cus_1", "status": "past_due"}
        harness.receive(page["stripe"], "customer.subscription.updated", outdated)
        for amount, state in [(0, "new"), (5, "refunding")]:
            refund = {"payment_intent": "pi_1", "amount": amount}
            harness.receive(page["stripe"], "refund.created", refund)
            harness.settle()
            assert shop.column(Order.state) == [state]
        assert shop.column(Account.status) == ["active"]


SOURCE_OPTIONS = {"ignore": "ignore=[", "order_by": "order_by=lambda"}


@pytest.mark.parametrize("option", SOURCE_OPTIONS)
def test_a_hand_written_webhook_route_accepts_only_signed_events(shop, option):
    page = Page("docs/guides/webhooks.md", **shop.names, Stripe=Stripe, app=FastAPI())
    page.run_sync(SOURCE_OPTIONS[option])
    page.run_sync("async def hook")
    event = {"id": "evt_1", "type": "invoice.paid", "data": {"object": {"customer": "c"}}}
    body = json.dumps(event).encode()
    with shop.harness(page):
        headers = page["stripe"].provider.signature(body, "evt_1")
        client = TestClient(page["app"], headers=headers)
        responses = [client.post("/hooks/stripe", content=one) for one in (body, body + b" ")]
    assert [response.status_code for response in responses] == [200, 401]


def test_the_examples_of_other_senders_verify_and_identify_events(shop, caplog):
    page = Page("docs/guides/webhook-senders.md", **shop.names, ACME_SECRET=b"secret")
    page.run_sync("def verify")
    page.run_sync("def read_parcel")
    body = b'{"id": "1", "type": "moved", "parcel": "P1"}'
    signature = hmac.new(b"secret", b"1." + body, "sha256").hexdigest()
    headers = [{"x-signature": signature, "x-event-id": "1"}, {"x-signature": "é"}, {}]
    assert [page["verify"](one, body) for one in headers] == [True, False, False]
    assert page["acme"].provider.read({"x-event-id": ["1"]}, body)[0].id == "1"
    assert "not stored" not in caplog.text
    first, second = (page["parcels"].provider.read({}, body)[0] for _ in range(2))
    assert (first.subject, second.subject, first.id == second.id) == ("P1", "P1", False)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("name", "encode", "expected"),
    [
        ("crm", json.dumps, ["accepted", "duplicate", "conflict"]),
        ("sms", urlencode, ["accepted", "duplicate", "conflict"]),
        ("acme", json.dumps, ["accepted", "conflict", "conflict"]),
        ("unconverted", urlencode, ["accepted", "conflict", "conflict"]),
    ],
)
def test_the_examples_of_a_changing_body_ignore_only_the_volatile_field(
    shop, name, encode, expected
):
    page = Page("docs/guides/webhook-senders.md", **shop.names, ACME_SECRET=b"secret")
    page.run_sync("def verify")
    page.run_sync("crm = ")
    page.run_sync("def read_form")
    provider = page["Webhook"]("unconverted", verify=page["verify"], read=lambda *_: ("1", "paid"))
    page.names["unconverted"] = page["landed"].webhooks(provider, volatile=["attempt"])
    handled, dispositions = [], []
    page[name].on("paid", name="note", atomic=False)(lambda event: handled.append(event.object))
    first = {"id": "1", "type": "paid", "cents": "10", "attempt": "1"}
    with shop.harness(page) as harness:
        for changes in {}, {"attempt": "2"}, {"attempt": "3", "cents": "20"}:
            body = encode(first | changes).encode()
            signature = hmac.new(b"secret", b"1." + body, "sha256").hexdigest()
            response = page[name].receive_sync({"x-event-id": "1", "x-signature": signature}, body)
            dispositions.append(dict(response.headers)["landed-disposition"])
            harness.settle()
    assert dispositions == expected
    assert handled == [encode(first).encode() if name == "unconverted" else first]


def test_the_example_routes_echo_a_handshake_and_receive_a_batch(shop):
    page = Page(
        "docs/guides/webhook-senders.md", **shop.names, ACME_SECRET=b"secret", app=FastAPI()
    )
    page.run_sync("def verify")
    page.run_sync("def read_batch")
    page.run_sync("def handshake", VERIFY_TOKEN=b"right")
    events, handled = [{"id": id, "type": "message"} for id in "ab"], []
    page["chat"].on("message", name="note", atomic=False)(
        lambda event: handled.append(event.object)
    )
    body = json.dumps({"events": events}).encode()
    signature = hmac.new(b"secret", b"." + body, "sha256").hexdigest()
    with shop.harness(page) as harness:
        client = TestClient(page["app"], headers={"x-signature": signature})
        for token, text in ("right", "7"), ("wrong", ""):
            assert client.get(f"/hooks/chat?token={token}&challenge=7").text == text
        client.post("/hooks/chat", content=body)
        harness.settle()
    assert sorted(handled, key=str) == events
