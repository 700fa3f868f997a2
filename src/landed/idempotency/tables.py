"""The tables of idempotency keys and fences."""

from __future__ import annotations

from typing import Final
from weakref import WeakSet

from sqlalchemy import (
    BigInteger,
    Boolean,
    CheckConstraint,
    Column,
    Connection,
    Engine,
    Index,
    Integer,
    LargeBinary,
    MetaData,
    Pool,
    Table,
    Text,
)
from sqlalchemy.exc import OperationalError

from landed.base.encryption_keys import get_encryption_keys
from landed.db.connections.connection import connect_separately
from landed.db.connections.deadlines import Deadline, server_of
from landed.db.connections.hazards import check_hazards
from landed.db.connections.pools import Allowance, Priority
from landed.db.connections.sqlite_journal import is_locked, warn_about_journal
from landed.db.migrations import (
    TableSet,
    check_privileges,
    check_version,
    migrate_within,
    read_version,
)
from landed.db.schema.namespace import SCHEMA
from landed.db.schema.types import PAYLOAD, PAYLOAD_TEXT, partial_index

metadata: Final = MetaData(SCHEMA)

keys: Final = Table(
    "landed_idempotency_keys",
    metadata,
    Column("key_digest", LargeBinary, primary_key=True),  # of the scope and the key; never erased
    # Identifies the caller. It is empty after erasure.
    Column("scope_digest", LargeBinary, nullable=False),
    Column(
        "state",
        Text,
        CheckConstraint("state IN ('started', 'response', 'value', 'rejected', 'tombstoned')"),
        nullable=False,
    ),
    # Keyed with the idempotency key. The mark of an upload may follow its 32 bytes.
    Column("fingerprint", LargeBinary, nullable=False),
    Column("status", Integer),
    # Encrypted with the idempotency key. NULL after erasure, or if it was too large.
    Column("outcome", PAYLOAD),
    Column("recorded_at", BigInteger, nullable=False),
    Column("erased_at", BigInteger),
    # The columns below, except error_type, are NULL once the outcome is known.
    Column("token", BigInteger),  # identifies the call that may complete the row
    Column("unknown_at", BigInteger),  # from then on, the outcome is unknown
    # After unknown_at, true lets a retry run again, and NULL waits for an operator. It is never false.
    # It is also true if the client has left during a stream, which needs an operator only after a retry.
    Column("is_repeatable", Boolean),
    Column("route", Text),
    Column("path", PAYLOAD_TEXT),
    Column("caller", PAYLOAD_TEXT),
    Column("tenant", Text),
    Column("error_type", Text),  # for a stored rejection, its subclass of Rejected
    Column("error_location", Text),
    Column("cause", Text),  # requests with the same cause form one incident
    # In key order, so that new rows reuse the space of erased responses.
    sqlite_with_rowid=False,
)
"""One row for each key. Erasing its outcome reduces a row to a marker, which is permanent."""
Index("landed_idempotency_keys_to_erase", keys.c.recorded_at, **partial_index("erased_at IS NULL"))
Index(
    "landed_idempotency_keys_unresolved",
    keys.c.unknown_at,
    **partial_index("unknown_at IS NOT NULL AND is_repeatable IS NULL"),
)

fences: Final = Table(
    "landed_fences",
    metadata,
    Column("resource_digest", LargeBinary, primary_key=True),
    Column("version", BigInteger, nullable=False),
)
"""The highest applied version of each resource."""

TABLES: Final = TableSet("idempotency", metadata)

_pools_with_tables: Final[WeakSet[Pool]] = WeakSet()
"""By pool, because the engines that ``execution_options`` creates share one."""
_CREATION: Final = Allowance("creating tables", 1)


def create_tables(conn: Connection) -> None:
    """Create the tables in the caller's transaction. Concurrent calls are safe.

    Raises:
        IncompatibleStorageError: A newer version of Landed created the tables.
    """
    get_encryption_keys()  # reports an invalid encryption key now, not at the first request
    migrate_within(conn, TABLES)


def check_tables(conn: Connection) -> None:
    """Raise ``IncompatibleStorageError`` unless the tables exist and have the current version."""
    get_encryption_keys()
    check_version(conn, TABLES)


def ensure_tables(conn: Connection, *, auto_migrate: bool, is_inline: bool) -> None:
    """Create or check the tables, without taking a connection from the pool.

    Only their creation on PostgreSQL opens a second connection, so that it locks nothing for the
    rest of the caller's transaction.

    Args:
        conn: The connection that is about to use them. After its commit, call ``remember_tables``.
        auto_migrate: Create missing tables instead of raising.
        is_inline: Create them in the transaction of ``conn``, as is always done on SQLite.
    """
    engine = conn.engine
    prepare = create_tables if auto_migrate else check_tables
    if are_tables_known(engine):
        return
    if conn.dialect.name == "sqlite":
        _take_write_lock(conn)
    if is_inline or conn.dialect.name != "postgresql":
        check_hazards(conn)
        prepare(conn)
        warn_about_journal(conn)  # an application that has only `run` has no other startup
        return
    check_hazards(conn)
    check_privileges(conn, TABLES)  # without them, reading the version would fail
    if read_version(conn, TABLES) >= TABLES.newest or not auto_migrate:
        check_tables(conn)
        return
    with _CREATION.hold(Priority.NORMAL, server_of(engine).timeout_s):
        if not are_tables_known(engine):
            with Deadline(engine), connect_separately(engine) as own, own.begin():
                create_tables(own)
            remember_tables(engine)


def _take_write_lock(conn: Connection) -> None:
    """Lock SQLite before the check, because a transaction that has read cannot write after another's commit."""
    try:
        conn.exec_driver_sql("DELETE FROM main.landed_migrations WHERE 0")
    except OperationalError as e:
        if is_locked(e.orig):  # a missing table is created or reported next
            raise


def are_tables_known(engine: Engine) -> bool:
    """Return whether this process has seen the committed tables in an engine's database."""
    return engine.pool in _pools_with_tables


def remember_tables(engine: Engine) -> None:
    """Remember that an engine's database has the tables, so that later calls skip the check."""
    _pools_with_tables.add(engine.pool)


def forget_tables(engine: Engine) -> None:
    """Make the next call check again whether an engine's database has the tables."""
    _pools_with_tables.discard(engine.pool)
