"""``Source``: one sender's webhooks, and the functions of the program that handle them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, TypeVar, Unpack

from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from landed.effects.declaring.events import ReceivedEvent
from landed.effects.declaring.functions import Taken, taken
from landed.effects.declaring.limits import LimitOptions, Limits
from landed.effects.transactions.tx import Tx
from landed.effects.transactions.under_session import opened, session_in
from landed.shared.errors import ConfigurationError
from landed.webhooks.declaring.declarations import Declarations
from landed.webhooks.deliveries.events import IdentityRule
from landed.webhooks.deliveries.producers import EventType
from landed.webhooks.handling.in_session import InSession
from landed.webhooks.vendors import Vendor

F = TypeVar("F", bound=Callable[..., Any])
Sessions = sessionmaker[Session] | async_sessionmaker[AsyncSession]
"""Where the program's own sessions come from."""


@dataclass(frozen=True, slots=True)
class _Handler:
    type: str
    name: str
    function: Taken


class Source:
    """Webhooks of one vendor. ``@source.on("type")`` says what to do about them.

    Types that nothing handles are acknowledged, kept and ignored.
    """

    def __init__(self, vendor: Vendor) -> None:
        self.vendor = vendor
        self._handlers: list[_Handler] = []

    def on(
        self, *types: str, name: str | None = None, **limits: Unpack[LimitOptions]
    ) -> Callable[[F], F]:
        """Have a function ``(event, db)`` called once for each event of these types, in one transaction.

        If it raises, nothing of it is kept, and it is called again.

        Args:
            types: as the vendor names them.
            name: for ever, if the function may be renamed; its own name by default.
            limits: ``retries`` (9), ``backoff`` (about 1 second), ``timeout`` (30 seconds) and
                ``concurrency`` (per worker process). See :class:`LimitOptions`.
        """
        if not types or callable(types[0]):
            raise ConfigurationError(f'name the event: @{self.vendor.name}.on("…")')

        def declare(function: F) -> F:
            read = taken(function, name=name, limits=limits)
            if len(read.parameters) != 1:
                raise ConfigurationError(
                    f"{read.name} handles an event: write `{read.name}(event: ReceivedEvent, "
                    f"db: {'AsyncSession' if read.is_async else 'Session'})`"
                )
            self._handlers += [_Handler(type, f"{read.name}/{type}", read) for type in types]
            return function

        return declare

    @property
    def types(self) -> list[str]:
        """What is handled, in the order of the program."""
        return list(dict.fromkeys(handler.type for handler in self._handlers))

    def declare(self, ledger: Declarations, sessions: Sessions) -> None:
        """Declare it to the program's ledger."""
        vendor = self.vendor
        producer = ledger.producer(
            vendor.name,
            authentication=vendor,
            # The handlers read the body as it was sent, with numbers that no double holds.
            types={h.type: EventType(name=h.type, is_opaque=True) for h in self._handlers},
            ignores_others=True,
            identity=IdentityRule.FIELD,
            excluded_paths=vendor.changing,
        )
        for handler in self._handlers:
            name = f"{vendor.name}.{handler.name}"
            call = partial(self._handle, handler.function)
            function = in_transaction(handler.function, sessions, call)
            ledger.on(producer, handler.type, name=name)(function)

    def _handle(self, function: Taken, session: object, event: ReceivedEvent[Any]) -> Any:
        return function.call(session, self._event(event))

    def _event(self, event: ReceivedEvent[Any]) -> ReceivedEvent[Any]:
        try:
            data = self.vendor.document(event.data)
        except ValueError:  # a vendor of the program's own may send anything
            return event
        return replace(event, data=data, object=self.vendor.object_of(data))


def in_transaction(
    function: Taken, sessions: Sessions, call: Callable[[Any, Any], Any]
) -> Callable[..., Any]:
    """Make a handler of a ledger out of ``call``, which calls the function with (session, argument).

    Raises:
        ConfigurationError: the program has another kind of sessions.
    """
    if isinstance(sessions, async_sessionmaker):
        if not function.is_async:
            raise _other_kind(function, "async", "async def")

        async def run_async(session: AsyncSession, argument: Any) -> None:
            await call(session, argument)

        return InSession(run_async, sessions, function.limits)
    if function.is_async:
        raise _other_kind(function, "plain", "def")
    return _SyncHandler(call, sessions, function.limits)


@dataclass(frozen=True)
class _SyncHandler:
    """Calls a synchronous function with a session of the application, in the handler's transaction."""

    call: Callable[[Any, Any], Any]
    sessions: sessionmaker[Session]
    limits: Limits

    def __call__(self, tx: Tx, argument: Any) -> None:
        with session_in(tx, self.sessions) as session, opened():
            self.call(session, argument)


def _other_kind(function: Taken, kind: str, write: str) -> ConfigurationError:
    return ConfigurationError(
        f"{function.name}: Landed was given {'an' if kind == 'async' else 'a'} {kind} sessionmaker, so "
        f"write `{write} {function.name}`"
    )
