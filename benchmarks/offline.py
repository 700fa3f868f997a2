"""Measure a device's sync through the gateway beside direct sync, and on a long history beside an empty one.

The gateway is a FastAPI application in uvicorn, and direct sync goes to `landed log serve`. Each is another
process on this machine, with a log of its own. The figures are medians of interleaved rounds.
"""

import argparse
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any
from uuid import uuid4

import httpx
from benchmarks.harness import SETTINGS
from fastapi import FastAPI

from landed import Landed
from landed.aggregates import Event, Store, Value
from landed.log import DeviceQueue, QueueTransaction, connect
from tests.support import postgres

_LOG_URL = "LANDED_BENCH_LOG"


class Till(Value):
    """The takings of a till."""

    cents: int = 0


class Sold(Event, name="sold"):
    """One sale."""

    product: str
    cents: int


def evolve(till: Till, event: Sold) -> Till:
    """Return the takings after a sale."""
    return Till(till.cents + event.cents)


SALE = Sold("espresso", 250)
landed = Landed("bench", caller="anonymous")
store = Store(landed, os.environ.get(_LOG_URL, "memory:"))
tills = store.aggregate("till", Till(), evolve)
gateway = store.offline_gateway(events=[Sold], key=lambda _user, name: tills[name])
app = FastAPI()
app.include_router(gateway.fastapi_router())


@app.get("/count")
async def count_events(name: str) -> int:
    """Return the number of a till's events."""
    return (await store.load(tills[name])).version


@contextmanager
def serve(arguments: str, log_url: str) -> Iterator[int]:
    """Run ``python -m`` with these arguments, and yield the port that replaces ``{port}`` in them."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = [sys.executable, "-m", *arguments.format(port=port, log=log_url).split()]
    environment = {**os.environ, _LOG_URL: log_url}
    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL) as server:
        try:
            while server.poll() is None:
                with socket.socket() as probe:
                    if probe.connect_ex(("127.0.0.1", port)) == 0:
                        break
                time.sleep(0.1)
            yield port
        finally:
            server.terminate()


def time_sync(
    queue: DeviceQueue, to: Any, save: Callable[[QueueTransaction], object], count: int
) -> float:
    """Save events, and return the seconds that their sync takes."""
    queue.save(lambda tx: [save(tx) for _ in range(count)])
    began = time.perf_counter()
    synced = queue.sync(to, timeout=600)
    seconds = time.perf_counter() - began
    if (synced.landed, synced.left) != (count, 0):
        raise SystemExit(f"The sync failed: {synced}")
    return seconds


def compare_backlogs(
    folder: Path, http: httpx.Client, log_url: str, count: int, rounds: int
) -> None:
    """Print the rates at which a backlog of one aggregate syncs."""
    through, direct = [], []
    for _ in range(rounds):
        name = uuid4().hex
        with DeviceQueue.open(folder / f"{name}-1.db", user="anonymous") as queue:
            through.append(time_sync(queue, http, partial(add_sale, name), count))
        with DeviceQueue.open(folder / f"{name}-2.db") as queue:
            direct.append(
                time_sync(queue, partial(connect, log_url), partial(enqueue_sale, name), count)
            )
    rates = count / median(through), count / median(direct)
    print(
        f"{count:,} queued events: {rates[0]:,.0f} per s through the gateway, {rates[1]:,.0f} per s "
        f"directly. Ratio {rates[0] / rates[1]:.2f}"
    )


def compare_histories(folder: Path, http: httpx.Client, history: int, per_write: int) -> None:
    """Print the time of a sync of one event, after this device has written a long history or none."""
    with DeviceQueue.open(
        folder / "history.db", user="anonymous", upload_events_max=per_write
    ) as queue:
        time_sync(queue, http, partial(add_sale, "long"), history)
        if http.get("count", params={"name": "long"}).json() != history:
            raise SystemExit("The history is incomplete.")
        long, empty = [], []
        for _ in range(200):
            long.append(time_sync(queue, http, partial(add_sale, "long"), 1))
            empty.append(time_sync(queue, http, partial(add_sale, uuid4().hex), 1))
    print(
        f"A sync of one event: {median(long) * 1000:.1f} ms after {history:,} events in writes of "
        f"{per_write}, {median(empty) * 1000:.1f} ms after none. Ratio {median(long) / median(empty):.2f}"
    )


def add_sale(name: str, tx: QueueTransaction) -> None:
    """Queue a sale for the gateway."""
    tx.add(name, SALE)


def enqueue_sale(name: str, tx: QueueTransaction) -> None:
    """Queue a sale for direct sync."""
    tx.enqueue(*store.encode(tills[name], SALE))


def main() -> None:
    """Run both comparisons."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.offline",
        description=__doc__,
        epilog="Example: python -m benchmarks.offline --log sqlite --rounds 3",
    )
    parser.add_argument(
        "--log", choices=["postgres", "sqlite"], default="postgres", help="the log's storage"
    )
    parser.add_argument("--events", type=int, default=10_000, help="the size of the backlog")
    parser.add_argument("--rounds", type=int, default=7, help="backlogs for each way of syncing")
    parser.add_argument(
        "--history", type=int, default=100_000, help="the events of the long history"
    )
    parser.add_argument(
        "--per-write", type=int, default=100, help="the events of each of its writes"
    )
    options = parser.parse_args()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        folder.chmod(0o755)  # PostgreSQL does not run as root
        logs = [f"sqlite:///{folder}/log-{number}.db" for number in (1, 2)]
        if options.log == "postgres":
            cluster = stack.enter_context(postgres.cluster(folder, settings=SETTINGS))
            logs = [cluster.landed_url(cluster.create()) for _ in logs]
        uvicorn = "uvicorn benchmarks.offline:app --port {port} --log-level warning"
        log_server = "landed log serve --engine {log} --listen 127.0.0.1:{port}"
        gateway_port = stack.enter_context(serve(uvicorn, logs[0]))
        log_url = f"celeriant://127.0.0.1:{stack.enter_context(serve(log_server, logs[1]))}"
        http = stack.enter_context(
            httpx.Client(base_url=f"http://127.0.0.1:{gateway_port}", timeout=600)
        )
        compare_backlogs(folder, http, log_url, options.events, options.rounds)
        compare_histories(folder, http, options.history, options.per_write)


if __name__ == "__main__":
    main()
