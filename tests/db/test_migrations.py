"""Migrations: concurrent replicas, incompatible databases, and ``landed migrate``."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
from functools import partial

import pytest
from sqlalchemy import create_engine, delete, insert, inspect, text, update
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session, sessionmaker

from landed import Key, Landed
from landed.aggregates import Store
from landed.db import migrations, startup_checks
from landed.db.connections.connection import AppContext
from landed.db.connections.engines import open_engine
from landed.db.schema.scripts import VERSION
from landed.idempotency.records import KeyedOperation, tombstone
from landed.idempotency.tables import create_tables
from tests.aggregates.shop import Card, evolve_card, issue
from tests.support import forked, work_records
from tests.support.internals import IncompatibleStorageError, metadata, quarantine, run
from tests.support.process_output import next_line

CONTEXT = AppContext("tests", b"a key")


@pytest.fixture(params=["sqlite", "postgres"])
def empty_url(request, tmp_path):
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path}/empty.db"
    return request.getfixturevalue("empty_postgres")


_START = """
import sys
from landed.db import startup_checks
from landed.db.connections.connection import AppContext
from landed.db.connections.engines import open_engine
sys.stdout.write("ready\\n"); sys.stdout.flush()
sys.stdin.readline()
startup_checks.prepare_database(open_engine(sys.argv[1]), AppContext("tests", b"a key"))
"""


@pytest.mark.slow
def test_concurrently_starting_processes_become_ready_without_errors(empty_url):
    start_concurrently(empty_url)


@pytest.mark.slow
@pytest.mark.parametrize("level", ["repeatable read", "serializable"])
def test_processes_start_concurrently_at_any_isolation_level(empty_postgres, level):
    engine = open_engine(empty_postgres)
    with engine.begin() as conn:
        name = engine.url.database
        conn.exec_driver_sql(f"ALTER DATABASE {name} SET default_transaction_isolation = '{level}'")
    engine.dispose()
    start_concurrently(empty_postgres)


def start_concurrently(empty_url):
    # On PostgreSQL, the processes must use the same advisory lock whatever their hash seeds are.
    is_postgres = empty_url.startswith("postgres")
    own = [{"PYTHONHASHSEED": str(seed)} if is_postgres else {} for seed in range(4)]
    processes = [
        forked.Popen(
            [sys.executable, "-c", _START, empty_url],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env={**os.environ, **environment},
        )
        for environment in own
    ]
    for process in processes:
        assert next_line(process) == "ready\n"
    for process in processes:
        process.stdin.write("go\n")
        process.stdin.flush()
    for process in processes:
        out, err = process.communicate(timeout=120)
        assert (process.returncode, out, err) == (0, "", "")
    engine = open_engine(empty_url)
    with engine.connect() as conn:
        assert migrations.read_version(conn) == migrations.CORE.newest
    engine.dispose()


def test_tables_that_another_user_planted_in_the_search_path_are_never_touched(empty_postgres):
    planted = ["landed_migrations", *(table.name for table in metadata.tables.values())]
    engine = open_engine(empty_postgres)
    with engine.begin() as conn:
        for name in planted:
            conn.exec_driver_sql(f"CREATE TABLE public.{name} (only_here text)")
    startup_checks.prepare_database(engine, CONTEXT)
    with engine.begin() as conn:
        work_records.confirmed_effect(CONTEXT.on(conn), "k")
        create_tables(conn)
        tombstone(conn, KeyedOperation("s", "k"))
        for name in planted:
            assert conn.exec_driver_sql(f"SELECT count(*) FROM public.{name}").scalar() == 0
        assert "landed_receipts" in inspect(conn).get_table_names("landed")
    engine.dispose()


@pytest.mark.parametrize(
    ("column", "value"),
    [
        ("reason", "other"),
        ("detail", "other"),
        ("owner", "other"),
        ("opened_at", 2),
    ],
)
def test_quarantine_records_cannot_be_changed_by_raw_sql(app_db, column, value):
    receipt = app_db.app_context.new_id()
    app_db.transact(
        lambda conn: conn.execute(
            insert(quarantine).values(
                receipt_id=receipt, reason="r", detail="d", owner="o", opened_at=1
            )
        )
    )
    with pytest.raises(DBAPIError, match="immutable"), app_db.engine.begin() as c:
        c.execute(update(quarantine).values({column: value}))
    with pytest.raises(DBAPIError, match="never deleted"), app_db.engine.begin() as c:
        c.execute(delete(quarantine))


# --- ``landed migrate``


@pytest.fixture(params=["sqlite", "postgres"])
def url(request, tmp_path):
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path}/new.db"
    return request.getfixturevalue("empty_postgres")


def test_the_migrate_command_applies_missing_migrations_once(url, capsys):
    assert run(["migrate", "--database", url, "--check"]) == 1
    assert capsys.readouterr().out == f"schema 0, needs {VERSION}\n"
    assert run(["migrate", "--database", url]) == 0
    assert capsys.readouterr().out == f"schema 0, now {VERSION}\n"
    assert run(["migrate", "--database", url, "--json"]) == 0
    assert json.loads(capsys.readouterr().out) == {"schema": VERSION, "applied": [], "missing": []}
    assert run(["migrate", "--database", url, "--check"]) == 0


def count(db: Session) -> int:
    return db.execute(text("SELECT 7")).scalar_one()


def test_without_auto_migrate_the_error_names_the_command_to_run(url, capsys):
    engine = create_engine(url)
    shop = Landed("shop", sessionmaker(engine), caller="anonymous", auto_migrate=False)
    calls = [partial(shop.run_sync, count, Key.shared("1"), Session(engine))]
    if url.startswith("postgres"):  # with SQLite, the log is a separate file
        store = Store(shop)
        card = store.aggregate("card", Card(), evolve_card)["x"]
        calls.append(partial(store.execute_sync, card, issue, 5, key=Key.shared("2")))
    for call in calls:
        with pytest.raises(IncompatibleStorageError, match="Run `landed migrate --database URL`"):
            call()
    assert run(["migrate", "--database", url]) == 0
    capsys.readouterr()
    for call in calls:
        call()
    asyncio.run(shop.close())
    engine.dispose()


def test_a_plan_that_was_cached_for_an_empty_queue_finds_a_key_by_its_index(empty_postgres):
    engine = open_engine(empty_postgres)
    migrations.migrate(engine)
    lookup = "SELECT FROM landed.landed_tasks WHERE kind = $1 AND function = $2 AND key = $3"
    with engine.begin() as conn:
        conn.exec_driver_sql("ANALYZE landed.landed_tasks")
        conn.exec_driver_sql("SET LOCAL enable_seqscan = off")
        conn.exec_driver_sql("SET LOCAL plan_cache_mode = force_generic_plan")
        conn.exec_driver_sql(f"PREPARE lookup AS {lookup}")
        plan = conn.exec_driver_sql("EXPLAIN EXECUTE lookup('job', 'pack', '7')").scalar()
    engine.dispose()
    assert "landed_tasks_key" in plan
