"""Landed's own statements in the transaction of a function, before and after its call."""

from __future__ import annotations

import re
import time
from abc import ABC, abstractmethod
from typing import Any, Final
from uuid import UUID

from msgspec import json
from msgspec.structs import replace
from sqlalchemy import text

from landed.base.task_errors import MisuseError
from landed.db.connections.connection import DATABASE_CLOCK, DURABLE, AppConnection
from landed.db.connections.direct import can_commit, query_text, try_begin, try_commit
from landed.db.connections.failures import is_postgres
from landed.incidents import store as incidents
from landed.jobs.execution.loaded_task import LoadedTask, TaskCall, merge_calls
from landed.queue.store import completion

_SETTINGS: Final = ("role", "search_path")
_CURRENT: Final = ", ".join(
    f"pg_catalog.current_setting('{name}')" for name in (*_SETTINGS, "synchronous_commit")
)
"""The settings that ``landed_configure`` returns."""
_HAS_BEGUN: Final = "pg_catalog.current_setting('landed.has_begun', true)"
"""It is empty in another transaction, after a commit or a rollback that has bypassed SQLAlchemy."""
_READ_SETTINGS: Final = (
    f"SELECT pg_catalog.json_build_array({_CURRENT}, {_HAS_BEGUN}, {DURABLE})::text"
)
"""Reads the settings, and makes the commit durable."""
_MARK_TASK: Final = f"landed.landed_begin(:task, :token, {DATABASE_CLOCK})"
_MARK_BATCH: Final = f"landed.landed_begin_batch(:tasks, :token, {DATABASE_CLOCK})"
_LITERAL: Final = re.compile(r'[\w$", -]+', re.ASCII)
"""Text that can stand between quotes in SQL as it is."""
_SHORT_S: Final = 1.0
"""A longer function gains nothing from sharing a round trip."""
_WRITE_SETTINGS: Final = text(
    "SELECT pg_catalog.set_config('role', :role, :is_local) AS role,"
    " pg_catalog.set_config('search_path', :search_path, :is_local) AS search_path"
)


type UsualSettings = dict[str, tuple[str, ...] | None]
"""The values of ``_CURRENT`` with which each function's transactions begin and end, or ``None`` if they have differed."""


class CallTransaction(ABC):
    """Landed's own writes before and after an application's function, in the function's transaction.

    On PostgreSQL, a function may change ``role`` and ``search_path``, with or without ``LOCAL``. Its values
    apply until the commit, so deferred triggers see them. They apply neither to Landed's bookkeeping nor to
    the next user of the connection.
    """

    def __init__(self, db: AppConnection) -> None:
        self._db = db
        self._initial_settings: tuple[str, ...] = ()
        """The values of ``_CURRENT``."""
        self._is_new_transaction = False
        """Whether the connection is in another transaction, after a commit or rollback that bypassed SQLAlchemy."""
        self._is_unchanged = False
        """Whether ``finish`` has found the transaction and its settings as they began."""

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
        timeout = "NULL" if conn.in_nested_transaction() else _format_timeout(timeout_s)
        query = (
            f"SELECT pg_catalog.json_build_array(landed.landed_configure({timeout}), {mark})::text"
        )
        settings, value = json.decode(query_text(conn, query, **ids))
        self._initial_settings = tuple(settings)
        return value

    def can_commit(self) -> bool:
        """Return whether to call ``try_commit`` before ``finish``."""
        return False

    def try_commit(self) -> bool:
        """Commit in one round trip, and return ``False`` instead if ``finish`` has work to do."""
        return False

    def finish(self) -> None:
        """Complete the bookkeeping after the function has returned.

        This fails if the function left the transaction unusable.
        """
        conn = self._db.conn
        if not is_postgres(conn.dialect):
            self._complete()
            return
        *values, has_begun, _ = json.decode(query_text(conn, _READ_SETTINGS))
        self._is_new_transaction = not has_begun
        self._is_unchanged = bool(has_begun) and tuple(values) == self._initial_settings
        initial = dict(zip(_SETTINGS, self._initial_settings, strict=False))
        current = dict(zip(_SETTINGS, values, strict=False))
        if current == initial:
            self._complete()
            return
        conn.execute(_WRITE_SETTINGS, {**initial, "is_local": False})
        self._complete()
        conn.execute(_WRITE_SETTINGS, {**current, "is_local": True})

    def _complete(self) -> None:  # noqa: B027  # optional
        """Write what must follow the function, with Landed's own role."""


def _format_timeout(timeout_s: float) -> str:
    return f"'{max(1, int(timeout_s * 1000))}'"


class TaskTransaction(CallTransaction):
    """The writes that mark tasks as done, committed together with the function's changes.

    Most functions change no setting. Once a function has shown that, its mark shares a round trip with ``BEGIN``,
    and its final check shares one with ``COMMIT``. Both then only compare the settings with the usual ones.

    Args:
        batch: One task, or several of one claim. ``begin`` removes those that it cannot mark.
        usual: The worker's record of its functions' settings.
        db: The function's connection.
    """

    def __init__(self, batch: list[LoadedTask], usual: UsualSettings, db: AppConnection) -> None:
        super().__init__(db)
        self._batch = batch
        self._usual = usual
        self._is_deleted_by_trigger = False
        """Whether the trigger ``landed_end`` deletes the tasks' rows at the commit."""
        self._commit_until_s = 0.0
        """The monotonic time until which ``try_commit`` applies."""

    def begin(self, timeout_s: float) -> bool:
        """Record the tasks as finished in the open transaction, before the function runs.

        Return ``False`` if they have finished before or this worker has lost their leases, so that the
        function must not run. The tasks stay locked, so that no other worker can claim them.
        """
        db = self._db
        token = self._batch[0].claim.token
        ids = self._task_ids()
        if not is_postgres(db.conn.dialect):
            return completion.mark_done(db, ids[0], token)
        is_test = db.conn.in_nested_transaction()  # such a transaction never commits
        if len(ids) == 1:
            is_begun = not is_test and self._try_begin(timeout_s)
            marked = is_begun or self.configure(timeout_s, _MARK_TASK, task=ids[0], token=token)
        else:
            marked = self.configure(timeout_s, _MARK_BATCH, tasks=ids, token=token)
            if marked := set(marked or ()):
                self._batch[:] = [task for task in self._batch if str(task.row.task_id) in marked]
        self._is_deleted_by_trigger = bool(marked) and not is_test
        return bool(marked)

    def _try_begin(self, timeout_s: float) -> bool:
        """Begin with the mark in one round trip, and return whether that has marked the task."""
        task = self._batch[0]
        settings = self._usual.get(task.registration.name)
        if (
            settings is None or task.row.last_error is not None
        ):  # which may have an incident to close
            return False
        ids = f"'{task.row.task_id.hex}', '{task.claim.token.hex}'"
        arguments = f"{ids}, {_format_timeout(timeout_s)}, '{'/'.join(settings)}'"
        if not try_begin(self._db.conn, f"SELECT WHERE landed.landed_start({arguments})"):
            return False
        self._initial_settings = settings
        # Nearer its timeout, the server may end the session, which must not look like a lost commit.
        self._commit_until_s = time.monotonic() + min(_SHORT_S, timeout_s / 2)
        return True

    def can_commit(self) -> bool:
        """Return whether the transaction began in one round trip, and may end in one."""
        return time.monotonic() < self._commit_until_s and can_commit(self._db.conn)

    def try_commit(self) -> bool:
        """Commit if this is still the marked transaction, with the usual settings."""
        expected = "/".join([*self._initial_settings, "on"])
        condition = f"pg_catalog.concat_ws('/', {_CURRENT}, {_HAS_BEGUN}) = '{expected}'"
        return try_commit(self._db.conn, condition)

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
        if self._is_deleted_by_trigger:
            self._remember_settings()
        if self._is_new_transaction and self._is_deleted_by_trigger:
            token = self._batch[0].claim.token
            if not completion.find_done(self._db.conn, self._task_ids(), token=token):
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

    def _remember_settings(self) -> None:
        name, settings = self._batch[0].registration.name, self._initial_settings
        is_durable = settings[-1] not in ("off", "local")
        is_usual = self._is_unchanged and is_durable and all(map(_LITERAL.fullmatch, settings))
        if not is_usual or self._usual.setdefault(name, settings) != settings:
            self._usual[name] = None

    def _task_ids(self) -> list[UUID]:
        return [task.row.task_id for task in self._batch]
