"""A job that polls with ``Snooze`` for hours or days, and has a bug from time to time."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from random import Random
from typing import Final

from tests.simulation.shop.history import Fact, History, Work
from tests.simulation.shop.scenario import (
    Data,
    Deploy,
    Enqueue,
    Fail,
    Function,
    Heal,
    Scenario,
    Wait,
)

_JOB: Final = "j62"
_ITEM: Final = 880
_DEFAULT_ATTEMPTS: Final = 10
"""The failures after which a job without ``retries=`` has an incident."""
_RECOVERY_S: Final = 3600
_BACKOFF_S: Final = 610
"""Longer than the longest default backoff."""
_STORED_S: Final = 0.2
"""The time in which a worker stores the outcome of a call."""
_EARLY_S: Final = _RECOVERY_S - 100
_LATE_S: Final = _RECOVERY_S + 100
_DAYS_S: Final = 3 * 86_400 + 3600
"""Longer than the default retries continue after their incident has opened."""
_LIVES: Final = (
    # It recovers, and has one error three days later.
    ({}, [(10, [_EARLY_S, _BACKOFF_S, _DAYS_S]), (1, [_BACKOFF_S])]),
    # It recovers, and uses all its retries again.
    ({}, [(10, [_LATE_S]), (9, [_BACKOFF_S]), (1, [_BACKOFF_S])]),
    # It alternates between a bug and a Snooze.
    ({}, [(8, [_BACKOFF_S]), *[(1, [_EARLY_S])] * 4]),
    # The failures of its whole life count.
    ({"retries": 2}, [(1, [_LATE_S])] * 3),
)
"""The job's options, and its phases. A phase has a number of failures, and the pause before each later ``Snooze``."""


def add_poller(scenario: Scenario) -> Scenario:
    """End some scenarios with such a job. The earlier steps stay, because seeds are recorded for them."""
    # This constant was chosen so that the recorded seeds whose steps all run keep their scenarios.
    rng = Random(f"pollers 15 {scenario.seed}")
    if rng.random() >= 0.1 or scenario.app.is_ordinary:
        return scenario
    options, phases = rng.choice(_LIVES)
    job = Function(_JOB, options | rng.choice(({}, {"atomic": False})))
    steps: list[Data] = [Heal(), Deploy("add", _JOB, job)]
    steps += Fail(_JOB, "wait"), Enqueue(_JOB, _ITEM), Wait(1)
    for failures, pauses_s in phases:
        steps += Heal(), Fail(_JOB, "raise", failures), Fail(_JOB, "wait", 1000)
        steps += Wait(failures * _BACKOFF_S, hops=failures), *map(Wait, pauses_s)
    return replace(scenario, steps=(*scenario.steps, *steps, Heal()))


def find_wrong_recoveries(history: History) -> Iterator[str]:
    """Compare the operator's view at the end of each wait with the job's calls until then."""
    for work in (work for work in history.works("called") if work.function == _JOB):
        for look in history.find("waited"):
            calls = [call for call in history.find("called", work) if call.number < look.number]
            if not calls or not calls[-1].fault or look.at_s < calls[-1].at_s + _STORED_S:
                continue
            failures, retries = _count_failures(calls), calls[-1].retries
            limit = _DEFAULT_ATTEMPTS if retries is None else retries + 1
            if (count := _count_incidents(history, work, look)) != (failures >= limit):
                yield f"{work} has {count} incidents, and {failures} failures that count"


def _count_failures(calls: list[Fact]) -> int:
    """Count the failures since the last ``Snooze`` that has restored the retries."""
    failures_s: list[float] = []
    for call in calls:
        if call.fault == "raise":
            failures_s.append(call.at_s)
        elif call.retries is None and failures_s and call.at_s >= failures_s[-1] + _RECOVERY_S:
            failures_s.clear()
    return len(failures_s)


def _count_incidents(history: History, work: Work, look: Fact) -> int:
    """Count the job's incidents that the operator saw at the end of a wait."""
    began = max(fact.number for fact in history.find("step") if fact.number < look.number)
    return sum(began < fact.number < look.number for fact in history.find("shown", work))
