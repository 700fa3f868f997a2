"""The harness: an application tested in one rolled back transaction, without a network."""

from __future__ import annotations

import socket
import urllib.request
from contextlib import asynccontextmanager, suppress
from dataclasses import astuple
from datetime import UTC, datetime, timedelta
from select import select as wait_readable

import httpx
import pytest
from fastapi import FastAPI
from flask import Flask
from sqlalchemy import create_engine, event, inspect, select
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, Key, Landed, ReceivedEvent, Result
from landed.aggregates import AggregateEvent, Store
from landed.fastapi import install
from landed.flask import init_app
from landed.providers import Stripe
from landed.queue.dispatch import queue_runner
from landed.testing import harness
from tests.aggregates.shop import Card, evolve_card, issue
from tests.support.async_drivers import ASYNC_DRIVERS
from tests.support.databases import AppDb, on_sqlite
from tests.support.sample_app import SampleApp, note, notes
from tests.support.sdk_clients import serve

DATABASES = ["postgres"]


@pytest.mark.slow
async def test_the_harness_runs_a_sync_application_and_raises_handler_errors_in_the_test(
    app_db: AppDb,
) -> None:
    sample_app = SampleApp(app_db)

    @sample_app.stripe.on("charge.refunded")
    def refunded(event: ReceivedEvent, db: Session) -> None:
        db.execute(note("refunded"))
        if event.object["order"] == 2:
            raise ValueError("no order 2")

    engine = create_engine(app_db.url)
    with engine.connect() as conn, conn.begin() as transaction:
        async with harness(sample_app.landed, conn) as world:
            await world.receive(sample_app.stripe, "charge.refunded", {"order": 1})
            await world.settle()
            assert conn.execute(select(notes.c.text)).scalars().all() == ["refunded"]
            await world.receive(sample_app.stripe, "charge.refunded", {"order": 2})
            with pytest.raises(ValueError, match="no order 2"):
                await world.settle()
        transaction.rollback()
    assert sample_app.notes() == []
    engine.dispose()
    sample_app.sessions.kw["bind"].dispose()
    assert inspect(app_db.engine).has_table("notes")


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_nothing_uses_the_connection_beside_a_job(app_db: AppDb, driver, monkeypatch):
    """A lease's renewal or another job would open its savepoint inside the job's own."""
    monkeypatch.setattr(queue_runner, "_RENEWALS", 10**9)  # as if each job took many seconds
    sample_app, savepoints = SampleApp(app_db, driver), []

    @sample_app.landed.job(atomic=False, concurrency=2)
    async def export(number: int) -> None:
        savepoints.clear()
        for _ in range(20):
            async with sample_app.sessions.begin() as db:
                await db.execute(note(str(number)))
        assert len(savepoints) == 20

    async with sample_app.sessions.kw["bind"].connect() as conn, conn.begin():
        event.listen(conn.sync_connection, "savepoint", lambda *_: savepoints.append(1))
        async with harness(sample_app.landed, conn) as world:
            async with sample_app.sessions.begin() as db:
                await export.later_many(db, [(1,), (2,)])
            await world.settle()
        assert len((await conn.execute(select(notes))).all()) == 40


@pytest.mark.parametrize("hour", [3600, timedelta(hours=1)], ids=["seconds", "timedelta"])
async def test_a_delay_is_the_same_in_seconds_and_as_a_timedelta(app_db: AppDb, hour):
    sample_app = SampleApp(app_db)

    @sample_app.landed.job(key="{order}")
    def remind(db: Session, order: int) -> None: ...

    with sample_app.sessions.kw["bind"].connect() as conn, conn.begin() as transaction:
        async with harness(sample_app.landed, conn) as world:
            with sample_app.sessions.begin() as db:
                remind.options(after=hour).later(db, 1)
                remind.later(db, 2)
                remind.reschedule(db, 2, after=2 * hour)
            await world.settle(after=timedelta(minutes=59))
            assert [remind.get_sync(order).state for order in (1, 2)] == ["pending", "pending"]
            await world.settle(after=hour)
            assert [remind.get_sync(order).state for order in (1, 2)] == ["done", "pending"]
        transaction.rollback()
    sample_app.sessions.kw["bind"].dispose()


@pytest.mark.slow
async def test_advancing_the_harness_clock_runs_cron_ticks_delayed_jobs_and_publications_in_order(
    app_db: AppDb,
):
    sample_app = SampleApp(app_db)
    reports = sample_app.landed.outbox("reports")  # without a URL or a secret

    @sample_app.landed.job(cron="30 2 * * *", timezone="Europe/Berlin")
    def nightly(db: Session, tick: datetime) -> None:
        reports.publish(db, "closed", tick, key="k")
        archive.options(after=timedelta(hours=30)).later(db, tick.day)

    @sample_app.landed.job(key="{day}")
    def archive(db: Session, day: int) -> None:
        reports.publish(db, "archived", day, key="k")

    with sample_app.sessions.kw["bind"].connect() as conn, conn.begin() as transaction:
        async with harness(sample_app.landed, conn, now=datetime(2027, 3, 27, tzinfo=UTC)) as world:
            await world.settle()
            assert world.published(reports) == []
            for _ in range(2):
                await world.settle(after=timedelta(days=1))
            assert [astuple(message) for message in world.published(reports)] == [
                ("closed", "2027-03-27T02:30:00+01:00", "k"),
                ("closed", "2027-03-28T03:00:00+02:00", "k"),
                ("archived", 27, "k"),
            ]
            states = (await archive.get(27)).state, archive.get_sync(28).state
            assert states == ("done", "pending")
        transaction.rollback()
    sample_app.sessions.kw["bind"].dispose()


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("client", ["urllib", "httpx", "open connection", "allowed"])
async def test_the_test_harness_blocks_an_effects_network_access_and_fails_the_test(app_db, client):
    """The effect swallows the error, as an SDK with its own retries might."""
    sample_app = SampleApp(app_db)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as pooled:
        url = f"http://127.0.0.1:{server.getsockname()[1]}"
        pooled.connect(server.getsockname())
        peer = server.accept()[0]

        def call_sync(api, order: int) -> None:
            with suppress(Exception):
                urllib.request.urlopen(url, timeout=1) if client == "urllib" else pooled.sendall(
                    b"x"
                )

        async def call_async(api, order: int) -> None:
            async with httpx.AsyncClient(verify=False) as own:
                with suppress(Exception):
                    await own.get(url, timeout=1)

        refund = sample_app.landed.effect(sample_app.api, key="{order}", on_unknown="incident")(
            call_async if client == "httpx" else call_sync
        )
        allowed = ["localhost"] if client == "allowed" else []
        with peer, sample_app.sessions.kw["bind"].connect() as conn, conn.begin():
            async with harness(sample_app.landed, conn, allow_hosts=allowed) as world:
                with sample_app.sessions.begin() as db:
                    refund.later(db, 1)
                if allowed:
                    await world.settle()
                    assert peer.recv(1) == b"x"
                else:
                    with pytest.raises(AssertionError, match=r"tried to reach 127\.0\.0\.1"):
                        await world.settle()
            assert wait_readable([server, peer], [], [], 0)[0] == []
    sample_app.sessions.kw["bind"].dispose()


async def test_the_harness_does_not_handle_aggregate_events_left_by_an_earlier_test(app_db):
    engine, seen = create_engine(app_db.url), []
    landed = Landed("tests", sessionmaker(engine), caller="anonymous")
    store = Store(landed, "memory:")
    cards = store.aggregate("card", Card(), evolve_card)

    @store.on(cards)
    def record(event: AggregateEvent, db: Session) -> None:
        seen.append(event)

    for count in (1, 2):
        with engine.connect() as conn, conn.begin() as transaction:
            async with harness(landed, conn) as world:
                await store.execute(cards["a"], issue, 1, key=Key.shared(str(count)))
                await world.settle()
            transaction.rollback()
        assert len(seen) == count
    await landed.close()
    engine.dispose()


@asynccontextmanager
async def open_world(app, **options):
    engine = app.sessions.kw["bind"]
    with engine.connect() as conn, conn.begin():
        async with harness(app.landed, conn, **options) as world:
            yield world
    engine.dispose()


@on_sqlite
@pytest.mark.parametrize("is_async", [False, True])
async def test_api_reaches_only_an_allowed_host_and_only_without_a_set_response(
    app_db, monkeypatch, is_async
):
    def post(api, order: int):
        return api.post("/v1/refunds")

    async def post_async(api, order: int):
        return await api.post("/v1/refunds")

    app = SampleApp(app_db)
    function = post_async if is_async else post
    apis = {
        "local": Stripe.api(),
        "overridden": Stripe.api(),
        "remote": Api("crm", "https://crm.example"),
    }
    effects = [
        app.landed.effect(api, name=name, key="{order}")(function) for name, api in apis.items()
    ]
    with serve(lambda _: 402) as (url, received):
        monkeypatch.setenv("STRIPE_API_URL", url)
        async with open_world(app, allow_hosts=["localhost"]) as world:
            world.respond(effects[1], httpx.Response(200, json={}))
            with app.sessions.begin() as db:
                for effect in effects:
                    effect.later(db, 1)
            await world.settle()
            assert [(await effect.get(1)).succeeded for effect in effects] == [False, True, True]
    assert (len(received), len(world.requests)) == (1, 3)


async def test_a_relative_deadline_follows_the_simulated_clock(app_db):
    app = SampleApp(app_db)
    ends = []

    @app.landed.effect(Api("crm", "https://crm.example"), key="{order}")
    async def notify(api, order: int):
        await api.post("/")

    @notify.done
    def notified(result: Result, db: Session) -> None:
        ends.append((result.state, f"{world.now:%F %R}"))

    async with open_world(app, now=datetime(2040, 1, 1, tzinfo=UTC)) as world:
        with app.sessions.begin() as db:
            for hours in (1, 3):
                notify.options(after=timedelta(hours=hours), deadline=timedelta(hours=2)).later(
                    db, hours
                )
        await world.settle(after=timedelta(days=1))
    assert ends == [("confirmed", "2040-01-01 01:00"), ("cancelled", "2040-01-01 02:00")]


async def test_a_simulated_week_does_not_poll_an_effect_that_waits_for_an_operator(app_db):
    app = SampleApp(app_db)
    statements = []

    @app.landed.effect(Api("crm", "https://crm.example"), key="{order}")
    async def notify(api, order: int):
        await api.post("/")

    async with open_world(app) as world:
        world.respond(notify, httpx.ReadError("lost"))
        with app.sessions.begin() as db:
            notify.later(db, 1)
        event.listen(
            app.sessions.kw["bind"], "after_cursor_execute", lambda *_: statements.append(1)
        )
        await world.settle(after=timedelta(days=7))
        assert (await notify.get(1)).state == "unknown"
    assert len(statements) < 7 * 24 * 4, "fewer than one statement for each of a worker's checks"


@on_sqlite
async def test_advancing_the_clock_polls_only_the_queues_with_due_tasks(app_db, monkeypatch):
    app = SampleApp(app_db)
    polled = []

    @app.landed.effect(Api("crm", "https://crm.example"), key="{order}")
    async def notify(api, order: int):
        await api.post("/")

    async def take(runner, take=queue_runner.take):
        polled.append(runner.name)
        return await take(runner)

    async with open_world(app) as world:
        world.respond(notify, httpx.ConnectError("refused"))
        with app.sessions.begin() as db:
            notify.later(db, 1)
        await world.settle()
        monkeypatch.setattr(queue_runner, "take", take)
        await world.settle(after=60)
        assert len(world.sent(notify)) > 3
    assert polled.count("handle") == 2, "at the beginning and at the end"


@on_sqlite
async def test_a_cron_job_runs_before_an_effect_that_is_due_at_its_tick(app_db):
    app = SampleApp(app_db)
    sent_before_job = []

    @app.landed.effect(Api("crm", "https://crm.example"), key="{order}")
    async def notify(api, order: int):
        await api.post("/")

    @app.landed.job(cron="0 * * * *")
    def hourly(db: Session) -> None:
        sent_before_job.append(len(world.sent(notify)))

    async with open_world(app) as world:
        tick = world.now.replace(minute=0, second=0, microsecond=0) + timedelta(hours=1)
        with app.sessions.begin() as db:
            notify.options(after=tick).later(db, 1)
        await world.settle(after=tick + timedelta(minutes=1))
        assert (sent_before_job, len(world.sent(notify))) == ([0], 1)


@on_sqlite
@pytest.mark.parametrize("framework", ["flask", "fastapi"])
async def test_each_harness_receives_the_webhooks_posted_to_a_shared_app(app_db, framework):
    engine = create_engine(app_db.url)
    landed = Landed("shop", sessionmaker(engine))
    stripe = landed.webhooks(Stripe("whsec_" + "k3Jx9Qw7" * 4))
    handled = []
    stripe.on("charge.refunded", name="refunded", atomic=False)(
        lambda event: handled.append(event.id)
    )
    if framework == "flask":
        app = Flask(__name__)
        init_app(landed, app)
    else:
        app = FastAPI()
        install(landed, app)

    async def post(id):
        stripe.provider.load_for_testing()
        headers, body = stripe.provider.sign("charge.refunded", {"id": "ch_1"}, id)
        if framework == "flask":
            return app.test_client().post("/landed/stripe", data=body, headers=headers)
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
            return await client.post("http://test/landed/stripe", content=body, headers=headers)

    for id in ("evt_1", "evt_2"):
        with engine.connect() as conn, conn.begin() as transaction:
            async with harness(landed, conn) as world:
                assert (await post(id)).status_code == 200
                await world.settle()
            transaction.rollback()
    assert handled == ["evt_1", "evt_2"]
    engine.dispose()
