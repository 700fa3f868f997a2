"""One transaction for a function's changes and its answer, whatever the function does with its session.

Everything here is synchronous; async code reaches it through ``AsyncSession.run_sync``.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, Final, NamedTuple
from weakref import WeakSet

from sqlalchemy import Connection, Engine, inspect
from sqlalchemy.orm import InstanceState, Session

from landed.effects.errors import RetryTransactionError
from landed.effects.transactions.kept_open import KeptOpen
from landed.effects.transactions.under_session import UnderSession, commit_session, opened
from landed.idempotency.guard import Guard, StoredAnswer, guard
from landed.idempotency.locks import become_writer
from landed.idempotency.refusals import RequestRefusedError
from landed.idempotency.tables import check_tables, create_tables
from landed.shared.errors import ConfigurationError

_with_tables: Final[WeakSet[Engine]] = WeakSet()


def has_tables(engine: Engine) -> None:
    """Remember that our tables are there for good, so that no request looks for them again."""
    _with_tables.add(engine)


class Asked(NamedTuple):
    """Who asks, under which key, for what."""

    scope: str
    key: str | None
    """None: without one, so that nothing is kept."""
    fingerprint: bytes
    reading: tuple[Session, ...] = ()
    """Sessions through which dependencies have read: each holds a connection until it is ended."""


class KeyedTransaction:
    """The transaction of one request. ``begin``, ``running``, then either ``commit`` or ``rollback``.

    Each takes the one session as ``AsyncSession.run_sync`` hands it over.
    """

    def __init__(self, asked: Asked, *, wait_s: float, is_migrating: bool = True) -> None:
        self._asked = asked
        self._prepare = create_tables if is_migrating else check_tables
        self._wait_s = wait_s
        self._is_key_lost = False

    def begin(self, session: Session) -> StoredAnswer | None:
        """Return the answer that is there; else put the session onto the transaction.

        Raises:
            RequestRefusedError: the request must not act.
        """
        bind = session.get_bind()
        if isinstance(bind, Engine) and bind not in _with_tables:
            with bind.begin() as conn:
                self._prepare(conn)
            has_tables(bind)
        self._under = UnderSession(session)
        try:
            conn = self._under.conn
            # Of a test, which will roll them back with everything else.
            if conn.engine not in _with_tables:
                self._prepare(conn)
            self._guard = self._guarded(conn)
            self._operation = None if self._guard is None else self._guard.__enter__()
        except BaseException:
            self._under.end()
            raise
        if self._operation is None or not self._operation.replayed:
            self._under.spare_savepoint(self._hold_again)
            return None
        self._under.end()
        return self._operation.answer

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run the function within this block.

        Raises:
            RetryTransactionError: it lost the key by a rollback, whatever it made of that error.
        """
        try:
            with opened(), KeptOpen(self._under.conn):
                yield
        except Exception:
            if not self._is_key_lost:
                raise
        if self._is_key_lost:
            raise RetryTransactionError("the key was lost; run the whole transaction again")

    def commit(self, session: Session, answer: StoredAnswer) -> None:
        """Keep the function's changes and its answer, or neither."""
        try:
            commit_session(session)
            if self._guard and self._operation:
                self._operation.answer = answer
                self._guard.__exit__(None, None, None)
            self._under.commit()
        finally:
            self._under.end()

    def rollback(self, _session: Session) -> None:
        """Undo what the function changed, also what it committed."""
        self._under.end()

    def _hold_again(self) -> None:
        """Hold the key after a rollback of the function's own, which let go of it."""
        self._is_key_lost = True
        self._guard = self._guarded(self._under.conn)
        try:
            self._operation = None if self._guard is None else self._guard.__enter__()
        except RequestRefusedError as e:
            raise RetryTransactionError(e.detail) from e
        if self._operation is not None and self._operation.replayed:
            raise RetryTransactionError("another copy was first; run the whole transaction again")
        self._is_key_lost = False

    def _guarded(self, conn: Connection) -> Guard | None:
        scope, key, fingerprint, _ = self._asked
        if key is None:
            if conn.dialect.name == "sqlite":
                become_writer(conn)
            return None
        return guard(conn, scope=scope, key=key, fingerprint=fingerprint, wait_s=self._wait_s)


def sessions_of(values: Iterable[object]) -> tuple[Session, ...]:
    """The sessions that the mapped objects among these values were loaded through."""
    states = [inspect(value, raiseerr=False) for value in values]
    found = {state.session for state in states if isinstance(state, InstanceState)}
    return tuple(session for session in found if session is not None)


def end_reading(session: Session, others: Iterable[Session] = ()) -> None:
    """End what dependencies (the current user, for one) have read, and keep their objects as they are.

    A request that kept those connections while it waits for its own would empty the pool with its like.

    Raises:
        ConfigurationError: the dependency began the transaction in a block of its own.
    """
    if _is_in_block(session):
        raise ConfigurationError(
            "the session of this function comes from a dependency that yields within begin(), so its "
            "transaction would end after the answer: take begin() out of the dependency"
        )
    for each in {session, *others}:
        if not each.in_transaction() or _is_in_block(each):
            continue
        expires, each.expire_on_commit = each.expire_on_commit, False
        try:
            each.commit()
        finally:
            each.expire_on_commit = expires


def _is_in_block(session: Session) -> bool:
    return getattr(session, "_trans_context_manager", None) is not None


def load_again(session: Session, loaded: list[Any]) -> None:
    """Give a function that runs once more the objects that were there before, as they are now.

    What its first run has added is forgotten; what it changed was undone in the database.
    """
    session.expunge_all()
    session.add_all(loaded)
    for instance in loaded:
        session.refresh(instance)
