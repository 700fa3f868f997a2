"""Operations: undeliverable alerts, logs without secrets, shutdown and stopped queues."""

from __future__ import annotations

import importlib
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
from prometheus_client import CollectorRegistry
from sqlalchemy import create_engine, func, select, update
from sqlalchemy.orm import Session, sessionmaker
from sqlalchemy.pool import NullPool

from landed import Landed
from landed._internal import event_lines as log_lines
from landed._internal.clock import SystemClock
from landed.cli import app as door_of_cli
from landed.db.tables import attempts, effects, incidents, quarantine
from landed.db.tables import receipts as receipt_rows
from landed.db.tables import tasks as task_rows
from landed.effects.models import EffectState
from landed.inbox import receipts
from landed.inbox.classification import QuarantinedEvent, QuarantineReason
from landed.testing import FaultyApi
from landed.worker.tasks import all_tasks
from tests.both_databases import worker_lives
from tests.both_databases.conftest import APP_NAME, DIGEST_KEY, AppDb
from tests.both_databases.stories.billing import billing
from tests.both_databases.stories.test_essential import bank, bus
from tests.both_databases.worker_lives import invariants
from tests.support import forked
from tests.support.lines import next_line

__all__ = ["bank", "bus"]  # fixtures

pytestmark = [pytest.mark.real_loop, pytest.mark.usefixtures("digest_key")]


def count(db: AppDb, table: Any, *conditions: Any) -> int:
    with db.engine.connect() as conn:
        return conn.execute(select(func.count()).select_from(table).where(*conditions)).scalar_one()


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
    aside = QuarantinedEvent(QuarantineReason.UNSUPPORTED_TYPE, "unknown.v1")
    for start in range(0, events, 250):
        group = [
            worker_lives.arrival(f"e{n}", disposition=aside) for n in range(start, start + 250)
        ]
        taken = app_db.transact(
            lambda conn, group=group: receipts.store_receipts(app_db.on(conn), group)
        )
        assert {one.disposition for one in taken} == {"quarantined"}
    worker = landed.worker(queues=["alert", "housekeeping"])
    await worker.run_until_idle(rounds_max=5)
    raised = [count for count in (1, 10, 100, 1000, 10_000) if count <= events]
    assert count(app_db, receipt_rows) == count(app_db, quarantine) == events
    assert count(app_db, incidents, incidents.c.state == "open") == events
    assert count(app_db, all_tasks, all_tasks.c.kind == "alert") == len(raised)
    registry = CollectorRegistry()
    registry.register(landed.metrics_collector())

    def alert_age_s() -> float:
        name = "landed_undelivered_alert_oldest_seconds"
        return registry.get_sample_value(name, {"application": landed.name})

    assert alert_age_s() < 600

    an_hour_us = 3_600_000_000
    app_db.transact(
        lambda conn: conn.execute(
            update(task_rows).values(created_at=task_rows.c.created_at - an_hour_us)
        )
    )
    assert alert_age_s() >= 3600

    pager.is_down = False
    app_db.transact(lambda conn: conn.execute(update(task_rows).values(ready_at=1)))
    fixed = landed.worker(queues=["alert", "housekeeping"])
    await fixed.run_until_idle(rounds_max=50)
    assert [incident["count"] for incident in pager.got] == [events] * len(raised)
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
        await service.invoice(
            f"{secret}-e9", id=f"{secret}-i0", cents=1
        )  # another payload, one key
        rejected = await service.client.post("/shop", content=secret.encode())
        assert rejected.status_code in (400, 401)
        await service.recover()
        assert bank.effects == 4
        assert count(app_db, incidents) >= 2
    out, err = capsys.readouterr()
    assert len(facts) > 20
    reported = [line for line in [*facts, *out.splitlines(), *err.splitlines()] if secret in line]
    assert reported == []
    # The error of an application's function is logged with the effect's key or the event's id.
    failure = re.compile(
        rf"collect {secret}-i\d: ReadError|shop\.bill/\S+ failed for {secret}-e9: "
    )
    assert [line for line in caplog.messages if secret in line and not failure.match(line)] == []


# --- A stop --------------------------------------------------------------------------------------

APP = """
import os
from dataclasses import replace
from sqlalchemy import create_engine
from landed import Landed
from landed.fastapi import Capabilities
from landed.effects import Contract
from landed.idempotency.contract import describe
from landed import Api

engine = create_engine(os.environ["TEST_DATABASE"])
landed = Landed("tests", engine)
promises = describe(Capabilities(key_retention_s=86_400.0, success=(200,)))
contract = replace(Contract.from_document(promises, source="test"), concurrency=20, lookup=None, tombstone=None)


@landed.effect(Api("acme", os.environ["TEST_BANK"], contract=contract), key="{key}")
async def collect(api, key: str):
    return await api.post("/effects", json={"key": key})
"""


@contextmanager
def killed_in_the_end(process: subprocess.Popen[str]) -> Iterator[None]:
    try:
        yield
    finally:
        process.kill()


def wait_until(condition: Any, *, within_s: float = 60.0) -> None:
    end = time.monotonic() + within_s
    while not condition():
        assert time.monotonic() < end, "it did not come about in time"
        time.sleep(0.02)


def test_effects_in_flight_when_a_worker_stops_are_reconciled_and_execute_once(
    app_db: AppDb, bank: FaultyApi, tmp_path: Path, monkeypatch, capsys
):
    name = f"stopped_{app_db.dialect}"
    (tmp_path / f"{name}.py").write_text(APP)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TEST_DATABASE", app_db.url)
    monkeypatch.setenv("TEST_BANK", bank.url)
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    monkeypatch.syspath_prepend(tmp_path)
    command = ["worker", f"{name}:landed", "--log-format", "none"]
    app = importlib.import_module(name)
    with Session(app.engine) as db, db.begin():
        for n in range(20):
            app.collect.later(db, f"k{n}")
    app.engine.dispose()
    ids = app_db.transact(lambda conn: list(conn.scalars(select(effects.c.effect_id))))
    bank.next("hang", times=20)
    with (
        forked.Popen(
            [sys.executable, "-m", "landed", *command, "--grace", "0.5"],
            stdout=subprocess.PIPE,
            text=True,
        ) as worker,
        killed_in_the_end(worker),
    ):
        assert worker.stdout is not None
        assert next_line(worker).startswith("landed worker: working")
        wait_until(lambda: len(bank.requests) == 20)
        worker.send_signal(signal.SIGTERM)
        assert worker.wait(60) == 0
    assert states(app_db, ids) == {EffectState.SENDING.value}, "none is rewritten to be sent again"
    assert count(app_db, attempts, attempts.c.outcome.is_not(None)) == 0
    bank.release()
    wait_until(lambda: bank.effects == 20)
    overdue = update(effects).values(send_deadline=1)
    app_db.transact(lambda conn: conn.execute(overdue))
    for queues in ("rescue", "effect,reconcile", "effect,reconcile"):
        app_db.transact(
            lambda conn: conn.execute(update(task_rows).values(ready_at=1, lease_until=1))
        )
        assert door_of_cli.run([*command, "--once", "--queues", queues]) == 0
    capsys.readouterr()
    app.engine.dispose()
    del sys.modules[name]
    assert states(app_db, ids) == {EffectState.CONFIRMED.value}
    assert (bank.effects, set(bank.executions.values())) == (20, {1})
    assert count(app_db, attempts, attempts.c.outcome == "abandoned") == 20


def states(db: AppDb, ids: list[UUID]) -> set[str]:
    with db.engine.connect() as conn:
        query = select(effects.c.state).where(effects.c.effect_id.in_(ids))
        return set(conn.execute(query).scalars())
