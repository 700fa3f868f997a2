"""The newest entries at open: what heads they make, and whether they are sound."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Final

from landed.log.rules import FeedKind, Head, Lifecycle
from landed.log.storage.sqlite.format.heads import HeadRow
from landed.log.storage.sqlite.format.packs import Opened, PackedEntry, newest_packs, packs_from
from landed.log.storage.sqlite.format.rows import ALLOW_CONTINUATION, ALLOW_RECREATE, id_of
from landed.log.storage.sqlite.lookup import find_head_by_number, find_heads, find_highest_seq
from landed.shared.errors import StorageDamagedError
from landed.shared.ids import ClientId, UserId

NEWEST_ENTRIES: Final = 256
"""Entries looked at, whatever the size of the log: some milliseconds. The rest is checked when it
is read, and all of it by ``landed log verify``."""

# An enumeration's members are looked up slowly.
_WRITTEN: Final = int(FeedKind.WRITTEN)
_TRIMMED: Final = int(FeedKind.TRIMMED)
_LIVE: Final = Lifecycle.LIVE
_DELETED: Final = Lifecycle.DELETED

FindHighestSeq = Callable[[int, bytes], int]
"""A pair's highest sequence in the table of highest sequences, by the aggregate's number and the client."""


def replay(connection: sqlite3.Connection, until: int) -> dict[bytes, HeadRow]:
    """Tell the heads that entries after a position made, by packed key.

    Rows may hold some of it already: a kill interrupts a pass. It does no harm to tell that again,
    since an entry says what the head was after it, not by how much it changed.

    Raises:
        StorageDamagedError: an entry or a head is not what was written.
    """

    def highest_seq(number: int, client: bytes) -> int:
        return find_highest_seq(connection, number, client)

    told: defaultdict[int, list[PackedEntry]] = defaultdict(list)
    for row in packs_from(connection, until):
        for entry in Opened(row).entries():
            if entry.position > until:
                told[entry.aggregate].append(entry)
    rows: dict[bytes, HeadRow] = {}
    for stored in find_heads(connection, sorted(told)):
        head = stored
        for entry in told[stored.number]:
            head = after(head, entry, highest_seq)
        rows[head.key.packed] = head
    return rows


def after(row: HeadRow, entry: PackedEntry, find_highest_seq: FindHighestSeq) -> HeadRow:
    """Say what an entry makes of the head before it, or of a later one: the same, in the end.

    What the rules decided when the entry was written is not decided again, it stands in the entry.
    """
    number, last_position = row.number, row.last_position
    client, highest_seq = row.last_writer, row.highest_seq
    before, version, first_version = row.head.generation, row.head.version, row.head.first_version
    # Whole and at once: as many as a kill leaves are told before a log is open.
    position, _, kind, flags, generation, at, event_seq, _, _, writer, user, ms, _, seq, _, _ = (
        entry
    )
    if generation < before:
        return row  # the row is of a later life, whose entries are still to come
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
        ClientId(id_of(writer)),
        None if user is None else UserId(id_of(user)),
    )
    return HeadRow(number, row.key, head, last_position, client, highest_seq)


def check_newest(connection: sqlite3.Connection, dirty: Mapping[bytes, HeadRow]) -> tuple[int, int]:
    """Check the newest entries and return the newest position and server time, or 0 and 0.

    The numbers of everything to come follow from these, so a log damaged here is not opened.

    Raises:
        StorageDamagedError: they are not what was written, or a head does not agree.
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
        # Of itself the highest sequence is asked for: a repair may have lowered it since.
        if after(row, entry, lambda _, __: 0).head != row.head or _lags(row, entry):
            raise StorageDamagedError(
                f"the head of aggregate number {entry.aggregate} does not agree with its newest "
                f"entry, at position {entry.position}: restore the log from a backup"
            )
    return ends


def _lags(row: HeadRow, newest: PackedEntry) -> bool:
    return newest.kind == FeedKind.WRITTEN and row.last_position != newest.position
