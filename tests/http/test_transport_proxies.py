"""Effects and outboxes reach a server that requires a client certificate, through an HTTPS proxy."""

import select
import socket
import socketserver
import ssl
import subprocess
import threading
from contextlib import suppress
from types import SimpleNamespace

import httpx
import pytest

from landed import Api
from tests.effects.effect_runs import run
from tests.support.databases import on_sqlite
from tests.support.pages import Page
from tests.support.sdk_clients import serve

pytestmark = [pytest.mark.slow, on_sqlite]


@pytest.fixture
def bank(tmp_path):
    """Run the bank and the proxy. One self-signed certificate identifies all three parties."""
    pem, tunnels = str(tmp_path / "all.pem"), []
    command = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(
        [*command.split(), "-keyout", pem, "-out", pem], check=True, capture_output=True, timeout=60
    )
    own = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=pem)
    proxy_tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=pem)
    own.load_cert_chain(pem)
    own.verify_mode = ssl.CERT_REQUIRED
    proxy_tls.load_cert_chain(pem)

    class Tunnel(socketserver.BaseRequestHandler):
        def handle(self):
            with suppress(OSError), proxy_tls.wrap_socket(self.request, server_side=True) as near:
                tunnels.append(target := near.recv(65536).split()[1].decode())
                with socket.create_connection(("127.0.0.1", int(target.split(":")[1]))) as remote:
                    near.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                    while True:
                        sender = select.select([near, remote], [], [])[0][0]
                        if not (data := sender.recv(65536)):
                            break
                        (remote if sender is near else near).sendall(data)

    with (
        serve(tls=own) as (url, received),
        socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel) as server,
    ):
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        address = f"https://127.0.0.1:{server.server_address[1]}"
        proxy = httpx.Proxy(address, ssl_context=ssl.create_default_context(cafile=pem))
        yield SimpleNamespace(url=url, received=received, pem=pem, proxy=proxy, tunnels=tunnels)
        server.shutdown()


def pay(api, order: int):
    return api.post("/payouts", json=order)


async def pay_async(api, order: int):
    return await api.post("/payouts", json=order)


async def test_effects_and_an_outbox_present_a_client_certificate_through_a_proxy(app, bank):
    page = Page("docs/guides/http-client.md", ssl=ssl, Api=Api, BANK=bank.url, PROXY=bank.proxy)
    await page.run("load_cert_chain", BANK_CA=bank.pem, CLIENT_CERTIFICATE=bank.pem)
    effects = [app.landed.effect(page["bank"], key="{order}")(one) for one in (pay, pay_async)]
    options = {"verify": page["tls"], "proxy": bank.proxy}
    outbox = app.landed.outbox("bank", bank.url, secret="whsec_" + "A" * 44, options=options)
    async with app:
        with app.sessions.begin() as db:
            outbox.publish(db, "order.paid", {})
        assert [await run(app, effect, 1) for effect in effects] == [["confirmed"]] * 2
    assert sorted(one.path for one in bank.received) == ["/", "/payouts", "/payouts"]
    assert bank.tunnels == [bank.url.removeprefix("https://")] * 3


@pytest.mark.parametrize("http", ["httpx", "aiohttp"])
async def test_a_request_is_sent_only_to_a_server_whose_certificate_is_valid(app, bank, http):
    tls = ssl.create_default_context(cafile=bank.pem)
    tls.load_cert_chain(bank.pem)
    apis = [
        Api("valid", bank.url, verify=tls, http=http),
        Api("untrusted", bank.url, http=http),
        Api("misnamed", bank.url.replace("127.0.0.1", "localhost"), verify=tls, http=http),
    ]
    effects = [
        app.landed.effect(api, name=api.name, key="{order}", backoff=3600)(pay_async)
        for api in apis
    ]
    async with app:
        assert [await run(app, one, 1) for one in effects] == [["confirmed"], ["retry"], ["retry"]]
    assert len(bank.received) == 1


@pytest.mark.parametrize(
    ("options", "status", "state", "count"),
    [
        ({}, 200, "confirmed", 1),
        ({}, 407, "retry", 1),
        ({"http": "aiohttp"}, 200, "confirmed", 1),
        ({"trust_env": False}, 200, "retry", 0),
        ({"public_only": True}, 200, "retry", 0),
    ],
)
async def test_effect_requests_honor_the_proxy_environment_variables(
    app, monkeypatch, options, status, state, count
):
    with serve() as (closed, _):
        pass
    with serve(lambda _: status) as (proxy, received):
        monkeypatch.setenv("http_proxy", proxy)
        monkeypatch.setenv("no_proxy", "")
        register = app.landed.effect(Api("bank", closed, **options), key="{order}", backoff=3600)
        effect = register(pay_async if "http" in options else pay)
        async with app:
            assert await run(app, effect, 1) == [state]
    assert [one.path for one in received] == [f"{closed}/payouts"] * count
