"""Writing a group of changes in one SQLite transaction."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from landed.log.protocol.codec import encode_events
from landed.log.rules import NEVER, FeedKind
from landed.log.storage.interface import Staged
from landed.log.storage.sqlite.dirty_heads import DirtyHeadBatch, DirtyHeads
from landed.log.storage.sqlite.file import NEVER_WAIT, WAIT_AGAIN, translate_error
from landed.log.storage.sqlite.format.heads import HeadRow, create_heads, write_heads
from landed.log.storage.sqlite.format.packs import INSERT_PACK, EntryFields, Pack, pack
from landed.log.storage.sqlite.format.rows import (
    ALLOW_CONTINUATION,
    ALLOW_RECREATE,
    encode_id,
    encode_pair,
    meta_row,
    sequence_row,
)
from landed.log.storage.sqlite.format.schema import ANCHOR_EVERY, HEADS_UNTIL
from landed.log.storage.sqlite.lookup import find_head, find_highest_seq
from landed.shared.errors import StorageDamagedError, StorageError

_WRITTEN: Final = int(FeedKind.WRITTEN)

UPSERT_SEQUENCE: Final = (
    "INSERT INTO sequences VALUES (?, ?, ?) ON CONFLICT DO UPDATE "
    "SET highest_seq = excluded.highest_seq, row_check = excluded.row_check"
)
INSERT_ANCHOR: Final = "INSERT OR REPLACE INTO anchors VALUES (?, ?, ?, ?)"
INSERT_DEAD: Final = "INSERT INTO dead VALUES (?, ?, ?, ?, ?)"
UPDATE_META: Final = "UPDATE meta SET value = ?, row_check = ? WHERE name = ?"


class GroupRows:
    """The rows to write for one group."""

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
    """The write path of the SQLite store, on its single write connection.

    A commit writes the entries, the heads of new aggregates, and the highest sequence of each
    client that is no longer an aggregate's last writer. Other heads become dirty (see
    ``DirtyHeads``).

    Each aggregate's latest row is cached in its ``AggregateState``, so the next append needs no
    lookup.
    """

    def __init__(self, connection: sqlite3.Connection, dirty: DirtyHeads, *, position: int) -> None:
        """Create an appender that continues after ``position``."""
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
        """Set whether the connection waits for another application's lock."""
        if waits != self._waits:  # running the pragma for every commit would slow single writes
            self._connection.execute(WAIT_AGAIN if waits else NEVER_WAIT).fetchall()
            self._waits = waits

    def prepare(self, group: Sequence[Staged]) -> bool:
        """Write a group without committing. Return False if the file is locked.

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
        """Write a group if it is not already prepared, and commit it.

        Transaction: every entry, new head, displaced highest sequence, anchor and dead range of the
        group, and some previously dirty heads; or none.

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
            raise translate_error(error, "cannot prepare a commit") from error
        except (TypeError, ValueError, OverflowError) as error:
            # An unstorable value passed validation. Nothing was written, so report a known outcome.
            # An unknown outcome would stop the engine.
            raise StorageError(f"cannot prepare a commit: {error}") from error
        heads_due = self._dirty.slice(len(group), self._position)
        self._is_outcome_unknown = True
        with Transaction(self._connection, stays_open=True):
            self._write(draft)
            if heads_due is not None:
                self._write_heads(heads_due)
        return draft, heads_due

    def write_back(self) -> None:
        """Write all dirty heads, so that the next open needs no replay.

        Transaction: all dirty heads and the new ``heads_until`` position.

        Raises:
            StorageError: As for ``append``. The heads remain dirty.
        """
        if self._dirty.until == self._position:
            return
        if self._is_outcome_unknown:
            raise StorageError(
                "Cannot write heads after a commit with an unknown outcome. Reopen the log.",
                is_outcome_known=False,
            )
        self.set_waiting(waits=True)
        heads_due = self._dirty.everything(self._position)
        with Transaction(self._connection):
            self._write_heads(heads_due)
        self._dirty.mark_clean(heads_due)

    @property
    def written_back_until(self) -> int:
        """The position up to which stored heads are current. Entries up to it may be removed."""
        return self._dirty.until

    def _keep(
        self, group: Sequence[Staged], draft: GroupRows, heads_due: DirtyHeadBatch | None
    ) -> None:
        """Update the in-memory state after a successful commit."""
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
        """Yield a group's entries, and add its other rows to ``draft``."""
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
        """Return the row of an aggregate that has none cached, assigning a number if it is new."""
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
            raise StorageDamagedError(f"The head of aggregate {staged.key} is missing.")
        return row

    def _change_writer(self, row: HeadRow, client: bytes, draft: GroupRows) -> int:
        """Move the previous writer's highest sequence to the table, and return the new writer's."""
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
        """Return the entry for a trim or delete, and record the range of batches to reclaim."""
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
        """Insert the rows in key order, which touches the fewest pages."""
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
        """Write dirty heads, and advance ``heads_until`` if the pass is complete."""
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
        """Create the context manager. With ``stays_open``, the caller must call ``commit``."""
        self._stays_open = stays_open
        self._connection = connection

    def __enter__(self) -> None:
        try:
            self._connection.execute("BEGIN IMMEDIATE")
        except sqlite3.Error as error:
            raise translate_error(error, "cannot begin a commit") from error

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if error is None:
            if not self._stays_open:
                self.commit()
            return
        self._roll_back()
        if isinstance(error, sqlite3.Error):
            raise translate_error(error, "cannot write") from error
        if isinstance(error, TypeError | ValueError | OverflowError):
            raise StorageError(f"cannot write: {error}") from error

    def commit(self) -> None:
        """Commit and flush the connection's transaction."""
        if not self._connection.in_transaction:  # the driver would report success
            raise StorageError("the transaction ended before its commit", is_outcome_known=False)
        try:
            # ``execute("COMMIT")`` would reacquire the GIL before the flush.
            self._connection.commit()
        except sqlite3.Error as failure:
            is_known = _code_of(failure) in {sqlite3.SQLITE_FULL, sqlite3.SQLITE_BUSY}
            self._roll_back()
            raise translate_error(
                failure, "the commit failed", is_outcome_known=is_known
            ) from failure

    def _roll_back(self) -> None:
        # A full disk may have rolled it back already.
        if self._connection.in_transaction:
            try:
                self._connection.execute("ROLLBACK")
            except sqlite3.Error as error:
                raise translate_error(
                    error, "the rollback failed", is_outcome_known=False
                ) from error
