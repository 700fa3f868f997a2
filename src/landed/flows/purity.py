"""The watch on a flow's function, which must read nothing that a replay would not repeat."""

from __future__ import annotations

import gc
import inspect
import sys
from collections import Counter
from collections.abc import Callable, Hashable
from contextvars import Token
from dataclasses import dataclass, field
from types import CodeType, FrameType
from typing import Any, Final

from landed.db.connections.statement_hooks import BEFORE_ANY_STATEMENT
from landed.flows.errors import Suspend

_BUILTINS: Final = frozenset(
    {
        *("datetime.now", "datetime.utcnow", "datetime.today", "date.today", "sleep"),
        *("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"),
        *("urandom", "Random.random", "Random.getrandbits"),
        *("open", "listdir", "scandir"),
        *("socket.connect", "socket.send", "socket.sendall", "socket.recv", "socket.recv_into"),
        *("Connection.execute", "Cursor.execute", "cursor.execute"),
    }
)
"""The qualified names of functions that are written in C."""
_MODULES: Final = frozenset(
    {
        *("sqlalchemy.engine.base", "django.db.backends.utils", "psycopg.cursor"),
        *("socket", "ssl", "subprocess", "httpx._client", "http.client"),
    }
)
_EXEMPT: Final = frozenset(
    {
        *("logging", "structlog", "loguru", "sentry_sdk", "opentelemetry", "ddtrace"),
        *("prometheus_client", "_py_warnings", "traceback"),
        *("importlib", "_frozen_importlib", "zoneinfo", "gettext"),
    }
)
"""Packages that only report, or that read files which a deploy does not change."""


_CLEAN_RUNS: Final = 20
"""How often a process profiles each stretch of a function.

Each change of the hook makes Python instrument the running code again. If it ran in every turn, a flow would
need a quarter more CPU time, and the rest of its process would slow down too.
"""


@dataclass(slots=True)
class ReadHistory:
    """What one process has seen of a flow's function, whose code without decorators is ``body``."""

    body: CodeType
    clean_runs: Counter[Hashable] = field(default_factory=Counter)
    """By stretch, which is the code from one step's place and kind of result to the next step."""
    has_read: bool = False


class PurityWatch:
    """A watch that sees the clock, random values, files, SQL and sockets, before they are used.

    It always sees SQL on the application's database. For the rest it needs its thread's profiling hook, which
    it leaves to any profiler.

    Args:
        history: The record of the flow's function.
        reject: Called with the name of what the function uses. It returns the error.
        is_strict: Whether to profile a stretch even after it has often run without a read.
    """

    def __init__(
        self, history: ReadHistory, reject: Callable[[str], Exception], *, is_strict: bool
    ) -> None:
        self._history = history
        self._reject = reject
        self._is_strict = is_strict
        self._token: Token[Callable[[], None] | None] | None = None
        self._profiled: Hashable | None = None
        self._is_collecting = False

    def start(self, stretch: Hashable) -> None:
        """Watch the code that this thread runs from now on."""
        self._token = BEFORE_ANY_STATEMENT.set(self._on_statement)
        history = self._history
        is_suspect = (
            self._is_strict or history.has_read or history.clean_runs[stretch] < _CLEAN_RUNS
        )
        if is_suspect and sys.getprofile() is None:
            gc.callbacks.append(self._on_collection)
            self._profiled = stretch
            sys.setprofile(self._on_call)

    def stop(self) -> None:
        """Stop watching."""
        if self._profiled is not None:
            sys.setprofile(None)
            gc.callbacks.remove(self._on_collection)
            self._history.clean_runs[self._profiled] += 1
            self._profiled = None
        if self._token is not None:
            BEFORE_ANY_STATEMENT.reset(self._token)
            self._token = None

    def _on_statement(self) -> None:
        if (place := self._locate(inspect.currentframe())) is not None:
            raise self._reject(
                f"SQL{place}"
            )  # after Suspend, SQLAlchemy would close the connection

    def _on_collection(self, phase: str, _info: object) -> None:
        # The collector runs the finalizers of unrelated objects, such as a forgotten connection.
        self._is_collecting = phase == "start"

    def _on_call(self, frame: FrameType, event: str, callee: Any) -> None:
        if event == "call":
            if frame.f_code.co_name == "_warn_unawaited_coroutine" and not self._is_collecting:
                # As after `refund(order)` without flow.call. Python would only warn, and ignores an error here.
                self._history.has_read = True
                self._reject(f"the async function {frame.f_locals['coro'].__qualname__}")
            name = frame.f_globals.get("__name__", "")
            is_read = name in _MODULES
        elif event == "c_call":
            name = getattr(callee, "__qualname__", "")
            is_read = name in _BUILTINS
        else:
            return
        if is_read and not self._is_collecting and (place := self._locate(frame)) is not None:
            self._history.has_read = True
            self._reject(f"{name}{place}")
            raise Suspend

    def _locate(self, frame: FrameType | None) -> str | None:
        """Name the flow's call that has led to a frame, or return ``None`` if that frame is not watched."""
        place = ""
        while frame is not None and frame.f_code is not self._history.body:
            if frame.f_globals.get("__name__", "").partition(".")[0] in _EXEMPT:
                return None
            place = f" (in {frame.f_code.co_name})"
            frame = frame.f_back
        return None if frame is None else place
