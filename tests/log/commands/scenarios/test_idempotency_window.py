"""The idempotency window, during which a retry gets the stored response."""

from __future__ import annotations

import pytest

from landed.log import RetryPolicy
from landed.log.commands.models import KeyReused, ResponseSource
from tests.log.commands.scenarios.fleet import X, Y, expect_done, key, open_fleet

DAY_MS = 86_400_000
WINDOW = RetryPolicy(window_s=90.0)
RETENTION_S = 100.0
"""That window plus its margin."""


@pytest.mark.parametrize("age_s", [135.0, 20 * 3_600.0])
async def test_by_default_a_late_retry_gets_its_original_response_on_every_replica(age_s) -> None:
    async with open_fleet(3) as fleet:
        a, b, c = fleet.replicas
        first = expect_done(await a.transfer(X, Y, 30, key("K1")))
        await b.loop.read_state(b.key_of(X))
        await fleet.pass_time(age_s)
        for number in range(70):  # enough for a sweep of the results in memory
            await a.deposit(X, 1, key(f"newer {number}"))
        await c.loop.read_state(c.key_of(X))
        await c.loop.read_state(c.key_of(Y))
        for replica in (a, b, c):
            again = expect_done(await replica.transfer(X, Y, 30, key("K1")))
            assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)
            assert isinstance(await replica.transfer(X, Y, 31, key("K1")), KeyReused)
        assert await fleet.count(key("K1")) == 1
        assert expect_done(await a.deposit(X, 1, key("next"))).result.balance_cents == 141


async def test_a_retry_is_replayed_within_the_idempotency_window_and_executed_after_it() -> None:
    async with open_fleet(2, policy=WINDOW) as fleet:
        a, b = fleet.replicas
        first = expect_done(await a.deposit(X, 50, key("K1")))
        await fleet.pass_time(89.0)
        for replica in (a, b):
            assert expect_done(await replica.deposit(X, 50, key("K1"))).results == first.results
        await fleet.pass_time(RETENTION_S + 2.0 - 89.0)
        fleet.expired.add(key("K1"))
        again = expect_done(await a.deposit(X, 50, key("K1")))
        assert again.source is ResponseSource.FRESH
        assert again.result.balance_cents == 200
        assert await fleet.count(key("K1")) == 2


@pytest.mark.parametrize("step_ms", [3_600_000, -3_600_000, DAY_MS, -DAY_MS])
async def test_a_wall_clock_jump_on_a_replica_does_not_shorten_the_idempotency_window(
    step_ms: int,
) -> None:
    async with open_fleet(2, policy=WINDOW) as fleet:
        a, b = fleet.replicas
        b.clock.step_wall(-step_ms)
        first = expect_done(await a.deposit(X, 50, key("K1")))
        a.clock.step_wall(step_ms)
        await fleet.pass_time(89.0)
        for replica in (a, b):
            again = expect_done(await replica.deposit(X, 50, key("K1")))
            assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)
        await fleet.pass_time(13.0)
        fleet.expired.add(key("K1"))
        assert expect_done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH


async def test_a_stored_response_lasts_the_whole_idempotency_window_on_a_long_idle_account():
    async with open_fleet(1, policy=WINDOW) as fleet:
        (a,) = fleet.replicas
        await a.loop.read_state(a.key_of(X))
        await fleet.pass_time(86_400.0)
        await a.deposit(X, 50, key("K1"))
        await fleet.pass_time(80.0)
        assert expect_done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        assert await fleet.count(key("K1")) == 1


async def test_a_response_rebuilt_on_another_replica_expires_relative_to_its_events_commit_time():
    async with open_fleet(2, policy=WINDOW) as fleet:
        a, b = fleet.replicas
        b.reset_projection()
        await a.deposit(X, 50, key("K1"))
        await fleet.pass_time(80.0)
        await a.deposit(X, 1, key("newer"))
        await b.loop.read_state(b.key_of(X))
        await fleet.pass_time(5.0)
        assert expect_done(await b.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        await fleet.pass_time(14.0)
        assert expect_done(await b.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        await fleet.pass_time(2.0)
        fleet.expired.add(key("K1"))
        assert expect_done(await b.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH


async def test_a_process_pause_after_the_write_does_not_extend_the_idempotency_window(
    monkeypatch,
) -> None:
    async with open_fleet(1, policy=WINDOW) as fleet:
        (a,) = fleet.replicas
        write = a.log.write

        async def write_then_pause(*args, **options):
            appended = await write(*args, **options)
            await fleet.pass_time(RETENTION_S + 20.0)
            return appended

        with monkeypatch.context() as patch:
            patch.setattr(a.log, "write", write_then_pause)
            assert expect_done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH
        fleet.expired.add(key("K1"))
        assert expect_done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH
