"""``@landed.once`` on FastAPI routes with the user's own async sessions, on each driver."""

import asyncio
from contextlib import asynccontextmanager, suppress
from typing import Annotated

import httpx
import pytest
from fastapi import (
    BackgroundTasks,
    Depends,
    FastAPI,
    Form,
    Header,
    HTTPException,
    Response,
    UploadFile,
)
from fastapi.responses import JSONResponse, PlainTextResponse
from pydantic import BaseModel
from sqlalchemy import event, func, select, text
from sqlalchemy.exc import DBAPIError, IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from landed import Landed, Rejected
from tests.support.async_drivers import ASYNC_DRIVERS, async_url

ON_EACH_DRIVER = pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
ON_EACH_DATABASE = pytest.mark.parametrize(
    ("app_db", "driver"), ASYNC_DRIVERS[:2], indirect=["app_db"]
)


class Base(DeclarativeBase): ...


class Row(Base):
    __tablename__ = "once_rows"
    id: Mapped[int] = mapped_column(primary_key=True)
    what: Mapped[str]


class Shown(BaseModel):
    id: int
    what: str
    note: str | None = None


class Shop:
    """An application with an engine, and a client that sends keys."""

    def __init__(self, engine, **settings):
        self.engine = engine
        self.sessions = async_sessionmaker(engine)
        self.app = FastAPI()
        self.landed = Landed("shop", self.sessions, **{"caller": "anonymous", **settings})
        self.landed.install(self.app)
        transport = httpx.ASGITransport(self.app, raise_app_exceptions=False)
        self.http = httpx.AsyncClient(transport=transport, base_url="http://shop")

    async def session(self):
        async with self.sessions() as session:
            yield session

    async def post(self, path, key="k", **more):
        headers = {**more.pop("headers", {}), **({"idempotency-key": key} if key else {})}
        return await self.http.post(path, headers=headers, **more)

    async def rows(self):
        async with self.sessions() as session:
            return list((await session.scalars(select(Row.what).order_by(Row.id))).all())


@asynccontextmanager
async def shop(db, driver, **settings):
    engine = create_async_engine(async_url(db.url, driver))
    async with engine.begin() as conn:
        await conn.run_sync(Base.metadata.create_all)
    made = Shop(engine, **settings)
    yield made
    await made.http.aclose()
    await engine.dispose()


@ON_EACH_DRIVER
async def test_twenty_duplicate_requests_create_one_row_and_get_the_same_response(app_db, driver):
    """Guards against a change and its key that are not one transaction."""
    async with shop(app_db, driver) as made:

        @made.app.post("/rows", status_code=201)
        @made.landed.once
        async def add(db: AsyncSession) -> Shown:
            db.add(row := Row(what="tea"))
            await db.commit()
            await db.refresh(row)
            return row

        responses = await asyncio.gather(*[made.post("/rows") for _ in range(20)])
        assert {(a.status_code, a.content) for a in responses} == {(201, responses[0].content)}
        assert (
            sorted(a.headers["idempotent-replayed"] for a in responses) == ["false"] + ["true"] * 19
        )
        assert await made.rows() == ["tea"]


@ON_EACH_DRIVER
async def test_a_function_that_raises_stores_nothing_and_the_retry_executes(app_db, driver):
    """Guards against a ``commit()`` of the function that outlives its failure."""
    async with shop(app_db, driver) as made:
        fails = [True]

        @made.app.post("/rows")
        @made.landed.once
        async def add(db: AsyncSession) -> dict:
            db.add(Row(what="tea"))
            await db.commit()
            if fails.pop():
                raise ZeroDivisionError
            return {}

        fails.insert(0, False)
        assert (await made.post("/rows")).status_code == 500
        assert await made.rows() == []
        assert (await made.post("/rows")).status_code == 200
        assert await made.rows() == ["tea"]


@ON_EACH_DATABASE
async def test_a_rejection_is_stored_as_the_response_and_its_changes_are_rolled_back(
    app_db, driver
):
    """Guards against a late duplicate that gets a response that was reported as expired."""
    async with shop(app_db, driver) as made:
        called = []

        @made.app.post("/rows/{how}")
        @made.landed.once
        async def add(how: str, db: AsyncSession) -> dict:
            called.append(how)
            db.add(Row(what=how))
            await (db.commit() if how in ("refused", "later", "503") else db.flush())
            if how == "refused":
                raise Rejected("sold_out", "nothing is left", left=0)
            if how == "later":
                raise Rejected("not_yet", retryable=True)
            raise HTTPException(int(how), "no")

        for how, status, times in [
            ("refused", 409, 1),
            ("404", 404, 1),
            ("later", 409, 2),
            ("401", 401, 2),
            ("429", 429, 2),
            ("503", 503, 2),
        ]:
            first, again = [await made.post(f"/rows/{how}", key=how) for _ in "ab"]
            assert (first.status_code, first.content) == (again.status_code, again.content)
            assert first.status_code == status
            assert called.count(how) == times, how
            assert ("idempotent-replayed" in again.headers) == (how not in ("401", "429", "503"))
        assert await made.rows() == []
        rejected = await made.post("/rows/refused", key="refused")
        assert rejected.headers["content-type"] == "application/problem+json"
        assert (rejected.json()["code"], rejected.json()["left"]) == ("sold_out", 0)
        assert (await made.post("/rows/later", key="x")).headers["retry-after"] == "1"


@ON_EACH_DATABASE
async def test_an_idempotent_route_shares_its_dependencys_session_and_keeps_orm_objects_loaded(
    app_db, driver
):
    """Guards against writes beside the one transaction, and against objects emptied on the way."""
    async with shop(app_db, driver) as made:
        Session = Annotated[AsyncSession, Depends(made.session)]  # noqa: N806  # a type

        async def me(db: Session, x_user: Annotated[int, Header()]) -> Row:
            return await db.get_one(Row, x_user)

        landed = Landed("shop", made.sessions, caller=me)

        @made.app.post("/rows", response_model=Shown, response_model_exclude_none=True)
        @landed.once
        async def add(
            db: Session,
            user: Annotated[Row, Depends(me)],
            response: Response,
            tasks: BackgroundTasks,
        ):
            db.add(row := Row(what=f"by {user.what}"))
            await db.commit()
            await db.refresh(row)
            response.status_code = 202
            response.headers["x-row"] = str(row.id)
            response.set_cookie("session", "secret")
            tasks.add_task(ran.append, row.id)
            return row

        ran = []
        async with made.sessions.begin() as session:
            session.add_all([Row(id=7, what="ann"), Row(id=8, what="bob")])
        first, again = [await made.post("/rows", headers={"x-user": "7"}) for _ in "ab"]
        assert (first.status_code, first.content) == (again.status_code, again.content)
        assert first.json() == {"id": ran[0], "what": "by ann"}
        assert len(ran) == 1
        assert first.headers["x-row"] == again.headers["x-row"] == str(ran[0])
        assert "set-cookie" in first.headers
        assert "set-cookie" not in again.headers, "a cookie is the first caller's secret"
        assert (await made.post("/rows", headers={"x-user": "8"})).json()["what"] == "by bob"


@ON_EACH_DATABASE
async def test_a_request_on_a_connection_supplied_by_a_test_is_undone_by_the_tests_rollback(
    app_db, driver
):
    """Guards against a test whose request writes past its connection."""
    async with shop(app_db, driver) as made:
        if not app_db.is_postgres:
            _begin_as_sqlalchemy_recommends(made.engine.sync_engine)
        await _roll_back_a_request(made)


def _begin_as_sqlalchemy_recommends(engine):
    """Its recipe for savepoints on SQLite, whose driver otherwise begins too late."""

    @event.listens_for(engine, "connect")
    def _connect(connection, _record):
        connection.isolation_level = None

    @event.listens_for(engine, "begin")
    def _begin(conn):
        conn.exec_driver_sql("BEGIN")


async def _roll_back_a_request(made):
    await made.engine.dispose()
    async with made.engine.connect() as conn:
        outer = await conn.begin()
        session = AsyncSession(conn, join_transaction_mode="create_savepoint")

        @made.app.post("/rows")
        @made.landed.once
        async def add(db: Annotated[AsyncSession, Depends(made.session)]) -> dict:
            db.add(Row(what="tea"))
            return {"rows": await db.scalar(select(func.count()).select_from(Row))}

        made.app.dependency_overrides[made.session] = lambda: session
        session.add(Row(what="there before"))
        responses = [await made.post("/rows") for _ in "ab"]
        assert [a.json() for a in responses] == [{"rows": 2}] * 2
        assert await session.scalar(select(func.count()).select_from(Row)) == 2
        await session.close()
        await outer.rollback()
        assert await made.rows() == []


@ON_EACH_DATABASE
async def test_an_idempotent_route_can_call_begin_and_rollback_on_its_session(app_db, driver):
    """Guards against Landed's transaction changing a function's behavior."""
    async with shop(app_db, driver) as made:

        @made.app.post("/rows", status_code=204)
        @made.landed.once
        async def add(db: AsyncSession) -> None:
            async with db.begin():
                db.add(Row(what="kept"))
            db.add(Row(what="dropped"))
            await db.flush()
            await db.rollback()

        assert [(await made.post("/rows")).status_code for _ in "ab"] == [204, 204]
        assert await made.rows() == ["kept"]


@ON_EACH_DRIVER
async def test_writes_after_a_session_rollback_still_commit_only_with_the_idempotency_key(
    app_db, driver
):
    """Guards against an error that a function has caught and that ends the transaction under its feet."""
    async with shop(app_db, driver) as made:

        @made.app.post("/rows/{end}")
        @made.landed.once
        async def add(end: str, db: AsyncSession) -> dict:
            db.add(Row(id=1, what="dropped"))
            await db.flush()
            db.add(Row(id=1, what="twice"))
            with pytest.raises(IntegrityError):
                await db.flush()
            await db.rollback()
            db.add(Row(what="kept"))
            await db.commit()
            db.add(Row(what="dropped as well"))
            await db.flush()
            await db.rollback()
            if end == "crash":
                raise ZeroDivisionError
            return {}

        assert (await made.post("/rows/crash", key="1")).status_code == 500
        assert await made.rows() == []
        assert [(await made.post("/rows/well", key="2")).status_code for _ in "ab"] == [200, 200]
        assert await made.rows() == ["kept"]


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS[1:], indirect=["app_db"])
@pytest.mark.parametrize("errors", ["pass", "are swallowed", "become others", "do not occur"])
async def test_concurrent_duplicates_commit_one_result_even_if_the_first_rolls_back_midway(
    app_db, driver, errors
):
    """Guards against a key that is free for a moment, and both of two servers who take it."""
    async with shop(app_db, driver) as made:
        entered = asyncio.Event()

        async def add(db: AsyncSession) -> str:
            if entered.is_set():
                db.add(Row(what="second"))
                return "second"
            entered.set()
            while not await db.scalar(text("SELECT count(*) FROM pg_locks WHERE NOT granted")):
                await asyncio.sleep(0.01)
            if errors != "do not occur":
                with suppress(DBAPIError):  # PostgreSQL releases the key when a statement fails
                    await db.execute(text("SELECT 1 / 0"))
            try:
                await db.rollback()
            except Exception as error:
                if errors == "pass":
                    raise
                if errors == "become others":
                    raise ValueError("the function's own") from error
                await db.rollback()
            db.add(Row(what="first"))
            return "first"

        ahead = asyncio.create_task(made.landed.run(add, key="1"))
        await entered.wait()
        other_server = Landed("shop", made.sessions)
        responses = await asyncio.gather(ahead, other_server.run(add, key="1"))
        winner = "first" if errors == "do not occur" else "second"
        assert (responses, await made.rows()) == ([winner, winner], [winner])


@ON_EACH_DATABASE
async def test_a_request_runs_as_many_statements_as_a_handwritten_key_table(app_db, driver):
    """Guards against round trips that make a safe route slow."""
    async with shop(app_db, driver) as made:

        @made.app.post("/rows")
        @made.landed.once
        async def add(db: AsyncSession) -> dict:
            db.add(Row(what="tea"))
            return {}

        await made.post("/rows", key="1")
        requested = []
        engine = made.engine.sync_engine
        event.listen(
            engine,
            "before_cursor_execute",
            lambda *reported: requested.append(reported[2].split()[0]),
        )
        await made.post("/rows", key="2")
        lock = "SELECT" if app_db.is_postgres else "DELETE"
        assert requested == [lock, "SELECT", "INSERT", "INSERT"]


@ON_EACH_DATABASE
async def test_an_idempotency_key_may_be_optional_or_derived_from_the_arguments(app_db, driver):
    """Guards against clients that send no keys and are shut out, or not protected."""
    async with shop(app_db, driver) as made:

        @made.app.post("/optional")
        @made.landed.once(key="optional")
        async def optional(db: AsyncSession, fails: bool = False) -> dict:
            db.add(Row(what="optional"))
            await db.commit()
            if fails:
                raise ZeroDivisionError
            return {}

        @made.app.post("/carts/{cart}")
        @made.landed.once(key=lambda cart: None if cart == "none" else cart)
        async def made_of(cart: str, db: AsyncSession) -> dict:
            db.add(Row(what=cart))
            return {}

        assert (await made.post("/optional?fails=1", key=None)).status_code == 500
        for path, key in [("/optional", None), ("/optional", "k"), ("/carts/c1", None)]:
            for _ in range(2):
                assert (await made.post(path, key=key)).status_code == 200
        assert (await made.post("/carts/none", key=None)).json()[
            "code"
        ] == "idempotency_key_invalid"
        assert await made.rows() == ["optional"] * 3 + ["c1"]


@ON_EACH_DATABASE
async def test_form_uploads_are_fingerprinted_and_custom_responses_are_replayed_with_headers(
    app_db, driver
):
    """Guards against a second reading of a body whose stream is gone."""
    async with shop(app_db, driver) as made:

        @made.app.post("/files")
        @made.landed.once
        async def upload(
            name: Annotated[str, Form()], file: UploadFile, db: AsyncSession
        ) -> Response:
            db.add(Row(what=name))
            return PlainTextResponse(await file.read(), 402, {"x-name": name})

        sent = [
            {"files": {"file": ("f", body)}, "data": {"name": "n"}} for body in (b"1", b"1", b"2")
        ]
        first, again, other = [await made.post("/files", **form) for form in sent]
        assert (first.status_code, first.text, first.headers["x-name"]) == (402, "1", "n")
        assert (again.text, again.headers["idempotent-replayed"]) == ("1", "true")
        assert again.headers["content-type"] == first.headers["content-type"]
        assert (other.status_code, other.json()["code"]) == (422, "idempotency_key_reused")
        assert await made.rows() == ["n"], "a returned response is stored with its changes"


@ON_EACH_DATABASE
async def test_a_waiting_duplicate_times_out_with_409_and_a_cancelled_request_stores_nothing(
    app_db, driver
):
    """Guards against a hot key that holds every connection, and against half a request."""
    async with shop(app_db, driver) as made:
        entered, leave = asyncio.Event(), asyncio.Event()

        @made.app.post("/rows")
        @made.landed.once(wait=0.05)
        async def add(db: AsyncSession) -> dict:
            db.add(Row(what="tea"))
            await db.flush()
            entered.set()
            await leave.wait()
            return {}

        first = asyncio.create_task(made.post("/rows"))
        await entered.wait()
        rejected = await made.post("/rows")
        assert (rejected.status_code, rejected.json()["code"]) == (409, "idempotency_key_in_use")
        assert rejected.headers["retry-after"] == "1"
        first.cancel()
        await asyncio.wait([first])
        leave.set()
        response = await made.post("/rows")
        assert (response.status_code, response.headers["idempotent-replayed"]) == (200, "false")
        assert await made.rows() == ["tea"]


@ON_EACH_DATABASE
async def test_a_503_returned_by_a_route_is_not_stored_and_the_retry_executes(app_db, driver):
    """Guards against a service that permanently replays its own outage."""
    async with shop(app_db, driver) as made:
        statuses = [200, 503]

        @made.app.post("/rows")
        @made.landed.once
        async def add(db: AsyncSession) -> Response:
            db.add(Row(what="tea"))
            return JSONResponse({}, statuses.pop())

        assert [(await made.post("/rows")).status_code for _ in "abc"] == [503, 200, 200]
        assert await made.rows() == ["tea"]


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS[1:], indirect=["app_db"])
async def test_a_deadlock_gives_503_and_the_function_is_not_run_again(app_db, driver):
    """A second run would get arguments, such as an upload, that the first has consumed."""
    async with shop(app_db, driver) as made:
        session_of = Annotated[AsyncSession, Depends(made.session)]

        async def me(db: session_of) -> Row:
            return await db.get_one(Row, 1)

        runs = []

        @made.app.post("/rows")
        @made.landed.once
        async def add(db: session_of, user: Annotated[Row, Depends(me)]) -> dict:
            db.add(row := Row(what=f"by {user.what}"))
            await db.commit()
            await db.refresh(row)
            runs.append(row)
            if len(runs) == 1:
                await db.execute(text("DO $$ BEGIN RAISE SQLSTATE '40P01'; END $$"))
            return {"runs": len(runs)}

        async with made.sessions.begin() as session:
            session.add(Row(what="ann"))
        busy = await made.post("/rows")
        assert (busy.status_code, busy.headers["retry-after"], len(runs)) == (503, "1", 1)
        assert (await made.post("/rows")).json() == {"runs": 2}
        assert await made.rows() == ["ann", "by ann"]


@ON_EACH_DATABASE
async def test_a_request_without_a_caller_identity_gets_401_and_writes_nothing(app_db, driver):
    """Guards against anonymous callers who share stored responses."""
    async with shop(app_db, driver, caller=lambda: None) as made:

        @made.app.post("/rows")
        @made.landed.once
        async def add(db: AsyncSession) -> None:
            db.add(Row(what="tea"))

        response = await made.post("/rows")
        assert (response.status_code, response.json()["code"]) == (401, "unauthenticated")
        assert await made.rows() == []


@ON_EACH_DATABASE
async def test_concurrent_idempotent_requests_succeed_with_a_pool_of_one_connection(app_db, driver):
    """Guards against requests that empty the pool for each other and stand still."""
    async with shop(app_db, driver) as made:
        url = async_url(app_db.url, driver)
        engine = create_async_engine(url, pool_size=1, max_overflow=0, pool_timeout=20)
        sessions = async_sessionmaker(engine)

        async def session():
            async with sessions() as opened:
                yield opened

        async def me(db: Annotated[AsyncSession, Depends(session)]) -> Row:
            return await db.get_one(Row, 1)

        @made.app.post("/rows")
        @Landed("shop", sessions, caller=me).once
        async def add(db: AsyncSession, user: Annotated[Row, Depends(me)]) -> dict:
            db.add(Row(what=f"by {user.what}"))
            return {}

        async with made.sessions.begin() as own:
            own.add(Row(what="ann"))
        responses = await asyncio.gather(*[made.post("/rows", key=key) for key in "abcabc"])
        assert {response.status_code for response in responses} == {200}
        assert await made.rows() == ["ann"] + ["by ann"] * 3
        await engine.dispose()
