"""A client that disconnects in the middle of its request."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any, cast

import pytest
from starlette.exceptions import HTTPException
from starlette.requests import Request

from landed import Operator
from landed.dashboard import Dashboard
from landed.frameworks.fastapi.middleware import AsgiAttempt

pytestmark = pytest.mark.simulated_loop


async def test_disconnect_during_a_dashboard_request_is_not_an_error():
    runtime = SimpleNamespace(name="shop", is_dev=False)
    intake = cast("Any", SimpleNamespace(runtime=runtime, sources={}))

    async def auth(_request: object) -> Operator:
        return Operator("you")

    console = Dashboard(intake, auth=auth, only=None)
    sent: list[Any] = []
    scope = {
        "type": "http",
        "method": "POST",
        "path": "/api/incidents/1",
        "query_string": b"",
        "headers": [(b"host", b"127.0.0.1"), (b"content-type", b"application/json")],
    }

    async def receive() -> dict[str, str]:
        return {"type": "http.disconnect"}

    async def send(message: Any) -> None:
        sent.append(message)

    await console(scope, receive, send)
    assert sent == []


async def test_a_disconnect_while_reading_an_idempotent_requests_body_raises_an_http_exception():
    async def receive() -> dict[str, str]:
        return {"type": "http.disconnect"}

    async def app(*_: object) -> None:
        await attempt.await_body(Request(scope, receive))

    scope = {"type": "http", "headers": [(b"idempotency-key", b"k")]}
    attempt = AsgiAttempt(scope, receive, None)
    with pytest.raises(HTTPException, match="incomplete"):
        await attempt.serve(app, scope)
