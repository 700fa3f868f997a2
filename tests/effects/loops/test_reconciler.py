"""Only evidence resolves an unknown outcome, and resolving it never executes the effect twice."""

from __future__ import annotations

from collections import deque
from dataclasses import replace

import pytest

from landed.effects.rules.states import Absent, EffectState, Inconclusive, InProgress, Present
from landed.effects.rules.transitions import OrderPolicy
from landed.effects.store.records import effect_queue
from landed.queue.store import claims
from tests.support import manual_worker, work_records
from tests.support.fake_api import serve_fake_api
from tests.support.internals import tasks as task_rows

RESEND_ONLY = replace(work_records.REPLAYS, lookup=None)


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["drop", "lose"])
async def test_without_key_or_lookup_the_effect_stays_unknown_and_opens_an_incident(app_db, fault):
    with serve_fake_api(has_keys=False, faults=deque([fault])) as fake_api:
        async with manual_worker.acme(
            app_db, fake_api, contract=work_records.NO_GUARANTEES
        ) as acme:
            effect_id = acme.enqueue("k1")
            await acme.executor.run_once()
            for _ in range(25):
                await acme.reconciler.run_once()
                await acme.executor.run_once()
                await acme.recovery.run_once()
                app_db.call(claims.move, effect_id, queue="reconcile:acme", delay_us=0)
            assert acme.read_effect(effect_id).state is EffectState.UNKNOWN
            assert acme.open_incidents() == [("unknown_outcome", "warning")]
            assert len(fake_api.requests) == 1
            assert fake_api.effects == (1 if fault == "lose" else 0)


async def test_an_effect_is_not_resent_after_an_idempotency_key_conflict(app_db):
    with serve_fake_api(fault="status:422") as fake_api:
        async with manual_worker.acme(app_db, fake_api, contract=RESEND_ONLY) as acme:
            effect_id = acme.enqueue("k1")
            effect = await acme.settle(effect_id)
            assert (effect.state, effect.reason) == (EffectState.UNKNOWN, "key_conflict")
            assert acme.open_incidents() == [("key_conflict", "critical")]
            _due_now(app_db)
            await acme.housekeeper.run_once()
            await acme.reconciler.run_once()
            assert len(fake_api.requests) == 1


@pytest.mark.parametrize(
    ("found", "state"),
    [
        (Present(b"ok"), EffectState.CONFIRMED),
        (Present("text"), EffectState.UNKNOWN),
        (Inconclusive("\0\ud800"), EffectState.UNKNOWN),
        (ValueError("\0\ud800"), EffectState.UNKNOWN),
    ],
)
async def test_a_lookup_result_with_unstorable_characters_is_still_stored(app_db, found, state):
    async def look(_effect, _contract):
        if isinstance(found, ValueError):
            raise found
        return found

    with serve_fake_api(faults=deque(["lose"])) as fake_api:
        async with manual_worker.acme(app_db, fake_api, contract=work_records.LOOKUP_ONLY) as acme:
            acme.collect.runnable.run_lookup = look
            effect_id = acme.enqueue("k1")
            await acme.executor.run_once()
            await acme.reconciler.run_once()
            assert acme.read_effect(effect_id).state is state
            assert len(acme.lookups(effect_id)) == 1


async def test_an_effect_answered_with_202_accepted_opens_an_incident_if_no_result_comes_in_the_retry_window(
    app_db,
):
    with serve_fake_api(faults=deque(["status:202"])) as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            effect_id = acme.enqueue("k1")
            await acme.executor.run_once()
            await acme.housekeeper.run_once()
            assert acme.open_incidents() == []
            acme.shift(effect_id, key_known_since=int(acme.contract.retry_window * 1e6) + 1)
            await acme.housekeeper.run_once()
            assert acme.open_incidents() == [("unknown_outcome", "warning")]
            assert acme.read_effect(effect_id).state is EffectState.ACCEPTED


async def test_a_paused_api_gets_lookups_but_no_attempts(app_db):
    from landed.queue.store import pauses

    with serve_fake_api(faults=deque(["drop"])) as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            effect_id = acme.enqueue("k1")
            await acme.executor.run_once()
            queue = effect_queue(work_records.API)
            app_db.call(pauses.pause, queue, by="ann", why="incident")
            await acme.reconciler.run_once()
            assert len(fake_api.lookups) == 1
            assert len(fake_api.requests) == 1
            assert acme.read_effect(effect_id).state is EffectState.UNKNOWN


async def test_an_effect_that_a_lookup_finds_in_progress_is_looked_up_again(app_db):
    answers = [InProgress(), InProgress(), Present(b"ok")]

    async def look(_effect, _contract):
        return answers.pop(0)

    with serve_fake_api(faults=deque(["lose"])) as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            acme.collect.runnable.run_lookup = look
            assert (await acme.settle(acme.enqueue("k1"))).state is EffectState.CONFIRMED
            assert (answers, len(fake_api.requests)) == ([], 1)


async def test_a_worker_that_begins_to_stop_during_a_lookup_leaves_the_resend_to_another(app_db):
    async def look(_effect, _contract):
        stopping.set_stopping(is_stopping=True)
        return Absent("none")

    with serve_fake_api(faults=deque(["drop"])) as fake_api:
        async with manual_worker.acme(app_db, fake_api) as acme:
            acme.collect.runnable.run_lookup, stopping = look, acme.reconciler
            effect_id = acme.enqueue("k1")
            await acme.executor.run_once()
            await stopping.run_once()
            assert (len(acme.lookups(effect_id)), len(fake_api.requests)) == (1, 1)
            assert (await acme.settle(effect_id)).state is EffectState.CONFIRMED


# --- Order ------------------------------------------------------------------------------------


@pytest.mark.parametrize(("fault", "state"), [("drop", "fenced"), ("lose", "confirmed")])
async def test_a_lookup_resolves_an_older_effect_once_a_newer_version_passed_the_fence(
    app_db, fault, state
):
    with serve_fake_api(has_fence=True, faults=deque([fault])) as fake_api:
        async with manual_worker.acme(
            app_db, fake_api, contract=work_records.FENCED, policy=OrderPolicy.LATEST_WINS
        ) as acme:
            older = acme.enqueue("old", version=1)
            await acme.executor.run_once()
            newer = acme.enqueue("new", version=2)
            await acme.executor.run_once()
            assert acme.read_effect(newer).state is EffectState.CONFIRMED
            _due_now(app_db)
            await acme.reconciler.run_once()
            effect = acme.read_effect(older)
            assert (effect.state.value, effect.certainty) == (state, "proven")
            assert fake_api.values["i1"]["key"] == "new"
            assert sum(key == str(effect.idempotency_key) for key, _, _ in fake_api.requests) == 1


# --- Deadlines --------------------------------------------------------------------------------


def _due_now(db) -> None:
    """Make all waiting work due."""
    db.transact(
        lambda conn: conn.execute(
            task_rows.update()
            .where(task_rows.c.ready_at.is_not(None))
            .values(ready_at=task_rows.c.ready_at - 10_000_000_000)
        )
    )
