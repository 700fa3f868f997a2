"""An application's idempotency keys: where they are stored, and how callers are identified."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import timedelta
from functools import cached_property
from itertools import count
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

from sqlalchemy import Connection, Engine, inspect
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_sessionmaker
from sqlalchemy.orm import InstanceState, Session, scoped_session, sessionmaker

from landed._internal.errors import ConfigurationError
from landed._internal.fingerprint import digest_parts, keyed_digest
from landed._internal.keys import load_digest_key
from landed.db.deadlines import Deadline
from landed.db.engines import sync_engine_of
from landed.db.sessions import write_bind
from landed.db.types import schema_on
from landed.idempotency.guard import ERASE_EVERY, erase
from landed.idempotency.locks import KeyQueue
from landed.idempotency.models import check_tables, create_tables, keys
from landed.worker.runtime import Runtime
from landed.worker.tenants import Tenants, resolve_tenant
from landed.worker.transactions import session_factory

if TYPE_CHECKING:
    Database = (
        sessionmaker[Session]
        | scoped_session[Session]
        | async_sessionmaker[AsyncSession]
        | Engine
        | AsyncEngine
        | None
    )

_ERASED_MAX: Final = 1_000
"""Responses that are erased in one transaction."""


def is_identifier(value: object) -> bool:
    """Return whether a value is a non-blank string, an integer or a UUID."""
    is_scalar = isinstance(value, str | int | UUID) and not isinstance(value, bool)
    return is_scalar and bool(str(value).strip())


def is_anonymous(caller: object) -> bool:
    """Return whether ``caller`` stands for a request without a login, such as Django's ``AnonymousUser``."""
    if isinstance(caller, tuple):
        return all(map(is_anonymous, caller))
    return _id_of(caller) is None


def name_of(caller: object) -> str:
    """Return a string that identifies the user who made a request, and is the same on a retry.

    Examples are ``7`` for an id, ``Customer:7`` for an object, and ``acme,Customer:7`` for a tuple.

    Raises:
        ConfigurationError: the value has no stable id, so a retry would look like another user's.
    """
    if isinstance(caller, tuple) and caller:
        return ",".join("" if part is None else name_of(part) for part in caller)
    if is_identifier(caller):
        # Escaped, so that a user named "Staff:1" is not that member of staff.
        return re.sub(r"[\\:,]", r"\\\g<0>", str(caller))
    id = _id_of(caller)
    if id is caller or not all(map(is_identifier, id if isinstance(id, tuple) else [id])):
        raise ConfigurationError(
            f"caller= returned {type(caller).__name__}, which does not identify the same caller on a "
            "retry. Return a string, an integer, a UUID, an object with an id, or a tuple of them."
        )
    return f"{caller.__class__.__name__}:{name_of(id)}"


def _id_of(caller: object) -> object:
    if isinstance(caller, Mapping):
        return caller.get("id", caller)
    state = None if is_identifier(caller) else inspect(caller, raiseerr=False)
    if isinstance(state, InstanceState) and state.identity is not None:
        return state.identity  # reading an expired attribute would run a query
    return getattr(caller, "id", getattr(caller, "pk", caller))


def scope_of(application: str, caller: str | None, tenant: str | None = None) -> str:
    """Return the namespace for a user's idempotency keys, a hash of the app and user names.

    Two users can therefore send the same key without a conflict. ``caller`` is ``None`` for calls
    that the application makes itself.
    """
    names: tuple[str, ...] = (application,) if caller is None else (application, caller)
    if tenant is not None:
        names = (application, caller or "", tenant)  # a caller's name is never empty
    return digest_parts(*(name.encode() for name in names)).hex()


class KeyStore:
    """An application's access to the database that stores its idempotency keys and responses.

    It opens sessions, separates the keys of different users, and erases old responses.

    Args:
        name: the application's name. Two applications in one database share no keys.
        database: a sync or async sessionmaker or engine.
        auto_migrate: create missing tables.
    """

    def __init__(
        self, name: str, database: Database, *, auto_migrate: bool = True, using: str | None = None
    ) -> None:
        self.using = using
        """The alias of a Django database."""
        self.name = name
        self.auto_migrate = auto_migrate
        self._has_only_engine = isinstance(database, Engine | AsyncEngine)
        self.scoped: Callable[[], Session] | None = None
        """Returns the session that the application uses for the current request, if it has a registry."""
        self.has_implicit_session = False
        """Whether functions use Flask-SQLAlchemy's ``db.session`` instead of a parameter."""
        if isinstance(database, scoped_session):
            self.scoped = database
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
        self._requests = count(1)
        self.queue = KeyQueue()
        self.tenants: Tenants | None = None
        self.runtime: Runtime | None = None
        """Its tables must exist before a function's transaction takes SQLite's write lock."""

    @property
    def is_async(self) -> bool:
        """Whether the application has an async sessionmaker."""
        return isinstance(self.sessions, async_sessionmaker)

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

    def open_session(self, kind: type | None = None) -> Any:
        """Open a session of class ``kind`` from the application's sessionmaker.

        You must close it.
        """
        if self.sessions is None:
            raise ConfigurationError(
                f'Landed cannot open a session without a database. Write Landed("{self.name}", '
                "sessionmaker(engine))."
            )
        # The mode only matters if the sessionmaker is bound to a test's connection.
        return session_factory(self.sessions, kind)(join_transaction_mode="create_savepoint")

    def choose_session(self, found: set[Any]) -> set[Any]:
        """Return those of the sessions that write through Landed's engine, or else through its pool."""
        bind = None if self.sessions is None else self.sessions.kw.get("bind")
        if bind is None:
            return found
        own = getattr(bind, "sync_engine", bind).engine
        engines = {db: write_bind(getattr(db, "sync_session", db)).engine for db in found}
        return {db for db in found if engines[db] is own} or {
            db for db in found if engines[db].pool is own.pool
        }

    def is_interchangeable(self, session: Session, own: Session) -> bool:
        """Return whether ``session`` is configured like ``own``, a session that Landed opened.

        Both must use the same engine. If Landed was given a sessionmaker, both must also have the
        same class and settings.
        """
        if session.bind is not own.bind:
            return False
        if self._has_only_engine:
            return True
        return (
            type(session) is type(own)
            and (session.autoflush, session.expire_on_commit)
            == (own.autoflush, own.expire_on_commit)
            and own.info.items() <= session.info.items()
        )

    def scope_of(self, caller: object, db: object = None) -> str:
        """Return the namespace for a user's idempotency keys, a hash of the app and user names.

        Two users can therefore send the same key without a conflict. ``caller`` is the user, or
        ``None`` for calls that the application makes itself. The current tenant is part of the hash.
        ``db`` is the call's session, from which the application may read the tenant.

        Raises:
            ConfigurationError: ``caller`` has no stable id, or the tenant is missing.
        """
        return self.scope_of_name(None if caller is None else name_of(caller), db)

    def scope_of_name(self, caller: str | None, db: object = None) -> str:
        """Return the namespace of the keys for a result of ``name_of``. See ``scope_of``."""
        return scope_of(self.name, caller, self.find_tenant("An idempotency key", db))

    def find_tenant(self, subject: str, db: object = None) -> str | None:
        """Return the current tenant, or ``None`` if the application has no tenants.

        Raises:
            TenantError: There is no current tenant. The message begins with ``subject``.
        """
        if db is None and self.tenants is not None and self.scoped is not None:
            db = self.scoped()
        return resolve_tenant(self.tenants, subject, db)

    def unprepared(self) -> Runtime | None:
        """Return the application's ``Runtime`` if its job and webhook tables still need setting up.

        Call ``prepare()`` on the result to set them up. Returns ``None`` if that was already done,
        if the application has no runtime, or if its sessions are not bound to an engine.
        """
        runtime = self.runtime
        if runtime is None or runtime.is_prepared or self.sessions is None:
            return None
        # A test's connection may hold SQLite's write lock already.
        return runtime if isinstance(self.sessions.kw.get("bind"), Engine | AsyncEngine) else None

    async def check_tables(self) -> None:
        """Check that the idempotency key tables exist, and that the application's role can use them.

        An unreachable database is not an error here, because the first request checks again.
        """
        engine = None if self.sessions is None else self.sessions.kw.get("bind")

        def check_on(engine: Engine) -> None:
            with engine.connect() as conn:
                check_tables(conn)

        with suppress(DBAPIError, OSError):
            if isinstance(engine, AsyncEngine):
                async with engine.connect() as conn:
                    await conn.run_sync(check_tables)
            elif isinstance(engine, Engine):
                await asyncio.to_thread(check_on, engine)

    def next_erasure(self) -> timedelta | None:
        """Count a request. Return ``response_ttl`` if it is its turn to erase expired responses."""
        return None if next(self._requests) % ERASE_EVERY else self.response_ttl

    async def purge_responses(self, older_than: timedelta) -> int:
        """Erase the stored responses that are older than ``older_than``, and return the count.

        The idempotency keys remain, so a late retry is still not executed.
        """
        now_us = time.time_ns() // 1_000
        before_us = max(0, now_us - older_than // timedelta(microseconds=1))

        def _erase(conn: Connection) -> int:
            if not inspect(conn).has_table(keys.name, schema_on(conn)):
                return 0
            (create_tables if self.auto_migrate else check_tables)(conn)
            return erase(conn, older_than_us=before_us, now_us=now_us, rows_max=_ERASED_MAX)

        def _erase_on(engine: Engine) -> int:
            with engine.begin() as conn:
                return _erase(conn)

        engine = None if self.sessions is None else self.sessions.kw.get("bind")
        if self.runtime is not None and self.runtime.has_implicit_session:
            engine = self.runtime.engine
        erased, found = 0, _ERASED_MAX
        while engine is not None and found == _ERASED_MAX:
            with Deadline(sync_engine_of(engine).engine):
                if isinstance(engine, AsyncEngine):
                    async with engine.begin() as conn:
                        found = await conn.run_sync(_erase)
                else:
                    found = await asyncio.to_thread(_erase_on, engine)
            erased += found
        return erased
