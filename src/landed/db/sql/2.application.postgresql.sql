-- Step 1 creates version 2. Django and Alembic histories also have this step, which only checks the version.
DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM landed.landed_migrations WHERE tables = 'core' AND version = 2) THEN
    RAISE 'The core tables are missing or from Landed 0.1.0. Migrate them with 0.2.0 first.';
  END IF;
END $$;
