"""The guides to effects, rejections and unknown outcomes."""

import json
from unittest.mock import Mock

import httpx
import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Rejected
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
    page = Page("docs/guides/effects.md", **shop.names)
    page.run_sync("def refunded")
    page.run_sync("def issue_voucher")
    return page


@pytest.mark.slow
def test_the_example_of_a_revoked_token_asks_the_user_without_a_retry(shop, effects_page):
    page, ask = effects_page, Mock()
    page.run_sync("def add_delivery_date", load_customer_token=str, ask_to_reconnect=ask)
    with shop.harness(page) as harness:
        harness.respond(page["add_delivery_date"], httpx.Response(401))
        shop.enqueue(page["add_delivery_date"], 7)
        harness.settle(after=60)
        assert (len(harness.requests), [call.args[1] for call in ask.mock_calls]) == (1, [7])


@pytest.mark.slow
def test_the_example_of_a_query_is_retried_after_an_outage_of_the_database(shop, effects_page):
    page = effects_page
    databases = sessionmaker(create_engine("sqlite:///missing/shop.sqlite")), shop.sessions
    page.run_sync(
        "def activate_voucher", sessions=Mock(side_effect=(begin() for begin in databases))
    )
    with shop.harness(page, Order(id=7)) as harness:
        harness.respond(page["activate_voucher"], OK)
        shop.enqueue(page["activate_voucher"], 7)
        harness.settle(after=60)
        assert [json.loads(sent.content) for sent in harness.requests] == [{"code": "1234"}]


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
    shop, effects_page, name, args, requests, succeeded
):
    effect = effects_page[name]
    with shop.harness(effects_page) as harness:
        harness.respond(effect, in_turn(LOST, OK))
        shop.enqueue(effect, *args)
        harness.settle(after=60)
        assert (len(harness.requests), effect.get_sync(7).succeeded) == (requests, succeeded)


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
    shop, effects_page, response, succeeded
):
    page = effects_page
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


def test_the_hold_example_fails_without_an_operator_after_an_outage(shop, effects_page):
    page = effects_page
    page.run_sync("def debit")
    page.run_sync("def hold")
    sold_out = httpx.Response(409, json={"code": "sold_out"})
    with shop.harness(page) as harness:
        harness.respond(page["hold"], in_turn(httpx.Response(503), sold_out))
        shop.enqueue(page["hold"], 7)
        harness.settle(after=60)
        assert page["hold"].get_sync(7).succeeded is False


def test_the_lookup_example_resolves_a_retry_that_gets_already_created(shop, effects_page):
    page = effects_page
    page.run_sync("def debit")
    page.run_sync("def register")
    page.run_sync("def find_payment")
    failed, pending = (
        httpx.Response(200, json=[{"id": "p1", "status": status}])
        for status in ("failed", "pending")
    )
    with shop.harness(page) as harness:
        harness.respond(page["collect"], in_turn(LOST, failed, httpx.Response(409), pending))
        shop.enqueue(page["collect"], 7)
        harness.settle(after=60)
        assert (page["collect"].get_sync(7).value, len(harness.requests)) == ({"id": "p1"}, 4)
        exists = httpx.Response(409, json={"code": "already_exists", "id": "c1"})
        harness.respond(page["register"], in_turn(LOST, exists))
        shop.enqueue(page["register"], 7)
        harness.settle(after=60)
        assert page["register"].get_sync(7).value == {"id": "c1"}


def test_the_examples_of_a_token_and_of_an_own_key_send_their_requests(shop, effects_page):
    page = effects_page
    page.run_sync("def pay_salary", CREDENTIALS={})
    page.run_sync("def transfer")
    with shop.harness(page) as harness:
        harness.respond(page["pay_salary"], in_turn(OK, OK))
        harness.respond(page["transfer"], in_turn(LOST, OK))
        for name in ("pay_salary", "transfer"):
            shop.enqueue(page[name], 7, 500)
            harness.settle(after=60)
        token, salary, *transfers = harness.requests
    assert (token.url.path, salary.headers["authorization"]) == ("/oauth/token", "Bearer t")
    assert [one.headers["idempotency-key"] for one in transfers] == ["payout-7"] * 2


def test_the_deadline_example_gives_up_an_unknown_outcome(shop, effects_page):
    page = effects_page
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


@pytest.mark.parametrize("status", ["succeeded", "failed"])
def test_the_example_of_an_accepted_write_follows_its_task(shop, effects_page, status):
    page = effects_page
    page.run_sync("def index_order")
    bodies = [{"task": 5}, {"status": "processing"}, {"status": status}]
    with shop.harness(page) as harness:
        harness.respond(page["index_order"], lambda _: httpx.Response(202, json=bodies.pop(0)))
        shop.enqueue(page["index_order"], 7)
        harness.settle(after=10)
        assert page["index_order"].get_sync(7).succeeded is (status == "succeeded")
        assert [one.url.path for one in harness.requests] == ["/documents", "/tasks/5", "/tasks/5"]


def test_the_rate_limit_example_sets_the_limit_of_its_api(effects_page):
    page = effects_page
    page.run_sync("rate_limit=10")
    assert page["crm"].contract.rate_limit == 10
