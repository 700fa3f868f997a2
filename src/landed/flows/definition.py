"""``FlowFunction`` and ``Signal``: how an application starts a flow, talks to it and reads its status."""

from __future__ import annotations

import inspect
import json
import sys
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any, Final, Unpack, overload

from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, scoped_session

from landed.base.durations import parse_wait_s
from landed.base.encryption_keys import readable
from landed.base.errors import ConfigurationError
from landed.base.limits import KEY_BYTES_MAX, TYPE_BYTES_MAX, check_text
from landed.base.task_errors import ActionRejectedError
from landed.db.connections.connection import AppConnection
from landed.db.connections.database import reporting_unavailability
from landed.effects.waiting import DEFAULT_WAIT_S, block_on, check_no_transaction
from landed.flows import enqueuing, store
from landed.flows.enqueuing import FlowKey
from landed.flows.purity import ReadHistory
from landed.flows.results import ValueType, encode_results
from landed.flows.status import FlowStatus, read_status, wait_for_flow
from landed.incidents.held_calls import HeldCall
from landed.jobs.definition import Enqueued
from landed.runtime.functions.arguments import Arguments, exact_json, normalize_key
from landed.runtime.functions.options import LimitOptions, check_options
from landed.runtime.functions.queues import check_queue
from landed.runtime.functions.signatures import FunctionSpec, inspect_function, list_names
from landed.runtime.functions.tenants import resolve_tenant
from landed.runtime.runtime import Runtime
from landed.runtime.transactions.causes import FLOW, Tx

type _AsyncDb = AsyncSession | async_scoped_session[Any]
type _SyncDb = Session | scoped_session[Any]
_SIGNAL: Final = "signal"


class FlowOptions(LimitOptions, total=False):
    """The options of ``@landed.flow``.

    The limits are those of a job. They apply to each call of the function, which runs until the flow waits.

    Attributes:
        key: Required. A template over the arguments, such as ``"{order}"``. The flow runs once for each key.
        name: Defaults to the function's name.
        aliases: Former names, oldest first. Flows stay stored under the oldest one.
        queue: As for a job.
    """

    key: str
    name: str | None
    aliases: Iterable[str]
    queue: str | None


class FlowFunction[**P, R]:
    """Several steps as one function, registered with ``@landed.flow``.

    Its methods identify a flow by its key, or by the :class:`Enqueued` that ``later`` returned.
    """

    def __init__(
        self,
        runtime: Runtime,
        function: Callable[..., R],
        *,
        key: str | None = None,
        name: str | None = None,
        aliases: Iterable[str] = (),
        queue: str | None = None,
        **limits: Unpack[LimitOptions],
    ) -> None:
        self._runtime = runtime
        self._names = list_names(function, name, aliases)
        self.name = self.__name__ = self._names[0]
        self.__doc__ = function.__doc__ or type(self).__doc__
        check_options(self.name, limits, FlowOptions)
        self._spec = inspect_function(function, name=self.name, limits=limits, takes_client=True)
        _check_function(self._spec, key)
        self._queue = check_queue(self.name, queue)
        self._arguments = Arguments(self.name, self._spec.parameters[1:], key)
        self._value = ValueType.returned_by(self.name, function)
        self._reads = ReadHistory(inspect.unwrap(function).__code__)
        self._signals: dict[str, Signal[Any]] = {}

    @overload
    def later(  # type: ignore[overload-overlap]
        self, db: _AsyncDb, /, *args: P.args, **kwargs: P.kwargs
    ) -> Awaitable[Enqueued]: ...
    @overload
    def later(self, db: _SyncDb, /, *args: P.args, **kwargs: P.kwargs) -> Enqueued: ...
    @overload
    def later(self, /, *args: P.args, **kwargs: P.kwargs) -> Enqueued: ...
    def later(self, /, *args: Any, **kwargs: Any) -> Any:
        """Start the flow in the session's transaction. With an ``AsyncSession``, await the call.

        A worker runs the flow after the commit. Starting the same key again does nothing.

        Args:
            args: Your session (omit it with Django), then the function's arguments without ``flow``.
            kwargs: The function's keyword arguments.

        Raises:
            KeyEndedError: The key's flow was rejected or cancelled. The replay or retry of a task that
                has started it before does not raise.
            PayloadMismatchError: The key was started with other arguments.
            TypeError: The function does not accept the arguments.
        """
        db, args = self._runtime.enqueuer.split_session(f"{self.name}.later", args)
        key, document = self._arguments.encode(args, kwargs)
        check_text(f"The key of {self.name}", key, KEY_BYTES_MAX)
        return self._submit(db, "later", key, exact_json(document))

    @overload
    def cancel(self, db: _AsyncDb, key: object, /) -> Awaitable[bool]: ...
    @overload
    def cancel(self, db: _SyncDb, key: object, /) -> bool: ...
    @overload
    def cancel(self, key: object, /) -> bool: ...
    def cancel(self, /, *args: Any) -> Any:
        """Ask a flow to stop, in the session's transaction. With an ``AsyncSession``, await the call.

        Its next ``sleep`` or ``wait_for`` outside a handler raises :class:`Cancelled`. No call or step is
        interrupted, and child flows are not cancelled. A flow that never waits again finishes as usual.

        Returns:
            ``False`` if the flow has already ended. ``True`` does not mean that it will stop.

        Raises:
            LookupError: No flow has this key.
        """
        db, args = self._runtime.enqueuer.split_session(f"{self.name}.cancel", args)
        return self._submit(db, "cancel", self._stored_key(*args), b"{}")

    def signal[V](
        self, name: str, kind: type[V], /, *, late: Callable[..., object] | None = None
    ) -> Signal[V]:
        """Register a signal: a fact that happens once for each flow, such as a payment or an approval.

        Args:
            name: Its stored name, which must not change while flows use it.
            kind: The type of its value.
            late: Called once as ``late(db, value, ...)`` if the signal comes after ``wait_for`` has given
                up, when the flow has ended. It may take any of the flow's parameters after ``value``. Like
                a step, it omits ``db`` with Django. Without it, such a signal opens an incident.

        Raises:
            ConfigurationError: The name is empty or in use, or ``late`` has another parameter.
        """
        self._runtime.check_not_started(f"{self.name}.signal")
        if not isinstance(name, str) or not name or name in self._signals:  # type: ignore[redundant-expr]
            raise ConfigurationError(
                f"{self.name}.signal({name!r}, …) needs a name that no other signal of this flow has."
            )
        check_text(f"The name of a signal of {self.name}", name, TYPE_BYTES_MAX)
        signal = Signal[V](self, name, kind, None if late is None else self._inspect_late(late))
        self._signals[name] = signal
        return signal

    async def get(self, key: object, /) -> FlowStatus[R] | None:
        """Return the status of the flow with this key, or ``None`` if none is committed.

        Raises:
            Problem: The database is unavailable. A route sends this as a 503.
        """
        with reporting_unavailability():
            return await self._runtime.database.read(self._reader("get", key))

    def get_sync(self, key: object, /) -> FlowStatus[R] | None:
        """Return the status of the flow with this key, like :meth:`get` but blocking."""
        with reporting_unavailability():
            return self._runtime.database.read_sync(self._reader("get_sync", key))

    async def wait(
        self, key: object, /, *, timeout: timedelta | float = DEFAULT_WAIT_S
    ) -> FlowStatus[R]:
        """Wait until a committed flow has ended, and return its status.

        The wait holds no database connection. After ``timeout``, a ``timedelta`` or seconds, the state is
        still ``running`` or ``stalled``. That is no failure, and the flow continues.

        Raises:
            ConfigurationError: A transaction is open, and would be held during the wait.
            LookupError: No flow with this key is committed.
            Problem: The database stayed unavailable until the timeout. A route sends this as a 503.
        """
        check_no_transaction(f"{self.name}.wait")
        timeout_s = parse_wait_s(f"{self.name}.wait", "timeout", timeout)
        flow = self._identify("wait", self._stored_key(key))
        return await wait_for_flow(self._runtime, flow, self._value, timeout_s)

    def wait_sync(
        self, key: object, /, *, timeout: timedelta | float = DEFAULT_WAIT_S
    ) -> FlowStatus[R]:
        """Block until a committed flow has ended, and return its status. See :meth:`wait`."""
        tenant = resolve_tenant(self._runtime.tenants, f"{self.name}.wait_sync")
        return block_on(
            self._runtime, f"{self.name}.wait", tenant, partial(self.wait, key, timeout=timeout)
        )

    def _reader(self, method: str, key: object) -> Callable[[AppConnection], FlowStatus[R] | None]:
        return partial(read_status, self._identify(method, self._stored_key(key)), self._value)

    def _stored_key(self, key: object) -> str:
        text = key.key if isinstance(key, Enqueued) else str(normalize_key(key))
        return check_text(f"The key of {self.name}", text, sys.maxsize)

    def _identify(self, method: str, key: str, db: object = None) -> FlowKey:
        return FlowKey(
            self.name, key, resolve_tenant(self._runtime.tenants, f"{self.name}.{method}", db)
        )

    def _submit(
        self, db: Any, method: str, key: str, body: bytes, signal: str | None = None
    ) -> Any:
        """Apply a call in the session's transaction. If no commit follows, an incident holds the call."""
        call = HeldCall(
            kind=FLOW,
            function=self.name,
            body=body.decode(),
            key=key,
            type=signal,
            tenant=self._identify(method, key, db).tenant,
            change=None if method == "later" else method,
        )
        return self._runtime.enqueuer.run_within(
            db, partial(self._apply, call=call), lambda: [call]
        )

    def _apply(self, tx: Tx, call: HeldCall) -> Enqueued | bool | None:
        # If this version has changed the name or the key, the call would miss its flow.
        self._check_release(tx)
        flow, body = FlowKey(self.name, call.key or "", call.tenant), call.body.encode()
        if call.change is None:
            return tx.run(partial(enqueuing.start, tx, flow, body, template=self._arguments.key))
        if call.type is None:
            return tx.run(partial(enqueuing.cancel, tx, flow))
        return tx.run(partial(enqueuing.send, tx, flow, call.type, body))

    def _apply_held(self, tx: Tx, call: HeldCall) -> None:
        """Repeat a call that was never committed."""
        try:
            is_too_late = self._apply(tx, call) is False
        except LookupError as e:
            raise ActionRejectedError(
                f"Its flow {self.name} does not exist. Start that first."
            ) from e
        if is_too_late:
            raise ActionRejectedError(
                f"It is too late to cancel {self.name}. Check its timeline, and discard the call."
            )

    def _check_release(self, tx: Tx) -> None:
        self._runtime.startup.reject_unsafe_enqueue(tx, {f"{FLOW} {self.name}"})

    def _decode_arguments(self, flow: store.FlowRow) -> dict[str, Any]:
        """Return all arguments of a flow by name, or raise ``TypeError`` if this version cannot take them."""
        stored = readable(flow.arguments) or b"{}"
        parameters = self._spec.parameters[1:]
        defaults = {one.name: one.default for one in parameters if one.default is not one.empty}
        with suppress(TypeError):
            arguments = defaults | self._arguments.decode(json.loads(stored))
            if arguments.keys() == {one.name for one in parameters}:
                return arguments
        raise TypeError(f"{flow.label}: {self._arguments.mismatch(stored)}.")

    def _inspect_late(self, function: Callable[..., object]) -> FunctionSpec:
        spec = inspect_function(function)
        own_names = [parameter.name for parameter in self._spec.parameters[1:]]
        needs_session = not self._runtime.framework.has_implicit_session
        has_others = not {parameter.name for parameter in spec.parameters[1:]} <= {*own_names}
        if has_others or not spec.parameters or (needs_session and spec.session is None):
            db = [f"db: {'AsyncSession' if spec.is_async else 'Session'}"] if needs_session else []
            raise ConfigurationError(
                f"{spec.name} cannot be the late= of {self.name}. Write `{spec.name}"
                f"({', '.join([*db, 'value', *own_names])})`. You may leave out the parameters after `value`."
            )
        return spec


class Signal[V]:
    """A fact that happens once for each flow, created by :meth:`FlowFunction.signal`.

    The flow reads it with :meth:`Flow.wait_for`. If the flow ends without it, ``late`` or an incident gets it.
    """

    def __init__(
        self, flow: FlowFunction[..., Any], name: str, kind: type[V], late: FunctionSpec | None
    ) -> None:
        self.name = name
        self._flow = flow
        self._value = ValueType(f"the signal {name}", kind)
        self._late = late

    @overload
    def send(self, db: _AsyncDb, key: object, value: V, /) -> Awaitable[None]: ...
    @overload
    def send(self, db: _SyncDb, key: object, value: V, /) -> None: ...
    @overload
    def send(self, key: object, value: V, /) -> None: ...
    def send(self, /, *args: Any) -> Any:
        """Send the signal in the session's transaction. With an ``AsyncSession``, await the call.

        A signal that comes before ``wait_for`` is stored. Sending the same value again does nothing.

        Args:
            args: Your session (omit it with Django), the flow's key, and the value.

        Raises:
            LookupError: No flow has this key.
            PayloadMismatchError: The flow already has this signal with another value.
            TypeError: The value is ``None``, or does not have the signal's type.
        """
        flow = self._flow
        db, args = flow._runtime.enqueuer.split_session(f"{self.name}.send", args)
        if len(args) != 2 or args[1] is None:
            raise TypeError(
                f"{self.name}.send takes the key of {flow.name} and a value. The value cannot be None, "
                "which wait_for returns after its timeout."
            )
        key, value = args
        stored = encode_results([self._value.encode(value)])
        return flow._submit(db, _SIGNAL, flow._stored_key(key), stored, self.name)


def _check_function(spec: FunctionSpec, key: str | None) -> None:
    names = [parameter.name for parameter in spec.parameters]
    if spec.is_async or inspect.iscoroutinefunction(inspect.unwrap(spec.function)) or spec.session:
        raise ConfigurationError(
            f"The flow {spec.name} is async or takes a session, but only its steps do I/O. Write "
            f"`def {spec.name}(flow: Flow, …)`, and pass such functions to flow.run."
        )
    if key is None or len(names) < 2:
        example = names[1] if names[1:] else "order"
        raise ConfigurationError(
            f'The flow {spec.name} needs a key. Write @landed.flow(key="{{{example}}}") above '
            f"`def {spec.name}(flow: Flow, {example}, …)`."
        )
