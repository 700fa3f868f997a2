"""Building and validating a ``Command``."""

from __future__ import annotations

from uuid import UUID

import pytest

from demo.banking.domain import Deposit, fingerprint_of
from landed.log import Accept, Command, CommandRejected, Done, NewEvent, fingerprint
from landed.log.ids import AggregateKey
from tests.log.commands.scenarios.fleet import X, key, open_fleet

KEY = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
EVENT = NewEvent(1, b'{"AmountCents":5}')


def _command(decision: object, **changes: object) -> Command[int, int]:
    made: dict[str, object] = {
        "event_id": key("K1"),
        "fingerprint": b"f",
        "decide": lambda _state: decision,
        "respond": lambda state, version: (state, version),
        **changes,
    }
    return Command.on(KEY, **made)


def test_creating_a_command_without_an_aggregate_or_with_a_nil_uuid_key_raises() -> None:
    with pytest.raises(ValueError, match="nil UUID"):
        _command(EVENT, event_id=UUID(int=0))
    with pytest.raises(ValueError, match="at least one target"):
        Command(
            event_id=key("K1"),
            fingerprint=b"",
            targets=(),
            decide=lambda _states: Accept(()),
            respond=lambda *_: None,
        )


async def test_a_commands_events_are_written_in_one_batch_with_consecutive_client_sequences():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        command = Command.on(
            a.key_of(X),
            event_id=key("K1"),
            fingerprint=fingerprint_of(Deposit(X, 5)),
            decide=lambda _balance: [EVENT, EVENT, EVENT],
            respond=lambda balance, version: (balance, version),
        )
        fleet.expired.add(key("K1"))  # or the audit would take the three events for duplicates
        first = await a.loop.execute(command)
        assert isinstance(first, Done)
        assert first.result == (115, 2), "the result is computed after the last event"
        (batch,) = (await fleet.history(X))[1:]
        assert [event.client_seq for event in batch.events] == [2, 3, 4]
        assert {event.event_id for event in batch.events} == {key("K1")}
        again = await b.loop.execute(command)
        assert isinstance(again, Done)
        assert again.result == (115, 2)
        done = await a.deposit(X, 1, key("K2"))
        assert isinstance(done, Done)
        assert a.sent_seqs() == [2, 5]


async def test_a_command_without_events_raises_and_sends_nothing() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        with pytest.raises(ValueError, match="at least one event for each"):
            await a.loop.execute(_command([]))
        assert a.log.writes == []


async def test_a_command_that_targets_one_aggregate_twice_is_rejected_without_accessing_the_log():
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        command: Command[int, int] = Command(
            event_id=key("K1"),
            fingerprint=b"f",
            targets=(a.key_of(X), a.key_of(X)),
            decide=lambda _states: Accept(((EVENT,), (EVENT,))),
            respond=lambda _key, balance, _version: balance,
        )
        outcome = await a.loop.execute(command)
        assert isinstance(outcome, CommandRejected)
        assert outcome.reason.code == "same_target"
        assert (a.log.reads, a.log.writes) == ([], [])


async def test_an_error_in_a_business_rule_is_raised_before_anything_is_sent() -> None:
    def decide(_balance: int) -> NewEvent:
        raise ZeroDivisionError

    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        command = Command.on(
            a.key_of(X),
            event_id=key("K1"),
            fingerprint=b"",
            decide=decide,
            respond=lambda balance, _version: balance,
        )
        with pytest.raises(ZeroDivisionError):
            await a.loop.execute(command)
        assert a.log.writes == []


async def test_a_command_raises_before_writing_if_its_request_hash_differs_from_that_of_its_events():
    """Otherwise another process would reject the retry as a different request."""
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        command = Command.on(
            a.key_of(X),
            event_id=key("K1"),
            fingerprint=fingerprint("deposit", ("by", 5)),
            decide=lambda _balance: EVENT,
            respond=lambda balance, _version: balance,
        )
        with pytest.raises(ValueError, match=r"deposit\\nby:5.*Accounts\.fingerprint_of.*cents:5"):
            await a.loop.execute(command)
        assert a.log.writes == []
