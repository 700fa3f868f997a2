"""Heads as they lie in the file: a slot for each, and as many slots a row as fit a page.

Heads are written back by the thousand, in the order of their numbers. SQLite then writes one row
where it would write ten. A slot has a fixed size, so that it is changed without reading the others,
and a checksum of its own, over the aggregate's number and key as well: one that moved, or was never
filled, is not what was written.
"""

from __future__ import annotations

import sqlite3
import struct
from collections.abc import Iterable, Sequence
from typing import Any, Final
from zlib import crc32

from msgspec import Struct

from landed.log.rules import Head, Lifecycle
from landed.log.storage.sqlite.format.rows import MALFORMED, column_of, damaged, id_of
from landed.log.storage.sqlite.format.schema import PAGE_BYTES
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import AggregateKey, ClientId, UserId

_STATE: Final = struct.Struct(">4B7Q16s16s16s")
"""Lifecycle and three flags: allow_recreate and allow_continuation, whether there is a user, and a
writer. Generation, version, event_seq, first_version, last_ms, the position of the newest batch, and
the highest sequence of the pair that wrote last. Client and user of the newest record, and that writer."""
_SLOT: Final = struct.Struct(f">{_STATE.size}sI")
_SLOT_BYTES: Final = _SLOT.size
_SLOTS: Final = (PAGE_BYTES - 40) // _SLOT_BYTES
"""Heads of a row: what fits a page besides the headers of the page and the row."""
_CHUNK_BYTES: Final = _SLOTS * _SLOT_BYTES
_AT_ONCE: Final = 256
"""Heads that are encoded together: few enough to stay in the processor's cache."""

_LIVES: Final = tuple(Lifecycle)  # by number
_NOBODY: Final = bytes(16)

HEADS: Final = f"aggregates LEFT JOIN heads ON chunk = number / {_SLOTS}"
"""Where ``HEAD_COLUMNS`` are selected from. A head whose row is gone is found to be damaged."""
HEAD_SLOT: Final = f"substr(states, 1 + number % {_SLOTS} * {_SLOT_BYTES}, {_SLOT_BYTES})"
HEAD_COLUMNS: Final = f"number, key, {HEAD_SLOT}"
_CREATE: Final = "INSERT INTO aggregates VALUES (?, ?)"
_STATES: Final = "SELECT chunk, states FROM heads WHERE chunk IN"
_REPLACE: Final = "REPLACE INTO heads VALUES (?, ?)"


class HeadRow(Struct, frozen=True, gc=False):
    """An aggregate's head with what the file keeps beside it."""

    number: int
    key: AggregateKey
    head: Head
    last_position: int
    """Of its newest batch."""
    last_writer: bytes | None
    """Whose highest sequence is kept here: most often the only writer's."""
    highest_seq: int


def _states_of(rows: Sequence[HeadRow]) -> list[bytes]:
    """Make what stands in the slots of heads, before the checksum."""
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
            column_of(head.last_client.int),
            _NOBODY if head.last_user is None else column_of(head.last_user.int),
            row.last_writer or _NOBODY,
        )
        for row, head in zip(rows, heads, strict=True)
    ]


def head_of(row: Sequence[Any]) -> HeadRow:
    """Check a row of ``HEAD_COLUMNS`` and take it apart.

    Raises:
        StorageDamagedError: it is not what was written.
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
            ClientId(id_of(client)),
            UserId(id_of(user)) if has_user else None,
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
        raise StorageDamagedError(damaged(f"the head of aggregate number {number}")) from None


def checked_state(number: int, key: bytes, slot: bytes) -> bytes:
    """Check a row of ``HEAD_COLUMNS``, and return its slot without the checksum.

    Raises:
        StorageDamagedError: it is not what was written.
    """
    state: bytes
    try:
        state, check = _SLOT.unpack(slot)
        if _check_of(number, key, state) == check:
            return state
    except MALFORMED:
        pass
    raise StorageDamagedError(damaged(f"the head of aggregate number {number}"))


def _check_of(number: int, key: bytes, state: bytes) -> int:
    return crc32(state, crc32(key, number))


def create_heads(connection: sqlite3.Connection, rows: Sequence[HeadRow]) -> None:
    """Give new aggregates their numbers and heads, in the transaction that is open, likewise."""
    connection.executemany(_CREATE, [(row.number, row.key.packed) for row in rows])
    write_heads(connection, rows)


def write_heads(connection: sqlite3.Connection, rows: Sequence[HeadRow]) -> None:
    """Put heads in their slots, in the transaction that is open; their numbers rise."""
    for at in range(0, len(rows), _AT_ONCE):
        # Field by field: dirty heads have left the processor's caches, and a short loop waits for
        # the memory of several at once.
        some = rows[at : at + _AT_ONCE]
        numbers, keys = [row.number for row in some], [row.key for row in some]
        states = _states_of(some)
        checks = map(_check_of, numbers, [key.packed for key in keys], states)
        chunks, put = _chunks_of(connection, numbers), _SLOT.pack_into
        for number, state, check in zip(numbers, states, checks, strict=True):
            put(chunks[number // _SLOTS], number % _SLOTS * _SLOT_BYTES, state, check)
        connection.executemany(_REPLACE, chunks.items())


def _chunks_of(connection: sqlite3.Connection, numbers: Iterable[int]) -> dict[int, bytearray]:
    """The rows that hold these heads. What is missing is found to be damaged when it is read."""
    chunks = sorted({number // _SLOTS for number in numbers})
    found = dict(connection.execute(f"{_STATES} ({', '.join('?' * len(chunks))})", chunks))
    return {chunk: bytearray(found.get(chunk, b"").ljust(_CHUNK_BYTES, b"\0")) for chunk in chunks}
