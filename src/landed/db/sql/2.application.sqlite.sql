-- Step 1 creates version 2. Django and Alembic histories also have this step, which only checks the version.
CREATE TEMP TABLE landed_version (version CONSTRAINT "The core tables are missing or from Landed 0.1.0. Migrate them with 0.2.0 first." CHECK (version >= 2));

-- The sqlite3 shell continues after an error, and would commit the earlier statements.
INSERT OR ROLLBACK INTO temp.landed_version SELECT coalesce(max(version), 0) FROM main.landed_migrations WHERE tables = 'core';

DROP TABLE temp.landed_version;
