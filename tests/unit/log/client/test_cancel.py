"""A caller who stops waiting never leaves its response for another request."""

import asyncio

import pytest

from landed._internal.errors import OutcomeUnknownError
from landed.log.model import Appended
from tests.unit.log.client.node import (
    HostileNode,
    after,
    hand_over,
    hold,
    now,
    read,
    release,
    reply,
    scene,
    silence,
    stats,
    until,
    value_of,
    write,
)


async def test_a_read_after_a_cancelled_read_gets_its_own_response_on_a_new_connection():
    node = HostileNode(default=after(0.1, reply()))
    async with scene(node, max_connections=1) as pool:
        cancelled = asyncio.create_task(pool.read(read(1)))
        await until(lambda: node.frames)
        cancelled.cancel()
        assert value_of(await pool.read(read(2))) == b"2"
        with pytest.raises(asyncio.CancelledError):
            await cancelled
        assert [frame.connection for frame in node.frames] == [0, 1]
        assert (node.lines[0].is_up, stats(pool).discards) == (False, {"cancelled": 1})


async def test_cancelling_a_request_after_its_response_arrived_keeps_the_pooled_connection_open():
    node = HostileNode(default=hold())
    async with scene(node) as pool:
        for _ in range(100):
            task = asyncio.create_task(pool.read(read(1)))
            await until(lambda: node.held)
            hand_over(node, pool)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
        assert (len(node.lines), stats(pool).discards, stats(pool).busy) == (1, {}, 0)


async def test_a_response_read_in_the_same_loop_iteration_as_a_cancellation_keeps_the_connection():
    node = HostileNode(default=hold())
    async with scene(node) as pool:
        for _ in range(100):
            task = asyncio.create_task(pool.read(read(1)))
            await until(lambda: node.held)
            task.cancel()
            hand_over(node, pool)
            with pytest.raises(asyncio.CancelledError):
                await task
        assert (len(node.lines), stats(pool).discards, stats(pool).busy) == (1, {}, 0)


async def test_a_write_raises_timeout_error_under_asyncio_timeout_and_outcome_unknown_on_its_own_timeout():
    node = HostileNode(default=silence())
    async with scene(node) as pool:
        began = now()
        with pytest.raises(OutcomeUnknownError) as raised:
            await pool.write(write(1), timeout_s=0.2)
        assert raised.value.reason == "timeout"
        with pytest.raises(TimeoutError) as plain:
            async with asyncio.timeout(0.2):
                await pool.write(write(2))
        assert type(plain.value) is TimeoutError
        assert now() - began == pytest.approx(0.4, abs=0.01)
        await until(lambda: not node.up)
        assert stats(pool).discards == {"timeout": 1, "cancelled": 1}


async def test_a_write_cancelled_while_queued_is_never_sent():
    node = HostileNode()
    async with scene(node) as pool:
        await pool.read(read())
        for _ in range(50):
            task = asyncio.create_task(pool.write(write()))
            await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
        await asyncio.sleep(1)
        assert (node.writes, len(node.lines), stats(pool).busy) == (0, 1, 0)


async def test_cancelling_a_request_does_not_affect_others_on_its_connection():
    node = HostileNode(default=hold())
    async with scene(node, max_connections=1) as pool:
        tasks = [asyncio.create_task(pool.read(read(n))) for n in range(1, 6)]
        await until(lambda: len(node.held) == 5)
        tasks[1].cancel()
        later = asyncio.create_task(pool.read(read(9)))
        for _ in range(5):
            release(node)
        responses = await asyncio.gather(*tasks, return_exceptions=True)
        assert isinstance(responses.pop(1), asyncio.CancelledError)
        assert [value_of(page) for page in responses] == [b"1", b"3", b"4", b"5"]
        await until(lambda: node.held)
        release(node)
        assert value_of(await later) == b"9"
        assert [frame.connection for frame in node.frames] == [0, 0, 0, 0, 0, 1]
        assert stats(pool).discards == {"cancelled": 1}


async def test_a_connection_is_closed_when_all_its_requests_are_cancelled():
    node = HostileNode(default=silence())
    async with scene(node) as pool:
        tasks = [asyncio.create_task(pool.write(write(n))) for n in range(1, 4)]
        await until(lambda: len(node.frames) == 3)
        for task in tasks:
            task.cancel()
        began = now()
        await asyncio.gather(*tasks, return_exceptions=True)
        await until(lambda: not node.up)
        assert now() - began < 0.01
        assert stats(pool).busy == stats(pool).idle == 0


async def test_cancelling_a_queued_request_that_needs_its_own_connection_unblocks_the_requests_behind_it():
    node = HostileNode(default=hold())
    async with scene(node, max_connections=1) as pool:
        first = asyncio.create_task(pool.write(write(1)))
        await until(lambda: node.held)
        in_the_way = asyncio.create_task(pool.info())
        await until(lambda: stats(pool).waiting == 1)
        second = asyncio.create_task(pool.write(write(2)))
        await until(lambda: stats(pool).waiting == 2)
        in_the_way.cancel()
        await until(lambda: len(node.held) == 2, within_s=0.1)
        release(node)
        release(node)
        assert await asyncio.gather(first, second) == [Appended((1,))] * 2
        with pytest.raises(asyncio.CancelledError):
            await in_the_way
