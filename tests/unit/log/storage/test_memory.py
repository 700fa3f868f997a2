"""The store in memory by itself: pages, the feed, reclaiming, frozen placement."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID

import pytest
from msgspec import structs

from landed._internal.clock import SystemClock
from landed._internal.errors import IncompatibleStorageError, StorageDamagedError
from landed.log.limits import Limits
from landed.log.model import (
    NEVER,
    AggregateMissing,
    Appended,
    BelowFirstVersion,
    Delete,
    FeedPage,
    FeedRead,
    Page,
    Read,
    ReadFilters,
    Trim,
)
from landed.log.storage.interface import submit_all, submit_request
from landed.log.storage.memory import _RECLAIM_SLICE, MemoryStore, open_memory
from tests.conformance.suite.trial import A, B, delete, key, write
from tests.unit.log.storage.scripted import ScriptedStore, open_scripted


async def filled(count: int, *, size: int = 0, limits: Limits | None = None) -> ScriptedStore:
    writer, store = await open_scripted(limits)
    results = await submit_all(
        writer, [write(key(1), seq, value=bytes(size)) for seq in range(1, count + 1)]
    )
    assert results[-1] == Appended((count,))
    await writer.close()
    return store


async def test_a_memory_log_opens_empty_with_a_unique_id() -> None:
    writer = await open_memory(limits=Limits(), clock=SystemClock())
    assert writer.position == 0
    assert writer.identity.log_id != UUID(int=0)
    assert await submit_request(writer, FeedRead(0)) == FeedPage((), 0, True)
    await writer.close()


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


async def test_a_memory_store_read_returns_only_the_version_range_in_the_given_aggregate_metadata() -> (
    None
):
    store = await filled(9)
    head = structs.replace(store._heads[key(1)], version=5, first_version=4)
    page = store.read(Read(key(1), ReadFilters(1)), head, 1_000_000)
    assert [batch.version for batch in page.batches] == [4, 5]
    other_life = structs.replace(head, generation=2)
    assert store.read(Read(key(1)), other_life, 1_000_000) == AggregateMissing(key(1))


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


async def test_one_reclaim_call_frees_a_bounded_number_of_batches() -> None:
    store = await filled(2 * _RECLAIM_SLICE + 10)
    writer, _ = await open_scripted(store=store)
    await submit_request(writer, Trim(key(1), 2 * _RECLAIM_SLICE + 6, A))
    assert [store.reclaim() for _ in range(4)] == [_RECLAIM_SLICE, _RECLAIM_SLICE, 5, 0]
    await submit_request(writer, delete(key(1)))
    assert [store.reclaim(), store.reclaim()] == [5, 0]
    assert store._generations == {}
    await writer.close()


async def test_a_memory_store_lookup_omits_unknown_aggregates_and_clients_that_never_wrote() -> (
    None
):
    store = await filled(1)
    stored = store.load([key(1), key(2)], [(key(1), A), (key(1), B)])
    assert stored.heads.get(key(2), NEVER) == NEVER
    assert set(stored.heads) == {key(1)}
    assert stored.sequences == {(key(1), A): 1}


def test_the_memory_store_rejects_a_changed_partition_count_or_routing_rule() -> None:
    store = MemoryStore(replace(Limits(), num_shards=2), log_id=UUID(int=1))
    store.check_settings(replace(Limits(), num_shards=2))
    with pytest.raises(IncompatibleStorageError):
        store.check_settings(Limits())
    with pytest.raises(IncompatibleStorageError):
        store.check_settings(replace(Limits(), num_shards=2, routing_rule="org_id"))
