"""The transaction object that ``DeviceQueue.save`` passes to your function."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable
from typing import Any
from uuid import UUID, uuid4

from landed.offline.entries import QueuedEvent, Saved
from landed.offline.errors import QueueError
from landed.shared.clock import Clock
from landed.shared.ids import AggregateKey, EventId

Put = Callable[[sqlite3.Connection, AggregateKey, QueuedEvent, bool], Saved]
"""Assigns a sequence to an event and stores it.

The flag is true if its id may already be queued.
"""


class QueueTransaction:
    """A transaction that queues events and updates your own tables atomically."""

    def __init__(self, sql: sqlite3.Connection, clock: Clock, put: Put) -> None:
        self._sql: sqlite3.Connection | None = sql
        self._clock = clock
        self._put = put

    def enqueue(
        self,
        key: AggregateKey,
        type_major: int,
        value: bytes,
        *,
        event_id: UUID | None = None,
        type_minor: int = 0,
        event_ms: int | None = None,
        iv: bytes | None = None,
    ) -> Saved:
        """Assign the next sequence to an event and queue it. See ``DeviceQueue.enqueue``."""
        entry = QueuedEvent(
            client_seq=0,
            event_id=EventId(event_id or uuid4()),
            event_ms=self._clock.wall_ms() if event_ms is None else event_ms,
            type_major=type_major,
            type_minor=type_minor,
            value=bytes(value),
            iv=iv,
            is_attempted=False,
        )
        return self._put(self._open(), key, entry, event_id is not None)

    def execute(self, statement: str, parameters: Iterable[Any] = ()) -> sqlite3.Cursor:
        """Execute a statement on your own tables in the queue's file.

        The table names device, counter, aggregates and events are reserved.
        """
        return self._open().execute(statement, tuple(parameters))

    def _open(self) -> sqlite3.Connection:
        if self._sql is None:
            raise QueueError(
                "The transaction has ended. Use it only inside the function passed to save()."
            )
        return self._sql

    def end(self) -> None:
        """Invalidate this object, so that any further use raises ``QueueError``."""
        self._sql = None
