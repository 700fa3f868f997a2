"""The rows that remember. The same names on SQLite and PostgreSQL.

Times are integer microseconds since 1970; ids are UUIDs made by the library (version 7), so that a
duplicate consumes no sequence; digests are 32 bytes; payloads are bytes that no database re-encodes.
A database that has no tables gets them as they are declared here; a change needs a step in migrations.py.
"""

from landed.effects.database.tables.columns import metadata
from landed.effects.database.tables.receiving import (
    cursors,
    forms,
    gap_reports,
    ingest_clock,
    payloads,
    quarantine,
    receipt_conflicts,
    receipts,
    rejections,
    runs,
)
from landed.effects.database.tables.sending import (
    actions,
    alerts,
    attempts,
    contracts,
    effect_causes,
    effects,
    erasure_reports,
    meta,
    order_heads,
    order_versions,
    outbox,
    reconciliations,
    reviews,
    schedule,
    stopped_queues,
    subscriptions,
)

__all__ = [
    "actions",
    "alerts",
    "attempts",
    "contracts",
    "cursors",
    "effect_causes",
    "effects",
    "erasure_reports",
    "forms",
    "gap_reports",
    "ingest_clock",
    "meta",
    "metadata",
    "order_heads",
    "order_versions",
    "outbox",
    "payloads",
    "quarantine",
    "receipt_conflicts",
    "receipts",
    "reconciliations",
    "rejections",
    "reviews",
    "runs",
    "schedule",
    "stopped_queues",
    "subscriptions",
]
