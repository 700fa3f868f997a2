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
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
#variable_conflict use_column
DECLARE
  this_queue text := '';
  this_name text := '';
  request jsonb;
  wanted bigint;
  held bigint;
  taken bigint;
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
BEGIN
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
        SELECT q.task_id, q.ready_at FROM landed.landed_tasks q
        WHERE q.queue = this_queue AND q.function = this_name
          AND q.tenant >= this_tenant AND (q.tenant, q.ready_at) <= (this_tenant, now_us)
          AND (q.lease_until IS NULL OR q.lease_until < now_us) AND q.run_lock IS NULL
        AND (q.order_key IS NULL OR (q.order_seq > (
          SELECT head.order_seq FROM landed.landed_tasks head
          WHERE head.order_key = q.order_key AND head.order_domain = q.order_domain AND head.queue = q.queue
          ORDER BY head.order_seq LIMIT 1
        )) IS NOT TRUE)
        ORDER BY q.tenant, q.ready_at LIMIT (wanted + turns - turn) / turns FOR UPDATE OF q SKIP LOCKED
      LOOP
        taken := taken + 1;
        ids := ids || due.task_id;
        queues := queues || this_queue;
        ranks := ranks || next_rank;
        times := times || due.ready_at;
        next_rank := next_rank + turns;
      END LOOP;
    END LOOP;
    -- The oldest tasks fill the rest, and rank behind the tenants' shares.
    held := held + least(turns, 1) * (wanted - taken);
    -- This also skips a task whose transaction is still open although its lease has expired.
    FOR due IN
      SELECT q.task_id, q.ready_at FROM landed.landed_tasks q
      WHERE q.queue = this_queue AND q.function = this_name AND q.ready_at <= now_us
        AND (q.lease_until IS NULL OR q.lease_until < now_us) AND q.run_lock IS NULL
        AND (q.order_key IS NULL OR (q.order_seq > (
          SELECT head.order_seq FROM landed.landed_tasks head
          WHERE head.order_key = q.order_key AND head.order_domain = q.order_domain AND head.queue = q.queue
          ORDER BY head.order_seq LIMIT 1
        )) IS NOT TRUE) AND (tenants IS NULL OR (q.task_id = ANY (ids)) IS NOT TRUE)
      ORDER BY q.ready_at LIMIT wanted - taken FOR UPDATE OF q SKIP LOCKED
    LOOP
      taken := taken + 1;
      ids := ids || due.task_id;
      queues := queues || this_queue;
      ranks := ranks || (held + taken);
      times := times || due.ready_at;
    END LOOP;
    IF taken < wanted THEN
      next_us := least(next_us, (
        SELECT q.ready_at FROM landed.landed_tasks q
        WHERE q.queue = this_queue AND q.function = this_name AND q.ready_at > now_us
        ORDER BY q.ready_at LIMIT 1
      ));
    END IF;
  END LOOP;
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
    -- A row without a task_id carries the time until the next task is due.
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

INSERT INTO landed.landed_alerts VALUES ('unsupported_type/installation/7f6e9ebea895', 'warning', 1797508800000590, 1797508800000590, 1);
INSERT INTO landed.landed_alerts VALUES ('unknown_outcome/installation/359db996f9af', 'warning', 1797508800000726, 1797508800000726, 1);
INSERT INTO landed.landed_alerts VALUES ('rejected/installation/207d334d84c2', 'warning', 1797508800000796, 1797508800000796, 1);


--
-- Data for Name: landed_attempts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-72e2-91f0-c161e37a32bc', 1, 1797508800000247, 1797508800000251, 'vm/14974', 'success', NULL, '201', '\x3d5d1276312386f770bd809f03977721cb9a4d73d2cd8030a5788e654c063ed3', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7e11-b352-02ed4992ff8a', 1, 1797508800000287, 1797508800000291, 'vm/14974', 'success', NULL, '201', '\xd34fcf72b3068c8ce2622835d62bfa43414055e70002560efd432e240d37b9f5', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-77c2-839a-7cc7f9897906', 1, 1797508800000662, 1797508800000666, 'vm/14974', 'rejected', NULL, '402', '\x0323473e6f5ea37df04cf30a7a371dc2c9c20d387ed62ac56896451919e57e45', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7075-a383-37f724e9b458', 1, 1797508800000682, 1797508800000686, 'vm/14974', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7f37-8069-465d1b123042', 1, 1797508800000713, 1797508800000717, 'vm/14974', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGsz5rvflqkFYQiJwge/05y6MFjxRXd20T3Q7IBIJCAUsvWwiYvCKz9x9WnnoSj3cORR2tequpyIx1RI3S5nd7Z3LW7w4eRyKmEeLNYD0qXIUi5Z3g==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGsz5rukE67QytfcM0Nw2jruZ7XWkzVpijpbwLGQ1RUelPtiFopP8szZd9QL2QksxdrP8cEIdthqVMc/Ev9ENNRFlefWOwKMQq/oca01F0EQeNHmWtyqyZ5GBXJSLHl0rehUJUdJFlQaDaXaDDPJIBuhDa7EtVpmiiH2odwJlO6p4tJ3Fw==', 'LP1~gExQMZwW8V+AAAAAAGsz5rvtGMtds7s+UTFXm2CG/1oPIq1w+53iDmJBZqAIKrCWxollcuusHgHhP7g33fxZrOf4/wloK6O2lQ9Ztukgp99nN7t9k/lTxCKNlbA0Ivtb0E5/Hf/TNH8kvDG5+B2ooh1Svghx8d6ug6BikwVjasskTxaQtoCNL9xFMbVLo1nRJj42bwxjxbtnxU9TvnXt9xzNmqGO2JESCvRti7+gu/8TsdPATqR/bL0f68OTOBGFjVU4u4ImgR9AlwHAc9C/NCl/SIYk36P8Kd03Ggkf0kQuWbLODAv81BlpL06NRFRzKLfVg4oroml69WDV2gnji6ygR4mNXItAgqiyuLZARb5K9gsc+hFO9ZjOkvb1vGB9bSgRgS1VsD0DwoF7J0W7lm+1zea0d1x5uoUc9eUJmODEt9neXNoPmW+3KzXYMAkDSwlqQqJjxMKXxTpSPlcnrFOTcX7hzMmmcaT6PIqlRno0eBqPwywysbMentE86r3ZHTaz6GTLjIG3oplDB7dxvNEVK8tLUz4iKR3LAP8mE6VeeR1md048KMisxoiiGtWj8kvFaIS9WXmuPIIsYAnAmLTPneDVgKcylURlphyrlmcqtu/asbcwg92YOgxlyMQ9Q7eHLXy6yxQDdISu2zwwTkeBaqtH2/5QhVpQ/w56zgyANryDjh/g95/r8J0lQK6z4kmImMTL2/IkplpmpuuP+7VNNw1OCWYDexLAGlTyEmO/bR/FzTPwI1++M8++xAaUQ0pJYP+i2EMB09b4zqbkwZqrRY1Ghf5qHrt6w+NipM4upcgqFCeuYp8U2LMd1dc6u2jSKO6qm7ZAABFKBFFamtslbLV/S5DiysCx3owm/2YHkljVGwJzz9qfeJeMWPtAAUQEX9KfCRs1a/j4lFfYy/xRQ9dpskGXJii1nMMlCCxUfaSOdkWYXFyLQBm1crVQ4VqXmtN2ugStUjIeJhUPjKl6plnY7ElTYZViEoEyOBji3F3fTyhs9TWOY2h9EmoARAmXDArYKoyjNpHGzucMDxEpCDP8GTbrTzH4Kwr/Rqcn2ytYe0DOJ07ihOvWA4zR60ATaijDU13LuzMZhNf7eFo7UgJjnADn4T2HgajlykX5biDbo6vdcczrBa+PQxzDN8IBWucSE0uZQ3DthuaL/WiotzqJrCHXs85S3+K1gZNXvXSVpR9i/2/9XwnNUG8bpTfHJAwfBKMOQ2UF4fUUE06s/aYLXWcC88XnpAm2/Fkx0ULF10+rqJoxSgrn3oHb982vT7Ph5CaJPxab45M9kgJntRjzy6qqtkMtsOtqoSBJ1uIXwKu7LvRQZbfWAowCV112Qb4X5QnlBLEKE6vxwauDur4BMl4K6VXa3BcA8r9eYQVVAP7tsuWa3Raue2pn71VU5xjVCG1/+eLBv18vBNjRHslKHXdMTqDjcM0z1ZXzYQQzvVUxWNukPSUrZlqHGOLZ++0OsA2/vVew6Veo9GFZSC9sfASlYBrQgtuENOY+DXmVXfRdUhQQLzHixvzVJSHhHfgFRc+c7xe50ZGcMYsXBAIPTLrDFKYEQNQC4jCsUm5TCKR03083Uf5TaHrcaXrIdvAtq9c60k0T40Y26jL3gXX26B4g6zC6ZWnw0kJ6ITQIumJRVHi85izTPhPtg9xfULoa7mybYKka+b7GnhMBhatyU4psUx2ipFEikEQhIItB4Kiy8E8ZsHfWD7xZiL/eKLKwpIz4HrX/RV/PyrD2e4Sr7wa+fgsDBB5JfqeRdG2a65xjMfkHQPn3P9jmunPU8YaqOsEC2MwHL9E251UcKa2maCIFNgCO7hkMiKYv1dgHmK33i0OagOv8f83ALNqKvpflGyq6RIYXiSQizgq7RSx3XUllCwFDdW7GvCRY', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-77f7-9d7b-43c8af9bee17', 1, 1797508800000788, 1797508800000792, 'vm/14974', 'rejected', NULL, '404', '\x0323473e6f5ea37df04cf30a7a371dc2c9c20d387ed62ac56896451919e57e45', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7b39-81e0-7d8a291c8390', 1, 1797508800000882, 1797508800000886, 'vm/14974', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGsz5rvbGRCO/ixoYiwP+vHvmyq09JBqprEGk3IWPWd36CfHjIphOWDIpg5lsYgMp5coRKc4wqzyePxHdZuaVG32sffZZnvSINEd1+bsLaTEoYr9Cw==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGsz5rtYzypeqeWd5TMC5C/7E/Mo/jox2XweJbgOBfjKQyFIUI1m0IVhIBmlOgEBW+A4n2ptYu0FOEcGQ5JdRTOsPgxqDhk8syVg+IQVf1UliLQKphlHrgrdY5ytFrqTNf6w5msILdB5mLKx2p4alw5t2H/3zEQZLlwYjj5f5tuBYcpQGw==', 'LP1~gExQMZwW8V+AAAAAAGsz5ruDqwf5nePyDDd9uRbxRL2Z0MJ7cPYkSb2Nd3slhb93ArrNVAGMxpxini1hchDl7bUGpDkSwYwbeR++839Ub+U8hH2+PWXhhHgg24Oqo6PxjKT8hhZ169l8RFWfMjX0vsPG/3/HaGSacmhODk7KZdrmPZQrHZoyfzy4wHEwMpqFz5ltoj6ir3pdTldOEPmHGQ++cXP0YT3X04DQGcV4/QXSOVibpMdyTK9uf6BlCf5V7Jezi9BgEvny8HHer1cvgHWHrrtAethTrh8AAtNF26fflCMM8bK78DB/jZF/mfsPB3mA3NkpfRL9SJznVBmy+6Fpslbe05dioW7ookm9oGga39Q1V4rO62Y50HjnZWhZLoqckEj9tzRiCb/D03KoiEXQ1iQRXX5hrkbzJilxzeeCB9TZqtSndVFp2WCeaz9xo6QMjneGzbUCT2wmBBY6v/v90B8AGKJmg8ZNbU4hlFlpBg0gtK3opfhG5tZ4eatXnB4hM1qo9znUY18KpfOHY+RYRZp7SSEWnS0/iNWU973WPJV6ufyUM9hC8HqFJL4M8vs5JK5GEuVgEf5+bRw+JaI6n+0iBUaFdCaVUrZwYFPIsRFlyAht8eaq/tRHMknG3bnzuXot3ofpEwM4GQ8+KdfGRgXKMtaQO+rGXRqCOQUF0aOq+qhmgK3Yy1IdOHy1FE3nCzlJIJmZVM9MzeqL6GDqN3aBErRbxdsG32CEEsQyb9MpMd6L8nmSXSPYRIgkwZ1Uxz9UWfj0xO7xll48gCcegdsGiUkmsSJ3J6VnkDg23d+3k6JXQocEJZ030xQVQxkNy/AfmLH1ylf/9/M7gOcCJONI6cqjF38d6OnWQv3ZcMb8AlFEaYHkyVAa+6qfN+8K0Kkuua13R106Tv/fbMpYRjFxRpE3lC3ElymdlDH0sacrgvqK7YPgwmCmQvIV2t93w4K0eNVYTruqZdl8soAuQTDqf5LvRzRaN4/DIPVEOKa5Zg+V6+9YR5UqVzv/zmRJqz888HpmloRuelkmD/CxqfkEMxukjQlCbm1vgvDAMBRJoHbUPeMDIZRfjpIUaFljSIW8mA4vfx0BxDE08NntJOBVQsN1vnsFibmM3aJ8h708vps8RUDCpPJaykGDXdSoC5U/cwBd6Wl6oSQOTDCjyCvCqUkNIJdVHV7/Sou5ZG8PBUm9W4GX7B84qKi1zoPdJ5DXuBNwGYZ9PmpuLgsTGq2OSECiosYsLml8K3ZC7MlXlehd4COeFLgKQZgbVKh/QPK2BC/Sb14a63lTX13622FgkF1hxF7k2EqDtEbQJjJ3W3DVNwcH7+5VPTm8GkDUIWbDej4GNXL0CDxcHv53H2nNECJ1kqDWUQ2ZhhO6dLeXTE/udA8sKURQZ8cjHuVsuRvPpu6xh2Uu3gskfmkggG/wO9hPXlUypTvxRa+//2tKZfsHcxYTMWCxpghaNKLSn87eMS/brKspS+lLJpvDZCWwN8lbsZuYJkaECxWV86OLKfl/eoSK5EFZEg0bOwHgEJvfIP7FTyEJlG7p1D95Wm6VYcyEK9PomDoDnMCsSCowm7ipvQ9j7ltpFIHvT5vNhWWjNlCMvtxuo6xpUZ06ZBFfITsCuDRx6UnGMT0GCfplQD1KSbpmCj9lN8Z5RMCVuftY7DnyC+xWue9gnF+lGxI0bw5WnvxLwxQEHDF0R1yL4Uwpcveu6KNiZ4PpIHvFfaGqTmLQZtckRCaCRkI6WMXg5r7myn7IngmW0T5plv3cuwZFn+N4gEsr0W4jkZ/7cLNaksEPcZNUXMBY2tZEaqWZKK3xleg7Gm8ppHwQpvVuaKrHB2VVnMnaFuXZf6SePm6bXUAPitRhrRYoEis1vl9fTlV2t0g1HBmQmNpB', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-75c7-9d07-aa04f1be7a76', 1, 1797508800000962, 1797508800000966, 'vm/14974', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7a84-bfca-a03483d98349', 1, 1797508800001118, 1797508800001125, 'vm/14974', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGsz5ruE2WDmolTWxcinafwxWuRiRaZf44bzXC6uiKmxGPl++DRvm1vJa/bjsJ66+ZODosww+cFri1J0vaHJBQ3xRS3CjhhT5TNeuGG7VwV5TJ16F9L339tdVm1iYgM+c6ua2nw=', 'LP1~gExQMZwW8V+AAAAAAGsz5rv1p/+v036m5WY0sIOVWrNJEfFcjnzxyICpl1cbxjoGqANS7HnRSX30vlbVj4IYxpcWjwrXwuB/euaZlNEbnvL+ZXWq4xfCP2kHtW8qn1N7Nqua0bM/nWjdnEzzySD2Wq2D2FZqJK7pi90EhXDNKUEAascsLjP1QkgAlN2NVaBCF2LizKGJU2BdGtAdE8cGobLg3rvQ9NQZEb6XYVZbFU1c9IHs8YFHp2M9sexnVR/v2hqsZD48EelfvrIaQLgMIdY=', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-74f3-9275-dcdd10311a1d', 1, 1797508800001301, NULL, 'vm/14974', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2c2bd-4981-722a-911c-32f741bcb92e', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798563514754717);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2c2bd-4983-7f1a-8b23-e471ab749551', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798563514755710);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2c2bd-4984-7885-a588-e69100bd34b8', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798563514756766);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-72e2-91f0-c161e37a32bc', 'local', '01a283df-9e00-772d-89b9-b64941ac7325', NULL, 1797508800000099, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7e11-b352-02ed4992ff8a', 'local', '01a283df-9e00-74cd-a69a-ef33d184132e', NULL, 1797508800000103, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-77c2-839a-7cc7f9897906', 'local', '01a283df-9e00-70a3-ae21-db25b80d69d3', NULL, 1797508800000601, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-77f7-9d7b-43c8af9bee17', 'local', '01a283df-9e00-7c22-aecf-861db2158e5d', NULL, 1797508800000605, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7b39-81e0-7d8a291c8390', 'local', '01a283df-9e00-75b3-b7c9-207051ce832d', NULL, 1797508800000609, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-75c7-9d07-aa04f1be7a76', 'local', '01a283df-9e00-78f3-bbf5-8cc5fe43a0aa', NULL, 1797508800000613, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7f37-8069-465d1b123042', 'local', '01a283df-9e00-7f0e-aa71-09c5d2ce10fd', NULL, 1797508800000617, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7075-a383-37f724e9b458', 'local', '01a283df-9e00-72a4-9b89-7f7d3e2b1cf1', NULL, 1797508800000624, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7490-8aba-9bbc79c45cc3', 'local', '01a283df-9e00-7b71-8582-a1b35b2d0876', NULL, 1797508800000631, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-774b-880a-f099e090ca26', 'local', '01a283df-9e01-7dc3-b1ae-05fa6e733cf7', NULL, 1797508800001212, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7891-9f3c-cbdcc84c13e2', 'local', '01a283df-9e01-7454-b07c-4dc7ac9bce0e', NULL, 1797508800001216, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7247-a617-f0ce1daab9df', 'local', '01a283df-9e01-7868-94dc-2868ba241ea0', NULL, 1797508800001268, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7f06-9cea-0f48eb4a8ff9', 'local', '01a283df-9e01-7e43-854f-39b14bf87713', NULL, 1797508800001272, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-74f3-9275-dcdd10311a1d', 'call', '01a283df-9e01-724e-aa65-9396c707daab', NULL, 1797508800001288, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-72e2-91f0-c161e37a32bc', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b33e6bbbab66b98218fcc7f81c1961c438e6d25b855ab4571c5fb71fda497dcd196efb1142bc2d01664dfb046010f11410681abf233e77f22028b432b4cb460db34a6a872f547eab2ce839879de1b0c66d4068b88cda7d5ddb330b0c0befefe6b16909f0bb872b0b8a31198931a2b04c432cab11d71e399ff4aa3e1c5e3a20ed32aa678', 'jcs-1', '\xc77f0f2aa2ef7c3b561cc6086488d4c0099b53306f5ccc257add9e6041072b9e', 'a136e81e-65ca-8e29-9866-8ca5fe02743f', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000247, 1797508800000247, 1797508800000247, 1797508830000247, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33e6bbfafae076c999791150a60318c04403584c3117cd7f7f54706884cbbcbdddd444f1d8ee2aa22027e2ec080f421cbdbd87aaf405f321a11c89a3c6301a5db86c749e8dc90abbd057177ec03e213fe5d1d42d5340faa2228317ec6e1fe063d01944', '\x3d5d1276312386f770bd809f03977721cb9a4d73d2cd8030a5788e654c063ed3', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000099, 1797508800000251, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7e11-b352-02ed4992ff8a', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b33e6bb60e17a0af8c226c3e9d201ee869864ff4d5ceca049f144f982e4fb755cf57ea62e1b3a775d78aba04356d5d35a0b22f29a1e6bd59091022f719453532466940af3762786c5cc4c081d0bfcf9467a1accd434c0b9221ee1db8ecc9222a5d651fe', 'jcs-1', '\xfcc1ee41a513223c6ba517820b3fa9686878cb0d1d20a0a861ae2cd9d4563074', '4d1b2a7b-4a25-8bfa-a2b3-cf78700cbfc7', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000287, 1797508800000287, 1797508800000287, 1797508830000287, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33e6bb8dd0b22637294519841a31bc616ecdc37590b51b017eace9a83b59d08ef350c04acd79e8a920f485bf928b130bf11b19bbdc443ee4cfe7e4686250f90ee673f770ac35d9a41efa7d1bc1d6d657800966c885452375d236ceabe6f5a10d342f37', '\xd34fcf72b3068c8ce2622835d62bfa43414055e70002560efd432e240d37b9f5', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000103, 1797508800000291, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-77c2-839a-7cc7f9897906', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b33e6bb6904a4d57a1ea51c76b4c88d2374bdcd7a424beff6d7e9fb1b48f258e76af99b0486909fac924776b4aacd4b17ac3d501ff45f5d27c5819ba1b1d6d9303ca5cfadb98435344eee4940ce36aac98d90c992ebf7651317058f6b8eaf4fe2cea8011a30e7b305e7a9eb3c58fa8f9cfc3795a26b89f473a1205e7f90c8449831e20c', 'jcs-1', '\x8a43f2c1e91947c4b5642933cacfd2462242673fd0451a13c7abd295699585ed', '3bb77e6f-90fb-8e88-9589-5dee02e8c6ec', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000662, 1797508800000662, 1797508800000662, 1797508830000662, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33e6bb573816eddbca8cdc4c911dee553b18bbf8ef05a31ad1b7466994e39de70a5d8f082c1681536831156d16f9f3ab21a3f4423ebdc7a405a6f02b2dc57b35dafb91aefb57727ea879516f830850bdef6d20', '\x0323473e6f5ea37df04cf30a7a371dc2c9c20d387ed62ac56896451919e57e45', NULL, 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000601, 1797508800000666, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-77f7-9d7b-43c8af9bee17', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b33e6bb5514ff82f7271aa1c576e5d12240e0ca3efde42578612267a61dafcd4b58d86d60ab88fec4f98bb7d86ef6d178dc7af20f019d2f0c584d029d0033e4a9426a638856e48e1272107b01afa9e21d601fad93facf9c42b7f6a858bc3081e174f5e33c7b36b575cf7f484e6cbaef6701da2781fe66428241a931d6e70b62d90cac8f', 'jcs-1', '\x61d90b87a3ab5b9e1913b6a1a9a32cefc85d110c3ed9797ee493cec40299262f', 'c6e97dbd-7516-84f2-ab98-c4e67fb2904c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000788, 1797508800000788, 1797508800000788, 1797508830000788, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33e6bbd61320a12d3e9726e61f67db63777f560553182e8d8de786494d185786c71f578a534345a0621974d23d3ee1a8f11571d8cb71b58bc8f0f590a20f88e39a913015848b6f35d8f09d9eef7fcbf1792429', '\x0323473e6f5ea37df04cf30a7a371dc2c9c20d387ed62ac56896451919e57e45', NULL, 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000605, 1797508800000792, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7b39-81e0-7d8a291c8390', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b33e6bb71061f4eb27bb0865f4d796a69d49b9e93c6ea6166af4294f8edf696860f4409770f8f10d1c5101ab10498f8d5fc93ea7046b468147915860ae9abdf2e549dd265d5f63a6c660a6fd720f79ca9fd0e2c082baf4e158af4c90ada17343f17a170de30a594d2f87ddc8faff486cdb0438df8bd40b1b0f392b02cb7370f4a56b24e', 'jcs-1', '\x78ab1b369666ebe6eb4185bc3090a482dd4e92884e7324e0a4ab836cb70cf1fd', 'b288716e-4f1c-847a-a910-3a2fd2247d7d', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\x33b7c1dff990c4298a7194531b3fc382693ba76c7d9b0e4de7310b74827edf56', 1797508800000882, 1797508800000882, 1797508800000882, 1797508830000882, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000609, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-75c7-9d07-aa04f1be7a76', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b33e6bb8c0098b28158635d3a619567dc8b54d91e0d189053f489942821f1554126c1b9ab35aa25888d7b2bf92987eb3fd94d6f998e4379baec7e96555723d7d41ca3aa3c669092fa1aea0016555b7ae5b6f2873daf050ca44fff8fcb11a6c13bb8a6da87ab2ec093bb6bc4d77168844e356c9da4b76d833169838512a8a65c1c812ea726eaabdd3b5e558683cbd23b1434894b', 'jcs-1', '\x2199dd2056fee448a84255687bbc193c81cd0e49225af993bbc3ab64aaf2c2fa', '412f3486-4625-8365-90f6-dea6b253284b', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000962, 1797508800000962, NULL, 1797508830000962, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000613, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7f37-8069-465d1b123042', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b33e6bbcc4d1585f0eab1582134bb0c61e0f5ae9dc709fa144ea71b8bb8ce023285273e2315ae31f91605ed32e8247dc86ffa4559925fd78ce2d38d820ee2ef9886a9d6e940a36de4c01da260ace6920f64d9a9ce532444edeab7fdf6264d1d36dde84e', 'jcs-1', '\x5abf3c9278c7d84f444e1586e907828215511f435d9b2c995f9ddae8a80ac039', 'b950fb10-ff6b-853f-acf4-5e5d249c287e', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000713, 1797508800000713, 1797508800000713, 1797508830000713, NULL, NULL, false, false, false, false, true, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000617, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-774b-880a-f099e090ca26', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b33e6bcb97ffebd54b357093496e3fa9590c1556a2f73740f28b476816dfafd93691c38b30f1ada28989ae4cbc98d66ce3fef9be1b6f2393adfdeaa97f9a122e6c5a19d0f65f6a0f13a578726e370a320282e55fb07831a7fb9d24a4a2023bdbb8c564b71a44fbdc327c601660ae200188c295c6e05def5ccc0e3255fbc5b00ed260146', 'jcs-1', '\x383bb18c5a3e1c961a76d0fc454abb4a19b4fb4d3c1fa080c802f35e73649a15', '41acf0ff-5236-83ae-ba1b-5fa31f611bdd', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001212, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7891-9f3c-cbdcc84c13e2', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b33e6bc1a41af50c6115e287b89d64d00eb147c9dcf76a68ee2a34304dc1de342f0ca262a766ec4af586a6245c36f424574862a54590e8f20c8589a58c48cb210486d4ce3348b3c4b388e75426aa79afcecd2b5e645fa846068a5366074b3c75d40d0a9', 'jcs-1', '\xe5dc02d16ee1bd7dd1aedcd8013c95eec43fdef61d0969b97f572f4bca4b27f8', '543335d8-c2e6-8995-8780-1c070a7c6d57', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001216, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7247-a617-f0ce1daab9df', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b33e6bcbb4797a35516146dead16a5bff2edbd4eeaa461c2805e99774b5762b3391d19f2f0f4a91df6229070d65cb907ceb09b56d562808f9551c463663a88693d15482073a6f83d6f06c2c449090c3c7414443d6c1f99edcfe0c2fa69cd7251f1a3c57fde764616aefece07bf54d6c421770ce7a92ef3beb407c418de3cea06af9e623', 'jcs-1', '\x632e78e05aecfd57e101ea75fdfdf1b2c1f615abf9e7f35083a0248ae17406f5', '5947bf70-7026-8f27-a5f4-686497a405b3', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001268, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001268, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7f06-9cea-0f48eb4a8ff9', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b33e6bc67314aa043c46646542117cc6f4eb9a5325ad19474083861c063b15633864ba62638cc9098dec2863ac4b127bbedcf837912361667e848b95da241333d549b299e9e83c66c7b47bdc95769cffa5cd6a792ea6fb2feff3c4991dc793b75b4b8aa621fa2e811819124a3dd329b3657b0ae49f9d590baf1a96458d2bc519e0b6e0fffa0aefff6ed2e6fa7efaa109b2287be', 'jcs-1', '\x2f598ffbbdfb272e71603dc9e78b50667c0234a03306671d80aaec50a26f1b88', 'dfe6ef1f-eac2-89ba-8bf2-3735e5b70f9e', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001272, 1797508800001279, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-74f3-9275-dcdd10311a1d', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b33e6bc83f553c57d45d8bd46349bcc65208422cce8e5e024a6556c3086bb5089209c7b8eb9a98b5e8d1a5c79aa845284fa3cfeec764f178ac8c063de03cf426e357600279523766a9926cf92b4922c6862de9105e2bf03a1bfb8590e9271ae73cfa749', 'jcs-1', '\x62a4717c6c870c6ec08a643a59625969204440144146af0b417c7452dac0648f', 'b99e958e-93b4-8e87-a342-04f023200b81', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001301, 1797508800001301, 1797508800001301, 1797508830001301, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001288, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7075-a383-37f724e9b458', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b33e6bb65033b020694098114cb43de6dd59f26c9d4f4671b94c78cfd5cd70188ca37e30dcb33a0d1c67c6023e8b8368f5241ea13a917349d78a9e33492dfb9655f46373ce850adb487065ec9ee29c65d89ad90ca20d809573045647ce5268379cdc45d', 'jcs-1', '\xc27dff813fec8bd1f79b82e29e226b2dbdaf9ff17766455531f506d37c5cf3eb', '98cd1d68-d7e8-8485-bed4-f252d5fab7bb', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000682, 1797508800000682, NULL, 1797508830000682, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000624, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7490-8aba-9bbc79c45cc3', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b33e6bb969fc04a35fe83810b830a792b759c4d26bccc2649f2d97c2b0827393c776edde612797965876cf4c17415b0fd078b155c79f143cf2ed8cc13d21ab405360d19fc10b9fe2bdd1f071a377fc19e56798585b4b72246008d55b4388dd6c15f6168', 'jcs-1', '\x4a245bfb6a910bad9ac019e2462efa9ffc9a25bd0d290ffe0428b300e30cf190', 'ee2bd0fb-fca3-8b1e-bee1-2c89b78d9e31', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000631, NULL, 0);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7b29-b959-da970b27a001', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b33e6bb64dac42eb8f3036f249bb11b68e18c03bb5d614ec95393eb80e773e56e02ae5935e41e16954d76914480939afdacba3d5011e424f71d168e77f423841f95f377f8f8e56213292f2a96368f85ed1c9159bbe2d78eb7ac97d7ef304454e7c4781d', '\x9e04ad4ff59f4721dc46e7664d022816b0a0f8ab263ef4de5977d4e9379e6ba1', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-756f-9b6b-fdc4bde9153b', 1797508800000060, NULL, NULL, 0, 1797508800000060, '01a283df-9e00-74bb-b655-5e6eaf21487e', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-74bb-b655-5e6eaf21487e', 'order.shipped', NULL, NULL, NULL, 'a37cb8ec1157c7ff', 'live', 'acme', 'done', 1797508800000163, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7792-b943-e529cd0d755d', 1797508800000074, NULL, NULL, 0, NULL, '01a283df-9e00-73f7-a547-aad1e573f477', 'handler', 'orders.returned/order.returned', '01a283df-9e00-73f7-a547-aad1e573f477', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000174, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7e30-b2e0-2acfa81a4047', 1797508800000094, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b33e6bbd82717b7e33c04b32cd63c9080e77e46d9d812a485c330f3277331a5fffc7ddceb107c533a6f48570bb1bed8a10146d6835ea2acc0529e6f95c29cf0d1e45f32c7b306d936ebf06feaa687c801f2e4e0ad4b51bf58c1aabf23ac30365f04688e55ebdd88803ee0e26c26b5ca736dc9c4e866b3b397203fe8c8c39d684db3cc2f', '\x494cc9d87491e488fd246f999a0c7416b215499564c28d2fa58c794c2fa33808', NULL, NULL, 'live', 'acme', 'done', 1797508800000185, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-710b-8d5e-cca69fb7c37d', 1797508800000112, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e00722bb7943491096bd3b7acme', NULL, '\x804c50319c16f15f80000000006b33e6bb56271bad91f1a1a3fa3df9410c17dc2abca2096943994b9f364b6de60c880a5d262c6f3ab76c643afd24cfa2d758a112ed352abfb182942884ba3cf50ab13fe62e1ad05201a7b2a384c03cdc30a6528c3e03245deb8d33f9632736f81ac5f8db', NULL, NULL, 'd4b98abd1629bb5c7e2aee8c73ce0b815a92b729c028221f0b0bb40074619c92', 'live', 'acme', 'done', 1797508800000196, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-708a-86cb-4e2759ae5fd9', 1797508800000122, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007267bb8b63f7e8616db7acme', NULL, '\x804c50319c16f15f80000000006b33e6bb65c0db33bb9088b79531289bc4d25e70620946bee960976393666f93521feba857322cad4b5fce8d2c1513a7d5f33e31b8d5ff153caa60bbfb1170e555ab0519e5b190f6a2ffd9f7219b764cce9b4718cfca77dd7588e803b703da5a14da66ae', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000215, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-76a2-9272-f9812c660d78', 1797508800000117, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0079dfa2bd10ddf910c96facme', NULL, '\x804c50319c16f15f80000000006b33e6bb5ac3080a974101082561759f68d08dad8bfbf84842e628f40b3de32797f5e591cae4c102912a4a53a58cc3c182e54403ad04e22c1d4c42b39a790c0a1b80d3ae9453a0ba98c119a3e6c0c306eea419d5fe577923ef455326d184beed45902a71', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000221, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7376-a6d3-e89c037d74b2', 1797508800000128, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-7b4c-a0f2-7531d7a6dc55', 'stock.changed', '\x804c50319c16f15f80000000006b33e6bb1bb3544af040429160e1be644803b0e2bd1fe9487b7af51c2a0dd37e8c70f1fc9909b5798160fff7c2e936edc972204a71956e31acdc8d49719f2ebee4c7088173a37e7b3aa2ea5858d66c14530020cb2aa7fa4cee433dfd07f1ff807145d642', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000237, NULL, 'null');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-71aa-b695-13c137d5bad4', 1797508800000253, NULL, NULL, 0, NULL, '01a283df-9e00-72e2-91f0-c161e37a32bc', 'done', 'charge.charged', '01a283df-9e00-72e2-91f0-c161e37a32bc', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000363, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7c7e-ba28-0c20291b821b', 1797508800000668, NULL, NULL, 0, NULL, '01a283df-9e00-77c2-839a-7cc7f9897906', 'done', 'charge.charged', '01a283df-9e00-77c2-839a-7cc7f9897906', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000763, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-7697-8596-f347e5ee89c7', 1797508800001257, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b33e6bce2ef6eb933b6047c43d0a0cb6b4e7fcc513e042f7061431ad77b9084351dd47d85edfc87e0ea2d3b05a8592e4593dc4f38a7cf53fbc514e0b7b217a6bb285ca8e9c3873f8610dfb618306c833b51db05da159ed0d9872f393acfe54aba0401f4bd26f272c79e7caa4bfb0b3f910709e30d7f19d393750ec8a5f595c60274376d260c1e8c5cad8f17e0a942a836863106', '\x3c6137236cefbdbfede2e341cd9154ddc4bff3a8defdad1cc35edfdf72c4f58f', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001262, 'LP1~gExQMZwW8V+AAAAAAGsz5rznP/bi7Q0aA7vu+22DicEBdnqSuxSXK/Ffve+5Id3ZFLTygeSQuaIGhFLDo0Emjt5/Jt1dz1dKbpVskiOGUCRmCKw4mjVR5NsBVsOUlmATX7ruGJykbs+plldiyln93fE=', NULL);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000028, 1798563515411533, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000038, 1798563515411572, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000085, 1798563515411579, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b33e6bb633ab953640f90615930bc6a9f02cb81e9740e78d7dc1a80a112caaca2375ee0646012a8633363354cb737d68932f57af311e78f5bb3668db3960789d3f9c912a694e779af7c086ff2a6b06d1bd25e8624a113839f654a9e66b063ed8d4bc502b5c31c67d64c646272b9d7685d812e51c624b5bd7badea04bd0605be18837d849bacf0f53bce83079efe716f1950e982', 1797508800000028, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b33e6bbacfcda33d1e5a8980192d21cee89f42116367de8f5a62c3b4006c43dcc471685c17c12d111ff37554293afa9f07e088c6f00ad54a09d7423821b96485b811f63aea4e5ffdc2b31f0faf2b539bfd0015eb557907a9e54bbc9a96f6bcfc792190c4e048fc0d03f50c2d81f44a5cd7d26497ac4b222a2acfa799f5836824449b5f3601b099091a1b4539915d7e600294a50', 1797508800000038, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b33e6bbd9625257ad6cf0cedda44e3954a556674c23400ae3dda273c604100011e13ec84a1bba2785b105f698a2e111131664f84d1cf0ec735211e03a7ea5eeb5c52ea8771f7a7b9ae7144c115b80f207fc40de29c7273a0f06e50c31d2d21151ae3f8148edf28460366d178d65fe3311f77461b2ba6ec21673a1cad97fa31f47efb9f233953926f9a6d1bc5652f920c3496f9f', 1797508800000085, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b33e6bb63a16e510575c07b7a925dcc324df656199c873d2c983f74c69a20ef7b0fe9d8898efc67435b568843440f8d7e5d49ab7aaedd22eafb344bd0b9a07325c0e8fb462b2481de3de9a5b120b64c604e2fc8af7dd0eda697873e19eb3da8ca52d0e1b12395dffad680f7455f698f4f883f996516cf32af2a47059a05143a249c11f8b7b45d4b911beaae408ca8825d12eb6c55467ea648f1b1f3c2c0ada6dc4d9f58653b83072aef27b6a84161cda1db059b06a1e177b0e05dcdaada6016c27e6c26509b4de4f93db2e687fc08c3dbb040cd', 1797508800000522, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000529, NULL, NULL, 1797508800000539, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGsz5rsQpkJSbz7iv7R2H10cJ3KTiPx90w7XIzrooh9vrFkkeeIJT77ZIRLyJdBiX6zNMc/Tql0v1A4w2wCvAt844raFXBYtwTOAAIm+ZNEL2xHPX5ts5K9ww3Q/DiZE7xdGZCg=', 'LP1~gExQMZwW8V+AAAAAAGsz5ruXcMz6CZyt6CX/XSz0sTWTRS9cabthHOe2WZ3sGkyiVQthmvWW5nTFdD0oGx3UDW4ahDnF1GV0woz6dLfrBeP39yOfORF+igyKIX8mZowZXw==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b33e6bb306d6203cba4c4fe8dc023e18be5257a21384f548a793b79c7f25d67b4eb254a4539488dfb769df90234e69515e1849d7936e293b479b0cd713a5bc04a9840d5258c099c66322375d26ac4f02bed1e106cf077bb524425b83db54466ed8bf412844048344d22eaac2a2fd4f731de2eb9', 1797508800000548, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000564, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b33e6bb3ebbd6494d3595b9edc5b13df09dbf227be221ff2a88917e64492e94a7c7cff8e0a75be0280e1a6f7a5fcf0385b8a231afa012294427c139bc7732df2a331028f77d6bca2a8dcb3310de30d1c07562f54d2204a402740ca4d5f9133cdbcadcca1296bd0527eba8630441b0871b4251b52699c2e5661eef42513710173a37a18f814c1e98bf7067849d7f0f1c507c2e76', 1797508800001142, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b33e6bc071ba0df07b4888617f68bfd18bd76b1069fffde2fab9440015ed88af787f08c2665a1a87b9e951dcf8094d86dd0b3cd9f954a1cf7e7fd6e88d1a9490d46e0201f3e50a6e921913c66d246999ec5afef939b304a4e14f6c261847be23118681dc9d977771b1016819e76eddb6b6fcb084a1dc33648f48a8509f3d3892eab076fa1493366f365d319c8d6a287c165b25f', 1797508800001152, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b33e6bc5fe8760a890e8b3c5c8aad6783959ed7f23477e57d302504e434254143275505447f26f9ff7368019f33409e45812e8f1ba958bf7c7f03a53c37b9415291d0bf2c750d82244a93e36c43e1c39e41e38ff4ead46ca8ccbbb8094c4e0169a6744177d01987f030874dad52c14b2bdf11bff7bd8f62cbb5a93dc5d33fd5cd2aaabbf4ca2abe50e09cc49bb2a9f72b38e1dd', 1797508800001199, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7c26-ab78-88e8c8526101', 'unsupported_type', 'receipt', '01a283df-9e00-71ff-859a-da48a765f752', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGsz5rupZT4QCxg/HtPi6RDKjCbwk17OqX5Arekpf1mqD2+JbtpXSt1KzNCCmYb1bAd6Gsd+gn27bmovf+pSG8hVRkcU5PU9cu5UKQ03EgYyaO/ViEeruRj/HbRug0InLvk+1zcLR5G2gR8PbdDpg4aFiPDI', 1797508800000589, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7082-be2b-0e57ff1b210f', 'unknown_outcome', 'effect', '01a283df-9e00-7f37-8069-465d1b123042', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGsz5rv5ze4tVM6k2HxF9RYifw0GPRNRl6ej5N1uCP1VbrocNStgh2xWWvLySYs/b78xqtz0x2wvD5VQVHfo8TSZbenDrE6G2gm5Z16dPFWVOT1klgLSqkTBalqOjBQDc+R4bzaaOq1/7nGKgExYKR7TVxDy', 1797508800000725, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-778f-9145-27df1e2e2a6c', 'rejected', 'effect', '01a283df-9e00-77f7-9d7b-43c8af9bee17', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGsz5rvZ7S3pnye99/SmtyaLGwr+ufFnzQtk8862ZNp6wrhwRzvVcD/hoAlLxW57gT2j3ErqBcFcb3kEMgd/suJVaVKJlO9/An+lOkMtktK3K5yyk7l3f+P9Vysrz67jdH8Yom1vTU+pnQlAeaDoKrzPrPxw7tmkkwtcpgVXmB5Z2hyR1g==', 1797508800000795, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1798563505.227530/17716","objects":"17582/17716","cluster":"7724771432714005127","timeline":"00000001"}', 0, 1798563514760793, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000094, '\xeae2252ce8a6fa7bee1099a805c80860', '\x75273763d01435c8', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x6a1de004c4148861a9e80815ceb1bead', '\x14f470c324474c54', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x746b899f2b4b88fc893fa1695d572f32', '\x6a5e7441af1cd697', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x861db532de867a659da860f743fabbd3', '\xb4b4daa9cc2a9748', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xbb5aabdfb6c228249e702fb57d4fede4', '\x015829f0bb41dd9e', 'accepted', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '6540a08b6cac002e78faadf0082ac3c9eb322ae32a6c120b1dad893925dd5cb9');
INSERT INTO landed.landed_meta VALUES ('digest_key', 'a378fb0c922b040ea09f9590184c8809eee5e57f7cd01d2ce2ccf401309a5652');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', '849924eb9c1696f158398bdbe034d8eb2b19534f17f1c02eaf1ab27935e03c10');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/201d3fd4b85a73bc9c4a1e4fa8c5e7d6', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000058');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000072');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000593');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2026-12-29 16:58:34.57921+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2026-12-29 16:58:34.57921+00');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-71ff-859a-da48a765f752', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGsz5rsegBIlV2MGIVuUaAw1uG+nYnS9KD2HIxq1sa33ForaOvejc3vVeYLXdntLAku0LLbT+VX8U3mmWYiMCrrIP2DRiVeEYs3h/EAUfaudu1MQNg+OqCOTski4I7aW7Lckujo=', 'installation', 1797508800000587, NULL, NULL, 'open', NULL, NULL, NULL);


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-74bb-b655-5e6eaf21487e', 'hooks', '\xfbc323e25329463e1ad0c1071a5af3de668de06f2c13809dce671eb882491cbf', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000058, 'jcs-1', '\x048618e5206cc7b8ba772928730d25006d463daee342b6d401e6e4a04a9b0fae', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000342, 0, 'LP1~gExQMZwW8V+AAAAAAGsz5rsbDvycObINP1Kyvm9XTzWXBbpEKriMdU/zjJVvqWK7b2b5YVaa8x9FCNQODxv8/BGTmDo6xxg5SL/IeRRDhlTuKNaMC9kjknV12mcerSrE/X2Wr3kNVTr4WAzYotoJ4gcCKyxNbJpcr604KWiePF60Idt+avJHtAz4jmocUwfOFQ==', '\x804c50319c16f15f80000000006b33e6bb4234ebe9b57aff7ed03d795b8a0a751aeae69b1dd548ce55255166da4eefb87cd2712aec068cb88058abe3f881de58c8daf670cd4c33c25743bbb9fde0c947026587d351678c0942cf4eccb6bf25f7c997b2d73794829dd1292158b3c67175165ded932ec3d8662a43609da0a58b058d59cbec9fdf18ee0990d76cc2f8cbad50c7aa847ef04b773b1b9a752da911ce94');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-73f7-a547-aad1e573f477', 'orders', '\xa631695fd090cd97a67864eb8e37add06c493d6667d2867ab966d82a1e6ba0e5', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000072, 'jcs-1', '\x51e51c9d7484d7ae7cd0c5c080fd481429293d8f4a9c3e85db05ffa42b4b4556', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000342, 0, 'LP1~gExQMZwW8V+AAAAAAGsz5ruBGRsFKHoJ9lbzeUbt0L7nvfW7idXragcR7upGoBzWSD07qjVUvWzPG4CcxctWhNO6s7ltjEiTrXD3wH9PD2AqBx+aaxZWUzTzGiRpyakuUAv9u3Di21zIJ6vXqVVTFJjUIHw4qHwLvcTA5Eaxdmb4+WIUFzoUSNPbwTGJZrqWcKCKu64+3OsF+0SosBmqERKuujNxH8elkEsfqibZK0i/7vM+Nx8jtuxHn04yEY/TiXbHExZ47wI9+rD4u7eMyknNOE8ceyJeTjMnnogwwVCb', '\x804c50319c16f15f80000000006b33e6bbfb8ded1b283633403cb56deee52c7d0c64324de52fea6b19a1d3628d817bbd282e8dfea2095d8c0d0ca661a623b66009b02ee47afebd4820bf9cfd300d1181c3ddb267ad7a1b9ab0716f80e43856f8311b6c763d613fe702d5c6b38857f606ab');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7b92-bd09-f33945b444eb', 'hooks', '\x1580b061559ebc4cbcccd67041d87418d9390607a11877b45a0d3e019ce6255d', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000574, 'jcs-1', '\xd3fbe74a079dc3d0916b4767641e7f3392393d5e57f812b9cc544e1869ecd21a', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000574, 0, 'LP1~gExQMZwW8V+AAAAAAGsz5rsLoYoiAiM8HGTbEN1sezu+X8Bs2f0W+g12eCNl+Ik/KS5G5a8mxtUdnAVOSE5RqTVLzu4gBvgz35n9m7XgW6HEY3uyGPyNDX1XEz785GuL5mOqLTSzzN26iENiVRrVAjtrQqs/Qtg5WXPESz+ik6rZwoX1TY8KnBiNX6e+UiShrw==', '\x804c50319c16f15f80000000006b33e6bb6085d0a79112fcd870b036cc316b2b53c26c696d6922301f704355b27cc2ba7c98124a2d562dbd9fa83d2c6fe7c27dd6dd31d8269612b803d11ec99bb5e0422aadde58e73d55056589e527d418ec1f1779657198e50db8d06a016f32a3cae92ccd0d83a5d7cdd7f560fdc49004ca00a47d385c6df2eedcae0bc51472723e1a4211af8097c52d3947634b30598089814f');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-71ff-859a-da48a765f752', 'hooks', '\xd6c401adf7033eab021be9fdb497a1c53f980b234042537c544c73891a2b1083', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000586, 'jcs-1', '\xc006c17da611dc960e5e0571a3212e25caa25fed6c8ececc244285af13e565b0', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGsz5rutbZgosn9BejsJyqnTGDgkg8AQhTepiYyLL9R/eDxWPEqy+NRj1KzM2+LYA33LXVQ2PKodIJr6iukU3+RGy5aVKTpLcIV7GOZzSkFsPkgfWshl3EP4KpBzbEyxbfcBnwGVpqEI9t9jQ65gwypZNMbUgdH25i+xZC1/LGRMWm8rw0WRMFZ/gLTlYbCVnf5J8d4=', '\x804c50319c16f15f80000000006b33e6bb49533a7e1b389d19e36a60887b25eab9cce6410b561e83513727ab762fee056b170dc8d7571cc7f6be69de70c702c6d9dd1303c73c08787347a08b9b81c289118862f25ba2b57c5f935b677fc4ef4b95790c650d89237aa7cb7c3f6d7672a021d06ff957b2c542034f7a15046d7d20f52748227a1b517b505959ae4b7e1e3f2230f20a682e2c96b382e559e118da1737599eb9aefc74a36c43f63e53c475e612');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7e2a-bb1f-366019f2bad4', 'hooks', '\x36903fb1b05d83469e08c15f2ded574203827412e66a75ae784e0b44acf9422a', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001172, 'jcs-1', '\x52a9878cdcf2517ccfc84dc44c38e318c8237177beb6c24a98530130a53e7f81', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGsz5rxqAzx3Rn8ed4xi1/5J/fzhZthFuf5SZ112Y/7Zhy/d5wfZKznpZD3c8rDYNLmZZkPUwLDpXcKU2cjWsohw1AiQkuqAYXtTwF7dG1OXzDNF6uYAznE8aqsIeFekAh3dH6OLu8evSVlpQfA53m40Xwq60f1gsuemL1C3c/pIZ6w8jw==', '\x804c50319c16f15f80000000006b33e6bc90b43fcd371cfeca30e615d0611963253f542ba8c3f87246fb1e0510d14af286b2cab839f0421232661ab8535c3ebbdca9731813070272f36b19be509090b294bd8d0e3bf0d9fb3fa9cf0516e6472269a4fb5d33dc3022802da3dd913ad2166c0fbd683d41bf61e48d11e88fae756430a9f4bfa75bb570ea5cbf966793a28ca793730543370d0442f8b9ff8262674a21');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7e0e-9399-3a1fb606160a', 'orders', '\x545dedb037061188e53353d93559d66572c7e001e81a7a44082ec8ed43b33a81', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001186, 'jcs-1', '\x159e703c250ba07a2e434b43177ac9b88d9cda953481e009cd9f006b350c4937', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGsz5ryfL/mp1tCFydiKKoVWyoC594nvJFwGQQfC9UqKshw6PWWfTF82MgsUWVRFZN41a2cxRRdDzqpe2cheV6kD8Xsfy7w6fCnunHrsYFCu/4lOhlA78kaIgERPDaSsko71NULnCJ2MofL4ZNY21blxEUzPgnxAc6a6IKhbLhy4XfRNZzO9Jar+l9Vsf4Cd2D5t2/2QSNT/lVagK0SLYeG1yZWuVBIccmq2EHAPUbSlNg3ECKBahgIAEZQZowjUd/vPZzTbSRW98tWwwenEQb52ex1n', '\x804c50319c16f15f80000000006b33e6bc4cb52eb1d828cca940b0e2c937ba309ff4bcaeaea49d16ae11b3657416c6beaff096896efb7b397d1c4675890a4e0a0581c6b424260de70ae5cfa9524e9a1fe474cf1ce0356680531d65e21fed74398205c5a3cfa5d654916dc4c19b26c2545e');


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2026-12-29 16:58:34.701281+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2026-12-29 16:58:34.713168+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-74f4-a3f3-46bb41e234ba', 1797508800000593, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'unsupported_type/installation/7f6e9ebea895/1/01a283df-9e00-7428-ad1c-6df3dd9b5f21', 'unsupported_type', '\x804c50319c16f15f80000000006b33e6bb8a3009050dae112d9281636ed5ae847edab85cf35064a983174a6fd8b6c38728aba99e8ae45faae336e42ca1dfbc2ac592da0426c6267748c4d010d715053227085aa34696087df2ecd703aa560a80b005545f25da6b1b3e12a94c07475a0eef1aea449003bba168a4b9a80a9f6926163d8ed765d94c985f75bbfaf2dd4aaa6c7d0807478746a08e49862dcccc7e146737bc12ce0a75e4e3f79cee514aab1678cf6165191fe97c803694a57810fc6c82f0b2b0efb80357948f0959a2f3b4dd169f644f68dbbce011b4ca0704d3f0cb973d448d2eaac29bd21524f111e48d307aedfa77a9c1e431c37a9b365cc0031d83', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000593, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7490-8aba-9bbc79c45cc3', 1797508800000631, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000631, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7075-a383-37f724e9b458', 1797508800000624, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272182, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7f37-8069-465d1b123042', 1797508800000617, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000719, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7355-ad5d-8538ffa6f169', 1797508800000729, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'unknown_outcome/installation/359db996f9af/1/01a283df-9e00-7070-822f-bf1540cdc11e', 'unknown_outcome', '\x804c50319c16f15f80000000006b33e6bb66ea9d624df0a41f7e49fedfeb0daa9e27848119c134b22589f2001bb3a3b95f7b8471863a6a471678cba73109f78294e258a6d10517932cfd21862622ae3da403ab41d856260503cc3e3378e2dd188f58b8c211b16c8186fea5614a8002b2998d390401ec820f2a97c5937438bdc91d7e4d2bd897321ee443d962400568520df394a6134b0c2d62077958bdefea48ef1f538fd92acc7b203364c1790555cfdb276711338bcaf83878dbdce59ced1ddde003e7f269b9e1ad9199891b67195af46e495d6be26fcb04f96d7dcdc6cc4802a9b61ad64548f8f0989af0793cca6337f945b15f178d9a67be550e37c9a32d61', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000729, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7111-8854-abf7c5f5c590', 1797508800000799, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'rejected/installation/207d334d84c2/1/01a283df-9e00-7ff7-a9b3-12bf4310e608', 'rejected', '\x804c50319c16f15f80000000006b33e6bb2c0d4928b1ed30ab59e19b5c37add44bd5cce37719d5326621509819ad0f5a11dfc2b90226ee0a4be0e96ef7c820d19b2d2cd67ada3df196ab4c98944ac660eb1ab0301976811634e6ff525f0602f345765f3d4ef0dd0f45e2386c10c9e923ea528a104e2881b8228fc3e84b83b9f61911d2871ebedef25c9d80fd0b6d4eb09bc390599824c56d45f9436a3619412d98b8c35f352e87168fd6a4d9ec9af7e33d270622a319176e79e5362f7905b7fce80a9935f9a2c6675a6c3914036d24e34836f8c6556b83a3a58b2a4ff2f6e082ca7649de92115216b3f5afe747765723f96e24dcde2be18ccdb5314ee48ccc64e4', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000799, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7b39-81e0-7d8a291c8390', 1797508800000609, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659911, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-75c7-9d07-aa04f1be7a76', 1797508800000613, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500717, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7a84-bfca-a03483d98349', 1797508800001096, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b33e6bb9f7e37fcb273ec0b354b999de2c9532fd08c587c073a40e16e28b5f93170f485782488ce0eac867a67fe19edeaa26036efe6eecb38ec9f11af953336083e691c56d3bb07d6d7fa6f02ae28ce45b600d99e55bc83bb7f6f4d462f35e8c3bd65a6a86e90c2aa707b90ed95266d6b4065c77de86375e64241ecad221a8e92961b28', '\x38f9284c927ad44d71c39206b45e212c41020ef404980b15a378c246d2a5b028', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612849, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGsz5rsfF6yoVKGbg6NZ7P9mz+60qo+pFSYCqWZupKQOhianSFHUe9GINDTcFg3GW2Rjoxazww3D/P1cdIrdg2s25isqvL3ByVjZop3rsbZll1rNSbvZUowjw/Kk8zrMd3km+Rg=', 'pack, in shop.py line 105', NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7f7a-a1cb-8925f87a793a', 1797508800001174, NULL, NULL, 0, 1797508800001174, '01a283df-9e01-7e2a-bb1f-366019f2bad4', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-7e2a-bb1f-366019f2bad4', 'order.shipped', NULL, NULL, NULL, '62a5a8c3ab6d0772', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001174, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7f5b-9fe1-10aaa6908024', 1797508800001188, NULL, NULL, 0, NULL, '01a283df-9e01-7e0e-9399-3a1fb606160a', 'handler', 'orders.returned/order.returned', '01a283df-9e01-7e0e-9399-3a1fb606160a', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001188, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7780-bd8c-2f7780123831', 1797508800001208, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b33e6bc15f3a2259a615ca8b664ed95841b1fcc59476bcd9ce2f037ceb408cf1a9a4edb89b48a6a21c0833b6b2e31bfa5efe0564d465f74c33522ad3006147f44059588a21c0cd62403de157d201871a268fb3e30a85266a9858cd5bc0e7db325ad91262f48eda7d7ac45ded0817da02d2b274772db62d4748cdc051dbe7ce6e7110c5e', '\xac4fc2892a8b944c6740e106e6b8dc680e30d72c47d759d73594047441071167', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001208, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-774b-880a-f099e090ca26', 1797508800001212, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001212, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7891-9f3c-cbdcc84c13e2', 1797508800001216, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001216, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7799-8941-9f039ad934e7', 1797508800001225, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e017bfc87f87c2f9ab22daaacme', NULL, '\x804c50319c16f15f80000000006b33e6bcf5f1fddbf9504569cf150b1caeb03286c632b8ade2bef91efaf1d9c74728130a91c4d55c25f85afd9dbed058c2625c13042b0568ebc3908406aded5c11129535a2587d5b58f99bb03a06ed6598270f4662f16a2888d24c79d4214bdda890cbde', NULL, NULL, '37feb9aeb5d8bc69e3a616f76f45aa0e6e990678dcfb677f52af1ed7a08f7823', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001225, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7eaf-a1f4-a5c209fd775e', 1797508800001230, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e0177ae83f130ae8bd4d763acme', NULL, '\x804c50319c16f15f80000000006b33e6bce9f2c47b46689c979ebfcfce5f806df766bb9c6a66dc5ab520eee8a557d8c834d199e96446289ecfcf21e97d7bc9f38da71cfd8cddb9d1f1e782a5c2735b065d4a1de21c0afa18393d55a7c14a96da331e68ed163c83b7c3f928dee11075712b', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001230, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7bc2-8b56-7b5ae79681a0', 1797508800001235, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e0177fdb0b387a61efd59adacme', NULL, '\x804c50319c16f15f80000000006b33e6bcf07391455c093408ff47643b1eec449321b04a6e0df551a1734ad4e6bdf8f426f7133260d06005a7f6b5aaa4c976ec5848b2996851d965aeac1be181d5ee6ee334ffc598e2cfb1eef8922ebdf1f75c0c2d97e34d5f38c23e6671a4bb33079401', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001235, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7b12-9486-93cd04df03b2', 1797508800001241, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-71cc-950a-7d14b032f5c9', 'stock.changed', '\x804c50319c16f15f80000000006b33e6bc94ba2b1f9ff944b0bff71ad2f8d1b1ead641d5d2a66f03fae58c54ddf23a6e38d430e76a7272aa190f3c9335878c9c6fbc248cb1af0966a0374ba16d26579aeb23f9520b8c45bf42894e2e27d4fe5c12b1ddc2ca184fcc9651cd06484c2a33f1', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001241, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7fd8-b444-66b3fe669fc1', 1797508800001249, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-7a43-b9e2-3da24c46aff2', 'stock.changed', '\x804c50319c16f15f80000000006b33e6bc239a65410c260eb79f63d3c3b51e0adaab776054735eccee730dbf605afa7f9d5ec0b6eb8d4926b165480cd33d11fef0c5adf4b118a96887f7b0de739074d44cb7f1b5fda1ea739f0d7b7a3d1d70ff85a63264144f0df4a4db468c903bc8ed3d', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001249, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-782b-9ec7-289c05eb207d', 1797508800001253, 1797530400001253, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b33e6bcb5c3f3effbc5c9b407d51e489bafd26ffbe5b1766b4f515e894a362403725e8226ddef70a47d911d90f645710d9092cf9ca57e92c8a9c1f7b201e06518f8946752c794ad869ad558489b3d0284510141db349f215e461429c185a89fead89049674abcbb5b1e67c16535fa4e78085e74855c907a4ec67652547ce04e5b248680', '\xd083d5fdc60fb8a3cd510a1d049afe56c613740ad28c17e033b8defd3972bba1', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001253, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7247-a617-f0ce1daab9df', 1797508800001268, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001268, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-74f3-9275-dcdd10311a1d', 1797508800001288, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001288, NULL, 1, 0, 1797508810001297, '01a283df-9e01-75f4-ad15-fa1303fd8778', 'vm/14974', NULL, NULL, NULL, NULL);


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
-- Name: landed_tasks_due; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_due ON landed.landed_tasks USING btree (queue, function, ready_at);


--
-- Name: landed_tasks_failing; Type: INDEX; Schema: landed; Owner: -
--

CREATE INDEX landed_tasks_failing ON landed.landed_tasks USING btree (created_at) WHERE ((state = 'queued'::text) AND (last_error IS NOT NULL));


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
-- Name: landed_tasks landed_tasks_check_key; Type: TRIGGER; Schema: landed; Owner: -
--

CREATE TRIGGER landed_tasks_check_key AFTER INSERT ON landed.landed_tasks FOR EACH ROW WHEN (((new.arguments_digest IS NOT NULL) AND (current_setting('transaction_isolation'::text) <> 'read committed'::text))) EXECUTE FUNCTION landed.landed_check_key();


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
-- Name: FUNCTION landed_end(); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_end() FROM PUBLIC;


--
-- Name: FUNCTION landed_take_position(); Type: ACL; Schema: landed; Owner: -
--

REVOKE ALL ON FUNCTION landed.landed_take_position() FROM PUBLIC;


--
-- PostgreSQL database dump complete
--


