"""The writer: order of arrival, groups, lookups, and what it does when the store fails."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from landed._internal.errors import ConfigurationError, StorageError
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
    Trim,
    Unknown,
    Write,
)
from landed.log.storage.group_commit.reads import RecentEntries
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import submit_all, submit_request
from tests.log.conformance.suite.trial import A, count, delete, key, part, write
from tests.log.storage.scripted import Recorded, open_scripted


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


# --- failures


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


@pytest.mark.parametrize("setting", ["routing_rule=org", "num_shards=0"])
def test_an_invalid_log_partitioning_setting_raises_a_configuration_error(setting: str) -> None:
    with pytest.raises(ConfigurationError):
        with_settings(Limits(), [setting])


# --- reads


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
