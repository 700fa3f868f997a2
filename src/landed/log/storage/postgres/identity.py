"""The log's identity and the mapping from transaction ids to feed positions.

A position is ``(transaction id + shift) * 2^18 + ordinal``. Transaction ids increase only within
one timeline of one cluster. In two cases, ``shift`` is raised so that new positions exceed all
earlier ones:

- A standby was promoted. Its transaction ids may repeat those of the old primary. It also counts
  as a restore, because even a synchronous one lacks commits whose wait was cancelled, and those were readable.
- The log was restored from a dump. Transaction ids may be much lower and the history may have
  diverged, so ``restore_epoch`` is also incremented.

The feed order therefore never changes, and no cursor is ahead of a future entry.

A pooler can replace the server under an open connection. So each read and each write compares
the ``token`` of ``SERVER`` with its value at the last ``sync_identity``, in its own transaction.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, NamedTuple
from uuid import uuid4

from sqlalchemy import Connection, text

from landed.base.errors import IncompatibleStorageError, StorageError
from landed.log.postgres.database import SAFE_PATH
from landed.log.storage.interface import LogIdentity
from landed.log.storage.postgres.schema import MARGIN, ORDINAL_BITS, TRANSACTIONS_MAX, to_uuid

SERVER: Final = f"""(SELECT
  CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.concat_ws('/',
    extract(epoch FROM pg_catalog.pg_postmaster_start_time()),
    pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_insert_lsn()), 8),
    (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()),
    pg_catalog.current_setting('synchronous_standby_names') <> '',
    pg_catalog.current_setting('fsync'), pg_catalog.current_setting('full_page_writes'),
    tableoid, log_id, restore_epoch, cluster, table_oid, timeline, shift) END AS token,
  (SELECT coalesce(pg_catalog.max(position), 0) FROM landed.landed_log_entries) AS highest,
  (pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::text::bigint + shift) << {ORDINAL_BITS} AS below,
  shift
FROM landed.landed_log WHERE only_row LIMIT 1) AS server"""
"""A subquery with one row, which every read and write includes.

- ``token`` changes whenever the server, its durability or the log may be another one. It has the server's
  start time instead of the cluster's id, which is read from a file, and which some roles may not read.
- ``highest`` is the last position, even if the feed does not show it yet.
- No new entry can appear under the position ``below``, because all earlier transactions have ended.
"""
IDENTITY_LOCK: Final = 0x6C64_6C6F_6770_6C61
"""The advisory lock that serializes ``sync_identity``."""
_NOW: Final = text("""
SELECT left(pg_walfile_name(pg_current_wal_insert_lsn()), 8), 'landed.landed_log'::regclass::oid::bigint,
  pg_current_xact_id()::text::bigint, (SELECT coalesce(max(position), 0) FROM landed.landed_log_entries),
  (SELECT oid::bigint FROM pg_database WHERE datname = current_database()),
  current_setting('synchronous_standby_names') <> ''
""")
_STORED: Final = text(
    "SELECT log_id, restore_epoch, cluster, table_oid, timeline, shift FROM landed.landed_log"
)
# Nothing reads the last two columns, but the table requires them.
_INSERT: Final = text("""
INSERT INTO landed.landed_log
  (log_id, restore_epoch, cluster, table_oid, timeline, shift, num_shards, routing_rule)
VALUES (CAST(:log_id AS text)::uuid, :epoch, :cluster, :table_oid, :timeline, 0, 1, 'aggregate_id')
ON CONFLICT DO NOTHING
""")
_UPDATE: Final = text("""
UPDATE landed.landed_log
SET restore_epoch = :epoch, cluster = :cluster, table_oid = :table_oid, timeline = :timeline, shift = :shift
""")


class ServerChangedError(StorageError):
    """The server or the log may have been replaced since the last ``sync_identity``."""

    def __init__(self) -> None:
        super().__init__("The database server has changed. Retry after its failover or restore.")


class CheckedServer(NamedTuple):
    """What ``sync_identity`` has found."""

    identity: LogIdentity
    token: str
    """The ``token`` of ``SERVER``. The identity is valid in a transaction that sees the same value."""
    highest: int
    """The highest position that is known to be stored."""
    database: int
    """The database's OID. Nothing else distinguishes a copy by ``CREATE DATABASE … TEMPLATE``."""
    waits_for_standby: bool

    def check(self, rows: Sequence[Sequence[Any]]) -> None:
        """Raise ``ServerChangedError`` unless a statement has seen this server, with all known entries.

        Its rows begin with ``token`` and ``highest`` of ``SERVER``.
        """
        if not rows or rows[0][0] != self.token or rows[0][1] < self.highest:
            raise ServerChangedError


def sync_identity(conn: Connection, known: CheckedServer | None) -> CheckedServer:
    """Detect a database restore or failover, and return the log's UUID and restore counter.

    The current server is compared with the one recorded in the ``landed_log`` row, which is
    created if it is missing. A restore increments the counter, and so does a failover. New log positions
    then skip ahead, so that no earlier position is reused.

    ``known`` is what this process saw last. A backup may have a lower counter.

    Raises:
        IncompatibleStorageError: The log's positions are exhausted.
    """
    conn.exec_driver_sql(SAFE_PATH)
    # Do not wait for a standby, so that a primary without one can still be read. This is safe: later
    # commits follow this one in the WAL and do wait.
    conn.exec_driver_sql("SET LOCAL synchronous_commit = local")
    conn.exec_driver_sql(f"SELECT pg_advisory_xact_lock({IDENTITY_LOCK})")
    cluster = _read_cluster_id(conn)
    stored = conn.execute(_STORED).first()
    timeline, table_oid, xid, highest, database, waits_for_standby = conn.execute(_NOW).one()
    server = highest, database, waits_for_standby
    place = {"cluster": cluster, "table_oid": table_oid, "timeline": timeline}
    if stored is None:
        identity = LogIdentity(uuid4(), 0)
        conn.execute(_INSERT, {**place, "log_id": str(identity.log_id), "epoch": 0})
        return CheckedServer(identity, _read_token(conn), *server)
    log_id = to_uuid(stored.log_id)
    if known is not None and known.identity.log_id != log_id:
        known = None
    seen_epoch = 0 if known is None else known.identity.restore_epoch
    is_copy = (
        stored.table_oid != table_oid
        or cluster not in ("", stored.cluster)
        or stored.timeline != timeline
        # Only a running process sees these. A higher epoch shows that another one has noticed.
        or (
            known is not None
            and (known.database != database or known.highest > highest)
            and stored.restore_epoch <= seen_epoch
        )
        # Two clusters can give a table the same OID, but transaction ids never go back in one.
        or xid + stored.shift < highest >> ORDINAL_BITS
    )
    identity = LogIdentity(log_id, stored.restore_epoch)
    if is_copy:
        identity = LogIdentity(log_id, max(stored.restore_epoch, seen_epoch) + 1)
        shift = max(highest >> ORDINAL_BITS, xid + stored.shift) + MARGIN - xid
        if xid + shift + MARGIN > TRANSACTIONS_MAX:
            raise IncompatibleStorageError(
                "This log cannot accept more writes, because it has exhausted its feed "
                f"positions (transaction number {xid + shift} is at or near the limit "
                f"of {TRANSACTIONS_MAX})."
            )
        conn.execute(_UPDATE, {**place, "epoch": identity.restore_epoch, "shift": shift})
    return CheckedServer(identity, _read_token(conn), *server)


def adopt_identity(conn: Connection, identity: LogIdentity) -> bool:
    """Store the identity of a log that is being copied. Return ``False`` if the database has a log.

    The row names no server, so the next ``sync_identity`` sees a restore.
    """
    conn.exec_driver_sql(SAFE_PATH)
    # An engine that opens the database meanwhile waits, instead of creating an empty log.
    conn.exec_driver_sql(f"SELECT pg_advisory_xact_lock({IDENTITY_LOCK})")
    values = {"log_id": str(identity.log_id), "epoch": identity.restore_epoch}
    return (
        conn.execute(_INSERT, {**values, "cluster": "", "table_oid": 0, "timeline": ""}).rowcount
        > 0
    )


def forget_server(conn: Connection) -> bool:
    """Make the next ``sync_identity`` see a restore. Return ``False`` if the database has no log."""
    conn.exec_driver_sql(SAFE_PATH)
    conn.exec_driver_sql(f"SELECT pg_advisory_xact_lock({IDENTITY_LOCK})")
    if conn.scalar(text("SELECT to_regclass('landed.landed_log') IS NULL")):
        return False
    return conn.execute(text("UPDATE landed.landed_log SET timeline = ''")).rowcount > 0


def _read_token(conn: Connection) -> str:
    return str(conn.scalar(text(f"SELECT token FROM {SERVER}")))


def _read_cluster_id(conn: Connection) -> str:
    """Return the PostgreSQL cluster's id, or an empty string if the role may not read it.

    Without the id, a restore is detected by a change in the table's OID, or by lower transaction ids.
    """
    if not conn.scalar(text("SELECT has_function_privilege('pg_control_system()', 'EXECUTE')")):
        return ""
    return str(conn.scalar(text("SELECT system_identifier FROM pg_control_system()")))
