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
    ReadFilters,
    SequenceInFlight,
    SequenceTaken,
    Trim,
    Trimmed,
    Unknown,
    VersionConflict,
)
from landed.log.protocol.messages import Identified, Identify, Probe, ProbedLog
from tests.unit.log.server.harness import running, until
from tests.unit.log.server.peer import CLIENT, dial, key, write


async def test_a_pipelined_read_sees_all_earlier_writes_and_no_later_ones():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send(write(), write(), Read(key(1)), write(), GetDetails(key(1)))
        first, second, page, third, details = await peer.responses(5)
        assert [Appended((1,)), Appended((2,)), Appended((3,))] == [first, second, third]
        assert isinstance(page, Page)
        assert [1, 2] == [batch.version for batch in page.batches]
        assert 3 == details.version


async def test_a_read_waits_for_the_flush_of_the_write_before_it():
    async with running() as scene, dial(scene.port) as peer, dial(scene.port) as other:
        scene.engine.gate.hold()
        await peer.send(write(), Read(key(1)))
        await until(lambda: scene.server.admission.held > 0)
        await other.ask(Probe())  # the server has long looked at everything it received
        assert 1 == scene.server.counters.responses
        scene.engine.gate.release()
        landed, page = await peer.responses(2)
        assert Appended((1,)) == landed
        assert [1] == [batch.version for batch in page.batches]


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


async def test_writes_of_one_connection_share_a_flush_and_one_socket_write():
    async with running() as scene, dial(scene.port) as peer:
        await peer.ask(write(99))
        flushes, writes = scene.count("writer.committed"), scene.server.counters.writes
        await peer.send(*(write(number) for number in range(16)))
        assert [Appended((1,))] * 16 == await peer.responses(16)
        assert flushes + 1 == scene.count("writer.committed")
        assert writes + 1 == scene.server.counters.writes


async def test_a_rejection_of_a_pipelined_write_is_sent_after_the_responses_to_earlier_writes():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send(write(1, 5), write(1, 5), write(1, expected=9))
        landed, in_flight, conflict = await peer.responses(3)
        assert Appended((1,)) == landed
        assert SequenceInFlight(None, 5, 5) == in_flight
        assert VersionConflict(None, 9, 1) == conflict
        assert SequenceTaken(None, 5, 5) == await peer.ask(write(1, 5))


async def test_pipelined_responses_are_sent_in_request_order_even_if_ready_out_of_order():
    async with running(Limits(group_writes_max=1)) as scene, dial(scene.port) as peer:
        await peer.send(write(1), write(2), write(3), write(3, expected=9), write(4))
        *landed, conflict, last = await peer.responses(5)  # each is matched by its correlation id
        assert [Appended((1,))] * 3 == landed
        assert VersionConflict(None, 9, 1) == conflict
        assert Appended((1,)) == last
        assert 4 == scene.count("writer.committed")


async def test_a_write_request_sent_one_byte_at_a_time_is_reassembled_and_committed():
    async with running() as scene, dial(scene.port) as peer:
        for at, byte in enumerate(peer.frames([write(1, 1)])):
            await peer.send_bytes(bytes([byte]))
            if at % 16 == 0:
                await asyncio.sleep(0.01)
        assert Appended((1,)) == await peer.response()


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


async def test_the_server_answers_a_status_probe_with_the_log_id_and_the_latest_log_position():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send(write(), write(), Probe())
        *_, facts = await peer.responses(3)
        identity = scene.engine.identity
        assert ProbedLog(identity.log_id, identity.restore_epoch, 2) == facts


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


async def test_a_read_from_version_zero_is_rejected_and_reports_the_aggregates_first_version():
    async with running() as scene, dial(scene.port) as peer:
        await peer.ask(write())
        rejected = await peer.ask(Read(key(1), ReadFilters(from_version=0)))
        assert (0, 1) == (rejected.requested, rejected.first_version)


async def test_a_failed_flush_returns_an_error_and_the_write_can_be_retried_on_the_same_connection():
    async with running() as scene, dial(scene.port) as peer:
        scene.engine.gate.fails_next = storage_error(is_outcome_known=True)
        failed = await peer.ask(write(1, 1))
        assert isinstance(failed, Unknown) or failed.code == 2008
        assert Appended((1,)) == await peer.ask(write(1, 1))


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
