"""Events that a browser has saved reach the log once and in order, despite failures."""

from __future__ import annotations

import json
import shutil
from uuid import uuid4

import pytest

from tests.system.browser.offline.devices import firefox_is_long, until


def test_an_event_saved_offline_survives_its_tab_and_commits_once(shop, device, name):
    ann = device()
    tab = ann.tab(name)
    tab.save("milk")
    tab.is_sent()
    ann.offline()
    tab.save("bread", "eggs")
    assert tab.status()["waiting"] == 2
    tab.shows_pending("bread", "eggs")
    until(lambda: tab.status()["lastError"])
    assert shop.has(name) == ["milk"]
    # Firefox stops emulating the outage as the tab closes, so a last request may arrive. After a failure,
    # it carries only "bread".
    tab.page.close()
    assert "eggs" not in shop.has(name)
    ann.offline(False)
    tab = ann.tab(name)
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread", "eggs"]
    tab.shows_pending()


def test_a_browser_event_commits_once_when_the_servers_responses_are_lost(shop, device, name):
    tab = device().tab(name)
    shop.ask("/rules", {"lost": [name]})
    tab.save("milk")
    until(lambda: shop.has(name) and tab.status()["lastError"])
    tab.save("bread")
    shop.ask("/rules", {"lost": []})
    tab.retry()
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread"]


@pytest.mark.parametrize(
    "response",
    [
        {"status": 200, "content_type": "text/html", "body": "<h1>Welcome to our hotel</h1>"},
        {
            "status": 200,
            "content_type": "application/json",
            "body": '{"cursor": "9", "committed": []}',
        },
        {"status": 302, "headers": {"Location": "/login"}},
        {"status": 401, "body": ""},
        {"status": 403, "content_type": "text/html", "body": "blocked by a firewall"},
        {"status": 404, "body": ""},
        {"status": 500, "body": ""},
        {"status": 204, "body": ""},
    ],
    ids=lambda answer: str(answer["status"]) + answer.get("content_type", "")[-4:],
)
@firefox_is_long
def test_a_response_from_a_captive_portal_or_proxy_leaves_the_event_queued(
    shop, device, name, response
):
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


@pytest.mark.parametrize("status", [400, 413])
@firefox_is_long
def test_a_proxys_refusal_of_a_request_rejects_no_event_of_a_page(shop, device, name, status):
    ann = device()
    tab = ann.tab(name)
    ann.context.route("**/offline/events", lambda route: route.fulfill(status=status), times=1)
    tab.save("milk")
    until(lambda: tab.status()["rejected"] or shop.has(name))
    assert shop.has(name) == ["milk"]


def test_a_rejected_event_blocks_only_its_aggregate_until_the_page_drops_the_event(
    shop, device, name
):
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


@firefox_is_long
def test_the_on_rejected_callback_can_drop_a_rejected_event_so_that_sending_continues(
    shop, device, name
):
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


@pytest.mark.parametrize("change", ["forbidden", "barred", "erased"])
@firefox_is_long
def test_a_browser_reports_no_rejection_for_a_committed_event_that_a_new_rule_forbids_on_retry(
    shop, device, name, change
):
    tab = device().tab(name)
    shop.ask("/rules", {"lost": [name], "forbidden": []})
    tab.save("gin")
    until(lambda: shop.has(name) == ["gin"])
    if change == "erased":
        shop.ask("/erase", {}, name=name)
    shop.ask("/rules", {change: ["gin", name], "lost": []})
    tab.retry()
    until(lambda: (status := tab.status())["rejected"] or not status["waiting"])
    assert tab.status()["rejected"] == []


@firefox_is_long
def test_an_event_for_a_forbidden_aggregate_is_rejected_while_other_aggregates_sync(
    shop, device, name
):
    shop.ask("/rules", {"barred": [f"{name}2"]})
    tab = device().tab(name)
    tab.save("x", name=f"{name}2")
    assert until(lambda: tab.status()["rejected"])[0]["code"] == "not_allowed"
    tab.save("milk")
    until(lambda: shop.has(name) == ["milk"])


@firefox_is_long
def test_events_for_a_busy_aggregate_stay_queued_while_other_aggregates_sync(shop, device, name):
    shop.ask("/rules", {"busy": [f"{name}2"]})
    tab = device().tab(name)
    tab.save("x", name=f"{name}2")
    until(lambda: tab.status()["lastError"])
    tab.save("milk", "bread")
    until(lambda: tab.status()["waiting"] == 1)  # the page learns of a commit after the log has it
    assert shop.has(name) == ["milk", "bread"]
    assert shop.has(f"{name}2") == []
    shop.ask("/rules", {"busy": []})
    tab.retry()
    tab.is_sent()
    assert shop.has(f"{name}2") == ["x"]


def test_a_users_queued_events_are_not_sent_while_another_user_is_signed_in(shop, device, name):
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
    assert [event["caller"] for event in shop.log(name)] == ["ben", "ann"]


def test_saving_one_event_id_three_times_in_the_browser_queue_commits_one_event(shop, device, name):
    tab = device().tab(name)
    tab.page.evaluate(
        "(name) => Promise.all([1, 2, 3].map(() => queue.save(name, 'added', { what: 'milk' },"
        " { id: '11111111-2222-4333-8444-555555555555' })))",
        name,
    )
    tab.is_sent()
    assert shop.has(name) == ["milk"]


@firefox_is_long
def test_a_browser_remembers_the_ids_of_its_last_ten_thousand_confirmed_events(shop, device, name):
    tab = device().tab(name)
    tab.page.evaluate(
        """async (name) => {
          const events = Array.from({ length: 10_999 }, () => ({ name, type: "added", data: { what: "x" } }));
          window.ids = (await queue.saveAll(events)).map(({ id }) => id);
        }""",
        name,
    )
    tab.is_sent()
    again = "([name, at]) => queue.save(name, 'added', { what: `${at}` }, { id: ids.at(at).toUpperCase() })"
    for at in -1, -10_000, 0:
        tab.page.evaluate(again, [name, at])
    tab.is_sent()
    assert shop.has(name)[10_998:] == ["x", "0"], "only the oldest id is forgotten"


@firefox_is_long
def test_saving_to_the_browser_queue_does_not_wait_for_a_hanging_network_request(device, name):
    ann, held = device(), []
    ann.context.route("**/offline/events", lambda route: held.append(route.request))
    tab = ann.tab(name)
    tab.save("first")
    until(lambda: tab.status() and held)
    tab.page.evaluate(
        "async (name) => { for (let n = 0; n < 100; n++) await queue.save(name, 'added', { what: `${n}` }); }",
        name,
    )
    assert tab.status()["waiting"] == 101
    assert len(held) == 1
    ann.context.unroute_all()


@firefox_is_long
def test_the_browser_queue_backs_off_to_few_requests_during_an_hour_offline(device, name):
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


@pytest.mark.parametrize("what", ["5", "'\\ud83d'"], ids=["number", "half an emoji"])
def test_a_browsers_invalid_event_is_rejected_after_the_events_before_it_commit(
    shop, device, name, what
):
    """The second makes the whole request unreadable."""
    tab = device().tab(name)
    tab.page.evaluate(
        f"(name) => queue.saveAll(['milk', {what}, 'bread'].map((what) => ({{ name, type: 'added', data: {{ what }} }})))",
        name,
    )
    held = "queue.status().then(({ rejected }) => rejected.map(({ seq, code }) => [seq, code]))"
    assert until(lambda: tab.page.evaluate(held)) == [[2, "invalid_event"]]
    assert shop.has(name) == ["milk"]
    assert tab.page.evaluate("queue.drop(2)") is True
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread"]


@firefox_is_long
def test_a_page_can_drop_a_deferred_event_but_not_one_with_an_unknown_outcome(shop, device, name):
    tab = device().tab(name)
    shop.ask("/rules", {"lost": [name]})
    tab.page.evaluate("(name) => queue.save(name, 'added', { what: 'tea', brand: 'new' })", name)
    tab.save("milk")
    until(lambda: tab.status()["lastError"])
    assert tab.page.evaluate("queue.drop(1)") is False
    shop.ask("/rules", {"lost": []})
    tab.retry()
    (deferred,) = until(lambda: tab.status()["deferred"])
    assert "no field 'brand'" in deferred["detail"]
    assert (tab.status()["rejected"], shop.has(name)) == ([], [])
    until(lambda: tab.page.evaluate("queue.drop(1)"))  # it fails while a request is in progress
    tab.is_sent()
    assert shop.has(name) == ["milk"]


def test_a_page_on_another_site_cannot_send_events_with_the_users_cookie(shop, device, name):
    """These are the requests that a browser sends without a preflight, and one that needs it."""
    ann = device()
    page = ann.context.new_page()
    page.goto(f"{shop.url}/blank".replace("localhost", "evil.localhost"))
    event = {"id": str(uuid4()), "type": "added", "ms": 1, "data": {"what": "forged"}}
    upload = {"user": "ann", "device": str(uuid4()), "name": name, "events": [event]}
    page.evaluate(
        """async ([url, body]) => {
          for (const type of ["text/plain", "text/plain; application/json", "application/json"])
            for (const mode of ["no-cors", "cors"])
              await fetch(url, { method: "POST", mode, credentials: "include", headers: { "Content-Type": type }, body }).catch(() => null);
        }""",
        [f"{shop.url}/landed/offline/events", json.dumps(upload)],
    )
    assert shop.has(name) == []
    ann.errors.clear()  # Firefox reports each request that it has blocked
    shop.ask("/landed/offline/events", upload)
    assert shop.has(name) == ["forged"], "the request itself was valid"


def test_the_browser_queue_refuses_to_save_a_malformed_or_oversized_event(device, name):
    tab = device().tab(name)
    rejected = tab.page.evaluate(
        """async (name) => {
          const cyclic = {}; cyclic.self = cyclic;
          const wrong = [
            [name, "added", {}, { id: "milk" }], [name, "added", {}, { ms: 1.5 }], [name, "", {}], [name, "unversioned", {}], ["", "added", {}],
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


@firefox_is_long
def test_a_browser_sends_its_pending_events_after_a_log_restore(shop, device, name, tmp_path):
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


@firefox_is_long
def test_a_browser_queue_cannot_be_opened_without_a_user(device):
    errors = (
        device()
        .blank()
        .evaluate(
            """async () => {
              const { openQueue } = await import("/landed/offline/queue.js");
              const all = [undefined, {}, ...[null, "", NaN, {}].map((user) => ({ user }))];
              return Promise.all(all.map((options) => openQueue(options).then(() => "opened", String)));
            }"""
        )
    )
    assert [error for error in errors if "user must be" not in error] == []


def test_a_browser_queue_rejects_an_unknown_tenant_and_reports_the_users_other_queues(device, name):
    ann = device()
    ann.context.route("**/events", lambda route: route.abort())
    error, elsewhere = ann.blank().evaluate(
        """async (name) => {
          const { openQueue } = await import("/landed/offline/queue.js");
          for (const user of ["ann", "bob"]) {
            const earlier = await openQueue({ user, tenant: "acme" });
            await earlier.save(name, "added", { what: "milk" });
            await earlier.status();
            await earlier.close();
          }
          const queue = await openQueue({ user: "ann", storage: "orders" });
          const error = await openQueue({ user: "ann", tenant: undefined }).then(() => "opened", String);
          return [error, (await queue.status()).elsewhere];
        }""",
        name,
    )
    assert "tenant must be" in error
    assert elsewhere == [{"tenant": "acme", "storage": "", "waiting": 1}]


@firefox_is_long
def test_a_browsers_events_go_to_another_url_only_if_the_page_says_that_the_gateway_has_moved(
    shop, device, name
):
    ann = device()
    ann.context.route("**/old/events", lambda route: route.fulfill(status=404))
    page = ann.blank()
    reopen = """async (options) => {
      await window.queue?.close();
      const { openQueue } = await import("/landed/offline/queue.js");
      window.queue = await openQueue({ user: "ann", ...options });
    }"""
    save = "([name, what]) => queue.save(name, 'added', { what }).then(() => null, String)"
    page.evaluate(reopen, {"url": "/old"})
    assert page.evaluate(save, [name, "milk"]) is None

    page.evaluate(reopen, {})
    until(lambda: "movedFrom" in (page.evaluate("queue.status()")["lastError"] or ""))
    assert "movedFrom" in page.evaluate(save, [name, "tea"])
    assert page.evaluate("queue.status()")["waiting"] == 1

    page.evaluate(reopen, {"storage": "second"})
    assert page.evaluate(save, [name, "bread"]) is None
    until(lambda: shop.has(name) == ["bread"])

    page.evaluate(reopen, {"movedFrom": ["/old"]})
    until(lambda: shop.has(name) == ["bread", "milk"])


@firefox_is_long
def test_saving_different_content_under_a_rejected_id_throws_in_the_browser(shop, device, name):
    shop.ask("/rules", {"forbidden": ["wine"]})
    tab, id = device().tab(name), str(uuid4())
    save = (
        "([name, what, id]) => queue.save(name, 'added', { what }, { id }).then(() => null, String)"
    )
    assert tab.page.evaluate(save, [name, "wine", id]) is None
    (rejected,) = until(lambda: tab.status()["rejected"])
    assert tab.page.evaluate(save, [name, "wine", id]) is None
    assert "different content" in tab.page.evaluate(save, [name, "milk", id])
    assert "different content" in tab.page.evaluate(save, [f"{name}2", "wine", id])
    assert tab.page.evaluate("(seq) => queue.drop(seq)", rejected["seq"]) is True
    assert tab.page.evaluate(save, [name, "milk", id]) is None
    until(lambda: shop.has(name) == ["milk"])
