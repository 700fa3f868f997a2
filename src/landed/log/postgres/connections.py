"""A thread pool with one reusable PostgreSQL connection per thread.

Callers wait only in the executor's queue, where they hold no connection, so cancellation cannot
leak one. A connection is reused only if it has no open transaction.
"""

from __future__ import annotations

import asyncio
import os
import socket
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any, Final, TypeVar

import psycopg
from psycopg.pq import TransactionStatus

from landed._internal.errors import StorageError
from landed._internal.process import OwnedByProcess
from landed.log.postgres.dsn import Dsn
from landed.log.postgres.failures import TransactionPhase, storage_error
from landed.log.postgres.settings import open_connection

T = TypeVar("T")

ConnectionWork = Callable[[psycopg.Connection[Any]], T]
Prepare = Callable[[psycopg.Connection[Any]], None]

SIZE: Final = 4
"""Default pool size."""


class Connections(OwnedByProcess):
    """A pool of connections and the threads that use them.

    Args:
        dsn: The database to connect to.
        size: Maximum number of threads and connections. At least 1.
        prepare: Called once for each new connection, outside a transaction.
    """

    def __init__(self, dsn: Dsn, *, size: int = SIZE, prepare: Prepare | None = None) -> None:
        self._dsn = dsn
        self._prepare = prepare
        self._threads = ThreadPoolExecutor(size, thread_name_prefix="landed-postgres")
        self._idle: list[psycopg.Connection[Any]] = []
        self._running: set[_AbortHandle] = set()
        self._lock = threading.Lock()
        self._is_closed = False
        self.own()

    async def run(
        self,
        work: ConnectionWork[T],
        *,
        timeout_s: float,
        phase: TransactionPhase,
        is_repeatable: bool = False,
    ) -> T:
        """Call ``work`` with a connection on a pool thread and return its result.

        Args:
            work: The function to call. It must not leave a transaction open. It may keep running
                after the caller is cancelled.
            timeout_s: Total time allowed, including the wait for a thread.
            phase: Used to classify a lost connection. Pass ``COMMITTING`` if ``work`` commits.
            is_repeatable: Whether ``work`` is idempotent. If so, it is retried once on a dead
                connection.

        Raises:
            StorageError: The database failed or timed out. ``is_outcome_known`` is False if the
                work may have been committed.
        """
        self.raise_if_inherited("this connection to PostgreSQL")
        call = _AbortHandle()
        loop = asyncio.get_running_loop()
        future = loop.run_in_executor(self._threads, self._run, work, call, phase, is_repeatable)
        try:
            async with asyncio.timeout(timeout_s):
                return await future
        except asyncio.CancelledError:
            # Let running work finish, but do not let it occupy its thread indefinitely.
            loop.call_later(timeout_s, call.abort)
            raise
        except TimeoutError as error:
            has_begun = call.abort()
            raise StorageError(
                f"{self._dsn.label} did not respond within {timeout_s:g} s.",
                is_outcome_known=not (has_begun and phase is TransactionPhase.COMMITTING),
            ) from error

    def close(self) -> None:
        """Abort running work and close all connections. Does nothing in a forked child."""
        if self.is_inherited:
            return
        with self._lock:
            self._is_closed = True
            running = list(self._running)
        for call in running:
            call.abort()
        self._drop_idle()
        self._threads.shutdown(wait=False, cancel_futures=True)

    def _run(
        self,
        work: ConnectionWork[T],
        call: _AbortHandle,
        phase: TransactionPhase,
        is_repeatable: bool,
    ) -> T:
        self._running.add(call)
        try:
            return self._run_with_retry(work, call, phase, is_repeatable)
        finally:
            self._running.discard(call)

    def _run_with_retry(
        self,
        work: ConnectionWork[T],
        call: _AbortHandle,
        phase: TransactionPhase,
        is_repeatable: bool,
    ) -> T:
        while True:
            connection, is_fresh = self._acquire(call)
            try:
                return work(connection)
            except psycopg.Error as error:
                if not connection.broken:
                    raise storage_error(error, phase) from error
                # The idle connections are probably broken too.
                self._drop_idle()
                if is_fresh or not is_repeatable or call.is_aborted:
                    raise storage_error(error, phase) from error
            finally:
                self._release(connection, call)

    def _acquire(self, call: _AbortHandle) -> tuple[psycopg.Connection[Any], bool]:
        with self._lock:
            idle_connection = self._idle.pop() if self._idle else None
        connection = idle_connection or open_connection(self._dsn)
        call.hold(connection)
        if call.is_aborted:
            self._release(connection, call)
            raise StorageError("The database call was aborted before it started.")
        if idle_connection is None and self._prepare is not None:
            try:
                self._prepare(connection)
            except psycopg.Error as error:
                connection.close()
                raise storage_error(
                    error, TransactionPhase.CONNECTING, operation=self._dsn.label
                ) from error
        return connection, idle_connection is None

    def _release(self, connection: psycopg.Connection[Any], call: _AbortHandle) -> None:
        """Return an idle, healthy connection to the pool, and close any other."""
        call.release()
        is_clean = connection.info.transaction_status is TransactionStatus.IDLE
        with self._lock:
            if is_clean and not call.is_aborted and not self._is_closed:
                self._idle.append(connection)
                return
        connection.close()

    def _drop_idle(self) -> None:
        with self._lock:
            idle = self._idle
            self._idle = []
        for connection in idle:
            connection.close()


class _AbortHandle:
    """A handle that lets another thread abort a database call by shutting down its socket."""

    __slots__ = ("_connection", "_lock", "is_aborted")

    def __init__(self) -> None:
        self.is_aborted = False
        self._connection: psycopg.Connection[Any] | None = None
        self._lock = threading.Lock()

    def hold(self, connection: psycopg.Connection[Any]) -> None:
        with self._lock:
            self._connection = connection

    def release(self) -> None:
        with self._lock:
            self._connection = None

    def abort(self) -> bool:
        """Abort the database call by shutting down its socket.

        This unblocks the waiting thread even if the server has stopped responding. Return False if
        the call had no connection to shut down.
        """
        with self._lock:
            self.is_aborted = True
            if self._connection is None:
                return False
            with suppress(OSError, psycopg.Error):
                duplicate = socket.socket(fileno=os.dup(self._connection.fileno()))
                duplicate.shutdown(socket.SHUT_RDWR)
                duplicate.close()
            return True
