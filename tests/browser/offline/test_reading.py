"""What others wrote is shown, and no more than the user may read."""

from __future__ import annotations

import shutil
import signal

from playwright.sync_api import Route

from tests.browser.offline.devices import until


def test_two_devices_converge_on_the_same_events(shop, device, name):
    """Guards against a view that permanently shows its own events in its own order."""
    ann, ben = device("ann"), device("ben")
    a, b = ann.tab(name), ben.tab(name)
    a.save("milk")
    b.shows("milk")
    ann.offline()
    a.save("bread")
    a.shows("milk", "bread")
    b.save("eggs")
    b.is_sent()
    ann.offline(False)
    a.retry()
    a.shows("milk", "eggs", "bread")
    b.shows("milk", "eggs", "bread")
    assert [event["isMine"] for event in b.page.evaluate("events")] == [False, True, False]


def test_a_browser_catches_up_on_events_after_the_server_stops_or_is_killed(shop, device, name):
    """Guards against a copy with gaps, and against a server that waits indefinitely for its streams."""
    a, b = device("ann").tab(name), device("ben").tab(name)
    a.save("milk")
    b.shows("milk")
    assert shop.stop() < 10  # without care it never ends
    a.save("bread")
    until(lambda: not b.status()["isLive"])
    shop.start()
    a.retry()
    b.retry()
    b.shows("milk", "bread")
    shop.stop(signal.SIGKILL)
    a.save("eggs")
    shop.start()
    a.retry()
    b.retry()
    b.shows("milk", "bread", "eggs")
    assert shop.has(name) == ["milk", "bread", "eggs"]


def test_trimmed_and_deleted_events_are_removed_from_the_local_copy(shop, device, name):
    """Guards against a device that shows what no longer exists."""
    ben = device("ben")
    a, b = device("ann").tab(name), ben.tab(name)
    for what in ("one", "two"):
        a.save(what)
        a.is_sent()
    b.shows("one", "two")
    b.page.close()
    for what in ("three", "four"):
        a.save(what)
        a.is_sent()
    shop.ask("/trim", {}, name=name, first=4)
    b = ben.tab(name)
    b.shows("four")
    a.shows("four")
    shop.ask("/delete", {}, name=name)
    a.shows()
    b.shows()
    a.save("anew")
    b.shows("anew")


def test_a_browser_removes_its_sent_event_if_the_log_trimmed_it_before_it_was_read_back(
    shop, device, name
):
    """Guards against an event that landed and is shown as if it were still there."""
    ann = device()
    ann.context.route("**/offline/events?*", lambda route: route.abort())
    tab = ann.tab(name)
    tab.save("old")
    tab.is_sent()
    tab.shows("old")
    tab.page.close()
    ben = device("ben").tab(name)
    ben.save("new")
    ben.is_sent()
    shop.ask("/trim", {}, name=name, first=2)
    ann.context.unroute("**/offline/events?*")
    ann.tab(name).shows("new")


def test_events_that_a_user_may_no_longer_read_are_removed_from_the_device(shop, device, name):
    """Guards against a copy that outlives the permission, and against one barred name that stops the others."""
    ann = device()
    tab = ann.tab(name)
    tab.save("secret")
    tab.is_sent()
    tab.page.close()
    shop.ask("/rules", {"barred": [name]})
    tab = ann.tab(name)
    tab.shows()
    tab.page.evaluate(
        "(name) => void queue.follow(name, (events) => (window.others = events.length))", f"{name}2"
    )
    ben = device("ben").tab(f"{name}2")
    ben.save("tea")
    tab.page.wait_for_function("window.others === 1", polling=30)


def test_the_local_copy_holds_32_aggregates_and_evicts_the_least_recently_used(device, name):
    """Guards against a device that fills with lists that were opened once."""
    tab = device().tab(name)
    tab.save("milk")
    tab.is_sent()
    tab.shows("milk")
    tab.page.evaluate(
        """async (name) => {
          for (let n = 0; n < 32; n++) await new Promise((yes) => queue.follow(`${name}${n}`, yes));
        }""",
        name,
    )
    seen = tab.page.evaluate(
        """async (title) => {
          const db = await new Promise((yes) => { const r = indexedDB.open(title); r.onsuccess = () => yes(r.result); });
          const rows = (store) => new Promise((yes) => { const r = db.transaction(store).objectStore(store).getAll(); r.onsuccess = () => yes(r.result); });
          return [(await rows("names")).filter(({ wanted }) => wanted > 0).length, (await rows("log")).length];
        }""",
        tab.page.evaluate("indexedDB.databases().then(([one]) => one.name)"),
    )
    assert seen == [32, 0]


def test_a_browser_resets_its_local_copy_when_the_servers_log_is_replaced(shop, device, name):
    """Guards against a view that joins the history of one log to that of another."""
    a, b = device("ann").tab(name), device("ben").tab(name)
    a.save("milk", "bread")
    a.is_sent()
    a.shows("milk", "bread")
    shop.stop()
    for file in shop.folder.glob("lists.sqlite*"):
        file.unlink()
    shop.start()
    b.retry()
    for what in "wxyz":
        b.save(what)
        b.is_sent()
    a.retry()
    a.shows("w", "x", "y", "z")
    a.save("e")
    b.shows("w", "x", "y", "z", "e")


def test_after_a_log_restore_a_browser_replaces_its_local_copy_and_sends_its_pending_events(
    shop, device, name, tmp_path
):
    """Guards against a copy that joins what the log has lost to what came after it."""
    ann, ben = device("ann"), device("ben")
    a, b = ann.tab(name), ben.tab(name)
    a.save("one", "two")
    a.is_sent()
    shop.stop()
    files = [shutil.copy(file, tmp_path) for file in shop.folder.glob("lists.sqlite*")]
    shop.start()
    a.retry()
    a.save("lost", "lost too")
    b.retry()
    b.shows("one", "two", "lost", "lost too")
    b.page.close()
    ann.offline()
    a.save("three")
    shop.stop()
    for file in shop.folder.glob("lists.sqlite*"):
        file.unlink()
    for file in files:
        shutil.copy(file, shop.folder)
    shop.start()
    ann.offline(False)
    a.retry()
    a.save("four", "five")
    a.is_sent()
    now = ["one", "two", "three", "four", "five"]
    assert shop.has(name) == now
    a.shows(*now)
    ben.tab(name).shows(*now)


def test_a_browser_drops_the_old_events_of_a_deleted_and_recreated_aggregate(shop, device, name):
    """Guards against a copy of the old one that goes on with the new one, where that has as many versions."""
    ann = device("ann")
    a, b = ann.tab(name), device("ben").tab(name)
    b.save("old", "older")
    a.shows("old", "older")
    ann.offline()
    a.save("waits")
    shop.ask("/delete", {}, name=name)
    for what in "wxyz":
        b.save(what)
        b.is_sent()
    ann.offline(False)
    a.retry()
    a.is_sent()
    now = [*"wxyz", "waits"]
    assert shop.has(name) == now
    a.shows(*now)
    b.shows(*now)


def test_a_browser_reports_an_unknown_outcome_if_a_response_is_lost_and_the_aggregate_is_deleted(
    shop, device, name
):
    """Guards against an event that landed, was deleted, and comes back; and against one that is dropped in silence."""
    ann, lost = device("ann", is_own=True), []
    ann.context.route("**/offline/events?*", lambda route: route.abort())
    page = ann.context.new_page()
    page.clock.install()
    tab = ann.tab(name, page)

    def lose(route: Route) -> None:
        if route.request.method == "POST" and not lost:
            lost.append(route.fetch().json())
            ann.offline()
            route.abort()
        else:
            route.continue_()

    ann.context.route("**/offline/events", lose)
    tab.save("milk")
    until(lambda: tab.status()["lastError"] and lost)
    shop.ask("/delete", {}, name=name)
    ben = device("ben").tab(name)
    ben.save("anew")
    ben.is_sent()
    ann.offline(False)
    tab.retry()
    until(lambda: tab.status()["lastError"] == "confirming a rejection")
    page.clock.fast_forward(16_000)
    (rejected,) = until(lambda: tab.status()["rejected"])
    assert (rejected["code"], rejected["event"]["data"]) == ("outcome_unknown", {"what": "milk"})
    assert shop.has(name) == ["anew"]
    tab.save("milk again")
    assert tab.page.evaluate("(seq) => queue.drop(seq)", rejected["seq"]) is True
    tab.is_sent()
    assert shop.has(name) == ["anew", "milk again"]
