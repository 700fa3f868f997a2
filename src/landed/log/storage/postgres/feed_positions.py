"""The log's identity and the mapping from transaction ids to feed positions.

A position is ``(transaction id + shift) * 2^18 + ordinal``. Transaction ids increase only within
one timeline of one cluster. In two cases, ``shift`` is raised so that new positions exceed all
earlier ones:

- A standby was promoted. Its transaction ids may repeat those of the old primary.
- The log was restored from a dump. Transaction ids may be much lower and the history may have
  diverged, so ``restore_epoch`` is also incremented.

The feed order therefore never changes, and no cursor is ahead of a future entry.
"""

from __future__ import annotations

from typing import Any, Final, NamedTuple
from uuid import uuid4

import psycopg

from landed.log.limits import Limits
from landed.log.storage.interface import LogIdentity
from landed.log.storage.postgres.schema import MARGIN, ORDINAL_BITS, TRANSACTIONS_MAX
from landed.shared.errors import IncompatibleStorageError, StorageError
from landed.shared.postgres.failures import TransactionPhase, storage_error
from landed.shared.postgres.settings import transaction

TIMELINE: Final = "left(pg_walfile_name(pg_current_wal_insert_lsn()), 8)"
"""SQL expression for the primary's current timeline."""

UNFINISHED: Final = "unfinished copy"
"""The value of ``cluster`` while a copy is incomplete."""

_LOCK_KEY: Final = 0x6C64_6C6F_6770_6C61
"""The advisory lock that serializes ``sync_identity``."""
_FOUND: Final = (
    "SELECT log_id, restore_epoch, num_shards, routing_rule, cluster, table_oid, timeline, shift "
    "FROM landed.landed_log"
)
_NOW: Final = (
    f"SELECT {TIMELINE}, 'landed.landed_log'::regclass::oid::bigint, pg_current_xact_id()::text::bigint, "
    "coalesce((SELECT max(position) FROM landed.landed_log_entries), 0)"
)


class _Found(NamedTuple):
    log_id: Any
    restore_epoch: int
    num_shards: int
    routing_rule: str
    cluster: str
    table_oid: int
    timeline: str
    shift: int


def sync_identity(connection: psycopg.Connection[Any], limits: Limits) -> LogIdentity:
    """Create or update the ``landed_log`` row for this server, and return the log's identity.

    Called for each new write connection, and after a transaction detects a failover or restore.

    Transaction: the row and the new shift, or nothing.

    Raises:
        IncompatibleStorageError: The sharding settings differ (rule G3), the log is an incomplete
            copy, or its positions are exhausted.
        StorageError: The database failed.
    """
    try:
        with transaction(connection):
            connection.execute("SET LOCAL lock_timeout = '30s'")
            # Do not wait for a standby, so that a primary without one can still be read. This is
            # safe: later commits follow this one in the WAL and do wait.
            connection.execute("SET LOCAL synchronous_commit = local")
            connection.execute("SELECT pg_advisory_xact_lock(%s)", (_LOCK_KEY,))
            cluster = _cluster(connection)
            row = connection.execute(_FOUND).fetchone()
            found = None if row is None else _Found._make(row)
            if found is not None:
                _check_finished(found)
                _check_sharding(found, limits)
            now = connection.execute(_NOW).fetchone()
            assert now is not None
            timeline, table_oid, xid, highest = now
            if found is None:
                return _make(connection, limits, cluster, table_oid, timeline)
            is_copy = (found.cluster, found.table_oid) != (cluster, table_oid)
            identity = LogIdentity(found.log_id, found.restore_epoch + is_copy)
            if is_copy or found.timeline != timeline:
                shift = max(highest >> ORDINAL_BITS, xid + found.shift) + MARGIN - xid
                if xid + shift + MARGIN > TRANSACTIONS_MAX:
                    raise IncompatibleStorageError("This log has exhausted its feed positions.")
                connection.execute(
                    "UPDATE landed.landed_log SET restore_epoch = %s, cluster = %s, table_oid = %s, "
                    "timeline = %s, shift = %s",
                    (identity.restore_epoch, cluster, table_oid, timeline, shift),
                )
            return identity
    except psycopg.Error as e:
        raise storage_error(e, TransactionPhase.WORKING, doing="opening the log") from e


def _make(
    connection: psycopg.Connection[Any], limits: Limits, cluster: str, table_oid: int, timeline: str
) -> LogIdentity:
    identity = LogIdentity(uuid4(), 0)
    connection.execute(
        "INSERT INTO landed.landed_log (log_id, restore_epoch, num_shards, routing_rule, cluster, table_oid,"
        " timeline, shift) VALUES (%s, 0, %s, %s, %s, %s, %s, 0)",
        (identity.log_id, limits.num_shards, limits.routing_rule, cluster, table_oid, timeline),
    )
    return identity


def _cluster(connection: psycopg.Connection[Any]) -> str:
    """Return the cluster id, or "" without the privilege. The table OID then detects restores."""
    try:
        with connection.transaction():
            row = connection.execute(
                "SELECT system_identifier::text FROM pg_control_system()"
            ).fetchone()
    except psycopg.errors.InsufficientPrivilege:
        return ""
    if row is None:
        raise StorageError("pg_control_system() returned no row.")
    return str(row[0])


def _check_finished(found: _Found) -> None:
    if found.cluster == UNFINISHED:
        raise IncompatibleStorageError(
            f"The database contains an incomplete copy of log {found.log_id}. Run `landed "
            "log copy` again to finish it, or drop its tables."
        )


def _check_sharding(found: _Found, limits: Limits) -> None:
    for name in ("num_shards", "routing_rule"):
        had, wanted = getattr(found, name), getattr(limits, name)
        if had != wanted:
            raise IncompatibleStorageError(
                f"This log was created with {name}={had}, not {wanted}, and this setting "
                f"cannot change. Start with --set {name}={had}"
            )
