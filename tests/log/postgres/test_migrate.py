"""Migrating the log's PostgreSQL tables, and checking the server at startup."""

from __future__ import annotations

import pytest

from landed._internal.errors import IncompatibleStorageError, StorageError
from landed.log.postgres import migrations
from landed.log.postgres.dsn import parse_dsn
from landed.log.postgres.migrations import Migration, migrate
from landed.log.postgres.settings import (
    ServerSettings,
    check_server,
    open_connection,
    query_settings,
)

STEPS = (
    Migration(1, "CREATE TABLE landed.one (i int)"),
    Migration(2, "CREATE TABLE landed.two (i int)", oldest_compatible=2),
)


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
        with pytest.raises(IncompatibleStorageError, match="version 2, from a newer release"):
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
    monkeypatch.setattr(migrations, "LOCK_WAIT", "50ms")
    dsn = parse_dsn(postgres_url)
    with open_connection(dsn) as slow, open_connection(dsn) as other, slow.transaction():
        slow.execute("SELECT pg_advisory_xact_lock(%s)", (migrations.LOCK_KEY,))
        with pytest.raises(StorageError, match="lock timed out"):
            migrate(other, "a", STEPS)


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
