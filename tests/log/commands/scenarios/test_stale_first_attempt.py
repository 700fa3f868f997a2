"""A first attempt uses the replica's cached state. Only its success is returned to the caller."""

from __future__ import annotations

from tests.log.commands.scenarios.fleet import X, Y, expect_done, key, open_fleet


async def test_a_command_on_a_cached_and_a_new_aggregate_costs_one_write_and_no_read() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        expect_done(await a.deposit(X, 1, key("warm")))
        reads = len(a.log.reads)
        assert expect_done(await a.transfer(X, Y, 30, key("K"))).versions == (3, 1)
        assert (len(a.log.reads), len(a.log.writes)) == (reads, 2)


async def test_a_first_attempt_does_not_commit_on_an_uncached_aggregate_that_exists() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        await fleet.fund(Y, 7)
        expect_done(await a.deposit(X, 1, key("warm")))
        outcome = expect_done(await a.transfer(X, Y, 30, key("K")))
        assert ([one.balance_cents for one in outcome.results], outcome.attempts) == ([71, 37], 1)
