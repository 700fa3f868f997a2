"""Databases, processes and meters for the scenarios. CPU time is read in a way that needs Linux."""

from __future__ import annotations

import asyncio
import json
import os
import re
import select
import socket
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

import psutil
import psycopg
from benchmarks.report import Sample

from tests.support.postgres import Cluster

T = TypeVar("T")
R = TypeVar("R")
HERE = Path(__file__).parent
TIMEOUT_S = 120
WEBHOOK_SECRET = "whsec_" + "0123456789abcdef" * 2
UNFINISHED = {
    "Landed": "SELECT FROM landed.landed_tasks",
    "pgqueuer": "SELECT FROM pgqueuer",
    "procrastinate": "SELECT FROM procrastinate_jobs WHERE status IN ('todo', 'doing')",
    "DBOS": "SELECT FROM dbos.workflow_status WHERE status IN ('ENQUEUED', 'PENDING')",
    "hand-written": "SELECT FROM outbox WHERE due IS NOT NULL",
}
"""For each library, a query that returns rows until the completion of every task is stored."""


class Request(NamedTuple):
    path: str
    headers: Mapping[str, str]
    body: bytes


@dataclass
class Bench:
    """The context of one scenario. Closing ``cleanup`` removes everything that it deployed."""

    cluster: Cluster
    folder: Path
    is_quick: bool
    rounds: int
    progress: Callable[[str], None]
    src: Path
    """The folder from which the applications import Landed."""
    cleanup: ExitStack = field(default_factory=ExitStack)

    def size(self, full: int) -> int:
        return full // 10 if self.is_quick else full

    def deploy(self, library: str) -> Deployment:
        """Create an empty database."""
        return Deployment(self, library)

    def interleave(self, sides: Mapping[str, T], measure: Callable[[T], R]) -> dict[str, list[R]]:
        """Measure each side once per round. Every other round runs in reverse order."""
        samples: dict[str, list[R]] = {name: [] for name in sides}
        for number in range(self.rounds):
            for name in list(sides)[:: -1 if number % 2 else 1]:
                self.progress(f"round {number + 1} of {self.rounds}: {name}")
                samples[name].append(measure(sides[name]))
        return samples


class Deployment:
    """One side of a comparison: a database and the processes that use it."""

    def __init__(self, bench: Bench, library: str) -> None:
        self.library, self._cleanup, cluster = library, bench.cleanup, bench.cluster
        name = cluster.create()
        self._cleanup.callback(cluster.drop, name)
        self.db = self._cleanup.enter_context(
            psycopg.connect(cluster.conninfo(name), autocommit=True)
        )
        self.db.execute((HERE / "apps/schema.sql").read_bytes())
        self._postgres = psutil.Process(self.db.info.backend_pid).parent()
        folder = bench.folder / name
        folder.mkdir()
        self._marks_file = self._cleanup.enter_context((folder / "marks").open("w+"))
        self._marks: dict[str, dict[int, float]] = defaultdict(dict)
        self._partial_line = ""
        self._next_key = 1
        self._measured: list[int] = []
        self._environment = {
            **{key: value for key, value in os.environ.items() if "proxy" not in key.lower()},
            "PYTHONPATH": str(bench.src),
            "BENCH_DATABASE_URL": f"postgresql://postgres@/{name}?host={cluster.sockets}",
            "BENCH_PROVIDER_URL": f"http://127.0.0.1:{free_port()}",
            "BENCH_MARKS": str(folder / "marks"),
            "STRIPE_WEBHOOK_SECRET": WEBHOOK_SECRET,
        }

    def start_app(self, target: str, *, is_measured: bool = True, **environment: str) -> App:
        """Run a class such as ``"queues:LandedJobs"`` from ``benchmarks.apps`` in a process."""
        arguments = ["benchmarks.apps.driver", f"benchmarks.apps.{target}"]
        app = App(self, self._spawn(arguments, environment, is_measured=is_measured))
        app.wait_for_reply()
        return app

    def start_provider(self) -> None:
        self.start_app("provider:Provider", is_measured=False)

    def start_server(self, factory: str) -> Server:
        """Serve an application factory such as ``"orders:with_landed"`` with uvicorn."""
        port = free_port()
        options = f"--factory --port {port} --log-level error --no-access-log"
        process = self._spawn(["uvicorn", f"benchmarks.apps.{factory}", *options.split()], {})

        def is_listening() -> bool:
            if process.poll() is not None:
                raise RuntimeError(f"{factory} exited at startup. Its error is shown above.")
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        wait_until(is_listening, f"{factory} to start", interval_s=0.1)
        return Server(self, port)

    def _spawn(
        self, arguments: list[str], environment: dict[str, str], *, is_measured: bool = True
    ) -> subprocess.Popen[str]:
        process = subprocess.Popen(
            [sys.executable, "-m", *arguments],
            cwd=HERE.parent,
            env=self._environment | environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        if is_measured:
            self._measured.append(process.pid)
        return process

    def new_keys(self, count: int) -> range:
        self._next_key += count
        return range(self._next_key - count, self._next_key)

    def marks(self, event: str) -> dict[int, float]:
        """Return the times that the applications have recorded for an event so far, by key."""
        *lines, self._partial_line = (self._partial_line + self._marks_file.read()).split("\n")
        for line in lines:
            name, key, at = line.split()
            self._marks[name][int(key)] = float(at)
        return self._marks[event]

    def wait_for(self, event: str, keys: Sequence[int]) -> list[float]:
        """Wait until the event has occurred for each key, and return its times."""
        wanted = set(keys)
        wait_until(lambda: wanted <= self.marks(event).keys(), f"{event} in {self.library}")
        return [self._marks[event][key] for key in keys]

    def wait_until_finished(self, event: str, keys: Sequence[int]) -> None:
        """Wait until the event has occurred for each key, and the last completion is stored."""
        self.wait_for(event, keys)
        query = f"{UNFINISHED[self.library]} LIMIT 1".encode()
        wait_until(lambda: not self.db.execute(query).rowcount, f"{self.library} to finish")

    @contextmanager
    def meter(self, count: int) -> Iterator[Meter]:
        """Measure the time and the CPU that a block takes for ``count`` tasks."""
        cpu_s = self._cpu_s()
        meter = Meter(count, started=time.monotonic())
        yield meter
        meter.ended = meter.ended or time.monotonic()
        meter.cpu_s = self._cpu_s() - cpu_s

    def _cpu_s(self) -> float:
        """Return the CPU time of the application and of PostgreSQL, without our own session."""
        while True:
            backends, times = self._postgres.children(), self._postgres.cpu_times()
            pids = [process.pid for process in [self._postgres, *backends]]
            # A backend that exits meanwhile would be counted twice or not at all.
            with suppress(OSError):
                running = sum(cpu_time(pid) for pid in pids if pid != self.db.info.backend_pid)
                if set(self._postgres.children()) == set(backends):
                    break
        exited = times.children_user + times.children_system
        return running + exited + sum(map(cpu_time, self._measured))


@dataclass
class Meter:
    """A measurement. The measured block may correct ``count``, ``started`` and ``ended``."""

    count: int
    started: float
    ended: float = 0.0
    cpu_s: float = 0.0

    def sample(self) -> Sample:
        return Sample(self.count / (self.ended - self.started), 1000 * self.cpu_s / self.count)


@dataclass
class App:
    """A process that runs ``benchmarks.apps.driver``."""

    deployment: Deployment
    process: subprocess.Popen[str]

    def call(self, method: str, **arguments: Any) -> None:
        print(json.dumps([method, arguments]), file=self.process.stdin, flush=True)
        self.wait_for_reply()

    def wait_for_reply(self) -> None:
        replies = self.process.stdout
        if not select.select([replies], [], [], TIMEOUT_S)[0]:
            raise TimeoutError(f"{self.deployment.library} did not reply in {TIMEOUT_S} s.")
        if not replies.readline():
            raise RuntimeError(f"{self.deployment.library} exited. Its error is shown above.")

    def enqueue(self, count: int) -> range:
        keys = self.deployment.new_keys(count)
        self.call("enqueue", first=keys[0], count=count)
        return keys

    @contextmanager
    def working(self) -> Iterator[None]:
        """Run a worker in this process for the duration of the block."""
        self.call("prepare")
        self.call("start")
        yield
        self.call("stop")


@dataclass
class Server:
    """A process that runs uvicorn."""

    deployment: Deployment
    port: int

    def post(self, requests: Iterable[Request], *, clients: int) -> None:
        """Send the requests over ``clients`` connections. Any status but 2xx is an error."""
        remaining = iter(requests)

        async def send_all() -> None:
            await asyncio.gather(*(self._client(remaining) for _ in range(clients)))

        asyncio.run(asyncio.wait_for(send_all(), TIMEOUT_S))

    async def _client(self, requests: Iterator[Request]) -> None:
        # httpx would take as much CPU as the server that it measures.
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        for path, headers, body in requests:
            fields = {"host": "shop", "content-type": "application/json", **headers}
            head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
            writer.write(
                f"POST {path} HTTP/1.1\r\n{head}content-length: {len(body)}\r\n\r\n".encode() + body
            )
            response = await reader.readuntil(b"\r\n\r\n")
            if length := re.search(rb"content-length: (\d+)", response, re.IGNORECASE):
                response += await reader.readexactly(int(length[1]))
            if not response.startswith(b"HTTP/1.1 2"):
                raise RuntimeError(f"POST {path} failed: {response.decode()}")
        writer.close()


def cpu_time(pid: int) -> float:
    """Return a process's CPU seconds from its POSIX clock. ``/proc`` has only 10 ms resolution."""
    return time.clock_gettime((~pid << 3) | 2)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


def wait_until(condition: Callable[[], object], subject: str, interval_s: float = 0.01) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"Waited {TIMEOUT_S} s for {subject}.")
        time.sleep(interval_s)
