"""Loading of claimed tasks, and the retry policy for those that fail.

A task is one pending call of an event handler, a job or a ``done`` function.
"""

from __future__ import annotations

import linecache
import logging
import random
import sysconfig
import traceback
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import Any, Final, NamedTuple
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace
from sqlalchemy import Connection, select

from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.instrumentation import EventCallback, SpanUpdater, span
from landed._internal.keys import PayloadUnreadableError, readable
from landed._internal.task_errors import (
    CeilingReachedError,
    OrderConflictError,
    PayloadMismatchError,
    ScheduleMismatchError,
)
from landed.db.connection import AppConnection, jittered_us
from landed.db.database import WorkerDatabase
from landed.db.statements import Prepared
from landed.db.tables import payloads, receipts
from landed.db.types import is_storable, storable
from landed.effects import records
from landed.inbox import runs
from landed.inbox.classification import Invalid, QuarantineReason
from landed.inbox.events import split_query
from landed.inbox.receipts import stored_headers
from landed.inbox.releases import report_unrunnable
from landed.worker import incidents, queue, tasks
from landed.worker.incidents import cause_digest, wait_for_key
from landed.worker.loops import LEASE_S
from landed.worker.registry import Handler, ReceivedEvent, Registry, TransportRef
from landed.worker.transactions import Cause, replay_id_of

# --- Default limits

TRIES_MAX: Final = 10
"""Attempts of a handler for one event before it becomes an incident (``handler_poison``)."""
LIMIT_S: Final = 30.0
"""A handler's timeout in seconds.

On PostgreSQL, it also limits each statement and the idle time between two.
"""
BACKOFF_US: Final = 1_000_000
BACKOFF_MAX_US: Final = 600_000_000


@dataclass(frozen=True, slots=True, kw_only=True)
class HandlingSettings:
    """The worker's defaults for functions that set no limits of their own."""

    batch: int = 16
    """The maximum number of claims.

    It exceeds ``concurrency``, so that a free slot never waits for a claim.
    """
    concurrency: int = 8
    """Shared by all functions without ``concurrency=``. SQLite has one writer and runs one at a time."""
    tries_max: int = TRIES_MAX
    limit_s: float = LIMIT_S
    takeover_s: float = LEASE_S
    """The lease duration in seconds.

    Other workers take over a killed worker's tasks after this time.
    """
    backoff_us: int = BACKOFF_US
    backoff_max_us: int = BACKOFF_MAX_US


# --- Stored events


class StoredEvent(Struct, frozen=True):
    """The receipt columns and the payload from which a ``ReceivedEvent`` is built."""

    receipt_id: UUID
    namespace: str
    source: str
    event_id: str
    type: str
    schema_version: str | None
    subject: str | None
    received_at: int
    occurred_at: int | None
    origin: str
    transport_ref: str | None
    body: Any
    headers: str | None


def stored_rows(conn: Connection, receipt_ids: Sequence[UUID]) -> Mapping[UUID, StoredEvent]:
    """Load receipts with their payloads in one statement, and return them by receipt id."""
    if not receipt_ids:
        return {}
    rows: Sequence[Any] = _STORED.execute(conn, ids=list(set(receipt_ids))).all()
    return {row[0]: StoredEvent(*row) for row in rows}


_STORED: Final = Prepared(
    lambda shape: (
        select(
            *(receipts.c[name] for name in StoredEvent.__struct_fields__[:-2]),
            payloads.c.body,
            payloads.c.headers,
        )
        .outerjoin(payloads, payloads.c.receipt_id == receipts.c.receipt_id)
        .where(shape.among(receipts.c.receipt_id, "ids"))
    )
)


def event_of(row: StoredEvent, registry: Registry, handler: Handler) -> ReceivedEvent[Any]:
    """Build the event that a handler receives, and convert its payload to the handler's model.

    ``data`` is ``None`` if the payload was erased.

    Raises:
        PayloadUnreadableError: The payload's encryption key is missing.
        ConfigurationError: The source is no longer registered, or the payload does not fit the
            model.
    """
    if row.namespace not in registry.sources:
        raise ConfigurationError(f"The webhook source {row.namespace} is no longer registered.")
    headers, query = split_query(stored_headers(row.headers))
    event: ReceivedEvent[Any] = ReceivedEvent(
        namespace=row.namespace,
        source=row.source,
        id=row.event_id,
        type=row.type,
        schema_version=row.schema_version,
        subject=row.subject,
        data=None if row.body is None else bytes(row.body),
        receipt_id=row.receipt_id,
        received_us=row.received_at,
        occurred_us=row.occurred_at,
        origin=row.origin,
        transport_ref=None if row.transport_ref is None else TransportRef(row.transport_ref),
        headers=headers,
        query=query,
    )
    try:
        return event if handler.decode is None or row.body is None else handler.decode(event)
    except Invalid as e:  # another release accepted it, or the model has changed since
        raise ConfigurationError(f"The payload does not fit the handler's model: {e}") from None


# --- Loading claimed tasks

LATER_US: Final = 60_000_000
"""The delay in microseconds for a task whose payload does not fit this release."""


class Job(Struct, frozen=True):
    """A claimed task with its outbox row, its handler and the handler's argument."""

    claim: queue.Claim
    row: tasks.OutboxRow
    handler: Handler
    cause: Cause
    event: Any
    """The event, or ``None`` for a job or a ``done`` function."""
    argument: Any
    owner: str
    claimed_ms: float
    """The time of the claim on the monotonic clock."""

    @property
    def about(self) -> str:
        """The name of the event, effect or job as operators see it."""
        if self.row.kind == "settled":
            return f"{self.argument.effect_type}/{self.argument.effect_key}"
        if self.row.kind == "job":
            return self.cause.id
        subject = f" ({self.event.subject})" if self.event.subject else ""
        return f"{self.event.id or self.event.receipt_id}{subject}"

    def traced(self) -> AbstractContextManager[SpanUpdater]:
        """Return a tracing span for one call of the handler."""
        is_event = self.row.kind == "handle"
        return span(
            "landed.handle",
            handler=self.handler.name,
            event=self.event.id if is_event else None,
            key=self.event.subject if is_event else self.about,
            receipt=self.row.cause_id if is_event else None,
            effect=self.row.cause_id if self.row.kind == "settled" else None,
        )


def load(
    db: AppConnection,
    registry: Registry,
    claims: Sequence[queue.Claim],
    *,
    claimed_ms: float,
    note: EventCallback,
) -> list[Job]:
    """Load claimed tasks and return those that can run. Defer the others and record the reason."""
    tasks.count_expired_leases(db.conn, claims)
    rows = {row.outbox_id: row for row in tasks.rows(db.conn, [c.subject_id for c in claims])}
    rows = {outbox_id: row for outbox_id, row in rows.items() if row.state == "queued"}
    queue.finish(db.conn, [claim for claim in claims if claim.subject_id not in rows])
    events = stored_rows(db.conn, _causes(rows.values(), "handle"))
    ended = {
        found.effect_id: found
        for found in records.views(db.conn, _causes(rows.values(), "settled"))
    }
    settled = registry.done_handlers()
    waiting = any(row.not_before for row in rows.values())
    now_us = db.now_us() if waiting else 0
    jobs = []
    for claim in claims:
        row = rows.get(claim.subject_id)
        if row is None:
            continue
        if row.not_before is not None and row.not_before > now_us:
            # A rebuilt queue has lost its delays.
            queue.requeue(db, claim, delay_us=row.not_before - now_us)
            continue
        try:
            if row.kind == "job":
                job = _job_task(claim, row, registry)
            elif row.kind == "settled":
                job = _done_task(claim, row, settled, ended)
            else:
                job = _handler_task(claim, row, registry, events)
        except PayloadUnreadableError as e:
            wait_for_key(db, claim, e.why)
        except ConfigurationError as e:
            # No attempt is counted. During a rolling deploy, another worker may be able to run the
            # task. An incident is opened if the same error occurs again a minute later.
            if row.last_error == str(e):
                report_unrunnable(db, row.outbox_id, row.destination, str(e))
            tasks.record_failure(db.conn, row.outbox_id, str(e), attempts=0)
            queue.requeue(db, claim, delay_us=LATER_US)
            note("handling.deferred", {"row": str(row.outbox_id)})
        else:
            jobs.append(replace(job, claimed_ms=claimed_ms))
    return jobs


def _done_task(
    claim: queue.Claim,
    row: tasks.OutboxRow,
    settled: Mapping[str, Handler],
    ended: Mapping[UUID, records.EffectView],
) -> Job:
    name = row.destination.removeprefix("handler:")
    assert row.cause_id is not None, "a done function's task refers to its effect"
    handler = settled[name]
    cause = Cause(kind="settlement", id=str(row.cause_id), handler=name)
    argument = ended[row.cause_id]
    for stored in (argument.result, argument.payload):
        readable(stored)  # without the encryption key, the function waits instead of failing
    return Job(claim, row, handler, cause, None, argument, "installation", 0.0)


def _job_task(claim: queue.Claim, row: tasks.OutboxRow, registry: Registry) -> Job:
    handler = registry.jobs[row.type]
    mismatch = handler.mismatch and handler.mismatch(readable(row.body) or b"{}")
    if mismatch:
        raise ConfigurationError(mismatch)
    cause = Cause(kind="job", id=f"{row.type}/{row.message_id}", handler=row.type)
    return Job(claim, row, handler, cause, None, readable(row.body), "installation", 0.0)


def _handler_task(
    claim: queue.Claim, row: tasks.OutboxRow, registry: Registry, events: Mapping[UUID, Any]
) -> Job:
    name = row.destination.removeprefix("handler:")
    assert row.cause_id is not None, "a handler's task refers to its receipt"
    handler = registry.handler_named(name)
    assert handler is not None, "only the work of known handlers is claimed"
    stored = events[row.cause_id]
    event = event_of(stored, registry, handler)
    cause = Cause(kind="receipt", id=str(row.cause_id), handler=name, origin=row.origin)
    owner = registry.sources[stored.namespace].owner
    return Job(claim, row, handler, cause, event, event, owner, 0.0)


def _causes(rows: Iterable[tasks.OutboxRow], kind: str) -> list[UUID]:
    return [row.cause_id for row in rows if row.kind == kind and row.cause_id is not None]


# --- Error descriptions

_OTHERS: Final = tuple(
    {f"{Path(__file__).parents[1]}/", *map(sysconfig.get_path, ("stdlib", "purelib", "platlib"))}
)
"""Directories that contain Landed, the standard library and third-party packages."""


class Failure(NamedTuple):
    """The description of a handler's error."""

    error: str
    """The exception's type and message."""
    where: str | None
    """The innermost frame in the application's code, such as ``paid, in shop.py line 31``."""
    cause: str
    """A digest of the function, the exception type and the failing line, which groups failures into
    one incident.

    It omits the message, which often contains an id.
    """


@dataclass(frozen=True, repr=False)
class FailureLogEntry:
    """A handler failure in a log event.

    Its ``repr`` omits the message, which may quote a payload.
    """

    about: str
    """The name of the event, effect or job."""
    error: str
    cause: BaseException | None

    def __repr__(self) -> str:
        return self.error if self.cause is None else type(self.cause).__name__

    def log(self, logger: logging.Logger, handler: object) -> None:
        """Log the failure with its message and traceback."""
        # A log handler may fail on NULs and unpaired surrogates too.
        shown = self.cause if is_storable(str(self.cause)) else None
        logger.error("%s failed for %s: %s", handler, self.about, self.error, exc_info=shown)


def failure_of(error: BaseException, function: str) -> Failure:
    """Describe an exception that the application's function raised."""
    kind = type(error).__name__
    text = storable(f"{kind}: {error}")
    own = [
        (frame, line) for frame, line in traceback.walk_tb(error.__traceback__) if _is_own(frame)
    ]
    if not own:
        return Failure(text, None, cause_digest(function, kind))
    frame, number = own[-1]
    code = frame.f_code
    # Use the line's source text, because its number changes between releases.
    line = linecache.getline(code.co_filename, number).strip() or str(number)
    where = f"{code.co_name}, in {Path(code.co_filename).name} line {number}"
    return Failure(text, where, cause_digest(function, kind, code.co_name, line))


def _is_own(frame: FrameType) -> bool:
    return not frame.f_code.co_filename.startswith((*_OTHERS, "<frozen"))


# --- Retry policy


class FailedJobs:
    """The retry policy for failed tasks.

    Methods that return a string return the outcome's metric label.
    """

    def __init__(
        self,
        database: WorkerDatabase,
        *,
        settings: HandlingSettings,
        rng: random.Random,
        note: EventCallback,
    ) -> None:
        self._database = database
        self._settings = settings
        self._chance = rng
        self._note = note

    async def overdue(self, job: Job, timeout_s: float) -> None:
        """Record that a handler exceeded its timeout."""
        await self._retry(
            job,
            self._without_exception(job, f"The handler exceeded its timeout of {timeout_s:g} s."),
        )

    def keeps_crashing(self, job: Job) -> bool:
        """Return whether so many workers died with this job that it must not run again.

        A low ``retries`` does not count here: a worker may die for another reason, or before the job starts.
        """
        attempts_max = max(self._attempts_max(job), self._settings.tries_max)
        return job.claim.expired_leases > 0 and job.row.attempts >= attempts_max

    def _attempts_max(self, job: Job) -> int:
        retries = job.handler.limits.retries
        return self._settings.tries_max if retries is None else retries + 1

    async def record_crashes(self, job: Job) -> str:
        """Open an incident for a task that crashes its worker on every attempt."""
        failure = self._without_exception(job, queue.WORKER_DIED)
        return await self._open_incident(job, QuarantineReason.HANDLER_POISON, failure)

    async def record_failure(self, job: Job, cause: BaseException) -> str:
        """Record a handler's exception, then schedule a retry or open an incident."""
        failure = failure_of(cause, job.handler.name)
        self._emit_failure(job, failure.error, cause)
        match cause:
            case PayloadMismatchError():
                return await self._open_incident(
                    job, QuarantineReason.EFFECT_PAYLOAD_CONFLICT, failure
                )
            case ScheduleMismatchError():  # a retry would fail in the same way
                return await self._open_incident(job, QuarantineReason.HANDLER_POISON, failure)
            case OrderConflictError():
                return await self._open_incident(job, QuarantineReason.ORDER_CONFLICT, failure)
            case CeilingReachedError():
                await self._record(lambda db: self._pause_run(db, job, failure.error))
                return "run_paused"
            case _:
                return await self._retry(job, failure)

    async def _retry(self, job: Job, failure: Failure) -> str:
        """Schedule a retry with backoff, or open an incident after the last attempt."""
        if job.row.attempts + 1 >= self._attempts_max(job):
            return await self._open_incident(job, QuarantineReason.HANDLER_POISON, failure)

        def _later(db: AppConnection) -> None:
            tasks.record_failure(db.conn, job.row.outbox_id, failure.error, where=failure.where)
            delay_us = job.handler.limits.retry_delay_us(job.row.attempts, self._chance)
            if delay_us is None:
                delay_us = self._delay_us(job.row.attempts)
            self._give_back(db, job, delay_us=delay_us)

        await self._record(_later)
        return "failed"

    def _without_exception(self, job: Job, error: str) -> Failure:
        """Log and describe a failure that has no exception, such as a timeout."""
        self._emit_failure(job, error)
        return Failure(error, None, incidents.cause_digest(job.handler.name, error))

    def _emit_failure(self, job: Job, error: str, cause: BaseException | None = None) -> None:
        failed = FailureLogEntry(job.about, error, cause)
        self._note("handling.failed", {"handler": job.handler.name, "error": failed})

    async def put_off(self, job: Job, error: str) -> str:
        """Schedule a retry after a transient database error, without counting an attempt."""

        def _later(db: AppConnection) -> None:
            tasks.record_failure(db.conn, job.row.outbox_id, error, attempts=0)
            self._give_back(db, job, delay_us=self._delay_us(0))

        await self._record(_later)
        return "deferred"

    async def _open_incident(self, job: Job, reason: QuarantineReason, failure: Failure) -> str:
        """Stop retrying the task and open an incident."""
        await self._record(lambda db: self._park(db, job, reason, failure))
        return reason.value

    def _park(
        self, db: AppConnection, job: Job, reason: QuarantineReason, failure: Failure
    ) -> None:
        if not tasks.park(db, job.row.outbox_id, error=failure.error, where=failure.where):
            return
        incidents.open_incident(
            db,
            incidents.NewIncident(
                kind=reason.value,
                subject_kind=tasks.OUTBOX,
                subject_id=str(job.row.outbox_id),
                severity="warning" if reason is QuarantineReason.HANDLER_POISON else "critical",
                owner=job.owner,
                description=f"handler {job.handler.name}: {failure.error}",
                cause=failure.cause,
            ),
        )

    def _pause_run(self, db: AppConnection, job: Job, error: str) -> None:
        replay_id = replay_id_of(job.row.origin)
        if replay_id is not None:
            runs.pause(db, replay_id, because=error)
        tasks.record_failure(db.conn, job.row.outbox_id, error, attempts=0)
        self._give_back(db, job, delay_us=LATER_US)

    async def give_back(self, job: Job) -> None:
        """Return a job that was not started to the queue."""
        await self._record(lambda db: self._give_back(db, job, delay_us=0))

    def _give_back(self, db: AppConnection, job: Job, *, delay_us: int) -> None:
        queue.requeue(db, job.claim, delay_us=delay_us)

    def _delay_us(self, tries: int) -> int:
        return jittered_us(
            self._settings.backoff_us, tries, self._settings.backoff_max_us, self._chance
        )

    async def _record(self, work: Callable[[AppConnection], object]) -> None:
        """Store a task's outcome. If that fails too, the lease expires and the task is retried."""
        try:
            await self._database.transact(work)
        except StorageError as e:
            self._note("handling.unrecorded", {"why": str(e)})
