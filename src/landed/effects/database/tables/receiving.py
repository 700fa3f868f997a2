"""What was received: events, what was set aside of them, and runs that take or replay many."""

from __future__ import annotations

from typing import Final

from sqlalchemy import (
    CheckConstraint,
    Column,
    Index,
    Integer,
    PrimaryKeyConstraint,
    Table,
    Text,
    UniqueConstraint,
)

from landed.effects.database.ddl import (
    keep_columns,
    keep_rows,
)
from landed.effects.database.schema import PREFIX
from landed.effects.database.tables.columns import (
    blob,
    metadata,
    number,
    only,
    payload,
    quoting,
    string,
    time,
    uuid,
)

receipts: Final = Table(
    PREFIX + "receipts",
    metadata,
    uuid("receipt_id", primary_key=True),
    string("namespace"),
    blob("identity_digest"),
    string("source", nullable=True),
    string("event_id", nullable=True),
    string("identity_rule"),
    string("type"),
    string("schema_version", nullable=True),
    string("subject", nullable=True),
    time("occurred_at", nullable=True),
    time("signed_at", nullable=True),
    time("received_at"),
    string("fingerprint_form"),
    blob("fingerprint"),
    number("size_bytes"),
    string("content_type", nullable=True),
    string("auth_method"),
    string("auth_key_id"),
    string("auth_result"),
    string("transport"),
    string("transport_ref", nullable=True),
    string("disposition"),
    string("disposition_reason", nullable=True),
    string("origin", default="live"),
    string("sequence", nullable=True),
    time("settled_at", nullable=True),
    number("settled_ingest_us", nullable=True),
    number("erased_level", default=0),
    UniqueConstraint("identity_digest", name=PREFIX + "receipts_identity"),
    CheckConstraint(
        "disposition IN ('accepted','ignored','quarantined','released','rejected')",
        name=PREFIX + "receipts_disposition",
    ),
)
Index(
    PREFIX + "receipts_unsettled",
    receipts.c.received_at,
    **only("settled_at IS NULL"),
)
# Payloads have one age, and identities one for each namespace.
Index(
    PREFIX + "receipts_to_erase",
    receipts.c.settled_at,
    **only("settled_at IS NOT NULL AND erased_level = 0"),
)
Index(
    PREFIX + "receipts_to_purge",
    receipts.c.namespace,
    receipts.c.settled_at,
    **only("settled_at IS NOT NULL AND erased_level = 1"),
)
# For events that prove what became of an effect: newest first, of one producer and type.
Index(PREFIX + "receipts_evidence", receipts.c.namespace, receipts.c.type, receipts.c.received_at)

Index(PREFIX + "receipts_event", receipts.c.event_id)
Index(PREFIX + "receipts_subject", receipts.c.subject, **only("subject IS NOT NULL"))

payloads: Final = Table(
    PREFIX + "payloads",
    metadata,
    uuid("receipt_id", primary_key=True),
    payload("body"),
    quoting("headers", nullable=True),
    time("erased_at", nullable=True),
)

receipt_conflicts: Final = Table(
    PREFIX + "receipt_conflicts",
    metadata,
    uuid("conflict_id", primary_key=True),
    uuid("receipt_id"),
    string("fingerprint_form"),
    blob("fingerprint"),
    payload("body"),
    string("schema_version", nullable=True),
    string("auth_key_id"),
    time("received_at"),
    UniqueConstraint("receipt_id", "fingerprint", name=PREFIX + "conflicts_once"),
)

forms: Final = Table(
    PREFIX + "fingerprint_schemes",
    metadata,
    Column("name", Text, primary_key=True),
    string("declaration"),
)

rejections: Final = Table(
    PREFIX + "rejections",
    metadata,
    string("namespace"),
    string("reason"),
    time("hour"),
    number("count"),
    string("sample"),
    time("first_at"),
    time("last_at"),
    PrimaryKeyConstraint("namespace", "reason", "hour"),
)

quarantine: Final = Table(
    PREFIX + "quarantine",
    metadata,
    uuid("receipt_id", primary_key=True),
    string("reason"),
    quoting("detail"),
    string("owner"),
    time("opened_at"),
    payload("payload"),
    # The position that the event holds among the events of its order key, until it is resolved.
    string("order_key", nullable=True),
    number("order_seq", nullable=True),
    string("decision", default="open"),
    string("decided_by", nullable=True),
    time("decided_at", nullable=True),
    string("decision_reason", nullable=True),
    uuid("replay_id", nullable=True),
    CheckConstraint(
        "decision IN ('open','released','rejected')", name=PREFIX + "quarantine_decision"
    ),
)
Index(
    PREFIX + "quarantine_open",
    quarantine.c.opened_at,
    **only("decision = 'open'"),
)
keep_rows(quarantine)
keep_columns(
    quarantine,
    ["receipt_id", "reason", "owner", "opened_at"],
    erasable=["payload"],
    blankable=["detail"],
)

runs: Final = Table(
    PREFIX + "replays",
    metadata,
    uuid("replay_id", primary_key=True),
    string("kind"),
    string("label"),
    string("namespace"),
    string("source"),
    string("requested_by"),
    string("reason"),
    string("approved_by", nullable=True),
    string("plan"),
    blob("plan_digest"),
    string("state"),
    string("pause_reason", nullable=True),
    number("events_max", nullable=True),
    number("receipts_max", nullable=True),
    number("effects_max", nullable=True),
    number("quarantines_max", nullable=True),
    number("rate_millitokens", nullable=True),
    number("cursor", default=0),
    number("accepted", default=0),
    number("duplicates", default=0),
    number("ignored", default=0),
    number("quarantined", default=0),
    number("conflicts", default=0),
    number("rejected", default=0),
    number("new_effects", default=0),
    number("bucket_millitokens", default=0),
    time("bucket_at", nullable=True),
    time("created_at"),
    time("changed_at"),
    CheckConstraint(
        "state IN ('draft','approved','running','paused','completed','aborted')",
        name=PREFIX + "replays_state",
    ),
)

gap_reports: Final = Table(
    PREFIX + "gap_reports",
    metadata,
    uuid("report_id", primary_key=True),
    uuid("replay_id", nullable=True),
    string("namespace"),
    time("created_at"),
    string("phase"),
    string("report"),
)

ingest_clock: Final = Table(
    PREFIX + "ingest_clock",
    metadata,
    Column("id", Integer, primary_key=True, autoincrement=False),
    number("elapsed_us", default=0),
    time("heartbeat_at"),
)
"""One row: how long events could be received, all told."""

cursors: Final = Table(
    PREFIX + "feed_cursors",
    metadata,
    Column("name", Text, primary_key=True),
    string("position"),
    time("changed_at"),
)
"""How far a follower of some feed has come; moved in the transaction that keeps what it read."""
