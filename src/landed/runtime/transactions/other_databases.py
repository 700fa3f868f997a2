"""Enqueuing through a session that is not on the database of Landed's sessionmaker."""

from __future__ import annotations

import os
from contextvars import ContextVar
from typing import Any, Final
from weakref import WeakKeyDictionary

from sqlalchemy import URL, Connection, Engine, Pool, inspect
from sqlalchemy.ext.asyncio import AsyncEngine

from landed.base.errors import ConfigurationError
from landed.db import key_values
from landed.db.schema.namespace import schema_on
from landed.db.schema.tables import INSTALLATION, meta
from landed.db.sessions.roles import as_login_role, restricted_role

FROM_TEST_CLIENT: Final = ContextVar("landed_from_test_client", default=False)
"""Whether FastAPI's ``TestClient`` sent the request. Production code may import that class too."""
_installations: Final[WeakKeyDictionary[Pool, str | None]] = WeakKeyDictionary()


def is_other_database(bind: Any, own_bind: Any) -> bool:
    """Return whether two engines or connections have different addresses. ``own_bind`` may be ``None``."""
    url = getattr(getattr(own_bind, "engine", None), "url", None)
    return url is not None and _address(bind.engine.url) != _address(url)


def _address(url: URL) -> tuple[object, ...]:
    host, port = url.host or url.query.get("host"), url.port or url.query.get("port")
    return url.get_backend_name(), host, str(port), url.database


def is_test_running() -> bool:
    """Return whether pytest or FastAPI's ``TestClient`` runs the application."""
    return "PYTEST_CURRENT_TEST" in os.environ or FROM_TEST_CLIENT.get()


def read_installation(conn: Connection) -> str | None:
    """Return the id that the database got at its first migration, or ``None`` without Landed's tables."""
    with as_login_role(conn, restricted_role(conn)):  # a tenant's role may not read the table
        has_tables = inspect(conn).has_table(meta.name, schema_on(conn))
        return key_values.read(conn, INSTALLATION) if has_tables else None


def check_installation(conn: Connection, own: Engine | AsyncEngine, own_id: str | None) -> None:
    """Raise ``ConfigurationError`` unless a second engine, such as a pooler's, reaches Landed's database.

    It is not enough that a database has Landed's tables, because it derives its keys from its own id and secret.
    Equal URLs prove nothing, because ``creator=`` and ``connect_args=`` can name the server.
    """
    pool = conn.engine.pool
    if pool is own.pool or _installations.get(pool) == own_id:
        return
    _installations[pool] = read_installation(conn)
    if _installations[pool] != own_id:
        raise ConfigurationError(
            f"This session's database, {_describe(conn.engine.url)}, is not the one that Landed was given, "
            f"{_describe(own.url)}. Either no worker would run the work, or it could run twice. Use a session "
            "from Landed's sessionmaker, and give each database its own processes. In a test, use "
            "landed.testing.harness."
        )


def _describe(url: URL) -> str:
    # The query can hold a password, which SQLAlchemy does not hide.
    return str(url.set(query={key: url.query[key] for key in ("host", "port") if key in url.query}))
