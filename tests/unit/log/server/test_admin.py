"""The operator's port: three pages, GET only, and nothing that could hurt the log."""

import asyncio

import pytest

from landed._internal.admin_server import serve_admin
from landed.log.protocol.messages import Probe
from landed.log.server.metrics import EventCounts, pages
from tests.unit.log.server.harness import running
from tests.unit.log.server.peer import dial, write


async def send(port: int, request: bytes) -> bytes:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(request)
    response = await reader.read()
    writer.close()
    await writer.wait_closed()
    return response


def get(path: str) -> bytes:
    return f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode()


async def test_the_metrics_endpoint_reports_the_servers_counters_and_event_counts():
    async with running() as scene, dial(scene.port) as peer:
        facts = EventCounts(scene.on_event)
        facts("writer.committed", {})
        admin = await serve_admin(pages(scene.server, facts), host="127.0.0.1", port=0)
        await peer.send(write(1), write(1), Probe())
        await peer.responses(3)
        head, _, body = (await send(admin.port, get("/metrics"))).partition(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4")
        assert f"Content-Length: {len(body)}".encode() in head
        lines = body.decode().splitlines()
        for line in (
            'landed_requests_total{operation="write"} 2.0',
            'landed_requests_total{operation="probe"} 1.0',
            'landed_events_total{name="writer.committed"} 1.0',
            "landed_connections 1.0",
            "landed_log_position 2.0",
            "landed_admitted_bytes 0.0",
            "landed_responses_total 3.0",
        ):
            assert line in lines
        named = {line.split()[2] for line in lines if line.startswith("# TYPE")}
        samples = {line.split("{")[0].split()[0] for line in lines if not line.startswith("#")}
        assert samples <= named
        await admin.close()


async def test_healthz_stays_200_and_readyz_turns_503_when_the_server_closes():
    async with running() as scene:
        facts = EventCounts(scene.on_event)
        admin = await serve_admin(pages(scene.server, facts), host="127.0.0.1", port=0)
        assert b" 200 " in await send(admin.port, get("/healthz"))
        assert b" 200 " in await send(admin.port, get("/readyz?probe=1"))
        await scene.server.close()
        assert b" 200 " in await send(admin.port, get("/healthz"))
        assert b" 503 " in await send(admin.port, get("/readyz"))
        await admin.close()


@pytest.mark.parametrize(
    ("request_", "status"),
    [
        (b"GET /nowhere HTTP/1.1\r\n\r\n", b" 404 "),
        (b"POST /metrics HTTP/1.1\r\n\r\n", b" 405 "),
        (b"\x03\x00\x00\x00 nonsense\r\n\r\n", b" 400 "),
        (b"GET /healthz\r\n\r\n", b" 400 "),
        (b"GET / HTTP/1.1\r\nX: " + b"x" * 10_000, b" 431 "),
    ],
)
async def test_the_admin_port_answers_an_unsupported_http_request_with_an_error_status(
    request_, status
):
    async with running() as scene:
        admin = await serve_admin(
            pages(scene.server, EventCounts(scene.on_event)), host="127.0.0.1", port=0
        )
        assert status in (await send(admin.port, request_)).split(b"\r\n")[0]
        await admin.close()


async def test_the_admin_port_closes_a_connection_whose_http_request_stays_incomplete():
    async with running() as scene:
        admin = await serve_admin(
            pages(scene.server, EventCounts(scene.on_event)), host="127.0.0.1", port=0
        )
        began = asyncio.get_running_loop().time()
        reader, writer = await asyncio.open_connection("127.0.0.1", admin.port)
        writer.write(b"GET /metrics HTTP/1.1\r\n")
        assert b"" == await reader.read()
        assert 4 < asyncio.get_running_loop().time() - began < 6
        writer.close()
        await admin.close()


async def test_idle_connections_to_the_admin_port_do_not_block_health_checks():
    """Guards against a server that is taken for dead because a stranger holds its operator's port."""
    async with running() as scene:
        admin = await serve_admin(
            pages(scene.server, EventCounts(scene.on_event)), host="127.0.0.1", port=0
        )
        silent = [await asyncio.open_connection("127.0.0.1", admin.port) for _ in range(100)]
        assert b" 200 " in await send(admin.port, get("/healthz"))
        for _reader, writer in silent:
            writer.close()
        await admin.close()
