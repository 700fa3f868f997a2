"""Support for ``@landed.once`` functions that take aggregates instead of a session."""

from __future__ import annotations

import copy
import dataclasses
import inspect
import math
import re
import typing
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Annotated, Any, Final
from urllib.parse import quote, urlencode
from uuid import uuid4

import msgspec
from sqlalchemy import URL, Engine
from sqlalchemy.dialects.postgresql.psycopg import PGDialect_psycopg
from sqlalchemy.ext.asyncio import AsyncEngine

from landed._internal.annotations import signature_of
from landed._internal.errors import ConfigurationError, Rejected, is_final
from landed.db.engines import connect_arguments, sync_engine_of
from landed.idempotency.checks import hints_of
from landed.idempotency.guard import StoredResponse
from landed.idempotency.key_store import KeyStore
from landed.idempotency.models import IdempotencyError, RejectionReason
from landed.idempotency.once import OnceFunction, Options, Render, RenderError
from landed.idempotency.transaction import IdempotentRequest, Result
from landed.log.aggregates.base import Aggregate, from_dict, get_pending_events
from landed.log.aggregates.store import AggregateStore, ApplicationLog, Decision, Request

_ENCODE: Final = msgspec.msgpack.Encoder().encode
_DECODE: Final = msgspec.msgpack.Decoder(StoredResponse).decode

_DIALECT: Final[Any] = PGDialect_psycopg
NO_LOG: Final = (
    'Aggregates need a log. Pass its URL: Landed(..., log="postgresql://user@host/database").'
)
EXPECT_VERSION: Final = "expect_version"
"""An optional argument of every such function: the expected version of its first aggregate."""
_LIBPQ_NAMES: Final = {
    "database": "dbname",
    "ssl": "sslmode",
    **{name: name for name in ("host", "port", "user", "password", "passfile")},
    **{name: name for name in ("target_session_attrs", "krbsrvname", "gsslib", "service")},
}
"""The arguments of ``asyncpg.connect`` that libpq has too."""
_CLIENT_SIDE: Final = frozenset(
    {
        *("context", "autocommit", "prepare_threshold", "row_factory", "cursor_factory"),
        *("prepared_statement_cache_size", "prepared_statement_name_func", "command_timeout"),
        *("statement_cache_size", "max_cached_statement_lifetime", "max_cacheable_statement_size"),
        *("connection_class", "record_class"),
    }
)
"""Arguments of psycopg and asyncpg that do not affect where or how securely a connection is made."""
_SPECIAL: Final = re.compile(r"[\\\s]")

AsyncRenderError = Callable[[Exception], Awaitable[StoredResponse | None] | StoredResponse | None]


@dataclass(frozen=True, kw_only=True)
class AggregateFunction(OnceFunction):
    """A ``@landed.once`` function whose parameters include event-sourced aggregates.

    It runs again on fresh copies of them after a version conflict, so it must not perform I/O.
    """

    aggregates: Mapping[str, type[Aggregate]]
    """The parameters that are aggregates. Callers pass an id for each."""
    log: ApplicationLog
    return_type: Any
    """The function's return annotation."""

    @property
    def required_type(self) -> Any:
        """The type that a ``@landed.once`` function's stored response is decoded into on a retry.

        This is the function's return annotation, or None if the function returns an aggregate.
        """
        is_aggregate = isinstance(self.return_type, type) and issubclass(
            self.return_type, Aggregate
        )
        return None if is_aggregate else self.return_type

    @property
    def writes_events(self) -> bool:
        """Whether the function writes events to the log. Always true for this class."""
        return True

    @property
    def is_async(self) -> bool:
        """Whether to call the ``@landed.once`` function through ``run_async``. Always True.

        A function that takes aggregates runs on the asyncio loop that owns the log's connection.
        """
        return True

    def run(
        self,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: RenderError,
        *,
        is_retrying: bool = False,  # noqa: ARG002  # conflicts are always retried
    ) -> Result:
        """Call the ``@landed.once`` function from synchronous code, and return its result.

        A retry of the same request gets the stored result instead.
        """
        return self.log.run_sync(
            lambda store: self.execute(store, request, arguments, render, render_error)
        )

    async def run_async(
        self,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: AsyncRenderError,
        *,
        is_retrying: bool = False,  # noqa: ARG002
        before_run: Callable[[], None] | None = None,
    ) -> Result:
        """Run the function and return its result, or the stored result if the request is a retry.

        The function runs again after a version conflict. ``before_run`` is called before every run.
        """
        return await self.log.run(
            lambda store: self.execute(store, request, arguments, render, render_error, before_run)
        )

    async def find_response(self, request: IdempotentRequest) -> StoredResponse | None:
        """Return the response stored for a request's idempotency key, or None if there is none.

        The ``@landed.once`` function is not called.
        """

        async def decide_nothing(_aggregates: Mapping[str, Any]) -> Decision:
            return Decision(b"", is_rejection=True, is_final=False)

        lookup = Request(request.scope, request.key or "", request.fingerprint, {})
        stored, is_found = await self.log.run(lambda s: s.decide_once(lookup, decide_nothing))
        return _DECODE(stored) if is_found else None

    def value_of(self, response: StoredResponse) -> Any:
        """Convert a stored response back to the return value of the ``@landed.once`` function.

        If the function returns an aggregate, the value is a read-only instance.
        """
        if isinstance(self.return_type, type) and issubclass(self.return_type, Aggregate):
            return from_dict(self.return_type, super().value_of(response))
        return super().value_of(response)

    async def execute(
        self,
        store: AggregateStore,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: AsyncRenderError,
        before_run: Callable[[], None] | None = None,
    ) -> Result:
        """Run the function on the request's aggregates, and commit its events and response.

        The function runs again after a version conflict. If the idempotency key was already
        committed, return the stored response instead.
        """
        if request.expires_us is not None:
            raise IdempotencyError(
                RejectionReason.MALFORMED,
                (
                    "This route does not support the Landed-Expires header. Send the request "
                    "without it."
                ),
            )
        expected = arguments.get(EXPECT_VERSION)
        if expected is not None and all(one.name != EXPECT_VERSION for one in self.parameters):
            arguments = {name: value for name, value in arguments.items() if name != EXPECT_VERSION}

        async def decide(aggregates: Mapping[str, Any]) -> Decision:
            if before_run is not None:
                before_run()
            try:
                if expected is not None:
                    _check_expected_version(next(iter(aggregates.values())), int(expected))
                returned = self.function(**{**_copy_data(arguments), **aggregates})
                if inspect.isawaitable(returned):
                    returned = await returned
            except Exception as e:
                rendered = render_error(e)
                rejection = await rendered if inspect.isawaitable(rendered) else rendered
                if rejection is None:
                    raise
                is_stored = is_final(rejection.status) and not getattr(e, "retryable", False)
                return Decision(_ENCODE(rejection), is_rejection=True, is_final=is_stored)
            if returned is None:
                returned = next(iter(aggregates.values()))
            response = render(_to_serializable(returned))
            is_retryable = response.status >= 400 and not is_final(response.status)
            if response.status >= 500 or (
                is_retryable and not any(map(get_pending_events, aggregates.values()))
            ):
                return Decision(_ENCODE(response), is_rejection=True, is_final=False)
            return Decision(_ENCODE(response))

        named = {name: (kind, str(arguments[name])) for name, kind in self.aggregates.items()}
        # A request without a key is never retried, so it gets a unique one.
        command = Request(request.scope, request.key or str(uuid4()), request.fingerprint, named)
        stored, is_replayed = await store.decide_once(command, decide)
        return Result(_DECODE(stored), is_replayed)


def _copy_data(value: Any) -> Any:
    """Copy the containers and models in a function's arguments.

    The function may run again after a conflict, and must not see changes from its earlier run.
    """
    if type(value) in (list, tuple, set):
        return type(value)(map(_copy_data, value))
    if type(value) is dict:
        return {name: _copy_data(item) for name, item in value.items()}
    is_dataclass = dataclasses.is_dataclass(value) and not isinstance(value, type)
    if not (is_dataclass or hasattr(value, "model_fields_set")) or not hasattr(value, "__dict__"):
        return value
    if hasattr(value, "_sa_instance_state"):  # belongs to a session
        return value
    copied = copy.copy(value)
    vars(copied).update(_copy_data(dict(vars(value))))
    return copied


def _check_expected_version(aggregate: Aggregate, expected: int) -> None:
    if aggregate.version != expected:
        raise Rejected(
            "version_conflict",
            (
                "The aggregate was modified by another request. Its version is "
                f"{aggregate.version}, but version {expected} was expected."
            ),
            version=aggregate.version,
        )


def aggregates_of(function: Callable[..., Any]) -> dict[str, type[Aggregate]]:
    """Return the function's parameters that are annotated with an aggregate class."""
    hints = hints_of(function, include_extras=False)
    return {
        name: kind
        for name, kind in hints.items()
        if name != "return" and isinstance(kind, type) and issubclass(kind, Aggregate)
    }


def build_aggregate_function(
    keys: KeyStore, log: ApplicationLog, function: Callable[..., Any], options: Options
) -> AggregateFunction:
    """Inspect and validate a function that takes aggregates.

    Raises:
        ConfigurationError: An event cannot be stored, or the function also takes a session.
    """
    if options.get("fence") is not None:
        raise ConfigurationError(
            f"{function.__name__} takes an aggregate, which does not support fence=. Store the version in "
            "the aggregate and compare it in the function."
        )
    aggregates = aggregates_of(function)
    for kind in aggregates.values():
        kind.check()
    hints = hints_of(function)
    parameters = []
    for parameter in signature_of(function).parameters.values():
        annotation = hints.get(parameter.name, parameter.annotation)
        plain = typing.get_args(annotation)[0] if _is_annotated(annotation) else annotation
        if isinstance(plain, type) and plain.__name__ in ("Session", "AsyncSession"):
            raise ConfigurationError(
                f"{function.__name__} takes a session and an aggregate, which cannot be "
                "committed atomically. Take only one of them, or split the function in two."
            )
        if parameter.name in aggregates:
            more = typing.get_args(annotation)[1:] if _is_annotated(annotation) else ()
            annotation = Annotated[str, *more] if more else str
        parameters.append(parameter.replace(annotation=annotation))
    return_type = hints.get("return", inspect.Signature.empty)
    if return_type is type(None):
        return_type = next(
            iter(aggregates.values())
        )  # a function that returns None responds with this
    is_aggregate = isinstance(return_type, type) and issubclass(return_type, Aggregate)
    return AggregateFunction(
        store=keys,
        function=function,
        parameters=tuple(parameters),
        returns=dict[str, Any] if is_aggregate else return_type,
        **options,
        aggregates=aggregates,
        log=log,
        return_type=return_type,
    )


def default_log_url(engine: Engine | AsyncEngine | None) -> str | None:
    """Return the default event log URL for an application that did not pass ``log=``.

    With PostgreSQL, the log is stored in the application's database. With SQLite, it is stored in a
    separate file next to the database file.

    Returns:
        ``None`` if there is no engine, or if its database cannot hold a log.

    Raises:
        ConfigurationError: The engine has settings that the log's own connections cannot use.
    """
    if engine is None:
        return None
    source = sync_engine_of(engine)
    if source.dialect.name != "postgresql":
        return log_url_for(source.url)
    arguments = connect_arguments(source)
    if arguments is None or arguments[0] not in ([], [""]):
        raise _not_transferable("creator, async_creator or do_connect")
    is_asyncpg = source.dialect.driver == "asyncpg"
    return _libpq_url(_from_asyncpg(arguments[1]) if is_asyncpg else arguments[1])


def default_django_log_url(alias: str | None) -> str:
    """Return the URL of the log for a Django project, derived from its database settings.

    Raises:
        ConfigurationError: The database is neither SQLite nor PostgreSQL.
    """
    from landed.django.connection import database_url  # noqa: PLC0415  # optional

    found = log_url_for(database_url(alias))
    if found is None:
        raise ConfigurationError(NO_LOG)
    return found


def log_url_for(url: URL) -> str | None:
    """Derive the default event log URL from the URL of the application's database.

    Return None unless the URL is for SQLite or names a PostgreSQL database.
    """
    if url.get_backend_name() == "sqlite":
        path = url.database or ":memory:"
        return "memory:" if "memory" in path.partition(":")[2] else f"sqlite:///{quote(path)}-log"
    if url.get_backend_name() != "postgresql" or not url.database:
        return None  # unsupported database, or its name is only known to a connection hook
    return _libpq_url(_DIALECT().create_connect_args(url)[1])


def _from_asyncpg(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Translate the arguments of ``asyncpg.connect`` to libpq's."""
    translated: dict[str, Any] = {}
    for name, value in arguments.items():
        if value is None or name in _CLIENT_SIDE:
            continue
        if name == "ssl" and isinstance(value, bool):
            # True verifies the certificate and the host name against the system's authorities.
            verified = {"sslmode": "verify-full", "sslrootcert": "system"}
            translated |= verified if value else {"sslmode": "disable"}
        elif name == "server_settings":
            settings = (f"{setting}={text}" for setting, text in value.items())
            translated["options"] = " ".join("-c " + _SPECIAL.sub(r"\\\g<0>", s) for s in settings)
        elif name == "timeout":
            translated["connect_timeout"] = math.ceil(float(value))
        elif name in ("host", "port") and isinstance(value, list | tuple):
            translated[name] = ",".join(map(str, value))
        elif name in _LIBPQ_NAMES and isinstance(value, str | int):
            translated[_LIBPQ_NAMES[name]] = value
        else:
            raise _not_transferable(f"{name}={type(value).__name__}(...)")
    return translated


def _libpq_url(arguments: Mapping[str, Any]) -> str:
    options = {n: v for n, v in arguments.items() if v is not None and n not in _CLIENT_SIDE}
    user, password, name = [
        quote(str(options.pop(part, "")), "") for part in ("user", "password", "dbname")
    ]
    login = f"{user}:{password}@" if password else f"{user}@"
    return f"postgresql://{login}/{name}?{urlencode(options, quote_via=quote)}"


def _not_transferable(setting: str) -> ConfigurationError:
    return ConfigurationError(
        f"Aggregates are stored in a log that opens its own connections, and cannot use your engine's "
        f"setting: {setting}. Pass the log's URL with equivalent settings: "
        'Landed(..., log="postgresql://user@host/database?sslmode=verify-full&sslrootcert=ca.pem").'
    )


def _is_annotated(annotation: Any) -> bool:
    return typing.get_origin(annotation) is Annotated


def _to_serializable(returned: Any) -> Any:
    """Return the value with every aggregate in it converted to a dict."""
    if isinstance(returned, Aggregate):
        return returned.as_dict()
    if isinstance(returned, dict):
        return {name: _to_serializable(value) for name, value in returned.items()}
    if isinstance(returned, list | tuple):
        return [_to_serializable(value) for value in returned]
    return returned
