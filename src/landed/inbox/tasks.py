"""Loads claimed tasks and records their failures."""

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

# --- How handlings go: how many, how long, and how often again.

TRIES_MAX: Final = 10
"""Failures of a handler on one event before it is set aside (``handler_poison``)."""
LIMIT_S: Final = 30.0
"""How long one handler may take; on PostgreSQL also one of its statements, or a pause between."""
BACKOFF_US: Final = 1_000_000
BACKOFF_MAX_US: Final = 600_000_000


@dataclass(frozen=True, slots=True, kw_only=True)
class HandlingSettings:
    """The worker's defaults for functions that set no limits of their own."""

    batch: int = 16
    """Claims held at most. More than run at once, so that a free slot never waits for a claim."""
    concurrency: int = 8
    """Shared by all functions without ``concurrency=``. SQLite has one writer and runs one at a time."""
    tries_max: int = TRIES_MAX
    limit_s: float = LIMIT_S
    takeover_s: float = LEASE_S
    """How soon others take up the work of a worker that was killed; its leases are renewed till then."""
    backoff_us: int = BACKOFF_US
    backoff_max_us: int = BACKOFF_MAX_US


# --- Stored rows turned into what handlers see: events and settlements.


class StoredEvent(Struct, frozen=True):
    """The columns of a receipt that a handler is told of, and its payload."""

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
    """Receipts with their payloads, in one statement."""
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
    """The event of a receipt, its data read by the check of today.

    ``data`` is None if its payload was erased.

    Raises:
        PayloadUnreadableError: the key of its payload is missing.
        ConfigurationError: its producer or type is no longer declared, or its payload does not fit.
    """
    if row.namespace not in registry.sources:
        raise ConfigurationError(f"producer {row.namespace} is no longer declared")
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
        raise ConfigurationError(f"the payload does not fit the handler's model: {e}") from None


# --- What was claimed to be handled, events, settlements and the program's own jobs: read in a few statements, and matched with its handlers.

LATER_US: Final = 60_000_000
"""How long work waits whose payload does not fit this release."""


class Job(Struct, frozen=True):
    """One handling: its claim, its outbox row, and how to call its handler."""

    claim: queue.Claim
    row: tasks.OutboxRow
    handler: Handler
    cause: Cause
    event: Any
    """An event, or None for a settlement or a job."""
    argument: Any
    owner: str
    claimed_ms: float
    """On the monotonic clock."""

    @property
    def about(self) -> str:
        """What a person calls the event, effect or job that it is about."""
        if self.row.kind == "settled":
            return f"{self.argument.effect_type}/{self.argument.effect_key}"
        if self.row.kind == "job":
            return self.cause.id
        subject = f" ({self.event.subject})" if self.event.subject else ""
        return f"{self.event.id or self.event.receipt_id}{subject}"

    def traced(self) -> AbstractContextManager[SpanUpdater]:
        """The span of one call of its function."""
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
    """Read all that was claimed; what cannot be handled is put off, with its reason."""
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
            # A schedule that was made anew knows no delays.
            queue.requeue(db, claim, delay_us=row.not_before - now_us)
            continue
        try:
            if row.kind == "job":
                job = _own(claim, row, registry)
            elif row.kind == "settled":
                job = _settlement(claim, row, settled, ended)
            else:
                job = _event(claim, row, registry, events)
        except PayloadUnreadableError as e:
            wait_for_key(db, claim, e.why)
        except ConfigurationError as e:
            # Nothing was tried: it waits for the declaration. While a release is rolled out another
            # worker may have it; a minute later a person is asked.
            if row.last_error == str(e):
                report_unrunnable(db, row.outbox_id, row.destination, str(e))
            tasks.record_failure(db.conn, row.outbox_id, str(e), attempts=0)
            queue.requeue(db, claim, delay_us=LATER_US)
            note("handling.deferred", {"row": str(row.outbox_id)})
        else:
            jobs.append(replace(job, claimed_ms=claimed_ms))
    return jobs


def _settlement(
    claim: queue.Claim,
    row: tasks.OutboxRow,
    settled: Mapping[str, Handler],
    ended: Mapping[UUID, records.EffectView],
) -> Job:
    name = row.destination.removeprefix("handler:")
    assert row.cause_id is not None, "a settlement has a cause"
    handler = settled[name]
    cause = Cause(kind="settlement", id=str(row.cause_id), handler=name)
    argument = ended[row.cause_id]
    for stored in (argument.result, argument.payload):
        readable(stored)  # without the encryption key, the function waits instead of failing
    return Job(claim, row, handler, cause, None, argument, "installation", 0.0)


def _own(claim: queue.Claim, row: tasks.OutboxRow, registry: Registry) -> Job:
    handler = registry.jobs[row.type]
    mismatch = handler.mismatch and handler.mismatch(readable(row.body) or b"{}")
    if mismatch:
        raise ConfigurationError(mismatch)
    cause = Cause(kind="job", id=f"{row.type}/{row.message_id}", handler=row.type)
    return Job(claim, row, handler, cause, None, readable(row.body), "installation", 0.0)


def _event(
    claim: queue.Claim, row: tasks.OutboxRow, registry: Registry, events: Mapping[UUID, Any]
) -> Job:
    name = row.destination.removeprefix("handler:")
    assert row.cause_id is not None, "a handling has a cause"
    handler = registry.handler_named(name)
    assert handler is not None, "only the work of known handlers is claimed"
    stored = events[row.cause_id]
    event = event_of(stored, registry, handler)
    cause = Cause(kind="receipt", id=str(row.cause_id), handler=name, origin=row.origin)
    owner = registry.sources[stored.namespace].owner
    return Job(claim, row, handler, cause, event, event, owner, 0.0)


def _causes(rows: Iterable[tasks.OutboxRow], kind: str) -> list[UUID]:
    return [row.cause_id for row in rows if row.kind == kind and row.cause_id is not None]


# --- What a failure is called, and where in the program's own code it arose.

_OTHERS: Final = tuple(
    {f"{Path(__file__).parents[1]}/", *map(sysconfig.get_path, ("stdlib", "purelib", "platlib"))}
)
"""Where code lies that is not the program's own."""


class Failure(NamedTuple):
    """What a person needs to recognise a mistake."""

    error: str
    """Its type and its text."""
    where: str | None
    """The last line of the program's own code, as ``paid, in shop.py line 31``."""
    cause: str
    """The same for all failures of one function with one type of error at one line. Not the text: it often
    holds an id."""


@dataclass(frozen=True, repr=False)
class FailureLogEntry:
    """For the program's own log. Lines for operators name the error's class only: its text may hold a payload."""

    about: str
    """What the program calls the event, effect or job."""
    error: str
    cause: BaseException | None

    def __repr__(self) -> str:
        return self.error if self.cause is None else type(self.cause).__name__

    def log(self, logger: logging.Logger, handler: object) -> None:
        """Write it down, with its traceback."""
        # A log need not be able to write what no database can hold.
        shown = self.cause if is_storable(str(self.cause)) else None
        logger.error("%s fails on %s: %s", handler, self.about, self.error, exc_info=shown)


def failure_of(error: BaseException, function: str) -> Failure:
    """Read a failure of a function of the program."""
    kind = type(error).__name__
    text = storable(f"{kind}: {error}")
    own = [
        (frame, line) for frame, line in traceback.walk_tb(error.__traceback__) if _is_own(frame)
    ]
    if not own:
        return Failure(text, None, cause_digest(function, kind))
    frame, number = own[-1]
    code = frame.f_code
    # The text of the line, not its number, which another release changes.
    line = linecache.getline(code.co_filename, number).strip() or str(number)
    where = f"{code.co_name}, in {Path(code.co_filename).name} line {number}"
    return Failure(text, where, cause_digest(function, kind, code.co_name, line))


def _is_own(frame: FrameType) -> bool:
    return not frame.f_code.co_filename.startswith((*_OTHERS, "<frozen"))


# --- What follows a handling that failed: it comes again, waits for a person, or pauses its run.


class FailedJobs:
    """Records what becomes of failed handlings. The methods return it in a word, for metrics."""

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

    async def record_crashes(self, job: Job) -> str:
        """A handler ends its process each time."""
        failure = self._unraised(job, queue.WORKER_DIED)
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
            tasks.record_failure(db.conn, job.row.outbox_id, failure.error, where=failure.where)
            delay_us = job.handler.limits.retry_delay_us(job.row.attempts, self._chance)
            if delay_us is None:
                delay_us = self._delay_us(job.row.attempts)
            self._give_back(db, job, delay_us=delay_us)

        await self._record(_later)
        return "failed"

    def _unraised(self, job: Job, error: str) -> Failure:
        """A failure that raised nothing."""
        self._note_failed(job, error)
        return Failure(error, None, incidents.cause_digest(job.handler.name, error))

    def _note_failed(self, job: Job, error: str, cause: BaseException | None = None) -> None:
        failed = FailureLogEntry(job.about, error, cause)
        self._note("handling.failed", {"handler": job.handler.name, "error": failed})

    async def put_off(self, job: Job, error: str) -> str:
        """Not the handler's fault: it comes again, and no try is counted."""

        def _later(db: AppConnection) -> None:
            tasks.record_failure(db.conn, job.row.outbox_id, error, attempts=0)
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
        """Record what became of a handling; if that fails too, its lease ends and it comes again."""
        try:
            await self._database.transact(work)
        except StorageError as e:
            self._note("handling.unrecorded", {"why": str(e)})
