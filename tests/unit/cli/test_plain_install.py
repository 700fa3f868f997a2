"""The features and error messages of ``pip install landed`` without extras."""

import json
import subprocess
import sys
import tomllib

import pytest

from landed._internal.errors import EXTRA_OF
from tests.unit.cli.plain_install import PROJECT, brought


def run(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, *arguments], capture_output=True, text=True, timeout=120, check=False
    )


def test_without_extras_every_command_works_or_names_the_extra_in_one_sentence():
    """A missing package is the first thing that a newcomer meets: it must not be a traceback."""
    ran = run("-m", "tests.unit.cli.plain_install")
    assert ran.returncode == 0, ran.stderr
    ended = json.loads(ran.stdout)
    assert len(ended) > 30
    for name, (code, said) in ended.items():
        # These three look for an address of another machine, or for a server, and there is none.
        assert code in (0, 2) or name in ("log serve", "log list", "log watch"), (name, code)
        if code:
            assert said.splitlines()[-1].startswith(("landed: ", "Error: ")), (name, said)
    needing = {name for name, (_, said) in ended.items() if "pip install" in said}
    assert {"worker", "doctor"} <= needing
    assert not needing & {
        "log copy",
        "log serve",
        "version",
        "log queue status",
    }


def test_readme_examples_run_with_the_readme_install():
    """Guards against a newcomer whose first command is followed by an ImportError."""
    programs = ("route_once", "paid_orders", "gift_cards")
    ran = run("-m", "tests.unit.cli.plain_install", "fastapi", *programs)
    assert ran.returncode == 0, ran.stderr


def test_the_flask_extra_runs_an_application_without_fastapi():
    assert not {"fastapi", "uvicorn", "pydantic"} & brought("flask")
    ran = run("-m", "tests.unit.cli.plain_install", "flask", "tests.unit.cli.flask_only")
    assert ran.returncode == 0, ran.stderr


@pytest.mark.parametrize("package", ["idempotency", "inbox"])
def test_a_package_that_needs_an_extra_names_it(package):
    hidden = "; ".join(f"sys.modules[{name!r}] = None" for name in EXTRA_OF)
    ran = run("-c", f"import sys; {hidden}; import landed.{package}")
    last = ran.stderr.splitlines()[-1]
    assert last.startswith("ImportError: ")
    assert " is required but not installed" in last
    assert 'pip install "landed[fastapi]" (with Django, "landed[django]"' in last
    assert ran.stderr.count("Traceback") == 1


def test_the_table_of_extras_is_that_of_the_package():
    """The sentence must name an extra that exists and brings the package."""
    extras = tomllib.loads(PROJECT.read_text())["project"]["optional-dependencies"]
    for module, extra in EXTRA_OF.items():
        if module == "starlette":  # comes with fastapi
            continue
        assert any(text.replace("-", "_").startswith(module) for text in extras[extra]), module
