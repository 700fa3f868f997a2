"""A SQLite log file as the source or target of ``copy_log``.

The copy is written to a temporary file and renamed when complete, so no engine opens a partial
copy.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterator
from contextlib import suppress
from heapq import merge
from pathlib import Path
from typing import Any, Final
from uuid import UUID

from landed._internal.errors import ConfigurationError, StorageError
from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model import FeedKind, Lifecycle
from landed.log.storage.copy import (
    CopiedEntry,
    CopiedHead,
    CopiedSequence,
    ShardingSettings,
    check_same_log,
)
from landed.log.storage.interface import LogIdentity
from landed.log.storage.sqlite.file import (
    FileLock,
    check_header,
    check_wal_recovery,
    connect,
    create,
    read_meta,
    resolve,
    translate_error,
)
from landed.log.storage.sqlite.format import (
    ANCHOR_EVERY,
    HEAD_COLUMNS,
    HEADS,
    HEADS_UNTIL,
    INSERT_PACK,
    DecodedPack,
    EntryFields,
    HeadRow,
    check_body,
    create_heads,
    decode_head,
    decode_sequence,
    drop,
    encode_pair,
    meta_row,
    newest_position,
    pack,
    sequence_row,
    whole_packs,
)
from landed.log.storage.sqlite.format import PackedEntry as EntryRow
from landed.log.storage.sqlite.reads import find_head_by_number, replay
from landed.log.storage.sqlite.writes import (
    INSERT_ANCHOR,
    UPDATE_META,
    UPSERT_SEQUENCE,
    Transaction,
)

SUFFIX: Final = ".copying"
"""Suffix of the temporary file."""
_CACHE_KIB: Final = 16_384
_ALLOWED: Final = 2 | 4
"""Mask for the allow_recreate and allow_continuation flags."""
_LOCK_ADVICE: Final = "stop that process first"

_HEADS: Final = f"SELECT {HEAD_COLUMNS} FROM {HEADS} ORDER BY number"
_SEQUENCES: Final = "SELECT pair, highest_seq, row_check FROM sequences ORDER BY pair"


class SourceFile:
    """A reader of a SQLite log file, used to copy the log and to verify a copy."""

    def __init__(self, path: Path, connection: sqlite3.Connection | None) -> None:
        self._path = path
        self._opened = connection
        self._dirty: dict[int, HeadRow] = {}
        """Heads that are newer than their rows."""

    @property
    def name(self) -> str:
        """The path of the SQLite log file."""
        return str(self._path)

    @property
    def _connection(self) -> sqlite3.Connection:
        assert self._opened is not None, "call begin() first"
        return self._opened

    def entries(self, after: int) -> Iterator[CopiedEntry]:
        """Yield the log's appends, trims and deletes after position ``after``, in order.

        Appends whose events have since been trimmed or deleted are skipped.
        """
        for entry, found in self._entries(after):
            is_batch = entry.kind == FeedKind.WRITTEN
            if not is_batch or self._is_readable(entry):
                body = check_body(entry, found) if is_batch else None
                yield CopiedEntry(
                    entry.position,
                    entry.aggregate,
                    entry.kind,
                    entry.flags & _ALLOWED,
                    entry.generation,
                    entry.version,
                    entry.event_seq,
                    entry.event_count,
                    entry.server_ms,
                    entry.min_seq,
                    entry.max_seq,
                    entry.client,
                    entry.user,
                    body,
                    entry.previous,
                )

    def heads(self) -> Iterator[CopiedHead]:
        """Yield each aggregate's current version and status, ordered by its internal numeric id."""
        for row in self._head_rows():
            yield CopiedHead(row.number, row.key.packed, row.head, row.last_position)

    def sequences(self) -> Iterator[CopiedSequence]:
        """Yield the highest sequence number that each client has used on each aggregate.

        The log uses these numbers to detect duplicate writes. Results are ordered by aggregate,
        then by client.
        """
        own = (
            (encode_pair(row.number, row.last_writer), 0, row.highest_seq, row.last_writer)
            for row in self._head_rows()
            if row.last_writer is not None
        )
        others = (
            (row[0], 1, decode_sequence(row), bytes(row[0][8:])) for row in self._rows(_SEQUENCES)
        )
        previous = b""
        for pair, _, highest_seq, client in merge(own, others):
            if pair != previous and highest_seq:
                yield CopiedSequence(int.from_bytes(pair[:8]), client, highest_seq)
            previous = pair

    def _head_rows(self) -> Iterator[HeadRow]:
        for row in self._rows(_HEADS):
            stored = decode_head(row)
            yield self._dirty.get(stored.number, stored)

    def _is_readable(self, entry: EntryRow) -> bool:
        row = self._dirty.get(entry.aggregate)
        if row is None:
            row = find_head_by_number(self._connection, entry.aggregate)
        head = row.head
        return (
            head.lifecycle is Lifecycle.LIVE
            and head.generation == entry.generation
            and head.first_version <= entry.version
        )

    def _entries(self, after: int) -> Iterator[tuple[EntryRow, object]]:
        try:
            for row in whole_packs(self._connection, after):
                yield from DecodedPack(row).after(after)
        except sqlite3.Error as error:
            raise translate_error(error, f"Cannot read {self._path}") from error

    def _rows(self, query: str, values: tuple[int, ...] = ()) -> Iterator[Any]:
        try:
            yield from self._connection.execute(query, values)
        except sqlite3.Error as error:
            raise translate_error(error, f"Cannot read {self._path}") from error


class FileSource(SourceFile):
    """A SQLite log file that is opened as the source of a copy.

    It locks the file until ``close``, so no other process can open the log.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        """Lock a SQLite log file and open it for copying. The log is not modified.

        Raises:
            ConfigurationError: There is no log at this path.
            StorageInUseError: A process has the log open.
            IncompatibleStorageError: The file is not a Landed log, or has another schema version.
            StorageDamagedError: The file is corrupt.
        """
        real = resolve(path)
        if not real.exists():
            raise ConfigurationError(
                f"There is no log at {real}: the SQLite file does not exist. Check the path."
            )
        self._lock = FileLock(real, advice=_LOCK_ADVICE)
        self._lock.acquire()
        try:
            super().__init__(real, _opened(real))
            self._settings = read_meta(self._connection, real)
            until = int(self._settings[HEADS_UNTIL])
            dirty = replay(self._connection, until)
            self._dirty = {row.number: row for row in dirty.values()}
        except BaseException:
            self._lock.release()
            raise

    @property
    def identity(self) -> LogIdentity:
        """The log's UUID, and the number of times that the log was restored from a backup."""
        return _identity_of(self._settings)

    @property
    def frozen(self) -> ShardingSettings:
        """The log's unchangeable settings: its shard count and how aggregates map to shards."""
        return ShardingSettings(int(self._settings["num_shards"]), self._settings["routing_rule"])

    def count(self) -> int:
        """Return the approximate number of records to copy from the log, for progress reporting."""
        tables = ("aggregates", "sequences")
        rows = sum(next(self._rows(f"SELECT count(*) FROM {table}"))[0] for table in tables)
        return int(rows) + newest_position(self._connection)

    def close(self) -> None:
        """Close the source log file and release its lock. Safe to call twice."""
        self._connection.close()
        self._lock.release()


class FileTarget(SourceFile):
    """A new SQLite file that a log is being copied into.

    The data goes to a temporary file until ``publish``. The path is locked until ``close``.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        """Lock the path that a log will be copied to, and check that no file exists there.

        The SQLite file is not created until ``begin`` is called.

        Raises:
            ConfigurationError: The path is invalid or already exists.
            StorageInUseError: Another process is using the path.
        """
        real = resolve(path)
        self._lock = FileLock(real, advice=_LOCK_ADVICE)
        self._lock.acquire()
        self._draft = real.with_name(real.name + SUFFIX)
        for found in (real, real.with_name(real.name + "-wal")):
            if found.exists():
                self._lock.release()
                raise ConfigurationError(
                    f"{found} already exists, and a copy never overwrites a log. Specify "
                    "another file."
                )
        super().__init__(real, None)

    def begin(self, identity: LogIdentity, frozen: ShardingSettings) -> int:
        """Start or resume copying a log into a temporary SQLite file.

        Return the last log position that was already copied, or 0 for a new copy.
        """
        self._frozen = frozen
        limits = Limits(num_shards=frozen.num_shards, routing_rule=frozen.routing_rule)
        if not check_header(self._draft):
            create(self._draft, limits)
        check_wal_recovery(self._draft)
        self._opened = connect(self._draft, cache_kib=_CACHE_KIB, is_writer=True)
        self._identity = identity._replace(restore_epoch=identity.restore_epoch + 1)
        if position := newest_position(self._connection):
            found = _identity_of(read_meta(self._connection, self._draft))
            if found != self._identity:  # equal if a crash came just before the rename
                check_same_log(found, identity, self.name)
            return position
        with Transaction(self._connection):
            self._set("log_id", str(identity.log_id))
            self._set("restore_epoch", str(identity.restore_epoch))
            self._set("num_shards", str(frozen.num_shards))
            self._set("routing_rule", frozen.routing_rule)
        return 0

    def add_entries(self, entries: list[CopiedEntry]) -> None:
        """Insert log entries from the source log into the target file, in one transaction."""
        self._insert(INSERT_PACK, pack(map(_drafted, entries)))

    def clear_heads(self) -> None:
        """Delete the aggregate versions and client sequence numbers left by an interrupted copy.

        They may be out of date, so a resumed copy reads them from the source log again.
        """
        with Transaction(self._connection):
            for table in ("aggregates", "heads", "sequences", "anchors"):
                self._connection.execute(f"DELETE FROM {table}")

    def add_heads(self, heads: list[CopiedHead]) -> None:
        """Store the current version and status of the copied aggregates in one transaction."""
        rows = [
            HeadRow(h.number, AggregateKey.from_packed(h.key), h.head, h.last_position, None, 0)
            for h in heads
        ]
        with Transaction(self._connection):
            create_heads(self._connection, rows)

    def add_sequences(self, sequences: list[CopiedSequence]) -> None:
        """Store each client's highest sequence number, which is used to detect duplicate writes.

        All rows are written in one transaction.
        """
        self._insert(
            UPSERT_SEQUENCE,
            [
                sequence_row(
                    encode_pair(highest_seq.number, highest_seq.client), highest_seq.highest_seq
                )
                for highest_seq in sequences
            ],
        )

    def remove_unreadable(self) -> None:
        """Delete events from the target file that the source log has since trimmed or deleted."""
        with Transaction(self._connection):
            batches = (entry for entry, _ in self._entries(0) if entry.kind == FeedKind.WRITTEN)
            drop(self._connection, [one.position for one in batches if not self._is_readable(one)])

    def publish(self) -> LogIdentity:
        """Finish the copy by renaming the temporary file, and return the new log's identity.

        Its restore epoch (the count of restores) is one higher than the source log's, so that
        clients treat the copy like a restored backup.
        """
        with Transaction(self._connection):
            self._connection.execute("DELETE FROM anchors")
            self._connection.executemany(INSERT_ANCHOR, self._anchors())
            self._set(HEADS_UNTIL, str(newest_position(self._connection)))
            self._set("restore_epoch", str(self._identity.restore_epoch))
        try:
            self._connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
            self._connection.close()
            if self._draft.with_name(self._draft.name + "-wal").exists():
                raise StorageError(
                    f"Could not checkpoint the SQLite write-ahead log of {self._draft}. "
                    "Run the copy again."
                )
            self._draft.rename(self._path)
            descriptor = os.open(self._path.parent, os.O_RDONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)
        except sqlite3.Error as error:
            raise translate_error(error, f"Cannot finish the log copy {self._draft}") from error
        except OSError as error:
            raise StorageError(
                f"Cannot finish the log copy {self._draft}: {error.strerror}"
            ) from error
        return self._identity

    def close(self) -> None:
        """Close the file that the log is copied into, and release its lock. Safe to call twice."""
        if self._opened is not None:
            with suppress(sqlite3.Error):
                self._opened.close()
        self._lock.release()

    def _anchors(self) -> list[tuple[int, int, int, int]]:
        return sorted(
            (entry.aggregate, entry.generation, entry.version, entry.position)
            for entry, _ in self._entries(0)
            if entry.kind == FeedKind.WRITTEN and entry.version % ANCHOR_EVERY == 0
        )

    def _insert(self, statement: str, rows: list[tuple[Any, ...]]) -> None:
        with Transaction(self._connection):
            self._connection.executemany(statement, rows)

    def _set(self, name: str, value: str) -> None:
        name, value, row_check = meta_row(name, value)
        self._connection.execute(UPDATE_META, (value, row_check, name))


def _opened(path: Path) -> sqlite3.Connection:
    if not check_header(path):
        raise ConfigurationError(f"The file {path} is empty, so it is not a log. Check the path.")
    check_wal_recovery(path)
    return connect(path, cache_kib=_CACHE_KIB)


def _identity_of(settings: dict[str, str]) -> LogIdentity:
    return LogIdentity(UUID(settings["log_id"]), int(settings["restore_epoch"]))


def _drafted(entry: CopiedEntry) -> EntryFields:
    return (
        entry.position,
        entry.number,
        entry.kind,
        entry.flags,
        entry.generation,
        entry.version,
        entry.event_seq,
        entry.event_count,
        entry.previous,
        entry.client,
        entry.user,
        entry.server_ms,
        entry.min_seq,
        entry.max_seq,
        entry.body or b"",
    )
