"""How many runs ``make explore`` simulates in a second of one core, as it draws them by default."""

from __future__ import annotations

import time

from benchmarks.report import Figure, Plan, Report, per_s

from tests.simulation.fleet.explore import explore


def steps(plan: Plan) -> int:
    """How far the bar moves."""
    return plan.rounds


def run(plan: Plan, report: Report) -> None:
    """Measure, and add to the report."""
    report.doing("explore: simulated runs")
    seeds, rates = range(10 if plan.is_quick else 100), []
    for _ in range(plan.rounds):
        began = time.process_time()
        runs = list(explore(seeds, replicas=None, engine=None))
        rates.append(len(runs) / (time.process_time() - began))
        report.step()
    subject = "simulated runs a second and core"
    report.add(
        Figure(
            bench="explore",
            subject=subject,
            rounds=tuple(rates),
            unit="/s",
            measured=per_s(rates),
            target=40,
        )
    )
