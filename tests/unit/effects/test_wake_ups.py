"""Finished work in one queue wakes the next queue without waiting for a timer."""

from __future__ import annotations

import asyncio

from landed._internal.instrumentation import ignore_event
from landed.worker.loops import QueueRunner, WorkerRun


class Passing(QueueRunner[int]):
    def __init__(self, name: str, source: list[int], hand_on) -> None:
        super().__init__(name, slots=8, note=ignore_event)
        self._source, self._hand_on = source, hand_on

    async def take(self, limit: int) -> list[int]:
        return [self._source.pop()] if self._source else []

    async def work(self, item: int) -> None:
        self._hand_on(item)


async def test_a_lone_event_waits_for_no_timer_between_its_handler_and_its_effect():
    loop, life, events, effects = asyncio.get_running_loop(), WorkerRun(), [], []
    sent = loop.create_future()
    async with asyncio.TaskGroup() as agents:
        agents.create_task(Passing("effects", effects, sent.set_result).run(life))
        agents.create_task(Passing("handling", events, effects.append).run(life))
        await asyncio.sleep(10)  # of simulated time: both rest
        received_at = loop.time()
        events.append(1)
        life.hurry()
        await sent
        life.stop()
    assert loop.time() == received_at
