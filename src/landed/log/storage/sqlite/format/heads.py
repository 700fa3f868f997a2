"""Encoding of aggregate heads into fixed-size slots of page-sized rows.

Heads are written back in bulk, ordered by aggregate number, so sharing rows reduces the row count.
A slot can be replaced without decoding the others. Its checksum also covers the aggregate's number
and key, so a moved or empty slot is detected.
"""

from __future__ import annotations

import sqlite3
import struct
from collections.abc import Iterable, Sequence
from typing import Any, Final
from zlib import crc32

from msgspec import Struct

from landed.log.rules import Head, Lifecycle
from landed.log.storage.sqlite.format.rows import (
    MALFORMED,
    corruption_message,
    decode_id,
    encode_id,
)
from landed.log.storage.sqlite.format.schema import PAGE_BYTES
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import AggregateKey, ClientId, UserId

_STATE: Final = struct.Struct(">4B7Q16s16s16s")
"""Slot layout: lifecycle, permission flags, has-user, has-writer, generation, version, event_seq,
first_version, last_ms, position of the latest batch, the last writer's highest sequence, last
client, last user, last writer.
"""
_SLOT: Final = struct.Struct(f">{_STATE.size}sI")
_SLOT_BYTES: Final = _SLOT.size
_SLOTS: Final = (PAGE_BYTES - 40) // _SLOT_BYTES
"""Number of heads that fit in a one-page row."""
_CHUNK_BYTES: Final = _SLOTS * _SLOT_BYTES
_AT_ONCE: Final = 256
"""Number of heads encoded together, small enough to stay in the CPU cache."""

_LIVES: Final = tuple(Lifecycle)  # indexed by value
_NO_ID: Final = bytes(16)

HEADS: Final = f"aggregates LEFT JOIN heads ON chunk = number / {_SLOTS}"
"""The FROM clause for ``HEAD_COLUMNS``. The outer join makes a missing row fail its checksum."""
HEAD_SLOT: Final = f"substr(states, 1 + number % {_SLOTS} * {_SLOT_BYTES}, {_SLOT_BYTES})"
HEAD_COLUMNS: Final = f"number, key, {HEAD_SLOT}"
_CREATE: Final = "INSERT INTO aggregates VALUES (?, ?)"
_STATES: Final = "SELECT chunk, states FROM heads WHERE chunk IN"
_REPLACE: Final = "REPLACE INTO heads VALUES (?, ?)"


class HeadRow(Struct, frozen=True, gc=False):
    """An aggregate's head with its storage metadata."""

    number: int
    key: AggregateKey
    head: Head
    last_position: int
    """Position of the latest batch."""
    last_writer: bytes | None
    """The client that ``highest_seq`` belongs to. Usually the only writer."""
    highest_seq: int


def _states_of(rows: Sequence[HeadRow]) -> list[bytes]:
    """Encode heads as slot contents, without checksums."""
    pack, heads = _STATE.pack, [row.head for row in rows]
    return [
        pack(
            head.lifecycle,
            head.allow_recreate + 2 * head.allow_continuation,
            head.last_user is not None,
            row.last_writer is not None,
            head.generation,
            head.version,
            head.event_seq,
            head.first_version,
            head.last_ms,
            row.last_position,
            row.highest_seq,
            encode_id(head.last_client.int),
            _NO_ID if head.last_user is None else encode_id(head.last_user.int),
            row.last_writer or _NO_ID,
        )
        for row, head in zip(rows, heads, strict=True)
    ]


def decode_head(row: Sequence[Any]) -> HeadRow:
    """Verify and decode a row of ``HEAD_COLUMNS``.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    number, key, slot = row
    state = checked_state(number, key, slot)
    try:
        (
            lifecycle,
            allowed,
            has_user,
            has_writer,
            generation,
            version,
            event_seq,
            first_version,
            last_ms,
            last_position,
            highest_seq,
            client,
            user,
            writer,
        ) = _STATE.unpack(state)
        head = Head(
            _LIVES[lifecycle],
            generation,
            version,
            event_seq,
            first_version,
            bool(allowed & 1),
            bool(allowed & 2),
            last_ms,
            ClientId(decode_id(client)),
            UserId(decode_id(user)) if has_user else None,
        )
        return HeadRow(
            number,
            AggregateKey.from_packed(key),
            head,
            last_position,
            writer if has_writer else None,
            highest_seq,
        )
    except MALFORMED:
        raise StorageDamagedError(
            corruption_message(f"the head of aggregate number {number}")
        ) from None


def checked_state(number: int, key: bytes, slot: bytes) -> bytes:
    """Verify a row of ``HEAD_COLUMNS`` and return its slot without the checksum.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    state: bytes
    try:
        state, check = _SLOT.unpack(slot)
        if _slot_checksum(number, key, state) == check:
            return state
    except MALFORMED:
        pass
    raise StorageDamagedError(corruption_message(f"the head of aggregate number {number}"))


def _slot_checksum(number: int, key: bytes, state: bytes) -> int:
    return crc32(state, crc32(key, number))


def create_heads(connection: sqlite3.Connection, rows: Sequence[HeadRow]) -> None:
    """Insert new aggregates and their heads in the current transaction, ordered by number."""
    connection.executemany(_CREATE, [(row.number, row.key.packed) for row in rows])
    write_heads(connection, rows)


def write_heads(connection: sqlite3.Connection, rows: Sequence[HeadRow]) -> None:
    """Write heads, ordered by aggregate number, in the current transaction."""
    for at in range(0, len(rows), _AT_ONCE):
        # One short loop per field lets the CPU overlap the cache misses on dirty heads.
        some = rows[at : at + _AT_ONCE]
        numbers, keys = [row.number for row in some], [row.key for row in some]
        states = _states_of(some)
        checks = map(_slot_checksum, numbers, [key.packed for key in keys], states)
        chunks, put = _chunks_of(connection, numbers), _SLOT.pack_into
        for number, state, check in zip(numbers, states, checks, strict=True):
            put(chunks[number // _SLOTS], number % _SLOTS * _SLOT_BYTES, state, check)
        connection.executemany(_REPLACE, chunks.items())


def _chunks_of(connection: sqlite3.Connection, numbers: Iterable[int]) -> dict[int, bytearray]:
    """Return the rows for these heads. Missing slots are zeroed, so reading one fails its check."""
    chunks = sorted({number // _SLOTS for number in numbers})
    found = dict(connection.execute(f"{_STATES} ({', '.join('?' * len(chunks))})", chunks))
    return {chunk: bytearray(found.get(chunk, b"").ljust(_CHUNK_BYTES, b"\0")) for chunk in chunks}
