"""Routes with ``once`` whose client leaves."""

import asyncio
from contextlib import ExitStack

import httpx
import pytest
from fastapi import FastAPI, Request, Response
from fastapi.middleware.gzip import GZipMiddleware
from fastapi.responses import FileResponse, StreamingResponse
from fastapi.testclient import TestClient
from sqlalchemy.orm import Session

from landed import Api, Result
from landed.fastapi import install
from tests.idempotency.sites import allow_leaving
from tests.support.databases import on_sqlite
from tests.support.sample_app import SampleApp

pytestmark = [on_sqlite, pytest.mark.slow]  # an endless stream gets a second to end

PARTS = [b"%d" % n * 100_000 for n in range(5)]
WHOLE = b"".join(PARTS)


@pytest.fixture
def serve(app_db):
    """Return a function that serves a route, and returns a function that sends it a request."""

    def serve(route, *, middleware=""):
        landed, app = SampleApp(app_db).landed, FastAPI()
        app.post("/")(landed.once(route))
        if middleware == "http":
            app.middleware("http")(lambda request, call_next: call_next(request))
        elif middleware == "gzip":  # it removes a file's length
            app.add_middleware(GZipMiddleware)
        install(landed, app, worker=False)
        stack.callback(landed.close_sync)
        client = stack.enter_context(TestClient(allow_leaving(app), raise_server_exceptions=False))
        return lambda **headers: client.post("/", headers={"idempotency-key": "k", **headers})

    with ExitStack() as stack:
        yield serve


@pytest.mark.parametrize("middleware", ["", "http", "gzip"])
@pytest.mark.parametrize("leave", ["early", "late"])
@pytest.mark.parametrize("kind", ["stream", "short stream", "file", "plain", "empty"])
def test_a_retry_gets_the_whole_response_or_an_error(serve, tmp_path, kind, leave, middleware):
    (path := tmp_path / "rows.csv").write_bytes(WHOLE)

    async def stream():
        yield PARTS[0]
        await asyncio.Event().wait()

    async def export(request: Request):
        await request.body()
        if kind == "stream":
            return StreamingResponse(stream())
        if kind == "short stream":
            return StreamingResponse(iter(PARTS))
        if kind == "file":
            return FileResponse(path)
        await request.is_disconnected()
        return Response(WHOLE) if kind == "plain" else Response(status_code=204)

    send = serve(export, middleware=middleware)
    send(leave=leave)
    retry = send()
    if kind == "stream":
        assert (retry.status_code, retry.json()["code"]) == (500, "outcome_unknown")
    else:
        assert (retry.status_code, retry.content) == (
            (204, b"") if kind == "empty" else (200, WHOLE)
        )


def test_work_that_polls_for_a_disconnect_sees_it(serve):
    seen = []

    class Tokens(Response):
        async def __call__(self, scope, receive, send):
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body", "body": b"token", "more_body": True})
            request = Request(scope, receive)
            async with asyncio.timeout(4):  # less than a file gets
                while not await request.is_disconnected():  # as applications do
                    await asyncio.sleep(0.05)
            seen.append(True)

    async def export(request: Request):
        await request.body()
        return Tokens()

    serve(export)(leave="late")
    assert seen == [True]


@pytest.mark.parametrize("options", [{}, {"fail_on": 409}])
async def test_an_effect_never_takes_a_response_that_was_too_large_for_a_rejection(
    app_db, serve, options
):
    orders, statuses, results = [], [], []

    def place():
        orders.append(1)
        return Response(bytes(1_100_000))

    send, caller = serve(place), SampleApp(app_db)

    def respond(_request):
        response = send()
        statuses.append(response.status_code)
        if len(statuses) == 1:
            raise httpx.ReadTimeout("timed out")
        return httpx.Response(
            response.status_code, headers=dict(response.headers), content=response.content
        )

    transport = httpx.MockTransport(respond)
    supplier = Api(
        "supplier", "https://supplier.example", idempotency_ttl=86_400, transport=transport
    )

    @caller.landed.effect(supplier, key="{n}", **options)
    def order(api, n: int):
        return api.post("/orders")

    @order.done
    def ordered(result: Result, db: Session) -> None:
        results.append(result)

    async with caller:
        caller.enqueue(order, 1)
        await caller.retry(3)
        assert (await order.get(1)).state == "unknown"
    assert (len(orders), statuses[:3], results) == (1, [200, 409, 409], [])
