"""The guides to effects, rejections and unknown outcomes."""

import json
from datetime import timedelta
from unittest.mock import Mock

import httpx
import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Rejected, Result
from tests.project.docs.sync_shop import (
    LOST,
    OK,
    Order,
    in_turn,
    shop,
)
from tests.support.pages import Page

__all__ = ["shop"]
pytestmark = pytest.mark.real_loop


@pytest.fixture
def effects_page(shop) -> Page:
    page = Page("docs/guides/effects.md", **shop.names, Api=Api)
    page.run_sync("def refunded")
    return page


@pytest.mark.slow
@pytest.mark.parametrize(
    ("outcomes", "state"),
    [
        ([LOST, OK], "refunded"),
        ([httpx.Response(402, json={"error": {}})], "refund_failed"),
        ([httpx.Response(404, json={"error": {}})], "refunding"),
    ],
)
def test_the_refund_example_records_its_outcome(shop, effects_page, outcomes, state):
    page = effects_page
    with shop.harness(page, Order(id=7)) as harness:
        harness.respond(page["refund"], in_turn(*outcomes))
        page["cancel_order"](7)
        page["cancel_order"](7)
        harness.settle(after=60)
        assert shop.column(Order.state) == [state]
        sent = [(one.url.path, one.content) for one in harness.requests]
        assert sent == [("/v1/refunds", b"payment_intent=pi_1")] * len(outcomes)


def test_the_rate_limit_example_sets_the_limit_of_its_api(effects_page):
    page = effects_page
    page.run_sync("rate_limit=10")
    assert page["crm"].contract.rate_limit == 10


@pytest.fixture
def rejections_page(shop) -> Page:
    bank = Api("bank", "https://bank.example", idempotency_ttl=timedelta(days=1))
    vouchers = Api("vouchers", "https://vouchers.example")
    names = {"Api": Api, "Result": Result, "Session": Session, "bank": bank, "vouchers": vouchers}
    return Page("docs/guides/rejections.md", **shop.names, **names)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("response", "succeeded"),
    [
        (httpx.Response(200, json={"status": "paid"}), True),
        (httpx.Response(200, json={"status": "declined"}), False),
        (httpx.Response(410), False),
        (httpx.Response(404), None),
    ],
)
def test_the_debit_example_allows_another_payment_only_if_it_was_not_executed(
    shop, rejections_page, response, succeeded
):
    page = rejections_page
    page.run_sync("def debit")
    page.run_sync("def switch_to_invoice")

    @page["debit"].done
    def debited(result, db: Session) -> None:
        db.get_one(Order, 7).state = "paid" if result.succeeded else "declined"

    with shop.harness(page, Order(id=7)) as harness:
        harness.respond(page["debit"], response)
        shop.enqueue(page["debit"], 7, 500)
        harness.settle()
        assert page["debit"].get_sync(7).succeeded is succeeded
        with shop.sessions.begin() as db:
            if succeeded:
                with pytest.raises(Rejected, match="may_be_paid"):
                    page["switch_to_invoice"](db, db.get_one(Order, 7))
            else:
                page["switch_to_invoice"](db, db.get_one(Order, 7))
        assert shop.column(Order.state) == ["paid" if succeeded else "invoiced"]


@pytest.mark.slow
def test_the_example_of_a_revoked_token_asks_the_user_without_a_retry(shop, rejections_page):
    page, ask = rejections_page, Mock()
    page.run_sync("def add_delivery_date", load_customer_token=str, ask_to_reconnect=ask)
    with shop.harness(page) as harness:
        harness.respond(page["add_delivery_date"], httpx.Response(401))
        shop.enqueue(page["add_delivery_date"], 7)
        harness.settle(after=60)
        assert (len(harness.requests), [call.args[1] for call in ask.mock_calls]) == (1, [7])


def test_the_register_example_takes_already_exists_as_a_success(shop, rejections_page):
    page = rejections_page
    page.run_sync("def register")
    exists = httpx.Response(409, json={"code": "already_exists", "id": "c1"})
    with shop.harness(page) as harness:
        harness.respond(page["register"], in_turn(LOST, exists))
        shop.enqueue(page["register"], 7)
        harness.settle(after=60)
        assert page["register"].get_sync(7).value == {"id": "c1"}


@pytest.mark.slow
def test_the_example_of_a_query_is_retried_after_an_outage_of_the_database(shop, rejections_page):
    page = rejections_page
    databases = sessionmaker(create_engine("sqlite:///missing/shop.sqlite")), shop.sessions
    page.run_sync(
        "def activate_voucher", sessions=Mock(side_effect=(begin() for begin in databases))
    )
    with shop.harness(page, Order(id=7)) as harness:
        harness.respond(page["activate_voucher"], OK)
        shop.enqueue(page["activate_voucher"], 7)
        harness.settle(after=60)
        assert [json.loads(sent.content) for sent in harness.requests] == [{"code": "1234"}]


@pytest.fixture
def outcomes_page(shop) -> Page:
    page = Page("docs/guides/unknown-outcomes.md", **shop.names)
    page.run_sync("def issue_voucher")
    return page


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "args", "requests", "succeeded"),
    [
        ("pay_out", (7, 500), 2, True),
        ("announce", (7,), 2, True),
        ("issue_voucher", (7, 500), 1, None),
    ],
)
def test_only_the_examples_that_allow_it_resend_after_a_lost_response(
    shop, outcomes_page, name, args, requests, succeeded
):
    effect = outcomes_page[name]
    with shop.harness(outcomes_page) as harness:
        harness.respond(effect, in_turn(LOST, OK))
        shop.enqueue(effect, *args)
        harness.settle(after=60)
        assert (len(harness.requests), effect.get_sync(7).succeeded) == (requests, succeeded)


def test_the_deadline_example_gives_up_an_unknown_outcome(shop, outcomes_page):
    page = outcomes_page
    page.placeholders["hours=12"] = "seconds=5"

    @page["announce"].done(handles_given_up=True)
    def announced(result, db: Session) -> None:
        db.get_one(Order, 7).state = result.state

    with shop.harness(page, Order(id=7)) as harness:
        harness.respond(page["announce"], LOST)
        with shop.sessions.begin() as db:
            page.run_sync("options(deadline=", db=db, order=Order(id=7))
        harness.settle(after=120)
        assert shop.column(Order.state) == ["given_up"]


def test_the_example_of_an_own_key_resends_that_key(shop, outcomes_page):
    page = outcomes_page
    page.run_sync("def transfer")
    with shop.harness(page) as harness:
        harness.respond(page["transfer"], in_turn(LOST, OK))
        shop.enqueue(page["transfer"], 7, 500)
        harness.settle(after=60)
        assert [one.headers["idempotency-key"] for one in harness.requests] == ["payout-7"] * 2


def test_the_example_of_a_token_makes_its_write_after_a_read_only_post(shop):
    page = Page("docs/guides/http-client.md", **shop.names, Api=Api)
    page.run_sync("def pay_salary", CREDENTIALS={})
    with shop.harness(page) as harness:
        harness.respond(page["pay_salary"], in_turn(OK, OK))
        shop.enqueue(page["pay_salary"], 7, 500)
        harness.settle(after=60)
        token, salary = harness.requests
    assert (token.url.path, salary.headers["authorization"]) == ("/oauth/token", "Bearer t")


@pytest.mark.parametrize("status", ["succeeded", "failed"])
def test_the_example_of_an_accepted_write_follows_its_task(shop, status):
    page = Page("docs/guides/slow-apis.md", **shop.names, Api=Api)
    page.run_sync("def index_order")
    bodies = [{"task": 5}, {"status": "processing"}, {"status": status}]
    with shop.harness(page) as harness:
        harness.respond(page["index_order"], lambda _: httpx.Response(202, json=bodies.pop(0)))
        shop.enqueue(page["index_order"], 7)
        harness.settle(after=10)
        assert page["index_order"].get_sync(7).succeeded is (status == "succeeded")
        assert [one.url.path for one in harness.requests] == ["/documents", "/tasks/5", "/tasks/5"]
