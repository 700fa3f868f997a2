"""Tracking of dirty heads, which have committed changes that are not yet in ``heads``.

Writing the head with each change would cost one page per change. Instead, a write-back pass writes
all dirty heads in aggregate order, a few with each commit. A completed pass advances
``heads_until``. After a crash, the entries after that position are replayed.
"""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Mapping
from operator import attrgetter
from typing import Final, NamedTuple

from landed.log.storage.sqlite.format.heads import HeadRow

PACE: Final = 4
"""Heads written back per committed change.

A pass touches nearly every page of heads, so a faster pace is cheaper: passes can start later and
run less often.
"""
WRITE_BACK_SLICE: Final = 256
"""Minimum number of heads per write-back, since adjacent heads share a page.

Capped at a quarter of the dirty limit, so that a pass always has several steps.
"""

_NUMBER: Final = attrgetter("number")


class DirtyHeadBatch(NamedTuple):
    """Heads to be written back in one transaction."""

    rows: list[HeadRow]
    """The heads, ordered by aggregate number."""
    until: int | None
    """The new ``heads_until`` position if this batch completes the pass, otherwise None."""


class DirtyHeads:
    """The dirty heads and the progress of the current write-back pass.

    Only the commit thread modifies it. Readers take a reference to ``rows`` before they query the
    file. Entries are never removed from that mapping (it is replaced when a pass starts or ends),
    so it contains every head that the file lacked at that time.
    """

    rows: Mapping[bytes, HeadRow]
    """The latest committed head of each dirty aggregate, by packed key."""
    until: int
    """The position up to which the heads in the file are current."""

    def __init__(self, rows: dict[bytes, HeadRow], *, until: int, changes_max: int) -> None:
        """Start with ``rows``. Stored heads lag by at most about ``changes_max`` entries."""
        self.rows = self._changed = rows
        self.until = until
        self._changes_max = changes_max
        self._queue: list[HeadRow] = []
        """The heads of the current pass, as they were when it started."""
        self._at = 0
        self._pass_until = 0
        self._due = 0

    def add(self, rows: dict[bytes, HeadRow]) -> None:
        """Add the heads of a committed group."""
        self._changed.update(rows)

    def slice(self, changes: int, position: int) -> DirtyHeadBatch | None:
        """Return the heads to write back with a commit of ``changes`` changes, or None.

        ``position`` is the last durable position. A pass starts as late as ``changes_max`` allows.
        Heads stay dirty until ``mark_clean`` is called.
        """
        if not self._queue:
            behind = position + changes - self.until
            if behind * (PACE + 1) < self._changes_max * PACE or not self._changed:
                return None
            self._begin(self._changed, position)
        self._due += PACE * changes
        if self._due < min(WRITE_BACK_SLICE, self._changes_max // 4):
            return None
        end = self._at + self._due
        return DirtyHeadBatch(
            self._queue[self._at : end], self._pass_until if end >= len(self._queue) else None
        )

    def everything(self, position: int) -> DirtyHeadBatch:
        """Return all dirty heads as of the durable ``position``."""
        self._begin(dict(self.rows), position)
        return DirtyHeadBatch(self._queue, position)

    def mark_clean(self, written: DirtyHeadBatch) -> None:
        """Record that a batch of heads has been committed."""
        self._due = 0
        self._at += len(written.rows)
        if written.until is not None:
            self.until = written.until
            self.rows = self._changed
            self._queue = []

    def _begin(self, rows: dict[bytes, HeadRow], position: int) -> None:
        """Start a pass over ``rows``. Later changes belong to the next pass."""
        self._queue = sorted(rows.values(), key=_NUMBER)
        self._at = 0
        self._pass_until = position
        self._changed = {}
        self.rows = ChainMap(self._changed, rows)
