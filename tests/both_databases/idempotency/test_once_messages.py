"""Each shape that ``@landed.once`` rejects saves nothing, and is safe once its message is followed literally.

A case registers ``POST /``, in the rejected shape or with the message's advice applied. Its function
writes the note ``order``, and then calls ``shop.may_crash()``.
"""

# ruff: noqa: F811

import asyncio
import functools
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from types import SimpleNamespace
from typing import Annotated

import anyio
import pytest
from fastapi import BackgroundTasks, Depends, Request, Response
from fastapi.concurrency import run_in_threadpool
from fastapi.responses import StreamingResponse
from sqlalchemy import create_engine, select, text
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from landed import ConfigurationError
from landed.idempotency import writes
from tests.both_databases.idempotency.test_once_regressions import (  # noqa: F401
    make_shop,
    shop,
    write,
)

CASES = {}


class Base(DeclarativeBase): ...


class Note(Base):
    __tablename__ = "notes"
    what: Mapped[str] = mapped_column(primary_key=True)


class WrongCodeError(Exception): ...


def case(advice, *, only=None, name=None):
    def register(build):
        CASES[name or build.__name__] = SimpleNamespace(build=build, advice=advice, only=only)

    return register


def place(shop, db):
    write(db, "order")
    db.commit()
    shop.may_crash()


def serve(shop):
    return lambda function: shop.route("/")(shop.once(function))


@case("`db: AsyncSession` for a session that Landed opens, and make all writes through `db`")
def no_session(shop, is_followed):
    def without():
        with shop.sessions() as db:
            place(shop, db)

    def with_parameter(db: Session):
        place(shop, db)

    serve(shop)(with_parameter if is_followed else without)


@case("pass that session to its services")
def a_service_with_its_own_session(shop, is_followed):
    @serve(shop)
    def route(db: Session):
        with (
            suppress(ConfigurationError),
            nullcontext(db) if is_followed else shop.sessions() as own,
        ):
            place(shop, own)


@case("pass that session to its services")
def a_service_in_a_thread(shop, is_followed):
    def service():
        with shop.engine.begin() as conn:
            conn.execute(text("/* a */ WITH a AS (SELECT 1) INSERT INTO notes VALUES ('order')"))

    @serve(shop)
    async def route(db: shop.Db):
        place(shop, db) if is_followed else await run_in_threadpool(service)


async def in_group(work):
    async with asyncio.TaskGroup() as group:
        group.create_task(work)


async def in_anyio_group(work):
    async with anyio.create_task_group() as group:
        group.start_soon(lambda: work)


def on_own_thread(work):
    with ThreadPoolExecutor(1) as pool:
        pool.submit(asyncio.run, work).result()


RUNNERS = {
    "gather": lambda work: asyncio.gather(work, return_exceptions=True),
    "wait_for": lambda work: asyncio.wait_for(work, 60),
    "nested_tasks": lambda work: asyncio.wait_for(asyncio.gather(in_group(work)), 60),
    "create_task": lambda work: asyncio.wait([asyncio.create_task(work)]),
    "an_anyio_group": in_anyio_group,
    "an_executor": lambda work: asyncio.get_running_loop().run_in_executor(None, asyncio.run, work),
    "nested_pools": lambda work: asyncio.to_thread(on_own_thread, work),
}


def in_subtask(run, shop, is_followed):
    async def service(db):
        with (
            suppress(ConfigurationError),
            nullcontext(db) if is_followed else shop.sessions() as own,
        ):
            write(own, "order")
            if not is_followed:
                own.commit()

    @serve(shop)
    async def route(db: shop.Db):
        await run(service(db))
        db.commit()
        shop.may_crash()


def in_another_database(run, advice, shop, is_followed):
    is_allowed, counted = is_followed and "execution_options" in advice, []

    async def count():
        engine = create_engine("sqlite://", execution_options={"landed_unprotected": is_allowed})
        try:
            with suppress(ConfigurationError), Session(engine) as db, db.begin():
                Note.metadata.create_all(db.connection())
                db.add(Note(what="metric"))
                counted.append(db.scalar(select(Note.what)))
        finally:
            engine.dispose()

    @serve(shop)
    async def route(db: shop.Db):
        with shop.landed.unprotected() if is_followed and not is_allowed else nullcontext():
            await run(count())
        place(shop, db)

    return lambda: counted == ["metric"] * 2  # also for the crash


for name, run in RUNNERS.items():
    case("pass that session", only="postgres", name=f"a_service_in_{name}")(
        functools.partial(in_subtask, run)
    )
for name, advice in {
    "an_anyio_group": "put it and its commit in `with landed.unprotected():`",
    "an_executor": "put it and its commit in `with landed.unprotected():`",
    "create_task": 'execution_options={"landed_unprotected": True}',
}.items():
    case(advice, only="sqlite", name=f"another_database_in_{name}")(
        functools.partial(in_another_database, RUNNERS[name], advice)
    )


@case("to a job, or to FastAPI's BackgroundTasks", only="postgres")
def a_task_that_the_function_does_not_wait_for(shop, is_followed):
    async def track():
        with suppress(ConfigurationError), shop.sessions.begin() as db:
            write(db, "order")

    @serve(shop)
    async def route(db: shop.Db, tasks: BackgroundTasks):
        if is_followed:
            tasks.add_task(track)
        else:
            shop.task = asyncio.create_task(track())
        await anyio.lowlevel.checkpoint()
        shop.may_crash()


@case("pass that session to its services", only="postgres")
def a_session_that_a_dependency_began_in_a_task(shop, is_followed):
    async def get_service(db: shop.Db):
        async def connect():
            own.connection()

        with nullcontext(db) if is_followed else shop.sessions() as own:
            await asyncio.create_task(connect())
            yield own.add
            own.commit()

    @serve(shop)
    def route(db: shop.Db, add: Annotated[object, Depends(get_service)]):
        add(Note(what="order"))
        shop.may_crash()


@case("Write through the session that the function receives", only="postgres")
def a_session_that_middleware_began(shop, is_followed):
    @shop.app.middleware("http")
    async def login(request, call_next):
        with shop.sessions.begin() as request.state.db:
            return await call_next(request)

    @serve(shop)
    def route(request: Request, db: Session):
        (db if is_followed else request.state.db).add(Note(what="order"))
        shop.may_crash()


@case("Call db.commit() before the function returns")
def a_postponed_task_that_receives_the_session(shop, is_followed):
    seen = []

    def get_db(db: shop.Db):
        yield db
        db.commit()

    @serve(shop)
    def route(db: Annotated[Session, Depends(get_db)], tasks: BackgroundTasks):
        write(db, "order")
        tasks.add_task(lambda db: seen.append(db.scalar(text("SELECT what FROM notes"))), db)
        if is_followed:
            db.commit()
        shop.may_crash()

    return lambda: seen == ["order"]


@case("Use an engine without isolation_level='AUTOCOMMIT'")
def an_engine_in_autocommit_mode(shop, is_followed):
    def get_db():
        options = {} if is_followed else {"isolation_level": "AUTOCOMMIT"}
        with Session(shop.engine.execution_options(**options)) as db:
            yield db

    @serve(shop)
    def route(db: Annotated[Session, Depends(get_db)]):
        place(shop, db)


@case("or before the first statement", only="postgres")
def an_isolation_level_after_a_commit(shop, is_followed):
    @serve(shop)
    def route(db: shop.Db):
        if not is_followed:
            place(shop, db)
        db.connection(execution_options={"isolation_level": "SERIALIZABLE"})
        assert db.scalar(text("SHOW transaction_isolation")) == "serializable"
        place(shop, db)


@case("pass that session to its services")
def a_second_session_that_its_dependency_commits(shop, is_followed):
    def get_service(db: shop.Db):
        with nullcontext(db) if is_followed else shop.sessions() as own:
            yield own.add
            own.commit()

    @serve(shop)
    def route(db: shop.Db, add: Annotated[object, Depends(get_service)]):
        add(Note(what="order"))
        shop.may_crash()


@case("Write through the session that the function receives", only="postgres")
def a_select_that_writes(shop, is_followed):
    shop.sql(
        "CREATE OR REPLACE FUNCTION f() RETURNS void LANGUAGE sql AS $$INSERT INTO notes VALUES ('order')$$"
    )

    @serve(shop)
    def route(db: shop.Db):
        with nullcontext(db) if is_followed else shop.sessions() as own:
            own.execute(text("SELECT f()"))
            own.commit()
        shop.may_crash()


@case("put it and its commit in `with landed.unprotected():`", only="postgres")
def an_audit_log(shop, is_followed):
    shop.sql("CREATE TABLE IF NOT EXISTS audit (n int)")

    @serve(shop)
    def route(db: shop.Db):
        with shop.landed.unprotected() if is_followed else nullcontext():
            shop.sql("INSERT INTO audit VALUES (1)")
        place(shop, db)

    return lambda: shop.sql("SELECT n FROM audit") == [1, 1]  # also for the crash


@case("or in a background task")
def an_audit_log_that_needs_the_requests_lock(shop, is_followed):
    shop.sql("CREATE TABLE IF NOT EXISTS audit AS SELECT 0 AS n")

    @serve(shop)
    def route(db: shop.Db, tasks: BackgroundTasks):
        db.execute(text("UPDATE audit SET n = n + 1"))
        if is_followed:
            tasks.add_task(shop.sql, "UPDATE audit SET n = n + 10")
        else:
            with shop.landed.unprotected():
                shop.sql("UPDATE audit SET n = n + 10")
        place(shop, db)

    return lambda: shop.sql("SELECT n FROM audit") == [11]


@case("Call db.commit() after that line")
def a_job_after_the_commit(shop, is_followed):
    @shop.landed.job(key="{order}")
    def invoice(db: Session, order: int): ...

    def unit_of_work(db: shop.Db):
        yield db
        db.rollback()

    @serve(shop)
    def route(db: Annotated[Session, Depends(unit_of_work)]):
        place(shop, db)
        invoice.later(db, 1)
        if is_followed:
            db.commit()

    return lambda: invoice.get_sync(1) is not None


def map_errors(shop, is_followed):
    if is_followed:
        shop.app.exception_handler(WrongCodeError)(lambda *_: Response(status_code=400))

    @shop.app.middleware("http")
    async def errors(request, call_next):
        try:
            return await call_next(request)
        except WrongCodeError:
            return Response(status_code=400)


@case("@app.exception_handler(WrongCodeError)")
def middleware_that_maps_an_error(shop, is_followed):
    map_errors(shop, is_followed)

    @serve(shop)
    def route(db: shop.Db):
        place(shop, db)
        raise WrongCodeError


@case("@app.exception_handler(WrongCodeError)")
def middleware_that_maps_an_error_and_then_commits(shop, is_followed):
    map_errors(shop, is_followed)

    @serve(shop)
    def route(db: shop.own_session_in_middleware()):
        write(db, "order")
        shop.may_crash()
        raise WrongCodeError


@case("Remove the decorator")
def a_decorator_that_calls_again(shop, is_followed):
    def retried(function):
        @functools.wraps(function)
        def call(**given):
            for _ in range(2):
                with suppress(Exception):
                    return function(**given)
            return function(**given)

        return function if is_followed else call

    @shop.route("/")
    @retried
    @shop.once
    def route(db: Session):
        place(shop, db)
        if not is_followed:
            raise ConnectionError


@case("Give it one session parameter, for its writes, and take the others inside an object")
def two_sessions_on_one_engine(shop, is_followed):
    def get_reader():
        with shop.sessions() as db:
            yield SimpleNamespace(db=db) if is_followed else db

    @serve(shop)
    def route(
        reader: Annotated[object if is_followed else Session, Depends(get_reader)], db: shop.Db
    ):
        place(shop, db)


@case("move its table to the first database")
def a_session_that_writes_to_a_second_engine(shop, is_followed):
    def get_db():
        second = create_engine("sqlite://")
        with shop.sessions(binds={} if is_followed else {Note: second}) as db:
            yield db
            db.commit()

    @serve(shop)
    def route(db: Annotated[Session, Depends(get_db)]):
        db.add(Note(what="order"))
        shop.may_crash()


@case("Call db.commit() or db.rollback() before the function returns")
def writes_after_the_commit_in_a_middlewares_session(shop, is_followed):
    @serve(shop)
    def route(db: shop.own_session_in_middleware()):
        place(shop, db)
        write(db, "more")
        if is_followed:
            db.rollback()


@case("Move the await to a background task")
def an_await_after_a_sync_commit(shop, is_followed):
    @serve(shop)
    async def route(db: shop.Db, tasks: BackgroundTasks):
        place(shop, db)
        tasks.add_task(anyio.sleep, 0) if is_followed else await anyio.lowlevel.checkpoint()


@case("Return a value or a regular response")
def a_stream(shop, is_followed):
    @serve(shop)
    def route(db: shop.Db):
        place(shop, db)
        return Response(b"a") if is_followed else StreamingResponse([b"a"])


@case("Call db.commit() or db.rollback() on the session")
def a_raw_commit(shop, is_followed):
    @serve(shop)
    def route(db: shop.Db):
        write(db, "order")
        db.commit() if is_followed else db.execute(text("COMMIT"))
        shop.may_crash()


@case("Move the decorator to the route's function")
def a_decorated_dependency(shop, is_followed):
    def dependency(db: shop.Db):
        if not is_followed:
            place(shop, db)

    inner, outer = shop.once, lambda function: function
    if is_followed:
        inner, outer = outer, inner

    @shop.route("/")
    @outer
    def route(db: shop.Db, _: Annotated[None, Depends(inner(dependency))]):
        place(shop, db)


@pytest.mark.parametrize(
    ("name", "app_db"),
    [
        (name, kind)
        for name, each in CASES.items()
        for kind in ("sqlite", "postgres")
        if each.only in (None, kind)
    ],
    indirect=["app_db"],
)
@pytest.mark.usefixtures("digest_key")
async def test_following_a_configuration_errors_advice_makes_the_route_execute_exactly_once(
    make_shop, monkeypatch, name
):
    monkeypatch.setattr(writes, "_LOCK_TIMEOUT_S", 0.05)
    rejected, shop, crashes = make_shop(), make_shop(), [ZeroDivisionError]
    rejected.may_crash = lambda: None

    async def start_and_post():
        CASES[name].build(rejected, is_followed=False)
        await rejected.post()

    with pytest.raises(ConfigurationError, match=re.escape(CASES[name].advice)):
        await start_and_post()
    assert rejected.notes() == []

    def may_crash():
        if crashes:
            raise crashes.pop()

    shop.may_crash = may_crash
    is_complete = CASES[name].build(shop, is_followed=True) or (lambda: True)
    with pytest.raises(ZeroDivisionError):
        await shop.post()
    assert shop.notes() == []
    responses = [await shop.post() for _ in range(2)]
    assert [each.headers["idempotent-replayed"] for each in responses] == ["false", "true"]
    assert (shop.notes(), is_complete()) == (["order"], True)
