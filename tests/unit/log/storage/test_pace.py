"""Commits of a fast disk run on the loop's own thread, and who came together shares the next one."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Any
from uuid import UUID

import pytest

from landed._internal.clock import MonotonicMs, SystemClock, WallMs
from landed._internal.errors import StorageError
from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model import Appended, Event, LogResponse, Trim, Unknown, Write
from landed.log.storage.group_commit.scheduling import UNKNOWN_MS, CommitDelay, CommitTiming
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import Staged, Stored, submit_all, submit_request
from tests.unit.log.storage.scripted import ScriptedStore

pytestmark = pytest.mark.real_loop


class Disk(ScriptedStore):
    """A store whose commits take a configured time on its own clock."""

    def __init__(self) -> None:
        super().__init__(Limits())
        self.commit_ms = 0.1
        self.now_ms = 0.0
        self.threads: list[int] = []
        self.lookups: list[int] = []
        self.may_reclaim = threading.Event()

    def commit(self, group: Sequence[Staged]) -> None:
        self.threads.append(threading.get_ident())
        self.now_ms += self.commit_ms
        super().commit(group)

    def load(self, keys: Any, pairs: Any) -> Stored:
        self.lookups.append(threading.get_ident())
        return super().load(keys, pairs)

    def reclaim(self, *, is_thorough: bool = False) -> int:
        assert self.may_reclaim.wait(60)
        return 0


class DiskClock(SystemClock):
    def __init__(self, disk: Disk) -> None:
        self._disk = disk

    def wall_ms(self) -> WallMs:
        return WallMs(int(self._disk.now_ms))

    def monotonic_ms(self) -> MonotonicMs:
        return MonotonicMs(self._disk.now_ms)


@asynccontextmanager
async def opened(disk: Disk, **limits: float) -> AsyncIterator[GroupCommitWriter]:
    writer = GroupCommitWriter(disk, limits=Limits(**limits), clock=DiskClock(disk))  # type: ignore[arg-type]
    await writer.open()
    try:
        yield writer
    finally:
        await writer.close()


async def write(writer: GroupCommitWriter, seq: int, *, number: int = 3) -> LogResponse:
    key = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=number))
    event = Event.new(1, b"x", client_seq=seq, event_id=None)
    return await submit_request(
        writer, Write.to(key, [event], client_id=UUID(int=7), expected_version=None)
    )


async def write_many(writer: GroupCommitWriter, first: int, count: int) -> None:
    for seq in range(first, first + count):
        assert isinstance(await write(writer, seq), Appended)


async def test_commits_run_on_the_event_loop_thread_only_while_recent_commits_were_fast() -> None:
    disk, mine = Disk(), threading.get_ident()
    async with opened(disk) as writer:
        await write_many(writer, 1, 40)
        assert disk.threads[0] != mine
        assert disk.threads[-1] == mine
        disk.commit_ms = 50.0
        await write_many(writer, 41, 2)
        assert [disk.threads[40], disk.threads[41] == mine] == [mine, False]
        disk.commit_ms = 0.1
        await write_many(writer, 43, 40)
        assert disk.threads[-1] == mine


async def write_together(writer: GroupCommitWriter, count: int, value: bytes = b"x") -> set[type]:
    """Write one group, and return the types of its results."""
    key, first = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3)), writer.position + 1
    events = [Event.new(1, value, client_seq=first + n, event_id=None) for n in range(count)]
    writes = [Write.to(key, [one], client_id=UUID(int=7), expected_version=None) for one in events]
    return set(map(type, await submit_all(writer, writes)))


@pytest.mark.parametrize("commit_ms", [0.1, 50.0])
async def test_the_log_writer_stores_a_large_group_of_writes_off_the_event_loop_thread(
    commit_ms: float,
) -> None:
    disk = Disk()
    disk.commit_ms = commit_ms
    async with opened(disk) as writer:
        await write_many(writer, 1, 40)
        assert await write_together(writer, 128, bytes(32_000)) == {Appended}
    assert disk.threads[-1] != threading.get_ident()


async def test_writes_that_share_one_commit_each_keep_their_own_timestamp() -> None:
    disk = Disk()
    async with opened(disk) as writer:
        await write(writer, 1)
        writer.gate.hold()
        writes = []
        for seq in (2, 3, 4):
            disk.now_ms = 1000 * seq
            writes.append(asyncio.create_task(write(writer, seq)))
            await asyncio.sleep(0)
        writer.gate.release()
        await asyncio.gather(*writes)
    assert [staged.head.last_ms for staged in disk.commits[-1]] == [2000, 3000, 4000]


async def test_timestamps_stay_in_order_when_single_and_multi_event_writes_share_a_commit() -> None:
    disk, key = Disk(), AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
    async with opened(disk) as writer:
        await write(writer, 1)
        for seqs in ((2,), (3,), (4, 5), (6,)):  # in one turn; two events go the long way
            disk.now_ms = 1000 * seqs[0]
            events = [Event.new(1, b"x", client_seq=seq, event_id=None) for seq in seqs]
            last = submit_request(
                writer, Write.to(key, events, client_id=UUID(int=7), expected_version=None)
            )
        await last
    assert [staged.head.last_ms for staged in disk.commits[-1]] == [2000, 3000, 4000, 6000]


async def test_an_exception_in_a_rejected_requests_callback_does_not_block_later_writes() -> None:
    faults: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: faults.append(context))
    async with opened(Disk()) as writer:
        key = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
        writer.submit(Trim(key, 5, UUID(int=7)), lambda _: 1 / 0)
        assert await write(writer, 1) == Appended((1,))
    assert len(faults) == 1


async def test_aggregate_lookups_move_to_the_event_loop_thread_once_they_are_measured_as_fast() -> (
    None
):
    """Guards against a hand-over to a thread for every new key, which costs more than the write."""
    disk, mine = Disk(), threading.get_ident()
    async with opened(disk) as writer:
        for number in range(40):
            assert isinstance(await write(writer, 1, number=number), Appended)
        assert [disk.lookups[0] == mine, disk.lookups[-1] == mine] == [False, True]


async def test_a_write_gets_its_response_before_the_next_commit_runs_on_the_event_loop() -> None:
    """Guards against a client and a server that take turns where both could work."""
    disk = Disk()
    async with opened(disk, group_writes_max=1) as writer:
        await write_many(writer, 1, 40)

        async def commits_at_response(seq: int) -> int:
            await write(writer, seq)
            return len(disk.threads)

        assert await asyncio.gather(*map(commits_at_response, (41, 42, 43))) == [41, 42, 43]


async def test_the_writer_keeps_committing_after_an_internal_exception_between_two_commits() -> (
    None
):
    def fail(_group: object) -> None:
        del writer._revalidate
        raise RuntimeError("the callback failed")

    faults: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: faults.append(context))
    async with opened(Disk()) as writer:
        writer._revalidate = fail
        await write_many(writer, 1, 2)
    assert len(faults) == 1


async def test_setting_inline_commit_ms_to_0_keeps_every_commit_off_the_event_loop_thread() -> None:
    disk = Disk()
    async with opened(disk, inline_commit_ms=0.0) as writer:
        await write_many(writer, 1, 40)
        assert threading.get_ident() not in disk.threads


async def test_a_commit_waits_until_a_running_space_reclamation_finishes() -> None:
    disk, mine = Disk(), threading.get_ident()
    async with opened(disk) as writer:
        await write_many(writer, 1, 40)
        assert disk.threads[-1] == mine
        dropping = asyncio.ensure_future(writer.reclaim())
        await asyncio.sleep(0)
        writing = asyncio.ensure_future(write(writer, 41))
        for _ in range(3):
            await asyncio.sleep(0)
        assert len(disk.threads) == 40, "it waits for the thread that both run on"
        disk.may_reclaim.set()
        assert isinstance(await writing, Appended)
        await dropping
        assert disk.threads[-1] != mine


async def test_a_commit_that_fails_on_the_event_loop_thread_returns_an_unknown_outcome() -> None:
    disk, mine = Disk(), threading.get_ident()
    async with opened(disk) as writer:
        await write_many(writer, 1, 40)
        disk.fail["commit"] = StorageError("no room")
        assert isinstance(await write(writer, 41), Unknown)
        assert isinstance(await write(writer, 41), Appended)
        disk.fail["commit"] = OSError("I/O error")
        assert isinstance(await write(writer, 42), Unknown)
        assert writer.is_stopped
        assert {mine} == set(disk.threads[40:])


def test_the_commit_time_estimate_drops_below_its_threshold_after_enough_fast_commits() -> None:
    pace = CommitTiming(1.0)
    assert pace.recent_ms == UNKNOWN_MS
    pace.record(2.0)
    assert not pace.is_fast
    needed = 0
    while not pace.is_fast:
        pace.record(0.1)
        needed += 1
    assert 15 < needed < 30


async def test_clients_that_shared_a_flush_share_the_next_even_if_their_writes_arrive_staggered() -> (
    None
):
    disk = Disk()
    async with opened(disk) as writer:
        await write_many(writer, 1, 40)  # from now on commits are known to be fast
        commits = []
        for seq in (1, 2, 3):
            writing = []
            for number in range(10, 18):
                writing.append(asyncio.ensure_future(write(writer, seq, number=number)))
                if seq == 3 and number % 2:
                    await asyncio.sleep(0)  # the loop turns between them
            assert all(isinstance(result, Appended) for result in await asyncio.gather(*writing))
            commits.append(len(disk.threads))
        assert commits[1:] == [commits[0] + 1, commits[0] + 2]


async def test_a_lone_write_is_committed_within_a_few_event_loop_iterations() -> None:
    disk = Disk()
    async with opened(disk) as writer:
        await write_many(writer, 1, 40)  # by then commits are known to be fast, so on this thread
        await asyncio.gather(*[write(writer, 1, number=number) for number in range(10, 18)])
        commits, turns = len(disk.threads), 0
        result = asyncio.ensure_future(write(writer, 41))
        while len(disk.threads) == commits:
            await asyncio.sleep(0)
            turns += 1
            assert turns < 6
        assert isinstance(await result, Appended)


def test_a_commit_waits_only_while_writes_keep_arriving_and_are_fewer_than_in_the_previous_commit() -> (
    None
):
    company = CommitDelay()
    company.begin()
    assert not company.is_arriving(1)  # no flush was shared before
    company.last_count = 8
    company.begin()
    assert [company.is_arriving(count) for count in (1, 3, 3)] == [True, True, False]
    company.begin()
    assert [company.is_arriving(count) for count in (5, 8)] == [True, False]
    company.last_count = 1
    company.begin()
    assert not company.is_arriving(1)


async def test_a_pending_log_write_still_commits_if_the_task_that_closes_the_log_is_cancelled() -> (
    None
):
    async with opened(Disk()) as writer:
        writing = asyncio.create_task(write(writer, 1))
        closing = asyncio.create_task(writer.close())
        await asyncio.sleep(0)
        closing.cancel()
        await writer.close()
        assert await writing == Appended((1,))
