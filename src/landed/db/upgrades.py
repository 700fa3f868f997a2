"""Upgrades of existing tables on PostgreSQL, beside the application's traffic.

Small tables are indexed while they are locked. For large ones, indexes are built concurrently between short
transactions. Such a build waits for every older snapshot in the database, so a process that waits for its
turn polls, and keeps no transaction open.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import Any, Final

from sqlalchemy import Connection, Engine, text

from landed._internal.errors import StorageError
from landed.db import scripts
from landed.db.connection import DURABLE, connect_separately, listening
from landed.db.roles import set_role

_LOG: Final = logging.getLogger("landed.migrations")
_TURN: Final = 0x6C64_7570_6772_6164
"""An advisory lock. It is not the one for creating tables, for which processes wait with a snapshot."""
_PAUSE: Final = "SELECT pg_catalog.pg_sleep(0.1)"
_TIMEOUT_S: Final = """SELECT extract(epoch FROM
  coalesce(nullif(pg_catalog.current_setting('landed.migration_timeout', true), ''), '60 s')::interval)"""
# The build of a killed process continues on the server, in several transactions.
_OBSTACLES: Final = """
SELECT a.pid, l.virtualtransaction FROM pg_catalog.pg_stat_activity a JOIN pg_catalog.pg_locks l USING (pid)
WHERE a.datname = pg_catalog.current_database() AND a.backend_xmin IS NOT NULL AND l.locktype = 'virtualxid'
  AND a.pid NOT IN (SELECT pid FROM pg_catalog.pg_stat_progress_vacuum)
UNION SELECT pid, '' FROM pg_catalog.pg_stat_progress_create_index WHERE datname = pg_catalog.current_database()
"""
_IS_UNTOUCHED: Final = """
SELECT NOT EXISTS (
  SELECT FROM pg_catalog.pg_locks
  WHERE pid = pg_catalog.pg_backend_pid() AND locktype <> 'virtualxid'
    AND (mode <> 'AccessShareLock' OR relation IN (
      SELECT oid FROM pg_catalog.pg_class
      WHERE relnamespace = 'landed'::regnamespace AND NOT pg_catalog.starts_with(relname, 'landed_migrations')
    ))
)"""
_HAS_LOCKED_QUEUE: Final = """
SELECT count(*) FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid()
  AND relation = 'landed.landed_tasks'::regclass AND mode = 'AccessExclusiveLock'
"""
_INHERITS_ROLE: Final = "SELECT pg_catalog.pg_has_role(session_user, current_user, 'USAGE')"


def upgrade(engine: Engine, version: int, *, role: str | None = None) -> None:
    """Bring the tables from the previous version to ``version``, unless another process has done so.

    This opens two connections outside the engine's pool, which switch to ``role`` if it is given.

    Raises:
        StorageError: A long transaction prevents the build of an index.
        DBAPIError: A statement failed, or a table could not be locked.
    """
    with _connect(engine, role) as conn:
        _take_turn(conn)
        stored = "SELECT max(version) FROM landed.landed_migrations WHERE tables = 'core'"
        if conn.scalar(text(stored)) >= version:
            return
        _LOG.info("Upgrading Landed's tables to schema version %d.", version)
        script = "postgresql", "application", version
        is_large = conn.scalar(text(f"SELECT {scripts.is_large_sql(*script) or 'false'}"))
        # This transaction keeps the turn. A pooler would lose track of a lock of the session.
        execute_all(conn, ["SET LOCAL idle_in_transaction_session_timeout = 0"])
        with _connect(engine, role) as builder:
            if is_large:
                _wait_for_older_transactions(builder)
            for phase in scripts.read_phases(*script, is_concurrent=is_large):
                if phase.index_name is None:
                    _commit(builder, phase.statements)
                else:
                    _LOG.info(
                        "Building the index %s. The application keeps working.", phase.index_name
                    )
                    _autocommit(builder, phase.statements)


def can_upgrade_beside(conn: Connection) -> bool:
    """Return whether a connection holds no lock or snapshot for which ``upgrade`` could wait forever."""
    is_untouched = conn.scalar(text(_IS_UNTOUCHED))
    # Last, because a driver can keep the snapshot of a query until its next statement.
    level = conn.scalar(text("SHOW transaction_isolation"))
    driver: Any = conn.connection.dbapi_connection
    return bool(driver.autocommit or (is_untouched and level == "read committed"))


def has_locked_queue(conn: Connection) -> bool:
    """Return whether a transaction already has the queue to itself, as after creating it."""
    return bool(conn.scalar(text(_HAS_LOCKED_QUEUE)))


def execute_all(conn: Connection, statements: Iterable[str]) -> None:
    """Run statements that have no parameters, whatever characters they contain."""
    for statement in statements:
        conn.exec_driver_sql(statement, execution_options={"no_parameters": True}).close()


@contextmanager
def _connect(engine: Engine, role: str | None) -> Iterator[Connection]:
    with connect_separately(engine) as conn:
        # In each transaction, because a pooler would pass the role of a session on to other clients.
        with listening(conn, "begin", partial(set_role, role=role)) if role else nullcontext():
            yield conn


def _take_turn(conn: Connection) -> None:
    is_reported = False
    while not conn.scalar(text(f"SELECT pg_catalog.pg_try_advisory_xact_lock({_TURN})")):
        if not is_reported:
            _LOG.info("Waiting for another process, which is upgrading Landed's tables.")
            is_reported = True
        execute_all(conn, [_PAUSE])
        conn.rollback()


def _wait_for_older_transactions(conn: Connection) -> None:
    """Wait for what a build would wait for, because the build itself would neither give up nor say why."""
    timeout_s = float(conn.scalar(text(_TIMEOUT_S)))
    until_s = time.monotonic() + timeout_s
    obstacles = set(conn.execute(text(_OBSTACLES)))
    conn.rollback()
    while obstacles := obstacles & set(conn.execute(text(_OBSTACLES))):
        if time.monotonic() >= until_s:
            pids = ", ".join(sorted({str(row.pid) for row in obstacles}))
            raise StorageError(
                f"The migration cannot build an index beside a transaction that has run for {timeout_s:g} s, "
                f"such as a backup. Blocking process ids: {pids}. The previous release keeps working. "
                "Migrate again when they have ended."
            )
        execute_all(conn, [_PAUSE])
        conn.rollback()


def _commit(conn: Connection, statements: list[str]) -> None:
    execute_all(conn, [*scripts.TRANSACTION_SETTINGS, f"SELECT {DURABLE}", *statements])
    conn.commit()


def _autocommit(conn: Connection, statements: list[str]) -> None:
    driver: Any = conn.connection.dbapi_connection
    with conn.begin():
        if not conn.scalar(text(_INHERITS_ROLE)):
            role = conn.scalar(text("SELECT pg_catalog.quote_ident(current_user)"))
            statements = [f"SET ROLE {role}", *statements]
        driver.commit()
        driver.autocommit = True
        execute_all(conn, statements)
        driver.autocommit = False
