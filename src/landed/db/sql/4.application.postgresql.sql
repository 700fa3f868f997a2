-- Schema version 4. Earlier releases would misread its encrypted responses, so they must not start on it.

-- A generated migration that would drop Landed's tables fails because of this view, and is rolled back.
CREATE OR REPLACE VIEW landed.landed_tables_must_not_be_dropped AS SELECT 1 AS guard FROM landed.landed_markers WHERE false;

-- A rejection that waits for an operator keeps its place in its order.
CREATE INDEX landed_effects_in_order ON landed.landed_effects (order_domain, order_key, version) WHERE state NOT IN ('confirmed','rejected','fenced','cancelled') OR reason = 'holds_order';

DROP INDEX landed.landed_effects_open_order;

-- Earlier releases did not record their credentials, so development mode must take their waiting work for real.
INSERT INTO landed.landed_meta (name, value)
SELECT DISTINCT 'credentials/' || replace(queue, 'reconcile:', 'effect:'), '' FROM landed.landed_tasks WHERE kind IN ('effect', 'message') ON CONFLICT DO NOTHING;

INSERT INTO landed.landed_migrations (tables, version, oldest_compatible) VALUES ('core', 4, 4) ON CONFLICT DO NOTHING;
