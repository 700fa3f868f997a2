"""A long task whose worker is frozen, cut off or killed beside a second worker, and a job that raises ``Retry``."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from random import Random
from typing import Final

from tests.simulation.shop.history import Fact, History
from tests.simulation.shop.queues import WAIT_S
from tests.simulation.shop.scenario import (
    Data,
    Deploy,
    Enqueue,
    Fail,
    Function,
    Heal,
    Interrupt,
    Scenario,
    Wait,
)

LONG_JOB: Final = "j97"
RETRYING_JOB: Final = "j98"
DURATION_S: Final = 150
"""It outlasts each interruption, and the takeover that could follow."""
_ITEM: Final = 970
_RETRIES: Final = 2
_TAKEOVER_S: Final = (55, 90)
"""A minute, less one interval between renewals, or plus the slow polls of the model's workers."""
_INTERRUPTIONS: Final = (
    Interrupt(frozen=55),
    # The task's worker needs a timeout longer than the other one, as with a connection that went silent.
    Interrupt(outage=70, frozen=23),
    Interrupt(kills=True),
    Interrupt(kills=True),
)


def add_interruptions(scenario: Scenario) -> Scenario:
    """End some scenarios with both. The earlier steps stay, because seeds are recorded for them."""
    rng = Random(f"interruptions {scenario.seed}")
    if rng.random() >= 0.25 or scenario.app.is_ordinary:
        return scenario
    retries = rng.choice(({"retries": 0}, {"retries": 0}, {"retries": 1}, {}))
    long_job = Function(LONG_JOB, {"atomic": False, "concurrency": 2, **retries})
    retrying_job = Function(
        RETRYING_JOB, {"retries": _RETRIES, **rng.choice(({}, {"atomic": False}))}
    )
    steps: list[Data] = [Heal(), Deploy("add", RETRYING_JOB, retrying_job)]
    steps += Deploy("add", LONG_JOB, long_job), Deploy("app", value={}, overlaps=True)
    steps += Fail(LONG_JOB, "very long"), Enqueue(LONG_JOB, _ITEM), Wait(12)
    steps += rng.choice(_INTERRUPTIONS), Wait(45), Wait(45)
    steps += Fail(RETRYING_JOB, "retry", 1000), Enqueue(RETRYING_JOB, _ITEM + 2)
    steps += Wait(5 * WAIT_S, hops=10), Heal()
    return replace(scenario, steps=(*scenario.steps, *steps))


def find_wrong_takeovers(history: History) -> Iterator[str]:
    """Check what has followed each kill of a long task, by the operator's last look within the limit."""
    earliest_s, latest_s = _TAKEOVER_S
    for kill in history.find("killed_long"):
        calls = [call for call in history.find("called", kill.work) if call.number > kill.number]
        shown = [fact for fact in history.find("shown", kill.work) if fact.number > kill.number]
        after_s = [fact.at_s - kill.at_s for fact in (*calls[:1], *shown[:1])]
        has_looked = any(
            latest_s <= fact.at_s - kill.at_s < latest_s + 5 for fact in history.find("waited")
        )
        if has_looked and not any(seconds < latest_s + 5 for seconds in after_s):
            yield f"{kill.work} has neither started again nor an incident after {latest_s} s"
        if any(seconds < earliest_s for seconds in after_s):
            yield f"{kill.work} was taken over after {min(after_s):.0f} s"


def find_second_starts(history: History) -> Iterator[str]:
    """Yield each call that follows one with ``atomic=False`` and ``retries=0`` without a decision."""
    for work in history.works("called", "job", "handler", "done"):
        if work.kind == "job":
            is_single = len(history.find("enqueued", work, with_lost=True)) == 1
        else:  # a change notice runs its handler again
            is_single = len(history.find("delivered", work.of("event"), with_lost=True)) <= 1
        for first, second in pairwise(history.find("called", work)):
            is_once = all(call.retries == 0 and not call.is_atomic for call in (first, second))
            if is_single and is_once and first.fault != "wait" and not _is_decided(history, second):
                yield f"{work} started again after {second.at_s - first.at_s:.0f} s"


def _is_decided(history: History, call: Fact) -> bool:
    """Return whether an operator or a restore may have asked for a call."""
    own = history.find("retried", with_lost=True)
    decisions = [fact for fact in own if fact.work[1:] == call.work[1:]]
    decisions += history.find("restored")
    if call.work.kind == "handler":
        for verb in ("replayed", "previewed", "duplicated"):
            decisions += history.find(verb, with_lost=True)
    return any(fact.number < call.number for fact in decisions)


def find_wrong_retries(history: History) -> Iterator[str]:
    kills_s = [fact.at_s for fact in history.find("ended") if fact.was_killed]
    for work in (work for work in history.works("called") if work.function == RETRYING_JOB):
        calls = [call for call in history.find("called", work) if call.fault == "retry"]
        if not calls or any(calls[0].at_s <= at_s <= calls[-1].at_s + 1 for at_s in kills_s):
            continue
        if len(calls) > _RETRIES + 1:
            yield f"{work} ran {len(calls)} times with retries={_RETRIES}"
        for first, second in pairwise(calls):
            if second.at_s - first.at_s < WAIT_S - 0.01:
                yield f"{work} ran again after {second.at_s - first.at_s:.0f} s"
        for fact in history.find("shown", work)[:1]:
            if len(calls) <= _RETRIES or "KeyError" not in fact.error:
                yield f"{work} has failed {len(calls)} times, and its incident shows: {fact.error}"
