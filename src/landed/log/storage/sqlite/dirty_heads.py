"""Dirty heads: changed by durable entries, and not written back to the file yet.

A head lies anywhere in the file, so writing it with every change would cost each change a page.
Heads are written back in passes instead: all that are dirty when a pass begins, in the order of
their numbers, a slice now and then together with a commit. A pass that is through moves the position
up to which the heads in the file are complete; what a kill left dirty is computed again from the
entries after it (``replay.py``).
"""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Mapping
from operator import attrgetter
from typing import Final, NamedTuple

from landed.log.storage.sqlite.format.heads import HeadRow

PACE: Final = 4
"""Heads that a pass writes back for each change that is committed meanwhile. A pass touches nearly every
page of heads, however few of them are dirty: the faster it is, the later it may begin, and the rarer it is."""
SLICE: Final = 256
"""So many heads are written back at a time, or more with a large commit: neighbours share a page. Never
more than a quarter of what may be dirty, so that a pass has slices at any size."""

_NUMBER: Final = attrgetter("number")


class DirtyHeadBatch(NamedTuple):
    """Heads to be written back in one transaction."""

    rows: list[HeadRow]
    """In the order of their numbers."""
    until: int | None
    """Everything up to this position then stands in the file; None: the pass is not through."""


class DirtyHeads:
    """The dirty heads, and how far the pass that writes them back has come.

    Only the committing thread changes it. Others take ``rows`` once, before they look at the file,
    and find in it whatever the file did not hold at that moment: what was handed out loses nothing,
    it is replaced when a pass begins and when it is through.
    """

    rows: Mapping[bytes, HeadRow]
    """The newest durable head of each dirty aggregate, by packed key."""
    until: int
    """Every entry up to this position stands in the heads of the file."""

    def __init__(self, rows: dict[bytes, HeadRow], *, until: int, changes_max: int) -> None:
        """Begin with ``rows``; never let the file be more than about ``changes_max`` entries behind."""
        self.rows = self._changed = rows
        self.until = until
        self._changes_max = changes_max
        self._queue: list[HeadRow] = []
        """What the pass writes back: heads as they were when it began."""
        self._at = 0
        self._pass_until = 0
        self._due = 0

    def add(self, rows: dict[bytes, HeadRow]) -> None:
        """Take in the heads of a group that is durable now."""
        self._changed.update(rows)

    def slice(self, changes: int, position: int) -> DirtyHeadBatch | None:
        """What to write back with a commit of so many changes, after the durable ``position``.

        A pass begins as late as it can and still be through before the file is ``changes_max`` behind.
        A head is dirty until ``mark_clean``.
        """
        if not self._queue:
            behind = position + changes - self.until
            if behind * (PACE + 1) < self._changes_max * PACE or not self._changed:
                return None
            self._begin(self._changed, position)
        self._due += PACE * changes
        if self._due < min(SLICE, self._changes_max // 4):
            return None
        end = self._at + self._due
        return DirtyHeadBatch(
            self._queue[self._at : end], self._pass_until if end >= len(self._queue) else None
        )

    def everything(self, position: int) -> DirtyHeadBatch:
        """All dirty heads, up to the durable ``position``."""
        self._begin(dict(self.rows), position)
        return DirtyHeadBatch(self._queue, position)

    def mark_clean(self, written: DirtyHeadBatch) -> None:
        """Take note that a slice is durable."""
        self._due = 0
        self._at += len(written.rows)
        if written.until is not None:
            self.until = written.until
            self.rows = self._changed
            self._queue = []

    def _begin(self, rows: dict[bytes, HeadRow], position: int) -> None:
        """Begin a pass that writes these back; what changes from now on is left to the next one."""
        self._queue = sorted(rows.values(), key=_NUMBER)
        self._at = 0
        self._pass_until = position
        self._changed = {}
        self.rows = ChainMap(self._changed, rows)
