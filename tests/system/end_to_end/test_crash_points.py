"""Crashes that need several processes or a pooler; see README.md."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from sqlalchemy import create_engine, event, select, update

from landed.testing import FaultyApi
from tests.support.billing_fixtures import SQLITE_FIRST, bank, bus
from tests.support.databases import AppDb, on_postgres, on_sqlite
from tests.support.internals import attempts, effects
from tests.support.pooler import pooled
from tests.system.end_to_end.billing import billing
from tests.system.end_to_end.billing_checks import is_done_once, resolve_by_lookup
from tests.system.end_to_end.billing_process import asleep, killed

pytestmark = pytest.mark.slow

__all__ = ["bank", "bus"]  # fixtures


ROOT = Path(__file__).parents[3]


def _pass_time(db: AppDb) -> None:
    """Expire every send deadline."""
    db.transact(lambda conn: conn.execute(update(effects).values(send_deadline=1)))


@SQLITE_FIRST
async def test_messages_published_around_a_worker_kill_are_all_delivered_with_their_original_ids(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    killed("after_message_send", app_db, bank, bus, invoices=3, passes=1)
    async with billing(app_db, bank, bus) as service:
        before = service.published()
        assert len(before) == 2
        await service.recover()
        after = service.published()
        assert after[:2] == before
        assert set(before) < set(after)
        assert len(set(after)) == 3
        assert bank.effects == 3
        service.check()


@SQLITE_FIRST
async def test_an_effect_lookup_is_repeated_if_the_worker_is_killed_before_storing_its_result(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    bank.next("lose")
    killed("before_lookup_commit", app_db, bank, bus)
    async with billing(app_db, bank, bus) as service:
        assert (await service.charge()).state == "unknown"
        await service.recover()
        await is_done_once(service)
        assert len(bank.requests) == 1


@SQLITE_FIRST
async def test_an_interrupted_charge_completes_once_even_if_the_recovering_worker_is_killed(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    killed("after_request", app_db, bank, bus)
    app_db.transact(lambda conn: conn.execute(update(effects).values(send_deadline=1)))
    killed("after_recovery_commit", app_db, bank, bus)
    async with billing(app_db, bank, bus) as service:
        assert (await service.charge()).state == "unknown"
        await service.recover()
        await is_done_once(service)


@SQLITE_FIRST
async def test_a_tombstone_request_is_retried_when_its_response_is_lost(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    bank.next("drop")
    killed(
        "before_request", app_db, bank, bus, passes=1
    )  # dropped first; it dies before the resend
    async with billing(app_db, bank, bus) as service:
        key = str(service.stored().idempotency_key)
        _pass_time(app_db)
        await service.work("recovery")
        with service.sessions.begin() as db:
            assert service.collect.cancel(db, "481", run_done=False) is False, (
                "it may have been executed"
            )
    killed("after_tombstone_request", app_db, bank, bus)
    assert bank._tombstone(key).state == "tombstoned", (
        "the tombstone was written, and its response lost"
    )
    async with billing(app_db, bank, bus) as service:
        assert (await service.charge()).state == "unknown"
        await service.recover()
        assert (await service.charge()).state == "cancelled"
        assert bank.effects == 0
        assert bank._tombstone(key).state == "tombstoned"
        service.check()


@SQLITE_FIRST
async def test_a_frozen_worker_that_resumes_after_a_takeover_does_not_charge_twice(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    with asleep("before_request", app_db, bank, bus):
        async with billing(app_db, bank, bus) as service:
            assert (await service.charge()).state == "sending"
            await service.recover()
            await is_done_once(service)
            assert len(bank.requests) == 1
    async with billing(app_db, bank, bus) as service:
        await service.recover()
        await is_done_once(service)
        assert len({seen.key for seen in bank.requests}) == 1
        assert len(bank.requests) == 2, "the sleeper sent as well, under the same key"
        query = select(attempts).order_by(attempts.c.attempt_no)
        database = service.landed.runtime.database
        first, second = await database.read(lambda db: db.conn.execute(query).all())
        assert (first.outcome, second.outcome) == ("abandoned", "success")
        assert first.late_outcome == "success", "its late outcome is recorded"


@SQLITE_FIRST
async def test_the_api_fence_rejects_the_outdated_request_of_a_frozen_worker_that_resumes(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    with asleep("before_request", app_db, bank, bus, terms=1):
        async with billing(app_db, bank, bus) as service:
            await service.change_terms("terms 2", version=2)
            await service.work()
            assert (await service.terms_effect(2)).state == "confirmed"
            assert bank.effects == 1
    async with billing(app_db, bank, bus) as service:
        await service.recover()
        assert [seen.fence for seen in bank.requests] == ["bank/id%2F481/2", "bank/id%2F481/1"]
        assert (await service.terms_effect(1)).state == "fenced"
        standing = bank.newest("id/481")
        assert standing is not None
        assert (standing[0], bank.effects) == (2, 1)
        service.check()


@on_sqlite
async def test_a_webhook_gets_503_and_leaves_no_partial_rows_when_the_disk_is_full(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    async with billing(app_db, bank, bus) as service:
        engine = service.landed.runtime.engine
        pages = 0

        def bound(conn: object) -> None:
            conn.exec_driver_sql(f"PRAGMA max_page_count = {pages or 2**31}")

        event.listen(engine, "begin", bound)
        await service.invoice("e0", id="480")
        with engine.connect() as conn:
            pages = conn.exec_driver_sql("PRAGMA page_count").scalar_one()
        assert (await service.invoice(id="4" * 50_000)).status_code == 503
        assert service.receipts() == 1
        service.check()
        pages = 0
        assert (await service.invoice()).status_code == 200
        await service.work()
        assert bank.effects == 2
        service.check()


def test_every_crash_point_is_documented_with_a_test_that_exists():
    table = Path(__file__).with_name("README.md").read_text()
    rows = re.findall(r"^\| `(\w+)` \|.*\| (.+?) \|$", table, re.MULTILINE)
    emitted = {
        point
        for path in (ROOT / "src").rglob("*.py")
        for point in re.findall(r'crash_point(?:\(|", \{"point": )"(\w+)"', path.read_text())
    }
    assert "after_handler_commit" in emitted
    assert emitted - {point for point, _ in rows} == set()
    named = {name for _, tests in rows for name in re.findall(r"`(test_\w+)`", tests)}
    defined = {
        name
        for path in (ROOT / "tests").rglob("test_*.py")
        for name in re.findall(r"^ *(?:async )?def (test_\w+)", path.read_text(), re.MULTILINE)
    }
    assert named - defined == set()
    for point, tests in rows:
        assert "`test_" in tests, point


# --- Behind a proxy that pools transactions


@pytest.fixture
def behind(app_db: AppDb) -> Iterator[AppDb]:
    """The database, reached through the proxy; named statements are off, as such a proxy needs."""
    with pooled(app_db.url) as proxy:
        engine = create_engine(proxy.url, connect_args={"prepare_threshold": None})
        yield replace(app_db, given=engine)
        engine.dispose()
        assert proxy.hops >= 3, "connections got other servers in between"


@on_postgres
async def test_a_charge_whose_response_was_lost_is_resolved_by_a_lookup_behind_a_connection_pooler(
    behind, bank: FaultyApi, bus: Path
):
    await resolve_by_lookup(behind, bank, bus, "lose")
