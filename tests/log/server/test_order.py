"""The requests of one connection are executed in order, respond in order, and share flushes."""

import asyncio
import struct

import pytest

from landed.log.limits import Limits
from landed.log.model import (
    Appended,
    FeedPage,
    FeedRead,
    GetDetails,
    Page,
    Read,
    Trim,
    Trimmed,
    VersionConflict,
)
from landed.log.protocol.messages import Identified, Identify, Probe
from tests.log.server.harness import running
from tests.log.server.peer import CLIENT, dial, key, write


async def test_a_pipelined_read_sees_all_earlier_writes_and_no_later_ones():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send(write(), write(), Read(key(1)), write(), GetDetails(key(1)))
        first, second, page, third, details = await peer.responses(5)
        assert [Appended((1,)), Appended((2,)), Appended((3,))] == [first, second, third]
        assert isinstance(page, Page)
        assert [1, 2] == [batch.version for batch in page.batches]
        assert 3 == details.version


async def test_a_pipelined_write_waits_for_the_response_of_the_read_before_it():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send(write(1), write(2))
        await peer.responses(2)
        await peer.send(Read(key(2)), write(2), Read(key(2)), Trim(key(2), 2, CLIENT), Read(key(2)))
        before, landed, after, trimmed, rejected = await peer.responses(5)
        assert [1] == [batch.version for batch in before.batches]
        assert Appended((2,)) == landed
        assert [1, 2] == [batch.version for batch in after.batches]
        assert Trimmed() == trimmed
        assert 2 == rejected.first_version


async def test_pipelined_responses_are_sent_in_request_order_even_if_ready_out_of_order():
    async with running(Limits(group_writes_max=1)) as scene, dial(scene.port) as peer:
        await peer.send(write(1), write(2), write(3), write(3, expected=9), write(4))
        *landed, conflict, last = await peer.responses(5)  # each is matched by its correlation id
        assert [Appended((1,))] * 3 == landed
        assert VersionConflict(None, 9, 1) == conflict
        assert Appended((1,)) == last
        assert 4 == scene.count("writer.committed")


async def test_identify_is_accepted_only_as_the_first_request():
    async with running() as scene, dial(scene.port) as peer:
        assert Identified() == await peer.ask(Identify())
        await peer.send(write())
        again = peer_frame_of_identify()
        await peer.send_bytes(again)
        assert Appended((1,)) == await peer.response()
        assert PROTOCOL_ERROR == await peer.rest()


def peer_frame_of_identify() -> bytes:
    body = bytes([0x96]) + b"\xc0" * 6
    return struct.pack("<IIIIB", 3, 14, len(body), len(body), 0) + body


PROTOCOL_ERROR = struct.pack("<IIIIB", 3, 6, 1, 1, 0) + b"\x90"


async def test_a_long_polling_feed_read_blocks_only_its_own_connection():
    async with running() as scene, dial(scene.port) as peer, dial(scene.port) as other:
        await peer.send(FeedRead(after=0, wait_ms=20_000), Probe())
        loop = asyncio.get_running_loop()
        began = loop.time()
        assert Appended((1,)) == await other.ask(write(1))
        assert loop.time() - began < 1
        feed, facts = await peer.responses(2)
        assert isinstance(feed, FeedPage)
        assert [1] == [entry.version for entry in feed.entries]
        assert 1 == facts.position


async def test_a_commit_with_unknown_outcome_drops_every_connection_without_a_response():
    async with running() as scene, dial(scene.port) as peer, dial(scene.port) as other:
        await other.ask(Probe())
        scene.engine.gate.fails_next = storage_error(is_outcome_known=False)
        await peer.send(write(1, 1))
        await scene.server.wait_stopped()
        assert b"" == await peer.rest()
        assert b"" == await other.rest()
        assert not scene.server.is_ready
        with pytest.raises(ConnectionRefusedError):
            async with dial(scene.port):
                pass


def storage_error(*, is_outcome_known: bool):
    from landed._internal.errors import StorageError

    return StorageError("the test said so", is_outcome_known=is_outcome_known)
