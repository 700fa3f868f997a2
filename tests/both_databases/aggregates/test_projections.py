"""A projection's tables equal a replay of the log, or an incident says why they do not."""

from __future__ import annotations

import asyncio
import json
import random
import sys
from collections.abc import Callable
from contextlib import asynccontextmanager
from types import SimpleNamespace
from uuid import UUID, uuid4

import httpx
import pytest
from sqlalchemy import (
    Column,
    ForeignKey,
    MetaData,
    Table,
    Text,
    delete,
    insert,
    select,
    text,
    update,
)
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from landed import Aggregate, AggregateEvent, ConfigurationError, Rejected, connect, event
from landed._internal.errors import StorageError
from landed.aggregates import projector
from landed.cli.app import run
from landed.db.tables import projection_cursors, projection_versions
from landed.log import AggregateKey, Event, FeedEntry, Write
from landed.ops.incidents import IncidentList
from landed.testing import harness
from landed.worker import projections
from tests.both_databases.sample_app import SampleApp
from tests.support import forked
from tests.support.async_drivers import ASYNC_DRIVERS

pytestmark = [pytest.mark.usefixtures("digest_key"), pytest.mark.real_loop]
on_sqlite = pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
on_all_drivers = pytest.mark.parametrize(
    ("app_db", "driver"),
    [("sqlite", None), ("postgres", None), *ASYNC_DRIVERS],
    indirect=["app_db"],
)


class Purse(Aggregate):
    cents: int = 0

    @event
    def moved(self, cents: int) -> None:
        self.cents += cents

    @event
    def frozen(self) -> None: ...


class Bystander(Aggregate):
    @event
    def seen(self) -> None: ...


def move(purse: Purse, cents: int) -> None:
    purse.moved(cents)


def transfer(source: Purse, target: Purse, cents: int) -> None:
    source.moved(-cents)
    target.moved(cents)


def freeze(purse: Purse) -> None:
    purse.frozen()


def see(bystander: Bystander) -> None:
    bystander.seen()


class Base(DeclarativeBase):
    pass


class Balance(Base):
    __tablename__ = "balances"
    purse: Mapped[str] = mapped_column(primary_key=True)
    cents: Mapped[int]


class Line(Base):
    __tablename__ = "lines"
    id: Mapped[int] = mapped_column(primary_key=True)
    purse: Mapped[str] = mapped_column(ForeignKey(Balance.purse))
    cents: Mapped[int]


class Total(Base):
    __tablename__ = "totals"
    id: Mapped[int] = mapped_column(primary_key=True)


class Release(SampleApp):
    """One release of an application with the projection ``balances``."""

    def __init__(self, db, driver=None, *, events=(Purse.moved,), name="balances", **options):
        super().__init__(db, driver)
        self.sessions.configure(autoflush=False)
        with db.engine.begin() as conn:
            Base.metadata.create_all(conn)
        self.before: Callable[[AggregateEvent, Session], object] = lambda *_: None
        self.projection = self.landed.projection(name, tables=[Balance, Line], **options)

        def apply(event: AggregateEvent, db: Session) -> None:
            self.before(event, db)
            if (row := db.get(Balance, event.aggregate_id)) is None:
                db.add(row := Balance(purse=event.aggregate_id, cents=0))
                db.flush()
            cents = event.object.pop("cents", 0)  # a repeated call must get the whole event
            row.cents += cents
            db.add(Line(purse=row.purse, cents=cents))

        async def apply_async(event: AggregateEvent, db: AsyncSession) -> None:
            await db.run_sync(lambda session: apply(event, session))

        self.projection.on(*events)(apply if driver is None else apply_async)

    async def do(self, function, **arguments) -> None:
        await self.landed.run(function, key=str(uuid4()), **arguments)

    async def work(self) -> None:
        """Work until the projection is current or has stopped. PostgreSQL may hide events briefly."""
        async with asyncio.timeout(30):
            await self.landed.worker(queues=["projection"]).run_until_idle()
            while await self.landed._projections.is_behind():
                await self.landed.worker(queues=["projection"]).run_until_idle()

    def lines(self) -> list[tuple[str, int]]:
        with self.db.engine.connect() as conn:
            query = select(Line.purse, Line.cents).order_by(Line.id)
            return [tuple(row) for row in conn.execute(query)]

    def balances(self) -> dict[str, int]:
        with self.db.engine.connect() as conn:
            return dict(conn.execute(select(Balance.purse, Balance.cents)).all())

    def incidents(self) -> list[str]:
        with self.db.engine.connect() as conn:
            found, _ = IncidentList(self.db.on(conn)).page()
        shown = [one for one in found if one["kind"].startswith("projection")]
        return [f"{one['subject']} {one['summary']}: {one['description']}" for one in shown]

    def pass_a_minute(self) -> None:
        earlier = projection_cursors.c.checked_at - projections.STALLED_US - 1
        with self.db.engine.begin() as conn:
            conn.execute(update(projection_cursors).values(checked_at=earlier))


@asynccontextmanager
async def with_worker(release: Release):
    """Run a worker whose own polls are too rare to help."""
    worker = release.landed.worker()
    worker.poll_s = 600
    running = asyncio.create_task(worker.run())
    try:
        yield
    finally:
        worker.stop()
        await running


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
@pytest.mark.parametrize("is_listed", [False, True])
async def test_a_projection_applies_each_event_of_an_aggregate_subclass_once(app_db, is_listed):
    class Wallet(Aggregate):
        @event
        def moved(self, cents: int) -> None: ...

    class Savings(Wallet): ...

    release = Release(app_db, events=(Wallet.moved, *[Savings.moved] * is_listed))

    class Pension(Savings): ...

    def save(a: Wallet, b: Savings, c: Pension) -> None:
        for cents, wallet in enumerate((a, b, c)):
            wallet.moved(cents)

    save.__annotations__.update(
        a=Wallet, b=Savings, c=Pension
    )  # a string cannot name a local class
    async with release:
        await release.do(save, a="a", b="b", c="c")
        await release.work()
        await release.projection.wait(Pension, "c")
        assert release.lines() == [("a", 0), ("b", 1), ("c", 2)]


@on_all_drivers
async def test_projection_tables_match_the_events_after_random_errors_concurrent_workers_and_rebuilds(
    app_db, driver, monkeypatch
):
    rng, expected = random.Random(f"{app_db.dialect}{driver}"), []
    async with Release(app_db, driver) as release:

        def disturb(_event: AggregateEvent, db: Session) -> None:
            if (dice := rng.random()) < 0.03:
                raise RuntimeError("this time only")
            if dice < 0.12:
                rng.choice([db.commit, db.rollback, db.close])()

        for _ in range(5):
            monkeypatch.setattr(projector, "PAGE", rng.choice([1, 2, 5, 500]))
            for _ in range(rng.randint(1, 5)):
                (source, target), cents = rng.sample("abcd", 2), rng.randint(1, 99)
                await release.do(transfer, source=source, target=target, cents=cents)
                expected += [(source, -cents), (target, cents)]
                if rng.random() < 0.3:
                    await release.do(freeze, purse=source)
                    await release.do(see, bystander=target)
            release.before = disturb
            workers = [release.landed.worker(queues=["projection"]) for _ in range(2)]
            for _ in range(3):
                await asyncio.gather(*[one.run_until_idle(rounds_max=1) for one in workers])
                assert release.lines() == expected[: len(release.lines())]
                assert sum(release.balances().values()) == 0, "half of a transfer is visible"
            release.before = lambda *_: None
            if rng.random() < 0.4:
                await release.projection.rebuild()
            await release.projection.wait(Purse, "never written")
            async with with_worker(release):
                await release.projection.wait(Purse, expected[-1][0], timeout=30)
            assert release.lines() == expected
        assert release.balances() == {
            purse: sum(cents for one, cents in expected if one == purse) for purse, _ in expected
        }
        assert release.incidents() == []


@on_all_drivers
@pytest.mark.parametrize("fault", ["exception", "constraint"])
async def test_a_failed_projection_stops_at_its_event_until_the_code_is_fixed(
    app_db, driver, fault
):
    def fail(event: AggregateEvent, db: Session) -> None:
        if event.data.cents == 4 and fault == "exception":
            raise ValueError("four")
        if event.data.cents == 4:
            db.execute(insert(Balance).values(purse="a", cents=0))

    async with Release(app_db, driver) as release:
        release.before = fail
        for cents in range(1, 7):
            await release.do(move, purse="a", cents=cents)
        await release.work()
        assert release.lines() == [("a", 1), ("a", 2), ("a", 3)]
        (incident,) = release.incidents()
        assert "projection:balances has stopped" in incident
        assert "Purse.moved of Purse/a, version 4" in incident
        await release.projection.wait(Purse, "a", 3, timeout=0)
        with pytest.raises(Rejected, match="projection_behind"):
            await release.projection.wait(Purse, "a", 4, timeout=0)
        with pytest.raises(StorageError, match="version 4"):
            await release.projection.rebuild()
        release.before = lambda *_: None
        async with with_worker(release):
            await release.projection.wait(Purse, "a", timeout=30)
        assert (release.balances(), release.incidents()) == ({"a": 21}, [])


async def test_a_rollback_in_a_projection_function_discards_no_earlier_event(app_db):
    def insert_if_missing(event: AggregateEvent, db: Session) -> None:
        try:
            db.execute(insert(Balance).values(purse=event.aggregate_id, cents=0))
        except IntegrityError:
            db.rollback()

    async with Release(app_db) as release:
        release.before = insert_if_missing
        for cents in (1, 2, 4):
            await release.do(move, purse="a", cents=cents)
        await release.work()
        assert (release.balances(), release.incidents()) == ({"a": 7}, [])


@on_sqlite
@pytest.mark.parametrize("is_own_session", [False, True])
async def test_a_projection_function_cannot_enqueue_work(app_db, is_own_session):
    release = Release(app_db)

    @release.landed.job
    def notify(db: Session, id: str) -> None: ...

    def enqueue(event: AggregateEvent, db: Session) -> None:
        with release.sessions() as own:
            notify.later(own if is_own_session else db, event.id)

    release.before = enqueue
    async with release:
        await release.do(move, purse="a", cents=1)
        await release.work()
        assert "Move the call to a @landed.on handler" in release.incidents()[0]


@on_sqlite
async def test_a_projection_function_cannot_run_a_command(app_db):
    async with Release(app_db) as release:
        release.before = lambda event, _: release.landed.run_sync(see, key=event.id, bystander="x")
        await release.do(move, purse="a", cents=1)
        await release.work()
        assert "cannot run a command" in release.incidents()[0]


@on_sqlite
@pytest.mark.parametrize(
    "write",
    [
        lambda db: db.add(Total(id=1)),
        lambda db: db.execute(update(Total).values(id=2)),
        lambda db: db.execute(delete(Total)),
        lambda db: db.execute(text('INSERT OR IGNORE INTO main."Totals" VALUES (1)')),
    ],
)
async def test_a_projection_function_cannot_write_to_a_table_outside_its_projection(app_db, write):
    async with Release(app_db) as release:
        release.before = lambda _, db: write(db)
        await release.do(move, purse="a", cents=1)
        await release.work()
        assert "writes to the table totals" in release.incidents()[0]


@on_sqlite
@pytest.mark.parametrize("action", ["CASCADE", "set null"])
async def test_a_projection_rebuild_is_rejected_if_a_foreign_key_would_change_other_tables(
    app_db, action
):
    metadata, release = MetaData(), Release(app_db)
    orders = Table("orders", metadata, Column("id", Text, primary_key=True))
    Table("remarks", metadata, Column("order", ForeignKey(orders.c.id, ondelete=action)))
    with pytest.raises(ConfigurationError, match="also change the rows of remarks"):
        await release.landed.projection("orders", tables=[orders]).rebuild()
    await release.__aexit__()


async def test_a_projection_receives_a_commands_events_in_the_order_they_were_recorded(app_db):
    expected = list(zip(random.Random(0).choices("abc", k=12), range(12), strict=True))

    def shuffle(a: Purse, b: Purse) -> None:
        purses = {"a": a, "b": b, "c": Purse("c")}
        for id, cents in expected:
            purses[id].moved(cents)

    async with Release(app_db) as release:
        await release.do(shuffle, a="a", b="b")
        await release.work()
        assert release.lines() == expected


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_a_projection_worker_stops_with_an_incident_after_the_log_is_restored_from_a_backup(
    app_db,
):
    async with Release(app_db) as worker, Release(app_db) as web:
        await web.do(move, purse="lost", cents=1)
        await worker.work()
        while not worker.lines():
            await worker.work()
        with app_db.engine.begin() as conn:  # as after a point-in-time recovery
            conn.execute(text("DELETE FROM landed.landed_log_entries"))
            conn.execute(text("DELETE FROM landed.landed_log_heads"))
            conn.execute(text("UPDATE landed.landed_log SET restore_epoch = restore_epoch + 1"))
        await web.do(move, purse="new", cents=2)
        await worker.landed.worker(queues=["projection"]).run_until_idle()
        worker.pass_a_minute()
        await worker.work()
        assert worker.lines() == [("lost", 1)]
        assert "restored from a backup" in worker.incidents()[0]


@on_sqlite
@pytest.mark.parametrize("added", [Purse.frozen, Bystander.seen])
async def test_a_new_projection_function_for_past_events_requires_a_rebuild(app_db, added):
    async with Release(app_db) as old:
        await old.do(freeze, purse="a")
        await old.do(see, bystander="a")
        await old.do(move, purse="a", cents=1)
        await old.work()
    async with Release(app_db, events=(Purse.moved, added)) as new:
        await new.do(move, purse="a", cents=2)
        await new.work()
        assert new.lines() == [("a", 1)]
        assert "landed projection rebuild balances" in new.incidents()[0]
        assert await new.projection.rebuild() == 3
        assert (new.lines(), new.incidents()) == ([("a", 0), ("a", 1), ("a", 2)], [])


@on_sqlite
@pytest.mark.parametrize("added", [Purse.frozen, Bystander.seen])
async def test_an_old_releases_projection_stops_at_an_event_that_only_the_new_release_handles(
    app_db, added
):
    new = Release(app_db, events=(Purse.moved, added))  # it writes without having started
    await new.do(move, purse="a", cents=1)
    await new.do(freeze, purse="a") if added.kind is Purse else await new.do(see, bystander="a")
    await new.do(move, purse="a", cents=2)
    await new.landed.close()
    async with Release(app_db) as old:
        await old.landed.worker().run_until_idle()
        assert (old.lines(), old.incidents()) == ([("a", 1)], [])
        old.pass_a_minute()
        await old.work()
        assert "Another release has a function for" in old.incidents()[0]
    async with new:
        await new.work()
        assert (new.lines(), new.incidents()) == ([("a", 1), ("a", 0), ("a", 2)], [])


@on_sqlite
async def test_a_new_projection_whose_tables_already_have_rows_requires_a_rebuild(app_db):
    async with Release(app_db) as old:
        await old.do(move, purse="a", cents=1)
        await old.work()
    async with Release(app_db, name="renamed") as new:
        await new.work()
        assert "belongs to the projection balances" in new.incidents()[0]
    assert run(["projection", "remove", "balances", "--database", app_db.url, "--yes"]) == 0
    assert run(["projection", "remove", "renamed", "--database", app_db.url, "--yes"]) == 0
    async with Release(app_db, name="renamed") as new:
        await new.work()
        assert "has rows that this projection did not write" in new.incidents()[0]
        await new.projection.rebuild()
        assert (new.lines(), new.incidents()) == ([("a", 1)], [])


@on_sqlite
async def test_a_projection_that_no_worker_updates_for_a_minute_reports_lag_and_opens_an_incident(
    app_db, capsys
):
    def lag_s() -> float:
        assert run(["projection", "list", "--database", app_db.url, "--json"]) == 0
        return json.loads(capsys.readouterr().out)[0]["lag_s"]

    async with Release(app_db) as release:
        await release.work()
        assert (lag_s(), release.incidents()) == (0, [])
        release.pass_a_minute()
        assert lag_s() >= 60
        assert "projection:balances is not being updated" in release.incidents()[0]
        await release.work()
        assert (lag_s(), release.incidents()) == (0, [])


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
async def test_waiting_for_a_projection_does_not_succeed_while_an_open_transaction_delays_the_feed(
    app_db,
):
    async with Release(app_db) as release, Release(app_db) as other_process:
        await release.work()
        with app_db.engine.begin() as conn:
            conn.exec_driver_sql("SELECT pg_current_xact_id()")
            await other_process.do(move, purse="a", cents=1)
            await release.landed.worker(queues=["projection"]).run_until_idle()
            release.pass_a_minute()
            await release.work()
            with pytest.raises(Rejected, match="projection_behind"):
                await release.projection.wait(Purse, "a", timeout=0)
            assert "An open transaction" in release.incidents()[0]
        async with with_worker(release):
            await release.projection.wait(Purse, "a", timeout=30)
        assert (release.lines(), release.incidents()) == ([("a", 1)], [])


@on_sqlite
@pytest.mark.parametrize("is_event_lost", [False, True])
async def test_a_projection_requires_a_rebuild_only_if_the_restored_log_lacks_an_applied_event(
    app_db, tmp_path, is_event_lost
):
    log, backup = f"{app_db.url}-log", f"sqlite:///{tmp_path}/backup"
    async with Release(app_db) as release:
        await release.do(move, purse="a", cents=1)
    assert await asyncio.to_thread(run, ["log", "copy", log, backup]) == 0
    async with Release(app_db) as release:
        await release.do(move, purse="b", cents=2) if is_event_lost else None
        await release.do(see, bystander="x")
        await release.work()
    (tmp_path / "backup").replace(tmp_path / "app.db-log")
    async with Release(app_db) as release:
        await release.do(move, purse="c", cents=3)
        await release.landed.worker().run_until_idle()
        if is_event_lost:
            assert "restored from a backup" in release.incidents()[0]
            await release.projection.rebuild()
        assert (release.lines(), release.incidents()) == ([("a", 1), ("c", 3)], [])


@on_sqlite
async def test_a_projection_rebuild_fails_at_trimmed_events_unless_allow_trimmed_is_set(app_db):
    async with Release(app_db) as release:
        for cents in (0, 5):
            await release.do(move, purse="a", cents=cents)
        await release.work()
        await release.landed.aggregates.trim(Purse, "a", keep_from=2)
        await release.work()
        assert (release.lines(), release.incidents()) == ([("a", 0), ("a", 5)], [])
        with pytest.raises(StorageError, match="Versions 1 to 1 of Purse/a were trimmed"):
            await release.projection.rebuild()
    async with Release(app_db, allow_trimmed=True) as release:
        await release.work()
        assert (release.lines(), release.incidents()) == ([("a", 5)], [])


async def test_erasing_an_aggregate_deletes_its_rows_from_the_projection_tables(app_db):
    release = Release(app_db)

    @release.projection.on_erased(Purse)
    def erase(purse: str, db: Session) -> None:
        for model in (Line, Balance):
            db.execute(delete(model).where(model.purse == purse))

    async with release:
        await release.do(transfer, source="ann", target="bob", cents=1)
        await release.work()
    log = app_db.url if app_db.is_postgres else f"{app_db.url}-log"
    erase_ann = ["erase", "Purse/ann", "--log", log.replace("+psycopg", ""), "--app-name", "tests"]
    assert await asyncio.to_thread(run, [*erase_ann, "--yes"]) == 0
    async with release:
        await release.do(move, purse="bob", cents=1)
        await release.work()
        assert release.balances() == {"bob": 2}
        with app_db.engine.connect() as conn:
            assert conn.scalars(select(projection_versions.c.aggregate_id)).all() == ["bob"]
        await release.projection.rebuild()
        assert release.balances() == {"bob": 2}


@on_sqlite
async def test_a_projection_applies_raw_log_events_that_have_no_aggregate_class(app_db):
    key, release = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3)), Release(app_db)

    @release.projection.on(key.type)
    def apply(entry: FeedEntry, db: Session) -> None:
        db.add(Balance(purse=entry.batch.events[0].value.decode(), cents=entry.version))

    async with await connect(f"{app_db.url}-log") as log:
        tea = Event.new(1, b"tea", client_seq=1, event_id=None)
        await log.write(Write.to(key, [tea], client_id=UUID(int=4), expected_version=0))
    async with release:
        await release.work()
    assert release.balances() == {"tea": 1}


@on_sqlite
async def test_a_projection_keeps_the_event_order_if_a_browser_event_reuses_the_event_id_of_a_command(
    app_db,
):
    release = Release(app_db)
    release.landed.browser_sync(key=lambda _user, name: Purse(name))
    transport = httpx.ASGITransport(release.landed.asgi())
    async with release, httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
        await release.do(move, purse="a", cents=1)
        await release.do(transfer, source="a", target="b", cents=2)
        (change,) = await release.landed.aggregates.history(Purse, "b")
        id = change.correlation_id  # without one from the request, it is the event id
        sent = {"seq": 1, "id": id, "type": "moved", "ms": 1, "data": {"cents": 3}}
        body = {"user": "anonymous", "device": str(uuid4()), "name": "b", "tried": 0}
        response = await client.post("/offline/events", json={**body, "events": [sent]})
        assert response.json()["landed"] == 1
        await release.work()
    assert release.lines() == [("a", 1), ("a", -2), ("b", 2), ("b", 3)]


@on_sqlite
async def test_the_rebuild_command_shows_a_preview_and_progress(app_db, monkeypatch, capsys):
    release = Release(app_db)
    async with release:
        await release.do(transfer, source="a", target="b", cents=1)
        await release.work()
    with app_db.engine.begin() as conn:
        conn.execute(update(Balance).values(cents=99))
    monkeypatch.setitem(sys.modules, "purses", SimpleNamespace(landed=release.landed))
    rebuild = ["projection", "rebuild", "balances", "--app", "purses:landed"]
    assert await asyncio.to_thread(run, rebuild) == 0
    assert "Would delete all rows of balances, lines" in capsys.readouterr().out
    assert release.balances() == {"a": 99, "b": 99}
    assert await asyncio.to_thread(run, [*rebuild, "--yes"]) == 0
    shown = capsys.readouterr()
    assert "balances: 0 of about 2 events" in shown.err
    assert shown.out == "Rebuilt balances from 2 events\n"
    assert release.balances() == {"a": -1, "b": 1}
    release.sessions.kw["bind"].dispose()


@on_sqlite
async def test_in_the_test_harness_waiting_for_a_projection_applies_its_pending_events_without_a_worker(
    app_db,
):
    release = Release(app_db)
    with release.sessions.kw["bind"].connect() as conn:
        async with harness(release.landed, conn):
            await release.do(move, purse="a", cents=5)
            await release.projection.wait(Purse, "a", timeout=0)
            with release.sessions() as db:
                assert db.get(Balance, "a").cents == 5
    await release.__aexit__()
    assert release.balances() == {}


@pytest.mark.parametrize("framework", ["django", "flask"])
def test_django_and_flask_models_are_projected_and_rebuilt(app_db, framework):
    module = "tests.both_databases.aggregates.framework_projection"
    done = forked.run([sys.executable, "-m", module, framework, app_db.url], timeout=120)
    assert done.stdout.splitlines() == ["[('a', 3)]", "[('a', 3)]"], done.stderr


@on_sqlite
async def test_misusing_the_projection_api_raises_a_configuration_error_that_shows_the_fix(app_db):
    release = Release(app_db)
    landed, projection = release.landed, release.projection

    def without_session(event: AggregateEvent) -> None: ...
    async def asynchronous(event: AggregateEvent, db: AsyncSession) -> None: ...

    for mistake, fix in (
        (lambda: landed.projection("", tables=[Line]), "1 to 100 characters"),
        (lambda: landed.projection("other", tables=[]), r"tables=\[Balance\]"),
        (lambda: landed.projection("other", tables=["lines"]), r"tables=\[Balance\]"),
        (lambda: landed.projection("other", tables=Line), r"tables=\[Balance\]"),
        (lambda: landed.projection("other", tables=[Line]), "same table lines"),
        (lambda: projection.on(Purse), r"on\(Card.redeemed\)"),
        (lambda: projection.on_erased(Purse.moved), r"on_erased\(Card\)"),
        (lambda: projection.on(Purse.moved)(without_session), "db: Session"),
        (lambda: projection.on(Purse.moved)(asynchronous), "Write `def asynchronous`"),
        (lambda: projection.wait_sync(Purse, "a"), "await balances.wait"),
    ):
        with pytest.raises(ConfigurationError, match=fix):
            mistake()
    with pytest.raises(ConfigurationError, match="no function for"):
        await projection.wait(Bystander, "a")
    await release.__aexit__()
