"""What follows a handling that failed: it comes again, waits for a person, or pauses its run."""

from __future__ import annotations

import random
from collections.abc import Callable

from landed.effects.database.ledger_database import WorkerDatabase
from landed.effects.database.session import AppConnection, jittered_us
from landed.effects.errors import (
    CeilingReachedError,
    OrderConflictError,
    PayloadMismatchError,
    ScheduleMismatchError,
)
from landed.effects.queue import outbox, reviews, schedule
from landed.effects.records.origins import run_of
from landed.shared.errors import StorageError
from landed.shared.instrumentation import EventCallback
from landed.webhooks.deliveries.classify import QuarantineReason
from landed.webhooks.handling.failures import FailedHandling, Failure, failure_of
from landed.webhooks.handling.jobs import LATER_US, Job
from landed.webhooks.handling.settings import HandlingSettings
from landed.webhooks.records import runs


class FailedJobs:
    """Records what becomes of failed handlings. The methods return it in a word, for metrics."""

    def __init__(
        self,
        database: WorkerDatabase,
        *,
        settings: HandlingSettings,
        chance: random.Random,
        note: EventCallback,
    ) -> None:
        self._database = database
        self._settings = settings
        self._chance = chance
        self._note = note

    async def overdue(self, job: Job, timeout_s: float) -> None:
        """Record that a handler exceeded its timeout."""
        await self._try_again(job, self._unraised(job, f"it ran longer than {timeout_s:g} s"))

    def keeps_crashing(self, job: Job) -> bool:
        """Return whether so many workers died with this job that it must not run again.

        A low ``retries`` does not count here: a worker may die for another reason, or before the job starts.
        """
        attempts_max = max(self._attempts_max(job), self._settings.tries_max)
        return job.claim.expired_leases > 0 and job.row.attempts >= attempts_max

    def _attempts_max(self, job: Job) -> int:
        retries = job.handler.limits.retries
        return self._settings.tries_max if retries is None else retries + 1

    async def ended_its_process(self, job: Job) -> str:
        """A handler ends its process each time."""
        failure = self._unraised(job, schedule.ENDED_ITS_PROCESS)
        return await self._set_aside(job, QuarantineReason.HANDLER_POISON, failure)

    async def refused(self, job: Job, cause: BaseException) -> str:
        """A handler failed: try again later, or set it aside."""
        failure = failure_of(cause, job.handler.name)
        self._note_failed(job, failure.error, cause)
        match cause:
            case PayloadMismatchError():
                return await self._set_aside(job, QuarantineReason.EFFECT_PAYLOAD_CONFLICT, failure)
            case ScheduleMismatchError():  # a retry would fail in the same way
                return await self._set_aside(job, QuarantineReason.HANDLER_POISON, failure)
            case OrderConflictError():
                return await self._set_aside(job, QuarantineReason.ORDER_CONFLICT, failure)
            case CeilingReachedError():
                await self._record(lambda db: self._pause_run(db, job, failure.error))
                return "run_paused"
            case _:
                return await self._try_again(job, failure)

    async def _try_again(self, job: Job, failure: Failure) -> str:
        """It comes again, ever later, until it is set aside."""
        if job.row.attempts + 1 >= self._attempts_max(job):
            return await self._set_aside(job, QuarantineReason.HANDLER_POISON, failure)

        def _later(db: AppConnection) -> None:
            outbox.note_failure(db.conn, job.row.outbox_id, failure.error, where=failure.where)
            delay_us = job.handler.limits.retry_delay_us(job.row.attempts, self._chance)
            if delay_us is None:
                delay_us = self._delay_us(job.row.attempts)
            self._give_back(db, job, delay_us=delay_us)

        await self._record(_later)
        return "failed"

    def _unraised(self, job: Job, error: str) -> Failure:
        """A failure that raised nothing."""
        self._note_failed(job, error)
        return Failure(error, None, reviews.cause_of(job.handler.name, error))

    def _note_failed(self, job: Job, error: str, cause: BaseException | None = None) -> None:
        failed = FailedHandling(job.about, error, cause)
        self._note("handling.failed", {"handler": job.handler.name, "error": failed})

    async def put_off(self, job: Job, error: str) -> str:
        """Not the handler's fault: it comes again, and no try is counted."""

        def _later(db: AppConnection) -> None:
            outbox.note_failure(db.conn, job.row.outbox_id, error, attempts=0)
            self._give_back(db, job, delay_us=self._delay_us(0))

        await self._record(_later)
        return "deferred"

    async def _set_aside(self, job: Job, reason: QuarantineReason, failure: Failure) -> str:
        """It waits for a person."""
        await self._record(lambda db: self._park(db, job, reason, failure))
        return reason.value

    def _park(
        self, db: AppConnection, job: Job, reason: QuarantineReason, failure: Failure
    ) -> None:
        """Set it aside: row, review, alert."""
        if not outbox.park(db, job.row.outbox_id, error=failure.error, where=failure.where):
            return
        reviews.open_review(
            db,
            reviews.Review(
                kind=reason.value,
                subject_kind=outbox.OUTBOX,
                subject_id=str(job.row.outbox_id),
                severity="warning" if reason is QuarantineReason.HANDLER_POISON else "critical",
                owner=job.owner,
                note=f"handler {job.handler.name}: {failure.error}",
                cause=failure.cause,
            ),
        )

    def _pause_run(self, db: AppConnection, job: Job, error: str) -> None:
        replay_id = run_of(job.row.origin)
        if replay_id is not None:
            runs.pause(db, replay_id, because=error)
        outbox.note_failure(db.conn, job.row.outbox_id, error, attempts=0)
        self._give_back(db, job, delay_us=LATER_US)

    async def give_back(self, job: Job) -> None:
        """Return a job that was not started to the queue."""
        await self._record(lambda db: self._give_back(db, job, delay_us=0))

    def _give_back(self, db: AppConnection, job: Job, *, delay_us: int) -> None:
        schedule.rearm(db, job.claim, delay_us=delay_us)

    def _delay_us(self, tries: int) -> int:
        return jittered_us(
            self._settings.backoff_us, tries, self._settings.backoff_max_us, self._chance
        )

    async def _record(self, work: Callable[[AppConnection], object]) -> None:
        """Record what became of a handling; if that fails too, its lease ends and it comes again."""
        try:
            await self._database.transact(work)
        except StorageError as e:
            self._note("handling.unrecorded", {"why": str(e)})
