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

INSERT INTO landed.landed_alerts VALUES ('9f00160b2e74467', '', 0, 1797508800000593, 0);
INSERT INTO landed.landed_alerts VALUES ('9f00160b2e74467/incident/7f6e9ebea895', '', 1797508800000593, 1797508800000595, 2);
INSERT INTO landed.landed_alerts VALUES ('0b4e789d92ca199', '', 0, 1797508800000623, 0);
INSERT INTO landed.landed_alerts VALUES ('0b4e789d92ca199/incident/ac0512ca44ca', '', 1797508800000623, 1797508800000625, 2);
INSERT INTO landed.landed_alerts VALUES ('2d70bd5ea25e308', '', 0, 1797508800000766, 0);
INSERT INTO landed.landed_alerts VALUES ('2d70bd5ea25e308/incident/359db996f9af', '', 1797508800000766, 1797508800000768, 2);
INSERT INTO landed.landed_alerts VALUES ('96bbcbda158f3d3', '', 0, 1797508800000840, 0);
INSERT INTO landed.landed_alerts VALUES ('96bbcbda158f3d3/incident/207d334d84c2', '', 1797508800000840, 1797508800000842, 2);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7821-b2be-850e14c51d04', 1, 1797508800000242, 1797508800000246, 'vm/15227', 'success', NULL, '201', '\xd8702080531d2ce9d707cca9ef93c28ffe7c613bdb1e4cb0ef86bb5d3a524fff', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7717-b7a8-36111ac7436d', 1, 1797508800000282, 1797508800000286, 'vm/15227', 'success', NULL, '201', '\xac723ba5ef1e6c37e2fbadc1ab9d897e9f293fc69c0e5183ff606f53d6718fc6', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-70cb-b69e-6a3353cea048', 1, 1797508800000700, 1797508800000704, 'vm/15227', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs4pf47/MqFO0N3MiC5ta58gei+rSYOeaEL9hrQ/krpnkcpHL8/hsXBmR1b0BoAzgO2DLm3atpfLFfL8GORpE+9ixGF/bpHbCyS3GjF2wgFFGPJMw==', '402', '\x11e216340565e038d09c0f1d95730cda4cc292586bff7094606ec744549253cf', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-719c-9ffd-32f82fd6b881', 1, 1797508800000720, 1797508800000724, 'vm/15227', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-738f-aec3-16e78d0562b2', 1, 1797508800000751, 1797508800000755, 'vm/15227', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs4pf4TPS7RAD1gM7/Ck/E2rvrjdoOfikmJT9Cnv80qJKKhs70+N05iycBMGfeOi4oUEx2kF/G1I7PhYeaveSdyx5+V0kmgghhzBvYdvtl5cW6/ow==', NULL, '\xbaeb228d444eb38781c4350f176dbeb48d3105b17c4d80894d9d977228f785b0', 'LP1~gExQMZwW8V+AAAAAAGs4pf5n9Hbo1/yVMRLFWrW073iMjDslNaBfAKrTPF7twXZy8UPbiuvQEYv/V6Rl0X9WGiKieSkmjdNfRSV/L90qONDebxdzGKjPb8NwzCNArlqAMUcUeHNcxQps5f+zwvXGUKv1ZwFhO7AOFB0+GE5hmcVGKrnApiF5Kzzhvxm47rAkKw==', 'LP1~gExQMZwW8V+AAAAAAGs4pf5rb8OcbUIJl9asd2eaDEcFdHlH8x4Il9x0E37hHfoNJ1g727B40AUa5uWmpqkMZ+7kYMrIr9WvVCgA0EpdbZdrW2aYqp5gRA7ZrGNR+pkDB5pTBn0l6qbspzHueKl0aU0NPMbDMxxGNXT3t+j1tORU6qNBh4ZWyTCRHoiClle7mMKf9X6PZv9ijrGJNbQrDBlXbTcN2foRPRzkKxfQaNYW0g0tR/mo8Rj6/XlYBhhsgK24858T2TXpelPsoWS5eBmfcIAnnxBP+BazxAMcE2GAu23rX5WnzhBLX+g9rAEKhkuqPIqSjgJvH0pB5yGNgD06Gt4cBU/22HzjNyFCbj4EGpqbTSkqlWagHN1vGeitg6lP1mgjvUACkQbouGpsyv+Ie14slsE3im+3478nUtaKm02WATO6qu1v+Iy0cGFAuKwTjagZoZS27Rrv/nctI8naBcJT1siC+KZDQVpb7Lf7dk6HM5mChGkJAGEv+bBLTJlIuBHNS8a2ceBrjKtVH5ZPtvSiG9IUMGtgGqo7n6TrtQN7NtClDOpaKti6LQMnLUADuQlcQno5dNFo6TiLw7QZr+p7xc69Np1zzncfwp99qJkoUciRUnkpX1UxvgZzQKgC2Ydm1AsB6RvyWXdJg4F45gl2DLl2e06dS3As68SVa3zie1HRIFDQLUk+ncC4KIeMZHXoDYOpVsqULWrRUJ+Q9f76qYiJFFizfdca2zoB4zxWr6gvZpcyoi2K6HUWlB8LCOqha7rtxNlJyQMAwGJ83574Dye/6AjZE76xraLnl6pVCmRU6PVh9MEVDRNRfahUJiIPqccrH28K7jRDMhnEPAbRr402P+7nxZ4NP7kj/U0EYdLaq01YwuJmNxvjSMMD2ic8PAmo4EDi+/yH97fX3Q0Rq8lJTT428T8gMgP+jHYBgSFBkdt0PlhYqXserCH+E0wqnBDxjyVNw0Jbe7o8vstMmBIygM+vVJ84zAIzf4gpXRwKsE/MXlS2RLa2kRl7UymcMJU8VLY1esGIyH5ygsWES8gwdml5l5dlX57ifwvBq9qwkJYZ+58oL2PbTy7VOngU78OHC125sv1z/d9yTRoaeCA6/VGMmho928+O76Cpr9pDyTijMdQgE/yX+6V0dQh7CbNzg7ZHdlLoYHxIUNTJ2VeSILXsZAc60K+t4K071W+USx+dkgxAvl9n6tsSziVGS1tB+2/KiDmwlD3114nvr0HinQXcJ4SiVQ34tV41tMV71esemX0Ktk6DiP+DQ36snuSNgBDe8FtOzCZEACqi2ZC1qJszDujymC3OPa7Zy1OXf0XBQJ0p04pmeyJKFBTYeH4RSWjUQ4TKGctuGCVeXk8oMUiUDQrkDSBJp6fLJDwynCZfFImiPANI5Z0Q0MGYpkECYcJxxAqO57v6ayLBoRqCDINTVH0RPgO1rmxys+T2ha9/up7d1y+ETRJuJm02YmlbSAHXGBtxOOBY1xh4T4zAL6QmPpUbGjgwmAlX0aUIafs5+7wmpUC9a06GNxFaYeJAzTfWgfJOttH5Bfl0OHLwC846ZpDrqapEc6fcfjAZhIsHo1iTeYi4/NiiEkzGBb+15623gnorucUJku3fOV0bopD5a+fMAcQHje3uRA1GFq5visOzTLTxvEWlr3qo9TXKSoG71acTU9I7I4xlkHxXi1M85Lf+x/TY4XzysaFh/pMrByrvrzqcODRWJdsKqeq1DtSusTzvmqmMopB8fOpmo83Oa91En2PQJvmUKQUvxTPeO+A/Qn41NLJUxHYuqRxZanxdgstfpJtTTFUCf4CMmD+4jXzHK+q4kbExHss51W9YrwIWesaCcLvxTthbma78krp/Hq9RpEYhCEmp2aWl7yq8n+fFIrbN', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7ebb-a684-c1d43a4cdb32', 1, 1797508800000832, 1797508800000836, 'vm/15227', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs4pf5f+H3ydTudRrO5zx0eqZ3dT1L8slVNjzGhpbrFhr7NlSLHiSHu3LGs4QxlrVwMZYABkHfHcPEXWKeMF2sKucDV5mYCONvhVULENRVSYD3UmA==', '404', '\x11e216340565e038d09c0f1d95730cda4cc292586bff7094606ec744549253cf', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-75e0-920f-212d7662232d', 1, 1797508800000930, 1797508800000934, 'vm/15227', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs4pf4N6+N+SNZzTfgUG0ZDGuZf7uBwmOv/XRMC2P3kxBVVWnHujFh9qG9A1Wrl0tvSNO8GF6PSdf3AnXjqcDHg/+TQkIJocqjWAtTonZ/F5RhQBA==', NULL, '\x3b8ffc5d81af0d69d4feae0039a611e2ab220724dd030f52eb0eec2c1100f37b', 'LP1~gExQMZwW8V+AAAAAAGs4pf6JMdLBEd24y28xRZlvZUHyFp0uvb2bkhGi+6xgL10CYaNQNMNu56KEODt/XgF9I/89tYYaogGy8OMerss2V6rpfTR9rbKBHCd4zPCT0OUY1dPPQBxmsFXzsNj7/09vq9ZNsgqh1EhtQVj4hbQdyTh07PP48HfRBn++GPjMis4JLQ==', 'LP1~gExQMZwW8V+AAAAAAGs4pf4uBO1vkD9dKpoV4KzpZm6ebybXR3cUlkI+fIuz63hl80bBdvuzwgbDhv3rvEw9z1z2ce1vBNFpRga3tzooikWCQcxPVRYobFuqWlJB0ST/jBnOpUvSnu4QsLFwmpSXDkoXR8BjeHAXFoctju6ptduzSz2AzaFJD1KsbQNzzaWGUYMDncnhYb8+fOMnsdBwxIU1a3V5Nh+0JZmm4Dacj/oOmS7Q6CeYZCVudC8RSZEa7PJAH0ueBzHDXMaST5lnqwbSTXz4b9VnJ2l3W8wge1Xvbvfxid7YhxtNkgYDafPkdNSSvQzPwdlxtjqcBXqDfSrK1nKASB3CJWgt2AZVbjTU4pNjuIlOXsYIccMNKI84a3r67GEA5DrF1EDlEYA70f6oC9n9JZx4by8WkSfkdLXd+5s83ertG4jbHvhHGEmNgYfZxYczZRSHxlrxS+4Oz+f1ayYTfSN57hebX8tm188h+1aCg0O4SHceLhtrnep7taeWcHAP9HcpL/0c81Sb4z8CElmxd/cfyWbo/aTklO2h2vgHWjPXwUTysrOPgkhcMnkluQ3AaA5EDfaTtDU/bWXOUIT6QQ9HvlQM4NID3ibRV3530Zgb7ZZdHaWCmJ5vvvXCmjaXVikIEoOGRs5KCL8mLhy7W4HBXy2fMsYFDY+dip/evPw5+aAU5l5ygvD2p3nVPWgntHIqH1jjxi8IMneXkyYQhf+VZUCFRdzxEXbSccyJBAtMazBshYDTGcG4ijlU7QkjXQlIKe6JlQr6gswTJjO4UOreaSiHZYd6f3dcBeW54Oma2owPnzrfUufT4jLUCn5QMZOOkxwQUEklUZ8iddrMZqQnk4U5v3fHY9xwo+4oif5GJdzbRUGkSwGDHrB0grQRuDbMDHMkdj2Vi9+CQ45L1sgZlCBMJPJRzQgVCMUsM3WH4EtevzMn39uYtuvlt4lpgM7RD0X0C2/W25cooad5rN2Pp3kg6fE6dVgJKZZ9LntBqprllj4nP92bPoPxAUweyQp7UBQKl1mcVFkSKqATt+CiHkuBIgf4njokvYCaPZ8g2xl0WUGskAxhTi8JsA1ssNbrQVRoWOY5tBONCubX2M17mwDa8o2uL/21cQynb5hoHw8zr+jDkROyk4Oavu5hK0YDt4GCRWyOQzO4+NdlBIq52uT8joq7Ih6pHGG6cQ+CXkEyly5Ew83ppIZBC0hxaMq4eoM1hEEu7gC6R1JFR9YZ3AbDKR/ILMLnkTU14X5wfa4LJBjFsbVApixK3PfessPR2cImmxXOvEg4DsE2oOvubFanJzXDQ+SwY5VOh+xggT4g/22s1VlZO7R2aoN0tjiMelYH5TZXlJpBBQ9f/ob2KyXbvt24bLPDp48MBnAkC8sII/t6rnJJaOQjWH+99QkBnBnWjYIT4qBXxacVJ9Bd1M82waAOpzvtKl+6+y/CPQ9el+aSqGQRtPcVipy5pTY+pAn7PlLNJzlOTCQBWRFIA4ivQy0Bjdg51Cpj4QC6X/ofGSIB6Sibmcmutlb0BbyYfAkx2FQQ7gT6gVWfCRqUINf9D4b09dBFxeeTUD4t5F12N8SQyVQOHqBKqnWRu35auldmcXWiCFRwS9K7YRRWAe3L1g0SBWFUA+NXIAAYk1jpVIUmSOwy3YuzA8KfSErSwoAqG+CWqcTut/+lk1Mqe+ecpHsY5oyoHpW7SHf1atWHJg5ND/rLPjeiFWPXYhdP4iHHTkCXSnRoU5gYMxA/cJZOi1h+DF+kTQWI4XMXjp7e3ULDXOKTSvgLvlj8/oeptZIYrNMBVzkuZrFm6ZF/C9sg54035lYjQRQNzMfVrudlV1qmgQzzOXHuc0nG9bEcoWY0eLeJm2n2ueEqA9xv81gBSZ76HCn6', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-779d-9edc-0ead05897590', 1, 1797508800001010, 1797508800001014, 'vm/15227', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-731f-a5c0-321f23fb10ee', 1, 1797508800001166, 1797508800001172, 'vm/15227', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs4pf+GnZWpRGFNx0mpD62GMMT3z92EX1if1xzVsbrOaQ2Q4b8hhl2+fNb5JVdLWYW3hWosCBKgnZ1yTosoPhdWJPQLm5LyfObu056QmMYBPj5I8L09RUE0KXpAIU+q7+NfvZU=', 'LP1~gExQMZwW8V+AAAAAAGs4pf+cOW1HQME1YfVjKUJVV0piUmMdBnoZdvmoJfLXgwd9VYN277c7rPyXphou4vUng3Wp+8PYNfsjZuiYuYDvYenRzfUPQ2E1f6j6rtCk44E8Igcn/R/5Oh4Zd60DF5bfRwhymvm45nJTSUWZBVd0W5Z6NAQYD3EfDZhLJYAXUZ0LxT8zntIvWH1e0QIbY8+m1QmjyCNRm8988qPiqh6JPppDzMEztxqDK59OrGXyGBTW9vpp7A6GRuhWwcxNSsOxk9Q=', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-78b2-8f98-6a6f20c95311', 1, 1797508800001345, NULL, 'vm/15227', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2d548-6496-7a0e-b719-bbe60cfe4f88', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798874621080343);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2d548-6499-7e2b-9c83-4f330bcaa3c6', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798874621081714);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2d548-649a-72d1-af74-99ae4f605a90', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798874621083368);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7821-b2be-850e14c51d04', 'local', '01a283df-9e00-72e4-8c42-074fd6ece092', NULL, 1797508800000094, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7717-b7a8-36111ac7436d', 'local', '01a283df-9e00-7c10-bea0-55323d258d49', NULL, 1797508800000098, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-70cb-b69e-6a3353cea048', 'local', '01a283df-9e00-76c5-a7a5-e0d2040e61e0', NULL, 1797508800000639, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7ebb-a684-c1d43a4cdb32', 'local', '01a283df-9e00-7a7e-af4a-490b2286e3fb', NULL, 1797508800000643, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-75e0-920f-212d7662232d', 'local', '01a283df-9e00-7bbe-b0b7-10dab8da3386', NULL, 1797508800000647, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-779d-9edc-0ead05897590', 'local', '01a283df-9e00-758c-b359-2420e75f53d8', NULL, 1797508800000651, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-738f-aec3-16e78d0562b2', 'local', '01a283df-9e00-7b43-a1c5-25efee53f1ff', NULL, 1797508800000655, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-719c-9ffd-32f82fd6b881', 'local', '01a283df-9e00-7d42-bd02-7b3a8f4056ff', NULL, 1797508800000662, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-758e-85bf-eda1279681ca', 'local', '01a283df-9e00-73e0-b958-0f6e45851480', NULL, 1797508800000669, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7552-a4ef-63a1017e853e', 'local', '01a283df-9e01-7d70-b23e-661e84844340', NULL, 1797508800001256, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-70a9-98b1-b00df37dd262', 'local', '01a283df-9e01-7d30-a49b-db5aac3dbcf6', NULL, 1797508800001260, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7ab0-9300-f836f3c66a04', 'local', '01a283df-9e01-7bca-91a1-8f0683d63cf6', NULL, 1797508800001312, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7fa6-99fd-1042ca613e4a', 'local', '01a283df-9e01-7434-8b25-49fb177786a9', NULL, 1797508800001316, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-78b2-8f98-6a6f20c95311', 'call', '01a283df-9e01-7730-92be-53e0dffd9994', NULL, 1797508800001332, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7821-b2be-850e14c51d04', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b38a5fed1c7e6c3b62089a0988baa42278571c7c67288b24b1ecb5a17b3b72e52bf44383c40fa393225ea5ac6936955bf21b13968c4ef5528d643f96df13df04026aedeabdd63788e8d4329d0ec262a809a4d90589fc77c9bc36f98e2852d577c98e2143dc19c2a8c1641549a7a85f73173dbb7d8503f2c5de0e13b214c81322cfb3822', 'jcs-1', '\xbead300c3ebdc17c684fc461d62f7be79fae76e28b04aff63c8f6b62034aeaac', '6203d982-90c0-8789-b8f9-73cf0974ef61', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000242, 1797508800000242, 1797508800000242, 1797508830000242, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b38a5fe80b0fcafca5f26e87ea4b140068cb2ce7546a7ab39a0f450ecd20c10df2af306a5b185a46998f46583cc7e9af1b998aa41d7cb48aa4ba685a587c50c8ce2b3242eb32a89e14f60e676e8256ae2a8715cbbb4eeac689dcd044dc686aa54193873', '\xd8702080531d2ce9d707cca9ef93c28ffe7c613bdb1e4cb0ef86bb5d3a524fff', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000094, 1797508800000246, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7717-b7a8-36111ac7436d', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b38a5fed570e82b6cd36dbab6814bd236084e0e201a3408da383315dfde812239961d75adca7f89ce873f05a3201a310bdbf0ac2e47295f61d56072d8620ac9c06b8d053c49eea0a8dca2514a071ecb5efb2babe54d54ffa588c3c0739d9c9f05ff7cf8', 'jcs-1', '\xd1334075d52830e6d7e7411e9bc1b9580884f1b6baaac6bec252385691408661', '7330f878-803a-8c8d-b2c2-cc3f5705beff', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000282, 1797508800000282, 1797508800000282, 1797508830000282, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b38a5fea0eee92458f04da3d1cbb7a962f3edcc8b8cc718251c3189262fe6188bbf4637b4684ad344f661909ef3cf81e75eedcb33fe57fc60196f3311f19bee8fecbe8f8ae0513bee2f14c30558c12b335fd960c039859385d62033686ea31d2aef2865', '\xac723ba5ef1e6c37e2fbadc1ab9d897e9f293fc69c0e5183ff606f53d6718fc6', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000098, 1797508800000286, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-70cb-b69e-6a3353cea048', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b38a5fe132f8672d4147bdb97d82a3174f4cc70819a9690977dbaae55476e3c9909f9471a34c556b03c148193e6c6cc61305955ebbd697fbb3aee2f17f66366e7c8ca3ab693472934f4e878a3cbd7e824103d5f3730986146272afcadf27373cbf689b84d19a43e727fe3c4b56908cf4aae1ada7365305e60753219008ccfb02f14ac5a', 'jcs-1', '\xe2c04ade58603ce8f67a66a47be896d90ecceac2a75ebaee7b9a99b58aad1903', '929cf4a6-e2f4-878b-ac79-ad25ded9aa77', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000700, 1797508800000700, 1797508800000700, 1797508830000700, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b38a5fe8982e374d42e55d96b110e5bc370749edb69a4c590b3393f977b14c435fc325d3969792d2609d246317c1ab390b735bd436f990c1022fae9caa072cc9ffcc51cdeae6e375a0a8907e9f8ebedd53b28b0', '\x11e216340565e038d09c0f1d95730cda4cc292586bff7094606ec744549253cf', NULL, 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000639, 1797508800000704, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7ebb-a684-c1d43a4cdb32', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b38a5fec2279bc28d6203ac1469bf2e25d9772e5fccad75cf19334a43fa0a5745bc31348ed7c083ce16f61d52bd7845d2b8d8852fa2cda25f9b3d70ad1ded96cea1cd64730081d91b907cb1e61cbb7c25c2652dc0bcf27806405582ec78612e49b712f60a2fbee37a1f7ade3fc1fd195c58d7bb7996b4c5cd11976fba7821effbc5b79b', 'jcs-1', '\xe05b7e6bb561ec00f85f85af7d5fc2cbe4b4332f7516d9e8a64e6137ad42bc29', 'b70c6cc5-8e4b-89bf-9231-ab314147f3fb', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000832, 1797508800000832, 1797508800000832, 1797508830000832, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b38a5fe9f138bc3da3227d28af5ce3b4144c1a5cd419065eb0f481dfecca4744364bc62ef7a366cf7d3eb7303214234b33d1a02c7a14765d11283e3819ca001dc8424f43acd79350373c90e10f713c14865e0f9', '\x11e216340565e038d09c0f1d95730cda4cc292586bff7094606ec744549253cf', NULL, 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000643, 1797508800000836, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-75e0-920f-212d7662232d', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b38a5fecf085785ee2805e1a5063900794d3ab17bc342a626a11ed1633aa68cbba34de529bad3eaac8ee0f16912d8d7b0c894823ac6946ff96465580fa098559fbc2f5d5f01b4ee6970d67b3796ab6c77443a0d25cc9749b072443b68c444cba967fb4c706c82b0cbc05bf1ae140d4408deea3f9cc2c3244022772c84c0e96a4384ea66', 'jcs-1', '\xadf82d9a39b352d307e1987be6988c95e0cefd75dd0272d93653a3d791890a7b', 'c1ac1fc2-6a4d-8d93-804c-548de92289ba', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\x1539f32844a3390d11c17d29fb5daf96b7e5500202acd48efbc123e3b59c34eb', 1797508800000930, 1797508800000930, 1797508800000930, 1797508830000930, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000647, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-779d-9edc-0ead05897590', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b38a5fe51ba6890c72baea1d82e47e34b1e245af69670d73dc82a1ac759b8e421fbe7854325ea5cf77dab30002e5ac4ada58163eba2aadf838478634f5c4116e9bfe01f587eb86688990a876193a19f1879b3c938fc197269e1ed1fa68b84d4ffe6f8cd7b3ab259e9e4e8f20ac7413bc867f0a79071ed922b9e037c141ae2a7f6c44f64d34ecefb155d0ad6395632d1ae50f21b', 'jcs-1', '\xec0b8e870f972e7c26ca01e62af0c1d0e26ce9f669cb88b2898ce0dc98c4f0e3', '13968250-8157-8329-ade2-d6379746822e', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800001010, 1797508800001010, NULL, 1797508830001010, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000651, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-738f-aec3-16e78d0562b2', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b38a5fed4e8c098cb4b415e88c6f0bb5f15379b43a9a09735dfccef2a40db5b37a2d8f60c175bf99b4115b56edb3ae096894334acf2dc7e4f5be067405f6c3b6c58ecbdca537371caf1b52ea4677e9b36c3aa2ecbf2da6a84cac504a9e22fe17814ccbf', 'jcs-1', '\xe7f55a381288253496648aeacd1da44b94b859f8d2adb53d11da38f806c89d17', '8084d2b9-648e-8843-bdad-add62bce110a', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000751, 1797508800000751, 1797508800000751, 1797508830000751, NULL, NULL, false, false, false, false, true, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000655, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7552-a4ef-63a1017e853e', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b38a5ff3fe1cc7e8648c8c375fef162baa45917db9757a62bf484bf40bdb436aef72509c0d671d5e1c72932a7bf6d2a378b92924181eb438b2d8ee180505c75378bf3648011334e258b9041c22061ebe792df72da51569fe045b493751f7e0fbb6d45323f026a271632cd5c9db5808c8a40ff15e4575f01a85440f86171355c670ed2a3', 'jcs-1', '\x76787438139648e93445d529b5e73a8052f65684b6aff93f811a5e8d199d8b41', '11283e0b-cb59-865c-af0b-e8bb47c4e027', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001256, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-70a9-98b1-b00df37dd262', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b38a5ff2a61374142d4499645261f0db383a7caee75d0677f9f33f7ddbd62130c5105e261aa3e3d85b1f4efa3ee1163c8b7f5b72cae57766e80386eb165e0573555684ed80abd59664ce5d0581c4f9eaebde7165baf67f2a01730601bee077a2aa53701', 'jcs-1', '\x85a67b00b59c773da8bf887a576f5a9cb0db7ce164bd34a3387075487558bd61', '3661a7f7-9846-82cc-af61-563c4f5ac129', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001260, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7ab0-9300-f836f3c66a04', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b38a5ff2b9820ea7acfe09a2ac90ee98ab00c02aa4339d4aa8e5913862dfa0311a6fffbbfa58dfa418be6929f5592c20c7809c04ef39732a0569ba3831189eb34b356486edb75094d3edd8d223b89a0b8646c635c85ef6b4c1de8075f73433efe90ec64d90ced5bc6190c742a67325dbb4a40570c71269bda911b89c72ea5baa0c75a5d', 'jcs-1', '\xa926e11a3b88ece3952c4f8190719bddfc34b8322a09e5c7cc2a5ad9ef1b1837', 'db5dc839-fb4a-8bd9-b396-edafa40ca132', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001312, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001312, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7fa6-99fd-1042ca613e4a', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b38a5ffe97c2e542352e29b7f1512012f6f1a8137434b17d8cc5980129644323e6ef9440c50514fda5789fe57ec87260c67b5064bdbf7a28243365d5059c8d7c9805690dfe75027d305714ba4ca1a847a9d953d3cd46203a62d5b859045e58bbdd46ce9c08039ffffbc819b4f4a8155bd3ccce410d2c3b81ab25e7cc9ddc95e53490e3f55cdb627e93fee1d89ee6c4cbdb056fd', 'jcs-1', '\xd5369a02ab73ec1ccb03820f97e8f6cae7e2570e8cd75e41785b542b530e179b', '5fe44730-6ad3-896d-a6ee-15185b55120b', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001316, 1797508800001323, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-78b2-8f98-6a6f20c95311', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b38a5ff0a5437e780753ec4a0ed400443ce70fb95d1ae9063012de53758b611df3b8021175bc85959ed28645953b62fca5cbb7a9407611fe92e3d89b2f5488409808b25374deb80a9d65ece7795388594f10b5e5f7151683e8157b44cce84229712722b', 'jcs-1', '\x7861f56d093b551bfa4975fb72a34a231019c611d8f92da6a21755e9e400c0a1', 'ddd37b53-8813-837c-a210-001c8b7f9ac3', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001345, 1797508800001345, 1797508800001345, 1797508830001345, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001332, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-719c-9ffd-32f82fd6b881', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b38a5feef0950a96752768d1e000d130df579147827dcf181bea3556c77ac168e7f32c03dcfcd19aa7bc4c3b461f427e01bbf11ddbbf82eb8852a0bcfd0d0f0620c56856cbfbf4d878d1c7d7672684e1dea11807fb1d3bb272b5abeb491be0a3a1ed20e', 'jcs-1', '\x80474952e5e1e1264e5e5deb30c9bc8bbd3c2f3e801998462c69225c19350ea6', 'd45ce721-18cf-8ea1-b3da-9ef577049d0e', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000720, 1797508800000720, NULL, 1797508830000720, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000662, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-758e-85bf-eda1279681ca', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b38a5feb28642bc6c4f4dc19247a08325b7f752938cb05bf98eda39abdac604b10d4e19043d98788bfc368a119be207191cec5ea9d54702835b9c840857f54af3a02000560823685fcd50ddcf68c892ce563efe09715138c76677f9de5c286236c97445', 'jcs-1', '\xd0e504547990f08c40440d4295d1936dea5fc39b6a52ac1aebf3d8a9f08fd9b2', '0e84fb9e-4f65-8b46-9c18-58fdccd9740d', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000669, NULL, 0);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7d8a-be95-ef8cd7026198', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b38a5fd4b8fbb61d25bcf88a13b2270a50fab21d9acea8ab11e1a7d1e89cb05c768f5a234a3994d92176f4482948634f33d885e95a57381ba1546ac76f489e53a4150a3669b77ef2d96f0b5b911bbc694f015c2610b99ca025953af783002eed792f084', '\x22fea53506da5bd6e99e06af2234506a723b1fbc4413d61b076111ba6fd29c76', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-76e2-8a60-5344680b6fd4', 1797508800000056, NULL, NULL, 0, 1797508800000056, '01a283df-9e00-7c8c-822f-9ada7fca4d1b', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7c8c-822f-9ada7fca4d1b', 'order.shipped', NULL, NULL, NULL, 'b325bae929728d83', 'live', 'acme', 'done', 1797508800000158, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7f7e-9d48-eb914408c591', 1797508800000070, NULL, NULL, 0, NULL, '01a283df-9e00-744c-9b45-6ea200d7a11b', 'handler', 'orders.returned/order.returned', '01a283df-9e00-744c-9b45-6ea200d7a11b', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000169, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7124-9a5c-55b510e560f9', 1797508800000089, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b38a5fe7fe12fc95d0e7233b3a9bc425660760ca4ef220b0d3542ac8ddd57d4b5d4db6eb6d8470ea8be1109194ed001b0cfa59c8901572002a0cf9cc044c49d191e3428cd3bfb51b95c1172a8984fa0d5a8a084b3a4f363b8b39786e923d018f1d58e3e6fd65a6f458c70f394e152e1a4a7586f24c9d821e33e8f41108702f17477d545', '\xb4e55a66ca33a15c8c813225915d5f1035133119af9735aa436b515974c7fdb0', NULL, NULL, 'live', 'acme', 'done', 1797508800000180, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7006-a492-39a13261e9f5', 1797508800000107, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e007fe996a5ecf3f9773b66acme', NULL, '\x804c50319c16f15f80000000006b38a5fe2dc553f38624eeb5369c07604ed03417190d8feac6cf786eb659311da825e9df35e7f22d71ee4d825f378f6e480ef267765d7d7854d5d3ed2ec0a92769db7b1fd10119ec6a83a26f46d2db907db06e82d42317813ddffcc120cf334d2bad4469', NULL, NULL, '8ceff6d82ead9b336a217f4cc75636091982193a42998a04d8174a40a8b0cdda', 'live', 'acme', 'done', 1797508800000191, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-72ed-a266-ecf212fa018f', 1797508800000117, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007f4ea1c99c8ad84559c4acme', NULL, '\x804c50319c16f15f80000000006b38a5fe8eda35758bb2fdd2ba1c6a81e478342b181b7429c0017489bd2c0f7b955dc91eaf380470f9a1fd7b89da1590c33d20f4b18a2ccfb814443e70720635fb58777fd1aec9343fe74519dd9a6112e427f6f3fd3b08238bc8108571f84b0e54bf6cb1', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000210, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-756c-8c8d-f37aab0c32b5', 1797508800000112, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0071169365e1662170ad4eacme', NULL, '\x804c50319c16f15f80000000006b38a5fed66f09ff7d879f52777dcbab828b8cb969c3350778adff9c02f1c686500a9179fb299240731fccc139545cf2d186bb69f8cee777eb37854ce269987d0c0a81df6f253b0ef9bc35aec9e67cdaadd10b8834a9f9783cd6eedb44ed64f15b897463', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000216, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7dd4-8a0f-a84d693e7368', 1797508800000123, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7f60-8665-16376d25b917', 'stock.changed', '\x804c50319c16f15f80000000006b38a5fe2705495ef65b0f22e900bb986c6a8ffe628e42fcf5ada930c90b03749655b25ea0f521046b36622748adb92e2b7734b084ccae593515ad6331a0c37c5053da872d590cf149532b2e82d5948629b903c0db864897222eed52f902d4d1d26a56b8', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000232, NULL, 'null');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7a26-8512-31ec28f5d7e8', 1797508800000248, NULL, NULL, 0, NULL, '01a283df-9e00-7821-b2be-850e14c51d04', 'done', 'charge.charged', '01a283df-9e00-7821-b2be-850e14c51d04', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000373, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7cdd-acdc-edaf0c8dbf4e', 1797508800000706, NULL, NULL, 0, NULL, '01a283df-9e00-70cb-b69e-6a3353cea048', 'done', 'charge.charged', '01a283df-9e00-70cb-b69e-6a3353cea048', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000807, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-71e4-a65a-3fbb21804af8', 1797508800001301, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b38a5ff7caffd3608e15b8410d80716e0776c8a27ce809d66bcb699ab295f640473fe59ed1b3baf461997c2fd0812857c5dd9568d3f78cd5a5c22c47f321b4fe247db18e16f55bec912d42d7c5f1e8b37b8cc7932ee7a3504ee0ac2e0f9a32e3d85e1bd64c381446688fe516f9ce49e61988b2f7cd6f8c48718e07aceb4c60a6f76c35f2710a0d3a84f0e2d8b354dc3449402fb', '\x589be0f62110e7ed36c393d7fa82dc536a3b792644fabdddd4db5310d37b60a4', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001306, 'LP1~gExQMZwW8V+AAAAAAGs4pf9LatWchwZj2eKawesZUeOYM8b2f/t1k+84idbQj2Jytm3Nb3cEkbBkxOF0bmjt59ks7S8jHzLKjhGsorcHzpC2HVbkb1Dn8PsEfgaIe9XXLW8dmpO1hQRR54xygQV2Pao=', NULL);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000026, 1798874622176837, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000035, 1798874622176895, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000080, 1798874622176904, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b38a5fe153b59d3bf94af4efcb615c79d06e91b1abedcaee1400ba6547e00043e9e5cd2407bd0d37fe580313fff187bae72d073837d89e0905d4f804b9bd2d92cac5547bc82d5ec0b801482ed2535bbec85ac4fb7ec4f6e479ddf7e3ce5cf90d2e2b3e12047139ad424e598b5bd4399b486789b6c2354877322395318ebdcf57fafea365bb5955ee12d578610703123efe80d03', 1797508800000026, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b38a5fe1e3a0452d461edaf02e6e8780f35014a0efbd13f44b6954977600f931c95a72bb5ce38f764f22e6cbd2a192ac3562fd1df7cfc42ce49916ed5a2e62fb5a45b7cba15f17b4c9758198146417d8ada5630ef0d6a7977c1ec9f669bd4ef3bbf56c576e269f2cd96fd835416e63ff0ca4e33c70052150da1768d27aaec1571e824d2a1dce40a367b837221779ed567d27904', 1797508800000035, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b38a5fea6877d9808e519727ac943478c22311660c5e070cd9eea4f3abbc2f50f968303bc8a92ee70b10d7716e980e440ca184f5ea96d799842ee3ac1eabcd0e00ca5a335424d6be0a71e817dc90ddeb76a217957aa2c5e8fbb6126662f17f5ca7f1996ae9ab9830e1ca8dcb96f7503c34971a8e85cf934a42eff16a4c0cd77ce7969b03b100648573d6682f6c1dae9409fa10d', 1797508800000080, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b38a5fe24b8ae69bc8905e23e6e58f396e42714e1d2a41ffe65262cda897f604132c25043816e29be84ae087c87c152fd4f531fdb72512d7817adadb6ac0378028769e7a0fc54114d3b324c63009df00339de941bd0d42972d17a629df60443eb69735e1fe56907c523d11e510d5f8b12026dd394d4e58ec6fe9ce58989423d256b75bc0211a7075f74faf037f3c974b8d7332192d8cec045cbe9152906f6a3689c2c0d671e6c6e92073f1db9dc994b01773417f1a45219be4e0317530c5e9ea669e6f8cc82334934f7c95a4ec4926ec71c742c', 1797508800000530, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000536, NULL, NULL, 1797508800000545, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGs4pf6vHQoFh8/4nB2jSZAIDSn5YpXGJJB4J81LABUSBM1gPRTjGQ4bv/uta/5H2dDHaxThsjutvvvcxZUrc6emPjojuYUE9bMty0jEz+68Fp/gYLnP4uovuVq6hPY722Nt60U=', 'LP1~gExQMZwW8V+AAAAAAGs4pf5Qy6e4UMlGpvExF/9V5i935yJ4cd1REO1RPtteJoa+vba1pL8/DrmtgENds66IMqaGV1K9fjZv5GjOUTOHslduAA7KROuzTU9B3+20mqNXLQ==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b38a5feb55214626eb0a044d8c530732f6d3beb7c7bc982da011949c84c7f4e33ee4c66560fc4e07f5d405557a9d48f3cbb76c348f23af0dd661ee4a7eea4e44f04b1df131606e6d68f5b1c9dc10f6eba971281d6419e477fbaf169aeb6552ae5dedefed9b9534b79d57807d0a22a261637ea54', 1797508800000553, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000567, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b38a5ff1fd7475ee5fbca33577e627e32ddd9fdf662496567f165e67dce52ddbd6087a839dc8c8870cd890b3add75d0ad46b4dec53d7856c0d794a813e3fede6e53141ee5cfc7c16ddf73bc707745b223d0b2274ab132c76c58cf1b53e1c863b58d2679fa9c9ef80c29bf666c3179f79625a3db1da2c972651e581dbf14e8c54dea1e142bb4423348def75b1a07426e81aa947c', 1797508800001189, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b38a5ffa6c986d8ec3e593ae28040e8156da0f58233976b7199f2c4c14a0a88282f29b7f32cd67edd96c53fe29b38aa0f7cea83a080df00d9fc3131064ee179f039e52df1f60ed77a55e58854ec46b4e9528b6904edcdd3ecf313b583a7f2da3256e538a74a1d97504067f706ba1c0d3d1b00b188718cbb49557cddc3aea7010d6f613092ab4a93fa19b52e53352bbf80075f8d', 1797508800001198, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b38a5fff28bbade6b67c3635351fcb9dc6cd97da255b6bc4e8baed9e842e4e092acfcb21f5942c041d36c5338d52ff57cf100bf26ead298c8140c78dd765f85f05ace7d61fed74481409498bdd7b618de3bd8abb8c5c924ba85b30d4b64c1835d33691c76b79b8125076a105a49b589517ae9631315456db5101c321244f56d3aed49c6d9d129c686d6723922948ffcb148993b', 1797508800001243, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7e5c-aa17-0f48b4074745', 'unsupported_type', 'receipt', '01a283df-9e00-7600-97f4-340287a4cb5e', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs4pf42qhToE+VdKfJBt28sQUv3oSldXJpDT1pTxOt4YUX2TLWrgAnyrwa6jyasK3Kd0O5FCkt0H3+0TUUfVwoMl97/FDr+FRfOUBmZBg7+CfJZMhjeDN7HG/WxmW1LETAycaWBmUvtBrsoE20+l+arnq5N', 1797508800000592, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7ace-ab94-4df97fe40a6b', 'policy_hold', 'receipt', '01a283df-9e00-790d-a362-b9fccb26cbdb', 'ac0512ca44ca', 'critical', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs4pf7H4bLmf7B0AFwd7dw16/nbTMrvcr9AMqd0z4HGEs4kK3GVGpBnuyDUE7L0UeaNSmnOj7Z3z0fLVn6FJr+NkmnL98/6EsnN3iSeYHLwVfmLy4MnETz6bgucEB5qmHFGc3lpdUEa7poDbtl+d6ofhSQBoonydjb3NaKntf01eHLysIpq2AnC2Y5K0pwUcRvhoJoOrqczx5Rm30k0ATexCEXi', 1797508800000622, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-771c-9455-2dda51cec5ee', 'unknown_outcome', 'effect', '01a283df-9e00-738f-aec3-16e78d0562b2', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs4pf4rVYKef8x5+FmUZKM2DbycizBIal9KQM8218kFdKrKRl6bi0bnE5ctO77beU5e9lOFV8HVg4f+VEoFaTgC3RoogrvxSlCo9C96CBKtZthgvM2vd1liyRTT6R1IiKPMGJVl2Bswwq0DJt7PMNWEBQQJ', 1797508800000765, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-744f-906e-6afa29e8d533', 'rejected', 'effect', '01a283df-9e00-7ebb-a684-c1d43a4cdb32', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs4pf5V44dGdMUwdhz8XaYZCFDVsMkhi8crAehbsZAc2hsMd/YrrR7af3nZmT/Y60TzuzP3kgyAO3VsiGtLGeNcJCJYdyetVIqUNAoVKm3+8BODQ7VVrdK9CZ4z735NOlg447IGuys/E8UPgDG/xX9I2GEWdgrpb4poQvDWm7ZvjRPmRg==', 1797508800000839, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1798874608.660609/17777","objects":"17643/17777","cluster":"7726107610733067143","timeline":"00000001","has_synchronous_standby":false}', 0, 1798874621095667, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000089, '\x8055d661230c6cc462af3e4ebedee3d2', '\x12c0205884e0e5e8', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x621ec376803686f1a42f273cb912e540', '\xf9eed3e73802a686', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xb585fe24020b8246a21f8a373ed45e26', '\x9d12189cb9ef71a0', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x02f3341d5f720bcafc249cfc6ebc5414', '\xb15ab7848f442e1b', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x282ca75a7ef7fc00dc69d388d88900e9', '\xa82e1be75e396423', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xaf050d22d9279dee3684f0e9d7f5a5f6', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', 'd0c780b4e909ecd594e98c8560570db0c655f0a950bb8d3df9c554a2bc691959');
INSERT INTO landed.landed_meta VALUES ('digest_key', 'fdc969b68767a1a456559149773b2b31f365f50947e00a8c83f5a20c64f2489c');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', '1482cda75b2718ed8b147465c3b416d32667fc707ebf22d5fcf0ecc0b67cbef3');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/201d3fd4b85a73bc9c4a1e4fa8c5e7d6', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000054');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000068');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000606');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-02 07:23:40.780809+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-02 07:23:40.780809+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-02 07:23:40.92024+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, '3b87c31f-6213-49f4-9137-7e77d0e72594', 'outbox:stock', 'acme/tea');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7600-97f4-340287a4cb5e', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGs4pf5VE8KWWh2vazhevCKzmAev8lJHJ5bNKZGdVV/FN7DB4XXh+5KaTd81JxWxPrescCfJAQKVgOq1ipP1K6BXiLyH0PNvqffhAvVRNckBMv1D41SgSPPQraidu2qOB7MzBNM=', 'installation', 1797508800000590, NULL, NULL, 'open', NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-790d-a362-b9fccb26cbdb', 'policy_hold', 'LP1~gExQMZwW8V+AAAAAAGs4pf5w8yrYy35x+O1MZM0N7ms28qW2UKO9DmiNYEpkq4sCOwbUPguCKlTalSn+Ksm9Kfe6KFZ7JD/PVR3N0pBUQ7gXJBSXqyrGxJBf5p9l1h58P/1rz2Xmg+CC9sZhTr9MpOSvK31pyEATREXwy+BxYhp9BjGU/nJQ9Ab09QS68OWyIg==', 'installation', 1797508800000620, NULL, NULL, 'open', NULL, NULL, NULL);


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7c8c-822f-9ada7fca4d1b', 'hooks', '\xd94b3c6275faf335a7bd126c1967d7189b7e9bb504760a40b98696e0363c9bc9', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000054, 'jcs-1', '\x6ecad802c180fd4c46c5c5a6f7a60fee7d15c6c0a04880d98dfcfd9520900852', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000352, 0, 'LP1~gExQMZwW8V+AAAAAAGs4pf7/+YLZV207mBn9evGTt9iYuNAoMt4CcxpKfsGOOzCrxMa18b0rWf4WAjLFko1gsUdVe8jvSylhY/jd7ElDNcbozYCyEMhymrFmTtjy94MkdayCDO3KN9lKSaTeWGBq7GIquKuIh6CK7bZT4PxoEYe/0OL7W07WScWpGei7SEM21g==', '\x804c50319c16f15f80000000006b38a5fe2b61a2eaaf0a92449443f121bbcde36517815b815cd99f5448290095e7fec3696b26b029cea2c658fa0e44888444e8495c5959b680321550d3157d69742bf92e9fda6b5922a52c3e59580684931babc80f922e523394f670af9712a15a4dfc672b615504b406ecb2be584feefa25426957966dea927dc4631499b8540705124f40b83e521ee74e018163e77503589df5');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-744c-9b45-6ea200d7a11b', 'orders', '\xd9379dd2defabe2a2dbefb7807cd0e2a25ed5fe6ef4f25e8acbed2a15abb0f98', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000068, 'jcs-1', '\xdd89593158efcbf9fe64177d72524aa531651b81b313ea40dcb53fefd6487a7e', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000352, 0, 'LP1~gExQMZwW8V+AAAAAAGs4pf40XfafNlYThl5R6P7KSVVQnAzjVX7bJKIpGOZWNabrPHCUFo1OX5O7f6qG1tVBEnciZ0APaWcufHm3w6mEBWRjN9IGa+/9efK5YuS1bzZPQdPdcxPxHkN5zDQc4XhHBjs6GI1FLV9dYf/rLx0zVjBd9DaqVcTe/QUqo+y/aExPt6/HclqYl4CDebahh3Uo437HVpPdg7XpGxkmOkIx8rgoFSzpKvJfgBszaR/jfYJ6U7q6C2FDXNFgr+dAgP9MA+8p6byWwztPPCf6muuJv/5h', '\x804c50319c16f15f80000000006b38a5fec40df2502578a805f3d453f057f3b040fa153c0b5bb55fea186af4ab528e25571026026236bcaa03dd5d729baa28ef9a06b9d7a347dad3975ebb74663b10b3fd416462c53907aecc828fdcaaad101b896c8870949cb161d0346e2aebfd8f8b5b');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7519-82fd-a2740169ae87', 'hooks', '\x9efc996fe4431ceffcc395c2564b4c27b625402ec7f78464f6d4375689578458', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000577, 'jcs-1', '\x4910b1505f395d19229cc76e23f3a305f76fb38cf09c94102c8f8e677c799d4e', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000577, 0, 'LP1~gExQMZwW8V+AAAAAAGs4pf5DvICE8NQve46MHR1MBjWZAkjwXcisyg7cI2Uce/ojp0q6Zt6lKZAqCdlMIGJES4BjqGFy53ApZqrCzxRC8HqyF/D19SyhhvDGRogFCSE5/X84gNza+HjCZEbSXwGHZ8Oy/mpBYw/oVIzbZk6/WbFk92KvC4ZWrE59LIwt3Cf1hw==', '\x804c50319c16f15f80000000006b38a5fe1ac0b9649617d20ceb64d119a1e22177266e9ccc734a4859468b6b08d19dac2acd7b05c947c3f9e23a678c7d576325a79fe693b17330375f74b48aedf862710b7c53ad89ca96a21db61328ba295e18dcd2870c5bbd0c71024829f8c26a9e3627289cb4703092002d885d2a936a2d5a33734ec7864a420d7dbd0f954baf1f95081fe5ad32499193e0a2d1979771f3d866');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7600-97f4-340287a4cb5e', 'hooks', '\x1ebeab4fe8bd24c13be8bbc67953e5718c018b647c92f69c5a3d3861de35384d', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000589, 'jcs-1', '\x00f18888dce654aa4264936314cc968ba54f7ed549d148eb8a8bf01098c34c5e', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs4pf6LQgzzkzD8Q1zHp02NPQ4PYK7GWQBfiiZpvoEFy90p4q7gPNKGuNG3uSu/47b4Nbuuhl1kRbeoSUmv2u0Aogm/E0hMurrmqBHDb8OeIdcSwrFLTFQSVDDv7O4W2kHuZ+RMDZaa6an/lEdCoPrkNgfZCdglfcmlu5qykzrR8Z9y2ycG0gzoVXHX3+sQq0LElww=', '\x804c50319c16f15f80000000006b38a5feeb1b4e51e020d1dc1dca392d479cd5239d6d632501ff0c86ebf7949c3323a6ddc32236abc2639bc523a3720abefbb652c38195213d8a6df02551dcda1b92b31ef479422f1b63d20d1f9a171d65c24e686a04608487d2203ee5eacaa17a9f83b9a76c014e42c58ef1c7fb6f78e1f2b67b1a151957ebe046aee300ce4078fcbfb3969353ef48e5364bab3051f4b72e882a845206440f9e714ac6d3cd40e5dffa70');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-790d-a362-b9fccb26cbdb', 'hooks', '\xaf050d22d9279dee3684f0e9d7f5a5f6', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000619, 'jcs-1', '\x45c685dad1860d83a7bad9c9b6987809902b9d489b7d0ed1ad1d65f110e951ec', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'policy_hold', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs4pf6QsBTgyvypGWqD2LJZGka/L14fd+PTbH34EGa8ZSwwmq4nA4znakEp6enpX1Ta1ZjnbR90nsQABbUT+St1GPqEysOJxYgyBxmz0RsnRViY58Khf+RhUMTXqowbdZv3EeeqFnGsdUCYLWHGqE25r/nPW2hfSfR2Ef/izFDzvibiZQ==', '\x804c50319c16f15f80000000006b38a5fe8c47ad86478bc815ac12cf430beca9ec340370706da6beb1e6e0ad1916ee80123f2df1d1ae425ee60024203b91badda94411187e0fd47770319f3febd5c5fa8872c885a64e329e7fe288cb20842c1669ccf42a1826398fcb0e7175b4bed46b4c6e20944a3a14d40046d7267efb4d268aab577dbe919179db78b67af018cc26abf832f43d90b855ee1222bb6211215dff');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7a5b-ba91-a5512016eda2', 'hooks', '\x865c69fb753f8a63f3b14e7b509709acbe414028acb5e67c45fafef8aa713854', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001217, 'jcs-1', '\x1b3127b523b3823c4527caa574fdf5be10c6c1e28a3187206e4071b5b5e524b8', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs4pf/s/ydhfUm700G/I73c4nhXWaPsZc4C5p9cftx/g+Fitpcm+l8/bG+1/BddJh/U1MXX0mrl+YOS9/YQDBgDosZAKun89SpyGlVNzYbsUN03Jc7NLgHoNHIAKqwgOOwyChr+YM0pKga22qkih0yiCVhh8yzc3ZUD6Icw8I/SS8EHbA==', '\x804c50319c16f15f80000000006b38a5ff98faf07e15d0bcac035771cb5ee1a255c69544158f891d91598486b1b0188b9df8057af1a28454e17bf2f97880fa67c852b304567b1123f6005c5966e6640a933dc0f04fe51bc07f9ed0aadd3e988e5deb012a8ea28ff18b40a956be054576baf932cf1960fd4ad40d9902a208e952fb9132432b01ff19d5fdd66617eec63db913c05837e056d37f2a3257abed83be86');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7a65-97b8-1d5d41590d4f', 'orders', '\xc33eee1f72b91b1aedb95dd3663d279435524905e3cc642b08b4fac9cda4b5f4', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001231, 'jcs-1', '\xd8a9a675b5166f5b626c0e9fd07fa7c93f9f6749a0e192954a056a2bf24385c8', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs4pf+yDZ6+ac78TtglYnmRKaETb/aFSO6E4FnDXiyLN1s3JL5wvqeYSgBNOXD9VJs8RpgtFNMYn+HQh8QJ6vYHo97bZIkEUtgJ4iL8WGxNajyRTap9YItJqbDScxCUAiApWXvy2UXzXVW/U9hiyvDtssszga5+YKlgr1/DVvUs6zuUpi20qxkXJjbAiEP6HDi3DkggFTTfyouUSTJ+4yEiSmtGU5MUDewTlpCDUo5inTNyLuJNj7XDZGW3GoQvD4N+6mEWhLDOUO9+vbsmkxPjhXpN', '\x804c50319c16f15f80000000006b38a5ffc04ce4da26bc8cebef2d79dc5de1d07b8aa5d2635a95cd1760e1058ca003ee3d9439813b70cd98ec1018167fc23fea4c7e11287e66ce86fc6d4426d09607cd21498d8c6edad8f3f074060cbb44b66af1240196f3f8a2e2ef719c89950c9fd085');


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-02 07:23:40.961941+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-02 07:23:40.992263+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7a02-b8de-2cad6a28f6ac', 1797508800000600, 1797508860000593, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-7a9e-aaf0-56ec73c815b0', 'unsupported_type', '\x804c50319c16f15f80000000006b38a5fe1a96190c9d70c0d313bf1a3a987ee1ea1fb83146016daf402f497681bd8b1b5dcdbcb5b8e65b46604b1db4631b52c21bae7f56e3c18ff999a754f31532975367f1986383e0f2d88d4dbcf96a517b42738ba86f9cf59bcf03e1d9f886b676a2801da3aa09c265f3b5b18ef9a9f8ee70043291052ec4fdde8297048e64dfd553806aff096ab4bdaf9c0de0f4be13afc6fac0400d177707798b14bb19c28a32fb7c7e8e1ce5dd9e2e42cc27feae9af65839b2404ae178c12faf0a250428ef052ae885204f33e3cd66ecd011869a5ade56278b68aa0551eb49aa46e367d156b6be5fadd91670fd59a4f895302ee5aa4e3746b232ab23e2697f96b492b99373d1c434', NULL, '762cb2e1ee8a3c1', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000593, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7cc4-ac36-a59ade51ace0', 1797508800000630, 1797508860000623, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-7636-9973-4e3d92c1cdfa', 'receipt_conflict', '\x804c50319c16f15f80000000006b38a5fe64f79fd7a7eb6fbd8ca6ba51d083312208334779533557bf858eda2125e0b986d336a03e02b67d1fcdeb7369fe0f57dbb0fa0eb11bce2de56e7e44ecf01c65a60001bea853daf8ed432d08dd91aadaea7566b07df3451d02d6d82ea6999b141d69f04711b4e9994a0a46fa124feef46babe0e1890568c2a738700ff3e025095959adf6e641ad064104b5f1be006ea14ee9e02fc5eac6ec721d015e8c188e06d2532b69ed6c7d02a7ee52f286ee038f72fba944f62b359bcf600eefe73e675fc69ad77ffa63bd078a780b36439e96308d8d06cbb02a1171d2a91e572e5b84cc852fdbd08e7ec9da417b5e8805677047c81d98102ced88244c1b0413d3ecc6f72c', NULL, 'c88852657162410', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000623, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-758e-85bf-eda1279681ca', 1797508800000669, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000669, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-719c-9ffd-32f82fd6b881', 1797508800000662, 1797508800000725, 0, 1, 1, NULL, 'effect', 'notify', NULL, 'backoff', NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272220, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-738f-aec3-16e78d0562b2', 1797508800000655, 1797508800000756, 0, 1, NULL, NULL, 'effect', 'label', NULL, 'backoff', NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000757, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7a49-8c7a-b7eabdc04925', 1797508800000773, 1797508860000766, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-7cc9-8404-dafbbffc8218', 'unknown_outcome', '\x804c50319c16f15f80000000006b38a5fed1b7d5c886dc66d7c881d886099ce8d62f1bef2bee77e5d21937c652d24811d27656a43315759dcf65db5d6c6af318f7804d90418d48553754473b3b119bf6e706cb412bc3759a88553358ccc8deb7620f95e8561aba561e5faa4ca2ce326568915be99c7e84cdeda2fcf1407110d8c885d7947413b343119ed3a61c97d0ef518bfb0b31c5336f27892a9d610a2f183c5e519de307c6e136b9bef536a29198171dd2a3ef149eb4f93387e15299f1baad6d227f4494d17a537d03017b12c660ec56f769ca383c45b98e354164290e63663573a4397f2678827ca45f5648ed64ba613a02190a5ea968ceb20a0d8783b4ddc2e4de75f2fa1dd9eb2811ac5cdc4779', NULL, '6007210c52c03cc', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000766, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-701b-928f-aaa6db522d5a', 1797508800000847, 1797508860000840, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-7f6d-9549-bb4942a53594', 'rejected', '\x804c50319c16f15f80000000006b38a5fe884d08a6c477b0cf523e3cf754383f75025cc772523f5f56be9627a9957f404efff0404c400463e1ea0118ae04001a707e8232bb0042594e094893a669f422c5b2c5bd0ce32f3ee7afb3fe48a6f7aa996dd6ae424e8dccb750d71fdb06960d051ef88795af58e788b5dfb79a2c2a95842c690253dc118c8afa2643518d2804c4d075dddf4c23d53d3a7b3653708547b45cd73d52b5ed2695e1bf314ebd0be99792474aedbb5913ffd60f04e908349a60178dc4da2ee0c7261178ca1d01504416017338f75036885e12e24d9736397600b1ecc32cb5def8af5239466eec65016654a987e33b9982a375f94f7ffee05a5a', NULL, '9e654703caeb6de', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000840, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-75e0-920f-212d7662232d', 1797508800000647, 1797508800000935, 0, 1, NULL, NULL, 'effect', 'charge', NULL, 'backoff', NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659959, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-779d-9edc-0ead05897590', 1797508800000651, 1797508800001015, 0, 1, NULL, NULL, 'effect', 'charge', NULL, 'backoff', NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500765, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-731f-a5c0-321f23fb10ee', 1797508800001144, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b38a5ff7777056ad2132cad2cee6bacdd37545b995c1f44f1130445d671db7a92a95b61c4c526ec4eaae98b74866ca51c06ca5e522c36d247357401e179e5323fb556de62577ebe8c95869e6ae3dc8389d39581ea73e57b1b60bd53338290a01b09605fcbd9e8f0553e4fcdd18055d4bd240768879b8e629c89ee11e78998fea5caee05', '\x80d5d1a6de46f27c1f910d3f555a58ba9b2bab9bb2c78dacc6d2161c148f7ac6', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612897, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs4pf+h61Yqe9WG33jXCjlWItPOpNS5bKUi14cxg6vhA0RW+zxqpB+R3CuMR3nOvWyB3vLvfqI9P+Sm/JgD84kmAML+Ai6TvLJtJXKRIVPCVXO5B0T3ujynOwWUroyd1nV0ylw=', 'pack, in shop.py line 105', NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7be2-bcd5-0cfbc03f1a33', 1797508800001219, NULL, NULL, 0, 1797508800001219, '01a283df-9e01-7a5b-ba91-a5512016eda2', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-7a5b-ba91-a5512016eda2', 'order.shipped', NULL, NULL, NULL, 'c9888fce1e12a8ec', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001219, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7d8e-a4ad-4b14881481ab', 1797508800001233, NULL, NULL, 0, NULL, '01a283df-9e01-7a65-97b8-1d5d41590d4f', 'handler', 'orders.returned/order.returned', '01a283df-9e01-7a65-97b8-1d5d41590d4f', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001233, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7365-abec-979bd8cb26ab', 1797508800001252, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b38a5ffa376dba299d9633bbfce3196ea0c31153bfca2da0fc357b2f2aec3df73b751ed7f127f64fc53926b31969ca82e108cb5d565110fd55a44f858b6010f7b42a07207cd769aab78a44b2bfa9a21f187d25a88f651ab29e213df45065a46a261ea952a7b4e4d61ec0644c110046fc737632297d799a3b2bca5a92b3f77afcebf26f1', '\xe2d87beec13314074db2d7354e5bea529c16c173901ade780c29086bcc976fae', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001252, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7552-a4ef-63a1017e853e', 1797508800001256, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001256, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-70a9-98b1-b00df37dd262', 1797508800001260, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001260, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-74f2-801b-887d59a6ebbc', 1797508800001269, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e017eb9803ce81f026bf501acme', NULL, '\x804c50319c16f15f80000000006b38a5ffec79cf6c518c63ffa0cb6ab0f522a9e0b424e42e851fe3728f8a95a58aeca80d123d63d5da6162cd8a285ee4f724fb75d2d7bbb1229868baeaf2d42da807a08f33c54e6a26867ca7b565568b39049bb53ebb79f951d46a86498cf20c6076c45f', NULL, NULL, 'c9bd485cc096fa6f572b80c6bbcc1a5104f188a758246240ad13483e29caaaf0', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001269, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-79c3-bd66-a562fd05e877', 1797508800001274, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0175e5bb07a872cbe48efeacme', NULL, '\x804c50319c16f15f80000000006b38a5ffef098a2c9e85f8c5cb5d6d7de1c1e70428aa3b90b421373e9d81dc3c822c14ea34eff225e649632d53466cf6fad8c8d6fd27a3fb246ed816f6feca0a05e4d3cf73317201a9deb27c378781e57e670452b488cc47f1b7b8208a3b26e150a3d108', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001274, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-74ad-8282-28eed3687d76', 1797508800001279, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e01728b9f931245ac50a168acme', NULL, '\x804c50319c16f15f80000000006b38a5ffca632d70beb5b20acc164589c40acd1c192fea4567a22e91b59876657778700cc939152fff3da84fc2b0c01cceb17ec3fc97ad57d4a39d61c29988fb2d46c7c10229dd9a111e33bffc299dba9e8138105016ffca7f5c4ed83c1245f9ba2fd940', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001279, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7df4-b35d-0ce03f73ed90', 1797508800001285, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-7047-a92c-4b8219c9bfd6', 'stock.changed', '\x804c50319c16f15f80000000006b38a5ff02b385d8a3fd162bdeb1bb25beb3015e023a691df5b80f08386346770bb29315aaa9fe63a36fccb641b313a5ed38b7b0b21e5394f83da4fed7353163b3f78040dabf37c6697d199bd5c6477e61699d340db82a6a44a85aa13fdcff65a69e7fbf', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001285, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7860-8120-20e500cb584f', 1797508800001293, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-7a8c-9654-bcb3aebb303d', 'stock.changed', '\x804c50319c16f15f80000000006b38a5ffbaaa6db53e7a329d1e3b748803c9cbc703ad95250dfe9ee583e848350e2f42a780d382ba5b3b1a8982fcb04bbc4324d9055726c1a14d68c024694daa686d0128ef846fad96ad31dda1ce76a6c0060e37b729e3f2a5e0ccbdeafccdbf32e6d442', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001293, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7eef-9c18-014d2c690862', 1797508800001297, 1797530400001297, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b38a5ffbfb54f165682c31e14ecb6b099e00b99869428d93f9d9278e94651b6242b6b460ddc789b4bf6c804fa92be05bd261a62d49dbb5f8b667e3874e0d0e1f77b3354b5bbd903d3bd922c435218ec374598299fed94461b5088ee10e77bf536d28078b53981d2677993a578d51d265847bd1408ec7b628bc619016ff489f2f3b58cff', '\x9d90ee37d47924d54e2235d1bbddac887f9307af8b2b84882af80d779f25bc38', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001297, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7ab0-9300-f836f3c66a04', 1797508800001312, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001312, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-78b2-8f98-6a6f20c95311', 1797508800001332, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001332, NULL, 1, 0, 1797508810001341, '01a283df-9e01-7d78-99b0-f92f1e6dde1b', 'vm/15227', NULL, NULL, NULL, NULL, false);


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


