"""``@landed.once`` with synchronous sessions: FastAPI's ``def`` routes, Flask, and no web at all."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta

import psycopg
import pytest
from fastapi import FastAPI, HTTPException
from flask import Flask, abort, request
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, sessionmaker
from starlette.testclient import TestClient

from landed import Landed, Rejected
from landed._internal.errors import ConfigurationError
from tests.both_databases import worker_lives
from tests.both_databases.idempotency.test_once_fastapi import Base, Row
from tests.support.async_drivers import ASYNC_DRIVERS, async_url


@pytest.fixture
def landed(app_db):
    Base.metadata.create_all(app_db.engine)
    return Landed("shop", sessionmaker(app_db.engine), caller="anonymous")


def rows(db):
    with Session(db.engine) as session:
        return list(session.scalars(select(Row.what).order_by(Row.id)))


def add(what: str, db: Session) -> dict:
    """Write, and then end in the way that the text names."""
    db.add(row := Row(what=what))
    db.commit()
    if what == "crash":
        raise ZeroDivisionError
    if what == "gone":
        raise Rejected("sold_out", left=0)
    return {"id": row.id, "what": what}


def test_a_sync_fastapi_route_executes_once_per_idempotency_key(app_db, landed):
    """Guards against a synchronous twin that does less than the async one."""
    app = FastAPI()
    landed.install(app)
    app.post("/rows/{what}", status_code=201)(landed.once(add))

    @app.post("/none/{what}")
    @landed.once
    def none(what: str, db: Session) -> dict:
        db.add(Row(what=what))
        raise HTTPException(404, "nothing here")

    with TestClient(app, raise_server_exceptions=False) as http:

        def post(path, key):
            return http.post(path, headers={"idempotency-key": key})

        copies = worker_lives.together(*[lambda: post("/rows/tea", "1")] * 6)
        assert {(a.status_code, a.content) for a in copies} == {(201, copies[0].content)}
        assert [post("/rows/crash", "2").status_code for _ in "ab"] == [500, 500]
        for path, status in (("/rows/gone", 409), ("/none/x", 404)):
            first, again = post(path, str(status)), post(path, str(status))
            assert (first.status_code, first.content) == (again.status_code, again.content)
            assert (status, "true") == (first.status_code, again.headers["idempotent-replayed"])
    assert rows(app_db) == ["tea"]


def from_form(db: Session) -> dict:
    """Write nothing."""
    return {"what": request.form["what"]}


def test_a_flask_view_executes_once_per_idempotency_key(app_db, landed):
    """Guards against a framework whose views are called without protection."""
    app = Flask("shop")
    landed.init_app(app)
    app.post("/rows/<what>")(landed.once(add))

    @app.post("/none")
    @landed.once
    def none(db: Session):
        db.add(Row(what="none"))
        abort(404)

    app.before_request(lambda: request.form.get("nothing"))  # reads the stream before we do
    app.post("/forms")(landed.once(from_form))
    http = app.test_client()
    for what, status in (("tea", 200), ("milk", 422)):
        form = http.post("/forms", data={"what": what}, headers={"Idempotency-Key": "form"})
        assert form.status_code == status

    def post(path, key='"1"'):
        return http.post(path, headers={"Idempotency-Key": key})

    first, again = post("/rows/tea"), post("/rows/tea", "1")
    assert (first.status_code, first.data) == (again.status_code, again.data) == (200, first.data)
    assert again.headers["Idempotent-Replayed"] == "true"
    assert again.headers["Content-Type"] == first.headers["Content-Type"]
    assert post("/rows/milk").status_code == 422
    assert http.post("/rows/tea").status_code == 400
    assert [post("/rows/crash", "2").status_code for _ in "ab"] == [500, 500]
    for path, status in (("/rows/gone", 409), ("/none", 404)):
        first, again = post(path, str(status)), post(path, str(status))
        assert (first.status_code, first.data) == (again.status_code, again.data)
        assert (status, "true") == (first.status_code, again.headers["Idempotent-Replayed"])
    assert rows(app_db) == ["tea"]


@dataclass
class Placed:
    id: int
    what: str


@pytest.mark.parametrize(("app_db", "driver"), ASYNC_DRIVERS, indirect=["app_db"])
async def test_async_run_executes_once_and_returns_the_functions_result(app_db, driver):
    """Guards against a repeat outside HTTP that is executed, or gets another type of value."""
    engine = create_async_engine(async_url(app_db.url, driver))
    async with engine.begin() as conn:
        await conn.run_sync(Base.metadata.create_all)
    landed = Landed("shop", engine)

    async def place(what: str, db: AsyncSession) -> Placed:
        db.add(row := Row(what=what))
        await db.flush()
        if what == "gone":
            raise Rejected("sold_out", "nothing is left", left=0)
        return Placed(row.id, what)

    placed = await asyncio.gather(*[landed.run(place, key="1", what="tea") for _ in range(5)])
    assert placed == [Placed(placed[0].id, "tea")] * 5
    for _ in "ab":
        with pytest.raises(Rejected) as caught:
            await landed.run(place, key="2", what="gone")
        assert (caught.value.code, caught.value.extensions) == ("sold_out", {"left": 0})
    with pytest.raises(Rejected, match="idempotency_key_reused"):
        await landed.run(place, key="1", what="milk")
    await engine.dispose()
    assert rows(app_db) == ["tea"]


def test_stored_results_are_replayed_only_for_a_function_registered_under_the_same_name(
    app_db, landed
):
    """Guards against a retry after a deploy that is rejected, or gets another function's response."""

    def place(what: str, db: Session) -> str:
        db.add(Row(what=what))
        return what

    def place_order(what: str, db: Session) -> str:
        return place(what, db)

    keys = Landed("shop", app_db.engine, caller="anonymous")
    assert landed.run_sync(place, key="1", what="tea") == "tea"
    with pytest.raises(Rejected, match="idempotency_key_reused") as caught:
        landed.run_sync(place_order, key="1", what="tea")
    assert "@landed.once(name=" in caught.value.__notes__[0]
    place.__module__ = "another"
    with pytest.raises(Rejected, match="idempotency_key_reused"):
        keys.run_sync(place, key="1", what="tea")
    renamed = keys.once(name=f"{__name__}.{place.__qualname__}")(place_order)
    assert keys.run_sync(renamed, key="1", what="tea") == "tea"
    with pytest.raises(ConfigurationError, match="another name="):
        keys.once(name=f"{__name__}.{place.__qualname__}")(place)
    assert rows(app_db) == ["tea"]


def test_run_sync_executes_a_function_once_per_idempotency_key(app_db, landed):
    """Guards against scripts that run twice."""
    for nothing in (None, "", " "):
        with pytest.raises(ConfigurationError, match="not a valid key"):
            landed.run_sync(add, key=nothing, what="tea")
    assert landed.run_sync(add, key=7, what="salt") == landed.run_sync(add, key="7", what="salt")
    assert landed.run_sync(add, key="1", what="tea") == landed.run_sync(add, key="1", what="tea")
    assert rows(app_db) == ["salt", "tea"]


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
@pytest.mark.parametrize("has_landed", [True, False])
def test_run_sync_writes_exactly_once_when_the_connection_is_lost_during_commit(
    app_db, landed, monkeypatch, has_landed
):
    """Guards against treating an unknown commit outcome as a failure."""
    landed.run_sync(add, key="0", what="before")
    dialect, lost = app_db.engine.dialect, []
    commit = dialect.do_commit

    def lose_the_first_response(connection):
        if lost:
            return commit(connection)
        lost.append(connection)
        if has_landed:
            commit(connection)
        connection.driver_connection.close()
        raise psycopg.OperationalError("the connection is gone")

    monkeypatch.setattr(dialect, "do_commit", lose_the_first_response)
    assert landed.run_sync(add, key="1", what="tea")["what"] == "tea"
    assert len(lost) == 1
    assert rows(app_db) == ["before", "tea"]


def test_a_retry_after_its_stored_response_was_purged_is_rejected_and_not_executed_again(
    app_db, landed
):
    """Guards against responses that outlive their retention, and against a key that becomes free again."""
    assert landed.run_sync(add, key="1", what="tea")["what"] == "tea"
    assert asyncio.run(landed.purge_responses(timedelta(days=1))) == 0
    assert landed.run_sync(add, key="1", what="tea")["what"] == "tea"
    assert asyncio.run(landed.purge_responses(timedelta(seconds=-60))) == 1
    with pytest.raises(Rejected, match="response_expired") as caught:
        landed.run_sync(add, key="1", what="tea")
    assert caught.value.status == 409  # a client reads 410 as "never executed"
    assert rows(app_db) == ["tea"]
