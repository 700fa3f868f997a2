"""The move of a task to ``finished_tasks``, which only one transaction can make."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final
from uuid import UUID

from sqlalchemy import ColumnElement, Connection, case, delete, literal, literal_column, or_, select
from sqlalchemy.dialects import postgresql, sqlite

from landed.db.connections.connection import AppConnection
from landed.db.connections.dialects import insert_into
from landed.db.connections.failures import is_postgres
from landed.db.schema.tables import COMMON_TASK_COLUMNS, finished_tasks, tasks
from landed.db.schema.types import PAYLOAD_TEXT, to_storable
from landed.db.statements import (
    ID,
    TEXT,
    BulkStatement,
    Prepared,
    StatementParts,
    Values,
    WriteStep,
    exists_by_index,
    run_for_written,
)
from landed.queue.store.last_endings import LastEnding
from landed.queue.store.tasks import (
    HANDLE_QUEUE,
    IS_QUEUED,
    IS_TASK,
    NO_LEASE,
    TaskRow,
    error_values,
    find_ids,
    has_key,
    pages_of,
    update_when_idle,
)


def mark_done(db: AppConnection, task_id: UUID, token: UUID) -> bool:
    """Record on SQLite that a task has run. ``delete_finished`` must follow in the same transaction.

    Return ``False`` if the task has finished before, or if ``token`` is no longer its lease.
    """
    return bool(_MARK_DONE.run_returning(db, [{"task_id": task_id, "done_token": token}]))


def mark_returned(db: AppConnection, task_id: UUID) -> None:
    """Finish a task whose function with ``atomic=False`` has returned, even if its lease is lost."""
    finish(db, _MARK_RETURNED, [{"task_id": task_id}])


def mark_delivered(db: AppConnection, proofs: Mapping[UUID, str]) -> None:
    """Finish messages. ``proofs`` maps each one's task id to its destination's acknowledgement."""
    finish(db, _MARK_DELIVERED, [{"task_id": id, "proof": proofs[id]} for id in sorted(proofs)])


def finish(db: AppConnection, marking: BulkStatement, rows: Sequence[Values]) -> set[UUID]:
    """Move tasks with a statement from ``prepare_marking``, and return the ids of those that it has marked.

    On PostgreSQL, this is one statement.
    """
    ids = [row["task_id"] for row in rows]
    if rows and is_postgres(db.conn.dialect):
        deletion = WriteStep(_DELETE_FINISHED, [{"ids": ids}])
        return run_for_written(db, WriteStep(marking, rows), deletion)
    marked_ids = {row.task_id for row in marking.run_returning(db, rows)}
    delete_finished(db.conn, ids)
    return marked_ids


def cancel(db: AppConnection, task_ids: Collection[UUID], *, why: str) -> int:
    """Cancel unfinished tasks, and return how many were cancelled.

    This waits for a task's open transaction, and leaves out a running function with ``atomic=False``.
    Later tasks with the same order key no longer wait for the cancelled ones.
    """
    count = 0
    why = to_storable(why[:1000])
    for page in pages_of(task_ids):
        rows = [{"task_id": task_id, "last_error": why} for task_id in page]
        count += len(finish(db, _MARK_CANCELLED, rows))
    return count


def delete_finished(conn: Connection, task_ids: Collection[UUID]) -> int:
    """Delete those of the unfinished rows whose keys are recorded as finished. Return their number."""
    return _DELETE_FINISHED.execute(conn, ids=list(task_ids)).rowcount if task_ids else 0


def find_done(
    conn: Connection, task_ids: Collection[UUID], *, token: UUID | None = None
) -> list[UUID]:
    """Return those of the tasks that were marked as done, by default under any lease."""
    # The concatenation keeps the planner on the primary key.
    query = select(finished_tasks.c.task_id).where(finished_tasks.c.state.concat("") == "done")
    if token is not None:
        query = query.where(finished_tasks.c.done_token == token)
    return find_ids(conn, query, task_ids)


def reopen(db: AppConnection, row: TaskRow) -> None:
    """Move a task of the queue ``handle`` from the finished ones back to the queue. The caller parks it.

    The task loses its order key, because the tasks behind it may have started already.
    """
    is_task = finished_tasks.c.task_id == row.task_id
    values: dict[str, Any] = {name: finished_tasks.c[name] for name in COMMON_TASK_COLUMNS}
    del values["order_key"], values["order_seq"]
    values |= {
        name: literal(value, tasks.c[name].type)
        for name, value in {
            "state": "queued",
            "queue": HANDLE_QUEUE,
            "triggered_at": row.triggered_at,
            "traceparent": row.traceparent,
        }.items()
    }
    copy = insert_into(db.conn, tasks).from_select(
        list(values), select(*values.values()).where(is_task)
    )
    # On SQLite, the unfinished row may still exist.
    db.conn.execute(copy.on_conflict_do_nothing())
    db.conn.execute(delete(finished_tasks).where(is_task))


def prepare_marking(
    state: str, condition: Callable[[StatementParts], ColumnElement[bool]], **types: Any
) -> BulkStatement:
    """Return the statement that copies tasks to ``finished_tasks``. ``types`` may name its columns."""

    def build(parts: StatementParts) -> Any:
        values = {name: tasks.c[name] for name in COMMON_TASK_COLUMNS}
        values |= {name: parts[name] for name in types if name in finished_tasks.c}
        rows = select(*values.values(), literal_column(f"'{state}'"), parts.now)
        rows = rows.where(parts.has_id(tasks.c.task_id, "task_id"), condition(parts))
        insert = (postgresql if parts.is_postgres else sqlite).insert(finished_tasks)
        names = [*values, "state", "finished_at"]
        copy = insert.from_select(names, rows.with_for_update(of=tasks))
        return copy.on_conflict_do_nothing().returning(finished_tasks.c.task_id)

    return BulkStatement(build, task_id=ID, **types)


_MARK_DONE: Final = prepare_marking(
    "done", lambda parts: tasks.c.lease_token == parts["done_token"], done_token=ID
)
_MARK_RETURNED: Final = prepare_marking("done", lambda _: IS_TASK)
_MARK_DELIVERED: Final = prepare_marking("done", lambda _: IS_QUEUED, proof=TEXT)
_MARK_CANCELLED: Final = prepare_marking(
    "cancelled", lambda _: IS_TASK & ~tasks.c.is_started, last_error=PAYLOAD_TEXT
)
_DELETE_FINISHED: Final = Prepared(
    lambda parts: delete(tasks).where(
        parts.among(tasks.c.task_id, "ids"),
        or_(*parts.if_written(tasks.c.task_id), exists_by_index(has_key(finished_tasks, tasks.c))),
    )
)


def park(
    db: AppConnection,
    task_id: UUID,
    *,
    error: str,
    where: str | None = None,
    ending: LastEnding = LastEnding.FAILED,
    is_skipping: bool = False,
) -> bool:
    """Stop retrying a task, and return whether it was still queued. The caller opens the incident.

    In a strict order, the task keeps blocking later tasks with its key. With ``is_skipping``, the
    task is cancelled instead, and the later tasks continue. A debounced job blocks nothing, because
    its order key only keeps equal jobs from running at the same time.
    """
    values = {
        "ready_at": None,
        "expired_leases": 0,
        **NO_LEASE,
        **error_values(error, where, ending),
    }
    values["run_started_at"] = None
    values["order_domain"] = case((tasks.c.kind != "job", tasks.c.order_domain))
    if not update_when_idle(
        db.conn, tasks.c.task_id == task_id, IS_QUEUED, state="parked", **values
    ):
        return False
    if is_skipping:
        return cancel(db, [task_id], why=f"skipped: {error}") == 1
    return True
