"""What an operator does: look at a log on JetStream, and move logs there and back."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from landed._internal.clock import SystemClock
from landed.cli.app import run
from landed.log.limits import Limits
from landed.log.storage.sqlite import open_sqlite
from tests.conformance.suite import EngineUnderTest
from tests.conformance.suite.trial import key, write
from tests.integration.jetstream.one_node import store_on, writing
from tests.integration.jetstream.test_nodes import start, until_writes
from tests.support.jetstream import NatsServers


async def on_sqlite(file: Path) -> EngineUnderTest:
    trial = EngineUnderTest(
        lambda limits: open_sqlite(file, limits=limits, clock=SystemClock()), Limits()
    )
    await trial.start()
    return trial


async def test_log_copy_moves_a_sqlite_log_to_jetstream_and_back_with_its_feed_intact(
    nats_cluster: NatsServers, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Guards against a step up that costs the history, or that cannot be taken back."""
    name = nats_cluster.new_name()
    there = f"nats:{nats_cluster.address(name)}?monitor={nats_cluster.monitor}"
    old = await on_sqlite(tmp_path / "old.db")
    for seq in (1, 2, 3):
        await old.land(write(key(), seq))
    await old.land(write(key(2), 1))
    await old.delete(key(2), recreate=True, go_on=True)
    feed = await old.entries()
    await old.close()

    assert (
        run(["log", "copy", f"sqlite:///{tmp_path}/old.db", f"{there}&file={tmp_path}/1.db"]) == 0
    )
    first = await writing(store_on(nats_cluster, name, tmp_path / "1.db"))
    assert await first.entries() == feed
    assert await first.land(write(key(), 4)) == 4
    await first.close()
    second = await writing(store_on(nats_cluster, name, tmp_path / "2.db"))
    assert await second.land(write(key(2), 2)) == 2
    feed = await second.entries()
    await second.close()

    assert (
        run(["log", "copy", f"{there}&file={tmp_path}/3.db", f"sqlite:///{tmp_path}/new.db"]) == 0
    )
    new = await on_sqlite(tmp_path / "new.db")
    assert await new.entries() == feed
    await new.close()
    capsys.readouterr()
    assert (
        run(["log", "copy", f"sqlite:///{tmp_path}/new.db", f"{there}&file={tmp_path}/4.db"]) == 2
    )
    assert "a copy never overwrites a log" in capsys.readouterr().err


async def test_doctor_reports_the_log_leader_and_the_nats_fsync_settings(
    nats_cluster: NatsServers, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Guards against a fault of the servers that shows when it is too late."""
    name = nats_cluster.new_name()
    url = f"nats:{nats_cluster.address(name)}?monitor={nats_cluster.monitor}"
    assert run(["doctor", "--log", url]) == 1
    assert f"fault: Stream {name} does not exist" in capsys.readouterr().out
    node = await start(nats_cluster, name, tmp_path / "1.db")
    await until_writes(node)
    assert run(["doctor", "--log", url, "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert list(found["flushes"].values()) == [True] * 3
    assert [(each["address"], each["writes"]) for each in found["nodes"]] == [(node.address, True)]
    await node.close()
