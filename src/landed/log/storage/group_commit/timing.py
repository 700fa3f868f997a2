"""Heuristics that decide where a commit runs and how long it waits for more changes."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, TypeVar

UNKNOWN_MS: Final = 100.0
"""Assumed commit duration before the first measurement."""
DECAY: Final = 0.8
"""Decay factor per commit. After a one-second stall, recovery takes about 30 fast commits."""
FAST_CHANGES: Final = 64
"""Number of changes whose rows can be built well within the limit, excluding disk waits."""
LIMITS_MAX: Final = 16
"""A commit that takes this multiple of the limit is slow, regardless of group size."""

_T = TypeVar("_T")


def run_inline(work: Callable[..., _T], *arguments: object) -> asyncio.Future[_T]:
    """Call a function on the current thread and return a completed future with its outcome."""
    future: asyncio.Future[_T] = asyncio.get_running_loop().create_future()
    try:
        future.set_result(work(*arguments))
    except Exception as error:  # noqa: BLE001  # reported through the future
        future.set_exception(error)
    return future


class CommitTiming:
    """A decaying maximum of recent commit durations.

    The committing thread updates it and the event loop reads it.
    """

    def __init__(self, limit_ms: float) -> None:
        """Create a tracker.

        Commits shorter than ``limit_ms`` are fast, and 0 means that none are.
        """
        self._limit_ms = limit_ms
        self.recent_ms = UNKNOWN_MS

    @property
    def is_fast(self) -> bool:
        """Whether recent commits were short enough to run on the event loop."""
        return self.recent_ms < self._limit_ms

    def is_fast_for(self, changes: int) -> bool:
        """Return whether recent durations are within the CPU time expected for ``changes``."""
        return self.recent_ms < self._limit_ms * min(changes / FAST_CHANGES, LIMITS_MAX)

    def record(self, ms: float) -> None:
        """Record the duration of a commit."""
        self.recent_ms = max(ms, self.recent_ms * DECAY)


class CommitDelay:
    """Heuristic that delays a flush while clients of the previous group are still submitting.

    Clients that were acknowledged together submit again over several loop iterations. Flushing at
    the first one would leave the rest to a second flush. The group therefore waits while each
    iteration adds a change, up to the size of the previous group. After a single write there is no
    delay (rule C4).
    """

    def __init__(self) -> None:
        self.last_count = 0
        """Number of changes in the previous group."""
        self._seen = 0

    def begin(self) -> None:
        """Reset the count for a new group."""
        self._seen = 0

    def is_arriving(self, count: int) -> bool:
        """Return whether a group of ``count`` changes should wait one more loop iteration."""
        brings_more = count > self._seen
        self._seen = count
        return brings_more and count < self.last_count
