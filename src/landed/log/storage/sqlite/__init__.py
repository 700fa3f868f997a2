"""A log in one SQLite file.

Start with store.py.
"""

from __future__ import annotations

import os

from landed.log.limits import Limits
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.sqlite.store import SqliteStore
from landed.shared.clock import Clock
from landed.shared.instrumentation import EventCallback, ignore_event

__all__ = ["SqliteStore", "open_sqlite"]


async def open_sqlite(
    path: str | os.PathLike[str],
    *,
    limits: Limits,
    clock: Clock,
    on_event: EventCallback = ignore_event,
) -> GroupCommitWriter:
    """Open the log in a file, or create it there. One process owns it until it is closed.

    Raises:
        ConfigurationError: the path, or this user's rights to it, are no good.
        StorageInUseError: another process has it open; ``landed serve`` would share it.
        StorageForeignError: the file is not ours, or a newer or differently placed log.
        StorageDamagedError: it is not what was written.
    """
    store = SqliteStore(path, limits=limits)
    writer = GroupCommitWriter(store, limits=limits, clock=clock, on_event=on_event)
    await writer.open()
    return writer
