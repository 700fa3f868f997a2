"""The basic case: a write is committed once, and its retry gets the same response on any replica."""

from __future__ import annotations

from landed.log import CommandRejected, Done
from landed.log.commands.models import ResponseSource
from tests.log.commands.scenarios.fleet import X, key, open_fleet


async def test_a_deposit_commits_once_and_both_replicas_replay_its_response() -> None:
    async with open_fleet(2, balance=None) as fleet:
        a, b = fleet.replicas
        first = await a.deposit(X, 50, key("K1"))
        assert isinstance(first, Done)
        assert (first.result.balance_cents, first.result.aggregate_version) == (50, 1)
        assert first.source is ResponseSource.FRESH
        for replica in (a, b):
            again = await replica.deposit(X, 50, key("K1"))
            assert isinstance(again, Done)
            assert (again.results, again.source) == (first.results, ResponseSource.ORIGINAL)
        assert await fleet.count(key("K1")) == 1


async def test_a_retry_gets_the_first_response_and_not_the_present_balance() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        first = await a.deposit(X, 50, key("K1"))
        for number in range(3):
            await b.deposit(X, 1, key(f"later {number}"))
        again = await b.deposit(X, 50, key("K1"))
        assert isinstance(first, Done)
        assert isinstance(again, Done)
        assert again.results == first.results
        assert again.result.balance_cents == 150


async def test_a_rejected_withdrawal_is_evaluated_again_on_retry() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        rejected = await a.withdraw(X, 150, key("K1"))
        assert isinstance(rejected, CommandRejected)
        assert rejected.reason.fields == {"balanceCents": 100}
        assert rejected.states == (100,)
        assert await fleet.count(key("K1")) == 0
        await b.deposit(X, 60, key("K2"))
        done = await a.withdraw(X, 150, key("K1"))
        assert isinstance(done, Done)
        assert done.result.balance_cents == 10


async def test_retrying_a_withdrawal_that_emptied_the_account_returns_the_original_response():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        first = await a.withdraw(X, 100, key("K1"))
        assert isinstance(first, Done)
        assert first.result.balance_cents == 0
        for replica in (a, b):
            again = await replica.withdraw(X, 100, key("K1"))
            assert isinstance(again, Done), "business rules ran before the key was looked up"
            assert again.results == first.results


async def test_a_command_on_a_cached_aggregate_costs_one_write_and_no_read() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        await a.deposit(X, 1, key("warming up"))
        reads, writes = len(a.log.reads), len(a.log.writes)
        done = await a.deposit(X, 1, key("K1"))
        assert isinstance(done, Done)
        assert (len(a.log.reads) - reads, len(a.log.writes) - writes) == (0, 1)
        assert a.log.details_requested == 0


async def test_a_replica_with_a_stale_cached_balance_accepts_a_withdrawal_that_the_latest_balance_covers():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await a.withdraw(X, 100, key("all there is"))
        await b.deposit(X, 70, key("K1"))
        assert isinstance(await a.withdraw(X, 70, key("K2")), Done)
