-- Schema version 4. Earlier releases would misread its encrypted responses, so they must not start on it.
INSERT INTO landed.landed_migrations (tables, version, oldest_compatible) VALUES ('core', 4, 4) ON CONFLICT DO NOTHING;
