"""How tables come to be, and are brought up to date.

A database without them gets them as they are declared now. One that has them goes through the numbered
steps that it lacks: after a release, each change of a declared table needs such a step.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

from sqlalchemy import (
    Column,
    Connection,
    DateTime,
    Engine,
    Integer,
    MetaData,
    Table,
    Text,
    delete,
    func,
    insert,
    inspect,
    select,
)
from sqlalchemy.schema import CreateTable

from landed.effects.database.schema import PREFIX, SCHEMA, begin_migration, schema_on
from landed.effects.database.session import is_postgres, transact
from landed.effects.database.tables import metadata
from landed.shared.errors import IncompatibleStorageError

applied: Final = Table(
    PREFIX + "migrations",
    MetaData(SCHEMA),
    Column("tables", Text, primary_key=True),
    Column("version", Integer, primary_key=True, autoincrement=False),
    Column("applied_at", DateTime(timezone=True), server_default=func.current_timestamp()),
)
"""Which versions a database had, by set of tables."""


class TableSet(NamedTuple):
    """Tables that are made and brought up to date together."""

    name: str
    metadata: MetaData
    steps: tuple[Callable[[Connection], None], ...] = ()
    """What was changed after a release: the first step leads from version 1 to version 2."""

    @property
    def newest(self) -> int:
        """The version that this release needs."""
        return 1 + len(self.steps)


CORE: Final = TableSet("core", metadata)


def migrate(engine: Engine, tables: TableSet = CORE) -> int:
    """Make the tables or bring them up to date, in one transaction; safe from many replicas at once.

    Returns the version that was found: 0 if there were none.

    Raises:
        StorageForeignError: a newer version wrote this database.
        StorageError: the database failed; nothing was applied.
    """
    return transact(engine, lambda conn: migrate_within(conn, tables))


def migrate_within(conn: Connection, tables: TableSet) -> int:
    """As ``migrate``, within a transaction that you commit."""
    if is_postgres(conn.dialect) and version(conn, tables) == tables.newest:
        return tables.newest  # this needs no right to create anything
    begin_migration(conn)
    conn.execute(CreateTable(applied, if_not_exists=True))
    # Removes nothing. On SQLite this transaction is the only one that writes from here on.
    conn.execute(delete(applied).where(applied.c.version < 0))
    found = version(conn, tables)
    if found == tables.newest:
        return found
    if found > tables.newest:
        check_version(conn, tables)
    if found == 0:
        tables.metadata.create_all(conn, checkfirst=False)
    else:
        for step in tables.steps[found - 1 :]:
            step(conn)
    conn.execute(insert(applied).values(tables=tables.name, version=tables.newest))
    return found


def version(conn: Connection, tables: TableSet = CORE) -> int:
    """Which version of these tables the database has; 0 if it has none."""
    if not inspect(conn).has_table(applied.name, schema_on(conn)):
        return 0
    newest = select(func.max(applied.c.version)).where(applied.c.tables == tables.name)
    return conn.execute(newest).scalar() or 0


def check_version(conn: Connection, tables: TableSet = CORE) -> None:
    """Refuse to work on tables of another version.

    Raises:
        StorageForeignError: saying what to do.
    """
    found, newest = version(conn, tables), tables.newest
    if found > newest:
        raise IncompatibleStorageError(
            f"the {tables.name} tables of this database have version {found}, made by a newer "
            f"release; this one knows {newest}. Upgrade it"
        )
    if found < newest:
        raise IncompatibleStorageError(
            f"the {tables.name} tables of this database have version {found}, this release needs "
            f"{newest}: run 'landed migrate --database URL'"
        )
