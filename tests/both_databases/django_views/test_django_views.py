"""Runs the cases of ``@landed.once`` on Django views. Django's settings need a process of their own."""

import os
import sys
from pathlib import Path

import pytest
from sqlalchemy import make_url

from tests.support import forked

PROJECT = Path(__file__).with_name("project")
DRIVERS = ("sqlite", "psycopg", "psycopg2", "server_side_binding", "repeatable_read")


@pytest.mark.parametrize(
    ("driver", "shapes"),
    [
        pytest.param("sqlite", 60, id="sqlite"),
        pytest.param("psycopg", 60, id="postgres"),
        *(pytest.param(each, 500, id=f"many-{each}", marks=pytest.mark.long) for each in DRIVERS),
    ],
)
def test_the_django_projects_idempotent_view_tests_pass(driver, shapes, tmp_path, request):
    environ = {
        **os.environ,
        "DRIVER": driver,
        "SHAPES": str(shapes),
        "SCRATCH": str(tmp_path),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    }
    if driver != "sqlite":
        url = make_url(request.getfixturevalue("empty_postgres"))
        host = url.query.get("host") or url.host
        environ |= {"DATABASE": f"{url.database}_views", "PGHOST": host, "PGUSER": url.username}
    command = [sys.executable, "-m", "pytest", "-q", f"--basetemp={tmp_path}/inner"]
    ran = forked.run(command, cwd=PROJECT, env=environ, timeout=280)
    assert ran.returncode == 0, ran.stdout + ran.stderr
