"""Outcomes that are waiting to be stored."""

from __future__ import annotations

import asyncio
import math
import random
from functools import partial
from typing import Any

import pytest

from landed.effects.loops.completer import AttemptCompleter

pytestmark = pytest.mark.simulated_loop


async def test_tasks_waiting_to_store_an_effects_outcome_end_when_all_asyncio_tasks_are_cancelled():
    """Otherwise the process hangs at its exit."""
    began = asyncio.Event()

    async def write(*_: Any) -> Any:
        began.set()
        await asyncio.Event().wait()

    completer = AttemptCompleter(write, write)
    responded: Any = object()
    waiting = [asyncio.create_task(completer.store(responded, is_resend=False)) for _ in "ab"]
    await began.wait()
    waiting.append(asyncio.create_task(completer.store(responded, is_resend=False)))
    await asyncio.sleep(0)
    for task in asyncio.all_tasks() - {asyncio.current_task()}:
        task.cancel()
    async with asyncio.timeout(60):
        await asyncio.gather(*waiting, return_exceptions=True)
    assert all(task.cancelled() for task in waiting)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", range(40))
async def test_a_group_commit_of_outcomes_waits_for_running_api_calls_at_most_three_write_durations(
    seed,
):
    rng, now = random.Random(seed), asyncio.get_running_loop().time
    origin_s, write_s = now(), rng.choice([0.002, 0.01, 0.5])
    starts = [rng.uniform(0, 40 * write_s) for _ in range(rng.randint(1, 30))]
    calls = [(start, start + write_s * rng.expovariate(1 / 4)) for start in starts]
    stop_s = rng.choice([math.inf, rng.uniform(0, 40 * write_s)])
    written: list[tuple[float, set[int]]] = []

    async def write(group: Any) -> Any:
        written.append((now() - origin_s, {one.finished for one in group}))
        await asyncio.sleep(write_s)
        return [None] * len(group)

    completer = AttemptCompleter(write, lambda one, _: write([one]))

    async def call(number: Any) -> None:
        start, end = calls[number]
        await asyncio.sleep(start)
        with completer.window.calling():
            await asyncio.sleep(end - start)
        await completer.store(number, is_resend=False)
        assert any(number in group and at + write_s / 2 < now() - origin_s for at, group in written)

    stop = partial(completer.window.set_stopping, is_stopping=True)
    stopping = asyncio.get_running_loop().call_later(min(stop_s, 1e6), stop)
    await asyncio.gather(*map(call, range(len(calls))))
    stopping.cancel()

    ends = {number: end for number, (_, end) in enumerate(calls)}
    free_s = longest_wait_s = 0.0  # no write has been measured yet
    for at, group in written:
        ready_s = max(free_s, min(ends.values()))
        moments = [ready_s, *(end for end in ends.values() if end > ready_s)]
        idle_s = min(t for t in moments if not any(start < t < end for start, end in calls))
        due_s = min(idle_s, ready_s + longest_wait_s, max(ready_s, stop_s))
        assert at == pytest.approx(due_s, abs=1e-6)
        assert group == {number for number, end in ends.items() if end <= due_s}
        ends = {number: end for number, end in ends.items() if number not in group}
        free_s, longest_wait_s = due_s + write_s, min(3 * write_s, 0.1)
    assert not ends
