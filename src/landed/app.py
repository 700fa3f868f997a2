"""``Landed``, the application object: idempotent functions, registration, startup and shutdown."""

# The web frameworks are imported only by applications that use them.
# ruff: noqa: PLC0415

from __future__ import annotations

import asyncio
import logging
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    asynccontextmanager,
)
from datetime import timedelta, tzinfo
from functools import cached_property, partial
from importlib.util import find_spec
from types import EllipsisType
from typing import (
    TYPE_CHECKING,
    Any,
    Concatenate,
    Final,
    Literal,
    NamedTuple,
    ParamSpec,
    TypeVar,
    Unpack,
    overload,
)
from uuid import UUID
from weakref import WeakSet

from sqlalchemy import Engine
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session

from landed._internal.annotations import is_instance_of
from landed._internal.config import ENVIRON, is_django_project, log_exception
from landed._internal.errors import ConfigurationError
from landed._internal.keys import set_encryption_keys
from landed._internal.operators import check_auth
from landed._internal.process import run_coroutine
from landed.db.engines import check_worker_engine, watch_engine
from landed.effects import records
from landed.effects.declaration import ErrorTest
from landed.effects.effect import Effect
from landed.frameworks.views import find_attempt, find_key, protect
from landed.idempotency import records as key_records
from landed.idempotency.key_store import KeyStore
from landed.idempotency.keys import Key, full_name
from landed.idempotency.once import Caller, Route
from landed.idempotency.records import KeyStatus, Timing
from landed.idempotency.run import Call, run_in_session, split_session
from landed.inbox.broker import FromMessage, Inbox
from landed.inbox.source import Intake, OrderBy, Source
from landed.ops.metrics import MetricsCollector
from landed.ops.releases import record_release
from landed.ops.resolution import IncidentHook
from landed.ops.retention import policy_of
from landed.ops.worker import Worker, create_worker
from landed.outbox.topic import Topic
from landed.providers.brokers import create_reader, create_sink
from landed.worker import restores
from landed.worker.functions import LimitOptions, TaskOptions, stored_name
from landed.worker.jobs import Job, JobDecorator
from landed.worker.loops import GRACE_S
from landed.worker.registry import Registry
from landed.worker.runtime import Runtime, Secrets
from landed.worker.tenants import Tenants, choose_tenant

if TYPE_CHECKING:
    from pathlib import Path

    from fastapi import FastAPI
    from flask_sqlalchemy import SQLAlchemy
    from starlette.requests import Request
    from starlette.types import ASGIApp

    from landed.effects.api import Api
    from landed.idempotency.key_store import Database
    from landed.inbox.provider import Provider
    from landed.inbox.reader import Message, Reader
    from landed.outbox.sinks import Sink

F = TypeVar("F", bound=Callable[..., Any])
R = TypeVar("R")
P = ParamSpec("P")
D = TypeVar("D", AsyncSession, Session)
S = TypeVar("S", bound=Session)
A = TypeVar("A", bound=AsyncSession)

_HOUR_S: Final = 3_600.0
_DAY_S: Final = 86_400
_LOGGER: Final = logging.getLogger("landed")


def _check_periods(retention: object, response_ttl: object) -> None:
    if retention is not None and not (isinstance(retention, timedelta) and retention.days >= 1):
        raise ConfigurationError(
            f"retention must be a timedelta of at least 1 day, such as timedelta(days=30), not {retention!r}."
        )
    if not isinstance(response_ttl, timedelta | None):
        raise ConfigurationError(
            f"response_ttl must be a timedelta, such as timedelta(days=30), not {response_ttl!r}."
        )


def engine_of(database: object) -> Engine | AsyncEngine | None:
    """Return the engine of a sessionmaker, or the engine itself."""
    bind = getattr(database, "kw", {}).get("bind", database)
    return bind if isinstance(bind, Engine | AsyncEngine) else None


class Extension(NamedTuple):
    """An object of another package whose resources open and close with the application."""

    owner: object
    lifespan: Callable[[], AbstractAsyncContextManager[None]]
    """Entered around the application's own lifespan."""
    close: Callable[[], Awaitable[None]]


class Landed:
    """The application object, on which you register routes, webhooks, jobs and effects.

    Create it at import time; it opens no connection yet. Add it to FastAPI with
    ``landed.fastapi.install``, to Flask with ``landed.flask.init_app``, or to Django through
    ``INSTALLED_APPS``.

    Args:
        name: The application's name, 1 to 200 characters. It is part of every idempotency key, so
            it must not change after deployment.
        database: Your ``sessionmaker``, ``async_sessionmaker`` or engine, or Flask-SQLAlchemy's
            ``db``, on PostgreSQL or SQLite. Omit it with Django, and in an application that has only
            aggregates or ``run``.
        caller: A function that returns the current user, so that users never share idempotency
            keys. In FastAPI it is a dependency, in Django it takes the request, and in Flask it takes
            no arguments. It returns a str, int, UUID, an object with an ``id``, or a tuple of them.
            ``None`` results in a 401. Pass ``"anonymous"`` if all requests share one set of keys.
            Required for ``once`` and ``idempotency_key``.
        duplicate_wait: Seconds that a duplicate waits for the first call with its key, before it gets a 409.
        unknown_after: Seconds after which a request under ``once`` that has not ended is reported as
            unknown. Set it above the duration of your slowest route. No timeout lets a route start again.
        auto_migrate: Create missing tables on first use. With ``False``, run ``landed migrate
            --database URL`` before you start the application.
        response_ttl: How long stored responses are retained. Defaults to ``retention``.
            ``timedelta.max`` retains them permanently. Their keys stay, so a late retry is not executed again.
        encryption_keys: Keys that encrypt payloads and stored responses in your database. The first
            key encrypts, and all of them decrypt. Defaults to ``LANDED_ENCRYPTION_KEYS``. Without
            keys, nothing is encrypted.
        retention: How long events, jobs, effects and publications are stored after their work has
            finished; at least 1 day, and 14 days by default. A worker then deletes them, and keeps a
            small marker that detects duplicates. Startup fails if a provider retries deliveries or
            remembers idempotency keys for longer. See docs/guides/retention.md.
        worker_engine: An engine for the same database, whose settings and pool size Landed uses for
            its own connections (worker, webhook intake, migrations, dashboard). By default Landed
            opens a separate pool with the settings of the engine in ``database``.
        using: With Django, the alias in ``DATABASES`` with your rows and Landed's, if not ``"default"``.
        tenants: How to read and activate the current tenant. Work then runs as the tenant that
            enqueued it, and all keys are separate per tenant. See docs/guides/tenants.md.

    Raises:
        ConfigurationError: An argument is invalid. The message shows the fix.
    """

    def __init__(
        self,
        name: str,
        database: Database | SQLAlchemy = None,
        *,
        caller: Caller | None = None,
        duplicate_wait: float = 5.0,
        unknown_after: float = 60.0,
        auto_migrate: bool = True,
        response_ttl: timedelta | None = None,
        encryption_keys: Sequence[str] | None = None,
        retention: timedelta | None = None,
        worker_engine: Engine | AsyncEngine | None = None,
        using: str | None = None,
        tenants: Tenants | None = None,
    ) -> None:
        self._effects: dict[str, Effect[Any]] = {}
        self._jobs: dict[str, Job[Any]] = {}
        self._topics: dict[str, Topic] = {}
        set_encryption_keys(encryption_keys)
        if "alembic" in sys.modules:
            from landed.alembic import install_without_plugins

            install_without_plugins()
        self._flask_database = None
        if is_instance_of(database, "flask_sqlalchemy", "SQLAlchemy"):
            from landed.frameworks.flask.database import FlaskDatabase

            self._flask_database = FlaskDatabase(database, self._reopen)
            database = self._flask_database.sessions
        _check_periods(retention, response_ttl)
        if issubclass(type(database), str):
            raise ConfigurationError(
                f'Landed takes your sessionmaker or engine, not a URL. Write Landed("{name}", '
                "create_engine(url)). The URL of an event log goes to Store(landed, url)."
            )
        if using is not None and database is not None:
            raise ConfigurationError(
                f'using= names a Django database. Write Landed("{name}", using="{using}"), without a '
                "sessionmaker."
            )
        if database is None and worker_engine is not None:
            raise ConfigurationError(
                "worker_engine applies to webhooks, jobs and effects, which need your "
                f'database: Landed("{name}", sessionmaker(engine), ...).'
            )
        if (engine := engine_of(database)) is not None:
            watch_engine(engine)
            if worker_engine is not None:
                check_worker_engine(worker_engine, engine)
        self._retention = retention
        self._worker_engine = worker_engine
        self.name = name
        self._auto_migrate = auto_migrate
        self._response_ttl = response_ttl
        self._caller = caller
        self._timing = _checked_timing(duplicate_wait, unknown_after)
        self._database = database
        self.extensions: dict[str, Extension] = {}
        """The objects of other packages that open and close with the application, by name."""
        self._has_once = False
        self._is_running = False
        self._has_worker = True
        self._apps: WeakSet[FastAPI] = WeakSet()
        self._using = using
        self._tenants = tenants
        if is_django_project():
            from landed.frameworks.django.runtime import register

            register(self)

    @overload
    def once(self, function: F, /) -> F: ...
    @overload
    def once(
        self, /, *, caller: Caller | None = None, key: Literal["required", "optional"] = "required"
    ) -> Callable[[F], F]: ...
    def once(
        self, function: Any = None, /, *, caller: Caller | None = None, key: str = "required"
    ) -> Any:
        """Let a route start at most one time for each caller and key. Write it below the route's decorator.

        The key is committed first, and nothing in the route behaves differently. A retry that reaches the
        decorator gets the first response, even an error. After an unhandled exception or a crash, every retry
        gets 500 ``outcome_unknown``, until an operator releases or resolves the key. So this recovers a lost
        response, and never a failure. For that, use :meth:`run`. See docs/guides/once.md.

        Args:
            function: A route of FastAPI, Flask, Django, DRF or django-ninja, sync or async.
            caller: Overrides the application's ``caller``. Use ``"anonymous"`` on a public route.
            key: With ``"optional"``, a request without a key runs as it does without the decorator.

        Raises:
            ConfigurationError: An option is invalid, or the application has no ``caller`` or database.
        """
        if key not in ("required", "optional"):
            raise ConfigurationError(
                f'key= must be "required" or "optional", not {key!r}. For a key of your own, write '
                "landed.run_sync(function, Key.shared(...), db)."
            )
        who = self._choose_caller(caller)

        def decorate(found: Callable[..., Any], /) -> Any:
            if isinstance(found, type) or not callable(found):
                raise ConfigurationError(
                    f"@landed.once decorates a function or a method, not {found!r}. Pass options by "
                    'name, as in @landed.once(key="optional").'
                )
            _ = self.runtime  # its pool commits the keys, and its dashboard shows the unknown ones
            self._has_once = True
            name = full_name(found if hasattr(found, "__qualname__") else type(found))
            return protect(found, Route(self._key_store, name, who, key == "optional"))

        return decorate if function is None else decorate(function)

    def release(self, request: object = None, /) -> None:
        """Declare that a request under :meth:`once` has done nothing, so that a retry runs it again.

        Call it in the route or in an error handler, for example before a 429. It does nothing in other
        requests, or in FastAPI's handler for ``Exception``, which runs outside all middleware. In FastAPI
        and Django, pass the request.
        """
        if (attempt := find_attempt(request)) is not None:
            attempt.is_released = True

    def idempotency_key(self, request: object = None, /, *, caller: Caller | None = None) -> Any:
        """Return a request's ``Key`` for :meth:`run` or a command, which also identifies its caller and its content.

        In FastAPI, this returns a dependency: ``key: Key = landed.idempotency_key()``. In Flask, call
        it in the view. In Django, pass the request. The key is the ``Idempotency-Key`` header or, in
        Flask and Django, a form's hidden field. A retry must have the same method, host, path, query
        and body. Other headers are not compared.

        Args:
            request: With Django, the view's request.
            caller: Overrides the application's ``caller``. Use ``"anonymous"`` on a public route.

        Raises:
            KeyProblem: The request has no caller (401), or its key is missing or invalid (400).
            ConfigurationError: There is no ``caller`` or no request, or the route has ``once``.
        """
        return find_key(request, self._choose_caller(caller))

    def _choose_caller(self, given: Caller | None) -> Caller:
        caller: object = self._caller if given is None else given
        if callable(caller) or isinstance(caller, str):
            return caller
        raise ConfigurationError(
            "Landed must know the caller, so that one user never receives another's response. Write "
            'Landed(..., caller=current_user), or caller="anonymous" if callers are not told apart.'
        )

    def webhooks(
        self,
        provider: Provider,
        *,
        ignore: Iterable[str] = (),
        order_by: OrderBy | None = None,
        tenant: OrderBy | None = None,
        owner: str | None = None,
        max_body_bytes: int | None = None,
        rate_limit: float | None = None,
        max_event_age: timedelta | None = None,
        volatile: Iterable[str] = (),
        catch_up: timedelta | None = None,
    ) -> Source:
        """Receive a provider's webhooks at ``/landed/NAME``, and return a ``Source``.

        Register handlers with ``@source.on(…)``. Every event with a valid signature is stored.
        An event type that has no handler and is not in ``ignore`` opens one incident.

        Args:
            provider: The sender, such as ``Stripe()``. Its name, such as ``stripe``, is the source's.
                For a second endpoint, write ``Stripe(name="eu")``.
            ignore: Event types that need no handler, or patterns such as ``"invoice.*"``.
                A registered handler still runs if its type matches a pattern.
            order_by: The ordering key. Events with the same key are handled one at a time,
                in order of receipt, across all handlers. Pass a template over
                ``event.object``, such as ``"{customer}"``, or a function that takes the
                event and returns a ``str``, an ``int`` or a ``UUID``. A key of ``None``
                or JSON null means no ordering. The function runs before the event is
                stored, so ``event.receipt_id`` and ``event.received_us`` are not set.
                For ``CloudEvents``, it defaults to the ``partitionkey``.
            tenant: The event's tenant, given like ``order_by``. Required if the application has
                tenants. It sees only what the provider signs. An event without a valid tenant is quarantined.
            owner: The team or person named in this source's incidents and alerts.
            max_body_bytes: The maximum size of a request body. A larger body gets status
                413. Defaults to 1 MiB, or 25 MiB for GitHub.
            rate_limit: The maximum number of verified requests per second in each process.
                Further requests get status 429.
            max_event_age: The maximum age of an event, according to its signed timestamp.
                An older event gets status 400 and is not stored. The value must exceed
                the provider's retry period. By default, events of any age are accepted.
            volatile: Dotted paths in ``event.body`` that may differ between deliveries of one
                event, such as ``["meta.attempt"]``. Any other difference opens an incident.
            catch_up: How often a worker fetches missed events from the provider's event list, from
                one minute to one day. Only for Stripe. It needs ``NAME_API_KEY``.

        Raises:
            ConfigurationError: An option is invalid, or the name is already in use.
        """
        if isinstance(provider, type):
            raise ConfigurationError(
                f"Pass an instance, not the class: landed.webhooks({provider.__name__}())."
            )
        source = Source(
            self.intake,
            provider,
            ignore=ignore,
            order_by=order_by,
            tenant=tenant,
            owner=owner,
            max_body_bytes=max_body_bytes,
            rate_limit=rate_limit,
            max_event_age=max_event_age,
            volatile=volatile,
            catch_up=catch_up,
        )
        self.intake.add(source)
        return source

    def effect(
        self,
        api: Api | None = None,
        /,
        *,
        key: str | EllipsisType | None = ...,
        name: str | None = None,
        aliases: Iterable[str] = (),
        via: object = None,
        on_unknown: Literal["incident", "retry"] | None = None,
        retry_on: ErrorTest | None = None,
        fail_on: ErrorTest | None = None,
        stable_key: bool = False,
        order_by: str | None = None,
        version: str | None = None,
        latest_wins: bool = False,
        **limits: Unpack[LimitOptions],
    ) -> Callable[[Callable[Concatenate[Any, P], Any]], Effect[P]]:
        """Register an effect: a function that makes one write to an external system.

        The function's first argument is an httpx client: ``ApiClient`` for an ``async def``,
        and ``SyncApiClient`` for a ``def``. docs/guides/effects.md explains how Landed
        determines whether the write succeeded.

        Args:
            api: The provider, such as ``Stripe.api()``, ``Smtp()`` or ``Api(name, url)``.
            key: Required. With a template over the arguments, such as ``"{order}/{part}"``, the
                effect is executed only once for each key, permanently. With ``None``, every
                ``later`` creates an effect.
            name: Defaults to the function's name.
            aliases: Former names, oldest first. Work and keys stay stored under the oldest one.
            via: The SDK client that ``api.record`` returned, or a tuple of them. Its requests
                in this effect, and in its lookup, are recorded like those of the first argument.
            on_unknown: What to do if Landed cannot find out whether the write happened, as
                after a timeout. ``"incident"`` (at most once) leaves the decision to an
                operator. ``"retry"`` (at least once) runs the function again, for up to
                20 attempts. Required if the function uses neither its first argument nor
                ``via``. Otherwise the default is ``"incident"``.
            retry_on: Exception classes, or a function of the exception, that prove that
                nothing was executed. The effect is retried. A class matches neither its subclasses
                nor an exception with a 408 or 5xx status. Turn off the retries of an SDK
                that is not recorded, because its last error says nothing about earlier requests.
            fail_on: The same, for a permanent rejection. The effect fails, unless a class matches
                an exception with a status that the API retries, such as 401 or 429. Neither option
                overrides a lost response, or a recorded write that succeeded or may have.
            stable_key: Declare that the effect's key would be the same if the operation were repeated
                after a database restore, and is never reused for another operation. That is true of
                a provider's or client's id, but not of an id that your database or code generates.
                Such an effect keeps its idempotency key across a restore.
            order_by: A template such as ``"{user}"``. Effects of one ``Api`` with the same
                value are sent one after another, in commit order.
            version: A template such as ``"{revision}"`` that yields an integer. Effects are
                then ordered by this number instead of by commit. The provider must be
                able to reject old versions (a fence) or to block an idempotency key (a
                tombstone). See docs/guides/ordering.md.
            latest_wins: Let a newer effect overtake older ones, which are cancelled or
                rejected. The provider must be able to reject old versions (a fence).
            limits: ``retries`` (default 19), ``backoff`` (about 1 second), ``timeout`` (30
                seconds) and ``concurrency`` (that of the ``Api``). See
                :class:`LimitOptions`. If you set ``retries``, it also limits how often a
                write with an unknown outcome is resent. Otherwise resending continues
                within the provider's ``idempotency_ttl``.

        Raises:
            ConfigurationError: An option is invalid or cannot be applied. Also raised if
                the API supports idempotency keys, but the function never writes through the
                ``api`` client that sends them, or if Landed cannot observe the write and
                ``on_unknown`` is not set.
        """

        def declare(function: Callable[..., Any]) -> Effect[Any]:
            effect: Effect[Any] = Effect(
                self.runtime,
                function,
                api,
                name=stored_name(function, name, aliases),
                key=key,
                via=via,
                on_unknown=on_unknown,
                retry_on=retry_on,
                fail_on=fail_on,
                stable_key=stable_key,
                order_by=order_by,
                version=version,
                latest_wins=latest_wins,
                **limits,
            )
            self._register(effect)
            self._effects[effect.name] = effect
            if api is not None:
                self.runtime.secrets[api] = Secrets(api.load, api.use_fake, is_outbound=True)
            return effect

        if callable(api):
            raise ConfigurationError(
                '@landed.effect needs arguments. Write @landed.effect(api, key="{order}").'
            )
        return declare

    @overload
    def job(self, function: Callable[Concatenate[D, P], Any], /) -> Job[P]: ...
    @overload
    def job(self, function: Callable[P, Any], /) -> Job[P]: ...
    @overload
    def job(
        self,
        /,
        *,
        name: str | None = None,
        aliases: Iterable[str] = (),
        key: str | None = None,
        debounce: bool = False,
        cron: str | None = None,
        timezone: str | tzinfo | None = None,
        catch_up: bool | None = None,
        **options: Unpack[TaskOptions],
    ) -> JobDecorator: ...
    def job(
        self,
        function: Any = None,
        /,
        *,
        name: str | None = None,
        aliases: Iterable[str] = (),
        key: str | None = None,
        debounce: bool = False,
        cron: str | None = None,
        timezone: str | tzinfo | None = None,
        catch_up: bool | None = None,
        **options: Unpack[TaskOptions],
    ) -> Any:
        """Register a background job: a function that a worker runs in one database transaction.

        Args:
            function: The job's function. Its first parameter is the database session, unless you
                pass ``atomic=``.
            name: Defaults to the function's name.
            aliases: Former names, oldest first. Work and keys stay stored under the oldest one.
            key: A template over the arguments, such as ``"{order}/{part}"``. The job then runs
                only once for each key, permanently. By default, every ``later`` creates a job.
            debounce: Merge calls with equal arguments while a job with those arguments has not
                started. A later call creates a new job, which runs after the earlier one.
            cron: A five-field cron expression. The job then runs once per scheduled time
                across all workers. It may take that time as a ``datetime`` parameter.
            timezone: The time zone of ``cron``, such as ``"Europe/Berlin"``. Defaults to
                ``TIME_ZONE`` with Django, and otherwise to UTC.
            catch_up: Make up for every scheduled run that was missed while no worker was
                running, and not only for the latest. Defaults to whether the job takes that time.
            options: ``atomic`` (required if the function takes no session), ``retries`` (by default,
                for three days), ``backoff`` (about 1 second), ``timeout`` (30 seconds) and
                ``concurrency`` (across all workers). See :class:`TaskOptions`.

        Raises:
            ConfigurationError: An option or the function's signature is invalid.
        """

        def declare(found: Callable[..., Any]) -> Job[Any]:
            stored = stored_name(found, name, aliases)
            job: Job[Any] = Job(
                self.runtime,
                found,
                name=stored,
                key=key,
                debounce=debounce,
                cron=cron,
                timezone=timezone,
                catch_up=catch_up,
                options=options,
            )
            self._register(job)
            self._jobs[job.name] = job
            return job

        return declare if function is None else declare(function)

    def inbox(
        self,
        name: str,
        url_or_reader: str | Reader | None = None,
        *,
        decode: Callable[[Message], Any] | None = None,
        id: FromMessage | None = None,
        type: FromMessage | None = None,
        key: OrderBy | EllipsisType | None = ...,
        tenant: OrderBy | None = None,
        ignore: Iterable[str] = (),
        owner: str | None = None,
        max_body_bytes: int | None = None,
        volatile: Iterable[str] = (),
        options: Mapping[str, Any] | None = None,
    ) -> Inbox:
        """Receive messages from Kafka, RabbitMQ or NATS. Register handlers with ``@inbox.on(…)``.

        A worker stores each message before it acknowledges it, and handles it once, in order per key. A message
        that cannot be read is quarantined with its bytes. docs/guides/brokers.md has the details.

        Args:
            name: Part of each message's identity and of the consumer group, so it must not change.
            url_or_reader: ``kafka://HOST:PORT/TOPIC``, ``amqp://HOST/QUEUE``, ``nats://HOST/SUBJECT``, or your own
                :class:`landed.inbox.reader.Reader`. By default, the inbox ``orders`` reads ``ORDERS_URL`` at startup.
            decode: For Avro, Protobuf or another format: a function of the :class:`landed.inbox.Message`
                that returns its data. The other options and the handlers see the result. It is called
                several times for a message, and not for one whose content type is JSON. If it raises,
                the message is quarantined, or read again if a connection failed.
            id: The id of a message that is not a CloudEvent: a template over its JSON, such as ``"{event_id}"``,
                or a function of the :class:`landed.inbox.Message`. Such a message is quarantined without it.
            type: The type of such a message: a constant, a template or a function. Defaults to the AMQP type or
                routing key, or to the NATS subject.
            key: The ordering key, given like ``order_by`` of ``webhooks``, or ``None`` for any order. Defaults to the
                Kafka key, and then to the CloudEvents ``partitionkey``. A message that is not a CloudEvent and has
                no Kafka key needs it.
            tenant: The message's tenant, given like ``key``. Required if the application has tenants.
            ignore: Types that need no handler, or patterns such as ``"invoice.*"``.
            owner: The team or person named in the incidents about this inbox's messages.
            max_body_bytes: A larger message is quarantined. Defaults to 1 MiB.
            volatile: Dotted paths in the JSON that may differ between repeats of one message.
            options: Keyword arguments for the broker's client, such as ``ssl_context``.

        Raises:
            ConfigurationError: An argument is invalid. A missing or invalid URL is reported at startup.
        """
        if options is not None and not isinstance(url_or_reader, str | None):
            raise ConfigurationError(
                f"Inbox {name}: options= does not apply to a reader object, only to a broker "
                "URL. Remove options=."
            )
        inbox = Inbox(
            self.intake,
            name,
            url_or_reader,
            connect=partial(create_reader, f"Inbox {name}", options),
            id=id,
            type=type,
            key=key,
            tenant=tenant,
            ignore=ignore,
            owner=owner,
            max_body_bytes=max_body_bytes,
            decode=decode,
            volatile=volatile,
        )
        self.intake.add(inbox)
        self.runtime.secrets[inbox] = Secrets(inbox.load, inbox.use_fake, is_outbound=True)
        return inbox

    def outbox(
        self,
        name: str,
        url_or_sink: str | Sink | None = None,
        *,
        secret: str | Sequence[str] | None = None,
        on_failure: Literal["block", "skip"] = "block",
        options: Mapping[str, Any] | None = None,
        **limits: Unpack[LimitOptions],
    ) -> Topic:
        """Create a transactional outbox. ``topic.publish(db, type, data)`` sends a message after the commit.

        Args:
            name: Stored with each message, so it must not change after deployment.
            url_or_sink: ``kafka://HOST:PORT/TOPIC``, ``amqp://HOST/EXCHANGE``, ``nats://HOST/SUBJECT``, an HTTP URL
                that receives CloudEvents signed as Standard Webhooks, or your own
                :class:`landed.outbox.sinks.Sink`. By default, the outbox ``stock`` reads ``STOCK_URL`` at startup.
            secret: The ``whsec_…`` signing secret for HTTP, or several during a rotation. By default,
                ``STOCK_SECRET`` and ``STOCK_SECRET_OLD``.
            on_failure: What a message that cannot be delivered does to later messages with its key.
                ``"block"`` holds them until an operator resolves the incident. ``"skip"`` discards the
                message, opens an incident, and continues.
            options: Keyword arguments for the broker's client, such as ``ssl_context``. For HTTP,
                ``verify``, ``proxy``, ``trust_env``, ``transport`` and ``http``, as for :class:`landed.Api`.
            limits: ``retries`` (39), ``backoff`` (about 1 second), ``timeout`` (20 seconds) and
                ``concurrency`` (across all workers. Without it, each runs 16, or 1 for a synchronous sink).

        Raises:
            ConfigurationError: An argument is invalid. A missing URL or secret is reported at startup.
        """
        topic = Topic(
            self.runtime,
            name,
            url_or_sink,
            secret=secret,
            on_failure=on_failure,
            limits=limits,
            options=options,
            connect=partial(create_sink, f"Outbox {name}", options),
        )
        self.runtime.check_not_started(name)
        if self._topics.setdefault(name, topic) is not topic:
            raise ConfigurationError(f"Outbox {name} is declared twice. Rename one of them.")
        self.runtime.declarations.append(topic.declare)
        self.runtime.secrets[topic] = Secrets(topic.load, topic.use_fake, is_outbound=True)
        return topic

    def _register(self, function: Effect[Any] | Job[Any]) -> None:
        name = function.name
        self.runtime.check_not_started(name)
        if name in self._effects or name in self._jobs:
            raise ConfigurationError(
                f"Two functions are called {name}. Jobs and effects need unique names. Pass a "
                "different name= to one of the decorators."
            )
        self.runtime.declarations.append(function.declare)

    def on_incident(self, function: F) -> F:
        """Register a function that a worker calls for a new incident, for example to page an operator.

        It is called at the first, tenth, hundredth (and so on) occurrence of one cause, and is
        retried if it raises.

        Args:
            function: A ``def`` or ``async def`` that takes the incident as a dict, in the format of
                ``landed incidents list --json``.
        """
        self.runtime.check_not_started(getattr(function, "__name__", repr(function)))
        hook = IncidentHook(self.runtime, function)
        self.runtime.declarations.append(lambda registry: registry.alert_sinks.append(hook))
        return function

    def _reopen(self) -> None:
        if self._has_runtime:
            self.intake.discard()
            self.runtime.reopen()

    def key_status(self, key: str, *, caller: object) -> KeyStatus:
        """Return the state of a caller's idempotency key, and its stored response. This call blocks.

        The state is never ``ABSENT`` while a request with the key is running.

        Args:
            key: The value of the ``Idempotency-Key`` header.
            caller: What ``caller`` returns for that request, or ``"anonymous"``.

        Raises:
            KeyProblem: The key is invalid.
            StorageError: The database failed.
        """
        operation = self._key_store.operation_of(key, caller)
        return self._key_store.commit_sync(partial(key_records.key_status, operation=operation))

    def tombstone(self, key: str, *, caller: object) -> KeyStatus:
        """Block an unused key permanently, so that a delayed request with it gets a 410. This call blocks.

        If a request races with it, exactly one of them wins. Only the states ``TOMBSTONED`` and
        ``REJECTED`` prove that nothing was executed. The arguments are those of :meth:`key_status`.
        """
        operation = self._key_store.operation_of(key, caller)
        return self._key_store.commit_sync(partial(key_records.tombstone, operation=operation))

    @overload
    async def run(
        self,
        function: Callable[Concatenate[A, P], Awaitable[R]],
        key: Key,
        db: A | async_scoped_session[A],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> R: ...
    @overload
    async def run(
        self, function: Callable[P, R], key: Key, /, *args: P.args, **kwargs: P.kwargs
    ) -> R: ...
    async def run(
        self, function: Callable[..., Any], key: Key, /, *args: Any, **kwargs: Any
    ) -> Any:
        """Call ``function(db, ...)`` in one transaction with its key, so that a retry recovers any failure.

        1. The key, the function's writes and its return value commit together, and a retry gets that value
           without running the function.
        2. If the function raises ``Rejected``, its writes are discarded, and every retry raises the same.
        3. After any other exception, or a crash before the commit, nothing is committed and a retry runs
           the function again. If the commit itself fails, retry to learn the outcome.
        4. ``run`` ends the transaction of ``db``, and the function must not. Earlier writes commit with it
           on every retry, and are lost if it raises. So put all the work in the function.

        With Django, there is no ``db``. The function is a ``def``, and runs in an ``atomic()`` block that
        commits with your outermost one. See docs/guides/run.md.

        Args:
            function: An ``async def`` whose return value survives JSON as its annotated type, in 1 MiB.
            key: From :meth:`idempotency_key`, which is good for one call, or from ``Key.shared``.
            args: An ``AsyncSession``, and the function's other arguments. With a shared key, those
                must be plain data, because a retry is recognized by them.
            kwargs: The function's keyword arguments.

        Returns:
            The first call's value, decoded from its stored form.

        Raises:
            Rejected: The function has rejected this call or the first one.
            KeyProblem: The key is in use (409), was used for something else (422) or is blocked (410),
                or the database is busy (503). It does not say that the operation failed.
            ConfigurationError: The function commits, or its result cannot be stored. Nothing is saved.
        """
        db, args = split_session(args)
        if isinstance(db, AsyncSession):
            call = Call(self._key_store, function, key, args, kwargs, db)
            return await db.run_sync(lambda session: run_in_session(call, session, is_async=True))
        if db is not None or not self._key_store.uses_orm:
            raise ConfigurationError(
                "landed.run takes an AsyncSession after the key: `await landed.run(function, key, db, "
                "...)`. With a Session, write landed.run_sync(function, key, db, ...)."
            )
        from asgiref.sync import sync_to_async

        return await sync_to_async(self.run_sync)(function, key, *args, **kwargs)

    @overload
    def run_sync(
        self,
        function: Callable[Concatenate[S, P], R],
        key: Key,
        db: S | scoped_session[S],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> R: ...
    @overload
    def run_sync(
        self, function: Callable[P, R], key: Key, /, *args: P.args, **kwargs: P.kwargs
    ) -> R: ...
    def run_sync(self, function: Callable[..., Any], key: Key, /, *args: Any, **kwargs: Any) -> Any:
        """Call a ``def`` with a ``Session`` like :meth:`run`, and block.

        With Django's ORM there is no session. With Flask-SQLAlchemy, it defaults to ``db.session``.
        """
        store, (db, args) = self._key_store, split_session(args)
        if db is None and self._key_store.uses_orm:
            return store.run_implicitly(Call(store, function, key, args, kwargs))  # type: ignore[attr-defined]
        if db is None and self._flask_database is not None:
            db = self._flask_database.current_session()
        if not isinstance(db, Session):
            raise ConfigurationError(
                "landed.run_sync takes a Session after the key: landed.run_sync(function, key, db, ...). "
                "With an AsyncSession, write `await landed.run(function, key, db, ...)`."
            )
        return run_in_session(Call(store, function, key, args, kwargs, db), db)

    @overload
    def fence(
        self, db: AsyncSession | async_scoped_session[Any], resource: str, version: int, /
    ) -> Awaitable[None]: ...
    @overload
    def fence(self, db: Session | scoped_session[Any], resource: str, version: int, /) -> None: ...
    @overload
    def fence(self, resource: str, version: int, /) -> None: ...
    def fence(self, *args: Any) -> Any:
        """Reject an update that arrives out of order. Call it first in a function for :meth:`run`.

        Write ``landed.fence(db, f"account/{account}", version)``, with ``await`` for an ``AsyncSession``
        and without ``db`` in Django. The version, from 0 to 2**63 - 1, commits with the function's writes.
        All callers of a tenant share a resource's name.

        Raises:
            Rejected: This version, or a higher one, has been applied (412 ``fenced``).
        """
        db, args = split_session(args)
        if (db is None) != self._key_store.uses_orm:
            raise ConfigurationError(
                "Write landed.fence(db, resource, version). With Django's ORM, omit db."
            )
        return self._key_store.fence(db, *args[db is not None :])

    def for_tenant(self, tenant: str | int | UUID) -> AbstractContextManager[None]:
        """Return a context manager in which enqueued work and keys belong to ``tenant``.

        Use it in cron jobs, scripts and tests. It overrides ``Tenants(current=...)``. It does not
        call ``activate``, so your own queries in the block are not affected.

        Raises:
            ConfigurationError: The application has no ``tenants``, or the name is invalid.
        """
        if self._tenants is None:
            raise ConfigurationError("for_tenant needs Landed(..., tenants=Tenants(...)).")
        return choose_tenant(self._tenants, tenant)

    @cached_property
    def _key_store(self) -> KeyStore:
        if self._database is None and is_django_project():
            from landed.frameworks.django.key_store import DjangoKeyStore

            store: KeyStore = DjangoKeyStore(
                self.name, self._using or "default", lambda: self.runtime
            )
        else:
            store = KeyStore(
                self.name, self._database, lambda: self.runtime, auto_migrate=self._auto_migrate
            )
        store.tenants, store.timing = self._tenants, self._timing
        ttl = self._retention if self._response_ttl is None else self._response_ttl
        store.response_ttl = store.response_ttl if ttl is None else ttl
        if (flask_database := self._flask_database) is not None:
            store.scoped = flask_database.current_session
        return store

    async def purge_responses(self, older_than: timedelta) -> int:
        """Erase the responses stored for idempotent requests, if older than ``older_than``.

        Return the number of responses erased. The idempotency keys are retained, so a late retry is not
        executed again, but it no longer receives the original response body.
        """
        return await self._key_store.purge_responses(older_than)

    @asynccontextmanager
    async def _expiring_responses(self) -> AsyncIterator[None]:
        """Erase expired responses every hour, while the block runs."""
        erasing = asyncio.create_task(self._erase_every_hour())
        try:
            yield
        finally:
            erasing.cancel()
            await asyncio.wait([erasing])

    async def _erase_every_hour(self) -> None:
        if self._response_ttl is None:  # requests erase responses too, so startup can skip it
            await asyncio.sleep(_HOUR_S)
        while True:
            try:
                await self.purge_responses(self._key_store.response_ttl)
            except Exception as e:  # noqa: BLE001
                log_exception(
                    _LOGGER, e, "Expired responses could not be erased. Retrying in an hour."
                )
            await asyncio.sleep(_HOUR_S)

    async def close(self) -> None:
        """Close Landed's connections.

        This is optional at process exit, because all results are already committed.
        """
        await self._close_runtime()
        for extension in self.extensions.values():
            await extension.close()

    def close_sync(self) -> None:
        """Close Landed's connections. This is the blocking form of ``close``."""
        run_coroutine(self.close())

    async def _close_runtime(self) -> None:
        if self._has_runtime:
            await self.intake.close()
            for api in {effect.api for effect in self._effects.values() if effect.api}:
                await api.pools.aclose()
            await asyncio.to_thread(self.runtime.close)

    async def start(self) -> None:
        """Load secrets, validate the registered functions, and create missing tables.

        This does not start a worker.

        Raises:
            ConfigurationError: A secret is missing, or a registered function is misconfigured.
            StorageError: The database failed.
        """
        if self.runtime.is_rebound:  # a lifespan that creates the engine has run again
            await asyncio.to_thread(self._reopen)
        self.runtime.load_secrets(ENVIRON)
        policy_of(self.runtime.registry)
        await self.runtime.off_loop(self.runtime.prepare)
        for follower in self.runtime.followers:
            await follower.start()

    def worker(
        self,
        *,
        queues: Iterable[str] | None = None,
        concurrency: int | None = None,
        grace_s: float = GRACE_S,
    ) -> Worker:
        """Create a background worker for event handlers, jobs and external calls (effects).

        Call ``Landed.start`` first. Then use the worker's ``run`` and ``stop`` methods.
        ``Landed.lifespan`` does these steps for you.

        Args:
            queues: The names of the queues to process, as in ``landed worker --queues``.
                Defaults to all queues.
            concurrency: The maximum number of handlers and jobs that run at once. It also limits
                the concurrent calls to each external API.
            grace_s: Seconds to wait for running work to finish after ``stop`` is called.
        """
        return create_worker(self.runtime, queues=queues, concurrency=concurrency, grace_s=grace_s)

    @asynccontextmanager
    async def lifespan(self, app: object = None) -> AsyncIterator[None]:
        """Start Landed and its background worker, and stop both when the ``async with`` block ends.

        With FastAPI, ``install`` does this for you.

        Args:
            app: A FastAPI application whose idempotent routes are validated first.

        Raises:
            ConfigurationError: A secret is missing, or a route, handler or job is misconfigured.
        """
        if is_instance_of(app, "starlette", "Starlette") and find_spec("fastapi"):
            from landed.frameworks.fastapi.routes import check_app

            check_app(app)
        if self._is_running:  # an application may use both this and install()
            yield
            return
        async with AsyncExitStack() as stack:
            self._is_running = True
            stack.callback(setattr, self, "_is_running", False)
            for extension in self.extensions.values():
                await stack.enter_async_context(extension.lifespan())
            if not self._auto_migrate and (self._has_once or self._caller is not None):
                await self._key_store.check_tables()
            if self._has_runtime and not self.runtime.is_in_harness:
                stack.push_async_callback(self._close_runtime)
            if self._has_work and not self.runtime.is_in_harness:
                await self.start()
                if self._has_worker:
                    worker = self.worker()
                    running = asyncio.create_task(worker.run(), name="landed worker")
                    stack.push_async_callback(lambda: running)
                    stack.callback(worker.stop)
            await stack.enter_async_context(self._expiring_responses())
            self._key_store.loop = asyncio.get_running_loop()
            stack.callback(setattr, self._key_store, "loop", None)
            yield

    def asgi(
        self,
        *,
        auth: Callable[[Request], object] | None = None,
        only: Literal["webhooks", "dashboard"] | None = None,
        queues: Sequence[str | Path] = (),
    ) -> ASGIApp:
        """Create the ASGI application for the webhook endpoints and the dashboard.

        ``install`` mounts it for you. To mount it yourself, write ``app.mount("/landed", landed.asgi())``.

        Args:
            auth: Takes the request, and returns ``Operator(name)`` to grant access. Any other result
                gets a 403. Without it, the dashboard is closed.
            only: Serve only ``"webhooks"`` or only the ``"dashboard"``, for example to keep the
                dashboard on an internal port.
            queues: Paths of ``landed.log.DeviceQueue`` files on this machine. The dashboard
                lists their blocked events.
        """
        from landed.dashboard import Dashboard

        check_auth(auth)
        return Dashboard(self.intake, auth=auth, only=only, queues=queues)

    def metrics_collector(self) -> MetricsCollector:
        """Return a collector of Landed's metrics, for your own ``prometheus_client`` registry.

        Each scrape reads the database, and blocks for at most five seconds. All processes report the
        same values. See docs/guides/monitoring.md.

        In an application that has only ``run``, this call also enables counting and the
        endpoints under ``/landed``, and makes Landed's other tables necessary. Call it at import time.

        Raises:
            ConfigurationError: The application has no database.
        """
        return MetricsCollector([self.runtime])

    @cached_property
    def runtime(self) -> Runtime:
        """The internal object that holds the handlers, jobs, effects and their connection pool.

        :meta private:
        """
        sessions = self._key_store.sessions
        options: dict[str, Any] = {
            "auto_migrate": self._auto_migrate,
            "worker_engine": self._worker_engine,
            "tenants": self._tenants,
        }
        runtime: Runtime
        if self._flask_database is not None:
            from landed.frameworks.flask.database import FlaskRuntime

            runtime = FlaskRuntime(self.name, self._flask_database, **options)
        elif is_django_project():
            from landed.frameworks.django.runtime import create_runtime

            runtime = create_runtime(self, sessions, options)
        elif sessions is None:
            raise ConfigurationError(
                "@landed.once, webhooks, jobs, effects and outboxes need your sessionmaker. Write "
                f'Landed("{self.name}", sessionmaker(engine)). In a Django project, set '
                "DJANGO_SETTINGS_MODULE instead."
            )
        else:
            runtime = Runtime(self.name, sessions, **options)
        self._key_store.runtime = runtime
        runtime.declarations.append(self._declare_settings)
        runtime.on_open.append(records.register_all)
        runtime.on_prepare.append(
            lambda db, _: restores.check_at_startup(db, is_detecting=not runtime.is_dev)
        )
        runtime.on_prepare.append(partial(record_release, runtime))
        return runtime

    @cached_property
    def intake(self) -> Intake:
        """The internal object that verifies and stores incoming webhooks and broker messages.

        :meta private:
        """
        return Intake(self.runtime)

    def _declare_settings(self, registry: Registry) -> None:
        registry.retention_s = self._retention.total_seconds() if self._retention else None

    @property
    def _has_database(self) -> bool:
        given = self._flask_database, self._key_store.sessions
        return any(one is not None for one in given) or is_django_project()

    @property
    def _has_runtime(self) -> bool:
        return "runtime" in vars(self)

    @property
    def _has_work(self) -> bool:
        """Whether anything is registered that a worker runs. Idempotent routes need none."""
        return self._has_runtime and bool(self.runtime.declarations[1:] or self.runtime.followers)


def _checked_timing(duplicate_wait: float, unknown_after: float) -> Timing:
    for name, seconds in (("duplicate_wait", duplicate_wait), ("unknown_after", unknown_after)):
        if type(seconds) not in (int, float) or not 0 <= seconds <= _DAY_S:
            raise ConfigurationError(f"{name} must be from 0 to 86400 seconds, not {seconds!r}.")
    return Timing(duplicate_wait, unknown_after)
