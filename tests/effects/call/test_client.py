"""The client that an effect gets from its ``Api``: the rules that the generated test does not cover."""

import gzip
import threading
import zlib
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import httpx
import pytest
import requests
from sqlalchemy import select

from landed import Api, ConfigurationError
from landed.effects import Contract, KeySupport, StatusMap
from landed.providers import Stripe
from tests.effects.effect_runs import fake_api, run
from tests.support.databases import LONG_BACKOFF_S, on_sqlite
from tests.support.internals import tasks as task_rows
from tests.support.sample_app import SampleApp

DAY = timedelta(days=1)


@on_sqlite
def test_an_effect_that_cannot_send_its_idempotency_key_is_rejected_at_registration(
    app: SampleApp,
) -> None:
    with pytest.raises(ConfigurationError, match=r"(?s)api\.stripe.*idempotency_key=api\.key"):

        @app.landed.effect(Stripe.api(), key="{order}")
        def refund(api, order: int):
            requests.post("https://api.stripe.com/v1/refunds")


@on_sqlite
async def test_an_effects_post_to_a_host_other_than_its_deduplicating_apis_is_blocked_with_an_incident(
    app: SampleApp,
) -> None:
    sent: list[httpx.Request] = []

    @app.landed.effect(fake_api(sent.append, idempotency_ttl=DAY), key="{order}")
    async def pay(api, order: int):
        await api.post(f"https://other.example/{'secret'.upper()}")

    async with app:
        assert await run(app, pay, 1) == ["unknown"]
        (incident,) = await app.incidents()
        with app.db.engine.connect() as conn:
            stored = "".join(conn.connection.iterdump())
    assert "POST to other.example was not sent" in stored
    assert "SECRET" not in stored
    assert (incident["kind"], sent) == ("blocked_write", [])


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("error", "base_urls", "retry", "is_sent"),
    [
        (httpx.ReadError, ["https://a/v1"] * 2, "POST /pay/ann?signature=2", True),
        (httpx.ReadError, ["https://a", "https://b/v1"], "POST /pay/ann", True),
        (httpx.ConnectError, ["https://a/v1"] * 2, "POST /pay/bob", True),
        (httpx.ReadError, ["https://a/v1"] * 2, "POST /pay/bob", False),
        (httpx.ReadError, ["https://a/v1"] * 2, "PUT /pay/ann", False),
        (httpx.ReadError, ["", ""], "POST https://b/pay/ann", False),
    ],
)
async def test_a_retry_after_a_lost_response_is_sent_only_to_the_same_endpoint(
    app: SampleApp, error: Any, base_urls: list[str], retry: str, is_sent: bool
) -> None:
    sent: list[httpx.Request] = []

    def respond(request: httpx.Request) -> httpx.Response:
        sent.append(request)
        if len(sent) == 1:
            bank.url = base_urls[1]
            raise error("failed")
        return httpx.Response(200)

    bank = fake_api(respond, idempotency_ttl=DAY)
    bank.url = base_urls[0]
    first = "POST /pay/ann" if bank.url else "POST https://a/pay/ann"

    @app.landed.effect(bank, key="{order}")
    async def pay(api, order: int):
        await api.request(*(retry if sent else first).split())

    async with app:
        await run(app, pay, 1)
        for _ in range(2):
            app.db.make_due()
            states = await run(app, pay, 1)
        incidents = await app.incidents()
    expected = (2, ["confirmed"], []) if is_sent else (1, ["unknown"], ["endpoint_changed"])
    assert (len(sent), states, [one["kind"] for one in incidents]) == expected


@pytest.mark.slow
@on_sqlite
async def test_a_retried_effect_cannot_send_an_earlier_attempts_post_to_another_host_through_an_sdk(
    app: SampleApp,
) -> None:
    sent: list[str] = []

    def respond(request: httpx.Request) -> httpx.Response:
        sent.append(str(request.url))
        if request.url.host == "primary":
            raise httpx.ReadError("lost")
        return httpx.Response(200)

    bank = Api("bank", "https://primary/v1", idempotency_ttl=DAY)
    transport = bank.record(httpx.MockTransport(respond), strict=True)
    hosts = iter(["primary", "standby"])

    @app.landed.effect(bank, key="{order}", via=transport)
    def pay(api, order: int):
        with httpx.Client(transport=transport) as client:
            client.post("https://login/token")
            client.post(f"https://{next(hosts)}/v1/pay")

    async with app:
        await run(app, pay, 1)
        app.db.make_due()
        assert await run(app, pay, 1) == ["unknown"]
        (incident,) = await app.incidents()
    assert sent == ["https://login/token", "https://primary/v1/pay", "https://login/token"]
    assert incident["kind"] == "endpoint_changed"


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    ("status", "retry_after"),
    [
        (429, "3600"),
        (429, "3600.0"),
        (429, "Wed, 21 Oct 2015 08:28:00 GMT"),
        (503, "Wed Oct 21 08:28:00 2015"),
    ],
)
async def test_retry_after_is_honored_as_seconds_and_as_a_date(
    app: SampleApp, status: int, retry_after: str
) -> None:
    headers = {"Retry-After": retry_after, "Date": "Wed, 21 Oct 2015 07:28:00 GMT"}

    @app.landed.effect(
        fake_api(lambda _: httpx.Response(status, headers=headers), idempotency_ttl=DAY),
        key="{order}",
    )
    async def pay(api, order: int):
        await api.post("/pay")

    async with app:
        await run(app, pay, 1)
    with app.db.engine.connect() as conn:
        ready_us = conn.execute(select(task_rows.c.ready_at)).scalar_one()
        assert 3500 < (ready_us - app.db.on(conn).now_us()) / 1e6 <= 3600


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(("size", "state"), [(1000, "confirmed"), (1001, "unknown")])
@pytest.mark.parametrize(
    ("encoding", "compress"),
    [
        ("gzip", gzip.compress),
        ("deflate", lambda data: zlib.compress(data, wbits=-15)),
        ("deflate, GZIP", lambda data: gzip.compress(zlib.compress(data))),
    ],
)
async def test_the_response_size_limit_applies_to_the_decompressed_body(
    app: SampleApp, size: int, state: str, encoding: str, compress
) -> None:
    def respond(_: httpx.Request) -> httpx.Response:
        stream = httpx.ByteStream(compress(b"x" * size))
        return httpx.Response(200, headers={"content-encoding": encoding}, stream=stream)

    @app.landed.effect(fake_api(respond, max_response_bytes=1000), key="{order}")
    def pay(api, order: int):
        bodies.append(api.post("/pay").content)

    bodies = []
    async with app:
        assert await run(app, pay, 1) == [state]
    assert bodies == [b"x" * size] * (state == "confirmed")


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize(
    "message",
    [
        "for url 'https://ann:SECRET@chat.example/botSECRET/send?key=SECRET'",
        "https://chat.example?key=SECRET failed",
        "chat.example: Max retries exceeded with url: /botSECRET/send (Caused by a reset)",
        "chat.example: POST /send?page=1&key=SECRET failed",
    ],
)
async def test_secrets_in_a_url_are_not_logged_or_stored(app: SampleApp, message, caplog) -> None:
    @app.landed.effect(key="{order}", on_unknown="incident")
    def notify(api, order: int):
        raise RuntimeError(message)

    async with app:
        await run(app, notify, 1)
        with app.db.engine.connect() as conn:
            stored = "".join(conn.connection.iterdump())
    for text in (stored, caplog.text):
        assert "chat.example" in text
        assert "SECRET" not in text


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("options", "connections", "state"),
    [
        ({}, 2, "confirmed"),
        ({"idempotency_ttl": DAY}, 1, "confirmed"),
        ({"public_only": True}, 0, "retry"),
    ],
)
async def test_effects_reuse_http_connections_only_if_the_api_deduplicates_and_can_block_private_addresses(
    app: SampleApp, is_async: bool, options: dict[str, Any], connections: int, state: str
) -> None:
    peers = set()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            peers.add(self.client_address)
            self.wfile.write(b"HTTP/1.1 204 No Content\r\n\r\n")

    def pay(api, order: int):
        api.post("/pay")

    async def pay_async(api, order: int):
        await api.post("/pay")

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        api = Api("bank", f"http://127.0.0.1:{server.server_port}", **options)
        effect = app.landed.effect(api, key="{order}")(pay_async if is_async else pay)
        try:
            async with app:
                assert await run(app, effect, 1) + await run(app, effect, 2) == [state] * 2
        finally:
            server.shutdown()
    assert len(peers) == connections


@on_sqlite
async def test_a_custom_api_contract_overrides_only_the_defaults_that_it_sets(
    app: SampleApp,
) -> None:
    def respond(request: httpx.Request) -> httpx.Response:
        assert "x-request-id" in request.headers
        return httpx.Response(int(request.url.path[1:]))

    contract = Contract(
        key=KeySupport(header="X-Request-Id"), statuses=StatusMap(not_executed=(409,))
    )

    @app.landed.effect(fake_api(respond, idempotency_ttl=DAY, contract=contract), key="{status}")
    async def pay(api, status: int):
        await api.post(f"/{status}")

    async with app:
        states = await run(app, pay, 201, 404, 409, 429)
    assert states == ["confirmed", "rejected", "retry", "retry"]
    with pytest.raises(ConfigurationError, match="retention"):
        Api("bank", idempotency_ttl=DAY, contract=Contract(key=KeySupport(retention=3600)))


@pytest.mark.slow
@on_sqlite
@pytest.mark.parametrize("options", [{"idempotency_ttl": DAY}, {}], ids=["keyed", "not keyed"])
async def test_a_409_that_asks_for_a_retry_is_unknown_and_is_resent_only_with_a_key(
    app: SampleApp, options: dict[str, Any]
) -> None:
    """Landed's own routes respond like this while a payment or the first request is in progress."""
    sent: list[str] = []

    def respond(request: httpx.Request) -> httpx.Response:
        sent.append(path := request.url.path)
        headers = {"retry-after": "1"} if path == "/1" else {}
        return httpx.Response(409 if sent.count(path) == 1 else 201, headers=headers)

    @app.landed.effect(fake_api(respond, **options), key="{order}", backoff=LONG_BACKOFF_S)
    async def pay(api, order: int):
        await api.post(f"/{order}")

    async with app:
        assert await run(app, pay, 1, 2) == ["unknown", "rejected"]
        await app.retry()
        assert await run(app, pay, 1) == ["confirmed" if options else "unknown"]
    assert sent.count("/1") == (2 if options else 1)
