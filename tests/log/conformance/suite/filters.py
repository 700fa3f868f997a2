"""Requirements for read filters and their pagination."""

from __future__ import annotations

from uuid import UUID

from landed.log.ids import UserId
from landed.log.model import ANY, Batch, Event, Part, ReadFilters, Write
from tests.log.conformance.suite.harness import A, B, C, LogUnderTest, key, part, write
from tests.log.conformance.suite.registry import requirement


def _numbers(batches: list[Batch]) -> list[tuple[int, list[int]]]:
    return [(batch.version, [event.event_seq for event in batch.events]) for batch in batches]


def _typed(seq: int, *types: tuple[int, int]) -> Write:
    events = tuple(
        Event.new(major, b"", client_seq=seq + n, event_id=None, type_minor=minor)
        for n, (major, minor) in enumerate(types)
    )
    return Write(A, (Part(key(), events, ANY, True, True),))


@requirement()
async def a_type_filter_selects_individual_events_whatever_their_minor_type(
    log: LogUnderTest,
) -> None:
    await log.append(_typed(1, (1, 0)))
    await log.append(_typed(2, (2, 0)))
    await log.append(_typed(3, (1, 1), (2, 0), (3, 0), (1, 2)))
    assert _numbers(await log.batches(key(), include_types=(1,))) == [(1, [1]), (3, [3, 6])]
    assert _numbers(await log.batches(key(), include_types=(3, 2))) == [(2, [2]), (3, [4, 5])]
    assert await log.batches(key(), include_types=(9,)) == []
    assert len(await log.batches(key(), include_types=())) == 3


@requirement()
async def filters_that_include_and_exclude_a_client_return_complementary_writes(
    log: LogUnderTest,
) -> None:
    for seq in (1, 2):
        for client in (A, B, C):
            await log.append(write(key(), seq, client=client))
    included = await log.batches(key(), include_client=B)
    excluded = await log.batches(key(), exclude_client=B)
    assert [batch.version for batch in included] == [2, 5]
    assert [batch.version for batch in excluded] == [1, 3, 4, 6]


@requirement()
async def a_write_without_a_user_matches_no_user_in_an_include_or_exclude_filter(
    log: LogUnderTest,
) -> None:
    one, two = UserId(UUID(int=1)), UserId(UUID(int=2))
    for seq, user in enumerate((one, two, None), 1):
        await log.append(write(key(), seq, user=user))
    assert [b.version for b in await log.batches(key(), include_user=one)] == [1]
    assert [b.version for b in await log.batches(key(), exclude_user=one)] == [2, 3]


@requirement()
async def every_range_filter_includes_both_bounds(log: LogUnderTest) -> None:
    for n in range(5):
        event = Event(10 + n, 0, None, 1000 + 10 * n, 1, 0, b"")
        await log.append(Write(A, (Part(key(), (event,), ANY, True, True),)))
    middle = [2, 3, 4]

    async def chosen(**filters: int) -> list[int]:
        return [batch.version for batch in await log.batches(key(), **filters)]

    assert await chosen(min_event_ms=1010, max_event_ms=1030) == middle
    assert await chosen(min_event_seq=2, max_event_seq=4) == middle
    assert await chosen(min_client_seq=11, max_client_seq=13) == middle
    stamps = [batch.server_ms for batch in await log.batches(key())]
    between = [n for n, ms in enumerate(stamps, 1) if stamps[1] <= ms <= stamps[3]]
    assert await chosen(min_server_ms=stamps[1], max_server_ms=stamps[3]) == between
    assert await chosen(min_server_ms=stamps[4] + 1) == []


@requirement()
async def a_filtered_read_returns_an_event_only_if_that_event_matches_every_filter(
    log: LogUnderTest,
) -> None:
    low_seq_late = Event(1, 0, None, 2_000, 1, 0, b"")
    high_seq_early = Event(9, 0, None, 1_000, 1, 0, b"")
    await log.append(Write(A, (Part(key(), (low_seq_late, high_seq_early), ANY, True, True),)))
    assert await log.batches(key(), max_client_seq=5, max_event_ms=1_500) == []
    (batch,) = await log.batches(key(), max_client_seq=5, max_event_ms=2_000)
    assert [event.client_seq for event in batch.events] == [1]


@requirement()
async def filtering_by_client_and_client_sequence_returns_exactly_that_event(
    log: LogUnderTest,
) -> None:
    for seq in (1, 2, 3):
        await log.append(write(key(), seq, client=B, value=b"B"))
    await log.append(write(key(), 1, 3, 2, value=b"A"))
    (batch,) = await log.batches(key(), include_client=A, min_client_seq=2, max_client_seq=2)
    assert (batch.version, batch.client_id) == (4, A)
    assert [(event.client_seq, event.value) for event in batch.events] == [(2, b"A")]


@requirement()
async def a_read_with_several_filters_applies_all_of_them(log: LogUnderTest) -> None:
    user = UserId(UUID(int=1))
    for seq in range(1, 7):
        client = A if seq % 2 else B
        await log.append(write(key(), seq, client=client, user=user if seq > 2 else None))
    batches = await log.batches(
        key(),
        2,
        to_version=5,
        include_client=A,
        include_user=user,
        exclude_client=B,
        include_types=(1,),
        min_client_seq=4,
    )
    assert [batch.version for batch in batches] == [5]


@requirement(max_response_size=2000)
async def a_paginated_filtered_read_reaches_a_match_after_many_other_events(
    log: LogUnderTest,
) -> None:
    for seq in range(1, 31):
        await log.append(write(key(), seq, value=bytes(500)))
    rare = Event.new(9, b"rare", client_seq=31, event_id=None)
    await log.append(Write(A, (Part(key(), (rare,), ANY, True, True),)))
    pages = await log.pages(key(), ReadFilters(include_types=(9,)))
    found = [batch.version for page in pages for batch in page.batches]
    assert found == [31]
    cursors = [page.next_version for page in pages[:-1]]
    assert cursors == sorted(set(cursors), key=lambda cursor: cursor or 0), "cursors must advance"


@requirement(max_response_size=1000)
async def a_paginated_filtered_read_returns_each_match_exactly_once(log: LogUnderTest) -> None:
    for seq in range(1, 31):
        to = write(key(), seq, client=A if seq % 3 else B, value=bytes(200))
        await log.append(to._replace(parts=(*to.parts, part(key(2), seq))))
    pages = await log.pages(key(), ReadFilters(2, 29, include_client=A))
    found = [batch.version for page in pages for batch in page.batches]
    assert found == [n for n in range(2, 30) if n % 3]
    assert len(pages) > 1
