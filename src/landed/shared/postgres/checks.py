"""Checks of a PostgreSQL server's version, durability settings and privileges."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import psycopg

from landed.shared.errors import ConfigurationError, StorageError
from landed.shared.postgres.dsn import Dsn
from landed.shared.postgres.failures import TransactionPhase, storage_error
from landed.shared.postgres.settings import transaction

VERSION_MIN: Final = 14
"""The oldest supported major version."""


class ServerSettings(NamedTuple):
    """The server settings that apply to the current session."""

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
        return psycopg.connect(dsn.conninfo, autocommit=is_autocommit)
    except psycopg.Error as e:
        raise storage_error(e, TransactionPhase.CONNECTING, doing=dsn.label) from e


def query_settings(connection: psycopg.Connection[Any]) -> ServerSettings:
    """Query and return the server's settings.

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
    except psycopg.Error as e:
        raise storage_error(e, TransactionPhase.WORKING) from e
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
    needed = [(table, right) for table, every in rights.items() for right in every.split(", ")]
    try:
        with transaction(connection):
            found = connection.execute(
                "SELECT name, kind, has_table_privilege(name, kind), quote_ident(current_user)"
                " FROM unnest(%s::text[], %s::text[]) AS needed (name, kind)",
                tuple(map(list, zip(*needed, strict=True))),
            ).fetchall()
    except psycopg.Error as e:
        raise storage_error(e, TransactionPhase.WORKING, doing="checking privileges") from e
    is_reader = not any(is_had for _, kind, is_had, _ in found if kind != "SELECT")
    missing = [
        f"GRANT {kind} ON {name} TO {role}"
        for name, kind, is_had, role in found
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
