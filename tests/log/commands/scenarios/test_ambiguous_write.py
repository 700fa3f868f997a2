"""A write that timed out may have committed. Its retry reads the log and reuses the sequence."""

from __future__ import annotations

import pytest

from landed.log import RetryPolicy
from landed.log.commands.models import Applied, ResponseSource, Unavailable, Unresolved
from landed.log.errors import BusyError, ConnectFailedError, ReadTimeoutError
from tests.log.commands.scenarios.faulty_log import DelayApply, LoseRequest, LoseResponse, Respond
from tests.log.commands.scenarios.fleet import X, expect_done, key, open_fleet, until
from tests.support.commit_gate import SqliteGate

MANY_ATTEMPTS = RetryPolicy(attempts_max=9)


async def test_a_command_whose_write_response_is_lost_finds_its_event_in_the_log_and_does_not_resend():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        a.log.on_write(LoseResponse())
        outcome = expect_done(await a.deposit(X, 50, key("K1")))
        assert outcome.result.balance_cents == 150
        assert outcome.source is ResponseSource.ORIGINAL
        assert a.sent_seqs() == [2], "the catch-up must find the event before a resend"
        assert expect_done(await b.deposit(X, 50, key("K1"))).results == outcome.results
        assert await fleet.count(key("K1")) == 1


async def test_a_write_that_never_reached_the_log_is_resent_with_the_same_client_sequence() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(LoseRequest())
        outcome = expect_done(await a.deposit(X, 50, key("K1")))
        assert outcome.source is ResponseSource.FRESH
        assert a.sent_seqs() == [2, 2]
        assert await fleet.count(key("K1")) == 1


async def test_a_lost_write_is_resent_with_its_client_sequence_even_if_a_higher_one_becomes_known():
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(LoseRequest())
        request = a.start_deposit(X, 50, key("K1"))
        await until(lambda: any(name == "loop.backed_off" for name, _ in a.emitted))
        await a.projection.raise_floor(a.key_of(X), 40)
        expect_done(await request)
        assert a.sent_seqs() == [2, 2]


async def test_a_command_whose_three_write_attempts_are_all_lost_returns_an_unknown_outcome():
    async with open_fleet(1, policy=RetryPolicy(attempts_max=3)) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(LoseRequest(), LoseRequest(), LoseRequest())
        outcome = await a.deposit(X, 50, key("K1"))
        assert isinstance(outcome, Unresolved)
        assert outcome.applied is Applied.UNKNOWN
        assert outcome.attempts == 3
        again = expect_done(await a.deposit(X, 50, key("K1")))
        assert again.result.balance_cents == 150
        assert await fleet.count(key("K1")) == 1


async def test_a_command_whose_last_attempt_loses_its_response_finds_its_event_in_the_log_and_succeeds():
    async with open_fleet(1, policy=RetryPolicy(attempts_max=1)) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(LoseResponse())
        outcome = expect_done(await a.deposit(X, 50, key("K1")))
        assert outcome.source is ResponseSource.ORIGINAL


@pytest.mark.parametrize("engine", ["memory"], indirect=True)
async def test_a_command_succeeds_with_one_event_if_its_timed_out_write_commits_after_a_delay():
    async with open_fleet(1, policy=MANY_ATTEMPTS) as fleet:
        (a,) = fleet.replicas
        await a.loop.read_state(a.key_of(X))
        SqliteGate(fleet.engine, rejects_early=True).slow_s = 0.3
        a.log.on_write(DelayApply(0.0))
        outcome = expect_done(await a.deposit(X, 50, key("K1")))
        assert outcome.source is ResponseSource.ORIGINAL
        assert set(a.sent_seqs()) == {2}
        assert await fleet.count(key("K1")) == 1


async def test_a_command_that_cannot_reach_the_log_is_reported_as_not_applied() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        a.log.on_write(*[Respond(ConnectFailedError("refused"))] * 5)
        for replica in (a, b):
            b.log.is_down = True
            outcome = await replica.deposit(X, 50, key(f"K {replica.name}"))
            assert isinstance(outcome, Unavailable)
            assert outcome.applied is Applied.NOT_APPLIED
            assert outcome.is_retryable


async def test_a_command_waits_for_the_retry_after_delay_of_a_busy_log() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(Respond(BusyError(retry_after_s=2.0)))
        started = fleet.clock.monotonic_ms()
        outcome = expect_done(await a.deposit(X, 50, key("K1")))
        assert outcome.source is ResponseSource.FRESH
        assert fleet.clock.monotonic_ms() - started >= 2000


async def test_a_commands_outcome_stays_unknown_if_the_log_becomes_unreachable_after_a_lost_write():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        expect_done(await b.deposit(X, 1, key("so that both know the account")))
        a.log.on_write(LoseRequest(), *[Respond(ConnectFailedError("refused"))] * 4)
        b.log.on_write(LoseRequest())
        b.log.on_read(*[Respond(ReadTimeoutError())] * 5)
        for replica in (a, b):
            outcome = await replica.deposit(X, 50, key(f"K {replica.name}"))
            assert isinstance(outcome, Unresolved), outcome
            assert outcome.applied is Applied.UNKNOWN


async def test_a_command_sends_no_write_after_its_deadline() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        pause = a.log.pause("after_read")
        late = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await fleet.pass_time(21.0)
        pause.resume()
        outcome = await late
        assert isinstance(outcome, Unavailable)
        assert a.log.writes == []
