"""An idempotent function that writes through the Django ORM, in one ordinary ``atomic()`` block.

``HeldAtomic`` gives ``KeyedTransaction``, which has the rules, control over that block.
"""

from __future__ import annotations

import functools
import re
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any, Final

from asgiref.sync import async_to_sync, iscoroutinefunction, sync_to_async
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, InternalError, connections, transaction
from django.db.backends.signals import connection_created
from sqlalchemy import Connection, Engine, event
from sqlalchemy.exc import DBAPIError

from landed._internal.errors import ConfigurationError, StorageError
from landed._internal.sql import is_write
from landed.db.deadlines import Deadline
from landed.django.connection import Wrapper, borrow, borrowed_engine, check_database, is_test_block
from landed.idempotency.locks import acquire_write_lock
from landed.idempotency.models import database_busy, keys
from landed.idempotency.once import ATTEMPTS_MAX, OnceFunction, Render, RenderError
from landed.idempotency.transaction import (
    IdempotentRequest,
    KeyedTransaction,
    Result,
    is_transient,
    remember_tables,
)
from landed.idempotency.writes import WriteWatch, enforced_watch, unwatched, watch_writes
from landed.worker.transactions import in_managed_transaction

_READ: Final = re.compile(r'\(*SELECT [^;]*? FROM \(*(SELECT |")|RELEASE SAVEPOINT ')
"""Raw SQL such as ``SELECT function()`` may write, so it does not match."""
_HAS_WRITE_LOCK: Final = (
    "SELECT count(*) > 0 FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid()"
    " AND locktype = 'relation' AND mode NOT IN ('AccessShareLock', 'RowShareLock')"
)
_IDLE, _ABORTED = 0, 3
"""libpq's transaction statuses."""


@dataclass(frozen=True, kw_only=True)
class DjangoFunction(OnceFunction):
    """A ``@landed.once`` function whose writes and response commit in one ``atomic()`` block."""

    isolation_levels = (None, "repeatable read", "serializable")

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
    ) -> Result:
        """Call a function that is not a view in ``atomic()``. See ``OnceFunction.run``."""
        function = self.function
        # The ORM calls of an async function come back to this thread, and so use this connection.
        call = async_to_sync(function) if iscoroutinefunction(function) else function
        # A duplicate that holds a transaction must not wait here, where the database cannot see it.
        is_outermost = not check_database(self.alias).in_atomic_block
        with self.queue_for(request) if is_outermost else nullcontext():
            attempt, before = 1, repr(arguments) if is_retrying else None
            while True:
                held = HeldAtomic(self)
                try:
                    return self._attempt(
                        held, request, lambda: render(call(**arguments)), render_error
                    )
                except Exception as e:
                    if held.is_durable or not is_transient(e):
                        raise
                    # A function that modified its arguments would get other ones on its second run.
                    if not is_outermost or before != repr(arguments) or attempt == ATTEMPTS_MAX:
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
        """Call an async function in ``atomic()``, which stays open on a separate thread."""
        run = sync_to_async(self.run)
        return await run(request, arguments, render, render_error, is_retrying=is_retrying)

    def _attempt(
        self,
        held: HeldAtomic,
        request: IdempotentRequest,
        call: Callable[[], Any],
        render_error: RenderError,
    ) -> Result:
        with held:
            held.begin()
            if held.claim(request, self.wait):
                error = None
                try:
                    with held.running():
                        response = call()
                except Exception as e:
                    if (rejection := render_error(e)) is None:
                        raise
                    response, error = rejection, e
                    held.undo()
                if held.is_broken:
                    raise unrecoverable()
                held.keyed.finish(response, error)
                if held.keyed.stored is None:
                    return Result(response, is_replayed=False)
        assert held.keyed.stored is not None
        return Result(held.keyed.stored, is_replayed=True)


class _OrmWatch(WriteWatch):
    """A ``WriteWatch`` that also covers the Django connections of other databases and threads."""

    def __init__(self, once: DjangoFunction) -> None:
        super().__init__(once.stable_name, borrowed_engine(once.alias))
        self._alias = once.alias
        self.is_active = False  # DRF authenticates before the block opens

    def is_exposed(self, bind: Engine | Connection) -> bool:
        is_joined = bind.engine is self._engine and is_held(connections[self._alias])
        return not is_joined and super().is_exposed(bind)

    def check(self, db: Wrapper, sql: Any) -> None:
        """Reject a write outside the block. Another function with a key protects its own."""
        if not is_write(sql) or is_held(db) or is_cache_or_session(db, str(sql)):
            return
        may_repeat = (
            "If the write may repeat, as in an audit log, put it in `with landed.unprotected():`."
        )
        if db.alias != self._alias:
            where = f"to the database {db.alias!r}, but its key is in {self._alias!r}"
            self.reject(where, f'Write Landed(..., using="{db.alias}"). {may_repeat}')
        self.reject(
            "through a second connection",
            "Make the write on the view's own thread, or start the work in transaction.on_commit().",
        )


def _check_statement(execute: Any, sql: Any, params: Any, many: bool, context: Any) -> Any:
    if isinstance(watch := enforced_watch(), _OrmWatch):
        watch.check(context["connection"], sql)
    return execute(sql, params, many, context)


def _watch_connection(connection: Wrapper, **_: Any) -> None:
    if _check_statement not in connection.execute_wrappers:
        # First, because execute_wrapper() removes the last one.
        connection.execute_wrappers.insert(0, _check_statement)


connection_created.connect(_watch_connection)
watch_writes()


@dataclass(eq=False)
class WriteRefusal:
    """An execute wrapper that raises ``error`` for a write outside of an idempotent call."""

    error: ConfigurationError
    is_active: bool = True
    is_raised: bool = False

    def __call__(self, execute: Any, sql: Any, params: Any, many: bool, context: Any) -> Any:
        """Run one statement. Django calls this through ``execute_wrapper()``."""
        if is_write(sql) and not is_cache_or_session(context["connection"], str(sql)):
            check_may_write(context["connection"])
        return execute(sql, params, many, context)

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Allow writes within the block."""
        was_active, self.is_active = self.is_active, False
        try:
            yield
        finally:
            self.is_active = was_active

    def stop(self) -> None:
        """Allow writes. If one was refused, raise ``error`` again, because the view may have caught it."""
        self.is_active = False
        if self.is_raised:
            raise self.error


class HeldAtomic(ExitStack):
    """The ``atomic()`` block of an idempotent call. It rolls back on exit, unless ``commit`` was called.

    The block opens at ``begin``. It is also an execute wrapper that notes whether the call may have
    written, which decides only how an error is stored.
    """

    conn: Connection
    has_commit = may_have_changed_role = False

    def __init__(self, once: DjangoFunction) -> None:
        super().__init__()
        self._once, self.db = once, check_database(once.alias)
        self._depth = len(self.db.atomic_blocks)
        self.outer_blocks = sum(not is_test_block(block) for block in self.db.atomic_blocks)
        """The number of the application's blocks around the call."""
        self.keyed = KeyedTransaction(self, auto_migrate=False)
        self.is_open = self.is_restarted = self._has_rows = False
        self._is_committed = False
        self._watch = _OrmWatch(once)
        self._had_rows_at: dict[str, bool] = {}
        self.after_commit = self.enter_context(ExitStack())
        """Exits after the block has ended."""
        self.callback(self._end)
        self.enter_context(self.db.execute_wrapper(self))

    def begin(self, *, may_read_first: bool = False) -> None:
        """Open the block. Set ``may_read_first`` if the application's code runs before ``claim``."""
        db = self.db
        if self._once.isolation and not all(map(is_test_block, db.atomic_blocks)):
            raise ConfigurationError(
                f"{self._once.stable_name} has isolation=, but a transaction is already open. Remove the "
                "outer atomic() block. With ATOMIC_REQUESTS, add @transaction.non_atomic_requests."
            )
        self._open()
        self._watch.is_active = True
        self.conn = self.enter_context(borrow(db.alias))
        _prepare(self.conn.engine, db.alias)
        if may_read_first and db.vendor == "sqlite" and db.transaction_mode in (None, "DEFERRED"):
            with self.internal():  # after a read, SQLite would fail without waiting
                acquire_write_lock(self.conn)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Call the decorated function in the block, and reject its writes outside this transaction."""
        for db in connections.all(initialized_only=True):
            _watch_connection(db)
        try:
            with in_managed_transaction(), self._watch.running():
                yield
        finally:
            self._watch.close()
            if self._watch.error is not None:  # the function may have caught it
                raise self._watch.error

    def claim(self, request: IdempotentRequest, wait: float) -> bool:
        """Lock the request's key, and return whether it is new. See ``KeyedTransaction.begin``."""
        self.db.validate_no_broken_transaction()
        return self.keyed.begin(request, wait=wait)

    @property
    def is_broken(self) -> bool:
        """Whether the block cannot commit, after a database error or ``set_rollback(True)``.

        Raises:
            StorageError: The transaction ended early, for example because the connection closed.
        """
        return self._status() == _ABORTED or bool(self.db.needs_rollback)

    @property
    def is_external(self) -> bool:
        """Whether the application has a block open inside this one, so that ``undo`` cannot run."""
        return len(self.db.atomic_blocks) > self._depth + 1

    @property
    def owns_commit(self) -> bool:
        """Whether this is the only block."""
        return len(self.db.atomic_blocks) == 1

    @property
    def is_durable(self) -> bool:
        """Whether the database has confirmed the commit."""
        return self._is_committed and not self._watch.is_active

    # --- For KeyedTransaction -------------------------------------------------------------------

    @contextmanager
    def internal(self) -> Iterator[Connection]:
        """Yield the connection for Landed's own statements, which are not the call's writes."""
        has_rows = self._has_rows
        try:
            with self._deadline(), unwatched():
                yield self.conn
        except DBAPIError as e:
            line = str(e.orig).partition("\n")[0]
            if keys.name not in line or not ("no such table" in line or " not exist" in line):
                raise
            raise ConfigurationError(
                f'The table {keys.name} does not exist. Add "landed.django" to INSTALLED_APPS, and '
                "run `manage.py migrate`."
            ) from e
        finally:
            self._has_rows = has_rows

    def mark_start(self) -> None:
        """Do nothing, because ``atomic()`` has done the work of this step."""

    recover = call_listeners = abort = mark_start

    def has_uncommitted_writes(self) -> bool:
        """Return ``False``, because ``atomic()`` commits all writes without an explicit commit."""
        return False

    def has_writes(self) -> bool:
        """Return whether the call may have changed rows, or has added commit hooks."""
        if len(self.db.run_on_commit) > self._hooks_before:
            return True
        if not self._has_rows or self.db.vendor != "postgresql" or self.is_broken:
            return self._has_rows
        with self.internal() as conn:  # SET LOCAL and advisory locks only look like writes
            return bool(conn.exec_driver_sql(_HAS_WRITE_LOCK).scalar_one())

    def undo(self, *, with_outer: bool = False) -> None:
        """Roll the block back, and open a new one. ``with_outer`` does that for the next block too."""
        self._end()
        if with_outer:
            restart_block(self.db)
        self._open()
        self.is_restarted = True

    def commit(self) -> None:
        """Make the block commit on exit, where Django also runs the ``on_commit`` functions."""
        self._is_committed = True

    release = commit

    # --- Internals ------------------------------------------------------------------------------

    def _open(self) -> None:
        db, level = self.db, self._once.isolation
        with self._deadline():  # Django's health check is a query
            transaction.atomic(db.alias).__enter__()
        self.is_open, self._hooks_before = True, len(db.run_on_commit)
        if level and db.vendor == "postgresql" and len(db.atomic_blocks) == 1:
            with db.connection.cursor() as cursor:
                cursor.execute(f"SET TRANSACTION ISOLATION LEVEL {level}")
        self._has_rows = False

    def _end(self) -> None:
        if self.is_open:
            self.is_open = False
            if not self._is_committed:
                self.db.set_rollback(True)
            # Django's blocks are a stack, so this is also right if one that was open at `begin` has ended.
            with ExitStack() as stack:
                stack.enter_context(self._deadline())
                if self.owns_commit and self._is_committed:  # on_commit functions may take any time
                    self.db.run_on_commit.insert(0, (set(), self._watch.end, False))
                    self.db.run_on_commit.insert(0, (set(), stack.close, False))
                elif self._is_committed and any(map(is_test_block, self.db.atomic_blocks)):
                    self._watch.end()  # a test never commits, and may count its hooks
                elif self._is_committed:
                    self.db.on_commit(self._watch.end)
                self.db.atomic_blocks[-1].__exit__(None, None, None)

    def _deadline(self) -> Deadline:
        return Deadline(borrowed_engine(self.db.alias), connection=self.db.connection)

    def _status(self) -> int | None:
        db = self.db
        if db.closed_in_transaction or (
            not db.connection.in_transaction if db.vendor == "sqlite" else db.connection.closed
        ):
            raise _ended_early()
        return None if db.vendor == "sqlite" else int(db.connection.info.transaction_status)

    def __call__(self, execute: Any, sql: Any, params: Any, many: bool, context: Any) -> Any:
        """Run one statement of the call. Django calls this through ``execute_wrapper()``."""
        if not self.is_open:
            return execute(sql, params, many, context)
        try:
            result = execute(sql, params, many, context)
        except InternalError as e:
            if "SET TRANSACTION ISOLATION LEVEL" not in str(e):
                raise
            raise ConfigurationError(
                f"{self._once.stable_name} sets the isolation level, but its transaction has begun. "
                'Remove that statement, and write @landed.once(isolation="serializable").'
            ) from e
        if self._status() == _IDLE:
            raise _ended_early()
        self.record(str(sql), context["cursor"].rowcount)
        return result

    def record(self, sql: str, rowcount: int) -> None:
        """Note whether a successful statement may have changed rows."""
        command, _, name = sql.rpartition(" ")
        if command == "SAVEPOINT":
            self._had_rows_at[name] = self._has_rows
        elif command == "ROLLBACK TO SAVEPOINT":
            self._has_rows = self._had_rows_at.get(name, self._has_rows)
        elif not (self._has_rows or _READ.match(sql)):
            self._has_rows = rowcount != 0 or not sql.startswith(("UPDATE", "DELETE"))


def is_held(db: Wrapper) -> bool:
    """Return whether an idempotent call's block is open on a connection."""
    return any(isinstance(each, HeldAtomic) and each.is_open for each in db.execute_wrappers)


def check_may_write(db: Wrapper) -> None:
    """Raise the error of a connection's ``WriteRefusal``, if one applies."""
    for each in db.execute_wrappers:
        if isinstance(each, WriteRefusal) and each.is_active and not is_held(db):
            each.is_raised = True
            raise each.error


def is_cache_or_session(db: Wrapper, sql: str) -> bool:
    """Return whether a statement changes a table that Django itself keeps outside of a view's work."""
    caches = (
        each for each in settings.CACHES.values() if each["BACKEND"].endswith("DatabaseCache")
    )
    tables = ("django_session", *(each["LOCATION"] for each in caches))
    return any(db.ops.quote_name(table) in sql.split()[:3] for table in tables)


def restart_block(db: Wrapper) -> None:
    """Roll back the innermost ``atomic()`` block, and open it again for the rest of the request."""
    block = db.atomic_blocks[-1]
    db.set_rollback(True)
    block.__exit__(None, None, None)
    block.__enter__()


def unrecoverable() -> ConfigurationError:
    """Build the error for a function that reports success although its block must roll back."""
    return ConfigurationError(
        "An idempotent function continued after its transaction had failed, so nothing was saved. Put "
        "the statement that may fail in `with transaction.atomic():`, and catch the error outside that block."
    )


def _ended_early() -> StorageError:
    return StorageError(
        "The transaction of an idempotent call ended early, because the connection was closed or "
        "raw SQL ended the transaction. The response was not stored."
    )


@functools.cache
def _prepare(engine: Engine, alias: str) -> None:
    remember_tables(engine)  # migrations create them

    @event.listens_for(engine, "after_cursor_execute")
    def record(_conn: Connection, cursor: Any, sql: str, *_rest: Any) -> None:
        """Show ``HeldAtomic`` the statements that enqueue work, which bypass Django's cursors."""
        for held in connections[alias].execute_wrappers:
            if isinstance(held, HeldAtomic):
                held.record(sql, cursor.rowcount)
