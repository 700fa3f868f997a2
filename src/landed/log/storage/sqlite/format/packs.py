"""Encoding of log entries into rows of the ``packs`` table.

A pack holds about one page of entries from one commit, which reduces the row count and stores
shared values once. Its key is the position of the first entry. The metadata is one MessagePack
value followed by a CRC-32, and the payloads are concatenated. Each payload has its own checksum, so
filters can use the metadata without reading payloads (rule R7).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple
from zlib import crc32

import msgspec

from landed.log.rules import Batch, FeedKind
from landed.log.storage.sqlite.format.rows import corruption_message, decode_id
from landed.log.storage.sqlite.format.schema import PAGE_BYTES
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import ClientId, UserId

_CHECK_BYTES: Final = 4
_META_BYTES: Final = 34
"""Approximate size of an entry without its payload."""
_ROOM: Final = PAGE_BYTES - 90
"""Bytes available for entries in a one-page row, after the page, row and pack headers."""

SMALL_BODY_BYTES: Final = PAGE_BYTES
"""Payloads up to this size are fetched with their metadata. A larger one has its own pack."""


class PackedEntry(NamedTuple):
    """Verified metadata of a batch, trim or delete."""

    position: int
    aggregate: int
    """The aggregate's number."""
    kind: int
    flags: int
    """Bit flags: 2 is allow_recreate, 4 is allow_continuation."""
    generation: int
    version: int
    event_seq: int
    event_count: int
    previous: int
    client: bytes
    user: bytes | None
    server_ms: int
    min_seq: int
    max_seq: int
    size: int
    body_check: int

    def batch(self) -> Batch:
        """Return the entry as a ``Batch`` without events."""
        return Batch(
            self.version,
            ClientId(decode_id(self.client)),
            None if self.user is None else UserId(decode_id(self.user)),
            self.server_ms,
            (),
        )


EntryFields = tuple[
    int, int, int, int, int, int, int, int, int, bytes, bytes | None, int, int, int, bytes
]
"""An entry to be written: the fields of ``PackedEntry`` up to ``max_seq``, then the payload."""

Pack = tuple[int, bytes, bytes]
"""A row of ``packs``: position, entries, bodies."""

_Packed = tuple[
    int, int, int, int, int, int, int, int, int, int, int | None, int, int, int, int, int
]
"""An encoded entry: offset from the first position, aggregate, kind, flags, generation, version,
event_seq, event_count, distance to the previous batch (or 0), indexes of the client and user
ids, milliseconds since the first timestamp, min_seq, max_seq - min_seq, size, body_check.
"""

_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(tuple[int, tuple[bytes, ...], tuple[_Packed, ...]]).decode
_new = tuple.__new__  # bypasses the constructor on the hot path

INSERT_PACK: Final = "INSERT INTO packs VALUES (?, ?, ?)"
_UPDATE: Final = "UPDATE packs SET entries = ?2, bodies = ?3 WHERE position = ?1"
_DELETE: Final = "DELETE FROM packs WHERE position = ?"
_HOLDS: Final = "(SELECT max(position) FROM packs WHERE position <= ?1)"
_SMALL: Final = f"CASE WHEN length(bodies) <= {SMALL_BODY_BYTES} THEN bodies END"
_META: Final = f"SELECT position, entries, NULL FROM packs WHERE position = {_HOLDS}"
_BOTH: Final = f"SELECT position, entries, {_SMALL} FROM packs WHERE position = {_HOLDS}"
_FROM: Final = f"FROM packs WHERE position >= ifnull({_HOLDS}, 0) ORDER BY position"
_METAS: Final = f"SELECT position, entries, NULL {_FROM}"
_BOTHS: Final = f"SELECT position, entries, {_SMALL} {_FROM}"
_ALL: Final = f"SELECT position, entries, bodies {_FROM}"
_NEWEST: Final = "SELECT position, entries, NULL FROM packs ORDER BY position DESC"
_BODIES: Final = "SELECT bodies FROM packs WHERE position = ?"


def pack(drafted: Iterable[EntryFields]) -> list[Pack]:
    """Encode entries, ordered by position, as rows of ``packs``."""
    packs: list[Pack] = []
    rows: list[_Packed] = []
    bodies: list[bytes] = []
    names: dict[bytes, int] = {}
    name_of = names.setdefault
    first = first_ms = filled = 0
    for (
        position,
        aggregate,
        kind,
        flags,
        generation,
        version,
        event_seq,
        event_count,
        previous,
        client,
        user,
        server_ms,
        min_seq,
        max_seq,
        body,
    ) in drafted:
        size = len(body)
        filled += size + _META_BYTES
        if filled > _ROOM and rows:
            packs.append(_row(first, first_ms, names, rows, bodies))
            rows, bodies, names = [], [], {}
            name_of = names.setdefault
            filled = size + _META_BYTES
        if not rows:
            first, first_ms = position, server_ms
        rows.append(
            (
                position - first,
                aggregate,
                kind,
                flags,
                generation,
                version,
                event_seq,
                event_count,
                position - previous if previous else 0,
                name_of(client, len(names)),
                None if user is None else name_of(user, len(names)),
                server_ms - first_ms,
                min_seq,
                max_seq - min_seq,
                size,
                crc32(body),
            )
        )
        bodies.append(body)
    if rows:
        packs.append(_row(first, first_ms, names, rows, bodies))
    return packs


def _row(
    first: int,
    first_ms: int,
    names: Iterable[bytes],
    rows: Sequence[_Packed],
    bodies: Iterable[bytes],
) -> Pack:
    meta = _encode((first_ms, tuple(names), rows))
    return first, meta + _pack_checksum(first, meta), b"".join(bodies)


def _pack_checksum(first: int, meta: bytes) -> bytes:
    """Return the checksum. It includes the position, so that a moved row is detected."""
    return crc32(meta, crc32(first.to_bytes(8))).to_bytes(_CHECK_BYTES)


class DecodedPack:
    """A decoded pack with verified metadata. Payloads are verified separately."""

    __slots__ = ("_bodies", "_ms", "_names", "_rows", "first")

    first: int
    """The row's key."""

    def __init__(self, row: Sequence[Any]) -> None:
        """Decode a row of (position, entries, bodies). ``bodies`` may be None.

        Raises:
            StorageDamagedError: The row is corrupt.
        """
        self.first, blob, self._bodies = row
        try:
            memoryview(self._bodies or b"")  # raises TypeError for text or a number
            meta = blob[:-_CHECK_BYTES]
            if _pack_checksum(self.first, meta) != blob[-_CHECK_BYTES:]:
                raise StorageDamagedError(corruption_message(f"the pack at position {self.first}"))
            self._ms, self._names, self._rows = _decode(meta)
        except (AttributeError, TypeError, ValueError, OverflowError, msgspec.MsgspecError):
            raise StorageDamagedError(
                corruption_message(f"the pack at position {self.first}")
            ) from None

    def entries(self) -> Iterator[PackedEntry]:
        """Return an iterator over the entries, in position order."""
        return map(self._entry, self._rows)

    def after(self, position: int) -> Iterator[tuple[PackedEntry, object]]:
        """Yield the entries after a position, each with its unverified payload if it was fetched."""
        at = 0
        for row in self._rows:
            end = at + row[14]
            if self.first + row[0] > position:
                yield self._entry(row), None if self._bodies is None else self._bodies[at:end]
            at = end

    def find(self, position: int) -> tuple[PackedEntry, object] | None:
        """Return the entry at a position with its unverified payload, or None."""
        distance = position - self.first
        at = 0
        for row in self._rows:
            if row[0] == distance:
                body = None if self._bodies is None else self._bodies[at : at + row[14]]
                return self._entry(row), body
            at += row[14]
        return None

    def without(self, positions: set[int]) -> Pack | None:
        """Return the row without the given entries, or None if no entries remain."""
        kept, bodies, at = [], [], 0
        for row in self._rows:
            end = at + row[14]
            if self.first + row[0] not in positions:
                kept.append(row)
                bodies.append(self._bodies[at:end])
            at = end
        return _row(self.first, self._ms, self._names, kept, bodies) if kept else None

    def _entry(self, row: _Packed) -> PackedEntry:
        (
            distance,
            aggregate,
            kind,
            flags,
            generation,
            version,
            event_seq,
            event_count,
            back,
            client,
            user,
            ms,
            min_seq,
            span,
            size,
            body_check,
        ) = row
        position, names = self.first + distance, self._names
        made = (
            position,
            aggregate,
            kind,
            flags,
            generation,
            version,
            event_seq,
            event_count,
            position - back if back else 0,
            names[client],
            None if user is None else names[user],
            self._ms + ms,
            min_seq,
            min_seq + span,
            size,
            body_check,
        )
        return _new(PackedEntry, made)


def check_body(entry: PackedEntry, body: object) -> bytes:
    """Verify and return the payload of an entry.

    Raises:
        StorageDamagedError: The payload is corrupt.
    """
    if (
        not isinstance(body, bytes)
        or len(body) != entry.size
        or crc32(body) != entry.body_check
        or entry.kind != FeedKind.WRITTEN
    ):
        raise StorageDamagedError(corruption_message(f"the payload at position {entry.position}"))
    return body


# --- queries


def find_entry(
    connection: sqlite3.Connection, position: int, *, with_body: bool = False
) -> tuple[PackedEntry, object] | None:
    """Return the verified entry at a position and its unverified payload, or None.

    The payload is None unless ``with_body`` is set and it is small.

    Raises:
        StorageDamagedError: The pack is corrupt.
    """
    row = connection.execute(_BOTH if with_body else _META, (position,)).fetchone()
    return None if row is None else DecodedPack(row).find(position)


def find_body(connection: sqlite3.Connection, position: int) -> object:
    """Return an entry's unverified payload of any size, or None if it does not exist."""
    row = connection.execute(_META, (position,)).fetchone()
    if row is None:
        return None
    (bodies,) = connection.execute(_BODIES, (row[0],)).fetchone()
    found = DecodedPack((*row[:2], bodies)).find(position)
    return None if found is None else found[1]


def packs_from(
    connection: sqlite3.Connection, position: int, *, with_bodies: bool = False
) -> Iterator[Sequence[Any]]:
    """Yield unverified rows, starting with the one that covers ``position``.

    ``with_bodies`` includes small payloads. The caller verifies each row with ``DecodedPack`` and
    decides how to handle corruption.
    """
    yield from connection.execute(_BOTHS if with_bodies else _METAS, (position,))


def whole_packs(connection: sqlite3.Connection, position: int) -> Iterator[Sequence[Any]]:
    """Yield unverified rows with all payloads, starting with the one that covers ``position``."""
    yield from connection.execute(_ALL, (position,))


def newest_packs(connection: sqlite3.Connection) -> Iterator[DecodedPack]:
    """Yield packs without payloads, newest first.

    Raises:
        StorageDamagedError: A pack is corrupt.
    """
    yield from map(DecodedPack, connection.execute(_NEWEST))


def newest_position(connection: sqlite3.Connection) -> int:
    """Return the last position in the file, or 0 for an empty log.

    Raises:
        StorageDamagedError: The last pack is corrupt.
    """
    for opened in newest_packs(connection):
        return max(entry.position for entry in opened.entries())
    return 0


def drop(connection: sqlite3.Connection, positions: Iterable[int]) -> None:
    """Remove entries from their packs in the current transaction.

    Raises:
        StorageDamagedError: A pack is corrupt.
    """
    by_pack: dict[int, set[int]] = {}
    for position in positions:
        (first,) = connection.execute(f"SELECT {_HOLDS}", (position,)).fetchone()
        by_pack.setdefault(first, set()).add(position)
    for first, gone in sorted(by_pack.items()):
        (blob, bodies) = connection.execute(
            "SELECT entries, bodies FROM packs WHERE position = ?", (first,)
        ).fetchone()
        left = DecodedPack((first, blob, bodies)).without(gone)
        if left is None:
            connection.execute(_DELETE, (first,))
        else:
            connection.execute(_UPDATE, left)
