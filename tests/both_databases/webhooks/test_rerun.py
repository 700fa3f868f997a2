"""Rerunning handled events through a fixed handler."""

from __future__ import annotations

import asyncio
import json
import sys
from datetime import timedelta
from typing import Any

import pytest
from sqlalchemy import Connection, select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed.cli.app import run
from landed.db.database import Database
from landed.db.tables import attempts, finished_tasks, receipts
from landed.ops.replays import plans
from landed.ops.replays.dry_run import Preview, preview
from landed.ops.replays.execution import BATCH, HandledEvents, ReplayContext, run_replay
from landed.providers import Stripe
from landed.worker.registry import ReceivedEvent
from tests.both_databases.conftest import DIGEST_KEY, AppDb
from tests.both_databases.sample_app import SECRET, SampleApp, note
from tests.both_databases.webhooks.test_catch_up import Clock
from tests.both_databases.webhooks.test_dashboard import page_of, press
from tests.support.async_drivers import ASYNC_DRIVERS


@pytest.fixture(autouse=True)
def _key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())


@pytest.mark.parametrize(
    ("app_db", "driver"), [*ASYNC_DRIVERS, ("sqlite", None)], indirect=["app_db"]
)
async def test_rerun_uses_the_fixed_handler_and_repeats_no_effect(
    app_db: AppDb, driver: str | None
) -> None:
    """Guards against a week of wrong rows that can be put right only by hand."""
    app = SampleApp(app_db, driver)
    output = "wrong"

    @app.landed.effect(app.api)
    async def tell(api: Any, customer: str) -> None:
        await api.post(f"/mails/{customer}")

    if driver is None:

        @app.stripe.on("charge.refunded")
        def refunded(event: ReceivedEvent, db: Session) -> None:
            db.execute(note(f"{event.id} {output}"))
            tell.later(db, f"{output}-{event.id}")

    else:

        @app.stripe.on("charge.refunded", name="refunded")
        async def refunded_async(event: ReceivedEvent, db: AsyncSession) -> None:
            await db.execute(note(f"{event.id} {output}"))
            await tell.later(db, f"{output}-{event.id}")

    async with app:
        for id in ("evt_1", "evt_2"):
            await app.deliver("charge.refunded", {}, id)
        await app.work()
        assert (len(app.notes()), len(app.requested)) == (2, 2)
        app_runtime = app.landed.runtime
        context = app_runtime.app_context
        replay_context = ReplayContext(
            database=Database(app_runtime.engine, context), registry=app_runtime.registry
        )
        selection = {"since_us": 0, "until_us": context.now_us() + 1000, "handler": "refunded"}
        plan = plans.ReplayPlan(
            kind=plans.RERUN, label="t", source="stripe", input="handled", selection=selection
        )
        source = HandledEvents(
            replay_context.database, "stripe", selection, not_after=context.new_id()
        )
        assert await preview(replay_context, plan, source) == Preview({"events": 2}, (), (), ())
        output = "right"
        foreseen = await preview(replay_context, plan, source)
        assert foreseen == Preview({"events": 2}, ("tell/right-evt_1", "tell/right-evt_2"), (), ())
        assert len(app.notes()) == 2, "a dry run keeps nothing"

        def approved(conn: Connection) -> Any:
            replay_id = plans.create(context.on(conn), plan, by="ann", why="wrong rows")
            plans.approve(context.on(conn), replay_id, by="bob", plan_digest=plan.digest())
            return replay_id

        replay_id = app_db.transact(approved)
        await app.work()  # the approval was the last manual step
        assert (await run_replay(replay_context, replay_id, source)).state == "completed", (
            "no harm is done"
        )
        assert sorted(app.notes()[2:]) == ["evt_1 right", "evt_2 right"]
        assert len(app.requested) == 4, "only new effects are enqueued"


async def test_a_rerun_skips_only_discarded_events_and_events_erased_before_it_reaches_them(
    app_db: AppDb, monkeypatch, capsys
):
    app, handled, is_fixed = SampleApp(app_db), [], False
    ids = [f"evt_{number:03}" for number in range(BATCH + 4)]

    @app.stripe.on("paid", retries=0)
    def paid(event: ReceivedEvent, db: Session) -> None:
        assert is_fixed or event.id != ids[-1]
        handled.append(event.id)

    async def cli(*words: str) -> Any:
        assert await asyncio.to_thread(run, [*words, "--app", "rerun_shop:landed", "--json"]) == 0
        return json.loads(capsys.readouterr().out)

    monkeypatch.setitem(sys.modules, "rerun_shop", app)
    async with app:
        for id in ids:
            await app.deliver("paid", {}, id)
        await app.work()
        page = page_of(app)
        (incident,) = (await page.get("/api/incidents")).json()["incidents"]
        assert (await press(page, incident, "discard", "fraud")).status_code == 200
        is_fixed = True
        handled.clear()
        since = ("--kind", "rerun", "--since", "2020-01-01", "--reason", "a fix")
        draft = await cli("replay", "create", "stripe", *since)
        await cli("replay", "approve", draft["replay_id"], "--plan", draft["plan_digest"])
        await app.landed.worker(queues=["replay"]).run_until_idle(rounds_max=1)
        await app.landed.worker(queues=["handle"]).run_until_idle()
        assert len(handled) == BATCH
        for erased in (ids[0], ids[-2]):
            await cli("erase", erased, "--yes")
        await app.work()
        assert sorted(handled) == ids[:-2]


async def approve_rerun(app: SampleApp, source: str, monkeypatch, capsys) -> None:
    monkeypatch.setitem(sys.modules, "rerun_shop", app)

    async def cli(*words: str) -> Any:
        command = ["replay", *words, "--app", "rerun_shop:landed", "--json"]
        assert await asyncio.to_thread(run, command) == 0
        return json.loads(capsys.readouterr().out)

    draft = await cli(
        "create", source, "--kind", "rerun", "--since", "2020-01-01", "--reason", "a fix"
    )
    await cli("approve", draft["replay_id"], "--plan", draft["plan_digest"])


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
async def test_a_rerun_skips_a_discarded_handler_task_for_as_long_as_its_event_is_retained(
    app_db: AppDb, monkeypatch, capsys
):
    app, calls = SampleApp(app_db), []
    clock = app.landed.runtime.clock = Clock()

    @app.landed.effect(app.api)
    async def remind(api: Any, order: int) -> None:
        await api.post("/mails")

    @app.stripe.on("paid")
    def paid(event: ReceivedEvent, db: Session) -> None:
        calls.append("paid")
        remind.later(db, 1, after=timedelta(days=7))

    @app.stripe.on("paid", retries=0)
    def credit(event: ReceivedEvent, db: Session) -> None:
        calls.append("credit")
        raise ValueError

    async def wait_for_days(*steps: int) -> None:
        for days in steps:
            clock.ahead_s += days * 86_400
            await app.work()
            await app.work()  # a new worker begins with a sweep

    async with app:
        await app.deliver("paid", {})
        await app.work()
        page = page_of(app)
        (incident,) = (await page.get("/api/incidents")).json()["incidents"]
        assert (await press(page, incident, "discard", "fraud")).status_code == 200
        await wait_for_days(8, 8)
        await approve_rerun(app, "stripe", monkeypatch, capsys)
        await wait_for_days(0, 15)
    assert sorted(calls) == ["credit", "paid", "paid"]
    with app_db.engine.connect() as conn:
        assert not any(conn.execute(select(t)).all() for t in (receipts, finished_tasks, attempts))


async def test_a_rerun_pauses_with_an_incident_if_an_events_order_key_cannot_be_computed(
    app_db: AppDb, monkeypatch, capsys
):
    app, keys = SampleApp(app_db), {"evt_1": "ann"}
    source = app.landed.webhooks(Stripe(SECRET), name="eu", order_by=lambda one: keys[one.id])

    @source.on("paid")
    def paid(event: ReceivedEvent, db: Session) -> None:
        db.execute(note(event.id))

    async with app:
        await source.receive(*source.provider.sign("paid", {}, "evt_1"))
        await app.work()
        keys.clear()
        await approve_rerun(app, "eu", monkeypatch, capsys)
        await app.work()
        page = page_of(app)
        (incident,) = (await page.get("/api/incidents")).json()["incidents"]
        assert ("order key" in incident["description"], app.notes()) == (True, ["evt_1"])
        keys["evt_1"] = "ann"
        assert (await press(page, incident, "resume", "fixed")).status_code == 200
        await app.work()
        assert app.notes() == ["evt_1"] * 2
