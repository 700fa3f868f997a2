"""Each call of application code starts from the application's settings, and leaves nothing to the next."""

from __future__ import annotations

import asyncio
import decimal
import inspect
import itertools
import json
import sys
from collections import defaultdict
from pathlib import Path

import flask
import pytest
from sqlalchemy import event as events
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import (
    DeclarativeBase,
    Mapped,
    Session,
    mapped_column,
    scoped_session,
    sessionmaker,
)
from sqlalchemy.util import await_only

from landed import ConfigurationError, Key, Landed
from landed.flask import init_app
from landed.providers import Stripe
from landed.testing import harness
from tests.support import forked
from tests.support.async_drivers import EACH_WAY
from tests.support.databases import on_postgres, on_sqlite
from tests.support.enqueuing_shop import EnqueuingShop
from tests.support.non_atomic_shop import NonAtomicShop
from tests.support.sample_app import SECRET, note, until
from tests.support.task_failures import failures

# The rows. Add each new kind of function here and to isolation_app.py.
ATOMIC = [
    f"atomic {kind}"
    for kind in ("job", "handler", "batch", "done", "aggregate handler", "projection")
]
NOT_ATOMIC = [
    f"{way} {kind}"
    for kind in ("job", "handler", "done", "effect", "lookup", "tombstone", "sink", "on_incident")
    for way in ("sync", "async")
]
OTHERS = ["around", "command", "evolve", "headers", "retry_on", "validator"]
CALLED_ONCE = ["reset", "the worker's caller"]

# The columns, with the value that each call must find.
EXPECTED = {
    "session": "new",
    "g": None,
    "decimal": "28 ROUND_HALF_UP",
    "language": "fr",
    "time zone": "Europe/Paris",
    "variable": "nobody",
}

# The global session: a scoped session with its kind of scope, or that of a framework.
SETUPS = [
    "sync by thread",
    "sync by request",
    "sync by optional request",
    "async by task",
    "async by request",
    "async by optional request",
    "flask",
    "django",
]


@pytest.mark.slow
@pytest.mark.parametrize(
    "setup", [SETUPS[0], *(pytest.param(setup, marks=pytest.mark.slow) for setup in SETUPS[1:])]
)
def test_each_call_starts_from_the_applications_settings_and_leaves_nothing(app_db, setup):
    script = Path(__file__).with_name("isolation_app.py")
    ran = forked.run([sys.executable, str(script), setup, app_db.url], timeout=120)
    assert ran.returncode == 0, ran.stderr
    report = json.loads(ran.stdout)
    found = report["found"]
    wrong = {
        (kind, column): value
        for kind, calls in found.items()
        for state in calls
        for column, value in state.items()
        if value != (None if (kind, column) == ("evolve", "variable") else EXPECTED[column])
    }
    assert wrong == {}
    assert {kind: min(len(calls), 2) for kind, calls in found.items()} == {
        **dict.fromkeys([*ATOMIC, *NOT_ATOMIC, *OTHERS], 2),
        **dict.fromkeys(CALLED_ONCE, 1),
    }, ran.stderr
    assert report["rows"] == {kind: 3 * len(found[kind]) for kind in ATOMIC}
    assert report["open"] == 0
    assert ran.stderr.count("hooked, or a module that it imported, changed decimal") == 1


class ScopedShop(NonAtomicShop):
    """An application with a scoped session. By default, all work outside a request has one scope."""

    def __init__(self, db, way, scopefunc=lambda: None):
        super().__init__(db, way)
        self.scoped = (async_scoped_session if self.is_async else scoped_session)(
            self.sessions, scopefunc
        )
        self.landed = Landed("tests", self.scoped)
        self.stripe = self.landed.webhooks(Stripe(SECRET))

    def handle_with(self, helper):
        """Register an atomic handler that passes the scoped session's current session to ``helper``."""

        def paid(db: Session, event) -> None:
            helper(self.scoped())

        async def paid_async(db: AsyncSession, event) -> None:
            await self.scoped().run_sync(helper)

        self.stripe.on("paid", retries=0)(paid_async if self.is_async else paid)


@EACH_WAY
async def test_a_commit_of_the_scoped_session_fails_an_atomic_task_and_names_the_fix(app_db, way):
    app = ScopedShop(app_db, way)
    app.handle_with(lambda db: (db.execute(note("paid")), db.commit()))
    async with app:
        await app.deliver("paid", {})
        await app.work()
        assert "atomic=False" in str(await app.incidents())
    assert app.notes() == []


class Base(DeclarativeBase):
    pass


class Entry(Base):
    __tablename__ = "entries"
    id: Mapped[int] = mapped_column(primary_key=True)
    run: Mapped[str]
    name: Mapped[str]


WRITES = ("read", "add", "flush", "change")
ENDINGS = ("commit", "rollback", "close", "remove")


@pytest.mark.slow
@EACH_WAY
async def test_a_task_saves_what_it_would_without_landed_or_is_parked_after_one_call(app_db, way):
    """The oracle is the same function under a plain task runner, which calls, commits and removes."""
    app, calls = ScopedShop(app_db, way), []
    Base.metadata.create_all(app_db.engine)
    programs = [
        " ".join(filter(None, steps))
        for steps in itertools.product(WRITES, ("", *ENDINGS), ("", "add", "change"))
    ]

    def execute(program, run, scoped):
        def call(method):
            if inspect.isawaitable(result := method()):
                await_only(result)

        row = None
        for step in program.split():
            db = getattr(scoped(), "sync_session", None) or scoped()
            if step in ENDINGS:
                call(getattr(scoped, step))
            elif step in ("add", "flush"):
                db.add(Entry(run=run, name=step))
                if step == "flush":
                    db.flush()
            else:
                row = row or db.scalars(select(Entry).filter_by(run=run, name="old")).one()
                if step == "change":
                    row.name = f"changed after {program}"

    def paid(db: Session, event) -> None:
        calls.append(program := event.object["program"])
        execute(program, f"task {program}", app.scoped)

    async def paid_async(db: AsyncSession, event) -> None:
        await db.run_sync(paid, event)

    app.stripe.on("paid", backoff=0)(paid_async if app.is_async else paid)
    with app.own.begin() as db:
        db.add_all(
            Entry(run=f"{runner} {program}", name="old")
            for runner, program in itertools.product(("plain", "task"), programs)
        )
    plain = scoped_session(app.own)
    async with app:
        for program in programs:
            execute(program, f"plain {program}", plain)
            plain.commit()
            plain.remove()
            await app.deliver("paid", {"program": program}, id=program)
        await app.work()
    saved = defaultdict(list)
    with app.own() as db:
        for entry in db.scalars(select(Entry).order_by(Entry.name)):
            saved[entry.run].append(entry.name)
    ending = [program for program in programs if set(program.split()) & set(ENDINGS)]
    assert {program: saved[f"task {program}"] for program in programs} == {
        program: ["old"] if program in ending else saved[f"plain {program}"] for program in programs
    }
    parked = [(state, "atomic=False" in error) for state, error in failures(app_db)]
    assert (parked, sorted(calls)) == ([("parked", True)] * len(ending), sorted(programs))


GLOBALS = {}


def flag(db: Session) -> None:
    scoped = GLOBALS["scoped"]
    scoped.remove()
    scoped.execute(note("flagged"))
    scoped.commit()


async def flag_async(db: AsyncSession) -> None:
    scoped = GLOBALS["scoped"]
    await scoped.remove()
    await scoped.execute(note("flagged"))
    await scoped.commit()


@EACH_WAY
async def test_run_rejects_a_commit_after_a_removal_of_the_scoped_session(app_db, way, monkeypatch):
    app = ScopedShop(app_db, way)
    monkeypatch.setitem(GLOBALS, "scoped", app.scoped)
    async with app:
        key = Key.shared("flag")
        running = (
            app.landed.run(flag_async, key, app.scoped)
            if app.is_async
            else asyncio.to_thread(app.landed.run_sync, flag, key, app.scoped)
        )
        with pytest.raises(ConfigurationError, match="nothing is saved"):
            await running
    assert app.notes() == []


@pytest.mark.parametrize("scopefunc", [None, lambda: None])
async def test_the_harness_rolls_back_a_scoped_session_that_was_used_before(app_db, scopefunc):
    app = ScopedShop(app_db, "sync", scopefunc)
    earlier = app.scoped()
    async with app:
        with app.sessions.kw["bind"].connect() as conn, conn.begin() as transaction:
            async with harness(app.landed, conn):
                app.scoped.execute(note("test"))
                app.scoped.commit()
            transaction.rollback()
    assert (app.notes(), app.scoped()) == ([], earlier)


@on_sqlite
def test_the_calls_of_flasks_command_share_no_g_without_flask_sqlalchemy(app_db):
    web_app, users, ended = flask.Flask("shop"), [], []
    sessions = sessionmaker(app_db.engine)
    landed = Landed("tests", sessions)

    @landed.job
    def atomic(db: Session, user: str) -> None:
        users.append(flask.g.setdefault("user", user))

    @landed.job(atomic=False)
    async def on_the_loop(user: str) -> None:
        users.append(flask.g.setdefault("user", user))

    @landed.effect(key="{user}", on_unknown="retry")
    def greet(api, user: str) -> None:
        users.append(flask.g.setdefault("user", user))

    @web_app.teardown_appcontext
    def end_each_call(_error):
        ended.append(flask.g.get("user"))

    init_app(landed, web_app)
    with sessions.begin() as db:
        for task, user in zip([atomic, on_the_loop, greet] * 2, "abcdef", strict=True):
            task.later(db, user)
    ran = web_app.test_cli_runner().invoke(args="landed worker --once")
    assert (ran.exit_code, sorted(users)) == (0, list("abcdef")), ran.output
    assert sorted(filter(None, ended)) == list("abcdef")
    assert greet.get_sync("c").succeeded


@on_postgres
@pytest.mark.parametrize("commits", [True, False])
async def test_the_write_of_a_child_task_in_another_scope_does_not_vanish(app_db, commits):
    app = ScopedShop(app_db, "postgresql+asyncpg", asyncio.current_task)

    async def helper():
        await app.scoped.execute(note("helper"))
        if commits:
            await app.scoped.commit()

    @app.stripe.on("paid")
    async def paid(db: AsyncSession, event) -> None:
        await asyncio.gather(helper())
        await db.execute(note("job"))

    async with app:
        await app.deliver("paid", {})
        await app.work()
        assert ("gather" in str(await app.incidents())) != commits
        assert not any(db.in_transaction() for db in app.scoped.registry.registry.values())
    assert app.notes() == ["helper", "job"] * commits


@EACH_WAY
async def test_an_atomic_task_has_what_its_hook_stored_in_the_scoped_sessions_info(app_db, way):
    app = ScopedShop(app_db, way)

    @app.landed.around
    def select_tenant(_attempt):
        app.scoped.info["tenant"] = "acme"
        yield

    app.handle_with(lambda db: db.execute(note(db.info["tenant"])))
    async with app:
        await app.deliver("paid", {})
        await app.work()
    assert app.notes() == ["acme"]


@pytest.mark.slow
@EACH_WAY
async def test_a_dry_run_discards_writes_through_the_scoped_session_and_leaves_the_callers(
    app_db, way
):
    app, sessions = ScopedShop(app_db, way), []
    app.handle_with(lambda db: (db.execute(note("paid")), sessions.append(db)))
    own = app.scoped()
    async with app:
        await app.deliver("paid", {})
        await app.work()
        await EnqueuingShop.replay(app, "")
    assert (app.notes(), len(set(sessions))) == (["paid"], 2)
    assert app.scoped() is own
    assert not own.in_transaction()


@on_sqlite
async def test_a_hook_and_an_after_commit_listener_can_commit_the_scoped_session(app_db):
    app = ScopedShop(app_db, "sync")

    def audit(_session):
        app.scoped.execute(note("listener"))
        app.scoped.commit()

    @app.landed.around
    def commit_afterwards(_attempt):
        yield
        app.scoped.commit()

    @app.landed.job(atomic=False)
    def pack() -> None:
        app.scoped.execute(note("hook"))

    app.handle_with(lambda db: (events.listen(db, "after_commit", audit), pack.later(db)))
    async with app:
        await app.deliver("paid", {})
        await app.work()
    assert app.notes() == ["listener", "hook"]


@on_postgres
@pytest.mark.parametrize(("scopefunc", "count"), [(lambda: None, 2), (asyncio.current_task, 4)])
async def test_concurrent_jobs_share_no_session_and_their_tasks_follow_the_scope(
    app_db, scopefunc, count
):
    app, sessions = ScopedShop(app_db, "postgresql+asyncpg", scopefunc), set()
    both_running = asyncio.Barrier(2)

    async def helper():
        sessions.add(app.scoped())

    @app.landed.job(atomic=False, timeout=20)
    async def meet() -> None:
        await asyncio.create_task(helper())
        await helper()
        await both_running.wait()

    async with app:
        app.commit("ordered", meet.later, meet.later)
        await app.work()
    assert len(sessions) == count


@on_sqlite
async def test_a_request_does_not_change_the_decimal_context_of_a_running_worker(app_db):
    app, precisions = NonAtomicShop(app_db), []

    @app.landed.job(atomic=False)
    def add() -> None:
        precisions.append(decimal.getcontext().prec)

    with decimal.localcontext(prec=12) as shared:
        async with app, app.landed.lifespan():
            app.enqueue(add)
            await until(lambda: precisions)
            shared.prec = 4
            app.enqueue(add)
            await until(lambda: len(precisions) == 2)
    assert precisions == [12, 12]
