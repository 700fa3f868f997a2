"""No event is lost silently if browser storage is full, cleared, private or another user's."""

from __future__ import annotations

import random
import string

import pytest

from tests.system.browser.offline.devices import only_chromium, until

CLEAR = {"storageTypes": "indexeddb"}


@only_chromium
def test_with_full_browser_storage_saving_fails_and_queued_events_are_still_sent(
    shop, device, name
):
    ann = device()
    session = ann.context.new_cdp_session(ann.blank())
    quota = {"origin": shop.url, "quotaSize": 600_000}
    session.send("Storage.overrideQuotaForOrigin", quota)
    tab = ann.tab(name)
    ann.offline()
    rng, saved, error = random.Random(1), 0, None
    for n in range(20):
        large = "".join(rng.choices(string.ascii_letters + string.digits, k=100_000))
        error = tab.page.evaluate(
            "([name, what, large]) => queue.save(name, 'added', { what, large }).then(() => null, String)",
            [name, f"large {n}", large],
        )
        if error:
            break
        saved += 1
    assert "nothing was saved" in error
    assert tab.status()["waiting"] == saved > 0
    ann.offline(False)
    tab.retry()
    tab.is_sent()
    assert shop.has(name) == [f"large {n}" for n in range(saved)]
    session.send("Storage.overrideQuotaForOrigin", {"origin": shop.url})


@only_chromium
def test_events_that_the_browser_cleared_are_counted_as_lost(shop, device, name):
    ann = device()
    tab = ann.tab(name)
    ann.offline()
    tab.save("milk", "bread")
    until(lambda: tab.page.evaluate("Object.values(localStorage).includes('2')"))
    ann.context.route("**/offline/events", lambda route: route.abort())
    ann.offline(False)
    tab.page.close()
    blank = ann.blank()
    session = ann.context.new_cdp_session(blank)
    session.send("Storage.clearDataForOrigin", {"origin": shop.url, **CLEAR})
    tab = ann.tab(name)
    assert tab.status()["lost"] == 2
    assert ann.tab(name).status()["lost"] == 2  # in each tab, until it was shown
    tab.page.evaluate("queue.acknowledgeLoss()")
    assert tab.status()["lost"] == 0


@only_chromium
def test_the_browser_queue_counts_lost_events_and_keeps_working_if_storage_is_cleared_while_open(
    shop, device, name
):
    ann = device()
    tab = ann.tab(name)
    tab.save("milk")
    tab.is_sent()
    ann.offline()
    tab.save("eggs")
    until(lambda: tab.page.evaluate("Object.values(localStorage).includes('1')"))
    session = ann.context.new_cdp_session(tab.page)
    session.send("Storage.clearDataForOrigin", {"origin": shop.url, **CLEAR})
    until(lambda: tab.status()["lost"] == 1)
    ann.offline(False)
    tab.save("bread")
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread"]


def test_the_queue_reopens_indexeddb_after_the_browser_aborts_the_first_open(shop, device, name):
    """Clearing the storage aborts an open, and that failure must not be cached."""
    ann = device(is_own=True)
    ann.context.add_init_script(
        """{
          const open = indexedDB.open.bind(indexedDB);
          window.aborts = 1;
          indexedDB.open = (...given) => {
            const request = open(...given);
            queueMicrotask(() => request.addEventListener("upgradeneeded", () => {
              if (aborts-- > 0) request.transaction.abort();
            }));
            return request;
          };
        }"""
    )
    tab = ann.tab(name)
    tab.save("milk")
    assert tab.page.evaluate("aborts") < 1
    tab.is_sent()
    assert shop.has(name) == ["milk"]


def test_an_event_is_saved_once_when_the_indexeddb_connection_is_lost_during_the_save(
    shop, device, name
):
    tab = device().tab(name)
    tab.page.evaluate(
        """() => {
          const { set } = Object.getOwnPropertyDescriptor(IDBTransaction.prototype, "oncomplete");
          window.failures = 1;
          Object.defineProperty(IDBTransaction.prototype, "oncomplete", { set(complete) {
            const isLost = this.durability === "strict" && failures-- > 0;
            set.call(this, isLost ? () => {  // as Safari does, after it was kept
              Object.defineProperty(this, "error", { value: new DOMException("Connection lost", "UnknownError") });
              this.onabort();
            } : complete);
          } });
        }"""
    )
    tab.save("milk", "bread")
    assert tab.page.evaluate("failures") < 1
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread"]


def test_the_browser_queue_works_in_a_private_window_and_reports_non_persistent_storage(
    shop, device, name
):
    tab = device().tab(name)  # such a context is what a private window is
    tab.save("milk")
    tab.is_sent()
    assert tab.status()["isPersistent"] is False
    assert shop.has(name) == ["milk"]


def test_a_wrong_device_clock_affects_event_timestamps_but_not_order_or_delivery(
    shop, device, name
):
    ann = device(is_own=True)
    page = ann.context.new_page()
    page.add_init_script(
        "const real = Date.now; let off = 365 * 86400e3;"
        "Date.now = () => real() + off; window.setBack = () => (off = -365 * 86400e3);"
    )
    tab = ann.tab(name, page)
    tab.save("milk")
    page.evaluate("setBack()")
    tab.save("bread")
    tab.is_sent()
    assert shop.has(name) == ["milk", "bread"]
    first, second = shop.log(name)
    assert first["saved_at"] > second["saved_at"]


def test_clearing_the_queue_fails_with_unsent_events_and_otherwise_deletes_its_database(
    device, name
):
    ann = device()
    tab = ann.tab(name)
    ann.offline()
    tab.save("milk")
    assert "not sent" in tab.page.evaluate("queue.clear().catch(({ message }) => message)")
    ann.offline(False)
    tab.retry()
    tab.is_sent()
    tab.page.evaluate("queue.clear()")
    assert tab.page.evaluate("indexedDB.databases()") == []


def test_a_cleared_queue_stores_nothing_when_a_response_or_a_status_arrives_later(device, name):
    """A request in flight must not recreate the user's database after a logout."""
    stored = (
        device()
        .blank()
        .evaluate(
            """async (name) => {
          const { openQueue } = await import("/landed/offline/queue.js");
          const responded = Promise.withResolvers();
          const cleared = Promise.withResolvers();
          const queue = await openQueue({
            user: "ann",
            fetch: async (...request) => {
              const response = await fetch(...request);
              responded.resolve();
              await cleared.promise;
              return response;
            },
          });
          await queue.save(name, "added", { what: "milk" });
          await responded.promise;
          const clearing = queue.clear({ force: true });
          const status = queue.status().catch(() => null);
          await Promise.all([clearing, status]);
          const { held: [leadership] } = await navigator.locks.query();
          cleared.resolve();
          await navigator.locks.request(leadership.name, () => null); // the sender has ended
          const error = await queue.save(name, "added", { what: "eggs" }).then(() => "saved", String);
          return { databases: await indexedDB.databases(), keys: Object.keys(localStorage), error };
        }""",
            name,
        )
    )
    assert "was cleared" in stored.pop("error")
    assert stored == {"databases": [], "keys": []}


def test_a_watcher_is_not_called_after_the_queue_was_cleared(device):
    script = """async () => {
      const { openQueue } = await import("/landed/offline/queue.js");
      const queue = await openQueue({ user: "ann" });
      const reading = Promise.withResolvers();
      const cleared = Promise.withResolvers();
      navigator.storage.persisted = () => (reading.resolve(), cleared.promise); // the last step of a status
      let calls = 0;
      queue.watch(() => calls++);
      await reading.promise;
      await queue.clear();
      cleared.resolve(true);
      await new Promise((resolve) => setTimeout(resolve)); // after all pending microtasks
      return calls;
    }"""
    assert device().blank().evaluate(script) == 0


OPEN_OFFLINE = """async () => {
  const { openQueue } = await import("/landed/offline/queue.js");
  window.openOffline = (user = "ann") => openQueue({ user, fetch: () => Promise.reject(new Error("offline")) });
}"""


def test_clear_never_deletes_a_saved_event(device, name):
    """A save begins at each moment of a ``clear``, in the same queue or in another one, as of another tab."""
    page = device().blank()
    page.evaluate(OPEN_OFFLINE)
    ends = page.evaluate(
        """async (name) => {
          const ends = [];
          for (const isSame of [true, false]) {
            for (const moment of ["start", "check", "deletion"]) {
              const queue = await openOffline();
              const saver = isSame ? queue : await openOffline();
              const saving = Promise.withResolvers();
              const save = () => saving.resolve(saver.save(name, "added", {}).then(() => 1, () => 0));
              const hook = (owner, method) => {
                const original = owner.prototype[method];
                owner.prototype[method] = function (...given) {
                  owner.prototype[method] = original;
                  save();
                  return original.apply(this, given);
                };
              };
              if (moment === "check") hook(IDBDatabase, "transaction");
              if (moment === "deletion") hook(IDBFactory, "deleteDatabase");
              const clearing = queue.clear().catch(() => null);
              if (moment === "start") save();
              const [saved] = await Promise.all([saving.promise, clearing]);
              const next = await openOffline();
              ends.push([isSame, saved, (await next.status()).waiting]);
              await Promise.all([queue.close(), saver.close()]);
              await next.clear({ force: true });
            }
          }
          return ends;
        }""",
        name,
    )
    assert [end for end in ends if end[1] != end[2]] == []
    assert [saved for is_same, saved, _ in ends if not is_same] == [1, 1, 1]


def test_a_second_clear_succeeds_and_spares_a_newer_queue(device, name):
    page = device().blank()
    page.evaluate(OPEN_OFFLINE)
    waiting = page.evaluate(
        """async (name) => {
          const queue = await openOffline();
          await Promise.all([queue.clear(), queue.clear()]);
          const newer = await openOffline();
          await newer.save(name, "added", {});
          await queue.clear({ force: true });
          return (await newer.status()).waiting;
        }""",
        name,
    )
    assert waiting == 1


def test_a_queue_works_after_its_page_ended_during_clear(device, name):
    page = device().blank()
    page.evaluate(OPEN_OFFLINE)
    page.evaluate(
        """async () => {
          const queue = await openOffline();
          await new Promise((resolve) => {
            indexedDB.deleteDatabase = () => (resolve(), {});
            queue.clear();
          });
        }"""
    )
    page.reload()
    page.evaluate(OPEN_OFFLINE)
    saved = page.evaluate("async (name) => (await openOffline()).save(name, 'added', {})", name)
    assert saved["seq"] == 1


@only_chromium
@pytest.mark.parametrize("force", [True, False])
def test_clear_works_with_full_storage(shop, device, name, force):
    """Another user's queue fills the storage. Without ``force``, the cleared queue is empty."""
    ann = device()
    page = ann.blank()
    session = ann.context.new_cdp_session(page)
    session.send("Storage.overrideQuotaForOrigin", {"origin": shop.url, "quotaSize": 300_000})
    page.evaluate(OPEN_OFFLINE)
    left = page.evaluate(
        """async ([name, force]) => {
          const [queue, other] = [await openOffline(), await openOffline("bob")];
          if (force) await queue.save(name, "added", {});
          for (const length of [1_000, 100, 10, 1]) {
            const noise = () => Array.from({ length }, () => crypto.randomUUID());
            while (await other.save(name, "added", { noise: noise() }).catch(() => null));
          }
          await queue.clear({ force });
          return (await indexedDB.databases()).map(({ name }) => name);
        }""",
        [name, force],
    )
    session.send("Storage.overrideQuotaForOrigin", {"origin": shop.url})
    assert left == ['landed ["","bob",null]']


def test_a_page_adapts_its_requests_to_the_commits(device, name):
    """The gateway commits five of the first 100 events at a time, and then all that it gets."""
    page = device().blank()
    sizes = page.evaluate(
        """async (name) => {
          const { openQueue } = await import("/landed/offline/queue.js");
          const sizes = [];
          const sent = Promise.withResolvers();
          const fetch = async (_, { body }) => {
            const { device, events } = JSON.parse(body);
            sizes.push(events.length);
            const taken = events[0].data.n < 100 ? events.slice(0, 5) : events;
            if (taken.at(-1).data.n === 649) sent.resolve(sizes);
            return Response.json({ device, cursor: String(sizes.length), committed: taken.map(({ id }) => id) });
          };
          const queue = await openQueue({ user: "ann", fetch });
          await queue.saveAll(Array.from({ length: 650 }, (_, n) => ({ name, type: "added", data: { n } })));
          return sent.promise;
        }""",
        name,
    )
    assert sizes == [200, *[10] * 20, 20, 40, 80, 160, 200, 40]
