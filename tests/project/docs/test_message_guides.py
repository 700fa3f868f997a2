"""The synchronous examples of the guides to the outbox, brokers and tenants."""

from dataclasses import astuple

from sqlalchemy import text
from sqlalchemy.orm import Session

from landed import Key, Tenants
from landed.providers import Stripe
from tests.project.docs.harness_shop import SyncShop, shop
from tests.project.docs.shop import Item
from tests.support.pages import Page

__all__ = ["shop"]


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
