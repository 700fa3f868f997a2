"""Runs the tests of requests on Django, whose settings need a process of their own."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.sqlite import wal_url

HERE = Path(__file__).parent


@pytest.mark.slow
@pytest.mark.timeout(600)  # a whole suite
@pytest.mark.parametrize("database", ["sqlite", "postgres"])
def test_django_views_give_the_same_responses_as_other_frameworks(database, request, tmp_path):
    url = wal_url(tmp_path / "shop.db")
    if database == "postgres":
        url = request.getfixturevalue("empty_postgres").replace(
            "postgresql:", "postgresql+psycopg:"
        )
    files = HERE.parent / "idempotency/test_requests.py", HERE / "view_cases.py"
    run_on_django(files, url, request, tmp_path)


@pytest.mark.slow
@pytest.mark.timeout(600)  # a whole suite
def test_django_reads_bodies_as_other_frameworks_do(request, tmp_path):
    files = [HERE.parent / "idempotency/test_bodies.py"]
    run_on_django(files, wal_url(tmp_path / "shop.db"), request, tmp_path)


def run_on_django(files, url, request, tmp_path):
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        f"--basetemp={tmp_path}/inner",
        *map(str, files),
    ]
    # Django leaves the body of an ASGI request open if its response fails.
    command += ["-W", "ignore:Unclosed file:ResourceWarning"]
    command += [f"-W{each}" for each in request.config.getoption("pythonwarnings") or ()]
    environ = {name: value for name, value in os.environ.items() if "PYTEST" not in name}
    ran = subprocess.run(
        command,
        cwd=HERE.parents[1],
        env=environ | {"DJANGO_DATABASE": url},
        capture_output=True,
        text=True,
        check=False,
        timeout=580,
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
