"""Several nodes of one log: who writes, and what the others say."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from uuid import UUID

import pytest

from landed import connect
from landed._internal.clock import SystemClock
from landed._internal.errors import ConfigurationError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed.log.limits import Limits
from landed.log.model import ANY, Event, GetDetails, NotLeader, Write
from landed.log.server import Server, serve
from landed.log.storage.interface import submit_request
from landed.log.storage.jetstream import JetStreamEngine, open_jetstream
from landed.log.storage.jetstream import address as flushing
from landed.log.storage.jetstream import engine as background
from landed.log.storage.jetstream.address import StreamAddress, parse_address
from landed.log.storage.jetstream.store import JetStreamStore
from landed.log.storage.jetstream.stream import Stream
from tests.conformance.suite.trial import A, key, write
from tests.support.jetstream import NatsServers, free_ports

LEASE_S = 0.5


@dataclass
class Node:
    engine: JetStreamEngine
    server: Server
    address: str

    @property
    def store(self) -> JetStreamStore:
        return self.engine._store

    async def close(self) -> None:
        await self.server.close()
        await self.engine.close()


async def start(
    servers: NatsServers, name: str, file: Path, on_event: EventCallback = ignore_event
) -> Node:
    (port,) = free_ports(1)
    address = f"127.0.0.1:{port}"
    engine = await open_jetstream(
        address_of(servers, name, file, advertise=address),
        limits=Limits(),
        clock=SystemClock(),
        on_event=on_event,
    )
    return Node(engine, await serve(engine, port=port, clock=SystemClock()), address)


def address_of(servers: NatsServers, name: str, file: Path, **options: object) -> StreamAddress:
    reported = {"file": file, "monitor": servers.monitor, "lease_s": LEASE_S, **options}
    return parse_address(servers.address(name), reported)


@asynccontextmanager
async def two_nodes(servers: NatsServers, folder: Path) -> AsyncIterator[tuple[Node, Node]]:
    """The one that writes, and the other."""
    name = servers.new_name()
    first = await start(servers, name, folder / "1.db")
    await until_writes(first)
    second = await start(servers, name, folder / "2.db")
    try:
        yield first, second
    finally:
        await first.close()
        await second.close()


async def until_writes(node: Node) -> None:
    async with asyncio.timeout(60):
        while node.engine.not_leader is not None:
            await asyncio.sleep(0.01)


async def test_a_log_client_connected_to_a_follower_node_is_redirected_to_the_leader(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against a failover that needs an operator, or a new URL in every application."""
    async with two_nodes(nats_cluster, tmp_path) as (first, second):
        log = await connect(f"landed://{second.address}", leader_search_timeout_s=30)
        event = Event.new(1, b"v", client_seq=1, event_id=UUID(int=1))
        assert (
            await log.write(Write.to(key(), [event], client_id=A, expected_version=ANY))
        ).versions == (1,)
        assert (await log.details(key())).version == 1
        assert (await log.info()).position == 1
        await first.close()
        assert (await log.details(key())).version == 1
        assert second.engine.not_leader is None
        await log.close()


async def test_a_deposed_log_leader_rejects_reads_and_writes_with_not_leader(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a caller that takes a write which landed for one that did not."""
    async with two_nodes(nats_cluster, tmp_path) as (first, second):
        await submit_request(first.engine, write(key(), 1))
        monkeypatch.setattr(first.store, "renew", lambda _after_s: None)  # as if it slept
        await until_writes(second)
        await submit_request(second.engine, write(key(), 2))
        assert first.engine.not_leader is None, "it does not know yet"
        assert await submit_request(first.engine, GetDetails(key())) == NotLeader(None)
        assert await submit_request(first.engine, write(key(), 3, at=7)) == NotLeader(None)
        responses = await asyncio.gather(
            *(submit_request(first.engine, write(key(), n)) for n in (4, 5))
        )
        assert responses == [NotLeader(second.address)] * 2
        assert (await submit_request(second.engine, GetDetails(key()))).version == 2


async def test_a_nats_server_election_does_not_change_which_log_node_is_the_leader(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a second pause after each one that JetStream itself makes."""
    async with two_nodes(nats_cluster, tmp_path) as (first, second):
        monkeypatch.setattr(first.store, "renew", lambda _after_s: None)  # it cannot commit either
        await asyncio.sleep(LEASE_S / 4)  # the other one has seen its last message
        second.store.is_new = False  # and contacts no other node before it claims
        with monkeypatch.context() as without_leader:
            without_leader.setattr(Stream, "state", lambda _self: None)
            await asyncio.sleep(2 * LEASE_S)
        await asyncio.sleep(LEASE_S / 2)
        await submit_request(first.engine, write(key(), 1))
        assert first.engine.not_leader is None
        await asyncio.sleep(LEASE_S / 2)
        assert second.engine.not_leader == NotLeader(first.address)


async def test_a_new_log_node_does_not_become_leader_while_another_node_is_ahead_of_the_nats_stream(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against a log that begins anew although a node still has what the servers lost."""
    recorded: list[str] = []
    name = nats_cluster.new_name()
    connection = nats_cluster.connection
    reported = b'{"address": "a:1", "writes": false, "position": 7, "file": "/var/lib/orders.db"}'
    connection.serve(f"landed.{name}.nodes", lambda: reported)
    node = await start(
        nats_cluster,
        name,
        tmp_path / "1.db",
        lambda what, fields: recorded.append(f"{what} {fields}"),
    )
    until = time.monotonic() + 60
    while not recorded and time.monotonic() < until:
        await asyncio.sleep(0.01)
    assert "/var/lib/orders.db has changes that the stream lacks" in recorded[0]
    assert node.engine.not_leader is not None
    await node.close()


async def test_opening_a_log_fails_unless_its_nats_servers_are_known_to_fsync_every_write(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against a power cut that takes everything which was acknowledged."""
    address = address_of(nats_cluster, "any", tmp_path / "1.db")
    assert set(flushing.query_flushing(address).values()) == {True}
    assert flushing.describe_data_loss({"a:8222": True, "b:8222": None}) == ""
    assert "sync_interval: always" in flushing.describe_data_loss({"a:8222": True, "b:8222": False})
    nobody = address._replace(monitors=("127.0.0.1:1",))
    with pytest.raises(ConfigurationError, match="http: 8222"):
        await open_jetstream(nobody, limits=Limits(), clock=SystemClock())
    flushing.check_flushing(nobody._replace(accepts_data_loss=True))


async def test_connecting_directly_to_a_nats_url_raises_an_error_that_suggests_log_serve() -> None:
    """Guards against an address that works in one command and gives a riddle in another."""
    with pytest.raises(ConfigurationError, match="landed log serve --engine 'nats://"):
        await connect("nats://a,b,c/orders?file=orders.db")


async def test_the_log_leader_writes_a_snapshot_when_one_is_due(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a stream that grows without bound, and that only tools can copy."""
    monkeypatch.setattr(background, "is_snapshot_due", lambda changed, _size, _since_s: changed > 0)
    recorded: dict[str, object] = {}
    name = nats_cluster.new_name()
    node = await start(
        nats_cluster, name, tmp_path / "1.db", lambda what, fields: recorded.update({what: fields})
    )
    await until_writes(node)
    await submit_request(node.engine, write(key(), 1))
    async with asyncio.timeout(60):
        while not {"jetstream.snapshot", "jetstream.snapshot_failed"} & recorded.keys():
            await asyncio.sleep(0.05)
    assert recorded.get("jetstream.snapshot") == {"position": 1}, recorded
    assert node.store.changed_bytes == 0
    await node.close()
