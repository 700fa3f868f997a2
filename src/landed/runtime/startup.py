"""The steps that start an application in one process: its secrets, its database and its release."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from typing import Final, NamedTuple, Protocol

from sqlalchemy import Connection, Engine
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only

from landed.base.clock import Clock
from landed.base.digest_key import load_digest_key
from landed.base.errors import ConfigurationError
from landed.base.forks import PerProcess, is_loading_in_uwsgi
from landed.base.instrumentation import EventCallback
from landed.base.task_errors import InvalidOptionError
from landed.base.threads import cached_property
from landed.db import key_values, migrations, saved_clock, startup_checks
from landed.db.connections.connection import AppConnection, AppContext
from landed.db.connections.database import Database
from landed.db.connections.engines import close_engine
from landed.db.connections.failures import is_postgres
from landed.db.connections.pools import in_greenlet
from landed.db.migrations import migrate, run_at_startup
from landed.db.sessions.writes import write_connection
from landed.runtime.credentials import Credentials
from landed.runtime.framework import FrameworkAdapter
from landed.runtime.functions.registry import Registry
from landed.runtime.startup_attempts import StartupAttempts
from landed.runtime.transactions.causes import Tx
from landed.runtime.transactions.other_databases import read_installation

StartupCallback = Callable[[AppConnection, Registry], None]
ReleaseProblems = Mapping[str, Collection[str]]
"""Each way in which a release would repeat work, with the declarations and topics that it affects.

Examples are ``effect refund`` and ``effect/refund``.
"""

_LOG: Final = logging.getLogger("landed")


class Secrets(NamedTuple):
    """The callbacks that load the secrets of one webhook source, external API or outbox."""

    load: Callable[[Mapping[str, str]], None]
    """Reads them from the environment. Raises ``ConfigurationError`` if one is missing."""
    use_fake: Callable[[], None]
    """Called in development mode if ``load`` fails."""
    is_outbound: bool
    """Whether only a process that sends needs them."""
    queue: str = ""
    """The queue whose work the fake would finish without sending it."""


class _Runtime(Protocol):
    """The part of ``Runtime`` that the startup uses."""

    name: str
    framework: FrameworkAdapter
    is_dev: bool
    clock: Clock
    on_event: EventCallback

    @cached_property
    def registry(self) -> Registry: ...
    @cached_property
    def engine(self) -> Engine: ...
    @cached_property
    def app_context(self) -> AppContext: ...
    @property
    def is_in_harness(self) -> bool: ...
    @property
    def is_in_test(self) -> bool: ...
    def use_running_loop(self) -> None: ...
    async def run_off_loop[R](self, function: Callable[[], R]) -> R: ...
    def close(self) -> None: ...


class Startup:
    """The startup of an application, which has two stages.

    1. ``open`` checks the database, and may migrate it. CLI commands that only inspect or repair stop here.
    2. ``prepare`` calls ``open``, and then records this release as deployed.

    ``prepare_for_work`` calls ``prepare``, and then rejects a release that would repeat completed work.
    ``prepare_for_session`` and ``prepare_for_enqueuing`` start up for a caller that may already hold a connection.
    """

    def __init__(self, runtime: _Runtime, *, auto_migrate: bool) -> None:
        self._runtime = runtime
        self.auto_migrate = auto_migrate
        self.secrets: dict[object, Secrets] = {}
        """The callbacks that load secrets, by the source, API or outbox that needs them."""
        self.on_open: list[StartupCallback] = []
        """Callbacks that ``open`` runs in one transaction."""
        self.on_prepare: list[StartupCallback] = []
        """Callbacks that ``prepare`` runs in one transaction. Operator commands skip them."""
        self.check_release: Callable[[Connection], ReleaseProblems] = lambda _: {}
        """Compares this release with the previous one."""
        self.release_problems: ReleaseProblems = {}
        """The problems that ``check_release`` has found at startup."""
        self.has_secrets = False
        self.credentials = Credentials()
        self.is_starting_late = False
        """Whether Landed's startup is still waiting for the database, while the web server already runs."""
        self.installation_id: str | None = None
        """The id of Landed's database, as ``open`` has read it on Landed's own connection."""
        self.attempts = PerProcess(StartupAttempts)
        self.is_open = False
        self._is_prepared = False

    def load_secrets(self, environ: Mapping[str, str], *, is_sending: bool = True) -> None:
        """Load the secrets of webhook providers, external APIs, broker inboxes and outboxes.

        With ``is_sending=False``, only the webhook providers' secrets are loaded.

        Raises:
            ConfigurationError: Secrets are missing from ``environ``, or a broker's settings are wrong.
                The message lists each problem.
        """
        self.has_secrets = True
        errors: list[ConfigurationError] = []
        for secrets in sorted(self.secrets.values(), key=lambda secrets: secrets.is_outbound):
            if secrets.is_outbound and not is_sending:
                continue
            try:
                secrets.load(environ)
            except ConfigurationError as e:
                if not self._runtime.is_dev:
                    errors.append(e)
                    continue
                if isinstance(e, InvalidOptionError):  # production would not start with this option
                    _LOG.warning("%s", e)
                secrets.use_fake()
                self.credentials.add(secrets.queue, is_real=False)
            else:
                self.credentials.add(secrets.queue, is_real=True)
        lines = [str(error) for error in errors]
        # If all errors are wrong options, development mode is not suggested, since it hides them.
        if not all(isinstance(error, InvalidOptionError) for error in errors):
            lines.append(
                "To run without secrets in development or in tests, set LANDED_DEV=1, as the "
                "command landed dev does."
            )
        if lines:
            raise ConfigurationError("\n".join(lines))

    def open(self, *, auto_migrate: bool) -> None:
        """Validate the application's functions, and check its database.

        The database is migrated if ``auto_migrate`` is set. Unlike ``prepare``, this method
        does not record the application's code as deployed, so CLI commands can use it.

        Raises:
            ConfigurationError: A registered function is invalid. Also raised if the
                database belongs to another application, was set up with another
                ``LANDED_DIGEST_KEY``, or has settings that may lose commits.
            StorageError: The database failed.
        """
        if self.is_open:
            return
        engine = self._runtime.engine
        self._runtime.registry.freeze()
        with self._closing_on_error():
            Database(engine).ping()
            if auto_migrate:
                migrate(engine)
            else:  # the version is checked before `app_context` reads from the tables
                run_at_startup(engine, migrations.check_version)
            startup_checks.prepare_database(engine, self._runtime.app_context, auto_migrate=False)
            run_at_startup(engine, partial(self._run_callbacks, self.on_open))
            self.installation_id = run_at_startup(engine, read_installation)
            run_at_startup(
                engine, lambda conn: saved_clock.resume_ids(self._runtime.app_context.on(conn))
            )
        for warning in self._runtime.registry.warnings:
            self._runtime.on_event("app.warned", {"message": warning})
        self.is_open = True

    @property
    def is_prepared(self) -> bool:
        """Whether the application has completed startup, or is running in a test harness."""
        return self._is_prepared or self._runtime.is_in_harness

    def prepare(self) -> None:
        """Start up: validate and migrate the database, then run the ``on_prepare`` callbacks.

        Migrations are applied only if ``auto_migrate`` is set. Later calls do nothing.
        """
        if self.is_prepared or self._runtime.framework.try_prepare_in_transaction():
            return
        if in_greenlet():
            # Called from an AsyncSession. Blocking here would stop the loop that the connections need.
            await_only(self._runtime.run_off_loop(self.prepare))
            return
        self._prepare_on_own_connection()

    def prepare_for_work(self) -> None:
        """Start up like ``prepare``, in order to run tasks or to receive events.

        Raises:
            ConfigurationError: This release would repeat completed work.
        """
        if self.release_problems:  # an operator may have confirmed the release since
            run_at_startup(self._runtime.engine, partial(self._run_callbacks, self.on_prepare))
        self.prepare()
        self.reject_unsafe_release()
        if self.credentials.needs_check and not self._runtime.is_in_harness:
            run_at_startup(self._runtime.engine, self.credentials.check)
            self.credentials.confirm_check()

    def reject_unsafe_release(self) -> None:
        """Raise ``ConfigurationError`` if the startup has found that this release would repeat work."""
        if self.release_problems:
            raise ConfigurationError("\n".join(self.release_problems))

    def reject_unsafe_enqueue(self, tx: Tx, subjects: set[str]) -> None:
        """Raise ``ConfigurationError`` if a problem of this release affects one of these declarations or topics.

        This release starts no worker, but a worker of the previous release would run the work.
        """
        if self.is_prepared:
            may_be_affected = not all(map(subjects.isdisjoint, self.release_problems.values()))
        else:
            may_be_affected = not (self._runtime.is_dev or self._runtime.is_in_test)
        # The release is checked now, because an operator may have confirmed it since startup.
        if may_be_affected:
            for problem, names in tx.run(partial(self.check_release, tx.conn)).items():
                if not subjects.isdisjoint(names):
                    raise ConfigurationError(problem)

    def _prepare_on_own_connection(self) -> None:
        with self.attempts.get().lock:
            if self._is_prepared:
                return
            self.open(auto_migrate=self.auto_migrate)
            with self._closing_on_error():
                run_at_startup(self._runtime.engine, partial(self._run_callbacks, self.on_prepare))
            if not is_postgres(self._runtime.engine.dialect) or is_loading_in_uwsgi():
                close_engine(
                    self._runtime.engine
                )  # the server may fork next. See `forbid_use_after_fork`
            self._is_prepared = True

    def prepare_for_enqueuing(
        self, connect: Callable[[], AbstractContextManager[Connection]]
    ) -> None:
        """Start up on PostgreSQL, for a caller that may hold the last connection of a pooler or a role.

        If the startup gets no connection soon, it continues in the background. The steps that
        enqueuing needs then run in the caller's transaction, which ``connect`` returns. They take
        no lock that another transaction could wait for.
        """
        if is_loading_in_uwsgi():
            self._prepare_on_own_connection()
            return
        self._runtime.registry.freeze()
        self._runtime.use_running_loop()
        attempt = self.attempts.get().run_in_background(self._prepare_on_own_connection)
        if attempt.has_succeeded_in_time():
            return
        with connect() as conn, self._runtime.framework.suspend_tenant_role(conn):
            migrations.check_privileges(conn, migrations.CORE)
            version = migrations.read_usable_schema(conn, migrations.CORE).version
            if version >= migrations.CORE.newest or not self.auto_migrate:
                self._open_within(conn)
                return
        attempt.wait()  # only the startup can create the tables

    def _open_within(self, conn: Connection) -> None:
        """Check the database and run the ``on_open`` callbacks in a transaction that may still roll back."""
        migrations.check_version(conn)
        if "app_context" not in vars(self._runtime):
            self._runtime.app_context = self._read_context(conn)
        startup_checks.check_database(self._runtime.app_context.on(conn), may_write=False)
        self._run_callbacks(self.on_open, conn)

    def prepare_within(self, conn: Connection, *, is_test: bool) -> None:
        """Start up inside the application's open transaction. Call ``mark_prepared`` once that has committed.

        A test's transaction never commits, so with ``is_test`` the release is not recorded.
        """
        migrations.check_version(conn)
        self._runtime.registry.freeze()
        self._runtime.app_context = self._read_context(conn)
        startup_checks.check_application(self._runtime.app_context.on(conn))
        self._run_callbacks(self.on_open, conn)
        if not is_test:
            self._run_callbacks(self.on_prepare, conn)

    def open_test_database(self, conn: Connection) -> AppConnection:
        """Prepare the database of a test's own session, in its transaction, which the test may roll back."""
        self._runtime.registry.freeze()
        if not migrations.read_usable_schema(conn, migrations.CORE).version:
            migrations.migrate_within(conn, migrations.CORE)
        db = self._read_context(conn).on(conn)
        for callback in self.on_open:
            callback(db, self._runtime.registry)
        return db

    def prepare_for_session(self, session: Session) -> None:
        """Start up before Landed writes through an application's session."""
        if self.is_prepared or self._runtime.framework.may_postpone_startup(session):
            return
        if is_postgres(self._runtime.engine.dialect):
            self.prepare_for_enqueuing(lambda: nullcontext(write_connection(session)))
        else:
            self.prepare()

    def mark_prepared(self) -> None:
        """Record that the startup is complete."""
        self._is_prepared = True

    def reset(self) -> None:
        """Make the next use repeat the startup."""
        self.is_open = False
        self._is_prepared = False
        self.release_problems = {}

    def _read_context(self, conn: Connection) -> AppContext:
        key = load_digest_key(None) or key_values.read_digest_key(conn)
        return AppContext(self._runtime.name, key, self._runtime.clock)

    def _run_callbacks(self, callbacks: list[StartupCallback], conn: Connection) -> None:
        for callback in callbacks:
            callback(self._runtime.app_context.on(conn), self._runtime.registry)

    @contextmanager
    def _closing_on_error(self) -> Iterator[None]:
        try:
            yield
        except BaseException:
            self._runtime.close()
            raise
