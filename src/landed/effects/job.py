"""``@landed.job``: something that a program asks itself to do later, in its own database."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Any, Concatenate, Final, Generic, ParamSpec, TypeVar, overload

from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed.effects.declaring.functions import Arguments, Taken, delay, taken
from landed.effects.declaring.limits import LimitOptions
from landed.effects.effect import Program, Requested
from landed.effects.transactions.soon import within
from landed.shared.errors import ConfigurationError
from landed.shared.fingerprint import canonical_json

P = ParamSpec("P")
D = TypeVar("D", AsyncSession, Session)

_STATES: Final = {"queued": "pending"}
"""A row's word where an effect's is another."""


class Job(Generic[P]):
    """A function with a session and no other system, done once for each key, in one transaction."""

    def __init__(
        self,
        program: Program,
        function: Callable[Concatenate[D, P], Any],
        *,
        name: str | None = None,
        key: str | None = None,
        limits: LimitOptions | None = None,
    ) -> None:
        self._program = program
        self.function: Taken = taken(function, name=name, limits=limits)
        self.name = self.function.name
        if self.function.session is None:
            raise ConfigurationError(
                f"job {self.name} must say where it writes: `{self.name}(db: AsyncSession, …)`. What calls "
                "another system is an effect"
            )
        self._arguments = Arguments(self.name, self.function.parameters, key)
        self.about = self._arguments.about
        self.mismatch = self._arguments.mismatch
        self._plain: Callable[..., Any] = function
        self.__name__ = self.name
        self.__doc__ = function.__doc__ or type(self).__doc__

    def __call__(self, db: Any, /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Call the plain function, in a test."""
        return self._plain(db, *args, **kwargs)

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
            args: of the function, without its session. The first one is the key.
            kwargs: likewise; and ``after``, a ``timedelta`` to wait first.

        Raises:
            PayloadMismatchError: it was asked for under this key with other arguments.
            TypeError: the function does not take these arguments.
        """
        after = delay(kwargs)
        key, document = self._arguments.kept(args, kwargs)

        def ask(session: Session) -> Requested:
            tx = self._program.tx(session)
            found, is_new = tx.do_once(self.name, key, canonical_json(document), after=after)
            return Requested(key=key, is_new=is_new, state=_STATES.get(found.state, found.state))

        return within(db, ask)

    @overload
    def cancel(self, db: AsyncSession, key: object, /) -> Awaitable[bool]: ...
    @overload
    def cancel(self, db: Session, key: object, /) -> bool: ...
    def cancel(self, db: Any, key: object, /) -> Any:
        """Give up what was asked for, with this session's commit; await it if ``db`` is async.

        Returns True if it is never done. False: there is nothing under this key, or it is done. What was
        cancelled stays so: ask for it under another key.
        """

        def give_up(session: Session) -> bool:
            return self._program.tx(session).cancel_job(self.name, str(key))

        return within(db, give_up)

    def run(self, session: Any, arguments: bytes) -> Any:
        """Call the function with the arguments that were kept."""
        return self.function.call(session, **self._arguments.typed(json.loads(arguments)))
