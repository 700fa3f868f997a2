"""Outgoing webhooks against real servers, and the responses that count as delivery."""

from __future__ import annotations

import asyncio
import json
from datetime import UTC, datetime
from typing import Any

import pytest

from landed import ConfigurationError
from landed.http.signing_keys import SigningKey
from landed.inbox.events import Verified
from landed.inbox.signatures import StandardScheme, verify
from landed.outbox import Delivered, NotDelivered, OutgoingMessage
from landed.outbox.http_sink import HttpSink
from tests.outbox.shop import SECRET, publish, publisher, shop, states
from tests.support.databases import AppDb
from tests.support.raw_server import serving, status

OLD = SigningKey(id="old", secret=b"the old secret of 24 byt")
NEW = SigningKey(id="new", secret=b"the new secret of 24 byt")
MESSAGE = OutgoingMessage(
    message_id="0190-m1",
    type="billing.opened",
    event_source="tests/events",
    data=json.dumps({"text": "x" * 2000}).encode(),
    created_at=datetime.fromtimestamp(1_700_000_000, UTC),
    order_key="k",
    order_seq=7,
)


class FakeClock:
    """A clock that only the test moves."""

    def __init__(self) -> None:
        self.now_ms = 1_700_000_000_000

    def wall_ms(self) -> Any:
        return self.now_ms

    def monotonic_ms(self) -> Any:
        return float(self.now_ms)


@pytest.fixture(params=["httpx", "aiohttp"])
def options(request):
    return {"http": request.param}


# --- Webhooks ------------------------------------------------------------------------------------


async def test_every_http_sink_attempt_has_the_same_id_and_body_and_a_fresh_valid_signature(
    options,
):
    clock = FakeClock()
    async with serving(lambda n: status(204 if n == 4 else 500)) as server:
        sink = HttpSink(server.url, keys=(OLD, NEW), clock=clock, options=options)
        for _ in range(5):
            handed = await sink.send(MESSAGE)
            clock.now_ms += 10_000
        await sink.close()
    assert handed == Delivered({"status": 204})
    assert {r.headers["webhook-id"][0] for r in server.requests} == {"0190-m1"}
    assert len({r.body for r in server.requests}) == 1
    stamps = [int(r.headers["webhook-timestamp"][0]) for r in server.requests]
    assert stamps == [1_700_000_000 + 10 * n for n in range(5)]
    for keys in ((OLD,), (NEW,)):
        for request, stamp in zip(server.requests, stamps, strict=True):
            assert isinstance(
                verify(
                    StandardScheme(keys=keys),
                    source="us",
                    headers=request.headers,
                    body=request.body,
                    now_us=stamp * 1_000_000,
                ),
                Verified,
            ), "each key that is valid signs"
    assert json.loads(server.requests[0].body)["sequence"] == "0000000000000000007-8254c329a92850f6"


async def test_the_http_sink_follows_no_redirect_and_reports_retry_after_delays(options):
    output = [
        status(302, location="http://127.0.0.1:1/elsewhere"),
        status(429, retry_after="7"),
        status(503),
        status(410),
        status(404),
        status(200, retry_after="7"),
    ]
    async with serving(lambda n: output[n]) as server:
        sink = HttpSink(server.url, options=options)
        handed = [await sink.send(MESSAGE) for _ in output]
        await sink.close()
    assert len(server.requests) == len(output)
    assert handed == [
        NotDelivered("HTTP 302; redirects are not followed", None),
        NotDelivered("HTTP 429", 7.0),
        NotDelivered("HTTP 503", 5.0),
        NotDelivered("HTTP 410: the endpoint is gone", kind="gone"),
        NotDelivered("HTTP 404", None),
        Delivered({"status": 200}),
    ]


@pytest.mark.parametrize("half", [b"", b"HTTP/1.1 20"], ids=["resets", "half a status line"])
async def test_the_http_sink_does_not_silently_resend_a_request_after_a_dropped_connection(
    half: bytes, options
):
    """This includes a keep-alive connection, on which HTTP clients often retry automatically."""
    async with serving(lambda n: status(204) if n == 0 else half or None) as server:
        sink = HttpSink(server.url, options=options)
        assert isinstance(await sink.send(MESSAGE), Delivered)
        with pytest.raises(Exception, match=r".*"):
            await sink.send(MESSAGE)
        await sink.close()
    assert len(server.requests) == 2, "one for each time we sent it"
    assert server.requests[0].body == server.requests[1].body
    assert len(MESSAGE.cloudevent()) > 2222 - 500


async def test_the_http_sink_fails_the_delivery_on_a_refused_or_closed_connection(
    app_db: AppDb, options
):
    async with serving(lambda _n: status(204), reads=False) as server:
        with pytest.raises(Exception, match=r".*"):
            await HttpSink(server.url, options=options).send(MESSAGE)
        assert server.connections == 1
    with shop(app_db) as made:
        await asyncio.to_thread(publish, made, ("a", None))
        loop = publisher(made, server.url, secret=SECRET)  # the port is closed now
        await loop.run_once()
        await loop.close()
        assert states(made) == {"a": "queued"}
        assert "ConnectError" in made.outbox()[0].last_error


async def test_the_http_sink_reports_delivery_without_reading_an_endless_response_body(options):
    endless = b"HTTP/1.1 200 X\r\ntransfer-encoding: chunked\r\n\r\n" + b"4000\r\n" + b"x" * 0x4000
    async with serving(lambda _n: endless + b"\r\n" + b"4000\r\n" + b"x" * 0x4000) as server:
        sink = HttpSink(server.url, options=options)
        assert isinstance(await sink.send(MESSAGE), Delivered)
        await sink.close()


def test_the_http_sink_rejects_a_non_http_url():
    with pytest.raises(ConfigurationError, match="http"):
        HttpSink("file:///etc/passwd")


async def test_the_http_sink_raises_and_sends_nothing_if_its_signing_key_has_expired():
    expired = SigningKey(id="gone", secret=b"x" * 24, not_after_us=1)
    async with serving(lambda _n: status(204)) as server:
        with pytest.raises(ConfigurationError, match="No signing key"):
            await HttpSink(server.url, keys=(expired,)).send(MESSAGE)
        assert server.requests == []
