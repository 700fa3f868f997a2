"""The upgrade rehearsal (``make test-upgrade``): real processes of 0.3.0 and of the working tree."""

import signal
import sqlite3
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

import pytest

from tests.system.deployment.servers import wait_for
from tests.system.upgrade.deployment import NEW, PATHS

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


def migrate_beside(shop, worker):
    """Require a refusal that names a worker, and migrate as if a minute had passed."""
    refusal = " ".join(shop.run(NEW, "migrate", status=1).split())
    assert f"(pid {worker.popen.pid})" in refusal
    assert "counts for 60 s" in refusal
    shop.query("UPDATE landed_workers SET seen_at = seen_at - 60000000")
    assert "schema 2, now 3" in shop.run(NEW, "migrate")


def send_conflict(shop, release, customer):
    """Send another event under the id of the first one of ``steady``. Return whether it is acknowledged."""
    return shop.send(release, HOOK, customer, id=f"{HOOK}/steady/0") is not None


def release_conflicts(shop):
    cards = shop.read_dashboard(NEW, "incidents")["incidents"]
    (id,) = (card["id"] for card in cards if card["kind"] == "conflict")
    shop.run(NEW, f"incidents resolve {id} retry --reason=rehearsal")


def check_outcome(shop, conflicts):
    """Require each step of each order once and in order, each of ``conflicts`` once, and nothing else."""
    steps = "handler", "after-handler", "suffixed"
    expected = {(step, customer): [0] for step in steps for customer in conflicts}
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


def test_all_work_of_a_killed_worker_and_of_a_forgotten_web_process_runs_once(old, shop, request):
    worker = shop.start(old, "web", "worker")["worker"]
    shop.order("steady")
    with traffic(shop):
        faults = [shop.inject(step, name) for name, steps in BLOCKED.items() for step in steps]
        for customer in [*BLOCKED] * 3:
            shop.order(customer)
        assert send_conflict(shop, old, "before")
        for fault in faults:
            wait_for(fault.name, fault.with_suffix(".met").exists)
        # The provider has executed these two when the worker dies.
        faults += [shop.inject(step, "cut", 0) for step in ("effect", "message")]
        shop.order("cut")
        for fault in faults:
            wait_for(fault.name, fault.with_suffix(".met").exists)
        worker.kill()
        for fault in faults:
            fault.unlink()

        migrate_beside(shop, worker)
        # Only what the old web process fails is sent again, so anything that it loses stays missing.
        failed = [path for path in PATHS if shop.send(old, path, "late") is None]
        assert HOOK not in failed
        assert not send_conflict(shop, old, "after")
        assert shop.send(old, HOOK, "before", id=f"{HOOK}/steady/0") is not None  # a duplicate
        earlier_requests = list(shop.responses)
        shop.start(NEW, "web", "worker")
        for path in failed:
            assert shop.send(NEW, path, "late") is not None
        shop.sent["late"] = 1
        assert send_conflict(shop, NEW, "after")
        for earlier in earlier_requests:
            shop.post(*earlier)
        release_conflicts(shop)
        assert send_conflict(shop, old, "after")  # it is a duplicate for both releases now
    shop.stop(old)
    check_outcome(shop, ["before", "after"])
    assert {kind for (kind,) in shop.query("SELECT kind FROM landed_incidents")} == {"conflict"}
    summary = f"{sum(shop.sent.values())} orders; 0.3.0 failed {failed} after the migration"
    request.node.user_properties.append(("summary", summary))


def freeze_outside_transactions(shop, worker) -> bool:
    """Stop a worker, unless it holds a lock. The migration would wait for that, and then fail."""
    worker.popen.send_signal(signal.SIGSTOP)
    if shop.is_postgres:
        busy = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND state <> 'idle'"
        if len(shop.query(busy)) == 1:
            return True
    else:
        conn = sqlite3.connect(shop.engine.url.database, timeout=0)
        with closing(conn), suppress(sqlite3.OperationalError):
            return bool(conn.execute("BEGIN IMMEDIATE"))
    worker.popen.send_signal(signal.SIGCONT)
    return False


def test_a_frozen_worker_that_wakes_up_after_the_migration_claims_nothing(old, shop):
    worker = shop.start(old, "worker")["worker"]
    wait_for("a heartbeat", lambda: shop.query("SELECT 1 FROM landed_workers"))
    wait_for("a frozen worker", lambda: freeze_outside_transactions(shop, worker))
    migrate_beside(shop, worker)
    shop.start(NEW, "web")
    shop.order("steady")
    assert send_conflict(shop, NEW, "other")
    release_conflicts(shop)

    earlier = worker.output()
    worker.popen.send_signal(signal.SIGCONT)
    wait_for("a failed claim", lambda: "column" in worker.output().removeprefix(earlier))
    shop.order("steady")
    assert shop.query("SELECT kind FROM landed_tasks WHERE claims > 0") == []
    shop.start(NEW, "worker")
    check_outcome(shop, ["other"])
    assert {step for step, *_, code in shop.read_records() if code == str(old)} <= {"projection"}
