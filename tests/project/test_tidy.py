"""Rules for the repository that a machine can check."""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCES = sorted((ROOT / "src/landed").rglob("*.py"))


def test_every_package_has_a_docstring() -> None:
    plates = [path for path in SOURCES if path.name == "__init__.py"]
    assert [] == [path for path in plates if not ast.get_docstring(ast.parse(path.read_text()))]


def test_every_module_that_the_docs_name_exists() -> None:
    """A module is renamed, and the sentences that send a reader there must follow it."""
    modules = [path for path in tracked() if path.suffix == ".py"]
    known = {"/".join(path.parts[-depth:]) for path in modules for depth in range(1, 9)}
    known |= {"env.py", "test_shop.py"}  # in the reader's application
    texts = [path for path in tracked() if path.suffix == ".md" or path in SOURCES]
    # These pages name the files that the reader creates.
    texts = [path for path in texts if path.parent != ROOT / "docs/frameworks"]
    assert [] == [
        f"{path.relative_to(ROOT)}: {name}"
        for path in texts
        for name in re.findall(r"(?<![\w/.%*{<-])[\w/]+\.py\b", path.read_text())
        if name.strip("/") not in known
    ]


def tracked() -> list[Path]:
    listed = subprocess.run(
        ["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, timeout=120, check=False
    ).stdout.split("\n")
    files = [ROOT / name for name in listed if name]
    if not files:
        pytest.skip("not a git checkout: nothing is tracked")
    return [path for path in files if path.is_file() and path.suffix not in (".png", ".json")]


def test_no_tracked_file_contains_a_package_registry_hostname() -> None:
    parts = (("py", "pi.org"), ("python", "hosted"), ("npm", "js.org"), ("deb.", "debian"))
    hosts = re.compile("|".join(re.escape(head + tail) for head, tail in parts))
    assert [] == [path for path in tracked() if hosts.search(path.read_text(errors="replace"))]


def test_the_bare_install_opens_a_log_without_optional_libraries() -> None:
    """The bare install imports and opens a log with every optional library blocked."""
    blocked = [
        "fastapi",
        "starlette",
        "uvicorn",
        "sqlalchemy",
        "psycopg",
        "httpx",
        "nats",
        "uvloop",
    ]
    code = (
        "import sys\n"
        f"for name in {blocked!r}: sys.modules[name] = None\n"
        "import landed, landed.log.commands, landed.log.client.pool, landed.cli\n"
        "import asyncio\n"
        "async def main():\n"
        "    log = await landed.log.connect('memory:')\n"
        "    await log.close()\n"
        "asyncio.run(main())\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, timeout=120, check=False
    )
    assert "" == done.stderr
    assert 0 == done.returncode


def test_every_subprocess_run_or_communicate_call_in_the_tests_has_a_timeout() -> None:
    unbounded = []
    for path in sorted((ROOT / "tests").rglob("*.py")):
        text = path.read_text()
        if "subprocess.run" not in text and ".communicate" not in text:
            continue
        for node in ast.walk(ast.parse(text)):
            if not isinstance(node, ast.Call):
                continue
            called = ast.unparse(node.func)
            waits = called == "subprocess.run" or called.endswith(".communicate")
            if waits and "timeout" not in {keyword.arg for keyword in node.keywords}:
                unbounded.append(f"{path}:{node.lineno}: {called} has no timeout")
    assert [] == unbounded
