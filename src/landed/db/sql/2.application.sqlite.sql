-- This rewrites no row. Claims mark the tasks that are already waiting, a page at a time.
ALTER TABLE main.landed_tasks ADD COLUMN is_blocked BOOLEAN DEFAULT 0 NOT NULL;

-- Only these indexes have `ready_at + 0`, so the planner cannot give a claim the complete ones.
CREATE INDEX main.landed_tasks_free ON landed_tasks (queue, function, (ready_at + 0)) WHERE NOT is_blocked;

CREATE INDEX main.landed_tasks_tenant_free ON landed_tasks (queue, function, tenant, (ready_at + 0)) WHERE tenant IS NOT NULL AND NOT is_blocked;

CREATE INDEX main.landed_incidents_requests ON landed_incidents (subject_id) WHERE state <> 'closed' AND kind = 'unknown_request';

CREATE INDEX main.landed_audit_log_actions ON landed_audit_log (action, at);

CREATE INDEX main.landed_tasks_cause_digest ON landed_tasks (cause_digest) WHERE cause_digest IS NOT NULL;

CREATE INDEX main.landed_finished_tasks_cause_digest ON landed_finished_tasks (cause_digest) WHERE cause_digest IS NOT NULL;

-- SQLite has one writer, so its triggers unblock the next tasks themselves.
CREATE TRIGGER main.landed_tasks_arrive AFTER INSERT ON landed_tasks WHEN NEW.order_key IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = NOT is_blocked WHERE task_id = NEW.task_id AND is_blocked <> EXISTS (
    SELECT 1 FROM landed_tasks WHERE order_key = NEW.order_key AND order_domain = NEW.order_domain AND queue = NEW.queue AND order_seq < NEW.order_seq
  );
END;

CREATE TRIGGER main.landed_tasks_move AFTER UPDATE OF order_key, order_domain, queue, order_seq ON landed_tasks WHEN coalesce(OLD.order_key, NEW.order_key) IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = NOT is_blocked WHERE task_id = NEW.task_id AND is_blocked <> EXISTS (
    SELECT 1 FROM landed_tasks WHERE order_key = NEW.order_key AND order_domain = NEW.order_domain AND queue = NEW.queue AND order_seq < NEW.order_seq
  );
  UPDATE landed_tasks SET is_blocked = 0 WHERE is_blocked AND order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue AND order_seq = (
    SELECT min(order_seq) FROM landed_tasks WHERE order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue
  );
END;

CREATE TRIGGER main.landed_tasks_leave AFTER DELETE ON landed_tasks WHEN OLD.order_key IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = 0 WHERE is_blocked AND order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue AND order_seq = (
    SELECT min(order_seq) FROM landed_tasks WHERE order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue
  );
END;

INSERT INTO main.landed_migrations (tables, version, oldest_compatible) VALUES ('core', 2, 1);
