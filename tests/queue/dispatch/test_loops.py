"""The loops of a worker, on simulated time and without a database."""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Any

import pytest

from landed.base.errors import StorageError
from landed.base.instrumentation import ignore_event
from landed.queue.dispatch import loops
from landed.queue.dispatch.loops import Grace, WorkerRun, run_loop

pytestmark = pytest.mark.simulated_loop


class Scripted:
    """A loop that returns the given counts, and then 0. ``None`` is a failure."""

    name = "scripted"

    def __init__(self, *counts: int | None) -> None:
        self.counts = deque(counts)
        self.rounds = 0

    async def run_once(self) -> int:
        self.rounds += 1
        count = self.counts.popleft() if self.counts else 0
        if count is None:
            raise StorageError("the database is down")
        return count


async def run_for(seconds: float, loop: Any, run: WorkerRun, **options: Any) -> None:
    asyncio.get_running_loop().call_later(seconds, run.stop)
    await run_loop(loop, run, **{"on_event": ignore_event, **options})


async def test_a_worker_loop_reports_a_storage_failure_and_continues():
    events: list[str] = []
    loop = Scripted(None, None, 1)
    await run_for(10, loop, WorkerRun(), on_event=lambda name, _: events.append(name))
    assert events == ["worker.storage_failed"] * 2
    assert 10 < loop.rounds < 25, "an idle loop backs off to the poll interval"


@pytest.mark.parametrize(("ignores_wakeups", "rounds"), [(False, 2), (True, 1)])
async def test_a_wakeup_during_a_loop_iteration_is_not_lost(monkeypatch, ignores_wakeups, rounds):
    monkeypatch.setattr(loops, "BACKOFF_MIN_S", 3600.0)
    run = WorkerRun(poll_s=3600.0)

    class Woken(Scripted):
        async def run_once(self) -> int:
            if not self.rounds:
                run.wake()
            return await super().run_once()

    loop = Woken()
    loop.ignores_wakeups = ignores_wakeups
    await run_for(10, loop, run)
    assert loop.rounds == rounds


async def test_a_stopping_worker_cancels_a_loop_iteration_that_outlasts_the_grace_period():
    class Hanging(Scripted):
        async def run_once(self) -> int:
            await asyncio.Event().wait()
            return 1

    started_s = asyncio.get_running_loop().time()
    await run_for(1, Hanging(), WorkerRun(grace=Grace(5)))
    assert asyncio.get_running_loop().time() - started_s == pytest.approx(6)


async def test_a_cancelled_worker_waits_until_its_loop_iteration_has_cleaned_up():
    cleaned = asyncio.Event()

    class Hanging(Scripted):
        async def run_once(self) -> int:
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.sleep(1)
                cleaned.set()
            return 1

    with pytest.raises(TimeoutError):
        await asyncio.wait_for(run_for(60, Hanging(), WorkerRun()), 5)
    assert cleaned.is_set()


@pytest.mark.parametrize(
    ("task_s", "claim_s", "is_short"),
    [(0.01, 0.001, True), (0.04, 0.001, False), (0.04, 0.01, True), (0.3, 5, False)],
)
async def test_slow_claims_let_longer_tasks_count_as_short_up_to_a_limit(task_s, claim_s, is_short):
    run = WorkerRun()
    for _ in range(30):
        run.record_claim(claim_s)
        run.record_task(task_s)
    assert run.has_short_tasks == is_short
