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
from landed.log.model import Appended, Event, LogResponse, Unknown, Write
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import Staged, Stored, submit_request
from tests.log.storage.scripted import ScriptedStore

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
