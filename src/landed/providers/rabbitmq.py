"""RabbitMQ as an inbox and an outbox, on aio-pika."""

from __future__ import annotations

import asyncio
import math
import re
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import suppress
from datetime import UTC
from typing import Any, Final, NamedTuple, cast
from urllib.parse import urlencode

import aio_pika
from aio_pika.abc import AbstractChannel, AbstractConnection, AbstractExchange
from aio_pika.exceptions import ChannelPreconditionFailed, PublishError
from aiormq import Channel
from aiormq.abc import DeliveredMessage

from landed.base.errors import ConfigurationError
from landed.base.instrumentation import trace_headers
from landed.inbox.reader import Message, MessageBatch
from landed.outbox.sinks import CLOUDEVENT, Delivered, NotDelivered, OutgoingMessage, SendResult
from landed.providers.broker_addresses import BrokerAddress
from landed.providers.brokers import (
    BATCH_SIZE,
    IDLE_S,
    LAG_EVERY_S,
    REQUEST_S,
    BrokerSink,
    close_quietly,
    to_text,
)

_CLIENT_PARAMETERS: Final = ("heartbeat", "name", "auth")
_RESERVED: Final = (
    *("url", "host", "port", "login", "password", "virtualhost", "ssl", "ssl_options"),
    *("loop", "connection_class", "kwargs"),
)
_QUICK_CONSUMERS: Final = 3
_ROUTING_KEY_BYTES_MAX: Final = 255
_SIZE_LIMIT: Final = re.compile(r"larger than (?:configured )?max size (\d+)")


class RabbitMqReader:
    """A reader for an existing RabbitMQ queue. The queue must have no other consumer."""

    exclusive = True

    def __init__(self, address: BrokerAddress) -> None:
        address.check_query("cafile", *_CLIENT_PARAMETERS)
        self._queue = address.name
        self._connect = _create_connector(address)
        self._is_checked = False
        self._lost_consumers = 0
        """How many consumers in a row have ended before they could acknowledge anything."""
        self._consume_at = -math.inf

    async def read(self, group: str) -> AsyncGenerator[MessageBatch]:
        """Yield batches of messages from the RabbitMQ queue.

        A batch is acknowledged when the caller requests the next batch.
        """
        del group  # the queue is the group
        deliveries: asyncio.Queue[DeliveredMessage] = (
            asyncio.Queue()
        )  # bounded by the prefetch count
        loop = asyncio.get_running_loop()
        if loop.time() < self._consume_at:
            raise ConnectionError(
                f"The connection failed {self._lost_consumers} times in a row while it received "
                f"from {self._queue}. Its first messages may have a property that is not UTF-8."
            )
        connection = await self._connect()
        try:
            if not self._is_checked:
                await self._reject_stream(connection)
                self._is_checked = True
            # aio-pika's own consumer drops a message whose properties it cannot convert. The next
            # cumulative acknowledgement would then lose it.
            channel = await _open_channel(connection)
            # aiormq would reject a message whose properties it cannot parse, and the broker would drop it.
            vars(channel)["_Channel__needs_ack"] = lambda _delivery: False
            await channel.basic_qos(prefetch_count=2 * BATCH_SIZE)
            await self._measure_lag(channel, consumers=0)
            self._count_consumer(loop.time())
            tag = (await channel.basic_consume(self._queue, deliveries.put)).consumer_tag
            lag = await self._measure_lag(channel, consumers=1)
            measured_at = loop.time()
            while True:
                batch = []
                with suppress(TimeoutError):
                    async with asyncio.timeout(IDLE_S):
                        batch.append(await deliveries.get())
                ready_count = min(deliveries.qsize(), BATCH_SIZE - 1)
                batch += [deliveries.get_nowait() for _ in range(ready_count)]
                if channel.is_closed or tag not in channel.consumers:
                    # If the queue was deleted, the next attempt reports that.
                    raise ConnectionError(f"The broker closed the consumer of {self._queue}.")
                yield MessageBatch([_to_message(delivery) for delivery in batch], lag)
                if batch:
                    await channel.basic_ack(batch[-1].delivery_tag or 0, multiple=True)
                self._lost_consumers = 0
                self._consume_at = -math.inf
                if loop.time() - measured_at >= LAG_EVERY_S:
                    lag = await self._measure_lag(channel, consumers=1)
                    measured_at = loop.time()
        finally:
            await close_quietly(connection.close())

    def _count_consumer(self, now_s: float) -> None:
        """Count a new consumer as lost until it has worked, and double the wait for the next one.

        A quorum queue drops the messages that 20 consumers in a row have received without acknowledging them.
        """
        self._lost_consumers += 1
        if self._lost_consumers > _QUICK_CONSUMERS:
            self._consume_at = now_s + 2 ** (self._lost_consumers - _QUICK_CONSUMERS)

    async def _reject_stream(self, connection: AbstractConnection) -> None:
        """Raise ``ConfigurationError`` for a stream, where each new consumer starts after the last message.

        AMQP cannot read a queue's type. So this asks for a consumer that every type refuses, for its own reason.
        """
        channel = await _open_channel(connection)
        try:
            await channel.basic_consume(
                self._queue,
                asyncio.Queue[DeliveredMessage]().put,
                arguments={"x-stream-offset": "next"},
            )
        except ChannelPreconditionFailed as e:
            if "prefetch count is not set" in str(e):
                raise ConfigurationError(
                    f"{self._queue} is a stream, which keeps no position for an AMQP consumer. The inbox would "
                    "skip the messages that arrive while it is down. Bind a quorum queue to the exchange instead."
                ) from None
        else:
            await channel.close()  # a broker without streams

    async def _measure_lag(self, channel: Channel, *, consumers: int) -> int | None:
        """Return the number of messages waiting in the RabbitMQ queue.

        Raises:
            ConnectionError: The queue has more than ``consumers`` consumers. Messages could then be
                handled out of order.
        """
        state = await channel.queue_declare(self._queue, passive=True, timeout=REQUEST_S)
        if (state.consumer_count or 0) > consumers:
            raise ConnectionError(
                f"The queue {self._queue} has another consumer. Give this inbox a queue of its own. "
                "If a node or a worker has failed, its consumer counts until RabbitMQ removes it."
            )
        return state.message_count


class _PublishingClient(NamedTuple):
    connection: AbstractConnection
    channel: AbstractChannel
    exchange: AbstractExchange


class RabbitMqSink(BrokerSink[_PublishingClient]):
    """Publishes persistent messages to an existing exchange, with the event type as the routing key."""

    def __init__(self, address: BrokerAddress, timeout_s: float) -> None:
        super().__init__(timeout_s)
        address.check_query("unroutable", "cafile", *_CLIENT_PARAMETERS)
        unroutable = address.query.get("unroutable", "retry")
        if unroutable not in ("retry", "drop"):
            raise address.error(
                f"unroutable={unroutable} is invalid. Use retry or drop. This URL parameter "
                "decides what happens to a message that matches no queue."
            )
        self._is_mandatory = unroutable == "retry"
        self._exchange = address.name
        self._open = _create_connector(address)

    async def _connect(self) -> _PublishingClient:
        connection = await self._open()
        try:
            # Without on_return_raises, a message that reaches no queue counts as confirmed.
            channel = await connection.channel(publisher_confirms=True, on_return_raises=True)
            return _PublishingClient(
                connection, channel, await channel.get_exchange(self._exchange)
            )
        except BaseException:
            await close_quietly(connection.close())
            raise

    async def _disconnect(self, client: _PublishingClient) -> None:
        await close_quietly(client.connection.close())

    def _is_closed(self, client: _PublishingClient) -> bool:
        return client.channel.is_closed

    async def _publish(self, client: _PublishingClient, message: OutgoingMessage) -> SendResult:
        if len(message.type.encode()) > _ROUTING_KEY_BYTES_MAX:
            return NotDelivered(
                f"The type is longer than {_ROUTING_KEY_BYTES_MAX} bytes.", kind="undeliverable"
            )
        amqp_message = aio_pika.Message(
            message.cloudevent(),
            headers={**trace_headers()},
            content_type=CLOUDEVENT,
            message_id=message.message_id,
            type=message.type,
            delivery_mode=aio_pika.DeliveryMode.PERSISTENT,
        )
        try:
            await client.exchange.publish(amqp_message, message.type, mandatory=self._is_mandatory)
        except PublishError:
            return NotDelivered(
                f"No queue is bound to {self._exchange} for {message.type}. Bind one, or add "
                "?unroutable=drop to the URL."
            )
        except ChannelPreconditionFailed as e:
            # Every message in flight receives this error.
            limit = _SIZE_LIMIT.search(str(e))
            if limit is None or len(amqp_message.body) <= int(limit[1]):
                raise
            return NotDelivered(str(e), kind="undeliverable")
        return Delivered({"exchange": self._exchange})


create_reader = RabbitMqReader
create_sink = RabbitMqSink


def _create_connector(address: BrokerAddress) -> Callable[[], Awaitable[AbstractConnection]]:
    """Validate the URL and options, and return a function that opens a RabbitMQ connection.

    The connection does not reconnect automatically, because messages from a closed channel can no
    longer be acknowledged.
    """
    address.check_options(aio_pika.connect, _RESERVED)
    query = urlencode(
        {name: value for name, value in address.query.items() if name in _CLIENT_PARAMETERS}
    )
    url = address.url._replace(path=address.url.path.rpartition("/")[0] or "/", query=query)
    account = "".join(url.netloc.rpartition("@")[:2])
    # A frozen node must leave time for the next.
    options: dict[str, Any] = {"timeout": REQUEST_S / min(len(address.hosts), 3), **address.options}
    options["ssl_context"] = address.tls_context("ssl_context")
    return address.with_failover(
        lambda host: aio_pika.connect(url._replace(netloc=account + host).geturl(), **options)
    )


async def _open_channel(connection: AbstractConnection) -> Channel:
    return cast("Channel", await (await connection.channel()).get_underlay_channel())


def _to_message(delivery: DeliveredMessage) -> Message:
    properties = delivery.header.properties
    headers = {**(properties.headers or {})}
    if properties.content_type:
        headers["content-type"] = properties.content_type
    return Message(
        delivery.body,
        {name.lower(): to_text(value) for name, value in headers.items() if value is not None},
        id=properties.message_id,
        type=properties.message_type or delivery.routing_key,
        sent_at=properties.timestamp.replace(tzinfo=UTC) if properties.timestamp else None,
    )
