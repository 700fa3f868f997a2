"""The settings of the log's transactions, and checks of the server's version, durability and privileges."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

import psycopg

from landed._internal.errors import ConfigurationError, StorageError
from landed.log.postgres.dsn import Dsn
from landed.log.postgres.failures import TransactionPhase, storage_error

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
        raise storage_error(error, TransactionPhase.CONNECTING, operation=dsn.label) from error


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
        raise storage_error(
            error, TransactionPhase.WORKING, operation="checking privileges"
        ) from error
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
