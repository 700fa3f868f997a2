"""The edges of ``@landed.once`` in FastAPI: other sessions, uncommitted work, middleware and headers."""

# ruff: noqa: F811

import asyncio
import functools
import inspect
import itertools
from contextlib import suppress
from typing import Annotated

import pytest
from fastapi import APIRouter, BackgroundTasks, Depends, Header, Response
from fastapi.middleware.cors import CORSMiddleware
from pydantic import BaseModel
from sqlalchemy import Delete, Update, create_engine, select, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, object_session

from landed import ConfigurationError, Key
from tests.both_databases.idempotency.test_once_fastapi import Row
from tests.both_databases.idempotency.test_once_fastapi import shop as async_shop
from tests.both_databases.idempotency.test_once_messages import Note
from tests.both_databases.idempotency.test_once_regressions import (  # noqa: F401
    ON_POSTGRES,
    ON_SQLITE,
    make_shop,
    shop,
    write,
)
from tests.support.async_drivers import ASYNC_DRIVERS

pytestmark = pytest.mark.usefixtures("digest_key")


async def replays(shop, path="/", **options):
    responses = [await shop.post(path, **options) for _ in range(2)]
    return [each.headers.get("idempotent-replayed") for each in responses] == ["false", "true"]


# --- Work that is never committed -----------------------------------------------------------------


@ON_SQLITE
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


async def test_a_job_enqueued_in_a_dependencys_transaction_is_stored_without_a_session_commit(shop):
    @shop.landed.job(key="{order}")
    def remind(db: Session, order: int): ...

    def get_db():
        with shop.engine.begin() as conn, Session(conn) as db:
            yield db

    @shop.route("/")
    @shop.once
    def place(db: Annotated[Session, Depends(get_db)]):
        remind.later(db, 1)

    assert await replays(shop)
    assert remind.get_sync(1) is not None


# --- Other sessions -------------------------------------------------------------------------------


@ON_POSTGRES
@pytest.mark.parametrize("changes_user", [False, True])
async def test_an_auth_dependencys_session_may_flush_its_own_changes_but_not_those_made_by_the_route(
    shop, changes_user
):
    shop.sql("INSERT INTO notes VALUES ('ann')")

    def login():
        with shop.sessions.begin() as db:
            user = db.get(Note, "ann")
            db.add(Note(what="seen"))
            yield user

    @shop.route("/")
    @shop.once
    def place(db: shop.Db, user: Annotated[Note, Depends(login)]):
        if changes_user:
            user.what = "anna"
        object_session(user).scalars(select(Note)).all()

    if changes_user:
        with pytest.raises(ConfigurationError, match="second session"):
            await shop.post()
    else:
        await shop.post()
    assert shop.notes() == (["ann"] if changes_user else ["ann", "seen"])


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_writing_through_a_second_async_session_in_an_idempotent_function_raises(
    app_db, driver
):
    async with async_shop(app_db, driver) as made:

        async def place(db: AsyncSession) -> None:
            async with made.sessions.begin() as other:
                other.add(Row(what="order"))

        with pytest.raises(ConfigurationError, match="second session"):
            await made.landed.run(place, key="k")
        assert await made.rows() == []


async def test_an_idempotent_route_may_change_an_object_loaded_by_another_session_and_merge_it_into_its_own(
    shop,
):
    shop.sql("INSERT INTO notes VALUES ('ann')")

    def login():
        with shop.sessions() as db:
            yield db.get(Note, "ann")

    @shop.route("/")
    @shop.once
    def rename(db: shop.Db, user: Annotated[Note, Depends(login)], tasks: BackgroundTasks):
        user.what = "anna"
        db.merge(user)
        db.commit()
        tasks.add_task(lambda: seen.append(shop.notes()))

    seen = []
    await shop.post()
    assert seen == [["anna"]]


@ON_SQLITE
@pytest.mark.parametrize("owner", ["route", "middleware"])
@pytest.mark.parametrize("status", [200, 409, 500])
async def test_an_asyncio_task_that_outlives_its_route_can_write_only_if_the_route_committed(
    shop, owner, status
):
    """Middleware commits only a 200, and the route's own commit is rolled back only by a 500."""
    has_responded, tasks = asyncio.Event(), []

    async def track():
        await has_responded.wait()
        shop.notes()
        with suppress(ConfigurationError):
            shop.sql("INSERT INTO notes VALUES ('tracked')")

    session = shop.Db if owner == "route" else shop.own_session_in_middleware()

    @shop.route("/")
    @shop.once
    async def place(db: session):
        tasks.append(asyncio.create_task(track()))
        write(db, "order")
        if owner == "route":
            db.commit()
        return Response(status_code=status)

    for _ in range(2):
        assert (await shop.post()).status_code == status
    has_responded.set()
    await asyncio.gather(*tasks)
    is_saved = status == 200 or (status, owner) == (409, "route")
    assert shop.notes() == ["order", "tracked"] * is_saved


@ON_POSTGRES
async def test_other_sessions_may_read_in_a_routes_tasks_and_threads_and_write_in_a_dependencys_asyncio_task(
    shop,
):
    has_begun, has_responded, tasks = asyncio.Event(), asyncio.Event(), []

    async def read():
        return shop.notes()

    async def track():
        with shop.sessions.begin() as db:
            await has_begun.wait()
            db.add(Note(what="seen"))
            await has_responded.wait()

    async def login():
        tasks.append(asyncio.create_task(track()))

    @shop.route("/", dependencies=[Depends(login)])
    @shop.once
    async def place(db: Session):
        has_begun.set()
        await asyncio.create_task(read())
        await asyncio.get_running_loop().run_in_executor(None, shop.notes)
        write(db, "order")

    assert await replays(shop)
    has_responded.set()
    await asyncio.gather(*tasks)
    assert shop.notes() == ["order", "seen", "seen"]


async def test_an_idempotent_route_uses_only_the_primary_even_if_its_session_routes_reads_to_a_read_replica(
    shop,
):
    replica = create_engine("sqlite://")  # it has no tables, so any use of it fails

    class Routing(Session):
        def get_bind(self, mapper=None, clause=None, **_):
            return shop.engine if self._flushing or isinstance(clause, Update | Delete) else replica

    @shop.landed.job(key="{order}")
    def remind(db: Session, order: int): ...

    def get_db():
        with Routing() as db:
            yield db

    @shop.route("/")
    @shop.once
    def place(db: Annotated[Session, Depends(get_db)]):
        db.add(note := Note(what="order"))
        remind.later(db, 1)
        db.commit()
        return note.what

    assert await replays(shop)
    with Routing() as db:
        remind.later(db, 2)
        db.commit()
    assert (shop.notes(), all(map(remind.get_sync, (1, 2)))) == (["order"], True)


@ON_SQLITE
async def test_an_idempotent_route_accepts_a_session_from_a_dependency_injection_container(shop):
    class Injected: ...

    def inject(function):
        @functools.wraps(function)
        def call(**given):
            with shop.sessions() as db:
                return function(**{**given, "db": db})

        parameters = inspect.signature(function).parameters.values()
        call.__signature__ = inspect.Signature([each for each in parameters if each.name != "db"])
        return call

    once = shop.once

    @shop.route("/")
    @inject
    @once
    def place(db: Annotated[Session, Injected()]):
        write(db, "order")
        db.commit()

    assert await replays(shop)
    assert shop.notes() == ["order"]


# --- Decorators and middleware --------------------------------------------------------------------


async def test_a_retry_decorator_can_rerun_an_idempotent_route_that_failed_before_its_commit(shop):
    failures = [ConnectionError]

    def retried(function):
        @functools.wraps(function)
        def call(**given):
            try:
                return function(**given)
            except ConnectionError:
                return function(**given)

        return call

    @shop.route("/")
    @retried
    @shop.once
    def place(db: Session):
        write(db, "order")
        if failures:
            raise failures.pop()

    assert await replays(shop)
    assert shop.notes() == ["order"]


async def test_a_background_task_that_writes_through_the_closed_request_session_raises(shop):
    @shop.route("/")
    @shop.once
    def place(db: shop.own_session_in_middleware(), tasks: BackgroundTasks):
        write(db, "order")
        tasks.add_task(shop.sql, "INSERT INTO notes VALUES ('in a new session')")
        tasks.add_task(lambda: write(db, "lost"))

    with pytest.raises(ConfigurationError, match="Open a new session"):
        await shop.post()
    assert shop.notes() == ["in a new session", "order"]


@ON_POSTGRES
async def test_the_503_response_to_a_deadlock_has_cors_headers(shop):
    shop.app.add_middleware(CORSMiddleware, allow_origins=["*"])

    @shop.route("/")
    @shop.once
    def place(db: shop.Db):
        db.execute(text("DO $$ BEGIN RAISE SQLSTATE '40P01'; END $$"))

    response = await shop.post(headers={"origin": "http://a"})
    assert (response.status_code, response.headers["access-control-allow-origin"]) == (503, "*")


# --- Headers --------------------------------------------------------------------------------------


class Context(BaseModel):
    x_region: str = ""


@ON_SQLITE
async def test_the_request_fingerprint_covers_declared_headers_except_credentials_and_tracing(shop):
    def tenant(name: Annotated[str, Header(alias="X-Tenant")] = ""): ...

    def context(_: Annotated[Context, Header()]): ...

    router = APIRouter()

    @router.post("/", dependencies=[Depends(context)])
    @shop.once
    def pay(
        db: Session,
        x_account: Annotated[str, Header()] = "",
        authorization: Annotated[str, Header()] = "",
        x_request_id: Annotated[str, Header()] = "",
    ): ...

    shop.app.include_router(router, dependencies=[Depends(tenant)])
    expected = {"x-account": 422, "x-tenant": 422, "x-region": 422}
    expected |= {"authorization": 200, "x-request-id": 200, "x-undeclared": 200}
    await shop.post(headers=dict.fromkeys(expected, "a"))
    for name, status in expected.items():
        response = await shop.post(headers={**dict.fromkeys(expected, "a"), name: "b"})
        assert response.status_code == status, name


@ON_SQLITE
async def test_openapi_lists_the_idempotency_key_header_and_its_error_responses(shop):
    def ordinary(key: Key = shop.landed.idempotency_key()): ...

    def decorated(db: Session): ...

    shop.route("/ordinary")(ordinary)
    shop.route("/required")(shop.once(decorated))
    shop.route("/optional")(shop.once(key="optional")(decorated))
    for path, item in shop.app.openapi()["paths"].items():
        (header,) = item["post"]["parameters"]
        assert (header["name"], header["required"]) == ("Idempotency-Key", path != "/optional")
        assert {"400", "409", "503"} <= item["post"]["responses"].keys()
        assert (await shop.post(path, None)).status_code == (400 if header["required"] else 200)
