"""Concurrent requests with the same key are resolved, not rejected. Every caller gets the same response."""

from __future__ import annotations

import asyncio

import pytest

from landed.log import Done
from landed.log.commands.models import KeyReused, ResponseSource
from tests.simulation.fleet.bank.domain import Deposit
from tests.stories.fleet import X, done, fleet, key


async def test_concurrent_requests_with_one_idempotency_key_on_two_replicas_create_one_event() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        both = await asyncio.gather(a.deposit(X, 50, key("K1")), b.deposit(X, 50, key("K1")))
        assert done(both[0]).results == done(both[1]).results
        assert await it.count(key("K1")) == 1


async def test_five_concurrent_requests_with_one_key_on_one_replica_create_one_event() -> None:
    async with fleet(1) as it:
        (a,) = it.replicas
        five = await asyncio.gather(*[a.deposit(X, 50, key("K1")) for _ in range(5)])
        assert len({done(outcome).result.balance_cents for outcome in five}) == 1
        assert (
            sorted(done(outcome).source for outcome in five)
            == [ResponseSource.FRESH] + [ResponseSource.ORIGINAL] * 4
        )
        assert await it.count(key("K1")) == 1


async def test_one_of_two_concurrent_deposits_with_the_same_key_and_different_amounts_is_rejected() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        both = await asyncio.gather(a.deposit(X, 50, key("K1")), b.deposit(X, 51, key("K1")))
        assert sorted(type(outcome).__name__ for outcome in both) == ["Done", "KeyReused"]
        assert await it.count(key("K1")) == 1


async def test_a_key_reused_for_another_request_is_rejected_on_every_replica() -> None:
    async with fleet(2) as it:
        a, b = it.replicas
        await a.deposit(X, 50, key("K1"))
        for replica in (a, b):
            assert isinstance(await replica.deposit(X, 51, key("K1")), KeyReused)
            assert isinstance(await replica.withdraw(X, 50, key("K1")), KeyReused)
            assert isinstance(await replica.deposit(X, 50, key("K1")), Done)


async def test_a_command_returns_the_original_response_if_its_duplicate_commits_between_read_and_write() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        pause = a.log.pause("after_read")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        first = done(await b.deposit(X, 50, key("K1")))
        pause.go_on()
        outcome = done(await request)
        assert outcome.source is ResponseSource.ORIGINAL
        assert outcome.results == first.results
        assert len(a.log.writes) == 1, "its write met a conflict"


async def test_a_duplicate_command_is_recognized_if_the_projection_advances_during_a_log_info_request() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        first = done(await b.deposit(X, 50, key("K1")))
        pause = a.log.pause("before_info")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await a.loop.read_state(a.key_of(X))
        await b.deposit(X, 1, key("newer"))
        pause.go_on()
        outcome = done(await request)
        assert (outcome.source, outcome.results) == (ResponseSource.ORIGINAL, first.results)
        assert await it.count(key("K1")) == 1


async def test_a_replica_paused_after_sending_a_write_returns_the_same_response_as_a_retry_elsewhere() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        pause = a.log.pause("after_send")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        retried = done(await b.deposit(X, 50, key("K1")))
        assert retried.source is ResponseSource.ORIGINAL
        await b.deposit(X, 1, key("K2"))
        pause.go_on()
        assert done(await request).results == retried.results
        assert done(await a.deposit(X, 50, key("K1"))).results == retried.results
        assert await it.count(key("K1")) == 1


async def test_twelve_duplicates_on_three_replicas_create_one_event() -> None:
    async with fleet(3, holding=1000) as it:
        twelve = await asyncio.gather(
            *[it.replicas[n % 3].deposit(X, 500, key("K1")) for n in range(12)]
        )
        responses = [outcome for outcome in twelve if isinstance(outcome, Done)]
        assert responses
        for number, outcome in enumerate(twelve):
            if not isinstance(outcome, Done):
                assert outcome.is_retryable
                responses.append(done(await it.replicas[number % 3].deposit(X, 500, key("K1"))))
        await it.pass_time(60.0)
        later = [await it.replicas[(n + 1) % 3].deposit(X, 500, key("K1")) for n in range(12)]
        responses.extend(done(outcome) for outcome in later)
        assert {(one.result.balance_cents, one.result.aggregate_version) for one in responses} == {
            (1500, 2)
        }
        assert await it.count(key("K1")) == 1


async def test_retrying_a_command_cancelled_after_sending_returns_the_original_response() -> None:
    async with fleet(1) as it:
        (a,) = it.replicas
        pause = a.log.pause("after_send")
        request = a.start(Deposit(X, 50), key("K1"))
        await pause.reached.wait()
        request.cancel()
        with pytest.raises(asyncio.CancelledError):
            await request
        assert done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        assert await it.count(key("K1")) == 1


async def test_a_command_cancelled_during_backoff_commits_once_when_retried() -> None:
    async with fleet(2) as it:
        a, b = it.replicas
        pause = a.log.pause("before_send")
        request = a.start(Deposit(X, 50), key("K1"))
        await pause.reached.wait()
        await b.deposit(X, 1, key("K2"))
        pause.go_on()
        while not any(name == "loop.backed_off" for name, _ in a.facts):
            await asyncio.sleep(0.0001)
        request.cancel()
        with pytest.raises(asyncio.CancelledError):
            await request
        done(await b.deposit(X, 50, key("K1")))
        assert await it.count(key("K1")) == 1
