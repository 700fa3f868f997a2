"""Recovery after a worker is killed at each crash point of an attempt."""

from __future__ import annotations

from collections import deque
from dataclasses import replace

import pytest
from sqlalchemy import select, update
from sqlalchemy.orm import Session

from landed.db.tables import effects as effect_rows
from landed.db.tables import incidents
from landed.db.tables import tasks as task_rows
from landed.effects.contracts import Lookup
from landed.effects.models import EffectState
from landed.ops import invariants
from landed.worker import queue as schedule
from landed.worker.tasks import all_tasks
from tests.both_databases import worker_lives, workers
from tests.both_databases.crash_child import DEATH, handled, killed_at
from tests.both_databases.declarations import QUICK, Charge, shop
from tests.both_databases.fake_api import fake_apis

DATABASES = ["postgres"]
pytestmark = pytest.mark.real_loop

NOTHING_SENT = {"crash-13", "crash-14", "crash-15", "crash-16"}
EXECUTED = {"crash-18", "crash-19", "crash-20"}
LEFT = {
    "crash-13": EffectState.PENDING,
    "crash-14": EffectState.PENDING,
    "crash-20": EffectState.CONFIRMED,
}
"""Where the effect stands after the kill; else an attempt is open."""
POINTS = [f"crash-{n}" for n in range(13, 21)]


@pytest.mark.parametrize("point", POINTS)
async def test_an_effect_executes_once_when_its_worker_is_killed_at_any_crash_point(app_db, point):
    with fake_apis() as far:
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            assert killed_at(point, app_db, far, acme.contract) == -9
            left = acme.see(effect_id)
            assert left.state is LEFT.get(point, EffectState.SENDING)
            assert len(acme.attempts(effect_id)) == (0 if left.state is EffectState.PENDING else 1)
            if point in NOTHING_SENT:
                assert far.requests == []
            assert far.effects == (1 if point in EXECUTED else 0)
            effect = await _recovered(acme, effect_id)
            assert effect.state is EffectState.CONFIRMED
            assert far.effects == 1
            assert {key for key, _, _ in far.requests} == {str(effect.idempotency_key)}
            assert len(far.requests) <= len(acme.attempts(effect_id)), "each send has its attempt"
            assert _settlements(app_db) == 1
            assert _broken(app_db) == []


@pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
@pytest.mark.parametrize("point", ["crash-16", "crash-17", "crash-18", "crash-19"])
@pytest.mark.parametrize("has_lookup", [True, False])
async def test_a_killed_worker_never_executes_an_effect_twice_on_an_api_without_idempotency_keys(
    app_db, point, has_lookup
):
    contract = worker_lives.NOTHING
    if has_lookup:
        lookup = Lookup(lag_s=0.0, absence="quiescence", quiescence_s=30.0)
        contract = replace(worker_lives.LOOKUP_ONLY, lookup=lookup)
    with fake_apis(has_keys=False) as far:
        async with workers.acme(app_db, far, contract=contract) as acme:
            effect_id = acme.ask("k1")
            assert killed_at(point, app_db, far, contract) == -9
            executed = far.effects
            effect = await _recovered(acme, effect_id)
            if has_lookup:
                assert effect.state is EffectState.CONFIRMED
                assert far.effects == 1
            else:
                assert effect.state is EffectState.UNKNOWN
                assert acme.reviews() == [("unknown_outcome", "warning")]
                assert far.effects == executed
                assert len(acme.attempts(effect_id)) == 1
            assert _broken(app_db) == []


@pytest.mark.parametrize(
    ("point", "fault", "left", "state"),
    [
        ("crash-23", "lose", EffectState.UNKNOWN, EffectState.CONFIRMED),
        ("crash-24", "drop", EffectState.UNKNOWN, EffectState.CANCELLED),
        ("crash-25", "", EffectState.UNKNOWN, EffectState.CONFIRMED),
    ],
)
async def test_an_effect_is_still_resolved_after_a_worker_is_killed_during_lookup_or_recovery(
    app_db, point, fault, left, state
):
    contract = replace(worker_lives.TOMBSTONED, timeout_s=5.0)
    with fake_apis(faults=deque([fault] if fault else [])) as far:
        async with workers.acme(app_db, far, contract=contract) as acme:
            effect_id = acme.ask("k1")
            if point == "crash-25":
                acme.db.transact(
                    lambda conn: worker_lives.begun(
                        acme.worker_context.database.context.on(conn), effect_id, contract
                    )
                )
                acme.outdate(effect_id)
            else:
                await acme.executor.run_once()
            if point == "crash-24":
                flag = effect_rows.update().values(is_cancel_requested=True)
                acme.db.transact(lambda conn: conn.execute(flag))
            assert killed_at(point, app_db, far, contract) == -9
            assert acme.see(effect_id).state is left
            tombstoned_before = set(far.tombstoned)
            effect = await _recovered(acme, effect_id)
            assert effect.state is state
            assert far.effects == (0 if state is EffectState.CANCELLED else 1)
            if point == "crash-24":
                assert tombstoned_before == {str(effect.idempotency_key)}, (
                    "the tombstone is written, but not recorded"
                )
            assert _settlements(app_db) == 1
            assert _broken(app_db) == []


async def _recovered(acme, effect_id):
    """What other workers do once the leases and the deadline of the dead one are over."""
    acme.db.transact(lambda conn: conn.execute(task_rows.update().values(lease_until=1)))
    if acme.see(effect_id).state is EffectState.SENDING:
        acme.outdate(effect_id)
    await acme.rescuer.run_once()
    return await acme.settle(effect_id)


def _settlements(db) -> int:
    with db.engine.connect() as conn:
        return len(
            conn.execute(select(all_tasks.c.task_id).where(all_tasks.c.kind == "done")).all()
        )


def _broken(db):
    with db.engine.connect() as conn:
        return invariants.check(db.on(conn))


@pytest.mark.parametrize("deadly", ["e7", "s1"])
def test_task_that_crashes_its_process_is_parked_and_other_work_continues(app_db, deadly):
    """Guards against a claim that never ends and is not counted, so that it is retried indefinitely."""
    names = [f"e{n}" for n in range(14)] + ["s1", "s2"]
    with shop(app_db, declare=lambda made: made.collect.done(handle)) as made:
        for name in names[:14]:
            made.receive(name)
        for name in names[14:]:
            with made.sessions.begin() as db:
                made.collect.later(db, name, Charge("i1", 1200))
            made.confirm(name, b"{}")
        exits: list[int | None] = []
        rest_done_after = None
        while _is_anything_left(app_db):
            exits.append(handled(app_db, deadly))
            assert exits.count(DEATH) <= QUICK.tries_max, "it is never quarantined"
            if rest_done_after is None and set(made.billed()) == set(names) - {deadly}:
                rest_done_after = exits.count(DEATH)
            if exits[-1] == 0:
                app_db.transact(_let_claims_end)
        assert exits.count(DEATH) == QUICK.tries_max
        assert rest_done_after in (1, 2, 3), "after two deaths, it runs apart from the others"
        (left,) = [row for row in made.outbox() if row.kind != "alert" and row.state != "done"]
        assert (left.state, left.attempts) == ("parked", QUICK.tries_max)
        assert left.last_error == schedule.WORKER_DIED
    with app_db.engine.connect() as conn:
        (note,) = conn.execute(
            select(incidents.c.description).where(incidents.c.state == "open")
        ).scalars()
    assert schedule.WORKER_DIED in note


async def test_effect_that_always_crashes_its_process_stays_unknown_and_opens_an_incident(
    app_db,
):
    """Guards against a send or a lookup that keeps crashing the attempts of other effects."""
    with fake_apis() as far:
        async with workers.acme(app_db, far) as acme:
            ids = {acme.ask("k1"), acme.ask("k2")}
            assert len(await acme.executor.take(10)) == 2  # and the process is gone
            for effect_id in ids:
                acme.outdate(effect_id)
            assert await acme.rescuer.run_once() == 2
            assert await acme.reconciler.run_once() == 1, "each is looked up separately"
            (deadly,) = [id for id in ids if acme.see(id).state is EffectState.UNKNOWN]
            for _ in range(schedule.EXPIRED_LEASES_MAX - 1):
                assert len(await acme.reconciler.take(10)) == 1  # and the process is gone
                app_db.transact(_let_claims_end)
            seen = list(far.requests)
            assert await acme.reconciler.run_once() == 1
            assert await acme.reconciler.run_once() == 0
            assert far.requests == seen
            assert acme.see(deadly).state is EffectState.UNKNOWN
            assert acme.reviews() == [("unknown_outcome", "warning")]


def handle(done, db: Session):
    """Stands for the handler of the other process, under the same name."""


def _is_anything_left(db):
    with db.engine.connect() as conn:
        waiting = select(task_rows).where(
            task_rows.c.queue == "handle", task_rows.c.state == "queued"
        )
        return conn.execute(waiting).first() is not None


def _let_claims_end(conn):
    """What is claimed by a process that is gone is due again, as it is some seconds later."""
    conn.execute(
        update(task_rows)
        .values(lease_until=1, ready_at=1)
        .where(task_rows.c.lease_until.is_not(None))
    )
