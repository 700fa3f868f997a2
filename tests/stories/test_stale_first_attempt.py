"""A first attempt uses the replica's cached state. Only its success is returned to the caller."""

from __future__ import annotations

from dataclasses import replace

import pytest

from landed.log import Accept
from landed.log.limits import Limits
from tests.simulation.fleet.bank.decide import command_of
from tests.simulation.fleet.bank.domain import Withdrawal
from tests.stories.fleet import X, Y, done, fleet, key


@pytest.mark.parametrize("on_old_state", ["raises", "has no events", "is too large", "rejects"])
async def test_a_retry_on_a_replica_with_stale_cached_state_gets_the_original_response(
    on_old_state: str,
) -> None:
    command = command_of(Withdrawal(X, 400), key("K"))

    def decide(states):
        if on_old_state == "raises":
            raise KeyError("an item that this state has not")
        if on_old_state == "has no events":
            return Accept(((),))
        if on_old_state == "is too large":
            ((event,),) = command.decide((400,)).events
            return Accept(((event._replace(value=event.value.ljust(Limits().max_request_size)),),))
        return command.decide(states)

    async with fleet(2) as it:
        ahead, behind = it.replicas
        done(await behind.deposit(X, 1, key("warm")))
        done(await ahead.deposit(X, 500, key("more")))
        first = done(await ahead.withdraw(X, 400, key("K")))
        again = done(await behind.loop.execute(replace(command, decide=decide)))
    assert (again.results, again.versions) == (first.results, first.versions)


async def test_a_command_on_a_cached_and_a_new_aggregate_costs_one_write_and_no_read() -> None:
    async with fleet(1) as it:
        (a,) = it.replicas
        done(await a.deposit(X, 1, key("warm")))
        reads = len(a.log.reads)
        assert done(await a.transfer(X, Y, 30, key("K"))).versions == (3, 1)
        assert (len(a.log.reads), len(a.log.writes)) == (reads, 2)


async def test_a_first_attempt_does_not_commit_on_an_uncached_aggregate_that_exists() -> None:
    async with fleet(1) as it:
        (a,) = it.replicas
        await it.give(Y, 7)
        done(await a.deposit(X, 1, key("warm")))
        outcome = done(await a.transfer(X, Y, 30, key("K")))
        assert ([one.balance_cents for one in outcome.results], outcome.attempts) == ([71, 37], 1)
