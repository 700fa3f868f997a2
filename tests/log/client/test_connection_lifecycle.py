"""How the pool limits, reuses and closes its connections."""

import asyncio

import pytest

from landed._internal.errors import OutcomeUnknownError
from landed.log.client.connection import PoolConnection
from landed.log.client.node import BreakerState
from landed.log.client.options import parse_address
from landed.log.errors import PoolClosedError
from landed.log.model import Appended
from tests.log.client.node import (
    ScriptedNode,
    after,
    both,
    deliver_now,
    fin,
    garbage,
    hold,
    now,
    pool_of,
    pool_with_nodes,
    read,
    release,
    reply,
    running,
    silence,
    stats,
    until,
    value_of,
    write,
)


async def test_the_pool_limits_its_sockets_and_serves_waiters_in_order():
    node = ScriptedNode(default=after(0.05, reply()))
    async with pool_with_nodes(node, max_connections=2, pipeline_depth=1) as pool:
        done = []

        async def read_one(number):
            assert value_of(await pool.read(read(number))) == str(number).encode()
            done.append(number)

        await asyncio.gather(*(read_one(number) for number in range(1, 6)))
        assert node.peak_open_count == 2
        assert [set(done[:2]), set(done[2:4]), set(done[4:])] == [{1, 2}, {3, 4}, {5}]


async def test_a_connection_that_the_node_closed_while_idle_is_not_used_again():
    node = ScriptedNode(script=[[both(reply(), after(0.02, fin()))]])
    async with pool_with_nodes(node) as pool:
        await pool.write(write(1))
        await until(lambda: stats(pool).idle == 0)
        assert await pool.write(write(2)) == Appended((1,))
        assert [frame.connection for frame in node.frames] == [0, 1]
        assert stats(pool).discards == {"eof": 1}
        assert stats(pool).breaker is BreakerState.CLOSED


async def test_a_connection_past_its_maximum_age_is_replaced_even_if_it_is_never_idle():
    node = ScriptedNode(default=after(0.3, reply()))
    async with pool_with_nodes(node, max_connection_age_s=10.0, pipeline_depth=4) as pool:

        async def keep_busy():
            for _ in range(100):
                await pool.read(read())

        await asyncio.gather(keep_busy(), asyncio.create_task(delay(keep_busy())))
        assert 2 < len(node.connections) <= 5
        assert stats(pool).discards.keys() == {"expired"}


async def delay(call):
    await asyncio.sleep(0.15)
    await call


async def test_a_connection_with_unsolicited_bytes_is_closed():
    node = ScriptedNode(script=[[both(reply(), after(0.02, garbage(10)))]])
    async with pool_with_nodes(node) as pool:
        await pool.read(read(1))
        await until(lambda: stats(pool).idle == 0)
        assert value_of(await pool.read(read(2))) == b"2"
        assert [frame.connection for frame in node.frames] == [0, 1]
        assert stats(pool).discards == {"unsolicited": 1}


def _deliver_then_cancel(node, pool, waiter):
    deliver_now(node, pool)
    waiter.cancel()


def _cancel_then_deliver(node, pool, waiter):
    waiter.cancel()
    deliver_now(node, pool)


@pytest.mark.slow
@pytest.mark.parametrize("race", [_deliver_then_cancel, _cancel_then_deliver])
async def test_a_cancelled_waiters_connection_goes_to_the_next_waiter(race):
    node = ScriptedNode(default=hold())
    async with pool_with_nodes(node, max_connections=1, pipeline_depth=1) as pool:
        holder = asyncio.create_task(pool.read(read(1)))
        await until(lambda: node.held)
        for round_ in range(1_000):
            cancelled = asyncio.create_task(pool.read(read(3 * round_ + 2)))
            next_ = asyncio.create_task(pool.read(read(3 * round_ + 3)))
            while stats(pool).waiting < 2:
                await asyncio.sleep(0)
            race(node, pool, cancelled)
            with pytest.raises(asyncio.CancelledError):
                await cancelled
            await holder
            await until(lambda: node.held)
            assert node.frames[-1].request == read(3 * round_ + 3)
            holder = next_
        assert (len(node.frames), len(node.connections)) == (1_001, 1)
        release(node)
        await holder
        assert (stats(pool).busy, stats(pool).waiting, stats(pool).idle) == (0, 0, 1)


async def test_closing_the_pool_rejects_waiting_requests_and_lets_sent_requests_finish():
    node = ScriptedNode(default=after(1.0, reply()))
    async with pool_with_nodes(node, max_connections=1, pipeline_depth=1) as pool:
        sent = asyncio.create_task(pool.write(write(1)))
        await until(lambda: node.frames)
        waiters = [asyncio.create_task(pool.write(write(n))) for n in (2, 3, 4)]
        await until(lambda: stats(pool).waiting == 3)
        began = now()
        closing = asyncio.create_task(pool.close())
        rejected = await asyncio.gather(*waiters, return_exceptions=True)
        assert now() == began
        assert [type(error) for error in rejected] == [PoolClosedError] * 3
        assert await sent == Appended((1,))
        await closing
        assert now() - began < 1.1
        with pytest.raises(PoolClosedError):
            await pool.write(write(5))
        await pool.close()
        await until(lambda: not node.open_count)
        assert node.writes == 1


async def test_a_write_still_pending_when_the_pools_close_grace_period_ends_has_an_unknown_outcome():
    node = ScriptedNode(default=silence())
    async with pool_with_nodes(node, close_grace_s=2.0) as pool:
        sent = asyncio.create_task(pool.write(write(1)))
        await until(lambda: node.frames)
        began = now()
        await pool.close()
        assert now() - began == pytest.approx(2.0, abs=0.01)
        with pytest.raises(OutcomeUnknownError) as raised:
            await sent
        assert raised.value.reason == "closing"
        await until(lambda: not node.open_count)


async def test_closing_the_pool_during_a_handshake_leaks_no_connection(monkeypatch):
    node = ScriptedNode()
    take = PoolConnection.buffer_updated

    def take_and_close(connection: PoolConnection, count: int) -> None:
        take(connection, count)
        pool._cluster.node(parse_address(node.address)).begin_close()

    monkeypatch.setattr(PoolConnection, "buffer_updated", take_and_close)
    async with running(node):
        pool = pool_of(node)
        with pytest.raises(PoolClosedError):
            await pool.write(write())
        await until(lambda: not node.open_count)


async def test_an_unused_pool_can_be_closed():
    async with pool_of("a:1") as pool:
        assert "not used yet" in repr(pool)
    assert repr(pool).startswith("<Pool closed")


async def test_a_request_timeout_makes_the_pool_replace_all_idle_connections():
    """A firewall that silently drops one idle connection has dropped the others too."""
    node = ScriptedNode(script=[[after(0.05, reply()), silence()]] * 3)
    async with pool_with_nodes(
        node, max_connections=3, pipeline_depth=1, request_timeout_s=0.5
    ) as pool:
        await asyncio.gather(*(pool.write(write(number)) for number in (1, 2, 3)))
        assert stats(pool).idle == 3
        with pytest.raises(OutcomeUnknownError):
            await pool.write(write(4))
        assert await pool.write(write(5)) == Appended((1,))
