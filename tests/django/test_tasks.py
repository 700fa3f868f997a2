"""The backend for ``django.tasks``. Django's settings need a process of their own."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import make_url

pytestmark = pytest.mark.slow

PATH = os.pathsep.join(
    map(str, (Path(__file__).with_name("tasks_project"), Path(__file__).parents[2]))
)


def describe_sqlite(folder: Path) -> dict[str, Any]:
    options = {"transaction_mode": "IMMEDIATE", "init_command": "PRAGMA journal_mode = WAL"}
    name = str(folder / "shop.sqlite")
    return {"ENGINE": "django.db.backends.sqlite3", "NAME": name, "OPTIONS": options}


def describe_postgres(address: str) -> dict[str, Any]:
    url = make_url(address)
    server = {"HOST": url.query.get("host") or url.host, "PORT": url.port, "USER": url.username}
    return {"ENGINE": "django.db.backends.postgresql", "NAME": f"{url.database}_tasks", **server}


def manage(database: dict[str, Any], *words: str, **environ: str) -> tuple[int, str]:
    database = {**database, "TEST": {"NAME": database["NAME"]}}  # a worker must find the same one
    environ |= {"DJANGO_SETTINGS_MODULE": "settings", "DATABASE": json.dumps(database)}
    ran = subprocess.run(
        [sys.executable, "-m", "django", *words],
        env={**os.environ, **environ, "PYTHONPATH": PATH},
        capture_output=True,
        text=True,
        check=False,
        timeout=220,
    )
    return ran.returncode, ran.stdout + ran.stderr


@pytest.mark.parametrize("dialect", ["sqlite", "postgres"])
def test_the_cases_of_the_task_backend_pass(dialect, tmp_path, request):
    if dialect == "sqlite":
        database = describe_sqlite(tmp_path)
    else:
        database = describe_postgres(request.getfixturevalue("empty_postgres"))
    status, output = manage(database, "test", "cases")
    assert (status, "Ran 0" in output) == (0, False), output


def test_wagtail_runs_unchanged_with_a_real_worker(empty_postgres, tmp_path):
    pytest.importorskip("wagtail", reason="wagtail is in the dependency group slow")
    database = describe_postgres(empty_postgres)
    status, output = manage(database, "test", "wagtail_cases", MEDIA_ROOT=str(tmp_path))
    assert (status, "Ran 1 test" in output) == (0, True), output


@pytest.mark.parametrize(
    ("backend", "fix"),
    [
        ({"OPTIONS": {"landed": "shop.efects.landed"}}, "import path of your Landed object"),
        ({"OPTIONS": {"landed": "shop.models.Order"}}, "import path of your Landed object"),
        ({"OPTIONS": {"landed": "shop.effects.landed", "retry": 1}}, "Use only landed, atomic"),
        ({"QUEUES": ["default", "inbox"]}, "Choose another name"),
    ],
)
def test_a_wrong_setting_fails_at_startup_and_names_the_fix(backend, fix, tmp_path):
    status, output = manage(describe_sqlite(tmp_path), "check", BACKEND=json.dumps(backend))
    assert (status, fix in output) == (1, True), output


def test_commands_that_need_no_database_work_without_one():
    """A Dockerfile runs them before any database is configured."""
    status, output = manage({"ENGINE": "django.db.backends.dummy", "NAME": ""}, "check")
    assert status == 0, output
