"""A function that acts once for each key: what it takes, read and checked when it is declared."""

from __future__ import annotations

import inspect
import sys
import typing
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, Final, Literal
from uuid import UUID

import msgspec
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed.idempotency.checks import check, hints_of
from landed.idempotency.guard import StoredAnswer
from landed.idempotency.key_store import KeyStore, Result, UndoneError
from landed.idempotency.refusals import RefusalReason, RequestRefusedError
from landed.idempotency.request import request_fingerprint
from landed.idempotency.transaction import Asked, sessions_of
from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import digest_parts
from landed.shared.idempotency_key import BadKeyError, only_key
from landed.shared.json_values import from_plain, to_plain
from landed.shared.refused import PROBLEM_TYPE, Refused, is_final

KeyPolicy = Literal["required", "optional"] | Callable[..., object]
"""Whether a request must bring a key; or a function that makes it of the arguments it names."""

Key = str | int | UUID
"""What a program names a thing by that it wants done once."""

WAIT_S: Final = 5.0
"""How long a copy waits for the first request before it is refused."""


@dataclass(frozen=True, kw_only=True)
class OnceFunction:
    """One declared function. ``run`` and ``run_async`` call it, or give its first answer."""

    store: KeyStore
    function: Callable[..., Any]
    parameters: tuple[inspect.Parameter, ...]
    """Its own, with resolved annotations."""
    returns: Any
    session: str | None
    """The parameter that takes the session; None: the function writes through Django."""
    opens_session: bool
    """No dependency gives it."""
    key: KeyPolicy
    wait_s: float
    name: str
    """What its own keys are bound to, for ever."""

    def __post_init__(self) -> None:
        names = [parameter.name for parameter in self.parameters]
        check(self.function, names, self.key, self.promised)

    @property
    def promised(self) -> Any:
        """What it must return."""
        return self.returns

    @property
    def is_djangos(self) -> bool:
        """Whether it writes through Django, in a transaction of Django's."""
        return self.session is None

    @property
    def is_async(self) -> bool:
        return inspect.iscoroutinefunction(self.function)

    def asked_by(
        self,
        caller: object,
        method: str,
        path: str,
        query: str,
        headers: Iterable[tuple[str, str]],
        body: bytes,
        given: Mapping[str, Any],
    ) -> Asked:
        """Who asks for what over HTTP; ``given`` are the function's arguments.

        Raises:
            Refused: there is no caller, or no good key.
        """
        if caller is None or getattr(caller, "id", caller) is None:  # as Django's anonymous user
            raise Refused("no-caller", "log in first", status=401)
        lines = [(name.lower(), value) for name, value in headers]
        keys = [value for name, value in lines if name == "idempotency-key"]
        key: str | None = None
        if callable(self.key):
            named = inspect.signature(self.key).parameters
            made = self.key(**{name: given[name] for name in named})
            if made is None:
                raise RequestRefusedError(
                    RefusalReason.BAD_KEY, "what the key is made of is missing in the request"
                )
            key = str(made)
        elif keys or self.key == "required":
            try:
                key = only_key(keys)
            except BadKeyError as e:
                raise RequestRefusedError(RefusalReason.BAD_KEY, str(e)) from None
        content_type = dict(lines).get("content-type", "")
        fingerprint = request_fingerprint(method, path, query, content_type, body)
        reading = sessions_of([caller, *given.values()])
        return Asked(self.store.scope_of(caller), key, fingerprint, reading)

    def run(
        self,
        asked: Asked,
        given: dict[str, Any],
        answer_of: Callable[[Any], StoredAnswer],
        refusal_of: Callable[[Exception], StoredAnswer | None],
        *,
        session: Session | None = None,
    ) -> Result:
        """Call it once for a request.

        Args:
            asked: who asks, under which key, for what.
            given: its arguments; the session only if a dependency gave it.
            answer_of: makes the answer of what it returns.
            refusal_of: makes the answer of what it raises; None: an error, which is raised again.
            session: on the transaction that the function writes to by other means.
        """
        given_session: Session | None = session or given.get(self.session or "")
        session = given_session or self.store.open_session()
        arguments = {**given, self.session: session} if self.session else given

        def _work() -> StoredAnswer:
            try:
                returned = self.function(**arguments)
            except Exception as e:
                if (refusal := refusal_of(e)) is None:
                    raise
                raise _undone(e, refusal) from e
            session.flush()
            return answer_of(returned)

        try:
            return self.store.act(session, asked, _work, wait_s=self.wait_s)
        finally:
            if given_session is None:
                session.close()

    async def run_async(
        self,
        asked: Asked,
        given: dict[str, Any],
        answer_of: Callable[[Any], StoredAnswer],
        refusal_of: Callable[[Exception], Awaitable[StoredAnswer | None]],
    ) -> Result:
        """``run`` for an async function."""
        given_session: AsyncSession | None = given.get(self.session or "")
        session = given_session or self.store.open_session()
        arguments = {**given, self.session: session} if self.session else given

        async def _work() -> StoredAnswer:
            try:
                returned = await self.function(**arguments)
            except Exception as e:
                if (refusal := await refusal_of(e)) is None:
                    raise
                raise _undone(e, refusal) from e
            await session.flush()
            return answer_of(returned)

        try:
            return await self.store.act_async(session, asked, _work, wait_s=self.wait_s)
        finally:
            if given_session is None:
                await session.close()

    # --- Without a web framework ----------------------------------------------------------------

    def asked(self, key: object, arguments: Mapping[str, Any]) -> Asked:
        """A call of the program's own: its keys belong to no caller.

        Raises:
            ConfigurationError: the key names nothing, and all such calls would be one.
        """
        if not isinstance(key, Key) or not str(key).strip():
            raise ConfigurationError(
                f"key={key!r} names nothing: write a text, a number or an id that belongs to this one call"
            )
        told = {name: value for name, value in arguments.items() if name != self.session}
        fingerprint = digest_parts(self.name.encode(), _to_json(told))
        return Asked(self.store.scope_of(None), str(key), fingerprint)

    @contextmanager
    def telling_of_names(self) -> Iterator[None]:
        """Let a key that is refused say what to write after a rename."""
        try:
            yield
        except Refused as refused:
            if refused.code == RefusalReason.KEY_REUSED:
                refused.add_note(
                    f"It is bound to its arguments and to a function's name, now {self.name}: if that was "
                    "another one, keep it with @landed.once(name=...)"
                )
            raise

    def value_of(self, answer: StoredAnswer) -> Any:
        """What the function returned, made of the answer that was kept.

        Raises:
            Refused: it refused.
        """
        if answer.content_type == PROBLEM_TYPE:
            raise Refused.from_document(answer.body)
        if not answer.body:
            raise Refused(
                "answer-erased", "it was answered, and how is not known any more", status=410
            )
        kind = Any if self.returns is inspect.Signature.empty else self.returns
        return msgspec.json.decode(answer.body, type=kind, dec_hook=from_plain)


def declare(
    store: KeyStore,
    function: Callable[..., Any],
    *,
    key: KeyPolicy = "required",
    wait_s: float = WAIT_S,
    name: str | None = None,
) -> OnceFunction:
    """Read what a function takes and gives.

    Raises:
        ConfigurationError: it cannot act once as it is written; the text says what to write.
    """
    hints = hints_of(function)
    signature = inspect.signature(function)
    parameters = tuple(
        p.replace(annotation=hints.get(p.name, p.annotation)) for p in signature.parameters.values()
    )
    sessions = {p.name: kind for p in parameters if (kind := _session_kind(p.annotation))}
    is_async = inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
    if not sessions and not store.has_database and not is_async:
        return OnceFunction(
            store=store,
            function=function,
            parameters=parameters,
            returns=hints.get("return"),
            session=None,
            opens_session=False,
            key=key,
            wait_s=wait_s,
            name=name or full_name(function),
        )
    if len(sessions) != 1:
        raise ConfigurationError(
            f"{function.__name__} must say where it writes: give it one parameter `db: AsyncSession`, or "
            "`db: Session` in a plain `def`"
        )
    ((session, kind),) = sessions.items()
    if issubclass(kind, AsyncSession) != is_async:
        raise ConfigurationError(
            f"{function.__name__} is {'an `async def`' if is_async else 'a plain `def`'}, so its session is "
            f"`{session}: {'AsyncSession' if is_async else 'Session'}`"
        )
    given = signature.parameters[session]
    opens_session = (
        typing.get_origin(hints[session]) is not Annotated and given.default is given.empty
    )
    if opens_session and store.is_async != is_async:
        raise ConfigurationError(
            f"{function.__name__} takes {'an AsyncSession' if is_async else 'a Session'}, and Landed was given "
            f"{'an async' if store.is_async else 'a plain'} sessionmaker: change one of them"
        )
    return OnceFunction(
        store=store,
        function=function,
        parameters=parameters,
        returns=hints.get("return", signature.return_annotation),
        session=session,
        opens_session=opens_session,
        key=key,
        wait_s=wait_s,
        name=name or full_name(function),
    )


def full_name(function: Callable[..., Any]) -> str:
    """``shop.orders.place``; also where ``shop.orders`` is the program that was started."""
    module = function.__module__
    if module == "__main__":
        main = sys.modules[module]
        spec = getattr(main, "__spec__", None)
        module = spec.name if spec else Path(getattr(main, "__file__", module)).stem
    return f"{module}.{function.__qualname__}"


def json_answer(returned: Any) -> StoredAnswer:
    """The answer of a function that is called without a web framework."""
    return StoredAnswer(200, msgspec.json.encode(returned, enc_hook=to_plain))


def refusal_answer(error: Exception) -> StoredAnswer | None:
    """The answer of a ``Refused``, or of a web framework's "no" (404, 409); None for an error."""
    status = getattr(error, "status_code", None)
    if isinstance(status, int) and is_final(status):
        error = Refused(f"http-{status}", str(getattr(error, "detail", "")), status=status)
    if not isinstance(error, Refused):
        return None
    return StoredAnswer(error.status, error.document(), PROBLEM_TYPE, tuple(error.headers.items()))


def _undone(error: Exception, answer: StoredAnswer) -> UndoneError:
    try_again = isinstance(error, Refused) and error.try_again
    return UndoneError(answer, is_final=is_final(answer.status) and not try_again)


def _session_kind(annotation: Any) -> type[Session | AsyncSession] | None:
    if typing.get_origin(annotation) is Annotated:
        annotation = typing.get_args(annotation)[0]
    is_session = isinstance(annotation, type) and issubclass(annotation, Session | AsyncSession)
    return annotation if is_session else None


def _to_json(value: Any) -> bytes:
    """Canonical where order has no meaning, so that one call is one fingerprint."""
    return msgspec.json.encode(value, enc_hook=to_plain, order="deterministic")
