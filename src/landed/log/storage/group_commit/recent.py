"""An in-memory buffer of the latest feed entries.

Most feed reads request only these, and reading them from the store costs as much as several writes.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Final

from landed.log.rules import FeedEntry, FeedPage, FeedRead
from landed.log.storage.group_commit.group import Group
from landed.log.storage.interface import Staged

BYTES_MAX: Final = 2 * 1024 * 1024
"""Approximate buffer size: 0.1 s of a busy log. The response size limit also applies."""
_ENTRY_BYTES: Final = 256
"""Maximum size of an entry in a response, without its events."""


class RecentEntries:
    """Entries published since the last trim or delete. Older entries are read from the store."""

    def __init__(self, position: int, *, response_bytes: int) -> None:
        """Create an empty buffer that starts after ``position``."""
        self._bytes_max = min(BYTES_MAX, response_bytes)
        self._groups: deque[tuple[Sequence[Staged], int]] = deque()
        """Each group's changes and their size in bytes."""
        self._after = position
        self._bytes = 0
        self._is_followed = False
        """Whether the feed has been read. Buffering slows writes, so it starts only then."""

    def add(self, group: Group) -> None:
        """Add a newly visible group."""
        if group.has_removals or not self._is_followed:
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
        """Return the entries after a position, or None if some are not in the buffer."""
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
