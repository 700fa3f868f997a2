"""Find one row by its key, and believe that there is none only after looking at its neighbours.

A checksum tells that a row is not what was written, but a damaged key hides its row: the search
passes it by, and a missing highest sequence would let a repeated write through. The hidden row
still lies where it was, though, next to where the search ended; so a miss counts only if both
neighbours are sound. Each is an index lookup, whatever the length of the history.

What this cannot see is damage to SQLite's own bookkeeping, such as the number of rows in a page:
SQLite notices some of it, and the full check all.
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
    head_of,
)
from landed.log.storage.sqlite.format.rows import pair_of, sequence_of
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import PACKED_BYTES

_FROM: Final = f"FROM {HEADS} WHERE key >= {{}} ORDER BY key LIMIT 1"
_BEFORE: Final = f"FROM {HEADS} WHERE key < {{}} ORDER BY key DESC LIMIT 1"
_FOR_ONE: Final = {side: f"SELECT {HEAD_COLUMNS} {side.format('?')}" for side in (_FROM, _BEFORE)}
_KEY_AT: Final = f"substr(:keys, 1 + place * {PACKED_BYTES}, {PACKED_BYTES})"
# Many keys go in as one value, and their rows come out as one: for each row the driver would wait for
# the interpreter's lock, up to 5 ms beside a busy event loop.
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
"""Aggregates of one statement; older SQLite takes 999 parameters at most."""
_SEQUENCE_COLUMNS: Final = "pair, highest_seq, row_check"
_SEQUENCE: Final = f"SELECT {_SEQUENCE_COLUMNS} FROM sequences WHERE pair = ?"
_SEQUENCE_BEFORE: Final = (
    f"SELECT {_SEQUENCE_COLUMNS} FROM sequences WHERE pair < ? ORDER BY pair DESC LIMIT 1"
)
_SEQUENCE_AFTER: Final = (
    f"SELECT {_SEQUENCE_COLUMNS} FROM sequences WHERE pair > ? ORDER BY pair LIMIT 1"
)


def find_head(connection: sqlite3.Connection, key: bytes) -> HeadRow | None:
    """Return the head of an aggregate by its packed key, checked; None if it was never written.

    Raises:
        StorageDamagedError: its row, or one beside where it would be, is not what was written.
    """
    return find_heads_by_key(connection, [key]).get(key)


def find_heads_by_key(
    connection: sqlite3.Connection, keys: Iterable[bytes]
) -> dict[bytes, HeadRow]:
    """The same for many; those never written are left out."""
    ordered = sorted(keys)  # neighbours share pages of the index
    found = {}
    for wanted, number, key, slot in _nearest(connection, _FROM, ordered):
        if key == wanted:
            found[wanted] = head_of((number, wanted, slot))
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
    """Yield each key that has a row on that side, and the nearest row's ``HEAD_COLUMNS``, unchecked."""
    if len(keys) == 1:  # as for a read: in half the time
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
    """Return the head of an aggregate that an entry names.

    Raises:
        StorageDamagedError: it is gone, or not what was written.
    """
    row = connection.execute(_HEAD_BY_NUMBER, (number,)).fetchone()
    if row is None:
        raise StorageDamagedError(f"the head of aggregate number {number} is gone")
    return head_of(row)


def find_heads(connection: sqlite3.Connection, numbers: Sequence[int]) -> Iterator[HeadRow]:
    """Yield the heads of many aggregates that entries name; ``numbers`` rise, without a double.

    Raises:
        StorageDamagedError: one is gone, or not what was written.
    """
    for start in range(0, len(numbers), _MANY):
        some = numbers[start : start + _MANY]
        query = f"{_HEADS_BY_NUMBER} ({', '.join('?' * len(some))}) ORDER BY number"
        rows = connection.execute(query, some).fetchall()
        if len(rows) < len(some):
            gone = min(set(some) - {row[0] for row in rows})
            raise StorageDamagedError(f"the head of aggregate number {gone} is gone")
        yield from map(head_of, rows)


def find_highest_seq(connection: sqlite3.Connection, aggregate: int, client: bytes) -> int:
    """Return a pair's highest sequence from the table of highest sequences, checked; 0 if it has none there.

    Raises:
        StorageDamagedError: its row, or one beside where it would be, is not what was written.
    """
    pair = pair_of(aggregate, client)
    row = connection.execute(_SEQUENCE, (pair,)).fetchone()
    if row is not None:
        return sequence_of(row)
    for query in (_SEQUENCE_BEFORE, _SEQUENCE_AFTER):
        beside = connection.execute(query, (pair,)).fetchone()
        if beside is not None:
            sequence_of(beside)
    return 0
