"""The examples' application code passes mypy and pyright, with the settings of an ordinary project.

Both checkers treat a library without type annotations, such as Django or Celery, as untyped.
"""

import json
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
EXAMPLES = ROOT / "examples"


def list_sources(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*.py") if not path.name.startswith("test"))


# Each folder is a project of its own, because several have a module named shop.
FOLDERS = [
    folder
    for folder in sorted([*EXAMPLES.glob("*/"), *EXAMPLES.glob("applications/*/")])
    if folder.name != "applications" and list_sources(folder)
]


def run_checker(*arguments: str | Path, cwd: Path) -> None:
    command = [sys.executable, "-m", *arguments]
    ran = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False, timeout=220)
    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_every_example_is_in_a_checked_folder() -> None:
    assert [path for folder in FOLDERS for path in list_sources(folder)] == list_sources(EXAMPLES)


def group_folders() -> list[list[Path]]:
    """Return groups of folders without a common module name. Each run of mypy loads all libraries."""

    def list_names(*folders: Path) -> set[str]:
        paths = [path.relative_to(folder) for folder in folders for path in list_sources(folder)]
        return {part for path in paths for part in path.with_suffix("").parts}

    groups: list[list[Path]] = [[] for _ in FOLDERS]
    for folder in FOLDERS:
        next(group for group in groups if not list_names(*group) & list_names(folder)).append(
            folder
        )
    return [group for group in groups if group]


@pytest.mark.timeout(600)
def test_the_examples_pass_mypy(tmp_path: Path) -> None:
    """The runs are one test, because parallel runs would each fill the cache."""
    options = ["--config-file=", "--check-untyped-defs", "--warn-unused-ignores"]
    options += ["--disable-error-code=import-untyped", f"--cache-dir={ROOT}/.mypy_cache/examples"]
    for group in group_folders():
        sources = [path for folder in group for path in list_sources(folder)]
        run_checker("mypy", *options, *sources, cwd=tmp_path)


def test_the_examples_pass_pyright(tmp_path: Path) -> None:
    pytest.importorskip("pyright", reason="`make test-slow` installs it")
    projects = [
        # Celery's untyped decorator adds `delay` to a function.
        {"root": str(folder), "reportFunctionMemberAccess": folder.name != "task_queues"}
        for folder in FOLDERS
    ]
    settings = {"executionEnvironments": projects, "useLibraryCodeForTypes": False}
    (tmp_path / "pyrightconfig.json").write_text(json.dumps(settings))
    options = ["--pythonpath", sys.executable, "--project", tmp_path]
    run_checker("pyright", *options, *list_sources(EXAMPLES), cwd=tmp_path)
