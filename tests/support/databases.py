"""Application databases: every test that uses ``app_db`` runs on SQLite and on PostgreSQL.

``app_db`` is a fresh, migrated database. To test only one database, use:
``@pytest.mark.parametrize("app_db", ["postgres"], indirect=True)``. A module whose subject does not
depend on the SQL sets its own default, such as ``DATABASES = ["postgres"]``.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import Connection, Engine, FromClause, Select, case, func, select, update

from landed.db.connections.connection import AppConnection, AppContext
from landed.db.connections.engines import close_engine, open_engine
from landed.db.schema.tables import alerts, attempts, incidents, page_groups, tasks
from landed.db.startup_checks import prepare_database
from landed.ops.monitoring import invariants
from landed.ops.triage.listing import IncidentList
from tests.support import postgres
from tests.support.sqlite import wal_url
from tests.support.transactions import read, transact

APP_NAME = "tests"
DIGEST_KEY = b"the tests' own digest key"
LONG_BACKOFF_S = 120
"""For a test that counts its steps. On a slow machine, the default delay ends before ``make_due``."""

on_sqlite = pytest.mark.parametrize("app_db", ["sqlite"], indirect=True)
on_postgres = pytest.mark.parametrize("app_db", ["postgres"], indirect=True)


@pytest.hookimpl(tryfirst=True)  # the database comes first in a test's id
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    is_named = any(
        "app_db" in str(mark.args[0]) for mark in metafunc.definition.iter_markers("parametrize")
    )
    if "app_db" in metafunc.fixturenames and not is_named:
        databases = getattr(metafunc.module, "DATABASES", ["sqlite", "postgres"])
        metafunc.parametrize("app_db", databases, indirect=True)


@dataclass
class AppDb:
    """A fresh database with Landed's tables. Other processes can connect to ``url``."""

    dialect: str
    """``sqlite`` or ``postgres``."""
    url: str
    app_context: AppContext
    engine: Engine
    given: Engine | None = None
    """The engine that an application passes to Landed instead of the URL."""
    _opened: list[Engine] = field(default_factory=list)

    @classmethod
    def connect(cls, dialect: str, url: str) -> AppDb:
        return cls(dialect, url, AppContext(APP_NAME, DIGEST_KEY), open_engine(url))

    @property
    def is_postgres(self) -> bool:
        return self.dialect == "postgres"

    def open(self, *, pool_size: int = 5) -> Engine:
        """Open another engine on the database. It is closed at the end of the test."""
        engine = open_engine(self.url, pool_size=pool_size)
        self._opened.append(engine)
        return engine

    def on(self, conn: Connection) -> AppConnection:
        return self.app_context.on(conn)

    def transact[T](self, work: Callable[[Connection], T]) -> T:
        """Run one transaction, as production code does."""
        return transact(self.engine, work)

    def call[T](self, function: Callable[..., T], *args: object, **kwargs: object) -> T:
        """Call a function whose first parameter is an ``AppConnection``, in one transaction."""
        return self.transact(lambda conn: function(self.on(conn), *args, **kwargs))

    def rows(self, query: Select[Any]) -> list[Any]:
        with self.engine.connect() as conn:
            return list(conn.execute(query))

    def count(self, table: FromClause, *conditions: Any) -> int:
        return self.rows(select(func.count()).select_from(table).where(*conditions))[0][0]

    def make_due(self) -> None:
        """End the delay before each retry."""
        due = update(tasks).where(tasks.c.ready_at.is_not(None)).values(ready_at=1)
        self.transact(lambda conn: conn.execute(due))

    def age_tasks(self, duration: timedelta) -> None:
        """Let time pass for the delays, the failed attempts and the incidents of tasks."""
        duration_us = duration // timedelta.resolution
        times = {
            tasks: ["ready_at"],
            attempts: ["started_at", "ended_at"],
            incidents: ["opened_at"],
        }
        changes = [
            update(table).values({name: table.c[name] - duration_us for name in names})
            for table, names in times.items()
        ]
        self.transact(lambda conn: [conn.execute(change) for change in changes])

    def age_alerts(self, seconds: int = 60) -> None:
        """Let time pass for the incidents, their alerts, and the hourly limit of their groups."""

        def age(table, *names):
            earlier = {name: table.c[name] - seconds * 1_000_000 for name in names}
            return update(table).values({n: case((t < 0, 0), else_=t) for n, t in earlier.items()})

        changes = (
            age(tasks, "created_at", "not_before", "ready_at").where(tasks.c.kind == "alert"),
            age(incidents, "opened_at"),
            age(page_groups, "locked_at", "quiet_until", "covered_until"),
            age(alerts, "raised_at", "requested_at", "unpaged_since"),
        )
        self.transact(lambda conn: [conn.execute(change) for change in changes])

    def incidents(self) -> list[dict[str, Any]]:
        """Return the dashboard's first page of incidents, without starting an application."""
        return read(self.engine, lambda conn: IncidentList(self.on(conn)).page()[0])

    def find_violations(self) -> list[Any]:
        """Return what ``landed.testing.invariants`` would report."""
        with self.engine.connect() as conn:
            return list(invariants.check(self.on(conn)))

    def close(self) -> None:
        for engine in [self.engine, *self._opened]:
            close_engine(engine)


@pytest.fixture(scope="session")
def postgres_template(postgres_cluster: postgres.Cluster) -> str:
    name = postgres_cluster.create(name="prepared")
    engine = open_engine(postgres_cluster.url(name))
    prepare_database(engine, AppContext(APP_NAME, DIGEST_KEY))
    engine.dispose()
    return name


@pytest.fixture(scope="session")
def sqlite_template(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("prepared") / "prepared.db"
    engine = open_engine(wal_url(path))
    prepare_database(engine, AppContext(APP_NAME, DIGEST_KEY))
    with engine.connect() as conn:
        conn.connection.driver_connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    engine.dispose()
    return path


@pytest.fixture
def app_db(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[AppDb]:
    monkeypatch.setenv("LANDED_DIGEST_KEY", DIGEST_KEY.decode())
    dialect = request.param
    if dialect == "sqlite":
        path = request.getfixturevalue("tmp_path") / "app.db"
        shutil.copy(request.getfixturevalue("sqlite_template"), path)
        url = f"sqlite:///{path}"
    else:
        assert dialect == "postgres"
        cluster = request.getfixturevalue("postgres_cluster")
        name = cluster.create(request.getfixturevalue("postgres_template"))
        url = cluster.url(name)
    db = AppDb.connect(dialect, url)
    yield db
    db.close()
    if dialect == "postgres":
        cluster.drop(name)


@pytest.fixture
def empty_postgres(postgres_cluster: postgres.Cluster) -> Iterator[str]:
    """Yield the URL of a PostgreSQL database without Landed's tables."""
    name = postgres_cluster.create()
    yield postgres_cluster.url(name)
    postgres_cluster.drop(name)
