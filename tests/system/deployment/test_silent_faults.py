"""The deployment rehearsal with faults that do not announce themselves.

After each fault, the shop must finish all acknowledged work without a restart and without an operator.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable
from contextlib import ExitStack

import httpx
import psycopg
import pytest

from tests.support.faulty_proxy import FaultyProxy, Link
from tests.system.deployment import servers
from tests.system.deployment.rehearsal import DJANGO, FASTAPI, FLASK, Rehearsal, Stack
from tests.system.deployment.servers import Machine, wait_for

pytestmark = pytest.mark.timeout(900)

TIMEOUT_S = 3
"""All of Landed's deadlines follow from this one, which is 20 by default."""
LOCKED_TABLES = {
    "landed_idempotency_keys",
    "landed_receipts",
    "parcels",  # a handler, whose task is locked and finished by a stored function
    "landed_tasks",
    "landed_effects",
    "landed_attempts",
    "landed_stats",
}
"""Each is written by some transaction that loses its client before the commit."""


class FaultyShop(Rehearsal):
    """The shop, with a proxy in front of PgBouncer or PostgreSQL."""

    def __init__(self, machine: Machine, stack: Stack, route: str, timeout_s: int = TIMEOUT_S):
        super().__init__(machine, stack)
        direct = f"{machine.folder}/.s.PGSQL.{self.database.port}"
        target = self.pooler.port if route == "pgbouncer" else direct
        self.proxy = machine.stack.enter_context(FaultyProxy(target))
        driver = "asyncpg" if route == "asyncpg" else "psycopg"
        self.environment |= {
            "SHOP_DATABASE_URL": f"postgresql+{driver}://app@127.0.0.1:{self.proxy.port}/shop",
            "LANDED_DATABASE_TIMEOUT": str(timeout_s),
        }
        self.clients.http.timeout = httpx.Timeout(15)

    def drain(self) -> None:
        self.wait_for_progress()
        self.settle()
        assert not self.resolved, "The fault needed an operator."
        assert self.statuses("healthz") <= {200}

    def wait_for_failures(self) -> None:
        before = self.clients.failures.total()
        self.demand_requests()  # on a slow machine, a backlog may have stopped the clients
        wait_for("failed requests", lambda: self.clients.failures.total() > before + 3)
        wait_for("readiness to fail", lambda: self.statuses("readyz") == {503})
        assert self.statuses("healthz") <= {200}

    def interrupt_handler(self, interrupt: Callable[[Link], None]) -> None:
        """Call ``interrupt`` just before a handler commits."""
        is_done = threading.Event()

        def before_commit(link: Link) -> None:
            if "parcels" in link.written and not is_done.is_set():
                interrupt(link)
                is_done.set()

        self.proxy.before_commit = before_commit
        wait_for("a handler's commit", is_done.is_set)

    def end_sessions(self) -> None:
        self.database.query(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'"
        )


@pytest.mark.parametrize(
    ("stack", "route"),
    [(FASTAPI, "asyncpg"), (FLASK, "pgbouncer"), (DJANGO, "pgbouncer")],
    ids=["fastapi-asyncpg", "flask-pgbouncer", "django-pgbouncer"],
)
def test_the_application_finishes_its_work_after_each_silent_network_fault(
    machine, stack, route, request
):
    shop = FaultyShop(machine, stack, route)
    shop.start()
    for fault in (stall_proxy, lose_clients, fill_connections, reject_writes, lose_workers):
        fault(shop)
        shop.drain()
    wait_for("the last requests", shop.clients.finish)
    shop.settle()
    shop.worker.stop()
    assert "every invariant holds" in shop.landed("doctor", "--history")
    summary = (
        f"{len(shop.clients.acknowledged())} acknowledged; retried {dict(shop.clients.failures)}"
    )
    request.node.user_properties.append(("summary", summary))


def test_the_application_hangs_after_a_silent_network_fault_without_a_short_database_timeout(
    machine, monkeypatch
):
    shop = FaultyShop(machine, FASTAPI, "asyncpg", timeout_s=3600)
    shop.start()
    shop.proxy.silence()
    monkeypatch.setattr(servers, "WITHIN_S", 15 * TIMEOUT_S)
    with pytest.raises(AssertionError, match="Waited"):
        shop.drain()


def stall_proxy(shop: FaultyShop) -> None:
    """The proxy stops forwarding while effects are in flight. Later, only new connections work."""
    with shop.effects_in_flight():
        shop.proxy.is_stalled = True
        shop.proxy.silence()
    shop.wait_for_failures()
    shop.proxy.is_stalled = False


def lose_clients(shop: FaultyShop) -> None:
    """For each kind of lock, its holder vanishes from the server's view just before it commits."""
    left = set(LOCKED_TABLES)
    lock = threading.Lock()

    def before_commit(link: Link) -> None:
        with lock:
            if found := sorted(left & link.written):
                left.remove(found[0])
                link.is_silent = True

    shop.proxy.before_commit = before_commit
    wait_for("a lost holder of each lock", lambda: not left)


def fill_connections(shop: FaultyShop) -> None:
    """Another application takes every free connection."""
    with ExitStack() as stack:
        admin = stack.enter_context(psycopg.connect(shop.database.url(), autocommit=True))

        def is_full() -> bool:
            # A session that ends only after the loop below would leave a free connection.
            ended = admin.execute(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'"
            ).fetchall()
            try:
                while True:
                    stack.enter_context(psycopg.connect(shop.database.url("owner")))
            except psycopg.OperationalError:
                found = admin.execute("SELECT 1 FROM pg_stat_activity WHERE usename = 'app'")
                return not ended and found.fetchone() is None

        wait_for("a full server", is_full)
        shop.wait_for_failures()


def reject_writes(shop: FaultyShop) -> None:
    """The database is read-only for a while, as when its disk is full."""
    shop.database.query("ALTER ROLE app SET default_transaction_read_only = on")
    shop.end_sessions()
    shop.wait_for_failures()
    shop.database.query("ALTER ROLE app RESET default_transaction_read_only")
    if shop.proxy.target == shop.pooler.port:  # only the pooler can replace its own connections
        shop.end_sessions()


def lose_workers(shop: FaultyShop) -> None:
    """One worker freezes in a handler, and the machine of another loses power in a handler.

    They send no letters, because a letter in flight would really have an unknown outcome.
    """
    shop.worker.stop()
    sender = shop.start_worker("--queues effect:post")
    frozen = shop.start_worker("--queues handle")

    def freeze(link: Link) -> None:
        frozen.popen.send_signal(signal.SIGSTOP)
        link.is_silent = True

    shop.interrupt_handler(freeze)
    lost = shop.start_worker("--queues handle")

    def lose_power(link: Link) -> None:
        link.is_silent = True
        lost.kill()

    shop.interrupt_handler(lose_power)
    shop.worker = shop.start_worker()
    sender.stop()
    shop.drain()
    frozen.popen.send_signal(signal.SIGCONT)
