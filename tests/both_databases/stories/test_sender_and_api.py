"""Essential tests with ``Landed`` on both sides: an ordered effect, and an idempotent route."""

import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from typing import Annotated, Any

import httpx
import pytest
from fastapi import Body, FastAPI
from sqlalchemy import create_engine, select
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker

from landed import Api, ApiClient, Found, InProgress, Landed, NotFound, Tombstoned
from landed.effects import Contract, Fence
from landed.fastapi import Capabilities, install, key_router
from tests.both_databases.conftest import APP_NAME, DIGEST_KEY, AppDb
from tests.both_databases.sample_app import note, notes
from tests.both_databases.stories.billing import run_worker

pytestmark = pytest.mark.real_loop


class Crm(httpx.AsyncBaseTransport):
    """The API, and the network in front of it."""

    def __init__(self, url: str) -> None:
        self.engine = create_engine(url)
        notes.create(self.engine)
        landed = Landed(APP_NAME, sessionmaker(self.engine), caller="anonymous")
        self.landed, app = landed, FastAPI()
        install(landed, app)
        app.include_router(key_router(landed, Capabilities(key_retention_s=86_400)))

        def set_plan(db: Session, plan: str) -> dict:
            db.execute(note(plan))
            return {"plan": plan}

        @app.put("/fenced")
        def fenced(plan: Annotated[str, Body(embed=True)], key=landed.idempotency_key()) -> dict:
            with Session(self.engine) as db:
                return landed.run_sync(set_plan, key, db, plan)

        @app.put("/unfenced")
        @landed.once
        def unfenced(plan: Annotated[str, Body(embed=True)]) -> dict:
            with Session(self.engine) as db, db.begin():
                return set_plan(db, plan)

        self._app = httpx.ASGITransport(app)
        self.writes: list[httpx.Request] = []
        self.first_write = "arrives"

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        if request.method == "PUT":
            self.writes.append(request)
            if len(self.writes) == 1 and self.first_write != "arrives":
                if self.first_write == "loses its response":
                    await self._app.handle_async_request(request)
                raise httpx.ReadTimeout("no response", request=request)
        return await self._app.handle_async_request(request)

    async def deliver_delayed_request(self) -> int:
        return (await self._app.handle_async_request(self.writes[0])).status_code

    def plans(self) -> list[str]:
        """Return every plan that was applied, in order."""
        with self.engine.connect() as conn:
            return list(conn.execute(select(notes.c.text).order_by(notes.c.id)).scalars())


class Shop:
    """The sender. The API deduplicates, but no contract says so, so nothing is resent."""

    def __init__(self, path: Path, crm: Crm) -> None:
        self.engine = create_async_engine(f"sqlite+aiosqlite:///{path}")
        self.sessions = async_sessionmaker(self.engine)
        self.landed = Landed(APP_NAME, self.sessions)
        self._crm = crm

    @asynccontextmanager
    async def running(self, *controls: str) -> AsyncIterator[None]:
        has_fence = "fence" in controls
        provider = Api("crm", "http://crm", contract=Contract(fence=Fence() if has_fence else None))
        provider.transport = self._crm
        order: dict[str, Any] = {"version": "{revision}", "latest_wins": True} if has_fence else {}

        @self.landed.effect(provider, key="{user}/{revision}", order_by="{user}", **order)
        async def set_plan(api: ApiClient, user: int, revision: int, plan: str) -> httpx.Response:
            path = "/fenced" if has_fence else "/unfenced"
            return await api.put(path, json={"plan": plan}, headers={"idempotency-key": api.key})

        async def find(api: ApiClient, user: int, revision: int, plan: str) -> object:
            response = await api.get(f"/idempotency-keys/{api.key}")
            if response.headers["landed-key-state"] == "completed":
                return Found(response.json())
            return NotFound() if response.status_code == 404 else InProgress()

        async def forbid(api: ApiClient, user: int, revision: int, plan: str) -> object:
            response = await api.post(f"/idempotency-keys/{api.key}/tombstone")
            if response.status_code == 409:
                return Found(response.json())
            response.raise_for_status()
            return Tombstoned()

        if "lookup" in controls:
            set_plan.lookup(find)
        if "tombstone" in controls:
            set_plan.tombstone(forbid)
        self.set_plan = set_plan
        await self.landed.start()
        try:
            yield
        finally:
            await self.landed.close()
            await self.engine.dispose()

    async def change_plan(self, revision: int, plan: str) -> None:
        async with self.sessions.begin() as db:
            await self.set_plan.later(db, 7, revision, plan)
        await run_worker(self.landed)
        async with self.sessions.begin() as db:  # an effect behind an older one polls once a second
            await self.set_plan.reschedule(db, f"7/{revision}", after=timedelta(0))
        await run_worker(self.landed)

    async def states(self) -> list[str]:
        return [(await self.set_plan.get(f"7/{revision}")).state for revision in (1, 2)]


@pytest.fixture
def crm(app_db: AppDb, monkeypatch: pytest.MonkeyPatch) -> Iterator[Crm]:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    api = Crm(app_db.url)
    yield api
    api.landed.close_sync()
    api.engine.dispose()


@pytest.fixture
def shop(crm: Crm, sqlite_template: Path, tmp_path: Path) -> Shop:
    return Shop(shutil.copy(sqlite_template, tmp_path / "shop.db"), crm)


async def test_a_delayed_old_request_is_rejected_by_the_apis_fence(shop: Shop, crm: Crm):
    async with shop.running("fence"):
        crm.first_write = "is delayed"
        await shop.change_plan(1, "pro")
        await shop.change_plan(2, "free")
        assert [write.headers["landed-fence"] for write in crm.writes] == [
            "crm/user%2F7/1",
            "crm/user%2F7/2",
        ]
        assert await crm.deliver_delayed_request() == 412
        assert crm.plans() == ["free"]
        assert (await shop.set_plan.get("7/1")).succeeded is None, (
            "the sender never saw the rejection"
        )
        assert (await shop.set_plan.get("7/2")).succeeded is True


async def test_an_effect_enqueued_after_a_newer_version_is_rejected_by_the_apis_fence(
    shop: Shop, crm: Crm
):
    async with shop.running("fence"):
        await shop.change_plan(2, "free")
        await shop.change_plan(1, "pro")
        assert await shop.states() == ["fenced", "confirmed"]
        assert (len(crm.writes), crm.plans()) == (2, ["free"])


async def test_a_delayed_old_request_is_rejected_by_a_tombstone(shop: Shop, crm: Crm):
    async with shop.running("tombstone"):
        crm.first_write = "is delayed"
        await shop.change_plan(1, "pro")
        await shop.change_plan(2, "free")
        assert await shop.states() == ["fenced", "confirmed"]
        assert await crm.deliver_delayed_request() == 410
        assert crm.plans() == ["free"]


@pytest.mark.parametrize("control", ["lookup", "tombstone"])
async def test_an_effect_whose_response_was_lost_is_confirmed_by_a_lookup_and_not_resent(
    shop: Shop, crm: Crm, control: str
):
    async with shop.running(control):
        crm.first_write = "loses its response"
        await shop.change_plan(1, "pro")
        await shop.change_plan(2, "free")
        assert await shop.states() == ["confirmed", "confirmed"]
        assert (await shop.set_plan.get("7/1")).value == {"plan": "pro"}
        assert (len(crm.writes), crm.plans()) == (2, ["pro", "free"])
