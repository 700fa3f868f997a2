"""An idempotent function that writes through the Django ORM.

``HeldAtomic`` gives ``KeyedTransaction``, which has the rules, control over Django's transaction.
"""

from __future__ import annotations

import functools
import logging
import re
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field
from typing import Any, Final, Protocol

from asgiref.sync import async_to_sync, iscoroutinefunction, sync_to_async
from django.db import DEFAULT_DB_ALIAS, connections, transaction
from sqlalchemy import Connection, Engine, event
from sqlalchemy.exc import DBAPIError

from landed._internal.errors import ConfigurationError, StorageError
from landed.django.connection import Wrapper, borrow, check_database, is_test_block
from landed.idempotency.guard import StoredResponse
from landed.idempotency.models import IdempotencyError, database_busy, key_digest, keys
from landed.idempotency.once import ATTEMPTS_MAX, OnceFunction, Render, RenderError
from landed.idempotency.transaction import (
    IdempotentRequest,
    KeyedTransaction,
    Result,
    is_transient,
    remember_tables,
)
from landed.worker.transactions import in_managed_transaction

_LOGGER: Final = logging.getLogger("landed")
_ORM_READ: Final = re.compile(r'\(*SELECT .* FROM \(*(SELECT |")', re.DOTALL)
"""Raw SQL such as ``SELECT function()`` may write, so it does not match."""
_ROW_LOCK: Final = re.compile(r" FOR (NO KEY )?UPDATE\b")
WRITE: Final = re.compile(r"\s*(INSERT|UPDATE|DELETE)\b", re.IGNORECASE)
_SAVEPOINT: Final = re.compile(r"(SAVEPOINT|RELEASE SAVEPOINT|ROLLBACK TO SAVEPOINT) (\S+)")
_BYPASSING: Final = ("callproc", "copy", "copy_expert", "copy_from")
"""The cursor methods that can write, and that execute wrappers do not see."""
_SAVEPOINTS_MAX: Final = 32
"""PostgreSQL slows down for all sessions when a transaction has more than 64 subtransactions."""
_IN_TRANSACTION, _ABORTED = 2, 3
"""libpq's transaction statuses."""


class Request(Protocol):
    """The information about a Django request that Landed needs to decide whether to commit."""

    def is_atomic(self, alias: str) -> bool:
        """Return whether ``ATOMIC_REQUESTS`` applies to the request."""

    def is_error_contained(self, *, is_atomic_request: bool) -> bool:
        """Return whether the web framework catches a view's exception inside ``atomic()``.

        If so, Django never sees the exception and does not roll back. For example, Django REST
        framework turns exceptions into responses inside the block.
        """

    def asks_for_correction(self, response: StoredResponse) -> bool:
        """Return whether a response shows a submitted form again, for the user to fix its errors."""


@dataclass(frozen=True, kw_only=True)
class DjangoFunction(OnceFunction):
    """A ``@landed.once`` function whose writes and response commit in one ``atomic()`` block."""

    _reported_aliases: set[str] = field(default_factory=set, compare=False)

    @property
    def alias(self) -> str:
        """The name of the database in ``DATABASES``."""
        return self.store.using or DEFAULT_DB_ALIAS

    def run(
        self,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: RenderError,
        *,
        is_retrying: bool = False,
        http: Request | None = None,
    ) -> Result:
        """Call the function in ``atomic()``, or return the stored response for a retry.

        ``http`` is the Django request if the function is a view. The other arguments are the same
        as for ``OnceFunction.run``.
        """
        db, function = check_database(self.alias), self.function
        # The ORM calls of an async function come back to this thread, and so use this connection.
        call = functools.partial(
            async_to_sync(function) if iscoroutinefunction(function) else function, **arguments
        )
        # A duplicate that holds a transaction must not wait here, where the database cannot see it.
        is_outermost, name = not db.in_atomic_block, key_digest(request.scope, request.key or "")
        is_queued = is_outermost and request.key is not None
        with self.store.queue.lock(name, wait_s=self.wait) if is_queued else nullcontext():
            attempt, before = 1, repr(arguments) if is_retrying else None
            while True:
                try:
                    return self._attempt(db, request, call, render, render_error, http)
                except Exception as e:
                    if not is_transient(e, has_key=request.key is not None):
                        raise
                    # A function that modified its arguments would get other ones on its second run.
                    may_retry = is_retrying and is_outermost and before == repr(arguments)
                    if not may_retry or attempt == ATTEMPTS_MAX:
                        raise database_busy() from e
                time.sleep(0.01 * attempt)
                attempt += 1

    async def run_async(
        self,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: RenderError,
        *,
        is_retrying: bool = False,
    ) -> Result:
        """Call an async function in ``atomic()``, or return the stored response for a retry.

        Django's transactions are synchronous, so the transaction stays open on a separate thread.
        """
        run = sync_to_async(self.run)
        return await run(request, arguments, render, render_error, is_retrying=is_retrying)

    def _attempt(
        self,
        db: Wrapper,
        request: IdempotentRequest,
        call: Callable[[], Any],
        render: Render,
        render_error: RenderError,
        http: Request | None,
    ) -> Result:
        blocks = [block for block in db.atomic_blocks if not is_test_block(block)]
        is_atomic_request = http is not None and len(blocks) == 1 and http.is_atomic(db.alias)
        with _hold(db, is_atomic_request=is_atomic_request) as held:
            keyed = KeyedTransaction(held, auto_migrate=False)
            try:
                if _begin(keyed, request, self.wait):
                    error = None
                    with self._report_other_databases(), held.watch():
                        try:
                            with in_managed_transaction():
                                response = render(call())
                        except Exception as e:
                            with held.handling_error():
                                if (rendered := render_error(e)) is None:
                                    raise
                            response, error = rendered, e
                    # Without Landed, an exception rolls back only if it leaves an atomic block.
                    if error is not None and (
                        http is None
                        or (
                            blocks
                            and not http.is_error_contained(is_atomic_request=is_atomic_request)
                        )
                    ):
                        held.undo()
                    self._finish(keyed, response, error, http)
                    if keyed.stored is None:
                        return Result(response, is_replayed=False)
            except IdempotencyError:
                held.release_if_unchanged()
                raise
            else:
                held.release_if_unchanged()
            finally:
                keyed.close()
        assert keyed.stored is not None
        return Result(keyed.stored, is_replayed=True)

    def _finish(
        self,
        keyed: KeyedTransaction[HeldAtomic],
        response: StoredResponse,
        error: Exception | None,
        http: Request | None,
    ) -> None:
        held = keyed.held
        if held.must_roll_back():
            held.undo()
            if response.status < 400:  # it may claim a success that Django has just rolled back
                if http is None:
                    raise _unrecoverable()
                return
        is_form = http is not None and http.asks_for_correction(response)
        if not keyed.finish(response, error, is_form=is_form) and response.status < 500:
            held.release_if_unchanged()

    @contextmanager
    def _report_other_databases(self) -> Iterator[None]:
        def report(execute: Any, sql: Any, params: Any, many: bool, context: Any) -> Any:
            alias = context["connection"].alias
            if alias not in self._reported_aliases and WRITE.match(str(sql)):
                self._reported_aliases.add(alias)
                _LOGGER.warning(
                    "%s writes to the database %r, but its idempotency key is in %r, so a retry after "
                    "an error repeats that write. Use Landed(..., using=%r) if it must not.",
                    *(self.stable_name, alias, self.alias, alias),
                )
            return execute(sql, params, many, context)

        with ExitStack() as stack:
            for alias in connections:
                if alias != self.alias:
                    stack.enter_context(connections[alias].execute_wrapper(report))
            yield


def _begin(keyed: KeyedTransaction[HeldAtomic], request: IdempotentRequest, wait: float) -> bool:
    try:
        return keyed.begin(request, wait=wait)
    except DBAPIError as e:
        if keys.name not in str(e.orig) or not re.search(
            "no such table|does not exist", str(e.orig)
        ):
            raise
        raise ConfigurationError(
            f'The table {keys.name} does not exist. Add "landed.django" to INSTALLED_APPS, and run '
            "`manage.py migrate`."
        ) from e


@contextmanager
def _hold(db: Wrapper, *, is_atomic_request: bool) -> Iterator[HeldAtomic]:
    """Open the ``atomic()`` block of an idempotent call, or reuse that of ``ATOMIC_REQUESTS``."""
    is_autocommit = db.get_autocommit()
    shares_block = is_atomic_request and len(db.atomic_blocks) == 1 and db.commit_on_exit
    block = transaction.atomic(db.alias)
    # Like a test's block, this one must not make the function's atomic(durable=True) fail.
    block._from_testcase = all(each._from_testcase for each in db.atomic_blocks)
    block.is_landed = True
    with nullcontext() if shares_block else block, borrow(db.alias) as conn:
        _prepare(conn.engine, db.alias)
        yield HeldAtomic(db, conn, was_autocommit=is_autocommit, shares_block=shares_block)


@functools.cache
def _prepare(engine: Engine, alias: str) -> None:
    remember_tables(engine)  # migrations create them

    @event.listens_for(engine, "after_cursor_execute")
    def record(_conn: Connection, cursor: Any, sql: str, *_rest: Any) -> None:
        """Note whether one of Landed's own SQL statements wrote during an idempotent call.

        These statements, such as the one that enqueues a job, bypass Django's cursors. Their writes
        would otherwise go unnoticed.
        """
        for held in connections[alias].execute_wrappers:
            if isinstance(held, HeldAtomic):
                held.record_statement(sql, cursor.rowcount)


class HeldAtomic:
    """A controller for the ``atomic()`` block in which an idempotent Django function runs.

    It tracks whether the function wrote anything, and can roll those writes back. It also sets
    savepoints after writes, so that the function can catch a database error and continue.

    Args:
        db: Django's database connection.
        conn: A SQLAlchemy wrapper of ``db``, used for Landed's own SQL.
        was_autocommit: Whether the function would run in autocommit mode without Landed.
        shares_block: Whether ``ATOMIC_REQUESTS`` opened the block, which then stays open after
            the function returns.
    """

    has_commit = is_external = may_have_changed_role = False

    def __init__(
        self, db: Wrapper, conn: Connection, *, was_autocommit: bool, shares_block: bool
    ) -> None:
        self._db, self.conn, self._driver = db, conn, db.connection
        self._was_autocommit, self._shares_block = was_autocommit, shares_block
        self._start = db.savepoint_ids[-1] if db.savepoint_ids else None
        self._hooks_before = len(db.run_on_commit)
        self.is_restarted = self.is_released = False
        self._has_writes = False
        self._had_writes_at: dict[str, bool] = {}
        self._savepoint: str | None = None
        self._savepoints = 0
        self._is_dirty = False
        """Rolling back to the last savepoint, or to the start, could lose work."""
        self._is_rollback_requested = False

    # --- For KeyedTransaction -------------------------------------------------------------------

    @contextmanager
    def internal(self) -> Iterator[Connection]:
        """Yield the SQLAlchemy connection on which Landed runs its own SQL in this transaction."""
        yield self.conn

    def mark_start(self) -> None:
        """Do nothing, because Django needs no savepoint at the start of an idempotent call.

        The enclosing ``atomic()`` block can already roll back the call's writes.
        """

    def recover(self) -> None:
        """Do nothing, because Django needs no recovery step after a failed SQL statement.

        ``must_roll_back`` reports whether such a failure broke the transaction.
        """

    def call_listeners(self) -> None:
        """Do nothing. Django itself runs the ``transaction.on_commit`` callbacks after a commit."""

    def has_uncommitted_writes(self) -> bool:
        """Return ``False``, because ``atomic()`` commits all writes without an explicit commit."""
        return False

    def has_writes(self) -> bool:
        """Return whether the idempotent call may have changed rows or added commit hooks."""
        has_hooks = len(self._db.run_on_commit) > self._hooks_before
        return self._has_writes or has_hooks

    def undo(self) -> None:
        """Roll back the idempotent function's writes without leaving the ``atomic()`` block."""
        db = self._db
        db.needs_rollback = self._is_rollback_requested = False
        if self._start is None:
            self._restart()
            db.run_on_commit = []
        else:
            db.savepoint_rollback(self._start)
        self._hooks_before = len(db.run_on_commit)
        self.is_restarted, self._has_writes = True, False

    def commit(self) -> None:
        """Mark the call's writes as final, so that Django commits them when ``atomic()`` exits."""
        self.is_released = True

    release = commit

    def abort(self) -> None:
        """Roll back the idempotent function's writes, unless they were already allowed to commit."""
        if self.is_released:
            return
        self._db.needs_rollback = True
        # The rest of an atomic request must still be able to run queries.
        if self._shares_block and self._status() is not None:
            self.undo()

    # --- For DjangoFunction ---------------------------------------------------------------------

    def release_if_unchanged(self) -> None:
        """Let the request's transaction commit if the idempotent function wrote nothing.

        This applies with ``ATOMIC_REQUESTS``, where a rollback would also discard the writes that
        the request made before it called the function.
        """
        if self._shares_block and not self.has_writes() and self._status() == _IN_TRANSACTION:
            self.release()

    def must_roll_back(self) -> bool:
        """Return whether an idempotent function's writes must be rolled back.

        That is the case after ``set_rollback(True)``, or after a database error broke the
        transaction.

        Raises:
            ConfigurationError: The function ignored a database error that aborted the whole
                transaction.
            StorageError: The transaction ended early, for example because the connection closed.
        """
        self._check_not_lost()
        is_aborted = self._status() == _ABORTED
        if not self._was_autocommit:
            return is_aborted or bool(self._db.needs_rollback)
        if is_aborted:
            raise _unrecoverable()
        self._db.needs_rollback = False
        return self._is_rollback_requested

    @contextmanager
    def watch(self) -> Iterator[None]:
        """Track the statements and ``atomic()`` blocks that the function runs on the connection."""
        db, state = self._db, self._db.__dict__
        cursor, set_rollback = db.cursor, db.set_rollback

        def open_cursor() -> Any:
            opened = cursor()
            for name in _BYPASSING:
                if method := getattr(opened, name, None):
                    setattr(opened, name, functools.partial(call_bypassing, method))
            return opened

        def call_bypassing(method: Callable[..., Any], /, *args: Any, **given: Any) -> Any:
            self._has_writes = self._is_dirty = True
            return method(*args, **given)

        def request_rollback(rollback: bool) -> None:  # Django's signature
            set_rollback(rollback)
            if not db.savepoint_ids:
                self._is_rollback_requested = rollback

        replaced: dict[str, object] = {"cursor": open_cursor}
        if self._was_autocommit:
            replaced |= {"set_rollback": request_rollback, "savepoint_ids": _SavepointIds(self)}
        before = {name: state[name] for name in replaced if name in state}
        state.update(replaced)
        try:
            with db.execute_wrapper(self):
                yield
        finally:
            for name in replaced:
                del state[name]
            state.update(before)

    @contextmanager
    def handling_error(self) -> Iterator[None]:
        """Ignore ``set_rollback`` calls that are made inside this ``with`` block.

        Django REST framework's exception handler calls ``set_rollback(True)``. In a view that was
        written for autocommit, that call must not discard the view's earlier writes.
        """
        is_requested = self._is_rollback_requested
        yield
        self._is_rollback_requested = is_requested

    # --- The function's statements --------------------------------------------------------------

    def __call__(self, execute: Any, sql: Any, params: Any, many: bool, context: Any) -> Any:
        """Run one SQL statement of the idempotent function, and record whether it wrote anything.

        Django calls this method through ``connection.execute_wrapper()``.
        """
        self._check_not_lost()
        cursor, text = context["cursor"].cursor, str(sql)
        if command := _SAVEPOINT.match(text):
            self._record_savepoint(*command.groups())
            return execute(sql, params, many, context)
        if self._was_autocommit and not self._db.savepoint_ids:
            result = self._isolate(execute, sql, params, many, context)
        else:
            result = execute(sql, params, many, context)
        self.record_statement(text, cursor.rowcount)
        return result

    def record_statement(self, sql: str, rowcount: int) -> None:
        """Record whether a successful SQL statement may have changed or locked rows."""
        if _ORM_READ.match(sql):
            self._is_dirty |= _ROW_LOCK.search(sql) is not None
            return
        self._is_dirty = True
        self._has_writes |= rowcount != 0 or not sql.startswith(("UPDATE", "DELETE"))

    def begin_block(self) -> str | None:
        """Create a savepoint when the idempotent function enters its own ``atomic()`` block.

        Return the savepoint's id, or ``None`` if the function has requested a rollback.
        """
        self._db.needs_rollback = self._is_rollback_requested
        return None if self._is_rollback_requested else self._db.savepoint()

    def _record_savepoint(self, command: str, name: str) -> None:
        if command == "SAVEPOINT":
            self._had_writes_at[name] = self._has_writes
            return
        self._is_dirty = True  # this may remove Landed's own savepoint
        if command.startswith("ROLLBACK"):
            self._has_writes = self._had_writes_at.get(name, self._has_writes)

    def _isolate(self, execute: Any, sql: Any, params: Any, many: bool, context: Any) -> Any:
        """Run a SQL statement so that its failure does not abort the surrounding transaction."""
        db, cursor = self._db, context["cursor"].cursor
        db.needs_rollback = self._is_rollback_requested
        if db.vendor == "sqlite":  # there, a failed statement does not abort the transaction
            return execute(sql, params, many, context)
        if self._status() == _ABORTED:
            raise _unrecoverable()
        is_due = self._is_dirty and self._savepoints < _SAVEPOINTS_MAX
        is_combined = is_due and not many and _can_combine(db, cursor, sql)
        if is_due:
            self._savepoints += 1
            self._savepoint = f"landed_{self._savepoints}"
            if is_combined:
                sql = f"SAVEPOINT {self._savepoint}; {sql}"
            else:
                self._send(f"SAVEPOINT {self._savepoint}")
        try:
            result = execute(sql, params, many, context)
        except Exception:
            if self._status() == _ABORTED and (is_due or not self._is_dirty):
                self._return_to_savepoint()
            raise
        if is_combined and db.Database.__name__ == "psycopg":  # psycopg2 keeps only the last result
            cursor.nextset()
        self._is_dirty &= not is_due
        return result

    def _return_to_savepoint(self) -> None:
        if self._savepoint is None:
            self._restart()
            return
        try:
            self._send(f"ROLLBACK TO SAVEPOINT {self._savepoint}")
        except self._db.Database.Error:  # a syntax error also kept the savepoint from being set
            return
        self._is_dirty = False

    # --- The driver -----------------------------------------------------------------------------

    def _restart(self) -> None:
        """Roll back the database transaction, which unlocks the idempotency key, and begin a new one."""
        self._check_not_lost()
        self.is_restarted, self._is_dirty, self._savepoint = True, False, None
        for sql in (
            ("ROLLBACK", "BEGIN") if self._db.vendor == "sqlite" else ("ROLLBACK AND CHAIN",)
        ):
            self._send(sql)

    def _send(self, sql: str) -> None:
        cursor = self._driver.cursor()
        try:
            cursor.execute(sql)
        finally:
            cursor.close()

    def _status(self) -> int | None:
        """Return the status of the database transaction, or ``None`` if it has ended.

        The status is ``_IN_TRANSACTION``, or ``_ABORTED`` after a failed statement on PostgreSQL.
        """
        db = self._db
        if db.connection is not self._driver or db.closed_in_transaction:
            return None
        if db.vendor == "sqlite":
            return _IN_TRANSACTION if self._driver.in_transaction else None
        status = int(self._driver.info.transaction_status)
        return status if status in (_IN_TRANSACTION, _ABORTED) else None

    def _check_not_lost(self) -> None:
        if self._status() is None:
            raise StorageError(
                "The transaction of an idempotent call ended early, because the connection was closed or "
                "raw SQL ended the transaction. The response was not stored."
            )


class _SavepointIds(list[str | None]):
    """A list of Django's savepoint ids that forces a savepoint for the outermost block.

    The idempotent function's outermost ``atomic()`` block can then roll back separately from
    Landed's transaction, even if it was opened with ``savepoint=False``.
    """

    def __init__(self, held: HeldAtomic) -> None:
        super().__init__()
        self._held = held

    @property
    def is_autocommit(self) -> bool:
        """Whether the idempotent function would be in autocommit mode if Landed were not used.

        This is true outside the ``atomic()`` blocks that the function opens itself.
        """
        return not self

    def append(self, savepoint: str | None) -> None:
        super().append(savepoint if savepoint or self else self._held.begin_block())


def _can_combine(db: Wrapper, cursor: Any, sql: object) -> bool:
    """Return whether the database driver accepts two SQL statements in one ``execute()`` call."""
    options = db.settings_dict["OPTIONS"]
    is_custom = options.get("server_side_binding") or options.get("cursor_factory")
    return isinstance(sql, str) and not is_custom and getattr(cursor, "name", None) is None


def _unrecoverable() -> ConfigurationError:
    return ConfigurationError(
        "An idempotent function continued after its transaction had failed, so nothing was saved. Put "
        "the statement that may fail in `with transaction.atomic():`, and catch the error outside that block."
    )
