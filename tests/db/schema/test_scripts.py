"""The schema as SQL: ``landed migrate --sql``, Alembic, roles, and the frozen versions."""

from __future__ import annotations

import asyncio
import re
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import NullPool, create_engine, inspect, select

from landed import ConfigurationError
from landed.alembic import upgrade
from landed.db.migrations import CORE
from landed.db.schema import scripts
from landed.testing import deliver, invariants, settle
from tests.db.frozen.shop import Shop
from tests.db.migration_steps import as_role, migrated, on_postgres, printed, start
from tests.support import forked
from tests.support.database_tools import databases, query  # noqa: F401
from tests.support.freeze_schema import ROWS, TABLE_SETS, states_of, use
from tests.support.internals import IncompatibleStorageError, run
from tests.support.pages import Page

# ruff: noqa: F811  # the fixture `databases`

pytestmark = pytest.mark.slow

CHANGED = "The schemas differ. See docs/development/schema.md."


# --- ``landed migrate --sql``


def test_the_printed_schema_sql_creates_the_same_schema_as_the_migrate_command(databases, capsys):
    role = [] if databases.cluster is None else ["--role", databases.role('A "b"; :c %s')]
    script = printed(capsys, "--dialect", databases.dialect, *role)
    first, second = databases.create(), databases.create()
    databases.execute(first, script)
    databases.execute(second, script)

    assert databases.catalog(first) == databases.catalog(migrated(databases, *role)), CHANGED
    meta = "landed_meta" if databases.cluster is None else "landed.landed_meta"
    rows = [*query(first, f"SELECT * FROM {meta}"), *query(second, f"SELECT * FROM {meta}")]
    secrets = {value for name, value in rows if name in ("installation", "digest_key")}
    assert [len(bytes.fromhex(value)) for value in secrets] == [32] * 4


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--sql", "needs --dialect"),
        ("--sql --dialect sqlite --role shop", "SQLite has no roles"),
        ("--sql --dialect sqlite --tables log", "no log tables on sqlite"),
        ("--sql --dialect postgresql --role public", "is not a role"),
        ("--sql --dialect postgresql --from 99", "Upgrade Landed"),
        ("--sql --dialect postgresql --check", "cannot be combined"),
        ("--sql --dialect postgresql --database sqlite:///x", "only one of"),
        ("--database sqlite:///x --from 1", "only with --sql"),
    ],
)
def test_the_migrate_command_rejects_an_option_that_does_not_apply(options, message, capsys):
    assert run(["migrate", *options.split()]) == 2
    output = capsys.readouterr()
    assert (output.out, message in output.err) == ("", True)


def test_the_tables_in_python_have_the_columns_and_indexes_that_the_sql_creates(databases):
    url = migrated(databases)
    inspector = inspect(create_engine(url, poolclass=NullPool))
    indexes = "SELECT name, tbl_name FROM sqlite_master WHERE type = 'index' AND sql IS NOT NULL"
    if databases.cluster is not None:
        indexes = "SELECT indexname, tablename FROM pg_indexes WHERE indexname NOT IN (SELECT conname FROM pg_constraint)"
    created = query(url, indexes)
    for table in [table for one in TABLE_SETS for table in one.metadata.tables.values()]:
        columns = inspector.get_columns(table.name, databases.cluster and table.schema)
        assert {c["name"]: c["nullable"] for c in columns} == {c.name: c.nullable for c in table.c}
        assert {name for name, of in created if of == table.name} == {i.name for i in table.indexes}


# --- Interruptions and obstacles

_KILLED = """
import os, signal, sys
from sqlalchemy import Engine, event
from landed.cli.app import run

@event.listens_for(Engine, "after_cursor_execute")
def die(conn, cursor, statement, *_):
    if sys.argv[1] in statement:
        os.kill(os.getpid(), signal.SIGKILL)

run(["migrate", *sys.argv[2:]])
"""


def test_a_killed_migration_leaves_nothing_behind_and_can_be_repeated(databases):
    url = databases.create()
    role = [] if databases.cluster is None else ["--role", databases.role()]
    before = databases.dump(url)
    last_statements = ["landed_tasks_due", "('core', 3, 3)", "('idempotency', 1, 1)"]
    if databases.cluster is not None:
        last_statements += ["GRANT EXECUTE", "('log', 1, 1)", "('projection', 1, 1)"]
    for statement in last_statements:
        command = [sys.executable, "-c", _KILLED, statement, "--database", url, *role]
        assert forked.run(command, timeout=120).returncode == -signal.SIGKILL, statement
        assert databases.dump(url) == before, statement
    assert run(["migrate", "--database", url, *role]) == 0
    assert databases.catalog(url) == databases.catalog(migrated(databases, *role))


@on_postgres
def test_several_commands_can_create_and_grant_at_once(databases):
    url, role = databases.create(), databases.role()
    command = ["migrate", "--database", url, "--role", role]
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(run, [command] * 24)) == [0] * 24
    assert databases.catalog(url) == databases.catalog(migrated(databases, "--role", role))


@pytest.mark.parametrize("databases", ["sqlite"], indirect=True)
def test_a_view_that_landeds_connection_cannot_resolve_does_not_prevent_the_creation(databases):
    url = databases.create()
    databases.execute(
        url,
        "CREATE TABLE orders (note text); CREATE VIEW slugs AS SELECT slugify(note) FROM orders",
    )
    start(url, auto_migrate=True)


# --- Roles


def test_a_first_revision_with_the_newest_version_creates_and_grants_all_tables(databases):
    url = databases.create()
    role = databases.role() if url.startswith("postgresql") else None
    with (
        create_engine(url, poolclass=NullPool).begin() as conn,
        Operations.context(MigrationContext.configure(conn)),
    ):
        upgrade(scripts.VERSION, role=role)
    start(as_role(url, role), auto_migrate=False)


@on_postgres
def test_the_printed_grants_suffice_to_run_the_application_and_allow_no_ddl(databases, capsys):
    url, owner, role = databases.create(), databases.role("owner"), databases.role()
    databases.execute(
        url,
        f"CREATE SCHEMA landed AUTHORIZATION {owner};"
        f"ALTER DEFAULT PRIVILEGES FOR ROLE {owner} REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC",
    )
    databases.execute(as_role(url, owner), printed(capsys, "--database", url, "--role", role))
    shop = Shop(as_role(url, role), auto_migrate=True)
    asyncio.run(use(shop))
    assert {"charge paid", "pack paid", "shipped paid"} <= set(shop.calls)
    for statement in (
        "CREATE TABLE landed.mine ()",
        "ALTER TABLE landed.landed_audit_log DISABLE TRIGGER USER",
        "TRUNCATE landed.landed_effects",
        "DELETE FROM landed.landed_audit_log",
        "DELETE FROM landed.landed_migrations",
    ):
        with pytest.raises(Exception, match=r"permission denied|must be owner"):
            query(as_role(url, role), statement)


@on_postgres
def test_the_error_for_a_role_without_ddl_rights_names_who_must_migrate(databases, capsys):
    role = databases.role()
    url = as_role(databases.create(), role)
    fix = f"may not create or alter them. .* `landed migrate --sql --role {role}`"
    with pytest.raises(IncompatibleStorageError, match=fix):
        start(url, auto_migrate=True)
    assert run(["migrate", "--database", url]) == 1
    assert re.search(fix, capsys.readouterr().err)


@on_postgres
def test_the_error_for_a_role_without_grants_names_the_grant_command(databases, capsys):
    role, url = databases.role(), migrated(databases)
    fix = f"`landed migrate --database URL --role {role}`"
    with pytest.raises(ConfigurationError, match=fix):
        start(as_role(url, role), auto_migrate=True)
    for command in (["incidents", "list"], ["migrate", "--check"]):
        assert run([*command, "--database", as_role(url, role)]) == 2
        assert fix in capsys.readouterr().err
    assert run(["migrate", "--database", url, "--role", role]) == 0
    start(as_role(url, role))
    assert run(["migrate", "--database", as_role(url, role), "--role", databases.role()]) == 2
    assert "Only the owner" in capsys.readouterr().err


# --- Alembic

_ENV = """
from alembic import context
from sqlalchemy import create_engine

def migrate(**options):
    context.configure(**options)
    with context.begin_transaction():
        context.run_migrations()

url = context.config.get_main_option("sqlalchemy.url")
if context.is_offline_mode():
    migrate(url=url, literal_binds=True, dialect_opts={"paramstyle": "named"})
else:
    with create_engine(url).connect() as connection:
        migrate(connection=connection)
"""


@pytest.mark.parametrize("is_offline", [False, True])
def test_the_alembic_revision_in_the_schema_guide_creates_the_same_schema_as_the_migrate_command(
    databases, is_offline, tmp_path
):
    page = Page("docs/operations/database.md")
    revision = page.source("def upgrade")
    if databases.cluster is None:
        role, revision = [], revision.replace(', role="shop"', "")
    else:
        revision += revision.splitlines()[-1].replace(")", ', tables="log")')
        role = ["--role", databases.role()]
        revision = revision.replace('"shop"', repr(role[1]))
    url = databases.create()
    (tmp_path / "versions").mkdir()
    (tmp_path / "versions/a.py").write_text(f"{revision}\nrevision, down_revision = 'a', None\n")
    (tmp_path / "env.py").write_text(_ENV)
    (tmp_path / "alembic.ini").write_text(
        f"[alembic]\nscript_location = {tmp_path}\nsqlalchemy.url = {url}\n"
    )
    command = [sys.executable, "-m", "alembic", "upgrade", "head", *["--sql"] * is_offline]
    done = forked.run(command, cwd=tmp_path, timeout=120)
    assert done.returncode == 0, done.stderr
    if is_offline:
        databases.execute(url, done.stdout)
    assert databases.catalog(url) == databases.catalog(migrated(databases, *role)), CHANGED


# --- Frozen versions

VERSIONS = range(scripts.OLDEST_VERSION, CORE.newest + 1)


def load_frozen(databases, version, *kinds):
    url = databases.create()
    schema = "".join(
        statement + scripts.SEPARATOR
        for number in range(1, version + 1)
        for group in scripts.GROUPS[databases.dialect]
        for statement in scripts.read_changes(databases.dialect, group, number)
    )
    files = [ROWS / f"{version}.{databases.dialect}{kind}.sql" for kind in ("", *kinds)]
    databases.execute(url, f"BEGIN; {schema} {''.join(path.read_text() for path in files)} COMMIT;")
    assert run(["migrate", "--database", url]) == 0
    return url


@pytest.mark.parametrize("version", VERSIONS)
def test_a_sql_dump_of_each_schema_version_with_rows_in_every_state_migrates_to_the_current_schema(
    databases, version
):
    url = load_frozen(databases, version, ".synthetic")
    assert databases.catalog(url) == databases.catalog(migrated(databases)), CHANGED
    if version == CORE.newest:  # later versions may add tables and states
        engine = create_engine(url, poolclass=NullPool)
        if databases.cluster is None:
            engine = engine.execution_options(schema_translate_map={"landed": None})
        with engine.connect() as conn:
            for table in [table for one in TABLE_SETS for table in one.metadata.tables.values()]:
                rows = conn.execute(select(table)).mappings().all()
                assert rows, table.name
                assert set(states_of(table)) <= {pair for row in rows for pair in row.items()}


@pytest.mark.parametrize("version", VERSIONS)
async def test_migrating_a_saved_database_finishes_its_pending_work_and_repeats_no_finished_work(
    databases, version, tmp_path
):
    url = load_frozen(databases, version)
    # Loading the rows into another database looks like a restore, which would pause effects.
    assert run(["restore", "--database", url, "--nothing-lost", "--reason", "move", "--yes"]) == 0
    shop = Shop(url)
    try:
        for order in ("paid", "declined", "lost", "waiting"):
            assert shop.order(order) == f"placed {order}"
        await deliver(shop.landed, "hooks", "order.shipped", {"order": "paid"}, id="handled")
        await settle(shop.landed)
        assert sorted(shop.calls) == ["charge waiting", "pack waiting", "shipped waiting"]
        invariants(shop.landed)
        if shop.has_log:
            for _ in ("before the retry", "after it"):
                assert (await shop.store.load(shop.cards["gift"])).state.cents == 500
                assert await shop.top_up("gift", 500) == 500
    finally:
        await shop.close()
