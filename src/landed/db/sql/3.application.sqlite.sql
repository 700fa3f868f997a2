-- Version 3 gives each fact a column or a kind whose name says it. It is one transaction, and needs all processes
-- stopped. A forgotten one of 0.3.0 can still store jobs, effects and events, whose rows mean the same. It fails
-- to claim a task, to read an effect, to decide on a quarantined event, and to open an incident.
SAVEPOINT landed_version_3;

-- Deletes nothing, but acquires the write lock.
DELETE FROM main.landed_migrations WHERE version < 0;

CREATE TEMP TABLE landed_running AS SELECT host, pid FROM main.landed_workers WHERE seen_at > (strftime('%s', 'now') - 60) * 1000000;

-- Outside a trigger, only a constraint's name can give an error a message.
CREATE TEMP TABLE landed_check (
    workers CONSTRAINT "Landed's schema version 3 needs all processes stopped, but workers are running. Nothing was changed. Back up the database, stop all processes, migrate, and then start them. A killed worker counts for 60 s." CHECK (workers = 0),
    version CONSTRAINT "This script needs Landed's schema version 2. Nothing was changed." CHECK (version IS 2),
    indexes CONSTRAINT "Drop your own indexes on the columns api_ref, result and result_digest of landed_effects first." CHECK (indexes = 0),
    is_complete CONSTRAINT "A statement has failed. Nothing was changed." CHECK (is_complete)
);

CREATE TEMP TABLE landed_found AS
SELECT (SELECT count(*) FROM temp.landed_running) AS workers, max(version) AS version, (
  SELECT count(*) FROM main.sqlite_master
  WHERE type = 'index' AND tbl_name = 'landed_effects' AND (instr(lower(sql), 'api_ref') OR instr(lower(sql), 'result'))
) AS indexes FROM main.landed_migrations WHERE tables = 'core';

SELECT 'Running: ' || host || ' (pid ' || pid || ')' FROM temp.landed_running;

INSERT INTO temp.landed_check SELECT *, true FROM temp.landed_found;

-- Otherwise ALTER TABLE fails if any view of the application needs a function or a table that this connection lacks.
-- It then no longer rejects the removal of an indexed column either, which would leave the file unreadable.
PRAGMA writable_schema = ON;

ALTER TABLE main.landed_receipts ADD COLUMN is_conflict BOOLEAN DEFAULT 0 NOT NULL;

ALTER TABLE main.landed_receipts ADD COLUMN id_suffix TEXT;

ALTER TABLE main.landed_quarantine ADD COLUMN differing_fields TEXT;

ALTER TABLE main.landed_tasks ADD COLUMN lost_workers BIGINT DEFAULT 0 NOT NULL;

ALTER TABLE main.landed_tasks ADD COLUMN interruptions BIGINT DEFAULT 0 NOT NULL;

ALTER TABLE main.landed_tasks ADD COLUMN retry_after_until BIGINT;

ALTER TABLE main.landed_tasks ADD COLUMN waiting_since BIGINT;

ALTER TABLE main.landed_tasks ADD COLUMN run_started_at BIGINT;

ALTER TABLE main.landed_workers ADD COLUMN functions TEXT DEFAULT '[]' NOT NULL;

ALTER TABLE main.landed_workers ADD COLUMN has_stopped BOOLEAN DEFAULT 0 NOT NULL;

ALTER TABLE main.landed_finished_tasks ADD COLUMN lost_workers BIGINT DEFAULT 0 NOT NULL;

ALTER TABLE main.landed_attempts ADD COLUMN request_digest BLOB;

ALTER TABLE main.landed_attempts ADD COLUMN error_code TEXT;

ALTER TABLE main.landed_attempts ADD COLUMN error_location TEXT;

-- The next two names stop 0.3.0, which would give handlers a conflict without the suffix of its id.
ALTER TABLE main.landed_tasks RENAME COLUMN lease_owner TO worker;

ALTER TABLE main.landed_quarantine RENAME COLUMN decision_reason TO decision_note;

ALTER TABLE main.landed_effects RENAME COLUMN retry_budget_start TO uncounted_attempts;

ALTER TABLE main.landed_effects DROP COLUMN api_ref;

ALTER TABLE main.landed_effects DROP COLUMN result_digest;

ALTER TABLE main.landed_effects ADD COLUMN try_now_at BIGINT;

-- The result becomes the last column, because SQLite reads all pages of a large value to reach a later one.
ALTER TABLE main.landed_effects ADD COLUMN moved_result BLOB;

UPDATE main.landed_effects SET moved_result = result, result = NULL WHERE result IS NOT NULL;

ALTER TABLE main.landed_effects DROP COLUMN result;

ALTER TABLE main.landed_effects RENAME COLUMN moved_result TO result;

PRAGMA writable_schema = OFF;

DROP TRIGGER main.landed_quarantine_immutable;

-- Only a conflict has an identity as short as a marker's.
UPDATE main.landed_receipts SET is_conflict = true,
  disposition_reason = CASE WHEN disposition_reason = 'policy_hold' THEN 'conflict' ELSE disposition_reason END
WHERE length(identity_digest) = 16;

UPDATE main.landed_receipts SET id_suffix = lower(hex(substr(identity_digest, 1, 6))), identity_rule = 'field' WHERE identity_rule = 'suffixed';

UPDATE main.landed_quarantine SET reason = 'conflict'
WHERE reason = 'policy_hold' AND (SELECT r.is_conflict FROM main.landed_receipts r WHERE r.receipt_id = landed_quarantine.receipt_id);

UPDATE main.landed_incidents SET kind = 'conflict'
WHERE CASE WHEN kind = 'policy_hold' THEN (SELECT r.is_conflict FROM main.landed_receipts r WHERE r.receipt_id = replace(subject_id, '-', '')) END;

UPDATE main.landed_incidents SET kind = 'task_held_back' WHERE kind = 'task_overdue' AND subject_kind = 'effect';

-- An effect whose retries are exhausted stays parked until an operator retries it. The others have got a 401.
UPDATE main.landed_incidents SET kind = 'unauthorized' WHERE kind = 'retries_exhausted' AND cause IN (
  SELECT cause FROM main.landed_incidents
  JOIN main.landed_effects e ON e.effect_id = CASE WHEN subject_kind = 'effect' THEN replace(subject_id, '-', '') END
  WHERE kind = 'retries_exhausted' AND landed_incidents.state = 'open'
  GROUP BY cause HAVING count(*) = count(*) FILTER (WHERE e.state IN ('retry', 'sending'))
);

-- With an encrypted description, it stays an incident about a failing task, which has the same actions.
UPDATE main.landed_incidents SET kind = 'worker_lost'
WHERE kind = 'still_failing' AND description LIKE 'handler %: the worker process died while running it';

-- The decision to send an effect again now closes its incident.
UPDATE main.landed_incidents SET kind = 'retries_exhausted', state = 'closed', closed_by = coalesce(closed_by, 'the application'),
  closed_at = coalesce(closed_at, CAST(strftime('%s', 'now') AS INTEGER) * 1000000)
WHERE kind = 'marked_failed';

-- A second success contradicts nothing. The attempts and the incident of such an effect show it.
UPDATE main.landed_effects SET is_contradicted = false WHERE is_contradicted AND state = 'confirmed';

-- SQL cannot read an API's retry_window, so a 429 after it does not count either.
UPDATE main.landed_effects SET uncounted_attempts = uncounted_attempts + (
  SELECT count(*) FROM main.landed_attempts a
  WHERE a.task_id = landed_effects.effect_id AND a.attempt_no > landed_effects.uncounted_attempts
    AND a.outcome = 'not_executed' AND a.response_code IN ('deferred', '429')
)
WHERE state NOT IN ('confirmed','rejected','fenced','cancelled') AND attempt_no > 0;

-- Try now adds a retry, instead of delaying the last attempt by the time that it has saved.
UPDATE main.landed_effects SET uncounted_attempts = uncounted_attempts + 1, try_now_at = 0
WHERE uncounted_attempts < attempt_no
  AND effect_id IN (SELECT task_id FROM main.landed_tasks WHERE kind = 'effect' AND (triggered_at IS NOT NULL OR delay_us > 0));

-- If the reason for a wait was not recorded, any response may have had a Retry-After.
UPDATE main.landed_tasks SET attempts = 0, type = NULL, triggered_at = NULL, delay_us = NULL, not_before = NULL, retry_after_until = (
  SELECT CASE WHEN landed_tasks.type IS NOT NULL AND landed_tasks.attempts = e.attempt_no THEN landed_tasks.not_before
    WHEN a.response_code IS NOT NULL THEN landed_tasks.ready_at END
  FROM main.landed_effects e JOIN main.landed_attempts a ON a.task_id = e.effect_id AND a.attempt_no = e.attempt_no
  WHERE e.effect_id = landed_tasks.task_id
)
WHERE kind = 'effect' AND (claims > 0 OR type IS NOT NULL);

UPDATE main.landed_attempts SET response_code = NULL,
  outcome = replace(outcome, 'not_executed', 'deferred'), late_outcome = replace(late_outcome, 'not_executed', 'deferred')
WHERE response_code = 'deferred' AND 'not_executed' IN (outcome, late_outcome);

UPDATE main.landed_attempts SET error_code = response_code, response_code = NULL WHERE response_code GLOB '*[^0-9]*';

-- A late response has replaced the request's digest with its own.
UPDATE main.landed_attempts SET request_digest = response_digest, response_digest = NULL
WHERE outcome IN ('ambiguous', 'in_flight', 'key_conflict', 'abandoned') AND coalesce(late_outcome, '') NOT IN ('success', 'rejected');

-- An incident's id depends on this line. An encrypted error keeps it, so its incident gets a new id.
UPDATE main.landed_attempts
SET error = substr(error, 1, length(rtrim(error, replace(error, ' ', ''))) - 5), error_location = substr(error, length(rtrim(error, replace(error, ' ', ''))) + 1)
WHERE rtrim(error, replace(error, ' ', '')) GLOB '*, at ' AND error GLOB '*:[0-9]*' AND rtrim(error, '0123456789') GLOB '*:'
  AND task_id IN (SELECT effect_id FROM main.landed_effects WHERE state NOT IN ('confirmed','rejected','fenced','cancelled'));

-- An announcement without a pause has ended.
UPDATE main.landed_meta SET value = '' WHERE name = 'switchover' AND NOT EXISTS (SELECT 1 FROM main.landed_lineage WHERE is_paused);

CREATE TRIGGER landed_quarantine_immutable BEFORE UPDATE OF receipt_id, reason, owner, opened_at, detail ON main.landed_quarantine FOR EACH ROW WHEN (NEW.receipt_id IS NOT OLD.receipt_id OR NEW.reason IS NOT OLD.reason OR NEW.owner IS NOT OLD.owner OR NEW.opened_at IS NOT OLD.opened_at OR (NEW.detail IS NOT OLD.detail AND NEW.detail <> '' AND substr(NEW.detail, 1, 4) <> 'LP1~')) BEGIN SELECT RAISE(ABORT, 'landed_quarantine: these columns are immutable; a payload may only be erased'); END;

CREATE TEMP TABLE landed_old_alerts AS SELECT * FROM main.landed_alerts;

CREATE TABLE main.landed_page_groups (
    group_id TEXT NOT NULL,
    locked_at BIGINT NOT NULL,
    quiet_until BIGINT DEFAULT 0 NOT NULL,
    covered_until BIGINT DEFAULT 0 NOT NULL,
    page_id BIGINT DEFAULT 0 NOT NULL,
    accepted_by TEXT DEFAULT '' NOT NULL,
    PRIMARY KEY (group_id)
);

CREATE INDEX main.landed_page_groups_oldest ON landed_page_groups (locked_at);

-- The old keys are GROUP, GROUP/incident/ID and GROUP/hook/NAME, where GROUP has 15 characters. A hook's row has
-- the latest page that it accepted, and when. That page began at most 30 s before the first hook accepted it.
INSERT INTO main.landed_page_groups (group_id, locked_at, quiet_until, covered_until, page_id, accepted_by)
SELECT g.dedupe_key, g.last_at + 1, g.first_at, coalesce(max(h.last_at) - 30000000, 0), g.count,
  coalesce(max(CASE WHEN h.count = g.count THEN h.names END), '')
FROM temp.landed_old_alerts g LEFT JOIN (
  SELECT substr(dedupe_key, 1, 15) AS group_id, count, min(last_at) AS last_at, group_concat(substr(dedupe_key, 22) || char(10), '') AS names
  FROM temp.landed_old_alerts WHERE substr(dedupe_key, 16, 6) = '/hook/' GROUP BY 1, 2
) h ON h.group_id = g.dedupe_key
WHERE length(g.dedupe_key) = 15 GROUP BY g.dedupe_key, g.last_at, g.first_at, g.count;

DROP TABLE main.landed_alerts;

CREATE TABLE main.landed_alerts (
    group_id TEXT NOT NULL,
    cause TEXT NOT NULL,
    raised_at BIGINT DEFAULT 0 NOT NULL,
    requested_at BIGINT DEFAULT 0 NOT NULL,
    unpaged_since BIGINT DEFAULT 0 NOT NULL,
    is_urgent BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (group_id, cause)
);

-- The count is 1 if a page has covered an urgent incident, and 2 if none has. It was raised at first_at.
INSERT INTO main.landed_alerts (group_id, cause, is_urgent, raised_at, requested_at)
SELECT substr(dedupe_key, 1, 15), substr(dedupe_key, 26), count > 0,
  CASE WHEN count <> 1 THEN first_at ELSE 0 END, CASE WHEN count <> 1 THEN last_at ELSE 0 END
FROM temp.landed_old_alerts WHERE substr(dedupe_key, 16, 10) = '/incident/';

INSERT INTO main.landed_migrations (tables, version, oldest_compatible) VALUES ('core', 3, 3);

-- The sqlite3 shell continues after an error, and would commit the earlier statements.
INSERT OR ROLLBACK INTO temp.landed_check
SELECT *, NOT EXISTS (SELECT 1 FROM pragma_table_info('landed_effects') WHERE name IN ('retry_budget_start', 'api_ref', 'result_digest'))
FROM temp.landed_found;

DROP TABLE temp.landed_old_alerts;

DROP TABLE temp.landed_running;

DROP TABLE temp.landed_found;

DROP TABLE temp.landed_check;

RELEASE landed_version_3;
