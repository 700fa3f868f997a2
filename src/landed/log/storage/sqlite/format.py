"""The schema of a SQLite log file, and the encoding of its rows.

A pack holds about one page of entries from one commit, which reduces the row count and stores
shared values once. Its key is the position of the first entry. The metadata is one MessagePack
value followed by a CRC-32, and the payloads are concatenated. Each payload has its own checksum, so
filters can use the metadata without reading payloads (rule R7).
"""

from __future__ import annotations

import sqlite3
import struct
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple
from uuid import UUID
from zlib import crc32

import msgspec
from msgspec import Struct

from landed._internal.errors import StorageDamagedError
from landed.log.ids import AggregateKey, ClientId, UserId
from landed.log.model import Batch, FeedKind, Head, Lifecycle

# --- The schema of a SQLite log file.
#
# The cost of a commit depends on the B-tree pages and rows that it writes, so the schema minimizes
# both. Entries are append-only and packed into page-sized rows. Each batch links to the aggregate's
# previous batch, which avoids an index on (aggregate, version). Heads can be derived from entries, so
# they are written lazily in row order, and the latest entries are replayed on open.

APPLICATION_ID: Final = 0x4C4E4431
"""``LND1``, which identifies a Landed log in the SQLite header."""

SCHEMA_VERSION: Final = 1
"""Stored in the SQLite header. Files with another version are rejected."""

HEADS_UNTIL: Final = "heads_until"
"""Name of the setting that holds the position up to which ``heads`` is current."""

ANCHOR_EVERY: Final = 64
"""Number of versions between anchors, which limits the links that a read must follow."""

PAGE_BYTES: Final = 4096
"""SQLite's default page size, equal to the usual memory page size."""

HALF: Final = 2**63
"""Offset subtracted from unsigned 64-bit numbers so that they sort correctly in SQL."""


def to_column(number: int) -> int:
    """Shift an unsigned 64-bit number into SQLite's signed integer range, keeping sort order."""
    return number - HALF


def from_column(value: int) -> int:
    """Convert a column value back to an unsigned 64-bit number."""
    return value + HALF


TABLES: Final = (
    # Settings: log_id, restore_epoch, num_shards, routing_rule and heads_until (see HEADS_UNTIL).
    # `row_check` covers the name and value.
    """
    CREATE TABLE meta (
      name TEXT PRIMARY KEY,
      value TEXT NOT NULL,
      row_check INTEGER NOT NULL
    ) WITHOUT ROWID
    """,
    # Batches, trims and deletes in feed order. Each row holds several entries of one commit.
    #   position  position of the first entry
    #   entries   metadata of each entry, with a CRC-32 that also covers `position`
    #   bodies    concatenated payloads; last, so that reading metadata skips their pages
    """
    CREATE TABLE packs (
      position INTEGER PRIMARY KEY,
      entries BLOB NOT NULL,
      bodies BLOB NOT NULL
    )
    """,
    # The number by which other tables refer to an aggregate. Written with its first entry.
    """
    CREATE TABLE aggregates (
      number INTEGER PRIMARY KEY,
      key BLOB NOT NULL UNIQUE
    )
    """,
    # Heads, current up to `heads_until`. Later changes are derived from the entries. A new
    # aggregate's head is written with its first entry. Each row has slots for several aggregates. A
    # slot holds the head, the position of the latest batch, and the last writer's highest sequence,
    # which takes precedence over `sequences`. An aggregate with one writer therefore needs no row
    # in `sequences`. When the writer changes, the previous writer's sequence moves there in the
    # same commit.
    """
    CREATE TABLE heads (
      chunk INTEGER PRIMARY KEY,
      states BLOB NOT NULL
    )
    """,
    # The highest sequences of all other writers. Trims and deletes never remove them. `pair` is the
    # aggregate number (8 bytes, big-endian) followed by the client id. It is a single column so
    # that a descending search cannot skip a corrupt row.
    """
    CREATE TABLE sequences (
      pair BLOB PRIMARY KEY NOT NULL,
      highest_seq INTEGER NOT NULL,
      row_check INTEGER NOT NULL
    ) WITHOUT ROWID
    """,
    # The position of every 64th version. Only a hint: readers verify the entry it points to.
    """
    CREATE TABLE anchors (
      aggregate INTEGER NOT NULL,
      generation INTEGER NOT NULL,
      version INTEGER NOT NULL,
      position INTEGER NOT NULL,
      PRIMARY KEY (aggregate, generation, version)
    ) WITHOUT ROWID
    """,
    # Batches to reclaim, keyed by the position of the trim or delete. Each row covers the versions
    # of `generation` less than `below`, found by following links from `start`.
    """
    CREATE TABLE dead (
      position INTEGER PRIMARY KEY,
      aggregate INTEGER NOT NULL,
      generation INTEGER NOT NULL,
      below INTEGER NOT NULL,
      start INTEGER NOT NULL
    )
    """,
    # Audit log of manual repairs.
    """
    CREATE TABLE repairs (
      number INTEGER PRIMARY KEY,
      at_ms INTEGER NOT NULL,
      action TEXT NOT NULL,
      subject TEXT NOT NULL,
      before TEXT NOT NULL,
      after TEXT NOT NULL,
      reason TEXT NOT NULL,
      actor TEXT NOT NULL
    )
    """,
)


# --- Encoding and checksums for the ``meta`` and ``sequences`` tables.
#
# Every row has a CRC-32 of its contents. A row that fails the check is never returned.

ALLOW_RECREATE: Final = 2
ALLOW_CONTINUATION: Final = 4

_PAIR: Final = struct.Struct(">Q16s")
_SEQUENCE: Final = struct.Struct("<24sq")
MALFORMED: Final = (
    AttributeError,
    struct.error,
    TypeError,
    ValueError,
    OverflowError,
    IndexError,
)
"""Exceptions raised when a corrupt row has a value of the wrong type or size."""


def encode_pair(aggregate: int, client: bytes) -> bytes:
    """Encode an aggregate's internal id and a client id as a key of the ``sequences`` table.

    That table holds the highest sequence number that each client has used on each aggregate. Keys
    sort by aggregate and then by client.
    """
    return _PAIR.pack(aggregate, client)


def decode_aggregate_number(pair: bytes) -> int:
    """Extract the aggregate number from a primary key of the ``sequences`` table."""
    number: int = _PAIR.unpack(pair)[0]
    return number


def sequence_row(pair: bytes, highest_seq: int) -> tuple[bytes, int, int]:
    """Build the checksummed row that stores a client's highest sequence number."""
    column = to_column(highest_seq)
    return (pair, column, crc32(_SEQUENCE.pack(pair, column)))


def decode_sequence(row: Sequence[Any]) -> int:
    """Verify the checksum of a ``sequences`` row and return the sequence number in it.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    pair, column, row_check = row
    try:
        if len(pair) == _PAIR.size and crc32(_SEQUENCE.pack(pair, column)) == row_check:
            return from_column(column)
    except MALFORMED:
        pass
    raise StorageDamagedError(corruption_message("a client's highest sequence number"))


def meta_row(name: str, value: str) -> tuple[str, str, int]:
    """Build the checksummed row that stores one setting in the ``meta`` table."""
    return (name, value, crc32(f"{name}={value}".encode()))


def decode_meta(row: Sequence[Any]) -> tuple[str, str]:
    """Verify a ``meta`` row and return its name and value.

    Raises:
        StorageDamagedError: The row is corrupt.
    """
    name, value, row_check = row
    if crc32(f"{name}={value}".encode()) != row_check:
        raise StorageDamagedError(corruption_message(f"the setting {name!r}"))
    return name, value


@lru_cache(4096)
def decode_id(column: bytes) -> UUID:
    """Return the UUID stored in a column. Cached, because many rows share a client or user."""
    return UUID(bytes=column)


@lru_cache(4096)
def encode_id(number: int) -> bytes:
    """Convert a UUID, given as an integer, to the 16 bytes that are stored in the file."""
    return number.to_bytes(16)


def corruption_message(what: str) -> str:
    """Return an error message that says ``what`` is corrupt and how to check the log."""
    return (
        f"{what} is corrupt; stop the log and run `landed log verify PATH` to check for "
        "further damage"
    )


# --- Encoding of log entries into rows of the ``packs`` table.

_CHECK_BYTES: Final = 4
_META_BYTES: Final = 34
"""Approximate size of an entry without its payload."""
_ROOM: Final = PAGE_BYTES - 90
"""Bytes available for entries in a one-page row, after the page, row and pack headers."""

SMALL_BODY_BYTES: Final = PAGE_BYTES
"""Payloads up to this size are fetched with their metadata. A larger one has its own pack."""


class PackedEntry(NamedTuple):
    """The metadata of one log record: a batch of events, a trim or a delete."""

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
        """Return this entry's version, client, user and timestamp as a ``Batch`` with no events."""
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
    """Encode log entries as rows of the ``packs`` table, each of which holds several entries.

    The entries must be ordered by position.
    """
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
    """Return the checksum of a table row that holds several log entries.

    The checksum covers the encoded metadata ``meta`` and the row's log position ``first``.
    """
    return crc32(meta, crc32(first.to_bytes(8))).to_bytes(_CHECK_BYTES)


class DecodedPack:
    """A decoded row of the ``packs`` table, which holds several consecutive log entries.

    Their metadata has passed its checksum. Their payloads are verified separately.
    """

    __slots__ = ("_bodies", "_ms", "_names", "_rows", "first")

    first: int
    """The row's key."""

    def __init__(self, row: Sequence[Any]) -> None:
        """Verify and decode a row of the ``packs`` table, which holds several log entries.

        ``row`` is (log position, encoded metadata, payloads). The payloads may be None.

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
        """Return an iterator over the log entries stored in this table row, oldest first."""
        return map(self._entry, self._rows)

    def after(self, position: int) -> Iterator[tuple[PackedEntry, object]]:
        """Yield (metadata, payload) for each log entry in this row after ``position``.

        The payload is None if the query did not select it. The caller must verify its checksum.
        """
        at = 0
        for row in self._rows:
            end = at + row[14]
            if self.first + row[0] > position:
                yield self._entry(row), None if self._bodies is None else self._bodies[at:end]
            at = end

    def find(self, position: int) -> tuple[PackedEntry, object] | None:
        """Return (metadata, payload) of the log entry at ``position``, or None if it is not here.

        The payload is None if the query did not select it. The caller must verify its checksum.
        """
        distance = position - self.first
        at = 0
        for row in self._rows:
            if row[0] == distance:
                body = None if self._bodies is None else self._bodies[at : at + row[14]]
                return self._entry(row), body
            at += row[14]
        return None

    def without(self, positions: set[int]) -> Pack | None:
        """Return a copy of this table row, encoded without the log entries at ``positions``.

        Return None if no entries remain.
        """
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
    """Check a log entry's encoded events against their size and checksum, and return them.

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
    """Return (metadata, payload) of the log entry at ``position``, or None if there is none.

    The payload is None unless ``with_body`` is set. Large payloads are stored separately, and must
    be read with ``find_body``. The caller must verify the payload's checksum.

    Raises:
        StorageDamagedError: The row that holds the entry is corrupt.
    """
    row = connection.execute(_BOTH if with_body else _META, (position,)).fetchone()
    return None if row is None else DecodedPack(row).find(position)


def find_body(connection: sqlite3.Connection, position: int) -> object:
    """Return the encoded events of the log entry at ``position``, or None if there is none.

    The caller must verify them with ``check_body``.
    """
    row = connection.execute(_META, (position,)).fetchone()
    if row is None:
        return None
    (bodies,) = connection.execute(_BODIES, (row[0],)).fetchone()
    found = DecodedPack((*row[:2], bodies)).find(position)
    return None if found is None else found[1]


def packs_from(
    connection: sqlite3.Connection, position: int, *, with_bodies: bool = False
) -> Iterator[Sequence[Any]]:
    """Yield rows of the ``packs`` table, starting with the row that contains ``position``.

    Each row holds several log entries. ``with_bodies`` includes small payloads. The caller verifies
    each row with ``DecodedPack`` and decides how to handle corruption.
    """
    yield from connection.execute(_BOTHS if with_bodies else _METAS, (position,))


def whole_packs(connection: sqlite3.Connection, position: int) -> Iterator[Sequence[Any]]:
    """Yield rows of the ``packs`` table with all payloads, starting at log ``position``.

    Each row holds several log entries, so the first row may include earlier ones.
    """
    yield from connection.execute(_ALL, (position,))


def newest_packs(connection: sqlite3.Connection) -> Iterator[DecodedPack]:
    """Yield the decoded rows of the ``packs`` table, newest first and without payloads.

    Each row holds several consecutive log entries.

    Raises:
        StorageDamagedError: A row is corrupt.
    """
    yield from map(DecodedPack, connection.execute(_NEWEST))


def newest_position(connection: sqlite3.Connection) -> int:
    """Return the log position of the newest entry in the SQLite file, or 0 for an empty log.

    Raises:
        StorageDamagedError: The table row that holds the newest entry is corrupt.
    """
    for opened in newest_packs(connection):
        return max(entry.position for entry in opened.entries())
    return 0


def drop(connection: sqlite3.Connection, positions: Iterable[int]) -> None:
    """Delete the log entries at ``positions``, in the current transaction.

    A table row holds several entries, so it is rewritten, or deleted if it becomes empty.

    Raises:
        StorageDamagedError: A row is corrupt.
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


# --- Encoding of aggregate heads into fixed-size slots of page-sized rows.
#
# Heads are written back in bulk, ordered by aggregate number, so sharing rows reduces the row count.
# A slot can be replaced without decoding the others. Its checksum also covers the aggregate's number
# and key, so a moved or empty slot is detected.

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
    """An aggregate's current version and status, with the metadata that locates its events."""

    number: int
    key: AggregateKey
    head: Head
    last_position: int
    """Position of the latest batch."""
    last_writer: bytes | None
    """The client that ``highest_seq`` belongs to. Usually the only writer."""
    highest_seq: int


def _states_of(rows: Sequence[HeadRow]) -> list[bytes]:
    """Encode each aggregate's version and status as fixed-size bytes, without a checksum."""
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
    """Verify the checksum of an aggregate's stored version and status, and decode them.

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
            corruption_message(f"the version record of aggregate number {number}")
        ) from None


def checked_state(number: int, key: bytes, slot: bytes) -> bytes:
    """Verify an aggregate's stored version and status, and return their bytes undecoded.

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
    raise StorageDamagedError(
        corruption_message(f"the version record of aggregate number {number}")
    )


def _slot_checksum(number: int, key: bytes, state: bytes) -> int:
    return crc32(state, crc32(key, number))


def create_heads(connection: sqlite3.Connection, rows: Sequence[HeadRow]) -> None:
    """Insert new aggregates with their version and status, in the current transaction.

    They must be ordered by aggregate number.
    """
    connection.executemany(_CREATE, [(row.number, row.key.packed) for row in rows])
    write_heads(connection, rows)


def write_heads(connection: sqlite3.Connection, rows: Sequence[HeadRow]) -> None:
    """Save the current version and status of each aggregate, in the current transaction.

    ``rows`` must be ordered by aggregate number.
    """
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
    """Load the table rows that store the versions of the aggregates with these ids.

    Return a mutable buffer for each row, by row number. One row holds several aggregates, and is
    padded with zeros to its full size.
    """
    chunks = sorted({number // _SLOTS for number in numbers})
    found = dict(connection.execute(f"{_STATES} ({', '.join('?' * len(chunks))})", chunks))
    return {chunk: bytearray(found.get(chunk, b"").ljust(_CHUNK_BYTES, b"\0")) for chunk in chunks}
