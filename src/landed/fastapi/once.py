"""``@landed.once`` on a FastAPI route: the endpoint that FastAPI calls in place of the function."""

# No deferred annotations, because FastAPI could not resolve those of nested functions.

import asyncio
import functools
import inspect
import types
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable, Iterator
from contextlib import suppress
from types import MemberDescriptorType, ModuleType
from typing import Annotated, Any, Final

from anyio import from_thread
from fastapi import BackgroundTasks, Depends, Request, Response
from fastapi.dependencies.utils import get_typed_signature
from fastapi.routing import APIRoute
from pydantic.json_schema import SkipJsonSchema
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, SessionTransaction
from starlette.exceptions import HTTPException
from starlette.types import ASGIApp, Message

from landed._internal.errors import ConfigurationError, Rejected, StorageError
from landed._internal.process import running_loop
from landed.db.listeners import restore_loaded
from landed.db.sessions import recording_sessions, write_bind
from landed.fastapi.exchange import (
    ROUTE_ATTRIBUTE,
    SCOPE_KEY,
    Exchange,
    current_exchange,
    exchange_of,
    exempt_from_thread_limit,
)
from landed.fastapi.keys import KeyHeader
from landed.fastapi.setup import (
    STREAMS,
    check_app,
    check_response_class,
    missing_install,
)
from landed.idempotency.checks import (
    dependency_of,
    is_injected,
    kinds_of,
    response_class_of,
    stream_error,
)
from landed.idempotency.guard import StoredResponse
from landed.idempotency.held import has_written_to_sqlite
from landed.idempotency.models import read_key
from landed.idempotency.once import OnceFunction, missing_session, require_caller, unwrap_session
from landed.idempotency.transaction import IdempotentRequest, IdempotentTransaction, is_transient
from landed.worker.functions import session_class

# --- Finding the session --------------------------------------------------------------------------

_DEPTH_MAX: Final = 3
"""Reaches ``service.unit_of_work.repository.session``."""


def nested_sessions(parameters: Iterable[inspect.Parameter]) -> list[inspect.Parameter]:
    """Find the ``Depends`` parameters that are annotated as a session, also within dependencies.

    Each dependency function appears once in the result.
    """
    found = (p for p in _dependencies(parameters) if session_class(p.annotation))
    return list({dependency_of(p): p for p in found}.values())


def may_hold_session(parameter: inspect.Parameter) -> bool:
    """Return whether an injected parameter could be a database session or an object that has one.

    This is judged by its annotation. A ``str`` or a Pydantic model, for example, cannot.
    """
    return is_injected(parameter) and not all(
        hasattr(kind, "model_dump") or kind in (str, int, bool, dict, list, type(None))
        for kind in kinds_of(parameter.annotation)
    )


def session_sources(parameters: Iterable[inspect.Parameter]) -> list[inspect.Parameter]:
    """Return the ``Depends`` parameters that may provide a database session, likeliest first."""
    own = [p for p in parameters if dependency_of(p) and may_hold_session(p)]
    ordered = [
        *(p for p in own if _yields(p) and p.annotation in (p.empty, Any)),
        *nested_sessions(parameters),
        *filter(_yields, _dependencies(own)),
        *own,
    ]
    return list({dependency_of(p): p for p in ordered}.values())


def sessions_in(values: list[Any]) -> set[Any]:
    """Return the database sessions among ``values``.

    If no value is itself a session, search the values' attributes instead.
    """
    if found := set(map(unwrap_session, values)) - {None}:
        return found
    for _ in range(_DEPTH_MAX):
        level = {id(inner): inner for value in values for inner in _attributes(value)}.values()
        found |= set(map(unwrap_session, level)) - {None}
        values = [value for value in level if unwrap_session(value) is None]
    return found


def _attributes(value: object) -> Iterator[object]:
    """Yield an object's stored attributes, without evaluating properties."""
    if isinstance(value, type | ModuleType):
        return
    yield from list(getattr(value, "__dict__", {}).values())
    for kind in type(value).__mro__:
        if vars(kind).get("__slots__"):
            for name, slot in vars(kind).items():
                if isinstance(slot, MemberDescriptorType):
                    try:
                        yield object.__getattribute__(value, name)
                    except AttributeError:  # the slot is empty
                        continue


def _dependencies(parameters: Iterable[inspect.Parameter]) -> Iterator[inspect.Parameter]:
    """Yield the ``Depends`` parameters recursively, with nested dependencies first.

    The dependencies of a parameter that is annotated as a session are skipped.
    """
    for parameter in parameters:
        if (dependency := dependency_of(parameter)) is None:
            continue
        if not session_class(parameter.annotation):
            yield from _dependencies(get_typed_signature(dependency).parameters.values())
        yield parameter


def _yields(parameter: inspect.Parameter) -> bool:
    dependency = dependency_of(parameter)
    return inspect.isgeneratorfunction(dependency) or inspect.isasyncgenfunction(dependency)


# --- The endpoint ---------------------------------------------------------------------------------


_FIRST: Final = "landed_first"
_LAST: Final = "landed_last"
_LOOKUP: Final = "landed.lookup"
_SESSION: Final = "landed_session"
_OWN: Final = (_FIRST, _LAST, _SESSION)


def make_endpoint(
    once: OnceFunction, caller: Callable[..., Any] | str, direct: Callable[..., Any]
) -> Callable[..., Any]:
    """Build the endpoint function that FastAPI registers for an idempotent route.

    If code other than FastAPI calls the endpoint, the endpoint calls the ``direct`` callback
    instead.

    Raises:
        ConfigurationError: The route function returns a streaming response, or Landed cannot find
            its database session.
    """
    for kind in kinds_of(once.returns):
        if isinstance(kind, type) and issubclass(kind, STREAMS):
            raise stream_error(once.function)
    check_response_class(once.function, response_class_of(once.function))
    route = _Route(once, caller)
    endpoint = route.endpoint(direct)
    first, last = (
        _parameter(name, Annotated[SkipJsonSchema[Any], Depends(dependency)]).replace(default=None)  # type: ignore[misc]
        for name, dependency in (
            (_FIRST, route.first_dependency()),
            (_LAST, route.last_dependency()),
        )
    )
    parameters = [first, *route.parameters.values(), last]
    if not any(map(dependency_of, route.parameters.values())):
        # Their order does not matter, so the signature also suits task queues and MCP servers.
        own = list(once.signature.parameters.values())
        at = len(own) - any(p.kind is p.VAR_KEYWORD for p in own)
        parameters = [*own[:at], first, last, *own[at:]]
    elif once.parameters[0].name == "self":  # a controller class replaces the first parameter
        parameters[:2] = once.parameters[0], first
    endpoint.__signature__ = once.signature.replace(parameters=parameters)  # type: ignore[attr-defined]
    if once.is_async and not inspect.iscoroutinefunction(once.function):
        return _SyncOutsideFastApi(route, endpoint, direct)
    return endpoint


class _LookupEnded(Exception):  # noqa: N818  # not an error
    """An exception raised into FastAPI dependencies to make them roll back their writes.

    Used when the dependencies ran only so that Landed could look for a stored response.
    """


class _Lookup:
    """A search for a stored response, made after a dependency or validator rejected a request.

    The request may be the retry of one that succeeded. The search runs the session and user
    dependencies a second time, and afterwards rolls back whatever they wrote.
    """

    def __init__(self, exchange: Exchange, once: OnceFunction) -> None:
        self._exchange, self._once = exchange, once
        self._transaction: IdempotentTransaction | None = None
        self._savepoint: SessionTransaction | None = None
        self._is_replayed = False
        exchange.begun.clear()
        restore_loaded(exchange.loaded)  # `caller` may read it, and the 4xx may have rolled back

    def protect(self, session: Session) -> None:
        """Begin a transaction or savepoint, so that FastAPI dependencies' writes can be undone.

        Authentication dependencies run a second time when Landed looks up a stored response, and
        their writes must not be committed twice.
        """
        if session.in_transaction() and session not in self._exchange.begun:
            self._savepoint = session.begin_nested()  # a middleware's session, with work of its own
        else:
            self._hold(session).begin(IdempotentRequest("", None, b""), wait=0)

    def search(self, session: Session) -> None:
        transaction = self._hold(session)
        transaction.begin(self._exchange.identify(None), wait=self._once.wait)
        self.offer(transaction.stored)

    def offer(self, stored: StoredResponse | None) -> None:
        if stored is not None and self._exchange.may_replay(stored):
            self._is_replayed = True
            self._exchange.replay(stored)

    def close(self, _session: Session) -> None:
        keeps_earlier_work = self._savepoint is not None and not self._is_replayed
        if self._transaction is not None:
            (self._transaction.held.release if keeps_earlier_work else self._transaction.close)()
        if self._savepoint is not None and self._savepoint.is_active:
            self._savepoint.rollback()

    def _hold(self, session: Session) -> IdempotentTransaction:
        if self._transaction is None:
            auto_migrate = self._once.store.auto_migrate
            self._transaction = IdempotentTransaction(session, auto_migrate=auto_migrate)
        return self._transaction


class _Route:
    """The FastAPI route of a function that is decorated with ``@landed.once``.

    Landed adds two dependencies to the route. One runs before the function's own dependencies, and
    the other runs after them.
    """

    def __init__(self, once: OnceFunction, caller: Callable[..., Any] | str) -> None:
        async def constant_caller() -> Any:
            return caller

        self.once: Any = once
        self.has_callers = callable(caller)
        self.caller = caller if callable(caller) else constant_caller
        self.parameters = {
            p.name: p.replace(kind=inspect.Parameter.KEYWORD_ONLY)
            for p in once.parameters
            if not (p.name == once.session and once.opens_session)
        }
        self._has_several_sessions = (
            sum(bool(session_class(p.annotation)) for p in once.parameters) > 1
        )
        self.sources: list[inspect.Parameter] = []
        """The dependencies that a lookup tries, one at a time, to get the session."""
        self._lookup_app = functools.lru_cache(64)(self._build_lookup)
        if once.session is not None:
            self.sources = [
                p for p in once.parameters if p.name == once.session and dependency_of(p)
            ]
            return
        self.sources = session_sources(once.parameters)
        if len(nested := nested_sessions(once.parameters)) == 1:  # for example, the login's
            self.parameters[_SESSION] = _as_session(nested[0])
        elif once.store.sessions is not None and not any(
            may_hold_session(p) or p.name == "self" for p in once.parameters
        ):
            raise missing_session(once.function)

    def first_dependency(self) -> Callable[..., Any]:
        async def first(request: Request) -> AsyncIterator[Exchange]:
            exchange: Exchange | None = request.scope.get(SCOPE_KEY)
            if exchange is None or exchange.app is not request.app:
                raise missing_install(self.once.function)
            if exchange.route is not self:
                raise ConfigurationError(
                    f"{self.once.function.__name__} uses @landed.once, but it is a dependency and not the "
                    "route's function. Move the decorator to the route's function."
                )
            check_app(request.app)  # for an application whose lifespan did not run
            if (runtime := self.once.store.unprepared()) is not None:
                # Tests may override the session. If this database matters, later() reports the failure.
                with suppress(StorageError):
                    await asyncio.to_thread(runtime.prepare)
            exempt_from_thread_limit()
            await exchange.wait_for_duplicates()
            try:
                yield exchange
            except BaseException as e:
                if not isinstance(exchange.error, Rejected):
                    exchange.error = e
                raise

        return first

    def last_dependency(self) -> Callable[..., Any]:
        async def checked_caller(request: Request, caller: Any) -> Any:
            require_caller(caller)
            if self.once.key == "required" and "idempotency-key" not in request.headers:
                read_key([], is_required=True)  # before FastAPI reports the missing header as a 422
            return caller

        async def last(request: Request, tasks: BackgroundTasks, caller: Any, **_key: Any) -> None:
            exchange = exchange_of(request)
            exchange.caller, exchange.tasks = caller, tasks
            exchange.fingerprint = await exchange.body.fingerprint()
            exchange.awaits_call = True

        request = _parameter("request", Request)
        checked_caller.__signature__ = inspect.Signature(  # type: ignore[attr-defined]
            [request, _parameter("caller", Annotated[Any, Depends(self.caller)])]
        )
        parameters = [
            request,
            _parameter("tasks", BackgroundTasks),
            _parameter("caller", Annotated[Any, Depends(checked_caller)]),
        ]
        if not callable(self.once.key):
            header = _parameter("idempotency_key", KeyHeader)
            parameters.append(header if self.once.key == "required" else header.replace(default=""))
        last.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
        setattr(last, ROUTE_ATTRIBUTE, self)
        return last

    def exchange_for(self, args: tuple[Any, ...], given: dict[str, Any]) -> Exchange | None:
        """Return the request for which FastAPI calls the endpoint, or ``None`` for a direct call.

        For a request, ``given`` receives the positional arguments of an outer decorator. It always
        loses Landed's own, which callers such as an MCP server fill in with their defaults.
        """
        exchange = given.pop(_FIRST, None)
        given.pop(_LAST, None)
        if not isinstance(exchange, Exchange):  # a decorator may pass only the arguments it knows
            exchange = current_exchange()
            if exchange is None or exchange.route is not self or not exchange.awaits_call:
                return None
        exchange.awaits_call = False
        given.update(zip(self.once.signature.parameters, args, strict=False))
        return exchange

    async def find_response(self, exchange: Exchange) -> None:
        """Replay the stored response if FastAPI rejected the retry of a completed request.

        Only the dependencies that provide the session and the user are run for this lookup.
        """
        if not self.sources and "self" in self.parameters:  # its class has a dependency by now
            signature = get_typed_signature(exchange.scope["endpoint"])
            self.sources = session_sources([signature.parameters["self"]])
        # One at a time, because the dependency that rejected the request may be among them.
        for source in range(len(self.sources) or 1):
            await self._look_up(exchange, source)
            if exchange.db is not None:
                return

    async def _look_up(self, exchange: Exchange, source: int) -> None:
        async def discard(_message: Message) -> None: ...

        app = self._lookup_app(exchange.app, tuple(exchange.scope["path_params"]), source)
        lookup = _Lookup(exchange, self.once)
        # Without exception handlers, a transient failure reaches this method.
        scope = {**exchange.scope, "starlette.exception_handlers": ({}, {}), _LOOKUP: lookup}
        exchange.body.rewind()
        try:
            with recording_sessions(exchange.begun):
                await app(scope, exchange.body.receive, discard)
        except Exception as e:
            if is_transient(e) or (isinstance(e, Rejected) and e.retryable):
                raise  # the request may have completed, so the 4xx could be wrong
        finally:
            if exchange.db is not None:
                await exchange.call(exchange.db, lookup.close)

    def _build_lookup(self, app: Any, path_names: tuple[str, ...], source: int) -> ASGIApp:
        async def protect(request: Request, **given: Any) -> None:
            if given:
                exchange = exchange_of(request)
                exchange.db = self._session(exchange, given)
                await exchange.call(exchange.db, request.scope[_LOOKUP].protect)

        async def look_up(request: Request, caller: Annotated[Any, Depends(self.caller)]) -> None:
            exchange = exchange_of(request)
            require_caller(caller)
            exchange.caller, exchange.fingerprint = caller, await exchange.body.fingerprint()
            await self._search(exchange, request.scope[_LOOKUP])
            raise _LookupEnded

        sessions = [_as_session(p) for p in self.sources[source : source + 1]]
        protect.__signature__ = inspect.Signature([_parameter("request", Request), *sessions])  # type: ignore[attr-defined]
        path = "/" + "/".join(f"{{{name}}}" for name in path_names)
        return APIRoute(
            path, look_up, dependencies=[Depends(protect)], dependency_overrides_provider=app
        ).app

    async def _search(self, exchange: Exchange, lookup: _Lookup) -> None:
        if exchange.db is None:
            exchange.db = self._session(exchange, {})
        await exchange.call(exchange.db, lookup.search)

    def _session(self, exchange: Exchange, given: dict[str, Any]) -> Any:
        if self.once.opens_session:
            return exchange.open_session()
        name = self.once.session
        values = [given[name]] if name in given else [given[n] for n in given if n not in _OWN]
        found = sessions_in(values) or sessions_in([given.get(_SESSION)])
        if (
            is_ambiguous := len(found) > 1 or self._has_several_sessions
        ):  # a lookup offers them one at a time
            found = self.once.store.choose_session(found)
        if len(found) != 1:
            raise missing_session(self.once.function, is_ambiguous=is_ambiguous)
        return found.pop()

    def endpoint(self, direct: Callable[..., Any]) -> Callable[..., Any]:
        function = self.once.function

        async def async_endpoint(*args: Any, **given: Any) -> Any:
            if (exchange := self.exchange_for(args, given)) is None:
                return await direct(*args, **given)
            db = self._enter(exchange, given)
            if not isinstance(db, AsyncSession):
                return await self._call_blocking(exchange, given)
            if not await db.run_sync(exchange.begin, given):
                return Response()
            try:
                with exchange.transaction.running(function.__name__):
                    value = await function(**given)
            except Exception as e:
                await db.run_sync(lambda _, error: self._raised(exchange, error), e)
                raise
            return await db.run_sync(lambda _: self._returned(exchange, value))

        def sync_endpoint(*args: Any, **given: Any) -> Any:
            if (exchange := self.exchange_for(args, given)) is None:
                return direct(*args, **given)
            with exchange.thread_lock:
                if exchange.is_closed:
                    return Response()
                if isinstance(self._enter(exchange, given), AsyncSession):
                    raise ConfigurationError(
                        f"{function.__name__} is a `def`, so it cannot use an AsyncSession. Write `async def`."
                    )
                if not exchange.begin(exchange.db, given):
                    return Response()
                try:
                    with exchange.transaction.running(function.__name__):
                        value = function(**given)
                except Exception as e:
                    self._raised(exchange, e)
                    raise
                return self._returned(exchange, value)

        return functools.wraps(function)(async_endpoint if self.once.is_async else sync_endpoint)

    def _enter(self, exchange: Exchange, given: dict[str, Any]) -> Any:
        """Find or open the request's session, and leave only the function's arguments in ``given``."""
        if exchange.db is None:
            exchange.db = self._session(exchange, given)
        if self.once.opens_session:
            given[self.once.session or ""] = exchange.db
        given.pop(_SESSION, None)
        return exchange.db

    async def _call_blocking(self, exchange: Exchange, given: dict[str, Any]) -> Any:
        """Call an ``async def`` route that uses a sync session, without risking a deadlock.

        A sync session blocks the event loop while it waits for a database lock, so the request that
        holds the lock could never commit. The function therefore may not await between its
        ``commit()`` call and Landed's actual commit.
        """
        exchange.is_blocking = True
        engine = write_bind(exchange.db).engine
        if exchange.has_transaction:  # a decorator calls the function again
            must_run = exchange.begin(exchange.db, given)
        elif engine.dialect.name == "sqlite":  # beginning takes the write lock
            if not has_written_to_sqlite(
                exchange.db
            ):  # or the lock's holder would wait for this request
                await exchange.lock(engine.url.database or "")
            must_run = exchange.begin(exchange.db, given)
        else:
            # A rollback releases the key. Taking it again must not wait for a duplicate on this loop.
            with suppress(Rejected):  # begin() rejects a bad key, or times out in the database too
                if (request := exchange.identify(given)).key is not None:
                    await exchange.lock(request.scope, request.key)
            must_run = await exchange.call(exchange.db, lambda db: exchange.begin(db, given))
        if not must_run:
            return Response()
        try:
            with exchange.transaction.running(self.once.function.__name__):
                value = await self._without_waiting_after_commit(
                    self.once.function(**given), exchange.transaction
                )
        except Exception as e:
            self._raised(exchange, e)
            raise
        return self._returned(exchange, value)

    @types.coroutine
    def _without_waiting_after_commit(
        self, coroutine: Coroutine[Any, Any, Any], transaction: IdempotentTransaction
    ) -> Generator[Any, Any, Any]:
        resume: Callable[[], Any] = functools.partial(coroutine.send, None)
        while True:
            try:
                awaited = resume()
            except StopIteration as returned:
                return returned.value
            if transaction.held.has_commit and transaction.held.has_writes():
                coroutine.close()
                raise ConfigurationError(
                    f"{self.once.function.__name__} awaits after committing a sync Session. Its locks "
                    "are still held, so a second request could block the event loop permanently. Nothing "
                    "was saved. Move the await to a background task, or use `def` or an AsyncSession."
                )
            try:
                resume = functools.partial(coroutine.send, (yield awaited))
            except BaseException as e:  # noqa: BLE001  # passed on to the coroutine
                resume = functools.partial(coroutine.throw, e)

    def _returned(self, exchange: Exchange, value: Any) -> Any:
        exchange.has_returned = True
        if isinstance(value, STREAMS):
            raise stream_error(self.once.function)
        if isinstance(value, Response):
            exchange.returned = value
        if self.once.opens_session:
            exchange.transaction.commit_session(is_borrowed=not exchange.owns_session)
        return value

    def _raised(self, exchange: Exchange, error: Exception) -> None:
        exchange.has_returned, exchange.error = True, error
        if not self.once.opens_session:
            return
        if isinstance(error, HTTPException) and error.status_code < 400:  # a redirect
            exchange.transaction.commit_session(is_borrowed=not exchange.owns_session)
        else:
            exchange.transaction.session.rollback()


class _SyncOutsideFastApi:
    """A route wrapper that is async for FastAPI, and sync for Flask, Django and tests.

    FastAPI decides whether to await by inspecting the instance's ``__call__`` attribute, which is
    async. Python itself uses the class's ``__call__``, which is sync.
    """

    def __init__(
        self, route: _Route, endpoint: Callable[..., Any], direct: Callable[..., Any]
    ) -> None:
        functools.update_wrapper(self, endpoint)
        self._route, self._endpoint, self._direct = route, endpoint, direct
        self.__call__ = endpoint  # type: ignore[method-assign]

    def __call__(self, *args: Any, **given: Any) -> Any:
        if (exchange := self._route.exchange_for(args, given)) is None:
            return self._direct(*args, **given)
        given[_FIRST] = exchange
        if running_loop() is None:  # old FastAPI releases ignore the attribute, and use a thread
            return from_thread.run(functools.partial(self._endpoint, *args, **given))
        return self._endpoint(*args, **given)


def _as_session(parameter: inspect.Parameter) -> inspect.Parameter:
    return parameter.replace(name=_SESSION, kind=inspect.Parameter.KEYWORD_ONLY)


def _parameter(name: str, annotation: Any) -> inspect.Parameter:
    return inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, annotation=annotation)
