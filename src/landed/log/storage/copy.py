"""Copying a stopped SQLite log into PostgreSQL, in one transaction.

The copy preserves everything that clients can observe: batches, trims, deletes, heads, client
sequences and feed positions.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec.structs import replace
from sqlalchemy import text

from landed.base.errors import ConfigurationError, StorageDamagedError
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.connections.engines import close_engine
from landed.db.connections.safeguards import require_durable_commit
from landed.log.ids import AggregateKey
from landed.log.limits import MIB
from landed.log.model import FeedKind
from landed.log.postgres.connections import create_pool
from landed.log.postgres.database import prepare_tables
from landed.log.postgres.dsn import Dsn
from landed.log.protocol.codec import decode_events
from landed.log.storage.interface import LogIdentity, Staged
from landed.log.storage.postgres import schema
from landed.log.storage.postgres.identity import adopt_identity, sync_identity
from landed.log.storage.sqlite.file import LogFile
from landed.log.storage.sqlite.schema import ENTRY_COLUMNS, decode_head, decode_ids, verify_entry

ROWS_MAX: Final = 2_000
BYTES_MAX: Final = 8 * MIB
"""Limits of one INSERT statement."""

_ENTRIES: Final = (
    f"SELECT heads.*, {ENTRY_COLUMNS} "  # noqa: S608  # a constant
    "FROM entries LEFT JOIN heads USING (aggregate) ORDER BY position"
)
_COUNTS: Final = (
    "SELECT (SELECT count(*) FROM entries), (SELECT count(*) FROM heads), "
    "(SELECT count(*) FROM sequences)"
)
_HEAD_WIDTH: Final = 12


class CopyResult(NamedTuple):
    """The identity of a finished copy, and the number of rows in each of its tables."""

    identity: LogIdentity
    entries: int
    aggregates: int
    sequences: int


def copy_log(
    path: str | os.PathLike[str], dsn: Dsn, *, progress: Callable[[int, int], None]
) -> CopyResult:
    """Copy a log file into a database that has no log. The copy's restore epoch is one higher.

    ``progress`` receives the number of rows that were copied, and their total.

    Raises:
        ConfigurationError: There is no log at ``path``, or the database already has one.
        StorageError: The file is in use or damaged, or the database failed. Nothing was copied,
            unless ``is_outcome_known`` is false.
    """

    def copy(target: AppConnection) -> LogIdentity:
        if not adopt_identity(target.conn, identity):
            raise ConfigurationError(
                f"{dsn.label} already contains a log, and a copy never overwrites one. "
                "Specify another database."
            )
        done = 0
        for table, rows in _convert_rows(source, file.path):
            insert = schema.build_insert(table, list(rows[0]))
            target.conn.execute(text(insert), {table: schema.to_json(rows)})
            done += len(rows)
            progress(done, sum(counts))
        # This raises the epoch, and moves new positions beyond the copied ones.
        server = sync_identity(target.conn, None)
        require_durable_commit(target.conn)
        return server.identity

    with ExitStack() as stack:
        file = stack.enter_context(closing(LogFile(path)))
        identity = file.open()
        source = stack.enter_context(file.reading())
        (finding,) = source.execute("PRAGMA integrity_check(1)").fetchone()
        if finding != "ok":
            raise StorageDamagedError(
                f"{file.path} is damaged ({finding}). Restore it from a backup."
            )
        counts = source.execute(_COUNTS).fetchone()
        pool = create_pool(dsn)
        stack.callback(close_engine, pool)
        prepare_tables(pool, "log", schema.RIGHTS)
        database = Database(pool, allows_slow_statements=True)
        return CopyResult(database.transact_sync(copy, is_read_committed=True), *counts)


def _convert_rows(
    db: sqlite3.Connection, path: object
) -> Iterator[tuple[str, list[dict[str, object]]]]:
    """Yield all rows for PostgreSQL in chunks, each with the name of its table.

    The first column of each source row is its aggregate's number, which is the same in both engines.
    """
    for rows in _chunks(db, _ENTRIES):
        for row in rows:  # the copy would give a damaged entry a valid checksum
            verify_entry(row[1], row[_HEAD_WIDTH:], path)
        yield "entries", [schema.encode_entry(_decode_entry(row), row[0]) for row in rows]
    for rows in _chunks(db, "SELECT * FROM heads"):
        yield "heads", [schema.encode_head(row[1], decode_head(row), row[0]) for row in rows]
    for rows in _chunks(db, "SELECT * FROM sequences"):
        sequences = [
            schema.encode_sequence(number, UUID(bytes=client), int.from_bytes(highest))
            for number, client, highest in rows
        ]
        yield "sequences", sequences


def _chunks(db: sqlite3.Connection, query: str) -> Iterator[list[Any]]:
    """Yield the rows of a query in lists of bounded size. Only the last column can be large."""
    rows = []
    size = 0
    for row in db.execute(query):
        rows.append(row)
        size += len(row[-1] or b"")
        if len(rows) >= ROWS_MAX or size >= BYTES_MAX:
            yield rows
            rows = []
            size = 0
    if rows:
        yield rows


def _decode_entry(row: Any) -> Staged:
    """Rebuild the change that a row of ``_ENTRIES`` records.

    Every stored batch belongs to its aggregate's current generation. A trim or delete gets that
    generation and the current event number too, because no reader uses them.
    """
    key = AggregateKey.from_packed(row[1])
    head = decode_head(row[:_HEAD_WIDTH])
    position, kind, version, client, user, server_ms, _, body = row[_HEAD_WIDTH:]
    events = None if body is None else decode_events(body)
    client_id, user_id = decode_ids(client, user)
    head = replace(
        head,
        version=version,
        first_version=version,
        event_seq=events[-1].event_seq if events else head.event_seq,
        last_ms=server_ms,
        last_client=client_id,
        last_user=user_id,
    )
    return Staged(key, FeedKind(kind), position, head, events, 0)
