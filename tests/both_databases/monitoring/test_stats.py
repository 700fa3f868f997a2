"""The statistics behind the dashboard and the metrics: attempts over time, queues and workers."""

from __future__ import annotations

import os
import random
import threading
from collections import Counter

import pytest
from sqlalchemy import func, select, update

from landed import StorageError, __version__
from landed.db.database import Database
from landed.ops import stats
from landed.worker import counters, queue
from landed.worker.counters import Counters, Key
from landed.worker.queue import QueueEntry
from tests.both_databases import worker_lives
from tests.both_databases.conftest import AppDb, on_sqlite
from tests.both_databases.internals import tables
from tests.both_databases.sample_app import until
from tests.both_databases.worker.test_dispatcher import App

MINUTE_US = 60_000_000
DAY_MINUTES = 1_440
NOW = 29_000_000
"""In minutes since the Unix epoch."""


def run(app_db: AppDb, work):
    return app_db.transact(lambda conn: work(app_db.on(conn)))


def test_activity_statistics_from_several_processes_match_the_recorded_attempts_per_time_bucket(
    app_db,
):
    rng = random.Random(1)
    attempts = [
        (
            rng.choice(counters.KINDS),
            rng.choice("abc"),
            rng.choice(counters.OUTCOMES),
            NOW - rng.randrange(300),
        )
        for _ in range(400)
    ]
    processes = [Counters(lambda: Database(app_db.engine)) for _ in range(3)]
    for *labels, minute in attempts:
        rng.choice(processes).add_attempt(*labels, seconds=0.5, at_ms=minute * 60_000 + 7)
    for process in processes:
        process.close()

    for step, kind, function in [
        (1, None, None),
        (5, "job", None),
        (60, None, "b"),
        (120, "effect", "a"),
    ]:
        since = NOW - 200
        expected = Counter(
            (minute // step * step * MINUTE_US, of_kind, outcome)
            for of_kind, name, outcome, minute in attempts
            if minute // step >= since // step
            and kind in (None, of_kind)
            and function in (None, name)
        )
        options = {
            "since_us": since * MINUTE_US,
            "kind": kind,
            "functions": [function] if function else [],
        }
        points = run(app_db, lambda db: stats.activity(db, step_s=step * 60, **options))  # noqa: B023
        assert points == [(*key, n, n * 500_000) for key, n in sorted(expected.items())]


def test_statistics_cleanup_deletes_old_minute_and_hour_buckets_and_keeps_the_totals(app_db):
    process = Counters(lambda: Database(app_db.engine))
    for days in (40, 3, 1, 0):
        process.add_attempt(
            "job", "a", "failed", seconds=None, at_ms=(NOW - days * DAY_MINUTES) * 60_000
        )
        process.close()

    def count(step_s: int) -> int:
        return len(run(app_db, lambda db: stats.activity(db, since_us=0, step_s=step_s)))

    assert (count(60), count(3_600)) == (2, 3)
    assert run(app_db, stats.totals) == {Key("job", "a", "failed"): (4, 0)}


@on_sqlite
@pytest.mark.parametrize("is_committed", [False, True])
def test_a_failed_write_of_statistics_counters_is_retried_unless_it_may_have_committed(
    app_db, monkeypatch, is_committed
):
    transact, failed = Database.transact_sync, threading.Event()

    def fail_once(*args, **options):
        if failed.is_set() or is_committed:
            transact(*args, **options)
        if not failed.is_set():
            failed.set()
            raise StorageError("connection lost", is_outcome_known=not is_committed)

    monkeypatch.setattr(Database, "transact_sync", fail_once)
    monkeypatch.setattr(counters, "FLUSH_S", 0.01)
    process = Counters(lambda: Database(app_db.engine))
    process.add("replay", "a")
    writer = process._thread
    assert failed.wait(30)
    if writer is not None:
        writer.join(30)
    monkeypatch.undo()
    assert run(app_db, stats.totals) == {Key("replay", "a", ""): (1, 0)}


def test_reported_queue_depth_is_capped_and_the_oldest_task_age_ignores_running_tasks(
    app_db, monkeypatch
):
    monkeypatch.setattr(stats, "DEPTH_MAX", 5)
    monkeypatch.setattr(stats, "_QUEUES", stats.Prepared(stats._build_queues))
    delays_s = {"a": [-900, -300, -1, 600], "b": [-50] * 9, "c": [600], "d": [None]}

    def fill(db):
        entries = [
            QueueEntry(db.new_id(), "effect", "q", name, after_us=s and s * 1_000_000)
            for name, delays in delays_s.items()
            for s in delays
        ]
        queue.put(db, entries)
        assert len(worker_lives.claim(db, queue="q", owner="me", limit=1)) == 1

    run(app_db, fill)
    found = sorted(run(app_db, stats.queues))
    assert [one[1:4] for one in found] == [("a", 3, 1), ("b", 5, 0), ("c", 0, 1), ("d", 0, 0)]
    assert [one.oldest_due_s for one in found] == pytest.approx([300, 50, 0, 0], abs=20)


async def test_a_stopped_worker_leaves_the_worker_list_at_once_and_a_dead_worker_after_an_hour(
    app_db,
):
    for age_s in (120, 4_000):

        def die(db, age_s=age_s):
            stats.Heartbeat(id := db.new_id(), [f"dead {age_s}"]).write(db)
            row = update(tables.workers).where(tables.workers.c.worker_id == id)
            db.conn.execute(row.values(seen_at=db.now - age_s * 1_000_000))

        run(app_db, die)

    async with App(app_db.url).started() as app, app.working(queues=["handle"]):
        await until(lambda: len(run(app_db, stats.workers)) == 2)
        alive, dead = run(app_db, stats.workers)
        await app.enqueue(app.record, 1, 2)
        await until(lambda: len(app.recorded) == 2)

    assert (alive.pid, alive.version, alive.queues) == (os.getpid(), __version__, ["handle"])
    assert (alive.is_alive, dead.is_alive, dead.queues) == (True, False, ["dead 120"])
    assert (
        app_db.transact(lambda conn: conn.scalar(select(func.count()).select_from(tables.workers)))
        == 1
    )
    points = run(app_db, lambda db: stats.activity(db, since_us=0, step_s=60, functions=["record"]))
    assert sum(one.count for one in points if one[1:3] == ("job", "succeeded")) == 2
