"""A provider or host that hangs or is down delays nothing else."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from typing import Any

import httpx
import pytest
from sqlalchemy import func, select
from sqlalchemy.orm import Session

from landed import Api
from landed.db.tables import effects
from landed.providers import Smtp
from tests.both_databases.conftest import DIGEST_KEY, AppDb
from tests.both_databases.sample_app import SampleApp

pytestmark = pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)


@pytest.fixture(autouse=True)
def _key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())


@pytest.mark.parametrize("kind", ["sync", "to_thread"])
async def test_effects_that_hang_delay_no_other_provider_and_no_job(
    app_db: AppDb, kind: str
) -> None:
    app, loop = SampleApp(app_db), asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(2))
    release, hanging, finished = threading.Event(), asyncio.Semaphore(0), asyncio.Semaphore(0)

    def hang(api, order: int) -> None:
        loop.call_soon_threadsafe(hanging.release)
        release.wait()

    async def hang_in_default_pool(api, order: int) -> None:
        await asyncio.to_thread(hang, api, order)

    mail = app.landed.effect(Smtp(), key="{order}", on_unknown="incident")(
        hang if kind == "sync" else hang_in_default_pool
    )

    @app.landed.effect(app.api, key="{order}")
    def pay(api, order: int) -> None:
        api.post("/payments")

    @pay.done
    def paid(result: Any, db: Session) -> None:
        loop.call_soon_threadsafe(finished.release)

    async with app, app.landed.lifespan():
        try:
            async with asyncio.timeout(15):
                with app.sessions.begin() as db:
                    for order in range(10):
                        mail.later(db, order)
                for _ in range(8 if kind == "sync" else 2):
                    await hanging.acquire()
                with app.sessions.begin() as db:
                    pay.later(db, 1)
                await finished.acquire()
        finally:
            release.set()


@pytest.mark.parametrize("kind", ["async", "sync"])
@pytest.mark.parametrize("fault", ["refuses", "hangs"])
async def test_a_dead_host_does_not_delay_the_other_hosts_of_an_api(
    app_db: AppDb, kind: str, fault: str
) -> None:
    app = SampleApp(app_db)
    release, dead = threading.Event(), []
    api = Api("customers", idempotency_ttl=timedelta(days=1), concurrency=2)

    def respond(request: httpx.Request) -> httpx.Response:
        if request.url.host == "dead.example":
            dead.append(request)
            if fault == "refuses":
                raise httpx.ConnectError("refused")
            release.wait()
        return httpx.Response(200)

    async def respond_async(request: httpx.Request) -> httpx.Response:
        return await asyncio.to_thread(respond, request)

    def deliver_sync(api, event: int, host: str):
        return api.post(f"https://{host}/hook")

    async def deliver_async(api, event: int, host: str):
        return await api.post(f"https://{host}/hook")

    api.transport = httpx.MockTransport(respond if kind == "sync" else respond_async)
    # An attempt that was only postponed does not count against `retries`.
    register = app.landed.effect(api, key="{event}", retries=0)
    deliver = register(deliver_sync if kind == "sync" else deliver_async)
    async with app:
        with app.sessions.begin() as db:
            for event in range(20):
                deliver.later(db, event, "dead.example")
        async with app.landed.lifespan():
            try:
                result = await deliver.options(wait=15).now(100, "healthy.example")
                sent = len(dead)
            finally:
                release.set()
    assert result.succeeded
    assert sent == 2 if fault == "hangs" else 5 <= sent < 12
    with app_db.engine.connect() as conn:
        parked = conn.execute(select(func.count()).where(effects.c.state == "parked")).scalar_one()
    assert parked == (len(dead) if fault == "refuses" else 0)
