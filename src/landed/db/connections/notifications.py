"""PostgreSQL's ``LISTEN`` and ``NOTIFY``, which wake the workers of other processes.

Notifications only reduce latency. Workers also poll, so every failure here is ignored.
"""

from __future__ import annotations

import logging
import os
import selectors
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from typing import Any, Final

from sqlalchemy import Engine
from sqlalchemy.util import await_only

from landed.base.forks import OwnedByProcess, detect_fork
from landed.db.connections.connection import is_behind_pooler
from landed.db.connections.database import Database
from landed.db.connections.deadlines import Deadline, server_of
from landed.db.connections.driver_calls import run_sync
from landed.db.connections.engines import NEEDS_TRANSACTION
from landed.db.connections.single_statements import KEEPS_SETTINGS

_LOG: Final = logging.getLogger("landed")
CHANNEL: Final = "landed"
DEBOUNCE_S: Final = 0.01
"""A process sends at most one notification in this time. The first one is not delayed."""
RECONNECT_S: Final = 1.0
_SENDER_IDLE_S: Final = 60.0
_JOIN_S: Final = 1.0
_DRIVERS: Final = ("psycopg", "psycopg2", "asyncpg")


class Notifier(OwnedByProcess):
    """A sender of PostgreSQL notifications, which runs on a background thread after each commit.

    A ``NOTIFY`` inside the application's transaction would hold a server-wide lock until the commit is on
    disk, and so serialize all transactions that enqueue tasks.
    """

    def __init__(self, database: Database) -> None:
        self._database = database.in_background()
        self._name = os.urandom(8).hex()
        self._reset()
        self.own()

    def leave_to_parent(self) -> None:
        """Forget the thread, which has not survived the fork, and the lock that it may have held."""
        self._reset()

    def _reset(self) -> None:
        self._changed = threading.Condition()
        self._is_pending = False
        self._is_closing = False
        self._thread: threading.Thread | None = None

    @property
    def sender(self) -> str:
        """The id that this process puts in its ``NOTIFY`` messages, to recognize and skip them."""
        return f"{self._name}/{os.getpid()}"

    def notify(self) -> None:
        """Ask the background thread to send a PostgreSQL ``NOTIFY``.

        Thread-safe, and does not block.
        """
        detect_fork()
        with self._changed:
            if self._is_pending:
                return
            self._is_pending = True
            if self._thread is not None:
                self._changed.notify()
                return
            thread = threading.Thread(target=self._run, name="landed notifier", daemon=True)
            with suppress(RuntimeError):  # the interpreter is shutting down
                thread.start()
                self._thread = thread

    def close(self) -> None:
        """Send any pending PostgreSQL ``NOTIFY``, and stop the background thread that sends them.

        Calling ``notify`` afterwards restarts the thread.
        """
        detect_fork()
        with self._changed:
            thread = self._thread
            self._is_closing = self._thread is not None
            self._changed.notify()
        if thread is not None:
            thread.join(_JOIN_S)

    def _run(self) -> None:
        while self._take_request():
            with _continuing("A notification"):
                run_sync(self._database.engine, self._send)
            with self._changed:
                self._changed.wait_for(lambda: self._is_closing, DEBOUNCE_S)

    def _take_request(self) -> bool:
        with self._changed:
            self._changed.wait_for(lambda: self._is_pending or self._is_closing, _SENDER_IDLE_S)
            if not self._is_pending:
                self._thread = None
                self._is_closing = False
                return False
            self._is_pending = False
            return True

    def _send(self, engine: Engine) -> None:
        # A raw connection, so that the application's statement listeners do not run on this thread.
        with (
            self._database.reserving_connection(),
            Deadline(engine),
            KEEPS_SETTINGS.set(True),
            closing(engine.raw_connection()) as pooled,
        ):
            statement = f"NOTIFY {CHANNEL}, '{self.sender}'"
            autocommit = not pooled.info.get(NEEDS_TRANSACTION)
            try:
                _execute(pooled.dbapi_connection, statement, autocommit=autocommit)
            except Exception:
                pooled.invalidate()
                raise


@contextmanager
def _continuing(subject: str) -> Iterator[None]:
    try:
        yield
    except Exception as e:  # noqa: BLE001  # workers also poll, so no work is lost
        _LOG.info(
            "%s of new work failed with %s. Workers find it by polling.", subject, type(e).__name__
        )


def _execute(connection: Any, statement: str, *, autocommit: bool) -> None:
    """Run and commit one statement.

    ``autocommit`` saves two round trips, but see ``NEEDS_TRANSACTION``.
    """
    connection.commit()  # a checkout listener may have begun a transaction
    was_autocommit = connection.autocommit
    connection.autocommit = autocommit
    with closing(connection.cursor()) as cursor:
        cursor.execute(statement)
    connection.commit()
    connection.autocommit = was_autocommit


@contextmanager
def listen(database: Database, on_notification: Callable[[str], None]) -> Iterator[None]:
    """Listen for PostgreSQL notifications while the ``with`` block runs.

    ``on_notification`` is called on a background thread with each payload. It is also called with
    an empty string whenever listening starts, because earlier notifications were missed. The
    listener uses one connection outside the pool, and reconnects if that connection fails.
    """
    if database.engine.dialect.driver not in _DRIVERS:
        yield
        return
    listener = _Listener(database, on_notification)
    threading.Thread(target=listener.run, name="landed listener", daemon=True).start()
    try:
        yield
    finally:
        listener.stop()


class _Listener:
    def __init__(self, database: Database, on_notification: Callable[[str], None]) -> None:
        self._database = database
        self._engine = database.engine
        self._on_notification = on_notification
        self._stopped = threading.Event()
        self._interrupted, self._interrupter = socket.socketpair()

    def stop(self) -> None:
        self._stopped.set()
        with suppress(OSError):
            self._interrupter.send(b"!")

    def run(self) -> None:
        with self._interrupted, self._interrupter:
            while not self._stopped.is_set():
                with _continuing("The listener"):
                    if not self._listen():
                        return
                self._stopped.wait(RECONNECT_S)

    def _listen(self) -> bool:
        """Receive PostgreSQL notifications until the connection ends.

        Return ``True`` if the caller should reconnect. Return ``False`` if the connection goes
        through a pooler such as PgBouncer, where ``LISTEN`` cannot work.
        """
        server = server_of(self._engine)
        started_s = time.monotonic()
        subscription = run_sync(self._engine, self._subscribe)
        if subscription is None:
            return False
        driver, close = subscription
        is_asyncpg = self._engine.dialect.driver == "asyncpg"
        try:
            self._on_notification("")
            with selectors.DefaultSelector() as selector:
                selector.register(self._interrupted, selectors.EVENT_READ)
                if not is_asyncpg:  # asyncpg calls a listener function instead
                    selector.register(driver.fileno(), selectors.EVENT_READ)
                # A silent connection raises no error, so it is replaced after any outage of the database.
                while not self._stopped.is_set() and server.failed_at_s < started_s:
                    selector.select(RECONNECT_S)
                    if not is_asyncpg:
                        for payload in _read_notifications(driver):
                            self._on_notification(payload)
                    elif driver.is_closed():
                        break
        finally:
            run_sync(self._engine, lambda _: close())
        return True

    def _subscribe(self, engine: Engine) -> tuple[Any, Callable[[], None]] | None:
        with self._database.reserving_connection(), Deadline(engine):
            pooled = engine.raw_connection()
            connection: Any = pooled.dbapi_connection
            driver: Any = pooled.driver_connection
            pooled.detach()
            is_asyncpg = engine.dialect.driver == "asyncpg"
            with ExitStack() as stack:
                stack.callback(engine.dialect.do_terminate, connection)
                is_pooled = is_behind_pooler(connection)
                connection.commit()
                if is_pooled:
                    # LISTEN would stay on a server connection that other clients use, and their
                    # drivers would collect notifications without limit.
                    return None
                if is_asyncpg:
                    await_only(
                        driver.add_listener(CHANNEL, lambda *args: self._on_notification(args[-1]))
                    )
                else:
                    # Without a COMMIT, pg_stat_activity shows what this idle connection is for.
                    _execute(connection, f"LISTEN {CHANNEL}", autocommit=True)
                return driver, stack.pop_all().close


def _read_notifications(driver: Any) -> Iterator[str]:
    """Yield the payloads of the PostgreSQL notifications that a connection has received.

    Raises the driver's error if the connection is lost.
    """
    if hasattr(driver, "pgconn"):  # psycopg 3, synchronous or not
        driver.pgconn.consume_input()
        while (notification := driver.pgconn.notifies()) is not None:
            yield notification.extra.decode(errors="replace")
    else:
        driver.poll()
        while driver.notifies:
            yield driver.notifies.pop(0).payload
