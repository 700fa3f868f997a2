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

INSERT INTO landed.landed_alerts VALUES ('2da030e6af75767', '7f6e9ebea895', 1797508800000458, 1797508800000458, 1797508800000457, true);
INSERT INTO landed.landed_alerts VALUES ('fb057ea8b774627', 'ac0512ca44ca', 1797508800000487, 1797508800000487, 1797508800000486, true);
INSERT INTO landed.landed_alerts VALUES ('2d70bd5ea25e308', '359db996f9af', 1797508800000599, 1797508800000599, 1797508800000598, true);
INSERT INTO landed.landed_alerts VALUES ('96bbcbda158f3d3', '207d334d84c2', 1797508800000654, 1797508800000654, 1797508800000653, true);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-79ff-9441-75cd21b86a9e', 1, 1797508800000181, 1797508800000184, 'vm/21830/8be1e1', 'success', NULL, '201', '\xcc981a463f517a0a9b03003aef6ebe3cda0fccd37b278487408d992e53a7cb35', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7318-85a2-565b96275aac', 1, 1797508800000213, 1797508800000216, 'vm/21830/8be1e1', 'success', NULL, '201', '\x54d8e14aebb13fba3d6bc235c97779fe50f3f56ffaf6ccaa5c52224d9ecc8bc7', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7e11-8cd9-ae5a3a810f6c', 1, 1797508800000544, 1797508800000547, 'vm/21830/8be1e1', 'rejected', 'POST /charge', '402', '\x966eb671f65e80faad83b32acef15b52175f5dd79e72ceaa111b162fe0f15419', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7e3e-bb4b-694b38ae93f4', 1, 1797508800000560, 1797508800000563, 'vm/21830/8be1e1', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-76b4-ad13-45e59cee90d9', 1, 1797508800000585, 1797508800000588, 'vm/21830/8be1e1', 'ambiguous', 'POST /label', NULL, NULL, 'ReadError: The response was lost.', 'Traceback (most recent call last):
  File "/app/tests/db/releases/v0_1_0/shop.py", line 145, in label
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 434, in _respond
  File "/app/tests/db/releases/write.py", line 70, in respond
httpx.ReadError: The response was lost.
', NULL, NULL, '\xdaff83fafe578cd1367db6571612d96ae01a5f70bf540ba648e16f9db318c7bb', NULL, 'write.py:70');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-730f-8837-5f7a071360d1', 1, 1797508800000647, 1797508800000650, 'vm/21830/8be1e1', 'rejected', 'POST /charge', '404', '\x966eb671f65e80faad83b32acef15b52175f5dd79e72ceaa111b162fe0f15419', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7336-b6ad-551787bee782', 1, 1797508800000717, 1797508800000720, 'vm/21830/8be1e1', 'ambiguous', 'POST /charge', NULL, NULL, 'ReadError: The response was lost.', 'Traceback (most recent call last):
  File "/app/tests/db/releases/v0_1_0/shop.py", line 136, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 434, in _respond
  File "/app/tests/db/releases/write.py", line 70, in respond
httpx.ReadError: The response was lost.
', NULL, NULL, '\x09d4c757d62c0fd6da85191a662aab7a9dac06c01e0e3ef96ac19ef36ee6c957', NULL, 'write.py:70');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7c72-9e44-2f01eef827a4', 1, 1797508800000778, 1797508800000781, 'vm/21830/8be1e1', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-79b2-9354-47d7dc83f49f', 1, 1797508800000889, 1797508800000896, 'vm/21830/8be1e1', 'failed', NULL, NULL, NULL, 'ZeroDivisionError: ', 'Traceback (most recent call last):
  File "/app/tests/db/releases/v0_1_0/shop.py", line 105, in pack
ZeroDivisionError
', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7896-b48c-fb4523d64c91', 1, 1797508800001037, NULL, 'vm/21830/8be1e1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2e2e1-58b2-7e98-b9d8-18a4be3d1fcd', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799102748851963);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2e2e1-58b4-79dd-9e69-ad0206710ea9', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799102748852961);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2e2e1-58b5-7120-aae9-673bf4cbf0cf', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799102748854127);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-79ff-9441-75cd21b86a9e', 'local', '01a283df-9e00-72d3-8864-f39343961a44', NULL, 1797508800000082, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7318-85a2-565b96275aac', 'local', '01a283df-9e00-7645-97c3-668213b941df', NULL, 1797508800000085, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7e11-8cd9-ae5a3a810f6c', 'local', '01a283df-9e00-7419-b4dc-b61ea59b2bc0', NULL, 1797508800000502, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-730f-8837-5f7a071360d1', 'local', '01a283df-9e00-7b0e-859e-6d04108b0cc0', NULL, 1797508800000505, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7336-b6ad-551787bee782', 'local', '01a283df-9e00-7a19-8b74-c87a1876b1b2', NULL, 1797508800000508, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7c72-9e44-2f01eef827a4', 'local', '01a283df-9e00-760a-a140-5f31458ea4ff', NULL, 1797508800000511, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-76b4-ad13-45e59cee90d9', 'local', '01a283df-9e00-79f5-9c3b-69dc98182d64', NULL, 1797508800000514, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7e3e-bb4b-694b38ae93f4', 'local', '01a283df-9e00-72eb-b77f-8b34b6eee4e0', NULL, 1797508800000520, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-707a-964f-5adb5a3f4b70', 'local', '01a283df-9e00-793f-855c-dc0888b222de', NULL, 1797508800000526, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-71df-a6f6-37c211fc7e27', 'local', '01a283df-9e00-7976-bc4c-3fee98f61358', NULL, 1797508800000964, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7b1d-8afc-0c0d0c360ca9', 'local', '01a283df-9e00-70cb-808f-91de6cd84625', NULL, 1797508800000967, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-722c-88b7-852e8b9d213f', 'local', '01a283df-9e01-7057-9c3d-719ff988b395', NULL, 1797508800001010, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7624-8d5f-b55f60874949', 'local', '01a283df-9e01-7ecb-aa53-85bbac13458e', NULL, 1797508800001013, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7896-b48c-fb4523d64c91', 'call', '01a283df-9e01-7a61-bfd1-8c4afc3e3639', NULL, 1797508800001027, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-79ff-9441-75cd21b86a9e', 'bank', 'charge', 'recent', '\x7b226f72646572223a22726563656e74222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x4d542ea4620f9acc18e533eb4e1fb02e2e2cb010418a223fefb01af45e196ce6', '2a4bc596-65e0-8a97-9d64-db673b076399', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000181, 1797508800000181, 1797508800000181, 1797508830000181, NULL, NULL, false, false, false, false, false, '\x7b226964223a2263686172676520726563656e74227d', 201, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000082, 1797508800000184, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7318-85a2-565b96275aac', 'printer', 'label', 'recent', '\x7b226f72646572223a22726563656e74227d', 'jcs-1', '\x36f6f968a748bd3f7e26ac9d77b9bf5d70c4773d812efcffabcb2b75f9b2e07b', 'b310ba60-95d0-8d96-9f09-5ed96943d7d6', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000213, 1797508800000213, 1797508800000213, 1797508830000213, NULL, NULL, false, false, false, false, false, '\x7b226964223a226c6162656c20726563656e74227d', 201, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000085, 1797508800000216, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7e11-8cd9-ae5a3a810f6c', 'bank', 'charge', 'declined', '\x7b226f72646572223a226465636c696e6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x01f6379133252da8ddce5f41d054076201496d28ea058d8242bb2d92238209d4', '3a885831-82d6-83e2-b95c-c14243645936', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000544, 1797508800000544, 1797508800000544, 1797508830000544, NULL, NULL, false, false, false, false, false, '\x7b7d', 402, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000502, 1797508800000547, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-76b4-ad13-45e59cee90d9', 'printer', 'label', 'lost', '\x7b226f72646572223a226c6f7374227d', 'jcs-1', '\x742f1cf376b7dbb74bcd72ca99e4390123359665a52273f34292f6b25f3856d7', '63578241-33cc-86bb-8697-b9ca40e94538', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000585, 1797508800000585, 1797508800000585, 1797508830000585, NULL, NULL, false, false, false, false, true, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000514, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-730f-8837-5f7a071360d1', 'bank', 'charge', 'held', '\x7b226f72646572223a2268656c64222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x5e24f17be337125322044cc32eb12a938faaca51246a01cfccb353e5ed56e4d2', 'd12ffe40-9c3d-8f20-81f2-eea5aa475283', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000647, 1797508800000647, 1797508800000647, 1797508830000647, NULL, NULL, false, false, false, false, false, '\x7b7d', 404, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000505, 1797508800000650, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7336-b6ad-551787bee782', 'bank', 'charge', 'lost', '\x7b226f72646572223a226c6f7374222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\xe20181bb8fbc66497ce48636c149c2cafac51dfc73956eee1687e34639b1db14', '2fe07ef9-1a36-8cc5-b943-87e3941efecb', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\x687bf157e95663c0a68c5105bd31e27254d09656197588f1a33dcf0113582d86', 1797508800000717, 1797508800000717, 1797508800000717, 1797508830000717, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000508, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7c72-9e44-2f01eef827a4', 'bank', 'charge', 'throttled', '\x7b226f72646572223a227468726f74746c6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x3a9040805c20bfc6a487a0d92d52e5e44fc2bf7b2459ad1043e8f0aa5767f7f2', 'f56d0349-cfbc-8bed-b277-dcda781d5497', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000778, 1797508800000778, NULL, 1797508830000778, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, NULL, 'live', 1797508800000511, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-71df-a6f6-37c211fc7e27', 'bank', 'charge', 'waiting', '\x7b226f72646572223a2277616974696e67222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x8fe3d41fbfb2a3d0d3f538a0d1473313e737ddf32ca35857302d74e5d7ded83d', '4c1f9aeb-9722-8603-968e-3d2b6dcb7912', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000964, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7b1d-8afc-0c0d0c360ca9', 'printer', 'label', 'waiting', '\x7b226f72646572223a2277616974696e67227d', 'jcs-1', '\x9054b23befa8bddd6a39efe9ac8a25775577921b47860f8780509b5211fc3f6b', '60716dda-40e2-879d-b663-82147f57d0e6', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000967, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-722c-88b7-852e8b9d213f', 'bank', 'charge', 'delayed', '\x7b226f72646572223a2264656c61796564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x459513c723ec6f4d47669a197a84ed99e9ad6b21aa9069ff7cf5eef3bb2f55bb', '44916736-e4f2-8d37-9aa3-bc184f39bc56', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001010, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800001010, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7624-8d5f-b55f60874949', 'bank', 'charge', 'cancelled', '\x7b226f72646572223a2263616e63656c6c6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', 'jcs-1', '\x0e161b97a62873eb8859cbdf9071853fb2ff6ea962461e38c5145af8992a75fd', '4a117fa9-2c43-8fa5-a6e8-41b5343353be', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800001013, 1797508800001019, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7896-b48c-fb4523d64c91', 'mail', 'thank', 'interrupted', '\x7b226f72646572223a22696e746572727570746564227d', 'jcs-1', '\xaf98a93bac4098fcaa316cdb5945a2acb3fd5874663495efd79b2d8c199c2b9d', '79d44496-4412-809d-9255-bd56f4bf30e2', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001037, 1797508800001037, 1797508800001037, 1797508830001037, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800001027, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7e3e-bb4b-694b38ae93f4', 'crm', 'notify', 'first', '\x7b226f72646572223a226669727374222c22637573746f6d6572223a377d', 'jcs-1', '\xa05f5e8de00ec8bebc9ea465b5d6cdde9a303aa0b5b150f51cfeb91ccc34b197', 'b874b422-890e-8aa4-aa79-4131044cb8cb', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000560, 1797508800000560, NULL, 1797508830000560, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, NULL, 'live', 1797508800000520, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-707a-964f-5adb5a3f4b70', 'crm', 'notify', 'second', '\x7b226f72646572223a227365636f6e64222c22637573746f6d6572223a377d', 'jcs-1', '\xdd8d58056d0efa579107dff7feb37052e74fd44e806e9b876688ec348df7b37f', '68b688be-9d37-8faf-b50d-b67443785163', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, NULL, 'live', 1797508800000526, NULL, 0, NULL);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd38a61e69fc6c76ae45614ec1b8827165a9455a8e10b066f552b8dd4bfa04e7d', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7a29-b490-71e794932d99', 1796860800000017, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x7b227469636b223a22323032362d31322d31305430303a30303a30305a227d', '\xbd903df7922c26d07e8f31fc90c073ae34e18e5668220368dae96ae66dd51402', NULL, NULL, 'live', NULL, 'done', 1796860800000026, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7337-8f00-31407e089c43', 1797508800000050, NULL, NULL, 0, 1797508800000050, '01a283df-9e00-7140-aacf-ae40fbc1e315', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7140-aacf-ae40fbc1e315', 'order.shipped', NULL, NULL, NULL, '0c1d6a0264e9fe17', 'live', NULL, 'done', 1797508800000128, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-78c3-8521-edd6a167a857', 1797508800000063, NULL, NULL, 0, NULL, '01a283df-9e00-7d29-aa89-1f6553b2f383', 'handler', 'orders.returned/order.returned', '01a283df-9e00-7d29-aa89-1f6553b2f383', 'order.returned', NULL, NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000134, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7fb9-8fa8-67ea30ea3ab8', 1797508800000078, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recent', NULL, '\x7b226f72646572223a22726563656e74222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\x146572bd8956e461b5c8242ec2c51f3996a797877d2158dd77fb29872f8af8c3', NULL, NULL, 'live', NULL, 'done', 1797508800000140, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7729-b545-ca9491824bc7', 1797508800000093, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e007003a656958aab93afcc', NULL, '\x7b226f72646572223a22726563656e74227d', NULL, NULL, 'eee220385e692f13d15b655180fefd675cb5383364db915598d6b6668b4bd564', 'live', NULL, 'done', 1797508800000146, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7185-9533-69cd755debc8', 1797508800000101, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007f898cf8ea3c7210657a', NULL, '\x7b226f72646572223a22726563656e74227d', NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000158, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7517-9a50-cdb4f01ec0b8', 1797508800000097, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e007faca07b90089fe603fa', NULL, '\x7b226f7264657273223a22726563656e74227d', NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000163, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7b0c-86ed-2f4ddbd6009a', 1797508800000106, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-730d-b473-7d6d0c01110d', 'stock.changed', '\x7b226f72646572223a22726563656e74227d', NULL, NULL, 'tea', 'live', NULL, 'done', 1797508800000173, NULL, 'null', 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7dca-9483-a7e20087ea17', 1797508800000186, NULL, NULL, 0, NULL, '01a283df-9e00-79ff-9441-75cd21b86a9e', 'done', 'charge.charged', '01a283df-9e00-79ff-9441-75cd21b86a9e', 'charge', NULL, NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000289, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7d46-be9a-1828b8f8480a', 1797508800000549, NULL, NULL, 0, NULL, '01a283df-9e00-7e11-8cd9-ae5a3a810f6c', 'done', 'charge.charged', '01a283df-9e00-7e11-8cd9-ae5a3a810f6c', 'charge', NULL, NULL, NULL, NULL, 'live', NULL, 'done', 1797508800000633, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-7ee0-8c24-00e7c2171c6b', 1797508800001001, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelled', NULL, '\x7b226f72646572223a2263616e63656c6c6564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\x837c7a3bfb52f3a3186ddddcdc2decded963dab00b70b51a824e883998f8ee89', NULL, NULL, 'live', NULL, 'cancelled', 1797508800001005, 'cancelled by the application', NULL, 0);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x7c428be7b673b1428d2b9e2fb116984520e8f863504a3c6324ce894d406f2b6e', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000022, 1799102749392734, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe467a7881c758cea28fd9e3999bb60a4c7d1bfe7fa55576c0424bf2007a7fc89', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000030, 1799102749392800, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x305ef376087d65c4db707599b1ae72eaef74968395d742236c7154501fa51b6c', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000071, 1799102749392811, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x80de3f3631eb6fbaaf9eb6be30de24702453b5902dfb3b79798a4bcf6c227f73', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x5b5b22636f6e74656e742d74797065222c20226170706c69636174696f6e2f6a736f6e225d5d0a7b22616d6f756e74223a2022342e3930222c202263757272656e6379223a2022455552227d', 1797508800000022, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x0be5d218d158b7ab0e5697932fd9a17fff4a82f6a0c068ff95ede4629fc1ab80', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x5b5b22436f6e74656e742d54797065222c20226170706c69636174696f6e2f6a736f6e225d5d0a7b226b6579223a222f726566756e64732f726563656e74227d0a', 1797508800000030, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe8ef7f24e42991c84a1126b11aba1dd51528274437f3f1ec6456b332d6d274e1', '\x8dab791c943b82360e1c5337ca6377bd177609527acb417b34df7a032f3574f8', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x5b5b22636f6e74656e742d74797065222c20226170706c69636174696f6e2f6a736f6e225d5d0a7b22616d6f756e74223a2022342e3930222c202263757272656e6379223a2022455552227d', 1797508800000071, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xcaa6b023d18514ad89e5dd6728db121788177f75d054f0fc3039ba7574babe55', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x5b5b22636f6e74656e742d74797065222c20226170706c69636174696f6e2f70726f626c656d2b6a736f6e225d5d0a7b227469746c65223a22736f6c64206f7574222c22737461747573223a3430392c2264657461696c223a225468657265206973206e6f206d6f7265207465612e222c22636f6465223a22736f6c645f6f7574227d', 1797508800000401, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x939fe38c19654d3648bea6ed09c49f788ec97a00631a9e5203b71b91fffe2dfa', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000407, NULL, NULL, 1797508800000416, NULL, 'POST /refunds/<order>', '/refunds/crashed', 'user,7', NULL, 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x6487849449a8597204ce3f500ebaafa0b5474b8dad2ba1fa3a82603c61e61b48', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x5b5b22636f6e74656e742d74797065222c20226170706c69636174696f6e2f6a736f6e225d5d0a6e756c6c', 1797508800000422, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x0a724bb1bf75dad970c73c551e4cce6dbc77aefba0835de6c800052d2c2d4851', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000434, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d3f2025cf83438b40c91f2490ae212625fffd591fb8ae7e5f56446aa6dec367', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x5b5b22636f6e74656e742d74797065222c20226170706c69636174696f6e2f6a736f6e225d5d0a7b22616d6f756e74223a2022342e3930222c202263757272656e6379223a2022455552227d', 1797508800000905, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x66d3e76f9d563e2719d960a092bb18135104f240fc07bfd82ea841670ef852e2', '\xe0beaca29b126d5c481153535cdc214f62f10cf13851c988038a8520ef5cbb44', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x5b5b22436f6e74656e742d54797065222c20226170706c69636174696f6e2f6a736f6e225d5d0a7b226b6579223a222f726566756e64732f77616974696e67227d0a', 1797508800000913, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xfcd69fffdbddf6911b6b49a7aa3886c1b773f151fb87ebf20fc9686197f17d7e', '\x8dab791c943b82360e1c5337ca6377bd177609527acb417b34df7a032f3574f8', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x5b5b22636f6e74656e742d74797065222c20226170706c69636174696f6e2f6a736f6e225d5d0a7b22616d6f756e74223a2022342e3930222c202263757272656e6379223a2022455552227d', 1797508800000954, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-76e5-9198-4d68dda952e3', 'unsupported_type', 'receipt', '01a283df-9e00-715c-abeb-ff0c645ec758', '7f6e9ebea895', 'warning', 'installation', 'hooks sent order.unheard_of: order.unheard_of', 1797508800000457, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7908-8968-a197783bcf00', 'conflict', 'receipt', '01a283df-9e00-792c-981b-2db94e28fdf5', 'ac0512ca44ca', 'critical', 'installation', 'hooks sent order.shipped: hooks repeated an event with other content', 1797508800000486, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-733b-9228-adda7ea39dfc', 'unknown_outcome', 'effect', '01a283df-9e00-76b4-ad13-45e59cee90d9', '359db996f9af', 'warning', 'installation', 'printer: only an operator can resolve it', 1797508800000598, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-707a-ace7-832e2035f7cb', 'rejected', 'effect', '01a283df-9e00-730f-8837-5f7a071360d1', '207d334d84c2', 'warning', 'installation', 'bank rejected the effect with the unexpected status 404', 1797508800000653, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1799102739.740449/17030","objects":"17003/17030","cluster":"7727087427354477904","timeline":"00000001","has_synchronous_standby":false}', 0, 1799102748860424, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000078, '\x19b8d3d9358d7c6b8fa7aebecede4e51', '\x650f7d6fcd04ce3c', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x8904c30fb18a8b7fb9514b6df911a7a7', '\x13d5e25ff70ed0b6', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xcd9b4df375f78468b2f5f951ad46ed99', '\x3885db7a2b4010c3', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x2ae2e947e854f2e2245a376103c74ec1', '\xaec365d0dc808192', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x85347711299bba2ae989ca49051f5560', '\x1acc97e681f581d0', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xfaee11a306de337c53d2597fffe57443', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '7977d34647e743edb03daf50bbc56700bb0f4dfcd276aa757af8a59d1a6ca999');
INSERT INTO landed.landed_meta VALUES ('digest_key', '84e283db7e0cc866a54a812d1035dae1a35940678d97563ddcff64b071c6c369');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', 'd61af5b3ab4a3784e88e824239fcdf65c6bc4be652a69e422b01dc6ec63002b9');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"is_self_starting":true,"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"off"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/b554a542e91e38ea64a5a7ab97338a9c', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000048');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000061');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000463');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-04 22:45:48.685644+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-04 22:45:48.685644+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-04 22:45:48.685644+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-04 22:45:48.685644+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, '064202aa-5570-4470-b741-c8d3aef9901a', 'outbox:stock', 'tea');


--
-- Data for Name: landed_order_heads; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_heads VALUES ('outbox:stock', 'a9f74d1ec36ebdeb2da3f6e5868090cd', 4, NULL, NULL, NULL);
INSERT INTO landed.landed_order_heads VALUES ('effect:crm', '1cdf04657f8ef53372a375c04e4fe807', 0, 2, NULL, NULL);


--
-- Data for Name: landed_page_groups; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_page_groups VALUES ('2da030e6af75767', 1797508800000458, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('fb057ea8b774627', 1797508800000487, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('2d70bd5ea25e308', 1797508800000599, 0, 0, 0, '');
INSERT INTO landed.landed_page_groups VALUES ('96bbcbda158f3d3', 1797508800000654, 0, 0, 0, '');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-715c-abeb-ff0c645ec758', 'unsupported_type', 'order.unheard_of', 'installation', 1797508800000455, NULL, NULL, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-792c-981b-2db94e28fdf5', 'conflict', 'hooks repeated an event with other content', 'installation', 1797508800000484, NULL, NULL, 'open', NULL, NULL, NULL, 'data.id');


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7140-aacf-ae40fbc1e315', 'hooks', '\x48a41b553cd83740ec751044e2c21e87966eeeb1c0e136e8105ed16b9811ab51', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000048, 'jcs-1', '\xa720d923003f6f2bd3c11d04fdc929acb3f988e2862ad2ea602375c855983efa', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, 1797508800000272, 0, '{"webhook-id": "recent", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a2022726563656e74227d2c20226964223a2022726563656e74222c202274797065223a20226f726465722e73686970706564227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7d29-aa89-1f6553b2f383', 'orders', '\x3cf66dd4db0243c753732ed3d67f2120d6c1e23a3854dfb7bd5176edc6924c1e', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000061, 'jcs-1', '\x174265841e1140b6fb698a34c07c28d0a688a5f02e8ffaf9754252c163e065d9', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, 1797508800000272, 0, '{"ce-id": "recent", "ce-source": "orders", "ce-specversion": "1.0", "ce-type": "order.returned", "content-type": "application/json"}', '\x7b226964223a2022726563656e74227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7263-b1ab-bc8aa4a5de19', 'hooks', '\xc5831ce275b5244598ae10870fcf99beced9eef1db4dfb21360493ed7c5302d2', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000443, 'jcs-1', '\xd19ba6fb5c6784dda3a074a4522759a22ff5d95d95019a1a62f2850da635d214', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, NULL, 1797508800000443, 0, '{"webhook-id": "ignored", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a202269676e6f726564227d2c20226964223a202269676e6f726564222c202274797065223a20226f726465722e766965776564227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-715c-abeb-ff0c645ec758', 'hooks', '\xd2fd2ea66f805f163ac678abde607bdf1e42fd86690813bfecb1138962a450e6', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000454, 'jcs-1', '\x00d45ef387f432e047720e0847408cf887653eddcb8ce0aa9cf3cc19156f55d6', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, NULL, NULL, 0, '{"webhook-id": "quarantined", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a202271756172616e74696e6564227d2c20226964223a202271756172616e74696e6564222c202274797065223a20226f726465722e756e68656172645f6f66227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-792c-981b-2db94e28fdf5', 'hooks', '\xfaee11a306de337c53d2597fffe57443', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000483, 'jcs-1', '\xf91f6ea78966aa9db617480a978a9835af900e39b56c05001eff7f852016a8cb', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'conflict', 'live', NULL, NULL, NULL, 0, '{"webhook-id": "recent", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a2022636f6e666c696374696e67227d2c20226964223a2022726563656e74222c202274797065223a20226f726465722e73686970706564227d', true, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7c9f-acc7-3b71cb3180f0', 'hooks', '\xebfbbc006b8c815d42dd5b98a075b9f4ae746a31e8e6408f853cfe027d63f07e', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000931, 'jcs-1', '\x5709fb19dec049e2d844402fe0cd30b019a4e8ffbb7887a0e2322f42ddff1a68', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, NULL, 0, '{"webhook-id": "waiting", "webhook-timestamp": "1797508800"}', '\x7b2264617461223a207b226964223a202277616974696e67227d2c20226964223a202277616974696e67222c202274797065223a20226f726465722e73686970706564227d', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-760c-9446-938c93875b8a', 'orders', '\xc7ead465de0adae0d06db97fbf710be9b53346dea878b52ccd7de0a73983fce0', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000944, 'jcs-1', '\x029fccd6d80eb7ba884774a57e753d782f4c0cf5afc02fc21288b75f546b1423', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, NULL, NULL, 0, '{"ce-id": "waiting", "ce-source": "orders", "ce-specversion": "1.0", "ce-type": "order.returned", "content-type": "application/json"}', '\x7b226964223a202277616974696e67227d', false, NULL);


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-04 22:45:48.685644+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-04 22:45:48.685644+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7232-88f1-9a473dedc8e5', 1797508800000465, 1797508860000458, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-794a-9fe5-a82714525edb', 'unsupported_type', '\x7b226b696e64223a22756e737570706f727465645f74797065222c227365766572697479223a227761726e696e67222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a22726563656970742f30316132383364662d396530302d373135632d616265622d666630633634356563373538222c226361757365223a22376636653965626561383935222c2273636f7065223a22686f6f6b73222c2267726f75705f6b696e64223a22227d', NULL, 'c946cfc0650777d', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000458, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7d01-886d-733e64fff8f3', 1797508800000494, 1797508860000487, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-7273-8830-b7cc394b0e73', 'conflict', '\x7b226b696e64223a22636f6e666c696374222c227365766572697479223a22637269746963616c222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a22726563656970742f30316132383364662d396530302d373932632d393831622d326462393465323866646635222c226361757365223a22616330353132636134346361222c2273636f7065223a22686f6f6b73222c2267726f75705f6b696e64223a22227d', NULL, '61868348753c83b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000487, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-707a-964f-5adb5a3f4b70', 1797508800000526, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'customer/7', 'live', NULL, NULL, 'effect:crm', 'effect:crm', 1797508800000526, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7e3e-bb4b-694b38ae93f4', 1797508800000520, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'customer/7', 'live', NULL, NULL, 'effect:crm', 'effect:crm', 1797508800272058, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-76b4-ad13-45e59cee90d9', 1797508800000514, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'reconcile:printer', NULL, 1797509700000590, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-70c4-b768-98701b52ef1c', 1797508800000606, 1797508860000599, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-7163-ab05-b4c54a6232f3', 'unknown_outcome', '\x7b226b696e64223a22756e6b6e6f776e5f6f7574636f6d65222c227365766572697479223a227761726e696e67222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a226566666563742f30316132383364662d396530302d373662342d616431332d343565353963656539306439222c226361757365223a22333539646239393666396166222c2273636f7065223a227072696e746572222c2267726f75705f6b696e64223a22227d', NULL, '6b193e05019c0b2', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000599, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7147-9149-50734014b86e', 1797508800000661, 1797508860000654, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-7708-8563-6862398ff087', 'rejected', '\x7b226b696e64223a2272656a6563746564222c227365766572697479223a227761726e696e67222c226f776e6572223a22696e7374616c6c6174696f6e222c227375626a656374223a226566666563742f30316132383364662d396530302d373330662d383833372d356637613037313336306431222c226361757365223a22323037643333346438346332222c2273636f7065223a2262616e6b222c2267726f75705f6b696e64223a22227d', NULL, '56b62c795a0dd8b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000654, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7336-b6ad-551787bee782', 1797508800000508, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'reconcile:bank', NULL, 1797508800659745, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7c72-9e44-2f01eef827a4', 1797508800000511, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:bank', NULL, 1797508800500531, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-79b2-9354-47d7dc83f49f', 1797508800000878, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retried', NULL, '\x7b226f72646572223a2272657472696564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\x56b7a6df2ad9cc45609b71de197d350f4c8796aaebfe5d075f0ea85df8563d34', NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800612619, NULL, 1, 0, NULL, NULL, NULL, NULL, 'ZeroDivisionError: ', 'pack, in shop.py line 105', NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7087-a3d8-ee2708b8aa36', 1797508800000933, NULL, NULL, 0, 1797508800000933, '01a283df-9e00-7c9f-acc7-3b71cb3180f0', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7c9f-acc7-3b71cb3180f0', 'order.shipped', NULL, NULL, NULL, '6b89b5a7cf10d9cf', 'live', NULL, 'queued', 'handle', 'first attempts', 1797508800000933, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-75b2-81c9-7e72a323e703', 1797508800000946, NULL, NULL, 0, NULL, '01a283df-9e00-760c-9446-938c93875b8a', 'handler', 'orders.returned/order.returned', '01a283df-9e00-760c-9446-938c93875b8a', 'order.returned', NULL, NULL, NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800000946, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-79a3-8224-88f75565685f', 1797508800000961, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waiting', NULL, '\x7b226f72646572223a2277616974696e67222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\x801721a00a6e1ebde2f4f877818687a4d2fc53e05dc3f1e396318ce7da3a7871', NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800000961, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-71df-a6f6-37c211fc7e27', 1797508800000964, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:bank', NULL, 1797508800000964, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7b1d-8afc-0c0d0c360ca9', 1797508800000967, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:printer', NULL, 1797508800000967, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7919-9c97-f994583e1f06', 1797508800000975, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e0076cdb9b1835a9f1530e0', NULL, '\x7b226f72646572223a2277616974696e67227d', NULL, NULL, 'caec4e7c2bb1c7749918fbf50035a8dc196062e943bc367472924c56444f2b19', 'live', NULL, 'queued', 'handle', 'job:reindex', 1797508800000975, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7153-85b9-5a25b507a8ec', 1797508800000979, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e007299b130602abb4a348a', NULL, '\x7b226f7264657273223a2277616974696e67227d', NULL, NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800000979, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-72b9-8af8-b7fe6279fbf9', 1797508800000983, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007e82ba006e8f6095d488', NULL, '\x7b226f72646572223a2277616974696e67227d', NULL, NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797508800000983, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7a97-a59f-9016f1e28099', 1797508800000988, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e00-7ba5-a369-3e9b4da7824b', 'stock.changed', '\x7b226f72646572223a2277616974696e67227d', NULL, NULL, 'tea', 'live', NULL, 'queued', 'publish:stock', 'outbox:stock', 1797508800000988, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7517-8196-0c834964f232', 1797508800000995, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e00-79fd-8904-114aa5f91287', 'stock.changed', '\x7b226f72646572223a22626568696e64227d', NULL, NULL, 'tea', 'live', NULL, 'queued', 'publish:stock', 'outbox:stock', 1797508800000995, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7965-aa75-cb7759dbd59b', 1797508800000998, 1797530400000998, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayed', NULL, '\x7b226f72646572223a2264656c61796564222c227072696365223a7b22616d6f756e74223a22342e3930222c2263757272656e6379223a22455552227d7d', '\x471fa18c5927977f8571bedb257dc8904d3e259d8e87c43a9eb90936fd781675', NULL, NULL, 'live', NULL, 'queued', 'handle', NULL, 1797530400000998, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-722c-88b7-852e8b9d213f', 1797508800001010, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:bank', NULL, 1797530400001010, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7896-b48c-fb4523d64c91', 1797508800001027, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', NULL, NULL, 'effect:mail', NULL, 1797508800001027, NULL, 1, 0, 1797508810001034, '01a283df-9e01-7e2c-827a-5f9d01b04969', 'vm/21830/8be1e1', NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);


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


