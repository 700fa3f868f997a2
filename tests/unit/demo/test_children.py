"""A part of the demo that exits is restarted, and its failure is reported."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from demo import processes
from demo.command import _report_restart_failures
from demo.processes import Child, State
from landed._internal.instrumentation import ignore_event

pytestmark = pytest.mark.real_loop


def shell(script: str) -> list[str]:
    return ["/bin/sh", "-c", script]


async def test_a_failed_restart_of_a_child_process_is_reported_and_retried(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    monkeypatch.setattr(processes, "RESTART_PAUSE_S", 0.0)
    commands = iter(
        [
            shell("echo ready :1"),
            ["/no/such/program"],
            shell("echo ready :no-number"),
            shell("echo it broke >&2"),
            shell("echo ready :2; exec sleep 60"),
        ]
    )
    reported: list[tuple[str, Mapping[str, Any]]] = []
    child = Child(
        "part",
        lambda _port: next(commands),
        ready="ready",
        folder=tmp_path,
        on_event=lambda name, fields: reported.append((name, fields)),
    )
    await child.start()
    try:
        async with asyncio.timeout(60):
            while child.port != 2:
                await asyncio.sleep(0.01)
        assert (child.state, child.restarts) == (State.RUNNING, 4)
    finally:
        await child.stop()
    failures = [str(fields["error"]) for name, fields in reported if name == "child.failed"]
    assert [name for name, _ in reported].count("child.ended") == 1
    assert len(failures) == 3
    for error, words in zip(failures, ("/no/such/program", "no-number", "it broke"), strict=True):
        assert words in error


def test_repeated_restart_failures_with_the_same_error_are_printed_once(
    capsys: pytest.CaptureFixture[str],
):
    on_event = _report_restart_failures(ignore_event)
    for error in ("no room", "no room", "no memory"):
        on_event("child.failed", {"name": "log", "error": error})
    on_event("child.ended", {"name": "log", "code": -9})
    out, err = capsys.readouterr()
    assert out == ""
    assert [line.rpartition(" (")[0] for line in err.splitlines()] == [
        "demo: log failed to restart and will be retried: no room",
        "demo: log failed to restart and will be retried: no memory",
    ]
    assert "log.log" in err
