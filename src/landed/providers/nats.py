"""NATS JetStream as an inbox and an outbox, on nats-py."""

from __future__ import annotations

import asyncio
import base64
import re
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, Final
from urllib.parse import unquote

from nats import errors
from nats.aio.client import Client
from nats.js import JetStreamContext, api
from nats.js.errors import APIError, NotFoundError

from landed.inbox.reader import Batch, Message
from landed.outbox.sinks import CLOUDEVENT, Delivered, OutgoingMessage, SendResult, Undeliverable
from landed.providers.brokers import (
    BATCH_SIZE,
    IDLE_S,
    REQUEST_S,
    Address,
    BrokerSink,
    close_quietly,
    to_text,
)

_RESERVED: Final = ("self", "servers", "allow_reconnect", "max_reconnect_attempts", "error_cb")
_TOO_LARGE: Final = 10054
"""JetStream's error code for a message above the stream's limit."""
_HEADER_BYTES: Final = 256


class NatsReader:
    """A reader that receives the messages of a NATS subject from JetStream, in order.

    It uses a durable pull consumer, and creates the consumer if necessary.

    After a reader crashes, JetStream redelivers its unacknowledged messages late, behind newer
    ones. This reader therefore fetches those messages directly from the stream first.
    """

    exclusive = True

    def __init__(self, address: Address) -> None:
        address.check_query("group", "cafile")
        self._subject, self._group = address.name, address.query.get("group")
        if self._group is not None and not re.fullmatch(r"[^\s.*>/\\]+", self._group):
            raise address.error(
                f"group={self._group} is not a NATS consumer name. Use letters, digits, '-' and '_'."
            )
        wildcards = {"*": "[^.]+", ">": ".+"}
        tokens = (wildcards.get(token, re.escape(token)) for token in self._subject.split("."))
        self._pattern = re.compile(r"\.".join(tokens))
        self._connect = _connector(address)

    async def read(self, group: str) -> AsyncGenerator[Batch, None]:
        """Yield batches of messages from the NATS subject.

        A batch is acknowledged when the caller requests the next batch.
        """
        durable = self._group or re.sub(r"[^\w-]", "-", group)
        client = await self._connect()
        try:
            js = client.jetstream(timeout=REQUEST_S)
            state = await self._open_consumer(js, durable)
            stream = state.stream_name
            subscription = await js.pull_subscribe_bind(durable, stream)
            while True:
                state = self._checked(await js.consumer_info(stream, durable))
                assert state.delivered is not None
                async for batch in self._read_unacknowledged(js, state):
                    yield batch
                delivered = state.delivered.consumer_seq
                while True:
                    found = []
                    with suppress(TimeoutError):
                        found = await subscription.fetch(BATCH_SIZE, timeout=IDLE_S)
                    if not found or not all(self._pattern.fullmatch(one.subject) for one in found):
                        # If two inboxes create the same consumer at once, the later filter replaces the earlier.
                        state = self._checked(await js.consumer_info(stream, durable))
                    if not found:
                        yield Batch([], state.num_pending)
                        continue
                    numbers = [one.metadata.sequence.consumer for one in found]
                    newer = [number for number in numbers if number > delivered]
                    if newer != list(range(delivered + 1, delivered + 1 + len(newer))):
                        break  # a delivery was lost, or went to a reader that has lost its lease
                    delivered += len(newer)
                    messages = [
                        _to_message(
                            one.data,
                            one.headers,
                            one.subject,
                            stream,
                            one.metadata.sequence.stream,
                            one.metadata.timestamp,
                        )
                        for one in found
                    ]
                    yield Batch(messages, found[-1].metadata.num_pending)
                    if state.config.ack_policy == api.AckPolicy.ALL:
                        found = [max(found, key=lambda one: one.metadata.sequence.stream)]
                    for one in found[:-1]:
                        await one.ack()
                    await found[-1].ack_sync(REQUEST_S)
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
            is_work_queue = retention == api.RetentionPolicy.WORK_QUEUE  # requires explicit acks
            policy = api.AckPolicy.EXPLICIT if is_work_queue else api.AckPolicy.ALL
            state = await js.add_consumer(
                stream, durable_name=durable, filter_subject=self._subject, ack_policy=policy
            )
        return state

    def _checked(self, state: api.ConsumerInfo) -> api.ConsumerInfo:
        """Check that a JetStream consumer reads the inbox's subject and uses acknowledgements.

        Return the consumer's ``state`` unchanged, or raise ``LookupError``.
        """
        config = state.config
        if config.filter_subject != self._subject or config.ack_policy == api.AckPolicy.NONE:
            raise LookupError(
                f"The consumer {state.name} must filter by {self._subject} and use acknowledgements. "
                "Each inbox needs a consumer of its own. Change it, or name another with ?group=."
            )
        return state

    async def _read_unacknowledged(
        self, js: JetStreamContext, state: api.ConsumerInfo
    ) -> AsyncGenerator[Batch, None]:
        """Fetch from the stream the messages that were delivered earlier but never acknowledged.

        This yields them before newer ones, to preserve order. When JetStream redelivers them later,
        they are detected as duplicates.
        """
        if not state.num_ack_pending or state.delivered is None or state.ack_floor is None:
            return
        stream, after, last = (
            state.stream_name,
            state.ack_floor.stream_seq,
            state.delivered.stream_seq,
        )
        if (
            not state.ack_floor.consumer_seq
            and state.config.deliver_policy != api.DeliverPolicy.ALL
        ):
            after = max(after, last - state.num_ack_pending)  # it did not start at the beginning
        messages: list[Message] = []
        with suppress(NotFoundError):
            while after < last:
                raw = await js.get_msg(stream, after + 1, self._subject, next=True)
                after = raw.seq or last
                if after <= last:
                    headers = _parse_headers(base64.b64decode(raw.hdrs or b""))
                    messages.append(
                        _to_message(
                            raw.data,
                            headers,
                            raw.subject,
                            stream,
                            after,
                            getattr(raw, "time", None),
                        )
                    )
                if len(messages) == BATCH_SIZE:
                    yield Batch(messages, state.num_pending)
                    messages = []
        if messages:
            yield Batch(messages, state.num_pending)


class NatsSink(BrokerSink[Client]):
    """An outbox destination that publishes to a NATS subject.

    Each send waits until JetStream has stored the message.
    """

    def __init__(self, address: Address, timeout_s: float) -> None:
        super().__init__(timeout_s)
        address.check_query("cafile")
        if {"*", ">"} & set(address.name.split(".")):
            raise address.error(
                f"Landed cannot publish to the pattern {address.name}. Name one subject."
            )
        self._subject, self._open = address.name, _connector(address)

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
            return Undeliverable(f"The message exceeds the server's {client.max_payload} bytes.")
        headers = {"Nats-Msg-Id": message.message_id, "Content-Type": CLOUDEVENT}
        try:
            stored = await client.jetstream().publish(self._subject, body, REQUEST_S, None, headers)
        except APIError as e:
            if e.err_code != _TOO_LARGE:
                raise
            return Undeliverable(str(e))
        return Delivered({"position": f"{stored.stream}@{stored.seq}"})


create_reader, create_sink = NatsReader, NatsSink


class _TlsClient(Client):
    """A NATS client that raises an error instead of sending credentials without TLS.

    nats-py by itself starts TLS only if the server requires it.
    """

    def _connect_command(self) -> bytes:
        if not (self._server_info.get("tls_required") or self.options["tls_handshake_first"]):
            raise errors.Error(
                "The URL requires TLS, but the server does not. Configure the NATS server to "
                "require TLS, or use nats:// for an unencrypted connection."
            )
        return super()._connect_command()


def _connector(address: Address) -> Callable[[], Awaitable[Client]]:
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
    options["tls"] = context = address.tls_context("tls")
    servers = [f"nats://{host}" for host in address.hosts]

    async def connect() -> Client:
        client = Client() if context is None else _TlsClient()
        seen: list[Exception] = []

        async def remember(error: Exception) -> None:
            seen[:] = [error]  # the default callback logs a traceback for every attempt

        try:
            async with asyncio.timeout(REQUEST_S):
                await client.connect(
                    servers, remember, allow_reconnect=False, max_reconnect_attempts=1, **options
                )
        except BaseException as e:
            await close_quietly(client.close())
            if isinstance(e, errors.NoServersError) and seen:
                raise seen[0] from e
            raise
        return client

    return connect


def _parse_headers(block: bytes) -> dict[str, str]:
    """Parse a raw NATS header block into a dict, replacing bytes that are not valid UTF-8.

    This matches the headers of messages from a subscription. The client's ``get_msg`` decodes
    non-ASCII values differently.
    """
    lines = (line.partition(b":") for line in block.split(b"\r\n")[1:])
    return {
        to_text(name.strip()): value.strip().decode(errors="replace")
        for name, colon, value in lines
        if colon
    }


def _to_message(
    body: bytes | None,
    given: Mapping[str, str] | None,
    subject: str | None,
    stream: str,
    seq: int,
    stored_at: datetime | None,
) -> Message:
    headers = {name.lower(): value for name, value in (given or {}).items()}
    headers |= {name: unquote(value) for name, value in headers.items() if name.startswith("ce-")}
    id = headers.get("nats-msg-id")
    sent_us = None if stored_at is None else int(stored_at.timestamp() * 1_000_000)
    return Message(
        body or b"", headers, id=id, type=subject, position=f"{stream}@{seq}", sent_us=sent_us
    )
