"""A provider that refuses every call of a busy function, for longer than a short outage."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from random import Random
from typing import Final

from tests.simulation.shop.history import Fact, History
from tests.simulation.shop.scenario import (
    Data,
    Deploy,
    Enqueue,
    Fail,
    Function,
    Heal,
    Resume,
    Scenario,
    Wait,
)

EFFECT: Final = "e97"
_API: Final = "pier"
_ITEM: Final = 970
_OUTAGE_S: Final = 240
_QUOTA_S: Final = 3600
_MARGIN_S: Final = 1
_MINUTE: Final = Wait(61, hops=2)


def add_refusals(scenario: Scenario) -> Scenario:
    """End some scenarios with refusals. The earlier steps stay, because seeds are recorded for them."""
    rng = Random(f"refusals of all calls {scenario.seed}")
    if rng.random() >= 0.2 or scenario.app.is_ordinary:
        return scenario
    options = rng.choice(({}, {}, {"on_unknown": "retry"}))
    effect = Function(EFFECT, options, api=_API, is_sync=rng.random() < 0.5)
    steps: list[Data] = [Heal(), Resume(), Deploy("add", EFFECT, effect)]
    fault = Fail(_API, rng.choice(("refuse", "refuse", "refuse", "busy")), 1000)
    steps += fault, Enqueue(EFFECT, _ITEM, count=rng.choice((1, 8))), *[_MINUTE] * 3
    if rng.random() < 0.3:  # a success restarts the count
        steps += Heal(), Enqueue(EFFECT, _ITEM + 10), _MINUTE, fault, Enqueue(EFFECT, _ITEM + 11)
    steps += *[_MINUTE] * 4, Heal(), Wait(1200, hops=3)
    app = replace(scenario.app, apis=scenario.app.apis | {_API: {}})
    return replace(scenario, app=app, steps=(*scenario.steps, *steps))


def find_wrong_incidents(history: History) -> Iterator[str]:
    """Compare each of the operator's views with the provider's record of the requests before it."""
    for view in history.find("listed_outage"):
        sends = [
            sent
            for sent in history.find("sent")
            if sent.work.function == EFFECT and sent.number < view.number
        ]
        succeeded = {sent.work for sent in sends if not sent.fault}
        overdue_s = [
            seconds for sent, seconds in _measure_failures(sends) if sent.work not in succeeded
        ]
        longest_s = max(overdue_s, default=-_OUTAGE_S)
        if abs(longest_s) > _MARGIN_S and view.count != (longest_s > 0):
            yield f"{view.count} incidents report an outage, {longest_s:.0f} s after its limit"


def _measure_failures(sends: list[Fact]) -> Iterator[tuple[Fact, float]]:
    """Yield each failed request, with the seconds by which the failures until then exceed their limit."""
    first = None
    for sent in sends:
        first = (first or sent) if sent.fault else None
        if first is not None:
            limit_s = _OUTAGE_S + _QUOTA_S * (sent.fault == "busy")
            yield sent, sent.at_s - first.at_s - limit_s
