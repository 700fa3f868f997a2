"""The upgrade rehearsal (``make test-upgrade``): real processes of an earlier release and of the working tree."""

import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from tests.system.deployment.servers import wait_for
from tests.system.upgrade.deployment import NEW

pytestmark = pytest.mark.timeout(900)

ORDERED = ("run", "once", "handler", "effect", "message", "done", "projection")
FOLLOW_UPS = ("after-handler", "after-done", "after-job")
BLOCKED = {"ann": ("handler", "effect", "message"), "bob": ("done",), "eve": FOLLOW_UPS}
"""The steps that fail before the upgrade. A step that follows another one needs its own customer."""
HOOK = "landed/hooks"


@contextmanager
def traffic(shop):
    stopped = threading.Event()

    def send_orders():
        while not stopped.wait(1):  # the rate of orders
            shop.order("steady")

    with ThreadPoolExecutor() as pool:
        sending = pool.submit(send_orders)
        try:
            yield
        finally:
            stopped.set()
            sending.result()


def send_conflict(shop, release):
    """Send another event under the id of the first one of ``steady``."""
    assert shop.send(release, HOOK, "other", id=f"{HOOK}/steady/0") is not None


def check_outcome(shop):
    """Require each step of each order once and in order, the released conflict once, and nothing else."""
    expected = {(step, "other"): [0] for step in ("handler", "after-handler", "suffixed")}
    for customer, count in shop.sent.items():
        expected |= {(step, customer): [*range(count)] for step in (*ORDERED, "job", *FOLLOW_UPS)}
    wait_for("all work", lambda: len(shop.read_records()) >= sum(map(len, expected.values())))
    work = "SELECT 1 FROM landed_tasks WHERE kind <> 'alert'"
    wait_for("an empty queue", lambda: not shop.query(work))
    assert shop.read_dashboard(NEW, "incidents")["incidents"] == []
    shop.run(NEW, "doctor --history")
    shop.stop(NEW)
    actual = defaultdict(list)
    for step, customer, number, _ in shop.read_records():
        actual[step, customer].append(number)
    assert {k: v if k[0] in ORDERED else sorted(v) for k, v in actual.items()} == expected
    shop.check_logs()


def test_all_work_of_the_killed_release_runs_once(old, shop):
    processes = shop.start(old, "web", "worker")
    shop.order("steady")
    with traffic(shop):
        faults = [shop.inject(step, name) for name, steps in BLOCKED.items() for step in steps]
        for customer in [*BLOCKED] * 3:
            shop.order(customer)
        send_conflict(shop, old)
        for fault in faults:
            wait_for(fault.name, fault.with_suffix(".met").exists)
        # The provider has executed these two when the worker dies.
        faults += [shop.inject(step, "cut", 0) for step in ("effect", "message")]
        shop.order("cut")
        for fault in faults:
            wait_for(fault.name, fault.with_suffix(".met").exists)
        processes["worker"].kill()
        for fault in faults:
            fault.unlink()

        shop.order("late")  # the old web process still accepts work
    # No request is in progress now. One under `once` would rightly become an incident.
    processes["web"].kill()
    del shop.urls[old]

    shop.run(NEW, "migrate")
    shop.start(NEW, "web", "worker")
    for earlier in list(shop.responses):
        shop.post(*earlier)
    for customer in ("steady", *BLOCKED):
        shop.order(customer)
    cards = shop.read_dashboard(NEW, "incidents")["incidents"]
    (id,) = (card["id"] for card in cards if card["kind"] == "conflict")
    shop.run(NEW, f"incidents resolve {id} retry --reason=rehearsal")
    send_conflict(shop, NEW)  # it is now a duplicate
    check_outcome(shop)
    assert {kind for (kind,) in shop.query("SELECT kind FROM landed_incidents")} == {"conflict"}
    assert {code for *_, code in shop.read_records()} >= {str(old), str(NEW)}
