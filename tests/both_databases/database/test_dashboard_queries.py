"""No page of the dashboard, and no metrics scrape, reads the finished rows that it does not show."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from sqlalchemy import update

from landed.dashboard.activity import activity_page, workers_page
from landed.db.connection import AppConnection
from landed.db.tables import finished_tasks
from landed.ops import metrics
from landed.ops.activity import PAGE_SIZE, STATES
from landed.ops.incidents import IncidentList
from landed.worker.registry import Registry
from tests.both_databases.conftest import AppDb
from tests.both_databases.database.test_statements import fill

ROWS = 6_000
FILTERS = [
    "",
    *(f"state={state}" for state in STATES),
    *("kind=job", "function=rare", "function=collect&state=failed", "tenant=rare"),
    *("tenant=rare&state=succeeded", "key=order/77", "until=1970-01-01T00:00:00.002Z"),
]
_ROWS_READ = """SELECT sum(pg_stat_get_xact_tuples_returned(oid))::int FROM pg_class
WHERE relnamespace = 'landed'::regnamespace"""


def rows_read(db: AppDb, work: Callable[[AppConnection], Any]) -> int:
    """Return the rows and index entries that were read. For SQLite, return a lower bound."""
    with db.engine.connect() as conn:
        if db.is_postgres:
            before = conn.exec_driver_sql(_ROWS_READ).scalar_one()
            work(db.on(conn))
            return conn.exec_driver_sql(_ROWS_READ).scalar_one() - before
        steps: Counter[str] = Counter()
        driver = conn.connection.driver_connection
        driver.set_progress_handler(partial(steps.update, steps=30), 30)
        work(db.on(conn))
        driver.set_progress_handler(None, 0)
        return steps["steps"] // 3  # a scan takes at least three steps per row


@pytest.mark.parametrize("has_statistics", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_no_dashboard_filter_or_page_scans_a_whole_table_or_index(
    app_db: AppDb, has_statistics: bool
) -> None:
    fill(app_db, ROWS, but="landed_tasks")
    with app_db.engine.begin() as conn:
        rare = update(finished_tasks).where(finished_tasks.c.finished_at == 1)
        conn.execute(rare.values(function="rare", kind="job", tenant="rare"))
        if has_statistics:
            conn.exec_driver_sql("ANALYZE")
        elif app_db.is_postgres:
            conn.exec_driver_sql("DELETE FROM pg_statistic")
        else:
            conn.exec_driver_sql("DROP TABLE sqlite_stat1")
    app_db.engine.dispose()  # a connection keeps the statistics that it has read
    pages: dict[str, Callable[[AppConnection], Any]] = {
        query: partial(activity_page, query=dict(one.split("=") for one in query.split("&") if one))
        for query in FILTERS
    }
    pages["search"] = lambda db: IncidentList(db).find("order/77")
    pages["incidents"] = lambda db: IncidentList(db).document("shop", "ann")
    pages["workers"] = lambda db: workers_page(db, Registry())
    pages["scrape"] = metrics._read
    costs = {name: rows_read(app_db, page) for name, page in pages.items()}
    assert {name: cost for name, cost in costs.items() if cost >= ROWS} == {}
    assert costs[""] > PAGE_SIZE, "the measurement works"
