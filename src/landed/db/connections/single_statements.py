"""Connections on which one statement of Landed's bookkeeping commits by itself.

Such a statement saves ``BEGIN``, the statement with the settings, and ``COMMIT``. Its settings must then last
for the session. So a connection gets them only if it leads straight to the server, and it loses them at any
checkout that has not asked to keep them. Neither a pooler's other clients nor the application's code see them.

``python -m benchmarks.fast_paths single_statements`` measures the gain.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from contextvars import ContextVar
from typing import Any, Final, NamedTuple

from sqlalchemy import Connection, QueuePool
from sqlalchemy.exc import DisconnectionError
from sqlalchemy.pool import ConnectionPoolEntry

from landed.db.connections.connection import reported_pid

LOCK_WAIT_S: Final = 0.1
"""The session's lock timeout. Work that needs longer is repeated in a transaction."""
KEEPS_SETTINGS: Final = ContextVar("landed_keeps_settings", default=False)
"""Whether the current checkout accepts a connection that has the settings."""
_CHANGES: Final = "landed_session_changes"
_IS_REFUSED: Final = "landed_refuses_settings"
_PREPARE_AFTER: Final = 5
"""psycopg's default number of executions before it prepares a statement."""
_AT_LEAST: Final = {
    "synchronous_commit": ("'off', 'local'", "on"),
    "client_min_messages": ("'error'", "warning"),  # see standby.py
}
"""The settings that keep their value, unless it is one of these."""


class _Changes(NamedTuple):
    """What a connection had before ``configure_session``."""

    settings: Mapping[str, str | None]
    """``None`` stands for the default, so that the session follows the server's configuration again."""
    attributes: Mapping[str, Any]
    """Those of the driver's connection."""


@contextmanager
def autocommitting(conn: Connection) -> Iterator[bool]:
    """Let each statement of the block commit by itself. Yield ``False`` if a transaction has begun."""
    # Not isolation_level="AUTOCOMMIT": SQLAlchemy would then reset the connection to the level of the
    # application's engine.
    driver: Any = conn.connection.dbapi_connection
    try:
        driver.autocommit = True
    except conn.dialect.loaded_dbapi.Error:  # a listener of the application has begun one
        is_allowed = False
    else:
        is_allowed = True
    try:
        yield is_allowed
    finally:
        if is_allowed and not conn.invalidated:
            driver.autocommit = False


def has_session_settings(conn: Connection) -> bool:
    """Return whether a connection has the settings of ``configure_session``."""
    return _CHANGES in conn.info


def configure_session(conn: Connection, settings: Mapping[str, object]) -> bool:
    """Give a connection in autocommit mode durable commits and ``settings``. Return whether it may have them."""
    if _IS_REFUSED in conn.info or not _can_keep_settings(conn):
        return False
    pid = reported_pid(conn.connection.dbapi_connection)
    values = {name: f"'{value}'" for name, value in settings.items()}
    for name, (weak, value) in _AT_LEAST.items():
        values[name] = f"CASE WHEN old.{name} IN ({weak}) THEN '{value}' ELSE old.{name} END"
    current = ", ".join(f"pg_catalog.current_setting('{name}') AS {name}" for name in values)
    own = (f"nullif(old.{name}, pg_catalog.set_config('{name}', NULL, false))" for name in values)
    new = (f"pg_catalog.set_config('{name}', {value}, false)" for name, value in values.items())
    # A row factory may need distinct names.
    columns = (f"{column} AS c{place}" for place, column in enumerate([*own, *new]))
    try:
        # A pooler invents the process id that it reports.
        row = conn.exec_driver_sql(
            f"SELECT {', '.join(columns)} FROM (SELECT {current} OFFSET 0) old"  # noqa: S608  # constants
            f" WHERE pg_catalog.pg_backend_pid() = {pid or 'NULL'}"
        ).first()
    except BaseException:
        conn.invalidate()  # it may have the settings
        raise
    if row is None:
        conn.info[_IS_REFUSED] = True
        return False
    conn.info[_CHANGES] = _Changes(dict(zip(values, row, strict=False)), _allow_preparing(conn))
    return True


def _can_keep_settings(conn: Connection) -> bool:
    """Return whether a connection will be used again, and no listener of the application could reset it."""
    pool = conn.engine.pool
    events = pool.dispatch
    listeners = (*events.checkout, *events.reset, *events.checkin, *conn.dispatch.engine_connect)
    return isinstance(pool, QueuePool) and all(
        getattr(listener, "__module__", "").startswith(("sqlalchemy.", "landed."))
        for listener in listeners
    )


def _allow_preparing(conn: Connection) -> dict[str, Any]:
    """Undo the defaults with which Django provides for a pooler, and return them."""
    driver: Any = conn.connection.dbapi_connection
    if conn.dialect.driver != "psycopg" or conn.dialect.is_async:
        return {}
    if not driver.cursor_factory.__module__.startswith("django."):
        return {}
    attributes = {name: getattr(driver, name) for name in ("cursor_factory", "prepare_threshold")}
    driver.cursor_factory = conn.dialect.loaded_dbapi.Cursor
    driver.prepare_threshold = _PREPARE_AFTER
    return attributes


def restore_session(connection: Any, entry: ConnectionPoolEntry, *_: object) -> None:
    """Undo ``configure_session`` unless ``KEEPS_SETTINGS`` is set. This is a listener for ``checkout``."""
    if _CHANGES not in entry.info or KEEPS_SETTINGS.get():
        return
    settings, attributes = entry.info.pop(_CHANGES)
    restored = ", ".join(
        f"pg_catalog.set_config('{name}', {'NULL' if value is None else f"'{value}'"}, false)"
        for name, value in settings.items()
    )
    try:
        connection.autocommit = True
        with closing(connection.cursor()) as cursor:
            cursor.execute(f"SELECT pg_catalog.concat({restored})")
        connection.autocommit = False
    except Exception as e:
        raise DisconnectionError from e
    for name, value in attributes.items():
        setattr(connection, name, value)
