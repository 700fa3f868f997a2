"""What strangers, encryption and watchers cost those who write.

Processor time of the server for one write, all its threads, where that says it: it moves less with the machine's load
than a rate does. Beside a greedy caller a neighbour has one write outstanding, each on the disk before its answer.
"""

from __future__ import annotations

import argparse
import asyncio
import base64
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final
from uuid import UUID

from benchmarks.bench_server import LOOPS, Process, Rate, drive, run_on, started
from benchmarks.report import Figure, Plan, Report, interleaved, ratios
from benchmarks.workload import PAYLOAD

import landed
from landed._internal.sockets import client_context
from landed.log.ids import AggregateKey, ClientId
from landed.log.limits import EVENTS_MAX
from landed.log.model import Event, Read, ReadFilters, Write
from landed.log.server.access import hashed
from tests.support.certificates import Authority

WATCHERS: Final = 1_000
CLIENT: Final = ClientId(UUID(int=7))
GREED: Final = {
    "writes of 16,384 events": (8, lambda n: _write(n, EVENTS_MAX)),
    "256 small writes at a time": (256, lambda n: _write(n, 1)),
    "reads that find nothing": (8, lambda _: Read(_key(0), ReadFilters(1, include_types=(99,)))),
}
"""What a caller may do: how many at a time, and what."""


def steps(plan: Plan) -> int:
    """How far the bar moves."""
    return plan.rounds * (2 + len(GREED))


def run(plan: Plan, report: Report) -> None:
    """Measure, and add to the report."""
    seconds = 0.4 if plan.is_quick else 1.0
    numbers = iter(range(1, 1_000_000))
    authority = Authority(plan.folder)
    certificate = str(authority.issue("log.example"))
    guard = ["--tls-cert", certificate, "--tls-key", certificate]
    tls = client_context(ca=authority.ca)
    callers = plan.folder / "callers.toml"
    callers.write_text("".join(_lines(name) for name in ("greedy", "modest")))

    def cost(process: Process, into: list[Rate], **how: Any) -> float:
        driving = drive(process, 64, 1, seconds=seconds, number=next(numbers), **how)
        into.append(run_on(LOOPS[0], driving))
        return into[-1].cpu_us

    with ExitStack() as stack:
        plain = stack.enter_context(_serving(plan.folder, "plain"))
        hidden = stack.enter_context(_serving(plan.folder, "tls", *guard))
        known = stack.enter_context(
            _serving(plan.folder, "callers", *guard, "--callers", str(callers))
        )

        def watched() -> float:
            with _beside("--watch", f"landed://127.0.0.1:{plain.port}"):
                return cost(plain, [])

        report.doing("network: encryption")
        found = interleaved(
            plan.rounds,
            {"plain": partial(cost, plain, []), "tls": partial(cost, hidden, [], tls=tls)},
            after=report.step,
        )
        _add(report, "processor time of a write over TLS, against one in the clear", found, 1.25)
        report.doing("network: watchers")
        found = interleaved(
            plan.rounds, {"alone": partial(cost, plain, []), "watched": watched}, after=report.step
        )
        _add(report, f"the same while {WATCHERS:,} aggregates are watched", found, 1.2)

        url = f"landed+tls://127.0.0.1:{known.port}"
        ca = str(authority.ca)
        asyncio.run(_fill(url, ca))

        def neighbour(greed: str = "") -> float:
            with _beside("--greed", url, ca, greed) if greed else ExitStack():
                return asyncio.run(_rate(url, ca, 2 * seconds))

        for greed in GREED:
            report.doing(f"network: beside {greed}")
            subjects = {"alone": neighbour, "beside": partial(neighbour, greed)}
            found = interleaved(plan.rounds, subjects, after=report.step)
            _add(report, f"writes beside a caller with {greed}", found, 0.5, is_more_better=True)


def _add(
    report: Report,
    subject: str,
    found: dict[str, list[float]],
    target: float,
    *,
    is_more_better: bool = False,
) -> None:
    base, measured = found.values()
    unit = "/s" if is_more_better else " us cpu"
    report.add(
        Figure(
            bench="network",
            subject=subject,
            rounds=ratios(measured, base),
            unit="x",
            measured=f"{sorted(measured)[len(measured) // 2]:,.0f}{unit}",
            against=f"{sorted(base)[len(base) // 2]:,.0f}{unit}",
            target=target,
            is_more_better=is_more_better,
        )
    )


@contextmanager
def _serving(folder: Path, name: str, *flags: str) -> Iterator[Process]:
    serve = [sys.executable, "-m", "landed", "log", "serve", "--listen", "127.0.0.1:0"]
    serve += ["--log-format", "none", "--engine", f"sqlite:///{folder}/network-{name}.sqlite"]
    with started([*serve, *flags]) as process:
        yield process


@contextmanager
def _beside(*arguments: str) -> Iterator[None]:
    """Run this file as another program, from its first line of output to the end of the block."""
    # As if it had a machine of its own: it leaves the processors to the server.
    command = ["nice", "-n", "19", sys.executable, "-m", "benchmarks.bench_network", *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        yield
        process.kill()


def _lines(name: str) -> str:
    return f"[{name}]\nkey = '{hashed(_secret(name))}'\nclient_id = 'any'\n"


def _secret(name: str) -> bytes:
    return name.encode().ljust(32, b"-")


def _key(number: int) -> AggregateKey:
    return AggregateKey(UUID(int=1), UUID(int=2), UUID(int=number))


def _write(number: int, events: int) -> Write:
    few = [Event.new(1, PAYLOAD if events == 1 else b"", client_seq=0, event_id=None)] * events
    return Write.to(
        _key(number), few, client_id=CLIENT, expected_version=None, enforce_sequence=False
    )


async def _connected(url: str, ca: str, name: str) -> landed.log.Log:
    return await landed.connect(url, tls_ca=ca, api_key=base64.b64encode(_secret(name)).decode())


async def _fill(url: str, ca: str) -> None:
    """An aggregate that takes long to read."""
    async with await _connected(url, ca, "greedy") as log:
        for _ in range(80):
            await asyncio.gather(*[log.write(_write(0, 1)) for _ in range(200)])


async def _rate(url: str, ca: str, seconds: float) -> float:
    async with await _connected(url, ca, "modest") as log:
        await log.write(_write(1, 1))
        began, count = time.perf_counter(), 0
        while time.perf_counter() - began < seconds:
            await log.write(_write(1, 1))
            count += 1
        return count / (time.perf_counter() - began)


async def _be_greedy(url: str, ca: str, greed: str) -> None:
    at_once, ask = GREED[greed]
    async with await _connected(url, ca, "greedy") as log:

        async def forever(number: int) -> None:
            while True:
                asked = ask(number)
                await (log.write(asked) if isinstance(asked, Write) else log.read(asked))

        print("greedy", flush=True)
        await asyncio.gather(*map(forever, range(10, 10 + at_once)))


async def _watch(url: str) -> None:
    async with await landed.connect(url) as log:

        async def follow(batches: AsyncIterator[Any]) -> None:
            async for _ in batches:
                pass

        async with asyncio.TaskGroup() as watching:
            for number in range(WATCHERS):
                watching.create_task(follow(log.watch(_key(10**9 + number))))
            await asyncio.sleep(2)  # each reads its aggregate first
            print("watching", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--watch", metavar="URL")
    parser.add_argument("--greed", nargs=3, metavar=("URL", "CA", "WHAT"))
    options = parser.parse_args()
    asyncio.run(_watch(options.watch) if options.watch else _be_greedy(*options.greed))
