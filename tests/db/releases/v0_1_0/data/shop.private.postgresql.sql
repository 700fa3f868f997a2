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

INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7c1d-8b25-a1ff86e9aef8', 1, 1797508800000247, 1797508800000251, 'vm/11740', 'success', NULL, '201', '\xa15b4d9e4cfdbb011831860973d55542ca584d4186c0c0e7100c03ba8f8602e2', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7d06-a85b-069f33c0124a', 1, 1797508800000287, 1797508800000291, 'vm/11740', 'success', NULL, '201', '\x78e4107d94a7d781d5982a1836efdaca51dbd2b3a156c9977f98463c1a297eaa', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7a1c-9793-e8ebead8a764', 1, 1797508800000662, 1797508800000666, 'vm/11740', 'rejected', NULL, '402', '\xc50b32618604bc9683176d3faa33d519a8b38692d2b681dedccafff3acebc6cb', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7ad9-b22e-dff85aa379b9', 1, 1797508800000682, 1797508800000686, 'vm/11740', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7d7a-9831-2c26f63cbbfa', 1, 1797508800000713, 1797508800000717, 'vm/11740', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGszv8y3SUOCa3LiqIVR9okJ9UuRQkyBFgXjiXZdUeQjDIuqBKxUQfppma0wQFIWrHhRHauGj/uxrLXvw2aKqLRVF8Q3RRDQZYC2/xvM/34u2JW3ZA==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGszv8yCUPtsKzIwaMl0W/qhRMh8Fsj1oP8VNVW2jVUAVI972ZCsX+oJ5i9vbzDnz+9tyEI3tu45JpTU3PgoVUE7uLnHf6RCve3rs09C0Z1s9a6SkPGm3AmEYlHHmtfTyVR6dfFpNkPePvah3V+iAxxizu+sdD5ONvuydhG/bXxEaGjWTg==', 'LP1~gExQMZwW8V+AAAAAAGszv8wuLUJIKt4F/ZnG2OE6SqaeFE5vaBT1wv2rGwGdZa7KG7bwhMNYxJbjl8JBZgYFaZg29gzHT61Thyx9LRnGEvjjzKlGWM1AUap0ZZFl6Kg3mSb3tNqtSklpC55m4ocl117GnD96UDCjn2cBLeggtixeXj8yg2/vMaLS1WpEpkY0FfvK4j0s6MA+aU4A/zYHxwh0VkzdzzNzPtwkNTaIfsoqFlDUNd/2omJh07jx44JMNGKrh1EuyBj0WTlfWM0XqXTjzkoSOO6Xs+X6xNYRMvFhKfWHidfocv4OEemTeQhfpX5LAfVCsAJHHLTCnKlTa0Gy1wX1IEOgZMm58T6LlQi83woU8rn53k3n1hx1jNukkP715iClaKoQcGxl9nRQHUo1QvIdPidGZw1vwKwgAnmAitOAEGJt0zrAwpocyFOMYYxs7JmBTa9c1pLJvwbEAE38VS15RrwL8GTIJ+5XzMMV/rY5k2ovctqUoqy6gN7uT95myXzOjReFfHMXjYa2z3wBYVrFq84Vy7zj9v7Vj6rZqsuLQ++1cLnXHpJNcLSBLtlOYnbeC/RgvTaLmim6KYyB5U205a0Up3I+34B6hMwYy04pOzdEJvCiIeT+FjY30XuPsd8grIEV2/epVCklqrjK4xkRuo3ZH/8azEnUyVV17jSIy5VJF+82UEZWBPfYTTj0E85azql9/z1CcF1ialxaMcP+BkXKac0H0T2YyAs30AXBaUegncSNY+umADcj+yz9GqLN0kIkvKf57lkoVj3MQWqSKoq+0kgNZozVNdjVxE+SdY5QhwQx+hYGGVlYE6qpfsgLEaFsEIttM0aapIaKGICyAum/+ng6EsHAI370zN1XzBcVaZCjf+8XUj+ksq9xw6aBhJxfsJNKXuyIA4NynIVJYC1vokF2l/Rdk1uCKKzlbs9dtJa2CXd5xyDwVpQgmslqbfrKXqxPMcJgILAVIFg8++BZI1rq+HXr/8uVepZa88LpJgc/whH0o5qhOSINMBhrGa15VyxarITGwDkEa9CXnluq8TRx7jaPdhXSunCWmSSqoZNhgdb290wJJ96WkvidGibH2Y+GNydIy3+xIIfzO4NDkHaKv+ZHzq6LxSuwP4fcPTLgbZXIxHfghEThb/BK7VzFSe+jU+JYG4f3md+pZtzxz43WlLyQbS13HmICvRwrVK/ACRH9UItULy7mDZNc56qyT3ow6wGaz4H2qM2Sg7dHNTAWiZ/dh69+ru7iF927iUesNYeT1EdqpqJXsJjvtcD7HDrVfHOvlHFpbkgwHQc/WEvuguc4+OpY3TIXtzgPxU7oCmmX/xhZYbn6PQ1HO4RJ5sJU3C30hPRhVNSQPbr2AhZIbwzWrNn/1xxORTXHSO+skoGHE6hP3Rd5u/8YoJYRvTv0YYJ+5OsPqLDgCgCYujxiiB68LNuj0j0tFgFF9ixzrFFLvr+eGD+ZFTNpsI2fUfAqh1stvB1ZbO8O0cjYrQzkKkHGCpRkQ4+z2OAUdM1SHvu1apIZ3eOiDEDuGHCPCG6q/pXghyvuoDibeGTq2Y19jrJjeartA/aAWwzv5ZzJeCyboZSYzFzN/psKUDllxcayaI3tqpH2QYlaCMbiir91nUhqQ/d5asTUAMmqoY+9F5KLf3U6wfcwTWrV641v1Ee0deqVmalxS3RWp5h19OnRUnDnrLjQWaxZKJfrgc4c0endDVShmJN/wNbXG3PKsf4dwi1onIYyDBt6eIw1tIDMC0dokb8wlfEQDNjSkhBA2IxK6YfcMnFyNRbcx1r72V7SH2drhqLuWQfA4++Cc09mLQYSUkPSShC2+1OMLir9S1MUpwcPY3758m/h0LHB4UQEYw1l+fo=', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-7d94-bf79-80767e7649f3', 1, 1797508800000788, 1797508800000792, 'vm/11740', 'rejected', NULL, '404', '\xc50b32618604bc9683176d3faa33d519a8b38692d2b681dedccafff3acebc6cb', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-770c-b4cb-5973ec9db30f', 1, 1797508800000882, 1797508800000886, 'vm/11740', 'ambiguous', 'LP1~gExQMZwW8V+AAAAAAGszv8zFCiCMrUqTef1OoQUx/MvGehP44zX9Fecs+zbwtiGJHEPupbd75UadU8b4/ZfbmOMcf9uoQ/nLmF4yZOGE54nswFBgEMeSlbRKl+qMDeUdkw==', NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGszv8wfFm69ftz0lsK1Jjzs7WfuoZLYsZDjloWXf/qB+Gitfau00HhYs6Is7eDZCOwwXTH8tsCYAZMj7ybiwP0TQxbjha/3XNabkZBr7tH1E6ZOwY8wQhn9aY3Q+AoxtD+82ht1/os64sN3m38zdp8X2rR9fxQAWj4nDHokAMY/UHxr6w==', 'LP1~gExQMZwW8V+AAAAAAGszv8xQu96tBHd1bDQ48Uj7XYJZMniTga7JG5mYtups6lKqMDV0YjzDX42fs1n5quyxSL4DVBz/jdkoYOmWKELsKPtrQBObiFBcfwQAQvMMeciF88Zbq4AUrAdDP1bsMY6HtoWrc1ono8BDgqrKBltOEuK/nQKmyQ/Af6JmY1SCn8LGMRttQiSJTlA8CzmCpM7p/nEmsdZN3Lp+WxTpPXhDE0DU66rMwmwCXgx0XC3BCkGlul9oGdkaKl8H1C/CFwU5dwhXH8NJ9KQE+AJY1XOF8MzXSIg2StlAciUQbzNQrqBhQfrtmCa8/S12A2lNuVlhSbFkuSP6MldISguogw2z8ZMTpqofhLG2C69ogCgtybNlX3X4N2+KagrsJteNDb8fnC7dyDh/Idk9IotTwlAAiajqqV6OIo6vdBUyit12ch6UP6593esO/jFz8ZPWqLGNGDtNvbEFsRb3GIKchnZthOHYJ2PjaOOrPgOSMfySf6D1wGhk8SPqYJe91l3PvHW3tG4kfUPgzxrz+kbrlFu8NR6UjK5xJlEAsiekz5VszTP9iGJIM2KPqHg6+YA7PatTPmmkQkmTuYtJ8sWeZChvlDADSI7tSdkyXwKDLKiV8R6iveoitoxgIzECaQCN35vB1XREQ2Cp0j+YViIHRVAwGI5mXbRl7yJiCgHHuAksJaOWEk4ioMaEIfEMILtOhlUEU3dPqV/lSzNr32tWG9ZFghP9OQcofmlKI286QtaZEkE7FjZkczwXyYK5T18ipQFasN152Yo2WuP5WNUFYgXaUfDYfySOZyqnf0CB54wZkci/Ih8UBJYR/ZHCTknhQiBJpRXFf2QZxJsFlIT/p+bx4Pm0TKD5ays+3D4YpusLUWBmvZJxglUIzAxn0uxaDfKjw0xDJ1BW2xULRDPh+FevtknIqe1E2QENuo2MPMfKfAwMEjnqDAsCeOe5dFiTpn6eS7e0bfolioFeoHNxYeqTxH+ZTZ4FSEVDJwpcImwXwghJB0TdZSwwe0rbBKEF4nEMe7qn/ZMlZAjxabOBEMalc7lbJtD7bNq0twNPswkM08EnU1807FIOwhLMo73SwVD/RvXo5lyS4ipQM530yPLOqg/YiS1F4y55/87kHHF1PlfufdnmGDLwaNeg+4N2yowaPEptPPRkBir8hsRAK5jwEOxIoHhdBorozFW5DzLj03kdvj/Q/vG2Uh8J/wBYgBNwpXFoNA8XGGQ5vbveLyBBU1jh1VRIOeXGj2AA3zbG6ypuJ8OJ712wT2YXyWrloA3pKjkUmJawK3GuHKdGw1bx7izMpj1+UdVwr064quTs31ZaRXoNfOvEICpaEk4x0hMONzSDWVllbWL00dPYYGZk2hXClpfXdj9593l0zkeboovzP76S3tvuSouZrNgLAAgNTPzmOMo7v9d/ykUNP1viUqHrscMYqGPHdkWj+6evZ1m42MiIfRNbgNBcGx0LZn7YlNX3KW+T3ICcLs0zNkpZcunoM1SISyi0Nj75S05sy1L7mhee//zfdbiYvxGpiVHGj+Yc+0vGTLbr0gIO6GEbpnrvb6vCzmxNAdWATyr7P2ydhNiU6VhnA6VwZf9s3PM76tTtQhfjNiup/J1Qc8tUBLNg6M8g9fVLJWfjJJcvtJre/SPYfCn4gfpz0LosKxhcoaUkoo6byyn14wPxpv18wK5/v0L+hJF6DP0V6UIWs3H9NcHofSm8jkxSD/TF1jJf6GudffQkXcndTRxMNSHJpleqvmLz0VagpAwZumCssP8wQ8p07PqWpUhN3Wmbpo/WQvsWTsIa4u5G87upg2vQhBAk/BYNbkLb/8nk333oH0FiXgU+tH4tH8nNs09xR8nyA20=', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e00-74c0-a484-108d09c05390', 1, 1797508800000962, 1797508800000966, 'vm/11740', 'not_executed', NULL, '429', NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-78bc-946e-b4e25024f4e9', 1, 1797508800001118, 1797508800001125, 'vm/11740', 'failed', NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGszv8zBMt4eanDRpvFLFDPb0H15L+pxRDnlhXOckIP0cx2HxjbmpICQaebBZaQkJ9hCHUZScUeqqHDmyQ3D9aiIdMHoyOmJXdcIsa12fF9J10U061sTV4SJF99P3xaRZANwCBA=', 'LP1~gExQMZwW8V+AAAAAAGszv8ydCYfWc/NrfcpDWkGoJLIkqK7BYA3H1ufm+H0PWrAmO/HVlOq3CgZtcUyMLfkdvTmiUTTbcns4tc33VQ/WBsaj8HJcKsZil9ZlVJeWCzyU4h70oVxpgA77cJmxQr6NRlVZwxSnaAap+mDT0cHjjcbOTk5yuJ8RrflxphHAoNh7b8T8UsWU2dpPEaZ8LcTRS6vvca6KcTpJ7lFxVdzc4G+Zreu+fyqKcJoQZ9b8cHyNIupw4HVQMOVIXHT3JXaDtSQ=', NULL, NULL);
INSERT INTO landed.landed_attempts VALUES ('01a283df-9e01-7483-883b-17a08a951bf6', 1, 1797508800001301, NULL, 'vm/11740', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_audit_log; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_contracts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_contracts VALUES ('\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', '01a2c225-30e9-7eee-9144-0593430a2fa8', 'bank', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a38363430302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a34333230302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798553546986351);
INSERT INTO landed.landed_contracts VALUES ('\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', '01a2c225-30ee-7b0b-b34b-80ce87513cdf', 'printer', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a6e756c6c2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a38363430302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798553546991093);
INSERT INTO landed.landed_contracts VALUES ('\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', '01a2c225-30ef-7248-b8e8-a91a5aecb488', 'mail', '\x7b22616d62696775697479223a226d616e75616c222c22616d626967756974795f726561736f6e223a22616e206f70657261746f722064656369646573207768656e206e6f207265747279206f72206c6f6f6b75702069732073616665222c22636f6e63757272656e6379223a6e756c6c2c22657870697279223a6e756c6c2c2266656e6365223a6e756c6c2c226b6579223a7b22666f726d6174223a227b6b65797d222c22686561646572223a224964656d706f74656e63792d4b6579222c226d61785f6c656e677468223a3235352c227061796c6f61645f657175616c697479223a6e756c6c2c22726574656e74696f6e223a333630302c2273616d655f6b6579223a227265706c6179735f66697273745f726573756c74222c2273636f7065223a22227d2c226c6f6f6b7570223a6e756c6c2c226d61785f617474656d707473223a32302c226d61785f73656e6473223a6e756c6c2c22726174655f6c696d6974223a6e756c6c2c2272657472795f77696e646f77223a313830302c22736f75726365223a22222c227374617475736573223a7b226163636570746564223a5b5d2c22676f6e65223a5b5d2c22696e5f666c69676874223a5b5d2c2269735f737563636573735f64757261626c65223a747275652c226b65795f636f6e666c696374223a5b5d2c226e6f745f6578656375746564223a5b3430312c3430332c3430372c3432352c3432395d2c2272656a656374696f6e73223a5b3430302c3430322c3430342c3430352c3430362c3430392c3431302c3431312c3431322c3431332c3431342c3431352c3431362c3431372c3431382c3431392c3432302c3432312c3432322c3432332c3432342c3432362c3432372c3432382c3433302c3433312c3433322c3433332c3433342c3433352c3433362c3433372c3433382c3433392c3434302c3434312c3434322c3434332c3434342c3434352c3434362c3434372c3434382c3434392c3435302c3435312c3435322c3435332c3435342c3435352c3435362c3435372c3435382c3435392c3436302c3436312c3436322c3436332c3436342c3436352c3436362c3436372c3436382c3436392c3437302c3437312c3437322c3437332c3437342c3437352c3437362c3437372c3437382c3437392c3438302c3438312c3438322c3438332c3438342c3438352c3438362c3438372c3438382c3438392c3439302c3439312c3439322c3439332c3439342c3439352c3439362c3439372c3439382c3439395d2c2273756363657373223a5b3230302c3230312c3230322c3230332c3230342c3230352c3230362c3230372c3230382c3230392c3231302c3231312c3231322c3231332c3231342c3231352c3231362c3231372c3231382c3231392c3232302c3232312c3232322c3232332c3232342c3232352c3232362c3232372c3232382c3232392c3233302c3233312c3233322c3233332c3233342c3233352c3233362c3233372c3233382c3233392c3234302c3234312c3234322c3234332c3234342c3234352c3234362c3234372c3234382c3234392c3235302c3235312c3235322c3235332c3235342c3235352c3235362c3235372c3235382c3235392c3236302c3236312c3236322c3236332c3236342c3236352c3236362c3236372c3236382c3236392c3237302c3237312c3237322c3237332c3237342c3237352c3237362c3237372c3237382c3237392c3238302c3238312c3238322c3238332c3238342c3238352c3238362c3238372c3238382c3238392c3239302c3239312c3239322c3239332c3239342c3239352c3239362c3239372c3239382c3239395d7d2c2273746f7265735f6572726f7273223a6e756c6c2c2274696d656f7574223a33302c22746f6d6273746f6e65223a6e756c6c7d', 1798553546992254);


--
-- Data for Name: landed_effect_causes; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7c1d-8b25-a1ff86e9aef8', 'local', '01a283df-9e00-76a3-8d9c-5eee3c2031f4', NULL, 1797508800000099, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7d06-a85b-069f33c0124a', 'local', '01a283df-9e00-7ac5-b877-74e5319840ea', NULL, 1797508800000103, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7a1c-9793-e8ebead8a764', 'local', '01a283df-9e00-723c-b480-1523d822e90b', NULL, 1797508800000601, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7d94-bf79-80767e7649f3', 'local', '01a283df-9e00-7160-8961-463ee03725ce', NULL, 1797508800000605, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-770c-b4cb-5973ec9db30f', 'local', '01a283df-9e00-7058-a8f0-0a491476b285', NULL, 1797508800000609, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-74c0-a484-108d09c05390', 'local', '01a283df-9e00-7e27-b933-a234ace00b5f', NULL, 1797508800000613, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7d7a-9831-2c26f63cbbfa', 'local', '01a283df-9e00-737f-8061-0b124e11c2e8', NULL, 1797508800000617, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-7ad9-b22e-dff85aa379b9', 'local', '01a283df-9e00-7890-83f0-c7720b7a59dc', NULL, 1797508800000624, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e00-77a3-bf37-72eb8c08c2d4', 'local', '01a283df-9e00-78db-9d43-f1dda387b6b7', NULL, 1797508800000631, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-78d3-971b-76931bffcfc4', 'local', '01a283df-9e01-7bbc-9fa8-dffc7d78899f', NULL, 1797508800001212, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7db2-bada-9de1c3f36577', 'local', '01a283df-9e01-7fb5-9892-881636902ce7', NULL, 1797508800001216, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7e38-a03f-700971e6e17e', 'local', '01a283df-9e01-7f1c-ab22-65aac5151f98', NULL, 1797508800001268, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7ce8-b439-1a1fbe0d670b', 'local', '01a283df-9e01-71e0-ac39-966ef3d4a33f', NULL, 1797508800001272, 'live');
INSERT INTO landed.landed_effect_causes VALUES ('01a283df-9e01-7483-883b-17a08a951bf6', 'call', '01a283df-9e01-7686-9fa6-f801d893d4ee', NULL, 1797508800001288, 'live');


--
-- Data for Name: landed_effects; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7c1d-8b25-a1ff86e9aef8', 'bank', 'charge', 'recent', '\x804c50319c16f15f80000000006b33bfcb3be4c4b2cdf9e02ef9388c3aa0fa2606475c930e3031dbc2acef822658954944044425303865c4e210f148addbde2151503b9e1542f671597aa947b1246771f9f7e25e7124aed7782e0476155487f3b8a5c3fc2c04632c02efdb471c1eb9662489348160dbbe8d6a562ce18107a27cc26917834db70bb37cda6d63f82acf1cf4', 'jcs-1', '\x18ae37194e93d3c29e9b7cb0771b5dbe65a2c20fd5dfe8242f2b66b191351893', '89708c25-d5c2-8d46-ba4b-f3ce3dcb8611', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000247, 1797508800000247, 1797508800000247, 1797508830000247, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33bfccd419743d96d9d34253a2f9cc6f7735c92270b34bddfa7f8599b24d57740f26f7e5c4f0fe5e65903f1502019d9d608b4c8e2c2f2ee4472eb7142c856fed9e4812a5dad6d1b0f6e97f8e946e0ce7f1d6362e998ba5609a75d6adfc9009543a9216', '\xa15b4d9e4cfdbb011831860973d55542ca584d4186c0c0e7100c03ba8f8602e2', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000099, 1797508800000251, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7d06-a85b-069f33c0124a', 'printer', 'label', 'recent', '\x804c50319c16f15f80000000006b33bfcb904904995547cc8f96dcbbd8d6cc3630c81f6d8bb270af356ceb9ae89232aa5663a466c837e739e9525154f3598b87e4e55aa22e5d35bbd3902524fc906d4499d9e8140f9f067c33bbf7fd16127ac5360ff63135766243a7d462174de9f5a9b8', 'jcs-1', '\xaa912e93963a1c8feabeaad0ef4b920983df00b8f044b06b86203fc3207be665', 'd1e411ac-51e6-84a2-a260-c28b40f821e3', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'confirmed', NULL, 'proven', 1, NULL, NULL, 1797508800000287, 1797508800000287, 1797508800000287, 1797508830000287, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33bfcc180fd337e74c0e98ffb2a535160d8404e823051ea546a557f0eab0572593bf87f29ca2a695fff5395da5130a039b50947cc1533656fa3ff462ee5a64315b7aa6b6abba4ff2fa2a0be53acc3e50300b1c57cda4553cf7cbe6eec60df14c3692f5', '\x78e4107d94a7d781d5982a1836efdaca51dbd2b3a156c9977f98463c1a297eaa', NULL, 201, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000103, 1797508800000291, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7a1c-9793-e8ebead8a764', 'bank', 'charge', 'declined', '\x804c50319c16f15f80000000006b33bfcc639073d8e455b509908c135c0ab19da2264f8259cc93fa44a9e9ff35b3b5b111be742ee54efe68888f64c6de1cc3c5cdc29960dcb7c08c6acad60f3e34397559276a78a9351885f76d98cfd93a6aa650a8ccbc9dc5c0e1af7ce69116a7ab93b5d61a460c6f220580dda24ee279ae5d809759690c833fa1e556fdbae7a01a46ab', 'jcs-1', '\xedf1a6616a37075ae4962b5edba93bff2508b63b40ea95b0ac37bb350eaf5a82', '05ae1bb4-2706-8bc5-802d-f7ed2be3f1f9', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', NULL, 'proven', 1, NULL, NULL, 1797508800000662, 1797508800000662, 1797508800000662, 1797508830000662, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33bfcc7da9a758c2d90ee62eb16e915c8d1f96e1c585aa1c7e417106fc589cf3773be70dd5203b957cad005b64a92d60c5385c0ef59b6f5a9a3edbdb0276ba3d3dee96ca889b68850afe3cadd77c76adc5d31e', '\xc50b32618604bc9683176d3faa33d519a8b38692d2b681dedccafff3acebc6cb', NULL, 402, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000601, 1797508800000666, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7d94-bf79-80767e7649f3', 'bank', 'charge', 'held', '\x804c50319c16f15f80000000006b33bfcc0f79f2f930c681f4f15f92269b72671c7141436135b8b6d68b1df29e17405af6b49285b6ab8b082eb708151c7710de354b0006a42966a409467714e333705cd121dd1a594386b18595122ee28637f032a44a40d9ed66eb96c6697b1b66d70666c9974823aa87f3dc4e3cae1fdad8229b683e24d06ba7da8308312f701bfe4bb2', 'jcs-1', '\xe58cb7ea87e3b7bebc3e282d958b2ac23867735f179e2abdad6b932686a04f90', 'df25a233-06ee-8e78-b994-24ae3db8f628', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'rejected', 'unexpected_status', 'proven', 1, NULL, NULL, 1797508800000788, 1797508800000788, 1797508800000788, 1797508830000788, NULL, NULL, false, false, false, false, false, '\x804c50319c16f15f80000000006b33bfccf9cbb8ba5af5d692be442ab478370f6e350ccfa6cc122e4fc4fa2f5cbe5b80d9cebcb64fc60f124df7429aa32d97a8be60b897a61e02d441ce4fbb27f1538d1ec855445d73b0cdf356e63c9463d46910', '\xc50b32618604bc9683176d3faa33d519a8b38692d2b681dedccafff3acebc6cb', NULL, 404, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000605, 1797508800000792, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-770c-b4cb-5973ec9db30f', 'bank', 'charge', 'lost', '\x804c50319c16f15f80000000006b33bfcc281eab08e74ed072e7afee70a0c6bf357847d0b7aa729cc522f952a4515e5e53b0a2140f637f86e5d291af8ef39ba9962b1f95caaba1fbd05b98fe682ca359690920328032df2a824b9fbe29507db58baf826fc0f539933b5e9b7ade8bebd69fbdc57213da3174d5b29b65468d3067d17c105f8ceee6f05f2f590e1fed8b2483', 'jcs-1', '\xbdca81d0166edc324b8ebe315d659d0e96e86f2519eed61f97dae5be233bd7d4', '565ab7c7-7bec-83a3-a3a3-16b3c570381c', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, '\xc032748e0c1c1befec6f6c0842f377f9dcb1c6ce60fdc4d31152b1f86aafdb76', 1797508800000882, 1797508800000882, 1797508800000882, 1797508830000882, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000609, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-74c0-a484-108d09c05390', 'bank', 'charge', 'throttled', '\x804c50319c16f15f80000000006b33bfcca05350d8a1d2d87ba37610b0e698df479a980159d8763a901fb52723652b3bda12f92f3ec394ba9c786b59f3f796bd6c66f83c77526651f6b32d64932f48b27804a9baca36187a52fea1f484adddfc0d4e43138fe524191f4a2898165f34796a464bf8e0c3662ab84ac8c250c596785171a7fc1f2167eefd51d1b366481013a566081458baf82795d896fdd0cfbea73d', 'jcs-1', '\x6fa54d0ef133b488029cdbc0cc90f91d36aebf67fdf9979cd1f762ea811d9ae9', '73fb3d60-a060-8f7d-adcb-57470c9de9f1', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000962, 1797508800000962, NULL, 1797508830000962, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000613, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7d7a-9831-2c26f63cbbfa', 'printer', 'label', 'lost', '\x804c50319c16f15f80000000006b33bfcc23cd56e7cef151903f6657b12eeae8a5f1e48a361dd4232b49f3885eb0add703271c9ec8723079d4a58f502e87cfb53c9ca74b6ed706cdd7074ba3482cafecc12bc47dfc48cd13a3be33fb4ecebda8d23a840eff4545822d62319c566fb72b4e', 'jcs-1', '\x8a1d77b19b6eabf367b64f8dcdb91f02921971a61688b94be40eadfdc1534e30', '621acfb2-0d19-8444-b091-227f8058fcf4', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'unknown', 'inconclusive', NULL, 1, 1, NULL, 1797508800000713, 1797508800000713, 1797508800000713, 1797508830000713, NULL, NULL, false, false, false, false, true, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000617, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-78d3-971b-76931bffcfc4', 'bank', 'charge', 'waiting', '\x804c50319c16f15f80000000006b33bfcc84226d2ff39cc4a2bb9c6fa72676e3122c6418dba3db9d61b92521cd8345b85a5d83e3bb54bc9cfcd1ab2da8cafac0acad08399abfa78476619eaf0deaaa284e8c79aa2be16c948ac3b9942ddd84b38d8ddd2b884e3e70cccc70bacb943df106c60a892179bd41271006f34378f06788e71252196b61045ec082438149fb793a', 'jcs-1', '\x85c6ac1a00b6e8971e0d620118cb7b96865a533771dcd277a2503f97db0c4c49', '73e23848-0079-8872-b6e5-f453599bd627', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001212, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7db2-bada-9de1c3f36577', 'printer', 'label', 'waiting', '\x804c50319c16f15f80000000006b33bfcc35664c663ccb8ad26b0ef37e42e0ad83d146a7bdd5d94e2e769933a890c7830a0d13742ce49f464d743af4338c210fb1a667feb620d49a845a229083ec1dc278a64664841a59a6180fe02506e435c8e203d5d577b6033c6112394ee18222469a', 'jcs-1', '\xf069b7da097a9bfb3f939494a482643f4312af62d2034b5d136337ee94fb5453', '99734e03-09f4-87ea-b53d-dd832e16c468', NULL, NULL, '\x90b8854bbb67a7c4b0649b93a50846ffd341edae40b69e4a167c493f587b7340', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001216, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7e38-a03f-700971e6e17e', 'bank', 'charge', 'delayed', '\x804c50319c16f15f80000000006b33bfcc03a7fde09def9b8ac517dfca7fefb897a0f1052f580fcdc1d720a8b2acae1c7b852389c198d8cb9aeb315fdb165c93ef3e76f11ecdeaf02910450e6fa8b050943259bbe0e8e7548483cce2b3e924c5b151d85981524da43872c775f8273b3fb0f45fa346740f2dc232507fc57535173325f653c59e49b3efdad29798472f1cb0', 'jcs-1', '\x61d6e00f9ddfe5996e9adf84d70fe2e238fe34788a558992613c7d473780dc78', '206678cf-4721-83ff-b456-4ba16cc51e12', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, 1797530400001268, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001268, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7ce8-b439-1a1fbe0d670b', 'bank', 'charge', 'cancelled', '\x804c50319c16f15f80000000006b33bfcc584db4dee9a260776a472ee97bcf5df04cdc13fb200bb376215b501d2a00ac1b0edc18f0313af544a0fbf68e2a11972a23f1ffb3b1e9513f5c6c477150355cb6c8666fb09becac3eb76efede958572bff5dc629b531890eb274ee5b1b7bf2578eb8a97b56715a58041885a18bd9e909a5fde0345f1d32c295c153e7030d389126b0be6f80df9d92596cfecd4cac1f39f', 'jcs-1', '\x16b149f416ae26ebb6c7dac2c46629ea2cb87428fc75069174dac77ce4fdd7c9', '213a55d0-41f6-8cda-9f9e-6e9346b7e8d8', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', NULL, NULL, NULL, NULL, 'cancelled', 'application', 'proven', 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001272, 1797508800001279, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e01-7483-883b-17a08a951bf6', 'mail', 'thank', 'interrupted', '\x804c50319c16f15f80000000006b33bfccb0b3f86ad625da7b21f76aa22dc676de2ffc48710d9f04c71c4b50c9e6d5794693fa34a09ef796106342b9dec8f3859e5e56450699ae103625939c2de60ec08288dc82b9854f7f4495d4fe3adea0a9a61a1e3b1dd89c531198efb27d3ac040e6', 'jcs-1', '\xf94e99a657fa2574c5d53d86b862141ddb2691440874ddfa4d75777fcb108c40', '3a3009f6-fef7-8570-9928-eaf080f29648', NULL, NULL, '\x341671acfed7888e32dfc3fbf3e82c102992aea5bbe2f3f7cd088146051e6dcb', NULL, NULL, NULL, NULL, 'sending', NULL, NULL, 1, NULL, NULL, 1797508800001301, 1797508800001301, 1797508800001301, 1797508830001301, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800001288, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-7ad9-b22e-dff85aa379b9', 'crm', 'notify', 'first', '\x804c50319c16f15f80000000006b33bfcc0e9c11cda2420d8b8f79e778fd6714e42b02c62e6ef5f41888d5c8931a0085727e89243f77d4d42002485f56f72906821666d57622739b9eb56d282a355f4b9e22f1089d2b4dea9d49dcef988076c7a162082934404254ebecf5bf68dae4ae35', 'jcs-1', '\x382d4a8dcd44b636b9ae2256c4734f32bde5f42eb15a16c0726767ac7317e84d', 'e2b1234d-a7e3-81b4-a2f1-c5edbf564fb1', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 1, 'strict', 'retry', NULL, NULL, 1, NULL, NULL, 1797508800000682, 1797508800000682, NULL, 1797508830000682, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000624, NULL, 0);
INSERT INTO landed.landed_effects VALUES ('01a283df-9e00-77a3-bf37-72eb8c08c2d4', 'crm', 'notify', 'second', '\x804c50319c16f15f80000000006b33bfccf5a3c1807d66df88b6a3efb9efb8790a776b4d90ddd58fb9c4505b3f3def87ab4634178fc6246e224baedd7dcaaf752a2dd251745e7bde5f86b82eeaf0d91930b91dfe2cf07f7f15d9e6151e768c4fb23d567f031c2aa1ea62b4e7412de6b5b8', 'jcs-1', '\xaa60f05ac8fa6b4306cd21efe66754131ccd9b257bfd06589aadb57954527b58', 'd9226caf-9ec6-86b7-85c3-71278a4a156b', NULL, NULL, '\xdd6ad6fb20f6dccf6856fd7d60aa4bd7ad24bdf27741ab58a1d093835cd842bc', 'effect:crm', 'acme/customer/7', 2, 'strict', 'pending', NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, false, false, NULL, NULL, NULL, NULL, 0, 0, NULL, NULL, NULL, 'acme', 'live', 1797508800000631, NULL, 0);


--
-- Data for Name: landed_fences; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_fences VALUES ('\xd8b73084271eafbeb8d805bc429498dd514dea86ee1389d9449c14b4ebdc2e40', 5);


--
-- Data for Name: landed_finished_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_finished_tasks VALUES ('01a25d3f-ec00-7a10-a811-bacf66467f8a', 1796860800000020, NULL, NULL, 0, NULL, NULL, 'job', 'close_period', '2026-12-10 00:00:00+00:00', NULL, '\x804c50319c16f15f80000000006b33bfcb2391379fd7e8fb48669c85a4a225d1c94d321a0c6109f60de957dfdbf63022f4324d2703f1ecc9d445aba7c82eac3e7fb622d711558ac38cdb365799dbfe20bc27eca65c8fbfb9b08275fbf1942cf1be463934a6f626fc71aff56590fde4fc3d', '\xa2052954b3d76968c188579e84325209ee603ef048ed3c0d1192914ca7eb9e33', NULL, NULL, 'live', NULL, 'done', 1796860800000032, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-73c8-8ee3-95622c111ece', 1797508800000060, NULL, NULL, 0, 1797508800000060, '01a283df-9e00-7f13-ab30-53380fea7ba0', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e00-7f13-ab30-53380fea7ba0', 'order.shipped', NULL, NULL, NULL, '19aa41be236a5cc0', 'live', 'acme', 'done', 1797508800000163, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7c75-a8d0-89e26cd5724d', 1797508800000074, NULL, NULL, 0, NULL, '01a283df-9e00-778d-8ccc-c53ba3e1912a', 'handler', 'orders.returned/order.returned', '01a283df-9e00-778d-8ccc-c53ba3e1912a', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000174, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7a76-83ab-f928436858a7', 1797508800000094, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'recentacme', NULL, '\x804c50319c16f15f80000000006b33bfcb82d812b54069ddfb4f4263ec808f87cd5f6110000b280875547222561fb890ec6ef86ac86077c10f051b3f3b3c413b76c32182819d5592fe854d947cc86ec7ce2b082c2e6b2ada26355e68443fbf723cc8b0336fb00a55df607f7b77b5768b91a8af52e4b0b43c319a2116ea572cfa92b61d51d0ec0b5233f5db8d70bd5c7880', '\xcb7c241dfe81fcb108bf9baa114b9ef9499759a64945e380b05bcae2c7da5778', NULL, NULL, 'live', 'acme', 'done', 1797508800000185, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7397-b8cf-8d4a827a9821', 1797508800000112, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e0073d19bf22b5b064aa01dacme', NULL, '\x804c50319c16f15f80000000006b33bfcbd53e21880bdde3ff6370795ffce1ef4ecfcd4e687ce7c28a01fc92c49253318bd3eeacfed518954f70c6b9bd460437a0040e0fac2454612bcbbf67cbe1ec073e3b146841b8087fd95d29f59ff8dbae8b6a9dbd7efb8eddbde7adad253393fbfa', NULL, NULL, 'b198235c0fc3874200058df0f44592d5fce82a6eadda139244a5cd66ba78bb50', 'live', 'acme', 'done', 1797508800000196, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7d01-b3f6-f6fd8bfb7f8f', 1797508800000122, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e007b72bf0728454d674e91acme', NULL, '\x804c50319c16f15f80000000006b33bfcb46ca49a3bf96699db51c8149d05b5c90a8702b7442b9e4d42b932249d4b2ea2b1de972322e708827fee0d28dc6617bd3db7ece09f91bd4bae6031a4f741db03fdb62fcbc5fe129ca466945402c70b4f582f05bb7b594cd60dcc0127a611f9bcd', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000215, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7e00-b9c9-df7b39765900', 1797508800000117, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e007092ad52b5951159cbb1acme', NULL, '\x804c50319c16f15f80000000006b33bfcbb92a90d0c9704b59bd8ef8198c4009baad94fd02f0c08125ae9cdbbe600302c10d411b717e27682d42215e45ebf14020f24a62fcb2d051143079883a7bcc86f6a1300306e25848e16a8e65bd70d6b8b07bb4d1ddd51efedd7c4cf7dd40119094', NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000221, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7de7-a8cb-fdf344c0d497', 1797508800000128, NULL, NULL, 0, 2, NULL, 'message', 'stock', '01a283df-9e00-74d5-9d46-d78ac3e98d99', 'stock.changed', '\x804c50319c16f15f80000000006b33bfcba2c70f47d8a6001e6e10ada407bac5d30f35899efc96ff87dbf02061a2eede77d993f0f4e98ea14552342c0393749cfd5bad2ee0fc1f79bc64bdefbf46aa661feddb470a30ab32ce072b478885135a929f1dfb6c11f360049774f84a73473207', NULL, NULL, 'acme/tea', 'live', 'acme', 'done', 1797508800000237, NULL, 'null');
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7710-b2ca-e7003628bf10', 1797508800000253, NULL, NULL, 0, NULL, '01a283df-9e00-7c1d-8b25-a1ff86e9aef8', 'done', 'charge.charged', '01a283df-9e00-7c1d-8b25-a1ff86e9aef8', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000363, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e00-7bd1-bf82-2db8dc99bb1b', 1797508800000668, NULL, NULL, 0, NULL, '01a283df-9e00-7a1c-9793-e8ebead8a764', 'done', 'charge.charged', '01a283df-9e00-7a1c-9793-e8ebead8a764', 'charge', NULL, NULL, NULL, NULL, 'live', 'acme', 'done', 1797508800000763, NULL, NULL);
INSERT INTO landed.landed_finished_tasks VALUES ('01a283df-9e01-73d6-a271-5f476dcdbc65', 1797508800001257, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'cancelledacme', NULL, '\x804c50319c16f15f80000000006b33bfcc4c223a05545145582aaa36f3c28026c4388dee24a865fb424748446883dad6c9be65385b1b9596141c16796ef773f85074d2d8c98992e2a63a476d361787adf5f7aff32457d4a4a8d1260073b2d495bb9f0039f951939b0a82247b12af4f4598cc819ff746d181db0e1a5bfc91dca0a6e92b3d18413c1353dfba16efe87b3c0d09dc2e73f5c552ae52bbef9b051fa9ba', '\x2003ea12021f3cbae5129b385300ffaf6036520e5f2fac277ed30942fe826996', NULL, NULL, 'live', 'acme', 'cancelled', 1797508800001262, 'LP1~gExQMZwW8V+AAAAAAGszv8yJaAmS9wYdlrCzoaV1ScIFYoUU2QwC3TNISw0i7YiPXX1yqio+B/Q+ygxRwut6vtHqrmbNaiyGLFxhgbWhL23/xQvyOufT5xWFiujIhAKHqySGpvyFZP+UTElH/mZihj4=', NULL);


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

INSERT INTO landed.landed_idempotency_keys VALUES ('\x17791ff6a9a733386a9d5bbf278d2b22ff3ff608a968810f9eec7101464d4ecf', '\x', 'value', '\xd9a5df0ee49dec37', 200, NULL, 1796126400000028, 1798553547901940, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xbb604eb069910a65d29d7a2d0efcf89693a8aa6fc8895c9fefe69bbcc6faeb96', '\x', 'response', '\xc4fc8dc5d546626e', 201, NULL, 1796126400000038, 1798553547902005, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xe08558601d479d301c4951150f7d48152131c3de7559e35f7d0257100c73c523', '\x', 'value', '\x66a6946aa8a3e567', 200, NULL, 1796126400000085, 1798553547902012, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2ab7ff49064a6492d847a4ba76496dbb54be11eb0f72a4084b6516a7827b580d', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x4a9e1747abb43bad8304796e7de27ed2615d92bdaf87af4e453fe6e8cf1fd1ed', 200, '\x804c50319c16f15f80000000006b33bfcbea750130c54091aeabdf82e514647f8ce53be9921f96361659f331a94a40a63ef9785e7f25fe68bb5f51f249a45079e7a07fd3c3b68595bcdda56060378868dcdc69fcd9ffc2cd2cc164533765a0cc44e1c0158e5a17c2e2e8c3e240aaea2100d263cdca45cad84f293b4e6d461180b82055860d4d31d8253388bd0182ea96b5bbccec278ca9605c95a173c535ab0410', 1797508800000028, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x87744717027b4e29a85b7b2d50e5714ec6600168f6f7ac35cbcfcea497a30670', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\xd3bd8db0d091804394a245ed2a3243b97b1a3d7dd7ca1f6a4ae2eee00a6107eb', 201, '\x804c50319c16f15f80000000006b33bfcbbb59b3aefb87b71f59197bc34ce43693fbd7251f6454b9d3eb5248de9d892472e8e5ed9d2c57c1242f4ba60905305616686d4b20149ed40eaba9ac7445829c9d295e396bf86613d3635f4aa3555f97b2ff7cc9872fbd594aaf2eaa37dbc1ab240fdd70e49a0213b9e1d224b6e316d1a6a239b591764820b60489140213f87ecd7032f1a0fcba68f4f2c5476d3470b7b9', 1797508800000038, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x4d4b918c6c65d0b9a2b5bf82bc1655fd294d5e8acffe4b109697c85916742d4c', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x38fb0ffe79524f32782eaa9d425b610056a0f9820397eb535311c7c992afd90f', 200, '\x804c50319c16f15f80000000006b33bfcbef39339c89553b9f7c80f34aeec2e8aa95e183cb96e7113867745994e36cd259091cf34faa8689f77dea8c6153a1b7f12a25f000d263bb30cd6504712bcfb14bcec8db1f6ed6e45c8346b7f165addb86f28b5801eec3d9bc050e00f59d69105f9a829a35adc54aa941d93f778dfc24f4ca6e8a00a89b1ff4fbba9bb6dfe6b43b50babad666589cbae27c639977e7cb43', 1797508800000085, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xc5784cca1423627addca8882f982879937076185db74b690972282d565dc9e53', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'rejected', '\xf23f674ca07f49690ac8459ad36314230c7c657880df650ffebe62da68160d6d', 409, '\x804c50319c16f15f80000000006b33bfcc864ca6c4224e5723b03bd1993fd818ac1dfca6bd98a469ffa845a82a8305f848043f5c05c82626bed3a2c2e2f046fb832c54cc9363f4e6b2d830d524064bc4e6f12a8f58648a2128498e8fe18da7a1805040ef506dce4d64ce4904620eb02615c6c61a4aa925e5707aa1655db0235013052cf4ff410d1f8d06b63b5f89c6a0d8bbe0a303418d46db9110b3973b8a7de59b6a67a5a0e46d8cacf6c4da87c549bbc7f242164d9434950818060f9c8b97eb9ecfc0436f7429aee0a17ad6d482124f187507500ed1c77cb9b9b584b4d76b83', 1797508800000522, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xd759c013ed290c3335a4e5a889c82e05011d38b755b5d53d458b4223cc0ee8a7', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'started', '\x66ce2880f351eebd7eabd20d7eeffd0d4aaa6cddff3ee6c12fed20987292006e', 500, NULL, 1797508800000529, NULL, NULL, 1797508800000539, NULL, 'POST /refunds/<order>', 'LP1~gExQMZwW8V+AAAAAAGszv8x8wEXi7u+JNx4HgOLL9pl0QSZCK4t89eCiH+ZobsJRNpeEj6aEw12+7Wg2TUo9TvDEnG1BMbzNMvRKyDEaDE8iCrxBpoTLGQGdtLgJUL+64o6dfNw54LDK1uZLq7CiaDI=', 'LP1~gExQMZwW8V+AAAAAAGszv8yO4JleAefzm5wnLSOImGMZDvX31OB6E5tDkOxzl0eKKx2yHrhIKZKKj2aoON85vu6HvNWy6MggBwPRSRxcotw//nVZJMbBr3xexdp8n3Ekgw==', 'acme', 'ZeroDivisionError', 'refund, in shop.py line 195', 'e02e05491aaf');
INSERT INTO landed.landed_idempotency_keys VALUES ('\x2d67f36b4d0259d4851d13f81ec194027b8f22e333fa494c41efb976ded9ac4f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x58d669d12d4424a1c8dfed401c97f177708f4216f31a468f149f32899865c5f5', 200, '\x804c50319c16f15f80000000006b33bfccfc7c161f95a417258a7488e1c9f7ae06bb4b7d7726f302cd267a96a6a4d5986cf3bca9820b4926efd5753b5e0058f60af1c31e19ea99469b8ed00f9cc8e57ebd6168f07f50b092bb2d05b7599e8ae19a087faa959832ef556250b809ebedcc096fdf137b65e0df2ec12404b4085eb071', 1797508800000548, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xf62c1343310a5d609028403ef10a90b7027588c69bd7d1c829da837f102f3c2f', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'tombstoned', '\xa90d46f9e698917bccdce5e2d599a30fc67776c6a9bf81ded4becc0650c325e0', 410, NULL, 1797508800000564, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\xabc32e62644a841cc42397c3d6f7a7f5ed5d06a3a50ae719bed1f60b087338b0', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'value', '\x3e91b5ca16a5eb242bb59ddc606149f83d76108ac49a90b91a2f68672028b8d5', 200, '\x804c50319c16f15f80000000006b33bfcc1075eaf5ce5fb929a9ef66b886387f922f3dcd1943b8727cd7cd1104b0b35112e78bec5da3a37c668a64d0f43c3e4b5515070a9e53e8b03c58d1cc974179abef5cf9f30c25c4f6ccd7dc84eaddf138bb1b575d99b4bcd2010b60c219d5bcc2821e92ae97cf1b99aa1f08b6679253022c269eaea3b343f4acafe1370cd8fca8a8dd0ab7014769a759da1c796896448468', 1797508800001142, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x52d1370fb1dc0104e8c45b111761f0d1114dc4a81f994398dbda884eec03281c', '\x5bd9b1558f31cc18829e0c09f181979814d257230bb65faf2e122d7c51b6f377', 'response', '\x8dfbb0f83ffc10f7115f4be0d191febe333509c695f466c41bdbe0cae44bff4a', 201, '\x804c50319c16f15f80000000006b33bfcce2381053ca882a40e175735becfcc4eed3a6a57556af582b6f3a83867c9817de7b318c1992dbefd5b246cd09a98ebf45d793030e989d66a65cfd039ed6abbafb672f8e11ebefdbdea8cc9e69cec6a8ca1a19797879dbf95888b9363f9161fb552eb1f47db83eba4a3767b5d9b83ad1c5297de6c090759657396b3bffd0472747f3d7cffdd2cf64ce84e5d84f55deea42', 1797508800001152, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_idempotency_keys VALUES ('\x29e37fe259b2c13ad2111e1b74c1f5190e724f43408fb06bc897fde29830dd82', '\x7dfdbcf7af27d3eadae3ad0c47ab60f9c07d2b5f0e55aa60bac1525317b8433b', 'value', '\x5b4e87abbff857099f9693a88f4f5e94300300ec8e83a949cbe8be7a2b51a570', 200, '\x804c50319c16f15f80000000006b33bfcc9596c9ac66e9f2a1e811c56b7106c26e6d4518f017b53af48738cf9000cd004d6bcf5cca6bf1d0dc5ffaf22235a1b217a0f054a94b08c8cc2d15da2e9cf786469b231584ff4c175871061631b4bf46655a6dbf9cf5fbb034cceb46628c61b4ea63f3d6ea6916c74e2370a37a0d6c59e8585d776b96fdc05335b4b5193fd8798d3c31bcd1b865ce96a228aa56c4fe8d81', 1797508800001199, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_incidents; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-729b-b1c2-c7ee4164cfb5', 'unsupported_type', 'receipt', '01a283df-9e00-7ebb-a509-7dfbadfc02f0', '7f6e9ebea895', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGszv8wZiu9iVCsCzdtKTWYtrz7VWkmPGJAyopxV7nn6sUAs+DOYfUmx/bmzA/OX2g1f0pl/7E/Gdhr6iH5UneHqwdlO6kQYx9T3R4vrztTZBponU56iaLmVRQWiA1XkZJQ12b7bcB5cbB+g9a2hsthPnGmp', 1797508800000589, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-74b2-95ab-152f77e1c9f4', 'unknown_outcome', 'effect', '01a283df-9e00-7d7a-9831-2c26f63cbbfa', '359db996f9af', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGszv8yWPmawQ0Fdjzehe4aa1dQSC75EJRU83Xum9Tvj/jJfwrpU4mpITa+VuvSY1sdTj+DiNdPGpHtNA/f5eDinRw59pKhbnOEPvDWfrs1Etn+Zc1SaA6StGm3LBYZkrlFOQiedhjmNCMJldd12R/bX9pr5', 1797508800000725, 'open', NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_incidents VALUES ('01a283df-9e00-7286-a960-cf3e717940b9', 'rejected', 'effect', '01a283df-9e00-7d94-bf79-80767e7649f3', '207d334d84c2', 'warning', 'installation', 'LP1~gExQMZwW8V+AAAAAAGszv8yVkvjCYikOt5y1zLaqU6ogzVTKRAYl/5MD2dnIaKUzHhvpiHyb6X+Beyypwyy0HkSl35gyc0q6PFJ873McZw7Y6Wz4BGmySYXQgj7bVY5iVmifHfc4Nqu3Th1iH3ikfoHmamT2PPQOMISwYRtUPoLvshLBGowZiF24MuJu+bUJyg==', 1797508800000795, 'open', NULL, NULL, NULL, NULL);


--
-- Data for Name: landed_lineage; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_lineage VALUES (1, '{"server":"1798553533.227653/17720","objects":"17586/17720","cluster":"7724728602460606092","timeline":"00000001"}', 0, 1798553547002958, '[]', 0, 0, false);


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

INSERT INTO landed.landed_markers VALUES (1796126400000094, '\xc79dfca59ce24237d46888a1d5e82bd5', '\x38dfbc360d2ff7db', 'done', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x19bf829d496a8051a101c4a1911fc068', '\xe59b448b6ee2dac1', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xb13033b0b67c82d497ce09581a934f43', '\x1017ef8872889a2a', 'confirmed', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\x74ff19d1d741e081dfbc608d2d4d5e9d', '\x745ed72f1434dd90', 'accepted', NULL);
INSERT INTO landed.landed_markers VALUES (NULL, '\xa06d99f496972318edea36f8b8dd13ba', '\x8d923b600841d9f1', 'accepted', NULL);


--
-- Data for Name: landed_meta; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_meta VALUES ('installation', '74ef8bf4e5908a60065b8871fc67674aa14ba8306d09b4ebebd0559fd7f3af4a');
INSERT INTO landed.landed_meta VALUES ('digest_key', '80602a6a774b8eceec3a0057539ccab70b31651362705b20095f00e3ffd6b3b0');
INSERT INTO landed.landed_meta VALUES ('app_name', 'shop');
INSERT INTO landed.landed_meta VALUES ('digest_key_check', '843391bd36a0fc54e02448dbfed2c73bcbb0d5d7210da0a4e67518365aa443e6');
INSERT INTO landed.landed_meta VALUES ('release', '{"effect charge":{"api":"bank","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"effect"},"effect label":{"api":"printer","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"effect notify":{"api":"crm","key":"{order}","module":"tests.db.releases.v0_1_0.shop","order":"customer/{customer}","parameters":{"customer":"int","order":"str"},"role":"effect"},"effect thank":{"api":"mail","key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"},"role":"effect"},"handler charge.charged":{"module":"tests.db.releases.v0_1_0.shop","role":"effect/charge"},"handler hooks.shipped/order.shipped":{"module":"tests.db.releases.v0_1_0.shop","role":"event/hooks/order.shipped"},"handler orders.returned/order.returned":{"module":"tests.db.releases.v0_1_0.shop","role":"event/orders/order.returned"},"job close_period":{"key":"{tick}","module":"tests.db.releases.v0_1_0.shop","parameters":{"tick":"datetime"},"role":"job"},"job count":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"orders":"str"}},"job export":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"job pack":{"key":"{order}","module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str","price":"Price"},"role":"job"},"job reindex":{"module":"tests.db.releases.v0_1_0.shop","parameters":{"order":"str"}},"option tenants":{"key":"on"},"outbox stock":{"module":"tests.db.releases.v0_1_0.shop"},"source hooks":{"module":"tests.db.releases.v0_1_0.shop","role":"source"},"source orders":{"module":"tests.db.releases.v0_1_0.shop","role":"source"}}');
INSERT INTO landed.landed_meta VALUES ('release/201d3fd4b85a73bc9c4a1e4fa8c5e7d6', '');
INSERT INTO landed.landed_meta VALUES ('deleted_until/hooks', '1796126400000058');
INSERT INTO landed.landed_meta VALUES ('deleted_until/orders', '1796126400000072');
INSERT INTO landed.landed_meta VALUES ('cron/close_period', '2026-12-17T12:00:00+00:00');
INSERT INTO landed.landed_meta VALUES ('newest_us', '1797508800000593');


--
-- Data for Name: landed_migrations; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_migrations VALUES ('core', 1, 1, '2026-12-29 14:12:26.670989+00');
INSERT INTO landed.landed_migrations VALUES ('idempotency', 1, 1, '2026-12-29 14:12:26.670989+00');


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

INSERT INTO landed.landed_quarantine VALUES ('01a283df-9e00-7ebb-a509-7dfbadfc02f0', 'unsupported_type', 'LP1~gExQMZwW8V+AAAAAAGszv8zfFNyjInupMMMDX1kaKGczE/KxRzkUzDnmLcw/U9QQXGlr7QRKyZRdZel483LQ8Vaxr7M1ThBNSj1EoXaWM+4aR5Xy/VHfV9WZZvqrtNKrmqCMbLekkkjsJhYB5vKq3g0=', 'installation', 1797508800000587, NULL, NULL, 'open', NULL, NULL, NULL);


--
-- Data for Name: landed_queues; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipt_conflicts; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_receipts; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7f13-ab30-53380fea7ba0', 'hooks', '\x93147fd0e012d42093165510078a769d31952f938d8dd28ae2b32fd85546d622', 'hooks', 'recent', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800000058, 'jcs-1', '\x969e3038ba7dfcc77dcf7ed350133e284d2cc5b0ac275d8be939ca663878983e', 67, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000342, 0, 'LP1~gExQMZwW8V+AAAAAAGszv8sPNvVeUOnhkom5/0+cOBzS4W2aNtf0Rhh6eAaaW3/DDOMlaKfkwPkJhCZ9Bo7ZVSDczXN4DCWn+Mz04189eC+0hL2pe4GAr+RCVz3ohIPmaIoRgQDF5+Kqp3uDysCWgrsfHX5yZTLC32qHhSNHBeTywPT8ArLePKSM24oqHN89AQ==', '\x804c50319c16f15f80000000006b33bfcbb4c63b6777b0a52cf96b6956d3a692f943edf56a6ff76093593844ea6ba78aeccb35227c463d475b8f7ae3ae9113ef3d1fc3bf128c99b15b0f86754e29de2868d5ff67ec9b52759f00247fc0b688d7e5871f5430bf0f63b610c13c34dcc3c3252694f7d72da8d0679e2115d1a0a680d0a9bc5985bde6d02fbfc7e5eace8db187edf2f734813f87b6210d9b17eef896f2');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-778d-8ccc-c53ba3e1912a', 'orders', '\xecc255cb6f98b3da9467078cd91226c10f7a74e4fef7412cb0b79016c945f85b', 'orders', 'recent', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800000072, 'jcs-1', '\xc88a57e3dd7e040003788f2cce4dc011223aec284c9e031971142bf90f4804b6', 16, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', 1797508800000342, 0, 'LP1~gExQMZwW8V+AAAAAAGszv8tqbjR90r1ZYQpk6FMMjKpoyMwhU+SQ7WVRqje7tZFwaYhxqzVwtxvcBifDJhJD3AZEGepoLVaBENnpLDPanbEGkt4fpN02771uMLjTlob4QWNuka4a8JVo8DZLOdNC7OT9qHNLdKCMYttWQwqZXiFaHLQjGjAOg9qRwC6WntChfwyp2jEHnqd3JfHTB1QVsIDB8GWp1vxc6pX/2aGOuFlBkqOTwtVk4MjpnP3HEFaMCvCXWnl4CmGp+MLOPEiAKdIqkl5SzVESOVNL3G73FSTB', '\x804c50319c16f15f80000000006b33bfcba320140fca4f0d22cd838921dd9247479ac2020877734b1647e3c44c1f984dd50234fa9c776a8e22bfcf8de4a5963eeaa3e7e8e521185df713577debe31432a5230c91926971161fcafb0044750d6762a1581b687c782af49aaad6ba628ba164');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7500-b4a5-68b89732b6a8', 'hooks', '\x07411ba8690db2e64284d9c679cfcc9effccbaed7cf148c567e619d4bc787f56', 'hooks', 'ignored', 'field', 'order.viewed', NULL, NULL, NULL, 1797508800000000, 1797508800000574, 'jcs-1', '\x87255a068985cc742d54ba7d38ed9b1511da6616edf0b1e234a8946b670f7d54', 68, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'ignored', 'its type is ignored', 'live', NULL, 'acme', 1797508800000574, 0, 'LP1~gExQMZwW8V+AAAAAAGszv8z7HaO79ZETX305tAL1c+IqoFBjo8cztu9+BhRQUS46ERLLL04vaM0uWahWIiHoBhy4TPNxnYQsIqdC4kBXRggkxzgi2tSGzv3Y8oNS7JHwEwl4lTmhxxsbEKd82YxOZh8dFq0WdDPpJsb1XSrPmxLFJAohcjnZRYS+9TOoiDo6KA==', '\x804c50319c16f15f80000000006b33bfccf8e09c4a5cea214225993e2a88d5f8d0339569910b123e2e3f89a8d588ed0f377cb0ac8d7ba7436b9c8216e00e9dc5d825dfafa88645fc9e99737d3bb454f78d945ffcf0a9244d6c6ea4b7d4c5c540f77c452d9756343763f02cebfb068bddcfc3bf07cd00cd8ac9a1404ae7a43a93336ffcb1199368c5913ba6433984a2f86ae48e6f283907a16e25301887597527b3');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e00-7ebb-a509-7dfbadfc02f0', 'hooks', '\x1dc8ca0351da4bde8c07613ef14e4696e531a380b495b4f0c4e5e6992475b29c', 'hooks', 'quarantined', 'field', 'order.unheard_of', NULL, NULL, NULL, 1797508800000000, 1797508800000586, 'jcs-1', '\x70c7e0dfeb9d3e196ec460c788c18466fbd6dd55de1af9437a2aee0c82a2fb00', 80, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'quarantined', 'unsupported_type', 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGszv8zh8TfAeE535DjNxTdx9qkIpLeTkSNNFgLFkMkKe6GCV6BdZrYWOrKcVyhtuR9Rpm89DZDBJvZbvUlJzwowH32TIJhOiNpyEN17Em4RJCtW8PmFOLRzHQvq98N4Hp/zuP8tRV3TJ9TROzwmKNpEvrdZaYTdg06PRtvQpO+iSGUh3MVkwh1Qo1B0KIShqZPYKNw=', '\x804c50319c16f15f80000000006b33bfcce81358aed9708af698d830d84dea9e5a9f4939b994c8271245a12a2f29d4a3bdd9741c853c36d4e10c6cdc99f374382ef5cbba9af36e926facd16f578769c94c14cad7923fdb9645b43e6b0719a815b3b584cb2566ab9fc39b9b8dde48c0b2fce95af4e6aa6b9f55f28c22c57f528419e101772981e7c03735b0e437cf682489dda20920415f3accfade42506962804c3e17a23811cf9a474bf99fa98cd80f33');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-75f2-b23d-4dbe82f1ad95', 'hooks', '\x3925ab67f81bbae0659ab033427ef825fe86ff2f037fe21976084225b8949f86', 'hooks', 'waiting', 'field', 'order.shipped', NULL, NULL, NULL, 1797508800000000, 1797508800001172, 'jcs-1', '\xe4c37b0b5e0fd23f9429960b64afc926502babe66b8207c819ae48b19cfe0fc3', 69, NULL, 'standard-webhooks', 'hooks-1', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGszv8yGQb0xGlWk0xKRs6td+BpkM0l5U/GCenpmSGvAmue+YTyOtRjO7vQfg3Q3DgFVFcfgICWUlK6+zOYJ6F4zjvj63kHHgsl4KesS1KVIb9Daeo7Ep91/t0rZoMr/ybTPBz5+65fXjdzWwdNrTzpBhBg36cxmtLS3k1hGj4RMJb39wQ==', '\x804c50319c16f15f80000000006b33bfccafe5f68d258de04f1d9d7ecbd610d0c510b54471dd1683eab0ead81693bf99570633ac039c857055027af4f2d8ff49750e4805bcc88b344e8b1afb8e7eb6af3f0c83a3b869f221d9b8607be4709066cf3a403fa00fe9c7daba04008778ec1569100da7c321815e6fdfe99a757326963fdf5dc52e459ae9e6ac7c198a9234b14e659df842e0bfef8f624b0470ea1b3492');
INSERT INTO landed.landed_receipts VALUES ('01a283df-9e01-7492-abdc-f4163c1e5e10', 'orders', '\x2514b1f7505eb6796c2fb370eb683c7563afe7fb5d0cc2aedecde604102934c7', 'orders', 'waiting', 'cloudevents', 'order.returned', NULL, NULL, NULL, NULL, 1797508800001186, 'jcs-1', '\x486d20a9d5ebeb535e359904340bc00567ca9c3e686f000bc8e1a11daa6b60f8', 17, 'application/json', 'stand-in', '', 'verified', 'http', NULL, 'accepted', NULL, 'live', NULL, 'acme', NULL, 0, 'LP1~gExQMZwW8V+AAAAAAGszv8xlv5BPtpyDbNNkp05EsihYmMpfzPVQsUZemujjlrhKEf+DoUzsOu7nbRgba/wW4qi1u+TtuHDgJ3BHO0gt22HLtvd19bpDemPSfltCaZ9a9ongJdcOqw4VAIOQ8F5af90pDzKUP7ecc/rNmorlNFjAAaq9B1FqG7uiGJN62qVRyzguRK7tbMfv6QkF5HVGnONX+srBTs4iYOVmrR/IIqYsDCKmwr9faKLOxMLDhrKdbiBf/qRg5WpJrs/kpGSQEZtNXqH9Vhj+PzEP5ZKT7g5k', '\x804c50319c16f15f80000000006b33bfccce8e8d7692425ccd706e8cc89a286c6d8c85d56aff7372dd15fe7208e2097c84bcfad6d9b24f3a056537148f983e2fc879996e6a3d2f58a1daefbffe16ce519d587005369c0b3674dfd9f25eeedaa30241bef2b40c78f834db89e7b23bffc257');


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

INSERT INTO landed.landed_schema VALUES ('log', 1, 1, '2026-12-29 14:12:26.867625+00');
INSERT INTO landed.landed_schema VALUES ('projection', 1, 1, '2026-12-29 14:12:26.894756+00');


--
-- Data for Name: landed_stats; Type: TABLE DATA; Schema: landed; Owner: -
--



--
-- Data for Name: landed_tasks; Type: TABLE DATA; Schema: landed; Owner: -
--

INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7018-825b-d446be2e6542', 1797508800000593, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'unsupported_type/installation/7f6e9ebea895/1/01a283df-9e00-7b16-8c94-8ac5991973c0', 'unsupported_type', '\x804c50319c16f15f80000000006b33bfcc95dcabb2d9f1e016846dd970cd690aee180cdeba9b1299ffc12807d3afa55d4b9642fa75381514a32f23cce190a824440a2ee72653882327f791726bf4c33a384b03ef07b806789d720d4444c19ba1b2e855406da8b73ae8e44bd67eb8ef31e6e1a2acdc2521f580b697f477b3dde9324739c77d6dd4fd64e9d170e315d11c9fc6ec975db329b0f17d9ff50e16fdb6236ef5b6596cd21a4503978b18fcd1ca55138440035ab47621e5a64fbf99beef1ec487260d128fa0106227d1339b9ab31452f49204d260240beafaacc9853cd9a6513c615a51bbaceb8fff3299732a500a5d2f5a426410fee90d936d99755cfbef', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000593, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-77a3-bf37-72eb8c08c2d4', 1797508800000631, NULL, NULL, 0, 2, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800000631, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7ad9-b22e-dff85aa379b9', 1797508800000624, NULL, NULL, 0, 1, NULL, 'effect', 'notify', NULL, NULL, NULL, NULL, NULL, 'acme/customer/7', 'live', 'acme', NULL, 'effect:crm', 'effect:crm', 1797508800272182, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7d7a-9831-2c26f63cbbfa', 1797508800000617, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:printer', NULL, 1797509700000719, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-7744-8009-0107e1f6a5f2', 1797508800000729, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'unknown_outcome/installation/359db996f9af/1/01a283df-9e00-7d59-b2dc-5ec25cd3ab60', 'unknown_outcome', '\x804c50319c16f15f80000000006b33bfcc7ea5254393f1f2df927ad520bb244161c0925a7be6ebb1170e9b59384ff6a4a369059fc95f8f8f4212cdcf313aaaed001046b5b828b93118a8ab02b7dbb8cb040396af3fc3c152d02a60762f3c046a85e87265b1e148e02da1a7777959e9519da0fa3d6612779f135402e6c00900124338e979b874438c00b5411c0c73c1d3ec948dc13de6c0e4bdfffe04aaf4f57d715e8fdff07774179090e5ed2f640bb14ce8ebb7fee03aab8ca322afdc2a176fa72b58f3591f0e6d919e58c301e36a9e854554936d92e50b174f45a3de543ce62e5e42029c80441a3207e782c9873ce3b319d2b064b12d3f5b65cb8230a32b1d74', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000729, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-71b6-8b30-852ebfbe8fbd', 1797508800000799, NULL, NULL, 0, NULL, NULL, 'alert', 'alerts', 'rejected/installation/207d334d84c2/1/01a283df-9e00-7e8f-bd6b-780a05436200', 'rejected', '\x804c50319c16f15f80000000006b33bfcc2470d9aaa7bdf78f09182702e1f1a0a9882e6dea8b5a318c341e04bad746b70cf21af5b1f4af399a1d2ec19220c2c2ee130147c6905332c68df791716010f99e444055275db3511dc707a8067a285b3d12b40cc4a801de8c29bb43ba5cb43449ebd06a84c948898ee0e0a773bccbbd82d2782f44ef534c84f73bfee7251503453cf644815060321e258532c4c1b233a75b641f20fbc5a7b32e24724fa7132d27f42ba8b43b20f116080b6beb05d54779d5af09f68d597a6e6ea77b2c3aa63b20b558e05547001a8102cabef96f6a8b87292502d5b2734161e77d481ec8ac18a9d3dc2a1de1de806206e665ae67a946fe', NULL, NULL, NULL, 'live', NULL, 'queued', 'alert', NULL, 1797508800000799, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-770c-b4cb-5973ec9db30f', 1797508800000609, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'reconcile:bank', NULL, 1797508800659911, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e00-74c0-a484-108d09c05390', 1797508800000613, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800500717, NULL, 1, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-78bc-946e-b4e25024f4e9', 1797508800001096, NULL, NULL, 1, NULL, NULL, 'job', 'pack', 'retriedacme', NULL, '\x804c50319c16f15f80000000006b33bfcc06a3f7be3c7062cbfa9b4753f559b9b5bfc0f23ba2d9bae57bb87079dbe1452339b3973d4d89e5b71a0f015b45c0a4698b0ee76dd63874c584c08a2f5599b4cf21414a4805e08cb8f1b99e3f58967f9a5bad917f663600db974782938bdde56cb496e063eaf82832c7f4765a88c51f9736dca6f6a4febf46efd3184dc159ea0a', '\xc92ad2ede6bc7e38d868fb9c312902fe5bd4f25ac107bbf1873d021d7983371f', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800612849, NULL, 1, 0, NULL, NULL, NULL, NULL, 'LP1~gExQMZwW8V+AAAAAAGszv8ycQVrs1LIAEvM7W+qH5cUzFZrRHstasN0nBPyefQGWO0zKCfn+S+7t8UcRjznfgOy/kPlwkyUCofsVAWakjk5TYbvJu2IJwYL38GnVxZnY17lk0wauKxtyIQD5AIqRQbA=', 'pack, in shop.py line 105', NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-789c-89e1-163892466b8c', 1797508800001174, NULL, NULL, 0, 1797508800001174, '01a283df-9e01-75f2-b23d-4dbe82f1ad95', 'handler', 'hooks.shipped/order.shipped', '01a283df-9e01-75f2-b23d-4dbe82f1ad95', 'order.shipped', NULL, NULL, NULL, '33b10f08422b6e1a', 'live', 'acme', 'queued', 'handle', 'first attempts', 1797508800001174, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-758c-b028-ee2bdf863203', 1797508800001188, NULL, NULL, 0, NULL, '01a283df-9e01-7492-abdc-f4163c1e5e10', 'handler', 'orders.returned/order.returned', '01a283df-9e01-7492-abdc-f4163c1e5e10', 'order.returned', NULL, NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001188, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7e8e-b2d6-c4a8747ddb76', 1797508800001208, NULL, NULL, 0, NULL, NULL, 'job', 'pack', 'waitingacme', NULL, '\x804c50319c16f15f80000000006b33bfcc08fe020006c2683f3e5098708844551d8f02f7d9962ca85c146c7f01296076f7907a36ca5e4deb430317310f84eb5b13dd1ca2f6cc41e0fe57984d5c4b3be10fdbbe2b83363d7a1a0d851507e8c4d2a916e8b7c6d773c1eab9eaab66a4e4d6962e66ae43f659a322479d2e6d7cc4d4b2f0911627489b35f116a2dc00568d896b', '\x641d3e6871cffc5723e7c990690656452e80758de71a38e8ca739a3268192aa0', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001208, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-78d3-971b-76931bffcfc4', 1797508800001212, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797508800001212, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7db2-bada-9de1c3f36577', 1797508800001216, NULL, NULL, 0, NULL, NULL, 'effect', 'label', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:printer', NULL, 1797508800001216, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-735a-9ed4-fa7be302e68a', 1797508800001225, NULL, NULL, 0, 1, NULL, 'job', 'reindex', 'job_01a283df9e017bb6b3c750aebe8bafd5acme', NULL, '\x804c50319c16f15f80000000006b33bfccd6722f7523873fdf268952f7a5fd3305296e039e41cb544cb096a1de68bf0d42975d97076a98cb24a854437a190328b6794c2a4c7924965761709ba9e5717e590b777ab74801306c3657e47a9ee2f78abcb0ddb015b4850677918107135c9fec', NULL, NULL, '97e0fcfa048f0788d7a7c12940bd8ca1271dbb83e0ca60d65ffd1c892f1066b2', 'live', 'acme', 'queued', 'handle', 'job:reindex', 1797508800001225, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7a7a-a070-345473baaf09', 1797508800001230, NULL, NULL, 0, NULL, NULL, 'job', 'count', 'job_01a283df9e01706984685505f6e2888bacme', NULL, '\x804c50319c16f15f80000000006b33bfcc58240cfc3918e2d8c60f008207fa22f9d58f8223e4bdd21060ea23e578186a9c63d181e365be723baa6e050ec5957f036bd552f629e7adbe1a47ce5145ca24e4efee1a75fbfa05818b44b42dc07c61a97e08d428bdb0fbac8d76f5a119e93fc8', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001230, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-712a-92b4-c8f2266e1f91', 1797508800001235, NULL, NULL, 0, NULL, NULL, 'job', 'export', 'job_01a283df9e017b9ebfdafbc2f6f50d58acme', NULL, '\x804c50319c16f15f80000000006b33bfcc36301c748af5a1d5fa097d2329d32976d28622ef4956b0fc8a5c60bd32cc4160dd37a732c3549d12648748928f10e2ad7e9e7b95408d0fa69ef5e8e6b6e493bb9c1dc5664ca8a1459046a5762748765a2cf7afc72bbeb3a633da16e10d4bc11e', NULL, NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797508800001235, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7757-9cc5-c5562058b3cc', 1797508800001241, NULL, NULL, 0, 3, NULL, 'message', 'stock', '01a283df-9e01-7a09-a663-880ca6748a01', 'stock.changed', '\x804c50319c16f15f80000000006b33bfccc12ebf052bb991a1925f58cb95b4538bdee3488069374b9f8c8fecaffd92bd46f84c6b44faa6f957537953705daa288002b6199943a91e9aed98059bc5b47ef80c40b16ea8a99d30ea62642d4cc4f74aebba67f95f3de962dbba1923dabf92c1', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001241, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7c23-be51-71849ffcd043', 1797508800001249, NULL, NULL, 0, 4, NULL, 'message', 'stock', '01a283df-9e01-7b06-a509-38b959b8cef4', 'stock.changed', '\x804c50319c16f15f80000000006b33bfcccf24ffc05c9d30255cb62dd285893d96aee6230c1962d52284c019cb52a730ef741c3635c5f8b4a62d46944dc435ec606ba9c5483fd21bdd1b70d90b8092e2fd8168ba19752c7be71771e3560883c0a4a19550c1077449df681ab3f680eba507', NULL, NULL, 'acme/tea', 'live', 'acme', 'queued', 'publish:stock', 'outbox:stock', 1797508800001249, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7a64-ba16-f2676fa7f83c', 1797508800001253, 1797530400001253, 21600000000, 0, NULL, NULL, 'job', 'pack', 'delayedacme', NULL, '\x804c50319c16f15f80000000006b33bfcc365526ccaec59c4126e813695eef3c3d57bac85a3068f82fdf2e71ea4a6a610860ce6d5c4884ddd7186e0b83125add59c2d4595c2130ffcfaa4572e8e1b9c2f89bc614360ef3dd3573bb7981a0db616f4b00de994b7192d10d050fdd9d643d69031434b502cbabc7dadd05b3dade6d806772be2e4bcd820296868cdad2ddecf1', '\x747f7d4dc65327fd91db301fdfca6de6a0d604f7b73c9b0618eb4db13c33cc74', NULL, NULL, 'live', 'acme', 'queued', 'handle', NULL, 1797530400001253, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7e38-a03f-700971e6e17e', 1797508800001268, NULL, NULL, 0, NULL, NULL, 'effect', 'charge', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:bank', NULL, 1797530400001268, NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO landed.landed_tasks VALUES ('01a283df-9e01-7483-883b-17a08a951bf6', 1797508800001288, NULL, NULL, 0, NULL, NULL, 'effect', 'thank', NULL, NULL, NULL, NULL, NULL, NULL, 'live', 'acme', NULL, 'effect:mail', NULL, 1797508800001288, NULL, 1, 0, 1797508810001297, '01a283df-9e01-7b2a-a7ca-3ae758755c60', 'vm/11740', NULL, NULL, NULL, NULL);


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


