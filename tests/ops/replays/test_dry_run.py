"""A dry run of a replay rejects work that a handler enqueues in another transaction."""

from __future__ import annotations

import asyncio
import json
import sys
import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Self

import pytest
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from tests.support import forked
from tests.support.databases import AppDb, on_postgres
from tests.support.internals import effects, run
from tests.support.internals import tasks as task_rows
from tests.support.sample_app import SampleApp, until

REJECTED = "A dry run cannot enqueue or change work in another transaction"
CALLS = {
    "later": lambda app, db: app.remind.later(db, 2),
    "later_many": lambda app, db: app.remind.later_many(db, [(2,)]),
    "cancel": lambda app, db: app.ship.cancel(db, 1),
    "reschedule": lambda app, db: app.ship.reschedule(db, 1, after=5),
    "effect": lambda app, db: app.charge.later(db, 2),
    "publish": lambda app, db: app.outbox.publish(db, "shipped", {}),
    "publish_many": lambda app, db: app.outbox.publish_many(db, [("shipped", {})]),
}


class DryRunShop(SampleApp):
    """An application whose handler calls ``in_dry_run`` with its session, except for a live event."""

    def __init__(self, db: AppDb, driver: str | None = None) -> None:
        super().__init__(db, driver)
        self.in_dry_run: Any = None
        self.outbox = self.landed.outbox("orders", SimpleNamespace(send=lambda _message: None))

        @self.landed.job(atomic=False, key="{order}")
        def ship(order: int) -> None: ...

        @self.landed.job(atomic=False, key="{order}")
        def remind(order: int) -> None: ...

        @self.landed.effect(self.api, key="{order}")
        async def charge(api: Any, order: int) -> None:
            await api.post(f"/{order}")

        def paid(event: ReceivedEvent, db: Session) -> None:
            if event.origin == "live":
                ship.options(after=3600).later(db, 1)
            else:
                self.in_dry_run(db)

        async def paid_async(event: ReceivedEvent, db: AsyncSession) -> None:
            if event.origin == "live":
                await ship.options(after=3600).later(db, 1)
            else:
                await self.in_dry_run(db)

        self.ship, self.remind, self.charge = ship, remind, charge
        self.stripe.on("paid", name="paid")(paid_async if driver else paid)

    async def __aenter__(self) -> Self:
        await super().__aenter__()
        await self.deliver("paid", {})
        await self.work()
        return self

    async def preview(self) -> dict[str, list[str]]:
        """Return the report of a dry run from the dashboard."""
        found, *_ = (await self.http("GET", "/api/find", params={"q": "evt_1"})).json()["found"]
        return (await self.http("POST", f"/api/handled/{found['event']}", json={})).json()

    def stored_work(self) -> list[Any]:
        return [*self.db.rows(task_rows.select().order_by("task_id")), self.db.count(effects)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("app_db", "driver"),
    [
        ("sqlite", None),
        pytest.param("postgres", None, marks=pytest.mark.slow),
        pytest.param("postgres", "postgresql+asyncpg", marks=pytest.mark.slow),
    ],
    indirect=["app_db"],
)
async def test_a_dry_run_rejects_each_call_in_a_second_session_and_not_in_its_own(app_db, driver):
    def in_second_session(_db: Session) -> None:
        with app.sessions.begin() as other:
            call(app, other)

    async def in_second_async_session(_db: AsyncSession) -> None:
        async with app.sessions.begin() as other:
            await call(app, other)

    async with DryRunShop(app_db, driver) as app:
        before = app.stored_work()
        for name, call in CALLS.items():
            app.in_dry_run = in_second_async_session if driver else in_second_session
            assert [REJECTED in each for each in (await app.preview())["failures"]] == [True], name
            app.in_dry_run = lambda db, call=call: call(app, db)
            report = await app.preview()
            assert (report["failures"], len(report["tasks"] + report["effects"])) == ([], 1), name
        assert app.stored_work() == before


@pytest.mark.slow
@on_postgres
async def test_a_dry_run_rejects_a_call_that_is_not_awaited(app_db):
    async def forget_await(_db: AsyncSession) -> None:
        async with app.sessions.begin() as other:
            app.ship.later(other, 2)

    async with DryRunShop(app_db, "postgresql+asyncpg") as app:
        app.in_dry_run, before = forget_await, app.stored_work()
        (failure,) = (await app.preview())["failures"]
        assert (REJECTED in failure, app.stored_work()) == (True, before)


@on_postgres
async def test_a_dry_run_rejects_now(app_db):
    async with DryRunShop(app_db) as app:
        app.in_dry_run, before = lambda _db: app.charge.now_sync(2), app.stored_work()
        (failure,) = (await app.preview())["failures"]
        assert ("a transaction is open" in failure, app.stored_work()) == (True, before)


@on_postgres
async def test_a_dry_run_accepts_a_second_session_on_its_own_connection(app_db):
    def share_connection(db: Session) -> None:
        with Session(db.connection()) as other, other.begin():
            app.charge.later(other, 2)

    async with DryRunShop(app_db) as app:
        app.in_dry_run, before = share_connection, app.stored_work()
        report = await app.preview()
        assert (report["failures"], report["effects"]) == ([], ["charge/2"])
        assert app.stored_work() == before


@on_postgres
async def test_other_requests_enqueue_during_and_after_a_dry_run(app_db):
    has_started, may_finish = threading.Event(), threading.Event()
    async with DryRunShop(app_db) as app:
        app.in_dry_run = lambda _db: (has_started.set(), may_finish.wait(60))
        preview = asyncio.create_task(app.preview())
        try:
            await until(has_started.is_set)
            app.enqueue(app.ship, 2)
            await asyncio.to_thread(app.enqueue, app.ship, 3)
        finally:
            may_finish.set()
        assert (await preview)["failures"] == []
        app.enqueue(app.ship, 4)
        assert [(await app.ship.get(order)).state for order in (2, 3, 4)] == ["pending"] * 3


@pytest.mark.slow
@on_postgres
async def test_the_command_reports_the_rejection_and_a_real_replay_enqueues(
    app_db, monkeypatch, capsys
):
    async with DryRunShop(app_db) as app:
        module = SimpleNamespace(landed=app.landed, __spec__=None, __name__="dry_shop")
        monkeypatch.setitem(sys.modules, "dry_shop", module)
        app.in_dry_run = lambda _db: app.enqueue(app.remind, 2)
        replay = ["replay", "stripe", "--since", "2020-01-01T00:00Z", "--app", "dry_shop:landed"]
        assert await asyncio.to_thread(run, [*replay, "--dry-run"]) == 1
        assert (REJECTED in capsys.readouterr().out, await app.remind.get(2)) == (True, None)
        assert await asyncio.to_thread(run, [*replay, "--approved-by", "ann", "--rate", "99"]) == 0
        await app.work()
        assert (await app.remind.get(2)).state == "done"


DJANGO_SETUP = """
import django
from django.conf import settings
from django.core.management import call_command
from django.db import transaction

sqlite = {"ENGINE": "django.db.backends.sqlite3"}
settings.configure(
    INSTALLED_APPS=["landed.django"],
    DATABASES={"default": sqlite | {"NAME": "a.sqlite"}, "other": sqlite | {"NAME": "b.sqlite"}},
)
django.setup()

def start():
    for alias in settings.DATABASES:
        call_command("migrate", database=alias, verbosity=0)
"""
DJANGO = """
landed, other = Landed("shop"), Landed("other", using="other")
ship, audit = define_job(landed, "ship"), define_job(other, "audit")

def in_own_transaction():
    ship.later()
    transaction.on_commit(ship.later)
    transaction.on_commit(ship.later, using="other")

in_other_transaction = audit.later
"""
SQLALCHEMY_IN_DJANGO = """
from sqlalchemy import create_engine

landed, other = Landed("shop", create_engine("sqlite:///c.sqlite")), Landed("other")
ship, audit = define_job(landed, "ship"), define_job(other, "audit")

def in_own_transaction(db):
    ship.later_many(db, [(), ()])

in_other_transaction = audit.later
"""
FLASK = """
from flask import Flask
from flask_sqlalchemy import SQLAlchemy
from landed.flask import init_app

app, db = Flask("shop"), SQLAlchemy()
landed = other = Landed("shop", db, caller="anonymous")
ship = define_job(landed, "ship")

def in_own_transaction():
    ship.later(db.session)
    with app.app_context():
        ship.later(db.session)

def in_other_transaction():
    with Session(db.engine) as own, own.begin():
        ship.later(own)

def start():
    app.config["SQLALCHEMY_DATABASE_URI"] = f"sqlite:///{os.getcwd()}/a.sqlite"
    db.init_app(app)
    init_app(landed, app)
"""
SCRIPT = """
import asyncio, json, os
import httpx
from sqlalchemy.orm import Session
from landed import Landed, Operator
from landed.providers import Stripe

ran = []

def define_job(landed, name):
    return landed.job(lambda: ran.append(name), name=name, atomic=False)

{framework}
stripe = landed.webhooks(Stripe("whsec_of_the_tests_0123456789"))

@stripe.on("paid", atomic=True)
def own(event, {parameter}):
    event.origin == "live" or in_own_transaction({argument})

@stripe.on("paid", atomic=True)
def second(event, {parameter}):
    event.origin == "live" or in_other_transaction()

async def main():
    await landed.start()
    transport = httpx.ASGITransport(landed.asgi(auth=lambda _: Operator("ann")))
    async with httpx.AsyncClient(transport=transport, base_url="https://localhost") as client:
        async def handle(id):
            headers, body = stripe.provider.sign("paid", dict(), id)
            await client.post("/stripe", content=body, headers=headers)
            await landed.worker().run_until_idle()

        await handle("evt_1")
        found, *_ = (await client.get("/api/find?q=evt_1")).json()["found"]
        report = (await client.post("/api/handled/" + found["event"], json=dict())).json()
        await handle("evt_2")  # its commit must not run the dry run's on_commit functions
    await other.start()
    await other.worker().run_until_idle()
    await landed.close()
    await other.close()
    print(json.dumps([report, ran]))

start()
asyncio.run(main())
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "framework",
    [DJANGO_SETUP + DJANGO, DJANGO_SETUP + SQLALCHEMY_IN_DJANGO, FLASK],
    ids=["django", "sqlalchemy-in-django", "flask"],
)
def test_a_dry_run_in_a_framework_stores_nothing(framework: str, tmp_path: Path):
    parameter, argument = ("db: Session", "db") if SQLALCHEMY_IN_DJANGO in framework else ("", "")
    script = SCRIPT.format(framework=framework, parameter=parameter, argument=argument)
    (tmp_path / "shop.py").write_text(script)
    process = forked.run([sys.executable, "shop.py"], cwd=tmp_path, timeout=100)
    assert process.returncode == 0, process.stderr
    report, ran = json.loads(process.stdout)
    (failure,) = report["failures"]
    assert ("second" in failure, REJECTED in failure) == (True, True), failure
    assert (report["tasks"], ran) == (["new job ship"] * 2, [])
