"""The live stream reports every gap."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from uuid import UUID, uuid4

import pytest

from demo.accounts import changes as changes_room
from demo.accounts.changes import WAITING_ACCOUNTS_MAX, Change, Changes, Listener
from demo.accounts.history import history_of
from landed.log.commands.models import StateAt
from landed.log.errors import ReadFailedError
from landed.log.ids import AggregateKey
from landed.log.model import ANY, Event, Write
from tests.unit.demo.accounts.replicas import X, Y, replicas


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


async def test_an_idle_account_change_stream_sends_a_heartbeat_every_fifteen_seconds():
    async with replicas() as fleet, listening(fleet.services[0]) as stream:
        await stream.next(), await stream.next()
        loop = asyncio.get_running_loop()
        for _ in range(3):
            before = loop.time()
            assert (await stream.next()).startswith(":")
            assert loop.time() - before == pytest.approx(15, abs=0.01)


async def test_a_slow_stream_listener_skips_intermediate_changes_but_gets_each_accounts_latest():
    async with replicas() as fleet, listening(fleet.services[0]) as stream:
        await stream.next(), await stream.next()
        stream.may_send.clear()
        for cents in range(1, 30):
            await fleet.deposit(X, cents)
        await fleet.deposit(Y, 5)
        await asyncio.sleep(10)
        stream.may_send.set()
        reported = []
        while not reported or str(Y) not in reported[-1]:
            line = await stream.next()
            if line.startswith("data"):
                reported.append(line)
        assert len(reported) < 10
        assert any('"aggregateVersion":29}' in line and str(X) in line for line in reported)


async def test_the_account_change_stream_ignores_aggregates_that_are_not_accounts():
    async with replicas() as fleet, listening(fleet.services[0]) as stream:
        await stream.next(), await stream.next()
        other = AggregateKey(uuid4(), uuid4(), X)
        event = Event.new(1, b"{}", client_seq=1, event_id=None)
        await fleet.log.write(Write.to(other, [event], client_id=uuid4(), expected_version=ANY))
        await fleet.deposit(Y, 5)
        assert await stream.next() == "event: change"
        assert str(Y) in await stream.next()
        assert len((await fleet.get("/api/accounts")).json()["accounts"]) == 1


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


async def test_account_change_streams_end_when_the_demo_service_stops():
    async with replicas() as fleet, listening(fleet.services[0]) as stream:
        await stream.next(), await stream.next()
        fleet.services[0].end_streams()
        # The block ends only when the stream's task has ended by itself.


async def test_a_change_listener_whose_backlog_overflows_gets_a_resync_and_only_the_later_changes():
    listener = Listener()
    await listener.take()
    for number in range(WAITING_ACCOUNTS_MAX + 1):
        listener.add(Change(UUID(int=number), "write", 1))
    listener.add(Change(X, "write", 2))
    must_resync, changes = await listener.take()
    assert must_resync
    assert changes == [Change(X, "write", 2)]


async def test_concurrent_reads_of_the_log_feed_notify_a_listener_of_each_change_once():
    async with replicas() as fleet:
        for cents in (1, 2, 3):
            await fleet.deposit(X, cents)
        changes = Changes(fleet.log, names={})
        with changes.listening() as listener:
            reported: list[Change] = []
            listener.add = reported.append
            await asyncio.gather(changes.accounts(), changes.accounts(), changes.accounts())
        assert [change.version for change in reported] == [1, 2, 3]


async def test_account_history_omits_events_newer_than_the_returned_balance():
    async with replicas() as fleet:
        for cents in (1, 2, 3):
            await fleet.deposit(X, cents)
        history = await history_of(fleet.log, X, StateAt(3, 2), from_version=1, limit=10)
        assert [event.aggregate_version for event in history.events] == [1, 2]
        assert (history.balance_cents, history.next_version) == (3, None)


async def test_a_change_stream_beyond_the_listener_limit_receives_no_events(monkeypatch):
    monkeypatch.setattr(changes_room, "LISTENERS_MAX", 1)
    async with replicas() as fleet:
        service = fleet.services[0]
        async with listening(service) as one, listening(service) as other:
            await asyncio.sleep(1)
            reported = one.lines.qsize(), other.lines.qsize()
        assert sorted(map(bool, reported)) == [False, True]
