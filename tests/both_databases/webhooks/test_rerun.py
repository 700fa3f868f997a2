"""Rerunning handled events through a fixed handler."""

from __future__ import annotations

import asyncio
import json
import sys
from typing import Any

import pytest
from sqlalchemy import Connection
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed.cli.app import run
from landed.db.database import Database
from landed.ops.replays import plans
from landed.ops.replays.dry_run import Preview, preview
from landed.ops.replays.execution import BATCH, HandledEvents, ReplayContext, run_replay
from landed.worker.registry import ReceivedEvent
from tests.both_databases.conftest import DIGEST_KEY, AppDb
from tests.both_databases.sample_app import SampleApp, note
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


async def test_rerun_skips_only_erased_and_discarded_events(app_db: AppDb, monkeypatch, capsys):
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
