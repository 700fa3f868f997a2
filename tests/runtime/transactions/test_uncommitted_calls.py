"""A ``later`` after the commit opens an incident, from which an operator can enqueue the call."""

from __future__ import annotations

import base64
import gc
import json
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import flask
import pytest
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import select, text
from sqlalchemy.orm import DeclarativeBase, Session

from landed import Landed
from landed.flask import init_app
from landed.outbox import Delivered
from tests.support.databases import on_sqlite
from tests.support.sample_app import SampleApp, note, notes, until

KEY = base64.b64encode(b"k" * 32).decode()


class Base(DeclarativeBase):
    pass


class Note(Base):
    __table__ = notes.to_metadata(Base.metadata)


class UncommittedShop(SampleApp):
    def __init__(self, db: Any, driver: str | None = None, **options: Any) -> None:
        super().__init__(db, driver, **options)
        self.done: list[Any] = []
        self.ship = self.landed.job(name="ship", key="{order}", atomic=False)(
            lambda order: self.done.append(order)  # noqa: PLW0108  # its parameter is the key
        )
        self.pay = self.landed.effect(self.api, name="pay", key="{order}", order_by="{order}")(
            lambda api, order: api.post("/payouts", json=order)
        )
        self.events = self.landed.outbox("events", self)

    async def send(self, message: Any) -> Delivered:
        self.done.append((message.type, json.loads(message.data), message.order_key))
        return Delivered()

    async def list_stored(self) -> list[dict[str, Any]]:
        """Return the incidents, after a shutdown has waited for them."""
        await self.landed.close()
        return await self.incidents()


@pytest.mark.parametrize("is_joined", [False, True])
async def test_a_session_on_a_connection_loses_its_call_only_if_it_owns_the_transaction(
    app_db, is_joined
):
    async with UncommittedShop(app_db) as app:
        with app.sessions.kw["bind"].connect() as conn:
            if is_joined:
                conn.begin()
            with Session(conn) as db:
                db.execute(note("placed"))
                db.commit()
                app.ship.later(db, "7")
            conn.commit()
        await app.work()
        assert (len(app.done), len(await app.list_stored())) == (is_joined, not is_joined)


@pytest.mark.parametrize("end", ["commit", "rollback"])
async def test_the_application_may_end_the_transaction_on_the_sessions_connection(app_db, end):
    async with UncommittedShop(app_db) as app:
        with app.sessions.kw["bind"].connect() as conn, Session(conn) as db:
            for order in "78":
                app.ship.later(db, order)
                getattr(conn, end)()
        await app.work()
        assert (len(app.done), await app.list_stored()) == (2 * (end == "commit"), [])


@pytest.mark.slow
async def test_each_line_gets_one_incident_whose_calls_an_operator_can_enqueue(app_db):
    async with UncommittedShop(app_db, keys=[KEY]) as app:
        for order in "secret-1", "secret-2":
            with app.sessions() as db:
                db.execute(note("placed"))
                db.commit()
                app.ship.later(db, order)
                app.pay.later(db, order)
                app.events.publish(db, "placed", order, key="ann")
        incidents = await app.list_stored()
        assert [one["subject"] for one in incidents] == ["2 jobs", "2 effects", "2 messages"]
        assert all("test_uncommitted_calls.py:" in one["error"]["where"] for one in incidents)
        stored = text(
            "SELECT description FROM landed.landed_incidents"
            if app_db.is_postgres
            else "SELECT description FROM landed_incidents"
        )
        assert "secret" not in str(app_db.rows(stored))
        for incident in incidents:
            assert await app.resolve(incident, "enqueue") == 200
            assert await app.resolve(incident, "enqueue", reason="again") == 409
        assert await app.incidents() == []
    assert sorted(app.done[:2]) == ["secret-1", "secret-2"]
    assert app.done[2:] == [("placed", "secret-1", "ann"), ("placed", "secret-2", "ann")]
    assert sorted(json.loads(one.content) for one in app.requested) == ["secret-1", "secret-2"]


@pytest.mark.parametrize("is_awaited", [True, False])
async def test_an_async_session_holds_its_calls_too(app_db, is_awaited):
    driver = "postgresql+asyncpg" if app_db.is_postgres else "sqlite+aiosqlite"
    async with UncommittedShop(app_db, driver) as app:
        async with app.sessions() as db:
            call = app.ship.later_many(db, [(1,), (2,)])
            if is_awaited:
                await call
        (incident,) = await app.list_stored()
        await app.resolve(incident, "enqueue")
    assert sorted(app.done) == [1, 2]


def fail(_db: Session, _row: Note) -> None:
    raise KeyError


OTHER_STEPS = {
    "add": lambda db, row: db.add(Note()),
    "flush": lambda db, row: (db.add(Note()), db.flush()),
    "change": lambda db, row: setattr(row, "text", "new"),
    "delete": lambda db, row: db.delete(row),
    "insert": lambda db, row: db.execute(note("new")),
    "sql": lambda db, row: db.connection().exec_driver_sql("DELETE FROM notes"),
    "read": lambda db, row: db.scalars(select(Note)).all(),
    "rollback": lambda db, row: db.rollback(),
    "raise": fail,
}


@pytest.mark.parametrize("step", OTHER_STEPS)
async def test_work_that_is_discarded_with_rows_or_on_purpose_opens_no_incident(app_db, step):
    async with UncommittedShop(app_db) as app:
        for is_before in (False,) if step in ("rollback", "raise") else (False, True):
            with suppress(KeyError), app.sessions() as db:
                db.add(row := Note(text="old"))
                db.commit()
                if is_before:
                    OTHER_STEPS[step](db, row)
                app.ship.later(db, 7)
                if not is_before:
                    OTHER_STEPS[step](db, row)
        assert [one["count"] for one in await app.list_stored()] == [2] * (step == "read")


@on_sqlite
async def test_a_call_keeps_its_time_and_one_that_later_rejects_stays(app_db):
    due = datetime(2060, 1, 1, tzinfo=UTC)
    async with UncommittedShop(app_db) as app:
        with app.sessions() as db:
            app.ship.options(after=due).later_many(db, [(1,), (2,)])
        app.enqueue(app.ship, 2)
        with app.sessions.begin() as db:
            app.ship.cancel(db, 2)
        (incident,) = await app.list_stored()
        await app.resolve(incident, "enqueue")
        assert (await app.ship.get(1)).scheduled_at == due
        (incident,) = await app.incidents()
        assert await app.resolve(incident, "enqueue", reason="again") == 409
        assert await app.resolve(incident, "discard") == 200
        assert (await app.incidents(), app.done) == ([], [])


@pytest.mark.slow
@on_sqlite
async def test_a_session_that_is_never_closed_holds_its_calls(app_db):
    async with UncommittedShop(app_db) as app:
        app.ship.later(app.sessions(), 1)
        gc.collect()
        await until(app_db.incidents)


@on_sqlite
@pytest.mark.real_loop
@pytest.mark.parametrize("status", [201, 409])
def test_flask_and_the_command_line(app_db, status):
    app, done = flask.Flask("shop"), []
    app.config["SQLALCHEMY_DATABASE_URI"] = app_db.url
    landed = Landed("tests", db := SQLAlchemy(app))
    ship = landed.job(name="ship", atomic=False)(lambda: done.append(1))

    @app.post("/")
    def place() -> tuple[str, int]:
        db.session.commit()
        ship.later(db.session)
        return "", status

    def run(*words: str) -> str:
        return app.test_cli_runner().invoke(args=["landed", *words]).output

    init_app(landed, app)
    app.test_client().post("/")
    landed.close_sync()
    for incident in app_db.incidents():
        assert "payload: {}" in run(
            "incidents", "show", incident["id"], "--reveal", "--reason", "why"
        )
        run("incidents", "resolve", incident["id"], "enqueue")
        run("worker", "--once")
    with app.app_context():
        db.engine.dispose()
    assert (done, app_db.incidents()) == ([1] * (status == 201), [])


@pytest.mark.parametrize("change", ["cancel", "reschedule"])
@pytest.mark.parametrize("is_late", [False, True])
async def test_a_cancel_or_reschedule_after_the_commit_opens_an_incident(app_db, change, is_late):
    async with UncommittedShop(app_db) as app:
        app.enqueue(app.ship.options(after=3600), "a")
        with app.sessions() as db:
            options = {"after": 0} if change == "reschedule" else {}
            assert getattr(app.ship, change)(db, "a", **options)
        (incident,) = await app.list_stored()
        assert change in incident["error"]["text"]
        if is_late:
            await app.retry()
        await app.resolve(incident, "enqueue")
        assert len(await app.incidents()) == is_late
        is_cancelled = change == "cancel" and not is_late
        assert (await app.ship.get("a")).state == ("cancelled" if is_cancelled else "done")
