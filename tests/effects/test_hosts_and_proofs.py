"""Proof that a write was not executed, the scope of credentials, and the isolation of hosts."""

import asyncio
import socket
import sys
import threading
from contextlib import closing, suppress
from datetime import timedelta

import httpx
import pytest

from landed import Api, ConfigurationError, Rejected
from landed.log import NotSentError
from landed.providers import Stripe
from tests.effects.effect_runs import fake_api, run
from tests.support.databases import on_sqlite
from tests.support.raw_server import serving, status
from tests.support.sdk_clients import CLIENTS, serve

DAY = timedelta(days=1)
SECRET = "sk_live_" + "K" * 24
pytestmark = [pytest.mark.slow, on_sqlite]
SYNC_AND_ASYNC = pytest.mark.parametrize("is_async", [False, True])


def register(app, api, send, *, is_async=False, then=lambda response: response, **options):
    """Register an effect that calls ``send(api, order)``, and then ``then(response)``."""

    def call(api, order: int):
        return then(send(api, order))

    async def call_async(api, order: int):
        return then(await send(api, order))

    options = {"name": "call", "backoff": 3600, **options}
    return app.landed.effect(api, key="{order}", **options)(call_async if is_async else call)


class SdkError(Exception):
    def __init__(self, status):
        self.http_status = status


class ServerError(SdkError):
    pass


@pytest.mark.parametrize(("option", "state"), [("fail_on", "rejected"), ("retry_on", "retry")])
async def test_a_declared_class_matches_neither_a_subclass_nor_a_5xx(app, option, state):
    errors = [SdkError(402), ServerError(None), SdkError(500)]

    def charge(api, order: int):
        raise errors[order]

    def declare(name, test):
        options = {option: test, "on_unknown": "incident", "backoff": 3600}
        return app.landed.effect(Api(name), name=name, key="{order}", **options)(charge)

    by_class, by_function = declare("class", SdkError), declare("function", lambda _: True)
    async with app:
        assert await run(app, by_class, 0, 1, 2) == [state, "unknown", "unknown"]
        assert await run(app, by_function, 0, 1, 2) == [state] * 3


@pytest.mark.parametrize(
    ("status", "state"), [(400, "rejected"), (401, "retry"), (408, "unknown"), (429, "retry")]
)
async def test_a_class_in_fail_on_does_not_make_a_temporary_status_final(app, status, state):
    def send(api, order: int):
        raise SdkError(order)

    def declare(name, test):
        options = {"fail_on": test, "on_unknown": "incident", "backoff": 3600}
        return app.landed.effect(Api(name), name=name, key="{order}", **options)(send)

    by_class, by_function = declare("class", SdkError), declare("function", lambda _: True)
    async with app:
        assert await run(app, by_class, status) == [state]
        assert await run(app, by_function, status) == ["rejected"]


@SYNC_AND_ASYNC
@pytest.mark.parametrize("is_recorded", [False, True])
async def test_a_custom_transport_shows_that_nothing_was_sent_only_with_not_sent_error(
    app, is_async, is_recorded
):
    def fail(request):
        raise (httpx.ConnectError, NotSentError)[int(request.url.path[1:])]("failed")

    def declare(name, transport):
        url = "http://127.0.0.1:1"
        api = Api(name, url, transport=None if is_recorded else transport)
        via = api.record(transport) if is_recorded else None
        sdk = (httpx.AsyncClient if is_async else httpx.Client)(transport=via, base_url=url)

        def send(api, order):
            return (sdk if is_recorded else api).post(f"/{order}")

        return register(app, api, send, is_async=is_async, name=name, via=via)

    custom = declare("custom", httpx.MockTransport(fail))
    known = declare("known", httpx.AsyncHTTPTransport() if is_async else httpx.HTTPTransport())
    async with app:
        assert await run(app, custom, 0, 1) == ["unknown", "retry"]
        assert await run(app, known, 0) == ["retry"]


async def test_a_4xx_of_aws_is_final_only_if_the_effect_names_its_code(app):
    codes = iter(["UnrecognizedClientException", "QueueDoesNotExist", "QueueDoesNotExist"])
    with serve(lambda _: (400, {"__type": next(codes)})) as (url, _):
        api = Api("sqs", url)
        sqs, purge = CLIENTS["boto3"](api, url)

        def reject(*_):
            with suppress(sqs.exceptions.QueueDoesNotExist):
                return purge()
            raise Rejected("no_queue")

        named = register(
            app, api, lambda *_: purge(), via=sqs, fail_on=sqs.exceptions.QueueDoesNotExist
        )
        caught = register(app, api, reject, name="caught", via=sqs)
        with pytest.raises(ConfigurationError, match="names no error code"):
            register(app, api, reject, name="any", via=sqs, fail_on=sqs.exceptions.ClientError)
        async with app:
            states = [await run(app, *one) for one in ((named, 1), (named, 2), (caught, 3))]
    assert states == [["retry"], ["rejected"], ["rejected"]]


@SYNC_AND_ASYNC
@pytest.mark.parametrize("headers", [{}, {"content-encoding": "gzip"}])
async def test_an_unreadable_response_keeps_its_status_and_raises_only_when_it_is_read(
    app, is_async, headers
):
    def respond(request):
        body = httpx.ByteStream(b"x" * (100 if headers else 1001))
        return httpx.Response(int(request.url.path[1:]), headers=headers, stream=body)

    def declare(name, then):
        api = fake_api(respond, max_response_bytes=1000)
        return register(
            app,
            api,
            lambda api, status: api.post(f"/{status}"),
            is_async=is_async,
            name=name,
            then=then,
        )

    ignores, reads = (
        declare("ignores", httpx.Response.raise_for_status),
        declare("reads", httpx.Response.json),
    )
    async with app:
        assert await run(app, ignores, 200, 410, 429) == ["confirmed", "rejected", "retry"]
        with pytest.raises(LookupError, match="ignores '200' has no stored value"):
            _ = (await ignores.get(200)).value
        assert await run(app, reads, 200) == ["unknown"]
        assert "DecodingError" in str(await app.incidents())


@SYNC_AND_ASYNC
@pytest.mark.parametrize("kind", ["plain", "stripe"])
async def test_an_apis_credentials_are_stripped_and_go_only_to_its_own_origin(app, is_async, kind):
    api, seen = Stripe.api(f"{SECRET}\n", url="https://bank.test"), {}
    if kind == "plain":
        api = Api("bank", "https://bank.test", headers={"x-api-key": f" {SECRET}\r\n"})
    urls = ["/own", "https://other.test/", "http://bank.test/", "https://bank.test:1/", "/moved"]

    def respond(request):
        seen[str(request.url)] = any(one.endswith(SECRET) for one in request.headers.values())
        status = 302 if request.url.path == "/moved" else 200
        return httpx.Response(status, headers={"location": "https://other.test/new"})

    api.transport = httpx.MockTransport(respond)
    effect = register(
        app, api, lambda api, n: api.get(urls[n], follow_redirects=True), is_async=is_async
    )
    async with app:
        await run(app, effect, *range(len(urls)))
    assert len(seen) == 6
    assert {url for url in seen if seen[url]} == {
        "https://bank.test/own",
        "https://bank.test/moved",
    }


@pytest.mark.parametrize("kind", ["plain", "stripe"])
async def test_startup_rejects_a_credential_with_a_control_character_without_quoting_it(app, kind):
    key = f"{SECRET}\nsecond line"
    api = Stripe.api(key) if kind == "stripe" else Api("bank", headers=lambda: {"x-key": key})
    register(app, api, lambda api, _: api.post("/"))
    with pytest.raises(ConfigurationError, match="control character") as raised:
        await app.landed.start()
    assert SECRET not in str(raised.value)


async def test_a_malformed_header_of_the_function_is_not_sent_and_not_quoted(app, caplog):
    with serve() as (url, received):
        headers = {"authorization": f"{SECRET}\n"}
        effect = register(app, Api("bank", url), lambda api, _: api.post("/", headers=headers))
        async with app:
            assert (await run(app, effect, 1), received) == (["retry"], [])
    assert "header authorization" in caplog.text
    assert SECRET not in caplog.text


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
            monkeypatch.setattr("landed.effects.network.transport._KEEPALIVE_S", 0)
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


@pytest.mark.parametrize(
    ("is_async", "http"), [(False, "httpx"), (True, "httpx"), (True, "aiohttp")]
)
@pytest.mark.parametrize(
    ("has_base_url", "bad"),
    [
        *((False, url) for url in ("shop.test/hook", "ftp://{}/", "http://a:port/", "https://{}/")),
        (False, "no URL"),
        (True, "ftp://{}/"),
        (True, "http://a:port/"),
    ],
)
async def test_one_customers_bad_url_delays_no_other_customer(
    app, is_async, http, has_base_url, bad
):
    with serve() as (url, _):
        bad = bad.format(url.removeprefix("http://"))
        api = Api("customers", url if has_base_url else None, trust_env=False, http=http)

        def send(api, order):
            if order and bad == "no URL":
                raise SdkError(None)
            return api.post(bad if order else url)

        effect = register(app, api, send, is_async=is_async, on_unknown="retry")
        async with app:
            worker = app.landed.worker()
            for orders in (range(1, 13), [0]):
                with app.sessions.begin() as db:
                    for order in orders:
                        effect.later(db, order)
                await worker.run_until_idle()
            assert (await effect.get(0)).succeeded


@pytest.mark.parametrize("step", ["headers", "body", "body of a reused connection"])
async def test_a_blocking_request_to_a_slow_server_is_disconnected_when_its_attempt_ends(app, step):
    is_closed, is_reused = threading.Event(), "reused" in step

    def drip():
        with server.accept()[0] as connection:
            connection.recv(65536)
            if is_reused:
                connection.sendall(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
                connection.recv(65536)
            connection.sendall(b"HTTP/1.1 200 OK\r\n" + b"\r\n" * (step != "headers"))
            with suppress(OSError):
                while not is_closed.wait(0.05):
                    connection.sendall(b"x")
            is_closed.set()

    def send(api, _):
        if is_reused:
            api.get("/")
        return api.post("/")

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=drip, daemon=True).start()
        url = f"http://127.0.0.1:{server.getsockname()[1]}"
        api = Api("bank", url, idempotency_ttl=DAY if is_reused else None, trust_env=False)
        effect = register(app, api, send, timeout=1, retries=0)
        try:
            async with app:
                await run(app, effect, 1)
                assert await asyncio.to_thread(is_closed.wait, 20)
                assert (await effect.get(1)).state == "unknown"
        finally:
            is_closed.set()


@SYNC_AND_ASYNC
@pytest.mark.parametrize(
    ("ttl", "options", "keys"),
    [(DAY, {}, []), (None, {"on_unknown": "retry"}, ["refund-1"])],
)
async def test_a_key_that_a_function_passes_to_api_is_never_replaced(
    app, is_async, ttl, options, keys
):
    sent = []
    api = fake_api(lambda request: sent.append(request) or httpx.Response(200), idempotency_ttl=ttl)

    def refund(api, order):
        return api.post("/refunds", headers={"Idempotency-Key": f"refund-{order}"})

    effect = register(app, api, refund, is_async=is_async, **options)
    async with app:
        assert (await run(app, effect, 1) == ["confirmed"]) == bool(keys)
    assert [one.headers["idempotency-key"] for one in sent] == keys
