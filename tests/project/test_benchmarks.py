"""The benchmarks' README shows the stored results, and reports a loss as a loss."""

from __future__ import annotations

import random
from itertools import chain, repeat

import pytest
from benchmarks.fast_paths import FAST_PATHS
from benchmarks.harness import SRC, Bench
from benchmarks.report import (
    CONTROL,
    GENERATED,
    HERE,
    PUBLISHED,
    Results,
    Row,
    Sample,
    median_interval,
)
from benchmarks.scenarios import compare


def test_the_benchmark_readmes_table_and_chart_match_the_published_results() -> None:
    """To fix: python -m benchmarks --load benchmarks/published.json --publish."""
    results = Results.load(PUBLISHED)
    assert [results.markdown()] == GENERATED.findall((HERE / "README.md").read_text("utf-8"))
    assert [results.summary()] == GENERATED.findall((HERE.parent / "README.md").read_text("utf-8"))
    assert results.chart() == (HERE / "chart.svg").read_text("utf-8")


def test_the_chart_treats_a_lower_rate_as_worse_and_a_lower_delay_as_better() -> None:
    own, other = [Sample(50, cpu_ms=2)], [Sample(100, cpu_ms=4)]
    assert 0.5 == Row("rate", own, "other", other).advantage
    assert 2 == Row("delay", own, "other", other, unit="ms").advantage


def test_a_comparison_whose_other_side_was_skipped_is_named_below_the_table() -> None:
    rows = [
        Row("Jobs", [Sample(50)], "Celery", []),
        Row("Jobs", [Sample(50)], "DBOS", [Sample(25)]),
    ]
    table, _caption, skipped = (
        Results(Results.load(PUBLISHED).conditions, rows).text().split("\n\n")
    )
    assert ("DBOS" in table, "Celery" in table) == (True, False)
    assert skipped.endswith("redis-server):\n  Jobs, beside Celery")


@pytest.mark.parametrize("rounds", [6, 20, 60])
def test_the_interval_contains_the_true_median_in_95_percent_of_runs(rounds: int) -> None:
    rng = random.Random(rounds)
    runs = ([rng.lognormvariate(0, 1) for _ in range(rounds)] for _ in range(4000))
    share = sum(low < 1 < high for low, high in map(median_interval, runs)) / 4000
    assert 0.945 < share < 0.985  # the ranks are whole numbers, so it is a little above 95 %


STEADY, NOISY = [0.97, 1.03] * 10, [0.85, 1.03] * 10


@pytest.mark.parametrize(
    ("rates", "cpu_ms", "other_cpu", "reason"),
    [
        (STEADY, STEADY, 0.02, None),
        (NOISY, STEADY, 0.02, "the control's rate ratio is 0.850 to 1.030"),
        (STEADY, NOISY, 0.02, "the control's CPU ratio is 0.850 to 1.030"),
        ([1.2] * 20, STEADY, 0.02, "the control's rate ratio is 1.200 to 1.200"),
        (STEADY, STEADY, 0.3, "Other processes used up to 30% of the CPU"),
        (STEADY[:5], STEADY[:5], 0.02, "too few rounds"),
    ],
)
def test_only_an_undisturbed_run_can_be_published(rates, cpu_ms, other_cpu, reason) -> None:
    own = list(map(Sample, rates, cpu_ms, strict=True))
    conditions = Results.load(PUBLISHED).conditions | {"other_cpu": other_cpu}
    results = Results(conditions, [Row("Jobs", own, CONTROL, [Sample(1, 1)] * len(own))])
    assert [reason in obstacle for obstacle in results.find_obstacles()] == [True] * bool(reason)


@pytest.mark.parametrize(("slow_slices", "rounds"), [(0, 20), (10, 40), (1_000, 100)])
def test_a_noisy_control_gets_more_rounds_up_to_a_limit(tmp_path, slow_slices, rounds):
    rates = chain(repeat(0.5, slow_slices), repeat(1))
    sides = {"Landed": (lambda _: Sample(1, 1), 1), CONTROL: (lambda _: Sample(next(rates), 1), 1)}
    bench = Bench(None, tmp_path, is_quick=False, rounds=20, src=SRC, conditions={})
    assert [len(samples) for samples in compare(bench, sides).values()] == [rounds, rounds]


@pytest.mark.parametrize("name", FAST_PATHS)
def test_each_fast_path_can_be_measured_and_names_its_command(name: str) -> None:
    source = (SRC / "landed" / FAST_PATHS[name].file).read_text("utf-8")
    assert source.count(FAST_PATHS[name].old) == 1
    assert f"python -m benchmarks.fast_paths {name}" in source
