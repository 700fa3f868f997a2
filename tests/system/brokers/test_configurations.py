"""An inbox reads a broker's configuration, and adapts or refuses. It spends none of its delivery limits."""

import asyncio
import json
from contextlib import aclosing, suppress

import pytest

from landed import ConfigurationError
from landed.inbox import reader_loop
from landed.incidents import broker_status
from tests.support.broker_peers import Raw, peer_of
from tests.system.brokers.recording_service import Service, reader, until

OPEN_INCIDENT = "SELECT description FROM landed_incidents WHERE state = 'open'"
NUMBERS = [Raw(json.dumps({"n": n}).encode(), {}, "k") for n in range(5)]


async def add_nats_consumer(peer, name, **settings):
    config = {"durable_name": "old", "filter_subject": name, "ack_policy": "explicit", **settings}
    request = json.dumps({"stream_name": name, "config": config}).encode()
    reply = await peer.client.request(f"$JS.API.CONSUMER.DURABLE.CREATE.{name}.old", request, 5)
    assert "error" not in json.loads(reply.data)


async def test_an_outage_behind_the_decoder_loses_no_message(broker, name, tmp_path, monkeypatch):
    monkeypatch.setattr(reader_loop, "RETRY_S", 0.01)
    failures = iter(range(30))  # a quorum queue allows 20 deliveries

    def decode(message):
        if next(failures, None) is not None:
            raise ConnectionError
        return json.loads(message.body)

    options = {"decode": decode, "id": "{n}", "type": "placed", "key": lambda _: "all"}
    service = Service(tmp_path, broker.inbox_url(name), **options)
    async with peer_of(broker) as peer:
        await peer.create(name)
        await peer.send(name, *NUMBERS)
        async with service.running():
            await until(lambda: next(failures, None) is None)
            await peer.send(name, Raw(b'{"n": 5}', {}, "k"))
            await until(lambda: any(event.id == "5" for event in service.events))
    assert [event.id for event in service.events] == list("012345")


@pytest.mark.only_on("nats")
@pytest.mark.parametrize(
    "settings",
    [
        {"max_batch": 2},
        {"max_expires": 200_000_000},
        {"max_ack_pending": 1},
        {"max_bytes": 1000},
        {"inactive_threshold": 600 * 10**9},
    ],
    ids=str,
)
async def test_a_nats_consumer_is_read_within_its_limits(broker, name, settings):
    async with peer_of(broker) as peer:
        await peer.create(name)
        await add_nats_consumer(peer, name, **settings)
        await peer.send(name, *NUMBERS)
    bodies = []
    async with aclosing(reader(f"{broker.url(name)}?group=old").read("g")) as batches:
        while messages := (await anext(batches)).messages:
            bodies += [message.body for message in messages]
    assert bodies == [one.body for one in NUMBERS]


@pytest.mark.only_on("nats")
@pytest.mark.parametrize(
    "settings",
    [
        {"max_deliver": 5},
        {"headers_only": True},
        {"inactive_threshold": 600 * 10**9},
        {"priority_groups": ["a"], "priority_policy": "overflow"},
    ],
    ids=str,
)
async def test_a_nats_consumer_that_would_lose_messages_is_refused_before_the_first_pull(
    broker, name, tmp_path, settings
):
    service = Service(tmp_path, f"{broker.url(name)}?group=old&start=latest")
    async with peer_of(broker) as peer:
        await peer.create(name)
        await add_nats_consumer(peer, name, **settings)
        await peer.send(name, *NUMBERS)
        async with service.running():
            await until(lambda: service.scalar(OPEN_INCIDENT))
        assert next(iter(settings)) in service.scalar(OPEN_INCIDENT)
        assert (await peer.client.jetstream().consumer_info(name, "old")).num_pending == 5


@pytest.mark.only_on("nats")
async def test_a_paused_consumers_backlog_opens_an_incident(broker, name, tmp_path, monkeypatch):
    monkeypatch.setattr(reader_loop, "STALL_S", 0.5)
    monkeypatch.setattr(broker_status, "LEASE_S", 1.0)
    monkeypatch.setattr(broker_status, "INCIDENT_AFTER_S", 0.5)
    options = {"id": "{n}", "type": "placed", "key": None}
    service = Service(tmp_path, f"{broker.url(name)}?group=old", **options)
    async with peer_of(broker) as peer:
        await peer.create(name)
        await add_nats_consumer(peer, name, pause_until="2099-01-01T00:00:00Z")
        await peer.send(name, *NUMBERS)
        async with service.running():
            await until(lambda: service.scalar(OPEN_INCIDENT))
            assert "a backlog of 5" in service.scalar(OPEN_INCIDENT)
            await peer.client.jetstream().resume_consumer(name, "old")
            await until(lambda: len(service.events) == 5 and not service.scalar(OPEN_INCIDENT))


@pytest.mark.only_on("rabbitmq")
async def test_a_rabbitmq_stream_is_refused(broker, name):
    async with peer_of(broker) as peer:
        await peer.create(name + "other")
        await peer.channel.declare_queue(name, durable=True, arguments={"x-queue-type": "stream"})
    with pytest.raises(ConfigurationError, match=f"{name} is a stream"):
        await anext(reader(broker.url(name)).read("g"))


@pytest.mark.only_on("rabbitmq")
async def test_a_message_that_breaks_the_connection_does_not_spend_the_delivery_limit(broker, name):
    from pamqp.commands import Basic

    class Binary(str):
        __slots__ = ()

        def encode(self, *_):
            return b"\xff"

    async with peer_of(broker) as peer:
        await peer.create(name)
        channel = await peer.channel.get_underlay_channel()
        properties = Basic.Properties(correlation_id=Binary("x"), delivery_mode=2)
        await channel.basic_publish(b"binary id", exchange=name, properties=properties)
        await peer.send(name, *NUMBERS)
        source = reader(broker.url(name))
        for _ in range(30):
            with suppress(Exception, asyncio.CancelledError):
                async with aclosing(source.read("g")) as batches:
                    await anext(batches)
        queue = await peer.channel.get_queue(name)
        while (await queue.declare()).consumer_count:
            pass
        assert queue.declaration_result.message_count == 6


@pytest.mark.only_on("kafka")
async def test_the_markers_of_kafka_transactions_are_no_backlog(broker, name):
    from aiokafka import AIOKafkaProducer

    async with peer_of(broker) as peer:
        await peer.create(name)
        async with AIOKafkaProducer(**peer.servers, transactional_id=name) as producer:
            async with producer.transaction():
                await producer.send_and_wait(name, b"committed", b"k")
            await producer.begin_transaction()
            await producer.send_and_wait(name, b"aborted", b"k")
            await producer.abort_transaction()
    bodies = []
    async with aclosing(reader(broker.inbox_url(name)).read("g")) as batches:
        while (batch := await anext(batches)).lag != 0 or not bodies:
            bodies += [message.body for message in batch.messages]
    assert bodies == [b"committed"]
