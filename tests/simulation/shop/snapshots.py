"""A disk snapshot that is restored while no process runs, and without ``landed restore``."""

from __future__ import annotations

from dataclasses import replace
from random import Random

from tests.simulation.shop.scenario import BackUp, Enqueue, Restore, Scenario, Wait

_ITEM = 970


def add_snapshot(scenario: Scenario) -> Scenario:
    """End some scenarios that have a restore with one that loses the record of a sent effect."""
    rng = Random(f"snapshots {scenario.seed}")
    effects = [
        one
        for one in scenario.app.functions
        if one.kind == "effect" and "order_by" not in one.options
    ]
    has_restore = any(isinstance(step, Restore) for step in scenario.steps)
    if rng.random() >= 0.5 or not (effects and has_restore):
        return scenario
    call = Enqueue(rng.choice(effects).id, _ITEM, after=3)
    steps = Wait(2), call, BackUp(), Wait(rng.choice((5, 30))), Restore(is_snapshot=True), Wait(15)
    return replace(scenario, steps=(*scenario.steps, *steps))
