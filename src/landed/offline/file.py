"""Process ownership and transaction handling for a queue's SQLite file."""

from __future__ import annotations

import shutil
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from landed.log.storage.sqlite.lock import FileLock
from landed.offline.entries import QueueLimits
from landed.offline.errors import QueueError, QueueFullError
from landed.shared.errors import StorageError
from landed.shared.forks import OwnedByProcess
from landed.shared.sqlite_files import OpenFiles

_FULL_DISK_BYTES = 1024 * 1024
"""A disk with less free space counts as full when SQLite fails to write."""


class QueueFile(OwnedByProcess):
    """An open queue file with one connection.

    It is thread-safe, and transactions are serialized.
    """

    _page_bytes: int

    def __init__(self, connection: sqlite3.Connection, limits: QueueLimits, name: str) -> None:
        self.limits = limits
        self._sql = connection
        self._name = name
        self._mutex = threading.RLock()
        self._is_closed = False
        self._lock: FileLock | None = None
        self._files: OpenFiles | None = None
        self.own()

    def close(self) -> None:
        """Close the file. Does nothing if it is already closed, or in a forked child."""
        if self.is_inherited:
            return
        with self._mutex:
            if self._is_closed:
                return
            self._is_closed = True
            if self._files is None:
                self._sql.close()
            else:
                self._files.close(self._sql)
            if self._lock is not None:
                self._lock.release()

    def leave_to_parent(self) -> None:
        """Detach a forked child from the file, without affecting the parent's locks."""
        if self._files is not None:
            self._files.leave()

    def _used(self, sql: sqlite3.Connection) -> int:
        (pages,) = sql.execute("PRAGMA page_count").fetchone()
        (free,) = sql.execute("PRAGMA freelist_count").fetchone()
        return int((pages - free) * self._page_bytes)

    @contextmanager
    def _transaction(self) -> Iterator[sqlite3.Connection]:
        """Run a transaction that takes the write lock first, so its reads stay current."""
        self.raise_if_inherited("this queue")  # first, because the lock may be held across a fork
        with self._mutex:
            if self._is_closed:
                raise QueueError(f"Cannot use {self._name} because it is closed.")
            sql = self._sql
            if sql.in_transaction:
                raise QueueError(
                    "A transaction is already open. Inside `queue.save(fn)`, use the object "
                    "passed to `fn` instead of the queue."
                )
            is_committing = False
            try:
                sql.execute("BEGIN IMMEDIATE")
                yield sql
                is_committing = True
                sql.execute("COMMIT")
                if self._files is not None:
                    self._files.check(sql)
            except BaseException as error:
                if self.is_inherited:  # the application forked inside save()
                    raise
                _roll_back(sql)
                if isinstance(error, sqlite3.Error):
                    raise self._translated(error, is_committing=is_committing) from error
                raise

    def _translated(self, error: sqlite3.Error, *, is_committing: bool) -> Exception:
        code = getattr(error, "sqlite_errorcode", 0) & 0xFF
        if code == sqlite3.SQLITE_FULL:
            limit = self.limits.disk_bytes_max
            return QueueFullError(
                used_bytes=self._used(self._sql),
                limit_bytes=limit,
                full_disk=self._name if self._is_disk_full() else None,
            )
        if isinstance(error, sqlite3.ProgrammingError | sqlite3.IntegrityError) or code == 1:
            return error  # caused by one of the application's statements
        known = not is_committing or code == sqlite3.SQLITE_BUSY
        return StorageError(f"{self._name}: {error}", is_outcome_known=known)

    def _is_disk_full(self) -> bool:
        """Distinguish a full disk from the page limit, which SQLite reports with the same code."""
        try:
            return self._files is not None and shutil.disk_usage(self._name).free < _FULL_DISK_BYTES
        except OSError:
            return False


def _roll_back(sql: sqlite3.Connection) -> None:
    """Roll back if a transaction is open. Some SQLite errors end the transaction automatically."""
    if sql.in_transaction:
        with suppress(sqlite3.Error):
            sql.execute("ROLLBACK")
