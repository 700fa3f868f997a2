"""Handlers: one transaction each with the completion mark, retries and incidents."""

from __future__ import annotations

import asyncio
import threading
from contextlib import suppress
from typing import Any

import pytest
from sqlalchemy import insert, select, text, update
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

from landed._internal.task_errors import RetryTransactionError
from landed.db.tables import effect_causes, effects
from landed.db.tables import tasks as task_rows
from landed.ops.incidents import IncidentList
from landed.ops.releases import retire
from landed.worker import incidents as reviews
from landed.worker.failures import HandlingSettings
from tests.both_databases import worker_lives
from tests.both_databases.conftest import AppDb
from tests.both_databases.cut_short import cut_short, grow_by_ten
from tests.both_databases.declarations import (
    QUICK,
    Charge,
    Shop,
    bill_row,
    bills,
    shop,
)
from tests.both_databases.delivering import TYPE, ignore
from tests.support.transactions import read

CHARGE = Charge("i1", 1200)


class Killed(BaseException):
    """The process ends here, as far as this test is concerned."""


def killing(point: str) -> Any:
    def on_event(name, fields):
        if name == "crash_point" and fields["point"] == point:
            raise Killed(point)

    return on_event


def expire_leases(made: Shop) -> None:
    """As if every holder had been gone for long."""
    with made.engine.begin() as conn:
        conn.execute(update(task_rows).values(lease_until=1, ready_at=1))


def work(made: Shop, **options: Any) -> int:
    return asyncio.run(made.loop(**options).run_once())


def row_of(made: Shop, kind: str = "handler") -> Any:
    (row,) = [row for row in made.outbox() if row.kind == kind]
    return row


def open_kinds(made: Shop) -> list[str]:
    with made.engine.connect() as conn:
        return [review["kind"] for review in worker_lives.open_reviews(conn)]


def request_and_bill(made: Shop, event: Any, db: Session) -> None:
    bill_row(event, db)
    made.collect.later(db, f"{event.data.id}/collect", CHARGE)
    made.bus.publish(db, "billing.opened", {"id": event.data.id}, key=event.data.id)


# --- Once, together ------------------------------------------------------------------------------


def test_a_handlers_writes_effects_and_completion_commit_together(app_db: AppDb):
    with shop(app_db, lambda event, db: request_and_bill(made, event, db)) as made:
        receipt = made.receive("i1")
        assert work(made) == 1
        assert made.billed() == {"i1": 1200}
        assert row_of(made).state == "done"
        assert row_of(made, "message").order_key == "i1"
        with made.engine.connect() as conn:
            cause = conn.execute(select(effect_causes)).mappings().one()
            assert (cause["cause_kind"], cause["cause_id"], cause["function"]) == (
                "receipt",
                str(receipt.receipt_id),
                f"shop.bill/{TYPE}",
            )
            queues = conn.execute(select(task_rows.c.queue).order_by("queue")).scalars().all()
            assert list(queues) == ["effect:acme", "publish:bus"], (
                "its own work is off the schedule"
            )
        assert work(made) == 0
        assert [event.data.id for event in made.seen] == ["i1"]


def test_two_events_that_enqueue_the_same_effect_key_create_one_effect(app_db: AppDb):
    def handler(event, db):
        made.collect.later(db, f"{event.data.id}/collect", CHARGE)

    with shop(app_db, handler) as made:
        made.receive("e1", b'{"id":"i1","cents":1200}')
        made.receive("e2", b'{"cents":1200,"id":"i1"}')
        work(made)
        with made.engine.connect() as conn:
            assert len(conn.execute(select(effects)).all()) == 1
            assert len(conn.execute(select(effect_causes)).all()) == 2


def test_a_task_that_is_redelivered_after_its_commit_does_not_run_again(app_db: AppDb):
    with shop(app_db, lambda event, db: request_and_bill(made, event, db)) as made:
        made.receive("i1")
        again = made.db.transact(lambda conn: conn.execute(select(task_rows)).mappings().one())
        with pytest.raises(Killed):
            work(made, on_event=killing("crash-8"))
        made.db.transact(lambda conn: conn.execute(task_rows.insert(), {**again}))
        work(made)
        with made.engine.connect() as conn:
            queues = list(conn.execute(select(task_rows.c.queue)).scalars())
            assert "handle" not in queues, "it is off the schedule again"
        assert len(made.seen) == 1, "the handler does not run again"
        assert made.billed() == {"i1": 1200}
        with made.engine.connect() as conn:
            assert len(conn.execute(select(effects)).all()) == 1


@pytest.mark.parametrize("is_kept", [True, False])
def test_a_connection_lost_during_a_handlers_commit_does_not_count_as_a_failed_attempt(
    app_db: AppDb, monkeypatch, is_kept: bool
):
    with shop(app_db, lambda event, db: request_and_bill(made, event, db)) as made:
        made.receive("i1")
        dialect = made.runtime.engine.dialect
        commit = dialect.do_commit

        def lose_response(connection):
            if not threading.current_thread().name.startswith("handler"):
                return commit(connection)
            monkeypatch.undo()
            (commit if is_kept else dialect.do_rollback)(connection)
            raise dialect.loaded_dbapi.OperationalError("the connection was lost")

        monkeypatch.setattr(dialect, "do_commit", lose_response)
        work(made)
        assert made.billed() == ({"i1": 1200} if is_kept else {})
        work(made)
        assert made.billed() == {"i1": 1200}
        assert (row_of(made).state, row_of(made).attempts) == ("done", 0)


@pytest.mark.parametrize("point", ["crash-7", "crash-8"])
def test_a_handlers_update_applies_exactly_once_when_the_worker_is_killed_around_the_commit(
    app_db: AppDb, point: str
):
    """A real process, killed by the system after its statement, before and after the commit."""

    def grow(_event, db):
        db.execute(update(bills).values(cents=bills.c.cents + 10))

    with shop(app_db, grow) as made:
        with made.engine.begin() as conn:
            conn.execute(insert(bills).values(id="row", cents=0))
        made.receive("m5")
        made.engine.dispose()
        assert cut_short(grow_by_ten, app_db.url, point, at=-1), f"{point} was never passed"
        assert made.billed() == {"row": 0 if point == "crash-7" else 10}
        expire_leases(made)
        work(made)
        assert made.billed() == {"row": 10}
        assert row_of(made).state == "done"


# --- Failures ------------------------------------------------------------------------------------


def test_handler_that_always_fails_opens_an_incident_and_an_alert(app_db: AppDb):
    def handler(event, db):
        if event.id == "bad":
            raise ValueError("poison")
        bill_row(event, db)

    with shop(app_db, handler) as made:
        made.receive("bad")
        for _ in range(QUICK.tries_max):
            assert work(made) == 1
        assert row_of(made).state == "parked"
        assert row_of(made).last_error == "ValueError: poison"
        assert open_kinds(made) == ["handler_poison"]
        assert row_of(made, "alert").type == "handler_poison"
        assert work(made) == 0, "it is not tried again by itself"
        made.receive("good")
        work(made)
        assert made.billed() == {"good": 1200}


def test_a_handler_error_with_nul_or_surrogate_characters_is_stored_and_the_task_is_parked(
    app_db: AppDb,
):
    def handler(event, db):
        raise ValueError("no customer '\0\ud800'")

    with shop(app_db, handler) as made:
        made.receive("bad")
        for _ in range(QUICK.tries_max):
            assert work(made) == 1
        assert row_of(made).state == "parked"
        assert row_of(made).last_error == "ValueError: no customer '??'"
        assert open_kinds(made) == ["handler_poison"]


def mismatching(made: Shop, event: Any, db: Session) -> None:
    bill_row(event, db)
    made.collect.later(db, "known", Charge("i1", 1300))


def conflicting(made: Shop, event: Any, db: Session) -> None:
    bill_row(event, db)
    made.ordered.later(db, "other", "i1", 1)


@pytest.mark.parametrize(
    ("handler", "kind"), [(mismatching, "effect_payload_conflict"), (conflicting, "order_conflict")]
)
def test_a_handler_that_enqueues_a_conflicting_effect_opens_an_incident_without_retries(
    app_db: AppDb, handler, kind: str
):
    with shop(app_db, lambda event, db: handler(made, event, db)) as made:
        with made.sessions.begin() as db:
            made.collect.later(db, "known", CHARGE)
            made.ordered.later(db, "first", "i1", 1)
        made.receive("e1")
        work(made)
        assert row_of(made).state == "parked"
        assert open_kinds(made) == [kind]
        assert made.billed() == {}
        assert work(made) == 0


def returns_a_coroutine(_event, _db):
    return asyncio.sleep(0)


def exits(_event, _db):
    raise SystemExit(3)


def is_cancelled(_event, _db):
    raise asyncio.CancelledError("stop")


def rolls_back(event, db):
    bill_row(event, db)
    db.connection().rollback()


def breaks_the_transaction(event, db):
    """Swallows a database error. PostgreSQL then commits nothing, and reports no error."""
    bill_row(event, db)
    with suppress(DBAPIError):
        bill_row(event, db)
    if not db.connection().dialect.name.startswith("postgres"):
        raise ValueError("SQLite goes on after a failed statement")


@pytest.mark.parametrize(
    ("handler", "reason"),
    [
        (returns_a_coroutine, "unfinished coroutine"),
        (exits, "SystemExit: 3"),
        (is_cancelled, "CancelledError: stop"),
        (rolls_back, "continued after a rollback"),
        (breaks_the_transaction, ""),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
def test_any_handler_failure_keeps_the_event_queued_and_records_the_error(
    app_db: AppDb, handler, reason: str
):
    with shop(app_db, handler) as made:
        made.receive("i1")
        work(made)
        row = row_of(made)
        assert (row.state, row.attempts) == ("queued", 1)
        assert row.last_error
        assert reason in row.last_error
        assert made.billed() == {}


def test_a_serialization_failure_reruns_the_handler_without_using_a_retry(
    app_db: AppDb,
):
    def handler(event, db):
        bill_row(event, db)
        if len(made.seen) < 3:
            raise RetryTransactionError("run it again")

    with shop(app_db, handler) as made:
        made.receive("i1")
        assert work(made) == 1
        assert len(made.seen) == 3
        assert made.billed() == {"i1": 1200}
        assert row_of(made).attempts == 0


def test_a_task_whose_handler_was_removed_opens_one_incident_that_names_the_release(
    app_db: AppDb, monkeypatch: pytest.MonkeyPatch
):
    """Guards against two cards for one event, one of which stays in progress permanently."""

    def declare(made):
        made.source.on(TYPE, name="gone")(ignore)

    with shop(app_db, declare=declare) as before:
        before.receive("i1")
        (id,) = [row.task_id for row in before.outbox() if row.function == f"shop.gone/{TYPE}"]
    about = {
        "subject_kind": "task",
        "subject_id": str(id),
        "severity": "warning",
        "description": "",
    }
    failed = reviews.NewIncident(kind="handler_poison", **about)
    app_db.transact(lambda conn: reviews.open_incident(app_db.on(conn), failed))
    app_db.transact(lambda conn: retire(conn, "shop.gone"))
    monkeypatch.setenv("LANDED_RELEASE", "4f2c")
    with shop(app_db) as made:
        app_db.transact(lambda conn: conn.execute(update(task_rows).values(ready_at=1)))
        asyncio.run(made.landed.worker().run_until_idle())
    monkeypatch.setenv("LANDED_RELEASE", "the next one")
    found = read(app_db.engine, lambda c: IncidentList(app_db.on(c)).page()[0])
    (entry,) = [entry for entry in found if entry["subject"] == "i1"]
    assert "release 4f2c does not accept it" in entry["description"]


@pytest.mark.parametrize("writes", [False, True])
def test_a_hanging_handler_is_abandoned_and_cannot_write_later(app_db: AppDb, writes: bool):
    release, ended = threading.Event(), threading.Event()

    def handler(event, db):
        bill_row(event, db)
        if len(made.seen) > 1:
            return
        try:
            release.wait(60)
            if writes:
                db.execute(insert(bills).values(id="late", cents=1))
        finally:
            ended.set()

    facts: list[Any] = []
    with shop(app_db, handler) as made:
        made.receive("i1")
        work(
            made,
            settings=HandlingSettings(backoff_us=0, limit_s=0.8),
            on_event=lambda name, fields: facts.append((name, fields)),
        )
        (measured,) = [fields for name, fields in facts if name == "handling.ended"]
        assert measured["outcome"] == "overdue"
        assert 0.8 <= measured["seconds"] < 20
        assert (row_of(made).attempts, row_of(made).last_error) == (
            1,
            "The handler exceeded its timeout of 0.8 s.",
        )
        assert made.billed() == {}
        work(made)
        assert made.billed() == {"i1": 1200}, "another run does it"
        release.set()
        assert ended.wait(60)
        assert made.billed() == {"i1": 1200}, "the late one keeps nothing"
        assert row_of(made).state == "done"


def test_a_handler_in_an_endless_statement_is_interrupted_and_the_worker_survives(
    app_db: AppDb,
):
    """Closing the connection under such a statement ends the process, so it is interrupted first."""
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"
    ended = threading.Event()

    def handler(event, db):
        bill_row(event, db)
        if len(made.seen) > 1:
            return
        try:
            db.execute(text(endless))
        finally:
            ended.set()

    with shop(app_db, handler) as made:
        made.receive("i1")
        work(made, settings=HandlingSettings(backoff_us=0, limit_s=1.0))
        assert ended.wait(60)
        assert made.billed() == {}
        assert row_of(made).attempts == 1
        work(made)
        assert made.billed() == {"i1": 1200}, "another run does it"


def test_a_worker_releases_claimed_tasks_whose_leases_might_expire_before_they_finish(
    app_db: AppDb,
):
    """Claimed together, handled in turn: the last ones are left to other workers."""
    with shop(app_db) as made:
        for number in range(3):
            made.receive(f"i{number}")
        loop = made.loop(settings=HandlingSettings(limit_s=0.0, concurrency=2))
        assert asyncio.run(loop.run_once()) == 3
        with made.engine.connect() as conn:
            held = conn.execute(select(task_rows).where(task_rows.c.lease_owner.is_not(None))).all()
            assert held == []
        work(made)
        assert sorted(event.id for event in made.seen) == ["i0", "i1", "i2"]
