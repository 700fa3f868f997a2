"""Filling a new PostgreSQL log with the rows of another log, in one transaction."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Self

import psycopg

from landed._internal.errors import ConfigurationError
from landed.log.model import Head
from landed.log.postgres.dsn import Dsn
from landed.log.postgres.failures import TransactionPhase, storage_error
from landed.log.postgres.migrations import migrate
from landed.log.postgres.settings import SESSION, check_server, open_connection, query_settings
from landed.log.storage.interface import LogIdentity, Staged
from landed.log.storage.postgres.schema import (
    ENTRY_COLUMNS,
    HEAD_COLUMNS,
    PART,
    SEQUENCE_COLUMNS,
    STEPS,
    encode_entries,
    encode_heads,
    encode_sequences,
)
from landed.log.storage.postgres.sessions import (
    IDENTITY_LOCK,
    BoundStatement,
    Statement,
    StatementPipeline,
    sync_identity,
)


class LogLoader:
    """A context manager for the transaction that creates a log. Only ``commit`` makes it visible.

    Raises:
        ConfigurationError: The database already has a log, or is too old or read-only.
        StorageError: The database failed.
    """

    def __init__(self, dsn: Dsn, identity: LogIdentity) -> None:
        self._dsn = dsn
        self._identity = identity
        self._phase = TransactionPhase.WORKING

    def __enter__(self) -> Self:
        self._connection = open_connection(self._dsn.with_settings(SESSION))
        self._pipeline = StatementPipeline(self._connection, prepares=False)
        try:
            self._begin()
        except BaseException as error:
            self.__exit__(None, error, None)
            raise
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        self._connection.close()
        if isinstance(error, psycopg.Error):
            raise storage_error(
                error, self._phase, operation=f"copying to {self._dsn.label}"
            ) from error

    def _begin(self) -> None:
        check_server(query_settings(self._connection))
        migrate(self._connection, PART, STEPS)
        self._connection.execute("BEGIN ISOLATION LEVEL READ COMMITTED")
        self._connection.execute("SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = '30s'")
        # An engine that opens the database meanwhile waits, instead of creating an empty log.
        self._connection.execute("SELECT pg_advisory_xact_lock(%s)", (IDENTITY_LOCK,))
        created = self._connection.execute(
            "INSERT INTO landed.landed_log (log_id, restore_epoch, num_shards, routing_rule, cluster,"
            " table_oid, timeline, shift) VALUES (%s, %s, %s, %s, '', 0, '', 0) ON CONFLICT DO NOTHING",
            (*self._identity, 1, "aggregate_id"),
        )
        if not created.rowcount:
            raise ConfigurationError(
                f"{self._dsn.label} already contains a log, and a copy never overwrites one. "
                "Specify another database."
            )

    def add_entries(self, entries: Sequence[Staged], numbers: dict[bytes, int]) -> None:
        """Insert entries. ``numbers`` has each aggregate's number by its packed key."""
        types = [*["bigint"] * 13, "uuid", "uuid", "bytea"]
        self._insert("entries", ENTRY_COLUMNS, types, encode_entries(entries, numbers))

    def add_heads(self, heads: dict[bytes, Head], numbers: dict[bytes, int]) -> None:
        """Insert the heads of aggregates, given by their packed keys."""
        types = ["bytea", *["bigint"] * 9, "uuid", "uuid"]
        self._insert("heads", HEAD_COLUMNS, types, encode_heads(heads, numbers))

    def add_sequences(self, sequences: dict[tuple[int, bytes], int]) -> None:
        """Insert highest sequences, given by aggregate number and client id."""
        self._insert(
            "sequences",
            SEQUENCE_COLUMNS,
            ["bigint", "uuid", "bigint", "bigint"],
            encode_sequences(sequences),
        )

    def commit(self) -> LogIdentity:
        """Commit the log and return its identity."""
        # The row names no cluster, so this sees a restore: it raises the epoch, and moves new
        # positions beyond the copied ones.
        identity = sync_identity(self._connection).identity
        self._connection.execute("SET LOCAL synchronous_commit = on")
        self._phase = TransactionPhase.COMMITTING
        self._connection.execute("COMMIT")
        return identity

    def _insert(
        self, table: str, names: Sequence[str], types: Sequence[str], arrays: Sequence[bytes]
    ) -> None:
        columns = ", ".join(f"unnest(${number}::{name}[])" for number, name in enumerate(types, 1))
        statement = Statement(
            f"INSERT INTO landed.landed_log_{table} ({', '.join(names)}) SELECT {columns}"
        )
        self._pipeline.run([BoundStatement(statement, arrays)])
