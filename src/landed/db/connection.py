"""Landed's connection: dialect differences, database time and transaction retries."""

from __future__ import annotations

import os
import random
import sqlite3
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache, reduce
from typing import Any, Final, TypeVar
from uuid import UUID

from sqlalchemy import (
    BigInteger,
    ColumnElement,
    Connection,
    Dialect,
    Engine,
    NullPool,
    Select,
    Table,
    Text,
    any_,
    cast,
    create_engine,
    event,
    func,
    literal,
    literal_column,
    select,
    text,
    type_coerce,
)
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.engine import ExceptionContext
from sqlalchemy.exc import ArgumentError, DBAPIError, OperationalError
from sqlalchemy.pool import ConnectionPoolEntry

from landed._internal.clock import Clock, NonDecreasingClock, SystemClock
from landed._internal.config import redacted
from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.fingerprint import keyed_digest
from landed._internal.process import OwnedByProcess, keep_open
from landed._internal.task_errors import RetryTransactionError
from landed.db.drivers import CancellableConnection

# --- An engine in a forked child: its connections stay the parent's.


def forbid_use_after_fork(engine: Engine) -> None:
    """Have an engine that has connected refuse to work in a forked child.

    One that has not connected yet may be used there: servers load the program first, and then fork.
    """
    owned = _Connected(engine, is_usable_in_child=False)
    event.listen(engine, "connect", lambda *_: owned.own())


def reconnect_after_fork(engine: Engine) -> None:
    """Have an engine open new connections in a forked child. SQLite does not allow that."""
    owned = _Connected(engine, is_usable_in_child=True)
    event.listen(engine, "connect", lambda *_: owned.own())


class _Connected(OwnedByProcess):
    __slots__ = ("_engine", "_is_usable_in_child")

    def __init__(self, engine: Engine, *, is_usable_in_child: bool) -> None:
        self._engine = engine
        self._is_usable_in_child = is_usable_in_child

    def leave_to_parent(self) -> None:
        """Forget the connections without closing them."""
        keep_open(self._engine.pool)
        self._engine.dispose(close=False)
        if not self._is_usable_in_child:
            self._engine.pool = NullPool(self._refuse)

    def _refuse(self) -> Any:
        self.raise_if_inherited("this Landed application")


# --- Where the databases differ, what time it is there, and how a transaction is run.

T = TypeVar("T")

BUSY_TIMEOUT_MS: Final = 5_000
"""How long a SQLite writer waits for another; longer than any transaction of ours."""
RETRIES_MAX: Final = 5
"""Serialization failures and deadlocks of our own transactions are tried again this often."""
_MICROS: Final = 1_000
DATABASE_CLOCK: Final[ColumnElement[int]] = literal_column(
    "(extract(epoch from pg_catalog.clock_timestamp()) * 1000000)::bigint", BigInteger
)
"""Microseconds since 1970, by PostgreSQL's own clock."""

_UUID_PARTS: Final = ((1, 8), (9, 4), (13, 4), (17, 4), (21, 12))

_RAISE: Final = (
    "SELECT pg_catalog.set_config('synchronous_commit', CASE WHEN pg_catalog.current_setting('synchronous_commit')"
    " IN ('off', 'local') THEN 'on' ELSE pg_catalog.current_setting('synchronous_commit') END, true),"
    # Compiling a statement costs far more than any of ours.
    " pg_catalog.set_config('jit', 'off', true)"
)

_READS: Final = "landed_reads"
"""The option of a connection whose transaction never writes."""
IDLE_S: Final = 60
"""PostgreSQL ends a transaction of ours that pauses for longer between two statements: the session of
a machine that vanished must not hold its locks until the connection is found dead."""
_OWN: Final = (
    f"{_RAISE}, pg_catalog.set_config('idle_in_transaction_session_timeout', '{IDLE_S}s', true)"
)
KEEPALIVES: Final = {
    "keepalives": 1,
    "keepalives_idle": 30,
    "keepalives_interval": 10,
    "keepalives_count": 3,
}
"""A server that vanished is noticed within a minute; by default a thread waits for two hours."""

# SQLSTATE: serialization failure, deadlock. Nothing of the transaction was kept.
_RETRYABLE_STATES: Final = frozenset({"40001", "40P01"})
_LOCK_NOT_AVAILABLE: Final = "55P03"
_READ_ONLY: Final = "25006"
_NO_RIGHT: Final = "42501"
_RIGHTS: Final = (
    "The service's role needs USAGE on the schema landed, and SELECT, INSERT, UPDATE and DELETE on its "
    "tables: GRANT them"
)


@dataclass(frozen=True, slots=True)
class AppContext:
    """The application's name, digest key and clock, which all of its records depend on.

    The name is part of every derived key, and the digest key of every identity. Both are checked against
    the database at startup.
    """

    name: str
    digest_key: bytes = field(repr=False)
    clock: Clock = field(default_factory=SystemClock)
    remembered: list[str] = field(default_factory=list, init=False, repr=False, compare=False)
    """What was read of the database once: see ``metadata.installation``."""
    _time: NonDecreasingClock = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "_time", NonDecreasingClock(self.clock))

    def on(self, conn: Connection) -> AppConnection:
        """Bind this context to a connection that is in a transaction."""
        return AppConnection(conn, self)

    def now_us(self) -> int:
        """This process's clock, microseconds since 1970; never below what it said before.

        On SQLite nor below what another process stored before this one started.
        """
        return self._time.now_us()

    def wall_us(self) -> int:
        """The host's clock as it is, microseconds since 1970: to be compared with others' clocks."""
        return int(self.clock.wall_ms()) * _MICROS

    def not_below(self, stored_us: int) -> int:
        """Go on from a stored time; returns how far the host's clock is behind it."""
        return self._time.not_below(stored_us)

    def identity_digest(self, *parts: str) -> bytes:
        """The keyed digest of an identity, over its parts as received."""
        return keyed_digest(self.digest_key, *(part.encode() for part in parts))

    def content_digest(self, content: bytes) -> bytes:
        """What a payload, or its fingerprint, is compared by.

        Of a plain hash the content could be found by trying, where it has few forms: an amount, a birthday.
        """
        return keyed_digest(self.digest_key, b"content", content)

    def new_id(self) -> UUID:
        """A UUID of version 7: rising with time, so that rows of one time lie together."""
        stamp = (self.now_us() // _MICROS) & ((1 << 48) - 1)
        bits = int.from_bytes(os.urandom(10), "big")
        number = stamp << 80 | bits
        number = number & ~(0xF << 76) | 7 << 76
        number = number & ~(0x3 << 62) | 2 << 62
        return UUID(int=number)


@dataclass(frozen=True, slots=True)
class AppConnection:
    """A connection in a transaction, with the context of the application that owns the records."""

    conn: Connection
    context: AppContext

    @property
    def now(self) -> ColumnElement[int]:
        """Now, by the clock that orders leases and due times, as an SQL expression.

        PostgreSQL: the server's own clock at this statement (``now()`` stands still inside a
        transaction). SQLite: this process's clock, as a bound parameter.
        """
        if is_postgres(self.conn.dialect):
            return DATABASE_CLOCK
        return literal(self.context.now_us(), BigInteger)

    def now_us(self) -> int:
        """The same as a number, microseconds since 1970: what due times and deadlines are compared with."""
        return int(self.conn.execute(select(self.now)).scalar_one())

    def new_id(self) -> UUID:
        """See ``AppContext.new_id``."""
        return self.context.new_id()


def is_postgres(dialect: Dialect) -> bool:
    return dialect.name == "postgresql"


def insert_into(conn: Connection, table: Table) -> postgresql.Insert | sqlite.Insert:
    """An insert that can say what follows if the row is there already."""
    insert = postgresql.insert if is_postgres(conn.dialect) else sqlite.insert
    return insert(table)


def uuid_text(conn: Connection, column: ColumnElement[UUID]) -> ColumnElement[str]:
    """A UUID column as the text that ``str(UUID)`` gives, for comparing with text columns."""
    if is_postgres(conn.dialect):
        return cast(column, Text)
    return _dashed(column)


@lru_cache
def _dashed(column: ColumnElement[UUID]) -> ColumnElement[str]:
    """Built once for a column: that takes longer than most statements with it."""
    raw = type_coerce(column, Text)
    parts = [func.substr(raw, start, size) for start, size in _UUID_PARTS]
    return reduce(lambda text, part: text.concat("-").concat(part), parts[1:], parts[0])


def is_among(
    conn: Connection, column: ColumnElement[Any], chosen: Select[Any]
) -> ColumnElement[bool]:
    """A column is one of the values that a SELECT with a limit chooses; the SELECT runs once.

    Under IN, PostgreSQL may run it again for each row of the table: it does so where it expects few
    rows, as it does of every table before its first statistics.
    """
    if is_postgres(conn.dialect):
        return column == any_(func.array(chosen.scalar_subquery()))
    return column.in_(chosen)


def open_engine(url: str, *, pool_size: int = 5) -> Engine:
    """Make an engine whose connections are durable: WAL and full sync, or PostgreSQL's own."""
    if not url.startswith(("sqlite:", "postgresql:", "postgresql+psycopg:")):
        raise ConfigurationError(
            f"records live in sqlite:///PATH or postgresql://…, not {redacted(url)!r}"
        )
    if url.startswith("postgresql://"):
        url = "postgresql+psycopg://" + url.removeprefix("postgresql://")
    # A handler that takes too long has its connection taken away.
    options: dict[str, Any] = (
        {"factory": CancellableConnection} if url.startswith("sqlite:") else dict(KEEPALIVES)
    )
    try:
        engine = create_engine(
            url,
            pool_size=pool_size,
            max_overflow=pool_size,
            connect_args=options,
            # SQLite forgets the pages that a connection has cached whenever another one commits.
            pool_use_lifo=url.startswith("sqlite:"),
        )
    except (ArgumentError, ValueError):
        # Neither the text nor the reason is shown: a password may stand in it.
        raise ConfigurationError(
            "this is no URL of a database; write sqlite:///PATH or "
            "postgresql://user@host:port/database"
        ) from None
    except ImportError as e:
        raise ConfigurationError(
            f"{url.partition(':')[0]} needs an extra: pip install 'landed[postgres]' ({e})"
        ) from None
    if engine.dialect.name == "sqlite":
        configure_sqlite(engine)
    discard_read_only_connections(engine)
    forbid_use_after_fork(engine)
    return engine


def discard_read_only_connections(engine: Engine) -> None:
    """Have the engine replace its pooled connections when PostgreSQL rejects a write as read-only.

    After a failover they may lead to the demoted server, and no ping notices that.
    """
    if is_postgres(engine.dialect) and not event.contains(engine.dialect, "handle_error", _recycle):
        event.listen(engine.dialect, "handle_error", _recycle)


def _recycle(context: ExceptionContext) -> None:
    error, conn = context.original_exception, context.connection
    state = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
    if state == _READ_ONLY and conn is not None and not conn.invalidated:
        # Not is_disconnect: the transaction may be read-only on purpose, and must stay usable after a
        # rollback to a savepoint. The connections are replaced at their next checkout.
        conn.engine.pool._invalidate(conn.connection, _checkin=False)


def close_engine(engine: Engine) -> None:
    """Close its connections: those at rest now, and each that a thread still uses as it comes back.

    Such a thread is not waited for, and without this its session would stay open at the server.
    """
    pool = engine.pool
    engine.dispose()  # and has a new pool, should it be used again: that one keeps what it opens
    event.listen(pool, "checkin", _close_what_comes_late)
    pool.dispose()  # what came back in between


def _close_what_comes_late(_connection: object, entry: ConnectionPoolEntry) -> None:
    entry.invalidate()


def configure_sqlite(engine: Engine) -> None:
    """Set up a SQLite engine, ours or a user's: WAL, full sync, writers that wait.

    A transaction begins as a writer, because one that read first cannot become a writer after
    another commit: it fails at once, and no waiting helps.
    """

    @event.listens_for(engine, "connect")
    def _prepare(connection: object, _entry: ConnectionPoolEntry) -> None:
        if sys.version_info >= (3, 12) and isinstance(connection, CancellableConnection):
            # A listener of the program may have set it: then BEGIN fails, or commit() does nothing.
            connection.autocommit = True  # ends the transaction that False has begun
            connection.autocommit = sqlite3.LEGACY_TRANSACTION_CONTROL
        connection.isolation_level = None  # type: ignore[attr-defined]  # the driver must not begin
        cursor = connection.cursor()  # type: ignore[attr-defined]
        cursor.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}")
        cursor.execute("PRAGMA journal_mode = WAL")
        cursor.execute("PRAGMA synchronous = FULL")
        cursor.execute("PRAGMA secure_delete = ON")  # else what is erased stays in the file
        cursor.close()
        if isinstance(connection, CancellableConnection):
            connection.watch_files()

    @event.listens_for(engine, "begin")
    def _begin(conn: Connection) -> None:
        conn.exec_driver_sql(
            "BEGIN" if conn.get_execution_options().get(_READS) else "BEGIN IMMEDIATE"
        )


def overwrite_erased(engine: Engine) -> bool:
    """Take what was erased or encrypted out of SQLite's write-ahead log, which holds earlier pages.

    Returns:
        whether it is out; False: a program reads the database, try again later.
    """
    if engine.dialect.name != "sqlite":
        return True
    connection = engine.raw_connection()
    try:
        cursor = connection.cursor()
        cursor.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        (is_busy, *_) = cursor.fetchone() or (True,)
        cursor.close()
        return not is_busy
    finally:
        connection.close()


def check_durability(conn: Connection) -> None:
    """Refuse a database that would lose an acknowledged commit.

    Raises:
        ConfigurationError: naming the setting.
    """
    weak: list[str] = []
    if is_postgres(conn.dialect):
        for setting, losing in (("fsync", {"off"}), ("full_page_writes", {"off"})):
            value = conn.exec_driver_sql(f"SHOW {setting}").scalar_one()
            if value in losing:
                weak.append(f"{setting}={value}")
    else:
        level = conn.exec_driver_sql("PRAGMA synchronous").scalar_one()
        if int(level) < 2:
            weak.append(f"synchronous={level}")
    if weak:
        raise ConfigurationError(
            f"This database may lose acknowledged commits ({', '.join(weak)}). Restore the "
            "default of each setting."
        )


def require_durable_commit(conn: Connection) -> None:
    """Make this transaction's commit durable, whatever the server's default is."""
    if is_postgres(conn.dialect):
        conn.exec_driver_sql(_RAISE)


def transact(
    engine: Engine,
    work: Callable[[Connection], T],
    *,
    is_durable: bool = True,
    tries_max: int = RETRIES_MAX,
    wait_ms: int | None = None,
) -> T:
    """Run one transaction and commit it.

    Serialization failures and deadlocks are tried again, since nothing of them was kept. Anything
    else is translated and raised; after a commit whose answer was lost ``is_outcome_known`` is
    False, and the caller must look before it does anything again.

    Args:
        engine: where.
        work: everything between begin and commit; it may run several times.
        is_durable: the commit is on disk before this returns, whatever the server's default is.
        tries_max: of the whole transaction.
        wait_ms: the longest wait for one lock on PostgreSQL; see ``is_held``. None: as the server is
            set up.

    Raises:
        StorageError: the database failed.
    """
    for attempt in range(1, tries_max + 1):
        is_committing = False
        try:
            with engine.connect() as conn, conn.begin() as transaction:
                if is_durable or wait_ms is not None:
                    configure_transaction(conn, wait_ms)
                result = work(conn)
                is_committing = True
                transaction.commit()
                return result
        except RetryTransactionError:
            if attempt == tries_max:
                raise
        except DBAPIError as e:
            is_lost = is_committing and _is_commit_answer_lost(e)
            if is_retryable(e) and not is_lost and attempt < tries_max:
                continue
            raise failure_of(e, is_committing=is_committing) from e
    raise AssertionError("unreachable")


def read(engine: Engine, work: Callable[[Connection], T]) -> T:
    """Run a transaction that only reads: it waits for no writer, and holds up none.

    Raises:
        StorageError: the database failed.
    """
    try:
        with engine.connect().execution_options(**{_READS: True}) as conn, conn.begin():
            return work(conn)
    except DBAPIError as e:
        raise failure_of(e, is_committing=False) from e


def failure_of(error: DBAPIError, *, is_committing: bool) -> StorageError:
    """Say a database's failure in our words; of a commit without an answer nobody knows."""
    return StorageError(
        f"the database failed: {_first_line(error)}",
        is_outcome_known=not (is_committing and _is_commit_answer_lost(error)),
    )


def configure_transaction(conn: Connection, wait_ms: int | None = None) -> None:
    """Make a transaction of ours durable, and bound what it holds and waits for, in one statement."""
    if is_postgres(conn.dialect):
        waits = (
            ""
            if wait_ms is None
            else f", pg_catalog.set_config('lock_timeout', '{wait_ms}ms', true)"
        )
        conn.exec_driver_sql(_OWN + waits)


def is_held(error: BaseException | None) -> bool:
    """Say whether a wait for a lock reached its bound: another transaction is still open."""
    if isinstance(error, StorageError):
        error = error.__cause__
    return getattr(getattr(error, "orig", None), "sqlstate", None) == _LOCK_NOT_AVAILABLE


def is_retryable(error: DBAPIError) -> bool:
    """Say whether the database refused a whole transaction that may simply be run again."""
    state = getattr(error.orig, "sqlstate", None)
    if state is not None:
        return state in _RETRYABLE_STATES
    return isinstance(error, OperationalError) and "locked" in str(error.orig)


def as_retry(error: DBAPIError) -> RetryTransactionError | None:
    """A user's own transaction must be run again by the user; None if it need not."""
    if not is_retryable(error):
        return None
    retry = RetryTransactionError(
        "the database refused the whole transaction; run it again. On SQLite begin it with "
        "BEGIN IMMEDIATE (landed.db.connection.configure_sqlite does)"
    )
    retry.__cause__ = error
    return retry


def jittered_us(base_us: int, tries: int, cap_us: int, rng: random.Random) -> int:
    """A capped exponential delay with full jitter, microseconds."""
    return rng.randint(0, min(cap_us, base_us * 2 ** min(tries, 32)))


def _is_commit_answer_lost(error: DBAPIError) -> bool:
    if error.connection_invalidated:
        return True
    state = getattr(error.orig, "sqlstate", None)
    if state is not None:
        return bool(state.startswith(("08", "57P")))  # the connection or the server went away
    return not is_retryable(error)


def _first_line(error: DBAPIError) -> str:
    line = str(error.orig).strip().partition("\n")[0]
    if getattr(error.orig, "sqlstate", None) == _NO_RIGHT:
        line += f". {_RIGHTS}"
    return line


def ping(engine: Engine) -> None:
    """Ask the database anything.

    Raises:
        StorageError: it cannot be reached.
    """
    try:
        with engine.connect() as conn:
            conn.execute(text("SELECT 1"))
    except DBAPIError as e:
        raise StorageError(f"the database cannot be reached: {_first_line(e)}") from e
