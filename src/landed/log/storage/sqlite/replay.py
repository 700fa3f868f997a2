"""Recovery on open: rebuilding dirty heads and checking the latest entries."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Final

from landed.log.rules import FeedKind, Head, Lifecycle
from landed.log.storage.sqlite.format.heads import HeadRow
from landed.log.storage.sqlite.format.packs import (
    DecodedPack,
    PackedEntry,
    newest_packs,
    packs_from,
)
from landed.log.storage.sqlite.format.rows import ALLOW_CONTINUATION, ALLOW_RECREATE, decode_id
from landed.log.storage.sqlite.lookup import find_head_by_number, find_heads, find_highest_seq
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import ClientId, UserId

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
    """Return the heads that result from the entries after position ``until``, by packed key.

    After an interrupted write-back, some rows already include these entries. Replaying them again
    is safe, because entries hold absolute values.

    Raises:
        StorageDamagedError: An entry or head is corrupt.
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
    """Return the head after applying an entry, without validating the change again.

    ``row`` may already include the entry. The result is the same once all entries are applied.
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
    """Check the latest entries. Return the last position and server time, or (0, 0).

    New positions and versions continue from these entries, so the log must not open if they are
    corrupt.

    Raises:
        StorageDamagedError: An entry is corrupt or does not match its head.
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
                f"The head of aggregate number {entry.aggregate} does not match its latest "
                f"entry, at position {entry.position}. Restore the log from a backup."
            )
    return ends


def _lags(row: HeadRow, newest: PackedEntry) -> bool:
    return newest.kind == FeedKind.WRITTEN and row.last_position != newest.position
