"""Deadlines for PostgreSQL's responses, which end a call whose connection has gone silent.

TCP's own timeouts are not enough, because a proxy can acknowledge packets and forward nothing. Cancelling is
not enough either: a thread cannot be cancelled, and psycopg waits for the server to confirm a cancellation.
A watchdog thread therefore shuts the socket down, which every driver reports as a lost connection.
"""

from __future__ import annotations

import asyncio
import contextvars
import logging
import math
import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from typing import Any, Final, Self
from weakref import WeakKeyDictionary, WeakSet

from sqlalchemy import Connection, Dialect, Engine, Integer, QueuePool, bindparam, event, text
from sqlalchemy.pool import ConnectionPoolEntry
from sqlalchemy.util import await_only, greenlet_spawn

from landed.base.errors import ConfigurationError
from landed.base.forks import detect_fork, is_loading_in_uwsgi, on_fork
from landed.base.settings import read_setting
from landed.base.threads import cached_property

SETTING: Final = "LANDED_DATABASE_TIMEOUT"
TIMEOUT_S: Final = 20.0
"""The default time for a response. Two of them and a lease must fit in the minute that recovery may take."""
_TICK_S: Final = 0.25
_PING_S: Final = 0.5
"""How long a ping must last to show that a full pool is silent, and not merely busy."""
_TCP_OPTIONS: Final = {
    "TCP_KEEPIDLE" if hasattr(socket, "TCP_KEEPIDLE") else "TCP_KEEPALIVE": 30,  # as on macOS
    "TCP_KEEPINTVL": 10,
    "TCP_KEEPCNT": 3,
    "TCP_USER_TIMEOUT": 60_000,
}
"""These detect an unreachable server within a minute, also during a migration or a long job."""
_LOG: Final = logging.getLogger("landed")
_CURRENT: Final[contextvars.ContextVar[Deadline | None]] = contextvars.ContextVar(
    "landed_deadline", default=None
)


def read_timeout_s() -> float:
    """Return the seconds that the database may take to respond to one of Landed's statements.

    Raises:
        ConfigurationError: ``LANDED_DATABASE_TIMEOUT`` is not a number from 1 to 3600.
    """
    value = read_setting(SETTING).strip()
    with suppress(ValueError):
        seconds = float(value or TIMEOUT_S)
        if 1 <= seconds <= 3600:
            return seconds
    raise ConfigurationError(
        f"{SETTING} must be a number of seconds from 1 to 3600, not {value!r}."
    )


class ServerState:
    """This process's view of one database, shared by the application's engine and Landed's own."""

    def __init__(self) -> None:
        self.engines: WeakSet[Engine] = WeakSet()
        self.watched: WeakSet[Engine] = WeakSet()
        """The engines whose pools have its listeners."""
        self._entries: WeakKeyDictionary[ConnectionPoolEntry, object] = WeakKeyDictionary()
        """The entries of their pools. From a checkin to the next checkout, each has a unique token."""
        self.failed_at_s = -math.inf
        """The monotonic time of the last outage."""
        self.disconnected_at_s = -math.inf
        """The monotonic time at which Landed's pool last replaced a connection that the server had closed."""
        self.blocked_at_s = -math.inf
        """The monotonic time of the last lock timeout."""
        self.busy_timeout_s = 0.0
        """On SQLite, how long the application's own connections wait for a lock."""
        self.stuck_at_s = -math.inf
        """The monotonic time at which ``end_stuck_sessions`` last ended a session."""

    @cached_property
    def timeout_s(self) -> float:
        """The deadline. It is read late, because an application may be configured after its import."""
        return read_timeout_s()

    @property
    def idle_s(self) -> float:
        """How long a transaction that holds one of Landed's locks may wait for its client."""
        return 3 * self.timeout_s

    @property
    def is_healthy(self) -> bool:
        """Whether there was no recent outage or lock timeout, so that statements may run without timeouts.

        Otherwise each call that gives up during a long lock wait would leave a waiting session on the server.
        """
        return time.monotonic() - max(self.failed_at_s, self.blocked_at_s) > self.idle_s

    def watch(self, engine: Engine) -> None:
        """Keep track of the connections of a PostgreSQL engine's pool."""

        def on_checkout(connection: object, entry: ConnectionPoolEntry, *_: object) -> None:
            self._entries[entry] = None
            _attach_to_deadline(connection)

        def on_checkin(_connection: object, entry: ConnectionPoolEntry) -> None:
            self._entries[entry] = object()

        event.listen(engine.pool, "connect", on_checkout, insert=True)
        event.listen(engine.pool, "checkout", on_checkout, insert=True)
        event.listen(engine.pool, "checkin", on_checkin, insert=True)
        event.listen(engine.pool, "close", _attach_to_deadline, insert=True)

    def _list_entries(self) -> list[ConnectionPoolEntry]:
        # Iterating over the dictionary itself would fail if another thread added an entry.
        entries = (reference() for reference in self._entries.keyrefs())
        return [entry for entry in entries if entry is not None]

    def replace_connections(self) -> None:
        """Make the pools replace each of their connections at its next checkout."""
        for entry in self._list_entries():
            entry.invalidate(soft=True)

    def find_pings(self) -> dict[object, object]:
        """Return the DBAPI connections that a pool is pinging, by a token that identifies the ping."""
        # A ping has no event. It happens after the entry is taken, and before the checkout event.
        pings: dict[object, object] = {}
        for entry in self._list_entries():
            token = self._entries[entry]
            # The token is read again, because another thread may have used the entry in between.
            if token and entry.in_use and self._entries[entry] is token:
                pings[token] = entry.dbapi_connection
        return pings

    def record_failure(self) -> None:
        """Remember that the database was unavailable just now."""
        self.failed_at_s = time.monotonic()

    def has_failed_within(self, seconds: float) -> bool:
        """Return whether the database was unavailable during the last ``seconds``."""
        return time.monotonic() - self.failed_at_s < seconds

    async def wait_for_responses(self) -> None:
        """Wait until each of Landed's statements in progress has ended or has missed its deadline.

        ``has_failed_within`` then also knows about a database that has gone silent.
        """
        pending = [
            (deadline, deadline.expires_at_s)
            for deadline in _WATCHDOG.deadlines.copy()
            if deadline.server is self and deadline.seconds <= self.timeout_s
        ]
        while pending:
            pending = [
                (deadline, at_s)
                for deadline, at_s in pending
                if deadline in _WATCHDOG.deadlines and deadline.expires_at_s == at_s
            ]
            await asyncio.sleep(_TICK_S)  # an expiry restarts its deadline before it is recorded


_SERVERS: Final[WeakKeyDictionary[Dialect, ServerState]] = WeakKeyDictionary()


def server_of(engine: Engine) -> ServerState:
    """Return the state of an engine's database. The first call lets deadlines see its connections."""
    server = _SERVERS.get(engine.dialect)
    if server is None:
        server = ServerState()
        _SERVERS[engine.dialect] = server
    if engine not in server.engines:
        server.engines.add(engine)
        # The engines that `execution_options` creates, perhaps one for each request, share a pool.
        is_watched = any(other.pool is engine.pool for other in server.watched)
        if engine.dialect.name == "postgresql" and not is_watched:
            server.watched.add(engine)
            server.watch(engine)
    return server


def _attach_to_deadline(connection: object, *_: object) -> None:
    deadline = _CURRENT.get()
    if deadline is not None and not deadline.is_fixed:
        deadline.connection = connection


def restart_deadline() -> None:
    """Restart the current deadline, so that it applies to a statement instead of a transaction."""
    if (deadline := _CURRENT.get()) is not None:
        deadline.restart()


class Deadline:
    """A context manager that disconnects a silent connection, and discards the idle ones of its database.

    It applies to the connection that is checked out within the block, unless ``connection`` is given. The
    blocked call then raises the driver's error for a lost connection. On SQLite, it does nothing.

    Args:
        engine: The engine of the connection.
        seconds: The time limit, or ``math.inf``. The default is ``LANDED_DATABASE_TIMEOUT``.
        connection: A DBAPI connection that is already checked out.
    """

    def __init__(
        self, engine: Engine, seconds: float | None = None, connection: object = None
    ) -> None:
        self._engine = engine
        self.server = server_of(engine)
        self.seconds = self.server.timeout_s if seconds is None else seconds
        self.connection = connection
        self.is_fixed = connection is not None
        """Whether to ignore further checkouts, which application code makes."""
        self.is_waiting: Callable[[], bool] = lambda: True
        """Whether the block still waits for the database. A commit's listeners may take any time."""
        self.has_expired = False
        self._is_extended = False
        self._previous_pings: set[object] = set()
        self.created_at_s = time.monotonic()
        self.restart()

    def __enter__(self) -> Self:
        self._token = _CURRENT.set(self)
        if self._engine.dialect.name == "postgresql":
            _WATCHDOG.add(self)
        return self

    def __exit__(self, *_: object) -> None:
        _WATCHDOG.deadlines.discard(self)
        # Tasks that began in the block still see this deadline, and must not attach a connection to it.
        self.is_fixed = True
        self.connection = None
        _CURRENT.reset(self._token)

    def restart(self) -> None:
        """Start the time limit again."""
        self.expires_at_s = time.monotonic() + self.seconds

    def extend(self, seconds: float) -> None:
        """Allow ``seconds`` more from now on, for application code that uses the connection."""
        self.seconds += seconds
        self.is_fixed = True
        self._is_extended = True
        self.restart()

    def describe(self) -> str:
        """Return a sentence that names the database and the time limit."""
        url = self._engine.url
        place = f" at {url.host}:{url.port or 5432}" if url.host else ""
        name = f" {url.database}" if url.database else ""
        return f"The database{name}{place} did not respond within {self.seconds:g} s ({SETTING})."

    def expire(self) -> None:
        """Disconnect. The limit starts again, because a pool reconnects after a failed ping."""
        self.restart()
        if not self.is_waiting():
            return
        pings = {} if self.is_fixed else self.server.find_pings()
        if self.connection is None and self._may_wait_for_pool(set(pings)):
            return  # a busy pool is no outage, and has its own timeout
        if not self._is_extended:  # otherwise the application's code may be what is slow
            self.has_expired = True
            self.server.record_failure()
            _LOG.warning("%s Its connections are replaced.", self.describe())
            self.server.replace_connections()
        for connection in pings.values():  # any of them may be this block's
            _disconnect(connection)
        self.disconnect()

    def _may_wait_for_pool(self, pings: set[object]) -> bool:
        """Return whether the pool is fully used, with no ping that has lasted since the last call."""
        pool = self._engine.pool
        previous_pings = self._previous_pings
        self._previous_pings = pings
        if not isinstance(pool, QueuePool) or pool.overflow() < 0 or previous_pings & pings:
            return False
        if pings and not previous_pings:
            self.expires_at_s = time.monotonic() + _PING_S
        return True

    def disconnect(self) -> None:
        """Make every current and later call on the connection fail."""
        _disconnect(self.connection)


def _disconnect(connection: object) -> None:
    with suppress(Exception), _socket_of(connection) as sock:  # it may be closed already
        sock.shutdown(socket.SHUT_RDWR)


def deadline_for(conn: Connection) -> Deadline:
    """Return a deadline for Landed's statements on a connection of the application."""
    is_usable = not (conn.closed or conn.invalidated)
    return Deadline(conn.engine, connection=is_usable and conn.connection.dbapi_connection)


def limit_idle_time(conn: Connection) -> str:
    """Return an SQL expression for a statement that takes a lock in the application's transaction.

    It makes PostgreSQL end that transaction if its machine disappears. The application's own
    ``idle_in_transaction_session_timeout`` takes precedence.
    """
    name = "'idle_in_transaction_session_timeout'"
    idle_ms = round(server_of(conn.engine).idle_s * 1000)
    return (
        f"CASE pg_catalog.current_setting({name}) WHEN '0'"
        f" THEN pg_catalog.set_config({name}, '{idle_ms}', true) END"
    )


CLAIM_ALIAS: Final = "claimed_task"
"""Identifies a claim by the beginning of its text, which is all that PostgreSQL reports."""
_END_STUCK_SESSIONS: Final = text("""
SELECT pg_catalog.pg_terminate_backend(a.pid) FROM pg_catalog.pg_stat_activity a
WHERE a.datname = pg_catalog.current_database() AND a.usename = current_user
  AND a.state = 'active' AND CASE a.wait_event
    WHEN 'ClientRead' THEN a.query NOT ILIKE 'COPY %'
    WHEN 'ClientWrite' THEN a.query LIKE :claim
  END
  AND a.state_change < pg_catalog.clock_timestamp() - :idle_ms * interval '1 ms'
  AND EXISTS (
    SELECT FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_class c ON c.oid = l.relation
    WHERE l.pid = a.pid AND c.relname LIKE 'landed\\_%'
  )
""").bindparams(bindparam("idle_ms", type_=Integer), claim=f"%SELECT {CLAIM_ALIAS}.%")


def end_stuck_sessions(conn: Connection) -> None:
    """End this role's sessions that hold Landed's locks, and lost their client within a statement.

    None of PostgreSQL's timeouts applies between the preparation of a statement and its execution, or
    while a large result is being sent. Application code may read a result slowly, so only claims are ended then.
    """
    if conn.dialect.name == "postgresql":
        server = server_of(conn.engine)
        if conn.execute(_END_STUCK_SESSIONS, {"idle_ms": round(server.idle_s * 1000)}).all():
            server.stuck_at_s = time.monotonic()


def current_deadline() -> Deadline | None:
    """Return the deadline of the innermost ``with`` block."""
    return _CURRENT.get()


class _Watchdog:
    """The thread that expires deadlines. It sleeps while there are none."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self.deadlines: set[Deadline] = set()
        self._has_deadlines = threading.Event()
        self._started = threading.Lock()

    def add(self, deadline: Deadline) -> None:
        detect_fork()
        self.deadlines.add(deadline)
        if not self._has_deadlines.is_set() and not is_loading_in_uwsgi():
            self._has_deadlines.set()
            if self._started.acquire(blocking=False):
                with suppress(RuntimeError):  # the interpreter is shutting down
                    threading.Thread(target=self._run, name="landed watchdog", daemon=True).start()

    def _run(self) -> None:
        while self._has_deadlines.wait():
            time.sleep(_TICK_S)
            self._has_deadlines.clear()
            for deadline in self.deadlines.copy():
                self._has_deadlines.set()
                if deadline.expires_at_s <= time.monotonic():
                    with suppress(Exception):  # no other thread would take over
                        deadline.expire()


_WATCHDOG: Final = _Watchdog()
on_fork(_WATCHDOG.reset)


def descriptor_of(connection: Any) -> int:
    """Return the file descriptor of an open DBAPI connection to PostgreSQL."""
    driver = getattr(connection, "driver_connection", connection)
    holder = driver if hasattr(driver, "fileno") else driver._transport.get_extra_info("socket")
    return int(holder.fileno())


@contextmanager
def _socket_of(connection: Any) -> Iterator[socket.socket]:
    sock = socket.socket(fileno=descriptor_of(connection))
    try:
        yield sock
    finally:
        sock.detach()


def connect_in_time(connect: Callable[[], Any], *, timeout_s: float, is_async: bool) -> Any:
    """Call a function that opens a PostgreSQL connection, and enable TCP keepalives on the result.

    There is no socket to shut down yet, and the application's connect code may set no timeout.

    Raises:
        TimeoutError: The connection was not established in time.
    """
    try:
        if is_async:
            connection = await_only(asyncio.wait_for(greenlet_spawn(connect), timeout_s))
        elif is_loading_in_uwsgi():
            connection = connect()
        else:
            connection = _connect_on_thread(connect, timeout_s)
    except TimeoutError:
        raise TimeoutError(f"no connection within {timeout_s:g} s ({SETTING})") from None
    # A Unix socket has no such options, and not every driver or platform exposes them.
    with suppress(AttributeError, OSError), _socket_of(connection) as sock:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in _TCP_OPTIONS.items():
            option = socket.IPPROTO_TCP, getattr(socket, name)
            sock.setsockopt(*option, min(sock.getsockopt(*option) or value, value))
    return connection


def _connect_on_thread(connect: Callable[[], Any], timeout_s: float) -> Any:
    future: Future[Any] = Future()

    def run() -> None:
        try:
            future.set_result(connect())
        except BaseException as e:  # noqa: BLE001  # raised in the caller
            future.set_exception(e)

    context = contextvars.copy_context()
    try:
        threading.Thread(target=context.run, args=[run], name="landed connect", daemon=True).start()
    except RuntimeError:  # the interpreter is shutting down
        return connect()
    try:
        return future.result(timeout_s)
    except BaseException:
        future.add_done_callback(_close_late_connection)
        raise


def _close_late_connection(future: Future[Any]) -> None:
    if future.exception() is None:
        future.result().close()
