"""Calls a function with ``atomic=False``, and records that it has returned.

The function is not started again while it runs (see run_leases.py). Once it returns, its task is done,
even after its timeout or a database outage. The exception is a return after its worker has stopped.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Final
from uuid import UUID

from sqlalchemy import select

from landed.base.blocking import discard_outcome
from landed.base.errors import StorageError
from landed.base.groups import Groups
from landed.base.instrumentation import EventCallback
from landed.base.threads import on_thread
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import Database
from landed.db.connections.failures import is_lock_timeout, is_outage
from landed.db.connections.single_statements import LOCK_WAIT_S
from landed.db.schema import tables
from landed.db.sessions.scoped_writes import ScopedWritesCheck
from landed.db.sessions.uncommitted import requiring_commits
from landed.db.statements import ID, TEXT, exists_by_index
from landed.incidents import store as incidents
from landed.jobs.execution.atomic_caller import Invocation
from landed.jobs.execution.run_leases import LEASE_US, LeaseThread
from landed.queue.dispatch.loops import report_failure
from landed.queue.store import claims, completion
from landed.runtime.functions.attempt_scope import FunctionError
from landed.runtime.transactions.non_atomic import NonAtomicFunction

STORE_RETRY_S: Final = 1.0

type _GroupWrite = Callable[[Sequence[claims.Claim], AppConnection], set[UUID]]


class NonAtomicCaller:
    """Runs the functions with ``atomic=False`` of one worker.

    Args:
        database: The worker's database.
        timeout_max_s: The longest timeout of those functions.
        on_event: The callback that receives log events.
    """

    def __init__(self, database: Database, timeout_max_s: float, on_event: EventCallback) -> None:
        self._database = database
        self.timeout_max_s = timeout_max_s
        self._on_event = on_event
        self._leases = LeaseThread(database, partial(report_failure, on_event, "leases"))
        self._starts = Groups(partial(self._write_group, _mark_started))
        self._returns = Groups(partial(self._write_group, _finish_undisturbed))
        self._running: dict[UUID, asyncio.Event] = {}
        self.overdue: set[claims.Claim] = set()
        """The tasks whose ``def`` runs beyond its timeout. They no longer hold a shared slot."""
        self.left_to_threads: set[claims.Claim] = set()
        """The tasks that a shutdown could not stop. They must not be put back in the queue."""
        self.is_winding_down = False
        """Whether a shutdown is still waiting for other work."""

    async def run(
        self, claim: claims.Claim, invocation: Invocation, on_overdue: Callable[[], Awaitable[None]]
    ) -> bool:
        """Call the function, and mark its task as done. Return ``False`` if the lease was lost before.

        A ``def`` cannot be stopped. At its timeout, ``on_overdue`` is called, and the wait continues.

        Raises:
            FunctionError: The function raised.
            TimeoutError: An ``async def`` exceeded its timeout, and was cancelled.
            StorageError: The database failed.
        """
        # After a long partition, this worker may have claimed a task that it is still running.
        while (earlier_end := self._running.get(claim.task_id)) is not None:
            await earlier_end.wait()
        self._running[claim.task_id] = asyncio.Event()
        try:
            return await self._run(claim, invocation, on_overdue)
        finally:
            self._running.pop(claim.task_id).set()

    async def _run(
        self, claim: claims.Claim, invocation: Invocation, on_overdue: Callable[[], Awaitable[None]]
    ) -> bool:
        function = invocation.registration.function
        assert isinstance(function, NonAtomicFunction)
        self._leases.add(claim)
        has_returned: Future[bool] = Future()
        try:
            if not await self._store_start(claim):
                return False
            invocation.start()
            if function.function.is_async:
                with requiring_commits():
                    await invocation.resources.run(
                        invocation.registration.name, _call_async(function, invocation)
                    )
                has_returned.set_result(True)
            else:
                await _call_on_thread(function, invocation, has_returned, on_overdue)
            self._on_event("crash_point", {"point": "before_handler_commit"})
            await self._store_return(claim)
        except FunctionError as e:
            if is_outage(e.cause):
                # If the database is down, this query records the outage before any poll notices it.
                with suppress(StorageError):
                    await self._database.read(lambda db: db.conn.scalar(select(1)))
            raise
        except asyncio.CancelledError:
            if has_returned.running() or has_returned.done():
                self._leave_to_thread(claim, has_returned)
            raise
        finally:
            self._leases.remove(claim)
        self._on_event("crash_point", {"point": "after_handler_commit"})
        return True

    async def _write_group(
        self, write: _GroupWrite, group: Sequence[claims.Claim]
    ) -> set[UUID] | None:
        """Run one statement for several tasks. Return ``None`` if one of them is locked."""
        try:
            return await self._database.transact(
                partial(write, group), by_key=True, needs_transaction=False, lock_wait_s=LOCK_WAIT_S
            )
        except StorageError as e:
            if is_lock_timeout(e):
                return None
            raise

    async def _store_start(self, claim: claims.Claim) -> bool:
        """Mark a task as started, and return ``False`` if its lease is lost."""
        started_ids = await self._starts.join(claim)
        if started_ids is None:
            started_ids = await self._database.transact(
                partial(_mark_started, [claim]), by_key=True
            )
        return claim.task_id in started_ids

    async def _store_return(self, claim: claims.Claim) -> None:
        """Mark a task as done. Retry during an outage, since no other process knows of the return."""
        may_group = claim.row.last_error is None
        while True:
            try:
                if may_group:
                    may_group = False
                    if claim.task_id in (await self._returns.join(claim) or ()):
                        return None
                return await self._database.transact(partial(_mark_returned, claim), by_key=True)
            except StorageError as e:
                if e.is_outcome_known and not is_outage(e):
                    raise
                report_failure(self._on_event, claim.queue, e)
            await asyncio.sleep(STORE_RETRY_S)

    def _leave_to_thread(self, claim: claims.Claim, has_returned: Future[bool]) -> None:
        """Keep renewing a task's lease after the worker has stopped, until its function or the process ends."""
        has_ended = has_returned.done()

        def finish() -> None:
            try:
                # A return counts only if it precedes the end of the shutdown. The application then
                # closes its clients, and a function that catches their errors returns unfinished.
                if has_returned.result() and (has_ended or self.is_winding_down):
                    self._database.transact_sync(partial(_mark_returned, claim))
            except StorageError as e:
                report_failure(self._on_event, claim.queue, e)
            finally:
                self._leases.remove(claim)

        self.left_to_threads.add(claim)
        if not self._database.is_shared_connection:  # a test's connection ends with the test
            self._leases.add(claim)
            threading.Thread(target=finish, name="landed late return", daemon=True).start()


async def _call_async(function: NonAtomicFunction, invocation: Invocation) -> None:
    timeout = asyncio.timeout(invocation.timeout_s)
    task = asyncio.current_task()
    assert task is not None
    try:
        async with ScopedWritesCheck():
            with invocation.around(), invocation.traced() as update_span:
                async with timeout:
                    await function.run(invocation.call.cause, invocation.call.argument)
                if timeout.expired() or task.cancelling():
                    # The function has caught its cancellation, so its work is unfinished.
                    raise asyncio.CancelledError  # noqa: TRY301
                update_span(outcome="returned")
    except (Exception, SystemExit, asyncio.CancelledError) as e:
        # The function may have turned a cancellation into another error, or raised its own.
        if timeout.expired():
            raise TimeoutError from e
        if isinstance(e, asyncio.CancelledError) and task.cancelling():
            raise
        raise FunctionError(e) from e  # a database error is the function's own too


async def _call_on_thread(
    function: NonAtomicFunction,
    invocation: Invocation,
    has_returned: Future[bool],
    on_overdue: Callable[[], Awaitable[None]],
) -> None:
    """Call a ``def`` and wait for its end, which ``has_returned`` also reports to other threads."""
    name = invocation.registration.name

    def call_in_hooks() -> None:
        with ScopedWritesCheck(), invocation.around(), invocation.traced() as update_span:
            function(invocation.call.cause, invocation.call.argument)
            update_span(outcome="returned")

    def call() -> None:
        invocation.native_id = threading.get_native_id()
        try:
            with requiring_commits():
                invocation.resources.call(name, call_in_hooks)
        except BaseException as e:  # even SystemExit must not end the worker
            has_returned.set_result(False)
            raise FunctionError(e) from e
        has_returned.set_result(True)

    has_returned.set_running_or_notify_cancel()
    thread = asyncio.create_task(on_thread(call, name=f"handler {name}"))
    thread.add_done_callback(discard_outcome)
    try:
        await asyncio.wait([thread], timeout=invocation.timeout_s)
        while not has_returned.done():
            invocation.overdue_thread = thread
            try:
                await on_overdue()
                break
            except StorageError:  # the thread still runs, so the attempt must continue
                await asyncio.wait([thread], timeout=STORE_RETRY_S)
        await thread
    finally:
        thread.cancel()


def _mark_started(group: Sequence[claims.Claim], db: AppConnection) -> set[UUID]:
    return claims.mark_started(db, group, lease_us=LEASE_US)


def _finish_undisturbed(group: Sequence[claims.Claim], db: AppConnection) -> set[UUID]:
    """Finish the tasks that still have their lease and no incident, and return their ids."""
    rows = [
        {"task_id": claim.task_id, "token": claim.token, "subject": str(claim.task_id)}
        for claim in group
    ]
    return completion.finish(db, _MARK_UNDISTURBED, rows)


_MARK_UNDISTURBED: Final = completion.prepare_marking(
    "done",
    lambda parts: (
        (tables.tasks.c.lease_token == parts["token"])
        & ~exists_by_index(incidents.IS_OPEN, tables.incidents.c.subject_id == parts["subject"])
    ),
    token=ID,
    subject=TEXT,
)


def _mark_returned(claim: claims.Claim, db: AppConnection) -> None:
    completion.mark_returned(db, claim.task_id)
    if incidents.has_open(db, claim.task_id):
        incidents.close_subjects(db, [claim.task_id])
