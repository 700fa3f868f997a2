"""The deployment rehearsal (``make test-deployment``): a deploy, a failover and a restore under load.

The clients' acknowledgements and the providers' records decide whether work was lost or repeated.
"""

from __future__ import annotations

from collections.abc import Sequence

import psycopg
import pytest
from psycopg.errors import InsufficientPrivilege

from landed.cli.app import run
from tests.system.deployment.rehearsal import DJANGO, FASTAPI, FLASK, Rehearsal
from tests.system.deployment.servers import Postgres, wait_for

pytestmark = pytest.mark.timeout(900)


@pytest.mark.parametrize("stack", [FASTAPI, FLASK, DJANGO], ids=["fastapi", "flask", "django"])
def test_a_deploy_failover_and_restore_lose_no_acknowledged_work_and_repeat_no_effect(
    machine, stack, request
):
    shop = Rehearsal(machine, stack)
    shop.start()
    with psycopg.connect(shop.database.url("app")) as conn, pytest.raises(InsufficientPrivilege):
        conn.execute("CREATE TABLE landed.mine ()")
    deploy(shop)
    check_monitoring(shop)
    fail_over(shop)
    if stack is FLASK:
        restore_dump_and_resend(shop)
    else:
        restore_base_backup(shop)
    shop.repeat_requests()
    wait_for("the last requests", shop.clients.finish)
    shop.settle()
    shop.web.stop()
    shop.worker.stop()
    shop.acknowledge_lost_events()
    assert "every invariant holds" in shop.landed("doctor", "--history")
    summary = (
        f"{len(shop.clients.acknowledged())} acknowledged, {len(shop.may_be_lost)} after the backup; "
        f"retried {dict(shop.clients.failures)}; resolved {dict(shop.resolved)}"
    )
    request.node.user_properties.append(("summary", summary))


def test_a_restored_backup_repeats_no_effect_without_the_restore_command(machine):
    shop = Rehearsal(machine, FASTAPI)
    shop.start()
    restore_base_backup(shop, options=None)


def test_a_restored_backup_repeats_an_effect_if_an_operator_declares_that_nothing_was_lost(machine):
    shop = Rehearsal(machine, FASTAPI)
    shop.start()
    with pytest.raises(AssertionError, match=r"executed twice|receipts of other orders"):
        restore_base_backup(shop, options=["--nothing-lost"])

    def has_duplicate() -> bool:
        return max(shop.post.executions().values()) > 1

    wait_for("a repeated letter", has_duplicate)


def deploy(shop: Rehearsal) -> None:
    """Roll out a release with one more handler: first the worker, then the web processes."""
    shop.release.write_text("2")
    old, shop.worker = shop.worker, shop.start_worker()
    shop.surveyed_from = shop.clients.next_number()
    shop.wait_for_progress()  # two releases share the queue, and old processes receive the events
    old.stop()
    assert {order["release"] for order in shop.clients.orders.copy().values()} == {1}
    shop.reload_web()
    shop.wait_for_progress()
    assert 2 in {order["release"] for order in shop.clients.orders.copy().values()}
    shop.settle()
    assert not shop.resolved, "A graceful stop must not leave an unknown outcome."
    assert "500" not in shop.clients.failures


def check_monitoring(shop: Rehearsal) -> None:
    """Every process reports the totals of all processes, including those that have exited."""
    wait_for("readiness", lambda: shop.statuses("readyz") == {200})
    wait_for("one live worker", lambda: shop.metrics("landed_workers") == [1] * 4)
    replays, charges = shop.repeat_requests(), len(shop.bank.executions())

    def has_counts() -> bool:
        counted = shop.metrics("landed_attempts_total", function="charge", outcome="succeeded")
        assert max(counted) <= len(shop.bank.executions())
        replayed = shop.metrics("landed_idempotent_replays_total")
        return min(counted) >= charges and min(replayed) >= replays

    wait_for("the counters", has_counts)


def fail_over(shop: Rehearsal) -> None:
    """Kill the primary while effects are in flight, and promote its synchronous standby."""
    primary = shop.database
    standby = primary.copy("standby", "--write-recovery-conf").start()
    primary.query("ALTER SYSTEM SET synchronous_standby_names = '*'")
    primary.query("SELECT pg_reload_conf()")
    is_synchronous = "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'"
    wait_for("synchronous replication", lambda: primary.query(is_synchronous))
    shop.wait_for_progress()
    with shop.effects_in_flight():
        primary.kill()
    wait_for("readiness to fail", lambda: shop.statuses("readyz") == {503})
    assert shop.statuses("healthz") == {200}
    assert standby.query("SELECT pg_promote()") == [(True,)]
    shop.switch_to(standby)
    wait_for("readiness", lambda: shop.statuses("readyz") == {200})
    shop.wait_for_progress()
    shop.repeat_requests()
    shop.settle()


def lose_database(shop: Rehearsal, back_up):
    """Take a backup that holds unfinished work, finish that work, and then lose the database."""
    shop.resolved.clear()
    with shop.effects_in_flight():
        shop.bank.is_busy = shop.post.is_busy = True  # leaves effects that wait for a retry
        shop.wait_for_requests()
        shop.worker.popen.terminate()
        wait_for("the worker to be draining", lambda: 503 in shop.statuses("readyz"))
    assert shop.worker.popen.wait(60) == 0
    shop.wait_for_requests()  # leaves effects that were never attempted, and unhandled events
    kept = shop.clients.acknowledged()
    backup = back_up()
    shop.bank.is_busy = shop.post.is_busy = False
    shop.worker = shop.start_worker()
    shop.wait_for_progress()
    shop.settle()
    assert not shop.resolved, "SIGTERM must let the effects in flight finish."
    with shop.effects_in_flight():
        shop.worker.kill()
    shop.web.stop()
    shop.database.kill()
    return kept, backup


def restore_base_backup(shop: Rehearsal, *, options: Sequence[str] | None = ()) -> None:
    """Restore a physical backup, and run ``landed restore`` unless ``options`` is None. No process survives."""
    kept, backup = lose_database(shop, lambda: shop.database.copy("backup"))
    shop.switch_to(backup.start())
    if options is not None:
        shop.landed("restore", *options, "--reason", "rehearsal", "--yes")
    shop.may_be_lost = shop.clients.acknowledged() - kept
    shop.web, shop.worker = shop.start_web(), shop.start_worker()
    shop.wait_for_requests()  # these orders reuse the ids of lost ones
    shop.settle()
    assert shop.resolved["notify mark-succeeded"] > 0


def restore_dump_and_resend(shop: Rehearsal) -> None:
    """Restore a dump and start the worker too early. Clients then resend the lost requests."""
    source = shop.database
    kept, dump = lose_database(shop, lambda: source.tool("pg_dump", source.url()))
    restored = Postgres(shop.machine, "restored").create()
    restored.tool("psql", restored.url(), "-vON_ERROR_STOP=1", input=dump)
    shop.switch_to(restored)
    shop.worker = shop.start_worker()
    assert restored.query("SELECT kind FROM landed.landed_incidents WHERE state = 'open'") == [
        ("database_restored",)
    ]
    for _ in range(2):  # the second preview would meet the prepared statements of the first
        assert run(["restore", "--database", shop.pooler.url, "--reason", "preview"]) == 0
    shop.landed("restore", "--reason", "rehearsal", "--suspect-for", "10", "--yes")
    shop.web = shop.start_web()
    for ref in shop.clients.acknowledged() - kept:
        response = shop.clients.send(ref)
        if ref in shop.clients.orders:
            shop.clients.orders[ref] = response.json()  # a lost order gets a new id
    wait_for("the last requests", shop.clients.finish)
    shop.settle()
    assert shop.resolved["charge mark-succeeded"] > 0
