"""Hosts that stop, machines that die, stores that fail and calls that are cancelled at an await."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from random import Random

import pytest

from landed._internal.errors import StorageError
from landed.log.limits import Limits
from landed.log.model import Appended, Page, Read, SequenceTaken, Unknown
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import submit_request
from tests.conformance.suite.trial import key, write
from tests.simulation.fleet.actors.cancellation import CancelledAtStep
from tests.simulation.fleet.actors.server_disk import Disk
from tests.simulation.fleet.disk.faulty_store import Flaw, SimStore
from tests.support import simulated


async def ticker(host: str, seen: list[tuple[str, float]]) -> None:
    """Say every second that this host runs."""
    for _ in range(10):
        await asyncio.sleep(1)
        seen.append((host, asyncio.get_running_loop().time()))


async def test_a_paused_simulated_host_runs_no_tasks_until_it_is_resumed():
    loop = simulated.sim_loop()
    began = loop.time()
    seen: list[tuple[str, float]] = []
    tasks = []
    for host in ("one", "two"):
        with simulated.on_host(host):
            tasks.append(asyncio.create_task(ticker(host, seen)))
    await asyncio.sleep(2.5)
    loop.pause("one")
    await asyncio.sleep(4)
    assert [host for host, _ in seen].count("one") == 2
    assert [host for host, _ in seen].count("two") == 6
    loop.resume("one")
    await asyncio.gather(*tasks)
    resumed = [at - began for host, at in seen if host == "one"][2]
    assert resumed == 6.5
    assert [host for host, _ in seen].count("one") == 10


@pytest.mark.parametrize("is_silent", [False, True])
async def test_a_connection_to_a_crashed_simulated_host_is_reset_or_times_out(is_silent):
    network = simulated.sim_loop().network

    async def respond(reader, writer):
        with suppress(ConnectionError):
            writer.write(await reader.readexactly(1))

    with simulated.on_host("machine"):
        server = await asyncio.start_server(respond, "machine", 7)
    reader, writer = await asyncio.open_connection("machine", 7)
    network.cut_off("machine", is_silent=is_silent)
    writer.write(b"x")
    try:
        async with asyncio.timeout(60):
            seen = await reader.read(1)
    except (TimeoutError, ConnectionError) as error:
        seen = type(error).__name__
    assert seen == ("TimeoutError" if is_silent else "ConnectionResetError")
    if is_silent:
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(60):
                await asyncio.open_connection("machine", 7)
        network.light("machine")
        with pytest.raises(ConnectionResetError):
            await reader.read(1)
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection("machine", 7)
    writer.close()
    server.close()
    await server.wait_closed()


async def opened(disk: Disk) -> tuple[GroupCommitWriter, SimStore]:
    store = disk.insert(on_crash=lambda: None, on_event=lambda _name, _fields: None)
    writer = GroupCommitWriter(store, limits=Limits(), clock=simulated.sim_loop().clock())
    await writer.open()
    return writer, store


async def versions(disk: Disk) -> int:
    """What the next server process finds of the aggregate."""
    writer, _ = await opened(disk)
    response = await submit_request(writer, Read(key(1)))
    await writer.close()
    assert isinstance(response, Page)
    return len(response.batches)


@pytest.mark.parametrize("engine", ["memory", "sqlite"])
@pytest.mark.parametrize(
    ("flaw", "is_stopped", "left"),
    [
        (Flaw.FULL, False, {1}),
        (Flaw.UNKNOWN_LOST, True, {1}),
        (Flaw.UNKNOWN_STORED, True, {2}),
        (Flaw.CRASH_BEFORE, True, {1}),
        (Flaw.CRASH_TORN, True, {1, 2}),
        (Flaw.CRASH_AFTER, True, {2}),
    ],
)
async def test_each_injected_commit_fault_returns_unknown_and_leaves_the_expected_data_after_restart(
    engine, flaw, is_stopped, left
):
    disk = Disk(engine, rng=Random(1))
    disk.prefers_large = lambda: False
    writer, store = await opened(disk)
    assert isinstance(await submit_request(writer, write(key(1), 1)), Appended)
    store.flaw = flaw
    assert isinstance(await submit_request(writer, write(key(1), 2)), Unknown)
    assert writer.is_stopped == is_stopped
    await writer.close()
    assert await versions(disk) in left
    assert disk.durable.broken == []
    disk.erase()


async def test_a_crashed_simulated_store_rejects_further_commits():
    disk = Disk("memory")
    writer, store = await opened(disk)
    assert isinstance(await submit_request(writer, write(key(1), 1)), Appended)
    store.crash()
    with pytest.raises(StorageError):
        store.commit([])
    assert isinstance(await submit_request(writer, write(key(1), 2)), Unknown)
    await writer.close()
    assert await versions(disk) == 1


async def test_the_simulation_checker_detects_a_write_acknowledged_before_it_is_durable():
    disk = Disk("memory")
    writer, store = await opened(disk)
    requested = write(key(1), 1)
    seen = store.see(requested)
    assert list(store.untrue(requested, Appended((1,)), seen))
    assert isinstance(await submit_request(writer, requested), Appended)
    assert not list(store.untrue(requested, Appended((1,)), seen))
    assert list(store.untrue(requested, SequenceTaken(key(1), 2, 1), seen))
    assert not list(store.untrue(requested, SequenceTaken(key(1), 1, 1), seen))
    await writer.close()


async def test_cancelled_at_step_cancels_a_coroutine_at_the_chosen_await():
    passed: list[int] = []

    async def program():
        for number in range(5):
            passed.append(number)
            await asyncio.sleep(0.1)
        return "done"

    for steps in range(1, 6):
        passed.clear()
        task = asyncio.create_task(CancelledAtStep(program(), steps))
        with pytest.raises(asyncio.CancelledError):
            await task
        assert passed == list(range(steps))
    assert await asyncio.create_task(CancelledAtStep(program(), 0)) == "done"
    assert await asyncio.create_task(CancelledAtStep(program(), 99)) == "done"
