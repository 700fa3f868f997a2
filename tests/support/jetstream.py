"""Three real NATS servers with JetStream on this machine; each can be killed, paused and started again.

They keep their files in memory, where a flush costs nothing: what a power cut takes is tested apart.
"""

from __future__ import annotations

import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property
from itertools import count
from pathlib import Path
from random import SystemRandom

from landed.log.storage.jetstream.address import parse_address
from landed.log.storage.jetstream.stream import Servers

PROGRAM = Path(sys.executable).with_name("nats-server")
_MEMORY = Path("/dev/shm")
_READY_S = 60.0
_WITH_US = ["setpriv", "--pdeathsig", "KILL"] if shutil.which("setpriv") else []
"""Starts a command that is killed when this process ends, however it ends."""
_DRAWN = SystemRandom()


def free_ports(number: int) -> list[int]:
    """Ports that are free, and that no outgoing connection gets while a server is down."""
    with ExitStack() as held:
        ports: list[int] = []
        while len(ports) < number:
            port = _DRAWN.randrange(10_000, 32_000)
            with suppress(OSError):
                held.enter_context(socket.socket()).bind(("127.0.0.1", port))
                ports.append(port)
        return ports


class NatsServers:
    """Three servers by their numbers 0, 1 and 2; their names are n0, n1 and n2."""

    def __init__(
        self,
        home: Path,
        *,
        sync: str = "always",
        max_payload: int = 8 << 20,
        hosts: Sequence[str] = ("127.0.0.1",) * 3,
        within: Sequence[Sequence[str]] = ((), (), ()),
    ) -> None:
        """``within``: the words before each server's command, which put it on a machine of its own."""
        self.home = home
        self.hosts, self._within = hosts, within
        ports = free_ports(9)
        self.ports, self.routes, self.monitors = ports[:3], ports[3:6], ports[6:]
        self.processes: list[subprocess.Popen[bytes] | None] = [None] * 3
        self._names = count(1)
        pairs = zip(hosts, self.routes, strict=True)
        routes = ", ".join(f'"nats://{host}:{port}"' for host, port in pairs)
        for at, host in enumerate(hosts):
            (home / f"{at}.conf").write_text(
                f"server_name: n{at}\n"
                f'listen: "{host}:{self.ports[at]}"\n'
                f'http: "{host}:{self.monitors[at]}"\n'
                f"max_payload: {max_payload}\n"
                f'jetstream {{ store_dir: "{self.store(at)}"\n'
                + (f"sync_interval: {sync}\n" if sync else "")
                + "}\n"
                f'cluster {{ name: c, listen: "{host}:{self.routes[at]}", routes: [{routes}] }}\n'
            )

    def store(self, at: int) -> Path:
        """Where a server keeps its streams."""
        return self.home / f"n{at}"

    def start(self, *numbers: int) -> None:
        for at in numbers or range(3):
            with (self.home / f"{at}.log").open("ab") as log:
                self.processes[at] = subprocess.Popen(
                    [*_WITH_US, *self._within[at], PROGRAM, "-c", str(self.home / f"{at}.conf")],
                    stdout=log,
                    stderr=log,
                )

    def stop(self, at: int) -> None:
        """Ask a server to end, which writes down what it holds."""
        process = self.processes[at]
        assert process is not None
        process.terminate()
        process.wait(60)
        self.processes[at] = None

    def kill(self, *numbers: int) -> None:
        for at in numbers or range(3):
            process = self.processes[at]
            if process is not None:
                process.kill()
                process.wait(30)
                self.processes[at] = None

    def pause(self, *numbers: int) -> None:
        self._signal(signal.SIGSTOP, numbers)

    def go_on(self, *numbers: int) -> None:
        self._signal(signal.SIGCONT, numbers)

    def _signal(self, number: signal.Signals, servers: tuple[int, ...]) -> None:
        for at in servers or range(3):
            process = self.processes[at]
            assert process is not None
            process.send_signal(number)

    def wait_ready(self) -> None:
        """Wait until each server reports that it accepts streams."""
        until = time.monotonic() + _READY_S
        for monitor in self.monitor.split(","):
            while not _is_ready(monitor):
                assert time.monotonic() < until, f"the servers did not start: {self.home}"
                time.sleep(0.05)

    def new_name(self) -> str:
        """An unused stream."""
        return f"s{next(self._names)}"

    def drop(self, name: str) -> None:
        """Delete a stream: each one keeps the servers busy a little."""
        self.connection.request(f"$JS.API.STREAM.DELETE.{name}", within_s=5)

    def address(self, name: str) -> str:
        """What stands between ``nats:`` and the options."""
        return f"//{self._each(self.ports)}/{name}"

    @cached_property
    def connection(self) -> Servers:
        """One for all tests that need no other."""
        return Servers(parse_address(self.address("any"), {"file": "any"}))

    @property
    def monitor(self) -> str:
        return self._each(self.monitors)

    def _each(self, ports: list[int]) -> str:
        return ",".join(f"{host}:{port}" for host, port in zip(self.hosts, ports, strict=True))


def _is_ready(monitor: str) -> bool:
    with suppress(OSError):
        url = f"http://{monitor}/healthz"
        with urllib.request.urlopen(url, timeout=2) as response:
            return bool(response.status == 200)
    return False


@contextmanager
def nats_servers(folder: Path | None = None) -> Iterator[NatsServers]:
    """Start three servers, in memory or below a folder; stop and remove them at the end."""
    memory = _MEMORY if _MEMORY.is_dir() else None
    home = Path(tempfile.mkdtemp(prefix="nats-", dir=folder or memory))
    servers = NatsServers(home)
    try:
        servers.start()
        servers.wait_ready()
        yield servers
    finally:
        if "connection" in vars(servers):
            servers.connection.close()
        servers.kill()
        shutil.rmtree(home, ignore_errors=True)
