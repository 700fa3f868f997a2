"""Reads a process's output with a timeout, so that a silent process fails its test."""

from __future__ import annotations

import subprocess
import threading
from contextlib import suppress
from typing import Any

import psutil

OUTPUT_WITHIN_S = 120.0
"""Far more than any start takes."""


def next_line(process: subprocess.Popen[Any], *, within_s: float = OUTPUT_WITHIN_S) -> Any:
    """Return the next line of output, which is empty after an exit. On a timeout, kill the process."""
    assert process.stdout is not None
    timed_out = threading.Event()

    def give_up() -> None:
        timed_out.set()
        kill_with_children(process)

    timer = threading.Timer(within_s, give_up)
    timer.start()
    try:
        line = process.stdout.readline()
    finally:
        timer.cancel()
    assert not timed_out.is_set(), f"{process.args!r} printed nothing for {within_s:.0f} s"
    return line


def kill_with_children(process: subprocess.Popen[Any]) -> None:
    """Kill a process and its descendants, any of which may hold its standard output open."""
    with suppress(psutil.NoSuchProcess):
        for child in psutil.Process(process.pid).children(recursive=True):
            with suppress(psutil.NoSuchProcess):
                child.kill()
    process.kill()
