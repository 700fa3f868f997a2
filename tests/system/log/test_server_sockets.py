"""The server over real sockets: many connections at once, and what the kernel adds."""

import asyncio
import os
import socket
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from landed._internal.clock import SystemClock
from landed.log.limits import Limits
from landed.log.model import (
    Appended,
    Delete,
    DeletePart,
    Details,
    GetDetails,
    Misrouted,
    Page,
    Part,
    Read,
    Write,
)
from landed.log.protocol.messages import ErrorResponse
from landed.log.server import serve
from landed.log.storage.memory import open_memory
from tests.log.server.harness import running
from tests.log.server.peer import CLIENT, dial, event, key, write
from tests.support.log_server import Serving

SOMAXCONN = int(Path("/proc/sys/net/core/somaxconn").read_text())


async def at_once(port, requests):
    """Send each request on its own connection, all before any response is read."""
    barrier = asyncio.Barrier(len(requests))

    async def client(request):
        async with dial(port) as peer:
            await barrier.wait()
            return await peer.ask(request)

    return await asyncio.gather(*(client(request) for request in requests))


async def test_a_log_server_out_of_file_descriptors_limits_accept_retries_and_keeps_its_listen_backlog():
    loop = asyncio.get_running_loop()
    failed = loop.create_future()
    reports = []

    def report(_loop, context):
        reports.append(context)
        if not failed.done():
            loop.call_soon(failed.set_result, None)

    async with running() as scene:
        loop.set_exception_handler(report)
        client = socket.socket()
        client.setblocking(False)
        spare = []
        try:
            with suppress(OSError):
                while True:
                    spare.append(os.dup(client.fileno()))
            await loop.sock_connect(client, ("127.0.0.1", scene.port))
            await failed
        finally:
            for descriptor in spare:
                os.close(descriptor)
            client.close()
            loop.set_exception_handler(None)
        assert 1 <= len(reports) <= 64
        (listening,) = scene.server._listening.sockets
        info = listening.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 32)
        waiting_max = int.from_bytes(info[28:32], sys.byteorder)
        assert waiting_max == min(4096, SOMAXCONN)


async def test_the_log_server_rejects_a_whole_write_whose_aggregates_are_in_different_partitions():
    async with running(Limits(num_shards=4)) as scene, dial(scene.port) as peer:

        def pair(a, b):
            parts = (Part(key(n), (event(0),), None, True, False) for n in (a, b))
            return Write(CLIENT, tuple(parts))

        def delete(a, b):
            return Delete(CLIENT, tuple(DeletePart(key(n), None, False, False) for n in (a, b)))

        rejected = await peer.ask(pair(1, 2))
        assert (False, 4) == (rejected.is_nothing, rejected.num_shards)
        for number in (1, 2):
            response = await peer.ask(GetDetails(key(number)))
            assert not isinstance(response, Details)
        assert Appended(()) == await peer.ask(pair(1, 5))
        await peer.ask(write(2))
        assert isinstance(await peer.ask(delete(1, 2)), Misrouted)
        for number in (1, 2):
            assert isinstance(await peer.ask(Read(key(number))), Page)
        nothing = await peer.ask(Write(CLIENT, ()))
        assert (True, 4) == (nothing.is_nothing, nothing.num_shards)


@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
async def test_the_log_server_commits_writes_from_512_simultaneous_connections(loop):
    with Serving("memory:", "--loop", loop) as serving:
        began = asyncio.get_running_loop().time()
        responses = await at_once(serving.port, [write(number) for number in range(512)])
        took = asyncio.get_running_loop().time() - began
        assert [Appended((1,))] * 512 == responses
        assert took < 20
        code, errors = serving.stop()
        assert 0 == code, errors


async def test_the_log_server_sets_tcp_nodelay_on_accepted_connections():
    async with running() as scene, dial(scene.port) as peer:
        await peer.ask(write(1))
        (session,) = scene.server._shared.sessions
        accepted = session._transport.get_extra_info("socket")
        assert accepted.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)


async def test_the_log_server_accepts_writes_on_an_ipv6_address():
    if not socket.has_ipv6:
        pytest.skip("no IPv6 here")
    engine = await open_memory(limits=Limits(), clock=SystemClock())
    server = await serve(engine, host="::1", clock=SystemClock())
    try:
        assert "::1" == server.host
        async with dial(server.port, host="::1") as peer:
            assert Appended((1,)) == await peer.ask(write(1))
    finally:
        await server.close()
        await engine.close()


@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
async def test_the_log_server_keeps_serving_after_half_closed_connections_resets_and_garbage_input(
    loop,
):
    with Serving("memory:", "--loop", loop) as serving:
        async with dial(serving.port) as peer:
            await peer.send(write(1), Read(key(1)), write(1))
            peer.writer.write_eof()
            first, page, second = await peer.responses(3)
            assert [Appended((1,)), Appended((2,))] == [first, second]
            assert 1 == len(page.batches)
            assert b"" == await peer.rest()
        async with dial(serving.port) as peer:
            await peer.send_bytes(peer.frames([write(1)]) + b"GET / HTTP/1.1\r\n\r\n" + b"x" * 9999)
            assert Appended((3,)) == await peer.response()
            assert b"" == await peer.rest()
        async with dial(serving.port) as peer:
            await peer.send(write(1))
            peer.writer.get_extra_info("socket").setsockopt(
                socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0"
            )
            peer.abort()
        async with dial(serving.port) as peer:
            assert not isinstance(await peer.ask(write(2)), ErrorResponse)
        code, errors = serving.stop()
        assert (0, False) == (code, "Traceback" in errors), errors
