"""Retry limits and timeouts for ``SafeLoop``."""

from __future__ import annotations

import math
from dataclasses import dataclass

from landed.shared.errors import ConfigurationError


@dataclass(frozen=True, slots=True, kw_only=True)
class RetryPolicy:
    """Retry limits and timeouts for a ``SafeLoop``. Durations are in seconds.

    Use the same policy on all replicas. ``window_s`` in particular is part of your API's contract.

    Raises:
        ConfigurationError: A value is out of range, ``deadline_s + window_margin_s`` exceeds
            ``window_s``, or ``attempt_timeout_s`` is not below ``deadline_s``.
    """

    attempts_max: int = 5
    deadline_s: float = 20.0
    """Time limit for the whole call.

    It must fit in the window, so that results outlive all attempts.
    """
    attempt_timeout_s: float = 5.0
    """Timeout for each request to the log."""
    backoff_first_s: float = 0.05
    """Upper bound of the first random backoff delay. It doubles after each attempt."""
    backoff_max_s: float = 1.0
    window_s: float = 90.0
    """How long a retry receives the original result. It is meant for transport-level retries."""
    window_margin_s: float = 10.0
    """Additional time for which results are retained. Clients must not rely on it."""
    scan_horizon_s: float | None = None
    """How far back to scan the log for a request whose result expired.

    This costs one more read per new request. None disables the scan.
    """

    def __post_init__(self) -> None:
        if self.attempts_max < 1:
            raise ConfigurationError(f"attempts_max must be at least 1, not {self.attempts_max}.")
        for name in ("deadline_s", "attempt_timeout_s", "backoff_first_s", "window_s"):
            if not getattr(self, name) > 0:
                raise ConfigurationError(f"{name} must be above 0, not {getattr(self, name)}.")
        for name in ("window_s", "window_margin_s", "backoff_max_s"):
            if not math.isfinite(getattr(self, name)):
                raise ConfigurationError(
                    f"{name} must be a finite number of seconds, not {getattr(self, name)}."
                )
        if self.window_margin_s < 0 or self.backoff_max_s < self.backoff_first_s:
            raise ConfigurationError(
                "window_margin_s must not be negative, and backoff_max_s must be at least "
                "backoff_first_s."
            )
        if self.deadline_s + self.window_margin_s > self.window_s:
            raise ConfigurationError(
                "deadline_s + window_margin_s must fit into window_s, or a retry could "
                f"outlive the stored result: {self.deadline_s} + {self.window_margin_s} > "
                f"{self.window_s}"
            )
        if self.attempt_timeout_s >= self.deadline_s:
            raise ConfigurationError(
                f"attempt_timeout_s must be below deadline_s: "
                f"{self.attempt_timeout_s} >= {self.deadline_s}"
            )
        if self.scan_horizon_s is not None and not self.scan_horizon_s > 0:
            raise ConfigurationError("scan_horizon_s must be above 0, or None")

    @property
    def life_ms(self) -> float:
        """How long a result is retained after it is recorded, in milliseconds."""
        return (self.window_s + self.window_margin_s) * 1000.0
