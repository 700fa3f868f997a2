"""Requirements for reads, pagination and aggregate details."""

from __future__ import annotations

from random import Random
from uuid import UUID

from landed.log.ids import UserId
from landed.log.limits import MIB
from landed.log.model import (
    AggregateMissing,
    BelowFirstVersion,
    Delete,
    DeletePart,
    Details,
    GetDetails,
    Page,
    Read,
    ReadFilters,
    Trim,
)
from tests.log.conformance.suite.harness import A, B, LogUnderTest, delete, expect, key, write
from tests.log.conformance.suite.registry import requirement


def _range(low: int, high: int | None = None) -> Read:
    return Read(key(), ReadFilters(low, high))


@requirement()
async def reads_deletes_and_trims_report_a_nonexistent_aggregate_as_missing(
    log: LogUnderTest,
) -> None:
    missing = AggregateMissing(key())
    assert await log.submit(Read(key())) == missing
    assert await log.submit(GetDetails(key())) == missing
    assert await log.submit(delete(key())) == missing
    assert await log.submit(Trim(key(), 1, A)) == missing
    await log.append(write(key(), 1))
    assert await log.submit(Read(key(org=2))) == AggregateMissing(key(org=2))


@requirement()
async def a_read_of_a_version_range_returns_only_the_versions_that_exist(
    log: LogUnderTest,
) -> None:
    await log.submit_all(write(key(), seq) for seq in range(1, 11))
    expected = {
        (3, 6): [3, 4, 5, 6],
        (8, 99): [8, 9, 10],
        (11, None): [],
        (6, 3): [],
        (10, 10): [10],
        (1, 0): [],
    }
    for (low, high), versions in expected.items():
        page = expect(Page, await log.submit(_range(low, high)))
        assert [batch.version for batch in page.batches] == versions
        assert page.next_version is None


@requirement(max_response_size=MIB)
async def a_paginated_read_respects_the_page_size_and_returns_every_version(
    log: LogUnderTest,
) -> None:
    await log.submit_all(write(key(), seq, value=bytes(65_536)) for seq in range(1, 41))
    pages = await log.pages(key(), ReadFilters())
    assert len(pages) > 1
    for page in pages:
        assert sum(len(event.value) for b in page.batches for event in b.events) <= MIB
        if page.next_version is not None:
            assert page.next_version > page.batches[-1].version
    assert [batch.version for page in pages for batch in page.batches] == list(range(1, 41))


@requirement(max_response_size=1000)
async def a_write_larger_than_the_page_size_is_read_on_a_page_of_its_own(
    log: LogUnderTest,
) -> None:
    for seq, size in enumerate((10, 5_000, 10), 1):
        await log.append(write(key(), seq, value=bytes(size)))
    page = expect(Page, await log.submit(_range(2)))
    assert [batch.version for batch in page.batches] == [2]
    assert page.next_version == 3
    first = expect(Page, await log.submit(_range(1)))
    assert [batch.version for batch in first.batches] == [1]
    assert await log.versions(key()) == [1, 2, 3]


@requirement(max_response_size=1000)
async def the_last_page_has_no_cursor(log: LogUnderTest) -> None:
    for seq in (1, 2):
        await log.append(write(key(), seq, value=bytes(5_000)))
    last = expect(Page, await log.submit(_range(2)))
    assert last.next_version is None
    bounded = expect(Page, await log.submit(_range(1, 1)))
    assert [batch.version for batch in bounded.batches] == [1]
    assert bounded.next_version is None


@requirement(max_response_size=1000)
async def paging_while_a_writer_appends_gives_a_prefix_without_a_gap(
    log: LogUnderTest,
) -> None:
    await log.submit_all(write(key(), seq, value=bytes(300)) for seq in range(1, 21))
    seen: list[int] = []
    seq = 20
    version: int | None = 1
    while version is not None:
        page = expect(Page, await log.submit(_range(version)))
        seen += [batch.version for batch in page.batches]
        version = page.next_version
        if seq < 26:
            seq += 1
            await log.append(write(key(), seq, value=bytes(300)))
    assert seen == list(range(1, len(seen) + 1))
    assert len(seen) >= 20


@requirement()
async def uncommitted_changes_are_invisible_to_reads_and_the_feed(log: LogUnderTest) -> None:
    await log.append(write(key(), 1))
    position = log.engine.position
    before = await log.details(key())
    log.hold()
    pending = [
        log.submit(write(key(), 2)),
        log.submit(write(key(2), 1)),
        log.submit(Trim(key(), 2, A)),
    ]
    assert await log.versions(key()) == [1]
    assert await log.details(key()) == before
    assert await log.submit(Read(key(2))) == AggregateMissing(key(2))
    assert await log.submit(GetDetails(key(2))) == AggregateMissing(key(2))
    assert log.engine.position == position
    assert await log.entries(position) == []
    log.release()
    for response in pending:
        await response
    assert await log.versions(key(), 2) == [2]
    assert await log.versions(key(2)) == [1]


@requirement()
async def a_read_from_version_zero_is_rejected(log: LogUnderTest) -> None:
    await log.append(write(key(), 1))
    assert await log.submit(_range(0)) == BelowFirstVersion(0, 1)


@requirement()
async def an_aggregates_details_report_its_versions_and_last_writer(log: LogUnderTest) -> None:
    user = UserId(UUID(int=8))
    await log.append(write(key(), 1, 2))
    await log.append(write(key(), 7, client=B, user=user))
    details = await log.details(key())
    assert details._replace(last_server_ms=0) == Details(1, 2, 3, False, False, False, 0, B, user)
    (_, newest) = await log.batches(key())
    assert details.last_server_ms == newest.server_ms


@requirement()
async def a_deleted_aggregates_details_report_who_deleted_it_and_with_which_options(
    log: LogUnderTest,
) -> None:
    user = UserId(UUID(int=8))
    await log.append(write(key(), 1, 2))
    for n, flags in enumerate(((False, False), (False, True), (True, False), (True, True)), 2):
        await log.append(write(key(n), 1, 2))
        await log.submit(Delete(B, (DeletePart(key(n), None, *flags),), user))
        details = await log.details(key(n))
        assert details._replace(last_server_ms=0) == Details(0, 1, 2, True, *flags, 0, B, user)


@requirement()
async def an_aggregates_details_report_a_trim_as_its_last_change(log: LogUnderTest) -> None:
    await log.append(write(key(), 1))
    await log.append(write(key(), 2))
    user = UserId(UUID(int=9))
    await log.submit(Trim(key(), 2, B, user))
    for _ in range(2):
        details = await log.details(key())
        assert (details.last_client_id, details.last_user_id) == (B, user)
        await log.restart()
    await log.trim(key(), 1)
    assert (await log.details(key())).last_client_id == B, "a no-op trim is not recorded"


@requirement()
async def server_timestamps_of_writes_never_decrease_across_restarts(
    log: LogUnderTest,
) -> None:
    for seq in range(1, 6):
        await log.append(write(key(), seq))
        await log.restart()
    stamps = [batch.server_ms for batch in await log.batches(key())]
    assert stamps == sorted(stamps)


@requirement()
async def versions_keep_their_numbers_after_a_trim(log: LogUnderTest) -> None:
    await log.submit_all(write(key(), seq) for seq in range(1, 7))
    await log.trim(key(), 4)
    assert await log.versions(key(), 4) == [4, 5, 6]
    assert await log.submit(_range(3)) == BelowFirstVersion(3, 4)


@requirement(max_response_size=500)
async def concurrent_reads_with_different_filters_get_the_same_responses_as_single_ones(
    log: LogUnderTest,
) -> None:
    rng = Random(1)
    users = [UserId(UUID(int=1)), UserId(UUID(int=2))]
    await log.submit_all(
        write(key(seq % 3), seq, client=rng.choice([A, B]), user=rng.choice([*users, None]))
        for seq in range(1, 60)
    )
    choices = {
        **dict.fromkeys(
            ["from_version", "to_version", "min_event_seq", "max_event_seq"], range(1, 25)
        ),
        **dict.fromkeys(["min_client_seq", "max_client_seq"], range(60)),
        **dict.fromkeys(["include_client", "exclude_client"], (A, B)),
        **dict.fromkeys(["include_user", "exclude_user"], users),
    }
    reads: list[Read | GetDetails] = [GetDetails(key(number)) for number in range(4)]
    for _ in range(100):
        filters = {
            name: rng.choice(values) for name, values in choices.items() if rng.random() < 0.2
        }
        reads.append(Read(key(rng.randrange(4)), ReadFilters(**filters)))
    assert await log.submit_all(reads) == [await log.submit(read) for read in reads]
