"""Functions that do not end stall only their own work. All waits are in virtual time."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from contextvars import ContextVar

import pytest
from sqlalchemy import func, select

from landed import Tenants
from landed.db.schema.tables import tasks
from tests.support.virtual_time import Fleet

pytestmark = pytest.mark.slow_after_first

HELD_BACK = "held back by calls that do not end"
FOREVER_S = 3000
LARGE_POOL = 100
"""Half of it is more than any other limit, unlike half of the default pool on SQLite."""
TENANT = ContextVar("tenant", default="healthy")


@contextmanager
def activate(name: str):
    token = TENANT.set(name)
    yield
    TENANT.reset(token)


TENANTS = Tenants(current=TENANT.get, activate=activate)


async def read_summaries(fleet: Fleet) -> list[str]:
    """Return the summary of each open incident, without its "is" or "are"."""
    return [incident["summary"].partition(" ")[2] for incident in await fleet.incidents()]


def count_starts(fleet: Fleet) -> int:
    return sum(steps.count("start") for steps in fleet.steps.values())


def test_a_task_that_hangs_once_succeeds_in_the_same_worker(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("limited", 1, seconds=FOREVER_S)
        fleet.recovered.add(1)
        await asyncio.sleep(8)
        assert (await fleet.status("limited", 1)).state == "done"
        assert await fleet.incidents() == []

    simulate(scenario, timeout=2)


@pytest.mark.slow
@pytest.mark.parametrize("end", ["success", "failure"])
def test_a_task_with_two_overdue_threads_waits_until_one_ends(simulate, end):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("limited", 1, seconds=40)
        await asyncio.sleep(20)
        assert fleet.count_incidents() == 0
        await asyncio.sleep(12)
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

    simulate(scenario, timeout=2, backoff=1)


@pytest.mark.parametrize(("is_computing", "threads"), [(False, 3), (True, 2)])
def test_successes_of_its_function_earn_a_waiting_task_one_more_thread(
    simulate, is_computing, threads
):
    async def scenario(fleet: Fleet) -> None:
        fleet.computing.update([0] if is_computing else [])
        await fleet.start()
        await fleet.begin("limited", 0, seconds=FOREVER_S)
        for key in range(1, 4):
            await asyncio.sleep(12)
            await fleet.begin("limited", key, seconds=0)
        assert fleet.steps[0] == ["start"] * threads

    simulate(scenario, timeout=2, backoff=1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "is_computing", "pool_size", "threads"),
    [
        ("limited", False, LARGE_POOL, 32),
        ("limited", False, 21, 10),
        ("limited", True, LARGE_POOL, 8),
        ("def", False, 21, 32),
        ("def", True, 21, 8),
        ("def in a session", False, LARGE_POOL, 9),
        ("second session", False, LARGE_POOL, 9),
    ],
)
def test_a_function_stops_at_its_limit_of_threads_and_others_continue(
    simulate, kind, is_computing, pool_size, threads
):
    async def scenario(fleet: Fleet) -> None:
        keys = range(threads + 4)
        fleet.computing.update(keys if is_computing else [])
        for key in keys:
            fleet.enqueue(kind, key, seconds=2 * threads + 30)
        await fleet.start()
        await asyncio.sleep(2 * threads + 25)
        assert count_starts(fleet) == threads
        assert HELD_BACK in await read_summaries(fleet)
        fleet.enqueue("atomic", 100, seconds=0)
        await asyncio.sleep(2)
        assert (await fleet.status("atomic", 100)).state == "done"
        fleet.recovered.update(keys)
        await asyncio.sleep(2 * threads + 15)
        assert {(await fleet.status(kind, key)).state for key in keys} == {"done"}
        assert await fleet.incidents() == []

    simulate(
        scenario,
        timeout=1,
        pool_size=pool_size,
        engine_options={"pool_size": 18, "max_overflow": 0},
    )


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["limited", "retried effect"])
def test_work_resumes_in_the_same_worker_after_an_outage_whose_calls_never_end(simulate, kind):
    async def scenario(fleet: Fleet) -> None:
        keys = range(40)
        for key in keys:
            fleet.enqueue(kind, key, seconds=FOREVER_S)
        await fleet.start()
        await asyncio.sleep(20)
        assert 8 < count_starts(fleet) < 32
        fleet.recovered.update(keys)
        await asyncio.sleep(45)
        assert {fleet.steps[key][-1] for key in keys} == {"end"}
        assert await fleet.incidents() == []

    simulate(scenario, timeout=1, pool_size=LARGE_POOL)


@pytest.mark.slow
@pytest.mark.parametrize("simulate", ["postgres"], indirect=True)
@pytest.mark.parametrize(("hanging", "slots"), [(3, 4), (4, 1)])
@pytest.mark.parametrize(("kind", "attempts"), [("limited", 2), ("def effect", 1)])
def test_four_hanging_first_attempts_leave_one_slot_until_a_success(
    simulate, kind, attempts, hanging, slots
):
    async def scenario(fleet: Fleet) -> None:
        for key in range(hanging):
            fleet.enqueue(kind, key, seconds=FOREVER_S)
        await fleet.start()
        await asyncio.sleep(35)
        assert count_starts(fleet) == attempts * hanging
        healthy = range(10, 14)
        for key in healthy:
            fleet.enqueue(kind, key, seconds=3)
        await asyncio.sleep(2)
        assert sum(key in fleet.steps for key in healthy) == slots
        await asyncio.sleep(3.5)
        assert all(key in fleet.steps for key in healthy)

    simulate(scenario, timeout=4, backoff=1)


@pytest.mark.slow
@pytest.mark.parametrize("simulate", ["postgres"], indirect=True)
def test_calls_that_end_soon_after_their_timeout_delay_a_healthy_task_little(simulate):
    async def scenario(fleet: Fleet) -> None:
        for key in range(20):
            fleet.enqueue("limited", key, seconds=4)
        await fleet.start()
        fleet.enqueue("limited", 20, seconds=0)
        await asyncio.sleep(20)
        assert fleet.steps[20] == ["start", "end"]

    simulate(scenario, timeout=2)


@pytest.mark.slow
def test_a_hang_of_three_minutes_opens_no_incident_with_the_default_timeout(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("atomic", 1, seconds=180)
        await asyncio.sleep(170)
        assert count_starts(fleet) == 2
        fleet.recovered.add(1)
        await asyncio.sleep(20)
        assert (await fleet.status("atomic", 1)).state == "done"
        assert fleet.count_incidents() == 0

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("simulate", "kind", "backlog"),
    [
        ("postgres", "limited", 300),
        ("postgres", "def", 8),
        ("postgres", "retried effect", 8),
        ("sqlite", "limited", 8),
        ("sqlite", "def", 300),
        ("sqlite", "retried effect", 300),
    ],
    indirect=["simulate"],
)
def test_tenants_whose_calls_hang_stall_only_themselves(simulate, kind, backlog):
    """Their backlog is left alone, and a worker without overdue threads finishes it."""

    async def scenario(fleet: Fleet) -> None:
        for key in range(backlog):
            with activate(f"hanging-{key % 2}"):
                fleet.enqueue(kind, key, seconds=FOREVER_S)
        for number in range(130):  # more than one claim can check
            with activate(f"idle-{number}"), fleet.web.sessions.begin() as db:
                fleet.web.functions[kind].options(after=FOREVER_S).later(db, -1, 0)
        process = await fleet.start()
        await asyncio.sleep(45)
        assert await fleet.incidents()
        assert count_starts(fleet) <= 2 * 8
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
        await asyncio.sleep(100)  # a started task is taken over after a minute
        assert {fleet.steps[key][-1] for key in range(backlog)} == {"end"}
        assert await fleet.incidents() == []

    simulate(
        scenario,
        timeout=2,
        pool_size=LARGE_POOL,
        tenants=TENANTS,
    )


@pytest.mark.slow
def test_held_back_effects_open_an_incident_and_are_sent_after_a_restart(simulate, caplog):
    async def scenario(fleet: Fleet) -> None:
        fleet.computing.update(range(8))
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
        assert "has opened (task_held_back)" in caplog.text
        assert await fleet.incidents() == []

    simulate(scenario)


def test_a_tenant_that_holds_half_of_the_pool_stalls_only_itself(simulate):
    async def scenario(fleet: Fleet) -> None:
        with activate("hanging"):
            for key in range(7):
                fleet.enqueue("def in a session", key, seconds=FOREVER_S)
        await fleet.start()
        await asyncio.sleep(20)
        fleet.enqueue("def in a session", 8, seconds=0)
        await asyncio.sleep(3)
        assert fleet.steps.get(8) == ["start", "end"]

    simulate(scenario, timeout=2, tenants=TENANTS)


@pytest.mark.slow
def test_the_hanging_effects_of_one_tenant_do_not_open_the_circuit_breaker(simulate):
    async def scenario(fleet: Fleet) -> None:
        with activate("hanging"):
            for key in range(8):
                fleet.enqueue("retried effect", key, seconds=FOREVER_S)
        await fleet.start()
        await asyncio.sleep(3.5)
        fleet.enqueue("retried effect", 8, seconds=0)
        await asyncio.sleep(1.5)
        assert fleet.steps.get(8) == ["start", "end"]

    simulate(scenario, tenants=TENANTS)


@pytest.mark.slow
def test_work_that_another_worker_runs_opens_no_incident(simulate):
    async def scenario(fleet: Fleet) -> None:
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

    simulate(scenario, timeout=2, backoff=600, pool_size=16)


@pytest.mark.slow
@pytest.mark.parametrize("is_embedded", [False, True])
def test_liveness_fails_only_in_a_separate_worker_that_has_run_nothing(simulate, is_embedded):
    async def scenario(fleet: Fleet) -> None:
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

    simulate(scenario, timeout=2)


@pytest.mark.slow
@pytest.mark.parametrize(("lifetime_s", "state"), [(70, "parked"), (20, "pending")])
def test_retries_end_if_only_restarts_stop_the_threads_of_a_task(simulate, lifetime_s, state):
    async def scenario(fleet: Fleet) -> None:
        fleet.enqueue("limited", 1, seconds=FOREVER_S)
        for _ in range(5):
            assert (await fleet.status("limited", 1)).state == "pending"
            process = await fleet.start()
            await asyncio.sleep(lifetime_s)
            await process.stop()
            await process.exit()
        assert count_starts(fleet) == 10
        assert (await fleet.status("limited", 1)).state == state

    simulate(scenario, timeout=2, backoff=0)
