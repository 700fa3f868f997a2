"""Copies of the whole log: a node begins with one, and the stream need not hold what they cover."""

from __future__ import annotations

from pathlib import Path

import pytest

from landed._internal.errors import StorageDamagedError, StorageError
from landed._internal.sqlite_files import back_up
from landed.log.storage.jetstream.address import parse_address
from landed.log.storage.jetstream.snapshot_writer import make_snapshot
from landed.log.storage.jetstream.store import MissingMessagesError
from landed.log.storage.jetstream.stream import Snapshots, StoredMessage, Stream
from tests.conformance.suite.trial import key, write
from tests.integration.jetstream.one_node import store_on, writing
from tests.support.jetstream import NatsServers


async def test_a_log_node_that_joins_after_a_stream_purge_starts_from_the_snapshot(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against a log that can only be read from its beginning, which is purged."""
    name, file = nats_cluster.new_name(), tmp_path / "1.db"
    trial = await writing(store_on(nats_cluster, name, file))
    address = parse_address(nats_cluster.address(name), {"file": file})
    for seq in (1, 2, 3):
        await trial.land(write(key(), seq))
        made = make_snapshot(nats_cluster.connection, address)
        assert made.position == seq
    await trial.land(write(key(), 4))
    feed = await trial.entries()
    await trial.close()
    left = Stream(nats_cluster.connection, name, []).state()
    assert left is not None
    assert left.first == made.sequence_before > 1

    other = await writing(store_on(nats_cluster, name, tmp_path / "2.db"))
    assert await other.entries() == feed
    assert await other.land(write(key(), 5)) == 5
    await other.close()


async def test_a_snapshot_lets_a_log_node_catch_up_past_a_message_missing_on_every_nats_server(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against a gap that spread to all servers, and would permanently exclude every other node."""
    name, file = nats_cluster.new_name(), tmp_path / "1.db"
    trial = await writing(store_on(nats_cluster, name, file))
    for seq in (1, 2, 3):
        await trial.land(write(key(), seq))
    whole = Stream.read

    def damaged(self: Stream, sequence: int, count: int = 256) -> list[StoredMessage]:
        found = whole(self, sequence, count + 1)
        return [each for each in found if (self.name, each.sequence) != (name, 3)][:count]

    monkeypatch.setattr(Stream, "read", damaged)
    other = store_on(nats_cluster, name, tmp_path / "2.db")
    with pytest.raises(MissingMessagesError):
        other.follow()
    assert other.position == 1
    address = parse_address(nats_cluster.address(name), {"file": file})
    make_snapshot(nats_cluster.connection, address)
    other.follow()
    assert other.position == 3
    other.close()
    await trial.close()


async def test_uploading_an_older_log_snapshot_to_nats_raises_and_keeps_the_newer_one(
    nats_cluster: NatsServers, tmp_path: Path
) -> None:
    """Guards against a deposed writer whose old copy has the messages purged that it would need."""
    name, file = nats_cluster.new_name(), tmp_path / "1.db"
    address = parse_address(nats_cluster.address(name), {"file": file})
    trial = await writing(store_on(nats_cluster, name, file))
    await trial.land(write(key(), 1))
    back_up(file, tmp_path / "late.db")
    await trial.land(write(key(), 2))
    newer = make_snapshot(nats_cluster.connection, address)
    await trial.close()
    snapshots = Snapshots(nats_cluster.connection, name)
    with pytest.raises(StorageError, match="newer snapshot"):
        snapshots.add(tmp_path / "late.db", position=1, sequence=newer.sequence - 1)
    assert snapshots.newest() == newer


STEPS = [
    (Stream, "publish", 0),
    (Stream, "publish", 1),
    (Snapshots, "_read", 0),
    (Stream, "purge", 0),
    (Stream, "purge", 1),
]


class Killed(BaseException):
    """No code may catch it, as none runs after a kill."""


async def test_a_new_log_node_gets_every_write_after_snapshot_creation_is_interrupted_at_any_step(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against half a snapshot that is taken for a whole one, and a purge before it is one."""
    name, file = nats_cluster.new_name(), tmp_path / "1.db"
    address = parse_address(nats_cluster.address(name), {"file": file})
    trial = await writing(store_on(nats_cluster, name, file))
    for seq, (kind, method, passed) in enumerate(STEPS, 1):
        await trial.land(write(key(), seq))
        with monkeypatch.context() as patched:
            original, left = getattr(kind, method), [passed]

            def killed(*args: object, original=original, left=left, **kwargs: object) -> object:
                if not left[0]:
                    raise Killed
                left[0] -= 1
                return original(*args, **kwargs)

            patched.setattr(kind, method, killed)
            with pytest.raises(Killed):
                make_snapshot(nats_cluster.connection, address)
        other = store_on(nats_cluster, name, tmp_path / f"{seq}-other.db")
        other.follow()
        assert other.position == seq, (kind, method, passed)
        other.close()
        make_snapshot(nats_cluster.connection, address)
    await trial.close()


async def test_creating_a_log_snapshot_from_a_nodes_corrupted_file_raises_and_stores_no_snapshot(
    nats_cluster: NatsServers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Guards against damage that spreads from one node's file to all."""
    name, file = nats_cluster.new_name(), tmp_path / "1.db"
    trial = await writing(store_on(nats_cluster, name, file))
    payload = b"to be damaged" * 100
    await trial.land(write(key(), 1, value=payload))
    await trial.close()
    data = file.read_bytes()
    file.write_bytes(data.replace(payload[:13], b"to be Damaged", 1))
    address = parse_address(nats_cluster.address(name), {"file": file})
    with pytest.raises(StorageDamagedError):
        make_snapshot(nats_cluster.connection, address)
    assert Snapshots(nats_cluster.connection, name).newest() is None
