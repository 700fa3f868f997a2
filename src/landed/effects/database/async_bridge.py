"""Blocking DBAPI connections on top of SQLAlchemy's adapters for asyncio drivers.

Landed's own transactions are synchronous code on threads. With an ``AsyncEngine`` they still have to use the
application's driver, because only that driver understands the application's connection settings. Each
call that does I/O is therefore submitted to an event loop, and the calling thread waits for the result.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import os
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import cache, partial
from typing import Any, Final, TypeVar

from sqlalchemy import Dialect
from sqlalchemy.util import greenlet_spawn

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
