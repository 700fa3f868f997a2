"""The worker loop for event handlers, jobs and ``done`` functions.

A handler's changes, the effects it enqueued, and the mark that it is done commit together or not at all
(rule H21): see running.py. failed_jobs.py decides what follows a failure.
"""

from __future__ import annotations

import random
from collections import Counter
from typing import Final

from sqlalchemy.exc import DBAPIError, SQLAlchemyError

from landed.effects.database.ledger_database import WorkerDatabase
from landed.effects.database.session import AppConnection, is_retryable
from landed.effects.declaring.registry import Registry
from landed.effects.errors import RetryTransactionError
from landed.effects.queue import schedule
from landed.effects.queue.agent import QueueAgent, WorkerRun
from landed.effects.queue.leases import Leases
from landed.shared.errors import ConfigurationError, StorageError
from landed.shared.instrumentation import EventCallback, ignore_event
from landed.webhooks.handling.failed_jobs import FailedJobs
from landed.webhooks.handling.in_session import HandlerError
from landed.webhooks.handling.jobs import Job, load
from landed.webhooks.handling.running import HandlerRunner
from landed.webhooks.handling.settings import HandlingSettings
from landed.webhooks.handling.slots import SlotPool, Slots
from landed.webhooks.records.receipts import HANDLE_QUEUE

_SCAN_PAUSE_FACTOR: Final = 4
"""A filtered claim that finds nothing has scanned the whole backlog. Pause this many times as long."""


class HandlerAgent(QueueAgent[Job]):
    """Claims work from the ``handle`` queue and runs each item in a transaction of its own."""

    def __init__(
        self,
        database: WorkerDatabase,
        registry: Registry,
        *,
        owner: str,
        note: EventCallback = ignore_event,
        chance: random.Random,
        settings: HandlingSettings | None = None,
    ) -> None:
        self._settings = HandlingSettings() if settings is None else settings
        is_sqlite = database.engine.dialect.name == "sqlite"
        self._slots = Slots(registry, self._settings, is_serial=is_sqlite)
        super().__init__("handling", slots=self._slots.capacity, note=note)
        self._database = database
        self._registry = registry
        self._owner = owner
        self._leases = Leases(database, lease_s=self._settings.takeover_s)
        self._runner = HandlerRunner(database, note=note)
        self._failed = FailedJobs(database, settings=self._settings, chance=chance, note=note)
        self._paused_scan: tuple[schedule.Destinations, float] | None = None

    def room(self, held: int) -> int:
        del held  # counted per pool
        return self._slots.room()

    async def run(self, worker_run: WorkerRun) -> None:
        async with self._leases.kept():
            await super().run(worker_run)

    async def run_once(self) -> int:
        async with self._leases.kept():
            return await super().run_once()

    async def take(self, limit: int) -> list[Job]:
        """Claim due work of the functions that have a free slot, and load it."""
        claimed_ms = self._database.monotonic_ms()
        only = self._slots.claimable()
        paused = self._paused_scan
        if paused is not None and paused[0] == only and claimed_ms < paused[1]:
            return []

        def claim(db: AppConnection) -> list[Job]:
            claims = schedule.claim(
                db,
                queue=HANDLE_QUEUE,
                owner=self._owner,
                limit=limit,
                lease_us=int(self._settings.takeover_s * 1_000_000),
                is_idle=self.is_idle,
                only=only,
            )
            if not claims:
                return []
            loaded = load(db, self._registry, claims, claimed_ms=claimed_ms, note=self._note)
            return self._release_excess(db, loaded)

        jobs = await self._database.transact(claim, is_durable=False)
        if self._slots.is_throttling and not jobs:
            now_ms = self._database.monotonic_ms()
            self._paused_scan = only, now_ms + (now_ms - claimed_ms) * _SCAN_PAUSE_FACTOR
        for job in jobs:
            self._slots.pool_of(job.handler).held += 1
        self._leases.hold([job.claim for job in jobs])
        self.is_alone = any(job.claim.expired_leases for job in jobs)
        return jobs

    def _release_excess(self, db: AppConnection, jobs: list[Job]) -> list[Job]:
        """Return the jobs that fit their pools. The others keep their place in the queue."""
        added: Counter[SlotPool] = Counter()
        kept, excess = [], []
        for job in jobs:
            pool = self._slots.pool_of(job.handler)
            added[pool] += 1
            if pool.held + added[pool] <= pool.capacity:
                kept.append(job)
            else:
                excess.append(job.claim)
        schedule.release(db.conn, excess)
        return kept

    async def work(self, job: Job) -> None:
        """Wait for a slot, then run the job. After a long wait, leave it to another worker instead."""
        pool = self._slots.pool_of(job.handler)
        try:
            async with pool.running:
                waited_s = (self._database.monotonic_ms() - job.claimed_ms) / 1000
                if waited_s > self._settings.limit_s:
                    await self._failed.give_back(job)
                else:
                    await self._handle(job)
        finally:
            pool.held -= 1
            self._leases.let_go([job.claim])

    async def _handle(self, job: Job) -> None:
        started_ms = self._database.monotonic_ms()
        outcome = await self._attempt(job)
        seconds = (self._database.monotonic_ms() - started_ms) / 1000
        self._note(
            "handling.ended",
            {"handler": job.handler.name, "outcome": outcome, "seconds": seconds},
        )

    async def _attempt(self, job: Job) -> str:
        """Run the handler and record a failure. Return the outcome, for metrics."""
        if self._failed.keeps_crashing(job):
            return await self._failed.ended_its_process(job)
        timeout_s = job.handler.limits.timeout_s or self._settings.limit_s
        try:
            return "done" if await self._runner.run(job, timeout_s=timeout_s) else "done_before"
        except TimeoutError:
            await self._failed.overdue(job, timeout_s)
            return "overdue"
        except HandlerError as e:
            return await self._failed.refused(job, e.cause)
        except RetryTransactionError as e:
            return await self._failed.put_off(job, f"the database asked to begin again: {e}")
        except StorageError as e:
            return await self._record_storage_error(job, e)
        except (SQLAlchemyError, ConfigurationError) as e:
            return await self._failed.refused(job, e)

    async def _record_storage_error(self, job: Job, error: StorageError) -> str:
        if not error.is_outcome_known:
            # The next run either finds the done mark or runs the handler again (crash-8).
            return "unknown"
        if isinstance(error.__cause__, DBAPIError) and is_retryable(error.__cause__):
            return await self._failed.put_off(job, str(error))
        return await self._failed.refused(job, error)
