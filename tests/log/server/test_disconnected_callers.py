"""What was received whole is carried out, also if the caller has gone."""

import asyncio

import pytest

from landed.log.limits import Limits
from landed.log.model import Appended, Read, SequenceTaken
from landed.log.protocol.messages import Probe
from tests.log.server.harness import running, until
from tests.log.server.peer import dial, key, write


def hang_up(scene, peer):
    """Close it as an exiting client does, so that what the server then sends is discarded."""
    peer.abort()


def reset(scene, peer):
    """Lose it at once, as by a reset."""
    name = peer.writer.get_extra_info("sockname")
    for session in list(scene.server._shared.sessions):
        if session._transport.get_extra_info("peername") == name:
            session._transport.fail(ConnectionResetError())


either_way = pytest.mark.parametrize("lose", [hang_up, reset])


@either_way
async def test_a_write_in_flight_commits_although_its_connection_is_lost(lose):
    async with running() as scene, dial(scene.port) as other, dial(scene.port) as peer:
        scene.engine.gate.hold()
        await peer.send(write(1, 1))
        await until(lambda: scene.server.admission.held > 0)
        lose(scene, peer)
        await other.ask(Probe())
        scene.engine.gate.release()
        assert SequenceTaken(None, 1, 1) == await settled(other, write(1, 1))
        page = await other.ask(Read(key(1)))
        assert [1] == [batch.version for batch in page.batches]
        await until(lambda: 1 == scene.server.connections)


async def test_a_half_closed_client_gets_every_response_before_the_connection_closes():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send(write(), Read(key(1)), write())
        await peer.send_bytes(peer.frames([write()])[:-1])  # never complete
        peer.writer.write_eof()
        first, page, second = await peer.responses(3)
        assert [Appended((1,)), Appended((2,))] == [first, second]
        assert [1] == [batch.version for batch in page.batches]
        assert b"" == await peer.rest()
        await until(lambda: 0 == scene.server.connections)
        assert 2 == scene.engine.position
        assert 0 == scene.server.admission.held


async def settled(peer, request):
    """Return the response once no part of the request is in flight."""
    while (response := await peer.ask(request)).__class__.__name__ == "SequenceInFlight":
        await asyncio.sleep(0.01)
    return response


async def test_clients_are_not_dropped_as_idle_after_the_server_process_was_suspended(monkeypatch):
    async with running(Limits(idle_timeout_s=5)) as scene, dial(scene.port) as peer:
        await peer.ask(Probe())
        loop = asyncio.get_running_loop()
        before = loop.time
        monkeypatch.setattr(loop, "time", lambda: before() + 3_600)
        scene.server._sweep()
        monkeypatch.undo()
        assert await peer.ask(write(1, 1)) == Appended((1,))
