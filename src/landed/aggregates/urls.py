"""The default location of an application's event log, derived from its database.

The log uses psycopg, whatever the application's driver is. So it cannot take its connections from the
application, and asks for the application's current settings before it opens each of its own.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping
from contextlib import closing
from inspect import iscoroutine
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urlencode

from sqlalchemy import URL, Engine
from sqlalchemy.dialects.postgresql.psycopg import PGDialect_psycopg
from sqlalchemy.ext.asyncio import AsyncEngine

from landed._internal.errors import ConfigurationError
from landed._internal.process import run_coroutine
from landed.db.engines import configured_arguments, run_connect_hooks, sync_engine_of
from landed.log.postgres.dsn import ConnectParameters, list_parameters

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
        *("connection_class", "record_class", "connection_factory"),
    }
)
"""Arguments of psycopg and asyncpg that do not affect where or how securely a connection is made."""
_SPECIAL: Final = re.compile(r"[\\\s]")


class LogLocation(NamedTuple):
    """Where an event log is, and how to connect to it."""

    url: str | Callable[[], str]
    """A URL that ``landed.log.connect`` accepts, or a function that returns one."""
    parameters: ConnectParameters = dict


def default_log_url(engine: Engine | AsyncEngine) -> str | None:
    """Return the default event log URL for an application that passed none to its ``Store``.

    With PostgreSQL, the log is stored in the application's database. With SQLite, it is stored in a
    separate file next to the database file. None of the application's connect code is called.

    Returns:
        ``None`` if the engine's database cannot hold a log.

    Raises:
        ConfigurationError: The engine has settings that the log's own connections cannot use.
    """
    source = sync_engine_of(engine)
    if source.dialect.name != "postgresql":
        return log_url_for(source.url)
    arguments = configured_arguments(source)
    if arguments is None and source.dialect.is_async:
        raise _not_transferable("async_creator")
    if arguments is None:  # its creator provides all settings
        return _libpq_url(_DIALECT().create_connect_args(source.url)[1])
    args, kwargs = arguments
    if callable(kwargs.get("password")):
        del kwargs["password"]
    return _libpq_url(_to_libpq(source, args, kwargs))


def current_parameters(engine: Engine | AsyncEngine) -> dict[str, str]:
    """Return libpq's parameters for a connection like the one that an engine would open now.

    This calls the engine's ``do_connect`` listeners, its ``creator``, and asyncpg's password function.

    Raises:
        ConfigurationError: The log's own connections cannot use the result.
    """
    source = sync_engine_of(engine)
    hook_result = run_connect_hooks(source)
    if not isinstance(hook_result, tuple):
        with closing(hook_result):
            return _read_parameters(hook_result)
    args, kwargs = hook_result
    if callable(kwargs.get("password")):
        password = kwargs["password"]()
        kwargs["password"] = run_coroutine(password) if iscoroutine(password) else password
    return _as_strings(_to_libpq(source, args, kwargs))


def locate_django_log(alias: str | None, close: Callable[[], None]) -> LogLocation:
    """Return the location of the log for a Django project, derived from its database settings.

    ``close`` closes the log. It is called before a test runner drops the database.
    """
    from landed.frameworks.django import connection  # noqa: PLC0415  # optional

    def find_url() -> str:
        connection.close_before_test_teardown(close)
        url = log_url_for(connection.database_url(alias))
        if url is None:
            raise ConfigurationError(NO_LOG)
        return url

    return LogLocation(find_url, lambda: _as_strings(connection.connect_parameters(alias)))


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


def _to_libpq(source: Engine, args: list[Any], kwargs: dict[str, Any]) -> dict[str, Any]:
    """Translate the arguments of a driver's ``connect`` to libpq's parameters."""
    if args not in ([], [""]):
        raise _not_transferable("a positional argument of connect()")
    return _from_asyncpg(kwargs) if source.dialect.driver == "asyncpg" else kwargs


def _read_parameters(connection: Any) -> dict[str, str]:
    """Return the parameters of an open connection of psycopg or psycopg2."""
    info = getattr(connection, "info", None)
    if not hasattr(info, "password"):
        raise _not_transferable(f"a creator or listener that returns a {type(connection).__name__}")
    assert info is not None
    reported = info.get_parameters() if hasattr(info, "get_parameters") else info.dsn_parameters
    supported = list_parameters()  # psycopg2 may have a newer libpq
    parameters = {name: value for name, value in reported.items() if value and name in supported}
    return _as_strings({**parameters, "password": info.password or None})


def _as_strings(arguments: Mapping[str, Any]) -> dict[str, str]:
    return {
        name: str(value)
        for name, value in arguments.items()
        if value is not None and name not in _CLIENT_SIDE
    }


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
    options = _as_strings(arguments)
    user, password, name = [
        quote(options.pop(part, ""), "") for part in ("user", "password", "dbname")
    ]
    login = f"{user}:{password}@" if password else f"{user}@"
    return f"postgresql://{login}/{name}?{urlencode(options, quote_via=quote)}"


def _not_transferable(setting: str) -> ConfigurationError:
    return ConfigurationError(
        f"Aggregates are stored in a log that opens its own connections, and cannot use your engine's "
        f"setting: {setting}. Pass the log's URL with equivalent settings: "
        'Store(landed, "postgresql://user@host/database?sslmode=verify-full&sslrootcert=ca.pem").'
    )
