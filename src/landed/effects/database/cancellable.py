"""A SQLite connection that another thread may cancel while it is used.

SQLite lets any thread interrupt a statement, but a connection must not be closed while a statement
runs on it: the thread that waits for the statement would go on in freed memory, and the process dies.
So every call that reaches SQLite is made under a lock of the connection, and ``cancel`` closes the
connection under the same lock; if a statement will not end, its own thread closes the connection
afterwards.
"""

from __future__ import annotations

import sqlite3
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, TypeVar
from weakref import WeakSet, WeakValueDictionary

from landed.shared.errors import StorageError
from landed.shared.forks import keep_open
from landed.shared.sqlite_files import OpenFiles, create_private

R = TypeVar("R")

CANCEL_S: Final = 1.0
"""How long ``cancel`` waits for a statement that it interrupted; then it is closed by its own thread."""
_AGAIN_S: Final = 0.05
"""An interrupt that came just before the statement began was lost, so it is repeated this often."""

_OPEN: Final[WeakValueDictionary[str, OpenFiles]] = WeakValueDictionary()
"""Of each database, while a connection to it is open: a new one must find the files of the others."""


class CancellableConnection(sqlite3.Connection):
    """A connection for one thread at a time, and for ``cancel``. Needs ``check_same_thread=False``."""

    def __init__(self, *given: Any, **named: Any) -> None:
        name = "" if named.get("uri") else str(given[0])
        self._path = "" if name == ":memory:" else name
        if self._path:
            create_private(self._path)
        super().__init__(*given, **named)
        self._files: OpenFiles | None = None
        # Re-entrant: a function of the user's may be called by a statement and run another one.
        self._turn = threading.RLock()
        self._depth = 0
        self._is_cancelled = False
        self._cursors: WeakSet[sqlite3.Cursor] = WeakSet()

    def watch_files(self) -> None:
        """From now on a commit fails if the database's files are not the ones that are open."""
        if self._path:
            self.execute("SELECT count(*) FROM sqlite_schema").fetchone()  # opens all of them
            known = _OPEN.get(self._path) or OpenFiles(self._path, is_sole=False)
            self._files = _OPEN.setdefault(self._path, known)

    def cancel(self) -> None:
        """Take the connection away: what its transaction wrote is rolled back, later calls fail.

        From any thread but one that is within a call. Returns within about ``CANCEL_S``.
        """
        self._is_cancelled = True
        until = time.monotonic() + CANCEL_S
        while True:
            with suppress(sqlite3.ProgrammingError):  # its thread closed it in this moment
                self.interrupt()
            if self._turn.acquire(timeout=_AGAIN_S):
                self._turn.release()
                self._end()
                return
            if time.monotonic() >= until:
                return  # the thread within a call closes it when that ends

    def call(self, work: Callable[..., R], *given: Any) -> R:
        """Make one call that reaches SQLite.

        Raises:
            sqlite3.ProgrammingError: the connection was taken away.
        """
        try:
            with self._turn:
                if self._is_cancelled:
                    raise sqlite3.ProgrammingError(
                        "this connection was taken away: it took too long"
                    )
                self._depth += 1
                try:
                    return work(*given)
                finally:
                    self._depth -= 1
        finally:
            # After the lock was released: either this sees the flag, or ``cancel`` finds the lock free.
            if self._is_cancelled:
                self._end()

    def _end(self) -> None:
        """Roll back and close, unless a thread is within a call: that one does it then. Idempotent."""
        if not self._turn.acquire(blocking=False):
            return
        try:
            if self._depth > 0:
                return
            # While one of them has rows left, the interrupt stands and would break the rollback too;
            # and closing the connection alone would leave the transaction open as long.
            for cursor in list(self._cursors):
                with suppress(sqlite3.Error):
                    cursor.close()
            with suppress(sqlite3.Error):
                super().rollback()
            self._files = None
            super().close()
        finally:
            self._turn.release()

    @property
    def in_transaction(self) -> bool:
        """See ``sqlite3.Connection``."""
        with self._turn:
            return super().in_transaction

    def cursor(self, factory: Any = None) -> Any:
        """See ``sqlite3.Connection``."""
        return self.call(self._made, _Cursor if factory is None else factory)

    def _made(self, factory: Any) -> Any:
        made = super().cursor(factory)
        self._cursors.add(made)
        return made

    def execute(self, *given: Any) -> Any:
        """See ``sqlite3.Connection``, whose own would not pass through the cursor's ``execute``."""
        return self.cursor().execute(*given)

    def executemany(self, *given: Any) -> Any:
        """See ``execute``."""
        return self.cursor().executemany(*given)

    def executescript(self, script: str, /) -> Any:
        """See ``execute``."""
        return self.cursor().executescript(script)

    def commit(self) -> None:
        """See ``sqlite3.Connection``."""
        self.call(self._commit)

    def _commit(self) -> None:
        is_writing = self.in_transaction
        super().commit()
        if is_writing and self._files is not None:
            try:
                self._files.check(self)
            except StorageError as error:
                raise sqlite3.OperationalError(str(error)) from error

    def rollback(self) -> None:
        """See ``sqlite3.Connection``."""
        self.call(super().rollback)

    def close(self) -> None:
        """See ``sqlite3.Connection``. Never fails on one that was taken away."""
        with self._turn:
            is_replaced = self._files is not None and self._files.is_replaced()
            # Before it closes: SQLite removes the files of the last connection, and the next one,
            # perhaps on another thread at this moment, must not take the removed ones for its own.
            self._files = None
            if is_replaced:
                keep_open(self)  # SQLite would remove the other program's write-ahead log
            else:
                super().close()


class _Cursor(sqlite3.Cursor):
    """A cursor whose every step is a call of its connection."""

    connection: CancellableConnection

    def execute(self, *given: Any) -> Any:
        return self.connection.call(super().execute, *given)

    def executemany(self, *given: Any) -> Any:
        return self.connection.call(super().executemany, *given)

    def executescript(self, script: str, /) -> Any:
        return self.connection.call(super().executescript, script)

    def fetchone(self) -> Any:
        return self.connection.call(super().fetchone)

    def fetchmany(self, *given: Any, **named: Any) -> Any:
        return self.connection.call(lambda: super(_Cursor, self).fetchmany(*given, **named))

    def fetchall(self) -> Any:
        return self.connection.call(super().fetchall)

    def __next__(self) -> Any:
        return self.connection.call(super().__next__)

    def close(self) -> None:
        """See ``sqlite3.Cursor``. Never fails on a connection that was taken away."""
        with self.connection._turn:
            try:
                super().close()
            except sqlite3.ProgrammingError:
                if not self.connection._is_cancelled:
                    raise
