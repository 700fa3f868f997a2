"""Several tabs of one browser are one queue."""

from __future__ import annotations

from tests.browser.offline.devices import until


def test_two_tabs_share_one_ordered_queue(shop, device, name):
    """Guards against a tab whose events are sent by itself or not at all."""
    ann = device()
    one, two = ann.tab(name), ann.tab(name)
    ann.offline()
    for n in range(6):
        (one, two)[n % 2].save(f"thing {n}")
    things = [f"thing {n}" for n in range(6)]
    one.shows(*things)
    two.shows(*things)
    two.page.close()  # it was looked at last, so it did the work
    ann.offline(False)
    one.is_sent()
    assert shop.has(name) == things


def test_a_frozen_tab_does_not_block_another_tab_from_sending(shop, device, name):
    """Guards against browsers that stop a tab which holds the lock."""
    ann = device()
    one, two = ann.tab(name), ann.tab(name)
    ann.context.new_cdp_session(two.page).send("Page.setWebLifecycleState", {"state": "frozen"})
    one.save("milk")
    until(lambda: shop.has(name) == ["milk"])


def test_a_tab_receives_events_again_after_the_tab_that_took_over_syncing_closes(
    shop, device, name
):
    """Guards against a page that waits to send, has nothing to send, and never shows new events."""
    ann = device()
    one = ann.tab(name)
    one.page.route("**/offline/events", lambda route: route.abort())
    one.save("milk")
    until(lambda: one.status()["lastError"])
    two = ann.tab(name)
    two.is_sent()
    two.shows("milk")
    shop.stop()
    two.page.close()
    until(lambda: not one.status()["isLive"])
    shop.start()
    device("ben").tab(name).save("bread")
    one.shows("milk", "bread")


def test_nine_tabs_all_receive_events_despite_the_browsers_connection_limit(shop, device, name):
    """Guards against a browser that has no connection left: it gives a host six."""
    ann = device()
    tabs = [ann.tab(name) for _ in range(9)]
    tabs[0].save("milk")
    for tab in tabs:
        tab.shows("milk")
    assert shop.has(name) == ["milk"]


def test_a_displayed_event_never_disappears_or_appears_twice_while_two_devices_write(
    shop, device, name
):
    """Guards against a gap, or an overlap, between "waits here" and "is in the log"."""
    a, b = device("ann").tab(name), device("ben").tab(name)
    a.page.evaluate(
        """(name) => {
          window.faults = [];
          const known = new Set();
          queue.follow(name, (events) => {
            const ids = events.map(({ id }) => id);
            if (new Set(ids).size !== ids.length) faults.push("twice");
            for (const id of known) if (!ids.includes(id)) faults.push(`gone ${id}`);
            for (const id of ids) known.add(id);
          });
        }""",
        name,
    )
    for n in range(24):
        a.page.evaluate(
            "([name, n]) => void queue.save(name, 'added', { what: `a${n}` })", [name, n]
        )
        if n % 3 == 0:
            b.save(f"b{n}")
    a.is_sent()
    b.is_sent()
    until(lambda: len(b.shown()) == 32)
    a.shows(*b.shown())
    assert a.page.evaluate("faults") == []
