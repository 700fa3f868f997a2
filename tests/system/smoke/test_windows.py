"""Routes, the inbox, the outbox, effects and the CLI need nothing that only POSIX systems have."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from sqlalchemy import make_url

HERE = Path(__file__).parent
ROOT = HERE.parents[2]


def run_as_on_windows(script, *arguments, cwd, **environ):
    # A file that is opened without an encoding would use the system's code page.
    strict = ["-X", "warn_default_encoding", "-W", "always::EncodingWarning"]
    ran = subprocess.run(
        [sys.executable, *strict, HERE / "as_on_windows.py", script, *arguments],
        cwd=cwd,
        env={**os.environ, "PYTHONPATH": str(ROOT / "examples/idempotency"), **environ},
        capture_output=True,
        encoding="utf-8",
        timeout=200,
        check=False,
    )
    warnings = [line for line in ran.stderr.splitlines() if "EncodingWarning" in line]
    assert not [line for line in warnings if "src/landed/" in line]
    return ran


@pytest.mark.slow
def test_webhooks_jobs_effects_outbox_and_cli_run_on_sqlite_under_simulated_windows(tmp_path):
    ran = run_as_on_windows(HERE / "core.py", cwd=tmp_path)
    assert ran.returncode == 0, ran.stderr
    assert "茶 🍵" in ran.stdout


@pytest.mark.slow
def test_webhooks_jobs_effects_outbox_and_cli_run_on_async_psycopg_under_simulated_windows(
    tmp_path, postgres_url
):
    url = make_url(postgres_url).set(drivername="postgresql+psycopg").render_as_string(False)
    ran = run_as_on_windows(HERE / "core.py", cwd=tmp_path, DATABASE_URL=url)
    assert ran.returncode == 0, ran.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        [HERE / "with_fastapi.py"],
        [HERE / "with_flask.py"],
        [ROOT / "examples/applications/django_shop/manage.py", "test", "shop"],
    ],
    ids=["fastapi", "flask", "django"],
)
def test_idempotent_routes_run_under_simulated_windows(command, tmp_path):
    ran = run_as_on_windows(*command, cwd=tmp_path)
    assert ran.returncode == 0, ran.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "log list sqlite:///log.db",
        "log list postgresql://localhost/log",
    ],
)
def test_cli_commands_on_a_persistent_event_log_report_that_windows_is_unsupported(
    command, tmp_path
):
    (tmp_path / "log.db").touch()
    (tmp_path / "run.py").write_text("from landed.cli import main; main()")
    ran = run_as_on_windows(tmp_path / "run.py", *command.split(), cwd=tmp_path)
    assert ran.stderr.endswith("is not supported on Windows. Use Linux or WSL.\n")
    assert "Traceback" not in ran.stderr


@pytest.mark.slow
def test_only_the_event_logs_storage_uses_posix_functions(tmp_path):
    command = [sys.executable, "-m", "mypy", "--platform", "win32", "--no-warn-unreachable", "src"]
    command += ["--cache-dir", str(ROOT / ".mypy_cache/win32")]
    ran = subprocess.run(
        command, cwd=ROOT, capture_output=True, text=True, timeout=200, check=False
    )
    *errors, summary = ran.stdout.splitlines()
    assert "(checked " in summary, ran.stdout + ran.stderr
    posix_only = "src/landed/log/storage/"
    assert [error for error in errors if not error.startswith(posix_only)] == []
