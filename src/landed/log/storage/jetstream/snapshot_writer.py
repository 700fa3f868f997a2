"""The subprocess that creates a snapshot, so that verification does not slow the leader.

It reads the address from standard input, which process lists do not show.
"""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path
from uuid import UUID

import msgspec

from landed._internal.errors import LandedError, StorageDamagedError, StorageError
from landed._internal.sqlite_files import back_up
from landed.log.limits import Limits
from landed.log.storage.jetstream.address import StreamAddress
from landed.log.storage.jetstream.store import find_sequence
from landed.log.storage.jetstream.stream import Servers, Snapshot, Snapshots, Stream
from landed.log.storage.sqlite import SqliteStore
from landed.log.storage.sqlite.maintenance import verify


def make_snapshot(servers: Servers, address: StreamAddress) -> Snapshot:
    """Upload a copy of this node's SQLite file as a log snapshot, and return its metadata.

    The copy is verified first. After the upload, JetStream keeps the two newest snapshots. Earlier
    snapshots are deleted, as are the stream messages that both remaining snapshots contain.

    Raises:
        StorageDamagedError: The file is corrupt, so it was not published.
        StorageError: The snapshot failed. Nothing was deleted.
    """
    folder = address.file.with_name(address.file.name + ".snapshot")
    shutil.rmtree(folder, ignore_errors=True)  # left over after a crash
    folder.mkdir(mode=0o700)
    try:
        return _publish(servers, address, folder / address.file.name)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def _publish(servers: Servers, address: StreamAddress, copy: Path) -> Snapshot:
    stream = Stream(servers, address.name, [f"landed.{address.name}"])
    state = stream.state()
    if state is None:
        raise StorageError(
            f"JetStream stream {address.name} currently has no leader. Check that a majority of "
            "the NATS servers are reachable."
        )
    back_up(address.file, copy)
    position, last_ms = _opened_once(copy, state.metadata)
    report = verify(copy)
    if not report.is_sound:
        raise StorageDamagedError(
            f"Cannot create a snapshot, because a copy of the log file failed verification. "
            f"{address.file}: {report.findings[0]}"
        )
    state = stream.state() or state
    sequence = find_sequence(stream, state, position, last_ms)
    snapshots = Snapshots(servers, address.name)
    snapshot = snapshots.add(copy, position=position, sequence=sequence)
    # Retain the messages since the previous snapshot, so that it remains a usable fallback.
    stream.purge(snapshot.sequence_before)
    snapshots.purge_before(snapshot)
    return snapshot


def _opened_once(copy: Path, metadata: dict[str, str]) -> tuple[int, int]:
    """Run SQLite's crash recovery on a snapshot file, by opening and closing the file.

    Return the position and timestamp of the last log entry in the file.
    """
    limits = Limits(num_shards=int(metadata["num_shards"]), routing_rule=metadata["routing_rule"])
    store = SqliteStore(copy, limits=limits, replica_of=UUID(metadata["landed_log_id"]))
    ends = store.open()
    store.close()
    return ends


def main() -> int:
    """Create a snapshot, print its position or the error, and return the exit status."""
    os.nice(10)
    address = msgspec.json.decode(
        sys.stdin.buffer.read(), type=StreamAddress, dec_hook=lambda kind, text: kind(text)
    )
    try:
        servers = Servers(address)
        try:
            snapshot = make_snapshot(servers, address)
        finally:
            servers.close()
    except (LandedError, OSError) as error:
        sys.stdout.write(str(error))
        return 1
    sys.stdout.write(str(snapshot.position))
    return 0


if __name__ == "__main__":
    sys.exit(main())
