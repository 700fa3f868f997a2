"""One lifecycle: a test's own session, a mounted application, and a separate worker."""

import itertools

import httpx
import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from sqlalchemy import create_engine, func, select, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, sessionmaker
from starlette.applications import Starlette

from landed import ConfigurationError, Landed
from landed.fastapi import install
from tests.support.databases import on_sqlite
from tests.support.internals import tasks as task_rows


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
@on_sqlite
async def test_a_route_can_enqueue_work_through_an_overridden_session_on_another_database_only_under_pytest(
    shop, request, monkeypatch, kind
):
    @shop.landed.job
    def remind(db: Session): ...

    @shop.landed.effect(key="{order}", on_unknown="incident")
    def mail(api, order: int): ...

    @shop.route("/")
    @shop.once
    def place(db: shop.Db):
        remind.later(db)
        mail.later(db, 1)
        db.commit()

    url = "sqlite:///" + str(request.getfixturevalue("tmp_path") / "test.sqlite")
    engine = create_engine(url if kind == "sqlite" else request.getfixturevalue("empty_postgres"))
    with Session(engine) as db:
        shop.app.dependency_overrides[shop.get_db] = lambda: db
        with monkeypatch.context() as production:
            production.delenv("PYTEST_CURRENT_TEST")
            with pytest.raises(ConfigurationError, match="no worker would run"):
                await shop.post(key="p" * 20)
            assert TestClient(shop.app).post("/", headers={"idempotency-key": "t" * 20}).is_success
        assert [(await shop.post()).status_code for _ in "ab"] == [200, 200]
        assert db.scalar(select(func.count()).select_from(task_rows)) == 3
    engine.dispose()


@on_sqlite
@pytest.mark.parametrize("advice", [None, "install", "lifespan", "worker=False"])
async def test_a_mounted_app_rejects_effects_unless_a_worker_is_started_or_declared_external(
    shop, advice
):
    landed, inner = Landed("tests", sessionmaker(shop.engine)), FastAPI()
    outer = Starlette(lifespan=landed.lifespan) if advice == "lifespan" else FastAPI()
    if advice == "install":
        install(landed, outer)
    install(landed, inner, worker=advice not in ("install", "worker=False"))
    outer.mount("/api", inner)

    @landed.effect(key="{order}", on_unknown="incident")
    def mail(api, order: int): ...

    @inner.post("/")
    async def send():
        return (await mail.options(wait=0 if advice == "worker=False" else 30).now(1)).succeeded

    client = httpx.AsyncClient(transport=httpx.ASGITransport(outer), base_url="http://shop")
    async with outer.router.lifespan_context(outer), client:
        if advice is None:
            with pytest.raises(ConfigurationError, match="outermost application too"):
                await client.post("/api/")
        else:
            assert (await client.post("/api/")).status_code == (
                409 if advice == "worker=False" else 200
            )
    await landed.close()


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("is_async", [False, True])
async def test_landed_logs_every_enqueued_job_that_is_lost_because_its_session_closes_without_a_commit(
    shop, caplog, is_async
):
    """The oracle is the job table: a job that is missing without an explicit rollback must be logged."""

    @shop.landed.job(key="{number}")
    def remind(db: Session, number: int): ...

    await shop.landed.start()
    engine = create_async_engine(shop.engine.url.set(drivername="sqlite+aiosqlite"))
    steps, numbers = ["later", "undone", "cancel", "commit", "rollback"], itertools.count()
    for program in itertools.product([*steps, "not awaited"] if is_async else steps, repeat=3):
        caplog.clear()
        db, wanted, pending = AsyncSession(engine) if is_async else shop.sessions(), [], []

        async def done(result):
            return await result if is_async else result

        for step in program:
            if step in ("later", "not awaited"):
                pending.append(number := next(numbers))
                result = remind.later(db, number)
                if step == "later":
                    await done(result)
            elif step == "undone":
                await done(db.execute(text("DELETE FROM notes")))  # the driver begins a transaction
                savepoint = await done(db.begin_nested())
                await done(remind.later(db, next(numbers)))
                await done(savepoint.rollback())
            elif step == "cancel":
                await done(remind.cancel(db, -1))
            else:
                await done(getattr(db, step)())
                wanted, pending = wanted + pending * (step == "commit"), []
        await done(db.close())
        is_lost = not all(remind.get_sync(number) for number in wanted + pending)
        assert (f"{__file__}:" in caplog.text) == is_lost, program
    await engine.dispose()
