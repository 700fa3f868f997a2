"""Integrity checks and manual repairs of a log file."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from landed._internal.clock import WallMs
from landed._internal.errors import ConfigurationError, StorageDamagedError
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import FeedKind, Lifecycle
from landed.log.protocol.codec import decode_events
from landed.log.storage.sqlite.file import (
    DRIVER_ERRORS,
    FileLock,
    check_header,
    check_wal_recovery,
    connect,
    read_meta,
    resolve,
    translate_error,
)
from landed.log.storage.sqlite.format import (
    HEAD_COLUMNS,
    HEADS,
    HEADS_UNTIL,
    DecodedPack,
    HeadRow,
    PackedEntry,
    check_body,
    decode_aggregate_number,
    decode_head,
    decode_sequence,
    encode_pair,
    find_entry,
    meta_row,
    newest_position,
    sequence_row,
    whole_packs,
    write_heads,
)
from landed.log.storage.sqlite.reads import (
    check_newest,
    find_head,
    find_head_by_number,
    find_highest_seq,
    replay,
    walk_generation,
)
from landed.log.storage.sqlite.writes import (
    UPDATE_META,
    UPSERT_SEQUENCE,
    Appender,
    DirtyHeads,
    Transaction,
)

# --- Full integrity check of a log file's rows, links, heads and highest sequences.

FINDINGS_MAX: Final = 1_000
"""Maximum number of problems that are reported."""
PROGRESS_EVERY: Final = 1_024
_CACHE_KIB: Final = 16_384

VerifyProgress = Callable[[int, int], None]
"""Progress callback. Receives the rows checked and the approximate total."""


@dataclass(slots=True)
class VerifyReport:
    """The record counts and problems found by ``verify``."""

    entries: int = 0
    aggregates: int = 0
    sequences: int = 0
    findings: list[str] = field(default_factory=list)
    """One message per problem. Empty if the log is intact."""

    @property
    def is_sound(self) -> bool:
        """Whether the integrity check of the log file found no problems."""
        return not self.findings


def verify(
    path: str | PathLike[str], *, progress: VerifyProgress = lambda _done, _all: None
) -> VerifyReport:
    """Check a closed log in full and return a report. Does not modify the log.

    Raises:
        ConfigurationError: There is no log at this path.
        StorageInUseError: A process has the log open.
        IncompatibleStorageError: The file is not a Landed log, or has another schema version.
        StorageDamagedError: The file is too corrupt to be checked.
    """
    real = resolve(path)
    lock = FileLock(real)
    if not real.exists():
        raise ConfigurationError(
            f"There is no log at {real}: the SQLite file does not exist. Check the path."
        )
    lock.acquire()
    try:
        if not check_header(real):
            raise ConfigurationError(
                f"The file {real} is empty, so it is not a log. Check the path."
            )
        check_wal_recovery(real)
        connection = connect(real, cache_kib=_CACHE_KIB)
        try:
            until = int(read_meta(connection, real)[HEADS_UNTIL])
            return _Check(connection, progress).run(until)
        except DRIVER_ERRORS as error:
            raise translate_error(error, f"Cannot check {real}") from error
        finally:
            connection.close()
    finally:
        lock.release()


class _Check:
    def __init__(self, connection: sqlite3.Connection, progress: VerifyProgress) -> None:
        self._connection = connection
        self._progress = progress
        self._report = VerifyReport()
        self._done = 0
        self._all = 0
        self._dirty: dict[bytes, HeadRow] = {}

    def run(self, until: int) -> VerifyReport:
        """Run all integrity checks on the log file, and return the report.

        ``until`` is the log position at which the aggregate versions were last saved. Versions
        that changed later are recomputed from the log before they are checked.
        """
        for (text,) in self._connection.execute(f"PRAGMA integrity_check({FINDINGS_MAX})"):
            if text != "ok":
                self._find(f"SQLite integrity check: {text}")
        with suppress(StorageDamagedError):  # reported by the entry check below
            self._all = newest_position(self._connection)
        for table in ("aggregates", "sequences", "anchors"):
            (count,) = self._connection.execute(f"SELECT count(*) FROM {table}").fetchone()
            self._all += count
        try:
            self._dirty = replay(self._connection, until)
        except StorageDamagedError as error:
            self._find(f"the latest heads cannot be rebuilt: {str(error).partition(';')[0]}")
        self._run(self._entries(), self._entry)
        select = self._connection.execute
        self._run(select(f"SELECT {HEAD_COLUMNS} FROM {HEADS} ORDER BY number"), self._head)
        self._run(select("SELECT pair, highest_seq, row_check FROM sequences"), self._highest_seq)
        anchors = select("SELECT aggregate, generation, version, position FROM anchors")
        self._run(anchors, self._anchor)
        self._progress(self._all, self._all)
        return self._report

    def _run(self, rows: Iterator[Any], check: Callable[[Any], None]) -> None:
        for row in self._rows(rows):
            try:
                check(row)
            except StorageDamagedError as error:
                self._find(str(error).partition(";")[0])
            self._done += 1
            if self._done % PROGRESS_EVERY == 0:
                self._progress(self._done, self._all)

    def _entries(self) -> Iterator[tuple[PackedEntry, object]]:
        """Yield each intact log entry with its payload, and report the corrupt rows."""
        for row in whole_packs(self._connection, 0):
            try:
                yield from DecodedPack(row).after(0)
            except StorageDamagedError as error:
                self._find(str(error).partition(";")[0])

    def _rows(self, rows: Iterator[Any]) -> Iterator[Any]:
        try:
            yield from rows
        except sqlite3.DatabaseError as error:
            self._find(f"the rest of a table cannot be read: {error}")

    def _find(self, finding: str) -> None:
        if len(self._report.findings) < FINDINGS_MAX:
            self._report.findings.append(finding)

    def _entry(self, found: tuple[PackedEntry, object]) -> None:
        self._report.entries += 1
        entry, body = found
        head = self._newest(find_head_by_number(self._connection, entry.aggregate))
        if entry.kind != FeedKind.WRITTEN:
            return
        try:
            decode_events(check_body(entry, body))
        except ValueError:
            self._find(f"the payload at position {entry.position} cannot be decoded")
        self._check_link(entry, head)
        highest_seq = self._highest_seq_of(head, entry.client)
        if entry.max_seq > highest_seq:
            self._find(
                f"the entry at position {entry.position} has sequence {entry.max_seq}, above "
                f"its client's highest sequence {highest_seq}"
            )

    def _newest(self, row: HeadRow) -> HeadRow:
        return self._dirty.get(row.key.packed, row)

    def _check_link(self, entry: PackedEntry, row: HeadRow) -> None:
        """Report a problem if the event batch before ``entry`` in the same aggregate is missing.

        Each batch stores the log position of the previous one. Trimmed and deleted batches are not
        checked, nor is the aggregate's oldest remaining batch.
        """
        head = row.head
        if (
            head.lifecycle is not Lifecycle.LIVE
            or entry.generation != head.generation
            or entry.version <= head.first_version
        ):
            return
        before = self._find_batch(entry.previous)
        if (
            before is None
            or before.aggregate != entry.aggregate
            or before.generation != entry.generation
            or before.version != entry.version - 1
        ):
            self._find(f"the batch before the one at position {entry.position} is missing")

    def _find_batch(self, position: int) -> PackedEntry | None:
        try:
            found = find_entry(self._connection, position)
        except StorageDamagedError:
            return None
        return None if found is None or found[0].kind != FeedKind.WRITTEN else found[0]

    def _highest_seq_of(self, head: HeadRow, client: bytes) -> int:
        if client == head.last_writer:
            return head.highest_seq
        return find_highest_seq(self._connection, head.number, client)

    def _head(self, row: Any) -> None:
        self._report.aggregates += 1
        stored = self._newest(decode_head(row))
        head = stored.head
        if head.lifecycle is not Lifecycle.LIVE:
            return
        newest = self._find_batch(stored.last_position)
        if (
            newest is None
            or newest.aggregate != stored.number
            or newest.generation != head.generation
            or newest.version != head.version
            or newest.event_seq != head.event_seq
        ):
            self._find(f"the head of {stored.key} does not match its latest batch")

    def _highest_seq(self, row: Any) -> None:
        self._report.sequences += 1
        decode_sequence(row)
        find_head_by_number(self._connection, decode_aggregate_number(row[0]))

    def _anchor(self, row: Any) -> None:
        aggregate, generation, version, position = row
        entry = self._find_batch(position)
        if (
            entry is None
            or entry.aggregate != aggregate
            or entry.generation != generation
            or entry.version != version
        ):
            self._find(f"an anchor of aggregate number {aggregate} points to the wrong batch")


# --- Manual repairs of a closed log. Each repair is recorded with its reason.

_REPAIR_CACHE_KIB = 2_048
_RECORD = (
    "INSERT INTO repairs (at_ms, action, subject, before, after, reason, actor) "
    "VALUES (?, ?, ?, ?, ?, ?, ?)"
)


class Change(NamedTuple):
    """The value of a counter before and after a manual repair of the log file."""

    before: int
    after: int


class RecordedRepair(NamedTuple):
    """An audit record of a manual repair: what was changed, when, why and by whom."""

    at_ms: int
    action: str
    subject: str
    before: str
    after: str
    reason: str
    by: str


def lower_sequence(
    path: str | PathLike[str],
    *,
    key: AggregateKey,
    client_id: ClientId,
    to: int,
    reason: str,
    at_ms: WallMs,
    by: str = "",
) -> Change:
    """Lower the highest sequence number that the log has stored for a client on an aggregate.

    The log rejects lower numbers as duplicates, so one number that is too high by mistake blocks
    the client's later writes. Numbers above ``to`` can then be used again, including those of
    trimmed or deleted events. ``to`` cannot be below the number of an event that is still readable.

    One transaction changes the number and records the repair.

    Args:
        path: Path of the closed log.
        key: The aggregate.
        client_id: The client whose highest sequence is wrong.
        to: The new highest sequence. 0 means that the client has never written.
        reason: Reason for the audit log. Must not be empty.
        at_ms: Time of the repair, in milliseconds since the Unix epoch.
        by: The operator's name.

    Returns:
        The highest sequence before and after the repair.

    Raises:
        ConfigurationError: The log or aggregate does not exist, ``to`` is out of range, or the
            reason is empty. Nothing was changed.
        StorageError: The log could not be opened or written.
    """
    if not reason.strip():
        raise ConfigurationError(
            "A repair requires a reason, which is stored in the log. Pass --reason."
        )
    with _closed_log(path) as connection:
        row = find_head(connection, key.packed)
        if row is None:
            raise ConfigurationError(
                f"Aggregate {key} was never written to this log. Check the key."
            )
        client = client_id.bytes
        is_last = client == row.last_writer
        highest_seq = (
            row.highest_seq if is_last else find_highest_seq(connection, row.number, client)
        )
        if not 0 <= to < highest_seq:
            raise ConfigurationError(
                f"The highest sequence of client {client_id} on {key} is {highest_seq}. It "
                "can only be lowered, so the new value must be at least 0 and less than "
                f"{highest_seq}, not {to}."
            )
        if to < (stored := _highest_readable(connection, row, client)):
            raise ConfigurationError(
                f"Sequence {stored} of client {client_id} is still readable on {key}, so "
                f"lowering the number to {to} would allow a duplicate write. Trim or delete "
                "the events with that sequence number first."
            )
        with Transaction(connection):
            if is_last:
                changed = replace(row, last_writer=client if to else None, highest_seq=to)
                write_heads(connection, [changed])
            # The table may hold an older sequence for the last writer, so lower that too.
            if not is_last or find_highest_seq(connection, row.number, client) > to:
                connection.execute(
                    UPSERT_SEQUENCE, sequence_row(encode_pair(row.number, client), to)
                )
            subject = f"{key} {client_id}"
            connection.execute(
                _RECORD, (at_ms, "lower-sequence", subject, str(highest_seq), str(to), reason, by)
            )
        return Change(highest_seq, to)


def raise_restore_epoch(
    path: str | PathLike[str], *, reason: str, at_ms: WallMs, by: str = ""
) -> Change:
    """Record that the log file was restored from a backup, by incrementing its restore epoch.

    Projections compare this counter with the value that they saved, to detect that history may have
    changed. One transaction changes the counter and records the repair.

    Returns:
        The epoch before and after the repair.

    Raises:
        ConfigurationError: The log does not exist or the reason is empty. Nothing was changed.
        StorageError: The log could not be opened or written.
    """
    if not reason.strip():
        raise ConfigurationError(
            "A repair requires a reason, which is stored in the log. Pass --reason."
        )
    with _closed_log(path) as connection:
        settings = read_meta(connection, Path(path))
        before = int(settings["restore_epoch"])
        name, value, row_check = meta_row("restore_epoch", str(before + 1))
        with Transaction(connection):
            connection.execute(UPDATE_META, (value, row_check, name))
            connection.execute(
                _RECORD,
                (at_ms, "restored", settings["log_id"], str(before), value, reason, by),
            )
        return Change(before, before + 1)


def repairs(path: str | PathLike[str]) -> list[RecordedRepair]:
    """Return all recorded repairs, oldest first.

    Raises:
        ConfigurationError, StorageError: The log could not be opened.
    """
    with _closed_log(path) as connection:
        rows = connection.execute(
            "SELECT at_ms, action, subject, before, after, reason, actor FROM repairs ORDER BY number"
        )
        return [RecordedRepair(*row) for row in rows]


@contextmanager
def _closed_log(path: str | PathLike[str]) -> Iterator[sqlite3.Connection]:
    """Lock a log file that no process has open, and yield a write connection for repairs."""
    real = resolve(path)
    if not real.exists():
        raise ConfigurationError(
            f"There is no log at {real}: the SQLite file does not exist. Check the path."
        )
    lock = FileLock(real)
    lock.acquire()
    try:
        if not check_header(real):
            raise ConfigurationError(
                f"The file {real} is empty, so it is not a log. Check the path."
            )
        check_wal_recovery(real)
        connection = connect(real, cache_kib=_REPAIR_CACHE_KIB, is_writer=True)
        try:
            _recover(connection, real)
            yield connection
        except sqlite3.Error as error:
            raise translate_error(error, f"Cannot repair {real}") from error
        finally:
            connection.close()
    finally:
        lock.release()


def _recover(connection: sqlite3.Connection, path: Path) -> None:
    """Finish crash recovery on the log file, so that it is safe to repair.

    This recomputes and saves any outdated aggregate versions. If that were left until the log is
    next opened, it could overwrite the repair.
    """
    settings = read_meta(connection, path)
    until = int(settings[HEADS_UNTIL])
    rows = replay(connection, until)
    position, _ = check_newest(connection, rows)
    dirty = DirtyHeads(rows, until=until, changes_max=0)
    Appender(connection, dirty, position=position).write_back()


def _highest_readable(connection: sqlite3.Connection, row: HeadRow, client: bytes) -> int:
    if row.head.lifecycle is not Lifecycle.LIVE:
        return 0
    batches = walk_generation(connection, row, row.head, low=row.head.first_version)
    return max((entry.max_seq for entry, _ in batches if entry.client == client), default=0)
