"""The executor against a real HTTP API, with normal, lost and missing responses."""

from __future__ import annotations

import asyncio
import math
import socket
from collections import deque
from dataclasses import replace
from types import SimpleNamespace

import pytest
from msgspec import structs
from sqlalchemy import func, select
from sqlalchemy.orm import sessionmaker

from landed import Api, Landed
from landed._internal.clock import SystemClock
from landed.db.database import Database
from landed.db.tables import effects as effect_rows
from landed.effects import attempts as ending
from landed.effects import records as effects
from landed.effects.executor import Executor
from landed.effects.models import Ambiguous, EffectState, InFlight, NotExecuted, NotSent, Success
from landed.effects.records import effect_queue
from landed.ops.worker import create_loops
from landed.worker.context import WorkerContext, WorkerSettings
from landed.worker.loops import WorkerRun
from tests.both_databases import worker_lives, workers
from tests.both_databases.fake_api import fake_apis
from tests.both_databases.worker.test_dispatcher import until

pytestmark = pytest.mark.real_loop


async def test_every_attempt_sends_the_stored_bytes_and_key(app_db):
    with fake_apis(faults=deque(["status:429", "status:429"])) as far:
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            effect = await acme.settle(effect_id)
            assert effect.state is EffectState.CONFIRMED
            assert len(far.requests) == 3
            assert {(key, body) for key, _, body in far.requests} == {
                (str(effect.idempotency_key), effect.payload)
            }


@pytest.mark.parametrize(
    ("result", "state"),
    [
        (Success(b"ok", api_ref="ch\0\ud800"), EffectState.CONFIRMED),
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
async def test_an_effects_outcome_is_stored_even_if_its_text_has_characters_that_the_database_rejects(
    app_db, result, state
):
    async def send(_call):
        if isinstance(result, ValueError):
            raise result
        return result

    async with workers.acme(app_db, send=send) as acme:
        effect_id = acme.ask("k1")
        await acme.executor.run_once()
        assert acme.see(effect_id).state is state
        assert [row.ended_at is None for row in acme.attempts(effect_id)] == [False]


@pytest.mark.parametrize(
    ("fault", "state", "outcome"),
    [
        ("drop", EffectState.UNKNOWN, "ambiguous"),
        ("lose", EffectState.UNKNOWN, "ambiguous"),
        ("half", EffectState.UNKNOWN, "ambiguous"),
        ("status:429", EffectState.RETRY, "not_executed"),
        ("status:503", EffectState.UNKNOWN, "ambiguous"),
        ("status:500", EffectState.UNKNOWN, "ambiguous"),
        ("status:302", EffectState.UNKNOWN, "ambiguous"),
        ("status:409", EffectState.UNKNOWN, "in_flight"),
        ("status:422", EffectState.UNKNOWN, "key_conflict"),
        ("status:402", EffectState.REJECTED, "rejected"),
        ("status:202", EffectState.ACCEPTED, "accepted"),
    ],
)
async def test_the_http_response_determines_the_effects_state(app_db, fault, state, outcome):
    with fake_apis(faults=deque([fault])) as far:
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            assert acme.see(effect_id).state is state
            assert workers.outcomes(acme.attempts(effect_id)) == [outcome]
            assert len(far.requests) == 1, "nothing is sent again down below"


async def test_a_refused_connection_is_not_an_unknown_outcome(app_db):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))  # bound, and not listening
        far = SimpleNamespace(url=f"http://127.0.0.1:{taken.getsockname()[1]}")
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            effect = acme.see(effect_id)
            assert (effect.state, effect.first_unknown_attempt) == (EffectState.RETRY, None)
            assert workers.outcomes(acme.attempts(effect_id)) == ["not_sent"]


class UnexpectedError(Exception):
    pass


async def _raise(_call):
    raise UnexpectedError


async def _cancel_inside(_call):
    task = asyncio.ensure_future(asyncio.Event().wait())
    task.cancel()
    await task


async def _timeout(_call):
    raise TimeoutError


@pytest.mark.parametrize("send", [_raise, _cancel_inside, _timeout])
async def test_any_exception_in_an_effect_function_gives_an_unknown_outcome(app_db, send):
    async with workers.acme(app_db, send=send) as acme:
        effect_id = acme.ask("k1")
        await acme.executor.run_once()
        effect = acme.see(effect_id)
        assert (effect.state, effect.reason, effect.first_unknown_attempt) == (
            EffectState.UNKNOWN,
            "no_response",
            1,
        )
        assert workers.outcomes(acme.attempts(effect_id)) == ["ambiguous"]


async def test_a_hanging_effect_function_times_out_with_an_unknown_outcome(app_db):
    async with workers.acme(
        app_db, contract=replace(worker_lives.REPLAYS, timeout_s=1.0), send=workers.forever
    ) as acme:
        effect_id = acme.ask("k1")
        await acme.executor.run_once()
        (attempt,) = acme.attempts(effect_id)
        assert attempt.outcome == "ambiguous"
        assert acme.see(effect_id).state is EffectState.UNKNOWN


async def test_a_worker_that_resumes_after_the_deadline_does_not_send(app_db):
    """crash-16, crash-21: it was paused between the begin and the first byte."""
    clock = workers.Turned()
    sent = []

    async def send(call):
        sent.append(call)
        return call.response("200")

    def pause(name, fields):
        if fields.get("point") == "crash-15":
            clock.advance(worker_lives.REPLAYS.timeout_s + 1)

    async with workers.acme(app_db, clock=clock, send=send, on_event=pause) as acme:
        effect_id = acme.ask("k1")
        await acme.executor.run_once()
        assert sent == []
        assert workers.outcomes(acme.attempts(effect_id)) == ["not_sent"]


async def test_only_one_of_two_workers_sends_an_effect(app_db):
    with fake_apis() as far:
        worker_settings = replace(workers.QUICK, lease_s=-1000.0)  # every lease has run out already
        async with workers.acme(app_db, far, worker_settings=worker_settings) as acme:
            effect_id = acme.ask("k1")
            one, two = acme.executor, acme.executor
            held = [*await one.take(5), *await two.take(5)]
            assert [piece.effect.effect_id for piece in held] == [effect_id, effect_id]
            await asyncio.gather(one.work(held[0]), two.work(held[1]))
            assert len(far.requests) == 1
            assert acme.see(effect_id).state is EffectState.CONFIRMED


async def test_shutdown_lets_running_sends_finish_and_leaves_other_effects_pending(app_db):
    with fake_apis(fault="wait") as far:
        contract = replace(worker_lives.REPLAYS, concurrency=20)
        async with workers.acme(app_db, far, contract=contract) as acme:
            ids = [acme.ask(f"k{n}") for n in range(20)]
            late = acme.ask("stays")  # no slot is left for it
            life = WorkerRun(grace_s=0.2, poll_s=0.02)
            running = asyncio.ensure_future(workers.dispatch([acme.executor], life))
            await _until(lambda: len(far.requests) == 20)
            life.stop()
            await running
            states = {acme.see(effect_id).state for effect_id in ids}
            assert states == {EffectState.SENDING}, "none is rewritten to be sent again"
            assert acme.see(late).state is EffectState.PENDING
            far.gate.set()
            far.fault = None
            await _until(lambda: far.effects == 20)
            for effect_id in ids:
                acme.outdate(effect_id)
            assert await acme.rescuer.run_once() == 20
            assert {acme.see(effect_id).state for effect_id in ids} == {EffectState.UNKNOWN}
            for effect_id in [*ids, late]:
                assert (await acme.settle(effect_id)).state is EffectState.CONFIRMED
            assert far.effects == 21
            assert set(far.executions.values()) == {1}


async def test_a_received_outcome_is_stored_although_the_worker_is_cancelled(app_db):
    async def send(call):
        return call.response("200", result=b"ok")

    def cancel(_name, fields):
        if fields.get("point") == "crash-18":  # the sender has returned, nothing is written yet
            asyncio.current_task().cancel()

    async with workers.acme(app_db, send=send, on_event=cancel) as acme:
        effect_id = acme.ask("k1")
        with pytest.raises(asyncio.CancelledError):
            await acme.executor.run_once()
        assert acme.see(effect_id).state is EffectState.CONFIRMED


async def test_an_attempt_cancelled_during_its_send_stays_unfinished_and_its_effect_stays_in_state_sending(
    app_db,
):
    sending = asyncio.Event()

    async def send(_call):
        sending.set()
        await asyncio.Event().wait()

    async with workers.acme(app_db, send=send) as acme:
        effect_id = acme.ask("k1")
        running = asyncio.ensure_future(acme.executor.run_once())
        await sending.wait()
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        assert acme.see(effect_id).state is EffectState.SENDING
        (attempt,) = acme.attempts(effect_id)
        assert attempt.ended_at is None


@pytest.mark.parametrize("is_kept", [True, False])
async def test_an_outcome_whose_commit_is_unknown_is_read_back_and_stored_once(
    app_db, monkeypatch, is_kept
):
    from landed._internal.errors import StorageError
    from landed.effects import sending as attempt_module

    monkeypatch.setattr(attempt_module, "_END_PAUSE_S", 0.0)
    real = Database.transact
    failures = [True]

    async def transact(worker_context, work, **options):
        if not options.get("by_key"):
            return await real(worker_context, work, **options)
        is_end = "_write_alone" in work.__qualname__
        if is_end and failures:
            failures.clear()
            if is_kept:
                await real(worker_context, work)
            raise StorageError("the connection broke", is_outcome_known=False)
        return await real(worker_context, work)

    with fake_apis() as far:
        async with workers.acme(app_db, far) as acme:
            monkeypatch.setattr(Database, "transact", transact)
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            assert failures == []
            assert acme.see(effect_id).state is EffectState.CONFIRMED
            (attempt,) = acme.attempts(effect_id)
            assert (attempt.outcome, attempt.late_outcome) == ("success", None)
            assert far.effects == 1


async def test_an_attempt_sends_nothing_if_the_commit_that_starts_it_has_an_unknown_result(
    app_db, monkeypatch
):
    from landed._internal.errors import StorageError

    real = Database.transact

    async def transact(worker_context, work, **options):
        if not options.get("by_key"):
            return await real(worker_context, work, **options)
        made = await real(worker_context, work)
        if "Executor.load" in work.__qualname__:
            raise StorageError("the connection broke", is_outcome_known=False)
        return made

    with fake_apis() as far:
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            monkeypatch.setattr(Database, "transact", transact)
            with pytest.raises(StorageError):
                await acme.executor.run_once()
            monkeypatch.undo()
            assert acme.hosts.room(100) == 8, "no place is kept for it"
            await until(lambda: acme.see(effect_id).state is not EffectState.SENDING)
            assert acme.see(effect_id).state is EffectState.RETRY, "it is known to be unsent"
            assert far.requests == []
            assert (await acme.settle(effect_id)).state is EffectState.CONFIRMED
            assert far.effects == 1


async def test_no_database_connection_is_held_while_an_effect_waits_for_its_response(app_db):
    with fake_apis(fault="wait") as far:
        async with workers.acme(app_db, far) as acme:
            single = app_db.open(pool_size=1)
            single.pool._max_overflow = 0
            single.pool._timeout = 5
            worker_context = replace(
                acme.worker_context, database=Database(single, acme.worker_context.database.context)
            )
            executor = Executor(worker_context, worker_lives.API, acme.hosts)
            effect_id = acme.ask("k1")
            running = asyncio.ensure_future(executor.run_once())
            await _until(lambda: len(far.requests) == 1)
            assert single.pool.checkedout() == 0
            await worker_context.database.transact(lambda db: db.now_us())
            far.gate.set()
            await running
            assert acme.see(effect_id).state is EffectState.CONFIRMED


@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)
@pytest.mark.parametrize("off_s", [600.0, -600.0])
async def test_a_workers_clock_affects_neither_leases_nor_due_times(app_db, off_s):
    """On PostgreSQL; on SQLite every worker is on one machine and shares its clock."""

    wrong = workers.Turned(int(SystemClock().wall_ms() + off_s * 1000))
    async with workers.acme(app_db, clock=wrong) as acme:
        acme.ask("k1")
        queue = effect_queue(worker_lives.API)

        def claim(db):
            return worker_lives.claim(db, queue=queue, owner="w", limit=5, lease_us=60_000_000)

        app_context = acme.worker_context.database.context
        assert len(app_db.transact(lambda conn: claim(app_context.on(conn)))) == 1
        assert app_db.transact(lambda conn: claim(app_context.on(conn))) == []
        assert app_db.transact(lambda conn: claim(app_db.on(conn))) == []


@pytest.mark.parametrize("due", [1000, pytest.param(10_000, marks=pytest.mark.long)])
async def test_a_hanging_api_does_not_block_other_queues(app_db, due):
    contract = replace(worker_lives.REPLAYS, concurrency=4)
    async with workers.acme(app_db, contract=contract, send=workers.forever) as acme:
        acme.enqueue_many(f"k{n}" for n in range(due))
        registry = acme.worker_context.registry
        quick = Api("quick")
        quick.contract = contract

        async def succeed(call):
            return call.response("200")

        other = Landed("other", sessionmaker(app_db.engine))
        workers.add_effect(other, quick, "collect", succeed).declare(registry)
        life = WorkerRun(grace_s=0.0, poll_s=0.05)
        queues = [
            a
            for a in create_loops(acme.worker_context, queues=["effect"])
            if isinstance(a, Executor)
        ]
        running = [asyncio.ensure_future(workers.dispatch(queues, life))]
        await _until(lambda: _sending(app_db) == 4)
        intent = structs.replace(worker_lives.intent("q", contract=contract), api="quick")
        effect_id = app_db.transact(
            lambda conn: (
                effects.request(acme.worker_context.database.context.on(conn), intent).effect_id
            )
        )
        await _until(lambda: acme.see(effect_id).state is EffectState.CONFIRMED)
        assert _sending(app_db) == 4, "the one that hangs has its own slots, and no more"
        life.stop()
        await asyncio.gather(*running)


def _sending(db) -> int:
    with db.engine.connect() as conn:
        query = select(func.count()).where(effect_rows.c.state == "sending")
        return conn.execute(query).scalar_one()


async def test_effects_for_an_unavailable_api_are_paused_and_all_sent_once_the_api_recovers(app_db):
    clock = workers.Turned()
    is_down = True
    sent: list[str] = []

    async def send(call):
        sent.append(call.effect_key)
        return NotSent("refused") if is_down else call.response("200")

    worker_settings = WorkerSettings(
        retry_us=0, retry_max_us=0, breaker_after=5, breaker_s=8.0, breaker_max_s=60.0
    )
    async with workers.acme(
        app_db, clock=clock, send=send, worker_settings=worker_settings
    ) as acme:
        ids = [acme.ask(f"k{n}") for n in range(20)]
        for _ in range(600):  # ten minutes, a second at a time
            await acme.executor.run_once()
            clock.advance(1)
        assert 5 <= len(sent) <= 60, "a probe now and then, no storm"
        states = {acme.see(effect_id).state for effect_id in ids}
        assert states <= {EffectState.PENDING, EffectState.RETRY}
        assert any(name == "api.paused" for name, _ in acme.facts)
        is_down = False
        sent.clear()
        clock.advance(61)
        for _ in range(30):
            await acme.executor.run_once()
        assert {acme.see(effect_id).state for effect_id in ids} == {EffectState.CONFIRMED}
        assert sorted(sent) == sorted(f"k{n}" for n in range(20))


async def test_crash_recovery_skips_attempts_that_are_within_their_deadline_or_already_ended(
    app_db,
):
    async with workers.acme(app_db, send=workers.forever) as acme:
        effect_id = acme.ask("k1")
        begun = app_db.transact(
            lambda conn: worker_lives.begun(
                acme.worker_context.database.context.on(conn), effect_id, acme.contract
            )
        )
        assert await acme.rescuer.run_once() == 0
        assert acme.see(effect_id).state is EffectState.SENDING
        acme.outdate(effect_id)
        stale = acme.see(effect_id)
        app_db.transact(
            lambda conn: worker_lives.end_attempt(
                acme.worker_context.database.context.on(conn),
                begun.effect,
                acme.contract,
                NotSent("refused"),
                delays=worker_lives.DELAYS,
            )
        )
        before = acme.see(effect_id)
        rescued = app_db.transact(
            lambda conn: ending.abandon(
                acme.worker_context.database.context.on(conn),
                stale,
                acme.contract,
                delays=worker_lives.DELAYS,
            )
        )
        assert not rescued
        assert acme.see(effect_id) == before
        assert await acme.rescuer.run_once() == 0


async def test_crash_recovery_rechecks_that_an_attempt_is_overdue_before_abandoning_it(
    app_db, monkeypatch
):
    """What it found overdue was resent meanwhile: the newer attempt is in time."""
    async with workers.acme(app_db, send=workers.forever) as acme:
        effect_id = acme.ask("k1")
        app_db.transact(
            lambda conn: worker_lives.begun(
                acme.worker_context.database.context.on(conn), effect_id, acme.contract
            )
        )
        monkeypatch.setattr(ending, "overdue", lambda *_args, **_more: [effect_id])
        assert await acme.rescuer.run_once() == 0
        assert acme.see(effect_id).state is EffectState.SENDING


def test_the_worker_context_is_a_frozen_dataclass():
    assert WorkerContext.__dataclass_params__.frozen


async def _until(condition, within_s: float = 60.0) -> None:
    """Poll until a condition holds, with a timeout."""
    async with asyncio.timeout(within_s):
        while not condition():
            await asyncio.sleep(0.01)
