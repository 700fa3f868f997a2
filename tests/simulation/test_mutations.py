"""The simulations detect every mutation.

Each mutation is tried at its recorded seed, and then at others. ``python -m
tests.simulation.mutations`` prints new seeds.
"""

from __future__ import annotations

import functools

import pytest

from tests.simulation.mutations.mutation import Mutation, Simulation
from tests.simulation.mutations.recorded_seeds import SEEDS, STEPS
from tests.simulation.mutations.search import SEEDS_MAX, find_failing_seed
from tests.simulation.mutations.simulations import simulate_shop
from tests.simulation.mutations.table import MUTATIONS

each = pytest.mark.parametrize("mutation", MUTATIONS, ids=lambda mutation: mutation.name)
pytestmark = [pytest.mark.slow, pytest.mark.real_loop]  # each run creates its own loop


@each
def test_each_bug_can_be_injected(mutation: Mutation):
    with mutation.applied():
        pass


@pytest.mark.parametrize(
    "mutation",
    [
        pytest.param(
            mutation, id=mutation.name, marks=pytest.mark.long if mutation.name in STEPS else ()
        )
        for mutation in MUTATIONS
    ],
)
def test_the_simulator_detects_each_injected_bug(mutation: Mutation):
    if steps := STEPS.get(mutation.name):
        with mutation.applied():
            if mutation.caught_by in simulate_shop(SEEDS[mutation.name], steps):
                return
    seed = find_failing_seed(mutation, [SEEDS[mutation.name], *range(SEEDS_MAX)])
    assert seed is not None, f"{mutation.rule}: not detected when {mutation.patch}"


@each
def test_the_seed_that_exposes_an_injected_bug_passes_without_that_bug(mutation: Mutation):
    if steps := STEPS.get(mutation.name):
        assert simulate_shop(SEEDS[mutation.name], steps) == {}
    else:
        assert _run_unmutated(mutation.simulation, SEEDS[mutation.name]) == {}


@functools.cache
def _run_unmutated(simulation: Simulation, seed: int) -> dict[str, str]:
    return simulation(seed)


def test_every_mutation_has_a_unique_name_and_seed():
    assert set(SEEDS) == {mutation.name for mutation in MUTATIONS}
    assert len(SEEDS) == len(MUTATIONS)
    assert set(STEPS) <= set(SEEDS)
