"""Changes to a job that race with the transaction that moves it to the history, on PostgreSQL."""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest
from sqlalchemy import Connection, create_engine, event, text
from sqlalchemy.orm import Session

from landed import Landed
from landed._internal.task_errors import PayloadMismatchError, RetryTransactionError
from landed.db import deadlines
from landed.worker import queue
from tests.both_databases import worker_lives
from tests.both_databases.conftest import DIGEST_KEY, AppDb
from tests.both_databases.worker.test_dispatcher import scalar, until

pytestmark = [
    pytest.mark.real_loop,
    pytest.mark.parametrize("app_db", ["postgres"], indirect=True),
]
_LEASE_END = "SELECT lease_until FROM landed.landed_tasks WHERE kind = 'job'"
_WAITING = """SELECT count(*) FROM pg_stat_activity
    WHERE datname = current_database() AND wait_event_type = 'Lock'"""


@pytest.fixture(autouse=True)
def _digest_key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())


@asynccontextmanager
async def shop_with_job(db: AppDb, isolation: str, **options: Any) -> AsyncIterator[Any]:
    """Yield an application whose job runs until ``may_end`` is set."""
    engine = create_engine(db.url, isolation_level=isolation)
    landed = Landed("tests", engine)
    shop = SimpleNamespace(engine=engine, runs=[], may_end=threading.Event())

    @landed.job(**options or {"key": "{order}"})
    def ship(db: Session, order: int, fails: bool = False) -> None:
        shop.runs.append(order)
        assert shop.may_end.wait(30)
        if fails:
            raise ValueError

    def call(method: str, *args: Any, **kwargs: Any) -> Any:
        with Session(engine) as session, session.begin():
            return getattr(ship, method)(session, *args, **kwargs)

    await landed.start()
    shop.landed, shop.ship, shop.call = landed, ship, call
    (shop.runner,) = [loop for loop in landed.worker().loops if loop.name == "handle"]
    try:
        yield shop
    finally:
        shop.may_end.set()
        await landed.close()
        engine.dispose()


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize("method", ["reschedule", "cancel"])
async def test_a_running_job_blocks_cancel_and_reschedule_but_not_lease_renewal(
    app_db: AppDb, method: str, fails: bool
):
    options = {"after": timedelta(days=1)} if method == "reschedule" else {}
    async with shop_with_job(app_db, "READ COMMITTED") as shop:
        shop.call("later", 7, fails)
        running = asyncio.ensure_future(shop.runner.run_once())
        await until(lambda: shop.runs)
        change = asyncio.ensure_future(asyncio.to_thread(shop.call, method, 7, **options))
        await until(lambda: change.done() or scalar(app_db, _WAITING))
        for _ in range(2):
            before = scalar(app_db, _LEASE_END)
            await shop.runner.renew()
            assert scalar(app_db, _LEASE_END) > before
        assert not change.done()
        shop.may_end.set()
        await running
        assert await change is fails
        state = {"reschedule": "pending", "cancel": "cancelled"}[method] if fails else "done"
        assert (await shop.ship.get(7)).state == state
        soon = "SELECT count(*) FROM landed.landed_tasks WHERE ready_at < created_at + 3.6e9"
        assert (shop.runs, scalar(app_db, soon)) == ([7], 0)


@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
async def test_a_job_whose_lease_is_renewed_while_it_runs_commits_at_its_first_attempt(
    app_db: AppDb, isolation: str
):
    async with shop_with_job(app_db, isolation) as shop:
        shop.call("later", 7)
        running = asyncio.ensure_future(shop.runner.run_once())
        await until(lambda: shop.runs)
        await shop.runner.renew()
        shop.may_end.set()
        await running
        assert ((await shop.ship.get(7)).state, shop.runs) == ("done", [7])


@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ"])
async def test_another_worker_cannot_claim_a_job_that_is_still_running_after_its_lease_expired(
    app_db: AppDb, isolation: str
):
    def claim(conn: Connection) -> list[queue.Claim]:
        db = app_db.on(conn)
        return worker_lives.claim(db, queue="handle", owner="w", limit=1, lease_us=-1)

    def find_leases(conn: Connection) -> set[Any]:
        return queue.find_leases(app_db.on(conn), [held.task_id])

    async with shop_with_job(app_db, isolation) as shop:
        shop.call("later", 7)
        (held,) = app_db.transact(claim)
        assert app_db.transact(find_leases) == set()
        running = asyncio.ensure_future(shop.runner.work(*await shop.runner.load([held])))
        await until(lambda: shop.runs)
        assert app_db.transact(claim) == []
        assert app_db.transact(find_leases) == {(held.task_id, held.token)}
        shop.may_end.set()
        await running
        assert (await shop.ship.get(7)).state == "done"


@pytest.mark.parametrize("isolation", ["REPEATABLE READ", "SERIALIZABLE"])
@pytest.mark.parametrize("is_visible", [False, True])
async def test_an_enqueue_raises_if_the_same_job_finished_after_the_transactions_snapshot(
    app_db: AppDb, isolation: str, is_visible: bool
):
    async with shop_with_job(app_db, isolation) as shop:
        shop.may_end.set()
        if is_visible:
            shop.call("later", 7)
        with Session(shop.engine) as db:
            db.execute(text("SELECT 1"))  # takes the snapshot
            shop.call("later", 7)
            assert await shop.runner.run_once() == 1
            with pytest.raises(PayloadMismatchError if is_visible else RetryTransactionError):
                shop.ship.later(db, 7, fails=True)
        assert not shop.call("later", 7).created
        assert (await shop.runner.run_once(), shop.runs) == (0, [7])


def take_over(db: AppDb) -> list[queue.Claim]:
    """Claim the due job for another worker, after ending its lease."""

    def claim(conn: Connection) -> list[queue.Claim]:
        conn.exec_driver_sql("UPDATE landed.landed_tasks SET lease_until = 0")
        return worker_lives.claim(db.on(conn), queue="handle", owner="other", limit=1)

    return db.transact(claim)


async def test_a_failed_jobs_retry_backoff_applies_even_if_another_worker_claimed_it_meanwhile(
    app_db: AppDb,
):
    async with shop_with_job(app_db, "REPEATABLE READ") as shop:
        shop.may_end.set()
        shop.call("later", 7, fails=True)
        taken: list[queue.Claim] = []
        # A failure is logged between its rollback and its record.
        claiming = logging.Handler(logging.ERROR)
        claiming.emit = lambda _: taken.extend(take_over(app_db))
        logging.getLogger("landed").addHandler(claiming)
        try:
            await shop.runner.run_once()
        finally:
            logging.getLogger("landed").removeHandler(claiming)
        await shop.runner.work(*await shop.runner.load(taken))
        assert (shop.runs, (await shop.ship.get(7)).failures) == ([7], 1)
        assert scalar(app_db, "SELECT ready_at > created_at FROM landed.landed_tasks")


async def test_a_worker_taking_over_a_job_waits_for_the_previous_worker_to_store_its_failure(
    app_db: AppDb,
):
    async with shop_with_job(app_db, "REPEATABLE READ") as shop:
        shop.may_end.set()
        shop.call("later", 7, fails=True)
        other, running = shop.landed.worker(queues=["handle"], grace_s=0), []
        (runner,) = other.loops
        runner.takeover_wait_s *= 10_000
        store = shop.runner._failures._store

        async def store_after_a_takeover(*args: Any) -> None:
            expire = "UPDATE landed.landed_tasks SET lease_until = 0"
            app_db.transact(lambda conn: conn.exec_driver_sql(expire))
            running.append(asyncio.create_task(other.run()))
            await until(lambda: runner.held or len(shop.runs) > 1)
            await asyncio.sleep(0.1)  # the duration of a slow commit
            await store(*args)

        shop.runner._failures._store = store_after_a_takeover
        await shop.runner.run_once()
        other.stop()
        await running[0]
        assert (shop.runs, (await shop.ship.get(7)).failures) == ([7], 1)


async def test_a_job_reclaimed_after_lease_expiry_counts_one_failure_and_uses_its_concurrency_limit(
    app_db: AppDb,
):
    async with shop_with_job(app_db, "READ COMMITTED", key="{order}", concurrency=1) as shop:
        shop.may_end.set()
        shop.call("later", 7)
        take_over(app_db)
        expire = "UPDATE landed.landed_tasks SET lease_until = 0"
        app_db.transact(lambda conn: conn.exec_driver_sql(expire))
        (limit,) = shop.runner.limits.by_scope.values()
        for is_stopping in (True, True, False):  # like a pause, a shutdown releases a loaded task
            items = await shop.runner.take()
            assert (len(items), limit.room()) == (1, 0)
            shop.runner.set_stopping(is_stopping=is_stopping)
            await shop.runner._run_all(items, lambda: None)
            shop.runner.set_stopping(is_stopping=False)
        assert (shop.runs, (await shop.ship.get(7)).failures) == ([7], 1)


async def test_a_debounced_job_enqueued_during_a_run_still_runs_if_a_worker_with_a_lost_lease_resumes(
    app_db: AppDb,
):
    async with shop_with_job(app_db, "READ COMMITTED", debounce=True) as shop:
        shop.call("later", 7)
        stalled = take_over(app_db)
        running = asyncio.ensure_future(
            shop.runner.work(*await shop.runner.load(take_over(app_db)))
        )
        await until(lambda: shop.runs)
        assert shop.call("later", 7).created
        await shop.runner.load(stalled)
        shop.may_end.set()
        await running
        await shop.runner.run_once()
        assert shop.runs == [7, 7]


async def test_the_database_session_of_a_worker_frozen_while_claiming_tasks_is_terminated(
    app_db: AppDb, monkeypatch
):
    monkeypatch.setattr(deadlines.Server, "idle_s", 0)
    sent: list[Any] = []

    def capture(conn: Connection) -> None:
        event.listen(conn, "before_cursor_execute", lambda *given: sent.append(given[2:4]))
        worker_lives.claim(app_db.on(conn), queue="handle", owner="frozen", limit=1)

    async with shop_with_job(app_db, "READ COMMITTED") as shop:
        app_db.transact(capture)
        shop.call("later", 7)
        larger = "UPDATE landed.landed_tasks SET body = repeat('x', 16000000)::bytea"
        app_db.transact(lambda conn: conn.exec_driver_sql(larger))
        is_stuck = _WAITING.replace("wait_event_type = 'Lock'", "wait_event = 'ClientWrite'")
        with shop.engine.connect() as frozen:
            driver = frozen.connection.driver_connection
            driver.pgconn.send_query(psycopg.ClientCursor(driver).mogrify(*sent[-1]).encode())
            try:
                await until(lambda: scalar(app_db, is_stuck))
                app_db.transact(deadlines.end_stuck_sessions)
                await until(lambda: not scalar(app_db, is_stuck))
            finally:
                frozen.invalidate()
