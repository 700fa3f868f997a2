"""Requirements that come from failures reported for other systems."""

from __future__ import annotations

from uuid import UUID

from landed.log.ids import EventId
from landed.log.model import (
    AggregateMissing,
    Appended,
    BelowFirstVersion,
    Read,
    SequenceTaken,
    VersionConflict,
    Write,
)
from tests.log.conformance.suite.harness import A, LogUnderTest, count, key, part, write
from tests.log.conformance.suite.registry import requirement


def _with_id(write: Write, n: int) -> Write:
    (only,) = write.parts
    events = tuple(event._replace(event_id=EventId(UUID(int=n))) for event in only.events)
    return write._replace(parts=(only._replace(events=events),))


@requirement()
async def the_log_deduplicates_by_client_sequence_and_not_by_event_id(
    log: LogUnderTest,
) -> None:
    for seq in (5, 6, 7):
        await log.append(write(key(), seq))
    first = _with_id(write(key(), 8, at=3), 1)
    assert await log.append(first) == 4
    assert await log.submit(first) == VersionConflict(key(), 3, 4)
    assert await log.submit(_with_id(write(key(), 8, at=4), 1)) == SequenceTaken(key(), 8, 8)
    assert await log.submit(_with_id(write(key(), 8), 1)) == SequenceTaken(key(), 8, 8)
    assert (await log.details(key())).version == 4
    assert await log.append(_with_id(write(key(), 9, at=4), 1)) == 5


@requirement()
async def a_write_may_repeat_or_reorder_new_client_sequences_but_not_reuse_a_committed_one(
    log: LogUnderTest,
) -> None:
    one, two = key(1), key(2)
    await log.append(write(one, 8))
    await log.append(write(two, 3))
    assert await log.submit(write(one, 8, 9)) == SequenceTaken(one, 8, 8)
    assert await log.client_sequences(one) == [(A, 8)]
    assert await log.append(write(one, 9)) == 2
    assert await log.append(write(one, 10, 10)) == 3
    assert await log.append(write(one, 12, 11)) == 4
    assert await log.append(write(one, 13, 15)) == 5
    assert await log.submit(write(one, 14)) == SequenceTaken(one, 15, 14)
    rejected = Write(A, (part(one, 16), part(two, 3)))
    assert await log.submit(rejected) == SequenceTaken(two, 3, 3)
    assert (await log.details(one)).version == 5
    assert await log.append(write(one, 16, at=5)) == 6


@requirement()
async def a_write_after_a_delete_is_either_rejected_or_readable(
    log: LogUnderTest,
) -> None:
    for seq in (1, 2, 3):
        await log.append(write(key(), seq))
    await log.delete(key(), recreate=True, continue_versions=True)
    assert await log.submit(write(key(), 4, create=False)) == AggregateMissing(key())
    assert await log.submit(write(key(), 4, at=0)) == VersionConflict(key(), 0, 3)
    assert await log.submit(Read(key())) == AggregateMissing(key())
    assert await log.append(write(key(), 4, at=3)) == 4
    assert await log.versions(key(), 4) == [4]
    assert await log.submit(write(key(), 2, at=4)) == SequenceTaken(key(), 4, 2)
    point = {"include_client": A, "min_client_seq": 2, "max_client_seq": 2}
    assert await log.batches(key(), 4, **point) == []
    await log.restart()
    assert await log.versions(key(), 4) == [4]


@requirement()
async def a_read_of_trimmed_versions_is_rejected_instead_of_skipping_them(
    log: LogUnderTest,
) -> None:
    for seq in range(1, 11):
        await log.append(write(key(), seq))
    await log.trim(key(), 6)
    assert await log.submit(Read(key())) == BelowFirstVersion(1, 6)
    assert await log.versions(key(), 6) == [6, 7, 8, 9, 10]
    for seq, found in ((4, []), (8, [8])):
        point = {"include_client": A, "min_client_seq": seq, "max_client_seq": seq}
        assert [b.version for b in await log.batches(key(), 6, **point)] == found
    await log.trim(key(), 8)
    assert await log.submit(Read(key())) == BelowFirstVersion(1, 8)


@requirement()
async def multi_aggregate_writes_in_one_group_commit_succeed_or_fail_independently(
    log: LogUnderTest,
) -> None:
    """Half of the writes fail at their second part while housekeeping runs between them."""
    stale = key(999)
    await log.append(write(stale, 1))
    pending = []
    for n in range(20):
        second = part(key(100 + n), 1, at=0) if n % 2 else part(stale, 1)
        pending.append(log.submit(Write(A, (part(key(n), 1, at=0), second))))
        if n % 5 == 0:
            await log.reclaim()
    responses = [await response for response in pending]
    assert (count(Appended, responses), count(SequenceTaken, responses)) == (10, 10)
    for _ in range(2):
        for n in range(20):
            if n % 2:
                assert await log.versions(key(n)) == await log.versions(key(100 + n)) == [1]
            else:
                assert await log.submit(Read(key(n))) == AggregateMissing(key(n))
        assert await log.versions(stale) == [1]
        await log.restart()
