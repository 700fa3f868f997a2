"""(p) The log on JetStream beside the same log on SQLite, and on PostgreSQL with a synchronous standby.

Three NATS servers, the standby's pair and the files lie on the disk that is measured, and every side flushes
before it answers. All of them share this machine's cores, which they would not in production.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple
from uuid import UUID, uuid4

from benchmarks.bench_engine import check
from benchmarks.report import Figure, Plan, Report, interleaved, per_s, ratios
from benchmarks.workload import CLIENT, PAYLOAD, Aggregates, calm_collector

from landed import connect
from landed._internal.clock import SystemClock
from landed._internal.errors import LandedError
from landed.log.ids import AggregateKey
from landed.log.limits import Limits
from landed.log.model import ANY, Event, Write
from landed.log.postgres.dsn import parse_dsn
from landed.log.storage.group_commit.writer import GroupCommitWriter
from landed.log.storage.interface import Engine, submit_all
from landed.log.storage.jetstream import fit_limits
from landed.log.storage.jetstream.address import StreamAddress, parse_address
from landed.log.storage.jetstream.snapshot_writer import make_snapshot
from landed.log.storage.jetstream.store import JetStreamStore
from landed.log.storage.jetstream.stream import Snapshots
from landed.log.storage.postgres import OPTIONS, open_postgres
from landed.log.storage.sqlite import open_sqlite
from tests.integration.fleet.servers import Pair, ground
from tests.integration.jetstream.faults import LEASE_S, Cluster
from tests.support.jetstream import NatsServers, nats_servers

AGGREGATES: Final = 4_096
KEY: Final = AggregateKey(UUID(int=1), UUID(int=2), UUID(int=3))
EVENTS: Final = 1_000_000
"""Of the log that is opened and copied."""


class Shape(NamedTuple):
    in_flight: int
    commits: int
    against_sqlite: float
    against_standby: float | None


SHAPES: Final = (Shape(64, 40, 0.7, 2), Shape(1, 200, 0.4, None))


def steps(plan: Plan) -> int:
    """How far the bar moves."""
    return plan.rounds * (len(SHAPES) + 2) + 1


def run(plan: Plan, report: Report) -> None:
    """Measure, and add to the report."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="landed-bench-")))
        folder.chmod(0o755)  # PostgreSQL is another user
        servers = stack.enter_context(nats_servers(folder))
        stack.enter_context(calm_collector())
        runner = stack.enter_context(asyncio.Runner())
        _rates(plan, report, runner, servers, folder)
        _openings(plan, report, runner, servers, folder)
        report.doing("jetstream: the writer is killed")
        pauses = []
        for at in range(plan.rounds):
            (nodes := folder / f"nodes-{at}").mkdir()
            pauses.append(runner.run(_pause(servers, nodes)))
            report.step()
        report.add(
            Figure(
                bench="jetstream",
                subject="seconds without a write after the writer is killed, above a lease",
                rounds=tuple(pause - LEASE_S for pause in pauses),
                unit="s",
                measured=f"{max(pauses):.1f} s at most",
                against=f"a lease of {LEASE_S:.0f} s",
                target=1,
                is_more_better=False,
            )
        )


def _address(servers: NatsServers, name: str, file: Path) -> StreamAddress:
    return parse_address(servers.address(name), {"file": file})


async def _on_jetstream(servers: NatsServers, address: StreamAddress) -> GroupCommitWriter:
    limits = fit_limits(Limits(), servers.connection.payload_max)
    store = JetStreamStore(servers.connection, address, limits=limits)
    writer = GroupCommitWriter(store, limits=limits, clock=SystemClock())
    await writer.open()
    return writer


# --- rates


class Side:
    """An engine with warm aggregates."""

    def __init__(self, runner: asyncio.Runner, engine: Engine) -> None:
        self._runner = runner
        self.engine = engine
        self.aggregates = Aggregates(AGGREGATES)
        for first in range(0, AGGREGATES, 512):
            self._send([self.aggregates.write(at) for at in range(first, first + 512)])

    def _send(self, writes: list[Write]) -> None:
        async def sent() -> None:
            check(await submit_all(self.engine, writes))

        self._runner.run(sent())

    def rate(self, in_flight: int, commits: int) -> float:
        batches = [self.aggregates.some(in_flight) for _ in range(commits)]
        began = time.perf_counter()
        for batch in batches:
            self._send(batch)
        return in_flight * commits / (time.perf_counter() - began)


def _rates(
    plan: Plan, report: Report, runner: asyncio.Runner, servers: NatsServers, folder: Path
) -> None:
    report.doing("jetstream: warming aggregates")
    with ground(folder) as home:
        pair = Pair(home, is_strict=True)
        url = f"postgresql://postgres@{pair.hosts}/postgres"
        limits, clock = Limits(), SystemClock()
        address = _address(servers, servers.new_name(), folder / "rates.db")
        openings = {
            "jetstream": _on_jetstream(servers, address),
            "sqlite": open_sqlite(folder / "beside.db", limits=limits, clock=clock),
            "standby": open_postgres(parse_dsn(url, own=OPTIONS), limits=limits, clock=clock),
        }
        sides = {name: Side(runner, runner.run(opening)) for name, opening in openings.items()}
        try:
            for shape in SHAPES:
                _beside(plan, report, shape, sides)
        finally:
            for side in sides.values():
                runner.run(side.engine.close())
            pair.primary.stop()
            pair.standby.stop()


def _beside(plan: Plan, report: Report, shape: Shape, sides: dict[str, Side]) -> None:
    report.doing(f"jetstream: {shape.in_flight} in flight")
    commits = max(5, shape.commits // (5 if plan.is_quick else 1))
    subjects: dict[str, Callable[[], float]] = {
        name: partial(side.rate, shape.in_flight, commits) for name, side in sides.items()
    }
    found = interleaved(plan.rounds, subjects, after=report.step)
    for name, other, target in (
        ("sqlite", "one file on SQLite", shape.against_sqlite),
        ("standby", "PostgreSQL with a synchronous standby", shape.against_standby),
    ):
        report.add(
            Figure(
                bench="jetstream",
                subject=f"{shape.in_flight} in flight, against {other}",
                rounds=ratios(found["jetstream"], found[name]),
                unit="x",
                measured=per_s(found["jetstream"]),
                against=per_s(found[name]),
                target=target,
            )
        )


# --- openings


def _openings(
    plan: Plan, report: Report, runner: asyncio.Runner, servers: NatsServers, folder: Path
) -> None:
    report.doing("jetstream: filling a log")
    file = folder / "large.db"
    address = _address(servers, servers.new_name(), file)
    side = Side(runner, runner.run(_on_jetstream(servers, address)))
    events = EVENTS // (50 if plan.is_quick else 1)
    for _ in range(events // 2_048):
        side.rate(2_048, 1)
    runner.run(side.engine.close())
    snapshot = make_snapshot(servers.connection, address)
    report.step()
    snapshots = Snapshots(servers.connection, address.name)
    found: dict[str, list[float]] = {"open": [], "fetch": [], "copy": []}
    for _ in range(plan.rounds):
        found["open"].append(_seconds(lambda: runner.run(_opened(servers, address))))
        found["fetch"].append(_seconds(lambda: snapshots.fetch(snapshot, folder / "new.db")))
        found["copy"].append(_seconds(lambda: _copied(file, folder / "copy.db")))
        report.step()
    report.add(
        Figure(
            bench="jetstream",
            subject=f"seconds to open a node that has its file, {events:,} events",
            rounds=tuple(found["open"]),
            unit="s",
            measured=f"{file.stat().st_size >> 20} MiB",
            target=1,
            is_more_better=False,
        )
    )
    report.add(
        Figure(
            bench="jetstream",
            subject="a snapshot fetched and flushed, against copying the file and flushing it",
            rounds=ratios(found["fetch"], found["copy"]),
            unit="x",
            measured=f"{min(found['fetch']):.2f} s",
            against=f"{min(found['copy']):.2f} s",
            target=3,
            is_more_better=False,
        )
    )


def _seconds(work: Callable[[], object]) -> float:
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


async def _opened(servers: NatsServers, address: StreamAddress) -> None:
    await (await _on_jetstream(servers, address)).close()


def _copied(file: Path, target: Path) -> None:
    shutil.copyfile(file, target)
    with target.open("rb+") as copy:
        os.fsync(copy.fileno())


# --- a failover


async def _pause(servers: NatsServers, folder: Path) -> float:
    """Seconds from the moment at which the writer is killed to the next write that lands."""
    cluster = Cluster(servers, folder)
    await cluster.start(0, 1, 2)
    log = await connect(cluster.url, breaker_cooldown_s=0.1)
    seqs = count(1)

    async def written() -> None:
        while True:
            event = Event.new(1, PAYLOAD, client_seq=next(seqs), event_id=uuid4())
            try:
                await log.write(Write.to(KEY, [event], client_id=CLIENT, expected_version=ANY))
            except LandedError:
                await asyncio.sleep(0.01)
            else:
                return

    try:
        async with asyncio.timeout(120):
            await written()
            writer = await cluster.writer()
            cluster.kill(writer)
            began = time.perf_counter()
            await written()
            return time.perf_counter() - began
    finally:
        await log.close()
        cluster.kill(0, 1, 2)
