"""Landed's own statements in the transaction of a function, before and after its call."""

from __future__ import annotations

from abc import ABC, abstractmethod
from functools import cache
from typing import Any, Final
from uuid import UUID

from msgspec import json
from msgspec.structs import replace
from sqlalchemy import text

from landed.base.task_errors import MisuseError
from landed.db.connections.connection import DATABASE_CLOCK, DURABLE, AppConnection
from landed.db.connections.direct import query_text
from landed.db.connections.failures import is_postgres
from landed.incidents import store as incidents
from landed.jobs.execution.loaded_task import LoadedTask, TaskCall, merge_calls
from landed.queue.store import completion

_SETTINGS: Final = ("role", "search_path")
_CURRENT: Final = ", ".join(
    [
        *(f"pg_catalog.current_setting('{name}')" for name in _SETTINGS),
        "pg_catalog.date_part('epoch', pg_catalog.now())",
    ]
)
"""The settings, and the time at which the transaction began."""
_READ_SETTINGS: Final = f"SELECT pg_catalog.json_build_array({_CURRENT}, {DURABLE})::text"
"""Reads the settings, and makes the commit durable."""
_WITH_TIME: Final = f"pg_catalog.json_build_array({{}}, {DATABASE_CLOCK})"
_MARK_TASK: Final = _WITH_TIME.format(f"landed.landed_begin(:task, :token, {DATABASE_CLOCK})")
_MARK_BATCH: Final = _WITH_TIME.format(
    f"landed.landed_begin_batch(:tasks, :token, {DATABASE_CLOCK})"
)
_WRITE_SETTINGS: Final = text(
    "SELECT pg_catalog.set_config('role', :role, :is_local) AS role,"
    " pg_catalog.set_config('search_path', :search_path, :is_local) AS search_path"
)


class CallTransaction(ABC):
    """Landed's own writes before and after an application's function, in the function's transaction.

    On PostgreSQL, a function may change ``role`` and ``search_path``, with or without ``LOCAL``. Its values
    apply until the commit, so deferred triggers see them. They apply neither to Landed's bookkeeping nor to
    the next user of the connection.
    """

    def __init__(self, db: AppConnection) -> None:
        self._db = db
        self._initial_settings: dict[str, str] = {}
        self._began_at_s: float | None = None
        self._is_new_transaction = False
        """Whether the connection is in another transaction, after a commit or rollback that bypassed SQLAlchemy."""
        self.marked_at_us: int | None = None
        """The database's time just after ``begin`` has marked tasks as finished."""

    @abstractmethod
    def begin(self, timeout_s: float) -> bool:
        """Record the work as done, and return ``False`` if the function must not run."""

    def prepare_call(self, previous: TaskCall, *, is_repeated: bool) -> TaskCall:
        """Return the call to make after ``begin``.

        ``is_repeated`` means that the transaction is being retried, so ``previous`` was already called.
        """
        del is_repeated
        return previous

    def configure(self, timeout_s: float, mark: str = "NULL", **ids: UUID | list[UUID]) -> Any:
        """Set a PostgreSQL transaction's timeouts, and run ``mark``, which records tasks as finished.

        ``mark`` is an SQL expression, whose parameters are ``ids``. Return its value, decoded from JSON. The
        same statement reads the role and the search path, which are restored later.
        """
        conn = self._db.conn
        if not is_postgres(conn.dialect):
            return None
        # In a test's transaction, timeouts would outlast the function.
        timeout_ms = None if conn.in_nested_transaction() else max(1, int(timeout_s * 1000))
        values = json.decode(query_text(conn, _build_first_query(timeout_ms, mark), **ids))
        self._initial_settings = dict(zip(_SETTINGS, values, strict=False))
        self._began_at_s = values[len(_SETTINGS)]
        return values[-1]

    def finish(self) -> None:
        """Complete the bookkeeping after the function has returned.

        This fails if the function left the transaction unusable.
        """
        conn = self._db.conn
        values = json.decode(query_text(conn, _READ_SETTINGS)) if is_postgres(conn.dialect) else ()
        current = dict(zip(_SETTINGS, values, strict=False))
        self._is_new_transaction = bool(values) and values[len(_SETTINGS)] != self._began_at_s
        if current == self._initial_settings:
            self._complete()
            return
        conn.execute(_WRITE_SETTINGS, {**self._initial_settings, "is_local": False})
        self._complete()
        conn.execute(_WRITE_SETTINGS, {**current, "is_local": True})

    def _complete(self) -> None:  # noqa: B027  # optional
        """Write what must follow the function, with Landed's own role."""


@cache
def _build_first_query(timeout_ms: int | None, mark: str) -> str:
    """Build a query for a JSON array that starts with the settings and ends with the value of ``mark``."""
    names = ("statement_timeout", "idle_in_transaction_session_timeout") if timeout_ms else ()
    timeouts = [f"pg_catalog.set_config('{name}', '{timeout_ms}', true)" for name in names]
    return f"SELECT pg_catalog.json_build_array({', '.join([_CURRENT, *timeouts, mark])})::text"


class TaskTransaction(CallTransaction):
    """The writes that mark tasks as done, committed together with the function's changes.

    Args:
        batch: One task, or several of one claim. ``begin`` removes those that it cannot mark.
        db: The function's connection.
    """

    def __init__(self, batch: list[LoadedTask], db: AppConnection) -> None:
        super().__init__(db)
        self._batch = batch
        self._is_deleted_by_trigger = False
        """Whether the trigger ``landed_end`` deletes the tasks' rows at the commit."""

    def begin(self, timeout_s: float) -> bool:
        """Record the tasks as finished in the open transaction, before the function runs.

        Return ``False`` if they have finished before or this worker has lost their leases, so that the
        function must not run. The tasks stay locked, so that no other worker can claim them.
        """
        db = self._db
        token = self._batch[0].claim.token
        ids = self._task_ids()
        if not is_postgres(db.conn.dialect):
            is_marked = completion.mark_done(db, ids[0], token)
            self.marked_at_us = db.context.now_us()
            return is_marked
        is_test = db.conn.in_nested_transaction()  # such a transaction never commits
        if len(ids) == 1:
            marked, self.marked_at_us = self.configure(
                timeout_s, _MARK_TASK, task=ids[0], token=token
            )
        else:
            marked, self.marked_at_us = self.configure(
                timeout_s, _MARK_BATCH, tasks=ids, token=token
            )
            if marked := set(marked or ()):
                self._batch[:] = [task for task in self._batch if str(task.row.task_id) in marked]
        self._is_deleted_by_trigger = bool(marked) and not is_test
        return bool(marked)

    def prepare_call(self, previous: TaskCall, *, is_repeated: bool) -> TaskCall:
        """Return the call for the marked tasks. A repeated one decodes its arguments again."""
        registration = self._batch[0].registration
        if registration.limits.batch is not None:
            calls = [task.build_call() if is_repeated else task.call for task in self._batch]
            return merge_calls(registration, calls, [task.row.traceparent for task in self._batch])
        if is_repeated:
            return replace(previous, argument=self._batch[0].build_call().argument)
        return previous

    def _complete(self) -> None:
        """Delete the tasks' rows unless the trigger ``landed_end`` does so, and close their incidents."""
        if self._is_new_transaction and self._is_deleted_by_trigger:
            assert self.marked_at_us is not None
            if not completion.find_done(
                self._db.conn, self._task_ids(), until_us=self.marked_at_us
            ):
                raise MisuseError(
                    "The function rolled back on the driver's connection or in SQL, so nothing is saved. "
                    "Remove that rollback, or pass atomic=False."
                )
        if self._is_deleted_by_trigger:
            is_finished = True
        else:
            is_finished = bool(completion.delete_finished(self._db.conn, self._task_ids()))
        # A task that has failed before runs alone, so only the first task can have incidents.
        if is_finished and self._batch[0].row.last_error is not None:
            incidents.close_subjects(self._db, self._task_ids())

    def _task_ids(self) -> list[UUID]:
        return [task.row.task_id for task in self._batch]
