"""Error 2013: an uncommitted write holds the client sequence, and may still be rolled back."""

from __future__ import annotations

from landed.log.commands.models import ResponseSource
from landed.log.errors import SequenceInFlightError, SequenceTakenError
from tests.log.commands.scenarios.faulty_log import Respond
from tests.log.commands.scenarios.fleet import X, expect_done, key, open_fleet

IN_FLIGHT = SequenceInFlightError(highest_seq=2, attempted_seq=2)
TAKEN = SequenceTakenError(highest_seq=2, attempted_seq=2)


async def test_a_command_returns_the_original_response_once_its_in_flight_duplicate_commits():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        a.log.on_write(Respond(IN_FLIGHT), Respond(IN_FLIGHT), Respond(TAKEN))
        first, second, third = [a.log.pause("after_read") for _ in range(3)]
        first.resume()
        second.resume()
        request = a.start_deposit(X, 50, key("K1"))
        await third.reached.wait()
        await b.deposit(X, 50, key("K1"))
        third.resume()
        outcome = expect_done(await request)
        assert outcome.source is ResponseSource.ORIGINAL
        assert a.sent_seqs() == [2, 2, 2]
        assert await fleet.count(key("K1")) == 1


async def test_a_command_resends_its_client_sequence_if_the_uncommitted_write_holding_it_rolls_back():
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(Respond(IN_FLIGHT))
        outcome = expect_done(await a.deposit(X, 50, key("K1")))
        assert outcome.source is ResponseSource.FRESH
        assert a.sent_seqs() == [2, 2]
        assert await fleet.count(key("K1")) == 1
