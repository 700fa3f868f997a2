"""The HTTP contract: the responses, their headers, and what is never written."""

from __future__ import annotations

from uuid import UUID

import pytest

from landed.log import OutcomeUnknownError, RetryPolicy
from tests.system.demo.accounts.replicas import X, Y, replicas

pytestmark = pytest.mark.simulated_loop


async def test_a_retry_gets_its_first_response_on_any_replica_despite_later_changes():
    async with replicas(2) as fleet:
        first = await fleet.deposit(X, 50, key="K1")
        assert first.status_code == 200
        assert first.json() == {"accountId": str(X), "balanceCents": 50, "aggregateVersion": 1}
        assert first.headers["idempotency-result"] == "fresh"
        assert first.headers["idempotency-replayed"] == "false"
        await fleet.deposit(X, 7, key="K2", on=1)
        for on in (0, 1):
            again = await fleet.deposit(X, 50, key='"K1"', on=on)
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


@pytest.mark.parametrize(
    "keys", [[""], ['"a'], ["a b"], ["x" * 256], [str(UUID(int=0))], ["a", "a"]]
)
async def test_a_deposit_with_an_invalid_or_repeated_key_is_rejected(keys):
    async with replicas() as fleet:
        response = await fleet.deposit(X, 5, headers=[("Idempotency-Key", key) for key in keys])
        assert (response.status_code, response.json()["code"]) == (400, "BAD_IDEMPOTENCY_KEY")
        assert await fleet.events(X) == []


@pytest.mark.parametrize(
    ("key", "retry_key"),
    [('"two words"', '"two words"'), ('"k";v=1', "k"), (r'"a\"b"', r'"a\"b";v')],
)
async def test_a_key_may_be_any_structured_string(key, retry_key):
    async with replicas() as fleet:
        first = await fleet.deposit(X, 5, key=key)
        retry = await fleet.deposit(X, 5, key=retry_key)
        assert (first.status_code, retry.content) == (200, first.content)
        assert len(await fleet.events(X)) == 1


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
