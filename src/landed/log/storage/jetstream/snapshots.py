"""Snapshots of the whole log, stored in a second stream.

The main stream holds only recent commits. Snapshots are taken from a node's file, so they also
cover gaps in the main stream.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from hashlib import blake2b
from pathlib import Path
from typing import Final

import msgspec

from landed.log.limits import MIB
from landed.log.storage.jetstream.rules import PublishResult
from landed.log.storage.jetstream.servers import Servers
from landed.log.storage.jetstream.stream import Stream
from landed.shared.errors import StorageDamagedError, StorageError
from landed.shared.sqlite_files import create_private

PART_BYTES: Final = 4 * MIB
HEADERS_BYTES: Final = 64 * 1024
PART_S: Final = 20.0
_READS_MAX: Final = 20
_PARTS_READ: Final = 4
_DIGEST_BYTES: Final = 16


class Snapshot(msgspec.Struct, array_like=True, frozen=True):
    """A snapshot's manifest, published after all its parts have been read back."""

    first: int
    """Sequence of the first part in the snapshot stream."""
    parts: int
    digest: bytes
    position: int
    """The last log position in the snapshot."""
    sequence: int
    """Sequence of the last message of the main stream that the snapshot covers."""
    first_before: int = 0
    """``first`` of the previous snapshot, or 0 if there is none."""
    sequence_before: int = 0
    """``sequence`` of the previous snapshot."""


_decode: Final = msgspec.msgpack.Decoder(Snapshot).decode


class Snapshots:
    """The snapshot stream of one log. It retains the last two snapshots."""

    def __init__(self, servers: Servers, name: str) -> None:
        self._part = f"landed.{name}.part"
        self._whole = f"landed.{name}.snapshot"
        self._stream = Stream(servers, f"{name}_snapshot", [self._whole, self._part])
        self._part_bytes = min(PART_BYTES, servers.payload_max - HEADERS_BYTES)

    def newest(self) -> Snapshot | None:
        """Return the latest complete snapshot, or None if there is none or no server responded."""
        found = self._stream.newest(self._whole)
        return None if found is None else _decode(found.data)

    def add(self, file: Path, *, position: int, sequence: int) -> Snapshot:
        """Publish a file in parts, verify them, then publish and return the manifest.

        Parts from interrupted attempts are ignored and removed by a later purge.

        Raises:
            StorageError: The snapshot failed. The previous snapshot is unaffected.
        """
        # Read first, so that this attempt fails if another node publishes after this point.
        last = self._stream.open({}).last
        before = self.newest()
        if before is not None and before.position >= position:
            if before.position == position:
                return before
            raise StorageError("Another node has already published a newer snapshot.")
        digest = blake2b(digest_size=_DIGEST_BYTES)
        count = 0
        for part in _parts(file, self._part_bytes):
            digest.update(part)
            self._publish(part, last + count, self._part)
            count += 1
        snapshot = Snapshot(
            last + 1,
            count,
            digest.digest(),
            position,
            sequence,
            before.first if before else 0,
            min(before.sequence, sequence) if before else 0,
        )
        for _part in self._read(snapshot):
            pass
        self._publish(msgspec.msgpack.encode(snapshot), last + count, self._whole)
        return snapshot

    def fetch(self, snapshot: Snapshot, file: Path) -> None:
        """Download a snapshot and atomically replace a closed file with it.

        Raises:
            StorageError: The download failed. The file is unchanged.
        """
        draft = file.with_name(file.name + ".fetching")
        draft.unlink(missing_ok=True)
        create_private(draft)
        try:
            with draft.open("wb") as out:
                for part in self._read(snapshot):
                    out.write(part)
                out.flush()
                os.fsync(out.fileno())
            for end in ("-wal", "-shm"):
                file.with_name(file.name + end).unlink(missing_ok=True)
            draft.replace(file)
        except OSError as error:
            raise StorageError(f"cannot write {file}: {error.strerror}") from error
        finally:
            draft.unlink(missing_ok=True)

    def purge_before(self, snapshot: Snapshot) -> None:
        """Delete the snapshots that are older than this one's predecessor."""
        self._stream.purge(snapshot.first_before)

    def _publish(self, data: bytes, expected_last: int, subject: str) -> None:
        result = self._stream.publish(
            data, expected_last=expected_last, within_s=PART_S, subject=subject
        )
        if result is not PublishResult.ACKNOWLEDGED:
            raise StorageError(
                f"Publishing the snapshot failed at part {expected_last}: {result.name.lower()}"
            )

    def _read(self, snapshot: Snapshot) -> Iterator[bytes]:
        """Yield the parts in order, and verify the digest after the last one."""
        digest = blake2b(digest_size=_DIGEST_BYTES)
        following, end = snapshot.first, snapshot.first + snapshot.parts
        reads = 0
        while following < end:
            before = following
            for stored in self._stream.read(following, min(_PARTS_READ, end - following)):
                if stored.sequence != following:
                    break
                digest.update(stored.data)
                yield stored.data
                following += 1
            reads = 0 if following > before else reads + 1
            if reads == _READS_MAX:
                raise StorageError(f"no server has part {following} of the snapshot")
        if digest.digest() != snapshot.digest:
            raise StorageDamagedError("The snapshot does not match its digest.")


def _parts(file: Path, size: int) -> Iterator[bytes]:
    with file.open("rb") as data:
        while part := data.read(size):
            yield part
