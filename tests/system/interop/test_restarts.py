"""The pool, the write loop and direct sync, while a Celeriant server is killed and started again."""

import asyncio
import itertools
import shutil
from contextlib import AsyncExitStack, suppress
from functools import partial
from tempfile import TemporaryDirectory
from uuid import UUID, uuid4

import pytest

from landed.log import (
    AggregateMissingError,
    AsyncQueue,
    Command,
    Done,
    NewEvent,
    NotSentError,
    OutcomeUnknownError,
    PostgresProjection,
    Read,
    SafeLoop,
    ServiceIdentity,
    Write,
    connect,
    fingerprint,
)
from landed.log.model import Part
from tests.log.client.node import until
from tests.support.log_server import READY_S, ServerProcess
from tests.system.interop.counters import BINARY, ME, Counter, event, new_key

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]

KILLS = 3
WRITES_BETWEEN_KILLS = 20


@pytest.fixture(params=["stand-in", "real"])
def server(request):
    binary = BINARY if request.param == "real" else None
    if request.param == "real" and not binary:
        pytest.skip("CELERIANT names no server's binary")
    flags = () if binary else ("--like-0.1.1",)
    # The real server needs direct I/O, which folders in memory do not support.
    with (
        TemporaryDirectory(dir="/var/tmp" if binary else None) as folder,
        ServerProcess(folder, *flags, binary=binary) as process,
    ):
        yield process


def open_pool(server):
    return connect(server.url, breaker_cooldown_s=0.05)


async def repeat_during_kills(server, writers):
    """Call the writers concurrently and repeatedly. Each returns whether its write has succeeded."""
    successes, is_running = 0, True

    async def repeat(write):
        nonlocal successes
        while is_running:
            if await write():
                successes += 1

    async def wait_for_progress():
        goal = successes + WRITES_BETWEEN_KILLS
        await until(lambda: successes >= goal, READY_S)

    async with asyncio.TaskGroup() as tasks:
        for write in writers:
            tasks.create_task(repeat(write))
        for _ in range(KILLS):
            await wait_for_progress()
            await asyncio.to_thread(server.kill)
            await asyncio.to_thread(server.start)
        await wait_for_progress()
        is_running = False


async def read_events(log, key):
    return [stored async for batch in log.read_all(Read(key)) for stored in batch.events]


async def test_the_pool_reports_true_outcomes_and_resends_nothing(server):
    key, sequences = new_key(), itertools.count(1)
    acknowledged, unknown = set(), set()

    async def write_unguarded():
        sequence = next(sequences)
        # The server checks neither the version nor the sequence, so it would store a duplicate.
        part = Part(key, (event(sequence),), None, allow_create=True, enforce_sequence=False)
        try:
            await log.write(Write(ME, (part,)))
        except OutcomeUnknownError:
            unknown.add(sequence)
        except NotSentError:
            pass
        else:
            acknowledged.add(sequence)
        return sequence in acknowledged

    async with await open_pool(server) as log:
        with suppress(AggregateMissingError):
            await log.details(key)  # see write_after_read
        await repeat_during_kills(server, [write_unguarded] * 16)
        stored = [stored.client_seq for stored in await read_events(log, key)]
    assert unknown
    assert len(stored) == len(set(stored))
    assert acknowledged <= set(stored) <= acknowledged | unknown


@pytest.mark.parametrize("shape", ["memory", "postgres"])
async def test_a_command_sent_to_two_replicas_is_applied_once(server, shape, postgres_url):
    identity, keys = ServiceIdentity.from_config(UUID(int=99)), [new_key(), new_key()]
    counts = {key: {} for key in keys}

    async def execute_until_done(replica, command):
        while True:
            outcome = await replica.execute(command)
            if isinstance(outcome, Done):
                return outcome.result

    async def add_on_both_replicas(key):
        event_id = uuid4()
        command = Command.on(
            key,
            event_id=event_id,
            fingerprint=fingerprint("add"),
            decide=lambda _: NewEvent(1, b"x"),
            respond=lambda count, _: count,
        )
        first, second = await asyncio.gather(
            *(execute_until_done(replica, command) for replica in replicas)
        )
        assert first == second
        counts[key][event_id] = first
        return True

    async with AsyncExitStack() as stack:
        replicas = []
        for _ in range(2):
            log = await stack.enter_async_context(await open_pool(server))
            projection = None
            if shape == "postgres":
                projection = PostgresProjection(
                    postgres_url,
                    name="counts",
                    client_id=identity.client_id,
                    state_type=int,
                    config={"window": 90.0, "margin": 10.0},
                )
                await stack.enter_async_context(projection.running())
            replicas.append(
                SafeLoop(log, identity=identity, domain=Counter(), projection=projection)
            )
        await repeat_during_kills(server, [partial(add_on_both_replicas, key) for key in keys * 2])
        for key in keys:
            event_ids = [stored.event_id for stored in await read_events(log, key)]
            assert dict(enumerate(event_ids, 1)) == {
                count: event_id for event_id, count in counts[key].items()
            }
            assert len(event_ids) == len(counts[key])


async def test_direct_sync_stores_each_event_once_and_in_order(server, tmp_path):
    saved = {new_key(): [] for _ in range(3)}

    async def save_events():
        for key, values in saved.items():
            values.append(uuid4().bytes)
            await queue.enqueue(key, 1, values[-1])

    async def save_and_sync():
        await save_events()
        return (await queue.sync(log, timeout=READY_S)).left == 0

    async with await open_pool(server) as log:
        async with await AsyncQueue.open(tmp_path / "device.db") as queue:
            await save_events()
        shutil.copy(tmp_path / "device.db", tmp_path / "backup.db")
        async with await AsyncQueue.open(tmp_path / "device.db", backoff_first=0.05) as queue:
            await repeat_during_kills(server, [save_and_sync])
        async with await AsyncQueue.open(tmp_path / "backup.db") as queue:
            assert await save_and_sync()
        for key, values in saved.items():
            assert [stored.value for stored in await read_events(log, key)] == values
