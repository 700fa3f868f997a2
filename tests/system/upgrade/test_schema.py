"""The tables and the migration histories that earlier releases have created need no migration."""

import os
import subprocess
import sys

import pytest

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
    upgrade(version=2, may_commit=True)
    upgrade(version=3, may_commit=True)
"""


def run(release, *arguments):
    environment = os.environ | {"PYTHONPATH": str(release)}
    subprocess.run([sys.executable, *arguments], env=environment, timeout=120, check=True)


def by_command(release, url, role):
    run(release, "-m", "landed", "migrate", "--database", url, *(["--role", role] if role else []))


def by_alembic(release, url, role):
    run(release, "-c", _ALEMBIC.format(url=url, role=role))


def by_django(release, url, role):
    run(release, "-c", build_django_script(url, "call_command('migrate')"))
    by_command(release, url, role)


@pytest.mark.parametrize("tool", [by_command, by_alembic, by_django])
def test_both_releases_create_the_same_schema_and_grants_and_accept_each_others(
    old, databases, tool
):
    role = databases.cluster and databases.role()
    urls = {release: databases.create() for release in (old, NEW)}
    for release, url in urls.items():
        tool(release, url, role)
    assert databases.catalog(urls[NEW]) == databases.catalog(urls[old])

    for release, url in zip((NEW, old), urls.values(), strict=True):
        before = databases.dump(url)
        tool(release, url, role)
        assert databases.dump(url) == before
