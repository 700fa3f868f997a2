"""The benchmarks' README shows the stored results, and reports a loss as a loss."""

from __future__ import annotations

from benchmarks.report import GENERATED, HERE, PUBLISHED, Results, Row, Sample


def test_the_benchmark_readmes_table_and_chart_match_the_published_results() -> None:
    """To fix: python -m benchmarks --load benchmarks/published.json --publish."""
    results = Results.load(PUBLISHED)
    assert [results.markdown()] == GENERATED.findall((HERE / "README.md").read_text("utf-8"))
    assert [results.summary()] == GENERATED.findall((HERE.parent / "README.md").read_text("utf-8"))
    assert results.chart() == (HERE / "chart.svg").read_text("utf-8")


def test_benchmark_targets_treat_a_lower_rate_as_worse_and_a_lower_delay_as_better() -> None:
    own, other = [Sample(50, cpu_ms=2)], [Sample(100, cpu_ms=4)]
    rate = Row("rate", own, "other", other, rate_at_least=0.8, cpu_at_most=0.8)
    assert (0.5, "rate ≥ 0.8: **missed**; CPU ≤ 0.8: met") == (rate.advantage, rate.target())
    assert 2 == Row("delay", own, "other", other, unit="ms").advantage
