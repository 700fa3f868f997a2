"""Reads a log file directly, independently of the code that wrote it."""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec import msgpack

from landed.log.ids import AggregateKey, ClientId, EventId, UserId
from landed.log.model import Batch, Event, FeedKind
from tests.simulation.fleet.disk.expected_log import LogChange
from tests.support.log_file_audit import audit

_ENTRIES: Final = (
    "SELECT position, key, kind, entries.version, client, user, server_ms, body "
    "FROM entries JOIN heads USING (aggregate) ORDER BY position"
)


class BatchRow(NamedTuple):
    """One batch as stored in its row."""

    version: int
    client_id: UUID
    events: tuple[tuple[int, int, bytes], ...]
    """The ``client_seq``, ``event_seq`` and payload of each event."""


class FileContents(NamedTuple):
    """The changes in a log file, ordered by position."""

    operations: tuple[LogChange, ...]

    def by_key(self) -> dict[bytes, list[BatchRow]]:
        """Return the batches by the packed key of their aggregate."""
        found: dict[bytes, list[BatchRow]] = {}
        for operation in self.operations:
            if operation.batch is not None:
                found.setdefault(operation.key.packed, []).append(to_row(operation.batch))
        return found


def read_file(path: Path) -> FileContents:
    """Read every entry of a closed log."""
    with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as connection:
        return FileContents(tuple(_changes(connection)))


def find_inconsistencies(path: Path) -> list[str]:
    """Compare the file's heads and highest sequences with its entries."""
    try:
        audit(path)
    except AssertionError:
        return ["the file's heads or highest sequences do not agree with its entries"]
    return []


def _changes(connection: sqlite3.Connection) -> Iterator[LogChange]:
    deletes: Counter[bytes] = Counter()
    for position, key, kind, version, client, user, ms, body in connection.execute(_ENTRIES):
        batch = None
        if kind == FeedKind.WRITTEN:
            events = tuple([_event(fields) for fields in msgpack.decode(body)])
            user_id = None if user is None else UserId(UUID(bytes=user))
            batch = Batch(version, ClientId(UUID(bytes=client)), user_id, ms, events)
        aggregate, generation = AggregateKey.from_packed(key), deletes[key] + 1
        yield LogChange(position, aggregate, FeedKind(kind), generation, batch, version)
        deletes[key] += kind == FeedKind.DELETED


def _event(fields: list[Any]) -> Event:
    event_id = None if fields[2] is None else EventId(UUID(bytes=fields[2]))
    return Event(fields[0], fields[1], event_id, *fields[3:])


def to_row(batch: Batch) -> BatchRow:
    """Return the row that a batch should have."""
    events = tuple((event.client_seq, event.event_seq, event.value) for event in batch.events)
    return BatchRow(batch.version, batch.client_id, events)
