"""The superuser's queries and temporary roles on the PostgreSQL server of a log."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

from tests.support.logs_on_postgres import LogDatabase, connect_directly, dsn


def query_server(url: str, statement: str) -> Any:
    with connect_directly(url) as connection:
        cursor = connection.execute(statement)  # type: ignore[call-overload]
        row = cursor.fetchone() if cursor.description else None
    return None if row is None else row[0]


@contextmanager
def role(place: LogDatabase, name: str, *statements: str, log: str = "") -> Iterator[str]:
    """Create a role, run the statements as the superuser, and yield the role's URL.

    The role owns the schema of a new log. With ``log``, it uses that existing log instead, and has
    only the privileges that the statements grant.
    """
    known = psycopg.conninfo.conninfo_to_dict(dsn(log).conninfo) if log else {}
    database = str(known.get("dbname") or place.new_database())
    with place.admin(database) as admin:
        admin.execute(f"CREATE ROLE {name} LOGIN")  # type: ignore[arg-type]
        if not log:
            admin.execute(f"CREATE SCHEMA landed AUTHORIZATION {name}")  # type: ignore[arg-type]
        for statement in statements:
            admin.execute(statement)  # type: ignore[arg-type]
        try:
            yield place.url(user=name, database=database)
        finally:
            admin.execute(f"DROP OWNED BY {name} CASCADE")  # type: ignore[arg-type]
            admin.execute(f"DROP ROLE {name}")  # type: ignore[arg-type]
