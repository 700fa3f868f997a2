"""Assembles a worker from the queues and loops of all features.

Workers need no leader. Any number of them may serve any queue.
"""

from __future__ import annotations

import asyncio
import decimal
import logging
import math
import os
import re
import secrets
import socket
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Sequence
from contextlib import ExitStack, asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final

from landed.base.errors import ConfigurationError, StorageError
from landed.base.instrumentation import EventCallback, suppress_spans
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import POLLING_CONNECTIONS, TASK_CONNECTIONS_MAX, Database
from landed.db.connections.deadlines import end_stuck_sessions
from landed.db.connections.notifications import listen
from landed.db.sessions.scoped_writes import search_scoped_sessions
from landed.effects.call.host_limits import HostLimiter
from landed.effects.loops.done_functions import load_results
from landed.effects.loops.executor import Executor
from landed.effects.loops.reconciler import Reconciler
from landed.effects.loops.recovery import AttemptRecovery
from landed.effects.registry import effects_of
from landed.inbox.reader_loop import ReaderLoop
from landed.inbox.tasks import load_events
from landed.incidents import alerts
from landed.jobs.cron import Scheduler
from landed.jobs.execution.early_retries import EarlyRetries
from landed.jobs.execution.failures import TaskSettings
from landed.jobs.execution.run_leases import Takeover
from landed.jobs.execution.runner import TaskRunner
from landed.ops.data.retention import policy_of
from landed.ops.monitoring.stats import HEARTBEAT_S, Heartbeat, count_attempts
from landed.ops.triage.paging import create_alert_publisher
from landed.outbox.publisher import create_publishers
from landed.queue.dispatch.dispatcher import Dispatcher
from landed.queue.dispatch.loops import POLL_S, Grace, Loop, WorkerRun, report_failure
from landed.queue.dispatch.queue_runner import QueueRunner
from landed.queue.dispatch.stalls import Progress
from landed.queue.dispatch.wakeups import Wakeup, notify_noop
from landed.queue.store.tasks import HANDLE_QUEUE
from landed.restores.detection import RestoreWatcher
from landed.runtime.functions.queues import ALL_QUEUES, DEFAULT_QUEUE, QueueSelection
from landed.runtime.functions.registry import Registry
from landed.runtime.runtime import Runtime
from landed.runtime.worker_context import WorkerContext
from landed.worker.housekeeping import Housekeeper

_DEREGISTER_S: Final = 2.0
_LAST_MARK_S: Final = 1.0
LOGGERS: Final = (
    "landed",
    *(f"landed.{name}" for name in ("admin", "alerts", "blocking", "incidents", "outbox")),
)
LOADERS: Final = {"handler": load_events, "done": load_results}
"""The loaders of the ``handle`` queue, by kind of task."""


def create_worker(
    runtime: Runtime,
    *,
    queues: QueueSelection = ALL_QUEUES,
    concurrency: int | None = None,
    grace: Grace | None = None,
) -> Worker:
    """Build a worker that runs the application's handlers, jobs and other background work.

    ``runtime.startup.prepare()`` must have been called.

    Raises:
        ConfigurationError: A queue does not exist, a retention period is too short, or this release would
            repeat completed work.
    """
    runtime.framework.check_worker()
    # dictConfig and fileConfig disable existing loggers by default. Landed's are enabled again,
    # because a page may be only a log line.
    for name in LOGGERS:
        logging.getLogger(name).disabled = False
    context = WorkerContext(
        database=runtime.database.for_worker(_count_task_connections(concurrency)),
        registry=runtime.registry,
        # The random part is needed, because a restarted container has the same host name and pid.
        worker=f"{socket.gethostname()}/{os.getpid()}/{secrets.token_hex(3)}",
        on_event=count_attempts(runtime),
        rng=runtime.rng,
    )
    runtime.startup.reject_unsafe_release()
    loops = create_loops(context, queues=queues, slots=concurrency)
    held_queues = runtime.startup.credentials.held_queues
    loops = [loop for loop in loops if _to_selectable(loop.name) not in held_queues]
    runtime.check_pool(_count_function_connections(loops))
    search_scoped_sessions()
    return Worker(
        loops,
        context.database,
        on_event=runtime.on_event,
        grace=grace,
        runtime=runtime,
        serves_all_queues=queues == ALL_QUEUES,
    )


def count_worker_connections(database: Database, registry: Registry) -> int:
    """Return the most PostgreSQL connections that a worker with default options adds to its process."""
    loops = create_loops(WorkerContext(database=database, registry=registry, worker=""))
    listener = 1
    return (
        POLLING_CONNECTIONS + TASK_CONNECTIONS_MAX + _count_function_connections(loops) + listener
    )


def _count_task_connections(concurrency: int | None) -> int:
    return min(concurrency or TASK_CONNECTIONS_MAX, TASK_CONNECTIONS_MAX)


def _count_function_connections(loops: Sequence[Loop]) -> int:
    return sum(loop.connections_needed() for loop in loops if hasattr(loop, "connections_needed"))


def _find_longest_timeout_s(loops: Iterable[Loop]) -> float:
    return max((getattr(loop, "timeout_max_s", 0.0) for loop in loops), default=0.0)


def create_loops(
    worker_context: WorkerContext, *, queues: QueueSelection = ALL_QUEUES, slots: int | None = None
) -> list[Loop]:
    """Build a worker's polling loops, one for each kind of background work.

    Args:
        worker_context: The state that the loops share.
        queues: The selected work.
        slots: How many functions may run at once. It also limits the concurrent calls
            to each external API.

    Raises:
        ConfigurationError: A queue does not exist, or a retention period is too short.
    """
    registry = worker_context.registry
    policy_of(registry)
    for_tasks = replace(worker_context, database=worker_context.database.for_tasks())
    periodic = replace(worker_context, database=worker_context.database.in_background())
    job_queues = {DEFAULT_QUEUE, *(job.queue for job in registry.jobs.values())}
    served = {queue for queue in job_queues if queues.includes(queue, HANDLE_QUEUE)}
    loops: list[Loop] = [
        TaskRunner(
            for_tasks.database,
            registry,
            LOADERS,
            owner=worker_context.worker,
            on_event=worker_context.on_event,
            rng=worker_context.rng,
            settings=None if slots is None else TaskSettings(concurrency=slots),
            queues=served,
        ),
        *create_publishers(
            for_tasks.database,
            registry,
            owner=worker_context.worker,
            rng=worker_context.rng,
            on_event=worker_context.on_event,
        ),
        create_alert_publisher(for_tasks),
    ]
    if registry.schedules:
        loops.insert(0, Scheduler(periodic.database, registry))
    loops[:0] = [build(periodic) for build in registry.loop_factories]
    for api in sorted(effects_of(registry).apis):
        hosts = HostLimiter(
            api,
            effects_of(registry).apis[api],
            clock=worker_context.database.context.clock,
            rng=worker_context.rng,
            worker_settings=worker_context.worker_settings,
            on_event=worker_context.on_event,
        )
        loops.append(Executor(for_tasks, api, hosts, slots=slots))
        loops.append(Reconciler(for_tasks, api, hosts, slots=slots))
    functions = [one for one in registry.all_registrations() if one.queue in served]
    loops.append(EarlyRetries(periodic.database, functions, worker_context.worker))
    loops += [Takeover(periodic.database), AttemptRecovery(periodic), Housekeeper(periodic, queues)]
    known = {name for loop in loops for name in _list_queues(loop, job_queues)}
    _check_selection(queues, known, worker_context.on_event)
    return [loop for loop in loops if queues.includes(*_list_queues(loop, served))]


def _list_queues(loop: Loop, job_queues: Collection[str]) -> set[str]:
    """Return the names that select a loop, in a worker that runs the functions of ``job_queues``."""
    name = _to_selectable(loop.name)
    kind = name.partition(":")[0]
    # A worker that runs jobs also schedules them, and takes over those of dead workers.
    if kind in (HANDLE_QUEUE, "cron", "debounce", "takeover"):
        return {name, kind, HANDLE_QUEUE, *job_queues}
    return {name, kind, DEFAULT_QUEUE, *([HANDLE_QUEUE] if kind == "catch-up" else [])}


def _to_selectable(queue: str) -> str:
    """Return the name that selects a queue. Resends and lookups run on the workers of their API's effects."""
    return re.sub("^reconcile(?=:|$)", "effect", queue)


def _check_selection(queues: QueueSelection, known: set[str], on_event: EventCallback) -> None:
    def advise(queue: str) -> str:
        if (replacement := _to_selectable(queue)) != queue:
            return f"Use {replacement!r}, which includes resends and lookups."
        return f"Available queues: {', '.join(sorted(known))}."

    for queue in queues.only or ():
        if queue not in known:
            raise ConfigurationError(f"There is no queue {queue!r}. {advise(queue)}")
    for queue in queues.excluded:
        # An unknown queue only warns here, so that workers still start after a release removes it.
        if queue not in known:
            message = f"There is no queue {queue!r} to exclude. {advise(queue)}"
            on_event("app.warned", {"message": message})


class Worker:
    """Runs an application's background work in this process. Create it with ``Landed.worker()``.

    Attributes:
        poll_s: The seconds between two polls of an idle worker. Set it before ``run``.
    """

    def __init__(
        self,
        loops: Sequence[Loop],
        database: Database,
        *,
        on_event: EventCallback,
        grace: Grace | None = None,
        runtime: Runtime | None = None,
        serves_all_queues: bool = False,
    ) -> None:
        self.loops = list(loops)
        self.poll_s = POLL_S
        self._served = [
            one for loop in loops if isinstance(loop, TaskRunner) for one in loop.served
        ]
        job_queues = {registration.queue for registration in self._served} - {DEFAULT_QUEUE}
        self._queue_names = [*(loop.name for loop in loops), *sorted(job_queues)]
        # A harness gets no watcher, because the rollback of a test would look like a restore.
        is_watched = runtime is not None and not runtime.is_in_harness
        is_dev = runtime is not None and runtime.is_dev
        self._watchers = [RestoreWatcher(database, is_detecting=not is_dev)] if is_watched else []
        self._unchecked = list(loops)
        self._database = database
        self._runtime = runtime
        self._serves_all_queues = serves_all_queues
        self._on_event = on_event
        self._worker_run = WorkerRun(grace=grace)

    def wake(self) -> None:
        """Make the worker check for new work now. Call this on the worker's event loop."""
        self._worker_run.wake()

    def stop(self) -> None:
        """Ask the worker to shut down and take no more tasks from the queue.

        ``run`` returns when each running task has finished, or its grace period has ended.
        """
        self._on_event("worker.stopping", {"grace_s": self.longest_grace_s})
        self._worker_run.stop()
        for loop in self.loops:
            if isinstance(loop, Takeover):
                loop.is_stopping = True

    async def drain(self) -> None:
        """Start no more tasks, and wait for the running ones for up to their full timeout.

        :meta private:
        """
        runners = self._list_runners()
        for runner in runners:
            runner.admission.is_draining = True
            runner.set_stopping(is_stopping=True)
        seconds = _find_longest_timeout_s(runner for runner in runners if runner.leases.held)
        self._on_event("worker.draining", {"seconds": seconds})
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while any(runner.leases.held for runner in runners):  # noqa: ASYNC110
                    await asyncio.sleep(self.poll_s)

    async def run(self) -> None:
        """Run the application's background work until ``stop`` is called."""
        # The worker gets its own decimal context, so that a request's changes do not affect it.
        with suppress_spans(), decimal.localcontext():
            await self._run()

    async def _run(self) -> None:
        self._on_event("worker.started", {"queues": self._queue_names})
        self._worker_run.poll_s = self.poll_s
        wakeup = Wakeup() if self._runtime is None else self._runtime.wakeup
        progress = Progress() if self._runtime is None else self._runtime.progress
        # On SQLite, every loop waits for a long job. The job's timeout limits that wait, so it is
        # not reported as a stall.
        self._worker_run.round = partial(
            progress.round, is_exempt=lambda: self._database.is_write_locked
        )
        dispatcher = Dispatcher(
            [*self._watchers, *self.loops],
            self._database,
            self._worker_run,
            on_event=self._on_event,
            notify_remote=notify_noop if self._runtime is None else self._runtime.notify_finished,
        )
        async with self._running():
            try:
                with ExitStack() as stack:
                    stack.enter_context(
                        wakeup.subscribe(self.wake, serves_all_queues=self._serves_all_queues)
                    )
                    self._listen(stack, dispatcher)
                    # A web process still serves requests, so its probe ignores overdue threads.
                    if not self._worker_run.grace.is_embedded:
                        stack.enter_context(
                            progress.watching("overdue threads", self._blocked_since_s)
                        )
                    await self._run_suspects()
                    await dispatcher.run()
                await self._mark_end()
            except Exception as e:
                # Reported now, because a web process awaits the worker only when it exits.
                report_failure(self._on_event, "worker", e)
                # This round never ends, so the process fails its liveness probe.
                progress.start("worker")
                raise
        self._on_event("worker.stopped", {})

    @asynccontextmanager
    async def _running(self) -> AsyncIterator[None]:
        """Send heartbeats during the block, and close the loops after it."""
        heartbeat = asyncio.create_task(self._send_heartbeats(), name="landed heartbeat")
        try:
            yield
        finally:
            heartbeat.cancel()
            await asyncio.wait([heartbeat])
            await self._close()

    def _list_runners(self) -> list[QueueRunner[Any]]:
        return [loop for loop in self.loops if isinstance(loop, QueueRunner)]

    def _blocked_since_s(self) -> float:
        """Return the monotonic time since which overdue threads hold back work and no task runs."""
        held_back = [
            loop.overdue.held_back_since_s() for loop in self.loops if isinstance(loop, TaskRunner)
        ]
        runners = self._list_runners()
        # The alert queue is ignored, because a task that pages about the overdue threads would make
        # a blocked worker look healthy.
        idle = [runner.leases.idle_since_s() for runner in runners if runner.name != alerts.QUEUE]
        return max(*held_back, *idle) if held_back else math.inf

    async def _run_suspects(self) -> int:
        """If a loop may have killed an earlier process, run it alone. Return the number of items."""
        total = 0
        while self._unchecked and not self.is_stopping:
            loop = self._unchecked.pop(0)
            if hasattr(loop, "run_alone"):
                with self._worker_run.round(loop.name), suppress_spans():
                    trial = asyncio.ensure_future(loop.run_alone())
                    await self._worker_run.wait_for(trial)
                try:
                    total += 0 if trial.cancelled() else trial.result()
                except Exception as e:  # noqa: BLE001  # one loop's failure must not stop the others
                    report_failure(self._on_event, loop.name, e)
        return total

    async def _send_heartbeats(self) -> None:
        """Keep this worker in the list of workers, and release the locks of lost ones, until cancelled."""
        database = self._database
        if self._runtime is not None and self._runtime.is_in_harness:
            return
        functions = {name for registration in self._served for name in registration.function_names}
        functions.update(*(loop.functions for loop in self.loops if isinstance(loop, Executor)))
        heartbeat = Heartbeat(database.context.new_id(), self._queue_names, functions)

        async def write(work: Callable[[AppConnection], None]) -> None:
            try:
                await database.transact(work, needs_transaction=False)
            except Exception as e:  # noqa: BLE001  # the next heartbeat follows
                report_failure(self._on_event, "heartbeat", e)

        pending_write = asyncio.ensure_future(write(heartbeat.write))
        try:
            while True:
                await asyncio.shield(pending_write)
                await asyncio.sleep(HEARTBEAT_S)
                if database.is_postgres:
                    await write(lambda db: end_stuck_sessions(db.conn))
                pending_write = asyncio.ensure_future(write(heartbeat.write))
        finally:
            with suppress(TimeoutError):
                async with asyncio.timeout(_DEREGISTER_S):
                    # A heartbeat in progress could insert the row again after its removal.
                    await pending_write
                    await write(heartbeat.end)

    async def _mark_end(self) -> None:
        """Advance the database's counter, so that restoring any earlier backup is detected."""
        for watcher in self._watchers:
            with suppress(StorageError, TimeoutError):  # an outage must not delay the shutdown
                await asyncio.wait_for(watcher.run_once(), _LAST_MARK_S)

    def _listen(self, stack: ExitStack, dispatcher: Dispatcher) -> None:
        runtime = self._runtime
        if runtime is None or runtime.is_in_harness or not self._database.is_postgres:
            return
        own_sender = runtime.notifier.sender
        loop = asyncio.get_running_loop()
        # A worker with only some queues never rests. Tasks of other queues cause its empty claims,
        # so those do not show that another worker gets its work.
        wake = dispatcher.wake_unless_resting if self._serves_all_queues else self.wake

        def on_notification(sender: str) -> None:
            if sender != own_sender:
                with suppress(RuntimeError):  # the listener's thread can outlive the loop
                    loop.call_soon_threadsafe(wake)

        stack.enter_context(listen(self._database, on_notification))

    async def _close(self) -> None:
        """Close the resources that the worker's polling loops hold, such as broker connections."""
        for loop in self.loops:
            close = getattr(loop, "close", None)
            if close is not None:
                await close()

    async def run_until_idle(self, *, rounds_max: int = 1000) -> int:
        """Run background work until none is due, and return the number of items processed.

        ``landed worker --once`` and tests use this method. Work that is due later stays in the
        queue.
        """
        total = await self._run_suspects()
        for _ in range(rounds_max):
            processed = 0
            with suppress_spans():
                for loop in (*self._watchers, *self.loops):
                    processed += await loop.run_once()
            total += processed
            if processed == 0 or self._worker_run.is_stopping:
                break
        for loop in self.loops:
            if isinstance(loop, ReaderLoop):  # it reads in the background
                await loop.close()
        return total

    @property
    def is_stopping(self) -> bool:
        """Whether ``stop`` has been called."""
        return self._worker_run.is_stopping

    def report_longest_work(self, report: Callable[[float], None]) -> None:
        """Report the longest timeout of what may be running, plus the grace period, now and at each change.

        :meta private:
        """

        def on_change() -> None:
            report(_find_longest_timeout_s(self.loops) + self._worker_run.grace.short_s)

        for loop in self.loops:
            if isinstance(loop, TaskRunner):
                loop.on_timeout_change = on_change
        on_change()

    @property
    def longest_grace_s(self) -> float:
        """The most seconds for which ``run`` waits for running work after ``stop``.

        :meta private:
        """
        grace = self._worker_run.grace
        policies = [runner.running.shutdown for runner in self._list_runners()]
        return max([grace.short_s, *(policy.longest_grace(grace) for policy in policies)])
