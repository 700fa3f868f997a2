"""Nothing is acknowledged or sent while a synchronous standby lacks its commit.

PostgreSQL reports a cancelled wait for a standby as a success with a warning. The commit is then visible,
so a retry finds it. The databases here have ``client_min_messages=error``, which hides that warning.
"""

from __future__ import annotations

import asyncio
import inspect
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from typing import Any
from uuid import UUID

import httpx
import pytest
from fastapi import FastAPI
from sqlalchemy.ext.asyncio import async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, Problem, ReceivedEvent
from landed.aggregates import Store
from landed.fastapi import install
from landed.inbox import reader_loop
from landed.log import (
    AggregateKey,
    Applied,
    Command,
    NewEvent,
    RetryPolicy,
    SafeLoop,
    ServiceIdentity,
    connect,
    fingerprint,
)
from landed.providers import StandardWebhooks
from tests.aggregates.shop import Card, Issued, evolve_card, issue
from tests.db.connections.outages import SECRET, until
from tests.support import forked
from tests.support.logs_on_postgres import (
    DRIVERS,
    LogDatabase,
    connect_directly,
    create_application_engine,
    dsn,
)
from tests.support.memory_broker import Memory, structured
from tests.support.standby import absent_standby, cancelled_waits

pytestmark = pytest.mark.slow

each_driver = pytest.mark.parametrize("driver", [*DRIVERS, "psycopg_async"])
WARN_AT_COMMIT = """
CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE WARNING 'unrelated'; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER warn AFTER INSERT ON landed.landed_receipts INITIALLY DEFERRED
  FOR EACH ROW EXECUTE FUNCTION warn()
"""


class StandbyShop:
    """An application with each way in and out. ``sent`` lists what has left it."""

    def __init__(self, url: str, driver: str) -> None:
        self.url = url
        self.engine: Any = create_application_engine(dsn(url), driver)
        sessions: Any = async_sessionmaker if self.engine.dialect.is_async else sessionmaker
        self.landed = landed = Landed("shop", sessions(self.engine), caller="anonymous")
        self.app, self.sent = FastAPI(), []
        self.hooks = landed.webhooks(StandardWebhooks(SECRET, name="bank"))
        self.incoming, self.outgoing = Memory(), Memory()
        self.feed = landed.outbox("feed", self.outgoing)
        bank = Api("bank", "https://bank.example")
        bank.transport = httpx.MockTransport(
            lambda request: self.sent.append(request.url.path) or httpx.Response(200)
        )
        store = Store(landed)
        self.store, self.cards = store, store.aggregate("card", Card(), evolve_card)

        @landed.effect(bank, key="{name}")
        async def pay(api, name: str):
            return await api.post(f"/{name}")

        @landed.job(atomic=False, retries=0)
        def mail() -> None:
            self.sent.append("mail")

        def ignore(event: ReceivedEvent) -> None: ...

        self.pay, self.mail = pay, mail
        self.hooks.on("paid", atomic=False)(ignore)
        landed.inbox("orders", self.incoming).on("placed", atomic=False)(ignore)

        @self.app.post("/once")
        @landed.once
        async def once(name: str) -> None:
            self.sent.append(name)

        @self.app.post("/command")
        async def command(name: str, key: Key = landed.idempotency_key()) -> None:
            await store.execute(self.cards[name], issue, 1, key=key)

        gateway = store.offline_gateway(
            events=[Issued],
            key=lambda _user, name: self.cards[name],
            check=lambda *_: None,
            caller=lambda: "ann",
        )
        self.app.include_router(gateway.fastapi_router())
        install(landed, self.app)
        self.http = httpx.AsyncClient(transport=httpx.ASGITransport(self.app), base_url="http://x")

    async def request(self, kind: str, name: str) -> int:
        """Send a request, which is a retry if its name was used before. Return its status."""
        if kind == "webhook":
            headers, body = self.hooks.provider.sign("paid", {}, name)
            response = await self.http.post("/landed/bank", content=body, headers=headers)
        elif kind == "upload":
            id = str(UUID(int=len(name)))
            issued = {"id": id, "type": "issued", "version": 0, "ms": 1, "data": {"cents": 1}}
            upload = {"user": "ann", "device": id, "name": name, "events": [issued]}
            response = await self.http.post("/events", json=upload)
        else:
            headers = {"idempotency-key": f'"{kind}-{name}"'}
            response = await self.http.post(f"/{kind}?name={name}", headers=headers)
        return response.status_code

    def enqueue(self, add: Callable[[Session], object]) -> None:
        """Commit work in a transaction of the application, whose own wait may be cancelled."""
        engine = create_application_engine(dsn(self.url), "psycopg")
        with Session(engine) as db, db.begin():
            add(db)
        engine.dispose()

    def query(self, statement: str) -> list[Any]:
        with connect_directly(self.url) as conn:
            cursor = conn.execute(statement.encode())
            return [row[0] for row in cursor] if cursor.description else []


@pytest.fixture
def url(postgres_place: LogDatabase) -> Iterator[str]:
    cluster = postgres_place.cluster
    name = cluster.create()
    cluster.execute(f"ALTER DATABASE {name} SET client_min_messages = error")
    yield postgres_place.url(database=name)
    cluster.drop(name)


@asynccontextmanager
async def running(url: str, driver: str) -> AsyncIterator[StandbyShop]:
    shop = StandbyShop(url, driver)
    try:
        async with shop.http, shop.app.router.lifespan_context(shop.app):
            for kind in ("webhook", "once", "command", "upload"):
                assert await shop.request(kind, "earlier") == 200
            await until(lambda: not shop.query("SELECT 1 FROM landed.landed_tasks"))
            shop.sent.clear()
            yield shop
    finally:
        await shop.landed.close()
        if inspect.isawaitable(disposing := shop.engine.dispose()):
            await disposing


@each_driver
@pytest.mark.parametrize("kind", ["webhook", "once", "command", "upload"])
async def test_a_request_and_its_retries_get_503_until_the_standby_has_it(
    postgres_place, url, driver, kind
):
    async with running(url, driver) as shop:
        with cancelled_waits(postgres_place):
            assert [await shop.request(kind, "new") for _ in range(3)] == [503] * 3
            assert shop.sent == []
        assert [await shop.request(kind, "new") for _ in range(2)] == [200] * 2
        assert shop.sent == ["new"] * (kind == "once")
        assert (await shop.store.load(shop.cards["new"])).version == (kind in ("command", "upload"))


@each_driver
async def test_a_stored_response_is_not_replayed_before_the_standby_has_it(
    postgres_place, url, driver
):
    async with running(url, driver) as shop:
        with cancelled_waits(postgres_place):
            # The first one reads without a transaction, and the second after a failure, with one.
            assert [await shop.request("once", "earlier") for _ in range(2)] == [503] * 2
        assert await shop.request("once", "earlier") == 200
        assert shop.sent == []


@each_driver
async def test_the_worker_sends_nothing_until_the_standby_has_it(postgres_place, url, driver):
    async with running(url, driver) as shop:
        with cancelled_waits(postgres_place):
            shop.enqueue(lambda db: shop.pay.later(db, "later"))
            shop.enqueue(shop.mail.later)
            shop.enqueue(lambda db: shop.feed.publish(db, "placed", {}))
            for _ in range(2):
                with pytest.raises(Problem) as raised:
                    await shop.pay.now("now")
                assert (raised.value.status, raised.value.retryable) == (503, True)
            reclaimed = "SELECT DISTINCT kind FROM landed.landed_tasks WHERE claims > 1"
            await until(
                lambda: len(shop.query(reclaimed)) == 3 or shop.sent or shop.outgoing.messages
            )
            assert (shop.sent, shop.outgoing.messages) == ([], [])
        await until(lambda: not shop.query("SELECT 1 FROM landed.landed_tasks"))
        assert sorted(shop.sent) == ["/later", "/now", "mail"]
        assert len(shop.outgoing.messages) == 1
        assert shop.query("SELECT kind FROM landed.landed_incidents") == []


@each_driver
async def test_a_brokers_message_is_acknowledged_only_when_the_standby_has_it(
    postgres_place, url, driver, monkeypatch
):
    monkeypatch.setattr(reader_loop, "RETRY_S", 0.01)
    # Each attempt locks the stored receipt with a new transaction.
    locker = "SELECT xmax::text FROM landed.landed_receipts WHERE source = 'orders'"
    async with running(url, driver) as shop:
        await until(lambda: shop.incoming.open)
        with cancelled_waits(postgres_place):
            shop.incoming.messages.append(structured("1", {}))
            lockers: set[str] = set()
            await until(
                lambda: (
                    lockers.update(shop.query(locker))
                    or len(lockers) > 2
                    or shop.incoming.acknowledged
                )
            )
            assert shop.incoming.acknowledged == 0
        await until(lambda: shop.incoming.acknowledged == 1)


@each_driver
async def test_an_unrelated_warning_during_a_commit_changes_nothing(url, driver):
    async with running(url, driver) as shop:
        shop.query(WARN_AT_COMMIT)
        assert await shop.request("webhook", "new") == 200


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
@pytest.mark.parametrize("framework", ["django", "flask"])
def test_other_frameworks_respond_with_503_until_the_standby_has_the_commit(
    postgres_place, url, framework, driver
):
    arguments = framework, driver, str(postgres_place.cluster.sockets), url
    done = forked.run(
        [sys.executable, "-m", "tests.db.connections.standby_frameworks", *arguments], timeout=120
    )
    assert done.returncode == 0, done.stderr


def test_a_job_still_receives_the_notices_of_psycopg2(url):
    """Its connection is from Landed's pool, where it has just committed the job's claim."""
    engine = create_application_engine(dsn(url), "psycopg2")
    sessions = sessionmaker(engine)
    landed, notices = Landed("shop", sessions), []

    @landed.job
    def warn(db: Session) -> None:
        connection = db.connection().connection
        connection.cursor().execute(
            "SET LOCAL client_min_messages = warning; DO $$ BEGIN RAISE WARNING 'low stock'; END $$"
        )
        notices.extend(connection.notices)

    async def work() -> None:
        async with landed.lifespan():
            await until(lambda: notices)

    with sessions.begin() as db:
        warn.later(db)
    asyncio.run(work())
    engine.dispose()
    assert notices == ["WARNING:  low stock\n"]


FINGERPRINT = fingerprint("sell")
IDENTITY = ServiceIdentity.from_config("c0013700-0000-4000-8000-000000000001")
SALE = Command.on(
    AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3)),
    event_id=IDENTITY.event_id_of("order-1"),
    fingerprint=FINGERPRINT,
    decide=lambda _left: NewEvent(1, b"sold"),
    respond=lambda left, _version: left,
)


class Stock:
    def initial(self, key):
        return 10

    def fold(self, left, event, key):
        return left - 1

    def fingerprint_of(self, event, key):
        return FINGERPRINT


async def test_a_replay_of_the_write_loop_waits_for_the_standby(postgres_place, url):
    async with await connect(url) as log:
        policy = RetryPolicy(attempt_timeout_s=0.3)
        loop = SafeLoop(log, identity=IDENTITY, domain=Stock(), policy=policy)
        with cancelled_waits(postgres_place):
            assert [(await loop.execute(SALE)).applied for _ in range(2)] == [Applied.UNKNOWN] * 2
        with absent_standby(postgres_place):
            assert (await loop.execute(SALE)).applied is Applied.UNKNOWN
        assert (await loop.execute(SALE)).result == 9
