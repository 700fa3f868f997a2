-- Let a migration hold back the claims of version 1, as it can those of version 2. See landed_lock.
DO $$
DECLARE
  definition text := pg_catalog.pg_get_functiondef('landed.landed_claim'::regproc);
BEGIN
  IF definition !~ 'advisory' THEN
    EXECUTE pg_catalog.regexp_replace(definition, 'BEGIN',
      'BEGIN IF NOT pg_try_advisory_xact_lock_shared(7810476970909199731) THEN requests := ''{}''; END IF;');
  END IF;
END
$$;

COMMIT;

-- Lock tables beside traffic. Other statements queue behind a request for a lock, so each try is short: below
-- the default deadlock_timeout, and below the time for which a starting task waits. The setting
-- landed.migration_timeout limits the total time.
CREATE OR REPLACE FUNCTION landed.landed_lock(lock_mode text, VARIADIC tables regclass[]) RETURNS void
LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET lock_timeout = 0
AS $$
DECLARE
  patience interval := coalesce(nullif(current_setting('landed.migration_timeout', true), ''), '60 s');
  began timestamptz := clock_timestamp();
  wait_ms int := 100;
  tried timestamptz;
  this_table regclass;
  holders text[];
  pids text;
  is_deadlocked boolean;
  blockers text[] := '{}';
BEGIN
  -- Autovacuum gives way only to a request that waits for deadlock_timeout. This one blocks no reads or writes.
  BEGIN
    PERFORM set_config(
      'lock_timeout', (1000 * extract(epoch FROM least(patience, current_setting('deadlock_timeout')::interval)) + 1000)::int::text, true
    );
    EXECUTE format('LOCK %s IN SHARE UPDATE EXCLUSIVE MODE', array_to_string(tables, ', '));
  EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
  END;
  LOOP
    SELECT array_agg(l.virtualtransaction), coalesce(
      string_agg(DISTINCT l.pid::text, ', ') FILTER (WHERE l.virtualtransaction = ANY (blockers)),
      string_agg(DISTINCT l.pid::text, ', '), pids
    ), bool_or(pg_backend_pid() = ANY (pg_blocking_pids(l.pid))) INTO holders, pids, is_deadlocked
    FROM pg_locks l JOIN pg_database d ON d.oid = l.database
    WHERE d.datname = current_database() AND l.relation = ANY (tables::oid[]) AND l.granted
      AND l.pid IS DISTINCT FROM pg_backend_pid()
      AND (lock_mode = 'ACCESS EXCLUSIVE' OR l.mode NOT IN ('AccessShareLock', 'RowShareLock'));
    IF is_deadlocked THEN
      RAISE deadlock_detected USING MESSAGE = format(
        'Landed''s tables cannot be upgraded in this transaction, because it has locked a table that running '
        'work needs (process ids: %s). Run `landed migrate --database URL` first, or pass may_commit=True in Alembic.', pids
      );
    END IF;
    EXIT WHEN tried IS NOT NULL AND clock_timestamp() >= began + patience;
    -- While a transaction that outlasted the last try is open, another try would only stall the application.
    IF (holders && blockers) IS NOT TRUE THEN
      tried := clock_timestamp();
      BEGIN
        FOREACH this_table IN ARRAY tables LOOP
          PERFORM set_config(
            'lock_timeout', greatest(1, wait_ms - 1000 * extract(epoch FROM clock_timestamp() - tried))::int::text, true
          );
          EXECUTE format('LOCK %s IN %s MODE', this_table, lock_mode);
        END LOOP;
        RETURN;
      EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        blockers := holders;
      END;
      -- Running tasks hold a lock on the queue, and may always overlap. So let no more start until the commit.
      IF tried > began + interval '2 s' THEN
        BEGIN
          PERFORM set_config('lock_timeout', '20s', true);
          PERFORM pg_advisory_xact_lock(7810476970909199731);
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        END;
      END IF;
      wait_ms := least(2 * wait_ms, 800);
    END IF;
    -- Sending this fails if the client is gone, which ends the transaction and lets claims continue.
    RAISE INFO 'Waiting for a lock. Blocking process ids: %', pids;
    PERFORM pg_sleep(wait_ms / 2000.0);
  END LOOP;
  RAISE lock_not_available USING MESSAGE = format(
    'The migration could not lock %s within %s s. Blocking process ids: %s. The previous release keeps '
    'working. Migrate again when those transactions have ended. If they are long jobs, stop the workers first.',
    array_to_string(tables, ', '), extract(epoch FROM patience)::float, coalesce(pids, 'see pg_prepared_xacts')
  );
END
$$;

-- Give a new table or function the owner and the privileges of an existing one. A running process may use it
-- with its next statement, so the grants cannot wait for a later command.
CREATE OR REPLACE FUNCTION landed.landed_copy_grants(kind text, source text, target text) RETURNS void
LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  owner regrole;
  privileges aclitem[];
  item record;
BEGIN
  IF kind = 'TABLE' THEN
    SELECT relowner, coalesce(relacl, acldefault('r', relowner)) INTO owner, privileges
    FROM pg_class WHERE oid = source::regclass;
  ELSE
    SELECT proowner, coalesce(proacl, acldefault('f', proowner)) INTO owner, privileges
    FROM pg_proc WHERE oid = source::regproc;
  END IF;
  EXECUTE format('ALTER %s %s OWNER TO %s', kind, target, owner);
  EXECUTE format('REVOKE ALL ON %s %s FROM PUBLIC', kind, target);
  FOR item IN SELECT * FROM aclexplode(privileges) LOOP
    EXECUTE format(
      'GRANT %s ON %s %s TO %s %s', item.privilege_type, kind, target,
      CASE item.grantee WHEN 0 THEN 'PUBLIC' ELSE item.grantee::regrole::text END,
      CASE WHEN item.is_grantable THEN 'WITH GRANT OPTION' END
    );
  END LOOP;
END
$$;

SELECT landed.landed_copy_grants('FUNCTION', 'landed.landed_end', 'landed.landed_lock');

SELECT landed.landed_copy_grants('FUNCTION', 'landed.landed_end', 'landed.landed_copy_grants');

SELECT landed.landed_lock('ACCESS EXCLUSIVE', 'landed.landed_tasks', 'landed.landed_finished_tasks', 'landed.landed_incidents', 'landed.landed_audit_log');

-- This rewrites no row. Claims mark the tasks that are already waiting, a page at a time.
ALTER TABLE landed.landed_tasks ADD COLUMN IF NOT EXISTS is_blocked BOOLEAN DEFAULT false NOT NULL;

-- Only these indexes have `ready_at + 0`, so the planner cannot give a claim the complete ones.
CREATE INDEX CONCURRENTLY IF NOT EXISTS landed_tasks_free ON landed.landed_tasks (queue, function, (ready_at + 0)) WHERE NOT is_blocked;

CREATE INDEX CONCURRENTLY IF NOT EXISTS landed_tasks_tenant_free ON landed.landed_tasks (queue, function, tenant, (ready_at + 0)) WHERE tenant IS NOT NULL AND NOT is_blocked;

CREATE INDEX CONCURRENTLY IF NOT EXISTS landed_incidents_requests ON landed.landed_incidents (subject_id) WHERE state <> 'closed' AND kind = 'unknown_request';

CREATE INDEX CONCURRENTLY IF NOT EXISTS landed_audit_log_actions ON landed.landed_audit_log (action, at);

CREATE INDEX CONCURRENTLY IF NOT EXISTS landed_tasks_cause_digest ON landed.landed_tasks (cause_digest) WHERE cause_digest IS NOT NULL;

CREATE INDEX CONCURRENTLY IF NOT EXISTS landed_finished_tasks_cause_digest ON landed.landed_finished_tasks (cause_digest) WHERE cause_digest IS NOT NULL;

-- After this lock, no open transaction has removed a task without the triggers below.
SELECT landed.landed_lock('SHARE ROW EXCLUSIVE', 'landed.landed_tasks');

-- The order keys that a claim has yet to look at. Appending a row takes no lock.
CREATE TABLE IF NOT EXISTS landed.landed_order_changes (
    queue TEXT NOT NULL,
    is_arrival BOOLEAN NOT NULL,
    change_id UUID DEFAULT pg_catalog.gen_random_uuid() NOT NULL,
    order_domain TEXT NOT NULL,
    order_key TEXT NOT NULL,
    PRIMARY KEY (queue, is_arrival, change_id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, autovacuum_vacuum_cost_delay = 0);

SELECT landed.landed_copy_grants('TABLE', 'landed.landed_tasks', 'landed.landed_order_changes');

-- A task may arrive while its predecessor leaves, and neither transaction sees the other. So both append a
-- change. The claim that consumes the later one sees both commits.
CREATE OR REPLACE FUNCTION landed.landed_track_order() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan
AS $$
BEGIN
  IF (OLD.order_key, OLD.order_domain, OLD.order_seq) IS NOT NULL THEN
    INSERT INTO landed.landed_order_changes (queue, is_arrival, order_domain, order_key)
    VALUES (OLD.queue, false, OLD.order_domain, OLD.order_key);
  END IF;
  IF TG_OP = 'DELETE' THEN
    RETURN NULL;
  END IF;
  NEW.is_blocked := false;
  -- At SERIALIZABLE, this lookup would make unrelated keys conflict. A claim marks the task instead.
  IF current_setting('transaction_isolation') <> 'serializable' THEN
    PERFORM FROM landed.landed_tasks t
    WHERE t.order_key = NEW.order_key AND t.order_domain = NEW.order_domain AND t.queue = NEW.queue
      AND t.order_seq < NEW.order_seq ORDER BY t.order_seq DESC LIMIT 1;
    NEW.is_blocked := FOUND;
  END IF;
  IF NEW.is_blocked THEN
    INSERT INTO landed.landed_order_changes (queue, is_arrival, order_domain, order_key)
    VALUES (NEW.queue, true, NEW.order_domain, NEW.order_key);
  END IF;
  RETURN NEW;
END
$$;

SELECT landed.landed_copy_grants('FUNCTION', 'landed.landed_end', 'landed.landed_track_order');

CREATE OR REPLACE TRIGGER landed_tasks_leave AFTER DELETE ON landed.landed_tasks FOR EACH ROW
WHEN (OLD.order_key IS NOT NULL)
EXECUTE FUNCTION landed.landed_track_order();

CREATE OR REPLACE TRIGGER landed_tasks_move BEFORE UPDATE OF order_key, order_domain, queue, order_seq ON landed.landed_tasks FOR EACH ROW
WHEN (coalesce(OLD.order_key, NEW.order_key) IS NOT NULL
  AND (OLD.order_key, OLD.order_domain, OLD.queue, OLD.order_seq) IS DISTINCT FROM (NEW.order_key, NEW.order_domain, NEW.queue, NEW.order_seq))
EXECUTE FUNCTION landed.landed_track_order();

CREATE OR REPLACE TRIGGER landed_tasks_arrive BEFORE INSERT ON landed.landed_tasks FOR EACH ROW
WHEN (NEW.order_key IS NOT NULL AND NEW.order_seq IS NOT NULL)
EXECUTE FUNCTION landed.landed_track_order();

-- Consume a page of each queue's changes, and unblock the first tasks of their keys. Return the number consumed.
-- Departures come first, because an arrival rarely unblocks anything.
CREATE OR REPLACE FUNCTION landed.landed_unblock(queues text[]) RETURNS bigint
LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan
AS $$
DECLARE
  this_queue text;
  change record;
  heads uuid[];
  unblocked bigint;
  places tid[];
  consumed bigint := 0;
BEGIN
  FOREACH this_queue IN ARRAY queues LOOP
    FOR change IN
      SELECT c.order_key, c.order_domain, array_agg(c.ctid) AS places FROM (
        SELECT c.ctid, c.order_key, c.order_domain FROM landed.landed_order_changes c
        WHERE c.queue = this_queue ORDER BY c.is_arrival LIMIT 1000 FOR UPDATE SKIP LOCKED
      ) c GROUP BY c.order_key, c.order_domain
    LOOP
      places := change.places;
      -- With an equality on order_seq, the planner could choose the index of the whole queue.
      heads := ARRAY(
        SELECT q.task_id FROM landed.landed_tasks q
        WHERE q.order_key = change.order_key AND q.order_domain = change.order_domain
          AND q.queue = this_queue AND q.is_blocked AND q.order_seq <= (
            SELECT head.order_seq FROM landed.landed_tasks head
            WHERE head.order_key = change.order_key AND head.order_domain = change.order_domain
              AND head.queue = this_queue ORDER BY head.order_seq LIMIT 1
          )
        ORDER BY q.order_seq
      );
      IF heads <> '{}' THEN
        UPDATE landed.landed_tasks q SET is_blocked = false WHERE q.task_id = ANY (ARRAY(
          SELECT t.task_id FROM landed.landed_tasks t WHERE t.task_id = ANY (heads) FOR NO KEY UPDATE SKIP LOCKED
        ));
        GET DIAGNOSTICS unblocked = ROW_COUNT;
        IF unblocked < cardinality(heads) THEN
          places := places[2:];  -- a task is locked, so one change stays for a later claim
        END IF;
      END IF;
      DELETE FROM landed.landed_order_changes c WHERE c.ctid = ANY (places);
      consumed := consumed + cardinality(places);
    END LOOP;
  END LOOP;
  RETURN consumed;
END
$$;

SELECT landed.landed_copy_grants('FUNCTION', 'landed.landed_claim', 'landed.landed_unblock');

-- Mark tasks that have a predecessor although the trigger saw none: those that a claim has met, and others among
-- their function's oldest.
CREATE OR REPLACE FUNCTION landed.landed_block(this_queue text, this_name text, met uuid[], now_us bigint) RETURNS void
LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan
AS $$
DECLARE
  ids uuid[];
BEGIN
  ids := met || ARRAY(
    SELECT q.task_id FROM landed.landed_tasks q
    WHERE q.queue = this_queue AND q.function = this_name AND q.ready_at + 0 <= now_us AND NOT q.is_blocked
    ORDER BY q.ready_at + 0 LIMIT 500
  );
  ids := ARRAY(
    SELECT q.task_id FROM landed.landed_tasks q
    WHERE q.task_id = ANY (ids) AND (q.lease_until IS NULL OR q.lease_until < now_us)
      AND q.order_key IS NOT NULL AND q.order_seq > (
        SELECT head.order_seq FROM landed.landed_tasks head
        WHERE head.order_key = q.order_key AND head.order_domain = q.order_domain AND head.queue = q.queue
        ORDER BY head.order_seq LIMIT 1
      )
    FOR NO KEY UPDATE OF q SKIP LOCKED
  );
  -- The predecessor may have left meanwhile, and its change may be consumed before this commits.
  WITH marked AS (
    UPDATE landed.landed_tasks q SET is_blocked = true WHERE q.task_id = ANY (ids)
    RETURNING q.queue, q.order_domain, q.order_key
  )
  INSERT INTO landed.landed_order_changes (queue, is_arrival, order_domain, order_key)
  SELECT DISTINCT queue, true, order_domain, order_key FROM marked;
END
$$;

SELECT landed.landed_copy_grants('FUNCTION', 'landed.landed_claim', 'landed.landed_block');

-- Its scan of a table with one row looks so expensive without sequential scans that each call would be compiled.
ALTER FUNCTION landed.landed_take_position SET jit = off;

-- The parameters and the result are those of version 1, so the function keeps its grants, and 0.1.0 can call it.
CREATE OR REPLACE FUNCTION landed.landed_claim(requests jsonb, owner text, token uuid, now_us bigint)
RETURNS TABLE (
  "task_id" UUID,
  "created_at" BIGINT,
  "not_before" BIGINT,
  "delay_us" BIGINT,
  "attempts" BIGINT,
  "order_seq" BIGINT,
  "cause_id" UUID,
  "kind" TEXT,
  "function" TEXT,
  "key" TEXT,
  "type" TEXT,
  "body" BYTEA,
  "arguments_digest" BYTEA,
  "cause_digest" TEXT,
  "order_key" TEXT,
  "origin" TEXT,
  "tenant" TEXT,
  "state" TEXT,
  "queue" TEXT,
  "order_domain" TEXT,
  "ready_at" BIGINT,
  "triggered_at" BIGINT,
  "claims" BIGINT,
  "expired_leases" BIGINT,
  "lease_until" BIGINT,
  "lease_token" UUID,
  "lease_owner" TEXT,
  "run_lock" BIGINT,
  "last_error" TEXT,
  "error_location" TEXT,
  "traceparent" TEXT,
  "receipts_receipt_id" UUID,
  "receipts_source" TEXT,
  "receipts_identity_digest" BYTEA,
  "receipts_event_source" TEXT,
  "receipts_event_id" TEXT,
  "receipts_identity_rule" TEXT,
  "receipts_type" TEXT,
  "receipts_schema_version" TEXT,
  "receipts_subject" TEXT,
  "receipts_occurred_at" BIGINT,
  "receipts_signed_at" BIGINT,
  "receipts_received_at" BIGINT,
  "receipts_fingerprint_form" TEXT,
  "receipts_fingerprint" BYTEA,
  "receipts_size_bytes" BIGINT,
  "receipts_content_type" TEXT,
  "receipts_auth_method" TEXT,
  "receipts_auth_key_id" TEXT,
  "receipts_auth_result" TEXT,
  "receipts_transport" TEXT,
  "receipts_transport_ref" TEXT,
  "receipts_disposition" TEXT,
  "receipts_disposition_reason" TEXT,
  "receipts_origin" TEXT,
  "receipts_sequence" TEXT,
  "receipts_tenant" TEXT,
  "receipts_finished_at" BIGINT,
  "receipts_erased_level" BIGINT,
  "receipts_headers" TEXT,
  "receipts_body" BYTEA,
  "effects_effect_id" UUID,
  "effects_api" TEXT,
  "effects_function" TEXT,
  "effects_effect_key" TEXT,
  "effects_payload" BYTEA,
  "effects_payload_form" TEXT,
  "effects_fingerprint" BYTEA,
  "effects_idempotency_key" UUID,
  "effects_pinned_key" UUID,
  "effects_triggered_at" BIGINT,
  "effects_contract_digest" BYTEA,
  "effects_order_domain" TEXT,
  "effects_order_key" TEXT,
  "effects_version" BIGINT,
  "effects_order_policy" TEXT,
  "effects_state" TEXT,
  "effects_reason" TEXT,
  "effects_certainty" TEXT,
  "effects_attempt_no" BIGINT,
  "effects_first_unknown_attempt" BIGINT,
  "effects_endpoint_digest" BYTEA,
  "effects_first_started_at" BIGINT,
  "effects_last_started_at" BIGINT,
  "effects_key_known_since" BIGINT,
  "effects_send_deadline" BIGINT,
  "effects_not_before" BIGINT,
  "effects_not_after" BIGINT,
  "effects_is_absence_final" BOOLEAN,
  "effects_has_late_success" BOOLEAN,
  "effects_is_contradicted" BOOLEAN,
  "effects_is_cancel_requested" BOOLEAN,
  "effects_awaits_operator" BOOLEAN,
  "effects_result" BYTEA,
  "effects_result_digest" BYTEA,
  "effects_api_ref" TEXT,
  "effects_status_code" BIGINT,
  "effects_lookup_count" BIGINT,
  "effects_retry_budget_start" BIGINT,
  "effects_supersedes" UUID,
  "effects_superseded_by" UUID,
  "effects_traceparent" TEXT,
  "effects_tenant" TEXT,
  "effects_origin" TEXT,
  "effects_created_at" BIGINT,
  "effects_finished_at" BIGINT,
  "effects_erased_level" BIGINT
)
LANGUAGE plpgsql ROWS 10
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan
AS $$
#variable_conflict use_column
DECLARE
  this_queue text;
  this_name text;
  request jsonb;
  wanted bigint;
  held bigint;
  taken bigint;
  rest bigint;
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
  served text[] := ARRAY(SELECT jsonb_object_keys(requests));
  soon_us CONSTANT bigint := 20000;
  unmarked uuid[];
  has_marked boolean;
  has_more boolean := false;
BEGIN
  IF NOT pg_try_advisory_xact_lock_shared(7810476970909199731) THEN
    requests := '{}';  -- a migration waits for the running tasks to end. See landed_lock
  ELSIF EXISTS (SELECT FROM landed.landed_order_changes c WHERE c.queue = ANY (served)) THEN
    taken := landed.landed_unblock(served);
    -- The rest may be held by a worker that cannot run the unblocked task, so do not wait for the next poll.
    IF EXISTS (SELECT FROM landed.landed_order_changes c WHERE c.queue = ANY (served)) THEN
      has_more := taken > 0;
      next_us := now_us + soon_us;
    END IF;
  END IF;
  -- Unmarked tasks with a predecessor take the places of free ones. The choice is repeated once after marking them.
  FOR pass IN 1..2 LOOP
    this_queue := '';
    this_name := '';
    has_marked := false;
    ids := NULL;
    queues := NULL;
    ranks := NULL;
    times := NULL;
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
          SELECT q.task_id, q.ready_at, q.order_key IS NOT NULL AND q.order_seq > (
            SELECT head.order_seq FROM landed.landed_tasks head
            WHERE head.order_key = q.order_key AND head.order_domain = q.order_domain AND head.queue = q.queue
            ORDER BY head.order_seq LIMIT 1
          ) AS is_behind FROM landed.landed_tasks q
          WHERE q.queue = this_queue AND q.function = this_name
            AND q.tenant >= this_tenant AND (q.tenant, q.ready_at + 0) <= (this_tenant, now_us)
            AND (q.lease_until IS NULL OR q.lease_until < now_us) AND q.run_lock IS NULL AND NOT q.is_blocked
          ORDER BY q.tenant, q.ready_at + 0 LIMIT (wanted + turns - turn) / turns FOR UPDATE OF q SKIP LOCKED
        LOOP
          IF due.is_behind THEN
            unmarked := unmarked || due.task_id;
            CONTINUE;
          END IF;
          taken := taken + 1;
          ids := ids || due.task_id;
          queues := queues || this_queue;
          ranks := ranks || next_rank;
          times := times || due.ready_at;
          next_rank := next_rank + turns;
        END LOOP;
      END LOOP;
      -- The oldest tasks fill the rest, and rank behind the tenants' shares.
      rest := CASE WHEN request -> 'tenants_only' @> to_jsonb(this_name) THEN 0 ELSE wanted - taken END;
      held := held + least(turns, 1) * rest;
      -- This also skips a task whose transaction is still open although its lease has expired.
      FOR due IN
        SELECT q.task_id, q.ready_at, q.order_key IS NOT NULL AND q.order_seq > (
          SELECT head.order_seq FROM landed.landed_tasks head
          WHERE head.order_key = q.order_key AND head.order_domain = q.order_domain AND head.queue = q.queue
          ORDER BY head.order_seq LIMIT 1
        ) AS is_behind FROM landed.landed_tasks q
        WHERE q.queue = this_queue AND q.function = this_name AND q.ready_at + 0 <= now_us
          AND (q.lease_until IS NULL OR q.lease_until < now_us) AND q.run_lock IS NULL AND NOT q.is_blocked
          AND (tenants IS NULL OR (q.task_id = ANY (ids)) IS NOT TRUE)
        ORDER BY q.ready_at + 0 LIMIT rest FOR UPDATE OF q SKIP LOCKED
      LOOP
        IF due.is_behind THEN
          unmarked := unmarked || due.task_id;
          CONTINUE;
        END IF;
        taken := taken + 1;
        ids := ids || due.task_id;
        queues := queues || this_queue;
        ranks := ranks || (held + taken);
        times := times || due.ready_at;
      END LOOP;
      IF unmarked IS NOT NULL THEN
        PERFORM landed.landed_block(this_queue, this_name, unmarked, now_us);
        unmarked := NULL;
        has_marked := true;
      ELSIF taken < wanted THEN
        next_us := least(next_us, (
          SELECT q.ready_at FROM landed.landed_tasks q
          WHERE q.queue = this_queue AND q.function = this_name AND q.ready_at + 0 > now_us AND NOT q.is_blocked
          ORDER BY q.ready_at + 0 LIMIT 1
        ));
      END IF;
    END LOOP;
    EXIT WHEN NOT has_marked;
  END LOOP;
  IF has_marked THEN
    has_more := true;
    next_us := least(next_us, now_us + soon_us);
  END IF;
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
      SELECT q."task_id",
        q."created_at",
        q."not_before",
        q."delay_us",
        q."attempts",
        q."order_seq",
        q."cause_id",
        q."kind",
        q."function",
        q."key",
        q."type",
        q."body",
        q."arguments_digest",
        q."cause_digest",
        q."order_key",
        q."origin",
        q."tenant",
        q."state",
        q."queue",
        q."order_domain",
        q."ready_at",
        q."triggered_at",
        q."claims",
        q."expired_leases",
        q."lease_until",
        q."lease_token",
        q."lease_owner",
        q."run_lock",
        q."last_error",
        q."error_location",
        q."traceparent",
        receipt."receipt_id",
        receipt."source",
        receipt."identity_digest",
        receipt."event_source",
        receipt."event_id",
        receipt."identity_rule",
        receipt."type",
        receipt."schema_version",
        receipt."subject",
        receipt."occurred_at",
        receipt."signed_at",
        receipt."received_at",
        receipt."fingerprint_form",
        receipt."fingerprint",
        receipt."size_bytes",
        receipt."content_type",
        receipt."auth_method",
        receipt."auth_key_id",
        receipt."auth_result",
        receipt."transport",
        receipt."transport_ref",
        receipt."disposition",
        receipt."disposition_reason",
        receipt."origin",
        receipt."sequence",
        receipt."tenant",
        receipt."finished_at",
        receipt."erased_level",
        receipt."headers",
        receipt."body",
        effect."effect_id",
        effect."api",
        effect."function",
        effect."effect_key",
        effect."payload",
        effect."payload_form",
        effect."fingerprint",
        effect."idempotency_key",
        effect."pinned_key",
        effect."triggered_at",
        effect."contract_digest",
        effect."order_domain",
        effect."order_key",
        effect."version",
        effect."order_policy",
        effect."state",
        effect."reason",
        effect."certainty",
        effect."attempt_no",
        effect."first_unknown_attempt",
        effect."endpoint_digest",
        effect."first_started_at",
        effect."last_started_at",
        effect."key_known_since",
        effect."send_deadline",
        effect."not_before",
        effect."not_after",
        effect."is_absence_final",
        effect."has_late_success",
        effect."is_contradicted",
        effect."is_cancel_requested",
        effect."awaits_operator",
        effect."result",
        effect."result_digest",
        effect."api_ref",
        effect."status_code",
        effect."lookup_count",
        effect."retry_budget_start",
        effect."supersedes",
        effect."superseded_by",
        effect."traceparent",
        effect."tenant",
        effect."origin",
        effect."created_at",
        effect."finished_at",
        effect."erased_level"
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
    -- A row without a task_id carries the time until the next task is due. Its `claims` is 1 if this claim
    -- has blocked or unblocked a page of tasks, and another claim may find more.
    claims := has_more::int;
    ready_at := next_us - now_us;
    RETURN NEXT;
  END IF;
  -- A row with only a queue carries a paused scope.
  ready_at := NULL;
  FOR queue IN SELECT s.queue FROM landed.landed_queues s WHERE s.paused_at IS NOT NULL LOOP
    RETURN NEXT;
  END LOOP;
END
$$;

INSERT INTO landed.landed_migrations (tables, version, oldest_compatible) VALUES ('core', 2, 1) ON CONFLICT DO NOTHING;
