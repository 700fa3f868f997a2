"""Functions that run before a connection's statements and commits, for the duration of a block.

Adding and removing a SQLAlchemy listener for each task is slow. So the listeners are added once,
and do nothing outside a block. Landed's own engines have them. Of an application's engine, only the
connections that need them do, because an engine's listeners slow all of its statements.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary, WeakSet

from sqlalchemy import Connection, Engine, event
from sqlalchemy.engine import ExceptionContext

from landed.db.connection import change_listener


class _Check(NamedTuple):
    before_statement: Callable[[str, Any], None]
    before_commit: Callable[[], None] | None


_ENGINES: Final[WeakSet[Engine]] = WeakSet()
_CHECKS: Final[WeakKeyDictionary[Connection, list[_Check]]] = WeakKeyDictionary()
_FAILURES: Final[WeakKeyDictionary[Connection, int]] = WeakKeyDictionary()


def prepare_checks(engine: Engine) -> None:
    """Add the listeners to one of Landed's own engines, before its first use."""
    event.listen(engine, "before_cursor_execute", check_before_statement, retval=True)
    event.listen(engine, "commit", _on_commit)
    _ENGINES.add(engine)


@contextmanager
def checking(
    conn: Connection,
    before_statement: Callable[[str, Any], None],
    before_commit: Callable[[], None] | None = None,
) -> Iterator[None]:
    """Call ``before_statement(sql, parameters)`` and ``before_commit()`` in the block. Both may raise."""
    if conn not in _CHECKS and conn.engine not in _ENGINES:
        change_listener(
            event.listen, conn, "before_cursor_execute", check_before_statement, retval=True
        )
        change_listener(event.listen, conn, "commit", _on_commit)
    checks = _CHECKS.setdefault(conn, [])
    check = _Check(before_statement, before_commit)
    checks.append(check)
    try:
        yield
    finally:
        checks.remove(check)


def check_statement(conn: Connection, statement: str, parameters: Any) -> None:
    """Run a connection's checks for a statement, also for one that bypasses SQLAlchemy."""
    for check in _CHECKS.get(conn, ()):
        check.before_statement(statement, parameters)


def check_before_statement(
    conn: Connection, _cursor: object, statement: str, parameters: Any, *_: object
) -> tuple[str, Any]:
    """Run a connection's checks, as a ``before_cursor_execute`` listener."""
    check_statement(conn, statement, parameters)
    return statement, parameters


def _on_commit(conn: Connection) -> None:
    for check in _CHECKS.get(conn, ()):
        if check.before_commit is not None:
            check.before_commit()


def watch_failures(engine: Engine) -> None:
    """Make ``count_failures`` cover the connections of an engine."""
    if not event.contains(engine.dialect, "handle_error", _on_error):
        event.listen(engine.dialect, "handle_error", _on_error)


def _on_error(context: ExceptionContext) -> None:
    if context.connection is not None:
        record_failure(context.connection)


def record_failure(conn: Connection) -> None:
    """Count a failure on a connection that SQLAlchemy does not report, such as that of a Django query."""
    _FAILURES[conn] = count_failures(conn) + 1


def count_failures(conn: Connection) -> int:
    """Return how many statements, commits and rollbacks have failed since ``conn`` left its pool."""
    return _FAILURES.get(conn, 0)
