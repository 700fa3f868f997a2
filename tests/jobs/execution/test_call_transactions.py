"""A function whose statements share round trips with BEGIN and COMMIT behaves like one whose statements do not.

A function's first run never shares them, so it is the oracle for a run that follows ordinary ones.
"""

from contextlib import suppress

import pytest
from sqlalchemy import event, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from sqlalchemy.util import await_only

from tests.support.counting_proxy import CountingProxy
from tests.support.pgbouncer import CHANGED_SETTINGS
from tests.support.recording_app import App, scalar
from tests.support.sample_app import until

DATABASES = ["postgres"]
SHARED_COMMIT = "SAVEPOINT SELECT COMMIT"
TABLES = """
CREATE TABLE public.notes (note text, divisor int DEFAULT 1, UNIQUE (note) DEFERRABLE INITIALLY DEFERRED);
CREATE FUNCTION public.divide() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM 1 / NEW.divisor; RETURN NULL; END';
CREATE CONSTRAINT TRIGGER divide AFTER INSERT ON public.notes DEFERRABLE INITIALLY DEFERRED
FOR EACH ROW EXECUTE FUNCTION public.divide()
"""


def note(db, name):
    db.execute(text("INSERT INTO public.notes VALUES (:name)"), {"name": name})


def on_driver(db, statement):
    result = db.connection().connection.driver_connection.execute(statement)
    if db.connection().dialect.is_async:
        await_only(result)


def swallow_error(db):
    with suppress(DBAPIError):
        db.execute(text("SELECT 1 / 0"))


def commit_and_raise(db):
    on_driver(db, "COMMIT")
    raise ValueError


def use_drivers_savepoint(db):
    driver = db.connection().connection.driver_connection
    block = driver.transaction()
    if db.connection().dialect.is_async:
        await_only(block.start())
        note(db, "undone")
        await_only(block.rollback())
    else:
        with suppress(ValueError), block:
            note(db, "undone")
            raise ValueError


def stream(db):
    rows = db.execute(text("SELECT generate_series(1, 9)"), execution_options={"yield_per": 2})
    note(db, str(sum(rows.scalars())))


class Base(DeclarativeBase): ...


class Note(Base):
    __tablename__ = "notes"
    note: Mapped[str] = mapped_column(primary_key=True)


def add_rows_in_each_flush(db):
    """Like an audit log of the audit log, whose last row is invalid."""
    names = ["before", "second", "first"]
    event.listen(db, "after_flush", lambda *_: names and db.add(Note(note=names.pop())))
    db.add(Note(note="start"))


def execute(statement):
    return lambda db: db.execute(text(statement))


CASES = {
    "nothing": (lambda _: None, ["before"], "done"),
    "streams": (stream, ["45", "before"], "done"),
    "driver's savepoint": (use_drivers_savepoint, ["before"], "done"),
    "sets a path": (execute("SET search_path = pg_temp"), ["before"], "done"),
    "sets a role": (execute("SET ROLE pg_monitor"), ["before"], "done"),
    "weakens its commit": (execute("SET LOCAL synchronous_commit = off"), ["before"], "done"),
    "resets all": (execute("RESET ALL"), ["before"], "done"),
    "swallows an error": (swallow_error, [], "parked"),
    "violates a deferred constraint": (lambda db: note(db, "before"), [], "parked"),
    "divides by zero at the commit": (execute("INSERT INTO notes VALUES ('x', 0)"), [], "parked"),
    "adds an invalid row in a late flush": (add_rows_in_each_flush, [], "parked"),
    "commits": (lambda db: (on_driver(db, "COMMIT"), note(db, "x")), ["before", "x"], "done"),
    "commits and raises": (commit_and_raise, ["before"], "parked"),
    "rolls back": (lambda db: on_driver(db, "ROLLBACK"), [], "parked"),
    "begins again": (lambda db: (on_driver(db, "ROLLBACK; BEGIN"), note(db, "x")), [], "parked"),
}


async def run_case(app_db, url, driver, behave, *, earlier_runs):
    """Return the committed notes, the task's state and error, and the settings that the next job sees."""
    pool = {"pool_size": 1, "max_overflow": 0} if driver == "asyncpg" else {}
    app, seen = App(url, driver, **pool), []

    def act(db: Session, n: int, earlier: int = earlier_runs) -> None:
        if n == 0:
            note(db, "before")
            behave(db)
        seen[:] = (
            db.execute(text(f"SELECT current_user::text, {CHANGED_SETTINGS}")).one() if n else ()
        )

    async def act_async(db: AsyncSession, n: int, earlier: int = earlier_runs) -> None:
        await db.run_sync(act, n)

    declare = app.landed.job(name="act", key="{n}/{earlier}", retries=0)
    job = declare(act_async if app.is_async else act)
    async with app.started():
        worker = app.landed.worker(concurrency=1)
        for n in [*range(1, earlier_runs + 1), 0, 9]:
            await app.enqueue(job, n)
            await worker.run_until_idle()
    with app_db.engine.begin() as conn:
        notes = sorted(conn.scalars(text("DELETE FROM notes RETURNING note")))
        select = f"SELECT state, last_error FROM landed.{{}} WHERE key = '0/{earlier_runs}'"
        query = " UNION ".join(map(select.format, ["landed_tasks", "landed_finished_tasks"]))
        state, error = conn.execute(text(query)).one()
    return notes, state, error and error[:60], seen


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
@pytest.mark.parametrize("case", CASES)
async def test_earlier_runs_do_not_change_what_a_function_commits(app_db, driver, case):
    behave, notes, state = CASES[case]
    app_db.transact(lambda conn: conn.exec_driver_sql(TABLES))
    first = await run_case(app_db, app_db.url, driver, behave, earlier_runs=0)
    with CountingProxy(app_db.url) as proxy:
        later = await run_case(app_db, proxy.url, driver, behave, earlier_runs=2)
    assert SHARED_COMMIT in proxy.completed
    assert later == first
    assert later[:2] == (notes, state)
    assert later[3] == ["postgres", ["idle_in_transaction_session_timeout", "statement_timeout"]]


async def test_a_timeout_does_not_cut_off_a_commit_or_its_listeners(app_db):
    waiting_trigger = TABLES.replace("1 / NEW.divisor", "pg_advisory_xact_lock(NEW.divisor)")
    app_db.transact(lambda conn: conn.exec_driver_sql(waiting_trigger))
    app, committed = App(app_db.url, "psycopg"), []

    @app.landed.job(timeout=1)
    def write(db: Session, n: int) -> None:
        db.execute(text("INSERT INTO notes VALUES (:note, :n)"), {"note": str(n), "n": n})
        event.listen(db, "after_commit", lambda _: committed.append(n))

    async with app.started():
        worker = app.landed.worker()
        with app_db.engine.begin() as holder:
            holder.execute(text("SELECT pg_advisory_xact_lock(2)"))
            await app.enqueue(write, 1)
            await worker.run_until_idle()
            await app.enqueue(write, 2)
            await worker.run_until_idle(rounds_max=1)
        await until(lambda: committed == [1, 2])
    assert scalar(app_db, "SELECT count(*) FROM notes") == 2
