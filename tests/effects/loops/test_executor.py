"""The executor starts, sends and ends attempts, also when a commit or the worker fails."""

from __future__ import annotations

import asyncio
import math
from collections import deque
from dataclasses import replace

import pytest
from sqlalchemy.exc import OperationalError

from landed import StorageError
from landed.db.connections.database import Database
from landed.effects.loops import attempt_runner, completer
from landed.effects.loops.executor import Executor
from landed.effects.rules.states import Ambiguous, EffectState, InFlight, NotExecuted, Success
from landed.effects.store import attempts as attempt_store
from landed.effects.store.records import effect_queue
from landed.queue.dispatch.queue_runner import take
from landed.queue.store import claims
from tests.support import manual_worker, work_records
from tests.support.databases import on_postgres
from tests.support.fake_api import serve_fake_api
from tests.support.internals import SystemClock, tasks
from tests.support.manual_clock import ManualClock
from tests.support.sample_app import until


async def test_every_attempt_sends_the_stored_bytes_and_key(app_db):
    with serve_fake_api(faults=deque(["status:429", "status:429"])) as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            effect_id = acme.enqueue("k1")
            effect = await acme.settle(effect_id)
            assert effect.state is EffectState.CONFIRMED
            assert len(fake_api.requests) == 3
            assert {(key, body) for key, _, body in fake_api.requests} == {
                (str(effect.idempotency_key), effect.payload)
            }


@pytest.mark.parametrize(
    ("result", "state"),
    [
        (Success(b"ok", code="ch\0\ud800"), EffectState.CONFIRMED),
        (Success(b"ok", code="2\x0000"), EffectState.CONFIRMED),
        (Ambiguous("reset\0"), EffectState.UNKNOWN),
        (Ambiguous("reset\ud800"), EffectState.UNKNOWN),
        (NotExecuted(retry_after_s=math.inf), EffectState.RETRY),
        (NotExecuted(retry_after_s=math.nan), EffectState.RETRY),
        (NotExecuted(retry_after_s=1e20), EffectState.RETRY),
        (InFlight(retry_after_s=1e20), EffectState.UNKNOWN),
        (ValueError("\0\ud800"), EffectState.UNKNOWN),
    ],
)
@on_postgres
async def test_an_effects_outcome_is_stored_even_if_its_text_has_characters_that_the_database_rejects(
    app_db, result, state
):
    async def send(_call):
        if isinstance(result, ValueError):
            raise result
        return result

    async with manual_worker.acme(app_db, send=send) as acme:
        effect_id = acme.enqueue("k1")
        await acme.executor.run_once()
        assert acme.read_effect(effect_id).state is state
        assert [row.ended_at is None for row in acme.attempts(effect_id)] == [False]


async def _timeout(_call):
    raise TimeoutError


async def test_a_received_outcome_is_stored_although_the_worker_is_cancelled(app_db):
    async def send(call):
        return call.response(200, result=b"ok")

    def cancel(_name, fields):
        if (
            fields.get("point") == "after_request"
        ):  # the sender has returned, nothing is written yet
            asyncio.current_task().cancel()

    async with manual_worker.acme(app_db, send=send, on_event=cancel) as acme:
        effect_id = acme.enqueue("k1")
        with pytest.raises(asyncio.CancelledError):
            await acme.executor.run_once()
        assert acme.read_effect(effect_id).state is EffectState.CONFIRMED


async def test_an_attempt_sends_nothing_if_the_commit_that_starts_it_has_an_unknown_result(
    app_db, monkeypatch
):
    from landed.base.errors import StorageError

    real = Database.transact

    async def transact(worker_context, work, **options):
        if not options.get("by_key"):
            return await real(worker_context, work, **options)
        made = await real(worker_context, work)
        if "Executor.load" in work.__qualname__:
            raise StorageError("the connection broke", is_outcome_known=False)
        return made

    with serve_fake_api() as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            effect_id = acme.enqueue("k1")
            monkeypatch.setattr(Database, "transact", transact)
            with pytest.raises(StorageError):
                await acme.executor.run_once()
            monkeypatch.undo()
            assert acme.hosts.available(100) == 8, "no place is kept for it"
            await until(lambda: acme.read_effect(effect_id).state is not EffectState.SENDING)
            assert acme.read_effect(effect_id).state is EffectState.RETRY, (
                "it is known to be unsent"
            )
            assert fake_api.requests == []
            assert (await acme.settle(effect_id)).state is EffectState.CONFIRMED
            assert fake_api.effects == 1


async def test_a_start_that_was_rolled_back_unnoticed_does_not_end_another_workers_attempt(
    app_db, monkeypatch
):
    real = Database.transact

    async def transact(database, work, **options):
        if "Executor.load" not in getattr(work, "__qualname__", ""):
            return await real(database, work, **options)

        def roll_back(db):
            work(db)
            raise LookupError

        monkeypatch.undo()
        with pytest.raises(LookupError):
            await real(database, roll_back)
        app_db.call(claims.move, effect_id, queue=effect_queue(work_records.API), delay_us=0)
        others.append(asyncio.create_task(acme.executor.run_once()))
        await until(lambda: fake_api.requests)
        others.extend(asyncio.all_tasks())
        raise StorageError("the connection broke", is_outcome_known=False)

    others = []
    with serve_fake_api(has_keys=False, faults=deque(["wait"])) as fake_api:
        async with manual_worker.acme(
            app_db, fake_api, contract=work_records.NO_GUARANTEES
        ) as acme:
            effect_id = acme.enqueue("k1")
            monkeypatch.setattr(Database, "transact", transact)
            with pytest.raises(StorageError):
                await acme.executor.run_once()
            await until(lambda: asyncio.all_tasks() <= set(others))  # its cleanup has ended
            state = acme.read_effect(effect_id).state
            fake_api.gate.set()
            await others[0]
            assert state is EffectState.SENDING, "a retry would execute it twice"
            assert (await acme.settle(effect_id)).state is EffectState.CONFIRMED
            assert fake_api.effects == 1


async def test_no_database_connection_is_held_while_an_effect_waits_for_its_response(app_db):
    with serve_fake_api(fault="wait") as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            single = app_db.open(pool_size=1)
            single.pool._max_overflow = 0
            single.pool._timeout = 5
            worker_context = replace(
                acme.worker_context, database=Database(single, acme.worker_context.database.context)
            )
            executor = Executor(worker_context, work_records.API, acme.hosts)
            effect_id = acme.enqueue("k1")
            running = asyncio.ensure_future(executor.run_once())
            await until(lambda: len(fake_api.requests) == 1)
            assert single.pool.checkedout() == 0
            await worker_context.database.transact(lambda db: db.now_us())
            fake_api.gate.set()
            await running
            assert acme.read_effect(effect_id).state is EffectState.CONFIRMED


@on_postgres
@pytest.mark.parametrize("off_s", [600.0, -600.0])
async def test_a_workers_clock_affects_neither_leases_nor_due_times(app_db, off_s):
    """This needs PostgreSQL. With SQLite, all workers share one machine's clock."""

    wrong = ManualClock(int(SystemClock().wall_ms() + off_s * 1000))
    async with manual_worker.acme(app_db, clock=wrong) as acme:
        acme.enqueue("k1")
        queue = effect_queue(work_records.API)

        def claim(db):
            return work_records.claim(db, queue=queue, owner="w", limit=5, lease_us=60_000_000)

        app_context = acme.worker_context.database.context
        assert len(app_db.transact(lambda conn: claim(app_context.on(conn)))) == 1
        assert app_db.transact(lambda conn: claim(app_context.on(conn))) == []
        assert app_db.call(claim) == []


@pytest.mark.parametrize("is_claimed_again", [False, True])
async def test_crash_recovery_counts_one_crash_once(app_db, is_claimed_again):
    """With a count of two, calls that may be repeated would be resent one at a time."""
    async with manual_worker.acme(app_db, send=manual_worker.forever) as acme:
        effect_id = acme.enqueue("k1")
        await take(acme.executor)  # its worker dies during the call
        acme.expire_attempt(effect_id)
        if is_claimed_again:
            app_db.transact(lambda conn: conn.execute(tasks.update().values(lease_until=1)))
            queue = effect_queue(work_records.API)
            assert app_db.call(work_records.claim, queue=queue, owner="next", limit=1)
        assert await acme.recovery.run_once() == 1
        with app_db.engine.connect() as conn:
            row = conn.execute(tasks.select().filter_by(task_id=effect_id)).one()
        assert row.expired_leases == 1


async def test_crash_recovery_rechecks_that_an_attempt_is_overdue_before_abandoning_it(
    app_db, monkeypatch
):
    """The effect was resent after recovery found it overdue, and the new attempt is not overdue."""
    async with manual_worker.acme(app_db, send=manual_worker.forever) as acme:
        effect_id = acme.enqueue("k1")
        app_db.call(work_records.begin_attempt, effect_id, acme.contract)
        monkeypatch.setattr(attempt_store, "find_overdue", lambda *_args, **_more: [effect_id])
        assert await acme.recovery.run_once() == 0
        assert acme.read_effect(effect_id).state is EffectState.SENDING


# --- Attempts that start and end in one transaction


MANY = 6


def seen(acme, ids):
    return [acme.read_effect(effect_id) for effect_id in ids]


@pytest.mark.parametrize("is_kept", [True, False])
async def test_outcomes_are_stored_one_by_one_after_their_batch_commit_fails(
    app_db, monkeypatch, is_kept
):
    real = Database.transact

    async def transact(worker_context, work, **options):
        if not options.get("by_key"):
            return await real(worker_context, work, **options)
        if "AttemptRunner._store_group.<locals>" in work.__qualname__:
            if is_kept:
                await real(worker_context, work)
            raise StorageError("the connection broke", is_outcome_known=False)
        return await real(worker_context, work)

    with serve_fake_api() as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
            made = await take(acme.executor, MANY)
            monkeypatch.setattr(Database, "transact", transact)
            await asyncio.gather(*map(acme.executor.work, made))
            monkeypatch.undo()
            assert {effect.state for effect in seen(acme, ids)} == {EffectState.CONFIRMED}
            rows = [acme.attempts(effect_id) for effect_id in ids]
            assert [(r.outcome, r.late_outcome) for (r,) in rows] == [("success", None)] * MANY
            assert fake_api.effects == MANY


class OutcomeOutage:
    """A database that cannot store outcomes for a while."""

    def __init__(self, monkeypatch, *, tries: int | None) -> None:
        self.tries = 0
        real = Database.transact

        async def transact(worker_context, work, **options):
            if not options.get("by_key"):
                return await real(worker_context, work, **options)
            name = getattr(work, "func", work).__qualname__
            is_end = name.startswith(("AttemptRunner._store_", "AttemptRunner._confirm_"))
            if is_end and (tries is None or self.tries < tries):
                self.tries += 1
                lost = OperationalError("COMMIT", {}, ConnectionRefusedError())
                raise StorageError("the database failed", is_outcome_known=True) from lost
            return await real(worker_context, work)

        monkeypatch.setattr(Database, "transact", transact)
        monkeypatch.setattr(attempt_runner, "_STORE_PAUSE_S", 0.0)


async def test_a_success_confirms_an_effect_even_if_its_attempt_was_abandoned_and_the_batch_write_failed(
    app_db, monkeypatch
):
    """The outcome that recovery stored must not be mistaken for this response."""

    async def send(call):
        return call.response(200, result=b"ok")

    async def fails(*_):
        raise StorageError("the connection broke", is_outcome_known=False)

    monkeypatch.setattr(attempt_runner.AttemptRunner, "_store_group", fails)
    async with manual_worker.acme(app_db, send=send, contract=work_records.NO_GUARANTEES) as acme:
        ids = acme.enqueue_many("ab")
        made = await take(acme.executor, 2)
        acme.expire_attempt(ids[0])
        await acme.recovery.run_once()
        await asyncio.gather(*map(acme.executor.work, made))
        assert {effect.state for effect in seen(acme, ids)} == {EffectState.CONFIRMED}
        assert acme.attempts(ids[0])[0].late_outcome == "success"


async def test_a_worker_keeps_received_effect_outcomes_during_a_database_outage_and_stores_them_afterwards(
    app_db, monkeypatch
):
    """Without a lookup, a discarded response would leave the outcome permanently unknown."""
    with serve_fake_api() as fake_api:
        async with manual_worker.acme(
            app_db, fake_api, contract=work_records.NO_GUARANTEES
        ) as acme:
            ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
            outage = OutcomeOutage(monkeypatch, tries=50)
            await acme.executor.run_once()
            assert outage.tries == 50
            assert {effect.state for effect in seen(acme, ids)} == {EffectState.CONFIRMED}


async def test_a_stopping_worker_does_not_wait_for_an_unavailable_database(app_db, monkeypatch):
    monkeypatch.setattr(completer, "SHUTDOWN_S", 0.0)
    with serve_fake_api() as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            ids = acme.enqueue_many(f"k{n}" for n in range(MANY))
            outage = OutcomeOutage(monkeypatch, tries=None)
            working = asyncio.create_task(acme.executor.run_once())
            async with asyncio.timeout(60):
                while outage.tries < 20:
                    await asyncio.sleep(0)
                working.cancel()
                await asyncio.gather(working, return_exceptions=True)
            monkeypatch.undo()
            assert {effect.state for effect in seen(acme, ids)} == {EffectState.SENDING}
