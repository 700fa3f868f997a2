"""A process serializes its commands on an aggregate, so that they do not conflict."""

from __future__ import annotations

import asyncio

import pytest

from demo.banking.domain import account_key
from landed.log import RetryPolicy
from landed.log.commands.locks import AggregateLocks
from landed.log.commands.models import Unavailable
from landed.log.ids import EventId
from tests.log.commands.scenarios.fleet import X, Y, expect_done, key, open_fleet

SHORT_DEADLINE = RetryPolicy(deadline_s=2.0, attempt_timeout_s=1.0)
in_memory = pytest.mark.parametrize(("engine", "backend"), [("memory", "memory")], indirect=True)


@in_memory
async def test_concurrent_transfers_in_opposite_directions_do_not_deadlock() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        await a.deposit(Y, 100, key("K0"))
        there = [a.transfer(X, Y, 1, key(f"there {n}")) for n in range(20)]
        back = [a.transfer(Y, X, 1, key(f"back {n}")) for n in range(20)]
        for outcome in await asyncio.gather(*there, *back):
            expect_done(outcome)


@in_memory
async def test_a_cancelled_command_releases_its_aggregate_lock_to_the_next_command() -> None:
    async with open_fleet(1, policy=SHORT_DEADLINE) as fleet:
        (a,) = fleet.replicas
        pause = a.log.pause("before_send")
        running = a.start_deposit(X, 1, key("K1"))
        await pause.reached.wait()
        waiting = a.start_deposit(X, 1, key("K2"))
        last = a.start_deposit(X, 1, key("K3"))
        await asyncio.sleep(0.1)
        waiting.cancel()
        running.cancel()
        assert expect_done(await last).attempts == 1
        await asyncio.wait([waiting, running])


@in_memory
async def test_a_command_waiting_for_an_aggregate_lock_returns_unavailable_at_its_deadline():
    async with open_fleet(1, policy=SHORT_DEADLINE) as fleet:
        (a,) = fleet.replicas
        lock = await a.loop._locks.acquire([account_key(X)], timeout_s=1.0)
        assert lock is not None
        began_at = asyncio.get_running_loop().time()
        outcome = await a.deposit(X, 1, EventId(key("K1")))
        assert isinstance(outcome, Unavailable)
        assert asyncio.get_running_loop().time() - began_at == pytest.approx(
            SHORT_DEADLINE.deadline_s
        )
        assert a.log.writes == []
        a.loop._locks.release(lock)
        expect_done(await a.deposit(X, 1, key("K1")))


@pytest.mark.slow
async def test_an_aggregate_lock_is_released_if_its_waiter_is_cancelled_just_as_it_is_granted():
    locks, key_of_x = AggregateLocks(), account_key(X)
    held = await locks.acquire([key_of_x], timeout_s=1.0)
    waiting = asyncio.create_task(locks.acquire([key_of_x], timeout_s=1.0))
    await asyncio.sleep(0)
    assert held is not None
    locks.release(held)
    waiting.cancel()
    await asyncio.wait([waiting])
    assert locks.try_acquire([key_of_x])
