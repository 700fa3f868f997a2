"""One row's database, pooler, web server and worker."""

from __future__ import annotations

import os
import sqlite3
import subprocess
import sys
import time
from collections import Counter
from contextlib import closing
from pathlib import Path

import psutil
import psycopg
from sqlalchemy import URL, make_url

from tests.system.deployment.servers import Machine, Pgbouncer, Postgres, Process
from tests.system.hosting.bank import Bank
from tests.system.hosting.rows import Row

ROOT = Path(__file__).parents[3]
PROGRAMS = Path(sys.executable).parent
APPS = "tests.system.hosting.apps"
WEBHOOK_SECRET = "the secret of the webhooks"
POOLER_CONNECTIONS = 4
"""As many as one process has threads, so that its first requests can take all of them."""
STOP_S = 10
"""On a machine with a free processor. Python's own exit takes longer in proportion to the load."""
SQLITE_TIMEOUT_S = 60
"""SQLite's writers do not queue, so on a slow machine some lose the race for more than 5 seconds."""
WORKER_COMMANDS = {
    "django": ["django-admin", "landed", "worker"],
    "flask": ["flask", "--app", f"{APPS}.flask_shop", "landed", "worker"],
    "fastapi": ["landed", "worker", f"{APPS}.fastapi_shop:app"],
}


class Deployment:
    """Creates the database at once. ``start`` starts the application's processes."""

    def __init__(self, machine: Machine, row: Row) -> None:
        self.machine = machine
        self.row = row
        self.socket = machine.folder / "web.sock"
        self.bank = Bank()
        machine.stack.callback(self.bank.close)
        self.processes: dict[str, Process] = {}
        self.postgres: Postgres | None = None
        self._sqlite_file = machine.folder / "shop.sqlite"
        self._pooler: Pgbouncer | None = None
        self._monitor: psycopg.Connection | None = None

        url = self._create_sqlite() if row.is_sqlite else self._create_postgres()
        flags = {
            "SHOP_HAS_CARDS": row.has_aggregates,
            "SHOP_HAS_WORKER": row.is_worker_embedded,
            "SHOP_IS_BEHIND_POOLER": row.has_pooler,
            "SHOP_IS_ASGI": row.server.interface == "asgi",
        }
        self._environment = {
            **{name: value for name, value in os.environ.items() if "LANDED_" not in name},
            **{name: "1" for name, is_set in flags.items() if is_set},
            "PYTHONUNBUFFERED": "1",
            "SHOP_DATABASE_URL": url.render_as_string(),
            "SHOP_BANK_URL": self.bank.url,
            "SHOP_WEBHOOK_SECRET": WEBHOOK_SECRET,
        }
        paths = [os.environ.get("PYTHONPATH"), str(ROOT)]
        self._environment["PYTHONPATH"] = os.pathsep.join(filter(None, paths))
        if row.framework == "django":
            self._environment["DJANGO_SETTINGS_MODULE"] = f"{APPS}.django_shop.settings"
        self._migrate()

    def _create_sqlite(self) -> URL:
        self.query("CREATE TABLE marks (id integer PRIMARY KEY, kind text, number integer)")
        if self.row.driver == "sqlite-wal":
            self.query("PRAGMA journal_mode = WAL")
        dialect = "sqlite+aiosqlite" if self.row.framework == "fastapi" else "sqlite"
        query = {"timeout": str(SQLITE_TIMEOUT_S)}
        return URL.create(dialect, database=str(self._sqlite_file), query=query)

    def _create_postgres(self) -> URL:
        self.postgres = Postgres(self.machine, "postgres").create()
        self.query(
            f"""
            ALTER DATABASE shop OWNER TO app;
            ALTER ROLE app CONNECTION LIMIT {self.row.connection_limit or -1};
            SET ROLE app;
            CREATE TABLE marks (id serial PRIMARY KEY, kind text, number integer)
            """
        )
        url = self.postgres.url("app")
        monitor_url = self.postgres.url()
        if self.row.has_pooler:
            self._pooler = Pgbouncer(self.machine, self.postgres, POOLER_CONNECTIONS)
            url = self._pooler.url
            monitor_url = self._pooler.console_url
        monitor = psycopg.connect(monitor_url, autocommit=True, prepare_threshold=None)
        self._monitor = self.machine.stack.enter_context(monitor)
        return make_url(url).set(drivername=f"postgresql+{self.row.driver}")

    def _migrate(self) -> None:
        """Create Landed's tables where the guides say so. Elsewhere, the first requests race to."""
        if self.row.framework == "django":
            self.machine.run(PROGRAMS / "django-admin", "migrate", "landed", env=self._environment)
        elif self.row.has_pooler:
            self.machine.run(PROGRAMS / "landed", "migrate", "--database", self.postgres.url("app"))

    def _start(self, name: str, command: list[str], **variables: str) -> Process:
        environment = self._environment | variables | {"PGAPPNAME": name}
        program, *arguments = command
        process = self.machine.start(name, PROGRAMS / program, *arguments, env=environment)
        self.processes[name] = process
        return process

    def start(self) -> None:
        """Start the web server and the worker together, and wait for neither."""
        row = self.row
        server = row.server
        module = server.module or f"{row.framework}_shop"
        if row.framework == "django":
            module += f".{server.interface}"
        fields = {"app": f"{APPS}.{module}:app", "socket": self.socket, "processes": row.processes}
        variables = {"SHOP_ENQUEUES_AT_STARTUP": "1"} if server.enqueues_at_startup else {}
        self._start("web", [word.format(**fields) for word in server.command.split()], **variables)
        if not row.is_worker_embedded:
            options = ["--concurrency", str(row.concurrency)] if row.concurrency else []
            self._start("worker", [*WORKER_COMMANDS[row.framework], *options])

    def check_running(self) -> None:
        for name, process in self.processes.items():
            assert process.popen.poll() is None, f"The {name} process has exited."

    def recycle(self, web_processes: list[psutil.Process]) -> None:
        """Tell the server to replace its processes."""
        server = self.row.server
        master = self.processes["web"].popen
        for process in [master] if server.is_recycled_by_master else web_processes:
            process.send_signal(server.recycle_signal)

    def stop(self, name: str) -> float:
        """Send SIGTERM, require a prompt and clean exit, and return the seconds that it took."""
        process = self.processes[name]
        children = process.children()
        started = time.monotonic()
        process.popen.terminate()
        limit_s = STOP_S * (1 + os.getloadavg()[0] / os.cpu_count())
        try:
            status = process.popen.wait(limit_s)
        except subprocess.TimeoutExpired:
            raise AssertionError(
                f"The {name} process did not stop within {limit_s:.0f} s."
            ) from None
        seconds = time.monotonic() - started
        orphans = [child for child in psutil.wait_procs(children, 5)[1] if is_alive(child)]
        for orphan in orphans:
            orphan.kill()
        assert not orphans, f"The {name} process left {len(orphans)} processes behind."
        assert status == 0, f"The {name} process exited with status {status}."
        return seconds

    def query(self, statement: str) -> list[tuple]:
        if self.postgres:
            return self.postgres.query(statement)
        with closing(sqlite3.connect(self._sqlite_file, timeout=60, isolation_level=None)) as conn:
            return conn.execute(statement).fetchall()

    def count_connections(self) -> Counter[str]:
        """Count the connections of "web" and "worker" to PostgreSQL, or to the pooler before it."""
        if self._monitor is None:
            return Counter()
        statement = "SELECT application_name FROM pg_stat_activity WHERE usename = 'app'"
        cursor = self._monitor.cursor(row_factory=psycopg.rows.dict_row)
        clients = cursor.execute("SHOW CLIENTS" if self._pooler else statement)
        return Counter(client["application_name"] for client in clients)


def is_alive(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False
