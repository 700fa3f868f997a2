"""The checks of a function's statements and commits, beside an application's own listeners."""

from __future__ import annotations

import asyncio
import gc
import weakref
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from typing import Any
from unittest.mock import patch

import pytest
from sqlalchemy import Connection, Engine, create_engine, event, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session

from landed import ConfigurationError, Landed
from landed.db.connections.database import Database
from landed.db.connections.deadlines import current_deadline
from landed.db.connections.driver_calls import sync_engine_of
from landed.db.connections.engines import close_engine, derive_engine
from landed.db.sessions.commit_guard import CommitGuard, EarlyCommitError
from tests.support.async_drivers import async_url
from tests.support.databases import on_postgres
from tests.support.recording_app import App, drained
from tests.support.sample_app import until

INSERT = text("INSERT INTO notes VALUES (1)")
COUNT = text("SELECT count(*) FROM notes")
COMMITS: dict[str, Callable[[Connection], object]] = {
    "connection": Connection.commit,
    "transaction": lambda conn: conn.get_transaction().commit(),
    "sql": lambda conn: conn.execute(text("COMMIT")),
    "sql_without_parameters": lambda conn: conn.exec_driver_sql(
        "COMMIT", execution_options={"no_parameters": True}
    ),
}


def execute(cursor: Any, statement: str, *rest: Any) -> bool:
    cursor.execute(statement, *rest[:-1])
    return True


def add_comment(_conn: Any, _cursor: Any, statement: str, parameters: Any, *_: Any) -> Any:
    return f"/* traced */ {statement}", parameters


@pytest.fixture
def listen() -> Iterator[Callable[..., None]]:
    """A function like ``event.listen``, whose listeners end with the test."""
    with ExitStack() as stack:

        def listen(*listener: Any, **options: bool) -> None:
            event.listen(*listener, **options)
            stack.callback(event.remove, *listener)

        yield listen


@pytest.fixture
def engine() -> Iterator[Engine]:
    engine = create_engine("sqlite://")
    with engine.begin() as conn:
        conn.execute(text("CREATE TABLE notes (n)"))
    yield engine
    engine.dispose()


def run_guarded(engine: Engine, function: Callable[[Connection], object]) -> None:
    with engine.connect() as conn:
        conn.execute(INSERT)
        with CommitGuard(conn, fixes=""):
            function(conn)


def assert_rejected(engine: Engine, commit: Callable[[Connection], object]) -> None:
    with pytest.raises(EarlyCommitError):
        run_guarded(engine, commit)
    with engine.connect() as conn:
        assert conn.scalar(COUNT) == 0


@pytest.mark.parametrize("commit", COMMITS)
@pytest.mark.parametrize("target", ["nothing", "engine", "class"])
@pytest.mark.parametrize("is_late", [False, True])
def test_a_listener_that_executes_statements_hides_no_commit(
    engine, listen, commit, target, is_late
):
    if is_late:
        run_guarded(engine, lambda _: None)
    if target != "nothing":
        for name in ("do_execute", "do_execute_no_params"):
            listen(engine if target == "engine" else Engine, name, execute)
    assert_rejected(engine, COMMITS[commit])


def test_a_commit_listener_sees_no_rejected_commit(engine):
    run_guarded(engine, lambda _: None)
    commits = []
    event.listen(engine, "commit", commits.append)
    assert_rejected(engine, Connection.commit)
    assert commits == []


def test_a_listener_that_rewrites_statements_hides_no_commit(engine):
    def prefix(_conn: Any, _cursor: Any, statement: str, parameters: Any, *_: Any) -> Any:
        return statement.replace("COMMIT", "; COMMIT"), parameters

    event.listen(engine, "before_cursor_execute", prefix, retval=True)
    assert_rejected(engine, COMMITS["sql"])


def test_a_savepoint_is_cleaned_up_beside_a_listener_that_adds_comments(engine):
    def function(conn: Connection) -> None:
        savepoint = conn.begin_nested()
        with suppress(EarlyCommitError):
            conn.execute(text("COMMIT"))
        savepoint.rollback()
        counts.append(conn.connection.dbapi_connection.execute(str(COUNT)).fetchone())

    counts: list[object] = []
    event.listen(engine, "before_cursor_execute", add_comment, retval=True)
    assert_rejected(engine, function)
    assert counts == [(1,)]


def test_the_guard_outlasts_a_tests_patch_of_the_dialect(engine):
    with patch.object(engine.dialect, "do_commit", wraps=engine.dialect.do_commit) as spy:
        assert_rejected(engine, Connection.commit)
        with engine.begin():
            pass
    assert spy.call_count == 1
    assert_rejected(engine, Connection.commit)


def test_other_connections_commit_during_a_guard_and_the_same_one_afterwards(tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/notes.db")
    with engine.connect() as conn:
        conn.begin()
        with CommitGuard(conn, fixes=""), engine.begin() as other:
            other.execute(text("CREATE TABLE notes (n)"))
            other.execute(INSERT)
        conn.execute(INSERT)
        conn.commit()
    with engine.connect() as conn:
        assert conn.scalar(COUNT) == 2
    engine.dispose()


def test_a_pool_that_commits_on_return_is_not_the_functions_commit():
    engine = create_engine("sqlite://", pool_reset_on_return="commit")
    conn = engine.connect()
    conn.begin()
    guard = CommitGuard(conn, fixes="")
    with pytest.raises(ConfigurationError, match="ended its transaction"), guard:
        conn.close()
    engine.dispose()


@on_postgres
@pytest.mark.parametrize("has_listener", [False, True])
def test_each_statement_restarts_the_deadline_of_landeds_transaction(app_db, has_listener):
    def work(db: Any) -> float:
        deadline = current_deadline()
        deadline.expires_at_s += 3600
        postponed_s = deadline.expires_at_s
        with engine.connect() as conn:  # it shares the dialect
            conn.execute(text("SELECT 1"))
        assert deadline.expires_at_s == postponed_s
        db.conn.execute(text("SELECT 1"))
        return postponed_s - deadline.expires_at_s

    engine = create_engine(app_db.url)
    if has_listener:
        event.listen(engine, "do_execute", execute)
    derived = derive_engine(engine)
    assert Database(derived).transact_sync(work) > 3000
    close_engine(derived)
    engine.dispose()


@on_postgres
@pytest.mark.parametrize("name", ["engine_connect", "begin", "after_execute", "commit"])
def test_a_listener_that_is_added_later_runs_in_landeds_transactions(app_db, listen, name):
    def work(db: Any) -> None:
        db.conn.execute(text("SELECT 1"))

    engine = create_engine(app_db.url)
    derived = derive_engine(engine)
    Database(derived).transact_sync(work)
    seen = []
    listen(engine, name, lambda conn, *_: seen.append(conn.engine))
    Database(derived).transact_sync(work)
    assert set(seen) == {derived}
    close_engine(derived)


@on_postgres
@pytest.mark.parametrize("how", ["argument", "driver", "listener"])
def test_landeds_transactions_never_autocommit(app_db, how):
    def work(db: Any) -> set[int]:
        return {db.conn.scalar(text("SELECT txid_current()")) for _ in range(2)}

    level = {"isolation_level": "AUTOCOMMIT"}
    options = {"argument": level, "driver": {"connect_args": {"autocommit": True}}}
    engine = create_engine(app_db.url, **options.get(how, {}))
    derived = derive_engine(engine)
    if how == "listener":
        event.listen(engine, "engine_connect", lambda conn: conn.execution_options(**level))
    assert [len(Database(derived).transact_sync(work)) for _ in range(2)] == [1, 1]
    close_engine(derived)


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
@pytest.mark.parametrize("listener", ["none", "early", "late"])
async def test_a_job_cannot_commit_on_its_connection(app_db, driver, listener):
    app = App(app_db.url, driver)
    errors, commits = [], []

    def commit_early(db: Session, n: int) -> None:
        conn = db.connection()
        try:
            conn.commit()
        except ConfigurationError as e:
            errors.append((type(e), conn in commits))
            raise

    async def commit_early_async(db: AsyncSession, n: int) -> None:
        await db.run_sync(commit_early, n)

    job = app.landed.job(name="early")(commit_early_async if app.is_async else commit_early)
    if listener == "early":
        event.listen(sync_engine_of(app.engine), "commit", commits.append)
    async with app.started():
        if listener == "late":
            event.listen(sync_engine_of(app.engine), "commit", commits.append)
        await app.enqueue(job, 1)
        async with app.working():
            await until(lambda: errors)
    assert errors == [(EarlyCommitError, False)]


@on_postgres
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
async def test_a_finished_job_leaves_its_session_to_no_garbage_collector(app_db, driver):
    app = App(app_db.url, driver)
    references = []

    def remember(db: Session, n: int) -> None:
        references.append(weakref.ref(db))

    async def remember_async(db: AsyncSession, n: int) -> None:
        remember(db.sync_session, n)

    job = app.landed.job(name="remember")(remember_async if app.is_async else remember)
    async with app.started():
        await app.enqueue(job, 1, 2, 3)
        gc.disable()
        try:
            async with app.working(concurrency=1) as worker:
                await until(lambda: len(references) == 3)
                await drained(app_db, worker)
            assert references[0]() is None
        finally:
            gc.enable()


async def test_a_stopped_worker_still_closes_the_session_and_returns_its_connection(app_db):
    is_closing, may_close = asyncio.Event(), asyncio.Event()

    class SlowSession(AsyncSession):
        async def close(self) -> None:
            if self.info.get("has_run"):
                is_closing.set()
                await may_close.wait()
            await super().close()

    driver = "sqlite+aiosqlite" if app_db.url.startswith("sqlite") else "postgresql+asyncpg"
    engine = create_async_engine(async_url(app_db.url, driver))
    sessions = async_sessionmaker(engine, class_=SlowSession)
    landed = Landed("tests", sessions, caller="anonymous")
    returned = []

    @landed.job
    async def run(db: AsyncSession) -> None:
        db.info["has_run"] = True

    await landed.start()
    async with sessions.begin() as db:
        await run.later(db)
    running = asyncio.create_task(landed.worker().run())
    await is_closing.wait()
    event.listen(engine.sync_engine, "checkin", lambda *_: returned.append(may_close.is_set()))
    running.cancel()
    await asyncio.wait([running])
    may_close.set()
    await until(lambda: returned)
    assert returned == [True]
    await landed.close()
    await engine.dispose()
