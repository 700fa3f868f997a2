"""Key lookups that verify the neighbouring rows before reporting a miss.

A corrupt key hides its row from a search, and a hidden highest sequence would allow a duplicate
write. The hidden row is still next to where the search ends, so a miss is trusted only if both
neighbours pass their checksums.

This does not detect corruption of SQLite's own page structures. ``landed log verify`` does.
"""

from __future__ import annotations

import sqlite3
from binascii import unhexlify
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from landed.log.storage.sqlite.format.heads import (
    HEAD_COLUMNS,
    HEAD_SLOT,
    HEADS,
    HeadRow,
    checked_state,
    decode_head,
)
from landed.log.storage.sqlite.format.rows import decode_sequence, encode_pair
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import PACKED_BYTES

_FROM: Final = f"FROM {HEADS} WHERE key >= {{}} ORDER BY key LIMIT 1"
_BEFORE: Final = f"FROM {HEADS} WHERE key < {{}} ORDER BY key DESC LIMIT 1"
_FOR_ONE: Final = {side: f"SELECT {HEAD_COLUMNS} {side.format('?')}" for side in (_FROM, _BEFORE)}
_KEY_AT: Final = f"substr(:keys, 1 + place * {PACKED_BYTES}, {PACKED_BYTES})"
# Keys are passed as one value and rows are returned as one. Otherwise the driver reacquires the GIL
# for each row, which takes up to 5 ms next to a busy event loop.
_FOR_MANY: Final = {
    side: f"""
    WITH RECURSIVE wanted(place) AS (SELECT 0 UNION ALL SELECT place + 1 FROM wanted LIMIT :count)
    SELECT group_concat((
      SELECT place || ' ' || number || ' ' || hex(key) || ' ' || hex({HEAD_SLOT})
      {side.format(_KEY_AT)}
    )) FROM wanted
    """
    for side in (_FROM, _BEFORE)
}
_OUT_OF_ORDER: Final = "the index of aggregate keys is out of order"
_HEAD_BY_NUMBER: Final = f"SELECT {HEAD_COLUMNS} FROM {HEADS} WHERE number = ?"
_HEADS_BY_NUMBER: Final = f"SELECT {HEAD_COLUMNS} FROM {HEADS} WHERE number IN"
_MANY: Final = 500
"""Maximum aggregates per statement. Older SQLite versions allow only 999 parameters."""
_SEQUENCE_COLUMNS: Final = "pair, highest_seq, row_check"
_SEQUENCE: Final = f"SELECT {_SEQUENCE_COLUMNS} FROM sequences WHERE pair = ?"
_SEQUENCE_BEFORE: Final = (
    f"SELECT {_SEQUENCE_COLUMNS} FROM sequences WHERE pair < ? ORDER BY pair DESC LIMIT 1"
)
_SEQUENCE_AFTER: Final = (
    f"SELECT {_SEQUENCE_COLUMNS} FROM sequences WHERE pair > ? ORDER BY pair LIMIT 1"
)


def find_head(connection: sqlite3.Connection, key: bytes) -> HeadRow | None:
    """Return the verified head for a packed key, or None if the aggregate was never written.

    Raises:
        StorageDamagedError: The row or one of its neighbours is corrupt.
    """
    return find_heads_by_key(connection, [key]).get(key)


def find_heads_by_key(
    connection: sqlite3.Connection, keys: Iterable[bytes]
) -> dict[bytes, HeadRow]:
    """Return the verified heads for packed keys, omitting aggregates that were never written."""
    ordered = sorted(keys)  # neighbours share pages of the index
    found = {}
    for wanted, number, key, slot in _nearest(connection, _FROM, ordered):
        if key == wanted:
            found[wanted] = decode_head((number, wanted, slot))
            continue
        checked_state(number, key, slot)
        if key < wanted:
            raise StorageDamagedError(_OUT_OF_ORDER)
    missing = [key for key in ordered if key not in found]
    for wanted, number, key, slot in _nearest(connection, _BEFORE, missing):
        checked_state(number, key, slot)
        if key >= wanted:
            raise StorageDamagedError(_OUT_OF_ORDER)
    return found


def _nearest(
    connection: sqlite3.Connection, side: str, keys: Sequence[bytes]
) -> Iterator[tuple[bytes, int, bytes, bytes]]:
    """Yield each key with the unverified ``HEAD_COLUMNS`` of its nearest row on one side."""
    if len(keys) == 1:  # the simple query is twice as fast
        for row in connection.execute(_FOR_ONE[side], keys).fetchall():
            yield keys[0], *row
        return
    for start in range(0, len(keys), _MANY):
        some = keys[start : start + _MANY]
        values = {"count": len(some), "keys": b"".join(some)}
        (rows,) = connection.execute(_FOR_MANY[side], values).fetchone()
        for row in rows.split(",") if rows else ():
            place, number, key, slot = row.split(" ")
            yield some[int(place)], int(number), unhexlify(key), unhexlify(slot)


def find_head_by_number(connection: sqlite3.Connection, number: int) -> HeadRow:
    """Return the head of an aggregate by its number.

    Raises:
        StorageDamagedError: The head is missing or corrupt.
    """
    row = connection.execute(_HEAD_BY_NUMBER, (number,)).fetchone()
    if row is None:
        raise StorageDamagedError(f"The head of aggregate number {number} is missing.")
    return decode_head(row)


def find_heads(connection: sqlite3.Connection, numbers: Sequence[int]) -> Iterator[HeadRow]:
    """Yield the heads for a sorted list of distinct aggregate numbers.

    Raises:
        StorageDamagedError: A head is missing or corrupt.
    """
    for start in range(0, len(numbers), _MANY):
        some = numbers[start : start + _MANY]
        query = f"{_HEADS_BY_NUMBER} ({', '.join('?' * len(some))}) ORDER BY number"
        rows = connection.execute(query, some).fetchall()
        if len(rows) < len(some):
            gone = min(set(some) - {row[0] for row in rows})
            raise StorageDamagedError(f"The head of aggregate number {gone} is missing.")
        yield from map(decode_head, rows)


def find_highest_seq(connection: sqlite3.Connection, aggregate: int, client: bytes) -> int:
    """Return a client's highest sequence from the ``sequences`` table, or 0 if it has no row.

    Raises:
        StorageDamagedError: The row or one of its neighbours is corrupt.
    """
    pair = encode_pair(aggregate, client)
    row = connection.execute(_SEQUENCE, (pair,)).fetchone()
    if row is not None:
        return decode_sequence(row)
    for query in (_SEQUENCE_BEFORE, _SEQUENCE_AFTER):
        beside = connection.execute(query, (pair,)).fetchone()
        if beside is not None:
            decode_sequence(beside)
    return 0
