"""A projection that kills its process stops, and no other death stops it."""

from __future__ import annotations

import asyncio
import json
import signal
import sys
import threading
from contextlib import contextmanager
from types import SimpleNamespace

import pytest
from sqlalchemy import Engine, event

from landed import StorageError
from landed.aggregates import crash_guard
from tests.support import forked
from tests.support.databases import on_postgres, on_sqlite
from tests.support.internals import run
from tests.support.purses import Release, move, with_worker
from tests.support.sample_app import until


def count_deaths(app_db, style: str, *fatal: str) -> int:
    """Restart a worker until it survives."""
    command = [sys.executable, "-m", "tests.aggregates.fatal_projection", style, app_db.url, *fatal]
    for deaths in range(10):
        done = forked.run(command, timeout=120)
        if done.returncode != -signal.SIGKILL:
            assert done.returncode == 0, done.stderr
            return deaths
    pytest.fail("The worker keeps dying.")


def count_applied(app_db, capsys) -> list[int]:
    assert run(["projection", "list", "--database", app_db.url, "--json"]) == 0
    return [projection["events"] for projection in json.loads(capsys.readouterr().out)]


def list_stops(app_db) -> list[str]:
    incidents = app_db.incidents()
    return [one["description"] for one in incidents if one["kind"] == "projection_stopped"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("app_db", "style"), [("sqlite", "async"), ("postgres", "django")], indirect=["app_db"]
)
def test_a_projection_that_kills_its_process_stops_at_that_event_until_a_fix_starts(
    app_db, style, capsys
):
    # PostgreSQL may hide the event from the first page, and later calls have no mark.
    assert count_deaths(app_db, style, "first:3") in ((3,) if style == "async" else (3, 4))
    assert count_applied(app_db, capsys) == [2, 5]
    (stop,) = list_stops(app_db)
    assert "died repeatedly at card.issued of card/a, version 3" in stop
    assert count_deaths(app_db, style) == 0
    assert (count_applied(app_db, capsys), list_stops(app_db)) == ([5, 5], [])


@pytest.mark.slow
@on_sqlite
def test_a_release_without_the_fix_dies_once_for_each_stopped_projection(app_db):
    fatal = "first:reset", "second:1"
    count_deaths(app_db, "sync", *fatal)
    assert count_deaths(app_db, "sync", *fatal) == 2
    assert sorted("its reset" in stop for stop in list_stops(app_db)) == [False, True]


class HeldCall:
    """A projection's function that waits until the test lets it return."""

    def __init__(self) -> None:
        self.has_begun, self.may_return = threading.Event(), threading.Event()

    def __call__(self, *_: object) -> None:
        self.has_begun.set()
        self.may_return.wait(60)

    async def wait(self) -> None:
        assert await asyncio.to_thread(self.has_begun.wait, 60)


async def die_in_call(release: Release, monkeypatch) -> None:
    """Leave the stored state of a process that was killed in the projection's next call."""
    with monkeypatch.context() as patch:
        patch.setattr("landed.ops.projection_cursors.remove_mark", lambda db, cursor: None)
        await stop_in_call(release)


async def stop_in_call(release: Release) -> None:
    release.before = call = HeldCall()
    worker = release.landed.worker(queues=["projection"], grace=0)
    running = asyncio.create_task(worker.run())
    await call.wait()
    worker.stop()
    await running
    call.may_return.set()
    release.before = lambda *_: None


@pytest.fixture
def without_confirmation(monkeypatch):
    monkeypatch.setattr(crash_guard, "CONFIRM_S", 0)


@pytest.mark.usefixtures("without_confirmation")
async def test_deploys_that_interrupt_a_call_do_not_stop_a_projection(app_db):
    async with Release(app_db) as release:
        await release.do(move, "a", 1)
        for _ in range(3):
            await stop_in_call(release)
        await release.work()
        assert (release.lines(), release.problems()) == ([("a", 1)], [])


@pytest.mark.slow
@on_postgres
@pytest.mark.usefixtures("without_confirmation")
async def test_a_suspected_projection_runs_before_any_job_can_kill_the_worker(app_db, monkeypatch):
    release, seen, has_run = Release(app_db), [], threading.Event()

    @release.landed.job(atomic=False)
    def observe() -> None:
        seen.extend(release.lines())
        has_run.set()

    async with release:
        await release.do(move, "a", 1)
        await die_in_call(release, monkeypatch)
        with release.sessions.begin() as db:
            observe.later(db)
        release.before = lambda *_: has_run.wait(0.3)
        async with with_worker(release):
            assert await asyncio.to_thread(has_run.wait, 60)
        assert (seen, release.problems()) == ([("a", 1)], [])


@pytest.mark.slow
@on_postgres
@pytest.mark.usefixtures("without_confirmation")
async def test_a_worker_that_starts_during_anothers_trial_counts_no_death(app_db, monkeypatch):
    async with Release(app_db) as release, Release(app_db) as other:
        await release.do(move, "a", 1)
        for _ in range(2):
            await die_in_call(release, monkeypatch)
        release.before = call = HeldCall()
        async with with_worker(release):
            await call.wait()
            statements = []
            with observing_statements(statements.append):
                starting = asyncio.create_task(other.work())
                await until(
                    lambda: sum("SKIP LOCKED" in sql for sql in statements) > 12 or starting.done()
                )
            call.may_return.set()
            await starting
        assert (release.lines(), release.problems()) == ([("a", 1)], [])


@contextmanager
def observing_statements(observe):
    def listener(_conn, _cursor, statement, *_):
        if "projection_cursors" in statement:
            observe(statement)

    event.listen(Engine, "before_cursor_execute", listener)
    try:
        yield
    finally:
        event.remove(Engine, "before_cursor_execute", listener)


@on_sqlite
async def test_a_healthy_projection_writes_its_cursor_once_for_each_page_after_the_first(app_db):
    async with Release(app_db) as release:
        worker, writes = release.landed.worker(queues=["projection"]), []
        await worker.run_until_idle()
        for _ in range(3):
            await release.do(move, "a", 1)
            statements = []
            with observing_statements(statements.append):
                await worker.run_until_idle(rounds_max=1)
            writes.append(sum(sql.startswith("UPDATE") for sql in statements))
        assert writes == [2, 1, 1]


@pytest.mark.usefixtures("without_confirmation")
@pytest.mark.parametrize(
    ("app_db", "deaths"), [("postgres", 0), ("sqlite", 3)], indirect=["app_db"]
)
async def test_a_paused_projection_applies_nothing_until_it_is_resumed(app_db, deaths, monkeypatch):
    release = Release(app_db)
    monkeypatch.setitem(sys.modules, "purses", SimpleNamespace(landed=release.landed))
    target = ["projection", "balances", "--reason", "crash"]
    async with release:
        await release.do(move, "a", 1)
        for _ in range(deaths):
            await die_in_call(release, monkeypatch)
    assert await asyncio.to_thread(run, ["pause", *target, "--app", "purses:landed"]) == 0
    async with release:
        await release.work()
        release.pass_a_minute()
        assert release.lines() == []
        assert [one["subject"] for one in app_db.incidents()] == ["projection/balances"]
        with pytest.raises(StorageError, match="landed resume projection balances"):
            await release.projection.rebuild()
        assert run(["resume", *target, "--database", app_db.url]) == 0
        await release.work()
        assert (release.lines(), app_db.incidents()) == ([("a", 1)], [])
