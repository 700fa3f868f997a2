"""The benchmarks' README shows the stored results, and reports a loss as a loss."""

from __future__ import annotations

from benchmarks.report import GENERATED, HERE, PUBLISHED, Results, Row, Sample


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
