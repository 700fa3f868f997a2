"""What the latest commits say of the next one: is it worth a hand-over, and are more coming for it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, TypeVar

UNKNOWN_MS: Final = 100.0
"""What a commit is taken for before any was measured."""
FORGETS: Final = 0.8
"""Of a slow commit so much is remembered after the next one: after a second of stalling some thirty
fast ones have to follow."""
FAST_CHANGES: Final = 64
"""The rows of so many changes are made well within the limit, unless the disk is waited for."""
LIMITS_MAX: Final = 16
"""However large the group, what takes so many times the limit is slow."""

_T = TypeVar("_T")


def run_inline(work: Callable[..., _T], *arguments: object) -> asyncio.Future[_T]:
    """Do on the loop's thread what is too short for a hand-over; it ends as it would on another."""
    future: asyncio.Future[_T] = asyncio.get_running_loop().create_future()
    try:
        future.set_result(work(*arguments))
    except Exception as error:  # noqa: BLE001  # the future carries it
        future.set_exception(error)
    return future


class CommitTiming:
    """The longest of the latest commits, the older ones fading.

    Written by the thread that commits, one at a time, and read by the loop.
    """

    def __init__(self, limit_ms: float) -> None:
        """``limit_ms``: below it a commit is fast; 0: none is."""
        self._limit_ms = limit_ms
        self.recent_ms = UNKNOWN_MS

    @property
    def is_fast(self) -> bool:
        """Whether a commit takes less time than it would keep others waiting."""
        return self.recent_ms < self._limit_ms

    def is_fast_for(self, changes: int) -> bool:
        """Whether it takes no longer than the processor needs for so many changes."""
        return self.recent_ms < self._limit_ms * min(changes / FAST_CHANGES, LIMITS_MAX)

    def took(self, ms: float) -> None:
        """Take in how long a commit took."""
        self.recent_ms = max(ms, self.recent_ms * FORGETS)


class CommitDelay:
    """Whether those who shared the last flush are still arriving for the next one.

    Who was answered together asks again together, but over several turns of the loop: a group that
    began with the first of them would leave the others to a second flush. So it waits on while each
    turn brings a request, until it is as large as the last one. After a lone write that is at once,
    and never longer than one turn that brings none (rule C4).
    """

    def __init__(self) -> None:
        self.last_count = 0
        """Changes in the last group."""
        self._seen = 0

    def begin(self) -> None:
        self._seen = 0

    def is_arriving(self, count: int) -> bool:
        """Whether to wait one more turn, with so many changes in the group."""
        brings_more = count > self._seen
        self._seen = count
        return brings_more and count < self.last_count
