"""A thread pool with one reusable PostgreSQL connection per thread.

Callers wait only in the executor's queue, where they hold no connection, so cancellation cannot
leak one. A connection is reused only if it has no open transaction.
"""

from __future__ import annotations

import asyncio
import os
import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from enum import Enum
from typing import Any, Final, NamedTuple, TypeVar

import psycopg
from psycopg.pq import TransactionStatus

from landed._internal.config import connection_fix
from landed._internal.errors import ConfigurationError, StorageError, StorageRejectedError
from landed._internal.process import OwnedByProcess
from landed.log.postgres.dsn import Dsn

# --- Settings for Landed's transactions, which override server, role and pooler defaults.


SESSION: Final = {
    "jit": "off",
    "search_path": "pg_catalog,pg_temp",
    "idle_in_transaction_session_timeout": "60000",
}
"""Settings for sessions that only Landed uses.

- JIT is off, because compiling these short statements costs far more than running them.
- The search path is fixed, so that objects in other schemas cannot run with Landed's privileges.
- The idle timeout (in milliseconds) releases the locks of an unreachable host before TCP would.
"""

SET_LOCALLY: Final = (
    "pg_catalog.set_config('jit', 'off', true),"
    " pg_catalog.set_config('search_path', 'pg_catalog,pg_temp', true)"
)
"""A select list that sets ``jit`` and ``search_path`` for the current transaction only, because a
pooler may give the session to another client.
"""


@contextmanager
def transaction(connection: psycopg.Connection[Any]) -> Iterator[None]:
    """Run a ``with`` block in a READ COMMITTED transaction.

    At this isolation level, a statement that follows a wait for a lock sees what the lock's
    previous holder committed. The transaction also disables JIT compilation, sets a fixed
    ``search_path``, and is aborted if it is idle for 60 seconds.
    """
    with connection.transaction():
        connection.execute(
            "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;"
            " SET LOCAL jit = off; SET LOCAL search_path = pg_catalog, pg_temp;"
            " SET LOCAL idle_in_transaction_session_timeout = '60s'"
        )
        yield


# --- Classification of PostgreSQL errors as rolled back or unknown outcome.
#
# A response with severity ERROR proves that the transaction was rolled back, even in response to
# COMMIT. Once COMMIT has been sent, a lost connection or a server shutdown leaves the outcome
# unknown.


class TransactionPhase(Enum):
    """How far a database transaction had progressed when an error occurred."""

    CONNECTING = "connecting"
    WORKING = "working"
    """In a transaction, before COMMIT was sent."""
    COMMITTING = "committing"
    """COMMIT or an autocommit statement may have reached the server."""


class FailureKind(Enum):
    """What a database error implies about whether the operation took effect."""

    NOT_SENT = "not sent"
    """The connection failed before COMMIT. Nothing was stored, and a retry is safe."""
    BUSY = "busy"
    """A transient error. Nothing was stored, and a retry may succeed."""
    REJECTED = "rejected"
    """A permanent error. Nothing was stored, and retries fail until the database is changed."""
    UNKNOWN = "unknown"
    """The transaction may have committed. Only a query can determine the outcome."""


class ClassifiedError(NamedTuple):
    """A classified database error: whether it is safe to retry, its cause and how to fix it."""

    kind: FailureKind
    reason: str
    remedy: str = ""
    """How to fix the error, if known."""


BY_STATE: Final = {
    "40001": ClassifiedError(FailureKind.BUSY, "serialization conflict with another transaction"),
    "40P01": ClassifiedError(FailureKind.BUSY, "deadlock between two transactions"),
    "55P03": ClassifiedError(FailureKind.BUSY, "a lock timed out"),
    "55006": ClassifiedError(FailureKind.BUSY, "a required object is in use"),
    "57014": ClassifiedError(FailureKind.BUSY, "a statement timed out (statement_timeout)"),
    "25P03": ClassifiedError(
        FailureKind.NOT_SENT, "the session was closed after idling in a transaction"
    ),
    "57P03": ClassifiedError(FailureKind.NOT_SENT, "the server is starting or stopping"),
    "57P05": ClassifiedError(FailureKind.NOT_SENT, "the session was closed after idling"),
    "26000": ClassifiedError(FailureKind.BUSY, "the pooler does not support prepared statements"),
    "42P05": ClassifiedError(FailureKind.BUSY, "the pooler does not support prepared statements"),
    "53300": ClassifiedError(FailureKind.BUSY, "the server has too many connections"),
    "53100": ClassifiedError(
        FailureKind.REJECTED, "the server's disk is full", "free some disk space"
    ),
    "25006": ClassifiedError(FailureKind.NOT_SENT, "the server is read-only, probably a standby"),
    "0A000": ClassifiedError(
        FailureKind.NOT_SENT, "the server does not support the operation and may be a standby"
    ),
    "42501": ClassifiedError(
        FailureKind.REJECTED,
        "the role lacks a privilege",
        "it needs CREATE on the database for the first start, or have the owner run "
        "`landed migrate --database URL --role ROLE`",
    ),
    "28P01": ClassifiedError(FailureKind.REJECTED, "the password is wrong"),
    "28000": ClassifiedError(
        FailureKind.REJECTED, "the role is not allowed to connect from this host"
    ),
    "3D000": ClassifiedError(FailureKind.REJECTED, "the database or role does not exist"),
    "42P01": ClassifiedError(FailureKind.REJECTED, "a table is missing"),
}
"""Classification by SQLSTATE. 25006 and 0A000 are retryable, because after a failover the next
connection reaches the new primary.
"""

BY_TEXT: Final = {
    "password authentication failed": BY_STATE["28P01"],
    "no password supplied": BY_STATE["28P01"],
    "no pg_hba.conf entry": BY_STATE["28000"],
    "is not permitted to log in": BY_STATE["28000"],
    "permission denied for database": BY_STATE["28000"],
    "does not exist": BY_STATE["3D000"],
}
"""Classification of connection errors, which have no SQLSTATE.

Messages in languages other than English are treated as a generic connection failure.
"""

BY_CLASS: Final = {
    "53": ClassifiedError(FailureKind.BUSY, "the server has insufficient resources"),
    "55": ClassifiedError(FailureKind.BUSY, "a required object is not in the right state"),
    "40": ClassifiedError(FailureKind.BUSY, "the transaction was rolled back"),
}
"""Classification by SQLSTATE class, for codes that are not in ``BY_STATE``."""

_LEFT_OPEN: Final = frozenset({"08007", "40003"})
"""Codes with which the server reports that the outcome is unknown."""
_IDLE: Final = frozenset({"25P03", "57P05"})
"""Codes that end an idle session, which cannot have started to commit."""


def classify_error(error: BaseException, phase: TransactionPhase) -> ClassifiedError:
    """Classify a database error as not sent, transient, permanent or of unknown outcome.

    ``phase`` is how far the transaction had got. For example, a lost connection is safe to retry
    before COMMIT was sent, but leaves the outcome unknown after that.
    """
    state = getattr(error, "sqlstate", None)
    if state is not None and not _may_have_committed(error, state, phase):
        classified = BY_STATE.get(state) or BY_CLASS.get(state[:2])
        if classified is not None:
            return classified
        if state.startswith(("08", "57P")):
            return ClassifiedError(FailureKind.NOT_SENT, "the connection was closed")
        return ClassifiedError(FailureKind.REJECTED, "the server rejected the statement")
    if phase is TransactionPhase.COMMITTING and not _is_local(error):
        return ClassifiedError(
            FailureKind.UNKNOWN,
            "the connection was lost, and the transaction may have been committed",
        )
    if phase is TransactionPhase.CONNECTING:
        for text, text_error in BY_TEXT.items():
            if text in str(error):
                return text_error
        return ClassifiedError(FailureKind.NOT_SENT, "could not connect")
    if _is_local(error):
        return ClassifiedError(FailureKind.REJECTED, "the driver rejected the statement")
    return ClassifiedError(FailureKind.NOT_SENT, "the connection was lost before the commit")


def storage_error(
    error: BaseException, phase: TransactionPhase, *, doing: str = ""
) -> StorageError:
    """Convert a psycopg error to a ``StorageError`` with a one-line message.

    Its ``is_outcome_known`` is ``False`` if the transaction may have committed.
    """
    classified = classify_error(error, phase)
    text = str(error).strip().partition("\n")[0]
    message = ": ".join(filter(None, (doing, classified.reason, text)))
    if classified.remedy:
        message += f"; {classified.remedy}"
    elif phase is TransactionPhase.CONNECTING:
        message += f". {connection_fix(text)}"
    if classified.kind is FailureKind.REJECTED:
        return StorageRejectedError(message)
    return StorageError(message, is_outcome_known=classified.kind is not FailureKind.UNKNOWN)


def _may_have_committed(error: BaseException, state: str, phase: TransactionPhase) -> bool:
    """Return whether a server error leaves the outcome of a COMMIT unknown.

    FATAL and PANIC can end the session at any point in a commit. Examples are 57P01 (backend
    terminated) and 53100 (no space for the write-ahead log).
    """
    if phase is not TransactionPhase.COMMITTING:
        return False
    severity = getattr(getattr(error, "diag", None), "severity_nonlocalized", None)
    if severity in {"FATAL", "PANIC"}:
        return state not in _IDLE
    return state in _LEFT_OPEN


def _is_local(error: BaseException) -> bool:
    """Return whether the driver raised the error before sending anything."""
    return isinstance(
        error, psycopg.ProgrammingError | psycopg.DataError | psycopg.NotSupportedError
    ) and (getattr(error, "sqlstate", None) is None)


# --- Checks of a PostgreSQL server's version, durability settings and privileges.

VERSION_MIN: Final = 14
"""The oldest supported major version."""


class ServerSettings(NamedTuple):
    """A PostgreSQL server's version, read-only status and durability settings."""

    version: int
    """The major version."""
    is_read_only: bool
    """Whether the server is a standby or is configured as read-only."""
    fsync: str
    full_page_writes: str
    synchronous_commit: str
    standby_names: str
    """``synchronous_standby_names``. Empty if commits do not wait for a standby."""

    @property
    def unsafe_settings(self) -> tuple[str, ...]:
        """The settings that can cause an acknowledged commit to be lost, as ``name=value``."""
        weak = [
            f"{name}={value}"
            for name, value in (("fsync", self.fsync), ("full_page_writes", self.full_page_writes))
            if value == "off"
        ]
        if self.synchronous_commit == "off":
            weak.append("synchronous_commit=off")
        return tuple(weak)


def open_connection(dsn: Dsn, *, is_autocommit: bool = True) -> psycopg.Connection[Any]:
    """Open a connection. ``connect_timeout`` applies to each host.

    Raises:
        StorageError: The connection failed.
    """
    try:
        parameters: dict[str, Any] = dict(dsn.parameters())
    except ConfigurationError:
        raise
    except (
        Exception
    ) as error:  # the application's code, which may ask another service for a password
        raise StorageError(
            f"{dsn.label}: the connection settings are unavailable: {error!r}"
        ) from error
    try:
        return psycopg.connect(dsn.conninfo, autocommit=is_autocommit, **parameters)
    except psycopg.Error as error:
        raise storage_error(error, TransactionPhase.CONNECTING, doing=dsn.label) from error


def query_settings(connection: psycopg.Connection[Any]) -> ServerSettings:
    """Return the server's version, read-only status and durability settings.

    Raises:
        StorageError: The query failed.
    """
    try:
        with transaction(connection):
            row = connection.execute(
                "SELECT current_setting('server_version_num')::int / 10000,"
                " pg_is_in_recovery() OR current_setting('default_transaction_read_only') = 'on',"
                " current_setting('fsync'), current_setting('full_page_writes'),"
                " current_setting('synchronous_commit'),"
                " current_setting('synchronous_standby_names')"
            ).fetchone()
    except psycopg.Error as error:
        raise storage_error(error, TransactionPhase.WORKING) from error
    if row is None:
        raise StorageError("The query for the server's settings returned no row.")
    return ServerSettings(*row)


def check_privileges(
    connection: psycopg.Connection[Any], rights: Mapping[str, str], *, may_only_read: bool = False
) -> None:
    """Check the role's table privileges, so that a missing one fails at startup.

    Args:
        connection: A connection with no open transaction.
        rights: The required privileges by table, such as ``SELECT, INSERT``.
        may_only_read: Also accept a role that has only SELECT.

    Raises:
        ConfigurationError: Privileges are missing. The message includes the GRANT statements.
        StorageError: The query failed.
    """
    needed = [
        (table, right)
        for table, table_rights in rights.items()
        for right in table_rights.split(", ")
    ]
    try:
        with transaction(connection):
            rows = connection.execute(
                "SELECT name, kind, has_table_privilege(name, kind), quote_ident(current_user)"
                " FROM unnest(%s::text[], %s::text[]) AS needed (name, kind)",
                tuple(map(list, zip(*needed, strict=True))),
            ).fetchall()
    except psycopg.Error as error:
        raise storage_error(error, TransactionPhase.WORKING, doing="checking privileges") from error
    is_reader = not any(is_granted for _, kind, is_granted, _ in rows if kind != "SELECT")
    missing = [
        f"GRANT {kind} ON {name} TO {role}"
        for name, kind, is_had, role in rows
        if not is_had and not (may_only_read and is_reader and kind != "SELECT")
    ]
    if missing:
        raise ConfigurationError(f"The database role lacks privileges. Run: {'; '.join(missing)}")


def check_server(server: ServerSettings) -> None:
    """Check that the server is recent enough and writable. Durability is not checked.

    Raises:
        ConfigurationError: The server is too old or is read-only.
    """
    if server.version < VERSION_MIN:
        raise ConfigurationError(
            f"PostgreSQL {server.version} is too old. Use version {VERSION_MIN} or newer."
        )
    if server.is_read_only:
        raise ConfigurationError(
            "The PostgreSQL server is read-only, probably a standby. Connect to the "
            "primary, or list all hosts (host1,host2) so that the primary is selected "
            "automatically."
        )


# --- A thread pool with one reusable PostgreSQL connection per thread.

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
                    error, TransactionPhase.CONNECTING, doing=self._dsn.label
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
