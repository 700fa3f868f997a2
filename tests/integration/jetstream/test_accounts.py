"""The account service on a log with three nodes and three servers, while all of them and its replicas die."""

from __future__ import annotations

import asyncio
import os
import random
import time
from functools import partial
from pathlib import Path

import pytest

from tests.integration.fleet.deployment import Deployment, Layout, live
from tests.integration.fleet.recorded import add_summary
from tests.integration.fleet.test_kills import blows_on
from tests.integration.jetstream.faults import ALL, Cluster
from tests.integration.jetstream.one_node import store_on
from tests.support.jetstream import nats_servers

KILLS = int(os.environ.get("LANDED_TEST_ROUNDS", "60"))
REPLICAS = 3


class OnJetStream(Deployment):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__(Layout("jetstream", "memory"), cluster.folder)
        self.cluster = cluster
        self.log = cluster.url

    async def start(self, count: int) -> None:
        await self.cluster.start(0, 1, 2)
        await super().start(count)

    def end(self) -> None:
        super().end()
        self.cluster.kill(0, 1, 2)


@pytest.mark.long
async def test_killing_service_replicas_log_nodes_and_nats_servers_loses_and_duplicates_no_write(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """Guards against a fault that shows only through the whole service."""
    seed = time.time_ns() % 1_000_000
    rng = random.Random(seed)
    with nats_servers() as servers:
        cluster = Cluster(servers, tmp_path)
        deployment = OnJetStream(cluster)
        blows = blows_on(deployment, None, rng)
        blows |= {fault.__name__: partial(fault, cluster) for fault in ALL}
        order = [*blows, *rng.choices(list(blows), k=KILLS)][:KILLS]
        recorder, struck = await live(deployment, blows, replicas=REPLICAS, order=order, rng=rng)
        file = tmp_path / "fresh.db"
        store = store_on(servers, cluster.name, file)
        await asyncio.to_thread(store.follow)
        await asyncio.to_thread(store.close)
    await recorder.read_log(f"sqlite:///{file}")
    recorder.verify()
    add_summary(request, f"seed {seed}, {dict(struck)}: {recorder.counts()}")
