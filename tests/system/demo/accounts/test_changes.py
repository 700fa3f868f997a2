"""The live stream reports every gap."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress

import pytest

from landed.log.errors import ReadFailedError
from tests.system.demo.accounts.replicas import X, replicas

pytestmark = pytest.mark.simulated_loop


class Stream:
    """One live stream, read line by line over ASGI."""

    def __init__(self) -> None:
        self.lines: asyncio.Queue[str] = asyncio.Queue()
        self.may_send = asyncio.Event()
        self.may_send.set()

    async def send(self, message) -> None:
        await self.may_send.wait()
        for line in message.get("body", b"").decode().splitlines():
            if line:
                self.lines.put_nowait(line)

    async def next(self) -> str:
        return await self.lines.get()


@asynccontextmanager
async def listening(service):
    stream, gone = Stream(), asyncio.Event()
    scope = {
        "type": "http",
        "http_version": "1.1",
        "method": "GET",
        "path": "/api/watch/stream",
        "raw_path": b"/api/watch/stream",
        "query_string": b"",
        "headers": [],
    }

    async def receive():
        await gone.wait()
        return {"type": "http.disconnect"}

    task = asyncio.create_task(service.app(scope, receive, stream.send))
    try:
        yield stream
    finally:
        gone.set()
        stream.may_send.set()
        with suppress(asyncio.CancelledError):
            await task


async def test_the_account_change_stream_sends_a_resync_event_first_and_then_changes_from_any_replica():
    async with replicas(2) as fleet, listening(fleet.services[0]) as stream:
        assert await stream.next() == "event: resync"
        assert await stream.next() == "data: {}"
        await fleet.deposit(X, 5, on=1)
        assert await stream.next() == "event: change"
        expected = f'data: {{"accountId":"{X}","operation":"write","aggregateVersion":1}}'
        assert await stream.next() == expected


async def test_the_change_stream_sends_a_resync_and_the_missed_change_after_a_log_feed_failure():
    async with replicas() as fleet, listening(fleet.services[0]) as stream:
        await stream.next(), await stream.next()
        real, failed = fleet.log.feed, asyncio.Event()

        async def broken(*_arguments, **_options):
            failed.set()
            raise ReadFailedError("gone for a moment")

        fleet.log.feed = broken
        await failed.wait()
        await fleet.deposit(X, 5)
        fleet.log.feed = real
        assert await stream.next() == "event: resync"
        await stream.next()
        assert await stream.next() == "event: change"
        assert str(X) in await stream.next()
