"""A synchronous sink that outlasts its timeout. All waits are in virtual time."""

from __future__ import annotations

import asyncio
import time

import pytest

from landed.outbox import Delivered, OutgoingMessage
from tests.support.virtual_time import Fleet, Process

pytestmark = pytest.mark.slow_after_first


@pytest.mark.slow
@pytest.mark.parametrize(("call_s", "is_stuck"), [(70, False), (90, True)])
def test_a_sink_is_stuck_only_if_one_call_is_a_minute_overdue(simulate, call_s, is_stuck):
    class SlowSink:
        def send(self, message: OutgoingMessage) -> Delivered:
            time.sleep(call_s)
            return Delivered()

    async def scenario(fleet: Fleet) -> None:
        process = Process(fleet)
        fleet.processes.append(process)
        bus = process.landed.outbox("bus", SlowSink(), timeout=20, retries=2)
        events = set()
        process.landed.runtime.on_event = lambda name, _: events.add(name)
        await process.call(process.start_worker(is_embedded=False))
        with process.sessions.begin() as db:
            bus.publish(db, "placed", {})
        await asyncio.sleep(110)
        assert ("worker.stuck" in events) == is_stuck
        assert await fleet.incidents() == []  # the wait for the thread has used no retry

    simulate(scenario)
