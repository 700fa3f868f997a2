"""The replacements of a job's methods, and the loop that runs committed jobs."""

from __future__ import annotations

import json
import logging
import random
import secrets
from collections import ChainMap, deque
from collections.abc import Callable, Iterator, Mapping, MutableMapping
from contextlib import ExitStack, contextmanager, nullcontext
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final
from unittest.mock import patch

from sqlalchemy.util import greenlet_spawn

from landed.app import Landed
from landed.base.durations import parse_delay, resolve_delay
from landed.base.redaction import log_exception
from landed.base.task_errors import KeyEndedError, PayloadMismatchError, Retry, Snooze
from landed.base.tenants import scoped
from landed.base.times import to_datetime
from landed.db.sessions.scoped_writes import ScopedWritesCheck, search_scoped_sessions
from landed.db.sessions.uncommitted import requiring_commits
from landed.jobs.definition import Enqueued
from landed.jobs.execution.failures import TaskSettings
from landed.jobs.job import Job, JobStatus, reject_another_time, reject_running_job
from landed.jobs.rules import endings, transitions
from landed.jobs.rules.decisions import Counts, Requeue, Wait
from landed.runtime.functions.arguments import changed_arguments, to_comparable
from landed.runtime.functions.attempt_scope import Attempt, AttemptScope
from landed.runtime.functions.batches import create_batch
from landed.runtime.functions.sent_mail import SentMail
from landed.runtime.transactions.causes import (
    BATCH,
    Cause,
    in_managed_transaction,
    running_item,
    running_task,
    with_item_cause,
)
from landed.runtime.transactions.non_atomic import NonAtomicFunction
from landed.runtime.transactions.projection_guard import check_outside_projection
from landed.testing.eager_jobs.calls import Call, CallId, Framework, Transaction
from landed.testing.eager_jobs.sessions import SessionFramework

_LOG: Final = logging.getLogger("landed")
_RUNS_MAX: Final = 1_000
"""The most runs of one job, and the longest chain of jobs that enqueue each other."""
_NESTING_MAX: Final = 10
"""From this depth on, a job waits for the one that enqueued it, so that a chain cannot exhaust the stack."""
_METHODS: Final = ("later", "later_many", "cancel", "reschedule", "get", "get_sync")


@contextmanager
def eager(landed: Landed, *, raise_errors: bool = True) -> Iterator[None]:
    """Run each job as soon as its transaction has committed, like Celery's ``task_always_eager``.

    Jobs stay in memory, so an autouse fixture can apply this to any test. Their arguments are validated,
    and pass through JSON. Delays are ignored, so retries follow at once, until a worker would open an
    incident. Schedules, effects, flows, handlers and messages do not run. Within a :func:`harness`, it has no effect.

    - Jobs run in the order of their calls, and each batch has one item. ``get``, ``cancel`` and ``reschedule``
      see the jobs of this block. Effects and messages are stored in your test's database.
    - A job that a job enqueues runs after it, or inside its commit with ``atomic=False``. The first job never
      sees the second one's failure.
    - A job runs on the committing thread. So ``signal.signal`` works here and fails in a worker, and a job
      waits forever for a lock of your test's other open transaction.
    - An ``async def`` job that a synchronous session commits runs on a new event loop, so an async engine
      needs ``NullPool``.
    - In a Django ``TestCase``, a job runs at the end of your outermost ``atomic`` block that has a savepoint,
      or else at once. The ``on_commit`` functions of a job with ``atomic=False`` need ``captureOnCommitCallbacks``.
      A failure drops the ``on_commit`` functions that were registered after the last ``later``.

    Args:
        landed: The application.
        raise_errors: Whether the commit raises a job's final failure, after all other jobs have run.
            Otherwise the failure is only logged.

    Raises:
        AssertionError: A session has ended without committing or rolling back a job. A commit raises it
            if a job has run 1,000 times, or ends a chain of 1,000 jobs.
    """
    jobs = _EagerJobs(landed, raise_errors=raise_errors)
    with ExitStack() as stack:
        stack.callback(jobs.framework.close)
        for name in _METHODS:
            stack.enter_context(patch.object(Job, name, jobs.replace_method(name)))
        yield


@dataclass
class _Outcome:
    """The failures of all jobs that follow from one commit of the test."""

    errors: list[BaseException] = field(default_factory=list)
    is_endless: bool = False


@dataclass(frozen=True)
class _Run:
    """A running job."""

    call: Call
    generation: int
    nesting: int
    queue: deque[tuple[CallId, int]]
    """The jobs that follow it, with their generations."""
    outcome: _Outcome


_RUN: Final[ContextVar[_Run | None]] = ContextVar("landed_eager_run", default=None)


class _EagerJobs:
    """The jobs of one application. Each public method stands in for that of ``Job``."""

    def __init__(self, landed: Landed, *, raise_errors: bool) -> None:
        self._runtime = runtime = landed.runtime
        self._raise_errors = raise_errors
        self._committed: dict[CallId, Call] = {}
        self.framework: Framework = SessionFramework(runtime, self._commit)
        if hasattr(runtime.framework, "alias"):  # OrmAdapter cannot be imported without Django
            from landed.testing.eager_jobs.django import DjangoFramework  # noqa: PLC0415

            self.framework = DjangoFramework(runtime, self._commit)

    def replace_method(self, name: str) -> Callable[..., Any]:
        """Return a method for ``Job``, which leaves other applications and the harness alone."""
        original = getattr(Job, name)

        def method(job: Job[Any], /, *args: Any, **kwargs: Any) -> Any:
            is_eager = job._runtime is self._runtime and not self._runtime.is_in_harness
            return (getattr(self, name) if is_eager else original)(job, *args, **kwargs)

        return method

    def later(self, job: Job[Any], /, *args: Any, **kwargs: Any) -> Any:
        db, args = self._runtime.enqueuer.split_session(f"{job.name}.later", args)
        encoded = [job._encode(args, kwargs)]
        add = partial(self._add_all, job, job._resolve_tenant("later", db), encoded)
        return self._run_within(db, lambda transaction: add(transaction)[0])

    def later_many(self, job: Job[Any], /, *args: Any) -> Any:
        db, args = self._runtime.enqueuer.split_session(f"{job.name}.later_many", args)
        encoded = job._encode_many(args)
        tenant = job._resolve_tenant("later_many", db)
        return self._run_within(db, partial(self._add_all, job, tenant, encoded))

    def cancel(self, job: Job[Any], /, *args: Any) -> Any:
        db, args = self._runtime.enqueuer.split_session(f"{job.name}.cancel", args)
        id = job.name, job._resolve_tenant("cancel", db), job._stored_key(*args)

        def cancel(transaction: Transaction) -> bool:
            call = self._list_visible(transaction).get(id)
            if call is None or call.state in ("running", "done"):
                return False
            transaction.add([call._replace(state="cancelled")])
            return True

        return self._run_within(db, cancel)

    def reschedule(self, job: Job[Any], /, *args: Any, after: datetime | timedelta | float) -> Any:
        db, args = self._runtime.enqueuer.split_session(f"{job.name}.reschedule", args)
        id = job.name, job._resolve_tenant("reschedule", db), job._stored_key(*args)
        due_us = self._find_due_us(job, parse_delay(job.name, "after", after))

        def reschedule(transaction: Transaction) -> bool:
            _reject_if_running(id)
            call = self._list_visible(transaction).get(id)
            if call is None or not self._would_wait(call):
                return False
            transaction.add([call._replace(due_us=(call.due_us[0], due_us))])
            return True

        return self._run_within(db, reschedule)

    def get_sync(self, job: Job[Any], key: object, /) -> JobStatus | None:
        id = job.name, job._resolve_tenant("get"), job._stored_key(key)
        if (call := self._committed.get(id)) is None:
            return None
        due = to_datetime(call.due_us[1])
        return JobStatus(key=id[2], state=call.state, scheduled_at=due, failures=call.failures)

    async def get(self, job: Job[Any], key: object, /) -> JobStatus | None:
        return self.get_sync(job, key)

    # --- Enqueuing

    def _run_within(self, db: Any, work: Callable[[Transaction], Any]) -> Any:
        check_outside_projection("enqueue or change jobs, effects or messages")
        with_item_cause(repr)  # raises in a batch function that has not named an item
        return self.framework.run_within(db, work)

    def _now_us(self) -> int:
        return int(self._runtime.clock.wall_ms() * 1000)

    def _find_due_us(self, job: Job[Any], after: datetime | timedelta | None) -> int:
        return self._now_us() + max(0, resolve_delay(job.name, after, self._now_us).us)

    def _would_wait(self, call: Call) -> bool:
        """Return whether a job would still be in a worker's queue, which does not ignore its delay."""
        is_delayed = call.state == "done" and call.due_us[1] > self._now_us()
        return is_delayed or call.state == "pending"

    def _list_visible(self, transaction: Transaction) -> MutableMapping[CallId, Call]:
        return ChainMap({call.id: call for call in transaction.list_calls()}, self._committed)

    def _add_all(
        self,
        job: Job[Any],
        tenant: str | None,
        encoded: list[tuple[str, bytes]],
        transaction: Transaction,
    ) -> list[Enqueued]:
        options = job._call_options
        due_us = self._find_due_us(job, options.after)
        visible = self._list_visible(transaction) if job._has_key or job._is_debounced else {}
        added, handles, ended_keys = [], [], {}
        for key, arguments in encoded:
            id = job.name, tenant, key if job._has_key else f"job_{secrets.token_hex(16)}"
            call = Call(job, id, arguments, (due_us, due_us), options.task_path, transaction.bind)
            earlier = self._find_earlier(call, visible)
            if earlier is None:
                visible[id] = call
                added.append(call)
                handles.append(Enqueued(key=id[2], created=True, state="pending"))
            elif earlier.state == "cancelled":
                ended_keys[key] = earlier.state
            else:
                state = "pending" if earlier.state == "running" else earlier.state
                handles.append(Enqueued(key=earlier.id[2], created=False, state=state))
        transaction.add(added)
        if ended_keys:
            raise KeyEndedError.of_keys(job.name, ended_keys)
        return handles

    def _find_earlier(self, call: Call, visible: Mapping[CallId, Call]) -> Call | None:
        """Return the job that a call only repeats. Raise as ``later`` does if they differ."""
        name, _, key = call.id
        if call.job._is_debounced:
            same = call.id[:2], "pending", json.loads(call.arguments)
            calls = visible.values()
            return next(
                (c for c in calls if (c.id[:2], c.state, json.loads(c.arguments)) == same), None
            )
        _reject_if_running(call.id)
        earlier = visible.get(call.id)
        if earlier is not None and earlier.state != "cancelled":
            if to_comparable(earlier.arguments) != to_comparable(call.arguments):
                changed_names = changed_arguments(earlier.arguments, call.arguments)
                raise PayloadMismatchError.of_key(name, key, changed_names)
            if self._would_wait(earlier):
                reject_another_time(name, key, earlier.due_us, call.due_us[0], self._now_us())
        return earlier

    # --- Running

    def _commit(self, calls: list[Call]) -> None:
        """Store a transaction's calls, and run its new jobs."""
        parent = _RUN.get()
        generation = parent.generation + 1 if parent else 1
        queue = deque((call.id, generation) for call in calls if call.id not in self._committed)
        for call in calls:
            # Another transaction may have committed the same key first.
            if call.state != "pending" or self._committed.get(call.id, call).state == "pending":
                self._committed[call.id] = call
        # An atomic job has not ended yet, and may hold a lock.
        if parent and (parent.call.job.function.is_atomic or parent.nesting >= _NESTING_MAX):
            parent.queue.extend(queue)
            return
        outcome = parent.outcome if parent else _Outcome()
        nesting = parent.nesting + 1 if parent else 1
        while queue and not outcome.is_endless:
            id, generation = queue.popleft()
            if (call := self._committed[id]).state == "pending" and not call.failures:
                token = _RUN.set(run := _Run(call, generation, nesting, deque(), outcome))
                try:
                    self._run_attempts(run)
                finally:
                    _RUN.reset(token)
                # Depth first, so that an endless chain is noticed before it has fanned out.
                queue.extendleft(reversed(run.queue))
        # Raised into the job that enqueued this one, a failure would repeat that job's committed work.
        if outcome.errors and parent is None:
            raise outcome.errors[0]

    def _run_attempts(self, run: _Run) -> None:
        """Run a job until it succeeds, or until the worker's rules open an incident."""
        call, job = run.call, run.call.job
        # Nothing interrupts a run here.
        policy = TaskSettings().policy_for(job.function.limits, is_unsafe_to_repeat=False)
        for _ in range(_RUNS_MAX if run.generation <= _RUNS_MAX else 0):
            history = transitions.TaskHistory(attempts=call.failures)
            self._committed[call.id] = call._replace(state="running")
            mail = None if policy.has_own_retries else SentMail()
            try:
                self._attempt(call, mail, is_last=transitions.is_last_attempt(history, policy))
            except (Exception, SystemExit) as e:  # noqa: BLE001  # it is raised or logged below
                error = e
            else:
                self._committed[call.id] = call._replace(state="done")
                return
            ending = _name_ending(error, mail)
            now = transitions.Now(self._now_us())
            decision = transitions.decide(ending, history, policy, now, random.Random(0))  # noqa: S311  # only for delays
            if isinstance(decision, Wait):
                continue
            is_final = getattr(decision, "opens", None) is not None
            level = logging.ERROR if is_final else logging.WARNING
            log_exception(
                _LOG, error, "The job %s failed.", call.task_path or job.name, level=level
            )
            is_retried = isinstance(decision, Requeue) and decision.counts is Counts.ATTEMPT
            call = call._replace(
                failures=call.failures + 1, state="pending" if is_retried else "parked"
            )
            self._committed[call.id] = call
            if is_final:
                if self._raise_errors:
                    cause = error.__cause__ if isinstance(error, Retry) else None
                    run.outcome.errors.append(cause or error)
                return
        run.outcome.is_endless = True
        message = (
            f"The job {call.task_path or job.name} does not end under eager, which ignores delays. It has "
            f"retried, snoozed or enqueued a further job {_RUNS_MAX:,} times. Test it with the harness."
        )
        run.outcome.errors.insert(0, AssertionError(message))

    def _attempt(self, call: Call, mail: SentMail | None, *, is_last: bool) -> None:
        runtime, job = self._runtime, call.job
        name, tenant, key = call.id
        attempt = Attempt(
            kind="job",
            function=call.task_path or name,
            key=key,
            number=call.failures + 1,
            tenant=tenant,
            is_last=is_last,
        )
        scope = AttemptScope(attempt, runtime.around_hooks, call.due_us[0], mail)
        cause = _cause_of(call.id)
        argument: Any = call.arguments
        if job.function.limits.batch:
            argument = create_batch([(argument, partial(running_item, cause, None))])
            cause = Cause(kind=BATCH, id=name, tenant=tenant)
        function = NonAtomicFunction(job.run, job.function, runtime.framework)

        def call_sync() -> None:
            check = nullcontext() if job.function.is_atomic else ScopedWritesCheck()
            with check, scope.enter(), running_task(cause):
                if job.function.is_atomic:
                    self.framework.call_atomically(call, cause, argument)
                else:
                    function(cause, argument)

        async def call_async() -> None:
            async with ScopedWritesCheck():
                with scope.enter():
                    await function.run(cause, argument)

        search_scoped_sessions()
        with ExitStack() as stack:
            stack.enter_context(in_managed_transaction(is_open=False))
            if runtime.framework.closes_connections:  # they are the test's
                for context in ("application_context", "async_context"):
                    stack.enter_context(patch.object(runtime.framework, context, nullcontext))
            if not job.function.is_atomic:
                stack.enter_context(requiring_commits())
            if not job.function.is_async:
                runtime.framework.thread_resources.call(name, call_sync)
            elif job.function.is_atomic:
                self.framework.wait(
                    lambda: runtime.framework.thread_resources.run(name, greenlet_spawn(call_sync))
                )
            else:
                self.framework.wait(
                    lambda: runtime.framework.thread_resources.run(name, call_async())
                )


def _name_ending(error: BaseException, mail: SentMail | None) -> endings.Ending:
    if mail is not None and mail.is_delivered(error):
        return endings.AfterMail(error)
    return endings.Snoozed(error) if isinstance(error, Snooze) else endings.Raised(error)


def _cause_of(id: CallId) -> Cause:
    name, tenant, key = id
    return Cause(kind="job", id=f"{name}/{scoped(key, tenant)}", tenant=tenant)


def _reject_if_running(id: CallId) -> None:
    if (run := _RUN.get()) is not None:
        name, tenant, key = id
        reject_running_job(_cause_of(run.call.id), name, key, tenant)
