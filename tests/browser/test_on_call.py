"""One outage from start to end, as two operators handle it in the dashboard."""

from __future__ import annotations

from pathlib import Path

from playwright.sync_api import Locator, Page, expect

from tests.browser.conftest import Visit, check_open_to_all
from tests.browser.shop import Shop, served
from tests.browser.test_dashboard import press


def card(place: Page | Locator, title: str) -> Locator:
    return place.get_by_role("article", name=title)


def test_operators_pause_an_effect_read_a_traceback_and_resolve_grouped_incidents(
    tmp_path: Path, visit: Visit
) -> None:
    shop = Shop(tmp_path)
    with served(shop) as url:
        for order in (71, 72, 73):
            shop.ask(order)
        ann = visit(url)
        group = card(ann, "3 effects have an unknown outcome")
        expect(group).to_contain_text("None of them is sent again until you decide.")

        workers = visit(f"{url}workers")
        press(workers.locator("main"), "Pause function charge")
        workers.get_by_role("dialog").get_by_role("textbox").fill("the bank times out")
        press(workers.get_by_role("dialog"), "Pause")
        expect(workers.get_by_role("button", name="Resume function charge")).to_be_visible()
        expect(card(ann, "function/charge is paused")).to_contain_text("the bank times out")

        press(group, "More about 3 effects")
        first = card(ann, "order/71 has an unknown outcome")
        press(first, "More about order/71")
        first.get_by_text("Show the traceback").click()
        traceback = first.locator(".traceback")
        expect(traceback).to_contain_text(", in charge")
        expect(traceback).to_contain_text("httpx.ReadTimeout: no response within 10 s")
        check_open_to_all(ann)

        press(first, "Mark as succeeded")
        first.get_by_label("How did you verify this?").fill("it is in the bank's list")
        first.get_by_label("Decide without an approver").check()
        press(first, "Mark as succeeded")
        expect(first).to_contain_text("ann marked it as succeeded")

        bob, again = visit(url, who="bob"), "Mark all 2 as failed and send again"
        group = card(bob, "2 effects have an unknown outcome")
        press(group, again)
        group.get_by_label("How did you verify this?").fill("neither is in the bank's list")
        group.get_by_label("Second approver").fill("ann")
        press(group, again)
        expect(group).to_contain_text("bob marked them as failed and retried them")
        retried = card(bob, "2 effects were not executed")
        expect(retried).to_contain_text("0 of 2 are done")
        assert len(shop.charged) == 3, "the function is paused"

        shop.is_responding = True
        press(card(bob, "function/charge is paused"), "Resume")
        expect(bob.get_by_role("heading", level=1)).to_have_text("All incidents resolved")
    assert sorted(shop.charged) == [f"/charges/{order}" for order in (71, 72, 72, 73, 73)]
