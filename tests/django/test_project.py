"""Runs the cases of a Django project with pytest-django. Django's settings need a process of their own."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest
from sqlalchemy import make_url

from tests.support import forked

PROJECT = Path(__file__).with_name("project")
# `make long` runs every case with every driver.
BASICS = "leads_to or current_transaction or foreign_key"
SQLITE = f"{BASICS} or before_commit or flush or timeout or sqlmigrate or closes or on_the_driver"
PSYCOPG = "not (timeout or kill_in)"
PSYCOPG2 = f"{BASICS} or deadlock or 503"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("driver", "arguments"),
    [
        pytest.param("memory", ["cases_rolled_back.py", "--nomigrations"], id="sqlite-memory"),
        pytest.param("sqlite", ["cases_committed.py", "-k", SQLITE], id="sqlite"),
        pytest.param("psycopg", ["cases_committed.py", "-k", PSYCOPG], id="postgres"),
        pytest.param("psycopg2", ["cases_committed.py", "-k", PSYCOPG2], id="postgres-psycopg2"),
        pytest.param("sqlite", [], id="sqlite-all", marks=pytest.mark.long),
        pytest.param("psycopg", [], id="postgres-all", marks=pytest.mark.long),
        pytest.param("psycopg2", [], id="postgres-psycopg2-all", marks=pytest.mark.long),
    ],
)
def test_the_django_projects_webhook_job_and_effect_tests_pass(
    driver, arguments, tmp_path, request
):
    environ = {
        **os.environ,
        "DRIVER": driver,
        "DATABASE": str(tmp_path / "shop.sqlite"),
        "SCRATCH": str(tmp_path),
        "STRIPE_WEBHOOK_SECRET": "whsec_0123456789abcdef",
        "STRIPE_API_KEY": "sk_test_1",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    }
    if driver.startswith("psycopg"):
        url = make_url(request.getfixturevalue("empty_postgres"))
        host = url.query.get("host") or url.host
        environ |= {"DATABASE": f"{url.database}_django", "PGHOST": host, "PGUSER": url.username}
    command = [sys.executable, "-m", "pytest", "-q", f"--basetemp={tmp_path}/inner", *arguments]
    ran = forked.run(command, cwd=PROJECT, env=environ, timeout=220)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "warning" not in ran.stdout.splitlines()[-1], ran.stdout


@pytest.mark.slow
def test_the_django_shop_example_passes_its_own_tests(tmp_path):
    manage = Path(__file__).parents[2] / "examples/applications/django_shop/manage.py"
    ran = forked.run([sys.executable, str(manage), "test", "shop"], cwd=tmp_path, timeout=120)
    assert ran.returncode == 0, ran.stderr
    assert "no issues" in ran.stdout + ran.stderr
    assert "Ran 0" not in ran.stderr


@pytest.mark.parametrize("writes_with", ["orm", "sync", "async"])
@pytest.mark.slow
def test_the_worker_closes_caches_and_clears_the_query_log_after_each_task(writes_with, tmp_path):
    script = Path(__file__).with_name("cleanup.py")
    ran = forked.run([sys.executable, str(script), writes_with], cwd=tmp_path, timeout=120)
    assert ran.returncode == 0, ran.stderr


@pytest.mark.parametrize("effect", ["ship", "ship_async"])
@pytest.mark.slow
def test_an_effect_that_uses_djangos_pool_survives_a_database_restart(effect, postgres_cluster):
    script = Path(__file__).with_name("restart.py")
    name = postgres_cluster.create()
    command = [sys.executable, str(script), postgres_cluster.conninfo(name), effect]
    ran = forked.run(command, timeout=120)
    postgres_cluster.drop(name)
    assert ran.returncode == 0, ran.stderr
