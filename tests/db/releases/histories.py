"""Alembic's history of a database, and a dump for comparing the results of migration tools."""

from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import NullPool, create_engine

from landed.alembic import upgrade


def revise(context, steps, **options):
    with Operations.context(context), context.begin_transaction():
        for step in steps:
            upgrade(step, **options)


def by_alembic(databases, url, steps, **options):
    with create_engine(url, poolclass=NullPool).begin() as conn:
        revise(MigrationContext.configure(conn), steps, **options)


def read_rows_and_schema(databases, url):
    """Return the dump, without the table that SQLite creates for Django's own history."""
    return [line for line in databases.dump(url, "--inserts") if "sqlite_sequence" not in line]
