"""Finds out how a run has ended, from its exception and from the state of the database."""

from __future__ import annotations

import asyncio
import time

from landed.base.errors import StorageError
from landed.base.task_errors import MissingTaskError, NotStartedError, RetryTransactionError, Snooze
from landed.db.connections.database import Database
from landed.db.connections.failures import is_outage, is_retryable
from landed.db.connections.statement_hooks import count_failures
from landed.jobs.execution.atomic_caller import Invocation
from landed.jobs.execution.decisions import read_history
from landed.jobs.execution.loaded_task import LoadedTask
from landed.jobs.rules import endings
from landed.jobs.rules.transitions import may_blame_conflict, may_blame_outage
from landed.queue.store import completion
from landed.runtime.functions.attempt_scope import FunctionError


async def diagnose(
    database: Database, task: LoadedTask, invocation: Invocation, error: BaseException
) -> endings.Ending | None:
    """Return the ending of a run that has raised ``error``, or ``None`` if it may have committed."""
    if (ending := await wait_for_sent_mail(invocation, error)) is not None:
        return ending  # also if it may have committed, because a finished task cannot be parked
    history = read_history(task.claim)
    is_timeout = isinstance(error, TimeoutError)  # the function's own is within a FunctionError
    if isinstance(error, StorageError) and not error.is_outcome_known:
        if task.is_unsafe_to_repeat and not invocation.has_started:
            return endings.Outage(error, has_started=False)  # its start may be stored
        return None
    if isinstance(error, FunctionError):
        error = error.cause
    elif (isinstance(error, RetryTransactionError) or is_retryable(error.__cause__)) and (
        not invocation.has_started or may_blame_conflict(history, is_postgres=database.is_postgres)
    ):
        return endings.Conflict(error)
    if not invocation.has_started:
        is_excused = is_timeout or is_outage(error)
    elif not may_blame_outage(history):
        is_excused = False
    elif is_timeout:
        is_excused = await _has_waited_for_database(database, invocation)
    else:  # the function may have failed to reach another database, so Landed needs evidence of its own
        is_excused = is_outage(error) and _has_seen_outage(database, invocation)
    if is_excused:
        return endings.Outage(error, invocation.has_started)
    if is_timeout:
        is_row_locked = database.is_postgres and await database.read(invocation.is_executing)
        return endings.TimedOut(invocation.timeout_s, is_row_locked)
    if isinstance(error, NotStartedError):
        return endings.NotStarted(error, is_missing=isinstance(error, MissingTaskError))
    return endings.Snoozed(error) if isinstance(error, Snooze) else endings.Raised(error)


async def has_committed_early(
    database: Database, invocation: Invocation, batch: list[LoadedTask], error: BaseException
) -> bool:
    """Return whether a failed function has committed by itself, and so finished its tasks."""
    if not invocation.was_called or invocation.may_have_committed(error):
        return False
    ids, token = [task.row.task_id for task in batch], batch[0].claim.token
    try:
        done_ids = await database.read(lambda db: completion.find_done(db.conn, ids, token=token))
    except StorageError:
        return False
    # An overdue thread may have reached Landed's commit meanwhile.
    return bool(done_ids) and not invocation.may_have_committed(error)


async def wait_for_sent_mail(
    invocation: Invocation, error: BaseException
) -> endings.AfterMail | None:
    """Return what ``find_sent_mail`` does, once the threads that the run has started have had their time."""
    if (ending := find_sent_mail(invocation, error)) is not None or invocation.mail is None:
        return ending
    await invocation.mail.wait_for_delivery(
        error.cause if isinstance(error, FunctionError) else error
    )
    return find_sent_mail(invocation, error)


def find_sent_mail(invocation: Invocation, error: BaseException) -> endings.AfterMail | None:
    """Return the ending of a run that has raised ``error``, if a retry would repeat its mail."""
    if (mail := invocation.mail) is None:
        return None
    is_abandoned = isinstance(error, TimeoutError | asyncio.CancelledError)
    if is_abandoned and not invocation.is_committing:
        mail.stop()  # its threads may still be running
    if isinstance(error, FunctionError):
        error = error.cause
    elif isinstance(error, asyncio.CancelledError):
        error = InterruptedError("A shutdown of its worker has cut it off.")
    elif isinstance(error, TimeoutError) and not error.args:
        error = TimeoutError(f"The handler exceeded its timeout of {invocation.timeout_s:g} s.")
    return endings.AfterMail(error) if mail.is_delivered(error) else None


async def _has_waited_for_database(database: Database, invocation: Invocation) -> bool:
    """Return whether a call has exceeded its timeout because the database did not respond."""
    server = database.server
    await server.wait_for_responses()  # the timeout can end before an outage is detected
    if server.has_failed_within(invocation.age_s):
        return True
    # If only its own connection went silent, no other statement has noticed.
    is_connection_silent = invocation.probe is not None and await invocation.probe
    return is_connection_silent or time.monotonic() - server.stuck_at_s < invocation.age_s


def _has_seen_outage(database: Database, invocation: Invocation) -> bool:
    """Return whether one of Landed's own connections has failed or was closed during a call."""
    server = database.server
    if invocation.tx is None:
        has_failed = time.monotonic() - server.disconnected_at_s < invocation.age_s
    else:
        has_failed = count_failures(invocation.tx.conn) > 0
    return has_failed or server.has_failed_within(invocation.age_s)
