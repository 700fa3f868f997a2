"""The features and error messages of ``pip install landed`` without extras."""

import json
import subprocess
import sys
import tomllib

from landed._internal.errors import EXTRA_OF
from tests.unit.cli.plain_install import PROJECT, brought


def run(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, *arguments], capture_output=True, text=True, timeout=120, check=False
    )


def test_without_extras_every_command_works():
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
    needing = [name for name, (_, said) in ended.items() if "pip install" in said]
    assert needing == ["log projection rebuild"]  # its example uses PostgreSQL


def test_readme_examples_run_with_the_readme_install():
    """Guards against a newcomer whose first command is followed by an ImportError."""
    programs = ("route_once", "paid_orders", "gift_cards")
    ran = run("-m", "tests.unit.cli.plain_install", "fastapi", *programs)
    assert ran.returncode == 0, ran.stderr


def test_the_flask_extra_runs_an_application_without_fastapi():
    assert not {"fastapi", "pydantic"} & brought("flask")
    ran = run("-m", "tests.unit.cli.plain_install", "flask", "tests.unit.cli.flask_only")
    assert ran.returncode == 0, ran.stderr


def test_each_install_hint_names_a_requirement_of_its_extra():
    extras = tomllib.loads(PROJECT.read_text())["project"]["optional-dependencies"]
    for extra, requirement in EXTRA_OF.values():
        assert any(text.startswith(requirement + ">=") for text in extras[extra]), requirement
