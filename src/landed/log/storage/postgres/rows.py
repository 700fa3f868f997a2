"""Encoding and verification of rows.

Every row has a CRC-32 of its other columns, including the payload. A row that fails the check is
never returned.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Any, Final, NamedTuple
from uuid import UUID
from zlib import crc32

from landed.log.protocol.codec import decode_events, encode_events
from landed.log.rules import Batch, FeedKind, Head, Lifecycle
from landed.log.storage.interface import Staged
from landed.log.storage.postgres.arrays import blobs, ints, uuids
from landed.log.storage.postgres.schema import HALF
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import AggregateKey, ClientId, UserId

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
    *("position", "number", "kind", "flags", "generation", "version", "event_seq", "event_count"),
    *("server_ms", "min_seq", "max_seq", "size", "row_check", "client", "user_id", "body"),
)
HEAD_COLUMNS: Final = (
    *(
        "key",
        "number",
        "lifecycle",
        "flags",
        "generation",
        "version",
        "event_seq",
        "first_version",
        "last_ms",
    ),
    *("row_check", "last_client", "last_user"),
)
HEAD_WIDTH: Final = len(HEAD_COLUMNS)


class PostgresHeadRow(NamedTuple):
    """A verified row of ``landed.landed_log_heads``."""

    number: int
    key: AggregateKey
    head: Head


class EntryRow(NamedTuple):
    """A verified row of ``landed.landed_log_entries``."""

    position: int
    kind: FeedKind
    version: int
    size: int
    batch: Batch | None


def encode_entries(group: Sequence[Staged], numbers: dict[bytes, int]) -> list[bytes]:
    """Encode a group's entries as one array per column of ``ENTRY_COLUMNS``."""
    rows: list[tuple[int, ...]] = []
    clients: list[bytes] = []
    users: list[bytes | None] = []
    bodies: list[bytes | None] = []
    for staged in group:
        head, batch = staged.head, staged.batch
        client = head.last_client.bytes
        user = None if head.last_user is None else head.last_user.bytes
        body: bytes | None = None
        low = high = -HALF
        count = 0
        version = head.version
        if batch is not None:
            body = encode_events(batch.events)
            seqs = [event.client_seq for event in batch.events]
            low, high, count = min(seqs) - HALF, max(seqs) - HALF, len(seqs)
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
    """Encode heads as one array per column of ``HEAD_COLUMNS``."""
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
    """Encode highest sequences as arrays of number, client, highest_seq and row_check."""
    rows = [
        (number, client, highest_seq - HALF, _sequence_check(number, client, highest_seq - HALF))
        for (number, client), highest_seq in sequences.items()
    ]
    numbers, clients, columns, checks = zip(*rows, strict=True) if rows else ((), (), (), ())
    return [ints(numbers), uuids(clients), ints(columns), ints(checks)]


def decode_head(row: Sequence[Any]) -> PostgresHeadRow:
    """Verify and decode a row of ``HEAD_COLUMNS``.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    try:
        client = row[10].bytes
        user = None if row[11] is None else row[11].bytes
        if _head_check(row[0], row[1:9], client, user) != row[9]:
            raise StorageDamagedError(_damaged(f"the head of aggregate number {row[1]}"))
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
        raise StorageDamagedError(_damaged(f"the head of aggregate number {row[1]}")) from None


def decode_sequence(number: int, client: UUID, column: int, row_check: int) -> int:
    """Verify and return a stored highest sequence.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    if _sequence_check(number, client.bytes, column) != row_check:
        raise StorageDamagedError(_damaged(f"a highest sequence of aggregate number {number}"))
    return column + HALF


def decode_entry(row: Sequence[Any]) -> EntryRow:
    """Verify and decode a row of ``ENTRY_COLUMNS``, including its events.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    try:
        client = row[13].bytes
        user = None if row[14] is None else row[14].bytes
        body = row[15]
        if entry_check(row[:12], client, user, body) != row[12]:
            raise StorageDamagedError(_damaged(f"the entry at position {row[0]}"))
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
        raise StorageDamagedError(_damaged(f"the entry at position {row[0]}")) from None


def _flags(head: Head) -> int:
    return (ALLOW_RECREATE if head.allow_recreate else 0) | (
        ALLOW_CONTINUATION if head.allow_continuation else 0
    )


def entry_check(
    fields: Sequence[int], client: bytes, user: bytes | None, body: bytes | None
) -> int:
    """Return an entry's checksum. ``fields`` are the columns before ``row_check``, in order."""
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


def _damaged(what: str) -> str:
    return f"{what} is corrupt. Find out what modified it, and restore the log from a backup."
