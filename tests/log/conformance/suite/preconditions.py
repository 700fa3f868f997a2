"""Requirements: shape, existence, the expected version, and the order of the checks."""

from __future__ import annotations

from uuid import UUID

from landed.log.model import (
    AggregateClosed,
    AggregateMissing,
    Appended,
    Busy,
    Deleted,
    Event,
    GetDetails,
    Misrouted,
    NoEvents,
    Part,
    ReservedType,
    SequenceTaken,
    Unknown,
    VersionConflict,
    Write,
)
from tests.log.conformance.suite.harness import (
    A,
    B,
    EngineUnderTest,
    count,
    delete,
    expect,
    key,
    part,
    write,
)
from tests.log.conformance.suite.registry import requirement


@requirement()
async def a_malformed_write_is_rejected_before_its_expected_version_is_checked(
    trial: EngineUnderTest,
) -> None:
    assert await trial.ask(write(key())) == NoEvents(key())
    reserved = Event.new(0, b"", client_seq=6, event_id=None)
    bad = Write.to(key(), (reserved,), client_id=A, expected_version=5)
    assert await trial.ask(bad) == ReservedType(key(), 6)
    both = Write(A, (part(key(), 1, at=9), Part(key(2), (reserved,), 0, True, True)))
    assert await trial.ask(both) == ReservedType(key(2), 6)
    assert await trial.ask(GetDetails(key())) == AggregateMissing(key())


@requirement()
async def a_write_that_forbids_creation_does_not_create_a_missing_aggregate(
    trial: EngineUnderTest,
) -> None:
    assert await trial.ask(write(key(), 1, create=False)) == AggregateMissing(key())
    assert await trial.ask(GetDetails(key())) == AggregateMissing(key())


@requirement()
async def existence_is_checked_before_the_expected_version(trial: EngineUnderTest) -> None:
    assert await trial.ask(write(key(), 1, at=0, create=False)) == AggregateMissing(key())
    assert await trial.ask(write(key(), 1, at=7)) == VersionConflict(key(), 7, 0)


@requirement()
async def a_write_with_a_version_conflict_appends_nothing(trial: EngineUnderTest) -> None:
    assert await trial.land(write(key(), 1, at=0)) == 1
    assert await trial.land(write(key(), 2, at=1)) == 2
    assert await trial.ask(write(key(), 3, at=1)) == VersionConflict(key(), 1, 2)
    assert await trial.versions(key()) == [1, 2]
    assert await trial.land(write(key(), 3, at=2)) == 3


@requirement()
async def a_write_that_expects_version_zero_conflicts_with_an_existing_aggregate(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1))
    assert await trial.ask(write(key(), 2, at=0)) == VersionConflict(key(), 0, 1)


@requirement()
async def a_write_without_an_expected_version_succeeds_at_any_version(
    trial: EngineUnderTest,
) -> None:
    for seq in range(1, 6):
        assert await trial.land(write(key(), seq)) == seq
    assert await trial.land(write(key(), 1, client=B, create=False)) == 6


@requirement()
async def only_one_of_concurrent_writes_with_the_same_expected_version_succeeds(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1))
    responses = await trial.submit_all(
        Write.to(
            key(), write(key(), 1).parts[0].events, client_id=UUID(int=50 + n), expected_version=1
        )
        for n in range(16)
    )
    assert (count(Appended, responses), count(VersionConflict, responses)) == (1, 15)
    assert await trial.versions(key()) == [1, 2]


@requirement()
async def only_one_of_concurrent_writes_that_create_an_aggregate_succeeds(
    trial: EngineUnderTest,
) -> None:
    responses = await trial.submit_all(
        Write.to(
            key(), write(key(), 1).parts[0].events, client_id=UUID(int=50 + n), expected_version=0
        )
        for n in range(16)
    )
    assert (count(Appended, responses), count(VersionConflict, responses)) == (1, 15)
    (batch,) = await trial.batches(key())
    assert (batch.version, len(batch.events)) == (1, 1)


@requirement()
async def the_expected_version_is_checked_before_the_client_sequence(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1))
    await trial.land(write(key(), 2))
    assert await trial.ask(write(key(), 2, at=1)) == VersionConflict(key(), 1, 2)
    assert await trial.ask(write(key(), 2, at=2)) == SequenceTaken(key(), 2, 2)
    assert await trial.land(write(key(), 3, at=2)) == 3


@requirement()
async def a_retry_of_a_committed_write_conflicts_until_its_expected_version_is_updated(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1, at=0))
    assert await trial.ask(write(key(), 1, at=0)) == VersionConflict(key(), 0, 1)
    assert await trial.ask(write(key(), 1, at=1)) == SequenceTaken(key(), 1, 1)
    assert await trial.written(key()) == [(A, 1)]


@requirement()
async def the_expected_version_check_counts_pending_writes(trial: EngineUnderTest) -> None:
    trial.hold()
    first = trial.ask(write(key(), 1, at=0))
    second = trial.ask(write(key(), 2, at=1))
    stale = trial.ask(write(key(), 3, at=0))
    trial.release()
    assert await first == Appended((1,))
    assert await second == Appended((2,))
    assert await stale == VersionConflict(key(), 0, 2)


@requirement()
async def a_write_queued_behind_a_delete_succeeds_if_the_delete_fails_to_commit(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1))
    trial.hold()
    gone = trial.ask(delete(key()))
    closed = trial.ask(write(key(), 2))
    missing = trial.ask(delete(key(), at=1))
    trial.fail_next()
    trial.release()
    expect(Unknown, await gone)
    assert await closed == Appended((2,)), "the delete never happened, so nothing was closed"
    assert await missing == VersionConflict(key(), 1, 2)
    assert await trial.versions(key()) == [1, 2]


@requirement()
async def a_write_queued_behind_a_delete_is_rejected_if_the_delete_commits(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1))
    trial.hold()
    gone = trial.ask(delete(key()))
    closed = trial.ask(write(key(), 2))
    missing = trial.ask(delete(key()))
    trial.release()
    assert await gone == Deleted()
    assert await closed == AggregateClosed(key())
    assert await missing == AggregateMissing(key())


@requirement()
async def a_write_completes_after_its_caller_stops_waiting(trial: EngineUnderTest) -> None:
    trial.hold()
    trial.ask(write(key(), 1)).cancel()
    behind = trial.ask(write(key(2), 1))
    trial.release()
    await behind
    assert await trial.written(key()) == [(A, 1)]


@requirement(num_shards=4)
async def an_empty_or_cross_shard_request_is_rejected_before_other_checks(
    trial: EngineUnderTest,
) -> None:
    nothing = expect(Misrouted, await trial.ask(Write(A, ())))
    assert (nothing.is_nothing, nothing.num_shards) == (True, 4)
    assert expect(Misrouted, await trial.ask(delete())).is_nothing
    apart = expect(Misrouted, await trial.ask(Write(A, (part(key(1)), part(key(2), 1)))))
    assert (apart.is_nothing, apart.num_shards) == (False, 4)


@requirement()
async def a_request_that_names_an_aggregate_twice_is_rejected_and_changes_nothing(
    trial: EngineUnderTest,
) -> None:
    expect(Misrouted, await trial.ask(Write(A, (part(key(), 1), part(key(), 2)))))
    assert await trial.ask(GetDetails(key())) == AggregateMissing(key())
    await trial.land(write(key(), 1))
    expect(Misrouted, await trial.ask(delete(key(), key())))
    assert await trial.versions(key()) == [1]


@requirement(queued_writes_max=3)
async def a_write_is_rejected_as_busy_while_the_write_queue_is_full(
    trial: EngineUnderTest,
) -> None:
    trial.hold()
    accepted = [trial.ask(write(key(), seq)) for seq in (1, 2, 3)]
    assert await trial.ask(write(key(), 4)) == Busy()
    trial.release()
    assert [await response for response in accepted] == [Appended((n,)) for n in (1, 2, 3)]
    assert await trial.land(write(key(), 4)) == 4
    assert await trial.versions(key()) == [1, 2, 3, 4]


@requirement(queued_bytes_max=1000)
async def a_write_is_rejected_as_busy_while_the_write_queue_is_at_its_byte_limit(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(key(), 1))
    trial.hold()
    large = trial.ask(write(key(), 2, value=bytes(1_000)))
    assert await trial.ask(write(key(), 3)) == Busy()
    trial.release()
    assert await large == Appended((2,))
    assert await trial.land(write(key(), 3)) == 3
