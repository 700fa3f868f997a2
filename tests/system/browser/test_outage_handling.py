"""One outage from start to end, as two operators handle it in the dashboard."""

from __future__ import annotations

from pathlib import Path

import httpx
from playwright.sync_api import Locator, Page, expect

from landed import Api
from tests.system.browser.conftest import Visit, check_accessibility
from tests.system.browser.shop import Shop, served
from tests.system.browser.test_dashboard import press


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
        check_accessibility(ann)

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
        expect(card(bob, "function/charge is paused")).to_contain_text("2 tasks")
        assert len(shop.charged) == 3, "the function is paused"

        shop.is_responding = True
        press(card(bob, "function/charge is paused"), "Resume")
        expect(bob.get_by_role("heading", level=1)).to_have_text("All incidents resolved")
    assert sorted(shop.charged) == [f"/charges/{order}" for order in (71, 72, 72, 73, 73)]


def test_an_operator_repairs_the_effects_of_a_bad_release(tmp_path: Path, visit: Visit) -> None:
    shop = Shop(tmp_path)
    paths = {1: "/404", 2: "/404", 3: "/422"}
    carrier = Api("carrier", "https://carrier.example")
    carrier.transport = httpx.MockTransport(lambda sent: httpx.Response(int(sent.url.path[1:])))

    @shop.landed.effect(carrier, key="{order}")
    def ship(api, order: int):
        api.post(paths[order])

    orders = range(1, 6)
    with served(shop) as url:
        with shop.sessions.begin() as db:
            for order in orders:
                ship.later(db, order)
        page = visit(url)
        wrong_path = card(page, "2 effects were rejected")
        refused = card(page, "order/3 was rejected")
        typo = card(page, "2 effects raised an exception")
        expect(wrong_path).to_contain_text("does not expect status 404")
        expect(typo.locator(".traceback")).to_contain_text(", in ship")
        press(typo, "Retry all 2")
        expect(typo).to_contain_text("A write through another client may have happened")
        check_accessibility(page)

        paths.update(dict.fromkeys(orders, "/200"))
        typo.get_by_label("Reason").fill("the typo is fixed")
        press(typo, "Retry all 2")
        press(wrong_path, "Retry all 2")
        press(refused, "Accept")
        refused.get_by_label("Reason").fill("the address does not exist")
        press(refused, "Accept")
        expect(refused).to_contain_text("ann accepted it as rejected")
        expect(page.get_by_role("heading", level=1)).to_have_text("All incidents resolved")
