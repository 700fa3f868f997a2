"""``python -m tests.simulation.mutations``: break each rule, and print the first seed that detects it."""

from __future__ import annotations

import os
from typing import Annotated

import typer

from tests.simulation.mutations.search import SEEDS_MAX, find_failing_seeds
from tests.simulation.mutations.table import MUTATIONS


def main(
    names: Annotated[list[str] | None, typer.Argument(help="Only these mutations.")] = None,
    seeds: Annotated[int, typer.Option(help="The most runs for one mutation.")] = SEEDS_MAX,
    jobs: Annotated[int, typer.Option(help="Processes; 0 for one per core.")] = 0,
) -> None:
    """Print lines for recorded_seeds.py. Exit with 1 if a mutation is not detected."""
    known = [mutation.name for mutation in MUTATIONS]
    if unknown := set(names or ()) - set(known):
        raise typer.BadParameter(f"no such mutation: {', '.join(sorted(unknown))}")
    is_complete = True
    for name, seed in find_failing_seeds(
        names or known, range(seeds), jobs=jobs or os.cpu_count() or 1
    ):
        is_complete &= seed is not None
        typer.echo(f"{name}: UNCAUGHT in {seeds} runs" if seed is None else f'"{name}": {seed},')
    raise typer.Exit(0 if is_complete else 1)
