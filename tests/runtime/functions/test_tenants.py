"""Missing, hostile and failing tenants, operators' commands, Flask and the harness."""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack
from contextvars import ContextVar
from datetime import UTC, date, datetime, timedelta
from typing import Any

import flask
import httpx
import pytest
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import create_engine, event, func, select, text
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, ConfigurationError, Landed, Tenants
from landed.effects import Contract, Fence
from landed.flask import init_app
from landed.providers import Stripe
from landed.testing import harness, settle
from tests.runtime.functions.multi_tenant_shop import (
    CLEAN,
    GUIDE,
    SETTINGS,
    TENANTS,
    MultiTenantShop,
    create_tables,
    selector,
    stored_notes,
)
from tests.support.databases import on_sqlite
from tests.support.expiry import expire
from tests.support.internals import TenantError, all_tasks, run, tables
from tests.support.keyed import request_key
from tests.support.pages import Page

DATABASES = ["postgres"]
SECRET = "whsec_" + "a" * 32
PAIR = ("acme", "globex")
CURRENT: dict[str, Any] = {}
"""The application that `landed --app` loads."""


def __getattr__(name: str) -> Any:
    try:
        return CURRENT[name]
    except KeyError:
        raise AttributeError(name) from None


class App:
    """An application whose hook only sets a context variable, so that it also runs on SQLite."""

    def __init__(self, url: str) -> None:
        self.url, self.engine = url, create_engine(url)
        self.sessions, self.tenant = sessionmaker(self.engine), ContextVar[str]("tenant")
        self.broken: set[str] = set()
        self.ran: list[tuple[str, object]] = []
        self.requests: list[httpx.Request] = []
        self.is_losing = False
        tenants = Tenants(current=self.tenant.get, activate=self.activate)
        CURRENT["landed"] = self.landed = Landed("tests", self.sessions, tenants=tenants)

    def activate(self, tenant: str) -> Any:
        if tenant in self.broken:
            raise LookupError("no such tenant")
        token = self.tenant.set(tenant)
        yield
        self.tenant.reset(token)

    def job(self) -> Any:
        @self.landed.job(key="{order}", retries=0)
        def ship(db: Session, order: int) -> None:
            self.ran.append((self.tenant.get(), order))

        return ship

    def effect(self, api: Api | None = None, **options: Any) -> Any:
        def respond(request: httpx.Request) -> httpx.Response:
            self.requests.append(request)
            if self.is_losing:
                raise httpx.ReadTimeout("The response was lost.")
            return httpx.Response(200, json={})

        api = api or Api("bank", "https://bank.test")
        api.transport = httpx.MockTransport(respond)

        @self.landed.effect(api, key="{order}", retries=0, **options)
        def charge(api: Any, order: int) -> Any:
            return api.post("/charges", json={"order": order, "tenant": self.tenant.get()})

        return charge

    def source(self, tenant: Any) -> None:
        self.stripe = self.landed.webhooks(Stripe(SECRET), tenant=tenant)

        @self.stripe.on("paid", retries=0)
        def paid(event: Any, db: Session) -> None:
            self.ran.append((self.tenant.get(), event.id))

    def deliver(self, data: Any) -> None:
        self.landed.runtime.startup.load_secrets({}, is_sending=False)
        headers, body = self.stripe.provider.sign("paid", data, "evt_1")
        assert self.stripe.receive_sync(headers, body).status_code == 200

    async def enqueue(self, task: Any, *tenants: str) -> None:
        await self.landed.start()
        for tenant in tenants:
            with self.sessions.begin() as db, self.landed.for_tenant(tenant):
                task.later(db, 7)
        await settle(self.landed)


@pytest.fixture
def app(app_db) -> Iterator[App]:
    made = App(app_db.url)
    yield made
    asyncio.run(made.landed.close())
    made.engine.dispose()


@pytest.fixture
def cli(app, capsys):
    def command(*arguments: str) -> Any:
        capsys.readouterr()
        run([*arguments, "--app", f"{__name__}:landed", "--json"])
        output = capsys.readouterr()
        return json.loads(output.out) if output.out else output.err

    return lambda *arguments: asyncio.to_thread(command, *arguments)


@on_sqlite
async def test_job_effect_and_outbox_calls_raise_when_no_tenant_is_active(app):
    ship, charge, stock = app.job(), app.effect(), app.landed.outbox("stock", "https://stock.test")

    def place(db: Session) -> None: ...

    with app.sessions() as db:
        for call in (
            lambda: ship.later(db, 7),
            lambda: ship.cancel(db, 7),
            lambda: ship.get_sync(7),
            lambda: charge.later(db, 7),
            lambda: charge.reschedule(db, 7, after=timedelta(0)),
            lambda: stock.publish(db, "changed", {}),
            lambda: stock.publish_many(db, [("changed", {})]),
            lambda: app.landed.run_sync(place, request_key("k"), db),
            lambda: app.landed.fence(db, "account", 1),
        ):
            with pytest.raises(TenantError, match="needs a tenant"):
                call()
    with pytest.raises(TenantError, match="now needs a tenant"):
        await charge.now(7)


@on_sqlite
def test_an_invalid_tenant_configuration_raises_a_configuration_error(app):
    async def activate(tenant: str) -> AsyncIterator[None]:
        yield

    with pytest.raises(ConfigurationError, match="defined with `def`"):
        Tenants(current=app.tenant.get, activate=activate)
    with pytest.raises(ConfigurationError, match="each event needs one"):
        app.landed.inbox("orders")
    with pytest.raises(ConfigurationError, match="names no field"):
        app.source("account")
    with pytest.raises(ConfigurationError, match="tenant= needs"):
        Landed("tests", app.sessions).webhooks(Stripe(SECRET), tenant="{account}")


@on_sqlite
async def test_the_error_for_a_constant_tenant_advises_a_function_that_works(app):
    with pytest.raises(ConfigurationError, match="For a constant") as raised:
        app.source("acme")
    app.source(eval(str(raised.value).rpartition("write tenant=")[2].removesuffix(".")))
    await app.landed.start()
    await asyncio.to_thread(app.deliver, {})
    await settle(app.landed)
    assert app.ran == [("acme", "evt_1")]


@pytest.mark.slow
async def test_deduplication_stays_per_tenant_after_retention_has_deleted_the_work(app, app_db):
    ship, charge = app.job(), app.effect()
    app.source("{tenant}")
    for tenants in (PAIR[:1], PAIR):
        for tenant in tenants:
            app.deliver({"tenant": tenant})
        await app.enqueue(ship, *tenants)
        await app.enqueue(charge, *tenants)
        expire(app_db, days=60)
        with app.engine.connect() as conn:
            for table in (tables.receipts, all_tasks, tables.effects):
                assert conn.scalar(select(func.count()).select_from(table)) == 0
    assert [json.loads(one.content)["tenant"] for one in app.requests] == list(PAIR)
    assert Counter(app.ran) == {(tenant, key): 1 for tenant in PAIR for key in (7, "evt_1")}


@pytest.mark.slow
@on_sqlite
async def test_an_event_with_a_missing_or_malformed_tenant_id_is_quarantined(app, cli):
    app.source(lambda event: event.object["tenant"])
    hostile = [
        "a'; DROP TABLE x",
        "a" * 64,
        "",
        "a\n",
        "a/b",
        "a\x1fb",
        "é",
        None,
        True,
        1.5,
        ["a"],
    ]
    for data in [{}, *({"tenant": one} for one in hostile)]:
        app.deliver(data)
    await settle(app.landed)
    (incident,) = (await cli("incidents", "list"))["incidents"]
    assert (app.ran, incident["count"]) == ([], len(hostile) + 1)


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("mistake", ["raises", "selects another", "does not yield", "is missing"])
async def test_jobs_and_effects_are_parked_without_running_if_their_tenant_cannot_be_activated(
    app, mistake
):
    def select_another(_tenant: str) -> Any:
        app.tenant.set("globex")
        yield

    ship, charge, app.broken = app.job(), app.effect(), {"acme"}
    hooks = {"selects another": select_another, "does not yield": lambda _tenant: None}
    with app.sessions.begin() as db, app.landed.for_tenant("acme"):
        ship.later(db, 7), charge.later(db, 7)
    release = App(app.url)
    if mistake == "is missing":
        release.landed = Landed("tests", app.sessions)
        assert run(["admin", "remove-handler", "option tenants", "--database", app.url]) == 0
    else:
        tenants = Tenants(current=app.tenant.get, activate=hooks.get(mistake, app.activate))
        release.landed = Landed("tests", app.sessions, tenants=tenants)
    release.tenant = app.tenant
    release.job(), release.effect()
    await settle(release.landed)
    await release.landed.close()
    with app.landed.for_tenant("acme"):
        states = (await ship.get(7)).state, (await charge.get(7)).state
    assert (states, release.ran, release.requests) == (("parked", "parked"), [], [])


@pytest.mark.slow
@on_sqlite
async def test_an_effect_is_unknown_if_its_tenant_cannot_be_activated_for_the_awaitable_that_it_returned(
    app,
):
    class Sending:
        def __await__(self):
            yield

    @app.landed.effect(key="{order}", on_unknown="incident")
    def charge(api: Any, order: int) -> Any:
        app.broken.add("acme")
        return Sending()

    await app.enqueue(charge, "acme")
    with app.landed.for_tenant("acme"):
        assert (await charge.get(7)).state == "unknown"


@pytest.mark.slow
@on_sqlite
async def test_resolving_an_incident_by_a_key_that_several_tenants_share_requires_the_tenant(
    app, cli
):
    charge, app.is_losing = app.effect(), True
    await app.enqueue(charge, *PAIR)
    resolve = ("mark-succeeded", "--reason", "seen at the bank", "--no-approver")
    assert "globex:order/7" in await cli("incidents", "resolve", "order/7", *resolve)
    await cli("incidents", "resolve", "acme:order/7", *resolve)
    found = {one["tenant"]: one["state"] for one in await cli("explain", "order/7")}
    assert found == {"acme": "confirmed", "globex": "unknown"}
    assert (await cli("erase", "order/7", "--tenant", "acme"))["effects"] == 1
    assert (await cli("erase", "order/7"))["effects"] == 2


@pytest.mark.slow
@on_sqlite
async def test_resolving_a_grouped_incident_by_an_event_id_that_two_tenants_share_is_rejected(
    app, cli
):
    app.source("{tenant}")
    app.broken = set(PAIR)
    for tenant in PAIR:
        app.deliver({"tenant": tenant})
    await settle(app.landed)
    assert "several tenants" in await cli("incidents", "resolve", "evt_1", "retry")


async def test_one_tenants_effect_version_or_replacement_does_not_affect_another_tenants_effect(
    app,
):
    api = Api("bank", "https://bank.test", contract=Contract(fence=Fence()))
    charge = app.effect(api, order_by="stock", version="{order}")
    await app.landed.start()
    for tenant in PAIR:
        with app.sessions.begin() as db, app.landed.for_tenant(tenant):
            charge.later(db, 7)
    with app.sessions.begin() as db, app.landed.for_tenant("acme"):
        charge.options(replaces=7).later(db, 8)
    await settle(app.landed)
    fences = sorted(request.headers[Fence().header] for request in app.requests)
    assert [("acme" in one, one[-1]) for one in fences] == [(True, "8"), (False, "7")]
    assert "globex" in fences[1]


@pytest.mark.slow
@pytest.mark.parametrize("style", ["rls", "translate", "permanent"])
async def test_the_test_harness_keeps_tenants_separate_although_they_share_one_transaction(
    empty_postgres, style
):
    create_tables(empty_postgres)
    shop = MultiTenantShop(empty_postgres, style, None)
    with shop.engine.connect() as conn, conn.begin():
        async with harness(shop.landed, conn) as app:
            for tenant in TENANTS:
                data = {"order": 1, "metadata": {"tenant": tenant}}
                await app.receive(shop.stripe, "order.paid", data, id="evt_1")
            app.respond(shop.charge, shop.bank.respond)
            await app.settle()
            assert conn.execute(SETTINGS).one() == CLEAN
            assert conn.get_execution_options().get("schema_translate_map") is None
            await shop.run("acme", lambda db: shop.ship.later(db, 2))
            await app.settle()
            assert app.sent(shop.charge, tenant="acme") == [{"order": 1}, {"order": 2}]
            with shop.landed.for_tenant("7"):
                assert (await shop.charge.now(2)).value == {"by": "7"}
            assert len(shop.bank.charges) == 5
        conn.rollback()
    await shop.close()


@pytest.mark.slow
@pytest.mark.parametrize(("style", "driver"), [("search_path", None), ("translate", "asyncpg")])
async def test_a_requests_schema_does_not_reach_a_cron_job_in_the_harness(
    empty_postgres, style, driver
):
    create_tables(empty_postgres)
    shop = MultiTenantShop(empty_postgres, style, driver)
    async with AsyncExitStack() as stack:
        stack.push_async_callback(shop.close)
        if shop.is_async:
            conn = await stack.enter_async_context(shop.engine.connect())
            await conn.begin()
        else:
            conn = stack.enter_context(shop.engine.connect())
            conn.begin()
        async with harness(shop.landed, conn, now=datetime(2028, 2, 28, 23, tzinfo=UTC)) as app:
            await shop.run("acme", lambda db: shop.remind.later(db, 1))
            await app.settle(after=timedelta(hours=2))
    assert shop.probes == [(*CLEAN, None, None)]


@pytest.mark.slow
@pytest.mark.parametrize("driver", [None, "asyncpg"])
async def test_a_job_that_times_out_does_not_leak_its_tenant_to_later_jobs(empty_postgres, driver):
    create_tables(empty_postgres)
    shop = MultiTenantShop(empty_postgres, "permanent", driver)

    @shop.landed.job(key="{order}", timeout=0.2, retries=0)
    @shop.flavored
    def hang(db: Session, order: int) -> None:
        db.execute(text("SELECT pg_sleep(5)"))

    await shop.landed.start()
    await shop.run("acme", lambda db: hang.later(db, 1))
    await shop.landed.worker().run_until_idle()
    for day in range(1, 9):
        tick = datetime(2030, 1, day, tzinfo=UTC)
        await shop.run("acme", lambda db, tick=tick: shop.probe.later(db, tick))
    await shop.landed.worker().run_until_idle()
    with shop.landed.for_tenant("acme"):
        assert (await hang.get(1)).state == "parked"
    await shop.close()
    assert set(shop.probes) == {(*CLEAN, None, None)}


@pytest.mark.slow
async def test_the_tenant_guides_cron_webhook_and_api_credentials_examples_work(
    empty_postgres, monkeypatch
):
    monkeypatch.setenv("STRIPE_WEBHOOK_SECRET", SECRET)
    create_tables(empty_postgres)
    engine, bank = create_engine(empty_postgres), Api("bank", "https://bank.test")
    page = Page(GUIDE, sessions=sessionmaker(engine), current_user_id="anonymous", bank=bank)
    page.run_sync("ContextVar(")
    page.run_sync("regnamespace")
    page.run_sync("{metadata.tenant}")
    page.run_sync("TOKENS", TOKENS={"acme": "a", "globex": "g"})
    page.run_sync("def nightly")
    landed, now = page["landed"], datetime(2030, 1, 1, 2, tzinfo=UTC)
    with engine.connect() as conn, conn.begin():
        conn.execute(text("CREATE TABLE tenants AS SELECT unnest(ARRAY['acme', '7']) AS name"))
        async with harness(landed, conn, now=now) as app:
            await app.settle(after=timedelta(hours=2))
            with page["sessions"].begin() as db, landed.for_tenant("unknown"):
                failing = page["send_invoices"].later(db, date(2030, 1, 1))
            with pytest.raises(TenantError, match="does not exist"):
                await app.settle()
            with page["sessions"].begin() as db, landed.for_tenant("unknown"):
                assert page["send_invoices"].cancel(db, failing)
        await page.run("harness(", harness=harness, conn=conn)
        tokens = {request.headers["authorization"] for request in page["app"].requests}
        assert tokens == {"Bearer a", "Bearer g"}
    event.remove(Session, "after_begin", page["enter_tenant"])
    engine.dispose()
    assert stored_notes(empty_postgres) == {
        (one, "invoices 2030-01-01"): 1 for one in ("acme", "7")
    }


@pytest.mark.slow
async def test_flask_routes_jobs_and_effects_run_under_the_tenant_stored_in_flask_g(empty_postgres):
    create_tables(empty_postgres)
    app, db, select_tenant = flask.Flask(__name__), SQLAlchemy(), selector("rls")
    app.config["SQLALCHEMY_DATABASE_URI"] = empty_postgres
    db.init_app(app)
    page = Page(
        GUIDE, db=db, Landed=Landed, Tenants=Tenants, event=event, select_tenant=select_tenant
    )
    page.run_sync("from flask import g")
    landed, called = page["landed"], []

    def note(words: str) -> None:
        db.session.execute(text("INSERT INTO notes (text) VALUES (:words)"), {"words": words})

    @landed.effect(key="{order}", on_unknown="incident")
    def email(api: Any, order: int) -> None:
        called.append(("sync", flask.g.tenant))

    @landed.effect(key="{order}", on_unknown="incident")
    async def ping(api: Any, order: int) -> None:
        called.append(("async", flask.g.tenant))

    @landed.job(key="{order}", atomic=True)
    def ship(order: int) -> None:
        note("shipped")
        email.later(db.session, order), ping.later(db.session, order)

    @app.before_request
    def enter_tenant() -> None:
        flask.g.tenant = flask.request.headers["tenant"]

    @app.post("/orders")
    @landed.once
    def place() -> Any:
        note("placed")
        ship.later(db.session, 7)
        db.session.commit()
        return {"tenant": flask.g.tenant}

    statuses = {tenant: iter([503, 200 + number]) for number, tenant in enumerate(PAIR)}

    @app.post("/payments")
    @landed.once(on_unknown="retry")
    def pay() -> Any:
        return "", next(statuses[flask.g.tenant])

    init_app(landed, app)
    for tenant, status in zip(PAIR * 3, [503, 503, 200, 201, 200, 201], strict=True):
        headers = {"tenant": tenant, "Idempotency-Key": "payment"}
        assert app.test_client().post("/payments", headers=headers).status_code == status
    for tenant in PAIR * 2:
        headers = {"tenant": tenant, "Idempotency-Key": "k"}
        assert app.test_client().post("/orders", headers=headers).json == {"tenant": tenant}
    await settle(landed)
    await landed.close()
    with app.app_context():
        db.engine.dispose()
    assert stored_notes(empty_postgres) == {(t, w): 1 for t in PAIR for w in ("placed", "shipped")}
    assert sorted(called) == [(kind, tenant) for kind in ("async", "sync") for tenant in PAIR]
