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
  INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, state, finished_at)
  SELECT task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, 'done', now_us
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
    INSERT INTO landed.landed_finished_tasks (task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, state, finished_at)
    SELECT task_id, created_at, not_before, delay_us, attempts, lost_workers, order_seq, cause_id, kind, function, key, type, body, arguments_digest, cause_digest, order_key, origin, tenant, 'done', now_us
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
    error_location text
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
    run_lock bigint,
    last_error text,
    error_location text,
    traceparent text,
    is_blocked boolean DEFAULT false NOT NULL,
    lost_workers bigint DEFAULT 0 NOT NULL,
    interruptions bigint DEFAULT 0 NOT NULL,
    retry_after_until bigint,
    waiting_since bigint,
    run_started_at bigint,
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

INSERT INTO landed.landed_alerts VALUES ('2da030e6af75767', '7f6e9ebea895', 1797508800000599, 1797508800000599, 1797508800000598, true);
INSERT INTO landed.landed_alerts VALUES ('fb057ea8b774627', 'ac0512ca44ca', 1797508800000629, 1797508800000629, 1797508800000628, true);
INSERT INTO landed.landed_alerts VALUES ('2d70bd5ea25e308', '359db996f9af', 1797508800000771, 1797508800000771, 1797508800000770, true);
INSERT INTO landed.landed_alerts VALUES ('96bbcbda158f3d3', '207d334d84c2', 1797508800000845, 1797508800000845, 1797508800000844, true);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7ea8-9b10-70d8d2bbf08a', 1, 1797508800000244, 1797508800000248, 'vm/28906', 'success', NULL, '201', '\x9d8f0664363054f59c9189657e9a8fecc8bf3a77067902d1e6e23cbd5e85fb31', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7d55-ad30-0f272d558555', 1, 1797508800000284, 1797508800000288, 'vm/28906', 'success', NULL, '201', '\x1f925ae526a4853d811fdc997179f7dc12486eee2cca9a939df4f51b9ac60f38', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7eb9-94ec-e52be23a9d39', 1, 1797508800000706, 1797508800000710, 'vm/28906', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs5swmpV9MRuEayW0LXMS5n9oIIzkT2vJGdJK394ceucSpTWT6bD+FSCvCapCySGEzlYVmgGwgy4hjrAUDz3pE9JBY9KiUnYtwtNQUvVDHvVkXnCA==', '402', '\x08ace3b25070c42c6fe1e8372d50d2b6db8145d29958cd7b4ab38a5a6289502c', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-75a0-ae9f-2e123284460b', 1, 1797508800000726, 1797508800000730, 'vm/28906', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7581-a6f4-0e21eedc469e', 1, 1797508800000756, 1797508800000760, 'vm/28906', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs5swmy9fGbnijg6pUooNlkYx9qUaxjh7f3BPqbyyU5Kl8pGOcZJ5Q084bTPajt8qYAo2WsTHmlXEa7GbHNc8KJGVTfCgfFnPhwSAW9Qo7pMgXabw==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5swkUETznK3nydVPFC5sx5OHxNRbyN+G2ISBxf8NCiy1Y2VZIwafDSnqXRLXCDHClNrUbCXsVDphhiVYLvnYHJoTDNcaznCe30JytqBlU44iW/Adhuo44nQfKDKola74WhMJbplb5IcIQd2wepmdWYKs6', 'LP1~gExQMZwW8V+AAAAAAGs5swnkfaZB4ZISoRAun2TmDZerWKMrilLW9m99k0mgCM+j9ZiJKfxc59RwlJvmq3+gtUWD9HUb8QSElcBUCUstNOR8XaSRqJaa8atHClsPFnE9Rmdvc+1CkooqsuJ8zmHJoyLJJex7AqCROucV3iittanucQIxZAN/5MDTLhMh4U6cG2THumh0m8GkQ6b8uVakloqla28g3O0+xV7tUO9J3nN+vSJA/6Tc5WEHU2CK3V6bkeKWZ9CfSAUxbGfKUeGnop2LAMSpMUXYNjsJV+KOSNgw3UKDsLnMeDhIkztB5zkDaydGamyKjIRi7HHd0xiepA2adxwjQoXvg4aFHtsbpXUvsO8syksWUP6S5awdeK0Xz4fsfDBhFv1g9lJUFx+lI/NPoqfSDU/0ld1Tk9hdgC5+f8ENhkdcYs4OykoqvTjfDrDY4WX9TTT+fEjtl+mSNmXvOvWasyWtC10wLK985prxYkIg4rlhmQQg1h9GDYx1m4TDhomJe38T7H5Ljm9pp5XLWz7LTHooOTN8tqZrL399v+ckhQwOZzxgXP6ypM34ZhyTrhS0Uv9xbFCL8lMw+mFlBSsdbQaILtoeofvQU+nCbZB8V14JzItIKC6OUH3smTIWTxHIMEA395le/rxoM4kxzVf0wfHRqRc+2w4oWVbmZd4bHOogCo3mHCHZNIgVI8lqrgkQ+THE246vUOlp8itZtMKNl8RWAWfT/n4roQVmzJvfnNw30b91FE208JFazjTXYbTfgoA3ocmJfw2HAfWy/fzeGlxUeaApZwjK7kV78rKp1dm9fpn48L1KZWhDkgxp7gdtI9r3Qkv1SCTL9wjIgiSn5OMgUAeOa7AH9HHOw3eNCq5RqrFxwblsCuivjPbK1iFC2Md9ROdFtmpvINBZHakbgWEwK+ldpsn61MRgpG/PlSayjsKR3umQu+vvd9QijA4P9wM8UhTZnoQM6BteqyM0EiR2w9Szrmj64LkuE/lS1QC1OTgFB/EUpGburslVpAOfYmGMJE2hQb/Xey7GruS5hv7Y1NEzV7kf+t0S5HtY2pQw1gV2fVEllY9pptQTJG5Fg4hJ/o/Ta49vhvqNHH9UgB7k87U3+UY1w6QtAHG4cdHTxFjhBj5SBqjWGwmf7PrhDy97eWK1sHtDgEVTozGkgb+DnCWAVOgwGZHdyMRBLf3Kac1a7aw+vpe/Iufhf4MDKIsyBKohP6MzZGCivOSlU69y0/Fjlujr22OauA8yPwnGr+CtYkBB2G+NB2EqRQu3kJrXHmhC27wAqkveL0TLye3f/D8pqOiZdO41in/gFa1INDZ7nD6P0pt0nAZOpIk69bPSmpOxJeGiAGSUh1oIZTQLQQbbCj1ZTdlFY9jdEHGYvgQfndlfAeZCEx8V7K42hkix2kptx/aA7EKilwJdCrTOn3OY601R/Eh42kuPQ+LYLZpTzefrGTgESc6CE+HomVO0CVwS+bRSu0jBQNGrRwvV6kdtRviNV84gVl2JNeCILcxcuuTsNsXRysJMpJ5Mp4oKNzfChg3c2WPbR4GgPnwsg1GddXJ2ED2KFs9OzNeTPX6Lvo2DHEGMumC6uBtVeucPguNDKgxwxo12iVZZsyNSm4vFAcsg44+6Gc2kT6eWpV/fKBr2Ya/GyA+q2+GmmedSJtovvUVLngZHdjRqjJcxmHq08GMEnyPuxgkBxpZ7Ai8iy9FJEh3ulmqx5e4naNDdug3qB3fh9ZX7/q3l7gNHzSpssCxDEdIkcNC2mZZwSmrxozDcZnuDBoHBEEx+mgMXtWbmQlsrH9Lamd2jWtFdS6FdURL01SBCMgzuRvq8fRSZ9kfBdZUCl+9Y30Iot9745lyVfQhAkf7QgiEGWBJo0Waa4ifVuAvN', NULL, NULL, '\x6e048d78f47ab93aa53aa963456b22d397d59db440c50eee5e4e6046174fe487', NULL, 'write.py:69');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-78bf-a1bc-5979f255daf3', 1, 1797508800000837, 1797508800000841, 'vm/28906', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs5swl6HhakQusRlyq1PZFTv3SinnDFxx4b1ZU7PWouCX5tQE8M4SSwF0t//259NC1SykHFnn1ZeUqF6zQdGSD+z5019PjzBzAWTwVD+GK5WPdySQ==', '404', '\x08ace3b25070c42c6fe1e8372d50d2b6db8145d29958cd7b4ab38a5a6289502c', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-74e4-88e3-bc45f7682df8', 1, 1797508800000935, 1797508800000939, 'vm/28906', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs5swnU0WfeJxk1ttVIYiLOOgLuIg2x+39pQ5pVm7S2M2A8am8lYHLxd5WUOX50N71P7NhSG+oTQ0g8WAmuBUCZ95ZRnOLPPSTwZ/NgXrpkuc+ezA==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5swkyWx1jOqSl74HAalwYjbcHp6m8600UjrJwEMbBt/5KNBhowkYJXHyrbpPryP055F2kZH3B2gAz1O4s9P/lGLEaPqUD38ceqwFFax3s5qPkLIa9lrLw2CZpdMN3xdEs+N36ZFzLX0EA0dgfovUI7TIN', 'LP1~gExQMZwW8V+AAAAAAGs5swkcqwnm2+rJ/azW2fU3oAPIQ+djGecgRCsrsnPSxYmXc+lsvmKUXjMOp+DtF6ESpCezD3OSwgjPF+LWZbk2wtPQATVhH1AIXXJy4VY+r/gw/+1qvwj/GphDLciELbXtmoQOYK8il/JMW6WRBBd6q4TrJotL/OU+QVYR8MDSU8KlVa2n5nIPVNKh8Opqp6hzMcgUTKeeZeuvg6wkbEu9L9JZ5DGqYNq0oz+LcIo/q+358HD/iO3E2LTXg6tOqcvcUVd07p/mZgy5GuFTGqjb+K21SutMyAXjTDlD0MfeWA4njnF2dbe4NbJN5wamCGJLpcx04sRcJ3n75VbaZ4GdFTe05KNkuOR5vnSJLmiEj2Vg21tk9KXVCu4dRlUdpjuH7STgW0wRTwZoDp4Wt1r7C4+Hwhw5qPXp4bU5zvMcyYuF7eeJBSSnP3e3Lx9twZdUpR7zMiGNTOViK4KR8YR6JDs0gsqfviv3tSGOumHrtzF1cl9oPgM8TOMbX18Z5yzyyvhdahZDuZHTmbkrgw8+0FQszuEzLIaohcscQ4XPqF4iPjuk802liy1rKonBddeMkv9/0RZfBkAAhODgDO2c/OT7B/9RtXaQVJnKOCGAf9wWpudngJUInEpY+rZ6vug6YO3G9QI6fWNK3DkIIDMtM67O4KFQa/pSDpskbzFrsPRSy3kMDOOX3jXMGavmR4VEbnmaYOIfrAt9kN38I289+gn4EGVu5ZkkIi0FPIbPVHQMYjX9V1d+lRyHokhdAVZgl52tl6WAob4LN6VhrtbM9PTWcnbCScsDXmS6QnT0g1BfM3VaeT7YdflJiYHZzW4rorycSsgvFK6kFnp5PdXMOUviVPfZYe6R7WKnH9i14K8ntFT9JnZFFgKcjYiPeIQmoYIk/s+lY+x92Gkg6RgJ6dBTPMuFqr2nregfCzuH1jl+kguRWRd2nLwnidtCp2E/aWuZ4kFPk8fn8wp4dEQPLS3kpb0LpUKYpmSOBRMvVhJMgXYIpUinvGkgq4TPKssHMZCkbMrAPBZ6M1MvPcUf1/sRmR/RwT5/LyT+8mptpRwp2yKqjKIkkm8zKm/V/vCru/QB0PeDYrzAZxR+ObSZ7rma5hrYFl53wriK2azTYJhNARgAS/w1CKMiqFz0XUbKjJ4eRmy9PPihk1Wy8zPVgBoaVFPVJIvBrq+aoT/mRXSOkbdvA8V0XXWq98f+2ThsnjWRwyqeTHCm73IzR0QGKqyB1cjI8C/v0hOKcCrcrWupjNydo8sZmIXRzV1VlyreYFoTUnchdbxGeMhmxUn7v3HH+Z/3xVbMxyjuuxsIBIgbuKfBXM4K1r57g2Kk8U9a616TtAEh3s5RzM4+NEE32/McUvNk2nd8i9wySgTQ0JI1XovnnkC7hZGFgua+KA+YNW9jojuj1QK+KlenbjQiG67ofLWeoxo/KruSsZ7WF3Sowv1tX37xa8WiuXhCogyA+JiIteCzk4jJRHlZ2rZztHOPNpatAZw74mcIQI2KFpWlPM7uh+cwQQvetO26tvXni0frFR4JlKmaHJamAJJ4BF41TqxLaS9KlZ9AT3WxsGzkflpbFV3HMHJHh1i9DQcbhKcFE3hjw0LdfeBGiN2VNM36cgMG3bSHW2UHl6C+aSmY039t0saKxXOW6JB327vJVd9n3KzDf9JNXvztUKxF8SNNlXso/1ISLDSKtm9BxGWo+p8Eu6nOQBa9fewHMxjCVGAt8K7Wx/mtjgYva9aN6DH0FaOJ7vkyYQb7pOlknLMrRY+31/yAY7sfgqb5NE4Lk0Fd7IZpF11OBvKdCGE9gb07ZCw3pOqF+6pghX7OuFE/9zckYz+BOOr2f7c9aO5OMxKaslfrJ0yXyeHA71bswcBX', NULL, NULL, '\x845c4a9b1281fe0e552c425f1d0722dcb1bd38025fc3e6cf613ab37b97bfffa8', NULL, 'write.py:69');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-76c3-9bda-60fc5dfbc1dd', 1, 1797508800001015, 1797508800001019, 'vm/28906', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7779-99db-fea719eda63e', 1, 1797508800001171, 1797508800001181, 'vm/28906', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5swpFCdjdm4LoMwAa6EW9ABpgD4h36S68UGtUho2BTNp6Bcouxpd1vnPqMJcd/XLrOndHxNTEbQKbE6unpUippZd8/NauIW3N/hLbS1KRS1eodvG2PHM26UmiX+stxMHfRvQ=', 'LP1~gExQMZwW8V+AAAAAAGs5swqtdgiWx3aoJqP/FA+ezljA1vQVIsxbO7/JiD1VD5eYwNeA4v6Y8rwvhfshZzcOvaGMe5zaNZPlkArY/oIH0ctTu35j2+no/kAqN9SqO+Y0frvmNvtaXgae2wdwXfS/IF/kDTUqZqMTMuSA3tu8d7EjU2NHRvEp29xM7gpB4FgoeXcVSNt5Fft1qa+o6UnW1VUmtjRTXBXjdmbMb+hBam6hQ84XiBlR8HWwFRbeuQ+Y2D+TMtGGJ1wuh9Pg3/0fTG0=', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7070-95cc-057a513d0bd1', 1, 1797508800001353, NULL, 'vm/28906', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2d963-4945-75e1-8bb9-ffbfc9ad2bbd', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798943492422589);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2d963-494e-7ea3-9df2-423f98451af9', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798943492431618);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2d963-495c-7419-83d3-66bb5a43c96b', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798943492445616);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7ea8-9b10-70d8d2bbf08a', 'local', '01a283df-9e00-72b2-8fff-ae60815ab840', NULL, 1797508800000096, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7d55-ad30-0f272d558555', 'local', '01a283df-9e00-7251-a2c6-fd42fb618b22', NULL, 1797508800000100, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7eb9-94ec-e52be23a9d39', 'local', '01a283df-9e00-7d77-b5cf-ed4776d72296', NULL, 1797508800000645, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-78bf-a1bc-5979f255daf3', 'local', '01a283df-9e00-7e39-be2e-1319757d89ed', NULL, 1797508800000649, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-74e4-88e3-bc45f7682df8', 'local', '01a283df-9e00-7d39-8881-7c239e85cd53', NULL, 1797508800000653, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-76c3-9bda-60fc5dfbc1dd', 'local', '01a283df-9e00-77e9-8665-a40e7b43b9e5', NULL, 1797508800000657, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7581-a6f4-0e21eedc469e', 'local', '01a283df-9e00-7c8b-96ae-bf091a536271', NULL, 1797508800000661, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-75a0-ae9f-2e123284460b', 'local', '01a283df-9e00-79fe-a1e0-14ca7dbbf1bb', NULL, 1797508800000668, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-732a-9916-0a9d6e716df4', 'local', '01a283df-9e00-7cc0-ac6f-ef870ac5d9b4', NULL, 1797508800000675, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7a9b-ac68-fb7f91764cf1', 'local', '01a283df-9e01-7ac8-b9a6-308c64f30f3a', NULL, 1797508800001264, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-797a-8a2f-a8e760c8df80', 'local', '01a283df-9e01-7bd3-b4b1-2d1602b5be82', NULL, 1797508800001268, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-771e-b4fa-1bf5197924a1', 'local', '01a283df-9e01-71d8-af9d-3cf151175e97', NULL, 1797508800001320, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7a9e-bf9c-31a5f6f4b94b', 'local', '01a283df-9e01-7bc2-9d81-62897367563c', NULL, 1797508800001324, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7070-95cc-057a513d0bd1', 'call', '01a283df-9e01-7e88-90e7-0bb90b0f8d5d', NULL, 1797508800001340, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7ea8-9b10-70d8d2bbf08a', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b39b3087ead9dc3b894b953a9c6e065c37fe541dfe1f7fa19e33794eddc30b337e5490a0d1a811ed4ea849f39845cf77141d01dc9798409e3e6ab6aff046cdc813b1d8a0a77be860d68bb8cb1445fc7cea5f68c22811b0b4f92c6c1d67cae62562f6359eecb7e69be5a5ccc76861c38d1223cc65dfdb7932165e107ebb92513d5b0299d', 'jcs-1', '\x51e735604d247d0b5d9993ae19a0d5c8b5d8a5eda4da4f41787d35461b4907e3', '283fa31e-fbd7-84f6-8627-500691ee02de', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000244, 1797508800000244, 1797508800000244, 1797508830000244, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39b30855abd796bf6fc5436bbe741cd9aaed38ed5f816d26e5d0c24f288ec3a4e098c2dfab028ae7db739d5cda6ef43ef317fc162dc4d9fdd8ef33354dda6adfd775a7be7b9b413a7b48a9b81e07ef5138c506a9bd3ac0d24a759b3fa7f400d2e18869', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000096, 1797508800000248, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7d55-ad30-0f272d558555', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b39b308b5e80acbe1cfcfbee4b8cd943d2729e0183fb0ecf246e33690ccb508171ae39b93264cda4ee16e6ec95f0e7ac0518334895dfe7984d5581641ac6cfb2725aa5237796f068bab50aa1efec705a44418af02dde79fe0a0a08d6944b7ca8c87df50', 'jcs-1', '\xdc985ffe72c8b862bbd1a4add7df024a5629d08843a7b9365a103966f45d93dd', '61e37f83-1961-8a1e-adf4-569de2c3fa19', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000284, 1797508800000284, 1797508800000284, 1797508830000284, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39b308e50247aaa2e9effa622ad1b7264b4f9538db1213ea87666cc10e80b039a7d32d2c87b8e9ba2cd4a9e9acdd00d264e76f59b52a4c71bc076db61324347195a940c89be503e725774658d86de2a51e5887660dff76e2d234a78ca89d9be485c871', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000100, 1797508800000288, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7eb9-94ec-e52be23a9d39', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b39b309e78eed61eb9aa2c37a928592da169472a4b43361fbae27a87a645b8b12e993493b722617026ab4641124bbb9db5057b918eaae8016a52c0134cb12ffbd068779a77ac0bf97007ee2c8a9d9493c8457cb9fb5de30e3a2e87efef6f6d1cb9f939cbd127acfc9cdbc35a8769e5515469cc123bd52eba7a14192266a6599f9994161', 'jcs-1', '\x6f2cbf030ee01c1530923799a23b327484c2ff05b0529132239235116748b1fa', 'ceedd294-1b51-8249-8846-cf4e393a5ca1', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000706, 1797508800000706, 1797508800000706, 1797508830000706, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39b3093d35a70d9607afa6800094777fe2b5e4407012cdf42fb308953a0d7ff7c81c104a8acc48779f53d1cd4b9dfa4bb41f25c89161b909c893a21913c7d6cb3b3a0e4a975b923e831caeaac1503e69379faf', 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000645, 1797508800000710, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-78bf-a1bc-5979f255daf3', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b39b30903b4c44bc02a269200d16ad1181f314832aa7a57c4787e94ae802c3fd8b161844fad98b6ba3874f45dadfa8a0b8858879025286f2f648ac840c3f43adc92c649d31a07c84a85951097701b737d998678c694eb225eb3ea58b27e679f39d90fb0a675e9557daa095befa13ee309c432c35f609d873262965e9ce57f9e70b92087', 'jcs-1', '\x22e6c8c0e279f7e8fc477cb9276a3a94741e16edc5aa134094561dde45d84ec5', 'a4117065-8878-8e8c-82e5-06476e4d350c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000837, 1797508800000837, 1797508800000837, 1797508830000837, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39b309441cad4d7ceae7350dcbb7e4785d8a075cfb3058ddc4953f9f0d90d0b231abca83fbe0154af032434bb915e3a36069c085550dc1752b47d7b203a9fc43ad303f9d5841a49f606aa82e94bf7705f4f2f9', 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000649, 1797508800000841, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-74e4-88e3-bc45f7682df8', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b39b3098bba5847b02fd250950d8e212c7d414a47c625a0cfacd8c127d183f007315c8b6cdba4ef5ca66c3266403f90e87e9519ec4d986330aa0d502d2f4b56ad89edbc9f93fd01f73778bc3e19c0deadac2e9fbd7b7d2c5e155cafa96371d528c6980908c33e1d323805d892e17fef2a82b5ed207d9d30b802e9ecfef674a0cf3f17a0', 'jcs-1', '\x61bc019eaa5c4f570fe2936af3064dd498f423962a48548287f1d63b4e33d4fc', '698ae0af-a48e-8989-b759-e204466ce7f1', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\x08047687952b5d49a4cf854bbbaadc9ac6ced0469ae7c7efd7bab11492448e02', 1797508800000935, 1797508800000935, 1797508800000935, 1797508830000935, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000653, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-76c3-9bda-60fc5dfbc1dd', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b39b30960145244c715884575fb087031ed2a0e1de1a77f4a9a8311b75f4ef4497099a72478f0981604f1c7e4806585d962961f5092eba834f5ab047c6717e7368a6e5a372dbc94f3c3ea83202915b6631aaac0ceb899835ca316276620f03a370c6c7ca16639c32a92ab9bb9bbb83d17d17f9e9d88568388a1cf0f539f99209611a1363690041fef7f0e20b46bef86a7340905', 'jcs-1', '\x903a63654f217c3e1baa92fa398b89d4ef5a44ec66badb851b95f925bc91ee85', 'e1184589-bf53-8634-95ae-9cb64ed62687', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800001015, 1797508800001015, NULL, 1797508830001015, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000657, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7581-a6f4-0e21eedc469e', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b39b3094ee0464a2f21611ebc9605ed426ee152bf1dfc8b8a66dec612da3fdaaa3d0fe3318ecdaf78b9faf361705f7186ddeddd48bd3e9fa3dede1bd8eca27ed08d3f5f95806d3350b3991d5a3f59163c9c25f20b5b76b183fc42c59e7cff7d786dd32b', 'jcs-1', '\x705841bd2aec68534f893ae1722817aabf08145a6e4361066f6aa36c0d38ebfe', 'e50fff8f-279a-8658-bd8b-88cb98c5acf1', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000756, 1797508800000756, 1797508800000756, 1797508830000756, NULL, NULL, false, false, false, false, true, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000661, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7a9b-ac68-fb7f91764cf1', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b39b30a0487b3c421d89d1dc360a5bc9acbfa5475f538f9dcf410525953963d01998932e80335be285d18dff13690b9d93be480ea68669ffed19eb93075f734e23cf4511254cba233b796320160f6cd80e9720bef99cef21f5a6c7d9ac434474519a29ac26afe8534a2f465fe32adb6d17df75f21b3d8c38010e54923ce14f9bab8f4d0', 'jcs-1', '\x280da178839136c72b8b2f26cb3a5f6c82d61a5e161a5a822ff49152fbd435f1', 'd0a8cb9a-4ed3-8f16-ace8-215a0cc00c6b', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001264, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-797a-8a2f-a8e760c8df80', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b39b30ad13f76da2afd3ff2ea96610e1f0b30aeebeb98a73fd4927cd5a63482ef100ac20b9a8615844a369d2bc5c8ae56a73c9c862ddde512928d0fe1d7d9fb3fa9a459cccf60dade989b0b75a5fba241fd375609eb21c96dba42ab5d9fca7c15cfaa1d', 'jcs-1', '\xd0a6b170dfd69323c021287f33954a926987dbfcf4843aee05786170f67e7ba1', '211029e4-7df1-86c1-95a4-42b217310cad', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001268, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-771e-b4fa-1bf5197924a1', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b39b30aec96c09b3c7cff82c60ed900753dbc9ead855934e96e55d5073236fc6b322da3b8bd9c7497c749f652b62c1562d0b5a682bad8a1fdc62ec6bfd5a22095fbe21d6fafb228afefba06bfee73738a6a2280094a7644fd1907ab85a0e815641c8c03095f84e8257c611bf3c7b8bc88f888ed5341c9c3c30360093c6294842c674b7f', 'jcs-1', '\x4579be791ef4fa7da236aea228448abaf77322b1fe5f33fd0e83733190f6e04b', '46000b39-217a-8f6f-8768-c1ef3a53fa44', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001320, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001320, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7a9e-bf9c-31a5f6f4b94b', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b39b30a7544cf3f87228a208fa12b220711c8c2a63a11e86b7355b012c0a4b7d77d57b56bc7665a2e057be4d7c147c562b1562ccab667ad47f7c361c1bab94a784325a7e6f4855919e3bdfd1abb06e3c04be5ffcc46f0dfbe637a286b87696cc5912ccc9237a3cb7d74d26dc50079b2e90e03eff96ea9675c5abe16db67f36469b8b2f8a0266cab11c74bb4112235e36037c0cc', 'jcs-1', '\x9f59d69809e54efb54abc00a92902a593227bf5d40788ca9de52c4fb49980714', '01166d0d-18cc-8df9-8786-998437c48a89', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001324, 1797508800001331, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7070-95cc-057a513d0bd1', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b39b30a52092739baed0b81a6c7285175a62f7b233a6cfeac692cf1de885bddac60557c28a83c3f7bf2b94def047ec44434ac9f1f0c6f84bb513da0b0371a650805fedb8d71506ea98908cff69282b74127192187cb1ff46c7f34543718a2af304ea64f', 'jcs-1', '\x785e2f2b48c8085be1ae2f6620878c3f1231794c2f17f020b503c3eb6545c868', 'b3d57fd1-3e7e-8ca9-a074-a2a5aad708a2', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001353, 1797508800001353, 1797508800001353, 1797508830001353, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001340, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-75a0-ae9f-2e123284460b', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b39b3093d1753ad3f9256ab4428482ce8f10ca258d6d2863c7e384816336944389b74ff1d77b7d007fb3263db7e132c16bc64fe3009186fb5ca1413597534baf872745d2cee3cfa6ecb0b3b25e3512e7a5530f7ccd8254cfc764e40b6de5389a9ba4c17', 'jcs-1', '\x59407598e2053233da778277ee53b1fba8716e6e1384c1f347eed27cad0c30f7', '5dd060f8-ea29-8f73-96ef-51cd8824040c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000726, 1797508800000726, NULL, 1797508830000726, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000668, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-732a-9916-0a9d6e716df4', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b39b30918ce65df287370521d8a43cc02fb2469b9a0fb7a3a17713fabc5911d716ab2b6e8ea845f51e727a7d30f5f04ae5fab34a0b114d943fcd4d55c249702efdb0a76f4d655a678448d3a799cff8f4e48617f966926b03c660664b0fbbe2f7345ad62', 'jcs-1', '\x4bfecc13f8b6233546a1a120f84d49494661c7dc9d848d17c7e2b152fc9dd4de', '7dc801df-3813-8840-ac6c-74f1835af903', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000675, NULL, 0, NULL);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7243-b45c-56ec1d22bd9b', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b39b307d7f3a7a5a322518c0f629b44a2434f8b025d5242b584b382ff925ab536444da4fcd3822705c01fcacd7e053711ed95a1a5130d0db2665633766460d14659ad153e8b1ddecebe5d0e75efcd1de1ed594b5ac4fc7c7a6c484e7be830f1bcbb1e15', '\x75dc910978ff9a2149921f6881e30447c97635ca6990cd6174b66ba5ae052ac4', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-77e7-9401-8971ec2f999a', 1797508800000058, NULL, NULL, 0, 1797508800000058, '01a283df-9e00-72fc-989d-45c9f1b1085c', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-72fc-989d-45c9f1b1085c', 'order.shipped', NULL, NULL, NULL, '938562b7247b7f42', 'live', 'acme', 'done', 1797508800000160, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-76aa-9f41-4fb5d6f9bef0', 1797508800000072, NULL, NULL, 0, NULL, '01a283df-9e00-70a2-954e-f8e88594ef0b', 'handler', 'orders.returned/order.returned', '01a283df-9e00-70a2-954e-f8e88594ef0b', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000171, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7283-86fb-2d4fd62e7d59', 1797508800000091, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b39b3085cca4a0fc4ddf93ead87002ec32553c3054397683fc8ff4914ba9df8bbb5cf1ca07e6b1b414d4cb4871903bb5c56d5993b9422c1ab1cca8a32876c340ffbb8a9f061f624ebfa37f12c3826a6525bbaf2693a35b0a76215e64be5fceae86afe5c2be0b3cf64318eb3a3bd3289ededc2957e36650a87bd9c2395e1c83c941a1f7d', '\xe97da13f3c88e8bb64bb473b97961a3318915cf0fd438dfca132e0cfa4a75dc5', NULL, NULL, 'live', 'acme', 'done', 1797508800000182, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7525-9cd2-a281dbcbed8d', 1797508800000109, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e00762dbd12db2099d3cf15acme', NULL, '\x804c50319c16f15f80000000006b39b308f287dab42294357851681348d6711e42299c3ba60f6835fa920a2041250a8a374e8926eb887c188a322d081be5e9e8e71a3627c7708f4b7a673e1394d21a5a46e58cd54f00988956eb7befffd65f5e053d470790bf07030586e5a9c517208bca', NULL, NULL, '386d1be7eef9ca567895b9674e83a7f5061fd3916d0b678adc6938ff73a7dd13', 'live', 'acme', 'done', 1797508800000193, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7ea8-be04-581734876cd4', 1797508800000119, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e00730c929a5915f84c1a2bacme', NULL, '\x804c50319c16f15f80000000006b39b308a0ef8e0febbcc62954c1756c78c1953da5b9e20797aede54cba82d61d5f8ce1ca29c4f87dca2d9dbcd2ccccfe3182ca79c1bcca8132c9083183baf4d9be128f9fcd7a109dac329af47fe1b40dfde2e7cc68c5d814d59407e166f3452c22baa3f', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000212, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7060-b773-4f2f40d89542', 1797508800000114, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e00729584be8412d3cc56adacme', NULL, '\x804c50319c16f15f80000000006b39b3080e081e5b080d23215856762dd6eea3a7eeed5396e77ad68cd1513f662a09ba04d2636212d1b345ff5bf3381ba2c75bd49a93df21efc2de5f1d67573289857e535b1954cc2605fdf0aa846f615e50c1a91ecf96463b7c5ba83ca562015932d336', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000218, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-781a-b940-ef1f978378e8', 1797508800000125, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7f01-8785-3647b9785d7a', 'stock.changed', '\x804c50319c16f15f80000000006b39b308637d663c51e86782f1dba5c92908469bb602aa85497f608d8e70ab0de07ed9c3d78142f7ff5a76213fada2d31d1a1c5dc910282922ff65548a2d0cfd1227f6fc242927dc7c9a66d08fb9c994a33a6314ecf5ba6b56071f34199bf1eb937bf2ed', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000234, NULL, 'null', 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7de7-83df-df5192419876', 1797508800000250, NULL, NULL, 0, NULL, '01a283df-9e00-7ea8-9b10-70d8d2bbf08a', 'done', 'charge.charged', '01a283df-9e00-7ea8-9b10-70d8d2bbf08a', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000379, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7627-b11a-e6a06cf3685e', 1797508800000712, NULL, NULL, 0, NULL, '01a283df-9e00-7eb9-94ec-e52be23a9d39', 'done', 'charge.charged', '01a283df-9e00-7eb9-94ec-e52be23a9d39', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000812, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-78ee-9cc6-0ad740f82b85', 1797508800001309, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b39b30acf2d67362e8a3e7f9c57e5b65267a50523f5b34d9109f1878026ed33235cde3a29b51c82ee52f12a50b79920d8b0be85229ce9db5c9076c5397820a23bc798fab2534d69a4ff651d090d68b81bf9ab4f671f6e46e2b578545d8545aae1b0884902f404f05cd78965ee330599b45ac7caf0726e0b7db777f8bbe341d9d66770efd01c7c7e13e2f1a2f127dd16c700a332', '\x9323a3b64dba92fd871f148cc60ed94141a6cbd58c7d7944598206cb81e11cf6', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001314, 'LP1~gExQMZwW8V+AAAAAAGs5swokD4OiUfIiRqIrUncSh0HUUpzz4AAHluSOsq278h5r+OnYc2DitccMxZep8Taa29rtmu0ryhOtZWEi3iL3+OsXZSmbwneyGX99XbBoiPvx/6hh7uFQc6XvVta/iQI30uY=', NULL, 0);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000028, 1798943496250884, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000037, 1798943496250931, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000082, 1798943496250936, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b39b30817712557f0c8b8abc03f1d9821dd80d3dbeccafd2b02ad9354e93e80d7c66b1663abab84150986371dc79355d4d716619579e9d062562ec4cb5f60dabb69c594dbac852f09f52ae1dc5f7735fae05cbd4d18240cd130f99b7615287449a64d5a4933c21c58beb9ac27b4d053085f4387f348d202d397e0e8a8e3b3e0958f78967f2ae26992b7a049b1d2755e9c170a41', 1797508800000028, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b39b3081defb7bdf06d1cde07b1aa99f034bee7a06e12b064f11d35894cb0afb347f05aa0ab15e1ca7970fa617658e8bf23da328084fb4a81158084f87793d657b03248915920e1073a9fa1d33a7b0c3affc38b3e58aa4220e13f2148c805b514ff0304cc390af5c6ef4383d6e751bf64659cc6ea86d66941fd85e049eecbc846203423f1eed18c1707fe0acaa20784024eacf1', 1797508800000037, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b39b3082a502bc6178edfcaf2a2700894d63224cfbf8fc15e30818e19758f8c9fe134a63fb1af8392cc147b96f69e780644669a475431505a7aa312d3bd44ef68aab3336a23a128c76e67a7e7e42783d0c9260b2ec58d3a34493ad2d913e3a49f2fbad39019c18034ca2b8ef93440fc0ade9e512bf41e7c484512f9997cfc15dab3fd6626cea76c265e8e009c490d43c69c3c9e', 1797508800000082, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b39b30814db87f4de5c028bd3fd6f2ed99807aedc9353fe660c0fb2cb0bf03f642d13d62af46a450ba3959f72c7e8caae60beced62a55363a2d6dadb1469cf4e438d7dcdd20a2206662250d4614b873f4c2482d82a8932b3e23f3012bfa0c65b3014ec9a8a47a097e4f862142073bba2adc4349a32de10955c8e9b81b0c28c0201aefb80ce5792efe566f620e0a5d3f807420488cddc46bfff0be5b1bb724abf3a77525025f2bb289a999a067293e5bbc52ff412d5ea93095bc4532e1f86d03b0edaf83d35311d32ce68a7c7484508797d8bdd6', 1797508800000536, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000542, NULL, NULL, 1797508800000551, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGs5swjvGz3g2A+J5wsPyBa9Ac7T0FGdLi/OgInc0VNk5h2Xn37EvjZtFq7wRHTTlkvHPEmpWtGYuqF4WtypVpW7ScHj9X/01C7NagrmRVykWmQzQIS3eaYmNeIClnpatoNXB0Y=', 'LP1~gExQMZwW8V+AAAAAAGs5switX/CTobdtqcTYFgQue5+3kNQn+g31pWaiHD50Q/Pw0yI1VLnrH9RCFEh6iMr0IjY9bmaGK+k6u1UOcOYjjF+Fe2j8uYtEIqN/CI9jbf5QZQ==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b39b3087dc6b7e522622564ab234357486af25b7cac6b9fc92be348fd1ff1f3f5024e395ca4c58da1be30d5fa442aa45c30658b257ed94a687127d41b60e41662bbd9f491f17b94d283dddf7e4a21092e8589e2664832ac89a60ca25ba8e43536968ab1c52414c658002485d2f19cae04ae9aad', 1797508800000559, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000573, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b39b30aa88e1ec245294364596e215ce866d28d4897a511b848d725606427b80638e1528abb3297a9d89e78136ba2487e74c350f2aa49153fb28cee4297d660338bd0c5ffc63f77c298a2f969eda0a3a006c4ed15cd4b6c42f77bfc77e0bb29f33117c785bf2a6ce0b721b66432101fad79eec6ced2214db45abc48478721c021e7284d79641937871e84a13f7487e7929b164e', 1797508800001197, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b39b30a9e79e7f9ed195ed8b0b81aaba90e9fe74f6b3ff2530ee1c36280af797a37cba538bfbfc1f9f4822fa26f05d2fbe68bcc6089deee11dbcb85462c895d7dcbe2d439371ae1ae4e548f457e6d952df313543d5b64a741d447e7c2f26b44c00a637e20c97d3d67a68a90fa9900c0acc4329993685c34e1b7c619571679bc8bb2e9fab76c0187cca476975b9ea8f8ddcb9fad', 1797508800001206, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b39b30a13fde211355b876732d3975a668d99bc99d0f30148b3202af58cd7a10ac707f8c631818ee738020eb985c39a7e7c23314ed9953df7284a7bd93f258bc0fa495fc164f2ed04cc01cd8eec4a4587d7e4622a3a8ff673846a7db8a452470ca0b6ba99f5a88170ea448bbf10dabf79497fd44dcbe266303b40911b0e4548a1c3180f63485339344c781ffdc077d2785fc0ad', 1797508800001251, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-792c-bc95-cbe117f90bdd', 'unsupported_type', 'receipt', '01a283df-9e00-7f2b-96c0-cd2c9aca85ad', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5swiQ3KS8QEiNvgL3DOJQMK6D6Jrx6uLZJnri7EHQUtY358PpwxJc4Uq/8UHCAfCIQ7AERVVDXadhVMevYzXSpvKmdij/tclQDo6am9w9URUjmkgzr4fBOFrJtHizWnOJTENv9ViF4wwXNbPJflHDf+lS', 1797508800000598, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-715c-9163-c6d6859e7fc4', 'conflict', 'receipt', '01a283df-9e00-7801-acdb-deecc449b66e', 'ac0512ca44ca', 'critical', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5swmhiMfGTjLnPsoQL4qbj51r3p/y2QAeJjS97X1wQTjKp2Ncx3y7y5Nl/D1E4qc0KZokd4JNwFqn7HvTET+rEZlmv/CWp+pBk4gSdnfnDyHb5tUqsmw99t9DTnWvR83/XC/bnNpieelMVpcj6HKQA5TbncjNbIy1ljWHqCAibv15xUBR8SBHYZqM7H/vRvVK03w=', 1797508800000628, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7b13-8304-53e9beed1f7e', 'unknown_outcome', 'effect', '01a283df-9e00-7581-a6f4-0e21eedc469e', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5swlhGoKIsXe56/CrA6htS6bpSBPh490LxZnQ/k3cEIOwp7hdVt57Db0QgbTF0xSjqhOuNERIe19cggZInxg93aqxguToOaXVW0tH8k9dN6uIr9UkYpcVv6YUP5d331wED6xxuVVB2rv/w6LTB//t9Q6u', 1797508800000770, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-73d3-97db-cbe5bb3cce47', 'rejected', 'effect', '01a283df-9e00-78bf-a1bc-5979f255daf3', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5swl8zKl7wf7CfigqmZXIdK1LVUW7dEQQlo+U+I7/VB6vMG5vySJPVN/7kn3pCkj5UyruKDE0ewbO1pA7zuTMoUCv6DeLg6Rzbnd2MbEDCljHbj9H+DHLUw0NpPQWIjE8rFmLDTJXLiamEgUeKLzcdyEdhA3JVJOFwYyh2w/5vwRlhQ==', 1797508800000844, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1798943443.783086/17873","objects":"17739/17873","cluster":"7726403253412655485","timeline":"00000001","has_synchronous_standby":false}', 0, 1798943492481492, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000091, '\x40ba24300c0d0724b8cd18cb1b296db7', '\x5ade49b113907503', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x45157053c4aa8b5a9f2d102ca2a82d22', '\xc5dfca1e4484d3b4', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xf033a6db455581479f1720b0d001fb7e', '\x9f6a9f5d48196029', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x8f265b950a506298780a70ffb7d4d6d1', '\x0802dde65c87ea60', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xeec632df39b8e7a59e2941fde06d26a7', '\xbdca5186ee220872', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xcb62e1ed3050cf0918fb6c28cb09803b', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '70e6b3be90b948c9f93ff0269449df56f524f6de051eae647738eb7aa4afae6b');
INSERT INTO landed.landed_meta VALUES ('digest_key', '09610e47b16e86b2b8805b8206d86189331dd7374defe62a9bba9963bb2716aa');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', 'e0b89b4573f09b4f5dc83748d5daa8b81f608a5098731330a1d0dbd7ad244bcf');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"is_self_starting":true,"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/19f669bea612c71f0caa71e88b23da6e', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000056');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000070');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000616');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-03 02:31:31.233115+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-03 02:31:31.233115+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-03 02:31:31.233115+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-03 02:31:31.844867+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, '400af7d8-651a-4719-a46b-2cf2d3d0ca9f', 'outbox:stock', 'acme/tea');


--
-- Data for Name: landed_order_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_heads VALUES ('outbox:stock', '5cf6adc62e75d8dad0138b2f6ded201a', 4, NULL, NULL, NULL);
INSERT INTO landed.landed_order_heads VALUES ('effect:crm', '4c1f7e4e877ca0f88cb81d0306ea7c5a', 0, 2, NULL, NULL);


--
-- Data for Name: landed_page_groups; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_page_groups VALUES ('2da030e6af75767', 1797508800000599, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('fb057ea8b774627', 1797508800000629, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('2d70bd5ea25e308', 1797508800000771, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('96bbcbda158f3d3', 1797508800000845, 0, 0, 0, '');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7f2b-96c0-cd2c9aca85ad', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGs5swi6tS9bJKHSATkNvAUiX6zZFgJ15TszN2LR/uWqGFHoT6xXdF/jf45AzEZ0DU716mxRXEnw+dpwhzjkC6eKsOqPqxWqzCTyQ4xNCqWPYXBe/P96dQEYHxsdY+DY/9OxdIs=', 'installation', 1797508800000596, NULL, NULL, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7801-acdb-deecc449b66e', 'conflict', 'LP1~gExQMZwW8V+AAAAAAGs5swnhUmyDy5l9587nUvnht2divoeJGUnUYpNKLpCZv5qcAe9X8ha3O22oA2fJDh08b15mU07Pqt8ArSuyCGrrafDilj7XsJ2pTJz5ne3QwqRlLjob/fUqprrCAtHjAbqOtauM4a8MwyERiZRZTByC2KA8', 'installation', 1797508800000626, NULL, NULL, 'open', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5swkLcTl5STALzkg3PaJFYxHi0nolO1l81k/h/ACorkj91eY+Yl+wD3hZvzQxIbRpq2a4qJ8y1QL/Jwt4Juph78p4ca0xMJQjWk1SPq003Me1rQ==');


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-72fc-989d-45c9f1b1085c', 'hooks', '\xc627401bfbb6aed95679954c63f7a8c05fa24d132a8d556cd16588f7f2ab4c9a', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000056, 'jcs-1', '\x984a11660024a8c6c4b55fa026bd6d544476831644d13de5c8cb4540ca5a2c23', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000358, 0, 'LP1~gExQMZwW8V+AAAAAAGs5swga9MXKYzBojlTo85CqHX7BLwjVXiJdRlNwJMkKDRYRxc4Ntnr4JDUiWPuFBdG7/eT7q+lTgBMx5Ozge6VneUCo6AQjoPI13uq/QzClrMtA7SzEbYgP5Xm8L+M1mHnhiXxiCZvXh6fIQYIuRRd7RcGK1J8VBnEtMBgi/CtiRnENsQ==', '\x804c50319c16f15f80000000006b39b308300b8fd969b6403c9c1d8c3ad0d3f2f31a0c404c79145d0d56d588e17bb69e40cd011c9da6e806e8a98d7bf7833877eced82d721d9b52c58bfa8d6c5f211ae5781ef360fdc2a40ff9743a3a66290b48a696e0963ae1252cc5fda8a0e5cf2a1c5b73aae5e71d87d9ba1618681de300687898145a36f294bb2ef5a74b9f6c8e2147e8a65c9276ec2e69572268822e74286', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-70a2-954e-f8e88594ef0b', 'orders', '\x3807b0e76d694ac0643a9efa2007ed0596591ef433579ab25d699567db9c021e', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000070, 'jcs-1', '\x923af541763ee7d03f651ade5412780323fd0303db4224aff09b60eba5dcea89', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000358, 0, 'LP1~gExQMZwW8V+AAAAAAGs5swhzHF0OJqqjzgW4ZKwgH05NZlmqv0ExOeGDDLvo8AV08aUiK3EGQVp7zHMyd/PYiCnC93EGtdG7UzTs51d0uYNys49RTd+DktBXny/GwLvSoE/uC+4Cw+JkEoW97zEol5x7XrHvkFPZLtS/7XMtH/FIfBt4Hn3upT5Tw7NfwSdZeOmQ8WvQ6y32axGY65+1a9R1pctAAJ5p9huBcF8l0B7hcAzDl/2baVqgeUs/bzLXmiJGf+5wDwWayzt8l8ml2aD5BMzJD2P4L34LnfyEB6gT', '\x804c50319c16f15f80000000006b39b30830f13b1bd175805cd11a7933d6dfbdfa61bcc3eb791fd01fe778342605d5c3d5896a521e264f4f3a05b8edef61281304dfbc8f5ad0d6a9440a9f8cc6b25a4de6344ca659f1be7e86e3b0afee9cbca8a2bd09f0240b83fe3003e1226d57f601d6', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7e23-af88-1b631355a53c', 'hooks', '\x31b5b21150a305503bbd1a28098ceeab84f63ff9c52cf2e046c76ed8939ef993', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000583, 'jcs-1', '\x9ef5647a9b622fdd60d53de55d32021dc69f93d00020898c770941ec14d2c1c5', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000583, 0, 'LP1~gExQMZwW8V+AAAAAAGs5swhSSbvTja+ngDiW8pzJyNCi8poWlOakliyT5txQhpr7cJo4IeMPRDfH0LWmzuUK78DhZxjTgFxLRisNxvkq3UZ1acFPSSkd+zDj/E3zpq6Z5xaOxV2sdLspxpT6/oKZSJG7RGmto4cL9zJeDNxzs4IKBnfbo6ovMPHRASu+StPTzw==', '\x804c50319c16f15f80000000006b39b30852f7b0e9d7ba9f0585bbbadc735a83f283a5434f1e0c13c95840eda94c59a71a3dbc8cc77238e3d2f9463043607ead991f461d55fec52f2059fd2704a374f063f31fab86d687d0747d509d886ab0d454ddfcbca3bbf6ae37bbb46f31b1d7838da2ea32176342869f33ae67aca846fa7e537519bffdd4e9b6954fd996844e42123c0493e840471602591f6cfbceb4cd78', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7f2b-96c0-cd2c9aca85ad', 'hooks', '\x28ea8655ad729800f0597d2dd5a2b0ff568e255b387c6b9f5fd191187bd495c6', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000595, 'jcs-1', '\x890d05a9c53d7489150cab45b78b0656ce73d8adc0fefc41c9290d43d7c85839', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5swi48i5sXSRpVTpoen4p/jAu5uIhpILOFYaC2XF2vmBRRwkBVg8xuoxNjhvG+XkTz51llSRfiz+gI9O3xKNpsXTt9OV3/4eUMjIf3YkgeTiy67/icVV1Ke7SEIgeG8Nqp/uTBE6IeZ0+Gl5VmZHWSaEC8Iej+mPkJD/aFAaUI5q7onaNcrNrrQS5pzLjDqGldDA=', '\x804c50319c16f15f80000000006b39b308f3f3b02325f82b750e40c8b83a1f62fff6c2e89d2c780d2637e019834cf25208cda79c245bf414377cb360dbcc5f0674de5cfd2c93c5307a9a11c93728e976ff902f9482513d54f94f8aaf45ba73220f0658b9f1c42ae5b08bc5d5b0a12163cc2ebdb83403fe6f04dc3a892ed07621a1943d093ac9b8996a3649c5b16f8a7187abbfa4321af1e3b33a35d52674e707bb035868e559dd84f86715ca6adec77f30', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7801-acdb-deecc449b66e', 'hooks', '\xcb62e1ed3050cf0918fb6c28cb09803b', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000625, 'jcs-1', '\xaa41491673bb708370c7c07fd9d490cd643d5dcf08cef90c2d6898440f803f8d', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'conflict', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5swkJlskrgT2NRLYrsO8Bp3InxGPjshJyxALlKOLaiLCClIrU0KB1f4mFdtrsz5k+4WTp3hiV9/jHqdl6qpVOAlRWJ8ONKkdzgzz12yo4WjApzNvnjkd1nMAanyThr8upxk5Y0Q6/cvRCdqZ+7TZVvBtJBUWS3ADSbL21Fxqr55FfPg==', '\x804c50319c16f15f80000000006b39b3096356a101ae63edfe952e438427a808c949e03d7dc0e953899d68df786a4b3cedaaa18a0c49740dc76bd5c59d29076d8a2e4410edac99d41bf361cf785f5315653b8e1a11d8b788e190899071a3045bef097073017852a9bb42af0744432760a82fe9bdaf8cd0f5485cf07ddb23215ab155e18ae092b3f9abeff27be6cc11e9265078d752490a7c5f08111521723a808e', true, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-755c-b764-b4895345a51d', 'hooks', '\x8e0d0c4946bf7893032d1bfbd18cdf826c6fef77b3b265866ab6258f89d286ed', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001225, 'jcs-1', '\x0a8787f637af0ccb865c033930f3fecafe240862d725ef1cc01de7710b802285', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5swr+q8a/W9GkgMgRJUKlCPtqg1r0ZIoaSwlonL4H1/yxfv3GWGmpQ2gvt1EJrShrecJRGGZGi4W3hZf2ffQ4gJnOCIusv5hEG41tGlKk1diNQQIa+RK/ybGhY3i0g3Rd8oz2+euhtOplm6Uof2NWVYD+bsjDf3dxCV+u4jvW5WJtaw==', '\x804c50319c16f15f80000000006b39b30a5d33a417cd02691335994e0cb378cf6bf45ccb1a2cbc3b057262aa76011148064e45908229dfd0f944eb52035ee92de586c342f696eb711653d5bbe9bd80a6ab31a631945bce7ff30496f522e8db3771b08e40c2b62c85c508ece3b86baa0e28eac356519634a0097a8fd68cee08b8418b9ae99abdffa84c479705eb0fed5298460782667238f5fc7f41a852e364be4b', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7b0c-9c05-8e594037e6a6', 'orders', '\x5dc6331b6197f681fd18cdeb3512f95015c563a4f20ac16b8dc19b3d6e5fe4f9', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001239, 'jcs-1', '\x6947f5b9248860d8c5a0747af4d9af67267a0e2c426a88fc0ab480ffe86b9d90', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5swoNSqfpFS0TnYj2ENr2alWflfaQIKyMEIfT3wSv9EntQeaSoZXtErkhsoL5zCeBdttrPum9ejzBWAhJjXmF5M1drhppsM4Lis/9XaA+g3430EzdsBsgZaW1ylMQYYWoEjZodhQxB1dYvf1KvyHmUm5eq/p+vp8tcKFnxYBM0iugRSennrRwl3aMcS/tuR6O2hALyGFsTPdbq1AeX1AsYu+KdT1iR8ueC+Wp8pgpyPkykEeUUOUn9475ZCT8/EBPRzKF97LLevUFGJffNi7ZRi+X', '\x804c50319c16f15f80000000006b39b30ac2362f30980ffffde005c0926db0711b908441e7d54690e078c23900bf93208963f256193697b49edb12e5c97d186347ca7532dc181250817bd0cba5c31eeb8a548e7047e9d4d0f2b7e499e82a5a65345e1933f1ec87581eab28fb359d844d35', false, NULL);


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-03 02:31:31.973108+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-03 02:31:32.054677+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7210-ac9c-51d9952dd175', 1797508800000606, 1797508860000599, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-73cf-82ee-79a5f32a0050', 'unsupported_type', '\x804c50319c16f15f80000000006b39b30985b0c4060b7af44a579a6e2efaeaf08bcb164cce79622853ca75d72adc8185b6405d7ac7730383389c60663ad4ad2a793c21647a1e7dfc97972f678acfc28bd26ac824ed627ca5a4520d71490a6cb10ba99ae34ec57d2774b5319d9209e1c44723c98d5d52112b5d8c1604b99e62e202d690bf6aa201f056c4753e5de7fce28be2c271e8facc0bc327c755fcca13097b9e09321c5643e42a7fe828d5b10283cbeea7f47b9fb5058ae53a57dced7ba2b97e1429a03ccc59d8ab966c96809e5e66c9c8c2443067b6d8b8f18d20036ef4f63e7c9585bd9582aea3cdb56b0c7a254791161df0fa306de194fb3811d1062725', NULL, 'c946cfc0650777d', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000599, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73f3-a5dd-a26d83455b7e', 1797508800000636, 1797508860000629, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-7915-84fe-f291dbd70245', 'conflict', '\x804c50319c16f15f80000000006b39b30900ba70b0a531c1acb50ffcc8c205734e1c437cc9466c958249d51f3b67012e118a7364dc6d782e44878c8f5ee9b87338bc07abe4db4d3d3e1c4494fdc4bc2ceed7925d473f7df8d62226f431a5566803a9ce1ccdb1414e0bfca2fdebb38a7aacf564753f0ff3036598e8d8d034207e2c6128aa9afe1d3cc37927ca464635f131227ccf2caa9613e8e3f54b2bb3dabbea40d3ff5dc6fe4794926693f49b751a7efb7aaa64b5a32ff3a37ac7e07f2add5bf952e3164f30f7a56151bdc151722f7ac0ca42433a772fb417f4593e515a519fcdb7112d4eb1e805a808a416ff1e476204ade9b8dc2fd332034735e5fd8aeb4f', NULL, '61868348753c83b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000629, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-732a-9916-0a9d6e716df4', 1797508800000675, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000675, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-75a0-ae9f-2e123284460b', 1797508800000668, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272225, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7581-a6f4-0e21eedc469e', 1797508800000661, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000762, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-72f6-8e13-267c193875fc', 1797508800000778, 1797508860000771, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-797e-bd84-7bb6a1a409a7', 'unknown_outcome', '\x804c50319c16f15f80000000006b39b3092fd92ca966d165ea715e389d1502020391f16e37a1286fda9518c71c3b42ae4b90afe44c7ab48666cd4a7157761e5b4dab824dd39f2f740a0e7797fa9b4a7dc5481f1282f4e93a9dac50c1f2d5b98c9bbd8d1d29938f5c31fa4115d7cd92e507cba6dd9d7f6bbacca4f34b402d5c27ff98484e9db486894618534a27ef42955d2a3d96cb03a09ec3de471ec9bbfca042593baaf6f4ae5aebcab02a041da62cfa37c1eab19f9a0897ce7dfc4df3b92bc2be1db93d3a0859131634e082404ff1916c91d9db977d8bd2eba42e551072d4b340850517143d2e41240e1b9d178ad9772e0dd41cfef358d1011b83a26eefb68f', NULL, '6b193e05019c0b2', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000771, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7baf-b902-b0da765e2b9d', 1797508800000852, 1797508860000845, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-700d-abcc-09d9f723bab7', 'rejected', '\x804c50319c16f15f80000000006b39b309b0406cf4197b50f0fbb504e0dd61175125b718ee790f3a87d036b8697e39d8a5f8a5ca647e2b6e24dc1a2df8af4626e59bdb7fae079e11ba74e721b7b370d8aa757e38c479868ea17212acf4ef7078014f5c6236c81dc9cb3a75e82ebb5338e75ae5fdf8730e3688e0bc017ef1a4b83047cc8bbf8683af22089ae95514be8e58722309d38524ebdabdc2a954230fa7a523098bd39ff5f66d5172b613fdcfadea1fe3573a240b991d2f8e07acb1efb89c6f68533ed7a4d7e922eb276c41be1afdf60ada5a52eaa39b06e887673d5046a4982755a4ef022aa8b6cb2fcb08569071', NULL, '56b62c795a0dd8b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000845, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-74e4-88e3-bc45f7682df8', 1797508800000653, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659964, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-76c3-9bda-60fc5dfbc1dd', 1797508800000657, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500769, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7779-99db-fea719eda63e', 1797508800001148, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b39b30ade1f080dc429e810c13e9a19b5ad3a37017633b2b3804192795fcdc42fb9e3e800d23894eed8d1c6ea6dee10f4608ea3ec2be7c38425edca213cc26a51b5a69a535bec919145a79fd650b5cc0b1b58c96006000b173582a1066e902c8fb564f04b1a5612322b0b60c454f2cd06ac75fd5a20b791c7f663526ed52d06276d1be8', '\x20ca65bbeb77a7bf99bc3318a1347b2dc6d3129a2bbadd60c8da474ab7ba8271', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612905, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5swrfhUBFyJ1025SPUN+kH3gSiYe/tbzr1KETJpqjx8kRR+HnOFcany/CQ8pRlVTEHwtYuO/fEOIBwwZsbHzDDf4FHWgG8H3SRjhjW+MCcQqMs7y8s5OpujpJMcOEMq9dQj0=', 'pack, in shop.py line 105', NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7f4d-9a6e-bd94dfc5cc3a', 1797508800001227, NULL, NULL, 0, 1797508800001227, '01a283df-9e01-755c-b764-b4895345a51d', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-755c-b764-b4895345a51d', 'order.shipped', NULL, NULL, NULL, '06315b8a7772780b', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001227, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-772e-94b6-e83ac85fcbad', 1797508800001241, NULL, NULL, 0, NULL, '01a283df-9e01-7b0c-9c05-8e594037e6a6', 'handler', 'orders.returned/order.returned', '01a283df-9e01-7b0c-9c05-8e594037e6a6', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001241, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-76c0-bf32-ffc2fa5a81c5', 1797508800001260, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b39b30a06c8bb279c0b3cf608bb304c14e8c15dccf46ea01e9d6b5af8c23d0f6eb8093dc1c448c994d8d6959fe6f2ab25a02b4b1271fc5b4ffb9b24bf87b7f0ae40715ea3915bbda91feb7d7a31eed805d73e748f1197ab13eac3042e635e355a7c5ee6dcea28401bbb07728a78f2437c597b341076c06bae25c1f4cc88e687e1ea3f69', '\x678ac66e8fb362b6ed673f82d5c66af7913b941ad45ad0b15c08aa1b1511ec3b', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001260, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7a9b-ac68-fb7f91764cf1', 1797508800001264, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001264, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-797a-8a2f-a8e760c8df80', 1797508800001268, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001268, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7c1b-aa57-67549c554524', 1797508800001277, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e017caca9e8145711d2d271acme', NULL, '\x804c50319c16f15f80000000006b39b30ac5efe76f4da12195ce96c10136699970898ea7dcc3444684fc5e2fd0935cd48d96cd213c2bba369c674c8a512a6900ddd32501e557b7aab992da3d03d4ec59a25decbb03f7dbd8b7703489f3966009d8459fda56ef456cdc1a01a769791bc055', NULL, NULL, '8e5db029e64a8cf2683296ac329f95d336c3d80a96baa7ce28a81821e30d8ab0', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001277, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7934-b7de-963597329c53', 1797508800001282, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e017602b931f50685077a7facme', NULL, '\x804c50319c16f15f80000000006b39b30a2287546e131150e0c198cfbbed11ef227c6046832fa35ab22290a4af354662c308400351edd64ec099a330e7df06c86da87282dbad236004b11bd111100b803e45f192c15e195c5da53b195866ffa15b309066c784e590f36559babfcbefb2e1', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001282, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7906-a3ba-2bb8e103a61d', 1797508800001287, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e01735aad2fdd6a3da0b084acme', NULL, '\x804c50319c16f15f80000000006b39b30ada63f21d2256fa5aaeb4b582a44d4346bf5d4801db1a7f188ad3f1d543b39ff6936e618278bb8203a710560ad3457c6b3dfdc0fa63e04023d9224942b86c27d155786558ce8b4e0ec48028e45faf78928511258d0dcbee8f2ed03d7026a35f2c', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001287, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7c43-8d49-516685e6aa9c', 1797508800001293, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-7577-ae16-4c0e3e6d9ac6', 'stock.changed', '\x804c50319c16f15f80000000006b39b30a97647c97e8cc7e5d4f92baba84cb1eb9611c1b7f56d3c2f99fc6892dcb494610edbded9d1b310f539cca6358bfdf0dda518775ba9cb9d1649aaf7d2295dbce95f09f858c03fbdbca0e6ff3fada3710d81701a95f5d03f9a26bf712f2d09d3d4c', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001293, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-704b-9f27-8d87474828fe', 1797508800001301, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-7534-be9d-c537bc3bf118', 'stock.changed', '\x804c50319c16f15f80000000006b39b30ab77c066f1415070e4fbd4703ac219994b3ca85689bba38483179aae5488f12cd74f24e868165e00616ccf59f2792270a610bc1774f2be059f0479141259874e55d798f42517ee9ac33a9e3058c8141e1bdfce96abc03ece4c7f4c5198d566441', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001301, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7cb7-8c51-e4216f77bd01', 1797508800001305, 1797530400001305, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b39b30a57193964c99579458638bd38d14792bb7db950ccfa6067dedce09006c8eedf492726dce4df6d6609af08960aacecce0fe188555a21ee324b8aac9d230ada8169df442b90ec033433d38a1c30ec9e652a4c4fe38247330df896840962790d5cd8fb2b86dcae88e38cd23cf44ff2793693ca129943f1857a776f2e51ee23cd4e81', '\xabe73e2f13ce730f466bd28ad0d100ae741aa976b4df98540a686176ab86daf1', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001305, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-771e-b4fa-1bf5197924a1', 1797508800001320, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001320, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7070-95cc-057a513d0bd1', 1797508800001340, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001340, NULL, 1, 0, 1797508810001349, '01a283df-9e01-7f90-a2cc-6c9497f3f511', 'vm/28906', NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);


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


