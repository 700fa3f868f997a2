"""Power cuts on all servers at once: each keeps its files on a disk image, and what it did not flush is gone.

Needs the right to mount; run by ``make long``.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from landed._internal.errors import LandedError
from landed.log.model import Appended
from tests.conformance.suite import EngineUnderTest
from tests.conformance.suite.trial import key, write
from tests.integration.jetstream.one_node import store_on, writing
from tests.support.jetstream import NatsServers

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root may mount disk images"),
]
CUTS = 3
WRITERS = 8
DISK_BYTES = 300 << 20


def command(*words: object) -> None:
    subprocess.run(
        [str(word) for word in words], check=True, timeout=120, stdout=subprocess.DEVNULL
    )


class Disk:
    """A file system in a file, mounted where a server keeps its streams."""

    def __init__(self, image: Path, at: Path) -> None:
        self.image, self.at = image, at
        at.mkdir()
        with image.open("wb") as file:
            file.truncate(DISK_BYTES)
        command("mkfs.ext4", "-q", "-E", "lazy_itable_init=0", image)
        self.mount()

    def mount(self) -> None:
        command("mount", "-o", "loop", self.image, self.at)

    def copy(self) -> None:
        """What would be left if the power went now: the device, without the system's cache over it."""
        command("cp", "--sparse=always", self.image, f"{self.image}.cut")

    def go_back(self) -> None:
        command("umount", self.at)
        Path(f"{self.image}.cut").replace(self.image)
        self.mount()


@contextmanager
def on_disks(folder: Path, sync: str) -> Iterator[tuple[NatsServers, list[Disk]]]:
    servers = NatsServers(folder, sync=sync)
    disks: list[Disk] = []
    try:
        disks += [Disk(folder / f"{at}.img", servers.store(at)) for at in range(3)]
        servers.start()
        servers.wait_ready()
        yield servers, disks
    finally:
        if "connection" in vars(servers):
            servers.connection.close()
        servers.kill()
        for disk in disks:
            command("umount", disk.at)


def cut_the_power(servers: NatsServers, disks: list[Disk]) -> None:
    servers.pause()
    for disk in disks:
        disk.copy()
    servers.kill()
    for disk in disks:
        disk.go_back()
    servers.start()
    servers.wait_ready()


async def write_until(
    trial: EngineUnderTest,
    number: int,
    seq: int,
    reported: set[tuple[int, int]],
    end: asyncio.Event,
) -> None:
    while not end.is_set() and isinstance(await trial.ask(write(key(number), seq)), Appended):
        reported.add((number, seq))
        seq += 1


async def after_cuts(folder: Path, sync: str, request: pytest.FixtureRequest) -> int:
    """How many of the writes that were acknowledged are gone after several power cuts."""
    reported: set[tuple[int, int]] = set()
    with on_disks(folder, sync) as (servers, disks):
        for cut in range(CUTS):
            trial = await writing(store_on(servers, "orders", folder / f"{cut}.db"))
            end = asyncio.Event()
            async with asyncio.TaskGroup() as group:
                for number in range(WRITERS):
                    group.create_task(write_until(trial, number, 1 + 100_000 * cut, reported, end))
                await asyncio.sleep(2)
                await asyncio.to_thread(cut_the_power, servers, disks)
                await asyncio.sleep(2)
                end.set()
            with suppress(LandedError):
                await trial.close()
        last = await writing(store_on(servers, "orders", folder / "last.db"))
        found = {
            (entry.key.id.int, event.client_seq)
            for entry in await last.entries()
            if entry.batch
            for event in entry.batch.events
        }
        await last.close()
    assert len(reported) > 100
    lost = len(reported - found)
    request.node.user_properties.append(
        ("summary", f"{lost} of {len(reported)} acknowledged are lost")
    )
    return lost


async def test_a_power_cut_on_all_servers_loses_nothing_that_was_acknowledged(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """Guards against an acknowledgement that comes before the flush."""
    assert await after_cuts(tmp_path, "always", request) == 0


async def test_default_nats_fsync_settings_lose_acknowledged_writes_in_a_power_cut(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    """Shows that the test above can fail, and why such servers are rejected."""
    assert await after_cuts(tmp_path, "", request) > 0
