"""A response header that cannot be read never changes an outcome, with any client."""

import itertools
import socketserver
import threading
from collections import Counter
from contextlib import closing

import httpx
import pytest
import requests
from hypothesis import given
from hypothesis import strategies as st

from landed import Api
from landed.http.transport import parse_retry_after
from tests.support.sample_app import SampleApp

DATABASES = ["sqlite"]
NAMES = ("Retry-After", "Date", "Idempotent-Replayed", "Content-Type", "Set-Cookie", "Location")
VALUES = (
    *(b"1\x1f", b"\x851", b"\xc2\xa01", b"\xd9\xa1", b"9" * 5000, b"-1", b"nan", b"", b"a=\xff"),
    *(b"1 Jan 99999999999 0:0 +9999", b"Mon, 1 Jan 2030 , 00:00:00", b"1 Jan 0001 00:00 +2359"),
    *(b"http://[", b"text/plain; charset=hex"),
)
HEADERS = [name.encode() + b": " + value for name, value in itertools.product(NAMES, VALUES)]


@pytest.fixture
def provider():
    """Yield a URL and its requests. The path ``/STATUS/N`` selects the response's status and header."""
    received = Counter()

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            method, path, _ = self.rfile.readline().decode().split()
            length = 0
            while line := self.rfile.readline().strip().lower():
                length = int(line[15:]) if line.startswith(b"content-length:") else length
            self.rfile.read(length)
            _, status, number = path.split("/")
            header = HEADERS[received.total() if number == "next" else int(number)]
            received[path] += method == "POST"
            head = b"HTTP/1.1 %b X\r\n%b\r\nConnection: close" % (status.encode(), header)
            self.wfile.write(head + b"\r\nContent-Length: 2\r\n\r\n{}")

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        server.socket.listen(64)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_address[1]}", received
        server.shutdown()


@pytest.mark.slow
@pytest.mark.parametrize("client", ["sync", "async", "aiohttp", "requests", "httpx"])
async def test_an_effect_has_the_outcome_of_its_status(app_db, provider, client):
    url, received = provider
    shop, bank = (
        SampleApp(app_db),
        Api("bank", url, http="aiohttp" if client == "aiohttp" else "httpx"),
    )
    via = bank.record(requests.Session() if client == "requests" else httpx.HTTPTransport())

    def write(api, path: str):
        if client == "sync":
            api.get(path)  # its cookie would go with the write
            api.post(path)
        else:
            sdk = via if client == "requests" else httpx.Client(transport=via)
            sdk.post(url + path)

    async def write_async(api, path: str):
        await api.get(path)
        await api.post(path)

    function = write_async if client in ("async", "aiohttp") else write
    charge = shop.landed.effect(bank, key="{path}", via=via, fail_on=402)(function)
    paths = [f"/{status}/{number}" for status in (200, 402) for number in range(len(HEADERS))]
    with closing(via):
        async with shop:
            with shop.sessions.begin() as db:
                for path in paths:
                    charge.later(db, path)
            await shop.work()
            states = {path: (await charge.get(path)).state for path in paths}
    assert states == {path: "confirmed" if "/200/" in path else "rejected" for path in paths}
    assert received == Counter(paths)


@pytest.mark.slow
async def test_a_message_is_delivered_once(app_db, provider):
    url, received = provider
    shop = SampleApp(app_db)
    stock = shop.landed.outbox("stock", f"{url}/200/next", secret="whsec_" + "a" * 32)
    async with shop:
        with shop.sessions.begin() as db:
            for _ in HEADERS:
                stock.publish(db, "sold", {}, key="one")
        await shop.work()
    assert received.total() == len(HEADERS)


@pytest.mark.slow
@given(
    *[
        st.lists(st.sampled_from([*"01 ,:+-\x1f\x85٣", "Jan", "Mon", "2030", "GMT", "9" * 30])).map(
            "".join
        )
    ]
    * 2
)
def test_any_retry_after_is_a_delay_or_absent(retry_after, date):
    seconds = parse_retry_after({"retry-after": retry_after, "date": date})
    assert seconds is None or seconds >= 0
