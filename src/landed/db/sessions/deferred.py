"""Runs a write in any kind of session. In an ``AsyncSession``, it waits for its ``await`` or the commit."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Generator
from functools import partial
from itertools import takewhile
from typing import Any, Final

from sqlalchemy import event
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session, async_session
from sqlalchemy.orm import Session, SessionTransaction, scoped_session

from landed.db.sessions.uncommitted import UncommittedCalls
from landed.db.sessions.writes import TASK_TX, innermost_transaction, is_within


class _ObservedClose(partial[Awaitable[None]]):
    """The ``close`` of an ``AsyncSession``, which keeps an exception from looking like a forgotten commit.

    That session closes in a greenlet or in another task, where ``report`` cannot see the caller's exception.
    As a ``partial``, this still counts as a coroutine function.
    """

    def __call__(self, /, *args: Any, **kwargs: Any) -> Awaitable[None]:
        [db] = self.args
        if vars(db).get("close") is self:
            del db.close  # a reference cycle
        uncommitted = UncommittedCalls.of(db.sync_session)
        uncommitted.has_failed = uncommitted.has_raised()
        return super().__call__(*args, **kwargs)


_DEFERRED: Final = "landed.soon"
_HAS_LISTENERS: Final = "_landed_has_deferred_listeners"


def run_in_sync_session[T](
    db: Any,
    work: Callable[[Session], T],
    *,
    on_discarded: Callable[[str], None] | None = None,
    keep: Callable[[str], None] | None = None,
) -> Any:
    """Call ``work`` with the SQLAlchemy session ``db``, and return its result.

    If ``db`` is an ``AsyncSession``, return an awaitable of the result. ``on_discarded`` receives an error
    message if the session ends with neither a commit nor a rollback. For ``keep``, see ``UncommittedCalls``.
    """
    if isinstance(db, scoped_session | async_scoped_session):
        db = db()
    session = db.sync_session if isinstance(db, AsyncSession) else db
    if session is not db and not session.in_transaction():
        session.begin()
    if TASK_TX not in session.info:
        calls = UncommittedCalls.of(session)
        calls.on_discarded = on_discarded
        work = calls.track(session, work, keep)
        owner = None if session is db else async_session(session)  # db may be a proxy
        if owner is not None and "close" not in vars(owner):
            vars(owner)["close"] = _ObservedClose(type(owner).close, owner)
    return work(db) if session is db else DeferredEnqueue(db, work)


class DeferredEnqueue[T](Awaitable[T]):
    """A write in an ``AsyncSession`` that runs when it is awaited, or else at the next commit.

    A forgotten ``await`` therefore cannot silently lose the write. A rollback discards it.
    """

    _result: T

    def __init__(self, db: AsyncSession, work: Callable[[Session], T]) -> None:
        session = db.sync_session
        self._db = db
        self._work = work
        self._requested_in = innermost_transaction(session)
        self._executed_in: SessionTransaction | None = None
        add_deferred_listeners(session)
        session.info.setdefault(_DEFERRED, []).append(self)

    def __await__(self) -> Generator[Any, None, T]:
        return self._db.run_sync(self.execute).__await__()

    def execute(self, session: Session) -> T:
        """Execute this postponed database write now, and return its result.

        Writes that were postponed earlier in the same session are executed first.
        """
        # Earlier calls that were not awaited go first: messages with one key must keep their order.
        for earlier in takewhile(lambda other: other is not self, session.info[_DEFERRED]):
            earlier.execute_once(session)
        session.info[_DEFERRED] = [other for other in session.info[_DEFERRED] if other is not self]
        self.execute_once(session)
        return self._result

    def execute_once(self, session: Session) -> None:
        """Execute this postponed database write, unless it has already been executed.

        This is called before the session commits.
        """
        if self._executed_in is None:
            self._result = self._work(session)
            self._executed_in = innermost_transaction(session)

    def outlives(self, rolled_back: SessionTransaction) -> bool:
        """Return whether this postponed database write is still needed after a rollback.

        The write is needed if it was requested outside the transaction or savepoint
        ``rolled_back``. If the rollback undid the write, the write is marked to be executed again.
        """
        if is_within(self._executed_in, rolled_back):
            self._executed_in = None
        return not is_within(self._requested_in, rolled_back)


def add_deferred_listeners(target: Session | type[Session]) -> None:
    """Add the listeners for deferred writes, once. A class is cheaper, but must be Landed's own."""
    if not hasattr(target, _HAS_LISTENERS):
        event.listen(target, "before_commit", run_deferred)
        event.listen(target, "after_soft_rollback", _discard_deferred)
        event.listen(target, "after_transaction_end", _discard_deferred_at_close)
        setattr(target, _HAS_LISTENERS, True)


def run_deferred(session: Session) -> None:
    """Execute the writes of a session that have not been awaited."""
    for deferred in session.info.get(_DEFERRED, ()):
        deferred.execute_once(session)


def _discard_deferred(session: Session, rolled_back: SessionTransaction) -> None:
    if writes := session.info.get(_DEFERRED):
        session.info[_DEFERRED] = [write for write in writes if write.outlives(rolled_back)]


def _discard_deferred_at_close(session: Session, ended: SessionTransaction) -> None:
    """Discard a session's deferred writes when its outermost transaction ends.

    This is needed because ``Session.close`` emits no rollback event.
    """
    if ended.parent is None:
        _discard_deferred(session, ended)
