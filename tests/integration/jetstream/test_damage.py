"""A server with a damaged file does not report it, and omits what it cannot read."""

from __future__ import annotations

import asyncio
import json
import time
from pathlib import Path

from tests.conformance.suite.trial import key, write
from tests.integration.jetstream.one_node import store_on, writing
from tests.support.jetstream import NatsServers

WRITES = 40


async def test_a_log_node_reads_messages_missing_on_a_damaged_nats_server_from_the_other_servers(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against a node that takes the gaps of one server for the log."""
    name = nats_cluster.new_name()
    trial = await writing(store_on(nats_cluster, name, tmp_path / "1.db"))
    for seq in range(1, WRITES + 1):
        await trial.land(write(key(), seq, value=b"v" * 500))
    feed = await trial.entries()
    await trial.close()

    found = await asyncio.to_thread(leader, nats_cluster, name)
    damaged = (found + 1) % 3
    await asyncio.to_thread(nats_cluster.stop, damaged)
    (block,) = nats_cluster.store(damaged).rglob(f"streams/{name}/msgs/1.blk")
    data = bytearray(block.read_bytes())
    data[len(data) // 2] ^= 4
    block.write_bytes(data)
    nats_cluster.start(damaged)
    await asyncio.to_thread(nats_cluster.wait_ready)
    await asyncio.to_thread(lead, nats_cluster, name, damaged)

    assert await asyncio.to_thread(lacking, nats_cluster, name), "the leader lacks none"
    other = await writing(store_on(nats_cluster, name, tmp_path / "2.db"))
    assert await other.entries() == feed
    await other.close()


def leader(servers: NatsServers, name: str) -> int:
    reply = servers.connection.request(f"$JS.API.STREAM.INFO.{name}", within_s=5)
    assert reply is not None
    return int(json.loads(reply.data)["cluster"]["leader"][1:])


def lacking(servers: NatsServers, name: str) -> list[int]:
    """The messages that a stream's leader cannot read."""

    def is_there(sequence: int) -> bool:
        requested = json.dumps({"seq": sequence}).encode()
        reply = servers.connection.request(f"$JS.API.STREAM.MSG.GET.{name}", requested, within_s=5)
        return reply is not None and "message" in json.loads(reply.data)

    return [sequence for sequence in range(1, WRITES + 1) if not is_there(sequence)]


def lead(servers: NatsServers, name: str, at: int) -> None:
    """Make one server the leader of a stream."""
    requested = json.dumps({"placement": {"preferred": f"n{at}"}}).encode()
    until = time.monotonic() + 60
    while leader(servers, name) != at:
        assert time.monotonic() < until
        servers.connection.request(f"$JS.API.STREAM.LEADER.STEPDOWN.{name}", requested, within_s=2)
        time.sleep(0.3)
