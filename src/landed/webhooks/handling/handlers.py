"""The agent that has events, settlements and jobs handled: claims them, and says what is handled together.

What a handler wrote, the effects it asked for, and the mark that it is done commit together or not at all
(rule H21): see running.py. What follows a failure is in failed_jobs.py.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Mapping, Sequence
from uuid import UUID

from sqlalchemy.exc import DBAPIError, SQLAlchemyError

from landed.effects.database.ledger_database import LedgerDatabase
from landed.effects.database.session import LedgerConnection, is_retryable
from landed.effects.errors import RetryTransactionError
from landed.effects.queue import schedule
from landed.effects.queue.agent import QueueAgent, WorkerRun
from landed.effects.queue.leases import Leases
from landed.effects.records import effects
from landed.effects.transactions.under_session import NotSharedError
from landed.shared.errors import ConfigurationError, LandedError, StorageError
from landed.shared.instrumentation import Note, forget
from landed.webhooks.declaring.registry import Registry
from landed.webhooks.handling.durations import GROUP_MAX, HandlerDurations
from landed.webhooks.handling.failed_jobs import FailedJobs
from landed.webhooks.handling.in_session import HandlerError, InSession
from landed.webhooks.handling.jobs import Job, load
from landed.webhooks.handling.running import HandlerRunner
from landed.webhooks.handling.settings import HandlingSettings
from landed.webhooks.records.receipts import HANDLE_QUEUE


class HandlerAgent(QueueAgent[Sequence[Job]]):
    """The agent of the queue ``handle``.

    Quick handlings of different keys share one transaction. If anything at all goes wrong with such
    a group, nothing of it was kept, and each of it is handled alone.
    """

    def __init__(
        self,
        database: LedgerDatabase,
        registry: Registry,
        *,
        owner: str,
        note: Note = forget,
        chance: random.Random,
        settings: HandlingSettings | None = None,
    ) -> None:
        self._settings = HandlingSettings() if settings is None else settings
        super().__init__("handling", slots=2 * GROUP_MAX, note=note)
        self._database = database
        self._registry = registry
        self._owner = owner
        self._leases = Leases(database, lease_s=self._settings.takeover_s)
        self._runner = HandlerRunner(database, registry, limit_s=self._settings.limit_s, note=note)
        self._failed = FailedJobs(database, settings=self._settings, chance=chance, note=note)
        is_sqlite = database.engine.dialect.name == "sqlite"
        self._durations = HandlerDurations(is_serial=is_sqlite)
        self._at_once = asyncio.Semaphore(1 if is_sqlite else self._settings.concurrency)
        # One group at a time: two of them could wait for each other's rows.
        self._together = asyncio.Lock()

    def room(self, held: int) -> int:
        """More than is handled at once, so that nobody waits for a claim, and more of what is quick.

        Nothing until half of it is free: claimed one by one, they would be handled one by one.
        """
        all_ = min(self.slots, max(self._settings.batch, 2 * self._durations.fitting()))
        free = all_ - held
        return free if 2 * free >= all_ else 0

    def size(self, jobs: Sequence[Job]) -> int:
        return len(jobs)

    async def run(self, worker_run: WorkerRun) -> None:
        async with self._leases.kept():
            await super().run(worker_run)

    async def run_once(self) -> int:
        async with self._leases.kept():
            return await super().run_once()

    async def take(self, limit: int) -> list[Sequence[Job]]:
        """Claim what is due, read what it takes to handle it, and say what goes together."""
        claimed_ms = self._database.monotonic_ms()

        def _work(db: LedgerConnection) -> list[Job]:
            claims = schedule.claim(
                db,
                queue=HANDLE_QUEUE,
                owner=self._owner,
                limit=min(limit, GROUP_MAX),
                lease_us=int(self._settings.takeover_s * 1_000_000),
                is_idle=self.is_idle,
            )
            if not claims:
                return []
            return load(db, self._registry, claims, claimed_ms=claimed_ms, note=self._note)

        jobs = await self._database.transact(_work, is_durable=False)
        self._leases.hold([job.claim for job in jobs])
        self.is_alone = any(job.claim.lost for job in jobs)
        return self._durations.grouped(jobs)

    async def work(self, jobs: Sequence[Job]) -> None:
        """Handle some events and settlements, together if that goes well."""
        try:
            async with self._at_once:
                late = [job for job in jobs if self._held_s(job) > self._settings.limit_s]
                if late:
                    await self._failed.give_back(late)
                on_time = [job for job in jobs if job not in late] if late else jobs
                if len(on_time) > 1 and await self._is_handled_together(on_time):
                    return
                for job in on_time:
                    await self._handle(job)
        finally:
            self._leases.let_go([job.claim for job in jobs])

    def _held_s(self, job: Job) -> float:
        return (self._database.monotonic_ms() - job.claimed_ms) / 1000

    # --- Together -------------------------------------------------------------------------------

    async def _is_handled_together(self, jobs: Sequence[Job]) -> bool:
        """Handle several in one transaction; False if nothing of it was kept, or nobody knows."""
        async with self._together:
            started_ms = self._database.monotonic_ms()
            try:
                is_gathering = self._durations.may_gather(jobs)
                handled = await self._runner.run(jobs, is_gathering=is_gathering, tries_max=1)
            except effects.NotNewError:
                self._durations.asks_again(jobs)
                self._note("handling.split", {"jobs": len(jobs), "why": "NotNewError"})
                return False
            except NotSharedError as e:
                self._durations.keep_alone(str(e))
                self._note("handling.split", {"jobs": len(jobs), "why": "NotSharedError"})
                return False
            except (TimeoutError, HandlerError, LandedError, SQLAlchemyError) as e:
                self._note("handling.split", {"jobs": len(jobs), "why": type(e).__name__})
                return False
        self._ended(jobs, handled, started_ms)
        return True

    # --- Alone ----------------------------------------------------------------------------------

    async def _handle(self, job: Job) -> None:
        started_ms = self._database.monotonic_ms()
        outcome = "done"
        if job.claim.lost and job.row.tries >= self._settings.tries_max:
            self._note_ended(job, await self._failed.ended_its_process(job), 0.0)
            return
        try:
            handled = await self._runner.run([job])
        except TimeoutError:
            outcome = "overdue"
            await self._failed.overdue(job)
        except HandlerError as e:
            outcome = await self._failed.refused(job, e.cause)
        except RetryTransactionError as e:
            outcome = "put_off"
            await self._failed.put_off(job, f"the database asked to begin again: {e}")
        except StorageError as e:
            if not e.is_outcome_known:
                # Perhaps it is kept: the next run finds the done-mark, or handles it (crash-8).
                outcome = "unknown"
            elif isinstance(e.__cause__, DBAPIError) and is_retryable(e.__cause__):
                outcome = "put_off"
                await self._failed.put_off(job, str(e))
            else:
                outcome = await self._failed.refused(job, e)
        except (SQLAlchemyError, ConfigurationError) as e:
            outcome = await self._failed.refused(job, e)
        else:
            self._ended([job], handled, started_ms)
            return
        seconds = (self._database.monotonic_ms() - started_ms) / 1000
        self._durations.forget(job)
        self._note_ended(job, outcome, seconds)

    def _ended(self, jobs: Sequence[Job], handled: Mapping[UUID, float], started_ms: float) -> None:
        """Take note of a transaction that has committed."""
        # The time of a handler in a session includes its transaction's.
        if not isinstance(jobs[0].handler.function, InSession):
            took_s = (self._database.monotonic_ms() - started_ms) / 1000 - sum(handled.values())
            self._durations.add_transaction(took_s, is_shared=len(jobs) > 1)
        for job in jobs:
            seconds = handled.get(job.row.outbox_id)
            if seconds is not None:
                self._durations.add(job, seconds)
            self._note_ended(job, "done_before" if seconds is None else "done", seconds or 0.0)

    def _note_ended(self, job: Job, outcome: str, seconds: float) -> None:
        self._note(
            "handling.ended",
            {"handler": job.handler.name, "outcome": outcome, "seconds": seconds},
        )
