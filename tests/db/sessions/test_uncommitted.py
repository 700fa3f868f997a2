"""A ``later`` whose session ends without a commit is an error in the log, and fails a test."""

from __future__ import annotations

import inspect
import re
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, nullcontext, suppress
from typing import Any

import flask
import pytest
from fastapi import Depends, FastAPI, HTTPException
from fastapi.testclient import TestClient
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import NullPool, create_engine, insert
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session, scoped_session, sessionmaker
from werkzeug.local import LocalProxy

from landed import Landed
from landed.flask import init_app
from landed.testing import crash_test, harness, harness_sync
from tests.support.databases import on_sqlite
from tests.support.pages import Page
from tests.support.sample_app import SampleApp, notes

pytestmark = on_sqlite

DISCARDED = r"test_uncommitted.py:\d+ was discarded"


def create(app_db: Any, driver: str | None = None) -> tuple[SampleApp, Any]:
    app = SampleApp(app_db, driver)
    return app, app.landed.job(name="send_link", atomic=False)(lambda: None)


def enqueue_after_the_commit(db: Session, job: Any) -> None:
    db.commit()
    job.later(db)


@pytest.mark.parametrize("end", ["close", "commit", "rollback"])
async def test_only_work_without_a_commit_or_a_rollback_is_logged_as_an_error(app_db, end, caplog):
    app, job = create(app_db)
    async with app:
        with app.sessions() as db:
            enqueue_after_the_commit(db, job)
            getattr(db, end)()
    levels = [record.levelname for record in caplog.records if "discarded" in record.getMessage()]
    assert levels == ["ERROR"] * (end == "close")


@pytest.mark.real_loop
@pytest.mark.parametrize("settles", [False, True])
def test_the_harness_fails_at_the_next_settle_or_at_its_end(app_db, settles):
    app, job = create(app_db)
    reached = []

    def run_test(conn: Any) -> None:
        with harness_sync(app.landed, conn) as world:
            with app.sessions() as db:
                enqueue_after_the_commit(db, job)
            if settles:
                world.settle()
            reached.append("end")

    engine = app.sessions.kw["bind"]
    with engine.begin() as conn, pytest.raises(AssertionError, match=DISCARDED):
        run_test(conn)
    engine.dispose()
    assert reached == ["end"] * (not settles)


async def test_the_async_harness_fails(app_db):
    app, job = create(app_db, "sqlite+aiosqlite")

    async def run_test(conn: Any) -> None:
        async with harness(app.landed, conn), app.sessions() as db:
            await job.later(db)

    async with app.sessions.kw["bind"].begin() as conn:
        with pytest.raises(AssertionError, match=DISCARDED):
            await run_test(conn)


@pytest.mark.parametrize("end", ["block", "finally"])
async def test_an_exception_discards_work_of_an_async_session_on_purpose(app_db, end, caplog):
    app, job = create(app_db, "sqlite+aiosqlite")

    async def refuse() -> None:
        db = app.sessions()
        async with db if end == "block" else aclosing_session(db):
            await job.later(db)
            assert inspect.iscoroutinefunction(db.close)  # as a background task needs it
            raise KeyError

    async with app.sessions.kw["bind"].begin() as conn, harness(app.landed, conn):
        with pytest.raises(KeyError):
            await refuse()
    assert "was discarded" not in caplog.text
    assert [one.levelname for one in caplog.records if "rolled back" in one.message] == ["WARNING"]


async def test_a_commit_that_is_forgotten_in_an_exception_handler_is_reported(app_db, caplog):
    app, job = create(app_db, "sqlite+aiosqlite")
    async with app:
        try:
            raise TimeoutError  # noqa: TRY301
        except TimeoutError:
            async with app.sessions() as db:
                await job.later(LocalProxy(lambda: db))
    assert "was discarded" in caplog.text


async def test_an_exception_after_a_handled_one_discards_work_on_purpose(app_db, caplog):
    def enqueue_and_fail() -> None:
        with app.sessions() as db:
            try:
                raise TimeoutError  # noqa: TRY301
            except TimeoutError:
                job.later(db)
            raise TimeoutError  # it can get the address of the first one

    app, job = create(app_db)
    async with app:
        for _ in range(20):
            with pytest.raises(TimeoutError):
                enqueue_and_fail()
    assert "was discarded" not in caplog.text


@asynccontextmanager
async def aclosing_session(db: Any) -> AsyncIterator[None]:
    try:
        yield
    finally:
        await db.close()


@pytest.mark.real_loop
@pytest.mark.parametrize("status", [200, 409])
def test_a_flask_view_that_aborts_discards_its_work_on_purpose(app_db, status, caplog):
    app, db = flask.Flask("shop"), SQLAlchemy()
    app.config["SQLALCHEMY_DATABASE_URI"] = app_db.url
    landed = Landed("tests", db)
    job = landed.job(name="send_link", atomic=False)(lambda: None)

    @app.post("/")
    def view() -> str:
        job.later(db.session)
        return "sent" if status == 200 else flask.abort(status)

    db.init_app(app)
    init_app(landed, app)
    assert app.test_client().post("/").status_code == status
    landed.close_sync()
    with app.app_context():
        db.engine.dispose()
    assert ("was discarded" in caplog.text) == (status == 200)
    assert ("was rolled back" in caplog.text) == (status == 409)


@pytest.mark.real_loop
@pytest.mark.parametrize("is_async", [False, True])
def test_an_abort_also_covers_a_scoped_session_that_landed_was_not_given(app_db, is_async, caplog):
    engine = create_engine(app_db.url, poolclass=NullPool)
    app, sessions = flask.Flask("shop"), sessionmaker(engine)
    landed, db = Landed("tests", sessions), scoped_session(sessions, lambda: None)
    job = landed.job(name="send_link", atomic=False)(lambda: None)
    app.teardown_appcontext(lambda _error: db.remove())

    def view() -> str:
        job.later(db)
        flask.abort(403)

    async def async_view() -> str:
        return view()

    app.post("/")(async_view if is_async else view)
    init_app(landed, app)
    assert app.test_client().post("/").status_code == 403
    landed.close_sync()
    assert ("was discarded" in caplog.text, "was rolled back" in caplog.text) == (False, True)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("end", ["close", "nothing", "commit", "rollback"])
async def test_a_job_that_loses_its_work_gets_an_incident(app_db, end):
    app, job = create(app_db)

    @app.landed.job(atomic=False)
    def export() -> None:
        job.later(db := app.sessions())
        if end == "nothing":
            db.connection().connection.rollback()  # frees SQLite's lock, unseen by the session
        else:
            getattr(db, end)()

    async with app:
        app.enqueue(export)
        await app.work()
        assert len(await app.incidents()) == (end in ("close", "nothing"))


@pytest.mark.slow_after_first
@pytest.mark.parametrize("end", ["close", "commit", "rollback", "raise"])
async def test_an_async_job_that_loses_its_work_is_parked(app_db, end):
    app, job = create(app_db, "sqlite+aiosqlite")

    @app.landed.job(atomic=False, key="{report}")
    async def export(report: int) -> None:
        with suppress(KeyError):
            async with app.sessions() as db:
                await job.later(db)
                if end == "raise":
                    raise KeyError
                await getattr(db, end)()

    async with app:
        async with app.sessions.begin() as db:
            await export.later(db, 1)
        await app.work()
        assert (await export.get(1)).state == ("parked" if end == "close" else "done")
        for incident in await app.incidents():
            assert re.search(f"{DISCARDED}.*a retry repeats", incident["error"]["text"])


async def test_a_job_that_commits_its_scoped_session_loses_nothing(app_db):
    engine, sent = create_engine(app_db.url, poolclass=NullPool), []
    landed = Landed("tests", db := scoped_session(sessionmaker(engine)))
    mail = landed.job(name="mail", atomic=False)(lambda: sent.append("mail"))

    @landed.job(atomic=False)
    def export() -> None:
        mail.later(db)
        db.commit()

    export.later(db)
    db.commit()
    await landed.worker().run_until_idle()
    await landed.close()
    assert (sent, app_db.incidents()) == (["mail"], [])


@pytest.mark.real_loop
@pytest.mark.parametrize(
    ("failure", "levels"),
    [
        ("401", ["WARNING"]),
        ("bug", ["WARNING"]),
        ("duplicate", ["WARNING"]),
        ("savepoint", []),
        ("begin", []),
    ],
)
def test_a_view_that_fails_after_later_logs_no_error_and_passes_the_harness(
    app_db, failure, levels, caplog
):
    app, job = create(app_db)
    site = FastAPI()

    def get_db() -> Iterator[Session]:
        with app.sessions() as db:
            yield db

    def enqueue_and_raise(db: Session, error: Exception) -> None:
        job.later(db)
        raise error

    @site.post("/")
    def view(db: Any = Depends(get_db)) -> None:
        if failure == "duplicate":
            job.later(db)
            try:
                db.execute(insert(notes), [{"id": 1}, {"id": 1}])
            except IntegrityError:
                raise HTTPException(409) from None
        if failure == "savepoint":
            with suppress(KeyError), db.begin_nested():
                enqueue_and_raise(db, KeyError())
            return
        with db.begin() if failure == "begin" else nullcontext():
            enqueue_and_raise(db, KeyError() if failure == "bug" else HTTPException(401))

    engine = app.sessions.kw["bind"]
    with engine.begin() as conn, harness_sync(app.landed, conn):
        TestClient(site, raise_server_exceptions=False).post("/")
    engine.dispose()
    assert [record.levelname for record in caplog.records if record.name == "landed"] == levels


def test_a_flask_job_whose_teardown_commits_loses_nothing(app_db):
    app = flask.Flask("shop")
    app.config["SQLALCHEMY_DATABASE_URI"] = app_db.url
    landed, sent = Landed("tests", db := SQLAlchemy(app)), []
    mail = landed.job(name="mail", atomic=False)(lambda: sent.append("mail"))
    export = landed.job(name="export", atomic=False)(lambda: mail.later(db.session))
    app.teardown_appcontext(lambda _: db.session.commit())
    init_app(landed, app)
    with app.app_context():
        export.later(db.session)
    result = app.test_cli_runner().invoke(args=["landed", "worker", "--once"])
    with app.app_context():
        db.engine.dispose()
    assert (result.exit_code, sent, app_db.incidents()) == (0, ["mail"], [])


async def test_a_crash_test_fails(app_db):
    app, job = create(app_db)

    def scenario(_: object) -> None:
        with app.sessions() as db:
            enqueue_after_the_commit(db, job)

    with pytest.raises(AssertionError, match=DISCARDED):
        await crash_test(lambda _: app, scenario, lambda _: None)


async def test_the_fixture_of_the_testing_guide_fails(app_db, caplog):
    page = Page("docs/guides/testing.md")
    page.placeholders["@pytest.fixture(autouse=True)"] = ""
    page.run_sync("def no_lost_jobs")
    next(fixture := page["no_lost_jobs"](caplog))
    app, job = create(app_db)
    async with app:
        with app.sessions() as db:
            enqueue_after_the_commit(db, job)
    with pytest.raises(AssertionError):
        next(fixture)
