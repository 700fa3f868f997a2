"""``check_broker``: the conformance test for a reader and a sink."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from datetime import timedelta
from itertools import count
from uuid import uuid4

from landed.base.durations import parse_wait_s
from landed.base.times import to_datetime
from landed.inbox.reader import Message, MessageBatch, Reader
from landed.inbox.reader_loop import SILENCE_S
from landed.outbox.sinks import CustomSink, Delivered, OutgoingMessage, Sink, kind_of


async def check_broker(
    reader: Reader, sink: Sink, *, is_down: bool = False, timeout: timedelta | float = 60.0
) -> None:
    """Test that a message broker adapter loses no messages and keeps their order.

    Messages must arrive unchanged and in order per key. If the reader is closed before the
    next batch is requested, its last batch must be redelivered ahead of newer messages. An
    idle reader must yield empty batches.

    Args:
        reader: The adapter's consumer, for an empty queue or topic of a real broker.
        sink: The adapter's publisher, for the same queue or topic.
        is_down: Pass ``True`` with an adapter whose broker is unreachable, to test instead that it reports
            the outage. The reader must raise an exception, and the sink must return ``kind="unavailable"``.
        timeout: The time limit for each step of the test, as a ``timedelta`` or seconds.
            It must exceed the broker's redelivery delay.

    Raises:
        AssertionError: The adapter broke a guarantee. The error says which one.
    """
    timeout_s = parse_wait_s("check_broker", "timeout", timeout)
    if is_down:
        await _check_outage(reader, sink, timeout_s)
        return
    sender = CustomSink(sink, threads=1)
    numbers = count(1)

    async def send(amount: int) -> list[OutgoingMessage]:
        sent = [_example(next(numbers)) for _ in range(amount)]
        for message in sent:
            result = await asyncio.wait_for(sender.send(message), timeout_s)
            assert isinstance(result, Delivered), f"The sink returned {result}."
        return sent

    try:
        first = await send(6)
        async with aclosing(reader.read("conformance")) as batches:
            unacknowledged = await _read(
                batches, first, timeout_s, "No message arrived.", batches_max=1
            )
        second = await send(6)
        async with aclosing(reader.read("conformance")) as batches:
            problem = "Messages were lost. Acknowledge a batch only after its yield returns."
            received = await _read(batches, first + second, timeout_s, problem)
            _check_order(received, first + second)
            identities = {message.body: (message.id, message.position) for message in received}
            assert all(
                identities[message.body] == (message.id, message.position)
                for message in unacknowledged
            ), "A redelivered message has another id or position."
            await _read_until_idle(batches, timeout_s)
        third = await send(1)
        async with aclosing(reader.read("conformance")) as batches:
            received = await _read(batches, third, timeout_s, "A message did not arrive.")
            received += await _read_until_idle(batches, timeout_s)
        repeated = {message.body for message in received} & {
            message.cloudevent() for message in second
        }
        assert not repeated, "Messages were redelivered although the reader was resumed after them."
    finally:
        await sender.close()


async def _check_outage(reader: Reader, sink: Sink, timeout_s: float) -> None:
    sender = CustomSink(sink, threads=1)
    try:
        result = await asyncio.wait_for(sender.send(_example(1)), timeout_s)
    finally:
        await sender.close()
    assert kind_of(result) == "unavailable", (
        f'The sink returned {result} instead of kind="unavailable".'
    )
    limit = asyncio.timeout(timeout_s)
    try:
        async with limit, aclosing(reader.read("conformance")) as batches:
            await anext(batches)
    except Exception:  # noqa: BLE001  # any error reports the outage
        if not limit.expired():
            return
    raise AssertionError(
        "The reader did not raise an exception although its broker is unreachable, so "
        "the outage would open no incident."
    )


def _example(number: int) -> OutgoingMessage:
    return OutgoingMessage(
        message_id=str(uuid4()),
        type="conformance.checked",
        event_source="conformance/events",
        data=json.dumps({"text": "Grüße \0", "integer": 2**63 + number}).encode(),
        created_at=to_datetime(number),
        order_key=f"key-{number % 2}",
        order_seq=(number + 1) // 2,
    )


async def _read(
    batches: AsyncGenerator[MessageBatch],
    expected: Sequence[OutgoingMessage],
    timeout_s: float,
    problem: str,
    batches_max: int | None = None,
) -> list[Message]:
    """Read messages from a broker until all ``expected`` ones have arrived, and return them.

    Reading stops early after ``batches_max`` non-empty batches. After ``timeout_s`` seconds,
    ``AssertionError(problem)`` is raised.
    """
    received: list[Message] = []
    missing = {message.cloudevent() for message in expected}
    non_empty = 0
    try:
        async with asyncio.timeout(timeout_s):
            while missing and non_empty != batches_max:
                messages = (await anext(batches)).messages
                received += messages
                missing -= {message.body for message in messages}
                non_empty += bool(messages)
    except TimeoutError:
        raise AssertionError(problem) from None
    return received


async def _read_until_idle(
    batches: AsyncGenerator[MessageBatch], timeout_s: float
) -> list[Message]:
    received: list[Message] = []
    try:
        async with asyncio.timeout(min(timeout_s, SILENCE_S)):
            while messages := (await anext(batches)).messages:
                received += messages
    except TimeoutError:
        raise AssertionError(
            "The reader yielded nothing while no messages were available. An idle reader "
            "must yield empty batches."
        ) from None
    return received


def _check_order(received: Sequence[Message], sent: Sequence[OutgoingMessage]) -> None:
    bodies = list(dict.fromkeys(message.body for message in received))
    for key in {message.order_key for message in sent}:
        positions = [
            bodies.index(message.cloudevent()) for message in sent if message.order_key == key
        ]
        assert positions == sorted(positions), f"The messages of {key} arrived out of order."
