"""Three nodes as processes of their own, and what can happen to them and to their servers."""

from __future__ import annotations

import asyncio
import json
import signal
from collections.abc import Awaitable, Callable
from pathlib import Path

from tests.integration.process import Serving
from tests.support.jetstream import NatsServers, free_ports

LEASE_S = 1.0


class Cluster:
    """``landed log serve`` three times, on three servers."""

    def __init__(self, servers: NatsServers, folder: Path) -> None:
        self.servers = servers
        self.folder = folder
        self.name = servers.new_name()
        self.ports = free_ports(3)
        self.nodes: list[Serving | None] = [None] * 3

    @property
    def url(self) -> str:
        return f"landed://{','.join(map(self.address, range(3)))}"

    def address(self, at: int) -> str:
        return f"127.0.0.1:{self.ports[at]}"

    def file(self, at: int) -> Path:
        return self.folder / f"{at}.db"

    async def start(self, *numbers: int) -> None:
        await asyncio.gather(*(asyncio.to_thread(self._start, at) for at in numbers))

    def engine(self, at: int) -> str:
        options = f"file={self.file(at)}&monitor={self.servers.monitor}&lease_s={LEASE_S}"
        return f"nats:{self.servers.address(self.name)}?{options}"

    def _start(self, at: int) -> None:
        address = self.address(at)
        self.nodes[at] = Serving(self.engine(at), "--advertise", address, listen=address)

    def kill(self, *numbers: int) -> None:
        for at in numbers:
            node, self.nodes[at] = self.nodes[at], None
            if node is not None:
                node.process.send_signal(signal.SIGCONT)
                node.kill()

    def send(self, at: int, number: signal.Signals) -> None:
        node = self.nodes[at]
        assert node is not None
        node.process.send_signal(number)

    async def writer(self) -> int:
        """The node that writes; waits until there is one."""
        while True:
            replies = await asyncio.to_thread(
                lambda: self.servers.connection.request_many(
                    f"landed.{self.name}.nodes", b"", lambda _reply: False, within_s=0.2
                )
            )
            for reported in map(json.loads, (reply.data for reply in replies)):
                if reported["writes"]:
                    return self.ports.index(int(reported["address"].rpartition(":")[2]))

    async def leader(self) -> int:
        """The server that leads the log's stream; waits until there is one."""
        while True:
            reply = await asyncio.to_thread(
                lambda: self.servers.connection.request(
                    f"$JS.API.STREAM.INFO.{self.name}", within_s=2
                )
            )
            found = json.loads(reply.data) if reply else {}
            if leader := found.get("cluster", {}).get("leader"):
                return int(leader[1:])
            await asyncio.sleep(0.1)


async def writer_killed(cluster: Cluster) -> None:
    at = await cluster.writer()
    cluster.kill(at)
    await cluster.start(at)


async def writer_paused(cluster: Cluster) -> None:
    at = await cluster.writer()
    cluster.send(at, signal.SIGSTOP)
    await asyncio.sleep(3 * LEASE_S)
    cluster.send(at, signal.SIGCONT)


async def leader_steps_down(cluster: Cluster) -> None:
    subject = f"$JS.API.STREAM.LEADER.STEPDOWN.{cluster.name}"
    await asyncio.to_thread(lambda: cluster.servers.connection.request(subject, within_s=2))


async def leader_killed(cluster: Cluster) -> None:
    at = await cluster.leader()
    cluster.servers.kill(at)
    await asyncio.sleep(3)
    cluster.servers.start(at)


async def leader_paused(cluster: Cluster) -> None:
    at = await cluster.leader()
    cluster.servers.pause(at)
    await asyncio.sleep(6)
    cluster.servers.go_on(at)


async def two_servers_killed(cluster: Cluster) -> None:
    at = await cluster.leader()
    both = (at, (at + 1) % 3)
    cluster.servers.kill(*both)
    await asyncio.sleep(2)
    cluster.servers.start(*both)


async def all_servers_killed(cluster: Cluster) -> None:
    cluster.servers.kill()
    cluster.servers.start()


async def leader_and_writer_killed(cluster: Cluster) -> None:
    cluster.servers.kill(at := await cluster.leader())
    node = await cluster.writer()
    cluster.kill(node)
    cluster.servers.start(at)
    await cluster.start(node)


Fault = Callable[[Cluster], Awaitable[None]]
CHEAP: tuple[Fault, ...] = (writer_killed, leader_steps_down, writer_paused)
"""Over in seconds."""
ALL: tuple[Fault, ...] = (
    *CHEAP,
    leader_killed,
    leader_paused,
    two_servers_killed,
    all_servers_killed,
    leader_and_writer_killed,
)
