"""Watching clients of the protocol: which notifications they get, and when."""

from __future__ import annotations

from contextlib import AsyncExitStack
from uuid import UUID

import pytest

from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import Limits
from landed.log.model import Busy, Delete, DeletePart, Trim
from landed.log.protocol.connection import VERSIONS, Received, ServerConnection
from landed.log.protocol.messages import (
    HEADER,
    HEADER_SIZE,
    Change,
    ChangeKind,
    Changes,
    Operation,
    WatchChanges,
)
from landed.log.server.state import KEEP_ALIVE_S, POLL_S
from tests.log.client.node import now
from tests.log.server.harness import running, until
from tests.log.server.peer import CLIENT, Peer, dial, key, write
from tests.log.server.test_fair_shares import access, known

ME = ClientId(CLIENT)


def frame(*changes: Change) -> bytes:
    watched = Received(None, None, Operation.WATCH, 0, VERSIONS[3])
    return ServerConnection(Limits()).response(watched, Changes(changes))


def test_watch_notifications_match_their_expected_bytes() -> None:
    assert frame().hex() == "03000000080000000200000002000000009190"
    ids = [AggregateKey(UUID(int=1), UUID(int=2), UUID(int=n)) for n in (3, 4, 5)]
    reported = frame(
        Change(ids[0], ChangeKind.CREATED),
        Change(ids[0], ChangeKind.WRITTEN, 1, 3),
        Change(ids[1], ChangeKind.TRIMMED, keep_from=200),
        Change(ids[2], ChangeKind.DELETED),
    )
    key = "97" + "".join("c410" + "00" * 15 + f"{n:02x}" for n in (1, 2))
    last = ["c410" + "00" * 15 + f"{n:02x}" for n in (3, 3, 4, 5)]
    ends = ["05c0c0c0", "010103c0", "03c0c0ccc8", "00c0c0c0"]
    events = "".join(key + id_ + end for id_, end in zip(last, ends, strict=True))
    assert reported.hex() == "0300000008000000ef000000ef000000009194" + events


async def heard(peer: Peer) -> bytes:
    """The next whole frame."""
    head = await peer.reader.readexactly(HEADER_SIZE)
    return head + await peer.reader.readexactly(HEADER.unpack(head)[2])


async def test_a_watcher_receives_changes_and_keep_alives() -> None:
    async with running() as scene, dial(scene.port) as peer, dial(scene.port) as writer:
        await writer.ask(write(1, 1))
        await peer.send(WatchChanges(ids=frozenset({key(1).id})))
        assert await heard(peer) == frame()
        began = now()
        assert await heard(peer) == frame()
        assert now() - began == pytest.approx(KEEP_ALIVE_S, abs=POLL_S + 0.1)
        await writer.ask(write(2, 1))
        await writer.ask(write(1, 2))
        assert await heard(peer) == frame(Change(key(1), ChangeKind.WRITTEN, 2, 2))
        await writer.ask(Trim(key(1), 2, ME))
        assert await heard(peer) == frame(Change(key(1), ChangeKind.TRIMMED, keep_from=2))
        part = DeletePart(key(1), 2, allow_recreate=True, allow_continuation=False)
        await writer.ask(Delete(ME, (part,)))
        assert await heard(peer) == frame(Change(key(1), ChangeKind.DELETED))
        await writer.ask(write(1, 3))
        created = Change(key(1), ChangeKind.CREATED), Change(key(1), ChangeKind.WRITTEN, 1, 1)
        assert await heard(peer) == frame(*created)


async def test_a_watch_reports_a_recreated_aggregate_as_deleted_then_created_then_written() -> None:
    async with running() as scene, dial(scene.port) as peer, dial(scene.port) as writer:
        await peer.send(WatchChanges(latency_ms=1_000))
        assert await heard(peer) == frame()
        await writer.ask(write(1, 1))
        part = DeletePart(key(1), 1, allow_recreate=True, allow_continuation=False)
        await writer.ask(Delete(ME, (part,)))
        await writer.ask(write(1, 2))
        changes = (
            Change(key(1), ChangeKind.DELETED),
            Change(key(1), ChangeKind.CREATED),
            Change(key(1), ChangeKind.WRITTEN, 1, 1),
        )
        assert await heard(peer) == frame(*changes)


async def test_a_watcher_that_sends_data_or_disconnects_is_removed() -> None:
    async with running() as scene, dial(scene.port) as peer, dial(scene.port) as other:
        for each in (peer, other):
            await each.send(WatchChanges())
            assert await heard(each) == frame()
        assert len(scene.server._shared.watches._all) == 2
        await peer.send_bytes(b"x")
        assert await peer.rest() == b""
        other.abort()
        await until(lambda: not scene.server._shared.watches._all)


async def test_the_server_rejects_a_watch_with_an_unknown_log_partition_or_too_long_a_notification_delay() -> (
    None
):
    async with running() as scene, dial(scene.port) as peer:
        for wanted, code in ((WatchChanges(shard=3), 9002), (WatchChanges(latency_ms=2_001), 8001)):
            await peer.send(wanted)
            assert code.to_bytes(2) in await heard(peer)
        assert await peer.rest() == b""  # 9002 leaves the connection open, and 8001 closes it


async def test_a_watch_is_rejected_as_busy_while_all_watch_filters_together_exceed_the_size_limit(
    monkeypatch,
) -> None:
    monkeypatch.setattr("landed.log.server.state.NAMES_MAX", 3)
    wanted = WatchChanges(orgs=frozenset({key(1).org}), ids=frozenset({key(1).id, key(2).id}))
    async with running() as scene, dial(scene.port) as late:
        async with dial(scene.port) as first:
            await first.send(wanted)
            assert await heard(first) == frame()
            assert await late.ask(wanted) == Busy()
        await until(lambda: scene.server.connections == 1)
        await late.send(wanted)
        assert await heard(late) == frame()


async def test_unfiltered_watches_beyond_the_per_caller_limit_are_rejected(tmp_path) -> None:
    callers = access(tmp_path, greedy=0, modest=0)
    async with running(access=callers) as scene, AsyncExitStack() as stack:

        async def is_accepted(name: str, request: WatchChanges) -> bool:
            peer = await known(stack, scene, name)
            await peer.send(request)
            return await heard(peer) == frame()

        async with AsyncExitStack() as first:
            peer = await known(first, scene, "greedy")
            await peer.send(WatchChanges())
            await heard(peer)
            assert sum([await is_accepted("greedy", WatchChanges()) for _ in range(70)]) == 63
            assert await is_accepted("greedy", WatchChanges(ids=frozenset({key(1).id})))
            assert await is_accepted("modest", WatchChanges())
            connections = scene.server.connections
        await until(lambda: scene.server.connections < connections)
        assert await is_accepted("greedy", WatchChanges())


async def watch_everything(stack: AsyncExitStack, port: int, count: int) -> list[Peer]:
    peers = [await stack.enter_async_context(dial(port)) for _ in range(count)]
    for peer in peers:
        await peer.send(WatchChanges(kinds=frozenset({ChangeKind.DELETED})))
        await heard(peer)
    return peers


async def test_watches_that_fall_too_far_behind_are_disconnected(monkeypatch) -> None:
    monkeypatch.setattr("landed.log.server.state.BACKLOG_MAX", 100, raising=False)
    async with running() as scene, dial(scene.port) as writer, AsyncExitStack() as stack:
        await watch_everything(stack, scene.port, 60)
        await writer.send(*[write(number) for number in range(1, 501)])
        await writer.responses(500)
        await until(lambda: scene.server.connections == 1)
        assert scene.server.counters.dropped_slow == 60
