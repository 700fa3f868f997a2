"""Groups of admitted changes become rows, all of a group in one transaction and one flush."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from landed.log.protocol.codec import encode_events
from landed.log.rules import NEVER, FeedKind
from landed.log.storage.interface import Staged
from landed.log.storage.sqlite.dirty_heads import DirtyHeadBatch, DirtyHeads
from landed.log.storage.sqlite.file import NEVER_WAIT, WAIT_AGAIN, translated
from landed.log.storage.sqlite.format.heads import HeadRow, create_heads, write_heads
from landed.log.storage.sqlite.format.packs import INSERT_PACK, Drafted, Pack, pack
from landed.log.storage.sqlite.format.rows import (
    ALLOW_CONTINUATION,
    ALLOW_RECREATE,
    column_of,
    meta_row,
    pair_of,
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
    """The rows of one group, before anything is written."""

    __slots__ = ("anchors", "created", "dead", "heads", "packs", "sequences")

    packs: list[Pack]
    """The entries, once all of them are drafted."""

    def __init__(self) -> None:
        self.heads: dict[bytes, HeadRow] = {}
        """The newest head of each aggregate."""
        self.created: dict[bytes, None] = {}
        """Aggregates that are new, in the order of their numbers."""
        self.sequences: dict[bytes, int] = {}
        self.anchors: list[tuple[int, int, int, int]] = []
        self.dead: list[tuple[int, int, int, int, int]] = []


class Appender:
    """The writing side of a store, on its one writing connection.

    A commit writes entries, the heads of new aggregates, and the highest sequences of pairs that
    another writer displaced from a head. All other heads become dirty (see ``dirty_heads.py``).

    The newest row of an aggregate, written back or dirty, is kept with its aggregate state, so
    that the next append to it looks nothing up.
    """

    def __init__(self, connection: sqlite3.Connection, dirty: DirtyHeads, *, position: int) -> None:
        """Go on after ``position``."""
        self._connection = connection
        self._dirty = dirty
        self._position = position
        (highest,) = connection.execute("SELECT max(number) FROM aggregates").fetchone()
        self._numbers_used: int = highest or 0
        self._is_in_doubt = False
        self._prepared: tuple[GroupRows, DirtyHeadBatch | None] | None = None
        """What the open transaction holds."""
        self._waits = True

    def set_waiting(self, *, waits: bool) -> None:
        """Say whether the connection waits for another program's lock from now on."""
        if waits != self._waits:  # to say it for each commit would slow a lone write
            self._connection.execute(WAIT_AGAIN if waits else NEVER_WAIT).fetchall()
            self._waits = waits

    def prepare(self, group: Sequence[Staged]) -> bool:
        """Write a group, and leave its transaction open for ``append``. False if the file is locked.

        Raises:
            StorageError: nothing was written, and no transaction is open.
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
        """Write a group, unless it is prepared, and flush it.

        Transaction: every entry, new head, displaced highest sequence, anchor and dead range of the
        group, and a slice of the dirty heads from before; or none.

        Raises:
            StorageError: nothing was written (``is_outcome_known``), or COMMIT itself failed and
                nobody can say.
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
        self._is_in_doubt = False

    def _failed(self, group: Sequence[Staged], error: BaseException) -> None:
        if isinstance(error, StorageError) and error.is_outcome_known:
            self._is_in_doubt = False
        # These rows are nowhere now: what is true is looked up again.
        for staged in group:
            staged.state.row = None

    def _begin(self, group: Sequence[Staged]) -> tuple[GroupRows, DirtyHeadBatch | None]:
        try:
            draft = self._draft(group)
        except sqlite3.Error as error:
            raise translated(error, "cannot prepare a commit") from error
        except (TypeError, ValueError, OverflowError) as error:
            # A value that no row can hold was not refused before. Nothing was written, and it must not
            # be taken for a commit in doubt: that would stop the engine.
            raise StorageError(f"cannot prepare a commit: {error}") from error
        heads_due = self._dirty.slice(len(group), self._position)
        self._is_in_doubt = True
        with Transaction(self._connection, stays_open=True):
            self._write(draft)
            if heads_due is not None:
                self._write_heads(heads_due)
        return draft, heads_due

    def write_back(self) -> None:
        """Write back every dirty head, so that no entry has to be replayed at open.

        Transaction: all of them, and the position up to which the rows are complete then.

        Raises:
            StorageError: as for ``append``; they stay dirty.
        """
        if self._dirty.until == self._position:
            return
        if self._is_in_doubt:
            raise StorageError("no head is written after a commit in doubt", is_outcome_known=False)
        self.set_waiting(waits=True)
        heads_due = self._dirty.everything(self._position)
        with Transaction(self._connection):
            self._write_heads(heads_due)
        self._dirty.mark_clean(heads_due)

    @property
    def written_back_until(self) -> int:
        """Entries up to this position may be dropped: their heads stand in the file."""
        return self._dirty.until

    def _keep(
        self, group: Sequence[Staged], draft: GroupRows, heads_due: DirtyHeadBatch | None
    ) -> None:
        """Take note of what is durable now."""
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

    def _entries(self, group: Sequence[Staged], draft: GroupRows) -> Iterator[Drafted]:
        """Yield the entries of a group, and add to ``draft`` what else it changes."""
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
                client = column_of(client_id.int)
            if version % ANCHOR_EVERY == 0:
                draft.anchors.append((number, generation, version, position))
            if highest:
                # A store never lowers a highest sequence: a batch may hold lower numbers than an
                # earlier one (I5).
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
                None if user_id is None else column_of(user_id.int),
                head.last_ms,
                lowest,
                highest,
                body,
            )

    def _find(self, staged: Staged, draft: GroupRows) -> HeadRow:
        """Find the row of an aggregate whose state has none, or number a new one."""
        key, head = staged.key.packed, staged.head
        known = self._dirty.rows.get(key)
        if known is not None:
            return known
        if staged.appended is not None and head.generation == head.version == 1:
            # The rules have just begun its first life, so it is not looked for a second time.
            draft.created[key] = None
            number = self._numbers_used + len(draft.created)
            return HeadRow(number, staged.key, NEVER, 0, None, 0)
        row = find_head(self._connection, key)
        if row is None:
            raise StorageDamagedError(f"the head of {staged.key} is gone")
        return row

    def _change_writer(self, row: HeadRow, client: bytes, draft: GroupRows) -> int:
        """Put the highest sequence of the pair that wrote last into the table; return the other pair's."""
        number, displaced = row.number, row.last_writer
        if displaced is not None:
            draft.sequences[pair_of(number, displaced)] = row.highest_seq
        if number > self._numbers_used and displaced is None:
            return 0  # an aggregate of this very group: nobody has written to it before
        highest_seq = draft.sequences.get(pair_of(number, client))
        return (
            find_highest_seq(self._connection, number, client)
            if highest_seq is None
            else highest_seq
        )

    def _end(self, staged: Staged, row: HeadRow, draft: GroupRows) -> Drafted:
        """A trim or a delete: an entry of its own, and a range of batches that are dead now."""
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
        """Insert, each table in the order of its keys: fewest pages are touched so."""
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
        """Write heads back, and say up to where they are complete."""
        write_heads(self._connection, heads_due.rows)
        if heads_due.until is not None:
            name, value, row_check = meta_row(HEADS_UNTIL, str(heads_due.until))
            self._connection.execute(UPDATE_META, (value, row_check, name))


def _code_of(error: BaseException | None) -> int:
    """SQLite's primary result code; 0 of any other error."""
    return getattr(error, "sqlite_errorcode", 0) & 0xFF


class Transaction:
    """One write transaction on the writing connection, begun and ended by hand.

    Every failure leaves the connection without a transaction: the body's error rolls back and
    nothing of it is stored; an error at COMMIT leaves the outcome unknown, unless SQLite says that
    the disk was full or the file busy, for then no commit record was written.
    """

    __slots__ = ("_connection", "_stays_open")

    def __init__(self, connection: sqlite3.Connection, *, stays_open: bool = False) -> None:
        """``stays_open``: a block that ends well leaves the last step to ``commit``."""
        self._stays_open = stays_open
        self._connection = connection

    def __enter__(self) -> None:
        try:
            self._connection.execute("BEGIN IMMEDIATE")
        except sqlite3.Error as error:
            raise translated(error, "cannot begin a commit") from error

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if error is None:
            if not self._stays_open:
                self.commit()
            return
        self._roll_back()
        if isinstance(error, sqlite3.Error):
            raise translated(error, "cannot write") from error
        if isinstance(error, TypeError | ValueError | OverflowError):
            raise StorageError(f"cannot write: {error}") from error

    def commit(self) -> None:
        """End the connection's transaction, and flush it."""
        if not self._connection.in_transaction:  # the driver would report success
            raise StorageError("the transaction ended before its commit", is_outcome_known=False)
        try:
            # Not ``execute``: that takes the interpreter's lock anew before it flushes.
            self._connection.commit()
        except sqlite3.Error as failure:
            is_known = _code_of(failure) in {sqlite3.SQLITE_FULL, sqlite3.SQLITE_BUSY}
            self._roll_back()
            raise translated(failure, "the commit failed", is_outcome_known=is_known) from failure

    def _roll_back(self) -> None:
        # A full disk may have rolled it back already.
        if self._connection.in_transaction:
            try:
                self._connection.execute("ROLLBACK")
            except sqlite3.Error as error:
                raise translated(
                    error, "the transaction cannot be undone", is_outcome_known=False
                ) from error
