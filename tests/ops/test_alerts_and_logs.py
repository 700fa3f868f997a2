"""Undeliverable alerts, and logs without secrets."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from prometheus_client import CollectorRegistry
from sqlalchemy import create_engine, update
from sqlalchemy.orm import sessionmaker
from sqlalchemy.pool import NullPool

from landed import Landed
from landed._internal import event_lines as log_lines
from landed.inbox import receipts
from landed.inbox.classification import QuarantinedEvent, QuarantineReason
from landed.testing import FaultyApi
from tests.support import work_records
from tests.support.billing_fixtures import bank, bus
from tests.support.databases import APP_NAME, AppDb
from tests.support.internals import SystemClock, all_tasks, incidents, quarantine
from tests.support.internals import receipts as receipt_rows
from tests.support.internals import tasks as task_rows
from tests.support.work_records import invariants
from tests.system.end_to_end.billing import billing

pytestmark = pytest.mark.slow

__all__ = ["bank", "bus"]  # fixtures
DATABASES = ["postgres"]


# --- Alerts --------------------------------------------------------------------------------------


class Pager:
    """The destination of alerts. It is down until the test restores it."""

    def __init__(self) -> None:
        self.is_down = True
        self.got: list[dict[str, Any]] = []

    async def page(self, incident: dict[str, Any]) -> None:
        if self.is_down:
            raise ConnectionError("the pager is down")
        self.got.append(incident)


@pytest.mark.parametrize("events", [500, pytest.param(10_000, marks=pytest.mark.long)])
async def test_undeliverable_alerts_do_not_pile_up_or_block_incoming_events(
    app_db: AppDb, events: int
):
    pager = Pager()
    landed = Landed(APP_NAME, sessionmaker(create_engine(app_db.url, poolclass=NullPool)))
    landed.on_incident(pager.page)
    await landed.start()
    runtime = landed.runtime
    quarantined = QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "unknown.v1")
    for start in range(0, events, 250):
        group = [
            work_records.new_receipt(f"e{n}", disposition=quarantined)
            for n in range(start, start + 250)
        ]
        taken = app_db.transact(
            lambda conn, group=group: receipts.store_receipts(app_db.on(conn), group)
        )
        assert {one.disposition for one in taken} == {"quarantined"}
    app_db.age_alerts()
    worker = landed.worker(queues=["alert", "housekeeping"])
    await worker.run_until_idle(rounds_max=5)
    assert app_db.count(receipt_rows) == app_db.count(quarantine) == events
    assert app_db.count(incidents, incidents.c.state == "open") == events
    assert app_db.count(all_tasks, all_tasks.c.kind == "alert") == 1
    registry = CollectorRegistry()
    registry.register(landed.metrics_collector())

    def alert_age_s() -> float:
        name = "landed_undelivered_alert_oldest_seconds"
        return registry.get_sample_value(name, {"application": landed.name})

    assert alert_age_s() < 600

    app_db.age_alerts(3600)
    assert alert_age_s() >= 3600

    pager.is_down = False
    app_db.transact(lambda conn: conn.execute(update(task_rows).values(ready_at=1)))
    fixed = landed.worker(queues=["alert", "housekeeping"])
    await fixed.run_until_idle(rounds_max=50)
    assert [incident["count"] for incident in pager.got] == [events]
    assert alert_age_s() == 0
    invariants(runtime)
    await landed.close()


# --- Logs ----------------------------------------------------------------------------------------


async def test_logs_contain_no_payloads_and_show_keys_or_event_ids_only_in_function_errors(
    app_db: AppDb, bank: FaultyApi, bus: Path, capsys, caplog
):
    """Covers a lost response, a rejection, an unknown outcome, a conflict, a failing handler and an alert."""
    secret = "4111111111111111"
    facts: list[str] = []
    printed = log_lines.log_to(log_lines.LogFormat.JSON, SystemClock(), is_verbose=True)

    def on_event(name: str, fields: Any) -> None:
        facts.append(f"{name} {dict(fields)}")
        printed(name, fields)

    for fault, n in (("lose", 0), ("status", 500), ("drop", 0), ("execute-and-status", 503)):
        bank.next(fault, n=n)
    async with billing(app_db, bank, bus, on_event=on_event) as service:
        for number in range(4):
            event = f"{secret}-e{number}"
            response = await service.invoice(event, id=f"{secret}-i{number}", subject=secret)
            assert response.status_code == 200
        await service.invoice(f"{secret}-e0", id=f"{secret}-i9", cents=1)  # a conflict
        # The same effect key with a different payload.
        await service.invoice(f"{secret}-e9", id=f"{secret}-i0", cents=1)
        rejected = await service.client.post("/shop", content=secret.encode())
        assert rejected.status_code in (400, 401)
        await service.recover()
        assert bank.effects == 4
        assert app_db.count(incidents) >= 2
    out, err = capsys.readouterr()
    assert len(facts) > 20
    reported = [line for line in [*facts, *out.splitlines(), *err.splitlines()] if secret in line]
    assert reported == []
    # The error of an application's function is logged with the effect's key or the event's id.
    failure = re.compile(
        rf"collect {secret}-i\d: ReadError|shop\.bill/\S+ failed for {secret}-e9: "
    )
    assert [line for line in caplog.messages if secret in line and not failure.match(line)] == []
