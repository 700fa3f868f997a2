"""Projections, which store aggregate states and recent command results atomically."""

from landed.aggregates.projections.fold import (
    Folded,
    OwnWrites,
    VersionGap,
    fold_page,
    from_snapshot,
)
from landed.aggregates.projections.interface import (
    Advance,
    Domain,
    Projection,
    RecordedResult,
    ResultEntry,
    SnapshotDomain,
    View,
)
from landed.aggregates.projections.memory import AGGREGATES_MAX, MemoryProjection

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
