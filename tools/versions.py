"""Run a selection of the tests with the lowest and with the newest dependencies.

Each environment is created with uv in .venv/versions. "Newest" is what the package index
offers today, whatever constraints.txt pins. Deprecation warnings are errors, in subprocesses too.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

ROOT = Path(__file__).parents[1]
HOME = Path(sys.prefix) / "versions"
ENVIRONMENTS = ["lowest", "newest"]

TESTS = [
    "tests/aggregates/test_handlers.py",
    "tests/aggregates/test_store_routes.py",
    "tests/aggregates/test_values.py",
    "tests/cli/test_app.py",
    "tests/cli/test_doctor.py",
    "tests/cli/test_app_help.py",
    "tests/cli/test_operator_output.py",
    "tests/dashboard/test_app.py",
    "tests/test_alembic.py",
    "tests/django/test_idempotent_views.py::test_django_views_give_the_same_responses_as_other_frameworks[sqlite]",
    "tests/django/test_project.py::test_the_django_projects_webhook_job_and_effect_tests_pass[postgres]",
    "tests/django/test_project.py::test_the_django_projects_webhook_job_and_effect_tests_pass[sqlite-memory]",
    "tests/django/test_project.py::test_the_django_shop_example_passes_its_own_tests",
    "tests/django/test_tasks.py::test_the_cases_of_the_task_backend_pass[sqlite]",
    "tests/effects/store/test_records.py",
    "tests/http/test_transport.py",
    "tests/fastapi/test_idempotent_routes.py",
    "tests/fastapi/test_lifecycle.py",
    "tests/flask",
    "tests/idempotency/test_run_first_call.py",
    "tests/idempotency/test_lazy_annotations.py",
    "tests/idempotency/test_once_repeatable.py",
    "tests/idempotency/test_requests.py",
    "tests/idempotency/test_run.py",
    "tests/base/test_encryption_keys.py",
    "tests/base/test_fingerprint.py",
    "tests/cli/serving/test_http_server.py",
    "tests/outbox/test_topic.py",
    "tests/project/test_generated_pages.py",
    "tests/project/test_no_patches.py",
    "tests/test_app.py",
    "tests/testing/test_boundaries.py",
    "tests/runtime/test_startup_outage.py",
    "tests/runtime/functions/test_arguments.py",
    "tests/jobs/test_cron.py",
    "tests/runtime/transactions/test_reused_ids.py",
    "tests/db/sessions/test_scoped_writes.py",
    "tests/runtime/functions/test_sent_mail.py::test_the_mail_of_a_thread_counts_for_its_own_async_job",
    "tests/runtime/functions/test_sent_mail.py::test_the_mail_of_a_thread_counts_for_the_job_that_starts_it_or_waits_for_it",
    "tests/runtime/functions/test_sent_mail.py::test_a_mail_that_is_on_its_way_when_another_fails_is_not_repeated",
    "tests/runtime/functions/test_signatures_wrapped.py",
    "examples/applications/flask_shop",
    "examples/test_examples.py",
    "examples/webhooks/test_paid_orders.py",
]
RELEASE_TESTS = [
    "tests/cli/test_app_bad_input.py",
    "tests/django/test_idempotent_views.py::test_django_views_give_the_same_responses_as_other_frameworks[postgres]",
    "tests/ops/triage/test_unknown_requests.py",
]
"""The expensive tests that ``--release`` adds."""

THIRD_PARTY_WARNINGS = [
    # Old Starlette uses an old import, and its middleware leaves streams open.
    "ignore:Please use `import python_multipart`",
    "ignore:Unclosed <MemoryObject:ResourceWarning",
    "ignore:The anyio.abc.BlockingPortal alias is deprecated",
    # Old Starlette's test client with a newer httpx.
    "ignore:The 'app' shortcut is now deprecated",
    # Old FastAPI with a new pydantic.
    *(f"ignore:The '{kind}alias' attribute" for kind in ("", "validation_", "serialization_")),
    # Old releases of FastAPI and Starlette call it. Ruff keeps it out of Landed.
    "ignore:'asyncio.iscoroutinefunction' is deprecated",
]
"""Filters for warnings that a dependency causes by itself, in the syntax of ``python -W``."""


def run_uv(*arguments: str | Path) -> str:
    """Run uv and return its output. Exit if it fails."""
    command = [sys.executable, "-m", "uv", "--quiet", *map(str, arguments)]
    ran = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if ran.returncode:
        sys.exit(f"uv {' '.join(command[4:])} failed.")
    return ran.stdout


def read_lower_bounds() -> dict[str, Version]:
    """Return the declared lower bound of each dependency, including those of the extras."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = [text for texts in project["optional-dependencies"].values() for text in texts]
    bounds: dict[str, Version] = {}
    for requirement in map(Requirement, [*project["dependencies"], *extras]):
        if requirement.marker is None or requirement.marker.evaluate():
            for specifier in (each for each in requirement.specifier if each.operator == ">="):
                name, bound = canonicalize_name(requirement.name), Version(specifier.version)
                bounds[name] = max(bound, bounds.get(name, bound))
    return bounds


def install_dependencies(executable: Path, *, is_lowest: bool) -> list[str]:
    """Install the lowest or newest version of each dependency that has a wheel, and return their pins.

    They are resolved without the test tools, whose own requirements would raise or cap them unnoticed.
    One command resolves and installs them, because a mirror may list a new release in one response and
    not yet in the next.
    """
    run_uv(
        *("pip", "install", "--python", executable, "--only-binary", ":all:"),
        *("--requirements", "pyproject.toml", "--extra", "all"),
        *(("--resolution", "lowest-direct") if is_lowest else ("--upgrade",)),
    )
    frozen = run_uv("pip", "freeze", "--python", executable).split()
    versions = dict(pin.split("==") for pin in frozen)
    bounds = read_lower_bounds()
    untested = [name for name, bound in bounds.items() if Version(versions[name]) != bound]
    if is_lowest and untested:
        lowest = ", ".join(f"{name}>={versions[name]}" for name in untested)
        sys.exit(f"Some lower bounds in pyproject.toml cannot be installed. Raise them: {lowest}")
    return [f"{name}=={versions[name]}" for name in sorted(bounds)]


def create_environment(name: str) -> None:
    folder = HOME / name
    executable = folder / "bin" / "python"
    run_uv("venv", "--clear", "--python", sys.executable, folder)
    pins = install_dependencies(executable, is_lowest=name == "lowest")
    overrides = folder / "pins.txt"
    overrides.write_text("\n".join(pins))
    run_uv(
        *("pip", "install", "--python", executable, "--overrides", overrides),
        *("--editable", ".[all]", "--group", "versions"),
    )
    print(f"{name}:", *pins, flush=True)


def run_tests(name: str, arguments: list[str]) -> bool:
    """Run pytest in an environment, print its report, and return whether it passed."""
    errors = ["error::DeprecationWarning", "error::PendingDeprecationWarning"]
    environ = {**os.environ, "PYTHONWARNINGS": ",".join([*errors, *THIRD_PARTY_WARNINGS])}
    environ["PATH"] = os.pathsep.join([str(HOME / name / "bin"), environ["PATH"]])
    command = [str(HOME / name / "bin" / "python"), "-m", "pytest", "-q", "-m", "not long"]
    command += ["-p", "no:cacheprovider", *(f"-W{text}" for text in THIRD_PARTY_WARNINGS)]
    # The temporary folders are in memory, so not even those of failed tests are kept.
    memory = "/dev/shm" if Path("/dev/shm").is_dir() else None
    report = HOME / name / "pytest.log"
    with tempfile.TemporaryDirectory(dir=memory) as scratch, report.open("w") as output:
        ran = subprocess.run(
            [*command, *arguments],
            cwd=ROOT,
            env={**environ, "PYTEST_DEBUG_TEMPROOT": scratch},
            stdout=output,
            stderr=subprocess.STDOUT,
            check=False,
        )
    print(f"\n--- {name}\n{report.read_text()}", end="", flush=True)
    return ran.returncode == 0


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, epilog="Other arguments go to pytest. Paths replace the selection."
    )
    parser.add_argument("--only", action="append", choices=ENVIRONMENTS, help="the default is both")
    parser.add_argument("--release", action="store_true", help="more tests")
    options, arguments = parser.parse_known_args()
    names = options.only or ENVIRONMENTS
    if not any((ROOT / text.partition("::")[0]).exists() for text in arguments):
        arguments += TESTS + RELEASE_TESTS if options.release else TESTS
    started = time.monotonic()
    for name in names:
        create_environment(name)
    print(f"Testing, which takes several minutes. Progress: tail {HOME}/*/pytest.log", flush=True)
    with ThreadPoolExecutor(2) as pool:
        runs = {pool.submit(run_tests, name, arguments): name for name in names}
        failed = sorted(runs[run] for run in as_completed(runs) if not run.result())
    if failed:
        sys.exit(f"\nFailed: {', '.join(failed)}")
    print(f"\nPassed in {time.monotonic() - started:.0f} s: {', '.join(names)}")


if __name__ == "__main__":
    main()
