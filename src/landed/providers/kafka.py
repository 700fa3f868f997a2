"""Kafka as an inbox and an outbox, on aiokafka."""

from __future__ import annotations

import asyncio
import math
import re
from collections.abc import AsyncGenerator
from contextlib import nullcontext, suppress
from typing import Any, Final

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRecord, TopicPartition, errors

from landed.base.instrumentation import trace_headers
from landed.base.redaction import prepare_error
from landed.base.times import to_datetime_or_none
from landed.inbox.reader import TOMBSTONE, Message, MessageBatch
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

_RESERVED: Final = (
    *("bootstrap_servers", "loop", "topics", "group_id", "enable_auto_commit", "isolation_level"),
    *("key_deserializer", "value_deserializer", "key_serializer", "value_serializer"),
    *("acks", "transactional_id"),
)
_JOIN_S: Final = 120.0
"""The longest wait for a consumer group rebalance. A longer one is reported as an outage."""
_MESSAGE_ERRORS: Final = (
    errors.MessageSizeTooLargeError,
    errors.RecordListTooLargeError,
    errors.CorruptRecordException,
)


class KafkaReader:
    """Reads a topic as a member of a consumer group."""

    def __init__(self, address: BrokerAddress) -> None:
        address.check_query("group", "start", "cafile", "sasl_mechanism")
        if "auto_offset_reset" in address.options:
            raise address.error(
                "Landed controls 'auto_offset_reset'. Add ?start=earliest or ?start=latest to the URL instead."
            )
        address.check_options(AIOKafkaConsumer, _RESERVED)
        self._address = address
        self._start = address.read_start()
        self._topic = address.name
        self._group = address.query.get("group")
        self._options = {
            "auto_offset_reset": "earliest",  # the default skips the first messages of a new partition
            "fetch_max_bytes": 8 * 1024 * 1024,
            **_client_options(address),
            "enable_auto_commit": False,  # the default acknowledges messages that were only fetched
            "isolation_level": "read_committed",  # the default delivers aborted transactions
        }

    async def read(self, group: str) -> AsyncGenerator[MessageBatch]:
        """Yield batches of messages from the Kafka topic.

        A batch's offsets are committed when the caller requests the next batch.
        """
        group = self._group or group
        await self._create_group(group)
        consumer = AIOKafkaConsumer(self._topic, group_id=group, **self._options)
        loop = asyncio.get_running_loop()
        try:
            # aiokafka retries joins and commits without a limit, which would hide an outage.
            async with asyncio.timeout(_JOIN_S):
                await consumer.start()
            lag = None
            measured_at = -math.inf
            while True:
                async with asyncio.timeout(_JOIN_S):
                    records_by_partition = await consumer.getmany(
                        timeout_ms=IDLE_S * 1000, max_records=BATCH_SIZE
                    )
                if loop.time() - measured_at >= LAG_EVERY_S:
                    lag = None
                    # One partition without a leader must not stop the others.
                    lag_errors = (errors.KafkaError, TimeoutError) if records_by_partition else ()
                    with suppress(*lag_errors):
                        lag = await self._measure_lag(consumer)
                    measured_at = loop.time()
                messages = [
                    _to_message(record)
                    for records in records_by_partition.values()
                    for record in records
                ]
                yield MessageBatch(messages, lag)
                if records_by_partition or lag:
                    await _commit_positions(consumer)
        finally:
            await _close(consumer)

    async def _create_group(self, group: str) -> None:
        """Commit the first offsets of a group that has none.

        This happens before joining, because a member can commit only its own partitions.

        Raises:
            ConfigurationError: The topic has messages, and the URL does not say where to start.
        """
        if self._start == "earliest":
            return
        consumer = AIOKafkaConsumer(group_id=group, **self._options)
        try:
            async with asyncio.timeout(2 * REQUEST_S):
                await consumer.start()
                if self._topic not in await consumer.topics():
                    raise self._topic_missing_error()
                first_partition = TopicPartition(self._topic, 0)
                consumer.assign([first_partition])
                await consumer.end_offsets([first_partition])  # loads the topic's partitions
                partitions = self._list_partitions(consumer)
                consumer.assign(partitions)
                committed_offsets = await asyncio.gather(*map(consumer.committed, partitions))
                if any(offset is not None for offset in committed_offsets):
                    return
                ends = await consumer.end_offsets(partitions)
                is_empty = ends == await consumer.beginning_offsets(partitions)
                if self._start is None and not is_empty:
                    raise self._address.start_missing_error(group)
                # This fails while the group has a member. On an empty topic, there is nothing to skip.
                with suppress(errors.CommitFailedError) if is_empty else nullcontext():
                    await consumer.commit(ends)
        finally:
            await _close(consumer)

    def _list_partitions(self, consumer: AIOKafkaConsumer) -> list[TopicPartition]:
        numbers = consumer.partitions_for_topic(self._topic)
        if not numbers:
            raise self._topic_missing_error()
        return [TopicPartition(self._topic, number) for number in numbers]

    def _topic_missing_error(self) -> LookupError:
        return LookupError(
            f"The topic {self._topic} does not exist. Create it in Kafka, or correct the URL."
        )

    async def _measure_lag(self, consumer: AIOKafkaConsumer) -> int:
        """Return the number of messages that the consumer group has not read yet.

        This also detects an outage, which ``getmany`` never reports.
        """
        async with asyncio.timeout(REQUEST_S):
            partitions = self._list_partitions(consumer)
            starts = await consumer.beginning_offsets(partitions)
            ends = await consumer.end_offsets(partitions)
            committed_offsets = await asyncio.gather(*map(consumer.committed, partitions))
        return sum(
            max(0, ends[partition] - max(starts[partition], offset or 0))
            for partition, offset in zip(partitions, committed_offsets, strict=True)
        )


class KafkaSink(BrokerSink[AIOKafkaProducer]):
    """An outbox destination that publishes to a Kafka topic.

    Each send waits until all in-sync replicas of the partition have the message.
    """

    def __init__(self, address: BrokerAddress, timeout_s: float) -> None:
        super().__init__(timeout_s)
        address.check_query("cafile", "sasl_mechanism")
        address.check_options(AIOKafkaProducer, _RESERVED)
        self._topic = address.name
        self._options = {**_client_options(address), "acks": "all"}

    async def _connect(self) -> AIOKafkaProducer:
        producer = AIOKafkaProducer(**self._options)
        try:
            await producer.start()
        except BaseException:
            await self._disconnect(producer)
            raise
        return producer

    async def _disconnect(self, client: AIOKafkaProducer) -> None:
        await close_quietly(client.stop())
        # After an outage, stop() would wait for the unsent batches indefinitely.
        client._message_accumulator.fail_all(errors.ProducerClosed())
        await close_quietly(_abort(client.client, client._sender))

    async def _publish(self, client: AIOKafkaProducer, message: OutgoingMessage) -> SendResult:
        key = message.message_id if message.order_key is None else message.order_key
        texts = {"content-type": CLOUDEVENT, **trace_headers()}
        headers = [(name, value.encode()) for name, value in texts.items()]
        try:
            metadata = await client.send_and_wait(
                self._topic, message.cloudevent(), key=key.encode(), headers=headers
            )
        except _MESSAGE_ERRORS as e:
            return NotDelivered(prepare_error(e), kind="undeliverable")
        return Delivered({"position": f"{metadata.topic}/{metadata.partition}@{metadata.offset}"})


create_reader = KafkaReader
create_sink = KafkaSink


def _client_options(address: BrokerAddress) -> dict[str, Any]:
    if not re.fullmatch(r"[\w.-]+", address.name, re.ASCII):
        raise address.error(
            f"{address.name!r} is not a topic. Name one topic, without a list or a pattern."
        )
    context = address.tls_context("ssl_context")
    options: dict[str, Any] = {"request_timeout_ms": int(REQUEST_S * 1000), "ssl_context": context}
    if address.user is not None:
        options |= {"sasl_plain_username": address.user, "sasl_plain_password": address.password}
    if "sasl_mechanism" in address.query:
        options["sasl_mechanism"] = address.query["sasl_mechanism"]
    options |= {**address.options, "bootstrap_servers": address.hosts}
    protocol = "PLAINTEXT" if context is None else "SSL"
    if any(name.startswith("sasl_") for name in options):
        protocol = f"SASL_{protocol}"
    if options.setdefault("security_protocol", protocol) != protocol:
        raise address.error(
            f"The URL and the options imply security_protocol={protocol}. Remove that option. "
            "Use kafka+tls:// for TLS, and a user in the URL or sasl_* options for SASL."
        )
    return options


async def _commit_positions(consumer: AIOKafkaConsumer) -> None:
    """Commit everything that the consumer has returned.

    Its position is also past the markers and the aborted records of transactions, which would stay as a backlog.
    """
    # After a rebalance, the partition's new owner receives these messages again.
    with suppress(errors.CommitFailedError, errors.IllegalStateError):
        async with asyncio.timeout(REQUEST_S):
            await consumer.commit()


async def _close(consumer: AIOKafkaConsumer) -> None:
    await close_quietly(consumer.stop())
    await close_quietly(_abort(consumer._client, consumer._coordinator, consumer._fetcher))


async def _abort(client: Any, *parts: Any) -> None:
    """Cancel a Kafka client's leftover background tasks, and close its connections.

    aiokafka leaves them running if its ``stop()`` is interrupted.
    """
    for part in filter(None, parts):
        for value in vars(part).values():
            candidates = value if isinstance(value, set) else [value]
            for task in candidates:
                if isinstance(task, asyncio.Task):
                    task.cancel()
    await client.close()


def _to_message(record: ConsumerRecord) -> Message:
    return Message(
        record.value or b"",
        {name.lower(): to_text(value) for name, value in record.headers if value is not None},
        type=TOMBSTONE if record.value is None else None,
        key=None if record.key is None else to_text(record.key),
        position=f"{record.topic}/{record.partition}@{record.offset}",
        sent_at=to_datetime_or_none(record.timestamp and record.timestamp * 1000),
    )
