"""A backfill's dry run calls the application's handlers, sync or async, and stores nothing."""

from __future__ import annotations

import json

import pytest
from sqlalchemy import func, select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ReceivedEvent
from landed.db.database import Database
from landed.db.tables import effects, receipts
from landed.ops.replays import plans
from landed.ops.replays.dry_run import preview
from landed.ops.replays.execution import DeliveryFile, ReplayContext
from tests.both_databases.conftest import DIGEST_KEY
from tests.both_databases.sample_app import SampleApp, note


@pytest.mark.parametrize(
    ("app_db", "driver"),
    [("sqlite", None), ("sqlite", "sqlite+aiosqlite"), ("postgres", "postgresql+asyncpg")],
    indirect=["app_db"],
)
async def test_a_replay_dry_run_reports_effects_and_handler_failures_and_stores_nothing(
    app_db, driver, tmp_path, monkeypatch
):
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    app = SampleApp(app_db, driver)

    @app.landed.effect(app.api, on_unknown="incident")
    async def refund(api, order: int) -> None: ...

    def handle(event: ReceivedEvent, db: Session) -> None:
        db.execute(note("handled"))
        refund.later(db, event.object["order"])
        db.commit()
        if event.object["order"] == 2:
            raise ValueError("no order 2")

    async def handle_async(event: ReceivedEvent, db: AsyncSession) -> None:
        await db.run_sync(lambda session: handle(event, session))

    app.stripe.on("x", name="handle")(handle_async if driver else handle)
    async with app:
        deliveries = [app.stripe.provider.sign("x", {"order": n}, f"evt_{n}") for n in (1, 2, 3)]
        file = tmp_path / "deliveries.jsonl"
        file.write_text(
            "\n".join(json.dumps({"headers": h, "body": b.decode()}) for h, b in deliveries)
        )
        app_runtime = app.landed.runtime
        context = ReplayContext(
            database=Database(app_runtime.engine, app_runtime.app_context),
            registry=app_runtime.registry,
        )
        plan = plans.ReplayPlan(
            kind="backfill",
            label="test",
            source="stripe",
            input="file",
        )
        found = await preview(context, plan, DeliveryFile(file))
    assert found.effects == ("refund/1", "refund/3")
    assert found.failures == ("evt_2: stripe.handle/x: ValueError: no order 2",)
    with app_db.engine.connect() as conn:
        counts = [conn.scalar(select(func.count()).select_from(t)) for t in (receipts, effects)]
    assert (app.notes(), counts) == ([], [0, 0])
