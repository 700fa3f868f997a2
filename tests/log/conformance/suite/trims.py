"""Requirements: the first version rises, and only rises."""

from __future__ import annotations

from landed.log.model import (
    AggregateMissing,
    Appended,
    BelowFirstVersion,
    Page,
    Read,
    ReadFilters,
    SequenceTaken,
    Trim,
    TrimBeyondEnd,
    Trimmed,
    Unknown,
    VersionConflict,
)
from tests.log.conformance.suite.harness import A, B, EngineUnderTest, delete, expect, key, write
from tests.log.conformance.suite.registry import requirement


async def _ten(trial: EngineUnderTest) -> None:
    responses = await trial.submit_all(write(key(), seq, value=b"%d" % seq) for seq in range(1, 11))
    assert responses == [Appended((n,)) for n in range(1, 11)]


@requirement()
async def a_trim_makes_older_versions_unreadable_and_changes_nothing_else(
    trial: EngineUnderTest,
) -> None:
    await _ten(trial)
    before = await trial.batches(key())
    await trial.trim(key(), 5)
    assert await trial.ask(Read(key())) == BelowFirstVersion(1, 5)
    assert await trial.batches(key(), 5) == before[4:]
    details = await trial.details(key())
    assert (details.first_version, details.version, details.event_seq) == (5, 10, 10)
    assert await trial.ask(write(key(), 11, at=5)) == VersionConflict(key(), 5, 10)
    assert await trial.ask(write(key(), 3)) == SequenceTaken(key(), 10, 3)
    assert await trial.land(write(key(), 11, at=10)) == 11


@requirement()
async def a_trim_cannot_remove_the_newest_version_or_restore_trimmed_ones(
    trial: EngineUnderTest,
) -> None:
    await _ten(trial)
    for keep_from in (0, 1):
        assert await trial.ask(Trim(key(), keep_from, A)) == Trimmed()
    assert await trial.versions(key()) == list(range(1, 11))
    for keep_from in (11, 99):
        assert await trial.ask(Trim(key(), keep_from, A)) == TrimBeyondEnd(keep_from, 10)
    await trial.trim(key(), 10)
    assert await trial.versions(key(), 10) == [10]
    position = trial.engine.position
    for keep_from in (10, 5):
        assert await trial.ask(Trim(key(), keep_from, A)) == Trimmed()
    assert trial.engine.position == position, "a trim without effect writes nothing"
    assert (await trial.details(key())).first_version == 10


@requirement()
async def a_trim_stays_in_effect_after_writes_garbage_collection_and_a_restart(
    trial: EngineUnderTest,
) -> None:
    await _ten(trial)
    await trial.trim(key(), 5)
    await trial.land(write(key(), 11))
    await trial.trim(key(), 6, B)
    for _ in range(2):
        details = await trial.details(key())
        assert (details.first_version, details.version, details.event_seq) == (6, 11, 11)
        assert details.last_client_id == B
        assert await trial.ask(Read(key())) == BelowFirstVersion(1, 6)
        assert await trial.versions(key(), 6) == list(range(6, 12))
        await trial.reclaim()
        await trial.restart()
    assert await trial.land(write(key(), 12, at=11)) == 12


@requirement(max_response_size=600)
async def a_trim_between_pages_is_reported_with_the_version_to_resume_at(
    trial: EngineUnderTest,
) -> None:
    await trial.submit_all(write(key(), seq, value=bytes(200)) for seq in range(1, 11))
    first = expect(Page, await trial.ask(Read(key())))
    assert first.next_version is not None
    assert first.next_version < 8
    await trial.trim(key(), 8)
    following = Read(key(), ReadFilters(first.next_version))
    assert await trial.ask(following) == BelowFirstVersion(first.next_version, 8)
    assert await trial.versions(key(), 8) == [8, 9, 10]


@requirement()
async def the_upper_limit_of_a_trim_counts_pending_writes(trial: EngineUnderTest) -> None:
    await trial.land(write(key(), 1))
    trial.hold()
    responses = trial.submit_all([write(key(), 2), Trim(key(), 2, A), Trim(key(), 3, A)])
    trial.release()
    assert await responses == [Appended((2,)), Trimmed(), TrimBeyondEnd(3, 2)]
    assert await trial.versions(key(), 2) == [2]


@requirement()
async def a_trim_queued_behind_a_larger_one_takes_effect_if_that_one_fails_to_commit(
    trial: EngineUnderTest,
) -> None:
    await _ten(trial)
    trial.hold()
    effective = trial.ask(Trim(key(), 7, A))
    leaning = trial.ask(Trim(key(), 5, A))
    trial.fail_next()
    trial.release()
    expect(Unknown, await effective)
    assert await leaning == Trimmed()
    assert (await trial.details(key())).first_version == 5, "it took effect by itself"


@requirement()
async def a_deleted_aggregate_cannot_be_trimmed(trial: EngineUnderTest) -> None:
    await _ten(trial)
    await trial.ask(delete(key(), recreate=True))
    assert await trial.ask(Trim(key(), 1, A)) == AggregateMissing(key())
