"""The interface between an outbox and the destination of its messages."""

from __future__ import annotations

import asyncio
import hashlib
import inspect
import json
import logging
import operator
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import Any, Final, Literal, Protocol, get_args

from landed.base.durations import parse_delay, parse_duration, store_seconds
from landed.base.errors import ConfigurationError
from landed.base.fingerprint import Json, canonical_json, parse_json
from landed.outbox.rules import FailureKind

# --- The sink interface

CLOUDEVENT: Final = "application/cloudevents+json"


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingMessage:
    """An outbox message, as passed to ``Sink.send``. Its values are the same on every retry.

    Attributes:
        message_id: The message's unique id. Consumers use it to discard duplicates.
        type: The event type passed to ``publish``, such as ``order.placed``.
        event_source: The CloudEvents source, ``APPLICATION/events``.
        data: The payload, as UTF-8 JSON.
        created_at: The time of the ``publish`` call, in UTC.
        order_key: The ``key`` passed to ``publish``, as a string. With tenants, it is ``TENANT/KEY``.
        order_seq: The sequence number among messages with the same ``order_key``.
            The numbers start at 1 and have no gaps.
        tenant: The tenant that published the message, or ``None``.
    """

    message_id: str
    type: str
    event_source: str
    data: bytes
    created_at: datetime
    order_key: str | None = None
    order_seq: int | None = None
    tenant: str | None = None

    def cloudevent(self) -> bytes:
        """Encode the message as a CloudEvents JSON document.

        The id and type are in the body, so a signature of the body covers them. With an ``order_key``,
        ``sequence`` is ``order_seq`` with leading zeros, a ``-`` and a digest of the key. So it sorts as a
        string, and is unique within the source.
        """
        envelope: dict[str, Json] = {
            "specversion": "1.0",
            "id": self.message_id,
            "source": self.event_source,
            "type": self.type,
            "time": self.created_at.isoformat(),
            "datacontenttype": "application/json",
            "data": parse_json(self.data),
        }
        if self.order_key is not None:
            envelope["partitionkey"] = self.order_key
            digest = hashlib.sha256(self.order_key.encode()).hexdigest()[:16]
            envelope["sequence"] = f"{self.order_seq or 0:019}-{digest}"
        if self.tenant is not None:
            envelope["tenant"] = self.tenant
        return canonical_json(envelope)


@dataclass(frozen=True, slots=True)
class Delivered:
    """The result of ``Sink.send`` when the destination has durably stored the message.

    Attributes:
        proof: JSON that is stored with the message, such as a broker's offset.
    """

    proof: dict[str, Json] | None = None


@dataclass(frozen=True, slots=True)
class NotDelivered:
    """The result of ``Sink.send`` when delivery failed or may have failed.

    Attributes:
        error: A description of the failure, shown to operators.
        retry_after: With ``"failed"``, the worker sends nothing to this destination for this long.
            A ``timedelta`` or seconds, which the attribute holds as seconds, or a ``datetime`` with a time zone.
        kind: What Landed does next.

            - ``"failed"``: It sends the message again later.
            - ``"unavailable"``: The destination is down for all messages. It pauses the outbox briefly, and
              does not count the attempt. An outage of more than four minutes opens an incident, which the
              next successful delivery closes.
            - ``"undeliverable"``: The destination will never accept this message. It opens an incident
              instead of retrying.
            - ``"gone"``: The destination permanently rejects all messages. It pauses the outbox and opens
              an incident.
    """

    error: str
    retry_after: datetime | timedelta | float | None = None
    kind: FailureKind = "failed"

    def __post_init__(self) -> None:
        if isinstance(self.retry_after, datetime):
            parse_delay("NotDelivered", "retry_after", self.retry_after)
        else:
            store_seconds(self, "retry_after", minimum=timedelta.min, is_optional=True)


SendResult = Delivered | NotDelivered


def kind_of(result: SendResult) -> FailureKind | Literal["delivered"]:
    """Return ``"delivered"``, or the kind of the failure."""
    return "delivered" if isinstance(result, Delivered) else result.kind


class Sink(Protocol):
    """The interface for a custom outbox destination, such as an unsupported message broker.

    Two members are optional. ``close()`` is called when the worker stops. ``dedup_window``
    is how long the destination recognizes a duplicate message, as a ``timedelta`` or seconds, 0 or more.
    Landed logs any retry that is sent after that window.
    """

    def send(self, message: OutgoingMessage, /) -> SendResult | Awaitable[SendResult]:
        """Send one outbox message, and return a result such as ``Delivered``.

        Implement this method with ``def`` or ``async def``. An exception counts as
        ``NotDelivered``.
        """
        ...


class AsyncSink(Protocol):
    """The async interface through which the publisher sends messages to a destination."""

    async def send(self, message: OutgoingMessage, /) -> SendResult:
        """Send one outbox message to its destination, and return a result such as ``Delivered``."""

    async def close(self) -> None:
        """Close the connections to the message destination."""


# --- Application sinks


class _SyncCall:
    """One call of a synchronous sink."""

    timed_out_s: float | None = None
    """The monotonic time at which its caller stopped waiting."""


class CustomSink:
    """A wrapper around a message destination that the application implements itself (a ``Sink``).

    It validates the results of ``send``, and runs a synchronous ``send`` in a thread pool. ``call`` makes
    that call, and ``finish`` awaits an async one, so that a framework can clean up after each.
    """

    def __init__(
        self,
        sink: Sink,
        *,
        threads: int,
        call: Callable[..., Any] = operator.call,
        finish: Callable[[Awaitable[Any]], Awaitable[Any]] = lambda awaitable: awaitable,
    ) -> None:
        self._call_sync = call
        self._finish = finish
        self._sink = sink
        self._threads = threads
        self._executor: ThreadPoolExecutor | None = None
        self._running: set[_SyncCall] = set()
        """Only a call's own thread adds and removes it."""
        # A property may need a connection that the sink does not have yet.
        window = inspect.getattr_static(sink, "dedup_window", None)
        if window is not None and not isinstance(window, property | cached_property):
            self._parse_window()

    @property
    def dedup_window_s(self) -> float | None:
        """The seconds for which the destination recognizes a duplicate message, or ``None``."""
        try:
            return self._parse_window()
        except ConfigurationError:  # it decides only about a log line
            return None

    @property
    def overdue_s(self) -> float:
        """The seconds by which the oldest running call has exceeded its timeout, or 0 if none has."""
        return max(self._list_overdue_s(), default=0.0)

    def _list_overdue_s(self) -> list[float]:
        calls = self._running.copy()
        return [
            time.monotonic() - call.timed_out_s for call in calls if call.timed_out_s is not None
        ]

    def _parse_window(self) -> float | None:
        window = getattr(self._sink, "dedup_window", None)
        if window is None:
            return None
        return parse_duration(type(self._sink).__name__, "dedup_window", window).total_seconds()

    async def send(self, message: OutgoingMessage) -> SendResult:
        """Send one message with the application's own ``Sink``, and return the result.

        If the sink returns an invalid value, the result is ``NotDelivered``.
        """
        if len(self._running) >= self._threads and len(self._list_overdue_s()) >= self._threads:
            # Waiting for a thread would use up the retries of a message that was never sent.
            return NotDelivered(
                f"An earlier call of {type(self._sink).__name__}.send is still running after its "
                "timeout. Give its client a timeout, and restart the worker.",
                kind="unavailable",
            )
        result = await self._call(self._sink.send, message)
        if isinstance(result, NotDelivered) and result.kind not in get_args(FailureKind):
            return NotDelivered(f"{result.error} (kind must be one of {get_args(FailureKind)})")
        if not isinstance(result, SendResult):
            return NotDelivered(
                f"{type(self._sink).__name__}.send returned {type(result).__name__}. Return "
                "Delivered() once the destination has acknowledged the message."
            )
        if isinstance(result, Delivered):
            # An unusual value in the proof must not fail the transaction that records a whole batch.
            return Delivered(json.loads(json.dumps(result.proof, default=str)))
        return replace(result, error=str(result.error))  # the sink may have passed an exception

    async def close(self) -> None:
        """Close the application's own ``Sink``, and shut down the thread pool that calls it."""
        try:
            if (close := getattr(self._sink, "close", None)) is not None:
                await self._call(close)
        finally:
            if self._executor is not None:
                self._executor.shutdown(wait=False)
                self._executor = None

    async def _call(self, method: Callable[..., Any], *args: Any) -> Any:
        if inspect.iscoroutinefunction(method):
            return await self._finish(method(*args))
        if self._executor is None:
            self._executor = ThreadPoolExecutor(self._threads, thread_name_prefix="landed sink")
        call = _SyncCall()

        def run() -> Any:
            self._running.add(call)
            try:
                return self._call_sync(method, *args)
            finally:
                self._running.remove(call)

        try:
            result = await asyncio.get_running_loop().run_in_executor(
                self._executor, copy_context().run, run
            )
        except asyncio.CancelledError:
            call.timed_out_s = time.monotonic()
            raise
        return await self._finish(result) if inspect.isawaitable(result) else result


RETRY_AFTER_MAX_S: Final = 86_400.0


# --- Development mode

_LOG: Final = logging.getLogger("landed.outbox")


class LogSink:
    """A sink that writes to the logger ``landed.outbox``."""

    async def send(self, message: OutgoingMessage) -> SendResult:
        """Log the message as a warning."""
        _LOG.warning("%s %s", message.type, message.data.decode())
        return Delivered({"log": _LOG.name})

    async def close(self) -> None:
        """Do nothing, because a logger has no connections to close."""
        return
