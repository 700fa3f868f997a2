"""The HTTP contract: the responses, their headers, and what is never written."""

from __future__ import annotations

import asyncio
from uuid import UUID

import pytest

from landed._internal.errors import OutcomeUnknownError
from landed.log import RetryPolicy
from tests.unit.demo.accounts.replicas import X, Y, replicas


async def test_a_retry_gets_its_first_response_on_any_replica_despite_later_changes():
    async with replicas(2) as fleet:
        first = await fleet.deposit(X, 50, key="K1")
        assert first.status_code == 200
        assert first.json() == {"accountId": str(X), "balanceCents": 50, "aggregateVersion": 1}
        assert first.headers["idempotency-result"] == "fresh"
        assert first.headers["idempotency-replayed"] == "false"
        await fleet.deposit(X, 7, key="K2", on=1)
        for on in (0, 1):
            again = await fleet.deposit(X, 50, key="K1", on=on)
            assert again.content == first.content
            assert again.headers["idempotency-result"] == "original"
            assert again.headers["idempotency-replayed"] == "true"
        assert len(await fleet.events(X)) == 2


async def test_a_deposit_without_an_idempotency_key_returns_a_generated_key_that_works_for_a_retry():
    async with replicas() as fleet:
        first = await fleet.deposit(X, 500)
        second = await fleet.deposit(X, 500)
        assert second.json()["balanceCents"] == 1000
        assert first.headers["idempotency-key"] != second.headers["idempotency-key"]
        again = await fleet.deposit(X, 500, key=first.headers["idempotency-key"])
        assert again.content == first.content
        assert len({event.event_id for event in await fleet.events(X)}) == 2


async def test_a_withdrawal_rejected_for_insufficient_funds_reports_the_balance_and_can_succeed_on_retry():
    async with replicas() as fleet:
        await fleet.deposit(X, 100)
        rejected = await fleet.withdraw(X, 150, key="W")
        assert rejected.status_code == 422
        problem = rejected.json()
        assert problem["code"] == "INSUFFICIENT_FUNDS"
        assert problem["balanceCents"] == 100
        assert problem["outcome"] == "not_applied"
        assert problem["retryable"] is False
        await fleet.deposit(X, 50)
        assert (await fleet.withdraw(X, 150, key="W")).json()["balanceCents"] == 0
        assert (await fleet.withdraw(X, 150, key="W")).status_code == 200


async def test_a_transfer_returns_both_account_balances_and_a_retry_gets_the_same_response():
    async with replicas(2) as fleet:
        await fleet.deposit(X, 100)
        first = await fleet.transfer(X, Y, 30, key="T")
        assert first.json() == {
            "from": {"accountId": str(X), "balanceCents": 70, "aggregateVersion": 2},
            "to": {"accountId": str(Y), "balanceCents": 30, "aggregateVersion": 1},
        }
        assert (await fleet.transfer(X, Y, 30, key="T", on=1)).content == first.content
        same = await fleet.transfer(X, X, 30)
        assert (same.status_code, same.json()["code"]) == (422, "VALIDATION_ERROR")
        assert len(await fleet.events(Y)) == 1


@pytest.mark.parametrize("value", ["", "   ", "x" * 300, "a,b", '"a', "\x07", str(UUID(int=0))])
async def test_an_invalid_idempotency_key_returns_400_and_writes_nothing(value):
    async with replicas() as fleet:
        response = await fleet.deposit(X, 50, key=value)
        assert response.status_code == 400
        assert response.json()["code"] == "BAD_IDEMPOTENCY_KEY"
        assert "idempotency-key" not in response.headers
        assert await fleet.events(X) == []


@pytest.mark.parametrize(
    ("literal", "status"),
    [
        *(("10.5", 400), ("10.0", 400), ('"10"', 400), ("true", 400), ("1e2", 400)),
        *(("null", 400), ("[1]", 400), ("NaN", 400), ("1E0", 400), ("01", 400)),
        *(("0", 422), ("-1", 422), ("2147483648", 422), ("9007199254740993", 422)),
        *(("18446744073709551616", 422), ("-0", 422), ("9" * 5000, 400)),
    ],
)
async def test_a_non_integer_or_out_of_range_amount_is_rejected_and_writes_nothing(literal, status):
    async with replicas() as fleet:
        body = f'{{"amountCents":{literal}}}'
        response = await fleet.post(f"/api/accounts/{X}/deposit", content=body, key="K")
        assert response.status_code == status
        assert response.json()["outcome"] == "not_applied"
        assert await fleet.events(X) == []


async def test_account_history_is_paginated_from_oldest_to_newest():
    async with replicas() as fleet:
        for cents in (5, 6, 7):
            await fleet.deposit(X, cents, key=f"00000000-0000-4000-8000-00000000000{cents}")
        await fleet.transfer(X, Y, 3)
        first = (await fleet.get(f"/api/accounts/{X}/history?limit=2")).json()
        assert [event["amountCents"] for event in first["events"]] == [5, 6]
        assert (first["nextVersion"], first["currentAggregateVersion"]) == (3, 4)
        assert first["balanceCents"] == 15
        assert "availableFrom" not in first
        rest = (await fleet.get(f"/api/accounts/{X}/history?fromVersion=3")).json()
        assert "nextVersion" not in rest
        seven, out = rest["events"]
        assert seven["eventId"] == "00000000-0000-4000-8000-000000000007"
        assert seven["timestamp"].endswith("Z")
        assert (out["type"], out["toAccountId"]) == ("TransferredOut", str(Y))
        assert "fromAccountId" not in out
        (into,) = (await fleet.get(f"/api/accounts/{Y}/history")).json()["events"]
        assert (into["type"], into["fromAccountId"]) == ("TransferredIn", str(X))
        past = (await fleet.get(f"/api/accounts/{X}/history?fromVersion=99")).json()
        assert past["events"] == []


async def test_two_callers_with_the_same_idempotency_key_get_separate_responses():
    async with replicas(caller_header="X-Caller") as fleet:
        alice, bob = {"X-Caller": "alice"}, {"X-Caller": "bob"}
        first = await fleet.deposit(X, 500, key="abc", headers=alice)
        second = await fleet.deposit(X, 500, key="abc", headers=bob)
        assert second.json()["balanceCents"] == 1000
        again = await fleet.deposit(X, 500, key="abc", headers=alice)
        assert again.content == first.content
        nobody = await fleet.deposit(X, 500, key="abc")
        assert nobody.status_code == 400
        assert (await fleet.get("/api/accounts")).status_code == 400
        assert (await fleet.get("/healthz")).status_code == 200
        assert len(await fleet.events(X)) == 2


async def test_twelve_concurrent_deposits_with_one_idempotency_key_on_three_replicas_commit_once():
    async with replicas(3) as fleet:
        await fleet.deposit(X, 1000)
        responses = await asyncio.gather(
            *(fleet.deposit(X, 500, key="K", on=number % 3) for number in range(12))
        )
        for number, response in enumerate(responses):
            if response.status_code != 200:
                assert response.json()["retryable"] is True
                responses[number] = await fleet.deposit(X, 500, key="K", on=number % 3)
        await asyncio.sleep(60)
        responses += [await fleet.deposit(X, 500, key="K", on=(n + 1) % 3) for n in range(12)]
        assert {response.status_code for response in responses} == {200}
        assert len({response.content for response in responses}) == 1
        assert responses[0].json()["balanceCents"] == 1500
        assert len(await fleet.events(X)) == 2


async def test_a_deposit_with_an_unknown_outcome_returns_409_and_succeeds_on_retry():
    async with replicas(policy=RetryPolicy(attempts_max=1)) as fleet:

        async def lost(_write, **_options):
            raise OutcomeUnknownError("timeout")

        fleet.log.write = lost
        response = await fleet.deposit(X, 5, key="K")
        assert (response.status_code, response.json()["outcome"]) == (409, "unknown")
        assert int(response.headers["retry-after"]) >= 1
        del fleet.log.write
        assert (await fleet.deposit(X, 5, key="K")).json()["balanceCents"] == 5
