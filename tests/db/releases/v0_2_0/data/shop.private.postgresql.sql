--
-- PostgreSQL database dump
--


-- Dumped from database version 18.6
-- Dumped by pg_dump version 18.6

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: landed; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA landed;


--
-- Name: landed_begin(uuid, uuid, bigint); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_begin(task uuid, token uuid, now_us bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET lock_timeout TO '1s'
    AS $$
BEGIN
  IF current_setting('transaction_isolation') = 'read committed' THEN
    PERFORM FROM landed.landed_tasks t WHERE t.task_id = task AND t.lease_token = token FOR KEY SHARE;
  ELSE
    PERFORM FROM landed.landed_tasks t WHERE t.task_id = task AND t.lease_token = token FOR UPDATE;
  END IF;
  INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, state, finished_at)
  SELECT task_id, created_at, not_before, delay_us, attempts, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, 'done', now_us
  FROM landed.landed_tasks t WHERE t.task_id = task AND t.lease_token = token
  ON CONFLICT DO NOTHING;
  RETURN FOUND;
END
$$;


--
-- Name: landed_begin_batch(uuid[], uuid, bigint); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_begin_batch(ids uuid[], token uuid, now_us bigint) RETURNS uuid[]
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET lock_timeout TO '1s'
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
    INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, state, finished_at)
    SELECT task_id, created_at, not_before, delay_us, attempts, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, 'done', now_us
    FROM landed.landed_tasks t WHERE t.task_id = ANY (ids)
    ON CONFLICT DO NOTHING RETURNING task_id
  )
  SELECT ARRAY(SELECT task_id FROM marked) INTO ids;
  RETURN ids;
END
$$;


--
-- Name: landed_block(text, text, uuid[], bigint); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_block(this_queue text, this_name text, met uuid[], now_us bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET enable_incremental_sort TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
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


--
-- Name: landed_check_key(); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_check_key() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
  INSERT INTO landed.landed_finished_tasks (task_id, kind, function, key, state, created_at, finished_at)
  VALUES (NEW.task_id, NEW.kind, NEW.function, NEW.key, 'cancelled', 0, 0) ON CONFLICT DO NOTHING;
  DELETE FROM landed.landed_finished_tasks t WHERE t.task_id = NEW.task_id;
  RETURN NULL;
END
$$;


--
-- Name: landed_claim(jsonb, text, uuid, bigint); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_claim(requests jsonb, owner text, token uuid, now_us bigint) RETURNS TABLE(task_id uuid, created_at bigint, not_before bigint, delay_us bigint, attempts bigint, order_seq bigint, cause_id uuid, kind text, function text, key text, type text, body bytea, arguments_digest bytea, cause_digest text, order_key text, origin text, tenant text, state text, queue text, order_domain text, ready_at bigint, triggered_at bigint, claims bigint, expired_leases bigint, lease_until bigint, lease_token uuid, lease_owner text, run_lock bigint, last_error text, error_location text, traceparent text, receipts_receipt_id uuid, receipts_source text, receipts_identity_digest bytea, receipts_event_source text, receipts_event_id text, receipts_identity_rule text, receipts_type text, receipts_schema_version text, receipts_subject text, receipts_occurred_at bigint, receipts_signed_at bigint, receipts_received_at bigint, receipts_fingerprint_form text, receipts_fingerprint bytea, receipts_size_bytes bigint, receipts_content_type text, receipts_auth_method text, receipts_auth_key_id text, receipts_auth_result text, receipts_transport text, receipts_transport_ref text, receipts_disposition text, receipts_disposition_reason text, receipts_origin text, receipts_sequence text, receipts_tenant text, receipts_finished_at bigint, receipts_erased_level bigint, receipts_headers text, receipts_body bytea, effects_effect_id uuid, effects_api text, effects_function text, effects_effect_key text, effects_payload bytea, effects_payload_form text, effects_fingerprint bytea, effects_idempotency_key uuid, effects_pinned_key uuid, effects_triggered_at bigint, effects_contract_digest bytea, effects_order_domain text, effects_order_key text, effects_version bigint, effects_order_policy text, effects_state text, effects_reason text, effects_certainty text, effects_attempt_no bigint, effects_first_unknown_attempt bigint, effects_endpoint_digest bytea, effects_first_started_at bigint, effects_last_started_at bigint, effects_key_known_since bigint, effects_send_deadline bigint, effects_not_before bigint, effects_not_after bigint, effects_is_absence_final boolean, effects_has_late_success boolean, effects_is_contradicted boolean, effects_is_cancel_requested boolean, effects_awaits_operator boolean, effects_result bytea, effects_result_digest bytea, effects_api_ref text, effects_status_code bigint, effects_lookup_count bigint, effects_retry_budget_start bigint, effects_supersedes uuid, effects_superseded_by uuid, effects_traceparent text, effects_tenant text, effects_origin text, effects_created_at bigint, effects_finished_at bigint, effects_erased_level bigint)
    LANGUAGE plpgsql ROWS 10
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET enable_incremental_sort TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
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


--
-- Name: landed_copy_grants(text, text, text); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_copy_grants(kind text, source text, target text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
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


--
-- Name: landed_end(); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_end() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
  DELETE FROM landed.landed_tasks t WHERE t.task_id = NEW.task_id;
  RETURN NULL;
END
$$;


--
-- Name: landed_has_effect(bytea, uuid); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_has_effect(marker bytea, uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
BEGIN
  RETURN EXISTS (SELECT FROM landed.landed_effects t WHERE t.idempotency_key = $2)
    OR EXISTS (SELECT FROM landed.landed_markers m WHERE m.digest = marker);
END
$_$;


--
-- Name: landed_has_receipt(bytea, bytea); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_has_receipt(marker bytea, bytea) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
BEGIN
  RETURN EXISTS (SELECT FROM landed.landed_receipts t WHERE t.identity_digest = $2)
    OR EXISTS (SELECT FROM landed.landed_markers m WHERE m.digest = marker);
END
$_$;


--
-- Name: landed_has_task(bytea, text, text, text); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_has_task(marker bytea, text, text, text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
BEGIN
  RETURN EXISTS (SELECT FROM landed.landed_tasks t WHERE t.kind = $2 AND t.function = $3 AND t.key = $4)
    OR EXISTS (SELECT FROM landed.landed_finished_tasks t WHERE t.kind = $2 AND t.function = $3 AND t.key = $4)
    OR EXISTS (SELECT FROM landed.landed_markers m WHERE m.digest = marker);
END
$_$;


--
-- Name: landed_lock(text, regclass[]); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_lock(lock_mode text, VARIADIC tables regclass[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '0'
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


--
-- Name: landed_reject(); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_reject() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN RAISE USING MESSAGE = TG_ARGV[0], ERRCODE = 'integrity_constraint_violation'; END
$$;


--
-- Name: landed_take_position(); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_take_position() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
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
      VALUES (NEW.order_domain, left(encode(sha256(convert_to(NEW.order_key, 'UTF8')), 'hex'), 32), 1)
      ON CONFLICT (order_domain, order_key) DO UPDATE SET last_seq = head.last_seq + 1
      RETURNING last_seq INTO place;
    END IF;
    UPDATE landed.landed_tasks SET order_seq = place WHERE task_id = NEW.task_id;
    RETURN NULL;
  END IF;
  -- After a restore, versions continue above any that the lost transactions may have used.
  place := coalesce(NEW.version, (SELECT version_floor + 1 FROM landed.landed_lineage), 1);
  INSERT INTO landed.landed_order_heads AS head (order_domain, order_key, last_version)
  VALUES (NEW.order_domain, left(encode(sha256(convert_to(NEW.order_key, 'UTF8')), 'hex'), 32), place)
  ON CONFLICT (order_domain, order_key) DO UPDATE
  SET last_version = greatest(place, head.last_version + (NEW.version IS NULL)::int)
  RETURNING last_version INTO place;
  IF NEW.version IS NULL THEN
    UPDATE landed.landed_effects SET version = place WHERE effect_id = NEW.effect_id;
    UPDATE landed.landed_tasks SET order_seq = place WHERE task_id = NEW.effect_id AND order_key || '' <> '';
  END IF;
  RETURN NULL;
END
$$;


--
-- Name: landed_track_order(); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_track_order() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET enable_incremental_sort TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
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


--
-- Name: landed_unblock(text[]); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_unblock(queues text[]) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET enable_incremental_sort TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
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


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: landed_alerts; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_alerts (
    dedupe_key text NOT NULL,
    severity text NOT NULL,
    first_at bigint NOT NULL,
    last_at bigint NOT NULL,
    count bigint NOT NULL
);


--
-- Name: landed_attempts; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_attempts (
    task_id uuid NOT NULL,
    attempt_no bigint NOT NULL,
    started_at bigint NOT NULL,
    ended_at bigint,
    worker text NOT NULL,
    outcome text,
    request text,
    response_code text,
    response_digest bytea,
    error text,
    traceback text,
    late_outcome text,
    late_at bigint
);


--
-- Name: landed_audit_log; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_audit_log (
    action_id uuid NOT NULL,
    actor text NOT NULL,
    action text NOT NULL,
    subject text NOT NULL,
    reason text NOT NULL,
    before text NOT NULL,
    after text NOT NULL,
    at bigint NOT NULL
);


--
-- Name: landed_contracts; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_contracts (
    digest bytea NOT NULL,
    registration_id uuid NOT NULL,
    api text NOT NULL,
    declaration bytea NOT NULL,
    registered_at bigint NOT NULL
);


--
-- Name: landed_effect_causes; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_effect_causes (
    effect_id uuid NOT NULL,
    cause_kind text NOT NULL,
    cause_id text NOT NULL,
    function text,
    requested_at bigint NOT NULL,
    origin text DEFAULT 'live'::text NOT NULL
);


--
-- Name: landed_effects; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_effects (
    effect_id uuid NOT NULL,
    api text NOT NULL,
    function text NOT NULL,
    effect_key text,
    payload bytea,
    payload_form text NOT NULL,
    fingerprint bytea NOT NULL,
    idempotency_key uuid NOT NULL,
    pinned_key uuid,
    triggered_at bigint,
    contract_digest bytea NOT NULL,
    order_domain text,
    order_key text,
    version bigint,
    order_policy text,
    state text NOT NULL,
    reason text,
    certainty text,
    attempt_no bigint DEFAULT 0 NOT NULL,
    first_unknown_attempt bigint,
    endpoint_digest bytea,
    first_started_at bigint,
    last_started_at bigint,
    key_known_since bigint,
    send_deadline bigint,
    not_before bigint,
    not_after bigint,
    is_absence_final boolean NOT NULL,
    has_late_success boolean NOT NULL,
    is_contradicted boolean NOT NULL,
    is_cancel_requested boolean NOT NULL,
    awaits_operator boolean NOT NULL,
    result bytea,
    result_digest bytea,
    api_ref text,
    status_code bigint,
    lookup_count bigint DEFAULT 0 NOT NULL,
    retry_budget_start bigint DEFAULT 0 NOT NULL,
    supersedes uuid,
    superseded_by uuid,
    traceparent text,
    tenant text,
    origin text DEFAULT 'live'::text NOT NULL,
    created_at bigint NOT NULL,
    finished_at bigint,
    erased_level bigint DEFAULT 0 NOT NULL,
    CONSTRAINT landed_effects_state CHECK ((state = ANY (ARRAY['pending'::text, 'sending'::text, 'retry'::text, 'accepted'::text, 'unknown'::text, 'parked'::text, 'confirmed'::text, 'rejected'::text, 'fenced'::text, 'cancelled'::text])))
)
WITH (fillfactor='85');


--
-- Name: landed_fences; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_fences (
    resource_digest bytea NOT NULL,
    version bigint NOT NULL
);


--
-- Name: landed_finished_tasks; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_finished_tasks (
    task_id uuid NOT NULL,
    created_at bigint NOT NULL,
    not_before bigint,
    delay_us bigint,
    attempts bigint DEFAULT 0 NOT NULL,
    order_seq bigint,
    cause_id uuid,
    kind text NOT NULL,
    function text NOT NULL,
    key text,
    type text,
    body bytea,
    arguments_digest bytea,
    cause_digest text,
    order_key text,
    origin text DEFAULT 'live'::text NOT NULL,
    tenant text,
    state text NOT NULL,
    finished_at bigint NOT NULL,
    last_error text,
    proof text,
    CONSTRAINT landed_finished_tasks_kind CHECK ((kind = ANY (ARRAY['job'::text, 'handler'::text, 'done'::text, 'message'::text, 'alert'::text]))),
    CONSTRAINT landed_finished_tasks_state CHECK ((state = ANY (ARRAY['done'::text, 'cancelled'::text])))
);


--
-- Name: landed_folds; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_folds (
    fold integer NOT NULL,
    projection text NOT NULL,
    client_id uuid NOT NULL,
    state_type text NOT NULL,
    log_id uuid NOT NULL,
    restore_epoch bigint NOT NULL,
    build integer NOT NULL,
    last_used_at timestamp with time zone NOT NULL
);


--
-- Name: landed_folds_fold_seq; Type: SEQUENCE; Schema: landed; Owner: -
--

ALTER TABLE landed.landed_folds ALTER COLUMN fold ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME landed.landed_folds_fold_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: landed_functions; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_functions (
    topic text NOT NULL,
    function text NOT NULL,
    shared_name text,
    lineage text,
    about text,
    names text,
    key_template text
);


--
-- Name: landed_idempotency_keys; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_idempotency_keys (
    key_digest bytea NOT NULL,
    scope_digest bytea NOT NULL,
    state text NOT NULL,
    fingerprint bytea NOT NULL,
    status integer,
    outcome bytea,
    recorded_at bigint NOT NULL,
    erased_at bigint,
    token bigint,
    unknown_at bigint,
    is_repeatable boolean,
    route text,
    path text,
    caller text,
    tenant text,
    error_type text,
    error_location text,
    cause text,
    CONSTRAINT landed_idempotency_keys_state_check CHECK ((state = ANY (ARRAY['started'::text, 'response'::text, 'value'::text, 'rejected'::text, 'tombstoned'::text])))
);


--
-- Name: landed_incidents; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_incidents (
    incident_id uuid NOT NULL,
    kind text NOT NULL,
    subject_kind text NOT NULL,
    subject_id text NOT NULL,
    cause text NOT NULL,
    severity text NOT NULL,
    owner text NOT NULL,
    description text NOT NULL,
    opened_at bigint NOT NULL,
    state text DEFAULT 'open'::text NOT NULL,
    decision_id uuid,
    closed_by text,
    closed_at bigint,
    resolution_note text,
    CONSTRAINT landed_incidents_state CHECK ((state = ANY (ARRAY['open'::text, 'retrying'::text, 'closed'::text])))
);


--
-- Name: landed_lineage; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_lineage (
    id integer NOT NULL,
    identity text DEFAULT '{}'::text NOT NULL,
    marks bigint DEFAULT 0 NOT NULL,
    marked_at bigint NOT NULL,
    restores text DEFAULT '[]'::text NOT NULL,
    restored_at bigint DEFAULT 0 NOT NULL,
    version_floor bigint DEFAULT 0 NOT NULL,
    is_paused boolean NOT NULL
);


--
-- Name: landed_log; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_log (
    only_row boolean DEFAULT true NOT NULL,
    log_id uuid NOT NULL,
    restore_epoch bigint NOT NULL,
    num_shards bigint NOT NULL,
    routing_rule text NOT NULL,
    cluster text NOT NULL,
    table_oid bigint NOT NULL,
    timeline text NOT NULL,
    shift bigint NOT NULL,
    CONSTRAINT landed_log_only_row_check CHECK (only_row)
);


--
-- Name: landed_log_dead; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_log_dead (
    "position" bigint NOT NULL,
    number bigint NOT NULL,
    generation bigint NOT NULL,
    below bigint NOT NULL
);


--
-- Name: landed_log_entries; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_log_entries (
    "position" bigint NOT NULL,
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


--
-- Name: landed_log_heads; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_log_heads (
    key bytea NOT NULL,
    number bigint NOT NULL,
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
)
WITH (fillfactor='80');


--
-- Name: landed_log_sequences; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_log_sequences (
    number bigint NOT NULL,
    client uuid NOT NULL,
    highest_seq bigint NOT NULL,
    row_check integer NOT NULL
)
WITH (fillfactor='80');


--
-- Name: landed_markers; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_markers (
    due_at bigint,
    digest bytea NOT NULL,
    fingerprint bytea NOT NULL,
    state text NOT NULL,
    details text
);


--
-- Name: landed_meta; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_meta (
    name text NOT NULL,
    value text NOT NULL
);


--
-- Name: landed_migrations; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_migrations (
    tables text NOT NULL,
    version integer NOT NULL,
    oldest_compatible integer NOT NULL,
    applied_at timestamp with time zone DEFAULT CURRENT_TIMESTAMP
);


--
-- Name: landed_order_changes; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_order_changes (
    queue text NOT NULL,
    is_arrival boolean NOT NULL,
    change_id uuid DEFAULT gen_random_uuid() NOT NULL,
    order_domain text NOT NULL,
    order_key text NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000', autovacuum_vacuum_cost_delay='0');


--
-- Name: landed_order_heads; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_order_heads (
    order_domain text NOT NULL,
    order_key text NOT NULL,
    last_seq bigint DEFAULT 0 NOT NULL,
    last_version bigint,
    confirmed_version bigint,
    confirmed_at bigint
);


--
-- Name: landed_projection_cursors; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_projection_cursors (
    name text NOT NULL,
    revision bigint NOT NULL,
    state text NOT NULL,
    behind_since bigint,
    checked_at bigint NOT NULL
);


--
-- Name: landed_projection_versions; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_projection_versions (
    projection text NOT NULL,
    key bytea NOT NULL,
    version bigint NOT NULL,
    aggregate_id text NOT NULL,
    tenant text
);


--
-- Name: landed_projections; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_projections (
    name text NOT NULL,
    config jsonb NOT NULL
);


--
-- Name: landed_quarantine; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_quarantine (
    receipt_id uuid NOT NULL,
    reason text NOT NULL,
    detail text NOT NULL,
    owner text NOT NULL,
    opened_at bigint NOT NULL,
    order_key text,
    order_seq bigint,
    decision text DEFAULT 'open'::text NOT NULL,
    decided_by text,
    decided_at bigint,
    decision_reason text,
    CONSTRAINT landed_quarantine_decision CHECK ((decision = ANY (ARRAY['open'::text, 'released'::text, 'rejected'::text])))
);


--
-- Name: landed_queues; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_queues (
    queue text NOT NULL,
    paused_at bigint,
    paused_by text,
    pause_reason text,
    checked_at bigint,
    failing_since bigint,
    lag bigint,
    lease_owner text,
    lease_until bigint,
    holders text,
    grants text
);


--
-- Name: landed_receipt_conflicts; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_receipt_conflicts (
    conflict_id uuid NOT NULL,
    receipt_id uuid NOT NULL,
    fingerprint_form text NOT NULL,
    fingerprint bytea NOT NULL,
    body bytea,
    schema_version text,
    auth_key_id text NOT NULL,
    received_at bigint NOT NULL
);


--
-- Name: landed_receipts; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_receipts (
    receipt_id uuid NOT NULL,
    source text NOT NULL,
    identity_digest bytea NOT NULL,
    event_source text,
    event_id text,
    identity_rule text NOT NULL,
    type text NOT NULL,
    schema_version text,
    subject text,
    occurred_at bigint,
    signed_at bigint,
    received_at bigint NOT NULL,
    fingerprint_form text NOT NULL,
    fingerprint bytea NOT NULL,
    size_bytes bigint NOT NULL,
    content_type text,
    auth_method text NOT NULL,
    auth_key_id text NOT NULL,
    auth_result text NOT NULL,
    transport text NOT NULL,
    transport_ref text,
    disposition text NOT NULL,
    disposition_reason text,
    origin text DEFAULT 'live'::text NOT NULL,
    sequence text,
    tenant text,
    finished_at bigint,
    erased_level bigint DEFAULT 0 NOT NULL,
    headers text,
    body bytea,
    CONSTRAINT landed_receipts_disposition CHECK ((disposition = ANY (ARRAY['accepted'::text, 'ignored'::text, 'quarantined'::text, 'released'::text, 'rejected'::text])))
);


--
-- Name: landed_reconciliations; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_reconciliations (
    reconciliation_id uuid NOT NULL,
    effect_id uuid NOT NULL,
    checked_at bigint NOT NULL,
    method text NOT NULL,
    result text NOT NULL,
    finality text DEFAULT 'none'::text NOT NULL,
    evidence_digest bytea,
    evidence text,
    decision text NOT NULL,
    repeats bigint DEFAULT 1 NOT NULL
);


--
-- Name: landed_replays; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_replays (
    replay_id uuid NOT NULL,
    kind text NOT NULL,
    source text NOT NULL,
    input text NOT NULL,
    requested_by text NOT NULL,
    approved_by text NOT NULL,
    reason text NOT NULL,
    started_at bigint NOT NULL,
    ended_at bigint,
    report text
);


--
-- Name: landed_request_responses; Type: TABLE; Schema: landed; Owner: -
--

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
    expires_at timestamp with time zone NOT NULL
);


--
-- Name: landed_schema; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_schema (
    part text NOT NULL,
    number integer NOT NULL,
    oldest_compatible integer NOT NULL,
    applied_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: landed_stats; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_stats (
    period_s bigint NOT NULL,
    function text NOT NULL,
    start_at bigint NOT NULL,
    kind text NOT NULL,
    outcome text NOT NULL,
    bucket_ms bigint NOT NULL,
    count bigint NOT NULL,
    duration_us bigint NOT NULL
);


--
-- Name: landed_tasks; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_tasks (
    task_id uuid NOT NULL,
    created_at bigint NOT NULL,
    not_before bigint,
    delay_us bigint,
    attempts bigint DEFAULT 0 NOT NULL,
    order_seq bigint,
    cause_id uuid,
    kind text NOT NULL,
    function text NOT NULL,
    key text,
    type text,
    body bytea,
    arguments_digest bytea,
    cause_digest text,
    order_key text,
    origin text DEFAULT 'live'::text NOT NULL,
    tenant text,
    state text,
    queue text NOT NULL,
    order_domain text,
    ready_at bigint,
    triggered_at bigint,
    claims bigint DEFAULT 0 NOT NULL,
    expired_leases bigint DEFAULT 0 NOT NULL,
    lease_until bigint,
    lease_token uuid,
    lease_owner text,
    run_lock bigint,
    last_error text,
    error_location text,
    traceparent text,
    is_blocked boolean DEFAULT false NOT NULL,
    CONSTRAINT landed_tasks_kind CHECK ((kind = ANY (ARRAY['job'::text, 'handler'::text, 'done'::text, 'message'::text, 'alert'::text, 'effect'::text, 'placeholder'::text]))),
    CONSTRAINT landed_tasks_state CHECK ((state = ANY (ARRAY['queued'::text, 'parked'::text])))
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000', autovacuum_analyze_scale_factor='0', autovacuum_analyze_threshold='5000', autovacuum_vacuum_cost_delay='0');


--
-- Name: landed_views; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_views (
    fold integer NOT NULL,
    org uuid NOT NULL,
    type uuid NOT NULL,
    id uuid NOT NULL,
    version bigint NOT NULL,
    client_seq numeric(20,0) NOT NULL,
    client_seq_floor numeric(20,0) NOT NULL,
    newest_ms numeric(20,0) NOT NULL,
    state bytea NOT NULL
);


--
-- Name: landed_workers; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_workers (
    worker_id uuid NOT NULL,
    host text NOT NULL,
    pid bigint NOT NULL,
    version text NOT NULL,
    started_at bigint NOT NULL,
    seen_at bigint NOT NULL,
    queues text NOT NULL
);


--
-- Name: journal; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.journal (
    entry text
);


--
-- Data for Name: landed_alerts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_alerts VALUES ('unsupported_type/installation/7f6e9ebea895', 'warning', 1797508800000605, 1797508800000605, 1);
INSERT INTO landed.landed_alerts VALUES ('unknown_outcome/installation/359db996f9af', 'warning', 1797508800000741, 1797508800000741, 1);
INSERT INTO landed.landed_alerts VALUES ('rejected/installation/207d334d84c2', 'warning', 1797508800000811, 1797508800000811, 1);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7c1e-b8e4-63f3282a1628', 1, 1797508800000247, 1797508800000251, 'vm/6870', 'success', NULL, '201', '\x2aba93695ca54ef15f19f5288e52651663633c6df1df2038a41e8606c075e2fe', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7c2b-83ed-6531282cd047', 1, 1797508800000287, 1797508800000291, 'vm/6870', 'success', NULL, '201', '\x25479074ff6a97442cdb67a57d0b2533956b409eff178ea8c466090c4d886886', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-746d-90ba-d03b9dd15095', 1, 1797508800000677, 1797508800000681, 'vm/6870', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs2IfWcv4SaNeZ2Bs0EMKI6x31bIPfHOhnnfEHPldxQnCZ6vCbebsoPR/7zYCr68/acGffuGbXx1bQvpYNv0l6ks5OdxI5VdPZN0JOi2b2JBUZJXQ==', '402', '\x5743b37eddccfa5b42376f5b453dd61153fa9b62d323da400ce08f17044f7c05', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73a8-ac72-2940cf9e53b8', 1, 1797508800000697, 1797508800000701, 'vm/6870', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7da2-b2b3-05659c2c4fbf', 1, 1797508800000728, 1797508800000732, 'vm/6870', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs2IfUhBboUX4wjBlgzP+f5l80I2qZjgdTNKXUQjcfiiIdHFbCHPvmEfzXrvRZPYRMyLUvgv0J3JQT8/9FviWfoBWVnDP4wQhjb+EN0oyyX/dnHBA==', NULL, '\x03ecbb2bb4138ef45c300f4f84a894d579a5c2a9a94f3dc48a44cca0f2ed221e', 'LP1~gExQMZwW8V+AAAAAAGs2IfWJMWStakojb+rUg8n2+kke4bPmEi0ZsJRu5HSQdJLb+PTG5ZmmpO6mU+2p1anYcK6jgmtPoudV+XjGdMAsfNy2H/Feto46n/Cf/rGnFwU1tpqqkae1kBmEKAqOSvJy7+Ww3R6zrPU12huiK8XWAoDQqeDj4YFGUW92DgoRgv2aHw==', 'LP1~gExQMZwW8V+AAAAAAGs2IfUihCTZfJ2tdSmJVDg6H1Rq5gxgKgvMHlmacy748nvhHr7i9R6d8HTCXJFIbv0H0z65V0nL56IsREfi3uCRLmSHcI/e1eZy4OYH8nedI7BMfRGnilurG9jsFodhOFnrovjnEExGJrSYNjRd/WuCr7suSr4hwX9KnlZfBgqEgTjn+ZZTZIyUnlGZK1n/VIdIopfJhXPIRkm8n/K4NSqNqqF36EbO1ftvS0UO5zNElSR2f3r7zJyRJfEO4od2n02vQeDLzleGtuqCJ+0GoTP8Wztw0mY1seExCPwGoghnPecUKRwsHKkeRmwdMFJs16VuWPbFoYuKU/yOk62vsvuE8ASJRoKHnLEZ/lYfmaUjIhuoqo6tZJ2w7Bmq5wzy3PkDy406GJvkriN5acQGHxJqVzQjpG6HpplghZV4tBzbNKE4Fet2bB8TgcGojB8aHGCxmEwH4W8WSIZF4sGxPL7+qJtAGTKLMUUXQPN2JD7DFrJ68WNLNR5+LsBvy+wKhXNGgnjH7lOofpsjSnifCGxr1J+jbEBUSfS44cgz74nC83Tcb2U9ulA2bk9jNVxRubyFkIakH/VXnaObeHRxIH2BLS/V0L/9pOxqBiWPOGshENjVcxkLG7DM6v4XjTRX6PcPZIzoOTQ6mXw6Fbtd/hlweP3Fw5UVFWT+i8l5syPUJ3BDf+O5cS+/kG2rXuqULVk1z5S6M7uz++yPMoA5xH9HON+HBy4IQs/lu2E1mxi9mreltFsYg92+bRoFpUSogQiXZeYAz4FzoHhaNydFy0M2Jae0wNPlX5juDbYFhcYPLIF0ZrJKqAMRVWwZtP9LYszUXITlClggTkvwF/MO4jCPF7tRzwnVFT/3Hx0EoMONf6CF/21NbhkTQRJJela3tT6nNyoYd6nw5Y0Fu4TxR+ycv5kxg5yF9osKwY+p4wu+Nc6J8OvPbwY0ODgesHSHKuG1WHY1ZCYt3ErkYVRMbq1NMyU4MjMiMtOTG6aZmVh1jh2bxF8Zbx7Lowfji9YrqvQWsDXzNe4snv+1dzALU/VCjoOWmdhrncgw0XfVEeWmUDZNs6SIDrR5VMxJA+6T92aY06CpFwPj4kxjEt1Ek8/UkwfMdw2d1kxkC93PmRws3nhIf6kOaiy29z3IXS4f8+JuqJNJtTpxDQYPoRcNtCe73Q1y/xAg/X2oe7z/KqW001YnUX4ODCsvcun1Sb3zKz5Z8zlfl8DGzaJx6P2VW4SdqUKruLWP7woNEqbCPV+33uVHRpt0aPUHArvXG2Aa+6COa/iesLOmRKQz9OM47H1Xn0xB9WTPUhw/kL2l70RDiMqrrgrr2yzVTkjFJMcnYjAINotetJ9ut2U/MGlKgRt7pIShOa7v7Sv1dP/Hpc9kvg/TIHAyNqwBqFQHhTwP3sJIr0NkyvRgmItj4ejiWrabUrKN/ijO1mlSSIXNFFq+M5Y+Vw9sssshKFZGksiW3G2FwW1Wy0A3zv4JcvaLD7WjymlhUCqRsO34KG+PP9iIVy9doqtCq78V2TEnrEY7I9U6dRliCqBvTnRlPY8+6O4x5LKlYZuhr8HR/1E1uIldpjBjcU2M0D51QSHi/OnB1uTwYGWvB/okO7LsdXoKPqv9bQ6/l5pAl4ZUMt+OAy1fVmbrscfrWAolZtmP+4gdJsqK5bYuwlej0KcLpatmiua7GntRfnAAa0L2OPdFU0Lf0BtZOIy8tJ51Wn+X/iF3zGwLZuKzZXolUONTjgwaZRCzcxO11jCAoU8PSB8iOneQ/FjScs6AUI+qAKApPBpOlMyZD5zUSGdZOs5Y1wO91SWyND1ZUOSRG/mMT35YDotjL/vjiyI0lY9yzt4TN9HtIMZ0Jg8zhA42+CtDj2BsUAQg+OIP', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7fab-b3bf-18631a96cb95', 1, 1797508800000803, 1797508800000807, 'vm/6870', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs2IfWeaieMUFjLKP2FCady953LacHE+DbS2fjbaltcWvk5NuwHiMT1q3wbxH6k6zd55ToiMKRFxVzcKVGBzvX1OQVHxSDUxFsrNH7CDLSDSSl3uA==', '404', '\x5743b37eddccfa5b42376f5b453dd61153fa9b62d323da400ce08f17044f7c05', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7825-a57f-e87154e98a23', 1, 1797508800000897, 1797508800000901, 'vm/6870', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs2IfW+MnWpqctFfOj/bx56wCQkaymVCqpS8cfcBLrFJhwYkNiUpVPPrYSziPYuVWXVWxfH/Kdgr4MKYpLsi9j8RygDKVwWc/q480Jal/RZXi03PQ==', NULL, '\xff47368b5bd4f3be9a96639d95cf806efbc281a26aa1fe740a570bec58085775', 'LP1~gExQMZwW8V+AAAAAAGs2IfXCCwIrTSt+lnp1D6RZcxAkFM52wuXHzGr6rpzKzca821VWQv7TRxPH9GlFiEAx2qn42sa0NJAxuCE4io57d0FlPd5ywJfkhnE8fvDTgo9jH/byh+3IaTm6X71+vMJCf9LmaeNfjpdNU6O4oeYsyW+6Bc5ogbafTL7ZVDFw0I4wjA==', 'LP1~gExQMZwW8V+AAAAAAGs2IfUNsGgQLUDBtowcrg1KDlBHNwvZ3sGlwtguJ08a28iTURCZjLVZtyMarQFVSxj04r/hjLPq5KlVZqHXHRrRZuDb/O194K3BX9iT4fgXIgk4MnTyQeg1Jm7TGb2Dc0Ga+t4BuOntOX9ZPf56feoJD/O7MJa5PYljxY/aNlW427v66SDqM2sDOk/YkLbQTxeJkHr0Gd9pLELxevCY1/7ReJqz6WGbhmSd4n1lokelUnT8wZY4GPgpz1Xntr9RkVsYmRImrKwwn4oO4ZD9Pa540Zk/LexQno97LMpVBAevQ4zFSsiKooTnez20NENdpbriRWdkqkYUjWRr7LFiBL0i2e/ELaFyy8ix3THvpDyv54kB3yN4CFzJXE9Z/3NG5JOAQRFpWbQOZYH/uAcq2MbYNAjVEmPaagavitOYkiCGgyPCWcKguAPE+LDIF8PLLYlmricwUCM2/i04eQReuKtySRN8jMTF8oTrSA/g5cCJm9GyaHpHv5IF48RSchE71vRROWZ1a1Xx09/7zp2eW2rgaa/QBu0H6yL2L5WoO39f+GX1Qih7EWC5tJrtgDnlYPNerWWgoTyT/Z/IUe9pTLeuDXtAyBtg+JQGueZ1Q/esNjxNNndM6mwAAIgLfG4zb7o8WPcA2vPIlHp4qet6jxrv5Fsp20UMHMV9Nx2Pg+gEXeQMQXgi4XizwOJbKMn7ugEjWPR+cMa7546aYAd8u2GR5ciyDLZuT+yCtUrXhER1Iq01PehIjh/WfE9dyK+E19OfPX3Oa/5XHsgQzrYtvGxIXHGy4TvVtan7PfoCh5FWfQYAadp5SmSMJ08Rsv6lY9p0c/mD6wnhE3YrLE70w7WGdIpoavMFxZo5BFwLNmqkQ4wCHOx81UL9txrBrBoJKq3CkRE8Y3Xxd6LiPwDbZAMvObzqCs+Bii972NbvzF8J0/oaTQuzfnbVW/cLMLGaogrezq2m6KNxxS9YZu42m3tSgrZux5+bOKvlYsUF6l0Wabq0hmMkC2zhN9VNQgieP5ECrDu7+UOBA241g0FaqEHao6h68Wc+2WGUaX8ocx2aC9aLMjk87wCxtGI/tQ79yMrxKAK5OkwNR5/fWfOgnz8tquH5PIQkggKTosam9HFGVU7qq/bMDdjGCZacZB69lf711op4+/ZWZzNFRaLOb2Jf180QZW2uQf3VHnPDdpRYG3CS3sBcpP8iOzY48hDtRKnhhsw4O0dKiKm1/UHsSH3R1t/Ymml2DA1v//fNkMD99Oy7eI80INZjVtIliMNYBNiqSrr4c3IvWJJZVv3KGJnF6cKv6Sdhaj9x04D1nxdrscwly37KmCj0sQcgSTZWiR8FfqhB9KRtZFgKW+iJ1Ik3OzGcpwSIglmbsGhZ6zCC+sp9zPygjXyTgKs4I38eQwglwe6/9+Mdlr8+HoMc0T8kDhl1k2y4Cz5P2wyoPqeI8BWGhQ6MEwpKrIndE4rDgXu6ODpffLTFgGETIkC+m+eKwaLPuHQD842+tH7zqzPphJkAvtM5iBCepDJd21l7vW/uwmgdNoRUauGodyA3nTLslUe3f5CsOtZkbnu+BbuowdgI8ZSkyxRN8ON7ZAS4m07QhzfqFT9tmuI8KrFdqIOI5a1apf3VRg1/QVIUeDBQrUeo8eXTLGxbmzx6mVTgjRn328tQbS8hd12CvA4Tkvx5g6wkyopmJK+f5z2WI++xxS57S//9oj1RZ1ZCKM7EOg4/j0eC6xSwHEgpTemPcceBZZyrOTWv3CfZhUWqiEyJZvsEWQGuQgm3/Hm6XSoJaCmS/yK8ByWORpmtV5feF+C6MlyRnr/TwRI2qzAhmRayQBmvLKGka2avLhWVM41arG/D2k+zuNjTeVrcBFLypCAIC6XL', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7ecf-ba37-651e452cfaca', 1, 1797508800000977, 1797508800000981, 'vm/6870', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-77ad-ade5-9474bd29e5ae', 1, 1797508800001133, 1797508800001139, 'vm/6870', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs2IfVVT7p7ibh4vI3y3/JLNUlbbMIFvboplWL7hY1KYPi6TTccPeDcxGhgK4QvdTLQLbdtWn5s3kEDuiPd5vFEWSjyAith8C5YO87WXod1eZHzzfqCzojWMLizOCEDENGmEuI=', 'LP1~gExQMZwW8V+AAAAAAGs2IfVEnZtAJS7F5l7YDCkJ3fv6gqtIXkXOUDMWQoieCf1rFHysa08XP3ePM4/h2YFZr039f01b67j5my3S70VhsdWiiOtW4H0IPlj1bJbkeG+dF1HPo9ieO8mml0hMaWhOnnP3HEkbzCcjLak3QL0KKRO9d3XcXt/j+sET0U7LtlxDT5aFuP1BoRfJIZIIL/UtdSTmjDem6pJ7gN1Yhi1AEXjNzDtwy+tTFEKTc5oa9n6pF42OrHBo3IVWFipqbsToDRU=', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7b2e-b1f1-1ac44837e7ac', 1, 1797508800001316, NULL, 'vm/6870', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2cb74-9d4b-74c9-baed-69adc017d260', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798709747020519);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2cb74-9d4e-758e-a612-6ef0896ee50c', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798709747023516);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2cb74-9d52-7975-be47-de885a909924', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798709747027213);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7c1e-b8e4-63f3282a1628', 'local', '01a283df-9e00-7c61-9ead-a9ba4ccac9a0', NULL, 1797508800000099, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7c2b-83ed-6531282cd047', 'local', '01a283df-9e00-7261-8394-8ea90ba4700e', NULL, 1797508800000103, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-746d-90ba-d03b9dd15095', 'local', '01a283df-9e00-7b22-bcf9-7b70ce8699cd', NULL, 1797508800000616, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7fab-b3bf-18631a96cb95', 'local', '01a283df-9e00-799a-927c-04f0fa036f95', NULL, 1797508800000620, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7825-a57f-e87154e98a23', 'local', '01a283df-9e00-7c55-8adc-c95093ba8715', NULL, 1797508800000624, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7ecf-ba37-651e452cfaca', 'local', '01a283df-9e00-7a8b-bd09-e24fd9ec476d', NULL, 1797508800000628, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7da2-b2b3-05659c2c4fbf', 'local', '01a283df-9e00-7232-869a-315bdd4cdd4f', NULL, 1797508800000632, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73a8-ac72-2940cf9e53b8', 'local', '01a283df-9e00-76dd-bef8-8cb5a452e7f9', NULL, 1797508800000639, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-776c-9bb8-572bef1ef718', 'local', '01a283df-9e00-7b96-be7a-878e4b0ab23a', NULL, 1797508800000646, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7d30-a1f8-3d7af54423b6', 'local', '01a283df-9e01-7b62-a5d2-3481f1b151f4', NULL, 1797508800001227, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7c2f-b9dd-9bdf69c422f7', 'local', '01a283df-9e01-7f09-ac12-d6e165a967e7', NULL, 1797508800001231, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7f04-a078-8ccc8303e920', 'local', '01a283df-9e01-7cc4-999e-5fe73e02aaae', NULL, 1797508800001283, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7034-bb4f-a70bf3a185da', 'local', '01a283df-9e01-72d0-aee6-a68c4ad23e25', NULL, 1797508800001287, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7b2e-b1f1-1ac44837e7ac', 'call', '01a283df-9e01-76f9-9cb6-847e5e817493', NULL, 1797508800001303, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7c1e-b8e4-63f3282a1628', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b3621f4018a237c1ba65239d1f733064320327b79c554baa3803e89edbbf05a1dab42e745943128ced9b385de1434771ecac240e8e155efa475645c824a5861d78fdaa3a1a36747b9e71036cca707185e956a05aca904c2c76bbaab871446564a8a19f0531efd8a4d00a38301ffa611ac9a738e6c03580152f3bb6e64ac5a30a28f86f4', 'jcs-1', '\x260ef5a27833b18ac231ada3172990dfe51e6f186ce9749a4813c54283ddc69b', '4324f831-8d3d-81cb-99c9-0770021aca7c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000247, 1797508800000247, 1797508800000247, 1797508830000247, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3621f412fa479265a98dbb76d0614bedf465ad78f251d06ba573c686a1bab57c0f98c4cc567d831386995c233a40e166c026e9b71980923d6a379a5d90f6f0d9972194ca9260c45a97de135e759c340345164227d75ef058104663c177b023d4f68753', '\x2aba93695ca54ef15f19f5288e52651663633c6df1df2038a41e8606c075e2fe', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000099, 1797508800000251, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7c2b-83ed-6531282cd047', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b3621f4722876b022f4a92e0f952552d387ec738c1df4269f5e24852ecf5e65bce1fa52668bacddf52327d3d20293ccd60291e313f3b1138a9758606cbd85ffe1e239f969468a2a8f3f85dd304201ff53816f7cc95085dcb88de4f4dd91dca40cad0e23', 'jcs-1', '\xd6380ad33fd3d4551f4466d9af85a8216de9baf2c73de34d150c4438429165da', '0a09dd6d-032f-8a6c-b233-a7677b7f29f4', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000287, 1797508800000287, 1797508800000287, 1797508830000287, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3621f418e154dd1389b906eae77593288bcbbccdd4a0f273bc2f1f397a62ddccb72e11464074fedcbafc727996db05fc1498d582b3b751387a614f8f87a315b00b44e6d8052cb23106363f48b4d186531088d324717c0c596cd72289ebca83fafa8a51', '\x25479074ff6a97442cdb67a57d0b2533956b409eff178ea8c466090c4d886886', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000103, 1797508800000291, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-746d-90ba-d03b9dd15095', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b3621f52cb436ad50bd572cbb9a5282e9aabf76064964de67b9f0622809871fdef7d418fddd061f74d9cd7dbb4ae53c90b1e6bf3f7feef2d4288bb4f8660c5bf109fba8346548cc447a383177af34704a1db93da8dfc429014819c2f97969ab7602b83a71918983fafbc1f0d9edcc999d8c8abf7067f439d6f7ad7eb6c0c290d71bca6a', 'jcs-1', '\xb8e9367feebe68571548310a81a8393a90fa338003a7d05dace3b46289ea7066', '8e57a876-8d2b-8a13-accf-4aead3e5e3c1', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000677, 1797508800000677, 1797508800000677, 1797508830000677, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3621f596c70e7077db09279eff6809f20816506363dca97d9b5dd4a37fd6e08fda0ef75fdf462a81bdb39894576e1309ec036791a3a86478247dfa09e0dae2894bb399a60d67abbf10dad92c126130c059cc3e', '\x5743b37eddccfa5b42376f5b453dd61153fa9b62d323da400ce08f17044f7c05', NULL, 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000616, 1797508800000681, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7fab-b3bf-18631a96cb95', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b3621f5b5b373ba5f70f0241f38b440507ff41feb58f2559a90b28094d8f1d6d5283ae8a4c145578810d1d3aaabb797f599c257603dfe1585799003f1e48c581ea24e60990182c5fbbd2198e422528c96034e6e411b541829510bf6092da2bdc9513c4d47ee16d148061248391bd8378b1db485f83b0e66fa549306bcee8903d44e07e3', 'jcs-1', '\x6758eb962abddd8cf89f8df2df8867e6bcc357baa11f60c940358e51a4c53cc9', '4880a880-9bd1-88b1-8e75-6eb8796528cc', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000803, 1797508800000803, 1797508800000803, 1797508830000803, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3621f5d934fd6f493c0e8b9c7d2ec750a11bc9d72cf7dc0a4f460478e05ea034db83c76164193f94a0d73f5caba097d687f0b70d9a664e7623f03928095e1c9363ec04163d8451ff188fc42437fbe5d9ea8911', '\x5743b37eddccfa5b42376f5b453dd61153fa9b62d323da400ce08f17044f7c05', NULL, 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000620, 1797508800000807, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7825-a57f-e87154e98a23', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b3621f5a9cc2fc8e1c3a670864eaff8d5cbf9c2884084c2f69a1d93d6f2a9c57214adf87b07abc6c1199b076fe4a918db6dc2a4dbfb6b0d3a259ee592440e74df6120f9da28f12a0fee596b3017452a6ba51a9bc1ce220b4573cccaa68448d51cd7881d36d9d7483f66bf7b7c8284dfc10ae18d4ae09a0f26cc985c78475485583b3fa2', 'jcs-1', '\x6c94d56232d5d978bb6552e33bb5af4541477dad8d922d6118d88a135d3a87e8', '277aadbe-1658-80b2-8705-ae86dd0167da', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\xee939f589c961212c2a9243fcd793c761211ed08fcfe71054b7012b861cbcaa0', 1797508800000897, 1797508800000897, 1797508800000897, 1797508830000897, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000624, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7ecf-ba37-651e452cfaca', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b3621f5192c2cf509a840c3096fac22642c506bd15d6dcfcb2a52960df506b4f1c0f8672831e552d56bec43cf6866cf103f9a1f2178b368ea651dcb2738b7ac998fc8b7d18413fed64e9a415bb8c3b597018b26d70344d31a7ee8e05c38ca7e5bafde3f56443a38d8f1f5ad8635b16e8145ce3d4063061d5f4d3095e379109856b06c80767a0094d2db458f13b5b46431482cfa', 'jcs-1', '\x0fd82ce48ed69e1e8f57560258995a2ff8ddd73036f2dd616f010f3b41e439d1', 'fb569ac0-7613-8fa1-a318-c258567445c0', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000977, 1797508800000977, NULL, 1797508830000977, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000628, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7da2-b2b3-05659c2c4fbf', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b3621f5b9da3a997433f2f25c8a0fb61327128d9473c8d9dff4adfe1930b03ec07ba29b05523c14904917325fb84c9dff1cda8ca410c6edd00d906c842b99a7e3e792b1282d6bd94bf60cfba0ffd5e8e9fd4b14e1650f1e53a59e85843247d6e7fe9cf8', 'jcs-1', '\xb8d50fb4e11eaa0fc6fdb39d1d76695a1f9473f08a0ce4e5f24d0ed626cdaf6f', 'd65d26d8-b981-82bb-9182-661af1154f10', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000728, 1797508800000728, 1797508800000728, 1797508830000728, NULL, NULL, false, false, false, false, true, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000632, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7d30-a1f8-3d7af54423b6', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b3621f62bdf09cea6922814724d477cc7609fb0221726db4118928a889c99512dbdda4567cfc11c5f87b95e30f5879f0e18c705f41dbb5a84bfb38a2d04cc630cceecc1288cd290945cc8d5e97e0e20212810323f89e26742bbe8b6108a1d249fc2cd7fde46f7197eafa412fc734ecda4d792caa29979a6cee79599ecf7c418283f4481', 'jcs-1', '\x889c9d7cbb208cf9c69af4544881b94aa0887f0ba81f98f4eb89d622147b5c56', '4db08f75-ae70-860d-9aba-0c8d3dd86e50', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001227, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7c2f-b9dd-9bdf69c422f7', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b3621f6aa6d94ff8082905c43da06b1edb3c278fad2b373046d4bdcabbfd705ee7635df323c121e0ef1b8bd7f42ce420d63f8e45481580a86b2ffa121eb314bc20c8086c6e079cdcf924f3c99d3d102151a072037d83852440e3d27396724dc33a1b191', 'jcs-1', '\x2a99e9a467fbb82e0d6bb1298c90566ee727bca98fddfa590daa392d0b7b665b', '42b53c9c-3484-8551-af67-cf83bf90ff9e', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001231, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7f04-a078-8ccc8303e920', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b3621f6ae6e76c9ed661674c579e9b9f1b89b8f61280b135ec8f54661a3a6090a7464e7850be89b0d5a152787049e4dc5bb161b4c3d037deb2d82282a0eecce9387180437372324c71f6e2e43a436ce33d6b14ccc581b768006a7f954bc7274c69f296511b633e76026c79ad26459f61d9ae5a09b9b14e69d0fdbd3b74591871a847b08', 'jcs-1', '\x3884f02b5f151736c3621dac73d1cea2abaf38eb09aa0c04943ba128f3e6125e', '9f3ed6dd-a8c3-81be-bab1-6a7a9d0aa3f3', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001283, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001283, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7034-bb4f-a70bf3a185da', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b3621f6419ec2575bae04353869085d196ab9df8ff9b08cae01bba7796fadbdb6b23684eb595683266ca0de1ddaf6f70ca183d062af92f7c386a09ad3ff6f578967e27c5624c76988195721e07a9066406c9adbed18360f724a102d282971fb92b8a1d76601b07eeca6e617767cbb9b7af3f7066a7ea55545e503b31b315cc8ab9d9a732ffb83f77a0ae41199e3d25e6079ac79', 'jcs-1', '\xf401111c10fe6701573925832e053854a070069f5d53e28bf6f28c8453adf669', 'e5170519-4b14-8914-86aa-35787c39de19', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001287, 1797508800001294, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7b2e-b1f1-1ac44837e7ac', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b3621f600bc8228da39a9dca5ef6cbaff3ed6f91c3343212e72a961cc0d97e58a2f48683faf74364aed1bc648301054cbace4b844454bdf7889fe8bb41e1e66a1810584c9cc5b50ed7feb6c8bbde5756ba7259b309d2ebe371f8ae36913801078eac635', 'jcs-1', '\x8701c70d82e3af8af1f7be0aa370aa0291133b751c5008227889d2fac24fd885', '72ba53e4-85e3-8835-8f56-b53dd6661819', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001316, 1797508800001316, 1797508800001316, 1797508830001316, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001303, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73a8-ac72-2940cf9e53b8', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b3621f5cfc6b55b909190630baa2d79365f2222dfc972f3a649d4ae23cd55950e5dae8f88930fe15766c71568a93d5f19ed4131821174cd25cdc2125be2a4fa4e4955a5edf078279b3a79fbefe4d24bb2e81fcac1bbc39e405e71dafa9a1f836cfa1a1a', 'jcs-1', '\x331c0a8e0e2e1409f2b36f3191c2b7326337102584452e51231f60293e662aa8', '14d5dacf-56c6-8ed0-aa79-424a9dedea0b', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000697, 1797508800000697, NULL, 1797508830000697, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000639, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-776c-9bb8-572bef1ef718', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b3621f50ce2e62e03845338ee53d50c45d03dcc4054340f339f37537c77a4038ff79c8b1f39f81e524a2202f335846c94404d3fbf1c68c02da031027dcdf6dc4d90c930a59b6f815de3bebf6223de25009340db3770e6aeb6360eaca5f68c1f51d5f988', 'jcs-1', '\x9ce57f89cffc72949ac2a60596d3c806d8545aa7e2c575203309ed40b1f9be80', '987f1c87-f640-8b19-b66e-5985c6cd39cb', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000646, NULL, 0);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7c33-95b1-6b580aa3a350', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b3621f3fc7bc5b0890687c9bba0fd6793080eef7783cdce3fa95e6b4b61a3d6ae4f7cfd8d28249b668bf9d510ea27acd53c3a0a241fdb9b8745fef840cc7818f3defd1902c150c5ada2d539a81dfe4854317b5ad4b5e611a44e61bc0b2f2a50c9b0e690', '\xdc56f815ca569148d321992229846ad12e2b7e67fb3d84eb9655f4abb8cd8bba', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7682-8a7b-670f393786c9', 1797508800000060, NULL, NULL, 0, 1797508800000060, '01a283df-9e00-7259-840e-f754eb06b0b2', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7259-840e-f754eb06b0b2', 'order.shipped', NULL, NULL, NULL, 'af7d32016e8f34d4', 'live', 'acme', 'done', 1797508800000163, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7f1e-9896-53ea76028617', 1797508800000074, NULL, NULL, 0, NULL, '01a283df-9e00-7f24-8518-b12d59b09111', 'handler', 'orders.returned/order.returned', '01a283df-9e00-7f24-8518-b12d59b09111', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000174, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-787d-afa0-2f917e2d50b5', 1797508800000094, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b3621f41b75c7eeabb4e9c9b9f72074968291ebddc3faa5c2b6a8b334c84bffd19c0e23f1e4574866d03611161e15ec561bbd703e0569da4288e638faf91ac4b378a1b2f193db5a6a0a712fbed3dbafdcfeca062608c8269bce6c2aec8b567022611fba3a9b1884ee9962a1cced8b778f4e41bf66b40bc143ad003071b3817c5e3bd1e4', '\xc2ba98c690b40a805a6bf6a223996355460dfe062d527c4cc6ed5f8d137bf9f6', NULL, NULL, 'live', 'acme', 'done', 1797508800000185, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7602-8895-3a14779b6937', 1797508800000112, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e0073739c3dbea37a350e62acme', NULL, '\x804c50319c16f15f80000000006b3621f4e360059606625d381a9dbe4f0be3ac488412fdb6bc7f2cd2e64a3c00ddc8a406392d3ed368c7ccfd70d4900324936f7c6a4edad350657971da47d12c4c54b83dce577e0eb9fdaa9c15708ec5d3ce89e2a0fe8d17e88d3f586ace37022e676f20', NULL, NULL, 'caaacdada68f0f8a9f93edcc8d4b95853d8fd8181bee4d141a4101f2bb8faf02', 'live', 'acme', 'done', 1797508800000196, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7cc4-884a-be6e8452e046', 1797508800000122, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007f64a33b5aa73c23b2f0acme', NULL, '\x804c50319c16f15f80000000006b3621f42cc615f8ef9772319dc4cf40c506cd283e54b8c0d620035965378f66193c6a9e9d812e25b0f921f913f6b5365bac760161d798ecb125e7ec82268797ce04c18028090a900a74c09e27dd08ea0720e01375b5f505d733c0247e65535f98a5a91e', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000215, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73db-aae4-77b38553efae', 1797508800000117, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0078afa75739a46e8af6adacme', NULL, '\x804c50319c16f15f80000000006b3621f42179f0950d691a17435b9ecac9c9ca763b7ce06b1285df6498c5341c6e8bd99895d14941754031969e490cf68ba4d07c0c76a73c8848c9fddf4399db72d34a3db06885d978e55eaa483a9ede5a2c77170bd93e397fb95c37c2f7b0054cde726c', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000221, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-721d-8619-ec5698dbea02', 1797508800000128, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7ed5-9851-5fea4745d71e', 'stock.changed', '\x804c50319c16f15f80000000006b3621f4606015810abf6fc60a230ea42d67a5a1d0d54734566481d1abea4b26a446fd5dd2eb4978e24611087a2297788e69b554091418000376fe807f4a281c92639790f9e6763125bbb665e80262bfd13e66b9f388046f320146515997592716140b05', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000237, NULL, 'null');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-78a7-b4ff-74de5246a2ec', 1797508800000253, NULL, NULL, 0, NULL, '01a283df-9e00-7c1e-b8e4-63f3282a1628', 'done', 'charge.charged', '01a283df-9e00-7c1e-b8e4-63f3282a1628', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000378, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-72e3-9aad-aa224115f1a6', 1797508800000683, NULL, NULL, 0, NULL, '01a283df-9e00-746d-90ba-d03b9dd15095', 'done', 'charge.charged', '01a283df-9e00-746d-90ba-d03b9dd15095', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000778, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-76fc-b8c9-742f2758fc63', 1797508800001272, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b3621f634e0f406c49febf5622713bffee2149cf36ce855f3efbe183b0e2440cc4c166b9c7de50f45ef5ac67b6097908fe6ecf00745e8a2fb9813f1c232e795faf56364a6ca030efea33d661d3ea3f863e7f779401ea2b6fd6bb5dc69d5d85eb41b16df1b58801695e668e8197fa283d98f9cc8877ecb325d11d05606f3ff8835291649dc4210583bf5078ec7178857d6a94ef2', '\xc5f25212daaeafff4d0934704290c5b41835ec09f4e96ec29f2b110a2d1b3609', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001277, 'LP1~gExQMZwW8V+AAAAAAGs2Ifb9ksYuU9o+H5Rsi80nUUvru3YsHyYD5yXKhPwYIF0N3ikGPvqiouIO3AuYxFBuk+wykXZ62gTWTtn27jIQgmF3/NQXVSDueXqICoo8Nv9qsMohauVH0Tacjr3ysgYZfPI=', NULL);


--
-- Data for Name: landed_folds; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_functions; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_functions VALUES ('effect/charge', 'charge.charged', 'charge.charged', 'charge.charged', NULL, NULL, NULL);
INSERT INTO landed.landed_functions VALUES ('event/hooks/order.shipped', 'hooks.shipped/order.shipped', 'hooks.shipped', 'hooks.shipped', NULL, NULL, NULL);
INSERT INTO landed.landed_functions VALUES ('event/orders/order.returned', 'orders.returned/order.returned', 'orders.returned', 'orders.returned', NULL, NULL, NULL);
INSERT INTO landed.landed_functions VALUES ('', 'charge', NULL, NULL, 'order', '["charge"]', '{order}');
INSERT INTO landed.landed_functions VALUES ('', 'close_period', NULL, NULL, 'tick', '["close_period"]', '{tick}');
INSERT INTO landed.landed_functions VALUES ('', 'count', NULL, NULL, 'count', '["count"]', '');
INSERT INTO landed.landed_functions VALUES ('', 'export', NULL, NULL, 'export', '["export"]', '');
INSERT INTO landed.landed_functions VALUES ('', 'label', NULL, NULL, 'order', '["label"]', '{order}');
INSERT INTO landed.landed_functions VALUES ('', 'notify', NULL, NULL, 'order', '["notify"]', '{order}');
INSERT INTO landed.landed_functions VALUES ('', 'pack', NULL, NULL, 'order', '["pack"]', '{order}');
INSERT INTO landed.landed_functions VALUES ('', 'reindex', NULL, NULL, 'reindex', '["reindex"]', '');
INSERT INTO landed.landed_functions VALUES ('', 'thank', NULL, NULL, 'order', '["thank"]', '{order}');


--
-- Data for Name: landed_idempotency_keys; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000028, 1798709748287465, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000038, 1798709748287508, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000085, 1798709748287515, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b3621f4656134aa21bc3ebc3246bf5957bb25b2f441f97c49613c2c7d2567a5b09aeadecf6625d00734176af117d79f1f8f595912fabf752fa65be5611e0b81a82b64f895261fa5b8d60df5da760df91902412ad3537efda102dc846e5d34dae5bf03c909ffc50fe4c78f44ff6bba44b169f1cd8f25ecb077b7b183ef951b239d4f832cee24d2d9d35e4e5a8a3aeb649ae89f99', 1797508800000028, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b3621f47320913af9cc6202acf35f225f204ef5ea49ee4101be5a2cb00a1e5d1117a386864560773b64d9294414f75171e12cd532ad337102438bd4138b707aafb013896d1b190d6d96198dd988ba8e436a23a002fa944395906170baa2c2320bb7f6ebe8800532394f9e3653bdce9591cadf02c4e4029864f8d32472ceb9a7d9c588c999beefe70fc2c2d7cfde7e5e3e58aff3', 1797508800000038, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b3621f4d205101a76b66b3963b704f69686f9ecd4ba15c1319f472cb857d0421cc2ea14cc64de4178ea88f444407ab271c643eca409a8d81e32959066e6f368a7c2a7188da2442f5ac63015d5cec66b8a984136800ae06d3cd20256a33f55d7e4f721413b8cb7c2a60c2037971bbfee612778272fcaa6b2d8ed8f46fe01914dd2cde0586b908c6be0d26c26173c7e5ac791dc34', 1797508800000085, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b3621f4accb23ddb25e18e65d6618095c614e34482ab21516e6f90f78bc1db6ea33c816a5fb26e562a4864dbeb493c855a7032b60b43b5f4e6eb369e1cbe66cc6dc5135812519dcfca73257564d18e5a55b2745f54aeac94cde2aea6c9ea1c281f2fd47fb752d92c0bc42559e4c5a237988f3cb39df0881d7147a676ff49aecccceea954379da1440244cc17785126f954cc7bb6fed323a7fa7b174ddeab11e32100f8ab1bdb6698ad80302ddca356ae9fa8aee752fbcb285c6adebbd2978a4f1bc8ebd1bf8b9bdb9256774a397519cceaae049', 1797508800000537, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000544, NULL, NULL, 1797508800000554, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGs2IfRV2O2PfLuX7lc0iJvtWMBEfVN+CxTP5sKCbi0DejCf5Hin6ExvJC6HTRAYZeeH3qRfWfinjj/1z+5nPwLkuh6xv88rC8VotuzJhwEFczvowjb1sJijQnp0vVVuJHyThho=', 'LP1~gExQMZwW8V+AAAAAAGs2IfSVdDTl/gYrHfdyEWXZQ8arJ5PRSuAwQBfNmOltL6EJ6m4YVwr/2mTJTc+qxaWyXg0yd1+npD+GLcyl5mPC7ELjPdCVkS8N5M4cwx6yJG8Tlw==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b3621f51fee089fc3a2d6dfe0bd107aa4a2e22e93f68be086653334faa209bc4ded95714218a01fd6773b3447a986f1bbab54bb361dc6ce52454ab57bf03c28c7a0900a13e4d83c555808c9c8df56f6c37838fd960f5da726e92a2612e98cbd1fc35066d97f04e8d629cb6f434548c910f3e894', 1797508800000563, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000579, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b3621f50542065ccde87d56dbb12725a42f5c71e6dc95aa752f80b9bb4ef4f2c720007228c0c2abcfa1dee64987581a4cab341f7b9211c7c61ddba288e0e0cfbc73f6a74423042f56d2f2b9b875b8eeaa5aa35fc1a4d8a755a6454369fb48ef8eb0bf71b7fde40769936fd1e9f5b59f713db5a5bad7cae540ae20f9db1e505d4f3debbf51b5bf53424e656ff5a86c01bb2d732c', 1797508800001157, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b3621f589c86cd192c22891dbb20d3df7334e753fe02d0e8a5b56bc4cd5a446269d195a4d89f0b9c5f9f3ce096caeb0db364e0e9d3fa06ed8ab7cb3b3e4e8aed07a4f4c9cde8d96888e1e35ab613e54a285f2d9f08e759ecd3350669b007c855fa6455980a6c56c1240ed2327a676aecc5d08f6c5f965e2127af09d0b6a4bb008622bf897ddf29249fcc99e788ed32acbb4a803', 1797508800001167, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b3621f6a6102ae06d6057a66cfde48971097179697e7b57f81079ec43a8f3f4b55212612050acfb9322a0df9079b24a220f454e13e3bd6a5188dab948a04e416e7a36db4acb2eaadaba9e4546b0cc34a4590309211367d65e952b4c0e4b4cbdd1220790ea66a3b9e2b08c095e65c6c8e403c8b092c7b5e5b6996ab69273e76df7b7a7211a08e6774e877e1277deaa7cfb8a874c', 1797508800001214, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7634-81f4-1a027574ddb9', 'unsupported_type', 'receipt', '01a283df-9e00-78fc-8a4b-1d665a923271', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs2IfUWVBNpeIh5qoTfUMvpXr3gfSqk3E6gGJBkoBS1ChLrVPRTTpL0+voFjJ8YLOawSTxYM/Q/mZno6LHv+v4l4/xg98XoEbAA6xSTNrHSvcBXC1bL/TKEambsTPU2psOw41HO3mYETHKSBsvdKvL+g7Q9', 1797508800000604, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-75df-be04-936e753607f0', 'unknown_outcome', 'effect', '01a283df-9e00-7da2-b2b3-05659c2c4fbf', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs2IfWO8KMryET+rufBy0gXNRA5a7QTzXHuIv9SYSarY1PFBo0neFMR323ayxVBceN/BngVDqWSv1FyFTALNzf96wYkUdp1Ru3aGjeB+eYirofWiz+ONkMD3opWW7hhPTKOHrEzbrvzdYkLU8gKNL+AcLwY', 1797508800000740, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7e72-b482-c34867299c0c', 'rejected', 'effect', '01a283df-9e00-7fab-b3bf-18631a96cb95', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs2IfXEBmi2ZLPgmauBsU4W/0M/1NDcGkO4kkpHEOLWjZSexJUhRt8dyq8vg2jTJ2obxtmiL4mq/RuQ26P748bXuMrkhbP4KPFhCkEPppO5AZZD9se24/nuegtuKsTrZwCgySYHO0oXP3g8+Mc0nqnAFE1NxEVQ6RheDEmb/s6KPwtYbg==', 1797508800000810, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1798709732.009000/17783","objects":"17649/17783","cluster":"7725399471197453117","timeline":"00000001","has_synchronous_standby":false}', 0, 1798709747034812, '[]', 0, 0, false);


--
-- Data for Name: landed_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_log_dead; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_log_entries; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_log_heads; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_log_sequences; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_markers; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_markers VALUES (1796126400000094, '\x37b14f5064cef7fdaac68d4dd573622d', '\x0116c0dcbfba4b41', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x71848328bd938d6082b37cdd7eaf719d', '\xe0234015adb4e6b9', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xccbc57f4de828e86813ab4c6404d23c2', '\x38cc3c2fc5c91a1e', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x79368701e018aeba5e97f42607e93d3f', '\xba4e272c7457d948', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xa52f07b8fbc5d36735823d645fe59fb4', '\x44b911a44ce89e5f', 'accepted', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '3adce7fdff747bb2f800a3ebfb165a609fde32b62eb9bd93b7c55dcba14ab636');
INSERT INTO landed.landed_meta VALUES ('digest_key', '13d6714e1e92311e5ce5e942a879ac146e4c448f6480b4b73b240ab8a6ec4413');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', '8ead2b9da77c8f1ea08a983098ce4322a1fe074456806abae264f6f14dfc33e5');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/201d3fd4b85a73bc9c4a1e4fa8c5e7d6', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000058');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000072');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000611');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2026-12-31 09:35:46.448455+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2026-12-31 09:35:46.448455+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2026-12-31 09:35:46.845365+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, '4996ade3-3d49-4037-ba8c-4b504a676f05', 'outbox:stock', 'acme/tea');


--
-- Data for Name: landed_order_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_heads VALUES ('outbox:stock', '5cf6adc62e75d8dad0138b2f6ded201a', 4, NULL, NULL, NULL);
INSERT INTO landed.landed_order_heads VALUES ('effect:crm', '4c1f7e4e877ca0f88cb81d0306ea7c5a', 0, 2, NULL, NULL);


--
-- Data for Name: landed_projection_cursors; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_projection_versions; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_projections; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_quarantine; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-78fc-8a4b-1d665a923271', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGs2IfVKqBW1EUfI04dD1lzjiwOEWyIL59n2/5dCtumBModMJyDcmqY84DbQ7EZHAtFJ0gQ21Ki+Wh9k82yR9kxXRbNoT0wwTXqNh4V5MMyDSDfyXl8Ofx/eiHvEYmROhy6FkDU=', 'installation', 1797508800000602, NULL, NULL, 'open', NULL, NULL, NULL);


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7259-840e-f754eb06b0b2', 'hooks', '\x593522782da3335e1d7df30cb16f2ddbba2833f8137e55661c92228c174b18a6', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000058, 'jcs-1', '\x92ab88d214d49c2fec105166c458afe607bad5a63ba1fc3c3aa86cc3ec6d52e6', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000357, 0, 'LP1~gExQMZwW8V+AAAAAAGs2IfSW7OyhuYLL9xfKiqvQ9T8SuTCD4ZXRoKgbysSsnd8JFLy+jYKMTQZ3ol7+NZf9dcq/9XezO4lR6Nqy/5uMqY/5iRV9HNL1NJmgRXaOP8mJ++QZN8cQ4gcHUCc1b/x9YBfEVjpOt7JKmh5LI41YVcTddBd1o+aTUpj1osBd8KcHlg==', '\x804c50319c16f15f80000000006b3621f4c4eb9dd27e589c534a464b6c0b7c4c6e92da6a0dbf38fb0bbf9693b4b98179a0526802c62ad041078900b64edf597b3b71b56e93924a296bef43eaba7b296a4b1ac9132f16fca90fc84909d39306754d1d5f2b31ef0763bed96c8e5d63447a7fd7956b21cc05f7902e9e748c4582f035b22b5b6572aeb7556b9b2342ab2b7152a7b79cec468883337177f0915802a78c');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7f24-8518-b12d59b09111', 'orders', '\x40d249233e0444201b88bd06e3e4c9fb7f620fce622438516c2143c8775c9abf', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000072, 'jcs-1', '\xfbc772a64dc171f9881d63fb26eeb25a3c2b767de96c704216d23c3dd6d79dd0', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000357, 0, 'LP1~gExQMZwW8V+AAAAAAGs2IfTBCzCouc+pqF7TDrytwd9Zyr5XqF/4x91SNZEJyAMzus1GTFQELbstPTBOtGrEvOms40QPXPsHtsOIuoXhMu9qZidm4fqPVkGUDl5q8N+umtp7yRBOyKb5ioDCF8FxBek8D1O27ZmVZtMyOpd69zAb/ELnlwcT0OhYurAOAlxHu74xPXB+2bVWrd5hpgohFGybiqpzcLhzg8i5E7wmsZwyOOotRxuSfAO4vuL08KywFlGK/0a2stAlXEML6EZshKG/UIJkbnXhw0anX2yecuz7', '\x804c50319c16f15f80000000006b3621f4d951443dcccca512d0e1a76627a0ac1f0a3d7492ac0dd15e3ddf57c496120414475221e8f248b7f02498f88a2958cbc60ef8bfe25268e8ad055497ee96f1add3b784d2f212af7ef8b2d8943a17d9c73cc6012d44faf7d51bfe35e965cb801061');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7ef6-b0db-701bb60d4ca3', 'hooks', '\xd8dc5f5b4649494bd0690cb2ad89073123607d57c29219206ceba8d638c6517d', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000589, 'jcs-1', '\x097a54eae072b44ee2db854cb4a637d001dbe0685df2060dc26c7f8c4d6ce6b1', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000589, 0, 'LP1~gExQMZwW8V+AAAAAAGs2IfVllcrf30T/tzkVsGWDSahngaLIbKejObZ5aRCjZ1UUSU5kfktYZnJ9WD3buDg7Aw6vEs+ifIQlgsyXTT3MvmYsJmBfD9bWkTnj/uK2ZaaCs8WrKw+Oca6CNZIs18EwhNoKjEWB40wInKjCmDLONYmSNzA6YkoMVYPvLxenZVhA0w==', '\x804c50319c16f15f80000000006b3621f505e3edfb763a1784e24abef55bf5543a3c36cc66c6ade839ac0a8b3ad7d742cc7a0b7dcde80f849c928cd5562fc21e68460fafde578c098d3436c4560b89bec7e99b0f14f790e1499e37e8cbc19911ed757b47ff37db8fc80b2cdde1bd4ce10225f8215f947dfc7fc59a156edd4be9756a1630dea8edd86c3e7e602e7f5214cc0345ecc8edf7e06ec739302bfafe5e6d');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-78fc-8a4b-1d665a923271', 'hooks', '\xe27e53b6e6dad4499868a2c724645c0f74422c5fe3dd663bc2f97326bfd44131', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000601, 'jcs-1', '\x15a4d518abcd2a6dcad23ddc15f0925169aa04e74d93f3444acea25dfe632db1', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs2IfU1NGta1oQgJtgkMe7bGPKJqWNRTi8gndF3lPAI74fvdF9w6qhVU7nTxvdSKLYuc4SKmD4GTchMZZZhkLzZrqNM32sxFf9qNrzNDuoUqbHue5mNVib+DShJCdd3ODrmB7V1OnEhbtcGUoeBBLCXCEDuzuAkOyNYzy4v3FlYoNDVn9zYyXkNjLaroTJ3TEiEMx0=', '\x804c50319c16f15f80000000006b3621f5d7f6c33e4f20ea5466f2cec279dcc852dee09017d24312535936ca2d9526ad6a8684d26f425f03c14858d34fe17660f807b1a642c8d0b19e11246398aaa0115e489483b4894c0ccf48e8712549d9f25b5f18ecba9b311b9a6e1411ea513ebc83782fedb5edd42c6958c98a9111d0c1265c608d48fa72e03a24ef8fd3fb666f64ba6e78f5e792a2a7b255d20f7bab19ee03d46e8caa6940ed464f89b8e3d5f035');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7ede-a66e-008b336abb96', 'hooks', '\x5529c8734cb2476e820b886382c456afa01244d113aecb1cf08489465b005533', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001187, 'jcs-1', '\x1c8e020dddbf320ae68298e8a5b579c09a6140f9d40b4561c471abd9aa955e46', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs2IfUD3QMak2A5gqUouz29VkCJge/IErxOVxSRMhGAr7F7lw5bs1yhfuoCZJPMH9x8Ul/oyAwyBPGLO1mFzq1tNI+umOdOuSrS8n5jkX8uuI2KIzyBQpuBJFMNTtnCJho06shMkcYTntFvLss6scDDkkgIfooLyeqYfL0Al7ll2GhbNQ==', '\x804c50319c16f15f80000000006b3621f58d8477e596072250dc1d534f0ea1d3b373ca1b6632eac0ebd7b5d95a9c0d741cca348922334b95cda7d74ff8b7e48884d22bde0ec2168b55453f8c214d2d5d1905fb7d71d03285a570a99dee225d692899ef385507286a7732eb4f11c92c040f655cb7acd7a2b3e9bd5c185f498dd4859cf8b72209a00a678456cb92859fd3ed4ab94ad6e12d55fd1e5ce5559898e942');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-71c1-aeac-5ae5b323a0bb', 'orders', '\x1c54d69ff44824b08fc8fcc312701c6f8407e6194f1e08fae9c097df15fdd23a', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001201, 'jcs-1', '\x6d421b5eec8b8eff5ab6b82f25d93a3aa6c76441049fd5fca6eeebd7d919afc1', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs2IfX7NwqPPSUVbBtCk6Bja82ta936G+L/1QdZwKOGhRHVZkJFnncXezPtoSl9TQDL5X8ZYohChJLJP2MujZ22Mlavk/JGai1WsEnek3XWIUozrgq44PXc8CXDUhLeDL3TjC/ins/oOrSm9hHS+M6qwyj0Mg/TZseihOOryN7fonvtE5123QwER4tHCw++ZYIgqlTd1MiOxJ+J8CjChta07iB92UpwUPspRhb9dkGuKaSeacffcD8sDQc2PF4xXaMjGWZgXDj85+39sS5N7V5LF/Jd', '\x804c50319c16f15f80000000006b3621f51246d3e72f8abc14379fbc29cf2c93c6c3b3742e6e4ff7d55d25f2aaf8e9b5da7c817765e771c3ce641b1485bfd059a28df501fb9c13edc2c43836870d7082c3f2b996263d143ada8f69d22effcfbba64285601b18fb8944757a186d5a2ca152');


--
-- Data for Name: landed_reconciliations; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_replays; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_request_responses; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_schema; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2026-12-31 09:35:46.886542+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2026-12-31 09:35:46.906802+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7e96-9005-a3e6a1dad945', 1797508800000608, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'unsupported_type/installation/7f6e9ebea895/1/01a283df-9e00-7c2b-90fe-10e5ae00e68c', 'unsupported_type', '\x804c50319c16f15f80000000006b3621f5539b4e07fa12d83188fa5c3acad18eb6db5b7bf61a64d77581a352c9fa520b346da9d3c45524dff9c1a14a993af01309331e71dfbae32e7313f82adc3778dde515ce11a61100af30f3c6e00c441cf60e1970414540bcaecc23dcf7e4642a2899cccd682cb079c88dd1bbe1a7ded7a81bf4eb88bb619a073e2d9711063b5c47a87aecce40a225a0f39d002f9d98a07430f5a33d09346f8a98d5f58669c2859ed94fc96634327354f565f912b37f049131ce2fb403b51592d6153bc4bc3d6cc3be6912e7deb840754558d9a2b78519d88f2ca5d17c582283987f796c5c7398cbe9eb43def5032db9eb268aeb4f3835d45c', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000608, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-776c-9bb8-572bef1ef718', 1797508800000646, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000646, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73a8-ac72-2940cf9e53b8', 1797508800000639, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272197, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7da2-b2b3-05659c2c4fbf', 1797508800000632, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000734, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-78f4-bcf6-068ec4a2ee0e', 1797508800000744, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'unknown_outcome/installation/359db996f9af/1/01a283df-9e00-71e5-a13f-8044f587e141', 'unknown_outcome', '\x804c50319c16f15f80000000006b3621f5f37e8002ce4d96b97b2f7997a7c229e98c5e651258cad5f1443f3e378b76b1657a14fe120c6fb8afea7e95d7e021f1f8f533bb23ed9bc48f3626287d34aa0e60300e328074fcdff97136b564145754d5a55e76013440b62d9a0940b5f3c2fb19e90e390b6494b9c736b0ee4ee8d8c92b183a439df0bdc3761b22d601f6d17a87064b56f6ac70db1d9fcccac019e2bab2b9b66ef0d3c906a335a41ff20ad191ec84654f38026224f1a1925cda8bf093874859ae539bfb0e4d36b202ef8545b96a46f749f4ded7555e83e01831d8cc65008512a4f5e33f0de315be27f2a88bf833c3073e887e7c368451f0030d88b5a37d', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000744, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-77f0-a651-ad4e97e4751a', 1797508800000814, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'rejected/installation/207d334d84c2/1/01a283df-9e00-7715-a982-0afbdc81d7f1', 'rejected', '\x804c50319c16f15f80000000006b3621f5dfc25dffc7d965ce5ad50756d9480a8c3df2995da91efd4f7b8ce51c44e79ff7ca5013d5fe3fc1412c6b952f879b7e8af5364fea681a64433464ea57a7bf8d7670d55f2265d69c42a697dd3d1a196f4d39618218085d972066d34b80c67988c0180c0257928373eb5dcba8d70aa303ff2068531d06015a20007c3f26b210109c3f2b15b8f2864b383512c14273dbcc4a810992e37c97f0ccba51fd0a53f066e543da84fd7fe0107429a894f13dd519f65e08e5a382f96067cd882e732d000189da7da6514353dd03e4f468473d6e1d03d704c2d407022b248dba587e130267e08f6c5e55038224f8ece50e634440e693', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000814, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7825-a57f-e87154e98a23', 1797508800000624, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659926, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7ecf-ba37-651e452cfaca', 1797508800000628, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500732, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-77ad-ade5-9474bd29e5ae', 1797508800001111, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b3621f56979669952dea66716a829fd2b96330841db70bb26474471d3aa614e99a120108bf48bd99bbb90dc7a33f00f96cf1ee42f0f51f3f15053901e6f922875110302d097b6fd9c76366e68828e6508d6db5ec32d49e236631642210617349906520e3548ec04ce24ed04048139fb9b747fa4b5072b99a9a092e70c756beda1d78587', '\xb32661c933cfa022f5456baed0f023379781337054ea97a6dcc45b03926c7c0b', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612864, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs2IfW26pFLzkfEdSh3gLrZStNwVP0mNLenTFgRc6zRvXS8ztAFKhyMxxra3gfJQTF7FU+ReinN9ElTPpc2Oj7LDsld1VobVn9R9op3mtX/vbw6UwehgR47wdWhNP7oIWX73QQ=', 'pack, in shop.py line 105', NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-745a-abf0-f01025c74124', 1797508800001189, NULL, NULL, 0, 1797508800001189, '01a283df-9e01-7ede-a66e-008b336abb96', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-7ede-a66e-008b336abb96', 'order.shipped', NULL, NULL, NULL, '29e1132dcd7008d1', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001189, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7fc7-8569-316abba9aa44', 1797508800001203, NULL, NULL, 0, NULL, '01a283df-9e01-71c1-aeac-5ae5b323a0bb', 'handler', 'orders.returned/order.returned', '01a283df-9e01-71c1-aeac-5ae5b323a0bb', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001203, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7680-a6c3-38089094a18e', 1797508800001223, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b3621f6be2d0931cbbf364f437bcc741f79ce67993c8f67ba2a28e83d17fc204e06a91821acc88fb6e0935f26b1dd506ff8a8ddba2608f7cf028c75ee155961aba73dfa3a42cd56c81330cf2b5020670e0b259d36c895ee3bdd61e41fb55b9f54721652d8a2e24c57f6b71393de5a6558a233e92577a74dbbb6fae1dd527cf8cff40bbf', '\xd0edb2710eeb470e6c01ed4aff1efe587ec2602616e0fc663a7c48aa69e5c53a', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001223, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7d30-a1f8-3d7af54423b6', 1797508800001227, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001227, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7c2f-b9dd-9bdf69c422f7', 1797508800001231, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001231, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-747e-be4b-49945b31129d', 1797508800001240, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e017ebaafe1dc90351d741cacme', NULL, '\x804c50319c16f15f80000000006b3621f69646d03320dbf3775eaf44c4b56369fc423a1e634f13d0f443cc6b357f83f7524edbb89a0453082555ad6372d5cba673a6bafc7ad3976d2ecded8778ff029d713d0d2725099f05cf95f07ef6b206675305ffe034d182b29bcc2133672405089b', NULL, NULL, '44dee0cef290f71f2f5ab77fbb444a3f01dc9e5967d89046242276f6a966c680', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001240, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7199-95a8-0ef7032ee500', 1797508800001245, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e017688aaa84fd83c76e525acme', NULL, '\x804c50319c16f15f80000000006b3621f6c473f50e3ed3862c454d96293404b6a6bf151d41ad7efd90c1f8cd3566e3bf0a2bafebb5d0089aa440fb3c91a961c3d726be8fd90700810f140f7b443772bc9a06e338a5fed5556867af9087c96b9925a4403d79c3b16c5f6833728044a97370', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001245, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7056-b515-b9038f52fb1d', 1797508800001250, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e017261ba2f01c3b9c0c5f5acme', NULL, '\x804c50319c16f15f80000000006b3621f655cf58f15044662398f952e2f43d89386ee487a37572c219f3cd766c2f6ecf48d776fd9f132eef6f2482d20a376086f5cbba1f71f5d067e5c0cbb16d065105bc6978e8ae3a6a03f77fe1995e0f3bad141836f128b2c01a6a4b901298450cdfa0', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001250, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7c8c-a2e4-580443ef4ce2', 1797508800001256, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-74fc-a3b2-884ab871e863', 'stock.changed', '\x804c50319c16f15f80000000006b3621f6c69bdb7480c38beb4d64d9c2996cd1d9c267364baf2e38834841300bd6c9626b1109b62c24342969598b8d4ce380129d4478271b9db32ecd8fa8d2ef05c459d52823344f13b365836df6694f9fe5a19ba699f489cc0d1707eb85541a407340d7', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001256, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7a86-9c2d-9a501aa55732', 1797508800001264, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-73ae-a777-99179c785441', 'stock.changed', '\x804c50319c16f15f80000000006b3621f6e0140efb82e83764bd7c9ea2722d081c561bd4cd8433a33b78e85364f3d8435a0645480cec3aced181b55d9e7db8d72c6a0f25fc5dedda5c7a7fad335384831b199f75556899dbb6ff1d0a9d6f5c143bbe5819ddc4480f7795250a53e279b9a3', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001264, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7035-a1d0-48e6906a3c93', 1797508800001268, 1797530400001268, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b3621f668f43eb30eadf8ed0f18acfce3d4b02b6333633b85720f44adc065569b9b2bd194012e8a6317d0e2392b86a942eb888221bfdf0f624483496d7575ebce72d7015d7d0af3dc1b0b43056a38d2abea7dca7fa2e9e5f1fba4038fa8eb46b1480c4fa4e363e251a2b66712b2e5ae02642c3ba0cddeafa5b7f60de63ed4c6ec2ea042', '\x8e682791a9caebc2a875a64dee05e38e3ed3b53cd32bb73e76010c84d9d29cc7', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001268, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7f04-a078-8ccc8303e920', 1797508800001283, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001283, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7b2e-b1f1-1ac44837e7ac', 1797508800001303, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001303, NULL, 1, 0, 1797508810001312, '01a283df-9e01-7c86-81e5-f756d74c00ce', 'vm/6870', NULL, NULL, NULL, NULL, false);


--
-- Data for Name: landed_views; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_workers; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: journal; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.journal VALUES ('place old');
INSERT INTO public.journal VALUES ('refund old');
INSERT INTO public.journal VALUES ('place old by script');
INSERT INTO public.journal VALUES ('webhook old');
INSERT INTO public.journal VALUES ('message old');
INSERT INTO public.journal VALUES ('pack old');
INSERT INTO public.journal VALUES ('reindex old');
INSERT INTO public.journal VALUES ('export old');
INSERT INTO public.journal VALUES ('count old');
INSERT INTO public.journal VALUES ('charged old: True');
INSERT INTO public.journal VALUES ('close 2026-12-10');
INSERT INTO public.journal VALUES ('place recent');
INSERT INTO public.journal VALUES ('refund recent');
INSERT INTO public.journal VALUES ('place recent by script');
INSERT INTO public.journal VALUES ('webhook recent');
INSERT INTO public.journal VALUES ('message recent');
INSERT INTO public.journal VALUES ('pack recent');
INSERT INTO public.journal VALUES ('reindex recent');
INSERT INTO public.journal VALUES ('export recent');
INSERT INTO public.journal VALUES ('count recent');
INSERT INTO public.journal VALUES ('charged recent: True');
INSERT INTO public.journal VALUES ('refund crashed');
INSERT INTO public.journal VALUES ('plan 5');
INSERT INTO public.journal VALUES ('charged declined: False');
INSERT INTO public.journal VALUES ('place waiting');
INSERT INTO public.journal VALUES ('refund waiting');
INSERT INTO public.journal VALUES ('place waiting by script');


--
-- Name: landed_folds_fold_seq; Type: SEQUENCE SET; Schema: landed; Owner: -
--

SELECT pg_catalog.setval('landed.landed_folds_fold_seq', 1, false);


--
-- Name: landed_alerts landed_alerts_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_alerts
    ADD CONSTRAINT landed_alerts_pkey PRIMARY KEY (dedupe_key);


--
-- Name: landed_attempts landed_attempts_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_attempts
    ADD CONSTRAINT landed_attempts_pkey PRIMARY KEY (task_id, attempt_no);


--
-- Name: landed_audit_log landed_audit_log_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_audit_log
    ADD CONSTRAINT landed_audit_log_pkey PRIMARY KEY (action_id);


--
-- Name: landed_receipt_conflicts landed_conflicts_once; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_receipt_conflicts
    ADD CONSTRAINT landed_conflicts_once UNIQUE (receipt_id, fingerprint);


--
-- Name: landed_contracts landed_contracts_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_contracts
    ADD CONSTRAINT landed_contracts_pkey PRIMARY KEY (digest, registration_id);


--
-- Name: landed_effect_causes landed_effect_causes_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_effect_causes
    ADD CONSTRAINT landed_effect_causes_pkey PRIMARY KEY (effect_id, cause_kind, cause_id);


--
-- Name: landed_effects landed_effects_key; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_effects
    ADD CONSTRAINT landed_effects_key UNIQUE (idempotency_key);


--
-- Name: landed_effects landed_effects_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_effects
    ADD CONSTRAINT landed_effects_pkey PRIMARY KEY (effect_id);


--
-- Name: landed_fences landed_fences_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_fences
    ADD CONSTRAINT landed_fences_pkey PRIMARY KEY (resource_digest);


--
-- Name: landed_finished_tasks landed_finished_tasks_key; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_finished_tasks
    ADD CONSTRAINT landed_finished_tasks_key UNIQUE (kind, function, key);


--
-- Name: landed_finished_tasks landed_finished_tasks_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_finished_tasks
    ADD CONSTRAINT landed_finished_tasks_pkey PRIMARY KEY (task_id);


--
-- Name: landed_folds landed_folds_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_folds
    ADD CONSTRAINT landed_folds_pkey PRIMARY KEY (fold);


--
-- Name: landed_folds landed_folds_projection_client_id_state_type_log_id_restore_key; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_folds
    ADD CONSTRAINT landed_folds_projection_client_id_state_type_log_id_restore_key UNIQUE (projection, client_id, state_type, log_id, restore_epoch, build);


--
-- Name: landed_functions landed_functions_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_functions
    ADD CONSTRAINT landed_functions_pkey PRIMARY KEY (topic, function);


--
-- Name: landed_idempotency_keys landed_idempotency_keys_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_idempotency_keys
    ADD CONSTRAINT landed_idempotency_keys_pkey PRIMARY KEY (key_digest);


--
-- Name: landed_incidents landed_incidents_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_incidents
    ADD CONSTRAINT landed_incidents_pkey PRIMARY KEY (incident_id);


--
-- Name: landed_lineage landed_lineage_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_lineage
    ADD CONSTRAINT landed_lineage_pkey PRIMARY KEY (id);


--
-- Name: landed_log_dead landed_log_dead_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_log_dead
    ADD CONSTRAINT landed_log_dead_pkey PRIMARY KEY ("position");


--
-- Name: landed_log_entries landed_log_entries_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_log_entries
    ADD CONSTRAINT landed_log_entries_pkey PRIMARY KEY ("position");


--
-- Name: landed_log_heads landed_log_heads_number_key; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_log_heads
    ADD CONSTRAINT landed_log_heads_number_key UNIQUE (number);


--
-- Name: landed_log_heads landed_log_heads_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_log_heads
    ADD CONSTRAINT landed_log_heads_pkey PRIMARY KEY (key);


--
-- Name: landed_log landed_log_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_log
    ADD CONSTRAINT landed_log_pkey PRIMARY KEY (only_row);


--
-- Name: landed_log_sequences landed_log_sequences_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_log_sequences
    ADD CONSTRAINT landed_log_sequences_pkey PRIMARY KEY (number, client);


--
-- Name: landed_markers landed_markers_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_markers
    ADD CONSTRAINT landed_markers_pkey PRIMARY KEY (digest);


--
-- Name: landed_meta landed_meta_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_meta
    ADD CONSTRAINT landed_meta_pkey PRIMARY KEY (name);


--
-- Name: landed_migrations landed_migrations_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_migrations
    ADD CONSTRAINT landed_migrations_pkey PRIMARY KEY (tables, version);


--
-- Name: landed_order_changes landed_order_changes_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_order_changes
    ADD CONSTRAINT landed_order_changes_pkey PRIMARY KEY (queue, is_arrival, change_id);


--
-- Name: landed_order_heads landed_order_heads_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_order_heads
    ADD CONSTRAINT landed_order_heads_pkey PRIMARY KEY (order_domain, order_key);


--
-- Name: landed_projection_cursors landed_projection_cursors_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_projection_cursors
    ADD CONSTRAINT landed_projection_cursors_pkey PRIMARY KEY (name);


--
-- Name: landed_projection_versions landed_projection_versions_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_projection_versions
    ADD CONSTRAINT landed_projection_versions_pkey PRIMARY KEY (projection, key);


--
-- Name: landed_projections landed_projections_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_projections
    ADD CONSTRAINT landed_projections_pkey PRIMARY KEY (name);


--
-- Name: landed_quarantine landed_quarantine_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_quarantine
    ADD CONSTRAINT landed_quarantine_pkey PRIMARY KEY (receipt_id);


--
-- Name: landed_queues landed_queues_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_queues
    ADD CONSTRAINT landed_queues_pkey PRIMARY KEY (queue);


--
-- Name: landed_receipt_conflicts landed_receipt_conflicts_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_receipt_conflicts
    ADD CONSTRAINT landed_receipt_conflicts_pkey PRIMARY KEY (conflict_id);


--
-- Name: landed_receipts landed_receipts_identity; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_receipts
    ADD CONSTRAINT landed_receipts_identity UNIQUE (identity_digest);


--
-- Name: landed_receipts landed_receipts_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_receipts
    ADD CONSTRAINT landed_receipts_pkey PRIMARY KEY (receipt_id);


--
-- Name: landed_reconciliations landed_reconciliations_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_reconciliations
    ADD CONSTRAINT landed_reconciliations_pkey PRIMARY KEY (reconciliation_id);


--
-- Name: landed_replays landed_replays_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_replays
    ADD CONSTRAINT landed_replays_pkey PRIMARY KEY (replay_id);


--
-- Name: landed_request_responses landed_request_responses_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_request_responses
    ADD CONSTRAINT landed_request_responses_pkey PRIMARY KEY (fold, event_id, org, type, id);


--
-- Name: landed_schema landed_schema_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_schema
    ADD CONSTRAINT landed_schema_pkey PRIMARY KEY (part, number);


--
-- Name: landed_stats landed_stats_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_stats
    ADD CONSTRAINT landed_stats_pkey PRIMARY KEY (period_s, function, start_at, kind, outcome, bucket_ms);


--
-- Name: landed_tasks landed_tasks_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_tasks
    ADD CONSTRAINT landed_tasks_pkey PRIMARY KEY (task_id);


--
-- Name: landed_views landed_views_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_views
    ADD CONSTRAINT landed_views_pkey PRIMARY KEY (fold, org, type, id);


--
-- Name: landed_workers landed_workers_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_workers
    ADD CONSTRAINT landed_workers_pkey PRIMARY KEY (worker_id);


--
-- Name: landed_alerts_oldest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_alerts_oldest ON landed.landed_alerts USING btree (last_at);


--
-- Name: landed_audit_log_actions; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_audit_log_actions ON landed.landed_audit_log USING btree (action, at);


--
-- Name: landed_audit_log_newest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_audit_log_newest ON landed.landed_audit_log USING btree (at);


--
-- Name: landed_audit_log_subject; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_audit_log_subject ON landed.landed_audit_log USING btree (subject, at);


--
-- Name: landed_effect_causes_cause; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effect_causes_cause ON landed.landed_effect_causes USING btree (cause_kind, cause_id);


--
-- Name: landed_effects_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_activity ON landed.landed_effects USING btree (function, state, finished_at, effect_id);


--
-- Name: landed_effects_business_key; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_business_key ON landed.landed_effects USING btree (effect_key);


--
-- Name: landed_effects_confirmed_order; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_confirmed_order ON landed.landed_effects USING btree (order_domain, order_key, version) WHERE ((order_domain IS NOT NULL) AND (state = 'confirmed'::text));


--
-- Name: landed_effects_deadline; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_deadline ON landed.landed_effects USING btree (not_after) WHERE ((not_after IS NOT NULL) AND (state = ANY (ARRAY['pending'::text, 'retry'::text, 'parked'::text])));


--
-- Name: landed_effects_finished; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_finished ON landed.landed_effects USING btree (finished_at) WHERE (finished_at IS NOT NULL);


--
-- Name: landed_effects_open_order; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_open_order ON landed.landed_effects USING btree (order_domain, order_key, version) WHERE (state <> ALL (ARRAY['confirmed'::text, 'rejected'::text, 'fenced'::text, 'cancelled'::text]));


--
-- Name: landed_effects_pinned_key; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_pinned_key ON landed.landed_effects USING btree (pinned_key) WHERE (pinned_key IS NOT NULL);


--
-- Name: landed_effects_retry; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_retry ON landed.landed_effects USING btree (created_at) WHERE (state = 'retry'::text);


--
-- Name: landed_effects_sending; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_sending ON landed.landed_effects USING btree (send_deadline) WHERE (state = 'sending'::text);


--
-- Name: landed_effects_tenant_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_tenant_activity ON landed.landed_effects USING btree (tenant, function, state, finished_at, effect_id) WHERE (tenant IS NOT NULL);


--
-- Name: landed_effects_unknown; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_unknown ON landed.landed_effects USING btree (api, key_known_since) WHERE (state = ANY (ARRAY['unknown'::text, 'accepted'::text]));


--
-- Name: landed_effects_unknown_ids; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_unknown_ids ON landed.landed_effects USING btree (effect_id) WHERE (state = ANY (ARRAY['unknown'::text, 'accepted'::text]));


--
-- Name: landed_effects_version; Type: INDEX; Schema: landed; Owner: -
--

CREATE UNIQUE INDEX landed_effects_version ON landed.landed_effects USING btree (order_domain, order_key, version) WHERE (order_policy IS NOT NULL);


--
-- Name: landed_finished_tasks_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_finished_tasks_activity ON landed.landed_finished_tasks USING btree (kind, function, state, finished_at, task_id) WHERE (finished_at IS NOT NULL);


--
-- Name: landed_finished_tasks_cause; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_finished_tasks_cause ON landed.landed_finished_tasks USING btree (cause_id) WHERE (cause_id IS NOT NULL);


--
-- Name: landed_finished_tasks_cause_digest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_finished_tasks_cause_digest ON landed.landed_finished_tasks USING btree (cause_digest) WHERE (cause_digest IS NOT NULL);


--
-- Name: landed_finished_tasks_oldest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_finished_tasks_oldest ON landed.landed_finished_tasks USING btree (finished_at) WHERE (state = ANY (ARRAY['done'::text, 'cancelled'::text]));


--
-- Name: landed_finished_tasks_tenant_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_finished_tasks_tenant_activity ON landed.landed_finished_tasks USING btree (tenant, kind, function, state, finished_at, task_id) WHERE (tenant IS NOT NULL);


--
-- Name: landed_idempotency_keys_to_erase; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_idempotency_keys_to_erase ON landed.landed_idempotency_keys USING btree (recorded_at) WHERE (erased_at IS NULL);


--
-- Name: landed_idempotency_keys_unresolved; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_idempotency_keys_unresolved ON landed.landed_idempotency_keys USING btree (unknown_at) WHERE ((unknown_at IS NOT NULL) AND (is_repeatable IS NULL));


--
-- Name: landed_incidents_causes; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_incidents_causes ON landed.landed_incidents USING btree (cause, opened_at, state, decision_id) WHERE (state <> 'closed'::text);


--
-- Name: landed_incidents_closed; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_incidents_closed ON landed.landed_incidents USING btree (closed_at, incident_id) WHERE (state = 'closed'::text);


--
-- Name: landed_incidents_oldest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_incidents_oldest ON landed.landed_incidents USING btree (opened_at) WHERE (state <> 'closed'::text);


--
-- Name: landed_incidents_open; Type: INDEX; Schema: landed; Owner: -
--

CREATE UNIQUE INDEX landed_incidents_open ON landed.landed_incidents USING btree (subject_id, kind) WHERE (state <> 'closed'::text);


--
-- Name: landed_incidents_requests; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_incidents_requests ON landed.landed_incidents USING btree (subject_id) WHERE ((state <> 'closed'::text) AND (kind = 'unknown_request'::text));


--
-- Name: landed_incidents_subject; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_incidents_subject ON landed.landed_incidents USING btree (subject_id);


--
-- Name: landed_log_entries_version; Type: INDEX; Schema: landed; Owner: -
--

CREATE UNIQUE INDEX landed_log_entries_version ON landed.landed_log_entries USING btree (number, generation, version) WHERE (kind = 1);


--
-- Name: landed_quarantine_open; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_quarantine_open ON landed.landed_quarantine USING btree (opened_at) WHERE (decision = 'open'::text);


--
-- Name: landed_receipts_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_receipts_activity ON landed.landed_receipts USING btree (disposition, receipt_id) WHERE (disposition = ANY (ARRAY['ignored'::text, 'quarantined'::text, 'rejected'::text]));


--
-- Name: landed_receipts_event; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_receipts_event ON landed.landed_receipts USING btree (event_id);


--
-- Name: landed_receipts_finished; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_receipts_finished ON landed.landed_receipts USING btree (finished_at) WHERE (finished_at IS NOT NULL);


--
-- Name: landed_receipts_subject; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_receipts_subject ON landed.landed_receipts USING btree (subject) WHERE (subject IS NOT NULL);


--
-- Name: landed_receipts_tenant_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_receipts_tenant_activity ON landed.landed_receipts USING btree (tenant, disposition, receipt_id) WHERE ((tenant IS NOT NULL) AND (disposition = ANY (ARRAY['ignored'::text, 'quarantined'::text, 'rejected'::text])));


--
-- Name: landed_receipts_type; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_receipts_type ON landed.landed_receipts USING btree (source, type, received_at);


--
-- Name: landed_receipts_unfinished; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_receipts_unfinished ON landed.landed_receipts USING btree (received_at) WHERE (finished_at IS NULL);


--
-- Name: landed_reconciliations_effect; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_reconciliations_effect ON landed.landed_reconciliations USING btree (effect_id, checked_at);


--
-- Name: landed_request_responses_expiry; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_request_responses_expiry ON landed.landed_request_responses USING btree (expires_at);


--
-- Name: landed_stats_oldest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_stats_oldest ON landed.landed_stats USING btree (period_s, start_at);


--
-- Name: landed_tasks_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_activity ON landed.landed_tasks USING btree (kind, function, state, task_id) WHERE (state IS NOT NULL);


--
-- Name: landed_tasks_cause; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_cause ON landed.landed_tasks USING btree (cause_id) WHERE (cause_id IS NOT NULL);


--
-- Name: landed_tasks_cause_digest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_cause_digest ON landed.landed_tasks USING btree (cause_digest) WHERE (cause_digest IS NOT NULL);


--
-- Name: landed_tasks_due; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_due ON landed.landed_tasks USING btree (queue, function, ready_at);


--
-- Name: landed_tasks_failing; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_failing ON landed.landed_tasks USING btree (created_at) WHERE ((state = 'queued'::text) AND (last_error IS NOT NULL));


--
-- Name: landed_tasks_free; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_free ON landed.landed_tasks USING btree (queue, function, ((ready_at + 0))) WHERE (NOT is_blocked);


--
-- Name: landed_tasks_key; Type: INDEX; Schema: landed; Owner: -
--

CREATE UNIQUE INDEX landed_tasks_key ON landed.landed_tasks USING btree (kind, function, key) WHERE (key IS NOT NULL);


--
-- Name: landed_tasks_order; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_order ON landed.landed_tasks USING btree (order_key, order_domain, queue, order_seq) WHERE (order_key IS NOT NULL);


--
-- Name: landed_tasks_run_lock; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_run_lock ON landed.landed_tasks USING btree (run_lock) WHERE (run_lock IS NOT NULL);


--
-- Name: landed_tasks_tenant_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_tenant_activity ON landed.landed_tasks USING btree (tenant, kind, function, state, task_id) WHERE ((tenant IS NOT NULL) AND (state IS NOT NULL));


--
-- Name: landed_tasks_tenant_due; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_tenant_due ON landed.landed_tasks USING btree (queue, function, tenant, ready_at) WHERE (tenant IS NOT NULL);


--
-- Name: landed_tasks_tenant_free; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_tenant_free ON landed.landed_tasks USING btree (queue, function, tenant, ((ready_at + 0))) WHERE ((tenant IS NOT NULL) AND (NOT is_blocked));


--
-- Name: landed_audit_log landed_audit_log_immutable; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_audit_log_immutable BEFORE UPDATE OF action_id, actor, action, subject, at, reason, before, after ON landed.landed_audit_log FOR EACH ROW WHEN (((new.action_id IS DISTINCT FROM old.action_id) OR (new.actor IS DISTINCT FROM old.actor) OR (new.action IS DISTINCT FROM old.action) OR (new.subject IS DISTINCT FROM old.subject) OR (new.at IS DISTINCT FROM old.at) OR ((new.reason IS DISTINCT FROM old.reason) AND (new.reason <> ''::text)) OR ((new.before IS DISTINCT FROM old.before) AND (new.before <> ''::text)) OR ((new.after IS DISTINCT FROM old.after) AND (new.after <> ''::text)))) EXECUTE FUNCTION landed.landed_reject('landed_audit_log: these columns are immutable; a payload may only be erased');


--
-- Name: landed_audit_log landed_audit_log_no_delete; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_audit_log_no_delete BEFORE DELETE ON landed.landed_audit_log FOR EACH ROW EXECUTE FUNCTION landed.landed_reject('landed_audit_log: rows are never deleted');


--
-- Name: landed_effects landed_effects_immutable; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_effects_immutable BEFORE UPDATE OF effect_id, api, function, payload_form, fingerprint, idempotency_key, tenant, created_at, payload, effect_key ON landed.landed_effects FOR EACH ROW WHEN (((new.effect_id IS DISTINCT FROM old.effect_id) OR (new.api IS DISTINCT FROM old.api) OR (new.function IS DISTINCT FROM old.function) OR (new.payload_form IS DISTINCT FROM old.payload_form) OR (new.fingerprint IS DISTINCT FROM old.fingerprint) OR (new.idempotency_key IS DISTINCT FROM old.idempotency_key) OR (new.tenant IS DISTINCT FROM old.tenant) OR (new.created_at IS DISTINCT FROM old.created_at) OR ((new.payload IS DISTINCT FROM old.payload) AND (new.payload IS NOT NULL) AND (substr(new.payload, 1, 4) <> '\x804c5031'::bytea)) OR ((new.effect_key IS DISTINCT FROM old.effect_key) AND (new.effect_key IS NOT NULL)))) EXECUTE FUNCTION landed.landed_reject('landed_effects: these columns are immutable; a payload may only be erased');


--
-- Name: landed_effects landed_effects_note_key; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_effects_note_key BEFORE INSERT ON landed.landed_effects FOR EACH ROW WHEN ((new.order_key IS NOT NULL)) EXECUTE FUNCTION landed.landed_take_position();


--
-- Name: landed_effects landed_effects_take_position; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE CONSTRAINT TRIGGER landed_effects_take_position AFTER INSERT OR UPDATE OF order_domain ON landed.landed_effects DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN ((new.order_key IS NOT NULL)) EXECUTE FUNCTION landed.landed_take_position();


--
-- Name: landed_finished_tasks landed_finished_tasks_end; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE CONSTRAINT TRIGGER landed_finished_tasks_end AFTER INSERT ON landed.landed_finished_tasks DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (((new.state = 'done'::text) AND (new.kind = ANY (ARRAY['job'::text, 'handler'::text, 'done'::text])))) EXECUTE FUNCTION landed.landed_end();


--
-- Name: landed_markers landed_markers_no_delete; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_markers_no_delete BEFORE DELETE ON landed.landed_markers FOR EACH ROW EXECUTE FUNCTION landed.landed_reject('landed_markers: rows are never deleted');


--
-- Name: landed_quarantine landed_quarantine_immutable; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_quarantine_immutable BEFORE UPDATE OF receipt_id, reason, owner, opened_at, detail ON landed.landed_quarantine FOR EACH ROW WHEN (((new.receipt_id IS DISTINCT FROM old.receipt_id) OR (new.reason IS DISTINCT FROM old.reason) OR (new.owner IS DISTINCT FROM old.owner) OR (new.opened_at IS DISTINCT FROM old.opened_at) OR ((new.detail IS DISTINCT FROM old.detail) AND (new.detail <> ''::text) AND (substr(new.detail, 1, 4) <> 'LP1~'::text)))) EXECUTE FUNCTION landed.landed_reject('landed_quarantine: these columns are immutable; a payload may only be erased');


--
-- Name: landed_quarantine landed_quarantine_no_delete; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_quarantine_no_delete BEFORE DELETE ON landed.landed_quarantine FOR EACH ROW WHEN ((old.decision = 'open'::text)) EXECUTE FUNCTION landed.landed_reject('landed_quarantine: open rows are never deleted');


--
-- Name: landed_receipts landed_receipts_immutable; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_receipts_immutable BEFORE UPDATE OF body ON landed.landed_receipts FOR EACH ROW WHEN (((old.disposition = ANY (ARRAY['quarantined'::text, 'rejected'::text])) AND ((new.body IS DISTINCT FROM old.body) AND (new.body IS NOT NULL) AND (substr(new.body, 1, 4) <> '\x804c5031'::bytea)))) EXECUTE FUNCTION landed.landed_reject('landed_receipts: these columns are immutable; a payload may only be erased');


--
-- Name: landed_tasks landed_tasks_arrive; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_tasks_arrive BEFORE INSERT ON landed.landed_tasks FOR EACH ROW WHEN (((new.order_key IS NOT NULL) AND (new.order_seq IS NOT NULL))) EXECUTE FUNCTION landed.landed_track_order();


--
-- Name: landed_tasks landed_tasks_check_key; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_tasks_check_key AFTER INSERT ON landed.landed_tasks FOR EACH ROW WHEN (((new.arguments_digest IS NOT NULL) AND (current_setting('transaction_isolation'::text) <> 'read committed'::text))) EXECUTE FUNCTION landed.landed_check_key();


--
-- Name: landed_tasks landed_tasks_leave; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_tasks_leave AFTER DELETE ON landed.landed_tasks FOR EACH ROW WHEN ((old.order_key IS NOT NULL)) EXECUTE FUNCTION landed.landed_track_order();


--
-- Name: landed_tasks landed_tasks_move; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_tasks_move BEFORE UPDATE OF order_key, order_domain, queue, order_seq ON landed.landed_tasks FOR EACH ROW WHEN (((COALESCE(old.order_key, new.order_key) IS NOT NULL) AND ((((old.order_key IS DISTINCT FROM new.order_key) OR (old.order_domain IS DISTINCT FROM new.order_domain)) OR (old.queue IS DISTINCT FROM new.queue)) OR (old.order_seq IS DISTINCT FROM new.order_seq)))) EXECUTE FUNCTION landed.landed_track_order();


--
-- Name: landed_tasks landed_tasks_note_key; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_tasks_note_key BEFORE INSERT ON landed.landed_tasks FOR EACH ROW WHEN (((new.key IS NOT NULL) AND (new.order_key IS NOT NULL) AND (new.order_seq IS NULL))) EXECUTE FUNCTION landed.landed_take_position();


--
-- Name: landed_tasks landed_tasks_take_position; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE CONSTRAINT TRIGGER landed_tasks_take_position AFTER INSERT OR UPDATE OF order_domain ON landed.landed_tasks DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (((new.key IS NOT NULL) AND (new.order_key IS NOT NULL) AND (new.order_seq IS NULL))) EXECUTE FUNCTION landed.landed_take_position();


--
-- Name: landed_folds landed_folds_projection_fkey; Type: FK CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_folds
    ADD CONSTRAINT landed_folds_projection_fkey FOREIGN KEY (projection) REFERENCES landed.landed_projections(name);


--
-- Name: FUNCTION landed_check_key(); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_check_key() FROM PUBLIC;


--
-- Name: FUNCTION landed_copy_grants(kind text, source text, target text); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_copy_grants(kind text, source text, target text) FROM PUBLIC;


--
-- Name: FUNCTION landed_end(); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_end() FROM PUBLIC;


--
-- Name: FUNCTION landed_lock(lock_mode text, VARIADIC tables regclass[]); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_lock(lock_mode text, VARIADIC tables regclass[]) FROM PUBLIC;


--
-- Name: FUNCTION landed_take_position(); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_take_position() FROM PUBLIC;


--
-- Name: FUNCTION landed_track_order(); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_track_order() FROM PUBLIC;


--
-- PostgreSQL database dump complete
--


