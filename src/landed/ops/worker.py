"""Assembly of a worker from the loops of an application's queues.

Workers need no leader election. Any number of them may process any queues.
"""

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Iterable, Sequence

from landed._internal.errors import ConfigurationError
from landed._internal.instrumentation import EventCallback
from landed.db.database import WorkerDatabase
from landed.effects.context import WorkerContext
from landed.effects.executor import Executor
from landed.effects.rate_limit import RateLimiter
from landed.effects.reconciler import AttemptRecovery, Reconciler
from landed.inbox.handlers import HandlerAgent, Scheduler
from landed.inbox.reader import ReaderLoop
from landed.inbox.retention import check_retention
from landed.inbox.tasks import HandlingSettings
from landed.ops.housekeeping import Housekeeper
from landed.ops.replay import ReplayAgent
from landed.outbox.publisher import publishers
from landed.worker.loops import GRACE_S, Loop, Wakeup, WorkerRun, run
from landed.worker.runtime import Runtime


def create_worker(
    runtime: Runtime,
    *,
    queues: Iterable[str] | None = None,
    concurrency: int | None = None,
    grace_s: float = GRACE_S,
) -> Worker:
    """Return a worker for a prepared runtime. The lifespan, ``landed worker`` and the harness all use this.

    Raises:
        ConfigurationError: A queue does not exist, or a retention period is too short.
    """
    borrowed = runtime.borrowed
    context = WorkerContext(
        engine=runtime.engine if borrowed is None else borrowed.engine,
        app_context=runtime.app_context,
        registry=runtime.registry,
        worker=f"{socket.gethostname()}/{os.getpid()}",
        note=runtime.note,
        rng=runtime.rng,
        make_database=WorkerDatabase if borrowed is None else lambda *_: borrowed,
    )
    agents = create_loops(context, queues=queues, slots=concurrency)
    return Worker(agents, note=runtime.note, grace_s=grace_s, wake_up=runtime.wakeup)


def create_loops(
    worker_context: WorkerContext, *, queues: Iterable[str] | None = None, slots: int | None = None
) -> list[Loop]:
    """Return the loops of an application's queues.

    Args:
        worker_context: The state that the loops share.
        queues: The queues to process, or ``None`` for all. ``effect`` includes every
            ``effect:NAME``.
        slots: The slots that handlers and jobs share, and an upper bound on the attempts per
            recipient.

    Raises:
        ConfigurationError: A queue does not exist, or a retention period is too short.
    """
    check_retention(worker_context.registry)
    agents: list[Loop] = [
        HandlerAgent(
            worker_context.database,
            worker_context.registry,
            owner=worker_context.worker,
            note=worker_context.note,
            rng=worker_context.rng,
            settings=None
            if slots is None
            else HandlingSettings(concurrency=slots, batch=2 * slots),
        ),
        *publishers(
            worker_context.database,
            worker_context.registry,
            owner=worker_context.worker,
            rng=worker_context.rng,
            note=worker_context.note,
        ),
    ]
    if worker_context.registry.schedules:
        agents.insert(0, Scheduler(worker_context.database, worker_context.registry))
    agents[:0] = [build(worker_context) for build in worker_context.registry.agent_factories]
    rate_limiters: list[RateLimiter] = []
    for recipient in sorted(worker_context.registry.recipients):
        rate_limiter = RateLimiter(
            recipient,
            worker_context.registry.recipients[recipient],
            clock=worker_context.app_context.clock,
            rng=worker_context.rng,
            worker_settings=worker_context.worker_settings,
            note=worker_context.note,
            type_limits={
                kind.name: kind.limits.concurrency
                for kind in worker_context.registry.effect_types_of(recipient)
                if kind.limits.concurrency is not None
            },
        )
        rate_limiters.append(rate_limiter)
        agents.append(Executor(worker_context, recipient, rate_limiter, slots=slots))
        agents.append(Reconciler(worker_context, recipient, rate_limiter, slots=slots))
    agents += [
        AttemptRecovery(worker_context),
        ReplayAgent(worker_context),
        Housekeeper(worker_context, rate_limiters),
    ]
    return agents if queues is None else select_loops(agents, tuple(queues))


def select_loops(agents: Sequence[Loop], queues: Sequence[str]) -> list[Loop]:
    """Return the loops of the named queues.

    Raises:
        ConfigurationError: A queue does not exist.
    """
    for queue in queues:
        if not any(_is_of(agent, queue) for agent in agents):
            available = ", ".join(sorted(queue_of(agent) for agent in agents))
            raise ConfigurationError(f"There is no queue {queue!r}. Available queues: {available}.")
    return [agent for agent in agents if any(_is_of(agent, queue) for queue in queues)]


def queue_of(agent: Loop) -> str:
    """Return the name of a loop's queue, as ``--queues`` accepts it."""
    return "handle" if agent.name == "handling" else agent.name


def _is_of(agent: Loop, queue: str) -> bool:
    name = queue_of(agent)
    if name == "cron" and queue == "handle":  # a worker that runs jobs also schedules them
        return True
    return name == queue or name.partition(":")[0] == queue


class Worker:
    """Runs worker loops concurrently.

    A loop that fails is restarted and does not stop the others.
    """

    def __init__(
        self,
        agents: Sequence[Loop],
        *,
        note: EventCallback,
        grace_s: float = GRACE_S,
        wake_up: Wakeup | None = None,
    ) -> None:
        self.agents = list(agents)
        self._wake_up = Wakeup() if wake_up is None else wake_up
        self._note = note
        self._worker_run = WorkerRun(grace_s=grace_s)

    def wake(self) -> None:
        """Poll the queues now instead of at the next interval."""
        self._worker_run.wake()

    def stop(self) -> None:
        """Stop claiming work.

        ``run`` returns when running work has finished or the grace period has ended.
        """
        self._note("worker.stopping", {"grace_s": self._worker_run.grace_s})
        self._worker_run.stop()

    async def run(self) -> None:
        """Process the queues until ``stop`` is called."""
        self._note("worker.started", {"queues": [queue_of(agent) for agent in self.agents]})
        try:
            with self._wake_up.heard(self._worker_run.hurry):
                await self._run_all()
        finally:
            await self._close()
        self._note("worker.stopped", {})

    async def _run_all(self) -> None:
        async with asyncio.TaskGroup() as group:
            for agent in self.agents:
                group.create_task(
                    run(agent, self._worker_run, note=self._note), name=f"agent {agent.name}"
                )

    async def _close(self) -> None:
        """Close the loops' resources, such as a sink's connections."""
        for agent in self.agents:
            close = getattr(agent, "close", None)
            if close is not None:
                await close()

    async def run_until_idle(self, *, rounds_max: int = 1000) -> int:
        """Run the loops until nothing is due, and return the number of processed items.

        ``landed worker --once`` and tests use this. Work that is due later stays in the queue.
        """
        total = 0
        for _ in range(rounds_max):
            done = 0
            for agent in self.agents:
                done += await agent.run_once()
            total += done
            if done == 0 or self._worker_run.is_stopping:
                break
        for agent in self.agents:
            if isinstance(agent, ReaderLoop):  # it reads in the background
                await agent.close()
        return total

    def health(self) -> dict[str, object]:
        """Return the document for ``/healthz``."""
        housekeeper = next((agent for agent in self.agents if isinstance(agent, Housekeeper)), None)
        return {
            "is_stopping": self._worker_run.is_stopping,
            "queues": [queue_of(agent) for agent in self.agents],
            "is_healthy": housekeeper is None or housekeeper.is_healthy,
            "alert_age_s": None if housekeeper is None else housekeeper.alert_age_s,
        }
