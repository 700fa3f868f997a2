"""A database of 0.3.0 migrates to the schema of a new one, which 0.3.0 refuses."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.database_tools import databases  # noqa: F401
from tests.system.upgrade.deployment import NEW

# ruff: noqa: F811  # the fixture `databases`
pytestmark = pytest.mark.timeout(900)


def run(release, url, *arguments):
    return subprocess.run(
        [sys.executable, "-m", *arguments],
        env=os.environ | {"PYTHONPATH": str(release), "BANK_URL": url},
        cwd=Path(__file__).parent,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


def migrate(release, url, *options):
    done = run(release, url, "landed", "migrate", "--database", url, *options)
    assert done.returncode == 0, done.stderr


def test_a_migrated_database_has_the_definitions_grants_and_versions_of_a_new_one(old, databases):
    role = ["--role", databases.role()] if databases.cluster else []
    migrated, new = databases.create(), databases.create()
    migrate(old, migrated, *role)
    migrate(NEW, migrated)  # the role keeps its privileges, and gets those of the new table
    migrate(NEW, new, *role)
    assert databases.catalog(migrated) == databases.catalog(new)


def test_the_old_release_refuses_the_new_schema_and_changes_nothing(old, databases):
    url = databases.create()
    assert run(old, url, "bank", "a:paid:1").returncode == 0
    migrate(NEW, url)
    before = databases.dump(url)
    commands = "bank b:paid:1", "landed worker bank:landed", f"landed migrate --database {url}"
    for command in commands:
        done = run(old, url, *command.split())
        assert done.returncode != 0
        assert "newer release" in " ".join(done.stderr.split())
    assert databases.dump(url) == before
