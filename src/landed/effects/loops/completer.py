"""Stores the outcomes of attempts in groups, so that concurrent attempts share a commit."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from landed.db.connections.failures import is_lock_timeout
from landed.effects.store.attempts import AttemptEnd, FinishedAttempt
from landed.queue.dispatch.wakeups import GroupWindow

GROUP_MAX: Final = 100
"""The most outcomes that one transaction stores. This amortizes the commit and keeps it short."""
SHUTDOWN_S: Final = 3.0
"""How long to retry storing all remaining outcomes once the worker is shutting down."""


@dataclass(slots=True, eq=False)
class PendingOutcome:
    """The outcome of an attempt that has not been stored yet."""

    finished: FinishedAttempt
    is_resend: bool
    is_late: bool = False
    """The attempt was already stored as timed out. Storing this outcome twice does no harm."""
    is_blocked: bool = False
    """A transaction may have locked the effect, for example to cancel it. No other outcome waits for it."""
    done: asyncio.Future[AttemptEnd] = field(
        default_factory=lambda: asyncio.get_running_loop().create_future()
    )
    """Wakes the waiting task. It may be cancelled, so ``outcome`` is authoritative."""
    outcome: AttemptEnd | BaseException | None = None

    def resolve(self, outcome: AttemptEnd | BaseException) -> None:
        """Wake the task that is waiting for an attempt's outcome to be saved in the database.

        The task receives ``outcome``: the effect's new state, or the exception that prevented
        saving.
        """
        self.outcome = outcome
        if self.done.done():
            return
        if isinstance(outcome, BaseException):
            self.done.set_exception(outcome)
        else:
            self.done.set_result(outcome)


StoreGroup = Callable[[Sequence[PendingOutcome]], Coroutine[Any, Any, list[AttemptEnd]]]
StoreAlone = Callable[[PendingOutcome, bool], Coroutine[Any, Any, AttemptEnd]]
"""Stores one outcome. The flag is set after a failed group commit, which may have stored it."""


class AttemptCompleter:
    """A writer that stores the outcomes of several attempts in one transaction (group commit).

    A group briefly waits for the calls in progress. If it fails, its outcomes are stored one by one,
    so that a bad one does not block the others.

    With 32 instant calls at once, an effect needs 0.46 (0.45 to 0.48) of the CPU time that it would need without
    groups: ``python -m benchmarks.fast_paths outcome_groups``.
    """

    def __init__(self, store_group: StoreGroup, store_alone: StoreAlone) -> None:
        self.window = GroupWindow()
        self._store_group = store_group
        self._store_alone = store_alone
        self._waiting: list[PendingOutcome] = []
        self._writer_task: asyncio.Task[None] | None = None
        self._blocked_tasks: set[asyncio.Task[None]] = set()
        self._shutdown_at_s: float | None = None

    def begin_shutdown(self) -> None:
        """Record that the worker is shutting down.

        From now on, failures to save an attempt's outcome are retried for only three more seconds.
        """
        if self._shutdown_at_s is None:
            self._shutdown_at_s = asyncio.get_running_loop().time()
        self.window.set_stopping(is_stopping=True)

    def should_retry(self) -> bool:
        """Return whether to keep trying to store an outcome, which only this process knows."""
        return self._shutdown_at_s is None or (
            asyncio.get_running_loop().time() < self._shutdown_at_s + SHUTDOWN_S
        )

    async def store(
        self, finished: FinishedAttempt, *, is_resend: bool, is_late: bool = False
    ) -> AttemptEnd:
        """Store the outcome of an attempt to send an effect, and return after the commit.

        Outcomes of concurrent attempts share one transaction. If the calling task is cancelled, the
        outcome is stored before the cancellation propagates.

        Raises:
            StorageError: The outcome was not stored. A worker later marks the attempt's outcome as
                unknown.
        """
        pending = PendingOutcome(finished, is_resend, is_late)
        self._waiting.append(pending)
        if self._writer_task is None:
            self._writer_task = asyncio.create_task(self._write_all(), name="landed ends")
        try:
            return await pending.done
        except asyncio.CancelledError:
            if pending.outcome is None:
                self.begin_shutdown()
                pending.done = asyncio.get_running_loop().create_future()
                await asyncio.wait({pending.done})
                pending.done.exception()  # mark the exception as retrieved
            raise

    async def _write_all(self) -> None:
        group: list[PendingOutcome] = []
        try:
            while self._waiting:
                async with self.window.writing(is_full=len(self._waiting) >= GROUP_MAX):
                    group = self._waiting[:GROUP_MAX]
                    del self._waiting[: len(group)]
                    await self._write_group(group)
        except asyncio.CancelledError as e:
            # The event loop is closing. Wake every task that waits for this one.
            for pending in (*group, *self._waiting):
                if pending.outcome is None:
                    pending.resolve(e)
            self._waiting.clear()
            raise
        finally:
            self._writer_task = None

    async def _write_group(self, group: Sequence[PendingOutcome]) -> None:
        ends: Sequence[AttemptEnd] = ()
        if len(group) > 1:
            try:
                ends = await self._store_group(group)
            except Exception as e:  # noqa: BLE001  # it recurs for the outcome that caused it
                if is_lock_timeout(e):
                    for pending in group:
                        self._write_in_background(pending)
                    return
        if ends:
            for pending, end in zip(group, ends, strict=True):
                pending.resolve(end)
            return
        for pending in group:
            await self._write_one(pending, is_retry=len(group) > 1)

    async def _write_one(self, pending: PendingOutcome, *, is_retry: bool) -> None:
        try:
            end = await self._store_alone(pending, is_retry)
        except asyncio.CancelledError:
            raise
        except BaseException as e:  # noqa: BLE001  # raised in the waiting task
            if is_lock_timeout(e) and not pending.is_blocked:
                self._write_in_background(pending)
            else:
                pending.resolve(e)
        else:
            pending.resolve(end)

    def _write_in_background(self, pending: PendingOutcome) -> None:
        def on_done(task: asyncio.Task[None]) -> None:
            self._blocked_tasks.discard(task)
            if pending.outcome is None:  # the event loop is closing
                pending.resolve(asyncio.CancelledError())

        pending.is_blocked = True
        task = asyncio.create_task(
            self._write_one(pending, is_retry=True), name="landed blocked end"
        )
        self._blocked_tasks.add(task)
        task.add_done_callback(on_done)
