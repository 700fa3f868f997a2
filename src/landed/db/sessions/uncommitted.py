"""Notices work that a session has enqueued and never committed."""

from __future__ import annotations

import inspect
import logging
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Final, NamedTuple, Self
from weakref import WeakSet, ref

from sqlalchemy import Connection, event
from sqlalchemy.orm import Session, SessionTransaction

from landed.base.task_errors import MisuseError
from landed.db.connections.connection import change_listener
from landed.db.connections.written import SessionWrites
from landed.db.sessions.writes import innermost_transaction, is_joined, is_within

_UNCOMMITTED: Final = "landed.uncommitted"
_LOGGER: Final = logging.getLogger("landed")


class _TaskSessions(NamedTuple):
    """The sessions with which one call of a task's function has enqueued work, and the work that they lost."""

    calls: WeakSet[UncommittedCalls]
    errors: list[str]


_TASK: Final[ContextVar[_TaskSessions | None]] = ContextVar("landed_task_sessions", default=None)
_USED: Final[ContextVar[tuple[ref[UncommittedCalls], ...]]] = ContextVar(
    "landed_used_sessions", default=()
)


def _list_uncommitted() -> list[UncommittedCalls]:
    return [each for used in _USED.get() if (each := used()) is not None and each.calls]


def note_error_response() -> None:
    """Keep the current request's error response from looking like a forgotten commit of its sessions."""
    for each in _list_uncommitted():
        each.has_failed = True


@contextmanager
def requiring_commits() -> Iterator[None]:
    """Raise ``MisuseError`` if the block returns, and has enqueued work without a commit or a rollback."""
    token = _TASK.set(task := _TaskSessions(WeakSet(), []))
    try:
        yield
    finally:
        _TASK.reset(token)
    for calls in list(task.calls):  # a session that is still open has not reported yet
        calls.report()
    if task.errors:
        raise MisuseError(
            f"{task.errors[0]} The function has returned, so a retry repeats all of it."
        )


class _Call(NamedTuple):
    transaction: SessionTransaction | None
    line: str
    keep: Callable[[str], None] | None
    """Stores the call for an operator. It receives the line."""


class UncommittedCalls:
    """The calls such as ``later`` that a session has yet to commit or roll back.

    If its transaction ends in any other way, the source lines of those calls are logged. That is a warning if
    an exception or an error response has ended it, and otherwise an error. If the transaction had no other
    writes, nothing else would show the missing commit, so the calls are also kept for an operator.
    """

    def __init__(self) -> None:
        self.calls: dict[object, _Call] = {}
        self._writes: SessionWrites | None = None
        self.on_discarded: Callable[[str], None] | None = None
        """Also receives that error."""
        self.has_failed = False
        """Whether the request has ended with an error that ``has_raised`` will not see."""
        self._task: _TaskSessions | None = None
        self._is_listening = False
        self._unwatch: Callable[[], None] | None = None
        self._earlier_exception: BaseException | None = None

    def has_raised(self) -> bool:
        """Return whether the caller is handling an exception that was raised after the latest call."""
        return sys.exception() is not None and sys.exception() is not self._earlier_exception

    @classmethod
    def of(cls, session: Session) -> Self:
        """Return the instance that belongs to a session."""
        if _UNCOMMITTED not in session.info:
            session.info[_UNCOMMITTED] = cls()
        instance: Self = session.info[_UNCOMMITTED]
        return instance

    def track[T](
        self, session: Session, work: Callable[[Session], T], keep: Callable[[str], None] | None
    ) -> Callable[[Session], T]:
        """Remember the application's line that requests ``work``, and return a wrapper that tracks it."""
        if not self._is_listening:
            self._is_listening = True
            event.listen(session, "after_commit", self._on_commit)
            event.listen(session, "after_rollback", self._on_rollback)
            event.listen(session, "after_transaction_end", self._on_end)
        if not self.calls:
            _USED.set((*map(ref, _list_uncommitted()), ref(self)))
        self._earlier_exception = sys.exception()
        self.has_failed = False
        self._task = _TASK.get()
        if self._task is not None:
            self._task.calls.add(self)
        frame = inspect.currentframe()
        call_id = object()
        assert frame is not None
        while frame.f_back and frame.f_globals.get("__name__", "").startswith("landed."):
            frame = frame.f_back
        line = f"{frame.f_code.co_filename}:{frame.f_lineno}"
        if session.in_transaction():  # an AsyncSession's work may never be awaited
            self.calls[call_id] = _Call(innermost_transaction(session), line, keep)
            self._writes = SessionWrites(session)

        def tracked_work(session: Session) -> T:
            transaction = self.calls.pop(call_id, (None,))[0]
            result = work(session)
            is_change = result is not False and getattr(result, "created", True)
            if is_change and not is_joined(session):
                self.calls[call_id] = _Call(
                    transaction or innermost_transaction(session), line, keep
                )
                self._writes = SessionWrites(session)
                self._watch_connection(session)
            return result

        return tracked_work

    def _watch_connection(self, session: Session) -> None:
        """Notice if the application ends the transaction on the connection to which it has bound the session."""
        if self._unwatch is not None or not isinstance(conn := session.bind, Connection):
            return
        watched = ref(session)

        def on_end(_conn: Connection) -> None:
            # A session that closes has left its transaction before it rolls the connection back.
            if (db := watched()) is not None and db.in_transaction():
                self.calls.clear()

        def change(how: Callable[..., None]) -> None:
            for name in "commit", "rollback":
                change_listener(how, conn, name, on_end)

        change(event.listen)
        self._unwatch = partial(change, event.remove)

    def _on_commit(self, session: Session) -> None:
        if not session.in_nested_transaction():
            self.calls.clear()

    def _on_rollback(self, session: Session) -> None:
        if (rolled_back := innermost_transaction(session)) is not None:
            self.calls = {
                call_id: call
                for call_id, call in self.calls.items()
                if not is_within(call.transaction, rolled_back)
            }

    def _on_end(self, _session: Session, ended: SessionTransaction) -> None:
        if ended.parent is None:
            if self._unwatch is not None:
                self._unwatch()
                self._unwatch = None
            self.report()

    def report(self) -> None:
        """Log the calls that are neither committed nor rolled back, and forget them."""
        calls, writes = list(self.calls.values()), self._writes
        lines = dict.fromkeys(call.line for call in calls)
        has_failed = self.has_failed or self.has_raised()
        self.calls = {}
        self._writes = None
        self._earlier_exception = None  # its traceback may refer to the session
        if lines and has_failed:
            # Such a rollback is usually intended. But a login may enqueue a warning mail before its 401.
            _LOGGER.warning(
                "The job, effect or message from %s was rolled back, because an error ended its session "
                "without a commit.",
                ", ".join(lines),
            )
        elif lines:
            error = (
                f"The job, effect or message from {', '.join(lines)} was discarded, because its session "
                "ended without a commit. Call db.commit() after that line. To discard it on purpose, call "
                "db.rollback()."
            )
            _LOGGER.error("%s", error)
            if self._task is not None:
                self._task.errors.append(error)
            if self.on_discarded is not None:
                self.on_discarded(error)
            is_reported = self._task is not None or self.on_discarded is not None
            if not is_reported and writes is not None and not writes.exist():
                for _, line, keep in calls:
                    if keep is not None:
                        keep(line)

    __del__ = report  # the session was never closed
