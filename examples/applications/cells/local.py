"""Run two cells behind HAProxy on this machine, until Ctrl-C. Each start begins with empty databases.

examples:
  make cells                        serve on port 8100
  make cells ARGS="--port 9000"     serve on port 9000, and use the three ports above it

In production, your platform starts these processes.
"""

import argparse
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

# The server that `make setup` installs. Unlike the application, this launcher runs only from a clone's root.
from tests.support.postgres import NOBODY, binaries_for  # type: ignore[import-not-found]

HERE = Path(__file__).parent
HAPROXY = shutil.which("haproxy") or shutil.which("haproxy", path="/usr/sbin")
SECRET = "whsec_dGhlIGV4YW1wbGUncyBzZWNyZXQsIG5vdCB5b3Vycw=="
STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
# PostgreSQL does not run as root.
POSTGRES_USER = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.geteuid() == 0 else {}


class Cells(ExitStack):
    """HAProxy, a provider and two cells, on four ports. ``folder`` gets the map and the logs."""

    def __init__(self, folder: Path, ports: Sequence[int]) -> None:
        super().__init__()
        self.folder = folder.resolve()
        self.ports = dict[str, int](zip(("haproxy", "a", "b", "payments"), ports, strict=True))
        self.processes: dict[str, subprocess.Popen] = {}
        self.environment = {
            **os.environ,
            "PYTHONPATH": str(HERE),
            "CELLS_MAP": str(self.folder / "cells.map"),
            "CARRIER_WEBHOOK_SECRET": SECRET,
            "PAYMENTS_URL": self.url("payments"),
            "FRONT": f"127.0.0.1:{self.ports['haproxy']}",
            "CELL_A": f"127.0.0.1:{self.ports['a']}",
            "CELL_B": f"127.0.0.1:{self.ports['b']}",
        }

    def url(self, name: str) -> str:
        return f"http://127.0.0.1:{self.ports[name]}"

    def database_url(self, cell: str) -> str:
        return f"postgresql+psycopg://postgres@/postgres?host={self._home / cell}"

    def start(self) -> None:
        self.folder.mkdir(exist_ok=True)
        for log in self.folder.glob("*.log"):
            log.unlink()
        shutil.copy(HERE / "cells.map", self.folder)
        self._home = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="cells-")))
        if POSTGRES_USER:
            os.chown(self._home, NOBODY, NOBODY)
        self._binaries = binaries_for(self._home)
        self.callback(self._stop_all)
        self._serve("payments", "payments:app")
        for cell in "ab":
            # Not a copy of one template, because each database needs its own installation id.
            options = ["-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"]
            self._finish(self._postgres(cell, "initdb", *options))
            self.start_database(cell)
            migrate = ["landed", "migrate", "--database", self.database_url(cell)]
            for arguments in migrate, ["shop"]:
                self._finish(self._python(f"migrate-{cell}", cell, *arguments))
            self._serve(cell, "shop:app")
            self.start_worker(cell)
        # With -W, SIGUSR2 reloads the configuration and the map.
        self._spawn("haproxy", HAPROXY, "-W", "-p", "haproxy.pid", "-f", HERE / "haproxy.cfg")
        for port in self.ports.values():
            self._wait_until(lambda port=port: is_listening(port))

    def start_database(self, cell: str) -> None:
        self._postgres(cell, "postgres", "-h", "", "-k", self._home / cell)
        is_ready = [self._binaries / "pg_isready", "-q", "-U", "postgres", "-h", self._home / cell]
        self._wait_until(lambda: subprocess.run(is_ready, check=False).returncode == 0)

    def start_worker(self, cell: str) -> None:
        self._python(f"worker-{cell}", cell, "landed", "worker", "shop:landed")

    def stop(self, name: str, how: signal.Signals = signal.SIGTERM) -> None:
        process = self.processes.pop(name)
        process.send_signal(how)
        with suppress(subprocess.TimeoutExpired):
            process.wait(20)
        process.kill()
        process.wait()

    def check_running(self) -> None:
        for name, process in self.processes.items():
            if process.poll() is not None:
                sys.exit(f"{name} has exited. See {self.folder / name}.log")

    def _stop_all(self) -> None:
        # The databases stop last. For them, SIGINT means not to wait for their clients.
        for name in sorted(self.processes, key=lambda name: name.startswith("postgres")):
            self.stop(name, signal.SIGINT)

    def _serve(self, name: str, app: str) -> None:
        self._python(name, name, "uvicorn", app, "--port", self.ports[name])

    def _python(self, name: str, cell: str, *arguments: object) -> str:
        variables = {"CELL": cell, "DATABASE_URL": self.database_url(cell)}
        return self._spawn(name, sys.executable, "-m", *arguments, env=self.environment | variables)

    def _postgres(self, cell: str, program: str, *arguments: object) -> str:
        command = [self._binaries / program, "-D", self._home / cell, *arguments]
        return self._spawn(f"postgres-{cell}", *command, cwd=self._home, **POSTGRES_USER)

    def _spawn(self, name: str, *command: object, **options: Any) -> str:
        # In a session of its own, a process does not get the terminal's Ctrl-C before its turn.
        options = {
            "cwd": self.folder,
            "env": self.environment,
            "start_new_session": True,
            **options,
        }
        with (self.folder / f"{name}.log").open("a") as log:
            self.processes[name] = subprocess.Popen(
                list(map(str, command)), stdout=log, stderr=log, **options
            )
        return name

    def _finish(self, name: str) -> None:
        if self.processes[name].wait():
            self.check_running()
        del self.processes[name]

    def _wait_until(self, condition) -> None:
        while not condition():
            self.check_running()
            time.sleep(0.1)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def interrupt_once(*_: object) -> None:
    """Start the shutdown. A second signal would interrupt it, and leave the servers running."""
    for stop in STOP_SIGNALS:
        signal.signal(stop, signal.SIG_IGN)
    raise KeyboardInterrupt


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--port", type=int, default=8100, help="HAProxy's port (default: 8100)")
    first = parser.parse_args().port
    ports = range(first, first + 4)
    if HAPROXY is None:
        sys.exit("HAProxy is not installed. On Debian or Ubuntu, run: sudo apt-get install haproxy")
    if used := [port for port in ports if is_listening(port)]:
        sys.exit(f'Port {used[0]} is in use. Choose others, as in: make cells ARGS="--port 9000"')
    for stop in STOP_SIGNALS:
        signal.signal(stop, interrupt_once)
    with suppress(KeyboardInterrupt), Cells(Path(".landed-cells"), ports) as cells:
        print("Starting two cells. Their logs are in .landed-cells.", flush=True)
        cells.start()
        for cell in "ab":
            print(f"Cell {cell}: {cells.url(cell)}, database {cells.database_url(cell)}")
        print(f"The provider's records: {cells.url('payments')}/charges")
        print(f"Ready at {cells.url('haproxy')}. Stop it with Ctrl-C.", flush=True)
        while True:
            cells.check_running()
            time.sleep(1)


if __name__ == "__main__":
    main()
