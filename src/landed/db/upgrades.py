"""Upgrades of existing tables on PostgreSQL, beside the application's traffic.

Small tables are indexed while they are locked. For large ones, indexes are built concurrently between short
transactions. Such a build waits for every older snapshot in the database, so a process that waits for its
turn polls, and keeps no transaction open.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Final

from sqlalchemy import Connection, Engine, event, text
from sqlalchemy.exc import DBAPIError

from landed._internal.errors import StorageError
from landed.db import scripts
from landed.db.connection import DURABLE, connect_separately, is_behind_pooler, is_lock_timeout
from landed.db.roles import set_role

_LOG: Final = logging.getLogger("landed")
"""Progress is logged as a warning, which Python shows by default. A start would otherwise seem to hang."""
_TURN: Final = 0x6C64_7570_6772_6164
"""An advisory lock. It is not the one for creating tables, for which processes wait with a snapshot."""
_TURN_HOLDER: Final = """
SELECT l.pid, EXISTS (SELECT FROM pg_catalog.pg_stat_progress_create_index WHERE datid = d.oid) AS is_building
FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_database d ON d.oid = l.database
WHERE d.datname = pg_catalog.current_database() AND l.locktype = 'advisory' AND l.granted
  AND (l.classid::bigint << 32 | l.objid::bigint) = :turn
"""
_PAUSE: Final = "SELECT pg_catalog.pg_sleep(0.1)"
_TIMEOUT_S: Final = """SELECT extract(epoch FROM
  coalesce(nullif(pg_catalog.current_setting('landed.migration_timeout', true), ''), '60 s')::interval)"""
# The build of a killed process continues on the server, in several transactions.
_BLOCKERS: Final = """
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
_BUILD_SETTINGS: Final = """SELECT pg_catalog.set_config('role', current_user, false),
  pg_catalog.set_config('statement_timeout', '0', false), pg_catalog.set_config('lock_timeout', :ms, false)"""


def upgrade(engine: Engine, version: int, *, role: str | None = None) -> None:
    """Bring the tables from the previous version to ``version``, unless another process has done so.

    This opens two connections outside the engine's pool, which switch to ``role`` if it is given.

    Raises:
        StorageError: A long transaction prevents the build of an index, or another upgrade is stuck.
        DBAPIError: A statement failed, or a table could not be locked.
    """
    with _connect(engine, role) as conn:
        timeout_s = float(conn.scalar(text(_TIMEOUT_S)))
        _take_turn(conn, timeout_s)
        stored = "SELECT max(version) FROM landed.landed_migrations WHERE tables = 'core'"
        if conn.scalar(text(stored)) >= version:
            return
        _LOG.warning("Upgrading Landed's tables to schema version %d.", version)
        script = "postgresql", "application", version
        is_large = conn.scalar(text(f"SELECT {scripts.is_large_sql(*script) or 'false'}"))
        # This transaction keeps the turn. A pooler would lose track of a lock of the session.
        execute_all(conn, ["SET LOCAL idle_in_transaction_session_timeout = 0"])
        with _connect(engine, role) as builder:
            if is_large:
                _wait_for_older_transactions(builder, timeout_s)
            for phase in scripts.read_phases(*script, is_concurrent=is_large):
                if phase.index_name is None:
                    _commit(builder, phase.statements)
                else:
                    _LOG.warning(
                        "Building the index %s. The application keeps working.", phase.index_name
                    )
                    _build_index(builder, phase.statements, timeout_s)
        with suppress(DBAPIError):  # a pooler may have closed this idle connection
            conn.rollback()


def can_upgrade_beside(conn: Connection) -> bool:
    """Return whether a connection holds no lock or snapshot for which ``upgrade`` could wait forever."""
    is_untouched = conn.scalar(text(_IS_UNTOUCHED))
    driver: Any = conn.connection.dbapi_connection
    return bool(driver.autocommit or (is_untouched and release_snapshot(conn)))


def release_snapshot(conn: Connection) -> bool:
    """Keep an open transaction from delaying the build of an index. Return whether its level allows that."""
    # A driver can keep the snapshot of a query until its next statement, and this one takes none.
    return bool(conn.scalar(text("SHOW transaction_isolation")) == "read committed")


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
        if role is not None:
            # In each transaction, because a pooler would pass the role of a session on to other clients.
            event.listen(conn, "begin", partial(set_role, role=role))
        yield conn


def _take_turn(conn: Connection, timeout_s: float) -> None:
    """Wait for another process's upgrade, for as long as it builds indexes or may still get its locks."""
    until_s = None
    while not conn.scalar(text(f"SELECT pg_catalog.pg_try_advisory_xact_lock({_TURN})")):
        if until_s is None:
            _LOG.warning("Waiting for another process, which is upgrading Landed's tables.")
        holder = conn.execute(text(_TURN_HOLDER), {"turn": _TURN}).first()
        if until_s is None or holder is None or holder.is_building:
            # It waits once for older transactions, and once for its lock.
            until_s = time.monotonic() + 2 * timeout_s
        elif time.monotonic() >= until_s:
            raise StorageError(
                "Another process has begun to upgrade Landed's tables, and has not finished. Blocking "
                f"process id: {holder.pid}. The previous release keeps working. Migrate again when it has ended."
            )
        execute_all(conn, [_PAUSE])
        conn.rollback()


def _wait_for_older_transactions(conn: Connection, timeout_s: float) -> None:
    """Wait for what a build would wait for, and name it if that takes too long."""
    until_s = time.monotonic() + timeout_s
    blockers = set(conn.execute(text(_BLOCKERS)))
    conn.rollback()
    while blockers := blockers & set(conn.execute(text(_BLOCKERS))):
        if time.monotonic() >= until_s:
            pids = ", ".join(sorted({str(row.pid) for row in blockers}))
            raise StorageError(
                f"The migration cannot build an index beside a long transaction, "
                f"such as a backup. Blocking process ids: {pids}. The previous release keeps working. "
                "Migrate again when they have ended."
            )
        execute_all(conn, [_PAUSE])
        conn.rollback()


def _commit(conn: Connection, statements: list[str]) -> None:
    execute_all(conn, [*scripts.TRANSACTION_SETTINGS, f"SELECT {DURABLE}", *statements])
    conn.commit()


def _build_index(conn: Connection, statements: list[str], timeout_s: float) -> None:
    driver: Any = conn.connection.dbapi_connection
    try:
        with conn.begin():
            if not is_behind_pooler(driver):  # it would pass these settings on to other clients
                conn.execute(text(_BUILD_SETTINGS), {"ms": str(round(timeout_s * 1000))})
            driver.commit()
            driver.autocommit = True
            execute_all(conn, statements)
            driver.autocommit = False
    except DBAPIError as e:
        if is_lock_timeout(e):
            _wait_for_older_transactions(conn, 0)  # its error names them
        raise
