"""Replicas that boot together: one of them makes the tables, all of them start."""

from __future__ import annotations

import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import psycopg
import pytest

from landed._internal.errors import IncompatibleStorageError, StorageError
from landed.log.postgres import migrations as room
from landed.log.postgres.connections import (
    ServerSettings,
    check_server,
    open_connection,
    query_settings,
)
from landed.log.postgres.dsn import parse_dsn
from landed.log.postgres.migrations import Migration, migrate
from tests.support.lines import next_line

STEPS = (
    Migration(1, "CREATE TABLE landed.one (i int)"),
    Migration(2, "CREATE TABLE landed.two (i int)"),
)
ROOT = Path(__file__).parents[4]


def test_four_processes_that_migrate_concurrently_apply_each_migration_step_once(
    postgres_url: str,
) -> None:
    with ExitStack() as stack:
        replicas = [
            stack.enter_context(
                subprocess.Popen(
                    [sys.executable, "-m", "tests.unit.log.postgres.booting"],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.PIPE,
                    text=True,
                    cwd=ROOT,
                    env={"PYTHONHASHSEED": str(seed), "PYTHONPATH": f"{ROOT}:{ROOT / 'src'}"},
                )
            )
            for seed in (1, 2, 3, 4)
        ]
        for replica in replicas:
            stack.callback(replica.kill)  # before the end of the block waits for it
        keys = {next_line(replica) for replica in replicas}
        assert len(keys) == 1, "a lock with another key excludes nothing"
        with psycopg.connect(parse_dsn(postgres_url).conninfo, autocommit=True) as admin:
            for _ in range(10):
                admin.execute("DROP SCHEMA IF EXISTS landed CASCADE")
                for replica in replicas:
                    replica.stdin.write(postgres_url + "\n")
                    replica.stdin.flush()
                output = sorted(next_line(replica).split() for replica in replicas)
                assert output == [["1", "done"], ["done"], ["done"], ["done"]]
                applied = admin.execute("SELECT part, number FROM landed.landed_schema ORDER BY 1")
                assert applied.fetchall() == [("projection", 1), ("slow", 1)]
        for replica in replicas:
            _, errors = replica.communicate(timeout=120)
            assert (replica.returncode, errors) == (0, "")


def test_migration_steps_apply_once_in_order_and_independently_per_component(
    postgres_url: str,
) -> None:
    with open_connection(parse_dsn(postgres_url)) as connection:
        assert migrate(connection, "a", STEPS[:1]) == (1,)
        assert migrate(connection, "a", STEPS) == (2,)
        assert migrate(connection, "a", STEPS) == ()
        assert migrate(connection, "b", (Migration(1, "CREATE TABLE landed.three (i int)"),)) == (
            1,
        )
        with pytest.raises(IncompatibleStorageError, match="schema 2, from a newer version"):
            migrate(connection, "a", STEPS[:1])


def test_a_failed_migration_step_is_rolled_back(postgres_url: str) -> None:
    broken = (*STEPS, Migration(3, "CREATE TABLE landed.one (i int)"))
    with open_connection(parse_dsn(postgres_url)) as connection:
        with pytest.raises(StorageError, match="migrating the a tables"):
            migrate(connection, "a", broken)
        assert connection.execute("SELECT to_regclass('landed.landed_schema')").fetchone() == (
            None,
        )
        assert migrate(connection, "a", STEPS) == (1, 2)


def test_waiting_for_another_migration_times_out(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(room, "LOCK_WAIT", "50ms")
    dsn = parse_dsn(postgres_url)
    with open_connection(dsn) as slow, open_connection(dsn) as other, slow.transaction():
        slow.execute("SELECT pg_advisory_xact_lock(%s)", (room.LOCK_KEY,))
        with pytest.raises(StorageError, match="lock timed out"):
            migrate(other, "a", STEPS)


def test_migrating_an_up_to_date_schema_succeeds_on_a_read_only_connection(
    postgres_url: str,
) -> None:
    dsn = parse_dsn(postgres_url)
    with open_connection(dsn) as connection:
        migrate(connection, "a", STEPS)
        connection.execute("SET default_transaction_read_only = on")
        assert migrate(connection, "a", STEPS) == ()


def test_the_startup_check_rejects_a_postgres_server_that_is_read_only_or_older_than_version_14(
    postgres_url: str,
) -> None:
    with open_connection(parse_dsn(postgres_url)) as connection:
        server = query_settings(connection)
    check_server(server)
    assert server.unsafe_settings == ()
    assert isinstance(server, ServerSettings)
    with pytest.raises(ValueError, match=r"PostgreSQL 13 is too old\. Use version 14 or newer"):
        check_server(server._replace(version=13))
    with pytest.raises(ValueError, match="is read-only"):
        check_server(server._replace(is_read_only=True))
    weak = server._replace(fsync="off", synchronous_commit="off")
    assert weak.unsafe_settings == ("fsync=off", "synchronous_commit=off")
