"""An application, its provider's own records, and real backups of its database."""

from __future__ import annotations

import hmac
import io
import json
import sqlite3
import subprocess
from collections import Counter
from contextlib import closing, redirect_stdout
from datetime import timedelta
from itertools import count

import httpx
import pytest
from sqlalchemy import Column, Integer, MetaData, Table, Text, create_engine, func, make_url, select
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Landed, ReceivedEvent, Result
from landed.db.schema.namespace import use_main_schema
from landed.providers import Stripe
from tests.support.async_drivers import async_url
from tests.support.internals import SystemClock, run, tables
from tests.support.sqlite import wal_url

SECRET = "whsec_of_the_tests_0123456789"
orders = Table(
    "orders",
    MetaData(),
    Column("id", Integer, primary_key=True, autoincrement=False),
    Column("sale", Text),
)


def now():
    return SystemClock().wall_ms() / 1000


class PastClock(SystemClock):
    def __init__(self, hours):
        self.hours = hours

    def wall_ms(self):
        return super().wall_ms() - self.hours * 3_600_000


class Provider:
    """The oracle. It is never restored, and it counts what it executes for each real sale."""

    def __init__(self):
        self.executed = Counter()
        self.responses = {}

    def api(self, name, **options):
        api = Api(name, f"https://{name}.example", **options)
        api.transport = httpx.MockTransport(self._respond)
        return api

    def _respond(self, request):
        key, sale = request.headers.get("idempotency-key"), json.loads(request.content)["sale"]
        if request.url.host == "post.example" or key not in self.responses:
            self.executed[request.url.path[1:], sale] += 1
            self.responses[key] = {"sale": sale}
        return httpx.Response(200, json=self.responses[key])

    def twice(self):
        return [effect for effect, times in self.executed.items() if times > 1]


class RestoredShop:
    """A process of the application. Order ids are reused after a restore, and sale names never are."""

    def __init__(self, url, provider, *, driver=None, hours_ago=0, backoff=None, **connect_args):
        self.url, self.provider, self.is_async = url, provider, driver is not None
        self.engine = create_engine(url, connect_args=connect_args)
        use_main_schema(self.engine.dialect)
        if self.is_async:
            self.sessions = async_sessionmaker(create_async_engine(async_url(url, driver)))
        else:
            self.sessions = sessionmaker(create_engine(url, connect_args=connect_args))
        landed = self.landed = Landed("shop", self.sessions)
        if hours_ago:
            landed.runtime.clock = PastClock(hours_ago)
        bank, post = provider.api("bank", idempotency_ttl=timedelta(days=1)), provider.api("post")

        def effect(api, name, **options):
            async def send(api, key: str, sale: str):
                return await api.post(f"/{name}", json={"sale": sale})

            return landed.effect(api, name=name, key="{key}", backoff=backoff, **options)(send)

        self.charge, self.mail = effect(bank, "charge"), effect(post, "mail")
        self.ship = effect(bank, "ship", stable_key=True)
        self.notify = effect(post, "notify", stable_key=True)
        self.book = effect(bank, "book")

        if self.is_async:

            async def sell(db: AsyncSession, sale: str):
                await db.run_sync(self._sell, sale)

            async def paid(event: ReceivedEvent, db: AsyncSession):
                await self.sell.later(db, event.object["id"])

            async def charged(result: Result, db: AsyncSession):
                await db.run_sync(self._book, result)

        else:

            def sell(db: Session, sale: str):
                self._sell(db, sale)

            def paid(event: ReceivedEvent, db: Session):
                self.sell.later(db, event.object["id"])

            def charged(result: Result, db: Session):
                self._book(db, result)

        self.sell = landed.job(key="{sale}")(sell)
        landed.webhooks(Stripe(SECRET)).on("charge.succeeded")(paid)
        self.charge.done(charged)

    def _insert(self, db, sale):
        """Return the next id, as SQLite's rowid or a restored sequence would."""
        id = db.scalar(select(func.coalesce(func.max(orders.c.id), 0) + 1))
        db.execute(orders.insert().values(id=id, sale=sale))
        return str(id)

    def _sell(self, db, sale):
        order = self._insert(db, sale)
        self.charge.later(db, order, sale)
        self.mail.later(db, order, sale)
        self.ship.later(db, sale, sale)
        self.notify.later(db, sale, sale)

    def _book(self, db, result):
        sale = result.arguments["sale"]
        self.book.later(db, self._insert(db, sale), sale)

    async def __aenter__(self):
        orders.metadata.create_all(self.engine)
        await self.landed.start()
        return self

    async def __aexit__(self, *_):
        await self.landed.close()
        self.engine.dispose()
        if (disposed := self.sessions.kw["bind"].dispose()) is not None:
            await disposed

    async def transact(self, work):
        if self.is_async:
            async with self.sessions.begin() as db:
                return await db.run_sync(work)
        with self.sessions.begin() as db:
            return work(db)

    async def order(self, sale):
        """Make a sale in a request."""
        await self.transact(lambda db: self._sell(db, sale))

    async def deliver(self, sale, created):
        """Deliver the webhook of a sale."""
        event = {"id": f"evt_{sale}", "type": "charge.succeeded", "created": int(created)}
        body, at = json.dumps({**event, "data": {"object": {"id": sale}}}), int(now())
        signature = hmac.digest(SECRET.encode(), f"{at}.{body}".encode(), "sha256").hex()
        transport = httpx.ASGITransport(self.landed.asgi(only="webhooks"))
        async with httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
            headers = {"stripe-signature": f"t={at},v1={signature}"}
            headers["content-type"] = "application/json"
            response = await client.post("/stripe", content=body, headers=headers)
        assert response.is_success, response.text

    async def work(self, *queues):
        # One handler at a time, because two would choose the same id.
        await self.landed.worker(queues=queues or None, concurrency=1).run_until_idle()

    def rows(self, query):
        with self.engine.connect() as conn:
            return conn.execute(query).all()

    def incidents(self):
        """Return the kinds of the open incidents, except the one that every restore has."""
        is_open = (tables.incidents.c.state != "closed") & (
            tables.incidents.c.kind != "lost_events"
        )
        return Counter(
            kind for (kind,) in self.rows(select(tables.incidents.c.kind).where(is_open))
        )


def command(url, *arguments):
    """Run ``landed restore`` and return its JSON output."""
    with redirect_stdout(io.StringIO()) as out:
        assert run(["restore", "--database", url, "--reason", "test", "--json", *arguments]) == 0
    return json.loads(out.getvalue())


class Database:
    """A database with backups by SQLite's backup API, or by pg_dump and pg_restore."""

    def __init__(self, folder, cluster=None):
        self.folder, self.cluster, self._numbers = folder, cluster, count()
        self.url = cluster.url(cluster.create()) if cluster else wal_url(f"{folder}/app.db")
        self.name = make_url(self.url).database

    def back_up(self):
        backup = self.folder / f"backup-{next(self._numbers)}"
        if self.cluster:
            self._run("pg_dump", "--format=custom", "--no-sync", f"--file={backup}")
        else:
            _copy(self.name, backup)
        return backup

    def restore(self, backup):
        if self.cluster:
            self._run("pg_restore", "--clean", "--if-exists", "--single-transaction", backup)
        else:
            _copy(backup, self.name)

    def _run(self, program, *arguments):
        target = f"--dbname={self.cluster.conninfo(self.name)}"
        subprocess.run(
            [self.cluster.binaries / program, target, *arguments], check=True, timeout=60
        )


def _copy(source, target):
    with closing(sqlite3.connect(source)) as old, closing(sqlite3.connect(target)) as new:
        old.backup(new)


def listed_incidents(url):
    """Return the incidents that ``landed incidents list`` shows."""
    with redirect_stdout(io.StringIO()) as out:
        run(["incidents", "list", "--database", url, "--json"])
    return json.loads(out.getvalue())["incidents"]


ON_SQLITE = pytest.mark.parametrize("database", ["sqlite"], indirect=True)
