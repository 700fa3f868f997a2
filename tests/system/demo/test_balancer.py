"""The load balancer never resends a request that a replica may have received."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field

import pytest

from demo.balancer import Backend, Balancer
from demo.http import listen_on

pytestmark = pytest.mark.real_loop

BODY = b'{"amountCents":' + b"1" * 2200 + b"}\r\n\r\n\x00"
RESPONSE = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}"
Session = Callable[["Node", asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


@dataclass
class Node:
    """A fake replica that counts its requests."""

    behave: Session
    requests: list[bytes] = field(default_factory=list)
    port: int = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await self.behave(self, reader, writer)
        finally:
            writer.transport.abort()

    async def take(self, reader: asyncio.StreamReader) -> bytes:
        head = await reader.readuntil(b"\r\n\r\n")
        length = int(head.lower().partition(b"content-length: ")[2].partition(b"\r\n")[0] or 0)
        self.requests.append(head + await reader.readexactly(length))
        return self.requests[-1]


async def responding(node, reader, writer):
    await node.take(reader)
    writer.write(RESPONSE)
    await writer.drain()
    writer.write_eof()
    await reader.read()


async def resetting(node, reader, _writer):
    await node.take(reader)


async def closing_unread(_node, _reader, _writer):
    pass


@dataclass
class Bench:
    listening: socket.socket
    port: int
    nodes: list[Node]


@asynccontextmanager
async def balancing(*behaviours: Session, control=None) -> AsyncIterator[Bench]:
    nodes = [Node(behave) for behave in behaviours]

    async def nothing(_head, _body):
        return None

    async with AsyncExitStack() as stack:
        backends = []
        for number, node in enumerate(nodes):
            server = await asyncio.start_server(node.serve, "127.0.0.1", 0)
            stack.callback(server.close)
            node.port = server.sockets[0].getsockname()[1]
            backends.append(Backend(f"node-{number}", "127.0.0.1", node.port))
        balancer = Balancer(lambda: backends, control=control or nothing)
        listening = listen_on("127.0.0.1", 0)
        await balancer.start(listening)
        stack.push_async_callback(balancer.close)
        yield Bench(listening, listening.getsockname()[1], nodes)


def post(*headers: str) -> bytes:
    lines = ["POST /x HTTP/1.1", "Host: 127.0.0.1", "Idempotency-Key: K", *headers]
    return "\r\n".join([*lines, f"Content-Length: {len(BODY)}", "", ""]).encode() + BODY


async def send(port: int, data: bytes) -> bytes:
    """Send bytes, and return the response up to EOF. Raise if the connection is reset."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        writer.write(data)
        return await asyncio.wait_for(reader.read(), 10)
    finally:
        writer.close()


async def test_requests_are_balanced_round_robin_and_forwarded_unchanged():
    async with balancing(responding, responding) as bench:
        for _ in range(4):
            assert (
                await send(bench.port, post("X-Odd:  spaced  ", "Connection: keep-alive"))
                == RESPONSE
            )
        for node in bench.nodes:
            assert len(node.requests) == 2
            head, _, body = node.requests[0].partition(b"\r\n\r\n")
            assert body == BODY
            assert b"\r\nX-Odd:  spaced  \r\n" in head
            assert head.lower().count(b"\r\nconnection: ") == 1
            assert head.endswith(b"\r\nconnection: close")


@pytest.mark.parametrize("broken", [resetting, closing_unread])
async def test_the_balancer_returns_502_and_does_not_resend_when_a_replica_sends_no_response(
    broken,
):
    async with balancing(broken, broken) as bench:
        response = await send(bench.port, post())
        assert response.startswith(b"HTTP/1.1 502 ")
        assert b'"outcome": "unknown"' in response
        assert b'"retryable": true' in response
        assert sum(len(node.requests) for node in bench.nodes) == (broken is resetting)


async def test_a_request_with_a_foreign_host_header_reaches_no_replica():
    """This prevents DNS rebinding."""
    async with balancing(responding) as bench:
        request = post().replace(b"Host: 127.0.0.1", b"Host: evil.example")
        assert b" 421 " in (await send(bench.port, request)).partition(b"\r\n")[0]
        assert bench.nodes[0].requests == []
