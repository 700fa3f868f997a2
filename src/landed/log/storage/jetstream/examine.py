"""Read-only health check of a JetStream log's servers, stream and nodes."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.flushing import describe_data_loss, query_flushing
from landed.log.storage.jetstream.rules import find_config_problems
from landed.log.storage.jetstream.servers import Servers
from landed.log.storage.jetstream.snapshots import Snapshots
from landed.log.storage.jetstream.stream import Stream

NODES_S = 0.5
"""Seconds to wait for the nodes' status replies."""


class StreamHealth(NamedTuple):
    """The result of a health check."""

    flushes: dict[str, bool | None]
    """Whether each server flushes before acknowledging, by monitoring address. None if unknown."""
    last: int | None
    """Sequence of the latest message, or None if the stream is missing or has no leader."""
    snapshot: int | None
    """Position of the latest snapshot, if any."""
    nodes: list[dict[str, Any]]
    """Each node's ``address``, ``file``, ``position``, ``sequence`` and ``writes``."""
    faults: list[str]
    """Problems that could lose data or prevent writes."""


def check_health(address: StreamAddress) -> StreamHealth:
    """Query the servers and nodes, and return their status.

    Raises:
        StorageError: No server is reachable.
    """
    flushes = query_flushing(address)
    faults = [why] if (why := describe_data_loss(flushes)) else []
    servers = Servers(address)
    try:
        stream = Stream(servers, address.name, [f"landed.{address.name}"])
        state = stream.state()
        if state is None:
            faults.append(f"Stream {address.name} does not exist or currently has no leader.")
        else:
            faults += find_config_problems(state.config, [f"landed.{address.name}"])
        snapshot = Snapshots(servers, address.name).newest()
        nodes = query_nodes(servers, address)
    finally:
        servers.close()
    if not any(node["writes"] for node in nodes):
        faults.append(
            "No node is the leader. Check that `landed log serve` is running and can reach the "
            "servers."
        )
    return StreamHealth(
        flushes,
        None if state is None else state.last,
        None if snapshot is None else snapshot.position,
        nodes,
        faults,
    )


def query_nodes(servers: Servers, address: StreamAddress) -> list[dict[str, Any]]:
    """Return the status of each running node, sorted by address."""
    replies = servers.request_many(
        status_subject(address), b"", lambda reply: "Status" in reply.headers, within_s=NODES_S
    )
    return sorted((json.loads(reply.data) for reply in replies), key=lambda node: node["address"])


def status_subject(address: StreamAddress) -> str:
    """Return the NATS subject for node status requests."""
    return f"landed.{address.name}.nodes"
