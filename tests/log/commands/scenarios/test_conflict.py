"""After a version conflict, a command reads the log, decides again and recomputes its sequence."""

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
from tests.log.commands.scenarios.fleet import X, expect_done, key, open_fleet, until
from tests.support.commit_gate import SqliteGate

MANY_ATTEMPTS = RetryPolicy(attempts_max=9)


async def test_a_version_conflict_with_another_service_is_retried_with_the_same_client_sequence():
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await fleet.deposit_as_other_client(X, 7, client_seq=900)
        pause.resume()
        outcome = expect_done(await request)
        assert (outcome.result.balance_cents, outcome.result.aggregate_version) == (157, 3)
        assert a.sent_seqs() == [2, 2]


async def test_a_version_conflict_with_another_replica_is_retried_with_a_new_client_sequence():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await b.deposit(X, 7, key("K2"))
        pause.resume()
        assert expect_done(await request).result.balance_cents == 157
        assert a.sent_seqs() == [2, 3], "the other replica has used sequence 2"
        assert a.owner_queries() == []


@pytest.mark.parametrize("engine", ["memory"], indirect=True)
async def test_a_version_conflict_after_a_write_timeout_does_not_duplicate_the_deposit() -> None:
    async with open_fleet(1, policy=MANY_ATTEMPTS) as fleet:
        (a,) = fleet.replicas
        await a.loop.read_state(account_key(X))
        gate = SqliteGate(fleet.engine, rejects_early=True)
        gate.hold()
        a.log.on_write(DelayApply(0.0))
        request = a.start_deposit(X, 50, key("K1"))
        await until(lambda: len(a.log.writes) >= 3)
        gate.release()
        outcome = expect_done(await request)
        assert outcome.source is ResponseSource.ORIGINAL
        assert len(a.log.writes) >= 3
        assert set(a.sent_seqs()) == {2}, "no read has shown sequence 2 as used"
        assert await fleet.count(key("K1")) == 1


async def test_a_delayed_write_of_a_withdrawal_that_was_since_rejected_does_not_commit() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        a.log.on_write(DelayApply(60.0))
        _, second = a.log.pause("before_read"), a.log.pause("before_read")
        _.resume()
        request = a.start_withdrawal(X, 80, key("K1"))
        await second.reached.wait()
        expect_done(await b.withdraw(X, 50, key("K2")))
        second.resume()
        outcome = await request
        assert isinstance(outcome, CommandRejected), outcome
        assert outcome.reason.code == "insufficient_funds"
        assert outcome.applied is Applied.NOT_APPLIED
        await a.log.wait_for_delayed_writes()
        assert await fleet.count(key("K1")) == 0


async def test_a_command_returns_unknown_instead_of_a_rejection_while_its_earlier_write_may_commit():
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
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
        await a.log.wait_for_delayed_writes()
        assert await fleet.count(key("K1")) == 1, "the delayed write must have committed"
        again = expect_done(await a.deposit(X, 50, EventId(key("K1"))))
        assert again.source is ResponseSource.ORIGINAL


async def test_a_command_fails_if_its_aggregate_is_recreated_at_a_lower_version_before_its_write():
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        for name in ("K1", "K2"):
            expect_done(await a.deposit(X, 50, key(name)))
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K3"))
        await pause.reached.wait()
        await fleet.delete(X, allow_recreate=True)
        await fleet.deposit_as_other_client(X, 7)
        pause.resume()
        outcome = await request
        assert isinstance(outcome, Fault), outcome
        assert outcome.kind is FaultKind.REGRESSED
        assert len(a.log.writes) == 3


async def test_a_version_conflict_is_reported_as_retryable_once_a_read_shows_the_competing_write():
    async with open_fleet(1, policy=RetryPolicy(attempts_max=1)) as fleet:
        (a,) = fleet.replicas
        pause = a.log.pause("before_send")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await fleet.deposit_as_other_client(X, 1)
        pause.resume()
        outcome = await request
        assert isinstance(outcome, Conflicted), outcome
        assert outcome.is_retryable


@pytest.mark.parametrize("then", [VersionConflictError(expected=1, actual=2), BusyError()])
async def test_a_version_conflict_is_an_unknown_outcome_until_a_read_shows_the_competing_write(
    then,
) -> None:
    """The competing write may fail to commit, so a delayed duplicate can still succeed."""
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(Respond(VersionConflictError(expected=1, actual=2)), *[Respond(then)] * 4)
        outcome = await a.deposit(X, 50, key("K1"))
        assert (type(outcome), outcome.applied) == (Unresolved, Applied.UNKNOWN)
        await fleet.log.write(a.log.writes[0])
        assert expect_done(await a.deposit(X, 50, key("K1"))).result.balance_cents == 150
