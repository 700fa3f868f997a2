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

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7bab-99be-9f0f47277bb3', 1, 1797508800000242, 1797508800000246, 'vm/21830/bd45ae', 'success', NULL, '201', '\x35f2fdce735ff5ca818823bea9aed3fafecb8264d0e352903a7ebfe0c89a60cf', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7cf5-aa80-05e023cb0989', 1, 1797508800000282, 1797508800000286, 'vm/21830/bd45ae', 'success', NULL, '201', '\x2c19c9783e4ac2870c3426eff60edd3e4bb4ce0fb64fbb645822aba2ccf686b0', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-75bd-be74-7ce662c4cee9', 1, 1797508800000704, 1797508800000708, 'vm/21830/bd45ae', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs8ISBgRyOtlI3Jn6hSXAE9GTplO5qWh9/04j08pJUl+P7yIwKfEYnsVDLudeZdmZlGK0LesQ/66hZ/Mf8qHDeX8YvpiE79LY322DwpRt0j57w0Jg==', '402', '\xe159518618f149bbf796b2f356a46b60352d262f516c6b58d969ee9fc53c1f41', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7de7-9119-1dbd5e3d09e5', 1, 1797508800000724, 1797508800000728, 'vm/21830/bd45ae', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7f64-82eb-7aa8d4f55c82', 1, 1797508800000755, 1797508800000759, 'vm/21830/bd45ae', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs8ISAMxrXfxQTChcsLJC9OP0jIT69SZZnNgcgB+nPSDDq2ff/+KAJtVo6lFvSlkm8mb2jhmuxw/RXZFf6sTDqEoEJri1L7LHwe9teXchvmDsecXQ==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs8ISCDicrW+s0zKfDGNdLLLIwf149cfOYeD/360r5hzcc92iUt2Vx+tijhuDgdQ7HLzj8PgXp8RTAo5zLVI3/48uB2e3DEvE2LJ0m5+fbIWwm0TXsYC4cKdmkLx2RIlcbCU8cPfnWnoPimvUjrwDG2r2wL', 'LP1~gExQMZwW8V+AAAAAAGs8ISAsCs6XPvqIrHQCBUbAy7APsV1n+56IJhTqHG6rFdd5efqVRpygNfn5DwEY/l2zcLVop+8r8PJMABpUNbVjaRJmZvweFiDOlUvMSIC5u10p+Ps+Yxsriet817ekyMXA2G1jAhZ4TdbbA1WuJLI5An6C16pbM2W/KX+SZ8A8cwLUh+cbnHF5dOh/xsRoMCedDZu3iMw1gOs5rh5Ca4IojcVWyTDAEM2KRpBQIqmAHpD/YzhrO8eJINchwo+U5bQaDZys54Zpgm0hZvExqrKd3huY4dUrkb5ALl2jWwIPV8qyMCmW4gpShATWi+xWnYy161sPxKir1gNbn59UXn3rD8/XQPfLS48ylG6tx3mfHC2nZ9bRxb/lACCNIaXGshPumrREoSSMyKA//ZPvZoUFdr5c40cCkD7vPP+WFNL6jO6zl1DnHUKG3kQVCtZbMv5xaK3LlAwqAvIp9MDupCWJd9q4PRxRiVNXAxSqVwEzlxCSWuCSEHhWDkf0NTdPGcwRHFUw9uo7DImpRWe94FoUkwz4JeMTtwz0iZ736TaAwZpSnl1IDS9P+kOUt4+AR9LqVRyzYP1rlAhzuSdKKVzAQSTMiCQtmBu9cfPT02gX4hhhAVKsFbimH32kZHIEcSQz9NsESQUrxNR7U4+WRaOjQN3bAqd3lSqQdnO8YT9C8UfInr4pqmzS7jk/9kQSXyB4QMlBqch7diHDzmrTIgqpbIHEBSES6tiVsmMC7iyfa0XdPhxgYVqlf5sLXiks2HT9bPCIp0syjF8fB2xUMx8xKhT0MeFcByzUQsg8c2oBEUM2SUhEf5jKrCziArPaJQAyiSHCIJ8wj5OK/UoI/TjzjI44USpy2T/X/rxGzp7bw+qG3xBmkmLZ5bkZF/CK4oh3RGhxtOfe/auOUAwAtZ1xivFQvVBFLxIOy1bse74w7q749D/ZgSXV7gkurfvfd1/oQIQFfRRFeP8/GyVv+7nGtef9XQFx2FupueMFAMy9+Ac/1UgEUmAcVwCGSVly5F6PzqmT5W7UAdPPjcM18/msDhsqBwSjQ68ArkfJsZx7+70HifLaz8jZabqJSpdJNVIbnMbqFcG70kcIxn8ccuZRj0Pq2n3IiQbki1oNCLL8av6LEackkbEwij/hLBMBCo9hqquab4fGkNikad7aIzKWaGTatyXGpovw3qApk0O91wqEJz7ODw+KQthaMiZtG9rAybAYQ2mcN68gukvOQh+WhjYBWW8tdXHqVI3R6mpNL1MneS9kkpGfcihx9zpFAtpJeId+e5rT3ItJoHP0WFkmyMg9HkpZ6tDF4JrMrYFHGkjzFxK6k8v/TXd8psbupTDAfRlMBXdkKGMiPpGhLm+XPb9IeCkPVPfGBo+2dkiM/iteNVCLTRXvoFEPeH9f65M5rBI9jHtsxX4iwBjmIz+1MoYa1yr3rEUuzwvY04ks+aGkYN441wLf6CzpyWRnLJxDhy9O6K08jdY2rvhBZrnj0roip//I9NCkqbJ6LoDr/NrlzjJRghxa8dIaLvxlsaH0gx/amYJK42MdQdjc5alT6wpfq73wSWmHqwnly9AvpI3gS1JmRPSYnfn2ww7fGtMYSnyeiQnaantCMlIqy3WODbtFyWEpEjLPTJmE5nfmH777ujyHTFSjhEjZZxk2DZaHTlJp+cQuLw/AanLnxxKhLD8gHuaC8nq9Le14lVU3Va+cNY+Ba+7RKO8GjXGGBHJf4iQqkETtY6DiJqaBGVpBhbSjUGzB4H5FotSjmtRDa2ZMjtXvRzG71FdIl7CZxAVQo8KPB0YbLJmPLcqeZ73mAk0TH00zTFBqLFZUSjEfwbaV7s3pnApxWqF4XmO6h96p5aiQEEbq40TQ8WRWNR5vnOn/', NULL, NULL, '\x51db5f1b14f8b503aeaef9940c203f8d7053525574ba5058dee2d395eb745181', NULL, 'write.py:70');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-78d7-a870-86374393900b', 1, 1797508800000837, 1797508800000841, 'vm/21830/bd45ae', 'rejected', 'LP1~gExQMZwW8V+AAAAAAGs8ISDOOloepwU8PpdR4a5gXWO71jyomtFr1YkqgBsTF1CweWZlaQdAHwnULuKLuYGz4UBL9s3G2dfMcotg0neVUyfOLQO85UgpoeGcpdRUiuz/oQ==', '404', '\xe159518618f149bbf796b2f356a46b60352d262f516c6b58d969ee9fc53c1f41', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-71c6-9671-86c25f11dafc', 1, 1797508800000935, 1797508800000939, 'vm/21830/bd45ae', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGs8ISB0zalfEZoquLSbUfRwKDRwgUazdHRrIAAygShGe8vLGcYGDtOKYnTax4MYozEU8k55sHsHeCUQQEqFOChQQ9QFEglVfwILF+fW5evdZuCjcw==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs8ISD6eM3Toln3/+R59u358Q5tBRtpaUWuEH+2k6tJGEZ/kDib7S65vQ82t1KDwYBh/m2lWfyUkdifPOR83cf3HGNaHBIfmBekCnON1Cg+Se3yGRjvkxd7tcYzg89OKGPLND3EUADIJ5JCXdFx+luOL2A4', 'LP1~gExQMZwW8V+AAAAAAGs8ISD+Q5OQly0PkR9V9yLsHBSVTdQJco6i2H/XFKK6VBxuHUzKflpEKZNTuatEJKiiI83D5N0WZzcLemXvUfuHeunSJWlz4PowNx2fJu35cD/bsQXK/o4T/AI/LUEyeXoGC2/JFdJTgYQ78O9puBMLT6kfE0I49O0VYKsOHKKYIAmEVd5Prtl9iEnsYozEWMV2jNc5CHWzLgqdfrgbqRRd6BVFUiDSOh4ovpd7QqrsCAdIZimPN+ipy69sEtT397s5hwcKZTeKNgLW4f7X2OYxunrE5jXlLpPTbNLaIzvsfKdOXTodSNuGsw6PaCZUO9w6KtN91DDW7Zw1y8dSzezuqf1jvSlORfEcpi5pQoJvMkkrI1+GNXFVIUS6cSM4/WM2RP7AIU13JSTFy9BO94ICCfcRI94pA5rbcLmiEystFM7tMrvU9X0vB8+ejg1GF/wND50EYUxyvouTuM7fr/4fy8x96sTNzgsLyqdOZe1ZXAtdhE1cYTziEYbLnYeRKWF0E7cTrsWkf7E9s5S1hF0cYGYdcDG0sKrmsQCujk4+rJs7yM8sN+s6f+xe7LHvNu5atr+zJr09c13e6pis9JFz0oWUXQT7IhU+5GqleD6xVRkuHGqMyZsL4S7PUlYCWly/ELzG8tb2uUzIvYoqN79yi4Hes4s3z3TMsw965zshr04flEnmmE5Vb7rt4GPrnJbZsVuFGyPi/E5KGBvIiSu1p+bi3Dmfg0uCdzpE0iOAmZxgfb7MaDVguT3VaOG3btTzVuJyiPcX39oayBXmZ03Ecceg2ODekiuLcNRCzbpfSEnuEVY3nCHRYqMLRzYAHkuzRmHviR72KxVg7R72JfrhsbgRYCEBdoPv4yFErxRz2Nx+hmkY7+GPypdGxA0hXmxIdOffh4Pp68RPiaVaWkYYi4qsSwz7PodGLAdsC+T5nvD1VfUtid4JRS5+G1kJxIgxJsNrnJkpB0kfbsSTb8LhIn9fza1oTdo+tJrlL/8R0ff8dotfnW/k9Ih+kLkGQ6/EA/pEY6hnmcQCJyd+7jP1dF0CHqWV5UqD0jOA+994tNDur/dgjxQlrJZk/heFKSATX/ZN7cJKJG94wOAUmR72kfa1gx5zT/v0nVJ2imcdlse3nKie4AYP6s1PLyey+aD9Gx0AyduclaDth+m4P1es4uNNbrX5I6wTvV47KCT1HxX0HAgP6PPcmppgCVLNvxbrVV805vWfJn30nx8dIAiKLeEGQkC62Mw1d4cuczYg0ei2uVUCq1YvEV2jI4HSlw6pIDi3d+5hXH8vIq2IhyK+tNlut3MOBxFpayuI7ltME4iKwJoL6e09wLLl101Ll+kJdHPwV3mOgRUgHVrw3UfqHV/6yyb70qVG0bc/RVJO9ZIH/T0rbNR84O65z91LkV8OeEhW4B1ezS48bd5DeWg2SKRFktvJt9sg+FMCK2v3403olAjyD9LrIMO60mf4udhtdwiuXEBVvBMiz7XrVYXgR4Ij5GwMleU7EU2VNSwpnxPXw4SC5cvRyd3BojePprXtopoAgH3HFjb8+AVK3Q1FE70Uz2ptmVx6azjsHnBpwbfMm7B16/f8WEWr99RBBfXRmAMi0TaVTBRMO0bDzI1OgVGofsWHZsZL56Z8Pvv8FIuXBXevpgieezfexh3uWNJGwAvHh9olmf0JSFck3hQN7cHar25QYNV8MgcK6t/2v/WCQKPVNBPaZTrA5txwmwKR07mV39haNd2A3ZOPjaZcMf9dMFCRI7ESnfrwR0RWWn+XGMq0l+DiAsnBHs40aqXQWz9IPfuSB89h8JoiR4mFLoEw40Pz4Tbb4Zq5VKkQLjdfTsqoJgLqYNY3501EpV7XHZf4AhDJLcGVlMe1xkadEjxE', NULL, NULL, '\xdc794fb66b4e0404312a9196ca91fe767dcba6b9514b50fe2e7fee6ba32cf67a', NULL, 'write.py:70');
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7ccf-b83b-0eb97ec78f1a', 1, 1797508800001016, 1797508800001020, 'vm/21830/bd45ae', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7101-8ef8-5df6a184d4d2', 1, 1797508800001172, 1797508800001182, 'vm/21830/bd45ae', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs8ISACeDpL8U0t7dfYI4o7N3QE/crWR2YT345+GVEY1/P1ByN03BWxNZfiRy6+8lhC+/SlZhzEQJSCL4NFI8U7yO8nWPbDipihPgo1iRJVXpD3LiCiqu1Opurs7ZVtskDnwW0=', 'LP1~gExQMZwW8V+AAAAAAGs8ISB1+DtAH88t28nk5Gl3MbV2IzDRcwu8XjrYQ/EHewZtrFIBjr2OTuyedSS52kX4BLyTu01EcwqoRsX4I/3iFx5xtw7wpQNtn5QFgUGqLnTVeBLtcr2gzn6VHg2kC7E4g8ih5BtV2ZFBTAoBmS8nFCU8qHSLkU+2QAtp3MJXv+tqBKVUtZACiBpLQCEFs2d5T5KnxiNt6z0CKfp+0KnBXqQobfctsXbkH8HF4/Aj5iw26p5NgASZKmxmbbzfsHakpFg=', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7fa5-9976-98f8ee0d6bff', 1, 1797508800001355, NULL, 'vm/21830/bd45ae', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2e2e1-619e-7db5-a4ca-4f47c63e4eca', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799102751136004);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2e2e1-61a0-7cef-98ce-470bbc7d9e46', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799102751136997);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2e2e1-61a1-7c68-9520-2ae175ab7e62', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1799102751138173);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7bab-99be-9f0f47277bb3', 'local', '01a283df-9e00-74a9-a803-f00ad43aabc1', NULL, 1797508800000094, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7cf5-aa80-05e023cb0989', 'local', '01a283df-9e00-789f-9b86-68b9d5544848', NULL, 1797508800000098, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-75bd-be74-7ce662c4cee9', 'local', '01a283df-9e00-78ec-95b7-4d155d1c45b5', NULL, 1797508800000643, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-78d7-a870-86374393900b', 'local', '01a283df-9e00-78af-83cf-1e1b33e8a4e9', NULL, 1797508800000647, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-71c6-9671-86c25f11dafc', 'local', '01a283df-9e00-7121-8294-8d31b05ad0fc', NULL, 1797508800000651, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7ccf-b83b-0eb97ec78f1a', 'local', '01a283df-9e00-764f-b3de-bb96e4b976ea', NULL, 1797508800000655, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7f64-82eb-7aa8d4f55c82', 'local', '01a283df-9e00-703f-a0d2-3105c3b6efc6', NULL, 1797508800000659, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7de7-9119-1dbd5e3d09e5', 'local', '01a283df-9e00-7008-85e1-d2142a4dde76', NULL, 1797508800000666, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7783-85da-95aea39fa7b8', 'local', '01a283df-9e00-7e5e-82b8-2366c82c2365', NULL, 1797508800000673, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7f95-9b5d-86d5df18d6a9', 'local', '01a283df-9e01-78b4-9a23-11e2dab71921', NULL, 1797508800001266, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7630-93b1-f03435d0c73a', 'local', '01a283df-9e01-7b6d-8225-5fb9f7c25ae8', NULL, 1797508800001270, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-75b8-b379-3014051b3e97', 'local', '01a283df-9e01-717e-a4b7-4cded411e8ed', NULL, 1797508800001322, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-72f7-9d0e-ffbc8cdde307', 'local', '01a283df-9e01-7c84-b102-8a881e0e34c7', NULL, 1797508800001326, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7fa5-9976-98f8ee0d6bff', 'call', '01a283df-9e01-78ec-9ad3-510ca2866cf4', NULL, 1797508800001342, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7bab-99be-9f0f47277bb3', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b3c211fd6e4943ac16d8cb1fbeea78bde53b557517d91fb3ef6bed98509976f88a27fc939d245d94045a3bc20e126f6100d5b2066637839a8dfb2026e043e3d0cd48c27ad446889a48c88c23fbf748c18cac278ec973fb3245643c35c47d23a25982e2a45c227dd2a93fc941a78faad4bfc40a4d67eeeb94564a500bb584a1323ceb174', 'jcs-1', '\x27db1b1e9b2506741544b281987759e366acc434ba4d4cb457fc3914c2d67574', 'c2369f7d-0ecd-8cea-b4fd-0b1e5f7dfefc', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000242, 1797508800000242, 1797508800000242, 1797508830000242, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3c211fd7dd814c6e7be6f2d3c897e2b24d30c3dad0c5cd26e92a1de04d5beea80921fc7b44b88fab78e3ed6e40624c99624eb9b2bc87288cfed9a4177516343e872b96346a62cebeced807c735cebf59aa7882f8ec355c36b988a3b548a9b76807533d', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000094, 1797508800000246, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7cf5-aa80-05e023cb0989', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b3c211f14065332bfda95bd21d15418ec4abe421a8795801ee5c8e2fe3ec5a7716ff4fd81f8ee6bc2dac6464a0d19e3d3c3bd6704508eab6709884dca001347632c89f90d2a149c6a46210d6d79cdf968c4fbc4260549898fc837fb0149bafc8da18a1b', 'jcs-1', '\x8b9229275ad94b38bde9b8461efcc8c73bad636430bf7e84fbee8397cb6d6415', '129ee371-0689-83cd-a344-7e362c15e7c1', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000282, 1797508800000282, 1797508800000282, 1797508830000282, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3c211fadd6cb5b53e96ce86acadf9d09cd1e8611087783b59b995c8ce770bde0d6197003b2d5f63421ac7edc020327b49cde01b8e88a68390cb7f86893532210a86e011d4e65758c673122eaedb8c1bf02923012da5454cedacf246526532048e7e019', 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000098, 1797508800000286, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-75bd-be74-7ce662c4cee9', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b3c2120d1becb54731603dd3cdd55dd1bb01631c91bd4b4419c9589edbef448804333d1c169a9a1888d59a17a0274aef571b6380dc308f38a4857b02f583fff0baee7dedf6e3f2b65543e4280ffc2a448c1699c27a44c70bad41b516ce815ce5fd5a113f1eb6ca8819f3cb12a36231fcd86a82b7c4d1b401c9ac6a0eddc2e2af5863191', 'jcs-1', '\x4bda97f4c8bb18d2c2bfec043832d30cf1bcc30698101c80185f5e442294a39f', '0475a166-5e6b-84c7-84c9-7a6dfe1791ef', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000704, 1797508800000704, 1797508800000704, 1797508830000704, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3c2120c215d24894f3a58a21dbfd292cb397ec6650333be1ca8015cb585f456e1b6cdf162404e6d79a1b074a7e752e4d56d778df0d7a6eda6050114c2a795e0f967b291eb958f8a68c0cd37ae68f03a0cc5e3a', 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000643, 1797508800000708, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-78d7-a870-86374393900b', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b3c212004711e800bc75ccccb629ee5e45dbd657c9dcffb530a4a0e59220909fd2c650634322033ae21be20b37ecb9099a16acaeb3b272609284c04e92c92b36d6da583508c54879deec74ef2c9c0c1c4718ff037653bb34d705a4889eff72686965efa7e30b936a184634ff32ba96f36a1c1c87b62f0fca72340b750130269eae37329', 'jcs-1', '\x7927bf8cba49ae42bfa8c6ac345f8a6c049bc24d0dd43a88f262b3de00c58d6f', '38819e6e-23ba-8193-896c-71e5fa26692c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000837, 1797508800000837, 1797508800000837, 1797508830000837, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b3c2120b0991c826ca1f74573f3f922c609ebad1cc09f5e042b3f95279cca5d79c757b45bc3b88b51e25b0b3259e5402bacf54cc93dbe60dc19e31b9bf6ef863acc60af3697a40fa275001c61e514dfc32d1158', 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000647, 1797508800000841, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-71c6-9671-86c25f11dafc', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b3c212082165d93333041ba5bcb5ee0ee4180f8e1b423fefca48654bd9bd2355751575717769bcb0b34b84197dd811d95be208e7d391e74776991c563e2a9c64d18f40d25c9302ecb14d207e47fef7b665d915e7558c3ff1bed5c0c4911c249bc880cd82e3e3ac30643a49159c8097e86e46ec438a6d81638165daa3f197a576a922644', 'jcs-1', '\x6c9584c3cc44bc32585a4a51bd49a7b12ec33442461fa86fa7fb7970a9ac3381', '90a11f2e-d7ea-8296-88e7-de9160fc8ef9', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\xe8f7d548d99f42ab1df196944d53ac54b67a153f7fb6658e7909253462c70a9f', 1797508800000935, 1797508800000935, 1797508800000935, 1797508830000935, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000651, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7ccf-b83b-0eb97ec78f1a', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b3c2120982a0861f67a071ef5ff3c91ff76b371c3b1a83d2e0b430c726935514ae45681256cbad660aebc86f46a17889e44bcb7490e619854166373ed28ee43951236b58349f8acb4c09ecd791a35f53ba296f26c86e7e31feb2924d2458ff143eb5ef2afb099d9941c41bd95f2e44c64fbdaba7a7087cb71a140a494026bdedb77b2ff06a12e45a0c7fc9e2f8ce7638ebb74ba', 'jcs-1', '\xf8f7c7c0a1cffe1fd820f903fd3463ba181b5b0cf63a0a316d40f33d7ae8b5b1', '79bf2da0-aeca-8bfe-9ff8-1b2dab5fe2bc', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800001016, 1797508800001016, NULL, 1797508830001016, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000655, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7f64-82eb-7aa8d4f55c82', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b3c212069769826a77c20127d7907506f3f104ea50ac04f7c51ff72836114e288113cd000840de9d659170009c4d342690eb12b0773598bd2b1358ccf0ce0aa6d25b1cee38897f89742539c140a84ed0af2b500352c6de42358ff41879050aa65364b41', 'jcs-1', '\xf7bc85756a68b888721a8fc977ad50d0f7b51d55fa45e7d6d0e710b0f0bd0564', '49621beb-57d2-8df7-955d-b3f6b56b635c', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000755, 1797508800000755, 1797508800000755, 1797508830000755, NULL, NULL, false, false, false, false, true, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000659, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7f95-9b5d-86d5df18d6a9', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b3c21200f16b0fa2580d83081ddff66bd5171d7073cb96611f316aa9434e4ee42a53fab4db304008a78ad661d2d2d0248e43dc6f7df76aa372011fb5f694acf614ba76c0f78274d5bf56349565753faf4c7020b7f2cf90f92e1eba75e74133dde6497f79f975d801d2b8593b840a513cafc88b806347e5e2e218be146a1f754b459ca9a', 'jcs-1', '\x5ba9443b1b04856521978735e2f5cc2ec6d53df1630bf499265b579fa6642050', '3ced7262-7eda-87c4-99a9-225503072057', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001266, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7630-93b1-f03435d0c73a', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b3c2120f6982c103dfd7722b2e6e2626f15fa09ff906b52f4de5f6e341aba5e57132bf419eef550e6acebe00f5520e83d61fc3eb15a9dbfe362727207f96811ec254e328624e04ae6367cb0a2a4527e3b0c429703c5c87bc8432b2af74e33e5dee2f89d', 'jcs-1', '\xf767af96728f22c5d7455c414b6cbe8dcd0ddedacc4e62b4eb154f3e13e777ed', 'f2bb8286-b16a-8b9e-830e-407bbf48d000', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001270, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-75b8-b379-3014051b3e97', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b3c2120f5e6bd3e1b65db13b11014d6844ec0714ccc3f6f0652a0c3d117535675e0a713c84ea1fbff6585a13f710afb3da497a67379d12e0028d0170abafa29803cacd72813d42e8cc474f14d0909a115292da143d19e6c6aa107d866eb895d4da3131163dd0e19f0e1f01a5629c02fe024f98a9814208bdb09fe2bbc4aa8b5ceb94ad5', 'jcs-1', '\x136461ae53c8821bde40254395d0006fd52d2420cda98a25ce5447533ac665b8', 'bb1d66f0-6116-836b-b10e-239179a1ed01', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001322, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001322, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-72f7-9d0e-ffbc8cdde307', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b3c2120ad283fb83bbc7077104704396eb6e905d9c3043935e246da020f002ad9b0e757a5c87db735a572e721da603208bf0c8827a2609175fb1dc45b0bf7fcd85df1163107885a2ad8313d9cace581b4e51b1f1c09b1d0468eb42e5c64ba99018bfa74477f45e6c67eed985326d039297ad87a2c138077e01597732bc9094dd3165080d38809965582d401db7a5c3eee4bde98', 'jcs-1', '\x21ea82f2bcfd9742333a8a2ba331605ade10870e612019e7ce33d800c7f975c8', '587ff4d2-3889-8872-a59d-02f00bf2e322', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001326, 1797508800001333, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7fa5-9976-98f8ee0d6bff', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b3c2120dc1a10c100249802c0a0c2b922f32abb64c6f4c9617a6f12decfa474646abb6367f309980552d7f95d571234db0dcaa52c73fd5193e0717fa7a12d871d1bac48e6c4f2904ac9df8e8ee0981f4d55141c0582bd5b51fc64ea18aa443544aefb3d', 'jcs-1', '\xd3a63440ac7d2ab20052f0f5303c2cffe5b839ee789fbc74f56b09cf84d906c4', '9a6eb2f8-e66e-8fa7-b2a6-da9eb107eaf0', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001355, 1797508800001355, 1797508800001355, 1797508830001355, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001342, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7de7-9119-1dbd5e3d09e5', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b3c21200106f8732a4e173634e84de3ecc69aac35f34769b3335ea2d0c5ac56b51ede36728aba4439e1bb44c0eebda657946efb0f061075b42cd148dca4afb03fb669b18c5d0239c3c3f74e9cafd5df880bf9300324380eca54f86265ef7e587426edd4', 'jcs-1', '\x993ef4efd04ba7a8e100e63a045b6ee3a2a969e5b67466bf56abecbe4d011234', '91c0ae3e-e7ca-8d09-8999-a157527d5226', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000724, 1797508800000724, NULL, 1797508830000724, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 1, NULL, NULL, NULL, 'acme', 'live', 1797508800000666, NULL, 0, NULL);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7783-85da-95aea39fa7b8', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b3c2120be2a3905d18fb7c96eac891e5401777a9e2fa287ca712f2778bef01e4b7b6224abf543b5300e6ffeb10b34377e8cc657de7f28d158117f7db481037f79dee024d371eb6052ced4c76511bb0e5c8f163145f2334f1cb712e444314a8891b12d16', 'jcs-1', '\xb516a51e472fec03ed17bc8633e5cc9e6c34bf73b34f0bca58e8cc083291ad05', '2c0acd48-2743-8c4e-a049-7af05b5b7157', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000673, NULL, 0, NULL);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-73c0-b46f-1f77be1f833a', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b3c211f787b313897d0f7abe9d11df3860fb02412ea799f66f30ddce349b88616540b83de49a29f8ab7961f8e939d986d967b96e4043d4059633dbac7d64c365d0d3500962f8d17a13a1595b7ed556ea70758c460d852f357981452eeb2aae3cd900e4f', '\x52c0f7c651db2ff6553df0035da3481c352c0e6a4d693fbc9651b8eec8dc0be3', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7007-bdb6-4bb8e54f4e6b', 1797508800000056, NULL, NULL, 0, 1797508800000056, '01a283df-9e00-7564-b98d-4a84b176db54', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7564-b98d-4a84b176db54', 'order.shipped', NULL, NULL, NULL, '089f95315431784e', 'live', 'acme', 'done', 1797508800000159, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7b25-a7f1-814599a65689', 1797508800000070, NULL, NULL, 0, NULL, '01a283df-9e00-71b5-b279-de60f7c39755', 'handler', 'orders.returned/order.returned', '01a283df-9e00-71b5-b279-de60f7c39755', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000170, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7c8b-8d29-50efc4d3fa81', 1797508800000089, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b3c211f7ba2828ec7e2b3ff2ace6e748082e831efd6bd5f6c5ea0c348bea05d3f7169e37999ae933f7626baf72f0dc2dfe13e241430ba5a16bf9a4dc7f00e09d11c24ec610d3b24d5013bea7356798054a370d414f52c7944c1c134ec168bbc697319d1ef21b77b590928e74375359a6a32f0e6fba1bc9bfa4b2ef50ce0d1b792f0a4fc', '\x87f1a6524baa23ef026f7267b6c1ef4a5c6dc8813167a75214c9df5f0c91ea82', NULL, NULL, 'live', 'acme', 'done', 1797508800000181, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-79a2-b4ce-0113ffb06949', 1797508800000107, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e0073ecb0498d4ec52aa70bacme', NULL, '\x804c50319c16f15f80000000006b3c211fc1f0f94d407d843e7c911cbe0909069950269103375a0f1b5bc5c8d29982df4abff2d314173ec35344e3947edec940390ebd764a64dbcc6555b2fc0c1c3245161d6aa9e1f0e303c5876f438162ae083fe555416cd95fbf9d5d2013bb8c111efe', NULL, NULL, '65c97aee3cb2ebc41496852ec8091ca22a06eaedc2918a10784e709acf0dd08a', 'live', 'acme', 'done', 1797508800000192, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7024-85fe-9d7cfe2c6d20', 1797508800000117, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007ec1a2c30ab02b79640facme', NULL, '\x804c50319c16f15f80000000006b3c211faaeae0ccb40f8c940bd5eadafb2307b96a0cc03dd24c8f9031fc70b53beb1af0dd7f839cf74513ab4b29f9c5b7427d885b1d61278ce55eca0067c30a98eb93e8b65fdcdc9b6593a4ce5ddb9ac53962ed6ef9a88657ab83c735a83cba83564ac2', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000210, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7572-837c-d1759c88210a', 1797508800000112, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e007102a571fd18e6f340b6acme', NULL, '\x804c50319c16f15f80000000006b3c211f4e38281e9c287134d0c3c54538d4204f2f3cb95e68d80c7557ee97f48b199db66013fb205471f73f8aa459629e868e84c46ec46dc67c73c100a393435ae578e1990fe1690db14ee87173e4d0895ca37cee9083a3743ed55b16ca753a9ea6828f', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000216, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7b64-a2d6-0016d70de59e', 1797508800000123, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7068-878d-8a6aa7c7cf7f', 'stock.changed', '\x804c50319c16f15f80000000006b3c211f00c4de44ec87f6ac618de6acd9055325a65fae4ec3cd1a9394aa9d4d9a7efee5a09b0c1815ee3146e8dedabeb6edbaee0555f05a1ecc30ae539584d3aa0f3ab212bcd4c67ba78e81ad4e8677d2037cae32379b9fc660d7707db949f5133abee9', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000232, NULL, 'null', 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-750d-ab00-263f3b89693f', 1797508800000248, NULL, NULL, 0, NULL, '01a283df-9e00-7bab-99be-9f0f47277bb3', 'done', 'charge.charged', '01a283df-9e00-7bab-99be-9f0f47277bb3', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000377, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-759c-af00-661cf5e712e6', 1797508800000710, NULL, NULL, 0, NULL, '01a283df-9e00-75bd-be74-7ce662c4cee9', 'done', 'charge.charged', '01a283df-9e00-75bd-be74-7ce662c4cee9', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000812, NULL, NULL, 0);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-7ea9-8144-2aa5e8e55600', 1797508800001311, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b3c21201a7a4a0a0a0ed483d4d75803b4e7406624475a5f1d1062535da408151a0e368c5cfbe6a327f268f6e13c2abefb61e00dfe34940639d2298ff94f0111fc22d03f7f1936c82f19c2b47f95d7e5cb0d3a71be893b8ff252c00cd13247880ee53189efb6d74f54e08330d978e2b62b56446bef9a0b7213753c9e064168b27b9a1ae64cc749ea39d5a30efb5aacd61f58e2c0', '\x757fb4c8800da88b69b3078802bd370b0d2b81d0183a71d2e2529c9f101fc665', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001316, 'LP1~gExQMZwW8V+AAAAAAGs8ISAlQYRX5xpZI2zkXPsX4s1Pa7JqzRCr+Oi1uRx1fyDSua6Xil29SCq64wp97tXGfgVjZJ1LkQG5I3hqlkCheC30pDRn0bt11Uzwng34K2eudqC4d1N436zhxbGkAzyDlao=', NULL, 0);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000026, 1799102751819749, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000035, 1799102751819805, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000080, 1799102751819814, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b3c211f0058fc9de5acbc1089ff2844cd093b33e44c6bfd769a579690999cd77f3d947dd3050b4e6d1f9306300b516986fc3becc6b46a5232f4845cd4d316fe9cfad62d18715a500595d133e008639c2427a61de0bb076f01d11033a29e2a2ea2c086df0d35ad8eb44ac757be3fc2e9c43179abc2f1ccfabba6861067a7b59c3675d3568c31d9f41838cdeacc3ffb38c791664e', 1797508800000026, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b3c211f620c3cc39061ee94372d7ee05f5e9386ad10de74b151d11c0b1dd39aa80b1b3dbb447644dc6ab8447867145544387ded891aef4c963614c43c7dfb4d2f17f78b019be7751e792376835075b34b2505700f6c3377c16bca481c6f1ef5522c4a574d6dde961a332051e9a11b080cbe321bf243e3730718a0969f90beb88695fde3bd761e42ecda1297faec861e7342705e', 1797508800000035, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b3c211f12f7042350ca156886b38d93a593d6389c596da6d082436939ec481aee922faddfa0a298d38960435e46ed7fa074fbdf41e781c2fc5b3f343f557c5bfff4926fe47d6761f71c20d0bbedfae61a6da7aacf3203ba7d4f6896d4411e16c5d1e4b78703c18116b02b2d366338db43987564831310146de3adc844dec633eee944cea6cd337fed555aa9063a40f17b7653eb', 1797508800000080, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b3c2120a6919444faf983d069e6142d901299572cec060af1daf5bd264b9a005ffa5692358336c4e47557c5bbfb2c860b68bab337aa6d5f1e519da03c45ec3cbf1a84d33bc298ffd40f2b4d80658a1d5208dafd571a49946594731be1c8367c7ed66f395c35ad28c5a141b76cae095804806bad59d737973aebc55a3d63d5aa8cb0228247932ba96146b42c6697188c907f694525e3668ca8a0790e7aba1443e6d4732db27d4d721ca20c7a09983dc680f2bbd0606f353a80404dbf4e65bbc88fe10134cc9775901900b1f8e65cfd96f33a9bab', 1797508800000534, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000540, NULL, NULL, 1797508800000549, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGs8ISCpHC1hOhf7Pa8eXj5am5VvbPTL4HhsBUYq43YzlYdbhmXtB8V2LQ9ICTjx/ViPb+rHbbPo2F1ZafT3dLfDhrR9sL/WUyfsgVPn/tZ+Y8ZxRz3E1IEAIWCi5Wi92Ce4+yo=', 'LP1~gExQMZwW8V+AAAAAAGs8ISDVOjPM7xOfSOA+Z/+uDp2me1v5Xhren+Sj80vj5LrfkYrtCL8WKVomOMlN5Vg798dmi7twJN2qcriDmSJml8I39PKr65vXLtzMFY4oAAQQnw==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b3c2120fb626300f8a0186d015be74c4fe8456491b0918f4790bad7a8e7b33d062fb0cef71410d2fc2bafc56aa4e504bf2c7a1f63825340a81ce286c2ae5a5e0df3dee5336c2a40ca4e870216f5329a5bd6df933993e8697b099e96a56c7be6194481d7dd1520eac518d7832ea4f6c16cc5f560', 1797508800000557, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000571, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b3c21206d07a46e080ad4bb5098519305ccd564088b10587a505b870331845dc030e54497ca22b64d75fee5b04f983791b1b6f2ac9435d4e604dc706b3a5637524fd5302dcd67b6f07ef74127ba26104893d866aff658ad1580e855b57c0c3021c466df34790784b1c75a45c59ab4a68eef1acd982a14b42345483d353e419909dcbb2e9b6bde46c6a15028ca1365a7266865f4', 1797508800001199, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b3c21203e42874a2a28a98a19ce6ff4ad210b99691e2f7e32a9190fc7a0e08cf7efdd8f6848507efe4f4829e7fec6c13b52b91ec5cbaa53c1c09826ef3c0a8d38a2402fd21a6572466c04de757da163ece69279305b203e92fcdb3ed27ef0780377db1034829c3a7a093b13373df284f08993b04d21d87182c59184066e2eae440baf9fd5b3b2d3858c12f685a633cafd8e5df4', 1797508800001208, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b3c21207022ef0b98cac0d499b201238ca9af4a7bd38c403ac0ce8a0299064f7811d607e8a8c16bb73f5130ef4bfa74148f4b7097e26a35cef4693815c9f957119a0bc50dc782059da8a7b8c8262632b8ae4930bebeadde1c0e760fe2525419dd31ec09484ca2034ef5ff6fe3afcb4355e902fe51b3404fa9a3ab0c19ce7369220fd91ba3f672ff9f1363d2634443062cd05847', 1797508800001253, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-79b6-99ca-98188cb6a718', 'unsupported_type', 'receipt', '01a283df-9e00-7811-8e13-c96602677873', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs8ISDUk2k2btUJ90CgdflFc1WZIEcWXlq1i5B1dHnrvE5HLxtXrvhSPQ8h9XkwmZ61QpMpOJsAnD3lZAzMce5yu+GrkHPvvQ6mQQCRNBv8mqu7jt5AYCY33d4Ad0YlYWElAIBPEuiFXVHiC8s4zAkQ3mlg', 1797508800000596, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7b0a-ae5d-f60bb6d52f52', 'conflict', 'receipt', '01a283df-9e00-7afb-9a8b-c69f71d241e7', 'ac0512ca44ca', 'critical', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs8ISAD/WPPxQU6aD11RXadu/GDckTXvRK3i6R3RcSYweBEKS0e8mTaE1UQX/ef/DyjADrChNaWMT41LHCfdCv2lyGljq6DdiohcYES8SlbSK41VzOXqoYAv97Uj9IeEh+S1trzeWonuOoCMR36k8KGvW4yfyetXRJJz8lb5Tct42XWhFGJxkAJmbu7TkgIIq6evrE=', 1797508800000626, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7863-94c5-3266c2b03aa2', 'unknown_outcome', 'effect', '01a283df-9e00-7f64-82eb-7aa8d4f55c82', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs8ISCvA6bhbknZMG5ThijkBUzdkPXIcKDXgmfpHasGzkQ7C0lLVMcZCkb1mKMcb3noSs9Gp14c/vr/W3YUX+SBwzwAvbHsIYp1821mpCIIxT7Y1xWprQXjFCjgR4LVSXzHuG65ailJ4CHeCxr0r1VRwPzB', 1797508800000769, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7d40-9080-04d8ef0c3f0d', 'rejected', 'effect', '01a283df-9e00-78d7-a870-86374393900b', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGs8ISC2w+QKTAqNLBoHPYFDwhJe0aDCbXZNPVmTL0VX1LXwEkZ1yrhO0fbPEtxVZGol33ZjCGUrVg4GfLg+Va0HszuG9KiZimyocMXnRsSQ2gVSwC7ekcxh3HbosrA70td3zV39rwRrO+hKiXKlvzOL7acahRBm9sM789ea3qJj360pqg==', 1797508800000844, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1799102739.740449/17736","objects":"17709/17736","cluster":"7727087427354477904","timeline":"00000001","has_synchronous_standby":false}', 0, 1799102751144683, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000089, '\x99dc8a149daf673ef76e3eaf172f4ef4', '\x7c222c031fdc29ea', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x5057f0495cc386d29211d33d0b8fed09', '\x5ae395c1839fe5d0', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xe65b703d198d83bd9a731230fe36ede6', '\x756397aef37e8268', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x4adb2f64905455462012b4ff39673e19', '\x3af8f9a1217ed81d', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xbf45a118087908c2bc8da07b640cc55f', '\xd6c90117ec863a22', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xb0321442467e78a2369ea7ab258bd8cc', '\x', '', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '862059d3d362514744bcd3dc77a6df2c8ba1395b0a2b4c7de8e62ff4a0c19354');
INSERT INTO landed.landed_meta VALUES ('digest_key', 'dc1a1af36decf2044390a591561a92daeb566c7cb592c074f77da1ea11bc01fa');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', '03cefd824b6ed51bae41c2c08a199bd7fdf732749b571750ef072b328dbda4aa');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"is_self_starting":true,"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/19f669bea612c71f0caa71e88b23da6e', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000054');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000068');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000614');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2027-01-04 22:45:50.964086+00');
INSERT INTO landed.landed_migrations VALUES ('core', 2, 1, '2027-01-04 22:45:50.964086+00');
INSERT INTO landed.landed_migrations VALUES ('core', 3, 3, '2027-01-04 22:45:50.964086+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2027-01-04 22:45:50.964086+00');


--
-- Data for Name: landed_order_changes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_order_changes VALUES ('publish:stock', true, '9e06e3c6-e35b-44a7-a0e5-e80e2d088d07', 'outbox:stock', 'acme/tea');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7811-8e13-c96602677873', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGs8ISBMQxl701d/Z3vtAw+c5R9KbBVJn6gl2v4ckeo7aSEMqMLP/QIYjZg1NswfymGOOp1qHK8aT1N510zpY7gx/gUfG3lcUzNr8AhYgBwMX3wrlpsZVS4QDLYYYZJwbQ/z4yU=', 'installation', 1797508800000594, NULL, NULL, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7afb-9a8b-c69f71d241e7', 'conflict', 'LP1~gExQMZwW8V+AAAAAAGs8ISC/+0VxLQso0ECVWRRZHzrk7b7gAcU55euC4YI03bnR2TM0gzq3WS1U09jAMdOTG3CLdfo88y587cVa5lf0xzhmMc9x5/aTUmFxDv02n37P0JsQ0t6qKW6VB4HpZDW+5/2jn9BO1fNNc8TjBOHQ0aHN', 'installation', 1797508800000624, NULL, NULL, 'open', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs8ISDp4+e5wkQ2VGdTklCTffn7D6ZjmifVL2VYd9bNGaHtqBN+DFwxYnl/HpT7C339Lmj8DuLMxigmV55FXhHw7P//oRBWZU0qSK6/Eo2Yrt/4tA==');


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7564-b98d-4a84b176db54', 'hooks', '\x8661f074864381e7bbd511087562ae05db1e90f5735c7ec2ea48ce5df686b158', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000054, 'jcs-1', '\x05af96de4f44587ac91574ad653b8bacb2163cb1518f297d96c426e40eb50ba0', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000356, 0, 'LP1~gExQMZwW8V+AAAAAAGs8IR8aNP4UdTU2H1jevIB+8i8mgs6wNDrO3eS2aba6cVCaLdrSh8LSYThwf0X6RPaTv6/z1VcxuHAEqyWDNSNBfhwG6YWaQfWe1f456j/S6AqbcIa4+NWWLBHrJzgNZ6QTjuYmOixxDLNUizZXRCgUm1NvViGp8WdO3or9wAFzxM9Gfw==', '\x804c50319c16f15f80000000006b3c211f6f36a71b49d1670294238766819eb449d6a75b35abadc63469808333be413a0ea1da4460f133f0502e8fa6e18a5dfd969d2538bba6e423338e4adea153db7105664d5a1a0d4d60a50da96211ea32861aa384227e31feb6c5cc101d26965f43a2fd3d64bfad812eb578c8d6830a25333789bcab19708a84446852ec2f3204a5871c73f88210e224f2bf0813ff15a894be', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-71b5-b279-de60f7c39755', 'orders', '\x20a9825ee1e91f5682bee8713b07c294f6002113ca2ed2c8cc59680f77d8a6df', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000068, 'jcs-1', '\xf4f8b2505f4a6f389c5ee159e7f35c4d154c0065a728c2c8f8f55de324e87873', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000356, 0, 'LP1~gExQMZwW8V+AAAAAAGs8IR8kmh2597Rm0n1IodgdjzFlvwIoGYJQVhPZdAdFVEIyA0ZtkJIVVvpgRz8KGPMJN/+HaBPzT+9mqdVcILKNIXctQdbBeZ+VLRV7dnWbqam03b/JDc5/Nkkz1a8rGvKwV+j9D4g0qN6nBxAOL0GJTswoXeEXqXOn+US6qCmPrpLESIVPRrag0BrCq1EhHGMe54+qwlXqQ21b4bHWSa2B3RECLTvhc0iKYU0AdJkvOwczrEySSdjCX/a24J6MRldRi3FTVtWcglVfEVefmFu2Xh+l', '\x804c50319c16f15f80000000006b3c211f338e0ef648ed31294ab6e4b91276fae515ed108cd5ebf374a263d6d03939588ca11864cd160c9530659883e0a3b12cf3365de3ddabcf39b674e02ed9c3856eff0563f56588bb477c1762a7f0ef09eeda62e697a3292b18f7015f4304786ff3f6', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7384-97f2-444e4f32b7ef', 'hooks', '\x9b9828e83bffeba74d16aa4015a8cdf091d65ec533413c0618f1a910dff3396a', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000581, 'jcs-1', '\xa4d43367dc7dec6ed5b36384b52bfc3975c1c3d32ece5a8e07273acb00926675', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000581, 0, 'LP1~gExQMZwW8V+AAAAAAGs8ISAP2mmy0PKJb3Idp42vQRPRlUwPwae9wEZTKUgLDOvJ3GyiaWzwLxWfcga72Glzaj88+5X4ns63fcUkcPeaCbz5gGWKkXC3LMWkZokp36h7A0cWTRReFneQFPsGiBvw6dKv9ZGNcL4SDtOZvDStR0jkPoeGrYrd+NABaZxx4+DC0A==', '\x804c50319c16f15f80000000006b3c212087d5689e89ffba83aaef643550c908bffe7413192c55d896537440c5e5c63bef5634ae83c493d58feb59f8f751dac6249f2957add3e3659dfa7aa9f46743f4220284070e9a9d1c64f964e391d5d705138feafc672c2414c434f94127c1f077a3e8016636a16cd2808065dfef237ff2b5504439bdd70fe1c37f5aa46f5dec23137d4557c0140491c81e02829748a9ffcc', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7811-8e13-c96602677873', 'hooks', '\xf02d1c656d2e2f21bad064638ca7901c480eabcf1db228e5e1db2a3db6912469', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000593, 'jcs-1', '\xde6767f4aac5e44a7a3468ca190a923e56811c442a2646841cceb8184fb9396e', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs8ISBkn2j9bYmXVMx2QHI++4W60sVL7kyHNyMPY1A4r+0rP+LaQXpU1SyaFHHGutuSj8VBiv4xk8845ncOaR9eUliUuAKck+FiIl4YM0suPZCLR4RHXUO6ZJOqqb5x4dZVETA6h3mZHeQqYeDz+hIe3K1XriYU1qI00FkAAAiJpMSWnPYGS7sgy0Atr10EeoVnpSY=', '\x804c50319c16f15f80000000006b3c2120529528161a7e5ad6d11437ef7e23121fa850e431f87dcf61426e222b26af8baf85cd4f6373966677978b6d83778770c8daa2abf389f1bf059f1590db772f80f74f5e661729b9e3c069141530b4dfae5c76e868ee8d65c540766bd013a63bd629b5790f570515d1b53e84b151162ba6867140478b1f1e59e99e21584985dfa003a3583a03e22ce6874d40ec1111fbd7e28784ae29ed50b51825e4b1a7805c18e7', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7afb-9a8b-c69f71d241e7', 'hooks', '\xb0321442467e78a2369ea7ab258bd8cc', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000623, 'jcs-1', '\x8f789f2a08bcf68f3929ae31b0d56d52fab246a74e391648c174c6d3dc71b6ca', 72, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'conflict', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs8ISDdITeLcQvtSOQYJfoBy5AXKdEXqgBRphb9W5KDYt2WoLl9zrmSQytqCxmW+XaDC3QPnKo9afQjtDnVvGys/HyHrK4WlAQplThzTYy4ZNNT8g4GcvYf5n8cksz+xFrVunrLvvE9TYJuZnNANbEBHexXYojiW/4VHTymIW6ERPLVUA==', '\x804c50319c16f15f80000000006b3c212009fbb55b65b18b7e634e5087660bbcfa9ccf3cb5cfeefe1f8461b99c4bde1edf9c942ee5a68ea0c58cc758833ef70bd807241dfab21b636fa720b0c38d3f47ffef3338fafc942a34a9115d265e98ab801e5498c1ecd784e670d7ec784495db5a18f60ab86fbda7bd8386779ae557e61b749eef70b7e0398cfe8701238517edfb9d7d29da7f5d3fd3419a436031f8f9b9', true, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-74ff-baf1-9bc0739b9357', 'hooks', '\x750e03e800d140e17aab8e62b06f77e7061fd78221d13d188f8688425c0b5c34', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001227, 'jcs-1', '\x78c967b9a110ce958231cd32135a59bebe2fecabfb6bb4315cdae5233c6409a4', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs8ISBilV6zrDYIL9sTpnKMgqpsgNNRhKMtpY8hI0BZZW3dudufkVIg7uMQfBfW+Fs6oVVIfL4soZGrzLCiZLK/2/gQWxKoPR2HY0vmLmv84fHIjXsdXE+bUH/KWwSQq6XhSn+jzEbnvgAtuJmUlgsRqPPO2Sg0dDHopG75p1VGTQb+Fw==', '\x804c50319c16f15f80000000006b3c21200de1033f4ef4ef6dc4252c0b892acfd4ce392201b611630b75ff28e714c72483186a1f6d6d301314dfafd0cb3a10984cdb3d86fcfaf564eab290022db4ff5a3c78803301f0998a0f1f14274a2dfcc0c40d1bb1f1d27fc5cdcf23d5818054bda7291415c4e281eaaab5a02e33583bcf2cd3a5afb512bb185464adf8c19973e7f802fbc7f3b654ef018c2718aa865d1534', false, NULL);
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7d7f-a3a4-0a966340233e', 'orders', '\x370e0297190b6ec2cd227e6adc53ee8dc5814d525d6186e81eec4e0cbe0106ac', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001241, 'jcs-1', '\x7e79285f29d909c219ceeea8c5558ece4744ca37bf8b5ad50b5846dec97b600f', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGs8ISAK07XNDUzK9Nz3P50PPMAQdMQxvFuAWp+6yqk/mJRrby4flASMVVfGM4a9OYV3kcBD2VuUv3Wl+0nfxf18ENSCm9BbGh8YElDjqszi99xOJdMu8DtXJZJM6FS5fsWM/kQt5NYTVodg/TVXfWT/ATeupgWD73iQvYNgIzKwaB4GDIqNxpPoLtUiGmhakf4V5wPz8vzgSPVODUS9OZm3wPLw/XNK6w4w4UAtcAm9AHs/BnBInefBnE+Mwbuw5AujMknjGeQMkKORLcL5v6ZnXAf+', '\x804c50319c16f15f80000000006b3c2120cd5b62bce064964971467d1fcfabd6c3921b27bf6c63721b4736418c9e84708c5aedbeccaac5e87b490feac0f1c9fcd8fe230b3c816811032854a43673e06d25b5b26ecf9166b1dd1e4839427579d4eb81df05ecea30757b0dd9bb55de227753', false, NULL);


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2027-01-04 22:45:50.964086+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2027-01-04 22:45:50.964086+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7e23-a1cb-5e8fa6e112e7', 1797508800000604, 1797508860000597, NULL, 0, NULL, NULL, 'alert', 'alerts', '7f6e9ebea895/01a283df-9e00-7a7e-b7a1-ddb7b26ef9f8', 'unsupported_type', '\x804c50319c16f15f80000000006b3c2120a578ab364534a1a0676a607a104f53cfb81055b3c9998533d59feee2cf01746e5434327139c24faf3fec028ce7951357d166ff5cb2415b1d932789fc6ed6a886537ed738b75f4145ab6037f0b110dcf519e481640bdb6d2d372d10e1fe9268d4604fc692c02567e08e0300026802814cbe6662cc8accaa29168c87bb6e6d3ac0702ad669f5d92315b1ad568bbf2cbb0676257c4fc6643ae4924971319225372638c1fd71be6ac71de89f4f5dac099a8f29035ef2f30ee2aea8af2f069ff3a2a24376cc32863485bbf9d539b73bb302a90f7bae46746e41ebbb8bb45090838a6d96b6bb0793f1189f143eaaffd2ce64c3358e526cd6d1d6813dcb4ae2d374954f', NULL, 'c946cfc0650777d', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000597, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7e93-b662-1fba18999ecf', 1797508800000634, 1797508860000627, NULL, 0, NULL, NULL, 'alert', 'alerts', 'ac0512ca44ca/01a283df-9e00-7f92-96b0-e51fe71b7c69', 'conflict', '\x804c50319c16f15f80000000006b3c212046e519c67573e6b1fa1cd314c9e913761b085afb62d5181fd45238b4936294048c14964d57383dce8eb4bfa901a517472c7ac033bdf1758e845c94236fb9af0211246db6180f069552f379ffcc590d839c61bb70a571eb32eb32f7b8d279f38a3eb42e6c24af60f0762d67ca429c68c1e360ee9b61772157e42a874183d41a93f6f44972db2c2f7b7d590ad9ffc5f2c73f2f6b516d963ecea3dea5a2ce76683fea7993f8ccb6cb38402b7c9c07b41bbf8eba3171bb7b13f42a2fd96f6d8d3e1235ffe6877c5c5174ebae2fe22297e4305990c663c298e7aa1f73ecc76d12595a871e35be77c11308459860c20d9d5cc3c7d3013a3e3396e06b68aafb457ff3bb', NULL, '61868348753c83b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000627, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7783-85da-95aea39fa7b8', 1797508800000673, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000673, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7de7-9119-1dbd5e3d09e5', 1797508800000666, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272223, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7f64-82eb-7aa8d4f55c82', 1797508800000659, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000761, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7132-b186-288f621d1a19', 1797508800000777, 1797508860000770, NULL, 0, NULL, NULL, 'alert', 'alerts', '359db996f9af/01a283df-9e00-79e4-b851-3188a6ce146a', 'unknown_outcome', '\x804c50319c16f15f80000000006b3c2120ccfa730cdedee1d53e4443d9c46beb9d03e64b4b9a1ce6a6b1312264683604052de612c4d60a78c8cce16efb19e91c12eb2bb42a300dc91f73b6a263ab697ebb3f27db71a3aad7b394fe25592d03efa357663689bc820e67c0e7a94a5b014b9ad644e842ca6f8c1242bfa208428d7ff7f7b6d5228b17ec06d909863db47c0e2647e0f1d1c039ec9b4bb3068604040c18dee7dd76b57d848f3e88f4e337c8f9d83b3e315bb00b3c76aea3317ed5412df83cfc5937b3f138b9c2d79f044bca7beeef063300247ff25b455320fc9d5acf81dc6b5dcecc27de2d33d0b752260030adefb669028b1e3366c7394718a3574d44093a9921cc0749e9cad874c9e5da859d', NULL, '6b193e05019c0b2', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000770, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-72e0-b364-24e31ac4c695', 1797508800000852, 1797508860000845, NULL, 0, NULL, NULL, 'alert', 'alerts', '207d334d84c2/01a283df-9e00-7c4c-b9c7-1b83a15eeed1', 'rejected', '\x804c50319c16f15f80000000006b3c2120630f62e9d009ff21c85d6d18cd8ad8b8fd517a752c7bb7ebdff9e557a501e0ce1b8d9def781f2488ad213aa40b496b5e63ae24d874d6faacaebc54935f6dfe8719a7f4711510cbbc3f6e96024b77fe7bc7a89f5746b02e90c0076ce99515dee27788044ac4b1e304c7c2857f7e6f7d2a252e1f6a39663f4631991216baa8cd7cb0ec243d223fa542a6bd5f59d5d277b809b879dcca878d156947c49e67aa6d69cd34ef9142ca62605a3e47005457152fc8d2e6cbff65f9a71e68c834f3ae8d522d6b2611666f7f219056242cf2da543460138f6fa1da5b158d68dca462c872e45f1d7090c5d889ade779a5bed2708188', NULL, '56b62c795a0dd8b', NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508860000845, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-71c6-9671-86c25f11dafc', 1797508800000651, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659964, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7ccf-b83b-0eb97ec78f1a', 1797508800000655, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500770, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7101-8ef8-5df6a184d4d2', 1797508800001150, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b3c21200cf935749cc3f4d4f59da1a14faa76dff4c16d9caec2ef3ae9b6dfa6ad4a1ee5853e7add49effd3f8307daa3782369b6bcd89be6f88bc397193ae01db0cbefd09d337cbcc382ef917f636ea7669dd25d728a1cf2d11d6b3c707958e510e49b7a47b9ebcbbede78b98e8d53ae8682682f0cae7b7e461ea729bc43c0c8f56112d6', '\x900ca8c6b7ad44439792496f1c680e7fbf78ad9150c2dce5b176a6321e82f747', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612907, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGs8ISDKql2nSvzfyaxD/FSO+TH+s6bfbHVF/Q60pwfcu73FblCN3dxYUDChewfRLRt7PnCrcEo8hVsqAU9A80rxlzRhA6JWwe57/T5I3PT3y5al635ookPQkY1766BddW1fQn8=', 'pack, in shop.py line 105', NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7eb3-b073-9b98a448ec51', 1797508800001229, NULL, NULL, 0, 1797508800001229, '01a283df-9e01-74ff-baf1-9bc0739b9357', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-74ff-baf1-9bc0739b9357', 'order.shipped', NULL, NULL, NULL, 'd3db8fdc28c6c9b9', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001229, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7ac1-9926-a48be749aba7', 1797508800001243, NULL, NULL, 0, NULL, '01a283df-9e01-7d7f-a3a4-0a966340233e', 'handler', 'orders.returned/order.returned', '01a283df-9e01-7d7f-a3a4-0a966340233e', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001243, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7e67-8212-81f508d27976', 1797508800001262, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b3c212036c523b0206a0b9500a0df0d1776673095895d8b0d63072fbcf0e6dbf3e3b0d8e63e764ce2ae533c5cf75c19e970b16b165fad83f7cd2c9de5953c37d250402f282ebba2724a265151da2018c171cb27abf605533c12f663dea302a2e2788b8d1699d01cd1bd720e64c2fc9cf764bda94c6a2d9a651eb3ac76010abb649db8c3', '\x9693402fc1f7772408ad0b5947cfdd8b7fb94de9a6ec7abd2b8ab370e1f5420e', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001262, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7f95-9b5d-86d5df18d6a9', 1797508800001266, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001266, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7630-93b1-f03435d0c73a', 1797508800001270, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001270, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-738f-a977-2b66cd0ca5cf', 1797508800001279, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e017e5da6c88ac0920e72d8acme', NULL, '\x804c50319c16f15f80000000006b3c2120e3af407b2994f4701a2cd477482616092bf1e039334f17063fc7f0a6361cd5597ecd67afa17b3dec62190ecc80395d7ea123b86a9e47f1c2f5720f1e87580967539e95b75f155d1f2b25e717cf4d2d09a8609a7435d9982186b4e1d89598d3e7', NULL, NULL, '0f27ac43f9b49d2e5223597c7250a8dc3269f747fedd90f7f6f4ce22fe26d1d1', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001279, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7642-918e-1d6040f48588', 1797508800001284, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0179bd83fe6faf944512f1acme', NULL, '\x804c50319c16f15f80000000006b3c21205cc59615f33634fb7365fe0df59619bbd2590abf02abdb4ababfd3a18d4556c2e3c077ab6cff959ddcce89833f5d79809650bced3726a388a3b4cec68710add7b82a33754e174b02384c47d0fa3c4a92653e75347d636d5d2b50a517832eeb6a', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001284, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-75f5-9ac9-4ca9749b059a', 1797508800001289, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e017153bf2ee3ebb68096e9acme', NULL, '\x804c50319c16f15f80000000006b3c21204ede3c9e1c3741115a7eecfba741e58fbd97f99310c84b7b4321f811daa3b565f704324da82344c194c611d406540febce04c128038f2e88efd52435fa952d57bed9668dd491a00d3909e201b2dcf4f8876e7beb1412636a87fe8b95c7a5d342', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001289, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7452-88d4-b4f182c59b02', 1797508800001295, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-7ec1-80a3-d62c4e4d9d77', 'stock.changed', '\x804c50319c16f15f80000000006b3c21203799628e28c6dc2f68bcc4aae5624c38316735f9374352ab5c75dae8b27d3c70549a154cdfcb8852c65685bceca87ecf47a49fcfe68b7e56b66943d2a0e15692e54a2ebf9505694788c2201f64c543475febb91da8d1d18497fa1a5820d45789', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001295, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7400-b487-338e786d19bc', 1797508800001303, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-79c8-a5ff-4101eabbc6d5', 'stock.changed', '\x804c50319c16f15f80000000006b3c21201ed592c670cc0e91c7f8e60a10f61ca25761a579293399658b3151188d7ede940c5aac2dd469fda56dff00370be583707e8401a5a4425dbd5895e518c6e93fd9426bcfca9a91c8c5d0b7dac2ed367470d64e13d714fa895f967b1e21882d39fd', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001303, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, true, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7882-8f24-aa8bd673401b', 1797508800001307, 1797530400001307, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b3c21202fe8bd6221eee6906acc5c81b592d232605a2e24c1e9b4a11c8285e7cc464b858dde6bae37f905eaa2500c8e53ce4657604cb213eb8332b9a8d17e6af301d19a8fc6d0c57b84c3d2e81e09cf03dd89164ff9ef436b960187d52fff42890356a6d16b68cc593c4efdac1a15ae4096b51140b4ce3489db956721f9dfe08e5b36cf', '\x5f1f981f7fc61edf57c55aa2692ba6d5625d3cc9c7642748c1a8a3d038cb9683', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001307, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-75b8-b379-3014051b3e97', 1797508800001322, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001322, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7fa5-9976-98f8ee0d6bff', 1797508800001342, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001342, NULL, 1, 0, 1797508810001351, '01a283df-9e01-7731-a423-d0948d67fa30', 'vm/21830/bd45ae', NULL, NULL, NULL, NULL, false, 0, 0, NULL, NULL, NULL);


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


