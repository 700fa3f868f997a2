BEGIN TRANSACTION;
CREATE TABLE handled (entry text);
INSERT INTO "handled" VALUES('gift 1: 500');
INSERT INTO "handled" VALUES('other 1: 100');
INSERT INTO "handled" VALUES('gift 2: -100');
CREATE TABLE landed_alerts (
    group_id TEXT NOT NULL,
    cause TEXT NOT NULL,
    raised_at BIGINT DEFAULT 0 NOT NULL,
    requested_at BIGINT DEFAULT 0 NOT NULL,
    unpaged_since BIGINT DEFAULT 0 NOT NULL,
    is_urgent BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (group_id, cause)
);
CREATE TABLE landed_attempts (
    task_id CHAR(32) NOT NULL,
    attempt_no BIGINT NOT NULL,
    started_at BIGINT NOT NULL,
    ended_at BIGINT,
    worker TEXT NOT NULL,
    outcome TEXT,
    request TEXT,
    response_code TEXT,
    response_digest BLOB,
    error TEXT,
    traceback TEXT,
    late_outcome TEXT,
    late_at BIGINT,
    request_digest BLOB,
    error_code TEXT,
    error_location TEXT, is_ended_by_read BOOLEAN DEFAULT 0 NOT NULL, ending TEXT, start_token CHAR(32),
    PRIMARY KEY (task_id, attempt_no)
);
CREATE TABLE landed_audit_log (
    action_id CHAR(32) NOT NULL,
    actor TEXT NOT NULL,
    action TEXT NOT NULL,
    subject TEXT NOT NULL,
    reason TEXT NOT NULL,
    "before" TEXT NOT NULL,
    "after" TEXT NOT NULL,
    at BIGINT NOT NULL,
    PRIMARY KEY (action_id)
);
CREATE TABLE landed_contracts (
    digest BLOB NOT NULL,
    registration_id CHAR(32) NOT NULL,
    api TEXT NOT NULL,
    declaration BLOB NOT NULL,
    registered_at BIGINT NOT NULL,
    PRIMARY KEY (digest, registration_id)
);
CREATE TABLE landed_effect_causes (
    effect_id CHAR(32) NOT NULL,
    cause_kind TEXT NOT NULL,
    cause_id TEXT NOT NULL,
    function TEXT,
    requested_at BIGINT NOT NULL,
    origin TEXT DEFAULT 'live' NOT NULL,
    PRIMARY KEY (effect_id, cause_kind, cause_id)
);
CREATE TABLE landed_effects (
    effect_id CHAR(32) NOT NULL,
    api TEXT NOT NULL,
    function TEXT NOT NULL,
    effect_key TEXT,
    payload BLOB,
    payload_form TEXT NOT NULL,
    fingerprint BLOB NOT NULL,
    idempotency_key CHAR(32) NOT NULL,
    pinned_key CHAR(32),
    triggered_at BIGINT,
    contract_digest BLOB NOT NULL,
    order_domain TEXT,
    order_key TEXT,
    version BIGINT,
    order_policy TEXT,
    state TEXT NOT NULL,
    reason TEXT,
    certainty TEXT,
    attempt_no BIGINT DEFAULT 0 NOT NULL,
    first_unknown_attempt BIGINT,
    endpoint_digest BLOB,
    first_started_at BIGINT,
    last_started_at BIGINT,
    key_known_since BIGINT,
    send_deadline BIGINT,
    not_before BIGINT,
    not_after BIGINT,
    is_absence_final BOOLEAN NOT NULL,
    has_late_success BOOLEAN NOT NULL,
    is_contradicted BOOLEAN NOT NULL,
    is_cancel_requested BOOLEAN NOT NULL,
    awaits_operator BOOLEAN NOT NULL,
    status_code BIGINT,
    lookup_count BIGINT DEFAULT 0 NOT NULL,
    uncounted_attempts BIGINT DEFAULT 0 NOT NULL,
    supersedes CHAR(32),
    superseded_by CHAR(32),
    traceparent TEXT,
    tenant TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    created_at BIGINT NOT NULL,
    finished_at BIGINT,
    erased_level BIGINT DEFAULT 0 NOT NULL,
    try_now_at BIGINT,
    result BLOB, is_awaited BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (effect_id),
    CONSTRAINT landed_effects_key UNIQUE (idempotency_key),
    CONSTRAINT landed_effects_state CHECK (state IN ('pending','sending','retry','accepted','unknown','parked','confirmed','rejected','fenced','cancelled'))
);
CREATE TABLE landed_finished_tasks (
    task_id CHAR(32) NOT NULL,
    created_at BIGINT NOT NULL,
    not_before BIGINT,
    delay_us BIGINT,
    attempts BIGINT DEFAULT 0 NOT NULL,
    order_seq BIGINT,
    cause_id CHAR(32),
    kind TEXT NOT NULL,
    function TEXT NOT NULL,
    "key" TEXT,
    type TEXT,
    body BLOB,
    arguments_digest BLOB,
    cause_digest TEXT,
    order_key TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    tenant TEXT,
    state TEXT NOT NULL,
    finished_at BIGINT NOT NULL,
    last_error TEXT,
    proof TEXT,
    lost_workers BIGINT DEFAULT 0 NOT NULL, enqueued_by CHAR(32), done_token CHAR(32),
    PRIMARY KEY (task_id),
    CONSTRAINT landed_finished_tasks_key UNIQUE (kind, function, "key"),
    CONSTRAINT landed_finished_tasks_kind CHECK (kind IN ('job','handler','done','message','alert')),
    CONSTRAINT landed_finished_tasks_state CHECK (state IN ('done','cancelled'))
);
INSERT INTO "landed_finished_tasks" VALUES('01a2fbf8f4ec7663ae45d83173a5c33b',1799523726572000,NULL,NULL,0,1,'01a2fbf8f4df71fdb844cce2e38fa2bb','handler','aggregates.handle/card.added','01a2fbf8-f4df-71fd-b844-cce2e38fa2bb','card.added',NULL,NULL,NULL,'bc02cf5f84a17f74df3a493cda06bb2514461ca8a43840f0bebaf1dc7b4fb9fb','live',NULL,'done',1799523726597000,NULL,NULL,0,NULL,'01a2fbf8f4f671649580a152768cbf97');
INSERT INTO "landed_finished_tasks" VALUES('01a2fbf8f4ec7663ae46d58cefa47f97',1799523726572000,NULL,NULL,0,1,'01a2fbf8f4df71fdb846859b3ea5ff1e','handler','aggregates.handle/card.added','01a2fbf8-f4df-71fd-b846-859b3ea5ff1e','card.added',NULL,NULL,NULL,'aeef6ddbb6cf93969b92e76459a374c4dd06c0dbb743fd5c9da519fe3b270d0f','live',NULL,'done',1799523726607000,NULL,NULL,0,NULL,'01a2fbf8f4f671649580a152768cbf97');
INSERT INTO "landed_finished_tasks" VALUES('01a2fbf8f4ec7663ae46b2a04c2ce29c',1799523726572000,NULL,NULL,0,2,'01a2fbf8f4df71fdb845b72a9513a430','handler','aggregates.handle/card.added','01a2fbf8-f4df-71fd-b845-b72a9513a430','card.added',NULL,NULL,NULL,'bc02cf5f84a17f74df3a493cda06bb2514461ca8a43840f0bebaf1dc7b4fb9fb','live',NULL,'done',1799523726666000,NULL,NULL,0,NULL,'01a2fbf8f545764ba2459934a0e8268b');
CREATE TABLE landed_flow_calls (
    flow_id CHAR(32) NOT NULL,
    position BIGINT NOT NULL,
    ordinal BIGINT NOT NULL,
    target_id CHAR(32) NOT NULL,
    is_open BOOLEAN NOT NULL,
    needs_value BOOLEAN NOT NULL,
    PRIMARY KEY (flow_id, position, ordinal)
);
CREATE TABLE landed_flow_signals (
    flow_id CHAR(32) NOT NULL,
    name TEXT NOT NULL,
    sent_at BIGINT NOT NULL,
    triggered_at BIGINT NOT NULL,
    is_late BOOLEAN NOT NULL,
    value_digest BLOB NOT NULL,
    value BLOB,
    PRIMARY KEY (flow_id, name)
);
CREATE TABLE landed_flow_steps (
    flow_id CHAR(32) NOT NULL,
    position BIGINT NOT NULL,
    started_at BIGINT NOT NULL,
    finished_at BIGINT,
    triggered_at BIGINT NOT NULL,
    unfinished BIGINT NOT NULL,
    delay_us BIGINT,
    timer_id CHAR(32),
    kind TEXT NOT NULL,
    name TEXT NOT NULL,
    state TEXT NOT NULL,
    added TEXT,
    arguments_digest BLOB,
    outcome BLOB,
    PRIMARY KEY (flow_id, position)
);
CREATE TABLE landed_flows (
    flow_id CHAR(32) NOT NULL,
    created_at BIGINT NOT NULL,
    finished_at BIGINT,
    triggered_at BIGINT NOT NULL,
    turns BIGINT DEFAULT 0 NOT NULL,
    erased_level BIGINT DEFAULT 0 NOT NULL,
    is_awaited BOOLEAN NOT NULL,
    function TEXT NOT NULL,
    "key" TEXT,
    tenant TEXT,
    state TEXT NOT NULL,
    cause_digest TEXT,
    enqueued_by CHAR(32),
    arguments_digest BLOB NOT NULL,
    arguments BLOB,
    outcome BLOB,
    PRIMARY KEY (flow_id),
    CONSTRAINT landed_flows_state CHECK (state IN ('running','succeeded','rejected','cancelled','abandoned'))
);
CREATE TABLE landed_functions (
    topic TEXT NOT NULL,
    function TEXT NOT NULL,
    shared_name TEXT,
    lineage TEXT,
    about TEXT,
    names TEXT,
    key_template TEXT,
    PRIMARY KEY (topic, function)
);
INSERT INTO "landed_functions" VALUES('event/aggregates/card.added','aggregates.handle/card.added','aggregates.handle','aggregates.handle',NULL,NULL,NULL);
CREATE TABLE landed_incidents (
    incident_id CHAR(32) NOT NULL,
    kind TEXT NOT NULL,
    subject_kind TEXT NOT NULL,
    subject_id TEXT NOT NULL,
    cause TEXT NOT NULL,
    severity TEXT NOT NULL,
    owner TEXT NOT NULL,
    description TEXT NOT NULL,
    opened_at BIGINT NOT NULL,
    state TEXT DEFAULT 'open' NOT NULL,
    decision_id CHAR(32),
    closed_by TEXT,
    closed_at BIGINT,
    resolution_note TEXT,
    PRIMARY KEY (incident_id),
    CONSTRAINT landed_incidents_state CHECK (state IN ('open','retrying','closed'))
);
CREATE TABLE landed_lineage (
    id INTEGER NOT NULL,
    identity TEXT DEFAULT '{}' NOT NULL,
    marks BIGINT DEFAULT 0 NOT NULL,
    marked_at BIGINT NOT NULL,
    restores TEXT DEFAULT '[]' NOT NULL,
    restored_at BIGINT DEFAULT 0 NOT NULL,
    version_floor BIGINT DEFAULT 0 NOT NULL,
    is_paused BOOLEAN NOT NULL,
    PRIMARY KEY (id)
);
INSERT INTO "landed_lineage" VALUES(1,'{"server":null,"objects":null,"cluster":null,"timeline":null,"has_synchronous_standby":false,"file":"242c3e60-d2c7-4d54-8d43-11e2b7cee12c/10258722"}',8,1799523726693000,'[]',0,0,0);
CREATE TABLE landed_markers (
    due_at BIGINT,
    digest BLOB NOT NULL,
    fingerprint BLOB NOT NULL,
    state TEXT NOT NULL,
    details TEXT,
    PRIMARY KEY (digest)
) WITHOUT ROWID;
CREATE TABLE landed_meta (
    name TEXT NOT NULL,
    value TEXT NOT NULL,
    PRIMARY KEY (name)
);
INSERT INTO "landed_meta" VALUES('installation','554fbcc24c83b305d6970bf4e86674d42932adaed33ba3529f4daaada582952d');
INSERT INTO "landed_meta" VALUES('digest_key','d60cbb4a78ff1d757208d6cb9059c8509d08c6eb280a0e084e0345e07ea7ad57');
INSERT INTO "landed_meta" VALUES('app_name','cards');
INSERT INTO "landed_meta" VALUES('digest_key_check','6904d77714e2a4bdfc8856d43b6b87dcd007a1f67fcd2e2d7224f527d90d1f72');
INSERT INTO "landed_meta" VALUES('release','{"aggregate card":{"module":"tests.db.releases.v0_1_0.cards","role":"aggregate"},"aggregate points":{"module":"tests.db.releases.v0_1_0.cards","role":"aggregate"},"handler aggregates.handle/card.added":{"module":"tests.db.releases.v0_1_0.cards","role":"event/aggregates/card.added"},"option tenants":{"key":"off"},"source aggregates":{"module":"tests.db.releases.v0_1_0.cards","role":"source"}}');
INSERT INTO "landed_meta" VALUES('release/bc2ef2038b684d5da15479794d1696c6','');
INSERT INTO "landed_meta" VALUES('feed_cursor/aggregates','{"log":["7976d83b-55f0-4245-8d03-20cd2d7fa556",0],"after":214,"newest_ms":1799523726508,"begun":[0,0]}');
INSERT INTO "landed_meta" VALUES('retried by/37a8eec1ce19687d132fe29051dca629','9d8ffd62211bb3c2dac0baa714ff1d8d 0');
INSERT INTO "landed_meta" VALUES('newest_us','1799523726710000');
CREATE TABLE landed_migrations (
	tables TEXT NOT NULL, 
	version INTEGER NOT NULL, 
	oldest_compatible INTEGER NOT NULL, 
	applied_at DATETIME DEFAULT CURRENT_TIMESTAMP, 
	PRIMARY KEY (tables, version)
);
INSERT INTO "landed_migrations" VALUES('core',1,1,'2027-01-09 19:42:06');
INSERT INTO "landed_migrations" VALUES('core',2,1,'2027-01-09 19:42:06');
INSERT INTO "landed_migrations" VALUES('core',3,3,'2027-01-09 19:42:06');
INSERT INTO "landed_migrations" VALUES('core',4,4,'2027-01-09 19:42:06');
CREATE TABLE landed_order_heads (
    order_domain TEXT NOT NULL,
    order_key TEXT NOT NULL,
    last_seq BIGINT DEFAULT 0 NOT NULL,
    last_version BIGINT,
    confirmed_version BIGINT,
    confirmed_at BIGINT,
    PRIMARY KEY (order_domain, order_key)
);
INSERT INTO "landed_order_heads" VALUES('source:aggregates','281b34eec42d7d80ce05dd8047a26e76',1,NULL,NULL,NULL);
INSERT INTO "landed_order_heads" VALUES('source:aggregates','29069c6608e132f01893001be3fc8906',2,NULL,NULL,NULL);
CREATE TABLE landed_page_groups (
    group_id TEXT NOT NULL,
    locked_at BIGINT NOT NULL,
    quiet_until BIGINT DEFAULT 0 NOT NULL,
    covered_until BIGINT DEFAULT 0 NOT NULL,
    page_id BIGINT DEFAULT 0 NOT NULL,
    accepted_by TEXT DEFAULT '' NOT NULL,
    PRIMARY KEY (group_id)
);
CREATE TABLE landed_projection_cursors (
    name TEXT NOT NULL,
    revision BIGINT NOT NULL,
    state TEXT NOT NULL,
    behind_since BIGINT,
    checked_at BIGINT NOT NULL,
    PRIMARY KEY (name)
);
INSERT INTO "landed_projection_cursors" VALUES('balances',4,'{"log":["7976d83b-55f0-4245-8d03-20cd2d7fa556",0],"version":1,"after":214,"anchor":[6,"2180eed055635d61bba6e55f6f9a5c0c46a4567b17ba5a928e24823fb00d1bf7127466901c5351baa55d6828da6fb104/1/1@1799523726341"],"handled":{"card.added":"46a4567b-17ba-5a92-8e24-823fb00d1bf7"},"skipped":["3ce797a1-1702-5793-b8be-171285a45008"],"events":3,"events_before":0}',NULL,1799523726542000);
CREATE TABLE landed_projection_versions (
    projection TEXT NOT NULL,
    "key" BLOB NOT NULL,
    version BIGINT NOT NULL,
    aggregate_id TEXT NOT NULL,
    tenant TEXT,
    PRIMARY KEY (projection, "key")
);
INSERT INTO "landed_projection_versions" VALUES('balances',X'2180EED055635D61BBA6E55F6F9A5C0C46A4567B17BA5A928E24823FB00D1BF7321B11E592FB519EB060C692DEC77913',2,'gift',NULL);
INSERT INTO "landed_projection_versions" VALUES('balances',X'2180EED055635D61BBA6E55F6F9A5C0C46A4567B17BA5A928E24823FB00D1BF7127466901C5351BAA55D6828DA6FB104',1,'other',NULL);
CREATE TABLE landed_quarantine (
    receipt_id CHAR(32) NOT NULL,
    reason TEXT NOT NULL,
    detail TEXT NOT NULL,
    owner TEXT NOT NULL,
    opened_at BIGINT NOT NULL,
    order_key TEXT,
    order_seq BIGINT,
    decision TEXT DEFAULT 'open' NOT NULL,
    decided_by TEXT,
    decided_at BIGINT,
    decision_note TEXT,
    differing_fields TEXT,
    PRIMARY KEY (receipt_id),
    CONSTRAINT landed_quarantine_decision CHECK (decision IN ('open','released','rejected'))
);
CREATE TABLE landed_queues (
    queue TEXT NOT NULL,
    paused_at BIGINT,
    paused_by TEXT,
    pause_reason TEXT,
    checked_at BIGINT,
    failing_since BIGINT,
    lag BIGINT,
    lease_owner TEXT,
    lease_until BIGINT,
    holders TEXT,
    grants TEXT,
    PRIMARY KEY (queue)
);
CREATE TABLE landed_receipt_conflicts (
    conflict_id CHAR(32) NOT NULL,
    receipt_id CHAR(32) NOT NULL,
    fingerprint_form TEXT NOT NULL,
    fingerprint BLOB NOT NULL,
    body BLOB,
    schema_version TEXT,
    auth_key_id TEXT NOT NULL,
    received_at BIGINT NOT NULL,
    PRIMARY KEY (conflict_id),
    CONSTRAINT landed_conflicts_once UNIQUE (receipt_id, fingerprint)
);
CREATE TABLE landed_receipts (
    receipt_id CHAR(32) NOT NULL,
    source TEXT NOT NULL,
    identity_digest BLOB NOT NULL,
    event_source TEXT,
    event_id TEXT,
    identity_rule TEXT NOT NULL,
    type TEXT NOT NULL,
    schema_version TEXT,
    subject TEXT,
    occurred_at BIGINT,
    signed_at BIGINT,
    received_at BIGINT NOT NULL,
    fingerprint_form TEXT NOT NULL,
    fingerprint BLOB NOT NULL,
    size_bytes BIGINT NOT NULL,
    content_type TEXT,
    auth_method TEXT NOT NULL,
    auth_key_id TEXT NOT NULL,
    auth_result TEXT NOT NULL,
    transport TEXT NOT NULL,
    transport_ref TEXT,
    disposition TEXT NOT NULL,
    disposition_reason TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    sequence TEXT,
    tenant TEXT,
    finished_at BIGINT,
    erased_level BIGINT DEFAULT 0 NOT NULL,
    headers TEXT,
    body BLOB,
    is_conflict BOOLEAN DEFAULT 0 NOT NULL,
    id_suffix TEXT,
    PRIMARY KEY (receipt_id),
    CONSTRAINT landed_receipts_identity UNIQUE (identity_digest),
    CONSTRAINT landed_receipts_disposition CHECK (disposition IN ('accepted','ignored','quarantined','released','rejected'))
);
INSERT INTO "landed_receipts" VALUES('01a2fbf8f4df71fdb846859b3ea5ff1e','aggregates',X'BC522782258C5B702E23264A0802406643596A9B2ED444C1F70F65D8E3FF7E2B','aggregates','4210770d-cfd1-577b-bc80-5d4123e9a590','field','card.added',NULL,'card/other',1799523726341000,NULL,1799523726559000,'jcs-1',X'9802BE3E07AEC572985D98223E507A75CF505D7C71D487B4BF4BC46B3E22A917',72,'application/json','log','log:7976d83b-55f0-4245-8d03-20cd2d7fa556','verified','log','6','accepted',NULL,'live',NULL,NULL,1799523726639000,0,'{}',X'7B226576656E74223A7B226E616D65223A226164646564222C226964223A226F74686572222C2264617461223A7B2263656E7473223A3130307D7D2C2276657273696F6E223A317D',0,NULL);
INSERT INTO "landed_receipts" VALUES('01a2fbf8f4df71fdb844cce2e38fa2bb','aggregates',X'88B3B3A904DE4CD21B74728AFEB7F596626E53E471AB5899C213813999F61CED','aggregates','18d60648-898f-5322-a016-7911e82568a3','field','card.added',NULL,'card/gift',1799523726337000,NULL,1799523726559000,'jcs-1',X'4BB53EB7129A949746AB81EB41B24CCCD528197C2B1BAB049CF15E8D6052B912',71,'application/json','log','log:7976d83b-55f0-4245-8d03-20cd2d7fa556','verified','log','3','accepted',NULL,'live',NULL,NULL,1799523726639000,0,'{}',X'7B226576656E74223A7B226E616D65223A226164646564222C226964223A2267696674222C2264617461223A7B2263656E7473223A3530307D7D2C2276657273696F6E223A317D',0,NULL);
INSERT INTO "landed_receipts" VALUES('01a2fbf8f4df71fdb845b72a9513a430','aggregates',X'FDC1EA482A498E4805F968B8EE63C580B7BE81D9201128B7406C839F25F676B7','aggregates','cd5907a3-deb0-551e-9e4c-2760b07a2867','field','card.added',NULL,'card/gift',1799523726341000,NULL,1799523726559000,'jcs-1',X'738444E38F6D58DEBEB440A2B3D4BDB8E980C21AAA6E7979641850D49E561FA5',72,'application/json','log','log:7976d83b-55f0-4245-8d03-20cd2d7fa556','verified','log','5','accepted',NULL,'live',NULL,NULL,1799523726720000,0,'{}',X'7B226576656E74223A7B226E616D65223A226164646564222C226964223A2267696674222C2264617461223A7B2263656E7473223A2D3130307D7D2C2276657273696F6E223A327D',0,NULL);
CREATE TABLE landed_reconciliations (
    reconciliation_id CHAR(32) NOT NULL,
    effect_id CHAR(32) NOT NULL,
    checked_at BIGINT NOT NULL,
    method TEXT NOT NULL,
    result TEXT NOT NULL,
    finality TEXT DEFAULT 'none' NOT NULL,
    evidence_digest BLOB,
    evidence TEXT,
    decision TEXT NOT NULL,
    repeats BIGINT DEFAULT 1 NOT NULL,
    PRIMARY KEY (reconciliation_id)
);
CREATE TABLE landed_replays (
    replay_id CHAR(32) NOT NULL,
    kind TEXT NOT NULL,
    source TEXT NOT NULL,
    input TEXT NOT NULL,
    requested_by TEXT NOT NULL,
    approved_by TEXT NOT NULL,
    reason TEXT NOT NULL,
    started_at BIGINT NOT NULL,
    ended_at BIGINT,
    report TEXT,
    PRIMARY KEY (replay_id)
);
CREATE TABLE landed_stats (
    period_s BIGINT NOT NULL,
    function TEXT NOT NULL,
    start_at BIGINT NOT NULL,
    kind TEXT NOT NULL,
    outcome TEXT NOT NULL,
    bucket_ms BIGINT NOT NULL,
    count BIGINT NOT NULL,
    duration_us BIGINT NOT NULL,
    PRIMARY KEY (period_s, function, start_at, kind, outcome, bucket_ms)
);
INSERT INTO "landed_stats" VALUES(0,'aggregates.handle/card.added',0,'handler','succeeded',5,1,4105);
INSERT INTO "landed_stats" VALUES(0,'aggregates.handle/card.added',0,'handler','succeeded',25,2,15479);
INSERT INTO "landed_stats" VALUES(60,'',1799523720000000,'handler','succeeded',0,3,19584);
INSERT INTO "landed_stats" VALUES(60,'aggregates.handle/card.added',1799523720000000,'handler','succeeded',0,3,19584);
INSERT INTO "landed_stats" VALUES(3600,'',1799521200000000,'handler','succeeded',0,3,19584);
INSERT INTO "landed_stats" VALUES(3600,'aggregates.handle/card.added',1799521200000000,'handler','succeeded',0,3,19584);
CREATE TABLE landed_tasks (
    task_id CHAR(32) NOT NULL,
    created_at BIGINT NOT NULL,
    not_before BIGINT,
    delay_us BIGINT,
    attempts BIGINT DEFAULT 0 NOT NULL,
    order_seq BIGINT,
    cause_id CHAR(32),
    kind TEXT NOT NULL,
    function TEXT NOT NULL,
    "key" TEXT,
    type TEXT,
    body BLOB,
    arguments_digest BLOB,
    cause_digest TEXT,
    order_key TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    tenant TEXT,
    state TEXT,
    queue TEXT NOT NULL,
    order_domain TEXT,
    ready_at BIGINT,
    triggered_at BIGINT,
    claims BIGINT DEFAULT 0 NOT NULL,
    expired_leases BIGINT DEFAULT 0 NOT NULL,
    lease_until BIGINT,
    lease_token CHAR(32),
    worker TEXT,
    last_error TEXT,
    error_location TEXT,
    traceparent TEXT,
    is_blocked BOOLEAN DEFAULT 0 NOT NULL,
    lost_workers BIGINT DEFAULT 0 NOT NULL,
    interruptions BIGINT DEFAULT 0 NOT NULL,
    retry_after_until BIGINT,
    run_started_at BIGINT, enqueued_by CHAR(32), is_expiry_expected BOOLEAN DEFAULT 0 NOT NULL, is_started BOOLEAN DEFAULT 0 NOT NULL, ending TEXT,
    PRIMARY KEY (task_id),
    CONSTRAINT landed_tasks_kind CHECK (kind IN ('job','handler','done','message','alert','effect','placeholder')),
    CONSTRAINT landed_tasks_state CHECK (state IN ('queued','parked'))
);
CREATE TABLE landed_workers (
    worker_id CHAR(32) NOT NULL,
    host TEXT NOT NULL,
    pid BIGINT NOT NULL,
    version TEXT NOT NULL,
    started_at BIGINT NOT NULL,
    seen_at BIGINT NOT NULL,
    queues TEXT NOT NULL,
    functions TEXT DEFAULT '[]' NOT NULL,
    has_stopped BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (worker_id)
);
CREATE TABLE projected (entry text);
INSERT INTO "projected" VALUES('gift 1: 500');
INSERT INTO "projected" VALUES('gift 2: -100');
INSERT INTO "projected" VALUES('other 1: 100');
CREATE INDEX landed_receipts_activity ON landed_receipts (disposition, receipt_id) WHERE disposition IN ('ignored','quarantined','rejected');
CREATE INDEX landed_receipts_event ON landed_receipts (event_id);
CREATE INDEX landed_receipts_finished ON landed_receipts (finished_at) WHERE finished_at IS NOT NULL;
CREATE INDEX landed_receipts_subject ON landed_receipts (subject) WHERE subject IS NOT NULL;
CREATE INDEX landed_receipts_tenant_activity ON landed_receipts (tenant, disposition, receipt_id) WHERE tenant IS NOT NULL AND disposition IN ('ignored','quarantined','rejected');
CREATE INDEX landed_receipts_type ON landed_receipts (source, type, received_at);
CREATE INDEX landed_receipts_unfinished ON landed_receipts (received_at) WHERE finished_at IS NULL;
CREATE TRIGGER landed_receipts_immutable BEFORE UPDATE OF body ON main.landed_receipts FOR EACH ROW
WHEN (OLD.disposition IN ('quarantined','rejected') AND ((NEW.body IS NOT OLD.body AND NEW.body IS NOT NULL AND substr(NEW.body, 1, 4) <> x'804c5031')))
BEGIN SELECT RAISE(ABORT, 'landed_receipts: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_quarantine_open ON landed_quarantine (opened_at) WHERE decision = 'open';
CREATE TRIGGER landed_quarantine_no_delete BEFORE DELETE ON main.landed_quarantine FOR EACH ROW
WHEN (OLD.decision = 'open')
BEGIN SELECT RAISE(ABORT, 'landed_quarantine: open rows are never deleted'); END;
CREATE TRIGGER landed_quarantine_immutable BEFORE UPDATE OF receipt_id, reason, owner, opened_at, detail
ON main.landed_quarantine FOR EACH ROW
WHEN (NEW.receipt_id IS NOT OLD.receipt_id OR NEW.reason IS NOT OLD.reason OR NEW.owner IS NOT OLD.owner
  OR NEW.opened_at IS NOT OLD.opened_at
  OR (NEW.detail IS NOT OLD.detail AND NEW.detail <> '' AND substr(NEW.detail, 1, 4) <> 'LP1~'))
BEGIN SELECT RAISE(ABORT, 'landed_quarantine: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_tasks_activity ON landed_tasks (kind, function, state, task_id);
CREATE INDEX landed_tasks_cause ON landed_tasks (cause_id) WHERE cause_id IS NOT NULL;
CREATE INDEX landed_tasks_due ON landed_tasks (queue, function, ready_at);
CREATE INDEX landed_tasks_failing ON landed_tasks (created_at) WHERE state = 'queued' AND last_error IS NOT NULL;
CREATE INDEX landed_tasks_order ON landed_tasks (order_key, order_domain, queue, order_seq) WHERE order_key IS NOT NULL;
CREATE INDEX landed_tasks_tenant_activity ON landed_tasks (tenant, kind, function, state, task_id) WHERE tenant IS NOT NULL AND state IS NOT NULL;
CREATE INDEX landed_tasks_tenant_due ON landed_tasks (queue, function, tenant, ready_at) WHERE tenant IS NOT NULL;
CREATE UNIQUE INDEX landed_tasks_key ON landed_tasks (kind, function, "key") WHERE key IS NOT NULL;
CREATE INDEX landed_tasks_free ON landed_tasks (queue, function, (ready_at + 0)) WHERE NOT is_blocked;
CREATE INDEX landed_tasks_tenant_free ON landed_tasks (queue, function, tenant, (ready_at + 0)) WHERE tenant IS NOT NULL AND NOT is_blocked;
CREATE INDEX landed_tasks_cause_digest ON landed_tasks (cause_digest) WHERE cause_digest IS NOT NULL;
CREATE INDEX landed_finished_tasks_activity ON landed_finished_tasks (kind, function, state, finished_at, task_id);
CREATE INDEX landed_finished_tasks_cause ON landed_finished_tasks (cause_id) WHERE cause_id IS NOT NULL;
CREATE INDEX landed_finished_tasks_oldest ON landed_finished_tasks (finished_at) WHERE state IN ('done','cancelled');
CREATE INDEX landed_finished_tasks_tenant_activity ON landed_finished_tasks (tenant, kind, function, state, finished_at, task_id) WHERE tenant IS NOT NULL;
CREATE INDEX landed_finished_tasks_cause_digest ON landed_finished_tasks (cause_digest) WHERE cause_digest IS NOT NULL;
CREATE INDEX landed_effects_activity ON landed_effects (function, state, finished_at, effect_id);
CREATE INDEX landed_effects_business_key ON landed_effects (effect_key);
CREATE INDEX landed_effects_confirmed_order ON landed_effects (order_domain, order_key, version) WHERE order_domain IS NOT NULL AND state IN ('confirmed');
CREATE INDEX landed_effects_deadline ON landed_effects (not_after) WHERE not_after IS NOT NULL AND state IN ('pending','retry','parked');
CREATE INDEX landed_effects_finished ON landed_effects (finished_at) WHERE finished_at IS NOT NULL;
CREATE INDEX landed_effects_pinned_key ON landed_effects (pinned_key) WHERE pinned_key IS NOT NULL;
CREATE INDEX landed_effects_retry ON landed_effects (created_at) WHERE state = 'retry';
CREATE INDEX landed_effects_sending ON landed_effects (send_deadline) WHERE state = 'sending';
CREATE INDEX landed_effects_tenant_activity ON landed_effects (tenant, function, state, finished_at, effect_id) WHERE tenant IS NOT NULL;
CREATE INDEX landed_effects_unknown ON landed_effects (api, key_known_since) WHERE state IN ('unknown','accepted');
CREATE INDEX landed_effects_unknown_ids ON landed_effects (effect_id) WHERE state IN ('unknown','accepted');
CREATE UNIQUE INDEX landed_effects_version ON landed_effects (order_domain, order_key, version) WHERE order_policy IS NOT NULL;
CREATE TRIGGER landed_effects_immutable BEFORE UPDATE OF effect_id, api, function, payload_form, fingerprint, idempotency_key, tenant, created_at, payload, effect_key
ON main.landed_effects FOR EACH ROW
WHEN (NEW.effect_id IS NOT OLD.effect_id OR NEW.api IS NOT OLD.api OR NEW.function IS NOT OLD.function
  OR NEW.payload_form IS NOT OLD.payload_form OR NEW.fingerprint IS NOT OLD.fingerprint
  OR NEW.idempotency_key IS NOT OLD.idempotency_key OR NEW.tenant IS NOT OLD.tenant
  OR NEW.created_at IS NOT OLD.created_at
  OR (NEW.payload IS NOT OLD.payload AND NEW.payload IS NOT NULL AND substr(NEW.payload, 1, 4) <> x'804c5031')
  OR (NEW.effect_key IS NOT OLD.effect_key AND NEW.effect_key IS NOT NULL))
BEGIN SELECT RAISE(ABORT, 'landed_effects: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_effect_causes_cause ON landed_effect_causes (cause_kind, cause_id);
CREATE INDEX landed_reconciliations_effect ON landed_reconciliations (effect_id, checked_at);
CREATE TRIGGER landed_markers_no_delete BEFORE DELETE ON main.landed_markers FOR EACH ROW
BEGIN SELECT RAISE(ABORT, 'landed_markers: rows are never deleted'); END;
CREATE INDEX landed_incidents_causes ON landed_incidents (cause, opened_at, state, decision_id) WHERE state <> 'closed';
CREATE INDEX landed_incidents_closed ON landed_incidents (closed_at, incident_id) WHERE state = 'closed';
CREATE INDEX landed_incidents_oldest ON landed_incidents (opened_at) WHERE state <> 'closed';
CREATE INDEX landed_incidents_subject ON landed_incidents (subject_id);
CREATE UNIQUE INDEX landed_incidents_open ON landed_incidents (subject_id, kind) WHERE state <> 'closed';
CREATE INDEX landed_incidents_requests ON landed_incidents (subject_id) WHERE state <> 'closed' AND kind = 'unknown_request';
CREATE INDEX landed_page_groups_oldest ON landed_page_groups (locked_at);
CREATE INDEX landed_audit_log_newest ON landed_audit_log (at);
CREATE INDEX landed_audit_log_subject ON landed_audit_log (subject, at);
CREATE INDEX landed_audit_log_actions ON landed_audit_log (action, at);
CREATE TRIGGER landed_audit_log_no_delete BEFORE DELETE ON main.landed_audit_log FOR EACH ROW
BEGIN SELECT RAISE(ABORT, 'landed_audit_log: rows are never deleted'); END;
CREATE TRIGGER landed_audit_log_immutable BEFORE UPDATE OF action_id, actor, action, subject, at, reason, before, after
ON main.landed_audit_log FOR EACH ROW
WHEN (NEW.action_id IS NOT OLD.action_id OR NEW.actor IS NOT OLD.actor OR NEW.action IS NOT OLD.action
  OR NEW.subject IS NOT OLD.subject OR NEW.at IS NOT OLD.at OR (NEW.reason IS NOT OLD.reason AND NEW.reason <> '')
  OR (NEW.before IS NOT OLD.before AND NEW.before <> '') OR (NEW.after IS NOT OLD.after AND NEW.after <> ''))
BEGIN SELECT RAISE(ABORT, 'landed_audit_log: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_stats_oldest ON landed_stats (period_s, start_at);
CREATE TRIGGER landed_tasks_arrive AFTER INSERT ON landed_tasks WHEN NEW.order_key IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = NOT is_blocked WHERE task_id = NEW.task_id AND is_blocked <> EXISTS (
    SELECT 1 FROM landed_tasks WHERE order_key = NEW.order_key AND order_domain = NEW.order_domain AND queue = NEW.queue AND order_seq < NEW.order_seq
  );
END;
CREATE TRIGGER landed_tasks_move AFTER UPDATE OF order_key, order_domain, queue, order_seq ON landed_tasks WHEN coalesce(OLD.order_key, NEW.order_key) IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = NOT is_blocked WHERE task_id = NEW.task_id AND is_blocked <> EXISTS (
    SELECT 1 FROM landed_tasks WHERE order_key = NEW.order_key AND order_domain = NEW.order_domain AND queue = NEW.queue AND order_seq < NEW.order_seq
  );
  UPDATE landed_tasks SET is_blocked = 0 WHERE is_blocked AND order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue AND order_seq = (
    SELECT min(order_seq) FROM landed_tasks WHERE order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue
  );
END;
CREATE TRIGGER landed_tasks_leave AFTER DELETE ON landed_tasks WHEN OLD.order_key IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = 0 WHERE is_blocked AND order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue AND order_seq = (
    SELECT min(order_seq) FROM landed_tasks WHERE order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue
  );
END;
CREATE INDEX landed_tasks_started ON landed_tasks (run_started_at) WHERE is_started;
CREATE INDEX landed_effects_in_order ON landed_effects (order_domain, order_key, version) WHERE state NOT IN ('confirmed','rejected','fenced','cancelled') OR reason = 'holds_order';
CREATE INDEX landed_flows_running ON landed_flows (function, created_at) WHERE state = 'running';
CREATE INDEX landed_flows_tenant_running ON landed_flows (tenant, function, created_at, flow_id) WHERE tenant IS NOT NULL AND state = 'running';
CREATE INDEX landed_flows_finished ON landed_flows (finished_at) WHERE finished_at IS NOT NULL;
CREATE INDEX landed_flows_key ON landed_flows ("key");
CREATE INDEX landed_flows_activity ON landed_flows (function, state, finished_at, flow_id);
CREATE INDEX landed_flows_tenant_activity ON landed_flows (tenant, function, state, finished_at, flow_id) WHERE tenant IS NOT NULL;
CREATE INDEX landed_flows_cause_digest ON landed_flows (cause_digest) WHERE cause_digest IS NOT NULL;
CREATE INDEX landed_flow_calls_target ON landed_flow_calls (target_id);
CREATE VIEW landed_has_log_file AS SELECT 1 AS has_log_file;
COMMIT;
