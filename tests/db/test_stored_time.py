"""A SQLite database on a host whose clock was set back while the application was stopped."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from landed._internal.clock import MonotonicMs, WallMs
from landed.db import saved_clock
from landed.inbox import receipts
from tests.support.deliveries import TYPE, application, prepare
from tests.support.internals import SystemClock
from tests.support.transactions import transact
from tests.support.work_records import new_receipt

HOUR_MS = 3_600_000


@dataclass
class Host:
    """A manual clock whose wall time is wrong by ``off_ms``."""

    off_ms: int = 0
    passed_ms: float = 0.0
    start_ms: int = field(default_factory=lambda: int(SystemClock().wall_ms()))

    def wall_ms(self) -> WallMs:
        return WallMs(int(self.start_ms + self.off_ms + self.passed_ms))

    def monotonic_ms(self) -> MonotonicMs:
        return MonotonicMs(self.passed_ms)


@contextmanager
def run_app(folder: Path, host: Host, reported: list[Any] | None = None) -> Iterator[Any]:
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
    given = new_receipt("e1", b'{"id":"i1","cents":1}', handlers=(f"shop.bill/{TYPE}",))
    transact(
        runtime.engine, lambda conn: receipts.store_receipts(runtime.app_context.on(conn), [given])
    )


@pytest.mark.parametrize("by", ["receipt", "housekeeping"])
def test_after_the_host_clock_is_set_back_landed_continues_from_its_last_stored_time_and_logs_the_gap(
    tmp_path: Path, by: str
):
    with run_app(tmp_path, Host()) as first:
        match by:
            case "receipt":
                receive(first)
            case _:
                transact(
                    first.engine, lambda conn: saved_clock.save_clock(first.app_context.on(conn))
                )
        before_us = first.app_context.now_us()
    reported: list[Any] = []
    with run_app(tmp_path, Host(off_ms=-HOUR_MS), reported) as second:
        assert second.app_context.now_us() >= before_us - 1000, (
            "ids have a resolution of milliseconds"
        )
        (behind,) = [fields for name, fields in reported if name == "app.clock_behind"]
        assert 3595 < behind["seconds"] < 3605
