"""Settings of a database that would lose commits are rejected or overridden."""

from __future__ import annotations

import pytest
from sqlalchemy import NullPool, create_engine, event, text

from landed import ConfigurationError
from landed.db import startup_checks
from tests.support.databases import on_postgres, on_sqlite
from tests.support.transactions import transact


@on_sqlite
@pytest.mark.parametrize("level", ["OFF", "NORMAL"])
def test_a_sqlite_engine_with_an_unsafe_synchronous_pragma_is_rejected(app_db, level):
    engine = create_engine(app_db.url)

    @event.listens_for(engine, "connect")
    def weaken(connection, _record):
        connection.execute(f"PRAGMA synchronous = {level}")

    with pytest.raises(ConfigurationError, match="may lose acknowledged commits"):
        startup_checks.prepare_database(engine, app_db.app_context)
    engine.dispose()


@on_postgres
def test_a_postgres_without_fsync_is_rejected(app_db, monkeypatch):
    with create_engine(
        app_db.url, isolation_level="AUTOCOMMIT", poolclass=NullPool
    ).connect() as conn:
        conn.exec_driver_sql("ALTER SYSTEM SET fsync = off")
        try:
            conn.exec_driver_sql("SELECT pg_reload_conf()")
            _until(conn, "fsync", "off")
            with pytest.raises(ConfigurationError, match=r"fsync=off.*LANDED_ACCEPT_DATA_LOSS=1"):
                startup_checks.prepare_database(app_db.open(), app_db.app_context)
            monkeypatch.setenv("LANDED_ACCEPT_DATA_LOSS", "1")
            startup_checks.prepare_database(app_db.open(), app_db.app_context)
        finally:
            conn.exec_driver_sql("ALTER SYSTEM RESET fsync")
            conn.exec_driver_sql("SELECT pg_reload_conf()")
            _until(conn, "fsync", "on")


def _until(conn, setting, value):
    for _ in range(1000):
        shown = conn.exec_driver_sql(f"SELECT current_setting('{setting}'), pg_sleep(0.01)").one()
        if shown[0] == value:
            return
    raise AssertionError(f"{setting} never became {value}")


@on_postgres
@pytest.mark.parametrize("weak", ["off", "local"])
def test_landed_turns_synchronous_commit_on_for_its_own_transactions_but_not_for_other_ones(
    app_db, weak
):
    name = app_db.engine.url.database
    with app_db.engine.begin() as conn:
        conn.exec_driver_sql(f"ALTER DATABASE {name} SET synchronous_commit = {weak}")
    engine = app_db.open()
    show = text("SHOW synchronous_commit")
    assert transact(engine, lambda conn: conn.execute(show).scalar()) == "on"
    with engine.connect() as conn:
        assert conn.execute(show).scalar() == weak
