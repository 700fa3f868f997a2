"""Functions that do not end stall only their own work. All waits are in virtual time."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from contextvars import ContextVar

import pytest
from sqlalchemy import func, select

from landed import Tenants
from landed.db.tables import tasks
from tests.worker.virtual_time import Fleet

HELD_BACK = "held back by calls that do not end"
FOREVER_S = 3000


async def read_summaries(fleet: Fleet) -> list[str]:
    """Return the summary of each open incident, without its "is" or "are"."""
    return [incident["summary"].partition(" ")[2] for incident in await fleet.incidents()]


def count_starts(fleet: Fleet) -> int:
    return sum(steps.count("start") for steps in fleet.steps.values())


def test_a_task_that_hangs_once_succeeds_in_the_same_worker(simulate):
    async def story(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("limited", 1, seconds=FOREVER_S)
        fleet.recovered.add(1)
        await asyncio.sleep(8)
        assert (await fleet.status("limited", 1)).state == "done"
        assert await fleet.incidents() == []

    simulate(story, timeout=2)


@pytest.mark.parametrize("end", ["success", "failure"])
def test_a_task_with_two_overdue_threads_waits_until_one_ends(simulate, end):
    async def story(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("limited", 1, seconds=40)
        await asyncio.sleep(20)
        assert fleet.count_incidents() == 0
        await asyncio.sleep(12)
        await fleet.begin("limited", 2, seconds=0)
        assert fleet.steps[1] == ["start", "start"]
        assert (await fleet.status("limited", 1)).failures == 2
        assert await read_summaries(fleet) == [HELD_BACK]
        if end == "success":
            fleet.recovered.add(1)
        await asyncio.sleep(20)
        assert fleet.steps[1].count("start") > 2
        assert ((await fleet.status("limited", 1)).state == "done") == (end == "success")
        assert await read_summaries(fleet) == ([] if end == "success" else [HELD_BACK])
        assert fleet.count_incidents() == 1

    simulate(story, timeout=2, backoff=1)


@pytest.mark.parametrize("kind", ["limited", "def"])
def test_a_function_has_at_most_eight_overdue_threads_and_others_continue(simulate, kind):
    async def story(fleet: Fleet) -> None:
        for key in range(20):
            fleet.enqueue(kind, key, seconds=60)
        await fleet.start()
        await asyncio.sleep(52)
        assert count_starts(fleet) == 8
        assert HELD_BACK in await read_summaries(fleet)
        fleet.enqueue("atomic", 20, seconds=0)
        await asyncio.sleep(2)
        assert (await fleet.status("atomic", 20)).state == "done"
        fleet.recovered.update(range(20))
        await asyncio.sleep(30)
        assert {(await fleet.status(kind, key)).state for key in range(20)} == {"done"}
        assert await fleet.incidents() == []

    simulate(story, timeout=2)


@pytest.mark.slow
def test_a_hang_of_three_minutes_opens_no_incident_with_the_default_timeout(simulate):
    async def story(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("atomic", 1, seconds=180)
        await asyncio.sleep(170)
        assert count_starts(fleet) == 2
        fleet.recovered.add(1)
        await asyncio.sleep(20)
        assert (await fleet.status("atomic", 1)).state == "done"
        assert fleet.count_incidents() == 0

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("backlog", [4, 300])
@pytest.mark.parametrize("kind", ["limited", "def", "retried effect"])
def test_a_tenant_whose_calls_hang_stalls_only_itself(simulate, kind, backlog):
    """Its backlog is left alone, and a worker without overdue threads finishes it."""
    tenant = ContextVar("tenant", default="healthy")

    @contextmanager
    def activate(name: str):
        token = tenant.set(name)
        yield
        tenant.reset(token)

    async def story(fleet: Fleet) -> None:
        with activate("hanging"):
            for key in range(backlog):
                fleet.enqueue(kind, key, seconds=FOREVER_S)
        for number in range(130):  # more than one claim can check
            with activate(f"idle-{number}"), fleet.web.sessions.begin() as db:
                fleet.web.functions[kind].options(after=FOREVER_S).later(db, -1, 0)
        process = await fleet.start()
        await asyncio.sleep(45)
        assert await fleet.incidents()
        assert count_starts(fleet) <= 8
        healthy = range(backlog, backlog + 60)
        for key in healthy:
            fleet.enqueue(kind, key, seconds=0)
        await asyncio.sleep(5)
        assert [fleet.steps.get(key) for key in healthy] == [["start", "end"]] * 60
        with fleet.web.engine.connect() as conn:
            was_claimed = (tasks.c.claims > 0) | tasks.c.last_error.is_not(None)
            assert conn.scalar(select(func.count()).where(was_claimed)) < 150

        await process.exit()
        fleet.recovered.update(range(backlog))
        await fleet.start()
        await asyncio.sleep(40)
        assert {fleet.steps[key][-1] for key in range(backlog)} == {"end"}
        assert await fleet.incidents() == []

    simulate(story, timeout=2, tenants=Tenants(current=tenant.get, activate=activate))


@pytest.mark.slow
def test_held_back_effects_open_an_incident_and_are_sent_after_a_restart(simulate):
    async def story(fleet: Fleet) -> None:
        for key in range(8):
            fleet.enqueue("retried effect", key, seconds=FOREVER_S)
        process = await fleet.start()
        await asyncio.sleep(5)
        for key in range(8, 12):
            fleet.enqueue("retried effect", key, seconds=0)
        await asyncio.sleep(40)
        assert count_starts(fleet) == 8
        assert HELD_BACK in await read_summaries(fleet)
        await process.stop()
        await process.exit()
        fleet.recovered.update(range(8))
        await fleet.start()
        await asyncio.sleep(30)
        assert [fleet.steps[key][-1] for key in range(12)] == ["end"] * 12
        assert await fleet.incidents() == []

    simulate(story)


def test_work_that_another_worker_runs_opens_no_incident(simulate):
    async def story(fleet: Fleet) -> None:
        for key in range(8):
            fleet.enqueue("limited", key, seconds=FOREVER_S)
        await fleet.start()
        await asyncio.sleep(30)
        assert count_starts(fleet) == 8
        await fleet.start()
        for key in range(8, 20):
            await fleet.begin("limited", key, seconds=0)
            await asyncio.sleep(1.3)
        assert fleet.count_incidents() == 0

    simulate(story, timeout=2, backoff=600)


@pytest.mark.slow
@pytest.mark.parametrize("is_embedded", [False, True])
def test_liveness_fails_only_in_a_separate_worker_that_has_run_nothing(simulate, is_embedded):
    async def story(fleet: Fleet) -> None:
        process = await fleet.start(is_embedded=is_embedded)
        await fleet.begin("limited", 1, seconds=FOREVER_S)
        await asyncio.sleep(50)
        await fleet.begin("atomic", 2, seconds=0)
        await asyncio.sleep(70)
        assert await process.is_alive()
        await asyncio.sleep(10)
        assert await process.is_alive() == is_embedded
        with fleet.web.sessions.begin() as db:
            fleet.web.functions["limited"].cancel(db, 1)
        await asyncio.sleep(20)
        assert await process.is_alive()

    simulate(story, timeout=2)


@pytest.mark.slow
@pytest.mark.parametrize(("lifetime_s", "state"), [(70, "parked"), (20, "pending")])
def test_retries_end_if_only_restarts_stop_the_threads_of_a_task(simulate, lifetime_s, state):
    async def story(fleet: Fleet) -> None:
        fleet.enqueue("limited", 1, seconds=FOREVER_S)
        for _ in range(5):
            assert (await fleet.status("limited", 1)).state == "pending"
            process = await fleet.start()
            await asyncio.sleep(lifetime_s)
            await process.stop()
            await process.exit()
        assert count_starts(fleet) == 10
        assert (await fleet.status("limited", 1)).state == state

    simulate(story, timeout=2, backoff=0)
