"""The failed attempts of handlers, jobs and messages, which their timelines show.

They share the table of an effect's attempts. A success writes nothing here, so it costs nothing.
"""

from __future__ import annotations

from typing import Final, NamedTuple
from uuid import UUID

from sqlalchemy import Executable, delete, func, select

from landed.base.redaction import prepare_error
from landed.db.connections.connection import AppConnection
from landed.db.schema.tables import attempts, tasks
from landed.db.schema.types import PAYLOAD_TEXT
from landed.db.statements import ID, NUMBER, TEXT, Prepared, StatementParts
from landed.queue.store.last_endings import LastEnding, read_ending

FAILED: Final = "failed"
INTERRUPTED: Final = "interrupted"
"""The outcome of an attempt whose worker died. Only the time at which that was detected is known."""
RETAINED_MAX: Final = 20
"""A task retains its first attempt and the newest ones."""


class FailedAttempt(NamedTuple):
    """One failed attempt at a task. Its times are on this process's monotonic clock."""

    error: str
    started_ms: float
    ended_ms: float
    worker: str = ""
    traceback: str | None = None
    outcome: str = FAILED
    ending: LastEnding | None = None


def record(db: AppConnection, task_id: UUID, attempt: FailedAttempt) -> None:
    """Add an attempt to a task's history, unless the task has finished in the meantime."""
    if (row := _LOCK.execute(db.conn, task_id=task_id).first()) is None:
        return
    number = (row[0] or 0) + 1
    # The database's clock orders a timeline, and this transaction may have waited.
    now_ms = db.context.clock.monotonic_ms()
    _INSERT.execute(
        db,
        task_id=task_id,
        attempt_no=number,
        since_start_us=int((now_ms - attempt.started_ms) * 1000),
        since_end_us=int((now_ms - attempt.ended_ms) * 1000),
        worker=attempt.worker,
        outcome=attempt.outcome,
        error=prepare_error(attempt.error)[:1000],
        ending=attempt.ending and attempt.ending.value,
        traceback=attempt.traceback,
    )
    if number > RETAINED_MAX:
        is_old = attempts.c.attempt_no.between(2, number - RETAINED_MAX + 1)
        db.conn.execute(delete(attempts).where(attempts.c.task_id == task_id, is_old))


def _build_lock(parts: StatementParts) -> Executable:
    """Lock a task, and select the number of its last attempt."""
    last = select(func.max(attempts.c.attempt_no)).where(attempts.c.task_id == parts["task_id"])
    query = select(last.scalar_subquery()).where(tasks.c.task_id == parts["task_id"])
    # FOR UPDATE first waits for a running task to end. A weaker lock would be granted beside the task's, and
    # then deadlock: the task's commit would wait for this lock, and the caller's next write for that commit.
    return query.with_for_update(of=tasks)


_LOCK: Final = Prepared(_build_lock, task_id=ID)
_INSERT: Final = Prepared(
    lambda parts: parts.insert(
        attempts,
        started_at=parts.now - parts["since_start_us"],
        ended_at=parts.now - parts["since_end_us"],
    ).on_conflict_do_nothing(),
    task_id=ID,
    **dict.fromkeys(("attempt_no", "since_start_us", "since_end_us"), NUMBER),
    **dict.fromkeys(("worker", "outcome", "ending"), TEXT),
    **dict.fromkeys(("error", "traceback"), PAYLOAD_TEXT),
)


def failing_for_us(db: AppConnection, task_id: UUID, count: int | None = None) -> int:
    """Return the microseconds from the start of a task's first failed attempt to that of its latest.

    With ``count``, consider only that many of the newest. Older ones precede a recovery or an operator's retry.
    """
    starts = select(attempts.c.started_at).where(attempts.c.task_id == task_id)
    rows = starts.order_by(attempts.c.attempt_no.desc()).limit(count).subquery()
    return db.conn.scalar(select(func.max(rows.c.started_at) - func.min(rows.c.started_at))) or 0


def since_last_us(db: AppConnection, task_id: UUID) -> int:
    """Return the microseconds since a task's latest failed attempt has ended, or 0 if it has none."""
    since = db.now - func.max(attempts.c.ended_at)
    return int(db.conn.scalar(select(since).where(attempts.c.task_id == task_id)) or 0)


def count_interrupted(db: AppConnection, task_id: UUID, ending: LastEnding) -> int:
    """Return how many of a task's retained attempts were interrupted with this ending."""
    is_chosen = attempts.c.task_id == task_id, attempts.c.outcome == INTERRUPTED
    rows = db.conn.execute(select(*attempts.c["ending", "error"]).where(*is_chosen))
    return sum(read_ending(*row) is ending for row in rows)
