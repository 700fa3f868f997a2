"""NATS JetStream as an inbox and an outbox, on nats-py."""

from __future__ import annotations

import asyncio
import json
import math
import re
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import suppress
from datetime import UTC
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

from nats import errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js import JetStreamContext, api
from nats.js.errors import APIError, NotFoundError

from landed.base.errors import ConfigurationError
from landed.base.instrumentation import trace_headers
from landed.inbox.reader import Message, MessageBatch
from landed.outbox.sinks import CLOUDEVENT, Delivered, NotDelivered, OutgoingMessage, SendResult
from landed.providers.broker_addresses import BrokerAddress
from landed.providers.brokers import BATCH_SIZE, IDLE_S, REQUEST_S, BrokerSink, close_quietly

_RESERVED: Final = ("self", "servers", "allow_reconnect", "max_reconnect_attempts", "error_cb")
_TOO_LARGE: Final = 10054
"""JetStream's error code for a message above the stream's limit."""
_UNSAFE_SETTINGS: Final = {
    "max_deliver": "each stopped reader counts as a delivery, so JetStream would skip messages",
    "headers_only": "its messages have no body",
    "priority_groups": "it serves only the members of those groups",
}
_HEADER_BYTES: Final = 256
_ACK_WAIT_S: Final = 3.0
"""How long the next reader waits for the batch of one that was killed."""


class _Consumer(NamedTuple):
    """A JetStream consumer's counts of messages, and what its configuration allows."""

    undelivered: int
    unacknowledged: int
    is_ack_cumulative: bool
    batch_max: int
    wait_s: float
    """The longest wait of one pull."""


class NatsReader:
    """A reader that receives the messages of a NATS subject from JetStream, in order.

    It uses a durable pull consumer, and creates the consumer if necessary.

    JetStream redelivers an earlier reader's unacknowledged messages late, behind newer ones, and does not
    say which they are. This reader therefore yields nothing until it holds every unacknowledged message.
    """

    exclusive = True

    def __init__(self, address: BrokerAddress) -> None:
        address.check_query("group", "start", "cafile")
        self._address = address
        self._start = address.read_start()
        self._subject = address.name
        self._group = address.query.get("group")
        if self._group is not None and not re.fullmatch(r"[^\s.*>/\\]+", self._group):
            raise address.error(
                f"group={self._group} is not a NATS consumer name. Use letters, digits, '-' and '_'."
            )
        self._connect = _create_connector(address)

    async def read(self, group: str) -> AsyncGenerator[MessageBatch]:
        """Yield batches of messages from the NATS subject.

        A batch is acknowledged when the caller requests the next batch.
        """
        durable = self._group or re.sub(r"[^\w-]", "-", group)
        client = await self._connect()
        try:
            js = client.jetstream(timeout=REQUEST_S)
            consumer = await self._open_consumer(js, durable)
            stream = consumer.stream_name
            if consumer.config.inactive_threshold:
                await self._check_renewable(js, stream, durable)
            state = await self._read_consumer(client, stream, durable)
            subscription = await js.pull_subscribe_bind(durable, stream)
            unacknowledged: dict[int, Msg] = {}
            size = BATCH_SIZE
            while True:
                new_messages = []
                with suppress(TimeoutError):
                    new_messages = await subscription.fetch(
                        min(size, state.batch_max), timeout=state.wait_s
                    )
                unacknowledged |= {
                    message.metadata.sequence.stream: message for message in new_messages
                }
                # If two inboxes create the same consumer at once, the later filter replaces the earlier.
                state = await self._read_consumer(client, stream, durable)
                lag = state.undelivered
                missing_count = state.unacknowledged - len(unacknowledged)
                if missing_count > 0 and subscription.pending_msgs:
                    # On a busy event loop, a fetch times out with messages left in the client's buffer.
                    size = min(missing_count, subscription.pending_msgs)
                    continue
                if missing_count > 0:
                    for message in unacknowledged.values():
                        await message.in_progress()
                    yield MessageBatch([], lag + missing_count + len(unacknowledged))
                    # Redeliveries come first. Until they are due, each fetch adds a new message to memory.
                    is_due = any(message.metadata.num_delivered > 1 for message in new_messages)
                    size = BATCH_SIZE if is_due else 1
                    await asyncio.sleep(IDLE_S if new_messages and not is_due else 0)
                    continue
                batch = [unacknowledged[seq] for seq in sorted(unacknowledged)]
                unacknowledged = {}
                size = BATCH_SIZE
                yield MessageBatch([_to_message(message) for message in batch], lag)
                if batch:
                    if not state.is_ack_cumulative:
                        for message in batch[:-1]:
                            await message.ack()
                    await batch[-1].ack_sync(REQUEST_S)
        finally:
            await close_quietly(client.close())

    async def _open_consumer(self, js: JetStreamContext, durable: str) -> api.ConsumerInfo:
        try:
            stream = await js.find_stream_name_by_subject(self._subject)
        except NotFoundError:
            raise LookupError(
                f"No stream stores the subject {self._subject}. Create a JetStream stream for it."
            ) from None
        try:
            state: api.ConsumerInfo = await js.consumer_info(stream, durable)
        except NotFoundError:
            retention = (await js.stream_info(stream)).config.retention
            # A work queue has only unacknowledged messages, and requires explicit acknowledgements.
            is_work_queue = retention == api.RetentionPolicy.WORK_QUEUE
            if self._start is None and not is_work_queue:
                with suppress(NotFoundError):
                    await js.get_msg(stream, 1, self._subject, next=True)
                    raise self._address.start_missing_error(durable) from None
            state = await js.add_consumer(
                stream,
                durable_name=durable,
                filter_subject=self._subject,
                ack_policy=api.AckPolicy.EXPLICIT if is_work_queue else api.AckPolicy.ALL,
                ack_wait=_ACK_WAIT_S,
                deliver_policy=api.DeliverPolicy.NEW
                if self._start == "latest"
                else api.DeliverPolicy.ALL,
            )
        return state

    async def _check_renewable(self, js: JetStreamContext, stream: str, durable: str) -> None:
        """Raise unless a new consumer would get the messages that a deleted one has not read."""
        retention = (await js.stream_info(stream)).config.retention
        if self._start == "latest" or retention == api.RetentionPolicy.INTEREST:
            raise ConfigurationError(
                f"The consumer {durable} has inactive_threshold, perhaps from its stream's consumer_limits. "
                "JetStream would delete it during an outage, and its successor would skip messages. "
                "Remove that setting."
                + " Or remove start=latest from the URL."
                * (self._start == "latest")
            )

    async def _read_consumer(self, client: Client, stream: str, durable: str) -> _Consumer:
        """Return the state of a JetStream consumer, or raise if the inbox cannot read it safely.

        nats-py's ``consumer_info`` leaves out some settings, such as ``max_batch``.
        """
        subject = f"{api.DEFAULT_PREFIX}.CONSUMER.INFO.{stream}.{durable}"
        state = json.loads((await client.request(subject, timeout=REQUEST_S)).data)
        if "error" in state:
            raise APIError.from_error(state["error"])
        # JetStream writes -1 for a limit that is not set.
        config = {name: value for name, value in state["config"].items() if value and value != -1}
        subjects = config.get("filter_subjects") or [config.get("filter_subject")]
        is_pulled = config["ack_policy"] != "none" and "deliver_subject" not in config
        if subjects != [self._subject] or not is_pulled:
            raise ConfigurationError(
                f"{durable} must be a pull consumer, filter by {self._subject} and use acknowledgements. "
                "Each inbox needs a consumer of its own. Change it, or name another with ?group=."
            )
        for setting, problem in _UNSAFE_SETTINGS.items():
            if setting in config:
                raise ConfigurationError(
                    f"The consumer {durable} has {setting}: {problem}. Remove that setting."
                )
        limits = (config.get(name, BATCH_SIZE) for name in ("max_batch", "max_ack_pending"))
        return _Consumer(
            undelivered=state["num_pending"],
            unacknowledged=state["num_ack_pending"],
            is_ack_cumulative=config["ack_policy"] == "all",
            batch_max=min(limits),
            wait_s=min(IDLE_S, config.get("max_expires", math.inf) / 1e9),
        )


class NatsSink(BrokerSink[Client]):
    """An outbox destination that publishes to a NATS subject.

    Each send waits until JetStream has stored the message.
    """

    def __init__(self, address: BrokerAddress, timeout_s: float) -> None:
        super().__init__(timeout_s)
        address.check_query("cafile")
        if {"*", ">"} & set(address.name.split(".")):
            raise address.error(
                f"Landed cannot publish to the pattern {address.name}. Name one subject."
            )
        self._subject = address.name
        self._open = _create_connector(address)

    async def _connect(self) -> Client:
        return await self._open()

    async def _disconnect(self, client: Client) -> None:
        await close_quietly(client.close())

    def _is_closed(self, client: Client) -> bool:
        return client.is_closed

    async def _publish(self, client: Client, message: OutgoingMessage) -> SendResult:
        body = message.cloudevent()
        # The server counts the headers too, and disconnects a client that exceeds its limit.
        if len(body) + _HEADER_BYTES > client.max_payload:
            return NotDelivered(
                f"The message exceeds the server's {client.max_payload} bytes.",
                kind="undeliverable",
            )
        headers = {"Nats-Msg-Id": message.message_id, "Content-Type": CLOUDEVENT, **trace_headers()}
        try:
            ack = await client.jetstream().publish(self._subject, body, REQUEST_S, None, headers)
        except APIError as e:
            if e.err_code != _TOO_LARGE:
                raise
            return NotDelivered(str(e), kind="undeliverable")
        return Delivered({"position": f"{ack.stream}@{ack.seq}"})


create_reader = NatsReader
create_sink = NatsSink


class _TlsClient(Client):
    """A NATS client that raises an error instead of sending credentials without TLS.

    Before 2.17, nats-py starts TLS only if the server requires it, and an application may pin such a release.
    """

    def _connect_command(self) -> bytes:
        if not (self._server_info.get("tls_required") or self.options["tls_handshake_first"]):
            raise errors.Error(
                "The URL requires TLS, but the server does not. Configure the NATS server to "
                "require TLS, or use nats:// for an unencrypted connection."
            )
        return super()._connect_command()


def _create_connector(address: BrokerAddress) -> Callable[[], Awaitable[Client]]:
    address.check_options(Client.connect, _RESERVED)
    if not re.fullmatch(r"[^\s.]+(\.[^\s.]+)*", address.name):
        raise address.error(
            f"{address.name!r} is not a subject. Remove its spaces and empty parts."
        )
    options: dict[str, Any] = {"reconnect_time_wait": 0, **address.options}
    if address.password is not None:
        options |= {"user": address.user, "password": address.password}
    elif address.user is not None:
        options["token"] = address.user
    context = address.tls_context("tls")
    options["tls"] = context

    async def connect(host: str) -> Client:
        client = Client() if context is None else _TlsClient()
        servers = [f"nats://{host}"]
        last_errors: list[Exception] = []

        async def remember(error: Exception) -> None:
            last_errors[:] = [error]  # the default callback logs a traceback for every attempt

        try:
            async with asyncio.timeout(REQUEST_S):
                await client.connect(
                    servers, remember, allow_reconnect=False, max_reconnect_attempts=1, **options
                )
        except BaseException as e:
            await close_quietly(client.close())
            if isinstance(e, errors.NoServersError) and last_errors:
                raise last_errors[0] from e
            raise
        return client

    return address.with_failover(connect)


def _to_message(message: Msg) -> Message:
    headers = {name.lower(): value for name, value in (message.headers or {}).items()}
    headers |= {name: unquote(value) for name, value in headers.items() if name.startswith("ce-")}
    metadata = message.metadata
    return Message(
        message.data,
        headers,
        id=headers.get("nats-msg-id"),
        type=message.subject,
        position=f"{metadata.stream}@{metadata.sequence.stream}",
        sent_at=metadata.timestamp.astimezone(UTC),
    )
