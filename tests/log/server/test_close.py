"""How a server ends: nothing that was received whole is lost, nothing that comes later is begun."""

import asyncio

import pytest

from landed.log.model import Appended, FeedRead, Read
from tests.log.server.harness import running, until
from tests.log.server.peer import dial, key, write


async def test_shutdown_responds_to_fully_received_requests_and_ignores_later_requests():
    async with running() as scene, dial(scene.port) as peer:
        scene.engine.gate.hold()
        await peer.send(write(1), Read(key(1)), write(1))
        await until(lambda: scene.server.admission.held > 0)
        closing = asyncio.ensure_future(scene.server.close())
        await asyncio.sleep(0.5)
        await peer.send(write(2))
        await asyncio.sleep(0.5)
        scene.engine.gate.release()
        first, page, second = await peer.responses(3)
        assert [Appended((1,)), Appended((2,))] == [first, second]
        assert [1] == [batch.version for batch in page.batches]
        with pytest.raises(EOFError):
            await peer.response()
        await peer.close()
        await closing
        assert 2 == scene.engine.position


async def test_shutdown_ends_a_long_polling_feed_read_promptly_without_advancing_its_cursor():
    async with running() as scene, dial(scene.port) as peer:
        await peer.send(FeedRead(after=0, wait_ms=25_000), FeedRead(after=0, wait_ms=25_000))
        await until(lambda: scene.server.admission.held > 0)
        loop = asyncio.get_running_loop()
        began = loop.time()
        closing = asyncio.ensure_future(scene.server.close())
        for page in await peer.responses(2):
            assert ((), 0) == (page.entries, page.next_after)
        await peer.close()
        await closing
        assert loop.time() - began < 1


async def test_a_write_flushed_after_the_shutdown_grace_period_commits_without_a_response():
    async with running() as scene, dial(scene.port) as peer:
        scene.engine.gate.hold()
        await peer.send(write(1))
        await until(lambda: scene.server.admission.held > 0)
        await scene.server.close(grace_s=1.0)
        assert b"" == await peer.rest()
        scene.engine.gate.release()
        await until(lambda: 1 == scene.engine.position)
