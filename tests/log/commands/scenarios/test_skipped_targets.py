"""A command that reads a second account without changing it: a withdrawal with a guarantor."""

from __future__ import annotations

from dataclasses import replace

import pytest

from demo.banking.decide import command_of
from demo.banking.domain import Transfer, Withdrawal
from landed.log import Accept, CommandRejected
from landed.log.commands.models import Applied, ResponseSource, Unresolved
from landed.log.errors import (
    AggregateMissingError,
    ConnectFailedError,
    SequenceTakenError,
    VersionConflictError,
)
from tests.log.commands.scenarios.faulty_log import DelayApply, LoseRequest, Pass, Respond
from tests.log.commands.scenarios.fleet import X, Y, expect_done, key, open_fleet

GUARANTEED_WITHDRAWAL = Withdrawal(X, 30, guarantor=Y)
K1 = key("K1")


async def test_a_skipped_target_gets_no_event_and_a_retry_gets_its_current_state() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.fund(Y, 50)
        first = expect_done(await a.execute(GUARANTEED_WITHDRAWAL, K1))
        assert (first.versions, [one.balance_cents for one in first.results]) == ((2, 1), [70, 50])
        expect_done(await b.withdraw(Y, 50, key("K2")))
        for replica in (a, b):
            again = expect_done(await replica.execute(GUARANTEED_WITHDRAWAL, K1))
            assert (again.source, again.result) == (ResponseSource.REBUILT, first.result)
            assert again.results[1].balance_cents == 0


async def test_a_skipped_target_that_was_never_written_is_not_created() -> None:
    command = command_of(GUARANTEED_WITHDRAWAL, K1)
    unconditional = replace(command, decide=lambda _: command.decide((100, 100)))
    async with open_fleet(2) as fleet:
        for replica in fleet.replicas:
            assert expect_done(await replica.loop.execute(unconditional)).versions == (2, 0)
        assert await fleet.history(Y) == []


async def test_a_retry_does_not_take_an_unreadable_first_target_for_a_skipped_one() -> None:
    command = replace(command_of(Transfer(X, Y, 30), K1), may_skip_targets=True)
    hidden = AggregateMissingError(code=1001)
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        expect_done(await a.loop.execute(command))
        a.reset_projection()
        a.log.on_read(Pass(), Respond(hidden))  # Y is read first, and shows the commit
        a.log.on_details(hidden)
        again = expect_done(await a.loop.execute(command))
        assert [one.balance_cents for one in again.results] == [70, 30]


async def test_a_command_is_decided_again_if_a_skipped_target_changes_before_its_write() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.fund(Y, 50)
        pause = a.log.pause("before_send")
        request = a.start(GUARANTEED_WITHDRAWAL, K1)
        await pause.reached.wait()
        expect_done(await b.withdraw(Y, 50, key("K2")))
        pause.resume()
        assert isinstance(await request, CommandRejected)


async def test_a_command_may_not_skip_its_first_target() -> None:
    command = command_of(GUARANTEED_WITHDRAWAL, K1)
    swapped = replace(command, decide=lambda _: Accept(command.decide((100, 100)).events[::-1]))
    async with open_fleet(1) as fleet:
        with pytest.raises(ValueError, match="at least one event for the first of the 2 targets"):
            await fleet.replicas[0].loop.execute(swapped)


async def test_a_write_that_commits_between_the_reads_of_two_targets_is_not_reported_as_rejected():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.fund(Y, 50)
        a.log.on_write(LoseRequest())
        reads = [a.log.pause("before_read") for _ in range(4)]
        for pause in reads[:3]:  # both of the first attempt, and the first of the second
            pause.resume()
        request = a.start(GUARANTEED_WITHDRAWAL, K1)
        await reads[3].reached.wait()
        await fleet.log.write(a.log.writes[0])
        expect_done(await b.withdraw(Y, 50, key("K2")))
        reads[3].resume()
        assert expect_done(await request).result.balance_cents == 70


async def test_a_change_to_a_skipped_target_alone_does_not_prove_that_a_duplicate_write_failed():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.fund(Y, 50)
        # The write loses to one whose flush then fails, so its delayed duplicate commits.
        a.log.on_write(Respond(VersionConflictError(expected=1, actual=2)))
        reads = [a.log.pause("before_read") for _ in range(4)]
        for pause in reads[:2]:
            pause.resume()
        request = a.start(GUARANTEED_WITHDRAWAL, K1)
        await reads[2].reached.wait()
        await fleet.log.write(a.log.writes[0])
        expect_done(await b.withdraw(Y, 50, key("K2")))
        reads[2].resume()
        await reads[3].reached.wait()
        a.log.is_down = True
        reads[3].resume()
        assert (await request).applied is Applied.UNKNOWN


async def test_another_requests_sequence_on_a_skipped_target_does_not_end_an_unknown_write():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.fund(Y, 50)
        # The second attempt holds the first one's sequences, of which Y's is used by then.
        a.log.on_write(Respond(ConnectFailedError("refused")), DelayApply(60))
        pause = a.log.pause("before_send")
        request = a.start(GUARANTEED_WITHDRAWAL, K1)
        await pause.reached.wait()
        expect_done(await b.deposit(Y, 1, key("K2")))
        second, third = a.log.pause("before_send"), a.log.pause("before_send")
        pause.resume()
        second.resume()
        await third.reached.wait()
        a.log.is_down = True
        third.resume()
        assert (await request).applied is Applied.UNKNOWN
        await a.log.wait_for_delayed_writes()
        assert await fleet.count(K1) == 1


async def test_another_requests_sequence_on_a_skipped_target_does_not_explain_a_taken_sequence():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await fleet.fund(Y, 50)
        a.log.on_write(Respond(SequenceTakenError(highest_seq=2, attempted_seq=2)))
        pause = a.log.pause("before_send")
        request = a.start(GUARANTEED_WITHDRAWAL, K1)
        await pause.reached.wait()
        expect_done(await b.deposit(Y, 1, key("K2")))
        pause.resume()
        assert isinstance(await request, Unresolved)
        assert len(a.log.writes) == 1
