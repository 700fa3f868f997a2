"""Create databases, and load and dump them with the database's own tools."""

from __future__ import annotations

import sqlite3
import subprocess
from contextlib import closing
from uuid import uuid4

import pytest
from sqlalchemy import NullPool, create_engine, make_url


class Databases:
    """Creates empty databases and roles, and uses the database's own tools on them."""

    def __init__(self, folder, cluster):
        self.folder, self.cluster = folder, cluster
        self.dialect = "sqlite" if cluster is None else "postgresql"
        self.names = []

    def create(self):
        if self.cluster is None:
            return f"sqlite:///{self.folder}/{uuid4().hex}.db"
        self.names.append(self.cluster.create())
        return self.cluster.url(self.names[-1])

    def role(self, prefix="app"):
        name = f"{prefix}_{uuid4().hex}"
        self.cluster.execute('CREATE ROLE "{}" LOGIN'.format(name.replace('"', '""')))
        return name

    def execute(self, url, script):
        if self.cluster is None:
            with closing(sqlite3.connect(make_url(url).database)) as conn:
                conn.executescript(script)
        else:
            self._tool("psql", url, "--no-psqlrc", "--set=ON_ERROR_STOP=1", input=script)

    def catalog(self, url, *options):
        """Return every definition, privilege and recorded version, without the names of Alembic."""
        versions = "SELECT tables, version, oldest_compatible FROM landed_migrations ORDER BY 1, 2"
        if self.cluster is None:
            rows = query(url, "SELECT sql FROM sqlite_master WHERE tbl_name LIKE 'landed%'")
            found = sorted(" ".join((sql or "").split()) for (sql,) in rows)
        else:
            dump = self._tool("pg_dump", url, "--schema-only", "--schema=landed", *options)
            found = [line for line in dump.splitlines() if not line.startswith(("--", "\\"))]
            versions = versions.replace("landed_", "landed.landed_").replace(
                "ORDER",
                "UNION SELECT part, number, oldest_compatible FROM landed.landed_schema ORDER",
            )
        return found, query(url, versions)

    def dump(self, url, *options):
        """Return every definition and every row. The options are those of ``pg_dump``."""
        if self.cluster is None:
            with closing(sqlite3.connect(make_url(url).database)) as conn:
                return list(conn.iterdump())
        return [
            line
            for line in self._tool("pg_dump", url, *options).splitlines()
            if not line.startswith("\\")
        ]

    def _tool(self, name, url, *arguments, **options):
        command = [self.cluster.binaries / name, url.replace("+psycopg", ""), *arguments]
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=120, check=False, **options
        )
        assert (done.returncode, done.stderr) == (0, ""), done.stderr
        return done.stdout


@pytest.fixture(params=["sqlite", "postgres"])
def databases(request, tmp_path):
    cluster = request.getfixturevalue("postgres_cluster") if request.param == "postgres" else None
    made = Databases(tmp_path, cluster)
    yield made
    for name in made.names:
        cluster.drop(name)


def query(url, statement):
    with create_engine(url, poolclass=NullPool).connect() as conn:
        return [tuple(row) for row in conn.exec_driver_sql(statement)]
