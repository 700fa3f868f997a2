"""``TaskDefinition``: what a job and an effect have in common."""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Iterable
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, ClassVar, Literal, Self, overload

from msgspec import structs
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session

from landed.base.durations import Delay, parse_delay, resolve_delay
from landed.base.limits import check_text
from landed.base.task_errors import ActionRejectedError
from landed.base.times import to_datetime
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import reporting_unavailability
from landed.incidents.held_calls import HeldCall
from landed.runtime.functions.arguments import Arguments, normalize_key
from landed.runtime.functions.signatures import FunctionSpec
from landed.runtime.functions.tenants import resolve_tenant
from landed.runtime.runtime import Runtime
from landed.runtime.transactions.causes import Tx

ResultState = Literal[
    "pending",
    "sending",
    "retry",
    "accepted",
    "unknown",
    "parked",
    "confirmed",
    "rejected",
    "fenced",
    "cancelled",
    "given_up",
]
"""The states of an effect, as the application sees them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Enqueued:
    """The handle that ``later`` returns. Pass it to ``cancel``, ``reschedule`` or ``get``.

    Attributes:
        key: The key of the job or effect as a string. Without a key, an id that starts with
            ``job_`` or ``effect_``. You can store it, and pass it instead of this object.
        created: ``False`` if it was enqueued before, so the call added no work.
        state: For a job, see ``JobStatus``. A running job is ``pending`` here. For an effect, see ``Result``.
            A flow is ``pending``, ``confirmed``, ``rejected``, ``cancelled`` or ``given_up`` (abandoned).
    """

    key: str
    created: bool
    state: ResultState | Literal["done"]


@dataclass(frozen=True, kw_only=True)
class CallOptions:
    """The arguments of ``options``. Jobs use only ``after``, and ``django.tasks`` adds a path."""

    after: datetime | timedelta | None = None
    deadline: datetime | timedelta | None = None
    replaces: str | None = None
    wait: float | None = None
    run_done: bool | None = None
    task_path: str | None = None


class TaskDefinition[S](ABC):
    """The base of jobs and effects: a function that runs after a commit.

    Its methods identify a call by the :class:`Enqueued` that ``later`` returned, or by its key.
    """

    __slots__ = ("__dict__", "__weakref__", "_call_options")
    _KIND: ClassVar[str]

    def __init__(self, runtime: Runtime, function: FunctionSpec, arguments: Arguments) -> None:
        self._runtime = runtime
        self._arguments = arguments
        self.function = function
        self.name = function.name
        self.__name__ = function.name
        self.__doc__ = function.function.__doc__ or type(self).__doc__
        self.mismatch = arguments.mismatch
        self._call_options = CallOptions()

    def _with_options(self, options: CallOptions) -> Self:
        """Return this job or effect with further options. An option that is ``None`` keeps its value.

        All other attributes are shared and not copied, because some are only set at startup.
        """
        variant = object.__new__(type(self))
        overrides: Any = {name: value for name, value in vars(options).items() if value is not None}
        variant.__dict__ = self.__dict__
        variant._call_options = replace(self._call_options, **overrides)
        return variant

    @overload
    def cancel(
        self, db: AsyncSession | async_scoped_session[Any], key: object, /
    ) -> Awaitable[bool]: ...
    @overload
    def cancel(self, db: Session | scoped_session[Any], key: object, /) -> bool: ...
    @overload
    def cancel(self, key: object, /) -> bool: ...
    def cancel(self, /, *args: Any) -> Any:
        """Cancel a job in the session's transaction.

        With an ``AsyncSession``, await the call.

        Returns ``True`` if the job will never be executed. Its key cannot be used again. Returns ``False``
        if the key does not exist, or if the job was or may have been executed. For a job with ``atomic=False``,
        ``True`` means that no attempt is running or will start. What a failed attempt committed remains.
        While such a job is running, the call returns ``False`` at once.
        """
        db, args = self._runtime.enqueuer.split_session(f"{self.name}.cancel", args)
        stored_key = self._stored_key(*args)
        tenant = self._resolve_tenant("cancel", db)

        def cancel(tx: Tx) -> bool:
            # If this release has changed the name or the key, the cancellation would find nothing.
            self._check_release(tx)
            is_cancelled = self._cancel(tx, stored_key, tenant)
            if is_cancelled:
                tx.cause.cancelled.add((self.name, stored_key))
            return is_cancelled

        describe = partial(self._describe_change, "cancel", stored_key, tenant)
        return self._runtime.enqueuer.run_within(db, cancel, describe)

    @overload
    def reschedule(
        self,
        db: AsyncSession | async_scoped_session[Any],
        key: object,
        /,
        *,
        after: datetime | timedelta | float,
    ) -> Awaitable[bool]: ...
    @overload
    def reschedule(
        self,
        db: Session | scoped_session[Any],
        key: object,
        /,
        *,
        after: datetime | timedelta | float,
    ) -> bool: ...
    @overload
    def reschedule(self, key: object, /, *, after: datetime | timedelta | float) -> bool: ...
    def reschedule(self, /, *args: Any, after: datetime | timedelta | float) -> Any:
        """Reschedule a waiting job or effect to run after a delay, or at a time.

        Pass the session, then the key. With an ``AsyncSession``, await the call. ``after`` is a
        ``timedelta``, seconds, or a ``datetime`` with a time zone, up to 50 years from now.

        Returns ``False``, and changes nothing, unless the state is ``pending`` or ``retry``. If the
        job is running, the call waits for its transaction to end. With ``atomic=False``, it returns
        ``False`` at once.

        Raises:
            ConfigurationError: ``after`` is invalid, or has no time zone.
            PayloadMismatchError: A job tried to reschedule itself.
        """
        db, args = self._runtime.enqueuer.split_session(f"{self.name}.reschedule", args)
        stored_key = self._stored_key(*args)
        delay = parse_delay(self.name, "after", after)
        tenant = self._resolve_tenant("reschedule", db)

        def reschedule(tx: Tx) -> bool:
            self._check_release(tx)
            is_rescheduled = self._reschedule(tx, stored_key, tenant, delay)
            if is_rescheduled and tx.cause.ids is not None:
                tx.cause.ids.record_rescheduled(self.name, stored_key, tenant, delay)
            return is_rescheduled

        moved = self._with_options(CallOptions(after=delay))
        describe = partial(moved._describe_change, "reschedule", stored_key, tenant)
        return self._runtime.enqueuer.run_within(db, reschedule, describe)

    async def get(self, key: object, /) -> S | None:
        """Return the status of the job or effect with this key, or ``None`` if there is none.

        Only committed data is read.

        Raises:
            Problem: The database is unavailable. A route sends this as a 503.
        """
        find = partial(self._find, self._stored_key(key), self._resolve_tenant("get"))
        with reporting_unavailability():
            return await self._runtime.database.read(find)

    def get_sync(self, key: object, /) -> S | None:
        """Return the status of the job or effect with this key, like :meth:`get` but blocking."""
        find = partial(self._find, self._stored_key(key), self._resolve_tenant("get_sync"))
        with reporting_unavailability():
            return self._runtime.database.read_sync(find)

    def _resolve_tenant(self, method: str, db: object = None) -> str | None:
        return resolve_tenant(self._runtime.tenants, f"{self.name}.{method}", db)

    def _check_release(self, tx: Tx, *topics: str) -> None:
        self._runtime.startup.reject_unsafe_enqueue(tx, {f"{self._KIND} {self.name}", *topics})

    def _resolve_delay(self, tx: Tx, after: datetime | timedelta | None) -> Delay:
        return resolve_delay(self.name, after, partial(tx.run, tx.db.now_us))

    def _describe_calls(
        self, encoded: Iterable[tuple[str, bytes]], tenant: str | None
    ) -> list[HeldCall]:
        """Return calls that were never committed. Their delays and deadlines count from now."""
        options, now = self._call_options, to_datetime(int(self._runtime.clock.wall_ms() * 1000))
        due_at, deadline = (
            now + time if isinstance(time, timedelta) else time
            for time in (options.after, options.deadline)
        )
        return [
            HeldCall(
                kind=self._KIND,
                function=self.name,
                body=arguments.decode(),
                key=key,
                type=options.task_path,
                tenant=tenant,
                due_at=due_at and due_at.astimezone(UTC),
                deadline=deadline and deadline.astimezone(UTC),
                replaces=options.replaces,
            )
            for key, arguments in encoded
        ]

    def _describe_change(self, change: str, key: str, tenant: str | None) -> list[HeldCall]:
        (call,) = self._describe_calls([(key, b"{}")], tenant)
        return [structs.replace(call, change=change, run_done=self._call_options.run_done)]

    def _apply_held(self, tx: Tx, call: HeldCall) -> None:
        """Repeat a call that was never committed."""
        definition = self._with_options_of(call)
        if call.change is None:
            definition._enqueue_held(tx, call)
            return
        key = call.key or ""
        if call.due_at is None:
            is_changed = definition._cancel(tx, key, call.tenant)
        else:
            is_changed = definition._reschedule(tx, key, call.tenant, call.due_at)
        if not is_changed:
            raise ActionRejectedError(
                f"It is too late to {call.change} {self.name}. Check its timeline, and discard the call."
            )

    def _enqueue_held(self, tx: Tx, call: HeldCall) -> None:
        raise NotImplementedError

    def _with_options_of(self, call: HeldCall) -> Self:
        return self._with_options(
            CallOptions(
                after=call.due_at,
                deadline=call.deadline,
                replaces=call.replaces,
                task_path=call.type,
                run_done=call.run_done,
            )
        )

    def _stored_key(self, key: object) -> str:
        if isinstance(key, Enqueued):
            return key.key
        stored_key = check_text(f"The key of {self.name}", str(normalize_key(key)), sys.maxsize)
        if not (self._arguments.key or stored_key.startswith(f"{self._KIND}_")):
            raise TypeError(
                f"The {self._KIND} {self.name} has no key, so {key!r} does not identify it. Pass what "
                f'{self.name}.later returned, or declare a key: @landed.{self._KIND}(key="{{parameter}}"). '
                "If it had a key before, keep the old function until its work has finished, and give "
                "the one without a key a new name."
            )
        return stored_key

    @abstractmethod
    def _cancel(self, tx: Tx, key: str, tenant: str | None) -> bool: ...

    @abstractmethod
    def _reschedule(
        self, tx: Tx, key: str, tenant: str | None, after: datetime | timedelta
    ) -> bool: ...

    @abstractmethod
    def _find(self, key: str, tenant: str | None, db: AppConnection) -> S | None: ...
