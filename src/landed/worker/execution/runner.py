"""The worker loop of the ``handle`` queue: which handlers, jobs and ``done`` functions run, and when.

handlers.py runs one transaction, and failures.py decides what follows a failure.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    nullcontext,
    suppress,
)
from functools import partial
from itertools import chain
from typing import Final
from uuid import UUID

from msgspec.structs import replace

from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.instrumentation import EventCallback, ignore_event
from landed._internal.keys import PayloadUnreadableError, readable
from landed._internal.task_errors import RetryTransactionError
from landed._internal.tenants import format_subject, unscoped
from landed.db.connection import (
    AppConnection,
    is_outage,
    is_retryable,
)
from landed.db.database import Database
from landed.worker.definitions.attempt_scope import AttemptScope, HandlerError, log_attempt
from landed.worker.definitions.registry import Handler, Registry
from landed.worker.dispatch.dispatcher import QueueRunner
from landed.worker.dispatch.loops import Grace, report_failure
from landed.worker.execution.atomic_caller import HandlerCaller, HandlerTransaction, Invocation
from landed.worker.execution.failures import (
    DEFER_US,
    FailureRecorder,
    HandlerCall,
    HandlingSettings,
    LoadedTask,
    merge_calls,
)
from landed.worker.execution.non_atomic_caller import NonAtomicCaller
from landed.worker.execution.slots import LONG_S, Slots
from landed.worker.jobs import merge_followers
from landed.worker.store import claims as queue
from landed.worker.store import incidents, tasks
from landed.worker.transaction.non_atomic import NonAtomicHandler
from landed.worker.transaction.sessions import (
    AsyncHandler,
    Cause,
    running_task,
)

_OUTAGES_MAX: Final = 10
"""After this many claims without a counted attempt, a failure in the handler always counts."""
_CONFLICTS_MAX: Final = 100
"""The same for deadlocks and serialization failures on PostgreSQL, where correct handlers have many."""
_RELEASE_RETRY_S: Final = 0.05
_LOGGED_OUTCOMES: Final = {
    "done": "succeeded",
    "overdue": "timed_out",
    "deferred": "deferred",
    "unknown": "unknown",
}
"""By the label in the event ``handling.ended``. Any other attempt has failed."""

CallBuilder = Callable[[tasks.TaskRow, Handler], HandlerCall]
"""Builds one task's call. Raises ``PayloadUnreadableError``, or ``ConfigurationError`` if this release cannot."""
Loader = Callable[[AppConnection | None, Registry, Sequence[queue.Claim]], CallBuilder]
"""Reads the inputs of several tasks of one kind. It gets a connection unless their claims have them."""
_Write = Callable[[AppConnection], object]
_Caller = Callable[[Invocation, list[LoadedTask]], Awaitable[bool]]
"""Calls a function and stores its completion. Returns ``False`` if the task was no longer this worker's."""


def _is_suspect(claim: queue.Claim) -> bool:
    """Return whether a task may be crashing the workers that run it.

    One expired lease is not enough, because that is usual after a deployment.
    """
    return claim.expired_leases > 1


def _is_async(handler: Handler) -> bool:
    """Return whether a function runs on the worker's event loop, and not on a thread."""
    function = handler.function
    return isinstance(function, AsyncHandler | NonAtomicHandler) and function.function.is_async


def _split_batches(loaded: Sequence[LoadedTask]) -> list[list[LoadedTask]]:
    """Divide the tasks of one slot by tenant. A task that has failed runs alone."""
    batches: dict[object, list[LoadedTask]] = {}
    for task in loaded:
        is_new = task.row.last_error is None
        batches.setdefault(task.call.cause.tenant if is_new else task.row.task_id, []).append(task)
    return list(batches.values())


def _build_job(row: tasks.TaskRow, handler: Handler) -> HandlerCall:
    arguments = readable(row.body)
    if mismatch := handler.mismatch and handler.mismatch(arguments or b"{}"):
        raise ConfigurationError(mismatch)
    # A postponed job counts from its first time, because the postponement may be repeated work.
    since_us = row.triggered_at
    if since_us is None:
        since_us = row.created_at + max(0, row.delay_us or 0)
    since_us = min(since_us, row.not_before or since_us)
    cause = Cause(
        kind="job",
        id=f"{row.function}/{row.key}",
        handler=row.function,
        tenant=row.tenant,
        since_us=since_us,
    )
    subject = format_subject(unscoped(cause.id), row.tenant)
    return HandlerCall(
        argument=arguments,
        cause=cause,
        subject=subject,
        key=unscoped(row.key),
        span={"key": subject},
    )


class HandlerRunner(QueueRunner[Sequence[LoadedTask]]):
    """The worker loop that runs event handlers and jobs, within their concurrency limits.

    It serves the queue named ``handle``. Its unit of work is the tasks that take one slot: a single task,
    or up to ``batch=`` tasks of one function.

    Args:
        database: The worker's database.
        registry: The application's registered handlers and jobs.
        loaders: The functions that read a handler's inputs, by kind of task. Jobs need
            none.
        owner: The worker's name, stored with each task that it claims.
        on_event: The callback that receives log events.
        rng: The source of random jitter for retry delays.
        settings: The default concurrency, retry and timeout settings.
    """

    def __init__(
        self,
        database: Database,
        registry: Registry,
        loaders: Mapping[str, Loader],
        *,
        owner: str,
        on_event: EventCallback = ignore_event,
        rng: random.Random,
        settings: HandlingSettings | None = None,
    ) -> None:
        self._settings = settings = settings or HandlingSettings()
        handlers = registry.all_handlers()
        self._handlers = {name: handler for handler in handlers for name in handler.names}
        super().__init__(
            tasks.HANDLE_QUEUE,
            database,
            owner=owner,
            lease_s=settings.takeover_s,
            on_event=on_event,
            scopes={name: handler.scopes for name, handler in self._handlers.items()},
        )
        is_serial = not database.is_postgres
        # Above READ COMMITTED, a long task's lease ends with its rollback, just before its failure is stored.
        self.takeover_wait_s = 0.0 if is_serial else settings.takeover_s / 20
        self._slots = Slots(handlers, settings.concurrency, is_serial=is_serial)
        self.limits = self.create_limits(
            {one.scopes[0]: one.limits.concurrency for one in handlers}
        )
        self._registry = registry
        self._loaders = loaders
        self._attempts: dict[Invocation, list[LoadedTask]] = {}
        self._caller = HandlerCaller(database, on_event=on_event)
        self._non_atomic_timeout_s = max(
            (
                self._timeout_of(handler)
                for handler in handlers
                if isinstance(handler.function, NonAtomicHandler)
            ),
            default=0.0,
        )
        self._non_atomic = NonAtomicCaller(database, self._non_atomic_timeout_s, on_event)
        self._overdue: set[queue.Claim] = set()
        """The tasks whose ``def`` runs beyond its timeout. They no longer hold a shared slot."""
        self._failures = FailureRecorder(
            database,
            owner=owner,
            settings=settings,
            rng=rng,
            on_event=on_event,
            abandon=self.abandon,
        )

    def connections_needed(self) -> int:
        """Return the maximum number of Landed's own connections that handlers use at once."""
        run_locks = 1 if self._non_atomic_timeout_s else 0
        return run_locks + self._slots.count_for(
            handler
            for handler in self._handlers.values()
            if not isinstance(handler.function, AsyncHandler | NonAtomicHandler)
        )

    def capacity(self) -> queue.ClaimRequest:
        """Return how many more tasks this worker may take from the queue, per handler or job."""
        if not self._slots.batches:
            return self._slots.request(self.held)
        slots = {(one.function, one.token, one.slot or one.task_id) for one in self._leases}
        return self._slots.request(Counter(function for function, _, _ in slots))

    def choose(self, claims: Sequence[queue.Claim]) -> Sequence[queue.Claim]:
        """Select which claimed tasks to run, with at most one suspected of crashing workers.

        A task is suspected if its lease expired more than once in a row. Running suspects one at a
        time, the least suspect first, keeps an innocent one from being interrupted again. Other tasks are not held back,
        because a job may run for hours.
        """
        names = {claim.function for claim in claims}
        if suspects := [claim for claim in claims if _is_suspect(claim)]:
            allowed = (
                None
                if any(map(_is_suspect, self._leases))
                else min(suspects, key=lambda claim: claim.expired_leases)
            )
            claims = [claim for claim in claims if claim is allowed or not _is_suspect(claim)]
        chosen = [claim for claim in claims if claim.function not in self._slots.batches]
        for name in sorted(names & self._slots.batches.keys()):
            chosen += self._assign_slots(name, [one for one in claims if one.function == name])
        return chosen

    def _assign_slots(self, name: str, claims: Sequence[queue.Claim]) -> list[queue.Claim]:
        """Return the tasks of a function with ``batch=`` to run now, with one ``slot`` for each batch."""
        # Tasks that have lost their worker run alone, and only a few are held at a time. A second
        # crash would otherwise turn hundreds of them into suspects.
        lost = [claim for claim in claims if claim.expired_leases]
        was_batching = self._slots.set_batching(name, is_batching=bool(claims) and not lost)
        (self._taking_over.add if lost and not was_batching else self._taking_over.discard)(name)
        by_tenant: dict[str | None, list[queue.Claim]] = {}
        for claim in claims:
            if not claim.expired_leases:
                by_tenant.setdefault(claim.row.tenant, []).append(claim)
        new = list(chain(*by_tenant.values()))
        size = self._slots.batches[name]
        batched = [replace(one, slot=new[at - at % size].task_id) for at, one in enumerate(new)]
        return [*lost[: 2 * self._settings.concurrency], *batched]

    def set_stopping(self, *, is_stopping: bool) -> None:
        """Record whether the worker is shutting down. While it is, no new tasks start."""
        self._slots.set_closed(is_closed=is_stopping)
        self._non_atomic.is_winding_down = is_stopping

    def claims_of(self, item: Sequence[LoadedTask]) -> Sequence[queue.Claim]:
        """Return the leases that reserve the tasks of one slot for this worker."""
        return [task.claim for task in item]

    def is_working_on(self, claim: queue.Claim) -> bool:
        """Return whether a task counts against ``concurrency=``, as an overdue one still does."""
        return super().is_working_on(claim) or claim in self._overdue

    def abandon(self, claims: Iterable[queue.Claim], error: BaseException) -> None:
        """Give up tasks whose results could not be written to the database."""
        self._non_atomic.retire_lock()
        super().abandon(claims, error)

    async def load(self, claims: Sequence[queue.Claim]) -> Sequence[Sequence[LoadedTask]]:
        """Load the handler and argument of each claimed task, and return those that can run, by slot.

        The others are requeued for later.
        """
        if all(map(self._is_self_contained, claims)):
            loaded, writes = self._read(claims, None)
        else:
            loaded, writes = await self.database.read(partial(self._read, claims))
        if writes:
            await self.database.transact(lambda db: [write(db) for write in writes])
        by_slot: dict[UUID, list[LoadedTask]] = {}
        for task in loaded:
            by_slot.setdefault(task.claim.slot or task.row.task_id, []).append(task)
        return list(by_slot.values())

    def _is_self_contained(self, claim: queue.Claim) -> bool:
        """Return whether a task can be prepared from its claim, without another query."""
        is_async = isinstance(self._handlers[claim.function].function, AsyncHandler)
        return is_async and (claim.row.kind == "job" or claim.subject is not None)

    def _read(
        self, claims: Sequence[queue.Claim], db: AppConnection | None
    ) -> tuple[list[LoadedTask], list[_Write]]:
        """Return the claimed tasks that can run, and the writes that postpone the others."""
        builders: dict[str, CallBuilder] = {"job": _build_job}
        for kind, loader in self._loaders.items():
            if of_kind := [claim for claim in claims if claim.row.kind == kind]:
                builders[kind] = loader(db, self._registry, of_kind)
        claimed_ms = self.database.monotonic_ms()
        loaded: list[LoadedTask] = []
        writes: list[_Write] = []
        for claim in claims:
            handler = self._handlers[claim.function]
            build = partial(builders[claim.row.kind], claim.row, handler)
            try:
                call = build()
            except PayloadUnreadableError as e:
                writes.append(partial(incidents.wait_for_key, claim=claim, why=e.why))
            except ConfigurationError as e:
                writes.append(partial(self._defer_unrunnable, claim, str(e)))
            else:
                loaded.append(LoadedTask(claim, handler, call, claimed_ms, build))
                if claim.row.kind == "job" and claim.row.order_key is not None:
                    writes.append(partial(merge_followers, claim=claim))
        return loaded, writes

    def _defer_unrunnable(self, claim: queue.Claim, error: str, db: AppConnection) -> None:
        is_queued = tasks.record_failure(db.conn, claim.task_id, error, attempts=0)
        # During a rolling deploy another worker may be able to run it. Only a repeat opens an incident.
        if is_queued and claim.row.last_error == error:
            incidents.report_unrunnable(db, claim.task_id, claim.function, error)
        queue.requeue(db, claim, delay_us=DEFER_US)
        self._on_event("handling.deferred", {"row": str(claim.task_id)})

    async def work(self, item: Sequence[LoadedTask]) -> None:
        """Run the tasks of one slot, in as few transactions as possible."""
        if len(item) == 1:
            await self._run_alone(item[0])
            return
        # The other workers count these tasks as one against `concurrency=`, so they must take turns.
        turn = asyncio.Lock() if self.limits.apply_to(item[0].claim) else nullcontext()
        await self._run_together(_split_batches(item), turn)

    async def _run_together(
        self, batches: Sequence[list[LoadedTask]], turn: AbstractAsyncContextManager[object]
    ) -> None:
        """Run batches side by side. The tasks that one of them does not complete then run alone."""

        async def run(batch: list[LoadedTask]) -> None:
            try:
                async with turn:
                    if len(batch) == 1:
                        await self._run_alone(batch[0])
                        return
                    rest = await self._run_batch(batch)
                await self._run_together([[task] for task in rest], turn)
            except Exception as e:  # noqa: BLE001  # the other batches must continue
                report_failure(self._on_event, self.name, e)
                self.abandon(self.claims_of(batch), e)

        async with asyncio.TaskGroup() as group:
            for batch in batches:
                group.create_task(run(batch))

    async def _may_start(self, batch: Sequence[LoadedTask], *, has_slot: bool) -> bool:
        """Put tasks back in the queue if they were denied a slot or their function is paused."""
        if has_slot and not self.is_paused(batch[0].claim.function):
            return True
        await self.release(self.claims_of(batch))
        return False

    async def _run_batch(self, batch: list[LoadedTask]) -> list[LoadedTask]:
        """Run several tasks in one transaction, and return those that it has not completed."""
        marked = list(batch)
        async with self._slots.occupy(batch[0].handler) as has_slot:
            if not await self._may_start(batch, has_slot=has_slot):
                return []
            started_ms = self.database.monotonic_ms()
            scope = AttemptScope(
                batch[0].describe_attempt(is_batch=True), self._registry.around_hooks
            )
            attempt = self._create_attempt(marked, scope)
            try:
                if not await self._call(attempt, marked):
                    return batch
            except Exception as e:  # noqa: BLE001  # each task's own run shows whose failure it is
                error = e.cause if isinstance(e, HandlerError) else e
                if attempt.has_started or not is_outage(error):
                    scope.report(partial(self._failures.report_batch, marked, error))
                else:  # such as a connection of the application's pool that the server has closed
                    self._failures.report_outage(batch[0], error)
                with suppress(StorageError):  # above READ COMMITTED, a lock has replaced the leases
                    await super().renew()
                # The function may have changed its items, and used up their derived ids.
                now_ms = self.database.monotonic_ms()
                return [replace(one, call=one.build_call(), claimed_ms=now_ms) for one in batch]
        scope.report(partial(self._report_ended, marked, "done", started_ms))
        done = {task.row.task_id for task in marked}
        return [task for task in batch if task.row.task_id not in done]

    async def _run_alone(self, task: LoadedTask) -> None:
        """Wait until the concurrency limit allows a task, then run it.

        If the wait was too long, the task goes back to the queue instead.
        """
        async with self._slots.occupy(task.handler) as has_slot:
            if not await self._may_start([task], has_slot=has_slot):
                return
            if task.claim.expired_leases:
                count = partial(queue.count_expired_leases, claims=[task.claim])
                task = replace(task, claim=(await self.database.transact(count))[0])
            started_ms = self.database.monotonic_ms()
            if (started_ms - task.claimed_ms) / 1000 > self._settings.limit_s:
                await self._failures.requeue(task)
                return
            if task.is_atomic:
                await self._attempt(task, self._call)
            else:
                await self._run_non_atomic(task)

    async def _run_non_atomic(self, task: LoadedTask) -> None:
        """Run a task with ``atomic=False``. Return when it ends, or when its ``def`` becomes overdue."""
        is_slot_free = asyncio.Event()

        async def call(invocation: Invocation, batch: list[LoadedTask]) -> bool:
            async def on_overdue() -> None:
                await self._failures.record_overdue(batch[0], invocation.timeout_s)
                is_slot_free.set()

            return await self._non_atomic.run(task.claim, invocation, on_overdue)

        attempt = asyncio.create_task(self._attempt(task, call))
        attempt.add_done_callback(lambda _: is_slot_free.set())
        try:
            await self._occupy_slot_until(task.handler, is_slot_free)
        except asyncio.CancelledError:
            attempt.cancel()
            await asyncio.wait([attempt])
            raise
        if attempt.done():
            await attempt
        else:
            self._overdue.add(task.claim)
            self._track(attempt, [task])
            attempt.add_done_callback(lambda _: self._overdue.discard(task.claim))

    async def _occupy_slot_until(self, handler: Handler, is_slot_free: asyncio.Event) -> None:
        try:
            async with asyncio.timeout(None if self.database.is_shared_connection else LONG_S):
                await is_slot_free.wait()
        except TimeoutError:
            with self._slots.running_long(handler):
                await is_slot_free.wait()

    async def _attempt(self, task: LoadedTask, call: _Caller) -> None:
        """Run a task's function once, record the failure if it fails, and report the outcome."""
        started_ms = self.database.monotonic_ms()
        scope = AttemptScope(task.describe_attempt(), self._registry.around_hooks)
        task = replace(task, scope=scope)
        if self._failures.keeps_crashing(task):
            outcome = await self._failures.record_crashes(task)
        else:
            batch = [task]
            attempt = self._create_attempt(batch, scope)
            try:
                outcome = "done" if await call(attempt, batch) else "done_before"
            except Exception as e:  # noqa: BLE001  # every failure is classified
                outcome = await self._record_failure(task, attempt, e, started_ms)
        scope.report(partial(self._report_ended, [task], outcome, started_ms))

    def _report_ended(self, batch: Sequence[LoadedTask], outcome: str, started_ms: float) -> None:
        seconds = (self.database.monotonic_ms() - started_ms) / 1000
        name = batch[0].handler.name
        kind = "job" if batch[0].row.kind == "job" else "handler"
        for task in batch:
            fields = {"handler": name, "kind": kind, "outcome": outcome, "seconds": seconds}
            self._on_event(
                "handling.ended",
                {**fields, "task_id": task.row.task_id, "attempt": task.row.attempts + 1},
            )
            if outcome != "done_before":
                log_attempt(
                    task.describe_attempt(), _LOGGED_OUTCOMES.get(outcome, "failed"), seconds
                )

    def _timeout_of(self, handler: Handler) -> float:
        return handler.limits.timeout_s or self._settings.limit_s

    def _create_attempt(self, batch: list[LoadedTask], scope: AttemptScope) -> Invocation:
        first = batch[0]
        handler = batch[0].handler
        # A batch gets its items once they are marked.
        call = (
            first.call
            if handler.limits.batch is None
            else merge_calls(handler, [first.call], [None])
        )
        marking = partial(HandlerTransaction, batch)
        traced = partial(first.traced, batch)
        around = partial(
            scope.enter, nullcontext if _is_async(handler) else self._registry.thread_context
        )
        return Invocation(handler, call, traced, marking, self._timeout_of(handler), around)

    async def _call(self, attempt: Invocation, batch: list[LoadedTask]) -> bool:
        self._attempts[attempt] = batch
        try:
            with running_task(attempt.call.cause):
                return await self._caller.run(attempt)
        finally:
            del self._attempts[attempt]

    async def _record_failure(
        self, task: LoadedTask, attempt: Invocation, error: BaseException, started_ms: float
    ) -> str:
        is_timeout = isinstance(error, TimeoutError)
        if isinstance(error, StorageError) and not error.is_outcome_known:
            # The next run either finds the done mark or runs the handler again.
            self.abandon([task.claim], error)
            return "unknown"
        if isinstance(error, HandlerError):
            error = error.cause
        elif isinstance(error, RetryTransactionError) or is_retryable(error.__cause__):
            most = _CONFLICTS_MAX if self.database.is_postgres else _OUTAGES_MAX
            if not attempt.has_started or task.claim.claims - task.row.attempts <= most:
                return await self._failures.defer(
                    task, f"The database requested a retry of the transaction: {error}"
                )
        if await self._is_infrastructure(task, attempt, error, is_timeout=is_timeout):
            return await self._failures.record_outage(task, error)
        if is_timeout:
            # PostgreSQL continues the statement of a disconnected attempt, for up to its timeout.
            if self.database.is_postgres and await self.database.read(attempt.is_executing):
                until_ms = self.database.monotonic_ms() + attempt.timeout_s * 1000
                task = replace(task, locked_until_ms=until_ms)
            return await self._failures.record_timeout(task, attempt.timeout_s, started_ms)
        return await self._failures.record_error(task, error, started_ms)

    async def _is_infrastructure(
        self, task: LoadedTask, attempt: Invocation, error: BaseException, *, is_timeout: bool
    ) -> bool:
        """Return whether a failure was caused by an outage of the database, and not by the task."""
        if not attempt.has_started:
            return is_timeout or is_outage(error)
        # A handler can also cause such errors itself, for example by ending its own connection.
        if task.claim.claims - task.row.attempts > _OUTAGES_MAX:
            return False
        if is_timeout:
            server = self.database.server
            await server.wait_for_responses()  # the timeout can end before an outage is detected
            if server.has_failed_within(attempt.age_s):
                return True
            # If only its own connection went silent, no other statement has noticed.
            is_cut_off = attempt.probe is not None and await attempt.probe
            return is_cut_off or time.monotonic() - server.stuck_at_s < attempt.age_s
        return is_outage(error)

    async def renew(self) -> None:
        """Extend the leases, and disconnect the long handlers whose transaction no longer exists.

        Such a handler may be waiting for a server that is gone, until its own timeout.
        """
        self._slots.reject_stuck_waiters()
        await super().renew()
        before_s = time.monotonic() - self.database.server.timeout_s
        running = {
            batch[0].row.task_id: one.deadline
            for one, batch in self._attempts.items()
            if one.deadline is not None and one.deadline.created_at_s < before_s
        }
        if running and self.database.is_postgres:
            for id in await self.database.read(lambda db: tasks.find_unlocked(db.conn, running)):
                running[id].disconnect()

    # --- Shutdown

    def grace_for(self, item: Sequence[LoadedTask], grace: Grace) -> float:
        """Return the seconds that a shutdown waits for the tasks of one slot."""
        task = item[0]
        if task.is_atomic:
            return grace.short_s
        if task.claim in self._overdue:
            return grace.for_non_atomic(0)
        return grace.for_non_atomic(max(self._timeout_of(task.handler), grace.short_s))

    def longest_grace(self, grace: Grace) -> float:
        """Return the most that a shutdown waits for any function."""
        return max(grace.short_s, grace.for_non_atomic(self._non_atomic_timeout_s))

    def describe(self, item: Sequence[LoadedTask]) -> str:
        """Return the function and the key of a running task."""
        return str(item[0].describe_attempt(is_batch=len(item) > 1))

    def explain_cut_off(self, item: Sequence[LoadedTask], grace: Grace) -> str:
        """Return what follows when a shutdown cuts off a task."""
        if item[0].is_atomic:
            return "Unless it has committed, it is rolled back and runs again."
        text = "Another worker runs it again from its beginning."
        if grace.is_embedded:
            text += (
                " Run long tasks in a separate worker, which waits for them: pass worker=False to "
                "install(), and start `landed worker`."
            )
        return text

    async def record_cut_off(self, item: Sequence[LoadedTask]) -> None:
        """Put cancelled tasks back without counting an attempt, unless their thread can still write."""
        claims = self.claims_of(item)
        await self.database.transact(partial(self._failures.record_cut_off, task=item[0]))
        await super().record_cut_off(item)
        if claims[0] in self._non_atomic.left_to_threads:
            return
        release = partial(queue.release_abandoned, claims=claims)
        # PostgreSQL keeps their rows locked until it has noticed the end of their transaction.
        while await self.database.transact(release, is_atomic=False):  # noqa: ASYNC110
            await asyncio.sleep(_RELEASE_RETRY_S)
