"""Break a rule, simulate runs until one violates an invariant, and report the smallest such run."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Final, NamedTuple

from tests.mutations import table
from tests.mutations.mutation import Mutation
from tests.mutations.recorded_seeds import SEEDS
from tests.simulation.fleet.explore import collected_between_runs
from tests.simulation.fleet.process_pool import worker_processes

SEEDS_MAX: Final = 1_000
"""Runs in which a broken rule must be noticed."""


class Caught(NamedTuple):
    """What came of one broken rule."""

    mutation: Mutation
    seed: int | None
    """The first seed at which the expected invariant was broken; None: it went uncaught."""
    runs: int
    """Runs made, that one included."""
    sentence: str
    """The checker's message."""
    took_s: float
    timeline: tuple[str, ...] = ()
    """The smallest such run, if it was requested."""


def hunt_all(*, jobs: int, is_reported: bool) -> Iterator[Caught]:
    """Break every rule of the table, one after the other, on so many processes.

    ``is_reported``: also shrink each failing run, and format its timeline.
    """
    if jobs == 1:
        for mutation in table.MUTATIONS:
            yield _hunted(mutation, is_reported)
        return
    total = len(table.MUTATIONS)
    with worker_processes(jobs) as workers:
        # What breaks a rule is a function that does not travel, so its place in the table does.
        hunted = workers.map(_hunted_there, range(total), [is_reported] * total)
        for mutation, rest in zip(table.MUTATIONS, hunted, strict=True):
            yield Caught(mutation, *rest)


def _hunted_there(
    at: int, is_reported: bool
) -> tuple[int | None, int, str, float, tuple[str, ...]]:
    caught = _hunted(table.MUTATIONS[at], is_reported)
    return caught.seed, caught.runs, caught.sentence, caught.took_s, caught.timeline


def _hunted(mutation: Mutation, is_reported: bool) -> Caught:
    with collected_between_runs():
        caught = hunt(mutation)
        if caught.seed is None or not is_reported:
            return caught
        return caught._replace(timeline=tuple(timeline(caught)))


def hunt(mutation: Mutation, seeds: Iterable[int] = range(SEEDS_MAX)) -> Caught:
    """Simulate runs with a rule broken, until its invariant is."""
    began = time.perf_counter()
    runs = 0
    with mutation.broken():
        for runs, seed in enumerate(seeds, start=1):
            for reported in mutation.ground.look(seed):
                if reported.invariant == mutation.caught_by:
                    took_s = time.perf_counter() - began
                    return Caught(mutation, seed, runs, reported.sentence, took_s)
    return Caught(mutation, None, runs, "", time.perf_counter() - began)


def hunt_again(mutation: Mutation) -> Caught:
    """Try the recorded seed first: a test need not search, unless runs have changed since."""
    return hunt(mutation, chain([SEEDS[mutation.name]], range(SEEDS_MAX)))


def timeline(caught: Caught) -> list[str]:
    """The smallest run in which a broken rule shows, in about a dozen lines."""
    assert caught.seed is not None, "an undetected mutation has no timeline"
    mutation = caught.mutation
    with mutation.broken():
        return mutation.ground.shorten(caught.seed, mutation.caught_by)
