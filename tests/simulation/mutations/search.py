"""Break a rule, and simulate runs until one violates the expected invariant."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Final

from tests.simulation.fleet.process_pool import worker_processes
from tests.simulation.mutations.mutation import Mutation
from tests.simulation.mutations.table import MUTATIONS

SEEDS_MAX: Final = 1_000
"""The number of runs within which a mutation must be detected."""


def find_failing_seed(mutation: Mutation, seeds: Iterable[int] = range(SEEDS_MAX)) -> int | None:
    """Return the first seed whose run violates the mutation's invariant, or ``None``."""
    with mutation.applied():
        return next(
            (seed for seed in seeds if mutation.caught_by in mutation.simulation(seed)), None
        )


def find_failing_seeds(
    names: Sequence[str], seeds: range, *, jobs: int
) -> Iterator[tuple[str, int | None]]:
    """Yield each mutation's name and first failing seed, searching on ``jobs`` processes."""
    with worker_processes(jobs) as workers:
        yield from zip(names, workers.map(partial(_find_by_name, seeds=seeds), names), strict=True)


def _find_by_name(name: str, seeds: range) -> int | None:
    """A mutation cannot be pickled, so a process receives its name."""
    return find_failing_seed(
        next(mutation for mutation in MUTATIONS if mutation.name == name), seeds
    )
