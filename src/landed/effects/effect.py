"""``@landed.effect``: a function that does something at another system, once for each key."""

from __future__ import annotations

import asyncio
import inspect
import json
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Any, Concatenate, Final, Generic, ParamSpec, Protocol, TypeVar, Unpack, overload

from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed.effects.declaring.calls import Call
from landed.effects.declaring.effect_type import EffectType
from landed.effects.declaring.events import Settlement
from landed.effects.declaring.functions import Arguments, Taken, delay, taken, uses_parameter
from landed.effects.declaring.limits import LimitOptions
from landed.effects.declaring.registry import EffectRegistry
from landed.effects.rules.answers import AttemptAnswer, NotSent
from landed.effects.rules.contract import Ambiguity, check_contract
from landed.effects.rules.states import TERMINAL, EffectState
from landed.effects.sending.api import Api, Smtp, told
from landed.effects.sending.client import ApiClient, Recorder, SyncApiClient
from landed.effects.sending.observation import conclude_attempt
from landed.effects.sending.sdk_errors import classify_error
from landed.effects.transactions.soon import within
from landed.effects.transactions.tx import Tx
from landed.effects.transactions.under_session import is_open
from landed.shared.errors import ConfigurationError, NotSentError
from landed.shared.refused import Refused

_LOG: Final = logging.getLogger("landed")
_TIMEOUT_SHARE: Final = 0.97
"""The function times out just before its attempt does, so that the outcome table still applies."""

P = ParamSpec("P")
F = TypeVar("F", bound=Callable[..., Any])


class Program(Protocol):
    """What an effect needs of the program that declares it."""

    def prepare(self) -> None:
        """Declare everything, and make the tables."""

    def tx(self, session: Session) -> Tx:
        """The session's transaction, begun if nothing did yet."""

    async def settled(
        self, effect_type: EffectType[Any], key: str, arguments: Any, *, wait_s: float
    ) -> Settlement:
        """Ask for an effect in a transaction of its own; how it stands once it is settled, or in time."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Requested:
    """What ``later`` gives: how the thing stands that was asked for.

    Attributes:
        key: what it is known by.
        is_new: False if it had been asked for before; then it is not done again.
        state: ``pending``, ``sending``, ``retry``, ``unknown`` or ``parked``; and at its end ``confirmed``,
            ``refused`` or ``cancelled``.
    """

    key: str
    is_new: bool
    state: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """What became of an effect: what ``now`` returns, and what a ``done`` function gets first.

    Attributes:
        key: what it was asked for under, as text: ``"7"`` for ``capture.later(db, 7, ...)``.
        happened: True: it did. False: it certainly did not, and never will under this key. None, from ``now``
            only: nobody knows yet. Do not ask for it under another key: it goes on, and ``done`` hears of its end.
        answer: what the function returned; if that was nothing or the API's response, the response's JSON.
        arguments: with which it was asked for, by name, as the function's annotations have them.
        state: ``confirmed``, ``refused`` or ``cancelled``; before its end as in ``Requested``.
    """

    key: str
    happened: bool | None
    answer: Any
    arguments: Mapping[str, Any]
    state: str


class Effect(Generic[P]):
    """One write to an external system, created by ``@landed.effect``. Enqueue it with ``later``."""

    def __init__(
        self,
        program: Program,
        function: Callable[Concatenate[Any, P], Any],
        api: Api | None,
        *,
        name: str | None = None,
        key: str | None = None,
        on_unknown: str = "incident",
        single_write: bool = False,
    ) -> None:
        self._program = program
        self._function: Taken = taken(function, name=name)
        self.name = self._function.name
        self.api = api
        if self._function.session is not None:
            raise ConfigurationError(
                f"effect {self.name} takes a session: nothing may be open while another system is "
                f"called. Write to your database in `@{self.name}.done`"
            )
        self._arguments = Arguments(self.name, self._function.parameters[1:], key)
        self._provider = api or Api(self.name)
        self._on_unknown = on_unknown
        self._single_write = single_write or isinstance(api, Smtp)
        self._check_function()
        self.about = self._arguments.about
        self.handlers: list[Taken] = []
        self.type: EffectType[Any] | None = None
        self.__name__ = self.name
        self.__doc__ = function.__doc__ or type(self).__doc__

    def _check_function(self) -> None:
        if self._on_unknown not in ("incident", "retry"):
            raise ConfigurationError(
                f'effect {self.name}: on_unknown is "incident" or "retry", not {self._on_unknown!r}'
            )
        function, api = self._function.function, self._function.parameters[0].name
        inner = inspect.unwrap(function)
        if inspect.isgeneratorfunction(inner) or inspect.isasyncgenfunction(inner):
            raise ConfigurationError(
                f"effect {self.name} is a generator, so its body would never run. Remove `yield`"
            )
        needs_key = self._provider.contract.is_same_key_safe and self._on_unknown != "retry"
        if needs_key and not uses_parameter(function, api):
            raise ConfigurationError(
                f"effect {self.name} never uses `{api}`, so its idempotency key cannot reach "
                f"{self._provider.name}, and a retry would execute it twice. Use one of these forms:\n"
                f"    {api}.post(path, ...)\n"
                f"    {api}.stripe.v1.refunds.create(...)\n"
                f"    stripe.Refund.create(..., idempotency_key={api}.key)"
            )

    async def __call__(self, api: Any, /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Call the plain function, in a test.

        Raises:
            ConfigurationError: it was given a session, and would act before the commit, perhaps twice.
        """
        if isinstance(api, Session | AsyncSession):
            raise ConfigurationError(
                f"{self.name} is done after your commit: write {self.name}.later(db, …)"
            )
        returned = self._function.function(api, *args, **kwargs)
        return await returned if asyncio.iscoroutine(returned) else returned

    @overload
    def later(
        self, db: AsyncSession, /, *args: P.args, **kwargs: P.kwargs
    ) -> Awaitable[Requested]: ...
    @overload
    def later(self, db: Session, /, *args: P.args, **kwargs: P.kwargs) -> Requested: ...
    @overload
    def later(
        self, db: AsyncSession, /, *args: Any, after: timedelta, **kwargs: Any
    ) -> Awaitable[Requested]: ...
    @overload
    def later(self, db: Session, /, *args: Any, after: timedelta, **kwargs: Any) -> Requested: ...
    def later(self, db: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Have it done after this session's commit, once for each key; in an async one, await it for the result.

        Args:
            db: your session. Nothing is kept if you roll back.
            args: of the function, without ``api``. The first one is the key.
            kwargs: likewise; and ``after``, a ``timedelta`` to wait first.

        Raises:
            PayloadMismatchError: it was asked for under this key with other arguments.
            TypeError: the function does not take these arguments.
        """
        after = delay(kwargs)
        key, document = self._arguments.kept(args, kwargs)

        def ask(session: Session) -> Requested:
            tx = self._program.tx(session)
            found = tx.request(self._declared(), key, document, after=after)
            return Requested(key=key, is_new=found.is_created, state=found.state.value)

        return within(db, ask)

    @overload
    async def now(self, /, *args: P.args, **kwargs: P.kwargs) -> Result: ...
    @overload
    async def now(self, /, *args: Any, wait_s: float, **kwargs: Any) -> Result: ...
    async def now(self, /, *args: Any, **kwargs: Any) -> Result:
        """Have it done at once, once for each key, and wait for its answer: outside of a transaction.

        It is kept first, so it is done even if this process ends. The same arguments get the same answer.

        Args:
            args: of the function, without ``api``. The first one is the key.
            kwargs: likewise; and ``wait_s``, how long to wait for the answer, 10 seconds by default.

        Returns:
            The result; ``happened`` is None if nobody knows in time. Then it goes on all the same.

        Raises:
            ConfigurationError: a transaction of this request is open. It would be held as long as the other
                system takes; use ``later``.
        """
        wait_s = kwargs.pop("wait_s", 10.0)
        if is_open():
            raise ConfigurationError(
                f"{self.name}.now waits for another system, and a transaction is open here: use "
                f"`{self.name}.later(db, …)`, or call it before or after"
            )
        key, document = self._arguments.kept(args, kwargs)
        return self.result(
            await self._program.settled(self._declared(), key, document, wait_s=wait_s)
        )

    def cancel(self, db: Any, key: object, /) -> Any:
        """Give up what was asked for, with this session's commit; await it if ``db`` is async.

        Returns True if it never happens. False: there is nothing under this key, or it is under way or
        over; ``done`` says how it ended. What was cancelled stays so: ask for it under another key.
        """

        def give_up(session: Session) -> bool:
            return self._program.tx(session).cancel(self._declared(), str(key))

        return within(db, give_up)

    @overload
    def done(self, function: F, /) -> F: ...
    @overload
    def done(self, /, **limits: Unpack[LimitOptions]) -> Callable[[F], F]: ...
    def done(self, function: Any = None, /, **limits: Unpack[LimitOptions]) -> Any:
        """Register a function ``(result, db)`` that runs in a transaction once the outcome is final.

        ``limits`` apply to that function, as they do to a job. See :class:`LimitOptions`.
        """

        def register(found: F) -> F:
            self.handlers.append(taken(found, limits=limits))
            return found

        return register if function is None else register(function)

    def _declared(self) -> EffectType[Any]:
        if self.type is None:
            self._program.prepare()
        assert self.type is not None, "declared with the program's ledger"
        return self.type

    # --- What the program calls -----------------------------------------------------------------

    def declare(self, registry: EffectRegistry) -> EffectType[Any]:
        """Declare it to the program's ledger."""
        self._provider.check_function(self.name, self._function.function)
        recipient, contract = self._provider.name, self._provider.contract
        found = registry.recipients.get(recipient) or registry.add_recipient(recipient, contract)
        if self._on_unknown == "retry":
            contract = replace(
                contract,
                ambiguity=Ambiguity.DUPLICATES_TOLERATED,
                ambiguity_reason='on_unknown="retry"',
            )
        check_contract(contract, recipient=recipient, is_ordered=False, is_commutative=False)
        self.type = found.effect(self.name, dict)
        self.type.contract = contract  # another `Api` of this name may promise something else
        self.type.send(self.attempt)
        self.type.mismatch = self._arguments.mismatch
        if contract.evidence_of(self.name):
            self.type.correlate = self._arguments.in_key
        return self.type

    def result(self, ended: Settlement) -> Result:
        """What ``done`` gets."""
        is_over = ended.state in TERMINAL
        return Result(
            key=ended.effect_key or "",
            happened=ended.state is EffectState.CONFIRMED if is_over else None,
            answer=_read(ended.result),
            arguments=self.arguments(ended.payload or b"{}"),
            state=ended.state.value,
        )

    def arguments(self, kept: bytes) -> dict[str, Any]:
        """The arguments that were kept, as the function takes them.

        Raises:
            TypeError: a newer release takes other ones.
        """
        return self._arguments.typed(json.loads(kept))

    async def attempt(self, call: Call) -> AttemptAnswer:
        """Call the function once and return the outcome."""
        recorder = Recorder(self._provider, call)
        # A decorator may hide an `async def`, or run a `def` in a thread.
        is_async = inspect.iscoroutinefunction(inspect.unwrap(self._function.function))
        try:
            arguments = self.arguments(call.body)
            client = ApiClient(recorder) if is_async else SyncApiClient(recorder)
        except Exception as e:  # noqa: BLE001  # the function has not been called
            self._log(call, e)
            return NotSent(told(e))
        error: BaseException | None = None
        returned = None
        try:
            async with asyncio.timeout(call.timeout_s * _TIMEOUT_SHARE):
                returned = await self._invoke(client, arguments)
        except (Exception, SystemExit, asyncio.CancelledError) as e:
            if (task := asyncio.current_task()) is not None and task.cancelling():
                recorder.close()
                raise
            error = e
            self._log(call, e)
        return conclude_attempt(
            recorder, self.api, single_write=self._single_write, returned=returned, error=error
        )

    async def _invoke(self, client: object, arguments: Mapping[str, Any]) -> Any:
        if self._function.is_async:
            returned = self._function.call(None, client, **arguments)
        else:
            returned = await asyncio.to_thread(self._function.call, None, client, **arguments)
        while inspect.isawaitable(returned):  # including `return api.post(...)` without `await`
            returned = await returned
        return returned

    def _log(self, call: Call, error: BaseException) -> None:
        """Log an exception, with a traceback unless it is a network or provider error."""
        if isinstance(error, Refused):
            return
        if isinstance(error, NotSentError | ConnectionError) or classify_error(
            None, call.contract, error
        ):
            _LOG.warning("%s %s: %s", self.name, call.effect_key, told(error))
        else:
            _LOG.error("%s %s fails", self.name, call.effect_key, exc_info=error)


def _read(result: bytes | None) -> Any:
    try:
        return None if not result else json.loads(result)
    except ValueError:  # no JSON, or too long to be kept whole
        return result.decode(errors="replace") if result else None
