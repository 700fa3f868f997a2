"""The fleet simulation violates no invariant, reaches every coverage mark, and is deterministic."""

import os
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable

import pytest

from tests.simulation.fleet.checks.coverage import ALL_MARKS
from tests.simulation.fleet.explore import explore, simulate
from tests.simulation.fleet.plan import draw
from tests.simulation.fleet.timeline import format_final_log, format_timeline

pytestmark = pytest.mark.slow

SEEDS = 30
RARE = (43, 47, 58, 70, 79, 123, 544)
"""Seeds that reach the rare coverage marks."""
MANY = 2000


def check_seeds(seeds: Iterable[int], **options) -> Counter[str]:
    """Assert that the runs have no violations. Return the number of runs that reached each mark."""
    marks: Counter[str] = Counter()
    for report in explore(seeds, **options):
        replay = f"python -m tests.simulation.fleet --seed {report.seed}"
        assert () == report.violations, replay
        marks.update(report.marks)
    return marks


def test_two_replica_simulations_violate_no_invariant_and_reach_every_tracked_edge_case():
    marks = check_seeds([*range(SEEDS), *RARE])
    if set(ALL_MARKS) != set(marks):  # the seeds in RARE are outdated
        marks += check_seeds(range(SEEDS, 10 * SEEDS))
    assert set(ALL_MARKS) == set(marks)


def test_simulations_with_five_replicas_violate_no_invariant():
    check_seeds(range(1000, 1010), replicas=5)


def test_simulations_with_one_replica_violate_no_invariant():
    check_seeds(range(2000, 2010), replicas=1)


def test_simulations_on_a_sqlite_log_violate_no_invariant():
    check_seeds(range(3000, 3010), engine="sqlite")


@pytest.mark.long
@pytest.mark.parametrize(
    ("replicas", "engine", "first"),
    [(2, "memory", 10_000), (3, "memory", 20_000), (2, "sqlite", 30_000)],
)
def test_thousands_of_simulated_runs_keep_the_invariants(replicas, engine, first):
    check_seeds(range(first, first + MANY), replicas=replicas, engine=engine)


def timeline(seed: int, engine: str = "memory") -> list[str]:
    """Return the timeline of a run, with exact times."""
    result = simulate(draw(seed, engine=engine))
    exact = [f"{entry.at!r} {entry.host} {entry.name}" for entry in result.history.entries]
    return exact + format_timeline(result.history) + format_final_log(result.history)


def test_the_same_seed_produces_the_same_simulation_timeline():
    timelines = [timeline(seed) for seed in range(6)]
    assert timelines == [timeline(seed) for seed in range(6)]
    assert len({tuple(lines) for lines in timelines}) == len(timelines)


def test_a_simulation_on_sqlite_is_deterministic():
    # Ids that the file generates are not shown.
    assert timeline(3, "sqlite") == timeline(3, "sqlite")


@pytest.mark.real_loop
def test_a_simulation_timeline_does_not_depend_on_pythonhashseed():
    program = (
        "from test_fleet import timeline; from hashlib import sha256;"
        "print(*(sha256(chr(10).join(timeline(s)).encode()).hexdigest() for s in range(4)))"
    )
    here = os.path.dirname(__file__)  # noqa: PTH120
    printed = set()
    for hash_seed in ("0", "4711"):
        environment = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": here}
        done = subprocess.run(
            [sys.executable, "-c", program],
            env=environment, capture_output=True, text=True, timeout=120, check=True,
        )  # fmt: skip
        printed.add(done.stdout)
    assert len(printed) == 1
