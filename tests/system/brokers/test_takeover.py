"""An inbox replaces a consumer that was written with the broker's plain client."""

import asyncio
import json
from contextlib import aclosing

import pytest

from tests.support.broker_peers import Raw, peer_of
from tests.system.brokers.recording_service import Service, reader, until

OPTIONS = {"id": "{n}", "type": "placed", "key": "{sku}"}
STUCK = 1
"""The message on which the old consumer keeps failing."""


def prices(start: int, stop: int) -> list[Raw]:
    documents = [{"n": n, "sku": f"sku-{n % 5}"} for n in range(start, stop)]
    return [Raw(json.dumps(one).encode(), {}, one["sku"]) for one in documents]


def number(body: bytes) -> int:
    return json.loads(body)["n"]


# Each old consumer receives 30 messages, acknowledges some, and returns their numbers.


async def consume_kafka(peer, name: str) -> set[int]:
    from aiokafka import AIOKafkaConsumer, TopicPartition

    options = {"group_id": "old", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    acknowledged, blocked = set(), set()
    async with AIOKafkaConsumer(name, **peer.servers, **options) as consumer:
        for count in range(30):
            one = await consumer.getone()
            if number(one.value) == STUCK or count >= 25:  # an offset covers all earlier messages
                blocked.add(one.partition)
            if one.partition not in blocked:
                await consumer.commit({TopicPartition(name, one.partition): one.offset + 1})
                acknowledged.add(number(one.value))
    return acknowledged


async def consume_rabbitmq(peer, name: str) -> set[int]:
    channel = await peer.client.channel()
    await channel.set_qos(prefetch_count=6)
    acknowledged, arrived = set(), asyncio.Queue()
    await (await channel.get_queue(name)).consume(arrived.put)
    for count in range(30):
        one = await arrived.get()
        if number(one.body) != STUCK and count < 25:
            await one.ack()
            acknowledged.add(number(one.body))
    await channel.close()
    return acknowledged


async def consume_nats(peer, name: str) -> set[int]:
    js, acknowledged = peer.client.jetstream(), set()
    await js.add_consumer(
        name, durable_name="old", filter_subject=name, ack_policy="explicit", ack_wait=4
    )
    for count, one in enumerate(await (await js.pull_subscribe_bind("old", name)).fetch(30)):
        if number(one.data) == STUCK:
            await one.nak(delay=6)  # it returns behind all others
        elif count < 25:
            await one.ack_sync()
            acknowledged.add(number(one.data))
    return acknowledged


async def test_an_inbox_takes_over_from_a_plain_consumer_in_the_middle_of_a_stream(
    broker, name, tmp_path
):
    consume = {"kafka": consume_kafka, "rabbitmq": consume_rabbitmq, "nats": consume_nats}
    group = "" if broker.kind == "rabbitmq" else "?group=old"
    service = Service(tmp_path, broker.url(name) + group, **OPTIONS)
    async with peer_of(broker) as peer:
        await peer.create(name)
        await peer.send(name, *prices(0, 60))
        acknowledged = await consume[broker.kind](peer, name)
        assert max(acknowledged) > STUCK
        remaining = [n for n in range(90) if n not in acknowledged]
        async with service.running():
            await peer.send(name, *prices(60, 90))
            await until(lambda: {event.data["n"] for event in service.events} >= set(remaining))
    handled = [event.data["n"] for event in service.events]
    assert sorted(handled, key=lambda n: n % 5) == sorted(remaining, key=lambda n: n % 5)


@pytest.mark.only_on("kafka", "nats")
@pytest.mark.parametrize(("start", "first"), [("earliest", 0), ("latest", 10)])
async def test_a_new_group_on_a_topic_with_messages_reads_nothing_until_the_url_says_where_to_start(
    broker, name, tmp_path, start, first
):
    report = "SELECT description FROM landed_incidents WHERE state = 'open'"
    undecided = Service(tmp_path, broker.url(name), **OPTIONS)
    service = Service(tmp_path, f"{broker.url(name)}?start={start}", **OPTIONS)
    async with peer_of(broker) as peer:
        await peer.create(name)
        await peer.send(name, *prices(0, 10))
        async with undecided.running():
            await until(lambda: undecided.scalar(report))
        assert all(fix in service.scalar(report) for fix in ("?group=", f"?start={start}"))
        assert service.scalar("SELECT count(*) FROM landed_receipts") == 0
        async with service.running():
            await until(lambda: not service.scalar(report))
            await peer.send(name, *prices(10, 20))
            await until(lambda: {event.data["n"] for event in service.events} >= set(range(10, 20)))
    assert sorted(event.data["n"] for event in service.events) == list(range(first, 20))


async def test_a_group_that_was_created_on_an_empty_topic_needs_no_start(broker, name):
    async with peer_of(broker) as peer:
        await peer.create(name)
        async with aclosing(reader(broker.url(name)).read("g")) as batches:
            await anext(batches)
        await peer.send(name, *prices(0, 1))
    async with aclosing(reader(broker.url(name)).read("g")) as batches:
        while not (messages := (await anext(batches)).messages):
            pass
    assert [number(one.body) for one in messages] == [0]
