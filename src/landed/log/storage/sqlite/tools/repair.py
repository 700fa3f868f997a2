"""What an operator may change in a closed log by hand. Each change is recorded, with its reason."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from os import PathLike
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from landed.log.rules import Lifecycle
from landed.log.storage.sqlite.append import (
    UPDATE_META,
    UPSERT_SEQUENCE,
    Appender,
    Transaction,
)
from landed.log.storage.sqlite.dirty_heads import DirtyHeads
from landed.log.storage.sqlite.file import (
    check_header,
    connect,
    read_meta,
    resolve,
    translated,
)
from landed.log.storage.sqlite.format.heads import HeadRow, write_heads
from landed.log.storage.sqlite.format.rows import meta_row, pair_of, sequence_row
from landed.log.storage.sqlite.format.schema import HEADS_UNTIL
from landed.log.storage.sqlite.lock import FileLock
from landed.log.storage.sqlite.lookup import find_head, find_highest_seq
from landed.log.storage.sqlite.pages import walk_generation
from landed.log.storage.sqlite.replay import check_newest, replay
from landed.log.storage.sqlite.wal_check import check_recovered
from landed.shared.clock import WallMs
from landed.shared.errors import ConfigurationError
from landed.shared.ids import AggregateKey, ClientId

_CACHE_KIB = 2_048
_RECORD = (
    "INSERT INTO repairs (at_ms, action, subject, before, after, reason, actor) "
    "VALUES (?, ?, ?, ?, ?, ?, ?)"
)


class Change(NamedTuple):
    """A number before and after a repair."""

    before: int
    after: int


class RecordedRepair(NamedTuple):
    """One repair on record."""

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
    """Lower the highest sequence of a pair that an absurd sequence has closed.

    Sequences above ``to`` become free again, also those of batches that were trimmed or deleted:
    nothing is left that could tell whether they were used. Never below one that is still readable.

    Transaction: the highest sequence and the record of the repair.

    Args:
        path: the log, closed.
        key: the aggregate.
        client_id: the writer whose highest sequence is wrong.
        to: the new highest sequence; 0 as if the pair had never written.
        reason: why, for the record; not empty.
        at_ms: when, for the record.
        by: who, likewise.

    Raises:
        ConfigurationError: no such log or pair, not lower than the highest sequence, below a
            readable sequence, or no reason. Nothing was changed.
        StorageError: as for opening and committing.
    """
    if not reason.strip():
        raise ConfigurationError("say why, with --reason: it is kept with the log")
    with _closed_log(path) as connection:
        row = find_head(connection, key.packed)
        if row is None:
            raise ConfigurationError(f"{key} was never written")
        client = client_id.bytes
        is_last = client == row.last_writer
        highest_seq = (
            row.highest_seq if is_last else find_highest_seq(connection, row.number, client)
        )
        if not 0 <= to < highest_seq:
            raise ConfigurationError(
                f"the highest sequence of client {client_id} on {key} is {highest_seq}: it can only be lowered, "
                f"to 0 or more, not to {to}"
            )
        if to < (stored := _highest_readable(connection, row, client)):
            raise ConfigurationError(
                f"sequence {stored} of client {client_id} is still readable on {key}; a highest sequence below "
                "it would let that write be repeated. Trim or delete the batch first"
            )
        with Transaction(connection):
            if is_last:
                changed = replace(row, last_writer=client if to else None, highest_seq=to)
                write_heads(connection, [changed])
            # In the table too where the head names the pair: an older highest sequence of it may
            # stand there.
            if not is_last or find_highest_seq(connection, row.number, client) > to:
                connection.execute(UPSERT_SEQUENCE, sequence_row(pair_of(row.number, client), to))
            subject = f"{key} {client_id}"
            connection.execute(
                _RECORD, (at_ms, "lower-sequence", subject, str(highest_seq), str(to), reason, by)
            )
        return Change(highest_seq, to)


def raise_restore_epoch(
    path: str | PathLike[str], *, reason: str, at_ms: WallMs, by: str = ""
) -> Change:
    """Say that a log was restored from a backup, so that every projection of it notices.

    Transaction: the epoch and the record of the repair.

    Raises:
        ConfigurationError: no such log, or no reason. Nothing was changed.
        StorageError: as for opening and committing.
    """
    if not reason.strip():
        raise ConfigurationError("say why, with --reason: it is kept with the log")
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
    """Return every repair on record, the oldest first.

    Raises:
        ConfigurationError, StorageError: as for opening.
    """
    with _closed_log(path) as connection:
        rows = connection.execute(
            "SELECT at_ms, action, subject, before, after, reason, actor FROM repairs ORDER BY number"
        )
        return [RecordedRepair(*row) for row in rows]


@contextmanager
def _closed_log(path: str | PathLike[str]) -> Iterator[sqlite3.Connection]:
    """A writing connection to a log that nobody has open, and the lock with it."""
    real = resolve(path)
    if not real.exists():
        raise ConfigurationError(f"there is no log at {real}")
    lock = FileLock(real)
    lock.take()
    try:
        if not check_header(real):
            raise ConfigurationError(f"{real} is empty")  # the lock must go
        check_recovered(real)
        connection = connect(real, cache_kib=_CACHE_KIB, is_writer=True)
        try:
            _settle(connection, real)
            yield connection
        except sqlite3.Error as error:
            raise translated(error, f"cannot repair {real}") from error
        finally:
            connection.close()
    finally:
        lock.release()


def _settle(connection: sqlite3.Connection, path: Path) -> None:
    """Write back what a killed process left dirty, or it would be replayed over a repair."""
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
