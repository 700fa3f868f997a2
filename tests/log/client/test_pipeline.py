"""Pipelining: several requests share a connection, and each gets its own response."""

import asyncio

import pytest

from landed._internal.errors import Outcome, OutcomeUnknownError
from landed.log.errors import (
    LogRejectedError,
    ReadTimeoutError,
    RemoteProtocolError,
)
from landed.log.model import Appended
from landed.log.protocol.messages import Identified
from tests.log.client.node import (
    ScriptedNode,
    after,
    both,
    fin,
    hold,
    not_understood,
    now,
    pool_with_nodes,
    read,
    release,
    reply,
    silence,
    stats,
    until,
    value_of,
    write,
)


def start_tasks(calls):
    return [asyncio.create_task(call) for call in calls]


async def test_requests_of_one_loop_iteration_share_a_socket_write_and_keep_their_order():
    node = ScriptedNode(default=hold())
    async with pool_with_nodes(node) as pool:
        tasks = start_tasks(pool.read(read(n)) for n in range(1, 17))
        await until(lambda: len(node.held) == 16)
        assert len({frame.at for frame in node.frames}) == 1
        assert (len(node.connections), stats(pool).pending) == (1, 16)
        for _ in tasks:
            release(node)
        pages = await asyncio.gather(*tasks)
        assert [value_of(page) for page in pages] == [str(n).encode() for n in range(1, 17)]


async def test_a_broken_connection_gives_only_its_unanswered_writes_an_unknown_outcome():
    node = ScriptedNode(script=[[reply(), reply(), silence(), fin()]])
    async with pool_with_nodes(node, max_connections=1, pipeline_depth=5) as pool:
        tasks = start_tasks(pool.write(write(n)) for n in range(1, 10))
        results = await asyncio.gather(*tasks, return_exceptions=True)
        assert results[:2] == [Appended((1,))] * 2
        unknown = [result for result in results if isinstance(result, OutcomeUnknownError)]
        assert results[2 : 2 + len(unknown)] == unknown
        assert {result.reason for result in unknown} == {"eof"}
        assert 3 <= len(unknown) <= 5  # two responses may have made room for two more
        assert results[2 + len(unknown) :] == [Appended((1,))] * (7 - len(unknown))
        seqs = [frame.request.parts[0].key.id.int for frame in node.frames]
        assert seqs[:4] == [1, 2, 3, 4]
        assert len(seqs) == len(set(seqs))


async def test_all_pipelined_writes_have_an_unknown_outcome_if_the_node_skips_the_first_response():
    node = ScriptedNode(script=[[silence()]])
    async with pool_with_nodes(node) as pool:
        tasks = start_tasks(pool.write(write(n)) for n in range(1, 5))
        results = await asyncio.gather(*tasks, return_exceptions=True)
        assert {type(e) for e in results} == {OutcomeUnknownError}
        assert isinstance(results[0].__cause__, RemoteProtocolError)


async def test_a_write_the_node_cannot_decode_is_rejected_and_later_pipelined_writes_are_unknown():
    node = ScriptedNode(script=[[reply(), not_understood(), silence()]])
    async with pool_with_nodes(node) as pool:
        tasks = start_tasks(pool.write(write(n)) for n in range(1, 4))
        first, second, third = await asyncio.gather(*tasks, return_exceptions=True)
        assert first == Appended((1,))
        assert isinstance(second, LogRejectedError)
        assert second.outcome is Outcome.REJECTED
        assert isinstance(third, OutcomeUnknownError)


async def test_a_timed_out_request_retires_its_connection_without_failing_other_pipelined_requests():
    node = ScriptedNode(script=[[after(2.0, reply()), after(2.0, reply())]])
    async with pool_with_nodes(node, max_connections=1) as pool:
        began = now()
        short_timeout, long_timeout = start_tasks(
            [pool.read(read(1), timeout_s=1.0), pool.read(read(2))]
        )
        with pytest.raises(ReadTimeoutError):
            await short_timeout
        assert now() - began == pytest.approx(1.0, abs=0.01)
        later = asyncio.create_task(pool.read(read(3)))
        assert value_of(await long_timeout) == b"2"
        assert value_of(await later) == b"3"
        assert [frame.connection for frame in node.frames] == [0, 0, 1]
        assert stats(pool).discards == {"timeout": 1}


async def test_a_node_that_stops_reading_is_sent_no_more_data():
    stop_reading = both(reply(Identified()), lambda peer, _received: peer.transport.pause_reading())
    node = ScriptedNode(on_identify=stop_reading)
    async with pool_with_nodes(
        node, max_connections=1, pipeline_depth=64, pipeline_bytes=10**9
    ) as pool:
        tasks = start_tasks(pool.write(write(n, value=b"x" * 100_000)) for n in range(20))
        await asyncio.sleep(1.0)
        more = start_tasks(pool.write(write(n, value=b"x" * 100_000)) for n in range(20))
        await asyncio.sleep(1.0)
        assert (stats(pool).pending, stats(pool).waiting) == (20, 20)
        node.connections[0].transport.resume_reading()
        assert await asyncio.gather(*tasks, *more) == [Appended((1,))] * 40
        assert len(node.connections) == 1
