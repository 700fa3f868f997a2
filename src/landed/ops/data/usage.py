"""The disk space that Landed's tables use, for ``landed retention usage``."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from sqlalchemy import Connection, text
from sqlalchemy.exc import OperationalError

from landed.db.connections.failures import is_postgres
from landed.db.schema.namespace import PREFIX, SCHEMA
from landed.ops.data.retention import POLICIES

_ON_POSTGRES: Final = text(
    "SELECT relname, pg_catalog.pg_total_relation_size(oid) FROM pg_catalog.pg_class"
    " WHERE relkind = 'r' AND relnamespace = 'landed'::regnamespace"
)
_ON_SQLITE: Final = text(
    "SELECT tbl_name, sum((SELECT sum(pgsize) FROM dbstat WHERE dbstat.name = m.name))"
    " FROM sqlite_master AS m WHERE type IN ('table', 'index') GROUP BY tbl_name"
)
_WITHOUT_DBSTAT: Final = text("SELECT name, NULL FROM sqlite_master WHERE type = 'table'")


class TableUsage(NamedTuple):
    """The size of one table, and the policy that bounds it."""

    table: str
    rows: int
    bytes: int | None
    """Includes indexes and reusable space. ``None`` if SQLite was built without ``dbstat``."""
    policy: str


def usage(conn: Connection) -> list[TableUsage]:
    """Return the size of each table, largest first. Counting the rows reads every table."""
    schema = SCHEMA if is_postgres(conn.dialect) else "main"
    tables = []
    for table, size in _read_sizes(conn):
        policy = POLICIES.get(table.removeprefix(PREFIX))
        if table.startswith(PREFIX) and policy:
            rows = conn.scalar(text(f"SELECT count(*) FROM {schema}.{table}"))  # noqa: S608  # a name from POLICIES
            tables.append(TableUsage(table, rows, size, policy))
    return sorted(tables, key=lambda entry: (-(entry.bytes or 0), entry.table))


def _read_sizes(conn: Connection) -> list[Any]:
    if is_postgres(conn.dialect):
        return list(conn.execute(_ON_POSTGRES))
    try:
        return list(conn.execute(_ON_SQLITE))
    except OperationalError as e:
        if "dbstat" not in str(e.orig):
            raise
        return list(conn.execute(_WITHOUT_DBSTAT))
