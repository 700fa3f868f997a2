"""The example of the guide, as it stands there."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect

from tests.browser.offline.devices import PATIENCE_S, Shop, until

SENT = "everything is sent"


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Shop]:
    running = Shop(tmp_path, "shopping_list:app")
    yield running
    running.stop()


def add(page: Page, what: str) -> None:
    page.get_by_label("What").fill(what)
    page.get_by_role("button", name="Add").click()


def test_the_offline_example_page_loads_and_saves_items_without_a_network_or_server(
    shop: Shop, browser: Browser
) -> None:
    """Guards against a guide that shows what does not run."""
    context = browser.new_context(base_url=shop.url)
    context.set_default_timeout(PATIENCE_S * 1000)
    page = context.new_page()
    page.goto("/")
    add(page, "milk")
    state, items = page.get_by_role("status"), page.get_by_role("listitem")
    expect(state).to_have_text(SENT)
    expect(items).to_have_text(["milk"])
    expect(items).not_to_have_class("waiting")
    kept = "caches.open('landed-pages').then((pages) => pages.keys()).then(({ length }) => length)"
    until(lambda: page.evaluate(kept) >= 5)
    shop.stop()
    page.close()
    page = context.new_page()
    page.goto("/")
    add(page, "bread")
    state, items = page.get_by_role("status"), page.get_by_role("listitem")
    expect(state).to_have_text("1 not sent yet: no connection")
    expect(items).to_have_text(["milk", "bread"])
    shop.start()
    page.evaluate("dispatchEvent(new Event('online'))")
    expect(state).to_have_text(SENT)
    other = browser.new_page(base_url=shop.url)
    other.goto("/")
    expect(other.get_by_role("listitem")).to_have_text(["milk", "bread"])
    other.get_by_text("milk").click()
    expect(items).to_have_text(["bread"], timeout=PATIENCE_S * 1000)
    other.close()
    context.close()
