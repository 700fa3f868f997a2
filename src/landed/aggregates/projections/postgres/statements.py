"""The projection's SQL. Each operation is one statement in its own transaction.

A statement sees one snapshot and commits atomically, so READ COMMITTED keeps cursors and results
consistent. To prevent deadlocks, rows are always locked in the same order: results by event id and
key, then views by key.
"""

from __future__ import annotations

from typing import Final

from landed.shared.postgres.migrate import Migration

PART: Final = "projection"
RIGHTS: Final = {
    "landed.landed_projections": "SELECT, INSERT, UPDATE",
    "landed.landed_folds": "SELECT, INSERT, UPDATE, DELETE",
    "landed.landed_views": "SELECT, INSERT, UPDATE, DELETE",
    "landed.landed_request_responses": "SELECT, INSERT, UPDATE, DELETE",
}
"""The privileges needed by a role that does not own the tables."""

STEPS: Final = (
    Migration(
        1,
        """
CREATE TABLE landed.landed_projections (
    name text PRIMARY KEY,
    config jsonb NOT NULL
);

CREATE TABLE landed.landed_folds (
    fold integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    projection text NOT NULL REFERENCES landed.landed_projections,
    client_id uuid NOT NULL,
    state_type text NOT NULL,
    log_id uuid NOT NULL,
    restore_epoch bigint NOT NULL,
    build integer NOT NULL,
    last_used_at timestamptz NOT NULL,
    UNIQUE (projection, client_id, state_type, log_id, restore_epoch, build)
);

CREATE TABLE landed.landed_views (
    fold integer NOT NULL,
    org uuid NOT NULL,
    type uuid NOT NULL,
    id uuid NOT NULL,
    version bigint NOT NULL,
    client_seq numeric(20, 0) NOT NULL,
    client_seq_floor numeric(20, 0) NOT NULL,
    newest_ms numeric(20, 0) NOT NULL,
    state bytea NOT NULL,
    PRIMARY KEY (fold, org, type, id)
);

CREATE TABLE landed.landed_request_responses (
    fold integer NOT NULL,
    event_id uuid NOT NULL,
    org uuid NOT NULL,
    type uuid NOT NULL,
    id uuid NOT NULL,
    version bigint NOT NULL,
    is_exact boolean NOT NULL,
    fingerprint bytea,
    other_writer uuid,
    state bytea NOT NULL,
    expires_at timestamptz NOT NULL,
    PRIMARY KEY (fold, event_id, org, type, id)
);

CREATE INDEX landed_request_responses_expiry ON landed.landed_request_responses (expires_at);
""",
    ),
)
"""The schema.

A row of ``landed_folds`` identifies one log, restore epoch, client id and build, so data from
another log or an earlier build is never used by mistake.
"""

BIND_LOG: Final = """
WITH newest AS (
    SELECT coalesce(max(build), 1) AS build FROM landed.landed_folds
    WHERE (projection, client_id, state_type, log_id, restore_epoch)
        = (%(projection)s, %(client_id)s, %(state_type)s, %(log_id)s, %(restore_epoch)s)
)
INSERT INTO landed.landed_folds AS f
    (projection, client_id, state_type, log_id, restore_epoch, build, last_used_at)
SELECT %(projection)s, %(client_id)s, %(state_type)s, %(log_id)s, %(restore_epoch)s, build, now()
FROM newest
ON CONFLICT (projection, client_id, state_type, log_id, restore_epoch, build)
DO UPDATE SET last_used_at = now()
RETURNING fold
"""
"""Finds or creates the fold for a log."""

REBUILD: Final = """
INSERT INTO landed.landed_folds
    (projection, client_id, state_type, log_id, restore_epoch, build, last_used_at)
SELECT projection, client_id, state_type, log_id, restore_epoch, max(build) + 1, max(last_used_at)
FROM landed.landed_folds WHERE projection = %(projection)s
GROUP BY projection, client_id, state_type, log_id, restore_epoch
"""
"""Starts a new build of every fold.

It deletes nothing, because replicas may still use the old one.
"""

LOAD: Final = """
SELECT v.version, v.client_seq, v.client_seq_floor, v.newest_ms, v.state,
       a.version, a.is_exact, a.fingerprint, a.other_writer, a.state
FROM unnest(%(orgs)s::uuid[], %(types)s::uuid[], %(ids)s::uuid[])
     WITH ORDINALITY AS k (org, type, id, place)
LEFT JOIN landed.landed_views AS v
    ON v.fold = %(fold)s AND v.org = k.org AND v.type = k.type AND v.id = k.id
LEFT JOIN landed.landed_request_responses AS a
    ON a.fold = %(fold)s AND a.event_id = %(event_id)s::uuid
    AND a.org = k.org AND a.type = k.type AND a.id = k.id AND a.expires_at > now()
ORDER BY k.place
"""
"""Reads cursors and results from one snapshot (rule S26). A result without a view has cursor 0."""

_STEP: Final = """
WITH step AS (
    SELECT * FROM unnest(
        %(orgs)s::uuid[], %(types)s::uuid[], %(ids)s::uuid[], %(bases)s::bigint[],
        %(versions)s::bigint[], %(client_seqs)s::numeric[], %(newest)s::numeric[],
        %(states)s::bytea[]
    ) AS s (org, type, id, base, version, client_seq, newest_ms, state)
), fit AS (
    SELECT s.* FROM step AS s WHERE """

_KEEP: Final = """
), kept AS (
    INSERT INTO landed.landed_request_responses AS a
        (fold, event_id, org, type, id, version, is_exact, fingerprint, other_writer, state,
         expires_at)
    SELECT %(fold)s, e.event_id, e.org, e.type, e.id, e.version, e.is_exact, e.fingerprint,
           e.other_writer, e.state, now() + e.life_ms * interval '1 millisecond'
    FROM unnest(
        %(e_ids)s::uuid[], %(e_orgs)s::uuid[], %(e_types)s::uuid[], %(e_keys)s::uuid[],
        %(e_versions)s::bigint[], %(e_exact)s::boolean[], %(e_prints)s::bytea[],
        %(e_writers)s::uuid[], %(e_states)s::bytea[], %(e_lives)s::double precision[]
    ) AS e (event_id, org, type, id, version, is_exact, fingerprint, other_writer, state, life_ms)
    WHERE """

_MOVE: Final = """
    ORDER BY e.event_id, e.org, e.type, e.id
    ON CONFLICT (fold, event_id, org, type, id) DO UPDATE SET
        expires_at = greatest(a.expires_at, excluded.expires_at),
        (version, is_exact, fingerprint, other_writer, state) = (
            SELECT b.version, b.is_exact, b.fingerprint, b.other_writer, b.state
            FROM (VALUES
                (a.version, a.is_exact, a.fingerprint, a.other_writer, a.state),
                (excluded.version, excluded.is_exact, excluded.fingerprint, excluded.other_writer,
                 excluded.state)
            ) AS b (version, is_exact, fingerprint, other_writer, state)
            ORDER BY b.other_writer IS NULL DESC, b.version DESC LIMIT 1
        )
    RETURNING 1
), moved AS (
    INSERT INTO landed.landed_views AS v
        (fold, org, type, id, version, client_seq, client_seq_floor, newest_ms, state)
    SELECT %(fold)s, org, type, id, version, client_seq, 0, newest_ms, state FROM fit
    ORDER BY org, type, id
    ON CONFLICT (fold, org, type, id) DO UPDATE SET
        version = excluded.version,
        client_seq = greatest(v.client_seq, excluded.client_seq),
        newest_ms = greatest(v.newest_ms, excluded.newest_ms),
        state = excluded.state
    WHERE """

_TAKEN: Final = """
)
SELECT EXISTS (SELECT FROM fit), (SELECT count(*) FROM kept)
"""
# Reading ``kept`` makes it run before ``moved``, so results are always locked first.

_VIEW: Final = """EXISTS (
        SELECT FROM landed.landed_views AS v WHERE v.fold = %(fold)s
        AND v.org = s.org AND v.type = s.type AND v.id = s.id AND v.version """

ADVANCE: Final = (
    _STEP
    + "s.base = 0 OR "
    + _VIEW
    + ">= s.base)"
    + _KEEP
    + "EXISTS (SELECT FROM fit)"
    + _MOVE
    + "v.version < excluded.version AND v.version >= (SELECT max(base) FROM step)"
    + _TAKEN
)
"""Stores one aggregate's results and cursor, unless the cursor is below the update's base."""

RECORD: Final = (
    _STEP
    + "s.version = s.base + 1 AND (s.base = 0 OR "
    + _VIEW
    + "= s.base))"
    + _KEEP
    + "true"
    + _MOVE
    + "v.version = excluded.version - 1"
    + _TAKEN
)
"""Stores a write's results. Each cursor moves only from its base, and only by one version."""

RAISE_FLOOR: Final = """
INSERT INTO landed.landed_views AS v
    (fold, org, type, id, version, client_seq, client_seq_floor, newest_ms, state)
VALUES (%(fold)s, %(org)s, %(type)s, %(id)s, 0, 0, %(client_seq)s, 0, '')
ON CONFLICT (fold, org, type, id) DO UPDATE SET
    client_seq_floor = greatest(v.client_seq_floor, excluded.client_seq_floor)
"""

SWEEP: Final = """
DELETE FROM landed.landed_request_responses AS a USING (
    SELECT ctid FROM landed.landed_request_responses WHERE expires_at <= now()
    ORDER BY expires_at LIMIT %(limit)s FOR UPDATE SKIP LOCKED
) AS expired
WHERE a.ctid = expired.ctid
"""
"""Deletes expired results, skipping rows that are being updated."""

SWEEP_FOLDS: Final = """
WITH old AS (
    SELECT f.fold FROM landed.landed_folds AS f WHERE EXISTS (
        SELECT FROM landed.landed_folds AS n WHERE n.projection = f.projection
        AND n.fold <> f.fold AND n.last_used_at > f.last_used_at + interval '1 day')
), gone AS (
    DELETE FROM landed.landed_views AS v USING (
        SELECT ctid FROM landed.landed_views WHERE fold IN (SELECT fold FROM old) LIMIT %(limit)s
    ) AS few WHERE v.ctid = few.ctid
)
DELETE FROM landed.landed_folds AS f WHERE f.fold IN (SELECT fold FROM old)
    AND NOT EXISTS (SELECT FROM landed.landed_views AS v WHERE v.fold = f.fold)
"""
"""Deletes folds that were superseded over a day ago. Running replicas refresh their own fold."""
