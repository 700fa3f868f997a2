"""The response to a cancelled request is never returned for another request."""

import asyncio

import pytest

from tests.log.client.node import (
    ScriptedNode,
    after,
    hold,
    pool_with_nodes,
    read,
    release,
    reply,
    stats,
    until,
    value_of,
    write,
)


async def test_a_read_after_a_cancelled_read_gets_its_own_response_on_a_new_connection():
    node = ScriptedNode(default=after(0.1, reply()))
    async with pool_with_nodes(node, max_connections=1) as pool:
        cancelled = asyncio.create_task(pool.read(read(1)))
        await until(lambda: node.frames)
        cancelled.cancel()
        assert value_of(await pool.read(read(2))) == b"2"
        with pytest.raises(asyncio.CancelledError):
            await cancelled
        assert [frame.connection for frame in node.frames] == [0, 1]
        assert (node.connections[0].is_open, stats(pool).discards) == (False, {"cancelled": 1})


async def test_a_write_cancelled_while_queued_is_never_sent():
    node = ScriptedNode()
    async with pool_with_nodes(node) as pool:
        await pool.read(read())
        for _ in range(50):
            task = asyncio.create_task(pool.write(write()))
            await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
        await asyncio.sleep(1)
        assert (node.writes, len(node.connections), stats(pool).busy) == (0, 1, 0)


async def test_cancelling_a_request_does_not_affect_others_on_its_connection():
    node = ScriptedNode(default=hold())
    async with pool_with_nodes(node, max_connections=1) as pool:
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
