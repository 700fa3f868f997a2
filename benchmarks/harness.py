"""Databases, processes and meters for the scenarios. CPU time is read in a way that needs Linux."""

from __future__ import annotations

import asyncio
import json
import math
import os
import platform
import random
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import psutil
import psycopg
from benchmarks.report import Sample

import landed
from tests.support import postgres
from tests.support.postgres import Cluster

HERE = Path(__file__).parent
SRC = Path(landed.__file__).resolve().parents[1]
# PostgreSQL's defaults, where the test cluster changes them, and room for twelve workers. fsync and
# synchronous_commit are on.
SETTINGS = {"shared_buffers": "128MB", "autovacuum_naptime": "1min", "max_connections": "300"}
TIMEOUT_S = 120
ROUNDS_GROWTH_MAX = 5
WEBHOOK_SECRET = "whsec_" + "0123456789abcdef" * 2
UNFINISHED = {
    "Landed": "SELECT FROM landed.landed_tasks",
    "pgqueuer": "SELECT FROM pgqueuer",
    "procrastinate": "SELECT FROM procrastinate_jobs WHERE status IN ('todo', 'doing')",
    "DBOS": "SELECT FROM dbos.workflow_status WHERE status IN ('ENQUEUED', 'PENDING')",
    "Celery": "SELECT WHERE false",  # it acknowledges a task before it runs it
    "django-tasks": "SELECT FROM django_tasks_database_dbtaskresult WHERE status = 'RUNNING'",
    "hand-written": "SELECT FROM outbox WHERE due IS NOT NULL",
}
"""For each library, a query that returns rows until the completion of every task is stored."""


class Request(NamedTuple):
    path: str
    headers: Mapping[str, str]
    body: bytes


@dataclass
class Bench:
    """The context of the scenarios. Closing ``cleanup`` removes everything that they have deployed."""

    cluster: Cluster
    folder: Path
    is_quick: bool
    rounds: int
    src: Path
    """The folder from which the applications import Landed."""
    conditions: dict[str, Any]
    against: str | None = None
    """The commit to compare with, instead of the previous release."""
    cleanup: ExitStack = field(default_factory=ExitStack)
    started: float = field(default_factory=time.monotonic)

    def progress(self, step: str) -> None:
        print(f"[{time.monotonic() - self.started:4.0f} s] {step}", file=sys.stderr)

    def size(self, full: int) -> int:
        return full // 10 if self.is_quick else full

    def deploy(self, library: str, **environment: str) -> Deployment:
        """Create an empty database. All processes that use it get these environment variables."""
        return Deployment(self, library, environment)

    def check_out(self, commit: str) -> dict[str, str]:
        """Extract Landed's source at a commit, and return the environment in which a deployment uses it."""
        archive = self.folder / f"{commit}.zip"
        command = ["git", "archive", "--output", str(archive), commit, "src"]
        if subprocess.run(command, cwd=HERE.parent, check=False).returncode:
            raise RuntimeError(
                f"Cannot read commit {commit}. In a shallow clone, run `git fetch --unshallow`."
            )
        shutil.unpack_archive(archive, self.folder / commit)
        return importing_from(self.folder / commit / "src")

    def interleave[R](
        self,
        sides: Mapping[str, Callable[[], R]],
        *,
        share: float = 1,
        is_noisy: Callable[[dict[str, list[R]]], bool] = lambda _: False,
    ) -> dict[str, list[R]]:
        """Run a slice of each side in each round, and return the results by side.

        A machine's speed drifts within seconds, so a slice should take less than half a second. The
        order is random, so that no side always follows another. ``share`` multiplies the rounds.
        While the results are noisy, more follow, up to ``ROUNDS_GROWTH_MAX`` times as many.
        """
        rounds = math.ceil(share * self.rounds)
        self.progress(f"{rounds} rounds of {', '.join(sides)}")
        for run in sides.values():
            run()  # opens the connections, and prepares their statements
        results: dict[str, list[R]] = {name: [] for name in sides}
        for finished in range(rounds * (1 if self.is_quick else ROUNDS_GROWTH_MAX)):
            if finished % rounds == 0 and finished:
                if not is_noisy(results):
                    break
                self.progress(f"{rounds} more rounds, because of noise")
            for name in random.sample(list(sides), len(sides)):
                results[name].append(sides[name]())
        return results

    @contextmanager
    def watching_machine(self) -> Iterator[None]:
        """Record the share of the CPU that other processes took during the block, if it is the highest yet."""
        started, before_s = time.monotonic(), other_cpu_s()
        yield
        capacity_s = (time.monotonic() - started) * self.conditions["cores"]
        share = round((other_cpu_s() - before_s) / capacity_s, 2)
        self.conditions["other_cpu"] = max(share, self.conditions["other_cpu"])


def importing_from(src: Path) -> dict[str, str]:
    """Return the environment in which a deployment imports Landed from this folder."""
    return {"PYTHONPATH": os.pathsep.join([str(src), str(HERE.parent)])}


@contextmanager
def open_bench(*, is_quick: bool, rounds: int, src: Path = SRC) -> Iterator[Bench]:
    """Run PostgreSQL in a temporary folder. The bench's ``conditions`` are complete after the block."""
    if sys.platform != "linux":
        sys.exit("The benchmarks read the CPU clocks of other processes, which needs Linux.")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as after Ctrl-C
    describe = ["git", "describe", "--always", "--dirty"]
    commit = subprocess.run(describe, cwd=src, capture_output=True, text=True, check=False).stdout
    versions = {"Python": platform.python_version()}
    conditions = {
        "commit": commit.strip() or "unknown",
        "cores": os.cpu_count(),
        "rounds": rounds,
        "is_quick": is_quick,
        "versions": versions,
        "other_cpu": 0.0,
    }
    with tempfile.TemporaryDirectory(prefix="landed-bench-") as temporary:
        folder = Path(temporary)
        folder.chmod(0o755)  # under root, PostgreSQL runs as another user
        with postgres.cluster(folder, settings=SETTINGS) as cluster:
            with psycopg.connect(cluster.conninfo()) as db:
                versions["PostgreSQL"] = db.info.parameter_status("server_version").split()[0]
            bench = Bench(cluster, folder, is_quick, rounds, src, conditions)
            with bench.watching_machine(), bench.cleanup:
                yield bench


def other_cpu_s() -> float:
    """Return the machine's CPU time, less that of this process and its descendants."""
    own_s = 0.0
    for process in psutil.Process(), *psutil.Process().children(recursive=True):
        with suppress(psutil.NoSuchProcess):
            own_s += sum(process.cpu_times()[:4])  # includes its children that have exited
    machine = psutil.cpu_times()
    return machine.user + machine.nice + machine.system - own_s


class Deployment:
    """One side of a comparison: a database and the processes that use it."""

    def __init__(self, bench: Bench, library: str, environment: Mapping[str, str]) -> None:
        self.library, self._cleanup, cluster = library, bench.cleanup, bench.cluster
        name = cluster.create()
        self._cleanup.callback(cluster.drop, name)
        self.db = self._cleanup.enter_context(
            psycopg.connect(cluster.conninfo(name), autocommit=True)
        )
        self.db.execute((HERE / "apps/schema.sql").read_bytes())
        self._postgres = psutil.Process(self.db.info.backend_pid).parent()
        self._folder = folder = bench.folder / name
        folder.mkdir()
        self._marks_file = self._cleanup.enter_context((folder / "marks").open("w+"))
        self._marks: dict[str, dict[int, float]] = defaultdict(dict)
        self._partial_line = ""
        self._next_key = 1
        self._measured: list[psutil.Process] = []
        self._environment = {
            **{key: value for key, value in os.environ.items() if "proxy" not in key.lower()},
            **importing_from(bench.src),
            "PYTHONHASHSEED": "0",  # or equal sides would differ in their dictionaries' collisions
            "BENCH_DATABASE_URL": f"postgresql://postgres@/{name}?host={cluster.sockets}",
            "BENCH_PROVIDER_URL": f"http://127.0.0.1:{free_port()}",
            "BENCH_MARKS": str(folder / "marks"),
            "STRIPE_WEBHOOK_SECRET": WEBHOOK_SECRET,
            **environment,
        }

    def start_app(self, target: str, *, is_measured: bool = True, **environment: str) -> App:
        """Run a class such as ``"queues:LandedJobs"`` from ``benchmarks.apps`` in a process."""
        command = [sys.executable, "-m", "benchmarks.apps.driver", f"benchmarks.apps.{target}"]
        app = App(self, self._spawn(command, environment, is_measured=is_measured))
        app.wait_for_reply()
        return app

    def start_provider(self, latency_s: float = 0) -> None:
        self.start_app("provider:Provider", is_measured=False, BENCH_LATENCY_S=str(latency_s))

    def start_server(self, factory: str) -> Server:
        """Serve an application factory such as ``"orders:with_landed"`` with uvicorn."""
        command = [sys.executable, "-m", "uvicorn", f"benchmarks.apps.{factory}", "--factory"]
        return Server(self, self._listen([*command, "--log-level", "error", "--no-access-log"]))

    def start_redis(self) -> None:
        """Start Redis with its default persistence, which does not flush each write."""
        command = ["redis-server", "--bind", "127.0.0.1", "--dir", str(self._folder)]
        port = self._listen([*command, "--loglevel", "warning"])
        self._environment["BENCH_REDIS_URL"] = f"redis://127.0.0.1:{port}"

    def _listen(self, command: list[str]) -> int:
        """Start a server that takes ``--port``, and return that port once it accepts connections."""
        port = free_port()
        process = self._spawn([*command, "--port", str(port)], {})

        def is_listening() -> bool:
            if process.poll() is not None:
                raise RuntimeError(f"{command} exited at startup. {process.stdout.read()}")
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        wait_until(is_listening, f"{command} to start", interval_s=0.1)
        return port

    def _spawn(
        self, command: list[str], environment: dict[str, str], *, is_measured: bool = True
    ) -> subprocess.Popen[str]:
        process = subprocess.Popen(
            command,
            env=self._environment | environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        if is_measured:
            self._measured.append(psutil.Process(process.pid))
        return process

    @contextmanager
    def running(self, arguments: list[str], **environment: str) -> Iterator[psutil.Process]:
        """Run ``python -m`` during the block, and then send it SIGTERM. Its output goes to a file."""
        with tempfile.TemporaryFile("w+", dir=self._folder) as log:
            process = psutil.Popen(
                [sys.executable, "-m", *arguments],
                env=self._environment | environment,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
            self._measured.append(process)
            try:
                yield process
                process.terminate()
                process.wait(TIMEOUT_S)
            except BaseException as e:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
                log.seek(0)
                e.add_note(f"The last output of {' '.join(arguments)}:\n{log.read()[-3000:]}")
                raise
            finally:
                self._measured.remove(process)

    def count_logins(self) -> int:
        """Return the number of connections that have been opened to the database so far."""
        query = "SELECT sessions FROM pg_stat_database WHERE datname = current_database()"
        return self.db.execute(query).fetchone()[0]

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

    def count_wal_bytes(self) -> int:
        """Return the bytes of WAL that the whole server has written so far."""
        return int(self.db.execute("SELECT pg_current_wal_lsn() - '0/0'").fetchone()[0])

    @contextmanager
    def meter(self, count: int) -> Iterator[Meter]:
        """Measure the time and the CPU that a block takes for ``count`` tasks."""
        application_s = self._application_cpu_s()
        database_s = self._database_cpu_s()
        meter = Meter(count, started=time.monotonic())
        yield meter
        meter.ended = meter.ended or time.monotonic()
        meter.application_cpu_s = self._application_cpu_s() - application_s
        meter.database_cpu_s = self._database_cpu_s() - database_s

    def _application_cpu_s(self) -> float:
        """Return the CPU time of the measured processes and their children, such as Celery's pool."""
        children = [child for process in self._measured for child in process.children()]
        return sum(cpu_time(process.pid) for process in [*self._measured, *children])

    def _database_cpu_s(self) -> float:
        """Return the CPU time of PostgreSQL, without our own session."""
        while True:
            backends, times = self._postgres.children(), self._postgres.cpu_times()
            pids = [process.pid for process in [self._postgres, *backends]]
            # A backend that exits meanwhile would be counted twice or not at all.
            with suppress(OSError):
                running = sum(cpu_time(pid) for pid in pids if pid != self.db.info.backend_pid)
                if set(self._postgres.children()) == set(backends):
                    break
        exited = times.children_user + times.children_system
        return running + exited


@dataclass
class Meter:
    """A measurement. The measured block may correct ``count``, ``started`` and ``ended``."""

    count: int
    started: float
    ended: float = 0.0
    application_cpu_s: float = 0.0
    database_cpu_s: float = 0.0

    @property
    def database_cpu_ms(self) -> float:
        """PostgreSQL's CPU time per task."""
        return 1000 * self.database_cpu_s / self.count

    def sample(self) -> Sample:
        cpu_ms = 1000 * self.application_cpu_s / self.count + self.database_cpu_ms
        return Sample(self.count / (self.ended - self.started), cpu_ms)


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

    def enqueue(self, count: int, **arguments: Any) -> range:
        keys = self.deployment.new_keys(count)
        self.call("enqueue", first=keys[0], count=count, **arguments)
        return keys

    @contextmanager
    def working(self) -> Iterator[None]:
        """Run a worker in this process for the duration of the block."""
        self.call("prepare")
        self.call("start")
        yield
        self.call("stop")


class Workers:
    """Running workers that are suspended between two slices.

    So they find a whole backlog, however slow its producer is, and they do not poll while another
    side is measured. They are not restarted, because a start takes longer than a slice.
    """

    def __init__(self, bench: Bench, producer: App, pids: Iterable[int]) -> None:
        self.producer, self._pids = producer, list(pids)
        bench.cleanup.callback(self._signal, signal.SIGCONT)
        self._signal(signal.SIGSTOP)

    def _signal(self, number: int) -> None:
        for pid in self._pids:
            os.kill(pid, number)

    @contextmanager
    def resumed(self) -> Iterator[None]:
        self._signal(signal.SIGCONT)
        yield
        self._signal(signal.SIGSTOP)

    def drain(self, count: int, **arguments: Any) -> Sample:
        """Enqueue tasks, and run them. The rate leaves out the wait for the first task's start."""
        deployment = self.producer.deployment
        keys = self.producer.enqueue(count, **arguments)
        with deployment.meter(count) as meter, self.resumed():
            deployment.wait_until_finished("end", keys)
        starts, ends = deployment.marks("start"), deployment.marks("end")
        meter.started = min(starts.get(key, ends[key]) for key in keys)
        meter.ended = max(ends[key] for key in keys)
        return meter.sample()


@dataclass
class Server:
    """A process that runs uvicorn."""

    deployment: Deployment
    port: int

    def post(self, requests: Iterable[Request], *, clients: int) -> list[float]:
        """Send the requests over ``clients`` connections, and return the seconds that each took.

        Any status but 2xx is an error.
        """
        remaining = iter(requests)
        durations_s: list[float] = []

        async def send_all() -> None:
            await asyncio.gather(*(self._client(remaining, durations_s) for _ in range(clients)))

        asyncio.run(asyncio.wait_for(send_all(), TIMEOUT_S))
        return durations_s

    async def _client(self, requests: Iterator[Request], durations_s: list[float]) -> None:
        # httpx would take as much CPU as the server that it measures.
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        for path, headers, body in requests:
            fields = {"host": "shop", "content-type": "application/json", **headers}
            head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
            started = time.monotonic()
            writer.write(
                f"POST {path} HTTP/1.1\r\n{head}content-length: {len(body)}\r\n\r\n".encode() + body
            )
            response = await reader.readuntil(b"\r\n\r\n")
            if length := re.search(rb"content-length: (\d+)", response, re.IGNORECASE):
                response += await reader.readexactly(int(length[1]))
            if not response.startswith(b"HTTP/1.1 2"):
                raise RuntimeError(f"POST {path} failed: {response.decode()}")
            durations_s.append(time.monotonic() - started)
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
