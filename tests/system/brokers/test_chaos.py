"""Two instances of a service between two topics, with duplicates, poison messages, kills and crashes."""

import asyncio
import json
import os
import signal
import sys
from collections import Counter, defaultdict
from itertools import count
from pathlib import Path

import psycopg
import pytest

from tests.support import forked, postgres
from tests.support.broker_peers import Raw, cloudevent, peer_of
from tests.system.brokers.service import BOUNDARIES

EXPIRE_LEASES = "UPDATE landed.landed_tasks SET lease_until = 0 WHERE worker"
KEYS = [f"k{number}" for number in range(12)]
JSON = {"content-type": "application/json"}
POISON = [
    Raw(b"\xff\xfe not text", key="p0"),
    Raw(b"{", key="p1"),
    Raw(b"[" * 5000, key="p2"),
    Raw(b'{"key": "no id", "n": 1}', JSON, "p3"),
    Raw(b"\0\0", JSON, "p4"),
    cloudevent("nul\0", "step.odd", {"key": "p5", "n": 1}, "p5"),
    cloudevent("p6", "step.odd", {"key": "p6", "n": "many"}, "p6"),
    cloudevent("p7", "step.unknown", {"key": "p7"}, "p7"),
]
NO_DEFECTS = dict.fromkeys(
    ("lost", "doubled", "reordered", "lost out", "doubled out", "reordered out", "poison missed"), 0
)


@pytest.fixture(scope="module")
def crashing_cluster():
    with postgres.cluster() as cluster:
        yield cluster


def reordered(steps: list[tuple[str, int]]) -> int:
    """Count the steps that came after a later step of their key."""
    newest: dict[str, int] = defaultdict(int)
    late = 0
    for key, n in dict.fromkeys(steps):
        late += n < newest[key]
        newest[key] = max(newest[key], n)
    return late


def step(key: str, n: int) -> Raw:
    return cloudevent(f"{key}-{n}", "step.odd" if n % 2 else "step.even", {"key": key, "n": n}, key)


class Chaos:
    def __init__(self, broker, cluster: postgres.Cluster, name: str, folder: Path) -> None:
        self.broker, self.cluster, self.name, self.folder = broker, cluster, name, folder
        self.sent: list[tuple[str, int]] = []
        self._rounds = count()
        with psycopg.connect(cluster.conninfo(), autocommit=True) as conn:
            conn.execute(f"CREATE DATABASE {name}")

    async def query(self, statement: str) -> list[tuple]:
        while True:
            try:
                with psycopg.connect(self.cluster.conninfo(self.name), autocommit=True) as conn:
                    found = conn.execute(statement)
                    return found.fetchall() if found.description else []
            except psycopg.OperationalError:  # it is recovering
                await asyncio.sleep(0.1)

    async def supervise(self, mutation: str) -> None:
        urls = [self.broker.inbox_url(self.name + "in"), self.broker.url(self.name + "out")]
        command = [
            sys.executable,
            "-m",
            "tests.system.brokers.service",
            self.cluster.url(self.name),
        ]
        instances: list = [None, None]
        try:
            while True:
                for at, instance in enumerate(instances):
                    if instance is None or instance.poll() is not None:
                        if instance is not None:  # saves ten seconds for each kill
                            await self.query(f"{EXPIRE_LEASES} LIKE '%/{instance.pid}'")
                        instances[at] = forked.Popen([*command, *urls, str(self.folder), mutation])
                await asyncio.sleep(0.1)
        finally:
            for instance in filter(None, instances):
                instance.kill()
                instance.wait()

    async def feed(self, peer) -> None:
        """Send three consecutive steps for each of three keys, and repeat one of them."""
        keys, first = divmod(next(self._rounds) * 3, len(KEYS))[::-1]
        steps = [(key, first * 3 + n) for key in KEYS[keys : keys + 3] for n in range(3)]
        await peer.send(self.name + "in", *(step(*one) for one in [*steps, steps[0]]))
        self.sent += steps
        await asyncio.sleep(0.4)

    async def crash_database(self) -> None:
        """Kill one backend. PostgreSQL then ends all others, and recovers from its write-ahead log."""
        with psycopg.connect(self.cluster.conninfo(self.name)) as conn:
            os.kill(conn.info.backend_pid, signal.SIGKILL)

    async def restart_broker(self) -> None:
        await asyncio.to_thread(self.broker.kill)
        await asyncio.to_thread(self.broker.start)

    async def run(self, mutation: str = "") -> dict[str, int]:
        """Return the number of defects of each kind. A mutation gets only the kill that exposes it."""
        await self.query(
            "CREATE TABLE handled (at bigserial, key text, n int)"
        )  # nothing is unique
        boundaries = {"": list(BOUNDARIES), "early-ack": ["before_receipt_insert"]}.get(
            mutation, []
        )
        async with peer_of(self.broker) as peer:
            await peer.create(self.name + "in")
            await peer.create(self.name + "out")
            supervisor = asyncio.create_task(self.supervise(mutation))
            try:
                await self.feed(peer)
                await peer.send(self.name + "in", *POISON)
                for boundary in boundaries:
                    (self.folder / boundary).touch()
                while any((self.folder / boundary).exists() for boundary in boundaries):
                    await self.feed(peer)
                for fault in () if mutation else (self.crash_database, self.restart_broker):
                    await self.feed_until_handled(peer)
                    await asyncio.gather(self.feed(peer), fault())
                await self.drain(peer)
            finally:
                supervisor.cancel()
                await asyncio.wait([supervisor])
            return await self.count_defects(await peer.read_all(self.name + "out"))

    async def feed_until_handled(self, peer) -> None:
        """Keep sending until the service makes progress, so that the next fault interrupts it."""
        before = await self.query("SELECT count(*) FROM handled")
        while await self.query("SELECT count(*) FROM handled") == before:
            await self.feed(peer)

    async def drain(self, peer) -> None:
        """End each key with a last step, and wait until it is handled and nothing is queued."""
        last = [(key, 1_000_000) for key in KEYS]
        await peer.send(self.name + "in", *(step(*one) for one in last))
        self.sent += last
        ended = "SELECT count(DISTINCT key) FROM handled WHERE n = 1000000"
        while await self.query(ended) != [(len(KEYS),)]:
            await asyncio.sleep(0.2)
        while await self.query("SELECT 1 FROM landed.landed_tasks WHERE state = 'queued' LIMIT 1"):
            await asyncio.sleep(0.2)

    async def count_defects(self, published: list[Raw]) -> dict[str, int]:
        handled = await self.query("SELECT key, n FROM handled ORDER BY at")
        # A repeated publication has the same bytes, so a consumer discards it by its id.
        events = [json.loads(body) for body in dict.fromkeys(one.body for one in published)]
        out = [(event["data"]["key"], event["data"]["n"]) for event in events]
        bodies = "SELECT body FROM landed.landed_quarantine JOIN landed.landed_receipts USING (receipt_id)"
        quarantined = [row[0] for row in await self.query(bodies)]
        whole = [one.body for one in POISON[:6]]
        data = [json.loads(one.body)["data"] for one in POISON[6:]]
        expected = whole + [json.dumps(one, separators=(",", ":")).encode() for one in data]
        return {
            "lost": len(set(self.sent) - set(handled)),
            "doubled": len(handled) - len(set(handled)),
            "reordered": reordered(handled),
            "lost out": len(set(handled) - set(out)),
            "doubled out": (Counter(out) - Counter(handled)).total(),
            "reordered out": reordered(out),
            "poison missed": sum(not any(one in kept for kept in quarantined) for one in expected),
        }


async def test_no_message_is_lost_duplicated_or_reordered_by_worker_database_and_broker_crashes(
    broker, crashing_cluster, name, tmp_path, request
):
    chaos = Chaos(broker, crashing_cluster, name, tmp_path)
    assert await chaos.run() == NO_DEFECTS
    reported = (
        f"{len(chaos.sent)} messages, {len(BOUNDARIES)} kills, a database crash, a broker kill"
    )
    request.node.user_properties.append(("summary", reported))


@pytest.mark.only_on("kafka", "rabbitmq", "nats")
@pytest.mark.parametrize(
    ("mutation", "defect"), [("early-ack", "lost"), ("offset-identity", "doubled")]
)
async def test_the_chaos_test_detects_an_injected_bug(
    broker, crashing_cluster, name, tmp_path, mutation, defect
):
    defects = await Chaos(broker, crashing_cluster, name, tmp_path).run(mutation)
    assert defects[defect] > 0
