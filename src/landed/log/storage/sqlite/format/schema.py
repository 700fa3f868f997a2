"""The schema of a SQLite log file.

The cost of a commit depends on the B-tree pages and rows that it writes, so the schema minimizes
both. Entries are append-only and packed into page-sized rows. Each batch links to the aggregate's
previous batch, which avoids an index on (aggregate, version). Heads can be derived from entries, so
they are written lazily in row order, and the latest entries are replayed on open.
"""

from __future__ import annotations

from typing import Final

APPLICATION_ID: Final = 0x4C4E4431
"""``LND1``, which identifies a Landed log in the SQLite header."""

SCHEMA_VERSION: Final = 1
"""Stored in the SQLite header. Files with another version are rejected."""

HEADS_UNTIL: Final = "heads_until"
"""Name of the setting that holds the position up to which ``heads`` is current."""

ANCHOR_EVERY: Final = 64
"""Number of versions between anchors, which limits the links that a read must follow."""

PAGE_BYTES: Final = 4096
"""SQLite's default page size, equal to the usual memory page size."""

HALF: Final = 2**63
"""Offset subtracted from unsigned 64-bit numbers so that they sort correctly in SQL."""


def to_column(number: int) -> int:
    """Convert an unsigned 64-bit number to a signed column value, preserving order."""
    return number - HALF


def from_column(value: int) -> int:
    """Convert a column value back to an unsigned 64-bit number."""
    return value + HALF


TABLES: Final = (
    # Settings: log_id, restore_epoch, num_shards, routing_rule and heads_until (see HEADS_UNTIL).
    # `row_check` covers the name and value.
    """
    CREATE TABLE meta (
      name TEXT PRIMARY KEY,
      value TEXT NOT NULL,
      row_check INTEGER NOT NULL
    ) WITHOUT ROWID
    """,
    # Batches, trims and deletes in feed order. Each row holds several entries of one commit.
    #   position  position of the first entry
    #   entries   metadata of each entry, with a CRC-32 that also covers `position`
    #   bodies    concatenated payloads; last, so that reading metadata skips their pages
    """
    CREATE TABLE packs (
      position INTEGER PRIMARY KEY,
      entries BLOB NOT NULL,
      bodies BLOB NOT NULL
    )
    """,
    # The number by which other tables refer to an aggregate. Written with its first entry.
    """
    CREATE TABLE aggregates (
      number INTEGER PRIMARY KEY,
      key BLOB NOT NULL UNIQUE
    )
    """,
    # Heads, current up to `heads_until`. Later changes are derived from the entries. A new
    # aggregate's head is written with its first entry. Each row has slots for several aggregates. A
    # slot holds the head, the position of the latest batch, and the last writer's highest sequence,
    # which takes precedence over `sequences`. An aggregate with one writer therefore needs no row
    # in `sequences`. When the writer changes, the previous writer's sequence moves there in the
    # same commit.
    """
    CREATE TABLE heads (
      chunk INTEGER PRIMARY KEY,
      states BLOB NOT NULL
    )
    """,
    # The highest sequences of all other writers. Trims and deletes never remove them. `pair` is the
    # aggregate number (8 bytes, big-endian) followed by the client id. It is a single column so
    # that a descending search cannot skip a corrupt row.
    """
    CREATE TABLE sequences (
      pair BLOB PRIMARY KEY NOT NULL,
      highest_seq INTEGER NOT NULL,
      row_check INTEGER NOT NULL
    ) WITHOUT ROWID
    """,
    # The position of every 64th version. Only a hint: readers verify the entry it points to.
    """
    CREATE TABLE anchors (
      aggregate INTEGER NOT NULL,
      generation INTEGER NOT NULL,
      version INTEGER NOT NULL,
      position INTEGER NOT NULL,
      PRIMARY KEY (aggregate, generation, version)
    ) WITHOUT ROWID
    """,
    # Batches to reclaim, keyed by the position of the trim or delete. Each row covers the versions
    # of `generation` less than `below`, found by following links from `start`.
    """
    CREATE TABLE dead (
      position INTEGER PRIMARY KEY,
      aggregate INTEGER NOT NULL,
      generation INTEGER NOT NULL,
      below INTEGER NOT NULL,
      start INTEGER NOT NULL
    )
    """,
    # Audit log of manual repairs.
    """
    CREATE TABLE repairs (
      number INTEGER PRIMARY KEY,
      at_ms INTEGER NOT NULL,
      action TEXT NOT NULL,
      subject TEXT NOT NULL,
      before TEXT NOT NULL,
      after TEXT NOT NULL,
      reason TEXT NOT NULL,
      actor TEXT NOT NULL
    )
    """,
)
