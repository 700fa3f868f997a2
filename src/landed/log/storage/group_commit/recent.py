"""The newest entries of the feed, as they were written: those who follow a log ask for little else.

To read them back from the store would take as long as several writes.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Final

from landed.log.rules import FeedEntry, FeedPage, FeedRead
from landed.log.storage.group_commit.group import Group
from landed.log.storage.interface import Staged

BYTES_MAX: Final = 2 * 1024 * 1024
"""What is kept at most, about: a tenth of a second of a busy log. Never more than an answer has room for."""
_ENTRY_BYTES: Final = 256
"""What an entry takes in an answer besides its events, at most."""


class RecentEntries:
    """What was published since the last trim or delete: of older batches the store says which may still be read."""

    def __init__(self, position: int, *, answer_bytes: int) -> None:
        """Begin after a position."""
        self._bytes_max = min(BYTES_MAX, answer_bytes)
        self._groups: deque[tuple[Sequence[Staged], int]] = deque()
        """Of each group, and their bytes."""
        self._after = position
        self._bytes = 0
        self._is_followed = False
        """Nothing is kept until the feed is first read: to let go of entries later costs writers more than to do so at once."""

    def add(self, group: Group) -> None:
        """Take in a group that is visible now."""
        if group.has_ends or not self._is_followed:
            self._groups.clear()
            self._bytes = 0
            self._after = group.staged[-1].position
            return
        size = group.bytes + _ENTRY_BYTES * len(group.staged)
        self._groups.append((group.staged, size))
        self._bytes += size
        while self._bytes > self._bytes_max:
            oldest, size = self._groups.popleft()
            self._bytes -= size
            self._after = oldest[-1].position

    def page(self, read: FeedRead) -> FeedPage | None:
        """Entries after a position; None if they are not all here."""
        self._is_followed = True
        if read.after < self._after:
            return None
        newer: list[Sequence[Staged]] = []
        for staged, _ in reversed(self._groups):
            if staged[-1].position <= read.after:
                break
            newer.append(staged)
        found = [one for staged in reversed(newer) for one in staged if one.position > read.after]
        entries = tuple(
            [
                FeedEntry(one.position, one.key, one.kind, one.batch, one.head.version)
                for one in found[: read.limit]
            ]
        )
        next_after = entries[-1].position if entries else read.after
        return FeedPage(entries, next_after, len(entries) == len(found))
