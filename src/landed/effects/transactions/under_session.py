"""A transaction of ours that a session of the program writes in.

The session is put onto a connection whose commit comes last, so the program's own ``commit()`` and
``rollback()`` end a savepoint there and work as written. Async code reaches all this through
``AsyncSession.run_sync``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final

from sqlalchemy import Connection, Engine
from sqlalchemy.orm import Session, sessionmaker

from landed.effects.transactions.tx import Tx
from landed.shared.errors import ConfigurationError

_TX: Final = "landed.tx"
_OPEN: Final[ContextVar[bool]] = ContextVar("landed_transaction_is_open", default=False)


class UnderSession:
    """One transaction: begun here, kept by ``commit``, and over with ``end``.

    On a session that is bound to a connection, as in a test that will undo everything, it is a savepoint.

    Args:
        session: with no transaction open.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._is_ending = False
        self._own = session.bind, session.join_transaction_mode
        bind = session.get_bind()
        self._is_connected_here = isinstance(bind, Engine)
        self.conn: Connection = bind.connect() if isinstance(bind, Engine) else bind
        is_inner = self.conn.in_transaction()
        self._transaction = self.conn.begin_nested() if is_inner else self.conn.begin()
        session.bind, session.join_transaction_mode = self.conn, "create_savepoint"
        _keep_on(session, self.conn, bind)

    def spare_savepoint(self, begun_again: Callable[[], None]) -> None:
        """Make no savepoint before the program's first ``commit()``: most functions need none at all.

        What they undo by then is the whole transaction, so there may be no changes in it yet.

        Args:
            begun_again: called when it was undone and begun anew; what was locked is free again.
        """

        def whole() -> _WholeTransaction:
            del self.conn.begin_nested  # the next one is a savepoint
            return _WholeTransaction(lambda: self._begin_again(begun_again))

        if self._is_connected_here:
            self.conn.begin_nested = whole  # type: ignore[method-assign,assignment]

    def _begin_again(self, begun_again: Callable[[], None]) -> None:
        if self._is_ending or self.conn.invalidated:
            return
        self._transaction.rollback()
        self._transaction = self.conn.begin()
        begun_again()

    def commit(self) -> None:
        """Keep everything."""
        self._transaction.commit()

    def end(self) -> None:
        """Undo what was not committed, also what the session has committed; the session is as it was."""
        self._is_ending = True
        has_failed = self.conn.get_transaction() is not None and not self.conn.in_transaction()
        try:
            if has_failed and (savepoint := self._session.get_transaction()) is not None:
                savepoint.close()  # a commit that failed took it along: there is nothing to roll back
            self._session.rollback()
        finally:
            self._session.bind, self._session.join_transaction_mode = self._own
            vars(self._session).pop("get_bind", None)
            if self._is_connected_here:
                self.conn.close()
            elif self._transaction.is_active:
                self._transaction.rollback()


class _WholeTransaction:
    """What a session takes for its savepoint, as long as that would be the beginning of the transaction."""

    def __init__(self, undo: Callable[[], None]) -> None:
        self.is_active = True
        self._undo = undo

    def commit(self) -> None:
        """Keep it for as long as the transaction."""
        self.is_active = False

    def rollback(self) -> None:
        """Undo it."""
        if self.is_active:
            self.is_active = False
            self._undo()

    close = rollback


@contextmanager
def session_in(tx: Tx, sessions: sessionmaker[Session]) -> Iterator[Session]:
    """A plain session of the program in a handler's transaction, committed with the end of the block."""
    with sessions(bind=tx.conn, join_transaction_mode="create_savepoint") as session:
        _keep_on(session, tx.conn, sessions.kw["bind"])
        lend(session, tx)
        yield session
        commit_session(session)


def commit_session(session: Session) -> None:
    """Commit what the program has left open; with ``autobegin=False`` and nothing open that would raise."""
    if session.autobegin or session.in_transaction():
        session.commit()


def _keep_on(session: Session, conn: Connection, own: Engine | Connection) -> None:
    """Give a session this connection for its ``own`` engine, also if its class ignores ``bind``."""
    chosen = session.get_bind

    def get_bind(*given: Any, **named: Any) -> Connection:
        if chosen(*given, **named).engine not in (conn.engine, own.engine):
            raise ConfigurationError(
                "this session turns to a second engine, which Landed's transaction does not cover: "
                "give Landed a sessionmaker with one engine"
            )
        return conn

    vars(session)["get_bind"] = get_bind


def is_open() -> bool:
    """Say whether this code was called within a transaction of ours."""
    return _OPEN.get()


@contextmanager
def opened() -> Iterator[None]:
    """The program's code within the block is called within a transaction of ours."""
    before = _OPEN.set(True)
    try:
        yield
    finally:
        _OPEN.reset(before)


def lend(session: Session, tx: Tx) -> None:
    """Let effects that are asked for through this session say what they were asked for by."""
    session.info[_TX] = tx


def lent(session: Session) -> Tx | None:
    """The transaction that the session was given; None for a session of the program's own."""
    found = session.info.get(_TX)
    return found if isinstance(found, Tx) else None
