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

INSERT INTO landed.landed_alerts VALUES ('2da030e6af75767', '7f6e9ebea895', 1797508800000619, 1797508800000619, 1797508800000618, true);
INSERT INTO landed.landed_alerts VALUES ('fb057ea8b774627', 'ac0512ca44ca', 1797508800000649, 1797508800000649, 1797508800000648, true);
INSERT INTO landed.landed_alerts VALUES ('2d70bd5ea25e308', '359db996f9af', 1797508800000792, 1797508800000792, 1797508800000791, true);
INSERT INTO landed.landed_alerts VALUES ('96bbcbda158f3d3', '207d334d84c2', 1797508800000867, 1797508800000867, 1797508800000866, true);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-852a-095992259838', 1, 1797508800000243, 1797508800000248, 'vm/32003/d7eef2', 'success', NULL, '201', '\x0b22287d18398c6009d17619a0a0a9594136c1a3f083febbbef1734cd1ad86f8', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-73e3-8531-f3277b58e1a2');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-852b-44ba2b1f22a7', 1, 1797508800000282, 1797508800000286, 'vm/32003/d7eef2', 'success', NULL, '201', '\x5c5678e71c4711b472a0a3f19291b36e62ed582615636af2ca340785eff9fee5', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-73e3-8538-16ef53ff255b');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-8548-03f3aa0b1030', 1, 1797508800000726, 1797508800000730, 'vm/32003/d7eef2', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGtCjZq1QRwsduBiywQRddXeWSCNClJGfguET2Teqx37fPb+wh1ellGMnQwNEbelYKzuzKE5nTZP3ThNl79d8NQwyngPUVSyom4DoCP4wVKkNT5lwQ==', '402', '\xa20267cc7260a062fcfa777f517d95c275f639e4713378a6d13dce27c0d2ea6f', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-73e3-854e-053c3d65ca28');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-854b-bf9a60cac231', 1, 1797508800000746, 1797508800000750, 'vm/32003/d7eef2', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-73e3-854f-f03b9923200b');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-854b-7c51785113d8', 1, 1797508800000777, 1797508800000781, 'vm/32003/d7eef2', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGtCjZoy30b8Ao5EuQLWsHM2Nc4KoxbPsO8zexWfmDRtYFoixB63NISEdVEiApeo6DEWeGiPr6gxo3pWI/W4e6HHNzxKEPOCrYU307Hpj/nrxsgeLw==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGtCjZoYRZrS6iDdfAYO+/pFklOWEKnme8vaFKDgFj8JOxsqgdQXfTGE27UjA90LGz9Owvo7yixOP5fI5+6xsBa7emSKthrfJDr6AcrdDJG9gSVe9loj++kw8IZEHF+Td+/Z8D4QgJ9khrX22Hqu82ihRK71', 'LP1~gExQMZwW8V+AAAAAAGtCjZo11DLnEjTtXR2H/SFjQNumFjP73phV9lhVoQexyrPhz+lGD70KPy2RSxVpB1ZULjxfdLiB71HL4VSa9nK6OVD6Pu6OAVDFpf44kOF/xja3iMQnvtnundy57krdfOaqhSwp+Quzy3l62ydW521/UAqiRv4+LOyp3bCLBmdg9yzi5XN8LaYmVngvB2Dw+lZHgwfuv0ByUR7eU5D2Am8fZn8KrwUFVlbtUA06dFXzvl6XmoKHKsRue+jBqy7tZgivPCW34UXmRiiiHDHvClXSymxb7yv7HYg5Vry4pwzNUulW05W1CX2PYgcweftDKHrV7ermtP2RxvbidXOY0qAOLgASEYpsah7l2fylDEoMgQeP063B8rnUaj/BvcKxL+zi5Mw/OxEjqRfhqPS1pztqTGfynUklBTZYVINXc37Bc2+LrkmB1cwKWIEMYXQwsIAowevOdV8H0L07/8ZxLitxxsKg9248h/njEp2VSnIDSO7JQS8BObJCbT/xUXc4Cp9P+aEVt9YG1xlSD4Ft25FxtU0+v7AxQubDB+idTmf0Z3fvycglBPsN2UFbXBck7lB7efj+9UFfMpcRCAcCpw7Cni2xFHxaFScyOsTbPyKlrMQvmjdHjDfst612/uEGx8MMjUuyyAfrX06VoBPOnOhjmUGMijAQKju38s9KIL2nWE1zmLiqU5FyFOR622Mp1R3J5LQkD4gQy41IWDaewlkvndEwEBDLqdSDV/TFPz0VtGvore9UwNHBjwG02OX92U6IpJNNZMcQo+H697S/BBM7HMH5ambkp8Hb+EAAHhnHVZmsrz8BszNCCefETZDRc7QcgNy+Wr42mVvY4/yj8aLccNyJDD/q1Xoq49rhUtsVYNK7Wr8sjlsDWzQuth4knudqg8MNNnoKTr11fJdkWzGaMRTBx6qlOlHNDYdtLV1jlPW7jjtaM+kzo6xGO1/S4E1nZwfK2VZV7GfQdsfubYYRwjq2OuHsu582XZkiDQddmRAZIj+yJ+8aZicbBeA7QjVrVrDWYNTygveJGBh51fxlvP0TfAZ7+cARm1o3FLbXsQ3qiyVjQDz4HKfwMRf1qiRvzz5axhqs648itM3k3f9i/xkPemHffSEpYu4c9ua8vsQXR374tFO4YvJJEgmgNGnC0zBL5WOJtttFREZQdGeV7n52BU/xTTiWNhnE8iEzV14qlmC/aKnMjEsvX10jEiBuvVvWoaBq+I/xqKfB5mkM1qCNt5AbqgZQnfo2a4ByJ+p04MUBz87CILa+x34WBw+AdHb2/NA7Ox7qTU4H7lFSl/2izdAsodv0sBnyY4FpizNlYlnztwtLlJMMUOA4nPwmhO70lI7bqay+aEBrohAcVodvEGiwuhMQDDIuRTB3z/gdaoC1ZH/NAm/TWzLvMeAiwVyw0o3SU7f2EJ9ioRHV6JshqJgYpTuhsh+MHzcj0d+v+SxuMLaziKnTm0tkkh0hnZ8N+fJzSVYf4Iba0x7aeUa0gnzGQUxK3XZrBCcHCaYwDc0IP72KV9Rw0HUlDxA8Y4eOaigAlp4DiTvFvrRq6kQXFApeCgNj1iOCRMxAvqygIe/wb6sO7USV1zYOn3ivAG9diS8LXKCUzqIbIk44TwcRprzJQ6S6nQogz6Xv/PdXXVnCh8+EDj68PE3JE5Ecq0G8YRGja1KaSbw3Do86Gj4lewM9KxVkutMuE+Oz1HCdTAFOAdvN0WC7OjJWRDW+rtTN5aZOEfUMvVGtmqOPh6Kzi9yOPkF086stXKdchI66TFzWo2Mdd97YRqigCFBFz6whZKjoOpKvmrJTW2+SFuI1L6v4j8pUJSVBx378b46jCrsyfxEoiOyKwlMKijyamng=', NULL, NULL, '\x0eb4013bf5c3a5f6fde04b91d655824c0040ad2064a0fb27894b3b1912f0a158', NULL, 'write.py:70', false, NULL, '01a283df-9e00-73e3-8551-fdf090a61c20');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-8548-f3571460a503', 1, 1797508800000859, 1797508800000863, 'vm/32003/d7eef2', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGtCjZpeiRnTUd8nU6Xr442VRZLD6fHvhF53bR8X82misDwJ7/TpbMIEW8IdqqJHWiMbsg+ocdUKKa6pLXXBLDyslyuQa6JsAk2cALyEC82q8/0gwg==', '404', '\xa20267cc7260a062fcfa777f517d95c275f639e4713378a6d13dce27c0d2ea6f', NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e00-73e3-8555-908ed9993461');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-854a-24edf8398620', 1, 1797508800000957, 1797508800000961, 'vm/32003/d7eef2', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGtCjZqb0GqHi7ekoPoh0aDtErQrD8LmrICObdDIubBGGAdEYRH3aInLrgC36zJ9fqmOCqvS2IavB3cSwsHq+DAWaGJxnIR53dF3wPMJR28j65cfYg==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGtCjZoZdaaecfZLA96m+GyN9zvJsGqlFM8MVu53Q+NaaQMzOvRFzhrsEMxyzuAULZLQRdXXRkiWmkJsXohWiL9i5axpJDFJQMWxBb2kJ9wx+hvUsQWPNm4TwRbyKeYpz1WHC7JnJJsnSIrVoQUlmOWE/zeO', 'LP1~gExQMZwW8V+AAAAAAGtCjZqyQMO7i43WM15Q2qivXk9SET2Kig6EkJzz4o53+vFx9tLQRQSRU4zhviJJNG0Fl3xbIsqq9UFEakpJby1rKDvWWCnwRETBhs9sMTc4BzG0PFRm56Gc/UBltcHXen6xyvFixg9Np9oWDNXfSJxiReTbGP+rQI7F9+ZXHV1Q4v70zKEFId3NxHCbng4eZzZ7RI7N6f0sgxT0cwVlTS1SqIRJwUm3pZ6uLaY6TYOTaG1v3V96tizd3BYy36jx7PHMsosMPxIwu9kG9NIJhk4gUbEfrBtehZcCDQI1rUN1q/MXkoDygTtaOTuDkpk4lhm/JQmlvsMkcVz79YU+0LHnI0jeHXKVQfcih8A4JOio5mZnHFmY2Ae1rtq89vORUUSGF8tIwti0ATQycKSqIfW2xz6TRAaOQVRazXRdxiVIMST3jexIPl60E+7SRjBli+W1XhBoDnwXjJSnAC/LdQMeU9Tq2Y1Vn2/sWDzv2QSu8Q/EiB5rqBT1toL5hn3SNXkVLNTAybr9D0w+257CbYgLQSvy5t1wck4v40+0FFCW0byZdjBRKC/uJC6EdTUXKlRXOFlpyxIJa/72fQfuYQvdMUMbK7bRFutNhHH57xRn3GNm0q/sAr9Jla7qdzATlcyZjt8ubEQ20sLnExqOhYofz9dEQIaEdHUsgBn7AI9eJQ5TIxDYbJT/EINn8LmTEuC9eMQESDno03+yf8UmNW7xYQx0e8cyB5t1aqLPvwHJGY1PM/FdTnrcsbpGJW/EUpxO3zcKomdy96WXZGE6JY9cDmb33PBITTXb1938MIKyye2+cWPjL7clebBtvWEBqZlHuhhhnajhZojHT82ISb5AHyWTSvyc3BEnF7GsEP3kbPDN3mTeImmNW6QENYFiqmPiyeMeWfRoYJj3porizb32kb8NpNMnU0hCI0Du2ylOltg7XaeoZQG9Yru0ndyA21yr1bSsI+pp3b9LRt80jabmYHtd7kLjuyjyFtDHkRm6wZJl2PEANKdbHLh4O7wCoqUzc3xrue8nvvfEsJMqtitYtntUptl1Zcprx1eZ2G2uWtD8MqIzYCmtwTHmiJDTh8WoFtYDOTEd/qG8oq+HCmvqRafrLT6O5uOMU0ahXBHPbU52lgOEcTk0TwCg6j0XufV4VDlrWtETFLxGzCu/kpNGFbIsFDofaopHcO+N+l8UfbWC1Yh57WNLenh7hUXdqeMYSbz8PXkTgp1YuNfSBRXj+4bvX1v/M9PREVYmW6Jyl+7UjX6YKy7LzGF8kxK+44IeEFdFueUlP+AFJqUm71BOUk6QNkPpbB16d2p7n2qI/FHeFsH1s6wf8OOCJFnA7/p46pqFwBVfrz3j5+A2OpPCQmA4Vi/Fy+rlLIypVMDQRI7VBJk/NimHtMeWgPuxTD1rXNuti1V9yr9kigt0d9ZbyIfqqVriEe/mR3wwp/AH98c7UF+s3kiNtAkdvJ1/oFcUXM8TN+svWURbMm9OimX1lYDEVe78TI2f0HXGSRFJOY27KK+2bFsnG1gpO0smrbTR1xBM0GjiHzp/qBOzL8VGbj6P2v9OWHaeLsK43FG4IsCkfnjTPqvzItpwGZ6k/gBzCm+K+wEtrMAaUL3A7or0vsBsMJfLPJA5Qu0Zg2BwnWWf1HZKDSomDVam12R+LGgB6uq9+GTiK0Nyca3eJxTBrXvtL6XEOGuznPhFb2Saf/qoGNdm75Fdq53gQo97woYWN934wtxhI3v0AUAaBGarwdzOo87we1tBhgfqqkJ7I5AZ4u4Z0Gl9qNHVc4jo424G+DG9W3s4oEyBo/Szi88Zv1vekA9311kjkri9uli5h3hiMt749LLfcOuCvovsoBN0wTE=', NULL, NULL, '\x0757264da1760ea2dfb64d02390d68872ace40e0771cb629e3494c322f22adbc', NULL, 'write.py:70', false, NULL, '01a283df-9e00-73e3-855c-abcc28ca3579');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73e3-854a-e499917ffdbd', 1, 1797508800001038, 1797508800001042, 'vm/32003/d7eef2', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e01-709d-97a9-52016d803bbe');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-709d-97b0-c79dfb06feca', 1, 1797508800001195, 1797508800001204, 'vm/32003/d7eef2', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGtCjZp8jheXBdE1hGJEOPqJPS0YQwPmlHgbE0CrO8+NqA7k5wRMSiyrSPGYJNW8chJfVLGmyrLiRmDH/yAiecf8cbXsaYQDmahm1yS3u2DDb+LzzacjND/KI+rSU2fI72o4ACU=', 'LP1~gExQMZwW8V+AAAAAAGtCjZocfpxOJCNdO7pkMujr0i2Gy2UhJQqH4xD7nWjWjq93kn122P5jrV351hfcssazbPXhma3nI6z108yv1H8lEvhLl3romEQ4JDee6cVmfphK3AUhP1t9cVqAiCL5pcdt8hwcqU1YGkji7O31NobWSlX3+t2N+89eP/ORx6khYxx5WmY+rbeyLpzSXX4zKxyhGnK3HzOFfxTrs1pkRLog6zclMeeqz95eX9iA9K4yFaRMEHOi/zKBzRqh6Jjg7ZaPtcI=', NULL, NULL, NULL, NULL, NULL, false, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-709d-97c6-86fd2513bc83', 1, 1797508800001380, NULL, 'vm/32003/d7eef2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, NULL, '01a283df-9e01-709d-97c6-ba317bbe6357');


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2fbf9-1e36-74f1-9d02-833511a4e7aa', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799523737144433);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2fbf9-1e39-71a5-a492-fe25926b899c', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799523737145406);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2fbf9-1e3a-75f9-9e8d-0589dc8eb5b6', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799523737146508);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-852a-095992259838', 'local', '01a283df-9e00-73e3-8529-92b1cc08cda0', NULL, 1797508800000098, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-852b-44ba2b1f22a7', 'local', '01a283df-9e00-73e3-852a-ba2fb5f9e149', NULL, 1797508800000102, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-8548-03f3aa0b1030', 'local', '01a283df-9e00-73e3-8547-fde2593acccd', NULL, 1797508800000665, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-8548-f3571460a503', 'local', '01a283df-9e00-73e3-8548-5c97d0e983c5', NULL, 1797508800000669, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-854a-24edf8398620', 'local', '01a283df-9e00-73e3-8549-9e5c69628750', NULL, 1797508800000673, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-854a-e499917ffdbd', 'local', '01a283df-9e00-73e3-854a-ba6fd707a57f', NULL, 1797508800000677, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-854b-7c51785113d8', 'local', '01a283df-9e00-73e3-854b-5036001f2645', NULL, 1797508800000681, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-854b-bf9a60cac231', 'local', '01a283df-9e00-73e3-854b-963714794764', NULL, 1797508800000688, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73e3-854c-20256fe0300a', 'local', '01a283df-9e00-73e3-854b-e7198facffb4', NULL, 1797508800000695, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-709d-97b5-8561db58fef1', 'local', '01a283df-9e01-709d-97b4-dd2fe278614e', NULL, 1797508800001292, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-709d-97b7-5c4adf9cd07a', 'local', '01a283df-9e01-709d-97b6-76f083b4ee94', NULL, 1797508800001296, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-709d-97c3-82965b4098de', 'local', '01a283df-9e01-709d-97c3-5477adf7e6ca', NULL, 1797508800001341, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-709d-97c5-5651a326ae89', 'local', '01a283df-9e01-709d-97c4-5f1fa056f4ed', NULL, 1797508800001345, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-709d-97c6-86fd2513bc83', 'call', '01a283df-9e01-709d-97c6-704ccc11453d', NULL, 1797508800001367, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-852a-095992259838', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b428d9aeaf4dd66eb7d027f5df68d4daa3c41fb500595b328e71fe8cec8fc2380423f33be379953b1249bb23c0aea3ae827fbc0f34c8bea592a1fb09a5eeada4cc8e0203aa0f22b126e20e13ab736227c10e20556efc250aa8c2b881cad09c6461287cb31cee2632d4155bc54dda5ee6bde7e28db8753af8629f32f72f058f4651f72c0', 'jcs-1', '\x398103779fbaa0bb0e60a80d2350fd6bf0cc411f7b615bbc1377d1b7ce9df590', 'c3277b0e-0bfd-8d28-9bbf-8aaee0471d73', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000243, 1797508800000243, 1797508800000243, 1797508830000243, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b428d9ad1d33c8235a995f6bebb626d7a1a438322132670dd29aded75ad0ebc16be4722707880936c196a763a97d0bc0b17459727b91f1fd31a9041854d85af87c4077e5fc1718511c137858b980fd8c53765177ca13e9aea5f09a7f1dc7ffe205bf6a3', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000098, 1797508800000248, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-852b-44ba2b1f22a7', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b428d9a5a0af4f3a3a6f8544f01384f363287dfb44ccfeee6939a081d95782642a093aa52ac1008c385868741aa06126f0ba7bf1bcae526dc0ce503039dd439401e0492112b5dd3af55079e5fc81a021c0726d2e03aafedd9f9cdaaf15f2b78532c9ea6', 'jcs-1', '\xaabf60dbafc2e812c3c96e4b607a060755da194eca093266cac20ac5087ea03e', '026fb3ed-2428-8590-a8e4-0be54b7db710', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000282, 1797508800000282, 1797508800000282, 1797508830000282, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b428d9ac76f9b808f0a2c902b923af5a6db8973a3a4cdf6d4887d7ce130a1a5d3128599a72402a50ea91705f6e930beaff0059b4664de1e858c337c7245f301403a67c4a54a869ef6c3686bd309dcf466648828e94b0251c09e6238c5dcedbba41162f0', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000102, 1797508800000286, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-8548-03f3aa0b1030', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b428d9ac683f4e5c7e7d9302ffa4a4e57b00a90a05a5c05699dbcc3b64d88c8080e3fa12957de3a1c00bf88e817f300f0195f8d091ec7f34fc30c29945a7223c39d9ea9a76d70ac2053d784686d7c0932b0dfbc3b7473a57938fb5938f76b5be42992823b970dcb245066c6102cff0224a4eee813bbc986ef701fe84a90ebf4514ebe3e', 'jcs-1', '\x1305f5798f32b82a0e78bac644221acac1baa4dcfe2f01edfd50a96f9bb52044', '76f9909c-b3f2-8c5d-b1ca-a0db268df99c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000726, 1797508800000726, 1797508800000726, 1797508830000726, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b428d9ac18eb44f732774692a3e0c41a943b47c2c691706bbb031475e695efa5491c663e5e0e6da31a81a1b40b938feaa7c6799ab1c8cec627901b248b9e861118fb7348f72c518c6bc09dc5d59acc84d234640', 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000665, 1797508800000730, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-8548-f3571460a503', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b428d9a8b2c339ae1f359bed7e85c40a303204610a8876b3724377d4c0ad3e386a013af4aa300cc29acb0d3615c4b98b30e914ed685116bf463d6197cfa99b06d87faace17efe0a813475c2e86cc87613ad963e13ac90e07d00bc95432642981d441d64dcc25c1748f9bdbbb175667579ae9b128ede2f2fae90e84bf74e5a01762f5055', 'jcs-1', '\x2a9faa8f698b42251e7a00ddabe32d5c0d3782a985c31283e3ed5ea2b7fb23a6', '287039bc-ef30-831e-afea-af8678fd73f7', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000859, 1797508800000859, 1797508800000859, 1797508830000859, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b428d9a38525e58e4c064402febf42ab5aedcd295477ef11aee29fa1c04a3142007b5f07e3464e3c3e65f96805d4788d52ff0926a9a0fc6a063bacba1faa111abdc0be373f6a1c42f94b4f66f3d9b7fc6838039', 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000669, 1797508800000863, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-854a-24edf8398620', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b428d9ab6f9af6f426fc90c40fba247db20736b197f96687b97ca774f6b49b93b9db6e350deb8d758fac56889f61982c1a00242c3d592b8e39796824ed9c3e97cbb0d31aa733302fc7650857f688af204d91e4fc45e96c48be14fa6b0e84365988ea7dbaa078cbfcc2ac49d8c790adc5b6d816430e6519ed18570858f36c473b959c766', 'jcs-1', '\x78de4f1cd6caa1c8b7ff8c1c82a3b515dc542676c71eaad68c76691cb25f4626', '421220e6-ba85-8e45-99de-91f8496c1bb4', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\x22aacd038d759a1faa0eaea1127835f04110eae96013e0ce676b25e4da5e2f55', 1797508800000957, 1797508800000957, 1797508800000957, 1797508830000957, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000673, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-854a-e499917ffdbd', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b428d9a27870cb860b5042547ccc24cc5f9b797cc9bf3ca6636766a9cfffcbc0ec4911c39569d512ba922c655f03c4d5c3b415a68d19d0b70477a2c2886d1f73103dcfc69dfda450a51a43f1960e2903fcdcd85c3fcc962dcf9570c7e03a2d212214b2a678514c41a7ddadfc3dee1bda6171af3d66a6f7409cb6d8feed3e94eb6dae3a3fa1144c1c24fe23f9e9a8f73be5a4e4a', 'jcs-1', '\xcff32b220da1c16475d797ba7ec1316f0af2b521af44623c2f4f96ea3edd2c70', '9c4c2a8c-f3db-8853-91df-18fb9053231d', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800001038, 1797508800001038, NULL, 1797508830001038, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000677, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-854b-7c51785113d8', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b428d9ab7d0d17b97fcb812742bdebb1637de0a73054e1112649e40952a4cfc410f6114f6ef15cae254e8181ef2fb7d4718aa791182ddb15062856e42ced90aa8d1e67447a29120c8a14786f56814f919526fac0ebbb94437e87285040fa9afcb207a0f', 'jcs-1', '\x496320097f21da202f5f4c8efba1157b7b1a736331dc9be87dfefb7f876666d6', 'a384d034-fa29-8b70-b4ab-ec7df5b9e8b6', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000777, 1797508800000777, 1797508800000777, 1797508830000777, NULL, NULL, false, false, false, false, true, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000681, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-709d-97b5-8561db58fef1', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b428d9b412c744369a17231441c64830db96f41bb9856922c8a2544c92c52f26280d60ac193bd48d9c70a1a874b294e5ca9dcb8e7045175f545757e18327931f9a50a4501b68c4c711a57ed857c620d7f5e1ec5857c011655cdd7331cc57e2b818262d90821150ec9cb05c19ac8e0492d51155b0de8aa2aca24917e219f747d33f22fdb', 'jcs-1', '\x9c8e3e52519b8ddef5f0b28811e023535a0eb887b942179d4c6de32c39a5230e', '5c20a88b-b5ed-891f-a6e9-266a902e2c82', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001292, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-709d-97b7-5c4adf9cd07a', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b428d9b192c43e859b6c5e6810d56a11cfecc2a48c0bf3703d888b9f1b1e24b94742559942a9d3bf208e34fdfd003892d4bb1ef34b58a3292ef76b1dc77009d0d0897904fb38afc8d9860394a89812400e6c360ddce8a8e7bcf8055d80936764bfa72e6', 'jcs-1', '\xc11e1e461d486a67ba63c6db46022520aecc325733941071f7e5aac8055b02b0', '4b8d045d-080d-8115-8567-fc323fa6b9c0', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001296, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-709d-97c3-82965b4098de', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b428d9ba3c52113b1958ad130af3188e23729b6837a7957df23cd23e417fa95605ea9ed5d579c410607464b57f7c8dbc4dc8c61078ca72db053656e4fb37dcc88611c63314ea7c0e2c1c0f132dedae791be908064bb95226cfbb150dfaba761ff9a75ccf0ba760a822d09782eee368d75f03d1b2c7656ab2ef33efeb6e2092a3d791370', 'jcs-1', '\x46624e01b1164473a65d7b57554815b1fd100bf54a698582f97d97ecc3d18288', '5b8640f6-1bec-87c1-9d28-a375e7070fe0', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001341, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001341, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-709d-97c5-5651a326ae89', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b428d9b277caedd639a60d5ef85c9683775f27f8041765e3301d6c677873081e939ff79cf5229ed2f82e6d019cb1716261d79bcccb3021570218334f88e2ffa4fa5715b28658ebd06c262aa8fd408eb33befda40bf0f7e500ee525ed2e4e7ea68eaa901f461b15d5702bd8a3534cda8cfbfa98b15ff45e43a51897aaf935b367d2476e74de168ec47945dc3c760eea964a9bf16', 'jcs-1', '\x2aa089f0e266fdfb550bdb178d577084bd0705698af475b16cb4dddab7b2f472', '461db586-ecea-833f-98b3-276087cc5e1b', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001345, 1797508800001358, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-709d-97c6-86fd2513bc83', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b428d9bb1302c2cd38ac60baa047f9b1f90e411f275ba6adbfa9198d1fb5aa9133f6cadae300485f85e0d265b40ef274e5700cdf7c95d91cee44bf8057c905d07e089a3c1634c9a592b18953866334cb502e1de9b7ec6ce7b4a5325e813b0ca89eda70a', 'jcs-1', '\x9b7837b1e3035e1780878a58575b890cbfda5901081b4a9296613f6e3fb6f801', 'eccf08b3-d911-8f00-8f14-04c8e2befe16', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001380, 1797508800001380, 1797508800001380, 1797508830001380, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001367, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-854b-bf9a60cac231', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b428d9a63f351f9c9b66e282f75a1888296de78845add7cb1e48d73b9c21360b8a1282a229c7cd57e283db90b5d9daa2c7909f8090c9cc9e06a59fc22ea6c99089b47cd73a1bf8d1ce360d9346f0c76e2bab5f885abf5aa62245c2966edd93226cc6fcd', 'jcs-1', '\xb9b4ea2cfac29b522ae61df91924475a9f6da809df0866355a94910381af84e7', 'b3019f28-251a-89df-abe6-c027fa2e949f', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000746, 1797508800000746, NULL, 1797508830000746, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000688, NULL, 0, NULL, false);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73e3-854c-20256fe0300a', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b428d9ac14bc97c8ab3f46829e8f459e5dc99397562c74690a4d7141423220cd8f87041f37eb5e307180353cda7b5a75d6e8ae9f3ac0bab5fe44f50691611842af3af12970d9dc69bcf34175c1c7e8436a768d770b966c4bd402409450d5a71435509ee', 'jcs-1', '\x5ded76272ec843b5a3a4e1c2a29af73219d4ad23174957ace8278c38af1effef', '7977672d-c8be-8c77-894d-734b9ea11150', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000695, NULL, 0, NULL, false);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7077-b27b-9477a3b9d42b', 1796860800000012, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b428d99afcdc5b57b0c393a13cc42e2372790ae484f5e23243fe2c8dafde534666cf3a33eeb607b5e86d9f159c94e3084d41fbb37a5a4ae7334e05efead646911b7ab41bf9786e21adcab8023f8a5fe29d046fb26ccf44ba07e117388dc1d315365d4b4', '\x1daced32c81e3e5a86a3fd36b5d9fff78cca073007c1dafd1d3f493d1a24c522', NULL, NULL, 'live', NULL, 'done', 1796860800000026, NULL, NULL, 0, NULL, '01a25d3f-ec00-7077-b27c-4a41e7dc6ac3');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-8527-abd0588d3c42', 1797508800000059, NULL, NULL, 0, 1797508800000059, '01a283df-9e00-73e3-8527-2402f6d27183', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-73e3-8527-2402f6d27183', 'order.shipped', NULL, NULL, NULL, 'd4bf0442bee76685', 'live', 'acme', 'done', 1797508800000163, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8531-04f96fb89511');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-8528-38266649d546', 1797508800000073, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8527-c7ab46b7a243', 'handler', 'orders.returned/order.returned', '01a283df-9e00-73e3-8527-c7ab46b7a243', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000174, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8531-04f96fb89511');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-8529-763b904478ff', 1797508800000093, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b428d9a2f592b14e494a087d28efd927bdb75130164a593c5728632ff301d408ed8e9d05531335c246a3474944848c5b133ec4e28344e2c62fbfb630e9a99c292c503ff5f33f456e2bbd365ddd05e29afcb15601f388fdbd266a6f6dd6c261ced73d19d9336003ac03ac4c3c4cb72c0dd5f345f60d206e449325283c32e80ccccb79ec3', '\x80aa2662fde8c944b54c207fe833956f2b6b3b96dbd64efdd811d80dcc3e222c', NULL, NULL, 'live', 'acme', 'done', 1797508800000185, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8531-04f96fb89511');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-852c-de289f4d0d97', 1797508800000111, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e0073e3852c73b6dc9cfea9acme', NULL, '\x804c50319c16f15f80000000006b428d9a35d8594e63a5572d01f1ef09115b49f294e9db1a38f4f05193d2ae8468e08d5f03db436be4fa32db753891158a4f175196e3e4599bfe1a99a29e0caf800cbf4d86613d74e313af61050a91412dff5cd707945d08004a7059196f4acd297bc638', NULL, NULL, 'cfdf4ed0d35b7b623e01a86aae289659d02e65298860617d5b8659f0c40a2fac', 'live', 'acme', 'done', 1797508800000196, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8531-04f96fb89511');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-852f-4787aaf8c853', 1797508800000121, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e0073e3852eadb72c9f1933acme', NULL, '\x804c50319c16f15f80000000006b428d9a12d316ef862823aaa4c69b4fbfb22deca36cc3c70d0eda3af503a92edae584d81f3e1f35039786bcfc3ab8a06713906f151d68678fe2a66001d9dead735844b20bcf35fc653d1ba47a59417fc0fb52c70ac4f71b2e5a4a8ad2c8666e28a6452c', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000214, NULL, NULL, 0, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-852d-d9b953ec21c4', 1797508800000116, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0073e3852daf726dd271b0acme', NULL, '\x804c50319c16f15f80000000006b428d9a7bd73462233ef6294d01df421d2213ddcb1ff8f40d45b27a99d1d73d5b72c9ddcbc331bdbeb84b7616f0d5c7356349bd45ebc12147fc32eec65787d82e734468d890365d30dcf8dd0df2fe66dfb696d3afe00901323357b2ccce9c47698e3d19', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000218, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8531-04f96fb89511');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-8530-7d74905f88d5', 1797508800000127, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-73e3-8530-7514236669c5', 'stock.changed', '\x804c50319c16f15f80000000006b428d9a3218c11eb2c586fc013bfdee1944ab477998d44a8bbba7e500a491bfc741bc0cb72a5b5d96ebe6eabd2095b530256a3a5e2f4b9b0bf7306313b2168ec2d78eceb6074836cf4c268d0391ac461e44cd29a90702c01582551366049a2a56841bfd', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000234, NULL, 'null', 0, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-8532-9cf18c85f8a6', 1797508800000248, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-852a-095992259838', 'done', 'charge.charged', '01a283df-9e00-73e3-852a-095992259838', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000392, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8539-0ede805b45c8');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73e3-854e-f5cc74b3f239', 1797508800000732, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8548-03f3aa0b1030', 'done', 'charge.charged', '01a283df-9e00-73e3-8548-03f3aa0b1030', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000834, NULL, NULL, 0, NULL, '01a283df-9e00-73e3-8555-1dbfce22f6ed');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-709d-97c2-5c18560e8080', 1797508800001337, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b428d9b872ce66d0204d05adf973d90898f7e5e898563184aba6fded931a6d2f11f63aa43ab2ec338a666b3a600d4351c54f5f5512e3b7390641b7b061d56a181342c9b5ceb5d90bf4dd77ae9cfcb32145230c1d5775ee3a3e0ee05584582220b50a28fb3c2f47eeb27d0568fae4fc0361c2501a4669862a888fc5800b02c6dc5b14c93a9b7ce957894e353a2bc888b003f58bf', '\x65c6b8745e219bbb1eee0ca080b2b43ce885f30c54f8bfd608777a7d38556a69', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001350, 'LP1~gExQMZwW8V+AAAAAAGtCjZsqhSdo6dqx4oW3x5IxfyFa6pSmjLPfKMT3JcS72p5AzYXnSfKKZLENEwe9sW4yb09MHFxeNZL5meooFfUM5lr63bct1bTaTr/iltrrvOF8NHV2MVmdaLJnub2FZOPLVlM=', NULL, 0, NULL, NULL);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000027, 1799523738056673, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000037, 1799523738056720, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000084, 1799523738056727, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b428d9ab39cf423f041f67bb9a970f21f8207b27d488d435403faee196c03495867c1acc2ff58ab3265000b575164363696c332f884a86e8521963603c6d5adc172640df0b77245c47f520fb56df42539ca466def632f6cadbef8832fc05fe7cc7f0b856476dd8dc79840d837a0d9e21f138a4fa1d30d7cc033f468ab467dc78a53dfe49cd188ce624835b0b8eba1ee12b840dbcb70f19f05dedfc805e5e465eae6689271b74bfac5db55bfe493a060e9b6c597', 1797508800000027, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b428d9a540f98ab0697187e88fc4feb596aa63292b9a71fe300903052dc208303fc2fe792b1447b74de417a185b4972beb7e11bf2566ccebf79bcb8cee1000994fb5daa56e6d6b16093168929a52a91ebd8ef0e3bc73cc384787420a91c23b6eccf60827f6848c0d632cadcb99c93ae34a7d3abd00c7fc11c0a569b1f053eb6b3548308d709a32aed17efd2295c5eaa8d58d3138dc774225d27a2245a40f1216e283b65', 1797508800000037, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b428d9a6301778a2c3d91212ef02c6434f7945224f368704622ad9b80a20e7c91a5635ce97265f049f65ad18dea116c2859f1bbe8f6e1869b4f3f6300c6c35299cc59d768484f5923d2da597427c243ba4e4020599bad94b96b8980ce2c4c9c128f36f1f60987db327d58809833aef349e9910b08ba9ab4722c827e25aa72aae9dab56c1866514c72093ecae7fd1d7a18bd8c7323c002754b88fa18884a619057d13cfaafca706cd15cbd84f2471b8cdd900403', 1797508800000084, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b428d9a41a6b4fcac039afa8e16d873eee2a30debb91bf44ca9f3e072a03a519c3c13efac92e023612d9dfbe7c2052e8fe79be9ff722fe82d72458f0ee8d211e107a23604d3768c85fc4ea76ed1dcc8e8ed28d5f132c723df30998922c8dcf7c164fcce393837e2521c3a1503ff31ee85f51ec595b7eac255d277899b17d6ef14b807272d2d8c1afee545559bad2fee28cca68f6136779d8c09bdbfdc8c989804c8b7237100ec26839bd88a5875fc09dc8df4af463bd56a51d590200978904f37ef96545ec32f01804c181ada4b26c2b5d5f27844872dd7f7177f0dad822ffebe5ee933a29678a7e723fb1c2352c4b4744505a3d1b76b62bb07cba4fe3dd5839628347dc6f1cc2a88b1b9ae26fa3311079d9152', 1797508800000551, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000558, NULL, NULL, 1797508800000568, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGtCjZoVF/qN/JhdMmcOXTZefknzBUcS8RtlgaHKiDr0KoO78oz6fjlMXNufWdXvfWpXxrD0FP8eEm39j97fspSh7YHCM1Bgh4IpyC2clSwXTgdJ0LVXP2t6iMh2eDEcDNwgZFE=', 'LP1~gExQMZwW8V+AAAAAAGtCjZoP7Mxm7NdCQiSvhkXJHGaP8J49pAQ927XsBSsLoAFYOi65122gQPn4JnqoBexzcFwGWkak8xz2NXNU2HKN2be8psJp2isuUBxerGihHNnJgg==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b428d9afd0bae3c9f991dc8b71c427700667f109324c072cc5b5dfb4cbfe8723d5f45405263e6c779b969bda1f9d137f9a4b9e6edc3b8e0966401b9161d96d4277572cb9c0d5fa703e95ae208aef74f0b5b0570f1497b966bd132804a97da694e56c36073b2266f4390ae72c291ebfda9e4fd7e5434af5855a27d13536bc0e499e91f06e94a0a1f45d33786dced86d1f1a120ef', 1797508800000577, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000593, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b428d9a2e5510114516901e85c52d9f115efeca3a033ee606f2a85263e95b9308a574fe93696bacaa952d7cc308b04d6a44b8bf68dbfb057fd02879c023759a7e3c5c72e39d5d5f9ae0f4e4a19adfc8611d1273ba1969ee07990b3de719a696014bbb181fa8c88423963a233cf0f7a2e89f88624e998bd7403a8c41ebbc3b12908829f3d536cd4f01625126dd3aca9cb6791082412f0e31219e540374febf996e40e151d97497e96996759d7939ee32300ac8b6', 1797508800001222, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b428d9adf429228f1bc623e8ae57d5843187fc0f91dc8ac460eaa15358dd7dd40a95cb3f1427e23c5b059523a29c4577ce83b4edd78d942be4bd5a2856c69cabccdfd2b2d24e53caf7228ba65ccea8ed2429bdb4e46a15faec71407d28ee0a1d8c1680d4e99d7103b8f45e5486798e44f6634e1ca3a280cfe9df568f35555a8575fc321c631070f29df4969a72183250de388114b154fdc753837e18dfe61d6f98a013c', 1797508800001232, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b428d9b42e81845d900a251dbb7724f7b80d484429784b7d00c10acc30d6ec53afc5a011751e871f0a263e859c52dab6168fbfd06127bc5d7fcb186cf8781ebdbb79a7d607eef633ca333dc42b3916f96787338bd68d0619c09f4302892a3c91df51d39b6862c161351186018b98a8a6997137bbef55236cd2c69fcad28d5dbd50f74da85c3b1cd226989564d446cb527de96686db0d31d84ec945fdab8a431fbbb04500bcd227551bd50668c60ab6887c19b3c', 1797508800001279, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-73e3-8543-091668827f31', 'unsupported_type', 'receipt', '01a283df-9e00-73e3-8542-ecf4f1bfe708', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGtCjZpBn2RHTCz3tQfJXsGQO5S5wgrAJqG793i4la9nP0otQNjIjtpCqxdhFqumRtb/wCt0zjEvAXGuqJ4/Pj0igW1RZlk+ErT0CaPjvvPlclpgt0kFTvtZ4sXtvhmecQm8I1ljeYIBNS5PGe6HESvl2PEi', 1797508800000618, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-73e3-8545-a279fb511e64', 'conflict', 'receipt', '01a283df-9e00-73e3-8545-77061cd1dba5', 'ac0512ca44ca', 'critical', 'installation', 'LP1~gExQMZwW8V+AAAAAAGtCjZo3ss9qTZ4ojNi9ZkR7ZMz+afBoJRFNuTLrQ74KjQLweiqhAX1yC2ZAnl84bBrztDcynbaaYnytIOFInHyLZp6K36ru21R6JBm9MW2gNXEQx5svnFd+OAb5jwtLGlNcK8QxKPKPdtiarmplNBw3okaDZfnXlJkhikhZ7vaOir3rjMWDA1M2frU71SqTwpf2Ecs=', 1797508800000648, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-73e3-8552-e4abf579b73c', 'unknown_outcome', 'effect', '01a283df-9e00-73e3-854b-7c51785113d8', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGtCjZppuBZFq+1bAv5vD5O66PajiDIQCebDu+hmM+lTvxHIUQaebMfyZqy6wGAy2QNTxUoSW15PKBXVn5crfbelh9ooxPdWgcJjZO7Xjpf+O8I3iNt+Ql3tMrn18ZzrZyFdgOWFM0iszcMUwyrdi9IJ/C/S', 1797508800000791, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-73e3-8556-732ec62fc293', 'rejected', 'effect', '01a283df-9e00-73e3-8548-f3571460a503', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGtCjZqUVV8BUk8Lc1gmfWhP5lHhPK1Ihf985EajHeEi7QCOtLD8tceSwtyzfuAFv2vP4cqLHp1NPhLs1QnoDQQK7nmNo1xZMTMnNNUxZq6Q62LrNYZVUq/iVIUzIlfuoIIvUdxH26RPCBkOaWEoRdJ9rhXbd5Gmpa7vr/WpL9oPDMdZyg==', 1797508800000866, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1799523719.860328/17911","objects":"17884/17911","cluster":"7728895522522770747","timeline":"00000001","has_synchronous_standby":false,"file":null}', 0, 1799523737159979, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000093, '\x4391e7dfb8c9cb81e459853d7f844276', '\x77ce3b40d7f2940d', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x4f7ebd4619dd8b629469d646a5d30a76', '\xccefa7f40113f231', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xf8edc44c5b378fd198550003862440e7', '\xa0808a518e09ad3b', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x65d5cebe6102f7f83cd0ed803247fe4e', '\x974ffffb67e1c1a2', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xd56eb49018e2d10be37dc79ac8273f5c', '\xd3ff1e932407a796', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xb97f567bca0a0a33dfb0304c164fac33', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', 'cba29fb259fdc8146fdebcb4d9eafeb5c34873a252d93d092bac0ed2af875ff9');
INSERT INTO landed.landed_meta VALUES ('digest_key', 'e3ad31a541e19b7efd9fa037b7a2a49e4e8c5a411294247e2b550321794231e3');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', '3e3e2f75e7516b0085c6ce76e58f39ea0d4977b24fc1a3f19ee37b32e5b71349');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"is_self_starting":true,"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/19f669bea612c71f0caa71e88b23da6e', '');
INSERT INTO landed.landed_meta VALUES ('credentials/publish:stock', '');
INSERT INTO landed.landed_meta VALUES ('retried by/37a8eec1ce19687d132fe29051dca629', 'b96040e51c898820230ce5dde2727226 0');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000057');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000071');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000343');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-09 19:42:16.828312+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-09 19:42:16.828312+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-09 19:42:16.828312+00');
INSERT INTO landed.landed_migrations VALUES ('core', 4, 4, '2027-01-09 19:42:16.828312+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-09 19:42:16.828312+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, 'f469e0e0-8cef-45d2-b1a2-8bd1f691133f', 'outbox:stock', 'acme/tea');


--
-- Data for Name: landed_order_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_heads VALUES ('outbox:stock', '5cf6adc62e75d8dad0138b2f6ded201a', 4, NULL, NULL, NULL);
INSERT INTO landed.landed_order_heads VALUES ('effect:crm', '4c1f7e4e877ca0f88cb81d0306ea7c5a', 0, 2, NULL, NULL);


--
-- Data for Name: landed_page_groups; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_page_groups VALUES ('2da030e6af75767', 1797508800000619, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('fb057ea8b774627', 1797508800000649, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('2d70bd5ea25e308', 1797508800000792, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('96bbcbda158f3d3', 1797508800000867, 0, 0, 0, '');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-73e3-8542-ecf4f1bfe708', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGtCjZo4jVyaez4DpDy4VPDepv2OE0Rz6ojdEgc6Pjq00lMMo35r1daCQ3IPyd7mVlqP0iQf2i0GwhmkPU5Rnu+o8g0uW5ZgrH+q9PPhms8DdfVt5L966jvK+pHp9xbSjTeLUjc=', 'installation', 1797508800000616, NULL, NULL, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-73e3-8545-77061cd1dba5', 'conflict', 'LP1~gExQMZwW8V+AAAAAAGtCjZqWJFStOhDS9/x2tEBeNwWiqlxgDR6NTU+yEKWUKHk43RloxEjkidp2CxPME2qTNyck68URnSgXZ4qrCJelaxNFVYOWCukr64HHGJKWRNc+pfQKwLopTrSDx5DfaC+CTAX5Vc1Z96uctJccpfvwyBFi', 'installation', 1797508800000646, NULL, NULL, 'open', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGtCjZrnNvHHSu8b/T7JEmapCzTKmCo5RorikIUZpE+0SThS+qWjEUtbjBB4bqTYnU5BFJ8vIADLFFzV71sbakXJEDf2mKB4KsgJ4XLPQyOcoAqnQw==');


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-73e3-8527-2402f6d27183', 'hooks', '\x37cd22b5e74156e37d00c3a604fe5b42c2aa880ea6649df8fdf0e6d36f40b901', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000057, 'jcs-1', '\x344611d70c7db4922b786a4393eb9730caef6da0958e48db7dc56267cd3f68a9', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000370, 0, 'LP1~gExQMZwW8V+AAAAAAGtCjZqg3MeFrDFX6P+A9iG52z0/h7W2mEfAX+V/pMM8eOwHyaKzF5eHxo1e0gVrNgtwyDs9SF6IpxXLUk9XWgZf83w1Z4aMnC5FnpL1a/g1vZQ3rul+dBiDgyP2UyhLu0iVWpan9Rc73Q77yMWuT/qwuJXedNblcjzPJs+SAuTaUK79MQ==', '\x804c50319c16f15f80000000006b428d9a06c9b4111d0a4388e75218b149c6514af578f0f6e84450970dd8dd53d16b5d5bf0e106d97836f0b88dde3b33b3efd2215cf03cd4da910f62f674b48ed2062ed5784559788663dd27f339cea896b7397b4ab09b4006d1d3fb5a5a2db149f7a93a4ece4a4c20906eb163ac05bafa04f70194fa227cf33e81b0fff984f9a98738e0a3bc0906cce4ea3e1887a78335579e94', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-73e3-8527-c7ab46b7a243', 'orders', '\x12a468901134dbdc5c4fc96ebd698161954bc622f84ded1a32795692324a1759', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000071, 'jcs-1', '\x30f848ace3acef4f27e78825ea8e92cd1ec90d03dd6f86194e883c91ec4d83be', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000370, 0, 'LP1~gExQMZwW8V+AAAAAAGtCjZpzxRVu3C7qtrorE/xa9TNlEEd9JbRTIy/X/znMZVh5mEwbkcOQzIxxQxnighM/8JKSfkyu5u3KeJsFZUaq6cGWhIu/2v0ygMjEEQKlTLNg+uT0skW/zBTQEUzOmiyJVrYfV7OOYutCAG0KbDoKdCBP5CS6mhEumJxbjRMEIS5yFrqat9kvUV6LpchiZMH0DwfDfn74BsyBoLfZEu2gtp68h0H4SfpgXiTB0i1s801zCf5QH7BOh8vhKhJRvDPpYKlImMEs4PM/pMyABaNp5n78', '\x804c50319c16f15f80000000006b428d9a56a2b0a53eb67e2d77214aaf990fa268539182b37971762d6e4c798acc07f3a63098c37b881086ccd0071e9a6de1aeb95acf4503008f9634db48bb94ed5e64f2d59d3f5535b66b064522237829cb3927ddcd53141c513ce04cde9e139d5b1355', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-73e3-8542-43869c9c1c22', 'hooks', '\x2192dac2435bdb90be7ae7fd8cf6f5fcb7026d0dda5b78e5b5b27787f4153456', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000603, 'jcs-1', '\x96c587cab4724a3136bfce2adb20dd871f5a27e3b8b5da46a46c35af211ed3ff', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'unhandled_type', 'live', NULL, 'acme', 1797508800000603, 0, 'LP1~gExQMZwW8V+AAAAAAGtCjZqRKVtV9LNQZAs/xgGs69h5bqFTfFYe/PN+B0zMyRDBmSa2gjojrSskNm363tRTAv2rg8IAjR/wOxBIP2LZgdfGceY6xVq7xlGEieaGpaiCq9QpBG/mJ4veaetnXphDCIaPYEOG4ZYdPPGfyhqL2J7Fr1+iaD1ukQX5qO+BeYxtdA==', '\x804c50319c16f15f80000000006b428d9a777f7959bf3890bdd097a0a79ac1ef5912a52dc4b753feb278671d72fbd39764cf2cfd45d5cc8215222541cf6e3e7c285a120529432e907c43ee949cc4ae4aa51b4840fa3bd2dd584e57289b885a9f9c016f827097f504e3c167ca87258858c110b3c820d08c36aad2aa90e6b54038d639ef767548eb9710d59c5ac054946d57a8904a934718612271035dd52593c43c', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-73e3-8542-ecf4f1bfe708', 'hooks', '\x978e75557ba54622ae4a39fe621cf4fb80745dfd4a50c0a76b221cc2659b77eb', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000615, 'jcs-1', '\x52e3c372ca6db1dde5dc36e4f54ae5daa2f6881ecfb422835b0f6fe441aef481', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGtCjZpHydmzupZAT1N/woMBJNEgEH0ayvLxii2k0rk3N89LDQdssBp5dqG3tJ9AOg3jb74vrqp0lsbwhlGraJ+TDE7hFn5B1uGNTw6jmBj85fjiF8lO9v4TSGNwmHFksUs9m0cVTkuQNVK9LXFjFE8dQL+y/J36nehznQi1YwUwAiqd2y3mrKYlI+eWktS5UYeMj2g=', '\x804c50319c16f15f80000000006b428d9a75b0c6de02f1e24a750078ce157acaeedb49c6fcd7d35d909ecbec33d8e46a21c99cd06cf0199edcdba1dd8698f7737deec4b7b8c5e228712de61667cea5293e89f7142548df40c2e0461892f5d9fdc7d53dbcbf21ce5a513085dd7ba307e8e8bb77f06be706c33b3597ecc24190a575ed5277a38505f8a60cd20c45b09ea047c5d310b9e38f1760f90576ce41733094a5fc75b29b37d54c1a78347b3f751af7', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-73e3-8545-77061cd1dba5', 'hooks', '\xb97f567bca0a0a33dfb0304c164fac33', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000645, 'jcs-1', '\x703d04076ae4fc7aeccf1ec9e33d1a6130baafc285249c4a6a087884eea9a83d', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'conflict', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGtCjZocA0wyjtef28xNrHVXUIc6op74doMcvKgwFV0MkRNrYBPQSc7aDK+g6VA/BP0OBKTuBo9aRj+/UysuyNkMqqMMWJ5V+lWIURTRiErXLC7S9OBvwFTChrxgjrTe1HnHKs5dbf+ePGke29vSa7R1JY6XESEN9P13dNvBdfRjRybwfA==', '\x804c50319c16f15f80000000006b428d9a4caed206d6914c30aa20492b9b760944b492d156e28920f2eb732a5bab05d9f0e188f5ae50a03bfd6b5ef1ea89f6dc670a7cf6995b556d3a11cac0edc3c89f1e17a4cae77a9e8f722bf0635da76a31fef488e6b6b98feb7774863f85040e275e96d88e45613aebd29a835155516d4aceac8c21acd816c1301c043c14b14a896b6fcc959f4dadf11893d512882ced3ba2', true, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-709d-97b1-ad02ffdca035', 'hooks', '\xf2b62f45a5843f60411821f86835acbfb29b9d680080f8031fa359b50bc8cf13', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001252, 'jcs-1', '\x03a9d0f2d896186b4dbec9c3f07ca7f0ae503e689aaf49f811f66ecfa458e4da', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGtCjZrv5ooBrUC6yL1cP1K+EfEqyx+rEBYpDlkkRuWXuHLwaMbf5jteYglNtqo1noGux44WycyNskbtjFz6Eds+DsLHqQ2Mi/QqK6ESE4YeeO39ihEEHXdHPr3Y5DeyU9tx2z1BGpxydwZsu2L7vEyB2FIWOrZuX92soBiQWURNsmSWSg==', '\x804c50319c16f15f80000000006b428d9ab6f3317072769509cc50333f70a2345f1e038d856d328c629afdfd8422663dce64ec98338abc1b2f445ea0c6fe2e3cd8e2e523cd063aea00f6b36dc15e2e704da8674df8c586b4ce17c3faf1a5aecc2a11da32778cc5799bb206b0eac31899af530b0d8ff974d45f1bce769489baebe99daaa8d8400400053a8c70136f976c76c59b41715ce8b31a2ad6849367779966', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-709d-97b2-c18938e36fcc', 'orders', '\x5668bd1ec8c1fecd3a92b35e4b6d2c868c5c6c97363542b2af700666759e4e08', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001266, 'jcs-1', '\xa234659918cdffc1d7f0af6af9c0b313e4c7c53f31df299fee90761d25ee0cf8', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGtCjZr1RoEpKOCiX+N/ifYDqCBNGPgGmcqXCNvXReQKloT/LO4qS5rrs050bHYqfOy0UD/qATNqPW4p3M4Kn81Bnr4UEmaFzPb2woq+VnZItj7c86nYM4FAYhDelLWWhwhJqVk3ogDJMC07paVjskfadHpJcha6LcEUBE3ftsAiJZblAx163clCol/0ha+Wg900tdbGFGr0kXVsi1i8bYKDtEq7yFnvLwX+zNxOJKimPuNS+xf2cnUT+6Gz0kliBS/Y3d+8WlyXN4BUSnkMQCko09y9', '\x804c50319c16f15f80000000006b428d9af6ce1b3f3479b495f40c566d9a71dbf1a74f815c8f213412849f110bd04bb5a6cbd3cc3313a205ebccff54a0194de39ab27219af0d4e8450689caae91f0db59cd8841adc17604a17a443fbfaf044db8973c98d4d6e6ada7aece24fdfd71b44cc', false, NULL);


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-09 19:42:16.828312+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-09 19:42:16.828312+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-8544-920695e3fd93', 1797508800000626, 1797508860000619, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-73e3-8543-e8395ee735e2', 'unsupported_type', '\x804c50319c16f15f80000000006b428d9af7dd135f975c438b09a8b8bb0865abf40ec57ad51d2174a755d1c646c2c58f3f6aff8008c3a798cdf62d0c6b6985c484ec883b8001714ed18a0c4fcdfca26cea7d4205fa413b22921dbd0beb213f941f3513ad61d131627b61b8f3ba2f956c8c20118ca2739be35665e09d94b12029760e2ba24986626625fc16694ddc6112548586183cf8f0a107079d0691cd141e3a6a5773b1e1f16eac421eecfe9894427e899d6e2ed95c30cf8ead23f5001a4d2c9d97ca0346e4b94fd59f0fca4a50c386771d69fb7f6f98891d7f4483dca081c651d5f36e719199e1cc77e1b65066db77cfb5fea58441f913ea0716645213b8aff235fcc56f76850f27a50188166ca359', NULL, 'c946cfc0650777d', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000619, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-8547-458a342a4ae4', 1797508800000656, 1797508860000649, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-73e3-8546-53d4e0b748cc', 'conflict', '\x804c50319c16f15f80000000006b428d9af0b453c281acc3f8f2ca33547f6e8d3fd71fe055aa6b3dd22d1a6b4d397c6602038b18ed362132cb393be7be8e15f7783585d49de01122b096ee1a1dd848a2cf028a357977943498e9f26f0e96a547e3f4205fe5796e41290c12af626c3d225eaf975df610e6a8e2546f7d4f233126ea392569436ef6038404d24f6fa90e1fe4a0e4ca4878c6c5d7adab4337a1e9772a662cf436aac3e5a01c58c8febc2670b336a62f75e413e403f73ee37183ad32b08c0b228d66a068c3153608038e8ca0a488699eeb40e074d1e77faee8387b4e94f64b1a6f70941a38fcfb6c9efd24db88a26dc2bf1ff03e7373958647b01e64a7fb8403bdb367c4b0518a3556e95ee48f', NULL, '61868348753c83b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000649, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-854c-20256fe0300a', 1797508800000695, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000695, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-854b-bf9a60cac231', 1797508800000688, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272245, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-854b-7c51785113d8', 1797508800000681, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000783, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-8554-6214fdc99a81', 1797508800000799, 1797508860000792, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-73e3-8553-cd8c1148fc06', 'unknown_outcome', '\x804c50319c16f15f80000000006b428d9af6b77a30147baef959f6c07f01ef2051ae5efd17722765782f6567b5b22600816db215192e339918077f0af15107529b54226f35caf47554268788fe3a4f2be9722a2e2e6e16d4e79d18d52ec42529eecf76bb532210438be6a79987bfa252901f4bdaec620b436378abd550b243c00ca765852ef8a495c5b4eb6e595513bc47d161204eb8c2669c63412691db9cd2930f0da90764173c6a9753cc5d174eb6d917b9e4896150718d49478606ecf7b23768700a97a55edbcccf09028b790b3b1075b2451762691a9c68a6bd6407385ca0d5b33d57d8c829d053ccc1a21dfeb55b80bbbe6eaa1b43489aa5bfc02d302df95184c8cff8877530b016cac0e888d8c0', NULL, '6b193e05019c0b2', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000792, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-8557-9d9d13cd6083', 1797508800000874, 1797508860000867, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-73e3-8557-39135fa89183', 'rejected', '\x804c50319c16f15f80000000006b428d9a56d8fe1fa0a11e4913a12e5c6697f34f8798d2cbac884df29cfe711c878185b98a431041d9d6c4e2708d78df49ee6b3d95501ff2969c9ba31da607abe0b7dbf81cd8f992bbd38f8b648991e42dfbc6e6aa577885d79835f9a2c77066bc555e62deaf3d42ab2cdd1f523d8d5a8854c7d063261fd82843a1b064755778d596bbaf0f2eb5e07dfc653371b3d28f3bb12903c22db17316869220b41eb6e7a59d2c726ba80a79c661a6d2f2507368b3588650fe3e22ba5691ad7d404ab5eccb7d33e883f7a7b1566c286c0b255c41735d7a5daf70631171060f5793ab7a687cd07fdfb123fe093ed990f738afd83f5d326175', NULL, '56b62c795a0dd8b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000867, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-854a-24edf8398620', 1797508800000673, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659986, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73e3-854a-e499917ffdbd', 1797508800000677, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500792, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97b0-c79dfb06feca', 1797508800001172, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b428d9aad03a0e45fb2ffd1ddda9031e33b3eab6ef6ee5acbc5ba4ae7936be447ffde9877224afeca9c29b6616314a273cb1ad3059edeca56f32d3d1827a24761059218c405efadef4186dbc77798808e0877dfea0b54ff4051ddc050790029481ef332d8a62178d8466e7e77ce66c3167c870db1376760c578e9187c5058e792752d31', '\x80cae14eecae6ddb143ec4a70ee5416ad5ca0d8a70afd8e3e57cac4598bd0b0c', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612929, NULL, 1, 0, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGtCjZoJWTdnT85nLqXa5PH20EX0q0faW+wyHLOMswZJ9U3rb31Ha8L2RZKzXhcY7Vi/VOORMQWOGuqcxnqFYDgk+/Gg6X6VUQ2YWCjMHdwhGpSD9Z3AIpxzULCvF2YCrQphQ40=', 'pack, in shop.py line 105', NULL, false, 0, 0, NULL, NULL, NULL, false, false, 'failed');
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97b1-e8f77dead689', 1797508800001254, NULL, NULL, 0, 1797508800001254, '01a283df-9e01-709d-97b1-ad02ffdca035', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-709d-97b1-ad02ffdca035', 'order.shipped', NULL, NULL, NULL, '35a8f92f876df4be', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001254, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97b3-507be22ab79f', 1797508800001268, NULL, NULL, 0, NULL, '01a283df-9e01-709d-97b2-c18938e36fcc', 'handler', 'orders.returned/order.returned', '01a283df-9e01-709d-97b2-c18938e36fcc', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001268, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97b4-048e53936ca8', 1797508800001288, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b428d9bbfe9b1ea8c19868f2f320808f64ffb11de763fa159726d1264ac2735a1dfa50c52f35a40aaed5b1d429d88aaf6775b8ad0e84e675b8940dd807a032c579508148e68f7d2a3b66c8c05311f126c77263d1be6993c77a400e4cc2fb291447d608ea76cfefc6f9d9c01cdfe1b99e8757c1b0204ceeab618076cb20b2530a99dcf3e', '\x43c432ff0a1d7c1171c43cda8aea8781949feb054ae9d27832f3f82f15f39630', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001288, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97b5-8561db58fef1', 1797508800001292, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001292, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97b7-5c4adf9cd07a', 1797508800001296, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001296, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97b9-3fe95aebfcac', 1797508800001305, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e01709d97b8f294f81fabfbacme', NULL, '\x804c50319c16f15f80000000006b428d9bf548775e59533a7bdc3fdd015a03c6d7f8f95dcbc91d786b533acc9f39734466a225c745b2e13e1c79a684e0f1f89b4eb2660709fda8f58b1b2a10b79b2313b96955614a3700c2f0db25a1fbaef021be05d334ea0f7c3cd3dac653714ff27d02', NULL, NULL, '646a9f9c1468568495239bcc10b7b2da157f65d73179b4b78609cc631b8fda1f', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001305, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97ba-ad834b6250d8', 1797508800001310, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e01709d97ba4518414ca352acme', NULL, '\x804c50319c16f15f80000000006b428d9b49621abb48661701478a9819f5501b6fe3b0b97835be5c4830aadc42e679f854cd35e4f9aafe49909ccb1ad8239dfd941ba2ee612e657772ec32e0bc2ea3301f8a34f46d2ce51d23998ed8ef148f75feea0566347a2dc943f95deca000693624', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001310, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97bc-c7e248cce170', 1797508800001315, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e01709d97bc6c22ef220bf3acme', NULL, '\x804c50319c16f15f80000000006b428d9b8422a9c90db668ab3df7c31cc6e19b1168e45e1c101292c6243d15f8c81ce92c076b028b42a347717603dcb671d2761c352654a4fd039a1e5b039094571cbde803f2d69732d5ca52dd2e1beb960e6ce9024984d83666e327008bb12e12d7e2df', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001315, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97be-7f04cbff3fa3', 1797508800001321, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-709d-97bd-9f6dbc60cbc7', 'stock.changed', '\x804c50319c16f15f80000000006b428d9b2ec465223fb7bcee8abdcfba1c6c91cf8cc123b65675342b54b83f6799075a376be5ac3b28610749700116e413ee276f337317c81783d0ab3529d05becc063064e0a0e74a8e43de30b666390fa5c997a9c296c26a0be9a4ac1991ad73ecfeb3f', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001321, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97bf-d9c7ff5c0255', 1797508800001329, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-709d-97bf-b493d130c9f1', 'stock.changed', '\x804c50319c16f15f80000000006b428d9bb6a1c53c2b80afba603ccbad2ef80c430bdc587316c0f81b4a3910fe5e84922005897a01675f7dad19ce6383264da5626c2e63617f3c89cf51cfd60d50ad2dff75cc13fccb3e3db75edeb3b564d0792818b8077ca55c079a865b5601ffb6783f', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001329, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97c0-e06b0bd6342e', 1797508800001333, 1797530400001333, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b428d9ba29cb05b3831d6416cbbe234a58bad77af1583f798874252496b2940f77233a2eef23576b55e6e801553f8d489c8cf1ff1ef8c6c5b1bfe40dca0a04cbdebaaf3b3cde7825d71ed40504a18e31eb4e2cf7bbec1d6be41554307947f21267d926177d2794ad6ecd905651a0f0dd5c2c40f3a264ff0b2a17c5bea0c3e34d6b6bb3c', '\xc2612b663ac419c7eeef9bfe15d88806fc95a6feb24540168a609cef7caa441e', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001333, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97c3-82965b4098de', 1797508800001341, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001341, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-709d-97c6-86fd2513bc83', 1797508800001367, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001367, NULL, 1, 0, 1797508810001376, '01a283df-9e01-709d-97c6-ba317bbe6357', 'vm/32003/d7eef2', NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL, false, false, NULL);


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


