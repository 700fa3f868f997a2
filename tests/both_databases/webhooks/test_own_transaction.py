"""A function's transaction behaves as its own: plain or async, alone or shared with other handlers."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest
from sqlalchemy import create_engine, insert, select, text
from sqlalchemy import event as events
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed.effects.database.tables import outbox
from landed.shared.errors import ConfigurationError
from landed.webhooks import ReceivedEvent
from landed.webhooks.handling import durations
from tests.both_databases.conftest import DIGEST_KEY, LedgerDb
from tests.both_databases.programs import Program, note, notes

WAYS = [
    ("postgres", "shared"),
    ("postgres", "alone"),
    ("postgres", "postgresql+asyncpg"),
    ("sqlite", "shared"),
    ("sqlite", "alone"),
    ("sqlite", "sqlite+aiosqlite"),
]
EACH_WAY = pytest.mark.parametrize(("ledger_db", "way"), WAYS, indirect=["ledger_db"])
ON_POSTGRES = pytest.mark.parametrize(("ledger_db", "way"), WAYS[:3], indirect=["ledger_db"])
ON_SQLITE = pytest.mark.parametrize(("ledger_db", "way"), WAYS[3:], indirect=["ledger_db"])
ENDS: dict[str, Callable[[Session], Any]] = {
    "commit()": lambda db: db.connection().commit(),
    "rollback()": lambda db: db.connection().rollback(),
    "its transaction": lambda db: db.connection().get_transaction().commit(),
    "COMMIT": lambda db: db.execute(text("\n commit")),
    "END": lambda db: db.execute(text("END TRANSACTION")),
    "ROLLBACK": lambda db: db.execute(text("ROLLBACK;")),
}


@pytest.fixture(autouse=True)
def _settings(monkeypatch, way):
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    monkeypatch.setattr(durations, "GROUP_S", 1_000.0)
    monkeypatch.setattr(durations.HandlerDurations, "is_worth_sharing", lambda *_: way == "shared")


class Reminding(Program):
    """One effect, and one handler that does with its session what a test says."""

    def __init__(self, db: LedgerDb, way: str) -> None:
        self.is_async = way not in {"shared", "alone"}
        super().__init__(db, way if self.is_async else None)
        self.sent: list[str] = []

        @self.landed.effect()
        def remind(api: object, order: str) -> None:
            self.sent.append(order)

        self.remind = remind

    def write(self, db: Session, id: str) -> None:
        self.remind.later(db, id)
        db.execute(note(id))

    async def handle(self, work: Callable[[Session, str], Any], *groups: list[str]) -> None:
        """Each group of events at once, by a worker that has found the handler quick."""

        def plain(event: ReceivedEvent, db: Session) -> None:
            if event.object["id"] != "warm":
                work(db, event.object["id"])

        async def awaited(event: ReceivedEvent, db: AsyncSession) -> None:
            await db.run_sync(lambda session: plain(event, session))

        self.stripe.on("x")(awaited if self.is_async else plain)
        async with self:
            worker = self.landed.ledger.worker()
            for group in (["warm"], *groups):
                for id in group:
                    assert await self.deliver("x", {"id": id}, f"evt {id}") == 200
                await worker.run_until_idle()


@EACH_WAY
async def test_what_a_handler_takes_back_is_gone_and_nothing_else(ledger_db, way):
    program = Reminding(ledger_db, way)

    def work(db: Session, id: str) -> None:
        program.write(db, id)
        if id.endswith("neighbour"):
            return
        db.commit()
        program.remind.later(db, f"dropped by {id}")  # before the session has asked for anything
        if id == "error":
            with pytest.raises(IntegrityError):
                db.execute(insert(notes), [{"id": 999}] * 2)
        db.close() if id == "close" else db.rollback()
        program.write(db, f"after {id}")

    kinds = ["rollback", "close", "error"]
    await program.handle(work, *([f"{kind} neighbour", kind] for kind in kinds))
    kept = sorted(
        form.format(kind) for kind in kinds for form in ("{}", "after {}", "{} neighbour")
    )
    assert sorted(program.notes()) == sorted(program.sent) == kept


@EACH_WAY
async def test_a_handler_cannot_end_the_transaction_that_marks_it_done(ledger_db, way):
    """Guards against events that count as handled, and never were. It even swallows the refusal."""
    program = Reminding(ledger_db, way)

    def work(db: Session, id: str) -> None:
        program.write(db, id)
        if id in ENDS:
            with suppress(Exception):
                ENDS[id](db)

    # After a failure the handler runs alone once.
    groups = [ids for end in ENDS for ids in ([f"a {end}", end, f"b {end}"], [f"c {end}"])]
    await program.handle(work, *groups)
    kept = sorted(id for ids in groups for id in ids if id not in ENDS)
    assert sorted(program.notes()) == sorted(program.sent) == kept
    with ledger_db.engine.connect() as conn:
        errors = conn.scalars(select(outbox.c.last_error).where(outbox.c.state != "done")).all()
    assert ["db.commit()" in error for error in errors] == [True] * len(ENDS)


@pytest.mark.parametrize(("ledger_db", "way"), WAYS[1:3] + WAYS[4:], indirect=["ledger_db"])
async def test_nor_can_a_function_end_the_one_that_keeps_its_answer(ledger_db, way):
    """Guards against rows that are committed without their key, and made again by the retry."""
    program = Reminding(ledger_db, way)

    def plain(end: str, db: Session) -> None:
        db.execute(note(end))
        with suppress(Exception):
            ENDS[end](db)

    async def awaited(end: str, db: AsyncSession) -> None:
        await db.run_sync(lambda session: plain(end, session))

    pay = program.landed.once(awaited if program.is_async else plain)
    async with program:
        for end in ENDS:
            with pytest.raises(ConfigurationError, match=r"db\.commit\(\)"):
                await program.landed.do(pay, key=end, end=end)
    assert program.notes() == []


@EACH_WAY
async def test_an_effect_is_cancelled_in_the_transaction_that_asked_for_it(ledger_db, way):
    program = Reminding(ledger_db, way)

    def work(db: Session, id: str) -> None:
        program.remind.later(db, id)
        if id == "paid":
            db.execute(note(f"cancelled: {program.remind.cancel(db, id)}"))

    await program.handle(work, ["a", "paid", "b"])
    assert (program.notes(), sorted(program.sent)) == (["cancelled: True"], ["a", "b"])


@ON_POSTGRES
@pytest.mark.parametrize(
    "setting", ["SET LOCAL app.tenant = 'acme'", "SELECT set_config('app.tenant', 'acme', true)"]
)
async def test_a_setting_reaches_no_other_handler(ledger_db, way, setting):
    """Guards against one event's rows in another event's tenant."""
    program, runs = Reminding(ledger_db, way), []

    def work(db: Session, id: str) -> None:
        runs.append(id)
        if id.startswith("sets"):
            db.execute(text(setting))
        if db.scalar(text("SELECT current_setting('app.tenant', true)")):
            db.execute(note(id))

    await program.handle(work, ["a", "sets", "b"], ["c", "sets again", "d"])
    assert program.notes() == ["sets", "sets again"]
    assert runs.count("sets again") == 1, "it is not tried with others a second time"


@ON_POSTGRES
async def test_a_handler_that_lowers_durability_is_committed_durably(ledger_db, way):
    program = Reminding(ledger_db, way)
    with ledger_db.engine.begin() as conn:
        conn.exec_driver_sql("""
            CREATE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
              UPDATE notes SET text = current_setting('synchronous_commit') WHERE id = NEW.id;
              RETURN NULL; END $$;
            CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON notes INITIALLY DEFERRED
              FOR EACH ROW EXECUTE FUNCTION at_commit()""")

    def work(db: Session, id: str) -> None:
        db.execute(text("SET LOCAL synchronous_commit = off"))
        db.execute(note(id))

    await program.handle(work, ["a", "b"])
    assert program.notes() == ["on", "on"]


@ON_SQLITE
async def test_a_rollback_by_sqlite_itself_fails_one_handler_and_keeps_nothing_of_it(
    ledger_db, way
):
    """After it, every statement would commit itself."""
    program = Reminding(ledger_db, way)

    def work(db: Session, id: str) -> None:
        if id.startswith("writes"):
            with suppress(IntegrityError):
                db.execute(insert(notes).prefix_with("OR ROLLBACK"), [{"id": 999}] * 2)
        if id != "writes no more":
            program.write(db, id)

    await program.handle(work, ["a", "writes on", "b"], ["c", "writes no more"])
    assert sorted(program.notes()) == sorted(program.sent) == ["a", "b", "c"]


@ON_SQLITE
async def test_a_handler_has_what_the_program_sets_on_each_connection(ledger_db, way):
    program = Reminding(ledger_db, way)
    engine = program.sessions.kw["bind"]

    @events.listens_for(getattr(engine, "sync_engine", engine), "connect")
    def prepare(connection: Any, _: object) -> None:
        connection.cursor().execute("PRAGMA foreign_keys = ON")

    await program.handle(
        lambda db, _: db.execute(note(db.scalar(text("PRAGMA foreign_keys")))), ["a"]
    )
    assert program.notes() == ["1"]


@ON_SQLITE
async def test_a_listener_hears_of_one_commit_although_a_neighbour_fails(ledger_db, way):
    program, heard = Reminding(ledger_db, way), []

    def work(db: Session, id: str) -> None:
        assert id != "fails"
        events.listen(db, "after_commit", lambda _: heard.append(id))

    await program.handle(work, ["a", "fails"])
    assert heard == ["a"]


@EACH_WAY
async def test_a_session_that_chooses_its_engine_stays_in_the_transaction(
    ledger_db, way, monkeypatch
):
    """As Flask-SQLAlchemy's does, and one that routes to replicas."""
    program = Reminding(ledger_db, way)
    engine = program.sessions.kw["bind"]
    engines = {None: getattr(engine, "sync_engine", engine), "other": create_engine("sqlite://")}
    monkeypatch.setattr(Session, "get_bind", lambda _, to=None, **__: engines[to])

    def work(db: Session, id: str) -> None:
        db.execute(note(id))
        db.commit()
        if id == "elsewhere":
            db.execute(select(1), bind_arguments={"to": "other"})

    await program.handle(work, ["a", "elsewhere", "b"])
    assert sorted(program.notes()) == ["a", "b"]


@pytest.mark.parametrize(("ledger_db", "way"), WAYS[5:], indirect=["ledger_db"])
async def test_what_was_not_awaited_is_dropped_with_a_session_that_is_closed(ledger_db, way):
    async with Reminding(ledger_db, way) as program, program.sessions() as db:
        program.remind.later(db, "dropped")
        await db.close()
        program.remind.later(db, "kept")
        await db.commit()
        await program.work()
    assert program.sent == ["kept"]


@pytest.mark.parametrize(("ledger_db", "way"), WAYS[2::3], indirect=["ledger_db"])
async def test_what_was_not_awaited_outlives_a_later_savepoint_that_fails(ledger_db, way):
    """Guards against rows that are committed without their effect."""
    async with Reminding(ledger_db, way) as program, program.sessions() as db:
        await db.execute(note("order"))
        program.remind.later(db, "kept")
        outer = await db.begin_nested()
        async with db.begin_nested():
            program.remind.later(db, "dropped")
        await outer.rollback()
        program.remind.later(db, "cancelled")
        async with db.begin_nested():
            program.remind.cancel(db, "cancelled")
        await db.commit()
        await program.work()
    assert program.sent == ["kept"]


@ON_SQLITE
async def test_a_handler_may_have_a_session_that_never_begins_by_itself(ledger_db, way):
    program = Reminding(ledger_db, way)
    program.sessions.configure(autobegin=False)

    def work(db: Session, id: str) -> None:
        with db.begin():
            program.write(db, id)

    await program.handle(work, ["a", "b"])
    assert sorted(program.notes()) == sorted(program.sent) == ["a", "b"]


@pytest.mark.parametrize(("ledger_db", "way"), WAYS[4:], indirect=["ledger_db"])
async def test_so_may_a_function_that_acts_once(ledger_db, way):
    program = Reminding(ledger_db, way)
    program.sessions.configure(autobegin=False)

    def plain(db: Session) -> None:
        with db.begin():
            db.execute(note("paid"))

    async def awaited(db: AsyncSession) -> None:
        await db.run_sync(plain)

    pay = program.landed.once(awaited if program.is_async else plain)
    async with program:
        for _ in range(2):
            await program.landed.do(pay, key="k")
    assert program.notes() == ["paid"]


@pytest.mark.skipif(sys.version_info < (3, 12), reason="sqlite3 has no autocommit before")
@pytest.mark.parametrize(("ledger_db", "way"), WAYS[4:5], indirect=["ledger_db"])
@pytest.mark.parametrize("autocommit", [False, True])
async def test_how_the_program_begins_transactions_does_not_reach_ours(ledger_db, way, autocommit):
    """SQLAlchemy's manual sets it in a listener."""
    program = Reminding(ledger_db, way)

    @events.listens_for(program.sessions.kw["bind"], "connect")
    def prepare(connection: Any, _: object) -> None:
        connection.autocommit = autocommit

    await program.handle(program.write, ["a"])
    assert program.notes() == program.sent == ["a"]
