"""The circuit breaker for connection attempts."""

from __future__ import annotations

from landed.log.client.pool.assign import BreakerState


class Breaker:
    """A circuit breaker for one node (rule P15).

    Only failed connection attempts open it. Broken connections and cancelled calls do not.
    """

    def __init__(self, cooldown_s: float) -> None:
        self._cooldown_s = cooldown_s
        self._open_until: float | None = None

    def state(self, now: float) -> BreakerState:
        """Return the state at loop time ``now``."""
        if self._open_until is None:
            return BreakerState.CLOSED
        return BreakerState.OPEN if now < self._open_until else BreakerState.TRIAL

    def failed(self, now: float) -> None:
        """Open the breaker for the cooldown period."""
        self._open_until = now + self._cooldown_s

    def succeeded(self) -> None:
        """Close the breaker."""
        self._open_until = None
