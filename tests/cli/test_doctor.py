"""What ``landed doctor`` reports about the database server."""

import json

import pytest
from sqlalchemy import NullPool, create_engine
from sqlalchemy.orm import sessionmaker

from landed import Landed
from landed.cli.app import run
from tests.support.databases import on_postgres

pytestmark = pytest.mark.slow

MANY_TRANSACTIONS = """
DO $$ BEGIN FOR i IN 1..50000 LOOP PERFORM pg_current_xact_id(); ROLLBACK; END LOOP; END $$
"""
LOCK_HOLDER = """
SELECT pid FROM pg_locks JOIN pg_stat_activity USING (pid)
WHERE locktype = 'advisory' AND datname = current_database() AND starts_with(query, 'SET LOCAL idle')
"""


@on_postgres
def test_doctor_names_the_session_that_holds_an_old_snapshot(app_db, capsys):
    def read_remarks():
        assert run(["doctor", "--database", app_db.url, "--json"]) == 0
        return json.loads(capsys.readouterr().out)["remarks"]

    engine = create_engine(app_db.url, poolclass=NullPool)
    with engine.connect().execution_options(isolation_level="REPEATABLE READ") as report:
        pid = report.exec_driver_sql("SELECT pg_backend_pid()").scalar_one()
        assert read_remarks() == []
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as busy:
            busy.exec_driver_sql(MANY_TRANSACTIONS)
        (remark,) = read_remarks()
        assert remark.startswith(f"session {pid} of ")
        report.rollback()
        assert read_remarks() == []


@on_postgres
async def test_doctor_does_not_report_the_lock_of_a_running_long_task(app_db, capsys):
    landed = Landed("tests", sessions := sessionmaker(app_db.engine))
    holders = []

    @landed.job(atomic=False)
    def export() -> None:
        with app_db.engine.connect() as conn:
            holders.append(conn.exec_driver_sql(LOCK_HOLDER).scalar_one())
        run(["doctor", "--database", app_db.url, "--open-seconds", "0", "--json"])

    with sessions.begin() as db:
        export.later(db)
    await landed.worker().run_until_idle()
    (pid,) = holders
    assert f"session {pid} " not in str(json.loads(capsys.readouterr().out)["settings"])
