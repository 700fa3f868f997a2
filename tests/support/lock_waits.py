"""SQL that holds commits on PostgreSQL, and counts the sessions that wait for a lock."""

from sqlalchemy import text

HOLD_COMMITS = """
CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS
$$ BEGIN SET LOCAL lock_timeout = 0; PERFORM pg_advisory_xact_lock(7); RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER hold AFTER INSERT ON landed.landed_incidents INITIALLY DEFERRED
FOR EACH ROW EXECUTE FUNCTION hold();
SELECT pg_advisory_lock(7)
"""
WAITING = text(
    "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
)
