"""Watching one aggregate of an embedded and of a remote log."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest

from landed._internal.errors import NotSentError
from landed.log.client.base import Log
from landed.log.client.embedded import EmbeddedLog
from landed.log.client.watch import SILENT_S
from landed.log.errors import AggregateMissingError, TrimmedError
from landed.log.ids import ClientId
from landed.log.limits import Limits
from landed.log.model import (
    Busy,
    Delete,
    DeletePart,
    LogResponse,
    NotLeader,
    Read,
    Request,
    Trim,
)
from tests.log.client.node import CLIENT, key, now, pool_of, write
from tests.support.log_server import Server, serving

CLIENT_ID = ClientId(CLIENT)
embedded_and_remote = pytest.mark.parametrize("deployment", ["in process", "behind a server"])


@asynccontextmanager
async def open_log(
    deployment: str, limits: Limits | None = None
) -> AsyncIterator[tuple[Log, Server]]:
    async with serving(limits=limits or Limits()) as server:
        if deployment == "in process":
            yield EmbeddedLog(server.engine), server
            return
        async with pool_of(f"127.0.0.1:{server.port}", max_connections=3) as pool:
            yield pool, server


async def next_versions(batches, count: int) -> list[int]:
    return [(await anext(batches)).version for _ in range(count)]


@embedded_and_remote
async def test_watching_an_aggregate_yields_existing_and_then_new_events(deployment: str) -> None:
    """The switch from reading to waiting must neither skip nor repeat an event."""
    async with open_log(deployment) as (log, _server):
        watchers = [log.watch(key(1)) for _ in range(20)]
        waiting = [asyncio.create_task(next_versions(batches, 6)) for batches in watchers]
        for seq in range(1, 4):
            await log.write(write(1, seq))
        late = log.watch(key(1), after=2)
        assert await next_versions(late, 1) == [3]
        for seq in range(4, 7):
            await log.write(write(2, seq))
            began = now()
            await log.write(write(1, seq))
            assert await next_versions(late, 1) == [seq]
            assert now() - began < 1.0
        assert await asyncio.gather(*waiting) == [[1, 2, 3, 4, 5, 6]] * 20
        for batches in (*watchers, late):
            await batches.aclose()


async def test_watching_an_aggregate_resumes_after_a_lost_connection() -> None:
    async with open_log("behind a server") as (log, server):
        batches = log.watch(key(1))
        await log.write(write(1, 1))
        assert await next_versions(batches, 1) == [1]
        for connection in tuple(server.connections):
            connection.transport.abort()
        await EmbeddedLog(server.engine).write(write(1, 2))
        assert await next_versions(batches, 1) == [2]
        await batches.aclose()


async def test_watching_an_aggregate_raises_when_the_log_server_shuts_down() -> None:
    async with open_log("behind a server") as (log, server):
        batches = log.watch(key(1))
        await log.write(write(1, 1))
        assert await next_versions(batches, 1) == [1]
        await server.close()
        began = now()
        with pytest.raises(NotSentError):
            await anext(batches)
        assert now() - began < 2 * SILENT_S


@embedded_and_remote
async def test_watching_an_aggregate_raises_after_it_is_deleted_recreated_or_trimmed(
    deployment: str,
) -> None:
    async with open_log(deployment) as (log, _server):
        for number in (1, 2, 3):
            for seq in range(1, 4):
                await log.write(write(number, seq))
        deleted, trimmed, recreated = (log.watch(key(n), after=1) for n in (1, 2, 3))
        assert await next_versions(deleted, 2) == [2, 3]
        assert await next_versions(recreated, 1) == [2]
        delete_part = DeletePart(key(3), 3, allow_recreate=True, allow_continuation=False)
        await log.delete(Delete(CLIENT_ID, (delete_part, delete_part._replace(key=key(1)))))
        for seq in range(4, 8):
            await log.write(write(3, seq))
        await log.trim(Trim(key(2), 3, CLIENT_ID))
        for batches, error in (
            (deleted, AggregateMissingError),
            (recreated, AggregateMissingError),
            (trimmed, TrimmedError),
        ):
            with pytest.raises(error):
                await next_versions(batches, 100)


@pytest.mark.parametrize("rejection", [Busy(), NotLeader(None)])
async def test_watching_an_aggregate_retries_reads_that_the_log_temporarily_rejects(
    rejection: LogResponse, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with open_log("in process") as (log, server):
        await log.write(write(1, 1))
        submit, left = server.engine.submit, [rejection] * 3

        def reject(request: Request, done: Callable[[LogResponse], None]) -> None:
            if isinstance(request, Read) and left:
                done(left.pop())
            else:
                submit(request, done)

        monkeypatch.setattr(server.engine, "submit", reject)
        batches = log.watch(key(1))
        assert await next_versions(batches, 1) == [1]
        assert not left
        await batches.aclose()


async def test_watching_an_aggregate_raises_if_a_delete_and_recreate_were_missed() -> None:
    async with open_log("in process") as (log, _server):
        await log.write(write(1, 1))
        batches = log.watch(key(1))
        assert await next_versions(batches, 1) == [1]
        delete_part = DeletePart(key(1), 1, allow_recreate=True, allow_continuation=False)
        await log.delete(Delete(CLIENT_ID, (delete_part,)))
        for seq in (2, 3):
            await log.write(write(1, seq))
        assert log._follower is not None
        log._follower.miss()
        with pytest.raises(AggregateMissingError, match="was replaced"):
            await anext(batches)
