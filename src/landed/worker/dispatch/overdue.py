"""The threads that still run application code after its timeout, because Python cannot stop a thread."""

from __future__ import annotations

import asyncio
from collections.abc import Hashable
from typing import Any, Final, NamedTuple

from landed.worker.dispatch.loops import Notify, notify_nobody

PER_SUBJECT_MAX: Final = 2
"""More than one, so that the retry after a socket that hangs forever needs no other worker."""
PER_FUNCTION_MAX: Final = 8


class _Thread(NamedTuple):
    function: str
    subject: Hashable


class OverdueThreads:
    """The overdue threads of one worker loop, which starts no more of their work at a limit.

    Use it only on the event loop. ``on_end`` is called after each of the threads has ended.
    """

    def __init__(self, on_end: Notify = notify_nobody) -> None:
        self._on_end = on_end
        self._threads: dict[asyncio.Future[Any], _Thread] = {}

    def add(self, function: str, subject: Hashable, result: asyncio.Future[Any]) -> None:
        """Count a thread until its ``result`` is done. ``subject`` is, for example, a task's id."""
        self._threads[result] = _Thread(function, subject)
        result.add_done_callback(self._remove)

    def count(self, function: str) -> int:
        """Return the number of a function's overdue threads."""
        if not self._threads:
            return 0
        return sum(thread.function == function for thread in self._threads.values())

    def is_at_limit(self, function: str, subject: Hashable) -> bool:
        """Return whether no further thread may start for a subject of a function."""
        subjects = [
            thread.subject for thread in self._threads.values() if thread.function == function
        ]
        return len(subjects) >= PER_FUNCTION_MAX or subjects.count(subject) >= PER_SUBJECT_MAX

    def _remove(self, result: asyncio.Future[Any]) -> None:
        del self._threads[result]
        self._on_end()
