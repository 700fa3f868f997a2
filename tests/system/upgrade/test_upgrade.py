"""The upgrade rehearsal (``make test-upgrade``): the previous release's wheel and the working tree."""

import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import pairwise, product

import pytest

from tests.system.deployment.servers import wait_for
from tests.system.upgrade.deployment import NEW

pytestmark = pytest.mark.timeout(900)

WORKERS = "SELECT code FROM journal WHERE step NOT IN ('run', 'once') ORDER BY id"
ORDERED = ("run", "once", "handler", "effect", "message", "done", "projection")
FOLLOW_UPS = ("after-handler", "after-done", "after-job")
BLOCKED = {"ann": ("handler", "effect", "message"), "bob": ("done",), "eve": FOLLOW_UPS}
"""The steps that fail during a roll. A step that follows another one needs its own customer."""
WALLETS = ("red", "blue")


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


def find_codes(shop, step, customer):
    """Return the code that ran a step, for each of a customer's orders."""
    return [row[3] for row in sorted(r for r in shop.read_records() if r[:2] == (step, customer))]


def wait_for_step(shop, step, customer, count=1):
    """Wait for a step. After a slow roll, the default backoff can delay its retry by minutes."""
    wait_for(f"{step} of {customer}", lambda: len(find_codes(shop, step, customer)) >= count, 540)


def wait_for_incidents(shop, *kinds):
    query = "SELECT kind FROM landed_incidents WHERE state <> 'closed' ORDER BY kind"
    wait_for(f"exactly {kinds}", lambda: tuple(row.kind for row in shop.query(query)) == kinds)


def write_from_both(shop, name):
    """Let both releases race for the same aggregates."""
    first, second = shop.urls
    amounts = range(1, 46)
    with ThreadPoolExecutor(8) as pool:
        for start in amounts[::3]:
            # The faster release may win every shared command, so each also gets one of its own.
            commands = (start, first), (start + 1, second), (start + 2, first), (start + 2, second)
            requests = [(f"wallets/{w}", name, *command) for w in WALLETS for command in commands]
            for sending in [pool.submit(shop.post, *request) for request in requests]:
                sending.result()
    for release, wallet in product(shop.urls, WALLETS):
        moves = shop.read_moves(release, wallet)
        check_wallet(shop, wallet, moves)
        writers = [code for *_, code in moves[-len(amounts) :]]
        assert set(writers) == set(map(str, shop.urls))
        assert sum(a != b for a, b in pairwise(writers)) >= 2, "the writes did not interleave"


def check_wallet(shop, wallet, moves):
    """Require the one serial history that explains the client's requests and responses."""
    balances = sorted(
        (int(body), f"{path}/{name}/{cents}", cents)
        for (path, name, cents), body in shop.responses.copy().items()
        if path == f"wallets/{wallet}"
    )
    expected, total = [], 0
    for balance, request, cents in balances:
        expected.append([request, cents, total])
        total += cents
        assert balance == total, request
    assert [move[:3] for move in moves] == expected


def roll(shop, leaving, arriving, name):
    """Replace a release while ordered work waits, and require that the other release finishes it."""
    customers = {f"{customer}-{name}": steps for customer, steps in BLOCKED.items()}
    faults = {(step, c): shop.inject(step, c) for c, steps in customers.items() for step in steps}
    for customer in [*customers] * 3:
        shop.order(customer)
    for fault in faults.values():
        wait_for(fault.name, fault.with_suffix(".met").exists)
    earlier_requests = list(shop.responses)

    shop.start(arriving, "web", "worker")
    start = len(shop.query(WORKERS))
    for customer in [*customers] * 2:
        shop.order(customer)
    wait_for("both workers", lambda: len(set(shop.query(WORKERS)[start:])) == 2)
    write_from_both(shop, name)
    shop.stop(leaving)

    for fault in faults.values():
        fault.unlink()
    for request in earlier_requests:
        shop.post(*request)
    for step, customer in faults:
        wait_for_step(shop, step, customer, 5)
        code = None if step == "message" else str(arriving)  # an outbox has no custom header
        waiting = 5 if step in ORDERED else 1
        assert find_codes(shop, step, customer)[:waiting] == [code] * waiting, (step, customer)
    shop.check_logs()


def check_outcome(shop, others=()):
    """Require each step of each order once and in order, each of ``others`` once, and nothing else."""
    expected = {key: [0] for key in others}
    for customer, count in shop.sent.items():
        expected |= {(step, customer): [*range(count)] for step in (*ORDERED, "job", *FOLLOW_UPS)}
    wait_for("all work", lambda: len(shop.read_records()) >= sum(map(len, expected.values())))
    wait_for("an empty queue", lambda: not shop.query("SELECT 1 FROM landed_tasks"))
    assert shop.read_dashboard(NEW, "incidents")["incidents"] == []
    for wallet in WALLETS:
        check_wallet(shop, wallet, shop.read_moves(NEW, wallet))
    shop.run(NEW, "doctor --history")
    shop.stop(NEW)
    actual = defaultdict(list)
    for step, customer, number, _ in shop.read_records():
        actual[step, customer].append(number)
    assert {k: v if k[0] in ORDERED else sorted(v) for k, v in actual.items()} == expected
    shop.check_logs()


def test_rolling_forward_back_and_forward_runs_everything_once_and_in_order(old, shop, request):
    shop.start(old, "web", "worker")
    with traffic(shop):
        roll(shop, old, NEW, "forward")
        roll(shop, NEW, old, "back")
        roll(shop, old, NEW, "again")
    check_outcome(shop)
    assert shop.query("SELECT kind FROM landed_incidents") == []  # not even a closed one
    summary = f"{sum(shop.sent.values())} orders, {len(shop.read_records())} records"
    request.node.user_properties.append(("summary", summary))


def test_the_old_release_continues_on_a_database_that_the_new_release_created(old, shop):
    shop.start(NEW, "web")
    shop.post("later/export", "cancelled")
    shop.run(NEW, "cancel function export --yes --reason=rehearsal")
    shop.run(NEW, "pause projection stamps --reason=rehearsal")
    faults = [shop.inject("hang", "hung"), shop.inject("reserve", "held", 400)]
    shop.order("ann")
    shop.post("later/export", "hung")
    shop.post("later/notify", "hung")
    shop.post("later/reserve", "held")
    shop.start(NEW, "worker")
    wait_for_incidents(shop, "rejected", "task_held_back", "task_overdue")
    outage = shop.inject("reserve", "refused", 502)
    shop.post("later/reserve", "refused")
    wait_for("an unknown outcome", outage.with_suffix(".met").exists)
    shop.stop(NEW)

    shop.start(old, "web")
    listed = shop.run(old, "incidents list", status=1)
    incidents = {i["function"]: i for i in shop.read_dashboard(old, "incidents")["incidents"]}
    for function in ("export", "notify", "reserve"):
        assert incidents[function]["id"] in listed
        shop.read_dashboard(old, f"incidents/{incidents[function]['id']}/items")
    for page in ("activity", "workers", "find?q=customer/cancelled", "find?q=customer/held"):
        shop.read_dashboard(old, page)
    assert "notify" in shop.run(old, "explain customer/hung")
    assert "every invariant holds" in shop.run(old, "doctor", status=1)

    for fault in faults:
        fault.unlink()
    shop.inject("reserve", "refused", 422)
    shop.start(old, "worker")
    wait_for_incidents(shop, "rejected")
    wait_for_step(shop, "reserved-False", "refused")
    shop.order("ann")
    wait_for_step(shop, "after-done", "ann", 2)

    shop.start(NEW, "web", "worker")
    write_from_both(shop, "new")
    shop.stop(old)
    assert find_codes(shop, "projection", "ann") == []
    shop.order("ann")
    shop.run(NEW, "resume projection stamps --reason=rehearsal")  # fails if the pause was lost
    shop.run(NEW, "incidents resolve customer/held retry")
    reservations = ("reserve", "held"), ("reserved-True", "held"), ("reserved-False", "refused")
    check_outcome(shop, [("export", "hung"), ("notify", "hung"), *reservations])
