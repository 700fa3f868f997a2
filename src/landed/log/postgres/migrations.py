"""Schema migrations that are safe when many processes start at once.

``CREATE ... IF NOT EXISTS`` is not safe under concurrency in PostgreSQL, so migrations take an
advisory lock. Each component (``log``, ``projection``) has its own version numbers.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final, LiteralString, NamedTuple

import psycopg

from landed._internal.schema_versions import StoredSchema, prerelease_error
from landed.log.postgres.failures import TransactionPhase, storage_error
from landed.log.postgres.settings import transaction

LOCK_KEY: Final = 0x6C64_7363_6865_6D61
"""The advisory lock for migrations. It must be the same in every process."""
LOCK_WAIT: Final = "60s"
"""Time to wait for another process's migration."""


class Migration(NamedTuple):
    """A schema migration. Never edit a released migration; add a new one."""

    number: int
    """The schema version, starting at 1."""
    sql: LiteralString
    """One or more SQL statements."""
    oldest_compatible: int = 1
    """The oldest version whose release can still use the tables after this migration."""


def migrate(
    connection: psycopg.Connection[Any],
    part: str,
    steps: Sequence[Migration],
    *,
    is_allowed: bool = True,
) -> tuple[int, ...]:
    """Apply the missing migrations in one transaction.

    If the schema is current, no CREATE privilege is needed.

    Args:
        connection: A connection with no open transaction.
        part: The component whose schema is migrated.
        steps: The migrations in order, numbered from 1.
        is_allowed: If False, raise an error instead of applying missing migrations.

    Returns:
        The numbers of the migrations that this call applied.

    Raises:
        IncompatibleStorageError: The schema is incompatible, or is outdated and ``is_allowed`` is False.
        StorageError: The database failed.
    """
    newest = steps[-1].number
    phase = TransactionPhase.WORKING
    try:
        with transaction(connection):
            stored = _read_usable_schema(connection, part, newest)
        if stored.version >= newest:
            return ()
        if not is_allowed:
            stored.check_not_too_old(part, newest, "landed migrate --database URL")
        with transaction(connection):
            connection.execute(f"SET LOCAL lock_timeout = '{LOCK_WAIT}'")
            connection.execute("SET LOCAL statement_timeout = 0")  # a migration may be slow
            connection.execute("SELECT pg_advisory_xact_lock(%s)", (LOCK_KEY,))
            _make_schema(connection)
            connection.execute(
                "CREATE TABLE IF NOT EXISTS landed.landed_schema (part text NOT NULL,"
                " number integer NOT NULL, oldest_compatible integer NOT NULL,"
                " applied_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (part, number))"
            )
            stored = _read_usable_schema(connection, part, newest)
            missing = [step for step in steps if step.number > stored.version]
            for step in missing:
                connection.execute(step.sql)
                connection.execute(
                    "INSERT INTO landed.landed_schema (part, number, oldest_compatible) VALUES (%s, %s, %s)",
                    (part, step.number, step.oldest_compatible),
                )
            phase = TransactionPhase.COMMITTING
    except psycopg.Error as error:
        raise storage_error(error, phase, operation=f"migrating the {part} tables") from error
    return tuple(step.number for step in missing)


def grant(connection: psycopg.Connection[Any], statements: Sequence[str]) -> None:
    """Run GRANT statements in one transaction.

    Raises:
        StorageError: The database failed.
    """
    try:
        with transaction(connection):
            for statement in statements:
                connection.execute(statement.encode())
    except psycopg.Error as error:
        raise storage_error(
            error, TransactionPhase.WORKING, operation="granting privileges"
        ) from error


def _make_schema(connection: psycopg.Connection[Any]) -> None:
    """Create the ``landed`` schema if it is missing. An existing one needs no CREATE privilege."""
    if connection.execute("SELECT to_regnamespace('landed')").fetchone() == (None,):
        # Another component may create it concurrently, under a different lock.
        with (
            suppress(psycopg.errors.DuplicateSchema, psycopg.errors.UniqueViolation),
            connection.transaction(),
        ):
            connection.execute("CREATE SCHEMA landed")


def _read_usable_schema(
    connection: psycopg.Connection[Any], part: str, newest: int
) -> StoredSchema:
    """Return the version of tables that this release can use, create or upgrade."""
    columns = connection.execute(
        "SELECT attname::text FROM pg_catalog.pg_attribute"
        " WHERE attrelid = to_regclass('landed.landed_schema')"
    ).fetchall()
    if not columns:
        return StoredSchema()
    if ("oldest_compatible",) not in columns:
        raise prerelease_error()
    latest = connection.execute(
        "SELECT number, oldest_compatible FROM landed.landed_schema WHERE part = %s ORDER BY number DESC",
        (part,),
    ).fetchone()
    stored = StoredSchema() if latest is None else StoredSchema(*latest)
    stored.check_not_too_new(part, newest)
    return stored
