"""The threads that still run application code after its timeout, because Python cannot stop a thread."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Hashable
from concurrent.futures import Future
from typing import Any, Final, NamedTuple, TypeVar

from landed._internal.process import on_thread
from landed.worker.dispatch.loops import Notify, notify_nobody
from landed.worker.store.incidents import OUTAGE_S

R = TypeVar("R")
_Result = asyncio.Future[Any] | Future[Any]

PER_SUBJECT_MAX: Final = 2
"""More than one, so that the retry after a socket that hangs forever needs no other worker."""
PER_TENANT_MAX: Final = 4
"""Of one function. No more of a tenant's threads count against the function's limit, so the others keep some."""
PER_FUNCTION_MAX: Final = 8
RECHECK_S: Final = 5.0
"""How often a worker checks whether the work that its overdue threads hold back is still waiting."""
STUCK_S: Final = 60.0
"""A thread that is overdue for this long is not expected to end."""
_PATIENCE_TIMEOUTS: Final = 8
_POLL_S: Final = 0.05


def needs_incident(limited_s: float, timeout_s: float) -> bool:
    """Return whether a limit has lasted too long for an outage that ends by itself."""
    return limited_s >= min(OUTAGE_S, _PATIENCE_TIMEOUTS * timeout_s)


class ThreadLimitError(Exception):
    """A function was not called, because too many of its threads are overdue."""


class _Thread(NamedTuple):
    function: str
    subject: Hashable
    tenant: str | None
    since_s: float


def _cap_tenants(threads: list[_Thread]) -> list[_Thread]:
    """Leave out the threads beyond each tenant's limit, which it has if its calls began together."""
    counts: Counter[str | None] = Counter()
    kept = []
    for thread in threads:
        counts[thread.tenant] += 1
        if thread.tenant is None or counts[thread.tenant] <= PER_TENANT_MAX:
            kept.append(thread)
    return kept


class OverdueThreads:
    """The overdue threads of one worker loop, which starts no more of their work at a limit.

    ``on_end`` is called after each of the threads has ended, wherever its result is set.
    """

    def __init__(self, on_end: Notify = notify_nobody) -> None:
        self._on_end = on_end
        self._threads: dict[_Result, _Thread] = {}
        """Oldest first."""

    def add(
        self, function: str, subject: Hashable, result: _Result, tenant: str | None = None
    ) -> None:
        """Count a thread until its ``result`` is done. ``subject`` is, for example, a task's id."""
        self._threads[result] = _Thread(function, subject, tenant, time.monotonic())
        result.add_done_callback(self._remove)

    def count(self, function: str) -> int:
        """Return the number of a function's overdue threads."""
        return len(self._threads_of(function))

    def count_against_limit(self, function: str) -> int:
        """Return how many overdue threads count against ``PER_FUNCTION_MAX``."""
        return len(_cap_tenants(self._threads_of(function))) if self._threads else 0

    def is_tenant_limited(self, function: str, tenant: str) -> bool:
        """Return whether a tenant has reached its own limit for a function."""
        return sum(one.tenant == tenant for one in self._threads_of(function)) >= PER_TENANT_MAX

    def limited_for_s(
        self, function: str, subject: Hashable, tenant: str | None = None
    ) -> float | None:
        """Return for how many seconds a subject of a function has been at a limit, or ``None`` if it is not."""
        if not self._threads:
            return None
        threads = self._threads_of(function)
        groups = (
            (_cap_tenants(threads), PER_FUNCTION_MAX),
            (
                [one for one in threads if tenant is not None and one.tenant == tenant],
                PER_TENANT_MAX,
            ),
            ([one for one in threads if one.subject == subject], PER_SUBJECT_MAX),
        )
        reached_s = [group[limit - 1].since_s for group, limit in groups if len(group) >= limit]
        return time.monotonic() - min(reached_s) if reached_s else None

    def check_limit(self, function: str, subject: Hashable, tenant: str | None = None) -> None:
        """Raise ``ThreadLimitError`` if no further thread may start for a subject of a function."""
        if self.limited_for_s(function, subject, tenant) is not None:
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
        tenant: str | None = None,
        wait_s: float = 0,
        on_late: Callable[[Any], None] | None = None,
    ) -> R:
        """Run ``work`` like ``on_thread``, and count its thread if the caller is cancelled first.

        Raises:
            ThreadLimitError: A limit was reached, and that has not changed within ``wait_s`` seconds.
        """
        clock = asyncio.get_running_loop().time
        until_s = clock() + wait_s
        while self.limited_for_s(function, subject, tenant) is not None and clock() < until_s:  # noqa: ASYNC110
            await asyncio.sleep(_POLL_S)
        self.check_limit(function, subject, tenant)
        ended: Future[None] = Future()  # the thread may outlive this event loop

        def run() -> R:
            try:
                return work()
            finally:
                ended.set_result(None)

        try:
            return await on_thread(run, name=f"landed {function}", on_late=on_late)
        except asyncio.CancelledError:
            self.add(function, subject, ended, tenant)
            raise

    def _threads_of(self, function: str) -> list[_Thread]:
        return [one for one in self._threads.copy().values() if one.function == function]

    def _remove(self, result: _Result) -> None:
        del self._threads[result]
        self._on_end()
