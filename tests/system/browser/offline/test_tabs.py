"""The tabs of one browser share one queue."""

from __future__ import annotations

from tests.system.browser.offline.devices import only_chromium, until


def test_two_tabs_share_one_ordered_queue(shop, device, name):
    ann = device()
    one, two = ann.tab(name), ann.tab(name)
    ann.offline()
    for n in range(6):
        (one, two)[n % 2].save(f"thing {n}")
    things = [f"thing {n}" for n in range(6)]
    one.shows_pending(*things)
    two.shows_pending(*things)
    two.page.close()  # it was active last, so it was the sender
    ann.offline(False)
    one.is_sent()
    assert shop.has(name) == things


@only_chromium
def test_a_frozen_tab_does_not_block_another_tab_from_sending(shop, device, name):
    """A browser can freeze the tab that holds the lock."""
    ann = device()
    one, two = ann.tab(name), ann.tab(name)
    ann.context.new_cdp_session(two.page).send("Page.setWebLifecycleState", {"state": "frozen"})
    one.save("milk")
    until(lambda: shop.has(name) == ["milk"])


def test_a_tab_sends_again_after_the_tab_that_took_over_syncing_closes(shop, device, name):
    ann = device()
    one = ann.tab(name)
    one.page.route("**/offline/events", lambda route: route.abort())
    one.save("milk")
    until(lambda: one.status()["lastError"])
    two = ann.tab(name)
    two.is_sent()
    one.shows_pending()
    two.page.close()
    one.page.unroute("**/offline/events")
    one.save("bread")
    one.is_sent()
    assert shop.has(name) == ["milk", "bread"]
