"""The synchronous examples of the guides to lookups, outboxes, brokers, providers and tenants."""

import json
from contextlib import contextmanager
from dataclasses import astuple
from datetime import timedelta

import httpx
import pytest
from sqlalchemy import create_engine, select, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Key, Landed, Tenants
from landed.providers import Stripe
from landed.testing import harness_sync
from tests.project.docs.shop import Base, Item, Order
from tests.support.pages import Page

PROVIDERS = "docs/guides/payment-providers.md"


class SyncShop:
    def __init__(self, **options):
        self.engine = create_engine("sqlite:///shop.sqlite")
        self.sessions = sessionmaker(self.engine)
        self.landed = Landed("shop", self.sessions, caller="anonymous", **options)
        self.names = {"landed": self.landed, "Order": Order, "Item": Item}

    @contextmanager
    def harness(self, *rows):
        with self.engine.connect() as conn, conn.begin():
            Base.metadata.create_all(conn)
            with harness_sync(self.landed, conn) as harness:
                with self.sessions.begin() as db:
                    db.add_all(rows)
                yield harness
        self.engine.dispose()

    def column(self, column):
        with self.sessions() as db:
            return db.scalars(select(column)).all()


@pytest.fixture
def shop():
    return SyncShop()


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
        harness.respond(page["pay_out"], bank)
        with shop.sessions.begin() as db:
            page["pay_out"].later(db, 7, 500)
        harness.settle(after=timedelta(minutes=30))
        return len(writes), page["pay_out"].get_sync(7).succeeded


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "succeeded"),
    [("paid", True), ("failed", None), ("pending", None), ("canceled", None)],
)
def test_the_lookup_example_finds_a_payout_and_never_resends_it(shop, status, succeeded):
    page = Page("docs/guides/ordering.md", **shop.names)
    page.run_sync("def pay_out")
    assert pay_out(shop, page, status) == (1, succeeded)


@pytest.mark.slow
@pytest.mark.parametrize(("status", "expected"), [("failed", (2, True)), ("pending", (1, None))])
def test_the_lookup_example_with_final_after_resends_only_a_failed_payout(shop, status, expected):
    page = Page("docs/guides/ordering.md", **shop.names)
    page.placeholders["@pay_out.lookup\n"] = "\n"
    page.run_sync("def pay_out")
    page.run_sync("final_after=")
    assert pay_out(shop, page, status) == expected


@pytest.mark.parametrize("status", ["succeeded", "requires_payment_method"])
def test_the_checkouts_lookup_finds_only_a_paid_charge_after_a_500(shop, status):
    page = Page("docs/guides/payments.md", **shop.names, User=object, current_user=int, get_db=int)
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


def test_the_outbox_examples_publish_once(shop):
    page = Page("docs/guides/outbox.md", **shop.names, stripe=shop.landed.webhooks(Stripe()))
    page.run_sync("def create_order")
    page.run_sync("def announce_sale")
    page.run_sync("def announce_payments")
    with shop.harness() as harness:
        for _ in range(2):
            with shop.sessions() as db:
                shop.landed.run_sync(page["create_order"], Key.shared("1"), db, "tea")
        with shop.sessions.begin() as db:
            page["announce_sale"](db, ["tea"])
        harness.settle()
        for type, status in (("completed", "unpaid"), ("async_payment_succeeded", "paid")):
            checkout = {"client_reference_id": "1", "payment_status": status}
            harness.receive(page["stripe"], f"checkout.session.{type}", checkout)
            harness.settle()
        assert [astuple(message) for message in harness.published(page["stock"])] == [
            ("order.placed", {"order": 1, "sku": "tea"}, "tea"),
            ("price.changed", {"sku": "tea"}, "tea"),
            ("order.paid", {"order": "1"}, None),
        ]


def test_the_outbox_guides_consumer_discards_a_duplicate(shop, monkeypatch):
    monkeypatch.setenv("STOCK_SECRET", "whsec_" + "A" * 44)
    page = Page("docs/guides/outbox.md", **shop.names)
    page.run_sync("CloudEvents(")
    with shop.harness(Item(sku="tea")) as harness:
        for _ in range(2):
            harness.receive(page["shop"], "order.placed", {"order": 1, "sku": "tea"}, id="1")
        harness.settle()
        assert shop.column(Item.reserved) == [1]


def test_the_broker_example_handles_a_redelivered_message_once(shop):
    page = Page("docs/guides/brokers.md", **shop.names)
    page.run_sync("def reserve")
    with shop.harness(Item(sku="tea")) as harness:
        for _ in range(2):
            harness.receive(page["orders"], "order.placed", {"sku": "tea", "count": 2}, id="1")
        harness.settle()
        (message,) = harness.published(page["stock"])
        assert message.data == {"sku": "tea", "reserved": 2}


def test_the_stripe_adyen_and_paypal_webhook_examples_run(shop):
    page = Page(PROVIDERS, **shop.names)
    page.run_sync("import os")
    page.run_sync("catch_up_every=")
    page.run_sync("import Adyen")
    page.run_sync("import PayPal")
    with shop.harness(Order(id=7), Order(id=8)) as harness:
        for order, success in ((7, "true"), (8, "false")):
            item = {"merchantReference": str(order), "success": success}
            harness.receive(page["adyen"], "AUTHORISATION", item)
        harness.receive(page["paypal"], "PAYMENT.CAPTURE.COMPLETED", {})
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


def test_the_tenant_example_enqueues_a_job_for_the_tenant_that_it_looks_up():
    active, paid = [], []

    def activate(tenant):
        active.append(tenant)
        yield
        active.pop()

    shop = SyncShop(tenants=Tenants(current=lambda: active[-1], activate=activate))

    @shop.landed.job
    def mark_paid(db: Session, invoice: str) -> None:
        paid.append((active[-1], invoice))

    page = Page("docs/guides/tenants.md", **shop.names, Stripe=Stripe, Session=Session, text=text)
    page.run_sync("def route_invoice", mark_paid=mark_paid)
    with shop.harness() as harness:
        with shop.sessions.begin() as db:
            db.execute(text("CREATE TABLE tenants AS SELECT 'acme' name, 'cus_1' stripe_customer"))
        harness.receive(page["stripe"], "invoice.paid", {"id": "in_1", "customer": "cus_1"})
        harness.settle()
    assert paid == [("acme", "in_1")]
