"""What happens in a row: a cold start under a burst, a quiet period, broken bodies, recycling under load, and a stop."""

from __future__ import annotations

import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import psutil

from tests.support.postgres import in_memory
from tests.system.deployment.servers import Machine
from tests.system.hosting import oracle
from tests.system.hosting.bodies import send_bodies
from tests.system.hosting.deployment import ROOT, Deployment, is_alive
from tests.system.hosting.rows import Row
from tests.system.hosting.traffic import BUSY, CLIENTS, PATIENCE_S, Traffic

LOGS = ROOT / "build/hosting"
BURST_ROUNDS = 12
IDLE_S = 20
SAMPLE_S = 0.05


@dataclass
class Report:
    """One line of the table."""

    row: Row
    requests: int = 0
    busy: int = 0
    """Responses with the status 503."""
    dropped: int = 0
    """Connections that were closed without a response."""
    chunked: str = "-"
    """Whether a chunked webhook was handled ``whole``, or ``rejected``."""
    peak: Counter[str] = field(default_factory=Counter)
    idle: Counter[str] | None = None
    stop_s: float | None = None
    failures: list[str] = field(default_factory=list)


def run_row(row: Row, *, only_count: bool) -> Report:
    """Run the scenario. With ``only_count``, end it once the idle connections are counted."""
    report = Report(row)
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="host-", dir=in_memory()))
        machine = Machine(Path(folder), stack)
        log = LOGS / f"{row.name.replace(' ', '-')}.log"
        stack.callback(lambda: log.write_text(machine.logs()))
        deployment = Deployment(machine, row)
        traffic = Traffic(deployment)
        try:
            start_under_burst(deployment, traffic, report)
            if deployment.postgres:
                report.idle = count_idle_connections(deployment)
            if not only_count:
                report.chunked = send_bodies(deployment, traffic)
                recycle_under_load(deployment, traffic)
                wait_for_background_work(deployment, traffic)
                report.failures += [f"incident: {text}" for text in traffic.list_incidents()]
                names = [name for name in ("web", "worker") if name in deployment.processes]
                report.stop_s = max(deployment.stop(name) for name in names)
        except AssertionError as error:
            report.failures.append(str(error))
        report.requests = len(traffic.exchanges)
        report.busy = sum(exchange.status == BUSY for exchange in traffic.exchanges)
        report.dropped = sum(exchange.status is None for exchange in traffic.exchanges)
        report.failures += oracle.check_responses(traffic.exchanges)
        report.failures += oracle.check_consequences(deployment, traffic.exchanges)
        report.failures += oracle.check_versions(traffic.list_top_ups())
        report.failures += oracle.check_logs(deployment)
        report.failures += oracle.check_journal_mode(deployment)
    return report


def start_under_burst(deployment: Deployment, traffic: Traffic, report: Report) -> None:
    with record_peak(deployment, report.peak):
        deployment.start()
        traffic.send_first_requests()
        traffic.send_burst(BURST_ROUNDS)
        reach_processes(traffic, deployment.row.processes)
        write_from_every_process(deployment, traffic)
        wait_for_background_work(deployment, traffic)


def recycle_under_load(deployment: Deployment, traffic: Traffic) -> None:
    old = [psutil.Process(pid) for pid in traffic.list_responding_processes()]
    traffic.send_burst(2)  # reopens the connections that were closed as idle
    traffic.phase = "recycling"
    with ThreadPoolExecutor(1) as background:
        sent_before = len(traffic.exchanges)
        burst = background.submit(traffic.send_burst, 3)
        while len(traffic.exchanges) < sent_before + CLIENTS and not burst.done():
            threading.Event().wait(0.005)
        deployment.recycle(old)
        burst.result()
    for _ in repeat_while(lambda: any(map(is_alive, old)), "A recycled process still ran"):
        traffic.send_burst(1)
    traffic.phase = "running"
    reach_processes(traffic, 2 * len(old))
    write_from_every_process(deployment, traffic)
    traffic.send_burst(2)


def reach_processes(traffic: Traffic, count: int) -> None:
    """Send requests until ``count`` processes have responded since the start, and require no others."""
    list_processes = traffic.list_responding_processes
    for _ in repeat_while(lambda: len(list_processes()) < count, "A process had not responded"):
        traffic.ask_for_process_ids()
    assert len(list_processes()) == count, "The server replaced a process without being told to."


def write_from_every_process(deployment: Deployment, traffic: Traffic) -> None:
    """Send commands until every process that has responded has also committed an event."""

    def list_others() -> set[int]:
        writers = {top_up["writer"] for top_up in traffic.list_top_ups()}
        return traffic.list_responding_processes() - writers

    if deployment.row.has_aggregates:
        for _ in repeat_while(list_others, "A process had not written to the log"):
            traffic.send_top_ups()


def repeat_while(condition: Callable[[], object], failure: str) -> Iterator[None]:
    deadline = time.monotonic() + PATIENCE_S
    while condition():
        assert time.monotonic() < deadline, f"{failure} after {PATIENCE_S} s."
        threading.Event().wait(0.5)  # leaves the processor to the processes that are awaited
        yield


def wait_for_background_work(deployment: Deployment, traffic: Traffic) -> None:
    list_missing = partial(oracle.list_missing, deployment, traffic.exchanges)
    for _ in repeat_while(list_missing, "Work was still missing"):
        deployment.check_running()


@contextmanager
def record_peak(deployment: Deployment, peak: Counter[str]) -> Iterator[None]:
    finished = threading.Event()

    def sample() -> None:
        while not finished.wait(SAMPLE_S):
            for name, connections in deployment.count_connections().items():
                peak[name] = max(peak[name], connections)

    with ThreadPoolExecutor(1) as background:
        sampling = background.submit(sample)
        try:
            yield
        finally:
            finished.set()
        sampling.result()


def count_idle_connections(deployment: Deployment) -> Counter[str]:
    """Return the most connections that are open during one second, after a time without requests."""
    idle = Counter()
    threading.Event().wait(IDLE_S)
    with record_peak(deployment, idle):
        threading.Event().wait(1)
    return idle
