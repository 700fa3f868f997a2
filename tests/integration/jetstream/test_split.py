"""A network split between three machines, each a network namespace with a server and a node.

Needs the right to make them; run by ``make long``.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.conformance.suite.trial import key
from tests.integration.jetstream.faults import LEASE_S, Cluster
from tests.integration.jetstream.test_faults import check, run
from tests.support.jetstream import NatsServers
from tests.support.lines import next_line

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root may make network namespaces"),
]
SPLITS = 3
NUMBER = os.getpid() % 250
"""Keeps the networks of two runs apart."""


def ip(*words: object) -> None:
    subprocess.run(["ip", *map(str, words)], check=True, timeout=60)


@contextmanager
def three_machines() -> Iterator[list[str]]:
    """Their names; the machine ``at`` has the address 10.77.NUMBER.(at + 2), and this process .1."""
    bridge = f"lnd{NUMBER}"
    with ExitStack() as stack:
        ip("link", "add", bridge, "type", "bridge")
        stack.callback(ip, "link", "del", bridge)
        ip("addr", "add", f"10.77.{NUMBER}.1/24", "dev", bridge)
        ip("link", "set", bridge, "up")
        names = []
        for at in range(3):
            name = f"{bridge}m{at}"
            ip("netns", "add", name)
            stack.callback(ip, "netns", "del", name)
            ip("link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
            ip("link", "set", name, "master", bridge, "up")
            ip("-n", name, "addr", "add", f"10.77.{NUMBER}.{at + 2}/24", "dev", "eth0")
            ip("-n", name, "link", "set", "eth0", "up")
            ip("-n", name, "link", "set", "lo", "up")
            names.append(name)
        yield names


class Machines(Cluster):
    def __init__(self, servers: NatsServers, folder: Path, machines: list[str]) -> None:
        super().__init__(servers, folder)
        self.machines = machines
        self.processes: dict[int, subprocess.Popen[str]] = {}
        self.acknowledged_in_isolation: list[str] = []

    def address(self, at: int) -> str:
        return f"{self.servers.hosts[at]}:{self.ports[at]}"

    def command(self, at: int, *words: str) -> list[str]:
        """A Landed node on a machine."""
        return ["ip", "netns", "exec", self.machines[at], sys.executable, "-m", "landed", *words]

    def _start(self, at: int) -> None:
        address = self.address(at)
        words = (
            "log",
            "serve",
            "--engine",
            self.engine(at),
            "--listen",
            address,
            "--advertise",
            address,
        )
        process = subprocess.Popen(
            self.command(at, *words, "--insecure", "--log-format", "none"),
            stdout=subprocess.PIPE,
            text=True,
        )
        self.processes[at] = process
        assert next_line(process).startswith("landed: listening on")

    def kill(self, *numbers: int) -> None:
        for at in numbers:
            if process := self.processes.pop(at, None):
                process.kill()
                process.communicate(timeout=60)


async def writer_cut_off(cluster: Cluster) -> None:
    """Its machine reaches no other one, until another node has written for a while."""
    assert isinstance(cluster, Machines)
    at = await cluster.writer()
    ip("link", "set", cluster.machines[at], "down")
    while await cluster.writer() == at:
        pass
    await asyncio.sleep(2 * LEASE_S)
    requested = cluster.command(at, "log", "read", f"landed://{cluster.address(at)}", str(key(1)))
    alone = await asyncio.to_thread(
        subprocess.run, requested, capture_output=True, text=True, timeout=60, check=False
    )
    cluster.acknowledged_in_isolation.append(f"{alone.returncode} {alone.stdout}")
    ip("link", "set", cluster.machines[at], "up")


async def test_in_a_network_partition_the_majority_keeps_writing_and_the_isolated_leader_stops(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """Guards against two logs after a split, and against stale reads from an isolated writer."""
    with three_machines() as machines:
        servers = NatsServers(
            tmp_path,
            hosts=[f"10.77.{NUMBER}.{at + 2}" for at in range(3)],
            within=[("ip", "netns", "exec", name) for name in machines],
        )
        try:
            servers.start()
            await asyncio.to_thread(servers.wait_ready)
            cluster = Machines(servers, tmp_path, machines)
            callers = await run(cluster, [writer_cut_off] * SPLITS, pause_s=0.05)
            reported = await asyncio.to_thread(check, cluster, callers)
        finally:
            if "connection" in vars(servers):
                servers.connection.close()
            servers.kill()
    assert cluster.acknowledged_in_isolation == ["1 "] * SPLITS
    request.node.user_properties.append(("summary", f"{SPLITS} splits: {reported}"))
