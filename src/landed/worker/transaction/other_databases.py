"""Enqueuing through a session that is not on the database of Landed's sessionmaker."""

from __future__ import annotations

import os
from contextvars import ContextVar
from typing import Any, Final
from weakref import WeakSet

from sqlalchemy import URL, Connection, Pool, inspect

from landed._internal.errors import ConfigurationError
from landed.db.tables import meta
from landed.db.types import schema_on

FROM_TEST_CLIENT: Final = ContextVar("landed_from_test_client", default=False)
"""Whether FastAPI's ``TestClient`` sent the request. Its mere import does not prove a test."""
_pools_with_tables: Final[WeakSet[Pool]] = WeakSet()


def is_other_database(bind: Any, own_bind: Any) -> bool:
    """Return whether two engines or connections have different addresses. ``own_bind`` may be ``None``."""
    url = getattr(getattr(own_bind, "engine", None), "url", None)
    return url is not None and _address(bind.engine.url) != _address(url)


def _address(url: URL) -> tuple[object, ...]:
    return url.get_backend_name(), url.host or url.query.get("host"), url.port, url.database


def is_test_running() -> bool:
    """Return whether pytest or FastAPI's ``TestClient`` runs the application."""
    return "PYTEST_CURRENT_TEST" in os.environ or FROM_TEST_CLIENT.get()


def check_has_tables(conn: Connection) -> None:
    """Raise ``ConfigurationError`` unless a second address, such as a pooler's, leads to Landed's tables."""
    if conn.engine.pool not in _pools_with_tables and not inspect(conn).has_table(
        meta.name, schema_on(conn)
    ):
        raise ConfigurationError(
            f"This session's database, {conn.engine.url.database}, is not the one that Landed was given, "
            "so no worker would run the work. Use a session from Landed's sessionmaker. In a test, use "
            "landed.testing.harness."
        )
    _pools_with_tables.add(conn.engine.pool)
