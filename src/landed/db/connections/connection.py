"""``AppConnection``, which has what a query needs to know about its application, and the helpers for any connection."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import Any, Final
from uuid import UUID

from sqlalchemy import (
    BigInteger,
    ColumnElement,
    Connection,
    Engine,
    literal,
    literal_column,
    select,
)
from sqlalchemy.exc import InvalidRequestError

from landed.base.clock import Clock, SteadyClock, SystemClock
from landed.base.fingerprint import keyed_digest
from landed.db.connections.failures import connect_errors, failure_of, is_postgres
from landed.db.connections.ids import IncreasingIds
from landed.db.schema.namespace import use_main_schema

_MICROS: Final = 1_000
DATABASE_CLOCK: Final[ColumnElement[int]] = literal_column(
    "(extract(epoch from pg_catalog.clock_timestamp()) * 1000000)::bigint", BigInteger
)
"""PostgreSQL's clock, in microseconds since the Unix epoch."""

DURABLE: Final = (
    "CASE WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local')"
    " THEN pg_catalog.set_config('synchronous_commit', 'on', true) END"
)
"""An SQL expression that makes the current transaction's commit durable, whatever the server's default is."""
WITHOUT_JIT: Final = "pg_catalog.set_config('jit_above_cost', '-1', true)"
"""An SQL expression that keeps the current transaction from compiling, which takes longer than any of our statements.

It leaves ``jit`` alone. asyncpg turns that off for the session to look up a type, and restores it only if it was on.
"""
READ_ONLY: Final = "landed_reads"
"""The execution option that marks a read-only transaction."""
BY_KEY: Final = "landed_by_key"
"""The execution option that marks a transaction in which PostgreSQL must use indexes."""


@dataclass(frozen=True, slots=True)
class AppContext:
    """The application's name, clock and digest key (the secret for its keyed hashes).

    Stored idempotency keys and hashes are computed from the name and the digest key, so neither may
    change. Both are checked against the database at startup.
    """

    name: str
    digest_key: bytes = field(repr=False)
    clock: Clock = field(default_factory=SystemClock)
    cache: dict[str, Any] = field(default_factory=dict, init=False, repr=False, compare=False)
    """What this process has last read about the database, by name."""
    _time: SteadyClock = field(init=False, repr=False, compare=False)
    ids: IncreasingIds = field(default_factory=IncreasingIds, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "_time", SteadyClock(self.clock))

    def on(self, conn: Connection) -> AppConnection:
        """Wrap a SQLAlchemy connection in an ``AppConnection`` for this application."""
        use_main_schema(conn.dialect)
        return AppConnection(conn, self)

    def now_us(self) -> int:
        """Return this process's time in microseconds since the Unix epoch. See ``SteadyClock``."""
        return self._time.now_us()

    def wall_us(self) -> int:
        """Return this machine's system clock time, in microseconds since the Unix epoch.

        Unlike ``now_us``, the result also follows a small correction.
        """
        return int(self.clock.wall_ms()) * _MICROS

    def identity_digest(self, *parts: str) -> bytes:
        """Return a keyed hash of the values that identify a record, such as a source and an event id."""
        assert self.digest_key, "the digest key has been read"
        return keyed_digest(self.digest_key, *(part.encode() for part in parts))

    def content_digest(self, content: bytes) -> bytes:
        """Return a keyed hash of ``content``, for checking whether two payloads are equal.

        The secret key prevents guessing short content, such as an amount, from its hash.
        """
        return keyed_digest(self.digest_key, b"content", content)

    def new_id(self) -> UUID:
        """Return a version 7 UUID that is greater than all that this object has returned.

        The ids of different processes are ordered by their clocks, to the millisecond. After a clock
        was set back, an id's time is ahead, so use it only for ordering.
        """
        return self.ids.next_id(self.now_us() // _MICROS)


@dataclass(frozen=True, slots=True)
class AppConnection:
    """A database connection in a transaction, paired with the application's name, clock and secret."""

    conn: Connection
    context: AppContext

    @property
    def now(self) -> ColumnElement[int]:
        """An SQL expression for the current time, in microseconds since the Unix epoch.

        PostgreSQL uses the server's ``clock_timestamp()``. SQLite uses this process's clock.
        """
        if is_postgres(self.conn.dialect):
            return DATABASE_CLOCK
        return literal(self.context.now_us(), BigInteger)

    def now_us(self) -> int:
        """Query the database for the current time, in microseconds since the Unix epoch."""
        return int(self.conn.execute(select(self.now)).scalar_one())

    def new_id(self) -> UUID:
        """Return a version 7 UUID."""
        return self.context.new_id()


def change_listener(
    change: Callable[..., None],
    conn: Connection,
    name: str,
    listener: Callable[..., Any],
    **options: bool,
) -> None:
    """Apply ``event.listen`` or ``event.remove`` to one connection."""
    try:
        change(conn, name, listener, **options)
    except InvalidRequestError:
        # Old releases of SQLAlchemy 2.0 reject a connection whose engine is derived from another.
        joined: Any = conn.dispatch
        conn.dispatch = joined.local
        try:
            change(conn, name, listener, **options)
        finally:
            conn.dispatch = joined.local._join(joined.parent)


@contextmanager
def connect_separately(engine: Engine) -> Iterator[Connection]:
    """Open a PostgreSQL connection at READ COMMITTED as the engine would, but outside its pool."""
    pool = engine.pool.recreate()
    try:
        try:
            conn = Connection(engine, pool.connect())
        except connect_errors(engine) as e:
            failure = ConnectionError(f"no usable connection ({e!r})")
            raise failure_of(failure, is_committing=False) from failure
        with conn:
            # Not as an option: SQLAlchemy fails to restore a level spelled like "REPEATABLE_READ".
            driver: Any = conn.connection.dbapi_connection
            driver.commit()  # a listener of the application may have begun a transaction
            engine.dialect.set_isolation_level(driver, "READ COMMITTED")
            yield conn
    finally:
        pool.dispose()


def reported_pid(connection: Any) -> int | None:
    """Return the process id that a DBAPI connection to PostgreSQL got at its login, if the driver reveals it."""
    driver = getattr(connection, "driver_connection", connection)
    if hasattr(driver, "get_server_pid"):
        return int(driver.get_server_pid())
    return int(driver.info.backend_pid) if hasattr(driver, "info") else None


def is_behind_pooler(connection: Any) -> bool:
    """Return whether a DBAPI connection to PostgreSQL was given an invented process id, as poolers do."""
    with closing(connection.cursor()) as cursor:
        cursor.execute("SELECT pg_catalog.pg_backend_pid()")
        return bool(cursor.fetchone()[0] != reported_pid(connection))
