"""The model test as a place to detect mutations."""

from __future__ import annotations

from typing import Final

from tests.mutations.mutation import Ground, ReportLine
from tests.simulation.shop.databases import open_database
from tests.simulation.shop.explore import explain
from tests.simulation.shop.generator import generate
from tests.simulation.shop.run import run

_RUNS_MAX: Final = 24
"""Runs spent on shrinking one scenario."""


def _look(seed: int) -> tuple[ReportLine, ...]:
    with open_database("sqlite") as database:
        return tuple(ReportLine(*one) for one in run(generate(seed), database).violations)


def _shorten(seed: int, invariant: str) -> list[str]:
    with open_database("sqlite") as database:
        return explain(generate(seed), invariant, database, _RUNS_MAX).splitlines()


SHOP: Final = Ground("model", _look, _shorten)
