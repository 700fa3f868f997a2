"""Runs a worker's loops until it stops."""

from __future__ import annotations

import asyncio
import traceback
from collections.abc import Callable, Coroutine
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Any, Final, NamedTuple, Protocol

from landed.base.errors import StorageError
from landed.base.instrumentation import EventCallback
from landed.queue.dispatch.wakeups import Notify, Signal, notify_noop

POLL_S: Final = 1.0
"""The interval of the fallback poll, and so the longest delay if every wake-up is lost."""
BACKOFF_MIN_S: Final = 0.02
"""The first pause of a loop that found no work. Each further one doubles, up to the poll interval."""
POSTPONED_CLAIM_S: Final = 0.1
"""The delay of a claim that will probably find nothing. Any earlier claim replaces it."""
_SHORT_TASK_S: Final = 0.02
"""The usual limit of the mean duration of tasks that count as short.

A worker postpones claims only while its tasks are short, because longer ones must spread over all workers.
"""
_SHORT_TASK_CLAIMS: Final = 5
"""With a slow database, that limit rises to this many times the mean duration of a claim."""
GRACE_S: Final = 10.0
"""How long work that can be rolled back or safely repeated may continue after a stop."""
EMBEDDED_GRACE_S: Final = 60.0
"""The longest that a function with ``atomic=False`` may delay the exit of a web process."""


class Grace(NamedTuple):
    """How long a stopping worker waits for each kind of running work, in seconds."""

    fixed_s: float | None = None
    """The option ``grace=``, which replaces all waits."""
    is_embedded: bool = False
    """Whether the worker runs inside a web process."""

    @property
    def short_s(self) -> float:
        """The wait for atomic functions, messages and the worker's own loops."""
        return GRACE_S if self.fixed_s is None else self.fixed_s

    def for_effect(self, timeout_s: float) -> float:
        """Return the wait for an effect, whose outcome is unknown if it is cut off."""
        return timeout_s if self.fixed_s is None else self.fixed_s

    def for_non_atomic(self, timeout_s: float) -> float:
        """Return the wait for a function with ``atomic=False``, which starts again if it is cut off."""
        if self.fixed_s is not None:
            return self.fixed_s
        return min(timeout_s, EMBEDDED_GRACE_S) if self.is_embedded else timeout_s


class WorkerRun:
    """The state shared by one running worker's loops: wake-up signals and the stop flag."""

    def __init__(self, *, grace: Grace | None = None, poll_s: float = POLL_S) -> None:
        self.grace = grace or Grace()
        self.poll_s = poll_s
        self.stopping = asyncio.Event()
        self.round: Callable[[str], AbstractContextManager[object]] = nullcontext
        """Marks one round of the named loop, for the liveness probe."""
        self._mean_task_s = 0.0
        self._mean_claim_s = 0.0
        self._signals: list[Signal] = []
        self.dispatcher = self.create_signal()
        self.loops = self.create_signal()

    @property
    def is_stopping(self) -> bool:
        """Whether the worker has been asked to shut down."""
        return self.stopping.is_set()

    @property
    def has_short_tasks(self) -> bool:
        """Whether recent tasks were so short that claiming them is a large part of their cost."""
        return self._mean_task_s < max(_SHORT_TASK_S, _SHORT_TASK_CLAIMS * self._mean_claim_s)

    def record_task(self, seconds: float) -> None:
        """Add a task's duration to a moving average of about the last eight."""
        self._mean_task_s += (seconds - self._mean_task_s) / 8

    def record_claim(self, seconds: float) -> None:
        """Add a claim's duration to its moving average, capped because it may include a lock wait."""
        self._mean_claim_s += (min(seconds, _SHORT_TASK_S) - self._mean_claim_s) / 8

    def create_signal(self) -> Signal:
        """Return a new ``Signal`` for a loop to wait on, which also fires when the worker stops."""
        signal = Signal()
        self._signals.append(signal)
        return signal

    def stop(self) -> None:
        """Ask the worker to shut down and take no more tasks from the queue.

        Running tasks may finish within the shutdown grace period.
        """
        self.stopping.set()
        for signal in self._signals:
            signal.wake()

    def wake(self) -> None:
        """Wake all of this worker's polling loops, so that they check for new work."""
        self.dispatcher.wake_debounced()
        self.loops.wake_debounced()

    async def sleep(self, seconds: float, *, until: asyncio.Event | None = None) -> None:
        """Sleep for ``seconds``, or until the event ``until`` is set or the worker stops.

        ``until`` must be the ``next`` event of a signal from ``create_signal``, such as ``dispatcher.next``.
        Stopping the worker wakes only those signals.
        """
        if not self.is_stopping:
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    event = until or self.stopping
                    await event.wait()

    async def wait_for(self, task: asyncio.Future[Any]) -> None:
        """Wait for an asyncio task, and cancel it if it outlasts the shutdown grace period."""
        stopped = asyncio.ensure_future(self.stopping.wait())
        try:
            await asyncio.wait({task, stopped}, return_when="FIRST_COMPLETED")
            if not task.done():
                await asyncio.wait({task}, timeout=self.grace.short_s)
        finally:
            stopped.cancel()
            if not task.done():
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)


class Loop(Protocol):
    """The interface of background work that a worker runs repeatedly.

    When the loop is idle, the worker polls it periodically. The worker also runs it when new work
    is committed, unless the loop sets ``ignores_wakeups = True``. It can set ``poll_s`` to be polled
    more often.
    """

    @property
    def name(self) -> str:
        """The name that selects this loop in ``landed worker --queues``."""

    async def run_once(self) -> int:
        """Run one iteration of the background loop, and return the number of items processed.

        Return 0 if no work was due.
        """


class LoopTrigger:
    """A flag that says whether a background loop has work, and wakes the loop when it does."""

    def __init__(self, signal: Signal, *, interval_s: float) -> None:
        self.signal = signal
        self.interval_s = interval_s
        self.is_set = False

    def update(self, *, is_set: bool) -> None:
        """Record whether the loop has work, and wake the loop if it does."""
        self.is_set = is_set
        if is_set:
            self.signal.wake()


async def run_loop(
    loop: Loop,
    worker_run: WorkerRun,
    *,
    on_event: EventCallback,
    on_work: Notify = notify_noop,
    trigger: LoopTrigger | None = None,
) -> None:
    """Call ``loop.run_once`` repeatedly until the worker stops.

    An exception is reported to ``on_event``, and the loop continues.

    Args:
        loop: The loop to run.
        worker_run: The running worker.
        on_event: Receives failures.
        on_work: Called after each iteration that did work, since it may have enqueued tasks.
        trigger: A flag that says whether there is work. While it is not set, the loop runs only
            once per the trigger's interval.
    """
    pause_s = BACKOFF_MIN_S
    poll_s = min(getattr(loop, "poll_s", None) or worker_run.poll_s, worker_run.poll_s)
    while not worker_run.is_stopping:
        count = 0
        wakeup = None if getattr(loop, "ignores_wakeups", False) else worker_run.loops.next
        with worker_run.round(loop.name):
            iteration = asyncio.ensure_future(loop.run_once())
            await worker_run.wait_for(iteration)
        try:
            count = await iteration
        except asyncio.CancelledError:
            if not worker_run.is_stopping:
                raise
        except Exception as e:  # noqa: BLE001  # one loop's failure must not stop the others
            report_failure(on_event, loop.name, e)
        if count:
            pause_s = BACKOFF_MIN_S
            on_work()
        elif trigger is not None and not trigger.is_set:
            await worker_run.sleep(trigger.interval_s, until=trigger.signal.next)
        else:
            await worker_run.sleep(min(pause_s, poll_s), until=wakeup)
            pause_s = min(2 * pause_s, poll_s)


def report_failure(on_event: EventCallback, name: str, error: BaseException) -> None:
    """Report an exception from a worker's loop or task to the ``on_event`` callback.

    Only a database error is reported with its message. Any other message may contain a payload.
    """
    if isinstance(error, StorageError):
        on_event("worker.storage_failed", {"queue": name, "detail": str(error)[:500]})
        return
    frames = traceback.extract_tb(error.__traceback__)
    line = f"{frames[-1].filename}:{frames[-1].lineno}" if frames else ""
    on_event("worker.loop_failed", {"queue": name, "error": type(error).__name__, "at": line})


async def run_shielded[T](work: Coroutine[object, object, T]) -> T:
    """Run a coroutine to completion, even if the caller is cancelled.

    The cancellation is raised after the coroutine has finished.
    """
    task = asyncio.ensure_future(work)
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        await asyncio.wait({task})
        if not task.cancelled():
            task.exception()
        raise
