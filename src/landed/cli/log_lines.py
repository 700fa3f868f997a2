"""Events for logs, as lines on standard error."""

from __future__ import annotations

import atexit
import json
import sys
import threading
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from enum import StrEnum
from functools import partial
from queue import Full, Queue
from typing import Final, TextIO

from landed.shared.clock import Clock
from landed.shared.instrumentation import EventCallback, ignore_event

FREQUENT: Final = frozenset(
    {
        "crash_point",
        "writer.committed",
        "landed.alert.age.max",
        "landed.unknown.age.max",
        "loop.ended",
    }
)
"""Events that come with every flush or every request: printed with ``--verbose`` only."""


PROVOKED: Final = frozenset(
    {
        "audit.rejected",
        "audit.trimmed",
        "intake.rejected",
        "server.accept_failed",
        "server.client_dropped",
        "server.connection_rejected",
        "server.handshake_failed",
        "server.protocol_violated",
        "server.request_unfinished",
    }
)
"""Events that clients can cause as often as they like: one line a second tells of all of a kind."""
WAITING_MAX: Final = 10_000
"""Lines that wait for a slow reader; what comes then is dropped, and counted."""
FLUSHED_WITHIN_S: Final = 1.0


class LogFormat(StrEnum):
    """The form of a line."""

    TEXT = "text"
    JSON = "json"
    NONE = "none"


def log_to(
    form: LogFormat, clock: Clock, *, is_verbose: bool = False, out: TextIO | None = None
) -> EventCallback:
    """Make a ``Note`` that prints one line for each event."""
    if form is LogFormat.NONE:
        return ignore_event
    line_of = _json_line if form is LogFormat.JSON else _text_line
    write = LineWriter().write if out is None else partial(_print, out)
    told_ms: dict[str, float] = {}
    untold: Counter[str] = Counter()

    def note(name: str, fields: Mapping[str, object]) -> None:
        if name in FREQUENT and not is_verbose:
            return
        if name in PROVOKED and not is_verbose:
            now_ms = clock.monotonic_ms()
            if now_ms < told_ms.get(name, -1_000) + 1_000:
                untold[name] += 1
                return
            told_ms[name] = now_ms
            if count := untold.pop(name, 0):
                fields = {**fields, "and_more": count}
        at = datetime.fromtimestamp(clock.wall_ms() / 1000, UTC).isoformat(timespec="milliseconds")
        write(line_of(at, name, fields))

    return note


class LineWriter:
    """Writes lines on a thread of its own: a reader that stands still must not stop a server."""

    def __init__(self) -> None:
        self._lines: Queue[str] = Queue(WAITING_MAX)
        self._dropped = 0
        self._thread: threading.Thread | None = None

    def write(self, line: str) -> None:
        """Never waits."""
        if self._thread is None:
            self._thread = threading.Thread(target=self._run, name="log lines", daemon=True)
            self._thread.start()
            atexit.register(self.flush)
        try:
            self._lines.put_nowait(line)
        except Full:
            self._dropped += 1

    def flush(self) -> None:
        """Wait until everything is written, but not for a reader that stands still."""
        flushing = threading.Thread(target=self._lines.join, daemon=True)
        flushing.start()
        flushing.join(FLUSHED_WITHIN_S)

    def _run(self) -> None:
        while True:
            line = self._lines.get()
            dropped, self._dropped = self._dropped, 0
            if dropped:
                line += f"\nlog lines dropped, since nobody read them: {dropped}"
            _print(sys.stderr, line)
            self._lines.task_done()


def _print(out: TextIO, line: str) -> None:
    with suppress(OSError):  # a closed pipe must not stop the program
        print(line, file=out, flush=True)


def _json_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return json.dumps({"at": at, "event": name, **fields}, default=str, separators=(",", ":"))


def _text_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return " ".join([at, name, *(f"{key}={_word(value)}" for key, value in fields.items())])


def _word(value: object) -> str:
    text = str(value)
    return json.dumps(text) if not text or any(c in text for c in ' "=\n\r\t') else text
