"""Concurrent requests with the same idempotency key all get the same response."""

from __future__ import annotations

import asyncio

import pytest

from demo.banking.domain import Deposit
from landed.log import Done
from landed.log.commands.models import KeyReused, ResponseSource
from tests.log.commands.scenarios.fleet import X, expect_done, key, open_fleet


async def test_concurrent_requests_with_one_idempotency_key_on_two_replicas_create_one_event():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        both = await asyncio.gather(a.deposit(X, 50, key("K1")), b.deposit(X, 50, key("K1")))
        assert expect_done(both[0]).results == expect_done(both[1]).results
        assert await fleet.count(key("K1")) == 1


async def test_a_key_reused_for_another_request_is_rejected_on_every_replica() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await a.deposit(X, 50, key("K1"))
        for replica in (a, b):
            assert isinstance(await replica.deposit(X, 51, key("K1")), KeyReused)
            assert isinstance(await replica.withdraw(X, 50, key("K1")), KeyReused)
            assert isinstance(await replica.deposit(X, 50, key("K1")), Done)


async def test_a_command_returns_the_original_response_if_its_duplicate_commits_between_read_and_write():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        pause = a.log.pause("after_read")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        first = expect_done(await b.deposit(X, 50, key("K1")))
        pause.resume()
        outcome = expect_done(await request)
        assert outcome.source is ResponseSource.ORIGINAL
        assert outcome.results == first.results
        assert len(a.log.writes) == 1, "the conflicting write must not be resent"


async def test_retrying_a_command_cancelled_after_sending_returns_the_original_response() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        pause = a.log.pause("after_send")
        request = a.start(Deposit(X, 50), key("K1"))
        await pause.reached.wait()
        request.cancel()
        with pytest.raises(asyncio.CancelledError):
            await request
        assert expect_done(await a.deposit(X, 50, key("K1"))).source is ResponseSource.ORIGINAL
        assert await fleet.count(key("K1")) == 1
