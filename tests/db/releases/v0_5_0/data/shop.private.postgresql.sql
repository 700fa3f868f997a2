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

INSERT INTO landed.landed_alerts VALUES ('2da030e6af75767', '7f6e9ebea895', 1797508800000597, 1797508800000597, 1797508800000596, true);
INSERT INTO landed.landed_alerts VALUES ('fb057ea8b774627', 'ac0512ca44ca', 1797508800000627, 1797508800000627, 1797508800000626, true);
INSERT INTO landed.landed_alerts VALUES ('2d70bd5ea25e308', '359db996f9af', 1797508800000770, 1797508800000770, 1797508800000769, true);
INSERT INTO landed.landed_alerts VALUES ('96bbcbda158f3d3', '207d334d84c2', 1797508800000845, 1797508800000845, 1797508800000844, true);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7bb0-aa3a-be68500b42b9', 1, 1797508800000242, 1797508800000246, 'vm/20917/aef262', 'success', NULL, '201', '\xd71a1585670fa5c96a00d995312586ffdef3f5810b24793a39900e377c0642bc', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7d82-84cc-7bb3669ea1d2', 1, 1797508800000282, 1797508800000286, 'vm/20917/aef262', 'success', NULL, '201', '\x2c00ff3b0d9a3ccd30e9db7a2ff497886f20df8fe9164bf5266d587fdd48b74d', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-72d7-9a95-cb7e87e6c886', 1, 1797508800000704, 1797508800000708, 'vm/20917/aef262', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs7K2rFQqi1TyS+42oL3MgKVuiaLoBzLPHtlJORPkXsV6sviYL2YBbYU7PyiBhqwJ31oP8x/Pwu+DsWb0IRwZqPINjNELZBD66R5iVFmr8sZK2e4Q==', '402', '\xf1ed2ea6445b92dd8f893bc43f9befaa0bbea8671da0be3efa94a0bca38169f0', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7803-8dd4-5199e9df7dd6', 1, 1797508800000724, 1797508800000728, 'vm/20917/aef262', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7be2-a62d-4d49b8ee427d', 1, 1797508800000755, 1797508800000759, 'vm/20917/aef262', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs7K2rxWPLx1VYbV8f40/xjVRQwZqXQyorWDX0zHbvyCw9apLmb6CVAR2hC61d9N6bLWX9q/3NuIVin3PksoF5G9C7YTdtVzPneJnq+e4llqxXfkg==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs7K2ozFVF0PwNuR31T0YT1/YVwOZpOqWcfCWFHRzJNW4Kt7hcyNnCFuGjkdyyrtPu5qkSlchKctl+2NZbEatyG9X595TK76t+rpjHALio6rVB4USQUzbGQ6GlCMh9/mlpCznbDHK5skgMZyJEHd9M4TQmj', 'LP1~gExQMZwW8V+AAAAAAGs7K2r4oMG4BDXkDVOevzxX6RccWzLbxHO2OZd2tdKsWj+Kwb1JDhWn8QJFb7Nc1uSuehc9xwCeSK6PzbZWGoRUZzvpah9VJUczrh6cKIaDtn7H++RgEWMOZPJTJK2UFV1hjaQHmxTOmaVsogb+uNqfSLeiZwp21Sb+IjP4+2rldFWJrf7g3tXepYa9TFtrYUQg2hp80DAqXJV9BTxKeshFjYnDOFIp8N+P3WqqS17mK4hmVv0+GhzcZj6st7yl4Zhhpx2s4bhS4CzdrTsCAot2/hXbSKgBBC3p1byxT9ImUPZq0DmUH+c3LiKfVRCFntv+gNGybFEno2bFeQfIFUL03RcIQfEkKNphOcTk4UTIWHsRTwls+R193xTEhCjTiLyM6IAGNsyTZ7lwzdJfORCD7t6WwWCOs3/J2EY4ahxeT1ZoiSwu6s7a60DZGsXMTaB1AsUmUhe3kcvGiHNGiYA2mICeUivxllfPYKcM3D5MazqDPOZxeWG/3RX+uoBG8Enx9Yg1h9BhDgR24s1b6qc4TtxDGF1EMAXKGsTfrC/aOhrA3+a33azYNEb/c13u/0Etg6akUC3djQ2z8DNpnGBibK0/XB88nmFmeAgz7pWLw/SsFqANIIf2Tw0te1hCnn4W3AZRP3QEYzgNzJ7ErFrVAjEhinH7XSDiHi77X01M+NGCHqDVNChUiEZfizv21kJPCt8iBjqqy9ieurCw6AqpFJENKymf3CFKl4O4cRA5f8eK7jPqXI8AGfL5wixMi79DcVPcQhPxQsbfvyBpkKr98jxoVfxtgZHbLazPTGAfNQ/2KlVsnnMUCGlIoDnYGfekhOM77JsVihHfivd4qrxdlI4jM2Q8h3SVFJeo51kRpSJtx/iNLktA8Ycl8F8PvoO6ZU24UJNFsXx+ZMfoX/JmN+J2YxVXBOcrdagJwgR1vYkhTkIX14iV2gfvkBtfaFNpEJp8YYNwL/s34Qd80iaSAn76pja9n2mWzwjRSA4VRcZ5NmoPfMrEfVgOEZ4is1tYfxdi1/mQhceYC3zLaw6sG05I8q0RPekKAA7+aMLoseVGIPzQoB9z6b5daOzM8Ti99C9OhIwPhXTTodzoP3vXEnTrQwKJo3VnRUVgsbUq9mHDm8vPrTvnBTIT90axjPyVBSp2sZtVI+t63DMUINT9nr84Us4FquJ4Qs+Ou2xi3dnJz3+IIMgsO3IZF3bKbPf2K5TYxwOcq/fgQZdNqEvun1aVVwrCdhPRoRywJHpWyd9fBzN3/g/ipbn1GrUkEsaQIOfQJ06RPlCMSztenBKj3SfStQAQW89krxqZ/zxwq6j6naN7GKihQmG3o8yX0DSOJIRIRQP2L+/DLCS+Ed7yf+v7D0n7NxrX2L5/phstBai6njvDUyWtzPrp+c8FxOfZdhyeIL2pb/QzQLINqwhZkh462fhG4sbdywWpcK8jnaxtUsLZj6JpWK2U0T5i1znO3tIMsGLblVGvaXFnvOz2tcx3EBO/mruCo0NsqbbLTfFqQWr2JxGLEaT5o0suf6Dc/rwXBFZCyQr38Jh8xxaXzEUWTEB060HHmTOI2SOguKxlh7OVrNq5hqWyr2tT4rulNy1rMmW4FyyFQZhg9L3BXXTXVG29MKeP+TLD+j5VXCBdi6RfatWMc6GXAXGTfJKIuUUQsd/6bWY58qCioX/cR1Qw8fyGIf0ynu788kfQfjPq14aSRRv5/ddcvbrXhPvhssN9us7IZuX19LjwQbc1m9eBH7Oy9qDeCSbNJ6ATtkpx96YBomF2XuAtrcgUZFjo5AtKKM8h5QhMZkBzp1xpr8RKJLOkBS+mcM+l0Hlx1UMMEhVMNo49jFkS1tY97tfe+WhV1zvLpoCOkRQnU3c91WjH', NULL, NULL, '\xd8cc9a6b60a03e11e14c34d462ef4cd35253a66137972dbbc4b249076271fc3a', NULL, 'write.py:70');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-78d3-a489-3daf00fdbe90', 1, 1797508800000837, 1797508800000841, 'vm/20917/aef262', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs7K2p8wr4xw7GpjXrIfU+runhvl4o8xymlXTPYpCwAQsiFj64Ppq0Ncalxk8qob+zmfl0bosIZjwy9zD2G4wSYdnLhAyNIQAwVvDfIqthHHF5UhQ==', '404', '\xf1ed2ea6445b92dd8f893bc43f9befaa0bbea8671da0be3efa94a0bca38169f0', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7e87-9ee7-be9699ca4784', 1, 1797508800000935, 1797508800000939, 'vm/20917/aef262', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs7K2qOLcsC8zHVdv0VfNL95kPfp/gLEfMODR4dM8kHVvWrH5V61O9/Jh00jurmqT5U1Di1GziCHLxEvBBwT9nzsUxO1kwTOK6R5zM4x9s+vDHsNQ==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs7K2qgLkDnzOCEzZCQEeQ8KMsWAah6zZyqMkl3L0xRGsexWn7WyS2IoCyGqrcc9JL1CWO9jUMHTBYXk1Jb4/9vJm2yyp5xWQniMnzB5wNEFB8u0JbP92+cYbWI0/xIulmYedK3clcKTdJ1cJYH+nQFpbYE', 'LP1~gExQMZwW8V+AAAAAAGs7K2qEXKQWhiniFDteGIL85NjMxsWFEBxzhuXEAEZU4h+JMWi/mmDvBva5JOuqGQosveVpzMPTBlInjtdnmLcw86fQVnykofanMy9BR6AoGD1iKKERelRSgA6y6VJiOkQ86CL/stJYlxvHOBZ9K9zVuOv7eBnTZst9p0O+Ul8+h80cgRrxJqip3As2owfGbKY8BsCHMU9Bfx4wnu86GIMPrEQoxJtlkaEu17a5/Schnq4nj0Hq/cM8SVSviKjFpBn2M3PCCoSfy9k8vxN4i68j+65zBXrF7Jpm1CgP+TeQ+Kp6f0c7AD0mQFxpo0Tu82fpO5o1hm/VuWLolP/wzhNI+qa/GN6zv9OpE7x0d54Wsp83JBKp3RlSVG42p4vABzgAYoSJ1jgqLmKHm4a6+8VEdrZxKwAsHRkcscsrLvhMKglh0NeMLoPonwVNFDd+9C7vZKaQ31QustWjSouSJixHPUZ1hTmAysL/qzXaJBjsR1fNl7RYttVWZ7qXdROsRbncLEaTYnMuAH6SN1/a7/jUpffpKgtUJtaVWkS/HEDToQ5kD2bQOR6PLqeIOkY/f1qSo1W0XvLGqPWmpsXe1EImQxsFexLn/Le0mbfvnNes7RzrYONIc0h/cAV6899xZwUWFDT+ZdU9L4kIIysRQfHSP0wmBv38boEH4MtZi+LO1wP/Xy6an5tMLqtD0k2wDeKZWayKNnQmdSPGBESDdgAWGIu8RDjv6YXtI0ZQHUeMTHYJuL4/Z0EVK53m+1xJ6l2kND6ZogQWHby+MOdQ63sqaOo+qQLv1bLMHVpTBdNMnFmJ2i1NCsYkpKtXoIEiKREtJLK63N7jkMf6CuRvRZZqihwXw93tU7sN2a4O2+ElYFDA+HEvV6xpsuw6DEROxJRSnSKHLpz9Kn9L66uoFiXe7DEoWHdWdE5w2byqVjaxfwk9qD5j/zL9AV498U7Z7PLhHddnJMLewmEIkOLDWZVv7ehd2FP1s6wWeIVoRTQ0WDCmMuki92vOq7BiHyyNSdqhaqphAQcZBDV9skniN9CIeo7YLx74Dg74+3AefYN1xZOQNcLXWfrDJbF521pIOlgTRL2yaTYm3WDhk2MTBvziuJ2E5I2rhN+h8/fyAQnID8+0jadZB0bm3VmwmNLSJJu7Bk3C3CiFh3U++7X4/7+1xg/3FKE+KFn8el9VVu8fyKahzGO8Meh6GwNDbpAmPBVW6S9Al1HvC3cmwey7iJ4ER56m/uiZwyC2LjwN/JE9pQktIDD709jwMqT5vtr6jC0aFfk3PzE14PyCbsAVhDrzP/WunYHEq5e80PM31CONjig5aGcTsnNdHnmx7OAF/UztgOaLgiQK0zkKkQW2WkKtR1z5CBHP8rvanRb80gcFqtjPjJ2xok5yH7CmCe5UcFIS13f1HSS3/ofG+P3wzsOcf7noKYfyRe+EAUMN+9Gng1reYj5RrO4xGGC5KQmMhMf/SmZYjG85rCdTkmymaJccVwFCGCDyAaR7LybYXeBEXz9TlEVAQBYAd99Ae32or+t0Idi8vsi1UUniKsvNcR5xCgHWRHiPh+O9msp/P6IfrlaxZFMlzuawbTIezHIHM6Nqhy3e5g0LscIDEl48y2Rx9jwu7k0pERrGF5KsV4g1HRz4Cz71NytaeVf1OhZtC4JHUGCu5SqQleoaRVDxmTD6fq9k2on12qCDNqmD+z3heBREvCoSgjkIpTH9ugTIn0Um6j2M2Vyo0seO8YtPXfXGSFa7znT4CKZ7HC+LsIRri8Ca+nvcJyX3aDnXqIlMmjz0Jaxmvf+0IGz3EL4AcBI0lNxOUO7wS2wqYkYONAf4DPVFV2ZPdKxg6Wyuc/PQ7y3vRRrlGQioB2WMTBlZAV9R06fk', NULL, NULL, '\xcdb93115868c844cc781b75798aa2f285485598bb9f49e2a3414a788861c341d', NULL, 'write.py:70');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-76ef-a036-04e536805a7c', 1, 1797508800001016, 1797508800001020, 'vm/20917/aef262', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-78ff-add2-b1b1fffe9cd2', 1, 1797508800001172, 1797508800001182, 'vm/20917/aef262', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs7K2pGiZOpc66Auw3J+LwHupZZ52cN8aq6wOIo9a2iD+yzyCCOYUkDLBAbpMhAqlZfj5JOpecs7pA77U3GV0ZGunlaqX7ydmZoXBUiu1IchBeLOrN3hXNjxW7TYUXoJReK2pA=', 'LP1~gExQMZwW8V+AAAAAAGs7K2p4WCQu+9kPq1amEd2Kb49WXe1DfNU41VHp5UCDzjOFe3YGke3/Rk5SLxQa8qHdVe91qYi4wmPON+GbIVGBk0m5pBC4XT+tZzhVD9AqW78qL7FAcFqc2OukQ+lkchWEGnsmraVhW6J/4bGBaxwCx2XtD+h3p5gaGnTWATUO84fKFEREDWcPl4C+xTfR8BrXnY99EXZVh0oD+hTOgN3k/9eR5ptXb+tUud+DqvOfXmIeSzz08vI7RUGZiv05y4rSIzc=', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-765d-8fae-8c338a40da28', 1, 1797508800001355, NULL, 'vm/20917/aef262', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2df21-88ee-7b5f-8fb8-55aeabbede01', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799039846642743);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2df21-88f8-77d5-9f5e-e70b84ef799e', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799039846654455);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2df21-890a-769b-8b66-29537b2af857', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799039846667266);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7bb0-aa3a-be68500b42b9', 'local', '01a283df-9e00-76a9-8087-eeaacccf80d2', NULL, 1797508800000094, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7d82-84cc-7bb3669ea1d2', 'local', '01a283df-9e00-7846-b0e5-01029269abe1', NULL, 1797508800000098, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-72d7-9a95-cb7e87e6c886', 'local', '01a283df-9e00-7d36-9d61-6e659f8e95a0', NULL, 1797508800000643, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-78d3-a489-3daf00fdbe90', 'local', '01a283df-9e00-792a-83ca-ae13b7b46d1e', NULL, 1797508800000647, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7e87-9ee7-be9699ca4784', 'local', '01a283df-9e00-7f68-8907-8d6d945292d2', NULL, 1797508800000651, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-76ef-a036-04e536805a7c', 'local', '01a283df-9e00-7b6c-842a-b21619625444', NULL, 1797508800000655, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7be2-a62d-4d49b8ee427d', 'local', '01a283df-9e00-7dfd-846c-7c480f643b80', NULL, 1797508800000659, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7803-8dd4-5199e9df7dd6', 'local', '01a283df-9e00-7a22-95f3-02e6efa82109', NULL, 1797508800000666, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-75f3-b02a-c231c2ab8b1b', 'local', '01a283df-9e00-71df-af44-cfb9520de010', NULL, 1797508800000673, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7d21-b7bf-99b7bc23b897', 'local', '01a283df-9e01-7af5-9cee-19f406c37f1e', NULL, 1797508800001266, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7156-b99d-b2a974fd03c4', 'local', '01a283df-9e01-7f9f-96e2-3b4980a8c3ba', NULL, 1797508800001270, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-799c-8272-5a6471e8a53a', 'local', '01a283df-9e01-7869-b5ee-2ecc98ebf532', NULL, 1797508800001322, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-708a-897d-821df411bcaf', 'local', '01a283df-9e01-707f-b989-c9977c65fdf8', NULL, 1797508800001326, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-765d-8fae-8c338a40da28', 'call', '01a283df-9e01-7c2d-8eea-4ce1a9cfba5a', NULL, 1797508800001342, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7bb0-aa3a-be68500b42b9', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b3b2b69210dabc363e73d1abd2297f6a415c4dab1fcf1057a72d19f4cf653dfa62b8c3a139a7a408b2491494d0cb9b996243aade47f843959ad27496747ee7d9ab9c6d5e0c08fb231efa2a4fd2b12bb73dbb24677cf186dc235e8dc8a1acb129afe71b2759fec48ec255dfa4a713e7635dd8b626dc0c6664c16712dd8aaf20446a3bb31', 'jcs-1', '\x2e29f761dfddc8b7e4e78c983038b446aa369c4519a2c46cebb8846cfe1ba8d4', '9da9a72c-5875-82c5-baac-bafee164a430', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000242, 1797508800000242, 1797508800000242, 1797508830000242, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3b2b6925da37cbc6245a369cac423b236cb96d09bae2c35b83e777675030643f1f4e39b94a327b1b247226e05c9368cad03c898b20cd4a01eef33cc7951eca63be95d063cf3f9f4c103069aaa1e0082559fbbc720656529df494375b78c96e58bbacfb', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000094, 1797508800000246, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7d82-84cc-7bb3669ea1d2', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b3b2b69473ae4afa7328b43a0cbf89a05d2f05e771c9f84dd43ddf6114c08015a6cf6b7e1f5be611c11fc283c5e55c3b426e2e594fad2064735fa4c1b9350509a27205e71dfab4f4a51ce0671b930712eb689dc34908eb33010a31d53fa10976f6e918b', 'jcs-1', '\xdadaa96f3056b30e45ee2ea9f2aaecfaa1531d8831f0202336df9e230fdfaa95', '85453169-2f82-8b63-b1fd-72c96ee712cc', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000282, 1797508800000282, 1797508800000282, 1797508830000282, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3b2b6947036f401b8f03acab7e31267273bebaab2d3cb1695ce1a296c8ef34981d5b86c65ad8c6369d5ad247df7c4919e43dfdac2eeb4fbd9bbec3521ce2d4e6508bba9a83760a1857f4a0f5be37a8e9984b4dfc42a267d3399048c2f7a390033b902b', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000098, 1797508800000286, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-72d7-9a95-cb7e87e6c886', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b3b2b6a193fb29d79b6b0c93638e6b4282be2599cf9837c3f13283c1b2e7e76b981d65bf7c441ed60bfbb0b223bcfa3119576d96d52cc2a887019b5e4175c5faa3a89ee210f5671a03c84128d9e28275a735ad42372e17ee675aa0d814649579a3d670eb2da5bef2c77065a1abc6a40ecbcc7fa627f05ebcc6e8389dcce93bf20cd5cde', 'jcs-1', '\x28a266b215bfdb25eb3691718c2f4e3ca0b7030bdf9a93134826e82597cf01c4', '2da722b0-2223-8747-8395-37801744ccb9', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000704, 1797508800000704, 1797508800000704, 1797508830000704, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3b2b6ac5730e187c02c31446178b01f624641bdbea7945549b6825fea7f04eb2a0720d8195922c0c45bc339813c821b9f5475e0822643722b4bdac441fafde1cf4b54674e4a634ba5ca43c10d92643513dab6c', 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000643, 1797508800000708, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-78d3-a489-3daf00fdbe90', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b3b2b6a9ce51ae846fd672f102202e0020ee239515e46e264ad8aa1fdeaf58741013678484d6b2414ec79e9fba9f1fdd5b8b4c34ec58b30015d2b93d7c988bafff57005f51d2eb95429fc86309b4c60a251f7a0ca3f002af1d3ad4d49958b002653cab0fedfb8c051951937a6e40ca168af26d0c00e9487fc546693509fb5e80473dd43', 'jcs-1', '\x128cd973c3c51a711af5145e0165fc65b66063a730b4c3847409eb8a31db3b3d', 'bbcd5854-91cb-8db6-95b1-93289e1fac8c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000837, 1797508800000837, 1797508800000837, 1797508830000837, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3b2b6a2ac1229d57cb72918502eeb836db53bcaadda29f5c0fb35d9937359dbe03de683b99aa3bf03d6bdfe98ddcc8db243d259d4c056f908f2c71e022aee972932560c07acb171ea5af36dad0989d5c33cbfe', 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000647, 1797508800000841, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7e87-9ee7-be9699ca4784', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b3b2b6a4b9a3579ab628695a3e9387f24a8537b8b0cc71711294ae9603cf57161f5843ab2a76e2a90c674421a1dc00b9d6879b3f346425d6d930c1d1997c6611cf6dd95ba82ccedf147650a927044f8ae5eff8f255e50bfd08621389c9bb4664b6a3f535d3704b26293ddfa3197298004b9912e7306a90117879c364eda2bcb669d6baf', 'jcs-1', '\x233b9e66b713c48ae9217d8c3edb394faf262f62a0aae6be4a4e8fcc2d05e143', '4fda435b-cd59-81e6-8875-a0fc60773b62', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\x60360be9f4bb203cda5a7474ec5fe139b10d720fdc97eacd4e8ec7c0c2418458', 1797508800000935, 1797508800000935, 1797508800000935, 1797508830000935, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000651, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-76ef-a036-04e536805a7c', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b3b2b6a91656136d3e8d284d8a722d8afa7755ce07ce65ad65a0c85d9cd1c73c5e7492c098e15b7b59f88d9806ec86a27fd42fe91e2b1b34ac187cc6c6a4efeba9e28e41763fda0cca758b745d0f995b25406bdb2ed3f9d0b56d636c8e4857babee97e47c1bbb5f1f2e35c3eb8b1a246f4c7398a812e00532cadb06c1c8a188bac8c33d70de44cbe2e6fd774eeac28cdb568675', 'jcs-1', '\xacad92d408e8dfc6e82610d07b01cdeab5c9bb45b52b8d4f9197fe9c0140fc01', '9f51dbdd-0c2d-8146-89e8-4b2c21a6e5f9', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800001016, 1797508800001016, NULL, 1797508830001016, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000655, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7be2-a62d-4d49b8ee427d', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b3b2b6ab1fc3b2c3cf791ce3a0e0b486116315ee4d3eb29dc46aea046efb25fdc3aa89f068f33923534c24361f751b13784ea2d74ac413d512a5f7615e1270472f172c806494473cc36d8eb5d38fe1b453472a6840ccbb9a55dbd5ce36ec93f90c9d174', 'jcs-1', '\x9af1a3c673935b12028b183b82195b61c80e4e2db6d0f6d075800f1e873e3230', '161eb204-3249-86a8-9b0a-384f14ea4f78', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000755, 1797508800000755, 1797508800000755, 1797508830000755, NULL, NULL, false, false, false, false, true, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000659, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7d21-b7bf-99b7bc23b897', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b3b2b6b613f6ae2462dec0e76113039f8c99998d98ba9d3b9d79fb55da2c01f09cc36f4e7cd89074b05d56148d01419da3bd79147613387e4d3144dbee291fad84c5f078b7128ed2d4fe9af68432e223ff96d0d48702e83d7370dc3890bac4f46f643eee3408b4c159b73bae4e5d959d61cd5a68f2ec6427f9224c69cab22e90109dd54', 'jcs-1', '\x6ba042bd97aadfb004970d230fd8e408fa290a434b97187a05328d9d0893103b', '84d2a0f0-2490-8619-b2d2-1c85ce0ff1c7', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001266, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7156-b99d-b2a974fd03c4', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b3b2b6b3ce604b9a42292e7e77fa9bb574055591f2034428d8d2a1b2776148c94cbc2eabc7b46ce8c4e5854c89b5fb258a0a608d4e9f328871d3aff879f38a17b9c1a9446f970611404c1569597a173b5069c995896db8b0373c4bff9e44523798c7a66', 'jcs-1', '\xa65b3a0723990fce815ba292e1e068f1a8072833d2821782ed99ea786ce21a4e', 'a96b071e-bb67-83ed-ad12-9af6e6bcc5ca', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001270, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-799c-8272-5a6471e8a53a', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b3b2b6bd549a8257d775f2e8506870a0e038ec97b301b2c399a291bd60ffe9a1a32e70eff4b2037ef1a64b5776744402ef6aa3689150cb287969940bb50c4f981d97f3814c6d679a72848d24e1b28f524f939e9a0175994053f32e7c2df0e1db0c7c27f85a3989dbd4eaca99594f1ea61789e6d1e6f5094fa22ec1771b20eb677790ea4', 'jcs-1', '\x16c6ee3c840a7674f40f5511992185879edb18de21225dece5c30f35077cf91f', '856fce45-7520-8f5a-83ce-df6ca1fb44d1', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001322, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001322, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-708a-897d-821df411bcaf', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b3b2b6b897b8921208d8926531f29c445210417c7cbed995ff87fe03ea47f3a7c8ed77a00261b2e2b18baec8a8fce3046eed28235537cbce244fe2349edefcf92cd94a831d317f60f3ec602af61ba2c28ee2f5c5e0ad9fa6841f5523f7bfdfe9df137d3be4e06b08690c55af68c1f826cc33d933c0bff0c47db4affa86f3a2ac8cd2faf13ed34c7c81cbe2ca7d674c7e4f67c63', 'jcs-1', '\xbc407fc8f4918d55698cd069260e94cee804c76710845b731019bde125c7d042', '621a56ca-52d4-812a-ba60-795341536edb', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001326, 1797508800001333, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-765d-8fae-8c338a40da28', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b3b2b6bc7eb850b71fb8172a2d0be440eb058bab78d6e22ef84b58c71e5eca5654a41c06f8f58d8987db8cb4f8a9b288346f90e5c4d534cac86bd363ac7474b92de1c67e8d3b5a7cd94ada181018aa85cd9cd560302dd4f723fcf13c57597d618d4d7e2', 'jcs-1', '\xa532760047b66ab516d82c81e8fd932e68831753c5fa297b384ea819479a34a7', 'e95a81a2-16cf-80c4-8f67-96f2ee83a64f', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001355, 1797508800001355, 1797508800001355, 1797508830001355, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001342, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7803-8dd4-5199e9df7dd6', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b3b2b6a71ba73982c4838db524a048e8d63d7a3717fbbbfae30a698ab567b7c698be671fb7a0da63bc50e4e7235acd82b6e3d74f145fae11269ee17a9760840eec95e80e6b82ce8ff677c3353ba731634d606d776da3cf3d205378515a6ecd01c8e0160', 'jcs-1', '\x16500f3e6ad4a59e9ac7dec7cdf9a3cede840e62bd5610f4418dcb32bb529751', 'd3e499d2-981f-84e0-941d-71a485f14214', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000724, 1797508800000724, NULL, 1797508830000724, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000666, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-75f3-b02a-c231c2ab8b1b', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b3b2b6aa337aaa22b56cd9c1cd2b20413cdbc93717ba90baa4dc8b2c947401e3c825f58898e67c52238ae26afcadd2c3ee47a422d0d4c59661d94a5509d3dc8cb47147cff7aa31e73100b06c62f7fed7fb406736d3d9c9503088025d042822b002df525', 'jcs-1', '\x816708be5e894ae2da99353e578c2f017e85d47111b2198bd6e37f7dd3035009', 'ab2562f7-2808-8a0c-b69a-bc7717ebb815', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000673, NULL, 0, NULL);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-77ce-a9e5-d4db9bb99c05', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b3b2b68712efc06d6d0dbfb2ea1019b7c8f78d53442be1d31e1cf2a055f72ecbe53b7d8a7a4fdb9fb679dec1a4111fd209c9bcf79c0b077ad8d387aa956293eb78034c55fecd8446b913da95a13703019d9fa017fdd2bb346bad03ba23fb7ec85c6c554', '\x0dac9606df19579bfe9724ce4677d4812330896f948b3414716ddd5e112ee508', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7341-ade7-89f52a298a4d', 1797508800000056, NULL, NULL, 0, 1797508800000056, '01a283df-9e00-7549-a5a9-403edd0b90c1', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7549-a5a9-403edd0b90c1', 'order.shipped', NULL, NULL, NULL, '484315c09b42e823', 'live', 'acme', 'done', 1797508800000159, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7e96-a6f3-4f58818b825c', 1797508800000070, NULL, NULL, 0, NULL, '01a283df-9e00-72b5-8b68-cd3c75a03c57', 'handler', 'orders.returned/order.returned', '01a283df-9e00-72b5-8b68-cd3c75a03c57', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000170, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7a90-812c-289ec4e934ab', 1797508800000089, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b3b2b69e948e7f4b9e21360f229df74f386432fbbe709a1f3791cd0f1228ee85d03e1671cdd6cd3399129c5d84106017ec2ecd4f1dc65744e2b901fa4a198f6fdc8f7b1fca232503c9d9d7afc5e960f62124962429c0a669da4eaea5cc4e1f869dd29f6d97fb11d713493860c14153757802026266088d49d545cf42f5bb4def744d91c', '\xa0a9aa339fd6456846018e8a814150aea138e99b6aef58cd6f415e4079f79877', NULL, NULL, 'live', 'acme', 'done', 1797508800000181, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7a08-a030-e678acda9b15', 1797508800000107, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e0075e78642e733a75b5f4aacme', NULL, '\x804c50319c16f15f80000000006b3b2b6973e375cf8aa6ec80d8f04d3306c32ccccae070c8f195ac2fca4c1ef42c664f4e800634bc7f85d4a1dfdfd9e356e5dc2644ca89f93f0cc3eb681fad4198b9e48a8d77aa22f75798d9484af0a65e5289bd885c732ee0d0b2078642e18974575cd8', NULL, NULL, 'e12163582a8ca112bbb04874138d18c184ccac9114fbb0d9cba27099c87bdf31', 'live', 'acme', 'done', 1797508800000192, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-78c0-a87d-b45d2c18dc28', 1797508800000117, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007f43a5e551401f8b4f95acme', NULL, '\x804c50319c16f15f80000000006b3b2b691d20d233eb8c95ab9c915d30be105ed42c09b326c86382ce4ae0d3d3bc6380e0a65a6cc8c3c751ef22b499cf3bc2832b47679c386c329544e6301dcc4af74bf1259bcf19f71a41bee5d78e97eb06be9e6b3d5fedef3a7233c6227f7f3427c935', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000210, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-729c-a96c-519680924f08', 1797508800000112, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e007a7f800188aadf48ac56acme', NULL, '\x804c50319c16f15f80000000006b3b2b69e46e881c6acef8779ecaaa5d8dfb05e1341dace946d35e077ace215548ee0ba0861234f4641397baceebfdb0cb7a45c407df68f2092f9a072fb3f91bfedf8d8bc1bec0bf3ac4962946e0dcd8f0d3073c0e1dbdeb8c512525d7a5e1bbfe98aa31', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000216, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7870-90fc-c95650d803a8', 1797508800000123, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7061-9cdd-43fcda008d7d', 'stock.changed', '\x804c50319c16f15f80000000006b3b2b69d28b483f5165bf726f502133ad29ec6b312e9e6ba25157486522be83b21f74200a53626f84ed09b3e498477f65a95f455320d1a7c31d9c65c66f84a26af917fa86c47c2d3f32fe74cad297c251100fd78c15d080b4069791d8df5dfd4d860846', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000232, NULL, 'null', 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73f9-b0c7-dc65152fb69b', 1797508800000248, NULL, NULL, 0, NULL, '01a283df-9e00-7bb0-aa3a-be68500b42b9', 'done', 'charge.charged', '01a283df-9e00-7bb0-aa3a-be68500b42b9', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000377, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7029-9b3f-d7011dd5a03d', 1797508800000710, NULL, NULL, 0, NULL, '01a283df-9e00-72d7-9a95-cb7e87e6c886', 'done', 'charge.charged', '01a283df-9e00-72d7-9a95-cb7e87e6c886', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000812, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-7c63-b2c9-88c243d4a382', 1797508800001311, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b3b2b6ba0dad777b16c285755f083dcc161b3a3895edffc18884021f936bd175f9a36d2dc935c0c4f6e049d2e6220f58292f554db222fea244b6b9c726431fae276c9e6556cabe4b624c7685ab5e343d2d59e0bdcc26ceb0537f9722c0b2e2e324a877b3d13662a02fbf390fc87cac11aa41b0ebd0b872ce48216de9d3ae002f862a8bedad79eec7a3bc00a6f3cb9ed991a10a5', '\x99db52db2605193859d667352e32a71c8a9dddbbef481d42777ff307b5ab277d', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001316, 'LP1~gExQMZwW8V+AAAAAAGs7K2vJU3F9Us5ZBLkvW17VouvFcuBaUBuRBKvlshpQEfByk5XswHrNzLnUxPfRri7bL7IOWoKnN+S4uPvqsYRKt8x/urtLBQqKn9FqO5Kq6d7yuA/HpPmwyJVIQcLGb93EkNs=', NULL, 0);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000026, 1799039849130674, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000035, 1799039849130734, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000080, 1799039849130743, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b3b2b69c501392dd364be7bb35ba5318eb97394003e72cfedf7c3f4ec5b3744dd6e9f9625abc6679effc5563ca404ba640d3f571dde426b15e56684fa2786d5ffdc8214e9b7f9b0e216a5184b6f4cfab80f57d897ba419db444bc9d7d885f11ea52c9a0b355e9a31d8dcbd57c15e7c05533c70f62495283439489b8df28dcf981a43e20f8d8fcc4cfe4fda15ea250683f1b9ddd', 1797508800000026, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b3b2b6974ff43be9cc770feda991b9e3b249779d1b3844f455573490db8c8b2e620bbf39536159f699d689d3f9bbf27a74272505901741f3954f9fdf81d438a27e9214dfc98fbb0dc4017a387f3c75b364a7fb0355f2aa55ce4b0d83ba529850828b3d80e39eeb190aed2714bffb506f90331682a5d20663a7b29017371f87c72e48b096e084c6e61279584470a865f0e5bf706', 1797508800000035, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b3b2b692c4aff91c9d995ec66f79cf93b09d2ec6f311f426a17a9819a7361b7b2e0ad38522c611bb6153ea324b60e73c0d7227c9bd6f7374cd91a296e164e5ceb081fa81d01ed5ed096ed059cd96f412765f6ae96647df272c26b722e82543eeb9ee3bc93bbbab81dcbb4047e3a318f8e0a7036d12f5c8d8a14278ad68e1f6d4c35d31df1f2ba4731cc5f458708e514a7e9144e', 1797508800000080, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b3b2b6958e0556f0086768fdf4443918767480f72c16071478a7656ec70dc0ad9afb071e9529337c218d9c5ba8b26d246bdf337f15d1785edec404f83b9d1d29e688ad3596d1aaba72366eeda5763f349eee3216203d5271352d68746a3a4dca0b4489411fbaab4eb2d149ae2e315a45ba9eb561e054aaedc2180153cb3adabc2f089aadcb29a5581af98ec1c82f373556cfdb62f4d4b981a585fe1416b9f5097d8f090eb3fe91980dee6173cd5ee48855ad6f7222b1e508737866aa16e690a49da11f5c7360760e8b07132ae329d36de4ecb84', 1797508800000534, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000540, NULL, NULL, 1797508800000549, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGs7K2lZBwRUIvENML0JX7DFy/QC+EKkrYaEkrlFe/kr5XtUqsgfSV00hcJWerEiXa8ngSmqEGMqjU91E+jo/lR48xn+seQRnp71/gE5WllI8MSNw+6yGePhSw0aNL8CBAhDASc=', 'LP1~gExQMZwW8V+AAAAAAGs7K2kaVmm/k0HGd83rXnqVX6s53TpJ0pOvdEwl/wJwqUoLdQolQTbItrJRbttgPf1XLhe/UeFzPQzmkuMyxOgHMrIgEOB8lEIlDoEUHqnJ0sxCFg==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b3b2b6957d87e0ece7f807ac058f0fae1787aec6d6065464c664e15a28a6bfd21943caab5186b938b165afd6bdebde78289c76ac0fcd70c79abfd6717fd3da917d4b109e933b17fb44e97bdef90d98b42a79dec3e812f70f9d86736bc819839f98af6d5883f777d89099589d9b4bf664e7880d2', 1797508800000557, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000571, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b3b2b6a7d06d1da4b1f6c97894b43b2b008584fb88752ca039e8b09c69c68c20487a7997c9be3d36c14971c4c464f1b95e7ca5649381be91e0c73ea05cd575a5cb7a432bf8b3985272e0dee4b9eeab51143b606afe364e6ca57743e64812d131990c261e7fc237ab3a5c027b7f018175028612d331c19c76ee884d4cf2ddc6f6f995cd75e179288da27e3d746e5f7e82e2a413d', 1797508800001199, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b3b2b6bf605e024cb2be7bc040d5b364e64e460a15fef490b0a19cd1f60c65f0a876ce6e1dc92a546fed59fa44bc10a70f74eccbe29a422afbc7811d4c7961603b4ffa4534cdbd396cab37fd788cb42dc6e68dee9c9e961a0b982204f87babb9a3a885d641b69a4ef791f8c545b1fe145e332212e2313eb0e4802d5b665160f42292e377e799bf20fc98957401eb7a603d59c3e', 1797508800001208, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b3b2b6b26450dde53fd4a466a4e58a8d037b46dc74cac2b09c4459366d0c2f15c70c577266cbedf37c84b0f77a6594a2180f33c4f9995fa6db12f32acf709c6c31ecf86ca47dbd44aabb4adfe000728bd326695d723f80cc7b4a9e875262a156c66526ac4311050773bcc59e06be33d4f8485239bf419f9e14ddb49859792cc3930722ca40257d889a6a4126b29de0d6dc6d322', 1797508800001253, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7236-9941-4fc6969aa0c8', 'unsupported_type', 'receipt', '01a283df-9e00-741d-a25f-958c07f7cc37', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs7K2nKDB8x5f1S/F7rTSJXfBnfwcb+2cxHHY5EL2J2z4r6sNx8mdZEAW0cF6USRZbM7uSDOe7aWkSb80yk4N+t25v6Uk+olhwGkMYbYFRpVcPNkGm2oNkZnwEJLh/TzkB1EnnaAjgMT6rwUs4nohX7A1N6', 1797508800000596, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7665-8b6d-f8ef3e9dd14e', 'conflict', 'receipt', '01a283df-9e00-789f-b95d-ab5898efb8d2', 'ac0512ca44ca', 'critical', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs7K2mh5H9fmyMRvYq106XeD0XWwzkMI0oOs+j1wdCC04/97Y4VZT2PiQThZnsH4HCtPWV0WIa/4JyQy9UFDyoegwfGPaG1RQHJQIoUo86blQ49JFNt+0GGGLIUv2LCSfk6Sako3IKxeqW5gbGwLN5dSkgs3z/iG2oxvhdWLHIeqScrJA5/jtJbkq8mIWATROJwP7g=', 1797508800000626, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7d62-a1ed-14d5eccb5ff3', 'unknown_outcome', 'effect', '01a283df-9e00-7be2-a62d-4d49b8ee427d', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs7K2qYC9/gtk4RFIHzj5q2GErYA9M4uMJf0OLzqZd6eQ2d0nmvJGheAOrTZ/FFX5mOjWFFOqTl6lMiYYNOsOx2LU4r71hAc1qV0TU01Jozb/tg8Df4IG1OubiZP+sR476j1k+k06qGePdDIqQRetsFS9Mh', 1797508800000769, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-795f-a692-0af717c60780', 'rejected', 'effect', '01a283df-9e00-78d3-a489-3daf00fdbe90', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs7K2oOP/IWpgiShxlA5T3aWhRmvH8gavve3cLdvDmNdDmGvt47poUs8l7J4US1Z59I9RCBAibRea0SGaDeZuYoIGETm18H/0y1fYqG2KMNGNH6AcF2YDNFRofB1lT4pxnPp35dhjW8qvRc/woIcXj7x4VLbVo/XxwRcwIKxh6k7/ituw==', 1797508800000844, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1799039816.595925/17739","objects":"17712/17739","cluster":"7726817167763620379","timeline":"00000001","has_synchronous_standby":false}', 0, 1799039846681005, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000089, '\xb2c824e2b4ecc805c87b960510149c84', '\x0b4efd76f55e928f', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x3566ffd5804181edb38e956d99e387ac', '\xe2674ba12ab7a0cb', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x5d58ce787e5d84019557649252c76d81', '\x3c0aadce9c15e5ed', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x087eb743d90810d60359f1e0ed940c59', '\xd63d0c6c6702b01b', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x3816765bad22f7fe5e9d01b507108c0c', '\xb4dbd8ea3dd7cff6', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x48bd92695c1f2d5f5c5e24a4bc7a78bb', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '1ae4dd3225eea6f358a438ebfb77f21f3603a5581078bcc8058851b5b1545063');
INSERT INTO landed.landed_meta VALUES ('digest_key', '0ae5fcb4150082099efb0b61e02ba54c9d9f818099c8dc8df070a0c424e3c585');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', '725ab7903c8edf73bafa08a7a63dc44057f64852bbec5809dca7b2d4c43a8e8e');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"is_self_starting":true,"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/19f669bea612c71f0caa71e88b23da6e', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000054');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000068');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000614');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-04 05:17:25.843543+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-04 05:17:25.843543+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-04 05:17:25.843543+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-04 05:17:25.843543+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, 'f62f6d86-7a0b-4aed-a67f-90c6d9e55340', 'outbox:stock', 'acme/tea');


--
-- Data for Name: landed_order_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_heads VALUES ('outbox:stock', '5cf6adc62e75d8dad0138b2f6ded201a', 4, NULL, NULL, NULL);
INSERT INTO landed.landed_order_heads VALUES ('effect:crm', '4c1f7e4e877ca0f88cb81d0306ea7c5a', 0, 2, NULL, NULL);


--
-- Data for Name: landed_page_groups; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_page_groups VALUES ('2da030e6af75767', 1797508800000597, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('fb057ea8b774627', 1797508800000627, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('2d70bd5ea25e308', 1797508800000770, 0, 0, 0, '');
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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-741d-a25f-958c07f7cc37', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGs7K2kkuApqaL3TWDXENDpRVsHbId6/AEvf813a0QYTlWn+03sthyueLHoXGTqGY/caNbPdgWCGMZo+Ls0YmvBzp6+ziNFTuDf7l4I49PtebmRAaobnuCTdW4wAHRdZneMElWY=', 'installation', 1797508800000594, NULL, NULL, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-789f-b95d-ab5898efb8d2', 'conflict', 'LP1~gExQMZwW8V+AAAAAAGs7K2lELqozCmN3v9eQwK7ezElxrr6b9cSYXWme2d7tuqwvnh51LiqLMBJVhcXU/c1nIMvmkW+9ievtanWCNpeQURrOArN7rGoJUK6c2x7P0hVC4hWgnXevZSEyCjJf7PeKo/ZH7HVRPkma7dDKSqMFFd32', 'installation', 1797508800000624, NULL, NULL, 'open', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs7K2klzqsDcXc0WY6w5A5Udi+BijJ3dXWca6oZLD0+Wx0hWcGdwtnYRjhI8vecqsnhGPSVp+mdE3fTa1IAZGwlA4KvHFSiftv75XR0tszzyDbwWA==');


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7549-a5a9-403edd0b90c1', 'hooks', '\x8b4b6933fb5b9aad224ef23e2b197568e169591bb27628a8735f5a4938107968', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000054, 'jcs-1', '\x5c29882a74ddd1c5404e9b6f8d01a8e409a919fe30722ac8b51d5e344351dea5', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000356, 0, 'LP1~gExQMZwW8V+AAAAAAGs7K2nxjE0heHZRs1u+6JCppw1h9Xy+BT6SGqE9Vd43Hchj2PuvsIt1pVG/8jfI4JwsC7FhJ0GNkhlwCj0ZmwNKZQdDSogQ0FYJdFVG+/eod2g1yEuyX5sYDhgW1zmt2Xa/Aw0MRDNV97VXTlDy3EZiVDGZ07/hYJ5PwhIuMRJbeeFPfw==', '\x804c50319c16f15f80000000006b3b2b696e32ab5a52b4936fcd5a09232ed918462a95bdadeb843d4967ade9c8ed6450a7a49fdc1bd61a0eac6419e77ce9a7b5c1ac85b5c4acc919d728c4e680cf0c1df36ec2987dacc23a0591725b7988243a1253e285c44426cf276b0ef834a8bad8b29a7480450735e1af9491a92666d74d0c47667b10d6916a80f1b8a87112143e16e16ad488367a0d031405fea2d766334e', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-72b5-8b68-cd3c75a03c57', 'orders', '\x9266daed06008e4ebac3b4f66594dee06ca460559155842bac3da05a8efdb0f6', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000068, 'jcs-1', '\x1f7a7af891e7f72d73fe4b8c44513442d13fe63b84d25b3103ae3a7f8607e395', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000356, 0, 'LP1~gExQMZwW8V+AAAAAAGs7K2nrHMkRNpD3B+6cl07bLM98gv4C5i4myYZgyGpc6V0pJqVl1RTf0eVjcb3LBjf0L1Zd4KvlGaFIP1mpaSlNlhvebhw6J2myoYjYgNoQ0q+J2l0+EUkcM70/ojbgNlEC2C7TdoEBJ1fWEdX39auPRITxOqeP5Nw8lR10zGx5oj02jcvXSeCpaMxUNup2S1kUaozgkyPkdYt9TCdSGTGStTgzdsK0d52sSjYH3bCOlvoaVVaJlEN3ChUiuMOxVvbB316JZcg4bYNnR9AaAb5s+Ws4', '\x804c50319c16f15f80000000006b3b2b6986da8679e4c58ba34c2446cc58b03803f43e1140ae8cf00f6286aa29c87b3e7b1f24b57cb59b5a45ac9f0cf372cee964a28ed87b07e2d4017512becdc6a4b14b4e5e4ef785285cfe0ad4bf960d248066630cbf982d57d045a511437879f052cf', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-781d-a6ec-2457684e0df4', 'hooks', '\x41c0af6924a4e9eb5d8cfd049abeffb7b05b189bb10f2c176f5129abe9461690', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000581, 'jcs-1', '\xa4d129eb24ad1536a4d54f8dba848b50434fd8a7b76d273dba1ed91c4cf80f8e', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000581, 0, 'LP1~gExQMZwW8V+AAAAAAGs7K2n58esHrr2blyr/iPPABb7/1NqgcbN7VyjYcdA+9r7ZuflQBjrxVR8lr5bZR0tWVRvDHxQs5Ugo7wXmnM/ZbQiBPnSbfYsXRZzsPnrL4dwW/Twrf7rSIXnDTgkoGjvYPufaQV768apH0YeihY3r8W3KMd74ebuLY3Mcbytohc802g==', '\x804c50319c16f15f80000000006b3b2b6974d6c5dd6e19cba93d11de76a8c89950e9e1f4f57f6c22030e86f9797889c08fc38543062d2bf25064ca33a4769454f65f23eae41b46d66cf4d648f706dccb0298d526b47d032e92b521d9de4a315b9387d494f4d1d23b4cab885fa2ddd51d9e9f11005cb1bf39f263930893d727da6549b3291932db0043d0eadb19c375992aae0597ef9407e71d88927e37efc347db', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-741d-a25f-958c07f7cc37', 'hooks', '\x7e1782f0b1c92ea6a3c27ba21acd41eb2d963ce07ec85cccbabafd333a87fb60', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000593, 'jcs-1', '\x88c8d2274bf5af1e17838ef66e2740819a1704217bf7f52e45e5d49f54973e18', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs7K2lUH/tXDD3PJ/7D/+CPV4JxtjlvODxN1f57/RFXOSfQiXsxi6S1J/D05mCOj6reXIgaUDz4nf8CKowHzJJO+PrKR87Ow5r0X73nGmH8RFq9E1bWgLNT3jGDRwFGRwjO4xm2bGLB07c8+V8/lZUkiBs5+Els3c5mdaKqCL0TG13p1Et3+Y44Oo1V0cI1z2UX+KQ=', '\x804c50319c16f15f80000000006b3b2b696634d7ba85f360ef0d946dd706da64e58845fa2231f8af7a2108b8b4c3d40c16bbe420f0382753d567b77a0fc0c231f4fb2f45bb7fd3809d67ef97268071849b6ce103f428c8904a6f5acdf367fbadea8849c07b062021a0ddfbdf2947bb50d01801bcfd71aa16dbd962a5d65049ed8a5c1dc0d01b877eb9613daef1da8fab591748ec4b714048f4f4c7d5e9cc2dcddfe4cf643ac119a91c2b40da2b454e78e8', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-789f-b95d-ab5898efb8d2', 'hooks', '\x48bd92695c1f2d5f5c5e24a4bc7a78bb', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000623, 'jcs-1', '\xbf5256c625338b5f6ec274eff4d30f354ccdffb04e7ddea8b226a70e5ba360fd', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'conflict', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs7K2m5pvBB2f1LtdZGFfO8bRhURkUMLo7joB8gJKDifnLZ7jWLiKi8Ret3mj8umI5A5yTtH1shpg28Ko9rzIcfcVzpa5Txmg4kXarqICBzDhWdPjP2dOv+ayWw8LFv4JBmVp8bTuMliQ9HijDC9L7uBiAt+aW4XTEYkUXuLEq0kBmvzA==', '\x804c50319c16f15f80000000006b3b2b69793b6f094debcea5930e3089afb9383f60c99a538a2a924dba00130740e10d52a7ec4c6659b4d544e5bf52f54cc19b556021a32581322d737cb71175f098f048b00daadb0077a02903de1b0b5ca1b55fc404a8ec80e1bb4f0e39457608b46f68e0a9ca1adf5dc38d62e7f8fb872424ca6b1ba45437e62cad26b2d459b23ca2d59e64b1426d150171292296c0818c955a', true, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7254-afa5-d98abcbae5c3', 'hooks', '\x12b4f7a7116f2c812150337fb5ab0fd0c19da6642754b6c8a2aceb96cfa9a9c0', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001227, 'jcs-1', '\xe96382344e4117cd53039c726c68f97f4cd4c27b21eb1cde45cf7a4b076e5ba1', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs7K2tZ3mouh5NYCKiKraAzKSwsJtglKghwXY8A65tS2H0CPqTgfnLoHI0QSKOkGhUH+JFRcI/d+54tnCSn4DtB/tjI5i+uDHv4npX/h0VWGv4UNIel7c9FzJODN5v9Pc5+TXLYVa7DKDz3R6Xx5c3mGvPVCOT96Ta1cn5ovuEK2lccew==', '\x804c50319c16f15f80000000006b3b2b6ba1e852d5e2818c8e730b7afc9155ec211abe22f443ed273993a2ef2cfc42bdc8101fcdde7524e75fa2108824edac3100e7dc02903dbbc27c3b211952d937008982c23f9164866f5ca0bbe2ed7cc4b4d93b2a2e339cc760f41c6efbfea0e7a24c8946201f5a976c2da11c78541a309751c483271ad8c38cd5eed4ce2b9bc103305a9468168bee1653ce0e1a6d9031bcbb', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-781c-91df-ce1620f5ef6d', 'orders', '\xb9f981eb13fe21d2e742b25f02f471ab61eac85c545a6826adc4f6d8f74be7eb', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001241, 'jcs-1', '\xbda5a184dd1e5eac818fc46866d0c958303ca418b32ab8620b23fbd3bbf63fd9', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs7K2uftUZqHtFB6R+z+i21vMJb6quMI80lWwUIU+N8gKDsMXo4VkHk9v0XBHi9Xr8g9phEsi+G/CycEmEp3Qcg3EgMTayROr/wZmXOOkpoN5WYMGySFdinFghAgBx9mexDm33UNAq6oavYGZJBZ/CaXJZs5Ji6AG19P/OHXiy+WMorXBYuyvKBZfCDReWmK5YrPji7obdIGyGGA8kdLAxwevnrsSNLHVYQlInDJ22zUhkAKQBjPT6Va4ZaDU6oOvvgnRLABLPEEZkQI5qXYH8OjFUr', '\x804c50319c16f15f80000000006b3b2b6b9ea83ed98a0d3681643fbd849a8529e06032cdb30be0d07b1edbdbdb67fcb34b6f0aaece4558b0f9c6e88b29bbd9b76eaf44897d244d35638413c9bfac535ded3b7285b0b6d229be4fc31f1c8c3900c3a10377672b96af62baa4399e52a49c4b', false, NULL);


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-04 05:17:25.843543+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-04 05:17:25.843543+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7a37-b47d-e1eb103b000c', 1797508800000604, 1797508860000597, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-7fe8-878f-35e1ea8904ab', 'unsupported_type', '\x804c50319c16f15f80000000006b3b2b69cb69ed26e087be83779604fa3dd5d2367dbd6a8d32a15f55602db96d2edaa01e94b32cde2d3089bdd8e977bcb07d15fa76debd082af2c2124363b76a302e2fbaf4d3115979eeb51c93d63557920a98ad17961e4dc41308fa2a92340e8b1390fb65bda447ff8a3e69c6520cce6a5c7a1cc16804da400437c52007acf17378e2478412fe89cd27024c5ef39bc306684ed9bff81520a06fdd7d0f8e0363ab601be24345dab46a64e9d46d0320fbed4e2e35df14f45bc6666c0dabd35592e463c12d45549cb0a2fe91b65bebfe19b71f3527ca8e55c71c2536716a1f2d5ffc63138a34b7316b60dde5681d61db202fa88af0378770d0a61b7bd35251c61c5594dc4e', NULL, 'c946cfc0650777d', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000597, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7d4c-9f61-b73b79a59f50', 1797508800000634, 1797508860000627, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-7ccf-a104-24fa8792989a', 'conflict', '\x804c50319c16f15f80000000006b3b2b6a1b2928a96a449302c53f1abb6899197290f26cabe52101f59a5d978522ed49f96e70924b1c52ed89ccbc6f067b96896869968ae4cec9e9fce7ce08968a6e09feb8fb3515db05e6fd8de231846942c76058000914e217bbdf3881f46c237c650f0aa55f87855ba4c2def8ace528c0f3bf6ced3cfd8e9cd1e3ac12349e841ef7f7d346a2d5579fba518194a42751ed791d4c427ae1c0f52bb432e08ad2efe25055e2d147d69495db6d01492cfe970fb0229535cb01c9274e560cae7915b6290613f29ad6fbf85b576ffa6bd52cabf4fa0b460bc2d4c8faed001073aee7aa6416d827baded1ae5a2d363637264eb1986681fa66dc67474135d8c7cb1974a1cefed2', NULL, '61868348753c83b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000627, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-75f3-b02a-c231c2ab8b1b', 1797508800000673, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000673, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7803-8dd4-5199e9df7dd6', 1797508800000666, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272223, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7be2-a62d-4d49b8ee427d', 1797508800000659, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000761, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-714b-923d-75269635f585', 1797508800000777, 1797508860000770, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-7f09-b52d-9ebc84cb82cd', 'unknown_outcome', '\x804c50319c16f15f80000000006b3b2b6ada033158fb54df017ee40eab767bf683df18f880e396ce9504d471e1532ccf9a724d5dafe22e01d7f7b0eb28b4a6713ae2cb8bf6faca4b23b14a7e22c7767c2c77205087d055d1eba16323a2927d8cc2bb28c09e829b1d3625ad733c2255254c9120ec56c0bebfdb8e13ea03cb565ec7ca986c26310a6e41df3d3b6be9654594b3bc090471de6f5f2361e77e2de94cdb2fc0e154375c38d67709af64273f575280348e5a4c55d48e02fb049a5b810f5c8ba9fd346be9a13931ab08f9e11ece940cc5b61bc36725978094dd30682beb7a15840955c697b58ce93a03c29fd34252b915627a1c810de55bc3af061868eabc6d82afb0daf3a7172647c489d9ac96ab', NULL, '6b193e05019c0b2', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000770, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7e15-862b-19666905ce2c', 1797508800000852, 1797508860000845, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-7290-b70d-388769b56d8b', 'rejected', '\x804c50319c16f15f80000000006b3b2b6a256592a015e64639e0ca55efab5abd5b06a22dc679e96ab636bf6476c9c6ef5118e7754a7e40502bd755df8c197f486ac75d7115895dd28b753d1fe3de519094216e09a7c649cbc9418d28f8e2b9b324a99d3be05f62c50f975650256d7d5b6222a58a37ed82838cf3644cf2ce36ba31675a6142df200310a93d7d502a7b868e5b35f16b3c541dba21d1b146058170afb8fd0453efc508e8f5352d94130edd8669d78c4a46d34667ecbf30a49b3d95386dae4e96cd572002d102d5a17a92311a89fad7a36c8df8c9a539b906f3edadd0a60b657155d3592c3de01871da10d423b5e39ab65aadebae1b08690499d6e799', NULL, '56b62c795a0dd8b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000845, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7e87-9ee7-be9699ca4784', 1797508800000651, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659964, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-76ef-a036-04e536805a7c', 1797508800000655, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500770, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-78ff-add2-b1b1fffe9cd2', 1797508800001150, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b3b2b6aa00e60af8dd4f6897d84bb0336a7903cb596249f7f4fcff640e1cc59b56dad3c5036cc2b163bd54b4cbe7031c8a334439f576bd98a4b21ff526c258dfb477d2d489cf7064b4ff1fbcbddc6a18e599748b3bbb30c8565abb724c3f59f118307fe50e831979838566e5c68cf9df40eb27e88f67250296d5d816edff7a146d676b3', '\x5eaa1d0632bd80f098670ef9389727ca247837d68d285369efec6b520119546d', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612907, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs7K2oPnuFFVZwWgx14hTgGHO3ugjeEivwPdWGVp3rO+FFfgu7AkWwgcPX+wwx6fB9ySiiXd0AQcKq9A7dSGsixWmKMLVk99o8Q1IwK7j3JyPq8zShhXYkHtEg1JyxOlvuET3Y=', 'pack, in shop.py line 105', NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7ac9-874e-823d9ce1fb0d', 1797508800001229, NULL, NULL, 0, 1797508800001229, '01a283df-9e01-7254-afa5-d98abcbae5c3', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-7254-afa5-d98abcbae5c3', 'order.shipped', NULL, NULL, NULL, 'c46bd66c38f82b96', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001229, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-734e-a9c4-829faf68e30d', 1797508800001243, NULL, NULL, 0, NULL, '01a283df-9e01-781c-91df-ce1620f5ef6d', 'handler', 'orders.returned/order.returned', '01a283df-9e01-781c-91df-ce1620f5ef6d', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001243, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7064-8d76-dcf0b7d3726d', 1797508800001262, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b3b2b6baf7ee0a23a35edd64f3dede42cd3af0965569eed399d1ce2bc8b242b04186e12f93a3520ff7ff648a2d7641c23def11348554cb5c5a0af7b6975f0ab4fa23b33a635d7a62ef4a4b7d7e9d6dd42f3785108a4cf2439383a8fa5fbb8a6a683373e1f3c6e1f1a2c77eca8e12e09757c0ecee6551cf6b4aea606e9988162658e13a4', '\x7def387b619ce31a686f9abde6805b801d7ecdf17febb6bc17ecdc1e118ae063', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001262, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7d21-b7bf-99b7bc23b897', 1797508800001266, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001266, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7156-b99d-b2a974fd03c4', 1797508800001270, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001270, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7ca3-b34a-91308fa27d2f', 1797508800001279, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e017abbb6e4afad82df7d08acme', NULL, '\x804c50319c16f15f80000000006b3b2b6b43407311a539342a0f1e530f2aeff333f4e1a15eb771266a3ddbafb6a51d61629002bf6e47c3da79fdcf91272c372a43f5044c09191ba32ff331c0546d80aeebcb9a55fda406539ee8991225f5492f9e7eaeb0742722c2a70c360cdf49f2015a', NULL, NULL, '56c8b0ed48b40a03207fd2ffea6b735dcb84c9639424554bb7d48ca7c3a246a0', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001279, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-72bc-89e0-b06186b00f66', 1797508800001284, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e017030b6d7dd5a4e7921dcacme', NULL, '\x804c50319c16f15f80000000006b3b2b6b478ba5000c5866ab01781abb9ff87513a07166c029c61b2a04a27a3f0a2aeaa15a4677d6b026184fce02053abbd1a04ee19d8078acfa47b7ffa02af72624bdfabb0b6fd242402e457d1ef16fa54079fadead9fcd05a56afc2d6e552759247550', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001284, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-763e-bbba-cea659a2aac1', 1797508800001289, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e0177eb99a8122d1d7c7dfbacme', NULL, '\x804c50319c16f15f80000000006b3b2b6bc38a38c2f16cf6dbd55d1c4f7a9dc0821d59c88f9dba1ce35f0f745390610f07e1d3ebdfc0c0efa383082069bdfedb0c185ade3076c6f04743c98afaeb1afdb82d07d251659377798cc5d89ff8a0200ba5bab6b52ce889bbdb20e0902815e001', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001289, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7c2f-8dbd-67773bbf9d6e', 1797508800001295, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-7c75-9716-3f4935062386', 'stock.changed', '\x804c50319c16f15f80000000006b3b2b6bee45df229d6c39c60545e86d5cc6f3fb202d9619985c2137858e5ea8e803686e93cc5c9669abb7d8a450daf9cf2aad0452eb7e2327104ba5ed737f1d4ab8071681090ef73c2edbea1d4ccb99b78d4ed47490d0ddd30bc42806633bb5fddd5d5e', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001295, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-70cd-9115-30f13d6b9d96', 1797508800001303, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-7905-b9c6-7a220cbc6078', 'stock.changed', '\x804c50319c16f15f80000000006b3b2b6b52ded9d9320fc8a2261ffaf213320e1f42b692ea31634f3572e580a9692a06db48cbbe788de9c386a51749f3ce60acd7d3b20d5a84042f2f735b778d4ffbfb0338cfc7f45a9c1cb049dc12efbec6c2a635021d522c1a38699033fcb05b10e8b9', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001303, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7640-96d4-49748195d43e', 1797508800001307, 1797530400001307, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b3b2b6b92ebdb30ea8d636e017e16766886fa7c2021a87eedfc0487cfd84b50d19b3959ab32b74d267d18d4c24eb0a68081bc6849e8a34e2986bd51c2f81558ec1d0efae3fd2bd8fd86450a81b5f509b35cae2a101db04d2752537bc751838aaea9684e2481673299b310d99cb076014b0526f33096551912ad2309ee6cb7a4b69b0b53', '\x00d2f738b8cdcbd70ade94865c53be840bdc361ac86c5436305b4650f02fd9b3', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001307, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-799c-8272-5a6471e8a53a', 1797508800001322, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001322, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-765d-8fae-8c338a40da28', 1797508800001342, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001342, NULL, 1, 0, 1797508810001351, '01a283df-9e01-7cdf-b1de-190f639bc3fe', 'vm/20917/aef262', NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);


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


