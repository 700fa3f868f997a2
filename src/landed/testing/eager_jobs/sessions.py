"""``eager`` with SQLAlchemy's sessions, which include Flask's."""

from __future__ import annotations

import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from contextvars import copy_context
from functools import cached_property
from types import SimpleNamespace
from typing import Any, Final, cast

from sqlalchemy import Connection, event
from sqlalchemy.orm import Session, SessionTransaction
from sqlalchemy.util import await_only

from landed.base.threads import run_coroutine, running_loop
from landed.db.connections.connection import AppConnection
from landed.db.connections.pools import in_greenlet
from landed.db.sessions.deferred import run_in_sync_session
from landed.db.sessions.uncommitted import UncommittedCalls
from landed.db.sessions.writes import (
    TASK_TX,
    innermost_transaction,
    is_joined,
    is_within,
    write_bind,
)
from landed.runtime.functions.attempt_scope import is_in_attempt
from landed.runtime.runtime import Runtime
from landed.runtime.transactions.causes import Cause, Tx
from landed.runtime.transactions.sessions import AsyncFunction, OuterTransaction
from landed.testing.eager_jobs.calls import Call, Transaction

_JOINED: Final = (
    "A job was discarded, because its session was closed without a commit. Under eager, only the "
    "session's commit counts, and not that of its connection."
)


class SessionFramework:
    """Finds the commits of sessions, and runs atomic jobs with the worker's own wrappers."""

    def __init__(self, runtime: Runtime, commit: Callable[[list[Call]], None]) -> None:
        self._runtime = runtime
        self.commit = commit
        self.discarded: list[str] = []
        self._transactions: list[_SessionTransaction] = []

    def run_within[R](self, db: Any, work: Callable[[Transaction], R]) -> Any:
        """Call ``work`` with the transaction of ``db``."""

        def call(session: Session) -> R:
            if self not in session.info:
                session.info[self] = _SessionTransaction(session, self)
                self._transactions.append(session.info[self])
            if not session.in_transaction():
                session.begin()
            return work(session.info[self])

        # A job's own missing commit is that job's failure.
        on_discarded = None if is_in_attempt() else self.discarded.append
        return run_in_sync_session(db, call, on_discarded=on_discarded)

    def call_atomically(self, call: Call, cause: Cause, argument: Any) -> None:
        """Run a job in a transaction, or in a savepoint of a fixture's transaction."""
        function: Any = self._runtime.framework.wrap_function(call.job.function, call.job.run)
        transaction = OuterTransaction(Session(_choose_bind(call.bind, function.own_bind())))
        try:
            tx = _LazyTx(transaction.conn, cause, self._runtime)
            if isinstance(function, AsyncFunction):
                session = function.sessions()
                with closing(session.sync_session):
                    function(session, tx, argument)
            else:
                function(tx, argument)
            transaction.commit()
        finally:
            transaction.end()

    def wait(self, function: Callable[[], Any]) -> None:
        """Run an async job on the caller's event loop if it can be awaited there, or else on a new one."""
        if in_greenlet():
            await_only(function())
        elif running_loop() is None:
            run_coroutine(function())
        else:  # a synchronous session has committed in an `async def`
            with ThreadPoolExecutor(1) as thread:
                thread.submit(copy_context().run, run_coroutine, function()).result()

    def close(self) -> None:
        """Raise ``AssertionError`` if a job was neither committed nor rolled back."""
        for transaction in self._transactions:  # a fixture's session may outlive the test
            transaction.close()
        if self.discarded and sys.exception() is None:
            raise AssertionError(self.discarded[0])


def _choose_bind(callers: Any, own: Any) -> Any:
    """Return the test's database, to which either the caller's session or Landed's is bound."""
    if isinstance(callers, Connection):
        return callers.engine if callers.closed else callers
    # A second engine for the same database, as `delay` has, may lack a fixture's settings.
    is_other_database = callers.url.set(drivername="") != own.engine.url.set(drivername="")
    may_use = is_other_database and callers.dialect.is_async == own.dialect.is_async
    return callers if may_use and not isinstance(own, Connection) else own


class _LazyTx(Tx):
    """A job's transaction, in which Landed's tables are created only if the job enqueues an effect or a message."""

    def __init__(self, conn: Connection, cause: Cause, runtime: Runtime) -> None:
        super().__init__(cast("Any", SimpleNamespace(conn=conn)), cause=cause, finish=lambda: None)
        del self.db
        self._runtime = runtime

    @cached_property
    def db(self) -> AppConnection:  # type: ignore[override]
        return self._runtime.startup.open_test_database(self.conn)

    def run[R](self, work: Callable[[], R]) -> R:
        _ = self.db
        return super().run(work)


class _SessionTransaction:
    """The calls that wait for the commit of one session."""

    def __init__(self, session: Session, framework: SessionFramework) -> None:
        self._session = session
        self._framework = framework
        self._calls: list[tuple[SessionTransaction | None, Call]] = []
        self._is_committed = False
        self._listeners: dict[str, Callable[..., None]] = {
            "after_commit": self._on_commit,
            "after_rollback": self._on_rollback,
            "after_transaction_end": self._on_end,
        }
        for name, listener in self._listeners.items():
            event.listen(session, name, listener)

    def close(self) -> None:
        if self._calls:
            UncommittedCalls.of(self._session).report()
            self._report_if_joined()
        for name, listener in self._listeners.items():
            event.remove(self._session, name, listener)
        del self._session.info[self._framework]

    @property
    def bind(self) -> Any:
        return write_bind(self._session)

    def list_calls(self) -> list[Call]:
        return [call for _, call in self._calls]

    def add(self, calls: list[Call]) -> None:
        self._calls += [(innermost_transaction(self._session), call) for call in calls]

    def _report_if_joined(self) -> None:
        """Report the calls that ``UncommittedCalls`` does not track. Many fixtures have such a session."""
        is_own = TASK_TX not in self._session.info and sys.exception() is None
        if self._calls and is_own and is_joined(self._session):
            self._framework.discarded.append(_JOINED)

    def _on_commit(self, session: Session) -> None:
        self._is_committed = not session.in_nested_transaction()

    def _on_rollback(self, session: Session) -> None:
        if (rolled_back := innermost_transaction(session)) is not None:
            self._calls = [each for each in self._calls if not is_within(each[0], rolled_back)]

    def _on_end(self, _session: Session, ended: SessionTransaction) -> None:
        if ended.parent is not None:
            return
        # Not after the commit itself, because the session then still holds its connection.
        calls = self.list_calls() if self._is_committed else []
        if not self._is_committed:
            self._report_if_joined()
        self._calls, self._is_committed = [], False
        self._framework.commit(calls)
