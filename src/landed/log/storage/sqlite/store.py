"""The log in one SQLite file: a store for the writer."""

from __future__ import annotations

import os
import sqlite3
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Final, TypeVar
from uuid import UUID

from landed.log.limits import Limits
from landed.log.rules import (
    AggregateMissing,
    BelowFirstVersion,
    FeedPage,
    FeedRead,
    Head,
    Page,
    Read,
)
from landed.log.storage.interface import LogIdentity, Staged, Stored
from landed.log.storage.sqlite.append import Appender
from landed.log.storage.sqlite.dirty_heads import DirtyHeads
from landed.log.storage.sqlite.file import (
    check_frozen,
    check_header,
    connect,
    create,
    keep_recovered,
    read_meta,
    resolve,
    translated,
)
from landed.log.storage.sqlite.format.heads import HeadRow
from landed.log.storage.sqlite.format.schema import HEADS_UNTIL
from landed.log.storage.sqlite.lock import FileLock
from landed.log.storage.sqlite.lookup import find_heads_by_key, find_highest_seq
from landed.log.storage.sqlite.pages import read_feed, read_page
from landed.log.storage.sqlite.reclaim import reclaim
from landed.log.storage.sqlite.replay import check_newest, replay
from landed.log.storage.sqlite.wal_check import check_recovered
from landed.shared.errors import StorageError
from landed.shared.forks import OwnedByProcess
from landed.shared.ids import AggregateKey, ClientId
from landed.shared.sqlite_files import OpenFiles

_T = TypeVar("_T")

_WRITER_CACHE_KIB: Final = 8_192
"""Heads are written in the order of their rows, so only new keys touch pages at random; more of the
cache gained them nothing and is memory of every server."""
_READER_CACHE_KIB: Final = 2_048
"""SQLite's own default; the operating system caches the rest."""


class SqliteStore(OwnedByProcess):
    """One log file. See ``engines.port.Store``; every checksum is verified on every read.

    One connection writes, on whatever thread the writer commits; each reading thread borrows a
    connection of its own for one call. All of them flush fully.
    """

    def __init__(
        self, path: str | os.PathLike[str], *, limits: Limits, replica_of: UUID | None = None
    ) -> None:
        """Nothing is touched before ``open``.

        Args:
            path: of the file.
            limits: of this process.
            replica_of: the log's id, if its commits are durable elsewhere and this file is one copy. A
                new file gets that id, and commits are not flushed: a power cut takes the newest, which
                come again, and no others.

        Raises:
            ConfigurationError: no file can be at this path.
        """
        self._path = resolve(path)
        self._limits = limits
        self._replica_of = replica_of
        self._lock = FileLock(self._path)
        self._writer: sqlite3.Connection | None = None
        self._files: OpenFiles | None = None
        self._appender: Appender | None = None
        self._dirty = DirtyHeads({}, until=0, changes_max=0)
        # Taking from and giving back to a deque are single steps, so that threads share it.
        self._idle: deque[sqlite3.Connection] = deque()
        self._identity: LogIdentity | None = None

    @property
    def identity(self) -> LogIdentity:
        """Which log this is; known once it is open."""
        assert self._identity is not None, "open it first"
        return self._identity

    def open(self) -> tuple[int, int]:
        """Open the log, or create it where there is nothing.

        What a killed process left in the write-ahead log and is found whole is committed by this,
        and made durable before it can be read (rule C10).

        Returns:
            The highest position ever used and the newest server time; 0 and 0 of an empty log.

        Raises:
            ConfigurationError: the path, or this user's rights to it, are no good.
            StorageInUseError: another process, or this one, has it open.
            StorageForeignError: another application's, a newer one's, or placed by other shards.
            StorageDamagedError: it is not what was written.
            StorageError: the database cannot open it now.
        """
        self._lock.take()
        try:
            return self._open()
        except BaseException:
            self.close()
            raise

    def _open(self) -> tuple[int, int]:
        if not check_header(self._path):
            create(self._path, self._limits, log_id=self._replica_of)
        if self._replica_of is None:
            check_recovered(self._path)
        writer = self._writer = connect(self._path, cache_kib=_WRITER_CACHE_KIB, is_writer=True)
        if self._replica_of is not None:
            writer.execute("PRAGMA synchronous = NORMAL")
        self.own()
        self._files = OpenFiles(self._path, is_sole=True)
        settings = read_meta(writer, self._path)
        check_frozen(settings, self._limits, self._path)
        self._identity = LogIdentity(UUID(settings["log_id"]), int(settings["restore_epoch"]))
        try:
            keep_recovered(writer, self._path)
            until = int(settings[HEADS_UNTIL])
            dirty = replay(writer, until)
            ends = check_newest(writer, dirty)
            self._dirty = DirtyHeads(dirty, until=until, changes_max=self._limits.replayed_max)
            self._appender = Appender(writer, self._dirty, position=ends[0])
        except sqlite3.Error as error:
            raise translated(error, f"cannot open {self._path}") from error
        return ends

    def load(
        self, keys: Sequence[AggregateKey], pairs: Sequence[tuple[AggregateKey, ClientId]]
    ) -> Stored:
        """Look up heads and highest sequences: index lookups only, whatever the length of a history (I17).

        Raises:
            StorageDamagedError: one of them is not what was written.
        """
        dirty = self._dirty.rows  # before the file: what is clean by then stands in it
        return self._reading(lambda connection: _load(connection, keys, pairs, dirty))

    def prepare(self, group: Sequence[Staged], /) -> bool:
        """Write its rows, and leave the transaction open. See ``LogStore.prepare``."""
        assert self._appender is not None, "open it first"
        return self._appender.prepare(group)

    def commit(self, group: Sequence[Staged]) -> None:
        """Make a group durable, all of it or nothing of it. See ``Store.commit``."""
        assert self._appender is not None, "open it first"
        assert self._writer is not None, "open it first"
        assert self._files is not None, "open it first"
        self._appender.append(group)
        self._files.check(self._writer)

    def read(
        self, read: Read, head: Head, budget: int
    ) -> Page | BelowFirstVersion | AggregateMissing:
        """Read one page of the life that ``head`` describes. See ``Store.read``."""
        dirty = self._dirty.rows
        return self._reading(lambda connection: read_page(connection, read, head, budget, dirty))

    def feed(self, read: FeedRead, budget: int) -> FeedPage:
        """Read entries after a position. See ``Store.feed``."""
        dirty = self._dirty.rows
        return self._reading(lambda connection: read_feed(connection, read, budget, dirty))

    def reclaim(self) -> int:
        """Drop a bounded slice of dead batches, on the committing thread; returns how many."""
        assert self._writer is not None, "open it first"
        assert self._appender is not None, "open it first"
        return reclaim(self._writer, self._appender)

    def close(self) -> None:
        """Let go of the file. Idempotent. The last connection tidies the write-ahead log away."""
        while self._idle:
            self._idle.pop().close()
        writer, self._writer = self._writer, None
        appender, self._appender = self._appender, None
        files, self._files = self._files, None
        if appender is not None:
            # Where it fails, the next opening tells the heads from the entries, as after a kill.
            with suppress(StorageError):
                appender.write_back()
        if files is not None and writer is not None:
            files.close(writer)
        elif writer is not None:
            writer.close()
        self._lock.release()

    def leave_to_parent(self) -> None:
        if self._files is not None:
            self._files.leave()

    def _reading(self, work: Callable[[sqlite3.Connection], _T]) -> _T:
        """Do something on a reading connection, all of it at one moment of the log."""
        connection = self._borrow()
        try:
            connection.execute("BEGIN")
            return work(connection)
        except sqlite3.Error as error:
            raise translated(error, "cannot read") from error
        finally:
            self._give_back(connection)

    def _borrow(self) -> sqlite3.Connection:
        try:
            return self._idle.pop()
        except IndexError:
            return connect(self._path, cache_kib=_READER_CACHE_KIB)

    def _give_back(self, connection: sqlite3.Connection) -> None:
        """End the reading transaction, whatever happened in it."""
        try:
            if connection.in_transaction:
                connection.execute("ROLLBACK")
        except sqlite3.Error:
            connection.close()
        else:
            self._idle.append(connection)


def _load(
    connection: sqlite3.Connection,
    keys: Sequence[AggregateKey],
    pairs: Sequence[tuple[AggregateKey, ClientId]],
    dirty: Mapping[bytes, HeadRow],
) -> Stored:
    wanted = {key.packed for key in keys} | {key.packed for key, _ in pairs}
    # All of them before the first statement, which fixes the moment that the file is seen at: a
    # head that became dirty since may name a writer whose predecessor's highest sequence this moment
    # does not show.
    found = {packed: row for packed in wanted if (row := dirty.get(packed)) is not None}
    found |= find_heads_by_key(connection, wanted - found.keys())
    sequences: dict[tuple[AggregateKey, ClientId], int] = {}
    for pair in pairs:
        row = found.get(pair[0].packed)
        if row is None:
            continue
        client = pair[1].bytes
        is_last = client == row.last_writer
        highest_seq = (
            row.highest_seq if is_last else find_highest_seq(connection, row.number, client)
        )
        if highest_seq:
            sequences[pair] = highest_seq
    heads = {key: row.head for key in keys if (row := found.get(key.packed)) is not None}
    return Stored(heads, sequences, found)
