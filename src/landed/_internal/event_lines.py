"""The log lines that commands write for instrumentation events."""

from __future__ import annotations

import atexit
import json
import sys
import threading
import time
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from enum import StrEnum
from functools import cache, partial
from queue import Full, Queue
from typing import Final, TextIO

from landed._internal.clock import Clock
from landed._internal.instrumentation import EventCallback, ignore_event

FREQUENT: Final = frozenset(
    {
        "crash_point",
        "writer.committed",
        "landed.alert.age.max",
        "landed.unknown.age.max",
        "loop.ended",
    }
)
"""Events emitted for every commit or request. They are logged only with ``--verbose``."""


RATE_LIMITED: Final = frozenset({"intake.rejected"})
"""Events that clients can trigger at will. Each is limited to one line per second."""
WAITING_MAX: Final = 10_000
"""Lines buffered for a slow reader. Further lines are dropped and counted."""
FLUSHED_WITHIN_S: Final = 1.0
_GROUP_S: Final = 0.02
_WRITE_CHARS: Final = 4096
"""On Linux, a pipe can mix a longer write with those of other processes."""


class LogFormat(StrEnum):
    """The format of a log line."""

    TEXT = "text"
    JSON = "json"
    NONE = "none"


def log_to(
    form: LogFormat, clock: Clock, *, is_verbose: bool = False, out: TextIO | None = None
) -> EventCallback:
    """Return a callback that writes each instrumentation event as one text or JSON log line.

    Lines go to ``out``, or else to standard error. Unless ``is_verbose`` is set, very frequent
    events are skipped, and events that clients can trigger are limited to one line per second each.
    """
    if form is LogFormat.NONE:
        return ignore_event
    line_of = _json_line if form is LogFormat.JSON else _text_line
    write = _start_writer().write if out is None else partial(_print, out)
    logged_ms: dict[str, float] = {}
    suppressed: Counter[str] = Counter()

    def on_event(name: str, fields: Mapping[str, object]) -> None:
        if name in FREQUENT and not is_verbose:
            return
        if name in RATE_LIMITED and not is_verbose:
            now_ms = clock.monotonic_ms()
            if now_ms < logged_ms.get(name, -1_000) + 1_000:
                suppressed[name] += 1
                return
            logged_ms[name] = now_ms
            if count := suppressed.pop(name, 0):
                fields = {**fields, "and_more": count}
        at = datetime.fromtimestamp(clock.wall_ms() / 1000, UTC).isoformat(timespec="milliseconds")
        write(line_of(at, name, fields))

    return on_event


class _StderrWriter:
    """Writes lines on a background thread, and drops and counts them if it falls behind.

    A lone line is written at once. Those that follow quickly are written together, because waking the
    thread costs more than formatting a line.
    """

    def __init__(self) -> None:
        self._lines: Queue[str | None] = Queue(WAITING_MAX)
        """``None`` asks the thread to set ``_is_flushed``."""
        self._is_flushed = threading.Event()
        self._dropped = 0
        self._thread = threading.Thread(target=self._run, name="landed log", daemon=True)
        self._thread.start()
        atexit.register(self._flush)

    def write(self, line: str) -> None:
        if self._dropped:
            line += f"\n{self._dropped} log lines were dropped because standard error was not read."
        try:
            self._lines.put_nowait(line)
        except Full:
            self._dropped += 1
        else:
            self._dropped = 0

    def _run(self) -> None:
        while True:
            items = [self._lines.get()]
            items += [self._lines.get() for _ in range(self._lines.qsize())]
            lines = [item for item in items if item is not None]
            per_write = max(1, _WRITE_CHARS // (1 + max(map(len, lines), default=0)))
            for start in range(0, len(lines), per_write):
                _print(sys.stderr, "\n".join(lines[start : start + per_write]))
            if None in items:
                self._is_flushed.set()
            time.sleep(_GROUP_S)

    def _flush(self) -> None:
        # `Queue.join` has no timeout, and Python 3.12 may refuse to start a thread for it at exit.
        if self._thread.is_alive():  # a forked child lacks it
            with suppress(Full):
                self._lines.put(None, timeout=FLUSHED_WITHIN_S)
                self._is_flushed.wait(FLUSHED_WITHIN_S)


@cache
def _start_writer() -> _StderrWriter:
    return _StderrWriter()


def _print(out: TextIO, line: str) -> None:
    with suppress(OSError, ValueError):  # a closed pipe or file must not stop the process
        out.write(f"{line}\n")
        out.flush()


def _json_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return json.dumps({"at": at, "event": name, **fields}, default=str, separators=(",", ":"))


def _text_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return " ".join(
        [at, name, *(f"{key}={_quote_if_needed(value)}" for key, value in fields.items())]
    )


def _quote_if_needed(value: object) -> str:
    text = str(value)
    is_plain = text and text.isprintable() and not (" " in text or '"' in text or "=" in text)
    return text if is_plain else json.dumps(text)
