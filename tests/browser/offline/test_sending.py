"""What was saved in a browser is in the log once and in order, whatever happens on the way."""

from __future__ import annotations

import shutil

import pytest
from playwright.sync_api import Route

from tests.browser.offline.devices import until


def test_an_event_saved_offline_survives_its_tab_and_commits_once(shop, device, name):
    """Guards against "saved" that is only in memory, and against a number given anew."""
    ann = device()
    tab = ann.tab(name)
    tab.save("milk")
    tab.is_sent()
    ann.offline()
    tab.save("bread", "eggs")
    assert tab.status()["waiting"] == 2
    tab.shows_pending("bread", "eggs")
    tab.page.close()
    assert shop.has(name) == ["milk"]
    ann.offline(False)
    tab = ann.tab(name)
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread", "eggs"]
    tab.shows_pending()


def test_a_browser_event_commits_once_when_the_servers_responses_are_lost(shop, device, name):
    """Guards against a resend under a new number."""
    ann, lost = device(), []
    tab = ann.tab(name)

    def lose(route: Route) -> None:
        if route.request.method == "POST" and len(lost) < 3:
            lost.append(route.fetch().json())  # it lands, and the browser does not hear of it
            route.abort()
        else:
            route.continue_()

    ann.context.route("**/offline/events", lose)
    tab.save("milk", "bread")
    tab.is_sent()
    assert lost
    assert shop.has(name) == ["milk", "bread"]


@pytest.mark.parametrize(
    "response",
    [
        {"status": 200, "content_type": "text/html", "body": "<h1>Welcome to our hotel</h1>"},
        {"status": 200, "content_type": "application/json", "body": '{"landed": 99, "version": 9}'},
        {"status": 302, "headers": {"Location": "/login"}},
        {"status": 401, "body": ""},
        {"status": 403, "content_type": "text/html", "body": "blocked by a firewall"},
        {"status": 404, "body": ""},
        {"status": 500, "body": ""},
        {"status": 204, "body": ""},
    ],
    ids=lambda answer: str(answer["status"]) + answer.get("content_type", "")[-4:],
)
def test_a_response_from_a_captive_portal_or_proxy_leaves_the_event_queued(
    shop, device, name, response
):
    """Guards against a hotel's portal, a proxy or a login form that is taken for the log's word."""
    ann = device()
    tab = ann.tab(name)
    ann.context.route("**/offline/events", lambda route: route.fulfill(**response))
    tab.save("milk")
    until(lambda: tab.status()["lastError"])
    assert tab.status()["waiting"] == 1
    assert tab.status()["rejected"] == []
    ann.context.unroute("**/offline/events")
    tab.retry()
    tab.is_sent()
    assert shop.has(name) == ["milk"]


def test_a_rejected_event_blocks_only_its_aggregate_until_the_page_drops_the_event(
    shop, device, name
):
    """Guards against a rejection that blocks everything, and against one that is silently skipped."""
    shop.ask("/rules", {"forbidden": ["wine"]})
    tab = device().tab(name)
    tab.page.evaluate(
        "(name) => queue.saveAll(['milk', 'wine', 'bread'].map((what) => ({ name, type: 'added', data: { what } })))",
        name,
    )
    rejected = until(lambda: tab.status()["rejected"])[0]
    assert rejected["code"] == "not_sold"
    assert rejected["event"]["data"] == {"what": "wine"}
    assert shop.has(name) == ["milk"]
    tab.save("nails", name=f"{name}2")
    until(lambda: shop.has(f"{name}2") == ["nails"])
    assert tab.page.evaluate("(seq) => queue.drop(seq)", rejected["seq"]) is True
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread"]


def test_the_on_rejected_callback_can_drop_a_rejected_event_so_that_sending_continues(
    shop, device, name
):
    """Guards against a rejection that only the user can resolve."""
    shop.ask("/rules", {"forbidden": ["wine"]})
    page = device().blank()
    page.evaluate(
        """async () => {
          const { openQueue } = await import("/landed/offline/queue.js");
          window.asked = [];
          const onRejected = ({ code, event }) => { asked.push([code, event.data.what]); return "drop"; };
          window.queue = await openQueue({ user: "ann", onRejected });
        }"""
    )
    page.evaluate(
        "async (name) => { for (const what of ['milk', 'wine', 'bread']) await queue.save(name, 'added', { what }); }",
        name,
    )
    until(lambda: shop.has(name) == ["milk", "bread"])
    assert page.evaluate("asked") == [["not_sold", "wine"]]


def test_a_browser_reports_no_rejection_for_a_committed_event_that_a_new_rule_forbids_on_retry(
    shop, device, name
):
    """Guards against a rule that changed between the first attempt, whose response was lost, and the second."""
    ann, lost = device(), []
    tab = ann.tab(name)

    def lose(route: Route) -> None:
        if route.request.method == "POST" and not lost:
            lost.append(route.fetch().json())
            shop.ask("/rules", {"forbidden": ["gin"]})
            route.abort()
        else:
            route.continue_()

    ann.context.route("**/offline/events", lose)
    tab.save("gin")
    tab.is_sent()
    assert tab.status()["rejected"] == []
    assert shop.has(name) == ["gin"]


def test_an_event_for_a_forbidden_aggregate_is_rejected_while_other_aggregates_sync(
    shop, device, name
):
    """Guards against a browser that writes wherever it likes."""
    shop.ask("/rules", {"barred": [f"{name}2"]})
    tab = device().tab(name)
    tab.save("x", name=f"{name}2")
    assert until(lambda: tab.status()["rejected"])[0]["code"] == "not_allowed"
    tab.save("milk")
    until(lambda: shop.has(name) == ["milk"])


def test_events_for_a_busy_aggregate_stay_queued_while_other_aggregates_sync(shop, device, name):
    """Guards against one busy thing that holds up a whole device."""
    shop.ask("/rules", {"busy": [f"{name}2"]})
    tab = device().tab(name)
    tab.save("x", name=f"{name}2")
    until(lambda: tab.status()["lastError"])
    tab.save("milk", "bread")
    until(lambda: shop.has(name) == ["milk", "bread"])
    assert tab.status()["waiting"] == 1
    shop.ask("/rules", {"busy": []})
    tab.retry()
    tab.is_sent()
    assert shop.has(f"{name}2") == ["x"]


def test_a_users_queued_events_are_not_sent_while_another_user_is_signed_in(shop, device, name):
    """Guards against a device that several people use."""
    ann = device("ann")
    tab = ann.tab(name)
    ann.offline()
    tab.save("ann's secret")
    ann.login("ben")  # in another tab, say
    ann.offline(False)
    tab.retry()
    until(lambda: (tab.status()["lastError"] or "").startswith("You are signed in as 'ben'"))
    assert shop.has(name) == []
    tab.page.close()
    tab = ann.tab(name)
    tab.save("ben's bread")
    tab.is_sent()
    assert shop.has(name) == ["ben's bread"]
    ann.login("ann")
    tab.page.close()
    ann.tab(name).is_sent()
    assert shop.has(name) == ["ben's bread", "ann's secret"]
    assert len({event["client"] for event in shop.log(name)}) == 2


def test_saving_one_event_id_three_times_in_the_browser_queue_commits_one_event(shop, device, name):
    """Guards against a button that is pressed twice."""
    tab = device().tab(name)
    tab.page.evaluate(
        "(name) => Promise.all([1, 2, 3].map(() => queue.save(name, 'added', { what: 'milk' },"
        " { id: '11111111-2222-4333-8444-555555555555' })))",
        name,
    )
    tab.is_sent()
    assert shop.has(name) == ["milk"]


def test_saving_to_the_browser_queue_does_not_wait_for_a_hanging_network_request(device, name):
    """Guards against a save that is blocked by a request without a response."""
    ann, held = device(), []
    ann.context.route("**/offline/events", lambda route: held.append(route.request))
    tab = ann.tab(name)
    tab.save("first")
    until(lambda: tab.status() and held)
    tab.page.evaluate(
        "async (name) => { for (let n = 0; n < 100; n++) await queue.save(name, 'added', { what: n }); }",
        name,
    )
    assert tab.status()["waiting"] == 101
    assert len(held) == 1
    ann.context.unroute_all()


def test_the_browser_queue_backs_off_to_few_requests_during_an_hour_offline(device, name):
    """Guards against a loop that empties a phone's battery; and it goes on after any number of failures."""
    ann, tries = device(is_own=True), []
    ann.context.route("**/offline/events*", lambda route: (tries.append(route), route.abort()))
    page = ann.context.new_page()
    page.clock.install()
    tab = ann.tab(name, page)
    tab.save("milk")
    for _minute in range(60):
        before = len(tries)
        page.clock.run_for(60_000)
        until(lambda before=before: tab.status() and len(tries) > before)
    assert len(tries) < 2_000 / 24 + 20  # the first pauses are short
    ann.context.unroute_all()
    tab.retry()


def test_a_cross_origin_page_sends_events_with_its_bearer_token(shop, device, name):
    """Guards against a module that works only beside its server."""
    ann, sent = device(), []
    page = ann.context.new_page()
    page.on("request", lambda r: sent.append(r) if "/offline/events" in r.url else None)
    page.goto(f"http://127.0.0.1:{shop.port}/blank")
    page.evaluate(
        """async ([url, name]) => {
          const { openQueue } = await import(url);
          const withToken = (url, init) => fetch(url, { ...init, headers: { ...init.headers, Authorization: "Bearer t" } });
          window.queue = await openQueue({ user: "ann", fetch: withToken });
          await queue.save(name, "added", { what: "milk" });
        }""",
        [f"{shop.url}/landed/offline/queue.js", name],
    )
    until(lambda: page.evaluate("queue.status()")["waiting"] == 0)
    assert shop.has(name) == ["milk"]
    assert {request.headers.get("authorization") for request in sent} == {"Bearer t"}


def test_browser_events_are_validated_against_the_applications_aggregate_class(shop, device, name):
    """Guards against permanently storing an event that no server could read."""
    stock = f"stock{name}"
    tab = device().tab(name)
    save = "([name, data]) => queue.save(name, 'counted', data)"
    tab.page.evaluate(save, [stock, {"count": 12}])
    until(lambda: shop.ask("/stock", name=stock) == 12)
    tab.page.evaluate(save, [stock, {"count": "many"}])
    assert until(lambda: tab.status()["rejected"])[0]["code"] == "invalid_event"


def test_the_browser_queue_refuses_to_save_a_malformed_or_oversized_event(device, name):
    """Guards against an event that permanently blocks all later ones."""
    tab = device().tab(name)
    rejected = tab.page.evaluate(
        """async (name) => {
          const cyclic = {}; cyclic.self = cyclic;
          const wrong = [
            [name, "added", {}, { id: "milk" }], [name, "added", {}, { ms: 1.5 }], [name, "", {}], ["", "added", {}],
            [name, "added", "x".repeat(200_000)], [name, "added", () => 0], [name, "added", cyclic],
          ];
          const texts = [];
          for (const event of wrong) texts.push(await queue.save(...event).then(() => null, (error) => error.name + error.message));
          return texts;
        }""",
        name,
    )
    assert None not in rejected
    assert tab.status()["waiting"] == 0


def test_a_browser_reports_an_unknown_outcome_if_a_response_is_lost_and_the_aggregate_is_deleted(
    shop, device, name
):
    """Guards against an event that landed, was deleted, and comes back; and against one that is dropped in silence."""
    ann, lost = device("ann", is_own=True), []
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


def test_a_browser_sends_its_pending_events_after_a_log_restore(shop, device, name, tmp_path):
    """Guards against a queue that stops because the log has forgotten its latest sequences."""
    tab = device().tab(name)
    tab.save("one")
    tab.is_sent()
    shop.stop()
    files = [shutil.copy(file, tmp_path) for file in shop.folder.glob("lists.sqlite*")]
    shop.start()
    tab.save("lost")
    tab.is_sent()
    shop.stop()
    tab.save("two")
    for file in shop.folder.glob("lists.sqlite*"):
        file.unlink()
    for file in files:
        shutil.copy(file, shop.folder)
    shop.start()
    tab.retry()
    tab.is_sent()
    assert shop.has(name) == ["one", "two"]
