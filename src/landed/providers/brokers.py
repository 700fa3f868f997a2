"""The code that the adapters for Kafka, RabbitMQ and NATS share."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Mapping
from datetime import datetime
from importlib import import_module
from typing import Any, Final

from landed.base.errors import install_hint
from landed.inbox.reader import Reader
from landed.incidents.broker_status import format_error
from landed.outbox.sinks import AsyncSink, NotDelivered, OutgoingMessage, SendResult
from landed.providers.broker_addresses import ADAPTERS, BrokerAddress

BATCH_SIZE: Final = 200
IDLE_S: Final = 1.0
"""How long a reader waits for a message before it yields an empty batch."""
LAG_EVERY_S: Final = 2.0
REQUEST_S: Final = 10.0
"""The time limit for connecting, and for each request to a broker."""
_CLOSE_S: Final = 2.0


def create_reader(label: str, options: Mapping[str, Any] | None, url: str) -> Reader:
    """Return a consumer for the Kafka, RabbitMQ or NATS URL. It connects on its first read.

    Raises:
        ConfigurationError: The URL or an option is invalid, or the client is not installed.
    """
    address = BrokerAddress.parse(label, url, options)
    reader: Reader = _import_adapter(address).create_reader(address)
    return reader


def create_sink(
    label: str, options: Mapping[str, Any] | None, url: str, timeout_s: float
) -> AsyncSink:
    """Return a publisher for the Kafka, RabbitMQ or NATS URL. It connects on its first message.

    Raises:
        ConfigurationError: The URL or an option is invalid, or the client is not installed.
    """
    address = BrokerAddress.parse(label, url, options)
    sink: AsyncSink = _import_adapter(address).create_sink(address, timeout_s)
    return sink


def _import_adapter(address: BrokerAddress) -> Any:
    try:
        return import_module(f"landed.providers.{ADAPTERS[address.scheme]}")
    except ModuleNotFoundError as e:
        raise address.error(install_hint(e.name or "") or str(e)) from e


def to_text(value: object) -> str:
    """Convert a header value or a key to a string. Bytes that are not UTF-8 are escaped."""
    if isinstance(value, bytes | bytearray):
        return value.decode(errors="backslashreplace")
    return value.isoformat() if isinstance(value, datetime) else str(value)


async def close_quietly(closing: Awaitable[object]) -> None:
    """Close a broker client, waiting only briefly.

    Errors are ignored, as the connection may be dead.
    """
    # In a task of its own, because a client may ignore the cancellation or raise one of its own.
    task = asyncio.ensure_future(closing)
    task.add_done_callback(
        lambda finished_task: finished_task.cancelled() or finished_task.exception()
    )
    try:
        await asyncio.wait([task], timeout=_CLOSE_S)
    finally:
        task.cancel()


class BrokerSink[C](ABC):
    """The base class for publishing outbox messages to a broker.

    It connects at the first message, and reconnects after a failure. An exception counts as an
    outage of the broker. To report a problem with one message, ``_publish`` returns a failure
    result instead.
    """

    def __init__(self, timeout_s: float) -> None:
        # Shorter than the publisher's limit, whose expiry would count against the message.
        self._timeout_s = 0.9 * timeout_s
        self._client: C | None = None
        self._lock = asyncio.Lock()

    @abstractmethod
    async def _connect(self) -> C: ...

    @abstractmethod
    async def _disconnect(self, client: C) -> None:
        """Close the broker client within a few seconds, without raising."""

    @abstractmethod
    async def _publish(self, client: C, message: OutgoingMessage) -> SendResult:
        """Send a message, and wait for the broker's confirmation."""

    def _is_closed(self, client: C) -> bool:
        """Return whether the broker has closed the client's connection.

        The default is ``False``, which suits clients that reconnect by themselves.
        """
        del client
        return False

    async def send(self, message: OutgoingMessage) -> SendResult:
        """Publish an outbox message to the broker, encoded as a CloudEvents JSON document."""
        task = asyncio.current_task()
        client = None
        assert task is not None
        try:
            async with asyncio.timeout(self._timeout_s):
                async with self._lock:
                    if self._client is not None and self._is_closed(self._client):
                        await self._drop(self._client)
                    if self._client is None:
                        self._client = await self._connect()
                    client = self._client
                return await self._publish(client, message)
        except (Exception, asyncio.CancelledError) as e:  # clients cancel their own futures
            if task.cancelling():
                raise
            await self._drop(client)
            return NotDelivered(format_error(e), kind="unavailable")

    async def close(self) -> None:
        """Disconnect from the broker. The next ``send`` reconnects, even on another event loop."""
        self._lock = asyncio.Lock()
        await self._drop(self._client)

    async def _drop(self, client: C | None) -> None:
        if client is not None and client is self._client:
            self._client = None
            await self._disconnect(client)
