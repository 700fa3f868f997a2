"""Writing a group of changes in one SQLite transaction."""

from __future__ import annotations

import sqlite3
from collections import ChainMap
from collections.abc import Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from landed._internal.errors import StorageDamagedError, StorageError
from landed.log.model import NEVER, FeedKind
from landed.log.protocol.codec import encode_events
from landed.log.storage.interface import Staged
from landed.log.storage.sqlite.file import NEVER_WAIT, WAIT_AGAIN, translate_error
from landed.log.storage.sqlite.format import (
    ALLOW_CONTINUATION,
    ALLOW_RECREATE,
    ANCHOR_EVERY,
    HEADS_UNTIL,
    INSERT_PACK,
    PAGE_BYTES,
    EntryFields,
    HeadRow,
    Pack,
    PackedEntry,
    create_heads,
    drop,
    encode_id,
    encode_pair,
    find_entry,
    meta_row,
    pack,
    sequence_row,
    write_heads,
)
from landed.log.storage.sqlite.reads import find_head, find_highest_seq

# --- Tracking of dirty heads, which have committed changes that are not yet in ``heads``.
#
# Writing the head with each change would cost one page per change. Instead, a write-back pass writes
# all dirty heads in aggregate order, a few with each commit. A completed pass advances
# ``heads_until``. After a crash, the entries after that position are replayed.

PACE: Final = 4
"""Heads written back per committed change.

A pass touches nearly every page of heads, so a faster pace is cheaper: passes can start later and
run less often.
"""
WRITE_BACK_SLICE: Final = 256
"""Minimum number of heads per write-back, since adjacent heads share a page.

Capped at a quarter of the dirty limit, so that a pass always has several steps.
"""

_NUMBER: Final = attrgetter("number")


class DirtyHeadBatch(NamedTuple):
    """The aggregate versions and statuses to save to the file in one transaction."""

    rows: list[HeadRow]
    """The heads, ordered by aggregate number."""
    until: int | None
    """The new ``heads_until`` position if this batch completes the pass, otherwise None."""


class DirtyHeads:
    """A write-back cache of aggregate versions and statuses not yet saved to the SQLite file.

    They are saved gradually, and recomputed from the log entries after a crash.

    Only the commit thread modifies this object. Other threads must read the ``rows`` attribute
    before they query the file, or they can miss a version that is saved in between.
    """

    rows: Mapping[bytes, HeadRow]
    """The latest committed head of each dirty aggregate, by packed key."""
    until: int
    """The position up to which the heads in the file are current."""

    def __init__(self, rows: dict[bytes, HeadRow], *, until: int, changes_max: int) -> None:
        """Create a cache of the aggregate versions that are not yet saved to the SQLite file.

        Args:
            rows: The versions that are unsaved at the start, by aggregate key.
            until: The log position up to which the versions in the file are current.
            changes_max: Roughly how many log entries the versions in the file may lag behind.
        """
        self.rows = self._changed = rows
        self.until = until
        self._changes_max = changes_max
        self._queue: list[HeadRow] = []
        """The heads of the current pass, as they were when it started."""
        self._at = 0
        self._pass_until = 0
        self._due = 0

    def add(self, rows: dict[bytes, HeadRow]) -> None:
        """Record the new aggregate versions from a commit as not yet saved to the file."""
        self._changed.update(rows)

    def slice(self, changes: int, position: int) -> DirtyHeadBatch | None:
        """Return the cached aggregate versions that the next commit should save to the file.

        Return None if no save is due yet. After saving the versions, call ``mark_clean``.

        Args:
            changes: The number of log entries in the next commit.
            position: The last committed log position.
        """
        if not self._queue:
            behind = position + changes - self.until
            if behind * (PACE + 1) < self._changes_max * PACE or not self._changed:
                return None
            self._begin(self._changed, position)
        self._due += PACE * changes
        if self._due < min(WRITE_BACK_SLICE, self._changes_max // 4):
            return None
        end = self._at + self._due
        return DirtyHeadBatch(
            self._queue[self._at : end], self._pass_until if end >= len(self._queue) else None
        )

    def everything(self, position: int) -> DirtyHeadBatch:
        """Return all unsaved aggregate versions, so that one transaction can save them.

        ``position`` is the last committed log position.
        """
        self._begin(dict(self.rows), position)
        return DirtyHeadBatch(self._queue, position)

    def mark_clean(self, written: DirtyHeadBatch) -> None:
        """Record that these aggregate states have been saved to the file."""
        self._due = 0
        self._at += len(written.rows)
        if written.until is not None:
            self.until = written.until
            self.rows = self._changed
            self._queue = []

    def _begin(self, rows: dict[bytes, HeadRow], position: int) -> None:
        """Queue the aggregate versions in ``rows`` to be saved over the next several commits.

        Later changes are collected separately, and wait until all of ``rows`` has been saved.
        """
        self._queue = sorted(rows.values(), key=_NUMBER)
        self._at = 0
        self._pass_until = position
        self._changed = {}
        self.rows = ChainMap(self._changed, rows)


# --- Writing a group of changes in one SQLite transaction.

_WRITTEN: Final = int(FeedKind.WRITTEN)

UPSERT_SEQUENCE: Final = (
    "INSERT INTO sequences VALUES (?, ?, ?) ON CONFLICT DO UPDATE "
    "SET highest_seq = excluded.highest_seq, row_check = excluded.row_check"
)
INSERT_ANCHOR: Final = "INSERT OR REPLACE INTO anchors VALUES (?, ?, ?, ?)"
INSERT_DEAD: Final = "INSERT INTO dead VALUES (?, ?, ?, ?, ?)"
UPDATE_META: Final = "UPDATE meta SET value = ?, row_check = ? WHERE name = ?"


class GroupRows:
    """The table rows to write in one commit."""

    __slots__ = ("anchors", "created", "dead", "heads", "packs", "sequences")

    packs: list[Pack]
    """The encoded entries."""

    def __init__(self) -> None:
        self.heads: dict[bytes, HeadRow] = {}
        """The latest head of each aggregate."""
        self.created: dict[bytes, None] = {}
        """New aggregates, ordered by number."""
        self.sequences: dict[bytes, int] = {}
        self.anchors: list[tuple[int, int, int, int]] = []
        self.dead: list[tuple[int, int, int, int, int]] = []


class Appender:
    """The writer of a SQLite log file. It owns the file's only write connection.

    Each commit stores the log entries, any new aggregates, and the client sequence numbers used to
    detect duplicate writes. The new versions of existing aggregates are cached in ``DirtyHeads``
    and saved later.
    """

    def __init__(self, connection: sqlite3.Connection, dirty: DirtyHeads, *, position: int) -> None:
        """Create the writer of a SQLite log file whose last entry is at log ``position``."""
        self._connection = connection
        self._dirty = dirty
        self._position = position
        (highest,) = connection.execute("SELECT max(number) FROM aggregates").fetchone()
        self._numbers_used: int = highest or 0
        self._is_outcome_unknown = False
        self._prepared: tuple[GroupRows, DirtyHeadBatch | None] | None = None
        """The contents of the open transaction."""
        self._waits = True

    def set_waiting(self, *, waits: bool) -> None:
        """Set whether SQLite waits or fails when another application has locked the file."""
        if waits != self._waits:  # running the pragma for every commit would slow single writes
            self._connection.execute(WAIT_AGAIN if waits else NEVER_WAIT).fetchall()
            self._waits = waits

    def prepare(self, group: Sequence[Staged]) -> bool:
        """Write the changes without committing. Return False if the file is locked.

        Raises:
            StorageError: Nothing was written and no transaction is open.
        """
        self.set_waiting(waits=False)
        try:
            self._prepared = self._begin(group)
        except BaseException as error:
            self._failed(group, error)
            if _code_of(error.__cause__) != sqlite3.SQLITE_BUSY:
                raise
        return self._prepared is not None

    def append(self, group: Sequence[Staged]) -> None:
        """Write validated appends, trims and deletes to the file, and commit them.

        If ``prepare`` has already written them, this only commits. The transaction covers the log
        entries and all related bookkeeping rows. It may also save aggregate versions that earlier
        commits changed.

        Raises:
            StorageError: Nothing was written (``is_outcome_known``), or COMMIT failed with an
                unknown outcome.
        """
        prepared, self._prepared = self._prepared, None
        self.set_waiting(waits=prepared is None)
        try:
            draft, heads_due = prepared or self._begin(group)
            Transaction(self._connection).commit()
            self._keep(group, draft, heads_due)
        except BaseException as error:
            self._failed(group, error)
            raise
        self._is_outcome_unknown = False

    def _failed(self, group: Sequence[Staged], error: BaseException) -> None:
        if isinstance(error, StorageError) and error.is_outcome_known:
            self._is_outcome_unknown = False
        # The cached rows were not stored, so they must be looked up again.
        for staged in group:
            staged.state.row = None

    def _begin(self, group: Sequence[Staged]) -> tuple[GroupRows, DirtyHeadBatch | None]:
        try:
            draft = self._draft(group)
        except sqlite3.Error as error:
            raise translate_error(error, "Cannot prepare a commit") from error
        except (TypeError, ValueError, OverflowError) as error:
            # An unstorable value passed validation. Nothing was written, so report a known outcome.
            # An unknown outcome would stop the engine.
            raise StorageError(f"Cannot prepare a commit: {error}") from error
        heads_due = self._dirty.slice(len(group), self._position)
        self._is_outcome_unknown = True
        with Transaction(self._connection, stays_open=True):
            self._write(draft)
            if heads_due is not None:
                self._write_heads(heads_due)
        return draft, heads_due

    def write_back(self) -> None:
        """Save the aggregate versions that so far exist only in memory, in one transaction.

        The next open then does not have to recompute them from the log's entries.

        Raises:
            StorageError: The transaction failed. The versions remain unsaved.
        """
        if self._dirty.until == self._position:
            return
        if self._is_outcome_unknown:
            raise StorageError(
                (
                    "Cannot save aggregate versions after a commit with an unknown outcome. "
                    "Reopen the log."
                ),
                is_outcome_known=False,
            )
        self.set_waiting(waits=True)
        heads_due = self._dirty.everything(self._position)
        with Transaction(self._connection):
            self._write_heads(heads_due)
        self._dirty.mark_clean(heads_due)

    @property
    def written_back_until(self) -> int:
        """The log position up to which aggregate versions have been saved to the SQLite file.

        After a crash, versions are recomputed from the log entries after this position.
        """
        return self._dirty.until

    def _keep(
        self, group: Sequence[Staged], draft: GroupRows, heads_due: DirtyHeadBatch | None
    ) -> None:
        """Update the cached aggregate versions and last log position after a successful commit."""
        if heads_due is not None:
            self._dirty.mark_clean(heads_due)
        self._position = group[-1].position
        self._numbers_used += len(draft.created)
        for key in draft.created:
            del draft.heads[key]
        self._dirty.add(draft.heads)

    def _draft(self, group: Sequence[Staged]) -> GroupRows:
        draft = GroupRows()
        draft.packs = pack(self._entries(group, draft))
        return draft

    def _entries(self, group: Sequence[Staged], draft: GroupRows) -> Iterator[EntryFields]:
        """Yield the log entry to insert for each change in a commit.

        As a side effect, the rows that the changes need in other tables are added to ``draft``.
        """
        heads, client_id, client = draft.heads, None, b""
        for staged in group:
            key, head, events, state = staged.key, staged.head, staged.appended, staged.state
            row: HeadRow = state.row or self._find(staged, draft)
            if events is None:
                heads[key.packed] = state.row = replace(row, head=head)
                yield self._end(staged, row, draft)
                continue
            position, highest = staged.position, staged.highest_seq
            generation, version, user_id = head.generation, head.version, head.last_user
            number, last_writer, highest_seq = row.number, row.last_writer, row.highest_seq
            if head.last_client is not client_id:
                client_id = head.last_client
                client = encode_id(client_id.int)
            if version % ANCHOR_EVERY == 0:
                draft.anchors.append((number, generation, version, position))
            if highest:
                # A batch may have lower sequences than an earlier one, but the highest sequence
                # never decreases (rule I5).
                if client != last_writer:
                    highest_seq = max(highest, self._change_writer(row, client, draft))
                    last_writer = client
                elif highest > highest_seq:
                    highest_seq = highest
            heads[key.packed] = state.row = HeadRow(
                number, key, head, position, last_writer, highest_seq
            )
            if isinstance(events, bytes):
                body, count, lowest = events, 1, highest
            else:
                body, count = encode_events(events), len(events)
                lowest = min([event.client_seq for event in events])
            yield (
                position,
                number,
                _WRITTEN,
                0,
                generation,
                version,
                head.event_seq,
                count,
                row.last_position,
                client,
                None if user_id is None else encode_id(user_id.int),
                head.last_ms,
                lowest,
                highest,
                body,
            )

    def _find(self, staged: Staged, draft: GroupRows) -> HeadRow:
        """Return the version record of the aggregate that ``staged`` changes.

        If the change creates the aggregate, an empty record with a new internal number is returned.
        """
        key, head = staged.key.packed, staged.head
        known = self._dirty.rows.get(key)
        if known is not None:
            return known
        if staged.appended is not None and head.generation == head.version == 1:
            # Validation has established that the aggregate is new, so skip the lookup.
            draft.created[key] = None
            number = self._numbers_used + len(draft.created)
            return HeadRow(number, staged.key, NEVER, 0, None, 0)
        row = find_head(self._connection, key)
        if row is None:
            raise StorageDamagedError(
                f"The log file is corrupt: the version record of aggregate {staged.key} is missing."
            )
        return row

    def _change_writer(self, row: HeadRow, client: bytes, draft: GroupRows) -> int:
        """Handle a write by a different client than the one that last wrote to the aggregate.

        The previous client's highest sequence number is added to ``draft``, the rows to commit.
        Return the highest sequence number that the new ``client`` has used on the aggregate, or 0.
        """
        number, displaced = row.number, row.last_writer
        if displaced is not None:
            draft.sequences[encode_pair(number, displaced)] = row.highest_seq
        if number > self._numbers_used and displaced is None:
            return 0  # created in this group, so it has no earlier writer
        highest_seq = draft.sequences.get(encode_pair(number, client))
        return (
            find_highest_seq(self._connection, number, client)
            if highest_seq is None
            else highest_seq
        )

    def _end(self, staged: Staged, row: HeadRow, draft: GroupRows) -> EntryFields:
        """Build the log entry for a trim or delete, and schedule removal of the affected events."""
        head = staged.head
        number, last_position = row.number, row.last_position
        is_trim = staged.kind is FeedKind.TRIMMED
        below = head.first_version if is_trim else head.version + 1
        draft.dead.append((staged.position, number, head.generation, below, last_position))
        return (
            staged.position,
            number,
            int(staged.kind),
            (ALLOW_RECREATE if head.allow_recreate else 0)
            | (ALLOW_CONTINUATION if head.allow_continuation else 0),
            head.generation,
            head.first_version if is_trim else head.version,
            head.event_seq,
            0,
            0,
            head.last_client.bytes,
            None if head.last_user is None else head.last_user.bytes,
            head.last_ms,
            0,
            0,
            b"",
        )

    def _write(self, draft: GroupRows) -> None:
        """Insert the table rows of one commit into the SQLite file, in the current transaction."""
        write = self._connection.executemany
        write(INSERT_PACK, draft.packs)
        if draft.created:
            create_heads(self._connection, [draft.heads[key] for key in draft.created])
        if draft.sequences:
            write(
                UPSERT_SEQUENCE, [sequence_row(*item) for item in sorted(draft.sequences.items())]
            )
        if draft.anchors:
            write(INSERT_ANCHOR, draft.anchors)
        if draft.dead:
            write(INSERT_DEAD, draft.dead)

    def _write_heads(self, heads_due: DirtyHeadBatch) -> None:
        """Write a batch of unsaved aggregate versions to the file, in the current transaction.

        If ``heads_due.until`` is set, it is stored as the log position that crash recovery
        starts from.
        """
        write_heads(self._connection, heads_due.rows)
        if heads_due.until is not None:
            name, value, row_check = meta_row(HEADS_UNTIL, str(heads_due.until))
            self._connection.execute(UPDATE_META, (value, row_check, name))


def _code_of(error: BaseException | None) -> int:
    """Return SQLite's primary result code, or 0 for other errors."""
    return getattr(error, "sqlite_errorcode", 0) & 0xFF


class Transaction:
    """A context manager for an explicit write transaction.

    An error in the block rolls the transaction back. An error in COMMIT leaves the outcome unknown,
    except for SQLITE_FULL and SQLITE_BUSY, where no commit record was written.
    """

    __slots__ = ("_connection", "_stays_open")

    def __init__(self, connection: sqlite3.Connection, *, stays_open: bool = False) -> None:
        """Create a context manager for one SQLite write transaction.

        If ``stays_open`` is set, leaving the block does not commit. Call ``commit`` afterwards.
        """
        self._stays_open = stays_open
        self._connection = connection

    def __enter__(self) -> None:
        try:
            self._connection.execute("BEGIN IMMEDIATE")
        except sqlite3.Error as error:
            raise translate_error(error, "Cannot begin a commit") from error

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if error is None:
            if not self._stays_open:
                self.commit()
            return
        self._roll_back()
        if isinstance(error, sqlite3.Error):
            raise translate_error(error, "Cannot write to the log") from error
        if isinstance(error, TypeError | ValueError | OverflowError):
            raise StorageError(f"Cannot write to the log: {error}") from error

    def commit(self) -> None:
        """Commit and flush the connection's transaction."""
        if not self._connection.in_transaction:  # the driver would report success
            raise StorageError(
                "The SQLite transaction ended before it was committed, so its outcome is unknown.",
                is_outcome_known=False,
            )
        try:
            # ``execute("COMMIT")`` would reacquire the GIL before the flush.
            self._connection.commit()
        except sqlite3.Error as failure:
            is_known = _code_of(failure) in {sqlite3.SQLITE_FULL, sqlite3.SQLITE_BUSY}
            self._roll_back()
            raise translate_error(
                failure, "The commit failed", is_outcome_known=is_known
            ) from failure

    def _roll_back(self) -> None:
        # A full disk may have rolled it back already.
        if self._connection.in_transaction:
            try:
                self._connection.execute("ROLLBACK")
            except sqlite3.Error as error:
                raise translate_error(
                    error, "The rollback failed", is_outcome_known=False
                ) from error


# --- Incremental removal of trimmed and deleted batches.
#
# Only the file size changes observably (rule C13). Trim and delete entries, heads and highest
# sequences are retained. A batch is removed only after its trim or delete is durable.

SLICE: Final = 1_000
"""Maximum links followed per call, which takes tens of milliseconds."""
SLICE_BYTES: Final = 8 * 1024 * 1024
"""Approximate maximum payload size removed per call."""
VACUUM_PAGES: Final = 2 * SLICE_BYTES // PAGE_BYTES
"""Maximum free pages released per call. It is twice what a call frees, so that it catches up."""

FREE_SHARE: Final = 5
"""Up to 1/FREE_SHARE of the pages stay free for reuse.

Otherwise a log that is trimmed as fast as it grows would be truncated and extended constantly.
"""

_ANCHOR: Final = (
    "SELECT position FROM anchors WHERE aggregate = ? AND generation = ? AND version >= ? "
    "ORDER BY version LIMIT 1"
)


class _Dead(NamedTuple):
    """A range of trimmed or deleted event batches that have yet to be removed from the file."""

    position: int
    aggregate: int
    generation: int
    below: int
    start: int


def reclaim(connection: sqlite3.Connection, appender: Appender) -> int:
    """Free disk space by removing some event batches that were trimmed or deleted.

    Unsaved aggregate versions are saved first, because crash recovery cannot recompute them from
    removed batches. The file is shrunk when nothing is left to remove.

    Returns:
        The number of batches removed.

    Raises:
        StorageError: Reading or writing the file failed.
    """
    appender.set_waiting(waits=True)
    while True:
        dropped = _drop_slice(connection, appender)
        if dropped != 0:
            return dropped or 0


def _drop_slice(connection: sqlite3.Connection, appender: Appender) -> int | None:
    """Remove some trimmed or deleted event batches from the SQLite file, and return how many.

    If there are none to remove, shrink the file and return None.
    """
    try:
        row = connection.execute("SELECT * FROM dead ORDER BY position LIMIT 1").fetchone()
        if row is None:
            _vacuum(connection)
            _shrink(connection, appender)
            return None
        dead = _Dead(*row)
        if dead.position > appender.written_back_until:
            appender.write_back()
        obsolete, start = _walk(connection, dead)
    except sqlite3.Error as error:
        raise translate_error(
            error, "Cannot look up the trimmed or deleted events to remove"
        ) from error
    with Transaction(connection):
        drop(connection, [entry.position for entry in obsolete])
        if obsolete:
            connection.execute(
                "DELETE FROM anchors WHERE aggregate = ? AND generation = ? "
                "AND version BETWEEN ? AND ?",
                (dead.aggregate, dead.generation, obsolete[-1].version, obsolete[0].version),
            )
        if start:
            connection.execute(
                "UPDATE dead SET start = ? WHERE position = ?", (start, dead.position)
            )
        else:
            connection.execute("DELETE FROM dead WHERE position = ?", (dead.position,))
    try:
        _vacuum(connection)
    except sqlite3.Error as error:
        raise translate_error(error, "Cannot release free pages") from error
    return len(obsolete)


def _walk(connection: sqlite3.Connection, dead: _Dead) -> tuple[list[PackedEntry], int]:
    """Find the next trimmed or deleted event batches to remove from the file, newest first.

    Return their log entries, and the log position at which the next call should continue. That
    position is 0 if the range ``dead`` has no more batches, or if a corrupt entry was reached.
    """
    obsolete: list[PackedEntry] = []
    position = dead.start
    anchor: Any = connection.execute(_ANCHOR, dead[1:4]).fetchone()
    if anchor is not None and anchor[0] < position:
        position = anchor[0]
    size = 0
    for _ in range(SLICE):
        try:
            found = find_entry(connection, position) if position else None
        except StorageDamagedError:
            return obsolete, 0
        if found is None:
            return obsolete, 0
        entry = found[0]
        if (
            entry.aggregate != dead.aggregate
            or entry.generation != dead.generation
            or entry.kind != FeedKind.WRITTEN
            or entry.previous >= position
        ):
            return obsolete, 0
        if entry.version < dead.below:
            obsolete.append(entry)
            size += entry.size
        position = entry.previous
        if size >= SLICE_BYTES:
            break
    return obsolete, position


def _vacuum(connection: sqlite3.Connection) -> None:
    """Shrink the SQLite file by releasing some of its unused pages to the file system."""
    (free,) = connection.execute("PRAGMA freelist_count").fetchone()
    (pages,) = connection.execute("PRAGMA page_count").fetchone()
    surplus = free - pages // FREE_SHARE
    if surplus <= 0:
        return
    with Transaction(connection):
        # The driver steps this statement only once, and each step frees one page.
        for _ in range(min(surplus, VACUUM_PAGES)):
            connection.execute("PRAGMA incremental_vacuum(1)")


def _shrink(connection: sqlite3.Connection, appender: Appender) -> None:
    """Checkpoint and truncate the write-ahead log, unless a reader is using it."""
    appender.set_waiting(waits=False)
    try:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
    finally:
        appender.set_waiting(waits=True)
