"""Commits whose wait for a synchronous standby is cancelled.

PostgreSQL then reports a success, and adds a warning. The commit is visible, although a failover would lose
it. So it counts as unknown, and whoever acknowledges it later needs a commit of their own that does wait.
A commit waits only if its transaction has written something. A row lock is enough.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import SimpleNamespace
from typing import Any, Final

from sqlalchemy import Connection

from landed.db.connections.connection import DURABLE

HAS_STANDBY: Final = "pg_catalog.current_setting('synchronous_standby_names') <> ''"
"""An SQL condition for a server whose commits wait for a standby."""
CONFIRMED: Final = (
    f"{DURABLE}, CASE WHEN pg_catalog.current_setting('client_min_messages') = 'error'"
    " THEN pg_catalog.set_config('client_min_messages', 'warning', true) END"
)
"""The SQL expressions that make a commit of Landed's own durable, and let the server send that warning."""
_WATCH: Final = "landed_commit_watch"
_ORIGIN: Final = ("WARNING", "SyncRepWaitForLSN")
"""The warning's severity and its function in PostgreSQL's source. Unlike its text, they are not translated."""
_TEXT: Final = "wait for synchronous replication"
_MAY_BE_TRANSLATED: Final = (
    f"SELECT WHERE {HAS_STANDBY}"
    r" AND pg_catalog.current_setting('lc_messages') !~* '^(C|C\..*|POSIX|en.*|)$'"
)


class _Watch:
    """A listener for that warning, which stays on its connection beside those of the application."""

    is_active = False
    is_cancelled = False

    def __init__(self, driver: Any, driver_name: str) -> None:
        if driver_name == "asyncpg":
            driver.add_log_listener(
                lambda _, notice: self._receive(notice.severity_en, notice.server_source_function)
            )
        elif driver_name == "psycopg":
            driver.add_notice_handler(
                lambda notice: self._receive(notice.severity_nonlocalized, notice.source_function)
            )

    def _receive(self, *origin: str) -> None:
        self.is_cancelled |= origin == _ORIGIN


def is_confirming(conn: Connection) -> bool:
    """Return whether a connection is within ``confirming_commit``, where a statement commits by itself."""
    watch = conn.info.get(_WATCH)
    return watch is not None and watch.is_active


def settings_for_commit(conn: Connection) -> str:
    """Return ``CONFIRMED`` within ``confirming_commit``, and ``DURABLE`` in the application's transaction."""
    return CONFIRMED if is_confirming(conn) else DURABLE


@contextmanager
def confirming_commit(conn: Connection) -> Iterator[None]:
    """Treat a cancelled wait for a standby in the block like a connection that was lost during its commit.

    Use it only on a PostgreSQL connection of Landed's own pool.
    """
    driver: Any = conn.connection.driver_connection
    if (watch := conn.info.get(_WATCH)) is None:
        watch = conn.info[_WATCH] = _Watch(driver, conn.dialect.driver)
    watch.is_active, watch.is_cancelled = True, False
    texts: list[str] = []
    notices = driver.notices if conn.dialect.driver == "psycopg2" else None  # it has no listeners
    if notices is not None:
        driver.notices = SimpleNamespace(append=texts.append)  # SQLAlchemy would empty a list
    try:
        yield
    finally:
        watch.is_active = False
        if notices is not None:
            driver.notices = notices
    if watch.is_cancelled or (texts and _may_include_cancellation(driver, texts)):
        raise ConnectionError("a commit's wait for a synchronous standby was cancelled")


def _may_include_cancellation(driver: Any, notices: list[str]) -> bool:
    """Return whether one of psycopg2's notices is that warning, or may be its translation."""
    if not any(_TEXT in notice for notice in notices):
        with suppress(driver.Error), driver.cursor() as cursor:
            cursor.execute(_MAY_BE_TRANSLATED)
            return bool(cursor.rowcount)
    return True
