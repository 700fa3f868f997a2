"""A SQLite database on a host whose clock was set back while the application was stopped."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from landed._internal.clock import MonotonicMs, SystemClock, WallMs
from landed.db import migrations as stored_time
from landed.db.database import Database
from landed.inbox import receipts
from landed.inbox.events import RejectedDelivery
from landed.inbox.receiver import Acknowledged, Receiver
from landed.ops.worker import create_worker
from landed.providers import StandardWebhooks
from landed.worker.tasks import HANDLE_QUEUE
from tests.both_databases import worker_lives
from tests.both_databases.delivering import TYPE, application, prepare, whsec
from tests.both_databases.worker_lives import arrival
from tests.support.transactions import transact

HOUR_MS = 3_600_000


@dataclass
class Host:
    """The host of one life: its wall clock is off by so much, and stands still unless it passes."""

    off_ms: int = 0
    passed_ms: float = 0.0
    start_ms: int = field(default_factory=lambda: int(SystemClock().wall_ms()))

    def wall_ms(self) -> WallMs:
        return WallMs(int(self.start_ms + self.off_ms + self.passed_ms))

    def monotonic_ms(self) -> MonotonicMs:
        return MonotonicMs(self.passed_ms)


@contextmanager
def life(folder: Path, host: Host, reported: list[Any] | None = None) -> Iterator[Any]:
    """Start the application on a host, and yield its runtime."""
    landed = application(SimpleNamespace(url=f"sqlite:///{folder / 'app.db'}"))
    runtime = landed.runtime
    runtime.clock = host
    runtime.on_event = lambda name, fields: (
        None if reported is None else reported.append((name, fields))
    )
    prepare(landed)
    try:
        yield runtime
    finally:
        runtime.close()


def receive(runtime: Any) -> None:
    given = arrival("e1", b'{"id":"i1","cents":1}', handlers=(f"shop.bill/{TYPE}",))
    transact(
        runtime.engine, lambda conn: receipts.store_receipts(runtime.app_context.on(conn), [given])
    )


def claim(runtime: Any, owner: str) -> int:
    return len(
        transact(
            runtime.engine,
            lambda conn: worker_lives.claim(
                runtime.app_context.on(conn),
                queue=HANDLE_QUEUE,
                owner=owner,
                limit=9,
                lease_us=30_000_000,
            ),
        )
    )


def test_a_killed_workers_lease_expires_on_time_after_the_clock_is_set_back(tmp_path: Path):
    with life(tmp_path, Host()) as first:
        receive(first)
        assert claim(first, "killed") == 1
    later = Host(off_ms=-HOUR_MS)
    with life(tmp_path, later) as second:
        assert claim(second, "next") == 0
        later.passed_ms += 31_000
        assert claim(second, "next") == 1, "half a minute later, and not an hour"


def test_delayed_work_becomes_due_on_time_when_the_clock_is_set_back(tmp_path: Path):
    host = Host()
    with life(tmp_path, host) as runtime:
        receive(runtime)
        assert claim(runtime, "killed") == 1
        host.off_ms = -HOUR_MS
        host.passed_ms += 31_000
        assert claim(runtime, "next") == 1


@pytest.mark.parametrize("by", ["receipt", "housekeeping"])
def test_after_the_host_clock_is_set_back_landed_continues_from_its_last_stored_time_and_logs_the_gap(
    tmp_path: Path, by: str
):
    with life(tmp_path, Host()) as first:
        match by:
            case "receipt":
                receive(first)
            case _:
                transact(first.engine, lambda conn: stored_time.keep(first.app_context.on(conn)))
        before_us = first.app_context.now_us()
    reported: list[Any] = []
    with life(tmp_path, Host(off_ms=-HOUR_MS), reported) as second:
        assert second.app_context.now_us() >= before_us - 1000, "ids tell milliseconds"
        (behind,) = [fields for name, fields in reported if name == "app.clock_behind"]
        assert 3595 < behind["seconds"] < 3605


async def test_housekeeping_stores_the_current_time_so_a_restart_never_goes_back_in_time(
    tmp_path: Path,
):
    host = Host(off_ms=HOUR_MS)
    with life(tmp_path, host) as first:
        await create_worker(first, queues=["housekeeping"]).run_until_idle()
        before_us = first.app_context.now_us()
    with life(tmp_path, Host()) as second:
        assert second.app_context.now_us() >= before_us


def test_a_correct_host_clock_logs_no_clock_behind_warning(tmp_path: Path):
    reported: list[Any] = []
    for _ in range(2):
        with life(tmp_path, Host(), reported) as runtime:
            receive(runtime)
    assert [name for name, _ in reported if name == "app.clock_behind"] == []


async def test_a_webhook_signatures_timestamp_is_checked_against_the_host_clock_not_landeds_stored_time(
    tmp_path: Path,
):
    """Otherwise every later delivery would be rejected as stale."""
    with life(tmp_path, Host(off_ms=HOUR_MS)) as first:
        receive(first)
    with life(tmp_path, Host()) as second:
        assert second.app_context.now_us() > second.app_context.wall_us() + 3_000_000_000
        headers, body = StandardWebhooks(whsec()).sign(TYPE, {}, "e2")
        receiver = Receiver(Database(second.engine, second.app_context), second.registry)
        taken = await receiver.receive(
            "shop", {name.lower(): [value] for name, value in headers.items()}, body
        )
        assert not isinstance(taken, RejectedDelivery)
        assert isinstance(taken, Acknowledged)
        await receiver.close()
