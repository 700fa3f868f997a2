"""Records a run that has not succeeded: asks rules/transitions.py what follows, logs it, and stores it."""

from __future__ import annotations

import asyncio
import random
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from typing import Final, assert_never
from uuid import UUID

from msgspec.structs import replace
from sqlalchemy import select

from landed.base.backoff import BACKOFF_MAX_S
from landed.base.errors import StorageError
from landed.base.instrumentation import EventCallback
from landed.base.redaction import prepare_error
from landed.base.task_errors import RetryTransactionError, RunAgain, Snooze
from landed.base.times import to_unix_us
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.connections.failures import is_lock_timeout, is_outage
from landed.db.schema.tables import tasks as task_rows
from landed.incidents import store as incidents
from landed.incidents.kinds import IncidentKind
from landed.jobs.execution import decisions
from landed.jobs.execution.loaded_task import ClaimedTask, LoadedTask
from landed.jobs.execution.non_atomic_caller import STORE_RETRY_S
from landed.jobs.execution.reports import (
    NEVER_ENDED_TEXT,
    FailureLogEntry,
    describe_ending,
    format_traceback,
)
from landed.jobs.rules import endings, transitions
from landed.jobs.rules.decisions import Counts, Decision, Park, Requeue
from landed.queue.dispatch.leases import LEASE_S
from landed.queue.store import claims, failed_attempts
from landed.queue.store.last_endings import LastEnding, read_ending
from landed.runtime.functions.options import FunctionLimits
from landed.runtime.functions.registry import Registration
from landed.runtime.functions.signatures import TIMEOUT_S

TRIES_MAX: Final = 10
"""The failed attempts after which an incident is opened."""
_REMEMBERED_CRASHES_MAX: Final = 1_000


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskSettings:
    """The default concurrency, retry and timeout settings of jobs, handlers and ``done`` functions."""

    concurrency: int = 8
    """Shared by all functions without ``concurrency=``. SQLite has one writer and runs one at a time."""
    tries_max: int = TRIES_MAX
    limit_s: float = TIMEOUT_S
    """The timeout of an attempt. On PostgreSQL it also limits each statement, and each pause between two."""
    takeover_s: float = LEASE_S
    """The length of a lease."""
    backoff_us: int = 1_000_000
    backoff_max_us: int = int(BACKOFF_MAX_S * 1_000_000)

    def timeout_of(self, registration: Registration) -> float:
        """Return a function's timeout in seconds."""
        return registration.limits.timeout_s or self.limit_s

    def policy_of(self, task: ClaimedTask) -> transitions.RetryPolicy:
        """Return the options of a task's function that decide about its retries."""
        return self.policy_for(
            task.registration.limits, is_unsafe_to_repeat=task.is_unsafe_to_repeat
        )

    def policy_for(
        self, limits: FunctionLimits, *, is_unsafe_to_repeat: bool
    ) -> transitions.RetryPolicy:
        """Return a function's options, completed with these settings."""
        retry_on: tuple[type[BaseException], ...] = (BaseException,)
        if is_unsafe_to_repeat and limits.retries == 0:
            retry_on = ()  # not even after an outage, which uses no retry
        elif limits.retry_on is not None:
            retry_on = RunAgain, *limits.retry_on
        return transitions.RetryPolicy(
            attempts_max=self.tries_max if limits.retries is None else limits.retries + 1,
            has_own_retries=limits.retries is not None,
            own_backoff_s=limits.backoff_s,
            backoff_us=self.backoff_us,
            backoff_max_us=self.backoff_max_us,
            is_unsafe_to_repeat=is_unsafe_to_repeat,
            retry_on=retry_on,
        )


def _label_of(ending: endings.Ending, decision: Decision) -> str:
    """Return the outcome of a run in metrics."""
    if isinstance(ending, endings.TimedOut):
        return "overdue"
    if isinstance(decision, Park):
        return decision.opens.value
    is_failure = isinstance(decision, Requeue) and decision.counts is Counts.ATTEMPT
    return "failed" if is_failure else "deferred"


class FailureRecorder:
    """A recorder that turns each ``Ending`` of a task into a decision, and stores that."""

    def __init__(
        self,
        database: Database,
        *,
        owner: str,
        settings: TaskSettings,
        rng: random.Random,
        on_event: EventCallback,
        abandon: Callable[[list[claims.Claim], BaseException], None],
    ) -> None:
        self._database = database
        self._owner = owner
        self._settings = settings
        self._rng = rng
        self._on_event = on_event
        self._abandon = abandon
        self._reported_crashes: deque[tuple[UUID, int]] = deque(maxlen=_REMEMBERED_CRASHES_MAX)
        """Task ids with their counts of claims. Each poll claims a waiting suspect again, which is no new crash."""

    # --- Before a run

    async def mark_last(self, loaded: Sequence[LoadedTask]) -> list[LoadedTask]:
        """Return the tasks with ``is_last`` set. The function may rely on it, so it is decided before the run."""
        marked = []
        for task in loaded:
            history, policy = decisions.read_history(task.claim), self._settings.policy_of(task)
            age_us = None
            if transitions.needs_incident_age(history, policy):
                age_us = await self._database.read(
                    partial(
                        incidents.age_us,
                        subject_id=task.row.task_id,
                        kind=IncidentKind.STILL_FAILING,
                    )
                )
            is_last = transitions.is_last_attempt(replace(history, incident_age_us=age_us), policy)
            marked.append(replace(task, incident_age_us=age_us, is_last=is_last))
        return marked

    def refuse_start(self, task: LoadedTask) -> endings.Ending | None:
        """Return why a task must not start, or ``None`` if it may."""
        history = decisions.read_history(task.claim)
        return transitions.refuse_start(history, self._settings.policy_of(task))

    # --- Endings

    async def record(
        self, batch: Sequence[LoadedTask], ending: endings.Ending, started_ms: float
    ) -> str:
        """Log and store how a run has ended, in a transaction of its own. Return its label in metrics.

        ``started_ms`` is on the monotonic clock. Only ``PartlySaved`` and ``AfterMail`` can end several tasks.
        """
        task = batch[0]
        decision = self._decide(task, ending)
        assert decision is not None
        report = self._report(task, ending, started_ms, is_parked=isinstance(decision, Park))

        def write(db: AppConnection) -> None:
            # A Snooze may name a time, and this transaction may have waited. So it is decided again.
            if isinstance(ending, endings.Snoozed):
                since_us = task.row.attempts and failed_attempts.since_last_us(db, task.row.task_id)
                self.write(db, task, replace(ending, since_failure_us=since_us))
            else:
                for member in batch:
                    decisions.apply(db, member.claim, decision, report)

        is_locked = isinstance(ending, endings.TimedOut) and ending.is_row_locked
        is_unsafe = isinstance(ending, endings.AfterMail)
        lock_wait_s = self._settings.timeout_of(task.registration) if is_locked or is_unsafe else 0
        await self._store(task, write, lock_wait_s, is_unsafe=is_unsafe or task.is_unsafe_to_repeat)
        return _label_of(ending, decision)

    def write(self, db: AppConnection, task: ClaimedTask, ending: endings.Ending) -> None:
        """Store an ending in the caller's transaction, without logging it."""
        if (decision := self._decide(task, ending)) is not None:
            decisions.apply(db, task.claim, decision, describe_ending(task, ending, self._owner))

    def _decide(self, task: ClaimedTask, ending: endings.Ending) -> Decision | None:
        age_us = task.incident_age_us if isinstance(task, LoadedTask) else None
        history = decisions.read_history(task.claim, age_us)
        now = transitions.Now(self._database.context.wall_us())
        if task.registration.schedule is not None and task.registration.has_equal_ticks:
            moment = datetime.fromtimestamp(now.unix_us / 1_000_000, UTC)
            tick = next(task.registration.schedule.ticks_after(moment))
            now = now._replace(until_tick_us=to_unix_us(tick) - to_unix_us(moment))
        return transitions.decide(ending, history, self._settings.policy_of(task), now, self._rng)

    def _report(
        self, task: LoadedTask, ending: endings.Ending, started_ms: float, *, is_parked: bool
    ) -> decisions.FailureReport:
        """Log an ending, and return its texts. If the function has failed, they include the attempt."""
        report = describe_ending(task, ending, self._owner)
        ended_ms = self._database.monotonic_ms()
        attempt = failed_attempts.FailedAttempt(report.error, started_ms, ended_ms, self._owner)
        match ending:
            case endings.Outage(error) if not is_parked:
                self.report_outage(task, error)
            case endings.NotStarted(error, is_missing=False):  # it got no connection
                self.report_outage(task, error)
            case endings.NotStarted() | endings.LostRun() | endings.KeepsCrashing():
                self._log(task, report.error)
            case endings.TimedOut():
                self._log(task, report.error)
                return report._replace(attempt=attempt)
            case (
                endings.Raised(error)
                | endings.PartlySaved(error)
                | endings.AfterMail(error)
                | endings.Outage(error)
            ):
                self._log(task, report.error, error)
                return report._replace(attempt=attempt._replace(traceback=format_traceback(error)))
            case (
                endings.Snoozed()
                | endings.Conflict()
                | endings.Overdue()
                | endings.Unreadable()
                | endings.KeyMissing()
                | endings.HeldBack()
                | endings.CutOff()
                | endings.NeverEnded()
                | endings.LeaseExpired()
            ):
                pass  # it is routine, or the code that has detected it logs it
            case _:
                assert_never(ending)
        return report

    async def _store(
        self,
        task: LoadedTask,
        write: Callable[[AppConnection], object],
        lock_wait_s: float,
        *,
        is_unsafe: bool,
    ) -> None:
        locked_until_ms = self._database.monotonic_ms() + lock_wait_s * 1000

        def write_if_held(db: AppConnection) -> None:
            # A task with atomic=False holds no row lock. Only its lease shows that no other worker runs it.
            if claims.lock_if_held(db.conn, task.claim):
                incidents.close_subjects(
                    db, [task.row.task_id], only=IncidentKind.OVERDUE, note="its attempt has ended"
                )
                write(db)

        while True:
            try:
                await self._database.transact(write if task.is_atomic else write_if_held)
            except StorageError as e:
                if is_lock_timeout(e) and self._database.monotonic_ms() < locked_until_ms:
                    continue
                self._on_event("handling.unrecorded", {"why": str(e)})
                if is_unsafe and (is_outage(e) or not e.is_outcome_known):
                    # Only this process knows how the run has ended. If it gave up, the run would count as lost.
                    await asyncio.sleep(STORE_RETRY_S)
                    continue
                self._abandon([task.claim], e)
            return

    # --- Endings that need more than the task's row

    async def record_expired_lease(self, task: ClaimedTask, *, is_admitted: bool) -> claims.Claim:
        """Open an incident if a claimed task keeps losing its worker, and return its current claim.

        This does not wait for the task's next run, because all suspects with fewer crashes run first.
        """
        claim, ending = task.claim, endings.LeaseExpired(is_admitted)
        crash = claim.task_id, claim.claims
        decision = self._decide(task, ending)
        if decision is None or crash in self._reported_crashes:
            return claim
        report = describe_ending(task, ending, self._owner)
        write = partial(decisions.apply, claim=claim, decision=decision, report=report)
        if not await self._database.transact(write):
            return claim
        self._reported_crashes.append(crash)
        # A success closes a task's incidents only if its claim has an error, so the claim must have this one.
        return replace(
            claim, row=replace(claim.row, last_error=report.error, ending=report.ending.value)
        )

    def record_held_back(
        self,
        db: AppConnection,
        task: LoadedTask,
        *,
        is_persistent: bool,
        delay_s: float = 0,
        previous_id: UUID | None = None,
    ) -> None:
        """Put back a task that overdue threads keep from starting. ``previous_id`` was held back before it."""
        task_id = task.row.task_id
        if not claims.lock_held(db.conn, [task.claim]):
            return
        has_id = task_rows.c.task_id.in_([task_id, previous_id or task_id])
        rows = db.conn.execute(select(*task_rows.c["ending", "last_error"]).where(has_id)).all()
        ending = endings.HeldBack(
            delay_us=int(delay_s * 1_000_000),
            is_persistent=is_persistent,
            is_repeat=any(read_ending(*row) is LastEnding.HELD_BACK for row in rows),
        )
        self.write(db, task, ending)

    def record_never_ended(self, db: AppConnection, task: LoadedTask) -> None:
        """Count a crash of a task whose thread is still stuck when its worker stops."""
        task_id, ending = task.row.task_id, LastEnding.NEVER_ENDED
        now_ms = self._database.monotonic_ms()
        attempt = failed_attempts.FailedAttempt(
            NEVER_ENDED_TEXT,
            now_ms,
            now_ms,
            self._owner,
            outcome=failed_attempts.INTERRUPTED,
            ending=ending,
        )
        failed_attempts.record(db, task_id, attempt)
        times = failed_attempts.count_interrupted(db, task_id, ending)
        self.write(db, task, endings.NeverEnded(times))

    async def record_overdue(self, task: LoadedTask, timeout_s: float) -> None:
        """Open an incident about a ``def`` that keeps running after its timeout.

        Raises:
            StorageError: The database failed.
        """
        ending = endings.Overdue(timeout_s)

        def write(db: AppConnection) -> None:
            if claims.lock_if_held(db.conn, task.claim):
                self.write(db, task, ending)

        if not self._database.is_shared_connection:  # the function may be using a test's connection
            await self._database.transact(write)
        self._log(task, describe_ending(task, ending, self._owner).error)

    # --- Failures that are only logged

    def report_batch(self, batch: Sequence[LoadedTask], error: BaseException) -> None:
        """Log the failure of a batch. Nothing is stored, because it is not known which task caused it."""
        if isinstance(error, Snooze):
            return
        if type(error) is TimeoutError:
            text = "The handler exceeded its timeout."
        else:
            text = prepare_error(error)
        if isinstance(error, RetryTransactionError):
            text += " If this is frequent, sort the items by the rows that they lock."
        entry = FailureLogEntry(f"a batch of {len(batch)}, whose tasks now run alone", text, error)
        self._on_event("handling.failed", {"handler": batch[0].registration.name, "error": entry})

    def report_outage(self, task: LoadedTask, error: BaseException) -> None:
        """Log that the database was unavailable for a task, which is no failure of its function."""
        first_line = prepare_error(str(error)).partition("\n")[0]
        detail = f"{task.name} is retried later: {first_line}"[:500]
        self._on_event("worker.storage_failed", {"queue": task.claim.queue, "detail": detail})

    def _log(self, task: LoadedTask, error: str, cause: BaseException | None = None) -> None:
        entry = FailureLogEntry(task.call.subject, error, cause)
        emit = partial(self._on_event, "handling.failed", {"handler": task.name, "error": entry})
        if task.scope is None:
            emit()
        else:
            task.scope.report(emit)
