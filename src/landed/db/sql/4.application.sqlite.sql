-- Schema version 4. Earlier releases would misread its encrypted responses, so they must not start on it.

-- A rejection that waits for an operator keeps its place in its order.
CREATE INDEX main.landed_effects_in_order ON landed_effects (order_domain, order_key, version) WHERE state NOT IN ('confirmed','rejected','fenced','cancelled') OR reason = 'holds_order';

DROP INDEX main.landed_effects_open_order;

INSERT INTO main.landed_migrations (tables, version, oldest_compatible) VALUES ('core', 4, 4);
