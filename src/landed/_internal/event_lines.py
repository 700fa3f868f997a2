"""The log lines that commands write for instrumentation events."""

from __future__ import annotations

import atexit
import json
import logging
import sys
import threading
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from enum import StrEnum
from functools import cache, partial
from logging.handlers import QueueHandler, QueueListener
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
"""Events that clients can trigger at will. Each is limited to one line per second."""
WAITING_MAX: Final = 10_000
"""Lines buffered for a slow reader. Further lines are dropped and counted."""
FLUSHED_WITHIN_S: Final = 1.0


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
    write = _start_logger().info if out is None else partial(_print, out)
    logged_ms: dict[str, float] = {}
    suppressed: Counter[str] = Counter()

    def on_event(name: str, fields: Mapping[str, object]) -> None:
        if name in FREQUENT and not is_verbose:
            return
        if name in PROVOKED and not is_verbose:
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


class _DroppingQueueHandler(QueueHandler):
    """A handler that drops and counts records when its queue is full, so that logging never blocks."""

    _dropped = 0

    def enqueue(self, record: logging.LogRecord) -> None:
        if self._dropped:
            record.msg += (
                f"\n{self._dropped} log lines were dropped because standard error was not read."
            )
        try:
            self.queue.put_nowait(record)
        except Full:
            self._dropped += 1
        else:
            self._dropped = 0


class _StderrListener(QueueListener):
    """A logging queue listener that writes records directly to standard error.

    A ``StreamHandler`` could hang the process at exit: it holds its lock while blocked on a full
    pipe, and ``logging.shutdown`` waits for that lock.
    """

    def handle(self, record: logging.LogRecord) -> None:
        _print(sys.stderr, record.getMessage())


@cache
def _start_logger() -> logging.Logger:
    """Return a logger whose lines are written by a background thread."""
    records: Queue[logging.LogRecord] = Queue(WAITING_MAX)
    # Outside the logger hierarchy, so that an application's logging setup cannot disable it.
    logger = logging.Logger("landed.events")  # noqa: LOG001
    logger.addHandler(_DroppingQueueHandler(records))
    _StderrListener(records).start()

    @atexit.register
    def flush() -> None:
        flusher = threading.Thread(target=records.join, daemon=True)
        flusher.start()
        flusher.join(FLUSHED_WITHIN_S)

    return logger


def _print(out: TextIO, line: str) -> None:
    with suppress(OSError):  # a closed pipe must not stop the process
        print(line, file=out, flush=True)


def _json_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return json.dumps({"at": at, "event": name, **fields}, default=str, separators=(",", ":"))


def _text_line(at: str, name: str, fields: Mapping[str, object]) -> str:
    return " ".join(
        [at, name, *(f"{key}={_quote_if_needed(value)}" for key, value in fields.items())]
    )


def _quote_if_needed(value: object) -> str:
    text = str(value)
    is_plain = text and text.isprintable() and not any(c in text for c in ' "=')
    return text if is_plain else json.dumps(text)
