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

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7d6e-a0bf-0d08666791dd', 1, 1797508800000244, 1797508800000248, 'vm/24504', 'success', NULL, '201', '\xa6c569f7d2af6bac56187e6e6dba8794bc6b8036482823e58c5021b754efe18c', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-76a7-9e6e-b53390fbe9ce', 1, 1797508800000284, 1797508800000288, 'vm/24504', 'success', NULL, '201', '\x9390897f64e86742dffe60a7065262fe839119b32928e0ff521eb962ba6bfea7', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-789c-bd37-6f5bd639ca14', 1, 1797508800000706, 1797508800000710, 'vm/24504', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs5pAQRKUvEhVLqAOlwBZ1kz31T3rGxHr5hCIF1lzG4vXnk/fh7ZFAKvBfUPbb2TYSUJ70Xe2Pt+RB8/IWgT5CeS0uLJZDr5eSIOTW3ip6Z0Y9aQA==', '402', '\xd6dcb3706e766c354afd0f6dcb5b7f495a4fce57d6f350420fba2fb8e39f5493', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7a7c-8838-f3733fb4af7e', 1, 1797508800000726, 1797508800000730, 'vm/24504', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-73fb-b26f-0bacf7b70042', 1, 1797508800000756, 1797508800000760, 'vm/24504', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs5pATjSswVbCYaAcH9Xcjyru3OltXUK+HU33/E/TSf09mML/hBbWrKnFUpvEMvQ3BliD7B6sN4Njdms/Q1jy19K0eAfY/5YHN+u1EmP8UfwYYKZA==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5pAQyDc9sGDDUfD7cKM/DpX/cLFSk4Co33HvKp5Eol75j4ZUyFn14imVq+Mh0P+/bRbKoVHyZzNsznBAgSKTU4sJCv8qUconyBylkXZ14D2PfPCcalACsl/GQKJGiFRlJRcUT+FdAJgjvK0fvvV4YsE9D', 'LP1~gExQMZwW8V+AAAAAAGs5pAQA43jjWaaZ3bxj124uZLrRMym1vQhkOgJyjImvXmxNh1zX6QjmckKi6DVvybNSdZ7254WaAMKuM1ZCguG8at8LNso4k1sIQ2AEFcFUatXLHqVg0TKIjbBBczBzcPB9yu1Sdci0LnNU0UfiU2svW19MCXoyTExQ11ill3hI1da0tI7+WDH9c20TI+LCe+cdoWi9qVJCR4TUHiDCbaZyY5sIgbrF4/DeD1VfAyhjRGWg7lXy/Lcc/V9kTbZUHf+sQnZ0R2znpXefXmwx283xd+b3iFgsdFpHA1hXrx4q3jM78PR4OH676tE5bBAQrqo80iWmPnHyCwdPBDmoXnK6Z7l4Tk50GOJ2hUGIGvalY48qQG3FDaOjUgM/ijxt7hQv7Efwx93gPB0iEGPB5/b9RX/qVdH0HfKP6c4P1V+TKK8IFNcthhj7sLb/KbFPGm1b+77EtwB8OtqTYsI2/vOrYcRoh3BstygYjsmpy3y35Gz4KrFShroGS5S12X3B97kyin5HpONyqpJjJue9v1PgcgPvT+Rb+D7QRXFWVo42YgPNt1RpTvsh/iODd6fRIPjdENrQPh3e6aowlpa2bAV9VCPem4uq5vfAIaB5oCiy53nOcDIxLSR4F1j/dcAqbJSMYv1s3im+bQI8x68AroVVm0+2TVF//qgejAudbaE3eOlIN1/QY4kdVeGBJHDK+i7Pn4aox2Ftr/6tHYVxYBOYDq8Oe5OGH5A7kq1sKrZ1fp7vxiOPezFZQ7Wl2x+juCuPnppxScQhYv0xfX6BCqJszqbU+T7eAzD/OUVXVcFnNKbBzrk6lBiO7BZHdXb7g17htR3E5wWTRMUDxdiD1LEBawOaSVa4IplnFZjfzXv4mtxtubQpXAXOjFOfBC1+5EOQeJZRv9dejPOw2ioIChBnDTxtKf1E0tns9v3lHcNEzVUaNLQxdHibvoiQU16MsNVOn7p0oHUoNnazq/yuyLiw+Ho1YxQKAkprdZvYSURGti75wIxQDta9aHGr0s6s7bb+ZGf8hC2S+4owkxEHJxcd98eBSJn/LucKApDHc8DQae6wNcfJu8K2h+SeFgkifdT0dlifmE8NChT/GaPLB6UUQ0zo6dF6p9+I5aPVB3FSKynBeR8HMWAGJPD/JAZVlMsb+JyLbEVdJVTVnlWeCI33FQQPZRBHHTZn4h2zkcluz/DBNKeG1MSlkyFzf/ZMUtYeQwAg38oDvtSGT/1XbfJkDmraMjJp8AkjfQsDGjYLQqB2DljmGq6P11yDN0AfeaKR6IsCXxo6mAtbMhRSMOWyNQdCDt47nhz+TfPnGM02R96TZHof4lErp57NIvJE6SKa6lszocfWVx8z/E7lmuiSDu6QX5DhHsTK/YVMw5LZmLEaU819JG0qShIgJb7Ccm/33rFpYYprhKeqN46mZI8sWWPcgAAmHqWIvU/yh7IvTHtl1f8nvxwvr6ytwUm1C6R84k4dtDx9QUZck6wp0kIUpG8UBR1ISvvhlD0w1O6jvlrUoZ/nHXOrzfdf3vTHi9utq88Oqzh3Qhz+IRh87ShOtSWGtwqqC8lbo/GHVz58pFy8G7jfVbMQIE8nGQ4zrjUknKF29yGLilriqYiRUXZ35K64g5wO3ZtZF9N5YyHlll6kpghEZDUq8k0XL6KZgje2hLTX8Gokfzz/EoCqEOga9tnptzARNaS9BBMMIbAYMVgSxLA7ppPlsJg2nSm36jUpUkBZf0Cw1KQxiW8SEWSf2OIO7OWit0ZV0mJzTzDcE0xxwHeYmNjR/p6/+ToxSK3GbMWyPXxznYzib3Ujes1H8bPToD8SXQF9UUYK39MbhAHk8Eo/SNT1/i8rQdkRK1skQAuvYq80HW5AV9rvtIG4EGXK', NULL, NULL, '\x2d418ac34b4cf6999d8c975bc9d3bdbe746c2ce9347924929dd768110e3c7c23', NULL, 'write.py:69');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7998-a9e3-10e249cc6e95', 1, 1797508800000837, 1797508800000841, 'vm/24504', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs5pARmL1lbUCvi/MwgyTtgTzqzf4q/5+EctR4N1YTd50zZHs6EE63BPV1s7CDxvRUYkwKl6FzCwjB4lYsXMyLHNViKP/lnqj+svithqmd1hunSzA==', '404', '\xd6dcb3706e766c354afd0f6dcb5b7f495a4fce57d6f350420fba2fb8e39f5493', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7cef-9819-1d8b5d346377', 1, 1797508800000935, 1797508800000939, 'vm/24504', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs5pARbyaDbEH7ZBqAS92dJ6ZAttqIjaH3yXFoyydkxJDIkc/FbpTgrbDEh3zg0ZlQhHHybZJlflb44c8bRHZ01Cun3avPHJ4dea3bC+f3bK+OzeQ==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5pAQ7p9PvucK5aN9HxNOcfm7fwADLy/R3eqrcqbbLpjEMolnHPXsohhQA0fB8ljPI1ZwuLLPjiBuq4dbwdorS89qTFWKWkLa0N4ltGndeJ+rzu5pkHlNhEziNbWM5xoK7uUVyVMorh8LcXvdwcsIK4BBa', 'LP1~gExQMZwW8V+AAAAAAGs5pARC2X5yqre21D3vezytIygU9A7Xj1K5/tt9Am9BlFsQOFuII7KQ9TdtJVTvfaf3E0yfaVQRsXL1r9hZJqn5uETk+CWSMrJ4K9uLphXORQ1h2vOI27FLS5KM6qwrPs6kIfOVQKIckNXxiBe3GY6hYJdYOBn9+AyXF2s8eyx/T0VobTeoXGkNln52/4r/BR5626+LVHE+01xZIbL4FtdrlPDeuSQPqH2T/L7mcuPtYQGvnc+0oP7h5HkyBqgNyqHbdtc6e7Y9n0nhsjSFdvte1Zdywb3hzGDIu8KLN2F6jjLblRZfXNUH+VkrpJeBIZqWuUHaTD01KmBMuY4dkEZBgLgAU9mB4W3w3lUnzPrxVOHQRR1U7hZNDlud3Um4dUsWvkRl8zT0jSRZIhM2jDjfA8YSE5w1SXdiDPu8tbSxTeE8b3ghPO8xgW9Efd9I9orBDLrmwPPzAVbXxl/V+tPGGDdoq0q0dn30A0RR1Q8z3QX/ItEVj/fxssuKPLCCO/RPyHJ2Qtn8WM/3QSJcalmjsYp/q7VlHntaEVE46sFgjp+p7BL/gVM+1vr1DXjU/18hgipNmAJmnmrefOiQM9ky2S4DOXVkeQF6DW/Cgkom/d2BgYLmHNS/5m4lFfWckeQ0jgM8kLA0lbmvhh3Mm/g8lz7CNyjX5bMvY/V9hHYYdNvR1eaFyABqFtTsT16XdgdX13pqCs1KmW2q8IjV1TKOewU9wF8VgjJeHHu1pKnZRwNw+W7rMkkO08lRphRpZ3qMKn9yQCdt+YEC/Z7mT5itAD4dh/g9jqHzphOcy6FIsR98X7Uvxzn1aWR1Xl2EKqaadZcdk2fvDCsxsxL1M3jq9W2SFF1sXZvzuKzLb8h/1YD4y1ShXdPdqqNOvaDk8bn7VIkzvJhOU0Y55wbaqupmO07W/d+tAJ+3ZUSHwQr/4sivbqj6CTQK4hUaGdlgsBXbWzcffahpKHtbomCZs9GBq/YX11SpZajx4atCAo/+XfIwmlrKopecj6MZl2EWGqrLFh53qxrKcW3mOfoI3XKrc0WJTyo7L2c0Jf7k7bOQJ3GSbwZXAgjhojbmiEIVy+L+NOnN++E0JP1/eZPHSTDvrZjDHM4rWU75JSHE7Bpf0plfygeYy4vIE05QX4MjEjpsCEEGNCZXCDDeZy/g6XLwFxLFgUuhuijT1hsAjMQEn/SpLbTXEHf09QyeRD6kRBJSDd8Z90jFnoDv3VX9YsvkWk6dH5huzkHsFGJWQFLMSugnj0EzuRUcJD8c/fjjcHQSPfTXXK69caC3CUTa7UUyBlxqggNwrOfgrGSu5sokMuGtIflKvHm2qvhgjSyGrWvA4+AtBvB48olVaTioYemInYx5FdA7ycVPUeE2CJx8wj48vJFzK8IvEumNxzPW7K2WtsedsLrhMYvo6TA7QGM6uSpqyzd3QdpSMGohgOQlFwbne/rjxegAC3S0iCXRfCUfD7x0tjCMQHV5e7WA+JmgymktqigiCk9+5CUs4phCP7l9RrzLrJAumYph/Pq1u3PsjGD+Ua7oBb9qUGUzaWanvDhG/g3AUbh+Wg76SYv0mBgssoEcxZazTQkJJHy/XsUZqaaw5tOznk1IHQtIiE7WliflqOqY2niV2uJX+TCY5Lx3nVPxDDjz9AYTDCuuKWJvfLml0G1ieB3OnQVIWBujBNEfC8W3a0BKQcSll82jSTWDE6mLNn3djdUCXm0kBYChaEU0hGrEjMdYA8xZT+ErOB+0vUrVgQLoypLxTHOINAR977RPHSpBiAGNGw802DrDjhdb2ZquT6/tjrDpi2EyLY/r1Wly09H69pSgEvZQcaWYFC11JeOKqnSmxK7M+jhCLEJCYHmbCybBXv2Q0ozwobK1', NULL, NULL, '\x209f044ab8c055364a4f5bc18556df27bcef0bd294a4bc0af094953090cc01ff', NULL, 'write.py:69');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7e74-9998-4435a081f7b4', 1, 1797508800001015, 1797508800001019, 'vm/24504', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7a45-99ea-6f2b262b6c02', 1, 1797508800001171, 1797508800001181, 'vm/24504', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5pASIESqQFeQ+7IDImzLA1sJDX8H4El8Rmr20A+/a/CcCxhdzorz8AZvQ1zerWa6MSAax69fcNlEXz3ILGplegez84KiyxLbjJrAiSQTHATJg2XqpnU5cmWeczxrVR26H/YE=', 'LP1~gExQMZwW8V+AAAAAAGs5pARePJXcbax2cmTVhjh3FvkxUItjptDIOdandQ3hRBF5wjpktWAV4BvQYCLws16VEnLl7ybV5Le/q3Ff2SqJGC+kINIxFGG2qDEc/vpQlXq9LNSDpNQCPHmJMv2+P93q6rfMRRvEURlTUnH+C5W9PEqoHr4iuXECeVDgmyjPMdSPGZaggW3UfjHeOsthdt2MFYr+g4CQua1bz0HBClZdvrkpe2LpoojwDun4z6asfWEiEhCBz0WExvRTnjqcyNud800=', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7ff2-9ec1-c884e7984bac', 1, 1797508800001353, NULL, 'vm/24504', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2d928-a448-7cab-b563-764580ecead2', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798939649098552);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2d928-a450-7e1b-ae4d-ebf39d268469', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798939649105250);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2d928-a45b-7ebe-9287-20886aed069b', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798939649115902);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7d6e-a0bf-0d08666791dd', 'local', '01a283df-9e00-741e-9328-6fb35efc52dc', NULL, 1797508800000096, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-76a7-9e6e-b53390fbe9ce', 'local', '01a283df-9e00-7bdc-a259-6c5acf63816d', NULL, 1797508800000100, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-789c-bd37-6f5bd639ca14', 'local', '01a283df-9e00-702a-8c05-71b62105fa3c', NULL, 1797508800000645, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7998-a9e3-10e249cc6e95', 'local', '01a283df-9e00-762c-8a6a-c4db1f5fe2f2', NULL, 1797508800000649, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7cef-9819-1d8b5d346377', 'local', '01a283df-9e00-79d1-899f-c968d3946393', NULL, 1797508800000653, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7e74-9998-4435a081f7b4', 'local', '01a283df-9e00-725e-bdda-cccfde9a182d', NULL, 1797508800000657, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-73fb-b26f-0bacf7b70042', 'local', '01a283df-9e00-7873-b605-797596f44c81', NULL, 1797508800000661, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7a7c-8838-f3733fb4af7e', 'local', '01a283df-9e00-70dc-8d42-42d8730162e7', NULL, 1797508800000668, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7533-b3ef-29172b5d1e7e', 'local', '01a283df-9e00-788b-9e6b-90b3578f7752', NULL, 1797508800000675, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7542-b9f2-37498a53cfb6', 'local', '01a283df-9e01-7461-9191-1b1db4df8628', NULL, 1797508800001264, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-704e-bb88-a5686a0cda7f', 'local', '01a283df-9e01-7b91-9329-b9cfc13bb956', NULL, 1797508800001268, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-774b-8db0-f1650fff5ec1', 'local', '01a283df-9e01-7c84-acfd-e955dc86d112', NULL, 1797508800001320, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-74b0-acfc-b0c9a678c453', 'local', '01a283df-9e01-7651-bd48-91740629b685', NULL, 1797508800001324, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7ff2-9ec1-c884e7984bac', 'call', '01a283df-9e01-737a-8c94-df5557cb817b', NULL, 1797508800001340, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7d6e-a0bf-0d08666791dd', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b39a4034805c37e4c0a02c0e042702472bc010a61f1963e68b5870513703b3e79e655f25c9012d250de8f6bd3ab52155c9efd31b37b0a94e2dfb2357c3e4b9af1f1615d714aac43361e238c61d2d38788c3d0f8bab24380bb5d806c2486401494eae2c0dd6423425d8a245c2a51406912a49b64856ebfab7e92e1f148e4cf74bb51b692', 'jcs-1', '\x5f83828202b12ee5a89da1882c4ddc58c1b96e1984444c42d6ffa613eb99ce65', '5b2d2ac5-b944-86c9-b3fb-29d80f14ad0c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000244, 1797508800000244, 1797508800000244, 1797508830000244, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39a40329c290c83434d0c40bd236adcbb1f9419a75693fe84c8164202a9380bdd011b559b532149d9289bad126662613be500e71e3174c3ce5ce3d5e670fc723bfba9c28e3c614016a67c3d20e0603995a1915f8e81d6801e18f3249d122285def22c6', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000096, 1797508800000248, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-76a7-9e6e-b53390fbe9ce', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b39a4037fc520cd01a18aae754c23fe6aa5dd1630eee5f0978a9e5f75d82031851bba55c2adc9cdfa8543edbe558d22693c5fadd7e84e4aa0e92b0d1cb91abf0b6b87b0730fd7edcf0005f97df3561361f5181f924b9822755dd171b6bb66bb57baf01c', 'jcs-1', '\x0de6c0540c8cb52317f6558d3be605eaa4508cdf0b813f6a4c204d41297f4d72', '4b6f7a25-6d3a-8add-baa5-d6895c563c68', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000284, 1797508800000284, 1797508800000284, 1797508830000284, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39a404af6fabe6e7c41c200807d77f85facf6668464836a4cfe5c0b94bdd6500833b3b9427530cc35f8c4c6070515bd0d1b7d846dfc675dbf7efbe167772704181dd6974bcffa0255f9510a69f7401a67824d081a86e030e71020d3eeaf66b98271a4d', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000100, 1797508800000288, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-789c-bd37-6f5bd639ca14', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b39a4041c4a8d4aae3948cb9cc156075191889e0522b76014186b9cc905085b0591e792c46584336d67ef1594a93541f2642caf7414e50b3c9d959140594c37d9f8df229d06a2afd0cd0ea2ee16b846e8eb2c5db560c5566a8d8a86e1b07156befce9c943b71dd321be88eb4aa9d576f512dfd8cbf2be1bc54fb21a4ae19ee90a02d627', 'jcs-1', '\x48c01828e955141702f3c71138659e44d4353a144c515a64a13cc66434e13a04', '1b43970b-6f83-8377-96bf-f5bcf3c38d0a', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000706, 1797508800000706, 1797508800000706, 1797508830000706, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39a404398e748ae793701880a38944a51cbb8aa7099c684599e28698fba8ede7972ecdd253f90b2f0caea338331dbfdbec39c1a0cc5d630103c1bd0bacfeb5e8e12ea7f7b93bf19f35050112b8faed323ddf1d', 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000645, 1797508800000710, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7998-a9e3-10e249cc6e95', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b39a404ec52e6bdea877c8aa96916a1230fc6678247f07569a52349ccb783e59f0638f5a1a095077f4d93e8268c4917b2fe1f996a6b9f315b0b47639df6ba2ad30a57c9d6eced61fca61f42bc536db5c0439f5f551349862edf829004b78233f743c9e35895fd8013047b70a919d0bba894fcf9080626056fea725ee0eb142babd10f49', 'jcs-1', '\xe0723ea522d4caa78640144487498cbce0a71c8d989d73705a36e7397184a292', 'd8288141-e08a-8b1e-bdd3-ba56f9d153d4', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000837, 1797508800000837, 1797508800000837, 1797508830000837, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b39a4047d65710f0c2c99995391024d7e4645010dbfa89d7478b93e8fe9404bce6ad8003fdc49c963f9ab22769d1d89c73b895cd8e2ad0a5ea2ca6caefe10b6bcc4a5751dff0932eb026323761f9a03729e7224', 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000649, 1797508800000841, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7cef-9819-1d8b5d346377', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b39a404082c886bf7504455a33e0a12d3144cec94ab51889edefade6a584540716c45829de8259ce30ace0c0693b9a2cb7a51c41e2bb10433af22e4ff09aaace4d471d9839522b37421c01f90ba1d350764fb01c28a9fad37472d1d5ae71ca4b9df59ab6a23b5e931865939030b7e271a527c0687bcaaf10dd3a72181a687d9f3e3e433', 'jcs-1', '\xde4ed4a1440a54c5bbaec8f5df3bb8c2456e504939d6218d26e3d189eb605fdc', '63da8cc6-883d-8808-bb6a-288d9c212775', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\xf4f1b719225765e43abeea86dba3643fe92565efb2d7ff5ca6a6de2e27250516', 1797508800000935, 1797508800000935, 1797508800000935, 1797508830000935, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000653, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7e74-9998-4435a081f7b4', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b39a40472fd5b653bc5a18690589efe5d0ccf586eea7fee39404e549667ed311aad22e6e1a0f2de6decae27a6af0cdaddead35ee8ae9562bf7fb05a590fe9e93a81a0b2f374858a0c08e46ccd25d2b0a14957796bb385573118b99ad82d2dc5f6cb945afaa4d27998dc2f555d872471ab837eed7180254550ea16108095de7b627f01887ac9dd5bc59e7e8fbd6aa40a88b2b8a2', 'jcs-1', '\x8029b4a4d0d5e39b60d06a01b3fcd32db13c483c4219909c1c2f5ac8b84d6f36', '5a0225d6-3620-81bf-b689-966b639c1c0d', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800001015, 1797508800001015, NULL, 1797508830001015, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000657, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-73fb-b26f-0bacf7b70042', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b39a404b6a9a7745c8a0fe67ceee55faa1b20878cc5d02edce6810332ee9a525f023f412f3d58b2f1a2bea3dcc996c3167ac8e8eaac78b689a3447e51a50bdf2ecfee68e9ebb7169483268237d61abcb2cbabe437fbabf9ae20506b590319aa5d97a524', 'jcs-1', '\x8efb296cf6cabe4645c608fc331db22f8bbaeaff6a2315e0e85294c2d9b3a9b9', '5ef1f7b8-12bd-8c09-a149-7eedf12d711a', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000756, 1797508800000756, 1797508800000756, 1797508830000756, NULL, NULL, false, false, false, false, true, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000661, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7542-b9f2-37498a53cfb6', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b39a4042fa990942a014c08d72886890497a137ea9627555e1d86a3b32941ba4b2db126b7e17a738bb4593b851fa8430948ba2d03cf718d7c919d511d1b991a38593a939ab57b7fd95739595d65d61953aa30ea964b9d5983b120da5a89b56dc93c2d9565ecbced002096e9c1fbe6f79c337cd641ed0fbf7b051caef6f13cf987c6f9c0', 'jcs-1', '\x47b5ffea9388024dac294cdfe402dd9bb866d541cf35690bfd30a94fa1a9e85b', '5e712198-50a1-831e-81fc-2be630b2ae1c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001264, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-704e-bb88-a5686a0cda7f', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b39a404df00d84e801d4a02769425d96ac74ce315dcaf6d4ff1addcb73e660236f6111608fa8006dbe46f9186dc3c3fa4d91b2a4c8aefc3270df0a4eef4499179b5330216f494fb2e584875edc698cedd26f8404762bbebfed041e674565c13f7517869', 'jcs-1', '\xf0fd580394ce8fdecc7edadacc5cc0dc71a711d0f7d7d6cfce0e65ef5bb6a02f', 'db764b23-ba44-8633-b035-52c6aa25af63', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001268, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-774b-8db0-f1650fff5ec1', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b39a40480cb1b2d16ade33bc94aedfb329c3fbc593ccc4e626b5b07908c4da805972b77722c93be810c78fe94a428bedab445f14c23efdddfed17963b1d74531a3c78d6e7c6701b0f301ebe53b33c0bf069fbf3c9bdb9339774910883d4cdc2758b24734823eba7d06bad43e0d5c1bc83a8be9ba7441d3685a25c5e204d0dd9d352934f', 'jcs-1', '\x2273c1c711e5e3f81280be5b5b7091468dbf709c8c25a5e5adcefdcdb0f953e6', '620171ea-2e90-81ea-8761-38cf2da15bb9', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001320, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001320, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-74b0-acfc-b0c9a678c453', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b39a404ee69bf29a0d379174b97860ec2898fac2a0334a2b67587ac2f6b39d1ef575674e290aa3ca2d80371f5da5f3aa2d97efdcc0caaf5682fc98b8309001f156c5aaf20d2142f22eba1436b470938984c7c3210dd3d4c03feeacf0c75cbdaa317598352bdf5ad78dbd99971db446ceeb0135a00712fd059ffbb39c034db0d993e81f946527fab549277a94a2ee96dd8019b2d', 'jcs-1', '\x1a421c0b0e66f4b8729a7390b3ed34259b76fb98019fdc0f96e78c219c54f879', '8d70821a-05a4-8719-b1fb-8f86af156042', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001324, 1797508800001331, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7ff2-9ec1-c884e7984bac', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b39a404267700e46e8c2098048ec64f8b4e1e9c4fbd7de1401865f94ead498d796798769042f5d9a1f9948e4c486b2c6b65b5a56e9e5ca667f40a4c2769a4a586a703e1b09924ec7d4ed4e7ebb148eb3a2e1d22c292e416eb50e978bc8510dd5ceabe5c', 'jcs-1', '\x97ea840dd37677af88891a1f01ae2cb7b7aee5d5d94257604c843705ba6f033a', '0d442511-2ffe-86fb-bee0-4eacd980bf5e', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001353, 1797508800001353, 1797508800001353, 1797508830001353, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001340, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7a7c-8838-f3733fb4af7e', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b39a4041bae6c7e10161f38207e0088d64b126bb0e2931f206c3bd823e18e9f45f5f3f905d94bd57c7f8df20bca8942e9e3d0a7e11161e37327ab308aeef57b9b832866bd3bb2bf5ca7925ef51cddd829ad0baa22cce921cbf5afdbd58d15c7cf10344c', 'jcs-1', '\x79cbf39af591936af54d1f992f278babc67ca20b64283e8afb2f44ddd47245c6', '9fd55d60-4b76-8e65-afc0-5bf4ec476738', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000726, 1797508800000726, NULL, 1797508830000726, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000668, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7533-b3ef-29172b5d1e7e', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b39a404cafac8ea792b1eed7ba969f9353a1e8599751ef36fcf14d75328be7152eb9d45146fb915453a994ed20e32876cb5036d49ee3d68f0ef4bd638c57e08e6f8e9d8b56a2b5b14f8eb05e4d79b82548ff05512f7e296822a1eff4ff44ca25f92581a', 'jcs-1', '\xe398c095fde32f39a116bb904db55c9abb4f371267b20e10c9581ae5f68c8e48', 'b8d86501-34e5-84c7-b71e-6408f6da91f6', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000675, NULL, 0, NULL);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7c21-b2a5-d9b0159d575c', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b39a402b1fc585ba041d3956729bb9faeca291b91eb3f71184a5f7f082116c89374996dc493ad7c00d437ef30a4b09458f6553b4dd8a1423bada28c2c465912d49dd3e5598aa74fd260c3d738eee7c2463356a80b0fa35d3d21c06f05ceb02bc047ac42', '\x88cf5eb81c178afda2fb5edf2e4bfe39d909ff97103d180d65ca9f36c46ef96d', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7c80-81b2-59acf3f27275', 1797508800000058, NULL, NULL, 0, 1797508800000058, '01a283df-9e00-78a7-9088-021a61b58026', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-78a7-9088-021a61b58026', 'order.shipped', NULL, NULL, NULL, 'b141c8edd1f02176', 'live', 'acme', 'done', 1797508800000160, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7c02-a76a-0dcfd8201c95', 1797508800000072, NULL, NULL, 0, NULL, '01a283df-9e00-78d7-bff5-dbf81fcc8a0f', 'handler', 'orders.returned/order.returned', '01a283df-9e00-78d7-bff5-dbf81fcc8a0f', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000171, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7274-a066-d162639c119c', 1797508800000091, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b39a4039cf693b5e626f4b8df50ba2b8e74a0f8566a387fc3f8a4f0f27219f58456a20750a0833bbb41489b3c9069ee58f35462a6dc9a6e9ffd52b17372aeb6925eeba17e99d43c418cd8034d2e948b76416f2d55536940ecf15a5f41d808130366d847883c26158ba812c367bea202c92b34a8098ac8bf2150f14bed17d04389f4be76', '\x5b39caf8766210cc6ef4147d4b6692c5348aa073703fabeeffb51e03502b5c1d', NULL, NULL, 'live', 'acme', 'done', 1797508800000182, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-797b-ac8f-b3a1c9b4a62b', 1797508800000109, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e00719cb28a0ff6be86cd85acme', NULL, '\x804c50319c16f15f80000000006b39a403b35eeda8cd18a5d4a23c6fb543813d2beeaee22141e59cdc7bbe91ba08168a8d4d408238e77192fec3bfc88a2e81c4814549342801542ca39c0430d4989b0dbcf61e4142e8f731f3f6055c79555c57a0944b7653802f5168601bc8250452df6f', NULL, NULL, 'dc817ee52cf01e1b93ec58e1859593a0e15e757588e3913c8fca434c403212d5', 'live', 'acme', 'done', 1797508800000193, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-79cb-82d0-b32ef80dc8bd', 1797508800000119, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007619a1830133a2ec432eacme', NULL, '\x804c50319c16f15f80000000006b39a40356ca8249373e6b9e90dc9dec67abe1137131cfc84a0657c8bf69e783df830ef21b4fa8f471b52a9ff8610a12d38bb19a855d9f9812374d81a84320c586bc3251fe9dda3ce92d44b01d45e40e22cefaba292547b86e557f3aff5169e91e76904a', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000212, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-780e-a795-07132b142dca', 1797508800000114, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e007c8faed14f53eb9de40bacme', NULL, '\x804c50319c16f15f80000000006b39a4039812e4096afbb605d6d5240b57653c4715677b590a3e2b4355a2ce6cf008aa605acff477f40cefeb28faaee5affbf50f7da688f2f6f26ed4504b47e1c015ed7f475568a03b2649fb2f20198ce11d7410f1bb755aefa647f535cb16986f4010a6', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000218, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-75b4-89a6-87eee801f8a1', 1797508800000125, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7a18-a1ac-1929b3f520d9', 'stock.changed', '\x804c50319c16f15f80000000006b39a403cb5576e3a203ff74f5533a139e396e2841ab9ef877335d269ccb44b320125a433c9d0485da662858cf4eaa15233472cc2ebc2681fb4d667834a84a7d74eed3bc8c286e824da646fe6e513c541e7938b3a8942951050c57fb20e10bbe43e6b6e1', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000234, NULL, 'null', 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7e6c-8581-bbbf699acff4', 1797508800000250, NULL, NULL, 0, NULL, '01a283df-9e00-7d6e-a0bf-0d08666791dd', 'done', 'charge.charged', '01a283df-9e00-7d6e-a0bf-0d08666791dd', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000379, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-79cf-ae38-01a6e7b6f583', 1797508800000712, NULL, NULL, 0, NULL, '01a283df-9e00-789c-bd37-6f5bd639ca14', 'done', 'charge.charged', '01a283df-9e00-789c-bd37-6f5bd639ca14', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000812, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-7301-b2bc-01c8a84ca38f', 1797508800001309, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b39a404eea944256e736c0dfcb11d2adc5e08966c2295f487f5ee107429f8a494e05e7b0af555802fccccce0654cba0ddf55def1b12c5927964a7c34524edb6b43b16d762a40278150e5a8dab8bb5e8b7c2726198f0bb3de93a06063804fecba2ee6f6ac8f57fc09efa0ed1499b9102723c09f186de83385d33383fab3ae18350762fff59826269505d3b3aa202f143dda87dc8', '\x1a452158b54db6b520446c13eddc1013563efdc37588c904b207cbd94b520361', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001314, 'LP1~gExQMZwW8V+AAAAAAGs5pAT5PqnepYsbBEgN+qLF6N4SrjIutPQNRqhbqV00GjMgIgHhfXcOC8TT73xtVDDE/AykWWlRo9wxoxTgpwntPGWjFqIvAA04mNvmEPVdWbvp5hcdDFYI1nZdeAhaHeG9q7o=', NULL, 0);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000028, 1798939651547742, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000037, 1798939651547829, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000082, 1798939651547840, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b39a40365af278fbe22fad52b8e677310ccd1da3308b4e8dfc92224123e777c1b85820c62d1e2bcbb90f629f459d520ad13a4bb13568afb31e777ed546eb4de9301f05fca00e18441380f4824cb843a80d64fdd8066d5a08a387c606f6125ad7544d44987b16254efa5966db9067afb64bb2f72b1b89ffcac1263c60adf9efa672d54e573740f63bd060e07b0cd0e7e46e8a7cb', 1797508800000028, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b39a403cfc2387c19a1ffc3c053076838101790d8809d59434443df9a4e5cbbf11fd10c35c2d2838e2bdd505db1ef003f06031859a7298a7ed988ba1ea021a61d1ba4fd40a264f5b0ad0ef81344e49bb2a7812159ef4f5bbc4f7986cabb76867e13c59b3fd06242c5c75c864b22bf93b4e11e514b80045e33c052cbe37c30c93b7aa29ba479a8423ff3233eb0e7cdca5011c933', 1797508800000037, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b39a403296ba728987fa716bc130d50af3aaa84018e2b3e526b92c5618c25194f586e08913640f6945a1fa696815713ac4b81334b3187c02a42b17d0e509a603bacb3120ad50d3193c5b3adc4a92f96eaca8a2f8735a1f74c52f93f3e11ee31a90df4efd7e981c7ef98718b6c35be417648915c16e531b9dc71bbace054bfde5d3a0e8df362d594ec52c8d1a26c1f9622d45f2a', 1797508800000082, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b39a404b277e7e4b81468390ead2ecdf7f33607e3936958ed88dbde8b6e0ae2e476a9e718bcadd71741e6e697d1965daee9b8dc2ac47d4a61fe423add91933707ef4b35796f27f9df1fdac69d33545d9bc5ea8a731e3a0d5703c4b43bf7faa1230de5eb2b186fcdddbe75cc01cb59c779fa9788293829c5ef7e1345f1b74ee0a30a6b48b8dee738c249b2186a5098d0975dddd3f5f7aaa0e4c858bea8023537e4aa2489751f929a20709b1a3138faadd449ebb301387c37b135d180dca3ba3fe6f7749f756d95437beb4599545d4f61ed9ca02c', 1797508800000536, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000542, NULL, NULL, 1797508800000551, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGs5pAQWXRZ1x7ArionFi8N/Xg5vWiuq7qie2ObAd8p0Q0+FU2OO5MVCO8hGe+Yrs+VfcqiINBPDX2g8nq9jXn8uENMagANHERRo88BLygdaw3aZlAvaYgn6paiA3TopuFpOUSc=', 'LP1~gExQMZwW8V+AAAAAAGs5pATkadxTWa6Q48AezGGE7WyC9sVRG4pCNJEJwc5DeSzX9QDH7+o3ocfMASIJMWchMTPw1Q3KsJTrF1xi/CvyYhM4TnEVXRbh4JGRcmKziuP+Mg==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b39a40463b67c5afdb611180c209dc802ec7740e0eba57e56a9353926f68f30f6eb3fb709dbb09da9b3a4b729463900ac09bfcd798ad2bf7e2ed05430054e6c0a8256a23265c23f19970c9677981253bc49d7d2fd5244d07ab9c364b17f46615f15329806299f8b5b7356abe60b6e7b5fa1569c', 1797508800000559, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000573, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b39a4043af2224eaed7ff0577da03d5e663fed3c326ead2b1513440c76be7abb2ecca6e4ec0fa17c56294103ae1180829920e7282427d12d85c76e29c917a2aee677c91316602e98535d852974eb669ee1ff9cd16031ed532d45565157f58d622288d99806309fc63246d116e7fbdc9f2222d5bbca4f8aff76f29fe831338881de88634a8e217de341c469d9b091dcd6d2953b3', 1797508800001197, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b39a404cec5e6d9d28ad1455a2967a10d2f031b1b268fc94692496ac486b80f60b4c550a82a125955311ce76a4bd271c7dc0c3aad20e3b58dcd3420696c5c5a5522e93970afdd614d399cf256caa51564bd48238594542a79ca3bfd94284ae61c88798f0908b36d479aadc14c36e2f72df3c198ef6d28bed489e44b540415ed91655a5ffe508dc6672a962744f1b39bb0981165', 1797508800001206, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b39a404ce4cce53cc1858c2cc123310369face6856dc04704996eb8ca389755ddacd8a4944544205b4a533063f36c27d00f44a64763cd88818dd461bbd757fd2668ce2bd43e5886ed0817bf3444f58d06d91291b45843abc886b352ca8f0bf5ddc390a450796b21d081d42716b237204356af6f9ba4654ef294346eecf855b8cc107b9ff96cbee951d6af72d1e9e7fe434a8857', 1797508800001251, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7fd8-b5b3-9c3440df846f', 'unsupported_type', 'receipt', '01a283df-9e00-78ce-a53c-2e4cb4195169', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5pAQO/RpzHhkNB66WG/KwXKXx9mvcQnZngAvpTcBEy502RnfjdbG8JOtumXqYbBEp2bc68pVTyi6uS5nVWtuB7AAhItTUjKvfUWNGBRV2GqGUr/SatYzLGWwJbrs/3XYCPCrc5yY3JTIzruMtLbeZKMqV', 1797508800000598, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-727e-afd1-015b6f4a7976', 'conflict', 'receipt', '01a283df-9e00-7c89-b836-24e3c033224c', 'ac0512ca44ca', 'critical', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5pAQD5M+sKvBWOtHkNbMvaxZ/0Z1ZXpvj2dUxbsfDWLXPPcqnCe1bNp2TKfl8REJgwtnpm4wLjp5N43tfZskvvPpgWZGS0192GEL8QAV2pL1XookJLPX9IeyGUvliBrkFQeP6x2K+6kSJQwH7Pbc8IqBJZGl7za1ebMBDqiAQhInELxY+milk3ewBtdbTigFOuuA=', 1797508800000628, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7624-992c-5c0ed233da57', 'unknown_outcome', 'effect', '01a283df-9e00-73fb-b26f-0bacf7b70042', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5pAQWQSw5BOrLhdgnYV1Y2707j4m63ezf9WAqt8QrlTCvU/krypkCAMqCXADZQIpVoF5Pq6SO2cluh3DJjT3IJsNX7hKodlyh/ZiuvDapdfOcBzWhV5HEdTH96OVzE+T4+4+VyaYlw+tmIpYpSiWSijef', 1797508800000770, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-76f4-8ed2-6949c8abe044', 'rejected', 'effect', '01a283df-9e00-7998-a9e3-10e249cc6e95', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs5pATCDLvPOUmHS4TkSmaj9O12fUvOv38kVhg+/6/9pDcPwcMc1/Ed6CXHRjWb9TgSsaPGjgh0EUWfXTwClAA7uHVoximlwZD1d/RraVY3uD9RU2nWATJL7C4VIAleCN9RdqeO5syuoEimgi2ZymtHzLR5w/IPGUGwGXzk+H1ZkwG5Zw==', 1797508800000844, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1798939608.704690/17873","objects":"17739/17873","cluster":"7726386783104888773","timeline":"00000001","has_synchronous_standby":false}', 0, 1798939649140569, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000091, '\x7189e2b87fe46edc226f2df6f45e4fff', '\x4d7ecb0af62f0087', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x3af894b326e682919eea61333aa1c316', '\x619a305e372583b1', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x3d6a0605f72b89ddaa0148cf538433c8', '\x662c8d9834b4cb6c', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x2677658b346ec53ad7cf08ce7282baa5', '\xfd92ef39d8cab25a', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xdaa3770a45924da2e25b0a73b75574ec', '\x5ffc23c63ad782ef', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xf998b4a45c04d1b00618d198749bc75d', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '359f5461225aa60c96dbe833eb7faf1c33c32cc4235152ee591bd26d16a5355c');
INSERT INTO landed.landed_meta VALUES ('digest_key', 'f4cdc83732f1aeb18de64330707343c3db06a4279105627c4892bb8713887266');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', 'a27a2f96907737a1145c74585d2e36f04c9e37780a9167bf298b6a16545cab5a');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"is_self_starting":true,"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/19f669bea612c71f0caa71e88b23da6e', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000056');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000070');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000616');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-03 01:27:28.159186+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-03 01:27:28.159186+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-03 01:27:28.159186+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-03 01:27:28.598582+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, '556a124a-925b-4a40-8f8d-6243d2d5a842', 'outbox:stock', 'acme/tea');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-78ce-a53c-2e4cb4195169', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGs5pATYbDZwLZe0D8mHdG3fExK9DGUq1lHB67+yVigRcLdNs0phlu2SYGnaJhPwiTC5Qe4rbWdmn7mSoIM/YTR7+G3K+UPmgveImnsOC4MWN+Q9QFemciRbj9x3Bo42/dL13xE=', 'installation', 1797508800000596, NULL, NULL, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7c89-b836-24e3c033224c', 'conflict', 'LP1~gExQMZwW8V+AAAAAAGs5pAS1+YW2ovRaEVIUGU0IoFs5JOcvqOAlDcjrGLNksjoSNQ1IVoWBEg015ZQEpL8UDkbCFtEWsm/snLYul+qk91LkvFzQO1M8SiRr3nuLFv/pjMqSsyqBfUvKk/fz+mitqquNZFiL+mauNpTu1gua4TV6', 'installation', 1797508800000626, NULL, NULL, 'open', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5pASXOgEhtEplIsRxjqfp1MYsdv0K55OZvfASOiNXdQRn6K1kF8QOLc2JC2xamm7TXhqjpQJI1rDcXn7mZXz2ejfwx+5evAXWtv4tvm5M3pIhrA==');


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-78a7-9088-021a61b58026', 'hooks', '\xaa0d1d7f36dcc2f3b571ea5a026835078c2e165a6e979b5c5c9fef441cde5519', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000056, 'jcs-1', '\x322d2facbe2eee98541058e81f105ccf713e0d55ef4a9f8554a796f2c3275c18', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000358, 0, 'LP1~gExQMZwW8V+AAAAAAGs5pAP6BJA/Zi4/5oXvTx7yJj+xgpz2AEcqfu343FeCfYZZWx5K65Jbp+nXoRG1RUzThLMWn/VWYj3qCmUrzPFdUMnexUT6zPeO+yaAxxg4mAFx8WQ8MpeFbtr7j777IFitOHlRpR7jOi0bO8WfjhPDu/7Y5rggEcK+gbIRLQ4INYZaKg==', '\x804c50319c16f15f80000000006b39a40318843ffd158abce15d47d318e7b7e8f8843e1934d7b21e88ba36ca3d6549e3eebaed18820d8859710ec70c7cb130dee515d6fe6b5aa80752a0b189be2248a6d70f9e614e0efffc02d25a1ab12ff0fe4402d54573625e030e3a72643c8d13f835617ed2301e7115a901a1a9eff1a16ea10ace405f89b6a806174e3d3a8504796598e19ffde5a9d08642cf8587f253cc94', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-78d7-bff5-dbf81fcc8a0f', 'orders', '\x1a1ca8444f1ec6e4f43f4e095d9caf46c35e8e1f0911c71d59009fe7671933fd', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000070, 'jcs-1', '\x86a2937e9fe4609705e619c5ea02bbc761750f10052ce2cab225b24a6b1b6800', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000358, 0, 'LP1~gExQMZwW8V+AAAAAAGs5pAMVVDpb1xawo/SyFt7noqTLUhBzuO2/em4AieVhdo7jHojP26hXdnlcIE9PlfDXhLkgBvYzrrFqQIKbizuIbBZR49aElbXYKjS76ic7Us1zJknMtf4bIvvH2ivYNkZT3HIRrcrkxajRM1b0tgL/hRps2AisnfQIFnQoxVQ3k4stvRGr05/czA4QdGampYmDJDBW0XHaOveakenZoDm1P+TPsZX8UpVnlfkLc1E5PzLEL6eKkxL+QELDQsuhK5+Aobt5FHoESlBfM+G3NkGx82FA', '\x804c50319c16f15f80000000006b39a4030bfaf3ac7ca7952662255fe5cc8b71e17be4f47b4c27be9b0d953ad77d8427422f85731e729ce5aba2e1c2f11bfdfa5de951fe0bfae5c5c904adc6e0b1be488c2947202c8049620d4c31c902551325d47c917b364296f425470908afe0a9ef02', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7d3d-9cbd-f96f4c0769b1', 'hooks', '\x1710f29da85081cd7c2f1004ced9de566ea5bd44061018b55f10a3a80f7cec37', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000583, 'jcs-1', '\x88f07d0e314336d3e26e14969d25208fe6b171ae846bff22f95f7c6e636e6ee7', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000583, 0, 'LP1~gExQMZwW8V+AAAAAAGs5pAQufdgw2dPwaGBHAy8JyeTnMgQF/rYFYIsmFhktG6LF7GBdZbArFgwS81ASgCM3jAkInwq4wrpqdF9ygBVtWW1zZZkGtKCwICmIi3D6Iaxm4hxnS9ob0+wUx6F7fk1VuxCuE+MlbnoC2lUo6DMVKJUkVt/BQr21GAdzoLFWhAdyIA==', '\x804c50319c16f15f80000000006b39a40498ac1cbdb24e25c0f06ca6f3383a951d3b6859ef635a2adf8942a9a804d38cc6fcd9926e12ba7aba815b23036ccc6cb58578b72d039fbbdb4562e012c1f62697e69098f70c1ef5000d6104b75d0ebe6c5695ffd3b8da727b106fa1ea7fe9a1ae7df64c5b187bca8da4c84b756fc48d33cffe2f9fed8dd19b5cdc974b00141fb45e577eab4a92c312e1ec4576375c267e', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-78ce-a53c-2e4cb4195169', 'hooks', '\x9c6520586bf852315e33a641e22e8210305f167ea4b3010f90384cd50c240339', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000595, 'jcs-1', '\x818b951b5c35e05b62d044b5ceb494f6f51a07053cea5b4e928cbefd4b9cb899', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5pASxKq5/PrKMssNeTr9kD1Y2HHfUN3Bag5yv7lzYwpJMGiRemuqhtQkV1HCyN6wJjYI8A8ix+ONljD++4fOH3JH9MOJL4KNMyLOZ1Z4m70VhgKX4z7npD4mJLJQCP2gxu/aJyKbPNT4lcXyjKTkhki985UUsKlNRyDAG1EiB61G0UF+jCE8cJ7j+CvZjOxyAYXE=', '\x804c50319c16f15f80000000006b39a404358c433b9abd90529cddb87df2a4b6789c02f8c081aacc7e41bf3d9c7bf9daf4bbe0e4e9615f46392782adb752d5d569e64e0b15063458355ee60dd2bee1c72a3e1aefe1bc2949c3645f859614b18af69fdeec58938f3c004289e2863237f86b25598c3a2479f84f08001f41e8a3b02ae9ed8deb46abcdf5f99f4fba05d7c79e5dcbaae1af03e0915077355b1a4c4dcdf61539d89542b256c528f1deb2b77fcd', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7c89-b836-24e3c033224c', 'hooks', '\xf998b4a45c04d1b00618d198749bc75d', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000625, 'jcs-1', '\x354ae777147cc3a8c840344f930af70396fff1cc8dba7a4bd996e274c5a0055b', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'conflict', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5pATgSapX28+RDMPoVlONnKDE0xUWBZWJmhEfUFS3Wrx77CiNoL9yQZYivcegd/LTcWVC0sJRM8Pk3yI/q584/pxEy+Sx17Y+CfE4o123klVYyOYnFMYoK0sqGcZvy9TD1MPf3OHVHXWDb3I3M08EUAinPiC94ScYmyzHgoQyXot2wQ==', '\x804c50319c16f15f80000000006b39a40443c3e5c31f78c7e775fc208876c6383a2abb322958aeb57e9198307d85ce4a44135c1b5d87082af69fa3446f82075d8692babad5d6eb55d2809b92f56e25cce61510604bff83618d0c52df2609f352867189c6a037aa20f62da36a902220a5c2a4ee94613d54ca9d9fa941ae853acab49f95864b31c1cbecb22c24b903b5b69f07fbdd1f50dfff9298f4346fa19b78b8', true, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-75f9-a1e5-256f4a511966', 'hooks', '\x4f4d4e8f6fd74f32c8b2098231a52d4b1c9a481012b8190dc902ca107ea61a68', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001225, 'jcs-1', '\xd70638519e77c3939efbbcdcf8d3de3c38415f95ae1d53929e5b14f34e0f4897', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5pASJiILrXr2XZKLb2suBHYav3qeGvYxwqhzUNEyCWjxi0JD1+RjTqTp8o+YK5N//NO8T3XVLG3R14hYsnS2Lw4pRVnPpsQvxH8y1x8VNd1gqyuloPTw6Ul/EYh1fUN/UH+z3/TMG0MLa9Ibm6oFAE5k31HtzpP8Z52b5186NQBR47g==', '\x804c50319c16f15f80000000006b39a404cae986030ec56a2c38e314f79ee99ca1b1f23d06a2843c7399da4a2fbef0ca7f663c2f9420af434dae33104468a862585fc76416f3c01d3357a619eadab8daffc1d2ccd96f774b09a4aaab2fc9a966d9009914edef256fb93b25699281c8de51c2136e861205a1122162acf2519c87df45d107fd532bb68ec9db9b4b717158ca5e37569d2844c2b9a49f072611329271', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7f3b-bbb1-9da9844616c7', 'orders', '\x26d861428409c32fd1b9f11e3b61e9c4841563a2a4fb1cd8bf2a3b659db6c127', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001239, 'jcs-1', '\x51a003f68cc249a86326dcd87298ceaffda4fdd1e6bfeee874b3e97add362dab', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs5pAQVRwkJpdlvI0tGHbcJCKYjS1UwQWBA3yP4GGVeCosYYDDOK3ja0E9sdZKo8rwzSDXfBVOqFaXSdn4SjwMeiS2B9tx1E8rV9zT/zOpVDekeKnqB6WWT5oP8w0vRO34Hj7J/oksIv8rcQs1dyZP1PJcQtqY8cxYS/uhdLWuwoYbKABZwXZgC3Y1SKXKE4vxhEymjvc44XXqivbS5sb1anElttJNUVtn796Zd0oN9q4ydc4QolQKQ54uQmv3WVIZFtdl3bPpJIwkjBQanA7lWT1M0', '\x804c50319c16f15f80000000006b39a404e53d8b5965900bf4cdebbf2d568c0ddbe1e87251da78dce210edcf007664f55fe6a5ace3b5b255712d514f63d726d28f0415cbb890a6a86abea542bde26f8bb7812ecff88abace9aa302a56ba9311d5de2f69f9f5aee9be81816ebaa4130b3ee', false, NULL);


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-03 01:27:28.710371+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-03 01:27:28.818751+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-71b3-82b4-123c0bd0f016', 1797508800000606, 1797508860000599, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-7082-a4d4-336cbbdf6867', 'unsupported_type', '\x804c50319c16f15f80000000006b39a404890d4ac3201ce0866ac1cccf8dc891d29172a1ca6a14dfe6d4fec5d0a7beb2951c498b9b8f14cd7797504e3c6beb9a3997ec108bf4ebd2f2d537a7bc961776ea3cf787fec18a6e9ac842e5c52f7dbefd0ba353adbbfb16fe90220dffe4e4fdd46a8ba5503991f13a6ab917900726d6c8d981da6612e4c806ba6e2ae12f6cf0254898cb9ee36a714dabf62d80e2a4d7c933f071848f0f45cf3d56ab6e8ada44f2cd4838680a017eb0f0c00749ebe27aa9ab715103668ce1276cd636c0215d1ed5ee62a1db84ec18692d29269af2fc8144d47e0632101759b50826d59378f0cc654de0c04f7a7b1fb0f2b7aa26fbbfef45', NULL, 'c946cfc0650777d', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000599, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-71f2-a668-4628b5d0b6ed', 1797508800000636, 1797508860000629, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-749f-b534-a28e891f6ccd', 'conflict', '\x804c50319c16f15f80000000006b39a4048b0aed50dbeee9f90c3692fc64796be3272c6c2e7ea3a5c65c6d4b8f5aa4f6ce9d61e45dab398c21d57898018b12963f6003ca24c6a16099f5818cbb58e8f6a5e63726e616ff84d0281218cc7e660fd4210430f976fa23d69a3813e04c3d006d4216c458fe13a1fb541d33dae18bf2fe3ade7b4be4b41b28264335962767d12ab26a4f5f2959864d68ebf2733b047487b9f133a0b9d77faabfdf2f488f6b0151044512c48aa3a6f11e388a115be4cec60fb5a56dede39bd4808fd9204bd467c2d4301a601a0a339daa6dac5c0d7a519df6d53f91d779be94a50c4d0e8470fb82fd9101ea1991ca394d028cdc56f77082', NULL, '61868348753c83b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000629, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7533-b3ef-29172b5d1e7e', 1797508800000675, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000675, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7a7c-8838-f3733fb4af7e', 1797508800000668, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272225, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-73fb-b26f-0bacf7b70042', 1797508800000661, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000762, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7d23-9c3d-71b2c22dc0c4', 1797508800000778, 1797508860000771, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-730a-a64b-e449eae9d74d', 'unknown_outcome', '\x804c50319c16f15f80000000006b39a404a72e9526725ad50754bbe6fb613b1b868185fb6f57d7f6bb656b280817465637821f8a2df33ca48d55b666207852c78fd1078542946541f39faf384c4e915b1d87e1f686fd80c8dc2393177b330b6dfe6c9c185be2d635b11c6b8ed470af74bf7f4dbe7e8bac28c795dc4bb62187499044125b0e63e121400b87d3723202182f71f7a5ac53372c2373a62af2cc35bb9d8e147d3c3d7c0c57fb32d4fe77d1f3220ab5d0a06892ca1640f51e65e31e5d8032274b972c9733d5c74f132d0dda6011cb29279faa9abd4448acfc9df5e8daac3c4695dd7b990c99f0cbca8af0ed7c4d780e5445b470c4f44d9d095fca39e909', NULL, '6b193e05019c0b2', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000771, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7d08-bfc2-234da54d7114', 1797508800000852, 1797508860000845, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-75a3-8e81-65c12cc66618', 'rejected', '\x804c50319c16f15f80000000006b39a404c3e815a5fe7bfa73ca8ba1f2bfc2ad19d30283efd40840d5f1fd8de2be53e4f5a5d6f99c5eb103087b91c32330d8cd2cf0a0a48a316149569fb79a19661804db23fa63b10cb08b47aad3ab9e7323c735681be438be17c8dc2959882d2ee9b150fa305693d5918afca9d6149ab68dcfdc5bca3e7e379e5489a9525f80e3d3a0a0288201bd0d82275e905a57fbbdfbfbff411f990d120867f3879fedc93b22395f17b31b415190ac8f5bcc5fa886e46e378537bc3b6a8e1d3d2e6438503d786692cce7b49542a08f51c7fd35167fb9f6c7597c90b52dfe5f5e16e206d9b7882773', NULL, '56b62c795a0dd8b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000845, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7cef-9819-1d8b5d346377', 1797508800000653, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659964, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7e74-9998-4435a081f7b4', 1797508800000657, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500769, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7a45-99ea-6f2b262b6c02', 1797508800001148, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b39a4046e8af31d311ea51b03addf81ae9dca4b1d9aedde47916a5379133c72b1b6130353b95de15e03ddc51900c509401a7d8c9342872756c554c9dfc542954d49050ddd5e6890d7e74cee0f9804c44d9880de676e140cc607f8d1ddc1fe485a64cabe97dda0698e6f7575797ad035cb77d3684e7dacd508593ba918b16ff7634090f3', '\xf7d4ff11f764987fb41f6c238525a359abbbf80968d29ae8125d3015bff5e30c', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612905, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs5pAQATflSXsYoYVd5iz84NpN3sNUv5FoOYJj/BuUuKsslRMNWLK5uk9ITpC+QFOAtLbETZhkTVzhH0Z63EA6KJY0DoPRcA8SHrnGkqVMAGzhuJSuxPRTwki0nW1chQzFc/us=', 'pack, in shop.py line 105', NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-72ad-ac7e-88667936a081', 1797508800001227, NULL, NULL, 0, 1797508800001227, '01a283df-9e01-75f9-a1e5-256f4a511966', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-75f9-a1e5-256f4a511966', 'order.shipped', NULL, NULL, NULL, '78921998c0257ac7', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001227, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7b48-9be9-daaab1e13600', 1797508800001241, NULL, NULL, 0, NULL, '01a283df-9e01-7f3b-bbb1-9da9844616c7', 'handler', 'orders.returned/order.returned', '01a283df-9e01-7f3b-bbb1-9da9844616c7', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001241, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-789c-879f-17137942579c', 1797508800001260, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b39a404e60d8ea372fa78e4b89a2901a31dad8d90e796ebaec5b84955251a22f6cead6d14f471b7e3d7786eb3743dc3ab3e62bd342c79b75ec9dbc4abe8db0bda7cf9e4ccec8cd04bd1546d69f3d8386da107869e6e9376bb60263568b2fd489fa8e5dfb0ba2981efa082c64c25b899a1cc5a22a1ddfb3c299d4e76a5178c87d3c207ac', '\x6d186de09aafb7bb4cfb885f98be02cf7b9b15c630b54559aeb0123c6d7f0cf0', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001260, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7542-b9f2-37498a53cfb6', 1797508800001264, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001264, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-704e-bb88-a5686a0cda7f', 1797508800001268, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001268, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7438-83ad-81f288f6169a', 1797508800001277, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e01723da220b35003a89a29acme', NULL, '\x804c50319c16f15f80000000006b39a404a50e98881a7dafb22505ca9fbbe23f710cfb4f5b343aa7f493986b5ce8244fded92927cfa8d95e4b79bdd5578610a06fcc0d567901b2264a6e3a7fc63579799635619e75287a20513f6e77aeffc9ae43dcec49c0459875063f9c88faad05a6da', NULL, NULL, '3bce840a5682d730117588a7070a0adf1b6259c6bf24169e30408be61c9af479', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001277, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-77b7-add5-a2b4c26d014f', 1797508800001282, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e017d3586d0fe7fb23f7701acme', NULL, '\x804c50319c16f15f80000000006b39a4048d2f3f1af1ba4b008d5ad973d82143d39f30e0925fae78973bd72b6c404cf8a3d1ee9b4538ed1d48e124850db72f9173e91409d81c65e468ff783cc506506767005a05381f4d70e656bd9be80d70b6df9e8651cc489352439693d60a3fc96297', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001282, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7d38-a995-412c7307ef1d', 1797508800001287, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e017ff8b7b225833132a9e9acme', NULL, '\x804c50319c16f15f80000000006b39a40453a6be6e300fcbc7d1e111793e81e057e3583d9c602efa9e23b9198f2e314ff956ab6dc16a3e0ad69bf4a7bf4187205e4cfc7eeaaa5646bf391dcfc8351fcb03968bb393d54348325ce15264fb667248564208b48dd091fa869f309caace8019', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001287, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7d90-b8a3-078c78f80a06', 1797508800001293, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-7f1a-a3f7-c1e53ce8c7e0', 'stock.changed', '\x804c50319c16f15f80000000006b39a404483e4dc9bfce6882a7df2a5576fbff76b4cbb6513c5388d1397b598f32335cd7e32146d3d48bd84a31221fe8b5ef45e81f86b0dd94deda0754278fb8f97800c6f90873fb7f3a1c874a2b55e846b9d8bddb9eaf3a02d389fdae59d71ca22cfada', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001293, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-75a0-b82a-1bafa7af9804', 1797508800001301, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-7d24-b317-1d2b5fe94750', 'stock.changed', '\x804c50319c16f15f80000000006b39a404257e0de15611ffdbc7b920b7b3f8796b4245802492e8dd498bbc43a920ad45ed8ef86d9a5b84c5fb604d6cd6b1fe0916ba1124eae02f1b818459133019d7384921051da3befb596ac9cac437cccb769c54a3636cdc04d268547923756bc6610a', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001301, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7334-9775-baa9bf46e401', 1797508800001305, 1797530400001305, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b39a404d907251ed607110e68977cbdc5408fdfd56a6bbc742c263792717b31ac0c86e78f8f70d11dca49ac51f31c2365f1ac83719adbedd66571568b2180a743b6ca32bd61ca9b8d7bfa6ebbe76eb9828a917bad77a24930875528e2fad2a4d103dbd017f7d9d090aec114de85c63eab31cfa5c46c094db9f492998b180f0185001b1f', '\x0d30d9d4ed7a4f8530e6e3928c07486dcc45f9a1de8545bc97dcbbc46dec4d61', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001305, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-774b-8db0-f1650fff5ec1', 1797508800001320, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001320, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7ff2-9ec1-c884e7984bac', 1797508800001340, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001340, NULL, 1, 0, 1797508810001349, '01a283df-9e01-7fd0-b686-e0f64072e594', 'vm/24504', NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL);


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


