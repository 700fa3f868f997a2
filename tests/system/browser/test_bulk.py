"""Actions on many subjects in a real browser, which repeats its request until none is left."""

from __future__ import annotations

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from landed.dashboard import activity
from landed.ops.triage import bulk
from tests.system.browser.bookshop import served
from tests.system.browser.buttons import press
from tests.system.browser.conftest import Visit, check_accessibility

pytestmark = pytest.mark.slow
ORDERS = "1234567"


@pytest.fixture(autouse=True)
def small_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bulk, "PAGE", 2)
    monkeypatch.setattr(activity, "_PAGES_MAX", 1)


def disconnect_after_one_request(page: Page, pattern: str) -> None:
    page.route(pattern, lambda route: route.abort())
    page.route(pattern, lambda route: route.continue_(), times=1)


def test_an_operator_cancels_the_previewed_work_of_a_function(tmp_path: Path, visit: Visit) -> None:
    with served(tmp_path) as shop:
        shop.schedule_reviews(*ORDERS)
        page = visit(f"{shop.url}workers")
        dialog = page.get_by_role("dialog")
        press(page, "Cancel waiting work of request_review")
        expect(dialog).to_contain_text("Cancel 7 waiting calls of request_review?")
        shop.schedule_reviews("later")
        press(page, "Cancel 7 calls")
        expect(dialog).to_contain_text("Enter a short reason.")
        dialog.get_by_label("Reason").fill("enqueued twice")
        disconnect_after_one_request(page, "**/api/cancellations")
        press(page, "Cancel 7 calls")
        expect(dialog).to_contain_text("Stopped with 2 done, 5 left.")
        check_accessibility(page)
        page.unroute_all()
        press(page, "Cancel 7 calls")
        expect(dialog).to_contain_text("Cancelled 7 calls of request_review")
        press(page, "Close")
        press(page, "Cancel waiting work of request_review")
        expect(dialog).to_contain_text("Cancel 1 waiting call of request_review?")


def test_an_operator_continues_an_interrupted_retry(tmp_path: Path, visit: Visit) -> None:
    with served(tmp_path) as shop:
        shop.declined.update(ORDERS)
        shop.declined_status = 404
        for order in ORDERS:
            shop.pay(order)
        page = visit(shop.url)
        expect(page.get_by_role("button", name="Retry all 7")).to_be_visible()
        shop.declined.clear()
        disconnect_after_one_request(page, "**/api/incidents/*")
        press(page, "Retry all 7")
        expect(page.locator("article")).to_contain_text("Stopped with 4 done, 3 left.")
        page.unroute_all()
        page.get_by_role("button", name="Retry all").click()
        expect(page.get_by_text("All incidents resolved")).to_be_visible()
        assert sorted(shop.captured) == sorted(ORDERS * 2)
