-- Version 3 gives each fact a column or a kind whose name says it. It is one transaction, and needs all processes
-- stopped. A forgotten one of 0.3.0 can still store jobs, effects and events, whose rows mean the same. It fails
-- to claim a task, to read an effect, to decide on a quarantined event, and to open an incident.
DO $$
DECLARE
  running text;
BEGIN
  IF current_setting('transaction_isolation') <> 'read committed' AND EXISTS (
    SELECT FROM landed.landed_migrations WHERE tables = 'core' AND version = 2 AND applied_at <> current_timestamp
  ) THEN
    RAISE 'Landed''s schema version 3 needs a transaction at READ COMMITTED, because an older snapshot would miss rows. '
      'Run `landed migrate --database URL` first, or pass may_commit=True in Alembic.';
  END IF;
  -- The first check keeps a mistake from stalling the application, and the second one is exact.
  FOR pass IN 1..2 LOOP
    SELECT string_agg(host || ' (pid ' || pid || ')', ', ' ORDER BY host, pid) INTO running FROM landed.landed_workers
    WHERE seen_at > (extract(epoch FROM clock_timestamp()) - 60) * 1000000;
    IF running IS NOT NULL THEN
      RAISE 'Landed''s schema version 3 needs all processes stopped, but workers are running: %. Nothing was changed. '
        'Back up the database, stop all processes, migrate, and then start them. A killed worker counts for 60 s.', running;
    END IF;
    EXIT WHEN pass = 2;
    PERFORM landed.landed_lock(
      'ACCESS EXCLUSIVE', 'landed.landed_workers', 'landed.landed_receipts', 'landed.landed_quarantine', 'landed.landed_effects',
      'landed.landed_attempts', 'landed.landed_tasks', 'landed.landed_finished_tasks', 'landed.landed_incidents', 'landed.landed_alerts'
    );
  END LOOP;
END $$;

ALTER TABLE landed.landed_receipts ADD COLUMN is_conflict BOOLEAN DEFAULT false NOT NULL;

ALTER TABLE landed.landed_receipts ADD COLUMN id_suffix TEXT;

ALTER TABLE landed.landed_quarantine ADD COLUMN differing_fields TEXT;

ALTER TABLE landed.landed_tasks ADD COLUMN lost_workers BIGINT DEFAULT 0 NOT NULL;

ALTER TABLE landed.landed_tasks ADD COLUMN interruptions BIGINT DEFAULT 0 NOT NULL;

ALTER TABLE landed.landed_tasks ADD COLUMN retry_after_until BIGINT;

ALTER TABLE landed.landed_tasks ADD COLUMN waiting_since BIGINT;

ALTER TABLE landed.landed_tasks ADD COLUMN run_started_at BIGINT;

ALTER TABLE landed.landed_workers ADD COLUMN functions TEXT DEFAULT '[]' NOT NULL;

ALTER TABLE landed.landed_workers ADD COLUMN has_stopped BOOLEAN DEFAULT false NOT NULL;

ALTER TABLE landed.landed_finished_tasks ADD COLUMN lost_workers BIGINT DEFAULT 0 NOT NULL;

ALTER TABLE landed.landed_attempts ADD COLUMN request_digest BYTEA;

ALTER TABLE landed.landed_attempts ADD COLUMN error_code TEXT;

ALTER TABLE landed.landed_attempts ADD COLUMN error_location TEXT;

-- The next two names stop 0.3.0, which would give handlers a conflict without the suffix of its id.
ALTER TABLE landed.landed_tasks RENAME COLUMN lease_owner TO worker;

ALTER TABLE landed.landed_quarantine RENAME COLUMN decision_reason TO decision_note;

ALTER TABLE landed.landed_effects RENAME COLUMN retry_budget_start TO uncounted_attempts;

ALTER TABLE landed.landed_effects DROP COLUMN api_ref;

ALTER TABLE landed.landed_effects DROP COLUMN result_digest;

ALTER TABLE landed.landed_effects ADD COLUMN try_now_at BIGINT;

ALTER TABLE landed.landed_quarantine DISABLE TRIGGER landed_quarantine_immutable;

-- Only a conflict has an identity as short as a marker's.
UPDATE landed.landed_receipts SET is_conflict = true,
  disposition_reason = CASE WHEN disposition_reason = 'policy_hold' THEN 'conflict' ELSE disposition_reason END
WHERE length(identity_digest) = 16;

UPDATE landed.landed_receipts SET id_suffix = encode(substr(identity_digest, 1, 6), 'hex'), identity_rule = 'field' WHERE identity_rule = 'suffixed';

UPDATE landed.landed_quarantine SET reason = 'conflict'
WHERE reason = 'policy_hold' AND (SELECT r.is_conflict FROM landed.landed_receipts r WHERE r.receipt_id = landed_quarantine.receipt_id);

UPDATE landed.landed_incidents SET kind = 'conflict'
WHERE CASE WHEN kind = 'policy_hold' THEN (SELECT r.is_conflict FROM landed.landed_receipts r WHERE r.receipt_id = subject_id::uuid) END;

UPDATE landed.landed_incidents SET kind = 'task_held_back' WHERE kind = 'task_overdue' AND subject_kind = 'effect';

-- An effect whose retries are exhausted stays parked until an operator retries it. The others have got a 401.
UPDATE landed.landed_incidents SET kind = 'unauthorized' WHERE kind = 'retries_exhausted' AND cause IN (
  SELECT cause FROM landed.landed_incidents
  JOIN landed.landed_effects e ON e.effect_id = CASE WHEN subject_kind = 'effect' THEN subject_id::uuid END
  WHERE kind = 'retries_exhausted' AND landed_incidents.state = 'open'
  GROUP BY cause HAVING count(*) = count(*) FILTER (WHERE e.state IN ('retry', 'sending'))
);

-- With an encrypted description, it stays an incident about a failing task, which has the same actions.
UPDATE landed.landed_incidents SET kind = 'worker_lost'
WHERE kind = 'still_failing' AND description LIKE 'handler %: the worker process died while running it';

-- The decision to send an effect again now closes its incident.
UPDATE landed.landed_incidents SET kind = 'retries_exhausted', state = 'closed', closed_by = coalesce(closed_by, 'the application'),
  closed_at = coalesce(closed_at, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)
WHERE kind = 'marked_failed';

-- A second success contradicts nothing. The attempts and the incident of such an effect show it.
UPDATE landed.landed_effects SET is_contradicted = false WHERE is_contradicted AND state = 'confirmed';

-- SQL cannot read an API's retry_window, so a 429 after it does not count either.
UPDATE landed.landed_effects SET uncounted_attempts = uncounted_attempts + (
  SELECT count(*) FROM landed.landed_attempts a
  WHERE a.task_id = landed_effects.effect_id AND a.attempt_no > landed_effects.uncounted_attempts
    AND a.outcome = 'not_executed' AND a.response_code IN ('deferred', '429')
)
WHERE state NOT IN ('confirmed','rejected','fenced','cancelled') AND attempt_no > 0;

-- Try now adds a retry, instead of delaying the last attempt by the time that it has saved.
UPDATE landed.landed_effects SET uncounted_attempts = uncounted_attempts + 1, try_now_at = 0
WHERE uncounted_attempts < attempt_no
  AND effect_id IN (SELECT task_id FROM landed.landed_tasks WHERE kind = 'effect' AND (triggered_at IS NOT NULL OR delay_us > 0));

-- If the reason for a wait was not recorded, any response may have had a Retry-After.
UPDATE landed.landed_tasks SET attempts = 0, type = NULL, triggered_at = NULL, delay_us = NULL, not_before = NULL, retry_after_until = (
  SELECT CASE WHEN landed_tasks.type IS NOT NULL AND landed_tasks.attempts = e.attempt_no THEN landed_tasks.not_before
    WHEN a.response_code IS NOT NULL THEN landed_tasks.ready_at END
  FROM landed.landed_effects e JOIN landed.landed_attempts a ON a.task_id = e.effect_id AND a.attempt_no = e.attempt_no
  WHERE e.effect_id = landed_tasks.task_id
)
WHERE kind = 'effect' AND (claims > 0 OR type IS NOT NULL);

UPDATE landed.landed_attempts SET response_code = NULL,
  outcome = replace(outcome, 'not_executed', 'deferred'), late_outcome = replace(late_outcome, 'not_executed', 'deferred')
WHERE response_code = 'deferred' AND 'not_executed' IN (outcome, late_outcome);

UPDATE landed.landed_attempts SET error_code = response_code, response_code = NULL WHERE response_code !~ '^[0-9]+$';

-- A late response has replaced the request's digest with its own.
UPDATE landed.landed_attempts SET request_digest = response_digest, response_digest = NULL
WHERE outcome IN ('ambiguous', 'in_flight', 'key_conflict', 'abandoned') AND coalesce(late_outcome, '') NOT IN ('success', 'rejected');

-- An incident's id depends on this line. An encrypted error keeps it, so its incident gets a new id.
UPDATE landed.landed_attempts
SET error = regexp_replace(error, ', at [^ ]+:[0-9]+$', ''), error_location = substring(error FROM ', at ([^ ]+:[0-9]+)$')
WHERE error ~ ', at [^ ]+:[0-9]+$'
  AND task_id IN (SELECT effect_id FROM landed.landed_effects WHERE state NOT IN ('confirmed','rejected','fenced','cancelled'));

-- An announcement without a pause has ended.
UPDATE landed.landed_meta SET value = '' WHERE name = 'switchover' AND NOT EXISTS (SELECT 1 FROM landed.landed_lineage WHERE is_paused);

ALTER TABLE landed.landed_quarantine ENABLE TRIGGER landed_quarantine_immutable;

CREATE TABLE landed.landed_page_groups (
    group_id TEXT NOT NULL,
    locked_at BIGINT NOT NULL,
    quiet_until BIGINT DEFAULT 0 NOT NULL,
    covered_until BIGINT DEFAULT 0 NOT NULL,
    page_id BIGINT DEFAULT 0 NOT NULL,
    accepted_by TEXT DEFAULT '' NOT NULL,
    PRIMARY KEY (group_id)
);

CREATE INDEX landed_page_groups_oldest ON landed.landed_page_groups (locked_at);

-- The old keys are GROUP, GROUP/incident/ID and GROUP/hook/NAME, where GROUP has 15 characters. A hook's row has
-- the latest page that it accepted, and when. That page began at most 30 s before the first hook accepted it.
INSERT INTO landed.landed_page_groups (group_id, locked_at, quiet_until, covered_until, page_id, accepted_by)
SELECT g.dedupe_key, g.last_at + 1, g.first_at, coalesce(max(h.last_at) - 30000000, 0), g.count,
  coalesce(max(CASE WHEN h.count = g.count THEN h.names END), '')
FROM landed.landed_alerts g LEFT JOIN (
  SELECT substr(dedupe_key, 1, 15) AS group_id, count, min(last_at) AS last_at, string_agg(substr(dedupe_key, 22) || chr(10), '') AS names
  FROM landed.landed_alerts WHERE substr(dedupe_key, 16, 6) = '/hook/' GROUP BY 1, 2
) h ON h.group_id = g.dedupe_key
WHERE length(g.dedupe_key) = 15 GROUP BY g.dedupe_key, g.last_at, g.first_at, g.count;

SELECT landed.landed_copy_grants('TABLE', 'landed.landed_alerts', 'landed.landed_page_groups');

DELETE FROM landed.landed_alerts WHERE substr(dedupe_key, 16, 10) <> '/incident/';

ALTER TABLE landed.landed_alerts
  ADD COLUMN group_id TEXT,
  ADD COLUMN cause TEXT,
  ADD COLUMN raised_at BIGINT DEFAULT 0 NOT NULL,
  ADD COLUMN requested_at BIGINT DEFAULT 0 NOT NULL,
  ADD COLUMN unpaged_since BIGINT DEFAULT 0 NOT NULL,
  ADD COLUMN is_urgent BOOLEAN DEFAULT false NOT NULL;

-- The count is 1 if a page has covered an urgent incident, and 2 if none has. It was raised at first_at.
UPDATE landed.landed_alerts SET group_id = substr(dedupe_key, 1, 15), cause = substr(dedupe_key, 26), is_urgent = count > 0,
  raised_at = CASE WHEN count <> 1 THEN first_at ELSE 0 END, requested_at = CASE WHEN count <> 1 THEN last_at ELSE 0 END;

ALTER TABLE landed.landed_alerts
  DROP COLUMN dedupe_key, DROP COLUMN severity, DROP COLUMN first_at, DROP COLUMN last_at, DROP COLUMN count,
  ADD PRIMARY KEY (group_id, cause);

ALTER FUNCTION landed.landed_claim RENAME TO landed_old_claim;

-- Lease the due tasks of the requested queues. Each row has a task and its event or effect as JSON, because PostgreSQL
-- sets up each column of a result several times in every call. Their payloads may be large, so they come apart.
-- The last row's subject has the time until the next task is due, whether another claim may find more, and the pauses.
CREATE FUNCTION landed.landed_claim(requests jsonb, owner text, token uuid, now_us bigint)
RETURNS TABLE (task text, task_payload bytea, subject text, subject_payload bytea)
LANGUAGE plpgsql ROWS 10
SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan SET bytea_output = hex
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
  claimed record;
  receipt record;
  effect record;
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
  IF cardinality(ids) > 1 THEN
    ids := ARRAY(
      SELECT id FROM (
        SELECT id, name, row_number() OVER (PARTITION BY name ORDER BY rank, at) AS place
        FROM unnest(ids, queues, ranks, times) AS candidate (id, name, rank, at)
      ) ranked WHERE place <= (requests -> name ->> 'limit')::bigint
    );
  END IF;
  IF ids IS NOT NULL THEN
    FOR claimed IN
      UPDATE landed.landed_tasks q SET
        worker = owner,
        lease_token = token,
        lease_until = now_us + (requests -> q.queue ->> 'lease_us')::bigint,
        claims = q.claims + 1,
        expired_leases = q.expired_leases + (q.lease_token IS NOT NULL)::int
      WHERE q.task_id = ANY (ids)
      RETURNING q.*
    LOOP
      task_payload := claimed.body;
      claimed.body := NULL;
      task := row_to_json(claimed);
      IF claimed.kind = 'handler' THEN
        -- After a restore, a handler needs more than its event.
        SELECT * INTO receipt FROM landed.landed_receipts r WHERE r.receipt_id = claimed.cause_id
          AND NOT EXISTS (SELECT FROM landed.landed_lineage l WHERE l.id = 1 AND l.restores <> '[]');
        subject_payload := receipt.body;
        receipt.body := NULL;
        subject := CASE WHEN FOUND THEN row_to_json(receipt) END;
      ELSIF claimed.kind IN ('effect', 'done') THEN
        SELECT * INTO effect FROM landed.landed_effects e
        WHERE e.effect_id = CASE claimed.kind WHEN 'effect' THEN claimed.task_id ELSE claimed.cause_id END
          AND coalesce(length(e.result), 0) <= 131072;  -- a larger one is read when its task starts
        subject_payload := effect.payload;
        effect.payload := NULL;
        subject := CASE WHEN FOUND THEN row_to_json(effect) END;
      END IF;
      RETURN NEXT;
      task := NULL;
      task_payload := NULL;
      subject := NULL;
      subject_payload := NULL;
    END LOOP;
  END IF;
  subject := json_build_array(
    next_us - now_us, has_more, ARRAY(SELECT s.queue FROM landed.landed_queues s WHERE s.paused_at IS NOT NULL)
  );
  RETURN NEXT;
END
$$;

SELECT landed.landed_copy_grants('FUNCTION', 'landed.landed_old_claim', 'landed.landed_claim');

DROP FUNCTION landed.landed_old_claim;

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
  INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, state, finished_at)
  SELECT task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, 'done', now_us
  FROM landed.landed_tasks t WHERE t.task_id = task AND t.lease_token = token
  ON CONFLICT DO NOTHING;
  RETURN FOUND;
END
$$;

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
    INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, state, finished_at)
    SELECT task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, 'done', now_us
    FROM landed.landed_tasks t WHERE t.task_id = ANY (ids)
    ON CONFLICT DO NOTHING RETURNING task_id
  )
  SELECT ARRAY(SELECT task_id FROM marked) INTO ids;
  RETURN ids;
END
$$;

INSERT INTO landed.landed_migrations (tables, version, oldest_compatible) VALUES ('core', 3, 3);
