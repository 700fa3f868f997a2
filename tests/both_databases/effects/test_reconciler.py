"""Only evidence resolves an unknown outcome, and resolving it never executes the effect twice."""

from __future__ import annotations

from collections import deque
from dataclasses import replace

import pytest

from landed.effects import Lookup
from landed.effects.models import EffectState, Finality, Inconclusive, Present
from landed.effects.records import effect_queue
from landed.effects.transitions import OrderPolicy
from landed.ops import effect_actions
from landed.ops.audit import Action
from landed.worker import queue as schedule
from tests.both_databases import worker_lives, workers
from tests.both_databases.fake_api import fake_apis
from tests.both_databases.internals import tasks as task_rows

RESEND_ONLY = replace(worker_lives.REPLAYS, lookup=None)


def finality(absence: Finality, **more):
    return replace(worker_lives.LOOKUP_ONLY, lookup=Lookup(lag_s=0.0, absence=absence, **more))


@pytest.mark.parametrize("fault", ["drop", "lose"])
async def test_without_key_or_lookup_the_effect_stays_unknown_and_opens_an_incident(app_db, fault):
    with fake_apis(has_keys=False, faults=deque([fault])) as far:
        async with workers.acme(app_db, far, contract=worker_lives.NOTHING) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            for _ in range(25):
                await acme.reconciler.run_once()
                await acme.executor.run_once()
                await acme.rescuer.run_once()
                app_db.call(schedule.move, effect_id, queue="reconcile:acme", delay_us=0)
            assert acme.see(effect_id).state is EffectState.UNKNOWN
            assert acme.reviews() == [("unknown_outcome", "warning")]
            assert len(far.requests) == 1
            assert far.effects == (1 if fault == "lose" else 0)


async def test_an_effect_is_not_resent_after_an_idempotency_key_conflict(app_db):
    with fake_apis(fault="status:422") as far:
        async with workers.acme(app_db, far, contract=RESEND_ONLY) as acme:
            effect_id = acme.ask("k1")
            effect = await acme.settle(effect_id)
            assert (effect.state, effect.reason) == (EffectState.UNKNOWN, "key_conflict")
            assert acme.reviews() == [("key_conflict", "critical")]
            _due_now(app_db)
            await acme.housekeeper.run_once()
            await acme.reconciler.run_once()
            assert len(far.requests) == 1


async def test_housekeeping_marks_an_unknown_effect_whose_idempotency_key_has_expired(app_db):
    with fake_apis(faults=deque(["lose"])) as far:
        async with workers.acme(app_db, far, contract=RESEND_ONLY) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            await acme.housekeeper.run_once()
            assert acme.see(effect_id).reason == "no_response"
            acme.shift(effect_id, key_known_since=2 * 86_400_000_000)
            await acme.housekeeper.run_once()
            effect = acme.see(effect_id)
            assert (effect.state, effect.reason) == (EffectState.UNKNOWN, "key_expired")


@pytest.mark.parametrize(
    ("found", "state"),
    [
        (Present(b"ok", api_ref="ch\0\ud800"), EffectState.CONFIRMED),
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

    with fake_apis(faults=deque(["lose"])) as far:
        async with workers.acme(app_db, far, contract=worker_lives.LOOKUP_ONLY) as acme:
            acme.collect.run_lookup = look
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            await acme.reconciler.run_once()
            assert acme.see(effect_id).state is state
            assert len(acme.questions(effect_id)) == 1


async def test_an_effect_answered_with_202_accepted_is_confirmed_by_a_lookup(app_db):
    with fake_apis(faults=deque(["act-status:202"])) as far:
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            assert acme.see(effect_id).state is EffectState.ACCEPTED
            await acme.reconciler.run_once()
            assert acme.see(effect_id).state is EffectState.CONFIRMED
            assert len(far.requests) == far.effects == 1


async def test_an_effect_answered_with_202_accepted_opens_an_incident_if_no_result_comes_in_the_retry_window(
    app_db,
):
    with fake_apis(faults=deque(["status:202"])) as far:
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            await acme.housekeeper.run_once()
            assert acme.reviews() == []
            acme.shift(effect_id, key_known_since=int(acme.contract.retry_window_s * 1e6) + 1)
            await acme.housekeeper.run_once()
            assert acme.reviews() == [("unknown_outcome", "warning")]
            assert acme.see(effect_id).state is EffectState.ACCEPTED


@pytest.mark.parametrize(("fault", "state"), [("drop", "cancelled"), ("lose", "confirmed")])
async def test_cancelling_an_unknown_effect_uses_the_result_of_the_tombstone(app_db, fault, state):
    with fake_apis(faults=deque([fault])) as far:
        async with workers.acme(app_db, far, contract=worker_lives.TOMBSTONED) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            case = effect_actions.EffectToChange(effect_id, acme.contract, worker_lives.DELAYS)
            action = Action(
                action_id=acme.worker_context.database.context.new_id(),
                actor="ann",
                reason="the customer called",
            )
            app_db.call(effect_actions.cancel, action, case)
            await acme.reconciler.run_once()
            effect = acme.see(effect_id)
            assert effect.state.value == state
            assert [row.method for row in acme.questions(effect_id)] == ["tombstone"]
            assert len(far.requests) == 1
            status, _ = far.act(str(effect.idempotency_key), "", "", effect.payload)
            assert status == (410 if fault == "drop" else 200)


async def test_a_paused_api_gets_lookups_but_no_attempts(app_db):
    from landed.worker import pauses

    with fake_apis(faults=deque(["drop"])) as far:
        async with workers.acme(app_db, far) as acme:
            effect_id = acme.ask("k1")
            await acme.executor.run_once()
            queue = effect_queue(worker_lives.API)
            app_db.call(pauses.pause, queue, by="ann", why="incident")
            await acme.reconciler.run_once()
            assert len(far.lookups) == 1
            assert len(far.requests) == 1
            assert acme.see(effect_id).state is EffectState.UNKNOWN


async def test_after_a_not_found_trusted_only_by_elapsed_time_a_resends_success_is_proven_but_not_a_rejection(
    app_db,
):
    """Guards against a certainty that hides what the API only declared."""
    contract = finality("quiescence", quiescence_s=1.0)
    with fake_apis(has_keys=False, faults=deque(["drop", "drop"])) as far:
        async with workers.acme(app_db, far, contract=contract) as acme:
            ids = [acme.ask(key) for key in ("k1", "k2")]
            await acme.executor.run_once()
            for effect_id in ids:
                acme.shift(effect_id, send_deadline=120_000_000)
            far.faults.append("status:402")
            await acme.settle(ids[0])
            found = {(e.state.value, e.certainty) for e in map(acme.see, ids)}
            assert found == {("rejected", "contractual"), ("confirmed", "proven")}


# --- Order ------------------------------------------------------------------------------------


async def test_an_older_effect_version_is_sent_if_the_newer_one_is_known_to_be_unexecuted(app_db):
    contract = replace(worker_lives.TOMBSTONED, key=None, lookup=None)
    with fake_apis(faults=deque(["status:429"])) as far:
        async with workers.acme(app_db, far, contract=contract, policy=OrderPolicy.STRICT) as acme:
            newer = acme.ask("new", version=2)
            await acme.executor.run_once()
            assert acme.see(newer).state is EffectState.RETRY
            older = acme.ask("old", version=1)
            await acme.executor.run_once()
            assert acme.see(older).state is EffectState.CONFIRMED


@pytest.mark.parametrize(("fault", "state"), [("drop", "fenced"), ("lose", "confirmed")])
async def test_a_lookup_resolves_an_older_effect_once_a_newer_version_passed_the_fence(
    app_db, fault, state
):
    with fake_apis(has_fence=True, faults=deque([fault])) as far:
        async with workers.acme(
            app_db, far, contract=worker_lives.FENCED, policy=OrderPolicy.LATEST_WINS
        ) as acme:
            older = acme.ask("old", version=1)
            await acme.executor.run_once()
            newer = acme.ask("new", version=2)
            await acme.executor.run_once()
            assert acme.see(newer).state is EffectState.CONFIRMED
            _due_now(app_db)
            await acme.reconciler.run_once()
            effect = acme.see(older)
            assert (effect.state.value, effect.certainty) == (state, "proven")
            assert far.values["i1"]["key"] == "new"
            assert sum(key == str(effect.idempotency_key) for key, _, _ in far.requests) == 1


# --- Deadlines --------------------------------------------------------------------------------


def _due_now(db) -> None:
    """Let all waiting work be due, as time would."""
    db.transact(
        lambda conn: conn.execute(
            task_rows.update()
            .where(task_rows.c.ready_at.is_not(None))
            .values(ready_at=task_rows.c.ready_at - 10_000_000_000)
        )
    )
