"""Flows in each framework, with tenants, and in the tools for tests."""

import sys
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import flask
import httpx
import pytest
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine, select
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Flow, Landed, Rejected
from landed.flask import init_app
from landed.testing import crash_test, harness, settle
from tests.flows.checkouts import DAY, Checkouts, write
from tests.runtime.functions import multi_tenant_shop
from tests.support import forked
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.sample_app import note, notes


@pytest.mark.slow
@pytest.mark.parametrize("database", ["sqlite", "postgres"])
def test_a_django_flow_uses_the_orm_in_its_steps_and_nowhere_else(database, request, tmp_path):
    url = (
        f"sqlite:///{tmp_path}/shop.db"
        if database == "sqlite"
        else request.getfixturevalue("empty_postgres")
    )
    script = Path(__file__).with_name("django_flows.py")
    ran = forked.run([sys.executable, str(script), url], cwd=tmp_path, timeout=120)
    assert ran.returncode == 0, ran.stderr


@pytest.mark.slow
def test_a_flask_flow_uses_db_session_in_its_steps_and_nowhere_else(app_db, monkeypatch):
    monkeypatch.setattr("landed.base.settings._FLASK_CONFIG", [])
    notes.metadata.create_all(app_db.engine)
    app = flask.Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = app_db.url
    db = SQLAlchemy(app)
    landed = Landed("tests", db)

    def reserve(order: int) -> str:
        db.session.execute(note(f"{flask.current_app.name} {order}"))
        if order == 2:
            raise Rejected("sold_out")
        return "reserved"

    @landed.flow(key="{order}")
    def checkout(flow: Flow, order: int) -> str:
        if order == 3:
            db.session.execute(note("outside a step"))
        return flow.run(reserve, order)

    init_app(landed, app)
    with app.app_context():
        for order in (1, 2, 3):
            checkout.later(db.session, order)
        db.session.commit()
        app.test_cli_runner().invoke(args="landed worker --once")
        states = [checkout.get_sync(order).state for order in (1, 2, 3)]
        landed.close_sync()
        db.engine.dispose()
    assert states == ["succeeded", "rejected", "stalled"]
    assert app_db.rows(select(notes.c.text)) == [("shop 1",)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("style", "driver"),
    [("rls", None), ("search_path", "asyncpg"), ("permanent", None), ("translate", None)],
)
async def test_tenants_with_one_key_have_flows_and_signals_of_their_own(
    empty_postgres, style, driver
):
    multi_tenant_shop.create_tables(empty_postgres)
    shop = multi_tenant_shop.MultiTenantShop(empty_postgres, style, driver)

    def record(db: Session, text: str) -> None:
        db.execute(multi_tenant_shop.notes.insert().values(text=text))

    @shop.landed.flow(key="{order}")
    def checkout(flow: Flow, order: int) -> None:
        account = flow.call(shop.charge, order)["by"]
        flow.run(record, f"{account} got {flow.wait_for(paid, timeout=DAY)}")

    paid = checkout.signal("paid", str)

    def start(db, tenant):
        db.info["tenant"] = tenant
        with shop.landed.for_tenant(tenant):
            checkout.later(db, 1)
            paid.send(db, 1, f"pi_{tenant}")

    await shop.landed.start()
    for tenant in multi_tenant_shop.TENANTS:
        if shop.is_async:
            async with shop.sessions.begin() as db:
                await db.run_sync(start, tenant)
        else:
            with shop.sessions.begin() as db:
                start(db, tenant)
    await settle(shop.landed)
    with shop.landed.for_tenant("other"):
        assert await checkout.get(1) is None
    await shop.landed.close()
    if (disposed := shop.engine.dispose()) is not None:
        await disposed
    stored = multi_tenant_shop.stored_notes(empty_postgres)
    assert {key: count for key, count in stored.items() if " got " in key[1]} == {
        (tenant, f"{tenant} got pi_{tenant}"): 1 for tenant in multi_tenant_shop.TENANTS
    }


@pytest.mark.slow
@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS[:2], indirect=["app_db"])
async def test_the_harness_runs_a_flow_on_its_clock(app_db, driver):
    shop = Checkouts(app_db, driver)

    def body(flow, order):
        began = flow.now()
        flow.call(shop.charge, order)
        flow.sleep(began + 2 * DAY)
        flow.wait_for(shop.paid, timeout=DAY)
        return (flow.now() - began).days

    shop.body = body
    async with shop, shop.sessions.kw["bind"].connect() as conn, conn.begin() as transaction:
        async with harness(shop.landed, conn) as test:
            await shop.commit(shop.checkout.later, 1)
            assert (await shop.checkout.wait(1)).steps == ["now", "charge", "sleep"]
            await test.settle(after=2.5 * DAY)
            assert await shop.state() == "running"
            await test.settle(after=DAY)
            assert ((await shop.checkout.get(1)).value, test.sent(shop.charge)) == (
                3,
                [{"order": 1}],
            )
        await transaction.rollback()


@pytest.mark.slow
async def test_crash_test_finds_that_a_flow_takes_each_step_once(tmp_path):
    executed = {}

    def create(number):
        keys = executed.setdefault(number, {})

        def respond(request):
            if request.url.path == "/ship":
                return httpx.Response(402)
            keys[request.headers["idempotency-key"]] = request.url.path
            return httpx.Response(200)

        sessions = sessionmaker(create_engine(f"sqlite:///{tmp_path}/{number}.db"))
        notes.metadata.create_all(sessions.kw["bind"])
        landed = Landed("shop", sessions)
        api = Api("acme", "https://acme.example", idempotency_ttl=DAY)
        api.transport = httpx.MockTransport(respond)

        @landed.effect(api, key="{action}")
        async def send(api, action: str) -> None:
            await api.post(f"/{action}")

        @landed.flow(key="{order}")
        def checkout(flow: Flow, order: int) -> None:
            flow.run(write, "reserved")
            flow.call(send, "charge")
            flow.sleep(DAY)
            try:
                flow.call(send, "ship")
            except Rejected:
                flow.call(send, "refund")
                flow.run(write, "released")

        return SimpleNamespace(landed=landed, sessions=sessions, checkout=checkout, keys=keys)

    def start(shop):
        with shop.sessions.begin() as db:
            shop.checkout.later(db, 1)

    async def check(shop):
        with shop.sessions() as db:
            assert list(db.scalars(select(notes.c.text))) == ["reserved", "released"]
        assert Counter(shop.keys.values()) == {"/charge": 1, "/refund": 1}
        assert (await shop.checkout.get(1)).state == "succeeded"

    boundaries = await crash_test(create, start, check)
    assert sum("flow_steps" in boundary.description for boundary in boundaries) >= 10
