"""Blocking connections on top of asyncio drivers, and cancellable SQLite connections."""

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

from sqlalchemy import Connection, Dialect
from sqlalchemy.util import greenlet_spawn

from landed._internal.errors import StorageError
from landed._internal.process import keep_open
from landed._internal.sqlite_files import OpenFiles, create_private

# --- Blocking connections for asyncio drivers
#
# Landed's own transactions are synchronous code on threads. With an ``AsyncEngine`` they still have
# to use the application's driver, because only that driver understands the application's connection
# settings. Each call that does I/O is therefore submitted to an event loop, and the calling thread
# waits for the result.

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
    """Run a function that uses an async driver on another thread's event loop, and return its result.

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
    raise ConnectionAbortedError("The event loop of this database connection has shut down.")


class BridgedConnection:
    """A blocking DBAPI connection that wraps an async driver's connection.

    Its I/O runs on an event loop. Only one thread may use it at a time.
    """

    __slots__ = ("_adapted", "_dialect", "_has_executed", "_is_in_place", "is_closed", "loop")

    def __init__(self, adapted: Any, dialect: Dialect, loop: asyncio.AbstractEventLoop) -> None:
        self._adapted = adapted
        self._dialect = dialect
        self._has_executed = False
        self._is_in_place = False
        self.is_closed = False
        self.loop = loop

    @property
    def adapted(self) -> Any:
        """The async driver's connection, as wrapped by SQLAlchemy.

        Use it only on its own event loop.
        """
        return self._adapted

    def call(self, function: Callable[..., R], *args: Any, **kwargs: Any) -> R:
        """Run a function on this database connection's event loop, and return its result.

        Raises:
            OperationalError: The connection is closed, or the function raised ``OSError``.
        """
        try:
            if self.is_closed:
                raise ConnectionAbortedError("The database connection is closed.")
            if self._is_in_place:
                return function(*args, **kwargs)
            return run_on(self.loop, partial(function, *args, **kwargs))
        except OSError as e:
            self.terminate()
            raise operational_error(self._dialect, e) from e

    def run_in_place(self, function: Callable[[], R]) -> R:
        """Run a function that executes several SQL statements, and return its result.

        If this connection uses Landed's private event loop, the whole function runs on that loop,
        which avoids switching threads for each statement. The function must not block or use
        another connection.
        """
        if self.loop is not private_loop():
            return function()

        def run() -> R:
            self._is_in_place = True
            try:
                return function()
            finally:
                self._is_in_place = False

        return self.call(run)

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._adapted, name)
        return partial(self.call, value) if callable(value) else value

    def __setattr__(self, name: str, value: object) -> None:
        if name in self.__slots__:
            object.__setattr__(self, name, value)
        else:
            self.call(setattr, self._adapted, name, value)

    def cursor(self, *args: Any, **kwargs: Any) -> _BufferedCursor | _ServerSideCursor:
        """Return a buffered cursor, or a server-side cursor if any arguments are given."""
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
        """Check that the database connection is alive, and raise the driver's error if not."""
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


def run_in_place(conn: Connection, function: Callable[[], R]) -> R:
    """Call ``function``, on the event loop of ``conn`` if its driver is async.

    This avoids switching threads for each statement. The function must not block or use another
    connection.
    """
    driver: object = conn.connection.dbapi_connection
    return driver.run_in_place(function) if isinstance(driver, BridgedConnection) else function()


def operational_error(dialect: Dialect, error: Exception) -> Exception:
    """Wrap an error in the driver's ``OperationalError``, so that it counts as a database failure."""
    wrapped: Exception = dialect.loaded_dbapi.OperationalError(f"{type(error).__name__}: {error}")
    return wrapped


class _ServerSideCursor:
    """A server-side cursor for ``yield_per``.

    Each of its calls runs on the connection's event loop.
    """

    def __init__(self, connection: BridgedConnection, cursor: Any) -> None:
        self._connection = connection
        self._cursor = cursor

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._cursor, name)
        return partial(self._connection.call, value) if callable(value) else value


class _BufferedCursor:
    """A cursor that executes a statement and fetches all rows in one call to the event loop."""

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


# --- Cancellable SQLite connections

CANCEL_S: Final = 1.0
"""How long ``cancel`` waits for an interrupted statement. After that, its own thread closes it."""
_AGAIN_S: Final = 0.05
"""How often the interrupt is repeated, because one sent just before a statement starts is lost."""

_OPEN: Final[WeakValueDictionary[str, OpenFiles]] = WeakValueDictionary()
"""The open files of each database, by path. All connections to it must use the same files."""


class CancellableConnection(sqlite3.Connection):
    """A SQLite connection that another thread can cancel. Requires ``check_same_thread=False``.

    SQLite lets any thread interrupt a statement, but closing the connection while a statement runs
    crashes the process. Every call into SQLite therefore holds a lock, and ``cancel`` closes the
    connection under that lock. If a statement does not end in time, its own thread closes the
    connection afterwards.
    """

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        name = "" if kwargs.get("uri") else str(args[0])
        self._path = "" if name == ":memory:" else name
        if self._path:
            create_private(self._path)
        super().__init__(*args, **kwargs)
        self._files: OpenFiles | None = None
        # Reentrant, because a statement may call a user-defined function that runs another one.
        self._lock = threading.RLock()
        self._depth = 0
        self._is_cancelled = False
        self._cursors: WeakSet[sqlite3.Cursor] = WeakSet()

    def watch_files(self) -> None:
        """Start checking at each commit that the SQLite files have not been deleted or replaced."""
        if self._path:
            self.execute("SELECT count(*) FROM sqlite_schema").fetchone()  # opens all of them
            known = _OPEN.get(self._path) or OpenFiles(self._path, is_sole=False)
            self._files = _OPEN.setdefault(self._path, known)

    def cancel(self) -> None:
        """Interrupt this SQLite connection, roll back its transaction, and close it.

        Call this from a thread that is not using the connection. If a running statement does not
        stop within ``CANCEL_S`` seconds, this method returns, and the statement's thread closes the
        connection later.
        """
        self._is_cancelled = True
        until = time.monotonic() + CANCEL_S
        while True:
            with suppress(sqlite3.ProgrammingError):  # the other thread has just closed it
                self.interrupt()
            if self._lock.acquire(timeout=_AGAIN_S):
                self._lock.release()
                self._end()
                return
            if time.monotonic() >= until:
                return  # the other thread closes it when its call returns

    def call(self, work: Callable[..., R], *args: Any) -> R:
        """Call a function that uses SQLite, while holding the connection's lock.

        Raises:
            sqlite3.ProgrammingError: The connection was cancelled.
        """
        try:
            with self._lock:
                if self._is_cancelled:
                    raise sqlite3.ProgrammingError(
                        "The connection was cancelled because its transaction timed out."
                    )
                self._depth += 1
                try:
                    return work(*args)
                finally:
                    self._depth -= 1
        finally:
            # After the lock was released: either this sees the flag, or ``cancel`` finds the lock free.
            if self._is_cancelled:
                self._end()

    def _end(self) -> None:
        """Roll back and close the connection. It is safe to call this more than once.

        If another thread is using the connection, that thread closes it when its call returns.
        """
        if not self._lock.acquire(blocking=False):
            return
        try:
            if self._depth > 0:
                return
            # While a cursor has unread rows, the interrupt stays active and would abort the
            # rollback. Closing only the connection would also leave the transaction open.
            for cursor in list(self._cursors):
                with suppress(sqlite3.Error):
                    cursor.close()
            with suppress(sqlite3.Error):
                super().rollback()
            self._files = None
            super().close()
        finally:
            self._lock.release()

    @property
    def in_transaction(self) -> bool:
        """Whether a transaction is open."""
        with self._lock:
            return super().in_transaction

    def cursor(self, factory: Any = None) -> Any:
        """Return a cursor whose calls hold the connection's lock."""
        return self.call(self._create_cursor, CancellableCursor if factory is None else factory)

    def _create_cursor(self, factory: Any) -> Any:
        cursor = super().cursor(factory)
        self._cursors.add(cursor)
        return cursor

    def execute(self, *args: Any) -> Any:
        """Execute a statement. The inherited method would bypass the cursor's locking."""
        return self.cursor().execute(*args)

    def executemany(self, *args: Any) -> Any:
        """Execute a statement for each set of parameters."""
        return self.cursor().executemany(*args)

    def executescript(self, script: str, /) -> Any:
        """Execute several statements."""
        return self.cursor().executescript(script)

    def commit(self) -> None:
        """Commit, and fail if the database's files were deleted or replaced."""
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
        """Roll back the transaction."""
        self.call(super().rollback)

    def close(self) -> None:
        """Close the connection. This succeeds even if it was cancelled."""
        with self._lock:
            is_replaced = self._files is not None and self._files.is_replaced()
            # Clear this before closing. SQLite deletes its auxiliary files with the last
            # connection, and a connection that another thread is opening must not expect those
            # files.
            self._files = None
            if is_replaced:
                keep_open(self)  # closing would delete the new database's write-ahead log
            else:
                super().close()


class CancellableCursor(sqlite3.Cursor):
    """A cursor whose calls go through its connection's lock."""

    connection: CancellableConnection

    def execute(self, *args: Any) -> Any:
        """Execute one statement under the connection's lock."""
        return self.connection.call(super().execute, *args)

    def executemany(self, *args: Any) -> Any:
        """Execute a statement for each set of parameters, under the connection's lock."""
        return self.connection.call(super().executemany, *args)

    def executescript(self, script: str, /) -> Any:
        """Execute a script under the connection's lock."""
        return self.connection.call(super().executescript, script)

    def fetchone(self) -> Any:
        """Return the next row, or ``None``."""
        return self.connection.call(super().fetchone)

    def fetchmany(self, *args: Any, **kwargs: Any) -> Any:
        """Return the next batch of rows."""
        return self.connection.call(
            lambda: super(CancellableCursor, self).fetchmany(*args, **kwargs)
        )

    def fetchall(self) -> Any:
        """Return all remaining rows."""
        return self.connection.call(super().fetchall)

    def __next__(self) -> Any:
        return self.connection.call(super().__next__)

    def close(self) -> None:
        """Close the cursor. This succeeds even if the connection was cancelled."""
        with self.connection._lock:
            try:
                super().close()
            except sqlite3.ProgrammingError:
                if not self.connection._is_cancelled:
                    raise
