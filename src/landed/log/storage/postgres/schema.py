"""The PostgreSQL schema of the log and the layout of feed positions."""

from __future__ import annotations

from typing import Final

from landed.shared.postgres.migrate import Migration

PART: Final = "log"
"""The name under which this schema's migrations are recorded."""

HALF: Final = 2**63
"""Offset subtracted from unsigned 64-bit numbers so that they sort correctly in SQL."""

ORDINAL_BITS: Final = 18
"""Bits of a position that number the changes within a transaction. Enough for any request."""
PARTS_MAX: Final = 2**ORDINAL_BITS - 1
TRANSACTIONS_MAX: Final = 2 ** (63 - ORDINAL_BITS) - 1
"""Maximum of transaction id plus shift (45 bits): 100 years at 10,000 transactions per second."""
MARGIN: Final = 2**28
"""Gap between the highest known position and a new shift, in transactions (268 million).

It prevents reuse of positions that a lost primary or the source of a backup assigned later.
"""

RIGHTS: Final = {
    "landed.landed_log": "SELECT, UPDATE",
    "landed.landed_log_entries": "SELECT, INSERT, DELETE",
    "landed.landed_log_heads": "SELECT, INSERT, UPDATE",
    "landed.landed_log_sequences": "SELECT, INSERT, UPDATE",
    "landed.landed_log_dead": "SELECT, INSERT, UPDATE, DELETE",
}
"""Privileges required by a role that does not own the tables."""

STEPS: Final = (
    Migration(
        1,
        """
    -- The log's identity. `cluster`, `table_oid` and `timeline` detect a restore or a failover.
    -- `shift` is added to transaction ids to form feed positions.
    CREATE TABLE landed.landed_log (
      only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
      log_id uuid NOT NULL,
      restore_epoch bigint NOT NULL,
      num_shards bigint NOT NULL,
      routing_rule text NOT NULL,
      cluster text NOT NULL,
      table_oid bigint NOT NULL,
      timeline text NOT NULL,
      shift bigint NOT NULL
    );
    -- One row per batch, trim or delete, in feed order.
    --   number       identifies the aggregate: the position of its first entry
    --   kind         0 deleted, 1 written, 3 trimmed
    --   flags        2 allow_recreate, 4 allow_continuation
    --   version      the batch's version, a trim's first retained version, or a delete's last
    --   event_seq    the aggregate's latest event sequence after this entry
    --   min_seq, max_seq   lowest and highest client_seq of the batch, shifted by -2^63
    --   row_check    CRC-32 of every other column
    CREATE TABLE landed.landed_log_entries (
      position bigint PRIMARY KEY,
      number bigint NOT NULL,
      kind smallint NOT NULL,
      flags smallint NOT NULL,
      generation bigint NOT NULL,
      version bigint NOT NULL,
      event_seq bigint NOT NULL,
      event_count integer NOT NULL,
      server_ms bigint NOT NULL,
      min_seq bigint NOT NULL,
      max_seq bigint NOT NULL,
      size integer NOT NULL,
      row_check integer NOT NULL,
      client uuid NOT NULL,
      user_id uuid,
      body bytea
    );
    -- Used by reads. It also prevents duplicate versions independently of the advisory locks.
    CREATE UNIQUE INDEX landed_log_entries_version
      ON landed.landed_log_entries (number, generation, version) WHERE kind = 1;
    -- The current head of each aggregate.
    --   lifecycle    1 live, 2 deleted
    --   flags        2 allow_recreate, 4 allow_continuation
    CREATE TABLE landed.landed_log_heads (
      key bytea PRIMARY KEY,
      number bigint NOT NULL UNIQUE,
      lifecycle smallint NOT NULL,
      flags smallint NOT NULL,
      generation bigint NOT NULL,
      version bigint NOT NULL,
      event_seq bigint NOT NULL,
      first_version bigint NOT NULL,
      last_ms bigint NOT NULL,
      row_check integer NOT NULL,
      last_client uuid NOT NULL,
      last_user uuid
    ) WITH (fillfactor = 80);
    -- Each client's highest sequence per aggregate. Trims and deletes never remove these rows.
    CREATE TABLE landed.landed_log_sequences (
      number bigint NOT NULL,
      client uuid NOT NULL,
      highest_seq bigint NOT NULL,
      row_check integer NOT NULL,
      PRIMARY KEY (number, client)
    ) WITH (fillfactor = 80);
    -- Batches to reclaim: the versions of `generation` that are less than `below`.
    CREATE TABLE landed.landed_log_dead (
      position bigint PRIMARY KEY,
      number bigint NOT NULL,
      generation bigint NOT NULL,
      below bigint NOT NULL
    );
    """,
    ),
)
