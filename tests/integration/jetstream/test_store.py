"""One node and its file, against what the stream holds."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest

from landed._internal.errors import ConfigurationError, IncompatibleStorageError
from landed._internal.sqlite_files import back_up
from landed.log.model import Unknown
from landed.log.storage.jetstream.store import (
    AheadOfStreamError,
    JetStreamStore,
    MissingMessagesError,
)
from landed.log.storage.jetstream.stream import StoredMessage, Stream
from tests.conformance.suite.trial import key, write
from tests.integration.jetstream.one_node import store_on, writing
from tests.support.jetstream import NatsServers


async def with_writes(store: JetStreamStore, *seqs: int) -> None:
    trial = await writing(store)
    for seq in seqs:
        await trial.land(write(key(), seq))
    await trial.close()


def api(servers: NatsServers, verb: str, name: str, requested: object = None) -> dict[str, object]:
    data = b"" if requested is None else json.dumps(requested).encode()
    reply = servers.connection.request(f"$JS.API.{verb}.{name}", data, within_s=5)
    assert reply is not None
    found = json.loads(reply.data)
    assert "error" not in found, found
    return dict(found)


async def test_a_log_node_requests_a_message_again_when_a_stream_read_omits_it(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a gap in a node's file, because the replica that responded is damaged."""
    name = nats_cluster.new_name()
    await with_writes(store_on(nats_cluster, name, tmp_path / "1.db"), 1, 2, 3)
    whole, left_out = Stream.read, [3, 3]

    def damaged(self: Stream, sequence: int, count: int = 256) -> list[StoredMessage]:
        lacking = left_out.pop() if left_out else 0
        found = whole(self, sequence, count + 1)
        return [each for each in found if each.sequence != lacking][:count]

    monkeypatch.setattr(Stream, "read", damaged)
    other = store_on(nats_cluster, name, tmp_path / "2.db")
    other.follow()
    assert not left_out
    assert other.position == 3
    other.close()


async def test_a_log_node_catches_up_although_a_nats_server_lacks_the_nodes_last_applied_message(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a node that is permanently excluded, because it was opened beside a damaged server."""
    name = nats_cluster.new_name()
    first = store_on(nats_cluster, name, tmp_path / "1.db")
    trial = await writing(first)
    await trial.land(write(key(), 1))
    back_up(tmp_path / "1.db", tmp_path / "2.db")
    held = first.sequence
    await trial.land(write(key(), 2))
    await trial.close()
    whole = Stream.read

    def damaged(self: Stream, sequence: int, count: int = 256) -> list[StoredMessage]:
        found = whole(self, sequence, count + 1)
        return [each for each in found if count > 1 or each.sequence != held][:count]

    monkeypatch.setattr(Stream, "read", damaged)
    store = store_on(nats_cluster, name, tmp_path / "2.db")
    store.follow()
    assert store.position == 2
    store.close()


async def test_a_log_node_raises_and_stops_at_a_message_missing_on_every_nats_server(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a node that goes on behind a hole, with a log that is not the log."""
    name = nats_cluster.new_name()
    await with_writes(store_on(nats_cluster, name, tmp_path / "1.db"), 1, 2, 3)
    whole = Stream.read

    def damaged(self: Stream, sequence: int, count: int = 256) -> list[StoredMessage]:
        found = whole(self, sequence, count + 1)
        return [each for each in found if each.sequence != 3][:count]

    monkeypatch.setattr(Stream, "read", damaged)
    other = store_on(nats_cluster, name, tmp_path / "2.db")
    with pytest.raises(MissingMessagesError, match="has message 3 of the stream"):
        other.follow()
    assert other.position == 1
    other.close()


async def test_a_log_node_rejects_a_local_file_that_is_ahead_of_the_nats_stream(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against going on from a stream that lost what was acknowledged."""
    name = nats_cluster.new_name()
    store = store_on(nats_cluster, name, tmp_path / "1.db")
    await with_writes(store, 1, 2, 3)
    config = api(nats_cluster, "STREAM.INFO", name)["config"]
    stream = Stream(nats_cluster.connection, name, [f"landed.{name}"])
    messages = stream.read(1)
    api(nats_cluster, "STREAM.DELETE", name)
    api(nats_cluster, "STREAM.CREATE", name, config)
    for message in messages[:-2]:  # the last one reports that the node stepped down
        stream.publish(message.data, expected_last=message.sequence - 1, within_s=5)
    with pytest.raises(AheadOfStreamError, match="landed log copy sqlite:///"):
        store.follow()
    api(nats_cluster, "STREAM.DELETE", name)
    with pytest.raises(AheadOfStreamError, match="there is no such stream"):
        store.follow()
    assert not stream.exists()


async def test_a_log_node_rejects_a_local_file_that_belongs_to_another_log(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against two logs mixed in one file."""
    one, other = nats_cluster.new_name(), nats_cluster.new_name()
    await with_writes(store_on(nats_cluster, one, tmp_path / "1.db"), 1)
    await with_writes(store_on(nats_cluster, other, tmp_path / "2.db"), 1)
    with pytest.raises(IncompatibleStorageError, match="belongs to another log"):
        store_on(nats_cluster, other, tmp_path / "1.db").follow()


async def test_a_log_node_rejects_a_nats_stream_with_a_max_age(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against a stream that was made by hand and forgets."""
    name = nats_cluster.new_name()
    api(
        nats_cluster,
        "STREAM.CREATE",
        name,
        {"name": name, "subjects": [f"landed.{name}"], "num_replicas": 3, "max_age": 10**12},
    )
    with pytest.raises(ConfigurationError, match="max_age=1000000000000 must be 0"):
        store_on(nats_cluster, name, tmp_path / "1.db").follow()


async def test_a_log_node_stops_writing_once_a_second_node_writes_to_the_stream(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against two writers that both succeed."""
    name = nats_cluster.new_name()
    first = store_on(nats_cluster, name, tmp_path / "1.db")
    trial = await writing(first)
    await trial.land(write(key(), 1))
    await with_writes(store_on(nats_cluster, name, tmp_path / "2.db"), 2)
    assert isinstance(await trial.ask(write(key(), 3)), Unknown)
    assert trial.engine.is_stopped
    await trial.close()
    await asyncio.to_thread(first.follow)
    assert first.position == 2
    first.close()
