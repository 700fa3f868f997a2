"""The threads on which the transactions of ``def`` functions run. Start with ``SlotThreads._serve``.

A thread that has committed a task hands its slot over to the next task in line, and runs that too. This saves
two visits to the event loop for each task. It needs PostgreSQL, and a next task that is an atomic ``def`` of
the same tenant. ``python -m benchmarks.fast_paths hand_over`` measures the gain.

**The rule for threads:** a slot's thread changes its current call, and otherwise only what a lock guards,
which is the line of ``Slots`` (through ``hand_over``) and the two lists of ``SlotThreads``. It also reads
snapshots of the paused scopes and the overdue threads. Everything else belongs to the event loop. Only the
loop starts threads, sets futures, rejects tasks, watches timeouts and stores failures. Neither lock is held
while application code runs, or while the other one is taken.
"""

from __future__ import annotations

import asyncio
import contextvars
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from landed.runtime.functions.thread_resources import ThreadResources

_IDLE_S: Final = 2.0
"""How long a thread waits for another task before it ends."""
_REPORT_S: Final = 0.02
"""How long the successes of busy threads are collected, so that the event loop wakes once for all."""
_TICK_S: Final = 0.001
"""The resolution of an event loop's timers."""


class ThreadCall:
    """One call of ``work`` on a thread, with a copy of its creator's context variables.

    Args:
        work: Runs a task's transaction.
        name: The thread's name during the call.
        tenant: The task's tenant. A thread runs the calls of only one tenant.
    """

    def __init__(self, work: Callable[[], bool], *, name: str, tenant: str | None) -> None:
        self.name = name
        self.tenant = tenant
        self.hand_over: Callable[[], ThreadCall | None] = lambda: None
        """Frees the task's slot, if it has one, and returns the call that has received it."""
        self._work = work
        self._context = contextvars.copy_context()
        # Only the event loop writes these.
        self.result: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self.is_abandoned = False
        # Only the thread writes these.
        self._started_s: float | None = None
        self._outcome: bool | BaseException | None = None

    def run(self) -> bool:
        """Call ``work`` on this thread, and return whether it has returned before being abandoned."""
        self._started_s = time.monotonic()
        try:
            self._outcome = not self.is_abandoned and self._context.run(self._work)
        except BaseException as e:  # noqa: BLE001  # raised in the awaiting task
            self._outcome = e
            return False
        return not self.is_abandoned

    def set_result(self) -> None:
        """Pass the outcome of ``run`` to ``result``. Call this on the event loop."""
        if isinstance(self._outcome, BaseException):
            self.result.set_exception(self._outcome)
        else:
            self.result.set_result(bool(self._outcome))

    async def ends_by_age(self, seconds: float, get_restart_s: Callable[[], float]) -> bool:
        """Wait for ``result``, or return ``False`` once ``work`` has run for this long.

        The wait for a slot does not count, nor does the time before the monotonic ``get_restart_s()``.
        Neither a hand-over nor a restart wakes the event loop, so the age is computed after each wait.
        """
        while not self.result.done():
            left_s = seconds
            if self._started_s is not None and self._outcome is None:
                left_s -= time.monotonic() - max(self._started_s, get_restart_s())
                if left_s < _TICK_S:
                    return False
            await asyncio.wait([self.result], timeout=max(left_s, _TICK_S))
        return True


@dataclass(eq=False)
class _Mailbox:
    """Where the event loop leaves a thread's next call."""

    tenant: str | None
    changed: threading.Condition
    call: ThreadCall | None


class SlotThreads:
    """Daemon threads, so that a function that hangs blocks neither other work nor the exit."""

    def __init__(self, resources: ThreadResources) -> None:
        self._resources = resources
        self._lock = threading.Lock()
        self._idle: list[_Mailbox] = []
        """The threads that wait for a call. The first has waited longest."""
        self._ended: list[ThreadCall] = []
        """The calls whose outcomes the event loop has yet to receive."""

    # --- On a slot's thread

    def _serve(self, mailbox: _Mailbox) -> None:
        """Run one tenant's tasks, until one of them fails or none has arrived for ``_IDLE_S``."""
        thread = threading.current_thread()
        call = self._receive(mailbox)
        while call is not None:
            thread.name = call.name
            if not (call.run() and self._resources.is_thread_clean()):
                self._report(call)  # the loop frees the slot, after it has stored any failure
                # The thread ends, which discards any state that the function has left on it.
                return
            next_call = call.hand_over()
            if next_call is None:
                # The thread is listed as idle first, because the report may lead to the next call.
                with self._lock:
                    self._idle.append(mailbox)
            self._report(call, can_wait=next_call is not None)
            call = next_call or self._receive(mailbox)

    def _receive(self, mailbox: _Mailbox) -> ThreadCall | None:
        """Wait for a call from the event loop. Return ``None`` if the thread is no longer needed."""
        with self._lock:
            if not mailbox.changed.wait_for(lambda: mailbox not in self._idle, _IDLE_S):
                self._idle.remove(mailbox)
            call = mailbox.call
            mailbox.call = None
            return call

    def _report(self, call: ThreadCall, *, can_wait: bool = False) -> None:
        """Have the event loop set a call's result, at once or within ``_REPORT_S``."""
        loop = call.result.get_loop()
        with self._lock:
            is_scheduled = bool(self._ended)
            self._ended.append(call)
        with suppress(RuntimeError):  # the loop is closed, so no task is waiting
            if not can_wait:
                loop.call_soon_threadsafe(self._set_results)
            elif not is_scheduled:
                loop.call_soon_threadsafe(loop.call_later, _REPORT_S, self._set_results)

    # --- On the event loop

    def start(self, call: ThreadCall) -> None:
        """Run a call now, on an idle thread of its tenant, or else on a new one."""
        with self._lock:
            for mailbox in reversed(self._idle):
                if mailbox.tenant == call.tenant:
                    self._wake(mailbox, call)
                    return
            # An idle thread of another tenant ends, so that idle threads do not accumulate.
            if self._idle:
                self._wake(self._idle[0], None)
        mailbox = _Mailbox(call.tenant, threading.Condition(self._lock), call)
        try:
            threading.Thread(target=self._serve, args=[mailbox], daemon=True).start()
        except RuntimeError as e:  # the system has no more threads
            call.result.set_exception(e)

    def end_idle(self) -> None:
        """End the threads that wait for a call."""
        with self._lock:
            while self._idle:
                self._wake(self._idle[0], None)

    def _wake(self, mailbox: _Mailbox, call: ThreadCall | None) -> None:
        self._idle.remove(mailbox)
        mailbox.call = call
        mailbox.changed.notify()

    def _set_results(self) -> None:
        with self._lock:
            ended = self._ended
            self._ended = []
        for call in ended:
            if not call.result.get_loop().is_closed():  # each `run_once` may have a new loop
                call.set_result()
