"""Each tool's steps, on an empty database and on those of 0.2.0 and 0.1.0."""

import io
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path

import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import NullPool, create_engine

from landed.alembic import upgrade
from landed.db.engines import close_engine, open_engine
from landed.db.migrations import migrate
from landed.idempotency.tables import create_tables
from tests.db.test_schema_sql import as_role, migrated, on_postgres, printed, start
from tests.support.database_tools import databases  # noqa: F401
from tests.support.django_migrations import run_django
from tests.support.internals import IncompatibleStorageError, run

pytestmark = pytest.mark.slow
# ruff: noqa: F811  # the fixture `databases`

ADVICE = "Migrate them with 0.2.0 first"


def load_0_2_0(databases):
    url = databases.create()
    dump = Path(__file__).parent / f"v0_2_0/data/shop.plain.{databases.dialect}.sql"
    databases.execute(url, dump.read_text("utf-8"))
    return url


def imitate_0_1_0(databases):
    """Return a database without the parts of version 2 that the checks look for."""
    url = load_0_2_0(databases)
    drop = "SET search_path = landed; DROP TABLE landed_order_changes"
    if databases.cluster is None:
        drop = "DROP INDEX landed_tasks_free"
    databases.execute(url, f"{drop}; DELETE FROM landed_migrations WHERE version = 2")
    return url


def revise(context, steps, **options):
    with Operations.context(context), context.begin_transaction():
        for step in steps:
            upgrade(step, **options)


def by_alembic(databases, url, steps, **options):
    with create_engine(url, poolclass=NullPool).begin() as conn:
        revise(MigrationContext.configure(conn), steps, **options)


def by_alembic_sql(databases, url, steps, **options):
    script = io.StringIO()
    context = MigrationContext.configure(
        url=url,
        dialect_opts={"paramstyle": "named"},
        opts={"as_sql": True, "output_buffer": script},
    )
    revise(context, steps, **options)
    databases.execute(url, script.getvalue())


def by_django(databases, url, steps):
    earlier = "" if 1 in steps else "call_command('migrate', 'landed', '0001', fake=True)\n"
    try:
        run_django(url, f"{earlier}call_command('migrate', 'landed', '{steps[-1]:04}')")
    finally:
        databases.execute(url, "DROP TABLE django_migrations")


def by_django_sql(databases, url, steps):
    code = "\n".join(f"call_command('sqlmigrate', 'landed', '{step:04}')" for step in steps)
    databases.execute(url, run_django(url, code))


def by_printed_sql(databases, url, steps):
    """Apply all steps from the first one on, because the command always prints the newest version."""
    options = ["--database", url, "--tables", "application", "--from", str(steps[0] - 1)]
    with redirect_stdout(io.StringIO()) as script:
        assert run(["migrate", "--sql", *options]) == 0
    databases.execute(url, script.getvalue())


STEPWISE_TOOLS = [
    by_alembic,
    by_alembic_sql,
    pytest.param(partial(by_alembic_sql, may_commit=True), id="by_alembic_sql_may_commit"),
    by_django,
    by_django_sql,
]
with_each_stepwise_tool = pytest.mark.parametrize("tool", STEPWISE_TOOLS)
with_each_tool = pytest.mark.parametrize("tool", [*STEPWISE_TOOLS, by_printed_sql])


def read_rows_and_schema(databases, url):
    """Return the dump, without the table that SQLite creates for Django's own history."""
    return [line for line in databases.dump(url, "--inserts") if "sqlite_sequence" not in line]


def create_log(databases, url, capsys):
    if databases.cluster is not None:
        databases.execute(url, printed(capsys, "--database", url, "--tables", "log"))


@with_each_stepwise_tool
@pytest.mark.parametrize("steps", [[1], [1, 2]], ids=str)
def test_an_old_history_creates_the_schema_of_0_2_0(databases, tool, steps, capsys):
    """The stored dump has no privileges. ``make test-upgrade`` compares those."""
    url = databases.create()
    tool(databases, url, steps)
    create_log(databases, url, capsys)
    # Loading a dump drops redundant parentheses, so both sides must have been loaded.
    copy = databases.create()
    databases.execute(copy, "\n".join(read_rows_and_schema(databases, url)))
    expected = databases.catalog(load_0_2_0(databases), "--no-privileges")
    assert databases.catalog(copy, "--no-privileges") == expected


@with_each_stepwise_tool
def test_an_old_history_leaves_a_database_of_0_2_0_unchanged(databases, tool):
    url = load_0_2_0(databases)
    before = read_rows_and_schema(databases, url)
    tool(databases, url, [1, 2] if tool in (by_alembic, by_django) else [2])
    assert read_rows_and_schema(databases, url) == before


@on_postgres
@pytest.mark.parametrize("tool", [by_alembic, by_alembic_sql])
@pytest.mark.parametrize("granting_step", [1, 2, 3])
def test_each_step_grants_all_that_the_application_needs(databases, tool, granting_step):
    url, role = databases.create(), databases.role()
    for step in (1, 2, 3):
        tool(databases, url, [step], role=role if step == granting_step else None)
    start(as_role(url, role), auto_migrate=False)


@on_postgres
def test_an_old_revision_grants_the_tables_that_the_command_has_added(databases):
    url, role = migrated(databases), databases.role()
    by_alembic(databases, url, [1], role=role)
    start(as_role(url, role), auto_migrate=False)


@on_postgres
def test_the_sql_of_an_old_revision_runs_after_the_command(databases):
    role = databases.role()
    url = migrated(databases, "--role", role)
    before = databases.catalog(url)
    by_alembic_sql(databases, url, [2], role=role)
    assert databases.catalog(url) == before


@with_each_tool
def test_each_step_rejects_a_database_of_0_1_0_and_leaves_it_unchanged(databases, tool):
    url = imitate_0_1_0(databases)
    before = read_rows_and_schema(databases, url)
    for step in (1, 2):
        with pytest.raises(Exception, match=ADVICE):
            tool(databases, url, [step])
    assert read_rows_and_schema(databases, url) == before


def test_startup_and_commands_reject_a_database_of_0_1_0_and_leave_it_unchanged(databases, capsys):
    url = imitate_0_1_0(databases)
    before = databases.dump(url)
    for auto_migrate in (True, False):
        with pytest.raises(IncompatibleStorageError, match=ADVICE):
            start(url, auto_migrate=auto_migrate)
    for command in ("migrate", "migrate --check", "doctor", "incidents list"):
        assert run([*command.split(), "--database", url]) != 0
        assert ADVICE in capsys.readouterr().err
    assert databases.dump(url) == before


@pytest.mark.parametrize(
    ("databases", "tables"),
    [("sqlite", "keys"), ("postgres", "keys"), ("postgres", "log")],
    indirect=["databases"],
)
def test_other_tables_at_version_1_are_not_taken_for_0_1_0(databases, tables, capsys):
    url = databases.create()
    if tables == "log":
        create_log(databases, url, capsys)
    else:
        with create_engine(url, poolclass=NullPool).begin() as conn:
            create_tables(conn)
    assert run(["migrate", "--database", url]) == 0
    assert databases.catalog(url) == databases.catalog(migrated(databases))


def test_alembic_adds_the_key_tables_to_those_that_a_startup_has_created(databases):
    url = databases.create()
    engine = open_engine(url)
    migrate(engine)
    close_engine(engine)
    assert run(["migrate", "--check", "--database", url]) != 0
    by_alembic(databases, url, [1, 2])
    assert run(["migrate", "--check", "--database", url]) == 0
