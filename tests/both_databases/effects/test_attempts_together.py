"""Attempts that start and end in one transaction: failures are isolated, and a kill loses none."""

from __future__ import annotations

import asyncio
import signal
from dataclasses import replace

import pytest
from sqlalchemy import select
from sqlalchemy.exc import IntegrityError, OperationalError

from landed._internal.errors import StorageError
from landed.db.database import Database
from landed.db.tables import attempts as attempt_rows
from landed.db.tables import effects as effect_rows
from landed.db.tables import tasks as task_rows
from landed.effects import attempts as beginning
from landed.effects import records as effects
from landed.effects import sending as attempt
from landed.effects import sending as results
from landed.effects.models import Ambiguous, EffectState
from landed.effects.transitions import OrderPolicy
from landed.ops import invariants
from landed.worker import tasks as outbox
from tests.both_databases import worker_lives, workers
from tests.both_databases.crash_child import killed_at
from tests.both_databases.fake_api import fake_apis

pytestmark = pytest.mark.real_loop

MANY = 6


def seen(acme, ids):
    return [acme.see(effect_id) for effect_id in ids]


async def test_a_batch_of_effect_attempts_runs_a_small_fixed_number_of_sql_statements(app_db):
    async def send(call):
        return call.response("200", result=b"ok")

    async with workers.acme(app_db, send=send) as acme:
        acme.collect.done_handlers.clear()
        ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
        with worker_lives.statements(app_db.engine) as ran:
            assert await acme.executor.run_once() == MANY
        assert {effect.state for effect in seen(acme, ids)} == {EffectState.CONFIRMED}
        assert len(ran) == (4 if app_db.is_postgres else 12), "claim, begin and end"


async def test_an_effect_that_cannot_start_does_not_block_the_rest_of_its_batch(app_db):
    async with workers.acme(
        app_db, contract=worker_lives.FENCED, policy=OrderPolicy.STRICT
    ) as acme:
        older, newer = acme.ask("v1", version=1), acme.ask("v2", version=2)
        ids = acme.enqueue_many(["delayed", "cancelled", "begun by another", "free"])
        delayed, cancelled, taken, free = ids
        read = seen(acme, [older, newer, *ids])
        for effect_id, values in (
            (delayed, {"not_before": 2**62}),
            (cancelled, {"is_cancel_requested": True}),
        ):
            change = (
                effect_rows.update().where(effect_rows.c.effect_id == effect_id).values(**values)
            )
            app_db.transact(lambda conn, change=change: conn.execute(change))
        app_context = acme.worker_context.database.context
        app_db.transact(lambda conn: worker_lives.begun(app_context.on(conn), taken, acme.contract))
        begun = app_db.transact(
            lambda conn: beginning.begin_all(
                app_context.on(conn), [(effect, acme.contract) for effect in read], worker="w1"
            )
        )
        kinds = [type(one).__name__ for one in begun]
        assert kinds == ["BegunAttempt", *["AttemptNotBegun"] * 4, "BegunAttempt"]
        assert begun[4].effect.attempt_no == 1, "as it stands now"
        assert acme.see(free).state is EffectState.SENDING
        assert len(acme.attempts(newer)) == len(acme.attempts(delayed)) == 0


async def test_each_attempt_in_a_batch_gets_its_own_outcome(app_db):
    responses = {"k0": "200", "k1": "402", "k2": "429", "k3": None, "k4": "200"}

    async def send(call):
        code = responses[call.effect_key]
        return Ambiguous("reset") if code is None else call.response(code, result=b"ok")

    async with workers.acme(app_db, send=send) as acme:
        ids = acme.enqueue_many(responses)
        await acme.executor.run_once()
        states = [effect.state.value for effect in seen(acme, ids)]
        assert states == ["confirmed", "rejected", "retry", "unknown", "confirmed"]
        queues = app_db.transact(
            lambda conn: dict(
                conn.execute(
                    select(task_rows.c.task_id, task_rows.c.queue).where(
                        task_rows.c.kind == effects.EFFECT
                    )
                ).all()
            )
        )
        assert queues == {ids[2]: "effect:acme", ids[3]: "reconcile:acme"}


@pytest.mark.parametrize("is_kept", [True, False])
async def test_outcomes_are_stored_one_by_one_after_their_batch_commit_fails(
    app_db, monkeypatch, is_kept
):
    real = Database.transact

    async def transact(worker_context, work, **options):
        if not options.get("by_key"):
            return await real(worker_context, work, **options)
        if "Attempts._write.<locals>" in work.__qualname__:
            if is_kept:
                await real(worker_context, work)
            raise StorageError("the connection broke", is_outcome_known=False)
        return await real(worker_context, work)

    with fake_apis() as far:
        async with workers.acme(app_db, far) as acme:
            ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
            made = await acme.executor.take(MANY)
            monkeypatch.setattr(Database, "transact", transact)
            await asyncio.gather(*map(acme.executor.work, made))
            monkeypatch.undo()
            assert {effect.state for effect in seen(acme, ids)} == {EffectState.CONFIRMED}
            rows = [acme.attempts(effect_id) for effect_id in ids]
            assert [(r.outcome, r.late_outcome) for (r,) in rows] == [("success", None)] * MANY
            assert far.effects == MANY


class Away:
    """A database that cannot store outcomes for a while."""

    def __init__(self, monkeypatch, *, tries: int | None) -> None:
        self.tries = 0
        real = Database.transact

        async def transact(worker_context, work, **options):
            if not options.get("by_key"):
                return await real(worker_context, work, **options)
            is_end = "Attempts._write" in work.__qualname__
            if is_end and (tries is None or self.tries < tries):
                self.tries += 1
                lost = OperationalError("COMMIT", {}, ConnectionRefusedError())
                raise StorageError("the database failed", is_outcome_known=True) from lost
            return await real(worker_context, work)

        monkeypatch.setattr(Database, "transact", transact)
        monkeypatch.setattr(attempt, "_END_PAUSE_S", 0.0)


async def test_a_success_confirms_an_effect_even_if_its_attempt_was_abandoned_and_the_batch_write_failed(
    app_db, monkeypatch
):
    """Guards against mistaking the recovery's end of the attempt for this response."""

    async def send(call):
        return call.response("200", result=b"ok")

    async def fails(*_):
        raise StorageError("the connection broke", is_outcome_known=False)

    monkeypatch.setattr(attempt.Attempts, "_write", fails)
    async with workers.acme(app_db, send=send, contract=worker_lives.NOTHING) as acme:
        ids = acme.enqueue_many("ab")
        made = await acme.executor.take(2)
        acme.outdate(ids[0])
        await acme.rescuer.run_once()
        await asyncio.gather(*map(acme.executor.work, made))
        assert {effect.state for effect in seen(acme, ids)} == {EffectState.CONFIRMED}
        assert acme.attempts(ids[0])[0].late_outcome == "success"


async def test_a_worker_keeps_received_effect_outcomes_during_a_database_outage_and_stores_them_afterwards(
    app_db, monkeypatch
):
    """Without a lookup, a discarded response would leave the outcome permanently unknown."""
    with fake_apis() as far:
        async with workers.acme(app_db, far, contract=worker_lives.NOTHING) as acme:
            ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
            away = Away(monkeypatch, tries=50)
            await acme.executor.run_once()
            assert away.tries == 50
            assert {effect.state for effect in seen(acme, ids)} == {EffectState.CONFIRMED}


async def test_a_stopping_worker_does_not_wait_for_an_unavailable_database(app_db, monkeypatch):
    monkeypatch.setattr(results, "SHUTDOWN_S", 0.0)
    with fake_apis() as far:
        async with workers.acme(app_db, far) as acme:
            ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
            away = Away(monkeypatch, tries=None)
            working = asyncio.create_task(acme.executor.run_once())
            async with asyncio.timeout(60):
                while away.tries < 20:
                    await asyncio.sleep(0)
                working.cancel()
                await asyncio.gather(working, return_exceptions=True)
            monkeypatch.undo()
            assert {effect.state for effect in seen(acme, ids)} == {EffectState.SENDING}


@pytest.mark.parametrize(
    "point", ["crash-14", "crash-15", "crash-16", "crash-18", "crash-19", "crash-20"]
)
async def test_a_worker_killed_during_a_batch_loses_no_effect(app_db, point):
    """An attempt that never ended is unknown, sent or not. Each effect is eventually executed once."""
    contract = replace(worker_lives.REPLAYS, timeout_s=5.0)
    with fake_apis() as far:
        async with workers.acme(app_db, far, contract=contract) as acme:
            ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
            assert killed_at(point, app_db, far, contract) == -signal.SIGKILL
            begun = {effect.state for effect in seen(acme, ids)}
            if point == "crash-14":
                assert begun == {EffectState.PENDING}, "all of the batch, or none"
            else:
                assert begun <= {EffectState.SENDING, EffectState.CONFIRMED}
                assert all(len(acme.attempts(effect_id)) == 1 for effect_id in ids)
            if point in ("crash-14", "crash-15", "crash-16"):
                assert far.requests == []
            app_db.transact(lambda conn: conn.execute(task_rows.update().values(lease_until=1)))
            for effect_id in ids:
                if acme.see(effect_id).state is EffectState.SENDING:
                    acme.outdate(effect_id)
            await acme.rescuer.run_once()
            if point != "crash-14":
                assert {effect.state for effect in seen(acme, ids)} <= {
                    EffectState.UNKNOWN,
                    EffectState.CONFIRMED,
                }
            for effect_id in ids:
                assert (await acme.settle(effect_id)).state is EffectState.CONFIRMED
            assert far.effects == MANY
            with app_db.engine.connect() as conn:
                assert invariants.check(app_db.on(conn)) == []
                open_ = select(attempt_rows).where(attempt_rows.c.ended_at.is_(None))
                assert conn.execute(open_).all() == []


@pytest.mark.parametrize("at", [0, 2])
def test_a_constraint_violation_in_any_row_of_a_bulk_enqueue_raises_a_storage_error(app_db, at):
    taken = "m0"
    message = lambda name: outbox.NewTask(kind="message", function="d", key=name)  # noqa: E731
    app_db.transact(lambda conn: outbox.add(app_db.on(conn), [message(taken)]))
    names = ["m1", "m2", "m3"]
    names[at] = taken
    with pytest.raises(StorageError) as caught:
        app_db.transact(lambda conn: outbox.add(app_db.on(conn), [message(name) for name in names]))
    assert isinstance(caught.value.__cause__, IntegrityError)
    assert caught.value.is_outcome_known
