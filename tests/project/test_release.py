"""The workflows are valid, the documented extras exist, and the demo needs only the public API."""

import ast
import re
import shutil
import subprocess
import tomllib
from importlib import import_module
from pathlib import Path

import pytest

from landed import __version__
from landed.base.errors import EXTRA_OF, install_hint
from tests.project.public_surface import PUBLIC_MODULES

ROOT = Path(__file__).parents[2]
WORKFLOWS = sorted((ROOT / ".github/workflows").iterdir())
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
EXTRAS = PROJECT["project"]["optional-dependencies"]


def test_the_github_workflows_pass_actionlint():
    if (actionlint := shutil.which("actionlint")) is None:
        pytest.skip("actionlint is not installed; .ci/install gets it from conda-forge")
    ran = subprocess.run(
        [actionlint, *WORKFLOWS], capture_output=True, text=True, timeout=200, check=False
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_each_install_hint_names_a_package_that_its_optional_extra_installs():
    for extra, requirement in EXTRA_OF.values():
        assert any(text.startswith(requirement + ">=") for text in EXTRAS[extra]), requirement


def test_no_text_advises_installing_landed_from_an_index():
    """The project does not own that name. A path or a URL is safe."""
    command = re.compile(
        r"""\b(pip[3x]? install|uv (tool install|add)|uvx|(poetry|pdm) add|npm (i|install))"""
        r"""( [^\s`]+)*? \\?["']?landed(?![\w/]|-\d|\[\w+\] @ )"""
    )
    suffixes = {".py", ".md", ".html", ".js", ".txt", ".yml"}
    folders = ("src", "docs", "examples", "demo", "tools", ".github")
    files = [*ROOT.glob("*.md"), *(path for name in folders for path in (ROOT / name).rglob("*"))]
    found = [
        (path.name, match[0])
        for path in files
        if path.suffix in suffixes and path.name != "CHANGELOG.md"
        for match in command.finditer(path.read_text("utf-8"))
    ]
    assert found == []
    for module in EXTRA_OF:  # "install Landed with the extra" would make a reader guess the command
        assert "landed" not in install_hint(module).lower()


def test_the_build_backend_is_pinned():
    """It runs in the job that builds a release."""
    (backend,) = PROJECT["build-system"]["requires"]
    assert re.fullmatch(r"hatchling==[\d.]+", backend)


def test_the_installation_page_lists_each_extra_with_its_requirements():
    page = (ROOT / "docs/setup.md").read_text()
    rows = re.findall(r"^\| `(\w+)` \|[^|]+\|(.*)\|$", page, re.MULTILINE)
    declared = {name: [text.partition(";")[0] for text in EXTRAS[name]] for name in EXTRAS}
    assert {name: re.findall("`(.+?)`", adds) for name, adds in rows} == {**declared, "all": []}


def test_the_changelog_starts_with_the_current_version():
    assert re.search(r"(?m)^## (.*)", (ROOT / "CHANGELOG.md").read_text("utf-8"))[1] == __version__


def test_the_demo_does_not_import_the_tests():
    """Some SDKs install a package named ``tests``, which would shadow them."""
    for path in (ROOT / "demo").rglob("*.py"):
        assert not re.search(r"^\s*(from|import) tests\b", path.read_text(), re.MULTILINE), path


def test_the_demo_imports_only_public_names():
    public = {f"{path}.{name}" for path in PUBLIC_MODULES for name in import_module(path).__all__}
    imported = set()
    for file in (ROOT / "demo").rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text())):
            if isinstance(node, ast.Import | ast.ImportFrom):
                prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
                imported.update(prefix + alias.name for alias in node.names)
    assert {name for name in imported if name.startswith("landed.")} - public == set()
