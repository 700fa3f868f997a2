"""The essential tests of reliable event handling, each covering the path from the shop's webhook to the bank.

Nothing is replaced but the bank, which counts what it did in a database of its own.
"""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest
from sqlalchemy import select

from landed.testing import FaultyApi
from tests.support.billing_fixtures import SQLITE_FIRST, bank, bus
from tests.support.databases import AppDb
from tests.support.expiry import aged
from tests.support.internals import SystemClock, receipts
from tests.system.end_to_end.billing import MAX_EVENT_AGE, billing, bills
from tests.system.end_to_end.billing_checks import is_done_once, resolve_by_lookup
from tests.system.end_to_end.billing_process import killed

__all__ = ["bank", "bus"]  # fixtures


async def test_concurrent_and_later_duplicates_of_a_webhook_cause_one_receipt_and_one_charge(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    async with billing(app_db, bank, bus) as service:
        responses = await asyncio.gather(*[service.invoice() for _ in range(20)])
        assert {response.status_code for response in responses} == {200}
        dispositions = [response.headers["landed-disposition"] for response in responses]
        assert sorted(dispositions) == ["accepted"] + ["duplicate"] * 19
        await service.work()
    async with billing(app_db, bank, bus) as service:
        again = await service.invoice()
        assert again.headers["landed-disposition"] == "duplicate"
        assert again.headers["landed-receipt"] == responses[0].headers["landed-receipt"]
        await service.work()
        await is_done_once(service)
        assert len(bank.requests) == 1


CRASHES = {
    "after the bank acted": "after_request",  # first, so that `make test` runs it
    "before the receipt commits": "before_receipt_commit",
    "after the receipt committed": "after_receipt_commit",
    "after the acknowledgement": "after_acknowledgement",
    "after the publication": "after_message_send",
}


@pytest.mark.parametrize("when", CRASHES)
async def test_a_webhook_causes_exactly_one_charge_after_a_crash_at_each_main_processing_step(
    app_db: AppDb, bank: FaultyApi, bus: Path, when: str
):
    await crash_and_recover(CRASHES[when], app_db, bank, bus)


@pytest.mark.slow
@SQLITE_FIRST
@pytest.mark.parametrize(
    "point",
    [
        "before_handler_commit",
        "after_handler_commit",
        "before_message_send",
        "after_effect_claim",
        "before_attempt_commit",
        "after_attempt_commit",
        "before_request",
        "during_request",
        "before_outcome_commit",
        "after_outcome_commit",
    ],
)
async def test_a_webhook_causes_exactly_one_charge_after_a_crash_at_each_secondary_crash_point(
    app_db: AppDb, bank: FaultyApi, bus: Path, point: str
):
    await crash_and_recover(point, app_db, bank, bus)


async def crash_and_recover(point: str, db: AppDb, bank: FaultyApi, bus: Path) -> None:
    is_acknowledged = killed(point, db, bank, bus)
    executed, sent = bank.effects, len(bank.requests)
    assert (executed, sent) == (
        (1, 1)
        if point in ("after_request", "before_outcome_commit", "after_outcome_commit")
        else (0, 0)
    )
    async with billing(db, bank, bus) as service:
        assert service.receipts() == (0 if point == "before_receipt_commit" else 1)
        if not is_acknowledged:
            response = await service.invoice()  # the sender retries an unacknowledged delivery
            assert response.status_code == 200
        await service.recover()
        await is_done_once(service)


async def test_the_apis_fence_rejects_the_effect_of_an_older_event_that_arrives_after_a_newer_one(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    async with billing(app_db, bank, bus) as service:
        await service.change_terms("e2", version=2)
        await service.work()
        await service.change_terms("e1", version=1)
        await service.work()
        newer, older = await service.terms_effect(2), await service.terms_effect(1)
        assert (newer.state, older.state) == ("confirmed", "fenced")
        assert bank.executions == {str(service.stored("481/2").idempotency_key): 1}
        assert [seen.fence for seen in bank.requests] == ["bank/id%2F481/2", "bank/id%2F481/1"]
        standing = bank.newest("id/481")
        assert standing is not None
        assert standing[0] == 2
        service.check()


async def test_enqueuing_an_effect_key_with_a_changed_payload_rolls_back_and_opens_an_incident(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    async with billing(app_db, bank, bus) as service:
        await service.invoice("e1", cents=1200)
        await service.work()
        before = await service.charge(), service.stored()
        await service.invoice("e2", cents=9900)
        await service.work()
        assert (await service.charge(), service.stored()) == before
        assert bank.effects == 1
        assert service.count(bills) == 1, "the second handling was rolled back whole"
        assert len(service.published()) == 1
        assert service.incidents() == 1
        service.check()


@pytest.mark.parametrize("fault", ["lose", "cut", "execute-and-status"])
async def test_a_charge_with_an_unknown_outcome_is_resolved_by_a_lookup_and_not_resent(
    app_db: AppDb, bank: FaultyApi, bus: Path, fault: str
):
    await resolve_by_lookup(app_db, bank, bus, fault)


async def test_a_charge_whose_request_was_dropped_is_resent_with_the_same_idempotency_key(
    app_db: AppDb, bank: FaultyApi, bus: Path
):
    bank.next("drop")
    async with billing(app_db, bank, bus) as service:
        await service.invoice()
        await service.work()
        await is_done_once(service)
        assert len(bank.requests) == 2
        assert bank.requests[0] == bank.requests[1], "the same key and the same bytes"


@pytest.mark.slow
async def test_a_redelivered_webhook_is_a_duplicate_within_max_event_age_and_gets_400_beyond_it(
    app_db: AppDb, bank: FaultyApi, bus: Path, monkeypatch: pytest.MonkeyPatch
):
    day, wall_ms = timedelta(days=1), SystemClock.wall_ms
    now = datetime.fromtimestamp(SystemClock().wall_ms() / 1000, UTC)
    old = (now - MAX_EVENT_AGE + day).isoformat()
    async with billing(app_db, bank, bus) as service:
        await service.invoice("e1", time=old)
        await service.work()
        replayed = await service.invoice("e1", time=old)
        assert replayed.headers["landed-disposition"] == "duplicate"
        await service.work()
        two_days_ms = 2 * day // timedelta(milliseconds=1)
        monkeypatch.setattr(SystemClock, "wall_ms", lambda self: wall_ms(self) + two_days_ms)
        for event in ("e1", "e0"):
            rejected = await service.invoice(event, time=old)
            assert rejected.status_code == 400
            assert rejected.json()["type"] == "urn:landed:problem:event_too_old"
        await service.work()
        await is_done_once(service)
        receiver = httpx.ASGITransport(await service.landed.intake.app())
        async with httpx.AsyncClient(transport=receiver) as client:  # as `landed receive` serves it
            published = (await client.get("http://billing/.well-known/landed?source=shop")).json()
        assert published["replay_floor_us"] > datetime.fromisoformat(old).timestamp() * 1e6


@pytest.mark.slow
async def test_an_event_redelivered_after_max_event_age_is_rejected_and_not_charged(
    app_db: AppDb, bank: FaultyApi, bus: Path, monkeypatch: pytest.MonkeyPatch
):
    day, wall_ms = timedelta(days=1), SystemClock.wall_ms
    old = (
        datetime.fromtimestamp(SystemClock().wall_ms() / 1000, UTC) - MAX_EVENT_AGE + day
    ).isoformat()
    async with billing(app_db, bank, bus) as service:
        await service.invoice("e1", time=old)
        await service.work()
        await service.work()
        for days, stored_ids in ((13, ["e1"]), (2, [])):
            aged(app_db, days=days)  # the database's clock cannot be set
            await service.work()
            with service.sessions() as db:
                assert db.scalars(select(receipts.c.event_id)).all() == stored_ids
        two_days_ms = 2 * day // timedelta(milliseconds=1)
        monkeypatch.setattr(SystemClock, "wall_ms", lambda self: wall_ms(self) + two_days_ms)
        rejected = await service.invoice("e1", time=old)
        assert (rejected.status_code, rejected.json()["code"]) == (400, "event_too_old")
        await service.work()
        assert (bank.effects, service.count(bills)) == (1, 1)
        service.check()
