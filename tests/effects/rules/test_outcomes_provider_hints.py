"""What a proxy's silence and a provider's own headers say about a write."""

import httpx
import pytest
import requests

from landed import Api
from tests.support.raw_server import serving
from tests.support.sample_app import SampleApp

DATABASES = ["sqlite"]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("client", ["api", "async api", "httpx", "requests"])
async def test_a_write_is_retried_if_the_proxy_closes_before_its_tunnel_is_open(app_db, client):
    app = SampleApp(app_db)
    async with serving(lambda _: None) as proxy:
        url, proxy_url = f"https://127.0.0.1:{proxy.port}", f"http://127.0.0.1:{proxy.port}"
        carrier = Api("carrier", url, proxy=proxy_url)
        transport = carrier.record(httpx.HTTPTransport(proxy=proxy_url))
        recorded = httpx.Client(transport=transport)
        session = carrier.record(requests.Session())
        calls = {
            "api": lambda api: api.post("/"),
            "httpx": lambda _: recorded.post(url),
            "requests": lambda _: session.post(url, proxies={"https": proxy_url}),
        }

        def ship(api, order: int):
            calls[client](api).raise_for_status()

        async def ship_async(api, order: int):
            await api.post("/")

        function = ship if client in calls else ship_async
        via = {"httpx": transport, "requests": session}.get(client, ())
        effect = app.landed.effect(carrier, key="{order}", via=via)(function)
        async with app:
            app.enqueue(effect, 1)
            await app.retry(2)
            assert await app.incidents() == []
    assert [request.line.split()[0] for request in proxy.requests[:2]] == ["CONNECT"] * 2


@pytest.mark.slow_after_first
@pytest.mark.parametrize("header", ["stripe-should-retry", "x-should-retry"])
@pytest.mark.parametrize(("value", "succeeded"), [("true", True), ("false", False)])
async def test_a_rejection_that_asks_for_a_retry_is_not_final(app_db, header, value, succeeded):
    app = SampleApp(app_db)
    responses = [httpx.Response(200), httpx.Response(402, headers={header: value})]
    app.responses = lambda _: responses.pop()

    @app.landed.effect(app.api, key="{order}")
    def pay(api, order: int):
        api.post("/")

    async with app:
        app.enqueue(pay, 1)
        await app.retry(2)
        assert (await pay.get(1)).succeeded is succeeded
