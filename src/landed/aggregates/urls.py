"""The default URL of an application's event log, derived from its database."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping
from typing import Any, Final
from urllib.parse import quote, urlencode

from sqlalchemy import URL, Engine
from sqlalchemy.dialects.postgresql.psycopg import PGDialect_psycopg
from sqlalchemy.ext.asyncio import AsyncEngine

from landed._internal.errors import ConfigurationError
from landed.db.engines import connect_arguments, sync_engine_of

_DIALECT: Final[Any] = PGDialect_psycopg
NO_LOG: Final = (
    'Aggregates need a log. Pass its URL: Store(landed, "postgresql://user@host/database").'
)
_LIBPQ_NAMES: Final = {
    "database": "dbname",
    "ssl": "sslmode",
    **{name: name for name in ("host", "port", "user", "password", "passfile")},
    **{name: name for name in ("target_session_attrs", "krbsrvname", "gsslib", "service")},
}
"""The arguments of ``asyncpg.connect`` that libpq has too."""
_CLIENT_SIDE: Final = frozenset(
    {
        *("context", "autocommit", "prepare_threshold", "row_factory", "cursor_factory"),
        *("prepared_statement_cache_size", "prepared_statement_name_func", "command_timeout"),
        *("statement_cache_size", "max_cached_statement_lifetime", "max_cacheable_statement_size"),
        *("connection_class", "record_class"),
    }
)
"""Arguments of psycopg and asyncpg that do not affect where or how securely a connection is made."""
_SPECIAL: Final = re.compile(r"[\\\s]")


def default_log_url(engine: Engine | AsyncEngine | None) -> str | None:
    """Return the default event log URL for an application that passed none to its ``Store``.

    With PostgreSQL, the log is stored in the application's database. With SQLite, it is stored in a
    separate file next to the database file.

    Returns:
        ``None`` if there is no engine, or if its database cannot hold a log.

    Raises:
        ConfigurationError: The engine has settings that the log's own connections cannot use.
    """
    if engine is None:
        return None
    source = sync_engine_of(engine)
    if source.dialect.name != "postgresql":
        return log_url_for(source.url)
    arguments = connect_arguments(source)
    if arguments is None or arguments[0] not in ([], [""]):
        raise _not_transferable("creator, async_creator or do_connect")
    is_asyncpg = source.dialect.driver == "asyncpg"
    return _libpq_url(_from_asyncpg(arguments[1]) if is_asyncpg else arguments[1])


def default_django_log_url(alias: str | None, close: Callable[[], None]) -> str:
    """Return the URL of the log for a Django project, derived from its database settings.

    ``close`` closes the log. It is called before a test runner drops the database.

    Raises:
        ConfigurationError: The database is neither SQLite nor PostgreSQL.
    """
    from landed.frameworks.django import connection  # noqa: PLC0415  # optional

    connection.close_before_test_teardown(close)
    found = log_url_for(connection.database_url(alias))
    if found is None:
        raise ConfigurationError(NO_LOG)
    return found


def log_url_for(url: URL) -> str | None:
    """Derive the default event log URL from the URL of the application's database.

    Return None unless the URL is for SQLite or names a PostgreSQL database.
    """
    if url.get_backend_name() == "sqlite":
        path = url.database or ":memory:"
        return "memory:" if "memory" in path.partition(":")[2] else f"sqlite:///{quote(path)}-log"
    if url.get_backend_name() != "postgresql" or not url.database:
        return None  # unsupported database, or its name is only known to a connection hook
    return _libpq_url(_DIALECT().create_connect_args(url)[1])


def _from_asyncpg(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Translate the arguments of ``asyncpg.connect`` to libpq's."""
    translated: dict[str, Any] = {}
    for name, value in arguments.items():
        if value is None or name in _CLIENT_SIDE:
            continue
        if name == "ssl" and isinstance(value, bool):
            # True verifies the certificate and the host name against the system's authorities.
            verified = {"sslmode": "verify-full", "sslrootcert": "system"}
            translated |= verified if value else {"sslmode": "disable"}
        elif name == "server_settings":
            translated |= _from_server_settings(value)
        elif name == "timeout":
            translated["connect_timeout"] = math.ceil(float(value))
        elif name in ("host", "port") and isinstance(value, list | tuple):
            translated[name] = ",".join(map(str, value))
        elif name in _LIBPQ_NAMES and isinstance(value, str | int):
            translated[_LIBPQ_NAMES[name]] = value
        else:
            raise _not_transferable(f"{name}={type(value).__name__}(...)")
    return translated


def _from_server_settings(server_settings: Mapping[str, str]) -> dict[str, str]:
    """Translate asyncpg's ``server_settings`` to libpq's arguments."""
    translated = {}
    options = []
    for name, value in server_settings.items():
        if name == "application_name":  # PgBouncer accepts this, but rejects `options` before 1.20
            translated[name] = value
        else:
            options.append("-c " + _SPECIAL.sub(r"\\\g<0>", f"{name}={value}"))
    if options:
        translated["options"] = " ".join(options)
    return translated


def _libpq_url(arguments: Mapping[str, Any]) -> str:
    options = {n: v for n, v in arguments.items() if v is not None and n not in _CLIENT_SIDE}
    user, password, name = [
        quote(str(options.pop(part, "")), "") for part in ("user", "password", "dbname")
    ]
    login = f"{user}:{password}@" if password else f"{user}@"
    return f"postgresql://{login}/{name}?{urlencode(options, quote_via=quote)}"


def _not_transferable(setting: str) -> ConfigurationError:
    return ConfigurationError(
        f"Aggregates are stored in a log that opens its own connections, and cannot use your engine's "
        f"setting: {setting}. Pass the log's URL with equivalent settings: "
        'Store(landed, "postgresql://user@host/database?sslmode=verify-full&sslrootcert=ca.pem").'
    )
