"""With ``scan_horizon_s``, a command searches the log for a key that has no stored response."""

from __future__ import annotations

import pytest

from landed.log import RetryPolicy
from landed.log.commands.models import KeyReused, ResponseSource
from tests.log.commands.scenarios.fleet import X, Y, expect_done, key, open_fleet

SCAN_ONE_HOUR = RetryPolicy(window_s=90.0, scan_horizon_s=3600.0)


@pytest.mark.parametrize("step_ms", [0, 86_400_000, -86_400_000])
async def test_a_retry_after_its_stored_response_expired_gets_a_response_rebuilt_from_the_log(
    step_ms: int,
) -> None:
    async with open_fleet(1, policy=SCAN_ONE_HOUR) as fleet:
        (a,) = fleet.replicas
        a.clock.step_wall(step_ms)
        await a.deposit(X, 50, key("K1"))
        await fleet.pass_time(600.0)
        await a.deposit(X, 1, key("newer"))
        again = expect_done(await a.deposit(X, 50, key("K1")))
        assert again.source is ResponseSource.REBUILT
        assert again.result.balance_cents == 151
        assert len(a.log.writes) == 2
        kept = expect_done(await a.deposit(X, 50, key("K1")))
        assert (kept.source, kept.results) == (ResponseSource.REBUILT, again.results)


async def test_a_late_retry_finds_its_event_at_the_oldest_edge_of_the_period_searched_in_the_log():
    async with open_fleet(1, policy=SCAN_ONE_HOUR) as fleet:
        (a,) = fleet.replicas
        await a.loop.read_state(a.key_of(X))
        await fleet.fund(X, 1, name="at the bound")
        await fleet.pass_time(3600.0)
        await fleet.fund(X, 1, name="the newest")
        fleet.expired.add(key("beyond"))
        await a.loop.read_state(a.key_of(X))
        bound = (await fleet.history(X))[-1].server_ms - 3_600_000
        found = (await fleet.history(X))[1]
        assert bound - 1000 <= found.server_ms <= bound
        outcome = expect_done(await a.deposit(X, 1, key(f"at the bound {X}")))
        assert outcome.source is ResponseSource.REBUILT
        assert a.log.writes == []


async def test_a_late_retry_with_a_different_amount_is_reported_as_key_reuse_after_a_search_of_the_log():
    async with open_fleet(1, policy=SCAN_ONE_HOUR) as fleet:
        (a,) = fleet.replicas
        await a.deposit(X, 50, key("K1"))
        await fleet.pass_time(600.0)
        assert isinstance(await a.deposit(X, 51, key("K1")), KeyReused)


async def test_a_command_searches_the_log_for_its_key_once_on_an_existing_account_and_not_on_a_new_one():
    async with open_fleet(1, policy=SCAN_ONE_HOUR) as fleet:
        (a,) = fleet.replicas
        await a.deposit(X, 50, key("K1"))
        await a.deposit(Y, 50, key("K2"))
        requested = [read.key.id for read in a.log.reads if read.filters.min_server_ms is not None]
        assert requested == [X]
