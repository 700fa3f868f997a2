"""Django's migrations on a SQLite file to which another process writes."""

import sqlite3
from contextlib import closing

import pytest

from tests.support.django_migrations import run_django

# The writer commits before each statement, unless the migration has the lock.
WRITER = """
import sqlite3
from contextlib import suppress
from django.db import connection

writer = sqlite3.connect(connection.settings_dict["NAME"], timeout=0, autocommit=True)

def write(statement):
    with suppress(sqlite3.OperationalError):
        writer.execute("INSERT INTO orders DEFAULT VALUES")

connection.ensure_connection()
connection.connection.set_trace_callback(write)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "target", "has_tables"),
    [("zero", "0004", True), ("0003", "0004", True), ("0004", "zero", False)],
)
def test_another_writer_does_not_fail_a_migration(tmp_path, before, target, has_tables):
    path = tmp_path / "shop.sqlite"
    with closing(sqlite3.connect(path, autocommit=True)) as conn:
        conn.execute("PRAGMA journal_mode = WAL")
        conn.execute("CREATE TABLE orders (id INTEGER PRIMARY KEY)")
        migrate = "call_command('migrate', 'landed', {!r})".format
        run_django(f"sqlite:///{path}", migrate(before) + WRITER + migrate(target))

        assert conn.execute("SELECT * FROM orders").fetchall()
        tasks = conn.execute("SELECT name FROM sqlite_master WHERE name = 'landed_tasks'")
        assert bool(tasks.fetchall()) == has_tables
