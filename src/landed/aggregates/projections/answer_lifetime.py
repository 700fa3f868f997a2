"""Expiry of stored results.

Ages use the log server's time, and remaining lifetimes use a monotonic clock. An incorrect wall
clock on a replica therefore cannot shorten the retry window (rule S27).
"""

from __future__ import annotations

from typing import Generic, NamedTuple, TypeVar

from landed.aggregates.projections.interface import RecordedResult

S = TypeVar("S")


class ExpiringResult(NamedTuple, Generic[S]):
    """A stored result and its expiry time on the projection's monotonic clock."""

    recorded: RecordedResult[S]
    expires_at_ms: float


def life_left_ms(*, batch_ms: int, newest_ms: int, life_ms: float) -> float:
    """Return the remaining lifetime of a replayed event's result. It is 0 or less if expired.

    The age is measured from the newest known server time. It is clamped at 0, because timestamps
    can go backwards when the leader changes. The newest event counts as just written, which errs on
    the side of retaining it.
    """
    return life_ms - max(0, newest_ms - batch_ms)


def merge(known: ExpiringResult[S], fresh: ExpiringResult[S]) -> ExpiringResult[S]:
    """Combine two results of one request into the preferred one, with the later expiry (rule S28)."""
    expires_at_ms = max(known.expires_at_ms, fresh.expires_at_ms)
    return ExpiringResult(choose_result(known.recorded, fresh.recorded), expires_at_ms)


def choose_result(known: RecordedResult[S], fresh: RecordedResult[S]) -> RecordedResult[S]:
    """Choose between two results of one request. Prefer this service's, then the higher version."""
    is_better = (fresh.other_writer is None, fresh.version) > (
        known.other_writer is None,
        known.version,
    )
    return fresh if is_better else known
