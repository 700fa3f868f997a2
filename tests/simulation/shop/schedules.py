"""A cron job without a ``tick``, which fails or hangs for a while, and then recovers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from random import Random
from typing import Final

from tests.simulation.shop.history import History, Work
from tests.simulation.shop.scenario import Crash, Data, Deploy, Fail, Heal, Repair, Scenario, Wait

SUMMARY: Final = Work("j94", None, 0)
PERIOD_S: Final = 600
HANG_S: Final = 3300
_HOP_S: Final = 300
_GAP_MAX_S: Final = 4 * PERIOD_S
"""A tick, the retry for which it may wait until ten minutes after the next one, and two hops."""
_LEAP_DAY: Final = "0 0 29 2 *"
"""A schedule without a tick in the rest of the run, which expects idle workers."""
_OUTAGES: Final = (
    ({}, "raise", 1000),
    ({}, "raise", 1000),
    ({"atomic": False}, "raise", 1000),
    ({"backoff": 3 * 3600}, "raise", 1),
    ({"retries": 0}, "raise", 1),
    ({"atomic": False, "timeout": 60}, "hang", 1),
)
"""The job's options, its fault, and the number of calls that have it."""


def add_failing_schedule(scenario: Scenario) -> Scenario:
    """End some scenarios with such a job. The earlier steps stay, because seeds are recorded for them."""
    rng = Random(f"schedules {scenario.seed}")
    if rng.random() >= 0.15 or scenario.app.is_ordinary:
        return scenario
    options, fault, times = rng.choice(_OUTAGES)
    deploy = Deploy("app", value={"summary": {"cron": "*/10 * * * *", **options}})
    steps: list[Data] = [Heal(), deploy]
    steps += [replace(deploy, overlaps=True)] * (rng.random() < 0.3)
    steps += Fail(SUMMARY.function, fault, times), _wait(1800)
    steps += [Crash(rng.randrange(4))] * (rng.random() < 0.3)
    steps += _wait(2400), Heal(), _wait(1500)
    steps += [Repair(SUMMARY.function)] * ("retries" in options)
    steps.append(Deploy("app", value={"summary": {"cron": _LEAP_DAY, **options}}))
    return replace(scenario, steps=(*scenario.steps, *steps))


def _wait(seconds: int) -> Wait:
    return Wait(seconds, hops=seconds // _HOP_S)


def find_stops(history: History, skips_ended_s: Sequence[float]) -> Iterator[str]:
    """Yield each long interval without a call of the job, in which the workers have run repeatedly."""
    steps = [(fact.at_s, fact.step) for fact in history.find("step")]
    deploys_s = [at_s for at_s, step in steps if isinstance(step, Deploy) and _is_about_job(step)]
    calls_s = [fact.at_s for fact in history.find("began_summary")]
    for first_s, last_s in pairwise(sorted(deploys_s[:1] + calls_s + deploys_s[-1:])):
        hops = sum(first_s < at_s < last_s for at_s in skips_ended_s)
        if first_s < deploys_s[-1] and last_s - first_s > _GAP_MAX_S and hops > 8:
            yield f"{SUMMARY} was not called for {last_s - first_s:.0f} s"


def _is_about_job(step: Deploy) -> bool:
    return step.change == "app" and "summary" in step.value
