"""Key lookups, paged reads and recovery on open, all with checksum verification."""

from __future__ import annotations

import sqlite3
from binascii import unhexlify
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from landed._internal.errors import StorageDamagedError
from landed.log.ids import PACKED_BYTES, ClientId, UserId
from landed.log.model import (
    AggregateMissing,
    Batch,
    BelowFirstVersion,
    FeedEntry,
    FeedKind,
    FeedPage,
    FeedRead,
    Head,
    Lifecycle,
    Page,
    Read,
    ReadFilters,
)
from landed.log.model.requests import select, selects_batch
from landed.log.protocol.codec import decode_events
from landed.log.storage.sqlite.format import (
    ALLOW_CONTINUATION,
    ALLOW_RECREATE,
    HEAD_COLUMNS,
    HEAD_SLOT,
    HEADS,
    DecodedPack,
    HeadRow,
    PackedEntry,
    check_body,
    checked_state,
    decode_head,
    decode_id,
    decode_sequence,
    encode_pair,
    find_body,
    find_entry,
    newest_packs,
    packs_from,
)

# --- Key lookups that verify the neighbouring rows before reporting a miss.
#
# A corrupt key hides its row from a search, and a hidden highest sequence would allow a duplicate
# write. The hidden row is still next to where the search ends, so a miss is trusted only if both
# neighbours pass their checksums.
#
# This does not detect corruption of SQLite's own page structures. ``landed log verify`` does.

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
    """Return an aggregate's stored version and status, or None if it was never written.

    Raises:
        StorageDamagedError: The row or one of its neighbours is corrupt.
    """
    return find_heads_by_key(connection, [key]).get(key)


def find_heads_by_key(
    connection: sqlite3.Connection, keys: Iterable[bytes]
) -> dict[bytes, HeadRow]:
    """Return the stored version and status of each of these aggregates that exists in the file."""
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
    """Look up each aggregate key, falling back to the neighbouring row if it is absent.

    With ``side=_FROM``, find the first row at or after the key. With ``side=_BEFORE``, find the
    last row before it. Yield (searched key, aggregate's internal id, aggregate's key, encoded
    version and status). The caller must verify the checksums.
    """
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
    """Return an aggregate's stored version and status, given its internal number.

    Raises:
        StorageDamagedError: The row is missing or corrupt.
    """
    row = connection.execute(_HEAD_BY_NUMBER, (number,)).fetchone()
    if row is None:
        raise StorageDamagedError(
            f"The log file is corrupt: the version record of aggregate number {number} is missing."
        )
    return decode_head(row)


def find_heads(connection: sqlite3.Connection, numbers: Sequence[int]) -> Iterator[HeadRow]:
    """Yield the stored version and status for each of these sorted, distinct aggregate numbers.

    Raises:
        StorageDamagedError: A row is missing or corrupt.
    """
    for start in range(0, len(numbers), _MANY):
        some = numbers[start : start + _MANY]
        query = f"{_HEADS_BY_NUMBER} ({', '.join('?' * len(some))}) ORDER BY number"
        rows = connection.execute(query, some).fetchall()
        if len(rows) < len(some):
            gone = min(set(some) - {row[0] for row in rows})
            raise StorageDamagedError(
                f"The log file is corrupt: the version record of aggregate number {gone} is "
                "missing."
            )
        yield from map(decode_head, rows)


def find_highest_seq(connection: sqlite3.Connection, aggregate: int, client: bytes) -> int:
    """Return a client's highest sequence number on an aggregate from the ``sequences`` table.

    Return 0 if the table has no such row. Do not use this for the client that wrote to the
    aggregate last. That client's current number is in ``HeadRow.highest_seq``.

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


# --- Paged reads of an aggregate and of the feed, with checksum verification.

EXAMINED_MAX: Final = 16_384
"""Maximum entries examined per page, so that a selective filter cannot make a request slow.

The page then ends with a cursor, even if it is empty (rule R10).
"""
_ANCHOR: Final = (
    "SELECT version, position FROM anchors WHERE aggregate = ? AND generation = ? "
    "AND version >= ? ORDER BY version LIMIT 1"
)

FoundEntry = tuple[PackedEntry, object]
"""An entry and its payload, which may be missing."""


class _GoneError(Exception):
    """A batch of events refers to an earlier batch that has been removed from the file."""


def read_page(
    connection: sqlite3.Connection,
    read: Read,
    head: Head,
    budget: int,
    dirty: Mapping[bytes, HeadRow],
) -> Page | BelowFirstVersion | AggregateMissing:
    """Read one page of an aggregate's events from the SQLite file, applying the filters.

    ``budget`` limits the payload bytes that are read, including events that the filters then
    remove. ``dirty`` holds the aggregate versions that are not yet saved to the file. If the events
    were trimmed or deleted during the read, an error response is returned.
    """
    filters = read.filters
    stored = dirty.get(read.key.packed) or find_head(connection, read.key.packed)
    if stored is None:
        raise StorageDamagedError(
            f"The log file is corrupt: the version record of aggregate {read.key} is missing."
        )
    low = max(filters.from_version, head.first_version)
    high = head.version if filters.to_version is None else min(filters.to_version, head.version)
    with_body = not _has_batch_conditions(filters)
    batches: list[Batch] = []
    spent = 0
    if low > high:
        return Page((), None)
    try:
        found = walk_generation(connection, stored, head, low=low, with_bodies=with_body)
        for examined, (entry, body) in enumerate(found):
            if entry.version > high:
                break
            if examined == EXAMINED_MAX:
                return Page(tuple(batches), entry.version)
            if not _may_select(filters, entry):
                continue
            if spent and spent + entry.size > budget:
                return Page(tuple(batches), entry.version)
            spent += entry.size
            selected = select(filters, _with_events(connection, entry, body))
            if selected is not None:
                batches.append(selected)
    except _GoneError:
        return _reject_stale_read(read, head, stored)
    return Page(tuple(batches), None)


def walk_generation(
    connection: sqlite3.Connection,
    stored: HeadRow,
    head: Head,
    *,
    low: int,
    with_bodies: bool = False,
) -> Iterator[FoundEntry]:
    """Yield (metadata, payload) of an aggregate's event batches, starting at version ``low``.

    ``head`` is the aggregate's state to read up to. If the aggregate was deleted and recreated,
    only batches from the same lifetime ("generation") as ``head`` are read.

    The payload is None unless ``with_bodies`` is set and the payload is small. The caller must
    verify its checksum.
    """
    while low <= head.version:
        chunk = _chunk(connection, stored, head.generation, low=low, with_bodies=with_bodies)
        yield from chunk
        low = chunk[-1][0].version + 1


def _chunk(
    connection: sqlite3.Connection,
    stored: HeadRow,
    generation: int,
    *,
    low: int,
    with_bodies: bool,
) -> list[FoundEntry]:
    """Return the next few event batches of an aggregate from version ``low``, oldest first.

    Only every 64th version is indexed, and each batch links to the one before it. The result
    therefore ends at the next indexed version, or at the aggregate's latest batch.
    """
    anchor = connection.execute(_ANCHOR, (stored.number, generation, low)).fetchone()
    position = stored.last_position if anchor is None else anchor[1]
    walked: list[FoundEntry] = []
    newer: PackedEntry | None = None
    while True:
        found = find_entry(connection, position, with_body=with_bodies)
        if found is None:
            raise _GoneError
        entry = found[0]
        if not _follows(entry, newer, stored.number):
            raise StorageDamagedError(
                "The log file is corrupt: the links between the batches of aggregate number "
                f"{stored.number} are broken. Restore the log from a backup."
            )
        newer = entry
        if (entry.generation, entry.version) < (generation, low):
            raise StorageDamagedError(
                f"Version {low} of aggregate number {stored.number} is missing from the log file. "
                "Restore the log from a backup."
            )
        # Skip entries of a generation that started after this read.
        if entry.generation == generation:
            walked.append(found)
            if entry.version == low:
                walked.reverse()
                return walked
        position = entry.previous


def _follows(entry: PackedEntry, newer: PackedEntry | None, number: int) -> bool:
    """Return whether ``entry`` is a valid predecessor of the event batch ``newer``.

    ``entry`` must be an event batch of the aggregate whose internal id is ``number``. If ``newer``
    is None, nothing else is checked.
    """
    if entry.aggregate != number or entry.kind != FeedKind.WRITTEN:
        return False
    if newer is None:
        return True
    if entry.position >= newer.position:
        return False
    if entry.generation == newer.generation:
        return entry.version == newer.version - 1
    return entry.generation < newer.generation


def _reject_stale_read(
    read: Read, head: Head, stored: HeadRow
) -> BelowFirstVersion | AggregateMissing:
    """Return the error response for a read whose events were removed while it was running.

    The response is ``AggregateMissing`` after a delete, and ``BelowFirstVersion`` after a trim. If
    neither happened, raise ``StorageDamagedError``. See rule R11 in docs/development/rules.
    """
    now = stored.head
    if now.lifecycle is not Lifecycle.LIVE or now.generation != head.generation:
        return AggregateMissing(read.key)
    if read.filters.from_version < now.first_version:
        return BelowFirstVersion(read.filters.from_version, now.first_version)
    raise StorageDamagedError(
        f"A batch of aggregate {read.key} is missing from the file. Restore the log from a backup."
    )


def _has_batch_conditions(filters: ReadFilters) -> bool:
    return any(bound is not None for bound in filters[3:])


def _may_select(filters: ReadFilters, entry: PackedEntry) -> bool:
    """Return whether a batch of events may contain an event that matches the read filters.

    False means that the batch can be skipped without decoding it. See rule R7 in docs/development/rules.
    """
    first_event_seq = entry.event_seq - entry.event_count + 1
    return (
        (filters.min_client_seq is None or entry.max_seq >= filters.min_client_seq)
        and (filters.max_client_seq is None or entry.min_seq <= filters.max_client_seq)
        and (filters.min_event_seq is None or entry.event_seq >= filters.min_event_seq)
        and (filters.max_event_seq is None or first_event_seq <= filters.max_event_seq)
        and selects_batch(filters, entry.batch())
    )


def _with_events(connection: sqlite3.Connection, entry: PackedEntry, body: object) -> Batch:
    if body is None:
        body = find_body(connection, entry.position)
    try:
        events = decode_events(check_body(entry, body))
    except ValueError:
        raise StorageDamagedError(
            f"The payload at position {entry.position} cannot be decoded. The log file is corrupt, "
            "so restore it from a backup."
        ) from None
    return entry.batch()._replace(events=events)


# --- the feed


def read_feed(
    connection: sqlite3.Connection, read: FeedRead, budget: int, dirty: Mapping[bytes, HeadRow]
) -> FeedPage:
    """Return one page of the changes to all aggregates after position ``read.after``.

    Trimmed and deleted events are omitted. The page ends early at a corrupt row.

    Raises:
        StorageDamagedError: The page's first row, or the row with ``read.after``, is corrupt.
    """
    entries: list[FeedEntry] = []
    heads: dict[int, HeadRow] = {}
    next_after = read.after
    spent = examined = 0
    found = _entries_after(connection, read.after)
    while True:
        try:
            entry, body = next(found, (None, None))
            if entry is None:
                return FeedPage(tuple(entries), next_after, True)
            if examined == EXAMINED_MAX or len(entries) >= read.limit:
                return FeedPage(tuple(entries), next_after, False)
            head = heads.get(entry.aggregate)
            if head is None:
                head = find_head_by_number(connection, entry.aggregate)
                head = heads[entry.aggregate] = dirty.get(head.key.packed, head)
            if _is_served(entry, head.head):
                if entries and spent + entry.size > budget:
                    return FeedPage(tuple(entries), next_after, False)
                entries.append(_feed_entry(connection, entry, body, head))
                spent += entry.size
        except StorageDamagedError:
            if next_after == read.after:
                raise
            return FeedPage(tuple(entries), next_after, False)
        next_after = entry.position
        examined += 1


def _entries_after(
    connection: sqlite3.Connection, position: int
) -> Iterator[tuple[PackedEntry, object]]:
    for row in packs_from(connection, position, with_bodies=True):
        yield from DecodedPack(row).after(position)


def _is_served(entry: PackedEntry, head: Head) -> bool:
    """Return whether readers should see a log entry. False for trimmed or deleted events."""
    return entry.kind != FeedKind.WRITTEN or (
        head.lifecycle is Lifecycle.LIVE
        and entry.generation == head.generation
        and entry.version >= head.first_version
    )


def _feed_entry(
    connection: sqlite3.Connection, entry: PackedEntry, body: object, head: HeadRow
) -> FeedEntry:
    kind = FeedKind(entry.kind)
    batch = _with_events(connection, entry, body) if kind is FeedKind.WRITTEN else None
    return FeedEntry(entry.position, head.key, kind, batch, entry.version)


# --- Recovery on open: rebuilding dirty heads and checking the latest entries.

NEWEST_ENTRIES: Final = 256
"""Number of entries checked on open. Others are checked when read, or by ``landed log verify``."""

# Enum member lookups are slow.
_WRITTEN: Final = int(FeedKind.WRITTEN)
_TRIMMED: Final = int(FeedKind.TRIMMED)
_LIVE: Final = Lifecycle.LIVE
_DELETED: Final = Lifecycle.DELETED

FindHighestSeq = Callable[[int, bytes], int]
"""A lookup in the ``sequences`` table by aggregate number and client."""


def replay(connection: sqlite3.Connection, until: int) -> dict[bytes, HeadRow]:
    """Replay the log entries after position ``until`` to recompute aggregate versions.

    The versions saved in the file can be out of date after a crash. Return the current version and
    status of each aggregate that those entries changed, by key. The file is not modified.

    Raises:
        StorageDamagedError: A row is corrupt.
    """

    def highest_seq(number: int, client: bytes) -> int:
        return find_highest_seq(connection, number, client)

    entries_by_aggregate: defaultdict[int, list[PackedEntry]] = defaultdict(list)
    for row in packs_from(connection, until):
        for entry in DecodedPack(row).entries():
            if entry.position > until:
                entries_by_aggregate[entry.aggregate].append(entry)
    rows: dict[bytes, HeadRow] = {}
    for stored in find_heads(connection, sorted(entries_by_aggregate)):
        head = stored
        for entry in entries_by_aggregate[stored.number]:
            head = after(head, entry, highest_seq)
        rows[head.key.packed] = head
    return rows


def after(row: HeadRow, entry: PackedEntry, find_highest_seq: FindHighestSeq) -> HeadRow:
    """Return an aggregate's version and status as they are after the log entry ``entry``.

    ``row`` holds the earlier version and status. Crash recovery calls this for each entry in log
    order, and may start with entries that ``row`` already reflects.
    """
    number, last_position = row.number, row.last_position
    client, highest_seq = row.last_writer, row.highest_seq
    before, version, first_version = row.head.generation, row.head.version, row.head.first_version
    # Unpacked at once for speed, because opening the log waits for the replay.
    position, _, kind, flags, generation, at, event_seq, _, _, writer, user, ms, _, seq, _, _ = (
        entry
    )
    if generation < before:
        return row  # the row belongs to a later generation
    lifecycle = _LIVE
    if kind == _WRITTEN:
        version = at
        if generation > before:
            first_version = version
        last_position = position
        if seq:
            if client != writer:
                client, highest_seq = writer, find_highest_seq(number, writer)
            highest_seq = max(highest_seq, seq)
    elif kind == _TRIMMED:
        first_version = at
    else:
        version, lifecycle = at, _DELETED
    head = Head(
        lifecycle,
        generation,
        version,
        event_seq,
        first_version,
        bool(flags & ALLOW_RECREATE),
        bool(flags & ALLOW_CONTINUATION),
        ms,
        ClientId(decode_id(writer)),
        None if user is None else UserId(decode_id(user)),
    )
    return HeadRow(number, row.key, head, last_position, client, highest_seq)


def check_newest(connection: sqlite3.Connection, dirty: Mapping[bytes, HeadRow]) -> tuple[int, int]:
    """Check the log's newest entries for corruption when the file is opened.

    New writes continue from these entries, so the log must not open if they are corrupt. Return the
    last entry's position and timestamp, or (0, 0) for an empty log.

    Raises:
        StorageDamagedError: An entry is corrupt or disagrees with the stored aggregate version.
    """
    newest: dict[int, PackedEntry] = {}
    ends = (0, 0)
    seen = 0
    for pack in newest_packs(connection):
        for entry in reversed(list(pack.entries())):
            newest.setdefault(entry.aggregate, entry)
            if ends == (0, 0):
                ends = (entry.position, entry.server_ms)
            seen += 1
        if seen >= NEWEST_ENTRIES:
            break
    for entry in newest.values():
        stored = find_head_by_number(connection, entry.aggregate)
        row = dirty.get(stored.key.packed, stored)
        # Ignore the highest sequence, because a repair may have lowered it.
        if after(row, entry, lambda _, __: 0).head != row.head or _lags(row, entry):
            raise StorageDamagedError(
                f"The stored version of aggregate number {entry.aggregate} does not match "
                f"its latest entry, at position {entry.position}. Restore the log from a "
                "backup."
            )
    return ends


def _lags(row: HeadRow, newest: PackedEntry) -> bool:
    return newest.kind == FeedKind.WRITTEN and row.last_position != newest.position
