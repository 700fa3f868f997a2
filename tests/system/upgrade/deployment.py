"""The shop's processes, its client and its fake provider. A release is the folder of its code."""

import os
import re
import signal
import sys
from collections import defaultdict
from contextlib import suppress
from itertools import count
from pathlib import Path

import httpx
from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse
from sqlalchemy import create_engine, text

from tests.support.serving import served
from tests.system.deployment.servers import WITHIN_S, Machine, Process, wait_for

ROOT = Path(__file__).parents[3]
NEW = ROOT / "src"
COMMANDS = {
    "web": "uvicorn shop:app --port=0",
    "worker": "landed worker shop:app --admin=127.0.0.1:0",
}
INJECTED = re.compile(
    r"Traceback .*\n(?: .*\n)+(RuntimeError: injected|\S+ThreadLimitError: notify)"
)
"""The tracebacks of an injected exception, and of an injected hang."""


class Deployment:
    """One installation of the shop. ``sent`` counts each customer's orders."""

    def __init__(self, machine: Machine, url: str) -> None:
        self.machine = machine
        self.engine = create_engine(url)
        machine.stack.callback(self.engine.dispose)
        self.is_postgres = self.engine.name == "postgresql"
        with self.engine.begin() as conn:
            key = f"id {'SERIAL' if self.is_postgres else 'INTEGER'} PRIMARY KEY"
            conn.execute(
                text(
                    f"CREATE TABLE journal ({key}, step TEXT, customer TEXT, number INT, code TEXT)"
                )
            )
        provider = FastAPI()
        provider.post("/{step}")(self._execute)
        provider_url = machine.stack.enter_context(served(provider))
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith("LANDED_")}
        self.environment.update(DATABASE_URL=url, PROVIDER_URL=provider_url, LANDED_APP="shop:app")
        self.http = machine.stack.enter_context(httpx.Client(timeout=60))
        self.processes: list[tuple[Path, Process]] = []
        self.urls: dict[Path, str] = {}
        self.sent: dict[str, int] = defaultdict(int)
        self.responses: dict[tuple[str, str, int], str] = {}
        self.executed: list[tuple[str, str, int, str | None]] = []
        self.turns = count()

    async def _execute(self, step: str, request: Request) -> JSONResponse:
        """Respond as a provider that does not deduplicate, so that its records show any repeat."""
        body = await request.json()
        data = body.get("data", body)
        fault = self.machine.folder / f"{step}.{data['customer']}.fault"
        with suppress(FileNotFoundError):
            if data["number"] == 0 and (status := int(fault.read_text())):
                fault.with_suffix(".met").touch()
                return JSONResponse({}, status)
        self.executed.append(
            (step, data["customer"], data["number"], request.headers.get("x-code"))
        )
        return JSONResponse({})

    def inject(self, step: str, customer: str, status: int = 429) -> Path:
        """Fail a step of a customer's first order, until the returned file is deleted."""
        fault = self.machine.folder / f"{step}.{customer}.fault"
        fault.write_text(str(status))
        return fault

    def _start(self, release: Path, *command: str) -> Process:
        # Not tests.support.forked, which may have imported the working tree.
        environment = self.environment | {"PYTHONPATH": f"{release}:{Path(__file__).parent}"}
        name = f"{len(self.processes):02}-{release.name}-{command[0]}"
        process = self.machine.start(name, sys.executable, "-m", *command, env=environment)
        self.processes.append((release, process))
        return process

    def start(self, release: Path, *roles: str) -> None:
        """Start a release's processes at the same time, and wait until they are ready."""
        processes = {role: self._start(release, *COMMANDS[role].split()) for role in roles}
        for role, process in processes.items():
            url = f"http://127.0.0.1:{wait_for('a port', process.listening_port)}"
            probe = f"{url}/landed/readyz" if role == "web" else f"{url}/readyz"
            wait_for(probe, lambda probe=probe: self.http.get(probe).is_success)
            if role == "web":
                self.urls[release] = url

    def stop(self, release: Path) -> None:
        """Send SIGTERM to a release's processes while they still receive requests."""
        running = [
            p for code, p in self.processes if code == release and p.popen.returncode is None
        ]
        for process in running:
            process.popen.terminate()
        del self.urls[release]
        for process in running:
            status = -signal.SIGTERM if "uvicorn" in process.popen.args else 0
            assert process.popen.wait(WITHIN_S) == status, process.log

    def run(self, release: Path, command: str, status: int = 0) -> str:
        """Run a release's ``landed`` command, and return its output."""
        process = self._start(release, "landed", *command.split())
        assert process.popen.wait(WITHIN_S) == status, process.log.read_text()
        return process.log.read_text()

    def read_dashboard(self, release: Path, path: str) -> dict:
        return self.http.get(f"{self.urls[release]}/landed/api/{path}").raise_for_status().json()

    def post(self, path: str, customer: str, number: int = 0, release: Path | None = None) -> None:
        """Send a request to ``release``, or to each in turn, until it succeeds. A repeat needs the same response."""
        data = {"id": f"{path}/{customer}/{number}", "customer": customer, "number": number}
        options = {"params": data, "json": data, "headers": {"Idempotency-Key": data["id"]}}

        def send() -> httpx.Response | None:
            urls = [self.urls[release]] if release else list(self.urls.values())
            try:
                response = self.http.post(f"{urls[next(self.turns) % len(urls)]}/{path}", **options)
            except (httpx.NetworkError, httpx.RemoteProtocolError):
                return None
            return None if "retry-after" in response.headers else response.raise_for_status()

        body = wait_for(data["id"], send).text
        first_body = self.responses.setdefault((path, customer, number), body)
        assert body == first_body or path == "landed/hooks", data

    def order(self, customer: str) -> None:
        """Send each request of a customer's next order twice."""
        for path in ["run", "once", "landed/hooks", "command"]:
            self.post(path, customer, self.sent[customer])
            self.post(path, customer, self.sent[customer])
        self.sent[customer] += 1
        next(self.turns)  # the other release gets the next order first

    def read_moves(self, release: Path, wallet: str) -> list:
        """Return the request, amount, earlier balance and code of each of a wallet's events."""
        return self.http.get(f"{self.urls[release]}/wallets/{wallet}").raise_for_status().json()

    def query(self, sql: str) -> list:
        with self.engine.connect() as conn:
            return conn.execute(
                text(sql.replace("landed_", "landed." * self.is_postgres + "landed_"))
            ).all()

    def read_records(self) -> list:
        """Return the step, customer, number and code of all that the shop and the provider have done."""
        return (
            self.query("SELECT step, customer, number, code FROM journal ORDER BY id")
            + self.executed
        )

    def check_logs(self) -> None:
        for release, process in self.processes:
            log = INJECTED.sub("", process.log.read_text())
            assert f"Landed is imported from {release}." in log, process.log
            # `explain` prints the stored tracebacks of attempts.
            assert "Traceback" not in log or "explain" in process.popen.args, process.log
            # Housekeeping repairs a stranded task, which would hide a broken trigger.
            assert "blocked without a predecessor" not in log, process.log
