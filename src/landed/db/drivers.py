"""Blocking connections on top of asyncio drivers, and cancellable SQLite connections.

SQLite lets any thread interrupt a statement, but a connection must not be closed while a statement
runs on it: the thread that waits for the statement would go on in freed memory, and the process dies.
So every call that reaches SQLite is made under a lock of the connection, and ``cancel`` closes the
connection under the same lock; if a statement will not end, its own thread closes the connection
afterwards.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import os
import sqlite3
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import cache, partial
from typing import Any, Final, TypeVar
from weakref import WeakSet, WeakValueDictionary

from sqlalchemy import Dialect
from sqlalchemy.util import greenlet_spawn

from landed._internal.errors import StorageError
from landed._internal.process import keep_open
from landed._internal.sqlite_files import OpenFiles, create_private

# --- Blocking DBAPI connections on top of SQLAlchemy's adapters for asyncio drivers.
#
# Landed's own transactions are synchronous code on threads. With an ``AsyncEngine`` they still have to use the
# application's driver, because only that driver understands the application's connection settings. Each
# call that does I/O is therefore submitted to an event loop, and the calling thread waits for the result.

R = TypeVar("R")

_LOOP_CHECK_S: Final = 0.25
"""How often a waiting thread checks that the event loop still exists."""
_STARTING: Final = threading.Lock()


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop that runs in this thread, if there is one."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def private_loop() -> asyncio.AbstractEventLoop:
    """Return this process's event loop for database I/O. It runs on a daemon thread."""
    with _STARTING:
        return _start_loop(os.getpid())


@cache
def _start_loop(_pid: int) -> asyncio.AbstractEventLoop:
    loop = asyncio.SelectorEventLoop()
    threading.Thread(target=loop.run_forever, name="landed database", daemon=True).start()
    return loop


def run_on(loop: asyncio.AbstractEventLoop, function: Callable[[], R]) -> R:
    """Run a function that uses an adapted driver on another thread's loop, and return its result.

    Raises:
        ConnectionAbortedError: The loop shut down. The function may or may not have taken effect.
    """
    assert running_loop() is not loop, "a loop cannot wait for itself"
    if not loop.is_closed():
        future = asyncio.run_coroutine_threadsafe(greenlet_spawn(function), loop)
        with suppress(concurrent.futures.CancelledError):
            while not (future.done() or loop.is_closed()):
                with suppress(TimeoutError):
                    future.exception(_LOOP_CHECK_S)
            if future.done():
                return future.result()
    raise ConnectionAbortedError("the event loop of this connection shut down")


class BridgedConnection:
    """A DBAPI connection for one thread at a time, whose I/O runs on an event loop."""

    __slots__ = ("_adapted", "_dialect", "_has_executed", "is_closed", "loop")

    def __init__(self, adapted: Any, dialect: Dialect, loop: asyncio.AbstractEventLoop) -> None:
        self._adapted = adapted
        self._dialect = dialect
        self._has_executed = False
        self.is_closed = False
        self.loop = loop

    def call(self, function: Callable[..., R], *args: Any, **kwargs: Any) -> R:
        """Run a function on the connection's loop.

        Raises:
            OperationalError: The driver's class. Unlike a DBAPI driver, asyncpg raises ``OSError``.
        """
        try:
            if self.is_closed:
                raise ConnectionAbortedError("the connection is closed")
            return run_on(self.loop, partial(function, *args, **kwargs))
        except OSError as e:
            self.terminate()
            raise operational_error(self._dialect, e) from e

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._adapted, name)
        return partial(self.call, value) if callable(value) else value

    def __setattr__(self, name: str, value: object) -> None:
        if name in self.__slots__:
            object.__setattr__(self, name, value)
        else:
            self.call(setattr, self._adapted, name, value)

    def cursor(self, *args: Any, **kwargs: Any) -> _BufferedCursor | _ServerSideCursor:
        """Return a cursor. The dialects pass arguments only to ask for a server-side one."""
        self._has_executed = True
        if args or kwargs:
            return _ServerSideCursor(self, self.call(self._adapted.cursor, *args, **kwargs))
        return _BufferedCursor(self, self._adapted)

    def commit(self) -> None:
        """Commit the transaction."""
        self.call(self._adapted.commit)
        self._has_executed = False

    def rollback(self) -> None:
        """Roll back the transaction, if there is one."""
        if self._has_executed and not self.is_closed:
            self.call(self._adapted.rollback)
        self._has_executed = False

    def ping(self) -> None:
        """Raise the driver's error if the server no longer responds."""
        self.call(self._dialect.do_ping, self._adapted)

    def close(self) -> None:
        """Close the connection. Never raises, and never blocks the connection's own loop."""
        self._close(self._adapted.close)

    def terminate(self) -> None:
        """Close the connection without waiting for a statement that is still running."""
        self._close(partial(self._dialect.do_terminate, self._adapted))

    def _close(self, function: Callable[[], object]) -> None:
        def close() -> None:
            with suppress(Exception):  # the server releases the session when the socket closes
                function()

        if self.is_closed:
            return
        self.is_closed = True
        loop = private_loop() if self.loop.is_closed() else self.loop
        if loop is running_loop() or not (loop.is_running() or loop is private_loop()):
            asyncio.run_coroutine_threadsafe(greenlet_spawn(close), loop)
        else:
            with suppress(ConnectionAbortedError):
                run_on(loop, close)


def operational_error(dialect: Dialect, error: Exception) -> Exception:
    """Wrap an error in the driver's ``OperationalError``, so that it counts as a database failure."""
    wrapped: Exception = dialect.loaded_dbapi.OperationalError(f"{type(error).__name__}: {error}")
    return wrapped


class _ServerSideCursor:
    """A cursor for ``yield_per``, whose every call is a round trip to the loop."""

    def __init__(self, connection: BridgedConnection, cursor: Any) -> None:
        self._connection = connection
        self._cursor = cursor

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._cursor, name)
        return partial(self._connection.call, value) if callable(value) else value


class _BufferedCursor:
    """A cursor that executes and fetches all rows in one round trip to the loop."""

    def __init__(self, connection: BridgedConnection, adapted: Any) -> None:
        self._connection = connection
        self._adapted = adapted
        self._rows: deque[Any] = deque()
        self.description: Any = None
        self.rowcount = -1
        self.lastrowid: int | None = None

    def execute(self, *args: Any) -> None:
        self._connection.call(self._run, "execute", args)

    def executemany(self, *args: Any) -> None:
        self._connection.call(self._run, "executemany", args)

    def _run(self, method: str, args: tuple[Any, ...]) -> None:
        cursor = self._adapted.cursor()
        try:
            getattr(cursor, method)(*args)
            self.description, self.rowcount = cursor.description, cursor.rowcount
            self.lastrowid = getattr(cursor, "lastrowid", None)
            self._rows = deque(cursor.fetchall() if self.description else ())
        finally:
            cursor.close()

    def fetchone(self) -> Any:
        return self._rows.popleft() if self._rows else None

    def fetchmany(self, size: int = 1) -> list[Any]:
        return [self._rows.popleft() for _ in range(min(size, len(self._rows)))]

    def fetchall(self) -> list[Any]:
        return self.fetchmany(len(self._rows))

    def close(self) -> None:
        self._rows.clear()


# --- A SQLite connection that another thread may cancel while it is used.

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
