"""A worker that resumes after an attempt's timeout does not write its request."""

import socket
from datetime import UTC, datetime

import httpx
import pytest

from landed import Api
from landed.outbox import OutgoingMessage
from landed.outbox.http_sink import HttpSink
from tests.support.databases import on_sqlite
from tests.support.fake_api import serve_fake_api
from tests.support.internals import SystemClock
from tests.support.sample_app import SampleApp
from tests.support.sdk_clients import CLIENTS, serve

pytestmark = pytest.mark.slow


class PausedClock(SystemClock):
    """A clock on which a pause takes a minute. A suspended machine's monotonic clock stops."""

    def __init__(self, *, is_suspended=False):
        self.is_suspended, self.paused_ms = is_suspended, 0

    def wall_ms(self):
        return super().wall_ms() + self.paused_ms

    def monotonic_ms(self):
        return super().monotonic_ms() + (0 if self.is_suspended else self.paused_ms)


@on_sqlite
@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("moment", "is_suspended", "state"),
    [
        ("connect_tcp.complete", False, "retry"),
        ("connect_tcp.complete", True, "retry"),
        ("send_request_headers.complete", False, "unknown"),
    ],
)
async def test_a_worker_paused_past_its_deadline_while_connecting_sends_no_request(
    app_db, monkeypatch, is_async, moment, is_suspended, state
):
    app = SampleApp(app_db)
    clock = app.landed.runtime.clock = PausedClock(is_suspended=is_suspended)

    def pause(event, _info):
        if event.endswith(moment):
            clock.paused_ms += 60_000

    async def pause_async(event, info):
        pause(event, info)

    def ship(api, order: int):
        return api.post("/effects", json={}, extensions={"trace": pause})

    async def ship_async(api, order: int):
        return await api.post("/effects", json={}, extensions={"trace": pause_async})

    with serve_fake_api() as provider:
        register = app.landed.effect(Api("carrier", provider.url), key="{order}", backoff=3600)
        effect = register(ship_async if is_async else ship)
        async with app:
            with app.sessions.begin() as db:
                effect.later(db, 1)
            await app.work()
            assert ((await effect.get(1)).state, provider.requests) == (state, [])


@on_sqlite
@pytest.mark.parametrize("kind", CLIENTS)
async def test_an_effects_sdk_client_sends_no_request_if_the_deadline_passes_while_it_connects(
    app_db, monkeypatch, kind
):
    app = SampleApp(app_db)
    clock = app.landed.runtime.clock = PausedClock()

    def slow_down(connect):
        def connect_slowly(self, address):
            clock.paused_ms += 60_000
            return connect(self, address)

        return connect_slowly

    with serve() as (url, received):
        api = Api("carrier", url)
        client, write = CLIENTS[kind](api, url)
        effect = app.landed.effect(api, name="ship", key="{order}", via=client, backoff=3600)(
            lambda api, order: write()
        )
        for name in "connect", "connect_ex":
            monkeypatch.setattr(socket.socket, name, slow_down(getattr(socket.socket, name)))
        async with app:
            with app.sessions.begin() as db:
                effect.later(db, 1)
            await app.work()
            state = (await effect.get(1)).state
    assert received == []
    assert state == ("unknown" if kind == "boto3" else "retry")  # boto3 has sent its headers


@pytest.mark.parametrize("http", ["httpx", "aiohttp"])
async def test_the_outbox_http_sink_sends_nothing_if_its_process_was_suspended_past_the_timeout(
    http,
):
    class SlowClock(SystemClock):
        reads = 0

        def monotonic_ms(self):
            self.reads += 1
            return self.reads * 60_000

    message = OutgoingMessage(
        message_id="1",
        type="t",
        event_source="s",
        data=b"{}",
        created_at=datetime(2026, 1, 1, tzinfo=UTC),
    )
    with serve_fake_api() as consumer:
        sink = HttpSink(f"{consumer.url}/effects", clock=SlowClock(), options={"http": http})
        with pytest.raises(httpx.ConnectTimeout, match="before the request was sent"):
            await sink.send(message)
        await sink.close()
        assert consumer.requests == []
