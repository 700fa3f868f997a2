"""Schema version 3 needs a stop. ``make test-upgrade`` checks its conversions, with the real 0.3.0."""

import os
import re
import socket
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from sqlalchemy import NullPool, create_engine, make_url

from landed.db import migrations, scripts
from tests.db.releases.test_histories import (
    by_alembic,
    by_alembic_sql,
    by_django,
    create_log,
    read_rows_and_schema,
    with_each_tool,
)
from tests.db.test_schema_sql import as_role, migrated, on_postgres, printed, start
from tests.support import forked
from tests.support.database_tools import databases, query  # noqa: F401
from tests.support.django_migrations import run_django
from tests.support.internals import IncompatibleStorageError, run

pytestmark = pytest.mark.slow
# ruff: noqa: F811  # the fixture `databases`

on_sqlite = pytest.mark.parametrize("databases", ["sqlite"], indirect=True)
STEPS = "Back up the database. Stop all workers and web processes. Then run `{}`"
COMMAND = "landed migrate --database URL"


def load_0_3_0(databases):
    url = databases.create()
    dump = Path(__file__).parent / f"v0_3_0/data/shop.plain.{databases.dialect}.sql"
    databases.execute(url, dump.read_text("utf-8"))
    return url


def add_heartbeat(databases, url, age_s=0):
    table, now_s = "landed_workers", "strftime('%s', 'now')"
    if databases.cluster is not None:
        table, now_s = "landed.landed_workers", "extract(epoch FROM now())"
    values = f"'{'7' * 32}', 'web-1', 4711, '0.3.0', 0, ({now_s} - {age_s}) * 1000000, '[]'"
    databases.execute(url, f"DELETE FROM {table}; INSERT INTO {table} VALUES ({values})")


def is_migrated(url):
    return run(["migrate", "--check", "--database", url]) == 0


# --- A process that finds version 2

_APP = """
import os
import fastapi, flask
from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker
from landed import Landed

engine = create_engine(os.environ["SHOP_URL"])
sessions = sessionmaker(engine)
landed = Landed("shop", sessions, caller="anonymous")

@landed.job
def pack(db: Session) -> None: ...

def enqueue():
    with sessions.begin() as db:
        pack.later(db)
    return {}

if "FLASK_APP" in os.environ:
    from landed.flask import init_app
    app = flask.Flask("shop")
    app.post("/")(enqueue)
    init_app(landed, app)
else:
    from landed.fastapi import install
    app = fastapi.FastAPI()
    install(landed, app)
"""
_PROCESSES = {
    "fastapi": "-m uvicorn shop:app --port=0",
    "script": "-c import shop; shop.enqueue()",
    "harness": "-c import shop, landed.testing as t; c = shop.engine.connect(); c.begin(); t.harness_sync(shop.landed, c).__enter__()",
    "worker": "-m landed worker shop:landed",
    "dev": "-m landed dev shop:app --port=PORT",
    "command": "-m landed incidents list --app shop:landed",
    "flask": "-c import shop; shop.app.testing = True; shop.app.test_client().post('/')",
    "flask worker": "-m flask landed worker",
}


def run_process(folder, url, arguments, *, is_flask):
    (folder / "shop.py").write_text(_APP)
    environment = os.environ | {"SHOP_URL": url} | ({"FLASK_APP": "shop"} if is_flask else {})
    with socket.create_server(("127.0.0.1", 0)) as free:
        arguments = arguments.replace("PORT", str(free.getsockname()[1]))
    words = arguments.split(" ", 1 if arguments.startswith("-c") else -1)
    return forked.run([sys.executable, *words], cwd=folder, env=environment, timeout=120)


@pytest.mark.parametrize("name", _PROCESSES)
def test_a_process_changes_nothing_and_names_the_steps(databases, name, tmp_path):
    url = load_0_3_0(databases)
    before = databases.dump(url)
    done = run_process(tmp_path, url, _PROCESSES[name], is_flask="flask" in name)
    assert done.returncode != 0
    steps = STEPS.format("flask landed migrate" if "flask" in name else COMMAND)
    assert steps in " ".join((done.stdout + done.stderr).split())
    assert databases.dump(url) == before


def test_the_command_that_flask_names_migrates(databases, tmp_path):
    url = load_0_3_0(databases)
    assert run_process(tmp_path, url, "-m flask landed migrate", is_flask=True).returncode == 0
    assert is_migrated(url)


def test_django_changes_nothing_and_names_its_own_command(databases):
    url = load_0_3_0(databases)
    before = databases.dump(url)
    code = (
        "import landed; landed.Landed('shop').job(name='pack', atomic=True)(lambda: None).later()"
    )
    with pytest.raises(AssertionError, match=re.escape(STEPS.format("manage.py migrate"))):
        run_django(url, code)
    assert databases.dump(url) == before


def test_an_operators_command_changes_nothing_and_names_the_steps(databases, capsys):
    url = load_0_3_0(databases)
    before = databases.dump(url)
    for command in (
        "doctor",
        "incidents list",
        "explain recent",
        "pause function pack --reason=bug",
    ):
        assert run([*command.split(), "--database", url]) != 0
        assert STEPS.format(COMMAND) in capsys.readouterr().err
    assert run(["migrate", "--check", "--database", url]) == 1
    assert databases.dump(url) == before


@pytest.mark.parametrize("auto_migrate", [True, False])
def test_the_error_names_the_new_revision_if_the_database_has_alembic(databases, auto_migrate):
    url = load_0_3_0(databases)
    databases.execute(url, "CREATE TABLE alembic_version (version_num text)")
    with pytest.raises(IncompatibleStorageError, match=re.escape("landed.alembic.upgrade(3)")):
        start(url, auto_migrate=auto_migrate)


# --- The migration


def apply_step_3(tool, databases, url):
    tool(databases, url, [1, 2, 3] if tool is by_django else [3])


@with_each_tool
def test_a_migration_is_refused_until_a_workers_heartbeat_is_a_minute_old(databases, tool):
    url = load_0_3_0(databases)
    add_heartbeat(databases, url)
    before = read_rows_and_schema(databases, url)
    with pytest.raises(Exception, match=r"workers are running.* counts for 60 s") as refusal:
        apply_step_3(tool, databases, url)
    if databases.cluster is not None or tool in (by_alembic, by_django):
        assert "web-1 (pid 4711)" in str(refusal.value)  # otherwise the script selects the names
    assert read_rows_and_schema(databases, url) == before
    add_heartbeat(databases, url, age_s=61)
    apply_step_3(tool, databases, url)
    assert is_migrated(url)


def test_the_command_names_a_running_worker_and_the_steps(databases, capsys):
    url = load_0_3_0(databases)
    add_heartbeat(databases, url, age_s=30)
    before = databases.dump(url)
    assert run(["migrate", "--database", url]) == 1
    error = " ".join(capsys.readouterr().err.split())
    assert "running: web-1 (pid 4711). Nothing was changed. Back up the database, stop" in error
    assert databases.dump(url) == before


def run_in_shell(databases, url, script):
    """Run a script in the database's shell, which continues after an error. Return its output."""
    command = ["sqlite3", make_url(url).database]
    if databases.cluster is not None:
        command = [databases.cluster.binaries / "psql", "-X", url.replace("+psycopg", "")]
    done = subprocess.run(
        command, input=script, capture_output=True, text=True, timeout=120, check=False
    )
    return done.stdout + done.stderr


def test_a_shell_that_continues_after_errors_applies_all_or_nothing(databases, capsys):
    url = load_0_3_0(databases)
    script = printed(capsys, "--database", url, "--from", "2")

    def check_refusal(script, *messages):
        before = databases.dump(url)
        output = run_in_shell(databases, url, script)
        assert [message for message in messages if message not in output] == []
        assert databases.dump(url) == before

    add_heartbeat(databases, url)
    check_refusal(script, "web-1 (pid 4711)", "counts for 60 s")
    if databases.cluster is None:  # Alembic prints no transaction for SQLite
        changes = scripts.read_changes("sqlite", "application", 3)
        check_refusal(";\n".join([*changes, ""]), "web-1 (pid 4711)")
    add_heartbeat(databases, url, age_s=61)
    check_refusal(script.replace("DROP COLUMN api_ref", "DROP COLUMN missing"), "missing")
    assert "error" not in run_in_shell(databases, url, script).lower()
    assert is_migrated(url)
    check_refusal(script)  # a second run


_KILLED = """
import os, signal, sys
from sqlalchemy import Engine, event
from landed.cli.app import run

@event.listens_for(Engine, "after_cursor_execute")
def die(conn, cursor, statement, *_):
    if sys.argv[2] in statement:
        os.kill(os.getpid(), signal.SIGKILL)

run(["migrate", "--database", sys.argv[1]])
"""


def test_a_killed_migration_changes_nothing_and_can_be_repeated(databases):
    url = load_0_3_0(databases)
    before = databases.dump(url)
    for last_statement in ("DROP COLUMN api_ref", "SET request_digest", "('core', 3, 3)"):
        done = forked.run([sys.executable, "-c", _KILLED, url, last_statement], timeout=120)
        assert done.returncode != 0
        assert databases.dump(url) == before
    assert run(["migrate", "--database", url]) == 0


def test_reversing_djangos_migration_fails(databases):
    url = databases.create()
    run_django(url, "call_command('migrate', 'landed')")
    before = databases.dump(url)
    for target in ("0002", "zero"):
        with pytest.raises(AssertionError, match="IrreversibleError"):
            run_django(url, f"call_command('migrate', 'landed', '{target}')")
    assert databases.dump(url) == before


@with_each_tool
def test_a_migrated_database_has_the_schema_and_the_grants_of_a_new_one(databases, tool, capsys):
    url, role = databases.create(), databases.cluster and databases.role()
    by_alembic_sql(databases, url, [1, 2], role=role)
    if role:
        by_alembic_sql(databases, url, [1], role=role, tables="log")
    apply_step_3(tool, databases, url)
    expected = migrated(databases, *(["--role", role] if role else []))
    assert databases.catalog(url) == databases.catalog(expected)
    start(as_role(url, role), auto_migrate=False)


# --- Isolation levels and views


def set_default_level(databases, url, level):
    setting = f"default_transaction_isolation = '{level}'"
    databases.execute(url, f"ALTER DATABASE {make_url(url).database} SET {setting}")


@on_postgres
@with_each_tool
def test_each_tool_creates_a_database_whose_default_is_serializable(databases, tool, capsys):
    url = databases.create()
    set_default_level(databases, url, "serializable")
    tool(databases, url, [1, 2, 3])
    create_log(databases, url, capsys)
    assert databases.catalog(url) == databases.catalog(migrated(databases))


@on_postgres
def test_a_transaction_with_an_older_snapshot_does_not_convert_rows(databases):
    url = load_0_3_0(databases)
    set_default_level(databases, url, "repeatable read")
    for tool in (by_alembic, by_alembic_sql):
        with pytest.raises(Exception, match="needs a transaction at READ COMMITTED"):
            tool(databases, url, [3])
    assert run(["migrate", "--database", url]) == 0


_VIEWS = """
CREATE TABLE orders (note text);
CREATE VIEW slugs AS SELECT slugify(note) FROM orders;
CREATE VIEW archived AS SELECT * FROM dropped_table;
CREATE TRIGGER audit AFTER INSERT ON orders BEGIN INSERT INTO dropped_table VALUES (slugify(NEW.note)); END;
"""


@on_sqlite
@pytest.mark.skipif(sqlite3.sqlite_version_info < (3, 38), reason="It always checks all views.")
def test_views_that_landeds_connection_cannot_resolve_do_not_matter(databases):
    new, old = databases.create(), load_0_3_0(databases)
    for url in (new, old):
        databases.execute(url, _VIEWS)
    start(new, auto_migrate=True)
    assert run(["migrate", "--database", old]) == 0
    for url in (new, old):
        with closing(sqlite3.connect(make_url(url).database)) as conn:
            conn.create_function("slugify", 1, str.lower)
            assert conn.execute("SELECT * FROM slugs").fetchall() == []
        assert query(url, "SELECT max(version) FROM landed_migrations") == [(scripts.VERSION,)]


@on_sqlite
@pytest.mark.parametrize(
    ("obstacle", "message"),
    [
        ("ALTER TABLE landed_attempts ADD COLUMN error_code", "duplicate column"),
        ("CREATE INDEX mine ON landed_effects (api_ref)", "Drop your own indexes"),
    ],
)
def test_a_failed_migration_leaves_the_schema_of_its_connection_protected(
    databases, obstacle, message
):
    url = load_0_3_0(databases)
    databases.execute(url, obstacle)
    before = databases.dump(url)
    with create_engine(url, poolclass=NullPool).connect() as conn:
        with pytest.raises(Exception, match=message):
            migrations.migrate_within(conn, migrations.CORE)
        conn.rollback()
        assert conn.exec_driver_sql("PRAGMA writable_schema").scalar() == 0
    assert databases.dump(url) == before
