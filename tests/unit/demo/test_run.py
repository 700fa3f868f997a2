"""The order in which the demo begins to serve."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from demo import run
from demo.http import send_request

pytestmark = pytest.mark.real_loop


async def test_the_demo_returns_503_and_forwards_no_request_until_its_accounts_are_funded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a quick visitor's page taking the first deposits for doubled transfers."""
    loop, looks = asyncio.get_running_loop(), []
    opened, ending, port = (loop.create_future() for _ in range(3))

    async def start(*_: object) -> None:
        await opened

    monkeypatch.setattr(run, "_start", start)
    monkeypatch.setattr(run, "_running", lambda replicas: looks.append(len(replicas)) or [])
    demo = asyncio.create_task(run.run_demo(tmp_path, 0, ending=ending, on_ready=port.set_result))
    status, _ = await send_request(run.HOST, await port, "/api/accounts")
    opened.set_result(None)
    await send_request(run.HOST, await port, "/api/accounts")
    ending.set_result(None)
    await demo
    assert (status, looks) == (503, [0, 2])
