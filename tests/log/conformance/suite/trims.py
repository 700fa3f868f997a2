"""Requirements for trimming the old versions of an aggregate."""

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
from tests.log.conformance.suite.harness import A, B, LogUnderTest, delete, expect, key, write
from tests.log.conformance.suite.registry import requirement


async def _write_ten_versions(log: LogUnderTest) -> None:
    responses = await log.submit_all(write(key(), seq, value=b"%d" % seq) for seq in range(1, 11))
    assert responses == [Appended((n,)) for n in range(1, 11)]


@requirement()
async def a_trim_makes_older_versions_unreadable_and_changes_nothing_else(
    log: LogUnderTest,
) -> None:
    await _write_ten_versions(log)
    before = await log.batches(key())
    await log.trim(key(), 5)
    assert await log.submit(Read(key())) == BelowFirstVersion(1, 5)
    assert await log.batches(key(), 5) == before[4:]
    details = await log.details(key())
    assert (details.first_version, details.version, details.event_seq) == (5, 10, 10)
    assert await log.submit(write(key(), 11, at=5)) == VersionConflict(key(), 5, 10)
    assert await log.submit(write(key(), 3)) == SequenceTaken(key(), 10, 3)
    assert await log.append(write(key(), 11, at=10)) == 11


@requirement()
async def a_trim_cannot_remove_the_newest_version_or_restore_trimmed_ones(
    log: LogUnderTest,
) -> None:
    await _write_ten_versions(log)
    for keep_from in (0, 1):
        assert await log.submit(Trim(key(), keep_from, A)) == Trimmed()
    assert await log.versions(key()) == list(range(1, 11))
    for keep_from in (11, 99):
        assert await log.submit(Trim(key(), keep_from, A)) == TrimBeyondEnd(keep_from, 10)
    await log.trim(key(), 10)
    assert await log.versions(key(), 10) == [10]
    position = log.engine.position
    for keep_from in (10, 5):
        assert await log.submit(Trim(key(), keep_from, A)) == Trimmed()
    assert log.engine.position == position, "a trim without effect writes nothing"
    assert (await log.details(key())).first_version == 10


@requirement()
async def a_trim_stays_in_effect_after_writes_garbage_collection_and_a_restart(
    log: LogUnderTest,
) -> None:
    await _write_ten_versions(log)
    await log.trim(key(), 5)
    await log.append(write(key(), 11))
    await log.trim(key(), 6, B)
    for _ in range(2):
        details = await log.details(key())
        assert (details.first_version, details.version, details.event_seq) == (6, 11, 11)
        assert details.last_client_id == B
        assert await log.submit(Read(key())) == BelowFirstVersion(1, 6)
        assert await log.versions(key(), 6) == list(range(6, 12))
        await log.reclaim()
        await log.restart()
    assert await log.append(write(key(), 12, at=11)) == 12


@requirement(max_response_size=600)
async def a_trim_between_pages_is_reported_with_the_version_to_resume_at(
    log: LogUnderTest,
) -> None:
    await log.submit_all(write(key(), seq, value=bytes(200)) for seq in range(1, 11))
    first = expect(Page, await log.submit(Read(key())))
    assert first.next_version is not None
    assert first.next_version < 8
    await log.trim(key(), 8)
    following = Read(key(), ReadFilters(first.next_version))
    assert await log.submit(following) == BelowFirstVersion(first.next_version, 8)
    assert await log.versions(key(), 8) == [8, 9, 10]


@requirement()
async def the_upper_limit_of_a_trim_counts_pending_writes(log: LogUnderTest) -> None:
    await log.append(write(key(), 1))
    log.hold()
    responses = log.submit_all([write(key(), 2), Trim(key(), 2, A), Trim(key(), 3, A)])
    log.release()
    assert await responses == [Appended((2,)), Trimmed(), TrimBeyondEnd(3, 2)]
    assert await log.versions(key(), 2) == [2]


@requirement()
async def a_trim_queued_behind_a_larger_one_takes_effect_if_that_one_fails_to_commit(
    log: LogUnderTest,
) -> None:
    await _write_ten_versions(log)
    log.hold()
    larger = log.submit(Trim(key(), 7, A))
    smaller = log.submit(Trim(key(), 5, A))
    log.fail_next()
    log.release()
    expect(Unknown, await larger)
    assert await smaller == Trimmed()
    assert (await log.details(key())).first_version == 5, "the smaller trim must apply"


@requirement()
async def a_deleted_aggregate_cannot_be_trimmed(log: LogUnderTest) -> None:
    await _write_ten_versions(log)
    await log.submit(delete(key(), recreate=True))
    assert await log.submit(Trim(key(), 1, A)) == AggregateMissing(key())
