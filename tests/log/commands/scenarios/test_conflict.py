"""A conflict means that the world has changed: look first, decide again, take a fresh sequence."""

from __future__ import annotations

import pytest

from demo.banking.domain import Deposit, account_key, fingerprint_of
from landed.log import Command, CommandRejected, NewEvent, Reject, RetryPolicy
from landed.log.commands.models import (
    Applied,
    Conflicted,
    Fault,
    FaultKind,
    ResponseSource,
    Unresolved,
)
from landed.log.errors import BusyError, VersionConflictError
from landed.log.ids import EventId
from tests.log.commands.scenarios.faulty_log import DelayApply, Respond
from tests.log.commands.scenarios.fleet import X, done, fleet, key, until
from tests.support.commit_gate import SqliteGate

PATIENT = RetryPolicy(attempts_max=9)


async def test_a_version_conflict_with_another_service_is_retried_with_the_same_client_sequence() -> (
    None
):
    async with fleet(1) as it:
        (a,) = it.replicas
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await it.write_foreign(X, 7, client_seq=900)
        pause.go_on()
        outcome = done(await request)
        assert (outcome.result.balance_cents, outcome.result.aggregate_version) == (157, 3)
        assert a.sent_seqs() == [2, 2]


async def test_a_version_conflict_with_another_replica_is_retried_with_a_new_client_sequence() -> (
    None
):
    async with fleet(2) as it:
        a, b = it.replicas
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await b.deposit(X, 7, key("K2"))
        pause.go_on()
        assert done(await request).result.balance_cents == 157
        assert a.sent_seqs() == [2, 3], "the held one would only ever bounce"
        assert a.owner_queries() == []


@pytest.mark.parametrize("engine", ["memory"], indirect=True)
async def test_a_version_conflict_after_a_write_timeout_does_not_duplicate_the_deposit() -> None:
    async with fleet(1, policy=PATIENT) as it:
        (a,) = it.replicas
        await a.loop.read_state(account_key(X))
        gate = SqliteGate(it.queue, rejects_early=True)
        gate.hold()
        a.log.on_write(DelayApply(0.0))
        request = a.start_deposit(X, 50, key("K1"))
        await until(lambda: len(a.log.writes) >= 3)
        gate.release()
        outcome = done(await request)
        assert outcome.source is ResponseSource.ORIGINAL
        assert len(a.log.writes) >= 3
        assert set(a.sent_seqs()) == {2}, "nothing was visible, so nothing else was free"
        assert await it.count(key("K1")) == 1


async def test_a_delayed_write_of_a_withdrawal_that_was_since_rejected_does_not_commit() -> None:
    async with fleet(2) as it:
        a, b = it.replicas
        a.log.on_write(DelayApply(60.0))
        _, second = a.log.pause("before_read"), a.log.pause("before_read")
        _.go_on()
        request = a.start_withdrawal(X, 80, key("K1"))
        await second.reached.wait()
        done(await b.withdraw(X, 50, key("K2")))
        second.go_on()
        outcome = await request
        assert isinstance(outcome, CommandRejected), outcome
        assert outcome.reason.code == "insufficient_funds"
        assert outcome.applied is Applied.NOT_APPLIED
        await a.log.settle()
        assert await it.count(key("K1")) == 0


async def test_a_command_returns_unknown_instead_of_a_rejection_while_its_earlier_write_may_commit() -> (
    None
):
    async with fleet(1) as it:
        (a,) = it.replicas
        a.log.on_write(DelayApply(60.0))
        is_open = iter([True, False])

        def decide(_balance: int) -> NewEvent | Reject:
            return NewEvent(1, b'{"AmountCents":50}') if next(is_open) else Reject("shop_closed")

        command = Command.on(
            account_key(X),
            event_id=key("K1"),
            fingerprint=fingerprint_of(Deposit(X, 50)),
            decide=decide,
            respond=lambda balance, _version: balance,
        )
        outcome = await a.loop.execute(command)
        assert isinstance(outcome, Unresolved), outcome
        await a.log.settle()
        assert await it.count(key("K1")) == 1, "and it did land"
        again = done(await a.deposit(X, 50, EventId(key("K1"))))
        assert again.source is ResponseSource.ORIGINAL


async def test_a_command_fails_if_its_aggregate_is_recreated_at_a_lower_version_before_its_write() -> (
    None
):
    async with fleet(1) as it:
        (a,) = it.replicas
        for name in ("K1", "K2"):
            done(await a.deposit(X, 50, key(name)))
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K3"))
        await pause.reached.wait()
        await it.delete(X, allow_recreate=True)
        await it.write_foreign(X, 7)
        pause.go_on()
        outcome = await request
        assert isinstance(outcome, Fault), outcome
        assert outcome.kind is FaultKind.REGRESSED
        assert len(a.log.writes) == 3


async def test_a_version_conflict_is_reported_as_retryable_once_a_read_shows_the_competing_write() -> (
    None
):
    async with fleet(1, policy=RetryPolicy(attempts_max=1)) as it:
        (a,) = it.replicas
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await it.write_foreign(X, 1)
        pause.go_on()
        outcome = await request
        assert isinstance(outcome, Conflicted), outcome
        assert outcome.is_retryable


@pytest.mark.parametrize("then", [VersionConflictError(expected=1, actual=2), BusyError()])
async def test_a_version_conflict_is_an_unknown_outcome_until_a_read_shows_the_competing_write(
    then,
) -> None:
    """The winner was not durable and its flush failed, so a delayed duplicate can still land."""
    async with fleet(1) as it:
        (a,) = it.replicas
        a.log.on_write(Respond(VersionConflictError(expected=1, actual=2)), *[Respond(then)] * 4)
        outcome = await a.deposit(X, 50, key("K1"))
        assert (type(outcome), outcome.applied) == (Unresolved, Applied.UNKNOWN)
        await it.log.write(a.log.writes[0])
        assert done(await a.deposit(X, 50, key("K1"))).result.balance_cents == 150
