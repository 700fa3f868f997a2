"""How ``later``, ``publish`` and ``cancel`` join the transaction of an application's session."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Protocol

from sqlalchemy import event
from sqlalchemy.orm import Session

from landed.base.errors import ConfigurationError, StorageError
from landed.base.forks import PerProcess
from landed.db.connections.connection import AppConnection, AppContext
from landed.db.connections.database import Database
from landed.db.connections.engines import reject_autocommit
from landed.db.connections.failures import is_postgres
from landed.db.connections.written import ignoring_writes
from landed.db.sessions.deferred import run_in_sync_session
from landed.db.sessions.writes import write_bind, write_connection
from landed.incidents.held_calls import DescribeCalls
from landed.runtime.framework import FrameworkAdapter
from landed.runtime.startup import Startup
from landed.runtime.transactions.causes import Tx, local_cause, with_item_cause
from landed.runtime.transactions.dry_run_guard import check_may_enqueue
from landed.runtime.transactions.other_databases import (
    check_installation,
    is_other_database,
    is_test_running,
)
from landed.runtime.transactions.sessions import attached_tx
from landed.runtime.transactions.uncommitted_calls import CallKeeper


class _Runtime(Protocol):
    """The part of ``Runtime`` that the enqueuer uses."""

    framework: FrameworkAdapter

    @property
    def app_context(self) -> AppContext: ...
    @property
    def background_database(self) -> Database: ...
    @property
    def is_in_harness(self) -> bool: ...
    @property
    def is_in_test(self) -> bool: ...
    def notify(self) -> None: ...


class Enqueuer:
    """The entry to an application's transaction. With Django's ORM, ``DjangoEnqueuer`` replaces it."""

    def __init__(self, runtime: _Runtime, startup: Startup) -> None:
        self._runtime = runtime
        self._framework = runtime.framework
        self._startup = startup
        self.call_keeper = PerProcess(CallKeeper)
        self.on_discarded: Callable[[str], None] | None = None
        """Set by tests. Receives the error about work whose session has ended without a commit."""

    def split_session(self, name: str, args: tuple[Any, ...]) -> tuple[Any, tuple[Any, ...]]:
        """Split the arguments of a call such as ``job.later(db, 7)`` into ``(db, (7,))``.

        Raise ``TypeError`` if the first is not a session. ``name`` identifies the call in that
        error.
        """
        if not args or not hasattr(args[0], "flush"):
            raise TypeError(f"{name} takes the session as its first argument: {name}(db, …).")
        return args[0], args[1:]

    def run_within[R](
        self, db: Any, work: Callable[[Tx], R], calls: DescribeCalls | None = None
    ) -> Any:
        """Call ``work`` in the transaction of the application's session ``db``; return its result.

        With an ``AsyncSession``, return an awaitable. In a batch, ``work`` gets the current item's cause.
        ``calls`` describes what ``work`` enqueues, for the incident about a missing commit.
        """
        return self.run_within_transaction(db, with_item_cause(work), calls)

    def run_within_transaction[R](
        self, db: Any, work: Callable[[Tx], R], calls: DescribeCalls | None = None
    ) -> Any:
        """Do what ``run_within`` does, but without making a batch's current item the cause.

        ``work`` must apply ``with_item_cause`` itself to whatever it enqueues.
        """

        def run(session: Session) -> R:
            tx = self._join(session)
            with ignoring_writes(tx.conn):
                return self._run_with_own_rights(work, tx)

        keep = None if calls is None else partial(self._keep_calls, calls)
        return run_in_sync_session(db, run, on_discarded=self.on_discarded, keep=keep)

    def _keep_calls(self, calls: DescribeCalls, line: str) -> None:
        if not self._runtime.is_in_test:
            self.call_keeper.get().keep(self._runtime.background_database, line, calls)

    def _run_with_own_rights[R](self, work: Callable[[Tx], R], tx: Tx) -> R:
        """Call ``work``, and suspend a tenant's role meanwhile if it cannot use Landed's tables."""
        with self._framework.suspend_tenant_role(tx.conn):
            return work(tx)

    def numbers_at_commit(self, tx: Tx) -> bool:
        """Return whether ordered work gets its position at the commit (see ``landed_take_position``).

        SQLite has one writer, so it cannot deadlock. A test's transaction may never commit.
        """
        return is_postgres(tx.conn.dialect) and not self._runtime.is_in_test

    def _join(self, session: Session) -> Tx:
        """Return a ``Tx`` for enqueuing work in the transaction of an application's session.

        The transaction is begun if necessary. Workers are woken after it commits.
        """
        task_tx = attached_tx(session)
        if task_tx is not None:
            write_connection(session)  # otherwise the session's rollback would not cover the write
            return task_tx
        bind = write_bind(session)
        check_may_enqueue(bind)  # before the startup, which would record this release as deployed
        is_other_bind = not self._runtime.is_in_harness and is_other_database(
            bind, self._framework.sessions.kw.get("bind")
        )
        if is_other_bind and is_test_running():
            db = self._startup.open_test_database(write_connection(session))
            return self.create_tx(db, "local", session)
        if is_other_bind:
            # Start up on Landed's own connection first. `prepare_for_session` could otherwise fall back
            # to this session's connection, which may lead to another database.
            self._startup.prepare()
        try:
            self._startup.prepare_for_session(session)
        except StorageError as e:
            if not session.in_transaction():
                raise
            raise ConfigurationError(
                f"Landed's tables cannot be created while this session is in a transaction ({e}). Start "
                "Landed first, with `landed.lifespan` or `await landed.start()`."
            ) from e
        conn = write_connection(session)
        reject_autocommit(conn)
        db = self._runtime.app_context.on(conn)
        if self._startup.is_open and not (self._runtime.is_in_test or is_test_running()):
            check_installation(
                conn, self._framework.sessions.kw["bind"], self._startup.installation_id
            )
        self._notify_after_commit(session)
        return self.create_tx(db, "local", session)

    def create_tx(self, db: AppConnection, cause: str, session: Session | None = None) -> Tx:
        """Return a ``Tx`` for an open transaction that is not a task's own. A running task can still be its cause."""
        return Tx(db, cause=local_cause(cause, db.context.new_id()), session=session)

    def _notify_after_commit(self, session: Session) -> None:
        if self not in session.info:
            event.listen(session, "after_commit", self._on_commit)
        session.info[self] = True

    def _on_commit(self, session: Session) -> None:
        if session.info.get(self) and not session.in_nested_transaction():
            session.info[self] = False
            self._runtime.notify()


def reject_iterator(call: str, items: object) -> None:
    """Raise ``TypeError`` if ``later_many`` or ``publish_many`` gets an iterator, which may run a generator.

    They store nothing until they have read every item. An item that is yielded inside a savepoint or
    before a commit would look like a part of that transaction, and would not be one.
    """
    if isinstance(items, Iterator):
        raise TypeError(
            f"{call} takes a list, not a generator or another iterator, because it stores all items "
            "together at the end. If your loop commits or uses savepoints, enqueue each item "
            "inside it. Otherwise pass a list."
        )
