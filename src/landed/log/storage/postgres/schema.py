"""The PostgreSQL schema of the log and the layout of feed positions."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Any, Final, NamedTuple
from uuid import UUID
from zlib import crc32

from landed._internal.errors import StorageDamagedError
from landed.log.ids import AggregateKey, ClientId, UserId
from landed.log.model import Batch, FeedKind, Head, Lifecycle
from landed.log.postgres.migrations import Migration
from landed.log.protocol.codec import decode_events, encode_events
from landed.log.storage.interface import Staged

PART: Final = "log"
"""The name under which this schema's migrations are recorded."""

HALF: Final = 2**63
"""Offset subtracted from unsigned 64-bit numbers so that they sort correctly in SQL."""

ORDINAL_BITS: Final = 18
"""Bits of a position that number the changes within a transaction. Enough for any request."""
PARTS_MAX: Final = 2**ORDINAL_BITS - 1
TRANSACTIONS_MAX: Final = 2 ** (63 - ORDINAL_BITS) - 1
"""Maximum of transaction id plus shift (45 bits): 100 years at 10,000 transactions per second."""
MARGIN: Final = 2**28
"""Gap between the highest known position and a new shift, in transactions (268 million).

It prevents reuse of positions that a lost primary or the source of a backup assigned later.
"""

RIGHTS: Final = {
    "landed.landed_log": "SELECT, INSERT, UPDATE",
    "landed.landed_log_entries": "SELECT, INSERT, DELETE",
    "landed.landed_log_heads": "SELECT, INSERT, UPDATE",
    "landed.landed_log_sequences": "SELECT, INSERT, UPDATE",
    "landed.landed_log_dead": "SELECT, INSERT, UPDATE, DELETE",
}
"""Privileges required by a role that does not own the tables."""

STEPS: Final = (
    Migration(
        1,
        """
    -- The log's identity. `cluster`, `table_oid` and `timeline` detect a restore or a failover.
    -- `shift` is added to transaction ids to form feed positions.
    CREATE TABLE landed.landed_log (
      only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
      log_id uuid NOT NULL,
      restore_epoch bigint NOT NULL,
      num_shards bigint NOT NULL,
      routing_rule text NOT NULL,
      cluster text NOT NULL,
      table_oid bigint NOT NULL,
      timeline text NOT NULL,
      shift bigint NOT NULL
    );
    -- One row per batch, trim or delete, in feed order.
    --   number       identifies the aggregate: the position of its first entry
    --   kind         0 deleted, 1 written, 3 trimmed
    --   flags        2 allow_recreate, 4 allow_continuation
    --   version      the batch's version, a trim's first retained version, or a delete's last
    --   event_seq    the aggregate's latest event sequence after this entry
    --   min_seq, max_seq   lowest and highest client_seq of the batch, shifted by -2^63
    --   row_check    CRC-32 of every other column
    CREATE TABLE landed.landed_log_entries (
      position bigint PRIMARY KEY,
      number bigint NOT NULL,
      kind smallint NOT NULL,
      flags smallint NOT NULL,
      generation bigint NOT NULL,
      version bigint NOT NULL,
      event_seq bigint NOT NULL,
      event_count integer NOT NULL,
      server_ms bigint NOT NULL,
      min_seq bigint NOT NULL,
      max_seq bigint NOT NULL,
      size integer NOT NULL,
      row_check integer NOT NULL,
      client uuid NOT NULL,
      user_id uuid,
      body bytea
    );
    -- Used by reads. It also prevents duplicate versions independently of the advisory locks.
    CREATE UNIQUE INDEX landed_log_entries_version
      ON landed.landed_log_entries (number, generation, version) WHERE kind = 1;
    -- The current head of each aggregate.
    --   lifecycle    1 live, 2 deleted
    --   flags        2 allow_recreate, 4 allow_continuation
    CREATE TABLE landed.landed_log_heads (
      key bytea PRIMARY KEY,
      number bigint NOT NULL UNIQUE,
      lifecycle smallint NOT NULL,
      flags smallint NOT NULL,
      generation bigint NOT NULL,
      version bigint NOT NULL,
      event_seq bigint NOT NULL,
      first_version bigint NOT NULL,
      last_ms bigint NOT NULL,
      row_check integer NOT NULL,
      last_client uuid NOT NULL,
      last_user uuid
    ) WITH (fillfactor = 80);
    -- Each client's highest sequence per aggregate. Trims and deletes never remove these rows.
    CREATE TABLE landed.landed_log_sequences (
      number bigint NOT NULL,
      client uuid NOT NULL,
      highest_seq bigint NOT NULL,
      row_check integer NOT NULL,
      PRIMARY KEY (number, client)
    ) WITH (fillfactor = 80);
    -- Batches to reclaim: the versions of `generation` that are less than `below`.
    CREATE TABLE landed.landed_log_dead (
      position bigint PRIMARY KEY,
      number bigint NOT NULL,
      generation bigint NOT NULL,
      below bigint NOT NULL
    );
    """,
    ),
)


# --- Encoding of columns as PostgreSQL binary arrays, one parameter per column.
#
# The driver adapts each value separately, which costs more than validating the change.

_INT8: Final = 20
_BYTEA: Final = 17
_UUID: Final = 2950
_NULL: Final = b"\xff\xff\xff\xff"
_UUID_SIZE: Final = b"\x00\x00\x00\x10"
_HEADER: Final = struct.Struct(">5i")
_EMPTY: Final = struct.Struct(">3i")
_SIZE: Final = struct.Struct(">i")


def ints(values: Sequence[int]) -> bytes:
    """Encode signed 64-bit integers as ``bigint[]``.

    Raises:
        struct.error: A value is out of range.
    """
    count = len(values)
    parts = [8] * (2 * count)
    parts[1::2] = values
    return _header(count, _INT8) + struct.pack(f">{'iq' * count}", *parts)


def blobs(values: Sequence[bytes | None]) -> bytes:
    """Encode byte strings as ``bytea[]``, with None as NULL."""
    size = _SIZE.pack
    parts = [_NULL if value is None else size(len(value)) + value for value in values]
    return b"".join([_header(len(parts), _BYTEA), *parts])


def uuids(values: Sequence[bytes | None]) -> bytes:
    """Encode 16-byte UUIDs as ``uuid[]``, with None as NULL."""
    parts = [_NULL if value is None else _UUID_SIZE + value for value in values]
    return b"".join([_header(len(parts), _UUID), *parts])


def _header(count: int, oid: int) -> bytes:
    return _HEADER.pack(1, 1, oid, count, 1) if count else _EMPTY.pack(0, 0, oid)


# --- Encoding and verification of rows.
#
# Every row has a CRC-32 of its other columns, including the payload. A row that fails the check is
# never returned.

ALLOW_RECREATE: Final = 2
ALLOW_CONTINUATION: Final = 4

_NO_ID: Final = bytes(16)
_ENTRY: Final = struct.Struct("<10qi16s?16s")
_HEAD: Final = struct.Struct("<48s8q16s?16s")
_SEQUENCE: Final = struct.Struct("<q16sq")
_CRC_HALF: Final = 2**31
_MALFORMED: Final = (struct.error, TypeError, ValueError, OverflowError, AttributeError)
"""Exceptions raised when a corrupt column has the wrong type or size."""

ENTRY_COLUMNS: Final = (
    "position",
    "number",
    "kind",
    "flags",
    "generation",
    "version",
    "event_seq",
    "event_count",
    "server_ms",
    "min_seq",
    "max_seq",
    "size",
    "row_check",
    "client",
    "user_id",
    "body",
)
SEQUENCE_COLUMNS: Final = ("number", "client", "highest_seq", "row_check")
HEAD_COLUMNS: Final = (
    "key",
    "number",
    "lifecycle",
    "flags",
    "generation",
    "version",
    "event_seq",
    "first_version",
    "last_ms",
    "row_check",
    "last_client",
    "last_user",
)
HEAD_WIDTH: Final = len(HEAD_COLUMNS)


class PostgresHeadRow(NamedTuple):
    """An aggregate's version and status, as read from ``landed.landed_log_heads``."""

    number: int
    key: AggregateKey
    head: Head


class EntryRow(NamedTuple):
    """One log record, as read from ``landed.landed_log_entries``."""

    position: int
    kind: FeedKind
    version: int
    size: int
    batch: Batch | None


def encode_entries(group: Sequence[Staged], numbers: dict[bytes, int]) -> list[bytes]:
    """Convert validated changes into the query parameters that insert them into the log.

    Return one binary PostgreSQL array per column of ``landed_log_entries``.
    """
    rows: list[tuple[int, ...]] = []
    clients: list[bytes] = []
    users: list[bytes | None] = []
    bodies: list[bytes | None] = []
    for staged in group:
        head = staged.head
        batch = staged.batch
        client = head.last_client.bytes
        user = None if head.last_user is None else head.last_user.bytes
        body: bytes | None = None
        low = -HALF
        high = -HALF
        count = 0
        version = head.version
        if batch is not None:
            body = encode_events(batch.events)
            seqs = [event.client_seq for event in batch.events]
            low = min(seqs) - HALF
            high = max(seqs) - HALF
            count = len(seqs)
        elif staged.kind is FeedKind.TRIMMED:
            version = head.first_version
        fields = (
            staged.position,
            numbers[staged.key.packed],
            int(staged.kind),
            _flags(head),
            head.generation,
            version,
            head.event_seq,
            count,
            head.last_ms,
            low,
            high,
            0 if body is None else len(body),
        )
        rows.append((*fields, entry_check(fields, client, user, body)))
        clients.append(client)
        users.append(user)
        bodies.append(body)
    columns = [ints(column) for column in zip(*rows, strict=True)]
    return [*columns, uuids(clients), uuids(users), blobs(bodies)]


def encode_heads(heads: dict[bytes, Head], numbers: dict[bytes, int]) -> list[bytes]:
    """Convert aggregates' versions and statuses into the query parameters that store them.

    Return one binary PostgreSQL array per column of ``landed_log_heads``.
    """
    rows: list[tuple[int, ...]] = []
    clients: list[bytes] = []
    users: list[bytes | None] = []
    for key, head in heads.items():
        client = head.last_client.bytes
        user = None if head.last_user is None else head.last_user.bytes
        fields = (
            numbers[key],
            int(head.lifecycle),
            _flags(head),
            head.generation,
            head.version,
            head.event_seq,
            head.first_version,
            head.last_ms,
        )
        rows.append((*fields, _head_check(key, fields, client, user)))
        clients.append(client)
        users.append(user)
    columns = [ints(column) for column in zip(*rows, strict=True)]
    return [blobs(list(heads)), *columns, uuids(clients), uuids(users)]


def encode_sequences(sequences: dict[tuple[int, bytes], int]) -> list[bytes]:
    """Convert clients' highest sequence numbers into the query parameters that store them.

    Return one binary PostgreSQL array per column of ``landed_log_sequences``, the table that is
    used to detect duplicate writes.
    """
    rows = [
        (number, client, highest_seq - HALF, _sequence_check(number, client, highest_seq - HALF))
        for (number, client), highest_seq in sequences.items()
    ]
    numbers, clients, columns, checks = zip(*rows, strict=True) if rows else ((), (), (), ())
    return [ints(numbers), uuids(clients), ints(columns), ints(checks)]


def decode_head(row: Sequence[Any]) -> PostgresHeadRow:
    """Verify the checksum of an aggregate's metadata row, and decode it.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    try:
        client = row[10].bytes
        user = None if row[11] is None else row[11].bytes
        if _head_check(row[0], row[1:9], client, user) != row[9]:
            raise StorageDamagedError(
                _describe_damage(f"the version record of aggregate number {row[1]}")
            )
        head = Head(
            Lifecycle(row[2]),
            row[4],
            row[5],
            row[6],
            row[7],
            bool(row[3] & ALLOW_RECREATE),
            bool(row[3] & ALLOW_CONTINUATION),
            row[8],
            ClientId(row[10]),
            None if user is None else UserId(row[11]),
        )
        return PostgresHeadRow(row[1], AggregateKey.from_packed(bytes(row[0])), head)
    except _MALFORMED:
        raise StorageDamagedError(
            _describe_damage(f"the version record of aggregate number {row[1]}")
        ) from None


def decode_sequence(number: int, client: UUID, column: int, row_check: int) -> int:
    """Verify the checksum of a client's stored highest sequence number, and return the number.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    if _sequence_check(number, client.bytes, column) != row_check:
        raise StorageDamagedError(
            _describe_damage(f"a client's sequence number for aggregate number {number}")
        )
    return column + HALF


def decode_entry(row: Sequence[Any]) -> EntryRow:
    """Verify the checksum of a log record's row, and decode it with its events.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    try:
        client = row[13].bytes
        user = None if row[14] is None else row[14].bytes
        body = row[15]
        if entry_check(row[:12], client, user, body) != row[12]:
            raise StorageDamagedError(_describe_damage(f"the entry at position {row[0]}"))
        kind = FeedKind(row[2])
        batch = None
        if kind is FeedKind.WRITTEN:
            batch = Batch(
                row[5],
                ClientId(row[13]),
                None if user is None else UserId(row[14]),
                row[8],
                decode_events(body),
            )
        return EntryRow(row[0], kind, row[5], row[11], batch)
    except _MALFORMED:
        raise StorageDamagedError(_describe_damage(f"the entry at position {row[0]}")) from None


def _flags(head: Head) -> int:
    recreate = ALLOW_RECREATE if head.allow_recreate else 0
    continuation = ALLOW_CONTINUATION if head.allow_continuation else 0
    return recreate | continuation


def entry_check(
    fields: Sequence[int], client: bytes, user: bytes | None, body: bytes | None
) -> int:
    """Return the CRC-32 of a row of ``landed_log_entries``, shifted to fit a signed integer.

    ``fields`` are the values of the columns before ``row_check``, in order.
    """
    packed = _ENTRY.pack(
        *fields[:10], 0 if body is None else 1, client, user is not None, user or _NO_ID
    )
    packed += struct.pack("<2q", *fields[10:12])
    return crc32(body or b"", crc32(packed)) - _CRC_HALF


def _head_check(key: bytes, fields: Sequence[int], client: bytes, user: bytes | None) -> int:
    packed = _HEAD.pack(key, *fields, client, user is not None, user or _NO_ID)
    return crc32(packed) - _CRC_HALF


def _sequence_check(number: int, client: bytes, column: int) -> int:
    return crc32(_SEQUENCE.pack(number, client, column)) - _CRC_HALF


def _describe_damage(subject: str) -> str:
    return f"{subject} is corrupt. Find out what modified it, and restore the log from a backup."
