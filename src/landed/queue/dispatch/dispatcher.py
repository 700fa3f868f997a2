"""The dispatcher, which claims tasks for all queues of a process and passes them to their runners.

Each queue has a ``QueueRunner`` that states its free capacity. One statement claims for all of them. Each
queue's ``Feeder`` then has its runner load and run the tasks, so a slow or failing queue does not delay the others.
"""

from __future__ import annotations

import asyncio
import time
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Sequence
from contextlib import AsyncExitStack
from typing import Any, Final

from sqlalchemy import ColumnElement, select

from landed.base.instrumentation import EventCallback
from landed.db.connections.database import Database
from landed.db.statements import Prepared, StatementParts
from landed.queue.dispatch.feeder import Feeder
from landed.queue.dispatch.loops import (
    POSTPONED_CLAIM_S,
    Loop,
    LoopTrigger,
    WorkerRun,
    report_failure,
    run_loop,
)
from landed.queue.dispatch.queue_runner import QueueRunner, claim_due
from landed.queue.dispatch.wakeups import GROUP_WAIT_MAX_S, Notify, notify_noop
from landed.queue.store.claims import Claim

_POLLS_PER_CHECK: Final = 2
"""The conditions of all ``ConditionalLoop`` objects are checked at every second poll."""
_GATHER_FACTOR: Final = 8
"""Under load, running tasks may finish before the next claim, for at most this many times the last claim's duration."""
_EMPTY_CLAIMS: Final = 4
"""After this many empty claims in a row, a worker rests between claims until it gets a task."""


class ConditionalLoop(ABC):
    """A background loop that stays idle until an SQL condition says that it has work.

    The worker checks the conditions of all such loops in one query.
    """

    name: str
    ignores_wakeups = True
    interval_s = 3600.0
    """The loop runs at least this often, even if its condition is false."""

    @abstractmethod
    def condition(self, parts: StatementParts) -> ColumnElement[bool]:
        """Return a cheap SQL condition that is true whenever this background loop may have work."""

    @abstractmethod
    async def run_once(self) -> int:
        """Run one iteration of the background loop, and return the number of items processed."""


class Dispatcher:
    """A worker's main loop, which claims due tasks and hands them to each queue's runner.

    It also runs the worker's background loops, until the worker stops.

    Args:
        loops: The queue runners and background loops. The runners must share one database.
        database: The database to query for whether a background loop has work.
        worker_run: The worker's wake-up signals and stop flag.
        on_event: The callback to which failures are reported.
        notify_remote: Wakes workers in other processes, in case a task enqueued new work.
    """

    def __init__(
        self,
        loops: Sequence[Loop],
        database: Database,
        worker_run: WorkerRun,
        *,
        on_event: EventCallback,
        notify_remote: Notify = notify_noop,
    ) -> None:
        self._runners: list[QueueRunner[Any]] = [
            loop for loop in loops if isinstance(loop, QueueRunner)
        ]
        self._feeders = [Feeder(runner, worker_run, notify_remote) for runner in self._runners]
        self._loops = [loop for loop in loops if not isinstance(loop, QueueRunner)]
        self._database = database
        self._run = worker_run
        self._on_event = on_event
        self._notify_remote = notify_remote
        self._release_from_s = 0.0
        self._claimed_at_s = 0.0
        self._empty_claims = 0

    async def run(self) -> None:
        """Work until the worker stops, then wait for running tasks until the grace period ends."""
        triggers = {
            loop: LoopTrigger(self._run.create_signal(), interval_s=loop.interval_s)
            for loop in self._loops
            if isinstance(loop, ConditionalLoop)
        }
        async with asyncio.TaskGroup() as group:
            for loop in self._loops:
                running = run_loop(
                    loop,
                    self._run,
                    on_event=self._on_event,
                    on_work=self._on_loop_work,
                    trigger=triggers[loop] if isinstance(loop, ConditionalLoop) else None,
                )
                group.create_task(running, name=f"landed {loop.name}")
            if triggers:
                group.create_task(self._check_conditions(triggers), name="landed conditions")
            if self._runners:
                group.create_task(self._serve_queues(), name="landed dispatcher")

    def wake_unless_resting(self) -> None:
        """React to a notification that all workers get. A resting worker delays its claim.

        With twelve workers and 50 jobs per second, PostgreSQL needs 0.75 (0.73 to 0.79) of the CPU time that it
        would need without resting: ``python -m benchmarks.fast_paths resting``.
        """
        if self._is_resting():
            self._run.dispatcher.wake_later(POSTPONED_CLAIM_S)
            self._run.loops.wake_debounced()
        else:
            self._run.wake()

    def _is_resting(self) -> bool:
        since_claim_s = asyncio.get_running_loop().time() - self._claimed_at_s
        if since_claim_s > POSTPONED_CLAIM_S or not self._run.has_short_tasks:
            return False
        if not all(feeder.is_caught_up for feeder in self._feeders):
            # With a backlog, the worker's own limits may explain the empty claims.
            return False
        # A worker whose slots are full also rests. Otherwise it would keep taking all new tasks
        # after they have become slow.
        is_full = any(feeder.policy.is_full() for feeder in self._feeders)
        return is_full or self._empty_claims >= _EMPTY_CLAIMS

    def _on_loop_work(self) -> None:
        self._run.dispatcher.wake_debounced()
        self._notify_remote()

    async def _check_conditions(self, triggers: dict[ConditionalLoop, LoopTrigger]) -> None:
        statement = Prepared(lambda parts: select(*(loop.condition(parts) for loop in triggers)))
        while True:
            await self._run.sleep(self._run.poll_s * _POLLS_PER_CHECK)
            if self._run.is_stopping:
                return
            try:
                with self._run.round("conditions"):
                    values = await self._database.read(lambda db: statement.execute(db).one())
            except Exception as e:  # noqa: BLE001  # the next check follows
                report_failure(self._on_event, "dispatcher", e)
                continue
            for trigger, value in zip(triggers.values(), values, strict=True):
                trigger.update(is_set=bool(value))

    async def _serve_queues(self) -> None:
        async with AsyncExitStack() as stack:
            for feeder in self._feeders:
                await stack.enter_async_context(feeder.serving())
            stack.push_async_callback(self._cancel_all)
            while not self._run.is_stopping:
                wakeup = self._run.dispatcher.next
                with self._run.round("dispatcher"):
                    started_s = time.monotonic()
                    wait_s = await self._dispatch()
                    claim_s = time.monotonic() - started_s
                    self._run.record_claim(claim_s)
                    if wakeup.is_set():  # work arrives faster than it is claimed
                        await self._let_work_gather(min(_GATHER_FACTOR * claim_s, wait_s))
                    await self._run.sleep(wait_s, until=wakeup)
                    # Only an empty claim after a wake-up suggests that other workers take the tasks.
                    if not wakeup.is_set():
                        self._empty_claims = 0
            for runner in self._runners:
                runner.set_stopping(is_stopping=True)
                stack.callback(runner.set_stopping, is_stopping=False)
            await self._wind_down()

    async def _let_work_gather(self, seconds: float) -> None:
        """Wait for the tasks of the last claim, so that one claim serves all that they free or enqueue.

        A claim costs about as much for one task as for ten, as do the transactions that they share.
        """
        until_s = time.monotonic() + min(seconds, GROUP_WAIT_MAX_S)
        while (
            (left_s := until_s - time.monotonic()) > 0.001
            and not self._run.is_stopping
            and any(feeder.is_busy_with_last_claim() for feeder in self._feeders)
            and not any(feeder.is_running_low() for feeder in self._feeders)
        ):
            await self._run.sleep(left_s, until=self._run.dispatcher.next)

    async def _wind_down(self) -> None:
        stopped_s = asyncio.get_running_loop().time()
        feeders = self._feeders
        while feeders:
            async with asyncio.TaskGroup() as group:
                for feeder in feeders:
                    group.create_task(feeder.wind_down(stopped_s))
            # If a slow load has ended meanwhile, its tasks have started and need a wait too.
            feeders = [feeder for feeder in self._feeders if feeder.runner.running.tasks]

    async def _cancel_all(self) -> None:
        """Cancel all that remains. Work is still running only if the worker itself was cancelled."""
        cancelled = [task for feeder in self._feeders for task in feeder.cancel_all()]
        await asyncio.gather(*cancelled, return_exceptions=True)

    async def _dispatch(self) -> float:
        """Claim tasks from all queues and start them. Return the seconds until the next poll."""
        started_s = asyncio.get_running_loop().time()
        claiming = [feeder for feeder in self._feeders if feeder.begin_claim()]
        by_queue: dict[str, list[Claim]] = defaultdict(list)
        waits: list[float | None] = [self._run.poll_s]
        try:
            if started_s >= self._release_from_s:
                await self._release_abandoned(started_s)
            # A worker without capacity sends an empty claim at times, to learn of paused scopes.
            if claiming or started_s - self._claimed_at_s > self._run.poll_s / 2:
                requests = {feeder.runner.name: await feeder.plan_claim() for feeder in claiming}
                self._claimed_at_s = started_s
                claimed = await claim_due(self._database, requests, self._runners[0].leases.owner)
                for claim in claimed.claims:
                    by_queue[claim.queue].append(claim)
                # A resumed scope may have due tasks, so the next claim then follows at once.
                resumed = [runner.admission.set_paused(claimed.paused) for runner in self._runners]
                waits.append(0 if any(resumed) else claimed.next_due_s)
        except Exception as e:  # noqa: BLE001  # the next poll follows
            report_failure(self._on_event, "dispatcher", e)
        waits += [one.end_claim(by_queue.get(one.runner.name, ())) for one in self._feeders]
        self._empty_claims = 0 if by_queue else self._empty_claims + 1
        if by_queue:
            # If a runner loads without a query, this lets it finish and join the next claim.
            await asyncio.sleep(0)
        return min(wait_s for wait_s in waits if wait_s is not None)

    async def _release_abandoned(self, now_s: float) -> None:
        for runner in self._runners:
            if await runner.leases.release_abandoned():
                # A released task may fail again at once, so the next release waits for a poll.
                self._release_from_s = now_s + self._run.poll_s
