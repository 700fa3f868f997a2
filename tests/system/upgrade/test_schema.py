"""The working tree creates directly the schema that 0.2.0 creates in two steps."""

import os
import subprocess
import sys

import pytest

from tests.support.database_tools import databases, query  # noqa: F401
from tests.system.upgrade.deployment import NEW

# ruff: noqa: F811  # the fixture `databases`


@pytest.mark.timeout(900)
@pytest.mark.parametrize("as_sql", [False, True])
def test_both_releases_create_the_same_definitions_grants_and_versions(old, databases, as_sql):
    options = ["--sql"] * as_sql + (["--role", databases.role()] if databases.cluster else [])

    def create(release):
        url = databases.create()
        command = [sys.executable, "-m", "landed", "migrate", "--database", url, *options]
        environment = os.environ | {"PYTHONPATH": str(release)}
        output = subprocess.check_output(command, env=environment, text=True, timeout=120)
        if as_sql:
            assert ("ADD COLUMN" in output) == (release == old)
            databases.execute(url, output)
        if databases.cluster is None:
            schema = query(url, "SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY name")
        else:
            schema = databases.dump(url, "--schema-only")
        return schema, databases.catalog(url)

    assert create(NEW) == create(old)
