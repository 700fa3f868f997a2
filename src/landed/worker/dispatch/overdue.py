"""The threads that still run application code after its timeout, because Python cannot stop a thread."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable
from concurrent.futures import Future
from typing import Any, Final, NamedTuple, TypeVar

from landed._internal.process import on_thread
from landed.worker.dispatch.loops import Notify, notify_nobody

R = TypeVar("R")
_Result = asyncio.Future[Any] | Future[Any]

PER_SUBJECT_MAX: Final = 2
"""More than one, so that the retry after a socket that hangs forever needs no other worker."""
PER_FUNCTION_MAX: Final = 8
_POLL_S: Final = 0.05


class ThreadLimitError(Exception):
    """A function was not called, because too many of its threads are overdue."""


class _Thread(NamedTuple):
    function: str
    subject: Hashable


class OverdueThreads:
    """The overdue threads of one worker loop, which starts no more of their work at a limit.

    ``on_end`` is called after each of the threads has ended, wherever its result is set.
    """

    def __init__(self, on_end: Notify = notify_nobody) -> None:
        self._on_end = on_end
        self._threads: dict[_Result, _Thread] = {}

    def add(self, function: str, subject: Hashable, result: _Result) -> None:
        """Count a thread until its ``result`` is done. ``subject`` is, for example, a task's id."""
        self._threads[result] = _Thread(function, subject)
        result.add_done_callback(self._remove)

    def count(self, function: str) -> int:
        """Return the number of a function's overdue threads."""
        if not self._threads:
            return 0
        return sum(thread.function == function for thread in self._threads.copy().values())

    def is_at_limit(self, function: str, subject: Hashable) -> bool:
        """Return whether no further thread may start for a subject of a function."""
        subjects = [
            thread.subject
            for thread in self._threads.copy().values()
            if thread.function == function
        ]
        return len(subjects) >= PER_FUNCTION_MAX or subjects.count(subject) >= PER_SUBJECT_MAX

    def check_limit(self, function: str, subject: Hashable) -> None:
        """Raise ``ThreadLimitError`` if no further thread may start for a subject of a function."""
        if self.is_at_limit(function, subject):
            raise ThreadLimitError(
                f"{function} was not called, because {self.count(function)} earlier calls are still "
                "running after their timeout. Fix what hangs or loops, and restart the worker."
            )

    async def call(
        self,
        function: str,
        subject: Hashable,
        work: Callable[[], R],
        *,
        wait_s: float = 0,
        on_late: Callable[[Any], None] | None = None,
    ) -> R:
        """Run ``work`` like ``on_thread``, and count its thread if the caller is cancelled first.

        Raises:
            ThreadLimitError: A limit was reached, and that has not changed within ``wait_s`` seconds.
        """
        clock = asyncio.get_running_loop().time
        until_s = clock() + wait_s
        while self.is_at_limit(function, subject) and clock() < until_s:  # noqa: ASYNC110
            await asyncio.sleep(_POLL_S)
        self.check_limit(function, subject)
        ended: Future[None] = Future()  # the thread may outlive this event loop

        def run() -> R:
            try:
                return work()
            finally:
                ended.set_result(None)

        try:
            return await on_thread(run, name=f"landed {function}", on_late=on_late)
        except asyncio.CancelledError:
            self.add(function, subject, ended)
            raise

    def _remove(self, result: _Result) -> None:
        del self._threads[result]
        self._on_end()
