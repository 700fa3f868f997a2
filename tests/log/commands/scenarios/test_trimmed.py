"""Commands on trimmed and deleted aggregates."""

from __future__ import annotations

from landed.log.commands.models import (
    Applied,
    Fault,
    FaultKind,
    ResponseSource,
    StateAt,
    Unresolved,
)
from landed.log.errors import SequenceTakenError
from tests.log.commands.scenarios.faulty_log import ReportVersion, Respond
from tests.log.commands.scenarios.fleet import Fleet, Replica, X, expect_done, key, open_fleet
from tests.log.commands.scenarios.snapshots import SnapshotAccounts, take_snapshot


async def _six_versions(fleet: Fleet, *replicas: Replica) -> None:
    for number in range(5):
        await fleet.fund(X, 1, name=f"event {number}")
    for replica in replicas:
        await replica.loop.read_state(replica.key_of(X))


async def test_a_command_finds_the_duplicate_that_used_its_client_sequence_on_a_trimmed_account():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await _six_versions(fleet, a, b)
        await fleet.trim(X, 5)
        # The first attempt uses the cached state, and the second one follows a read.
        a.log.on_write(*[Respond(SequenceTakenError(highest_seq=7, attempted_seq=7))] * 2)
        pause = a.log.pause("after_read")
        request = a.start_deposit(X, 50, key("K1"))
        await pause.reached.wait()
        await b.deposit(X, 50, key("K1"))
        pause.resume()
        outcome = expect_done(await request)
        assert outcome.source is ResponseSource.ORIGINAL
        requested = [r.filters.from_version for r in a.log.reads if r.filters.min_client_seq == 7]
        assert requested == [1, 5]
        assert a.owner_queries() == ["held by this request"]


async def test_a_command_returns_unknown_if_a_trimmed_event_used_its_client_sequence_and_a_retry_commits():
    async with open_fleet(1, domain=SnapshotAccounts()) as fleet:
        (a,) = fleet.replicas
        await _six_versions(fleet)
        await take_snapshot(fleet, X, 105)
        await fleet.trim(X, 7)
        outcome = await a.deposit(X, 50, key("K1"))
        assert isinstance(outcome, Unresolved), outcome
        assert outcome.applied is Applied.UNKNOWN
        assert a.sent_seqs() == [1], "only the caller's retry may use a new sequence"
        again = expect_done(await a.deposit(X, 50, key("K1")))
        assert a.sent_seqs() == [1, 7]
        assert (again.source, again.result.balance_cents) == (ResponseSource.FRESH, 155)


async def test_a_replica_without_cached_state_fails_on_a_trimmed_account_that_has_no_snapshot():
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await _six_versions(fleet, a)
        await fleet.trim(X, 5)
        b.reset_projection()
        outcome = await b.deposit(X, 50, key("K1"))
        assert isinstance(outcome, Fault), outcome
        assert (outcome.kind, outcome.applied) == (FaultKind.TRIMMED, Applied.NOT_APPLIED)
        assert b.log.writes == []
        assert isinstance(await b.loop.read_state(b.key_of(X)), Fault)
        assert expect_done(await a.deposit(X, 50, key("K1"))).result.balance_cents == 155


async def test_a_replica_without_cache_loads_a_trimmed_account_from_its_snapshot() -> None:
    async with open_fleet(2, domain=SnapshotAccounts()) as fleet:
        a, b = fleet.replicas
        await _six_versions(fleet, a)
        await take_snapshot(fleet, X, 105)
        await fleet.trim(X, 7)
        b.reset_projection()
        assert await b.loop.read_state(b.key_of(X)) == StateAt(105, 7)
        first = expect_done(await a.deposit(X, 50, key("K1")))
        assert first.result.balance_cents == 155
        again = expect_done(await b.deposit(X, 50, key("K1")))
        assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)


async def test_a_deleted_account_rejects_new_commands_but_replays_stored_responses() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        first = expect_done(await a.deposit(X, 50, key("K1")))
        await fleet.delete(X, allow_recreate=False)
        for replica in (a, b):
            outcome = await replica.deposit(X, 1, key(f"K {replica.name}"))
            assert isinstance(outcome, Fault), outcome
            assert (outcome.kind, outcome.applied) == (FaultKind.CLOSED, Applied.NOT_APPLIED)
            seen = await replica.loop.read_state(replica.key_of(X))
            assert isinstance(seen, Fault), "a deleted account must not appear empty"
        assert await fleet.history(X) == []
        again = expect_done(await a.deposit(X, 50, key("K1")))
        assert (again.source, again.results) == (ResponseSource.ORIGINAL, first.results)


async def test_a_deleted_account_is_not_recreated_even_where_the_log_would_allow_it() -> None:
    async with open_fleet(2) as fleet:
        a, b = fleet.replicas
        await a.deposit(X, 50, key("K1"))
        await fleet.delete(X, allow_recreate=True)
        outcome = await a.deposit(X, 1, key("K2"))
        assert isinstance(outcome, Fault), outcome
        assert outcome.kind is FaultKind.CLOSED
        assert a.log.details_requested == 1
        cold = await b.deposit(X, 1, key("K3"))
        assert isinstance(cold, Fault), cold
        assert cold.kind is FaultKind.CLOSED, "the conflict must lead to a details request"
        assert b.log.details_requested == 1
        assert await fleet.history(X) == []


async def test_a_command_whose_write_commits_at_an_unexpected_version_returns_an_error_marked_as_applied():
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        a.log.on_write(ReportVersion(7))
        outcome = await a.deposit(X, 50, key("K1"))
        assert isinstance(outcome, Fault), outcome
        assert (outcome.kind, outcome.applied) == (FaultKind.REGRESSED, Applied.APPLIED)
        (view,) = await a.projection.load((a.key_of(X),), key("K1"), fleet.domain)
        assert view.version == 1, "the cursor did not move"
        assert view.recorded is not None, "the response is still stored"


async def test_a_command_fails_without_writing_if_the_history_has_an_unknown_event_type() -> None:
    async with open_fleet(1) as fleet:
        (a,) = fleet.replicas
        await take_snapshot(fleet, X, 100)
        fleet.unreadable.add(X)
        outcome = await a.deposit(X, 1, key("K1"))
        assert isinstance(outcome, Fault), outcome
        assert outcome.kind is FaultKind.UNDECODABLE
        assert a.log.writes == []
