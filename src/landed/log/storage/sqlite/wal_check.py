"""Detection of a corrupt write-ahead log.

SQLite silently discards everything after the first frame with a bad checksum, assuming an
interrupted commit. One flipped bit can therefore discard acknowledged commits, whose versions would
then be reused.
"""

from __future__ import annotations

import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import BinaryIO, Final

from landed.log.storage.sqlite.file import connect, translate_error
from landed.shared.errors import StorageDamagedError

_CACHE_KIB: Final = 64
_WAL_HEADER_BYTES: Final = 32
_FRAME_HEADER_BYTES: Final = 24
_SALT: Final = slice(16, 24)
_FRAME_SALT: Final = slice(8, 16)
_FRAME_COMMIT: Final = slice(4, 8)
"""Nonzero in the last frame of a commit."""
_INDEX_LAST: Final = slice(16, 20)
"""The number of the last valid frame, in native byte order (see SQLite's walformat.html)."""


def check_wal_recovery(path: Path) -> None:
    """Check that SQLite's recovery did not discard durable commits.

    Each commit is flushed before the next one starts. A current frame that follows a discarded
    commit therefore proves that the commit was durable and is now corrupt.

    Call this before opening a write connection, because closing one deletes the write-ahead log.

    Raises:
        StorageDamagedError: Durable commits were discarded.
        StorageError: The file cannot be read.
    """
    if not path.with_name(path.name + "-wal").exists():
        return
    try:
        with closing(connect(path, cache_kib=_CACHE_KIB, mode="ro")) as connection:
            connection.execute("SELECT count(*) FROM sqlite_master").fetchone()
            _check_frames(path)
    except sqlite3.Error as error:
        raise translate_error(error, f"cannot open {path}") from error


def _check_frames(path: Path) -> None:
    try:
        with (
            path.with_name(path.name + "-wal").open("rb") as wal,
            path.with_name(path.name + "-shm").open("rb") as index,
        ):
            last = int.from_bytes(index.read(_INDEX_LAST.stop)[_INDEX_LAST], sys.byteorder)
            is_committed = False
            for is_end in _frames_behind(wal, last):
                if is_committed:
                    raise StorageDamagedError(
                        (
                            f"{path.name}-wal is damaged after frame {last}, so acknowledged "
                            "changes cannot be read. Restore the log and this file from a "
                            "backup."
                        ),
                        is_outcome_known=True,
                    )
                is_committed = is_end
    except FileNotFoundError:
        return


def _frames_behind(wal: BinaryIO, last: int) -> Iterator[bool]:
    """Yield whether each frame after ``last`` ends a commit, skipping frames with an old salt."""
    header = wal.read(_WAL_HEADER_BYTES)
    if len(header) < _WAL_HEADER_BYTES:
        return
    size = _FRAME_HEADER_BYTES + int.from_bytes(header[8:12])
    wal.seek(_WAL_HEADER_BYTES + last * size)
    while len(frame := wal.read(size)) == size:
        if frame[_FRAME_SALT] == header[_SALT]:
            yield any(frame[_FRAME_COMMIT])
