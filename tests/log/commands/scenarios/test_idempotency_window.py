"""The window: how long a retry gets its response, measured by the server's clock alone."""

from __future__ import annotations

import pytest

from landed.log.commands.models import ResponseSource
from tests.log.commands.scenarios.fleet import X, done, fleet, key

DAY_MS = 86_400_000
LIFE_S = 100.0
"""Window and margin of the default policy."""


async def test_a_retry_is_replayed_within_the_idempotency_window_and_executed_after_it() -> None:
    async with fleet(2) as it:
        a, b = it.replicas
        first = done(await a.deposit(X, 50, key("K1")))
        await it.pass_time(89.0)
        for replica in (a, b):
            assert done(await replica.deposit(X, 50, key("K1"))).results == first.results
        await it.pass_time(LIFE_S + 2.0 - 89.0)
        it.expired.add(key("K1"))
        again = done(await a.deposit(X, 50, key("K1")))
        assert again.source is ResponseSource.FRESH
        assert again.result.balance_cents == 200
        assert await it.count(key("K1")) == 2


@pytest.mark.parametrize("step_ms", [3_600_000, -3_600_000, DAY_MS, -DAY_MS])
async def test_a_wall_clock_jump_on_a_replica_does_not_shorten_the_idempotency_window(
    step_ms: int,
) -> None:
    async with fleet(2) as it:
        a, b = it.replicas
        b.clock.step_wall(-step_ms)
        first = done(await a.deposit(X, 50, key("K1")))
        a.clock.step_wall(step_ms)
        await it.pass_time(89.0)
        for replica in (a, b):
            again = done(await replica.deposit(X, 50, key("K1")))
            assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)
        await it.pass_time(13.0)
        it.expired.add(key("K1"))
        assert done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH


async def test_a_stored_response_lasts_the_whole_idempotency_window_on_a_long_idle_account() -> (
    None
):
    async with fleet(1) as it:
        (a,) = it.replicas
        await a.loop.read_state(a.key_of(X))
        await it.pass_time(86_400.0)
        await a.deposit(X, 50, key("K1"))
        await it.pass_time(80.0)
        assert done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        assert await it.count(key("K1")) == 1


async def test_a_response_rebuilt_on_another_replica_expires_relative_to_its_events_commit_time() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        b.forget()
        await a.deposit(X, 50, key("K1"))
        await it.pass_time(80.0)
        await a.deposit(X, 1, key("newer"))
        await b.loop.read_state(b.key_of(X))
        await it.pass_time(5.0)
        assert done(await b.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        await it.pass_time(14.0)
        assert done(await b.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        await it.pass_time(2.0)
        it.expired.add(key("K1"))
        assert done(await b.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH


async def test_a_process_pause_after_the_write_does_not_extend_the_idempotency_window(
    monkeypatch,
) -> None:
    async with fleet(1) as it:
        (a,) = it.replicas
        write = a.log.write

        async def write_then_pause(*args, **options):
            appended = await write(*args, **options)
            await it.pass_time(LIFE_S + 20.0)
            return appended

        with monkeypatch.context() as patch:
            patch.setattr(a.log, "write", write_then_pause)
            assert done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH
        it.expired.add(key("K1"))
        assert done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.FRESH
