"""Ages are server time, never negative; a life is never shortened."""

from __future__ import annotations

import pytest

from landed.log.projections.base import ExpiringResult, RecordedResult, life_left_ms, merge


@pytest.mark.parametrize(
    ("batch_ms", "newest_ms", "left_ms"),
    [(1_000, 1_000, 500.0), (1_000, 1_200, 300.0), (1_000, 1_500, 0.0), (1_400, 1_000, 500.0)],
)
def test_a_stored_results_remaining_lifetime_is_its_ttl_minus_its_age_clamped_at_zero(
    batch_ms: int, newest_ms: int, left_ms: float
) -> None:
    assert life_left_ms(batch_ms=batch_ms, newest_ms=newest_ms, life_ms=500.0) == left_ms


def test_two_results_of_one_request_merge_into_the_newer_with_the_later_expiry() -> None:
    old, new = RecordedResult("old", 1, b"f"), RecordedResult("new", 2, b"f")
    assert merge(ExpiringResult(old, 9.0), ExpiringResult(new, 5.0)) == ExpiringResult(new, 9.0)
    assert merge(ExpiringResult(new, 5.0), ExpiringResult(old, 9.0)) == ExpiringResult(new, 9.0)
