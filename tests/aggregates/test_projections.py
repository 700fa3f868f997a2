"""A projection's tables equal a replay of the log, or an incident says why they do not."""

from __future__ import annotations

import asyncio
import decimal
import json
import random
import sys
from contextlib import suppress
from functools import partial
from types import SimpleNamespace
from uuid import UUID, uuid4

import flask
import pytest
from sqlalchemy import delete, insert, select, update
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import ConfigurationError, Key, Problem, StorageError
from landed import log as raw
from landed.aggregates import AggregateEvent, projector
from landed.log import AggregateKey, Write, connect
from landed.log.model import FeedEntry
from landed.testing import harness
from tests.aggregates.handled_cards import run_loop
from tests.aggregates.shop import back_up
from tests.support import forked
from tests.support.databases import on_postgres, on_sqlite
from tests.support.internals import projection_versions, run
from tests.support.purses import (
    Balance,
    Frozen,
    Line,
    Moved,
    Purse,
    Release,
    empty_tables,
    move,
    with_worker,
)


def move_often(_purse: Purse) -> list[Moved]:
    return [Moved(1)] * 10


def transfer(_source: Purse, _target: Purse, cents: int) -> tuple[list[Moved], list[Moved]]:
    return [Moved(-cents)], [Moved(cents)]


def freeze(_purse: Purse) -> list[Frozen]:
    return [Frozen()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("app_db", "driver"), [("postgres", None), ("sqlite", "sqlite+aiosqlite")], indirect=["app_db"]
)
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
                await release.do(transfer, source + target, cents)
                expected += [(source, -cents), (target, cents)]
                if rng.random() < 0.3:
                    await release.do(freeze, source)
                    await release.do(freeze, release.others[target])
            release.before = disturb
            workers = [release.landed.worker(queues=["projection"]) for _ in range(2)]
            for _ in range(3):
                await asyncio.gather(*[one.run_until_idle(rounds_max=1) for one in workers])
                assert release.lines() == expected[: len(release.lines())]
                assert sum(release.balances().values()) == 0, "half of a transfer is visible"
            release.before = lambda *_: None
            if rng.random() < 0.4:
                await release.projection.rebuild()
            await release.projection.wait(release.purses["never written"])
            async with with_worker(release):
                await release.projection.wait(release.purses[expected[-1][0]], timeout=30)
            assert release.lines() == expected
        assert release.balances() == {
            purse: sum(cents for one, cents in expected if one == purse) for purse, _ in expected
        }
        assert release.problems() == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("app_db", "driver", "fault"),
    [
        ("sqlite", None, "constraint"),
        ("postgres", None, "exception"),
        ("postgres", "postgresql+asyncpg", "constraint"),
    ],
    indirect=["app_db"],
)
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
            await release.do(move, "a", cents)
        await release.work()
        assert release.lines() == [("a", 1), ("a", 2), ("a", 3)]
        (incident,) = release.problems()
        assert "projection:balances has stopped" in incident
        assert "purse.moved of purse/a, version 4" in incident
        await release.projection.wait(release.purses["a"].at(3), timeout=0)
        with pytest.raises(Problem, match="projection_behind"):
            await release.projection.wait(release.purses["a"].at(4), timeout=0)
        with pytest.raises(StorageError, match="version 4"):
            await release.projection.rebuild()
        release.before = lambda *_: None
        async with with_worker(release):
            await release.projection.wait(release.purses["a"], timeout=30)
        assert (release.balances(), release.problems()) == ({"a": 21}, [])


async def test_a_savepoint_in_a_projection_function_discards_no_earlier_event(app_db):
    def insert_if_missing(event: AggregateEvent, db: Session) -> None:
        with suppress(IntegrityError), db.begin_nested():
            db.execute(insert(Balance).values(purse=event.aggregate_id, cents=0))

    async with Release(app_db) as release:
        release.before = insert_if_missing
        for cents in (1, 2, 4):
            await release.do(move, "a", cents)
        await release.work()
        assert (release.balances(), release.problems()) == ({"a": 7}, [])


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
        await release.do(move, "a", 1)
        await release.work()
        assert "Move the call to a @store.on handler" in release.problems()[0]


@on_sqlite
async def test_a_projection_function_cannot_execute_a_command(app_db):
    async with Release(app_db) as release:
        execute, other = release.store.execute_sync, release.others["x"]
        release.before = lambda event, _: execute(other, freeze, key=Key.shared(event.id))
        await release.do(move, "a", 1)
        await release.work()
        assert "cannot execute a command" in release.problems()[0]
        assert (await release.store.load(other)).version == 0


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("added", ["purse", "other"])
async def test_a_new_projection_function_for_past_events_requires_a_rebuild(app_db, added):
    async with Release(app_db) as old:
        await old.do(freeze, "a")
        await old.do(freeze, old.others["a"])
        await old.do(move, "a", 1)
        await old.work()
    async with Release(app_db, frozen=added) as new:
        await new.do(move, "a", 2)
        await new.work()
        assert new.lines() == [("a", 1)]
        assert "landed projection rebuild balances" in new.problems()[0]
        assert await new.projection.rebuild() == 3
        assert (new.lines(), new.problems()) == ([("a", 0), ("a", 1), ("a", 2)], [])


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("added", ["purse", "other"])
async def test_an_old_releases_projection_stops_at_an_event_that_only_the_new_release_handles(
    app_db, added
):
    new = Release(app_db, frozen=added)  # it writes without having started
    await new.do(move, "a", 1)
    await new.do(freeze, (new.purses if added == "purse" else new.others)["a"])
    await new.do(move, "a", 2)
    await new.landed.close()
    async with Release(app_db) as old:
        await old.landed.worker().run_until_idle()
        assert (old.lines(), old.problems()) == ([("a", 1)], [])
        old.pass_a_minute()
        await old.work()
        assert "Another deployed version has a function for" in old.problems()[0]
    async with new:
        await new.work()
        assert (new.lines(), new.problems()) == ([("a", 1), ("a", 0), ("a", 2)], [])


@pytest.mark.slow
async def test_a_new_version_of_a_projection_stops_until_it_is_rebuilt_and_the_old_one_then_waits(
    app_db,
):
    async with Release(app_db) as old:
        await old.do(move, "a", 1)
        await old.work()
    async with Release(app_db, version=2) as new:
        await new.do(move, "a", 2)
        await new.work()
        assert new.lines() == [("a", 1)]
        assert "built by version 1 of the projection" in new.problems()[0]
        assert await new.projection.rebuild() == 2
        assert (new.lines(), new.problems()) == ([("a", 1), ("a", 2)], [])
    async with old:
        await old.do(move, "a", 3)
        await old.landed.worker().run_until_idle()
        assert (len(old.lines()), old.problems()) == (2, [])
    async with new:
        await new.work()
        assert (new.balances(), new.problems()) == ({"a": 6}, [])


@on_sqlite
async def test_a_removed_projection_starts_again_at_the_beginning_of_the_log(app_db):
    async with Release(app_db) as old:
        await old.do(move, "a", 1)
        await old.work()
    assert run(["projection", "remove", "balances", "--database", app_db.url, "--yes"]) == 0
    async with Release(app_db, version=2) as new:
        await new.work()
        assert (new.lines(), new.problems()) == ([("a", 1)], [])


@pytest.mark.slow
async def test_a_projection_whose_removal_was_interrupted_starts_again(app_db, monkeypatch):
    def interrupt(*_args, **_options):
        raise KeyboardInterrupt

    monkeypatch.setattr("landed.ops.projection_cursors.REMOVED_AT_ONCE", 1)
    async with Release(app_db) as old:
        await old.do(move, "a", 1)
        await old.do(move, "b", 2)
        await old.work()
    remove = ["projection", "remove", old.projection.name, "--database", app_db.url, "--yes"]
    with monkeypatch.context() as patch:
        patch.setattr("typer.echo", interrupt)
        assert run(remove) == 130
    async with Release(app_db, version=2) as new:
        await new.work()
        assert (new.balances(), new.problems()) == ({"a": 1, "b": 2}, [])
    assert [run(remove), run(remove)] == [0, 2]


@on_sqlite
async def test_a_projection_that_no_worker_updates_for_a_minute_reports_lag_and_opens_an_incident(
    app_db, capsys
):
    def lag_s() -> float:
        assert run(["projection", "list", "--database", app_db.url, "--json"]) == 0
        return json.loads(capsys.readouterr().out)[0]["lag_s"]

    async with Release(app_db) as release:
        await release.work()
        assert (lag_s(), release.problems()) == (0, [])
        release.pass_a_minute()
        assert lag_s() >= 60
        assert "projection:balances is not being updated" in release.problems()[0]
        await release.work()
        assert (lag_s(), release.problems()) == (0, [])


@on_sqlite
async def test_a_projection_that_had_caught_up_reports_lag_once_it_stops_at_an_event(
    app_db, capsys
):
    async with Release(app_db) as release:
        await release.work()
        release.before = lambda *_: 1 / 0
        await release.do(move, "a", 1)
        await release.work()
        assert run(["projection", "list", "--database", app_db.url, "--json"]) == 0
        assert json.loads(capsys.readouterr().out)[0]["lag_s"] > 0


@pytest.mark.slow
@on_postgres
async def test_waiting_for_a_projection_does_not_succeed_while_an_open_transaction_delays_the_feed(
    app_db,
):
    async with Release(app_db) as release, Release(app_db) as other_process:
        await release.work()
        with app_db.engine.begin() as conn:
            conn.exec_driver_sql("SELECT pg_current_xact_id()")
            await other_process.do(move, "a", 1)
            await release.landed.worker(queues=["projection"]).run_until_idle()
            release.pass_a_minute()
            await release.work()
            with pytest.raises(Problem, match="projection_behind"):
                await release.projection.wait(release.purses["a"], timeout=0)
            assert "An open transaction" in release.problems()[0]
        async with with_worker(release):
            await release.projection.wait(release.purses["a"], timeout=30)
        assert (release.lines(), release.problems()) == ([("a", 1)], [])


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("is_event_lost", [False, True])
@pytest.mark.parametrize("is_erased", [False, True])
async def test_a_projection_requires_a_rebuild_only_if_the_restored_log_lacks_an_applied_event(
    app_db, tmp_path, is_event_lost, is_erased
):
    log, backup = f"{app_db.url}-log", f"sqlite:///{tmp_path}/backup"
    async with Release(app_db) as release:
        await release.do(move, "a", 1)
    back_up(log, backup)
    async with Release(app_db) as release:
        await release.do(move, "b", 2) if is_event_lost else None
        await release.do(freeze, release.others["x"])
        await release.work()
    (tmp_path / "backup").replace(tmp_path / "app.db-log")
    async with Release(app_db) as release:
        if is_erased:  # the aggregate of the last applied event
            name = "b" if is_event_lost else "a"
            await release.do(move, name, 4)
            await release.store.erase(release.purses[name])
        await release.do(move, "c", 3)
        await release.landed.worker().run_until_idle()
        if is_event_lost:
            assert "restored from a backup" in release.problems()[0]
            await release.projection.rebuild()
        assert (release.lines(), release.problems()) == ([("a", 1), ("c", 3)], [])


@on_sqlite
async def test_a_projection_continues_after_a_lossless_restore_during_an_erasure(app_db, tmp_path):
    """The last entry that it has read is the mark that begins the erasure, which is then deleted."""

    def create_release() -> Release:
        release = Release(app_db)
        release.store.on(release.purses, name="notify", atomic=False)(lambda event: None)
        return release

    async with create_release() as release:
        await release.do(move, "a", 1)
        await release.store.erase(release.purses["a"])
        await run_loop(release, "balances")
        await run_loop(release, "aggregates")
    back_up(f"{app_db.url}-log", f"sqlite:///{tmp_path}/backup")
    (tmp_path / "backup").replace(tmp_path / "app.db-log")
    async with create_release() as release:
        await release.do(move, "c", 3)
        await run_loop(release, "balances")
        assert release.lines() == [("a", 1), ("c", 3)]


@on_sqlite
async def test_a_projection_continues_after_the_restore_of_an_erased_upload(app_db, tmp_path):
    """An upload has no receipt, so only its journal entry shows that the restore has not lost it."""
    async with Release(app_db) as release:
        gateway = release.store.offline_gateway(
            events=[Moved],
            key=lambda _, name: release.purses[name],
            check=lambda *_: None,
            caller=lambda: "ann",
        )
        app = flask.Flask("shop")
        app.register_blueprint(gateway.flask_blueprint())
        event = {"id": uuid4(), "type": "moved", "ms": 1, "data": {"cents": 1}}
        upload = {"user": "ann", "device": uuid4(), "name": "a", "events": [event]}
        await asyncio.to_thread(app.test_client().post, "/events", json=upload)
        await run_loop(release, "balances")
        await release.store.erase(release.purses["a"])
    back_up(f"{app_db.url}-log", f"sqlite:///{tmp_path}/backup")
    (tmp_path / "backup").replace(tmp_path / "app.db-log")
    async with Release(app_db) as release:
        await release.do(move, "c", 3)
        await run_loop(release, "balances")
        assert release.lines() == [("a", 1), ("c", 3)]


@pytest.mark.slow
@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_erasing_an_aggregate_deletes_its_rows_from_the_projection_tables(
    app_db, is_interrupted
):
    release = Release(app_db)

    @release.projection.on_erased(release.purses)
    def erase(purse: str, db: Session) -> None:
        for model in (Line, Balance):
            db.execute(delete(model).where(model.purse == purse))

    async with release:
        await release.do(transfer, "ab", 1)
        await release.work()
        if is_interrupted:  # the projection then reads the mark that closes the aggregate
            key = release.store.encode(release.purses["a"], Frozen()).key
            await release.store._log.run(lambda executor: executor.close_aggregate(key))
            await release.work()
            with pytest.raises(Problem, match="projection_behind"):
                await release.projection.wait(release.purses["a"], timeout=0)
            assert (release.balances(), release.problems()) == ({"a": -1, "b": 1}, [])
        await release.store.erase(release.purses["a"])
        with pytest.raises(Problem, match="projection_behind"):
            await release.projection.wait(release.purses["a"], timeout=0)
        await release.do(move, "b", 1)
        await release.work()
        await release.projection.wait(release.purses["a"], timeout=0)
        assert (release.balances(), release.problems()) == ({"b": 2}, [])
        with app_db.engine.connect() as conn:
            assert conn.scalars(select(projection_versions.c.aggregate_id)).all() == ["b"]
        await release.projection.rebuild()
        assert release.balances() == {"b": 2}


@on_sqlite
async def test_a_projection_applies_raw_log_events_that_have_no_aggregate_class(app_db):
    key, release = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3)), Release(app_db)

    @release.projection.on(key.type)
    def apply(entry: FeedEntry, db: Session) -> None:
        db.add(Balance(purse=entry.batch.events[0].value.decode(), cents=entry.version))

    async with await connect(f"{app_db.url}-log") as log:
        tea = raw.Event.new(1, b"tea", client_seq=1, event_id=None)
        await log.write(Write.to(key, [tea], client_id=UUID(int=4), expected_version=0))
    async with release:
        await release.work()
    assert release.balances() == {"tea": 1}


@on_sqlite
async def test_the_rebuild_command_shows_a_preview_and_progress(app_db, monkeypatch, capsys):
    release = Release(app_db)
    async with release:
        await release.do(transfer, "ab", 1)
        await release.work()
    with app_db.engine.begin() as conn:
        conn.execute(update(Balance).values(cents=99))
    monkeypatch.setitem(sys.modules, "purses", SimpleNamespace(landed=release.landed))
    rebuild = ["projection", "rebuild", "balances", "--app", "purses:landed"]
    assert await asyncio.to_thread(run, rebuild) == 0
    assert "Would call the reset function of balances" in capsys.readouterr().out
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
            await release.do(move, "a", 5)
            await release.projection.wait(release.purses["a"], timeout=0)
            with release.sessions() as db:
                assert db.get(Balance, "a").cents == 5
    await release.__aexit__()
    assert release.balances() == {}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("app_db", "framework"), [("postgres", "django"), ("sqlite", "flask")], indirect=["app_db"]
)
def test_django_and_flask_models_are_projected_and_rebuilt(app_db, framework):
    module = "tests.aggregates.framework_projection"
    done = forked.run([sys.executable, "-m", module, framework, app_db.url], timeout=120)
    assert done.stdout.splitlines() == ["[('a', 3)]", "[('a', 3)]"], done.stderr


@on_sqlite
async def test_misusing_the_projection_api_raises_a_configuration_error_that_shows_the_fix(app_db):
    release = Release(app_db)
    projection, purses = release.projection, release.purses
    create = partial(release.store.projection, version=1, reset=empty_tables)

    def without_session(event: AggregateEvent) -> None: ...
    async def asynchronous(event: AggregateEvent, db: AsyncSession) -> None: ...

    for mistake, fix in (
        (lambda: create(""), "1 to 100 characters"),
        (lambda: create("balances"), "Two projections"),
        (lambda: create("other", version="1"), "must be an int"),
        (lambda: create("other", reset=lambda: None), "db: Session"),
        (lambda: projection.on(Moved), r"on\(cards, Redeemed\)"),
        (lambda: projection.on_erased(Purse), "takes an aggregate"),
        (lambda: projection.on(purses)(without_session), "db: Session"),
        (lambda: projection.on(purses)(asynchronous), "Write `def asynchronous`"),
        (lambda: projection.wait_sync(purses["a"]), "await balances.wait"),
    ):
        with pytest.raises(ConfigurationError, match=fix):
            mistake()
    with pytest.raises(ConfigurationError, match="no function for"):
        await projection.wait(release.others["a"])
    await release.__aexit__()


@on_sqlite
async def test_an_annotation_selects_the_events_of_a_function_without_classes(app_db):
    release, received = Release(app_db), []

    def note(event: AggregateEvent[Frozen], db: Session) -> None:
        received.append(event.data)

    release.projection.on(release.others)(note)
    release.store.on(release.others)(note)
    async with release:
        await release.do(move, release.others["a"], 1)
        await release.do(freeze, release.others["a"])
        await release.work()
        await release.landed.worker().run_until_idle()
    assert received == [Frozen()] * 2


@on_sqlite
async def test_evolve_and_a_rebuild_use_the_decimal_settings_of_the_application(app_db):
    taxes = []

    def round_tax(*_: object) -> None:
        taxes.append(str(round(decimal.Decimal("0.125"), 2)))

    def evolve_with_tax(purse: Purse, _event: Moved) -> Purse:
        round_tax()
        return purse

    with decimal.localcontext(rounding=decimal.ROUND_HALF_UP):
        release = Release(app_db)
        taxed = release.store.aggregate("taxed", Purse(), evolve_with_tax)
    release.before = round_tax
    async with release:
        await release.do(move, "a", 1)
        await release.projection.rebuild()
        await release.do(move, taxed["a"], 1)
    assert taxes == ["0.13"] * 2


@on_sqlite
async def test_a_backlog_is_applied_in_short_transactions_on_sqlite(app_db):
    sessions = []
    async with Release(app_db) as release:
        release.before = lambda _event, db: sessions.append(db)
        for _ in range(7):
            await release.do(move_often, "a")
        await release.work()
    assert [sessions.count(db) for db in dict.fromkeys(sessions)] == [30, 30, 10]
