"""The port of ``--admin``: metrics and probes that cannot hurt the process."""

import asyncio
import socket
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http import HTTPStatus

import pytest

from landed._internal import admin_server
from landed._internal.admin_server import serve_admin
from landed._internal.replies import Reply
from landed.log.protocol.messages import Probe
from landed.log.server.metrics import EventCounts, pages
from tests.log.server.harness import running
from tests.log.server.peer import dial, write

pytestmark = pytest.mark.real_loop

HOST = "127.0.0.1"
HEALTHY = {"/healthz": lambda: Reply(HTTPStatus.OK, "ok\n")}


def get_sync(port: int, path: str) -> tuple[int, str]:
    try:
        response = urllib.request.urlopen(f"http://{HOST}:{port}{path}", timeout=60)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode()


async def get(port: int, path: str) -> tuple[int, str]:
    return await asyncio.to_thread(get_sync, port, path)


async def test_the_metrics_endpoint_reports_the_servers_counters_and_event_counts():
    async with running() as scene, dial(scene.port) as peer:
        events = EventCounts(scene.on_event)
        events("writer.committed", {})
        await peer.send(write(1), write(1), Probe())
        await peer.responses(3)
        async with serve_admin(pages(scene.server, events), host=HOST, port=0) as port:
            _, body = await get(port, "/metrics")
    assert set(body.splitlines()) >= {
        'landed_requests_total{operation="write"} 2.0',
        'landed_requests_total{operation="probe"} 1.0',
        'landed_events_total{name="writer.committed"} 1.0',
        "landed_connections 1.0",
        "landed_log_position 2.0",
        "landed_admitted_bytes 0.0",
        "landed_responses_total 3.0",
    }


async def test_healthz_stays_200_and_readyz_turns_503_when_the_server_closes():
    async with (
        running() as scene,
        serve_admin(pages(scene.server, EventCounts(scene.on_event)), host=HOST, port=0) as port,
    ):
        assert await get(port, "/readyz?probe=1") == (200, "ready\n")
        await scene.server.close()
        assert await get(port, "/healthz") == (200, "ok\n")
        assert await get(port, "/readyz") == (503, "not ready\n")


async def test_a_health_check_gets_503_while_the_event_loop_is_blocked(monkeypatch):
    async with serve_admin(HEALTHY, host=HOST, port=0) as port:
        assert await get(port, "/healthz") == (200, "ok\n")
        monkeypatch.setattr(admin_server, "RESPONSE_S", 0.05)
        with ThreadPoolExecutor() as probe:
            assert probe.submit(get_sync, port, "/healthz").result() == (503, "stalled\n")


async def test_idle_connections_to_the_admin_port_are_evicted_and_do_not_block_health_checks(
    monkeypatch,
):
    monkeypatch.setattr("landed._internal.http_server.REQUEST_S", 600)
    async with serve_admin(HEALTHY, host=HOST, port=0) as port:
        with ExitStack() as stack:
            idle = [
                stack.enter_context(socket.create_connection((HOST, port), timeout=20))
                for _ in range(admin_server.CONNECTIONS_MAX + 6)
            ]
            assert await get(port, "/healthz") == (200, "ok\n")
            assert [one.recv(1) for one in idle[:6]] == [b""] * 6
