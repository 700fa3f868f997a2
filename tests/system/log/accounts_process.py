"""Real replicas of the account service, each in a process of its own."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Self

from tests.support import forked
from tests.support.process_output import next_line

READY_S = 120.0
CLIENT_ID = "0d9e9cd1-0000-4000-8000-000000000001"


class Process:
    """A server process that prints its address. It is killed at the end of the ``with`` block."""

    def __init__(
        self,
        *arguments: str,
        ready: str,
        cwd: Path | None = None,
        module: str = "landed",
        **environment: str,
    ):
        # To a file: an unread pipe would block a process that logs many errors.
        self._errors = tempfile.TemporaryFile("a+")  # noqa: SIM115  # closed at the end of the block
        if arguments[:1] == ("accounts",):
            module = "demo"
        if module.startswith("demo"):
            environment["PYTHONPATH"] = str(Path(__file__).parents[3])
        self.process = forked.Popen(
            [sys.executable, "-m", module, *arguments],
            stdout=subprocess.PIPE,
            stderr=self._errors,
            text=True,
            cwd=cwd,
            env={**os.environ, **environment},
        )
        assert self.process.stdout is not None
        self.line = next_line(self.process).rstrip("\n")
        if not self.line.startswith(ready):
            self.process.kill()
            self.process.communicate(timeout=READY_S)
            raise AssertionError(f"not ready: {self.line!r} {self.errors()!r}")
        self.url = "http://" + self.line.rpartition("http://")[2]
        self.port = int(self.url.rpartition(":")[2])

    def errors(self) -> str:
        """Return the process's standard error so far."""
        self._errors.seek(0)
        return self._errors.read()

    def stop(self, number: int = signal.SIGTERM) -> tuple[int, str]:
        """Send a signal, and return the exit code and standard error."""
        self.process.send_signal(number)
        self.process.communicate(timeout=READY_S)
        return self.process.returncode, self.errors()

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate(timeout=READY_S)
        self._errors.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        if self.process.poll() is None:
            self.kill()
        assert self.process.stdout is not None
        self.process.stdout.close()
        self._errors.close()


def replica(log: str, name: str, *flags: str, projection: str = "memory") -> Process:
    """Start one replica on the log with this URL."""
    return Process(
        *("accounts", "--listen", "127.0.0.1:0", "--log", log),
        *("--projection", projection, "--client-id", CLIENT_ID, "--replica", name, *flags),
        ready="accounts: listening on http://127.0.0.1:",
    )


class Fleet:
    """Replicas that share a log.

    ``engine`` is the log's URL, by default a SQLite file in ``folder``. ``projection`` is
    ``memory`` or a PostgreSQL URL.
    """

    def __init__(
        self,
        folder: Path,
        count: int,
        *,
        engine: str | None = None,
        projection: str = "memory",
    ):
        self.projection = projection
        self._engine = engine or f"sqlite:///{folder}/log.sqlite"
        self._stack = ExitStack()
        self._count = count
        self.replicas: list[Process] = []

    def __enter__(self) -> Self:
        for number in range(self._count):
            self.add(f"replica-{number}")
        return self

    def add(self, name: str, *flags: str) -> Process:
        """Start another replica."""
        added = self._stack.enter_context(
            replica(self._engine, name, *flags, projection=self.projection)
        )
        self.replicas.append(added)
        return added

    def __exit__(self, *error: object) -> None:
        self._stack.__exit__(*error)  # type: ignore[arg-type]
