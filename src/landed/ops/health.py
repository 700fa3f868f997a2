"""Readiness, and database reads that return in time even if the database does not respond."""

from __future__ import annotations

import logging
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Final, Generic, NamedTuple, TypeVar
from weakref import WeakKeyDictionary

from sqlalchemy import false, update

from landed._internal.errors import StorageError
from landed.db import migrations
from landed.db.connection import AppConnection, is_postgres
from landed.db.tables import meta
from landed.worker.runtime import Runtime

T = TypeVar("T")

READY_TIMEOUT_S: Final = 2.0
_ABANDONED_S: Final = 30.0
"""A read that has hung for this long no longer prevents a new one."""
_STATEMENT_MS: Final = 10_000
"""PostgreSQL then ends a statement. Otherwise abandoned reads would use up the worker's connections."""
_LOG: Final = logging.getLogger("landed")


class _Running(NamedTuple, Generic[T]):
    result: Future[T]
    pid: int
    started_s: float


class SharedRead(Generic[T]):
    """A database read with a timeout, whose result is shared by concurrent callers.

    A flood of requests therefore uses one thread and one connection for each application.
    """

    def __init__(self, work: Callable[[AppConnection], T]) -> None:
        self._work = work
        self._lock = threading.Lock()
        self._running: WeakKeyDictionary[Runtime, _Running[T]] = WeakKeyDictionary()

    def run(self, runtime: Runtime, *, timeout_s: float) -> T:
        """Start the application if necessary, and return the result of the read.

        Raises:
            StorageError: The database failed, or did not respond in time.
        """
        if runtime.is_in_test:  # a test's connection belongs to its thread
            return runtime.query_sync(self._work)
        with self._lock:
            running, now_s = self._running.get(runtime), time.monotonic()
            if (
                running is None
                or running.result.done()
                or running.pid != os.getpid()
                or now_s - running.started_s > _ABANDONED_S
            ):
                running = self._running[runtime] = _Running(Future(), os.getpid(), now_s)
                arguments = runtime, running.result
                threading.Thread(
                    target=self._read, args=arguments, name="landed probe", daemon=True
                ).start()
        try:
            return running.result.result(timeout_s)
        except TimeoutError:
            raise StorageError(f"The database did not respond within {timeout_s:g} s.") from None

    def _read(self, runtime: Runtime, result: Future[T]) -> None:
        def work(db: AppConnection) -> T:
            if is_postgres(db.conn.dialect):
                db.conn.exec_driver_sql(f"SET LOCAL statement_timeout = {_STATEMENT_MS}")
            return self._work(db)

        try:
            result.set_result(runtime.call_in_context(runtime.query_sync, work))
        except Exception as e:  # noqa: BLE001  # raised in the callers
            result.set_exception(e)


def _check_database(db: AppConnection) -> None:
    migrations.check_version(db.conn)
    if is_postgres(db.conn.dialect):
        # This changes nothing, but a standby rejects it. That error also replaces the pooled
        # connections, which may lead to a demoted primary.
        db.conn.execute(update(meta).where(false()).values(value=""))


_CHECK: Final = SharedRead(_check_database)


def is_ready(runtime: Runtime) -> bool:
    """Return whether the database responds, accepts writes and has the schema that this release needs.

    This blocks for at most two seconds. The reason for a failure is logged.
    """
    try:
        _CHECK.run(runtime, timeout_s=READY_TIMEOUT_S)
    except Exception as e:  # noqa: BLE001  # any failure means that it is not ready
        _LOG.warning("%s is not ready: %s", runtime.name, e)
        return False
    return True
