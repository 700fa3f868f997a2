"""Each tool upgrades the tables of an earlier release to those that it creates in an empty database."""

import os
import subprocess
import sys

import pytest

from landed.db.schema.scripts import OLDEST_VERSION, VERSION
from tests.support.database_tools import databases  # noqa: F401
from tests.support.django_migrations import build_django_script
from tests.system.upgrade.deployment import NEW

# ruff: noqa: F811  # the fixture `databases`
pytestmark = pytest.mark.timeout(900)

_ALEMBIC = """
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import create_engine, inspect
from landed.alembic import upgrade
with create_engine({url!r}).begin() as conn, Operations.context(MigrationContext.configure(conn)):
    upgrade(version=1, role={role!r})
    if conn.dialect.name == "postgresql" and not inspect(conn).has_table("landed_log", "landed"):
        upgrade(version=1, role={role!r}, tables="log")
    upgrade(version=2)
    upgrade(version=3)
    for version in range(4, {newest} + 1):
        upgrade(version=version, role={role!r})
"""


def run(release, *arguments):
    environment = os.environ | {"PYTHONPATH": str(release)}
    subprocess.run([sys.executable, *arguments], env=environment, timeout=120, check=True)


def by_command(release, url, role):
    run(release, "-m", "landed", "migrate", "--database", url, *(["--role", role] if role else []))


def by_alembic(release, url, role):
    newest = VERSION if release == NEW else OLDEST_VERSION
    run(release, "-c", _ALEMBIC.format(url=url, role=role, newest=newest))


def by_django(release, url, role):
    run(release, "-c", build_django_script(url, "call_command('migrate')"))
    by_command(release, url, role)


@pytest.mark.parametrize("tool", [by_command, by_alembic, by_django])
def test_an_upgrade_gives_the_schema_and_grants_of_a_new_database(old, databases, tool):
    role = databases.cluster and databases.role()
    upgraded, created = databases.create(), databases.create()
    tool(old, upgraded, role)
    tool(NEW, upgraded, role)
    tool(NEW, created, role)
    assert databases.catalog(upgraded) == databases.catalog(created)

    before = databases.dump(upgraded)
    with pytest.raises(subprocess.CalledProcessError):
        by_command(old, upgraded, role)
    assert databases.dump(upgraded) == before
