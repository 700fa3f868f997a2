"""Creating the tables of the log and its projections, and opening existing ones."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import pytest

from landed.log import PostgresProjection, Write, connect
from tests.log.conformance.suite.harness import A, key, part
from tests.support.logs_on_postgres import connect_directly

pytestmark = pytest.mark.real_loop


@pytest.mark.parametrize("parts", [["log", "projection"], ["projection", "log"]])
async def test_the_log_and_a_projection_each_create_only_their_own_tables(postgres_place, parts):
    url = postgres_place.new_log()
    projection = PostgresProjection(url, name="p", client_id=A, state_type=int)
    for count, name in enumerate(parts, 1):
        async with await connect(url) if name == "log" else projection.running():
            pass
        with connect_directly(url) as connection:
            stored = connection.execute("SELECT part, number FROM landed.landed_schema").fetchall()
        assert dict(stored) == dict.fromkeys(parts[:count], 1)


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
async def test_stored_sharding_settings_are_ignored(engine, request, tmp_path):
    is_sqlite = engine == "sqlite"
    path = tmp_path / "log.db"
    url = f"sqlite:///{path}" if is_sqlite else request.getfixturevalue("postgres_place").new_log()
    table = "log" if is_sqlite else "landed.landed_log"
    query = f"SELECT num_shards, routing_rule FROM {table}"
    await (await connect(url)).close()
    database = sqlite3.connect(path, isolation_level=None) if is_sqlite else connect_directly(url)
    with closing(database):
        assert database.execute(query).fetchall() == [(1, "aggregate_id")]
        database.execute(f"UPDATE {table} SET num_shards = 4")
        async with await connect(url) as log:
            await log.write(Write(A, (part(key(1), 1), part(key(2), 1))))
        assert database.execute(query).fetchall() == [(4, "aggregate_id")]
