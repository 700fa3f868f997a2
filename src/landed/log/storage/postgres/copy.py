"""A PostgreSQL log as the source or target of ``copy_log``.

The copy is written to the log's regular tables. Until it is complete, ``landed_log`` marks it as
unfinished and engines do not open it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, TypeVar
from uuid import UUID

import psycopg

from landed._internal.errors import ConfigurationError, StorageDamagedError
from landed.log.limits import Limits
from landed.log.model import FeedKind
from landed.log.postgres.connections import (
    SESSION,
    TransactionPhase,
    check_server,
    open_connection,
    query_settings,
    storage_error,
)
from landed.log.postgres.dsn import Dsn
from landed.log.postgres.migrations import migrate
from landed.log.storage.copy import (
    RECORDS,
    CopiedEntry,
    CopiedHead,
    CopiedSequence,
    ShardingSettings,
    check_same_log,
)
from landed.log.storage.interface import LogIdentity
from landed.log.storage.postgres.schema import (
    ENTRY_COLUMNS,
    HALF,
    HEAD_COLUMNS,
    HEAD_WIDTH,
    PART,
    STEPS,
    blobs,
    decode_head,
    decode_sequence,
    encode_heads,
    encode_sequences,
    entry_check,
    ints,
    uuids,
)
from landed.log.storage.postgres.sessions import (
    UNFINISHED,
    BoundStatement,
    Statement,
    StatementPipeline,
    sync_identity,
)

_T = TypeVar("_T")

_SETTINGS: Final = {
    **SESSION,
    # The server's timeouts are meant for short transactions.
    "statement_timeout": "0",
    "idle_in_transaction_session_timeout": "0",
    # Writers wait for this session. If its host disappears, they wait 25 s instead of two hours.
    "tcp_keepalives_idle": "10",
    "tcp_keepalives_interval": "5",
    "tcp_keepalives_count": "3",
    "lock_timeout": "10s",
    "synchronous_commit": "on",
    # Use indexes even if the statistics of newly filled tables are outdated.
    "enable_seqscan": "off",
    "enable_hashjoin": "off",
    "enable_mergejoin": "off",
}
_COPY_KEY: Final = 0x6C64_6C6F_6763_6F70
"""The advisory lock held while copying into a database."""


def _arrays(first: int, kinds: Sequence[str]) -> str:
    return ", ".join(f"unnest(${at}::{kind}[])" for at, kind in enumerate(kinds, first))


_BEGIN: Final = Statement("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE")
_COMMIT: Final = Statement("COMMIT")
_HOLD: Final = Statement("BEGIN ISOLATION LEVEL REPEATABLE READ READ WRITE")
_LOCK: Final = Statement("LOCK TABLE landed.landed_log_entries IN SHARE MODE")
"""Taken before the snapshot, so that every writer has finished or is blocked.

No entry can then appear later at a lower position.
"""
_ENTRIES: Final = Statement(
    "SELECT "
    + ", ".join(f"e.{name}" for name in ENTRY_COLUMNS[:13])
    + ", uuid_send(e.client), uuid_send(e.user_id), e.body, "
    "CASE WHEN e.kind = 1 THEN (SELECT p.position FROM landed.landed_log_entries AS p "
    "WHERE p.kind = 1 AND p.number = e.number AND (p.generation, p.version) < (e.generation, e.version) "
    "ORDER BY p.number DESC, p.generation DESC, p.version DESC LIMIT 1) END "
    "FROM landed.landed_log_entries AS e JOIN landed.landed_log_heads AS h ON h.number = e.number "
    "WHERE e.position > $1::bigint AND (e.kind <> 1 OR (h.lifecycle = 1 "
    "AND e.generation = h.generation AND e.version >= h.first_version)) "
    f"ORDER BY e.position LIMIT {RECORDS}"
)
_HEADS: Final = Statement(
    f"SELECT {', '.join(f'h.{name}' for name in HEAD_COLUMNS)}, "
    "(SELECT p.position FROM landed.landed_log_entries AS p WHERE p.kind = 1 AND p.number = h.number "
    "ORDER BY p.number DESC, p.generation DESC, p.version DESC LIMIT 1) "
    "FROM landed.landed_log_heads AS h WHERE h.number > $1::bigint "
    f"ORDER BY h.number LIMIT {RECORDS}"
)
_SEQUENCES: Final = Statement(
    "SELECT number, client, highest_seq, row_check FROM landed.landed_log_sequences "
    f"WHERE (number, client) > ($1::bigint, $2::uuid) ORDER BY number, client LIMIT {RECORDS}"
)
_ADD_ENTRIES: Final = Statement(
    "INSERT INTO landed.landed_log_entries SELECT "
    + _arrays(1, (*["bigint"] * 13, "uuid", "uuid", "bytea"))
)
_ADD_HEADS: Final = Statement(
    "INSERT INTO landed.landed_log_heads SELECT "
    + _arrays(1, ("bytea", *["bigint"] * 9, "uuid", "uuid"))
)
_ADD_SEQUENCES: Final = Statement(
    "INSERT INTO landed.landed_log_sequences SELECT "
    + _arrays(1, ("bigint", "uuid", "bigint", "bigint"))
)
_DEAD: Final = (
    "DELETE FROM landed.landed_log_entries AS e USING landed.landed_log_heads AS h WHERE h.number = e.number "
    "AND e.kind = 1 AND NOT (h.lifecycle = 1 AND h.generation = e.generation AND h.first_version <= e.version)"
)
_LOG: Final = (
    "SELECT log_id, restore_epoch, num_shards, routing_rule, cluster FROM landed.landed_log"
)
_COUNT: Final = (
    "SELECT (SELECT count(*) FROM landed.landed_log_entries) + (SELECT count(*) FROM landed.landed_log_heads)"
    " + (SELECT count(*) FROM landed.landed_log_sequences)"
)


class SourceTables:
    """A reader of a PostgreSQL log's tables, used to copy the log and to verify a copy."""

    def __init__(self, dsn: Dsn) -> None:
        self.name = dsn.label
        """The database's name for use in messages."""
        self._connection = open_connection(dsn.with_settings(_SETTINGS))
        self._exchange = StatementPipeline(self._connection, prepares=False)

    def entries(self, after: int) -> Iterator[CopiedEntry]:
        """Yield the log's appends, trims and deletes after position ``after``, in order.

        Appends whose events have since been trimmed or deleted are skipped.
        """
        while rows := self._query(_ENTRIES, _int(after)):
            for row in rows:
                yield _entry_of(row)
            after = rows[-1][0]

    def heads(self) -> Iterator[CopiedHead]:
        """Yield each aggregate's current version and status, ordered by its internal numeric id."""
        after = 0
        while rows := self._query(_HEADS, _int(after)):
            for row in rows:
                found = decode_head(row[:HEAD_WIDTH])
                yield CopiedHead(found.number, found.key.packed, found.head, row[HEAD_WIDTH] or 0)
            after = rows[-1][1]

    def sequences(self) -> Iterator[CopiedSequence]:
        """Yield the highest sequence number that each client has used on each aggregate.

        The log uses these to detect duplicate writes. They are ordered by aggregate and client.
        """
        after = (_int(0), bytes(16))
        while rows := self._query(_SEQUENCES, *after):
            for row in rows:
                if highest_seq := decode_sequence(*row):
                    yield CopiedSequence(row[0], row[1].bytes, highest_seq)
            after = (_int(rows[-1][0]), rows[-1][1].bytes)

    def close(self) -> None:
        """Close the connection to the log's database, releasing its locks. Safe to call twice."""
        self._connection.close()

    def _query(self, statement: Statement, *values: bytes) -> list[tuple[Any, ...]]:
        return self._call(
            "reading", lambda: self._exchange.run([BoundStatement(statement, values)])[0]
        )

    def _found(self) -> tuple[LogIdentity, ShardingSettings, bool] | None:
        """Return (identity, sharding settings, is complete) for the log in this database.

        "Is complete" is False if a copy into this database has not finished. Return None if the
        database has no log.
        """
        row = self._connection.execute(
            "SELECT to_regclass('landed.landed_log') IS NOT NULL"
        ).fetchone()
        if row is None or not row[0]:
            return None
        row = self._connection.execute(_LOG).fetchone()
        if row is None:
            return None
        log_id, epoch, num_shards, routing_rule, cluster = row
        identity = LogIdentity(UUID(str(log_id)), epoch)
        return identity, ShardingSettings(num_shards, routing_rule), cluster != UNFINISHED

    def _call(
        self,
        action: str,
        work: Callable[[], _T],
        phase: TransactionPhase = TransactionPhase.WORKING,
    ) -> _T:
        try:
            return work()
        except psycopg.Error as error:
            raise storage_error(error, phase, doing=f"{action} {self.name}") from error


class TablesSource(SourceTables):
    """A PostgreSQL log that is opened as the source of a copy.

    It holds a table lock until ``close``, so writers wait or get the response ``Busy``.
    """

    def __init__(self, dsn: Dsn) -> None:
        """Open a PostgreSQL log for copying, and block writes to it until ``close``.

        Raises:
            ConfigurationError: The database has no log, or only an incomplete copy.
            StorageError: The connection failed, a privilege is missing, or the lock timed out.
        """
        super().__init__(dsn)
        try:
            self.identity, self.frozen = self._call("reading", self._hold)
        except BaseException:
            self.close()
            raise

    def _hold(self) -> tuple[LogIdentity, ShardingSettings]:
        if self._found() is not None:
            self._exchange.run([BoundStatement(_HOLD), BoundStatement(_LOCK)])
        found = self._found()
        if found is None or not found[2]:
            what = "no log" if found is None else "only an incomplete copy of a log"
            raise ConfigurationError(f"There is {what} in {self.name}. Check the URL.")
        return found[:2]

    def count(self) -> int:
        """Return the number of rows to copy, for progress reporting."""
        row = self._call("reading", lambda: self._connection.execute(_COUNT).fetchone())
        return 0 if row is None else int(row[0])


class TablesTarget(SourceTables):
    """A PostgreSQL database that a log is being copied into.

    It holds an advisory lock, so a second copy into the same database waits and then times out.
    """

    def __init__(self, dsn: Dsn) -> None:
        """Lock the PostgreSQL database that will receive a copy, and check that it has no log.

        No tables are created until ``begin`` is called.

        Raises:
            ConfigurationError: The database already has a log, or the server is too old or
                read-only.
            StorageError: The connection failed, or another copy is in progress.
        """
        super().__init__(dsn)
        try:
            check_server(query_settings(self._connection))
            self._call("waiting for another copy into", self._lock_target)
        except BaseException:
            self.close()
            raise

    def _lock_target(self) -> None:
        self._connection.execute("SELECT pg_advisory_lock(%s)", (_COPY_KEY,))
        found = self._found()
        if found is not None and found[2]:
            raise ConfigurationError(
                f"{self.name} already contains a log ({found[0].log_id}, restore epoch "
                f"{found[0].restore_epoch}), and a copy never overwrites a log. Specify "
                "another database."
            )

    def begin(self, identity: LogIdentity, frozen: ShardingSettings) -> int:
        """Create the log's tables, or resume an interrupted copy of the same log.

        Return the last log position that was already copied, or 0 for a new copy.
        """
        migrate(self._connection, PART, STEPS)
        self._frozen = frozen
        return self._call("preparing", lambda: self._prepare(identity, frozen))

    def _prepare(self, identity: LogIdentity, frozen: ShardingSettings) -> int:
        found = self._found()
        if found is None:
            self._connection.execute(
                "INSERT INTO landed.landed_log (log_id, restore_epoch, num_shards, routing_rule, cluster,"
                " table_oid, timeline, shift) VALUES (%s, %s, %s, %s, %s, 0, '', 0)",
                (*identity, *frozen, UNFINISHED),
            )
            return 0
        check_same_log(found[0], identity, self.name)
        row = self._connection.execute(
            "SELECT max(position) FROM landed.landed_log_entries"
        ).fetchone()
        return 0 if row is None or row[0] is None else int(row[0])

    def add_entries(self, entries: list[CopiedEntry]) -> None:
        """Insert log entries from the source log into the target database, in one transaction."""
        rows = []
        for entry in entries:
            low, high = entry.min_seq - HALF, entry.max_seq - HALF
            size = 0 if entry.body is None else len(entry.body)
            fields = (*entry[:9], low, high, size)
            check_ = entry_check(fields, entry.client, entry.user, entry.body)
            rows.append((*fields, check_))
        self._add(
            _ADD_ENTRIES,
            [
                *[ints(column) for column in zip(*rows, strict=True)],
                uuids([entry.client for entry in entries]),
                uuids([entry.user for entry in entries]),
                blobs([entry.body for entry in entries]),
            ],
        )

    def clear_heads(self) -> None:
        """Delete the aggregate versions and client sequence numbers left by an interrupted copy.

        They may be out of date, so a resumed copy reads them from the source log again.
        """

        def forget() -> None:
            with self._connection.transaction():
                self._connection.execute("DELETE FROM landed.landed_log_heads")
                self._connection.execute("DELETE FROM landed.landed_log_sequences")

        self._call("writing to", forget)

    def add_heads(self, heads: list[CopiedHead]) -> None:
        """Insert copied aggregates' versions and statuses into the target database, atomically."""
        numbers = {one.key: one.number for one in heads}
        self._add(_ADD_HEADS, encode_heads({one.key: one.head for one in heads}, numbers))

    def add_sequences(self, sequences: list[CopiedSequence]) -> None:
        """Insert each client's highest sequence number, which is used to detect duplicate writes.

        All rows are written in one transaction.
        """
        self._add(
            _ADD_SEQUENCES,
            encode_sequences({(one.number, one.client): one.highest_seq for one in sequences}),
        )

    def remove_unreadable(self) -> None:
        """Delete events from the target database that the source log has since trimmed or deleted."""
        self._call("writing to", lambda: self._connection.execute(_DEAD))

    def publish(self) -> LogIdentity:
        """Mark the copied log as complete so that it can be opened, and return its identity.

        The log's restore epoch (its count of restores) is incremented, so that clients treat the
        copy like a restored backup.
        """
        self._call(
            "finishing the copy in",
            lambda: self._connection.execute("UPDATE landed.landed_log SET cluster = ''"),
        )
        limits = Limits(num_shards=self._frozen.num_shards, routing_rule=self._frozen.routing_rule)
        return sync_identity(self._connection, limits)

    def _add(self, statement: Statement, values: Sequence[bytes]) -> None:
        calls = [BoundStatement(_BEGIN), BoundStatement(statement, values), BoundStatement(_COMMIT)]
        self._call("writing to", lambda: self._exchange.run(calls))


def _int(number: int) -> bytes:
    return number.to_bytes(8, signed=True)


def _entry_of(row: Sequence[Any]) -> CopiedEntry:
    """Verify the checksum of a row that the ``_ENTRIES`` query returned, and decode it.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    client, user, body, previous = row[13:]
    if entry_check(row[:12], client, user, body) != row[12] or (row[2] == FeedKind.WRITTEN) == (
        body is None
    ):
        raise StorageDamagedError(
            f"The entry at position {row[0]} is corrupt and cannot be copied. Restore the "
            "log from a backup."
        )
    low, high = row[9] + HALF, row[10] + HALF
    return CopiedEntry._make((*row[:9], low, high, client, user, body, previous or 0))
