"""Requirements: one write to several aggregates is all or nothing."""

from __future__ import annotations

from landed.log.model import (
    AggregateMissing,
    Appended,
    Delete,
    DeletePart,
    Details,
    GetDetails,
    Misrouted,
    NoEvents,
    Part,
    SequenceTaken,
    Unknown,
    VersionConflict,
    Write,
)
from tests.log.conformance.suite.harness import (
    A,
    EngineUnderTest,
    count,
    delete,
    expect,
    key,
    part,
    write,
)
from tests.log.conformance.suite.registry import requirement

HERE = key(1)
THERE = key(2)


@requirement()
async def two_aggregates_are_created_in_one_write(trial: EngineUnderTest) -> None:
    created = Write(A, (part(HERE, 1, at=0), part(THERE, 1, at=0)))
    assert await trial.ask(created) == Appended((1, 1))
    assert await trial.versions(HERE) == await trial.versions(THERE) == [1]


@requirement()
async def one_version_conflict_rejects_a_whole_multi_aggregate_write(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(HERE, 1))
    await trial.land(write(THERE, 1))
    stale = Write(A, (part(HERE, 2, at=1), part(THERE, 2, at=0)))
    assert await trial.ask(stale) == VersionConflict(THERE, 0, 1)
    assert await trial.written(HERE) == await trial.written(THERE) == [(A, 1)]
    right = Write(A, (part(HERE, 2, at=1), part(THERE, 2, at=1)))
    assert await trial.ask(right) == Appended((2, 2))


@requirement()
async def only_one_of_two_multi_aggregate_writes_racing_for_an_aggregate_commits(
    trial: EngineUnderTest,
) -> None:
    shared, left, right = key(1), key(2), key(3)
    await trial.land(write(shared, 1))
    responses = await trial.submit_all(
        Write(A, (part(other, seq, at=0), part(shared, seq, at=1)))
        for other, seq in ((left, 2), (right, 3))
    )
    assert responses == [Appended((1, 2)), VersionConflict(shared, 1, 2)]
    assert await trial.written(shared) == [(A, 1), (A, 2)]
    assert await trial.written(left) == [(A, 2)]
    assert await trial.ask(GetDetails(right)) == AggregateMissing(right)


@requirement(num_shards=8)
async def a_multi_aggregate_write_is_accepted_only_within_one_shard(
    trial: EngineUnderTest,
) -> None:
    apart = Write(A, (part(key(1), 1), part(key(2), 1)))
    rejection = expect(Misrouted, await trial.ask(apart))
    assert (rejection.is_nothing, rejection.num_shards) == (False, 8)
    for each in (key(1), key(2)):
        assert await trial.ask(GetDetails(each)) == AggregateMissing(each)
    together = Write(A, (part(key(1), 1), part(key(9), 1), part(key(17), 1)))
    assert await trial.ask(together) == Appended((1, 1, 1))


@requirement()
async def a_write_is_rejected_if_one_aggregate_has_neither_events_nor_an_expected_version(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(HERE, 1))
    assert await trial.ask(Write(A, (part(HERE, 2), part(THERE)))) == NoEvents(THERE)
    assert await trial.written(HERE) == [(A, 1)]
    assert await trial.land(write(HERE, 2)) == 2


@requirement()
async def a_write_can_check_the_version_of_an_aggregate_that_it_does_not_change(
    trial: EngineUnderTest,
) -> None:
    def guarded(seq: int, version: int) -> Write:
        return Write(A, (part(HERE, seq), Part(THERE, (), version, False, False)))

    assert await trial.ask(guarded(1, 1)) == VersionConflict(THERE, 1, 0)
    assert await trial.ask(guarded(1, 0)) == Appended((1,))
    assert await trial.ask(GetDetails(THERE)) == AggregateMissing(THERE)
    await trial.land(write(THERE, 1))
    assert await trial.ask(guarded(2, 0)) == VersionConflict(THERE, 0, 1)
    assert await trial.ask(guarded(2, 1)) == Appended((2,))
    assert (await trial.versions(HERE), await trial.versions(THERE)) == ([1, 2], [1])
    alone = Write(A, (Part(THERE, (), 1, False, False),))
    assert await trial.ask(alone) == NoEvents(THERE)
    await trial.ask(delete(THERE, at=1))
    assert await trial.ask(guarded(3, 1)) == AggregateMissing(THERE)


@requirement()
async def only_one_of_two_writes_that_each_check_what_the_other_changes_succeeds(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(HERE, 1))
    await trial.land(write(THERE, 1))
    responses = await trial.submit_all(
        Write(A, (part(changed, 2, at=1), Part(guarded, (), 1, False, False)))
        for changed, guarded in ((HERE, THERE), (THERE, HERE))
    )
    assert (count(Appended, responses), count(VersionConflict, responses)) == (1, 1)


@requirement()
async def a_multi_aggregate_write_returns_the_error_of_its_first_failing_aggregate(
    trial: EngineUnderTest,
) -> None:
    await trial.land(write(HERE, 1))
    await trial.land(write(THERE, 1))
    taken_then_stale = Write(A, (part(HERE, 1), part(THERE, 2, at=0)))
    assert await trial.ask(taken_then_stale) == SequenceTaken(HERE, 1, 1)
    stale_then_taken = Write(A, (part(THERE, 2, at=0), part(HERE, 1)))
    assert await trial.ask(stale_then_taken) == VersionConflict(THERE, 0, 1)


@requirement()
async def all_version_conflicts_are_reported_at_once(trial: EngineUnderTest) -> None:
    await trial.land(write(HERE, 1))
    await trial.land(write(THERE, 1))
    parts = part(HERE, 2, at=0), part(key(3), 2, at=0), Part(THERE, (), 7, False, False)
    assert await trial.ask(Write(A, parts)) == VersionConflict(HERE, 0, 1, ((THERE, 7, 1),))
    stale = tuple(DeletePart(each, 9, False, False) for each in (HERE, THERE))
    assert await trial.ask(Delete(A, stale)) == VersionConflict(HERE, 9, 1, ((THERE, 9, 1),))


@requirement()
async def a_multi_aggregate_retry_with_updated_expected_versions_is_rejected_as_a_duplicate(
    trial: EngineUnderTest,
) -> None:
    transfer = Write(A, (part(HERE, 1, at=0), part(THERE, 1, at=0)))
    await trial.ask(transfer)
    assert await trial.ask(transfer) == VersionConflict(HERE, 0, 1, ((THERE, 0, 1),))
    refreshed = Write(A, (part(HERE, 1, at=1), part(THERE, 1, at=1)))
    assert await trial.ask(refreshed) == SequenceTaken(HERE, 1, 1)
    assert await trial.written(HERE) == await trial.written(THERE) == [(A, 1)]


@requirement()
async def a_multi_aggregate_write_becomes_visible_atomically(trial: EngineUnderTest) -> None:
    for seq in range(1, 21):
        pending = trial.ask(Write(A, (part(HERE, seq), part(THERE, seq))))

        async def there_shows_it(seq: int = seq) -> bool:
            response = await trial.ask(GetDetails(THERE))
            return isinstance(response, Details) and response.version == seq

        await trial.until(there_shows_it)
        assert (await trial.details(HERE)).version == seq
        assert await trial.versions(HERE) == list(range(1, seq + 1))
        await pending


@requirement()
async def a_multi_aggregate_write_that_fails_to_commit_changes_no_aggregate(
    trial: EngineUnderTest,
) -> None:
    await trial.ask(Write(A, (part(HERE, 1), part(THERE, 1))))
    trial.fail_next()
    expect(Unknown, await trial.ask(Write(A, (part(HERE, 2), part(THERE, 2)))))
    for _ in range(2):
        assert await trial.written(HERE) == await trial.written(THERE) == [(A, 1)]
        await trial.restart()


@requirement()
async def a_write_to_200_aggregates_commits_to_all_of_them(trial: EngineUnderTest) -> None:
    keys = [key(n) for n in range(200)]
    response = await trial.ask(Write(A, tuple(part(each, 1, 2, at=0) for each in keys)))
    assert response == Appended((1,) * 200)
    responses = await trial.submit_all(write(each, 2) for each in keys)
    assert count(SequenceTaken, responses) == 200
