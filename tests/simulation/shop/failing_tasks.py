"""Tasks that fail after a mail, that fail for days, or that fail ahead of a later event."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from math import inf
from random import Random
from typing import Final

from tests.simulation.shop.history import Fact, History, Work
from tests.simulation.shop.scenario import (
    Data,
    Deliver,
    Deploy,
    Enqueue,
    Fail,
    Function,
    Heal,
    Restart,
    Resume,
    Scenario,
    Wait,
)

MAIL_FAULTS: Final = {
    "mail": ("ann",),
    "refused mail": ("full",),
    "refused second mail": ("ann", "full"),
    "logged mail": ("admin",),
}
"""The recipients of each fault. The server refuses ``full``."""
_DELIVERED: Final = ("mail", "refused second mail")
_MAILERS: Final = ("j63", "h63", "d63")
_EFFECT: Final = "e63"
_JOB: Final = "j64"
_HANDLER: Final = "h64"
_MAILED_ITEM: Final = 368
_ITEM: Final = 890
_EVENTS: Final = (373, 377)
"""They are valid, and about one object."""
_DEFAULT_ATTEMPTS: Final = 10
_RUNS_MAX: Final = 25
_DAYS_S: Final = 3 * 86_400
_RETRIES_IN_PLACE: Final = 3
_PROMPT_S: Final = 35
"""Two rounds of the loop that brings retries forward."""


def add_failing_tasks(scenario: Scenario) -> Scenario:
    """End some scenarios with such tasks. The earlier steps stay, because seeds are recorded for them."""
    rng, app = Random(f"failing tasks {scenario.seed}"), scenario.app
    steps: list[Data] = []
    if app.has_object_ids and "order_by" not in app.source:
        steps += _fail_an_event(rng)
    if rng.random() < 0.15:
        steps += _fail_after_mail(rng)
    if rng.random() < 0.12:
        steps += _fail_for_long(rng)
    if app.is_ordinary or not steps:
        return scenario
    return replace(scenario, steps=(*scenario.steps, Heal(), Resume(), *steps))


def _fail_an_event(rng: Random) -> Iterator[Data]:
    yield Deploy("add", _HANDLER, Function(_HANDLER, rng.choice(({}, {"atomic": False}))))
    yield Fail(_HANDLER, "raise", rng.choice((1, 2, 3, 1000)))
    yield from (*map(Deliver, _EVENTS), Wait(30), Heal())


def _fail_after_mail(rng: Random) -> Iterator[Data]:
    id = rng.choice(_MAILERS)
    options = rng.choice(({}, {"atomic": False})) | rng.choice(({}, {}, {"retries": 2}))
    if id[0] == "d":
        yield Deploy("add", _EFFECT, Function(_EFFECT, api="post"))
    yield Deploy("add", id, Function(id, options))
    yield Fail(id, rng.choice(list(MAIL_FAULTS)))
    yield Deliver(_MAILED_ITEM) if id[0] == "h" else Enqueue(id.replace("d", "e"), _MAILED_ITEM)
    yield from (Wait(15), Heal())


def _fail_for_long(rng: Random) -> Iterator[Data]:
    yield Deploy("add", _JOB, Function(_JOB, rng.choice(({}, {"atomic": False}))))
    yield from (Fail(_JOB, "raise", 1000), Enqueue(_JOB, _ITEM), Wait(10 * 610, hops=10))
    yield Wait(6 * 3600, hops=3)
    match rng.choice(("release", "recovery", "days", "releases")):
        case "release":
            yield from (Heal(), _release(0), Wait(_PROMPT_S))
        case "recovery":
            yield from (Heal(), Enqueue(_JOB, _ITEM + 1), Wait(2), Wait(_PROMPT_S))
        case "days":
            yield from (Restart(), Wait(_DAYS_S, hops=30))
        case _:
            for number in range(14):
                yield from (_release(number), Wait(1))
            yield Wait(_DAYS_S, hops=3)
    yield Heal()


def _release(number: int) -> Deploy:
    id = f"j{640 + number}"
    return Deploy("add", id, Function(id))


def _find_calls(history: History, work: Work) -> list[Fact]:
    """Return a task's calls until an operator first decided anything."""
    calls = history.find("called", work)
    decided = (fact.number for fact in history.find("resolved") if fact.number > calls[0].number)
    end = min(decided, default=inf)
    return [call for call in calls if call.number < end]


def _has_died_since(history: History, fact: Fact) -> bool:
    last_step = history.find("step")[-1]  # at the end of a run, all processes are killed
    ends = (end.number for end in history.find("ended") if end.was_killed)
    return any(fact.number < number < last_step.number for number in ends)


def find_wrong_mails(history: History) -> Iterator[str]:
    """Yield each task that has repeated a mail by default, or that was parked without such a mail."""
    for work in history.works("called"):
        if work.function not in _MAILERS:
            continue
        first, *later = _find_calls(history, work)
        if first.fault not in MAIL_FAULTS or _has_died_since(history, first):
            continue
        must_wait = first.fault in _DELIVERED and first.retries is None
        if must_wait == bool(later):
            yield f"{work} has {len(later)} retries after: {first}"


def find_excess_runs(history: History) -> Iterator[str]:
    """Yield the job if it has run too often, or has stopped before the end of its three days."""
    for work in (work for work in history.works("called") if work.function == _JOB):
        calls = _find_calls(history, work)
        if _has_died_since(history, calls[0]):
            continue
        if len(calls) > _RUNS_MAX:
            yield f"{work} ran {len(calls)} times"
        elif len(calls) == _RUNS_MAX and calls[-1].at_s - calls[0].at_s < _DAYS_S:
            yield f"{work} has used up its runs in {calls[-1].at_s - calls[0].at_s:.0f} s"


def find_late_retries(history: History) -> Iterator[str]:
    """Yield the job if it has kept waiting after a release, or after another of its tasks has succeeded."""
    for work in (work for work in history.works("called") if work.function == _JOB):
        calls = _find_calls(history, work)
        releases = [
            fact for fact in history.find("deployed") if fact.function == _release(0).function
        ]
        successes = [fact for fact in history.find("ran") if fact.work.function == _JOB]
        for reason in (*releases, *(fact for fact in successes if fact.work != work)):
            # A release's worker may run the job before its deploy is recorded.
            earlier = [call for call in calls if call.at_s < reason.at_s - 1]
            is_waiting = len(earlier) >= _DEFAULT_ATTEMPTS and earlier[-1].fault
            if not is_waiting or _has_died_since(history, earlier[0]):
                continue
            following = history.find("called", work)[len(earlier) :]
            if not following or following[0].at_s > reason.at_s + _PROMPT_S:
                yield f"{work} was not retried within {_PROMPT_S} s after: {reason}"


def find_wrong_places(history: History) -> Iterator[str]:
    """Yield the later event if it has overtaken one of the first retries, or has waited for more."""
    events = [fact for fact in history.find("acknowledged_event") if fact.work.item in _EVENTS]
    for earlier, later in pairwise(events):
        calls, following = (
            history.find("called", one.work.of(_HANDLER)) for one in (earlier, later)
        )
        if not (calls and following and earlier.object) or _has_died_since(history, earlier):
            continue
        before = [call for call in calls if call.number < following[0].number]
        if len(before) <= _RETRIES_IN_PLACE and (not before or before[-1].fault):
            yield f"{following[0].work} began after only {len(before)} failures of {calls[0].work}"
        elif len(before) > _RETRIES_IN_PLACE + 3:
            yield f"{following[0].work} waited for {len(before)} attempts of {calls[0].work}"
