"""Manual repairs of a closed log. Each repair is recorded with its reason."""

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
    translate_error,
)
from landed.log.storage.sqlite.format.heads import HeadRow, write_heads
from landed.log.storage.sqlite.format.rows import encode_pair, meta_row, sequence_row
from landed.log.storage.sqlite.format.schema import HEADS_UNTIL
from landed.log.storage.sqlite.lock import FileLock
from landed.log.storage.sqlite.lookup import find_head, find_highest_seq
from landed.log.storage.sqlite.pages import walk_generation
from landed.log.storage.sqlite.replay import check_newest, replay
from landed.log.storage.sqlite.wal_check import check_wal_recovery
from landed.shared.clock import WallMs
from landed.shared.errors import ConfigurationError
from landed.shared.ids import AggregateKey, ClientId

_REPAIR_CACHE_KIB = 2_048
_RECORD = (
    "INSERT INTO repairs (at_ms, action, subject, before, after, reason, actor) "
    "VALUES (?, ?, ?, ?, ?, ?, ?)"
)


class Change(NamedTuple):
    """A value before and after a repair."""

    before: int
    after: int


class RecordedRepair(NamedTuple):
    """An entry in the repair audit log."""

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
    """Lower a client's highest sequence after an erroneously high value has blocked its writes.

    Sequences above ``to`` can be used again, including those of trimmed or deleted batches. ``to``
    cannot be lower than the sequence of a readable batch.

    Transaction: the highest sequence and the record of the repair.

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
            raise ConfigurationError(f"{key} was never written")
        client = client_id.bytes
        is_last = client == row.last_writer
        highest_seq = (
            row.highest_seq if is_last else find_highest_seq(connection, row.number, client)
        )
        if not 0 <= to < highest_seq:
            raise ConfigurationError(
                f"The highest sequence of client {client_id} on {key} is {highest_seq}. It "
                f"can only be lowered, to 0 or more, not set to {to}."
            )
        if to < (stored := _highest_readable(connection, row, client)):
            raise ConfigurationError(
                f"Sequence {stored} of client {client_id} is still readable on {key}, so a "
                "lower value would allow a duplicate write. Trim or delete the batch first."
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
    """Increment the restore epoch, so that projections detect that the log was restored.

    Transaction: the epoch and the record of the repair.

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
    """Lock a closed log and yield a write connection to it."""
    real = resolve(path)
    if not real.exists():
        raise ConfigurationError(f"there is no log at {real}")
    lock = FileLock(real)
    lock.acquire()
    try:
        if not check_header(real):
            raise ConfigurationError(f"{real} is empty")
        check_wal_recovery(real)
        connection = connect(real, cache_kib=_REPAIR_CACHE_KIB, is_writer=True)
        try:
            _recover(connection, real)
            yield connection
        except sqlite3.Error as error:
            raise translate_error(error, f"cannot repair {real}") from error
        finally:
            connection.close()
    finally:
        lock.release()


def _recover(connection: sqlite3.Connection, path: Path) -> None:
    """Write back heads left dirty by a crash, so that a later replay cannot undo a repair."""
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
