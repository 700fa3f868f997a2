"""A job, a handler or a ``done`` function with ``retry_on=``, which fails in several ways."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from math import inf
from random import Random
from typing import Final, NamedTuple

from tests.simulation.shop.history import Fact, History, Work
from tests.simulation.shop.queues import WAIT_S
from tests.simulation.shop.scenario import (
    Data,
    Deliver,
    Deploy,
    Enqueue,
    Fail,
    Function,
    Heal,
    Interrupt,
    Restart,
    Resume,
    Scenario,
    Wait,
)

_JOB: Final = "j61"
_HANDLER: Final = "h61"
_DONE: Final = "d61"
_EFFECT: Final = "e61"
_ITEMS: Final = (361, 362)
"""Their events are valid, and have different ordering keys."""
_RETRY_ON: Final = ("KeyError", "LookupError", ("OSError", "LookupError"), "IndexError", "Retry")
"""The values of ``retry_on=``. They are names, so that a printed scenario is valid Python."""
_CLASSES: Final = {"raise": {"KeyError", "LookupError"}, "invalid": {"ValueError"}}
"""The names that match the error of each fault."""
_INTERRUPTIONS: Final = (
    Interrupt(frozen=55),
    Interrupt(outage=70, frozen=23),
    Interrupt(kills=True),
    Restart(),
    Restart(),
)
_STORED_S: Final = 0.2
"""The time in which a worker stores an error."""
_TAKEOVER_S: Final = 90


def add_named_errors(scenario: Scenario) -> Scenario:
    """End some scenarios with such a function. The earlier steps stay, because seeds are recorded for them."""
    # This constant was chosen so that the recorded seeds whose steps all run keep their scenarios.
    rng = Random(f"named errors 43 {scenario.seed}")
    if rng.random() >= 0.15 or scenario.app.is_ordinary:
        return scenario
    id = rng.choice((_JOB, _JOB, _HANDLER, _DONE))
    retries = rng.choice(({}, {}, {"retries": 1}, {"retries": 2}))
    function = Function(id, {"atomic": False, "retry_on": rng.choice(_RETRY_ON), **retries})
    steps: list[Data] = [Heal(), Resume()]
    steps += [Deploy("add", _EFFECT, Function(_EFFECT, api="post"))] * (id == _DONE)
    steps.append(Deploy("add", id, function))

    first, second = (_start(id, item) for item in _ITEMS)
    steps += [Fail(id, fault) for fault in rng.sample(("raise", "raise", "retry", "wait"), 3)]
    steps += first, Wait(4 * (WAIT_S + 1), hops=4), Heal()

    if id == _JOB and rng.random() < 0.7:
        steps += Deploy("app", value={}, overlaps=True), Fail(id, "very long"), second, Wait(12)
        steps += rng.choice(_INTERRUPTIONS), Wait(45), Wait(46)
    elif rng.random() < 0.5:
        steps += Fail(id, "kill"), second, Wait(45), Wait(55)
    else:
        steps += Fail(id, "invalid"), second, Wait(2)
    return replace(scenario, steps=(*scenario.steps, *steps, Heal()))


def _start(id: str, item: int) -> Data:
    return Deliver(item) if id == _HANDLER else Enqueue(_EFFECT if id == _DONE else id, item)


class _Run(NamedTuple):
    """A call that no operator has asked for, and what has followed it."""

    call: Fact
    parked_s: float | None
    """The time from which the task must have an incident, or ``None`` if it must have none."""
    next_call: Fact | None
    """The next call, if it came before any decision of an operator."""
    shown: list[Fact]
    """The incidents that were shown until the next call."""


def find_wrong_starts(history: History) -> Iterator[str]:
    """Yield each run after which a task had to be parked, and was not."""
    for call, parked_s, next_call, shown in _find_runs(history):
        if parked_s is None:
            continue
        looks = [fact for fact in history.find("waited") if fact.at_s >= parked_s]
        if next_call:
            yield f"{call.work} started again {next_call.at_s - call.at_s:.0f} s after: {call}"
        elif looks and not any(fact.number < looks[0].number for fact in shown):
            yield f"{call.work} has no incident {looks[0].at_s - call.at_s:.0f} s after: {call}"


def find_missing_retries(history: History) -> Iterator[str]:
    """Yield each run after which a task had to continue without an operator, and did not."""
    for call, parked_s, next_call, shown in _find_runs(history):
        if parked_s is not None:
            continue
        if shown:
            yield f"{call.work} has an incident after: {call}. {shown[0].text}"
        elif call.fault not in (None, "very long") and not next_call:
            yield f"{call.work} did not start again after: {call}"


def _find_runs(history: History) -> Iterator[_Run]:
    for work in history.works("called", "job", "handler", "done"):
        if work.function not in (_JOB, _HANDLER, _DONE) or work.item not in _ITEMS:
            continue
        decided = min((fact.number for fact in _find_about(history, "retried", work)), default=inf)
        calls = [call for call in history.find("called", work) if call.number < decided]
        failures = 0
        for call, next_call in zip(calls, (*calls[1:], None), strict=False):
            failures += call.fault in (*_CLASSES, "retry")
            end = next_call.number if next_call else decided
            shown = [f for f in _find_about(history, "shown", work) if call.number < f.number < end]
            yield _Run(call, _compute_parked_s(history, call, failures), next_call, shown)


def _find_about(history: History, verb: str, work: Work) -> list[Fact]:
    """Return the facts about a task. The incident of a ``done`` function may name its effect."""
    names = (work, work.of(_EFFECT)) if work.kind == "done" else (work,)
    return [fact for fact in history.find(verb) if fact.work in names]


def _compute_parked_s(history: History, call: Fact, failures: int) -> float | None:
    """Return the time from which a call must have parked its task. No scenario uses up the default retries."""
    if call.fault == "kill":
        return call.at_s + _TAKEOVER_S
    if call.fault == "very long":
        ended = next(f for f in history.find("ended_long", call.work) if f.number > call.number)
        return ended.at_s + _TAKEOVER_S if ended.is_cut_off else None
    names = {call.retry_on} if isinstance(call.retry_on, str) else set(call.retry_on)
    is_unnamed = call.fault in _CLASSES and not names & _CLASSES[call.fault]
    is_exhausted = call.retries is not None and failures > call.retries
    return call.at_s + _STORED_S if is_unnamed or is_exhausted else None
