"""Runs one event on a new deployment, and reports what it cost."""

from __future__ import annotations

import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from tests.support.postgres import in_memory
from tests.system.deployment.servers import Machine, wait_for
from tests.system.ordinary_days.deployment import Deployment
from tests.system.ordinary_days.events import EVENTS, Day
from tests.system.ordinary_days.oracle import Findings, check_customers
from tests.system.ordinary_days.traffic import Traffic

LOGS = Path("build/ordinary")
RECOVERY_S = 300
"""Work that is unfinished this long after the event counts as stranded."""


@dataclass
class Report:
    """One row of the table."""

    event: str
    form: str
    customers: int
    findings: Findings
    calls_cut_off: int
    pages: list[dict]
    repairs: list[str]
    """The function of each incident on which the operator acted."""
    open_incidents: list[str]
    broken_functions: list[str]

    def list_failures(self) -> list[str]:
        failures = [f"wrong: {text}" for text in self.findings.wrong]
        failures += [f"stranded: {text}" for text in self.findings.stranded]
        failures += ["a provisioning call was cut off"] * self.calls_cut_off
        failures += [f"still open: {text}" for text in self.open_incidents]
        may_page = set(self.broken_functions)
        for page in self.pages:
            if page["function"] not in may_page:
                failures.append(f"needless page: {page['function']}: {page['summary']}")
            may_page.discard(page["function"])
        if self.broken_functions and not self.pages:
            failures.append("the bad release paged nobody")
        return failures


def rehearse(event: str, form: str, processes: int | None) -> Report:
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="day-", dir=in_memory()))
        machine = Machine(Path(folder), stack)
        stack.callback(lambda: (LOGS / f"{event}-{form}.log").write_text(machine.logs()))
        deployment = Deployment(machine, form, processes)
        traffic = Traffic(deployment)
        stack.callback(traffic.stop)
        wait_for(
            "an export to be in progress",
            lambda: any(customer.waits_for == "the export" for customer in traffic.customers),
        )

        day = Day(deployment, traffic)
        EVENTS[event](day)
        traffic.stop_arrivals()
        deployment.wait_for_exits()
        repairs = repair_broken_functions(day)
        findings = wait_for_recovery(day)
        return Report(
            event=event,
            form=form,
            customers=len(traffic.customers),
            findings=findings,
            calls_cut_off=deployment.providers.hosting.calls_cut_off,
            pages=list_pages(day),
            repairs=repairs,
            open_incidents=[
                f"{incident['subject']} {incident['summary']}"
                for incident in deployment.read_dashboard()["incidents"]
            ],
            broken_functions=[bug.function for bug in day.bugs],
        )


def repair_broken_functions(day: Day) -> list[str]:
    """Act as an operator who looks nothing up, and runs "Retry all" once for each broken function."""
    unrepaired = {bug.function for bug in day.bugs}
    repairs = []
    if unrepaired:
        wait_for("the bad release to page someone", lambda: day.deployment.providers.pages)
    for incident in day.deployment.read_dashboard()["incidents"]:
        retry = next((item for item in incident["actions"] if item["action"] == "retry"), None)
        if retry is None or incident["function"] not in unrepaired:
            continue
        options = ["--reason", "The release was rolled back."]
        if retry.get("needs_approver"):
            options.append("--no-approver")
        day.deployment.run_landed("incidents", "resolve", incident["id"], "retry", *options)
        unrepaired.remove(incident["function"])
        repairs.append(incident["function"])
    return repairs


def wait_for_recovery(day: Day) -> Findings:
    """Wait until every customer is served, and no retry is left that could still do harm."""
    deadline = time.monotonic() + RECOVERY_S
    while True:
        findings = check_customers(day.deployment, day.traffic.customers)
        if not findings.stranded:
            retries = list_retries(day)
            # Check again, in case the last retry has ended in between.
            findings = check_customers(day.deployment, day.traffic.customers)
            findings.stranded += [f"{function} is still retried" for function in retries]
        if not findings.stranded or time.monotonic() > deadline:
            return findings
        time.sleep(5)


def list_retries(day: Day) -> list[str]:
    functions = [task["function"] for task in day.deployment.read_dashboard()["retrying"]]
    if any(customer.hanging_url for customer in day.traffic.customers):
        return [function for function in functions if function != "send_webhook"]
    return functions


def list_pages(day: Day) -> list[dict]:
    """Return every call of `on_incident`, and every alert of the shipped rules, of any severity."""
    query = day.deployment.query_prometheus
    assert query("max_over_time(landed_workers[1h]) > 0"), "Prometheus has scraped nothing."
    fired = query('max_over_time(ALERTS{alertstate="firing"}[1h])')
    names = {alert["alertname"] for alert in fired} | day.coming_alerts
    alerts = [{"function": "Prometheus", "summary": name} for name in sorted(names)]
    return day.deployment.providers.pages + alerts
