"""``@landed.job``: a function that a worker runs in one transaction of the application's database."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta, tzinfo
from functools import partial
from inspect import Parameter
from typing import Any, Concatenate, Final, Literal, Protocol, Self, Unpack, overload

from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session

from landed.base.durations import Delay, parse_delay
from landed.base.encryption_keys import if_readable
from landed.base.errors import ConfigurationError
from landed.base.fingerprint import canonical_json
from landed.base.limits import KEY_BYTES_MAX, check_text
from landed.base.task_errors import KeyEndedError, PayloadMismatchError, ScheduleMismatchError
from landed.base.tenants import scoped, unscoped
from landed.db.connections.connection import AppConnection
from landed.incidents import store as incidents
from landed.incidents.held_calls import HeldCall
from landed.jobs.debounce import DebounceLoop
from landed.jobs.definition import CallOptions, Enqueued, TaskDefinition
from landed.queue.store import completion, tasks
from landed.queue.store.claims import Claim, lock_held
from landed.queue.store.last_endings import LastEnding
from landed.queue.store.states import STATE_OF_STORED, TaskState, derive_state, find_running
from landed.restores.lineage import read_restores
from landed.runtime.enqueuing import reject_iterator
from landed.runtime.functions.arguments import (
    Arguments,
    changed_arguments,
    exact_json,
    to_comparable,
)
from landed.runtime.functions.batches import Batch, map_items
from landed.runtime.functions.options import TaskOptions, check_options
from landed.runtime.functions.queues import check_queue
from landed.runtime.functions.registry import CronSchedule, Registration, Registry
from landed.runtime.functions.signatures import TIMEOUT_S, FunctionSpec, list_names
from landed.runtime.runtime import Runtime
from landed.runtime.transactions.causes import Cause, Tx
from landed.runtime.transactions.derived_ids import EnqueuedCall
from landed.runtime.transactions.replayed_keys import ORIGIN_PREFIX, check_replayed_key
from landed.runtime.transactions.reused_ids import check_reused_id
from landed.runtime.transactions.uncommitted_calls import Enqueuers

Calls = Collection[tuple[Any, ...] | dict[str, Any]]
JobState = Literal["pending", "running", "done", "cancelled", "parked"]

_STATES: Final[dict[TaskState, Literal["pending", "done", "cancelled", "parked"]]] = {
    TaskState.WAITING: "pending",
    TaskState.RETRYING: "pending",
    TaskState.FAILED: "parked",
    TaskState.SUCCEEDED: "done",
    TaskState.CANCELLED: "cancelled",
}
_ID_PREFIX: Final = "job_"
_SAME_TIME_US: Final = 60_000_000
_TICK: Final = (Parameter("tick", Parameter.POSITIONAL_OR_KEYWORD, annotation=datetime),)
"""The stored argument of a cron job, in UTC, whether or not its function takes it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JobStatus:
    """The state of one job, as returned by :meth:`Job.get`.

    Attributes:
        key: The job's key as a string, or its id if it has no ``key=``.
        state: ``pending`` (waiting for its first attempt or a retry), ``running``, ``done``, ``cancelled``,
            or ``parked`` (its retries are exhausted, and an incident is open). On SQLite, an atomic job
            is ``running`` as soon as a worker has it as the next task of its function.
        scheduled_at: The earliest time of its first attempt, in UTC.
        failures: The number of failed attempts and lost workers.
    """

    key: str
    state: JobState
    scheduled_at: datetime
    failures: int


class JobOptions(TaskOptions, total=False):
    """The options of ``@landed.job``.

    By default, a job is retried for three days, with a ``backoff`` of about 1 second and a ``timeout`` of 30 seconds.
    With ``atomic=False``, the default ``timeout`` is one hour.

    Attributes:
        name: Defaults to the function's name.
        aliases: Former names, oldest first. Work and keys stay stored under the oldest one.
        key: A template over the arguments, such as ``"{order}/{part}"``. The job then runs
            only once for each key, permanently. By default, every ``later`` creates a job.
        debounce: Merge calls with equal arguments while a job with those arguments has not
            started. A later call creates a new job, which waits until the earlier one has succeeded or
            used up its retries. If the new job succeeds, a failed earlier one is cancelled with its incident.
            ``cancel`` cancels all merged calls.
        cron: A five-field cron expression. The job then runs once per scheduled time
            across all workers. It may take that time as its only argument. A parameter with a default
            must be named ``tick`` or be annotated as a plain ``datetime``.
        timezone: The time zone of ``cron``, such as ``"Europe/Berlin"``. Defaults to
            ``TIME_ZONE`` with Django, and otherwise to UTC.
        run_missed: Make up for every scheduled run that was missed while no worker was
            running, and not only for the latest. Defaults to whether the job takes that time.
            If it has neither, a scheduled run also waits while an earlier one is running or being retried.
        queue: A name, such as ``"pdf"``, by which ``landed worker --queues`` and ``--except`` select
            the job. It is not stored, so you can change it while jobs are waiting. Defaults to ``"default"``.
    """

    name: str | None
    aliases: Iterable[str]
    key: str | None
    debounce: bool
    cron: str | None
    timezone: str | tzinfo | None
    run_missed: bool | None
    queue: str | None


class Job[**P](TaskDefinition[JobStatus]):
    """A background function, registered with ``@landed.job``, that a worker runs after a commit.

    It runs in a transaction, which commits at most once, so it must not call other systems. With
    ``atomic=False``, it runs outside any transaction, at least once. With ``retries=0`` as well, it starts
    at most once.
    """

    _KIND = "job"

    def __init__[D: (AsyncSession, Session)](
        self,
        runtime: Runtime,
        function: Callable[Concatenate[D, P], Any],
        *,
        name: str | None = None,
        aliases: Iterable[str] = (),
        key: str | None = None,
        debounce: bool = False,
        cron: str | None = None,
        timezone: str | tzinfo | None = None,
        run_missed: bool | None = None,
        queue: str | None = None,
        **options: Unpack[TaskOptions],
    ) -> None:
        self._names = list_names(function, name, aliases)
        check_options(self._names[0], options, JobOptions)
        spec = runtime.framework.inspect_task(function, self._names[0], options)
        self._queue = check_queue(spec.name, queue)
        parameters = spec.parameters
        if cron is not None and timezone is None:
            timezone = runtime.framework.default_timezone()
        schedule = CronSchedule.parse(
            spec.name, cron, timezone, run_missed=run_missed, takes_tick=bool(parameters)
        )
        self.schedule = schedule
        if debounce and (key is not None or schedule is not None):
            raise ConfigurationError(
                f"Job {spec.name} has debounce=True, which merges calls with equal arguments while one is "
                "pending. A job with key= or cron= runs once per key. Remove one of the options."
            )
        self._is_debounced = debounce
        if schedule is not None:
            _reject_optional_parameters(spec)
            is_tick = list(map(_may_be_tick, parameters))
            if key is not None or is_tick not in ([], [True]) or spec.limits.batch:
                raise ConfigurationError(
                    f"The key of cron job {spec.name} is its tick (the scheduled time), so "
                    "the job cannot have key=, batch= or other parameters. Write "
                    f"`{spec.format_signature()}` or `{spec.format_signature('tick: datetime')}`, "
                    "without key=."
                )
            parameters = _TICK
            key = "{tick}"
        self._has_key = key is not None
        super().__init__(runtime, spec, Arguments(spec.name, parameters, key))

    @overload
    def __call__(self, db: AsyncSession | Session, /, *args: P.args, **kwargs: P.kwargs) -> Any: ...
    @overload
    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Any: ...
    @overload
    def __call__(self, db: AsyncSession | Session, batch: Batch[Any], /) -> Any: ...
    @overload
    def __call__(self, batch: Batch[Any], db: AsyncSession | Session = ..., /) -> Any: ...
    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        """Run the job's function immediately instead of enqueuing it, as in a unit test."""
        return self.function.function(*args, **kwargs)

    def options(self, *, after: datetime | timedelta | float | None = None) -> Self:
        """Return the job with options for ``later`` and ``later_many``. The job itself is unchanged.

        Write ``remind.options(after=timedelta(days=1)).later(db, order)``.

        Args:
            after: The time to wait before the first attempt, as a ``timedelta`` or seconds, up to 50 years.
                Or the time of that attempt, as a ``datetime`` with a time zone. A past time means now.

        Raises:
            ConfigurationError: ``after`` is invalid, or has no time zone.
        """
        delay = None if after is None else parse_delay(self.name, "after", after)
        return self._with_options(CallOptions(after=delay))

    @overload
    def later(  # type: ignore[overload-overlap]
        self, db: AsyncSession | async_scoped_session[Any], /, *args: P.args, **kwargs: P.kwargs
    ) -> Awaitable[Enqueued]: ...
    @overload
    def later(
        self, db: Session | scoped_session[Any], /, *args: P.args, **kwargs: P.kwargs
    ) -> Enqueued: ...
    @overload
    def later(self, /, *args: P.args, **kwargs: P.kwargs) -> Enqueued: ...
    def later(self, /, *args: Any, **kwargs: Any) -> Any:
        """Enqueue the job in the session's transaction. With an ``AsyncSession``, await the call.

        A worker runs the job after the commit. A rollback discards the job. Every call creates a
        job, unless the job has ``key=`` and that key was enqueued before, or the call is repeated
        by the replay of an event. With ``debounce=True``, a call with the arguments of a job that has
        not started returns that job.

        Args:
            args: Your session (omit it with Django), then the function's other arguments.
                A cron job takes a ``datetime``, which need not match its schedule.
                Arguments pass through JSON. A dict keeps its order, and a tuple arrives as a list unless
                its parameter is annotated as a tuple.
            kwargs: The function's keyword arguments. For a delay, see :meth:`options`.

        Raises:
            ConfigurationError: The check at startup has rejected this version because of this job.
            KeyEndedError: The key's job was cancelled. The replay or retry of a task that has
                enqueued the key before does not raise.
            PayloadMismatchError: The key was already enqueued with other arguments or for another
                time, or a running job tried to enqueue its own key.
            TypeError: The function does not accept the arguments.
        """
        db, args = self._runtime.enqueuer.split_session(f"{self.name}.later", args)
        key, arguments = self._encode(args, kwargs)
        tenant = self._resolve_tenant("later", db)
        return self._runtime.enqueuer.run_within(
            db,
            partial(self._enqueue, key, arguments, tenant),
            partial(self._describe_calls, [(key, arguments)], tenant),
        )

    def _enqueue(self, key: str, arguments: bytes, tenant: str | None, tx: Tx) -> Enqueued:
        self._check_release(tx)
        delay = self._resolve_delay(tx, self._call_options.after)
        job = _NewJob(tx, self.name, arguments, delay, tenant, self._call_options.task_path)
        return tx.run(partial(self._add, job, key))

    def _enqueue_held(self, tx: Tx, call: HeldCall) -> None:
        self._enqueue(call.key or "", call.body.encode(), call.tenant, tx)

    @overload
    def later_many(
        self, db: AsyncSession | async_scoped_session[Any], calls: Calls, /
    ) -> Awaitable[list[Enqueued]]: ...
    @overload
    def later_many(self, db: Session | scoped_session[Any], calls: Calls, /) -> list[Enqueued]: ...
    @overload
    def later_many(self, calls: Calls, /) -> list[Enqueued]: ...
    def later_many(self, /, *args: Any) -> Any:
        """Enqueue one job per call, like a loop over :meth:`later`, and return the handles in order.

        With an ``AsyncSession``, await the call. It writes up to 1,000 new jobs per statement. Jobs with
        ``debounce=True``, and those that an event's handler enqueues, are written one by one.

        Args:
            args: Your session (omit it with Django), then a list of calls. Each is a tuple of positional
                arguments or a dict of keyword arguments.

        Raises:
            TypeError: The function does not accept one of the calls, or they are an iterator. Nothing is
                enqueued.
            KeyEndedError: The jobs of some keys were cancelled. All other calls are enqueued.
            PayloadMismatchError: A key was already enqueued with other arguments or for another time.
                Some of the other calls may be in the transaction, so roll it back.
        """
        db, args = self._runtime.enqueuer.split_session(f"{self.name}.later_many", args)
        encoded = self._encode_many(args)
        tenant = self._resolve_tenant("later_many", db)

        def enqueue(tx: Tx) -> list[Enqueued]:
            self._check_release(tx)
            # Sorted by key, so that concurrent transactions lock their keys in the same order.
            order = sorted(range(len(encoded)), key=lambda index: encoded[index][0])
            delay = self._resolve_delay(tx, self._call_options.after)
            jobs = []
            for index in order:
                key, arguments = encoded[index]
                jobs.append((key, _NewJob(tx, self.name, arguments, delay, tenant)))
            ended_keys: dict[str, str] = {}
            handles = tx.run(partial(self._add_all, tx, jobs, ended_keys))
            if ended_keys:
                raise KeyEndedError.of_keys(self.name, ended_keys)
            return [handle for _, handle in sorted(zip(order, handles, strict=True))]

        return self._runtime.enqueuer.run_within(
            db, enqueue, partial(self._describe_calls, encoded, tenant)
        )

    def _encode_many(self, args: Sequence[Any]) -> list[tuple[str, bytes]]:
        argument = args[0] if len(args) == 1 else [None]
        reject_iterator(f"{self.name}.later_many", argument)
        calls: list[Any] = list(argument)
        # A subclass, such as a named tuple, is rejected, because it may be meant as one argument.
        if not all(type(call) in (tuple, dict) for call in calls):
            raise TypeError(
                f"{self.name}.later_many takes one list, with a tuple or a dict of arguments for "
                "each job, such as [(id,) for id in ids]."
            )
        return [
            self._encode(call, {}) if type(call) is tuple else self._encode((), call)
            for call in calls
        ]

    def _encode(self, args: Sequence[Any], kwargs: dict[str, Any]) -> tuple[str, bytes]:
        """Return a call's key, which is empty without ``key=``, and its stored arguments."""
        if self.schedule is not None:
            args = _tick_in_utc(self.name, [*args, *kwargs.values()])
            kwargs = {}
        key, document = self._arguments.encode(args, kwargs)
        return check_text(f"The key of {self.name}", key, KEY_BYTES_MAX), exact_json(document)

    def _add(self, job: _NewJob, key: str) -> Enqueued:
        if self._is_debounced:
            tx = job.tx
            handle = job.add_unless_pending(
                is_numbered_later=self._runtime.enqueuer.numbers_at_commit(tx)
            )
            # The delay is ignored, because a call lost in a restore may have joined an earlier job.
            if (lost_us := tx.find_lost_due_us(0)) is not None:
                tasks.backdate(tx.db, self.name, scoped(handle.key, job.tenant), lost_us)
            return handle
        if not self._has_key:
            if job.tx.cause.ids is None:  # otherwise a repeated call is recognized by its position
                check_replayed_key(job.tx, "job", self.name, "", is_used=lambda: False)
            return job.add()
        is_used = partial(job.is_key_used, key)
        check_replayed_key(job.tx, "job", self.name, scoped(key, job.tenant), is_used=is_used)
        enqueued = job.add_with_key(key)
        self._check_reused_id(job, key, is_new=enqueued.created)
        return enqueued

    def _check_reused_id(self, job: _NewJob, key: str, *, is_new: bool) -> None:
        if template := self._arguments.key:
            check_reused_id(job.tx, self.name, template, key, job.arguments, is_new=is_new)

    def _add_all(
        self, tx: Tx, calls: Sequence[tuple[str, _NewJob]], ended_keys: dict[str, str]
    ) -> list[Enqueued]:
        """Enqueue jobs and return their handles. Keys that have ended are added to ``ended_keys`` instead."""
        db = tx.db
        is_replay = tx.cause.origin.startswith(ORIGIN_PREFIX)
        # Each call then depends on the earlier ones.
        if self._is_debounced or tx.cause.ids is not None or is_replay:
            are_stored = [False] * len(calls)
        elif self._has_key:
            new_tasks = [job.build(key, job.digest()) for key, job in calls]
            are_stored = tasks.add_each_once(db, new_tasks)
        else:
            calls = [(_ID_PREFIX + db.new_id().hex, job) for _, job in calls]
            for page in tasks.split_pages([job.build(key, None) for key, job in calls]):
                tasks.add(db, page)
            are_stored = [True] * len(calls)
        handles = []
        for (key, job), is_stored in zip(calls, are_stored, strict=True):
            if is_stored:
                self._check_reused_id(job, key, is_new=True)
                handles.append(Enqueued(key=key, created=True, state="pending"))
                continue
            try:
                handles.append(self._add(job, key))
            except KeyEndedError as e:
                ended_keys |= e.states
        return handles

    def _resolve_tenant(self, method: str, db: object = None) -> str | None:
        # A cron job has no tenant, because each tick runs once for the whole application.
        return super()._resolve_tenant(method, db) if self.schedule is None else None

    def _cancel(self, tx: Tx, key: str, tenant: str | None) -> bool:
        return _cancel(tx, self.name, scoped(key, tenant))

    def _reschedule(
        self, tx: Tx, key: str, tenant: str | None, after: datetime | timedelta
    ) -> bool:
        reject_running_job(tx.cause, self.name, key, tenant)
        stored_key = scoped(key, tenant)
        delay = self._resolve_delay(tx, after)

        def move() -> bool:
            is_moved = tasks.reschedule(tx.db, self.name, stored_key, delay)
            if not is_moved:
                return False
            lost_us = tx.find_lost_due_us(delay.us)
            if lost_us is not None:
                tasks.backdate(tx.db, self.name, stored_key, lost_us)
            return True

        return tx.run(move)

    def declare(self, registry: Registry) -> None:
        """Register the job and its cron schedule, if any, so that workers can run it.

        :meta private:
        """
        run = self._runtime.framework.wrap_task(self.function, self.run)
        registry.jobs[self.name] = Registration(
            name=self.name,
            function=run,
            mismatch=self.mismatch,
            module=self.function.module,
            queue=self._queue,
            schedule=self.schedule,
        )
        registry.section(Enqueuers)[self._KIND, self.name] = self._apply_held
        registry.names[self.name] = self._names
        registry.arguments[self.name] = self._arguments
        if self.schedule is not None:
            registry.schedules[self.name] = self.schedule
        if self._is_debounced:
            registry.loop_factories.append(partial(DebounceLoop, self.name))

    def run(self, session: Any, arguments: bytes | Batch[bytes]) -> Any:
        """Run the job's function in ``session``, with arguments decoded from their stored JSON.

        :meta private:
        """
        if isinstance(arguments, Batch):
            return self.function.call(session, map_items(arguments, self._decode_item))
        typed_arguments = self._arguments.decode(json.loads(arguments))
        if self.schedule is not None:
            return self.function.call(
                session, typed_arguments["tick"].astimezone(self.schedule.timezone)
            )
        return self.function.call(session, **typed_arguments)

    def _decode_item(self, arguments: bytes) -> object:
        (item,) = self._arguments.decode(json.loads(arguments)).values()
        return item

    def _find(self, key: str, tenant: str | None, db: AppConnection) -> JobStatus | None:
        row = tasks.find(db, "job", self.name, scoped(key, tenant))
        if row is None:
            return None
        scheduled_at = datetime.fromtimestamp((row.not_before or row.created_at) / 1_000_000, UTC)
        failures = row.failed_runs
        # No counter includes the run that has parked a job, unless that run counts as a lost worker.
        is_lost = row.last_ending in (LastEnding.WORKER_DIED, LastEnding.LOST_RUN)
        if row.state == "parked" and not (row.lost_workers and is_lost):
            failures += 1
        is_running = row.state == "queued" and row.task_id in find_running(
            db,
            [row.task_id],
            may_be_atomic=self.function.is_atomic,
            timeout_s=self.function.limits.timeout_s or TIMEOUT_S,
        )
        found = derive_state(row.state, row.last_error, is_running=is_running)
        state: JobState = "running" if found is TaskState.RUNNING else _STATES[found]
        return JobStatus(key=key, state=state, scheduled_at=scheduled_at, failures=failures)


class JobDecorator(Protocol):
    """The type of the decorator that ``landed.job(...)`` returns.

    The decorated function takes a session as its first parameter, unless it states ``atomic=``. One
    that takes a ``Batch`` is enqueued with a single item.
    """

    @overload
    def __call__[T, D: (AsyncSession, Session)](
        self, function: Callable[[Batch[T], D], Any], /
    ) -> Job[[T]]: ...
    @overload
    def __call__[D: (AsyncSession, Session), T](
        self, function: Callable[[D, Batch[T]], Any], /
    ) -> Job[[T]]: ...
    @overload
    def __call__[T](self, function: Callable[[Batch[T]], Any], /) -> Job[[T]]: ...
    @overload
    def __call__[D: (AsyncSession, Session), **P](
        self, function: Callable[Concatenate[D, P], Any], /
    ) -> Job[P]: ...
    @overload
    def __call__[**P](self, function: Callable[P, Any], /) -> Job[P]: ...


def enqueue_tick(tx: Tx, job: str, tick: datetime) -> None:
    """Enqueue a cron job for one scheduled time (in UTC), unless that run exists or was cancelled."""
    key, document = Arguments(job, _TICK, "{tick}").encode([tick], {})
    # The tick may exist already, from another worker or from an operator who gave it a delay.
    if tasks.find(tx.db, "job", job, key) is None:
        _NewJob(tx, job, canonical_json(document), Delay(), None).add_with_key(key)


def _may_be_tick(parameter: Parameter) -> bool:
    """Return whether a cron job's parameter asks for the tick, which is passed by name."""
    if parameter.kind not in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY):
        return False
    if parameter.name == "tick":
        return parameter.annotation in (datetime, datetime | None, Any)
    # `cleanup(days=30)` and `cleanup(before: datetime | None = None)` expect their defaults.
    is_required = parameter.default is Parameter.empty
    return parameter.annotation is datetime or (parameter.annotation is Any and is_required)


def _reject_optional_parameters(spec: FunctionSpec) -> None:
    for parameter in spec.parameters:
        if parameter.default is not Parameter.empty and not _may_be_tick(parameter):
            raise ConfigurationError(
                f"Cron job {spec.name} has the optional parameter `{parameter.name}`, but its only "
                "argument is its tick (the scheduled time). To keep the default, rename the function, "
                f"and call it from a cron job `{spec.format_signature()}`. To receive the tick, write "
                f"`{spec.format_signature('tick: datetime')}`."
            )


def _tick_in_utc(job: str, arguments: list[object]) -> tuple[datetime]:
    match arguments:
        case [datetime() as tick] if tick.tzinfo is not None:
            return (tick.astimezone(UTC),)
        case _:
            raise TypeError(
                f"{job}.later takes the session and one datetime with a time zone. For a cron "
                "job, that datetime is the scheduled time of the run."
            )


@dataclass(frozen=True, slots=True)
class _NewJob:
    """One call of ``later``."""

    tx: Tx
    name: str
    arguments: bytes
    delay: Delay
    tenant: str | None
    task_path: str | None = None

    def digest(self) -> bytes:
        """Return the hash by which a repeated call is recognized."""
        return self.tx.db.context.content_digest(to_comparable(self.arguments))

    def add(self) -> Enqueued:
        """Create a job without a key, unless an earlier run of the same handler has created it."""
        db = self.tx.db
        ids = self.tx.cause.ids
        if ids is not None:
            digest = self.digest()
            job_id, earlier_job = ids.enqueue(
                db,
                f"job {self.name}",
                (self.tenant or "",),
                digest,
                find=lambda derived_id: self._find(_ID_PREFIX + derived_id.hex),
                add=lambda derived_id: self._store(_ID_PREFIX + derived_id.hex, digest),
            )
            derived_key = _ID_PREFIX + job_id.hex
            if earlier_job is None:
                return Enqueued(key=derived_key, created=True, state="pending")
            is_waiting = earlier_job.state in ("queued", "parked")
            call = EnqueuedCall(self.name, earlier_job.key, self.arguments)
            if is_waiting or not ids.replaces_cancelled(db, call):
                if earlier_job.state == "cancelled":
                    ids.check_not_lost(db, self.name, earlier_job.key)
                return Enqueued(
                    key=derived_key,
                    created=False,
                    state=_STATES[STATE_OF_STORED[earlier_job.state]],
                )
        key = _ID_PREFIX + db.new_id().hex
        self._store(key, digest=None)
        return Enqueued(key=key, created=True, state="pending")

    def is_key_used(self, key: str) -> bool:
        """Return whether a job with this key exists, or has existed."""
        return self._find(key) is not None

    def add_with_key(self, key: str) -> Enqueued:
        """Find or create the job with this key.

        Raises:
            KeyEndedError: The key's job was cancelled, and had other causes.
            PayloadMismatchError: The key was enqueued with other arguments.
            ScheduleMismatchError: The key was enqueued for another time, or is that of the running job.
        """
        tx = self.tx
        reject_running_job(tx.cause, self.name, key, self.tenant)
        digest = self.digest()
        if self._store(key, digest):
            if tx.cause.ids is not None:
                tx.cause.ids.report.append(f"new job {self.name}/{key}")
            return Enqueued(key=key, created=True, state="pending")
        stored_job = self._find(key)
        assert stored_job is not None, "the row or marker that prevented the insert is visible"
        cause_digest = tx.cause.digest_as_repeat(self.name, key)
        if stored_job.state == "cancelled":
            is_repeated_call = cause_digest and tasks.has_cause(tx.db, stored_job, cause_digest)
            if not is_repeated_call:
                raise KeyEndedError.of_keys(self.name, {key: stored_job.state})
            if tx.cause.ids is not None:
                tx.cause.ids.check_not_lost(tx.db, self.name, stored_job.key)
        if not stored_job.has_arguments(digest):
            changed_names = changed_arguments(if_readable(stored_job.body), self.arguments)
            raise PayloadMismatchError.of_key(self.name, key, changed_names)
        if Delay(stored_job.delay_us or 0) != self.delay and stored_job.state == "queued":
            created_us, now_us = stored_job.created_at, tx.db.now_us()
            due_us = created_us + (stored_job.delay_us or 0), stored_job.not_before or created_us
            reject_another_time(self.name, key, due_us, now_us + max(0, self.delay.us), now_us)
        if cause_digest and stored_job.state in ("queued", "parked"):
            tasks.add_cause(tx.db, stored_job, cause_digest)
        return Enqueued(key=key, created=False, state=_STATES[STATE_OF_STORED[stored_job.state]])

    def add_unless_pending(self, *, is_numbered_later: bool) -> Enqueued:
        """Return the job with these arguments that has not started, or else create one.

        Jobs with equal arguments share an order key, so they never run at the same time. Concurrent
        transactions do not wait for each other, so each may create a job. ``merge_followers`` merges them.
        """
        db = self.tx.db
        domain = tasks.debounce_domain(self.name)
        arguments = canonical_json(json.loads(self.arguments)).decode()
        order_key = db.context.identity_digest("debounce", self.tenant or "", arguments).hex()
        pending_job = tasks.lock_last_idle(db, domain, order_key, after_us=self.delay.us)
        if pending_job is not None:
            stored_key, is_too_late = pending_job
            if is_too_late:
                tasks.reschedule(db, self.name, stored_key, self.delay)
            return Enqueued(key=unscoped(stored_key), created=False, state="pending")
        key = _ID_PREFIX + db.new_id().hex
        seq = None if is_numbered_later else tasks.seq_after_last(db, domain, order_key)
        task = replace(
            self.build(key, None), order_domain=domain, order_key=order_key, order_seq=seq
        )
        tasks.add(db, [task])
        if self.tx.cause.ids is not None:
            self.tx.cause.ids.report.append(f"new job {self.name}")
        return Enqueued(key=key, created=True, state="pending")

    def _store(self, key: str, digest: bytes | None) -> bool:
        return tasks.add_once(self.tx.db, self.build(key, digest))

    def build(self, key: str, digest: bytes | None) -> tasks.NewTask:
        """Return the task to store. Pass the arguments' ``digest`` if the key can be enqueued again."""
        return tasks.NewTask(
            kind="job",
            function=self.name,
            key=scoped(key, self.tenant),
            type=self.task_path,
            body=self.arguments,
            arguments_digest=digest,
            delay_us=self.delay.us or None,
            due_us=self.delay.due_us,
            # The delay is added for a datetime too, because a run that a restore has lost may have
            # computed that time from its own start.
            triggered_at=self.tx.cause.delayed_since_us(self.delay.us),
            cause_digest=self.tx.cause.digest,
            enqueued_by=self.tx.cause.row_id,
            tenant=self.tenant,
        )

    def _find(self, key: str) -> tasks.TaskRow | None:
        stored_key = scoped(key, self.tenant)
        return tasks.find(self.tx.db, "job", self.name, stored_key)


def merge_followers(db: AppConnection, claim: Claim) -> None:
    """Cancel the debounced jobs that wait behind a claimed one, which has not started yet.

    Their transactions have committed, so the claimed job sees all of their changes. If the lease was
    lost, another worker may have started it, so nothing is cancelled.
    """
    job = claim.row
    if not lock_held(db.conn, [claim]):
        return
    follower_ids = tasks.lock_followers(db.conn, job.task_id)
    if follower_ids:
        why = f"merged into {unscoped(job.key)}, which has the same arguments"
        completion.cancel(db, follower_ids, why=why)
        incidents.close_subjects(db, follower_ids)


def reject_another_time(
    job: str, key: str, due_us: Iterable[int], requested_us: int, now_us: int
) -> None:
    """Raise an error if a waiting job is enqueued again for neither its first nor its current due time.

    Nearly equal times count as the same, so that ``after=visit - now`` can be repeated.
    """
    if all(abs(max(each, now_us) - requested_us) > _SAME_TIME_US for each in due_us):
        raise ScheduleMismatchError(
            f"Job {job} {key!r} was already enqueued for another time. To move "
            f"it, call {job}.reschedule(db, key, after=…)."
        )


def reject_running_job(cause: Cause, job: str, key: str, tenant: str | None) -> None:
    """Raise an error if a job enqueues or moves its own key."""
    if (cause.kind, cause.id) == ("job", f"{job}/{scoped(key, tenant)}"):
        raise ScheduleMismatchError(
            f"Job {job} {key!r} runs once and cannot schedule itself again. Enqueue the next run "
            "with a new key, or use cron=."
        )


def _cancel(tx: Tx, job: str, key: str) -> bool:
    """Cancel a job. Return ``False`` if it does not exist, or has or may have completed."""
    stored_job = tasks.find(tx.db, "job", job, key)
    if stored_job is None or stored_job.state == "done":
        return False
    if stored_job.state == "queued":
        # If the job was due before a restore, a lost run may have sent effects. Only running the
        # job again reveals them, so it cannot be cancelled.
        due_us = max(stored_job.created_at, stored_job.not_before or 0)
        if any(due_us < restore.at for restore in read_restores(tx.db.conn)):
            return False
    if stored_job.state != "cancelled":
        ids = [stored_job.task_id]
        if not completion.cancel(tx.db, ids, why="cancelled by the application"):
            return False
        incidents.close_subjects(tx.db, ids)
        if tx.cause.ids is not None:
            tx.cause.ids.record_cancelled(tx.db, EnqueuedCall(job, key, stored_job.body))
    return True
