"""The stored state of replays: approvals, rate limits and gap reports."""

from __future__ import annotations

import pytest
from sqlalchemy import select, update

from landed._internal.clock import SystemClock
from landed._internal.task_errors import (
    ActionRejectedError,
    ApprovalMissingError,
)
from landed.db.tables import receipts as receipt_rows
from landed.db.tables import replays
from landed.effects import records as effects
from landed.inbox import receipts
from landed.inbox.classification import QuarantinedEvent, QuarantineReason
from landed.ops.replays import gaps, plans
from landed.worker import transactions as origins
from landed.worker.transactions import Cause
from tests.both_databases import worker_lives
from tests.support.transactions import transact


def plan(**more):
    return plans.ReplayPlan(
        **{
            "kind": "backfill",
            "label": "march",
            "source": "shop",
            "input": "march.jsonl",
            **more,
        }
    )


def draft(db, made=None):
    return db.transact(
        lambda conn: plans.create(db.on(conn), made or plan(), by="ann", why="lost a day")
    )


def approve(db, replay_id, digest, by="bob"):
    db.transact(lambda conn: plans.approve(db.on(conn), replay_id, by=by, plan_digest=digest))


def running(db, made=None):
    made = made or plan()
    replay_id = draft(db, made)
    approve(db, replay_id, made.digest())
    db.transact(lambda conn: plans.start(db.on(conn), replay_id))
    return replay_id


def loaded(db, replay_id):
    with db.engine.connect() as conn:
        return plans.load(conn, replay_id)


def take(db, replay_id, arrivals, cursor):
    def work(conn):
        taken = receipts.store_receipts(db.on(conn), arrivals)
        plans.count_items(
            db.on(conn),
            replay_id,
            cursor_from=cursor,
            cursor_to=cursor + len(arrivals),
            taken=taken,
        )
        return taken

    return db.transact(work)


def test_a_sensitive_replay_needs_a_second_operator_to_approve_its_exact_plan(app_db):
    made = plan(is_sensitive=True)
    replay_id = draft(app_db, made)
    with pytest.raises(ApprovalMissingError, match="draft"):
        app_db.transact(lambda conn: plans.start(app_db.on(conn), replay_id))
    with pytest.raises(ApprovalMissingError, match="someone other than ann"):
        approve(app_db, replay_id, made.digest(), by="ann")
    with pytest.raises(ApprovalMissingError, match="Review the plan again"):
        approve(app_db, replay_id, plan(label="other").digest())
    approve(app_db, replay_id, made.digest())


def test_replay_without_a_reason_is_not_stored(app_db):
    with pytest.raises(ActionRejectedError, match="needs a reason"):
        app_db.transact(lambda conn: plans.create(app_db.on(conn), plan(), by="ann", why=" "))


def test_replay_items_and_their_counters_commit_together(app_db):
    replay_id = running(app_db)
    origin = origins.origin_of(plans.BACKFILL, replay_id)
    app_db.transact(
        lambda conn: receipts.store_receipts(
            app_db.on(conn), [worker_lives.arrival("held"), worker_lives.arrival("other", b"{}")]
        )
    )
    broken = QuarantinedEvent(QuarantineReason.SCHEMA_INVALID, "x")
    batch = [
        worker_lives.arrival("held", origin=origin),
        worker_lives.arrival("other", b'{"changed":1}', origin=origin),
        worker_lives.arrival("new", origin=origin),
        worker_lives.arrival("broken", origin=origin, disposition=broken),
    ]
    take(app_db, replay_id, batch, 0)
    row = loaded(app_db, replay_id)
    assert (
        row["cursor"],
        row["accepted"],
        row["duplicates"],
        row["quarantined"],
        row["conflicts"],
    ) == (4, 1, 1, 1, 1)
    with app_db.engine.connect() as conn:
        labelled = conn.execute(
            select(receipt_rows.c.event_id).where(receipt_rows.c.origin == origin)
        ).scalars()
        assert sorted(labelled) == ["broken", "new"]


def test_two_workers_cannot_both_commit_the_same_batch_of_a_replay(app_db):
    replay_id = running(app_db)
    engines = [app_db.open() for _ in range(2)]

    def work(engine):
        def items(conn):
            taken = receipts.store_receipts(app_db.on(conn), [worker_lives.arrival("a")])
            plans.count_items(app_db.on(conn), replay_id, cursor_from=0, cursor_to=1, taken=taken)

        return transact(engine, items)

    results = worker_lives.together(*(lambda engine=engine: work(engine) for engine in engines))
    assert sorted(type(r).__name__ for r in results) == ["ActionRejectedError", "NoneType"]
    assert loaded(app_db, replay_id)["cursor"] == 1


def test_a_replays_effect_counter_ignores_duplicate_enqueues(app_db):
    replay_id = running(app_db, plan())
    cause = Cause(kind="receipt", id="r", origin=origins.origin_of("backfill", replay_id))

    def send(key):
        return app_db.transact(
            lambda conn: effects.request(app_db.on(conn), worker_lives.intent(key, cause=cause))
        )

    for key in ("a", "b", "a", "c"):
        send(key)
    assert not send("c").is_created
    assert loaded(app_db, replay_id)["new_effects"] == 3
    with app_db.engine.connect() as conn:
        assert worker_lives.counts(conn)["landed_effects"] == 3


def test_the_replay_rate_limit_is_shared_and_survives_a_restart(app_db):
    made_ms = SystemClock().monotonic_ms()
    replay_id = running(app_db, plan(rate_per_s=20.0))

    def tokens(wanted, engine=None):
        return transact(
            engine or app_db.engine,
            lambda conn: plans.take_tokens(app_db.on(conn), replay_id, wanted=wanted),
        )

    def passed(seconds):
        app_db.transact(
            lambda conn: conn.execute(
                update(replays).values(bucket_at=replays.c.bucket_at - int(seconds * 1e6))
            )
        )

    assert tokens(100) == 0
    passed(0.5)
    began_ms = SystemClock().monotonic_ms()
    taken = tokens(100)
    assert 10 <= taken <= 11 + (SystemClock().monotonic_ms() - made_ms) * 20 / 1000
    passed(3600)
    engines = [app_db.open() for _ in range(2)]
    both = worker_lives.together(*(lambda engine=engine: tokens(15, engine) for engine in engines))
    assert 20 <= sum(both) <= 25 + (SystemClock().monotonic_ms() - began_ms) * 20 / 1000
    app_db.transact(lambda conn: plans.pause(app_db.on(conn), replay_id, because="x"))
    passed(3600)
    assert tokens(5) == 0
    app_db.transact(lambda conn: plans.start(app_db.on(conn), replay_id))
    assert tokens(5) == 5


def test_finished_replay_cannot_be_restarted(app_db):
    replay_id = running(app_db)
    app_db.transact(lambda conn: plans.complete(app_db.on(conn), replay_id))
    for operation in (
        lambda conn: plans.start(app_db.on(conn), replay_id),
        lambda conn: plans.abort(app_db.on(conn), replay_id, because="x"),
    ):
        with pytest.raises(ActionRejectedError, match="is completed"):
            app_db.transact(operation)


def test_a_replay_report_lists_missing_events_only_when_given_a_list_of_expected_events(app_db):
    replay_id = running(app_db)
    app_context = app_db.app_context
    keep = lambda *ids: app_db.transact(  # noqa: E731
        lambda conn: receipts.store_receipts(
            app_context.on(conn), [worker_lives.arrival(id) for id in ids]
        )
    )
    keep("a", "b", "extra")
    manifest = [("/shop", id) for id in ("a", "b", "c", "d", "d")]
    window = (0, 2**62)

    def measure(phase, listed=manifest):
        return app_db.transact(
            lambda conn: gaps.measure(
                app_context.on(conn),
                source="shop",
                manifest=listed,
                phase=phase,
                replay_id=replay_id,
                window_us=window,
            )
        )

    before = measure("before")
    assert (before.expected, before.held, before.missing, before.unexpected) == (
        4,
        2,
        (("/shop", "c"), ("/shop", "d")),
        1,
    )
    keep("c")
    after = measure("after")
    assert (after.missing, after.recovered) == ((("/shop", "d"),), 1)
    assert measure("after", None).verdict == "gap not measured"
    with app_db.engine.connect() as conn:
        reports = gaps.reports_of(conn, replay_id)
    assert [(phase, one["verdict"]) for phase, one in reports.items()] == [
        ("before", "2 of 4 missing"),
        ("after", "1 of 4 missing"),
    ]
