"""Callers at work while nodes and servers are killed and paused, and what the log holds afterwards."""

from __future__ import annotations

import asyncio
import os
import time
from collections import Counter, defaultdict
from pathlib import Path
from random import Random
from uuid import uuid4

import pytest

from landed import connect
from landed._internal.errors import LandedError
from landed.log import Log
from landed.log.errors import AggregateMissingError, SequenceTakenError, VersionConflictError
from landed.log.ids import AggregateKey, ClientId
from landed.log.model import ANY, Event, FeedRead, Write
from tests.conformance.suite.trial import key
from tests.integration.jetstream.faults import ALL, CHEAP, Cluster, Fault
from tests.integration.jetstream.one_node import store_on
from tests.support.jetstream import NatsServers, nats_servers

WRITERS = 8
RIVALS = 4
FAULTS = int(os.environ.get("LANDED_TEST_FAULTS", "100"))


class Callers:
    """The callers' results. ``reported`` has the version that each value was acknowledged with, or 0 if it is taken."""

    def __init__(self, log: Log, pause_s: float) -> None:
        self.log = log
        self.pause_s = pause_s
        self.is_ending = False
        self.reported: dict[str, int] = {}
        self.watched: list[tuple[int, str]] = []
        self.failures: Counter[str] = Counter()

    async def write(
        self, to: AggregateKey, me: ClientId, seq: int, value: str, at: int | None
    ) -> None:
        event = Event.new(1, value.encode(), client_seq=seq, event_id=uuid4())
        request = Write.to(to, [event], client_id=me, expected_version=at)
        self.reported[value] = (await self.log.write(request, timeout_s=5)).versions[0]

    async def alone(self, number: int) -> None:
        """A caller with its own aggregate, which retries until the outcome is known."""
        me, seq = ClientId(uuid4()), 0
        while not self.is_ending:
            seq += 1
            value = f"own {number} {seq}"
            while value not in self.reported:
                try:
                    await self.write(key(number), me, seq, value, ANY)
                except SequenceTakenError:
                    self.reported[value] = 0
                except LandedError as error:
                    await self.failed(error)
            await asyncio.sleep(self.pause_s)

    async def rival(self, number: int) -> None:
        """One of several who expect the same version of one aggregate."""
        me, seq, to = ClientId(uuid4()), 0, key(100 + number % 2)
        while not self.is_ending:
            seq += 1
            try:
                try:
                    version = (await self.log.details(to, timeout_s=5)).version
                except AggregateMissingError:
                    version = 0
                await self.write(to, me, seq, f"rival {number} {seq}", version)
                assert self.reported[f"rival {number} {seq}"] == version + 1
            except VersionConflictError:
                pass
            except LandedError as error:
                await self.failed(error)
            await asyncio.sleep(self.pause_s)

    async def reader(self) -> None:
        after = 0
        while not self.is_ending:
            try:
                page = await self.log.feed(FeedRead(after, 500, 200), timeout_s=5)
            except LandedError as error:
                await self.failed(error)
                continue
            self.watched += [
                (entry.position, entry.batch.events[0].value.decode())
                for entry in page.entries
                if entry.batch
            ]
            after = page.next_after

    async def failed(self, error: LandedError) -> None:
        self.failures[type(error).__name__] += 1
        await asyncio.sleep(0.05)


async def run(cluster: Cluster, faults: list[Fault], pause_s: float) -> Callers:
    log = await connect(cluster.url)
    callers = Callers(log, pause_s)
    try:
        await cluster.start(0, 1, 2)
        async with asyncio.TaskGroup() as group:
            for number in range(1, WRITERS + 1):
                group.create_task(callers.alone(number))
            for number in range(RIVALS):
                group.create_task(callers.rival(number))
            group.create_task(callers.reader())
            for fault in faults:
                await progress(callers)
                await fault(cluster)
            await progress(callers)
            callers.is_ending = True
    finally:
        await log.close()
        cluster.kill(0, 1, 2)
    return callers


async def progress(callers: Callers) -> None:
    """Every fault ends in time, without an operator."""
    wanted = len(callers.reported) + 2 * WRITERS
    async with asyncio.timeout(90):
        while len(callers.reported) < wanted:
            await asyncio.sleep(0.05)


def check(cluster: Cluster, callers: Callers) -> str:
    """Nothing acknowledged is lost or doubled, and every copy is the same."""
    feeds = []
    for file in (cluster.folder / "fresh.db", *(cluster.file(at) for at in range(3))):
        store = store_on(cluster.servers, cluster.name, file)
        store.follow()
        entries, after, is_at_end = [], 0, False
        while not is_at_end:
            page = store.feed(FeedRead(after, 5_000), 8 << 20)
            entries += [
                (entry.position, entry.key, entry.version, entry.batch.events[0].value.decode())
                for entry in page.entries
                if entry.batch
            ]
            after, is_at_end = page.next_after, page.is_at_end
        store.close()
        feeds.append(entries)
    feed = feeds[0]
    assert all(other == feed for other in feeds[1:])
    landed = {value: version for _, _, version, value in feed}
    assert len(landed) == len(feed), "something is there twice"
    assert [] == [value for value in callers.reported if value not in landed]
    assert [] == [value for value, at in callers.reported.items() if at and landed[value] != at]
    versions: defaultdict[AggregateKey, list[int]] = defaultdict(list)
    for _, of, version, _ in feed:
        versions[of].append(version)
    assert all(found == list(range(1, len(found) + 1)) for found in versions.values())
    seen = [(position, value) for position, _, _, value in feed]
    assert callers.watched == seen[: len(callers.watched)]
    return f"{len(callers.reported)} acknowledged, {len(feed)} in the log, {dict(callers.failures)}"


async def test_a_jetstream_log_loses_and_duplicates_no_acknowledged_write_when_leaders_die_or_pause(
    nats_cluster: NatsServers, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """Guards against a failover that loses a write, repeats one, or needs an operator."""
    cluster = Cluster(nats_cluster, tmp_path)
    callers = await run(cluster, list(CHEAP), pause_s=0.2)
    reported = await asyncio.to_thread(check, cluster, callers)
    request.node.user_properties.append(("summary", reported))


@pytest.mark.long
async def test_random_log_node_and_nats_server_faults_lose_and_duplicate_no_acknowledged_write(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """The same with every fault, in any order, ``LANDED_TEST_FAULTS`` of them."""
    seed = time.time_ns() % 1_000_000
    draw = Random(seed)
    with nats_servers() as servers:
        cluster = Cluster(servers, tmp_path)
        callers = await run(cluster, draw.choices(ALL, k=FAULTS), pause_s=0.01)
        reported = await asyncio.to_thread(check, cluster, callers)
    request.node.user_properties.append(("summary", f"{FAULTS} faults of seed {seed}: {reported}"))
