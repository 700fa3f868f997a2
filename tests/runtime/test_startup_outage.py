"""A process that starts during an outage waits for its database. One with wrong settings exits."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
import sys
import uuid
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager
from typing import Any

import httpx
import pytest
from fastapi import FastAPI
from sqlalchemy import NullPool, create_engine, make_url
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed, StorageError
from landed.aggregates import Event, Store, Value
from landed.cli import app as cli
from landed.fastapi import install
from tests.support import forked
from tests.support.faulty_proxy import FaultyProxy
from tests.support.postgres import Cluster
from tests.support.process_output import kill_with_children, next_line
from tests.support.sample_app import until

EACH_DRIVER = pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "asyncpg"])
WAITS = "Landed waits for the database"


class Server:
    """A database and its owner, behind a proxy that can imitate outages."""

    def __init__(self, cluster: Cluster, stack: ExitStack) -> None:
        self.cluster = cluster
        self.role, self.name = f"shop_{uuid.uuid4().hex}", cluster.create()
        stack.callback(cluster.drop, self.name)
        cluster.execute(f"CREATE ROLE {self.role} LOGIN")
        cluster.execute(f"ALTER DATABASE {self.name} OWNER TO {self.role}")
        self._socket = f"{cluster.sockets}/.s.PGSQL.{cluster.port}"
        self.proxy = stack.enter_context(FaultyProxy(self._socket))
        self.direct_url = make_url(cluster.url(self.name)).set(username=self.role)

    def url(self, driver: str = "psycopg") -> str:
        return f"postgresql+{driver}://{self.role}@127.0.0.1:{self.proxy.port}/{self.name}"

    def set_outage(self, outage: str | None) -> None:
        self.proxy.target = "/nowhere" if outage == "down" else self._socket
        self.proxy.is_stalled = outage == "silent"
        limit = 0 if outage == "full" else -1
        self.cluster.execute(f"ALTER ROLE {self.role} CONNECTION LIMIT {limit}")
        is_standby = outage == "standby"
        self.cluster.execute(
            f"ALTER ROLE {self.role} SET default_transaction_read_only = {is_standby}"
        )


@pytest.fixture
def server(postgres_cluster, monkeypatch) -> Iterator[Server]:
    monkeypatch.setattr("landed.resources.RETRY_S", 0.02)
    with ExitStack() as stack:
        yield Server(postgres_cluster, stack)


class LateShop:
    """A FastAPI application with one job."""

    def __init__(self, url: Any, *, key: str = "{order}", **options: Any) -> None:
        if "asyncpg" in str(url):
            sessions: Any = async_sessionmaker(create_async_engine(url, poolclass=NullPool))
        else:
            sessions = sessionmaker(create_engine(url, poolclass=NullPool))
        self.landed = Landed("shop", sessions, caller="anonymous", **options)
        self.shipped: list[int] = []

        @self.landed.job(atomic=False, key=key)
        def ship(order: int) -> None:
            self.shipped.append(order)

        self.ship = ship

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        self._app = FastAPI()
        install(self.landed, self._app)
        async with self._app.router.lifespan_context(self._app):
            yield

    async def probe(self) -> tuple[int, int]:
        """Return the statuses of the liveness probe and the readiness probe."""
        transport = httpx.ASGITransport(self._app)
        async with httpx.AsyncClient(transport=transport, base_url="http://shop/landed") as client:
            return (await client.get("/healthz")).status_code, (
                await client.get("/readyz")
            ).status_code


async def enqueue_elsewhere(server: Server, order: int) -> None:
    """Migrate the database and enqueue a job, in another process of the application."""
    migrate = ["migrate", "--database", str(server.direct_url)]
    assert await asyncio.to_thread(cli.run, migrate) == 0
    other = LateShop(server.direct_url)
    await other.landed.start()
    with Session(create_engine(server.direct_url, poolclass=NullPool)) as db, db.begin():
        other.ship.later(db, order)
    await other.landed.close()


@EACH_DRIVER
@pytest.mark.parametrize("outage", ["down", "full", "standby"])
@pytest.mark.parametrize("auto_migrate", [True, False])
async def test_a_web_process_starts_at_once_and_its_worker_follows(
    server, driver, outage, auto_migrate, caplog
):
    await enqueue_elsewhere(server, 7)
    server.set_outage(outage)
    shop = LateShop(server.url(driver), auto_migrate=auto_migrate)
    async with shop.serving():
        assert WAITS in caplog.text
        assert (await shop.probe(), shop.shipped) == ((200, 503), [])
        server.set_outage(None)
        await until(lambda: shop.shipped)
        assert await shop.probe() == (200, 200)


@pytest.mark.slow
async def test_a_web_process_also_waits_for_a_migration_that_follows_the_outage(server, caplog):
    server.set_outage("down")
    shop = LateShop(server.url(), auto_migrate=False)
    async with shop.serving():
        server.set_outage(None)
        await until(lambda: "landed migrate" in caplog.text)
        assert await shop.probe() == (200, 503)
        await enqueue_elsewhere(server, 7)
        await until(lambda: shop.shipped)


async def test_a_late_start_of_a_release_that_would_repeat_work_runs_nothing(server, caplog):
    await enqueue_elsewhere(server, 7)
    server.set_outage("down")
    shop = LateShop(server.url(), key="order-{order}")
    async with shop.serving():
        server.set_outage(None)
        await until(lambda: caplog.text.count("order-{order}") >= 3)
        assert (await shop.probe(), shop.shipped) == ((200, 503), [])


class Card(Value):
    cents: int = 0


class Added(Event, name="added"):
    cents: int


@pytest.mark.slow
@pytest.mark.parametrize("outage", ["down", "full", "standby"])
async def test_a_web_process_waits_for_an_event_log_on_another_server(
    server, outage, tmp_path, caplog
):
    server.set_outage(outage)
    shop = LateShop(f"sqlite:///{tmp_path}/shop.sqlite")
    store = Store(shop.landed, server.url().replace("+psycopg", ""))

    def evolve(card: Card, event: Added) -> Card:
        return Card(card.cents + event.cents)

    @store.on(store.aggregate("card", Card(), evolve), Added, atomic=False)
    def thank(event: Any) -> None: ...

    async with shop.serving():
        assert (WAITS in caplog.text, await shop.probe()) == (True, (200, 503))
        server.set_outage(None)
        async with asyncio.timeout(60):
            while await shop.probe() != (200, 200):
                await asyncio.sleep(0)


@EACH_DRIVER
@pytest.mark.parametrize(
    "mistake", ["role", "database", "no login", "no privilege", "tls", "option"]
)
async def test_wrong_settings_fail_the_startup(server, driver, mistake):
    url = server.url(driver)
    match mistake:
        case "role":
            url = url.replace(server.role, "nobody")
        case "database":
            url += "_typo"
        case "no login":
            server.cluster.execute(f"ALTER ROLE {server.role} NOLOGIN")
        case "no privilege":
            server.cluster.execute(
                f"REVOKE ALL ON DATABASE {server.name} FROM PUBLIC, {server.role}"
            )
        case "tls":
            url += "?ssl=require" if driver == "asyncpg" else "?sslmode=require"
        case "option":
            url += "?nope=1" if driver == "asyncpg" else "?options=-cnope%3D1"
    with pytest.raises(StorageError):
        async with LateShop(url).serving():
            pass


@pytest.mark.parametrize(
    "query",
    ["sslmode=required", "sslmode=verify-full&sslrootcert=missing.crt", "channel_binding=require"],
)
async def test_tls_settings_that_can_never_work_fail_the_startup(server, query):
    with pytest.raises(StorageError):
        async with LateShop(f"{server.url()}?{query}").serving():
            pass


async def test_a_sqlite_file_that_cannot_be_written_fails_the_startup(tmp_path):
    (path := tmp_path / "shop.sqlite").touch()
    with pytest.raises(StorageError, match="readonly"):
        async with LateShop(f"sqlite:///file:{path}?mode=ro&uri=true").serving():
            pass


@pytest.mark.slow
async def test_a_silent_server_delays_a_web_process_only_by_landeds_own_timeouts(
    server, monkeypatch
):
    monkeypatch.setenv("LANDED_DATABASE_TIMEOUT", "2")
    server.set_outage("silent")
    shop = LateShop(server.url(), auto_migrate=False)
    async with asyncio.timeout(60), shop.serving():  # psycopg's own is 130 seconds
        assert await shop.probe() == (200, 503)
        server.proxy.close()


async def test_the_name_of_a_server_is_not_taken_for_a_rejection(tmp_path, caplog):
    async with LateShop(
        f"postgresql+psycopg://shop@/shop?host={tmp_path}/certificate-db"
    ).serving():
        assert WAITS in caplog.text


APPLICATION = """
import os
from landed import Landed

if "DJANGO_SETTINGS_MODULE" in os.environ:
    landed = Landed("shop")
    urlpatterns = []
elif "FLASK_APP" in os.environ:
    from flask import Flask
    from flask_sqlalchemy import SQLAlchemy
    from landed.flask import init_app

    app = Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = os.environ["URL"]
    landed = Landed("shop", SQLAlchemy(app))
    init_app(landed, app)
else:
    from sqlalchemy import create_engine
    from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
    from sqlalchemy.orm import sessionmaker

    if "asyncpg" in os.environ["URL"]:
        landed = Landed("shop", async_sessionmaker(create_async_engine(os.environ["URL"])))
    else:
        landed = Landed("shop", sessionmaker(create_engine(os.environ["URL"])))

@landed.job(atomic=False, key="{order}")
def ship(order: int):
    print("shipped", order, flush=True)
"""
SETTINGS = """
import os
from sqlalchemy import make_url

url = make_url(os.environ["URL"])
server = {"NAME": url.database, "USER": url.username, "HOST": url.host, "PORT": url.port}
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", **server}}
SECRET_KEY, ROOT_URLCONF, INSTALLED_APPS = "test", "shop", ["landed.django"]
"""
COMMANDS = {
    "landed": ("landed worker shop:landed", {}),
    "processes": ("landed worker shop:landed --processes 2", {}),
    "once": ("landed worker shop:landed --once", {}),
    "flask": ("flask landed worker", {"FLASK_APP": "shop"}),
    "django": ("django landed worker", {"DJANGO_SETTINGS_MODULE": "settings"}),
    "receive": ("landed receive shop:landed --listen 127.0.0.1:0", {}),
}


@pytest.fixture
def start_command(server, tmp_path) -> Iterator[Any]:
    (tmp_path / "shop.py").write_text(APPLICATION)
    (tmp_path / "settings.py").write_text(SETTINGS)

    def start(name: str, driver: str = "psycopg") -> subprocess.Popen[str]:
        command, variables = COMMANDS[name]
        variables = {**variables, "URL": server.url(driver)}
        if name != "once":
            variables["LANDED_ADMIN"] = "127.0.0.1:0"
        process = forked.Popen(
            [sys.executable, "-m", *command.split()],
            cwd=tmp_path,
            env=os.environ | variables,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        stack.enter_context(process)
        stack.callback(kill_with_children, process)
        return process

    with ExitStack() as stack:
        yield start


def read_until(process: subprocess.Popen[str], pattern: str) -> re.Match[str]:
    lines = []
    while not (found := re.search(pattern, line := next_line(process))):
        lines.append(line)
        assert line, f"It has exited: {''.join(lines)}"
    return found


@pytest.mark.slow
@pytest.mark.parametrize("command", ["landed", "processes", "flask", "django"])
def test_a_worker_waits_alive_but_not_ready_and_then_works(server, start_command, command):
    asyncio.run(enqueue_elsewhere(server, 7))
    server.set_outage("down")
    worker = start_command(command)
    with httpx.Client(
        base_url=read_until(worker, "metrics at (.*)/metrics")[1], timeout=60
    ) as admin:
        read_until(worker, f"{WAITS}. Cannot reach")
        assert [admin.get(path).status_code for path in ("/healthz", "/readyz")] == [200, 503]
    server.set_outage(None)
    read_until(worker, "shipped 7")
    worker.terminate()
    assert worker.wait(60) == 0


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
@pytest.mark.parametrize(
    ("command", "outage"), [("landed", "down"), ("landed", "silent"), ("receive", "down")]
)
def test_sigterm_ends_a_waiting_command_cleanly(server, start_command, command, driver, outage):
    server.set_outage(outage)
    worker = start_command(command, driver)
    read_until(worker, WAITS if outage == "down" else "metrics at")
    worker.terminate()
    assert worker.wait(60) == 0, worker.stdout.read()


@pytest.mark.slow
def test_with_once_a_worker_does_not_wait(server, start_command):
    server.set_outage("down")
    worker = start_command("once")
    read_until(worker, "^landed: Cannot reach the database")
    assert worker.wait(60) == 1


@pytest.mark.slow
def test_a_receiver_of_webhooks_waits_too(server, start_command):
    server.set_outage("down")
    receiver = start_command("receive")
    read_until(receiver, WAITS)
    server.set_outage(None)
    read_until(receiver, "listening on")
