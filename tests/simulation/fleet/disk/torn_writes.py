"""Simulates the partial writes that a power cut leaves on a disk."""

from __future__ import annotations

from pathlib import Path
from random import Random
from typing import Final, NamedTuple

SECTOR_BYTES: Final = 512
"""The smallest unit that disks write atomically."""
_WAL_HEADER_BYTES: Final = 32
_PREFIX_RATE: Final = 0.3
"""The probability that a prefix of the write survives. Otherwise, random sectors do."""


class DiskImage(NamedTuple):
    """The bytes of a log file and of its write-ahead log at one moment."""

    file: bytes
    wal: bytes


def read_image(path: Path) -> DiskImage:
    """Read both files. The WAL index is left out, because SQLite rebuilds it."""
    wal = path.with_name(path.name + "-wal")
    return DiskImage(path.read_bytes(), wal.read_bytes() if wal.exists() else b"")


def write_image(path: Path, image: DiskImage) -> None:
    path.write_bytes(image.file)
    if image.wal:
        path.with_name(path.name + "-wal").write_bytes(image.wal)


def tear_commit(before: DiskImage, after: DiskImage, rng: Random) -> DiskImage:
    """Return the files after a power cut during a commit.

    A commit changes only the write-ahead log. SQLite flushes a new header before any of its frames (see
    wal.c), so the header is never torn.
    """
    header = after.wal[:_WAL_HEADER_BYTES]
    frames = tear(before.wal[_WAL_HEADER_BYTES:], after.wal[_WAL_HEADER_BYTES:], rng)
    return DiskImage(before.file, header + frames)


def tear(before: bytes, after: bytes, rng: Random) -> bytes:
    """Return a random mix of a file's bytes from before and after an unflushed write."""
    if before == after:
        return after
    if rng.random() < _PREFIX_RATE:
        # After an append, only a cut within the new bytes makes a difference.
        cut = rng.randint(len(before) if after.startswith(before) else 0, len(after))
        return after[:cut] + before[cut:]
    share = rng.random()
    torn = bytearray(before.ljust(len(after), b"\0"))
    for at in range(0, len(after), SECTOR_BYTES):
        end = at + SECTOR_BYTES
        if rng.random() < share:
            torn[at:end] = after[at:end]
    return bytes(torn)
