"""The dependencies that the loops of one worker share."""

from __future__ import annotations

import random
from dataclasses import dataclass, field

from landed.base.instrumentation import EventCallback, ignore_event
from landed.db.connections.database import Database
from landed.runtime.functions.registry import Registry


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerSettings:
    """The retry delays, lease length and other timing settings of a worker.

    Names that end in ``_us`` are in microseconds, and those that end in ``_s`` are in seconds.
    """

    retry_us: int = 1_000_000
    """The longest delay before the second attempt. It doubles for each later attempt."""
    retry_max_us: int = 600_000_000
    lookup_us: int = 1_000_000
    """The delay before the first check of an unknown outcome. It doubles for each later check."""
    lookup_max_us: int = 900_000_000
    lease_s: float = 10.0
    """The length of a lease. It is renewed while the effect is being sent or checked."""
    breaker_after: int = 5
    """Consecutive failures before the circuit breaker pauses calls to a host."""
    breaker_s: float = 1.0
    breaker_max_s: float = 30.0
    breaker_review_max_s: float = 600.0
    """The longest pause while each failed call needs an operator."""
    sweep_every_s: float = 3600.0
    gauge_every_s: float = 15.0


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerContext:
    """The database, registry and settings of one worker."""

    database: Database
    registry: Registry
    worker: str
    """The worker's name, stored with attempts and leases for display only."""
    on_event: EventCallback = ignore_event
    rng: random.Random = field(default_factory=random.Random)
    worker_settings: WorkerSettings = field(default_factory=WorkerSettings)

    def crash_point(self, point: str) -> None:
        """Report reaching a named point, such as ``"before_attempt_commit"``, where tests can inject a crash.

        The points are listed in tests/system/end_to_end/README.md.
        """
        self.on_event("crash_point", {"point": point})
