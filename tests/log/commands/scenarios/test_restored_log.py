"""A replica keeps running while the log is restored, and no request of it fails meanwhile."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import count

import pytest

from demo.banking.domain import account_key
from landed.log import CommandRejected
from landed.log.commands.models import ResponseSource, StateAt, Unavailable
from landed.log.errors import ConnectFailedError
from landed.log.model import Read
from tests.log.commands.scenarios.faulty_log import Pause
from tests.log.commands.scenarios.fleet import Fleet, Replica, X, Y, expect_done, key, open_fleet

pytestmark = pytest.mark.parametrize(
    ("engine", "backend"), [("memory", "memory"), ("memory", "postgres")], indirect=True
)


@asynccontextmanager
async def two_logs(lost: int, restored: int) -> AsyncIterator[tuple[Replica, Fleet]]:
    """Yield a replica, and a restored log in which account X has another balance at the same version."""
    async with open_fleet(1, balance=lost) as before, open_fleet(1, balance=restored) as after:
        after.engine._store.identity = before.engine.identity._replace(restore_epoch=1)
        (replica,) = before.replicas
        yield replica, after
        # The audits compare each fleet's calls with its own log.
        after.calls, before.calls, before.replicas = before.calls, [], []
        before.shared.clear()  # it may hold events that were read before the restore was noticed


async def test_a_command_is_not_decided_on_a_state_that_a_restore_has_lost() -> None:
    async with two_logs(lost=100, restored=7) as (replica, restored):
        assert await replica.loop.read_state(account_key(X)) == StateAt(100, 1)
        replica.log.swap(restored.log)
        assert isinstance(await replica.withdraw(X, 50, key("K1")), CommandRejected)
        assert len([one async for one in restored.log.read_all(Read(account_key(X)))]) == 1


async def test_a_command_is_not_rejected_because_of_a_state_that_a_restore_has_lost() -> None:
    async with two_logs(lost=7, restored=100) as (replica, restored):
        assert await replica.loop.read_state(account_key(X)) == StateAt(7, 1)
        replica.log.swap(restored.log)
        assert expect_done(await replica.withdraw(X, 50, key("K1"))).result.balance_cents == 50


async def test_a_read_does_not_return_a_state_that_a_restore_has_lost() -> None:
    async with two_logs(lost=100, restored=7) as (replica, restored):
        assert await replica.loop.read_state(account_key(X)) == StateAt(100, 1)
        replica.log.swap(restored.log)
        assert await replica.loop.read_state(account_key(X)) == StateAt(7, 1)


async def test_events_that_were_read_before_a_restore_are_not_cached_after_it() -> None:
    async with two_logs(lost=100, restored=7) as (replica, restored):
        pause = replica.log.pause("after_read")
        slow = asyncio.ensure_future(replica.loop.read_state(account_key(X)))
        await pause.reached.wait()
        replica.log.swap(restored.log)
        await replica.withdraw(Y, 500, key("K0"))  # its rejection notices the restore
        pause.resume()
        await slow
        assert isinstance(await replica.withdraw(X, 50, key("K1")), CommandRejected)


async def test_a_write_that_a_restore_has_lost_is_not_cached_after_it() -> None:
    async with two_logs(lost=100, restored=7) as (replica, restored):
        await restored.fund(Y, 7)
        pause = replica.log.pause("after_send")
        slow = replica.start_deposit(Y, 100, key("K1"))
        await pause.reached.wait()
        replica.log.swap(restored.log)
        await replica.withdraw(X, 500, key("K0"))  # its rejection notices the restore
        pause.resume()
        expect_done(await slow)
        replica.fleet.calls.clear()
        assert isinstance(await replica.withdraw(Y, 50, key("K2")), CommandRejected)


async def test_a_rejection_is_not_returned_while_the_logs_identity_cannot_be_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with open_fleet(1) as fleet:
        (replica,) = fleet.replicas
        info, calls = replica.log.info, count()

        async def fail_after_each_read(**options):
            if next(calls) % 2:
                raise ConnectFailedError("refused")
            return await info(**options)

        with monkeypatch.context() as patch:
            patch.setattr(replica.log, "info", fail_after_each_read)
            outcome = await replica.withdraw(X, 500, key("K1"))
        assert isinstance(outcome, Unavailable)
        assert len(replica.log.reads) == outcome.attempts == fleet.policy.attempts_max


async def test_a_retry_executes_again_if_a_restore_has_lost_a_write_that_is_partly_cached() -> None:
    async with two_logs(lost=100, restored=70) as (replica, restored):
        elsewhere = Replica(replica.fleet, "elsewhere", seed=1)
        elsewhere.reset_projection()
        expect_done(await elsewhere.transfer(X, Y, 30, key("K1")))
        replica.fleet.calls.clear()  # the audit would look for it in the restored log
        assert await replica.loop.read_state(account_key(X)) == StateAt(70, 2)
        replica.log.swap(restored.log)
        again = expect_done(await replica.transfer(X, Y, 30, key("K1")))
        assert (again.source, again.result.balance_cents) == (ResponseSource.FRESH, 40)


async def test_events_that_were_read_before_a_restore_are_not_cached_while_the_cache_is_reset(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with two_logs(lost=100, restored=7) as (replica, restored):
        read, bound = replica.log.pause("after_read"), Pause()
        slow = asyncio.ensure_future(replica.loop.read_state(account_key(X)))
        await read.reached.wait()
        replica.log.swap(restored.log)
        bind_log = replica.projection.bind_log

        async def bind_slowly(**identity):
            await bind_log(**identity)
            await bound.wait()

        monkeypatch.setattr(replica.projection, "bind_log", bind_slowly)
        request = replica.start_withdrawal(Y, 1, key("K1"))  # notices the restore
        await bound.reached.wait()
        read.resume()
        await slow
        bound.resume()
        await request
        assert await replica.loop.read_state(account_key(X)) == StateAt(7, 1)


async def test_a_command_does_not_fail_on_an_aggregate_that_a_restore_has_lost() -> None:
    async with two_logs(lost=100, restored=7) as (replica, restored):
        await replica.fleet.fund(Y, 5)
        assert await replica.loop.read_state(account_key(Y)) == StateAt(5, 1)
        replica.log.swap(restored.log)
        assert isinstance(await replica.withdraw(Y, 50, key("K1")), CommandRejected)
