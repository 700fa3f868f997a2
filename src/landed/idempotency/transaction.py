"""One transaction for an idempotent call's writes and its stored response (rules K6 and K7).

Every framework integration uses ``KeyedTransaction``, so the rules are written once. It is synchronous:
async code calls it through ``AsyncSession.run_sync``.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from datetime import timedelta
from typing import Any, Final, Generic, NamedTuple, Protocol, TypeVar
from weakref import WeakSet

from sqlalchemy import Connection, Engine, Pool, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError
from sqlalchemy.orm import Session, SessionTransactionOrigin

from landed._internal.errors import ConfigurationError, Rejected, StorageError
from landed._internal.fences import FenceText
from landed._internal.fingerprint import digest_parts
from landed._internal.task_errors import NotInTransactionError, RetryTransactionError
from landed.db.connection import DURABLE, is_outage, sqlstate_of
from landed.db.engines import reject_autocommit
from landed.db.roles import as_login_role, set_role
from landed.db.sessions import Uncommitted
from landed.idempotency.guard import Guard, StoredResponse, guard
from landed.idempotency.held import HeldTransaction
from landed.idempotency.locks import (
    acquire_write_lock,
    current_role,
)
from landed.idempotency.models import IdempotencyError, check_tables, create_tables
from landed.idempotency.writes import WriteWatch, unwatched
from landed.worker.transactions import in_managed_transaction

_LOGGER: Final = logging.getLogger("landed")
_MAKE_DURABLE: Final = text(f"SELECT {DURABLE}")
_pools_with_tables: Final[WeakSet[Pool]] = WeakSet()
"""By pool, because the engines that ``execution_options`` creates share one."""


class IdempotentRequest(NamedTuple):
    """The values that identify one idempotent call, such as its idempotency key and request hash."""

    scope: str
    """Separates one caller's keys from another's."""
    key: str | None
    """``None`` if the request has no key, so that no response is stored."""
    fingerprint: bytes
    fence: FenceText | None = None
    expires_us: int | None = None
    erase_older_than: timedelta | None = None
    """Set on the few requests that also erase expired responses."""
    is_form: bool = False
    """It is an HTML form, which the user may correct and submit again with the same key."""
    write_error: Exception | None = None
    """Raised if the call writes, in a request such as a GET that is never stored."""

    def only_identical(self) -> IdempotentRequest:
        """Return this request with a key that only a retry with the same content has."""
        digest = digest_parts((self.key or "").encode(), self.fingerprint).hex()
        return self._replace(key=f"\n{digest}", fence=None)


class Result(NamedTuple):
    """The response of an idempotent call, and whether it was replayed from an earlier call."""

    response: StoredResponse
    is_replayed: bool


class Held(Protocol):
    """The interface of a database transaction whose commit is delayed until the response is stored.

    ``HeldTransaction`` implements it for SQLAlchemy, and documents the members.
    """

    conn: Connection
    is_restarted: bool
    has_commit: bool
    may_have_changed_role: bool

    @property
    def is_external(self) -> bool:
        """Whether other code owns the innermost transaction, so that Landed cannot restart it."""

    @property
    def owns_commit(self) -> bool:
        """Whether no other code's transaction surrounds the call."""

    def internal(self) -> AbstractContextManager[Connection]:
        """Yield the connection for Landed's own statements."""

    def mark_start(self) -> None:
        """Mark the start of an idempotent call, so that ``undo`` keeps earlier writes."""

    def recover(self) -> None:
        """Make the transaction usable after a failed statement."""

    def has_uncommitted_writes(self) -> bool:
        """Return whether the application has yet to commit or roll back some changes."""

    def has_writes(self) -> bool:
        """Return whether the application has changed any rows in this transaction."""

    def undo(self) -> None:
        """Roll back the idempotent call's writes, and keep delaying the application's commits."""

    def commit(self) -> None:
        """Commit the transaction, and stop delaying the application's commits."""

    def release(self) -> None:
        """Stop delaying commits, and let the application commit or roll back by itself."""

    def abort(self) -> None:
        """Roll back the idempotent call's writes. Does nothing after ``commit`` or ``release``."""

    def call_listeners(self) -> None:
        """Run the application's after-commit callbacks, which had to wait for the real commit."""


H = TypeVar("H", bound=Held)


class KeyedTransaction(Generic[H]):
    """A transaction that commits a function's writes with its idempotency key and response.

    Call ``begin``, run the function, call ``finish``, and always call ``close``.

    Args:
        held: the transaction that the function writes in.
        auto_migrate: create the key tables if they are missing.
    """

    def __init__(self, held: H, *, auto_migrate: bool) -> None:
        self._auto_migrate = auto_migrate
        self._guard: Guard | None = None
        self._form_guard: Guard | None = None
        """Stores a form's errors without using up its key, so that the form can be corrected."""
        self._lost_key: Exception | None = None
        self._erase_older_than: timedelta | None = None
        self.held = held
        self.is_committed = False
        """``finish`` has committed, instead of leaving that to the application."""
        self.stored: StoredResponse | None = None
        """The response of an earlier or concurrent request with this key. It replaces this call's own."""

    def begin(self, request: IdempotentRequest, *, wait: float) -> bool:
        """Lock the request's idempotency key, and return ``True`` if the request must be executed.

        For the retry of a completed request, set ``self.stored`` to its response and return
        ``False``.

        Raises:
            IdempotencyError: the key is invalid, reused, blocked or in use, or the request carries
                an outdated version of the resource that it changes.
            ConfigurationError: the connection is in autocommit mode.
        """
        self._erase_older_than = request.erase_older_than
        if request.key is not None:
            self._guard = _guard_for(self.held.conn, request, wait)
            if request.is_form:
                self._form_guard = _guard_for(self.held.conn, request.only_identical(), wait)
        try:
            self._claim()
        except RetryTransactionError as e:
            self._find_winner(e)  # it committed after this transaction's snapshot
        except IdempotencyError:
            self.held.mark_start()
            raise
        self.held.mark_start()
        self._await_standby()
        return self.stored is None

    def _await_standby(self) -> None:
        """Before a replay, which is rolled back, wait until the standby has the stored response."""
        if self.stored is None or self._guard is None or not self._guard.has_standby:
            return
        if self.held.owns_commit:
            self.held.undo()
            with self.held.internal() as conn:
                self._guard.touch(conn)
                conn.exec_driver_sql("COMMIT AND CHAIN")  # the driver expects an open transaction

    def finish(
        self,
        response: StoredResponse,
        error: BaseException | None,
        *,
        has_tasks: bool = False,
        can_wait: bool = False,
        is_invalid: bool = False,
    ) -> bool | None:
        """Store the response, commit it with the call's writes, and return whether it was stored.

        Server errors and retryable failures are not stored. If the application has uncommitted
        writes, the response is added to that transaction, and the application commits or rolls back
        both.

        Args:
            response: the response that the application produced.
            error: the exception that was converted to ``response``, if any.
            has_tasks: whether background tasks are about to run, which requires a commit now.
            can_wait: if the session has uncommitted writes, store nothing and return ``None``. Call
                this method again after the application commits or rolls back.
            is_invalid: whether a form failed validation, whatever the response's status.

        Raises:
            ConfigurationError: the writes and the response cannot commit together.
            RetryTransactionError: a concurrent request interfered. The call can be retried.
        """
        held, status = self.held, response.status
        if self.stored is not None or status >= 500 or has_transient_cause(error):
            return False
        if isinstance(error, Rejected):
            if error.retryable:
                return False
            held.undo()
        held.recover()
        if self._lost_key is not None:
            raise self._lost_key
        is_pending = held.has_uncommitted_writes()
        if can_wait and (is_pending or self._has_work_elsewhere()):
            return None
        self._check_complete(status, error)
        if is_pending and held.has_commit:
            raise ConfigurationError(
                "The function committed some writes and left others uncommitted in a session that stays "
                "open, so nothing was saved. Call db.commit() or db.rollback() before the function returns."
            )
        under = self._guard
        is_correctable = self._form_guard is not None and (is_invalid or status >= 400)
        if (response.invites_retry or is_correctable) and not (is_pending or held.has_writes()):
            if response.invites_retry:
                return False
            under = self._form_guard
        if not self._store(response, under):
            return False
        if is_pending:
            self._release()
        else:
            self._commit(keeps_role=has_tasks and not held.has_commit)
        return True

    def close(self) -> None:
        """End the idempotent call.

        Its writes are rolled back unless ``finish`` stored a response.
        """
        self.held.abort()

    def _has_work_elsewhere(self) -> bool:
        """Return whether the function left changes in another session, which may still discard them."""
        return False

    def _check_complete(self, status: int, error: BaseException | None) -> None:
        """Raise ``ConfigurationError`` if some of the function's work is not in the transaction."""

    def _release(self) -> None:
        """Leave the commit of the writes and the stored response to the application."""
        self.held.release()

    def _claim(self) -> None:
        with self.held.internal() as conn:
            self.held.is_restarted = False
            with unwatched():
                ensure_tables(conn, auto_migrate=self._auto_migrate, inline=self.held.is_external)
            try:
                if self._guard is not None:
                    self.stored = self._guard.acquire(conn)
                    # Second, because a submission that succeeded outranks one that failed.
                    if self.stored is None and self._form_guard is not None:
                        self.stored = self._form_guard.acquire(conn)
                    return
                if conn.dialect.name == "sqlite":
                    acquire_write_lock(conn)
                reject_autocommit(conn)
            except NotInTransactionError as e:
                raise ConfigurationError(
                    "The session is in autocommit mode, so its writes cannot commit together with the "
                    "response. Use an engine without isolation_level='AUTOCOMMIT'."
                ) from e

    def _claim_again(self) -> None:
        """Lock the idempotency key again after a rollback released it.

        Raises ``RetryTransactionError`` if a duplicate request took the key first.
        """
        try:
            self._claim()
        except (IdempotencyError, RetryTransactionError) as e:
            self._lost_key = RetryTransactionError(f"The key was lost in a rollback: {e}")
            raise self._lost_key from e
        if self.stored is not None:
            self._lost_key = RetryTransactionError("A duplicate request completed first.")
            raise self._lost_key

    def _find_winner(self, conflict: RetryTransactionError) -> None:
        if self.held.is_external:  # its snapshot cannot be renewed
            raise conflict
        self.held.undo()
        self._claim()
        if self.stored is None:
            raise conflict

    def _store(self, response: StoredResponse, under: Guard | None) -> bool:
        held = self.held
        try:
            if held.is_restarted:
                self._claim()
            if self.stored is None:
                with held.internal() as conn:
                    if under is not None:
                        under.store(
                            conn,
                            response,
                            check_role=held.may_have_changed_role,
                            erase_older_than=self._erase_older_than,
                        )
                    elif conn.dialect.name == "postgresql":
                        # Also fails in an aborted transaction, where COMMIT would roll back silently.
                        conn.execute(_MAKE_DURABLE)
        except RetryTransactionError as e:
            self._find_winner(e)
        self._await_standby()
        return self.stored is None

    def _commit(self, *, keeps_role: bool) -> None:
        held, conn = self.held, self.held.conn
        is_real = not held.is_external
        # A background task that continues a dependency's transaction must not gain rights by this commit.
        role = current_role(conn) if keeps_role and is_real and conn.in_transaction() else None
        held.commit()
        self.is_committed = True
        if role is not None:
            set_role(conn, role)
        if is_real:
            remember_tables(conn.engine)
        try:
            held.call_listeners()
        except Exception:
            _LOGGER.exception("An after_commit listener failed. The transaction is committed.")


class IdempotentTransaction(KeyedTransaction[HeldTransaction]):
    """A transaction that commits a SQLAlchemy session's writes together with an idempotency key.

    Args:
        session: the session that the idempotent function writes through.
        auto_migrate: whether to create the idempotency key tables if they are missing.
        is_fresh: whether the session's transaction began in this request, not in a test fixture.
    """

    def __init__(self, session: Session, *, auto_migrate: bool, is_fresh: bool = False) -> None:
        held = HeldTransaction(session, self._claim_again, is_fresh=is_fresh)
        super().__init__(held, auto_migrate=auto_migrate)
        self.session = session
        self._watch: WriteWatch | None = None
        self._uncommitted = Uncommitted.of(session)
        self._dropped: list[str] = []

    @contextmanager
    def running(self, name: str) -> Iterator[None]:
        """Call the function ``name`` in the block, and reject its writes outside this transaction.

        Raises:
            ConfigurationError: a decorator calls the function again after it has committed writes.
        """
        held, uncommitted = self.held, self._uncommitted
        if self._watch is None:
            self._watch = WriteWatch(name, held.conn.engine)
            held.key_lock = None if self._guard is None else self._guard.lock_name
        elif self._watch.error is not None:
            raise self._watch.error
        uncommitted.dropped, uncommitted.reports_rollback = self._dropped, False
        held.is_running = True
        try:
            with in_managed_transaction(), self._watch.running():
                yield
        finally:
            held.is_running = False
        uncommitted.reports_rollback = True

    def check_repeatable(self, name: str) -> None:
        """Raise ``ConfigurationError`` if a second call of the function would repeat committed writes."""
        assert self._watch is not None
        if self.held.has_commit and (self.held.is_aborted() or self.held.has_writes()):
            self._watch.error = ConfigurationError(
                f"A decorator calls {name} again after it has committed, which would repeat its writes. "
                "Nothing was saved. Remove the decorator, because the client retries with the same key."
            )
            raise self._watch.error

    def _has_work_elsewhere(self) -> bool:
        return self._watch is not None and self._watch.has_unflushed_changes()

    def _check_complete(self, status: int, error: BaseException | None) -> None:
        watch = self._watch
        if watch and watch.error:
            raise watch.error
        # After an error response, another session is not expected to commit its unflushed changes.
        if watch and status < 400:
            watch.check_unflushed_changes()
        if self._dropped and status < 400:
            raise ConfigurationError(f"{self._dropped[0]} Nothing was saved.")
        if self._dropped and error is None:
            _LOGGER.warning("%s", self._dropped[0])
        self._stop_collecting()

    def _release(self) -> None:
        super()._release()
        if self._watch is not None:
            self._watch.end_at_commit(self.session)

    def _commit(self, *, keeps_role: bool) -> None:
        super()._commit(keeps_role=keeps_role)
        if self._watch is not None:
            self._watch.end()

    def _stop_collecting(self) -> None:
        if self._watch is not None:
            self._watch.close()
            self._uncommitted.dropped, self._uncommitted.reports_rollback = None, False

    def close(self) -> None:
        """End the idempotent call. See ``KeyedTransaction.close``."""
        try:
            super().close()
        finally:
            self._stop_collecting()

    def commit_session(self, *, is_borrowed: bool) -> None:
        """Commit the session without expiring its loaded objects.

        ``is_borrowed`` means that the application supplied the session. If that session is inside a
        ``session.begin()`` block, it is only flushed, because the block commits it.
        """
        session, current = self.session, self.session.get_transaction()
        if current is None:
            return
        if is_borrowed and current.origin is SessionTransactionOrigin.BEGIN:
            session.flush()  # the begin() block of a dependency commits it
            return
        expires, session.expire_on_commit = session.expire_on_commit, False
        try:
            session.commit()
        finally:
            session.expire_on_commit = expires


def _guard_for(conn: Connection, request: IdempotentRequest, wait: float) -> Guard:
    assert request.key is not None
    return guard(
        conn,
        scope=request.scope,
        key=request.key,
        fingerprint=request.fingerprint,
        fence=request.fence,
        expires_us=request.expires_us,
        wait=wait,
    )


def remember_tables(engine: Engine) -> None:
    """Remember that this engine's idempotency tables exist, so that later requests skip the check."""
    _pools_with_tables.add(engine.pool)


def forget_tables(engine: Engine) -> None:
    """Forget that this engine's idempotency tables exist, so that the next request checks again."""
    _pools_with_tables.discard(engine.pool)


def ensure_tables(conn: Connection, *, auto_migrate: bool, inline: bool) -> None:
    """Create or check the idempotency key tables, without taking a connection from the pool.

    Args:
        conn: the request's connection.
        auto_migrate: create missing tables instead of raising.
        inline: run in the request's transaction instead of on a temporary connection. This is
            always the case on SQLite.
    """
    engine, prepare = conn.engine, create_tables if auto_migrate else check_tables
    if engine.pool in _pools_with_tables:
        return
    if inline or conn.dialect.name != "postgresql":
        with as_login_role(conn, current_role(conn)):
            prepare(conn)
        return
    pool = engine.pool.recreate()
    try:
        with Connection(engine, pool.connect()) as separate:
            # Not as an option: SQLAlchemy fails to restore a level spelled like "REPEATABLE_READ".
            driver: Any = separate.connection.dbapi_connection
            engine.dialect.set_isolation_level(driver, "READ COMMITTED")
            with separate.begin():
                prepare(separate)
    finally:
        pool.dispose()
    remember_tables(engine)


def is_transient(error: BaseException | None, *, has_key: bool = True) -> bool:
    """Return whether a database error is temporary, such as a deadlock, so that a retry is safe.

    After a lost connection, the commit may or may not have succeeded. That error therefore counts
    as temporary only if the call has an idempotency key.
    """
    if isinstance(error, RetryTransactionError | PoolTimeoutError):
        return True
    # Not an application's own exception for a database error, such as its 409 for a locked row.
    is_django = type(error).__module__ == "django.db.utils"
    if not (is_django or isinstance(error, DBAPIError | StorageError) or sqlstate_of(error)):
        return False
    state = sqlstate_of(error) or sqlstate_of(getattr(error, "__cause__", None)) or ""
    if state in ("40001", "40P01") or "database is locked" in str(error):
        return True
    is_lost = not state or state.startswith(("08", "57P"))
    if isinstance(error, StorageError):
        is_lost = not error.is_outcome_known
    return is_outage(error) and (has_key or not is_lost)


def has_transient_cause(error: BaseException | None) -> bool:
    """Return whether an exception, or one in its chain of causes, is a temporary database error.

    An example is an HTTP 409 that the application raised while handling a deadlock.
    """
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        if is_transient(error):
            return True
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return False
