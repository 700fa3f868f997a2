"""Landed's own statements in a handler's transaction, before and after the application's code."""

from __future__ import annotations

from typing import Final

from sqlalchemy import text

from landed.effects.database.session import AppConnection, is_postgres
from landed.effects.queue import outbox, reviews, schedule
from landed.webhooks.handling.jobs import Job

_READ_SETTINGS: Final = (
    "SELECT pg_catalog.current_setting('role'), pg_catalog.current_setting('search_path'),"
    " pg_catalog.set_config('synchronous_commit', CASE"
    " WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN 'on'"
    " ELSE pg_catalog.current_setting('synchronous_commit') END, true)"
)
_READ: Final = text(_READ_SETTINGS)
_READ_AND_SET_TIMEOUTS: Final = text(
    f"{_READ_SETTINGS}, pg_catalog.set_config('statement_timeout', :ms, true),"
    " pg_catalog.set_config('idle_in_transaction_session_timeout', :ms, true)"
)
_WRITE: Final = text(
    "SELECT pg_catalog.set_config('role', :role, :is_local),"
    " pg_catalog.set_config('search_path', :search_path, :is_local)"
)


class HandlerTransaction:
    """The bookkeeping that commits together with one handler's changes.

    On PostgreSQL, a handler may change ``role`` and ``search_path``, with or without ``LOCAL``. Its values
    apply until the commit, so deferred triggers see them. They apply neither to Landed's bookkeeping nor to
    the next user of the connection.
    """

    def __init__(self, db: AppConnection, job: Job) -> None:
        self._db = db
        self._job = job
        self._initial: dict[str, str] | None = None

    def begin(self, timeout_s: float) -> bool:
        """Mark the work as done. Return ``False`` if it is no longer due.

        The mark comes first, so that a second worker waits for it instead of running the handler too.
        """
        conn = self._db.conn
        # In a savepoint of a test's transaction, the timeouts would outlast the handler.
        self._initial = self._read_settings(None if conn.in_nested_transaction() else timeout_s)
        if self._job.row.kind == "job":
            return outbox.mark_job_done(self._db, self._job.row)
        return bool(outbox.mark_done(self._db, [self._job.row.outbox_id]))

    def finish(self) -> None:
        """Remove the work from the queue. This fails if the handler left the transaction unusable."""
        conn, job = self._db.conn, self._job
        current = self._read_settings()
        if current != self._initial and self._initial is not None:
            conn.execute(_WRITE, {**self._initial, "is_local": False})
        schedule.finish(conn, [job.claim])
        if job.row.last_error is not None:
            reviews.close_subjects(self._db, [job.row.outbox_id])
        if current != self._initial and current is not None:
            conn.execute(_WRITE, {**current, "is_local": True})

    def _read_settings(self, timeout_s: float | None = None) -> dict[str, str] | None:
        """Return the role and the search path. The same statement makes the commit durable."""
        conn = self._db.conn
        if not is_postgres(conn.dialect):
            return None
        if timeout_s is None:
            row = conn.execute(_READ).one()
        else:
            timeout_ms = str(max(1, int(timeout_s * 1000)))
            row = conn.execute(_READ_AND_SET_TIMEOUTS, {"ms": timeout_ms}).one()
        return {"role": row[0], "search_path": row[1]}
