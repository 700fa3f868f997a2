"""PostgreSQL caches the plan of a lookup by id only where that plan cannot scan a table."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from uuid import UUID

import pytest
from sqlalchemy import Column, MetaData, Table, create_engine, update
from sqlalchemy.ext.asyncio import create_async_engine

from landed.db.connection import AppConnection
from landed.db.database import Database
from landed.db.engines import close_engine, derive_engine
from landed.db.statements import ID, NUMBER, Each, Prepared, Step, run_steps
from tests.support.async_drivers import async_url

things = Table("things", MetaData(), Column("id", ID, primary_key=True), Column("n", NUMBER))
AMONG = Prepared(lambda parts: update(things).where(parts.among(things.c.id, "ids")).values(n=1))
EACH = Each(lambda each: update(things).where(each.has_id(things.c.id, "id")).values(n=2), id=ID)
among, each = Step(AMONG, [{"ids": [UUID(int=1)]}]), Step(EACH, [{"id": UUID(int=2)}])
FILL = "INSERT INTO things SELECT lpad(to_hex(n), 32, '0')::uuid FROM generate_series({}, {}) n"
CACHED = "SELECT sum(generic_plans) FROM pg_prepared_statements WHERE statement ~ 'UPDATE\\sthings'"
ROWS_READ = "SELECT pg_stat_get_xact_tuples_returned('things'::regclass)"


def query(sql: str) -> Callable[[AppConnection], int]:
    return lambda db: db.conn.exec_driver_sql(sql).scalar_one()


def count_scanned_rows(steps: list[Step], db: AppConnection) -> int:
    before = query(ROWS_READ)(db)
    run_steps(db, *steps)
    return query(ROWS_READ)(db) - before


@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
@pytest.mark.parametrize("steps", [[among], [each], [among, each]], ids=["among", "each", "both"])
def test_postgres_caches_the_plan_of_a_query_only_if_landed_forces_the_query_to_use_an_index(
    empty_postgres, driver, steps
):
    create = create_async_engine if driver == "asyncpg" else create_engine
    source = create(async_url(empty_postgres, f"postgresql+{driver}"), pool_size=1, max_overflow=0)
    database = Database(derive_engine(source, is_dedicated=True))
    run = partial(database.transact_sync, partial(count_scanned_rows, steps))

    def execute(sql: str) -> None:
        database.transact_sync(lambda db: db.conn.exec_driver_sql(sql).close())

    try:
        execute("CREATE TABLE things (id uuid PRIMARY KEY, n bigint) WITH (autovacuum_enabled=off)")
        execute(FILL.format(1, 100))
        execute("ANALYZE things")
        for by_key in (False, True):
            # psycopg prepares after five executions, and PostgreSQL caches after five more.
            scanned = [run(by_key=by_key) for _ in range(15)]
            assert any(scanned) != by_key
            assert bool(database.read_sync(query(CACHED))) == by_key
        execute(FILL.format(101, 20_000))
        assert [run(by_key=True), run(by_key=False)] == [0, 0]
        execute("ANALYZE things")
        cached = database.read_sync(query(CACHED))
        # PostgreSQL plans again until the average cost of its plans has caught up with the growth.
        assert not any(run(by_key=True) for _ in range(50))
        assert database.read_sync(query(CACHED)) > cached
    finally:
        close_engine(database.engine)
