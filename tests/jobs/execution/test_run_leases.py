"""Long functions with ``atomic=False``. All waits are in virtual time."""

from __future__ import annotations

import asyncio

import pytest

from tests.support.virtual_time import Fleet

pytestmark = pytest.mark.slow_after_first

EACH_KIND = pytest.mark.parametrize("kind", ["def", "async def"])


@pytest.mark.slow
@EACH_KIND
def test_a_long_task_runs_once_with_the_defaults(simulate, kind):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.start()
        await fleet.begin(kind, 1, seconds=70)
        await asyncio.sleep(65)
        assert (await fleet.status(kind, 1)).state == "running"
        await asyncio.sleep(10)
        assert fleet.steps == {1: ["start", "end"]}
        assert (await fleet.status(kind, 1)).state == "done"
        assert await fleet.incidents() == []

    simulate(scenario)


@pytest.mark.slow
@EACH_KIND
def test_the_task_of_a_killed_worker_starts_again_after_a_minute(simulate, kind):
    async def scenario(fleet: Fleet) -> None:
        first = await fleet.start()
        await fleet.begin(kind, 1, seconds=40)
        await fleet.start()
        await first.exit()
        await asyncio.sleep(55)
        assert fleet.steps == {1: ["start"]}
        await asyncio.sleep(10)
        assert fleet.steps == {1: ["start", "start"]}
        assert (await fleet.status(kind, 1)).failures == 1

    simulate(scenario)


@pytest.mark.slow
def test_watching_a_dead_workers_task_does_not_delay_a_shutdown(simulate):
    async def scenario(fleet: Fleet) -> None:
        first = await fleet.start()
        await fleet.begin("def", 1, seconds=40)
        second = await fleet.start()
        await first.exit()
        await asyncio.sleep(40)
        assert await second.stop() < 2

    simulate(scenario)


@pytest.mark.parametrize("kind", ["async def", "catching"])
def test_an_overdue_async_function_is_cancelled_and_retried(simulate, kind):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin(kind, 1, seconds=15)
        await asyncio.sleep(30)
        assert fleet.steps == {1: ["start", "start"]}
        (incident,) = await fleet.incidents()
        assert "exceeded its timeout of 10 s" in str(incident["error"])

    simulate(scenario, timeout=10, retries=1)


@pytest.mark.slow
@pytest.mark.parametrize("end", ["return", "exception", "kill"])
def test_an_overdue_thread_frees_its_slot_and_has_an_incident_until_it_ends(simulate, end):
    async def scenario(fleet: Fleet) -> None:
        first = await fleet.start(concurrency=1)
        await fleet.begin("def", 1, seconds=60)
        await fleet.begin("def", 2, seconds=0)
        await fleet.start()
        await asyncio.sleep(30)
        assert fleet.steps == {1: ["start"], 2: ["start", "end"]}
        (incident,) = await fleet.incidents()
        assert incident["summary"] == "is still running after its timeout"
        if end == "exception":
            fleet.failing.add(1)
        elif end == "kill":
            await first.exit()
        await asyncio.sleep(66 if end == "kill" else 16)
        later_steps = {"return": ["end"], "exception": ["fail", "start"], "kill": ["start"]}
        assert fleet.steps[1] == ["start", *later_steps[end]]
        assert await fleet.incidents() == []

    simulate(scenario, timeout=20)


@pytest.mark.slow
def test_an_overdue_thread_still_counts_against_the_concurrency_of_its_function(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.start()
        await fleet.begin("def", 1, seconds=40)
        fleet.enqueue("def", 2, seconds=0)
        await asyncio.sleep(38)
        assert fleet.steps == {1: ["start"]}
        await asyncio.sleep(6)
        assert fleet.steps == {1: ["start", "end"], 2: ["start", "end"]}

    simulate(scenario, timeout=10, concurrency=1)


def test_a_long_task_does_not_hold_up_other_functions(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("def", 1, seconds=600)
        fleet.enqueue("atomic", 2, seconds=0)
        await asyncio.sleep(7)
        assert (await fleet.status("atomic", 2)).state == "done"

    simulate(scenario)


@pytest.mark.parametrize("simulate", ["postgres"], indirect=True)
def test_atomic_functions_run_although_hanging_tasks_hold_every_shared_slot(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        for key in range(7):
            await fleet.begin("def", key, seconds=600)
        await fleet.begin("async def", 7, seconds=600)
        fleet.enqueue("atomic", 8, seconds=0)
        await asyncio.sleep(7)
        assert (await fleet.status("atomic", 8)).state == "done"

    simulate(scenario)


@pytest.mark.parametrize("simulate", ["sqlite"], indirect=True)
@EACH_KIND
def test_on_sqlite_long_tasks_take_turns(simulate, kind):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("def", 1, seconds=30)
        fleet.enqueue(kind, 2, seconds=0)
        await asyncio.sleep(28)
        assert fleet.steps == {1: ["start"]}
        await asyncio.sleep(6)
        assert fleet.steps == {1: ["start", "end"], 2: ["start", "end"]}

    simulate(scenario)


def test_a_task_that_was_claimed_behind_a_long_one_is_left_to_another_worker(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start(concurrency=1)
        await fleet.begin("def", 1, seconds=600)
        fleet.enqueue("def", 2, seconds=0)
        await asyncio.sleep(2)
        assert (await fleet.status("def", 2)).state == "pending"
        await fleet.start()
        await asyncio.sleep(12)
        assert fleet.steps == {1: ["start"], 2: ["start", "end"]}

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize("simulate", ["postgres"], indirect=True)
def test_a_task_that_was_claimed_behind_a_long_atomic_one_is_left_to_another_worker(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start(concurrency=1)
        await fleet.begin("atomic", 1, seconds=25)
        fleet.enqueue("atomic", 2, seconds=0)
        await asyncio.sleep(2)
        await fleet.start()
        await asyncio.sleep(12)
        assert fleet.steps == {1: ["start"], 2: ["start", "end"]}

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize("simulate", ["postgres"], indirect=True)
@pytest.mark.parametrize("seconds", [6, 8, 11, 14, 17])
def test_a_quick_job_gets_the_next_free_slot_although_its_line_was_released(simulate, seconds):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start(concurrency=1)
        for report in range(30):
            fleet.enqueue("atomic", report, seconds=seconds)
        for key in range(100, 106):
            await asyncio.sleep(key % 5 + 0.5)
            reports_started = len(fleet.steps)
            await fleet.begin("limited", key, seconds=0)
            assert list(fleet.steps).index(key) == reports_started

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize("fails", [False, True])
def test_after_a_takeover_a_late_return_counts_and_a_late_failure_starts_nothing(simulate, fails):
    async def scenario(fleet: Fleet) -> None:
        first = await fleet.start()
        await fleet.begin("def", 1, seconds=80)
        fleet.machine.pause(first.host.name)
        await fleet.start()
        await asyncio.sleep(75)
        fleet.failing = {1} if fails else set()
        fleet.machine.resume(first.host.name)
        await asyncio.sleep(10)
        assert fleet.steps == {1: ["start", "start", "fail" if fails else "end"]}
        assert (await fleet.status("def", 1)).state == ("running" if fails else "done")

    simulate(scenario)


@pytest.mark.slow
def test_an_effect_whose_thread_returns_after_its_timeout_is_confirmed(simulate):
    async def scenario(fleet: Fleet) -> None:
        await fleet.start()
        await fleet.begin("def effect", 1, seconds=40)
        await asyncio.sleep(35)
        assert (await fleet.status("def effect", 1)).state == "unknown"
        await asyncio.sleep(10)
        assert (await fleet.status("def effect", 1)).state == "confirmed"
        assert (fleet.steps, await fleet.incidents()) == ({1: ["start", "end"]}, [])

    simulate(scenario)
