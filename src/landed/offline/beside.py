"""Operator access to a queue that another process owns: listing and resolving blocked events."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import NamedTuple

from landed.offline.entries import QueuedEvent
from landed.offline.schema import connect_file, open_to_read
from landed.offline.status import COLUMNS, entry_of
from landed.offline.store import QueueStore
from landed.shared.clock import SystemClock
from landed.shared.ids import AggregateKey


class BlockedEvent(NamedTuple):
    """The event that blocks one aggregate's queue."""

    key: AggregateKey
    reason: str
    queued: int
    """The number of queued events of the aggregate, including this one."""
    event: QueuedEvent


def list_blocked_events(path: Path) -> list[BlockedEvent]:
    """Return the blocked events of a queue that another process may own.

    Raises:
        ConfigurationError: The file does not exist.
        IncompatibleStorageError: The file is not a queue.
    """
    with closing(open_to_read(path)) as sql:
        rows = sql.execute(
            f"SELECT a.key, a.blocked_reason, a.queued, {COLUMNS} FROM aggregates a "  # noqa: S608
            "JOIN events e ON e.client_seq = a.blocked_seq ORDER BY e.client_seq"
        ).fetchall()
    return [BlockedEvent(AggregateKey.from_packed(r[0]), r[1], r[2], entry_of(r[3:])) for r in rows]


@contextmanager
def open_unlocked(path: Path) -> Iterator[QueueStore]:
    """Open a queue without taking ownership, to unblock or abandon an event.

    The owner sees the change in its next transaction. Do not save or send events through this
    store, because two processes would then use the same sequence numbers.
    """
    store = QueueStore(connect_file(path), clock=SystemClock(), name=str(path))
    with closing(store):
        yield store
