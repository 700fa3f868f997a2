"""The parent of ``landed worker --processes``, which starts, replaces and stops the workers.

Each child repeats the parent's command line in a new interpreter, so ``manage.py`` and ``flask`` set
it up as usual. The parent opens no database. supervised.py has the child's side, and lists the messages.

The first child starts alone. If it cannot, or if any child has a configuration error, the command ends with
that error. A stuck child retires: it claims no more tasks, and finishes its others beside its replacement.
Only one retires at a time. The children die with the parent.
"""

from __future__ import annotations

import asyncio
import math
import os
import socket
import subprocess
import sys
import time
from http import HTTPStatus
from typing import Any, Final

import typer

from landed.base.instrumentation import EventCallback
from landed.base.signals import on_stop_signal
from landed.cli.app import EXIT_FAILED, EXIT_MISUSED
from landed.cli.supervised import PARENT_VARIABLE, Channel
from landed.http.replies import ALIVE, NOT_READY, READY, STALLED, AdminPage, Reply

_TICK_S: Final = 0.2
_TICK_MAX_S: Final = 1.0
_BACKOFF_MIN_S: Final = 0.5
_BACKOFF_MAX_S: Final = 30.0
_STABLE_S: Final = 60.0
"""The crash of a child that has run for this long resets the backoff."""
_CHECK_S: Final = 10.0
"""The pause between two checks of the children's liveness."""
_RESPONSE_S: Final = 30.0
"""A child that has not responded to a check for this long is replaced."""
_EXIT_S: Final = 15.0
"""Seconds after its grace period at which a child is killed. Unless it is blocked, it exits sooner."""


class _Clock:
    """The time for which the parent has run. It omits a suspension, which may have stopped the children too."""

    def __init__(self) -> None:
        self.now_s = 0.0

    async def tick(self) -> None:
        started_s = time.monotonic()
        await asyncio.sleep(_TICK_S)
        self.now_s += min(time.monotonic() - started_s, _TICK_MAX_S)


class _Child:
    """A worker process, and what it has reported."""

    def __init__(self, clock: _Clock) -> None:
        self._clock = clock
        own, child_end = socket.socketpair()
        with child_end:
            self.process = subprocess.Popen(  # noqa: S603  # this process's own command line
                [sys.executable, *sys.orig_argv[1:]],
                env={**os.environ, PARENT_VARIABLE: f"{os.getpid()}:{child_end.fileno()}"},
                pass_fds=[child_end.fileno()],
            )
        self.created_s = self._clock.now_s
        self.has_imported = False
        self.has_started = False
        self.has_stopped_claiming = False
        self.banner = ""
        self.stuck_function: str | None = None
        self._grace_s = 0.0
        self._work_max_s = 0.0
        """The longest timeout of what it may be running, with the grace period. A call may hold the GIL for that long."""
        self._checked_s = 0.0
        """The time of the latest request for its liveness."""
        self._stopped_s = math.inf
        self._drained_s = math.inf
        """The latest time at which a retiring child stops by itself."""
        self._cancelled_s = math.inf
        self._replies: dict[str, asyncio.Future[Reply | None]] = {}
        self._channel = Channel(own)
        self._channel.listen(self._on_message)

    def _on_message(self, message: list[Any]) -> None:
        match message:
            case ["imported"]:
                self.has_imported = True
            case ["started", banner, grace_s]:
                self.has_started = True
                self.banner = banner
                self._grace_s = grace_s
            case ["longest_work", seconds]:
                self._work_max_s = seconds
                # A retiring child may start a task before it reads that message.
                self._drained_s = max(self._drained_s, self._clock.now_s + seconds)
            case ["stuck", function]:
                self.stuck_function = function
            case ["draining", seconds]:
                self._drained_s = self._clock.now_s + seconds
            case ["stopping", grace_s]:
                self.has_stopped_claiming = True
                self._grace_s = grace_s
                self._stopped_s = self._clock.now_s
            case ["reply", path, status, body, content_type]:
                self._replies.pop(path).set_result(Reply(HTTPStatus(status), body, content_type))
            case _:
                pass  # a replacement may run a newer release of Landed

    @property
    def is_stopping(self) -> bool:
        return min(self._stopped_s, self._drained_s) < math.inf

    @property
    def is_unresponsive(self) -> bool:
        """Whether its event loop is blocked. The check needs no database, so an outage does not cause this."""
        return "/healthz" in self._replies and self._clock.now_s > self._checked_s + _RESPONSE_S

    def retire(self) -> None:
        self.has_stopped_claiming = True  # at the latest when its event loop runs again
        self._drained_s = self._clock.now_s + self._work_max_s
        self._channel.send("retire")

    def stop(self) -> None:
        if self._stopped_s < math.inf:
            return
        self._stopped_s = self._clock.now_s
        self._channel.send("stop")
        if not self.has_imported:  # it reads no messages yet, and has no work to finish
            self.process.terminate()

    def cancel(self) -> None:
        self._cancelled_s = self._clock.now_s
        self._channel.send("cancel")

    def kill_if_overdue(self) -> None:
        stopped_s = min(self._stopped_s, self._drained_s)
        due_s = min(stopped_s + self._grace_s, self._cancelled_s)
        if self.is_unresponsive:  # also while it waits for its turn to retire
            due_s = min(due_s, self._checked_s + _RESPONSE_S + self._work_max_s)
        if self._clock.now_s > due_s + _EXIT_S:
            self.process.kill()

    def request(self, path: str) -> asyncio.Future[Reply | None]:
        """Request a page. The result is ``None`` if the child exits first.

        Callers share an open request, so that requests cannot pile up at a blocked child.
        """
        if path not in self._replies:
            self._replies[path] = asyncio.get_running_loop().create_future()
            self._channel.send("get", path)
            if path == "/healthz":
                self._checked_s = self._clock.now_s
        return self._replies[path]

    def close(self) -> None:
        self._channel.close()
        for reply in self._replies.values():
            reply.set_result(None)


class Supervisor:
    """A parent that keeps ``count`` workers running. One more may be finishing its work."""

    def __init__(self, count: int, on_event: EventCallback) -> None:
        self.pages: dict[str, AdminPage] = {
            "/metrics": self._scrape,
            "/healthz": self._check_liveness,
            "/readyz": self._check_readiness,
        }
        self._count = count
        self._clock = _Clock()
        self._on_event = on_event
        self._children: list[_Child] = []
        self._has_started = False
        self._is_stopping = False
        self._signals = 0
        self._status = 0
        self._backoff_s = 0.0
        self._next_start_s = 0.0
        on_stop_signal(lambda _: self._on_signal())

    async def run(self) -> int:
        """Supervise the children until all have stopped, and return the command's exit status."""
        watcher = asyncio.create_task(self._watch_liveness())
        while self._children or not self._is_stopping:
            if not self._is_stopping:
                self._retire_stuck_child()
                self._start_missing_child()
            await self._clock.tick()
            for child in self._children.copy():
                self._check_child(child)
        watcher.cancel()
        return self._status

    def _retire_stuck_child(self) -> None:
        # An unresponsive child goes first, because one with a stuck thread still does other work.
        candidates = [child for child in self._children if child.is_unresponsive]
        candidates += [child for child in self._children if child.stuck_function]
        if candidates and not any(child.is_stopping for child in self._children):
            stuck = candidates[0]
            fields = {"pid": stuck.process.pid, "function": stuck.stuck_function}
            self._on_event("process.retiring", fields)
            stuck.retire()

    def _start_missing_child(self) -> None:
        # The first child starts alone, so that it migrates alone, and an error is printed once.
        wanted = self._count if self._has_started else 1
        if any(child.has_stopped_claiming for child in self._children):
            wanted += 1
        if len(self._children) >= wanted or self._clock.now_s < self._next_start_s:
            return
        try:
            child = _Child(self._clock)
        except OSError as error:  # a lack of memory must not end the other children
            if not self._has_started:
                raise
            self._on_event("process.not_started", {"error": error, "backoff_s": self._back_off()})
        else:
            self._children.append(child)
            self._on_event("process.started", {"pid": child.process.pid})

    def _check_child(self, child: _Child) -> None:
        child.kill_if_overdue()
        if (status := child.process.poll()) is not None:
            child.close()
            self._children.remove(child)
            self._handle_exit(child, status)
        if child.has_started and not self._has_started:
            self._has_started = True
            typer.echo(child.banner)

    def _handle_exit(self, child: _Child, status: int) -> None:
        fields: dict[str, float] = {"pid": child.process.pid, "status": status}
        if self._is_stopping:
            if status and child.has_started:
                self._status = self._status or EXIT_FAILED
        elif self._is_fatal(child, status):
            self._status = max(status, EXIT_FAILED)
            self._stop()
        elif not child.is_stopping:
            if child.has_started and self._clock.now_s - child.created_s > _STABLE_S:
                self._backoff_s = 0.0
            fields["backoff_s"] = self._back_off()
        self._on_event("process.exited", fields)

    def _is_fatal(self, child: _Child, status: int) -> bool:
        """Return whether a child's exit ends the command. The child has printed the reason."""
        if child.has_started:
            return False
        has_import_failed = status > 0 and not child.has_imported
        return not self._has_started or has_import_failed or status == EXIT_MISUSED

    def _back_off(self) -> float:
        self._backoff_s = min(2 * self._backoff_s or _BACKOFF_MIN_S, _BACKOFF_MAX_S)
        self._next_start_s = self._clock.now_s + self._backoff_s
        return self._backoff_s

    def _on_signal(self) -> None:
        self._signals += 1
        self._stop()
        if self._signals == 2:
            for child in self._children:
                child.cancel()

    def _stop(self) -> None:
        self._is_stopping = True
        for child in self._children:
            child.stop()

    # --- Probes and metrics

    def _list_working(self) -> list[_Child]:
        return [child for child in self._children if child.has_started and not child.is_stopping]

    async def _find_failing(self, path: str) -> list[_Child]:
        """Return the working children that fail a probe, or do not respond to it."""
        requests = {child: child.request(path) for child in self._list_working()}
        if requests:
            await asyncio.wait(requests.values(), timeout=_RESPONSE_S)
        working = self._list_working()
        return [child for child in requests if child in working and not _is_ok(requests[child])]

    async def _watch_liveness(self) -> None:
        # A child that responds with a failure is only logged. It reports a stuck thread itself.
        while True:
            await asyncio.sleep(_CHECK_S)
            for child in await self._find_failing("/healthz"):
                self._on_event("process.stalled", {"pid": child.process.pid})

    async def _check_liveness(self) -> Reply:
        # Even after its replacement has started, an unresponsive child keeps its tasks and their locks.
        is_failing = self._has_unresponsive_child() or await self._find_failing("/healthz")
        return STALLED if is_failing or self._has_unresponsive_child() else ALIVE

    def _has_unresponsive_child(self) -> bool:
        return not self._is_stopping and any(child.is_unresponsive for child in self._children)

    async def _check_readiness(self) -> Reply:
        if await self._find_failing("/readyz") or len(self._list_working()) < self._count:
            return NOT_READY
        return READY

    async def _scrape(self) -> Reply:
        """Return the metrics of the child that responds first. All read them from the database."""
        pings = {child: child.request("/healthz") for child in self._children if child.has_started}
        if pings:
            await asyncio.wait(pings.values(), return_when=asyncio.FIRST_COMPLETED)
        for child in sorted(pings, key=lambda child: not pings[child].done()):
            if child in self._children and (
                reply := await asyncio.shield(child.request("/metrics"))
            ):
                return reply
        return NOT_READY


def _is_ok(request: asyncio.Future[Reply | None]) -> bool:
    reply = request.result() if request.done() else None
    return reply is not None and reply.status == HTTPStatus.OK
