"""Commands: ``@landed.once`` functions that change aggregates instead of tables."""

from __future__ import annotations

import asyncio
import copy
import inspect
import sys
import typing
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial
from types import NoneType, UnionType
from typing import Annotated, Any, Final, NamedTuple
from uuid import uuid4

import msgspec
from sqlalchemy.util import await_only, greenlet_spawn

from landed._internal.annotations import signature_of
from landed._internal.errors import PROBLEM_TYPE, ConfigurationError, Rejected, is_final
from landed._internal.process import running_loop
from landed.aggregates.table_writes import TableWriteError, forbid_table_writes
from landed.idempotency.checks import hints_of
from landed.idempotency.guard import StoredResponse
from landed.idempotency.key_store import KeyStore, name_of
from landed.idempotency.models import IdempotencyError, RejectionReason
from landed.idempotency.once import OnceFunction, Options, Render, RenderError
from landed.idempotency.transaction import IdempotentRequest, Result
from landed.log.aggregates.base import Aggregate, Presence, check_presence
from landed.log.aggregates.records import Address
from landed.log.aggregates.store import (
    AggregateStore,
    ApplicationLog,
    CallBack,
    Decision,
    Request,
)
from landed.log.aggregates.unit import UnitOfWork
from landed.log.aggregates.values import Load, build_loader, encode
from landed.worker.functions import session_class
from landed.worker.tenants import choose_tenant
from landed.worker.transactions import check_outside_projection

_ENCODE: Final = msgspec.msgpack.Encoder().encode
_DECODE: Final = msgspec.msgpack.Decoder(StoredResponse).decode

EXPECT_VERSION: Final = "expect_version"
"""An optional argument of every command: the expected version of its first aggregate."""
CORRELATION_ID: Final = "correlation_id"
"""An optional argument of ``landed.run`` for every command."""
_CORRELATION_HEADERS: Final = ("x-correlation-id", "x-request-id")
_CORRELATION_MAX: Final = 200
"""Characters. Each event stores the id, and a client chooses it."""
_CREDENTIAL_HEADERS: Final = ("authorization", "api-key", "apikey", "token", "secret")
_CREDENTIAL_MIN: Final = 16
"""Characters. Tests often send a user's name as the token."""
_RECORD_MARKS: Final = (
    "__dataclass_fields__",
    "__attrs_attrs__",
    "__struct_fields__",
    "model_fields_set",
)
_THREADS: Final = ThreadPoolExecutor(40, "landed-command")
"""Not the framework's, because all of those could be waiting for a lock that the command holds."""

AsyncRenderError = Callable[[Exception], Awaitable[StoredResponse | None] | StoredResponse | None]
Wait = Callable[[Awaitable[Any]], Any]


class AggregateParameter(NamedTuple):
    """A command's parameter that receives aggregates. Callers pass ids."""

    kind: type[Aggregate]
    presence: Presence | None = None
    is_list: bool = False
    is_optional: bool = False
    default: Any = None

    @property
    def id_type(self) -> Any:
        """The annotation under which a web framework reads the parameter from the request."""
        kind: Any = list[str] if self.is_list else str
        return kind | None if self.is_optional else kind


@dataclass(frozen=True, kw_only=True)
class AggregateFunction(OnceFunction):
    """A command: a ``@landed.once`` function that changes event-sourced aggregates.

    It runs again on fresh copies of them after a version conflict, so it must have no side effects.
    """

    aggregate_parameters: Mapping[str, AggregateParameter]
    log: ApplicationLog
    load_result: Load | None
    """Restores the return value from JSON, if its annotation contains an aggregate class."""
    return_type: Any

    @property
    def required_type(self) -> Any:
        """The return annotation. ``returns`` has a dict in place of an aggregate class."""
        return self.return_type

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

    def http_request(
        self, caller: object, headers: Iterable[tuple[str, str]], *args: Any, **options: Any
    ) -> IdempotentRequest:
        """Return an HTTP request's identity, with the caller and correlation id that its events store."""
        lines = [(name.lower(), value) for name, value in headers]
        request = super().http_request(caller, lines, *args, **options)
        _check_not_credential(caller, lines)
        found = (
            value for wanted in _CORRELATION_HEADERS for name, value in lines if name == wanted
        )
        return _with_origin(request, caller, next(found, None))

    def direct_request(
        self, key: object, arguments: Mapping[str, Any], caller: object = None
    ) -> IdempotentRequest:
        """Return a direct call's identity, with the caller and correlation id that its events store."""
        values = {
            name: _to_ids(value) if name in self.aggregate_parameters else value
            for name, value in arguments.items()
            if name != CORRELATION_ID or self.has_parameter(name)  # a retry may have another
        }
        request = super().direct_request(key, values, caller)
        return _with_origin(request, caller, arguments.get(CORRELATION_ID))

    def has_parameter(self, name: str) -> bool:
        """Return whether the function has a parameter with this name."""
        return any(one.name == name for one in self.parameters)

    def run(
        self,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: RenderError,
        *,
        is_retrying: bool = False,  # noqa: ARG002  # conflicts are always retried
        before_run: Callable[[], None] | None = None,
    ) -> Result:
        """Run the command and return its result, or the stored result if the request is a retry.

        It runs on the calling thread, where it can read through the request's database connection.
        """
        call = CommandCall(self, request, arguments, render, render_error, before_run)
        return self.log.run_sync_with_callbacks(call.execute)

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
        """Run the command on the log's event loop, or on a thread if it is a route and a ``def``.

        Only routes pass ``before_run``, which is called before every run.
        """
        call = CommandCall(self, request, arguments, render, render_error, before_run)
        if before_run is None or inspect.iscoroutinefunction(self.function):
            return await self.log.run(call.execute)
        return await self.log.run(partial(call.execute, call_back=_run_in_thread))

    async def find_response(self, request: IdempotentRequest) -> StoredResponse | None:
        """Return the response stored for a request's idempotency key, or None if there is none.

        The ``@landed.once`` function is not called.
        """

        async def decide_nothing(_unit: UnitOfWork) -> Decision:
            return Decision(b"", is_rejection=True, is_final=False)

        lookup = Request(request.scope, request.key or "", request.fingerprint, (), self.log.locate)
        stored, is_found = await self.log.run(lambda s: s.decide_once(lookup, decide_nothing))
        return _DECODE(stored) if is_found else None

    def _render(self, returned: Any) -> StoredResponse:
        if self.load_result is None:
            return super()._render(returned)
        try:
            response = StoredResponse(200, encode(returned))
            self.value_of(response)
        except (TypeError, ValueError) as e:
            raise ConfigurationError(
                f"The result of {self.function.__name__} cannot be stored as JSON and read back as its "
                f"return annotation, so nothing was saved. Fix the value or the annotation: {e}"
            ) from e
        return response

    def value_of(self, response: StoredResponse) -> Any:
        """Convert a stored response back to the command's return value. Aggregates are read-only."""
        if self.load_result is None or not response.body or response.content_type == PROBLEM_TYPE:
            return super().value_of(response)
        return self.load_result(msgspec.json.decode(response.body))


class CommandCall:
    """One request to a command. Create it in the caller's context, which determines the tenant.

    Raises:
        Rejected: An id is blank, two parameters name one aggregate, or a header is not supported.
        ConfigurationError: An id has the wrong type, or the tenant is missing.
    """

    def __init__(
        self,
        command: AggregateFunction,
        request: IdempotentRequest,
        arguments: Mapping[str, Any],
        render: Render,
        render_error: AsyncRenderError,
        before_run: Callable[[], None] | None = None,
    ) -> None:
        check_outside_projection("run a command")
        if request.expires_us is not None:
            raise IdempotencyError(
                RejectionReason.MALFORMED,
                "This route does not support the Landed-Expires header. Send the request without it.",
            )
        self._command, self._request = command, request
        self._render, self._render_error, self._before_run = render, render_error, before_run
        self._table_write: TableWriteError | None = None
        self._tenant = command.log.find_tenant()
        self._expected_version = arguments.get(EXPECT_VERSION)
        self._named = {
            name: self._locate(name, parameter, arguments.get(name, parameter.default))
            for name, parameter in command.aggregate_parameters.items()
        }
        self._arguments = {
            name: value
            for name, value in arguments.items()
            if name not in self._named
            and (name not in (EXPECT_VERSION, CORRELATION_ID) or command.has_parameter(name))
        }
        # A list may repeat an id. Two parameters may not, as in a transfer from a card to itself.
        self._addresses = [
            one for some in self._named.values() for one in dict.fromkeys(some or ())
        ]
        if len(set(self._addresses)) < len(self._addresses):
            raise Rejected(
                "duplicate_aggregate", "The request names the same aggregate twice.", status=422
            )

    def _locate(self, name: str, parameter: AggregateParameter, ids: Any) -> list[Address] | None:
        if ids is None and parameter.is_optional:
            return None
        if parameter.is_list and not isinstance(ids, list | tuple):
            raise ConfigurationError(
                f"The argument {name} of {self._command.function.__name__} must be a list of ids, not "
                f"{type(ids).__name__}."
            )
        locate = self._command.log.locate
        return [locate(parameter.kind, id) for id in (ids if parameter.is_list else [ids])]

    async def execute(self, store: AggregateStore, call_back: CallBack | None = None) -> Result:
        """Run the command and commit its events and response, or return the stored response.

        With ``call_back``, the command runs on the caller's thread.
        """

        async def decide(unit: UnitOfWork) -> Decision:
            decision: Decision
            if call_back is None:  # in a greenlet, so that a `def` can wait for an aggregate
                decision = await greenlet_spawn(self._decide, unit, await_only)
            else:
                decision = await call_back(partial(self._decide, unit, partial(_block, unit.loop)))
            return decision

        identity = self._request
        request = Request(
            identity.scope,
            identity.key or str(uuid4()),  # a request without a key is never retried
            identity.fingerprint,
            self._addresses,
            self._command.log.locate,
            identity.caller,
            identity.correlation_id,
            self._command.log,
        )
        stored, is_replayed = await store.decide_once(request, decide)
        return Result(_DECODE(stored), is_replayed)

    def _decide(self, unit: UnitOfWork, wait: Wait) -> Decision:
        if self._before_run is not None:
            self._before_run()
        tenants = self._command.store.tenants
        tenant = nullcontext() if tenants is None else choose_tenant(tenants, self._tenant)
        with tenant, unit.activate():
            try:
                returned = self._call(unit, wait)
            except Exception as e:
                rendered = None if unit.failure else self._render_error(e)
                rejection = wait(rendered) if inspect.isawaitable(rendered) else rendered
                if rejection is None:
                    raise
                is_retryable = rejection.invites_retry or getattr(e, "retryable", False)
                is_stored = is_final(rejection.status) and not is_retryable
                return Decision(_ENCODE(rejection), is_rejection=True, is_final=is_stored)
        if self._request.write_error and unit.has_events():
            raise self._request.write_error
        # The aggregates are read-only now, so a lazy result cannot record events.
        response = self._render(_to_serializable(returned))
        if response.status >= 500 or (response.invites_retry and not unit.has_events()):
            return Decision(_ENCODE(response), is_rejection=True, is_final=False)
        return Decision(_ENCODE(response))

    def _call(self, unit: UnitOfWork, wait: Wait) -> Any:
        if self._table_write is not None:  # a second run could change the same object unnoticed
            raise self._table_write
        command, aggregates = self._command, self._take_aggregates(unit)
        if self._expected_version is not None:
            _check_expected_version(next(iter(aggregates.values()), None), self._expected_version)
        name, arguments = command.function.__name__, self._arguments
        try:
            with forbid_table_writes(name, arguments.values(), command.store.scoped):
                returned = command.function(**_copy_data(arguments, {}), **aggregates)
                return wait(returned) if inspect.isawaitable(returned) else returned
        except TableWriteError as e:
            self._table_write = e
            raise
        finally:
            if unit.failure is not None:
                raise unit.failure

    def _take_aggregates(self, unit: UnitOfWork) -> dict[str, Any]:
        for address in self._addresses:
            unit.take(address)
        aggregates: dict[str, Any] = {}
        for name, parameter in self._command.aggregate_parameters.items():
            addresses = self._named[name]
            found = list(map(unit.take, addresses or ()))
            for aggregate in found:
                check_presence(aggregate, parameter.presence)
            aggregates[name] = (
                None if addresses is None else found if parameter.is_list else found[0]
            )
        return aggregates


def _run_in_thread(function: Callable[[], Any]) -> Awaitable[Any]:
    return asyncio.wrap_future(_THREADS.submit(copy_context().run, function))


def _block(loop: asyncio.AbstractEventLoop, awaitable: Awaitable[Any]) -> Any:
    """Wait for an async command on the thread of its synchronous caller."""

    async def wait() -> Any:
        return await awaitable

    if "django" in sys.modules and running_loop() is None:
        from asgiref.sync import async_to_sync  # noqa: PLC0415  # optional

        return async_to_sync(wait)()  # Django's async ORM then runs its queries on this thread
    return asyncio.run_coroutine_threadsafe(wait(), loop).result()


def _check_not_credential(caller: object, headers: Iterable[tuple[str, str]]) -> None:
    for header, value in headers:
        if header.endswith(_CREDENTIAL_HEADERS):
            credential = value.rpartition(" ")[2]
            if len(credential) >= _CREDENTIAL_MIN and name_of(credential) in name_of(caller):
                raise ConfigurationError(
                    f"caller= returned the credential in the {header} header, and each event would "
                    "store it permanently. Return the id of its owner, or a hash of the credential."
                )


def _with_origin(request: IdempotentRequest, caller: object, correlation: Any) -> IdempotentRequest:
    name = None if caller is None else name_of(caller)
    text = str(correlation or "")[:_CORRELATION_MAX].encode(errors="replace").decode()
    return request._replace(
        caller=None if name == "anonymous" else name, correlation_id=text or None
    )


def _to_ids(value: Any) -> Any:
    if isinstance(value, list | tuple):
        return list(map(_to_ids, value))
    return value.id if isinstance(value, Aggregate) else value


def _copy_data(value: Any, records: dict[int, Any]) -> Any:
    """Copy the containers and models in a function's arguments.

    The function may run again after a conflict, and must not see changes from its earlier run.
    ``records`` collects the copies by the ``id()`` of their originals, which may refer to each other.
    """
    kind, copy_item = type(value), partial(_copy_data, records=records)
    if kind in (list, tuple, set):
        return kind(map(copy_item, value))
    if kind is deque:
        return deque(map(copy_item, value), value.maxlen)
    if kind in (dict, defaultdict, OrderedDict, Counter):
        copied = value.copy()
        for name, item in value.items():
            copied[name] = copy_item(item)
        return copied
    if issubclass(kind, tuple) and hasattr(kind, "_make"):
        return value._make(map(copy_item, value))
    is_record = any(hasattr(kind, name) for name in _RECORD_MARKS)
    if not is_record or hasattr(value, "_sa_instance_state"):  # a row belongs to a session
        return value
    if id(value) in records:
        return records[id(value)]
    copied = records[id(value)] = copy.copy(value)
    if isinstance(value, msgspec.Struct):
        for name in value.__struct_fields__:
            msgspec.structs.force_setattr(copied, name, copy_item(getattr(value, name)))
        return copied
    for attributes in (getattr(copied, name, None) for name in ("__dict__", "__pydantic_extra__")):
        if attributes:
            attributes.update(copy_item(dict(attributes)))
    for name in {name for one in kind.__mro__ for name in vars(one).get("__slots__", ())}:
        if not name.startswith("__") and hasattr(value, name):
            object.__setattr__(copied, name, copy_item(getattr(value, name)))
    return copied


def _check_expected_version(aggregate: object, expected: Any) -> None:
    if not isinstance(aggregate, Aggregate):
        raise ConfigurationError(
            "expect_version applies to the first aggregate parameter, which must be a single "
            "aggregate. Reorder the parameters, or compare `version` in the function."
        )
    if aggregate.version != int(expected):
        raise Rejected(
            "version_conflict",
            (
                "The aggregate was modified by another request. Its version is "
                f"{aggregate.version}, but version {expected} was expected."
            ),
            version=aggregate.version,
        )


def _unalias(annotation: Any) -> Any:
    return (
        annotation if isinstance(annotation, type) else getattr(annotation, "__value__", annotation)
    )


def _has_aggregate(annotation: Any, depth: int = 8) -> bool:
    """Return whether an annotation contains an aggregate class. ``depth`` ends a recursive alias."""
    annotation = _unalias(annotation)
    origin, inner = typing.get_origin(annotation), typing.get_args(annotation)
    if origin is None:
        return isinstance(annotation, type) and issubclass(annotation, Aggregate)
    inner = inner[:1] if origin is Annotated else () if origin is type or not depth else inner
    return any(_has_aggregate(one, depth - 1) for one in inner)


def takes_aggregates(function: Callable[..., Any]) -> bool:
    """Return whether the annotation of any parameter contains an aggregate class."""
    return any(
        _has_aggregate(hint) for name, hint in hints_of(function).items() if name != "return"
    )


def _parse_parameter(where: str, parameter: inspect.Parameter) -> tuple[AggregateParameter, Any]:
    """Return the aggregates that a parameter takes, and its annotation with ids in their place."""
    hint, presence, is_list, is_optional = parameter.annotation, None, False, False
    markers: list[Any] = []
    while (origin := typing.get_origin(hint := _unalias(hint))) is not None:
        inner = [one for one in typing.get_args(hint) if one is not NoneType]
        if origin is Annotated:
            presence = next((one for one in inner if isinstance(one, Presence)), presence)
            markers += [one for one in inner[1:] if not is_list and not isinstance(one, Presence)]
        elif origin in (typing.Union, UnionType) and len(inner) == 1 and not is_list:
            is_optional = True
        elif origin in (list, Sequence) and not is_list:
            is_list = True
        else:
            raise ConfigurationError(
                f"{where} cannot take aggregates as {parameter.annotation}. Write `Card`, `Card | None` "
                "or `list[Card]`. Or take ids, and load them with landed.aggregates.get."
            )
        hint = inner[0]
    default = None if parameter.default is parameter.empty else parameter.default
    is_optional = is_optional or parameter.default is None
    found = AggregateParameter(hint, presence, is_list, is_optional, default)
    return found, Annotated[found.id_type, *markers] if markers else found.id_type


def build_aggregate_function(
    keys: KeyStore, log: ApplicationLog, function: Callable[..., Any], options: Options
) -> AggregateFunction:
    """Inspect and validate a command.

    Raises:
        ConfigurationError: A class or an annotation is invalid, or the function takes a session.
    """
    name = function.__name__
    if options.get("fence") is not None:
        raise ConfigurationError(
            f"{name} takes an aggregate, which does not support fence=. Store the version in "
            "the aggregate and compare it in the function."
        )
    hints, parameters, aggregates = hints_of(function), [], {}
    for declared in signature_of(function).parameters.values():
        parameter = declared.replace(annotation=hints.get(declared.name, declared.annotation))
        if session_class(parameter.annotation):
            raise TableWriteError(name, "takes a session and an aggregate")
        if _has_aggregate(parameter.annotation):
            aggregates[parameter.name], annotation = _parse_parameter(name, parameter)
            log.register(aggregates[parameter.name].kind)
            parameter = parameter.replace(annotation=annotation)
        parameters.append(parameter)
    returns, load_result = hints.get("return", inspect.Signature.empty), None
    if _has_aggregate(returns):
        with suppress(TypeError):  # such as `Card | Response`, which only a route can return
            load_result = build_loader(returns)
    return AggregateFunction(
        store=keys,
        function=function,
        parameters=tuple(parameters),
        returns=dict[str, Any] if load_result and isinstance(returns, type) else returns,
        **options,
        aggregate_parameters=aggregates,
        log=log,
        load_result=load_result,
        return_type=returns,
    )


class _AggregateFields(dict[str, Any]):
    """The result of ``as_dict``, with the aggregate, whose properties a response model may name."""

    __landed_aggregate__: Aggregate

    def __contains__(self, name: object) -> bool:
        # django-ninja looks up the fields of a schema in this way.
        declared = getattr(type(self.__landed_aggregate__), str(name), None)
        return super().__contains__(name) or isinstance(declared, property)

    def __missing__(self, name: str) -> Any:
        if name not in self:
            raise KeyError(name)
        return getattr(self.__landed_aggregate__, name)


def _to_serializable(returned: Any) -> Any:
    """Return the value with every aggregate in it converted to a dict."""
    if isinstance(returned, Aggregate):
        fields = _AggregateFields(returned.as_dict())
        fields.__landed_aggregate__ = returned
        return fields
    if isinstance(returned, dict):
        return {name: _to_serializable(value) for name, value in returned.items()}
    if isinstance(returned, tuple):  # Flask and django-ninja read a status from it
        return getattr(type(returned), "_make", tuple)(map(_to_serializable, returned))
    if isinstance(returned, list):
        return [_to_serializable(value) for value in returned]
    return returned
