"""An idempotent function: its declaration, the identity of a call, and calls without FastAPI."""

from __future__ import annotations

import asyncio
import copy
import functools
import inspect
import json
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from typing import Any, ClassVar, Final, Literal, Self, TypedDict
from uuid import UUID

import msgspec
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session
from sqlalchemy.util import await_only

from landed._internal.annotations import signature_of
from landed._internal.errors import PROBLEM_TYPE, ConfigurationError, Rejected, is_final
from landed._internal.fences import FenceText
from landed._internal.fingerprint import digest_parts
from landed._internal.json_values import to_plain
from landed.idempotency.checks import check, dependency_of, hints_of, is_injected
from landed.idempotency.guard import StoredResponse
from landed.idempotency.key_store import KeyStore, is_anonymous, is_identifier, name_of
from landed.idempotency.keys import Key, full_name
from landed.idempotency.models import (
    Form,
    IdempotencyError,
    RejectionReason,
    database_busy,
    key_digest,
    read_expiry,
    read_fence,
    read_key,
)
from landed.idempotency.transaction import (
    IdempotentRequest,
    IdempotentTransaction,
    Result,
    is_transient,
)
from landed.idempotency.writes import watch_writes
from landed.worker.counters import REPLAY
from landed.worker.functions import Codec, Encoded, nested_values, session_class

KeyValue = str | int | UUID | tuple[str | int | UUID, ...]
"""An idempotency key that the application chooses."""
KeyPolicy = Literal["required", "optional"] | Callable[..., KeyValue | None]
"""Whether a request needs an ``Idempotency-Key`` header, or a function that derives the key."""
FencePolicy = Literal["header"] | Callable[..., tuple[KeyValue, int]] | None
"""Where a request's ordering key and version come from."""
Isolation = Literal["repeatable read", "serializable"] | None
"""The isolation level of a function's transaction, if it is not the connection's."""
Render = Callable[[Any], StoredResponse]
RenderError = Callable[[Exception], StoredResponse | None]

WAIT_S: Final = 5.0
"""Seconds that a duplicate waits for the original request before it is rejected."""
ATTEMPTS_MAX: Final = 5
"""The attempts for a call without HTTP, which has no client to retry it."""
_VERSION_MAX: Final = 2**63 - 1
_REJECTION_FIELDS: Final = frozenset({"code", "detail", "status", "retryable", "extensions"})
_SUBCLASS: Final = "Landed-Rejection"
"""The stored header of a call without HTTP that names the class of its rejection."""


class Options(TypedDict, total=False):
    """The keyword arguments of ``@landed.once``, except for ``caller``."""

    key: KeyPolicy
    wait: float
    name: str | None
    fence: FencePolicy
    isolation: Isolation


@dataclass(frozen=True, kw_only=True)
class OnceFunction:
    """A function decorated with ``@landed.once``, with its options and inspected signature.

    Its methods work out a call's idempotency key, and run the function at most once per key.
    """

    store: KeyStore
    function: Callable[..., Any]
    parameters: tuple[inspect.Parameter, ...]
    """With resolved annotations."""
    returns: Any
    session: str | None = None
    """The parameter that takes the session. ``None``: a dependency has it, or Django's ORM is used."""
    opens_session: type | None = None
    """The session's class, if no dependency provides it. Landed then opens and commits the session."""
    key: KeyPolicy = "required"
    wait: float = WAIT_S
    name: str | None = None
    fence: FencePolicy = None
    isolation: Isolation = None
    isolation_levels: ClassVar[tuple[Isolation, ...]] = (None,)

    def __post_init__(self) -> None:
        if self.isolation not in self.isolation_levels:
            raise ConfigurationError(
                f'isolation={self.isolation!r} is not supported. With the Django ORM, use "repeatable '
                'read" or "serializable". With SQLAlchemy, set the level on the engine.'
            )
        check(self.function, self.parameters, self.returns, key=self.key, fence=self.fence)
        if not self.wait >= 0:
            raise ConfigurationError(f"wait= must be 0 seconds or more, not {self.wait!r}.")

    @property
    def is_async(self) -> bool:
        """Whether the function is an ``async def``."""
        return inspect.iscoroutinefunction(self.function)

    @property
    def stable_name(self) -> str:
        """The name that identifies the function in stored idempotency records.

        It is the decorator's ``name=`` option, or else ``module.function``. If the name changes,
        retries of earlier calls are no longer recognized.
        """
        return self.name or full_name(self.function)

    @functools.cached_property
    def signature(self) -> inspect.Signature:
        """The function's signature, without the session parameter if Landed opens that session."""
        omitted = self.session if self.opens_session else None
        parameters = [p for p in self.parameters if p.name != omitted]
        returns = None if self.returns is type(None) else self.returns
        return inspect.Signature(parameters, return_annotation=returns)

    def is_given_session(self, args: tuple[Any, ...], given: Mapping[str, Any]) -> bool:
        """Return whether the caller supplied the database session argument, by position or by name."""
        kinds = (Session, AsyncSession, scoped_session, async_scoped_session)
        is_positional = self.session is not None and any(isinstance(a, kinds) for a in args)
        return is_positional or self.session in given

    def bind(self, args: tuple[Any, ...], given: Mapping[str, Any]) -> dict[str, Any]:
        """Return a call's positional and keyword arguments as one dict, keyed by parameter name."""
        if not args:
            return dict(given)
        signature = self.signature
        if self.is_given_session(args, {}):
            signature = inspect.Signature(self.parameters)
        positional = signature.bind_partial(*args, **given).arguments
        kinds = {signature.parameters[name].kind for name in positional}
        if kinds & {inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.POSITIONAL_ONLY}:
            raise ConfigurationError(
                f"Landed passes the arguments of {self.function.__name__} by name. Remove `*args` and `/` "
                "from its parameters."
            )
        return {**dict(zip(signature.parameters, args, strict=False)), **given}

    # --- The identity of a call -----------------------------------------------------------------

    def http_request(
        self,
        caller: object,
        headers: Iterable[tuple[str, str]],
        fingerprint: bytes,
        arguments: Mapping[str, Any] | None,
        db: object = None,
        *,
        form: Form | None = None,
    ) -> IdempotentRequest:
        """Return an HTTP request's idempotency key, user and content hash.

        The key comes from the ``Idempotency-Key`` header or the ``key=`` function. ``arguments`` is
        ``None`` when only a stored response is being looked up. ``db`` is the request's session.
        ``form`` is given if the request is an HTML form that may have the key in a field.

        Raises:
            Rejected: the user is not logged in, or a header is missing or invalid.
        """
        require_caller(caller)
        lines = [(name.lower(), value) for name, value in headers]
        if callable(self.key):
            key: str | None = self._derive_key(self.key, arguments or {})
        else:
            form = None if "idempotency-key" in dict(lines) else form
            key = read_key(lines, is_required=self.key == "required", form=form)
        fence = read_fence(lines)
        if (fence is not None) != (self.fence == "header"):
            problem = "does not support" if fence else "requires"
            raise IdempotencyError(
                RejectionReason.MALFORMED, f"This route {problem} the Landed-Fence header."
            )
        return IdempotentRequest(
            self.store.scope_of(caller, db),
            key,
            self.store.protect(fingerprint),
            None if arguments is None else fence or self._derive_fence(arguments),
            read_expiry(lines),
            self.store.next_erasure(),
            is_form=form is not None,
        )

    def replays_despite(self, status: int) -> bool:
        """Return whether a retry that fails with HTTP ``status`` may get the first call's response.

        For example, a request succeeds, and its retry then fails validation. Returns ``False`` for
        server errors and for errors that a retry may fix, such as 401 and 429. Also returns
        ``False`` if a ``key=`` function computes the idempotency key, which anyone could guess.
        """
        return is_final(status) and not callable(self.key)

    def with_function(self, function: Callable[..., Any], args: tuple[Any, ...]) -> Self:
        """Return a copy of this idempotent function that calls ``function(*args, ...)`` instead."""
        bound, partial = copy.copy(self), functools.partial(function, *args)
        vars(bound).update(function=functools.wraps(self.function)(partial), name=self.stable_name)
        return bound

    def direct_request(
        self, key: object, arguments: Mapping[str, Any], caller: object = None
    ) -> IdempotentRequest:
        """Return the idempotency key, user and argument hash of a call that is made without HTTP.

        If ``key`` is ``None``, the decorator's ``key=`` function computes it from the arguments.

        Raises:
            ConfigurationError: the key is missing or invalid.
        """
        name = None if caller is None else name_of(caller)
        if isinstance(key, Key):
            if caller is not None:
                raise ConfigurationError("A Key has its own caller. Remove caller=.")
            name, key = key.caller, key.value
        defaults = {p.name: p.default for p in self.parameters if p.default is not p.empty}
        defaults |= self._field_defaults()
        if key is None and callable(self.key):
            text = self._derive_key(self.key, {**defaults, **arguments})
        else:
            parts = _key_parts(key, "key=")
            text = parts[0] if len(parts) == 1 else _digest(*parts)
        if self.fence == "header":
            raise ConfigurationError(
                f'{self.function.__name__} has fence="header", but was called without an HTTP request, '
                "so there is no Landed-Fence header. Read the resource's id and version from the "
                "arguments instead: fence=lambda id, version: (id, version)."
            )
        values = {name: value for name, value in arguments.items() if name != self.session}
        return IdempotentRequest(
            self.store.scope_of_name(name, arguments.get(self.session or "")),
            text,
            self.store.protect(digest_parts(self.stable_name.encode(), _to_json(values))),
            self._derive_fence({**defaults, **arguments}),
            erase_older_than=self.store.next_erasure(),
        )

    def _field_defaults(self) -> dict[str, Any]:
        """Return the plain default value of each parameter declared like ``x = Query(False)``.

        FastAPI resolves these defaults for HTTP requests, but not for direct calls.
        """
        return {
            p.name: p.default.get_default(call_default_factory=True)
            for p in self.parameters
            if type(p.default).__module__ == "fastapi.params"
            and dependency_of(p) is None
            and not p.default.is_required()
        }

    def _derive_key(self, derive: Callable[..., object], arguments: Mapping[str, Any]) -> str:
        key = _apply(derive, arguments)
        if any(
            part is None or (isinstance(part, str) and not part.strip()) for part in _parts(key)
        ):
            raise IdempotencyError(
                RejectionReason.KEY_INVALID,
                (
                    "The idempotency key is derived from the request's values, and one of them "
                    "is missing or blank."
                ),
            )
        source = f"The key function of {self.function.__name__}"
        return _digest(self.stable_name, *_key_parts(key, source))

    def _derive_fence(self, arguments: Mapping[str, Any]) -> FenceText | None:
        if not callable(self.fence):
            return None
        source = f"The fence function of {self.function.__name__}"
        match _apply(self.fence, arguments):
            case (key, int(version)) if 0 <= version <= _VERSION_MAX:
                return FenceText(self.stable_name, _digest(*_key_parts(key, source)), version)
            case (_, int()):
                raise IdempotencyError(
                    RejectionReason.MALFORMED,
                    f"The fence version must be from 0 to {_VERSION_MAX}.",
                )
            case _:
                raise ConfigurationError(
                    f"{source} must return (key, version), where key identifies the resource "
                    "and version is an int."
                )

    # --- Calls without FastAPI ------------------------------------------------------------------

    def run(
        self,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: RenderError,
        *,
        is_retrying: bool = False,
    ) -> Result:
        """Call the function once for a request, or return the stored response.

        Args:
            request: the identity of the call.
            arguments: the function's arguments. Landed opens the session if they contain none.
            render: converts the return value to a response.
            render_error: converts an exception to a response, or returns ``None`` to re-raise it.
            is_retrying: retry transient database failures instead of rejecting the call.

        Raises:
            IdempotencyError: the key was rejected, or the database is busy.
        """
        if (runtime := self.store.unprepared()) is not None:
            runtime.prepare()
        queued = request.key and self.queue_for(request)
        call = _Call(self, request, arguments, render, render_error, is_retrying)
        with queued or nullcontext():
            if (given := unwrap_session(arguments.get(self.session or ""))) is not None:
                return call.with_given_session(given, given)
            with self._open_session() as db:
                return call.with_own_session(db, db, time.sleep)

    async def run_async(
        self,
        request: IdempotentRequest,
        arguments: dict[str, Any],
        render: Render,
        render_error: RenderError,
        *,
        is_retrying: bool = False,
    ) -> Result:
        """Await the function once for a request, or return the stored response. See ``run``."""
        if (runtime := self.store.unprepared()) is not None:
            await asyncio.to_thread(runtime.prepare)
        queued = request.key and self.store.queue.lock_async(_queue_name(request), wait_s=self.wait)
        call = _Call(self, request, arguments, render, render_error, is_retrying)
        result: Result
        async with queued or nullcontext():
            given = unwrap_session(arguments.get(self.session or ""))
            if isinstance(given, Session) or (given is None and not self.store.is_async):
                raise ConfigurationError(
                    f"{self.function.__name__} is async and has a sync Session. That combination only "
                    "works as a FastAPI route. Define the function with `def`, or use an AsyncSession."
                )
            if given is not None:
                result = await given.run_sync(call.with_given_session, given)
            else:
                async with self._open_session() as db:
                    result = await db.run_sync(
                        call.with_own_session, db, lambda delay: await_only(asyncio.sleep(delay))
                    )
        return result

    def count_replay(self) -> None:
        """Count a call that received a stored response. Without a runtime, there are no metrics."""
        if self.store.runtime is not None:
            self.store.runtime.counters.add(REPLAY, self.stable_name)

    def queue_for(self, request: IdempotentRequest) -> AbstractContextManager[None]:
        """Return an in-process lock on the request's idempotency key, as a context manager.

        Duplicate requests wait on it, so that they do not each occupy a database connection.
        """
        return self.store.queue.lock(_queue_name(request), wait_s=self.wait)

    def reject_own_session(self) -> None:
        """Raise ``ConfigurationError`` if a session that Landed opens would lack the tenant."""
        if self.store.tenants is not None:
            raise ConfigurationError(
                f"Landed would open the session of {self.function.__name__} without selecting the "
                f"tenant. Get `{self.session}` from your own dependency, or pass your session to the call."
            )

    def _open_session(self) -> Any:
        if self.session is None and self.store.has_implicit_session:
            return self.store.open_session()
        if self.session is None:
            raise ConfigurationError(
                f"{self.function.__name__} has no session parameter. Add `db: AsyncSession`, or "
                "`db: Session` to a `def`."
            )
        self.reject_own_session()
        annotation = next(p.annotation for p in self.parameters if p.name == self.session)
        return self.store.open_session(session_class(annotation))

    def call(self, key: object, arguments: dict[str, Any], caller: object = None) -> Any:
        """Call the decorated function directly, without HTTP, at most once per idempotency key.

        A later call with the same ``key`` returns the first call's stored result.
        """
        request = self.direct_request(key, arguments, caller)
        arguments = self._field_defaults() | arguments
        with self._explain_renames():
            result = self.run(
                request, arguments, self._render, rejection_response, is_retrying=True
            )
        if result.is_replayed:
            self.count_replay()
        return self.value_of(result.response)

    async def call_async(
        self, key: object, arguments: dict[str, Any], caller: object = None
    ) -> Any:
        """Await the decorated function directly, without HTTP, at most once per idempotency key.

        A later call with the same ``key`` returns the first call's stored result.
        """
        request = self.direct_request(key, arguments, caller)
        arguments = self._field_defaults() | arguments
        with self._explain_renames():
            result = await self.run_async(
                request, arguments, self._render, rejection_response, is_retrying=True
            )
        if result.is_replayed:
            self.count_replay()
        return self.value_of(result.response)

    @contextmanager
    def _explain_renames(self) -> Iterator[None]:
        """Add a note to "key reused" errors from the block, saying that a rename may be the cause.

        The function's name is part of the stored hash, so a retry after a rename looks different.
        """
        try:
            yield
        except Rejected as rejection:
            if rejection.code == RejectionReason.KEY_REUSED:
                rejection.add_note(
                    f"The key is bound to the arguments and the function's name, now {self.stable_name}. "
                    "If the function was renamed, keep its old name with @landed.once(name=...)."
                )
            raise

    def _render(self, returned: Any) -> StoredResponse:
        """Convert the decorated function's return value to the JSON response stored for retries.

        Raises:
            ConfigurationError: the JSON cannot be decoded as the function's annotated return type.
        """
        response = json_response(returned)
        try:
            self.value_of(response)
        except (ValueError, TypeError) as e:
            raise ConfigurationError(
                f"The result of {self.function.__name__} cannot be read back from JSON as "
                "the annotated return type, so nothing was saved. Fix the value or the "
                f"return annotation: {e}"
            ) from e
        return response

    def value_of(self, response: StoredResponse) -> Any:
        """Decode a stored response into the decorated function's return value.

        Raises:
            Rejected: the stored response is an error, or its body has been erased.
        """
        if not response.body:
            raise Rejected(
                "response_expired",
                "The call completed, but its result has been erased.",
                status=409,  # a 410 would promise that it was never executed
            )
        if response.content_type == PROBLEM_TYPE:
            raise _restore_rejection(response)
        kind = Any if self.returns is inspect.Signature.empty else self.returns
        return msgspec.json.decode(response.body, type=kind, dec_hook=_load_model)


@dataclass(frozen=True)
class _Call:
    """One call of an idempotent function: lock the key, run the function, store the response.

    Its methods are synchronous. With an ``AsyncSession`` they run inside ``run_sync``.
    """

    once: OnceFunction
    request: IdempotentRequest
    arguments: dict[str, Any]
    render: Render
    render_error: RenderError
    is_retrying: bool

    def with_own_session(self, session: Session, db: Any, sleep: Callable[[float], None]) -> Result:
        before = _to_json(self.arguments) if self.is_retrying else None
        attempt = 1
        while True:
            try:
                return self._attempt(session, db, is_own=True)
            except Exception as e:
                if not is_transient(e, has_key=self.request.key is not None):
                    raise
                # A function that modified its arguments would get other ones on its second run.
                if attempt == ATTEMPTS_MAX or before is None or before != _to_json(self.arguments):
                    raise database_busy() from e
            session.expunge_all()
            sleep(0.01 * attempt)
            attempt += 1

    def with_given_session(self, session: Session, db: Any) -> Result:
        try:
            return self._attempt(session, db, is_own=False)
        except Exception as e:
            if is_transient(e, has_key=self.request.key is not None):
                raise database_busy() from e
            raise

    def _attempt(self, session: Session, db: Any, *, is_own: bool) -> Result:
        had_transaction = session.in_transaction()
        transaction = IdempotentTransaction(session, auto_migrate=self.once.store.auto_migrate)
        has_run = False
        try:
            if has_run := transaction.begin(self.request, wait=self.once.wait):
                response = self._call(transaction, session, db, is_own=is_own)
                if transaction.stored is None:
                    return Result(response, is_replayed=False)
        except Exception:
            if transaction.stored is None:
                raise
        finally:
            if had_transaction and not has_run:
                transaction.held.release()  # the caller's earlier work is not this call's to undo
            transaction.close()
        assert transaction.stored is not None
        return Result(transaction.stored, is_replayed=True)

    def _call(
        self, transaction: IdempotentTransaction, session: Session, db: Any, *, is_own: bool
    ) -> StoredResponse:
        once, error = self.once, None
        arguments = self.arguments if once.session is None else {**self.arguments, once.session: db}
        try:
            with transaction.running(once.function.__name__):
                returned = once.function(**arguments)
                if once.is_async:
                    returned = await_only(returned)
            if is_own:
                transaction.commit_session(is_borrowed=False)
            response = self.render(returned)
        except Exception as e:
            if (rejection := self.render_error(e)) is None:
                raise
            response, error = rejection, e
        if is_own:
            session.rollback()
        if self.request.write_error and transaction.held.has_writes():
            raise self.request.write_error
        transaction.finish(response, error)
        return response


def declare(
    store: KeyStore,
    function: Callable[..., Any],
    options: Options,
    orm: type[OnceFunction] | None = None,
) -> OnceFunction:
    """Inspect a function's signature, find its session parameter, and return a ``OnceFunction``.

    ``orm`` is the subclass to use instead for a function that writes through Django's ORM.

    Raises:
        ConfigurationError: the function cannot be made idempotent. The message shows the fix.
    """
    hints, signature, name = hints_of(function), signature_of(function), function.__name__
    parameters = tuple(
        p.replace(annotation=hints.get(p.name, p.annotation)) for p in signature.parameters.values()
    )
    sessions = [(p, kind) for p in parameters if (kind := session_class(p.annotation))]
    is_async = inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
    if sessions or store.sessions is not None or any(map(dependency_of, parameters)):
        orm = None
    may_be_django = orm is not None or (store.sessions is None and not is_async)
    if len(sessions) > 1 and all(is_injected(p) for p, _ in sessions):
        sessions = []  # such as a replica's. The route chooses by their engines.
    if len(sessions) > 1:
        raise ConfigurationError(
            f"{name} takes {len(sessions)} sessions, and only one transaction can be idempotent. Get each "
            "of them from a dependency. The function may then write through the one on Landed's engine."
        )
    is_implicit = may_be_django or store.has_implicit_session
    is_controller = "fastapi" in sys.modules and "self" in signature.parameters
    if not (sessions or is_implicit or is_controller or any(map(is_injected, parameters))):
        raise missing_session(function)
    session, opens_session = None, None
    for parameter, kind in sessions:
        is_async_session = issubclass(kind, AsyncSession | async_scoped_session)
        if is_async_session and not is_async:
            raise ConfigurationError(
                f"{name} is a `def`, so it cannot use an AsyncSession. Write `{parameter.name}: Session`."
            )
        session = parameter.name
        if not is_injected(parameter):
            opens_session = kind
            if store.is_async != is_async_session:
                raise ConfigurationError(
                    f"{name} takes {kind.__name__}, but Landed has {'an async' if store.is_async else 'a sync'} "
                    f"sessionmaker. Write `{session}: {'AsyncSession' if store.is_async else 'Session'}`, or "
                    "get the session from a dependency."
                )
    if orm is None:
        watch_writes()
    return (orm or OnceFunction)(
        store=store,
        function=function,
        parameters=parameters,
        returns=hints.get("return", signature.return_annotation),
        session=session,
        opens_session=opens_session,
        **options,
    )


def require_caller(caller: object) -> None:
    """Raise ``Rejected`` (401) for an anonymous caller. Call it before reading a request's body."""
    if is_anonymous(caller):
        raise Rejected("unauthenticated", "Authentication is required.", status=401)


def missing_session(
    function: Callable[..., Any], *, is_ambiguous: bool = False
) -> ConfigurationError:
    """Build the error for a function that receives no session, or several that Landed cannot tell apart."""
    if is_ambiguous:
        return ConfigurationError(
            f"{function.__name__} receives several sessions, and not exactly one of them is on Landed's "
            "engine. Give it one session parameter, for its writes, and take the others inside an object."
        )
    return ConfigurationError(
        f"Landed cannot tell which session {function.__name__} writes through. Add the parameter "
        "`db: Annotated[AsyncSession, Depends(get_db)]` with your session dependency, or "
        "`db: AsyncSession` for a session that Landed opens, and make all writes through `db`, also in "
        "services. Use Session in a `def`. A function that writes nothing needs one for its stored response."
    )


def unwrap_session(value: object) -> Any:
    """Return a session unchanged, a ``scoped_session``'s current session, or else ``None``."""
    if isinstance(value, scoped_session | async_scoped_session):
        return value()
    return value if isinstance(value, Session | AsyncSession) else None


def json_response(returned: Any) -> StoredResponse:
    """Convert a return value to the response that is stored for a call without HTTP."""
    return StoredResponse(200, msgspec.json.encode(returned, enc_hook=_dump_model))


def rejection_response(error: Exception) -> StoredResponse | None:
    """Convert an exception to an error response that can be stored, or return ``None``.

    Only ``Rejected`` and HTTP errors that a retry would not fix, such as 404, are converted.
    """
    status = getattr(error, "status_code", None)
    if isinstance(status, int) and is_final(status):
        error = Rejected(f"http_{status}", str(getattr(error, "detail", "")), status=status)
    if not isinstance(error, Rejected):
        return None
    headers = error.headers
    if type(error) is not Rejected:
        attributes = {}
        for name in vars(error).keys() - _REJECTION_FIELDS:
            with suppress(TypeError):  # a value that JSON cannot hold is lost
                attributes[name] = msgspec.to_builtins(getattr(error, name))
        headers = {**headers, _SUBCLASS: json.dumps([full_name(type(error)), attributes])}
    return StoredResponse(error.status, error.document(), PROBLEM_TYPE, tuple(headers.items()))


def _restore_rejection(response: StoredResponse) -> Rejected:
    """Rebuild the exception from ``rejection_response``, as its subclass if that is still defined."""
    headers = dict(response.headers)
    plain = Rejected.from_document(response.body, retryable="Retry-After" in headers)
    name, attributes = json.loads(headers.get(_SUBCLASS, '["", {}]'))
    kinds = [Rejected]
    for kind in kinds:  # grows while it is iterated
        kinds += reversed(kind.__subclasses__())
        if full_name(kind) == name:
            error = kind.__new__(kind, *plain.args)  # its constructor may take other arguments
            vars(error).update(attributes | vars(plain))
            return error
    return plain


def _is_task_context(value: object) -> bool:
    """Return whether ``value`` is a task or context object of Celery, Django Tasks or MCP.

    These objects differ on every attempt, so they are ignored when a retry's arguments are compared
    with those of the first call.
    """
    return any(
        kind.__name__ in ("Task", "TaskContext", "Context")
        and kind.__module__.startswith(
            ("celery.", "django.tasks", "django_tasks", "mcp.", "fastmcp.")
        )
        for kind in type(value).__mro__
    )


def _apply(function: Callable[..., object], arguments: Mapping[str, Any]) -> object:
    return function(**{name: arguments[name] for name in signature_of(function).parameters})


def _parts(key: object) -> tuple[object, ...]:
    return key if isinstance(key, tuple) and key else (key,)


def _key_parts(key: object, source: str) -> list[str]:
    if not all(map(is_identifier, _parts(key))):
        raise ConfigurationError(
            f"{source} gave {key!r}, which is not a valid key. Use a non-empty str, an int, a UUID or a "
            "tuple of them that identifies this one operation."
        )
    return [str(part) for part in _parts(key)]


def _digest(*parts: str) -> str:
    # No header can contain this prefix, so a client cannot send a derived key.
    return "\n" + digest_parts(*(part.encode(errors="surrogatepass") for part in parts)).hex()


def _queue_name(request: IdempotentRequest) -> bytes:
    return key_digest(request.scope, request.key or "")


def _to_json(arguments: Mapping[str, Any]) -> bytes:
    """Encode a call's arguments as JSON with sorted keys, so that equal calls have equal hashes."""
    values = {name: value for name, value in arguments.items() if not _is_task_context(value)}
    return msgspec.json.encode(values, enc_hook=_dump_argument, order="deterministic")


def _dump_argument(value: Any) -> Any:
    """Return what identifies a model. That includes its secrets, which Pydantic dumps as asterisks.

    Generated defaults, such as a timestamp, are left out because a retry has other ones.
    """
    if hasattr(value, "get_secret_value"):
        return value.get_secret_value()
    dumped, nested = _dump_model(value), list(nested_values(value))
    if any(
        field.default_factory not in (None, list, dict, set) and name not in each.model_fields_set
        for each in nested
        for name, field in getattr(type(each), "model_fields", {}).items()
    ):
        dumped = value.model_dump(mode="json", exclude_unset=True, round_trip=True, warnings=False)
    secrets = [each for each in nested if hasattr(each, "get_secret_value")]
    return [dumped, secrets] if secrets else dumped


def _dump_model(value: Any) -> Any:
    if isinstance(value, str):
        return to_plain(value)
    if not hasattr(value, "model_dump"):
        raise ConfigurationError(
            f"{type(value).__name__} cannot be stored as JSON. Arguments and results must be strings, "
            "numbers, lists, dicts, dataclasses or Pydantic models."
        )
    return _codec(type(value)).dump(value).value


def _load_model(kind: type, value: Any) -> Any:
    return _codec(kind).decode(Encoded(value))


_codec: Final[Callable[[Any], Codec]] = functools.lru_cache(1024)(Codec)
