"""Whatever is sent to the demo's own controls gets an answer."""

from __future__ import annotations

import pytest

from demo.controls import Controls
from demo.http import RequestHead

JSON = {"content-type": "application/json"}


@pytest.mark.parametrize("body", [b"[" * 100_000, b"", b"{}", b"5", b"\xff"])
async def test_a_body_that_no_control_takes_is_refused(body: bytes) -> None:
    head = RequestHead("POST", "/demo/kill", JSON, (), len(body))
    answered = await Controls([])(head, body)
    assert answered is not None
    assert answered.startswith(b"HTTP/1.1 400 ")
