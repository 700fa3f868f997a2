"""The standalone worker between two real destinations, with an async handler and with one on Django."""

import asyncio
import json
import os
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

import pytest

from tests.support import forked
from tests.support.broker_peers import cloudevent, peer_of

ROOT = Path(__file__).parents[3]
COMMANDS = {
    "example": ["landed", "worker", "warehouse:landed", "--once"],
    "django": ["tests.system.brokers.django_service"],
}


@pytest.mark.parametrize("application", list(COMMANDS))
async def test_the_example_stock_worker_handles_a_duplicated_order_message_once(
    broker, name, tmp_path, application
):
    with closing(sqlite3.connect(tmp_path / "stock.sqlite")) as conn:
        conn.executescript(
            "CREATE TABLE items (sku text PRIMARY KEY, reserved int); INSERT INTO items VALUES ('tea', 0)"
        )
    environ = {
        **os.environ,
        "ORDERS_URL": broker.inbox_url(name),
        "STOCK_URL": broker.url(name + "out"),
        "PYTHONPATH": os.pathsep.join([str(ROOT), str(ROOT / "examples/brokers")]),
    }
    command = [sys.executable, "-m", *COMMANDS[application]]
    async with peer_of(broker) as peer:
        await peer.create(name)
        await peer.create(name + "out")
        orders = [
            cloudevent(str(n), "order.placed", {"sku": "tea", "count": n}, "k")
            for n in (1, 2, 1, 4)
        ]
        await peer.send(name, *orders)
        ran = await asyncio.to_thread(forked.run, command, cwd=tmp_path, env=environ, timeout=120)
        assert ran.returncode == 0, ran.stderr
        assert "Unclosed" not in ran.stderr
        published = await peer.read_all(name + "out")
    assert [json.loads(one.body)["data"]["reserved"] for one in published] == [1, 3, 7]
