"""A task fails if it leaves uncommitted writes in a scoped session."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from typing import Any

import pytest
from sqlalchemy import create_engine, select, text
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import DeclarativeBase, Session, scoped_session, sessionmaker

from landed import ConfigurationError, Landed
from landed.testing import eager, harness
from tests.support.databases import on_postgres, on_sqlite
from tests.support.sample_app import SampleApp, note, notes


class Base(DeclarativeBase):
    pass


class Note(Base):
    __table__ = notes.to_metadata(Base.metadata)


STEPS = {
    "add": lambda db: db.add(Note(text="new")),
    "flush": lambda db: db.flush(),
    "insert": lambda db: db.execute(note("new")),
    "sql": lambda db: db.execute(text("UPDATE notes SET text = 'new'")),
    "read": lambda db: db.scalars(select(Note)).all(),
    "commit": lambda db: db.commit(),
    "rollback": lambda db: db.rollback(),
}


async def is_parked(app: SampleApp) -> bool:
    return any("scoped session" in one["error"]["text"] for one in await app.incidents())


@pytest.mark.slow
@on_postgres
@pytest.mark.parametrize("atomic", [True, False])
@pytest.mark.parametrize(
    ("steps", "is_lost"),
    [
        ("add", True),
        ("add flush", True),
        ("insert", True),
        ("sql", True),
        ("read", False),
        ("add commit read", False),
        ("insert rollback read", False),
    ],
)
async def test_only_a_write_without_a_commit_fails_the_task(app_db, atomic, steps, is_lost):
    app, used = SampleApp(app_db), []
    audit = scoped_session(app.sessions)

    def helper() -> None:
        used.append(audit())
        for step in steps.split():
            STEPS[step](audit)

    def in_session(db: Session) -> None:
        db.execute(note("own"))
        helper()

    job = app.landed.job(atomic=atomic)(in_session if atomic else helper)
    async with app:
        app.enqueue(job)
        await app.retry(2)
        assert (await is_parked(app), len(used)) == (is_lost, 1)
        assert used[0].in_transaction() != is_lost
        used[0].close()
    assert ("own" in app.notes()) == (atomic and not is_lost)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("atomic", [True, False])
async def test_an_async_task_fails_too(app_db, atomic):
    app = SampleApp(app_db, "sqlite+aiosqlite")
    audit = async_scoped_session(app.sessions, asyncio.current_task)

    async def helper() -> None:
        audit.add(Note())
        if not atomic:
            await audit.flush()

    async def in_session(db: AsyncSession) -> None:
        await helper()

    job = app.landed.job(atomic=atomic)(in_session if atomic else helper)
    async with app:
        async with app.sessions.begin() as db:
            await job.later(db)
        await app.work()
        assert await is_parked(app)


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize(
    ("calls", "is_lost"), [(["add"], True), (["add", "commit"], False), (["read"], False)]
)
async def test_a_write_that_is_left_in_the_session_of_a_pools_thread_fails_the_task(
    app_db, calls, is_lost
):
    app = SampleApp(app_db)
    audit = scoped_session(app.sessions)
    steps = {"add": lambda: audit.add(Note()), "commit": audit.commit, "read": audit.connection}

    @app.landed.job(atomic=False)
    async def export() -> None:
        for call in calls:
            await asyncio.wrap_future(pool.submit(copy_context().run, steps[call]))

    with ThreadPoolExecutor(1) as pool:
        async with app:
            app.enqueue(export)
            await app.work()
            pool.submit(audit.remove)
            assert await is_parked(app) == is_lost


@on_sqlite
async def test_a_request_on_the_same_event_loop_keeps_its_writes(app_db):
    app, is_started, is_written = SampleApp(app_db), asyncio.Event(), asyncio.Event()
    db = scoped_session(app.sessions)

    @app.landed.job(atomic=False)
    async def export() -> None:
        is_started.set()
        await is_written.wait()

    async with app:
        app.enqueue(export)
        working = asyncio.create_task(app.work())
        await is_started.wait()
        db.add(Note(text="request"))
        is_written.set()
        await working
        db.commit()
        db.remove()
        assert (app.notes(), await app.incidents()) == (["request"], [])


@pytest.mark.slow_after_first
@on_sqlite
@pytest.mark.parametrize("commits", [True, False])
async def test_landeds_own_scoped_session_needs_a_commit_with_atomic_false(app_db, commits):
    SampleApp(app_db)
    landed = Landed(
        "tests", db := scoped_session(sessionmaker(engine := create_engine(app_db.url)))
    )

    @landed.job(atomic=False)
    def export() -> None:
        db.add(Note())
        if commits:
            db.commit()

    export.later(db)
    db.commit()
    await landed.worker().run_until_idle()
    await landed.close()
    engine.dispose()
    assert len(app_db.incidents()) == (not commits)


@on_sqlite
@pytest.mark.parametrize("tool", ["harness", "eager"])
async def test_the_testing_tools_blame_a_job_but_not_a_factory(app_db, tool):
    app = SampleApp(app_db)
    factories, audit = scoped_session(app.sessions), scoped_session(app.sessions)

    @app.landed.job
    def export(db: Session, writes: bool) -> None:
        if writes:
            audit.add(Note())

    async def check(settle: Any) -> None:
        async def run(writes: bool) -> None:
            app.enqueue(export, writes)
            await settle()

        factories.add(Note())
        await run(writes=False)
        with pytest.raises(ConfigurationError, match="scoped session"):
            await run(writes=True)
        assert factories.new
        factories.remove()

    if tool == "eager":
        with eager(app.landed):
            await check(lambda: asyncio.sleep(0))
    else:
        with app_db.engine.connect() as conn, conn.begin():
            async with harness(app.landed, conn) as h:
                await check(h.settle)
    app.sessions.kw["bind"].dispose()
