"""examples/applications/subscriptions in real processes, with its own PostgreSQL, Prometheus and fake providers."""

from __future__ import annotations

import json
import os
import shutil
import signal
import socket
import sys
from collections.abc import Iterable
from itertools import count
from pathlib import Path
from typing import NamedTuple

import httpx
from examples.applications.subscriptions.fake_providers import FakeProviders
from starlette.responses import PlainTextResponse

from tests.support.serving import served
from tests.system.deployment.servers import WITHIN_S, Machine, Postgres, Process, wait_for

EXAMPLE = Path(__file__).parents[3] / "examples/applications/subscriptions"
APP = "subscriptions.main:app"
FORMS = ("embedded", "separate")
WEB_PROCESSES = 2  # as in the example's gunicorn.conf.py
WORKERS = 2
METRICS_TOKEN = "0123456789abcdef"


class Bug(NamedTuple):
    """An edit of the example's source that breaks one function."""

    function: str
    module: str
    correct: str
    broken: str


class Gateway:
    """The providers' load balancer. Each fault lists the path prefixes that it affects."""

    def __init__(self, app) -> None:
        self.app = app
        self.unavailable: tuple[str, ...] = ()
        self.loses_responses: tuple[str, ...] = ()

    async def __call__(self, scope, receive, send) -> None:
        async def discard(message) -> None:
            pass

        path = scope.get("path", "")
        if path.startswith(self.unavailable):
            await PlainTextResponse("Service unavailable", 503)(scope, receive, send)
        elif path.startswith(self.loses_responses):
            await self.app(scope, receive, discard)
            await PlainTextResponse("Bad gateway", 502)(scope, receive, send)
        else:
            await self.app(scope, receive, send)


class Deployment:
    """One installation of the service. ``form`` says where its workers run."""

    def __init__(self, machine: Machine, form: str, processes: int | None) -> None:
        self.machine = machine
        self.form = form
        self._worker_options = [] if processes is None else ["--processes", str(processes)]
        no_reuse = {"Connection": "close"}  # servers come and go
        self.http = machine.stack.enter_context(httpx.Client(timeout=60, headers=no_reuse))
        self._numbers = count(1)
        self._stopping: list[Process] = []

        # Old and new servers accept from one socket, as if they were behind a load balancer.
        self._listener = machine.stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self.providers = FakeProviders(self.url)
        self.gateway = Gateway(self.providers.app)
        self.providers_url = machine.stack.enter_context(served(self.gateway))
        self.postgres = Postgres(machine, "postgres").create()

        self._environment = self._build_environment()
        self._release = self._build_release(())
        self._run("alembic", "upgrade", "head")
        self.workers = self.start_workers()
        self.web = self._start_web()
        self._prometheus_url = self._start_prometheus()

    def deploy(self, bugs: Iterable[Bug] = ()) -> list[Process]:
        """Start a new release, and return the old one's processes, which are still running."""
        old_processes = [self.web, *self.workers]
        self._release = self._build_release(bugs)
        self.workers = self.start_workers()
        self.web = self._start_web()
        return old_processes

    def terminate(self, processes: Iterable[Process]) -> None:
        for process in processes:
            process.popen.terminate()
            self._stopping.append(process)

    def wait_for_exits(self) -> None:
        for process in self._stopping:
            status = process.popen.wait(WITHIN_S)
            assert status == 0, f"{process.log.stem} exited with {status}."

    def start_workers(self, number: int = WORKERS) -> list[Process]:
        if self.form == "embedded":
            return []
        options = ["--admin", "127.0.0.1:0", *self._worker_options]
        workers = [self._start("worker", "landed", "worker", APP, *options) for _ in range(number)]
        for worker in workers:
            self._wait_until_ready(worker, "/readyz")
        return workers

    def stop_database(self) -> None:
        """Use the fast shutdown of `pg_ctl restart`, which aborts all open transactions."""
        self.postgres.process.popen.send_signal(signal.SIGINT)
        self.postgres.process.popen.wait(WITHIN_S)

    def read_dashboard(self) -> dict:
        """Return the open ``incidents``, and the work that Landed is ``retrying``."""
        login = ("ann", self._environment["OPERATOR_PASSWORD"])
        response = self.http.get(f"{self.url}/landed/api/incidents", auth=login)
        return response.raise_for_status().json()

    def run_landed(self, *arguments: str) -> None:
        self._run("landed", *arguments, "--app", APP)

    def query_prometheus(self, query: str) -> list[dict[str, str]]:
        """Return the labels of each series that matches."""
        response = self.http.get(f"{self._prometheus_url}/api/v1/query", params={"query": query})
        return [series["metric"] for series in response.raise_for_status().json()["data"]["result"]]

    def _build_environment(self) -> dict[str, str]:
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith("LANDED_")
        }
        text = (EXAMPLE / "local.env").read_text()
        lines = text.replace("http://127.0.0.1:8001", self.providers_url).splitlines()
        return {
            **inherited,
            **dict(line.split("=", 1) for line in lines if not line.startswith("#")),
            "DATABASE_URL": self.postgres.url("owner").replace("://", "+asyncpg://"),
            "SEPARATE_WORKERS": "1" if self.form == "separate" else "0",
            "LANDED_METRICS_TOKEN": METRICS_TOKEN,
        }

    def _build_release(self, bugs: Iterable[Bug]) -> Path:
        release = self.machine.folder / f"release-{next(self._numbers)}"
        shutil.copytree(EXAMPLE, release, ignore=shutil.ignore_patterns("__pycache__", ".*"))
        for bug in bugs:
            module = release / "subscriptions" / bug.module
            source = module.read_text()
            assert source.count(bug.correct) == 1, f"{bug} no longer fits the example."
            module.write_text(source.replace(bug.correct, bug.broken))
        return release

    def _run(self, *command: str) -> str:
        return self.machine.run(
            sys.executable, "-m", *command, cwd=self._release, env=self._environment
        )

    def _start(self, role: str, *command: str, **options) -> Process:
        name = f"{role}-{next(self._numbers)}"
        return self.machine.start(
            name,
            sys.executable,
            "-m",
            *command,
            cwd=self._release,
            env=self._environment,
            **options,
        )

    def _start_web(self) -> Process:
        descriptor = self._listener.fileno()
        command = ("gunicorn", "--bind", f"fd://{descriptor}", "--no-control-socket")
        web = self._start("web", *command, pass_fds=[descriptor])
        wait_for("gunicorn", lambda: web.output().count("startup complete") >= WEB_PROCESSES)
        return web

    def _start_prometheus(self) -> str:
        job = {
            "job_name": "subscriptions",
            "metrics_path": "/landed/metrics",
            "authorization": {"credentials": METRICS_TOKEN},
            "static_configs": [{"targets": [self.url.removeprefix("http://")]}],
        }
        configuration = {
            "global": {"scrape_interval": "15s", "evaluation_interval": "15s"},
            "rule_files": ["rules.yml"],
            "scrape_configs": [job],
        }
        (self.machine.folder / "rules.yml").write_text(self._run("landed", "alert-rules"))
        (self.machine.folder / "prometheus.yml").write_text(json.dumps(configuration))
        prometheus = self.machine.start(
            "prometheus",
            "prometheus",
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=metrics",
            "--web.listen-address=127.0.0.1:0",
        )
        return self._wait_until_ready(prometheus, "/-/ready")

    def _wait_until_ready(self, process: Process, probe: str) -> str:
        """Wait for a process's readiness probe, and return its base URL."""
        port = wait_for(f"the port of {process.log.stem}", process.listening_port)
        url = f"http://127.0.0.1:{port}"
        wait_for(process.log.stem, lambda: self.http.get(url + probe).is_success)
        return url
