"""The worker loop of the ``handle`` queue, which runs jobs, event handlers and ``done`` functions.

Start with ``TaskRunner.run_task``, which takes one task from the line for a slot to its commit or its stored
failure. Before it, ``Feeder._run_claims`` (queue/dispatch/feeder.py) has passed all tasks of a claim to ``load``
together, and then each to ``work``.

atomic_caller.py has the statements of the transaction. After a failure, diagnosis.py names the run's ending,
and failures.py stores what rules/transitions.py decides. slot_threads.py has the threads of ``def``
functions, and overdue_calls.py deals with those that outlast their timeout.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext, suppress
from functools import partial
from typing import Final
from uuid import UUID

from msgspec.structs import replace

from landed.base.encryption_keys import PayloadUnreadableError
from landed.base.errors import StorageError
from landed.base.instrumentation import EventCallback, ignore_event
from landed.base.task_errors import RetryTransactionError
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.connections.failures import is_outage
from landed.jobs.execution.atomic_caller import AtomicCaller, Invocation
from landed.jobs.execution.call_transactions import TaskTransaction, UsualSettings
from landed.jobs.execution.claim_policy import TaskClaimPolicy
from landed.jobs.execution.diagnosis import (
    diagnose,
    find_sent_mail,
    has_committed_early,
    wait_for_sent_mail,
)
from landed.jobs.execution.failures import FailureRecorder, TaskSettings
from landed.jobs.execution.loaded_task import LoadedTask, merge_calls
from landed.jobs.execution.loading import Loader, TaskLoader
from landed.jobs.execution.non_atomic_caller import NonAtomicCaller
from landed.jobs.execution.overdue_calls import OverdueCalls
from landed.jobs.execution.shutdown import TaskShutdown
from landed.jobs.execution.slot_threads import SlotThreads
from landed.jobs.execution.slots import LONG_S, Slots, Turn
from landed.jobs.execution.spare_connections import SpareConnections
from landed.jobs.execution.superseding import cancel_superseded, find_superseded
from landed.jobs.rules.endings import KeyMissing, PartlySaved
from landed.queue.dispatch.admission import Admission
from landed.queue.dispatch.leases import Leases
from landed.queue.dispatch.overdue import OverdueThreads
from landed.queue.dispatch.queue_runner import run_once
from landed.queue.dispatch.running import RunningItems
from landed.queue.dispatch.wakeups import Notify, notify_noop
from landed.queue.store import tasks
from landed.queue.store.claims import Claim, ClaimRequest, count_lost_worker, excuse_lease
from landed.runtime.functions.attempt_scope import AttemptScope, FunctionError, log_attempt
from landed.runtime.functions.registry import Registration, Registry
from landed.runtime.functions.sent_mail import SentMail
from landed.runtime.transactions.causes import running_task
from landed.runtime.transactions.non_atomic import NonAtomicFunction
from landed.runtime.transactions.sessions import AsyncFunction

_CUT_OFF_CHECK_S: Final = 1.0
"""The longest that a shutdown waits to park a task that it has cut off."""
_LOGGED_OUTCOMES: Final = {
    "done": "succeeded",
    "overdue": "timed_out",
    "deferred": "deferred",
    "unknown": "unknown",
}
"""The logged outcome for each label of the event ``handling.ended``. Any other label is a failure."""


def _is_async(registration: Registration) -> bool:
    """Return whether a function runs on the worker's event loop, and not on a thread."""
    function = registration.function
    return isinstance(function, AsyncFunction | NonAtomicFunction) and function.function.is_async


def _split_batches(loaded: Sequence[LoadedTask]) -> list[list[LoadedTask]]:
    """Divide the tasks of one slot by tenant. A task that has failed or is large runs alone."""
    batches: dict[object, list[LoadedTask]] = {}
    for task in loaded:
        is_alone = task.row.last_error is not None or task.call.read_argument is not None
        group = task.row.task_id if is_alone else task.call.cause.tenant
        batches.setdefault(group, []).append(task)
    return list(batches.values())


class TaskRunner:
    """The ``QueueRunner`` that runs jobs, handlers and ``done`` functions, within their limits.

    It serves the queue named ``handle``. Its unit of work is the tasks that take one slot: a single task,
    or up to ``batch=`` tasks of one function.

    Args:
        database: The worker's database.
        registry: The application's registered functions.
        loaders: The functions that read a task's argument, by kind of task. Jobs need none.
        owner: The worker's name, stored with each task that it claims.
        on_event: The callback that receives log events.
        rng: The source of random jitter for retry delays.
        settings: The default concurrency, retry and timeout settings.
        queues: The values of ``Registration.queue`` whose functions it runs. ``None`` means all.
    """

    name = tasks.HANDLE_QUEUE

    def __init__(
        self,
        database: Database,
        registry: Registry,
        loaders: Mapping[str, Loader],
        *,
        owner: str,
        on_event: EventCallback = ignore_event,
        rng: random.Random,
        settings: TaskSettings | None = None,
        queues: Collection[str] | None = None,
    ) -> None:
        settings = settings or TaskSettings()
        self._settings = settings
        registrations = [
            one for one in registry.all_registrations() if queues is None or one.queue in queues
        ]
        self.served = registrations
        self._registrations = {
            name: registration for registration in registrations for name in registration.names
        }
        self.database = database
        self._on_event = on_event
        self.leases = Leases(
            self.name, database, owner=owner, lease_s=settings.takeover_s, on_event=on_event
        )
        threads = OverdueThreads(self._on_thread_end)
        self._slot_threads = SlotThreads(registry.thread_resources)
        self._slots = Slots(
            registrations,
            settings.concurrency,
            is_serial=not database.is_postgres,
            overdue=threads,
            threads=self._slot_threads,
            clock=database.monotonic_ms,
        )
        self.timeout_max_s = 0.0
        """The longest timeout among the tasks that this runner held at its last claim."""
        self.on_timeout_change: Notify = notify_noop
        self._registry = registry
        self._invocations: dict[Invocation, list[LoadedTask]] = {}
        self._usual_settings: UsualSettings = {}
        self._spares = SpareConnections()
        self._caller = AtomicCaller(
            database, self._slot_threads, on_event=on_event, spares=self._spares
        )
        non_atomic = [
            registration
            for registration in registrations
            if isinstance(registration.function, NonAtomicFunction)
        ]
        timeout_max_s = max(map(self._settings.timeout_of, non_atomic), default=0.0)
        self._non_atomic = NonAtomicCaller(database, timeout_max_s, on_event)
        self._failures = FailureRecorder(
            database,
            owner=owner,
            settings=settings,
            rng=rng,
            on_event=on_event,
            abandon=self.leases.abandon,
        )
        self._loader = TaskLoader(
            database, registry, self._registrations, loaders, self._failures, on_event
        )
        self._policy = TaskClaimPolicy(
            self.leases, self._registrations, self._slots, self._failures, settings
        )
        scopes = {name: one.scopes for name, one in self._registrations.items()}
        self.admission = Admission(self.leases, self._policy, scopes)
        limits = {one.scopes[0]: one.limits.concurrency for one in registrations}
        self.admission.limits = self.admission.create_limits(limits, self._non_atomic.overdue)
        self.overdue = OverdueCalls(
            database,
            threads,
            resources=registry.thread_resources,
            slots=self._slots,
            tenant_turns=self.admission.tenant_turns,
            failures=self._failures,
            settings=settings,
            on_event=on_event,
        )
        shutdown = TaskShutdown(database, settings, self._failures, self._non_atomic)
        self.running = RunningItems(self.leases, shutdown)

    # --- The path of a task

    async def load(self, claims: Sequence[Claim]) -> Sequence[Sequence[LoadedTask]]:
        """Load each claimed task's function and argument, and return those that can run, by slot.

        The others are requeued for later.
        """
        self._update_timeout_max(claims)
        loaded, writes = await self._loader.read(claims)
        runnable: list[LoadedTask] = []
        for task in await self._failures.mark_last(loaded):
            if (limited_s := self.overdue.limited_for_s(task)) is not None:
                writes.append(self.overdue.hold_back(task, limited_s))
            else:
                runnable.append(task)
                # Before any task starts, because that one may kill the worker at once.
                if task.claim.expired_leases:
                    writes.append(partial(excuse_lease, claim=task.claim))

        def prepare(db: AppConnection) -> list[LoadedTask]:
            for write in writes:
                write(db)
            return [find_superseded(db, task) for task in runnable]

        if writes or any(task.may_supersede for task in runnable):
            runnable = await self.database.transact(prepare)
        by_slot: dict[UUID, list[LoadedTask]] = {}
        for task in runnable:
            by_slot.setdefault(task.claim.batch_id or task.row.task_id, []).append(task)
        if self.database.is_shared_connection:  # a test runs tasks in the order of their claim
            return list(by_slot.values())
        # A free slot goes to the first task to join the line, so tasks join in order of fair share.
        return sorted(by_slot.values(), key=lambda item: self._slots.rank(item[0].registration))

    async def work(self, item: Sequence[LoadedTask]) -> None:
        """Run the tasks of one slot. That is a single task, unless its function has ``batch=``."""
        task = item[0]
        if len(item) == 1:
            await self.run_task(task)
        else:
            await self._run_batches(item)
        if any(task.superseded_ids for task in item):
            await self.database.transact(partial(cancel_superseded, ended=item))
        limits = task.registration.limits
        if task.row.order_key is not None or limits.batch or limits.concurrency:
            self._policy.has_follow_up = True

    async def run_task(self, task: LoadedTask) -> None:
        """Run one loaded task, from the line for a slot to its commit or its stored failure."""
        with self._slots.join(task.registration, partial(self._can_start, task)) as turn:
            # 1. Wait for a slot. A task that allows a hand-over waits in step 3 instead
            #    (`AtomicCaller._run_on_thread`), so that a thread can start it without the event loop.
            if not self._allows_hand_over(task) and not await turn.granted:
                await self.leases.release([task.claim])
                return

            # 2. Count a lost worker, and read an argument that was too large for `load`.
            if task.claim.expired_leases:
                has_started = task.is_atomic or task.row.run_started_at is not None
                count = partial(count_lost_worker, claim=task.claim, has_started=has_started)
                task = replace(task, claim=await self.database.transact(count))
            if task.call.read_argument is not None:
                try:
                    task = task.with_argument(await self.database.read(task.call.read_argument))
                except PayloadUnreadableError as e:
                    wait = partial(self._failures.write, task=task, ending=KeyMissing(e.why))
                    await self.database.transact(wait)
                    return
            if not task.is_atomic:
                await self._run_non_atomic(task)
                return

            # 3. Mark the task as finished, call its function, and commit both. Or store the failure.
            scope = self._create_scope(task)
            task = replace(task, scope=scope)
            if (refusal := self._failures.refuse_start(task)) is not None:
                outcome = await self._failures.record([task], refusal, turn.started_ms)
            else:
                invocation = self._create_invocation([task], scope)
                try:
                    outcome = await self._call_and_commit(invocation, [task], turn)
                except Exception as e:  # noqa: BLE001  # every failure is classified
                    outcome = await self._record_failure(task, invocation, e, turn.started_ms)
                self._policy.has_follow_up |= (
                    invocation.tx is not None and invocation.tx.has_written
                )
                invocation.tx = None  # otherwise a reference cycle keeps the session alive

            # 4. Log the outcome, and free the slot.
            if turn.has_slot:
                scope.report(
                    partial(self._report_outcome, [task], outcome, turn.started_ms, turn.ended_ms)
                )
        if not turn.has_slot:  # it waited for a hand-over, and was rejected
            await self.leases.release([task.claim])

    # --- The steps of `run_task`

    def _allows_hand_over(self, task: LoadedTask) -> bool:
        """Return whether a slot's thread can start a task by itself, after a hand-over.

        If so, its call is submitted before it has a slot. Any other task needs the event loop
        first, for example to take SQLite's write lock.
        """
        has_own_connection = self.database.is_postgres and not self.database.is_shared_connection
        is_atomic_def = task.is_atomic and not _is_async(task.registration)
        is_ready = not task.claim.expired_leases and task.call.read_argument is None
        return has_own_connection and is_atomic_def and is_ready

    def _can_start(self, task: LoadedTask) -> bool:
        """Return whether a task may take a free slot. A slot's thread calls this too."""
        return (
            not self.admission.is_paused(task.claim.function)
            and self.overdue.limited_for_s(task) is None
        )

    def _create_scope(self, task: LoadedTask, *, is_batch: bool = False) -> AttemptScope:
        """Return the scope that runs the application's ``around`` hooks for an attempt."""
        attempt = task.describe_attempt(is_batch=is_batch)
        mail = SentMail() if task.registration.limits.retries is None else None
        return AttemptScope(attempt, self._registry.around_hooks, task.row.created_at, mail)

    def _create_invocation(self, batch: list[LoadedTask], scope: AttemptScope) -> Invocation:
        """Prepare the call of a function for one task, or for several with ``batch=``."""
        first = batch[0]
        registration = first.registration
        call = first.call
        if registration.limits.batch is not None:
            # A placeholder. The real batch is built once its tasks are marked as finished.
            call = merge_calls(registration, [first.call], [None])
        create_transaction = partial(TaskTransaction, batch, self._usual_settings)
        traced = partial(first.traced, batch)
        outer_context = nullcontext if _is_async(registration) else self._registry.thread_context
        around = partial(scope.enter, outer_context)
        return Invocation(
            registration,
            call,
            traced,
            create_transaction,
            self._settings.timeout_of(registration),
            self._registry.thread_resources,
            around,
            scope.mail,
        )

    async def _call_and_commit(
        self, invocation: Invocation, batch: list[LoadedTask], turn: Turn | None = None
    ) -> str:
        """Run a function in its transaction, and return the label of its outcome.

        The label is ``skipped`` if this worker no longer holds the task. A failure is raised, unless
        the function has committed by itself, or a shutdown has cut it off. Those are stored here.
        """
        started_ms = self.database.monotonic_ms()
        self._invocations[invocation] = batch
        try:
            try:
                with running_task(invocation.call.cause):
                    if await self._caller.run(invocation, turn):
                        return "done"
            finally:
                del self._invocations[invocation]
                self.overdue.add_if_overdue(invocation, batch)
        except asyncio.CancelledError as e:  # a shutdown has cut it off
            with suppress(TimeoutError):
                async with asyncio.timeout(_CUT_OFF_CHECK_S):
                    if await has_committed_early(self.database, invocation, batch, e):
                        await self._failures.record(batch, PartlySaved(e), started_ms)
                    elif (ending := find_sent_mail(invocation, e)) is not None:
                        await self._failures.record(batch, ending, started_ms)
            raise
        except Exception as e:
            if not await has_committed_early(self.database, invocation, batch, e):
                raise
            error = e.cause if isinstance(e, FunctionError) else e
        else:
            # The function was not called, which usually means a lost lease. It can also mean that the
            # function committed by itself, and then met a conflict. `Database` then retried, found the
            # task finished, and dropped the conflict. Recreate that error for the report.
            error = RetryTransactionError("The transaction conflicted with another one.")
            if not await has_committed_early(self.database, invocation, batch, error):
                return "skipped"
        return await self._failures.record(batch, PartlySaved(error), started_ms)

    async def _record_failure(
        self, task: LoadedTask, invocation: Invocation, error: BaseException, started_ms: float
    ) -> str:
        """Store a failed attempt according to its cause, and return the label of its outcome."""
        ending = await diagnose(self.database, task, invocation, error)
        if ending is None:
            # The next run either finds the done mark or runs the function again.
            self.leases.abandon([task.claim], error)
            return "unknown"
        return await self._failures.record([task], ending, started_ms)

    def _report_outcome(
        self,
        batch: Sequence[LoadedTask],
        outcome: str,
        started_ms: float,
        ended_ms: float | None = None,
    ) -> None:
        """Emit the metric and the log line of each task's attempt."""
        seconds = ((ended_ms or self.database.monotonic_ms()) - started_ms) / 1000
        self._policy.has_follow_up |= outcome != "done"
        if outcome == "done":
            self.overdue.record_success(batch[0])
        name = batch[0].name
        kind = "job" if batch[0].row.kind == "job" else "handler"
        for task in batch:
            fields = {"handler": name, "kind": kind, "outcome": outcome, "seconds": seconds}
            if task.row.task_path:
                fields["shared_job"] = task.registration.name
            self._on_event(
                "handling.ended",
                {**fields, "task_id": task.row.task_id, "attempt": task.row.failed_runs + 1},
            )
            if outcome != "skipped":
                log_attempt(
                    task.describe_attempt(), _LOGGED_OUTCOMES.get(outcome, "failed"), seconds
                )

    # --- Batches

    async def _run_batches(self, item: Sequence[LoadedTask]) -> None:
        """Run the tasks that share one slot, in as few transactions as possible."""
        # The other workers count these tasks as one against `concurrency=`, so they must not overlap.
        turn_lock = (
            asyncio.Lock() if self.admission.limits.apply_to(item[0].claim) else nullcontext()
        )
        await self._run_together(_split_batches(item), turn_lock)

    async def _run_together(
        self, batches: Sequence[list[LoadedTask]], turn_lock: AbstractAsyncContextManager[object]
    ) -> None:
        """Run batches side by side. The tasks that one of them does not complete then run alone."""

        async def run(batch: list[LoadedTask]) -> None:
            try:
                async with turn_lock:
                    if len(batch) == 1:
                        await self.run_task(batch[0])
                        return
                    unfinished = await self._run_batch(batch)
                await self._run_together([[task] for task in unfinished], turn_lock)
            except Exception as e:  # noqa: BLE001  # the other batches must continue
                self.leases.report_and_abandon(self.running.claims_of(batch), e)

        async with asyncio.TaskGroup() as group:
            for batch in batches:
                group.create_task(run(batch))

    async def _run_batch(self, batch: list[LoadedTask]) -> list[LoadedTask]:
        """Run several tasks in one transaction, and return those that it has not completed."""
        marked = list(batch)
        can_start = partial(self._can_start, batch[0])
        with self._slots.join(batch[0].registration, can_start) as turn:
            if not await turn.granted:
                await self.leases.release(self.running.claims_of(batch))
                return []
            started_ms = self.database.monotonic_ms()
            scope = self._create_scope(batch[0], is_batch=True)
            invocation = self._create_invocation(marked, scope)
            try:
                outcome = await self._call_and_commit(invocation, marked)
                if outcome == "skipped":
                    return batch
            except Exception as e:  # noqa: BLE001  # each task then runs alone, to find the faulty one
                if (ending := await wait_for_sent_mail(invocation, e)) is not None:
                    outcome = await self._failures.record(marked, ending, started_ms)
                else:
                    await self._report_failed_batch(marked, scope, invocation, e)
                    # The calls are rebuilt, because the function may have changed its items and used up
                    # their derived ids.
                    return [replace(task, call=task.build_call()) for task in batch]
        scope.report(partial(self._report_outcome, marked, outcome, started_ms))
        done_ids = {task.row.task_id for task in marked}
        return [task for task in batch if task.row.task_id not in done_ids]

    async def _report_failed_batch(
        self,
        batch: list[LoadedTask],
        scope: AttemptScope,
        invocation: Invocation,
        error: BaseException,
    ) -> None:
        error = error.cause if isinstance(error, FunctionError) else error
        if invocation.has_started or not is_outage(error):
            scope.report(partial(self._failures.report_batch, batch, error))
        else:  # it has not started, for example because the server had closed its connection
            self._failures.report_outage(batch[0], error)
        # Above READ COMMITTED, the batch's lock has blocked the renewals of its leases.
        with suppress(StorageError):
            await self.leases.renew()

    # --- Functions with atomic=False

    async def _run_non_atomic(self, task: LoadedTask) -> None:
        """Run a task with ``atomic=False``. Return when it ends, or when its ``def`` becomes overdue."""
        is_slot_free = asyncio.Event()
        attempt = asyncio.create_task(self._attempt_non_atomic(task, is_slot_free))
        attempt.add_done_callback(lambda _: is_slot_free.set())
        try:
            await self._occupy_slot_until(task.registration, is_slot_free)
        except asyncio.CancelledError:
            attempt.cancel()
            await asyncio.wait([attempt])
            raise
        if attempt.done():
            await attempt
        else:
            self._non_atomic.overdue.add(task.claim)
            self.running.track(attempt, [task])
            attempt.add_done_callback(lambda _: self._non_atomic.overdue.discard(task.claim))

    async def _attempt_non_atomic(self, task: LoadedTask, is_slot_free: asyncio.Event) -> None:
        """Make the attempt as ``run_task`` does, but without a transaction around the function."""
        started_ms = self.database.monotonic_ms()
        scope = self._create_scope(task)
        task = replace(task, scope=scope)

        async def on_overdue() -> None:
            await self._failures.record_overdue(task, invocation.timeout_s)
            self.overdue.add_if_overdue(invocation, [task])
            is_slot_free.set()

        if (refusal := self._failures.refuse_start(task)) is not None:
            outcome = await self._failures.record([task], refusal, started_ms)
        else:
            invocation = self._create_invocation([task], scope)
            try:
                has_run = await self._non_atomic.run(task.claim, invocation, on_overdue)
                outcome = "done" if has_run else "skipped"
            except asyncio.CancelledError as e:  # a shutdown has cut it off
                with suppress(TimeoutError):
                    async with asyncio.timeout(_CUT_OFF_CHECK_S):
                        if (ending := find_sent_mail(invocation, e)) is not None:
                            await self._failures.record([task], ending, started_ms)
                raise
            except Exception as e:  # noqa: BLE001  # every failure is classified
                outcome = await self._record_failure(task, invocation, e, started_ms)
        scope.report(partial(self._report_outcome, [task], outcome, started_ms))

    async def _occupy_slot_until(
        self, registration: Registration, is_slot_free: asyncio.Event
    ) -> None:
        try:
            async with asyncio.timeout(None if self.database.is_shared_connection else LONG_S):
                await is_slot_free.wait()
        except TimeoutError:
            with self._slots.running_long(registration):
                await is_slot_free.wait()

    # --- Capacity

    def connections_needed(self) -> int:
        """Return the maximum number of Landed's own connections that functions use at once."""
        for_leases = 1 if self._non_atomic.timeout_max_s else 0
        return for_leases + self._slots.count_for(
            registration
            for registration in self._registrations.values()
            if not isinstance(registration.function, AsyncFunction | NonAtomicFunction)
        )

    def capacity(self) -> ClaimRequest:
        """Return how many more tasks this worker may take from the queue, per function."""
        if not self._slots.batches:
            return self._slots.request(self.leases.held)
        slots = {
            (claim.function, claim.token, claim.batch_id or claim.task_id)
            for claim in self.leases.claims
        }
        return self._slots.request(Counter(function for function, _, _ in slots))

    def paused_for_s(self) -> float | None:
        """Return ``None``, because only the end of a task or a shared limit makes room for another."""
        return None

    def _update_timeout_max(self, claims: Sequence[Claim]) -> None:
        """Report the longest timeout before a task starts, since its function may hold the GIL."""
        names = {*self.leases.held, *(claim.function for claim in claims)}
        seconds = max(
            (self._settings.timeout_of(self._registrations[name]) for name in names), default=0.0
        )
        if seconds != self.timeout_max_s:
            self.timeout_max_s = seconds
            self.on_timeout_change()

    def _on_thread_end(self) -> None:
        self._slots.grant()
        self.admission.on_capacity()

    # --- Leases

    async def renew(self) -> None:
        """Extend the leases, and disconnect the long calls whose transaction no longer exists.

        Such a call may be waiting for a server that is gone, until its own timeout.
        """
        self.overdue.report_stuck()
        self._slots.reject_stuck_waiters()
        await self.leases.renew()
        before_s = time.monotonic() - self.database.server.timeout_s
        deadlines = {
            batch[0].row.task_id: invocation.deadline
            for invocation, batch in self._invocations.items()
            if invocation.deadline is not None and invocation.deadline.created_at_s < before_s
        }
        if deadlines and self.database.is_postgres:
            for task_id in await self.database.read(
                lambda db: tasks.find_unlocked(db.conn, deadlines)
            ):
                deadlines[task_id].disconnect()

    # --- Stopping. shutdown.py decides about the tasks that are still running

    async def run_once(self) -> int:
        """Run one batch of due tasks, and keep no connection or thread afterwards."""
        try:
            return await run_once(self)
        finally:
            self._slot_threads.end_idle()
            await self._spares.close()

    async def close(self) -> None:
        """Record the functions that are stuck, and return the application's connections to its pool."""
        self._slot_threads.end_idle()
        await self.overdue.record_stuck()
        await self._spares.close()

    def set_stopping(self, *, is_stopping: bool) -> None:
        """Record whether the worker is shutting down. While it is, no new tasks start."""
        self._slots.set_closed(is_closed=is_stopping)
        self._non_atomic.is_winding_down = is_stopping
