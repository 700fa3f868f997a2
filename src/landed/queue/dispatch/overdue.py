"""The threads that still run application code after its timeout, because Python cannot stop a thread."""

from __future__ import annotations

import asyncio
import math
import threading
import time
from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from typing import Any, Final, NamedTuple

from sqlalchemy import Engine

from landed.base.backoff import OUTAGE_S
from landed.base.threads import on_thread
from landed.db.connections.engines import is_pool_half_used, pool_limit
from landed.queue.dispatch.cpu_usage import MEASURE_S, CpuUsage
from landed.queue.dispatch.wakeups import Notify, notify_noop

_Result = asyncio.Future[Any] | Future[Any]

PER_SUBJECT_MAX: Final = 2
"""It is above 1, so that this worker can retry a task whose first attempt hangs forever."""
PER_TENANT_MAX: Final = 4
"""With this many overdue threads of one function, a tenant's tasks of that function are held back.

Calls that were already running can exceed it. The excess does not count against the function's limit.
"""
PER_FUNCTION_MAX: Final = 32
_COMPUTING_MAX: Final = 8
"""A function's limit of threads that may be using the CPU, which slows the whole process."""
_HANGING_FROM: Final = 4
"""With this many overdue first attempts since its last success, a function gets one slot."""
RECHECK_S: Final = 5.0
"""How often a worker checks whether the work that its overdue threads hold back is still waiting."""
STUCK_S: Final = 60.0
"""A thread that is overdue for this long is not expected to end."""
_TIMEOUTS_BEFORE_INCIDENT: Final = 8
_POLL_S: Final = 0.05


def needs_incident(limited_s: float, timeout_s: float) -> bool:
    """Return whether a limit has lasted so long that a passing outage no longer explains it."""
    return limited_s >= min(OUTAGE_S, _TIMEOUTS_BEFORE_INCIDENT * timeout_s)


class ThreadLimitError(Exception):
    """A function was not called, because too many of its threads are overdue."""


class _Thread(NamedTuple):
    function: str
    subject: Hashable
    tenant: str | None
    since_s: float
    cpu: CpuUsage
    is_first_attempt: bool
    engines: Sequence[Engine]


_Limit = tuple[list[_Thread], int]
"""A group of overdue threads, oldest first, and the size at which it blocks further calls."""


def _cap_tenants(threads: list[_Thread]) -> list[_Thread]:
    """Omit the threads above each tenant's limit. Calls that began together can exceed it."""
    counts: Counter[str | None] = Counter()
    kept = []
    for thread in threads:
        counts[thread.tenant] += 1
        if thread.tenant is None or counts[thread.tenant] <= PER_TENANT_MAX:
            kept.append(thread)
    return kept


def _list_function_limits(threads: list[_Thread]) -> list[_Limit]:
    """Return the limits that apply to all work of the function that has these threads."""
    computing = [thread for thread in threads if not thread.cpu.is_waiting()]
    counted = _cap_tenants(threads)
    limits = [(counted, PER_FUNCTION_MAX), (_cap_tenants(computing), _COMPUTING_MAX)]
    # The threads are limited to half of a pool, but only while half of that pool is in use.
    for engine in filter(is_pool_half_used, threads[0].engines):
        limits.append((counted, max(1, (pool_limit(engine) or 0) // 2)))  # noqa: PERF401
    return limits


class OverdueThreads:
    """The overdue threads of one worker loop, which starts no more of their work at a limit.

    ``add`` and ``call`` need an event loop. Any thread may call the other methods, because each write is
    one operation on a ``dict``, and readers iterate over a copy.

    ``on_change`` is called when more work may be able to start: after a thread's CPU time has been
    measured, and after it has ended, wherever its result is set.
    """

    def __init__(self, on_change: Notify = notify_noop) -> None:
        self._on_change = on_change
        self._threads: dict[_Result, _Thread] = {}
        """Oldest first."""
        self._succeeded_at_s: dict[str, float] = {}

    def add(
        self,
        function: str,
        subject: Hashable,
        result: _Result,
        tenant: str | None = None,
        *,
        native_id: int | None = None,
        is_first_attempt: bool = False,
        engines: Sequence[Engine] = (),
    ) -> None:
        """Count a thread until its ``result`` is done.

        ``subject`` is, for example, a task's id. ``native_id`` is the thread's, if it is known.
        ``engines`` have the pools of which the thread may hold a connection.
        """
        cpu = CpuUsage(native_id)
        self._threads[result] = _Thread(
            function, subject, tenant, time.monotonic(), cpu, is_first_attempt, engines
        )
        result.add_done_callback(self._remove)
        # The margin ensures that the measurement is complete even if the timer fires early.
        asyncio.get_running_loop().call_later(MEASURE_S + _POLL_S, self._on_change)

    def record_success(self, function: str) -> None:
        """Record that a call has succeeded, so that the cause of earlier hangs may be gone."""
        if self._threads:
            self._succeeded_at_s[function] = time.monotonic()

    def count(self, function: str, tenant: str | None = None) -> int:
        """Return the number of a function's overdue threads, or of those that it has for one tenant."""
        return sum(tenant in (None, thread.tenant) for thread in self._threads_of(function))

    def can_start(self, function: str, *, running: int, concurrency: int) -> bool:
        """Return whether a call may start, given that the ``running`` calls may become overdue too."""
        threads = self._threads_of(function)
        if not threads:
            return True
        if running and self.is_hanging(function):
            return False
        # The running calls count too, but a concurrency above the limit stays usable until the limit is reached.
        return all(
            len(group) < limit and len(group) + running < max(limit, concurrency)
            for group, limit in _list_function_limits(threads)
            if group
        )

    def is_hanging(self, function: str) -> bool:
        """Return whether a function gets only one slot, so that an outage uses up its limit slowly.

        Retries and held-back tenants do not count, since they say little about the function's other work.
        """
        threads = self._threads_of(function)
        if len(threads) < _HANGING_FROM:
            return False
        by_tenant = Counter(thread.tenant for thread in threads if thread.tenant is not None)
        count = sum(
            thread.is_first_attempt and not self._has_succeeded_since(thread)
            for thread in threads
            if thread.tenant is None or by_tenant[thread.tenant] < PER_TENANT_MAX
        )
        return count >= _HANGING_FROM

    def is_function_limited(self, function: str) -> bool:
        """Return whether none of a function's work may start."""
        return bool(self._threads) and not self.can_start(function, running=0, concurrency=1)

    def is_tenant_limited(self, function: str, tenant: str) -> bool:
        """Return whether a tenant has reached its own limit for a function."""
        return self.count(function, tenant) >= PER_TENANT_MAX

    def limited_for_s(
        self, function: str, subject: Hashable, tenant: str | None = None
    ) -> float | None:
        """Return for how many seconds a subject of a function has been at a limit, or ``None`` if it is not."""
        threads = self._threads_of(function)
        if not threads:
            return None
        of_tenant = [thread for thread in threads if tenant is not None and thread.tenant == tenant]
        of_subject = [thread for thread in threads if thread.subject == subject]
        # One outage can hang both an attempt and its retry. So if both threads only wait, and the
        # function has succeeded since, the subject gets one more attempt.
        has_recovered = all(
            self._has_succeeded_since(thread) and thread.cpu.is_waiting()
            for thread in of_subject[:PER_SUBJECT_MAX]
        )
        limits = (
            *_list_function_limits(threads),
            (of_tenant, PER_TENANT_MAX),
            (of_subject, PER_SUBJECT_MAX + 1 if has_recovered else PER_SUBJECT_MAX),
        )
        reached_s = [group[limit - 1].since_s for group, limit in limits if len(group) >= limit]
        return time.monotonic() - min(reached_s) if reached_s else None

    def check_limit(self, function: str, subject: Hashable, tenant: str | None = None) -> None:
        """Raise ``ThreadLimitError`` if no further thread may start for a subject of a function."""
        if self.limited_for_s(function, subject, tenant) is not None:
            raise ThreadLimitError(
                f"{function} was not called, because {self.count(function)} earlier calls are still "
                "running after their timeout. Fix what hangs or loops, and restart the worker."
            )

    async def call[R](
        self,
        function: str,
        subject: Hashable,
        work: Callable[[], R],
        *,
        tenant: str | None = None,
        is_first_attempt: bool = False,
        engines: Sequence[Engine] = (),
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
        native_id = None

        def run() -> R:
            nonlocal native_id
            native_id = threading.get_native_id()
            try:
                return work()
            finally:
                ended.set_result(None)

        try:
            result = await on_thread(run, name=f"landed {function}", on_late=on_late)
        except asyncio.CancelledError:
            self.add(
                function,
                subject,
                ended,
                tenant,
                native_id=native_id,
                is_first_attempt=is_first_attempt,
                engines=engines,
            )
            raise
        self.record_success(function)
        return result

    def _has_succeeded_since(self, thread: _Thread) -> bool:
        return self._succeeded_at_s.get(thread.function, -math.inf) > thread.since_s

    def _threads_of(self, function: str) -> list[_Thread]:
        if not self._threads:
            return []
        return [one for one in self._threads.copy().values() if one.function == function]

    def _remove(self, result: _Result) -> None:
        del self._threads[result]
        self._on_change()
