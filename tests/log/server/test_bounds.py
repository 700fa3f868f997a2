"""Slow, idle, dripping, greedy and garbage-sending clients; and how everybody else fares."""

import asyncio
import struct
from contextlib import AsyncExitStack

import pytest

from landed.log.limits import Limits
from landed.log.model import Appended, Busy, Event, FeedRead, Page, Read, Write
from landed.log.protocol.messages import Probe
from landed.log.server.pipeline import EVENT_S
from landed.log.server.state import CROWDED_RECEIVE_BYTES, RECEIVE_BYTES
from tests.log.server.harness import running, until
from tests.log.server.peer import CLIENT, dial, event, key, write
from tests.log.server.test_order import PROTOCOL_ERROR

MIB = 1024 * 1024


def header(version: int = 3, type: int = 3, size: int = 0, compression: int = 0) -> bytes:
    return struct.pack("<IIIIB", version, type, size, size, compression)


# --- garbage ------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("garbage", "farewell"),
    [
        pytest.param(header(version=9), b"", id="unknown version"),
        pytest.param(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", b"", id="http"),
        pytest.param(header(compression=7), b"", id="unknown compression"),
        pytest.param(header(size=17 * MIB) + b"x" * 100_000, PROTOCOL_ERROR, id="oversize"),
        pytest.param(header(type=13) + b"x" * 50, PROTOCOL_ERROR, id="unknown type"),
        pytest.param(header(size=4) + b"\xff\xff\xff\xff", PROTOCOL_ERROR, id="undecodable"),
    ],
)
async def test_malformed_input_closes_the_connection_after_earlier_requests_get_their_responses(
    garbage, farewell
):
    async with running() as scene, dial(scene.port) as peer, dial(scene.port) as other:
        await peer.send_bytes(peer.frames([write(1), Read(key(1)), write(1)]) + garbage)
        first, page, second = await peer.responses(3)
        assert [Appended((1,)), Appended((2,))] == [first, second]
        assert [1] == [batch.version for batch in page.batches]
        assert farewell == await peer.rest()
        assert Appended((3,)) == await other.ask(write(1))
        assert 1 == scene.count("server.protocol_violated")
        assert 0 == scene.server.admission.held


async def test_a_protocol_error_is_delivered_although_the_client_keeps_sending():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send_bytes(peer.frames([write(1)]) + header(type=13) + bytes(900_000))
        assert Appended((1,)) == await peer.response()
        assert PROTOCOL_ERROR == await peer.rest()


async def test_nothing_after_malformed_input_is_executed():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send_bytes(header(type=13) + b"\x90" + peer.frames([write(1)]))
        await peer.rest()
        await peer.close()
        await until(lambda: 0 == scene.server.connections)
        assert 0 == scene.engine.position


# --- time ---------------------------------------------------------------------------------------


async def test_an_idle_connection_is_closed_and_a_busy_one_is_not():
    async with running() as scene, dial(scene.port) as idle, dial(scene.port) as busy:
        loop = asyncio.get_running_loop()
        began = loop.time()
        end = asyncio.ensure_future(idle.rest())
        while not end.done():
            await busy.ask(Probe())
            await asyncio.sleep(0.25)
        assert 30 <= loop.time() - began < 32
        await busy.ask(Probe())
        assert 1 == scene.server.counters.dropped_idle


async def test_a_slowly_sent_request_times_out():
    async with running() as scene, dial(scene.port) as peer:
        frame = peer.frames([write(1)])
        loop = asyncio.get_running_loop()
        began = loop.time()
        for byte in frame:
            await peer.send_bytes(bytes([byte]))
            await asyncio.sleep(1)
            if not scene.server.connections:
                break
        assert 30 <= loop.time() - began < 33
        assert 0 == scene.engine.position
        assert 0 == scene.server.admission.held


async def test_the_idle_timeout_does_not_close_a_connection_that_waits_for_a_response():
    limits = Limits(feed_wait_max_s=120)
    async with running(limits) as scene, dial(scene.port) as writer, dial(scene.port) as reader:
        scene.engine.gate.hold()
        await writer.send(write(1))
        await reader.send(FeedRead(after=0, wait_ms=110_000))
        await asyncio.sleep(100)
        scene.engine.gate.release()
        assert Appended((1,)) == await writer.response()
        assert 1 == len((await reader.response()).entries)


# --- those who do not read ------------------------------------------------------------------------


async def fill(peer, number: int, *, count: int, size: int) -> None:
    for _ in range(count):
        await peer.ask(write(number, value=b"v" * size))


async def test_a_client_that_reads_no_responses_is_dropped_without_delaying_other_clients():
    async with running() as scene, dial(scene.port) as other, dial(scene.port) as slow:
        await fill(other, 1, count=8, size=100_000)
        slow.writer.transport.pause_reading()
        await slow.send(*[Read(key(1))] * 200)
        loop = asyncio.get_running_loop()
        began, longest = loop.time(), 0.0
        while not scene.server.counters.dropped_slow:
            at = loop.time()
            assert isinstance(await other.ask(write(2)), Appended)
            longest = max(longest, loop.time() - at)
            assert scene.server.unsent_bytes < 4 * MIB
            await asyncio.sleep(0.25)
        assert 30 <= loop.time() - began < 32
        assert longest < 0.1
        await until(lambda: 1 == scene.server.connections)
        assert 0 == scene.server.admission.held


async def test_exceeding_the_send_buffer_limit_drops_a_client():
    limits = Limits(unsent_bytes_max=200_000)
    async with running(limits) as scene, dial(scene.port) as other, dial(scene.port) as slow:
        await fill(other, 1, count=10, size=100_000)
        slow.writer.transport.pause_reading()
        await slow.send(Read(key(1)))
        await until(lambda: 1 == scene.server.counters.dropped_slow)
        assert isinstance(await other.ask(write(2)), Appended)


async def test_the_server_drops_the_first_stalled_client_when_all_unsent_responses_exceed_the_memory_limit():
    limits = Limits(admitted_bytes_max=4 * MIB)
    async with running(limits) as scene, dial(scene.port) as other, AsyncExitStack() as stack:
        await fill(other, 1, count=10, size=100_000)
        slow = [await stack.enter_async_context(dial(scene.port)) for _ in range(8)]
        for peer in slow:
            peer.writer.transport.pause_reading()
            await peer.send(Read(key(1)))
            await asyncio.sleep(0.1)
            assert scene.server.unsent_bytes <= 4 * MIB
        assert 3 <= scene.server.counters.dropped_slow <= 5
        assert isinstance(await other.ask(write(2)), Appended)
        for peer in slow:
            peer.writer.transport.resume_reading()
        with pytest.raises(EOFError):
            await slow[0].response()
        assert isinstance(await slow[-1].response(), Page)


# --- those who send too much ----------------------------------------------------------------------


async def test_the_server_stops_reading_from_a_connection_with_too_many_pending_requests():
    limits = Limits(connection_requests_max=8)
    async with running(limits) as scene, dial(scene.port) as peer, dial(scene.port) as other:
        scene.engine.gate.hold()
        task = asyncio.ensure_future(peer.send(*[write(1, value=b"v" * 10_000)] * 200))
        await until(lambda: scene.server.admission.held > 100_000)
        await asyncio.sleep(5)
        assert scene.server.admission.held < 2 * RECEIVE_BYTES + 100_000
        assert isinstance(await other.ask(Probe()), tuple)
        scene.engine.gate.release()
        await task
        assert [Appended((version,)) for version in range(1, 201)] == await peer.responses(200)
        assert 0 == scene.server.admission.held


async def test_partial_requests_of_many_clients_stay_within_the_memory_limit_and_all_complete():
    limits = Limits(admitted_bytes_max=1 * MIB)
    size, count = 300_000, 20
    async with running(limits) as scene, asyncio.TaskGroup() as group:
        highest = 0

        async def watch():
            nonlocal highest
            while True:
                highest = max(highest, scene.server.admission.held)
                await asyncio.sleep(0.0005)

        async def client(number: int):
            async with dial(scene.port) as peer:
                frame = peer.frames([write(number, value=b"v" * size)])
                for at in range(0, len(frame), 30_000):
                    await peer.send_bytes(frame[at : at + 30_000])
                    await asyncio.sleep(0.01)
                return await peer.response()

        watcher = group.create_task(watch())
        clients = [group.create_task(client(number)) for number in range(count)]
        assert [Appended((1,))] * count == list(await asyncio.gather(*clients))
        watcher.cancel()
        slack = size + RECEIVE_BYTES + count * CROWDED_RECEIVE_BYTES
        assert 1 * MIB < highest <= 1 * MIB + slack
        assert 0 == scene.server.admission.held
        assert 0 == scene.server.admission.waiting


async def test_a_connection_beyond_the_connection_limit_is_closed_immediately():
    limits = Limits(connections_max=3)
    async with running(limits) as scene:
        async with dial(scene.port) as a, dial(scene.port) as b, dial(scene.port) as c:
            for peer in (a, b, c):
                await peer.ask(Probe())
            async with dial(scene.port) as rejected:
                assert b"" == await rejected.rest()
            assert 1 == scene.server.counters.connections_refused
            await a.ask(Probe())
        await until(lambda: 0 == scene.server.connections)
        async with dial(scene.port) as again:
            await again.ask(Probe())


async def test_at_the_connection_limit_a_new_client_replaces_one_that_sent_no_request():
    async with running(Limits(connections_max=3)) as scene, dial(scene.port) as requesting:
        await requesting.ask(Probe())
        async with dial(scene.port) as silent, dial(scene.port), dial(scene.port) as late:
            await late.ask(Probe())
            assert await silent.rest() == b""
            await requesting.ask(Probe())


async def test_a_client_with_expensive_writes_is_throttled_without_delaying_other_clients():
    async with running() as scene, dial(scene.port) as greedy, dial(scene.port) as modest:
        events = [event(0, b"") for _ in range(16_000)]
        large = [
            Write.to(key(n), events, client_id=CLIENT, expected_version=0, enforce_sequence=False)
            for n in (1, 2)
        ]
        now = asyncio.get_running_loop().time
        began = now()
        await greedy.ask(large[0])
        await modest.ask(write(3))
        assert now() - began < 0.05
        await greedy.ask(large[1])
        assert now() - began > len(events) * EVENT_S


async def test_an_exception_while_submitting_pipelined_writes_releases_their_reserved_memory(
    monkeypatch,
):
    def fail(write, done):
        done(Busy())
        raise RuntimeError("a fault of ours")

    async with running() as scene, dial(scene.port) as peer:
        await peer.ask(Probe())
        monkeypatch.setattr(scene.engine, "submit_plain", fail)
        plain = Write.to(
            key(1),
            [Event.new(1, b"x", client_seq=1, event_id=None)],
            client_id=CLIENT,
            expected_version=0,
        )
        await peer.send_bytes(peer.frames([plain] * 3))
        await until(lambda: scene.count("server.session_failed") == 1)
        await until(lambda: scene.server.admission.held == 0)
