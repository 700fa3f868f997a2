"""A clock that a test turns by hand."""

from __future__ import annotations

from landed.shared.clock import MonotonicMs, SystemClock, WallMs


class ManualClock:
    """Stands still until it is turned; both of its times then move together.

    Pass it wherever a ``Clock`` is accepted. PostgreSQL still uses its own clock.

    Args:
        wall_ms: where it starts, milliseconds since 1970; None: now.
    """

    def __init__(self, wall_ms: int | None = None) -> None:
        self._start_ms = int(SystemClock().wall_ms()) if wall_ms is None else wall_ms
        self._passed_ms = 0.0

    def wall_ms(self) -> WallMs:
        return WallMs(int(self._start_ms + self._passed_ms))

    def monotonic_ms(self) -> MonotonicMs:
        return MonotonicMs(self._passed_ms)

    def advance(self, seconds: float) -> None:
        """Let time pass."""
        if seconds < 0:
            raise ValueError("time does not go back")
        self._passed_ms += seconds * 1000
