"""The writer: order of arrival, groups, lookups, and what it does when the store fails."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from random import Random
from uuid import UUID

import pytest

from landed._internal.errors import ConfigurationError, IncompatibleStorageError, StorageError
from landed.log.limits import Limits, with_settings
from landed.log.model import (
    AggregateMissing,
    Appended,
    Busy,
    FeedPage,
    FeedRead,
    GetDetails,
    LogResponse,
    NotLoaded,
    Page,
    Read,
    ReadFilters,
    SequenceTaken,
    Trim,
    Trimmed,
    Unknown,
    VersionConflict,
    Write,
)
from landed.log.storage.group_commit.reads import RecentEntries
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import submit_all, submit_request
from tests.conformance.suite.trial import A, B, count, delete, key, part, write
from tests.unit.log.storage.scripted import Recorded, ScriptedStore, open_scripted


async def warm(writer: GroupCommitWriter, *ids: int) -> None:
    await submit_all(writer, [write(key(id), 1) for id in ids])


def forget_recent(writer: GroupCommitWriter) -> None:
    """Have feed reads look into the store, as those of older entries do."""
    writer._reads._recent = RecentEntries(writer.position, response_bytes=0)


# --- groups


async def test_writes_of_one_loop_iteration_share_a_flush() -> None:
    writer, store = await open_scripted()
    await submit_request(writer, write(key(1), 1))
    assert len(store.commits) == 1
    await submit_all(writer, [write(key(1), seq) for seq in range(2, 102)])
    assert [len(group) for group in store.commits] == [1, 100]
    await writer.close()


async def test_clients_acknowledged_together_share_the_next_flush() -> None:
    writer, store = await open_scripted()
    await warm(writer, *range(8))
    store.commits.clear()
    finished = [asyncio.get_running_loop().create_future() for _ in range(8)]

    def again(id: int, seq: int) -> None:
        def done(result: LogResponse) -> None:
            if seq < 10:
                again(id, seq + 1)
            else:
                finished[id].set_result(result)

        writer.submit(write(key(id), seq), done)

    for id in range(8):
        again(id, 2)
    assert [await each for each in finished] == [Appended((10,))] * 8
    assert [len(group) for group in store.commits] == [8] * 9
    await writer.close()


@pytest.mark.parametrize(
    "limits", [replace(Limits(), group_writes_max=10), replace(Limits(), group_bytes_max=10_000)]
)
async def test_the_log_writer_splits_writes_into_several_commits_at_the_count_or_byte_limit(
    limits: Limits,
) -> None:
    writer, store = await open_scripted(limits)
    await warm(writer, 1)
    store.commits.clear()
    writes = [write(key(1), seq, value=bytes(1_000 - 64)) for seq in range(2, 37)]
    assert count(Appended, await submit_all(writer, writes)) == 35
    assert [len(group) for group in store.commits] == [10, 10, 10, 5]
    await writer.close()


async def test_log_positions_increase_across_commits_and_a_failed_commits_position_is_not_reused() -> (
    None
):
    writer, store = await open_scripted()
    await submit_request(writer, write(key(1), 1))
    store.fail["commit"] = StorageError("disk full")
    await submit_request(writer, write(key(1), 2))
    await submit_request(writer, write(key(1), 2))
    assert [staged.position for group in store.commits for staged in group] == [1, 2, 3]
    assert writer.position == 3
    await writer.close()


# --- lookups


async def test_cache_misses_share_one_store_lookup_that_loads_only_the_sequences_to_be_enforced() -> (
    None
):
    writer, store = await open_scripted()
    await submit_all(
        writer,
        [write(key(1), 1), write(key(2), 1, enforce=False), write(key(1), 2), write(key(3), 1)],
    )
    assert store.loads == [([key(1), key(2), key(3)], [(key(1), A), (key(3), A)])]
    await submit_all(writer, [write(key(id), 5) for id in (1, 2, 3)])
    assert len(store.loads) == 1, (
        "a highest sequence of an aggregate never written before needs no lookup"
    )
    await writer.close()


async def test_a_write_to_a_cached_aggregate_does_not_overtake_an_earlier_write_awaiting_a_lookup() -> (
    None
):
    writer, store = await open_scripted()
    await warm(writer, 1)
    both = Write(A, (part(key(1), 2), part(key(2), 1)))
    results = await submit_all(writer, [both, write(key(1), 3), delete(key(1), at=3)])
    assert [type(result).__name__ for result in results] == ["Appended", "Appended", "Deleted"]
    assert [staged.key for staged in store.commits[-1]] == [key(1), key(2), key(1), key(1)]
    await writer.close()


async def test_concurrent_writes_to_an_uncached_aggregate_share_one_store_lookup() -> None:
    writer, store = await open_scripted(
        replace(Limits(), cached_heads_max=0, cached_sequences_max=0)
    )
    first = submit_request(writer, write(key(1), 1))
    while not store.loads:
        await asyncio.sleep(0.000_01)
    second = submit_request(writer, write(key(1), 2))
    assert await first == Appended((1,))
    assert await second == Appended((2,))
    assert store.loads == [([key(1)], [(key(1), A)])]
    await writer.close()


async def test_a_stale_lookup_result_does_not_overwrite_a_newly_committed_highest_sequence() -> (
    None
):
    """The lookup begins before the write is durable and ends after it was published."""
    writer, store = await open_scripted(replace(Limits(), cached_sequences_max=0))
    await submit_request(writer, write(key(1), 3))
    unenforced = submit_request(writer, write(key(1), 8, enforce=False))
    writer._uncommitted.begin_lookup()
    found = store.load([], [(key(1), A)])
    assert await unenforced == Appended((2,))
    writer._uncommitted.finish_lookup([], [(key(1), A)], found)
    assert writer._uncommitted.highest_seq(key(1), A) == 8
    await writer.close()


async def test_the_writers_caches_stay_bounded_but_keep_aggregates_with_uncommitted_writes() -> (
    None
):
    writer, store = await open_scripted(
        replace(Limits(), cached_heads_max=5, cached_sequences_max=3)
    )
    for turn in range(3):
        await submit_all(writer, [write(key(id), turn + 1) for id in range(50)])
        assert len(writer._uncommitted._states) <= 5
        assert len(writer._uncommitted._sequences) <= 3
    writer.gate.hold()
    pending = [submit_request(writer, write(key(id), 4)) for id in range(50)]
    last = submit_request(writer, write(key(99), 1))
    assert await submit_request(writer, write(key(0), 4, at=3)) != Appended((4,)), (
        "validated after all of them"
    )
    lookups = len(store.loads)
    for id in range(50):
        assert (await submit_request(writer, GetDetails(key(id)))).version == 3  # type: ignore[union-attr]
    assert len(store.loads) == lookups, "a head that is looked up again may not be visible yet"
    writer.gate.release()
    assert [await result for result in pending] == [Appended((4,))] * 50
    await last
    assert len(writer._uncommitted._states) <= 5
    await writer.close()


@pytest.mark.parametrize("is_one_aggregate", [False, True])
async def test_the_writers_caches_stay_bounded_under_continuous_cache_misses(
    is_one_aggregate: bool,
) -> None:
    """Under steady load the next new aggregate, or client, arrives during each lookup."""
    limits = Limits(cached_heads_max=5, cached_sequences_max=5, inline_lookup_ms=0)
    writer, store = await open_scripted(limits)
    await warm(writer, 0)
    uncommitted, expect = writer._uncommitted, writer._uncommitted.begin_lookup
    pending, sizes = [], []

    def arrive() -> None:
        number = len(pending) + 100
        target = key(0 if is_one_aggregate else number)
        # Rejected, so that nothing stays for being in flight.
        pending.append(submit_request(writer, Write(UUID(int=number), (part(target, 1, at=7),))))

    def lookup_begins() -> None:
        expect()
        sizes.append(max(len(uncommitted._states), len(uncommitted._sequences)))
        if len(pending) < 50:
            arrive()

    uncommitted.begin_lookup = lookup_begins
    arrive()
    assert count(VersionConflict, [await result for result in pending]) == 50
    assert max(sizes) == 5
    assert len(store.loads) == 51
    await writer.close()


async def test_the_cache_keeps_an_aggregate_needed_by_a_write_that_awaits_another_lookup() -> None:
    """Otherwise its parts could keep evicting each other."""
    limits = Limits(cached_heads_max=0, cached_sequences_max=0, inline_lookup_ms=0)
    writer, store = await open_scripted(limits)
    await warm(writer, 1)
    store.loads.clear()
    pending = [submit_request(writer, Write(client, (part(key(1), 2, at=7),))) for client in (A, B)]
    await asyncio.sleep(0)  # their lookup begins
    both = submit_request(writer, Write(A, (part(key(1), 2), part(key(2), 1))))
    assert count(VersionConflict, [await result for result in pending]) == 2
    assert await both == Appended((2, 1))
    assert store.loads[1:] == [([key(2)], [(key(2), A)])]
    await writer.close()


async def test_the_log_writers_cache_evicts_the_least_recently_used_aggregate_first() -> None:
    writer, store = await open_scripted(replace(Limits(), cached_heads_max=2))
    await warm(writer, 1)
    await warm(writer, 2)
    await submit_request(writer, GetDetails(key(1)))
    await warm(writer, 3)
    store.loads.clear()
    await submit_request(writer, GetDetails(key(1)))
    assert store.loads == []
    await submit_request(writer, GetDetails(key(2)))
    assert store.loads == [([key(2)], [])]
    await writer.close()


async def test_a_failed_store_lookup_fails_the_requests_waiting_for_it_and_a_retry_succeeds() -> (
    None
):
    facts = Recorded()
    writer, store = await open_scripted(facts=facts)
    store.fail["load"] = StorageError("cannot read")
    change, read = submit_request(writer, write(key(1), 1)), submit_request(writer, Read(key(1)))
    assert await change == Busy(), "nothing was applied, and it may be sent again"
    assert isinstance(await read, Unknown)
    assert "writer.load_failed" in facts.names
    assert await submit_request(writer, write(key(1), 1)) == Appended((1,))
    await writer.close()


async def test_corruption_fails_only_requests_for_the_corrupt_aggregate() -> None:
    """And not as busy: sent again it would only be found again."""
    facts = Recorded()
    writer, store = await open_scripted(facts=facts)
    store.damaged.add(key(2))
    results = await submit_all(
        writer,
        [
            write(key(1), 1),
            write(key(2), 1),
            delete(key(2)),
            Trim(key(2), 1, A),
            write(key(3), 1),
            Read(key(2)),
            GetDetails(key(2)),
            GetDetails(key(4)),
        ],
    )
    sound = [
        Appended,
        NotLoaded,
        NotLoaded,
        NotLoaded,
        Appended,
        Unknown,
        Unknown,
        AggregateMissing,
    ]
    assert [type(result) for result in results] == sound
    for result in results:
        if isinstance(result, NotLoaded | Unknown):
            assert "is damaged" in result.detail
    assert "writer.load_failed" in facts.names
    assert await submit_request(writer, write(key(2), 1)) == NotLoaded(
        f"the head of {key(2)} is damaged"
    )
    store.damaged.clear()
    assert await submit_request(writer, write(key(2), 1)) == Appended((1,)), (
        "nothing was applied, or remembered"
    )
    await writer.close()


async def test_a_write_resubmitted_from_its_callback_after_a_failed_lookup_commits() -> None:
    writer, store = await open_scripted()
    store.fail["load"] = StorageError("cannot read")
    responded = asyncio.get_running_loop().create_future()

    def again(result: LogResponse) -> None:
        assert result == Busy()
        writer.submit(write(key(1), 1), responded.set_result)

    writer.submit(write(key(1), 1), again)
    assert await responded == Appended((1,))
    await writer.close()


# --- failures


async def test_a_commit_failure_with_a_known_outcome_is_logged_and_the_writer_continues() -> None:
    facts = Recorded()
    writer, store = await open_scripted(facts=facts)
    await warm(writer, 1)
    store.fail["commit"] = StorageError("disk full")
    results = await submit_all(writer, [write(key(1), 2), write(key(1), 3)])
    assert count(Unknown, results) == 2
    assert "writer.flush_failed" in facts.names
    assert await submit_request(writer, write(key(1), 2, at=1)) == Appended((2,))
    assert writer.is_stopped is False
    await writer.close()


@pytest.mark.parametrize(
    "error", [StorageError("disk gone", is_outcome_known=False), OSError("disk gone")]
)
async def test_a_commit_with_an_unknown_outcome_stops_the_writer_permanently(
    error: BaseException,
) -> None:
    facts = Recorded()
    writer, store = await open_scripted(replace(Limits(), group_writes_max=1), facts=facts)
    await warm(writer, 1)
    feed = submit_request(writer, FeedRead(writer.position, wait_ms=30_000))
    writer.gate.hold()
    unknown = submit_request(writer, write(key(1), 2))
    on_top = submit_request(writer, write(key(1), 3))
    gone = submit_request(writer, delete(key(1)))
    put_off = submit_request(writer, write(key(1), 4))
    store.lose_response = error
    writer.gate.release()
    waiting = submit_request(writer, write(key(2), 1))
    for result in (unknown, on_top, gone, put_off, waiting):
        assert isinstance(await result, Unknown)
    assert await feed == FeedPage((), 1, True)
    assert writer.is_stopped is True
    assert "writer.stopped" in facts.names
    for request in (write(key(1), 5), Read(key(1)), GetDetails(key(1)), FeedRead(0)):
        assert isinstance(await submit_request(writer, request), Unknown)
    assert len(store.commits) == 2, "nothing was committed after the unknown one"
    await writer.close()


async def test_a_storage_error_in_one_log_read_does_not_fail_a_concurrent_read() -> None:
    facts = Recorded()
    writer, store = await open_scripted(replace(Limits(), readers_max=1), facts=facts)
    await warm(writer, 1, 2)
    store.fail["read"] = StorageError("bad checksum")
    bad, good = await submit_all(writer, [Read(key(1)), Read(key(2))])
    assert isinstance(bad, Unknown)
    assert "bad checksum" in bad.detail
    assert isinstance(good, Page)
    store.fail["read"] = RuntimeError("a bug")
    bad, other = await submit_all(writer, [Read(key(1)), Read(key(2))])
    assert isinstance(bad, Unknown)
    assert isinstance(other, Unknown), "a bug fails the whole hop, and no caller hangs"
    forget_recent(writer)
    store.fail["feed"] = StorageError("bad checksum")
    assert isinstance(await submit_request(writer, FeedRead(0)), Unknown)
    assert facts.names.count("writer.read_failed") == 3
    await writer.close()


@pytest.mark.real_loop
async def test_a_response_callback_that_raises_does_not_stop_the_log_writer_from_answering_other_requests() -> (
    None
):
    writer, _ = await open_scripted()
    await warm(writer, 1)
    raised: list[object] = []
    asyncio.get_running_loop().set_exception_handler(
        lambda _loop, context: raised.append(context["exception"])
    )

    def bad(result: LogResponse) -> None:
        raise ValueError(result)

    writer.submit(write(key(1), 2), bad)
    writer.submit(write(key(1), 3), bad)
    assert await submit_request(writer, write(key(1), 4)) == Appended((4,))
    assert len(raised) == 2
    assert await submit_request(writer, write(key(1), 5)) == Appended((5,))
    writer.gate.hold()
    writer.submit(delete(key(1)), bad)
    later = submit_request(writer, Trim(key(1), 2, A))
    writer.gate.release()
    assert isinstance(await later, AggregateMissing)
    await writer.close()


async def test_a_failed_store_lookup_leaves_no_lookup_tracking_state_in_the_writer() -> None:
    writer, store = await open_scripted()
    await warm(writer, 1)
    store.fail["load"] = StorageError("not now")
    assert await submit_request(writer, write(key(2), 1)) == Busy()
    for seq in range(2, 6):
        await submit_request(writer, write(key(1), seq))
    assert writer._uncommitted._published is None
    await writer.close()


# --- opening and closing


async def test_opening_the_writer_propagates_the_stores_open_error() -> None:
    limits = Limits()
    store = ScriptedStore(limits)
    store.fail["open"] = IncompatibleStorageError("not a log")
    with pytest.raises(IncompatibleStorageError):
        await open_scripted(limits, store=store)


@pytest.mark.parametrize("setting", ["routing_rule=org", "num_shards=0"])
def test_an_invalid_log_partitioning_setting_raises_a_configuration_error(setting: str) -> None:
    with pytest.raises(ConfigurationError):
        with_settings(Limits(), [setting])


async def test_closing_the_log_writer_ends_waiting_feed_reads_and_rejects_new_requests_as_busy() -> (
    None
):
    writer, _ = await open_scripted()
    waiting = submit_request(writer, FeedRead(0, wait_ms=30_000))
    pending = submit_request(writer, write(key(1), 1))
    closing = asyncio.ensure_future(writer.close())
    assert await waiting == FeedPage((), 0, True)
    assert await submit_request(writer, write(key(1), 2)) == Busy()
    await closing
    assert await pending == Appended((1,))
    assert await submit_request(writer, Read(key(1))) == Busy()


async def test_a_store_close_error_is_raised_only_by_the_writers_first_close_call() -> None:
    writer, store = await open_scripted()
    store.fail["close"] = StorageError("cannot sync")
    with pytest.raises(StorageError):
        await writer.close()
    await writer.close()


# --- reads


async def test_a_read_above_the_newest_version_does_not_query_the_store() -> None:
    writer, store = await open_scripted()
    await warm(writer, 1)
    result = await submit_request(writer, Read(key(1), ReadFilters(2)))
    assert result == Page((), None)
    assert store.reads == []
    await writer.close()


async def test_a_feed_read_omits_durable_entries_until_the_writer_makes_them_visible() -> None:
    writer, _ = await open_scripted()
    await submit_all(writer, [write(key(1), seq) for seq in (1, 2, 3)])
    forget_recent(writer)
    writer._reads.position = 2  # as if the third were durable but not published yet
    page = await submit_request(writer, FeedRead(0))
    assert isinstance(page, FeedPage)
    assert [entry.position for entry in page.entries] == [1, 2]
    assert (page.next_after, page.is_at_end) == (2, True)
    await writer.close()


async def test_feed_reads_that_wait_for_the_same_entry_share_one_query() -> None:
    writer, store = await open_scripted()
    forget_recent(writer)
    looks = 0
    feed = store.feed

    def counted(read: FeedRead, budget: int) -> FeedPage:
        nonlocal looks
        looks += 1
        return feed(read, budget)

    store.feed = counted  # type: ignore[method-assign]
    waiting = [submit_request(writer, FeedRead(0, wait_ms=30_000)) for _ in range(20)]
    await submit_request(writer, write(key(1), 1))
    pages = [await result for result in waiting]
    assert all(page == pages[0] for page in pages)
    assert looks == 1
    await writer.close()


async def test_feed_pages_served_from_memory_equal_those_read_from_the_store() -> None:
    """Guards against a second feed that returns trimmed or deleted events, or ends elsewhere."""
    draw = Random(7)
    writer, store = await open_scripted(replace(Limits(), max_response_size=4_000))
    looks = 0
    feed = store.feed

    def counted(read: FeedRead, budget: int) -> FeedPage:
        nonlocal looks
        looks += 1
        return feed(read, budget)

    store.feed = counted  # type: ignore[method-assign]
    for seq in range(1, 200):
        one = key(draw.randrange(4))
        await submit_all(
            writer, [write(one, seq, value=bytes(draw.randrange(300))), write(key(9), seq)]
        )
        if draw.random() < 0.1:
            await submit_request(
                writer, draw.choice([Trim(key(9), seq, A), delete(one, recreate=True)])
            )
        after = writer.position - draw.randrange(1, 12)
        requested = FeedRead(max(after, 0), limit=draw.randrange(1, 12))
        assert await submit_request(writer, requested) == feed(requested, 1_000_000)
    assert 20 < looks < 180, "both ways were gone"
    await writer.close()


async def test_a_feed_read_past_the_end_of_the_log_waits_for_an_entry_after_its_position() -> None:
    writer, _ = await open_scripted()
    beyond = submit_request(writer, FeedRead(5, wait_ms=30_000))
    await submit_all(writer, [write(key(1), seq) for seq in range(1, 6)])
    assert not beyond.done()
    await submit_request(writer, write(key(1), 6))
    page = await beyond
    assert isinstance(page, FeedPage)
    assert [entry.position for entry in page.entries] == [6]
    await writer.close()


async def test_closing_the_writer_lets_a_running_space_reclamation_step_finish() -> None:
    writer, store = await open_scripted()
    await submit_all(writer, [write(key(1), seq) for seq in range(1, 4)])
    await submit_request(writer, Trim(key(1), 3, A))
    reclaiming = asyncio.ensure_future(writer.reclaim())
    await asyncio.sleep(0)
    await writer.close()
    assert await reclaiming == 2
    assert list(store._generations[(key(1), 1)]) == [3]


@pytest.mark.parametrize("when", ["while an empty slice runs", "long before its flush"])
async def test_batches_trimmed_while_a_flush_or_space_reclamation_is_pending_are_reclaimed_later(
    when: str,
) -> None:
    writer, store = await open_scripted()
    await submit_all(writer, [write(key(1), seq) for seq in range(1, 4)])
    if when == "long before its flush":
        writer.gate.hold()
        trimming = submit_request(writer, Trim(key(1), 3, A))
        await asyncio.sleep(2 * Limits().reclaim_after_s)
        writer.gate.release()
    else:
        looking = asyncio.ensure_future(writer.reclaim())
        await asyncio.sleep(0)
        trimming = submit_request(writer, Trim(key(1), 3, A))
        assert await looking == 0
    assert await trimming == Trimmed()
    await asyncio.sleep(Limits().reclaim_after_s + 1)
    assert list(store._generations[(key(1), 1)]) == [3]
    await writer.close()


async def test_the_writer_reclaims_trimmed_and_deleted_batches_in_the_background() -> None:
    facts = Recorded()
    writer, store = await open_scripted(facts=facts)
    await submit_all(writer, [write(key(1), seq) for seq in range(1, 11)])
    assert await submit_request(writer, Trim(key(1), 8, A)) == Trimmed()
    await asyncio.sleep(Limits().reclaim_after_s + 1)
    assert facts.names.count("writer.reclaimed") == 1
    assert [b.version for b in store._generations[(key(1), 1)].values()] == [8, 9, 10]
    store.fail["reclaim"] = StorageError("busy")
    await submit_request(writer, delete(key(1)))
    await asyncio.sleep(Limits().reclaim_after_s + 1)
    assert "writer.reclaim_failed" in facts.names
    await asyncio.sleep(Limits().reclaim_after_s + 1)
    assert facts.names.count("writer.reclaimed") == 2
    assert await submit_request(writer, write(key(1), 10)) != SequenceTaken(key(1), 10, 10)
    await writer.close()
