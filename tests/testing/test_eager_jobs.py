"""``eager``: jobs run at their commit, whatever the test's database fixture does."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import UTC, date, datetime, timedelta
from uuid import UUID

import pytest
from flask import Flask, g
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import StaticPool, create_engine, inspect, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from landed import (
    Api,
    Job,
    Key,
    Landed,
    PayloadMismatchError,
    Retry,
    Snooze,
    Tenants,
    current_attempt,
)
from landed.flask import init_app
from landed.testing import eager, harness_sync
from tests.support.pages import Page

pytestmark = pytest.mark.real_loop
CREATE = text("CREATE TABLE notes (n integer)")
ADD = text("INSERT INTO notes VALUES (:n)")
READ = text("SELECT n FROM notes ORDER BY n")


@pytest.fixture
def engine():
    engine = create_engine("sqlite://", poolclass=StaticPool)
    with engine.begin() as conn:
        conn.execute(CREATE)
    yield engine
    engine.dispose()


@pytest.fixture
def sessions(engine):
    return sessionmaker(engine)


@pytest.fixture
def landed(sessions):
    page = Page("docs/guides/testing.md", landed=Landed("shop", sessions))
    page.placeholders["@pytest.fixture(autouse=True)"] = ""
    page.run_sync("def run_jobs_at_once")
    for _ in page["run_jobs_at_once"]():
        yield page["landed"]


@pytest.mark.slow
def test_a_job_runs_at_the_commit_and_stores_nothing(landed, sessions, engine):
    @landed.job
    def add(db: Session, n: int) -> None:
        db.execute(ADD, {"n": n})
        if n == 1:
            add.options(after=timedelta(days=1)).later(db, 2)

    with sessions() as db:
        handle = add.later(db, 1)
        with db.begin_nested() as savepoint:
            add.later(db, 3)
            savepoint.rollback()
        assert db.scalars(READ).all() == []
        db.commit()
        assert db.scalars(READ).all() == [1, 2]
        add.later(db, 4)
        db.rollback()
        add.later_many(db, [(5,), {"n": 6}])
        db.commit()
        assert db.scalars(READ).all() == [1, 2, 5, 6]
    assert add.get_sync(handle).state == "done"
    assert inspect(engine).get_table_names() == ["notes"]


def test_a_job_uses_the_connection_of_a_fixture_that_rolls_back(tmp_path):
    landed = Landed("shop", sessionmaker(create_engine("sqlite:////nowhere/production.db")))

    @landed.job
    def add(db: Session, n: int) -> None:
        db.execute(ADD, {"n": db.scalar(READ) + n})

    engine = create_engine(f"sqlite:///{tmp_path}/test.db")
    with eager(landed), engine.connect() as conn:
        conn.execute(CREATE)
        conn.execute(ADD, {"n": 1})
        with Session(conn, join_transaction_mode="create_savepoint") as db:
            add.later(db, 1)
            db.commit()
            assert db.scalars(READ).all() == [1, 2]
        conn.rollback()
        assert conn.scalars(READ).all() == []
    engine.dispose()


def test_arguments_are_checked_and_keys_are_used_once(landed, sessions):
    seen = []

    @landed.job(atomic=False, key="{id}")
    def see(id: UUID, pair=None) -> None:
        seen.append((id, pair))

    with sessions.begin() as db:
        see.later(db, UUID(int=1), (1, 2))
        see.later(db, UUID(int=1), (1, 2))
        with pytest.raises(TypeError):
            see.later(db, UUID(int=2), object())
        with pytest.raises(TypeError, match="not a generator"):
            see.later_many(db, ((UUID(int=n),) for n in [3]))
    assert seen == [(UUID(int=1), [1, 2])]


@pytest.mark.parametrize(
    ("options", "error", "numbers"),
    [
        ({}, KeyError(), list(range(1, 11))),
        ({"retries": 2}, KeyError(), [1, 2, 3]),
        ({"retries": 2, "retry_on": Retry, "atomic": False}, KeyError(), [1]),
        ({"retries": 2, "retry_on": Retry, "atomic": False}, Retry(after=60), [1, 2, 3]),
        ({"retries": 5}, PayloadMismatchError("other arguments"), [1]),
    ],
)
def test_a_failure_is_retried_at_once_and_then_raised(landed, sessions, options, error, numbers):
    seen = []

    def fail(db: Session) -> None:
        db.execute(ADD, {"n": 2})
        seen.append(current_attempt().number)
        raise error

    def fail_in_own_session() -> None:
        with sessions() as db:
            fail(db)

    job = landed.job(fail if options.get("atomic", True) else fail_in_own_session, **options)

    with sessions() as db:
        db.execute(ADD, {"n": 1})
        handle = job.later(db)
        with pytest.raises(type(error)):
            db.commit()
        assert (seen, db.scalars(READ).all()) == (numbers, [1])
    assert job.get_sync(handle).state == ("parked" if options else "pending")


@pytest.mark.slow
@pytest.mark.parametrize("atomic", [True, False])
@pytest.mark.parametrize("way", ["snooze", "retry", "itself", "itself twice"])
def test_a_job_that_never_ends_fails_even_if_errors_are_not_raised(sessions, atomic, way):
    landed, runs = Landed("shop", sessions), []

    def continue_in(db: Session) -> None:
        runs.append(1)
        if not way.startswith("itself"):
            raise (Snooze if way == "snooze" else Retry)(after=60)
        poll.later_many(db, [()] * len(way.split()))

    def continue_in_own_session() -> None:
        with sessions.begin() as db:
            continue_in(db)

    poll = landed.job(
        continue_in if atomic else continue_in_own_session,
        atomic=atomic,
        name="poll",
        retries=10**6,
    )
    with eager(landed, raise_errors=False), sessions() as db:
        poll.later(db)
        with pytest.raises(AssertionError, match="The job poll does not end under eager"):
            db.commit()
    assert len(runs) == 1000


def test_a_failure_is_raised_after_the_commits_other_jobs_have_run(landed, sessions):
    ran = []

    @landed.job(atomic=False, retries=0)
    def divide(n: int) -> None:
        ran.append(1 // n)

    with pytest.raises(ZeroDivisionError), sessions.begin() as db:
        divide.later_many(db, [(0,), (1,), (0,), (2,)])
    assert ran == [1, 0]


def test_a_subclass_of_datetime_is_the_same_argument_as_its_plain_value(landed, sessions):
    seen = []

    @landed.job(atomic=False, key="{day}")
    def remind(at: datetime, day: date) -> None:
        seen.append((at, day))

    plain = datetime(2030, 1, 2, 3, tzinfo=UTC), date(2030, 1, 2)
    # freezegun returns such objects.
    frozen = [type("Fake", (type(each),), {}).fromisoformat(each.isoformat()) for each in plain]
    with sessions.begin() as db:
        assert [remind.later(db, *each).created for each in (frozen, plain)] == [True, False]
    assert seen == [plain]


def test_a_delayed_key_cannot_be_enqueued_for_another_time(landed, sessions):
    remind = landed.job(lambda n: None, name="remind", atomic=False, key="{n}")
    with sessions() as db:
        remind.options(after=3600).later(db, 1)
        db.commit()
        assert not remind.options(after=3600).later(db, 1).created
        with pytest.raises(PayloadMismatchError, match="another time"):
            remind.options(after=7200).later(db, 1)
        assert remind.reschedule(db, 1, after=7200)
        assert not remind.options(after=7200).later(db, 1).created
        db.commit()


def test_a_job_runs_as_its_tenant_and_each_tenant_has_its_own_keys(sessions):
    tenant, seen = ContextVar("tenant", default=None), []

    @contextmanager
    def activate(name):
        token = tenant.set(name)
        yield
        tenant.reset(token)

    landed = Landed("shop", sessions, tenants=Tenants(current=tenant.get, activate=activate))

    @landed.job(key="{n}")
    def first(db: Session, n: int) -> None:
        second.later(db)

    @landed.job(atomic=False)
    def second() -> None:
        seen.append((tenant.get(), current_attempt().tenant))

    with eager(landed), sessions.begin() as db:
        for name in ("ann", "bob", "ann"):
            with activate(name):
                first.later(db, 1)
    assert seen == [("ann", "ann"), ("bob", "bob")]


def test_an_effect_that_a_job_enqueues_does_not_run(tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/shop.db")
    landed = Landed("shop", sessions := sessionmaker(engine))

    @landed.effect(Api("bank", "https://bank.example"), key="{n}")
    def charge(api, n: int):
        pytest.fail(f"It ran with {api}.")

    @landed.job(retries=0)
    def order(db: Session) -> None:
        db.execute(ADD, {"n": 1})  # this takes SQLite's write lock
        assert charge.later(db, 1).created

    with eager(landed), sessions() as db:
        db.execute(CREATE)
        order.later(db)
        db.commit()
        assert db.scalars(READ).all() == [1]
    engine.dispose()


def test_a_job_that_run_enqueues_runs_outside_its_transaction_and_can_fail_the_test(tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/shop.db")
    landed = Landed("shop", sessions := sessionmaker(engine))
    fail = landed.job(lambda: 1 / 0, name="fail", atomic=False, retries=0)
    place_order.job = fail
    with eager(landed), sessions() as db, pytest.raises(ZeroDivisionError):
        landed.run_sync(place_order, Key.shared("1"), db)
    landed.close_sync()
    engine.dispose()


def place_order(db: Session) -> None:
    place_order.job.later(db)


@pytest.mark.parametrize("is_in_loop", [True, False])
def test_a_synchronous_session_can_commit_an_async_job(landed, sessions, is_in_loop):
    ran = []

    @landed.job(atomic=False)
    async def pause() -> None:
        ran.append(await asyncio.sleep(0, current_attempt().function))

    async def enqueue() -> None:
        with sessions.begin() as db:
            pause.later(db)

    if is_in_loop:
        asyncio.run(enqueue())
    else:
        with suppress(StopIteration):
            enqueue().send(None)
    assert ran == ["pause"]


def test_an_atomic_job_from_a_second_engine_uses_the_applications_engine(landed, sessions):
    @landed.job
    def add(db: Session) -> None:
        db.execute(ADD, {"n": 1})

    with Session(create_engine("sqlite://")) as broker, broker.begin():
        add.later(broker)
    with sessions() as db:
        assert db.scalars(READ).all() == [1]


def test_a_test_that_enqueues_nothing_needs_no_connection():
    landed = Landed("shop", sessionmaker(create_engine("sqlite:////nowhere/production.db")))
    later = Job.later
    with eager(landed):
        assert Job.later is not later
    assert Job.later is later


def test_a_failure_does_not_repeat_the_job_that_enqueued_it(landed, sessions):
    @landed.job(atomic=False)
    def notify() -> None:
        raise KeyError

    @landed.job(retries=2)
    def add(db: Session) -> None:
        db.execute(ADD, {"n": 1})
        notify.later(db)

    with sessions() as db:
        handle = add.later(db)
        with pytest.raises(KeyError):
            db.commit()
        assert db.scalars(READ).all() == [1]
    assert add.get_sync(handle).state == "done"


def test_a_failure_can_be_logged_instead(sessions, caplog):
    landed = Landed("shop", sessions)

    @landed.job
    def commits(db: Session) -> None:
        db.commit()

    with eager(landed, raise_errors=False), sessions.begin() as db:
        commits.later(db)
    assert "tried to commit" in caplog.text


@pytest.mark.parametrize("is_closed", [True, False])
@pytest.mark.parametrize("is_joined", [True, False])
def test_a_job_without_a_commit_fails_the_test(sessions, engine, is_closed, is_joined):
    landed = Landed("shop", sessions)
    job = landed.job(lambda: pytest.fail("It ran."), name="never", atomic=False)
    with engine.connect() as conn, Session(conn if is_joined else engine) as db:
        with eager(landed):
            job.later(db)
            db.rollback()
        with pytest.raises(AssertionError, match="without a commit"), eager(landed):  # noqa: PT012
            job.later(db)
            if is_closed:
                db.close()


def test_a_job_leaves_the_callers_scoped_session_alone(engine):
    scoped = scoped_session(sessionmaker(engine))
    landed = Landed("shop", scoped)

    @landed.job(atomic=False)
    def own() -> None:
        assert scoped() is not callers
        scoped.remove()

    @landed.job
    def atomic(db: Session) -> None:
        scoped.execute(ADD, {"n": 1})

    callers = scoped()
    with eager(landed):
        own.later(scoped)
        atomic.later(scoped)
        scoped.commit()
    assert (scoped(), scoped.scalars(READ).all()) == (callers, [1])
    scoped.remove()


def test_an_async_job_runs_in_the_awaited_commit():
    engine = create_async_engine("sqlite+aiosqlite://", poolclass=StaticPool)
    sessions = async_sessionmaker(engine)
    landed = Landed("shop", sessions)

    @landed.job
    async def add(db: AsyncSession, n: int) -> None:
        await db.execute(ADD, {"n": n})
        await add_more.later(db)

    @landed.job(atomic=False)
    async def add_more() -> None:
        async with sessions.begin() as db:
            await db.execute(ADD, {"n": 2})

    async def test() -> list[int]:
        try:
            async with sessions() as db:
                await db.execute(CREATE)
                await add.later(db, 1)
                await db.commit()
                return list(await db.scalars(READ))
        finally:
            await engine.dispose()

    with eager(landed):
        assert asyncio.run(test()) == [1, 2]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("atomic", [True, False])
def test_a_flask_job_has_its_own_context(atomic):
    app, db = Flask(__name__), SQLAlchemy()
    landed = Landed("shop", db, caller="anonymous")

    @landed.job(atomic=atomic)
    def add() -> None:
        assert "user" not in g
        db.session.execute(ADD, {"n": 1})  # which only Landed commits

    with eager(landed):
        app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
        db.init_app(app)
        init_app(landed, app)
        with app.app_context():
            g.user = "ann"
            db.session.execute(CREATE)
            add.later(db.session)
            db.session.commit()
            assert db.session.scalars(READ).all() == [1] * atomic
            db.session.remove()
            db.engine.dispose()


def test_a_harness_takes_precedence(landed, sessions, engine):
    ran = []
    job = landed.job(lambda: ran.append(1), name="run", atomic=False)
    with engine.connect() as conn, conn.begin(), harness_sync(landed, conn) as harness:
        with sessions.begin() as db:
            job.options(after=60).later(db)
        assert ran == []
        harness.settle(after=61)
        assert ran == [1]
