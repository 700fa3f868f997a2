"""PostgreSQL servers that tests can kill, freeze, promote and rebuild.

Each keeps its port and directory when its data is replaced. A connection string that names two
servers therefore stays valid across failovers.
"""

from __future__ import annotations

import atexit
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any, Final

import psutil
import psycopg

from tests.support import postgres

READY_S: Final = 60.0
_SETTINGS: Final = {
    "listen_addresses": "127.0.0.1",
    "unix_socket_directories": "",
    "shared_buffers": "32MB",
    "dynamic_shared_memory_type": "mmap",
    "autovacuum": "off",
    "wal_retrieve_retry_interval": "100ms",
    "log_min_messages": "fatal",
}
_PORTS: Final = random.SystemRandom()
_WATCH: Final = """
"$@" & server=$!
read -r _ || true
kill -CONT "$server" 2>/dev/null; kill -QUIT "$server" 2>/dev/null; wait "$server"
"""
"""Stops the server when standard input closes, which happens even if pytest is killed."""


def free_port() -> int:
    """Return a free port below the ephemeral range.

    While a server is down, a client could be assigned its ephemeral port, and even connect to
    itself.
    """
    while True:
        port = _PORTS.randrange(15_000, 32_000)
        with socket.socket() as taken, suppress(OSError):
            taken.bind(("127.0.0.1", port))
            return port


class ServerDirectory:
    """A folder for servers, the binaries, and the user that may run them."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.user: dict[str, Any] = {}
        if os.geteuid() == 0:
            self.user = {
                "user": postgres.NOBODY,
                "group": postgres.NOBODY,
                "extra_groups": [],
            }
            os.chown(home, postgres.NOBODY, postgres.NOBODY)
        self.binaries = postgres.binaries_for(home)
        self.environment = {**os.environ, "LC_ALL": "C", "HOME": str(home)}

    def run(self, program: str, *arguments: str) -> None:
        """Run one of PostgreSQL's binaries to completion."""
        postgres._run(
            [self.binaries / program, *arguments], env=self.environment, cwd=self.home, **self.user
        )


class Server:
    """One PostgreSQL server with a fixed port and data directory."""

    def __init__(self, directory: ServerDirectory, name: str) -> None:
        self.name = name
        self._directory = directory
        self._data = directory.home / name
        self._watcher: subprocess.Popen[bytes] | None = None
        self.port = free_port()

    @property
    def conninfo(self) -> str:
        return f"host=127.0.0.1 port={self.port} user=postgres dbname=postgres connect_timeout=5"

    def initdb(self) -> None:
        """Create an empty cluster. All clusters of one test process have the same system identifier."""
        subprocess.run(["cp", "-a", _create_template(), self._data], check=True, timeout=READY_S)

    def copy(self, primary: Server, *, is_standby: bool = True) -> None:
        """Replace this server's data with a copy of a running primary."""
        shutil.rmtree(self._data, ignore_errors=True)
        self._directory.run(
            *("pg_basebackup", "-D", str(self._data), "-d", primary.conninfo, "-N"),
            *(["-R"] if is_standby else []),
            *("--checkpoint", "fast"),
        )

    def start(self, *, standby_names: str = "") -> None:
        """Start it, and wait until it responds.

        Args:
            standby_names: ``synchronous_standby_names``, which applies while it is a primary.
        """
        settings = {
            **_SETTINGS,
            "port": str(self.port),
        }
        if standby_names:  # ALTER SYSTEM cannot override a command-line option
            settings["synchronous_standby_names"] = standby_names
        flags = [part for name, value in settings.items() for part in ("-c", f"{name}={value}")]
        program = str(self._directory.binaries / "postgres")
        with (self._directory.home / f"{self.name}.log").open("ab") as log:
            self._watcher = subprocess.Popen(
                ["/bin/sh", "-c", _WATCH, "watch", program, "-D", str(self._data), *flags],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env=self._directory.environment,
                cwd=self._directory.home,
                start_new_session=True,
                **self._directory.user,
            )
        self._wait(lambda: self.query("SELECT 1") == 1, "it does not respond")

    def query(self, statement: str) -> Any:
        """Return one value from one statement, or None if the server does not respond."""
        with suppress(psycopg.OperationalError), psycopg.connect(self.conninfo) as connection:
            row = connection.execute(statement).fetchone()  # type: ignore[call-overload]
            return None if row is None else row[0]

    def set_standby_names(self, names: str) -> None:
        """Change ``synchronous_standby_names`` of a server that was started without it."""
        with psycopg.connect(self.conninfo, autocommit=True) as connection:
            connection.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
            connection.execute("SELECT pg_reload_conf()")
        self._wait(
            lambda: self.query("SHOW synchronous_standby_names") == names, "it is not reloaded"
        )

    def wait_for_standby(self) -> None:
        """Wait until a synchronous standby is connected."""
        synchronous = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'"
        self._wait(lambda: self.query(synchronous) == 1, "no standby has connected")

    def promote(self) -> None:
        """Make a standby the primary, and wait until it takes writes."""
        assert self.query("SELECT pg_promote(true, 30)") is True

    def kill(self) -> None:
        """Send SIGKILL to all of the server's processes, and wait until they have exited."""
        self._processes()[0].suspend()  # so that it forks no child after the listing
        processes = self._processes()
        self._signal(signal.SIGKILL)
        self._wait(lambda: not any(map(_is_alive, processes)), "it has not exited")
        self.stop()

    def crash(self) -> None:
        """Stop without a checkpoint, as ``pg_ctl stop -m immediate`` does."""
        self.shut_down(signal.SIGQUIT)

    def shut_down(self, number: int = signal.SIGINT) -> None:
        """Stop after sending all commits to the standbys, as ``pg_ctl stop -m fast`` does."""
        processes = self._processes()
        processes[0].send_signal(number)
        self._wait(lambda: not any(map(_is_alive, processes)), "it has not exited")
        self.stop()

    def freeze(self) -> None:
        """Suspend the server. Its sockets stay open, but it does not respond."""
        self._signal(signal.SIGSTOP)

    def thaw(self) -> None:
        """Resume a frozen server."""
        self._signal(signal.SIGCONT)

    def stop(self) -> None:
        """Stop the server if it is running."""
        watcher, self._watcher = self._watcher, None
        if watcher is not None:
            self._signal(signal.SIGCONT, watcher)
            postgres.end(watcher)

    def _processes(self, watcher: subprocess.Popen[bytes] | None = None) -> list[psutil.Process]:
        """Return the postmaster, followed by its children."""
        watcher = watcher or self._watcher
        assert watcher is not None, f"{self.name} does not run"
        return psutil.Process(watcher.pid).children(recursive=True)

    def _signal(self, number: int, watcher: subprocess.Popen[bytes] | None = None) -> None:
        for process in self._processes(watcher):
            with suppress(psutil.NoSuchProcess):
                process.send_signal(number)

    def _wait(self, condition: Any, failure: str) -> None:
        until = time.monotonic() + READY_S
        while not condition():
            assert time.monotonic() < until, (
                f"{self.name}: {failure}: "
                + (self._directory.home / f"{self.name}.log").read_text(errors="replace")[-1000:]
            )
            time.sleep(0.02)


@cache
def _create_template() -> Path:
    """Return the data directory of an empty cluster. Copying it is much faster than ``initdb``."""
    stack = ExitStack()
    atexit.register(stack.close)
    directory = stack.enter_context(server_directory())
    data = directory.home / "template"
    directory.run("initdb", "-D", str(data), "-U", "postgres", "-A", "trust", "-E", "UTF8", "-N")
    return data


def _is_alive(process: psutil.Process) -> bool:
    try:
        return bool(process.status() != psutil.STATUS_ZOMBIE)
    except psutil.NoSuchProcess:
        return False


class Pair:
    """A primary and its synchronous standby. ``hosts`` names both, for a multi-host URL."""

    def __init__(self, directory: ServerDirectory, *, is_strict: bool) -> None:
        """With ``is_strict``, the promoted standby waits for a standby of its own before it acknowledges."""
        self.primary, self.standby = Server(directory, "first"), Server(directory, "second")
        self.hosts = ",".join(f"127.0.0.1:{one.port}" for one in (self.primary, self.standby))
        self.primary.initdb()
        self.primary.start(standby_names="*")
        self.standby.copy(self.primary)
        self.standby.start(standby_names="*" if is_strict else "")
        self.primary.wait_for_standby()

    def promote_standby(self) -> None:
        self.standby.promote()
        self.primary, self.standby = self.standby, self.primary

    def stop(self) -> None:
        for server in (self.standby, self.primary):
            server.stop()


@contextmanager
def server_directory(folder: Path | None = None) -> Iterator[ServerDirectory]:
    """Yield a temporary directory for servers, in ``folder`` or else in memory."""
    home = Path(tempfile.mkdtemp(prefix="landed-pg-", dir=folder or postgres.in_memory()))
    try:
        yield ServerDirectory(home)
    finally:
        shutil.rmtree(home, ignore_errors=True)


@contextmanager
def pair_of(*, is_strict: bool) -> Iterator[Pair]:
    with server_directory() as home:
        pair = Pair(home, is_strict=is_strict)
        try:
            yield pair
        finally:
            pair.stop()
