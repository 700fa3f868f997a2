"""The files of a SQLite database that this process has open: private, kept in place, and looked at again.

SQLite keeps what was committed last in a file beside the database. If that file is removed, commits
go on without an error into a file without a name, and are gone when the process ends.
"""

from __future__ import annotations

import fcntl
import os
import sqlite3
import struct
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from landed.shared.errors import ConfigurationError, StorageError
from landed.shared.forks import keep_open

_SUFFIXES: Final = ("", "-wal", "-shm")
_HELD: Final = (("", 0x4000_0002, 510), ("-shm", 128, 1))
"""The bytes that SQLite itself locks for as long as a database is open (its os_unix.c)."""
_SET_LOCK: Final[int | None] = getattr(fcntl, "F_OFD_SETLK", None)
"""Locks that belong to an open file; only Linux has them."""


def create_private(path: str | os.PathLike[str]) -> None:
    """Make an empty file that only this user may read, where there is none.

    SQLite would let every user read it. It gives the files beside it the same rights.
    """
    with suppress(OSError):  # the next open says what is wrong
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600))


class OpenFiles:
    """Which files a connection has open.

    Args:
        path: of the database.
        is_sole: this process owns the file, and all its connections are closed before ``close``.
            SQLite's locks keep other programs from removing the write-ahead log when they close the
            database; but the kernel drops them when this process closes any copy of the file, for
            example after reading it for a backup. A sole owner holds the same locks in another way.
    """

    __slots__ = ("__weakref__", "_found", "_held", "_path")

    def __init__(self, path: str | os.PathLike[str], *, is_sole: bool) -> None:
        """Make it when the connection has read or written something: SQLite opens them only then."""
        self._path = os.fspath(path)
        self._found = {name: _identity(name) for name in [self._path + end for end in _SUFFIXES]}
        self._held: list[int] = []
        if is_sole and _SET_LOCK is not None:
            for end, start, length in _HELD:
                with suppress(OSError):  # a file system without such locks
                    descriptor = os.open(self._path + end, os.O_RDONLY | os.O_CLOEXEC)
                    self._held.append(descriptor)
                    fcntl.fcntl(descriptor, _SET_LOCK, _lock(fcntl.F_RDLCK, start, length))

    def check(self, connection: sqlite3.Connection) -> None:
        """Insist that they are still at their places. Between a commit and its answer.

        What was acknowledged before is copied into the database file first, while it can be read.

        Raises:
            StorageError: one was removed, renamed or replaced; nobody knows what became of the
            commit.
        """
        for name, found in self._found.items():
            if found is not None and _identity(name) != found:
                if not self.is_replaced():
                    with suppress(sqlite3.Error):
                        connection.execute("PRAGMA busy_timeout = 5000").fetchall()  # for readers
                        connection.execute("PRAGMA wal_checkpoint(FULL)").fetchall()
                raise StorageError(
                    f"{name} was removed, renamed or replaced while it was open: start this program "
                    "again, and copy a database that is in use with `landed log backup`",
                    is_outcome_known=False,
                )

    def close(self, connection: sqlite3.Connection) -> None:
        """Close the last connection, which tidies the write-ahead log away, and let go of the locks."""
        for descriptor in self._held:
            with suppress(OSError):
                fcntl.fcntl(descriptor, _SET_LOCK or 0, _lock(fcntl.F_UNLCK, 0, 0))
        if self.is_replaced():
            keep_open(connection)  # SQLite would remove the other program's write-ahead log
        else:
            connection.close()
        self.leave()

    def leave(self) -> None:
        """Close the locked descriptors and nothing else: in a child, whose parent has the locks."""
        while self._held:
            os.close(self._held.pop())

    def is_replaced(self) -> bool:
        """Another program began a write-ahead log of its own here: its pages and ours must not mix."""
        name = self._path + "-wal"
        return _identity(name) not in {None, self._found[name]}


def _identity(name: str) -> tuple[int, int] | None:
    try:
        found = os.stat(name)  # noqa: PTH116  # for every commit, and a Path costs as much again
    except OSError:
        return None
    return found.st_dev, found.st_ino


def _lock(kind: int, start: int, length: int) -> bytes:
    """A ``struct flock``: kind, whence, start, length, pid."""
    return struct.pack("hhqqi4x", kind, os.SEEK_SET, start, length, 0)


def back_up(source: Path, target: Path) -> int:
    """Copy a database as it is at one moment, while others go on writing to it. Returns its bytes.

    Raises:
        ConfigurationError: there is nothing to copy, or something at the target already.
        StorageError: it cannot be read or written; nothing is at the target.
    """
    if not source.is_file():
        raise ConfigurationError(f"there is no database at {source}")
    if target.exists():
        raise ConfigurationError(f"{target} is there already: name another file")
    draft = target.with_name(target.name + ".new")
    # Only a writing connection can open a database that nobody has open; but it would also tidy
    # away what a killed process left, and that is for the next owner to judge.
    mode = "ro" if Path(f"{source}-wal").exists() else "rw"
    try:
        draft.unlink(missing_ok=True)
        create_private(draft)
        with (
            closing(sqlite3.connect(f"{source.absolute().as_uri()}?mode={mode}", uri=True)) as old,
            closing(sqlite3.connect(draft)) as new,
        ):
            old.backup(new)
        _flush(draft)
        draft.rename(target)
        _flush(target.parent)
    except (sqlite3.Error, OSError) as error:
        raise StorageError(f"cannot copy {source} to {target}: {error}") from error
    finally:
        with suppress(OSError):
            draft.unlink(missing_ok=True)
    return target.stat().st_size


def _flush(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
