"""Where Landed's tables are in a database, with the privileges on them.

On PostgreSQL, the tables have their own schema, and every statement names it. The search path
therefore cannot redirect a statement to another user's table, and the application's migrations do
not see Landed's tables. On SQLite, the tables are in ``main``.
"""

from __future__ import annotations

from typing import Final

from sqlalchemy import Connection, Dialect, MetaData, Table, inspect, text
from sqlalchemy.schema import CreateSchema

PREFIX: Final = "landed_"
SCHEMA: Final = "landed"

_LOCK: Final = 0x6C64_7363_6865_6D61
"""The advisory lock for migrations. The event log's migrations use the same lock and schema."""


def schema_on(conn: Connection) -> str | None:
    """Return the schema name to use when inspecting Landed's tables."""
    return SCHEMA if conn.dialect.name == "postgresql" else None


def begin_migration(conn: Connection) -> None:
    """Acquire the migration lock and create the schema if it is missing. Does nothing on SQLite."""
    if conn.dialect.name != "postgresql":
        return
    conn.execute(text(f"SELECT pg_catalog.pg_advisory_xact_lock({_LOCK})"))
    if not inspect(conn).has_schema(SCHEMA):
        conn.execute(CreateSchema(SCHEMA))


def try_begin_migration(conn: Connection) -> bool:
    """Acquire the migration lock, or return ``False`` if another transaction has it. SQLite has no such lock."""
    query = text(f"SELECT pg_catalog.pg_try_advisory_xact_lock({_LOCK})")
    return conn.dialect.name != "postgresql" or bool(conn.scalar(query))


def use_main_schema(dialect: Dialect) -> None:
    """Make one SQLite engine find Landed's tables in its main database. Does nothing on PostgreSQL.

    Call it before the engine first runs a statement on them. It is safe to call this more than once.
    """
    # SQLAlchemy calls this only when it compiles a statement, and caches the result. A
    # schema_translate_map would add a cost to every execution, and the application may replace it.
    preparer = dialect.identifier_preparer
    if dialect.name == "sqlite" and "quote_schema" not in vars(preparer):
        quote = preparer.quote_schema
        vars(preparer)["quote_schema"] = lambda name: "main" if name == SCHEMA else quote(name)


def privileges_of(table: Table) -> tuple[str, ...]:
    """Return the privileges that an application needs on a table, such as ``SELECT``."""
    withheld = table.info.get("withheld", ())
    return tuple(
        privilege
        for privilege in ("SELECT", "INSERT", "UPDATE", "DELETE")
        if privilege not in withheld
    )


def withhold_privileges(table: Table, *privileges: str) -> None:
    """Record that an application does not need these privileges on a table."""
    table.info["withheld"] = (*table.info.get("withheld", ()), *privileges)


metadata: Final = MetaData(SCHEMA)
