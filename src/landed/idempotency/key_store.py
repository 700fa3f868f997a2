"""An application's idempotency keys: their scopes, and the connections that commit them."""

from __future__ import annotations

import asyncio
import copy
import logging
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, AsyncExitStack, contextmanager, suppress
from datetime import timedelta
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from sqlalchemy import Connection, Engine, inspect
from sqlalchemy.exc import DBAPIError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError
from sqlalchemy.ext.asyncio import (
    AsyncEngine,
    AsyncSession,
    async_scoped_session,
    async_sessionmaker,
)
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from landed.base.digest_key import load_digest_key
from landed.base.errors import ConfigurationError, StorageError
from landed.base.fingerprint import digest_parts, keyed_digest
from landed.base.redaction import prepare_error
from landed.base.threads import cached_property
from landed.db.connections import written as writes
from landed.db.connections.connection import AppConnection
from landed.db.connections.deadlines import Deadline, deadline_for
from landed.db.connections.driver_calls import sync_engine_of
from landed.db.connections.failures import connecting, is_outage, is_retryable
from landed.db.connections.pools import Priority
from landed.db.connections.sqlite_journal import explain_lock
from landed.db.schema.namespace import schema_on
from landed.db.schema.types import to_storable
from landed.db.sessions.deferred import DeferredEnqueue
from landed.db.sessions.roles import as_login_role, restricted_role
from landed.db.sessions.scoped import CallRegistry
from landed.db.sessions.writes import write_bind, write_connection
from landed.http.key_header import key_in_path
from landed.idempotency import anonymous, records
from landed.idempotency.key_groups import KeyGroups
from landed.idempotency.keys import KeyedRequest, format_caller
from landed.idempotency.pending_writes import FinalWrite, PendingWrites
from landed.idempotency.problems import ProblemCode, key_problem
from landed.idempotency.records import KeyedOperation, KeyReservation, Timing
from landed.idempotency.tables import (
    are_tables_known,
    check_tables,
    ensure_tables,
    keys,
    remember_tables,
)
from landed.queue.store.counters import REPLAY
from landed.runtime.functions.tenants import Tenants, resolve_tenant
from landed.runtime.runtime import Runtime

if TYPE_CHECKING:
    Database = (
        sessionmaker[Session]
        | scoped_session[Session]
        | async_sessionmaker[AsyncSession]
        | async_scoped_session[AsyncSession]
        | Engine
        | AsyncEngine
        | None
    )

type Work[T] = Callable[[Connection], T]

_ERASE_EVERY: Final = 256
"""One in so many calls erases expired responses, so that an application needs no worker for that."""
_CHECK_TABLES_S: Final = 5.0
_ERASED_MAX: Final = 1_000
"""Responses that are erased in one transaction."""
_PATH_MAX: Final = 500
_LOG: Final = logging.getLogger("landed")


def scope_of(application: str, caller: str | None, tenant: str | None = None) -> str:
    """Return the namespace of a caller's keys. ``caller`` is ``None`` for shared keys."""
    # An empty string can stand for None, because no real name is empty.
    names = application, caller or "", tenant or ""
    return digest_parts(*(name.encode(errors="surrogatepass") for name in names)).hex()


@contextmanager
def reporting_outages(*orm_errors: type[Exception]) -> Iterator[None]:
    """Convert a temporary database failure in the block to a 503, after which the same key may be retried.

    ``orm_errors`` are the classes in which another ORM than SQLAlchemy wraps the driver's errors.
    """
    error_classes: tuple[type[Exception], ...] = (
        DBAPIError,
        PoolTimeoutError,
        StorageError,
        *orm_errors,
    )
    try:
        yield
    except error_classes as e:
        if not (is_outage(e) or is_retryable(e) or is_retryable(e.__cause__)):
            raise
        cause = getattr(e, "orig", e)  # without the statement's parameters
        reason = explain_lock(prepare_error(cause), cause)
        _LOG.warning("An idempotency key could not be checked or stored: %s", reason)
        raise key_problem(ProblemCode.TEMPORARILY_UNAVAILABLE) from e


def commit_on[T](bind: Engine | Connection, work: Work[T]) -> T:
    """Run ``work`` in a transaction of the application's engine. On a test's connection, use a savepoint."""
    with Session(bind, join_transaction_mode="create_savepoint") as session, session.begin():
        return work(session.connection())


class KeyStore:
    """An application's access to its idempotency keys.

    Args:
        name: The application's name. Two applications in one database share no keys.
        database: A sync or async sessionmaker or engine.
        create_runtime: Returns the application's runtime, whose pool commits the keys of ``once``.
        auto_migrate: Create missing tables.
    """

    uses_django_orm = False
    """Whether functions write with Django's ORM, and take no session."""

    def __init__(
        self,
        name: str,
        database: Database,
        create_runtime: Callable[[], Runtime],
        *,
        auto_migrate: bool = True,
    ) -> None:
        self.name = name
        self.auto_migrate = auto_migrate
        self.create_runtime = create_runtime
        self.scoped: Callable[[], Session] | None = None
        """Returns the session that the application uses for the current request, if it has a registry."""
        self.is_session_optional = False
        """Whether ``run_sync`` uses the session of ``scoped`` if it is given none."""
        if isinstance(database, scoped_session):
            self.scoped = database
        if isinstance(database, scoped_session | async_scoped_session):
            CallRegistry.install(database)
            database = database.session_factory
        if isinstance(database, Engine):
            database = sessionmaker(database)
        elif isinstance(database, AsyncEngine):
            database = async_sessionmaker(database)
        if database is not None and not isinstance(database, sessionmaker | async_sessionmaker):
            raise ConfigurationError(
                f"Landed needs a sessionmaker, async_sessionmaker or engine, not "
                f'{type(database).__name__}. Write Landed("{name}", sessionmaker(engine)).'
            )
        if database is not None and database.kw.get("binds"):
            raise ConfigurationError(
                "A session with several databases (binds=) has no single transaction. Give Landed a "
                "sessionmaker with one engine."
            )
        self.sessions = database
        self.response_ttl = timedelta(days=14)
        """How long responses are stored."""
        self.timing = Timing()
        self.tenants: Tenants | None = None
        self.runtime: Runtime | None = None
        """``None`` until the application needs one."""
        self.pending_writes = PendingWrites(self._try_final_write)
        self.groups = KeyGroups(lambda: self.create_runtime().database, self.commit_final)
        self._calls = count(1)

    def reporting_writes(self, report: Callable[[], None]) -> AbstractContextManager[object]:
        """Return a context manager that calls ``report`` when its block writes to the database."""
        return writes.reporting_writes(report)

    # --- Identities

    @cached_property
    def digest_key(self) -> bytes | None:
        """The secret for hashing requests, from ``LANDED_DIGEST_KEY``, or ``None`` if unset."""
        return load_digest_key(None)

    def protect(self, fingerprint: bytes) -> bytes:
        """Hash a request's fingerprint again with ``LANDED_DIGEST_KEY``, if that secret is set.

        Someone with a copy of the database then cannot test guesses of the request's content.
        """
        secret = self.digest_key
        return fingerprint if secret is None else keyed_digest(secret, b"request", fingerprint)

    def find_tenant(self, subject: str, db: object = None) -> str | None:
        """Return the current tenant, or ``None`` if the application has no tenants.

        Raises:
            TenantError: There is no current tenant. The message begins with ``subject``.
        """
        if db is None and self.tenants is not None and self.scoped is not None:
            db = self.scoped()
        return resolve_tenant(self.tenants, subject, db)

    def is_key_too_short(self, request: KeyedRequest) -> bool:
        """Return whether an anonymous request's key must not start an operation."""
        return anonymous.is_too_short(request, is_in_test=self._is_in_test)

    @property
    def _is_in_test(self) -> bool:
        return self.runtime is not None and self.runtime.is_in_harness

    def reservation_for_request(
        self, request: KeyedRequest, db: object = None, *, is_repeatable: bool = False
    ) -> KeyReservation:
        """Return the reservation of a request's key. The application may read the tenant from ``db``."""
        identity = request.identity
        tenant = self.find_tenant("An idempotency key", db)
        fingerprint, *former_fingerprints = map(self.protect, request.fingerprints)
        operation = KeyedOperation(
            scope_of(self.name, identity.caller, tenant),
            identity.key,
            fingerprint,
            route=to_storable(request.route),
            path=to_storable(request.path[:_PATH_MAX]),
            caller=to_storable(identity.label),
            tenant=tenant,
            expires_us=identity.expires_us,
            former_fingerprints=tuple(former_fingerprints),
            is_key_too_short=self.is_key_too_short(request),
        )
        return KeyReservation(operation, self.timing, is_repeatable=is_repeatable)

    def reservation_for_call(
        self, key: str, fingerprint: bytes, name: str, db: object
    ) -> KeyReservation:
        """Return the reservation of a shared key, for a call of the function ``name``."""
        tenant = self.find_tenant("An idempotency key", db)
        scope = scope_of(self.name, None, tenant)
        return KeyReservation(
            KeyedOperation(scope, key, self.protect(fingerprint), name, tenant=tenant), self.timing
        )

    def operation_of(self, key: str, caller: object) -> KeyedOperation:
        """Return the identity of a caller's key, for a lookup. ``key`` may be quoted as in a header.

        Raises:
            KeyProblem: The key is invalid.
        """
        scope = scope_of(self.name, format_caller(caller), self.find_tenant("An idempotency key"))
        try:
            return KeyedOperation(scope, key_in_path(key))
        except ValueError as e:
            raise key_problem(ProblemCode.KEY_INVALID, str(e)) from None

    async def commit_for_key[T](
        self, action: Callable[[Connection, KeyedOperation], T], key: str, caller: object
    ) -> T:
        """Look up or block a caller's key with ``action``, in a transaction of Landed's own."""
        operation = self.operation_of(key, caller)
        return await self.commit(lambda conn: action(conn, operation))

    def commit_for_key_sync[T](
        self, action: Callable[[Connection, KeyedOperation], T], key: str, caller: object
    ) -> T:
        """Look up or block a caller's key with ``action``, like ``commit_for_key`` but blocking."""
        operation = self.operation_of(key, caller)
        return self.commit_sync(lambda conn: action(conn, operation))

    def count_replay(self, name: str) -> None:
        """Count a call that received a stored outcome. Without a runtime, there are no metrics."""
        if self.runtime is not None:
            self.runtime.counters.add(REPLAY, name)

    # --- The application's transaction

    @contextmanager
    def using(self, conn: Connection) -> Iterator[None]:
        """Give Landed's statements on the application's connection a deadline, and suspend a tenant's role."""
        with (
            deadline_for(conn),
            as_login_role(conn, None if self.tenants is None else restricted_role(conn)),
        ):
            yield

    def fence(self, db: Any, resource: str, version: int) -> Any:
        """Advance a fence in the transaction of the session ``db``. See ``Landed.fence``."""

        def advance(session: Session) -> None:
            self.advance_fence(write_connection(session), resource, version, session)

        # This runs before the commit even if the caller forgets to await it.
        return DeferredEnqueue(db, advance) if isinstance(db, AsyncSession) else advance(db)

    def advance_fence(self, conn: Connection, resource: str, version: int, db: object) -> None:
        """Advance a fence of the current tenant, in the transaction of ``conn``."""
        scope = scope_of(self.name, None, self.find_tenant("A fence", db))
        with self.using(conn):
            ensure_tables(conn, auto_migrate=self.auto_migrate, is_inline=True)
            records.advance_fence(conn, (scope, resource), version)

    def find_unprepared_runtime(self) -> Runtime | None:
        """Return the application's ``Runtime`` if its job and webhook tables still need setting up.

        Call ``prepare()`` on the result to set them up. Returns ``None`` if that was already done,
        if the application has no runtime, or if a test's connection replaces the database.
        """
        runtime = self.runtime
        if (
            runtime is None
            or runtime.startup.is_prepared
            or self._bind is None
            or self._is_test_bind
        ):
            return None
        return runtime

    # --- Landed's own transactions

    def for_request(self) -> KeyStore:
        """Return this store, or a copy on the connection with which a test has replaced a Flask engine."""
        bind = None if self.scoped is None else write_bind(self.scoped())
        if not isinstance(bind, Connection):
            return self
        store = copy.copy(self)
        store.sessions = sessionmaker(bind)
        return store

    def commit_sync[T](
        self, work: Work[T], *, needs_transaction: bool = True, priority: Priority = Priority.NORMAL
    ) -> T:
        """Run ``work`` and commit it, whatever becomes of the application's transactions.

        With ``needs_transaction=False``, each statement may commit by itself, which saves three round trips.

        Raises:
            StorageError: The database failed.
        """
        if self._is_test_bind and isinstance(self.sessions, async_sessionmaker):
            from anyio import from_thread  # noqa: PLC0415  # only a `def` route of FastAPI gets here

            return from_thread.run(self.commit, work)
        if self._is_test_bind:
            return commit_on(self._bind, partial(self._run_in_test, work))
        database = self.create_runtime().database.with_priority(priority)
        if not are_tables_known(database.engine):
            database.transact_sync(self._prepare_tables, is_read_committed=True)
            remember_tables(database.engine)
        return database.transact_sync(lambda db: work(db.conn), needs_transaction=needs_transaction)

    async def commit[T](
        self, work: Work[T], *, needs_transaction: bool = True, priority: Priority = Priority.NORMAL
    ) -> T:
        """Run ``work`` like ``commit_sync``, without blocking the event loop."""
        if self._is_test_bind:
            bind = getattr(self._bind, "sync_connection", None) or sync_engine_of(self._bind)
            return await AsyncSession().run_sync(
                lambda _: commit_on(bind, partial(self._run_in_test, work))
            )
        database = self.create_runtime().database.with_priority(priority)
        if not are_tables_known(database.engine):
            await database.transact(self._prepare_tables, is_read_committed=True)
            remember_tables(database.engine)
        return await database.transact(
            lambda db: work(db.conn), needs_transaction=needs_transaction
        )

    def commit_final_sync(self, write: FinalWrite) -> None:
        """Commit a request's last write, or leave it to the background after an outage. It never raises."""
        # Twice, because the connection may have been closed while the function ran.
        with suppress(Exception):
            return self._try_final_write(write)
        try:
            self._try_final_write(write)
        except Exception as e:  # noqa: BLE001  # the client must still get its response
            self._retry_in_background(write, e)
        return None

    async def commit_final(self, write: FinalWrite) -> None:
        """Commit a request's last write like ``commit_final_sync``, without blocking the event loop."""
        with suppress(Exception):
            if self.can_group and await self.groups.complete(write):
                return None
            return await self.commit(write.work, needs_transaction=False, priority=Priority.URGENT)
        try:
            await self.commit(write.work, needs_transaction=False, priority=Priority.URGENT)
        except Exception as e:  # noqa: BLE001
            self._retry_in_background(write, e)
        return None

    def _try_final_write(self, write: FinalWrite) -> None:
        self.commit_sync(write.work, needs_transaction=False, priority=Priority.URGENT)

    def _retry_in_background(self, write: FinalWrite, error: Exception) -> None:
        if self._is_test_bind:  # a test's connection belongs to its thread
            write.log_failure(error)
        else:
            self.pending_writes.add(write, error, for_s=self.timing.unknown_after_s)

    @property
    def can_group(self) -> bool:
        """Whether requests on an event loop may use ``groups``."""
        bind = self._bind
        if not isinstance(bind, Engine | AsyncEngine) or bind.name != "postgresql":
            return False
        return are_tables_known(self.create_runtime().database.engine)

    @property
    def _bind(self) -> Any:
        return None if self.sessions is None else self.sessions.kw.get("bind")

    @property
    def _is_test_bind(self) -> bool:
        """Whether the database is a test's connection, or in memory, so that no other connection sees it."""
        bind = self._bind
        if not isinstance(bind, Engine | AsyncEngine):
            return bind is not None
        return bind.name == "sqlite" and bind.url.database in (None, "", ":memory:")

    def _run_in_test[T](self, work: Work[T], conn: Connection) -> T:
        ensure_tables(conn, auto_migrate=self.auto_migrate, is_inline=True)
        return work(conn)

    def _prepare_tables(self, db: AppConnection) -> None:
        ensure_tables(db.conn, auto_migrate=self.auto_migrate, is_inline=True)

    async def check_tables(self) -> None:
        """Check that the key tables exist, and that the application's role can use them.

        An unreachable database is not an error here, because the first request checks again.
        """
        try:
            # The application's engine may wait minutes for a silent server, and no request is served meanwhile.
            async with asyncio.timeout(_CHECK_TABLES_S):
                await self._run_on_application_engine(check_tables)
        except (DBAPIError, OSError, StorageError) as e:  # OSError includes the timeout
            if isinstance(e, StorageError) and not is_outage(e):
                raise

    # --- Expiry

    def next_erasure(self) -> Work[int] | None:
        """Count a call. Once in ``_ERASE_EVERY`` calls, return work that erases some expired responses."""
        if next(self._calls) % _ERASE_EVERY:
            return None
        ttl_us = self.response_ttl // timedelta(microseconds=1)
        return partial(records.erase_expired, ttl_us=ttl_us, rows_max=_ERASED_MAX)

    async def purge_responses(self, older_than: timedelta) -> int:
        """Erase the stored responses that are older than ``older_than``, and return the count."""
        ttl_us = older_than // timedelta(microseconds=1)

        def erase(conn: Connection) -> int:
            if not inspect(conn).has_table(keys.name, schema_on(conn)):
                return 0
            ensure_tables(conn, auto_migrate=self.auto_migrate, is_inline=True)
            return records.erase_expired(conn, ttl_us, rows_max=_ERASED_MAX)

        erased_count = 0
        batch_count = _ERASED_MAX
        while batch_count == _ERASED_MAX:
            batch_count = await self._run_on_application_engine(erase) or 0
            erased_count += batch_count
        return erased_count

    async def _run_on_application_engine[T](self, work: Work[T]) -> T | None:
        engine = self._bind
        if isinstance(engine, AsyncEngine):
            with Deadline(engine.sync_engine):
                async with AsyncExitStack() as stack:
                    with connecting(engine.sync_engine):
                        conn = await stack.enter_async_context(engine.begin())
                    return await conn.run_sync(work)
        if not isinstance(engine, Engine):
            return None
        with Deadline(engine):
            return await asyncio.to_thread(commit_on, engine, work)
