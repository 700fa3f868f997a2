"""Measure a device's sync through the gateway: a backlog, and a long history beside an empty one.

The gateway is a FastAPI application in uvicorn, in another process on this machine. The figures are medians.
"""

import argparse
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from uuid import uuid4

import httpx
from benchmarks.harness import SETTINGS
from fastapi import FastAPI

from landed import Landed
from landed.aggregates import Event, Store, Value
from landed.log import DeviceQueue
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
gateway = store.offline_gateway(
    events=[Sold], key=lambda _user, name: tills[name], check=lambda *_: None
)
app = FastAPI()
app.include_router(gateway.fastapi_router())


@app.get("/count")
async def count_events(name: str) -> int:
    """Return the number of a till's events."""
    return (await store.load(tills[name])).version


@contextmanager
def serve(log_url: str) -> Iterator[int]:
    """Run the gateway on a log, and yield its port."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = [sys.executable, "-m", "uvicorn", "benchmarks.offline:app"]
    command += ["--port", str(port), "--log-level", "warning"]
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


def time_sync(queue: DeviceQueue, http: httpx.Client, name: str, count: int) -> float:
    """Save sales of one till, and return the seconds that their sync takes."""
    queue.save(lambda tx: [tx.add(name, SALE) for _ in range(count)])
    began = time.perf_counter()
    synced = queue.sync(http, timeout=600)
    seconds = time.perf_counter() - began
    if (synced.landed, synced.left) != (count, 0):
        raise SystemExit(f"The sync failed: {synced}")
    return seconds


def measure_backlog(folder: Path, http: httpx.Client, count: int, rounds: int) -> None:
    """Print the rate at which a backlog of one aggregate syncs."""
    seconds = []
    for _ in range(rounds):
        name = uuid4().hex
        with DeviceQueue.open(folder / f"{name}.db", user="anonymous") as queue:
            seconds.append(time_sync(queue, http, name, count))
    print(f"{count:,} queued events: {count / median(seconds):,.0f} per s")


def compare_histories(folder: Path, http: httpx.Client, history: int, per_write: int) -> None:
    """Print the time of a sync of one event, after this device has written a long history or none."""
    with DeviceQueue.open(
        folder / "history.db", user="anonymous", upload_events_max=per_write
    ) as queue:
        time_sync(queue, http, "long", history)
        if http.get("count", params={"name": "long"}).json() != history:
            raise SystemExit("The history is incomplete.")
        long, empty = [], []
        for _ in range(200):
            long.append(time_sync(queue, http, "long", 1))
            empty.append(time_sync(queue, http, uuid4().hex, 1))
    print(
        f"A sync of one event: {median(long) * 1000:.1f} ms after {history:,} events in writes of "
        f"{per_write}, {median(empty) * 1000:.1f} ms after none. Ratio {median(long) / median(empty):.2f}"
    )


def main() -> None:
    """Run both measurements."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.offline",
        description=__doc__,
        epilog="Example: python -m benchmarks.offline --log sqlite --rounds 3",
    )
    parser.add_argument(
        "--log", choices=["postgres", "sqlite"], default="postgres", help="the log's storage"
    )
    parser.add_argument("--events", type=int, default=10_000, help="the size of the backlog")
    parser.add_argument("--rounds", type=int, default=7, help="the number of backlogs")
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
        log_url = f"sqlite:///{folder}/log.db"
        if options.log == "postgres":
            cluster = stack.enter_context(postgres.cluster(folder, settings=SETTINGS))
            log_url = cluster.landed_url(cluster.create())
        gateway_port = stack.enter_context(serve(log_url))
        http = stack.enter_context(
            httpx.Client(base_url=f"http://127.0.0.1:{gateway_port}", timeout=600)
        )
        measure_backlog(folder, http, options.events, options.rounds)
        compare_histories(folder, http, options.history, options.per_write)


if __name__ == "__main__":
    main()
