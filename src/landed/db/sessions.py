"""Integration with the application's sessions and transactions.

A forgotten ``await`` would lose it without a word.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Generator
from itertools import takewhile
from typing import Any, Final, NoReturn, Self, TypeVar

from sqlalchemy import Connection, RootTransaction, event
from sqlalchemy.exc import SQLAlchemyError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, SessionTransaction

from landed._internal.errors import ConfigurationError, StorageError

# --- A transaction of ours stays open while the program's code runs in it.
#
# An early commit would keep a function's rows without its answer, or mark events as handled that were not.

_START: Final = r"(?>\s|--[^\n]*|/\*.*?\*/)*"
ENDS_TRANSACTION: Final = re.compile(
    rf"{_START}(?:commit|end|abort|rollback)\b(?!\s+(?:\w+\s+)?to\b)", re.DOTALL
)


class CommitGuard:
    """Within the block, refuse what ends a connection's transaction.

    It sees how each statement begins: not what a stored function does, nor the driver's own connection.

    Raises:
        ConfigurationError: at the attempt, and at the end of the block if that one was swallowed.
        StorageError: SQLite has rolled it back by itself, and the code went on.
    """

    def __init__(self, conn: Connection) -> None:
        self._conn = conn
        self._has_refused = False
        self._seen_open: RootTransaction | None = None

    def __enter__(self) -> Self:
        self._check_open()
        event.listen(self._conn, "before_cursor_execute", self._look)
        event.listen(self._conn, "commit", self._undo)
        # Ahead of their events, after which the transaction cannot go on.
        vars(self._conn).update(commit=self._refuse, rollback=self._refuse)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_rest: object) -> None:
        event.remove(self._conn, "before_cursor_execute", self._look)
        event.remove(self._conn, "commit", self._undo)
        for name in ("commit", "rollback"):
            vars(self._conn).pop(name, None)
        if self._has_refused and (kind is None or issubclass(kind, SQLAlchemyError)):
            self._refuse()
        if kind is None:
            self._check_open()

    def _undo(self, conn: Connection) -> None:
        conn.connection.rollback()  # after a commit that raises, SQLAlchemy does not
        self._refuse()

    def _check_open(self) -> None:
        """Some errors end SQLite's transaction; from then on each statement would commit itself."""
        conn = self._conn
        begun = conn.get_transaction()
        if conn.dialect.name != "sqlite" or begun is None or conn.invalidated:
            return
        if getattr(conn.connection.driver_connection, "in_transaction", True):
            self._seen_open = begun
        elif begun is self._seen_open:
            raise StorageError("SQLite rolled the whole transaction back at an error before this")

    def _look(self, _conn: Connection, _cursor: Any, statement: str, *_rest: Any) -> None:
        self._check_open()
        statement = statement.lower()
        if ENDS_TRANSACTION.match(statement):
            self._refuse()

    def _refuse(self) -> NoReturn:
        self._has_refused = True
        raise ConfigurationError(
            "Landed ends this transaction when the function has returned: do not commit or roll back "
            "its connection. Write db.commit() or db.rollback() on the session, or raise to undo it all"
        )


# --- What is asked for in a session: at once in a plain one; in an async one when it is awaited, or with the commit.

T = TypeVar("T")

_SOON: Final = "landed.soon"


def within(db: Any, work: Callable[[Session], T]) -> Any:
    """Do something in a session of the program; returns its result, or what to await for it."""
    return DeferredEnqueue(db, work) if isinstance(db, AsyncSession) else work(db)


class DeferredEnqueue(Awaitable[T]):
    """Await it for the result. It is done with the next commit in any case, unless that is rolled back."""

    _result: T

    def __init__(self, db: AsyncSession, work: Callable[[Session], T]) -> None:
        session = db.sync_session
        self._db, self._work = db, work
        if not session.in_transaction():
            session.begin()
        self._within = _innermost(session)
        self._done_within: SessionTransaction | None = None
        if _SOON not in session.info:
            session.info[_SOON] = []
            event.listen(session, "before_commit", _do_all)
            event.listen(session, "after_soft_rollback", _forget)
            event.listen(session, "after_transaction_end", _forget_at_close)
        session.info[_SOON].append(self)

    def __await__(self) -> Generator[Any, None, T]:
        return self._db.run_sync(self.do).__await__()

    def do(self, session: Session) -> T:
        # Earlier calls that were not awaited go first: messages with one key must keep their order.
        for earlier in takewhile(lambda other: other is not self, session.info[_SOON]):
            earlier.do_at_commit(session)
        session.info[_SOON] = [other for other in session.info[_SOON] if other is not self]
        self.do_at_commit(session)
        return self._result

    def do_at_commit(self, session: Session) -> None:
        """That may be the commit of a later savepoint, which can still be undone."""
        if self._done_within is None:
            self._result = self._work(session)
            self._done_within = _innermost(session)

    def outlives(self, rolled_back: SessionTransaction) -> bool:
        """Whether it was asked for outside of what is undone; if it was done inside, it is due again."""
        if _is_within(self._done_within, rolled_back):
            self._done_within = None
        return not _is_within(self._within, rolled_back)


def _innermost(session: Session) -> SessionTransaction | None:
    return session.get_nested_transaction() or session.get_transaction()


def _is_within(found: SessionTransaction | None, transaction: SessionTransaction) -> bool:
    while found is not None and found is not transaction:
        found = found.parent
    return found is not None


def _do_all(session: Session) -> None:
    for one in session.info[_SOON]:
        one.do_at_commit(session)


def _forget(session: Session, rolled_back: SessionTransaction) -> None:
    session.info[_SOON] = [one for one in session.info[_SOON] if one.outlives(rolled_back)]


def _forget_at_close(session: Session, ended: SessionTransaction) -> None:
    """``close`` tells of no rollback. After a commit all of it is done."""
    if ended.parent is None:
        _forget(session, ended)
