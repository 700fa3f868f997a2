"""Detection of an idempotent function's writes outside its transaction (rule K18).

A retry would repeat such a write, so it fails the call. The watch follows the function into the tasks that
it starts and the thread pools that it uses, and lasts until the response has been committed.
"""

from __future__ import annotations

import concurrent.futures
import functools
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Final, NoReturn

from sqlalchemy import Connection, Engine, event, inspect
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import InstanceState, Session, SessionTransaction

from landed._internal.errors import ConfigurationError
from landed.db.connection import is_lock_timeout
from landed.db.sessions import UNPROTECTED, WRITES, request_sessions, write_bind
from landed.idempotency.held import has_written_to_postgres, is_held, is_held_connection

_LOCK_TIMEOUT_S: Final = 5
_LEFT: Final = "landed.left_unflushed"
_AWAITING_COMMIT: Final = "landed.awaiting_commit"
_WATCH: Final[ContextVar[WriteWatch | None]] = ContextVar("landed_write_watch", default=None)
_UNPROTECTED: Final[ContextVar[set[object] | None]] = ContextVar("landed_unprotected", default=None)
"""Within ``unprotected()``, the transactions that have a lock timeout."""
_Changes = set[tuple[InstanceState[Any], str]]


class WriteWatch:
    """The writes of one idempotent call through connections other than its own.

    Args:
        name: the function's name, for messages.
        engine: the engine of the connection that the function must write through.
    """

    def __init__(self, name: str, engine: Engine) -> None:
        self.error: ConfigurationError | None = None
        """The first rejection. It is kept because the application may catch it."""
        self.is_active = True
        """A retry may run the function again. After a rollback, this stays true."""
        self._name, self._engine = name, engine
        self._is_closed = False
        self._earlier: dict[Session, _Changes] = {}
        """What dependencies left unflushed in other sessions, such as the time of a login."""
        self._excused: set[Session] = set()
        self._left: list[Session] = []
        self._begun: set[Connection] = set()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Watch the block, which calls the function."""
        self._earlier = {each: _changes(each) for each in self._other_sessions()}
        watch, unprotected = _WATCH.set(self), _UNPROTECTED.set(None)
        try:
            yield
        finally:
            _WATCH.reset(watch)
            _UNPROTECTED.reset(unprotected)
            for session in filter(self._find_exposed_change, self._other_sessions()):
                session.info[_LEFT] = self  # its dependency may commit it, or discard the changes
                self._left.append(session)

    def has_unflushed_changes(self) -> bool:
        """Return whether another session may yet write what the function changed in it."""
        return any(map(self._find_exposed_change, self._left))

    def check_unflushed_changes(self) -> None:
        """Fail the call if ``has_unflushed_changes``."""
        for session in self._left:
            self._check_changes(session)

    def close(self) -> None:
        """Note that the call's outcome is decided. A later write fails only the task that makes it."""
        self._is_closed = True
        while self._left:
            self._left.pop().info.pop(_LEFT, None)

    def end(self) -> None:
        """Allow all writes, because the response is committed and a retry will not run the function."""
        self.is_active = False

    def end_at_commit(self, session: Session) -> None:
        """Call ``end`` if the application commits the session's current transaction."""
        if _AWAITING_COMMIT not in session.info:
            event.listen(session, "after_commit", _end_watches)
            event.listen(session, "after_transaction_end", _forget_watches)
        session.info.setdefault(_AWAITING_COMMIT, []).append(self)

    def reject(self, where: str, fix: str) -> NoReturn:
        """Fail the call because of a write outside its transaction."""
        if self._is_closed:
            raise ConfigurationError(
                f"A task or thread that {self._name} started writes {where}, but the request has not "
                f"committed, so a retry could repeat the write. The write was not made. {fix}"
            )
        self.error = self.error or ConfigurationError(
            f"{self._name} writes {where}, so a retry could repeat the write. Nothing was saved. {fix}"
        )
        raise self.error

    def is_exposed(self, bind: Engine | Connection) -> bool:
        """Return whether a write through ``bind`` is outside the transaction, and was not allowed."""
        if isinstance(bind, Connection) and is_held_connection(bind):
            return False
        is_same_pool = bind.engine.pool is self._engine.pool
        return is_same_pool or not bind.get_execution_options().get(UNPROTECTED)

    def _reject_bind(self, bind: Engine | Connection) -> NoReturn:
        if bind.engine.pool is not self._engine.pool:
            self.reject(
                f"through a second engine ({bind.engine.name})",
                "Make the write in the function's own transaction. If it may repeat, as in a cache or a "
                "metrics store, put it and its commit in `with landed.unprotected():`, or create that "
                f'engine with execution_options={{"{UNPROTECTED}": True}}.',
            )
        audit_log = (
            " For a write that must survive a rollback, such as an audit log, put it and its commit in "
            "`with landed.unprotected():`."
        )
        self.reject(
            "through a second session or connection",
            "Write through the session that the function receives, and pass that session to its "
            "services, one at a time. Move work that the function does not wait for to a job, or to "
            f"FastAPI's BackgroundTasks.{'' if self._engine.name == 'sqlite' else audit_log}",
        )

    def _other_sessions(self) -> list[Session]:
        return [each for each in request_sessions() if each.in_transaction() and not is_held(each)]

    def _find_exposed_change(self, session: Session) -> Engine | Connection | None:
        """Return where the session would write a change of the function's, if that is not allowed."""
        changes = _changes(session) - self._earlier.get(session, set())
        binds = (write_bind(session, mapper) for mapper in {state.mapper for state, _ in changes})
        return next(filter(self.is_exposed, binds), None)

    def _check_changes(self, session: Session) -> None:
        if (bind := self._find_exposed_change(session)) is not None:
            self._reject_bind(bind)

    def _check_write(self, conn: Connection) -> None:
        if any(session._flushing for session in self._excused):
            self._begun.discard(conn)
        elif self.is_exposed(conn):
            self._reject_bind(conn)

    def _prepare_unprotected(self, conn: Connection, statement: str, limited: set[object]) -> None:
        """Keep a statement from waiting forever for a lock of the request that runs it."""
        if conn.dialect.name == "postgresql" and conn.get_transaction() not in limited:
            limited.add(conn.get_transaction())
            self._begun.discard(conn)
            conn.exec_driver_sql(f"SET LOCAL lock_timeout = '{_LOCK_TIMEOUT_S}s'")
        elif conn.dialect.name == "sqlite" and WRITES.match(statement) and not self._is_closed:
            is_own_file = conn.engine.pool is self._engine.pool
            if is_own_file and self.is_exposed(conn):
                raise _blocked_by_own_lock()


@contextmanager
def unprotected() -> Iterator[None]:
    """Allow an idempotent function to write through other sessions or databases, as for an audit log.

    These writes are not rolled back with the request, so a retry after an error repeats them. The block also
    covers the tasks that it starts. To allow all writes through another SQLAlchemy engine, create it with
    ``execution_options={"landed_unprotected": True}``. With Django, it also lets a handler or job write to
    another database.

    Raises:
        ConfigurationError: A write waits for a lock for 5 seconds, as for a row that the request has
            locked, or goes to the request's own SQLite database.
    """
    before = _UNPROTECTED.set(set())
    try:
        yield
    except DBAPIError as e:
        if _watch() is not None and is_lock_timeout(e):
            raise _blocked_by_own_lock() from e
        raise
    finally:
        _UNPROTECTED.reset(before)


def is_unprotected() -> bool:
    """Return whether the caller is inside ``unprotected()``."""
    return _UNPROTECTED.get() is not None


def enforced_watch() -> WriteWatch | None:
    """Return the watch that applies to the caller's writes, if there is one."""
    return None if is_unprotected() else _watch()


@contextmanager
def unwatched() -> Iterator[None]:
    """Exempt the block, in which Landed uses its own tables, from an outer call's ``WriteWatch``."""
    before = _WATCH.set(None)
    try:
        yield
    finally:
        _WATCH.reset(before)


def watch_writes() -> None:
    """Add the listeners that ``WriteWatch`` needs. Call this at import time, before any engine is in use."""
    if not event.contains(Engine, "before_cursor_execute", _before_statement):
        event.listen(Engine, "before_cursor_execute", _before_statement)
        event.listen(Engine, "begin", _on_begin)
        event.listen(Engine, "commit", _before_commit)
        event.listen(Session, "before_flush", _before_flush)
        _follow_into_thread_pools()


def _follow_into_thread_pools() -> None:
    """Pass the watch to a ``ThreadPoolExecutor``, which ``run_in_executor`` uses too.

    It does not copy the caller's context, and has no hook. Only Landed's two variables are passed on,
    and only within an idempotent function.
    """
    pool: Any = concurrent.futures.ThreadPoolExecutor
    submit = pool.submit
    isolated = getattr(concurrent.futures, "InterpreterPoolExecutor", ())  # it pickles its work

    @functools.wraps(submit)
    def submit_watched(executor: Any, work: Any, /, *args: Any, **given: Any) -> Any:
        if (watch := _watch()) is not None and not isinstance(executor, isolated):
            work = functools.partial(_run_watched, watch, _UNPROTECTED.get(), work)
        return submit(executor, work, *args, **given)

    pool.submit = submit_watched


def _run_watched(
    watch: WriteWatch,
    limited: set[object] | None,
    work: Callable[..., Any],
    /,
    *args: Any,
    **given: Any,
) -> Any:
    before, unprotected_before = _WATCH.set(watch), _UNPROTECTED.set(limited)
    try:
        return work(*args, **given)
    finally:
        _WATCH.reset(before)
        _UNPROTECTED.reset(unprotected_before)


def _watch() -> WriteWatch | None:
    """Return the watch of the call that runs the caller, or that started its task."""
    watch = _WATCH.get()
    return watch if watch is not None and watch.is_active else None


def _before_statement(conn: Connection, _cursor: Any, statement: str, *_rest: Any) -> None:
    if (watch := _watch()) is None or is_held_connection(conn):
        return
    if (limited := _UNPROTECTED.get()) is not None:
        watch._prepare_unprotected(conn, statement, limited)
    elif WRITES.match(statement):
        watch._check_write(conn)


def _on_begin(conn: Connection) -> None:
    if (watch := _watch()) and conn.dialect.name == "postgresql" and watch.is_exposed(conn):
        watch._begun.add(conn)


def _before_commit(conn: Connection) -> None:
    """Reject a write that its statement did not show, such as ``SELECT debit(1)``."""
    if (watch := enforced_watch()) is None or conn not in watch._begun:
        return
    watch._begun.discard(conn)
    with suppress(DBAPIError):  # an aborted transaction commits nothing
        if watch.is_exposed(conn) and has_written_to_postgres(conn):
            conn.connection.rollback()  # SQLAlchemy does not roll back after a commit that raises
            watch._reject_bind(conn)


def _before_flush(session: Session, *_rest: object) -> None:
    if (left := session.info.get(_LEFT)) is not None:
        left._check_changes(session)
    if (watch := enforced_watch()) is None or is_held(session):
        return
    watch._check_changes(session)
    if session in watch._earlier:
        watch._excused.add(session)


def _end_watches(session: Session) -> None:
    for watch in () if session.in_nested_transaction() else session.info[_AWAITING_COMMIT]:
        watch.end()


def _forget_watches(session: Session, ended: SessionTransaction) -> None:
    if ended.parent is None:
        session.info[_AWAITING_COMMIT] = []


def _changes(session: Session) -> _Changes:
    """Return the objects that a flush would insert or delete, and the attributes that it would update."""
    changes: _Changes = {(inspect(each), "") for each in (*session.new, *session.deleted)}
    for state in map(inspect, session.dirty):
        changes |= {(state, each.key) for each in state.attrs if each.history.has_changes()}
    return changes


def _blocked_by_own_lock() -> ConfigurationError:
    return ConfigurationError(
        "A write in landed.unprotected() waits for a lock, which its own request probably holds until it "
        "ends. Make the write through the request's session, or in a background task."
    )
