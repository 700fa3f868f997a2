"""The guides to idempotent requests."""

from unittest.mock import Mock
from uuid import UUID

import pytest
from fastapi.testclient import TestClient
from sqlalchemy.orm import Session

from landed import Key, Rejected
from tests.project.docs.sync_shop import (
    Order,
    post,
    shop,
)
from tests.support.pages import Page

__all__ = ["shop"]
pytestmark = pytest.mark.real_loop


@pytest.fixture
def requests_page(shop) -> Page:
    page = Page("docs/guides/requests.md", **shop.names)
    page.run_sync("def place_order")
    return page


def test_the_example_of_run_places_one_order_for_each_key(shop, requests_page):
    page = requests_page
    with shop.harness(page):
        assert [post(page, "/orders?sku=tea").json() for _ in range(2)] == [{"id": 1}] * 2
        assert post(page, "/orders?sku=coffee").status_code == 422
        assert post(page, "/orders?sku=coffee", "2").status_code == 409
        assert TestClient(page["app"]).post("/orders?sku=tea").status_code == 400
        assert shop.column(Order.id) == [1]


def test_the_example_of_run_with_an_effect_refunds_once(shop, requests_page):
    page = requests_page
    page.run_sync("def cancel_order")
    with shop.harness(page, Order(id=7)) as harness:
        for key in "aab":
            with shop.sessions() as db:
                page["landed"].run_sync(page["cancel_order"], Key.shared(key), db, 7)
        harness.settle()
        assert harness.sent(page["refund"]) == [{"order": 7, "payment": "pi_1"}]


def test_guests_have_separate_idempotency_keys_that_survive_a_login(shop, requests_page):
    page = requests_page
    page.run_sync("def check_out")
    ann, bob = (f"basket={UUID(int=number)}" for number in (1, 2))
    with shop.harness(page):
        cookies = (ann, f"{ann}; user=ann", bob)
        assert [post(page, "/checkout?sku=tea", Cookie=one).json() for one in cookies] == [1, 1, 2]


def test_a_rejection_after_run_keeps_the_functions_write(shop):
    page = Page("docs/guides/requests.md", **shop.names, Session=Session, Key=Key)
    page.run_sync("def check_code", Rejected=Rejected)
    with shop.harness(page, Order(id=7)):
        for _ in range(2):
            with shop.sessions() as db, pytest.raises(Rejected, match="wrong_code"):
                page["confirm"](db, Key.shared("a"), 7, "0000")
        assert shop.column(Order.attempts) == [1]


def test_the_examples_of_once_replay_a_response_and_repeat_only_a_failure(shop, requests_page):
    page = Page("docs/guides/once.md", **requests_page.names)
    page.run_sync("def subscribe", send_confirmation=(send := Mock()))
    page.run_sync("def pay(", charge=Mock(side_effect=[Rejected("down", status=503), "ch_1"]))
    with shop.harness(page):
        assert [post(page, "/subscriptions?plan=pro").json() for _ in range(2)] == [{"id": 1}] * 2
        assert send.call_count == 1
        statuses = [post(page, "/orders/1/payment", "pay").status_code for _ in range(3)]
        assert statuses == [503, 201, 201]
