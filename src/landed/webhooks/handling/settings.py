"""How handlings go: how many, how long, and how often again."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from landed.effects.queue.leases import TAKEOVER_S

TRIES_MAX: Final = 10
"""Failures of a handler on one event before it is set aside (``handler_poison``)."""
LIMIT_S: Final = 30.0
"""How long one handler may take; on PostgreSQL also one of its statements, or a pause between."""
BACKOFF_US: Final = 1_000_000
BACKOFF_MAX_US: Final = 600_000_000


@dataclass(frozen=True, slots=True, kw_only=True)
class HandlingSettings:
    """The worker's defaults for functions that set no limits of their own."""

    batch: int = 16
    """Claims held at most. More than run at once, so that a free slot never waits for a claim."""
    concurrency: int = 8
    """Shared by all functions without ``concurrency=``. SQLite has one writer and runs one at a time."""
    tries_max: int = TRIES_MAX
    limit_s: float = LIMIT_S
    takeover_s: float = TAKEOVER_S
    """How soon others take up the work of a worker that was killed; its leases are renewed till then."""
    backoff_us: int = BACKOFF_US
    backoff_max_us: int = BACKOFF_MAX_US
