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
    queues text NOT NULL,
    functions text DEFAULT '[]'::text NOT NULL,
    has_stopped boolean DEFAULT false NOT NULL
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

INSERT INTO landed.landed_alerts VALUES ('2da030e6af75767', '7f6e9ebea895', 1797508800000477, 1797508800000477, 1797508800000476, true);
INSERT INTO landed.landed_alerts VALUES ('fb057ea8b774627', 'ac0512ca44ca', 1797508800000506, 1797508800000506, 1797508800000505, true);
INSERT INTO landed.landed_alerts VALUES ('2d70bd5ea25e308', '359db996f9af', 1797508800000618, 1797508800000618, 1797508800000617, true);
INSERT INTO landed.landed_alerts VALUES ('96bbcbda158f3d3', '207d334d84c2', 1797508800000673, 1797508800000673, 1797508800000672, true);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8224-f5ab46adacbe', 1, 1797508800000182, 1797508800000186, 'vm/32003/6dc655', 'success', NULL, '201', '\x950cda1464cc9c9e97d7b498254b65b948733f1b0b222dcf9c1d1ea62e5c6977', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-7387-822b-9939f412b56b');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8225-f0d15f4a0538', 1, 1797508800000213, 1797508800000216, 'vm/32003/6dc655', 'success', NULL, '201', '\x091af2baef57d47902f21df300e394d84c1bdf028d001ec581f4e66e4e051895', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-7387-822e-65f8950c1362');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8240-8eb1eeacc5a4', 1, 1797508800000563, 1797508800000566, 'vm/32003/6dc655', 'rejected', 'POST /charge', '402', '\x08b7e34cab526cc32f3be0d98078560501da6d706cc76b8a5ad5283990efc06a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-7387-8247-7f98ac1668b4');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8245-137e93119078', 1, 1797508800000579, 1797508800000582, 'vm/32003/6dc655', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-7387-8249-1902986eea16');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8244-6a9788c96a1c', 1, 1797508800000604, 1797508800000607, 'vm/32003/6dc655', 'ambiguous', 'POST /label', NULL, NULL, 'ReadError: The response was lost.', 'Traceback (most recent call last):
  File "/app/tests/db/releases/v0_1_0/shop.py", line 145, in label
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 429, in _respond
  File "/app/tests/db/releases/write.py", line 70, in respond
httpx.ReadError: The response was lost.
', NULL, NULL, '\x75765e02c2e32605db9cc43387b96670e28512ac5eec9a867e9d3658dbc2fc07', NULL, 'write.py:70', false, NULL, '01a283df-9e00-7387-824a-efcc7127c703');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8242-4547f68a34e2', 1, 1797508800000666, 1797508800000669, 'vm/32003/6dc655', 'rejected', 'POST /charge', '404', '\x08b7e34cab526cc32f3be0d98078560501da6d706cc76b8a5ad5283990efc06a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-7387-824e-768d89dff27e');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8242-54cfc1f31759', 1, 1797508800000736, 1797508800000739, 'vm/32003/6dc655', 'ambiguous', 'POST /charge', NULL, NULL, 'ReadError: The response was lost.', 'Traceback (most recent call last):
  File "/app/tests/db/releases/v0_1_0/shop.py", line 136, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 429, in _respond
  File "/app/tests/db/releases/write.py", line 70, in respond
httpx.ReadError: The response was lost.
', NULL, NULL, '\x04fabfb08b0d9f6ef49adba12d241cf8aec0bc3caaae462035f54286654885fc', NULL, 'write.py:70', false, NULL, '01a283df-9e00-7387-8254-7447f77b043e');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8243-96006d64171c', 1, 1797508800000797, 1797508800000800, 'vm/32003/6dc655', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-7387-8259-fb8896d68f40');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7387-8266-71f2a83e6d8c', 1, 1797508800000908, 1797508800000915, 'vm/32003/6dc655', 'failed', NULL, NULL, NULL, 'ZeroDivisionError: ', 'Traceback (most recent call last):
  File "/app/tests/db/releases/v0_1_0/shop.py", line 105, in pack
ZeroDivisionError
', NULL, NULL, NULL, NULL, NULL, false, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-73f3-b019-a3cb366fc3ab', 1, 1797508800001059, NULL, 'vm/32003/6dc655', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e01-73f3-b01a-26e8ea3ed47f');


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2fbf9-11ff-7247-acb9-f39e3b5aa7f8', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799523734016880);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2fbf9-1201-779c-8a0f-429d8c5c2446', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799523734018047);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2fbf9-1202-71ad-9c66-3ec1729cbab8', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799523734019298);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8224-f5ab46adacbe', 'local', '01a283df-9e00-7387-8224-d50914ad6b9b', NULL, 1797508800000086, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8225-f0d15f4a0538', 'local', '01a283df-9e00-7387-8225-51dbb6e8545f', NULL, 1797508800000089, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8240-8eb1eeacc5a4', 'local', '01a283df-9e00-7387-823f-a32affe23ae5', NULL, 1797508800000521, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8242-4547f68a34e2', 'local', '01a283df-9e00-7387-8241-8dca755cef1d', NULL, 1797508800000524, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8242-54cfc1f31759', 'local', '01a283df-9e00-7387-8242-4ce6231f417b', NULL, 1797508800000527, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8243-96006d64171c', 'local', '01a283df-9e00-7387-8242-fcd4aecf2ccb', NULL, 1797508800000530, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8244-6a9788c96a1c', 'local', '01a283df-9e00-7387-8243-96dd8d71f3e9', NULL, 1797508800000533, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8245-137e93119078', 'local', '01a283df-9e00-7387-8244-b87e34fbb154', NULL, 1797508800000539, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-8245-5d9b00ad249a', 'local', '01a283df-9e00-7387-8245-573f87fe0034', NULL, 1797508800000545, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-826a-2a1374dfd16e', 'local', '01a283df-9e00-7387-8269-88e9a7a29650', NULL, 1797508800000987, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7387-826b-86a2434a38e3', 'local', '01a283df-9e00-7387-826a-b2ac4879e50f', NULL, 1797508800000990, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-73f3-b016-ea8b0c16d13f', 'local', '01a283df-9e01-73f3-b016-514f18ac8871', NULL, 1797508800001027, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-73f3-b017-7a153e600164', 'local', '01a283df-9e01-73f3-b017-074e4a49792c', NULL, 1797508800001030, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-73f3-b019-a3cb366fc3ab', 'call', '01a283df-9e01-73f3-b018-c85f74c1aa67', NULL, 1797508800001049, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8224-f5ab46adacbe', 'bank', 'charge', 'recent', '\x7b226f72646572223a22726563656e74222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x0e25bf4c91c9b39380aaafd8dfb1a0f5cdd9ab291d167acde3ac29b1a8803a24', '70a776ba-87d2-8d36-8bbc-b7b6a00ac4e8', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000182, 1797508800000182, 1797508800000182, 1797508830000182, NULL, NULL, false, false, false, false, false, '\x7b226964223a2263686172676520726563656e74227d', 201, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000086, 1797508800000186, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8225-f0d15f4a0538', 'printer', 'label', 'recent', '\x7b226f72646572223a22726563656e74227d', 'jcs-1', '\x74b3ff11976b27d1495fbbde529e76168121c70ccdb8a1c25786db33df73c1d6', 'a458f761-e3d2-8ffe-895e-66c387df3151', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000213, 1797508800000213, 1797508800000213, 1797508830000213, NULL, NULL, false, false, false, false, false, '\x7b226964223a226c6162656c20726563656e74227d', 201, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000089, 1797508800000216, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8240-8eb1eeacc5a4', 'bank', 'charge', 'declined', '\x7b226f72646572223a226465636c696e6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x1e8e1c6bf121b441cedf1d32abe10fd233489316873dcd06f98eeb89cc8eb16d', 'b8007447-2225-884a-aa48-656715476680', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000563, 1797508800000563, 1797508800000563, 1797508830000563, NULL, NULL, false, false, false, false, false, '\x7b7d', 402, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000521, 1797508800000566, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8244-6a9788c96a1c', 'printer', 'label', 'lost', '\x7b226f72646572223a226c6f7374227d', 'jcs-1', '\x65d049e437f2b45ef449b0be5160c53d374a7047a0ebc622dc51ee4aaf58dcdc', '3563fa6d-d5d5-8d46-a6f1-e494ebff8aa7', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000604, 1797508800000604, 1797508800000604, 1797508830000604, NULL, NULL, false, false, false, false, true, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000533, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8242-4547f68a34e2', 'bank', 'charge', 'held', '\x7b226f72646572223a2268656c64222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x8ba9e4acfeb852f6fcbf6d5b8b18569e391c6b1f9a94ff4aa7a35dd9e1a88400', '563b05c8-5395-85b8-8fc9-b72ed88913f5', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000666, 1797508800000666, 1797508800000666, 1797508830000666, NULL, NULL, false, false, false, false, false, '\x7b7d', 404, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000524, 1797508800000669, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8242-54cfc1f31759', 'bank', 'charge', 'lost', '\x7b226f72646572223a226c6f7374222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\xf3bbd350e00326985c4f5cfb05886c65243b650e0e9ea8cdf3142d649268c4e5', 'ebecf1e4-8eb7-8c83-97a8-c28d49013426', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\x8a60c8ec12a7e9631ff34ac1d4e8f0f80d8327532de4251841a288bacb8fb02d', 1797508800000736, 1797508800000736, 1797508800000736, 1797508830000736, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000527, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8243-96006d64171c', 'bank', 'charge', 'throttled', '\x7b226f72646572223a227468726f74746c6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x634601e990442b861b04b2d111edb860198e855c2332631d4776c20aceee3d3f', '47a662b9-4898-830f-b3da-f3447f6eeb85', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000797, 1797508800000797, NULL, 1797508830000797, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, NULL, 'live', 1797508800000530, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-826a-2a1374dfd16e', 'bank', 'charge', 'waiting', '\x7b226f72646572223a2277616974696e67222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x9568113492ade8f7808b11ecc4aded0f7f2e68152feae5dd6d65fa15b165bb0f', '39cb97ce-93da-8e2c-b139-5bc04064af8f', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000987, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-826b-86a2434a38e3', 'printer', 'label', 'waiting', '\x7b226f72646572223a2277616974696e67227d', 'jcs-1', '\xae2baa919623a9eec920f477002ac2cbda49f3a4d567c97ac75d0d851510848d', '543ed08c-0620-8e90-aafa-8b49495365fd', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000990, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-73f3-b016-ea8b0c16d13f', 'bank', 'charge', 'delayed', '\x7b226f72646572223a2264656c61796564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\xbddd06a189c00bd252a451987d789ff6d9ff7f7f6f89ea273b474475e5797228', 'bb1b5017-7c12-8db0-8e72-285fc5fef009', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001027, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800001027, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-73f3-b017-7a153e600164', 'bank', 'charge', 'cancelled', '\x7b226f72646572223a2263616e63656c6c6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x25fc87133ce00c7de00b1e53bdbb4f43779c282424b6f70ecac7cf9ac98d1ca0', '8a5ef169-ca26-8857-bb6f-86f0793669da', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800001030, 1797508800001041, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-73f3-b019-a3cb366fc3ab', 'mail', 'thank', 'interrupted', '\x7b226f72646572223a22696e746572727570746564227d', 'jcs-1', '\x6a227ad16bd4f0ab589b1c84f50f505662c829b20a88dfa42eea82b376603e07', '245dbb3d-135a-86da-99e1-dd3b7b503003', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001059, 1797508800001059, 1797508800001059, 1797508830001059, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800001049, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8245-137e93119078', 'crm', 'notify', 'first', '\x7b226f72646572223a226669727374222c22637573746f6d6572223a377d', 'jcs-1', '\xd152acce8c2d10bfc5764669c47e63be077c54656103f245fd5ddb62a717d63b', '8aefec13-0e03-812a-88ca-2d4c0e88eea0', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000579, 1797508800000579, NULL, 1797508830000579, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, NULL, 'live', 1797508800000539, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7387-8245-5d9b00ad249a', 'crm', 'notify', 'second', '\x7b226f72646572223a227365636f6e64222c22637573746f6d6572223a377d', 'jcs-1', '\x270dc8a3be99ba7219a2cc7485f95d91f5a98d7d5adc2dfcbe7d916b72424bef', '2895a51a-bd3a-8ddd-af4d-48f9a6f0b600', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000545, NULL, 0, NULL, false);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd38a61e69fc6c76ae45614ec1b8827165a9455a8e10b066f552b8dd4bfa04e7d', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-75bf-84c4-dd44d47d05da', 1796860800000010, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x7b227469636b223a22323032362d31322d31305430303a30303a30305a227d', '\xd6f2f0a6f387491d7889100cb972d3d8fc408d38527e5033fe158fbcfd97b6ac', NULL, NULL, 'live', NULL, 'done', 1796860800000020, NULL, NULL, 0, NULL, '01a25d3f-ec00-75bf-84c5-9f46a0accb6c');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-8221-c4282cc7b619', 1797508800000053, NULL, NULL, 0, 1797508800000053, '01a283df-9e00-7387-8221-27389d8ef703', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7387-8221-27389d8ef703', 'order.shipped', NULL, NULL, NULL, '572e87fb20cde422', 'live', NULL, 'done', 1797508800000132, NULL, NULL, 0, NULL, '01a283df-9e00-7387-822a-86ed3beae64d');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-8223-52578e378e79', 1797508800000066, NULL, NULL, 0, NULL, '01a283df-9e00-7387-8222-a2b5f95c3e02', 'handler', 'orders.returned/order.returned', '01a283df-9e00-7387-8222-a2b5f95c3e02', 'order.returned', NULL, NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000138, NULL, NULL, 0, NULL, '01a283df-9e00-7387-822a-86ed3beae64d');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-8224-cd59ce747134', 1797508800000082, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recent', NULL, '\x7b226f72646572223a22726563656e74222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\xa7a1d5ce63cb22325559af160529f7912f8a60b69b72569bbc89edcccf1466eb', NULL, NULL, 'live', NULL, 'done', 1797508800000144, NULL, NULL, 0, NULL, '01a283df-9e00-7387-822a-86ed3beae64d');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-8226-390c8a77c1e7', 1797508800000097, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e00738782262fb9dd4b52af', NULL, '\x7b226f72646572223a22726563656e74227d', NULL, NULL, '6670b4e9742b428e4876a46c1ffd0490ae9d02c4d3316530c1b9294a68aed882', 'live', NULL, 'done', 1797508800000150, NULL, NULL, 0, NULL, '01a283df-9e00-7387-822a-86ed3beae64d');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-8228-cda7aa28b13e', 1797508800000105, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e0073878227ed61d4edb561', NULL, '\x7b226f72646572223a22726563656e74227d', NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000162, NULL, NULL, 0, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-8227-72997504b62f', 1797508800000101, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0073878226b33c3f17c399', NULL, '\x7b226f7264657273223a22726563656e74227d', NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000165, NULL, NULL, 0, NULL, '01a283df-9e00-7387-822a-86ed3beae64d');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-822a-0a51f9bf7b6b', 1797508800000110, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7387-8229-603e7c644f23', 'stock.changed', '\x7b226f72646572223a22726563656e74227d', NULL, NULL, 'tea', 'live', NULL, 'done', 1797508800000175, NULL, 'null', 0, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-822b-aa00c130db9e', 1797508800000186, NULL, NULL, 0, NULL, '01a283df-9e00-7387-8224-f5ab46adacbe', 'done', 'charge.charged', '01a283df-9e00-7387-8224-f5ab46adacbe', 'charge', NULL, NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000301, NULL, NULL, 0, NULL, '01a283df-9e00-7387-822f-4168f4373b7e');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7387-8247-ab5c6228f6f0', 1797508800000568, NULL, NULL, 0, NULL, '01a283df-9e00-7387-8240-8eb1eeacc5a4', 'done', 'charge.charged', '01a283df-9e00-7387-8240-8eb1eeacc5a4', 'charge', NULL, NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000652, NULL, NULL, 0, NULL, '01a283df-9e00-7387-824d-4f92f9ea8ac9');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-73f3-b015-fbba46967f83', 1797508800001024, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelled', NULL, '\x7b226f72646572223a2263616e63656c6c6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\x8d247078dee8c7c77b9d67eff9fe9edec808fed4a9e96d13876d8634296be9a6', NULL, NULL, 'live', NULL, 'cancelled', 1797508800001034, 'cancelled by the application', NULL, 0, NULL, NULL);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x7c428be7b673b1428d2b9e2fb116984520e8f863504a3c6324ce894d406f2b6e', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000023, 1799523734804386, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe467a7881c758cea28fd9e3999bb60a4c7d1bfe7fa55576c0424bf2007a7fc89', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000032, 1799523734804442, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x305ef376087d65c4db707599b1ae72eaef74968395d742236c7154501fa51b6c', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000075, 1799523734804451, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x80de3f3631eb6fbaaf9eb6be30de24702453b5902dfb3b79798a4bcf6c227f73', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x811073d91aa7cbcc660e3e93ebc453ffc746408d61a0f820c4e9f1ea8fff103e77332e681db7ab88b80ce9c459ae9efd0168a348f3215938ee3ad7c28fbae5f0e0f2121ec1f934a19c5defdf495cdf1bc7994bdccb8806e78614f6fdb13a8feeac894b47d35967494c', 1797508800000023, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x0be5d218d158b7ab0e5697932fd9a17fff4a82f6a0c068ff95ede4629fc1ab80', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x8107f3f5f67e866b2a54fe7b2e21de3a674dab76f288357ed5e72f373763d8025bff0ea31abf934d2eda2af5a4d7150da478a7c7e888c838e8d157c06b042deb0b52bb51a80113a611516e2ee299a8ff1e3ef760b369d7313b3fe4e1b395', 1797508800000032, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe8ef7f24e42991c84a1126b11aba1dd51528274437f3f1ec6456b332d6d274e1', '\x8dab791c943b82360e1c5337ca6377bd177609527acb417b34df7a032f3574f8', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x8184b815eac4ae7019fc1988e9ac74ca47ff0d69bddf81a871198b5f73b3e412c9c7f3e8b55bc3af67aa2df822739a316ada2029bf71ad8b88f5ef64d4f81d62b5e653dc2a0da022af1a1fc10ba9e3dd20981204293c24aec67d6b2d4479b73f3ca22751d36fcb9747', 1797508800000075, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xcaa6b023d18514ad89e5dd6728db121788177f75d054f0fc3039ba7574babe55', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x81c0291b5d26a5cdf0a78b83c858705b6d149b1dab67142f948ac004ed55d66351ce046a61ee43a7343862587b7a69c2b8c3f3253f4d11a33888398b3ffdfa2f265a73c932f11453e6f016fcb557e2674241436cef4e5124b10d89b9fca3cde5bda23b0f1838f30fbd009db0083394f88139653ae56d02b09ff639a08fb1b1f93e5525914fd23e093aea964b5cb94319e9b911661a0c4fe6f47e1ba7c0efb4d0bf386055b5f01a1825090748fa7acc35c7d56e4f0d5cc943d856e826432b2e9d362917ff6a', 1797508800000415, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x939fe38c19654d3648bea6ed09c49f788ec97a00631a9e5203b71b91fffe2dfa', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000422, NULL, NULL, 1797508800000432, NULL, 'POST /refunds/<order>', '/refunds/crashed', 'user,7', NULL, 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x6487849449a8597204ce3f500ebaafa0b5474b8dad2ba1fa3a82603c61e61b48', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x81831ffebdb94d422ba35dfa1f9bed14415cbf5cf39a24a017815bafd3b9fc7c267c318858e6145970f7c4108dceafe8e9bd673e37c31d8d4ca3c4fd98790b2e71e2569f54370c80', 1797508800000439, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x0a724bb1bf75dad970c73c551e4cce6dbc77aefba0835de6c800052d2c2d4851', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000453, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d3f2025cf83438b40c91f2490ae212625fffd591fb8ae7e5f56446aa6dec367', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x819e9530f67b83cbde8bd760ea3c4cb0f55b2533d74ecfe45975fcce84ac11e4d04389dc17b89d4755462ed5f0e87437660d0806090536b009522d718fcc29f22d4e3b35a73cd827442e490e54ecc01dc55388b4d147b6ec9ef4cbc59c3757649ecdb6bc459f092ec3', 1797508800000925, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x66d3e76f9d563e2719d960a092bb18135104f240fc07bfd82ea841670ef852e2', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x8169a7c0b0cc710c1392908f2655e68e80eb8190ff373e1aff1178360905af4789acd093959bf9950aa7f4330c0f2b4d7f259375e75330a82d9827c68a58d2e7502383b6798c8191e6975a9e3a9048fc91f409720d11f9803b08e7e149ba47', 1797508800000934, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xfcd69fffdbddf6911b6b49a7aa3886c1b773f151fb87ebf20fc9686197f17d7e', '\x8dab791c943b82360e1c5337ca6377bd177609527acb417b34df7a032f3574f8', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x8179c7d02a5079c767e8aa4645977e94a8e7c332b6b42e7120ce13cdfd1ee13b7ea18766558f7d782ea59cae8f1b6dd13548deb3b72ea9115a305ccee830afe1bbed5f3dc1532bcb2a33512115474c5fe98b96954d73494e8d92f30a0815fbf161849b450ca0bcfef7', 1797508800000977, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7387-823a-3bfe2a579442', 'unsupported_type', 'receipt', '01a283df-9e00-7387-8239-7e2f0e5ed7d4', '7f6e9ebea895', 'warning', 'installation', 'hooks sent order.unheard_of: order.unheard_of', 1797508800000476, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7387-823d-309b9c9d489d', 'conflict', 'receipt', '01a283df-9e00-7387-823c-ef5a107a7839', 'ac0512ca44ca', 'critical', 'installation', 'hooks sent order.shipped: hooks repeated an event with other content', 1797508800000505, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7387-824b-4f25f531f854', 'unknown_outcome', 'effect', '01a283df-9e00-7387-8244-6a9788c96a1c', '359db996f9af', 'warning', 'installation', 'printer: only an operator can resolve it', 1797508800000617, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7387-824e-d9f6631ea303', 'rejected', 'effect', '01a283df-9e00-7387-8242-4547f68a34e2', '207d334d84c2', 'warning', 'installation', 'bank rejected the effect with the unexpected status 404', 1797508800000672, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1799523719.860328/17122","objects":"17095/17122","cluster":"7728895522522770747","timeline":"00000001","has_synchronous_standby":false,"file":null}', 0, 1799523734033551, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000082, '\xb155a6c98ca25835183b43b1ca22f282', '\x6924f9070f9327d7', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xb6050224f8068d648767768afe3a7cf7', '\x2c13e20f0e084856', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xb7c75171fd27846fb3cbc88277a38693', '\xf057f1a22bb2f7ba', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x95469ad5967392cc9768ee2aaa850b9b', '\x26e2f752c6fbd0cb', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xf25c4727e62cf79dfb830abf934fb250', '\xf6ec7eb26410e952', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x8587488d732ae7057422c11b9a8e3dbe', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '59c4f411d0795abca4d41f14c88e19b6d851bae02d7cff9321edc8b88b98e450');
INSERT INTO landed.landed_meta VALUES ('digest_key', '6aee5ffb53a8982e548e8eec832e600e05a302f02af9f00c2fb4fe771c3bcad9');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', 'a946c8a657bcd1e0a9bafd31ed0cab2eb1cb6fbb1bf29cc4ed01b23a0008eb37');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"is_self_starting":true,"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"off"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/b554a542e91e38ea64a5a7ab97338a9c', '');
INSERT INTO landed.landed_meta VALUES ('credentials/publish:stock', '');
INSERT INTO landed.landed_meta VALUES ('retried by/37a8eec1ce19687d132fe29051dca629', 'b96040e51c898820230ce5dde2727226 0');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000051');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000064');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000260');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-09 19:42:13.787148+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-09 19:42:13.787148+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-09 19:42:13.787148+00');
INSERT INTO landed.landed_migrations VALUES ('core', 4, 4, '2027-01-09 19:42:13.787148+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-09 19:42:13.787148+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, '062bd7be-839f-47d0-8360-f4c408d43607', 'outbox:stock', 'tea');


--
-- Data for Name: landed_order_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_heads VALUES ('outbox:stock', 'a9f74d1ec36ebdeb2da3f6e5868090cd', 4, NULL, NULL, NULL);
INSERT INTO landed.landed_order_heads VALUES ('effect:crm', '1cdf04657f8ef53372a375c04e4fe807', 0, 2, NULL, NULL);


--
-- Data for Name: landed_page_groups; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_page_groups VALUES ('2da030e6af75767', 1797508800000477, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('fb057ea8b774627', 1797508800000506, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('2d70bd5ea25e308', 1797508800000618, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('96bbcbda158f3d3', 1797508800000673, 0, 0, 0, '');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7387-8239-7e2f0e5ed7d4', 'unsupported_type', 'order.unheard_of', 'installation', 1797508800000474, NULL, NULL, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7387-823c-ef5a107a7839', 'conflict', 'hooks repeated an event with other content', 'installation', 1797508800000503, NULL, NULL, 'open', NULL, NULL, NULL, 'data.id');


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7387-8221-27389d8ef703', 'hooks', '\xfa0a6c7b35f1ce2a0e171a5a950a38fa2808853a3f6fc95268c3847ddd6363d2', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000051, 'jcs-1', '\x1498de0e5f035300a88506ce6607f7d36fbef54aac126b3c86b8471f366a3180', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, 1797508800000283, 0, '{"webhook-id": "recent", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a2022726563656e74227d2c20226964223a2022726563656e74222c202274797065223a20226f726465722e73686970706564227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7387-8222-a2b5f95c3e02', 'orders', '\xa77aefc8147cc821098a4922c7087628aa75ad81b020193251d9ead23214f98b', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000064, 'jcs-1', '\x4f3564ae61a0e889226e45d820b3aa295dedcd1cda9a29118be2c529e8522d1e', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, 1797508800000283, 0, '{"ce-id": "recent", "ce-source": "orders", "ce-specversion": "1.0", "ce-type": "order.returned", "content-type": "application/json"}', '\x7b226964223a2022726563656e74227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7387-8239-46231a43974c', 'hooks', '\xc8db0ba66623b5cc92f7becb44cdd3cd08c638b0d1bc129b3ff57b736b0f7b66', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000462, 'jcs-1', '\x2fd40523823c9926d03017aa86df30f386e5625fb35843cac096ba5ddb544bf9', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'unhandled_type', 'live', NULL, NULL, 1797508800000462, 0, '{"webhook-id": "ignored", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a202269676e6f726564227d2c20226964223a202269676e6f726564222c202274797065223a20226f726465722e766965776564227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7387-8239-7e2f0e5ed7d4', 'hooks', '\x948d31fd3e638483e5df10aee9e62ec4bb964c1435be5763086c460cb85ba02c', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000473, 'jcs-1', '\x4d6f622f322aedac8683f0e155f7840be77ccc59f3f83cf891fa3615b918339b', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, NULL, NULL, 0, '{"webhook-id": "quarantined", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a202271756172616e74696e6564227d2c20226964223a202271756172616e74696e6564222c202274797065223a20226f726465722e756e68656172645f6f66227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7387-823c-ef5a107a7839', 'hooks', '\x8587488d732ae7057422c11b9a8e3dbe', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000502, 'jcs-1', '\x4cde8e271986cebe21699fb03b82f6206587daa73a1bff89e3310d0c9e2d32d5', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'conflict', 'live', NULL, NULL, NULL, 0, '{"webhook-id": "recent", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a2022636f6e666c696374696e67227d2c20226964223a2022726563656e74222c202274797065223a20226f726465722e73686970706564227d', true, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7387-8267-ce0d2b89e4fb', 'hooks', '\x407fbe70e9af7cdef5d62be0929b76549cfe2e8e4863a2260301781de7a220aa', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000953, 'jcs-1', '\x5e8d330ff027dd3f74438d2371acfe69719d5d4d3103a15a0ce14b42f34b2e33', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, NULL, 0, '{"webhook-id": "waiting", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a202277616974696e67227d2c20226964223a202277616974696e67222c202274797065223a20226f726465722e73686970706564227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7387-8268-2da24ce4b7a9', 'orders', '\x88bc3881c2f93bddde4085947a62812227cd0f4e896761851cab910112fe8ddc', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000966, 'jcs-1', '\x5d0a897495e80ff0d3aaa782fd86751435142615aca9eac74d24db47698e248f', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, NULL, 0, '{"ce-id": "waiting", "ce-source": "orders", "ce-specversion": "1.0", "ce-type": "order.returned", "content-type": "application/json"}', '\x7b226964223a202277616974696e67227d', false, NULL);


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-09 19:42:13.787148+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-09 19:42:13.787148+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8267-edd73af13587', 1797508800000955, NULL, NULL, 0, 1797508800000955, '01a283df-9e00-7387-8267-ce0d2b89e4fb', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7387-8267-ce0d2b89e4fb', 'order.shipped', NULL, NULL, NULL, 'a95b7bf2294c169d', 'live', NULL, 'queued', 'handle', 'first attempts', 1797508800000955, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-823b-a56a050bd84e', 1797508800000484, 1797508860000477, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-7387-823b-26e52015972d', 'unsupported_type', '\x7b226b696e64223a22756e737570706f727465645f74797065222c227365766572697479223a227761726e696e67222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a22726563656970742f30316132383364662d396530302d373338372d383233392d376532663065356564376434222c226361757365223a22376636653965626561383935222c2273636f7065223a22686f6f6b73222c2267726f75705f6b696e64223a22227d', NULL, 'c946cfc0650777d', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000477, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-823e-ee26f4ce6125', 1797508800000513, 1797508860000506, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-7387-823d-fc8f745c1a79', 'conflict', '\x7b226b696e64223a22636f6e666c696374222c227365766572697479223a22637269746963616c222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a22726563656970742f30316132383364662d396530302d373338372d383233632d656635613130376137383339222c226361757365223a22616330353132636134346361222c2273636f7065223a22686f6f6b73222c2267726f75705f6b696e64223a22227d', NULL, '61868348753c83b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000506, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8245-5d9b00ad249a', 1797508800000545, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'customer/7', 'live', NULL, NULL, 'effect:crm', 'effect:crm', 1797508800000545, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8245-137e93119078', 1797508800000539, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'customer/7', 'live', NULL, NULL, 'effect:crm', 'effect:crm', 1797508800272077, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8244-6a9788c96a1c', 1797508800000533, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'reconcile:printer', NULL, 1797509700000609, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-824c-32a9a3e64ae9', 1797508800000625, 1797508860000618, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-7387-824c-0448eb82f992', 'unknown_outcome', '\x7b226b696e64223a22756e6b6e6f776e5f6f7574636f6d65222c227365766572697479223a227761726e696e67222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a226566666563742f30316132383364662d396530302d373338372d383234342d366139373838633936613163222c226361757365223a22333539646239393666396166222c2273636f7065223a227072696e746572222c2267726f75705f6b696e64223a22227d', NULL, '6b193e05019c0b2', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000618, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8250-7bdffcf6ecbe', 1797508800000680, 1797508860000673, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-7387-824f-8eb609239fd6', 'rejected', '\x7b226b696e64223a2272656a6563746564222c227365766572697479223a227761726e696e67222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a226566666563742f30316132383364662d396530302d373338372d383234322d343534376636386133346532222c226361757365223a22323037643333346438346332222c2273636f7065223a2262616e6b222c2267726f75705f6b696e64223a22227d', NULL, '56b62c795a0dd8b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000673, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8242-54cfc1f31759', 1797508800000527, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'reconcile:bank', NULL, 1797508800659764, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8243-96006d64171c', 1797508800000530, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:bank', NULL, 1797508800500550, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8266-71f2a83e6d8c', 1797508800000897, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retried', NULL, '\x7b226f72646572223a2272657472696564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\x7cb1e969dcbb93f89800833c5ce0adfe4e165f710df97a7c90e6b0fccfce4466', NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800612638, NULL, 1, 0, NULL, NULL, NULL, 'ZeroDivisionError: ', 'pack, in shop.py line 105', NULL, false, 0, 0, NULL, NULL, NULL, false, false, 'failed');
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8268-4cdb28daa061', 1797508800000968, NULL, NULL, 0, NULL, '01a283df-9e00-7387-8268-2da24ce4b7a9', 'handler', 'orders.returned/order.returned', '01a283df-9e00-7387-8268-2da24ce4b7a9', 'order.returned', NULL, NULL, NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800000968, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-8268-b17540801f4b', 1797508800000984, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waiting', NULL, '\x7b226f72646572223a2277616974696e67222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\xbfaf710c726dd58003904d49cc86e6a67ed16d87897317e3c36956e0b7273d63', NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800000984, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-826a-2a1374dfd16e', 1797508800000987, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:bank', NULL, 1797508800000987, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-826b-86a2434a38e3', 1797508800000990, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:printer', NULL, 1797508800000990, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7387-826c-515d3c5bcf31', 1797508800000998, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e007387826c4f555743ee14', NULL, '\x7b226f72646572223a2277616974696e67227d', NULL, NULL, '4fcdd58a1502366217bbac8ef4e925f2cd502e445e5ee7cabd17b02ad493ac55', 'live', NULL, 'queued', 'handle', 'job:reindex', 1797508800000998, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-73f3-b00e-bde19a0132a7', 1797508800001002, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0173f3b00e3135b633f774', NULL, '\x7b226f7264657273223a2277616974696e67227d', NULL, NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800001002, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-73f3-b010-653d16e8f347', 1797508800001006, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e0173f3b0101f140cdca35d', NULL, '\x7b226f72646572223a2277616974696e67227d', NULL, NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800001006, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-73f3-b011-49fc9a7d5b3d', 1797508800001011, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-73f3-b010-9d41791b3c9b', 'stock.changed', '\x7b226f72646572223a2277616974696e67227d', NULL, NULL, 'tea', 'live', NULL, 'queued', 'publish:stock', 'outbox:stock', 1797508800001011, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-73f3-b013-4e0e6b204c91', 1797508800001018, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-73f3-b012-89adf39f25b6', 'stock.changed', '\x7b226f72646572223a22626568696e64227d', NULL, NULL, 'tea', 'live', NULL, 'queued', 'publish:stock', 'outbox:stock', 1797508800001018, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-73f3-b014-d8b0c1428f15', 1797508800001021, 1797530400001021, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayed', NULL, '\x7b226f72646572223a2264656c61796564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\xe07fb6cac7aef64a738895ae3aebe0a47d535f20bf68e53369ca99a24f6ae947', NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797530400001021, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-73f3-b016-ea8b0c16d13f', 1797508800001027, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:bank', NULL, 1797530400001027, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-73f3-b019-a3cb366fc3ab', 1797508800001049, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:mail', NULL, 1797508800001049, NULL, 1, 0, 1797508810001056, '01a283df-9e01-73f3-b01a-26e8ea3ed47f', 'vm/32003/6dc655', NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);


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


