"""Commits are checked against the rules, and every response against what was visible."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from landed._internal.instrumentation import ignore_event
from landed.log.limits import Limits
from landed.log.model import (
    AggregateMissing,
    Appended,
    BelowFirstVersion,
    Deleted,
    FeedPage,
    FeedRead,
    GetDetails,
    Page,
    Read,
    Trim,
    Trimmed,
)
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import Stored, submit_request
from tests.conformance.suite.trial import A, B, delete, key, write
from tests.simulation.fleet.actors.server_disk import Disk
from tests.simulation.fleet.disk.faulty_store import SimStore
from tests.simulation.fleet.disk.file_reader import filed
from tests.support import simulated

ONE, TWO = key(1), key(2)


class Lifecycle:
    """A writer on a disk, of which every group that is committed is published at once."""

    def __init__(self, writer: GroupCommitWriter, store: SimStore, disk: Disk) -> None:
        self.writer, self.store, self.disk = writer, store, disk

    async def does(self, request):
        """Send a request, and check that the true response is accepted as true."""
        seen = self.store.see(request)
        response = await submit_request(self.writer, request)
        self.store.published()
        assert list(self.store.untrue(request, response, seen)) == []
        assert self.disk.durable.broken == []
        return response

    def is_untrue(self, request, response) -> bool:
        return bool(list(self.store.untrue(request, response, self.store.see(request))))


@pytest.fixture(params=["memory", "sqlite"])
def disk(request):
    disk = Disk(request.param)
    yield disk
    disk.erase()


async def born(disk: Disk) -> Lifecycle:
    store = disk.insert(on_crash=lambda: None, on_event=ignore_event)
    writer = GroupCommitWriter(store, limits=Limits(), clock=simulated.sim_loop().clock("server"))
    await writer.open()
    return Lifecycle(writer, store, disk)


async def test_the_simulation_checker_detects_a_read_that_returns_deleted_data(disk: Disk):
    life = await born(disk)
    assert isinstance(await life.does(write(ONE, 1, 2)), Appended)
    page = await life.does(Read(ONE))
    assert isinstance(page, Page)
    assert page.batches
    assert isinstance(await life.does(delete(ONE, recreate=True)), Deleted)
    assert isinstance(await life.does(Read(ONE)), AggregateMissing)
    assert life.is_untrue(Read(ONE), page)
    assert isinstance(await life.does(write(ONE, 3)), Appended)
    assert life.is_untrue(Read(ONE), page)
    assert life.is_untrue(Read(ONE), AggregateMissing(ONE))
    await life.writer.close()


async def test_the_simulation_checker_allows_a_read_concurrent_with_a_write_to_return_old_or_new_state(
    disk: Disk,
):
    life = await born(disk)
    await life.does(write(ONE, 1))
    before = await life.does(Read(ONE))
    seen = life.store.see(Read(ONE))
    await life.does(write(ONE, 2))
    after = await life.does(Read(ONE))
    assert before != after
    for page in (before, after):
        assert list(life.store.untrue(Read(ONE), page, seen)) == []
    assert life.is_untrue(Read(ONE), before)
    await life.writer.close()


async def test_the_simulation_checker_detects_reads_that_return_trimmed_data_or_omit_untrimmed_data(
    disk: Disk,
):
    life = await born(disk)
    for seq in (1, 2, 3):
        await life.does(write(ONE, seq))
    whole = await life.does(Read(ONE))
    details = await life.does(GetDetails(ONE))
    feed = await life.does(FeedRead(0))
    assert life.is_untrue(Trim(ONE, 2, A), Trimmed())
    assert isinstance(await life.does(Trim(ONE, 2, A)), Trimmed)
    assert isinstance(await life.does(Read(ONE)), BelowFirstVersion)
    left = await life.does(Read(ONE, Read(ONE).filters._replace(from_version=2)))
    assert isinstance(left, Page)
    assert life.is_untrue(Read(ONE), whole)
    assert life.is_untrue(GetDetails(ONE), details)
    assert life.is_untrue(FeedRead(0), feed)
    above = Read(ONE, Read(ONE).filters._replace(from_version=2))
    assert life.is_untrue(above, left._replace(batches=left.batches[1:]))
    assert life.is_untrue(above, left._replace(batches=left.batches[:1]))
    now = await life.does(FeedRead(0))
    assert isinstance(now, FeedPage)
    assert life.is_untrue(FeedRead(0), now._replace(entries=now.entries[1:]))
    await life.writer.close()


async def test_the_simulation_checker_detects_a_client_sequence_accepted_again_after_a_delete(
    disk: Disk,
):
    life = await born(disk)
    await life.does(write(ONE, 1))
    await life.does(delete(ONE, recreate=True))
    again = write(ONE, 1)
    seen = life.store.see(again)
    assert any(
        "landed again" in reported for reported in life.store.untrue(again, Appended((1,)), seen)
    )
    assert isinstance(await life.does(write(ONE, 1, client=B)), Appended)
    await life.writer.close()


async def test_the_simulation_checker_detects_a_store_that_loads_different_data_after_a_restart(
    disk: Disk, monkeypatch
):
    life = await born(disk)
    for seq in (1, 2):
        await life.does(write(ONE, seq))
    await life.does(Trim(ONE, 2, A))
    await life.writer.close()
    load = SimStore.load

    def lossy(self, keys, pairs):
        stored = load(self, keys, pairs)
        heads = {one: replace(head, first_version=1) for one, head in stored.heads.items()}
        return Stored(heads, {})

    later = await born(disk)
    assert disk.durable.broken == []
    monkeypatch.setattr(SimStore, "load", lossy)
    reported = list(disk.durable.disagrees(later.store))
    assert len(reported) == 2  # the first version, and the sequence
    await later.writer.close()


async def test_the_simulation_checker_allows_a_log_file_to_lack_only_deleted_or_trimmed_data():
    disk = Disk("sqlite")
    life = await born(disk)
    for seq in (1, 2, 3):
        await life.does(write(ONE, seq))
    await life.does(write(TWO, 1))
    await life.does(Trim(ONE, 3, A))
    await life.writer.close()
    assert disk.path is not None
    operations = filed(disk.path).operations
    durable = disk.durable
    assert len(operations) == len(durable.operations) - 2
    assert list(durable.misses(operations)) == []
    for at in range(len(operations)):
        assert len(list(durable.misses([*operations[:at], *operations[at + 1 :]]))) == 1
    assert list(durable.misses([*operations, operations[0]._replace(position=99)]))
    changed = operations[0]._replace(version=7)
    assert list(durable.misses([changed, *operations[1:]]))
    disk.erase()
