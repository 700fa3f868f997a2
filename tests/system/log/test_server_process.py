"""``landed log serve`` as a process: its knobs, its signals, its one-line reasons, its operator's port."""

import asyncio
import json
import re
import signal
from contextlib import AsyncExitStack

import psutil
import pytest

from landed.log.model import (
    Appended,
    GetDetails,
    Read,
    SequenceTaken,
    Unknown,
)
from landed.log.protocol.messages import Probe
from tests.log.server.peer import dial, key, write
from tests.support.log_file_audit import audit
from tests.support.log_server import Serving, run_to_end, slow


async def test_a_failed_log_server_disk_flush_fails_its_write_and_the_one_behind_it_and_stores_neither(
    tmp_path,
):
    path = tmp_path / "log.db"
    with slow(path, 250) as (serving, fail_file):
        async with dial(serving.port) as peer, dial(serving.port) as other:
            assert Appended((1,)) == await peer.ask(write(1, 1))
            fail_file.touch()
            await peer.send(write(1, 2))
            await other.send(write(1, 3))
            for failed in (await peer.response(), await other.response()):
                assert isinstance(failed, Unknown) or failed.code == 2008
            assert not fail_file.exists()
            assert [1] == [batch.version for batch in (await peer.ask(Read(key(1)))).batches]
            assert 1 == (await peer.ask(GetDetails(key(1)))).version
            assert Appended((2,)) == await peer.ask(write(1, 2, value=b"again"))
    with Serving(f"sqlite:///{path}") as serving:
        async with dial(serving.port) as peer:
            page = await peer.ask(Read(key(1)))
            assert [1, 2] == [batch.events[0].client_seq for batch in page.batches]
    assert [b"x", b"again"] == [found.value for found in audit(path).events]


async def test_on_sigterm_the_log_server_finishes_received_writes_and_keeps_them_after_a_restart(
    tmp_path,
):
    path = tmp_path / "log.db"
    with slow(path, 300) as (serving, _):
        async with dial(serving.port) as peer, dial(serving.port) as other:
            await peer.send(*(write(1, seq) for seq in range(1, 9)))
            await other.ask(Probe())
            serving.process.send_signal(signal.SIGTERM)
            assert [Appended((v,)) for v in range(1, 9)] == await peer.responses(8)
            assert b"" == await peer.rest()
        assert 0 == serving.process.wait(60)
    with Serving(f"sqlite:///{path}") as serving:
        async with dial(serving.port) as peer:
            assert SequenceTaken(None, 8, 8) == await peer.ask(write(1, 8))
            assert Appended((9,)) == await peer.ask(write(1, 9))
        code, errors = serving.stop(signal.SIGINT)
        assert 0 == code, errors
    assert list(range(1, 10)) == [found.client_seq for found in audit(path).events]


def test_log_serve_on_a_port_in_use_prints_a_one_line_error_and_exits_with_1():
    with Serving("memory:") as serving:
        address = f"127.0.0.1:{serving.port}"
        ended = run_to_end("log", "serve", "--engine", "memory:", "--listen", address)
        assert (1, "") == (ended.returncode, ended.stdout)
        assert f"landed: Cannot listen on {address}: address already in use\n" == ended.stderr


def test_log_serve_on_a_log_file_in_use_prints_a_one_line_error_and_exits_with_1(tmp_path):
    path = tmp_path / "log.db"
    with Serving(f"sqlite:///{path}") as serving:
        ended = run_to_end(
            "log", "serve", "--engine", f"sqlite:///{path}", "--listen", "127.0.0.1:0"
        )
        assert (1, "") == (ended.returncode, ended.stdout)
        assert str(serving.process.pid) in ended.stderr
        assert 1 == ended.stderr.count("\n")
        assert "landed log serve" in ended.stderr


async def test_the_log_servers_admin_port_serves_metrics_and_health_checks():
    flags = ("--admin", "127.0.0.1:0", "--log-format", "json", "--verbose")
    with Serving("memory:", *flags) as serving:
        async with dial(serving.port) as peer:
            await peer.send(write(1), Read(key(1)), write(1, expected=7))
            await peer.responses(3)
            status, text = await asyncio.to_thread(serving.get, "/metrics")
        assert 200 == status
        assert 'landed_requests_total{operation="write"} 2.0\n' in text
        assert 'landed_requests_total{operation="read"} 1.0\n' in text
        assert "\nlanded_connections 1.0\n" in text
        assert 'landed_events_total{name="writer.committed"} 1.0\n' in text
        assert (200, "ok\n") == await asyncio.to_thread(serving.get, "/healthz")
        assert (200, "ready\n") == await asyncio.to_thread(serving.get, "/readyz")
        assert 404 == (await asyncio.to_thread(serving.get, "/"))[0]
        code, errors = serving.stop()
    assert 0 == code
    events = [json.loads(line) for line in errors.splitlines()]
    assert {"server.listening", "admin.listening", "writer.committed", "server.closed"} <= {
        event["event"] for event in events
    }


@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
async def test_the_log_server_drops_clients_that_read_no_responses_and_its_memory_stays_bounded(
    loop,
):
    flags = ("--admin", "127.0.0.1:0", "--loop", loop, "--set", "send_timeout_s=1")
    with Serving("memory:", *flags) as serving:
        async with dial(serving.port) as other, AsyncExitStack() as stack:
            for _ in range(8):
                await other.ask(write(1, value=bytes(120_000)))
            before = psutil.Process(serving.process.pid).memory_info().rss
            highest, dropped = before, 0
            for _ in range(16):
                slow = await stack.enter_async_context(dial(serving.port))
                slow.writer.transport.pause_reading()
                slow.writer.write(slow.frames([Read(key(1))] * 100))
            while dropped < 16:
                assert isinstance(await other.ask(write(2)), Appended)
                _, text = await asyncio.to_thread(serving.get, "/metrics")
                dropped = int(re.search(r"landed_dropped_slow_total (\d+)", text)[1])
                highest = max(highest, psutil.Process(serving.process.pid).memory_info().rss)
        assert highest - before < 16 * 6 * 1_000_000, "several pages for each of the slow ones"
        assert 0 == serving.stop()[0]
