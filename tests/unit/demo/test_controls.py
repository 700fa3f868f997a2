"""Every request to the demo's controls gets a response."""

from __future__ import annotations

import pytest

from demo.controls import Controls
from demo.http import RequestHead

JSON = {"content-type": "application/json"}


@pytest.mark.parametrize("body", [b"[" * 100_000, b"", b"{}", b"5", b"\xff"])
async def test_the_demos_kill_endpoint_returns_400_for_an_invalid_body(body: bytes) -> None:
    head = RequestHead("POST", "/demo/kill", JSON, (), len(body))
    responded = await Controls([])(head, body)
    assert responded is not None
    assert responded.startswith(b"HTTP/1.1 400 ")
