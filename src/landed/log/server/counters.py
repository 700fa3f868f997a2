"""Counters that the log server updates while it runs."""

from __future__ import annotations

from dataclasses import dataclass, field

from landed.log.protocol.messages import Operation


@dataclass(slots=True)
class Counters:
    """Totals since the server started.

    These are plain integers because several change with every request, and a
    ``prometheus_client.Counter`` takes a lock for each increment. ``metrics.py`` exports them.
    """

    connections_opened: int = 0
    connections_refused: int = 0
    """Connections closed immediately because a connection limit was reached."""
    requests: dict[Operation, int] = field(default_factory=lambda: dict.fromkeys(Operation, 0))
    """Completely received requests, by operation."""
    responses: int = 0
    """Responses written to a transport."""
    received_bytes: int = 0
    sent_bytes: int = 0
    writes: int = 0
    """Socket writes.

    One write carries all responses of a connection in one event loop iteration.
    """
    violations: int = 0
    dropped_slow: int = 0
    """Clients disconnected because they read too slowly."""
    dropped_idle: int = 0
    """Connections closed because no complete request arrived in time."""
