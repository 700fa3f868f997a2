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
  INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, enqueued_by, order_key, origin, tenant, state, finished_at, done_token)
  SELECT task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, enqueued_by, order_key, origin, tenant, 'done', now_us, token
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
    INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, enqueued_by, order_key, origin, tenant, state, finished_at, done_token)
    SELECT task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, enqueued_by, order_key, origin, tenant, 'done', now_us, token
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

CREATE FUNCTION landed.landed_claim(requests jsonb, owner text, token uuid, now_us bigint) RETURNS TABLE(task text, task_payload bytea, subject text, subject_payload bytea)
    LANGUAGE plpgsql ROWS 10
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET enable_incremental_sort TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET bytea_output TO 'hex'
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
            AND (q.lease_until IS NULL OR q.lease_until < now_us) AND NOT q.is_started AND NOT q.is_blocked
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
          AND (q.lease_until IS NULL OR q.lease_until < now_us) AND NOT q.is_started AND NOT q.is_blocked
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
        expired_leases = q.expired_leases + (q.lease_token IS NOT NULL AND NOT q.is_expiry_expected)::int,
        is_expiry_expected = false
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


--
-- Name: landed_configure(text); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_configure(timeout_ms text) RETURNS text[]
    LANGUAGE plpgsql
    AS $$
DECLARE
  ignored text := pg_catalog.set_config('landed.has_begun', 'on', true);
BEGIN
  IF timeout_ms IS NOT NULL THEN
    ignored := pg_catalog.set_config('statement_timeout', timeout_ms, true);
    ignored := pg_catalog.set_config('idle_in_transaction_session_timeout', timeout_ms, true);
  END IF;
  RETURN ARRAY[
    pg_catalog.current_setting('role'), pg_catalog.current_setting('search_path'),
    pg_catalog.current_setting('synchronous_commit')
  ];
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
-- Name: landed_has_flow(bytea, uuid); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_has_flow(marker bytea, uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $_$
BEGIN
  RETURN EXISTS (SELECT FROM landed.landed_flows f WHERE f.flow_id = $2)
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
        'work needs (process ids: %s). Run `landed migrate --database URL` first.', pids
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
-- Name: landed_lock_flow(uuid); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_lock_flow(id uuid) RETURNS TABLE(flag boolean, fields text, payload bytea)
    LANGUAGE plpgsql ROWS 10
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET bytea_output TO 'hex'
    AS $$
DECLARE
  flow landed.landed_flows;
  step landed.landed_flow_steps;
  effect landed.landed_effects;
  target uuid;
BEGIN
  UPDATE landed.landed_flows f SET turns = f.turns + 1 WHERE f.flow_id = id RETURNING f.* INTO flow;
  IF NOT FOUND OR EXISTS (SELECT FROM landed.landed_tasks t WHERE t.cause_id = id AND t.ending IS NOT NULL) THEN
    RETURN;
  END IF;
  flag := EXISTS (SELECT FROM landed.landed_flow_signals s WHERE s.flow_id = id);
  payload := flow.arguments;
  flow.arguments := NULL;
  fields := row_to_json(flow);
  RETURN NEXT;
  flag := false;
  FOR step IN SELECT * FROM landed.landed_flow_steps s WHERE s.flow_id = id ORDER BY s.position LOOP
    payload := step.outcome;
    step.outcome := NULL;
    fields := row_to_json(step);
    RETURN NEXT;
  END LOOP;
  IF step.kind = 'call' AND step.state = 'waiting' AND step.unfinished = 0 THEN
    flag := true;
    FOR target IN
      SELECT c.target_id FROM landed.landed_flow_calls c WHERE c.flow_id = id AND c.position = step.position ORDER BY c.ordinal
    LOOP
      SELECT * INTO effect FROM landed.landed_effects e WHERE e.idempotency_key = target;
      payload := effect.result;
      effect.result := NULL;
      effect.payload := NULL;
      fields := CASE WHEN FOUND THEN row_to_json(effect) END;
      RETURN NEXT;
    END LOOP;
  END IF;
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
-- Name: landed_start(uuid, uuid, text, text); Type: FUNCTION; Schema: landed; Owner: -
--

CREATE FUNCTION landed.landed_start(task uuid, token uuid, timeout_ms text, expected text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
  RETURN CASE WHEN pg_catalog.array_to_string(landed.landed_configure(timeout_ms), '/') = expected
    THEN landed.landed_begin(task, token, (extract(epoch FROM pg_catalog.clock_timestamp()) * 1000000)::bigint) END;
END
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
  message_id uuid;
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
      UPDATE landed.landed_tasks SET order_seq = place WHERE task_id = NEW.task_id;
      RETURN NULL;
    END IF;
    INSERT INTO landed.landed_order_heads AS head (order_domain, order_key, last_seq)
    SELECT NEW.order_domain, left(encode(sha256(convert_to(NEW.order_key, 'UTF8')), 'hex'), 32), 1
    FROM landed.landed_tasks t WHERE t.task_id = NEW.task_id AND t.order_seq IS NULL
    ON CONFLICT (order_domain, order_key) DO UPDATE SET last_seq = head.last_seq + 1
    RETURNING last_seq INTO place;
    IF NOT FOUND THEN
      RETURN NULL;
    END IF;
    UPDATE landed.landed_tasks SET order_seq = place WHERE task_id = NEW.task_id;
    -- Each update of the head passes over all earlier ones of the transaction. So the rest of a long series is
    -- numbered at once. It is sought only now and then, because at SERIALIZABLE that makes unrelated keys conflict.
    IF place % 256 = 0 THEN
      FOR message_id IN
        SELECT t.task_id FROM landed.landed_tasks t
        WHERE t.order_key = NEW.order_key AND t.order_domain = NEW.order_domain AND t.queue = NEW.queue
          AND t.order_seq IS NULL ORDER BY t.task_id
      LOOP
        place := place + 1;
        UPDATE landed.landed_tasks SET order_seq = place WHERE task_id = message_id;
      END LOOP;
      UPDATE landed.landed_order_heads SET last_seq = place
      WHERE order_domain = NEW.order_domain
        AND order_key = left(encode(sha256(convert_to(NEW.order_key, 'UTF8')), 'hex'), 32);
    END IF;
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
    group_id text NOT NULL,
    cause text NOT NULL,
    raised_at bigint DEFAULT 0 NOT NULL,
    requested_at bigint DEFAULT 0 NOT NULL,
    unpaged_since bigint DEFAULT 0 NOT NULL,
    is_urgent boolean DEFAULT false NOT NULL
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
    late_at bigint,
    request_digest bytea,
    error_code text,
    error_location text,
    is_ended_by_read boolean DEFAULT false NOT NULL,
    ending text,
    start_token uuid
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
    status_code bigint,
    lookup_count bigint DEFAULT 0 NOT NULL,
    uncounted_attempts bigint DEFAULT 0 CONSTRAINT landed_effects_retry_budget_start_not_null NOT NULL,
    supersedes uuid,
    superseded_by uuid,
    traceparent text,
    tenant text,
    origin text DEFAULT 'live'::text NOT NULL,
    created_at bigint NOT NULL,
    finished_at bigint,
    erased_level bigint DEFAULT 0 NOT NULL,
    try_now_at bigint,
    is_awaited boolean DEFAULT false NOT NULL,
    CONSTRAINT landed_effects_state CHECK ((state = ANY (ARRAY['pending'::text, 'sending'::text, 'retry'::text, 'accepted'::text, 'unknown'::text, 'parked'::text, 'confirmed'::text, 'rejected'::text, 'fenced'::text, 'cancelled'::text])))
)
WITH (fillfactor='85');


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
    lost_workers bigint DEFAULT 0 NOT NULL,
    enqueued_by uuid,
    done_token uuid,
    CONSTRAINT landed_finished_tasks_kind CHECK ((kind = ANY (ARRAY['job'::text, 'handler'::text, 'done'::text, 'message'::text, 'alert'::text]))),
    CONSTRAINT landed_finished_tasks_state CHECK ((state = ANY (ARRAY['done'::text, 'cancelled'::text])))
);


--
-- Name: landed_flow_calls; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_flow_calls (
    flow_id uuid NOT NULL,
    "position" bigint NOT NULL,
    ordinal bigint NOT NULL,
    target_id uuid NOT NULL,
    is_open boolean NOT NULL,
    needs_value boolean NOT NULL
);


--
-- Name: landed_flow_signals; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_flow_signals (
    flow_id uuid NOT NULL,
    name text NOT NULL,
    sent_at bigint NOT NULL,
    triggered_at bigint NOT NULL,
    is_late boolean NOT NULL,
    value_digest bytea NOT NULL,
    value bytea
);


--
-- Name: landed_flow_steps; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_flow_steps (
    flow_id uuid NOT NULL,
    "position" bigint NOT NULL,
    started_at bigint NOT NULL,
    finished_at bigint,
    triggered_at bigint NOT NULL,
    unfinished bigint NOT NULL,
    delay_us bigint,
    timer_id uuid,
    kind text NOT NULL,
    name text NOT NULL,
    state text NOT NULL,
    added text,
    arguments_digest bytea,
    outcome bytea
);


--
-- Name: landed_flows; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_flows (
    flow_id uuid NOT NULL,
    created_at bigint NOT NULL,
    finished_at bigint,
    triggered_at bigint NOT NULL,
    turns bigint DEFAULT 0 NOT NULL,
    erased_level bigint DEFAULT 0 NOT NULL,
    is_awaited boolean NOT NULL,
    function text NOT NULL,
    key text,
    tenant text,
    state text NOT NULL,
    cause_digest text,
    enqueued_by uuid,
    arguments_digest bytea NOT NULL,
    arguments bytea,
    outcome bytea,
    CONSTRAINT landed_flows_state CHECK ((state = ANY (ARRAY['running'::text, 'succeeded'::text, 'rejected'::text, 'cancelled'::text, 'abandoned'::text])))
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
-- Name: landed_page_groups; Type: TABLE; Schema: landed; Owner: -
--

CREATE TABLE landed.landed_page_groups (
    group_id text NOT NULL,
    locked_at bigint NOT NULL,
    quiet_until bigint DEFAULT 0 NOT NULL,
    covered_until bigint DEFAULT 0 NOT NULL,
    page_id bigint DEFAULT 0 NOT NULL,
    accepted_by text DEFAULT ''::text NOT NULL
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
    decision_note text,
    differing_fields text,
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
    is_conflict boolean DEFAULT false NOT NULL,
    id_suffix text,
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
-- Name: landed_tables_must_not_be_dropped; Type: VIEW; Schema: landed; Owner: -
--

CREATE VIEW landed.landed_tables_must_not_be_dropped AS
 SELECT 1 AS guard
   FROM landed.landed_markers
  WHERE false;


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
    worker text,
    last_error text,
    error_location text,
    traceparent text,
    is_blocked boolean DEFAULT false NOT NULL,
    lost_workers bigint DEFAULT 0 NOT NULL,
    interruptions bigint DEFAULT 0 NOT NULL,
    retry_after_until bigint,
    run_started_at bigint,
    enqueued_by uuid,
    is_expiry_expected boolean DEFAULT false NOT NULL,
    is_started boolean DEFAULT false NOT NULL,
    ending text,
    CONSTRAINT landed_tasks_kind CHECK ((kind = ANY (ARRAY['job'::text, 'handler'::text, 'done'::text, 'message'::text, 'alert'::text, 'effect'::text, 'placeholder'::text]))),
    CONSTRAINT landed_tasks_state CHECK ((state = ANY (ARRAY['queued'::text, 'parked'::text])))
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000', autovacuum_analyze_scale_factor='0', autovacuum_analyze_threshold='5000', autovacuum_vacuum_cost_delay='0');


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
    queues text NOT NULL,
    functions text DEFAULT '[]'::text NOT NULL,
    has_stopped boolean DEFAULT false NOT NULL
);


--
-- Name: handled; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.handled (
    entry text
);


--
-- Name: projected; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.projected (
    entry text
);


--
-- Data for Name: landed_alerts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a2fbf9-06f7-726f-a65c-27b01ad3d97d', 1799523731194664, NULL, NULL, 0, 1, '01a2fbf9-06ef-7184-8906-8736ce81a664', 'handler', 'aggregates.handle/card.added', '01a2fbf9-06ef-7184-8906-8736ce81a664', 'card.added', NULL, NULL, NULL, '110a792d7d390090241f5d9b9bf2f899edfe87c413ae57faee119efec1bf85db', 'live', NULL, 'done', 1799523731210993, NULL, NULL, 0, NULL, '01a2fbf9-0701-73b8-bcee-4fbf8ca23399');
INSERT INTO landed.landed_finished_tasks VALUES ('01a2fbf9-06f7-726f-a65d-6dffe2649931', 1799523731196530, NULL, NULL, 0, 1, '01a2fbf9-06ef-7184-8906-e35e0af7b337', 'handler', 'aggregates.handle/card.added', '01a2fbf9-06ef-7184-8906-e35e0af7b337', 'card.added', NULL, NULL, NULL, '2870d0a98e93c11f4682b902973d2c4fdf8ca159604385f33bdbf2c2f32b27d0', 'live', NULL, 'done', 1799523731219474, NULL, NULL, 0, NULL, '01a2fbf9-0701-73b8-bcee-4fbf8ca23399');
INSERT INTO landed.landed_finished_tasks VALUES ('01a2fbf9-06f7-726f-a65c-7ce0ec748739', 1799523731196249, NULL, NULL, 0, 2, '01a2fbf9-06ef-7184-8906-dbb3248f62ff', 'handler', 'aggregates.handle/card.added', '01a2fbf9-06ef-7184-8906-dbb3248f62ff', 'card.added', NULL, NULL, NULL, '110a792d7d390090241f5d9b9bf2f899edfe87c413ae57faee119efec1bf85db', 'live', NULL, 'done', 1799523731376576, NULL, NULL, 0, NULL, '01a2fbf9-07a9-727f-af77-c00b9b538b0f');


--
-- Data for Name: landed_flow_calls; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_flow_signals; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_flow_steps; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_flows; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_functions; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_functions VALUES ('event/aggregates/card.added', 'aggregates.handle/card.added', 'aggregates.handle', 'aggregates.handle', NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1799523719.860328/16420","objects":"16388/16420","cluster":"7728895522522770747","timeline":"00000001","has_synchronous_standby":false,"file":null}', 8, 1799523731423972, '[]', 0, 0, false);


--
-- Data for Name: landed_log; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_log VALUES (true, '93c14a34-fa6b-4930-976c-63cf24941aa9', 0, 1, 'aggregate_id', '7728895522522770747', 17013, '00000001', 0);


--
-- Data for Name: landed_log_dead; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_log_entries; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_log_entries VALUES (201850881, 201850881, 1, 0, 1, 1, 1, 1, 1799523730390, -9223372036854775808, -9223372036854775808, 150, -2003123915, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980001c0000800c48b7b2263617264223a7b2269735f736861726564223a66616c73652c226576656e7473223a7b226164646564223a7b2230223a7b2263656e7473223a22696e74227d7d7d7d2c22706f696e7473223a7b2269735f736861726564223a66616c73652c226576656e7473223a7b226164646564223a7b2230223a7b2263656e7473223a22696e74227d7d7d7d7dc0');
INSERT INTO landed.landed_log_entries VALUES (204996609, 204996609, 1, 0, 1, 1, 1, 1, 1799523730750, -9223372036854775807, -9223372036854775807, 91, -313592350, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4102575fd84879659b09f99bfb01e5468a7000200c43f94c410ecd36b14706cbd3a3924db944b8a971a81d92433323162313165352d393266622d353139652d623036302d633639326465633737393133920001c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (204996610, 204996610, 1, 0, 1, 1, 1, 1, 1799523730750, -9223372036854775807, -9223372036854775807, 77, 1315038013, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4102575fd84879659b09f99bfb01e5468a7000100c4317b226e616d65223a226164646564222c226964223a2267696674222c2264617461223a7b2263656e7473223a3530307d7dc0');
INSERT INTO landed.landed_log_entries VALUES (205258753, 205258753, 1, 0, 1, 1, 1, 1, 1799523730760, -9223372036854775807, -9223372036854775807, 132, -574250160, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410a4db29c0fd3e51b4a15d5ed821a04c43000200c46894c4103f5464488c222f482b5def1a619888aa82d92433323162313165352d393266622d353139652d623036302d633639326465633737393133920102d92431323734363639302d316335332d353162612d613535642d363832386461366662313034920001c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (205258754, 204996610, 1, 0, 1, 2, 2, 1, 1799523730760, -9223372036854775806, -9223372036854775806, 78, 293801490, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980202c410a4db29c0fd3e51b4a15d5ed821a04c43000100c4327b226e616d65223a226164646564222c226964223a2267696674222c2264617461223a7b2263656e7473223a2d3130307d7dc0');
INSERT INTO landed.landed_log_entries VALUES (205258755, 205258755, 1, 0, 1, 1, 1, 1, 1799523730760, -9223372036854775807, -9223372036854775807, 78, -880296580, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410a4db29c0fd3e51b4a15d5ed821a04c43000100c4327b226e616d65223a226164646564222c226964223a226f74686572222c2264617461223a7b2263656e7473223a3130307d7dc0');
INSERT INTO landed.landed_log_entries VALUES (205520897, 205520897, 1, 0, 1, 1, 1, 1, 1799523730766, -9223372036854775807, -9223372036854775807, 104, 1754537864, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410b541b0af01765f03895f92eda51f86ed000200c44c94c41075b29e63bdc60a7d24842a8cecce81bf81d92433323162313165352d393266622d353139652d623036302d63363932646563373739313392020292a96f766572647261776ecd0199c0c0');
INSERT INTO landed.landed_log_entries VALUES (205783041, 205783041, 1, 0, 1, 1, 1, 1, 1799523730779, -9223372036854775807, -9223372036854775807, 91, 652892903, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4102f018eec8b375f7b9cd40394aca19647000200c43f94c41039c515c3cfcad5c8c2598612e631dbf581d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920001c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (205783042, 205783042, 1, 0, 1, 1, 1, 1, 1799523730779, -9223372036854775807, -9223372036854775807, 74, -631571299, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4102f018eec8b375f7b9cd40394aca19647000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (206045185, 206045185, 1, 0, 1, 1, 1, 1, 1799523730785, -9223372036854775807, -9223372036854775807, 91, -1081214348, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410d4569d9dc0d75e419b466abeeaf2ab47000200c43f94c410d04e1c2740ef06637434a9e8374a7c8681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920102c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (206045186, 205783042, 1, 0, 1, 2, 2, 1, 1799523730785, -9223372036854775806, -9223372036854775806, 74, -376276684, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980202c410d4569d9dc0d75e419b466abeeaf2ab47000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (206307329, 206307329, 1, 0, 1, 1, 1, 1, 1799523730791, -9223372036854775807, -9223372036854775807, 91, 357295917, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410fe2e9cff5757574dbc1901d9cb575785000200c43f94c410148dc31a547c03f79ed10ff03367a9a381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920203c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (206307330, 205783042, 1, 0, 1, 3, 3, 1, 1799523730791, -9223372036854775805, -9223372036854775805, 74, -1471685844, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980303c410fe2e9cff5757574dbc1901d9cb575785000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (206569473, 206569473, 1, 0, 1, 1, 1, 1, 1799523730795, -9223372036854775807, -9223372036854775807, 91, 1428139595, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4109f87e109381f53afb471fd1e51c24640000200c43f94c410a0bd9daf5a17b49e258a9e9f0184a4bf81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920304c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (206569474, 205783042, 1, 0, 1, 4, 4, 1, 1799523730795, -9223372036854775804, -9223372036854775804, 74, -1938273412, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980404c4109f87e109381f53afb471fd1e51c24640000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (206831617, 206831617, 1, 0, 1, 1, 1, 1, 1799523730799, -9223372036854775807, -9223372036854775807, 91, -953016898, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410ab40ca5874a059e4935df69955c0db4f000200c43f94c410fbeebed34d4999b06f96c0c1a877ecfa81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920405c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (206831618, 205783042, 1, 0, 1, 5, 5, 1, 1799523730799, -9223372036854775803, -9223372036854775803, 74, 248868835, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980505c410ab40ca5874a059e4935df69955c0db4f000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (207093761, 207093761, 1, 0, 1, 1, 1, 1, 1799523730803, -9223372036854775807, -9223372036854775807, 91, -259443412, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4101a1b64aec413559cbb3cb56c6e62e964000200c43f94c41055b9a9973c64e23d9c5d23041af17bec81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920506c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (207093762, 205783042, 1, 0, 1, 6, 6, 1, 1799523730803, -9223372036854775802, -9223372036854775802, 74, -1717533852, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980606c4101a1b64aec413559cbb3cb56c6e62e964000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (207355905, 207355905, 1, 0, 1, 1, 1, 1, 1799523730807, -9223372036854775807, -9223372036854775807, 91, 1739982932, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410e5278f1d614f5b299d213c5435b4ee72000200c43f94c4100eee4b894a94332b407c54372efe466381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920607c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (207355906, 205783042, 1, 0, 1, 7, 7, 1, 1799523730807, -9223372036854775801, -9223372036854775801, 74, -570521299, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980707c410e5278f1d614f5b299d213c5435b4ee72000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (207618049, 207618049, 1, 0, 1, 1, 1, 1, 1799523730810, -9223372036854775807, -9223372036854775807, 91, 1486233219, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4102b1f747d340c5e7faec09d339aa0d1e0000200c43f94c4103cd4c826949c1610510b1198b890a6f481d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920708c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (207618050, 205783042, 1, 0, 1, 8, 8, 1, 1799523730810, -9223372036854775800, -9223372036854775800, 74, 716449897, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980808c4102b1f747d340c5e7faec09d339aa0d1e0000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (207880193, 207880193, 1, 0, 1, 1, 1, 1, 1799523730813, -9223372036854775807, -9223372036854775807, 91, -847431580, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410dab6bde157905cac910c6c51f4f35c12000200c43f94c410cfc9be62d256771d0edff59cc88ed71681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920809c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (207880194, 205783042, 1, 0, 1, 9, 9, 1, 1799523730813, -9223372036854775799, -9223372036854775799, 74, -1149256202, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980909c410dab6bde157905cac910c6c51f4f35c12000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (208142337, 208142337, 1, 0, 1, 1, 1, 1, 1799523730817, -9223372036854775807, -9223372036854775807, 91, 964449119, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410679146776ed85640a9036866de30a25c000200c43f94c410f7c7910a1f67f009666e2a8c0eea618181d92438616261633731642d373931612d356466392d623935632d65303035376230623939343692090ac0c0c0');
INSERT INTO landed.landed_log_entries VALUES (208142338, 205783042, 1, 0, 1, 10, 10, 1, 1799523730817, -9223372036854775798, -9223372036854775798, 74, 1390497711, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980a0ac410679146776ed85640a9036866de30a25c000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (208404481, 208404481, 1, 0, 1, 1, 1, 1, 1799523730820, -9223372036854775807, -9223372036854775807, 91, 319894835, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410006f1ec474de5167a4c694a8b5413bbf000200c43f94c41068a9e45550d467537c21bfe2285bd7f081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920a0bc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (208404482, 205783042, 1, 0, 1, 11, 11, 1, 1799523730820, -9223372036854775797, -9223372036854775797, 74, -413617442, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980b0bc410006f1ec474de5167a4c694a8b5413bbf000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (208666625, 208666625, 1, 0, 1, 1, 1, 1, 1799523730823, -9223372036854775807, -9223372036854775807, 91, 358202895, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410c86b423ae1425d6ea22ac66bf77ec4ca000200c43f94c410e4a733fb4b1d11d70e1360d2df4648ca81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920b0cc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (208666626, 205783042, 1, 0, 1, 12, 12, 1, 1799523730823, -9223372036854775796, -9223372036854775796, 74, -273126681, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980c0cc410c86b423ae1425d6ea22ac66bf77ec4ca000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (208928769, 208928769, 1, 0, 1, 1, 1, 1, 1799523730826, -9223372036854775807, -9223372036854775807, 91, 845945585, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410c6aea1d6f5565106b1c05d327f7b444d000200c43f94c41085a7ca0f9b4b1f509201749d5690d30d81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920c0dc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (208928770, 205783042, 1, 0, 1, 13, 13, 1, 1799523730826, -9223372036854775795, -9223372036854775795, 74, 81301807, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980d0dc410c6aea1d6f5565106b1c05d327f7b444d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (209190913, 209190913, 1, 0, 1, 1, 1, 1, 1799523730829, -9223372036854775807, -9223372036854775807, 91, -1563876487, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410def48545d896509e8b20c1b910253971000200c43f94c410300a78d03024a9c362b4f48a699697cc81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920d0ec0c0c0');
INSERT INTO landed.landed_log_entries VALUES (209190914, 205783042, 1, 0, 1, 14, 14, 1, 1799523730829, -9223372036854775794, -9223372036854775794, 74, 470509492, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980e0ec410def48545d896509e8b20c1b910253971000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (209453057, 209453057, 1, 0, 1, 1, 1, 1, 1799523730831, -9223372036854775807, -9223372036854775807, 91, 1964574541, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4108ea3fddc9c4b52308d7dcf02025bc1c6000200c43f94c41028140eec47567409de3e89b34db6347681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920e0fc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (209453058, 205783042, 1, 0, 1, 15, 15, 1, 1799523730831, -9223372036854775793, -9223372036854775793, 74, 645066812, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980f0fc4108ea3fddc9c4b52308d7dcf02025bc1c6000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (209715201, 209715201, 1, 0, 1, 1, 1, 1, 1799523730834, -9223372036854775807, -9223372036854775807, 91, -54986223, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410008cc3945b7959168f41af22e44be10b000200c43f94c410394e57d93b41061725e8373e78357bbb81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436920f10c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (209715202, 205783042, 1, 0, 1, 16, 16, 1, 1799523730834, -9223372036854775792, -9223372036854775792, 74, 833251668, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981010c410008cc3945b7959168f41af22e44be10b000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (209977345, 209977345, 1, 0, 1, 1, 1, 1, 1799523730837, -9223372036854775807, -9223372036854775807, 91, -2132325363, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4100b2dcef65a305df7b51c2a89de67ab11000200c43f94c410edd43477b2b834b19a4498f373d7f42c81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921011c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (209977346, 205783042, 1, 0, 1, 17, 17, 1, 1799523730837, -9223372036854775791, -9223372036854775791, 74, 246386820, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981111c4100b2dcef65a305df7b51c2a89de67ab11000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (210239489, 210239489, 1, 0, 1, 1, 1, 1, 1799523730839, -9223372036854775807, -9223372036854775807, 91, 529771643, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4103a6596746c605b678c9a06b2e4b7d01d000200c43f94c4103dcc65da788daf2a087ad2d266b43d7781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921112c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (210239490, 205783042, 1, 0, 1, 18, 18, 1, 1799523730839, -9223372036854775790, -9223372036854775790, 74, 634281113, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981212c4103a6596746c605b678c9a06b2e4b7d01d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (210501633, 210501633, 1, 0, 1, 1, 1, 1, 1799523730842, -9223372036854775807, -9223372036854775807, 91, -341423465, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41091a5a39ddd715cf4bed41ccedaf061ef000200c43f94c4106f676086ed343170abba95608caddfe181d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921213c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (210501634, 205783042, 1, 0, 1, 19, 19, 1, 1799523730842, -9223372036854775789, -9223372036854775789, 74, -1793129110, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981313c41091a5a39ddd715cf4bed41ccedaf061ef000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (210763777, 210763777, 1, 0, 1, 1, 1, 1, 1799523730844, -9223372036854775807, -9223372036854775807, 91, 1749229351, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410afd3b49b3ea8510cadab727f5a7a7e9d000200c43f94c4104e738810067932fba08c04895e97636f81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921314c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (210763778, 205783042, 1, 0, 1, 20, 20, 1, 1799523730844, -9223372036854775788, -9223372036854775788, 74, -209697279, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981414c410afd3b49b3ea8510cadab727f5a7a7e9d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (211025921, 211025921, 1, 0, 1, 1, 1, 1, 1799523730847, -9223372036854775807, -9223372036854775807, 91, -1148872034, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410eac5332a4fdc5b7e8d17f9c8e053cb74000200c43f94c410d6eb61a96fc0dbd25a2b16f6971005e081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921415c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (211025922, 205783042, 1, 0, 1, 21, 21, 1, 1799523730847, -9223372036854775787, -9223372036854775787, 74, 193360091, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981515c410eac5332a4fdc5b7e8d17f9c8e053cb74000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (211288065, 211288065, 1, 0, 1, 1, 1, 1, 1799523730849, -9223372036854775807, -9223372036854775807, 91, 557537702, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4106fa462b578775cae9708f6d6d0cc04d8000200c43f94c410a048b12f5143ca6c5943a728b0423f5781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921516c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (211288066, 205783042, 1, 0, 1, 22, 22, 1, 1799523730849, -9223372036854775786, -9223372036854775786, 74, 151864777, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981616c4106fa462b578775cae9708f6d6d0cc04d8000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (211550209, 211550209, 1, 0, 1, 1, 1, 1, 1799523730853, -9223372036854775807, -9223372036854775807, 91, -581802585, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4108f8b340a69a95ae6acaef8d6cbbbd1f7000200c43f94c4105944bef6185bc87f3a73e9ebaee92cb081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921617c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (211550210, 205783042, 1, 0, 1, 23, 23, 1, 1799523730853, -9223372036854775785, -9223372036854775785, 74, -992506614, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981717c4108f8b340a69a95ae6acaef8d6cbbbd1f7000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (211812353, 211812353, 1, 0, 1, 1, 1, 1, 1799523730856, -9223372036854775807, -9223372036854775807, 91, -154566787, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4105091456f907a5d58b67dd8e310b7722c000200c43f94c410e473f0bcfcc2562e1cd30e72db3bab3a81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921718c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (211812354, 205783042, 1, 0, 1, 24, 24, 1, 1799523730856, -9223372036854775784, -9223372036854775784, 74, -1562837744, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981818c4105091456f907a5d58b67dd8e310b7722c000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (212074497, 212074497, 1, 0, 1, 1, 1, 1, 1799523730861, -9223372036854775807, -9223372036854775807, 91, 2048448768, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410fcaf06e870f950d3ae8ad4385bbbb5c6000200c43f94c410e0a4acd7ff8fb6de7ef694fa1bd12d2f81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921819c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (212074498, 205783042, 1, 0, 1, 25, 25, 1, 1799523730861, -9223372036854775783, -9223372036854775783, 74, -589986512, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981919c410fcaf06e870f950d3ae8ad4385bbbb5c6000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (212336641, 212336641, 1, 0, 1, 1, 1, 1, 1799523730865, -9223372036854775807, -9223372036854775807, 91, -779252850, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410da61645d710958a2819b9889f74ab436000200c43f94c410d1b28f92baf09268d5ab955e16936b4d81d92438616261633731642d373931612d356466392d623935632d65303035376230623939343692191ac0c0c0');
INSERT INTO landed.landed_log_entries VALUES (212336642, 205783042, 1, 0, 1, 26, 26, 1, 1799523730865, -9223372036854775782, -9223372036854775782, 74, 544211802, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981a1ac410da61645d710958a2819b9889f74ab436000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (212598785, 212598785, 1, 0, 1, 1, 1, 1, 1799523730870, -9223372036854775807, -9223372036854775807, 91, -557994372, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41062d2d5820bef5cbda1bd8adbd0328c2e000200c43f94c4103173fbb5c0f7cd71e565c20c862f414a81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921a1bc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (212598786, 205783042, 1, 0, 1, 27, 27, 1, 1799523730870, -9223372036854775781, -9223372036854775781, 74, -173526618, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981b1bc41062d2d5820bef5cbda1bd8adbd0328c2e000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (212860929, 212860929, 1, 0, 1, 1, 1, 1, 1799523730874, -9223372036854775807, -9223372036854775807, 91, -2072354841, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410169a7a4be65355958c7a1f4172dc0574000200c43f94c410bd1423d25805da243e8b4211d89b433081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921b1cc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (212860930, 205783042, 1, 0, 1, 28, 28, 1, 1799523730874, -9223372036854775780, -9223372036854775780, 74, 2145822564, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981c1cc410169a7a4be65355958c7a1f4172dc0574000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (213123073, 213123073, 1, 0, 1, 1, 1, 1, 1799523730878, -9223372036854775807, -9223372036854775807, 91, -1392558931, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410d425ae1f82ab5d328089544ce79895d2000200c43f94c4108cda06d50e74032413cd4f1c7b99850781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921c1dc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (213123074, 205783042, 1, 0, 1, 29, 29, 1, 1799523730878, -9223372036854775779, -9223372036854775779, 74, 855909124, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981d1dc410d425ae1f82ab5d328089544ce79895d2000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (213385217, 213385217, 1, 0, 1, 1, 1, 1, 1799523730881, -9223372036854775807, -9223372036854775807, 91, -2029503225, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4105f51cc51cba95eaca90a469d6c432ca0000200c43f94c4108367154f844541dd5e47dee9230bab8781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921d1ec0c0c0');
INSERT INTO landed.landed_log_entries VALUES (213385218, 205783042, 1, 0, 1, 30, 30, 1, 1799523730881, -9223372036854775778, -9223372036854775778, 74, 106548086, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981e1ec4105f51cc51cba95eaca90a469d6c432ca0000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (213647361, 213647361, 1, 0, 1, 1, 1, 1, 1799523730885, -9223372036854775807, -9223372036854775807, 91, -1295668236, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4101e3d271fd5015f4fb565bf35ab598bde000200c43f94c4100d3d4cc0da19421f32c4a6236ef41f5e81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921e1fc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (213647362, 205783042, 1, 0, 1, 31, 31, 1, 1799523730885, -9223372036854775777, -9223372036854775777, 74, -1769709349, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91981f1fc4101e3d271fd5015f4fb565bf35ab598bde000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (213909505, 213909505, 1, 0, 1, 1, 1, 1, 1799523730888, -9223372036854775807, -9223372036854775807, 91, -1982934769, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410edecef7624bf5bafb49b091f6ffb8329000200c43f94c41064f87c7823a59a2c95326f903c9b4a8b81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436921f20c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (213909506, 205783042, 1, 0, 1, 32, 32, 1, 1799523730888, -9223372036854775776, -9223372036854775776, 74, -1949806511, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982020c410edecef7624bf5bafb49b091f6ffb8329000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (214171649, 214171649, 1, 0, 1, 1, 1, 1, 1799523730893, -9223372036854775807, -9223372036854775807, 91, 140526818, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410af9969f2152351d788b40d6381683748000200c43f94c41039b824e253d265259498a48586be6ef881d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922021c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (214171650, 205783042, 1, 0, 1, 33, 33, 1, 1799523730893, -9223372036854775775, -9223372036854775775, 74, 2100662567, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982121c410af9969f2152351d788b40d6381683748000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (214433793, 214433793, 1, 0, 1, 1, 1, 1, 1799523730897, -9223372036854775807, -9223372036854775807, 91, 972753414, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410546255e55e935f5d9191aa756a9753a0000200c43f94c410485b7a96481033ede5d57b96949d227681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922122c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (214433794, 205783042, 1, 0, 1, 34, 34, 1, 1799523730897, -9223372036854775774, -9223372036854775774, 74, -2133581368, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982222c410546255e55e935f5d9191aa756a9753a0000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (214695937, 214695937, 1, 0, 1, 1, 1, 1, 1799523730900, -9223372036854775807, -9223372036854775807, 91, -26816662, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4107381cd1db6b3514582d676345b705838000200c43f94c4103003b7aaf1910620b4f6b3b0fa99906681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922223c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (214695938, 205783042, 1, 0, 1, 35, 35, 1, 1799523730900, -9223372036854775773, -9223372036854775773, 74, 368711877, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982323c4107381cd1db6b3514582d676345b705838000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (214958081, 214958081, 1, 0, 1, 1, 1, 1, 1799523730904, -9223372036854775807, -9223372036854775807, 91, -1068948518, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4107a84440de24250ff96f350cee8ecafc7000200c43f94c4101dcdb289648ee8d31f7f96bbd05baccd81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922324c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (214958082, 205783042, 1, 0, 1, 36, 36, 1, 1799523730904, -9223372036854775772, -9223372036854775772, 74, -530186181, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982424c4107a84440de24250ff96f350cee8ecafc7000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (215220225, 215220225, 1, 0, 1, 1, 1, 1, 1799523730908, -9223372036854775807, -9223372036854775807, 91, 1615470049, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4106c7fe847aa775e5187373b95f3215a8b000200c43f94c410500b81a82b1abae5adcbdcc923c49be981d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922425c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (215220226, 205783042, 1, 0, 1, 37, 37, 1, 1799523730908, -9223372036854775771, -9223372036854775771, 74, 1393941567, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982525c4106c7fe847aa775e5187373b95f3215a8b000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (215482369, 215482369, 1, 0, 1, 1, 1, 1, 1799523730912, -9223372036854775807, -9223372036854775807, 91, 17323009, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4104e9964519c375231a7a1f61d43b188f0000200c43f94c410253216473e72d6d8808b7c259c8f022f81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922526c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (215482370, 205783042, 1, 0, 1, 38, 38, 1, 1799523730912, -9223372036854775770, -9223372036854775770, 74, -1686186743, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982626c4104e9964519c375231a7a1f61d43b188f0000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (215744513, 215744513, 1, 0, 1, 1, 1, 1, 1799523730915, -9223372036854775807, -9223372036854775807, 91, 1153887029, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4102179e0c0ac35580bb0ff5ee1548f8fbe000200c43f94c410e7bfc8f18a55d85f5a333378d4b9b21f81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922627c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (215744514, 205783042, 1, 0, 1, 39, 39, 1, 1799523730915, -9223372036854775769, -9223372036854775769, 74, 1560051607, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982727c4102179e0c0ac35580bb0ff5ee1548f8fbe000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (216006657, 216006657, 1, 0, 1, 1, 1, 1, 1799523730918, -9223372036854775807, -9223372036854775807, 91, 1252174976, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41044a662b2467353699d505469fac7a3fe000200c43f94c410f7a1b01b0ee82d0b3709842517ad0c3781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922728c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (216006658, 205783042, 1, 0, 1, 40, 40, 1, 1799523730918, -9223372036854775768, -9223372036854775768, 74, 463511956, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982828c41044a662b2467353699d505469fac7a3fe000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (216268801, 216268801, 1, 0, 1, 1, 1, 1, 1799523730920, -9223372036854775807, -9223372036854775807, 91, 877480476, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410a540622823af5c4ca216ebf0481d12fe000200c43f94c410d0ed1588575c2766602e648fff4922f881d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922829c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (216268802, 205783042, 1, 0, 1, 41, 41, 1, 1799523730920, -9223372036854775767, -9223372036854775767, 74, -854518471, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982929c410a540622823af5c4ca216ebf0481d12fe000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (216530945, 216530945, 1, 0, 1, 1, 1, 1, 1799523730923, -9223372036854775807, -9223372036854775807, 91, -1359554232, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41055d409ea271b596c8e79fe5a2b6cf785000200c43f94c410fe18436a0871652cbc886796ea5f5b6381d92438616261633731642d373931612d356466392d623935632d65303035376230623939343692292ac0c0c0');
INSERT INTO landed.landed_log_entries VALUES (216530946, 205783042, 1, 0, 1, 42, 42, 1, 1799523730923, -9223372036854775766, -9223372036854775766, 74, -1783369138, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982a2ac41055d409ea271b596c8e79fe5a2b6cf785000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (216793089, 216793089, 1, 0, 1, 1, 1, 1, 1799523730925, -9223372036854775807, -9223372036854775807, 91, 278503723, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410050666b7e6be5786a7318d006d340e40000200c43f94c410c33095db673f8db2f6aca9ce7b8e84ea81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922a2bc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (216793090, 205783042, 1, 0, 1, 43, 43, 1, 1799523730925, -9223372036854775765, -9223372036854775765, 74, 1289169266, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982b2bc410050666b7e6be5786a7318d006d340e40000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (217055233, 217055233, 1, 0, 1, 1, 1, 1, 1799523730928, -9223372036854775807, -9223372036854775807, 91, -160096656, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410642cc9ee8d8052d58291314517e7b097000200c43f94c410b1df81e6a2bd9f484eae887fdeef170781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922b2cc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (217055234, 205783042, 1, 0, 1, 44, 44, 1, 1799523730928, -9223372036854775764, -9223372036854775764, 74, 1549883915, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982c2cc410642cc9ee8d8052d58291314517e7b097000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (217317377, 217317377, 1, 0, 1, 1, 1, 1, 1799523730931, -9223372036854775807, -9223372036854775807, 91, -589684467, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4101f8b8586db0f5f839c1c79124bb7b5e7000200c43f94c4109b566e7393e22bb105050e3ebdc896a181d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922c2dc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (217317378, 205783042, 1, 0, 1, 45, 45, 1, 1799523730931, -9223372036854775763, -9223372036854775763, 74, 98419132, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982d2dc4101f8b8586db0f5f839c1c79124bb7b5e7000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (217579521, 217579521, 1, 0, 1, 1, 1, 1, 1799523730933, -9223372036854775807, -9223372036854775807, 91, 1421570134, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410a6a431824c9d5e648b8e0d42d970dc7f000200c43f94c4107fd1b0c587b886a9765deb334eb8cdd881d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922d2ec0c0c0');
INSERT INTO landed.landed_log_entries VALUES (217579522, 205783042, 1, 0, 1, 46, 46, 1, 1799523730933, -9223372036854775762, -9223372036854775762, 74, -1273498713, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982e2ec410a6a431824c9d5e648b8e0d42d970dc7f000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (217841665, 217841665, 1, 0, 1, 1, 1, 1, 1799523730935, -9223372036854775807, -9223372036854775807, 91, 1186161718, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410df63f80b7ab75650b0d3bcc7887ae479000200c43f94c4103e23e5822d954925f09e09e0840a18db81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922e2fc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (217841666, 205783042, 1, 0, 1, 47, 47, 1, 1799523730935, -9223372036854775761, -9223372036854775761, 74, 581946688, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91982f2fc410df63f80b7ab75650b0d3bcc7887ae479000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (218103809, 218103809, 1, 0, 1, 1, 1, 1, 1799523730940, -9223372036854775807, -9223372036854775807, 91, 1638161462, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410665baa4f0d9d575bb3575af73ee39a95000200c43f94c410ae4e6ac52fc260413094d90e2407172f81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436922f30c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (218103810, 205783042, 1, 0, 1, 48, 48, 1, 1799523730940, -9223372036854775760, -9223372036854775760, 74, -2037730445, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983030c410665baa4f0d9d575bb3575af73ee39a95000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (218365953, 218365953, 1, 0, 1, 1, 1, 1, 1799523730943, -9223372036854775807, -9223372036854775807, 91, -2105194687, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410cd214b76282258a8b1316818ccad1443000200c43f94c41049ec2e15ce5245e8679c08c40a4439f081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923031c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (218365954, 205783042, 1, 0, 1, 49, 49, 1, 1799523730943, -9223372036854775759, -9223372036854775759, 74, -126283392, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983131c410cd214b76282258a8b1316818ccad1443000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (218628097, 218628097, 1, 0, 1, 1, 1, 1, 1799523730946, -9223372036854775807, -9223372036854775807, 91, 1233030422, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410c8eed27549c35570b4b2e0f5903be9c4000200c43f94c4107cb8ec387f88536d1a3b6733fd303a6481d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923132c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (218628098, 205783042, 1, 0, 1, 50, 50, 1, 1799523730946, -9223372036854775758, -9223372036854775758, 74, 1074031024, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983232c410c8eed27549c35570b4b2e0f5903be9c4000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (218890241, 218890241, 1, 0, 1, 1, 1, 1, 1799523730949, -9223372036854775807, -9223372036854775807, 91, -924044112, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4100ea015ebfdeb5eef8850e4326a0f818f000200c43f94c410036f260b4edd2f8fad8f4e87be38c18781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923233c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (218890242, 205783042, 1, 0, 1, 51, 51, 1, 1799523730949, -9223372036854775757, -9223372036854775757, 74, 1485703993, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983333c4100ea015ebfdeb5eef8850e4326a0f818f000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (219152385, 219152385, 1, 0, 1, 1, 1, 1, 1799523730951, -9223372036854775807, -9223372036854775807, 91, 695435404, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410da4371b313e954beac12b1d4c319b841000200c43f94c410e19b7169257241dfaac0a9d835feb3d381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923334c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (219152386, 205783042, 1, 0, 1, 52, 52, 1, 1799523730951, -9223372036854775756, -9223372036854775756, 74, -1941973444, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983434c410da4371b313e954beac12b1d4c319b841000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (219414529, 219414529, 1, 0, 1, 1, 1, 1, 1799523730953, -9223372036854775807, -9223372036854775807, 91, 1638213680, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41046258d9b0f4a53459f68292d5e033bec000200c43f94c410bc3fdeb10aa2e55cddd0c636c78bf9d181d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923435c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (219414530, 205783042, 1, 0, 1, 53, 53, 1, 1799523730953, -9223372036854775755, -9223372036854775755, 74, -465850454, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983535c41046258d9b0f4a53459f68292d5e033bec000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (219676673, 219676673, 1, 0, 1, 1, 1, 1, 1799523730956, -9223372036854775807, -9223372036854775807, 91, -1704978381, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41095c7b931a3095ab1af2571f366acfdb9000200c43f94c41081cbf67d02331073c05a70e2c44a997081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923536c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (219676674, 205783042, 1, 0, 1, 54, 54, 1, 1799523730956, -9223372036854775754, -9223372036854775754, 74, -992365811, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983636c41095c7b931a3095ab1af2571f366acfdb9000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (219938817, 219938817, 1, 0, 1, 1, 1, 1, 1799523730959, -9223372036854775807, -9223372036854775807, 91, 525533376, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41054e1e92a48c2518b806d9a0909d0e90e000200c43f94c4101382b505b0c1e1939ee1e27cb0eebb3a81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923637c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (219938818, 205783042, 1, 0, 1, 55, 55, 1, 1799523730959, -9223372036854775753, -9223372036854775753, 74, 2006093859, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983737c41054e1e92a48c2518b806d9a0909d0e90e000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (220200961, 220200961, 1, 0, 1, 1, 1, 1, 1799523730963, -9223372036854775807, -9223372036854775807, 91, 1816938860, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410fca839bee5f75d71bc073080d8d7080f000200c43f94c4108791c0caf0857de7b75c85d4e6dc654b81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923738c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (220200962, 205783042, 1, 0, 1, 56, 56, 1, 1799523730963, -9223372036854775752, -9223372036854775752, 74, -578151217, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983838c410fca839bee5f75d71bc073080d8d7080f000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (220463105, 220463105, 1, 0, 1, 1, 1, 1, 1799523730967, -9223372036854775807, -9223372036854775807, 91, 2076786844, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410f7a7699249415b53958929868b797a2d000200c43f94c410b99223daefcf359496c4d57a5a3d8eec81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923839c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (220463106, 205783042, 1, 0, 1, 57, 57, 1, 1799523730967, -9223372036854775751, -9223372036854775751, 74, -80454480, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983939c410f7a7699249415b53958929868b797a2d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (220725249, 220725249, 1, 0, 1, 1, 1, 1, 1799523730971, -9223372036854775807, -9223372036854775807, 91, -1435087035, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410111fd388772a5b3eacd9066f16a24130000200c43f94c410b1e84d1acff0d84189da48750e0df52581d92438616261633731642d373931612d356466392d623935632d65303035376230623939343692393ac0c0c0');
INSERT INTO landed.landed_log_entries VALUES (220725250, 205783042, 1, 0, 1, 58, 58, 1, 1799523730971, -9223372036854775750, -9223372036854775750, 74, -335168196, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983a3ac410111fd388772a5b3eacd9066f16a24130000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (220987393, 220987393, 1, 0, 1, 1, 1, 1, 1799523730974, -9223372036854775807, -9223372036854775807, 91, 2068375707, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410e9c2d84492285d7fa3cc27037c78e6b0000200c43f94c41026a9a7f969088b01058dc89176abffd281d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923a3bc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (220987394, 205783042, 1, 0, 1, 59, 59, 1, 1799523730974, -9223372036854775749, -9223372036854775749, 74, -1501568055, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983b3bc410e9c2d84492285d7fa3cc27037c78e6b0000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (221249537, 221249537, 1, 0, 1, 1, 1, 1, 1799523730977, -9223372036854775807, -9223372036854775807, 91, -59608897, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410085df497d69e55719e56a4b0da4b699d000200c43f94c41096ed0c13fef8445de3b5a22bd30b693281d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923b3cc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (221249538, 205783042, 1, 0, 1, 60, 60, 1, 1799523730977, -9223372036854775748, -9223372036854775748, 74, -1733575143, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983c3cc410085df497d69e55719e56a4b0da4b699d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (221511681, 221511681, 1, 0, 1, 1, 1, 1, 1799523730980, -9223372036854775807, -9223372036854775807, 91, -1233544331, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4106f649509c2c154bc97f292d9360cc356000200c43f94c410916284034e4efe5c99a47fe8da03d95481d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923c3dc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (221511682, 205783042, 1, 0, 1, 61, 61, 1, 1799523730980, -9223372036854775747, -9223372036854775747, 74, -1027709925, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983d3dc4106f649509c2c154bc97f292d9360cc356000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (221773825, 221773825, 1, 0, 1, 1, 1, 1, 1799523730984, -9223372036854775807, -9223372036854775807, 91, -990093857, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410bbfb8a64a4e2540183d838c5d9ae0141000200c43f94c4105b73588854594f0cb620dd4d9317e3e581d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923d3ec0c0c0');
INSERT INTO landed.landed_log_entries VALUES (221773826, 205783042, 1, 0, 1, 62, 62, 1, 1799523730984, -9223372036854775746, -9223372036854775746, 74, 1390838778, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983e3ec410bbfb8a64a4e2540183d838c5d9ae0141000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (222035969, 222035969, 1, 0, 1, 1, 1, 1, 1799523730987, -9223372036854775807, -9223372036854775807, 91, -545885535, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410ef74b7884ffe5039b550ecd97a4c1d7d000200c43f94c410fdd670d5330bf2e1338fe689e6331c0381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923e3fc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (222035970, 205783042, 1, 0, 1, 63, 63, 1, 1799523730987, -9223372036854775745, -9223372036854775745, 74, -859570014, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91983f3fc410ef74b7884ffe5039b550ecd97a4c1d7d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (222298113, 222298113, 1, 0, 1, 1, 1, 1, 1799523730990, -9223372036854775807, -9223372036854775807, 91, -1038389379, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4100c01e73eda145c0f9cfe42f5be26465a000200c43f94c410334d3ea78334902aae22abd46bbb6b6e81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436923f40c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (222298114, 205783042, 1, 0, 1, 64, 64, 1, 1799523730990, -9223372036854775744, -9223372036854775744, 74, -545361185, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984040c4100c01e73eda145c0f9cfe42f5be26465a000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (222560257, 222560257, 1, 0, 1, 1, 1, 1, 1799523730994, -9223372036854775807, -9223372036854775807, 91, 2105427917, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410037e70548656574b86e9cd0b5fb2b58b000200c43f94c410339a82111df2a218752fa00bb9a134d981d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924041c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (222560258, 205783042, 1, 0, 1, 65, 65, 1, 1799523730994, -9223372036854775743, -9223372036854775743, 74, 2139256384, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984141c410037e70548656574b86e9cd0b5fb2b58b000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (222822401, 222822401, 1, 0, 1, 1, 1, 1, 1799523730997, -9223372036854775807, -9223372036854775807, 91, 195493954, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4104e5b7e47a0c75988b6d04881cc210cbe000200c43f94c410dcb2066f0435aa831d5535460ce5cb9981d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924142c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (222822402, 205783042, 1, 0, 1, 66, 66, 1, 1799523730997, -9223372036854775742, -9223372036854775742, 74, -1221303881, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984242c4104e5b7e47a0c75988b6d04881cc210cbe000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (223084545, 223084545, 1, 0, 1, 1, 1, 1, 1799523731000, -9223372036854775807, -9223372036854775807, 91, 852174418, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410407e4d49dfc55b908974f165b1a814d3000200c43f94c41075745781cb074ad34cc9ef612c1ab39681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924243c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (223084546, 205783042, 1, 0, 1, 67, 67, 1, 1799523731000, -9223372036854775741, -9223372036854775741, 74, -1032605503, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984343c410407e4d49dfc55b908974f165b1a814d3000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (223346689, 223346689, 1, 0, 1, 1, 1, 1, 1799523731004, -9223372036854775807, -9223372036854775807, 91, -45800819, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41084b6364156f552a485d971e026458f6b000200c43f94c410d67ce801a19e33e646b3ff233f6148bb81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924344c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (223346690, 205783042, 1, 0, 1, 68, 68, 1, 1799523731004, -9223372036854775740, -9223372036854775740, 74, 2122233622, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984444c41084b6364156f552a485d971e026458f6b000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (223608833, 223608833, 1, 0, 1, 1, 1, 1, 1799523731007, -9223372036854775807, -9223372036854775807, 91, -1808953920, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4101ff6d194bd7e5f979164536cf381c228000200c43f94c41034865b4b1409cb51bdc4cc0c865e1b8281d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924445c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (223608834, 205783042, 1, 0, 1, 69, 69, 1, 1799523731007, -9223372036854775739, -9223372036854775739, 74, -2117285760, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984545c4101ff6d194bd7e5f979164536cf381c228000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (223870977, 223870977, 1, 0, 1, 1, 1, 1, 1799523731010, -9223372036854775807, -9223372036854775807, 91, -1332398252, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41058ce46c63e745afc93d5aeea0f7e130b000200c43f94c4109ccb7a824ee8b16dd69880ef64122fe681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924546c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (223870978, 205783042, 1, 0, 1, 70, 70, 1, 1799523731010, -9223372036854775738, -9223372036854775738, 74, 1280598365, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984646c41058ce46c63e745afc93d5aeea0f7e130b000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (224133121, 224133121, 1, 0, 1, 1, 1, 1, 1799523731013, -9223372036854775807, -9223372036854775807, 91, 464205707, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41077228ff4908b54df84e81b3bf5bc79e3000200c43f94c4105aa7aa2c36655172938cb7b9d13bdbab81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924647c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (224133122, 205783042, 1, 0, 1, 71, 71, 1, 1799523731013, -9223372036854775737, -9223372036854775737, 74, 1381335563, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984747c41077228ff4908b54df84e81b3bf5bc79e3000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (224395265, 224395265, 1, 0, 1, 1, 1, 1, 1799523731015, -9223372036854775807, -9223372036854775807, 91, -1942590741, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410128678251185572dad8beb5b0d24f9bc000200c43f94c41000cb1921211892293ac02cc547da77cd81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924748c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (224395266, 205783042, 1, 0, 1, 72, 72, 1, 1799523731015, -9223372036854775736, -9223372036854775736, 74, 1702880020, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984848c410128678251185572dad8beb5b0d24f9bc000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (224657409, 224657409, 1, 0, 1, 1, 1, 1, 1799523731018, -9223372036854775807, -9223372036854775807, 91, -1582153359, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410564faf194785558ca71e3d4f64740de8000200c43f94c4105e9cebbf358f50a545520e3136265a6081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924849c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (224657410, 205783042, 1, 0, 1, 73, 73, 1, 1799523731018, -9223372036854775735, -9223372036854775735, 74, -188796772, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984949c410564faf194785558ca71e3d4f64740de8000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (224919553, 224919553, 1, 0, 1, 1, 1, 1, 1799523731020, -9223372036854775807, -9223372036854775807, 91, -1366780422, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410afbdb8f6fb8055768af9891ae0728a40000200c43f94c410fe90d2feff0f4e87280123736101225581d92438616261633731642d373931612d356466392d623935632d65303035376230623939343692494ac0c0c0');
INSERT INTO landed.landed_log_entries VALUES (224919554, 205783042, 1, 0, 1, 74, 74, 1, 1799523731020, -9223372036854775734, -9223372036854775734, 74, 973162481, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984a4ac410afbdb8f6fb8055768af9891ae0728a40000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (225181697, 225181697, 1, 0, 1, 1, 1, 1, 1799523731023, -9223372036854775807, -9223372036854775807, 91, -350011248, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4106e88ba828b6954088f54f8acfc187307000200c43f94c410c349565c3ef31f129e66f75c4667353881d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924a4bc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (225181698, 205783042, 1, 0, 1, 75, 75, 1, 1799523731023, -9223372036854775733, -9223372036854775733, 74, -800186242, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984b4bc4106e88ba828b6954088f54f8acfc187307000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (225443841, 225443841, 1, 0, 1, 1, 1, 1, 1799523731025, -9223372036854775807, -9223372036854775807, 91, -1417110812, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410238684d6463c5951a8355e8c55d13a40000200c43f94c410447f3a1d62ef85f6eecf7b0208f9920581d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924b4cc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (225443842, 205783042, 1, 0, 1, 76, 76, 1, 1799523731025, -9223372036854775732, -9223372036854775732, 74, -1683471028, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984c4cc410238684d6463c5951a8355e8c55d13a40000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (225705985, 225705985, 1, 0, 1, 1, 1, 1, 1799523731027, -9223372036854775807, -9223372036854775807, 91, 2132906931, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410a97f290df12951eb969020de4fddae13000200c43f94c4101014ec8d829310af19d66b25bd8cb33781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924c4dc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (225705986, 205783042, 1, 0, 1, 77, 77, 1, 1799523731027, -9223372036854775731, -9223372036854775731, 74, -971403632, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984d4dc410a97f290df12951eb969020de4fddae13000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (225968129, 225968129, 1, 0, 1, 1, 1, 1, 1799523731030, -9223372036854775807, -9223372036854775807, 91, -2012685688, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410e45843e9b19b56e19f2c093f69f325fc000200c43f94c4103b53eeb36e2e6b7ff58725e4bd53ef4481d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924d4ec0c0c0');
INSERT INTO landed.landed_log_entries VALUES (225968130, 205783042, 1, 0, 1, 78, 78, 1, 1799523731030, -9223372036854775730, -9223372036854775730, 74, 150486561, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984e4ec410e45843e9b19b56e19f2c093f69f325fc000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (226230273, 226230273, 1, 0, 1, 1, 1, 1, 1799523731032, -9223372036854775807, -9223372036854775807, 91, 239566724, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41014e3365ff8235ef3bb190b23a941ccb7000200c43f94c4103d47ea10a3f26b3e37e09169a309ca0381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924e4fc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (226230274, 205783042, 1, 0, 1, 79, 79, 1, 1799523731032, -9223372036854775729, -9223372036854775729, 74, -1775901555, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91984f4fc41014e3365ff8235ef3bb190b23a941ccb7000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (226492417, 226492417, 1, 0, 1, 1, 1, 1, 1799523731034, -9223372036854775807, -9223372036854775807, 91, 1122960066, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410f27b96fd17005c6595871237860baa89000200c43f94c4105968dd523008a75a8ab6a4b25da0d3a281d92438616261633731642d373931612d356466392d623935632d653030353762306239393436924f50c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (226492418, 205783042, 1, 0, 1, 80, 80, 1, 1799523731034, -9223372036854775728, -9223372036854775728, 74, -507446224, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985050c410f27b96fd17005c6595871237860baa89000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (226754561, 226754561, 1, 0, 1, 1, 1, 1, 1799523731036, -9223372036854775807, -9223372036854775807, 91, -1780025786, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410f0988c650e205162bab8a1f22766d8a2000200c43f94c410b1b5177bc67818a9abb62f2a67667d4b81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925051c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (226754562, 205783042, 1, 0, 1, 81, 81, 1, 1799523731036, -9223372036854775727, -9223372036854775727, 74, -594303367, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985151c410f0988c650e205162bab8a1f22766d8a2000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (227016705, 227016705, 1, 0, 1, 1, 1, 1, 1799523731038, -9223372036854775807, -9223372036854775807, 91, -1961669716, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4103e0f65c913b65ebf979d97d48651e450000200c43f94c410051c96edeccd3c9c171062b7a2e2997381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925152c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (227016706, 205783042, 1, 0, 1, 82, 82, 1, 1799523731038, -9223372036854775726, -9223372036854775726, 74, 332645270, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985252c4103e0f65c913b65ebf979d97d48651e450000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (227278849, 227278849, 1, 0, 1, 1, 1, 1, 1799523731041, -9223372036854775807, -9223372036854775807, 91, -716894556, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41016b4293452355cfdb33cba6ab9985e1d000200c43f94c41008930b3a940d35b38146a9c1fe3f453081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925253c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (227278850, 205783042, 1, 0, 1, 83, 83, 1, 1799523731041, -9223372036854775725, -9223372036854775725, 74, 1255095502, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985353c41016b4293452355cfdb33cba6ab9985e1d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (227540993, 227540993, 1, 0, 1, 1, 1, 1, 1799523731043, -9223372036854775807, -9223372036854775807, 91, -1555240792, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410b2e760a12bb45ceeacb84df86df5e646000200c43f94c4105825fb2054c5ba4efcaae6760a7f22da81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925354c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (227540994, 205783042, 1, 0, 1, 84, 84, 1, 1799523731043, -9223372036854775724, -9223372036854775724, 74, 133955247, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985454c410b2e760a12bb45ceeacb84df86df5e646000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (227803137, 227803137, 1, 0, 1, 1, 1, 1, 1799523731045, -9223372036854775807, -9223372036854775807, 91, 1213929077, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410a8287aeecf655f26b5b85fe05712ded0000200c43f94c4107f5487c75777f08dedb424347be6354781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925455c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (227803138, 205783042, 1, 0, 1, 85, 85, 1, 1799523731045, -9223372036854775723, -9223372036854775723, 74, -31117622, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985555c410a8287aeecf655f26b5b85fe05712ded0000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (228065281, 228065281, 1, 0, 1, 1, 1, 1, 1799523731048, -9223372036854775807, -9223372036854775807, 91, -1480471854, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410ab6a05e5697957ba96b99345e721745b000200c43f94c410f8b4cdf2df507ee3c04cc71eafd8094b81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925556c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (228065282, 205783042, 1, 0, 1, 86, 86, 1, 1799523731048, -9223372036854775722, -9223372036854775722, 74, -1899639273, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985656c410ab6a05e5697957ba96b99345e721745b000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (228327425, 228327425, 1, 0, 1, 1, 1, 1, 1799523731051, -9223372036854775807, -9223372036854775807, 91, -932317567, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41057042ef49d535a44bf4b56bac727af55000200c43f94c41090b57c273b12465c36ad98f704fa6caf81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925657c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (228327426, 205783042, 1, 0, 1, 87, 87, 1, 1799523731051, -9223372036854775721, -9223372036854775721, 74, 916293663, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985757c41057042ef49d535a44bf4b56bac727af55000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (228589569, 228589569, 1, 0, 1, 1, 1, 1, 1799523731053, -9223372036854775807, -9223372036854775807, 91, 1807165453, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410f4c7554cf6fc58268edbdce24a535ae7000200c43f94c410cce155d170dc91e065eb2ad9b7bcc5cc81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925758c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (228589570, 205783042, 1, 0, 1, 88, 88, 1, 1799523731053, -9223372036854775720, -9223372036854775720, 74, -910117201, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985858c410f4c7554cf6fc58268edbdce24a535ae7000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (228851713, 228851713, 1, 0, 1, 1, 1, 1, 1799523731056, -9223372036854775807, -9223372036854775807, 91, -940721107, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41033ea184e071455aea2106d5eff4dda5d000200c43f94c4105345e47e3b4849e6aeadc7c18d90cd6381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925859c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (228851714, 205783042, 1, 0, 1, 89, 89, 1, 1799523731056, -9223372036854775719, -9223372036854775719, 74, 1821774160, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985959c41033ea184e071455aea2106d5eff4dda5d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (229113857, 229113857, 1, 0, 1, 1, 1, 1, 1799523731058, -9223372036854775807, -9223372036854775807, 91, 1566169647, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4107c43c2f17151578a85121b99047c49bb000200c43f94c41005ee8a8a06234817ba6d1640f0919dbd81d92438616261633731642d373931612d356466392d623935632d65303035376230623939343692595ac0c0c0');
INSERT INTO landed.landed_log_entries VALUES (229113858, 205783042, 1, 0, 1, 90, 90, 1, 1799523731058, -9223372036854775718, -9223372036854775718, 74, 247953090, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985a5ac4107c43c2f17151578a85121b99047c49bb000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (229376001, 229376001, 1, 0, 1, 1, 1, 1, 1799523731061, -9223372036854775807, -9223372036854775807, 91, 183181664, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4104aeab819f92e585fb6005f1fe217bc6b000200c43f94c410740166e269d0f856d53d23125b6bf8ca81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925a5bc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (229376002, 205783042, 1, 0, 1, 91, 91, 1, 1799523731061, -9223372036854775717, -9223372036854775717, 74, 1147691441, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985b5bc4104aeab819f92e585fb6005f1fe217bc6b000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (229638145, 229638145, 1, 0, 1, 1, 1, 1, 1799523731064, -9223372036854775807, -9223372036854775807, 91, 1357134237, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4103e80fb43edf45463b721d0d0dcf10b19000200c43f94c410329f0cadbe159bc671a0e26d1bec733381d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925b5cc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (229638146, 205783042, 1, 0, 1, 92, 92, 1, 1799523731064, -9223372036854775716, -9223372036854775716, 74, 96034885, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985c5cc4103e80fb43edf45463b721d0d0dcf10b19000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (229900289, 229900289, 1, 0, 1, 1, 1, 1, 1799523731066, -9223372036854775807, -9223372036854775807, 91, 173863294, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410bbf3ecaaf01751fbba3ec4f464067ce8000200c43f94c410726b703e32a908920fd7b2e892f2376d81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925c5dc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (229900290, 205783042, 1, 0, 1, 93, 93, 1, 1799523731066, -9223372036854775715, -9223372036854775715, 74, 1305358201, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985d5dc410bbf3ecaaf01751fbba3ec4f464067ce8000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (230162433, 230162433, 1, 0, 1, 1, 1, 1, 1799523731068, -9223372036854775807, -9223372036854775807, 91, 251076872, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410cb4a910f6acc5fb39f0eff7b7a2f7645000200c43f94c410792b46e605b5bc601c879667554eff3681d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925d5ec0c0c0');
INSERT INTO landed.landed_log_entries VALUES (230162434, 205783042, 1, 0, 1, 94, 94, 1, 1799523731068, -9223372036854775714, -9223372036854775714, 74, -2138613706, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985e5ec410cb4a910f6acc5fb39f0eff7b7a2f7645000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (230424577, 230424577, 1, 0, 1, 1, 1, 1, 1799523731070, -9223372036854775807, -9223372036854775807, 91, 1752324580, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410b562eb6c614d56b385e23865f89d85f5000200c43f94c410d8d3e6304a830b9f17902629b604b58a81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925e5fc0c0c0');
INSERT INTO landed.landed_log_entries VALUES (230424578, 205783042, 1, 0, 1, 95, 95, 1, 1799523731070, -9223372036854775713, -9223372036854775713, 74, 1194162609, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91985f5fc410b562eb6c614d56b385e23865f89d85f5000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (230686721, 230686721, 1, 0, 1, 1, 1, 1, 1799523731073, -9223372036854775807, -9223372036854775807, 91, -1542957910, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410230a87c75c395934aa14ac055b12e71d000200c43f94c410492373fc70074d8ee8beefb0f71b5cc881d92438616261633731642d373931612d356466392d623935632d653030353762306239393436925f60c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (230686722, 205783042, 1, 0, 1, 96, 96, 1, 1799523731073, -9223372036854775712, -9223372036854775712, 74, 1497973651, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91986060c410230a87c75c395934aa14ac055b12e71d000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (230948865, 230948865, 1, 0, 1, 1, 1, 1, 1799523731075, -9223372036854775807, -9223372036854775807, 91, 768802769, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410cd0a482f68c956f5ae8a81cbd0db811a000200c43f94c410945404d96de25e826739f226d6882b4781d92438616261633731642d373931612d356466392d623935632d653030353762306239393436926061c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (230948866, 205783042, 1, 0, 1, 97, 97, 1, 1799523731075, -9223372036854775711, -9223372036854775711, 74, 887034339, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91986161c410cd0a482f68c956f5ae8a81cbd0db811a000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (231211009, 231211009, 1, 0, 1, 1, 1, 1, 1799523731077, -9223372036854775807, -9223372036854775807, 91, -615136141, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4103e6e213fae295038a6cb1a54355e6b48000200c43f94c4109d3bec9267c6d53281358b228d88d66081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436926162c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (231211010, 205783042, 1, 0, 1, 98, 98, 1, 1799523731077, -9223372036854775710, -9223372036854775710, 74, -70595677, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91986262c4103e6e213fae295038a6cb1a54355e6b48000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (231473153, 231473153, 1, 0, 1, 1, 1, 1, 1799523731079, -9223372036854775807, -9223372036854775807, 91, 2135103768, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4105e92b66f8bae502e8e5c83a27d7e4dfa000200c43f94c410d3b0f559dfbace8f056ed17990eecf3d81d92438616261633731642d373931612d356466392d623935632d653030353762306239393436926263c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (231473154, 205783042, 1, 0, 1, 99, 99, 1, 1799523731079, -9223372036854775709, -9223372036854775709, 74, -445131146, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91986363c4105e92b66f8bae502e8e5c83a27d7e4dfa000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (231735297, 231735297, 1, 0, 1, 1, 1, 1, 1799523731081, -9223372036854775807, -9223372036854775807, 91, 1223922014, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41010d617c6ec695ce6956628f5dd622ff0000200c43f94c4103aaf33a8842fa9cac7db0285cb039bb181d92438616261633731642d373931612d356466392d623935632d653030353762306239393436926364c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (231735298, 205783042, 1, 0, 1, 100, 100, 1, 1799523731081, -9223372036854775708, -9223372036854775708, 74, -1000543527, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91986464c41010d617c6ec695ce6956628f5dd622ff0000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (231997441, 231997441, 1, 0, 1, 1, 1, 1, 1799523731085, -9223372036854775808, -9223372036854775808, 117, -1308533023, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980001c0000300c46a7b2272656c65617365223a2228312c205b282763656e7473272c295d2c205b5d29222c227374617465223a7b2263656e7473223a3130307d2c2276657273696f6e223a3130302c226c6f675f76657273696f6e223a3130302c22636c69656e745f736571223a3130307dc0');
INSERT INTO landed.landed_log_entries VALUES (232259585, 232259585, 1, 0, 1, 1, 1, 1, 1799523731090, -9223372036854775807, -9223372036854775807, 91, 1243251258, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c4109f43e189f41d5008b70dba2d481b8093000200c43f94c410c8e6c358dea8122d2444e35281715d7081d92438616261633731642d373931612d356466392d623935632d653030353762306239393436926465c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (232259586, 205783042, 1, 0, 1, 101, 101, 1, 1799523731090, -9223372036854775707, -9223372036854775707, 74, -516136427, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91986565c4109f43e189f41d5008b70dba2d481b8093000100c42e7b226e616d65223a226164646564222c226964223a22616e6e222c2264617461223a7b2263656e7473223a317d7dc0');
INSERT INTO landed.landed_log_entries VALUES (232521729, 232521729, 1, 0, 1, 1, 1, 1, 1799523731098, -9223372036854775807, -9223372036854775807, 91, 1306854278, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c410bc1b9f5b6dd9560ea13e5efbe17cd53f000200c43f94c410063d3208ce27f2b8f048eda16c3a10a781d92432643336323266362d333965642d353630652d626333622d343663656564363331663637920001c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (233308161, 232521730, 0, 0, 1, 2, 2, 0, 1799523731104, -9223372036854775808, -9223372036854775808, 0, -952873810, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, NULL);
INSERT INTO landed.landed_log_entries VALUES (238813185, 238813185, 1, 0, 1, 1, 1, 1, 1799523731527, -9223372036854775807, -9223372036854775807, 91, 1034311262, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980101c41057fb9943a6c15e60995cc9b3f92f329f000200c43f94c4102ac52c2d34ac1d8b7545e2b3caa7654481d92433323162313165352d393266622d353139652d623036302d633639326465633737393133920203c0c0c0');
INSERT INTO landed.landed_log_entries VALUES (238813186, 204996610, 1, 0, 1, 3, 3, 1, 1799523731527, -9223372036854775805, -9223372036854775805, 77, 1889514534, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980303c41057fb9943a6c15e60995cc9b3f92f329f000100c4317b226e616d65223a226164646564222c226964223a2267696674222c2264617461223a7b2263656e7473223a3230307d7dc0');
INSERT INTO landed.landed_log_entries VALUES (239075329, 239075329, 1, 0, 1, 1, 1, 1, 1799523731554, -9223372036854775808, -9223372036854775808, 101, -580537918, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980001c410cf51937bf5ee4fd7aff8396f1b6811e0cf000001a2fbf9084e0100c4417b226e616d65223a226164646564222c226964223a2274696c6c222c2264617461223a7b2263656e7473223a317d2c2263616c6c6572223a22757365722c37227dc0');
INSERT INTO landed.landed_log_entries VALUES (239075330, 239075330, 1, 0, 1, 1, 1, 1, 1799523731554, -9223372036854775808, -9223372036854775808, 44, -1837453226, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980001c410cf51937bf5ee4fd7aff8396f1b6811e0000600c410e4d6575f826a4493bdbb009bdef8a35dc0');
INSERT INTO landed.landed_log_entries VALUES (239337473, 239075329, 1, 0, 1, 2, 2, 1, 1799523731565, -9223372036854775808, -9223372036854775808, 101, -235278536, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980002c410e6fa1ab5ac9b4ad39d81bae060de9b9acf000001a2fbf908650100c4417b226e616d65223a226164646564222c226964223a2274696c6c222c2264617461223a7b2263656e7473223a327d2c2263616c6c6572223a22757365722c37227dc0');
INSERT INTO landed.landed_log_entries VALUES (239337474, 239075330, 1, 0, 1, 2, 2, 1, 1799523731565, -9223372036854775808, -9223372036854775808, 44, 1303198683, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL, '\x91980002c410e6fa1ab5ac9b4ad39d81bae060de9b9a000600c41079403452476f4de0b84e8639c54c8680c0');


--
-- Data for Name: landed_log_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006baff6881efcab595fa253020703d69f3c', 201850881, 1, 0, 1, 1, 1, 1, 1799523730390, -240051533, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b2575fd84879659b09f99bfb01e5468a7', 204996609, 1, 0, 1, 1, 1, 1, 1799523730750, 741978568, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006ba4db29c0fd3e51b4a15d5ed821a04c43', 205258753, 1, 0, 1, 1, 1, 1, 1799523730760, -1640654687, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c46a4567b17ba5a928e24823fb00d1bf7127466901c5351baa55d6828da6fb104', 205258755, 1, 0, 1, 1, 1, 1, 1799523730760, -1839387445, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bb541b0af01765f03895f92eda51f86ed', 205520897, 1, 0, 1, 1, 1, 1, 1799523730766, -1761248782, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b2f018eec8b375f7b9cd40394aca19647', 205783041, 1, 0, 1, 1, 1, 1, 1799523730779, -1943555258, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bd4569d9dc0d75e419b466abeeaf2ab47', 206045185, 1, 0, 1, 1, 1, 1, 1799523730785, -522202923, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bfe2e9cff5757574dbc1901d9cb575785', 206307329, 1, 0, 1, 1, 1, 1, 1799523730791, -505419641, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b9f87e109381f53afb471fd1e51c24640', 206569473, 1, 0, 1, 1, 1, 1, 1799523730795, -2142121521, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bab40ca5874a059e4935df69955c0db4f', 206831617, 1, 0, 1, 1, 1, 1, 1799523730799, 2021749525, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b1a1b64aec413559cbb3cb56c6e62e964', 207093761, 1, 0, 1, 1, 1, 1, 1799523730803, -583076274, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c3ce797a117025793b8be171285a450088abac71d791a5df9b95ce0057b0b9946', 205783042, 1, 0, 1, 101, 101, 1, 1799523731090, -37893176, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006be5278f1d614f5b299d213c5435b4ee72', 207355905, 1, 0, 1, 1, 1, 1, 1799523730807, 2115738423, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c46a4567b17ba5a928e24823fb00d1bf7321b11e592fb519eb060c692dec77913', 204996610, 1, 0, 1, 3, 3, 1, 1799523731527, -1678702415, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b2b1f747d340c5e7faec09d339aa0d1e0', 207618049, 1, 0, 1, 1, 1, 1, 1799523730810, -1908807461, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bdab6bde157905cac910c6c51f4f35c12', 207880193, 1, 0, 1, 1, 1, 1, 1799523730813, 1201624947, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b679146776ed85640a9036866de30a25c', 208142337, 1, 0, 1, 1, 1, 1, 1799523730817, -1903150233, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b006f1ec474de5167a4c694a8b5413bbf', 208404481, 1, 0, 1, 1, 1, 1, 1799523730820, 459234864, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bc86b423ae1425d6ea22ac66bf77ec4ca', 208666625, 1, 0, 1, 1, 1, 1, 1799523730823, -2119513371, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bc6aea1d6f5565106b1c05d327f7b444d', 208928769, 1, 0, 1, 1, 1, 1, 1799523730826, -1284872654, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bdef48545d896509e8b20c1b910253971', 209190913, 1, 0, 1, 1, 1, 1, 1799523730829, 1811418328, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b8ea3fddc9c4b52308d7dcf02025bc1c6', 209453057, 1, 0, 1, 1, 1, 1, 1799523730831, -20045691, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b008cc3945b7959168f41af22e44be10b', 209715201, 1, 0, 1, 1, 1, 1, 1799523730834, 786982243, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b0b2dcef65a305df7b51c2a89de67ab11', 209977345, 1, 0, 1, 1, 1, 1, 1799523730837, 1656144307, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b3a6596746c605b678c9a06b2e4b7d01d', 210239489, 1, 0, 1, 1, 1, 1, 1799523730839, -359338237, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b91a5a39ddd715cf4bed41ccedaf061ef', 210501633, 1, 0, 1, 1, 1, 1, 1799523730842, 847729071, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bafd3b49b3ea8510cadab727f5a7a7e9d', 210763777, 1, 0, 1, 1, 1, 1, 1799523730844, 802788601, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006beac5332a4fdc5b7e8d17f9c8e053cb74', 211025921, 1, 0, 1, 1, 1, 1, 1799523730847, -2084738198, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b6fa462b578775cae9708f6d6d0cc04d8', 211288065, 1, 0, 1, 1, 1, 1, 1799523730849, -99490937, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b8f8b340a69a95ae6acaef8d6cbbbd1f7', 211550209, 1, 0, 1, 1, 1, 1, 1799523730853, 2062108373, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b5091456f907a5d58b67dd8e310b7722c', 211812353, 1, 0, 1, 1, 1, 1, 1799523730856, -125097043, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bfcaf06e870f950d3ae8ad4385bbbb5c6', 212074497, 1, 0, 1, 1, 1, 1, 1799523730861, 178728890, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bda61645d710958a2819b9889f74ab436', 212336641, 1, 0, 1, 1, 1, 1, 1799523730865, 132819082, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b62d2d5820bef5cbda1bd8adbd0328c2e', 212598785, 1, 0, 1, 1, 1, 1, 1799523730870, -32198369, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b169a7a4be65355958c7a1f4172dc0574', 212860929, 1, 0, 1, 1, 1, 1, 1799523730874, -1302079557, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bd425ae1f82ab5d328089544ce79895d2', 213123073, 1, 0, 1, 1, 1, 1, 1799523730878, -1959676008, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b5f51cc51cba95eaca90a469d6c432ca0', 213385217, 1, 0, 1, 1, 1, 1, 1799523730881, -548059047, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b1e3d271fd5015f4fb565bf35ab598bde', 213647361, 1, 0, 1, 1, 1, 1, 1799523730885, 164381017, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bedecef7624bf5bafb49b091f6ffb8329', 213909505, 1, 0, 1, 1, 1, 1, 1799523730888, 1114606722, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006baf9969f2152351d788b40d6381683748', 214171649, 1, 0, 1, 1, 1, 1, 1799523730893, -715482509, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b546255e55e935f5d9191aa756a9753a0', 214433793, 1, 0, 1, 1, 1, 1, 1799523730897, 1478441917, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b7381cd1db6b3514582d676345b705838', 214695937, 1, 0, 1, 1, 1, 1, 1799523730900, -1589066062, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b7a84440de24250ff96f350cee8ecafc7', 214958081, 1, 0, 1, 1, 1, 1, 1799523730904, -256598839, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b6c7fe847aa775e5187373b95f3215a8b', 215220225, 1, 0, 1, 1, 1, 1, 1799523730908, -193636482, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b4e9964519c375231a7a1f61d43b188f0', 215482369, 1, 0, 1, 1, 1, 1, 1799523730912, -1334474100, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b2179e0c0ac35580bb0ff5ee1548f8fbe', 215744513, 1, 0, 1, 1, 1, 1, 1799523730915, 1098154340, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b44a662b2467353699d505469fac7a3fe', 216006657, 1, 0, 1, 1, 1, 1, 1799523730918, 690288533, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006ba540622823af5c4ca216ebf0481d12fe', 216268801, 1, 0, 1, 1, 1, 1, 1799523730920, 1647964736, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b55d409ea271b596c8e79fe5a2b6cf785', 216530945, 1, 0, 1, 1, 1, 1, 1799523730923, 2140088437, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b050666b7e6be5786a7318d006d340e40', 216793089, 1, 0, 1, 1, 1, 1, 1799523730925, -1178065, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b642cc9ee8d8052d58291314517e7b097', 217055233, 1, 0, 1, 1, 1, 1, 1799523730928, 617969336, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b1f8b8586db0f5f839c1c79124bb7b5e7', 217317377, 1, 0, 1, 1, 1, 1, 1799523730931, 1936976949, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006ba6a431824c9d5e648b8e0d42d970dc7f', 217579521, 1, 0, 1, 1, 1, 1, 1799523730933, -792387551, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bdf63f80b7ab75650b0d3bcc7887ae479', 217841665, 1, 0, 1, 1, 1, 1, 1799523730935, -1215317241, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b665baa4f0d9d575bb3575af73ee39a95', 218103809, 1, 0, 1, 1, 1, 1, 1799523730940, -1436655177, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bcd214b76282258a8b1316818ccad1443', 218365953, 1, 0, 1, 1, 1, 1, 1799523730943, -1165268270, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bc8eed27549c35570b4b2e0f5903be9c4', 218628097, 1, 0, 1, 1, 1, 1, 1799523730946, -1048366333, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b0ea015ebfdeb5eef8850e4326a0f818f', 218890241, 1, 0, 1, 1, 1, 1, 1799523730949, -444448737, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bda4371b313e954beac12b1d4c319b841', 219152385, 1, 0, 1, 1, 1, 1, 1799523730951, 1806946861, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b46258d9b0f4a53459f68292d5e033bec', 219414529, 1, 0, 1, 1, 1, 1, 1799523730953, 621933913, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b95c7b931a3095ab1af2571f366acfdb9', 219676673, 1, 0, 1, 1, 1, 1, 1799523730956, -1826188033, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b54e1e92a48c2518b806d9a0909d0e90e', 219938817, 1, 0, 1, 1, 1, 1, 1799523730959, 1154256743, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bfca839bee5f75d71bc073080d8d7080f', 220200961, 1, 0, 1, 1, 1, 1, 1799523730963, -338384618, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bf7a7699249415b53958929868b797a2d', 220463105, 1, 0, 1, 1, 1, 1, 1799523730967, -1066599244, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b111fd388772a5b3eacd9066f16a24130', 220725249, 1, 0, 1, 1, 1, 1, 1799523730971, 1863218963, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006be9c2d84492285d7fa3cc27037c78e6b0', 220987393, 1, 0, 1, 1, 1, 1, 1799523730974, -1648606626, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b085df497d69e55719e56a4b0da4b699d', 221249537, 1, 0, 1, 1, 1, 1, 1799523730977, -1038366191, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b6f649509c2c154bc97f292d9360cc356', 221511681, 1, 0, 1, 1, 1, 1, 1799523730980, 818857431, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bbbfb8a64a4e2540183d838c5d9ae0141', 221773825, 1, 0, 1, 1, 1, 1, 1799523730984, -1155840978, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bef74b7884ffe5039b550ecd97a4c1d7d', 222035969, 1, 0, 1, 1, 1, 1, 1799523730987, 175148420, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b0c01e73eda145c0f9cfe42f5be26465a', 222298113, 1, 0, 1, 1, 1, 1, 1799523730990, 663439189, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b037e70548656574b86e9cd0b5fb2b58b', 222560257, 1, 0, 1, 1, 1, 1, 1799523730994, 118171605, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b4e5b7e47a0c75988b6d04881cc210cbe', 222822401, 1, 0, 1, 1, 1, 1, 1799523730997, -1825398593, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b407e4d49dfc55b908974f165b1a814d3', 223084545, 1, 0, 1, 1, 1, 1, 1799523731000, 1960036310, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b84b6364156f552a485d971e026458f6b', 223346689, 1, 0, 1, 1, 1, 1, 1799523731004, -1821229340, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b1ff6d194bd7e5f979164536cf381c228', 223608833, 1, 0, 1, 1, 1, 1, 1799523731007, 1845981679, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b58ce46c63e745afc93d5aeea0f7e130b', 223870977, 1, 0, 1, 1, 1, 1, 1799523731010, -1701300809, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b77228ff4908b54df84e81b3bf5bc79e3', 224133121, 1, 0, 1, 1, 1, 1, 1799523731013, -312491371, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b128678251185572dad8beb5b0d24f9bc', 224395265, 1, 0, 1, 1, 1, 1, 1799523731015, 1227305708, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b564faf194785558ca71e3d4f64740de8', 224657409, 1, 0, 1, 1, 1, 1, 1799523731018, 1701895343, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bafbdb8f6fb8055768af9891ae0728a40', 224919553, 1, 0, 1, 1, 1, 1, 1799523731020, -1696895865, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b6e88ba828b6954088f54f8acfc187307', 225181697, 1, 0, 1, 1, 1, 1, 1799523731023, -1705412006, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b238684d6463c5951a8355e8c55d13a40', 225443841, 1, 0, 1, 1, 1, 1, 1799523731025, -1061989874, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006ba97f290df12951eb969020de4fddae13', 225705985, 1, 0, 1, 1, 1, 1, 1799523731027, 1947014393, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006be45843e9b19b56e19f2c093f69f325fc', 225968129, 1, 0, 1, 1, 1, 1, 1799523731030, 1850699120, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b14e3365ff8235ef3bb190b23a941ccb7', 226230273, 1, 0, 1, 1, 1, 1, 1799523731032, -1573792270, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bf27b96fd17005c6595871237860baa89', 226492417, 1, 0, 1, 1, 1, 1, 1799523731034, 1334016558, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bf0988c650e205162bab8a1f22766d8a2', 226754561, 1, 0, 1, 1, 1, 1, 1799523731036, -136145718, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b3e0f65c913b65ebf979d97d48651e450', 227016705, 1, 0, 1, 1, 1, 1, 1799523731038, -1565252824, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b16b4293452355cfdb33cba6ab9985e1d', 227278849, 1, 0, 1, 1, 1, 1, 1799523731041, 480899099, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bb2e760a12bb45ceeacb84df86df5e646', 227540993, 1, 0, 1, 1, 1, 1, 1799523731043, -2070505084, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006ba8287aeecf655f26b5b85fe05712ded0', 227803137, 1, 0, 1, 1, 1, 1, 1799523731045, 431007209, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bab6a05e5697957ba96b99345e721745b', 228065281, 1, 0, 1, 1, 1, 1, 1799523731048, 259218924, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b57042ef49d535a44bf4b56bac727af55', 228327425, 1, 0, 1, 1, 1, 1, 1799523731051, -882648482, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bf4c7554cf6fc58268edbdce24a535ae7', 228589569, 1, 0, 1, 1, 1, 1, 1799523731053, 1469533658, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b33ea184e071455aea2106d5eff4dda5d', 228851713, 1, 0, 1, 1, 1, 1, 1799523731056, 2003251351, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b7c43c2f17151578a85121b99047c49bb', 229113857, 1, 0, 1, 1, 1, 1, 1799523731058, -1799360256, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b4aeab819f92e585fb6005f1fe217bc6b', 229376001, 1, 0, 1, 1, 1, 1, 1799523731061, -1013080567, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b3e80fb43edf45463b721d0d0dcf10b19', 229638145, 1, 0, 1, 1, 1, 1, 1799523731064, 98773764, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bbbf3ecaaf01751fbba3ec4f464067ce8', 229900289, 1, 0, 1, 1, 1, 1, 1799523731066, -780482689, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bcb4a910f6acc5fb39f0eff7b7a2f7645', 230162433, 1, 0, 1, 1, 1, 1, 1799523731068, 1192526518, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bb562eb6c614d56b385e23865f89d85f5', 230424577, 1, 0, 1, 1, 1, 1, 1799523731070, -35263152, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b230a87c75c395934aa14ac055b12e71d', 230686721, 1, 0, 1, 1, 1, 1, 1799523731073, -344261381, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bcd0a482f68c956f5ae8a81cbd0db811a', 230948865, 1, 0, 1, 1, 1, 1, 1799523731075, -749822905, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b3e6e213fae295038a6cb1a54355e6b48', 231211009, 1, 0, 1, 1, 1, 1, 1799523731077, 1656803624, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b5e92b66f8bae502e8e5c83a27d7e4dfa', 231473153, 1, 0, 1, 1, 1, 1, 1799523731079, -122684747, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b10d617c6ec695ce6956628f5dd622ff0', 231735297, 1, 0, 1, 1, 1, 1, 1799523731081, 937050756, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b8abac71d791a5df9b95ce0057b0b9946', 231997441, 1, 0, 1, 1, 1, 1, 1799523731085, -688999503, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b9f43e189f41d5008b70dba2d481b8093', 232259585, 1, 0, 1, 1, 1, 1, 1799523731090, -1675236940, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006bbc1b9f5b6dd9560ea13e5efbe17cd53f', 232521729, 1, 0, 1, 1, 1, 1, 1799523731098, 713076987, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c3ce797a117025793b8be171285a450082d3622f639ed560ebc3b46ceed631f67', 232521730, 2, 0, 1, 2, 2, 1, 1799523731104, 1071666443, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b57fb9943a6c15e60995cc9b3f92f329f', 238813185, 1, 0, 1, 1, 1, 1, 1799523731527, 497217212, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c46a4567b17ba5a928e24823fb00d1bf7246224355a5a59509925ea1144ca59e6', 239075329, 1, 0, 1, 2, 2, 1, 1799523731565, -1142019958, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);
INSERT INTO landed.landed_log_heads VALUES ('\x2180eed055635d61bba6e55f6f9a5c0c6c616e6465644000800000000000006b0152b4e53c665b87b25316b504d45522', 239075330, 1, 0, 1, 2, 2, 1, 1799523731565, 195032683, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', NULL);


--
-- Data for Name: landed_log_sequences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_log_sequences VALUES (204996609, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 299289478);
INSERT INTO landed.landed_log_sequences VALUES (205258753, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -531282010);
INSERT INTO landed.landed_log_sequences VALUES (205258755, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -661632333);
INSERT INTO landed.landed_log_sequences VALUES (205520897, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1605015608);
INSERT INTO landed.landed_log_sequences VALUES (205783041, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1373039592);
INSERT INTO landed.landed_log_sequences VALUES (206045185, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1742505527);
INSERT INTO landed.landed_log_sequences VALUES (217579521, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 949277021);
INSERT INTO landed.landed_log_sequences VALUES (206307329, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1772156393);
INSERT INTO landed.landed_log_sequences VALUES (206569473, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -793158710);
INSERT INTO landed.landed_log_sequences VALUES (217841665, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -921215619);
INSERT INTO landed.landed_log_sequences VALUES (206831617, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 557504490);
INSERT INTO landed.landed_log_sequences VALUES (207093761, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -389069365);
INSERT INTO landed.landed_log_sequences VALUES (218103809, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -611104603);
INSERT INTO landed.landed_log_sequences VALUES (207355905, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 424462827);
INSERT INTO landed.landed_log_sequences VALUES (207618049, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1099767756);
INSERT INTO landed.landed_log_sequences VALUES (218365953, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 705741957);
INSERT INTO landed.landed_log_sequences VALUES (207880193, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1341221908);
INSERT INTO landed.landed_log_sequences VALUES (208142337, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 2046493133);
INSERT INTO landed.landed_log_sequences VALUES (218628097, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -471509340);
INSERT INTO landed.landed_log_sequences VALUES (208404481, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -2005365267);
INSERT INTO landed.landed_log_sequences VALUES (208666625, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 828449742);
INSERT INTO landed.landed_log_sequences VALUES (218890241, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 308730500);
INSERT INTO landed.landed_log_sequences VALUES (208928769, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1058885650);
INSERT INTO landed.landed_log_sequences VALUES (209190913, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 152518095);
INSERT INTO landed.landed_log_sequences VALUES (219152385, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1417710425);
INSERT INTO landed.landed_log_sequences VALUES (209453057, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -124472849);
INSERT INTO landed.landed_log_sequences VALUES (209715201, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1994949357);
INSERT INTO landed.landed_log_sequences VALUES (219414529, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1526528135);
INSERT INTO landed.landed_log_sequences VALUES (209977345, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 2023026995);
INSERT INTO landed.landed_log_sequences VALUES (210239489, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1319017710);
INSERT INTO landed.landed_log_sequences VALUES (219676673, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1828099418);
INSERT INTO landed.landed_log_sequences VALUES (210501633, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1088614194);
INSERT INTO landed.landed_log_sequences VALUES (210763777, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -100974319);
INSERT INTO landed.landed_log_sequences VALUES (219938817, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1653270150);
INSERT INTO landed.landed_log_sequences VALUES (211025921, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 142134577);
INSERT INTO landed.landed_log_sequences VALUES (205783042, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775707, -865579754);
INSERT INTO landed.landed_log_sequences VALUES (211288065, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1047699696);
INSERT INTO landed.landed_log_sequences VALUES (220200961, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 978006177);
INSERT INTO landed.landed_log_sequences VALUES (211550209, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 806277936);
INSERT INTO landed.landed_log_sequences VALUES (204996610, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775805, -1695759292);
INSERT INTO landed.landed_log_sequences VALUES (211812353, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1758397719);
INSERT INTO landed.landed_log_sequences VALUES (220463105, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -876036991);
INSERT INTO landed.landed_log_sequences VALUES (212074497, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1723037385);
INSERT INTO landed.landed_log_sequences VALUES (212336641, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1354308374);
INSERT INTO landed.landed_log_sequences VALUES (220725249, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 37564064);
INSERT INTO landed.landed_log_sequences VALUES (212598785, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1589995722);
INSERT INTO landed.landed_log_sequences VALUES (212860929, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 404961557);
INSERT INTO landed.landed_log_sequences VALUES (220987393, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -205610368);
INSERT INTO landed.landed_log_sequences VALUES (213123073, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -375343819);
INSERT INTO landed.landed_log_sequences VALUES (213385217, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 542451476);
INSERT INTO landed.landed_log_sequences VALUES (221249537, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1252461731);
INSERT INTO landed.landed_log_sequences VALUES (213647361, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -774460620);
INSERT INTO landed.landed_log_sequences VALUES (213909505, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1848210598);
INSERT INTO landed.landed_log_sequences VALUES (221511681, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1155235709);
INSERT INTO landed.landed_log_sequences VALUES (214171649, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1616185210);
INSERT INTO landed.landed_log_sequences VALUES (214433793, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1449093797);
INSERT INTO landed.landed_log_sequences VALUES (221773825, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1926304418);
INSERT INTO landed.landed_log_sequences VALUES (214695937, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1478695291);
INSERT INTO landed.landed_log_sequences VALUES (214958081, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -516245672);
INSERT INTO landed.landed_log_sequences VALUES (222035969, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -2091737470);
INSERT INTO landed.landed_log_sequences VALUES (215220225, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 280574840);
INSERT INTO landed.landed_log_sequences VALUES (215482369, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -649287335);
INSERT INTO landed.landed_log_sequences VALUES (222298113, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1017987348);
INSERT INTO landed.landed_log_sequences VALUES (215744513, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 684664185);
INSERT INTO landed.landed_log_sequences VALUES (216006657, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1880027998);
INSERT INTO landed.landed_log_sequences VALUES (222560257, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 852570828);
INSERT INTO landed.landed_log_sequences VALUES (216268801, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -2121433218);
INSERT INTO landed.landed_log_sequences VALUES (216530945, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1215884639);
INSERT INTO landed.landed_log_sequences VALUES (222822401, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -81485587);
INSERT INTO landed.landed_log_sequences VALUES (216793089, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1174707841);
INSERT INTO landed.landed_log_sequences VALUES (217055233, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 14864220);
INSERT INTO landed.landed_log_sequences VALUES (223084545, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 178728141);
INSERT INTO landed.landed_log_sequences VALUES (217317377, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -245283972);
INSERT INTO landed.landed_log_sequences VALUES (223346689, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1279360274);
INSERT INTO landed.landed_log_sequences VALUES (223608833, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1111297742);
INSERT INTO landed.landed_log_sequences VALUES (223870977, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1949786897);
INSERT INTO landed.landed_log_sequences VALUES (224133121, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 2051739855);
INSERT INTO landed.landed_log_sequences VALUES (224395265, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 579520232);
INSERT INTO landed.landed_log_sequences VALUES (224657409, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -754365752);
INSERT INTO landed.landed_log_sequences VALUES (224919553, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 452778217);
INSERT INTO landed.landed_log_sequences VALUES (225181697, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -343976759);
INSERT INTO landed.landed_log_sequences VALUES (225443841, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1382480618);
INSERT INTO landed.landed_log_sequences VALUES (225705985, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1545242934);
INSERT INTO landed.landed_log_sequences VALUES (225968129, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1779492075);
INSERT INTO landed.landed_log_sequences VALUES (226230273, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1684838197);
INSERT INTO landed.landed_log_sequences VALUES (226492417, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -368008137);
INSERT INTO landed.landed_log_sequences VALUES (226754561, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 462628887);
INSERT INTO landed.landed_log_sequences VALUES (227016705, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -765019594);
INSERT INTO landed.landed_log_sequences VALUES (227278849, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 602224150);
INSERT INTO landed.landed_log_sequences VALUES (227540993, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1694721995);
INSERT INTO landed.landed_log_sequences VALUES (227803137, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1803490325);
INSERT INTO landed.landed_log_sequences VALUES (228065281, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1567979980);
INSERT INTO landed.landed_log_sequences VALUES (228327425, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1393101332);
INSERT INTO landed.landed_log_sequences VALUES (228589569, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 197712947);
INSERT INTO landed.landed_log_sequences VALUES (228851713, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -95727597);
INSERT INTO landed.landed_log_sequences VALUES (229113857, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 868139570);
INSERT INTO landed.landed_log_sequences VALUES (229376001, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1036169710);
INSERT INTO landed.landed_log_sequences VALUES (229638145, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 2066014257);
INSERT INTO landed.landed_log_sequences VALUES (229900289, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1968739311);
INSERT INTO landed.landed_log_sequences VALUES (230162433, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1129512496);
INSERT INTO landed.landed_log_sequences VALUES (230424577, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1294896624);
INSERT INTO landed.landed_log_sequences VALUES (230686721, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -221162882);
INSERT INTO landed.landed_log_sequences VALUES (230948865, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 55762526);
INSERT INTO landed.landed_log_sequences VALUES (231211009, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -895005569);
INSERT INTO landed.landed_log_sequences VALUES (231473153, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 992264287);
INSERT INTO landed.landed_log_sequences VALUES (231735297, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -2109903236);
INSERT INTO landed.landed_log_sequences VALUES (232259585, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -1169461123);
INSERT INTO landed.landed_log_sequences VALUES (232521729, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 1271463005);
INSERT INTO landed.landed_log_sequences VALUES (232521730, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, -2099776286);
INSERT INTO landed.landed_log_sequences VALUES (238813185, '2180eed0-5563-5d61-bba6-e55f6f9a5c0c', -9223372036854775807, 643495406);


--
-- Data for Name: landed_markers; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '4fc8a48151aaf9e26f8e9ae78678ca6c0c33390829dd38ae9c3ae7b4b21a38e0');
INSERT INTO landed.landed_meta VALUES ('digest_key', '10e1eb3f2dfb55bdb175c159934382e3736ec946419544206f35a03122b4d0e2');
INSERT INTO landed.landed_meta VALUES ('app_name', 'cards');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', 'ba9aa822c99e9b71c4cbf8a1e93a32350509ecf212798da3b4b59f1a1b44ae54');
INSERT INTO landed.landed_meta VALUES ('release', '{"aggregate card":{"module":"tests.db.releases.v0_1_0.cards","role":"aggregate"},"aggregate points":{"module":"tests.db.releases.v0_1_0.cards","role":"aggregate"},"handler aggregates.handle/card.added":{"module":"tests.db.releases.v0_1_0.cards","role":"event/aggregates/card.added"},"option tenants":{"key":"off"},"source aggregates":{"module":"tests.db.releases.v0_1_0.cards","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/bc2ef2038b684d5da15479794d1696c6', '');
INSERT INTO landed.landed_meta VALUES ('retried by/37a8eec1ce19687d132fe29051dca629', '9d8ffd62211bb3c2dac0baa714ff1d8d 0');
INSERT INTO landed.landed_meta VALUES ('feed_cursor/aggregates', '{"log":["93c14a34-fa6b-4930-976c-63cf24941aa9",0],"after":233308161,"newest_ms":1799523731098,"begun":[0,0]}');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1799523731488597');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-09 19:42:10.136394+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-09 19:42:10.136394+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-09 19:42:10.136394+00');
INSERT INTO landed.landed_migrations VALUES ('core', 4, 4, '2027-01-09 19:42:10.136394+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_order_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_heads VALUES ('source:aggregates', 'b4fbfb8303f61b89a3d773d49989f3e1', 2, NULL, NULL, NULL);
INSERT INTO landed.landed_order_heads VALUES ('source:aggregates', 'c4bd8980347d15d7e11ba2d345b26002', 1, NULL, NULL, NULL);


--
-- Data for Name: landed_page_groups; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_projection_cursors; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_projection_cursors VALUES ('balances', 4, '{"log":["93c14a34-fa6b-4930-976c-63cf24941aa9",0],"version":1,"after":233308161,"anchor":[205258755,"2180eed055635d61bba6e55f6f9a5c0c46a4567b17ba5a928e24823fb00d1bf7127466901c5351baa55d6828da6fb104/1/1@1799523730760"],"handled":{"card.added":"46a4567b-17ba-5a92-8e24-823fb00d1bf7"},"skipped":["3ce797a1-1702-5793-b8be-171285a45008"],"events":3,"events_before":0}', NULL, 1799523731150620);


--
-- Data for Name: landed_projection_versions; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_projection_versions VALUES ('balances', '\x2180eed055635d61bba6e55f6f9a5c0c46a4567b17ba5a928e24823fb00d1bf7321b11e592fb519eb060c692dec77913', 2, 'gift', NULL);
INSERT INTO landed.landed_projection_versions VALUES ('balances', '\x2180eed055635d61bba6e55f6f9a5c0c46a4567b17ba5a928e24823fb00d1bf7127466901c5351baa55d6828da6fb104', 1, 'other', NULL);


--
-- Data for Name: landed_quarantine; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a2fbf9-06ef-7184-8906-8736ce81a664', 'aggregates', '\x0bd68ea2f352c94658036fd391f17f64a68cb9159e4d093cd84d7e226759cd7e', 'aggregates', 'dc13a2c5-afb0-5e4d-9ff3-dc21b1058bf6', 'field', 'card.added', NULL, 'card/gift', 1799523730750000, NULL, 1799523731188183, 'jcs-1', '\x27d52b85df14fd130174ee33c03d28c522f33d161ab68a775154a3781b53852a', 71, 'application/json', 'log', 'log:93c14a34-fa6b-4930-976c-63cf24941aa9', 'verified', 'log', '204996610', 'accepted', NULL, 'live', NULL, NULL, 1799523731329587, 0, '{}', '\x7b226576656e74223a7b226e616d65223a226164646564222c226964223a2267696674222c2264617461223a7b2263656e7473223a3530307d7d2c2276657273696f6e223a317d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a2fbf9-06ef-7184-8906-e35e0af7b337', 'aggregates', '\x9fd36daf8f0f76550b75d7afca2fc25086c8fcf1ab782e4397d3993760980088', 'aggregates', 'e750e214-6303-58e3-a219-1a9d03240cb0', 'field', 'card.added', NULL, 'card/other', 1799523730760000, NULL, 1799523731188220, 'jcs-1', '\xb2fedc1a0945888c817c401aa1cba130c8166444a59a7aac368850d6c0164645', 72, 'application/json', 'log', 'log:93c14a34-fa6b-4930-976c-63cf24941aa9', 'verified', 'log', '205258755', 'accepted', NULL, 'live', NULL, NULL, 1799523731329853, 0, '{}', '\x7b226576656e74223a7b226e616d65223a226164646564222c226964223a226f74686572222c2264617461223a7b2263656e7473223a3130307d7d2c2276657273696f6e223a317d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a2fbf9-06ef-7184-8906-dbb3248f62ff', 'aggregates', '\x5ac8ed4feb9cb21ffb7d6bfa90c9e5e8c08116544439270bc59106c79a65b7be', 'aggregates', 'cd642acc-e6d7-5e2c-a193-720ac3e69fd9', 'field', 'card.added', NULL, 'card/gift', 1799523730760000, NULL, 1799523731187843, 'jcs-1', '\x0fb5fe6f6de84ce6f73c377ac54e8a830dfd646c7ee602328db6d3ac72b7d155', 72, 'application/json', 'log', 'log:93c14a34-fa6b-4930-976c-63cf24941aa9', 'verified', 'log', '205258754', 'accepted', NULL, 'live', NULL, NULL, 1799523731508210, 0, '{}', '\x7b226576656e74223a7b226e616d65223a226164646564222c226964223a2267696674222c2264617461223a7b2263656e7473223a2d3130307d7d2c2276657273696f6e223a327d', false, NULL);


--
-- Data for Name: landed_reconciliations; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_replays; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_schema; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-09 19:42:10.354633+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_stats VALUES (0, 'aggregates.handle/card.added', 0, 'handler', 'succeeded', 5, 1, 3679);
INSERT INTO landed.landed_stats VALUES (0, 'aggregates.handle/card.added', 0, 'handler', 'succeeded', 25, 2, 22015);
INSERT INTO landed.landed_stats VALUES (60, '', 1799523720000000, 'handler', 'succeeded', 0, 3, 25694);
INSERT INTO landed.landed_stats VALUES (60, 'aggregates.handle/card.added', 1799523720000000, 'handler', 'succeeded', 0, 3, 25694);
INSERT INTO landed.landed_stats VALUES (3600, '', 1799521200000000, 'handler', 'succeeded', 0, 3, 25694);
INSERT INTO landed.landed_stats VALUES (3600, 'aggregates.handle/card.added', 1799521200000000, 'handler', 'succeeded', 0, 3, 25694);


--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_workers; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: handled; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.handled VALUES ('gift 1: 500');
INSERT INTO public.handled VALUES ('other 1: 100');
INSERT INTO public.handled VALUES ('gift 2: -100');


--
-- Data for Name: projected; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.projected VALUES ('gift 1: 500');
INSERT INTO public.projected VALUES ('gift 2: -100');
INSERT INTO public.projected VALUES ('other 1: 100');


--
-- Name: landed_alerts landed_alerts_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_alerts
    ADD CONSTRAINT landed_alerts_pkey PRIMARY KEY (group_id, cause);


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
-- Name: landed_flow_calls landed_flow_calls_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_flow_calls
    ADD CONSTRAINT landed_flow_calls_pkey PRIMARY KEY (flow_id, "position", ordinal);


--
-- Name: landed_flow_signals landed_flow_signals_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_flow_signals
    ADD CONSTRAINT landed_flow_signals_pkey PRIMARY KEY (flow_id, name);


--
-- Name: landed_flow_steps landed_flow_steps_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_flow_steps
    ADD CONSTRAINT landed_flow_steps_pkey PRIMARY KEY (flow_id, "position");


--
-- Name: landed_flows landed_flows_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_flows
    ADD CONSTRAINT landed_flows_pkey PRIMARY KEY (flow_id);


--
-- Name: landed_functions landed_functions_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_functions
    ADD CONSTRAINT landed_functions_pkey PRIMARY KEY (topic, function);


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
-- Name: landed_page_groups landed_page_groups_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_page_groups
    ADD CONSTRAINT landed_page_groups_pkey PRIMARY KEY (group_id);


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
-- Name: landed_workers landed_workers_pkey; Type: CONSTRAINT; Schema: landed; Owner: -
--

ALTER TABLE ONLY landed.landed_workers
    ADD CONSTRAINT landed_workers_pkey PRIMARY KEY (worker_id);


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
-- Name: landed_effects_in_order; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_effects_in_order ON landed.landed_effects USING btree (order_domain, order_key, version) WHERE ((state <> ALL (ARRAY['confirmed'::text, 'rejected'::text, 'fenced'::text, 'cancelled'::text])) OR (reason = 'holds_order'::text));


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
-- Name: landed_flow_calls_target; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flow_calls_target ON landed.landed_flow_calls USING btree (target_id);


--
-- Name: landed_flows_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flows_activity ON landed.landed_flows USING btree (function, state, finished_at, flow_id);


--
-- Name: landed_flows_cause_digest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flows_cause_digest ON landed.landed_flows USING btree (cause_digest) WHERE (cause_digest IS NOT NULL);


--
-- Name: landed_flows_finished; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flows_finished ON landed.landed_flows USING btree (finished_at) WHERE (finished_at IS NOT NULL);


--
-- Name: landed_flows_key; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flows_key ON landed.landed_flows USING btree (key);


--
-- Name: landed_flows_running; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flows_running ON landed.landed_flows USING btree (function, created_at) WHERE (state = 'running'::text);


--
-- Name: landed_flows_tenant_activity; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flows_tenant_activity ON landed.landed_flows USING btree (tenant, function, state, finished_at, flow_id) WHERE (tenant IS NOT NULL);


--
-- Name: landed_flows_tenant_running; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_flows_tenant_running ON landed.landed_flows USING btree (tenant, function, created_at, flow_id) WHERE ((tenant IS NOT NULL) AND (state = 'running'::text));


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
-- Name: landed_page_groups_oldest; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_page_groups_oldest ON landed.landed_page_groups USING btree (locked_at);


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
-- Name: landed_tasks_started; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_started ON landed.landed_tasks USING btree (run_started_at) WHERE is_started;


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


