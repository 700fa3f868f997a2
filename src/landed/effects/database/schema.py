"""Where the tables lie: on PostgreSQL in a schema of their own, which every statement names.

So a search path cannot lead a statement to a table that another user of the database planted, and the
service's own migrations do not meet ours. In a SQLite file there is one schema, which is called ``main``.
"""

from __future__ import annotations

from typing import Any, Final

from sqlalchemy import Connection, inspect, text
from sqlalchemy.dialects.sqlite.base import SQLiteIdentifierPreparer
from sqlalchemy.schema import CreateSchema

PREFIX: Final = "landed_"
SCHEMA: Final = "landed"

_LOCK: Final = 0x6C64_7363_6865_6D61
"""Key of the lock that migrations take; those of the log, which make the same schema, take it as well."""


def schema_on(conn: Connection) -> str | None:
    """The schema, for questions to this database about our tables."""
    return SCHEMA if conn.dialect.name == "postgresql" else None


def begin_migration(conn: Connection) -> None:
    """On PostgreSQL, one process migrates at a time, and the schema is made where it is missing."""
    if conn.dialect.name != "postgresql":
        return
    conn.execute(text(f"SELECT pg_catalog.pg_advisory_xact_lock({_LOCK})"))
    if not inspect(conn).has_schema(SCHEMA):
        conn.execute(CreateSchema(SCHEMA))


def _is_landed(named: Any) -> bool:
    return bool(named.schema == SCHEMA and named.name.startswith(PREFIX))


def _schema_on_sqlite(named: Any) -> Any:
    return "main" if _is_landed(named) else named.schema


def _with_schema_translate(preparer: Any, schemas: Any) -> Any:
    """Keep Landed's tables in ``main`` on a connection that has the application's schema_translate_map."""
    translating = _translate(preparer, schemas)
    translated = translating.schema_for_object
    translating.schema_for_object = lambda named: "main" if _is_landed(named) else translated(named)
    return translating


# SQLAlchemy asks this while it writes a statement's text, which it then keeps: a run costs nothing more.
# A schema_translate_map would cost each run, and would have to be set on connections that are the user's.
SQLiteIdentifierPreparer.schema_for_object = staticmethod(_schema_on_sqlite)
_translate: Final[Any] = SQLiteIdentifierPreparer._with_schema_translate
SQLiteIdentifierPreparer._with_schema_translate = _with_schema_translate  # type: ignore[method-assign]
