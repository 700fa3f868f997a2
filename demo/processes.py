"""Processes of the demo: started, restarted when they end, and stopped with the demo."""

from __future__ import annotations

import asyncio
import ctypes
import logging
import os
import signal
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from enum import Enum
from pathlib import Path
from typing import Final

logger: Final = logging.getLogger(__name__)

READY_TIMEOUT_S: Final = 60.0
"""Allows for a cold start on a slow machine, including imports."""
STOP_TIMEOUT_S: Final = 12.0
"""The time between SIGTERM and SIGKILL. It exceeds the server's own grace period."""
RESTART_PAUSE_S: Final = 3.0
"""Long enough for a user to see that the process is down, and to try requests meanwhile."""

_PATIENCE_S: Final = 20
"""How long a request waits for a process that is starting."""

_PR_SET_PDEATHSIG: Final = 1
_LIBC: Final = ctypes.CDLL(None) if sys.platform == "linux" else None


class State(Enum):
    """The state of a child process."""

    STARTING = "starting"
    RUNNING = "running"
    DOWN = "down"


class ChildFailedError(Exception):
    """A child exited before it was ready, or a command failed."""


FAILURES: Final = (ChildFailedError, TimeoutError, OSError, ValueError)
"""The errors of a failed start: the child exited, timed out, could not be run, or printed an
invalid line.
"""


class Child:
    """A child process that is restarted until it is stopped.

    Args:
        name: The display name, also used for the output file.
        command: Returns the command line for a port. The port is 0 at first, and then the one that
            was assigned, so that the address stays the same.
        ready: The prefix of the line that the child prints, with its address, when it is ready.
        environment: Additional environment variables.
        on_line: Receives each line that the child prints once it is ready.
    """

    def __init__(
        self,
        name: str,
        command: Callable[[int], list[str]],
        *,
        ready: str,
        folder: Path,
        environment: Mapping[str, str] | None = None,
        on_line: Callable[[str], None] = lambda _line: None,
    ) -> None:
        self.name = name
        self.state = State.DOWN
        self.port = 0
        self.restarts = 0
        self._command = command
        self._ready = ready
        self._on_line = on_line
        # The demo is not installed, so children must find it from any working directory.
        self._environment = {"PYTHONPATH": str(Path(__file__).parents[1]), **(environment or {})}
        self._error_file = folder / f"{name}.log"
        self._last_failure = ""
        self._process: asyncio.subprocess.Process | None = None
        self._housekeeper: asyncio.Task[None] | None = None

    @property
    def pid(self) -> int | None:
        """The id of the running process, or ``None``."""
        return None if self._process is None or self.state is State.DOWN else self._process.pid

    async def start(self) -> None:
        """Start the process, wait until it is ready, and restart it whenever it exits.

        Raises:
            ChildFailedError: The process exited, or was not ready in time.
        """
        await self._launch()
        self._housekeeper = asyncio.create_task(self._keep(), name=f"keep {self.name}")

    async def port_when_running(self) -> int:
        """Return the port once the process is running, or after a timeout."""
        for _ in range(_PATIENCE_S * 20):
            if self.state is State.RUNNING:
                break
            await asyncio.sleep(0.05)
        return self.port

    def kill(self) -> bool:
        """Send SIGKILL.

        The process restarts after a pause. Return ``False`` if it is not running.
        """
        if self._process is None or self.state is not State.RUNNING:
            return False
        end_process(self._process, is_forced=True)
        return True

    async def stop(self) -> None:
        """Send SIGTERM, and wait for the process to exit. After a timeout or a cancellation, kill it."""
        try:
            if self._housekeeper is not None:
                self._housekeeper.cancel()
                await asyncio.gather(self._housekeeper, return_exceptions=True)
            if self._process is not None and self._process.returncode is None:
                end_process(self._process, is_forced=False)
                with suppress(TimeoutError):
                    async with asyncio.timeout(STOP_TIMEOUT_S):
                        await self._process.wait()
        finally:
            if self._process is not None and self._process.returncode is None:
                end_process(self._process, is_forced=True)
                await self._process.wait()
            self.state = State.DOWN

    async def _launch(self) -> None:
        self.state = State.STARTING
        with self._error_file.open("ab") as errors:
            self._process = process = await asyncio.create_subprocess_exec(
                *self._command(self.port),
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.PIPE,
                stderr=errors,
                env={**os.environ, **self._environment},
                # On POSIX, only the demo receives Ctrl-C, so that it can stop its children in order.
                start_new_session=True,
                preexec_fn=None if _LIBC is None else _die_with_parent,
            )
        try:
            async with asyncio.timeout(READY_TIMEOUT_S):
                self.port = await self._read_port(process)
        except BaseException:
            end_process(process, is_forced=True)
            self.state = State.DOWN
            await process.wait()
            raise
        self.state = State.RUNNING
        logger.info("%s is ready on port %d, as process %d", self.name, self.port, process.pid)

    async def _read_port(self, process: asyncio.subprocess.Process) -> int:
        assert process.stdout is not None
        async for line in process.stdout:
            text = line.decode(errors="replace").strip()
            if text.startswith(self._ready):
                return int(text.rpartition(":")[2])
        await process.wait()
        raise ChildFailedError(f"{self.name} ended: {self._last_output_line()}")

    def _last_output_line(self) -> str:
        lines = self._error_file.read_text(errors="replace").strip().splitlines()
        return lines[-1] if lines else "no output"

    async def _keep(self) -> None:
        while True:
            assert self._process is not None
            assert self._process.stdout is not None
            async for line in self._process.stdout:
                self._on_line(line.decode(errors="replace"))
            code = await self._process.wait()
            self.state = State.DOWN
            logger.info("%s exited with code %d", self.name, code)
            while not await self._is_restarted():
                pass  # each attempt pauses first

    async def _is_restarted(self) -> bool:
        """Try to restart the process.

        Failures such as a full disk or a port in use may be temporary.
        """
        await asyncio.sleep(RESTART_PAUSE_S)
        self.restarts += 1
        try:
            await self._launch()
        except FAILURES as e:
            self.state = State.DOWN
            reason = str(e) or f"it was not ready within {READY_TIMEOUT_S:g} s"
            if reason != self._last_failure:
                self._last_failure = reason
                message = "%s failed to restart and will be retried: %s (its output is in %s)"
                logger.warning(message, self.name, reason, self._error_file)
            return False
        return True


def end_process(process: asyncio.subprocess.Process, *, is_forced: bool) -> None:
    """Send SIGKILL if ``is_forced``, and otherwise SIGTERM. Do nothing if the process has exited.

    ``Process.kill`` and ``terminate`` can reap a child that has just died. asyncio then logs a warning
    about an unknown child, and reports a wrong exit code.
    """
    if process.returncode is not None:
        return
    with suppress(ProcessLookupError):
        if sys.platform == "win32":
            process.kill()
        else:
            os.kill(process.pid, signal.SIGKILL if is_forced else signal.SIGTERM)


def _die_with_parent() -> None:
    """Make Linux terminate this child when the demo exits, even after a SIGKILL."""
    if _LIBC is not None:
        _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGTERM)


def module(name: str, *arguments: str) -> list[str]:
    """Return the command line that runs a module in this environment."""
    return [sys.executable, "-m", name, *arguments]
