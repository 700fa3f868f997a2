"""Run a service on a Patroni cluster, disturb the cluster, and count what each step costs."""

from __future__ import annotations

import argparse
import shutil
import signal
import sys
import tempfile
import threading
import time
from contextlib import ExitStack
from pathlib import Path

from tests.system.cluster.oracle import EFFECTS
from tests.system.cluster.servers import Cluster, list_missing
from tests.system.cluster.service import Service
from tests.system.cluster.steps import STEPS, for_each
from tests.system.deployment.servers import Machine

LOGS = Path("build/cluster").resolve()
SERVICES = ("haproxy-asyncpg", "multihost-psycopg", "haproxy-psycopg", "multihost-asyncpg")
COLUMNS = ("requests", "500s", "wrong", "stranded", "incidents", "pages", "resumed")
RESUME_S = 15
STRANDED_AFTER_S = 240
"""It includes the minute before a page."""


def print_row(step: str, service: str, *cells: object, verdict: str = "") -> None:
    print(f"{step:<24}{service:<18}", *(f"{cell:>9}" for cell in cells), "", verdict, flush=True)


class Report:
    """The outcome of one step for one service. Create it before the step."""

    def __init__(self, name: str, service: Service) -> None:
        self.name, self.step, self.service = name, STEPS[name], service
        self.started_at = time.monotonic()
        self.earlier_refs = set(service.clients.responses)
        self.earlier_incidents = service.count_incidents()
        service.clients.statuses.clear()
        # Each step stands for another day, so the hourly limit of pages must not carry over.
        service.query("UPDATE landed.landed_page_groups SET quiet_until = 0")

    def list_pages(self) -> list[str]:
        return [
            call.ref for call in self.service.provider.list_calls("page", since=self.started_at)
        ]

    def settle(self) -> None:
        """Wait until the work has finished. The operator acts only after an expected page."""
        deadline = time.monotonic() + STRANDED_AFTER_S
        while time.monotonic() < deadline:
            wrong, unfinished = self.service.audit()
            if self.step.expects == "pages" and self.service.list_incidents():
                if self.list_pages():
                    began_at = time.monotonic()
                    self.service.follow_runbook()
                    deadline += time.monotonic() - began_at  # it starts a process for each effect
            elif wrong or not unfinished:
                return
            threading.Event().wait(1)

    def finish(self, promoted_at: float) -> bool:
        """Print a row, and return whether the step ended as expected."""
        service, clients = self.service, self.service.clients
        self.settle()
        refs = clients.responses.keys() - self.earlier_refs
        changed = [ref for ref in refs if clients.send(ref) != clients.responses[ref]]
        wrong, stranded = service.audit()
        wrong |= {f"a retry of {ref} got another response" for ref in changed}
        incidents, pages = service.count_incidents() - self.earlier_incidents, self.list_pages()
        failures = [*sorted(wrong), *(f"{work} is stranded" for work in sorted(stranded))]
        failures += [f"{one['subject']} {one['summary']}" for one in service.list_incidents()]
        if bool(incidents or pages) != (self.step.expects == "pages"):
            failures.append(f"{incidents} incidents, with the pages {pages}")
        if clients.statuses[500]:
            failures.append("a request got 500 instead of 503")
        resumed = "-"
        if self.step.is_timed and (
            calls := service.provider.list_calls(*EFFECTS, since=promoted_at)
        ):
            resumed = f"{calls[0].at - promoted_at:.1f} s"
            if calls[0].at - promoted_at > RESUME_S:
                failures.append(f"effects resumed after more than {RESUME_S} s")
        is_expected = not failures
        verdict = "ok" if is_expected else "FAILED"
        if self.step.expects == "failure":
            is_expected = any("executed twice" in failure for failure in failures)
            verdict = "fails, as it must" if is_expected else "NOT DETECTED"
        counts = len(refs), clients.statuses[500], len(wrong), len(stranded), incidents, len(pages)
        print_row(self.name, service.name, *counts, resumed, verdict=verdict)
        for failure in [] if is_expected else failures:
            print(f"    {failure}")
        return is_expected


def rehearse(machine: Machine, service_names: list[str], step_names: list[str]) -> bool:
    cluster = Cluster(machine)
    services = [Service(machine, cluster, name) for name in service_names]
    print_row("step", "service", *COLUMNS)
    results = []
    for name in step_names:
        reports = [Report(name, service) for service in services]
        for_each(services, lambda service: service.clients.start())
        for_each(services, Service.wait_for_requests)
        STEPS[name].run(cluster, services)
        for_each(services, Service.wait_for_requests)
        for_each(services, lambda service: service.clients.stop())
        cluster.wait_until_healthy()
        results += [report.finish(cluster.promoted_at) for report in reports]
    return all(results)


def save_logs(folder: Path) -> None:
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    for log in folder.glob("*.log"):
        shutil.copy(log, LOGS)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.system.cluster",
        description=__doc__,
        epilog='Example: make test-cluster ARGS="--step patching --service haproxy-asyncpg"',
    )
    parser.add_argument("--step", nargs="+", choices=STEPS, default=STEPS, help="default: all")
    parser.add_argument(
        "--service",
        nargs="+",
        choices=SERVICES,
        default=SERVICES[:2],
        help="default: the first two",
    )
    options = parser.parse_args()
    if missing := list_missing():
        sys.exit(f"The cluster needs {', '.join(missing)}.")
    print(
        f"All steps take about 30 minutes. The processes' logs are saved in {LOGS}.\n", flush=True
    )
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cluster-")))
        stack.callback(save_logs, folder)
        return 0 if rehearse(Machine(folder, stack), options.service, options.step) else 1


if __name__ == "__main__":
    sys.exit(main())
