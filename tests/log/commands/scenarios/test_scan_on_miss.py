"""Scan on miss: for services that must honour late retries and cannot widen their window."""

from __future__ import annotations

import pytest

from landed.log import RetryPolicy
from landed.log.commands.models import KeyReused, ResponseSource
from tests.log.commands.scenarios.fleet import X, Y, done, fleet, key

HOUR = RetryPolicy(scan_horizon_s=3600.0)


@pytest.mark.parametrize("step_ms", [0, 86_400_000, -86_400_000])
async def test_a_retry_after_its_stored_response_expired_gets_a_response_rebuilt_from_the_log(
    step_ms: int,
) -> None:
    async with fleet(1, policy=HOUR) as it:
        (a,) = it.replicas
        a.clock.step_wall(step_ms)
        await a.deposit(X, 50, key("K1"))
        await it.pass_time(600.0)
        await a.deposit(X, 1, key("newer"))
        again = done(await a.deposit(X, 50, key("K1")))
        assert again.source is ResponseSource.REBUILT
        assert again.result.balance_cents == 151
        assert len(a.log.writes) == 2
        kept = done(await a.deposit(X, 50, key("K1")))
        assert (kept.source, kept.results) == (ResponseSource.REBUILT, again.results)


async def test_a_late_retry_finds_its_event_at_the_oldest_edge_of_the_period_searched_in_the_log() -> (
    None
):
    async with fleet(1, policy=HOUR) as it:
        (a,) = it.replicas
        await a.loop.read_state(a.key_of(X))
        await it.give(X, 1, name="at the bound")
        await it.pass_time(3600.0)
        await it.give(X, 1, name="the newest")
        it.expired.add(key("beyond"))
        await a.loop.read_state(a.key_of(X))
        bound = (await it.history(X))[-1].server_ms - 3_600_000
        found = (await it.history(X))[1]
        assert bound - 1000 <= found.server_ms <= bound
        outcome = done(await a.deposit(X, 1, key(f"at the bound {X}")))
        assert outcome.source is ResponseSource.REBUILT
        assert a.log.writes == []


async def test_a_late_retry_with_a_different_amount_is_reported_as_key_reuse_after_a_search_of_the_log() -> (
    None
):
    async with fleet(1, policy=HOUR) as it:
        (a,) = it.replicas
        await a.deposit(X, 50, key("K1"))
        await it.pass_time(600.0)
        assert isinstance(await a.deposit(X, 51, key("K1")), KeyReused)


async def test_a_command_searches_the_log_for_its_key_once_on_an_existing_account_and_not_on_a_new_one() -> (
    None
):
    async with fleet(1, policy=HOUR) as it:
        (a,) = it.replicas
        await a.deposit(X, 50, key("K1"))
        await a.deposit(Y, 50, key("K2"))
        requested = [read.key.id for read in a.log.reads if read.filters.min_server_ms is not None]
        assert requested == [X]
