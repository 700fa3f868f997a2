"""Effects with a ``done`` function that are cancelled, and ordered effects behind an unexpected rejection."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from random import Random
from typing import Final

from tests.simulation.shop.history import Fact, History
from tests.simulation.shop.scenario import (
    Cancel,
    Data,
    Deploy,
    Enqueue,
    Fail,
    Function,
    Heal,
    Operate,
    Resume,
    Scenario,
    Wait,
)
from tests.simulation.shop.world import RETRY_AFTER_S

_EFFECT: Final = "e68"
_DONE: Final = "d68"
_API: Final = "quay"
_ITEM: Final = 680


def add_withdrawals(scenario: Scenario) -> Scenario:
    """End some scenarios with both. The earlier steps stay, because seeds are recorded for them."""
    rng = Random(f"withdrawals {scenario.seed}")
    if rng.random() >= 0.2 or scenario.app.is_ordinary:
        return scenario
    options = {"order_by": "{user}", **rng.choice(({}, {"on_unknown": "retry"}))}
    effect = Function(_EFFECT, options, api=_API, is_sync=rng.random() < 0.5)
    steps: list[Data] = [Heal(), Resume(), Deploy("add", _EFFECT, effect)]
    steps += Deploy("add", _DONE, Function(_DONE)), Wait(20)
    # Every second item has the same user. The first is rejected, perhaps again after its retry.
    items = range(_ITEM, _ITEM + 8, 2)
    steps += [Fail(_API, "throttle")] * rng.randint(
        0, 1
    )  # so that others can end before the rejection
    steps += Fail(_API, "missing", rng.choice((1, 1, 2))), Enqueue(_EFFECT, items[0])
    steps += [Enqueue(_EFFECT, item, deadline=rng.choice((None, None, 5))) for item in items[1:]]
    steps += Cancel(_EFFECT, items[2], run_done=rng.random() < 0.5), Wait(RETRY_AFTER_S + 10)
    for item in rng.choices(items, k=rng.randint(1, 4)):
        steps += [Cancel(_EFFECT, item, run_done=rng.random() < 0.5)] * rng.randint(1, 2)
    steps += Operate(action=rng.choice(("retry", "retry", "accept"))), Wait(10), Heal()
    app = replace(scenario.app, apis=scenario.app.apis | {_API: {}})
    return replace(scenario, app=app, steps=(*scenario.steps, *steps))


def find_wrong_settlements(history: History) -> Iterator[str]:
    """Check that an effect's end is reported once: to one caller of ``cancel``, or to ``done``.

    ``work_ends_or_has_an_incident`` checks that ``done`` runs if the caller has asked for that.
    """
    for work in history.works("cancelled", "effect"):
        cancels = [fact for fact in history.find("cancelled", work) if fact.result and fact.handle]
        if len(cancels) > 1 and len({fact.handle for fact in cancels}) == 1:
            yield f"{len(cancels)} calls have cancelled {work}"
        if work.function == _EFFECT and cancels and not cancels[0].run_done:
            for run in history.find("ran", work.of(_DONE)):
                yield f"the caller has settled {work}, but: {run}"


def find_overtaken_rejections(history: History) -> Iterator[str]:
    """Check that nothing later is sent or reaches ``done`` until a rejected effect is executed, accepted or cancelled."""
    for rejection in history.find("rejected"):
        work = rejection.work
        if work.function != _EFFECT:
            continue
        ends: list[Fact] = [fact for fact in history.find("cancelled", work) if fact.result]
        ends += history.find("executed", work) + history.find("discarded", work)
        for later in history.find("sent") + history.find("ran"):
            is_later = later.work.function in (_EFFECT, _DONE) and later.work.item > work.item
            # An operator's action is recorded when its request has returned.
            if is_later and not any(end.at_s <= later.at_s + 1 for end in ends):
                yield f"{work} waited for an operator, but: {later}"
