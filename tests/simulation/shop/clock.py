"""The simulated clock: the loop's virtual time, pauses that pass at once, and an error."""

from __future__ import annotations

import asyncio
from typing import Final

from landed._internal.clock import MonotonicMs, WallMs

BEGAN_MS: Final = 1_800_000_000_000
"""What an exact wall clock says when a run begins."""


class SimulatedClock:
    """The true time of a run, and the clock that the ledger reads.

    Requests, questions and transactions take the loop's virtual time. A pause is added at once: no
    worker polls meanwhile. On SQLite all workers read the same machine's clock.
    """

    def __init__(self) -> None:
        self._began_s = asyncio.get_running_loop().time()
        self._paused_s = 0.0
        self._error_s = 0.0

    def now_s(self) -> float:
        """True seconds since the run began."""
        return asyncio.get_running_loop().time() - self._began_s + self._paused_s

    def let_pass(self, seconds: float) -> None:
        """Let time pass at once."""
        self._paused_s += seconds

    def set_error(self, error_s: float) -> None:
        """Set the ledger's wall clock ahead of the true time; behind it if negative."""
        self._error_s = error_s

    @staticmethod
    def wall_ms_at(at_s: float) -> float:
        """What an exact clock says at a moment, milliseconds since 1970."""
        return BEGAN_MS + at_s * 1000

    def wall_ms(self) -> WallMs:
        """What the ledger's clock says, milliseconds since 1970."""
        return WallMs(int(self.wall_ms_at(self.now_s() + self._error_s)))

    def monotonic_ms(self) -> MonotonicMs:
        """True time: a monotonic clock is never set."""
        return MonotonicMs(self.now_s() * 1000)


class StoppedClock:
    """Shows the moment at which every run begins."""

    def wall_ms(self) -> WallMs:
        """Milliseconds since 1970."""
        return WallMs(BEGAN_MS)

    def monotonic_ms(self) -> MonotonicMs:
        """Milliseconds."""
        return MonotonicMs(0)
