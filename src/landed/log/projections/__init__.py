"""Projections, which store aggregate states and recent command results atomically."""

from landed.log.projections.base import (
    Advance,
    Domain,
    Folded,
    OwnWrites,
    Projection,
    RecordedResult,
    ResultEntry,
    SnapshotDomain,
    VersionGap,
    View,
    fold_page,
    from_snapshot,
)
from landed.log.projections.memory import AGGREGATES_MAX, MemoryProjection

__all__ = [
    "AGGREGATES_MAX",
    "Advance",
    "Domain",
    "Folded",
    "MemoryProjection",
    "OwnWrites",
    "Projection",
    "RecordedResult",
    "ResultEntry",
    "SnapshotDomain",
    "VersionGap",
    "View",
    "fold_page",
    "from_snapshot",
]
