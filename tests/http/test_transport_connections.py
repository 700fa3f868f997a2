"""The HTTP connections of effects, with httpx and with aiohttp: their reuse, expiry and requests."""

import asyncio
import sys
from contextlib import closing, suppress
from datetime import timedelta

import httpx
import pytest

from landed import Api, ConfigurationError
from landed.providers import Stripe
from tests.effects.effect_runs import SYNC_AND_ASYNC, register, run
from tests.support.databases import on_sqlite
from tests.support.raw_server import serving, status
from tests.support.sdk_clients import serve

DAY = timedelta(days=1)
SECRET = "sk_live_" + "K" * 24
pytestmark = [pytest.mark.slow, on_sqlite]


async def test_many_concurrent_calls_keep_their_connections(app):
    at_once, rounds, connections = 40, 3, []
    all_arrived = asyncio.Barrier(at_once)

    async def respond_together(reader, writer):
        connections.append(writer)
        with suppress(asyncio.IncompleteReadError), closing(writer):
            while await reader.readuntil(b"\r\n\r\n"):
                await all_arrived.wait()
                writer.write(status(200))

    async with await asyncio.start_server(respond_together, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        api = Api("bank", url, idempotency_ttl=DAY, trust_env=False, concurrency=at_once)

        async def send(api, _order):
            for _ in range(rounds):
                await api.get("/")
            return await api.post("/")

        effect = register(app, api, send, is_async=True)
        async with app:
            assert await run(app, effect, *range(at_once)) == ["confirmed"] * at_once
    assert len(connections) == at_once


async def test_concurrent_calls_to_two_hosts_keep_their_connections_in_any_order(app):
    connections, both_arrived = [], asyncio.Barrier(2)

    async def respond(reader, writer):
        connections.append(writer)
        with suppress(asyncio.IncompleteReadError), closing(writer):
            while head := await reader.readuntil(b"\r\n\r\n"):
                if head.startswith(b"GET"):
                    await both_arrived.wait()
                writer.write(status(200))

    async with (
        await asyncio.start_server(respond, "127.0.0.1", 0) as first,
        await asyncio.start_server(respond, "127.0.0.1", 0) as second,
    ):
        urls = [f"http://127.0.0.1:{one.sockets[0].getsockname()[1]}" for one in (first, second)]
        api = Api("shops", idempotency_ttl=DAY, trust_env=False, public_only=False)

        async def send(api, _order):
            for order in urls, urls[::-1]:
                await asyncio.gather(*map(api.get, order))
            return await api.post(urls[0])

        effect = register(app, api, send, is_async=True)
        async with app:
            assert await run(app, effect, 1) == ["confirmed"]
    assert len(connections) == 2


@SYNC_AND_ASYNC
async def test_the_connections_of_a_burst_are_closed_once_they_have_expired(
    app, monkeypatch, is_async
):
    at_once, ended = 24, asyncio.Queue()
    all_arrived = asyncio.Barrier(at_once)

    async def respond(reader, writer):
        with suppress(asyncio.IncompleteReadError), closing(writer):
            while head := await reader.readuntil(b"\r\n\r\n"):
                if b"/burst" in head:
                    await all_arrived.wait()
                writer.write(status(200))
        ended.put_nowait(writer)

    def send(api, order):
        return api.post("/burst" if order < at_once else "/single")

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        api = Api("bank", url, idempotency_ttl=DAY, trust_env=False, concurrency=at_once)
        effect = register(app, api, send, is_async=is_async)
        async with app, asyncio.timeout(60):
            assert await run(app, effect, *range(at_once)) == ["confirmed"] * at_once
            monkeypatch.setattr("landed.http.transport._KEEPALIVE_S", 0)
            assert await run(app, effect, at_once) == ["confirmed"]
            for _ in range(at_once - 8):
                await ended.get()


@pytest.mark.parametrize("last_words", [b"", status(408)], ids=["silently", "with a 408"])
@pytest.mark.parametrize(
    ("http", "is_async"), [("httpx", False), ("httpx", True), ("aiohttp", True)]
)
async def test_a_kept_connection_that_the_provider_has_closed_costs_no_attempt(
    app, http, is_async, last_words
):
    connections = []

    async def respond_once(reader, writer):
        connections.append(writer)
        await reader.readuntil(b"\r\n\r\n")
        writer.write(status(200))

    async with await asyncio.start_server(respond_once, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        api = Api("bank", url, idempotency_ttl=DAY, trust_env=False, http=http)
        effect = register(app, api, lambda api, _: api.post("/"), is_async=is_async)
        async with app:
            for order in range(2):
                assert await run(app, effect, order) == ["confirmed"]
                connections[order].write(last_words)
                connections[order].close()
                await connections[order].wait_closed()


CUT = b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n{"


@pytest.mark.parametrize("http", ["httpx", "aiohttp"])
@pytest.mark.parametrize("ttl", [DAY, None], ids=["reused", "not reused"])
async def test_each_request_is_sent_once_and_only_its_own_response_counts(app, http, ttl):
    cases = [
        ("POST", status(200, policy="x" * 9000), "confirmed"),
        ("POST", status(429), "retry"),
        ("POST", status(307, location="/other"), "unknown"),
        ("POST", CUT, "unknown"),
        *((method, None, "unknown") for method in ("POST", "PUT", "DELETE")),
    ]
    responses = []
    async with serving(lambda _: responses.pop() if responses else status(429)) as server:
        api = Api("bank", idempotency_ttl=ttl, url=server.url, trust_env=False, http=http)
        effect = register(app, api, lambda api, n: api.request(cases[n][0], "/"), is_async=True)
        async with app:
            for n, (_, response, state) in enumerate(cases):
                responses.append(response)
                with app.sessions.begin() as db:
                    effect.later(db, n)
                await app.landed.worker().run_until_idle()
                assert ((await effect.get(n)).state, len(server.requests)) == (state, n + 1)


async def test_aiohttp_does_not_take_data_on_an_idle_connection_for_a_response(app):
    writers = []

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        await reader.readuntil(b"\r\n\r\n")
        writer.write(status(200))

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        api = Api("bank", url, idempotency_ttl=DAY, trust_env=False, http="aiohttp")

        async def send(api, _):
            await api.get("/")
            writers[0].write(status(200))
            await api.get(f"{url}/".replace("127.0.0.1", "localhost"))  # meanwhile it arrives
            return await api.post("/")

        effect = register(app, api, send, is_async=True)
        async with app:
            with app.sessions.begin() as db:
                effect.later(db, 1)
            await app.landed.worker().run_until_idle()
            assert (await effect.get(1)).state == "retry"
        for writer in writers:
            writer.close()


@pytest.mark.parametrize("value", [b"Jose", b"Jos\xe9", "Jos\u00e9".encode()])
async def test_aiohttp_sends_the_same_request_as_httpx(app, value):
    def send(api, _):
        return api.post("/a%2Fb?c=%2B+", json=1, headers=[(b"x-a", value), (b"X-A", b"2")])

    with serve() as (url, received):
        effects = [
            register(app, Api(http, url, http=http), send, is_async=True, name=http)
            for http in ("httpx", "aiohttp")
        ]
        async with app:
            assert [await run(app, one, 1) for one in effects] == [["confirmed"]] * 2
    for request in received:
        del request.headers["idempotency-key"]
    first, second = (
        (one.path, sorted((name.lower(), text) for name, text in one.headers.items()))
        for one in received
    )
    assert first == second


async def test_aiohttp_is_rejected_where_it_cannot_send(app, monkeypatch):
    for options, message in [
        ({"http": "curl"}, "not 'curl'"),
        ({"transport": httpx.AsyncHTTPTransport()}, "Remove one"),
        ({"proxy": "socks5://proxy"}, "starts with http://"),
    ]:
        with pytest.raises(ConfigurationError, match=message):
            Api("bank", **{"http": "aiohttp", **options})
    register(app, Stripe.api(SECRET, http="aiohttp"), lambda api, _: api.post("/"))
    with pytest.raises(ConfigurationError, match="async def"):
        await app.landed.start()
    monkeypatch.setitem(sys.modules, "aiohttp", None)
    with pytest.raises(ConfigurationError, match="speed extra"):
        Api("bank", http="aiohttp")
