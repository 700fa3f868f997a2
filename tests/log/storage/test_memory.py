"""The store in memory by itself: pages, the feed, reclaiming, frozen placement."""

from __future__ import annotations

import pytest

from landed._internal.errors import StorageDamagedError
from landed.log.limits import Limits
from landed.log.model import (
    AggregateMissing,
    Appended,
    BelowFirstVersion,
    Delete,
    FeedRead,
    Page,
    Read,
    ReadFilters,
    Trim,
)
from landed.log.storage.interface import submit_all, submit_request
from tests.log.conformance.suite.trial import A, B, delete, key, write
from tests.log.storage.scripted import ScriptedStore, open_scripted


async def filled(count: int, *, size: int = 0, limits: Limits | None = None) -> ScriptedStore:
    writer, store = await open_scripted(limits)
    results = await submit_all(
        writer, [write(key(1), seq, value=bytes(size)) for seq in range(1, count + 1)]
    )
    assert results[-1] == Appended((count,))
    await writer.close()
    return store


async def test_a_filtered_read_that_exhausts_its_byte_budget_returns_an_empty_page_with_a_cursor() -> (
    None
):
    store = await filled(9, size=400)
    head = store._heads[key(1)]
    page = store.read(Read(key(1), ReadFilters(include_types=(7,))), head, 1_500)
    assert page == Page((), 3)


async def test_a_read_of_one_client_sequence_spends_no_byte_budget_on_other_batches() -> None:
    store = await filled(100, size=400)
    head = store._heads[key(1)]
    filters = ReadFilters(min_client_seq=99, max_client_seq=99, include_client=A)
    page = store.read(Read(key(1), filters), head, 500)
    assert [batch.version for batch in page.batches] == [99]
    assert store.read(Read(key(1), filters._replace(include_client=B)), head, 500) == Page((), None)


@pytest.mark.parametrize(
    ("change", "rejection"),
    [
        (Trim(key(1), 3, A), BelowFirstVersion(1, 3)),
        (delete(key(1)), AggregateMissing(key(1))),
    ],
)
async def test_a_read_is_rejected_if_its_batches_were_concurrently_trimmed_or_deleted_and_reclaimed(
    change: Trim | Delete, rejection: BelowFirstVersion | AggregateMissing
) -> None:
    """The explorer's find (seed 4409): dropped behind the commit, before readers saw the commit."""
    writer, store = await open_scripted(None)
    await submit_all(writer, [write(key(1), seq) for seq in range(1, 6)])
    seen = store._heads[key(1)]
    await submit_request(writer, change)
    await writer.close()
    store.reclaim()
    assert store.read(Read(key(1)), seen, 1_000_000) == rejection


async def test_a_missing_batch_makes_aggregate_and_feed_reads_report_corruption() -> None:
    store = await filled(3)
    head = store._heads[key(1)]
    del store._generations[key(1), head.generation][2]
    with pytest.raises(StorageDamagedError, match="Version 2 of"):
        store.read(Read(key(1)), head, 1_000_000)
    with pytest.raises(StorageDamagedError, match="Version 2 of"):
        store.feed(FeedRead(0), 1_000_000)
    assert store.feed(FeedRead(2), 1_000_000).is_at_end
