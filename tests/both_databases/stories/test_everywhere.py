"""An application that calls a real API, crashed at every boundary that it passes."""

from __future__ import annotations

import shutil
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import create_engine, literal, select
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine

from landed import Landed, ReceivedEvent
from landed.effects.api import Api
from landed.providers.services import Stripe
from landed.testing import FaultyApi, crash_test, deliver
from landed.testing.boundaries import BoundaryError
from tests.both_databases.conftest import APP_NAME, DIGEST_KEY
from tests.both_databases.sample_app import SECRET, SampleApp, note, notes
from tests.support.async_drivers import async_url

pytestmark = pytest.mark.real_loop


class Shop:
    """An async application: a handler enqueues an effect and a delayed job."""

    def __init__(self, url: str, bank: FaultyApi, number: int) -> None:
        self.number = number
        self.engine = create_async_engine(url)
        self.landed = landed = Landed(APP_NAME, async_sessionmaker(self.engine))

        @landed.effect(Api("bank", bank.url, idempotency_ttl=timedelta(days=1)), key="{invoice}")
        async def collect(api: Any, invoice: str) -> None:
            await api.post("/effects", json={"invoice": invoice})

        @landed.job(key="{invoice}")
        async def remind(db: AsyncSession, invoice: str) -> None:
            await db.execute(note("reminded"))

        @landed.webhooks(Stripe(SECRET)).on("invoice.finalized")
        async def bill(event: ReceivedEvent, db: AsyncSession) -> None:
            await db.execute(note("billed"))
            await collect.later(db, event.object["id"])
            await remind.options(after=timedelta(days=3)).later(db, event.object["id"])


@pytest.mark.long
@pytest.mark.parametrize("driver", ["sqlite+aiosqlite", "postgresql+asyncpg"])
async def test_a_webhook_handler_and_its_effect_apply_once_when_crashed_at_every_commit_and_await(
    tmp_path: Path, driver: str, request, monkeypatch
):
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    urls: dict[int, str] = {}
    charges_before = 0

    def create_database(number: int) -> str:
        if "sqlite" in driver:
            path = shutil.copy(
                request.getfixturevalue("sqlite_template"), tmp_path / f"{number}.db"
            )
            return f"sqlite:///{path}"
        cluster = request.getfixturevalue("postgres_cluster")
        return cluster.url(cluster.create(request.getfixturevalue("postgres_template")))

    def make_app(number: int) -> Shop:
        nonlocal charges_before
        if number not in urls:
            charges_before, urls[number] = bank.effects, create_database(number)
            engine = create_engine(urls[number])
            notes.create(engine)
            engine.dispose()
        return Shop(async_url(urls[number], driver), bank, number)

    async def scenario(shop: Shop) -> None:
        await deliver(shop.landed, "stripe", "invoice.finalized", {"id": str(shop.number)})

    async def check(shop: Shop) -> None:
        made = bank.effects - charges_before
        assert made == 1, f"the bank made {made} charges"
        async with shop.engine.connect() as conn:
            rows = await conn.execute(notes.select().order_by(notes.c.id))
        assert [row.text for row in rows] == ["billed", "reminded"]

    with FaultyApi() as bank:
        survived = await crash_test(make_app, scenario, check)
    what = " ".join(boundary.description for boundary in survived)
    assert "before the commit of outbox, receipts" in what, what
    assert "before the commit of effect_causes, effects, notes, outbox" in what, what
    assert "after the commit of attempts, effects" in what, what
    assert "awaiting in collect" in what, what


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
async def test_the_crash_test_helper_awaits_an_async_handler_and_reports_its_error(
    app_db, monkeypatch
):
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    app = SampleApp(app_db, "sqlite+aiosqlite")

    @app.stripe.on("x")
    async def bill(event: ReceivedEvent, db: AsyncSession) -> None:
        raise ValueError(await db.scalar(select("it ran" + literal(" in its session"))))

    with pytest.raises(BoundaryError, match="ValueError: it ran in its session"):
        await crash_test(lambda _: app, lambda _: deliver(app.landed, "stripe", "x", {}), print)
