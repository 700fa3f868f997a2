"""The PostgreSQL functions that claim and finish tasks, and detect duplicates.

They are stored functions because only a function can fix its planner settings without an extra statement. The table
``tasks`` grows from empty to millions of rows faster than its statistics are updated, so every query here must use
its index whatever the statistics say. PostgreSQL also caches the plans, even behind a connection pooler.

``worker/store/claims.py``, ``worker/execution/atomic_caller.py`` and ``db/markers.py`` call them, and have
the equivalents for SQLite.
"""

from collections.abc import Sequence
from typing import Final

from sqlalchemy import Table
from sqlalchemy.dialects import postgresql

_IS_FREE: Final = """(q.lease_until IS NULL OR q.lease_until < now_us) AND q.run_lock IS NULL
        AND (q.order_key IS NULL OR (q.order_seq > (
          SELECT head.order_seq FROM landed.landed_tasks head
          WHERE head.order_key = q.order_key AND head.order_domain = q.order_domain AND head.queue = q.queue
          ORDER BY head.order_seq LIMIT 1
        )) IS NOT TRUE)"""
_CLAIM: Final = """
CREATE OR REPLACE FUNCTION landed.landed_claim(requests jsonb, owner text, token uuid, now_us bigint)
RETURNS TABLE ({columns})
LANGUAGE plpgsql ROWS 10
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET plan_cache_mode = force_generic_plan
AS $$
#variable_conflict use_column
DECLARE
  this_queue text := '';
  this_name text := '';
  request jsonb;
  wanted bigint;
  held bigint;
  taken bigint;
  tenants jsonb;
  turns int;
  this_tenant text;
  next_rank bigint;
  due record;
  next_us bigint;
  ids uuid[];
  queues text[];
  ranks bigint[];
  times bigint[];
BEGIN
  LOOP
    -- One index probe for each function that has tasks.
    SELECT q.queue, q.function INTO this_queue, this_name FROM landed.landed_tasks q
    WHERE (q.queue, q.function) > (this_queue, this_name) ORDER BY q.queue, q.function LIMIT 1;
    EXIT WHEN NOT FOUND;
    request := requests -> this_queue;
    CONTINUE WHEN request IS NULL;
    wanted := least(
      (request ->> 'limit')::bigint,
      coalesce(request -> 'limits' ->> this_name, request ->> 'default_limit')::bigint
    );
    CONTINUE WHEN wanted <= 0;
    held := coalesce((request -> 'held' ->> this_name)::bigint, 0);
    taken := 0;
    tenants := request -> 'tenants' -> this_name;
    turns := coalesce(jsonb_array_length(tenants), 0);
    FOR turn IN 1..turns LOOP
      this_tenant := tenants ->> (turn - 1);
      next_rank := held + turn;
      -- With an equality, the planner could choose the index without the tenant.
      FOR due IN
        SELECT q.task_id, q.ready_at FROM landed.landed_tasks q
        WHERE q.queue = this_queue AND q.function = this_name
          AND q.tenant >= this_tenant AND (q.tenant, q.ready_at) <= (this_tenant, now_us)
          AND {is_free}
        ORDER BY q.tenant, q.ready_at LIMIT (wanted + turns - turn) / turns FOR UPDATE OF q SKIP LOCKED
      LOOP
        taken := taken + 1;
        ids := ids || due.task_id;
        queues := queues || this_queue;
        ranks := ranks || next_rank;
        times := times || due.ready_at;
        next_rank := next_rank + turns;
      END LOOP;
    END LOOP;
    -- The oldest tasks fill the rest, and rank behind the tenants' shares.
    held := held + least(turns, 1) * (wanted - taken);
    -- This also skips a task whose transaction is still open although its lease has expired.
    FOR due IN
      SELECT q.task_id, q.ready_at FROM landed.landed_tasks q
      WHERE q.queue = this_queue AND q.function = this_name AND q.ready_at <= now_us
        AND {is_free} AND (tenants IS NULL OR (q.task_id = ANY (ids)) IS NOT TRUE)
      ORDER BY q.ready_at LIMIT wanted - taken FOR UPDATE OF q SKIP LOCKED
    LOOP
      taken := taken + 1;
      ids := ids || due.task_id;
      queues := queues || this_queue;
      ranks := ranks || (held + taken);
      times := times || due.ready_at;
    END LOOP;
    IF taken < wanted THEN
      next_us := least(next_us, (
        SELECT q.ready_at FROM landed.landed_tasks q
        WHERE q.queue = this_queue AND q.function = this_name AND q.ready_at > now_us
        ORDER BY q.ready_at LIMIT 1
      ));
    END IF;
  END LOOP;
  IF ids IS NOT NULL THEN
    ids := ARRAY(
      SELECT id FROM (
        SELECT id, name, row_number() OVER (PARTITION BY name ORDER BY rank, at) AS place
        FROM unnest(ids, queues, ranks, times) AS candidate (id, name, rank, at)
      ) ranked WHERE place <= (requests -> name ->> 'limit')::bigint
    );
    -- OFFSET keeps each lookup from becoming a join. After a restore, a handler needs more than its event.
    RETURN QUERY
      WITH claimed AS (
        UPDATE landed.landed_tasks q SET
          lease_owner = owner,
          lease_token = token,
          lease_until = now_us + (requests -> q.queue ->> 'lease_us')::bigint,
          claims = q.claims + 1,
          expired_leases = q.expired_leases + (q.lease_token IS NOT NULL)::int
        WHERE q.task_id = ANY (ids)
        RETURNING q.*
      )
      SELECT {values}
      FROM claimed q
      LEFT JOIN LATERAL (
        SELECT * FROM landed.landed_receipts r WHERE q.kind = 'handler' AND r.receipt_id = q.cause_id
          AND NOT EXISTS (SELECT FROM landed.landed_lineage l WHERE l.id = 1 AND l.restores <> '[]') OFFSET 0
      ) receipt ON true
      LEFT JOIN LATERAL (
        SELECT * FROM landed.landed_effects e
        WHERE e.effect_id = CASE q.kind WHEN 'effect' THEN q.task_id WHEN 'done' THEN q.cause_id END OFFSET 0
      ) effect ON true;
  END IF;
  IF next_us IS NOT NULL THEN
    -- A row without a task_id carries the time until the next task is due.
    ready_at := next_us - now_us;
    RETURN NEXT;
  END IF;
  -- A row with only a queue carries a paused scope.
  ready_at := NULL;
  FOR queue IN SELECT s.queue FROM landed.landed_queues s WHERE s.paused_at IS NOT NULL LOOP
    RETURN NEXT;
  END LOOP;
END
$$"""


def claim_function(tasks: Table, receipts: Table, effects: Table) -> str:
    """Return the definition of ``landed_claim``, which returns whole rows of these tables.

    The names of the last two tables' columns have the prefixes ``receipts_`` and ``effects_``.
    """
    dialect = postgresql.dialect()  # type: ignore[no-untyped-call]
    sources = (
        (tasks, "q", ""),
        (receipts, "receipt", "receipts_"),
        (effects, "effect", "effects_"),
    )
    # With a row type, a table could not be dropped. With `*`, a column that a later release adds would
    # stop all claims.
    columns: list[str] = []
    values: list[str] = []
    for table, alias, prefix in sources:
        for column in table.c:
            columns.append(f'\n  "{prefix}{column.name}" {column.type.compile(dialect)}')
            values.append(f'{alias}."{column.name}"')
    return _CLAIM.format(
        is_free=_IS_FREE, columns=",".join(columns) + "\n", values=",\n        ".join(values)
    )


# A running task holds the weakest lock on its row. Claims, cancellations and other changes take the
# strongest one, so they skip the row or wait. A renewal of the lease does not conflict with it.
#
# Above READ COMMITTED, a renewal would make the final DELETE fail. The task then takes the strongest lock
# itself, and that lock replaces the lease.
_BEGIN: Final = """
CREATE OR REPLACE FUNCTION landed.landed_begin(task uuid, token uuid, now_us bigint)
RETURNS boolean
LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET lock_timeout = '1s'
AS $$
BEGIN
  IF current_setting('transaction_isolation') = 'read committed' THEN
    PERFORM FROM landed.landed_tasks t WHERE t.task_id = task AND t.lease_token = token FOR KEY SHARE;
  ELSE
    PERFORM FROM landed.landed_tasks t WHERE t.task_id = task AND t.lease_token = token FOR UPDATE;
  END IF;
  INSERT INTO landed.landed_finished_tasks ({columns}, state, finished_at)
  SELECT {columns}, 'done', now_us
  FROM landed.landed_tasks t WHERE t.task_id = task AND t.lease_token = token
  ON CONFLICT DO NOTHING;
  RETURN FOUND;
END
$$"""

# A batch leaves out the tasks that are locked. Waiting while it holds others could deadlock with a request
# that cancels several.
_BEGIN_BATCH: Final = """
CREATE OR REPLACE FUNCTION landed.landed_begin_batch(ids uuid[], token uuid, now_us bigint)
RETURNS uuid[]
LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET lock_timeout = '1s'
AS $$
BEGIN
  IF current_setting('transaction_isolation') = 'read committed' THEN
    ids := ARRAY(SELECT t.task_id FROM landed.landed_tasks t
      WHERE t.task_id = ANY (ids) AND t.lease_token = token FOR KEY SHARE SKIP LOCKED);
  ELSE
    ids := ARRAY(SELECT t.task_id FROM landed.landed_tasks t
      WHERE t.task_id = ANY (ids) AND t.lease_token = token FOR UPDATE SKIP LOCKED);
  END IF;
  WITH marked AS (
    INSERT INTO landed.landed_finished_tasks ({columns}, state, finished_at)
    SELECT {columns}, 'done', now_us
    FROM landed.landed_tasks t WHERE t.task_id = ANY (ids)
    ON CONFLICT DO NOTHING RETURNING task_id
  )
  SELECT ARRAY(SELECT task_id FROM marked) INTO ids;
  RETURN ids;
END
$$"""

# Deleting the row at the commit saves a round trip, and works whatever role the function has chosen.
_END: Final = """
CREATE OR REPLACE FUNCTION landed.landed_end() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan
AS $$
BEGIN
  DELETE FROM landed.landed_tasks t WHERE t.task_id = NEW.task_id;
  RETURN NULL;
END
$$"""

# Above READ COMMITTED, a snapshot can miss a task that was enqueued and has finished since. Only the unique
# index sees that row. Inserting the same key then causes a serialization failure.
_CHECK_KEY: Final = """
CREATE OR REPLACE FUNCTION landed.landed_check_key() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan
AS $$
BEGIN
  INSERT INTO landed.landed_finished_tasks (task_id, kind, function, key, state, created_at, finished_at)
  VALUES (NEW.task_id, NEW.kind, NEW.function, NEW.key, 'cancelled', 0, 0) ON CONFLICT DO NOTHING;
  DELETE FROM landed.landed_finished_tasks t WHERE t.task_id = NEW.task_id;
  RETURN NULL;
END
$$"""


def finishing_routines(columns: Sequence[str]) -> list[str]:
    """Return the functions and triggers that move a task to ``finished_tasks`` with these columns."""
    return [
        *(template.format(columns=", ".join(columns)) for template in (_BEGIN, _BEGIN_BATCH)),
        _END,
        _CHECK_KEY,
        "REVOKE EXECUTE ON FUNCTION landed.landed_end, landed.landed_check_key FROM PUBLIC",
        (
            "CREATE CONSTRAINT TRIGGER landed_finished_tasks_end AFTER INSERT ON landed.landed_finished_tasks "
            "DEFERRABLE INITIALLY DEFERRED FOR EACH ROW "
            "WHEN (NEW.state = 'done' AND NEW.kind IN ('job','handler','done')) "
            "EXECUTE FUNCTION landed.landed_end()"
        ),
        (
            "CREATE TRIGGER landed_tasks_check_key AFTER INSERT ON landed.landed_tasks FOR EACH ROW "
            "WHEN (NEW.arguments_digest IS NOT NULL "
            "AND pg_catalog.current_setting('transaction_isolation') <> 'read committed') "
            "EXECUTE FUNCTION landed.landed_check_key()"
        ),
    ]


# STABLE makes all lookups use the snapshot of the calling statement.
_HAS_ROW_OR_MARKER: Final = """
CREATE OR REPLACE FUNCTION landed.landed_has_{kind}(marker bytea, {parameters})
RETURNS boolean
LANGUAGE plpgsql STABLE
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan
AS $$
BEGIN
  RETURN {has_row}
    OR EXISTS (SELECT FROM landed.landed_markers m WHERE m.digest = marker);
END
$$"""
_HAS_ROW: Final = "EXISTS (SELECT FROM landed.landed_{} t WHERE {})"
DUPLICATE_FUNCTIONS: Final = [
    _HAS_ROW_OR_MARKER.format(
        kind=kind,
        parameters=parameters,
        has_row="\n    OR ".join(_HAS_ROW.format(table, condition) for table in tables),
    )
    for kind, tables, parameters, condition in (
        ("receipt", ["receipts"], "bytea", "t.identity_digest = $2"),
        ("effect", ["effects"], "uuid", "t.idempotency_key = $2"),
        (
            "task",
            ["tasks", "finished_tasks"],
            "text, text, text",
            "t.kind = $2 AND t.function = $3 AND t.key = $4",
        ),
    )
]


# Messages and effects get their place in an order key when their transaction commits. Locking a key
# when it is used would deadlock two transactions that use the same keys in different orders.
#
# Each insert notes its key's bucket, one of 64, in a setting of the transaction. At the commit, the
# first row locks all noted buckets in ascending order. The rows are then numbered as they were inserted.
# These are the transaction's last locks. A deferred foreign key, as Django declares them, may wait for a
# transaction that needs the same bucket.
_HEAD_KEY: Final = "left(encode(sha256(convert_to(NEW.order_key, 'UTF8')), 'hex'), 32)"
"""The SQL equivalent of ``landed.db.types.hash_text``."""
ORDER_FUNCTION: Final = f"""
CREATE OR REPLACE FUNCTION landed.landed_take_position() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
AS $$
DECLARE
  buckets bigint := coalesce(nullif(current_setting('landed.order_buckets', true), ''), '0');
  place bigint;
BEGIN
  IF TG_WHEN = 'BEFORE' THEN
    buckets := buckets | (1::bigint << (hashtext(NEW.order_key) & 63));
    PERFORM set_config('landed.order_buckets', buckets::text, true);
    RETURN NEW;
  END IF;
  IF TG_OP = 'INSERT' THEN
    -- The update fires this trigger again, after the application's own deferred constraints.
    IF TG_TABLE_NAME = 'landed_tasks' THEN
      UPDATE landed.landed_tasks SET order_domain = order_domain WHERE task_id = NEW.task_id;
    ELSE
      UPDATE landed.landed_effects SET order_domain = order_domain WHERE effect_id = NEW.effect_id;
    END IF;
    RETURN NULL;
  END IF;
  IF buckets <> 0 THEN
    FOR bucket IN 0..63 LOOP
      IF (buckets >> bucket) & 1 = 1 THEN
        PERFORM pg_advisory_xact_lock(1818521458, bucket);
      END IF;
    END LOOP;
    PERFORM set_config('landed.order_buckets', '0', true);
  END IF;
  IF TG_TABLE_NAME = 'landed_tasks' THEN
    IF NEW.kind = 'job' THEN
      -- A debounced job leaves no permanent row. The clock covers jobs that an older snapshot cannot see.
      SELECT greatest(max(t.order_seq) + 1, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)
      INTO place FROM landed.landed_tasks t
      WHERE t.order_key = NEW.order_key AND t.order_domain = NEW.order_domain AND t.queue = NEW.queue;
    ELSE
      INSERT INTO landed.landed_order_heads AS head (order_domain, order_key, last_seq)
      VALUES (NEW.order_domain, {_HEAD_KEY}, 1)
      ON CONFLICT (order_domain, order_key) DO UPDATE SET last_seq = head.last_seq + 1
      RETURNING last_seq INTO place;
    END IF;
    UPDATE landed.landed_tasks SET order_seq = place WHERE task_id = NEW.task_id;
    RETURN NULL;
  END IF;
  -- After a restore, versions continue above any that the lost transactions may have used.
  place := coalesce(NEW.version, (SELECT version_floor + 1 FROM landed.landed_lineage), 1);
  INSERT INTO landed.landed_order_heads AS head (order_domain, order_key, last_version)
  VALUES (NEW.order_domain, {_HEAD_KEY}, place)
  ON CONFLICT (order_domain, order_key) DO UPDATE
  SET last_version = greatest(place, head.last_version + (NEW.version IS NULL)::int)
  RETURNING last_version INTO place;
  IF NEW.version IS NULL THEN
    UPDATE landed.landed_effects SET version = place WHERE effect_id = NEW.effect_id;
    UPDATE landed.landed_tasks SET order_seq = place WHERE task_id = NEW.effect_id AND order_key || '' <> '';
  END IF;
  RETURN NULL;
END
$$"""  # noqa: S608  # constants


def order_triggers(table: str, condition: str) -> list[str]:
    """Return the statements that number a table's new rows at the commit, if ``condition`` holds."""
    action = f"FOR EACH ROW WHEN ({condition}) EXECUTE FUNCTION landed.landed_take_position()"
    return [
        f"CREATE TRIGGER {table}_note_key BEFORE INSERT ON landed.{table} {action}",
        (
            f"CREATE CONSTRAINT TRIGGER {table}_take_position AFTER INSERT OR UPDATE OF order_domain "
            f"ON landed.{table} DEFERRABLE INITIALLY DEFERRED {action}"
        ),
    ]
