"""One node's store on real servers, and short words for what tests do to it."""

from __future__ import annotations

from pathlib import Path

from landed._internal.clock import SystemClock
from landed.log.limits import Limits
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.jetstream.address import parse_address
from landed.log.storage.jetstream.store import JetStreamStore
from tests.conformance.suite import EngineUnderTest
from tests.support.jetstream import NatsServers


def store_on(servers: NatsServers, name: str, file: Path, **options: object) -> JetStreamStore:
    address = parse_address(servers.address(name), {"file": file, **options})
    return JetStreamStore(servers.connection, address, limits=Limits())


async def writing(store: JetStreamStore) -> EngineUnderTest:
    """The store behind a writer, with the words of the requirements."""

    async def opened(limits: Limits) -> GroupCommitWriter:
        writer = GroupCommitWriter(store, limits=limits, clock=SystemClock())
        await writer.open()
        return writer

    trial = EngineUnderTest(opened, Limits(inline_commit_ms=0))
    await trial.start()
    return trial
